//! Suspects for one small system with a different fault in each namespace.

use crate::support::indexers::Indexers;
use crate::support::{Server, cli_with, settle, spec};
use serde_json::json;
use siltstone_proto::v1::{ChangesRequest, ChangesResponse, CountRequest, EvidenceKind, QuerySpec};

const MS: i64 = 1_000_000;

/// One request per second from 2026-01-01T00:00:00Z. The window begins at 00:03:00.
const START_MS: i64 = 1_767_225_600_000;
const WINDOW_MS: i64 = START_MS + 180_000;
const FAULT_REQUESTS: std::ops::Range<i64> = 200..260;
const FAULTS: [&str; 9] = ["none", "cache", "network", "pod", "skip", "crash", "field", "text", "queue"];

/// `gateway` calls `orders`, which calls `stock`. Every fifth request logs an error that means nothing.
fn request(fault: &str, number: i64) -> String {
    let (has, mut time_ms, mut lines) =
        (|name| fault == name && FAULT_REQUESTS.contains(&number), START_MS + number * 1_000, String::new());
    let mut log = |gap_ms: i64, deployment: &str, severity: &str, body: &str| {
        time_ms += gap_ms + number % 3;
        let pod = format!("{deployment}-{}", number % 2);
        let trace_id = (fault != "cache").then(|| format!("{:032x}", number + 1));
        let line = json!({
            "timestamp_ms": time_ms, "namespace": fault, "deployment": deployment, "pod": pod,
            "severity": severity, "trace_id": trace_id, "body": body,
        });
        lines += &format!("{line}\n");
    };
    let either = |name, bad: i64, usual: i64| if has(name) { bad } else { usual } + number % 7;
    log(0, "gateway", "INFO", "request received");
    log(
        2,
        "orders",
        "INFO",
        &format!("placing order queue_depth={} db_ms={}", either("queue", 900, 1), either("field", 400, 10)),
    );
    log(2, "stock", "INFO", &format!("item lookup took {}ms", either("text", 700, 20)));
    if has("crash") {
        log(1, "stock", "ERROR", "the shelf table is locked");
        (0..3).for_each(|_| log(1, "orders", "ERROR", "the stock service returned an error"));
    } else if !has("skip") {
        log(if has("pod") && number % 2 == 1 { 300 } else { 2 }, "stock", "INFO", "item reserved");
    }
    log(if has("network") { 500 } else { 2 }, "orders", "INFO", "order finished");
    if has("cache") {
        (0..3).for_each(|_| log(1, "orders", "ERROR", "no reply from orders-cache-0:6379"));
        log(1, "orders-cache", "WARN", "orders-cache is full");
    }
    if number % 5 == 0 {
        log(1, "gateway", "ERROR", "the banner is unavailable");
    }
    log(2, "gateway", "INFO", "response sent");
    lines
}

fn import(server: &Server) {
    let file = tempfile::NamedTempFile::new().unwrap();
    std::fs::write(
        &file,
        FAULTS.iter().flat_map(|fault| (0..270).map(|number| request(fault, number))).collect::<String>(),
    )
    .unwrap();
    server.ok(&["import", file.path().to_str().unwrap()]);
}

async fn changes(server: &Server, fault: &str) -> ChangesResponse {
    let request = ChangesRequest {
        spec: Some(spec(&[fault.to_owned()], "")),
        new_since_ns: Some(WINDOW_MS * MS),
        ..Default::default()
    };
    ChangesResponse {
        info: None,
        changes: Vec::new(),
        ..server.search().await.changes(request).await.unwrap().into_inner()
    }
}

async fn count(server: &Server, fault: &str, query: &str) -> u64 {
    let spec = Some(QuerySpec { start_ns: Some(WINDOW_MS * MS), ..spec(&[fault.to_owned()], query) });
    server.search().await.count(CountRequest { spec }).await.unwrap().into_inner().count
}

