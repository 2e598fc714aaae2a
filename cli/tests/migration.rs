//! What a user who switches from Loki or Elasticsearch relies on: tenants, repeated pushes, the bulk API and
//! alert rules.

use crate::grafana::{encoded, loki_request, push};
use crate::support::indexers::Indexers;
use crate::support::{Server, WAIT_TIMEOUT, cli_with, get, post, send, settle, text, wait_until};
use serde_json::{Value, json};
use siltstone_core::{Clock, SystemClock};
use std::io::{Read, Write};
use tokio_stream::StreamExt;
use tokio_tungstenite::tungstenite::client::IntoClientRequest;

const ROOT: &str = "root-root-root-root";
const READER: &str = "reader-reader-reader";
const ALL: &str = r#"{job=~".+"}"#;
const NDJSON: &str = "content-type: application/x-ndjson\r\n";

fn head(token: &str, tenant: &str) -> String {
    format!("authorization: Bearer {token}\r\nx-scope-orgid: {tenant}\r\n")
}

fn stream(namespace: &str, job: &str, line: &str) -> Value {
    json!([{"stream": {"namespace": namespace, "job": job},
        "values": [[(SystemClock.now_ns() - 1_000_000_000).to_string(), line]]}])
}

/// Returns the sorted lines of a query, or its status.
fn lines(server: &Server, head: &str, query: &str) -> Result<Vec<String>, u16> {
    let (status, response) = loki_request(server, "query_range", head, &[("query", query)]);
    let response: Value = serde_json::from_str(&response).map_err(|_| status)?;
    let values = response["data"]["result"]
        .as_array()
        .unwrap()
        .iter()
        .flat_map(|stream| stream["values"].as_array().unwrap());
    let mut lines: Vec<String> = values.map(|value| value[1].as_str().unwrap().to_owned()).collect();
    lines.sort();
    Ok(lines)
}

