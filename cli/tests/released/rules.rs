//! The stored rules of storage version 3: ingest rules and alert rules. As in `features.rs`, the expected
//! values are written out.

use super::binary::Binary;
use super::commands::non_empty_lines;
use super::features::{project, query, run, write};
use crate::support::Process;
use serde_json::json;
use siltstone_proto::v1::{self, Attribute, LogEntry, value::Kind};
use std::path::Path;

/// The release searched `probe=ok` and `status=500` as text.
const RULES: &str = r"
    ingest-rule create private -n guarded --mask email,card,token
    ingest-rule create pins -n guarded --mask-regex 'pin=(\d+)'
    ingest-rule create probes -n guarded probe=ok --drop
    ingest-rule create few -n guarded severity:trace --sample 10
    alert create failures -n guarded status=500 --label severity=page --for 2m
    alert create incident -n guarded --suspects
";

fn entry(id: &str, body: &str) -> LogEntry {
    LogEntry {
        id: id.to_owned(),
        namespace: "guarded".to_owned(),
        timestamp_ns: Some(1_767_744_000 * 1_000_000_000),
        severity_number: 9,
        body: body.to_owned().into(),
        ..LogEntry::default()
    }
}

/// Stores the rules, and an entry whose id they mask.
pub async fn store(binary: &Binary, dir: &Path, server: &Process) {
    write(server, [entry("", "served status=200 upstream_status=500")]).await;
    for command in non_empty_lines(RULES) {
        run(binary, dir, server, command);
    }
    write(server, [entry("ann@example.org", "signed up ann@example.org")]).await;
}

/// Asserts that the stored rules have their original effects. This adds entries.
pub async fn assert_stored(binary: &Binary, dir: &Path, server: &Process) {
    let query = |command: &str| query(binary, dir, server, command);
    assert_eq!(
        project(&query("ingest-rule list -n guarded"), &["name", "action", "keep_percent"]),
        json!([
            ["few", "sample", 10.0],
            ["pins", "mask", null],
            ["private", "mask", null],
            ["probes", "drop", null]
        ])
    );
    assert_eq!(
        project(&query("alert list"), &["name", "for", "labels", "suspects"]),
        json!([["failures", "2m", {"severity": "page"}, false], ["incident", "0s", {}, true]])
    );
    let alerts = query("alert test failures -n guarded --since 2026-01-07T00:00Z --until 2026-01-07T00:10Z");
    assert_eq!(project(&alerts, &["fired"]), json!([["2026-01-07T00:03:00Z"]]));

    let ok = Some(v1::Value { kind: Some(Kind::StringValue("ok".to_owned())) });
    let attributes = vec![Attribute { name: "probe".to_owned(), value: ok }];
    let entries = [
        entry("ann@example.org", "moved ann@example.org pin=4711"),
        entry("", "dropped upstream_probe=ok"),
        LogEntry { attributes, ..entry("", "kept") },
    ];
    write(server, entries).await;
    let expected =
        json!([["kept"], ["moved [email] pin=[masked]"], ["served status=200 upstream_status=500"]]);
    assert_eq!(project(&query("search -n guarded *"), &["body"]), expected);
}
