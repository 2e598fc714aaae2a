//! Ingest rules on real servers.

use crate::support::indexers::Indexers;
use crate::support::{SILTSTONE, Server, cli_with, command, dev, post, settle, text, wait_until};
use serde_json::{Value, json};
use siltstone_format::manifest::StorageVersion;
use siltstone_loggen::{Config, Generator};
use siltstone_testkit::{all_real_lines, write_ndjson};
use std::collections::BTreeSet;
use std::path::Path;

const END_MS: i64 = 1_780_272_000_000;

fn json_of(server: &Server, args: &[&str]) -> Value {
    serde_json::from_str(&server.ok(&[args, &["-o", "json"]].concat())).unwrap()
}

fn create(server: &Server, namespace: &str, rule: &[&str]) {
    server.ok(&[&["ingest-rule", "create", "-n", namespace], rule].concat());
}

/// Writes generated lines to a file, and returns its path.
fn generated(directory: &Path, seed: u64, lines: u64) -> String {
    let (path, mut bytes) = (directory.join(format!("{seed}.ndjson")), Vec::new());
    Generator::new(&Config::day(seed, lines, END_MS)).for_each(|entry| entry.write_ndjson(&mut bytes));
    std::fs::write(&path, bytes).unwrap();
    path.display().to_string()
}

#[test]
fn a_rule_selects_what_a_search_finds() {
    let dir = tempfile::tempdir().unwrap();
    let server = Server::start(&dir.path().join("data"), &[]);
    let (lines, odd) = (generated(dir.path(), 1, 2_000), dir.path().join("odd.log"));
    let odd_lines = [
        r#"{"m":"\u0041dded M\u00fcller caf\u00e9","items":[{"sku":"A-1"},{"sku":7}],"p":"\/a\/b","n":2e2}"#,
        "\x1b[32mADDED\x1b[0m \u{212a}elvin took=1.5s ip=10.1.2.3 Café",
    ];
    std::fs::write(&odd, odd_lines.join("\n")).unwrap();
    server.ok(&["import", &lines]);
    server.ok(&["import", "-n", "shop", "--format", "text", odd.to_str().unwrap()]);
    let patterns = server.ok(&["patterns", "-n", "shop", "--limit", "1", "-o", "json"]);
    let pattern =
        format!("pattern:{}", serde_json::from_str::<Value>(&patterns).unwrap()["id"].as_str().unwrap());
    let queries = r#"added; müller; kelvin; caf?; ad*; aded~1; "item added"; "added cart"~2; -GET; severity>=warn
        level:info; deployment:ca* -route:"/"; status:200; status>=400 OR latency_ms>100; path:/static*
        items.sku:A-1; items.sku:7; p:"/a/b"; n:200; took>1s; ip:10.1.0.0/16; trace_id:*; msg:added
        /che(ck|mical)out/; line_regex("SKU-0+[12]"); namespace:shop container:server; request_time<0.1; version:4.8.*"#;
    for query in queries.split([';', '\n']).map(str::trim).chain([pattern.as_str()]) {
        let found = json_of(&server, &["count", "-n", "shop", &format!("({query})")])["count"].clone();
        let dry_run =
            ["ingest-rule", "create", "-n", "shop", "--drop", "--dry-run", "r", &format!("({query})")];
        assert_eq!(json_of(&server, &dry_run)["entries"], found, "{query}");
        assert_ne!(found, 0, "{query}");
    }
}

