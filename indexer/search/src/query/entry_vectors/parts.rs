//! Divides a search into parts when the vector indexes do not fit the cache of one member. The executor runs
//! each part on the member that holds its indexes, so the members' memory adds up.

use super::indexes::{SearchProgress, SearchScope};
use super::local;
use super::neighbours::Neighbour;
use super::request::{ResolvedVectorQuery, VectorSearchMode};
use super::selection::Selection;
use super::target::VectorTarget;
use crate::executor::{PlacedTask, QueryError, RemoteCalls, ScatteredWork};
use crate::view::{FieldIndex, NamespaceView, Placement, ViewContext, Views};
use bytes::Bytes;
use rustc_hash::FxHashSet;
use serde::{Deserialize, Serialize};
use siltstone_core::{CommitIndex, ErrorKind, NamespaceId, VectorFault, VectorIndexId};
use siltstone_format::manifest::{Manifest, NamespaceManifest, VectorIndexRecord, VectorIndexRole};
use siltstone_query::{DistanceRange, LIMIT_MAX};
use siltstone_runtime::cluster::{Cluster, Member, PeerError, PeerMethod, decode, encode};
use siltstone_runtime::peer_handler::{rejected, serve_with};
use siltstone_runtime::read::ReadError;
use siltstone_runtime::usage::{self, ReadCounts, WorkContext, leave_worker};
use siltstone_vector::Metric;
use std::sync::Arc;
use std::sync::atomic::AtomicBool;
use std::time::Duration;
use tokio::time::timeout;

/// How long a member waits for the sender's manifest version.
const VERSION_WAIT: Duration = Duration::from_millis(200);

/// How long the sender waits for a member.
const PEER_TIMEOUT: Duration = Duration::from_secs(10);

const METRICS: [Metric; 3] = [Metric::Cosine, Metric::L2, Metric::InnerProduct];

#[derive(Serialize, Deserialize)]
struct PartRequest {
    version: CommitIndex,
    indexes: Vec<(NamespaceId, VectorIndexId)>,
    /// It has one namespace for each index.
    selection: Selection,
    vector: Vec<f32>,
    /// A position in [`METRICS`].
    metric: usize,
    distances: DistanceRange,
    recall: f32,
    way: VectorSearchMode,
    limit: usize,
}

#[derive(Serialize, Deserialize)]
struct PartResponse {
    /// The `view` of a row is the position of its index in the request.
    rows: Vec<Neighbour>,
    /// The sender scans the rows of the other indexes.
    searched: Vec<VectorIndexId>,
    degraded: Vec<String>,
    reads: ReadCounts,
}

/// A search that does not borrow its view.
#[derive(Clone)]
struct ScatteredSearch {
    context: Arc<ViewContext>,
    resolved: Arc<ResolvedVectorQuery>,
    selection: Arc<Selection>,
    limit: usize,
}

#[derive(Clone)]
struct IndexTask {
    /// The position of its namespace in the view.
    view: usize,
    index: NamespaceIndex,
}

type NamespaceIndex = (Arc<NamespaceManifest>, Arc<VectorIndexRecord>);

/// Searches indexes here and, if they are spread, on other members.
pub(super) fn search(
    scope: &SearchScope<'_>,
    indexes: Vec<&FieldIndex>,
    progress: &mut SearchProgress,
) -> Result<(), QueryError> {
    let context = scope.context;
    let is_spread = || {
        context.vector_indexes().stored_bytes(&context.manifest) > context.views.config().cache_bytes_max
            && scope.resolved.recall.is_some()
            && !scope.selection.has_deployments()
    };
    let Some(placement) = context.placement().filter(|_| is_spread()) else {
        return Ok(local::search(scope, &indexes, progress)?);
    };
    let (mut here, mut remote) = (Vec::new(), Vec::new());
    for index in indexes {
        let holders = placement.cluster.holders(index.record.id.0);
        if holders.first().is_none_or(|first| placement.cluster.is_me(first)) {
            here.push(index);
        } else {
            let namespace = Arc::clone(scope.views[index.view].manifest());
            let task = IndexTask { view: index.view, index: (namespace, Arc::clone(&index.record)) };
            remote.push(PlacedTask { task, holders });
        }
    }
    if remote.is_empty() {
        return Ok(local::search(scope, &here, progress)?);
    }
    let work = ScatteredSearch {
        context: Arc::clone(&scope.views[0].context),
        resolved: Arc::new(scope.resolved.clone()),
        selection: Arc::new(scope.selection.clone()),
        limit: scope.limit,
    };
    let parts = leave_worker(|| {
        let calls = RemoteCalls::start(work, Arc::clone(placement), remote);
        local::search(scope, &here, progress)?;
        calls.wait(context)
    })?;
    for part in parts {
        part.rows.into_iter().for_each(|row| progress.rows.offer(row));
        progress.searched.extend(part.searched);
        progress.degraded.extend(part.degraded);
    }
    Ok(())
}

