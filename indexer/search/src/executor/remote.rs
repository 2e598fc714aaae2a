//! Places the leaves of a round on members, and encodes one request per member for all namespaces.

use super::erased::State;
use super::scatter::{PlacedTask, RemoteCalls, ScatteredWork, run_on_query_thread};
use super::{LeafTask, QueryError, Round};
use crate::plan::Plan;
use crate::plan::schema::Warm;
use crate::view::{Placement, ViewContext, ViewSize};
use bytes::Bytes;
use serde::{Deserialize, Serialize};
use siltstone_core::{CommitIndex, Epoch, IndexId, NamespaceId, SegmentId};
use siltstone_format::manifest::DeletedRows;
use siltstone_query::{Expr, TimeRange};
use siltstone_runtime::cluster::{Member, PeerMethod, encode};
use siltstone_runtime::roles::Role;
use siltstone_runtime::usage::{ReadCounts, WorkContext};
use siltstone_segment::WordSearch;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::AtomicBool;
use std::time::Duration;

/// An encoded state is no larger than it is in memory, and must fit into a peer message.
const PEER_STATE_BYTES_MAX: u64 = 96 << 20;

/// The time that a healthy peer may need per row for a plan that reads columns. Hedging earlier would run
/// every long query twice.
const SCAN_NS_PER_ROW: u64 = 500;

/// A request for a peer to run a plan on some segments. It reads exactly the rows of the sender's view,
/// because segments never change and their deleted rows are part of the request.
#[derive(Serialize, Deserialize)]
pub(super) struct PeerRequest {
    /// The sender's manifest version. A peer that is behind it may not know the segments yet.
    pub(super) version: CommitIndex,
    pub(super) segments: BTreeMap<NamespaceId, Vec<(SegmentId, DeletedRows)>>,
    /// The named index of each namespace that is not searched in the default index.
    pub(super) indexes: BTreeMap<NamespaceId, (IndexId, WordSearch)>,
    /// The memory limit of the state, which the sender must be able to receive from all its peers together.
    pub(super) state_bytes_max: u64,
    /// The [`Collector::NAME`](crate::plan::Collector::NAME) of the plan.
    pub(super) collector: String,
    #[serde(with = "serde_bytes")]
    pub(super) plan: Vec<u8>,
}

/// The merged state of all requested segments.
#[derive(Serialize, Deserialize)]
pub(super) struct PeerResponse<S> {
    pub(super) segments: usize,
    pub(super) reads: ReadCounts,
    pub(super) state: S,
}

impl Round {
    /// Starts the calls for the leaves that are placed on other members, and returns the rest.
    pub(super) fn send_to_peers(&self, tasks: Vec<LeafTask>) -> (Vec<LeafTask>, Option<RemoteCalls<State>>) {
        let Some(placement) = self.context.placement().cloned() else { return (tasks, None) };
        let (here, remote) = place(&self.warming(), &placement, tasks);
        if remote.is_empty() {
            return (here, None);
        }
        (here, Some(RemoteCalls::start(self.clone(), placement, remote)))
    }

    /// Returns a round that only opens segments.
    fn warming(&self) -> Self {
        let plan = Arc::new(Plan { filter: Expr::All.into(), collector: Warm });
        Self {
            context: Arc::clone(&self.context),
            plan,
            memory: Arc::clone(&self.memory),
            range: TimeRange::ALL,
        }
    }
}

impl ScatteredWork for Round {
    type Task = LeafTask;
    type Part = State;

    fn context(&self) -> &ViewContext {
        &self.context
    }

    fn expected_time(&self, tasks: &[LeafTask]) -> Duration {
        let scanned = tasks.iter().filter(|task| self.plan.is_divisible(&task.namespace.expr));
        Duration::from_nanos(scanned.map(|task| task.leaf.rows).sum::<u64>().saturating_mul(SCAN_NS_PER_ROW))
    }

    fn run_here(&self, tasks: &[LeafTask], stop: &AtomicBool) -> Result<State, QueryError> {
        self.search_leaves(tasks, stop)
    }

