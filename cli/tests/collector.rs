//! The operator's collector configuration, run by the real collector against a server on this machine. What
//! needs Kubernetes is in `operator/tests/collection.rs`.

use crate::support::{Process, Server, Signal, command, tool, wait_until};
use flate2::write::GzEncoder;
use serde_json::{Value, json};
use std::fs::{self, File};
use std::io::Write;
use std::path::PathBuf;
use tempfile::TempDir;

/// The time of the lines, and one before the collector was installed.
const NOW: &str = "2026-01-02T03:04:05.000000006Z";
const BEFORE: &str = "2025-01-01T00:00:00.000000001Z";
const INSTALLED_SECONDS: &str = "1767225600";

/// A node's directories, and a server with the smallest supported memory.
struct Node {
    server: Server,
    dir: TempDir,
}

impl Node {
    fn new() -> Self {
        let dir = tempfile::tempdir().unwrap();
        let flags = ["--memory", "384MiB", "--store-answer-ms-max", "20000"];
        let server = Server::start(&dir.path().join("data"), &flags);
        let path = concat!(env!("CARGO_MANIFEST_DIR"), "/../operator/src/cluster/build/collector.yaml");
        let root = dir.path().to_str().unwrap();
        let config = fs::read_to_string(path).unwrap().replace("/var/log/pods", &format!("{root}/pods"));
        let config = config.replace("/state", &format!("{root}/state"));
        let mut config: Value = serde_saphyr::from_str(&config).unwrap();
        config["receivers"] = json!({"file_log": config["receivers"]["file_log"]});
        config["processors"] = json!({});
        config["extensions"] = json!({"file_storage": config["extensions"]["file_storage"]});
        let exporter = &mut config["exporters"]["otlp_grpc"];
        exporter.as_object_mut().unwrap().remove("auth");
        exporter["tls"] = json!({"insecure": true});
        config["service"] = json!({
            "extensions": ["file_storage"],
            "telemetry": {"metrics": {"level": "none"}, "logs": {"level": "fatal"}},
            "pipelines": {"logs": {"receivers": ["file_log"], "exporters": ["otlp_grpc"]}},
        });
        fs::write(dir.path().join("collector.yaml"), config.to_string()).unwrap();
        fs::create_dir(dir.path().join("state")).unwrap();
        Self { server, dir }
    }

    fn start_collector(&self, variables: &[(&str, &str)]) -> Process {
        let mut collector = command(tool("otelcol"));
        collector.arg("--feature-gates=stanza.synchronousLogEmitter");
        collector.arg("--config").arg(self.dir.path().join("collector.yaml"));
        collector.env("SILTSTONE_ENDPOINT", self.server.grpc.to_string());
        collector.envs([("EXCLUDED_FILES", "[]"), ("NODE_NAME", "n"), ("ROTATED_SINCE", INSTALLED_SECONDS)]);
        Process::spawn(collector.envs(variables.iter().copied()))
    }

    fn file(&self, namespace: &str, name: &str) -> PathBuf {
        let directory = self.dir.path().join(format!("pods/{namespace}_web-1_0a1b/main"));
        fs::create_dir_all(&directory).unwrap();
        directory.join(name)
    }

    fn append(&self, namespace: &str, text: &str) {
        let mut file = File::options().create(true).append(true).open(self.file(namespace, "0.log")).unwrap();
        file.write_all(text.as_bytes()).unwrap();
    }

    /// Waits for this many entries, and returns all bodies in sorted order.
    fn bodies(&self, namespace: &str, count: usize) -> Vec<String> {
        wait_until(&format!("{namespace} has {count} entries"), || {
            let output = self.server.cli(&["count", "-n", namespace, "-o", "json"]).stdout;
            let output: Value = serde_json::from_slice(&output).unwrap_or_default();
            output["count"].as_u64() >= Some(count as u64)
        });
        let body = |line| serde_json::from_str::<Value>(line).unwrap()["body"].as_str().unwrap().to_owned();
        let mut bodies: Vec<_> =
            self.server.ok(&["export", "-n", namespace, "*"]).lines().map(body).collect();
        bodies.sort();
        bodies
    }

    fn queue_file(&self) -> PathBuf {
        self.dir.path().join("state/exporter_otlp_grpc__logs")
    }
}

/// Formats lines as containerd does, which splits them at 16 KiB.
fn logged(time: &str, lines: &[impl AsRef<str>]) -> String {
    let mut text = String::new();
    for line in lines {
        let mut rest = line.as_ref();
        while let Some((part, next)) = rest.split_at_checked(16_384).filter(|(_, next)| !next.is_empty()) {
            text += &format!("{time} stdout P {part}\n");
            rest = next;
        }
        text += &format!("{time} stdout F {rest}\n");
    }
    text
}

