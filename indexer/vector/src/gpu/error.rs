//! Backend errors.

use siltstone_core::ErrorKind;

/// An error from opening a backend or searching with it.
#[derive(Clone, PartialEq, Eq, Debug, thiserror::Error)]
pub enum GpuError {
    /// The backend name is unknown.
    #[error("unknown backend {0:?}; expected cuda or cpu")]
    Backend(String),
    /// The driver library is missing or lacks a function.
    #[error(
        "failed to load the NVIDIA driver: {0}; run the worker on a node with a GPU, or use the cpu backend"
    )]
    Driver(String),
    /// The device is out of memory.
    #[error("failed to allocate memory for vectors: the worker's device is full")]
    OutOfMemory,
    /// A driver call failed.
    #[error("{function} failed with CUDA error {code}{}", explanation(*.code))]
    Call {
        /// The driver function.
        function: &'static str,
        /// Its `CUresult`.
        code: u32,
    },
    /// A vector has no direction, or another dimension than expected.
    #[error("failed to encode a vector: it is zero, not finite, or of another dimension")]
    Vector,
    /// A call does not fit the table, or the device returned an impossible result.
    #[error("failed to use the table of vectors: {0}")]
    Table(&'static str),
}

/// Explains the codes that an administrator can act on.
const fn explanation(code: u32) -> &'static str {
    match code {
        35 | 222 => ": the NVIDIA driver is too old; install version 550 or later",
        100 => ": no GPU is visible to this process",
        209 | 218 => {
            ": the kernel cannot be compiled for this GPU; compute capability 7.5 (T4) or later is required"
        }
        221 => ": the driver's PTX compiler (libnvidia-ptxjitcompiler) is missing from the container",
        803 => ": the driver's library and kernel module have different versions",
        _ => "",
    }
}

impl GpuError {
    /// Whether every later call of this process fails too: after a fault in a kernel, a memory error, or the
    /// loss of the device.
    #[must_use]
    pub const fn is_fatal(&self) -> bool {
        matches!(
            self,
            Self::Call {
                code: 46 | 214 | 220 | 226 | 700 | 702 | 709 | 710 | 714..=719 | 810 | 911 | 999,
                ..
            }
        )
    }

    /// Returns the error category.
    #[must_use]
    pub const fn kind(&self) -> ErrorKind {
        match self {
            Self::Backend(_) | Self::Vector => ErrorKind::InvalidInput,
            Self::Driver(_) => ErrorKind::Unsupported,
            Self::OutOfMemory => ErrorKind::Exhausted,
            Self::Call { .. } | Self::Table(_) => ErrorKind::Internal,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_old_driver_is_reported_with_the_required_version() {
        assert!(
            GpuError::Call { function: "cuModuleLoadData", code: 222 }.to_string().contains("version 550")
        );
    }
}
