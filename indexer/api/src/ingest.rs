//! `siltstone.v1.Ingest`.

use super::caller::{AuthenticatedCaller, identify, status_of_auth};
use super::convert::entry_of;
use super::decoded_size::WRITE_REQUEST;
use super::meter::{BodyMemory, reserve_decoded};
use super::otlp::RequestFailure;
use super::raw_call::{RawResponse, serve_raw};
use super::read_positions;
use super::rejection_log::{RejectionLog, agent_of};
use super::status::{status_of, with_code};
use super::tenant::remove_claimed_tenant;
use axum::http;
use bytes::Bytes;
use futures::future::BoxFuture;
use prost::Message;
use siltstone_access::{AccessTarget, Authenticator};
use siltstone_core::Principal;
use siltstone_ingest::{
    AcceptedPart, IncomingEntry, Ingest, IngestError, LimitError, RequestKey, WriteMemory, WriteOptions,
    WriteReceipt,
};
use siltstone_metadata_client::MetadataClient;
use siltstone_proto::v1::ingest_server::{self, IngestServer};
use siltstone_proto::v1::{self, Refusal, WriteRequest, WriteResponse};
use siltstone_proto::v1::{
    GetProducerRequest, GetProducerResponse, GetReadPositionsRequest, GetReadPositionsResponse,
    PutReadPositionRequest, PutReadPositionResponse,
};
use std::collections::BTreeSet;
use std::convert::Infallible;
use std::sync::Arc;
use std::task::{Context, Poll};
use tonic::body::Body;
use tonic::codec::CompressionEncoding;
use tonic::codegen::Service;
use tonic::metadata::MetadataMap;
use tonic::server::NamedService;
use tonic::{Request, Response, Status, async_trait};

/// The maximum number of rejections listed in a response. The others are only counted.
const REJECTIONS_MAX: usize = 100;

/// The trailer that repeats the delay of `RetryInfo`, for clients that do not decode status details.
const RETRY_AFTER_TRAILER: &str = "siltstone-retry-after-ms";

const WRITE_PATH: &str = "/siltstone.v1.Ingest/Write";

/// Serves `Write` itself, because the generated server would decode the request before its memory is
/// reserved.
#[derive(Clone)]
pub(super) struct IngestRoutes {
    service: Arc<IngestService>,
    generated: IngestServer<IngestService>,
    bytes_max: usize,
}

impl IngestRoutes {
    pub(super) fn new(service: IngestService, bytes_max: usize) -> Self {
        let service = Arc::new(service);
        let generated =
            IngestServer::from_arc(Arc::clone(&service)).accept_compressed(CompressionEncoding::Gzip);
        Self { service, generated, bytes_max }
    }
}

impl NamedService for IngestRoutes {
    const NAME: &'static str = ingest_server::SERVICE_NAME;
}

impl Service<http::Request<Body>> for IngestRoutes {
    type Response = http::Response<Body>;
    type Error = Infallible;
    type Future = BoxFuture<'static, Result<http::Response<Body>, Infallible>>;

    fn poll_ready(&mut self, _: &mut Context<'_>) -> Poll<Result<(), Infallible>> {
        Poll::Ready(Ok(()))
    }

    fn call(&mut self, request: http::Request<Body>) -> Self::Future {
        if request.uri().path() != WRITE_PATH {
            return self.generated.call(request);
        }
        let (service, bytes_max) = (Arc::clone(&self.service), self.bytes_max);
        Box::pin(async move {
            // Before the body is read, which would otherwise wait in memory.
            let metadata = MetadataMap::from_headers(request.headers().clone());
            Ok(match identify(service.authenticator.as_ref(), &metadata).await.map(Arc::new) {
                Ok(caller) => {
                    serve_raw(request, bytes_max, &|request| write(service.clone(), caller.clone(), request))
                        .await
                }
                Err(status) => status.into_http(),
            })
        })
    }
}

fn write(
    service: Arc<IngestService>,
    caller: Arc<AuthenticatedCaller>,
    request: Request<Bytes>,
) -> RawResponse {
    Box::pin(async move {
        let (metadata, extensions, body) = request.into_parts();
        let memory =
            reserve_decoded(&service.ingest, BodyMemory::of(&extensions), &body, WRITE_REQUEST.of(&body), 0);
        let memory = memory.await.map_err(status_of_ingest)?;
        let request = WriteRequest::decode(body).map_err(|error| Status::internal(error.to_string()))?;
        let response = service.write_decoded(&caller, agent_of(metadata.as_ref()), request, memory).await?;
        Ok(Response::new(response.encode_to_vec().into()))
    })
}

/// The service.
pub(super) struct IngestService {
    pub(super) ingest: Ingest,
    pub(super) metadata: Arc<dyn MetadataClient>,
    pub(super) authenticator: Arc<dyn Authenticator>,
    pub(super) rejections: RejectionLog,
}

impl IngestService {
    /// Returns the caller's principal without checking permissions, for calls that only access the caller's
    /// own state.
    async fn principal(&self, metadata: &MetadataMap) -> Result<Principal, Status> {
        let caller = identify(self.authenticator.as_ref(), metadata).await?;
        let scope =
            caller.write_scope(AccessTarget::Namespaces(&BTreeSet::new())).await.map_err(status_of_auth)?;
        Ok(scope.principal().clone())
    }

