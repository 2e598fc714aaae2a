//! OTLP log ingestion over gRPC and HTTP. Delivery is at least once, because OTLP has no idempotency key.
//!
//! Source: OpenTelemetry protocol specification 1.x, "OTLP/gRPC", "OTLP/HTTP", "Partial Success" and
//! "Failures".

mod decompress;
mod deferred;
mod events;
mod failure;
mod grpc;
mod http;
mod json;
mod map;
mod protobuf;
mod value;

pub(super) use decompress::unpacked;
pub(super) use deferred::QueuedRequest;
pub(super) use failure::RequestFailure;
pub(super) use grpc::OtlpService;
pub(super) use http::{
    not_ready, read as read_body, rejection, routes, routes_without_ingest, text as header_text,
};
pub use map::OtlpMapping;

use super::caller::{AuthenticatedCaller, credentials_of};
use super::owners::assign_to_previous_owners;
use super::rejection_log::{RejectionLog, agent_of};
use super::tenant::{NamespacePolicy, WriteOrigin};
use crate::decoded_size::{self, OTLP_EXPORT};
use crate::meter::{BodyMemory, reserve_decoded};
use axum::http::HeaderMap;
use bytes::Bytes;
use deferred::{DeferredRequests, retry_delay};
use failure::Encoding;
use map::{TIME_ATTRIBUTE, arrivals_of};
use opentelemetry_proto::tonic::collector::logs::v1::{
    ExportLogsPartialSuccess, ExportLogsServiceRequest, ExportLogsServiceResponse,
};
use siltstone_access::{AccessTarget, AuthError, Authenticator};
use siltstone_core::{Principal, SharedSort, Value};
use siltstone_ingest::{
    IncomingEntry, Ingest, LimitError, RejectReason, RejectedEntry, WriteMemory, WriteOptions, WriteReceipt,
};
use siltstone_metadata_client::MetadataClient;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

/// The maximum number of reasons in a response, each with an example. The count of rejected records is always
/// exact.
const REASONS_MAX: usize = 5;

/// A day, which exceeds the offset of any time zone.
const AHEAD_NS_MAX: i64 = 24 * 3_600 * 1_000_000_000;

/// The state shared by the handlers of OTLP, Loki's push and `_bulk`.
#[derive(Clone)]
pub(super) struct OtlpReceiver {
    pub(super) ingest: Ingest,
    pub(super) metadata: Arc<dyn MetadataClient>,
    pub(super) views: siltstone_search::view::Views,
    pub(super) authenticator: Arc<dyn Authenticator>,
    pub(super) mapping: OtlpMapping,
    pub(super) namespaces: NamespacePolicy,
    pub(super) clock: Arc<dyn siltstone_core::Clock>,
    pub(super) rejections: RejectionLog,
    pub(super) deferred: Arc<DeferredRequests>,
    /// The maximum size of a request, both compressed and decompressed.
    pub(super) bytes_max: usize,
}

impl OtlpReceiver {
    pub(super) async fn identify(&self, headers: &HeaderMap) -> Result<AuthenticatedCaller, AuthError> {
        AuthenticatedCaller::new(self.authenticator.as_ref(), &credentials_of(headers)).await
    }

    /// Writes the records of a request that `caller` may write.
    async fn take(
        &self,
        caller: &AuthenticatedCaller,
        headers: &HeaderMap,
        origin: WriteOrigin,
        (encoding, body, memory): (Encoding, Bytes, Option<BodyMemory>),
    ) -> Result<ExportLogsServiceResponse, RequestFailure> {
        let bytes = match encoding {
            Encoding::Protobuf => OTLP_EXPORT.of(&body),
            Encoding::Json => decoded_size::of_json(&body),
        };
        // The copies of a resource's attributes typically take as much as its records.
        let mut memory = reserve_decoded(&self.ingest, memory, &body, bytes, bytes).await?;
        let resources = self.prepare_events(caller, headers, decoded(encoding, body)?.resource_logs).await;
        let arrivals = arrivals_of(resources, self.mapping, self.ingest.now_ns(), &mut memory)?;
        Ok(response_of(&self.write(caller, headers, origin, arrivals, memory).await?))
    }

