//! OTLP errors for whole requests. Senders retry the retryable ones and drop the data otherwise.
//!
//! Errors that are not the sender's fault are `UNAVAILABLE` or 503, with a retry delay. A full disk or a
//! wrong key is eventually fixed, and senders can buffer until then. A write limit is `RESOURCE_EXHAUSTED` or
//! 429; over gRPC, senders retry that only if it has a delay.
//!
//! Sources: OTLP specification 1.x, "Failures", "OTLP/gRPC Throttling" and "OTLP/HTTP Throttling";
//! googleapis, `google/rpc/status.proto` and `google/rpc/error_details.proto`.

use crate::rejection_log::MALFORMED;
use crate::status::log_failure;
use axum::http::{StatusCode, header};
use axum::response::{IntoResponse, Response};
use prost::Message;
use siltstone_access::AuthError;
use siltstone_core::ErrorKind;
use siltstone_ingest::IngestError;
use std::time::Duration;
use tonic::{Code, Status};

/// The retry delay for retryable errors that have none of their own.
const RETRY_AFTER: Duration = Duration::from_secs(1);

/// The encoding of an OTLP/HTTP message.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum Encoding {
    Protobuf,
    Json,
}

/// A request of which no record was accepted.
#[derive(Debug)]
pub(crate) struct RequestFailure {
    status: StatusCode,
    code: Code,
    message: String,
    /// Set if the sender should retry.
    retry_after: Option<Duration>,
}

/// `google.rpc.Status`.
#[derive(Clone, PartialEq, prost::Message, serde::Serialize)]
struct RpcStatus {
    #[prost(int32, tag = "1")]
    code: i32,
    #[prost(string, tag = "2")]
    message: String,
    /// Omitted in JSON, where a header carries the same information.
    #[prost(message, repeated, tag = "3")]
    #[serde(skip)]
    details: Vec<Detail>,
}

/// `google.protobuf.Any`.
#[derive(Clone, PartialEq, prost::Message)]
struct Detail {
    #[prost(string, tag = "1")]
    type_url: String,
    #[prost(bytes = "vec", tag = "2")]
    value: Vec<u8>,
}

/// `google.rpc.RetryInfo`.
#[derive(Clone, PartialEq, prost::Message)]
struct RetryInfo {
    #[prost(message, optional, tag = "1")]
    retry_delay: Option<Delay>,
}

/// `google.protobuf.Duration`.
#[derive(Clone, PartialEq, prost::Message)]
struct Delay {
    #[prost(int64, tag = "1")]
    seconds: i64,
    #[prost(int32, tag = "2")]
    nanos: i32,
}

impl RequestFailure {
    /// The request is malformed.
    pub(crate) const fn malformed(message: String) -> Self {
        Self { status: StatusCode::BAD_REQUEST, code: Code::InvalidArgument, message, retry_after: None }
    }

    /// The request uses an unsupported encoding.
    pub(crate) const fn unknown_encoding(message: String) -> Self {
        Self {
            status: StatusCode::UNSUPPORTED_MEDIA_TYPE,
            code: Code::InvalidArgument,
            message,
            retry_after: None,
        }
    }

    /// The request is too large, and a retry cannot succeed.
    pub(crate) const fn too_large(message: String) -> Self {
        Self {
            status: StatusCode::PAYLOAD_TOO_LARGE,
            code: Code::ResourceExhausted,
            message,
            retry_after: None,
        }
    }

    /// The request is valid and can be retried.
    pub(super) const fn unavailable(message: String) -> Self {
        Self {
            status: StatusCode::SERVICE_UNAVAILABLE,
            code: Code::Unavailable,
            message,
            retry_after: Some(RETRY_AFTER),
        }
    }

    /// A write limit rejected the request.
    pub(crate) const fn limited(message: String, retry_after: Duration) -> Self {
        Self {
            status: StatusCode::TOO_MANY_REQUESTS,
            code: Code::ResourceExhausted,
            message,
            retry_after: Some(retry_after),
        }
    }

