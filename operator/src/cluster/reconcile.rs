//! One reconciliation of a SearchCluster, from the first read to the status write.

use super::act::StepExecutor;
use super::apply::{Writer, told};
use super::build::{Kind, parts};
use super::certify::{Certified, certify};
use super::dereference::{ClusterObservation, dereference, is_starting_on_node, members};
use super::names::{MANAGER, ResourceNames};
use super::namespaces::sync_settings;
use super::plan::{ReconcileStep, next_step};
use super::retention::AppliedSettings;
use super::update_status::{ReconcileOutcome, status};
use super::validate::{image_of, wanted};
use super::volumes::changes;
use crate::crd::{Condition, LogNamespaceStatus, SearchCluster, SearchClusterStatus};
use crate::events::Events;
use crate::watched::{WatchCaches, of_cluster};
use jiff::{SignedDuration, Timestamp};
use kube::api::{Patch, PatchParams};
use kube::runtime::controller::Action;
use kube::{Api, ResourceExt};
use parking_lot::Mutex;
use serde_json::json;
use siltstone_core::{Clock, ErrorKind};
use siltstone_metadata_client::admin::GroupAdmin;
use siltstone_tls::ClientTls;
use std::collections::HashMap;
use std::sync::Arc;
use std::time::Duration;

/// The requeue delay after a step, long enough for the write to reach the caches.
const AFTER_STEP: Duration = Duration::from_millis(400);
/// The polling interval while waiting. No watch event signals that a member has caught up.
const WHILE_WAITING: Duration = Duration::from_secs(2);
/// The retry delay after a failure.
const AFTER_FAILURE: Duration = Duration::from_secs(5);
/// The interval for checking the metadata members of a stable cluster.
const AT_REST: Duration = Duration::from_secs(30);
/// The refresh interval for amounts in the status, unless they change tenfold. Logs arrive continuously.
const COUNTED: SignedDuration = SignedDuration::from_mins(10);
/// If no entries have arrived for this long, the amounts are refreshed immediately, after which no more writes are needed.
const STILL: SignedDuration = SignedDuration::from_mins(1);

/// How long the certificate is cached while a pod is pending.
const DOUBTED: SignedDuration = SignedDuration::from_secs(15);

/// The state shared by all reconciliations.
pub(crate) struct Context {
    pub(crate) watched: WatchCaches,
    pub(crate) writer: Writer,
    pub(crate) events: Events,
    /// The default image for new clusters.
    pub(crate) image: Option<String>,
    pub(crate) clock: Arc<dyn Clock>,
    /// The Kubernetes namespace to manage, or `None` for all.
    pub(crate) namespace: Option<String>,
    pub(crate) kept: Mutex<HashMap<ResourceNames, ClusterCache>>,
    /// The last status written for each LogNamespace, by Kubernetes namespace, with the resource version that it replaced.
    pub(crate) written: Mutex<HashMap<String, (Option<String>, LogNamespaceStatus)>>,
}

/// A per-cluster cache that saves API calls.
#[derive(Clone, Default)]
pub(crate) struct ClusterCache {
    /// The UID of the cluster that the cache belongs to.
    uid: Option<String>,
    certified: Option<Certified>,
    /// The last status written, and the resource version that it replaced. It is the current status until a newer version is observed.
    written: Option<(Option<String>, SearchClusterStatus)>,
    /// When the amounts in the status were written or, if a previous operator wrote them, when this one first saw them.
    counted_at: Option<Timestamp>,
    /// The entry count at the last reconciliation, and when it last changed.
    entries: Option<(u64, Timestamp)>,
    /// The settings applied to the cluster, and until when they are assumed to be current.
    pub(super) told: Option<(Timestamp, AppliedSettings)>,
}

/// An error that aborted a reconciliation. All other failures are reported in the status.
#[derive(Debug, thiserror::Error)]
#[error("failed to write the status of SearchCluster {name}: {}", told(.source))]
pub(crate) struct ReconcileError {
    name: String,
    source: Box<kube::Error>,
}

impl ReconcileError {
    /// Classifies the error for the caller.
    pub(crate) const fn kind(&self) -> ErrorKind {
        ErrorKind::Unavailable
    }
}

impl Context {
    pub(crate) fn now(&self) -> Timestamp {
        Timestamp::from_millisecond(self.clock.now_ms()).unwrap_or_default()
    }

    /// Returns a cluster's certificate, from the cache if it is recent.
    async fn certified(&self, cluster: &SearchCluster, names: &ResourceNames, failures: &mut Vec<String>) -> Option<Certified> {
        let now = self.now();
        let known = self.kept.lock().get(names).and_then(|kept| kept.certified.clone());
        if let Some(known) = known.as_ref().filter(|known| known.until > now) {
            return Some(known.clone());
        }
        match certify(cluster, &self.writer, now).await {
            Ok(certified) => {
                self.writer.metrics.certificate(names, certified.expires);
                self.kept.lock().entry(names.clone()).or_default().certified = Some(certified.clone());
                Some(certified)
            }
            Err(error) => {
                failures.push(error.to_string());
                known
            }
        }
    }