    /// Writes entries and returns the rejected ones. Fails if the sender should retry the request.
    pub(super) async fn write(
        &self,
        caller: &AuthenticatedCaller,
        headers: &HeaderMap,
        origin: WriteOrigin,
        mut arrivals: Vec<IncomingEntry>,
        memory: WriteMemory,
    ) -> Result<Vec<RejectedEntry>, RequestFailure> {
        arrivals.iter_mut().for_each(|arrival| self.namespaces.assign(&mut arrival.entry, &origin.tenant));
        // Entries without a namespace need no permission check, because they are rejected.
        let names = arrivals
            .chunk_by(|left, right| left.entry.namespace == right.entry.namespace)
            .map(|run| run[0].entry.namespace.as_str())
            .filter(|name| !name.is_empty())
            .collect::<BTreeSet<_>>();
        let names = names.into_iter().map(str::to_owned).collect();
        let scope = caller.write_scope(AccessTarget::Namespaces(&names)).await?;
        assign_to_previous_owners(&self.metadata.manifest(), &scope, &names, &mut arrivals);
        let permissions = caller.write_permissions(scope, &arrivals).await?;
        let principal = permissions.writes.principal();
        if let Some(left) =
            origin.queued.and_then(|request| self.deferred.left(&principal.0, request, self.clock.now_ms()))
        {
            arrivals.retain(|arrival| left.contains(&*arrival.entry.namespace));
        }
        let count = arrivals.len();
        // Without timestamps, equal requests can be different events.
        let has_times =
            arrivals.iter().all(|arrival| arrival.entry.timestamp_ns.or(arrival.observed_ns).is_some());
        let now_ns = self.clock.now_ns();
        arrivals.iter_mut().for_each(|arrival| discard_distant_time(arrival, now_ns));
        let defer = |name: &str| {
            let now_ms = self.clock.now_ms();
            origin.queued.is_some_and(|request| self.deferred.reserve(&principal.0, request, name, now_ms))
        };
        let options = WriteOptions {
            digest: origin.digest.filter(|_| has_times),
            memory,
            defer: origin.queued.is_some().then_some(&defer),
            exclusive_tenant: (!origin.tenant.is_empty() && !self.namespaces.merge_tenants)
                .then_some(&origin.tenant),
            ..WriteOptions::default()
        };
        let mut receipt = self.ingest.write_with(&permissions, options, arrivals).await?;
        if origin.queued.is_some()
            && let Some(name) = names.iter().find(|name| permissions.writes.may_write(name))
        {
            self.deferred.note_written(&principal.0, name);
        }
        let is_forbidden = |rejected: &RejectedEntry| matches!(rejected.reason, RejectReason::NotAllowed(_));
        // A deferred request keeps its record while it is forbidden, or its stored entries would be repeated.
        let is_all_forbidden =
            count > 0 && receipt.rejections.len() == count && receipt.rejections.iter().all(is_forbidden);
        if !is_all_forbidden
            && let Some((retried, delay)) = self.take_retried(principal, origin.queued, &mut receipt)
        {
            // The retry of a deferred request omits the other namespaces, so their rejections are final.
            if origin.queued.is_some() {
                self.ingest.count_limited_as_dropped(&receipt.rejections);
                self.rejections.note(principal, agent_of(headers), &receipt.rejections);
            }
            self.rejections.note_retried(principal, agent_of(headers), &retried);
            return Err(RequestFailure::limited(retried[0].reason.to_string(), delay));
        }
        let is_retried =
            |rejected: &mut RejectedEntry| origin.retries_entries && rejected.reason.is_retryable_limit();
        let mut retried: Vec<_> = receipt.rejections.extract_if(.., is_retried).collect();
        self.rejections.note_retried(principal, agent_of(headers), &retried);
        self.ingest.count_limited_as_dropped(&receipt.rejections);
        self.rejections.note(principal, agent_of(headers), &receipt.rejections);
        receipt.rejections.append(&mut retried);
        let is_other_tenant =
            |rejected: &RejectedEntry| matches!(rejected.reason, RejectReason::OtherTenant(_));
        if receipt.rejections.len() == count && receipt.rejections.iter().any(is_other_tenant) {
            return Err(RequestFailure::unavailable(format!(
                "stored nothing: {}",
                reasons_of(&receipt.rejections)
            )));
        }
        // A missing permission is usually a mistake that gets fixed, and senders drop data on a 403. Nothing
        // was stored, so a retry is safe.
        if receipt.rejections.len() == count
            && receipt.rejections.iter().any(is_forbidden)
            && !(origin.queued.is_some() && self.has_writable_namespace(caller, principal).await?)
        {
            return Err(RequestFailure::unavailable(format!(
                "stored nothing: {}; retry once the permission is granted",
                reasons_of(&receipt.rejections)
            )));
        }
        if let Some(request) = origin.queued.filter(|_| is_all_forbidden) {
            self.deferred.defer(&principal.0, request, BTreeSet::new());
        }
        Ok(receipt.rejections)
    }

    /// Whether a sender's queues carry a namespace that it may still write, which retries would delay.
    async fn has_writable_namespace(
        &self,
        caller: &AuthenticatedCaller,
        principal: &Principal,
    ) -> Result<bool, RequestFailure> {
        let Some(name) = self.deferred.last_written(&principal.0) else { return Ok(false) };
        Ok(caller.may_write(&name).await?)
    }

