//! `siltstone.v1.Search`: authentication, and conversion of requests and responses. The search logic is in
//! `siltstone_search::native`.

use super::audit;
use super::caller::{identify, status_of_auth};
use super::convert::{
    wire_changes, wire_explanation, wire_frame, wire_info, wire_page, wire_pattern, wire_row, wire_values,
};
use super::export::export;
use super::logql_search;
use super::prepared::{bound_spec, prepare};
use super::request::{STREAM_PART, page_params_of, rows_request_of, search_request_of};
use super::revoked::while_allowed;
use super::status::status_of_search;
use super::stopped;
use super::table::{table_response, table_stream};
use futures::FutureExt;
use futures::future::BoxFuture;
use siltstone_access::{AccessTarget, Authenticator};
use siltstone_core::ReadScope;
use siltstone_proto::v1::{self, search_server};
use siltstone_proto::v1::{
    Bucket, CountRequest, CountResponse, ExplainRequest, ExplainResponse, HistogramRequest,
    HistogramResponse, NamespaceCount, PatternsRequest, PatternsResponse, QuerySpec, SearchRequest,
    SearchResponse, TailRequest, TailResponse,
};
use siltstone_search::native::{
    ChangesParams, CountByParams, HistogramParams, Page, PatternsParams, QueryRequest, QueryResponse,
    SearchEngine, SearchError, TailParams, expand_globs,
};
use std::collections::BTreeSet;
use std::pin::Pin;
use std::sync::Arc;
use tokio::sync::watch;
use tokio_stream::{Stream, StreamExt};
use tonic::metadata::MetadataMap;
use tonic::{Request, Response, Status, async_trait};

/// The service.
#[derive(Clone)]
pub(super) struct SearchService {
    pub(super) engine: SearchEngine,
    pub(super) authenticator: Arc<dyn Authenticator>,
    /// Becomes true when the server shuts down.
    pub(super) stop: watch::Receiver<bool>,
}

impl SearchService {
    /// Authenticates a call and converts the fields common to all requests of this service.
    async fn open<T, F>(
        &self,
        request: Request<T>,
        spec_of: F,
    ) -> Result<(ReadScope, QueryRequest, T), Status>
    where
        F: FnOnce(&mut T) -> Option<QuerySpec>,
    {
        let (scope, spec, message) = self.authenticate(request, spec_of).await?;
        // A permission error takes precedence over other errors.
        let denied = scope.check_read(spec.namespaces.iter().map(String::as_str)).err();
        let request = search_request_of(spec)
            .map_err(|wrong| status_of_search(denied.map_or(wrong, SearchError::from)))?;
        Ok((scope, request, message))
    }

    /// Returns the caller's scope, and the request's spec with its namespace globs expanded.
    async fn authenticate<T, F>(
        &self,
        request: Request<T>,
        spec_of: F,
    ) -> Result<(ReadScope, QuerySpec, T), Status>
    where
        F: FnOnce(&mut T) -> Option<QuerySpec>,
    {
        let caller = identify(self.authenticator.as_ref(), request.metadata()).await?;
        let mut message = request.into_inner();
        let Some(mut spec) = spec_of(&mut message) else {
            // MCP checks the token of every request in this way.
            audit::omit();
            return Err(Status::invalid_argument("invalid request: it has no spec"));
        };
        audit::note_spec(&spec);
        let names = self.engine.candidates(&spec.namespaces);
        let scope = caller.read_scope(AccessTarget::Namespaces(&names)).await.map_err(status_of_auth)?;
        spec.namespaces = expand_globs(spec.namespaces, &names, &scope).map_err(status_of_search)?;
        audit::note_namespaces(&spec.namespaces);
        Ok((scope, spec, message))
    }

    /// Runs a search whose result is one message: entries, a page of entries, or a table.
    async fn search_once(
        &self,
        scope: &ReadScope,
        request: QueryRequest,
        message: &SearchRequest,
    ) -> Result<SearchResponse, Status> {
        if logql_search::applies(&request, message) {
            return logql_search::response(&self.engine, scope, request, message).await;
        }
        let is_table = self.engine.returns_table(&request);
        let request = rows_request_of(request, message);
        match page_params_of(message).map_err(status_of_search)? {
            Some(page) if is_table && page.after.is_some() => Err(SearchError::Page),
            page if is_table => {
                return table_response(
                    self.engine.table(scope, request).await.map_err(status_of_search)?,
                    page.is_some(),
                );
            }
            Some(page) => self.engine.search_page(scope, request, page).await,
            None => self.engine.search(scope, request).await.map(|QueryResponse { found, info }| {
                QueryResponse { found: Page { rows: found, next: None }, info }
            }),
        }
        .map(wire_page)
        .map_err(status_of_search)
    }