#[tokio::test]
async fn each_fault_is_attributed_to_its_deployment_with_a_query_for_its_lines() {
    use EvidenceKind::{DeepestCall, MissingStep, NewErrors, NumberShift, Slowdown};
    let folder = tempfile::tempdir().unwrap();
    let server = Server::start(folder.path(), &[]);
    import(&server);
    for (fault, deployment, kind, message, lines) in [
        ("network", "stock", Slowdown, "the call from orders to stock slowed from 3 ms to 501 ms", 18..22),
        ("pod", "stock", Slowdown, "% of requests, after \"item lookup took <*>\"", 18..22),
        ("skip", "stock", MissingStep, "\"item reserved\" follows \"item lookup took <*>\"", 15..19),
        ("crash", "stock", NewErrors, "60 new errors, such as \"the shelf table is locked\"", 60..61),
        ("cache", "orders-cache", NewErrors, "60 new warnings", 60..61),
        ("field", "orders", Slowdown, "db_ms rose from 13 ms to 403 ms", 60..61),
        (
            "text",
            "stock",
            Slowdown,
            "a duration rose from 23 ms to 703 ms in 100% of lines like \"item lookup took <*>\"",
            90..91,
        ),
    ] {
        let ChangesResponse { suspects, shifts, .. } = changes(&server, fault).await;
        assert_eq!(
            suspects.first().map(|first| first.deployment.as_str()),
            Some(deployment),
            "{fault}: {suspects:#?}"
        );
        let evidence = suspects[0]
            .evidence
            .iter()
            .find(|evidence| evidence.message.contains(message))
            .unwrap_or_else(|| panic!("{fault}: {suspects:#?}"));
        assert!(
            evidence.kind() == kind && (kind == NewErrors || shifts.contains(evidence)),
            "{fault}: {evidence:?}"
        );
        assert!(lines.contains(&count(&server, fault, &evidence.query).await), "{fault}: {evidence:?}");
        assert!(suspects.iter().all(|suspect| suspect.deployment != "gateway"), "{fault}: {suspects:#?}");
        let fields: Vec<_> =
            suspects[0].fields.iter().map(|value| (value.field.as_str(), value.value.as_str())).collect();
        assert_eq!(fields, Vec::from_iter((fault == "pod").then_some(("pod", "stock-1"))), "{fault}");
    }
    assert_eq!(count(&server, "pod", &changes(&server, "pod").await.suspects[0].fields[0].query).await, 90);

    // The logs end soon after the errors.
    let replay = "alert test -n crash --suspects --window 1m -o json \
        --since 2026-01-01T00:03 --until 2026-01-01T00:09 --baseline";
    for baseline in ["3m", "24h"] {
        let alert = server.ok(&Vec::from_iter(replay.split(' ').chain([baseline])));
        assert!(serde_json::from_str::<serde_json::Value>(&alert).unwrap()["resolved"].is_null(), "{alert}");
    }

    let crash = changes(&server, "crash").await.suspects;
    assert!(
        crash[0].evidence.iter().any(|evidence| evidence.kind() == DeepestCall)
            && crash[1].deployment == "orders",
        "{crash:#?}"
    );
    let (quiet, queue) = (changes(&server, "none").await, changes(&server, "queue").await);
    assert!(quiet.supports_suspects);
    assert_eq!((quiet.suspects, quiet.shifts, queue.suspects), (vec![], vec![], vec![]));
    assert_eq!(
        (queue.shifts[0].kind(), count(&server, "queue", &queue.shifts[0].query).await),
        (NumberShift, 60)
    );

    let printed = |output| {
        server.ok(&["patterns", "-n", "network", "--new-since", "2026-01-01T00:03:00Z", "-o", output])
    };
    assert!(printed("table").starts_with("SUSPECTS\n1. network/stock since "), "{}", printed("table"));
    let csv = server.ok(&["changes", "-n", "network", "--since", "2026-01-01T00:03:00Z", "-o", "csv"]);
    assert_eq!(csv, printed("csv"));
    let first = csv.lines().nth(1).unwrap();
    assert!(first.starts_with("suspect,") && first.contains(",network,stock,"), "{csv}");
    assert!(csv.contains("\nslowdown,"), "{csv}");
    let json: serde_json::Value = serde_json::from_str(&printed("json")).unwrap();
    let evidence = &json["suspects"][0]["evidence"][0];
    assert_eq!(json["summary"], "network/stock is the most likely cause");
    assert_eq!(
        json!([evidence["kind"], evidence["caller"], evidence["after"], evidence["unit"]]),
        json!(["slowdown", "orders", 501.0, "ms"])
    );

    // Sealed and spread over peers, the same entries give the same result.
    let indexers = Indexers::start(2, &["--small-view-bytes-max", "0"]);
    import(&indexers[0]);
    for number in [1, 0] {
        settle(&indexers[number]).await;
    }
    for fault in FAULTS {
        assert_eq!(changes(&indexers[0], fault).await, changes(&server, fault).await, "{fault}");
    }
}

