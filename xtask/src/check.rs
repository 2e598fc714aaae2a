//! `cargo xtask check`: format, tidy, clippy and the tests of changed crates. The full gate starts with the
//! same steps.
//!
//! Cargo always gets the whole workspace and rebuilds what is out of date. Selecting packages would change
//! the features of their dependencies and so compile those again.

use crate::background::Background;
use crate::programs::{self, TestBinary};
use crate::steps::{self, Steps, cargo, command, output, root};
use crate::{build, tidy};
use anyhow::{Context, Result};
use serde_json::Value;
use std::path::Path;

/// The operator's tests on real Kubernetes nodes.
pub(crate) const NODES_TEST: &str = "operator kubernetes";

/// The tests that print which instruction sets they ran on.
const LEVELS_TEST: &str = "every_available_simd_level_has_its_own_kernels";

/// Checks the files that differ from `base`, a Git revision.
pub(crate) fn run(base: &str) -> Result<()> {
    let changed = changed_files(base)?;
    Steps::run(|steps| {
        let mut built = programs::of_build(&lint_and_build(steps, |_| Ok(()))?);
        programs::take(&mut built, NODES_TEST)?;
        built.retain(|program| is_affected(program.directory(), &changed));
        steps.step("run tests", || run_tests(built))?;
        println!(
            "Tested the crates that differ from {base}. `cargo xtask test` tests all crates, the web UI, \
             Kubernetes, the simulation and the demo."
        );
        Ok(())
    })
}

/// Runs the static checks, installs the test tools, and returns cargo's messages from the workspace's build.
/// `meanwhile` runs after the build, while the tools may still be compiling.
pub(crate) fn lint_and_build(
    steps: &mut Steps,
    meanwhile: impl FnOnce(&mut Steps) -> Result<()>,
) -> Result<Vec<Value>> {
    steps.step("format", || {
        steps::run(cargo(&["fmt", "--all", "--check"])).context("run `cargo fmt --all` to fix it")
    })?;
    steps.step("tidy", tidy::run)?;
    // Installing them is partly waiting for downloads.
    let tools = Background::start("test-tools", &command("sh", &["xtask/scripts/test-tools.sh"]))?;
    let built = steps.step("clippy and build", build::workspace);
    let messages = built.and_then(|messages| meanwhile(steps).map(|()| messages));
    // Wait even after a failure, because killing the script would leave its installers running.
    let installed = steps.step("test tools", || tools.wait());
    messages.and_then(|messages| installed.map(|()| messages))
}

/// Runs test binaries, and reports the instruction sets they used.
pub(crate) fn run_tests(built: Vec<TestBinary>) -> Result<()> {
    for line in programs::printed_by(&built, LEVELS_TEST)? {
        println!("{line}");
    }
    let cores = std::thread::available_parallelism().map_or(1, std::num::NonZero::get);
    programs::run(built, cores.min(4))
}

/// Modified, deleted and untracked files, relative to the repository root. A renamed file is listed under
/// both names.
fn changed_files(base: &str) -> Result<Vec<String>> {
    let tracked = output(command("git", &["diff", "-z", "--name-only", "--no-renames", base, "--"]))?;
    let untracked = output(command("git", &["ls-files", "-z", "--others", "--exclude-standard"]))?;
    Ok(tracked.split_terminator('\0').chain(untracked.split_terminator('\0')).map(str::to_owned).collect())
}

/// Whether to test the crate in `directory`. The integration tests of the crates under `indexer` are in
/// `node`, which assembles them.
fn is_affected(directory: &Path, files: &[String]) -> bool {
    let is_node = directory == root().join("node");
    files
        .iter()
        .any(|file| root().join(file).starts_with(directory) || (is_node && file.starts_with("indexer/")))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn change_selects_its_crate_and_integration_tests() {
        let changed = ["indexer/search/src/lib.rs".to_owned(), "client.md".to_owned()];
        let selected = ["node", "indexer/search", "indexer/segment", "cli"]
            .map(|directory| is_affected(&root().join(directory), &changed));
        assert_eq!(selected, [true, true, false, false]);
    }
}