    /// Returns a check that the caller may still read the requested namespaces, for long-running streams.
    pub(super) fn check_of(
        &self,
        metadata: MetadataMap,
        request: &QueryRequest,
    ) -> impl Fn() -> BoxFuture<'static, Result<(), Status>> + Send + use<> {
        let (service, names) = (self.clone(), request.namespaces.iter().cloned().collect::<BTreeSet<_>>());
        move || {
            let (service, metadata, names) = (service.clone(), metadata.clone(), names.clone());
            async move { service.check_reads(metadata, names).await }.boxed()
        }
    }

    /// Whether a caller may still read all of these.
    async fn check_reads(&self, metadata: MetadataMap, names: BTreeSet<String>) -> Result<(), Status> {
        let caller = identify(self.authenticator.as_ref(), &metadata).await?;
        let scope = caller.read_scope(AccessTarget::Namespaces(&names)).await.map_err(status_of_auth)?;
        scope.check_read(names.iter().map(String::as_str)).map_err(|denied| status_of_search(denied.into()))
    }
}

#[async_trait]
impl search_server::Search for SearchService {
    async fn search(&self, request: Request<SearchRequest>) -> Result<Response<SearchResponse>, Status> {
        let (scope, request, message) = self.open(request, |message| message.spec.take()).await?;
        self.search_once(&scope, request, &message).await.map(Response::new)
    }

    async fn prepare(
        &self,
        request: Request<v1::PrepareRequest>,
    ) -> Result<Response<v1::PrepareResponse>, Status> {
        identify(self.authenticator.as_ref(), request.metadata()).await?;
        Ok(Response::new(v1::PrepareResponse { handle: prepare(request.into_inner()).await? }))
    }

    async fn execute(
        &self,
        request: Request<v1::ExecuteRequest>,
    ) -> Result<Response<SearchResponse>, Status> {
        let (scope, spec, message) = self.authenticate(request, |message| message.spec.take()).await?;
        check_read(&scope, &spec.namespaces)?;
        let v1::ExecuteRequest { handle, values, limit, order, .. } = message;
        let spec = bound_spec(handle, values, spec).await?;
        audit::note_spec(&spec);
        let request = search_request_of(spec).map_err(status_of_search)?;
        self.search_once(&scope, request, &SearchRequest { limit, order, ..SearchRequest::default() })
            .await
            .map(Response::new)
    }

    type ExportStream = Pin<Box<dyn Stream<Item = Result<v1::ExportResponse, Status>> + Send>>;

    async fn export(
        &self,
        request: Request<v1::ExportRequest>,
    ) -> Result<Response<Self::ExportStream>, Status> {
        let metadata = request.metadata().clone();
        let (scope, request, message) = self.open(request, |message| message.spec.take()).await?;
        audit::note_details(|| serde_json::json!({"limit": (message.limit > 0).then_some(message.limit)}));
        check_read(&scope, &request.namespaces)?;
        let check = self.check_of(metadata, &request);
        let messages = export(&self.engine, &scope, request, &message).await?;
        Ok(Response::new(Box::pin(while_allowed(messages, check))))
    }

    type SearchStreamStream = Pin<Box<dyn Stream<Item = Result<SearchResponse, Status>> + Send>>;

    async fn search_stream(
        &self,
        request: Request<SearchRequest>,
    ) -> Result<Response<Self::SearchStreamStream>, Status> {
        let metadata = request.metadata().clone();
        let (scope, request, message) = self.open(request, |message| message.spec.take()).await?;
        let check = self.check_of(metadata, &request);
        if logql_search::applies(&request, &message) {
            let parts = logql_search::stream(&self.engine, &scope, request, &message).await?;
            let parts = futures::stream::iter(parts.into_iter().map(Ok));
            return Ok(Response::new(Box::pin(while_allowed(parts, check))));
        }
        if self.engine.returns_table(&request) {
            let table = self
                .engine
                .table(&scope, rows_request_of(request, &message))
                .await
                .map_err(status_of_search)?;
            let parts = futures::stream::iter(table_stream(table)?.into_iter().map(Ok));
            return Ok(Response::new(Box::pin(while_allowed(parts, check))));
        }
        let parts = self
            .engine
            .search_stream(&scope, rows_request_of(request, &message), STREAM_PART)
            .await
            .map_err(status_of_search)?;
        let parts = parts.map(|part| {
            let (rows, info) = part.map_err(status_of_search)?;
            Ok(SearchResponse {
                rows: rows.into_iter().map(wire_row).collect(),
                info: info.map(wire_info),
                ..SearchResponse::default()
            })
        });
        Ok(Response::new(Box::pin(while_allowed(parts, check))))
    }

    async fn count(&self, request: Request<CountRequest>) -> Result<Response<CountResponse>, Status> {
        let (scope, request, _) = self.open(request, |message| message.spec.take()).await?;
        let QueryResponse { found, info } =
            self.engine.count(&scope, request).await.map_err(status_of_search)?;
        Ok(Response::new(CountResponse {
            count: found.total(),
            by_namespace: found
                .by_namespace
                .into_iter()
                .map(|(namespace, count)| NamespaceCount { namespace, count })
                .collect(),
            info: Some(wire_info(info)),
        }))
    }

