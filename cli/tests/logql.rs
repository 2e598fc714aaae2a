//! LogQL and Loki's query endpoints where Loki 3 has rules of its own: broken lines, OpenTelemetry labels,
//! limits, volumes and Logs Drilldown.

use crate::grafana::loki_request;
use crate::support::{Server, WAIT_TIMEOUT, get, post, settle};
use serde_json::{Value, json};
use siltstone_core::{Clock, SystemClock};
use tokio::net::TcpStream;
use tokio_stream::StreamExt;

const NS_PER_S: i64 = 1_000_000_000;
const JSON: &str = "content-type: application/json\r\n";

/// Pushes lines that are one millisecond apart and start a minute ago.
fn push<L: AsRef<str>>(server: &Server, labels: &Value, lines: impl IntoIterator<Item = L>) {
    push_at(server, labels, SystemClock.now_ns() - 60 * NS_PER_S, lines);
}

fn push_at<L: AsRef<str>>(
    server: &Server,
    labels: &Value,
    first_ns: i64,
    lines: impl IntoIterator<Item = L>,
) {
    let values: Vec<Value> = lines
        .into_iter()
        .zip(0..)
        .map(|(line, ms)| json!([(first_ns + ms * 1_000_000).to_string(), line.as_ref()]))
        .collect();
    let body = json!({"streams": [{"stream": labels, "values": values}]}).to_string();
    assert_eq!(post(server.http, "/loki/api/v1/push", JSON, body.as_bytes()).0, 204);
}

fn loki_json(server: &Server, endpoint: &str, params: &[(&str, &str)]) -> Value {
    let (status, response) = loki_request(server, endpoint, "", params);
    assert_eq!(status, 200, "{endpoint} {params:?}: {response}");
    serde_json::from_str(&response).unwrap()
}

fn lines_of(streams: &Value) -> Vec<String> {
    let values = streams.as_array().unwrap().iter().flat_map(|stream| stream["values"].as_array().unwrap());
    values.map(|value| value[1].as_str().unwrap().to_owned()).collect()
}

fn lines(server: &Server, query: &str) -> Vec<String> {
    lines_of(
        &loki_json(server, "query_range", &[("query", query), ("direction", "forward")])["data"]["result"],
    )
}

/// Returns the labels and the value of each series of an instant result.
fn vector(server: &Server, endpoint: &str, params: &[(&str, &str)]) -> Value {
    loki_json(server, endpoint, params)["data"]["result"]
        .as_array()
        .unwrap()
        .iter()
        .map(|series| json!([series["metric"], series["value"][1]]))
        .collect()
}

