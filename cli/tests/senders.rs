//! Unmodified log shippers configured for Loki or Elasticsearch. `xtask/scripts/test-tools.sh` installs them.
//! The requests of other shippers are replayed from the directory `senders`.

use crate::grafana::loki_request;
use crate::support::{Process, Server, command, post, rows, text, tool, wait_until};
use serde_json::{Value, json};
use siltstone_proto::v1::Order;
use std::collections::BTreeSet;
use std::path::Path;

const TOKEN: &str = "sender-sender-sender";

/// A program that logs through the package `python-logging-loki`.
const PYTHON_PROGRAM: &str = r#"
import logging, sys
import logging_loki
log = logging.getLogger("orders")
log.setLevel(logging.INFO)
log.addHandler(logging_loki.LokiHandler(url=sys.argv[1], tags={"namespace": "shop", "app": "web"}, auth=("anybody", sys.argv[2]), version="1"))
log.info("order 17 paid in \u20ac")
log.error("order 18 failed\n\tat checkout", extra={"tags": {"region": "eu"}})
"#;

/// A program that writes with the official Elasticsearch client, twice, and prints the results.
const ELASTICSEARCH_PROGRAM: &str = r#"
import sys
from elasticsearch import AuthenticationException, Elasticsearch, helpers
def client(password):
    return Elasticsearch(sys.argv[1], basic_auth=("anybody", password), http_compress=True)
def order(number, namespace):
    return {"_id": number, "message": f"ERROR order {number} failed", "kubernetes": {"namespace": namespace, "pod": {"name": "web-1"}}}
es = client(sys.argv[2])
assert es.ping() and es.info()["version"]["number"] and es.cluster.health()["status"] == "green" and es.indices.exists(index="orders")
assert es.indices.put_index_template(name="orders", index_patterns=["orders*"])["acknowledged"]
for _ in range(2):
    stored, errors = helpers.bulk(es, [order(1, "shop"), order(2, "Not Valid"), order(3, "shop")], index="orders", raise_on_error=False)
    print(stored, *[(error["index"]["_id"], error["index"]["status"], error["index"]["error"]["type"]) for error in errors])
try:
    helpers.bulk(client("wrong"), [order(4, "shop")], index="orders")
except AuthenticationException as error:
    print(error.status_code)
"#;

fn server(folder: &Path) -> Server {
    server_with(folder, &[])
}

fn server_with(folder: &Path, flags: &[&str]) -> Server {
    let tokens = folder.join("tokens.json");
    std::fs::write(
        &tokens,
        json!([{"token": TOKEN, "principal": "agent", "read": ["*"], "write": ["*"]}]).to_string(),
    )
    .unwrap();
    Server::start(&folder.join("data"), &[&["--tokens", tokens.to_str().unwrap()], flags].concat())
}

/// Returns the distinct lines of the last hour, ignoring sender retries.
fn lines(server: &Server, query: &str) -> BTreeSet<String> {
    let (status, response) = loki_request(
        server,
        "query_range",
        &format!("authorization: Bearer {TOKEN}\r\n"),
        &[("query", query), ("limit", "5000")],
    );
    assert_eq!(status, 200, "{query}: {response}");
    let response: Value = serde_json::from_str(&response).unwrap();
    let values = response["data"]["result"]
        .as_array()
        .unwrap()
        .iter()
        .flat_map(|stream| stream["values"].as_array().unwrap());
    values.map(|value| value[1].as_str().unwrap().to_owned()).collect()
}

