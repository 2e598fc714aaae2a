//! Spreads a search over the members of a cluster when the vector indexes do not fit the cache of one. Each
//! index is then searched on the member that ranks first for it, so the members' memory adds up. If that
//! member fails, the index is searched here.

use super::indexes::{SearchProgress, SearchScope};
use super::local;
use super::neighbours::Neighbour;
use super::request::{ResolvedVectorQuery, VectorSearchMode};
use super::selection::Selection;
use super::target::VectorTarget;
use crate::gpu::GpuPool;
use crate::view::{FieldIndex, Placement, Views};
use bytes::Bytes;
use futures::future::join_all;
use serde::{Deserialize, Serialize};
use siltstone_core::{CommitIndex, Epoch, ErrorKind, NamespaceId, VectorFault, VectorIndexId};
use siltstone_query::{DistanceRange, LIMIT_MAX};
use siltstone_runtime::cluster::{Cluster, Member, PeerError, PeerMethod, decode, encode, first_for};
use siltstone_runtime::peer_handler::{rejected, serve_with};
use siltstone_runtime::read::ReadError;
use siltstone_runtime::roles::Role;
use siltstone_runtime::usage::{self, ReadCounts, WorkContext, leave_worker};
use siltstone_vector::Metric;
use std::collections::BTreeMap;
use std::sync::{Arc, OnceLock};
use std::time::Duration;
use tokio::task::JoinSet;
use tokio::time::timeout;

/// How long a member waits for the sender's manifest version, and how long the sender waits for a member.
const VERSION_WAIT: Duration = Duration::from_millis(200);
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
    used_gpu: bool,
    reads: ReadCounts,
}

/// Searches indexes here and, if they are spread, on other members.
pub(super) fn search(
    scope: &SearchScope<'_>,
    indexes: Vec<&FieldIndex>,
    pool: &GpuPool,
    progress: &mut SearchProgress,
) -> Result<(), ReadError> {
    let (context, cache) = (scope.context, scope.context.vector_indexes());
    let is_spread = || cache.stored_bytes(&context.manifest) > context.views.config().cache_bytes_max;
    let (Some(placement), Some(recall)) = (
        context.placement().filter(|_| is_spread() && !scope.selection.has_deployments()),
        scope.resolved.recall,
    ) else {
        return local::search(scope, &indexes, pool, progress);
    };
    // On a worker of the runtime, the calls would not start before the local search ends.
    leave_worker(|| search_spread(scope, (placement, recall), indexes, pool, progress))
}

fn search_spread(
    scope: &SearchScope<'_>,
    (placement, recall): (&Placement, f32),
    indexes: Vec<&FieldIndex>,
    pool: &GpuPool,
    progress: &mut SearchProgress,
) -> Result<(), ReadError> {
    let context = scope.context;
    let (members, mut here, mut parts) =
        (placement.cluster.members(Role::Search), Vec::new(), BTreeMap::<Epoch, (Member, Vec<_>)>::new());
    for index in indexes {
        match first_for(&members, index.record.id.0).filter(|member| !placement.cluster.is_me(member)) {
            Some(peer) => parts.entry(peer.id).or_insert_with(|| (peer.clone(), Vec::new())).1.push(index),
            None => here.push(index),
        }
    }
    // Half of the query's remaining time is left for searching here instead.
    let wait_max = WorkContext::current().time_left().map_or(PEER_TIMEOUT, |left| PEER_TIMEOUT.min(left / 2));
    let call = |(peer, indexes): &(Member, Vec<&FieldIndex>)| {
        let (cluster, peer, request) =
            (placement.cluster.clone(), peer.clone(), encode(&request_of(scope, indexes, recall)));
        async move {
            let response =
                timeout(wait_max, cluster.call(&peer, PeerMethod::VectorSearch, request.ok()?)).await.ok()?;
            let response = response
                .inspect_err(|error| tracing::debug!(%error, "vector search part failed; searching locally"))
                .ok()?;
            decode::<PartResponse>(&response).ok()
        }
    };
    // Dropping the set cancels the calls.
    let mut calls = JoinSet::new();
    calls.spawn_on(WorkContext::current().scope(join_all(parts.values().map(call))), &context.runtime);
    local::search(scope, &here, pool, progress)?;
    let responses = context.wait(async { Ok(calls.join_next().await.transpose()?.unwrap_or_default()) })?;
    for ((peer, indexes), response) in parts.into_values().zip(responses) {
        let Some(response) = response.filter(|response| is_valid(scope, &indexes, response)) else {
            context.peer_stats.lock().retries += 1;
            local::search(scope, &indexes, pool, progress)?;
            continue;
        };
        context.peer_stats.lock().peers.insert(peer.id);
        WorkContext::current().add_reads(response.reads);
        response
            .rows
            .into_iter()
            .for_each(|row| progress.rows.offer(Neighbour { view: indexes[row.view].view, ..row }));
        progress.searched.extend(response.searched);
        progress.degraded.extend(response.degraded);
        progress.used_gpu |= response.used_gpu;
    }
    Ok(())
}

