//! What gRPC health says: by service, so that a node that takes no entries may still answer questions.
//!
//! When the store is away or refuses writes, or the metadata group is away, the services that take entries do not serve. When the store refuses for
//! good, until the process is started again, the server as a whole (the empty name) does not either: whoever watches it should start it anew.
//! Services of roles that the process does not have never serve.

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

/// How often is looked whether entries are taken in. What is looked at is in memory.
const LOOK_EVERY: Duration = Duration::from_millis(200);

/// Nothing is served yet. A new start would not help, so the server as a whole is well.
pub(super) async fn begin(health: &HealthReporter) {
    tell_search(health, ServingStatus::NotServing).await;
    tell(health, ServingStatus::NotServing, ServingStatus::Serving).await;
}

const fn status_if(is_well: bool) -> ServingStatus {
    if is_well { ServingStatus::Serving } else { ServingStatus::NotServing }
}

/// All services serve whose roles are here.
pub(super) async fn open(health: &HealthReporter, roles: Roles) {
    tell_search(health, status_if(roles.has(Role::Search))).await;
    tell(health, status_if(roles.has(Role::Ingest)), ServingStatus::Serving).await;
}

/// Tells whether entries are taken in, as that changes.
pub(super) async fn follow(health: HealthReporter, ingest: Option<Ingest>) -> Infallible {
    let Some(ingest) = ingest else { return std::future::pending().await };
    let mut told = None;
    loop {
        let trouble = ingest.trouble().map(|trouble| trouble.is_for_good);
        if trouble != told {
            tell(&health, status_if(trouble.is_none()), status_if(trouble != Some(true))).await;
            told = trouble;
        }
        tokio::time::sleep(LOOK_EVERY).await;
    }
}

async fn tell_search(health: &HealthReporter, search: ServingStatus) {
    health.set_service_status(<SearchServer<SearchService> as NamedService>::NAME, search).await;
}

async fn tell(health: &HealthReporter, ingest: ServingStatus, whole: ServingStatus) {
    health.set_service_status(<IngestServer<IngestService> as NamedService>::NAME, ingest).await;
    health.set_service_status(<OtlpService as NamedService>::NAME, ingest).await;
    health.set_service_status("", whole).await;
}
