//! Measures the accuracy and the speed of change detection. `SILTSTONE_PROGRAM` selects another binary, such
//! as an optimized one.

use crate::support::{Process, SILTSTONE, Server, command, settle, spec};
use serde_json::Value;
use siltstone_core::{Clock, SystemClock};
use siltstone_loggen::{Config, Generator, LogEntry};
use siltstone_proto::v1::alerts_client::AlertsClient;
use siltstone_proto::v1::{
    AlertRule, ChangesRequest, ChangesResponse, CountRequest, Order, PutAlertRuleRequest, QuerySpec,
    SearchRequest, TestAlertRuleRequest,
};
use std::collections::BTreeSet;
use std::io::{BufWriter, Write};
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::time::{Duration, Instant};

const END_MS: i64 = 1_780_272_000_000;
const HOUR_MS: i64 = 3_600_000;
const MS: i64 = 1_000_000;
const SECOND_NS: i64 = 1_000 * MS;

fn program() -> Command {
    command(std::env::var_os("SILTSTONE_PROGRAM").unwrap_or(SILTSTONE.into()))
}

fn variable(name: &str, default: u64) -> u64 {
    std::env::var(name).map_or(default, |value| value.parse().unwrap())
}

fn start(data: &Path) -> Server {
    Server::spawn(program().args(["dev", "--listen", "127.0.0.1:0", "--data"]).arg(data))
}

/// Starts a server and imports the NDJSON that `write` produces, without storing it in a file.
async fn server_with(data: &Path, write: impl FnOnce(&mut dyn Write)) -> Server {
    let server = start(data);
    import(&server, write);
    settle(&server).await;
    server
}

fn import(server: &Server, write: impl FnOnce(&mut dyn Write)) {
    let mut import = program();
    import
        .args(["import", "-"])
        .env("SILTSTONE_SERVER", server.grpc.to_string())
        .stdin(Stdio::piped())
        .stdout(Stdio::null());
    let mut import = Process::spawn(&mut import);
    write(&mut BufWriter::new(import.take_stdin()));
    assert!(import.output().status.success());
}

fn generate(config: &Config, out: &mut dyn Write) {
    let (mut generator, mut entry, mut bytes) = (Generator::new(config), LogEntry::default(), Vec::new());
    while generator.next_into(&mut entry) {
        bytes.clear();
        entry.write_ndjson(&mut bytes);
        out.write_all(&bytes).unwrap();
    }
}

async fn changes(
    server: &Server,
    namespace: &str,
    start_ns: Option<i64>,
    new_since_ns: i64,
    end_ns: i64,
) -> ChangesResponse {
    let spec = Some(QuerySpec { start_ns, end_ns: Some(end_ns), ..spec(&[namespace.to_owned()], "") });
    server
        .search()
        .await
        .changes(ChangesRequest { spec, new_since_ns: Some(new_since_ns), ..Default::default() })
        .await
        .unwrap()
        .into_inner()
}

fn rank_of(response: &ChangesResponse, deployment: &str) -> Option<usize> {
    response.suspects.iter().position(|suspect| suspect.deployment == deployment).map(|index| index + 1)
}

fn describe(response: &ChangesResponse) -> String {
    let suspects = response.suspects.iter().take(3);
    suspects
        .map(|suspect| {
            format!("\n    {} ({:.0}): {}", suspect.deployment, suspect.score, suspect.evidence[0].message)
        })
        .collect()
}

/// Returns how many causes were ranked first, and how many among the first three.
fn successes(ranks: &[Option<usize>]) -> [usize; 2] {
    [1, 3].map(|most| ranks.iter().flatten().filter(|rank| **rank <= most).count())
}

