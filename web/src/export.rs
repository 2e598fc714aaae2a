//! `/api/v1/export`: passes the bytes of the gRPC export through as a download. The indexer formats the rows.

use crate::WebError;
use crate::api::spec_of;
use crate::backend::Backend;
use crate::params::Params;
use axum::body::{Body, Bytes};
use axum::response::{IntoResponse, Response};
use futures::{Stream, StreamExt, TryStreamExt, stream};
use siltstone_proto::v1::{ExportFormat, ExportRequest, ExportResponse, Order};
use std::num::NonZeroU64;
use tonic::Status;

pub(crate) async fn export(backend: &Backend, params: &Params) -> Result<Response, WebError> {
    let spec = spec_of(params, &["format", "order", "limit", "with_fields"])?;
    let (format, content_type, extension) = match params.text("format") {
        None | Some("ndjson") => (ExportFormat::Ndjson, "application/x-ndjson", "ndjson"),
        Some("csv") => (ExportFormat::Csv, "text/csv; charset=utf-8", "csv"),
        // No charset, because bodies need not be UTF-8.
        Some("raw") => (ExportFormat::Raw, "text/plain", "log"),
        Some(_) => return Err(WebError::parameter("format", "expected ndjson, csv or raw")),
    };
    let order = match params.text("order") {
        None | Some("newest") => Order::Newest,
        Some("oldest") => Order::Oldest,
        Some(_) => return Err(WebError::parameter("order", "expected newest or oldest")),
    };
    let limit = params
        .parsed::<NonZeroU64>("limit")
        .map_err(|_| WebError::parameter("limit", "expected a positive number"))?;
    let with_fields = params.parsed("with_fields")?.unwrap_or(false);
    let request = ExportRequest {
        spec,
        order: order.into(),
        format: format.into(),
        limit: limit.map_or(0, NonZeroU64::get),
        with_fields,
    };
    let body = body_of(backend.search().export(request).await?.into_inner(), with_fields).await?;
    let disposition = format!("attachment; filename=\"siltstone.{extension}\"");
    Ok((
        [
            ("content-type", content_type),
            ("content-disposition", disposition.as_str()),
            ("x-accel-buffering", "no"),
        ],
        body,
    )
        .into_response())
}

/// Waits for the first bytes, so that an early error still gets a status code. A later error fails the body,
/// which makes the server abort the response without its final chunk.
async fn body_of(
    messages: impl Stream<Item = Result<ExportResponse, Status>> + Send + 'static,
    with_fields: bool,
) -> Result<Body, Status> {
    let chunks =
        stream::try_unfold((messages.boxed(), false), move |(mut messages, mut is_complete)| async move {
            while let Some(message) = messages.try_next().await? {
                if with_fields && !message.with_fields {
                    return Err(Status::unimplemented("the server does not support with_fields; upgrade it"));
                }
                is_complete = message.info.is_some();
                if !message.data.is_empty() {
                    return Ok(Some((Bytes::from(message.data), (messages, is_complete))));
                }
            }
            if is_complete {
                Ok(None)
            } else {
                Err(Status::unavailable("the export ended before its last row; retry it"))
            }
        });
    let mut chunks = chunks.boxed();
    let Some(first) = chunks.try_next().await? else { return Ok(Body::empty()) };
    Ok(Body::from_stream(stream::iter([Ok(first)]).chain(chunks)))
}

#[cfg(test)]
mod tests {
    use super::*;
    use siltstone_proto::v1::AnswerInfo;

    fn message(data: &str, is_last: bool) -> ExportResponse {
        ExportResponse {
            data: data.as_bytes().to_vec(),
            info: is_last.then(AnswerInfo::default),
            ..ExportResponse::default()
        }
    }

    /// The outer error is a status code, and the inner one an aborted body.
    async fn download(
        messages: Vec<Result<ExportResponse, Status>>,
    ) -> Result<Result<Bytes, axum::Error>, Status> {
        Ok(axum::body::to_bytes(body_of(stream::iter(messages), false).await?, usize::MAX).await)
    }

    #[tokio::test]
    async fn a_server_that_ignores_with_fields_is_an_error() {
        body_of(stream::iter([Ok(message("a\n", true))]), true).await.unwrap_err();
    }

    #[tokio::test]
    async fn a_complete_export_is_passed_through() {
        let messages = vec![Ok(message("a", false)), Ok(message("", false)), Ok(message("b\n", true))];
        assert_eq!(download(messages).await.unwrap().unwrap(), "ab\n");
        assert_eq!(download(vec![Ok(message("", true))]).await.unwrap().unwrap(), "");
    }

    #[tokio::test]
    async fn an_error_before_the_first_byte_is_a_status() {
        assert_eq!(
            download(vec![Ok(message("", false)), Err(Status::internal("failed"))])
                .await
                .unwrap_err()
                .message(),
            "failed"
        );
        download(vec![]).await.unwrap_err();
    }

    #[tokio::test]
    async fn a_later_error_or_a_missing_last_message_aborts_the_body() {
        download(vec![Ok(message("a\n", false)), Err(Status::internal("failed"))])
            .await
            .unwrap()
            .unwrap_err();
        download(vec![Ok(message("a\n", false))]).await.unwrap().unwrap_err();
    }
}
