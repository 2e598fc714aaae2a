//! `siltstone export`: formats, order, limits, and what happens when the reader or the server goes away.

use crate::retention::stored;
use crate::support::{Process, Server, cli_with, settle, text, wait_until};
use serde_json::{Value, json};
use std::io::{BufRead, BufReader};
use std::process::{ChildStdout, Stdio};

/// More than a search can return.
const ENTRIES: usize = 12_000;

/// 2026-01-01T00:00:00Z. There is one entry per second.
const START_MS: u64 = 1_767_225_600_000;

fn import(server: &Server, entries: impl Iterator<Item = Value>) {
    let lines: String = entries.map(|entry| format!("{entry}\n")).collect();
    let output = cli_with(&["import", "-", "--namespace", "shop"], Some(server.grpc), Some(lines.as_bytes()));
    assert!(output.status.success(), "{}", text(&output.stderr));
}

fn body(number: usize) -> String {
    format!("order {number} placed")
}

/// Starts a server on which sealed and live entries alternate in time, so that an export must merge them.
async fn filled(padding: &str) -> (tempfile::TempDir, Server) {
    filled_with(padding, &[]).await
}

async fn filled_with(padding: &str, flags: &[&str]) -> (tempfile::TempDir, Server) {
    let data = tempfile::tempdir().unwrap();
    let server = Server::start(data.path(), flags);
    let entry = |number: usize| {
        json!({"timestamp_ms": START_MS + number as u64 * 1_000, "number": number,
        "body": body(number) + padding})
    };
    import(&server, (0..ENTRIES).step_by(2).map(entry));
    settle(&server).await;
    import(&server, (1..ENTRIES).step_by(2).map(entry));
    (data, server)
}

/// Returns the standard output and standard error of a successful export.
fn export(server: &Server, args: &[&str]) -> (String, String) {
    let output = server.cli(&[&["export", "-n", "shop"], args].concat());
    assert!(output.status.success(), "{args:?}: {}", text(&output.stderr));
    (text(&output.stdout), text(&output.stderr))
}

fn bodies(format: &str, output: &str) -> Vec<String> {
    let mut lines = output.lines();
    match format {
        "raw" => lines.map(str::to_owned).collect(),
        "csv" => {
            let column = lines.next().unwrap().split(',').position(|name| name == "body").unwrap();
            lines.map(|line| line.split(',').nth(column).unwrap().to_owned()).collect()
        }
        _ => lines
            .map(|line| serde_json::from_str::<Value>(line).unwrap()["body"].as_str().unwrap().to_owned())
            .collect(),
    }
}

#[tokio::test]
async fn all_matches_are_exported_in_each_format_and_order() {
    let (_data, server) = filled("").await;
    let oldest: Vec<String> = (0..ENTRIES).map(body).collect();
    let newest: Vec<String> = oldest.iter().rev().cloned().collect();
    for format in ["ndjson", "json", "csv", "raw"] {
        for (order, expected) in [("oldest", &oldest), ("newest", &newest)] {
            let (output, notes) = export(&server, &["placed", "-o", format, "--order", order]);
            assert!(
                bodies(format, &output) == *expected && notes.is_empty(),
                "{format}, {order} first: {notes}{output:.300}"
            );
        }
    }
    assert!(bodies("ndjson", &export(&server, &[]).0) == newest, "the defaults");
    let minute = export(
        &server,
        &["--since", "2026-01-01T00:01:00Z", "--until", "2026-01-01T00:02:00Z", "--order", "oldest", "--raw"],
    );
    assert_eq!(bodies("raw", &minute.0), oldest[60..120]);
    assert_eq!(export(&server, &["number<2 | fields number"]).0, "{\"number\":1}\n{\"number\":0}\n");
    assert_eq!(
        export(&server, &["* | stats count() as n", "-o", "csv"]).0.lines().collect::<Vec<_>>(),
        ["n", "12000"]
    );
    assert_eq!(
        export(&server, &["timestamp:[2026-01-01 TO now] number<1 | fields number"]).0,
        "{\"number\":0}\n"
    );
    assert_eq!(export(&server, &["absent"]).0, "");
}

#[tokio::test]
async fn an_export_cut_by_the_limit_is_reported() {
    let (_data, server) = filled("").await;
    for (args, rows, is_cut) in [
        (&["--limit", "11999"][..], 11_999, true),
        (&["--limit", "12000"], 12_000, false),
        (&["* | limit 7"], 7, false),
    ] {
        let (output, notes) = export(&server, &[args, &["--raw"]].concat());
        assert_eq!(
            (output.lines().count(), notes.starts_with("truncated: ") && notes.contains("--limit")),
            (rows, is_cut),
            "{args:?}: {notes}"
        );
    }
}

#[test]
fn csv_cells_are_quoted_and_cannot_become_formulas() {
    let data = tempfile::tempdir().unwrap();
    let server = Server::start(data.path(), &[]);
    let cells = [
        ("=1+1", "'=1+1"),
        ("+A1", "'+A1"),
        ("-A1", "'-A1"),
        ("@SUM(A1)", "'@SUM(A1)"),
        ("a,\"b\"", "\"a,\"\"b\"\"\""),
        ("a=1", "a=1"),
    ];
    import(
        &server,
        cells
            .iter()
            .zip(START_MS..)
            .map(|((body, _), time_ms)| json!({"timestamp_ms": time_ms, "body": body, "delta": -5})),
    );
    let csv = export(&server, &["* | fields delta, body", "-o", "csv", "--order", "oldest"]).0;
    let expected: Vec<String> =
        std::iter::once("delta,body".to_owned()).chain(cells.map(|(_, cell)| format!("-5,{cell}"))).collect();
    assert_eq!(csv.lines().collect::<Vec<_>>(), expected);
    assert!(export(&server, &["-o", "csv"]).0.contains("'=1+1"), "also without | fields");
    assert_eq!(
        bodies("raw", &export(&server, &["--raw", "--order", "oldest"]).0),
        cells.map(|(body, _)| body)
    );
}

