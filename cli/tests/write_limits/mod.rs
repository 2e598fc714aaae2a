//! Write limits and storage quotas on real servers. To be independent of timing, most tests allow one entry
//! per second and send a request of many, after which the limit rejects everything for longer than the test
//! runs.

mod senders;

use crate::grafana::loki_request;
use crate::support::indexers::Indexers;
use crate::support::{Server, text, wait_until};
use serde_json::{Value, json};
use std::io::{Read, Write};
use std::net::TcpStream;

/// A long store timeout, so that a busy machine is not mistaken for a store outage.
const FLAGS: [&str; 6] =
    ["--store-answer-ms-max", "20000", "--listen-metrics", "127.0.0.1:0", "--usage-namespaces", "100"];

/// The entries that keep a limit of one per second busy.
const MANY: usize = 400;

fn words(line: &str) -> Vec<&str> {
    line.split(' ').collect()
}

/// Posts entries over OTLP/HTTP: `count` for each namespace and deployment. Returns the whole response.
fn send(server: &Server, sources: &[(&str, &str)], count: usize) -> String {
    let attribute = |key: &str, value: &str| json!({"key": key, "value": {"stringValue": value}});
    let resource = |(namespace, deployment): &(&str, &str)| {
        let attributes =
            [attribute("k8s.namespace.name", namespace), attribute("k8s.deployment.name", deployment)];
        json!({"resource": {"attributes": attributes},
            "scopeLogs": [{"logRecords": vec![json!({"body": {"stringValue": "paid"}}); count]}]})
    };
    post(
        server,
        "/v1/logs",
        &json!({"resourceLogs": sources.iter().map(resource).collect::<Vec<_>>()}).to_string(),
    )
}

fn post(server: &Server, path: &str, body: &str) -> String {
    let mut response = String::new();
    // A busy machine can cause a retryable outage.
    wait_until("a definite response", || {
        response = post_once(server, path, body);
        !response.starts_with("HTTP/1.1 503")
    });
    response
}

fn post_once(server: &Server, path: &str, body: &str) -> String {
    let (mut stream, mut response) = (TcpStream::connect(server.http).unwrap(), String::new());
    let head = format!(
        "host: localhost\r\nconnection: close\r\ncontent-type: application/json\r\ncontent-length: {}",
        body.len()
    );
    write!(stream, "POST {path} HTTP/1.1\r\n{head}\r\n\r\n{body}").unwrap();
    stream.read_to_string(&mut response).unwrap();
    response.replace("\\\"", "\"")
}

/// Whether a request is stored. Otherwise, it must be rejected by a limit whose description contains `limit`.
#[track_caller]
fn passes(server: &Server, source: (&str, &str), limit: &str) -> bool {
    let response = send(server, &[source], MANY);
    let is_stored = response.starts_with("HTTP/1.1 200") && !response.contains("rejected");
    assert!(is_stored || response.starts_with("HTTP/1.1 429") && response.contains(limit), "{response}");
    is_stored
}

fn count(server: &Server, namespace: &str) -> usize {
    serde_json::from_str::<Value>(&server.ok(&["count", "-n", namespace, "-o", "json"])).unwrap()["count"]
        .as_u64()
        .unwrap() as usize
}

/// The entries of a namespace that the status lists as rejected for `reason`.
fn dropped(server: &Server, reason: &str, namespace: &str) -> usize {
    let status: Value = serde_json::from_str(&server.ok(&words("status -o json"))).unwrap();
    let listed = status["refused"].as_array().unwrap().iter();
    listed
        .filter(|listed| listed["reason"] == reason && listed["namespace"] == namespace)
        .map(|listed| listed["entries"].as_u64().unwrap() as usize)
        .sum()
}

fn metric(server: &Server, sample: &str) -> f64 {
    let page = server.metrics();
    page.lines()
        .find_map(|line| line.strip_prefix(&format!("siltstone_indexer_{sample} ")))
        .map_or(0.0, |value| value.parse().unwrap())
}

fn rejections(server: &Server, level: &str, target: &str) -> f64 {
    metric(server, &format!("write_limit_rejections_total{{level=\"{level}\",target=\"{target}\"}}"))
}