    /// Expires the cached certificate soon, because pods may be waiting for a deleted Secret.
    fn doubt_certificate(&self, names: &ResourceNames) {
        let soon = self.now().saturating_add(DOUBTED).unwrap_or(Timestamp::MAX);
        if let Some(certified) = self.kept.lock().get_mut(names).and_then(|kept| kept.certified.as_mut()) {
            certified.until = certified.until.min(soon);
        }
    }

    /// Returns a client for a cluster's metadata group.
    pub(crate) async fn members(&self, cluster: &SearchCluster) -> GroupAdmin {
        let names = ResourceNames::of(cluster);
        let certified = self.certified(cluster, &names, &mut Vec::new()).await;
        members(&self.watched, &names, certified.map(|certified| certified.tls))
    }

    /// Returns the cached certificate, for tasks that must not issue one concurrently with a reconciliation.
    pub(crate) fn known_tls(&self, names: &ResourceNames) -> Option<ClientTls> {
        Some(self.kept.lock().get(names)?.certified.as_ref()?.tls.clone())
    }

    /// Returns a client for the metadata group that uses the cached certificate.
    pub(crate) fn known_members(&self, names: &ResourceNames) -> Option<GroupAdmin> {
        Some(members(&self.watched, names, Some(self.known_tls(names)?)))
    }

    /// Discards the cache of a deleted cluster with the same name.
    fn keep_for(&self, cluster: &SearchCluster, names: &ResourceNames) {
        let uid = cluster.uid();
        let mut all = self.kept.lock();
        if all.get(names).is_none_or(|kept| kept.uid != uid) {
            all.insert(names.clone(), ClusterCache { uid, ..ClusterCache::default() });
        }
    }

    /// Whether the amounts in the status are due for a refresh.
    fn counts(&self, names: &ResourceNames, seen: &ClusterObservation) -> bool {
        let now = self.now();
        let mut all = self.kept.lock();
        let kept = all.entry(names.clone()).or_default();
        let entries = seen.answers.values().map(|answer| answer.entries).max().unwrap_or_default();
        let since = kept.entries.filter(|(known, _)| *known == entries).map_or(now, |(_, since)| since);
        kept.entries = Some((entries, since));
        now.duration_since(*kept.counted_at.get_or_insert(now)) >= COUNTED || now.duration_since(since) >= STILL
    }

    /// Returns the cluster with its latest status, which the watch may not have delivered yet.
    fn newest(&self, cluster: &SearchCluster, names: &ResourceNames) -> SearchCluster {
        let mut cluster = cluster.clone();
        if let Some((replaced, status)) = self.kept.lock().get(names).and_then(|kept| kept.written.clone())
            && replaced == cluster.resource_version()
        {
            cluster.status = Some(status);
        }
        cluster
    }
}

/// Reconciles a cluster, executing at most one step.
pub(crate) async fn reconcile(cluster: Arc<SearchCluster>, context: Arc<Context>) -> Result<Action, ReconcileError> {
    // Owned objects are garbage-collected. Volumes are retained unless the deletion policy is Delete.
    if cluster.metadata.deletion_timestamp.is_some() {
        return Ok(Action::await_change());
    }
    context.watched.ready().await;
    if context.watched.has_former(&cluster) {
        return Ok(Action::requeue(WHILE_WAITING));
    }
    let names = ResourceNames::of(&cluster);
    context.keep_for(&cluster, &names);
    let cluster = context.newest(&cluster, &names);
    let mut failures = Vec::new();
    let image = match image_of(&cluster, context.image.as_deref()) {
        Ok(image) => image,
        Err(error) => {
            let status = refused(&cluster, &error.to_string(), context.now());
            write_status(&cluster, &names, &context, status).await?;
            return Ok(Action::requeue(AT_REST));
        }
    };
    let certified = context.certified(&cluster, &names, &mut failures).await;
    let seen = dereference(&cluster, &context.watched, certified.as_ref().map(|certified| certified.tls.clone()), context.now()).await;
    write_parts(&cluster, &names, &context, &seen, &mut failures).await;
    sync_settings(&cluster, &names, &context, &seen, &mut failures).await;
    let wanted = wanted(&cluster, &image);
    let step = next_step(&seen.observed, &wanted);
    if is_starting_on_node(&context.watched, &names) {
        context.doubt_certificate(&names);
    }
    let act =
        StepExecutor { cluster: &cluster, names: &names, seen: &seen, wanted: &wanted, image: &image, writer: &context.writer, now: context.now() };
    let gpu_pool = act.gpu_pool(&context.watched, &mut failures).await;
    // Without a certificate, pods cannot start and members appear unreachable.
    if certified.is_some() {
        match act.act(&step).await {
            Ok(done) => context.events.done(&cluster, done).await,
            Err(error) => failures.push(error.to_string()),
        }
    }
    let outcome = ReconcileOutcome { seen: &seen, step: &step, image: &image, failures: &failures, counts: context.counts(&names, &seen) };
    let status = SearchClusterStatus { gpu_pool: gpu_pool.summary, ..status(&cluster, &outcome, context.now()) };
    write_status(&cluster, &names, &context, status).await?;
    Ok(Action::requeue(match step {
        _ if !failures.is_empty() => AFTER_FAILURE,
        ReconcileStep::Rest | ReconcileStep::Blocked { .. } => gpu_pool.next_look.unwrap_or(AT_REST),
        ReconcileStep::Wait(_) => WHILE_WAITING,
        _ => AFTER_STEP,
    }))
}

