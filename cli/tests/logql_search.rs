//! LogQL through the native search.

use crate::support::{Server, cli_with, post, spec, text, wait_until};
use serde_json::{Value, json};
use siltstone_proto::v1::SearchRequest;

/// Imports entries that are 20 s apart and start at 2026-03-02T04:00:00Z.
pub(crate) fn import(server: &Server, namespace: &str, entries: impl IntoIterator<Item = Value>) {
    let lines = entries.into_iter().zip(0_i64..).map(|(mut entry, index)| {
        entry["timestamp_ms"] = (1_772_424_000_000 + index * 20_000).into();
        entry.to_string() + "\n"
    });
    let args = ["import", "-", "-n", namespace, "--format", "ndjson"];
    let output = cli_with(&args, Some(server.grpc), Some(lines.collect::<String>().as_bytes()));
    assert!(output.status.success(), "{}", text(&output.stderr));
}

pub(crate) fn api(server: &Server, path: &str, params: &Value) -> Value {
    let (path, head) = (format!("/api/v1/{path}"), "content-type: application/json\r\n");
    serde_json::from_slice(&post(server.http, &path, head, params.to_string().as_bytes()).1).unwrap()
}

fn search(server: &Server, query: &str, mut params: Value) -> Value {
    params["query"] = query.into();
    api(server, "search?namespace=shop&language=auto", &params)
}

fn column(response: &Value, name: &str) -> Value {
    let rows = response["rows"].as_array().unwrap_or_else(|| panic!("{response}"));
    rows.iter().map(|row| row[name].clone()).collect()
}

#[track_caller]
fn assert_mentions(value: &Value, part: &str) {
    assert!(value.to_string().contains(part), "{value}");
}

fn start(data: &tempfile::TempDir, flags: &[&str]) -> Server {
    let server = Server::start(data.path(), flags);
    for namespace in ["shop", "bank"] {
        let services = ["pay", "cart", "pay", "pay", "cart"].into_iter().enumerate();
        import(
            &server,
            namespace,
            services.map(|(ms, service)| json!({"service": service, "msg": format!("took {ms} ms")})),
        );
    }
    server
}

#[tokio::test(flavor = "multi_thread")]
async fn log_query_returns_rows_of_the_requested_namespaces_and_time() {
    let data = tempfile::tempdir().unwrap();
    let server = start(&data, &[]);
    let pay = r#"{namespace=~".+"} |= "took" | service="pay""#;
    let first = search(&server, pay, json!({"limit": 2, "highlight": true}));
    let native = search(&server, "took service:pay", json!({"limit": 2, "highlight": true}));
    assert_eq!(column(&first, "body"), json!(["took 3 ms", "took 2 ms"]));
    assert_eq!(first["rows"], native["rows"]);
    assert_eq!(
        json!([first["language"], native["language"], first["truncated"]]),
        json!(["logql", null, true])
    );
    let last = search(&server, pay, json!({"limit": 1, "page": first["next_page"]}));
    assert_eq!(json!([column(&last, "body"), last["next_page"]]), json!([["took 0 ms"], null]));
    let without_opt_in = api(&server, "search?namespace=shop", &json!({"query": pay}));
    assert!(without_opt_in["language"].is_null());

    let formatted = search(
        &server,
        r#"{namespace="shop"} | pattern "took <ms> ms" | line_format "{{.service}}" | drop service"#,
        json!({"since": "2026-03-02T04:00:20Z", "until": "2026-03-02T04:01:00Z", "order": "oldest"}),
    );
    assert_eq!(column(&formatted, "body"), json!(["cart", "pay"]));
    assert_eq!(column(&formatted, "attributes"), json!([{"ms": "1"}, {"ms": "2"}]));

    let other = search(&server, r#"{namespace="bank"}"#, json!({}));
    assert_eq!(other["rows"], json!([]));
    assert_mentions(&other, "none of the selected namespaces");
    assert_mentions(&search(&server, r#"{service="pay"}"#, json!({})), "if service is an attribute");
    assert_mentions(&search(&server, r#"{pod="a"} |= b"#, json!({})), "invalid LogQL: parse error at line 1");
    for option in [json!({"max_cost": 1}), json!({"index": "absent"}), json!({"language": "sql"})] {
        assert!(search(&server, pay, option.clone())["error"].is_string(), "{option}");
    }

    // Together, these exceed one page and one message.
    import(&server, "wide", (0..90).map(|_| json!({"msg": "x".repeat(1_000)})));
    let query = r#"{namespace="wide"} | line_format "{{repeat 60 __line__}}""#;
    let spec = Some(spec(&["wide".to_owned()], query));
    let mut request =
        SearchRequest { spec, limit: 80, paged: true, detect_logql: true, ..SearchRequest::default() };
    let (mut client, mut streamed, mut paged) = (server.search().await, Vec::new(), Vec::new());
    let mut parts = client.search_stream(request.clone()).await.unwrap().into_inner();
    while let Some(part) = parts.message().await.unwrap() {
        streamed.extend(part.rows.iter().map(|row| row.address));
    }
    for is_last in [false, true] {
        let page = client.search(request.clone()).await.unwrap().into_inner();
        assert_eq!((page.next_page.is_empty(), page.info.unwrap().truncated), (is_last, is_last));
        paged.extend(page.rows.iter().map(|row| row.address));
        request.page = page.next_page;
    }
    assert_eq!((paged.len(), paged), (80, streamed));
}

#[test]
fn metric_query_returns_a_table_that_covers_every_entry() {
    let (data, audit) = (tempfile::tempdir().unwrap(), tempfile::NamedTempFile::new().unwrap());
    let server = start(&data, &["--logql-series", "4", "--audit-log", audit.path().to_str().unwrap()]);
    let count = |by: &str, rest: &str, params: Value| {
        search(&server, &format!(r#"sum by ({by}) (count_over_time({{namespace=~".+"}} {rest}))"#), params)
    };
    let time = "2026-03-02T06:00:00.000000000Z";
    assert_eq!(
        count("service", "[3h]", json!({}))["rows"],
        json!([{"time": time, "service": "cart", "value": 2}, {"time": time, "service": "pay", "value": 3}])
    );
    assert_eq!(column(&count("pod", "[1m]", json!({})), "value"), json!([1, 3, 1]));
    let range = json!({"since": "2026-03-02T04:00:30Z", "until": "2026-03-02T04:00:50Z"});
    assert_eq!(column(&count("pod", "[1h]", range), "value"), json!([3]));
    let cut = count("pod", "[1m]", json!({"limit": 2}));
    assert_eq!(json!([column(&cut, "value"), cut["truncated"]]), json!([[3, 1], true]));
    assert_mentions(&count("pod", "[1m]", json!({"since": "2026-01-01"})), "[1m] skips entries");
    let renamed = count("value", "| label_format value=service [3h]", json!({}));
    assert_eq!(column(&renamed, "label.value"), json!(["cart", "pay"]));
    assert_mentions(&count("ms", r#"| pattern "took <ms> ms" [3h]"#, json!({})), "more than 4 series");

    assert_mentions(&count("service", "| json [3h]", json!({})), "labels already (detected_level, service)");
    assert_mentions(&count("service", r#"| json | __error__="" [3h]"#, json!({})), "remove | json");

    wait_until("the query is in the audit log", || {
        let log = std::fs::read_to_string(audit.path()).unwrap();
        let parts = ["count_over_time", r#""language":"logql""#, r#""namespaces":["shop"]"#];
        log.lines().any(|line| parts.iter().all(|part| line.contains(part)))
    });
}