#[test]
fn limit_rejects_its_namespace_retryably_without_affecting_others() {
    let dir = tempfile::tempdir().unwrap();
    let server = Server::start(dir.path(), &FLAGS);
    let run = |line: &str| server.ok(&words(line));
    run("write-limit set namespace --entries-per-s 1");
    run("write-limit set namespace -n bank --entries-per-s 1000000 --bytes-per-s 1GiB --policy reject");
    assert!(passes(&server, ("shop", "web"), ""), "an oversized request passes");

    let push =
        json!({"streams": [{"stream": {"namespace": "shop"}, "values": [["1766574000000000000", "paid"]]}]});
    let bulk = format!(
        "{}\n{}\n",
        json!({"create": {}}),
        json!({"message": "paid", "kubernetes": {"namespace": "shop"}})
    );
    let otlp = send(&server, &[("shop", "web")], 1);
    for response in
        [otlp, post(&server, "/loki/api/v1/push", &push.to_string()), post(&server, "/logs/_bulk", &bulk)]
    {
        let parts = [
            "HTTP/1.1 429",
            "retry-after: 30\r\n",
            "namespace limit of \"shop\" is 1 entries/s",
            "current rate is",
            "retry after 30000 ms",
        ];
        assert!(parts.iter().all(|part| response.contains(part)), "{response}");
    }
    assert!(
        passes(&server, ("bank", "web"), "") && passes(&server, ("bank", "web"), ""),
        "its own limit replaces the default"
    );
    assert_eq!(
        (count(&server, "shop"), count(&server, "bank"), rejections(&server, "namespace", "shop")),
        (MANY, 2 * MANY, 3.0)
    );
    run("write-limit set namespace -n shop --bytes-per-s 1");
    assert!(passes(&server, ("shop", "web"), "") && !passes(&server, ("shop", "web"), "is 1 bytes/s"));

    run("write-limit set storage -n bank --bytes 10");
    assert!(!passes(&server, ("bank", "web"), "storage quota of \"bank\" is 10 bytes"));
    assert!(metric(&server, "storage_quota_ratio{target=\"bank\"}") > 1.0);
    let listed: Value = serde_json::from_str(&run("write-limit list -o json")).unwrap();
    assert_eq!(listed["limits"].as_array().unwrap().len(), 4);
    assert!(
        listed["limits"][1]["bytes_per_s"] == 1 << 30
            && listed["limits"][3]["stored_bytes"].as_u64() > Some(10),
        "{listed}"
    );
    assert!(
        run("write-limit list").lines().any(|line| line
            .split_whitespace()
            .eq(words("namespace bank - cluster 1000000 1GiB reject - -")))
    );

    tokio::runtime::Runtime::new().unwrap().block_on(crate::support::settle(&server));
    let status: Value = serde_json::from_str(&run("status -o json")).unwrap();
    assert!(
        status["namespaces"].as_array().unwrap().iter().all(|namespace| namespace["chunks_live"] == 0),
        "sealing is exempt: {status}"
    );
    server.kill();

    let server = Server::start(dir.path(), &FLAGS[..4]);
    assert!(!passes(&server, ("bank", "web"), "storage quota"), "limits survive a restart");
    server.ok(&words("index create of-bank --prefix bank/web"));
    let page = server.metrics();
    assert!(
        !page.contains("bank") && metric(&server, "storage_quota_ratio{target=\"(other)\"}") > 1.0,
        "{page}"
    );
    for total in ["index_bytes{index=\"(other)\"}", "cpu_seconds_total{log_namespace=\"(other)\""] {
        assert!(page.contains(total), "no {total} in {page}");
    }
    server.ok(&words("write-limit unset storage -n bank"));
    assert!(passes(&server, ("bank", "web"), ""));
    for wrong in [
        "node -n shop --entries-per-s 1",
        "storage --entries-per-s 1",
        "shard --bytes 1",
        "shard -n Shop --entries-per-s 1",
        "node",
    ] {
        assert_eq!(server.cli(&words(&format!("write-limit set {wrong}"))).status.code(), Some(2), "{wrong}");
    }
}

fn push(server: &Server, namespaces: &[&str]) -> String {
    let stream =
        |namespace| json!({"stream": {"namespace": namespace}, "values": [["1766574000000000000", "paid"]]});
    post(
        server,
        "/loki/api/v1/push",
        &json!({"streams": Vec::from_iter(namespaces.iter().map(stream))}).to_string(),
    )
}

fn bulk(server: &Server, namespaces: &[&str]) -> String {
    let document = |namespace| {
        format!(
            "{{\"create\":{{}}}}\n{}\n",
            json!({"message": "paid", "kubernetes": {"namespace": namespace}})
        )
    };
    post(server, "/logs/_bulk", &String::from_iter(namespaces.iter().map(document)))
}

/// The standard error of a count, which has its hints.
fn hints(server: &Server, namespace: &str, query: &str) -> String {
    text(&server.cli(&["count", "-n", namespace, query]).stderr)
}