/// `SILTSTONE_INCIDENTS` is a directory with `cases.jsonl` and `logs.ndjson.xz`: faults injected into Train
/// Ticket by the authors of IntelligentDDS/Nezha (MIT licence). Each namespace begins with a fault-free
/// minute.
#[tokio::test]
#[ignore = "cargo xtask soak suspects"]
async fn accuracy_on_injected_faults() {
    let shared = std::env::var_os("SILTSTONE_SHARED")
        .map_or(Path::new(env!("CARGO_MANIFEST_DIR")).join("../../shared"), PathBuf::from);
    let directory = std::env::var_os("SILTSTONE_INCIDENTS").map_or(shared.join("incidents"), PathBuf::from);
    let logs = Command::new("xz")
        .arg("-dc")
        .arg(directory.join("logs.ndjson.xz"))
        .stderr(Stdio::inherit())
        .output()
        .expect("xz is installed");
    assert!(logs.status.success(), "set SILTSTONE_INCIDENTS to the directory with the faults");
    let folder = tempfile::tempdir().unwrap();
    let server = server_with(folder.path(), |out| out.write_all(&logs.stdout).unwrap()).await;
    let (mut ranks, mut quiet_minutes, mut false_alarms) = (Vec::new(), 0, 0);
    for line in std::fs::read_to_string(directory.join("cases.jsonl")).unwrap().lines() {
        let case: Value = serde_json::from_str(line).unwrap();
        let [namespace, kind, cause] = ["namespace", "kind", "cause"].map(|key| case[key].as_str().unwrap());
        let time_ns = |key: &str| {
            case[key].as_str().unwrap().parse::<jiff::Timestamp>().unwrap().as_nanosecond() as i64
        };
        let response =
            changes(&server, namespace, Some(time_ns("since")), time_ns("new_since"), time_ns("until")).await;
        println!(
            "{namespace}: {kind} in {cause}, rank {:?}{}",
            rank_of(&response, cause),
            describe(&response)
        );
        ranks.push(rank_of(&response, cause));

        if time_ns("since") < 0 {
            println!("{namespace}: the fault-free minute is dated centuries ago, where a window cannot be");
            continue;
        }
        quiet_minutes += 1;
        // A few early lines precede the fault-free minute, so it is located by its hundredth line. Its second
        // half is compared with the first.
        let request = SearchRequest {
            spec: Some(spec(&[namespace.to_owned()], "")),
            limit: 100,
            order: Order::Oldest.into(),
            ..Default::default()
        };
        let start_ns = server
            .search()
            .await
            .search(request)
            .await
            .unwrap()
            .into_inner()
            .rows
            .last()
            .unwrap()
            .timestamp_ns;
        let quiet = changes(
            &server,
            namespace,
            Some(time_ns("since")),
            start_ns + 30 * SECOND_NS,
            start_ns + 60 * SECOND_NS,
        )
        .await;
        assert!(quiet.count > 100, "{namespace}: {} lines", quiet.count);
        if !quiet.suspects.is_empty() {
            println!("{namespace}: false alarm in the fault-free minute{}", describe(&quiet));
            false_alarms += 1;
        }
    }
    let ([first, among_three], faults) = (successes(&ranks), ranks.len());
    println!("of {faults} faults, the cause is first in {first} and among the first three in {among_three}");
    println!("of {quiet_minutes} fault-free minutes, {false_alarms} name a suspect");
    assert!(first * 10 >= faults * 6 && among_three * 10 >= faults * 8 && false_alarms == 0);
}