/// Writes the supporting objects. A failure for one does not block the others.
async fn write_parts(cluster: &SearchCluster, names: &ResourceNames, context: &Context, seen: &ClusterObservation, failures: &mut Vec<String>) {
    for part in parts(cluster) {
        if seen.parts.get(&(part.kind, part.name.clone())) != Some(&part.asked) {
            failures.extend(context.writer.apply(names, &part).await.err().map(|error| error.to_string()));
        }
    }
    let sets = of_cluster(&context.watched.stateful_sets, names);
    let claims = of_cluster(&context.watched.claims, names);
    for change in changes(cluster, sets.iter().map(Arc::as_ref), claims.iter().map(Arc::as_ref)) {
        let changed = context.writer.change(names, change.kind, &change.name, &change.fields).await;
        failures.extend(changed.err().map(|error| error.to_string()));
    }
}

/// Returns the status for a spec that cannot be applied.
fn refused(cluster: &SearchCluster, message: &str, now: Timestamp) -> SearchClusterStatus {
    let before = cluster.status.clone().unwrap_or_default();
    let conditions = ["Ready", "Progressing"]
        .map(|kind| Condition::new(kind, false, "SpecIncomplete", message, cluster.metadata.generation).after(&before.conditions, now));
    SearchClusterStatus { message: message.to_owned(), conditions: conditions.into(), ..before }
}

async fn write_status(cluster: &SearchCluster, names: &ResourceNames, context: &Context, status: SearchClusterStatus) -> Result<(), ReconcileError> {
    if cluster.status.as_ref() == Some(&status) {
        return Ok(());
    }
    let resource = <SearchCluster as kube::CustomResourceExt>::api_resource();
    let body = json!({ "apiVersion": resource.api_version, "kind": resource.kind, "metadata": { "name": names.cluster }, "status": status });
    let api: Api<SearchCluster> = Api::namespaced(context.writer.client.clone(), &names.namespace);
    let written = api.patch_status(&names.cluster, &PatchParams::apply(MANAGER).force(), &Patch::Apply(&body)).await;
    context.writer.metrics.status_write(written.is_ok());
    match written {
        Ok(_) => {
            context.events.changed(cluster, &status).await;
            let before = cluster.status.as_ref().map(|before| (&before.entries, &before.stored));
            let is_counted = before != Some((&status.entries, &status.stored));
            let mut all = context.kept.lock();
            let kept = all.entry(names.clone()).or_default();
            if is_counted {
                kept.counted_at = Some(context.now());
            }
            kept.written = Some((cluster.resource_version(), status));
            Ok(())
        }
        // Deleted in the meantime.
        Err(kube::Error::Api(answer)) if answer.code == 404 => Ok(()),
        Err(source) => Err(ReconcileError { name: names.cluster.clone(), source: Box::new(source) }),
    }
}

/// Cleans up the cluster-scoped objects of a deleted cluster.
pub(crate) async fn forget(names: &ResourceNames, context: &Context) {
    // Bindings are watched cluster-wide. Skip those of clusters that another operator manages.
    if context.namespace.as_ref().is_some_and(|namespace| *namespace != names.namespace) {
        return;
    }
    context.watched.ready().await;
    context.kept.lock().remove(names);
    context.writer.metrics.forget(names);
    for binding in of_cluster(&context.watched.bindings, names) {
        if let Err(error) = context.writer.delete(names, Kind::ClusterRoleBinding, &binding.name_any()).await {
            tracing::warn!(%error, "failed to delete a deleted cluster's ClusterRoleBinding; retrying when the operator restarts");
        }
    }
}