/// The group raises the version by itself. Until then, it rejects entries with ids.
fn wait_for_storage_version_2(server: &Server) {
    let probe = "{\"index\":{\"_id\":\"1\"}}\n{\"kubernetes\":{\"namespace\":\"probe\"}}\n";
    wait_until("storage version 2", || {
        text(&post(server.http, "/_bulk", NDJSON, probe.as_bytes()).1).contains(r#""errors":false"#)
    });
}

/// Starts a server on which two tenants share the namespace `shop`. The reader can read only that.
fn with_tenants() -> (tempfile::TempDir, Server) {
    let data = tempfile::tempdir().unwrap();
    let tokens = json!([
        {"token": ROOT, "principal": "root", "read": ["*"], "write": ["*"], "administer": ["*"],
            "delete": ["*"]},
        {"token": READER, "principal": "ann", "read": ["shop"], "administer": ["shop"], "delete": ["shop"]},
    ]);
    let path = data.path().join("tokens.json");
    std::fs::write(&path, tokens.to_string()).unwrap();
    let server = Server::start(
        &data.path().join("data"),
        &["--tokens", path.to_str().unwrap(), "--merge-tenants", "--flush-interval-ms", "10"],
    );
    for (tenant, namespace, job, line) in [
        ("east", "shop", "own", "own=shop"),
        ("east", "bank", "own", "own=bank"),
        ("east", "", "own", "own=node"),
        ("west", "shop", "foreign", "foreign=1 __loki_tenant__=east"),
        ("west", "east", "foreign", "foreign=2"),
        ("north", "bank", "foreign", "foreign=3"),
        ("", "shop", "foreign", r#"{"foreign":4,"__loki_tenant__":"east"}"#),
    ] {
        assert_eq!(push(&server, &head(ROOT, tenant), &stream(namespace, job, line)), (204, String::new()));
    }
    (data, server)
}

#[tokio::test(flavor = "multi_thread")]
async fn every_query_route_shows_only_the_entries_of_the_tenant() {
    let (_data, server) = with_tenants();
    let (count, east) = (format!("sum by (job) (count_over_time({ALL}[1h]))"), head(ROOT, "east"));
    for is_sealed in [false, true] {
        if is_sealed {
            let mut request = tonic::Request::new(siltstone_proto::v1::SettleRequest {});
            request.metadata_mut().insert("authorization", format!("Bearer {ROOT}").parse().unwrap());
            let mut admin =
                siltstone_proto::v1::admin_client::AdminClient::connect(format!("http://{}", server.grpc))
                    .await
                    .unwrap();
            admin.settle(request).await.unwrap();
        }
        assert_eq!(lines(&server, &east, ALL).unwrap(), ["own=bank", "own=node", "own=shop"]);
        assert_eq!(lines(&server, &east, r#"{namespace="east"}"#).unwrap(), ["own=node"]);
        assert_eq!(
            lines(&server, &head(ROOT, "shop|north"), ALL).unwrap(),
            ["foreign=3", r#"{"foreign":4,"__loki_tenant__":"east"}"#]
        );
        for (endpoint, query) in [
            ("query", count.as_str()),
            ("query_range", &count),
            ("query", &format!("sum by (job) (bytes_over_time({ALL} | logfmt | __error__=\"\" [1h]))")),
            ("label/job/values", ""),
            ("series", ""),
            ("index/volume", ALL),
            ("index/volume_range", ALL),
            ("patterns", ALL),
            ("detected_fields", ALL),
        ] {
            let found =
                |head: &str| loki_request(&server, endpoint, head, &[("query", query), ("step", "1")]).1;
            let (own, all) = (found(&east), found(&head(ROOT, "")));
            assert!(
                own.contains("own")
                    && !own.contains("foreign")
                    && !own.contains("tenant")
                    && all.contains("foreign"),
                "{endpoint} {query}: {own}"
            );
        }
        let json = |endpoint| {
            serde_json::from_str::<Value>(&loki_request(&server, endpoint, &east, &[("query", ALL)]).1)
                .unwrap()
        };
        assert_eq!(json("index/stats")["entries"], 3);
        assert!(
            json("detected_labels")["detectedLabels"]
                .as_array()
                .unwrap()
                .contains(&json!({"label": "job", "cardinality": 1}))
        );
    }
    // Permissions are by namespace. A tenant without readable entries is rejected, whether or not it exists.
    assert_eq!(lines(&server, &head(READER, "east"), ALL).unwrap(), ["own=shop"]);
    assert_eq!(lines(&server, &head(READER, "east"), r#"{namespace="bank"}"#), Ok(Vec::new()));
    assert_eq!(
        ["north", "bank", "nowhere"].map(|tenant| lines(&server, &head(READER, tenant), ALL)),
        [Err(403), Err(403), Err(403)]
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn a_tail_and_a_delete_apply_only_to_the_entries_of_the_tenant() {
    let (_data, server) = with_tenants();
    let mut request = format!("ws://{}/loki/api/v1/tail?query={}", server.http, encoded(ALL))
        .into_client_request()
        .unwrap();
    request.headers_mut().insert("authorization", format!("Bearer {READER}").parse().unwrap());
    request.headers_mut().insert("x-scope-orgid", "east".parse().unwrap());
    let (socket, _) =
        tokio_tungstenite::client_async(request, tokio::net::TcpStream::connect(server.http).await.unwrap())
            .await
            .unwrap();
    let mut frames = socket.map(Result::unwrap).filter(|message| message.is_text());
    for wanted in ["own=shop", "own=later"] {
        let frame = tokio::time::timeout(WAIT_TIMEOUT, frames.next()).await.unwrap().unwrap().to_string();
        assert!(
            frame.contains(wanted) && !frame.contains("foreign") && !frame.contains("own=bank"),
            "{frame}"
        );
        if wanted == "own=shop" {
            assert_eq!(push(&server, &head(ROOT, "west"), &stream("shop", "foreign", "foreign=5")).0, 204);
            assert_eq!(push(&server, &head(ROOT, "east"), &stream("shop", "own", "own=later")).0, 204);
        }
    }
    let delete = |token, query| {
        send(
            server.http,
            "POST",
            &format!("/loki/api/v1/delete?start=0000000001&query={}", encoded(query)),
            &head(token, "east"),
            b"",
        )
        .0
    };
    let remaining = || {
        (
            lines(&server, &head(ROOT, "east"), ALL).unwrap().len(),
            lines(&server, &head(ROOT, ""), ALL).unwrap().len(),
        )
    };
    assert_eq!((delete(READER, r#"{namespace="bank"}"#), remaining()), (403, (4, 9)));
    assert_eq!((delete(READER, r#"{namespace="shop"}"#), remaining()), (204, (2, 7)));
    assert_eq!((delete(ROOT, ALL), remaining()), (204, (0, 5)));
}

#[test]
fn a_second_tenant_is_rejected_until_tenants_are_merged() {
    let data = tempfile::tempdir().unwrap();
    let server = Server::start(data.path(), &["--flush-interval-ms", "10"]);
    let (eu, us) = ("x-scope-orgid: eu\r\n", "x-scope-orgid: us\r\n");
    assert_eq!(push(&server, eu, &stream("default", "web", "eu")).0, 204);
    server.kill();

    let server = Server::start(data.path(), &["--flush-interval-ms", "10"]);
    let second = stream("default", "web", "us");
    let (status, message) = push(&server, us, &second);
    assert!(status == 503 && message.contains("--merge-tenants"), "{status} {message}");
    assert_eq!(push(&server, us, &json!([second[0], stream("shop", "web", "own")[0]])).0, 400);
    let document = b"{\"create\":{}}\n{\"kubernetes\":{\"namespace\":\"default\"}}\n";
    assert_eq!(post(server.http, "/_bulk", &format!("{NDJSON}{us}"), document).0, 503);
    assert_eq!(push(&server, "", &stream("default", "web", "no tenant")).0, 204);
    assert_eq!(lines(&server, "", ALL).unwrap(), ["eu", "no tenant", "own"]);
    server.kill();

    let server = Server::start(data.path(), &["--merge-tenants"]);
    assert_eq!(push(&server, us, &second).0, 204);
}

#[test]
fn only_index_with_permission_to_delete_replaces_a_document() {
    const WRITER: &str = "writer-writer-writer";
    let data = tempfile::tempdir().unwrap();
    let tokens = json!([
        {"token": ROOT, "principal": "root", "read": ["*"], "write": ["*"], "delete": ["*"]},
        {"token": WRITER, "principal": "agent", "write": ["*"]},
    ]);
    let path = data.path().join("tokens.json");
    std::fs::write(&path, tokens.to_string()).unwrap();
    let server = Server::start(&data.path().join("data"), &["--tokens", path.to_str().unwrap()]);
    let bulk = |token: &str, actions: &[(&str, u32, &str)]| {
        let action = |(action, id, line): &(&str, u32, &str)| {
            let document = json!({"message": line, "kubernetes": {"namespace": "shop"}});
            format!("{}\n{document}\n", json!({*action: {"_id": id}}))
        };
        let (head, body) =
            (NDJSON.to_owned() + &head(token, ""), String::from_iter(actions.iter().map(action)));
        let response: Value =
            serde_json::from_slice(&post(server.http, "/_bulk", &head, body.as_bytes()).1).unwrap();
        let status =
            |(at, (action, ..)): (usize, &(&str, _, _))| response["items"][at][*action]["status"].clone();
        Value::from_iter(actions.iter().enumerate().map(status))
    };
    let stored = || lines(&server, &head(ROOT, ""), r#"{namespace="shop"}"#).unwrap();
    wait_until("storage version 2", || bulk(WRITER, &[("create", 1, "first")]) == json!([201]));
    let actions = [("create", 1, "a"), ("index", 1, "b"), ("index", 2, "second"), ("create", 2, "c")];
    assert_eq!(bulk(WRITER, &actions), json!([409, 409, 201, 409]));
    assert_eq!(bulk(ROOT, &[("create", 1, "d")]), json!([409]));
    assert_eq!(stored(), ["first", "second"]);
    assert_eq!(bulk(ROOT, &[("index", 1, "replaced")]), json!([201]));
    assert_eq!(stored(), ["replaced", "second"]);
}

#[test]
fn a_booking_date_or_a_distant_timestamp_yields_to_the_arrival() {
    let data = tempfile::tempdir().unwrap();
    let server = Server::start(data.path(), &["--default-namespace", "shop"]);
    let body = concat!(
        "{\"create\":{}}\n{\"msg\":\"booked\",\"date\":\"2020-03-02\"}\n",
        "{\"create\":{}}\n{\"message\":\"ahead\",\"@timestamp\":\"2100-01-01T00:00:00Z\"}\n",
    );
    assert!(text(&post(server.http, "/_bulk", NDJSON, body.as_bytes()).1).contains(r#""errors":false"#));
    assert_eq!(lines(&server, "", r#"{namespace="shop"}"#).unwrap().len(), 2, "both are in the last hour");
    let stated = r#"{namespace="shop"} | time_unix_nano="4102444800000000000""#;
    assert_eq!(lines(&server, "", stated).unwrap(), ["ahead"]);
}

#[test]
fn options_separate_tenants_and_accept_records_without_a_namespace() {
    let data = tempfile::tempdir().unwrap();
    let server = Server::start(
        data.path(),
        &["--tenant-namespaces", "--default-namespace", "nodes", "--flush-interval-ms", "10"],
    );
    let tenant = |name: &str| format!("x-scope-orgid: {name}\r\n");
    for (name, namespace, line) in [
        ("east", "shop", "a"),
        ("west", "shop", "b"),
        ("", "", "c"),
        ("Team_A", "", "d"),
        ("", "AWS/EC2", "e"),
    ] {
        assert_eq!(push(&server, &tenant(name), &stream(namespace, "agent", line)).0, 204);
    }
    assert_eq!(lines(&server, "", r#"{namespace="east/shop"}"#).unwrap(), ["a"]);
    assert_eq!(lines(&server, &tenant("west"), ALL).unwrap(), ["b"]);
    assert_eq!(lines(&server, "", r#"{namespace="nodes"}"#).unwrap(), ["c", "d", "e"]);
    assert_eq!(lines(&server, &tenant("Team_A"), ALL).unwrap(), ["d"]);

    // The first push API, with a time in milliseconds on the current one.
    let now_ns = SystemClock.now_ns() - 1_000_000_000;
    let time = jiff::Timestamp::from_nanosecond(now_ns.into()).unwrap().to_string();
    let legacy = json!({"streams": [{"labels": r#"{job="old"}"#, "entries": [{"ts": time, "line": "f"}]}]});
    assert_eq!(
        post(
            server.http,
            "/api/prom/push",
            "content-type: application/json\r\n",
            legacy.to_string().as_bytes()
        )
        .0,
        204
    );
    assert_eq!(
        push(
            &server,
            "",
            &json!([{"stream": {"job": "old"}, "values": [[(now_ns / 1_000_000).to_string(), "g"]]}])
        )
        .0,
        204
    );
    assert_eq!(lines(&server, "", r#"{job="old"}"#).unwrap(), ["f", "g"]);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_repeated_push_is_stored_once_whichever_indexer_gets_it() {
    let mut indexers = Indexers::start(2, &["--flush-interval-ms", "10"]);
    [0, 1].into_iter().for_each(|number| wait_for_storage_version_2(&indexers[number]));
    let streams = json!([
        stream("shop", "web", "twice")[0],
        stream("shop", "web", "twice")[0],
        stream("bank", "web", "once")[0]
    ]);
    let deliver =
        |server: &Server, head: &str| wait_until("a push", || push(server, head, &streams).0 == 204);
    std::thread::scope(|scope| {
        [0, 1, 0, 1]
            .map(|number| &indexers[number])
            .into_iter()
            .for_each(|server| drop(scope.spawn(|| deliver(server, ""))))
    });
    settle(&indexers[0]).await;
    indexers.kill(0);
    deliver(&indexers[1], "");
    assert_eq!(lines(&indexers[1], "", ALL).unwrap(), ["once", "twice", "twice"]);
    deliver(&indexers[1], "x-scope-orgid: other\r\n");
    assert_eq!(lines(&indexers[1], "", ALL).unwrap().len(), 6, "another tenant's push is no repeat");
}

#[test]
fn a_repeat_of_a_partly_rejected_push_adds_the_rejected_lines() {
    let data = tempfile::tempdir().unwrap();
    let server = Server::start(data.path(), &["--flush-interval-ms", "10"]);
    wait_for_storage_version_2(&server);
    let old_ns = (SystemClock.now_ns() - 7_200_000_000_000).to_string();
    let old = |namespace: &str, line: &str| json!({"stream": {"namespace": namespace, "job": "web"}, "values": [[old_ns, line]]});
    let found = |line: &str| {
        let (_, response) = loki_request(&server, "query_range", "", &[("query", ALL), ("since", "3h")]);
        response.matches(line).count()
    };
    let other_namespace = json!([stream("shop", "web", "line-a")[0], old("bank", "line-b")]);
    let same_namespace = json!([stream("bank", "web", "line-c")[0], old("bank", "line-d")]);
    assert_eq!(push(&server, "", &stream("bank", "web", "creates the namespace")).0, 204);
    for (retention, status) in [("1h", 400), ("forever", 204)] {
        server.ok(&["retention", retention, "-n", "bank", "--yes"]);
        assert_eq!(
            [&other_namespace, &same_namespace].map(|streams| push(&server, "", streams).0),
            [status; 2]
        );
    }
    assert_eq!(["line-a", "line-b", "line-d"].map(found), [1; 3]);
}

#[test]
fn a_tenant_cannot_be_imitated_and_has_its_own_document_ids() {
    let data = tempfile::tempdir().unwrap();
    let server = Server::start(&data.path().join("data"), &["--merge-tenants", "--flush-interval-ms", "10"]);
    wait_for_storage_version_2(&server);
    let tenant = |name: &str| format!("x-scope-orgid: {name}\r\n");
    for name in ["east", "east", "west"] {
        let body = format!(
            "{{\"index\":{{\"_id\":\"1\"}}}}\n{}\n",
            json!({"message": name, "kubernetes": {"namespace": "shop"}})
        );
        assert_eq!(
            post(server.http, "/logs/_bulk", &format!("{NDJSON}{}", tenant(name)), body.as_bytes()).0,
            200
        );
    }
    assert_eq!(push(&server, &tenant(r#"["east"]"#), &stream("shop", "web", "array")).0, 400);
    let (path, time_ms) = (data.path().join("app.json"), SystemClock.now_ns() / 1_000_000 - 1_000);
    std::fs::write(
        &path,
        format!("{}\n", json!({"time": time_ms, "msg": "imported", "__loki_tenant__": "east"})),
    )
    .unwrap();
    server.ok(&["import", path.to_str().unwrap(), "-n", "shop"]);
    let found =
        ["east", "west", "shop"].map(|name| lines(&server, &tenant(name), r#"{namespace="shop"}"#).unwrap());
    assert_eq!(found, [["east"], ["west"], ["imported"]]);
}

/// Sends a request and returns the response with its headers.
fn exchange(server: &Server, line: &str, head: &str, body: &str) -> String {
    let (mut stream, mut response) = (std::net::TcpStream::connect(server.http).unwrap(), String::new());
    write!(
        stream,
        "{line} HTTP/1.1\r\nhost: localhost\r\nconnection: close\r\ncontent-length: {}\r\n{head}\r\n{body}",
        body.len()
    )
    .unwrap();
    stream.read_to_string(&mut response).unwrap();
    response
}

#[test]
fn elasticsearch_clients_and_browsers_share_the_port() {
    let data = tempfile::tempdir().unwrap();
    let server = Server::start(data.path(), &[]);
    wait_for_storage_version_2(&server);
    for client in ["accept: application/json", "content-type: application/json", "user-agent: Vector/0.50.0"]
    {
        let response = exchange(&server, "GET /", &format!("{client}\r\n"), "");
        assert!(
            response.contains("x-elastic-product: Elasticsearch") && response.contains(r#""number":"8."#),
            "{response}"
        );
    }
    let browser = "accept: text/html,application/json\r\nuser-agent: Heartbeat Browser\r\n";
    assert!(
        [get(server.http, "/"), exchange(&server, "GET /", browser, "")]
            .iter()
            .all(|page| page.contains("content-type: text/html"))
    );

    let document = |line: &str| {
        format!(
            "{{\"index\":{{\"_id\":\"1\"}}}}\n{}\n",
            json!({"message": line, "kubernetes": {"namespace": "shop"}})
        )
    };
    for (index, line) in [("web", "first"), ("web", "second"), ("api", "other index")] {
        let response =
            exchange(&server, &format!("PUT /{index}/_bulk?refresh=true"), NDJSON, &document(line));
        assert!(
            response
                .contains(&format!(r#""errors":false,"items":[{{"index":{{"_index":"{index}","_id":"1""#)),
            "{response}"
        );
    }
    assert_eq!(lines(&server, "", r#"{namespace="shop"}"#).unwrap(), ["other index", "second"]);
    assert!(exchange(&server, "POST /_all/_refresh", "", "").starts_with("HTTP/1.1 200"));
    assert_eq!(
        post(server.http, "/_bulk", "content-type: text/plain\r\n", document("from a web page").as_bytes()).0,
        415
    );
    let (status, error) = post(server.http, "/_bulk", NDJSON, b"{\"message\":\"no action\"}\n");
    assert!(status == 400 && text(&error).contains("line 1"), "{}", text(&error));

    // The first request takes the whole allowance.
    server.ok(&["write-limit", "set", "namespace", "-n", "shop", "--bytes-per-s", "1"]);
    let responses =
        [(); 2].map(|()| exchange(&server, "POST /web/_bulk", NDJSON, &document(&"long ".repeat(1_000))));
    assert!(
        ["HTTP/1.1 429", "retry-after: ", "es_rejected_execution_exception"]
            .iter()
            .all(|part| responses[1].contains(part)),
        "{}",
        responses[1]
    );
}

const RULES: &str = r#"
groups:
  - name: shop
    interval: 45s
    labels: {team: web}
    rules:
      - alert: Errors
        expr: |
          sum by (job) (count_over_time({namespace="shop"} |= "refused" [5m])) > 0
        for: 1h30m
        labels: {priority: 1, owner: "{{ $labels.job }}"}
        annotations: {summary: "{{ $value }} errors in {{ $labels.job }}"}
      - alert: Errors
        expr: sum(count_over_time({namespace="shop"} |= "refused" [5m])) > 100
      - record: shop:lines:rate1m
        expr: sum(rate({namespace="shop"}[1m]))
"#;

#[test]
fn converted_rules_keep_their_queries_and_nothing_is_dropped_silently() {
    let data = tempfile::tempdir().unwrap();
    let path = data.path().join("alerts.yaml");
    let convert = |rules: &str, flags: &[&str]| {
        std::fs::write(&path, rules).unwrap();
        cli_with(
            &[&["convert-rules", path.to_str().unwrap(), "--datasource", "logs"], flags].concat(),
            None,
            None,
        )
    };
    let output = convert(RULES, &["--record-to", "metrics"]);
    let converted: Value =
        serde_json::from_slice(&output.stdout).unwrap_or_else(|_| panic!("{}", text(&output.stderr)));
    let (group, rules) = (&converted["groups"][0], &converted["groups"][0]["rules"]);
    assert_eq!(
        [&group["folder"], &group["interval"], &rules[0]["for"], &rules[1]["title"]],
        ["alerts", "50s", "5400s", "Errors (2)"]
    );
    assert_eq!(rules[0]["labels"], json!({"team": "web", "priority": "1", "owner": "{{ $$labels.job }}"}));
    assert_eq!(rules[0]["annotations"]["summary"], "{{ $values.A.Value }} errors in {{ $labels.job }}");
    assert_eq!(
        rules[2]["record"],
        json!({"metric": "shop:lines:rate1m", "from": "A", "targetDatasourceUid": "metrics"})
    );
    assert!(rules[0]["uid"] != rules[1]["uid"] && rules[0]["uid"].as_str().unwrap().len() <= 40);

    let server = Server::start(&data.path().join("data"), &[]);
    assert_eq!(push(&server, "", &stream("shop", "web", "connection refused")).0, 204);
    let series = |rule: &Value| {
        let (_, response) = loki_request(
            &server,
            "query",
            "",
            &[("query", rule["data"][0]["model"]["expr"].as_str().unwrap())],
        );
        serde_json::from_str::<Value>(&response).unwrap()["data"]["result"].as_array().unwrap().len()
    };
    assert_eq!((series(&rules[0]), series(&rules[1])), (1, 0));

    for (rules, reason) in [
        (RULES.to_owned(), "--record-to"),
        (RULES.replace("> 100", "> >"), "parse error"),
        (RULES.replace("for:", "four:"), "four"),
    ] {
        let output = convert(&rules, &[]);
        assert!(
            output.status.code() == Some(1)
                && output.stdout.is_empty()
                && text(&output.stderr).contains(reason),
            "{}",
            text(&output.stderr)
        );
    }
}
