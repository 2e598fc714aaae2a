//! Measures how much of its read-only rate a mixed top-10 load keeps while entries are updated by id.
//!
//! `cargo run --release -p siltstone-bench --bin updates`, after `cargo build --release -p siltstone`. `SILTSTONE_PROGRAM` selects another binary.
//! Read-only phases and phases with updates alternate. The first phase is also reported separately, because only it has no replaced or live rows.

mod server;

use anyhow::{Result, ensure};
use clap::Parser;
use server::Server;
use siltstone_loggen::{Config, Generator};
use siltstone_proto::v1::admin_client::AdminClient;
use siltstone_proto::v1::ingest_client::IngestClient;
use siltstone_proto::v1::search_client::SearchClient;
use siltstone_proto::v1::{CountRequest, LogEntry, Order, QuerySpec, SearchRequest, SettleRequest, WriteRequest};
use std::time::Duration;
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep_until};
use tonic::transport::Channel;

/// 2026-03-01T00:00:00Z.
const END_MS: i64 = 1_772_323_200_000;
const NAMESPACE: &str = "bench";
const LOAD_REQUEST_ENTRIES: usize = 2_000;
const LOAD_REQUESTS_MAX: usize = 16;
const UPDATE_REQUEST_ENTRIES: u64 = 50;

const KINDS: [(&str, [&str; 2]); 8] = [
    ("term", ["timeout", "request"]),
    ("and", ["connection failed", "order payment"]),
    ("or", ["timeout OR refused", "error OR failed OR retry"]),
    ("phrase", ["\"connection refused\"", "\"failed to\""]),
    ("prefix", ["conn*", "retr*"]),
    ("wildcard", ["conn*ion", "*Exception"]),
    ("regex", ["/time(out|d)/", "/re(fus|tri)ed/"]),
    ("fuzzy", ["timout~1", "conection~2"]),
];

#[derive(Parser)]
struct Arguments {
    /// Entries to load.
    #[arg(long, default_value_t = 1_000_000, value_parser = clap::value_parser!(u64).range(1..))]
    lines: u64,
    /// Updates per second.
    #[arg(long, default_value_t = 1_000, value_parser = clap::value_parser!(u64).range(1..))]
    rate: u64,
    /// Pairs of a read-only phase and a phase with updates.
    #[arg(long, default_value_t = 3, value_parser = clap::value_parser!(u64).range(1..))]
    rounds: u64,
    /// Duration of each phase.
    #[arg(long, default_value_t = 15)]
    seconds: u64,
    /// Concurrent readers. Each sends its next query when the previous one returns.
    #[arg(long, default_value_t = 2)]
    readers: usize,
}

/// The queries of some phases.
#[derive(Clone, Copy, Default)]
struct Reads {
    seconds: f64,
    /// The number of queries and the sum of their latencies in seconds.
    by_kind: [(u64, f64); KINDS.len()],
}

impl Reads {
    fn add(&mut self, other: Self) {
        self.seconds += other.seconds;
        self.by_kind.iter_mut().zip(other.by_kind).for_each(|(sum, more)| *sum = (sum.0 + more.0, sum.1 + more.1));
    }

    fn rate(&self) -> f64 {
        self.by_kind.iter().map(|(queries, _)| *queries).sum::<u64>() as f64 / self.seconds
    }
}

#[tokio::main(flavor = "current_thread")]
async fn main() -> Result<()> {
    let Arguments { lines, rate, rounds, seconds, readers } = Arguments::parse();
    let (server, duration) = (Server::start()?, Duration::from_secs(seconds));
    let (reading, writing) = (server.connect().await?, server.connect().await?);
    load(&writing, lines).await?;
    // Warms the caches.
    read(&reading, readers, duration / 5).await?;

    // The same distribution as the loaded lines. Generated up front, so that this process takes little CPU from the server.
    let random_id = |number: u64| (number.wrapping_mul(0x9e37_79b9_7f4a_7c15) >> 24) % lines;
    let updates = Generator::new(&Config::day(1, rate * seconds * rounds, END_MS)).zip(1..).map(|(line, number)| entry(line, random_id(number)));
    let mut updates = updates.collect::<Vec<_>>().into_iter();
    let (mut first, mut quiet, mut busy, mut updated, mut update_seconds) = (None, Reads::default(), Reads::default(), 0, 0.0);
    for round in 1..=rounds {
        let without = read(&reading, readers, duration).await?;
        let entries = updates.by_ref().take((rate * seconds) as usize).collect();
        let (with, (accepted, took)) = tokio::try_join!(read(&reading, readers, duration), update(&writing, entries, rate))?;
        println!("round {round}: {:.0} queries/s read-only, {:.0} with updates", without.rate(), with.rate());
        first.get_or_insert(without);
        quiet.add(without);
        busy.add(with);
        (updated, update_seconds) = (updated + accepted, update_seconds + took.as_secs_f64());
    }
    let count = SearchClient::new(reading).count(CountRequest { spec: spec("*") }).await?.into_inner().count;
    ensure!(count == lines, "{count} entries exist after the updates, but there are {lines} ids");

    let first = first.unwrap_or_default();
    println!("{:10} {:>12} {:>12} {:>12}", "mean ms", "first phase", "read-only", "updates");
    for (index, (kind, _)) in KINDS.iter().enumerate() {
        let [first, quiet, busy] = [first, quiet, busy].map(|reads| 1e3 * reads.by_kind[index].1 / reads.by_kind[index].0 as f64);
        println!("{kind:10} {first:>12.2} {quiet:>12.2} {busy:>12.2}");
    }
    println!("{:10} {:>12.0} {:>12.0} {:>12.0}", "queries/s", first.rate(), quiet.rate(), busy.rate());
    let [of_quiet, of_first] = [quiet, first].map(|reads| 100.0 * busy.rate() / reads.rate());
    println!("{:.0} updates/s keep {of_quiet:.1} % of the read-only rate, and {of_first:.1} % of the first phase's", updated as f64 / update_seconds);
    Ok(())
}