#[tokio::test]
#[ignore = "cargo xtask soak suspects"]
async fn accuracy_on_generated_days() {
    let (mut ranks, mut quiet_hours, mut false_alarms) = (Vec::new(), 0, 0);
    for seed in (1_000..).take(variable("SILTSTONE_CHANGES_DAYS", 20) as usize) {
        let (config, folder) = (Config::day(seed, 200_000, END_MS), tempfile::tempdir().unwrap());
        let (server, incidents) = (
            server_with(folder.path(), |out| generate(&config, out)).await,
            Generator::new(&config).incidents(),
        );
        // The first hour has no baseline.
        for hour_ms in (1..24).map(|hours| END_MS - hours * HOUR_MS) {
            if incidents
                .iter()
                .any(|incident| incident.start_ms < hour_ms + HOUR_MS && hour_ms < incident.end_ms)
            {
                continue;
            }
            let response = changes(&server, "*", None, hour_ms * MS, (hour_ms + HOUR_MS) * MS).await;
            quiet_hours += 1;
            if !response.suspects.is_empty() {
                println!("seed {seed}: false alarm at {hour_ms}{}", describe(&response));
                false_alarms += 1;
            }
        }
        for incident in incidents {
            let hour_ms = incident.start_ms.midpoint(incident.end_ms) / HOUR_MS * HOUR_MS;
            let response = changes(&server, "*", None, hour_ms * MS, (hour_ms + HOUR_MS) * MS).await;
            let rank = rank_of(&response, incident.root_cause.1);
            if rank.is_none_or(|rank| rank > 3) {
                println!(
                    "seed {seed}: the origin of {} has rank {rank:?}{}",
                    incident.name,
                    describe(&response)
                );
            }
            ranks.push(rank);
        }
    }
    let [first, among_three] = successes(&ranks);
    println!(
        "of {} incidents, the origin is the first suspect in {first} and among the first three in \
         {among_three}",
        ranks.len()
    );
    println!("of {quiet_hours} quiet hours, {false_alarms} name a suspect");
    assert!(among_three * 6 >= ranks.len() * 5 && false_alarms * 50 <= quiet_hours);
}

/// Over seven hours, all lines are in the last hour or its baseline. Over a day, about 40% are.
#[tokio::test]
#[ignore = "cargo xtask soak changes-speed"]
async fn speed_of_an_hour() {
    for hours in [24, 7] {
        let config = Config {
            seed: 1,
            lines: variable("SILTSTONE_CHANGES_LINES", 10_000_000),
            end_ms: END_MS,
            span_ms: hours * HOUR_MS,
        };
        let folder = tempfile::tempdir().unwrap();
        server_with(folder.path(), |out| generate(&config, out)).await.kill();
        let (server, mut times_ms) = (start(folder.path()), Vec::new());
        for _ in 0..8 {
            let started = Instant::now();
            let response = changes(&server, "*", None, (END_MS - HOUR_MS) * MS, END_MS * MS).await;
            times_ms.push(started.elapsed().as_millis());
            // Only the shorter span is certain to have an incident in its last hour.
            assert!(
                (hours == 24 || !response.suspects.is_empty())
                    && response.count > 0
                    && response.info.unwrap().hints.is_empty()
            );
        }
        let spec =
            Some(QuerySpec { start_ns: Some((END_MS - 7 * HOUR_MS) * MS), ..spec(&["*".to_owned()], "") });
        let compared = server.search().await.count(CountRequest { spec }).await.unwrap().into_inner().count;
        println!(
            "{} lines over {hours} hours, {compared} compared: {} ms after a restart, then {:?} ms",
            config.lines,
            times_ms[0],
            &times_ms[1..]
        );
    }
}

