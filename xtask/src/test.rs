//! `cargo xtask test`: the full gate. The first failure ends the run.

use crate::background::Background;
use crate::build::{WORKSPACE, linting_cargo};
use crate::steps::{self, Steps, cargo_of_simulation, command, root};
use crate::{check, demo, docs, programs};
use anyhow::{Context, Result};

fn run_steps(steps: &mut Steps) -> Result<()> {
    // The simulation runs on virtual time, so it can use the CPU time that the other steps leave idle.
    let mut simulation = cargo_of_simulation(&["test", "--locked"]);
    simulation.env("RUSTC_WORKSPACE_WRAPPER", "clippy-driver");
    let simulation = Background::start("simulation", &simulation)?;
    // The web tests need none of the test tools, and leave CPU time for compiling them.
    let web = |steps: &mut Steps| steps.step("web", || steps::run(command("web/tests/run", &[])));
    let messages = check::lint_and_build(steps, web)?;
    let mut built = programs::of_build(&messages);
    let on_nodes = programs::take(&mut built, check::NODES_TEST)?;
    // The tests often wait for processes and timers, which leaves time for rustdoc and the demo's build.
    // Rustdoc starts first, or it would wait for the lock that the build holds.
    let mut rustdoc = linting_cargo(&["test", "--doc", "--profile", "dev", "--locked", "--quiet"]);
    rustdoc.args(WORKSPACE).env("RUSTDOC", root().join("xtask/scripts/rustdoc.sh"));
    let rustdoc = Background::start("rustdoc", &rustdoc)?;
    steps.step("generated docs", || docs::run_with_built(docs::Mode::Check))?;
    let demo_build = Background::start("demo", &linting_cargo(&["build", "--locked", "--quiet"]))?;
    steps.step("run tests", || check::run_tests(built))?;
    // It mostly waits for pods, so the background commands finish meanwhile.
    steps.step("kubernetes", || programs::run_shown(&on_nodes))?;
    steps.step("demo", || demo_build.wait().and_then(|()| demo::run(&messages)))?;
    steps.step("simulation", || {
        steps::run(cargo_of_simulation(&["fmt", "--check"]))
            .context("run `cargo fmt` in metadata/sim to fix it")?;
        simulation.wait()
    })?;
    steps.step("rustdoc", || rustdoc.wait())
}

pub(crate) fn run() -> Result<()> {
    Steps::run(run_steps)
}
