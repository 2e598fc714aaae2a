//! Reconciles `LogIndex`, `ClusterLogIndex` and `LogAlert`: stores the definition in every SearchCluster that
//! serves it, and reports its state.
//!
//! An unchanged definition is only read, so an idle operator writes nothing. Not handled here:
//! an index's write limit, which is a setting of the cluster (`cluster::namespaces`).

mod alert;
mod index;
mod resource;

use crate::cluster::names::{MANAGER, ResourceNames};
use crate::cluster::{Context, kube_error_text};
use crate::crd::{ClusterLogIndex, LogAlert, LogIndex, SearchCluster};
use crate::indexer_call::{IndexerCallError, call_indexer};
use futures::future::join_all;
use futures::{FutureExt, StreamExt};
use jiff::{SignedDuration, Timestamp};
use kube::api::{Patch, PatchParams};
use kube::runtime::controller::{self, Action};
use kube::runtime::reflector::ObjectRef;
use kube::runtime::{Controller, watcher};
use kube::{Api, ResourceExt};
use resource::{ClusterResponse, Definition};
use serde_json::json;
use std::sync::Arc;
use std::time::{Duration, Instant};

/// How long deletion waits for an unavailable cluster. After that it proceeds, so that it never blocks the
/// deletion of a namespace.
const REMOVAL_MAX: SignedDuration = SignedDuration::from_mins(10);
const CALL_TIMEOUT: Duration = Duration::from_secs(30);
/// The polling interval during a backfill, and the retry delay after a failure.
const SOON: Duration = Duration::from_secs(5);
/// New and restored clusters get their definitions within this time.
const AT_REST: Duration = Duration::from_secs(60);
/// Each status write triggers another reconciliation, which would otherwise poll a backfill without a pause.
const DEBOUNCE: Duration = Duration::from_secs(1);
const CONCURRENCY: u16 = 8;

/// Runs forever: the watch streams never end.
pub(crate) async fn run(context: Arc<Context>) {
    let client = context.watch_client.clone();
    match &context.namespace {
        // An operator for one namespace has no permissions for cluster-scoped resources.
        Some(namespace) => {
            tokio::join!(
                control(Api::<LogIndex>::namespaced(client.clone(), namespace), context.clone()),
                control(Api::<LogAlert>::namespaced(client, namespace), context.clone())
            );
        }
        None => {
            tokio::join!(
                control(Api::<LogIndex>::all(client.clone()), context.clone()),
                control(Api::<LogAlert>::all(client.clone()), context.clone()),
                control(Api::<ClusterLogIndex>::all(client), context.clone())
            );
        }
    }
}

async fn control<R: Definition>(api: Api<R>, context: Arc<Context>) {
    let timed = |resource: Arc<R>, context: Arc<Context>| {
        async move {
            let began = Instant::now();
            let outcome = match reconcile(resource.as_ref(), &context).await {
                // Deleted in the meantime.
                Err(kube::Error::Api(status)) if status.code == 404 => Ok(Action::await_change()),
                outcome => outcome,
            };
            context.writer.metrics.record_reconcile(R::KIND, outcome.is_ok(), began.elapsed());
            outcome
        }
        .boxed()
    };
    let failed = |resource: Arc<R>, error: &kube::Error, _: Arc<Context>| {
        tracing::warn!(
            error = kube_error_text(error),
            kind = R::KIND,
            name = resource.name_any(),
            "failed to update a resource; retrying"
        );
        Action::requeue(SOON)
    };
    let config = controller::Config::default().debounce(DEBOUNCE).concurrency(CONCURRENCY);
    Controller::new(api, watcher::Config::default())
        .with_config(config)
        .run(timed, failed, context)
        .for_each(|_| async {})
        .await;
}

