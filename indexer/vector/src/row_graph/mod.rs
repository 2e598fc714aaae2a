//! HNSW graphs over the rows of an index. They are built from its full vectors, and never stored.

mod layout;
#[cfg(feature = "usearch")]
mod usearch;

pub use layout::IndexLayout;

use crate::codes::{CodedQuery, Codes};
use crate::error::VectorError;
use crate::graph::{self, BuildOptions, Graph};
use crate::kernels::CODE_LANES;
use crate::space::VectorSpace;
use crate::threads::Threads;

/// The minimum number of rows for a graph. Below it, scanning all lists is as fast.
pub const GRAPH_ROWS_MIN: usize = 10_000;

/// The smallest settings that reach a recall@10 of 0.98 on real lines. Logs form clusters of hundreds of
/// nearly identical lines, and with fewer candidates or neighbors all of a cluster's links stay inside it.
const DEGREE: usize = 32;
const BUILD_EFFORT: usize = 400;
const SPREAD: f32 = 1.4;

/// A graph that gets its rows, is finished, and can then be searched.
pub trait RowGraph: Send + Sync {
    /// Appends concatenated vectors.
    fn extend(&mut self, vectors: &[f32], threads: Threads) -> Result<(), VectorError>;

    /// Completes the graph after the last row.
    fn finish(&mut self, _threads: Threads) {}

    /// Returns candidates for the `limit` nearest rows. `filter` has a bit for each row that may be returned.
    fn search(&self, vector: &[f32], limit: usize, filter: Option<&[u64]>) -> Result<Vec<u32>, VectorError>;
}

impl IndexLayout {
    /// An upper bound on the memory of a graph, or `None` if this binary builds none for an index.
    #[must_use]
    pub const fn graph_bytes(self, rows: usize, dimension: usize) -> Option<usize> {
        let vector_bytes = match self {
            _ if rows < GRAPH_ROWS_MIN => return None,
            Self::Graph => dimension.next_multiple_of(CODE_LANES),
            Self::Usearch if Self::HAS_USEARCH => 4 * dimension,
            _ => return None,
        };
        Some(rows * (vector_bytes + 12 * DEGREE))
    }

    /// Creates an empty graph for this many rows.
    pub fn new_graph(self, space: VectorSpace, rows: usize) -> Result<Box<dyn RowGraph>, VectorError> {
        match self {
            Self::Graph => {
                let mut codes = Codes::new(space.dimension());
                codes.reserve(rows);
                Ok(Box::new(CodeGraph { space, codes, graph: None }))
            }
            #[cfg(feature = "usearch")]
            Self::Usearch => Ok(Box::new(usearch::UsearchGraph::new(&space, rows)?)),
            _ => Err(VectorError::Layout { reason: "it has no graph in this binary" }),
        }
    }
}

/// Returns the beam width: somewhat more than what reached a recall@10 of 0.98 on 44,268 real vectors (192)
/// and on 221,340 real and synthetic ones (384). For more rows, the square root is an extrapolation.
fn effort(limit: usize, rows: usize) -> usize {
    rows.isqrt().max(256).max(2 * limit)
}

fn passes(filter: Option<&[u64]>, row: u32) -> bool {
    filter.is_none_or(|words| words.get(row as usize / 64).is_some_and(|word| word >> (row % 64) & 1 == 1))
}

struct CodeGraph {
    space: VectorSpace,
    codes: Codes,
    graph: Option<Graph>,
}

impl RowGraph for CodeGraph {
    fn extend(&mut self, vectors: &[f32], _: Threads) -> Result<(), VectorError> {
        for vector in vectors.chunks(self.space.dimension()) {
            let row = self.codes.len() as u64;
            let length = self.space.check(vector).map_err(|reason| VectorError::Input { row, reason })?;
            self.codes.push(self.space.metric(), vector, length);
        }
        Ok(())
    }

    fn finish(&mut self, threads: Threads) {
        let options = BuildOptions { degree: DEGREE, effort: BUILD_EFFORT, spread: SPREAD, threads };
        self.graph = (self.codes.len() > 0).then(|| graph::build(&self.codes, self.space.metric(), &options));
    }

    fn search(&self, vector: &[f32], limit: usize, filter: Option<&[u64]>) -> Result<Vec<u32>, VectorError> {
        let graph = self.graph.as_ref().ok_or(VectorError::Request { reason: "the graph is not built" })?;
        let query = CodedQuery::new(&self.space, vector)?;
        let codes = &self.codes;
        let found = graph.search(codes, &query, effort(limit, codes.len()), |row| passes(filter, row));
        let slack = |row| query.slack(codes.term(row));
        let highs = found.iter().take(limit).map(|near| near.key + slack(near.row));
        let key_max = highs.fold(f32::NEG_INFINITY, f32::max);
        Ok(found.iter().filter(|near| near.key - slack(near.row) <= key_max).map(|near| near.row).collect())
    }
}
