//! Classifies S3 errors by status and code, never by message text.

use crate::error::{Fault, Operation};
use aws_sdk_s3::config::http::HttpResponse;
use aws_sdk_s3::error::{ProvideErrorMetadata, SdkError};
use siltstone_core::with_causes;
use std::error::Error;
use std::fmt;
use std::time::Duration;

/// A bucket's location, for messages.
pub(super) struct Place {
    pub(super) endpoint: String,
    pub(super) bucket: String,
}

impl fmt::Display for Place {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} bucket {}", self.endpoint, self.bucket)
    }
}

/// The meaning of an S3 error response, independent of the operation.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum Answer {
    NotFound,
    NoBucket,
    Taken,
    RangeNotSatisfiable,
    AccessDenied,
    Expired,
    Archived,
    ClockSkewed,
    WrongRegion,
    Throttled,
    Full,
    Unavailable,
    NotImplemented,
    Other,
}

impl Answer {
    fn of(status: u16, code: &str) -> Self {
        match (status, code) {
            (_, "NoSuchBucket") => Self::NoBucket,
            (_, "SlowDown" | "Throttling" | "ThrottlingException" | "RequestLimitExceeded" | "TooManyRequests" | "ServiceUnavailable") => {
                Self::Throttled
            }
            (_, "RequestTimeTooSkewed") => Self::ClockSkewed,
            (_, "ExpiredToken" | "ExpiredTokenException" | "TokenRefreshRequired") => Self::Expired,
            (_, "InvalidToken") => Self::AccessDenied,
            // A lifecycle rule archived the object. Only that object is unreadable; access is otherwise fine.
            (_, "InvalidObjectState") => Self::Archived,
            (_, "AuthorizationHeaderMalformed" | "PermanentRedirect" | "IllegalLocationConstraintException") | (301, _) => Self::WrongRegion,
            (_, "QuotaExceeded" | "InsufficientStorage" | "XMinioStorageFull" | "XMinioAdminBucketQuotaExceeded") | (507, _) => Self::Full,
            (_, "RequestTimeout") | (408, _) => Self::Unavailable,
            (404, _) => Self::NotFound,
            (412, _) => Self::Taken,
            (416, _) => Self::RangeNotSatisfiable,
            (401 | 403, _) => Self::AccessDenied,
            (429 | 503, _) => Self::Throttled,
            (501, _) => Self::NotImplemented,
            // Two conditional writes collided. The caller retries and then wins or loses.
            (409, "ConditionalRequestConflict" | "OperationAborted") => Self::Unavailable,
            // A new bucket's name redirects for several minutes, and an error may arrive with a success status.
            (200..=299 | 307 | 500..=599, _) => Self::Unavailable,
            _ => Self::Other,
        }
    }
}

/// Classifies the response in an error; `Other` if there is no response.
pub(super) fn answer<E>(error: &SdkError<E>) -> Answer
where
    E: ProvideErrorMetadata,
{
    match error.raw_response() {
        Some(response) => Answer::of(response.status().as_u16(), error.code().unwrap_or_default()),
        None => Answer::Other,
    }
}

/// Converts a client error to a fault.
pub(super) fn fault<E>(operation: Operation, error: &SdkError<E>, place: &Place, after: Duration) -> Fault
where
    E: ProvideErrorMetadata + Error + 'static,
{
    match error {
        SdkError::TimeoutError(_) => Fault::Timeout { place: place.to_string(), after },
        SdkError::DispatchFailure(failure) if !failure.is_user() => Fault::Unreachable { place: place.to_string(), detail: with_causes(error) },
        SdkError::DispatchFailure(_) | SdkError::ConstructionFailure(_) => Fault::Invalid { detail: with_causes(error) },
        // The response was cut off or malformed.
        SdkError::ResponseError(_) => Fault::Unavailable { detail: with_causes(error) },
        _ => match error.raw_response() {
            Some(response) => answered(operation, answer(error), said(error, response), response, place),
            None => Fault::Other { detail: with_causes(error) },
        },
    }
}

