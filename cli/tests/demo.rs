//! The output of `siltstone demo`. `xtask/src/demo.rs` runs it at full size, on the demo binary.

use crate::support::{Server, cli_with, text};

#[test]
fn demo_prints_incident_suspect_and_link_within_40_lines() {
    let data = tempfile::tempdir().unwrap();
    let path = data.path().to_str().unwrap();
    let flags = ["--lines", "20000", "--end", "2026-06-01", "--listen", "127.0.0.1:0", "--data", path];
    let output = cli_with(&[&["demo", "--once"], &flags[..]].concat(), None, None);
    let printed = text(&output.stdout) + &text(&output.stderr);
    assert!(output.status.success(), "{printed}");
    assert!(printed.lines().count() <= 40, "{printed}");
    assert!(printed.contains("Incident: A report exhausts the postgres connections"), "{printed}");

    let (since, until) = ("2026-05-31T21:00:00Z", "2026-05-31T22:00:00Z");
    let link = format!("/?view=changes&since={since}&until={until}&namespace=%2A\n");
    assert!(printed.contains(&link), "{printed}");

    let server = Server::start(data.path(), &[]);
    let changes = server.ok(&["changes", "--since", since, "--until", until]);
    let (first_suspect, _) = changes.split_once("\n2. ").unwrap();
    assert!(first_suspect.starts_with("SUSPECTS\n1. platform/postgres "), "{changes}");
    assert!(printed.contains(first_suspect), "{printed}\n{changes}");
}
