//! `Search` and `SearchStream` for a query that is LogQL.

use super::audit;
use super::convert::{row_bytes, wire_info, wire_page, wire_row};
use super::request::{STREAM_PART, page_params_of, rows_request_of};
use super::status::{invalid_argument, status_of_search};
use super::table::{table_response, table_stream};
use siltstone_core::ReadScope;
use siltstone_proto::v1::{SearchRequest, SearchResponse};
use siltstone_search::logql::{LogQlEngine, LogQlError, LogQlSearchResult};
use siltstone_search::native::{PageParams, QueryRequest, QueryResponse, RowsRequest, SearchEngine};
use tonic::Status;

/// Whether a request is to run as LogQL.
pub(super) fn applies(request: &QueryRequest, message: &SearchRequest) -> bool {
    message.detect_logql && siltstone_logql::is_logql(&request.query)
}

/// Returns the result as one message.
pub(super) async fn response(
    engine: &SearchEngine,
    scope: &ReadScope,
    request: QueryRequest,
    message: &SearchRequest,
) -> Result<SearchResponse, Status> {
    let page = page_params_of(message).map_err(status_of_search)?;
    let QueryResponse { found, info } = run(engine, scope, rows_request_of(request, message), page).await?;
    let response = match found {
        LogQlSearchResult::Rows(found) => wire_page(QueryResponse { found, info }),
        LogQlSearchResult::Table(found) => table_response(QueryResponse { found, info }, page.is_some())?,
    };
    Ok(SearchResponse { logql: true, ..response })
}

/// Returns the result as the messages of a stream.
pub(super) async fn stream(
    engine: &SearchEngine,
    scope: &ReadScope,
    request: QueryRequest,
    message: &SearchRequest,
) -> Result<Vec<SearchResponse>, Status> {
    let QueryResponse { found, info } = run(engine, scope, rows_request_of(request, message), None).await?;
    let parts = match found {
        LogQlSearchResult::Table(found) => table_stream(QueryResponse { found, info })?,
        LogQlSearchResult::Rows(page) => {
            let mut part = SearchResponse { info: Some(wire_info(info)), ..SearchResponse::default() };
            let (mut parts, mut part_bytes) = (Vec::new(), 0);
            for row in page.rows {
                let bytes = row_bytes(&row);
                if part_bytes + bytes > STREAM_PART.bytes_max && !part.rows.is_empty() {
                    parts.push(std::mem::take(&mut part));
                    part_bytes = 0;
                }
                part_bytes += bytes;
                part.rows.push(wire_row(row));
            }
            parts.push(part);
            parts
        }
    };
    Ok(parts.into_iter().map(|part| SearchResponse { logql: true, ..part }).collect())
}

async fn run(
    engine: &SearchEngine,
    scope: &ReadScope,
    request: RowsRequest,
    page: Option<PageParams>,
) -> Result<QueryResponse<LogQlSearchResult>, Status> {
    audit::note_details(|| serde_json::json!({"language": "logql"}));
    LogQlEngine::new(engine.clone()).search(scope, request, page).await.map_err(|error| match error {
        LogQlError::Search(error) => status_of_search(error),
        error => invalid_argument("query", "query", error.to_string()),
    })
}
