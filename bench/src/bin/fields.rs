//! Compares queries on JSON fields with DuckDB in one run: counts of lines whose field is in a range or has a value.
//!
//! `cargo run --release -p siltstone-bench --bin fields [-- LINES]`. Default: 1,000,000 generated lines.
//!
//! Siltstone gets no schema: each line is the body of an entry. DuckDB is given the type of each field and is queried twice: on the NDJSON file,
//! and on a table loaded from it beforehand. All counts must agree. `bench/peers/bench-duckdb.sh` installs DuckDB.
//!
//! Also measures the time to list the most frequent patterns, over all lines and over one hour.

use anyhow::{Context, ensure};
use serde_json::Value;
use siltstone_core::{CallerScope, Entry, NamespaceSet, Principal, SystemClock};
use siltstone_disk::RealDisk;
use siltstone_ingest::{IncomingEntry, RequestKey};
use siltstone_loggen::{Config, Generator, LogEntry};
use siltstone_metadata_client::MetadataClientExt;
use siltstone_node::{Node, NodeConfig, NodeParts};
use siltstone_query::{Expr, ParseOptions, TimeRange, parse};
use siltstone_search::query::{RowFilter, count, patterns};
use std::fs::File;
use std::io::{BufWriter, Write};
use std::path::Path;
use std::process::{Command, Stdio};
use std::sync::Arc;
use std::time::Instant;
use tokio::task::JoinSet;

const NAMESPACE: &str = "bench";

/// The end of the generated time range (exclusive).
const END_MS: i64 = 1_767_323_045_000;

/// Entries per request, as in `siltstone import`.
const REQUEST_ENTRIES: u64 = 2_000;

/// Maximum number of requests in flight.
const REQUESTS_AT_ONCE: usize = 48;

/// Number of patterns to return, as in `siltstone patterns`.
const PATTERNS_SHOWN: usize = 20;

/// Runs per query. The first run is cold; the others are served from memory.
const ROUNDS: usize = 6;

/// Each case is a Siltstone query and, for DuckDB, the field, its type and the condition.
const QUESTIONS: [(&str, [&str; 3]); 4] = [
    ("latency_ms>1000", ["latency_ms", "BIGINT", "latency_ms > 1000"]),
    ("timestamp_ms>=1767280000000", ["timestamp_ms", "BIGINT", "timestamp_ms >= 1767280000000"]),
    ("status:503", ["status", "VARCHAR", "status = '503'"]),
    ("\"severity\":ERROR", ["severity", "VARCHAR", "severity = 'ERROR'"]),
];

struct Measured {
    count: u64,
    first_s: f64,
    best_s: f64,
}

fn main() -> anyhow::Result<()> {
    let lines = std::env::args().nth(1).map_or(Ok(1_000_000), |lines| lines.parse::<u64>()).context("LINES must be a number")?;
    let folder = tempfile::tempdir()?;
    let path = folder.path().join("lines.ndjson");
    let runtime = tokio::runtime::Builder::new_multi_thread().enable_all().build()?;
    let ours = runtime.block_on(with_siltstone(lines, &folder.path().join("data"), &path))?;
    println!("{lines} lines, {:.0} MB", path.metadata()?.len() as f64 / 1e6);
    println!("{:30} {:>9} | {:>9} {:>9} | {:>9} {:>7} | {:>9} {:>7}", "ms", "lines", "first", "again", "file", "ratio", "table", "ratio");
    for (((query, _), ours), theirs) in QUESTIONS.iter().zip(ours).zip(with_duckdb(&path)?) {
        let seconds = |name: &str| theirs[name].as_f64().context("DuckDB's result has no timing");
        ensure!(theirs["count"].as_u64() == Some(ours.count), "{query}: counted {} lines, but DuckDB counted {}", ours.count, theirs["count"]);
        let (file_s, table_s) = (seconds("on_file_s")?, seconds("in_table_s")?);
        println!(
            "{query:30} {:>9} | {:>9.2} {:>9.2} | {:>9.2} {:>6.1}x | {:>9.2} {:>6.1}x",
            ours.count,
            ours.first_s * 1e3,
            ours.best_s * 1e3,
            file_s * 1e3,
            file_s / ours.best_s,
            table_s * 1e3,
            table_s / ours.best_s
        );
    }
    Ok(())
}

