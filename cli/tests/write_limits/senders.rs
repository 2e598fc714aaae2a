//! Real senders lose nothing under either policy.

use super::{FLAGS, count, dropped, passes, rejections, words};
use crate::support::{Process, Server, command, text, tool, wait_until};
use serde_json::{Value, json};
use std::collections::BTreeSet;
use std::fs::File;
use std::io::Write;
use std::process::Stdio;

const POLICIES: [&str; 2] = ["retry", "reject"];

fn lines(numbers: std::ops::Range<usize>) -> String {
    numbers.map(|number| format!("order {number} placed\n")).collect()
}

#[test]
fn an_import_waits_for_a_limit_or_a_quota_and_stores_every_line_once() {
    let dir = tempfile::tempdir().unwrap();
    let server = Server::start(&dir.path().join("data"), &FLAGS);
    let cases = [
        ("namespace", "held", "--entries-per-s 1", "--entries-per-s 8000 --policy retry"),
        ("namespace", "rejected", "--entries-per-s 1", "--entries-per-s 8000 --policy reject"),
        ("storage", "full", "--bytes 1", "--bytes 1GB"),
    ];
    let imports = cases.map(|(level, name, strict, _)| {
        server.ok(&words(&format!("write-limit set {level} -n {name} {strict}")));
        assert!(passes(&server, (name, "web"), ""));
        let file = dir.path().join(name);
        std::fs::write(&file, format!("{name}\n{}", lines(1..5_000))).unwrap();
        Process::spawn(server.command(&["import", "-n", name, "--strict"]).arg(&file).stderr(Stdio::piped()))
    });
    for (level, name, _, generous) in cases {
        wait_until("the import is rejected", || rejections(&server, level, name) > 0.0);
        server.ok(&words(&format!("write-limit set {level} -n {name} {generous}")));
    }
    for (mut import, (_, name, ..)) in imports.into_iter().zip(cases) {
        let status = import.wait();
        let messages = text(&import.output().stderr);
        assert!(status.success() && messages.matches("slowing down").count() == 1, "{messages}");
        assert_eq!(count(&server, name), super::MANY + 5_000);
    }
}

#[test]
#[ignore = "needs tools/otelcol"]
fn the_collector_loses_nothing_over_grpc_and_http() {
    let program = tool("otelcol");
    let dir = tempfile::tempdir().unwrap();
    let server = Server::start(&dir.path().join("data"), &FLAGS);
    let (log, config) = (dir.path().join("web.log"), dir.path().join("collector.yaml"));
    let mut settings =
        json!({"service": {"telemetry": {"metrics": {"level": "none"}, "logs": {"level": "error"}}}});
    let mut names = Vec::new();
    for policy in POLICIES {
        for (exporter, endpoint) in
            [("otlp_grpc", server.grpc.to_string()), ("otlp_http", format!("http://{}", server.http))]
        {
            let name = format!("{exporter}-{policy}");
            server.ok(&words(&format!(
                "write-limit set namespace -n {name} --entries-per-s 250 --policy {policy}"
            )));
            let (receiver, exporter) = (format!("file_log/{name}"), format!("{exporter}/{name}"));
            let retry = json!({"initial_interval": "50ms", "max_interval": "200ms"});
            settings["receivers"][&receiver] =
                json!({"include": [log], "start_at": "beginning", "resource": {"k8s.namespace.name": name}});
            settings["exporters"][&exporter] = json!({"endpoint": endpoint, "tls": {"insecure": true},
                "timeout": "60s", "retry_on_failure": retry});
            settings["service"]["pipelines"][format!("logs/{name}")] =
                json!({"receivers": [receiver], "exporters": [exporter]});
            names.push(name);
        }
    }
    std::fs::write(&config, settings.to_string()).unwrap();
    let mut file = File::create(&log).unwrap();
    let mut written = 0;
    let mut collector = Process::spawn(command(program).arg("--config").arg(&config));
    // On a very slow machine, one burst may arrive within the limit.
    wait_until("every exporter was rejected", || {
        file.write_all(lines(written..written + 600).as_bytes()).unwrap();
        written += 600;
        for name in &names {
            wait_until(name, || {
                assert_eq!(collector.status(), None, "the collector has ended");
                std::thread::sleep(std::time::Duration::from_millis(100));
                count(&server, name) >= written
            });
        }
        names.iter().all(|name| rejections(&server, "namespace", name) > 0.0)
    });
    for name in &names {
        let exported = server.ok(&["export", "-n", name, "*"]);
        let bodies: BTreeSet<_> = exported
            .lines()
            .map(|line| serde_json::from_str::<Value>(line).unwrap()["body"].to_string())
            .collect();
        assert_eq!((bodies.len(), count(&server, name)), (written, written), "{name}");
    }
}

