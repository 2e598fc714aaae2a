//! Why a backend does not open or search.

use siltstone_core::ErrorKind;

/// Why a backend does not open or search.
#[derive(Clone, PartialEq, Eq, Debug, thiserror::Error)]
pub enum GpuError {
    /// There is no backend of this name.
    #[error("choose backend {0:?}: there are cuda and cpu")]
    Backend(String),
    /// The driver's library is missing, or lacks a function.
    #[error("load NVIDIA's driver: {0}; run the worker on a node with a GPU, or choose the backend cpu")]
    Driver(String),
    /// The device is full.
    #[error("allocate memory on the GPU: there is not enough")]
    OutOfMemory,
    /// A call of the driver failed.
    #[error("call {function}: CUDA error {code}")]
    Call {
        /// Which.
        function: &'static str,
        /// Its `CUresult`.
        code: u32,
    },
    /// The batch or its outcome cannot be.
    #[error("search a batch: {0}")]
    Batch(&'static str),
}

impl GpuError {
    /// What the caller should do about it.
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
