//! Why nothing came of a call.

use siltstone_core::{ErrorKind, text_with_causes};
use std::error::Error;
use std::fmt;
use tonic::{Code, Status};

/// Why nothing came of a call.
#[derive(Debug, thiserror::Error)]
pub enum AdminError {
    /// No member was reached.
    #[error("reach the metadata group: {}", away(.0))]
    Unreachable(Vec<Away>),
    /// A member refused.
    #[error("{}", text_with_causes(.0.message().to_owned(), Error::source(.0)))]
    Refused(Box<Status>),
    /// What is to be sent has no form on the wire, or what came back is not understood.
    #[error("{call}: {reason}")]
    Form {
        /// The call.
        call: &'static str,
        /// What is wrong.
        reason: String,
    },
}

/// A member that was not reached.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Away {
    /// Where it was looked for.
    pub address: String,
    /// What is known of the cause.
    pub reason: String,
}

impl fmt::Display for Away {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}: {}", self.address, self.reason)
    }
}

fn away(members: &[Away]) -> String {
    if members.is_empty() { "nobody said where it is".to_owned() } else { members.iter().map(ToString::to_string).collect::<Vec<_>>().join("; ") }
}

impl From<Status> for AdminError {
    fn from(status: Status) -> Self {
        Self::Refused(Box::new(status))
    }
}

impl AdminError {
    /// What the caller should do about it.
    #[must_use]
    pub fn kind(&self) -> ErrorKind {
        match self {
            Self::Unreachable(_) => ErrorKind::Unavailable,
            Self::Form { .. } => ErrorKind::Unsupported,
            Self::Refused(status) => match status.code() {
                Code::Unavailable | Code::Aborted | Code::DeadlineExceeded | Code::Cancelled => ErrorKind::Unavailable,
                Code::InvalidArgument => ErrorKind::InvalidInput,
                Code::NotFound => ErrorKind::NotFound,
                Code::FailedPrecondition | Code::AlreadyExists => ErrorKind::Conflict,
                Code::Unimplemented => ErrorKind::Unsupported,
                _ => ErrorKind::Internal,
            },
        }
    }
}
