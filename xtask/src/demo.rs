//! Runs the README's demo, which is a smaller build of `siltstone` that no test links.

use crate::steps::{cargo, root};
use anyhow::{Context, Result, ensure};
use std::fs;

pub(crate) fn run() -> Result<()> {
    let data = root().join("target/demo-data");
    if data.exists() {
        fs::remove_dir_all(&data).with_context(|| format!("failed to remove {}", data.display()))?;
    }
    let mut demo = cargo(&["run", "--locked", "--quiet", "--", "demo", "--once", "--listen", "127.0.0.1:0", "--data"]);
    // Only this build has the stubs of the disabled features. Linting them while compiling saves a second pass over the dependencies.
    demo.arg(&data).env("RUSTC_WORKSPACE_WRAPPER", "clippy-driver").env("CARGO_TERM_COLOR", "never");
    let output = demo.output().context("failed to start cargo")?;
    let (results, messages) = (String::from_utf8_lossy(&output.stdout), String::from_utf8_lossy(&output.stderr));
    ensure!(output.status.success(), "the demo failed with {}:\n{messages}", output.status);
    ensure!(!messages.lines().any(|line| line.starts_with("warning")), "the demo has warnings:\n{messages}");
    ensure!(results.contains("(SQLSTATE 53300)"), "the example queries did not find the sample outage:\n{results}");
    Ok(())
}