impl ScatteredWork for ScatteredSearch {
    type Task = IndexTask;
    type Part = PartResponse;

    fn context(&self) -> &ViewContext {
        &self.context
    }

    /// Calls are not hedged, because the second holder would fill its memory with the first one's indexes.
    fn expected_time(&self, _: &[IndexTask]) -> Duration {
        PEER_TIMEOUT
    }

    async fn call(&self, placement: &Placement, peer: &Member, tasks: &[IndexTask]) -> Option<PartResponse> {
        let ResolvedVectorQuery { target, distances, recall, way, .. } = &*self.resolved;
        let request = PartRequest {
            version: self.context.manifest.version,
            indexes: tasks.iter().map(|IndexTask { index, .. }| (index.0.id, index.1.id)).collect(),
            selection: self.selection_of(tasks),
            vector: target.values().to_vec(),
            metric: METRICS.iter().position(|metric| *metric == target.metric())?,
            distances: *distances,
            recall: (*recall)?,
            way: *way,
            limit: self.limit,
        };
        // Half of the query's remaining time is left for the next attempt.
        let wait_max =
            WorkContext::current().time_left().map_or(PEER_TIMEOUT, |left| PEER_TIMEOUT.min(left / 2));
        let call = placement.cluster.call(peer, PeerMethod::VectorSearch, encode(&request).ok()?);
        let body = timeout(wait_max, call)
            .await
            .ok()?
            .inspect_err(
                |error| tracing::debug!(%error, "vector search part failed; retrying on another indexer"),
            )
            .ok()?;
        let response = decode(&body).ok().filter(|response| self.is_valid(tasks, response))?;
        WorkContext::current().add_reads(response.reads);
        Some(response.in_view_of(tasks))
    }

    fn run_here(&self, tasks: &[IndexTask], _: &AtomicBool) -> Result<PartResponse, QueryError> {
        let indexes: Vec<_> = tasks.iter().map(|task| task.index.clone()).collect();
        let views = open(&self.context.views, &self.context.manifest, &indexes);
        let selection = self.selection_of(tasks);
        Ok(search_part(&views, &indexes, &self.resolved, &selection, self.limit)?.in_view_of(tasks))
    }
}

impl ScatteredSearch {
    fn selection_of(&self, tasks: &[IndexTask]) -> Selection {
        self.selection.part(tasks.iter().map(|task| (task.view, &*task.index.1)))
    }

    /// Whether a response has only matching rows of the requested indexes (NS-2).
    fn is_valid(&self, tasks: &[IndexTask], response: &PartResponse) -> bool {
        let is_requested = |row: &Neighbour| {
            tasks.get(row.view).is_some_and(|IndexTask { view, index: (_, record) }| {
                let (chunk, offset) = (row.address.chunk(), row.address.offset() as u16);
                record.chunks.iter().any(|other| other == chunk)
                    && self.selection.offsets(*view, chunk).is_some_and(|rows| rows.contains(offset))
            })
        };
        let mut requested = tasks.iter().map(|task| task.index.1.id);
        response.searched.iter().all(|id| requested.any(|other| other == *id))
            && response.rows.iter().all(|row| !row.distance.is_nan() && is_requested(row))
    }
}

impl PartResponse {
    /// Replaces each row's position in the request with that of its namespace in the query's view.
    fn in_view_of(mut self, tasks: &[IndexTask]) -> Self {
        self.rows.iter_mut().for_each(|row| row.view = tasks[row.view].view);
        self
    }
}

