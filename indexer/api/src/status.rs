//! Maps errors to gRPC statuses, with a code for clients and proxies and an actionable message.

use siltstone_core::ErrorKind;
use siltstone_runtime::log_throttle::LogThrottle;
use siltstone_search::native::SearchError;
use std::fmt::Display;
use tonic::{Code, Status};

/// The trailer that holds the error code of a failed search.
const CODE_TRAILER: &str = "siltstone-code";

/// The trailer that lists the invalid request fields, separated by commas.
const FIELD_TRAILER: &str = "siltstone-field";

/// The gRPC code of a kind of error.
pub(super) const fn code_of(kind: ErrorKind) -> Code {
    match kind {
        ErrorKind::InvalidInput => Code::InvalidArgument,
        ErrorKind::PermissionDenied => Code::PermissionDenied,
        ErrorKind::NotFound => Code::NotFound,
        ErrorKind::Conflict => Code::Aborted,
        // The client should slow down. Only Exhausted needs an operator.
        ErrorKind::Throttled => Code::ResourceExhausted,
        // Not ResourceExhausted: a full disk is not throttling, and must not look like it.
        ErrorKind::Exhausted => Code::FailedPrecondition,
        ErrorKind::Unavailable | ErrorKind::Fenced => Code::Unavailable,
        ErrorKind::Unknown => Code::Unavailable,
        ErrorKind::Corrupt => Code::DataLoss,
        ErrorKind::Unsupported => Code::Unimplemented,
        ErrorKind::Internal => Code::Internal,
    }
}

/// Builds the status for an error of the given kind.
pub(super) fn status_of(kind: ErrorKind, error: &dyn Display) -> Status {
    let mut message = error.to_string();
    if kind == ErrorKind::Corrupt {
        message.push_str("; the stored data is corrupt: `siltstone status` shows how to repair it");
    }
    log_failure(kind, &message);
    Status::new(code_of(kind), message)
}

/// Logs errors that only the server's operator can fix.
pub(super) fn log_failure(kind: ErrorKind, message: &str) {
    static FAILED: LogThrottle = LogThrottle::new();
    if matches!(kind, ErrorKind::Corrupt | ErrorKind::Internal | ErrorKind::Exhausted)
        && let Some(times) = FAILED.should_log(message)
    {
        tracing::error!(kind = kind.as_str(), error = message, times, "a call failed");
    }
}

/// Builds the status for a search error, with its code and fields as trailers.
#[allow(clippy::needless_pass_by_value, reason = "for map_err")]
pub(super) fn status_of_search(error: SearchError) -> Status {
    with_code(status_of(error.kind(), &error), error.code(), &error.fields().join(","))
}

/// Builds the status for an invalid request field that the search engine does not see.
pub(super) fn invalid_argument(code: &str, field: &str, message: impl Into<String>) -> Status {
    with_code(Status::invalid_argument(message), code, field)
}

/// Adds an error code and the comma-separated invalid fields as trailers.
pub(super) fn with_code(mut status: Status, code: &str, fields: &str) -> Status {
    let trailers = [(CODE_TRAILER, code), (FIELD_TRAILER, fields)];
    for (name, value) in trailers.into_iter().filter(|(_, value)| !value.is_empty()) {
        // Codes and fields are ASCII.
        if let Ok(value) = value.parse() {
            status.metadata_mut().insert(name, value);
        }
    }
    status
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn error_code_and_fields_are_sent_in_trailers() {
        let status = status_of_search(SearchError::Time);
        let trailer = |status: &Status, name: &str| {
            status.metadata().get(name).map(|value| value.to_str().expect("ASCII").to_owned())
        };
        assert_eq!(status.code(), Code::InvalidArgument);
        assert_eq!(trailer(&status, CODE_TRAILER).as_deref(), Some("time_range"));
        assert_eq!(trailer(&status, FIELD_TRAILER).as_deref(), Some("start_ns,end_ns"));
        let status = status_of_search(SearchError::NoModel);
        assert_eq!((status.code(), trailer(&status, FIELD_TRAILER)), (Code::Unavailable, None));
    }
}
