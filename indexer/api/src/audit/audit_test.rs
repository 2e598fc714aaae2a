use super::log::{QUEUE_BYTES_MAX, UNAUTHENTICATED_PER_S_MAX};
use super::sink::AuditSink;
use super::*;
use axum::Router;
use axum::body::Body;
use futures::FutureExt;
use serde_json::json;
use siltstone_core::{ManualClock, Principal};
use tonic::codegen::Service;

fn config(level: AuditLevel) -> AuditConfig {
    AuditConfig { file: None, file_bytes_max: 0, level, has_queries: true }
}

fn collecting(config: &AuditConfig) -> (AuditLog, Arc<Mutex<Vec<Value>>>) {
    let lines = Arc::new(Mutex::new(Vec::new()));
    let written = lines.clone();
    let write = move |line: &str| {
        written.lock().push(serde_json::from_str(line)?);
        Ok(())
    };
    (AuditLog::with_writer(config, write).unwrap(), lines)
}

fn request(path: &str) -> Request {
    Request::post(path).body(Body::empty()).unwrap()
}

fn event(path: &str) -> AuditEvent {
    let mut event = AuditEvent::of(&request(path), 0);
    (event.caller, event.query) = (Some(Ok(("ana".to_owned(), "oidc"))), "timeout".to_owned());
    event
}

#[tokio::test]
async fn the_level_selects_permitted_calls_and_denied_ones_are_always_logged() {
    let calls = [
        ("/siltstone.v1.Admin/SetRetention", "grpc set_retention"),
        ("/loki/api/v1/delete", "loki delete_entries"),
        ("/siltstone.v1.Admin/ListIndexes", "grpc list_indexes"),
        ("/siltstone.v1.Search/Export", "grpc export"),
        ("/loki/api/v1/label/_bulk/values", "loki label_values"),
        ("/loki/api/v1/index/volume", "loki index_volume"),
        ("/siltstone.v1.Ingest/Write", "grpc write"),
        ("/opentelemetry.proto.collector.logs.v1.LogsService/Export", "otlp write"),
        ("/loki/api/v1/push", "loki write"),
        ("/orders/_bulk", "elasticsearch write"),
    ];
    for (level, code, count) in [
        (AuditLevel::Changes, Code::Ok, 2),
        (AuditLevel::Reads, Code::Ok, 6),
        (AuditLevel::All, Code::Ok, 10),
        (AuditLevel::Changes, Code::PermissionDenied, 10),
    ] {
        let (log, lines) = collecting(&AuditConfig { has_queries: false, ..config(level) });
        calls.iter().for_each(|(path, _)| log.record(&event(path), code));
        log.drained().await;
        let names: Vec<_> = lines
            .lock()
            .iter()
            .map(|line| format!("{} {}", line["api"], line["action"]).replace('"', ""))
            .collect();
        assert_eq!(names, calls.map(|(_, name)| name)[..count]);
        assert!(lines.lock().iter().all(|line| line.get("query").is_none()));
    }
}

#[test]
fn a_line_is_bounded_whatever_the_caller_sends() {
    for piece in ["\n", "\"", "ü", "x"] {
        let long = piece.repeat(20_000);
        let header = if piece == "\n" { "\t".repeat(9_000) + "x" } else { long.clone() };
        let request = Request::post(format!("/{}", "x".repeat(9_000)))
            .header("user-agent", header.as_bytes())
            .header("x-forwarded-for", header.as_bytes());
        let mut event = AuditEvent::of(&request.body(Body::empty()).unwrap(), 0);
        event.caller = Some(Ok((long.clone(), "oidc")));
        event.namespaces =
            (0..2_000).map(|number| format!("{number}{}", piece.repeat(number % 500))).collect();
        event.denied_namespaces = event.namespaces.clone();
        event.details = [("a", json!(long)), ("b", json!([long])), ("c", json!(7))]
            .map(|(name, value)| (name.to_owned(), value))
            .into_iter()
            .collect();
        event.query = long;
        let line = event.line(Code::Ok, true, u64::MAX);
        assert!(line.len() < 16_000 && line.lines().count() == 1, "{}", line.len());
        let line: Value = serde_json::from_str(&line).unwrap();
        assert_eq!(
            [&line["truncated"], &line["outcome"], &line["details"]["c"]],
            [&json!(true), &json!("denied"), &json!(7)]
        );
    }
}

