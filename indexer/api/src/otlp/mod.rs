//! OTLP logs in, over gRPC and over HTTP. Delivery is at least once: OTLP has no key.
//!
//! Source: OpenTelemetry protocol specification 1.x, "OTLP/gRPC", "OTLP/HTTP", "Partial Success" and "Failures".

mod failure;
mod grpc;
mod http;
mod json;
mod map;
mod protobuf;
mod unpack;
mod value;

pub(super) use failure::Failure;
pub(super) use grpc::OtlpService;
pub(super) use http::{not_ready, read as read_body, refusal, routes, routes_without_ingest, text as header_text};
pub use map::OtlpMapping;
pub(super) use unpack::unpacked;

use super::caller::{Identified, credentials_of};
use super::refused::{Refused, agent_of};
use axum::http::HeaderMap;
use map::arrivals_of;
use opentelemetry_proto::tonic::collector::logs::v1::{ExportLogsPartialSuccess, ExportLogsServiceRequest, ExportLogsServiceResponse};
use siltstone_access::{Asked, AuthError, Authenticator, Right};
use siltstone_ingest::{Arrival, Ingest, Refusal};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

/// Reasons that an answer tells, with an example each; the number of rejected records is always exact.
const REASONS_MAX: usize = 5;

/// What every way in needs.
#[derive(Clone)]
pub(super) struct Otlp {
    pub(super) ingest: Ingest,
    pub(super) authenticator: Arc<dyn Authenticator>,
    pub(super) mapping: OtlpMapping,
    pub(super) refused: Refused,
    /// Bytes of a request, before and after it is unpacked.
    pub(super) bytes_max: usize,
}

impl Otlp {
    pub(super) async fn identify(&self, headers: &HeaderMap) -> Result<Identified, AuthError> {
        Identified::new(self.authenticator.as_ref(), &credentials_of(headers)).await
    }

    /// Takes the records of a request that `caller` may write. `tenant` is the namespace of those that name none.
    async fn take(
        &self,
        caller: &Identified,
        headers: &HeaderMap,
        tenant: &str,
        request: ExportLogsServiceRequest,
    ) -> Result<ExportLogsServiceResponse, Failure> {
        let mut arrivals = arrivals_of(request.resource_logs, self.mapping)?;
        arrivals.iter_mut().filter(|arrival| arrival.entry.namespace.is_empty()).for_each(|arrival| arrival.entry.namespace.push_str(tenant));
        Ok(response_of(&self.write(caller, headers, arrivals).await?))
    }

    /// Takes entries, and gives those back that are refused.
    pub(super) async fn write(&self, caller: &Identified, headers: &HeaderMap, arrivals: Vec<Arrival>) -> Result<Vec<Refusal>, Failure> {
        // Those without a namespace belong nowhere.
        let names = arrivals.iter().map(|arrival| arrival.entry.namespace.as_str()).filter(|name| !name.is_empty()).collect::<BTreeSet<_>>();
        let names = names.into_iter().map(str::to_owned).collect();
        let scope = caller.scope(Right::Write, Asked::Namespaces(&names)).await?;
        let receipt = self.ingest.write(&scope, None, arrivals).await?;
        self.refused.note(scope.principal(), agent_of(headers), &receipt.refusals);
        Ok(receipt.refusals)
    }

    /// Notes a request that its sender will drop.
    pub(super) async fn note(&self, headers: &HeaderMap, failure: &Failure) {
        let Some(reason) = failure.reason() else { return };
        // Whoever nobody knows has no name.
        let scope = match self.identify(headers).await {
            Ok(caller) => caller.scope(Right::Write, Asked::Namespaces(&BTreeSet::new())).await.ok(),
            Err(_) => None,
        };
        self.refused.note_request(scope.as_ref().map(|scope| scope.principal()), agent_of(headers), reason, failure.message());
    }
}

/// OTLP's answer: success, or how many records were rejected and why.
fn response_of(refusals: &[Refusal]) -> ExportLogsServiceResponse {
    if refusals.is_empty() {
        return ExportLogsServiceResponse::default();
    }
    ExportLogsServiceResponse {
        partial_success: Some(ExportLogsPartialSuccess {
            rejected_log_records: i64::try_from(refusals.len()).unwrap_or(i64::MAX),
            error_message: reasons_of(refusals),
        }),
    }
}

/// Why entries were refused: the most frequent reasons, with an example each.
pub(super) fn reasons_of(refusals: &[Refusal]) -> String {
    let mut reasons: BTreeMap<&str, (usize, String)> = BTreeMap::new();
    for refusal in refusals {
        reasons.entry(refusal.reason.code()).or_insert_with(|| (0, refusal.reason.to_string())).0 += 1;
    }
    let mut reasons: Vec<_> = reasons.into_iter().collect();
    reasons.sort_by_key(|(_, (count, _))| std::cmp::Reverse(*count));
    let told: Vec<_> = reasons.iter().take(REASONS_MAX).map(|(code, (count, example))| format!("{count} x {code}: {example}")).collect();
    told.join("; ")
}
