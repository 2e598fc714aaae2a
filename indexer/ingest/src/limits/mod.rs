//! Enforces write limits and storage quotas. A request is counted once, by the member that received it, so
//! forwarded entries and background jobs never pass through here.
//!
//! One member, the coordinator, keeps the ledger of the whole cluster. Limits therefore hold however senders
//! are spread over the indexers, and entries are counted against all of their limits or none. The cost is one
//! small peer call for each request that any rate applies to, and another for each namespace that it rejects.
//!
//! A limit holds or rejects only the namespaces that it counts. Those of the node and of the default index
//! count all, and reject the request as a whole. Most senders cannot retry a part of a request, so the excess
//! of one with several namespaces is stored, as a debt that delays the namespace's own requests.

mod charges;
mod error;
mod ledger;
mod metrics;

pub use error::LimitError;
pub use ledger::RateUnit;
pub(crate) use metrics::LimitMetrics;

use crate::append::ClientBatch;
use crate::metrics::IngestMetrics;
use charges::{RequestCosts, reached_quota};
use error::RETRY_AFTER_MAX;
use ledger::{Charge, ExcessAction, HOLD_MAX, RateLedger, Verdict};
use parking_lot::Mutex;
use siltstone_core::NamespaceId;
use siltstone_format::manifest::{DEFAULT_INDEX, LimitLevel, LimitTarget, Manifest};
use siltstone_runtime::assignment::{CLUSTER_WIDE, candidates};
use siltstone_runtime::cluster::{self, Cluster, Member, PeerMethod};
use siltstone_runtime::memory::{MemoryPool, MemoryUse};
use siltstone_runtime::peer_handler::serve_with;
use siltstone_runtime::roles::Role;
use std::num::NonZeroU64;
use std::sync::Arc;
use std::time::Duration;
use tokio::time::{Instant, timeout};

/// Pings detect a frozen coordinator sooner. A shorter timeout would let extra entries through whenever it is
/// merely busy.
const COORDINATOR_TIMEOUT: Duration = Duration::from_secs(2);

/// Holds or rejects the requests that exceed a limit.
pub(crate) struct WriteLimiter {
    cluster: Cluster,
    /// Used while this process is the coordinator.
    ledger: Arc<TimedLedger>,
    /// Used, with this process's share of each rate, while the coordinator does not respond.
    fallback: TimedLedger,
    memory: Arc<MemoryPool>,
    counters: Arc<IngestMetrics>,
}

/// Registers that the sender will retry the request for the entries of this namespace alone. Returns `false`
/// if that would delay its other namespaces.
pub type DeferNamespace<'a> = &'a (dyn Fn(&str) -> bool + Sync);

/// How a sender repeats a rejected request.
#[derive(Clone, Copy)]
pub(crate) enum SenderRetry<'a> {
    /// As a whole, which would duplicate or delay its other namespaces.
    Whole,
    /// With a producer key, so that stored namespaces are skipped. Such a sender can always slow down.
    Keyed,
    /// From a queue with a bounded backlog.
    Deferred(DeferNamespace<'a>),
}

/// The decision on a request that is not rejected as a whole.
#[derive(Default)]
pub(crate) struct Admission {
    /// The namespaces whose entries must not be written.
    pub(crate) rejected: Vec<(NamespaceId, LimitError)>,
    pub(crate) hold: Option<Hold>,
}

/// Entries that must wait before they are written.
pub(crate) struct Hold {
    pub(crate) namespaces: Vec<NamespaceId>,
    pub(crate) wait: Duration,
}

struct TimedLedger {
    ledger: Mutex<RateLedger>,
    started: Instant,
}

impl TimedLedger {
    fn new() -> Self {
        Self { ledger: Mutex::default(), started: Instant::now() }
    }

    fn admit(&self, charges: &[Charge], hold_max: Duration) -> Verdict {
        let mut ledger = self.ledger.lock();
        ledger.admit(charges, hold_max, self.started.elapsed())
    }
}

impl WriteLimiter {
    pub(crate) fn start(cluster: Cluster, memory: Arc<MemoryPool>, counters: Arc<IngestMetrics>) -> Self {
        let ledger = Arc::new(TimedLedger::new());
        serve_with(&cluster, PeerMethod::AdmitWrite, &ledger, |ledger, request| async move {
            let (charges, hold_max): (Vec<Charge>, Duration) = cluster::decode(&request)?;
            cluster::encode(&ledger.admit(&charges, hold_max))
        });
        Self { cluster, ledger, fallback: TimedLedger::new(), memory, counters }
    }

