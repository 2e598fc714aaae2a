//! Builds the test binaries, runs them concurrently and reports their durations.
//!
//! Many tests wait for processes, disks and leases, so running binaries concurrently saves time. Each
//! binary's output goes to a file, and is printed if the binary fails.

use crate::steps::{self, root};
use anyhow::{Context, Result, bail};
use serde_json::Value;
use std::cmp::Reverse;
use std::collections::VecDeque;
use std::fs::{self, File};
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};
use std::sync::Mutex;
use std::time::{Duration, Instant};

/// Twice the duration of the longest binary on two slow cores. A binary that hangs must not block the run.
const PROGRAM_TIME_MAX: Duration = Duration::from_secs(3_000);

/// How often to check whether a binary has exited.
const POLL_INTERVAL: Duration = Duration::from_millis(50);

/// A test binary.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) struct TestBinary {
    /// Its crate and target.
    name: String,
    path: PathBuf,
    /// The working directory that cargo would use.
    directory: PathBuf,
    /// Whether it contains integration tests rather than unit tests.
    is_integration: bool,
    /// The file size. Larger binaries tend to run longer, so they start first to keep all cores busy until
    /// the end.
    bytes: u64,
}

impl TestBinary {
    /// The directory of its crate.
    pub(crate) fn directory(&self) -> &Path {
        &self.directory
    }
}

/// Test counts of one binary, or of all.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub(crate) struct Tally {
    pub(crate) passed: u64,
    pub(crate) failed: u64,
    pub(crate) ignored: u64,
}

/// The test binaries among the artifacts of a build, in the order in which to start them.
pub(crate) fn of_build(messages: &[Value]) -> Vec<TestBinary> {
    let mut programs: Vec<_> = messages.iter().filter_map(program_of).collect();
    programs.sort_by_key(|program| (!program.is_integration, Reverse(program.bytes)));
    programs
}

/// The test binary that a cargo message describes, if any.
fn program_of(message: &Value) -> Option<TestBinary> {
    let path = PathBuf::from(message["executable"].as_str()?);
    if message["profile"]["test"] != Value::Bool(true) {
        return None;
    }
    let directory = Path::new(message["manifest_path"].as_str()?).parent()?.to_owned();
    let place = directory.strip_prefix(root()).unwrap_or(&directory).display().to_string();
    let (kind, target) = (message["target"]["kind"][0].as_str()?, message["target"]["name"].as_str()?);
    // Names must be unique, because they determine the output file.
    let name = match kind {
        "test" => format!("{place} {target}"),
        "bin" => format!("{place} unit {target}"),
        _ => format!("{place} unit"),
    };
    let bytes = fs::metadata(&path).map_or(0, |file| file.len());
    Some(TestBinary { name, path, directory, is_integration: kind == "test", bytes })
}

/// Runs the binaries, `at_once` at a time. If one fails, its output is printed and the others still run
/// before the error is returned.
pub(crate) fn run(programs: Vec<TestBinary>, at_once: usize) -> Result<()> {
    let outputs = root()
        .join(std::env::var_os("CARGO_TARGET_DIR").unwrap_or_else(|| "target".into()))
        .join("test-output");
    fs::create_dir_all(&outputs).with_context(|| format!("failed to create {}", outputs.display()))?;
    let (waiting, ended) = (Mutex::new(VecDeque::from(programs)), Mutex::new(Vec::new()));
    std::thread::scope(|scope| {
        for _ in 0..at_once {
            scope.spawn(|| {
                while let Some(program) = next(&waiting) {
                    let begin = Instant::now();
                    let output = outputs.join(format!("{}.txt", program.name.replace(['/', ' '], "-")));
                    let outcome = run_one(&program, &output);
                    let took = begin.elapsed();
                    report(&program, &outcome, took);
                    ended.lock().unwrap_or_else(std::sync::PoisonError::into_inner).push(outcome);
                }
            });
        }
    });
    let outcomes = ended.into_inner().unwrap_or_else(std::sync::PoisonError::into_inner);
    let mut sum = Tally::default();
    for tally in outcomes.iter().flatten() {
        sum.passed += tally.passed;
        sum.failed += tally.failed;
        sum.ignored += tally.ignored;
    }
    let broken = outcomes.iter().filter(|outcome| outcome.is_err()).count();
    // Users and scripts look for this summary line.
    println!("{} passed, {} failed, {} skipped", sum.passed, sum.failed, sum.ignored);
    if broken > 0 {
        bail!("{broken} test binaries failed");
    }
    Ok(())
}

