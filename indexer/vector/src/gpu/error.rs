//! Backend errors.

use siltstone_core::ErrorKind;

/// An error from opening a backend or searching with it.
#[derive(Clone, PartialEq, Eq, Debug, thiserror::Error)]
pub enum GpuError {
    /// The backend name is unknown.
    #[error("unknown backend {0:?}; expected cuda or cpu")]
    Backend(String),
    /// The driver library is missing or lacks a function.
    #[error("failed to load the NVIDIA driver: {0}; run the worker on a node with a GPU, or use the cpu backend")]
    Driver(String),
    /// The device is out of memory.
    #[error("failed to allocate GPU memory: out of memory")]
    OutOfMemory,
    /// A driver call failed.
    #[error("{function} failed with CUDA error {code}")]
    Call {
        /// The driver function.
        function: &'static str,
        /// Its `CUresult`.
        code: u32,
    },
    /// The batch or its result is invalid.
    #[error("failed to search a batch: {0}")]
    Batch(&'static str),
}

impl GpuError {
    /// Returns the error category.
    #[must_use]
    pub const fn kind(&self) -> ErrorKind {
        match self {
            Self::Backend(_) => ErrorKind::InvalidInput,
            Self::Driver(_) => ErrorKind::Unsupported,
            Self::OutOfMemory => ErrorKind::Exhausted,
            Self::Call { .. } | Self::Batch(_) => ErrorKind::Internal,
        }
    }
}
