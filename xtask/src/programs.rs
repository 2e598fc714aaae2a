//! The programs that tests are compiled to: built at once, run side by side, told with their times.
//!
//! Many tests wait for processes, disks and leases, so that two programs together end sooner than one after the other. What a program prints
//! goes to a file, and is shown where it fails.

use crate::steps::{cargo, root};
use anyhow::{Context, Result, bail};
use serde_json::Value;
use std::cmp::Reverse;
use std::collections::VecDeque;
use std::fs::{self, File};
use std::io::{BufRead, BufReader};
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};
use std::sync::Mutex;
use std::time::{Duration, Instant};

/// Several times what a program takes. One that hangs must not use up the time of a whole run.
const PROGRAM_TIME_MAX: Duration = Duration::from_secs(900);

/// How often is looked whether a program has ended.
const LOOK_PAUSE: Duration = Duration::from_millis(50);

/// A program full of tests.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) struct Program {
    /// Its crate and target.
    name: String,
    path: PathBuf,
    /// Where cargo would run it.
    folder: PathBuf,
    /// Whether it has the tests beside the source.
    is_integration: bool,
    /// Its size: what puts more together tests for longer, and begins first, so that no core waits for it in the end.
    bytes: u64,
}

impl Program {
    /// The directory of its crate.
    pub(crate) fn directory(&self) -> &Path {
        &self.folder
    }
}

/// What came out, of one program or of all.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub(crate) struct Tally {
    pub(crate) passed: u64,
    pub(crate) failed: u64,
    pub(crate) ignored: u64,
}

/// Compiles all tests of the workspace.
pub(crate) fn build(arguments: &[&str]) -> Result<Vec<Program>> {
    let mut command = cargo(&["test", "--no-run", "--locked", "--message-format", "json-render-diagnostics"]);
    let mut child = command.args(arguments).stdout(Stdio::piped()).spawn().context("start cargo test --no-run")?;
    let messages = BufReader::new(child.stdout.take().context("cargo has no standard output")?);
    let mut programs = Vec::new();
    for line in messages.lines() {
        let line = line.context("read what cargo says")?;
        // Build scripts may print lines of their own in between.
        programs.extend(serde_json::from_str(&line).ok().as_ref().and_then(program_of));
    }
    if !child.wait().context("wait for cargo")?.success() {
        bail!("the tests do not compile");
    }
    programs.sort_by_key(|program| (!program.is_integration, Reverse(program.bytes)));
    Ok(programs)
}

/// The program that a message of cargo tells of, if it does.
fn program_of(message: &Value) -> Option<Program> {
    let path = PathBuf::from(message["executable"].as_str()?);
    if message["profile"]["test"] != Value::Bool(true) {
        return None;
    }
    let folder = Path::new(message["manifest_path"].as_str()?).parent()?.to_owned();
    let place = folder.strip_prefix(root()).unwrap_or(&folder).display().to_string();
    let (kind, target) = (message["target"]["kind"][0].as_str()?, message["target"]["name"].as_str()?);
    // Two programs of one name would share the file for what they print.
    let name = match kind {
        "test" => format!("{place} {target}"),
        "bin" => format!("{place} unit {target}"),
        _ => format!("{place} unit"),
    };
    let bytes = fs::metadata(&path).map_or(0, |file| file.len());
    Some(Program { name, path, folder, is_integration: kind == "test", bytes })
}