/// Opens one namespace for each index.
fn open(views: &Views, manifest: &Manifest, indexes: &[NamespaceIndex]) -> Vec<NamespaceView> {
    let namespaces: Vec<_> =
        indexes.iter().map(|(namespace, _)| (Arc::clone(namespace), Vec::new())).collect();
    views.open_segments(manifest, &namespaces, false)
}

/// `views` and `selection` have one namespace for each index, and there is at least one.
fn search_part(
    views: &[NamespaceView],
    indexes: &[NamespaceIndex],
    resolved: &ResolvedVectorQuery,
    selection: &Selection,
    limit: usize,
) -> Result<PartResponse, ReadError> {
    let scope = SearchScope { views, context: &views[0].context, resolved, selection, limit };
    let index_of =
        |(view, (namespace, record)): (usize, &NamespaceIndex)| FieldIndex::new(view, namespace, record);
    let indexes: Vec<_> = indexes.iter().enumerate().map(index_of).collect();
    let mut progress = scope.begin();
    local::search(&scope, &Vec::from_iter(&indexes), &mut progress)?;
    let SearchProgress { rows, searched, degraded } = progress;
    let searched = FxHashSet::from_iter(searched);
    Ok(PartResponse {
        rows: rows.finish(),
        searched: indexes.iter().map(|index| index.record.id).filter(|id| searched.contains(id)).collect(),
        degraded,
        reads: WorkContext::current().reads(),
    })
}

/// Serves the parts of other members' vector searches.
pub fn serve_vector_searches(views: &Views, cluster: &Cluster) {
    serve_with(cluster, PeerMethod::VectorSearch, views, serve);
}

async fn serve(views: Views, request: Bytes) -> Result<Bytes, PeerError> {
    let PartRequest { version, indexes, selection, vector, metric, distances, recall, way, limit } =
        decode(&request)?;
    let _ = timeout(VERSION_WAIT, views.metadata().wait_for(version)).await;
    let manifest = views.metadata().manifest();
    // Each index is looked up only within its namespace (NS-1).
    let find = |(namespace, index): &(NamespaceId, VectorIndexId)| {
        let namespace = manifest.namespaces.get(namespace)?;
        let record =
            namespace.vector_indexes.get(index).filter(|record| record.role == VectorIndexRole::CLUSTERED)?;
        Some((namespace.clone(), record.clone()))
    };
    let indexes: Vec<NamespaceIndex> = indexes.iter().map(find).collect::<Option<_>>().ok_or_else(|| {
        rejected(ErrorKind::NotFound, &"a vector index is not known here yet, or has been replaced")
    })?;
    let records: Vec<_> = indexes.iter().map(|(_, record)| record).collect();
    let is_valid = records
        .iter()
        .all(|record| usize::from(record.dimension) == vector.len() && record.field == records[0].field)
        && (selection.namespaces.len(), VectorFault::of(&vector)) == (records.len(), None)
        && limit <= LIMIT_MAX as usize
        && !distances.within.is_some_and(f32::is_nan);
    let (Some(first), Some(metric), true) = (records.first(), METRICS.get(metric), is_valid) else {
        return Err(rejected(ErrorKind::InvalidInput, &"the vector search does not match its indexes"));
    };
    let (field, target) = (first.field.clone(), VectorTarget::new(vector, *metric));
    let resolved =
        ResolvedVectorQuery { field, target, distances, recall: Some(recall), is_farthest_first: false, way };
    let shares = indexes
        .iter()
        .map(|(namespace, record)| (namespace.name.to_string(), record.vectors.into()))
        .collect();
    let part = async {
        let views = open(&views, &manifest, &indexes);
        usage::spawn_blocking(move || search_part(&views, &indexes, &resolved, &selection, limit)).await?
    };
    let usage = views.placement().map(|placement| placement.usage.clone()).unwrap_or_default();
    encode(
        &usage
            .run_part(shares, part)
            .await
            .map_err(ReadError::from)
            .flatten()
            .map_err(|error: ReadError| rejected(error.kind(), &error))?,
    )
}
