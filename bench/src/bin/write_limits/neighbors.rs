//! How soon a change applies, and what a limited namespace does to the writes and queries of another.

use crate::{Bench, sender};
use anyhow::{Context, Result, ensure};
use serde_json::Value;
use siltstone_bench::cluster::Process;
use siltstone_loggen::{Config, Generator};
use siltstone_proto::v1::admin_client::AdminClient;
use siltstone_proto::v1::{SetWriteLimitRequest, SettleRequest, WriteLimit, WriteLimitTarget};
use std::process::Stdio;
use std::time::Duration;
use tokio::time::sleep;
use tonic::Code;

const QUERIES: &str = "error\ntimeout OR refused\n{\"call\": \"count\", \"query\": \"request\"}\n{\"call\": \"histogram\"}\n";
const QUERY_SECONDS: usize = 10;

/// The import hashes and reads its file before it reaches the limit.
const BACKFILL_START: Duration = Duration::from_secs(2);

/// Lowers a limit and raises it again on the first indexer, and finds the last request to any indexer that had the former outcome.
pub(crate) async fn change_delay(bench: &Bench<'_>) -> Result<()> {
    println!();
    for (change, entries_per_s, former, later) in
        [("lowered", 1, Code::Ok, Code::ResourceExhausted), ("raised", 1 << 30, Code::ResourceExhausted, Code::Ok)]
    {
        let target = Some(WriteLimitTarget { level: "namespace".to_owned(), namespace: "changed".to_owned(), ..WriteLimitTarget::default() });
        let limit = Some(WriteLimit { target, entries_per_s, policy: "reject".to_owned(), ..WriteLimit::default() });
        let probes = tokio::spawn(sender::run(bench.cluster.channels(), "changed".to_owned(), 10, 200.0, Duration::from_secs(2)));
        AdminClient::new(bench.cluster.indexers[0].channel.clone()).set_write_limit(SetWriteLimitRequest { limit }).await?;
        let probes = probes.await?;
        ensure!(probes.iter().any(|probe| probe.code == later), "the {change} limit did not apply");
        let delay = probes.iter().filter(|probe| probe.code == former).map(|probe| probe.sent_at).max().unwrap_or_default();
        println!("a {change} limit applies on all three indexers {} ms after the call starts", delay.as_millis());
    }
    Ok(())
}

pub(crate) async fn writes_beside_a_storm(bench: &Bench<'_>) -> Result<()> {
    let (batch, length) = (bench.args.batch, Duration::from_secs(5));
    bench.run("index create storm --prefix storm/")?;
    for level in ["namespace", "index --index storm"] {
        bench.run(&format!("write-limit set {level} -n storm --entries-per-s {}", bench.args.rate * batch))?;
    }
    for (when, factor) in [("alone", 0), ("while another offers 5 times its limits", 5)] {
        let send = |name: &str, factor: u64| sender::run(bench.cluster.channels(), name.to_owned(), batch, (factor * bench.args.rate) as f64, length);
        let (mut calm, _) = tokio::join!(send("calm", 2), send("storm", factor));
        calm.sort_by_key(|request| request.latency);
        let accepted = calm.iter().filter(|request| request.code == Code::Ok).count();
        let [p50, p99] = [50, 99].map(|percent| calm[calm.len() * percent / 100].latency.as_millis());
        println!("an unlimited namespace {when}: {accepted} of {} writes accepted, p50 {p50} ms, p99 {p99} ms", calm.len());
    }
    Ok(())
}

pub(crate) async fn queries_during_a_backfill(bench: &Bench<'_>) -> Result<()> {
    let (args, dir) = (bench.args, tempfile::tempdir()?);
    let file = |name: &str, content: &str| {
        std::fs::write(dir.path().join(name), content)?;
        anyhow::Ok(dir.path().join(name).display().to_string())
    };
    let logs = |seed: u64, entries: usize| {
        let lines = Generator::new(&Config::day(seed, entries as _, 1_767_323_045_000)).map(|line| line.body.replace('\n', " ") + "\n");
        file(&format!("{seed}.log"), &lines.collect::<String>())
    };
    bench.run(&format!("import -n web --format text {}", logs(1, args.queried_entries)?))?;
    AdminClient::new(bench.cluster.indexers[0].channel.clone()).settle(SettleRequest {}).await?;
    bench.run(&format!("write-limit set namespace -n backfill --entries-per-s {}", args.backfill_rate))?;
    let load = format!("load -n web --reads {} --rate {} --steps 1 --p99 10s -o json", file("queries", QUERIES)?, args.query_rate);
    let p99_ms = |seconds: usize| {
        let report: Value = serde_json::from_str(&bench.run(&format!("{load} --step {seconds}s"))?)?;
        report["steps"][0]["reads"]["p99_ms"].as_f64().context("the report has no p99")
    };
    p99_ms(2)?;
    for round in 1..=2 {
        let history = logs(1 + round, args.backfill_rate * 2 * QUERY_SECONDS)?;
        let alone = p99_ms(QUERY_SECONDS)?;
        let mut import = bench.command(&format!("import -n backfill --format text {history}"));
        let mut import = Process(import.stdout(Stdio::null()).stderr(Stdio::null()).spawn()?);
        sleep(BACKFILL_START).await;
        let during = p99_ms(QUERY_SECONDS)?;
        ensure!(import.0.try_wait()?.is_none(), "the backfill ended before the queries");
        drop(import);
        let (rate, change) = (args.backfill_rate, 100.0 * (during / alone - 1.0));
        println!("query p99, round {round}: {alone:.1} ms alone, {during:.1} ms during a backfill at {rate} entries/s ({change:+.0} %)");
        // The held requests of the import are still to be written.
        sleep(BACKFILL_START).await;
        AdminClient::new(bench.cluster.indexers[0].channel.clone()).settle(SettleRequest {}).await?;
    }
    Ok(())
}