    pub(crate) fn of_kind(kind: ErrorKind, message: String) -> Self {
        match kind {
            ErrorKind::InvalidInput => Self::malformed(message),
            ErrorKind::Unsupported => Self {
                status: StatusCode::NOT_IMPLEMENTED,
                code: Code::Unimplemented,
                message,
                retry_after: None,
            },
            kind => {
                log_failure(kind, &message);
                Self::unavailable(message)
            }
        }
    }

    /// Returns a reason code if the failure is permanent, in which case the sender drops the request.
    pub(crate) fn reason(&self) -> Option<&'static str> {
        match self.status {
            _ if self.retry_after.is_some() => None,
            StatusCode::PAYLOAD_TOO_LARGE => Some("request_too_large"),
            StatusCode::UNAUTHORIZED => Some("request_unauthenticated"),
            StatusCode::NOT_IMPLEMENTED | StatusCode::UNSUPPORTED_MEDIA_TYPE => Some("request_unsupported"),
            _ => Some(MALFORMED),
        }
    }

    /// The HTTP status.
    pub(crate) const fn status(&self) -> StatusCode {
        self.status
    }

    /// The human-readable message.
    pub(crate) fn message(&self) -> &str {
        &self.message
    }

    fn rpc_status(&self) -> RpcStatus {
        let detail = |delay: Duration| {
            let retry = RetryInfo {
                retry_delay: Some(Delay {
                    seconds: delay.as_secs() as i64,
                    nanos: delay.subsec_nanos() as i32,
                }),
            };
            Detail {
                type_url: "type.googleapis.com/google.rpc.RetryInfo".to_owned(),
                value: retry.encode_to_vec(),
            }
        };
        let details = self.retry_after.map(detail).into_iter().collect();
        RpcStatus { code: self.code as i32, message: self.message.clone(), details }
    }

    /// Converts to a gRPC status.
    pub(crate) fn into_status(self) -> Status {
        let details = self.rpc_status().encode_to_vec();
        Status::with_details(self.code, self.message, details.into())
    }

    /// Converts to an OTLP/HTTP response.
    pub(super) fn into_response(self, encoding: Encoding) -> Response {
        let status = self.rpc_status();
        let response = match encoding {
            Encoding::Protobuf => {
                (self.status, [(header::CONTENT_TYPE, "application/x-protobuf")], status.encode_to_vec())
                    .into_response()
            }
            Encoding::Json => (self.status, axum::Json(status)).into_response(),
        };
        self.with_wait(response)
    }

    /// Converts to a plain-text response, for senders that do not use OTLP.
    pub(crate) fn into_text(self) -> Response {
        let response = (self.status, format!("{}\n", self.message)).into_response();
        self.with_wait(response)
    }

    /// Adds `Retry-After` to a retryable error.
    pub(crate) fn with_wait(&self, mut response: Response) -> Response {
        if let Some(delay) = self.retry_after {
            response
                .headers_mut()
                .insert(header::RETRY_AFTER, (delay.as_secs() + u64::from(delay.subsec_nanos() > 0)).into());
        }
        response
    }
}

impl From<AuthError> for RequestFailure {
    fn from(error: AuthError) -> Self {
        match error {
            AuthError::Unavailable { .. } => Self::unavailable(error.to_string()),
            error => Self {
                status: StatusCode::UNAUTHORIZED,
                code: Code::Unauthenticated,
                message: match error {
                    AuthError::NoToken => format!("{error}; Fluent Bit omits a password over 700 bytes"),
                    _ => error.to_string(),
                },
                retry_after: None,
            },
        }
    }
}

impl From<IngestError> for RequestFailure {
    fn from(error: IngestError) -> Self {
        match error {
            IngestError::TooLarge { .. }
            | IngestError::TooMuchMemory { .. }
            | IngestError::TooManyNamespaces { .. } => Self::too_large(error.to_string()),
            IngestError::Limited(error) => Self::limited(error.to_string(), error.retry_after()),
            error => Self::of_kind(error.kind(), error.to_string()),
        }
    }
}

