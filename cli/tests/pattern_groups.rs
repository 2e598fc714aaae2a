//! Displayed patterns: variants are one pattern, and its query finds exactly its lines.

use crate::support::{Server, cli_on_terminal, cli_with, get, text};
use serde_json::Value;
use std::fmt::Write as _;

/// Returns a different lowercase word for each number.
fn name(number: u32) -> String {
    format!("{number:04}").bytes().map(|digit| char::from(digit + 55)).collect()
}

fn objects(output: &str) -> Vec<Value> {
    output.lines().map(|line| serde_json::from_str(line).unwrap()).collect()
}

#[test]
fn variants_are_one_pattern_whose_query_finds_exactly_its_lines() {
    let mut bodies: Vec<String> = (0..150)
        .map(|number| format!("no seat left for user {} on 10.0.0.{number}:80", name(number)))
        .collect();
    // The escape is next to a word of the group's phrases.
    bodies[75] = r#"{"msg":"\tno seat left for user ada on 10.0.0.1:80"}"#.to_owned();
    // These have the phrases of the first group, which its query must exclude.
    bodies
        .extend((0..2).map(|number| format!("retry {number} was dropped: no seat left for user on standby")));
    bodies.extend(
        (0..120).map(|number| {
            format!(r#"{{"msg":"refund rejected\nsee the ticket","{}":{number}}}"#, name(number))
        }),
    );
    // In all but the most frequent variant, a variable separates the words.
    bodies.extend(
        (0..120).map(|number| format!("sent {number} bytes (1 kB) upstream, tenant={}", name(number))),
    );
    bodies.extend((0..2).map(|number| format!("sent {number} bytes upstream, tenant=acme")));
    bodies.extend(
        ["/srv/a.conf", "/etc/b.conf", "/etc/b.conf"]
            .map(|path| format!("2026-01-09 21:00:31,847 cannot read {path}")),
    );
    let mut lines = String::new();
    for (at, body) in bodies.iter().enumerate() {
        writeln!(lines, "{}", serde_json::json!({"timestamp_ms": 1_767_992_431_000 + at, "body": body}))
            .unwrap();
    }
    let data = tempfile::tempdir().unwrap();
    let server = Server::start(data.path(), &[]);
    let output = cli_with(
        &["import", "-", "-n", "shop", "--format", "ndjson"],
        Some(server.grpc),
        Some(lines.as_bytes()),
    );
    assert!(output.status.success(), "{}", text(&output.stderr));

    let groups = objects(&server.ok(&["patterns", "-n", "shop", "*", "--group", "-o", "json"]));
    let shown: Vec<_> = groups
        .iter()
        .map(|group| {
            (group["pattern"].as_str().unwrap().trim(), group["count"].as_u64(), group["variants"].as_u64())
        })
        .collect();
    let expected = [
        ("no seat left for user <*> on <*>", Some(150), Some(150)),
        ("sent <*> bytes upstream, tenant=<*>", Some(122), Some(121)),
        ("refund rejected\nsee the ticket", Some(120), Some(120)),
        ("cannot read <*>", Some(3), Some(2)),
        ("retry <*> was dropped: no seat left for user on standby", Some(2), Some(1)),
    ];
    assert_eq!(shown, expected);
    assert_eq!(
        [&groups[0]["first_seen"], &groups[0]["last_seen"]],
        ["2026-01-09T21:00:31.000000000Z", "2026-01-09T21:00:31.149000000Z"]
    );
    for group in &groups {
        let found = objects(&server.ok(&[
            "patterns",
            "-n",
            "shop",
            group["query"].as_str().unwrap(),
            "--group",
            "-o",
            "json",
        ]));
        assert_eq!(
            (found.len(), &found[0]["pattern"], &found[0]["count"]),
            (1, &group["pattern"], &group["count"]),
            "{}",
            group["query"]
        );
    }

    let stored = objects(&server.ok(&["patterns", "-n", "shop", "*", "--limit", "1000", "-o", "json"]));
    assert!(
        stored.len() == 394 && stored.iter().all(|pattern| pattern.get("query").is_none()),
        "scripts get stored patterns"
    );
    let summary = |args: &[&str]| {
        cli_on_terminal(&server, &[&["patterns", "-n", "shop", "*"], args].concat(), &[], "").1
    };
    assert!(
        summary(&[]).contains("in 5 patterns") && summary(&["--group=false"]).contains("in 394 patterns")
    );
    for output in ["table", "csv"] {
        let piped = server.ok(&["patterns", "-n", "shop", "-l", "1", "-o", output]);
        assert!(piped.contains("no seat left for user <*> on <*>") && piped.contains("150"), "{piped}");
        let piped = server.ok(&["search", "-n", "shop", "near:\"no seat left\" -standby -ada", "-o", output]);
        assert_eq!(piped.matches("no seat left").count(), 1, "{piped}");
    }
    let response = get(server.http, "/api/v1/patterns?namespace=shop&group=true&limit=1");
    assert!(
        response.contains(r#"no seat left for user <*> on <*>""#)
            && response.contains(r#""patterns_total":5"#),
        "{response}"
    );
}
