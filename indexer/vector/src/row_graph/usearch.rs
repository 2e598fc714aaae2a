//! A graph that usearch builds and searches. The library never reads stored bytes: it gets vectors whose
//! checksums were verified.

use super::{DEGREE, RowGraph, effort, passes};
use crate::error::VectorError;
use crate::space::{Metric, VectorSpace};
use crate::threads::Threads;
use std::sync::{Condvar, Mutex, PoisonError};
use usearch::{Index, IndexOptions, MetricKind, ScalarKind};

const BUILD_EFFORT: usize = 200;

/// The library has a fixed number of contexts for searches and insertions, and fails if all are in use.
const CONTEXTS: usize = 16;

pub(super) struct UsearchGraph {
    graph: Index,
    searches: Mutex<usize>,
    search_ended: Condvar,
}

impl UsearchGraph {
    pub(super) fn new(space: &VectorSpace, rows: usize) -> Result<Self, VectorError> {
        let options = IndexOptions {
            dimensions: space.dimension(),
            metric: match space.metric() {
                Metric::Cosine => MetricKind::Cos,
                Metric::InnerProduct => MetricKind::IP,
                Metric::L2 => MetricKind::L2sq,
            },
            quantization: ScalarKind::F32,
            connectivity: DEGREE,
            expansion_add: BUILD_EFFORT,
            ..IndexOptions::default()
        };
        let graph = Index::new(&options).map_err(failed)?;
        graph.reserve_capacity_and_threads(rows, CONTEXTS).map_err(failed)?;
        Ok(Self { graph, searches: Mutex::new(0), search_ended: Condvar::new() })
    }
}

fn failed(error: impl ToString) -> VectorError {
    VectorError::Usearch { message: error.to_string() }
}

impl RowGraph for UsearchGraph {
    fn extend(&mut self, vectors: &[f32], threads: Threads) -> Result<(), VectorError> {
        let first = self.graph.size();
        let add = |(at, vector): (usize, &[f32]), (): &mut ()| {
            self.graph.add((first + at) as u64, vector).map_err(failed)
        };
        let threads = Threads { count: threads.count.min(CONTEXTS), ..threads };
        threads.map(vectors.chunks(self.graph.dimensions()).enumerate(), add).into_iter().collect()
    }

    fn search(&self, vector: &[f32], limit: usize, filter: Option<&[u64]>) -> Result<Vec<u32>, VectorError> {
        let lock = || self.searches.lock().unwrap_or_else(PoisonError::into_inner);
        *self
            .search_ended
            .wait_while(lock(), |searches| *searches >= CONTEXTS)
            .unwrap_or_else(PoisonError::into_inner) += 1;
        let found = self
            .graph
            .filtered_search(vector, effort(limit, self.graph.size()), |row| passes(filter, row as u32));
        *lock() -= 1;
        self.search_ended.notify_one();
        // The library rounds differently, so further candidates cover reordering near the limit.
        Ok(found
            .map_err(failed)?
            .keys
            .into_iter()
            .take(limit + limit / 4 + 16)
            .map(|row| row as u32)
            .collect())
    }
}