#[tokio::test]
async fn examples_are_failures_and_events_belong_to_their_workload() {
    let folder = tempfile::tempdir().unwrap();
    let server = Server::start(folder.path(), &[]);
    let mut lines = String::new();
    for number in 0..270 {
        let mut log = |deployment: &str, severity: &str, body: &str| {
            let line = json!({"timestamp_ms": START_MS + number * 1_000, "namespace": "app", "body": body,
                "deployment": deployment, "pod": "web-5d8f7c9b64-x7k2p", "severity": severity});
            lines += &format!("{line}\n");
        };
        log("web", "INFO", "responded with 200");
        if FAULT_REQUESTS.contains(&number) {
            log("web", "ERROR", "responded with 502");
            log("", "WARN", "Back-off restarting failed container");
        }
    }
    assert!(cli_with(&["import", "-"], Some(server.grpc), Some(lines.as_bytes())).status.success());
    let suspects = changes(&server, "app").await.suspects;
    let [web] = &suspects[..] else { panic!("{suspects:#?}") };
    let errors = web.evidence.iter().find(|evidence| evidence.example.starts_with("responded")).unwrap();
    assert_eq!((&*errors.example, errors.at_ns), ("responded with 502", (START_MS + 200_000) * MS));
    assert!(web.evidence.iter().any(|evidence| evidence.kind() == EvidenceKind::Lifecycle), "{web:#?}");
}

#[tokio::test]
async fn a_slow_new_path_counts_only_if_it_replaces_a_frequent_one() {
    let folder = tempfile::tempdir().unwrap();
    let server = Server::start(folder.path(), &[]);
    for (namespace, usual_paths, new_since) in [("renamed", 1, 200), ("crawled", 20, 200), ("long", 0, 118)] {
        let lines = (0..270).map(|second: i64| {
            let (path, ms) = match second {
                _ if second % 2 == 0 => ("healthz".to_owned(), 1),
                _ if second >= new_since => ("new".to_owned(), 900),
                _ if usual_paths == 0 => ("healthz".to_owned(), 1),
                _ => ("a".repeat((1 + second / 2 % usual_paths) as usize), 10),
            };
            let line = json!({"timestamp_ms": START_MS + second * 1_000, "namespace": namespace,
                "deployment": "web", "body": format!("served route=/{path} duration_ms={ms}")});
            format!("{line}\n")
        });
        cli_with(&["import", "-"], Some(server.grpc), Some(String::from_iter(lines).as_bytes()));
        let ChangesResponse { shifts, count, .. } = changes(&server, namespace).await;
        let is_slow = shifts.iter().any(|shift| shift.message.starts_with("duration_ms rose"));
        assert_eq!((is_slow, count), (namespace == "renamed", 90), "{shifts:?}");
    }
}

#[test]
fn an_alert_lasts_as_long_as_its_slowdown() {
    let folder = tempfile::tempdir().unwrap();
    let server = Server::start(folder.path(), &[]);
    let lines = (0..180 * 60).step_by(5).map(|second: i64| {
        let ms = second % 7 + if (120..160).contains(&(second / 60)) { 900 } else { 10 };
        let line = json!({"timestamp_ms": START_MS + second * 1_000, "namespace": "app",
            "deployment": "web", "body": format!("served duration_ms={ms}")});
        format!("{line}\n")
    });
    cli_with(&["import", "-"], Some(server.grpc), Some(String::from_iter(lines).as_bytes()));
    let replay = "alert test -n app --suspects --every 5m -o json \
        --since 2026-01-01T01:50 --until 2026-01-01T03:00";
    let alert: serde_json::Value =
        serde_json::from_str(&server.ok(&Vec::from_iter(replay.split(' ')))).unwrap();
    assert_eq!([&alert["fired"], &alert["resolved"]], ["2026-01-01T02:05:00Z", "2026-01-01T02:45:00Z"]);
    assert!(alert["annotations"]["description"].is_null(), "the evidence quotes log lines: {alert}");
    let sampled = server.ok(&Vec::from_iter(replay.split(' ').chain(["--samples"])));
    assert!(sampled.contains("\"description\":"), "{sampled}");
}
