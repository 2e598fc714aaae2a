//! Vector indexes. They only select candidates, which the caller scores from the full vectors.
//!
//! - [`clustered`]: the stored index.
//! - [`row_graph`]: HNSW graphs over the rows of an index, built in memory.
//! - [`gpu`]: batched exact search with CUDA or on the CPU, for GPU pool workers.
//!
//! Rows are local `u32` numbers from 0, which the caller maps to row addresses. Not handled here: texts and
//! models (`siltstone-embedder`), filter evaluation (`siltstone-segment`), I/O and async.

pub mod clustered;
mod codes;
mod error;
mod format;
pub mod fusion;
pub mod gpu;
mod graph;
pub mod kernels;
mod random;
pub mod row_graph;
mod space;
mod threads;
mod top;

pub use error::{InvalidVectorReason, VectorError};
pub use format::{ByteRange, IndexPrefix};
pub use row_graph::IndexLayout;
pub use space::{DIMENSION_MAX, Metric, SOURCE_BYTES_MAX, VectorSpace};
pub use threads::Threads;
