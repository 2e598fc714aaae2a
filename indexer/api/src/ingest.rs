//! `siltstone.v1.Ingest`.

use super::caller::{identify, status_of_auth};
use super::convert::entry_of;
use super::otlp::RequestFailure;
use super::read_positions;
use super::rejection_log::{RejectionLog, agent_of};
use super::status::{status_of, with_code};
use super::tenant::remove_claimed_tenant;
use siltstone_access::{AccessTarget, Authenticator};
use siltstone_core::Principal;
use siltstone_ingest::{
    AcceptedPart, IncomingEntry, Ingest, IngestError, LimitError, RequestKey, WriteReceipt,
};
use siltstone_metadata_client::MetadataClient;
use siltstone_proto::v1::ingest_server;
use siltstone_proto::v1::{self, Refusal, WriteRequest, WriteResponse};
use siltstone_proto::v1::{
    GetProducerRequest, GetProducerResponse, GetReadPositionsRequest, GetReadPositionsResponse,
    PutReadPositionRequest, PutReadPositionResponse,
};
use std::collections::BTreeSet;
use std::sync::Arc;
use tonic::metadata::MetadataMap;
use tonic::{Request, Response, Status, async_trait};

/// The maximum number of rejections listed in a response. The others are only counted.
const REJECTIONS_MAX: usize = 100;

/// The trailer that repeats the delay of `RetryInfo`, for clients that do not decode status details.
const RETRY_AFTER_TRAILER: &str = "siltstone-retry-after-ms";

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
}

#[async_trait]
impl ingest_server::Ingest for IngestService {
    async fn write(&self, request: Request<WriteRequest>) -> Result<Response<WriteResponse>, Status> {
        let caller = identify(self.authenticator.as_ref(), request.metadata()).await?;
        let agent = agent_of(request.metadata().as_ref()).to_owned();
        let WriteRequest { producer, sequence, entries, flush, in_order } = request.into_inner();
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
        let written = if flush {
            self.ingest.write_and_flush(&permissions, key, arrivals).await
        } else {
            self.ingest.write(&permissions, key, arrivals).await
        };
        let receipt = written.map_err(|error| match error {
            // Unlike for other conflicts, a retry would not help.
            IngestError::TooFarBehind { .. } => Status::failed_precondition(error.to_string()),
            IngestError::Limited(error) => status_of_limit(&error),
            error => status_of(error.kind(), &error),
        })?;
        self.rejections.note(permissions.writes.principal(), &agent, &receipt.rejections);
        Ok(Response::new(response_of(&receipt)))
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
        refused: receipt.rejections.len() as u64,
        refusals: rejections.collect(),
        accepted_parts: receipt.parts.iter().map(wire_part).collect(),
    }
}
