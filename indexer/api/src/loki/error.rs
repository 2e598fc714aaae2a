//! Why a request has no answer. Clients show the text as it is.

use crate::otlp::Failure;
use crate::status::log_failure;
use axum::http::{StatusCode, header};
use axum::response::{IntoResponse, Response};
use siltstone_access::AuthError;
use siltstone_core::ErrorKind;
use siltstone_logql::{ParseError, Unselective};
use siltstone_runtime::roles::RoleError;
use siltstone_search::answer::AnswerError;
use siltstone_search::logql::LogQlError;

/// Seconds after which whoever may try again should.
const RETRY_AFTER_S: i64 = 1;

/// Why there is no answer.
#[derive(Debug, thiserror::Error)]
pub(super) enum LokiError {
    #[error("read {name}={text:?}: it should be {expected}")]
    Parameter { name: &'static str, text: String, expected: &'static str },
    #[error("the request has no {name}: send {expected}")]
    Missing { name: &'static str, expected: &'static str },
    #[error("read the parameter {name}: it is not supported here; leave it out")]
    Unsupported { name: &'static str },
    #[error("the time range ends before it begins: end must not lie before start")]
    Time,
    #[error("read limit={limit}: an answer has {max} lines at most; filter more, or take a shorter time range")]
    Limit { limit: usize, max: usize },
    #[error("a query for lines needs a time range: log queries are not supported as instant queries, send them to query_range")]
    LinesAtOnce,
    #[error("this takes a query for lines, such as {{namespace=\"shop\"}} |= \"error\", and not one for numbers")]
    NoLines,
    #[error("follow new lines: this needs a WebSocket, and the request asks for none; does a proxy on the way drop the header Upgrade?")]
    NoWebSocket,
    #[error("follow new lines: near and shard_like choose among what is there already, and are not supported in a live tail")]
    NearInTail,
    #[error("follow new lines: the selector and X-Scope-OrgID have no namespace in common")]
    OtherTenant,
    #[error("siltstone has no {path}")]
    Absent { path: String },
    #[error(transparent)]
    Query(#[from] ParseError),
    #[error(transparent)]
    Unselective(#[from] Unselective),
    #[error(transparent)]
    LogQl(#[from] LogQlError),
    #[error(transparent)]
    Answer(#[from] AnswerError),
    #[error(transparent)]
    Auth(#[from] AuthError),
    #[error(transparent)]
    Role(#[from] RoleError),
    #[error("{}", .0.message())]
    Body(Failure),
}

impl LokiError {
    /// What the caller should do about it.
    pub(super) fn kind(&self) -> ErrorKind {
        match self {
            Self::Absent { .. } => ErrorKind::NotFound,
            Self::LogQl(error) => error.kind(),
            Self::Answer(error) => error.kind(),
            Self::Auth(error) => error.kind(),
            Self::Role(error) => error.kind(),
            _ => ErrorKind::InvalidInput,
        }
    }

    fn status(&self) -> StatusCode {
        match self.kind() {
            // Nobody is known, which is more than not to be allowed.
            ErrorKind::PermissionDenied if matches!(self, Self::Auth(_)) => StatusCode::UNAUTHORIZED,
            ErrorKind::PermissionDenied => StatusCode::FORBIDDEN,
            ErrorKind::InvalidInput => StatusCode::BAD_REQUEST,
            ErrorKind::NotFound => StatusCode::NOT_FOUND,
            ErrorKind::Unsupported => StatusCode::NOT_IMPLEMENTED,
            ErrorKind::Throttled => StatusCode::TOO_MANY_REQUESTS,
            ErrorKind::Corrupt | ErrorKind::Internal => StatusCode::INTERNAL_SERVER_ERROR,
            _ => StatusCode::SERVICE_UNAVAILABLE,
        }
    }
}

impl IntoResponse for LokiError {
    fn into_response(self) -> Response {
        let error = match self {
            Self::Body(failure) => return failure.into_text(),
            error => error,
        };
        let (status, message) = (error.status(), error.to_string());
        log_failure(error.kind(), &message);
        let mut response = (status, format!("{message}\n")).into_response();
        if matches!(status, StatusCode::TOO_MANY_REQUESTS | StatusCode::SERVICE_UNAVAILABLE) {
            response.headers_mut().insert(header::RETRY_AFTER, RETRY_AFTER_S.into());
        }
        response
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_error_has_the_status_that_clients_act_on() {
        let status = |error: LokiError| error.into_response().status().as_u16();
        assert_eq!(status(LokiError::Time), 400);
        assert_eq!(status(AuthError::NoToken.into()), 401);
        assert_eq!(status(LokiError::Absent { path: "/loki/api/v1/x".to_owned() }), 404);
        let away = LokiError::from(AuthError::Unavailable { reason: "it is away".to_owned() }).into_response();
        assert_eq!((away.status().as_u16(), away.headers().contains_key(header::RETRY_AFTER)), (503, true));
        assert_eq!(status(siltstone_logql::parse("{app=").expect_err("it is never closed").into()), 400);
    }
}