    /// Removes the limited entries for which the sender should retry the request, and returns them with the
    /// delay. Unless the request can be deferred, a retry would duplicate and delay its other namespaces.
    fn take_retried(
        &self,
        principal: &Principal,
        queued: Option<QueuedRequest>,
        receipt: &mut WriteReceipt,
    ) -> Option<(Vec<RejectedEntry>, Duration)> {
        let (retried, waiting): (Vec<_>, usize) = match queued {
            Some(request) => {
                // A full quota may last for days.
                let is_rate = |rejected: &mut RejectedEntry| {
                    matches!(rejected.reason.limit(), Some(LimitError::Rate { .. }))
                };
                let retried: Vec<_> = receipt.rejections.extract_if(.., is_rate).collect();
                let names: BTreeSet<_> = retried.iter().map(|rejected| &rejected.namespace).collect();
                let left = names.into_iter().cloned().collect();
                let waiting = self.deferred.defer(&principal.0, request, left);
                (retried, waiting)
            }
            None if receipt.accepted + receipt.duplicates > 0 => return None,
            None => (
                receipt.rejections.extract_if(.., |rejected| rejected.reason.is_retryable_limit()).collect(),
                1,
            ),
        };
        let first = retried.first()?.reason.limit()?.retry_after();
        Some((retried, retry_delay(first, waiting, queued.map_or(0, |request| request.digest))))
    }

    /// Records a failed request that its sender will not retry.
    pub(super) async fn note(&self, headers: &HeaderMap, failure: &RequestFailure) {
        let Some(reason) = failure.reason() else { return };
        // An unauthenticated caller has no principal.
        let scope = match self.identify(headers).await {
            Ok(caller) => caller.write_scope(AccessTarget::Namespaces(&BTreeSet::new())).await.ok(),
            Err(_) => None,
        };
        self.rejections.note_request(
            scope.as_ref().map(|scope| scope.principal()),
            agent_of(headers),
            reason,
            failure.message(),
        );
    }
}

/// An entry that is dated far ahead would outlive its retention, and no search of recent logs would find it.
/// It gets the time of its arrival, and its own becomes an attribute.
fn discard_distant_time(arrival: &mut IncomingEntry, now_ns: i64) {
    let is_distant = |time_ns: &mut i64| *time_ns > now_ns.saturating_add(AHEAD_NS_MAX);
    let observed_ns = arrival.observed_ns.take_if(is_distant);
    let stated_ns = arrival.entry.timestamp_ns.take_if(is_distant);
    if let Some(time_ns) = stated_ns.or(observed_ns.filter(|_| arrival.entry.timestamp_ns.is_none())) {
        arrival.entry.attributes.push((TIME_ATTRIBUTE.to_owned(), Value::Str(time_ns.to_string())));
    }
}

fn decoded(encoding: Encoding, body: Bytes) -> Result<ExportLogsServiceRequest, RequestFailure> {
    let (name, decoded) = match encoding {
        Encoding::Protobuf => ("protobuf", protobuf::request_of(body).map_err(|error| error.to_string())),
        Encoding::Json => ("JSON", json::request_of(&body).map_err(|error| error.to_string())),
    };
    decoded.map_err(|error| {
        RequestFailure::malformed(format!("failed to decode ExportLogsServiceRequest from {name}: {error}"))
    })
}

/// Builds the OTLP response: success, or the number of rejected records and the reasons.
fn response_of(rejections: &[RejectedEntry]) -> ExportLogsServiceResponse {
    if rejections.is_empty() {
        return ExportLogsServiceResponse::default();
    }
    ExportLogsServiceResponse {
        partial_success: Some(ExportLogsPartialSuccess {
            rejected_log_records: i64::try_from(rejections.len()).unwrap_or(i64::MAX),
            error_message: reasons_of(rejections),
        }),
    }
}

/// Summarizes the most frequent rejection reasons, with an example each.
pub(super) fn reasons_of(rejections: &[RejectedEntry]) -> String {
    let mut reasons: BTreeMap<&str, (usize, String)> = BTreeMap::new();
    for rejection in rejections {
        reasons.entry(rejection.reason.code()).or_insert_with(|| (0, rejection.reason.to_string())).0 += 1;
    }
    let mut reasons: Vec<_> = reasons.into_iter().collect();
    reasons.shared_sort_by_key(|(_, (count, _))| std::cmp::Reverse(*count));
    let parts: Vec<_> = reasons
        .iter()
        .take(REASONS_MAX)
        .map(|(code, (count, example))| format!("{count} x {code}: {example}"))
        .collect();
    parts.join("; ")
}

/// Converts the first record of an OTLP/JSON request as the receiver does, for imports of files that a
/// collector exported.
pub fn entry_of_otlp_export(request: &[u8], now_ns: i64) -> Result<siltstone_core::Entry, String> {
    let request = json::request_of(request).map_err(|error| error.to_string())?;
    let arrivals =
        arrivals_of(request.resource_logs, OtlpMapping::default(), now_ns, &mut WriteMemory::default())
            .map_err(|error| error.to_string())?;
    let IncomingEntry { mut entry, observed_ns, .. } =
        arrivals.into_iter().next().ok_or("expected a log record")?;
    entry.timestamp_ns = entry.timestamp_ns.or(observed_ns);
    Ok(entry)
}