    async fn write_decoded(
        &self,
        caller: &AuthenticatedCaller,
        agent: &str,
        request: WriteRequest,
        memory: WriteMemory,
    ) -> Result<WriteResponse, Status> {
        let WriteRequest { producer, sequence, entries, flush, in_order } = request;
        let names: BTreeSet<&str> =
            entries.iter().map(|entry| entry.namespace.as_str()).filter(|name| !name.is_empty()).collect();
        let names = names.into_iter().map(str::to_owned).collect();
        let scope = caller.write_scope(AccessTarget::Namespaces(&names)).await.map_err(status_of_auth)?;
        let key = (!producer.is_empty()).then_some(RequestKey { producer, sequence, is_in_order: in_order });
        let arrivals = entries.into_iter().map(|mut entry| {
            let mut arrival = IncomingEntry { id: std::mem::take(&mut entry.id), ..entry_of(entry).into() };
            remove_claimed_tenant(&mut arrival.entry);
            arrival
        });
        let arrivals: Vec<IncomingEntry> = arrivals.collect();
        let permissions = caller.write_permissions(scope, &arrivals).await.map_err(status_of_auth)?;
        let (has_key, principal) = (key.is_some(), permissions.writes.principal());
        let options = WriteOptions { key, flush, memory, ..WriteOptions::default() };
        let mut receipt =
            self.ingest.write_with(&permissions, options, arrivals).await.map_err(status_of_ingest)?;
        // With a key, a retry does not duplicate the namespaces that were stored.
        if has_key || receipt.accepted == 0 {
            let limited: Vec<_> =
                receipt.rejections.extract_if(.., |rejected| rejected.reason.is_retryable_limit()).collect();
            if let Some(error) = limited.first().and_then(|rejected| rejected.reason.limit()) {
                self.rejections.note_retried(principal, agent, &limited);
                return Err(status_of_limit(error));
            }
        }
        self.ingest.count_limited_as_dropped(&receipt.rejections);
        self.rejections.note(principal, agent, &receipt.rejections);
        Ok(response_of(&receipt))
    }
}

#[async_trait]
impl ingest_server::Ingest for IngestService {
    async fn write(&self, _: Request<WriteRequest>) -> Result<Response<WriteResponse>, Status> {
        Err(Status::internal("Write must be served by IngestRoutes; this is a bug, please report it"))
    }

    async fn get_read_positions(
        &self,
        request: Request<GetReadPositionsRequest>,
    ) -> Result<Response<GetReadPositionsResponse>, Status> {
        let principal = self.principal(request.metadata()).await?;
        Ok(Response::new(read_positions::get(self.metadata.as_ref(), &principal, request.get_ref()).await?))
    }

    async fn put_read_position(
        &self,
        request: Request<PutReadPositionRequest>,
    ) -> Result<Response<PutReadPositionResponse>, Status> {
        let caller = identify(self.authenticator.as_ref(), request.metadata()).await?;
        let request = request.into_inner();
        let names = request.namespaces.iter().cloned().collect();
        let scope = caller.write_scope(AccessTarget::Namespaces(&names)).await.map_err(status_of_auth)?;
        if !names.iter().any(|name| scope.may_write(name)) {
            return Err(Status::permission_denied(format!(
                "permission denied: cannot save a read position: {} cannot write to any of its namespaces",
                scope.principal()
            )));
        }
        Ok(Response::new(read_positions::put(self.metadata.as_ref(), scope.principal(), request).await?))
    }

    async fn get_producer(
        &self,
        request: Request<GetProducerRequest>,
    ) -> Result<Response<GetProducerResponse>, Status> {
        let principal = self.principal(request.metadata()).await?;
        Ok(Response::new(read_positions::producer(
            &self.metadata.manifest(),
            &principal,
            &request.get_ref().producer,
        )))
    }
}

fn status_of_ingest(error: IngestError) -> Status {
    match error {
        // Unlike for other conflicts, a retry would not help.
        IngestError::TooFarBehind { .. } => Status::failed_precondition(error.to_string()),
        IngestError::Limited(error) => status_of_limit(&error),
        error => status_of(error.kind(), &error),
    }
}

fn status_of_limit(error: &LimitError) -> Status {
    let mut status = with_code(
        RequestFailure::limited(error.to_string(), error.retry_after()).into_status(),
        error.code(),
        "",
    );
    status.metadata_mut().insert(RETRY_AFTER_TRAILER, (error.retry_after().as_millis() as u64).into());
    status
}

fn wire_part(part: &AcceptedPart) -> v1::AcceptedPart {
    let AcceptedPart { namespace, entries, body_bytes, timestamps_observed } = part.clone();
    v1::AcceptedPart { namespace, entries, body_bytes, timestamps_observed }
}

fn response_of(receipt: &WriteReceipt) -> WriteResponse {
    let rejections = receipt.rejections.iter().take(REJECTIONS_MAX).map(|rejection| Refusal {
        index: u32::try_from(rejection.index).unwrap_or(u32::MAX),
        reason: rejection.reason.code().to_owned(),
        message: rejection.reason.to_string(),
    });
    WriteResponse {
        commit_token: receipt.token.map_or_else(String::new, |token| token.to_string()),
        accepted: receipt.accepted,
        duplicates: receipt.duplicates,
        dropped: receipt.dropped,
        refused: receipt.rejections.len() as u64,
        refusals: rejections.collect(),
        accepted_parts: receipt.parts.iter().map(wire_part).collect(),
    }
}
