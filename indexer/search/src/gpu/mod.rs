//! The GPU pool: members with the `gpu` role (`worker`), and the client that offloads searches to them
//! (`pool`) where that is cheaper (`costs`) and the budget allows.
//!
//! A worker finds the true nearest rows, and any search falls back to the CPU. Not handled here: filters and
//! scores (`query::entry_vectors`), the budget rules (`siltstone_cost::budget`) and starting workers (the
//! operator).

mod batcher;
mod budget_share;
mod costs;
mod loader;
mod message;
mod permit;
mod pool;
mod worker;

pub use batcher::GpuBatcher;
pub(crate) use costs::{Choice, FilterKind, SearchClass};
pub(crate) use message::{ScanResponse, ScannedIndex, ScannedRow, VectorScan};
pub(crate) use permit::{GpuPermit, WorkerResult};
pub use pool::GpuPool;
pub use siltstone_vector::gpu::{BackendKind, GpuError};
pub use worker::{GpuWorker, GpuWorkerConfig};
