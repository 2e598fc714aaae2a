//! `cargo xtask test`: the full gate. The cheap steps come first, and the first failure ends the run.

use crate::steps::{self, Steps, cargo, cargo_of_simulation, command};
use crate::{check, demo, docs, programs};
use anyhow::{Context, Result};

fn run_steps(steps: &mut Steps) -> Result<()> {
    let mut built = check::lint_and_build(steps)?;
    let on_nodes = programs::take(&mut built, check::NODES_TEST)?;
    steps.step("run tests", || check::run_tests(built))?;
    steps.step("web", || steps::run(command("web/tests/run", &[])))?;
    // Nothing runs next to it: it has deadlines, and the nodes use both cores.
    steps.step("kubernetes", || programs::run_shown(&on_nodes))?;
    steps.step("simulation", || {
        steps::run(cargo_of_simulation(&["fmt", "--check"])).context("run `cargo fmt` in metadata/sim to fix it")?;
        let mut test = cargo_of_simulation(&["test", "--locked"]);
        // Lints while compiling, because a separate clippy run would build the simulation's dependencies again.
        test.env("RUSTC_WORKSPACE_WRAPPER", "clippy-driver");
        steps::run(test)
    })?;
    steps.step("generated docs", || docs::run_with_built(docs::Mode::Check))?;
    steps.step("doc links", || {
        let mut doc =
            cargo(&["doc", "--workspace", "--features", check::BENCH_FEATURES, "--locked", "--no-deps", "--document-private-items", "--quiet"]);
        doc.env("RUSTDOCFLAGS", "-D warnings");
        steps::run(doc)
    })?;
    steps.step("doc examples", || steps::run(cargo(&["test", "--workspace", "--locked", "--doc", "--quiet"])))?;
    steps.step("demo", demo::run)
}

pub(crate) fn run() -> Result<()> {
    Steps::run(run_steps)
}
