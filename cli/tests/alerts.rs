//! Alert rules, with a real Alertmanager.

use crate::support::indexers::Indexers;
use crate::support::{Process, Server, cli_with, command, get, text, tool, wait_until};
use serde_json::{Value, json};
use siltstone_core::{Clock, SystemClock};
use std::net::{SocketAddr, TcpListener};
use std::path::Path;
use std::process::Stdio;

const ERRORS: &str = "severity>=error | stats count() as n by deployment | where n > 1";

pub(crate) fn alertmanager(directory: &Path) -> (Process, SocketAddr) {
    let address = TcpListener::bind("127.0.0.1:0").unwrap().local_addr().unwrap();
    std::fs::write(directory.join("alertmanager.yml"), "{route: {receiver: a}, receivers: [{name: a}]}")
        .unwrap();
    let mut command = command(tool("alertmanager"));
    command
        .current_dir(directory)
        .args(["--cluster.listen-address=", &format!("--web.listen-address={address}")]);
    let process = Process::spawn(command.stderr(Stdio::null()));
    wait_until("Alertmanager is ready", || get(address, "/-/ready").contains("200 OK"));
    (process, address)
}

fn active(alertmanager: SocketAddr) -> Vec<Value> {
    let response = get(alertmanager, "/api/v2/alerts");
    serde_json::from_str(response.lines().find(|line| line.starts_with('[')).unwrap()).unwrap()
}

fn import_errors(server: &Server, namespace: &str, deployment: &str, times_s: &[i64]) {
    let lines = times_s.iter().map(|time_s| {
        let line = json!({"timestamp_ms": time_s * 1_000, "namespace": namespace, "deployment": deployment,
            "severity": "error", "body": format!("{deployment} failed")});
        format!("{line}\n")
    });
    assert!(
        cli_with(&["import", "-"], Some(server.grpc), Some(String::from_iter(lines).as_bytes()))
            .status
            .success()
    );
}

fn words<'a>(line: &'a str, last: &'a str) -> Vec<&'a str> {
    line.split(' ').chain([last]).collect()
}

#[test]
#[ignore = "needs tools/alertmanager"]
fn an_alert_outlives_its_evaluator_and_resolves_with_its_row() {
    let directory = tempfile::tempdir().unwrap();
    let (destination, address) = alertmanager(directory.path());
    let mut indexers = Indexers::start(2, &["--alertmanager", &format!("http://{address}")]);
    // As during the rollout that adds the destination.
    let other = indexers.add(&[]);
    let earlier_s = SystemClock.now_ns() / 1_000_000_000 - 60;
    for (namespace, deployment, count) in [("shop", "cart", 2), ("shop", "web", 1), ("bank", "vault", 2)] {
        import_errors(&indexers[other], namespace, deployment, &vec![earlier_s; count]);
    }
    let create =
        "alert create errors -n shop --every 1s --window 1h --label team=a --samples --replace --for";
    indexers[0].ok(&words(&format!("{create} 2s"), ERRORS));
    wait_until("the alert fires", || {
        active(address).first().is_some_and(|alert| alert["annotations"]["samples"].is_string())
    });
    let [fired] = &active(address)[..] else { panic!("{:?}", active(address)) };
    assert_eq!(
        fired["labels"],
        json!({"alertname": "errors", "namespace": "shop", "deployment": "cart", "team": "a"})
    );
    assert_eq!(
        [&fired["annotations"]["n"], &fired["annotations"]["samples"]],
        ["2", "cart failed\ncart failed"]
    );
    assert!(fired["annotations"]["link"].as_str().unwrap().contains("deployment%3Acart"));

    // A successor that lost the state would now stay pending, and send nothing.
    wait_until("its state is stored", || indexers[0].ok(&["alert", "list"]).contains("Firing"));
    indexers[0].ok(&words(&format!("{create} 1h"), ERRORS));
    let sent = |indexers: &Indexers, number| indexers.metric(number, "alert_deliveries_total{result=\"ok\"}");
    let earlier = [0, 1].map(|number| sent(&indexers, number));
    let is_sending = |number: usize| sent(&indexers, number) > earlier[number] + 1.0;
    wait_until("the evaluator is known", || is_sending(0) || is_sending(1));
    let successor = usize::from(is_sending(0));
    let before = sent(&indexers, successor);
    indexers.kill(1 - successor);
    wait_until("the other indexer takes over", || {
        assert_eq!(active(address)[0]["startsAt"], fired["startsAt"]);
        sent(&indexers, successor) > before + 1.0
    });
    let server = &indexers[successor];
    server.ok(&words("delete -n shop --yes", "deployment:cart"));
    wait_until("the alert resolves", || active(address).is_empty());

    server.ok(&words("alert create any -n bank --every 1s --window 1h", "failed"));
    wait_until("a filter fires", || !active(address).is_empty());
    server.ok(&words("alert delete -n bank", "any"));
    wait_until("deleting the rule resolves it", || active(address).is_empty());

    destination.kill();
    server.ok(&words("alert create any -n bank --every 1s --window 1h", "failed"));
    wait_until("the failure is reported", || server.ok(&["alert", "list"]).contains("failed to send"));
    assert!(text(&server.cli(&["status", "-o", "json"]).stdout).contains("failing alert rules"));
    assert!(indexers.metric(successor, "alert_deliveries_total{result=\"failed\"}") > 0.0);
}

