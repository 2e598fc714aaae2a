//! Three indexers that all take entries: what that costs in requests to the object store, how soon an entry is found everywhere, and how long the
//! loss of one stops writes.
//!
//! `SILTSTONE_PROGRAM=target/release/siltstone cargo run --release -p siltstone-bench --bin writers`
//!
//! The store is a directory. Indexers count its requests as they count those to S3, where the disk cache would spare some reads.

mod cluster;
mod load;

use anyhow::{Context, ensure};
use clap::Parser;
use cluster::Cluster;
use siltstone_proto::v1::ingest_client::IngestClient;
use siltstone_proto::v1::search_client::SearchClient;
use siltstone_proto::v1::{CountRequest, LogEntry, QuerySpec, WriteRequest};
use std::path::PathBuf;
use std::time::Duration;
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep, timeout};
use tonic::transport::Channel;

/// List prices of S3 Standard in us-east-1. A list costs as much as a put, a head as much as a get, a delete nothing.
const DOLLARS_PER_PUT: f64 = 5e-6;
const DOLLARS_PER_GET: f64 = 0.4e-6;

/// Namespaces are made and the common patterns embedded before anything is counted.
const WARM_UP: Duration = Duration::from_secs(3);

/// No divisor of the flush interval, so that probes meet all of its phases.
const PROBE_INTERVAL: Duration = Duration::from_millis(47);

/// A probe that takes longer fails the run.
const PROBE_MAX: Duration = Duration::from_secs(30);

#[derive(Parser)]
struct Args {
    /// The program siltstone.
    #[arg(long, env = "SILTSTONE_PROGRAM", default_value = "target/release/siltstone")]
    program: PathBuf,
    /// Megabytes of bodies a second, one row of the table each.
    #[arg(long, value_delimiter = ',', default_value = "0.1,1,10,100")]
    rates: Vec<f64>,
    /// Megabytes a second beside which times are measured.
    #[arg(long, default_value_t = 1.0)]
    background: f64,
    /// How long each rate, and the time until entries are found, is measured.
    #[arg(long, default_value_t = 15)]
    seconds: u64,
}

#[tokio::main]
async fn main() -> anyhow::Result<()> {
    let args = Args::parse();
    ensure!(args.seconds > 0 && args.background > 0.0 && args.rates.iter().all(|rate| *rate > 0.0), "rates and seconds are above 0");
    let (lines, window) = (load::lines(), Duration::from_secs(args.seconds));
    println!("| MB/s | reached | puts a second | puts a GB | reads a GB | $ a GB | $ in 30 days | |\n|---|---|---|---|---|---|---|---|");
    for rate in args.rates {
        let cluster = Cluster::start(&args.program)?;
        let _load = load::start(cluster.channels(), lines.clone(), rate);
        sleep(WARM_UP).await;
        print_cost(&cluster, rate, window).await?;
    }
    let cluster = Cluster::start(&args.program)?;
    let (channels, background) = (cluster.channels(), load::start(cluster.channels(), lines, args.background));
    sleep(WARM_UP).await;
    // Makes the namespaces of all probes.
    time_until_written(channels[0].clone(), 0).await?;
    let times = probe(window, |number| time_until_found(channels.clone(), number)).await?;
    let [p50, p99, max] = [50, 99, 100].map(|percent| times[(times.len() * percent).div_ceil(100) - 1].as_millis());
    println!("\nacknowledged to found on all three, beside {} MB/s: p50 {p50} ms, p99 {p99} ms, max {max} ms of {}", args.background, times.len());
    drop(background);
    for (signal, victim) in ["STOP", "KILL"].into_iter().zip(&cluster.indexers[1..]) {
        let fault = async {
            sleep(Duration::from_secs(1)).await;
            victim.signal(signal)
        };
        let (writes, ()) = tokio::try_join!(probe(Duration::from_secs(4), |number| time_until_written(channels[0].clone(), number)), fault)?;
        let (longest, repeats) = (writes[writes.len() - 1].0.as_millis(), writes.iter().map(|(_, repeats)| repeats).sum::<u32>());
        println!("SIG{signal} of another indexer: the longest of {} writes took {longest} ms; the client repeated {repeats}", writes.len());
    }
    Ok(())
}

async fn print_cost(cluster: &Cluster, rate: f64, window: Duration) -> anyhow::Result<()> {
    let (before, begun) = (cluster.metrics()?, Instant::now());
    sleep(window).await;
    let (after, seconds) = (cluster.metrics()?, begun.elapsed().as_secs_f64());
    let growth = |name: &str| after.get(name).zip(before.get(name)).map(|(after, before)| after - before).with_context(|| format!("read {name}"));
    let requests = |operations: [&str; 3]| -> anyhow::Result<f64> {
        operations.iter().map(|operation| growth(&format!("store_requests_total{{operation=\"{operation}\"}}"))).sum()
    };
    let (puts, reads) = (requests(["put", "put_if_absent", "list"])?, requests(["get", "get_range", "head"])?);
    let gb = growth("body_bytes_total")? / 1e9;
    let (reached, dollars_per_gb) = (gb * 1e3 / seconds, (puts * DOLLARS_PER_PUT + reads * DOLLARS_PER_GET) / gb);
    let monthly = dollars_per_gb * rate / 1e3 * 30.0 * 86_400.0;
    let note = if reached < 0.9 * rate { "not reached: computed from the counts at the rate that was" } else { "measured" };
    println!(
        "| {rate} | {reached:.2} | {:.1} | {:.0} | {:.0} | {dollars_per_gb:.4} | {monthly:.0} | {note} |",
        puts / seconds,
        puts / gb,
        reads / gb
    );
    Ok(())
}

/// Begins probes at a fixed pace, whether those before have ended or not. Their results, ascending.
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

/// From the acknowledgement of an entry until the last indexer has counted it, asked every 20 ms without a commit token.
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

/// Until a request that needs every writer is acknowledged, and how often it was repeated. Every second one has a key.
async fn time_until_written(channel: Channel, number: usize) -> anyhow::Result<(Duration, u32)> {
    let begun = Instant::now();
    let producer = if number.is_multiple_of(2) { format!("probe {number} at {begun:?}") } else { String::new() };
    let entries = (0..24).map(|namespace| probe_entry(namespace, "written")).collect();
    let request = WriteRequest { producer, sequence: 1, entries, ..WriteRequest::default() };
    let repeats = write(&channel, &request).await?;
    Ok((begun.elapsed(), repeats))
}

/// Sends a request until it is acknowledged. How often it was repeated.
async fn write(channel: &Channel, request: &WriteRequest) -> anyhow::Result<u32> {
    let (begun, mut repeats) = (Instant::now(), 0);
    while let Err(status) = IngestClient::new(channel.clone()).write(request.clone()).await {
        ensure!(begun.elapsed() < PROBE_MAX, "write: {status}");
        eprintln!("a probe is repeated: {}", status.message());
        repeats += 1;
        sleep(PROBE_INTERVAL).await;
    }
    Ok(repeats)
}
