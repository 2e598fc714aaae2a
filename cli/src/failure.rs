//! Command failures: the error message and the exit code.

use crate::flags;
use siltstone_client::{CODE_TRAILER, FIELD_TRAILER};
use tonic::{Code, Status};

/// A failed command.
#[derive(Debug)]
pub(crate) struct Failure {
    /// The text printed on standard error after "error: ".
    pub message: String,
    /// 1 for a failure, 2 for a usage error, 3 for a suspect at the rollout gate.
    pub exit_code: u8,
}

impl Failure {
    /// The command was valid, but the operation failed.
    pub(crate) fn failed(message: impl Into<String>) -> Self {
        Self { message: message.into(), exit_code: 1 }
    }

    /// The command line or the query was invalid.
    pub(crate) fn usage(message: impl Into<String>) -> Self {
        Self { message: message.into(), exit_code: 2 }
    }

    /// The server predates a feature.
    pub(crate) fn unsupported(feature: &str) -> Self {
        Self::failed(format!("the server does not support {feature}; upgrade it"))
    }

    /// Converts a gRPC status into a message for the CLI user.
    pub(crate) fn from_status(status: &Status) -> Self {
        let trailer = |name: &str| {
            status.metadata().get(name).and_then(|value| value.to_str().ok()).unwrap_or_default()
        };
        let message = flags::rewrite_error(status.message(), trailer(CODE_TRAILER), trailer(FIELD_TRAILER));
        match status.code() {
            Code::InvalidArgument => Self::usage(message),
            Code::Unavailable => Self::failed(format!("the server is unavailable: {message}")),
            code => {
                Self::failed(if message.is_empty() { format!("the server returned {code}") } else { message })
            }
        }
    }
}

impl From<Status> for Failure {
    fn from(status: Status) -> Self {
        Self::from_status(&status)
    }
}
