//! Measures cold query latency, startup time and memory of indexers, against a real S3 server behind a proxy that delays each request.
//!
//! Runs the `siltstone` binary as a black box. `xtask/scripts/test-tools.sh` installs the S3 server.

mod cluster;
mod traffic;

use anyhow::{Context, Result, ensure};
use clap::{Parser, Subcommand};
use cluster::{Cluster, Process};
use siltstone_testkit::s3_proxy::{ProxiedRequest, longest_chain};
use std::path::PathBuf;
use std::time::{Duration, Instant};

#[derive(Parser)]
struct Arguments {
    /// The binary to measure.
    #[arg(long, env = "SILTSTONE_PROGRAM", default_value = "target/release/siltstone", global = true)]
    program: PathBuf,
    /// Delay added to each S3 request of the processes that start cold.
    #[arg(long, default_value_t = 60, global = true)]
    delay_ms: u64,
    /// Timeout for the whole run, in seconds.
    #[arg(long, default_value_t = 1_800, global = true)]
    seconds_max: u64,
    #[command(subcommand)]
    bench: Bench,
}

#[derive(Subcommand)]
enum Bench {
    /// Latency of the first and second query on newly started processes, over one namespace.
    Cold {
        #[arg(long, default_value_t = 1_000_000)]
        entries: u64,
        /// Number of search processes.
        #[arg(long, default_value_t = 1)]
        indexers: usize,
        /// Disk cache size per process. 0 disables the cache.
        #[arg(long, default_value = "1GiB")]
        cache_bytes: String,
    },
    /// Memory use of three processes that ingest and search many namespaces, and startup time of a fourth.
    Namespaces {
        #[arg(long, default_value_t = 10_000_000)]
        entries: u64,
        #[arg(long, default_value_t = 1_000, value_parser = clap::value_parser!(u64).range(1..))]
        namespaces: u64,
        /// Number of namespaces to search. Entries are counted in all of them.
        #[arg(long, default_value_t = 1_000)]
        searched: u64,
        /// Memory limit per process.
        #[arg(long, default_value = "1GiB", value_parser = siltstone_node::parse_bytes)]
        memory: u64,
    },
}

const QUERIES: [&str; 3] = ["timeout", "\"connection refused\"", "near:\"the database does not answer\""];

#[tokio::main]
async fn main() -> Result<()> {
    let Arguments { program, delay_ms, seconds_max, bench } = Arguments::parse();
    let cluster = Cluster::start(program, Duration::from_millis(delay_ms)).await?;
    let run = async {
        match bench {
            Bench::Cold { entries, indexers, cache_bytes } => cold(&cluster, entries, indexers, &cache_bytes).await,
            Bench::Namespaces { entries, namespaces, searched, memory } => many_namespaces(&cluster, entries, namespaces, searched, memory).await,
        }
    };
    tokio::time::timeout(Duration::from_secs(seconds_max), run).await.context("the run exceeded --seconds-max")?
}

async fn cold(cluster: &Cluster, entries: u64, indexers: usize, cache_bytes: &str) -> Result<()> {
    let writers = [Process::start(cluster.indexer().args(["--roles", "ingest,build,embed"])).await?];
    traffic::fill(&writers, entries, 1).await?;
    println!("| query | cache | rows | ms | requests one after the other | GET requests | MB |\n|---|---|---|---|---|---|---|");
    for query in QUERIES {
        let mut searchers = Vec::new();
        for _ in 0..indexers.max(1) {
            searchers.push(Process::start(cluster.delayed_indexer().args(["--roles", "search", "--cache-bytes", cache_bytes])).await?);
        }
        let channel = searchers[0].connect().await?;
        reads_until_quiet(cluster).await;
        for cache in ["cold", "warm"] {
            let begun = Instant::now();
            let rows = traffic::search(&channel, 0, query).await?;
            let ms = begun.elapsed().as_millis();
            let reads = reads_until_quiet(cluster).await;
            let megabytes = reads.iter().map(|read| read.response_bytes).sum::<u64>() as f64 / 1e6;
            println!("| `{query}` | {cache} | {rows} | {ms} | {} | {} | {megabytes:.1} |", longest_chain(&reads), reads.len());
        }
        searchers.into_iter().try_for_each(Process::stop)?;
    }
    Ok(())
}

/// Returns the GET requests, including read-ahead after the response. Excludes the HEAD requests that monitor the object store.
async fn reads_until_quiet(cluster: &Cluster) -> Vec<ProxiedRequest> {
    let mut reads = Vec::new();
    loop {
        tokio::time::sleep(Duration::from_secs(1)).await;
        let before = reads.len();
        reads.extend(cluster.proxy.take_requests().into_iter().filter(|request| request.method == "GET"));
        if reads.len() == before {
            return reads;
        }
    }
}

async fn many_namespaces(cluster: &Cluster, entries: u64, namespaces: u64, searched: u64, memory_bytes: u64) -> Result<()> {
    let (mut indexers, mut channels) = (Vec::new(), Vec::new());
    for _ in 0..3 {
        let indexer = Process::start(cluster.indexer().args(["--memory", &memory_bytes.to_string()])).await?;
        channels.push(indexer.connect().await?);
        indexers.push(indexer);
    }
    let empty_bytes = idle_bytes(cluster).await?;
    traffic::fill(&indexers, entries, namespaces).await?;
    for (namespace, channel) in (0..namespaces.min(searched)).zip(channels.iter().cycle()) {
        for query in QUERIES {
            traffic::search(channel, namespace, query).await?;
        }
    }
    let found = traffic::count(&channels[0], namespaces).await?;
    let peaks = indexers.iter().map(|indexer| indexer.status_bytes("VmHWM")).collect::<Result<Vec<_>>>()?;
    println!("peak resident MiB, of {}: {:?}", memory_bytes >> 20, peaks.iter().map(|bytes| bytes >> 20).collect::<Vec<_>>());
    println!("bytes per idle namespace in a search process: {}", idle_bytes(cluster).await?.saturating_sub(empty_bytes) / namespaces);

    let begun = Instant::now();
    let fourth = Process::start(&mut cluster.delayed_indexer()).await?;
    let ready = begun.elapsed();
    traffic::search(&fourth.connect().await?, namespaces - 1, "").await?;
    println!("new process: ready after {ready:.2?}, first response after {:.2?}", begun.elapsed());
    ensure!(found == entries, "found {found} of {entries} entries");
    ensure!(peaks.iter().all(|peak| *peak <= memory_bytes), "a process exceeded its memory limit");
    Ok(())
}

/// Returns the heap size of a search process that has served no query. It varies by about 100 KB, so it is only meaningful with many namespaces.
async fn idle_bytes(cluster: &Cluster) -> Result<u64> {
    // Make the allocator release free memory and avoid huge pages.
    let allocator = [("_RJEM_MALLOC_CONF", "dirty_decay_ms:0,tcache:false,thp:never")];
    let idle = Process::start(cluster.indexer().args(["--roles", "search"]).envs(allocator)).await?;
    tokio::time::sleep(Duration::from_secs(1)).await;
    let bytes = idle.status_bytes("RssAnon")?;
    idle.stop()?;
    Ok(bytes)
}
