//! Batched exact search by cosine distance, as run by GPU pool workers. Calls block; the caller chooses the
//! thread.
//!
//! Rows are encoded (`codes`) and added to a [`VectorTable`], which plans a pass for a batch of searches
//! (`pass`) and has a backend run it. The result is a shortlist, which the indexer scores from the full
//! vectors.

mod backend;
mod codes;
mod cpu;
mod cuda;
mod error;
mod pass;
mod search;
mod table;

pub use codes::{CodedRows, TableQuery};
pub use error::GpuError;
pub use search::{Candidate, PartKey, SearchedPart, Shortlist, TableSearch};
pub use table::{BackendKind, VectorTable};
