//! Retention end to end: expired entries and their stored bytes are deleted, and changing the retention
//! requires permission (RT-2).

use crate::support::{Server, cli_with, settle, text, wait_until};
use serde_json::Value;
use siltstone_core::{Clock, SystemClock};
use std::fmt::Write as _;
use std::path::Path;

const LINES: u64 = 400;

const ROOT: &str = "root-root-root-root";
const ANN: &str = "ann-ann-ann-ann-ann";

/// The message for each of the last three days, oldest first.
const DAYS: [&str; 3] =
    ["connection to database refused by", "payment declined for card", "order placed by user"];

/// Imports the days in order, sealing each separately.
async fn import_days(server: &Server) {
    let now_ms = SystemClock.now_ms();
    for (days_ago, marker) in (1..=3).rev().zip(DAYS) {
        let mut lines = String::new();
        for number in 0..LINES {
            let timestamp_ms = now_ms - days_ago * 86_400_000 + number as i64;
            writeln!(
                lines,
                r#"{{"timestamp_ms":{timestamp_ms},"namespace":"shop","body":"{marker} {number}"}}"#
            )
            .unwrap();
        }
        let output =
            cli_with(&["import", "-", "--format", "ndjson"], Some(server.grpc), Some(lines.as_bytes()));
        assert!(output.status.success(), "{}", text(&output.stderr));
        settle(server).await;
    }
}

fn json(server: &Server, args: &[&str]) -> Value {
    serde_json::from_str(&server.ok(args)).unwrap()
}

fn count(server: &Server, query: &str) -> u64 {
    json(server, &["count", "-n", "shop", query, "-o", "json"])["count"].as_u64().unwrap()
}

/// Returns the number and total size of the batches and objects in the store.
pub(crate) fn stored(data: &Path) -> (u64, u64) {
    let mut stored = (0, 0);
    let folders = |path: &Path| {
        std::fs::read_dir(path).into_iter().flatten().map(|entry| entry.unwrap().path()).collect::<Vec<_>>()
    };
    for kind in folders(&data.join("objects/v1"))
        .iter()
        .flat_map(|incarnation| ["batches", "objects"].map(|kind| incarnation.join(kind)))
    {
        for file in folders(&kind).iter().flat_map(|epoch| folders(epoch)) {
            // The file may have just been deleted.
            let Ok(found) = std::fs::metadata(&file) else { continue };
            stored = (stored.0 + 1, stored.1 + found.len());
        }
    }
    stored
}