/// Removes the named binary from the list and returns it.
pub(crate) fn take(programs: &mut Vec<TestBinary>, name: &str) -> Result<TestBinary> {
    let place = programs
        .iter()
        .position(|program| program.name == name)
        .with_context(|| format!("the test binary {name:?} was not built"))?;
    Ok(programs.remove(place))
}

/// Runs a binary that reports its own progress, without capturing its output.
pub(crate) fn run_shown(program: &TestBinary) -> Result<()> {
    let mut child =
        command_of(program).spawn().with_context(|| format!("failed to start {}", program.path.display()))?;
    match end_of(&mut child)? {
        Some(status) if status.success() => Ok(()),
        Some(status) => bail!("{} failed with {status}", program.name),
        None => bail!("{} timed out after {} s and was killed", program.name, PROGRAM_TIME_MAX.as_secs()),
    }
}

/// A command that starts the binary as cargo would.
fn command_of(program: &TestBinary) -> Command {
    let mut command = Command::new(&program.path);
    // Tests must not request credentials from the host's instance metadata service.
    command.env("AWS_EC2_METADATA_DISABLED", "true").env("CARGO_MANIFEST_DIR", &program.directory);
    command.env_remove("MALLOC_CONF").env_remove("MAKEFLAGS");
    command.current_dir(&program.directory).stdin(Stdio::null());
    command
}

fn next(waiting: &Mutex<VecDeque<TestBinary>>) -> Option<TestBinary> {
    waiting.lock().unwrap_or_else(std::sync::PoisonError::into_inner).pop_front()
}

fn report(program: &TestBinary, outcome: &Result<Tally>, took: Duration) {
    match outcome {
        Ok(Tally { passed: 0, ignored: 0, .. }) => {}
        Ok(tally) => {
            println!("{:<44} {:>4} passed {:>7.1} s", program.name, tally.passed, took.as_secs_f64())
        }
        Err(error) => println!("{:<44} FAILED after {:.1} s\n{error:#}", program.name, took.as_secs_f64()),
    }
}

/// Runs one binary to completion. An error includes its whole output.
fn run_one(program: &TestBinary, output: &Path) -> Result<Tally> {
    let file = File::create(output).with_context(|| format!("failed to create {}", output.display()))?;
    let mut command = command_of(program);
    command.stdout(file.try_clone().context("failed to duplicate the output file handle")?).stderr(file);
    let ignored = stay_ignored(program)?;
    command.args(["--include-ignored", "--exact"]).args(ignored.iter().flat_map(|name| ["--skip", name]));
    let mut child = command.spawn().with_context(|| format!("failed to start {}", program.path.display()))?;
    let ending = end_of(&mut child)?;
    let printed =
        String::from_utf8_lossy(&fs::read(output).context("failed to read the test output")?).into_owned();
    let tally = tally_of(&printed);
    match (ending, tally) {
        (Some(status), Some(tally)) if status.success() => {
            Ok(Tally { ignored: ignored.len() as u64, ..tally })
        }
        (Some(status), _) => bail!("{printed}\n{} failed with {status}", program.name),
        (None, _) => bail!(
            "{printed}\n{} timed out after {} s and was killed",
            program.name,
            PROGRAM_TIME_MAX.as_secs()
        ),
    }
}

/// The ignored tests that must not run: all but those marked `#[ignore = "needs PATH and PATH"]` whose paths
/// exist. Prints the tests that lack an input.
fn stay_ignored(program: &TestBinary) -> Result<Vec<String>> {
    let printed = |arguments: &[&str]| {
        let mut command = command_of(program);
        command.args(arguments);
        steps::output(command)
    };
    let list = printed(&["--list", "--ignored"])?;
    let names: Vec<&str> = list.lines().filter_map(|line| line.strip_suffix(": test")).collect();
    if names.is_empty() {
        return Ok(Vec::new());
    }
    // The list has no reasons. A run of only the ignored tests prints them, and executes nothing.
    let reasons = printed(&[&["--exact"], names.as_slice()].concat())?;
    let mut ignored = Vec::new();
    for name in names {
        match inputs_of(name, &reasons) {
            Some(inputs) => match inputs.iter().find(|input| !input.exists()) {
                Some(input) => println!("{}: ignoring {name}: {} not found", program.name, input.display()),
                None => continue,
            },
            None if reasons.contains(&format!("test {name} ... ignored")) => {}
            None => bail!("failed to find why {name} is ignored in:\n{reasons}"),
        }
        ignored.push(name.to_owned());
    }
    Ok(ignored)
}