fn answered(operation: Operation, answer: Answer, detail: String, response: &HttpResponse, place: &Place) -> Fault {
    match answer {
        Answer::NotFound => Fault::NotFound,
        Answer::Taken if operation == Operation::PutIfAbsent => Fault::AlreadyExists,
        Answer::AccessDenied => Fault::AccessDenied {
            place: place.to_string(),
            detail,
            check: "the access key, the secret key, and that their owner may list, read, write and delete in the bucket",
        },
        Answer::Expired => Fault::AccessDenied {
            place: place.to_string(),
            detail: format!("the credentials have expired ({detail})"),
            check: "that the provider of the session credentials renews them",
        },
        Answer::Archived => Fault::Archived { detail },
        Answer::ClockSkewed => Fault::AccessDenied { place: place.to_string(), detail, check: "that this machine's clock is correct" },
        Answer::NoBucket => Fault::Invalid { detail: format!("bucket {} does not exist at {}", place.bucket, place.endpoint) },
        Answer::WrongRegion => Fault::Invalid { detail: format!("bucket {} is in another region ({detail}); specify its region", place.bucket) },
        Answer::Throttled => Fault::Throttled { detail, retry_after: retry_after(response) },
        Answer::Full => Fault::Full { place: place.to_string(), detail },
        Answer::Unavailable => Fault::Unavailable { detail },
        Answer::NotImplemented => Fault::Other { detail: format!("{} does not support this request: {detail}", place.endpoint) },
        Answer::Taken | Answer::RangeNotSatisfiable | Answer::Other => Fault::Other { detail },
    }
}

/// Formats the server's status, code and message.
fn said<E>(error: &SdkError<E>, response: &HttpResponse) -> String
where
    E: ProvideErrorMetadata,
{
    let parts = [Some(format!("status {}", response.status().as_u16())), error.code().map(str::to_owned), error.message().map(str::to_owned)];
    parts.into_iter().flatten().collect::<Vec<_>>().join(", ")
}

/// Parses `Retry-After` as seconds. S3 does not use the date form.
fn retry_after(response: &HttpResponse) -> Option<Duration> {
    response.headers().get("retry-after").and_then(|text| text.trim().parse().ok()).map(Duration::from_secs)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn answers_are_read_by_status_and_code() {
        let cases = [
            (404, "NoSuchKey", Answer::NotFound),
            (404, "", Answer::NotFound),
            (404, "NoSuchBucket", Answer::NoBucket),
            (412, "PreconditionFailed", Answer::Taken),
            (416, "InvalidRange", Answer::RangeNotSatisfiable),
            (403, "AccessDenied", Answer::AccessDenied),
            (403, "SignatureDoesNotMatch", Answer::AccessDenied),
            (403, "", Answer::AccessDenied),
            (403, "RequestTimeTooSkewed", Answer::ClockSkewed),
            (403, "InvalidObjectState", Answer::Archived),
            (400, "ExpiredToken", Answer::Expired),
            (400, "InvalidToken", Answer::AccessDenied),
            (307, "TemporaryRedirect", Answer::Unavailable),
            (200, "InternalError", Answer::Unavailable),
            (400, "AuthorizationHeaderMalformed", Answer::WrongRegion),
            (301, "PermanentRedirect", Answer::WrongRegion),
            (503, "SlowDown", Answer::Throttled),
            (429, "", Answer::Throttled),
            (507, "", Answer::Full),
            (409, "ConditionalRequestConflict", Answer::Unavailable),
            (500, "InternalError", Answer::Unavailable),
            (400, "RequestTimeout", Answer::Unavailable),
            (501, "NotImplemented", Answer::NotImplemented),
            (400, "InvalidArgument", Answer::Other),
        ];
        for (status, code, expected) in cases {
            assert_eq!(Answer::of(status, code), expected, "{status} {code}");
        }
    }
}