/// Runs programs, so many at once.
///
/// # Errors
/// When one fails; its output was shown, and the others have run.
pub(crate) fn run(programs: Vec<Program>, at_once: usize, variables: &[(&str, &Path)]) -> Result<Tally> {
    let outputs = root().join(std::env::var_os("CARGO_TARGET_DIR").unwrap_or_else(|| "target".into())).join("test-output");
    fs::create_dir_all(&outputs).with_context(|| format!("make {}", outputs.display()))?;
    let (waiting, ended) = (Mutex::new(VecDeque::from(programs)), Mutex::new(Vec::new()));
    std::thread::scope(|scope| {
        for _ in 0..at_once {
            scope.spawn(|| {
                while let Some(program) = next(&waiting) {
                    let begin = Instant::now();
                    let output = outputs.join(format!("{}.txt", program.name.replace(['/', ' '], "-")));
                    let outcome = run_one(&program, &output, variables);
                    let took = begin.elapsed();
                    tell(&program, &outcome, took);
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
    // A line that says it all, last and alone, is what people and scripts look for.
    println!("{} passed, {} failed, {} skipped", sum.passed, sum.failed, sum.ignored);
    if broken > 0 {
        bail!("{broken} test programs failed");
    }
    Ok(sum)
}

/// Takes the program with this name out of the others.
///
/// # Errors
/// When there is none.
pub(crate) fn take(programs: &mut Vec<Program>, name: &str) -> Result<Program> {
    let place = programs.iter().position(|program| program.name == name).with_context(|| format!("the program {name:?} was not built"))?;
    Ok(programs.remove(place))
}

/// Runs a program that tells what it does, with its output where ours goes.
///
/// # Errors
/// When it fails.
pub(crate) fn run_shown(program: &Program) -> Result<()> {
    let mut child = command_of(program).spawn().with_context(|| format!("start {}", program.path.display()))?;
    match end_of(&mut child)? {
        Some(status) if status.success() => Ok(()),
        Some(status) => bail!("{} ended with {status}", program.name),
        None => bail!("{} had not ended after {} s, and was killed", program.name, PROGRAM_TIME_MAX.as_secs()),
    }
}

/// What starts a program as cargo would.
fn command_of(program: &Program) -> Command {
    let mut command = Command::new(&program.path);
    // No test asks the machine that it runs on for credentials.
    command.env("AWS_EC2_METADATA_DISABLED", "true").env("CARGO_MANIFEST_DIR", &program.folder);
    command.current_dir(&program.folder).stdin(Stdio::null());
    command
}

fn next(waiting: &Mutex<VecDeque<Program>>) -> Option<Program> {
    waiting.lock().unwrap_or_else(std::sync::PoisonError::into_inner).pop_front()
}

fn tell(program: &Program, outcome: &Result<Tally>, took: Duration) {
    match outcome {
        Ok(Tally { passed: 0, ignored: 0, .. }) => {}
        Ok(tally) => println!("{:<44} {:>4} passed {:>7.1} s", program.name, tally.passed, took.as_secs_f64()),
        Err(error) => println!("{:<44} FAILED after {:.1} s\n{error:#}", program.name, took.as_secs_f64()),
    }
}

/// Runs one program to its end; an error has all that it printed.
fn run_one(program: &Program, output: &Path, variables: &[(&str, &Path)]) -> Result<Tally> {
    let file = File::create(output).with_context(|| format!("make {}", output.display()))?;
    let mut command = command_of(program);
    command.stdout(file.try_clone().context("share the output's file")?).stderr(file);
    command.envs(variables.iter().map(|(name, value)| (name, value.as_os_str())));
    let mut child = command.spawn().with_context(|| format!("start {}", program.path.display()))?;
    let ending = end_of(&mut child)?;
    let printed = String::from_utf8_lossy(&fs::read(output).context("read what it printed")?).into_owned();
    let tally = tally_of(&printed);
    match (ending, tally) {
        (Some(status), Some(tally)) if status.success() => Ok(tally),
        (Some(status), _) => bail!("{printed}\n{} ended with {status}", program.name),
        (None, _) => bail!("{printed}\n{} had not ended after {} s, and was killed", program.name, PROGRAM_TIME_MAX.as_secs()),
    }
}

/// How a program ended; `None` where it had to be killed.
fn end_of(child: &mut Child) -> Result<Option<std::process::ExitStatus>> {
    let begin = Instant::now();
    loop {
        if let Some(status) = child.try_wait().context("wait for a test program")? {
            return Ok(Some(status));
        }
        if begin.elapsed() > PROGRAM_TIME_MAX {
            child.kill().context("kill a test program that hangs")?;
            child.wait().context("wait for a test program that was killed")?;
            return Ok(None);
        }
        std::thread::sleep(LOOK_PAUSE);
    }
}

/// The counts in the last line of a test program.
fn tally_of(printed: &str) -> Option<Tally> {
    let line = printed.lines().rev().find(|line| line.starts_with("test result: "))?;
    let count = |what: &str| {
        let part = line.split(['.', ';']).find(|part| part.trim_end().ends_with(what))?;
        part.split_whitespace().next()?.parse().ok()
    };
    Some(Tally { passed: count(" passed")?, failed: count(" failed")?, ignored: count(" ignored")? })
}

/// What the tests with a name print, of the programs that have one.
pub(crate) fn printed_by(programs: &[Program], test: &str) -> Result<Vec<String>> {
    let mut lines = Vec::new();
    for program in programs.iter().filter(|program| !program.is_integration) {
        let output = Command::new(&program.path).args([test, "--nocapture"]).current_dir(&program.folder).output();
        let output = output.with_context(|| format!("start {}", program.path.display()))?;
        let printed = String::from_utf8_lossy(&output.stdout).into_owned();
        let is_frame = |line: &&str| line.is_empty() || line.starts_with("running ") || line.starts_with("test ");
        lines.extend(printed.lines().filter(|line| !is_frame(line)).map(str::to_owned));
    }
    Ok(lines)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn counts_are_read_from_the_last_line() {
        let printed = "test a ... ok\n\ntest result: ok. 12 passed; 0 failed; 3 ignored; 0 measured; 1 filtered out; finished in 0.01s\n";
        assert_eq!(tally_of(printed), Some(Tally { passed: 12, failed: 0, ignored: 3 }));
        assert_eq!(tally_of("running 1 test\nkilled"), None);
    }

    #[test]
    fn programs_are_read_from_what_cargo_says() {
        let folder = root().join("crates/core");
        let mut message = serde_json::json!({
            "executable": "/t/core-1", "manifest_path": folder.join("Cargo.toml"), "profile": {"test": true},
            "target": {"kind": ["lib"], "name": "siltstone_core"},
        });
        let program = program_of(&message).unwrap();
        assert_eq!((program.name.as_str(), program.is_integration, program.folder), ("crates/core unit", false, folder));
        message["target"] = serde_json::json!({"kind": ["test"], "name": "integration"});
        assert_eq!(program_of(&message).unwrap().name, "crates/core integration");
        message["profile"]["test"] = Value::Bool(false);
        assert_eq!(program_of(&message), None, "a program that only tests start");
    }
}