#[tokio::test]
async fn rules_apply_to_every_api_on_every_indexer() {
    const SECRET: &str = "zq7kw3vx9@example.org";
    let indexers = Indexers::start(2, &[]);
    let newest = format!("indexer_storage_version {}", StorageVersion::NEWEST.number());
    wait_until("all indexers support rules", || indexers[0].metrics().contains(&newest));
    create(&indexers[0], "shop", &["people", "--mask", "email"]);
    create(&indexers[0], "shop", &["probes", "healthz", "--drop"]);
    let mut sent = 0;
    for server in [&indexers[0], &indexers[1]] {
        // A list waits until its indexer has the rules.
        server.ok(&["ingest-rule", "list"]);
        for line in [format!("mail to {SECRET}"), format!("healthz {SECRET}")] {
            let attribute = |key: &str, value: &str| json!({"key": key, "value": {"stringValue": value}});
            let record = json!({"body": {"stringValue": line}, "attributes": [attribute("to", SECRET)]});
            let otlp = json!({"resourceLogs": [{"scopeLogs": [{"logRecords": [record]}],
                "resource": {"attributes": [attribute("k8s.namespace.name", "shop")]}}]});
            let loki = json!({"streams": [{"stream": {"namespace": "shop", "to": SECRET},
                "values": [[format!("{END_MS}{sent:06}"), line]]}]});
            let document = json!({"message": line, "to": SECRET, "kubernetes": {"namespace_name": "shop"}});
            let bulk = format!("{}\n{document}\n", json!({"create": {"_id": format!("{sent} {SECRET}")}}));
            for (path, body) in [
                ("/v1/logs", otlp.to_string()),
                ("/loki/api/v1/push", loki.to_string()),
                ("/logs/_bulk", bulk),
            ] {
                let head = "content-type: application/json\r\n";
                wait_until(path, || post(server.http, path, head, body.as_bytes()).0 / 100 == 2);
            }
            let import = ["import", "-n", "shop", "--json", "-"];
            let output = cli_with(&import, Some(server.grpc), Some(line.as_bytes()));
            let report: Value = serde_json::from_slice(&output.stdout).unwrap();
            assert_eq!(report["dropped"], sent % 2, "{}", text(&output.stderr));
            sent += 1;
        }
    }
    settle(&indexers[0]).await;
    let stored = indexers[0].ok(&["export", "-n", "shop"]);
    assert!(stored.matches("mail to [email]").count() == 8 && stored.lines().count() == 8, "{stored}");
    assert!(!stored.contains("zq7kw3vx9") && !indexers[0].metrics().contains("zq7kw3vx9"), "{stored}");
    let rules = indexers[1].ok(&["ingest-rule", "list", "-o", "json"]);
    let counts = rules.lines().map(|line| serde_json::from_str::<Value>(line).unwrap()["entries"].as_u64());
    assert!(counts.map(Option::unwrap).filter(|entries| *entries >= 8).count() == 2, "{rules}");
    assert!(indexers.total(r#"ingest_rule_entries_total{action="drop",rule="shop/probes"}"#) >= 8.0);
}

#[tokio::test]
async fn a_masked_value_is_in_no_file_and_no_log() {
    let dir = tempfile::tempdir().unwrap();
    let log = std::fs::File::create(dir.path().join("log")).unwrap();
    let audit = ["--audit-log", dir.path().join("audit").to_str().unwrap(), "--audit-level", "all"]
        .map(str::to_owned);
    let server =
        Server::spawn(dev(&dir.path().join("data"), &[]).args(audit).env("RUST_LOG", "debug").stderr(log));
    create(&server, "shop", &["people", "--mask", "email"]);
    // Compression leaves such words readable, as the one in the namespace without rules shows.
    for (namespace, word) in [("shop", "zqkwvxjyhgfp"), ("bank", "bdmrtuncslio")] {
        let line = format!("mail to {word}@example.org");
        assert!(
            cli_with(&["import", "-n", namespace, "-"], Some(server.grpc), Some(line.as_bytes()))
                .status
                .success()
        );
    }
    let swapped =
        r#"{"streams":[{"stream":{"namespace":"shop"},"values":[["zqkwvxjyhgfp@example.org","1"]]}]}"#;
    let head = "content-type: application/json\r\n";
    assert_eq!(post(server.http, "/loki/api/v1/push", head, swapped.as_bytes()).0, 400);
    let tags = json!({"namespace_name": "shop", "labels": {"app": "zqkwvxjyhgfp@example.org"}});
    let long_id = json!({"create": {"_id": "x".repeat(3_000)}});
    let bulk = format!("{long_id}\n{}\n", json!({"message": "m", "kubernetes": tags}));
    post(server.http, "/logs/_bulk", head, bulk.as_bytes());
    settle(&server).await;
    server.ok(&["search", "-n", "shop,bank", "mail"]);
    server.kill();
    let is_stored =
        |word: &str| command("grep").args(["-rqa", word]).arg(dir.path()).status().unwrap().success();
    assert!(["bdmrtuncslio", "request_malformed", "id_too_long"].into_iter().all(is_stored));
    assert!(!is_stored("zqkwvxjyhgfp"));
}

#[test]
fn a_rule_without_effect_reports_the_reason() {
    let dir = tempfile::tempdir().unwrap();
    let server = Server::start(&dir.path().join("data"), &[]);
    let printed = |args: &[&str]| {
        let output = server.cli(&[&["ingest-rule"], args].concat());
        text(&[output.stdout, output.stderr].concat())
    };
    let import = |lines: &str| {
        let output = cli_with(&["import", "-n", "eu/shop", "-"], Some(server.grpc), Some(lines.as_bytes()));
        assert!(output.status.success(), "{}", text(&output.stderr));
        json_of(&server, &["count", "-n", "eu/shop", "*"])["count"].clone()
    };
    let rule = ["r", "(-kind:audit)", "--drop"];
    create(&server, "eu/shop", &rule);
    assert_eq!(import("a=1 msg=one\na=2 msg=two\n"), 2);
    let list = printed(&["list"]);
    assert!(list.contains("drop (suspended)") && list.contains(r#"with the field "kind" arrives"#), "{list}");
    let dry_run = printed(&[&["create", "-n", "eu/shop", "--dry-run"], &rule[..]].concat());
    assert!(dry_run.contains("discard 0 of 2") && dry_run.contains("would be suspended"), "{dry_run}");
    assert_eq!(import("kind=audit msg=three\na=4 msg=four\n"), 3);
    assert!(!printed(&["list"]).contains("suspended"));
    let created = printed(&["create", "private", "-n", "shop", "--mask", "email"]);
    assert!(created.contains(r#"there is no namespace "shop": did you mean eu/shop?"#), "{created}");
}

#[test]
fn masks_see_the_names_of_imported_fields() {
    let dir = tempfile::tempdir().unwrap();
    let server = Server::start(&dir.path().join("data"), &[]);
    create(&server, "shop", &["r", "--mask", "token", "--mask-regex", r"ssn=(\d+)"]);
    for (name, lines) in [
        ("a.csv", "time,user,password,ssn\n2026-03-02T04:00:00Z,kim,fern42,900112233\n"),
        (
            "b.ndjson",
            "{\"msg\":\"kim joined\",\"ssn\":900112233}\n{\"user\":\"kim\",\"ssn\":\"900112233\"}\n",
        ),
    ] {
        std::fs::write(dir.path().join(name), lines).unwrap();
        server.ok(&["import", "-n", "shop", dir.path().join(name).to_str().unwrap()]);
    }
    let stored = server.ok(&["export", "-n", "shop", "kim"]);
    assert!(
        stored.lines().count() == 3 && !stored.contains("fern42") && !stored.contains("900112233"),
        "{stored}"
    );
}

#[test]
fn only_administrators_change_rules_and_only_readers_test_them() {
    let dir = tempfile::tempdir().unwrap();
    let tokens = json!([{"token": "reader-reader-reader", "principal": "r", "read": ["shop"]},
        {"token": "admin-admin-admin", "principal": "a", "administer": ["shop"]},
        {"token": "other-other-other", "principal": "o", "read": ["bank"], "administer": ["bank"]}]);
    let path = dir.path().join("tokens.json");
    std::fs::write(&path, tokens.to_string()).unwrap();
    let server = Server::start(&dir.path().join("data"), &["--tokens", path.to_str().unwrap()]);
    for (user, line, expected) in [
        ("reader", "create r a -n shop --drop", "permission denied"),
        ("admin", "create r a -n shop --drop --dry-run", "permission denied"),
        ("admin", "create r (a -n shop --drop", "invalid ingest rule"),
        ("admin", "create r a -n shop --drop", "shop/r"),
        ("admin", "create r a -n shop --sample 5%", "--replace"),
        ("admin", "create r a -n shop --sample 5% --replace", "sample 5%"),
        ("reader", "list", "sample 5%"),
        ("other", "list -n shop", "permission denied"),
        ("other", "list", "QUERY\n"),
        ("other", "delete r -n shop", "permission denied"),
        ("admin", "delete r -n shop", "deleted"),
        ("admin", "delete r -n shop", "has no ingest rule"),
    ] {
        let line = format!("ingest-rule {line} --token {user}-{user}-{user}");
        let output = server.cli(&Vec::from_iter(line.split(' ')));
        let printed = text(&[output.stdout, output.stderr].concat());
        assert!(
            printed.contains(expected) && (user != "other" || !printed.contains("shop/r")),
            "{line}: {printed}"
        );
    }
}

#[tokio::test]
#[ignore = "a measurement: cargo xtask soak ingest-rules"]
async fn cost() {
    const TURNS: u64 = 20;
    let dir = tempfile::tempdir().unwrap();
    let of_turn = std::env::var("SILTSTONE_RULES_LINES").unwrap().parse::<u64>().unwrap() / TURNS;
    let files = Vec::from_iter((0..TURNS).map(|turn| generated(dir.path(), turn, of_turn)));
    let namespaces = Generator::new(&Config::day(0, 20_000, END_MS)).map(|entry| entry.namespace);
    compare_cost("generated", namespaces.collect(), &files).await;

    let Some(real) = all_real_lines("logs.jsonl.gz") else { return println!("real lines: not found") };
    let mut repeated = real.iter().cloned().cycle();
    for file in &files {
        let lines = Vec::from_iter(repeated.by_ref().take(of_turn as usize));
        std::fs::write(file, write_ndjson(&lines)).unwrap();
    }
    compare_cost("real", real.iter().map(|line| &*line.namespace).collect(), &files).await;
}

/// The rules discard few entries, so that the savings do not hide their cost.
async fn compare_cost(name: &str, namespaces: BTreeSet<&str>, files: &[String]) {
    const RULES: [&[&str]; 10] = [
        &["probes", "path:/healthz OR route:/healthz", "--drop"],
        &["agent", "\"kube-probe\"", "--drop"],
        &["traces", "severity:trace deployment:cart", "--drop"],
        &["keepalive", "heartbeat OR keepalive", "--drop"],
        &["redirects", "status:304 deployment:frontend", "--drop"],
        &["debug", "severity:debug", "--sample", "90"],
        &["emails", "--mask", "email"],
        &["cards", "--mask", "card"],
        &["tokens", "--mask", "token"],
        &["accounts", "--mask-regex", "iban=([A-Z]{2}[0-9]{20})"],
    ];
    let (dir, program) = (tempfile::tempdir().unwrap(), std::env::var_os("SILTSTONE_PROGRAM"));
    let program = || command(program.clone().unwrap_or(SILTSTONE.into()));
    let servers = ["plain", "rules"].map(|name| {
        Server::spawn(program().args(["dev", "--listen", "127.0.0.1:0", "--data"]).arg(dir.path().join(name)))
    });
    for namespace in namespaces {
        RULES.iter().for_each(|rule| create(&servers[1], namespace, rule));
    }
    let (before, mut accepted, mut dropped) = (servers.each_ref().map(Server::cpu_seconds), 0, 0);
    for (turn, file) in files.iter().enumerate() {
        for server in [turn % 2, 1 - turn % 2].map(|at| &servers[at]) {
            let import = ["import", "--json", "--server", &server.grpc.to_string(), file];
            let report: Value =
                serde_json::from_slice(&program().args(import).output().unwrap().stdout).unwrap();
            accepted += report["accepted"].as_u64().unwrap();
            dropped += report["dropped"].as_u64().unwrap();
        }
    }
    tokio::join!(settle(&servers[0]), settle(&servers[1]));
    let [plain, rules] = [0, 1].map(|at| servers[at].cpu_seconds() - before[at]);
    let lines = (accepted + dropped) / 2;
    println!(
        "{name} lines: {plain:.1} CPU s without rules, {rules:.1} s with ten: {:.3} times",
        rules / plain
    );
    println!("the rules discarded {dropped} of {lines} entries");
    assert!(dropped < lines / 50);
}
