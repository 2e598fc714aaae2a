//! Runs external commands as named, timed steps.

use anyhow::{Context, Result, bail};
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::{Duration, Instant};

/// The root of the repository.
pub(crate) fn root() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR"))
        .parent()
        .expect("xtask is in a subdirectory of the repository")
        .to_owned()
}

/// A command that runs at the root of the repository.
pub(crate) fn command(program: &str, arguments: &[&str]) -> Command {
    let mut command = Command::new(program);
    // Tests must not request credentials from the host's instance metadata service.
    command.args(arguments).current_dir(root()).env("AWS_EC2_METADATA_DISABLED", "true");
    // Cargo sets it for rustc, and it would change the memory use of other binaries, such as ClickHouse.
    command.env_remove("MALLOC_CONF");
    // This one is meant only for jemalloc's build. A nested cargo sets it again.
    command.env_remove("MAKEFLAGS");
    command
}

/// A command for the cargo binary that started xtask.
pub(crate) fn cargo(arguments: &[&str]) -> Command {
    let mut command = command(&std::env::var("CARGO").unwrap_or_else(|_| "cargo".to_owned()), arguments);
    // `cargo run` set these for xtask. ring's build script watches them, so ring and its dependents would be
    // rebuilt after a plain build.
    let names = std::env::vars_os().filter_map(|(name, _)| name.into_string().ok());
    for name in names.filter(|name| name.starts_with("CARGO_PKG_") || name.starts_with("CARGO_MANIFEST_")) {
        command.env_remove(name);
    }
    command
}

/// Cargo in the simulation's workspace. It has its own target directory, because its compiler flags would
/// invalidate a shared one.
pub(crate) fn cargo_of_simulation(arguments: &[&str]) -> Command {
    let mut command = cargo(arguments);
    let target = root().join(std::env::var_os("CARGO_TARGET_DIR").unwrap_or_else(|| "target".into()));
    command.current_dir(root().join("metadata/sim")).env("CARGO_TARGET_DIR", target.join("sim"));
    // RUSTFLAGS would override the flags that the workspace needs.
    command.env_remove("RUSTFLAGS");
    command
}

/// Runs a command to completion. A non-zero exit status is an error.
pub(crate) fn run(mut command: Command) -> Result<()> {
    let status = command.status().with_context(|| format!("failed to start {}", shown(&command)))?;
    if !status.success() {
        bail!("{} failed: {status}", shown(&command));
    }
    Ok(())
}

/// Runs a command to completion and returns its standard output, which must be UTF-8. A non-zero exit status
/// is an error.
pub(crate) fn output(mut command: Command) -> Result<String> {
    let output = command.output().with_context(|| format!("failed to start {}", shown(&command)))?;
    if !output.status.success() {
        bail!(
            "{} failed: {}\n{}",
            shown(&command),
            output.status,
            String::from_utf8_lossy(&output.stderr).trim_end()
        );
    }
    String::from_utf8(output.stdout)
        .with_context(|| format!("failed to read the output of {}", shown(&command)))
}

fn shown(command: &Command) -> String {
    let words = std::iter::once(command.get_program()).chain(command.get_args());
    words.map(|word| word.to_string_lossy().into_owned()).collect::<Vec<_>>().join(" ")
}

/// Named, timed steps that run in order until one fails.
pub(crate) struct Steps {
    done: Vec<(&'static str, Duration)>,
}

impl Steps {
    /// Runs the steps of `work`, then prints their durations, also after a failure.
    pub(crate) fn run(work: impl FnOnce(&mut Self) -> Result<()>) -> Result<()> {
        let (mut steps, start) = (Self { done: Vec::new() }, Instant::now());
        let result = work(&mut steps);
        println!();
        for (name, took) in steps.done.into_iter().chain([("total", start.elapsed())]) {
            println!("{name:<16} {:>8}", seconds(took));
        }
        result
    }

    /// Runs one step and prints its duration. The error names the step.
    pub(crate) fn step<T>(&mut self, name: &'static str, work: impl FnOnce() -> Result<T>) -> Result<T> {
        println!("── {name}");
        let start = Instant::now();
        let result = work();
        let took = start.elapsed();
        println!("── {name}: {} after {}", if result.is_ok() { "passed" } else { "FAILED" }, seconds(took));
        self.done.push((name, took));
        result.with_context(|| format!("step {name:?} failed"))
    }
}

fn seconds(took: Duration) -> String {
    format!("{:.1} s", took.as_secs_f64())
}