#[test]
fn a_stored_rule_survives_a_kill_and_is_replayed_with_its_pending_period() {
    let data = tempfile::tempdir().unwrap();
    let server = Server::start(data.path(), &[]);
    // The first minute alone is too short.
    let minutes = [0, 0, 3, 3, 4, 4, 5, 5, 6].map(|minute| 1_767_225_630 + 60 * minute);
    import_errors(&server, "shop", "a \"b\" | c", &minutes);
    let created = server.ok(&words("alert create errors -n shop --window 1m --for 1m", ERRORS));
    assert!(created.contains("no Alertmanager is configured"), "{created}");
    server.kill();
    let server = Server::start(data.path(), &[]);
    let test = "alert test -n shop --since 2026-01-01T00:00 --until 2026-01-01T00:10 -o json";
    let alert: Value = serde_json::from_str(&server.ok(&words(test, "errors"))).unwrap();
    assert_eq!([&alert["fired"], &alert["resolved"]], ["2026-01-01T00:05:00Z", "2026-01-01T00:07:00Z"]);
    assert_eq!(alert["annotations"], json!({"n": "2"}), "by default, an alert has no log lines");
    let alert: Value =
        serde_json::from_str(&server.ok(&words(&format!("{test} --samples"), "errors"))).unwrap();
    assert_eq!(alert["annotations"]["samples"].as_str().unwrap().lines().count(), 2);
    for (flags, query, reason) in [
        ("-n shop", "other", "--replace"),
        ("-n *", ERRORS, "exactly one namespace"),
        ("-n shop --window 2d", ERRORS, "`window` must be"),
        ("-n shop --label namespace=bank", ERRORS, "reserved"),
        ("-n shop --suspects", ERRORS, "only be a filter"),
        ("-n shop", "* | stats count() by time(1m)", "each bucket"),
        ("-n shop", "{app=\"a\"}", "LogQL"),
    ] {
        let output = server.cli(&words(&format!("alert create errors {flags}"), query));
        assert!(!output.status.success() && text(&output.stderr).contains(reason), "{output:?}");
    }
}

#[test]
fn a_replay_has_at_most_a_hundred_alerts_at_once() {
    let data = tempfile::tempdir().unwrap();
    let server = Server::start(data.path(), &[]);
    let lines = (0..120).map(|number| {
        json!({"timestamp_ms": 1_767_225_630_000_i64, "namespace": "shop",
            "pod": format!("p{number}"), "body": "a"})
        .to_string()
            + "\n"
    });
    cli_with(&["import", "-"], Some(server.grpc), Some(String::from_iter(lines).as_bytes()));
    let test = "alert test many -n shop --since 2026-01-01T00:00 --until 2026-01-01T00:03 -o json";
    let output = server.cli(&words(test, "* | stats count() by pod"));
    assert_eq!(text(&output.stdout).lines().count(), 100);
    assert!(text(&output.stderr).contains("more than 100 rows"), "{output:?}");
}

#[test]
fn rules_follow_the_permissions_of_their_namespace() {
    let data = tempfile::tempdir().unwrap();
    let token = |user: &str| format!("{user:-<32}");
    let users = [("reader", "shop", "bank"), ("manager", "bank", "shop"), ("owner", "shop", "shop")];
    let tokens = users.map(|(user, read, administer)| {
        json!({"token": token(user), "principal": user, "read": [read], "administer": [administer]})
    });
    let path = data.path().join("tokens");
    std::fs::write(&path, json!(tokens).to_string()).unwrap();
    let server = Server::start(&data.path().join("data"), &["--tokens", path.to_str().unwrap()]);
    let run = |line: &str| {
        users.map(|(user, ..)| server.cli(&words(&format!("alert {line} --token"), &token(user))))
    };
    let denied = |line: &str| run(line).map(|output| text(&output.stderr).contains("permission denied"));
    assert_eq!(denied("create a -n shop failed"), [true, true, false]);
    assert_eq!(run("list").map(|output| text(&output.stdout).contains("shop/a")), [true, false, true]);
    assert_eq!(denied("test a -n shop failed --since 1m"), [false, true, false]);
    assert_eq!(denied("delete a -n shop"), [true, false, false]);
}
