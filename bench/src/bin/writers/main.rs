//! Measures three ingesting indexers: the cost in object store requests, the time until an entry is searchable on all of them, and how long
//! losing one blocks writes.
//!
//! `SILTSTONE_PROGRAM=target/release/siltstone cargo run --release -p siltstone-bench --bin writers`
//!
//! The store is a directory. Indexers count its requests as they do for S3, where the disk cache would save some reads.

mod load;

use anyhow::{Context, ensure};
use clap::Parser;
use siltstone_bench::cluster::Cluster;
use siltstone_proto::v1::ingest_client::IngestClient;
use siltstone_proto::v1::search_client::SearchClient;
use siltstone_proto::v1::{CountRequest, LogEntry, QuerySpec, WriteRequest};
use std::path::PathBuf;
use std::time::Duration;
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep, timeout};
use tonic::transport::Channel;

/// List prices of S3 Standard in us-east-1. LIST is priced as PUT, HEAD as GET, and DELETE is free.
const DOLLARS_PER_PUT: f64 = 5e-6;
const DOLLARS_PER_GET: f64 = 0.4e-6;

/// Time to create namespaces and embed the common patterns before measurement starts.
const WARM_UP: Duration = Duration::from_secs(3);

/// Not a divisor of the flush interval, so that probes sample all of its phases.
const PROBE_INTERVAL: Duration = Duration::from_millis(47);

/// A probe that takes longer fails the run.
const PROBE_MAX: Duration = Duration::from_secs(30);

#[derive(Parser)]
struct Args {
    /// The siltstone binary.
    #[arg(long, env = "SILTSTONE_PROGRAM", default_value = "target/release/siltstone")]
    program: PathBuf,
    /// Ingest rates in MB of bodies per second, one table row each.
    #[arg(long, value_delimiter = ',', default_value = "0.1,1,10,100")]
    rates: Vec<f64>,
    /// Background load during latency measurements, in MB per second.
    #[arg(long, default_value_t = 1.0)]
    background: f64,
    /// Duration of each rate measurement and of the visibility measurement.
    #[arg(long, default_value_t = 15)]
    seconds: u64,
}

#[tokio::main]
async fn main() -> anyhow::Result<()> {
    let args = Args::parse();
    ensure!(args.seconds > 0 && args.background > 0.0 && args.rates.iter().all(|rate| *rate > 0.0), "rates and seconds must be greater than 0");
    let (lines, window) = (load::lines(), Duration::from_secs(args.seconds));
    println!("| MB/s | reached | puts a second | puts a GB | reads a GB | $ a GB | $ in 30 days | |\n|---|---|---|---|---|---|---|---|");
    for rate in args.rates {
        let cluster = Cluster::start(&args.program, 3)?;
        let _load = load::start(cluster.channels(), lines.clone(), rate);
        sleep(WARM_UP).await;
        print_cost(&cluster, rate, window).await?;
    }
    let cluster = Cluster::start(&args.program, 3)?;
    let (channels, background) = (cluster.channels(), load::start(cluster.channels(), lines, args.background));
    sleep(WARM_UP).await;
    // Creates the namespaces for all probes.
    time_until_written(channels[0].clone(), 0).await?;
    let times = probe(window, |number| time_until_found(channels.clone(), number)).await?;
    let [p50, p99, max] = [50, 99, 100].map(|percent| times[(times.len() * percent).div_ceil(100) - 1].as_millis());
    println!("\nacknowledged to searchable on all three, at {} MB/s: p50 {p50} ms, p99 {p99} ms, max {max} ms, n={}", args.background, times.len());
    drop(background);
    for (signal, victim) in ["STOP", "KILL"].into_iter().zip(&cluster.indexers[1..]) {
        let fault = async {
            sleep(Duration::from_secs(1)).await;
            victim.signal(signal)
        };
        let (writes, ()) = tokio::try_join!(probe(Duration::from_secs(4), |number| time_until_written(channels[0].clone(), number)), fault)?;
        let (longest, repeats) = (writes[writes.len() - 1].0.as_millis(), writes.iter().map(|(_, repeats)| repeats).sum::<u32>());
        println!("SIG{signal} to another indexer: the slowest of {} writes took {longest} ms; {repeats} client retries", writes.len());
    }
    Ok(())
}

