//! Tests the operator on a real Kubernetes cluster as a user would: `helm install`,
//! `kubectl apply -f deploy/samples/quickstart.yaml`, and what follows.
//!
//! One binary runs all steps in sequence on one cluster, so that they share the waiting. It does not use the
//! libtest harness, because it starts nodes, takes minutes, and prints its progress. It needs the `siltstone`
//! binary to be built next to it. `cluster/README.md` describes the nodes.

mod alerts;
mod chaos;
mod chart;
mod collection;
mod connection;
mod costs;
mod deletes;
mod evidence;
mod failure;
mod faults;
mod images;
mod indexes;
mod lost_cluster;
mod nodes;
mod oracle;
mod quickstart;
mod rest;
mod retention;
mod soak;
mod story;
mod tunnel;
mod upgrade;
mod users;
mod wait;
mod web;

use failure::{Context, Result};
use nodes::Nodes;
use std::process::ExitCode;
use std::time::{Duration, Instant};

const NAME: &str = "kubernetes";

/// Selects the soak tests (`cargo xtask soak kubernetes`). Its value seeds the moments at which the operator
/// is killed.
const SOAK: &str = "SILTSTONE_KUBERNETES_SEED";

/// The comma-separated soak scenarios to run. Default: all.
const PARTS: &str = "SILTSTONE_KUBERNETES_PARTS";

/// Selects the chaos test (`cargo xtask soak chaos`) and its duration in hours. The seed then selects the
/// faults.
const CHAOS: &str = "SILTSTONE_CHAOS_HOURS";

/// The disk space of the chaos test's cluster, in GiB.
const CHAOS_DISK: &str = "SILTSTONE_CHAOS_DISK_GIB";

/// The file with the chaos test's progress, relative to the repository.
const CHAOS_PROGRESS: &str = "SILTSTONE_CHAOS_PROGRESS";

/// Selects the upgrade test (`cargo xtask soak kubernetes-upgrade`), and the seconds of load before the
/// upgrade.
const UPGRADE: &str = "SILTSTONE_UPGRADE_SECONDS";

/// Selects the test of restores (`cargo xtask soak kubernetes-restore`), and their number.
const RESTORES: &str = "SILTSTONE_RESTORES";

fn main() -> ExitCode {
    let arguments: Vec<String> = std::env::args().skip(1).collect();
    if arguments.iter().any(|argument| argument == "--list") {
        println!("{NAME}: test");
        return ExitCode::SUCCESS;
    }
    // `cargo test NAME` passes the filter to every test binary in the workspace.
    if arguments.iter().any(|argument| !argument.starts_with('-') && !NAME.contains(argument.as_str())) {
        return print_summary(0, 0, 1, Instant::now());
    }
    let begin = Instant::now();
    let nodes = match Nodes::find() {
        Ok(Ok(nodes)) => nodes,
        Ok(Err(reason)) => {
            println!("{NAME}: not run, because {reason}");
            let is_wanted = std::env::var("CI").is_ok_and(|value| value == "true");
            return if is_wanted { print_summary(0, 1, 0, begin) } else { print_summary(0, 0, 1, begin) };
        }
        Err(error) => {
            println!("{NAME}: {error}");
            return print_summary(0, 1, 0, begin);
        }
    };
    let runtime = tokio::runtime::Runtime::new().expect("a process may have threads");
    match runtime.block_on(run(&nodes)) {
        Ok(steps) => print_summary(steps, 0, 0, begin),
        Err(error) => {
            evidence::show(&nodes);
            println!("{NAME}: {error}");
            print_summary(0, 1, 0, begin)
        }
    }
}

async fn run(nodes: &Nodes) -> Result<usize> {
    let variable = |name| std::env::var(name).ok();
    if let Some(seconds) = variable(UPGRADE) {
        return upgrade::run(nodes, Duration::from_secs(seconds.parse().context(UPGRADE)?)).await;
    }
    if let Some(rounds) = variable(RESTORES) {
        return lost_cluster::run(nodes, rounds.parse().context(RESTORES)?).await;
    }
    let seed = variable(SOAK).map(|seed| seed.parse::<u64>()).transpose().context(SOAK)?;
    let hours = variable(CHAOS).map(|hours| hours.parse::<f64>()).transpose().context(CHAOS)?;
    match (hours, seed) {
        (Some(hours), _) => {
            let options = chaos::ChaosOptions {
                seed: seed.unwrap_or(1),
                length: Duration::try_from_secs_f64(hours * 3_600.0).context(CHAOS)?,
                disk_bytes_max: variable(CHAOS_DISK)
                    .map_or(Ok(20), |gib| gib.parse::<u64>())
                    .context(CHAOS_DISK)?
                    << 30,
                progress_file: nodes::root()
                    .join(variable(CHAOS_PROGRESS).as_deref().unwrap_or("target/chaos.json")),
            };
            chaos::run(nodes, &options).await
        }
        (None, Some(seed)) => soak::run(nodes, seed, variable(PARTS).as_deref()).await,
        (None, None) => story::run(nodes).await,
    }
}

/// Prints the result line that `cargo xtask test` parses.
fn print_summary(passed: usize, failed: usize, ignored: usize, begin: Instant) -> ExitCode {
    let result = if failed == 0 { "ok" } else { "FAILED" };
    let took = begin.elapsed().as_secs_f64();
    println!(
        "\ntest result: {result}. {passed} passed; {failed} failed; {ignored} ignored; 0 measured; 0 \
         filtered out; finished in {took:.2}s"
    );
    if failed == 0 { ExitCode::SUCCESS } else { ExitCode::FAILURE }
}