#[tokio::test]
async fn a_call_whose_client_disconnects_is_logged() {
    let (log, lines) = collecting(&config(AuditLevel::Changes));
    let handler = async || {
        note_caller(Ok(Identity { user: &Principal("ana".to_owned()), provider: "oidc" }));
        note_change("shop", || json!({"dry_run": false}));
        std::future::pending::<()>().await;
    };
    let auditor: Auditor = Some((log.clone(), Arc::new(ManualClock::at_ns(1_500_000_000))));
    let mut routes =
        Router::new().fallback(handler).layer(axum::middleware::from_fn_with_state(auditor, record));
    assert!(routes.call(request("/siltstone.v1.Admin/RemoveNamespace")).now_or_never().is_none());
    log.drained().await;
    let mut line = lines.lock().remove(0);
    line["duration_ms"] = json!(0);
    let expected = json!({"kind": "audit", "time": "1970-01-01T00:00:01.500Z", "user": "ana",
        "provider": "oidc", "api": "grpc",
        "action": "remove_namespace", "outcome": "cancelled", "namespaces": ["shop"],
        "details": {"dry_run": false}, "duration_ms": 0});
    assert_eq!(line, expected);
}

#[tokio::test]
async fn unauthenticated_calls_are_throttled_and_the_next_line_reports_the_gap() {
    let (log, lines) = collecting(&config(AuditLevel::Reads));
    let mut anonymous = event("/v1/logs");
    anonymous.caller = Some(Err("no token".to_owned()));
    (0..UNAUTHENTICATED_PER_S_MAX + 5).for_each(|_| log.record(&anonymous, Code::Unauthenticated));
    log.record(&event("/siltstone.v1.Search/Tail"), Code::Ok);
    anonymous.time_ms = 1_000;
    log.record(&anonymous, Code::Unauthenticated);
    log.drained().await;
    assert_eq!(
        log.counts(),
        AuditCounts { written: u64::from(UNAUTHENTICATED_PER_S_MAX) + 2, lost: 0, throttled: 5 }
    );
    let gaps: Vec<_> = lines
        .lock()
        .iter()
        .filter_map(|line| Some(json!([line["action"], line.get("dropped_before")?])))
        .collect();
    assert_eq!(gaps, [json!(["tail", 5])]);
}

#[test]
fn calls_that_end_out_of_order_do_not_reset_the_throttle() {
    let (log, _) = collecting(&config(AuditLevel::Reads));
    let mut anonymous = event("/v1/logs");
    anonymous.caller = Some(Err("no token".to_owned()));
    for time_ms in [2_000, 1_000].repeat(UNAUTHENTICATED_PER_S_MAX as usize) {
        anonymous.time_ms = time_ms;
        log.record(&anonymous, Code::Unauthenticated);
    }
    assert_eq!(log.counts().throttled, u64::from(UNAUTHENTICATED_PER_S_MAX));
}

#[tokio::test]
async fn a_stuck_or_failing_destination_loses_lines_without_blocking_calls() {
    let (release, stuck) = std::sync::mpsc::channel::<()>();
    let mut is_first = true;
    let write = move |_: &str| {
        let _ = stuck.recv();
        if std::mem::take(&mut is_first) { Err(std::io::ErrorKind::StorageFull.into()) } else { Ok(()) }
    };
    let log = AuditLog::with_writer(&config(AuditLevel::Reads), write).unwrap();
    let mut large = event("/siltstone.v1.Search/Search");
    large.query = "\u{1f50e}".repeat(1_000);
    let calls = (QUEUE_BYTES_MAX / large.query.len()) as u64 + 1;
    (0..calls).for_each(|_| log.record(&large, Code::Ok));
    let overflow = log.counts().lost;
    drop(release);
    log.drained().await;
    assert!(overflow > 0);
    assert_eq!(log.counts(), AuditCounts { written: calls - overflow - 1, lost: overflow + 1, throttled: 0 });
}

#[test]
fn a_file_is_appended_to_and_rotated_between_lines() {
    let directory = tempfile::tempdir().unwrap();
    let path = directory.path().join("audit.log");
    for lines in [["a\n", "b\n", "c\n"], ["d\n", "e\n", "f\n"]] {
        let mut sink = AuditSink::file(&path, 5).unwrap();
        lines.iter().for_each(|line| sink.write(line).unwrap());
    }
    let read = |name: &str| std::fs::read_to_string(directory.path().join(name)).unwrap();
    assert_eq!([read("audit.log.1"), read("audit.log")], ["c\nd\n", "e\nf\n"]);
    assert_eq!(std::os::unix::fs::MetadataExt::mode(&path.metadata().unwrap()) & 0o777, 0o600);
}