/// Waits until garbage collection has removed all unused objects, and returns the stored bytes.
fn collected(server: &Server, data: &Path) -> u64 {
    wait_until("nothing is left but what is in use", || {
        let status = json(server, &["status", "-o", "json"]);
        stored(data).0 == status["objects"].as_u64().unwrap() + status["batches_live"].as_u64().unwrap()
    });
    stored(data).1
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn expired_entries_and_objects_are_deleted_and_others_remain() {
    let data = tempfile::tempdir().unwrap();
    let server = Server::start(data.path(), &["--gc-keep-ms", "0", "--gc-round-ms", "50"]);
    import_days(&server).await;
    assert_eq!(count(&server, "*"), 3 * LINES);
    let before = collected(&server, data.path());
    assert!(server.ok(&["retention"]).lines().nth(1).unwrap().split_whitespace().eq(["*", "forever", "all"]));

    let delayed = text(&server.cli(&["retention", "-n", "shop", "36h"]).stderr);
    assert!(delayed.contains("up to 1,200 entries") && delayed.contains("retention to default"), "{delayed}");
    assert!(server.ok(&["retention", "-n", "shop"]).contains("forever  all (36h from "));
    settle(&server).await;
    assert_eq!(count(&server, "*"), 3 * LINES);

    let output = server.cli(&["retention", "-n", "shop", "36h", "--yes"]);
    assert!(
        output.status.success()
            && text(&output.stderr).contains("retained for 36h; deleting up to 800 entries"),
        "{}",
        text(&output.stderr)
    );
    wait_until("the oldest two days go", || count(&server, "*") == LINES);
    assert_eq!(
        (count(&server, "refused"), count(&server, "declined"), count(&server, "placed")),
        (0, 0, LINES)
    );
    let patterns = server.ok(&["patterns", "-n", "shop", "-o", "json"]);
    assert!(patterns.lines().count() == 1 && patterns.contains("order placed"), "{patterns}");
    let near = server.ok(&[
        "search",
        "-n",
        "shop",
        "near:\"the database refuses connections\"",
        "--wait-vectors",
        "-o",
        "raw",
        "--limit",
        "1000",
    ]);
    assert!(
        near.lines().count() as u64 == LINES && near.lines().all(|line| line.starts_with("order placed")),
        "{near}"
    );
    let after = collected(&server, data.path());
    assert!(after < before, "{after} bytes are stored, before there were {before}");

    let status = json(&server, &["status", "-o", "json"]);
    assert_eq!(
        (&status["namespaces"][0]["rows"], &status["namespaces"][0]["retention"]),
        (&LINES.into(), &"36h".into())
    );
    assert!(server.ok(&["status"]).contains("RETENTION"));
    server.kill();
    let server = Server::start(data.path(), &[]);
    assert_eq!(count(&server, "*"), LINES, "what is gone does not come back");
    server.ok(&["retention", "-n", "shop", "default"]);
    assert_eq!(json(&server, &["retention", "-o", "json"])["namespaces"][0]["retention"], "forever");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_idle_single_process_deletes_replaced_objects_within_a_minute_by_default() {
    let data = tempfile::tempdir().unwrap();
    let server = Server::start(data.path(), &[]);
    import_days(&server).await;
    collected(&server, data.path());
    server.kill();
    assert_eq!(count(&Server::start(data.path(), &[]), "*"), 3 * LINES);
}

#[test]
fn retention_requires_namespace_admin_and_at_least_an_hour() {
    let data = tempfile::tempdir().unwrap();
    let tokens = data.path().join("tokens.json");
    let records = format!(
        r#"[{{"token": "{ROOT}", "principal": "root", "read": ["*"], "write": ["*"], "administer": ["*"],
            "delete": ["bank"]}},
        {{"token": "{ANN}", "principal": "ann", "read": ["shop", "bank"], "write": ["shop"], "administer": ["shop"],
            "delete": ["shop"]}}]"#
    );
    std::fs::write(&tokens, records).unwrap();
    let server = Server::start(&data.path().join("data"), &["--tokens", tokens.to_str().unwrap()]);
    for namespace in ["shop", "web"] {
        let output = cli_with(
            &["import", "-", "-n", namespace, "--token", ROOT],
            Some(server.grpc),
            Some(b"a line\n"),
        );
        assert!(output.status.success(), "{}", text(&output.stderr));
    }
    let retention = |args: &[&str]| {
        let output = server.cli(&[&["retention"], args].concat());
        (output.status.code().unwrap(), text(&output.stderr))
    };
    assert_eq!(retention(&["-n", "shop", "30d", "--token", ANN]).0, 0);
    for (args, reason) in [
        (&["-n", "bank", "30d", "--token", ANN][..], "does not administer namespace \"bank\""),
        (&["30d", "--token", ANN], "does not administer"),
        (&["-n", "shop", "5m", "--token", ANN], "the minimum is 1h"),
        (&["-n", "shop", "soon", "--token", ANN], "expected an integer"),
        (&["-n", "No Name", "30d", "--token", ROOT], "not a valid namespace name"),
        (&["", "--token", ROOT], "the value is empty"),
    ] {
        let (code, text) = retention(args);
        assert!(code != 0 && text.contains(reason), "{args:?}: {text}");
    }
    let (code, text) = retention(&["-n", "bank", "90d", "--token", ROOT]);
    assert!(code == 0 && text.contains("there is no namespace \"bank\" yet"), "{text}");
    let shown: Value = json(&server, &["retention", "-o", "json", "--token", ANN]);
    let of = |at: usize| {
        (
            shown["namespaces"][at]["name"].as_str().unwrap(),
            shown["namespaces"][at]["retention"].as_str().unwrap(),
        )
    };
    assert_eq!((of(0), of(1)), (("bank", "90d"), ("shop", "30d")));
    assert_eq!(
        shown["namespaces"].as_array().unwrap().len(),
        2,
        "NS-2: nothing of a namespace that she may not read"
    );
}

#[test]
fn shortening_a_retention_requires_permission_to_delete_and_is_audited() {
    let data = tempfile::tempdir().unwrap();
    let tokens = data.path().join("tokens.json");
    let records = serde_json::json!([
        {"token": ROOT, "principal": "root", "write": ["*"], "administer": ["*"], "delete": ["*"]},
        {"token": ANN, "principal": "ann", "administer": ["*"]},
    ]);
    std::fs::write(&tokens, records.to_string()).unwrap();
    let mut server = Server::start(&data.path().join("data"), &["--tokens", tokens.to_str().unwrap()]);
    let import = ["import", "-", "-n", "shop", "--token", ROOT];
    assert!(cli_with(&import, Some(server.grpc), Some(b"a line\n")).status.success());
    for (token, line, outcome, entries) in [
        (ANN, "-n shop 1h --yes", "denied", None),
        (ANN, "1h", "denied", None),
        (ROOT, "-n shop 1y", "ok", Some(0)),
        (ROOT, "7d", "ok", Some(0)),
        (ANN, "-n shop default", "denied", None),
        (ROOT, "-n shop 1h", "ok", Some(1)),
        (ANN, "-n shop 1h --yes", "denied", None),
        (ANN, "-n shop 1y", "ok", Some(0)),
    ] {
        let args: Vec<_> = ["retention", "--token", token].into_iter().chain(line.split(' ')).collect();
        let printed = text(&server.cli(&args).stderr);
        assert_eq!(printed.contains("cannot delete in"), outcome == "denied", "{line}: {printed}");
        let event: Value = serde_json::from_str(&server.process.line()).unwrap();
        assert_eq!([&event["action"], &event["outcome"]], ["set_retention", outcome], "{line}");
        assert_eq!(event["details"]["entries"].as_u64(), entries, "{line}");
        assert_eq!(event["details"]["effective_at"].is_string(), entries == Some(1), "{line}");
    }
}