fn entry(line: siltstone_loggen::LogEntry, id: u64) -> LogEntry {
    LogEntry {
        id: format!("line-{id}"),
        namespace: NAMESPACE.to_owned(),
        deployment: line.deployment.to_owned(),
        pod: line.pod,
        container: line.container.to_owned(),
        timestamp_ns: Some(line.timestamp_ms * 1_000_000),
        body: line.body.into(),
        ..LogEntry::default()
    }
}

fn spec(query: &str) -> Option<QuerySpec> {
    Some(QuerySpec { namespaces: vec![NAMESPACE.to_owned()], query: query.to_owned(), ..QuerySpec::default() })
}

async fn write(channel: Channel, request: WriteRequest) -> Result<u64> {
    let response = IngestClient::new(channel).write(request).await?.into_inner();
    ensure!(response.refused == 0, "the server rejected entries: {:?}", response.refusals.first());
    Ok(response.accepted)
}

async fn load(channel: &Channel, lines: u64) -> Result<()> {
    let (begun, mut writes) = (Instant::now(), JoinSet::new());
    let mut entries = Generator::new(&Config::day(1, lines, END_MS)).zip(0..).map(|(line, id)| entry(line, id));
    for sequence in 1..=lines.div_ceil(LOAD_REQUEST_ENTRIES as u64) {
        if writes.len() == LOAD_REQUESTS_MAX {
            writes.join_next().await.transpose()?.transpose()?;
        }
        // A request with a key waits for a busy writer instead of being rejected.
        let (producer, entries) = ("load".to_owned(), entries.by_ref().take(LOAD_REQUEST_ENTRIES).collect());
        writes.spawn(write(channel.clone(), WriteRequest { producer, sequence, entries, ..WriteRequest::default() }));
    }
    writes.join_all().await.into_iter().try_for_each(|written| written.map(drop))?;
    let written = begun.elapsed();
    AdminClient::new(channel.clone()).settle(SettleRequest {}).await?;
    println!("{lines} entries with ids written in {written:.1?} and indexed in {:.1?}", begun.elapsed());
    Ok(())
}

/// Sends on a fixed schedule, however long responses take. Returns the number of accepted entries and the time until the last response.
async fn update(channel: &Channel, entries: Vec<LogEntry>, rate: u64) -> Result<(u64, Duration)> {
    let (begun, mut writes) = (Instant::now(), JoinSet::new());
    let mut requests = entries.chunks(UPDATE_REQUEST_ENTRIES as usize).zip(0..).peekable();
    while let Some((entries, number)) = requests.next() {
        sleep_until(begun + Duration::from_secs(number * UPDATE_REQUEST_ENTRIES).div_f64(rate as f64)).await;
        writes.spawn(write(channel.clone(), WriteRequest { entries: entries.to_vec(), flush: requests.peek().is_none(), ..WriteRequest::default() }));
    }
    Ok((writes.join_all().await.into_iter().sum::<Result<u64>>()?, begun.elapsed()))
}

async fn read(channel: &Channel, readers: usize, duration: Duration) -> Result<Reads> {
    let (begun, mut tasks) = (Instant::now(), JoinSet::new());
    for reader in 0..readers {
        let mut search = SearchClient::new(channel.clone());
        tasks.spawn(async move {
            let mut reads = Reads::default();
            for number in (3 * reader..).take_while(|_| begun.elapsed() < duration) {
                let (kind, sent) = (number % KINDS.len(), Instant::now());
                let query = KINDS[kind].1[number / KINDS.len() % 2];
                let request = SearchRequest { spec: spec(query), limit: 10, order: Order::Best.into(), ..SearchRequest::default() };
                ensure!(!search.search(request).await?.into_inner().rows.is_empty(), "{query} matches nothing; load more lines");
                reads.by_kind[kind] = (reads.by_kind[kind].0 + 1, reads.by_kind[kind].1 + sent.elapsed().as_secs_f64());
            }
            Ok(reads)
        });
    }
    let mut all = Reads::default();
    tasks.join_all().await.into_iter().try_for_each(|reads| reads.map(|reads| all.add(reads)))?;
    Ok(Reads { seconds: begun.elapsed().as_secs_f64(), ..all })
}
