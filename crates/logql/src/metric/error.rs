//! Errors of metric queries.

use siltstone_core::ErrorKind;

/// A query that cannot be evaluated on these lines or within its limits.
#[derive(Clone, PartialEq, Eq, Debug, thiserror::Error)]
pub enum EvalError {
    /// A line could not be parsed. Skipping it would silently give wrong numbers.
    #[error(
        "pipeline error: '{error}' for a line of {labels} ({details}): {}exclude such lines with | \
         __error__=\"\", or count them with | drop __error__",
        advice_for_parsed_line(.stored_keys)
    )]
    Line {
        /// The value of `__error__`.
        error: String,
        /// The value of `__error_details__`.
        details: String,
        /// The labels of its stream.
        labels: String,
        /// If `| json` failed on plain text: some of its structured metadata, which may have been its keys.
        stored_keys: Vec<String>,
    },
    /// The result has too many series.
    #[error(
        "the result has more than {max} series: aggregate them, for example with sum by (…), or raise the \
         server's --logql-series"
    )]
    TooManySeries {
        /// The limit.
        max: usize,
    },
    /// The open windows hold too many series or values.
    #[error(
        "the query needs more than {max} series and values in memory: add filters, aggregate with sum by \
         (…), or use a shorter range"
    )]
    TooMuchHeld {
        /// The limit.
        max: usize,
    },
    /// The range has too many steps.
    #[error("the time range has {count} steps, more than the limit of {max}: use a larger step")]
    TooManySteps {
        /// The number of steps.
        count: u128,
        /// The limit.
        max: usize,
    },
    /// The step is not positive.
    #[error("the step must be greater than zero")]
    NoStep,
    /// The range ends before it begins.
    #[error("the end of the time range is before its start")]
    SwappedRange,
    /// Several series on one side match a single series on the other.
    #[error(
        "several series on the {side} side have the labels {labels}: add labels to on (…), or allow \
         many-to-one matching with group_left or group_right"
    )]
    ManyMatches {
        /// `left` or `right`.
        side: &'static str,
        /// The labels that should be unique.
        labels: String,
    },
    /// An operation produces two series with the same labels.
    #[error("the result would have several series with the labels {labels}")]
    SameSeries {
        /// The labels.
        labels: String,
    },
}

fn advice_for_parsed_line(keys: &[String]) -> String {
    if keys.is_empty() {
        return String::new();
    }
    let keys = keys.join(", ");
    format!(
        "if it was parsed on ingest, remove | json, because its keys are labels already ({keys}); otherwise "
    )
}

impl EvalError {
    /// Returns the error kind.
    #[must_use]
    pub const fn kind(&self) -> ErrorKind {
        ErrorKind::InvalidInput
    }
}
