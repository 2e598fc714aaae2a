//! A process's metrics and health endpoints, from startup until exit.
//!
//! A process is ready when it can do its work. One that serves searches stays ready during an outage of the
//! object store or the metadata group: it continues with the data it has, and removing it from a Service
//! would make searches unavailable. Not handled here: gRPC health checks, which are per service.

use crate::Indexer;
use crate::{ProcessError, Role, Roles};
use async_trait::async_trait;
use parking_lot::Mutex;
use siltstone_api::{Alertmanager, AuditCounts, AuditLog};
use siltstone_metadata_client::remote::RemoteMetadata;
use siltstone_metrics::{MetricFamilies, MetricFamily, MetricsSource};
use siltstone_store::{OperationCounts, StoreMetrics, StoreOperation};
use std::net::SocketAddr;
use std::sync::Arc;
use tokio::task::JoinSet;

/// Handles to the running roles.
pub(crate) struct RunningServices {
    pub(crate) indexer: Indexer,
    pub(crate) store: Arc<StoreMetrics>,
    /// The metadata group, if it is external.
    pub(crate) remote: Option<Arc<RemoteMetadata>>,
}

/// The optional metrics listener and its state. Clones share it, and it closes when the last one is dropped.
#[derive(Clone)]
pub(crate) struct Reporting {
    report: Arc<ProcessReport>,
    address: Option<SocketAddr>,
    _serving: Arc<JoinSet<()>>,
}

impl Reporting {
    /// Starts the listener, if configured. The process initially reports that it is starting.
    pub(crate) fn start(
        listen: Option<SocketAddr>,
        memory_bytes_max: Option<u64>,
    ) -> Result<Self, ProcessError> {
        let report = Arc::new(ProcessReport {
            state: Mutex::new(State::Waiting("starting up".to_owned())),
            memory_bytes_max,
        });
        let (mut address, mut serving) = (None, JoinSet::new());
        if let Some(listen) = listen {
            let listener = siltstone_api::bind(listen)?;
            address = Some(listener.local_addr().map_err(ProcessError::Listen)?);
            serving.spawn(siltstone_metrics::serve(listener, report.clone()));
        }
        Ok(Self { report, address, _serving: Arc::new(serving) })
    }

    pub(crate) const fn address(&self) -> Option<SocketAddr> {
        self.address
    }

    /// Reports that startup is waiting, and why.
    pub(crate) fn wait(&self, reason: &str) {
        *self.report.state.lock() = State::Waiting(reason.to_owned());
    }

    /// Reports that the roles are running.
    pub(crate) fn begin(
        &self,
        running: RunningServices,
        audit: Option<AuditLog>,
        alertmanager: Option<Arc<Alertmanager>>,
    ) {
        *self.report.state.lock() = State::Running(running, audit, alertmanager);
    }

    /// Reports that the process is shutting down, and releases the handles.
    pub(crate) fn end(&self) {
        self.wait("shutting down");
    }
}

enum State {
    /// The roles are not running, for this reason.
    Waiting(String),
    Running(RunningServices, Option<AuditLog>, Option<Arc<Alertmanager>>),
}

struct ProcessReport {
    state: Mutex<State>,
    memory_bytes_max: Option<u64>,
}

#[async_trait]
impl MetricsSource for ProcessReport {
    async fn metrics(&self) -> Vec<MetricFamily> {
        let mut families = MetricFamilies::new("siltstone_indexer");
        families.gauge(
            "is_ready",
            "Whether this process is ready.",
            f64::from(u8::from(self.not_ready().await.is_none())),
        );
        if let Some(bytes) = self.memory_bytes_max {
            families.gauge(
                "memory_limit_bytes",
                "Memory limit that this process is sized for.",
                bytes as f64,
            );
        }
        let state = self.state.lock();
        let State::Running(RunningServices { indexer, store, remote }, audit, alertmanager) = &*state else {
            return families.into_vec();
        };
        store_families(&mut families, store);
        Alertmanager::add_metrics(alertmanager.as_deref(), &mut families);
        let AuditCounts { written, lost, throttled } =
            audit.as_ref().map(AuditLog::counts).unwrap_or_default();
        let lines = [("written", written), ("lost", lost), ("throttled", throttled)]
            .map(|(result, count)| (result, count as f64));
        families.counters(
            "audit_lines_total",
            "Lines of the audit log, by whether they were written.",
            "result",
            lines,
        );
        if let Some(remote) = remote {
            let follow = remote.metrics();
            let help = "Time since the last message from the followed metadata member, which sends one \
                        every second.";
            families.gauge("group_silence_seconds", help, follow.silence.as_secs_f64());
            families.gauge(
                "group_lag_entries",
                "Log entries by which this process lags the followed metadata member.",
                follow.lag() as f64,
            );
            families.counter(
                "group_reconnects_total",
                "Connections to metadata members that were lost or abandoned.",
                follow.reconnects as f64,
            );
        }
        [families.into_vec(), indexer.metrics()].concat()
    }

    async fn not_ready(&self) -> Option<String> {
        match &*self.state.lock() {
            State::Waiting(reason) => Some(reason.clone()),
            State::Running(RunningServices { indexer, .. }, ..) => {
                outage_of(indexer.roles(), || Some(indexer.ingest().ok()?.outage()?.cause))
            }
        }
    }
}

/// Returns the reason why a process with these roles cannot serve its callers, if any.
fn outage_of<F>(roles: Roles, of_ingest: F) -> Option<String>
where
    F: FnOnce() -> Option<String>,
{
    if roles.has(Role::Search) { None } else { of_ingest() }
}

fn store_families(families: &mut MetricFamilies, store: &StoreMetrics) {
    let counts = |of: fn(OperationCounts) -> u64| {
        StoreOperation::ALL.map(|operation| (operation.as_str(), of(store.of(operation)) as f64))
    };
    let (requests, failures, bytes) =
        (counts(|counts| counts.requests), counts(|counts| counts.failures), counts(|counts| counts.bytes));
    families.counters(
        "store_requests_total",
        "Completed object store requests, including retries.",
        "operation",
        requests,
    );
    families.counters(
        "store_failures_total",
        "Failed object store requests, including those for missing objects.",
        "operation",
        failures,
    );
    families.counters(
        "store_bytes_total",
        "Bytes written to or read from the object store.",
        "operation",
        bytes,
    );
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn store_outage_makes_only_ingest_without_search_unready() {
        let outage = || Some("the store is away".to_owned());
        for (roles, is_ready) in [
            ("ingest,build,search,embed", true),
            ("search", true),
            ("ingest", false),
            ("ingest,build", false),
        ] {
            assert_eq!(outage_of(roles.parse().expect("roles"), outage).is_none(), is_ready, "{roles}");
        }
    }
}
