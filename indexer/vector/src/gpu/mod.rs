//! Exact search in batches over int8 codes: what a worker of the GPU pool computes. Blocks; the caller chooses the thread.
//!
//! What is deliberately not here: full vectors. A backend says which rows can be among the nearest, and the indexer scores those.

mod cpu;
mod cuda;
mod error;

pub use cpu::CpuBackend;
pub use cuda::CudaBackend;
pub use error::GpuError;

use crate::{CodeTable, Shortlist};
use std::str::FromStr;

/// Queries that share one pass over the codes at most.
pub const BATCH_QUERIES_MAX: usize = 128;

/// Something that compares codes. All backends leave the same rows on a shortlist.
pub trait Backend {
    /// Offers each query every row of a table that matters to it. A backend may keep a copy of the table: one `key` always means the same codes.
    ///
    /// # Errors
    /// [`GpuError`]. The shortlists are incomplete then.
    fn search(&mut self, key: u64, table: CodeTable<'_>, queries: &mut [Shortlist]) -> Result<(), GpuError>;
}

/// Which backend.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub enum BackendKind {
    /// The first NVIDIA GPU.
    #[default]
    Cuda,
    /// One core.
    Cpu,
}

impl BackendKind {
    /// Opens it for the calling thread.
    ///
    /// # Errors
    /// [`GpuError`] where there is no driver or no device.
    pub fn open(self) -> Result<Box<dyn Backend>, GpuError> {
        Ok(match self {
            Self::Cuda => Box::new(CudaBackend::open("libcuda.so.1")?),
            Self::Cpu => Box::new(CpuBackend),
        })
    }
}

impl FromStr for BackendKind {
    type Err = GpuError;

    fn from_str(name: &str) -> Result<Self, GpuError> {
        match name {
            "cuda" => Ok(Self::Cuda),
            "cpu" => Ok(Self::Cpu),
            _ => Err(GpuError::Backend(name.to_owned())),
        }
    }
}