#[test]
fn a_shared_request_is_stored_as_debt_in_every_protocol() {
    let dir = tempfile::tempdir().unwrap();
    let server = Server::start(dir.path(), &FLAGS);
    for (name, policy) in [("slow", "retry"), ("strict", "reject")] {
        server
            .ok(&words(&format!("write-limit set namespace -n {name} --entries-per-s 1 --policy {policy}")));
        for _ in 0..2 {
            let otlp = send(&server, &[(name, "web"), ("shop", "web")], MANY);
            assert!(otlp.starts_with("HTTP/1.1 200") && !otlp.contains("rejected"), "{otlp}");
        }
        let (loki, bulk) = (push(&server, &[name, "shop"]), bulk(&server, &[name, "shop"]));
        assert!(loki.starts_with("HTTP/1.1 204") && bulk.contains(r#""errors":false"#), "{loki} {bulk}");
        assert!(!passes(&server, (name, "web"), "namespace limit"), "its own requests pay the debt");
        assert_eq!((count(&server, name), dropped(&server, "write_limit", name)), (2 * MANY + 2, 0));
        let labels = format!("{{level=\"namespace\",target=\"{name}\"}}");
        assert!(metric(&server, &format!("write_limit_exceeded_total{labels}")) >= 3.0);
        assert_eq!(metric(&server, &format!("write_limit_held_seconds_total{labels}")), 0.0);
    }
    assert_eq!(count(&server, "shop"), 4 * MANY + 4);
}

#[test]
fn results_report_the_period_in_which_a_quota_a_sample_or_drop_discarded_entries() {
    let dir = tempfile::tempdir().unwrap();
    let server = Server::start(dir.path(), &FLAGS);
    wait_until("storage version 4", || {
        server
            .cli(&words("write-limit set namespace -n slow --entries-per-s 1 --policy drop"))
            .status
            .success()
    });
    server.ok(&words("write-limit set storage -n full --bytes 1"));
    server.ok(&words("ingest-rule create -n sampled few paid --sample 10"));
    for name in ["slow", "full", "sampled"] {
        assert!(passes(&server, (name, "web"), ""));
    }

    let otlp = send(&server, &[("slow", "web"), ("shop", "web"), ("full", "web")], 2);
    assert!(otlp.starts_with("HTTP/1.1 200") && otlp.contains(r#""rejectedLogRecords":4"#), "{otlp}");
    for response in [push(&server, &["slow"]), bulk(&server, &["slow"])] {
        assert!(response.contains("entries discarded") && !response.contains("retry"), "{response}");
    }
    assert_eq!(["shop", "slow", "full"].map(|namespace| count(&server, namespace)), [2, MANY, MANY]);
    assert_eq!((dropped(&server, "write_limit", "slow"), dropped(&server, "storage_quota", "full")), (4, 2));

    let causes = [("slow", "policy drop"), ("full", "storage quota"), ("sampled", "sampling rule")];
    let is_reported = |server: &Server, (name, cause): (&str, &str)| {
        hints(server, name, "*").contains(&format!("{cause} discarded entries of {name} between"))
    };
    wait_until("the hints", || causes.iter().all(|cause| is_reported(&server, *cause)));
    let pushed = "entries of slow between 2025-12-24T11:00:00Z and 2025-12-24T11:01:00Z";
    let query = [("query", r#"{namespace="slow"}"#), ("start", "1766570000"), ("end", "1766580000")];
    wait_until("Loki's warning", || loki_request(&server, "query_range", "", &query).1.contains(pushed));
    server.kill();

    let server = Server::start(dir.path(), &FLAGS);
    assert!(causes.iter().all(|cause| is_reported(&server, *cause)), "the periods survive a restart");
    assert!(hints(&server, "slow", "timestamp<2026-01-01").contains(pushed));
    for (name, query) in [("shop", "*"), ("full", "timestamp<2026-01-01"), ("slow", "timestamp<2025-01-01")] {
        assert!(!hints(&server, name, query).contains("discarded"), "{name} {query}");
    }
}

#[test]
fn namespace_admin_can_tighten_but_not_lift_cluster_limit() {
    let dir = tempfile::tempdir().unwrap();
    let (tokens, line) = (dir.path().join("tokens.json"), dir.path().join("line.log"));
    let token = |name: &str, of: &str| {
        json!({"token": name.repeat(4), "principal": name, "read": [of], "write": [of],
        "administer": [of]})
    };
    std::fs::write(&tokens, json!([token("root", "*"), token("shop", "shop")]).to_string()).unwrap();
    std::fs::write(&line, "paid\n").unwrap();
    let server = Server::start(&dir.path().join("data"), &["--tokens", tokens.to_str().unwrap()]);
    let run = |who: &str, line: &str| {
        let output = server.cli(&words(&format!("{line} --token {}", who.repeat(4))));
        (output.status.success(), text(&output.stdout) + &text(&output.stderr))
    };
    assert!(
        run("root", "write-limit set namespace -n shop --entries-per-s 1").0
            && run("root", "write-limit set storage -n bank --bytes 1GB").0
    );
    for denied in [
        "unset namespace -n shop",
        "unset namespace -n shop --owner cluster",
        "set namespace -n shop --owner cluster --entries-per-s 9",
        "set namespace --entries-per-s 9",
        "set node --entries-per-s 9",
        "set index --index default --entries-per-s 9",
        "set index --index bank/prose --entries-per-s 9",
        "unset storage -n bank",
    ] {
        let (is_success, output) = run("shop", &format!("write-limit {denied}"));
        assert!(!is_success && output.contains("permission denied"), "{denied}: {output}");
    }
    let (is_success, output) = run("shop", "write-limit set namespace -n shop --entries-per-s 1000000");
    assert!(
        is_success && output.contains("the cluster's namespace limit of \"shop\" also applies"),
        "{output}"
    );
    let (_, listed) = run("shop", "write-limit list");
    assert!(listed.lines().count() == 3 && !listed.contains("bank"), "{listed}");

    let load = format!(
        "load -n shop --writes {} --batch {MANY} --rate 20 --step 100ms --steps 1 --timeout 1m",
        line.display()
    );
    assert!(run("shop", &load).1.contains("is 1 entries/s (set by the cluster)"));
    assert!(
        run("root", "write-limit unset namespace -n shop").0
            && run("shop", "write-limit set namespace -n shop --entries-per-s 2").0
    );
    assert!(run("shop", &load).1.contains("is 2 entries/s (set by the namespace)"));
    assert!(run("root", "write-limit unset namespace -n shop --owner namespace").1.contains("removed"));
}

#[test]
fn limits_hold_over_three_indexers_and_forwarded_entries_count_once() {
    let mut indexers = Indexers::start(3, &FLAGS[..2]);
    let run = |line: &str| {
        indexers[0].ok(&words(line));
        let listed = indexers[0].ok(&words("write-limit list"));
        wait_until("all know the limits", || {
            (1..3).all(|number| indexers[number].ok(&words("write-limit list")) == listed)
        });
    };
    let passed = |source, limit| [0, 1, 2].map(|number| passes(&indexers[number], source, limit));
    let knows_all =
        |number: usize| indexers[number].ok(&words("status -o json")).matches("\"roles\"").count() == 3;
    wait_until("the indexers know each other", || (0..3).all(knows_all));
    assert!(post(&indexers[2], "/v1/logs", "{").starts_with("HTTP/1.1 400"));
    wait_until("a status lists another indexer's rejection", || {
        indexers[0].ok(&words("status -o json")).contains("request_malformed")
    });
    wait_until("the index is created", || {
        indexers[0].cli(&words("index create prose --prefix mail/inbox")).status.success()
    });

    run("write-limit set namespace -n shop --entries-per-s 1");
    run("write-limit set index --index prose -n mail --entries-per-s 1 --policy reject");
    assert_eq!(passed(("shop", "web"), "namespace limit of \"shop\""), [true, false, false]);
    assert_eq!(passed(("mail", "inbox"), "index limit of \"prose\""), [true, false, false]);
    assert!(passes(&indexers[1], ("mail", "web"), ""), "the index does not subscribe to it");

    run("write-limit set shard -n wide --entries-per-s 1");
    let mut shards = 0;
    wait_until("the namespace has three shards", || {
        shards += usize::from(passes(&indexers[0], ("wide", "web"), "shard limit of \"wide\""));
        shards == 3
    });
    assert_eq!(passed(("wide", "web"), "shard limit"), [false; 3]);

    // Two of the indexers forward to the third, which can still receive a request of its own.
    run("write-limit set node --entries-per-s 1");
    assert_eq!([passed(("bank", "web"), ""), passed(("bank", "web"), "node limit")], [[true; 3], [false; 3]]);
    wait_until("each accepted request is stored once", || {
        ["shop", "wide", "bank"].map(|name| count(&indexers[0], name)) == [MANY, 3 * MANY, 3 * MANY]
    });

    run("write-limit unset node");
    indexers.kill(0);
    indexers.kill(1);
    // The debts may have been lost with the coordinator, once for the fallback and once for its successor.
    assert!(
        (0..3).any(|_| !passes(&indexers[2], ("shop", "web"), "namespace limit")),
        "the last indexer still enforces the limit"
    );
}