#[tokio::test(flavor = "multi_thread")]
async fn broken_lines_and_added_labels_do_not_disturb_a_parser() {
    let data = tempfile::tempdir().unwrap();
    let server = Server::start(data.path(), &[]);
    let (failed, cut) = (
        r#"{"code":503,"deployment":"canary","app":"pay","http":{"x-id":"7"}}"#,
        r#"{"code":502,"trace":"at ma"#,
    );
    push(
        &server,
        &json!({"namespace": "shop", "app": "web"}),
        [failed, r#"{"code":200}"#, cut, "\tat main.go:12", "code=404"],
    );
    push(
        &server,
        &json!({"namespace": "shop", "app": "proxy"}),
        (0..300).map(|n| format!("n={n} url=/cart{} ok=yes", ["", "?id=7"][n % 2])),
    );
    for is_sealed in [false, true] {
        if is_sealed {
            settle(&server).await;
        }
        assert_eq!(lines(&server, r#"{app="web"} | json | code >= 500"#), [failed, cut]);
        assert_eq!(lines(&server, r#"{app="web"} | json | deployment="canary""#), [failed]);
        for (query, expected) in [
            (r#"sum(count_over_time({app="web"} | json | code >= 500 [5m]))"#, json!([[{}, "2"]])),
            (
                r#"SUM BY (__error__) (count_over_time({app="web"} | json | __error__!="" [5m]))"#,
                json!([[{"__error__": "JSONParserErr"}, "3"]]),
            ),
            (
                r#"sum by (url) (count_over_time({app="proxy"} | logfmt [5m]))"#,
                json!([[{}, "150"], [{"url": "/cart"}, "150"]]),
            ),
        ] {
            assert_eq!(vector(&server, "query", &[("query", query)]), expected, "{query}");
        }
    }

    let fields = loki_json(
        &server,
        "detected_fields",
        &[("query", r#"{app="web"} | json | logfmt | drop __error__"#)],
    );
    let field = |name: &str| {
        fields["fields"]
            .as_array()
            .unwrap()
            .iter()
            .find(|field| field["label"] == name)
            .cloned()
            .unwrap_or_default()
    };
    assert_eq!(
        (&field("code")["parsers"], &field("http_x_id")["jsonPath"]),
        (&json!(["json", "logfmt"]), &json!(["http", "x-id"])),
        "{fields}"
    );
    assert_eq!(
        [field("app_extracted")["jsonPath"].take(), field("deployment")["jsonPath"].take(), field("app")],
        [json!(["app"]), json!(["deployment"]), Value::Null]
    );

    let age = lines(
        &server,
        r#"{app="web"} |= "404" | line_format "{{ sub (unixEpoch now) (unixEpoch __timestamp__) }}""#,
    );
    assert!(age[0].parse::<i64>().unwrap() >= 59, "{age:?}");
    let spaced = loki_json(
        &server,
        "query_range",
        &[("query", r#"{app="proxy"} | logfmt | line_format "{{.n}}" | keep app"#), ("interval", "100ms")],
    );
    assert_eq!(lines_of(&spaced["data"]["result"]), ["299", "199", "99"]);
    assert!(spaced["data"]["stats"]["summary"]["totalBytesProcessed"].as_u64() > Some(0), "{spaced}");
    assert_eq!(
        loki_json(&server, "format_query", &[("query", r#"{app = "web"}|JSON"#)])["data"],
        r#"{app="web"} | json"#
    );
}

#[test]
fn opentelemetry_logs_have_the_labels_that_loki_gives_them() {
    let data = tempfile::tempdir().unwrap();
    let server = Server::start(data.path(), &[]);
    let resource = |pod: &str, workload: (&str, &str)| {
        let attributes = [
            ("service.name", "basket"),
            ("service.namespace", "retail"),
            ("k8s.cluster.name", "eu"),
            ("k8s.namespace.name", "shop"),
            ("k8s.pod.name", pod),
            workload,
        ];
        let attributes = attributes.map(|(key, value)| json!({"key": key, "value": {"stringValue": value}}));
        let time = (SystemClock.now_ns() - NS_PER_S).to_string();
        let record = json!({"body": {"stringValue": pod}, "severityText": "WARN", "severityNumber": 13,
            "timeUnixNano": time});
        json!({"resource": {"attributes": attributes}, "scopeLogs": [{"logRecords": [record]}]})
    };
    let resources = [
        resource("web-1", ("k8s.deployment.name", "web")),
        resource("web-2", ("k8s.deployment.name", "web")),
        resource("db-0", ("k8s.statefulset.name", "db")),
    ];
    assert_eq!(
        post(server.http, "/otlp/v1/logs", JSON, json!({"resourceLogs": resources}).to_string().as_bytes()).0,
        200
    );

    for (query, expected) in [
        (r#"{service_name="basket", service_namespace="retail", k8s_cluster_name="eu"}"#, 3),
        (r#"{k8s_namespace_name="shop"} | severity_text="WARN" | severity_number > 12"#, 3),
        (r#"{k8s_deployment_name=~".+"}"#, 2),
        (r#"{k8s_statefulset_name="db", k8s_pod_name="db-0"}"#, 1),
        (r#"{service_name="web"}"#, 0),
    ] {
        assert_eq!(lines(&server, query).len(), expected, "{query}");
    }
    let by_pod = r#"sum by (k8s_pod_name) (count_over_time({deployment="web"}[5m]))"#;
    assert_eq!(
        vector(&server, "query", &[("query", by_pod)]),
        json!([[{"k8s_pod_name": "web-1"}, "1"], [{"k8s_pod_name": "web-2"}, "1"]])
    );
    let without_pod = r#"sum without (pod) (count_over_time({deployment="web"}[5m]))"#;
    assert_eq!(
        vector(&server, "query", &[("query", without_pod)])[0][1],
        "2",
        "an alias must not keep the pods apart"
    );
    assert_eq!(loki_json(&server, "label/k8s_namespace_name/values", &[])["data"], json!(["shop"]));
    assert!(loki_json(&server, "labels", &[])["data"].as_array().unwrap().contains(&json!("k8s_pod_name")));
}

#[test]
fn limits_are_configured_and_drilldown_gets_partial_results() {
    let data = tempfile::tempdir().unwrap();
    let server = Server::start(data.path(), &["--logql-series", "7", "--logql-lines", "6000"]);
    push(
        &server,
        &json!({"namespace": "shop"}),
        (0..9).map(|n| format!("id={n} took {n}{}ms from <local>", [".5", ""][n % 2])),
    );
    let by_id = [("query", r#"sum by (id) (count_over_time({namespace="shop"} | logfmt [5m]))"#)];
    for endpoint in ["query", "query_range"] {
        let (status, error) = loki_request(&server, endpoint, "", &by_id);
        assert!(status == 400 && error.contains("more than 7 series"), "{status} {error}");
        let (status, partial) = loki_request(
            &server,
            endpoint,
            "x-query-tags: Feature=fields, Source=grafana-lokiexplore-app\r\n",
            &by_id,
        );
        let partial: Value = serde_json::from_str(&partial).unwrap();
        assert_eq!((status, partial["data"]["result"].as_array().unwrap().len()), (200, 7));
        assert!(partial["warnings"][0].as_str().unwrap().contains("maximum number of series"), "{partial}");
    }
    let status = |limit| {
        loki_request(&server, "query_range", "", &[("query", r#"{namespace="shop"}"#), ("limit", limit)]).0
    };
    assert_eq!((status("6000"), status("6001")), (200, 400));

    let patterns = loki_json(&server, "patterns", &[("query", r#"{namespace="shop"}"#)])["data"].take();
    assert_eq!(
        (patterns.as_array().unwrap().len(), &patterns[0]["pattern"]),
        (1, &json!("id=<_> took <_> from <_>")),
        "{patterns}"
    );
    assert_eq!(lines(&server, &format!(r#"{{namespace="shop"}} |> {}"#, patterns[0]["pattern"])).len(), 9);

    server.ok(&["retention", "30d", "--yes"]);
    let limits = get(server.http, "/loki/api/v1/drilldown-limits");
    for part in
        [r#""retention_period":"720h""#, r#""max_query_series":7"#, r#""max_entries_limit_per_query":6000"#]
    {
        assert!(limits.contains(part), "{limits}");
    }
    assert!(get(server.http, "/prometheus/api/v1/rules").contains(r#""groups":[]"#));
    assert!(get(server.http, "/api/prom/rules/shop").contains("404 page not found"));
}

#[test]
fn volumes_are_the_bytes_of_each_stream() {
    let data = tempfile::tempdir().unwrap();
    // With this limit, at most 1,000 lines are measured.
    let server = Server::start(data.path(), &["--query-rows", "4000"]);
    let minute = SystemClock.now_ns() / NS_PER_S / 60 * 60 - 300;
    let stream = |job: &str| json!({"namespace": "shop", "job": job});
    push_at(&server, &stream("long"), (minute + 1) * NS_PER_S, ["x".repeat(900), "y".repeat(100)]);
    push_at(&server, &stream("long"), (minute + 61) * NS_PER_S, ["z".repeat(50)]);
    push_at(&server, &stream("long"), (minute + 100) * NS_PER_S, ["z".repeat(10)]);
    push_at(&server, &stream("short"), (minute + 1) * NS_PER_S, ["a", "bc"]);
    let all = ("query", r#"{job=~".+"}"#);
    assert_eq!(
        vector(&server, "index/volume", &[all]),
        json!([[{"job": "long"}, "1060"], [{"job": "short"}, "3"]])
    );
    assert_eq!(
        vector(&server, "index/volume", &[all, ("aggregateBy", "labels"), ("limit", "1")]),
        json!([[{"job": ""}, "1063"]])
    );
    assert_eq!(loki_json(&server, "index/stats", &[("query", r#"{job="short"}"#)])["bytes"], 3);
    let (start, end) = (minute.to_string(), (minute + 90).to_string());
    let largest = loki_json(
        &server,
        "index/volume_range",
        &[all, ("start", &start), ("end", &end), ("step", "60"), ("limit", "1")],
    );
    assert_eq!(
        largest["data"]["result"],
        json!([{"metric": {"job": "long"}, "values": [[minute + 60, "1000"], [minute + 90, "50"]]}])
    );

    push(&server, &stream("busy"), vec!["seven b"; 5_000]);
    assert_eq!(
        vector(&server, "index/volume", &[all]),
        json!([[{"job": "busy"}, "35000"], [{"job": "long"}, "1060"], [{"job": "short"}, "3"]])
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn tail_backfills_quiet_stream_and_follows_new_namespaces() {
    let data = tempfile::tempdir().unwrap();
    let server = Server::start(data.path(), &[]);
    let stream = |namespace: &str, job: &str| json!({"namespace": namespace, "job": job});
    push_at(
        &server,
        &stream("shop", "quiet"),
        SystemClock.now_ns() - 600 * NS_PER_S,
        ["first", "second", "third"],
    );
    push(&server, &stream("shop", "busy"), vec!["noise"; 5_100]);
    let url = format!("ws://{}/loki/api/v1/tail?limit=2&query=%7Bjob%3D%22quiet%22%7D", server.http);
    let (mut socket, _) =
        tokio_tungstenite::client_async(url, TcpStream::connect(server.http).await.unwrap()).await.unwrap();
    let mut next = async || loop {
        let message =
            tokio::time::timeout(WAIT_TIMEOUT, socket.next()).await.expect("a frame").unwrap().unwrap();
        if message.is_text() {
            return lines_of(&serde_json::from_str::<Value>(message.to_text().unwrap()).unwrap()["streams"]);
        }
    };
    assert_eq!(next().await, ["second", "third"]);
    push(&server, &stream("bank", "quiet"), ["new"]);
    assert_eq!(next().await, ["new"]);
}