async fn reconcile<R: Definition>(resource: &R, context: &Context) -> kube::Result<Action> {
    context.watched.ready().await;
    let has_finalizer = resource.finalizers().iter().any(|name| name == R::FINALIZER);
    if let Some(deleted) = &resource.meta().deletion_timestamp {
        let waited =
            context.now().duration_since(Timestamp::from_second(deleted.0.as_second()).unwrap_or_default());
        return if has_finalizer {
            remove(resource, context, waited).await
        } else {
            Ok(Action::await_change())
        };
    }
    // The finalizer comes first, so that no definition outlives its resource.
    if !has_finalizer {
        set_finalizer(resource, context, true).await?;
    }
    let decode = |body: Vec<u8>| {
        R::decode(&body)
            .ok_or_else(|| IndexerCallError::Blocked("the indexer's response has no status".to_owned()))
    };
    let namespace = resource
        .namespace()
        .and_then(|name| context.watched.kubernetes_namespaces.get(&ObjectRef::new(&name)));
    let call = resource.put(namespace.as_ref().map(|namespace| &namespace.metadata));
    // A hibernated cluster gets its definitions when it wakes.
    let responses = call_clusters(resource, context, call, |cluster| !cluster.spec.is_hibernated()).await;
    let responses: Vec<_> =
        responses.into_iter().map(|(cluster, response)| (cluster, response.and_then(decode))).collect();
    let (status, is_stable) = resource.next_status(&responses, context.now());
    if resource.current_status() != Some(&status) {
        let body = json!({ "apiVersion": R::api_version(&()), "kind": R::KIND,
            "metadata": { "name": resource.name_any() }, "status": status });
        let api = resource.api(context.writer.client.clone());
        let written = api
            .patch_status(&resource.name_any(), &PatchParams::apply(MANAGER).force(), &Patch::Apply(&body))
            .await;
        context.writer.metrics.status_write(written.is_ok());
        written?;
    }
    Ok(Action::requeue(if is_stable { AT_REST } else { SOON }))
}

async fn remove<R: Definition>(
    resource: &R,
    context: &Context,
    waited: SignedDuration,
) -> kube::Result<Action> {
    let (kind, name, namespace) = (R::KIND, resource.name_any(), resource.namespace());
    for (cluster, response) in call_clusters(resource, context, resource.removal(), |_| true).await {
        let Err(error) = response else { continue };
        if waited < REMOVAL_MAX {
            tracing::warn!(%error, cluster, kind, name, "failed to remove a definition; retrying");
            return Ok(Action::requeue(SOON));
        }
        tracing::warn!(%error, cluster, kind, name, namespace,
            "gave up removing a definition; run siltstone index drop or alert delete");
    }
    set_finalizer(resource, context, false).await?;
    Ok(Action::await_change())
}

/// Calls every cluster that serves the resource and is not being deleted. The responses are sorted by its
/// name, so that the status is stable.
async fn call_clusters<R: Definition>(
    resource: &R,
    context: &Context,
    (method, body): (&str, Vec<u8>),
    is_called: fn(&SearchCluster) -> bool,
) -> Vec<ClusterResponse<Vec<u8>>> {
    let body = body.as_slice();
    let clusters = context
        .watched
        .clusters
        .state()
        .into_iter()
        .filter(|cluster| cluster.metadata.deletion_timestamp.is_none() && R::is_used_by(cluster))
        .filter(|cluster| is_called(cluster));
    let calls = clusters.filter(|cluster| cluster.serves(resource.meta().namespace.as_deref())).map(
        |cluster| async move {
            let names = ResourceNames::of(&cluster);
            (
                format!("{}/{}", names.namespace, names.cluster),
                call_indexer(context, &names, method, body.to_vec(), CALL_TIMEOUT).await,
            )
        },
    );
    let mut responses = join_all(calls).await;
    responses.sort_by(|(left, _), (right, _)| left.cmp(right));
    responses
}

async fn set_finalizer<R: Definition>(resource: &R, context: &Context, present: bool) -> kube::Result<()> {
    let others = resource.finalizers().iter().map(String::as_str).filter(|name| *name != R::FINALIZER);
    let finalizers: Vec<&str> = others.chain(present.then_some(R::FINALIZER)).collect();
    // Include the resource version, so that a concurrent change to the list is not lost.
    let fields =
        json!({ "metadata": { "finalizers": finalizers, "resourceVersion": resource.resource_version() } });
    resource
        .api(context.writer.client.clone())
        .patch(&resource.name_any(), &PatchParams::default(), &Patch::Merge(&fields))
        .await
        .map(drop)
}