/// Each namespace has a rule with the default settings. Eight days have more than a week without incidents.
#[tokio::test]
#[ignore = "cargo xtask soak alerts"]
async fn alerts_are_rare_in_a_quiet_week() {
    const WINDOW_MS: i64 = 300_000;
    let (mut false_alarms, mut detected, mut total) = (0, 0, 0);
    for seed in (variable("SILTSTONE_ALERTS_SEED", 4_000)..).take(8) {
        let (config, folder) = (Config::day(seed, 200_000, END_MS), tempfile::tempdir().unwrap());
        let server = server_with(folder.path(), |out| generate(&config, out)).await;
        let (incidents, mut found) = (Generator::new(&config).incidents(), BTreeSet::new());
        let mut client = AlertsClient::connect(format!("http://{}", server.grpc)).await.unwrap();
        for namespace in namespaces(&server).await {
            let rule = Some(AlertRule {
                namespace,
                name: "incident".to_owned(),
                suspects: true,
                ..Default::default()
            });
            let request =
                TestAlertRuleRequest { rule, start_ns: (END_MS - 24 * HOUR_MS) * MS, end_ns: END_MS * MS };
            let replay = client.test_alert_rule(request).await.unwrap().into_inner();
            assert_eq!(replay.evaluations, 24 * 60, "too slow: set SILTSTONE_PROGRAM to a release build");
            for alert in replay.alerts {
                let at_ms = alert.fired_ns / MS;
                let incident =
                    incidents.iter().position(|one| (one.start_ms..one.end_ms + WINDOW_MS).contains(&at_ms));
                found.extend(incident);
                if incident.is_none() {
                    let response = changes(
                        &server,
                        &alert.labels["namespace"],
                        None,
                        (at_ms - WINDOW_MS) * MS,
                        alert.fired_ns,
                    )
                    .await;
                    println!("seed {seed}: false alarm at {at_ms}{}", describe(&response));
                    false_alarms += 1;
                }
            }
        }
        (detected, total) = (detected + found.len(), total + incidents.len());
        println!("{detected} of {total} incidents fire, with {false_alarms} false alarms");
    }
    assert!(false_alarms <= 1 && 2 * detected > total);
}

async fn namespaces(server: &Server) -> Vec<String> {
    let counts = server.search().await.count(CountRequest { spec: Some(spec(&["*".to_owned()], "")) }).await;
    counts.unwrap().into_inner().by_namespace.into_iter().map(|count| count.namespace).collect()
}

/// The rules have different filters, and their windows move over 300 lines a second.
#[tokio::test]
#[ignore = "cargo xtask soak alerts"]
async fn alerts_cost_of_a_thousand_rules() {
    let (folder, end_ms) = (tempfile::tempdir().unwrap(), SystemClock.now_ns() / MS + HOUR_MS / 10);
    let (data, config) =
        (folder.path().join("logs"), Config { seed: 1, lines: 270_000, end_ms, span_ms: HOUR_MS / 4 });
    let (_alertmanager, address) = crate::alerts::alertmanager(folder.path());
    let flags = format!("--listen 127.0.0.1:0 --listen-metrics 127.0.0.1:0 --alertmanager http://{address}");
    let server = Server::spawn(program().arg("dev").args(flags.split(' ')).arg("--data").arg(data));
    import(&server, |out| generate(&config, out));
    let mut client = AlertsClient::connect(format!("http://{}", server.grpc)).await.unwrap();
    for (number, namespace) in (0..1_000).zip(namespaces(&server).await.into_iter().cycle()) {
        let filter = ["severity>=error", "timeout", "\"connection refused\"", "status>=500"][number / 250];
        let query = format!("{filter} -pod:p{number} | stats count() as n by deployment | where n > 100");
        let rule = Some(AlertRule { namespace, name: number.to_string(), query, ..Default::default() });
        client.put_alert_rule(PutAlertRuleRequest { rule, replace: false }).await.unwrap();
    }
    let measure = || {
        let page = server.metrics();
        let count = page.lines().find_map(|line| line.split_once("alert_evaluations_total{result=\"ok\"} "));
        (server.cpu_seconds(), count.unwrap().1.parse::<u64>().unwrap())
    };
    tokio::time::sleep(Duration::from_secs(30)).await;
    let before = measure();
    tokio::time::sleep(Duration::from_secs(120)).await;
    let (after, rules) = (measure(), server.ok(&["alert", "list"]));
    let (cores, evaluations) = ((after.0 - before.0) / 120.0, after.1 - before.1);
    println!(
        "{evaluations} evaluations in 120 s take {cores:.3} cores; {} rules fire",
        rules.matches("Firing").count()
    );
    assert!(evaluations > 0 && !rules.contains("Failing"), "{rules}");
}
