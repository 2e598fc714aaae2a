//! What a process says of itself on its port for metrics, from before it is ready until it ends.
//!
//! It is ready when it can do its work. One that answers searches is, whatever happens to the object store or the metadata group: it goes on with
//! what it knows, and taking it out of a service would take the searches away. What is deliberately not here: gRPC's health, which tells services
//! apart.

use crate::{ProcessError, Role, Roles};
use async_trait::async_trait;
use parking_lot::Mutex;
use siltstone_indexer::Indexer;
use siltstone_metadata_client::remote::RemoteMetadata;
use siltstone_metrics::{Families, MetricFamily, Report};
use siltstone_store::{Operation, OperationCounts, StoreMetrics};
use std::net::SocketAddr;
use std::sync::Arc;
use tokio::task::JoinSet;

/// What runs.
pub(crate) struct Running {
    pub(crate) indexer: Indexer,
    pub(crate) store: Arc<StoreMetrics>,
    /// The group, where it is elsewhere.
    pub(crate) remote: Option<Arc<RemoteMetadata>>,
}

/// The port, if there is one, and what is said there. Clones share it; with the last one it closes.
#[derive(Clone)]
pub(crate) struct Reporting {
    report: Arc<ProcessReport>,
    address: Option<SocketAddr>,
    _serving: Arc<JoinSet<()>>,
}

impl Reporting {
    /// Listens, where that is wanted: from now on the process says that it starts.
    pub(crate) async fn start(listen: Option<SocketAddr>, memory_bytes_max: Option<u64>) -> Result<Self, ProcessError> {
        let report = Arc::new(ProcessReport { state: Mutex::new(State::Waiting("it is starting".to_owned())), memory_bytes_max });
        let (mut address, mut serving) = (None, JoinSet::new());
        if let Some(listen) = listen {
            let listener = siltstone_api::bind(listen).await?;
            address = Some(listener.local_addr().map_err(ProcessError::Listen)?);
            serving.spawn(siltstone_metrics::serve(listener, report.clone()));
        }
        Ok(Self { report, address, _serving: Arc::new(serving) })
    }

    pub(crate) const fn address(&self) -> Option<SocketAddr> {
        self.address
    }

    /// The start waits for something.
    pub(crate) fn wait(&self, reason: &str) {
        *self.report.state.lock() = State::Waiting(reason.to_owned());
    }

    /// There is something to tell of.
    pub(crate) fn begin(&self, running: Running) {
        *self.report.state.lock() = State::Running(running);
    }

    /// It ends, and nothing of it is held here any more.
    pub(crate) fn end(&self) {
        self.wait("it is ending");
    }
}

enum State {
    /// For this reason there is nothing to tell of.
    Waiting(String),
    Running(Running),
}

struct ProcessReport {
    state: Mutex<State>,
    memory_bytes_max: Option<u64>,
}

#[async_trait]
impl Report for ProcessReport {
    async fn metrics(&self) -> Vec<MetricFamily> {
        let mut families = Families::new("siltstone_indexer");
        families.gauge("is_ready", "Whether this process can do its work.", f64::from(u8::from(self.not_ready().await.is_none())));
        if let Some(bytes) = self.memory_bytes_max {
            families.gauge("memory_limit_bytes", "The memory that all bounds of this process are made for.", bytes as f64);
        }
        let state = self.state.lock();
        let State::Running(Running { indexer, store, remote }) = &*state else { return families.into_vec() };
        store_families(&mut families, store);
        if let Some(remote) = remote {
            let follow = remote.metrics();
            let help = "How long the member of the metadata group that is followed has said nothing; it speaks every second.";
            families.gauge("group_silence_seconds", help, follow.silence.as_secs_f64());
            families.gauge("group_lag_entries", "Places of the group's log that this process is behind that member.", follow.lag() as f64);
            families.counter("group_reconnects_total", "Connections to members that were lost or given up.", follow.reconnects as f64);
        }
        [families.into_vec(), indexer.metrics()].concat()
    }

    async fn not_ready(&self) -> Option<String> {
        match &*self.state.lock() {
            State::Waiting(reason) => Some(reason.clone()),
            State::Running(Running { indexer, .. }) => trouble_of(indexer.roles(), || Some(indexer.ingest().ok()?.trouble()?.cause)),
        }
    }
}

/// Why a process with these roles is of no use to its callers.
fn trouble_of<F>(roles: Roles, of_ingest: F) -> Option<String>
where
    F: FnOnce() -> Option<String>,
{
    if roles.has(Role::Search) { None } else { of_ingest() }
}

fn store_families(families: &mut Families, store: &StoreMetrics) {
    let counts = |of: fn(OperationCounts) -> u64| Operation::ALL.map(|operation| (operation.as_str(), of(store.of(operation)) as f64));
    let (requests, failures, bytes) = (counts(|counts| counts.requests), counts(|counts| counts.failures), counts(|counts| counts.bytes));
    families.counters("store_requests_total", "Requests to the object store that have ended, repeated ones too.", "operation", requests);
    families.counters("store_failures_total", "Those that failed; a missing object is one.", "operation", failures);
    families.counters("store_bytes_total", "Bytes of objects that were written or read.", "operation", bytes);
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_process_that_takes_entries_in_and_answers_nothing_is_of_no_use_without_the_store() {
        let trouble = || Some("the store is away".to_owned());
        for (roles, is_ready) in [("ingest,build,search,embed", true), ("search", true), ("ingest", false), ("ingest,build", false)] {
            assert_eq!(trouble_of(roles.parse().expect("roles"), trouble).is_none(), is_ready, "{roles}");
        }
    }
}