    async fn call(&self, placement: &Placement, peer: &Member, tasks: &[LeafTask]) -> Option<State> {
        let plan = self.plan.encode(self.range)?;
        let body = request(placement, peer, &self.context, tasks, self.plan.name(), plan).await?;
        let response = self.plan.decode_response(&body)?;
        WorkContext::current().add_reads(response.reads);
        (response.segments == tasks.len() && self.plan.is_valid(&response.state)).then_some(response.state)
    }
}

async fn request(
    placement: &Placement,
    peer: &Member,
    context: &ViewContext,
    tasks: &[LeafTask],
    collector: &str,
    plan: Bytes,
) -> Option<Bytes> {
    let config = context.views.config();
    let own_bytes =
        config.state_bytes_max.min(config.result_bytes_max).min(WorkContext::current().memory_bytes_max());
    let state_bytes_max = (own_bytes.saturating_mul(2)
        / placement.cluster.members(Role::Search).len().max(2) as u64)
        .min(PEER_STATE_BYTES_MAX);
    let mut request = PeerRequest {
        version: context.manifest.version,
        state_bytes_max,
        segments: BTreeMap::new(),
        indexes: BTreeMap::new(),
        collector: collector.to_owned(),
        plan: plan.into(),
    };
    for LeafTask { namespace, leaf } in tasks {
        request
            .indexes
            .extend(leaf.index().map(|index| (namespace.id, (index.record().id, index.word_search()))));
        request
            .segments
            .entry(namespace.id)
            .or_default()
            .extend(leaf.segment().map(|segment| (segment.id, leaf.deleted.clone())));
    }
    let response = placement.cluster.call(peer, PeerMethod::Plan, encode(&request).ok()?).await;
    response
        .inspect_err(|error| tracing::debug!(%error, "query part failed; retrying on another indexer"))
        .ok()
}

/// Splits tasks into local and remote ones, and starts opening the copies that may be needed later.
fn place(
    warming: &Round,
    placement: &Arc<Placement>,
    tasks: Vec<LeafTask>,
) -> (Vec<LeafTask>, Vec<PlacedTask<LeafTask>>) {
    let (context, cluster) = (&warming.context, &placement.cluster);
    let (mut here, mut remote, mut to_warm) =
        (Vec::new(), Vec::new(), BTreeMap::<Option<Epoch>, (Option<Member>, Vec<LeafTask>)>::new());
    let mut is_hot = BTreeMap::new();
    for task in tasks {
        let Some(id) = task
            .leaf
            .segment()
            .map(|segment| segment.id)
            .filter(|_| context.size != ViewSize::Small || !context.is_open(&task.leaf))
        else {
            here.push(task);
            continue;
        };
        let holders = cluster.holders(id.0);
        let local_copies = if context.size == ViewSize::Small { holders.len() } else { 1 };
        let is_here =
            holders.is_empty() || holders.iter().take(local_copies).any(|holder| cluster.is_me(holder));
        // The second holder opens the segment in advance, so that a hedged call is fast.
        for holder in holders
            .iter()
            .skip(1)
            .filter(|holder| context.size != ViewSize::Large && placement.mark_warmed(id, holder))
        {
            let peer = Some(holder.clone()).filter(|holder| !cluster.is_me(holder));
            to_warm
                .entry(peer.as_ref().map(|peer| peer.id))
                .or_insert((peer, Vec::new()))
                .1
                .push(task.clone());
        }
        if is_here {
            here.push(task);
            continue;
        }
        let namespace = task.namespace.id;
        let counts_view =
            || context.peer_stats.lock().namespaces.insert(namespace) && placement.has_become_hot(namespace);
        if context.size == ViewSize::Small && *is_hot.entry(namespace).or_insert_with(counts_view) {
            to_warm.entry(None).or_default().1.push(task.clone());
        }
        remote.push(PlacedTask { task, holders });
    }
    for (peer, tasks) in to_warm.into_values() {
        let (round, placement) = (warming.clone(), Arc::clone(placement));
        // Nothing waits for this. A query that needs the segments opens them itself and reports any error.
        context.runtime.spawn(async move {
            let shares = tasks.iter().map(|task| (task.namespace.name.to_string(), task.leaf.rows)).collect();
            match peer {
                Some(peer) => drop(round.call(&placement, &peer, &tasks).await),
                None => drop(placement.usage.run_part(shares, run_on_query_thread(round, tasks)).await),
            }
        });
    }
    (here, remote)
}