/// The paths that a test needs according to a binary's output, or `None` if it is ignored for another reason.
fn inputs_of(test: &str, printed: &str) -> Option<Vec<PathBuf>> {
    let prefix = format!("test {test} ... ignored, needs ");
    let locate = |input: &str| {
        let (variable, default, relative) = match input.split_once('/')? {
            ("shared", relative) => ("SILTSTONE_SHARED", "../shared", relative),
            ("tools", relative) => ("SILTSTONE_TOOLS", "target/tools", relative),
            _ => return None,
        };
        Some(std::env::var_os(variable).map_or_else(|| root().join(default), PathBuf::from).join(relative))
    };
    printed.lines().find_map(|line| line.strip_prefix(&prefix))?.split(" and ").map(locate).collect()
}

/// Waits for a binary's exit status. Returns `None` if it timed out and was killed.
fn end_of(child: &mut Child) -> Result<Option<std::process::ExitStatus>> {
    let begin = Instant::now();
    loop {
        if let Some(status) = child.try_wait().context("failed to wait for a test binary")? {
            return Ok(Some(status));
        }
        if begin.elapsed() > PROGRAM_TIME_MAX {
            child.kill().context("failed to kill a test binary that timed out")?;
            child.wait().context("failed to wait for a killed test binary")?;
            return Ok(None);
        }
        std::thread::sleep(POLL_INTERVAL);
    }
}

/// Parses the counts in a test binary's summary line.
fn tally_of(printed: &str) -> Option<Tally> {
    let line = printed.lines().rev().find(|line| line.starts_with("test result: "))?;
    let count = |what: &str| {
        let part = line.split(['.', ';']).find(|part| part.trim_end().ends_with(what))?;
        part.split_whitespace().next()?.parse().ok()
    };
    Some(Tally { passed: count(" passed")?, failed: count(" failed")?, ignored: count(" ignored")? })
}

/// Runs the unit tests that match a name and returns their output.
pub(crate) fn printed_by(programs: &[TestBinary], test: &str) -> Result<Vec<String>> {
    let mut lines = Vec::new();
    for program in programs.iter().filter(|program| !program.is_integration) {
        let output = command_of(program).args([test, "--nocapture"]).output();
        let output = output.with_context(|| format!("failed to start {}", program.path.display()))?;
        let printed = String::from_utf8_lossy(&output.stdout).into_owned();
        let is_frame =
            |line: &&str| line.is_empty() || line.starts_with("running ") || line.starts_with("test ");
        lines.extend(printed.lines().filter(|line| !is_frame(line)).map(str::to_owned));
    }
    Ok(lines)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn counts_are_read_from_the_last_line() {
        let printed = "test a ... ok\n\ntest result: ok. 12 passed; 0 failed; 3 ignored; 0 measured; 1 \
                       filtered out; finished in 0.01s\n";
        assert_eq!(tally_of(printed), Some(Tally { passed: 12, failed: 0, ignored: 3 }));
        assert_eq!(tally_of("running 1 test\nkilled"), None);
    }

    #[test]
    fn inputs_are_read_from_the_reason_for_ignoring() {
        let printed = "test a::b ... ignored, needs shared/data/logs.gz and tools/model\n\
                       test a ... ignored, needs an old binary\ntest c ... ignored\n";
        let inputs = inputs_of("a::b", printed).unwrap();
        assert!(inputs.len() == 2 && inputs[0].ends_with("data/logs.gz") && inputs[1].ends_with("model"));
        assert_eq!([inputs_of("a", printed), inputs_of("c", printed)], [None, None]);
    }

    #[test]
    fn binaries_are_read_from_cargo_messages() {
        let directory = root().join("crates/core");
        let mut message = serde_json::json!({
            "executable": "/t/core-1", "manifest_path": directory.join("Cargo.toml"), "profile": {"test": true},
            "target": {"kind": ["lib"], "name": "siltstone_core"},
        });
        let program = program_of(&message).unwrap();
        assert_eq!(
            (program.name.as_str(), program.is_integration, program.directory),
            ("crates/core unit", false, directory)
        );
        message["target"] = serde_json::json!({"kind": ["test"], "name": "integration"});
        assert_eq!(program_of(&message).unwrap().name, "crates/core integration");
        message["profile"]["test"] = Value::Bool(false);
        assert_eq!(program_of(&message), None, "an ordinary binary, which tests only start");
    }
}