async fn print_cost(cluster: &Cluster, rate: f64, window: Duration) -> anyhow::Result<()> {
    let (before, begun) = (cluster.metrics()?, Instant::now());
    sleep(window).await;
    let (after, seconds) = (cluster.metrics()?, begun.elapsed().as_secs_f64());
    let growth = |name: &str| after.get(name).zip(before.get(name)).map(|(after, before)| after - before).with_context(|| format!("no {name}"));
    let requests = |operations: [&str; 3]| -> anyhow::Result<f64> {
        operations.iter().map(|operation| growth(&format!("store_requests_total{{operation=\"{operation}\"}}"))).sum()
    };
    let (puts, reads) = (requests(["put", "put_if_absent", "list"])?, requests(["get", "get_range", "head"])?);
    let gb = growth("body_bytes_total")? / 1e9;
    let (reached, dollars_per_gb) = (gb * 1e3 / seconds, (puts * DOLLARS_PER_PUT + reads * DOLLARS_PER_GET) / gb);
    let monthly = dollars_per_gb * rate / 1e3 * 30.0 * 86_400.0;
    let note = if reached < 0.9 * rate { "not reached: extrapolated from the achieved rate" } else { "measured" };
    println!(
        "| {rate} | {reached:.2} | {:.1} | {:.0} | {:.0} | {dollars_per_gb:.4} | {monthly:.0} | {note} |",
        puts / seconds,
        puts / gb,
        reads / gb
    );
    Ok(())
}

/// Starts probes at a fixed rate, without waiting for earlier ones. Returns their results in ascending order.
async fn probe<T, F>(window: Duration, begin: impl Fn(usize) -> F) -> anyhow::Result<Vec<T>>
where
    T: Ord + Send + 'static,
    F: Future<Output = anyhow::Result<T>> + Send + 'static,
{
    let (mut probes, mut ticks) = (JoinSet::new(), tokio::time::interval(PROBE_INTERVAL));
    for number in 0..window.div_duration_f64(PROBE_INTERVAL) as usize {
        ticks.tick().await;
        probes.spawn(timeout(PROBE_MAX, begin(number)));
    }
    let mut results = probes.join_all().await.into_iter().map(|result| result?).collect::<anyhow::Result<Vec<T>>>()?;
    results.sort_unstable();
    Ok(results)
}

fn probe_entry(namespace: usize, body: &str) -> LogEntry {
    LogEntry { namespace: format!("probe-{namespace}"), body: body.as_bytes().to_vec().into(), ..LogEntry::default() }
}

/// Measures the time from an entry's acknowledgement until every indexer counts it, polling every 20 ms without a commit token.
async fn time_until_found(channels: Vec<Channel>, number: usize) -> anyhow::Result<Duration> {
    let word = format!("probe{number}");
    let entry = probe_entry(number % 8, &word);
    let spec = QuerySpec { namespaces: vec![entry.namespace.clone()], query: word, ..QuerySpec::default() };
    write(&channels[number % channels.len()], &WriteRequest { entries: vec![entry], ..WriteRequest::default() }).await?;
    let (acknowledged, mut searches) = (Instant::now(), JoinSet::new());
    for channel in channels {
        let (mut search, request) = (SearchClient::new(channel), CountRequest { spec: Some(spec.clone()) });
        searches.spawn(async move {
            while !search.count(request.clone()).await.is_ok_and(|answer| answer.get_ref().count > 0) {
                sleep(Duration::from_millis(20)).await;
            }
        });
    }
    searches.join_all().await;
    Ok(acknowledged.elapsed())
}

/// Returns the time until a request that needs every writer is acknowledged, and the number of retries. Every second request has a key.
async fn time_until_written(channel: Channel, number: usize) -> anyhow::Result<(Duration, u32)> {
    let begun = Instant::now();
    let producer = if number.is_multiple_of(2) { format!("probe {number} at {begun:?}") } else { String::new() };
    let entries = (0..24).map(|namespace| probe_entry(namespace, "written")).collect();
    let request = WriteRequest { producer, sequence: 1, entries, ..WriteRequest::default() };
    let repeats = write(&channel, &request).await?;
    Ok((begun.elapsed(), repeats))
}

/// Retries a request until it is acknowledged. Returns the number of retries.
async fn write(channel: &Channel, request: &WriteRequest) -> anyhow::Result<u32> {
    let (begun, mut repeats) = (Instant::now(), 0);
    while let Err(status) = IngestClient::new(channel.clone()).write(request.clone()).await {
        ensure!(begun.elapsed() < PROBE_MAX, "failed to write: {status}");
        eprintln!("retrying a probe: {}", status.message());
        repeats += 1;
        sleep(PROBE_INTERVAL).await;
    }
    Ok(repeats)
}
