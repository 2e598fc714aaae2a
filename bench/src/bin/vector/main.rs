//! Compares the clustered vector index with faiss (IVF with RaBitQ FastScan) and usearch (HNSW): queries per
//! CPU second at a recall@10 of 0.98, build time and size. Also measures recall with filters, and each kernel
//! level.
//!
//! All engines search the same generated log shards (`bench/capacity/shard_vectors.py`) in process, on one
//! thread, and rescore their candidates from full vectors in memory. Each result is the best of three runs.
//! `bench/peers/bench-peers.sh` installs the Python libraries, and `SILTSTONE_SHARED` names the test data
//! directory.
//!
//! The argument is the number of vectors (default: 1,000,000).

mod data;
mod ours;
mod peers;
mod table;

use anyhow::{Context, ensure};
use data::Data;
use ours::MemoryIndex;
use peers::Python;
use siltstone_vector::kernels;
use std::time::Instant;

/// The most selective filter must leave more rows than a query returns.
const ROWS_MIN: usize = 20_000;

fn main() -> anyhow::Result<()> {
    let rows = match std::env::args().nth(1).as_deref() {
        Some(rows) => rows.parse().context("expected a number of vectors")?,
        None => 1_000_000,
    };
    ensure!(rows >= ROWS_MIN, "the benchmark needs at least {ROWS_MIN} vectors");
    let (started, python) = (Instant::now(), Python::install()?);
    let directory = tempfile::tempdir().context("failed to create a directory for the vectors")?;
    python.prepare(directory.path(), rows)?;
    let data = Data::read(directory.path())?;
    let counts: Vec<String> = data
        .workloads
        .iter()
        .map(|workload| format!("{} {}", workload.query_count(), workload.kind))
        .collect();
    println!(
        "{rows} vectors of {} elements; queries: {}; kernels: {}",
        data::DIMENSION,
        counts.join(", "),
        kernels::active().level().as_str()
    );

    let index = MemoryIndex::build(&data)?;
    let ours = index.sweep()?;
    index.print_filters()?;
    index.print_levels()?;
    table::print(&ours, &python.measure(directory.path())?, rows);
    println!("\nfinished in {:.0} s", started.elapsed().as_secs_f64());
    Ok(())
}
