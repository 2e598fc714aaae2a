//! Common log formats, imported without flags and searched with typical queries.

use crate::support::{Server, settle};
use std::fs::{self, File};
use std::time::{Duration, SystemTime};

/// Each line is one entry, with words that no other line has.
const LINES: [&str; 13] = [
    r#"192.0.2.7 - - [02/Mar/2026:04:02:21 +0000] "GET /cart?id=7 HTTP/1.1" 502 200 "-" "curl/8.0""#,
    r#"192.0.2.8 - alice [02/Apr/2026:04:02:22 +0000] "POST /v1/orders HTTP/2.0" 200 502"#,
    r#"2026-03-02T04:02:23.1Z stdout F 192.0.2.9 - - [02/Mar/2026:04:02:23 +0000] "-" 400 0 "-" "-""#,
    "2026-03-02T04:02:24.123456789+01:00 stderr F x509: certificate has expired",
    r#"2026-03-02T04:02:25.1Z stdout F {"level":"error","msg":"disk is full","status":507}"#,
    r#"{"log":"pool is closed\n","stream":"stderr","time":"2026-03-02T04:02:26.1Z"}"#,
    r#"{"log":"{\"level\":\"warn\",\"msg\":\"queue is long\"}\n","stream":"stdout","time":"2026-03-02T04:02:27.1Z"}"#,
    "[pod/web-0/app] INFO cache is warm",
    "[pod/web-1/app] INFO cache is warm",
    "db-1  | WARN checkpoint is late",
    r#"ts=2026-03-02T04:02:28Z level=error msg="cannot reach the bank" took=12"#,
    r#"{"time":"2026-03-02T04:02:29Z","msg":"charge failed","stack_trace":"java.net.ConnectException: refused\n\tat a.B.c(B.java:7)"}"#,
    r#"{"time":"2026-03-02T04:02:30Z","request":"GET /slow","request_time":"1.250"}"#,
];

const COUNTS: [(&str, u64); 13] = [
    ("*", LINES.len() as u64),
    ("status:502", 1),
    ("status:502 path:/cart user_agent:curl*", 1),
    ("status>=400", 3),
    ("method:POST path:/v1/orders remote_user:alice bytes>500", 1),
    ("remote_addr:192.0.2.9 -method:*", 1),
    ("remote_addr:* -status:200", 2),
    ("msg:cannot", 1),
    ("msg:\"reach the bank\" took>10", 1),
    ("ConnectException", 1),
    ("stack_trace:ConnectException", 1),
    ("request_time>1", 1),
    ("2026-03-02T04:02:24Z stdout F x509: certificate has expired", 0),
];

#[tokio::test]
async fn lines_and_fields_are_searchable_before_and_after_sealing() {
    let folder = tempfile::tempdir().unwrap();
    let server = Server::start(&folder.path().join("data"), &[]);
    let log = folder.path().join("mixed.log");
    fs::write(&log, LINES.join("\n")).unwrap();
    server.ok(&["import", "--strict", "-n", "shop", log.to_str().unwrap()]);
    let check = || {
        let cases = COUNTS.into_iter().chain(LINES.map(|line| (line, 1)));
        let wrong: Vec<_> = cases
            .filter(|(query, count)| {
                server.ok(&["count", "-n", "shop", "-o", "raw", query]).trim() != count.to_string()
            })
            .collect();
        assert_eq!(wrong, []);
    };
    check();
    settle(&server).await;
    check();
}

#[tokio::test]
async fn a_trace_is_found_in_any_case_and_padding() {
    let folder = tempfile::tempdir().unwrap();
    let server = Server::start(&folder.path().join("data"), &[]);
    let ids = ["0b51d3e07a9c44f2", "0B51D3E07A9C44F2", "b51d3e07a9c44f2", "00000000000000000b51d3e07a9c44f2"];
    let formats = [
        r#"{"@t":"2026-03-02T04:02:21Z","@mt":"Poured {Cups}","@tr":"%"}"#,
        r#"{"msg":"poured","uber-trace-id":"%:7a:0:1"}"#,
        "poured for trace %",
    ];
    let all = ids.into_iter().chain(["10000000000000000b51d3e07a9c44f2"]);
    let log = folder.path().join("traces.log");
    fs::write(&log, Vec::from_iter(all.flat_map(|id| formats.map(|line| line.replace('%', id)))).join("\n"))
        .unwrap();
    server.ok(&["import", "-n", "shop", log.to_str().unwrap()]);
    assert_eq!(server.ok(&["count", "-n", "shop", "-o", "raw", "severity:info"]).trim(), "5", "Serilog");
    let counts = || ids.map(|id| server.ok(&["trace", "-n", "shop", "-o", "raw", id]).lines().count());
    assert_eq!(counts(), [12; 4]);
    settle(&server).await;
    assert_eq!(counts(), [12; 4]);
}

#[test]
fn inferred_year_after_file_mtime_is_reported() {
    let folder = tempfile::tempdir().unwrap();
    let server = Server::start(&folder.path().join("data"), &[]);
    // 2 March and 24 December 2020.
    for (name, modified_s, query, is_reported) in [
        ("march", 1_583_107_200, "timestamp:2020-03-02", false),
        ("december", 1_608_768_000, "timestamp:2021-03-02", true),
    ] {
        let log = folder.path().join(name);
        fs::write(&log, "E0302 04:02:21.373461 1 pay.go:7] payment refused\n").unwrap();
        File::open(&log)
            .unwrap()
            .set_modified(SystemTime::UNIX_EPOCH + Duration::from_secs(modified_s))
            .unwrap();
        let summary = server.ok(&["import", "-n", name, log.to_str().unwrap()]);
        assert_eq!(summary.contains("1 entry is dated more than a day after"), is_reported, "{summary}");
        assert_eq!(server.ok(&["count", "-n", name, "-o", "raw", query]).trim(), "1");
    }
}