#[test]
fn a_push_client_logs_with_its_token_as_the_password() {
    let folder = tempfile::tempdir().unwrap();
    let server = server(folder.path());
    let complaints = |password: &str| {
        let mut python = command(tool("loki-client/bin/python"));
        python.args(["-c", PYTHON_PROGRAM, &format!("http://{}/loki/api/v1/push", server.http), password]);
        let output = python.output().expect("xtask/scripts/test-tools.sh has installed the client");
        assert!(output.status.success(), "{}", text(&output.stderr));
        text(&output.stderr)
    };
    assert!(complaints("wrong").contains("status code: 401"));
    assert_eq!(lines(&server, r#"{app="web"}"#), [].into());
    assert!(!complaints(TOKEN).contains("Logging error"));
    assert_eq!(
        lines(&server, r#"{namespace="shop", logger="orders"} | detected_level="info""#),
        ["order 17 paid in €".to_owned()].into()
    );
    assert_eq!(
        lines(&server, r#"{service_name="web", region="eu", severity="error"}"#),
        ["order 18 failed\n\tat checkout".to_owned()].into()
    );
}

#[test]
#[ignore = "needs tools/otelcol"]
fn the_collector_sends_files_to_the_otlp_path_of_loki() {
    let program = tool("otelcol");
    let folder = tempfile::tempdir().unwrap();
    let server = server(folder.path());
    let written: Vec<String> =
        (0..300).map(|ms| json!({"level": "warn", "duration_ms": ms}).to_string()).collect();
    let (log, config) = (folder.path().join("web.log"), folder.path().join("collector.yaml"));
    std::fs::write(&log, written.join("\n") + "\n").unwrap();
    let receiver = |resource: Value| json!({"include": [log], "start_at": "beginning", "resource": resource});
    let headers = json!({"authorization": format!("Bearer {TOKEN}"), "X-Scope-OrgID": "bank"});
    let exporter = |encoding: &str| {
        json!({"endpoint": format!("http://{}/otlp", server.http),
        "encoding": encoding, "headers": headers})
    };
    // JSON is valid YAML. With its own metrics disabled, the collector opens no port.
    let settings = json!({
        "receivers": {
            "file_log/pod": receiver(json!({"k8s.namespace.name": "shop", "k8s.deployment.name": "web"})),
            "file_log/host": receiver(json!({"service.name": "ledger"})),
        },
        "exporters": {"otlp_http/proto": exporter("proto"), "otlp_http/json": exporter("json")},
        "service": {
            "telemetry": {"metrics": {"level": "none"}, "logs": {"level": "warn"}},
            "pipelines": {
                "logs/pod": {"receivers": ["file_log/pod"], "exporters": ["otlp_http/proto"]},
                "logs/host": {"receivers": ["file_log/host"], "exporters": ["otlp_http/json"]},
            },
        },
    });
    std::fs::write(&config, settings.to_string()).unwrap();
    let mut collector = Process::spawn(command(program).arg("--config").arg(&config));
    // The tenant is the default namespace for records that have none.
    for selector in
        [r#"{namespace="shop", deployment="web"}"#, r#"{namespace="bank", service_name="ledger"}"#]
    {
        wait_until(selector, || {
            assert_eq!(collector.status(), None, "the collector has ended");
            lines(&server, selector) == written.iter().cloned().collect()
        });
        let slow = format!(
            r#"{selector} | log_file_name="web.log" | detected_level="warn" | json | duration_ms >= 298"#
        );
        assert_eq!(lines(&server, &slow), written[298..].iter().cloned().collect());
    }
    // The records with a namespace keep their tenant.
    for (tenant, expected) in [("bank", json!(["bank", "shop"])), ("shop", json!([]))] {
        let (_, found) = loki_request(
            &server,
            "label/namespace/values",
            &format!("authorization: Bearer {TOKEN}\r\nx-scope-orgid: {tenant}\r\n"),
            &[],
        );
        assert_eq!(serde_json::from_str::<Value>(&found).unwrap()["data"], expected);
    }
}

#[test]
fn the_elasticsearch_client_gets_a_result_for_each_document_and_can_repeat_them() {
    let folder = tempfile::tempdir().unwrap();
    let server = server(folder.path());
    let mut python = command(tool("elasticsearch-client/bin/python"));
    python.args(["-c", ELASTICSEARCH_PROGRAM, &format!("http://{}", server.http), TOKEN]);
    let output = python.output().expect("xtask/scripts/test-tools.sh has installed the client");
    assert_eq!(
        text(&output.stdout),
        "2 ('2', 400, 'invalid_namespace')\n0 ('1', 409, 'version_conflict_engine_exception') \
         ('2', 400, 'invalid_namespace') ('3', 409, 'version_conflict_engine_exception')\n401\n",
        "{}",
        text(&output.stderr)
    );
    let found = lines(
        &server,
        r#"{namespace="shop", pod="web-1"} | detected_level="error" | elasticsearch_index="orders""#,
    );
    assert_eq!(found, ["ERROR order 1 failed", "ERROR order 3 failed"].map(str::to_owned).into());
    assert!(server.ok(&["count", "-n", "shop", "-o", "json", "--token", TOKEN]).contains(r#""count":2"#));
}

#[test]
#[ignore = "needs tools/rsyslog"]
fn rsyslog_sends_a_file_with_the_configuration_of_the_guide() {
    let (program, libraries) = (tool("rsyslog/usr/sbin/rsyslogd"), tool("rsyslog/libraries"));
    let folder = tempfile::tempdir().unwrap();
    let server = server_with(folder.path(), &["--default-namespace", "nodes"]);
    let (log, config) = (folder.path().join("kernel.log"), folder.path().join("rsyslog.conf"));
    let written: BTreeSet<String> =
        (0..200).map(|number| format!("disk \"sd{number}\" is failing")).collect();
    std::fs::write(&log, written.iter().map(|line| format!("{line}\n")).collect::<String>()).unwrap();
    let guide = include_str!("../../docs/guides/shippers.md");
    let output = guide.split("```").find(|block| block.contains("omelasticsearch")).unwrap();
    let output = output
        .replace("https://logs.example:7071", &format!("http://{}", server.http))
        .replace("TOKEN", TOKEN);
    let input = format!(
        r#"global(workDirectory={:?}) module(load="imfile") input(type="imfile" file={log:?} tag="kernel" severity="err")"#,
        folder.path()
    );
    std::fs::write(&config, input + &output).unwrap();
    let mut command = command(program);
    command
        .args(["-n", "-iNONE", "-f"])
        .arg(&config)
        .arg("-M")
        .arg(libraries.join("rsyslog"))
        .env("LD_LIBRARY_PATH", &libraries);
    let mut rsyslog = Process::spawn(&mut command);
    wait_until("the lines of rsyslog", || {
        assert_eq!(rsyslog.status(), None, "rsyslog has ended");
        lines(&server, r#"{namespace="nodes"} | service_name="kernel" | detected_level="error""#) == written
    });
}

const PLAIN_LINE: &str = r#"ERROR card "visa" declined"#;
const JSON_LINE: &str =
    r#"{"level":"info","msg":"paid","took":1.50,"trace_id":"4bf92f3577b34da6a3ce929d0e0e4736"}"#;

/// With `Merge_Log On`, Fluent Bit parses the line and adds the container runtime's time.
const MERGED_BULK_LINE: &str = concat!(
    r#"{"time":"2026-03-02T04:00:01.123456789Z","level":"info","msg":"paid","took":1.5,"#,
    r#""trace_id":"4bf92f3577b34da6a3ce929d0e0e4736"}"#,
);
const MERGED_OTLP_LINE: &str = concat!(
    r#"{"level":"info","msg":"paid","time":"2026-03-02T04:00:01.123456789Z","took":1.5,"#,
    r#""trace_id":"4bf92f3577b34da6a3ce929d0e0e4736"}"#,
);

#[tokio::test]
async fn the_requests_of_kubernetes_shippers_give_the_line_and_its_workload() {
    let bulk = ("/_bulk", "application/x-ndjson");
    let loki = ("/loki/api/v1/push", "application/json");
    let otlp = ("/v1/logs", "application/x-protobuf");
    for (file, (path, content_type), json_line) in [
        ("recorded-fluent-bit-es.ndjson", bulk, JSON_LINE),
        ("recorded-fluent-bit-es-merged.ndjson", bulk, MERGED_BULK_LINE),
        ("recorded-fluent-bit-loki.json", loki, JSON_LINE),
        ("recorded-fluent-bit-otlp.pb", otlp, JSON_LINE),
        ("recorded-fluent-bit-otlp-merged.pb", otlp, MERGED_OTLP_LINE),
        ("recorded-fluentd.ndjson", bulk, JSON_LINE),
        ("derived-vector.ndjson", bulk, JSON_LINE),
        ("derived-filebeat.ndjson", bulk, JSON_LINE),
        ("derived-logstash.ndjson", bulk, JSON_LINE),
    ] {
        let directory = tempfile::tempdir().unwrap();
        let server = Server::start(&directory.path().join("data"), &["--default-namespace", "nodes"]);
        let fixture = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/senders").join(file);
        let header = format!("content-type: {content_type}\r\n");
        let (status, response) = post(server.http, path, &header, &std::fs::read(fixture).unwrap());
        // A shipper would retry or drop the records after any other response.
        let response = text(&response);
        assert!(matches!(status, 200 | 204), "{file}: {status} {response}");
        assert!(!response.contains(r#""errors":true"#), "{file}: {response}");

        let (mut search, shop) = (server.search().await, ["shop".to_owned()]);
        let found = rows(&mut search, &shop, "*", Order::Oldest).await;
        let bodies: Vec<String> = found.iter().map(|row| text(&row.body)).collect();
        assert_eq!(bodies, [PLAIN_LINE, json_line], "{file}");
        for row in &found {
            assert_eq!(
                [&row.namespace, &row.deployment, &row.pod, &row.container],
                ["shop", "web", "web-7d9f8b6c5-x2x9k", "app"],
                "{file}"
            );
        }
        let trace = "trace_id:4bf92f3577b34da6a3ce929d0e0e4736";
        assert_eq!(rows(&mut search, &shop, trace, Order::Oldest).await.len(), 1, "{file}");
        if file.contains("fluent-bit") {
            let kubelet = rows(&mut search, &["nodes".to_owned()], "MESSAGE:ready", Order::Oldest).await;
            assert_eq!(kubelet.len(), 1, "{file}");
        }
    }
}
