//! Ranking: BM25 scoring and top-k selection.

mod bm25;
mod top;

pub(crate) use bm25::Bm25;
pub use bm25::words_bound;
pub(crate) use top::TopKHeap;
