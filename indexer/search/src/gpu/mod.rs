//! The GPU pool: members with the role `gpu` (`worker`), and what an indexer needs to send them hard searches within the budget (`pool`).
//!
//! A worker changes no answer, and the CPU takes over whatever it does not do. What is deliberately not here: which searches are hard
//! (`query::entry_vectors`), the rules of the budget (`siltstone-budget`), and starting workers (the operator).

mod batcher;
mod funds;
mod message;
mod pool;
mod worker;

pub use batcher::Batcher;
pub(crate) use message::Scan;
pub use pool::GpuPool;
pub use siltstone_vector::gpu::{BackendKind, GpuError};
pub use worker::Worker;