/// Writes the lines to `path`, ingests them into a server with the data directory `data`, and runs all queries.
async fn with_siltstone(lines: u64, data: &Path, path: &Path) -> anyhow::Result<Vec<Measured>> {
    std::fs::create_dir(data)?;
    let on_fatal = Arc::new(|cause| panic!("{cause}"));
    let parts = NodeParts { disk: Arc::new(RealDisk), clock: Arc::new(SystemClock), random: 1, on_fatal, on_wait: Arc::new(drop) };
    let node = Node::start(NodeConfig::dev(data.to_owned()), parts).await?;
    node.indexer().views().metadata().create_namespace(NAMESPACE).await?;
    let all = || NamespaceSet::All;
    let scope = Arc::new(CallerScope::from_authenticator(Principal("bench".to_owned()), all(), all(), all()));
    let mut file = BufWriter::new(File::create(path)?);
    let (mut generator, mut entry) = (Generator::new(&Config::day(1, lines, END_MS)), LogEntry::default());
    let mut writes = JoinSet::new();
    let requests = lines.div_ceil(REQUEST_ENTRIES);
    for sequence in 1..=requests {
        let mut entries = Vec::new();
        while entries.len() < REQUEST_ENTRIES as usize && generator.next_into(&mut entry) {
            let mut body = Vec::new();
            entry.write_ndjson(&mut body);
            file.write_all(&body)?;
            body.pop();
            entries.push(Entry { namespace: NAMESPACE.to_owned(), timestamp_ns: Some(entry.timestamp_ms * 1_000_000), body, ..Entry::default() });
        }
        if writes.len() >= REQUESTS_AT_ONCE {
            writes.join_next().await.transpose()?.transpose()?;
        }
        let (ingest, scope) = (node.indexer().ingest()?.clone(), scope.clone());
        let key = RequestKey { producer: "bench".to_owned(), sequence, is_in_order: true };
        writes.spawn(async move {
            let arrivals = entries.into_iter().map(IncomingEntry::from);
            if sequence == requests {
                ingest.write_and_flush(&scope, Some(key), arrivals).await
            } else {
                ingest.write(&scope, Some(key), arrivals).await
            }
        });
    }
    while let Some(written) = writes.join_next().await {
        written??;
    }
    file.flush()?;
    let settled = node.indexer().settle().await?;
    let mut measured = Vec::new();
    for (query, _) in QUESTIONS {
        let filter = RowFilter { expr: parse(query, &ParseOptions { now_ns: 0 })?.expr, range: TimeRange::ALL };
        let view = node.indexer().views().open(&[NAMESPACE.to_owned()], Some(settled)).await?;
        let asked = tokio::task::spawn_blocking(move || measure(|| Ok(count(&view.namespaces, &filter)?.total())));
        measured.push(asked.await??);
    }
    let end_ns = END_MS * 1_000_000;
    for (lines, range) in [("all lines", TimeRange::ALL), ("an hour", TimeRange { start_ns: end_ns - 3_600_000_000_000, end_ns })] {
        let filter = RowFilter { expr: Expr::All, range };
        let view = node.indexer().views().open(&[NAMESPACE.to_owned()], Some(settled)).await?;
        let ask = move || measure(|| Ok(patterns(&view.namespaces, &filter, None, PATTERNS_SHOWN, false)?.patterns_total));
        let Measured { count, first_s, best_s } = tokio::task::spawn_blocking(ask).await??;
        println!("{count} patterns of {lines}: {:.1} ms cold, {:.1} ms warm", first_s * 1e3, best_s * 1e3);
    }
    node.shutdown().await;
    Ok(measured)
}

/// Times several runs of a query.
fn measure<F>(mut ask: F) -> anyhow::Result<Measured>
where
    F: FnMut() -> anyhow::Result<u64>,
{
    let mut seconds = Vec::new();
    let mut count = 0;
    for _ in 0..ROUNDS {
        let started = Instant::now();
        count = ask()?;
        seconds.push(started.elapsed().as_secs_f64());
    }
    Ok(Measured { count, first_s: seconds[0], best_s: seconds.into_iter().fold(f64::INFINITY, f64::min) })
}

/// Returns DuckDB's result for each query.
fn with_duckdb(path: &Path) -> anyhow::Result<Vec<Value>> {
    let installed =
        Command::new("bench/peers/bench-duckdb.sh").stderr(Stdio::inherit()).output().context("failed to run bench/peers/bench-duckdb.sh")?;
    ensure!(installed.status.success(), "failed to install DuckDB with bench/peers/bench-duckdb.sh");
    let python = String::from_utf8(installed.stdout)?;
    let questions = QUESTIONS.iter().flat_map(|(_, question)| question);
    let asked = Command::new(python.trim()).arg("bench/peers/fields.py").arg(path).args(questions).stderr(Stdio::inherit()).output()?;
    ensure!(asked.status.success(), "the DuckDB benchmark failed");
    let answers = String::from_utf8(asked.stdout)?;
    answers.lines().map(|line| serde_json::from_str(line).context("failed to parse DuckDB's result")).collect()
}
