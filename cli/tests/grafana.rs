//! The Loki HTTP API of a real server, as Grafana and push clients use it.

use crate::support::{Server, WAIT_TIMEOUT, get, post, settle, text};
use serde_json::{Value, json};
use siltstone_core::{Clock, SystemClock};
use siltstone_testkit::shared_path;
use std::collections::BTreeMap;
use tokio::net::TcpStream;
use tokio_stream::StreamExt;

const NS_PER_S: i64 = 1_000_000_000;

/// Pushes streams as JSON. Returns the status and the response body.
pub(crate) fn push(server: &Server, head: &str, streams: &Value) -> (u16, String) {
    let body = json!({"streams": streams}).to_string();
    let (status, response) = post(
        server.http,
        "/loki/api/v1/push",
        &format!("content-type: application/json\r\n{head}"),
        body.as_bytes(),
    );
    (status, text(&response))
}

/// Sends a request with form-encoded parameters.
pub(crate) fn loki_request(
    server: &Server,
    endpoint: &str,
    head: &str,
    params: &[(&str, &str)],
) -> (u16, String) {
    let form: Vec<String> = params.iter().map(|(name, value)| format!("{name}={}", encoded(value))).collect();
    let head = format!("content-type: application/x-www-form-urlencoded\r\n{head}");
    let (status, response) =
        post(server.http, &format!("/loki/api/v1/{endpoint}"), &head, form.join("&").as_bytes());
    (status, text(&response))
}

/// Sends a request that must succeed.
fn loki_json(server: &Server, endpoint: &str, params: &[(&str, &str)]) -> Value {
    let (status, response) = loki_request(server, endpoint, "", params);
    assert_eq!(status, 200, "{endpoint} {params:?}: {response}");
    serde_json::from_str(&response).unwrap()
}

pub(crate) fn encoded(text: &str) -> String {
    text.bytes()
        .map(
            |byte| {
                if byte.is_ascii_alphanumeric() {
                    char::from(byte).to_string()
                } else {
                    format!("%{byte:02X}")
                }
            },
        )
        .collect()
}

/// Three lines from two pods, one second apart and ending now.
fn shop(now_ns: i64) -> Value {
    let time = |seconds_ago: i64| (now_ns - seconds_ago * NS_PER_S).to_string();
    json!([
        {"stream": {"namespace": "shop", "pod": "web-1", "job": "web"}, "values": [
            [time(2), "level=error msg=\"connection refused\" took=250ms"],
            [time(1), "level=info msg=paid took=20ms"],
        ]},
        {"stream": {"namespace": "shop", "pod": "web-2", "job": "web"},
            "values": [[time(0), "hello", {"trace_id": "f00"}]]},
    ])
}