fn orders(numbers: std::ops::Range<usize>, padding: usize) -> Vec<String> {
    numbers.map(|number| format!("order {number:05} paid{}", ".".repeat(padding))).collect()
}

fn stop(mut collector: Process) {
    collector.signal(Signal::TERM);
    assert!(collector.wait().success());
}

#[test]
#[ignore = "needs tools/otelcol"]
fn long_lines_arrive_whole_and_do_not_cost_other_namespaces_their_lines() {
    let node = Node::new();
    let long = orders(0..14, 900_000);
    node.append("verbose", &logged(NOW, &long));
    node.append("quiet", &logged(NOW, &["hello"]));
    let _collector = node.start_collector(&[]);
    assert_eq!(node.bodies("quiet", 1), ["hello"]);
    assert!(node.bodies("verbose", long.len()) == long);
}

#[test]
#[ignore = "needs tools/otelcol"]
fn lines_that_are_rotated_during_a_stop_arrive_once() {
    let node = Node::new();
    let rotate = |name: &str| fs::rename(node.file("shop", "0.log"), node.file("shop", name)).unwrap();
    let compress = |name: &str| {
        let (plain, temporary) = (node.file("shop", name), node.file("shop", &format!("{name}.tmp")));
        let mut encoder = GzEncoder::new(File::create(&temporary).unwrap(), flate2::Compression::fast());
        encoder.write_all(&fs::read(&plain).unwrap()).unwrap();
        encoder.finish().unwrap();
        fs::rename(temporary, node.file("shop", &format!("{name}.gz"))).unwrap();
        fs::remove_file(plain).unwrap();
    };
    let write = |numbers| node.append("shop", &logged(NOW, &orders(numbers, 0)));
    node.append("shop", &logged(BEFORE, &["sent by an earlier collector"]));
    rotate("0.log.20250101-000000");
    write(0..100);
    let collector = node.start_collector(&[]);
    node.bodies("shop", 100);
    stop(collector);

    write(100..200);
    rotate("0.log.20260102-030000");
    compress("0.log.20260102-030000");
    write(200..300);
    rotate("0.log.20260102-040000");
    write(300..400);
    let collector = node.start_collector(&[]);
    node.bodies("shop", 400);

    compress("0.log.20260102-040000");
    rotate("0.log.20260102-050000");
    write(400..500);
    node.bodies("shop", 500);
    stop(collector);
    write(500..600);
    let _collector = node.start_collector(&[]);
    assert_eq!(node.bodies("shop", 600), orders(0..600, 0));
}

#[test]
#[ignore = "needs tools/otelcol"]
fn a_padded_level_starts_an_entry_and_a_damaged_line_stays_in_its_namespace() {
    let node = Node::new();
    let entries = ["ERROR failed\n  at a.B.c(B.java:3)\n  INFORMATION_SCHEMA", " INFO retry", "  WARN slow"];
    node.append("shop", &logged(NOW, &Vec::from_iter(entries.iter().flat_map(|entry| entry.lines()))));
    node.append("bank", "half of a line\n");
    let _collector = node.start_collector(&[]);
    assert_eq!(node.bodies("shop", 3), [entries[2], entries[1], entries[0]]);
    assert_eq!(node.bodies("bank", 1), ["half of a line"]);
}

#[test]
#[ignore = "needs tools/otelcol"]
fn a_full_queue_stays_bounded_survives_a_kill_and_shrinks() {
    let mut node = Node::new();
    let (lines, small) = (orders(0..3_000, 8_000), [("QUEUE_BYTES", "2000000")]);
    node.append("shop", &logged(NOW, &lines));
    node.server.process.signal(Signal::STOP);
    let collector = node.start_collector(&small);
    let queue = node.queue_file();
    let queue_bytes = || fs::metadata(&queue).map_or(0, |file| file.len());
    wait_until("the queue fills", || queue_bytes() > 1_000_000);
    collector.kill();
    node.server.process.signal(Signal::CONT);
    let collector = node.start_collector(&small);
    wait_until("all lines arrive", || {
        let mut bodies = node.bodies("shop", lines.len());
        bodies.dedup();
        bodies == lines
    });
    assert!(queue_bytes() <= 16 << 20, "the queue takes {} bytes", queue_bytes());
    stop(collector);
    let drained_bytes = queue_bytes();
    let _collector = node.start_collector(&small);
    wait_until("the queue's file shrinks", || queue_bytes() < drained_bytes);
}
