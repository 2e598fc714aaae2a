//! `cargo xtask test`: all that must pass before a change goes in. The cheap steps come first; the first failure ends it.

use crate::docs;
use crate::programs;
use crate::steps::{self, Steps, cargo, cargo_of_simulation, command, root};
use crate::tidy;
use anyhow::{Context, Result};
use std::fs;

/// Features of benches whose peers are compiled for nothing else; the linter reads that code too, and the pages are made from what it left.
const BENCH_FEATURES: &str = "siltstone-bench/tantivy,siltstone-bench/roaring";

/// The operator's tests on real nodes.
const NODES_TEST: &str = "operator kubernetes";

/// The tests that print which instruction sets they ran on.
const LEVELS_TEST: &str = "the_levels_that_ran_are_printed";

fn run_steps(steps: &mut Steps) -> Result<()> {
    steps.step("format", || steps::run(cargo(&["fmt", "--all", "--check"])).context("`cargo fmt --all` mends it"))?;
    steps.step("tidy", tidy::run)?;
    steps.step("lints", || {
        steps::run(cargo(&["clippy", "--workspace", "--all-targets", "--features", BENCH_FEATURES, "--locked", "--quiet", "--", "-D", "warnings"]))
    })?;
    // Only alone it is compiled without what it leaves out: what stands in place of that is looked at by nothing else.
    steps.step("lints of demo", || steps::run(cargo(&["clippy", "--package", "siltstone-demo", "--locked", "--quiet", "--", "-D", "warnings"])))?;
    steps.step("test tools", || steps::run(command("sh", &["xtask/scripts/test-tools.sh"])))?;
    let (mut built, mut on_nodes) = (Vec::new(), None);
    steps.step("tests, built", || {
        built = programs::build(&["--workspace", "--lib", "--bins", "--tests"])?;
        on_nodes = Some(programs::take(&mut built, NODES_TEST)?);
        Ok(())
    })?;
    steps.step("tests, run", || run_tests(built))?;
    steps.step("web", || steps::run(command("web/tests/run", &[])))?;
    // Alone: it measures how long things take, and the nodes use both cores.
    steps.step("kubernetes", || on_nodes.as_ref().map_or(Ok(()), programs::run_shown))?;
    steps.step("simulation", || {
        steps::run(cargo_of_simulation(&["fmt", "--check"])).context("`cargo fmt` in metadata/sim mends it")?;
        let mut test = cargo_of_simulation(&["test", "--locked"]);
        // The linter compiles what it reads. A run of its own would build all that the simulation stands on once more.
        test.env("RUSTC_WORKSPACE_WRAPPER", "clippy-driver");
        steps::run(test)
    })?;
    steps.step("pages", || docs::run_with_built(docs::Mode::Check))?;
    steps.step("doc links", || {
        let mut doc = cargo(&["doc", "--workspace", "--features", BENCH_FEATURES, "--locked", "--no-deps", "--document-private-items", "--quiet"]);
        doc.env("RUSTDOCFLAGS", "-D warnings");
        steps::run(doc)
    })?;
    steps.step("doc examples", || steps::run(cargo(&["test", "--workspace", "--locked", "--doc", "--quiet"])))
}

/// Runs the programs, then tells what they ran on and what they had to leave out.
fn run_tests(built: Vec<programs::Program>) -> Result<()> {
    let skipped = root().join("target/tests-skipped.txt");
    fs::create_dir_all(root().join("target")).context("make the folder target")?;
    fs::write(&skipped, "").with_context(|| format!("empty {}", skipped.display()))?;
    for line in programs::printed_by(&built, LEVELS_TEST)? {
        println!("{line}");
    }
    let cores = std::thread::available_parallelism().map_or(1, std::num::NonZero::get);
    let outcome = programs::run(built, cores.min(4), &[("SILTSTONE_SKIPPED", &skipped)]);
    let names = fs::read_to_string(&skipped).context("read which tests were left out")?;
    match names.lines().count() {
        0 => println!("tests that need more than the repository has: all ran"),
        count => {
            println!("tests that need real lines (../shared, SILTSTONE_SHARED) or a downloaded model: {count} not run: {}", names.replace('\n', " "))
        }
    }
    outcome.map(|_| ())
}

pub(crate) fn run() -> Result<()> {
    let mut steps = Steps::new();
    let result = run_steps(&mut steps);
    steps.finish();
    result
}
