//! Runs the README's demo, which is a smaller build of `siltstone` that no test links.

use crate::steps::{self, cargo, output, root};
use anyhow::{Context, Result, ensure};
use std::fs;

pub(crate) fn run() -> Result<()> {
    // Only this build has the stubs of the disabled features, so no other step lints them.
    steps::run(cargo(&["clippy", "--locked", "--quiet", "--", "-D", "warnings"]))?;
    let data = root().join("target/demo-data");
    if data.exists() {
        fs::remove_dir_all(&data).with_context(|| format!("failed to remove {}", data.display()))?;
    }
    let mut demo = cargo(&["run", "--locked", "--quiet", "--", "demo", "--once", "--listen", "127.0.0.1:0", "--data"]);
    demo.arg(&data);
    let printed = output(demo)?;
    ensure!(printed.contains("(SQLSTATE 53300)"), "the demo's example queries did not find the sample outage:\n{printed}");
    Ok(())
}
