//! Builds the `siltstone` binary of an earlier commit, for the rolling upgrade soak.

use crate::steps::{self, cargo, command, root};
use anyhow::{Context, Result};
use std::fs;
use std::path::PathBuf;

/// Returns the path in `SILTSTONE_OLD_PROGRAM` if it is set. Otherwise builds the binary once, and keeps it
/// under the target directory.
pub(crate) fn find_or_build(commit: &str) -> Result<PathBuf> {
    if let Some(path) = std::env::var_os("SILTSTONE_OLD_PROGRAM") {
        // Tests run in the directory of their crate.
        return fs::canonicalize(path).context("failed to find SILTSTONE_OLD_PROGRAM");
    }
    let directory =
        root().join(std::env::var_os("CARGO_TARGET_DIR").unwrap_or_else(|| "target".into())).join("upgrade");
    let (binary, worktree) = (directory.join(format!("siltstone-{commit}")), directory.join(commit));
    if binary.exists() {
        return Ok(binary);
    }
    // An interrupted build continues in its worktree. `--force` reuses the registration of one that
    // `cargo clean` has deleted.
    if !worktree.exists() {
        let mut add = command("git", &["worktree", "add", "--force", "--detach"]);
        add.arg(&worktree).arg(commit);
        steps::run(add)?;
    }
    let mut build = cargo(&["build", "--release", "--locked", "--package", "siltstone"]);
    build.current_dir(&worktree).env("CARGO_TARGET_DIR", worktree.join("target"));
    steps::run(build)?;
    fs::rename(worktree.join("target/release/siltstone"), &binary)
        .with_context(|| format!("failed to create {}", binary.display()))?;
    let mut remove = command("git", &["worktree", "remove", "--force"]);
    remove.arg(&worktree);
    steps::run(remove)?;
    Ok(binary)
}