    /// Decides on a request that occupies `bytes` of memory. Each batch comes with the member that will write
    /// it, or `None` for this one. `on_limited` receives each rate limit that is exceeded.
    pub(crate) async fn admit(
        &self,
        manifest: Manifest,
        mut batches: Vec<(Option<&Member>, &ClientBatch)>,
        bytes: u64,
        retry: SenderRetry<'_>,
        on_limited: impl Fn(&LimitTarget),
    ) -> Result<Admission, LimitError> {
        let mut admission = Admission::default();
        if manifest.write_limits().next().is_none() {
            return Ok(admission);
        }
        for (_, batch) in &batches {
            let error = reached_quota(&manifest, batch.namespace);
            let error = error.inspect(|error| self.counters.limits.rejected(error.target()));
            admission.rejected.extend(error.map(|error| (batch.namespace, error)));
        }
        let me = self.cluster.id().map_or(0, |id| id.0);
        let charges_of = |batches: &[(Option<&Member>, &ClientBatch)]| {
            let placed =
                batches.iter().map(|(writer, batch)| (writer.map_or(me, |writer| writer.id.0), *batch));
            RequestCosts::of(&manifest, me, placed).into_charges()
        };
        let is_shared = matches!(retry, SenderRetry::Whole) && batches.len() > 1;
        // The limits whose excess a queue cannot defer.
        let mut overflowing = Vec::new();
        loop {
            batches.retain(|(_, batch)| admission.rejected.iter().all(|(id, _)| *id != batch.namespace));
            let mut charges = charges_of(&batches);
            if charges.is_empty() {
                return Ok(admission);
            }
            for Charge { key, on_excess, .. } in &mut charges {
                let may_borrow = *on_excess != ExcessAction::Drop && !counts_all(&key.target);
                if may_borrow && (is_shared || overflowing.contains(&key.target)) {
                    *on_excess = ExcessAction::Borrow;
                }
            }
            let held = self.memory.held(MemoryUse::HeldWrites);
            let verdict = self
                .decide(&charges, if held.bytes < held.bytes_max { HOLD_MAX } else { Duration::ZERO })
                .await;
            let (Verdict::Hold { charge, .. } | Verdict::Reject { charge, .. } | Verdict::Borrow { charge }) =
                verdict
            else {
                return Ok(admission);
            };
            // The position may come from a peer.
            let Charge { key, per_s, on_excess, .. } = charges.swap_remove(charge.min(charges.len() - 1));
            on_limited(&key.target);
            if on_excess == ExcessAction::Borrow {
                self.counters.limits.exceeded(&key.target);
                return Ok(admission);
            }
            let is_counted =
                |batch: &&_| charges_of(&[**batch]).iter().any(|charge| charge.key.target == key.target);
            let mut namespaces: Vec<_> =
                batches.iter().filter(is_counted).map(|(_, batch)| batch.namespace).collect();
            namespaces.dedup();
            if let Verdict::Hold { wait, .. } = verdict {
                self.counters.limits.held(&key.target, wait);
                let (mut memory, wait) = (self.memory.reservation(MemoryUse::HeldWrites), wait.min(HOLD_MAX));
                memory.resize(bytes);
                // Afterwards, the request is an ordinary write.
                tokio::spawn(async move {
                    tokio::time::sleep(wait).await;
                    drop(memory);
                });
                let hold = Some(Hold { namespaces, wait });
                return Ok(Admission { hold, ..admission });
            }
            let Verdict::Reject { retry_after, offered_per_s, .. } = verdict else { return Ok(admission) };
            let (target, unit, per_s) = (key.target, key.unit, per_s.get());
            let error = if on_excess == ExcessAction::Drop && !matches!(retry, SenderRetry::Keyed) {
                LimitError::Dropped { target, unit, per_s, offered_per_s }
            } else {
                // Rounded up to whole milliseconds, so that a sender never comes back early.
                let retry_after = Duration::from_millis(
                    retry_after.min(RETRY_AFTER_MAX).as_nanos().div_ceil(1_000_000) as u64,
                );
                LimitError::Rate { target, unit, per_s, offered_per_s, retry_after }
            };
            match (&error, retry) {
                (LimitError::Rate { target, .. }, _) if counts_all(target) => {
                    self.counters.limits.rejected(target);
                    return Err(error);
                }
                (LimitError::Rate { target, .. }, SenderRetry::Deferred(defer)) => {
                    overflowing.push(target.clone());
                    namespaces.retain(|id| manifest.namespace(*id).is_some_and(|known| defer(&known.name)));
                }
                _ => {}
            }
            if !namespaces.is_empty() {
                self.counters.limits.rejected(error.target());
            }
            admission.rejected.extend(namespaces.into_iter().map(|namespace| (namespace, error.clone())));
        }
    }

    async fn decide(&self, charges: &[Charge], hold_max: Duration) -> Verdict {
        let members = candidates(&self.cluster, Role::Ingest, CLUSTER_WIDE);
        let Some(coordinator) = members.first().filter(|first| !self.cluster.is_me(first)) else {
            return self.ledger.admit(charges, hold_max);
        };
        let call = async {
            cluster::decode(
                &self
                    .cluster
                    .call(coordinator, PeerMethod::AdmitWrite, cluster::encode(&(charges, hold_max))?)
                    .await?,
            )
        };
        if let Ok(Ok(verdict)) = timeout(COORDINATOR_TIMEOUT, call).await {
            return verdict;
        }
        self.counters.limits.fallbacks.inc();
        self.fallback.admit(
            &charges.iter().map(|charge| share_of(charge, members.len())).collect::<Vec<_>>(),
            hold_max,
        )
    }
}

/// Whether a limit counts the entries of all namespaces together.
fn counts_all(target: &LimitTarget) -> bool {
    target.level == LimitLevel::Node || (target.namespace.is_empty() && target.index == DEFAULT_INDEX)
}

/// Divides a rate evenly among the members, unless it only counts the requests that one of them receives.
fn share_of(charge: &Charge, members: usize) -> Charge {
    let sharers = if charge.key.target.level == LimitLevel::Node { 1 } else { members.max(1) as u64 };
    Charge {
        per_s: NonZeroU64::new(charge.per_s.get() / sharers).unwrap_or(NonZeroU64::MIN),
        ..charge.clone()
    }
}