#[test]
fn mistakes_are_reported_and_print_no_rows() {
    let data = tempfile::tempdir().unwrap();
    let server = Server::start(data.path(), &[]);
    import(&server, std::iter::once(json!({"body": "order placed"})));
    for args in [
        &["(a OR", "-o", "csv"][..],
        &["* | limit 0"],
        &["--order", "best"],
        &["--limit", "0"],
        &["--since", "nonsense"],
    ] {
        let output = server.cli(&[&["export", "-n", "shop"], args].concat());
        assert!(output.status.code() == Some(2) && output.stdout.is_empty(), "{args:?}: {output:?}");
    }
    let mistyped = server.cli(&["export", "-n", "shpo"]);
    assert!(
        mistyped.stdout.is_empty() && text(&mistyped.stderr).contains("did you mean shop?"),
        "{mistyped:?}"
    );
}

/// Starts an export and reads its first line.
fn begin(server: &Server) -> (Process, BufReader<ChildStdout>) {
    let mut process = Process::spawn(server.command(&["export", "-n", "shop"]).stderr(Stdio::piped()));
    assert_ne!(process.line(), "");
    let stdout = process.take_stdout();
    (process, stdout)
}

/// Returns the exit code and standard error.
fn finish(mut process: Process) -> (Option<i32>, String) {
    (process.wait().code(), text(&process.output().stderr))
}

#[tokio::test]
async fn a_closed_pipe_ends_an_export_quietly_and_a_lost_server_fails_it() {
    // 24 MB do not fit in the buffers between the server and the pipe, so the export is still running after
    // its first line.
    let (_data, server) = filled(&" and waits".repeat(200)).await;
    let (process, stdout) = begin(&server);
    drop(stdout);
    assert_eq!(finish(process), (Some(0), String::new()));

    let (process, stdout) = begin(&server);
    server.kill();
    let reader = std::thread::spawn(move || stdout.split(b'\n').count());
    let (code, notes) = finish(process);
    assert!(code == Some(1) && notes.contains("the output is incomplete"), "{code:?}: {notes}");
    assert!(reader.join().unwrap() < ENTRIES - 1);
}

#[tokio::test]
async fn running_export_pins_removed_objects_but_tail_does_not() {
    let (data, server) =
        filled_with(&" and waits".repeat(200), &["--gc-keep-ms-min", "0", "--gc-round-ms", "20"]).await;
    let _tail = Process::spawn(server.command(&["tail", "-n", "shop"]).stdout(Stdio::null()));
    let (process, stdout) = begin(&server);
    settle(&server).await;
    server.ok(&["retention", "-n", "shop", "1h", "--yes"]);
    wait_until("all entries expire", || {
        server.ok(&["search", "-n", "shop", "placed", "-o", "raw", "--limit", "1"]).is_empty()
    });
    // Long enough for many rounds of garbage collection.
    tokio::time::sleep(std::time::Duration::from_millis(500)).await;
    let held_bytes = stored(data.path()).1;

    assert_eq!(stdout.lines().count(), ENTRIES - 1);
    assert_eq!(finish(process), (Some(0), String::new()));
    wait_until("the objects are deleted", || stored(data.path()).1 < held_bytes / 2);
}

#[tokio::test]
async fn an_export_imports_back_unchanged() {
    let directories = [(); 3].map(|()| tempfile::tempdir().unwrap());
    let [source, of_json, of_csv] = directories.each_ref().map(|data| Server::start(data.path(), &[]));
    let entries = [
        json!({"timestamp_ms": START_MS, "body": "=1, \"two\"\nlines", "severity": "warn", "pod": "web-0",
            "cluster": "eu", "http": {"status": 500}, "ratio": 1.0, "ok": true, "zip": "007", "tags": [1]}),
        json!({"timestamp_ms": START_MS + 1, "body": "{\"level\":\"error\"}", "address": "a", "score": 3}),
        json!({"timestamp_ms": START_MS + 2, "body": "notice", "severity": "INFO2"}),
    ];
    import(&source, entries.into_iter());
    settle(&source).await;
    let stored = |server: &Server| {
        let without_address = |line: &str| line.split_once(',').unwrap().1.to_owned();
        Vec::from_iter(export(server, &["*", "-o", "json"]).0.lines().map(without_address))
    };
    let original = stored(&source);
    assert!(original.len() == 3 && original.concat().contains(r#""severity_number":10"#), "{original:?}");
    for (format, target) in [("json", &of_json), ("csv", &of_csv)] {
        let file = export(&source, &["*", "-o", format]).0;
        let output = cli_with(&["import", "-"], Some(target.grpc), Some(file.as_bytes()));
        assert!(output.status.success(), "{}", text(&output.stderr));
    }
    assert_eq!(stored(&of_json), original);
    let named = original.iter().map(|line| line.replace(r#","severity_number":10"#, ""));
    assert_eq!(stored(&of_csv), Vec::from_iter(named));
}