#[test]
fn pushed_lines_are_found_by_grafana_queries() {
    let data = tempfile::tempdir().unwrap();
    let server = Server::start(data.path(), &[]);
    let now_ns = SystemClock.now_ns();
    assert_eq!(push(&server, "", &shop(now_ns)), (204, String::new()));
    let (start, end) = ((now_ns - 60 * NS_PER_S).to_string(), (now_ns + NS_PER_S).to_string());
    let (start, end) = (start.as_str(), end.as_str());
    let range = |query| {
        [("query", query), ("start", start), ("end", end), ("step", "15000ms"), ("direction", "backward")]
    };

    let lines = loki_json(&server, "query_range", &range(r#"{namespace="shop"} |= "refused" | logfmt"#));
    assert_eq!(
        (&lines["status"], &lines["data"]["resultType"]),
        (&json!("success"), &json!("streams")),
        "{lines}"
    );
    let stream = &lines["data"]["result"][0];
    assert_eq!(
        (&stream["stream"]["pod"], &stream["stream"]["took"], &stream["stream"]["detected_level"]),
        (&json!("web-1"), &json!("250ms"), &json!("error"))
    );
    assert_eq!(stream["values"][0][0], json!((now_ns - 2 * NS_PER_S).to_string()), "a time is text");

    let (status, apart) = loki_request(
        &server,
        "query_range",
        "x-loki-response-encoding-flags: categorize-labels\r\n",
        &range(r#"{namespace="shop"} |= "hello""#),
    );
    assert!(status == 200 && apart.find("encodingFlags") < apart.find(r#""result":"#), "{apart}");
    let apart: Value = serde_json::from_str(&apart).unwrap();
    let stream = &apart["data"]["result"][0];
    assert_eq!(
        (&stream["stream"]["pod"], &stream["stream"]["trace_id"]),
        (&json!("web-2"), &Value::Null),
        "{apart}"
    );
    assert_eq!(stream["values"][0][2]["structuredMetadata"]["trace_id"], "f00", "{apart}");

    let histogram = loki_json(
        &server,
        "query_range",
        &range(r#"sum by (pod) (count_over_time({namespace="shop"} | drop __error__ [1m]))"#),
    );
    assert_eq!(
        (&histogram["data"]["resultType"], histogram["data"]["result"].as_array().unwrap().len()),
        (&json!("matrix"), 2),
        "{histogram}"
    );
    let names = loki_json(&server, "labels", &[("start", start), ("end", end), ("query", "{}")]);
    let names = names["data"].as_array().unwrap();
    assert!(
        ["namespace", "pod", "job", "service_name"].iter().all(|name| names.contains(&json!(name))),
        "{names:?}"
    );
    assert_eq!(
        loki_json(&server, "label/pod/values", &[("start", start), ("end", end)])["data"],
        json!(["web-1", "web-2"])
    );
    assert_eq!(loki_json(&server, "label/__stream_shard__/values", &[])["data"], json!([]));
    assert_eq!(
        loki_json(&server, "series", &[("match[]", r#"{pod="web-1"}"#), ("start", start), ("end", end)])["data"]
            [0]["job"],
        "web"
    );
    assert_eq!(
        loki_json(
            &server,
            "index/stats",
            &[("query", r#"{namespace="shop"}"#), ("start", start), ("end", end)]
        )["entries"],
        3
    );
    let fields = loki_json(&server, "detected_fields", &range(r#"{namespace="shop"}"#));
    assert!(
        fields["fields"]
            .as_array()
            .unwrap()
            .iter()
            .any(|field| field["label"] == "took" && field["type"] == "duration"),
        "{fields}"
    );
    let plans =
        loki_json(&server, "explain", &[("query", r#"{namespace="shop"} |= "paid" | logfmt | took > 1s"#)]);
    assert_eq!(
        (&plans["data"][0]["index"], &plans["data"][0]["columns"]),
        (&json!(r#"contains("paid")"#), &json!(["__error__", "took"]))
    );
    assert_eq!(
        loki_json(&server, "query_range", &[("query", r#"{job="web"}"#), ("start", end), ("end", end)])["data"]
            ["result"],
        json!([])
    );
    let errors: Value =
        serde_json::from_str(&server.ok(&["count", "-n", "shop", "severity>=error", "--output", "json"]))
            .unwrap();
    assert_eq!(errors["count"], 1, "the line says how bad it is");
}

#[tokio::test(flavor = "multi_thread")]
async fn fields_are_filtered_and_unwrapped_without_reading_lines() {
    let data = tempfile::tempdir().unwrap();
    let server = Server::start(data.path(), &["--query-rows", "50"]);
    let first_ns = SystemClock.now_ns() - 60 * NS_PER_S;
    let lines: Vec<Value> = (0..=5_000)
        .map(|ms| json!([(first_ns + ms).to_string(), json!({"duration_ms": ms}).to_string()]))
        .collect();
    assert_eq!(push(&server, "", &json!([{"stream": {"namespace": "shop"}, "values": lines}])).0, 204);
    settle(&server).await;
    let number =
        |query| loki_json(&server, "query", &[("query", query)])["data"]["result"][0]["value"][1].take();
    assert_eq!(
        number(r#"sum(count_over_time({namespace="shop"} | json | duration_ms > 2000 [1h]))"#),
        "3000"
    );
    assert_eq!(
        number(r#"quantile_over_time(0.5, {namespace="shop"} | json | unwrap duration_ms [1h]) by ()"#),
        "2500"
    );
    let oldest =
        loki_json(&server, "query_range", &[("query", r#"{namespace="shop"} | json | duration_ms < 3"#)]);
    assert_eq!(oldest["data"]["stats"]["summary"]["totalEntriesReturned"], 3);
    let bytes: usize = lines.iter().map(|line| line[1].as_str().unwrap().len()).sum();
    assert_eq!(number(r#"sum(bytes_over_time({namespace="shop"} [1h]))"#), bytes.to_string());
    let formatted = r#"sum(bytes_over_time({namespace="shop"} | line_format "{{__line__}}." [1h]))"#;
    let (status, message) = loki_request(&server, "query", "", &[("query", formatted)]);
    assert!(
        status == 400 && message.contains("rows"),
        "what does read lines meets the limit: {status} {message}"
    );
}

#[test]
fn grafana_can_add_the_data_source() {
    let data = tempfile::tempdir().unwrap();
    let server = Server::start(data.path(), &[]);
    let response = get(
        server.http,
        "/loki/api/v1/query?query=vector%281%29%2Bvector%281%29&time=4000000000&direction=backward",
    );
    let (head, body) = response.split_once("\r\n\r\n").unwrap();
    assert!(head.starts_with("HTTP/1.1 200"), "{response}");
    let data = &serde_json::from_str::<Value>(body).unwrap()["data"];
    assert_eq!(
        (&data["resultType"], &data["result"]),
        (&json!("vector"), &json!([{"metric": {}, "value": [4_000_000_000_i64, "2"]}]))
    );
    assert!(get(server.http, "/loki/api/v1/status/buildinfo").contains(env!("CARGO_PKG_VERSION")));
    assert!(get(server.http, "/ready").starts_with("HTTP/1.1 200"));
}

#[test]
fn invalid_queries_are_rejected_in_plain_text() {
    let data = tempfile::tempdir().unwrap();
    let server = Server::start(data.path(), &[]);
    for (endpoint, query, extra, status, message) in [
        ("query_range", r#"{namespace="shop""#, ("step", "15"), 400, "parse error at line 1"),
        ("query_range", "{}", ("step", "15"), 400, "every stream"),
        ("query_range", r#"{namespace="shop"}"#, ("limit", "0"), 400, "limit"),
        ("query_range", r#"{namespace="shop"}"#, ("limit", "5001"), 400, "5000"),
        ("query_range", r#"{namespace="shop"}"#, ("start", "yesterday"), 400, "start"),
        ("query", r#"{namespace="shop"}"#, ("time", "1"), 400, "query_range"),
        ("tail", r#"{namespace="shop"}"#, ("limit", "1"), 405, ""),
        ("rules", "", ("step", "15"), 404, "page not found"),
        ("delete", r#"{namespace="shop"}"#, ("start", "0000000001"), 404, "no namespace"),
        ("index/shards", r#"{namespace="shop"}"#, ("start", "1"), 404, "/loki/api/v1/index/shards"),
    ] {
        let (found, response) = loki_request(&server, endpoint, "", &[("query", query), extra]);
        assert_eq!(found, status, "{endpoint} {query} {extra:?}: {response}");
        assert!(
            response.contains(message) && !response.starts_with('{'),
            "{endpoint} {query} {extra:?}: {response}"
        );
    }
    let homeless = json!([{"stream": {"job": "x"}, "values": [["1", "lost"]]}]);
    let (status, message) = push(&server, "", &homeless);
    assert!(status == 400 && message.contains("missing_namespace"), "{status} {message}");
    assert_eq!(push(&server, "x-scope-orgid: shop\r\n", &homeless).0, 204);
    assert_eq!(
        post(
            server.http,
            "/loki/api/v1/push",
            "content-type: application/x-protobuf\r\n",
            b"\xff\xff\xff\xffx"
        )
        .0,
        400
    );
}

#[test]
fn tokens_and_tenants_narrow_what_grafana_sees() {
    let data = tempfile::tempdir().unwrap();
    let tokens = data.path().join("tokens.json");
    std::fs::write(
        &tokens,
        r#"[{"token": "writer-writer-writer", "principal": "agent", "read": ["*"], "write": ["*"]},
            {"token": "reader-reader-reader", "principal": "alice", "read": ["shop"]}]"#,
    )
    .unwrap();
    let server = Server::start(&data.path().join("data"), &["--tokens", tokens.to_str().unwrap()]);
    let now_ns = SystemClock.now_ns();
    let writer = "authorization: Bearer writer-writer-writer\r\n";
    for namespace in ["shop", "bank"] {
        let streams =
            json!([{"stream": {"namespace": namespace}, "values": [[now_ns.to_string(), "secret"]]}]);
        assert_eq!(push(&server, writer, &streams).0, 204);
    }
    let found = |head: &str| {
        let (status, response) = loki_request(&server, "label/namespace/values", head, &[]);
        let response: Value = serde_json::from_str(&response).unwrap_or_default();
        (status, response["data"].clone())
    };
    assert_eq!(found(writer), (200, json!(["bank", "shop"])));
    assert_eq!(found("authorization: Bearer reader-reader-reader\r\n"), (200, json!(["shop"])), "NS-2");
    assert_eq!(found(&format!("{writer}x-scope-orgid: bank\r\n")), (200, json!(["bank"])));
    assert_eq!(
        found("authorization: Bearer reader-reader-reader\r\nx-scope-orgid: bank|shop\r\n"),
        (403, Value::Null),
        "it never widens"
    );
    // `grafana:reader-reader-reader`, and the empty credentials that older versions of logcli send by
    // default.
    assert_eq!(
        found("authorization: Basic Z3JhZmFuYTpyZWFkZXItcmVhZGVyLXJlYWRlcg==\r\n"),
        (200, json!(["shop"]))
    );
    assert_eq!((found("").0, found("authorization: Basic Og==\r\n").0), (401, 401));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_live_tail_shows_new_lines() {
    let data = tempfile::tempdir().unwrap();
    let server = Server::start(data.path(), &[]);
    assert_eq!(push(&server, "", &shop(SystemClock.now_ns())).0, 204);
    let query = encoded(r#"{namespace="shop"} |~ "refused|news""#);
    let url = format!("ws://{}/loki/api/v1/tail?query={query}", server.http);
    let (mut socket, _) =
        tokio_tungstenite::client_async(url, TcpStream::connect(server.http).await.unwrap()).await.unwrap();
    for wanted in ["refused", "news"] {
        let frame = async {
            loop {
                let message = socket.next().await.unwrap().unwrap();
                if message.is_text() {
                    return message.into_text().unwrap().to_string();
                }
            }
        };
        let frame = tokio::time::timeout(WAIT_TIMEOUT, frame).await.expect("a frame");
        assert!(
            frame.starts_with(r#"{"streams":[{"stream":{"#)
                && frame.contains(wanted)
                && !frame.contains("hello"),
            "{frame}"
        );
        let lines = json!([{"stream": {"namespace": "shop"},
            "values": [[SystemClock.now_ns().to_string(), "news"]]}]);
        assert_eq!(push(&server, "", &lines).0, 204);
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn live_tail_shows_only_requested_lines() {
    use tokio_tungstenite::tungstenite::Error;
    use tokio_tungstenite::tungstenite::client::IntoClientRequest;
    let data = tempfile::tempdir().unwrap();
    let server = Server::start(data.path(), &[]);
    assert_eq!(push(&server, "", &shop(SystemClock.now_ns())).0, 204);
    for (query, tenant) in
        [(r#"{namespace=~"none.+"}"#, "bank"), (r#"{namespace="shop"} | near="refused""#, "shop")]
    {
        let mut request = format!("ws://{}/loki/api/v1/tail?query={}", server.http, encoded(query))
            .into_client_request()
            .unwrap();
        request.headers_mut().insert("x-scope-orgid", tenant.parse().unwrap());
        let begun =
            tokio_tungstenite::client_async(request, TcpStream::connect(server.http).await.unwrap()).await;
        assert!(
            matches!(&begun, Err(Error::Http(response)) if response.status() == 400),
            "{query} of {tenant}: {begun:?}"
        );
    }
}

#[test]
fn http_responses_on_generated_lines_match_loki() {
    let records = include_str!("../../crates/logql/tests/loki/recorded.jsonl");
    let mut records = records.lines().map(|line| serde_json::from_str::<Value>(line).unwrap());
    let data = tempfile::tempdir().unwrap();
    let server = Server::start(data.path(), &[]);
    let start_ns = SystemClock.now_ns() - 300 * NS_PER_S;
    let value = |(second, line): (i64, &Value)| json!([(start_ns + second * NS_PER_S).to_string(), line]);
    let values: Vec<Value> =
        (1..).zip(records.next().unwrap()["input"].as_array().unwrap()).map(value).collect();
    let streams = json!([{"stream": {"source": "logcli"}, "values": values}]);
    assert_eq!(push(&server, "x-scope-orgid: recorded\r\n", &streams), (204, String::new()));
    let (start, end) = (start_ns.to_string(), (start_ns + 300 * NS_PER_S).to_string());
    let (_, known) =
        include_str!("../../crates/logql/tests/loki/queries.txt").split_once("# Known differences").unwrap();
    let (mut all, mut different) = (0, Vec::new());
    for recorded in records {
        let query = recorded["query"].as_str().unwrap();
        let params = [("query", query), ("start", &start), ("end", &end), ("direction", "forward")];
        let mut found = rows(&loki_json(&server, "query_range", &params)["data"]);
        let mut expected = recorded["expected"].as_array().unwrap().clone();
        // The text of an error's details is Siltstone's own.
        for row in found.iter_mut().chain(&mut expected) {
            row.pointer_mut("/0/__error_details__").map(Value::take);
        }
        all += 1;
        let row = (0..found.len().max(expected.len())).find(|&i| found.get(i) != expected.get(i));
        if known.lines().any(|line| query.trim_start_matches(r#"{source="logcli"} "#) == line) {
            assert!(row.is_some(), "no longer different: {query}");
        } else if let Some(row) = row {
            different.push(format!(
                "{query}\n    {}, not {}",
                json!(found.get(row)),
                json!(expected.get(row))
            ));
        }
    }
    assert!(all > 70 && different.is_empty(), "of {all} results, these differ:\n{}", different.join("\n"));
}

/// A result as `record.py` stores it: labels with each line in time order, or with a series' first value.
fn rows(data: &Value) -> Vec<Value> {
    let (names, rows_max) =
        if data["resultType"] == "streams" { ("stream", usize::MAX) } else { ("metric", 1) };
    let mut rows = Vec::new();
    for series in data["result"].as_array().unwrap() {
        let mut labels = series[names].as_object().unwrap().clone();
        // A server adds these labels, and the recording was made without one.
        labels.retain(|name, _| !["namespace", "service_name", "detected_level"].contains(&name.as_str()));
        let values = series["values"].as_array().unwrap().iter().take(rows_max);
        rows.extend(values.map(|value| (value[0].to_string(), json!([labels, value[1]]))));
    }
    rows.sort_by(|left, right| left.0.cmp(&right.0));
    rows.into_iter().map(|(_, row)| row).collect()
}

/// Series or streams keyed by their labels, as timestamps with values or lines.
type SeriesMap = BTreeMap<String, Vec<(String, String)>>;

#[test]
#[ignore = "needs shared/logql/range_queries.jsonl"]
fn http_responses_match_recordings() {
    let recorded = std::fs::read_to_string(shared_path("logql/range_queries.jsonl")).unwrap();
    let mut recorded = recorded.lines().map(|line| serde_json::from_str::<Value>(line).unwrap());
    let input = recorded.next().unwrap()["input"].take();
    let first_ns: i64 = input[0]["values"][0][0].as_str().unwrap().parse().unwrap();
    let folder = tempfile::tempdir().unwrap();
    let server = Server::start(folder.path(), &[]);
    assert_eq!(push(&server, "x-scope-orgid: recorded\r\n", &input), (204, String::new()));
    let start = first_ns / NS_PER_S;
    let (start, end) = (start.to_string(), (start + 300).to_string());
    let (start, end) = (start.as_str(), end.as_str());
    // Loki never saw these lines. By its rules, a query that compares or unwraps a field of JSON drops them,
    // so its result stays the same.
    let broken = ["goroutine 7 [running]:", r#"{"metho"#]
        .map(|line| json!([(first_ns + 60 * NS_PER_S).to_string(), line]));
    let drops_broken = |query: &str| {
        query.contains("| json")
            && (query.contains("unwrap") || query.contains(">="))
            && !query.contains("!=")
    };
    let mut recorded: Vec<Value> = recorded.collect();
    recorded.sort_by_key(|recorded| drops_broken(recorded["query"].as_str().unwrap()));
    let (mut all, mut different, mut broken) =
        (0, Vec::new(), Some(json!([{"stream": input[0]["stream"], "values": broken}])));
    for recorded in recorded {
        let query = recorded["query"].as_str().unwrap();
        if let Some(broken) = broken.take_if(|_| drops_broken(query)) {
            assert_eq!(push(&server, "x-scope-orgid: recorded\r\n", &broken).0, 204);
        }
        let params = [
            ("query", query),
            ("start", start),
            ("end", end),
            ("step", "15"),
            ("limit", "1000"),
            ("direction", "forward"),
        ];
        let (status, response) = loki_request(&server, "query_range", "", &params);
        all += 1;
        if status != 200 {
            different.push(format!("{query}\n    {status} {response}"));
            continue;
        }
        let found = series_map(&serde_json::from_str::<Value>(&response).unwrap()["data"]);
        if let Some(difference) = difference(&found, &series_map(&recorded["expected"])) {
            different.push(format!("{query}\n    {difference}"));
        }
    }
    println!("{} of {all} recorded answers are the same", all - different.len());
    assert!(
        different.is_empty() && broken.is_none(),
        "{} of {all} answers differ:\n{}",
        different.len(),
        different.join("\n")
    );
}

fn series_map(data: &Value) -> SeriesMap {
    let names = if data["resultType"] == "streams" { "stream" } else { "metric" };
    let plain = |value: &Value| value.as_str().map_or_else(|| value.to_string(), str::to_owned);
    let values = |series: &Value| {
        series["values"].as_array().unwrap().iter().map(|pair| (plain(&pair[0]), plain(&pair[1]))).collect()
    };
    // Object keys are sorted. Loki has no label for the tenant.
    let labels = |series: &Value| {
        format!(
            "{:?}",
            Vec::from_iter(
                series[names].as_object().unwrap().iter().filter(|(name, _)| *name != "namespace")
            )
        )
    };
    data["result"].as_array().unwrap().iter().map(|series| (labels(series), values(series))).collect()
}

/// Describes the difference, if any. Numbers may differ in their last digits.
fn difference(found: &SeriesMap, expected: &SeriesMap) -> Option<String> {
    if !found.keys().eq(expected.keys()) {
        let (found, expected) = (found.keys().next(), expected.keys().next());
        return Some(format!("other series, such as {found:?}, not {expected:?}"));
    }
    let is_same = |(found, expected): (&(String, String), &(String, String))| {
        let numbers = found.1.parse::<f64>().ok().zip(expected.1.parse::<f64>().ok());
        let is_near = numbers
            .is_some_and(|(found, expected)| (found - expected).abs() <= 1e-9 * expected.abs().max(1e-3));
        found.0 == expected.0 && (found.1 == expected.1 || is_near)
    };
    found.iter().zip(expected.values()).find_map(|((labels, found), expected)| {
        let is_same = found.len() == expected.len() && found.iter().zip(expected).all(is_same);
        (!is_same).then(|| {
            format!(
                "{labels}: {:?}, not {:?}",
                &found[..found.len().min(3)],
                &expected[..expected.len().min(3)]
            )
        })
    })
}