#[test]
#[ignore = "needs tools/otelcol"]
fn managed_collector_delays_only_the_limited_namespace_and_stores_what_exceeds_its_backlog() {
    let dir = tempfile::tempdir().unwrap();
    let server = Server::start(&dir.path().join("data"), &FLAGS);
    server.ok(&words("write-limit set namespace -n slow --entries-per-s 1"));
    assert!(passes(&server, ("slow", "web"), ""));

    let config = include_str!("../../../operator/src/cluster/build/collector.yaml");
    let mut exporter = serde_saphyr::from_str::<Value>(config).unwrap()["exporters"]["otlp_grpc"].take();
    exporter.as_object_mut().unwrap().remove("auth");
    (exporter["endpoint"], exporter["tls"]) = (json!(server.grpc.to_string()), json!({"insecure": true}));
    assert!(exporter["sending_queue"]["num_consumers"].as_u64() > Some(800), "the most deferred requests");
    let batch = &mut exporter["sending_queue"]["batch"];
    batch["sizer"] = json!("items");
    (batch["flush_timeout"], batch["min_size"], batch["max_size"]) = (json!("50ms"), json!(7), json!(7));
    let (log, config) = (dir.path().join("web.log"), dir.path().join("collector.yaml"));
    // One receiver emits both namespaces together, so some batches are mixed.
    let namespace =
        json!({"type": "add", "field": "resource[\"k8s.namespace.name\"]", "value": "EXPR(body[0:4])"});
    let receiver =
        json!({"include": [log], "start_at": "beginning", "poll_interval": "20ms", "operators": [namespace]});
    let settings = json!({
        "receivers": {"file_log": receiver},
        "exporters": {"otlp_grpc": exporter},
        "extensions": {"file_storage": {"directory": dir.path()}},
        "service": {"extensions": ["file_storage"], "telemetry": {"metrics": {"level": "none"}, "logs": {"level": "error"}},
            "pipelines": {"logs": {"receivers": ["file_log"], "exporters": ["otlp_grpc"]}}},
    });
    std::fs::write(&config, settings.to_string()).unwrap();
    let mut file = File::create(&log).unwrap();
    let mut collector =
        Process::spawn(command(tool("otelcol")).arg("--config").arg(&config).env("NODE_NAME", "node"));
    // The limited lines of a round fill 343 to 440 batches, so the backlog holds only the first round.
    let round_lines = 2_400;
    for round in 0..2 {
        let lines = lines(round * round_lines..(round + 1) * round_lines);
        let both: String = lines.lines().map(|line| format!("slow {line}\nshop {line}\n")).collect();
        file.write_all(both.as_bytes()).unwrap();
        wait_until("the neighbour's lines arrive", || {
            assert_eq!(collector.status(), None, "the collector has ended");
            count(&server, "shop") >= (round + 1) * round_lines
        });
    }
    let stored = || count(&server, "slow") - super::MANY;
    wait_until("the backlog overflows", || stored() > 0);
    assert!(stored() < round_lines, "the backlog is delayed");
    server.ok(&words("write-limit unset namespace -n slow"));
    wait_until("the limited lines arrive", || stored() >= 2 * round_lines);
    assert_eq!((count(&server, "shop"), stored()), (2 * round_lines, 2 * round_lines));
    assert_eq!(dropped(&server, "write_limit", "slow"), 0);
}
