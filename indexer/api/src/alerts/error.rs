//! The errors of alert rules.

use crate::status::{status_of, status_of_search};
use siltstone_core::ErrorKind;
use siltstone_format::envelope::EnvelopeError;
use siltstone_metadata_client::ClientError;
use siltstone_search::native::SearchError;
use tonic::Status;

/// A failure to define, evaluate or deliver alerts.
#[derive(Debug, thiserror::Error)]
pub enum AlertError {
    #[error("invalid alert rule: {0}")]
    Invalid(String),
    #[error("invalid Alertmanager configuration: {0}")]
    Destination(String),
    #[error("a different alert rule has this name; replace it, or choose another name")]
    Exists,
    #[error("too many alert rules: the limit is {most} per {scope}")]
    TooMany { most: usize, scope: &'static str },
    #[error("the rule belongs to a deleted namespace with the same name; replace or delete it")]
    FormerOwner,
    #[error("samples require storage version 4; upgrade all metadata members and indexers, which raises it")]
    SamplesNeedUpgrade,
    #[error("the evaluation timed out; shorten the window or narrow the query")]
    Timeout,
    #[error("the result has more than 10,000 rows; add a condition or remove a group key")]
    Truncated,
    #[error("slowdowns were not examined: not enough memory")]
    Incomplete,
    #[error("the indexer has lost contact with the metadata group, so its data may be outdated")]
    StaleView,
    #[error("failed to send alerts to Alertmanager: {0}")]
    Delivery(String),
    #[error(transparent)]
    Search(#[from] SearchError),
    #[error(transparent)]
    Record(#[from] EnvelopeError),
    #[error("failed to store the alert rule: {0}")]
    Metadata(#[from] ClientError),
}

impl AlertError {
    pub(super) fn kind(&self) -> ErrorKind {
        match self {
            Self::Invalid(_) | Self::Destination(_) => ErrorKind::InvalidInput,
            Self::Exists | Self::FormerOwner => ErrorKind::Conflict,
            Self::TooMany { .. } | Self::Timeout | Self::Truncated | Self::Incomplete => ErrorKind::Exhausted,
            Self::StaleView | Self::Delivery(_) => ErrorKind::Unavailable,
            Self::SamplesNeedUpgrade => ErrorKind::Unsupported,
            Self::Search(error) => error.kind(),
            Self::Record(_) => ErrorKind::Internal,
            Self::Metadata(error) => error.kind(),
        }
    }
}

impl From<AlertError> for Status {
    fn from(error: AlertError) -> Self {
        match error {
            AlertError::Search(error) => status_of_search(error),
            AlertError::Exists => Self::already_exists(error.to_string()),
            error => status_of(error.kind(), &error),
        }
    }
}
