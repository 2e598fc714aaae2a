//! Why a policy or a stored budget is not understood.

use siltstone_core::ErrorKind;
use siltstone_format::envelope::EnvelopeError;

/// Why a policy or a stored budget is not understood.
#[derive(Clone, PartialEq, Eq, Debug, thiserror::Error)]
pub enum BudgetError {
    /// The text is no amount of money.
    #[error("read amount {0:?}: write a number above zero with up to 9 digits and 6 decimals, such as 4.10")]
    Amount(String),
    /// The text is no peak.
    #[error("read peak {0:?}: write days and hours, such as \"Mon-Fri 09:00-18:00\" or \"Sat,Sun 22:00-02:00\", or hours alone")]
    Peak(String),
    /// There are no peaks, or too many.
    #[error("read schedule: it has {0} peaks; give 1 to {max}", max = crate::budget::schedule::PEAKS_MAX)]
    Peaks(usize),
    /// The time zone is not known.
    #[error("find time zone {0:?}: write its IANA name, such as Europe/Berlin or UTC")]
    Zone(String),
    /// The setting holds something else.
    #[error(transparent)]
    Stored(#[from] EnvelopeError),
}

impl BudgetError {
    /// What the caller should do about it.
    #[must_use]
    pub const fn kind(&self) -> ErrorKind {
        match self {
            Self::Stored(error) => error.kind(),
            _ => ErrorKind::InvalidInput,
        }
    }
}
