//! gRPC health status. It is reported per service, so that a node that cannot ingest can still serve queries.
//!
//! The ingest services are not serving while the store is unavailable or rejects writes, or while the
//! metadata group is unavailable. If the store rejects writes until a restart, the server as a whole (the
//! empty name) is not serving either, so that its supervisor restarts it. Services of roles that the process
//! does not have are never serving.

use super::ingest::IngestService;
use super::otlp::OtlpService;
use super::search::SearchService;
use siltstone_ingest::Ingest;
use siltstone_proto::v1::ingest_server::IngestServer;
use siltstone_proto::v1::search_server::SearchServer;
use siltstone_runtime::roles::{Role, Roles};
use std::convert::Infallible;
use std::time::Duration;
use tonic::server::NamedService;
use tonic_health::ServingStatus;
use tonic_health::server::HealthReporter;

/// The interval between ingest health checks, which only read memory.
const POLL_INTERVAL: Duration = Duration::from_millis(200);

/// Sets the status during startup. No service is ready, but the server as a whole is healthy, because a
/// restart would not help.
pub(super) async fn begin(health: &HealthReporter) {
    set_search_status(health, ServingStatus::NotServing).await;
    set_status(health, ServingStatus::NotServing, ServingStatus::Serving).await;
}

const fn status_if(is_well: bool) -> ServingStatus {
    if is_well { ServingStatus::Serving } else { ServingStatus::NotServing }
}

/// Marks the services of this process's roles as serving.
pub(super) async fn open(health: &HealthReporter, roles: Roles) {
    set_search_status(health, status_if(roles.has(Role::Search))).await;
    set_status(health, status_if(roles.has(Role::Ingest)), ServingStatus::Serving).await;
}

/// Updates the status of the ingest services as their health changes.
pub(super) async fn follow(health: HealthReporter, ingest: Option<Ingest>) -> Infallible {
    let Some(ingest) = ingest else { std::future::pending::<!>().await };
    let mut reported = None;
    loop {
        let outage = ingest.outage().map(|outage| outage.is_permanent);
        if outage != reported {
            set_status(&health, status_if(outage.is_none()), status_if(outage != Some(true))).await;
            reported = outage;
        }
        tokio::time::sleep(POLL_INTERVAL).await;
    }
}

async fn set_search_status(health: &HealthReporter, search: ServingStatus) {
    health.set_service_status(<SearchServer<SearchService> as NamedService>::NAME, search).await;
}

async fn set_status(health: &HealthReporter, ingest: ServingStatus, whole: ServingStatus) {
    health.set_service_status(<IngestServer<IngestService> as NamedService>::NAME, ingest).await;
    health.set_service_status(<OtlpService as NamedService>::NAME, ingest).await;
    health.set_service_status("", whole).await;
}
