//! Compares vector search with usearch, faiss and Intel SVS on one thread: queries per second at a given recall, build time, and bytes per
//! vector. Also compares the exact scan with memory bandwidth, and finds the row count above which a graph is faster.
//!
//! The data set is the 44,268 real vectors plus synthetic ones derived from them (`data.rs`), 221,340 in total. The queries are real. All engines
//! search the same vectors, and each result is the best of three runs over all queries. Graph search is forced. `bench/peers/bench-peers.sh`
//! installs the Python engines. With `--features usearch`, usearch is also called from Rust; its C and C++ take minutes to build. The argument
//! `threshold` runs only the last part. `SILTSTONE_VECTOR_TIMES` is the data set size as a multiple of the real vectors (default: 5), and
//! `SILTSTONE_SHARED` names the test data directory.

mod data;
mod ours;
mod peers;
mod scan;
mod table;

use anyhow::Context;
use data::Data;
use siltstone_vector::BuildOptions;
use table::Engine;

fn main() -> anyhow::Result<()> {
    let times = std::env::var("SILTSTONE_VECTOR_TIMES").map_or(Ok(5), |times| times.parse().context("invalid SILTSTONE_VECTOR_TIMES"))?;
    let data = Data::new(times)?;
    if std::env::args().nth(1).is_some_and(|part| part == "threshold") {
        return ours::threshold(&data);
    }
    println!("{} vectors of {} elements, {} queries, one thread", data.vectors.len(), data::DIMENSION, data.queries.len());
    let scanned = scan::measure(&data)?;
    let bars = scanned.bars;

    let mut engines: Vec<Engine> = Vec::new();
    let same = BuildOptions { degree: peers::DEGREE, effort: peers::EFFORT_BUILD, ..BuildOptions::default() };
    for options in [BuildOptions::default(), same] {
        engines.push(ours::measure(&data, &bars, &options)?);
    }
    #[cfg(feature = "usearch")]
    for quantization in [usearch::ScalarKind::F32, usearch::ScalarKind::I8] {
        engines.push(peers::plain_usearch(&data, &bars, quantization)?);
    }
    engines.extend(peers::python(&data, &bars)?);
    table::print(&engines);
    ours::threshold(&data)
}