    async fn histogram(
        &self,
        request: Request<HistogramRequest>,
    ) -> Result<Response<HistogramResponse>, Status> {
        let (scope, request, message) = self.open(request, |message| message.spec.take()).await?;
        let request = HistogramParams { request, step_ns: message.step_ns };
        let QueryResponse { found, info } =
            self.engine.histogram(&scope, request).await.map_err(status_of_search)?;
        Ok(Response::new(HistogramResponse {
            step_ns: i64::try_from(found.step_ns).unwrap_or(i64::MAX),
            buckets: found.buckets.into_iter().map(|(start_ns, count)| Bucket { start_ns, count }).collect(),
            count: found.total,
            info: Some(wire_info(info)),
            sparse: found.is_sparse,
        }))
    }

    async fn patterns(
        &self,
        request: Request<PatternsRequest>,
    ) -> Result<Response<PatternsResponse>, Status> {
        let (scope, request, message) = self.open(request, |message| message.spec.take()).await?;
        let PatternsRequest { limit, group, rank_by_bytes, .. } = message;
        let request = PatternsParams { request, limit, group, rank_by_bytes };
        let QueryResponse { found, info } =
            self.engine.patterns(&scope, request).await.map_err(status_of_search)?;
        let count = found.rows_total;
        Ok(Response::new(PatternsResponse {
            patterns: found.patterns.into_iter().map(|pattern| wire_pattern(pattern, count)).collect(),
            patterns_total: found.patterns_total,
            count,
            info: Some(wire_info(info)),
        }))
    }

    async fn count_by(
        &self,
        request: Request<v1::CountByRequest>,
    ) -> Result<Response<v1::CountByResponse>, Status> {
        let (scope, request, v1::CountByRequest { field, limit, step_ns, .. }) =
            self.open(request, |message| message.spec.take()).await?;
        let result = self
            .engine
            .count_by(&scope, CountByParams { request, field, limit, step_ns })
            .await
            .map_err(status_of_search)?;
        Ok(Response::new(wire_values(result)))
    }

    async fn fields(
        &self,
        request: Request<v1::FieldsRequest>,
    ) -> Result<Response<v1::FieldsResponse>, Status> {
        let (scope, request, _) = self.open(request, |message| message.spec.take()).await?;
        let QueryResponse { found, info } =
            self.engine.fields(&scope, request).await.map_err(status_of_search)?;
        Ok(Response::new(v1::FieldsResponse {
            names: found.into_iter().collect(),
            info: Some(wire_info(info)),
        }))
    }

    async fn changes(
        &self,
        request: Request<v1::ChangesRequest>,
    ) -> Result<Response<v1::ChangesResponse>, Status> {
        let (scope, request, v1::ChangesRequest { new_since_ns, limit, all_patterns, .. }) =
            self.open(request, |message| message.spec.take()).await?;
        let result = self
            .engine
            .changes(&scope, ChangesParams { request, new_since_ns, limit, all_patterns })
            .await
            .map_err(status_of_search)?;
        Ok(Response::new(wire_changes(result)))
    }

    type TailStream = Pin<Box<dyn Stream<Item = Result<TailResponse, Status>> + Send>>;

    async fn tail(&self, request: Request<TailRequest>) -> Result<Response<Self::TailStream>, Status> {
        let metadata = request.metadata().clone();
        let (scope, request, message) = self.open(request, |message| message.spec.take()).await?;
        let check = self.check_of(metadata, &request);
        let frames = self
            .engine
            .tail(&scope, TailParams { request, backlog: message.backlog })
            .map_err(status_of_search)?;
        let frames = frames.map(|frame| frame.map(wire_frame).map_err(status_of_search));
        // An endless call would delay the shutdown, during which writes are unavailable.
        let mut stop = self.stop.clone();
        let frames = futures::StreamExt::take_until(frames, async move { stopped(&mut stop).await }.boxed());
        Ok(Response::new(Box::pin(while_allowed(frames, check))))
    }

    async fn explain(&self, request: Request<ExplainRequest>) -> Result<Response<ExplainResponse>, Status> {
        let (scope, request, message) = self.open(request, |message| message.spec.take()).await?;
        let explained = if message.analyze {
            self.engine.analyze(&scope, request).await
        } else {
            self.engine.explain(&scope, request).await
        };
        Ok(Response::new(wire_explanation(explained.map_err(status_of_search)?)))
    }
}

/// Reports a permission error before any other validation. The engine checks the scope again.
fn check_read(scope: &ReadScope, namespaces: &[String]) -> Result<(), Status> {
    scope.check_read(namespaces.iter().map(String::as_str)).map_err(|denied| status_of_search(denied.into()))
}