fn request_of(scope: &SearchScope<'_>, indexes: &[&FieldIndex], recall: f32) -> PartRequest {
    let ResolvedVectorQuery { target, distances, way, .. } = scope.resolved;
    PartRequest {
        version: scope.context.manifest.version,
        indexes: indexes.iter().map(|index| (scope.views[index.view].id(), index.record.id)).collect(),
        selection: scope.selection.part(indexes.iter().map(|index| (index.view, &*index.record))),
        vector: target.values().to_vec(),
        metric: METRICS.iter().position(|metric| *metric == target.metric()).unwrap_or_default(),
        distances: *distances,
        recall,
        way: *way,
        limit: scope.limit,
    }
}

/// Whether a response has only matching rows of the requested indexes (NS-2).
fn is_valid(scope: &SearchScope<'_>, indexes: &[&FieldIndex], response: &PartResponse) -> bool {
    let is_requested = |row: &Neighbour| {
        indexes.get(row.view).is_some_and(|FieldIndex { view, record, .. }| {
            let (chunk, offset) = (row.address.chunk(), row.address.offset() as u16);
            record.chunks.iter().any(|other| other == chunk)
                && scope.selection.offsets(*view, chunk).is_some_and(|rows| rows.contains(offset))
        })
    };
    let mut requested = indexes.iter().map(|index| index.record.id);
    response.searched.iter().all(|id| requested.any(|other| other == *id))
        && response.rows.iter().all(|row| !row.distance.is_nan() && is_requested(row))
}

/// Serves the parts of other members' vector searches.
pub fn serve_vector_searches(views: &Views, cluster: &Cluster, pool: &GpuPool) {
    serve_with(
        cluster,
        PeerMethod::VectorSearch,
        &(views.clone(), pool.clone()),
        |(views, pool), request| serve(views, pool, request),
    );
}

async fn serve(views: Views, pool: GpuPool, request: Bytes) -> Result<Bytes, PeerError> {
    let PartRequest { version, indexes, selection, vector, metric, distances, recall, way, limit } =
        decode(&request)?;
    let _ = timeout(VERSION_WAIT, views.metadata().wait_for(version)).await;
    let manifest = views.metadata().manifest();
    // Each index is looked up only within its namespace (NS-1).
    let find = |(namespace, index): &(NamespaceId, VectorIndexId)| {
        let namespace = manifest.namespaces.get(namespace)?;
        Some(((namespace.clone(), Vec::new()), namespace.vector_indexes.get(index)?.clone()))
    };
    let found: Option<(Vec<_>, Vec<_>)> = indexes.iter().map(find).collect();
    let (namespaces, records) = found.ok_or_else(|| {
        rejected(ErrorKind::NotFound, &"a vector index is not known here yet, or has been replaced")
    })?;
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
    let shares = namespaces
        .iter()
        .zip(&records)
        .map(|((namespace, _), record)| (namespace.name.to_string(), record.vectors.into()))
        .collect();
    let part = async {
        let views = views.open_segments(&manifest, &namespaces, false);
        let search = move || {
            let scope = SearchScope {
                views: &views,
                context: &views[0].context,
                resolved: &resolved,
                selection: &selection,
                limit,
            };
            let mut progress = scope.begin();
            let index_of = |(view, record): (_, &Arc<_>)| FieldIndex {
                view,
                record: Arc::clone(record),
                opened: OnceLock::new(),
            };
            let indexes: Vec<_> = records.iter().enumerate().map(index_of).collect();
            local::search(&scope, &Vec::from_iter(&indexes), &pool, &mut progress)?;
            let SearchProgress { rows, searched, degraded, used_gpu } = progress;
            let searched =
                records.iter().map(|record| record.id).filter(|id| searched.contains(id)).collect();
            Ok(PartResponse {
                rows: rows.finish(),
                searched,
                degraded,
                used_gpu,
                reads: WorkContext::current().reads(),
            })
        };
        usage::spawn_blocking(search).await?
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
