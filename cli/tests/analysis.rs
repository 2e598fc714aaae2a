//! Queries as people write them return the right result, or a hint that leads to it.

use crate::isolation::percent_encoded;
use crate::support::{Server, cli_with, get, settle, text};
use serde_json::Value;

/// A namespace and its lines. `@` is replaced by a time that advances by 2.5 seconds per line.
const SAMPLES: &[(&str, &[&str])] = &[
    (
        "units",
        &[
            "time=@ op=read took=750ms size=800B",
            "time=@ op=read took=1.25s size=2GB",
            "time=@ op=sync took=1m4s size=30kB",
            "time=@ op=sync took=9s size=4MB",
            "time=@ op=ping took=500µs size=0B",
        ],
    ),
    (
        "json",
        &[
            r#"{"time":"@","level":"error","service":"mail","msg":"bounced","status":500,"tags":["a","b"]}"#,
            r#"{"time":"@","level":"info","service":"mail","msg":"sent","version":"3.1.0","tags":["b","a"]}"#,
            r#"{"time":"@","level":"info","service":"chat","msg":"sent","wait":"7.5, 0.1","tags":"a"}"#,
            r#"{"time":"@","level":"info","service":"chat","msg":"sent","wait":"0.5","tries":[2,3],"tags":[]}"#,
            r#"{"time":"@","level":"info","service":"feed","msg":"saw status=500","tries":1,"agent":"a-bot/2"}"#,
        ],
    ),
    ("text", &["@ INFO login gid=40 [8 ms]", "@ INFO login for JOB-17 [30 ms]"]),
    ("mixed", &[r#"{"time":"@","msg":"sent","cost":"1,250.5"}"#, "time=@ msg=sent cost=2"]),
    ("colors", &["@ ok \x1b[36mcode\x1b[0m=0 \x1b[36mms\x1b[0m=5", "@ \x1b[31mbad code=1 ms=70\x1b[0m"]),
    (
        "ids",
        &[
            "@ sim=89490200001234567892 build=007 want=a have=a pod=shop/web-0 status=502 up_status=200",
            "@ sim=89490200001234567890 build=7 want=a have=b pod=shop/web-0 status=200",
            "@ sim=89490200001234567891 build=1.10 want=c have=c pod=shop/cart-0 status=200",
        ],
    ),
    ("steps", &["@ failed at resize", "@ aborted in upload"]),
    ("days", &["2026-03-02T01:00:00+08:00 a", "2026-03-02T23:00:00+08:00 b", "2026-03-04T09:00:00+08:00 c"]),
];

/// A namespace, a query, and its result, which has no hint. A number is followed by its column's unit.
const RESULTS: &[(&str, &str, &str)] = &[
    ("units", "| sort took desc | fields took", "1m4s; 9s; 1.25s; 750ms; 500µs"),
    ("units", "| sort size desc | fields size", "2GB; 4MB; 30kB; 800B; 0B"),
    ("units", "| stats avg(took) by op", "ping 0.0005s; read 1s; sync 36.5s"),
    ("units", "| stats max(size), median(took)", "2000000000bytes 1.25s"),
    ("units", "| stats count() by took | where took > 1s", "1.25s 1; 9s 1; 1m4s 1"),
    ("units", "| stats sum(took) as total by op | where total > 1m", "sync 73s"),
    ("units", "| stats range(timestamp) by op", "ping 0s; read 2.5s; sync 2.5s"),
    ("json", "| stats count() by msg", "bounced 1; saw status=500 1; sent 3"),
    ("json", "| sort time | limit 1 | fields time, level, msg", "2026-03-02T04:00 error bounced"),
    ("json", "| stats first(service), last(version), last(body)", "mail 3.1.0 saw status=500"),
    ("json", "| stats count() by each(tags)", "a 3; b 2; null 2"),
    ("json", "| where service in (mail, chat) | stats count()", "4"),
    ("json", "service IN (mail, feed) | stats count()", "3"),
    ("json", "severity:info | top 1 service", "chat 2"),
    ("json", "service:mail | stats count() as n, count_if(severity>=error) as e | eval r = e / n", "2 1 0.5"),
    ("text", r#"| regexp "(?<ms>\d+) ms" | stats avg(ms)"#, "19"),
    ("colors", "| stats sum(ms) by code", "0 5; 1 70"),
    ("days", r#"| stats count() by time(1d, "+08:00")"#, "2026-03-01T16:00 2; 2026-03-03T16:00 1"),
    ("ids", "status=200 | stats count()", "2"),
    ("ids", "pod=shop/web* | stats count()", "2"),
    ("ids", "| stats first(build), last(build), last(sim)", "007 1.10 89490200001234567891"),
    ("ids", "| stats count() by sim | where sim = 89490200001234567891", "89490200001234567891 1"),
    ("ids", "| stats count() by build | where build = 7", "7 1"),
    ("ids", "| stats count() by sim | sort sim desc | limit 1", "89490200001234567892 1"),
    ("ids", "| where sim > 89490200001234567890 | sort sim | fields build", "1.10; 007"),
    ("json", "| stats sum(tries), avg(tries), max(tries), count(tries), count_distinct(tags)", "6 2 3 2 2"),
    ("mixed", "| stats count() by msg", "sent 2"),
    ("steps", r#"| extract "failed at <s>" | extract "aborted in <s>" | fields s"#, "upload; resize"),
    ("days", "| stats count() by time(1w)", "2026-02-23T00:00 1; 2026-03-02T00:00 2"),
    ("days", "| stats count() by time(week)", "2026-02-23T00:00 1; 2026-03-02T00:00 2"),
    ("days", r#"| stats count() by time(month, "Asia/Shanghai")"#, "2026-02-28T16:00 3"),
    ("days", "| stats count() as n by time(1d, fill) | where n < 1", "2026-03-03T00:00 0"),
];

/// A namespace, a query, and a part of its hints.
const HINTS: &[(&str, &str, &str)] = &[
    ("json", "| stats p95(staus) by servce", "did you mean service"),
    ("json", "| stats p95(staus) by servce", "did you mean status"),
    ("json", "| sort servce", "did you mean service"),
    ("json", "| fields servce", "did you mean service"),
    ("json", "| stats max(wait)", "skipped 1"),
    ("json", "| stats sum(tags)", "skipped 5 of 5"),
    ("mixed", "| stats sum(cost)", "skipped 1"),
    ("mixed", "| sort time", "all have timestamp"),
    ("json", "| stats count() by tags", "each(tags)"),
    ("json", "| stats max(status) as s | where s > 1s or s < 0", "where skipped"),
    ("json", "| eval pod = service", "| fields pod"),
    ("json", "status = 500", "status:value"),
    ("ids", "| top pod", "in quotes"),
    ("ids", "pod:shop/web*", "in quotes"),
    ("ids", "| where want != have", "compared as a word"),
    ("json", r#"NOT agent:"*bot*""#, "literal"),
    ("json", "service:(mail chat)", "OR"),
    ("json", "service:(mail, chat)", "OR"),
    ("json", "_exists_:agent", "FIELD:*"),
    ("json", "severity>=error | head 2", "limit"),
    ("json", "* | count", "stats"),
    ("json", "* | stat count()", "stats"),
    ("json", "* | STATS count()", "stats"),
    ("json", "* | uniq service", "dedup"),
    ("json", "* | json", "field"),
    ("text", r#"| rex "(?<ms>\d+) ms" | stats avg(ms)"#, "regexp"),
    ("text", "message:/gid=[0-9]+/", "line_regex"),
    ("text", "login -/gid=[0-9]+/", "line_regex"),
    ("text", "/JOB-[0-9]+/", "line_regex"),
    ("text", "/login.*gid/", "line_regex"),
    ("text", "login*gid", "line_regex"),
];

fn import(server: &Server, namespace: &str, input: &str) {
    let output = cli_with(&["import", "-", "-n", namespace], Some(server.grpc), Some(input.as_bytes()));
    assert!(output.status.success(), "{}", text(&output.stderr));
}

fn search(server: &Server, namespace: &str, query: &str) -> Value {
    let path = format!("/api/v1/search?namespace={namespace}&query={}", percent_encoded(query));
    let response = get(server.http, &path);
    assert!(response.starts_with("HTTP/1.1 200"), "{query}: {response}");
    serde_json::from_str(response.split_once("\r\n\r\n").unwrap().1).unwrap()
}

fn table_text(response: &Value) -> String {
    let cell = |row: &Value, column: &Value| match &row[column["name"].as_str().unwrap()] {
        Value::String(text) => text.replace(":00.000000000Z", ""),
        Value::Number(number) => {
            format!("{}{}", number.as_f64().unwrap(), column["unit"].as_str().unwrap_or_default())
        }
        other => other.to_string(),
    };
    let columns = response["columns"].as_array().into_iter().flatten();
    let row = |row| columns.clone().map(|column| cell(row, column)).collect::<Vec<_>>().join(" ");
    response["rows"].as_array().unwrap().iter().map(row).collect::<Vec<_>>().join("; ")
}

fn check(server: &Server) {
    let mut failures = Vec::new();
    for (namespace, query, expected) in RESULTS {
        let response = search(server, namespace, query);
        let (found, hints) = (table_text(&response), &response["info"]["hints"]);
        if found != *expected || hints.get(0).is_some() {
            failures.push(format!("{query}: {found} {hints}, expected {expected}"));
        }
    }
    for (namespace, query, expected) in HINTS {
        let hints = search(server, namespace, query)["info"]["hints"].to_string();
        if !hints.contains(expected) {
            failures.push(format!("{query}: {hints}, expected {expected}"));
        }
    }
    assert!(failures.is_empty(), "{}", failures.join("\n"));
    let counted = cli_with(&["count", "-n", "json", "--by", "tags", "-o", "raw"], Some(server.grpc), None);
    assert!(text(&counted.stderr).contains("each(tags)"));
    assert_eq!(server.ok(&["count", "-n", "mixed", "--by", "msg", "-o", "raw"]), "2\tsent\n");
    assert_eq!(server.ok(&["count", "-n", "json", "--by", "body", "-l", "1", "-o", "raw"]), "3\tsent\n");
    assert_eq!(
        server.ok(&["export", "-n", "json", "-o", "csv", "bounced | fields time, level, msg"]),
        "time,level,msg\n2026-03-02T04:00:00.000000000Z,error,bounced\n"
    );
}

#[tokio::test]
async fn everyday_queries_return_the_right_result_or_a_hint() {
    let directory = tempfile::tempdir().unwrap();
    let server = Server::start(directory.path(), &[]);
    for (namespace, lines) in SAMPLES {
        let time = |index: usize| format!("2026-03-02T04:00:{:06.3}Z", 2.5 * index as f64);
        let input: String =
            lines.iter().enumerate().map(|(index, line)| line.replace('@', &time(index)) + "\n").collect();
        // The importer detects one format for each input.
        for part in input.split_inclusive(|end| end == '\n' && *namespace == "mixed") {
            import(&server, namespace, part);
        }
    }
    check(&server);
    settle(&server).await;
    check(&server);
}

#[test]
fn elements_that_multiply_a_long_key_are_rejected() {
    let directory = tempfile::tempdir().unwrap();
    let server = Server::start(directory.path(), &[]);
    let line = serde_json::json!({ "msg": "x".repeat(100_000), "ids": Vec::from_iter(0..500) });
    import(&server, "wide", &format!("{line}\n"));
    assert_eq!(table_text(&search(&server, "wide", "| stats count() by each(ids) | limit 1")), "0 1");
    let query = "| stats count() by each(ids), body | limit 1";
    let output = cli_with(&["search", "-n", "wide", query], Some(server.grpc), None);
    assert!(text(&output.stderr).contains("too large"), "{}", text(&output.stderr));
}

#[test]
fn the_rate_of_the_current_bucket_ends_now() {
    let directory = tempfile::tempdir().unwrap();
    let server = Server::start(directory.path(), &[]);
    import(&server, "now", "started\n");
    let query = "timestamp>=now-1h | stats rate() as r by time(36500d) | eval r = round(1 / r) | fields r";
    assert_eq!(table_text(&search(&server, "now", query)), "3600");
}
