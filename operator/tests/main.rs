//! The operator on a real Kubernetes cluster, as people meet it: `helm install`, `kubectl apply -f deploy/samples/quickstart.yaml`, and what
//! happens then.
//!
//! One program with one cluster, whose steps follow each other so that waiting is shared. It has no harness of libtest's, since it starts nodes
//! and takes minutes: it says what it does while it does it. It needs the program `siltstone`, built beside it; `cluster/README.md` tells of the
//! nodes.

mod chaos;
mod chart;
mod connection;
mod costs;
mod door;
mod evidence;
mod failure;
mod faults;
mod images;
mod nodes;
mod oracle;
mod people;
mod quickstart;
mod rest;
mod soak;
mod story;
mod wait;
mod web;

use failure::{Context, Result};
use nodes::Nodes;
use std::process::ExitCode;
use std::time::{Duration, Instant};

const NAME: &str = "kubernetes";

/// Makes it the long tests: `cargo xtask soak kubernetes`. Its value is the seed of the moments at which the operator is killed.
const SOAK: &str = "SILTSTONE_KUBERNETES_SEED";

/// The parts of the long tests that run, with commas between their names; all, where it is not set.
const PARTS: &str = "SILTSTONE_KUBERNETES_PARTS";

/// Makes it `cargo xtask soak chaos`, for so many hours. The seed then chooses the faults.
const CHAOS: &str = "SILTSTONE_CHAOS_HOURS";

fn main() -> ExitCode {
    let arguments: Vec<String> = std::env::args().skip(1).collect();
    if arguments.iter().any(|argument| argument == "--list") {
        println!("{NAME}: test");
        return ExitCode::SUCCESS;
    }
    // `cargo test NAME` asks every program of the workspace for the tests of that name.
    if arguments.iter().any(|argument| !argument.starts_with('-') && !NAME.contains(argument.as_str())) {
        return tell(0, 0, 1, Instant::now());
    }
    let begin = Instant::now();
    let nodes = match Nodes::find() {
        Ok(Ok(nodes)) => nodes,
        Ok(Err(reason)) => {
            println!("{NAME}: not run, because {reason}");
            let is_wanted = std::env::var("CI").is_ok_and(|value| value == "true");
            return if is_wanted { tell(0, 1, 0, begin) } else { tell(0, 0, 1, begin) };
        }
        Err(error) => {
            println!("{NAME}: {error}");
            return tell(0, 1, 0, begin);
        }
    };
    let runtime = tokio::runtime::Runtime::new().expect("a process may have threads");
    match runtime.block_on(run(&nodes)) {
        Ok(steps) => tell(steps, 0, 0, begin),
        Err(error) => {
            evidence::show(&nodes);
            println!("{NAME}: {error}");
            tell(0, 1, 0, begin)
        }
    }
}

async fn run(nodes: &Nodes) -> Result<usize> {
    let variable = |name| std::env::var(name).ok();
    let seed = variable(SOAK).map(|seed| seed.parse::<u64>()).transpose().context(SOAK)?;
    let hours = variable(CHAOS).map(|hours| hours.parse::<f64>()).transpose().context(CHAOS)?;
    match (hours, seed) {
        (Some(hours), _) => chaos::run(nodes, seed.unwrap_or(1), Duration::try_from_secs_f64(hours * 3_600.0).context(CHAOS)?).await,
        (None, Some(seed)) => soak::run(nodes, seed, variable(PARTS).as_deref()).await,
        (None, None) => story::run(nodes).await,
    }
}

/// The line by which `cargo xtask test` counts.
fn tell(passed: usize, failed: usize, ignored: usize, begin: Instant) -> ExitCode {
    let result = if failed == 0 { "ok" } else { "FAILED" };
    let took = begin.elapsed().as_secs_f64();
    println!("\ntest result: {result}. {passed} passed; {failed} failed; {ignored} ignored; 0 measured; 0 filtered out; finished in {took:.2}s");
    if failed == 0 { ExitCode::SUCCESS } else { ExitCode::FAILURE }
}
