//! Runs the README's demo, which is a smaller build of `siltstone` that no test links, and queries its logs.

use crate::build;
use crate::steps::{command, output, root};
use anyhow::{Context, Result, ensure};
use serde_json::Value;
use std::fs;
use std::io::{BufRead, BufReader};
use std::process::{Child, Stdio};

const DATA: &str = "target/demo-data";

/// Queries of each kind, and text that their output must contain.
const QUERIES: [(&[&str], &str); 12] = [
    (&["count", "-n", "shop", "severity>=error", "--by", "deployment"], "checkout"),
    (&["patterns", "-n", "shop", "severity>=error"], "no free connection"),
    (&["histogram", "-n", "shop", "severity>=error", "--step", "1h"], "█"),
    (&["search", "-n", "shop", "\"too many clients\""], "(SQLSTATE 53300)"),
    (&["search", "-n", "shop", "connection AND (timeout OR refused) -debug", "--order", "best"], "onnection"),
    (&["search", "-n", "shop", "latency_ms:>1000"], "checkout"),
    (&["search", "-n", "shop", "why can checkout not reach the database?", "--wait-vectors"], "clients"),
    (&["search", "-n", "*", "near:\"the database refuses connections\"", "--collapse", "group"], "postgres"),
    (&["search", "-n", "shop", "severity>=error | stats count() by deployment"], "checkout"),
    (&["trace", "--query", "deployment:checkout severity:error status>=500"], "checkout"),
    (&["explain", "-n", "platform", "\"too many clients\""], "parsed as"),
    (&["status"], "shop"),
];

/// `workspace` has cargo's messages from the build of the tests.
pub(crate) fn run(workspace: &[Value]) -> Result<()> {
    let data = root().join(DATA);
    if data.exists() {
        fs::remove_dir_all(&data).with_context(|| format!("failed to remove {}", data.display()))?;
    }
    // Only this build has the stubs of the disabled features, so no other step lints them.
    let messages = build::linted(&[])?;
    ensure!(
        segment_metadata(&messages)? == segment_metadata(workspace)?,
        "the demo compiled the segment crate again; enable the features that differ in demo/Cargo.toml \
         (see `cargo tree -e features`)"
    );
    let binary = messages.iter().find_map(|message| message["executable"].as_str());
    check(binary.context("cargo built no demo binary")?)
}

/// The segment crate's `.rmeta` file, whose name depends on the features of all its dependencies. Cargo
/// reports the `.rlib` without that hash when the crate is selected directly.
fn segment_metadata(messages: &[Value]) -> Result<&str> {
    let is_library = |message: &&Value| {
        message["reason"] == "compiler-artifact"
            && message["target"]["name"] == "siltstone_segment"
            && message["profile"]["test"] == false
    };
    let files = messages.iter().filter(is_library).filter_map(|message| message["filenames"].as_array());
    let metadata = files.flatten().filter_map(Value::as_str).find(|file| file.ends_with(".rmeta"));
    metadata.context("cargo built no segment library")
}

fn check(binary: &str) -> Result<()> {
    let printed = output(command(binary, &["demo", "--once", "--listen", "127.0.0.1:0", "--data", DATA]))?;
    ensure!(printed.contains("\n1. platform/postgres "), "the demo names the wrong suspect:\n{printed}");
    ensure!(printed.lines().count() <= 40, "the demo prints more than 40 lines:\n{printed}");

    let mut dev = command(binary, &["dev", "--listen", "127.0.0.1:0", "--data", DATA]);
    let mut server = dev.stdout(Stdio::piped()).spawn().context("failed to start the demo's server")?;
    let result = run_queries(binary, &mut server);
    server.kill().and_then(|()| server.wait()).context("failed to stop the demo's server")?;
    result
}

fn run_queries(binary: &str, server: &mut Child) -> Result<()> {
    let mut ready = String::new();
    let stdout = server.stdout.as_mut().context("the server has no standard output")?;
    BufReader::new(stdout).read_line(&mut ready).context("failed to read the server's ready line")?;
    let address = ready.split_whitespace().find_map(|word| word.strip_prefix("grpc="));
    let address = address.with_context(|| format!("no address in the ready line {ready:?}"))?;
    for (arguments, expected) in QUERIES {
        let printed = output(command(binary, &[arguments, &["--server", address]].concat()))?;
        ensure!(printed.contains(expected), "siltstone {arguments:?} did not print {expected:?}:\n{printed}");
    }
    Ok(())
}