/// Converts errors that the gRPC library raises around the handler.
impl From<Status> for RequestFailure {
    fn from(status: Status) -> Self {
        let message = status.message().to_owned();
        if let Some(delay) = retry_delay_of(&status).filter(|_| status.code() == Code::ResourceExhausted) {
            return Self::limited(message, delay);
        }
        match status.code() {
            // The library uses these codes for an oversized message. An OTLP sender would retry them forever.
            Code::OutOfRange | Code::ResourceExhausted => Self::too_large(message),
            // The library uses these codes for a message that it cannot decode.
            Code::InvalidArgument | Code::Internal => Self::malformed(message),
            Code::Unimplemented => Self {
                status: StatusCode::NOT_IMPLEMENTED,
                code: Code::Unimplemented,
                message,
                retry_after: None,
            },
            Code::Unauthenticated => Self {
                status: StatusCode::UNAUTHORIZED,
                code: Code::Unauthenticated,
                message,
                retry_after: None,
            },
            _ => Self::unavailable(message),
        }
    }
}

/// Returns the delay of a status that the handler built. The library's own have none.
fn retry_delay_of(status: &Status) -> Option<Duration> {
    let detail = RpcStatus::decode(status.details()).ok()?.details.pop()?;
    let Delay { seconds, nanos } = RetryInfo::decode(detail.value.as_slice()).ok()?.retry_delay?;
    Some(Duration::new(seconds.try_into().ok()?, nanos.try_into().ok()?))
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Whether OTLP senders retry the failure, over gRPC and over HTTP.
    fn is_repeated(failure: fn() -> RequestFailure) -> (bool, bool) {
        let status = failure().into_status();
        let details = RpcStatus::decode(status.details()).expect("a status").details;
        let by_code = match status.code() {
            Code::Cancelled
            | Code::DeadlineExceeded
            | Code::Aborted
            | Code::OutOfRange
            | Code::Unavailable
            | Code::DataLoss => true,
            Code::ResourceExhausted => !details.is_empty(),
            _ => false,
        };
        let response = failure().into_response(Encoding::Protobuf);
        assert_eq!(by_code, response.headers().contains_key(header::RETRY_AFTER));
        assert_eq!(by_code, !details.is_empty(), "with the time after which to do so");
        (by_code, matches!(response.status().as_u16(), 429 | 502 | 503 | 504))
    }

    #[test]
    fn a_missing_token_names_the_limit_of_fluent_bit() {
        assert!(RequestFailure::from(AuthError::NoToken).message().contains("Fluent Bit"));
    }

    #[test]
    fn transient_failures_are_retryable_and_permanent_ones_not() {
        let ours: [fn() -> RequestFailure; 7] = [
            || {
                RequestFailure::limited("over the limit".to_owned(), Duration::from_millis(40))
                    .into_status()
                    .into()
            },
            || RequestFailure::of_kind(ErrorKind::Exhausted, "no space left".to_owned()),
            || RequestFailure::of_kind(ErrorKind::PermissionDenied, "access denied by the store".to_owned()),
            || RequestFailure::of_kind(ErrorKind::Internal, "a bug".to_owned()),
            || IngestError::Slow.into(),
            || AuthError::Unavailable { reason: "the API server is away".to_owned() }.into(),
            || Status::unavailable("no room").into(),
        ];
        assert!(ours.into_iter().all(|failure| is_repeated(failure) == (true, true)));
        let theirs: [fn() -> RequestFailure; 5] = [
            || IngestError::TooLarge { bytes: 2, bytes_max: 1 }.into(),
            || Status::out_of_range("decoded message length too large").into(),
            || Status::internal("no protobuf").into(),
            || AuthError::UnknownToken.into(),
            || RequestFailure::unknown_encoding("br".to_owned()),
        ];
        assert!(theirs.into_iter().all(|failure| is_repeated(failure) == (false, false)));
    }
}
