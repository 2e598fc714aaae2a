//! Builds the workspace with clippy as the compiler. A separate `cargo clippy` would process every dependency
//! a second time.

use crate::steps::{cargo, root};
use anyhow::{Context, Result, ensure};
use serde_json::Value;
use std::io::{BufRead, BufReader};
use std::process::{Command, Stdio};

/// Every step selects the same packages and features, so that they share one build. The feature enables the
/// benchmark against tantivy.
pub(crate) const WORKSPACE: [&str; 3] = ["--workspace", "--features", "siltstone-bench/tantivy"];

/// A cargo command that compiles workspace crates with clippy.
pub(crate) fn linting_cargo(arguments: &[&str]) -> Command {
    let mut command = cargo(arguments);
    command.env("RUSTC_WORKSPACE_WRAPPER", root().join("xtask/scripts/rustc.sh"));
    command
}

/// Builds the libraries, binaries, tests and examples of all crates. Returns cargo's JSON messages.
pub(crate) fn workspace() -> Result<Vec<Value>> {
    // `--all-targets` would also link every binary of the benchmarks without its tests.
    linted(&[&WORKSPACE[..], &["--lib", "--tests", "--examples"]].concat())
}

/// Runs `cargo build`, and fails on any warning. Cargo repeats the warnings of crates that are already built.
pub(crate) fn linted(arguments: &[&str]) -> Result<Vec<Value>> {
    let mut command = linting_cargo(&["build", "--locked", "--quiet", "--message-format", "json"]);
    let mut child =
        command.args(arguments).stdout(Stdio::piped()).spawn().context("failed to start cargo build")?;
    let lines = BufReader::new(child.stdout.take().context("cargo has no standard output")?).lines();
    let (mut messages, mut diagnostics) = (Vec::new(), 0);
    for line in lines {
        // Build scripts may print lines of their own in between.
        let Ok(message) = serde_json::from_str(&line.context("failed to read cargo's output")?) else {
            continue;
        };
        if let Some(text) = diagnostic(&message) {
            eprint!("{text}");
            diagnostics += 1;
        }
        messages.push(message);
    }
    ensure!(child.wait().context("failed to wait for cargo")?.success(), "failed to compile");
    ensure!(diagnostics == 0, "the compiler or clippy reported {diagnostics} warnings");
    Ok(messages)
}

/// The text of a warning or an error.
fn diagnostic(message: &Value) -> Option<&str> {
    message["message"]["rendered"].as_str().filter(|_| message["reason"] == "compiler-message")
}
