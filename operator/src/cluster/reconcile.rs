//! One reconciliation of a SearchCluster, from the first read to the status write.

use super::act::StepExecutor;
use super::apply::{Writer, kube_error_text};
use super::backups::backups_state;
use super::build::{Kind, Object, parts, policies};
use super::certify::{Certified, certify};
use super::collector;
use super::dereference::{ClusterObservation, dereference, is_starting_on_node, members};
use super::diagnose::{EventCache, diagnose};
use super::names::{Component, MANAGER, ResourceNames};
use super::namespaces::{AppliedSettings, sync_settings};
use super::obsolete::{MemberObjects, obsolete};
use super::plan::{ReconcileStep, next_step};
use super::platform::{Platform, protect_claims};
use super::suspend::{hibernation_patches, suspended_step};
use super::update_status::{ReconcileOutcome, status, with_warnings};
use super::validate::{image_of, wanted};
use super::volumes::changes;
use super::warnings::{name_owner, warnings};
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
/// If no entries have arrived for this long, the amounts are refreshed immediately, after which no more
/// writes are needed.
const STILL: SignedDuration = SignedDuration::from_mins(1);

/// How long the certificate is cached while a pod is pending.
const DOUBTED: SignedDuration = SignedDuration::from_secs(15);

/// Users may have written their own objects of these kinds, under the same names.
const OPTIONAL_KINDS: [Kind; 3] = [Kind::DaemonSet, Kind::Ingress, Kind::NetworkPolicy];

/// The state shared by all reconciliations.
pub(crate) struct Context {
    pub(crate) watched: WatchCaches,
    pub(crate) writer: Writer,
    /// The client for watches. The writer's client times out when a watch is idle.
    pub(crate) watch_client: kube::Client,
    pub(crate) events: Events,
    /// The default image for new clusters.
    pub(crate) image: Option<String>,
    pub(crate) platform: Platform,
    pub(crate) clock: Arc<dyn Clock>,
    /// The Kubernetes namespace to manage, or `None` for all.
    pub(crate) namespace: Option<String>,
    pub(crate) kept: Mutex<HashMap<ResourceNames, ClusterCache>>,
    pub(crate) rule_settings: super::ingest_rules::RuleSettings,
    /// The last status written for each LogNamespace, by Kubernetes namespace, with the resource version that
    /// it replaced.
    pub(crate) written: Mutex<HashMap<String, (Option<String>, LogNamespaceStatus)>>,
}

/// A per-cluster cache that saves API calls.
#[derive(Clone, Default)]
pub(crate) struct ClusterCache {
    /// The UID of the cluster that the cache belongs to.
    uid: Option<String>,
    certified: Option<Certified>,
    /// The external names in the spec when the certificate was last checked.
    hostnames: std::collections::BTreeSet<String>,
    /// The last status written, and the resource version that it replaced. It is the current status until a
    /// newer version is observed.
    written: Option<(Option<String>, SearchClusterStatus)>,
    /// When the amounts in the status were written or, if a previous operator wrote them, when this one first
    /// saw them.
    counted_at: Option<Timestamp>,
    /// The entry count at the last reconciliation, and when it last changed.
    entries: Option<(u64, Timestamp)>,
    pub(super) events: EventCache,
    /// The settings applied to the cluster.
    pub(super) applied_settings: Option<Arc<AppliedSettings>>,
}

/// An error that aborted a reconciliation. All other failures are reported in the status.
#[derive(Debug, thiserror::Error)]
#[error("failed to write the status of SearchCluster {name}: {}", kube_error_text(.source))]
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
    async fn certified(
        &self,
        cluster: &SearchCluster,
        names: &ResourceNames,
        failures: &mut Vec<String>,
    ) -> Option<Certified> {
        let now = self.now();
        let known = self.kept.lock().get(names).and_then(|kept| kept.certified.clone());
        if let Some(known) =
            known.as_ref().filter(|known| known.until > now && known.deletes == cluster.spec.deletes())
        {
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
        let (kept, hostnames) = (all.entry(names.clone()).or_default(), cluster.spec.hostnames());
        if kept.hostnames != hostnames {
            kept.hostnames = hostnames;
            kept.certified.iter_mut().for_each(|certified| certified.until = Timestamp::MIN);
        }
    }

    /// Whether the amounts in the status are due for a refresh.
    fn counts(&self, names: &ResourceNames, seen: &ClusterObservation) -> bool {
        let now = self.now();
        let mut all = self.kept.lock();
        let kept = all.entry(names.clone()).or_default();
        let entries = seen.responses.values().map(|response| response.entries).max().unwrap_or_default();
        let since = kept.entries.filter(|(known, _)| *known == entries).map_or(now, |(_, since)| since);
        kept.entries = Some((entries, since));
        now.duration_since(*kept.counted_at.get_or_insert(now)) >= COUNTED
            || now.duration_since(since) >= STILL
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
pub(crate) async fn reconcile(
    cluster: Arc<SearchCluster>,
    context: Arc<Context>,
) -> Result<Action, ReconcileError> {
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
            let status = rejected_status(&cluster, &error.to_string(), context.now());
            write_status(&cluster, &names, &context, status).await?;
            return Ok(Action::requeue(AT_REST));
        }
    };
    let certified = context.certified(&cluster, &names, &mut failures).await;
    let mut seen = dereference(
        &cluster,
        &context.watched,
        certified.as_ref().map(|certified| certified.tls.clone()),
        context.now(),
    )
    .await;
    let objects = MemberObjects::of(&context.watched, &names);
    if !cluster.spec.is_hibernated() {
        diagnose(&names, &context, &objects, &mut seen.observed).await;
    }
    if !cluster.spec.is_paused() {
        write_parts(&cluster, &names, &context, &seen, &mut failures).await;
    }
    let settings_warnings = sync_settings(&cluster, &names, &context, &seen, &mut failures).await;
    let wanted = wanted(&cluster, &image);
    let suspended = suspended_step(&cluster.spec);
    let is_active = suspended.is_none();
    let mut step = suspended.unwrap_or_else(|| next_step(&seen.observed, &wanted));
    name_owner(&mut step, &cluster, &context.watched.clusters.state());
    if is_starting_on_node(&context.watched, &names) {
        context.doubt_certificate(&names);
    }
    let effective = context.platform.effective(&cluster);
    let act = StepExecutor {
        cluster: &effective,
        names: &names,
        seen: &seen,
        wanted: &wanted,
        image: &image,
        writer: &context.writer,
        now: context.now(),
    };
    let gpu_pool = act.gpu_pool(&context.watched, &mut failures).await;
    // The step was planned with the obsolete objects, so it waits for the next reconciliation.
    let has_deleted = is_active && delete_obsolete(&act, &objects, &mut failures).await;
    // Without a certificate, pods cannot start and members appear unreachable.
    if certified.is_some() && !has_deleted {
        match act.act(&step).await {
            Ok(done) => context.events.done(&cluster, done).await,
            Err(error) => failures.push(error.to_string()),
        }
    }
    let mut warnings =
        warnings(&cluster, &seen.observed, &objects.pods, &context.watched.nodes.state(), context.now());
    let (mut backups, mut is_backing_up) = (backups_state(&cluster), false);
    if let Some(state) =
        backups.as_mut().filter(|_| is_active && matches!(step, ReconcileStep::Rest | ReconcileStep::Wait(_)))
    {
        is_backing_up = act.backups(&context.watched, state, &mut warnings).await;
    }
    let outcome = ReconcileOutcome {
        seen: &seen,
        step: &step,
        image: &image,
        failures: &failures,
        counts: context.counts(&names, &seen),
    };
    let status = SearchClusterStatus {
        gpu_pool: gpu_pool.summary,
        backups,
        collectors: collector::summary(&cluster, &context.watched, context.now(), &mut warnings),
        ..status(&cluster, &outcome, context.now())
    };
    warnings.extend(settings_warnings);
    let mut status = with_warnings(status, warnings);
    if matches!(step, ReconcileStep::Rest) {
        super::rejected_writes::report(&context, &names, &mut status.message).await;
    }
    write_status(&cluster, &names, &context, status).await?;
    Ok(Action::requeue(match step {
        _ if !failures.is_empty() => AFTER_FAILURE,
        _ if has_deleted || is_backing_up => WHILE_WAITING,
        ReconcileStep::Rest | ReconcileStep::Blocked { .. } => gpu_pool.requeue_after.unwrap_or(AT_REST),
        _ if cluster.spec.is_paused() || cluster.spec.is_hibernated() => AT_REST,
        ReconcileStep::Wait(_) => WHILE_WAITING,
        _ => AFTER_STEP,
    }))
}

/// Deletes the objects that keep the spec from taking effect. Returns whether any was deleted.
async fn delete_obsolete(
    act: &StepExecutor<'_>,
    objects: &MemberObjects,
    failures: &mut Vec<String>,
) -> bool {
    let mut has_deleted = false;
    for (kind, object) in obsolete(act.cluster, &act.seen.observed, objects, act.now) {
        match act.writer.delete_observed(act.names, kind, object).await {
            Ok(()) => has_deleted = true,
            Err(error) => failures.push(error.to_string()),
        }
    }
    has_deleted
}

/// Writes the supporting objects. A failure for one does not block the others.
async fn write_parts(
    cluster: &SearchCluster,
    names: &ResourceNames,
    context: &Context,
    seen: &ClusterObservation,
    failures: &mut Vec<String>,
) {
    let members = seen.observed.members.values().filter(|member| member.workload.is_some()).count();
    let desired = [parts(cluster), policies(cluster, members, &context.platform.operator_namespace)].concat();
    failures.extend(collector::write(cluster, names, context).await.err());
    for kind in OPTIONAL_KINDS {
        let name = match kind {
            // Earlier releases ran the collector in this namespace.
            Kind::DaemonSet => names.of_component(Component::Collector),
            _ => names.cluster.clone(),
        };
        // An object without a digest was written by a user.
        let is_written = seen.parts.get(&(kind, name.clone())).is_some_and(|digest| !digest.is_empty());
        if is_written && desired.iter().all(|part| part.kind != kind) {
            failures
                .extend(context.writer.delete(names, kind, &name).await.err().map(|error| error.to_string()));
        }
    }
    // The binding of another `namespaces.scope`, or of an earlier release's collector.
    for (kind, name) in seen
        .parts
        .keys()
        .filter(|(kind, name)| *kind == Kind::ClusterRoleBinding && name.starts_with(&names.binding()))
    {
        if desired.iter().all(|part| (part.kind, &part.name) != (*kind, name)) {
            failures
                .extend(context.writer.delete(names, *kind, name).await.err().map(|error| error.to_string()));
        }
    }
    for part in desired {
        if seen.parts.get(&(part.kind, part.name.clone())) != Some(&part.spec_digest) {
            failures.extend(write_part(names, &context.writer, &part).await.err());
        }
    }
    let sets = of_cluster(&context.watched.stateful_sets, names);
    let claims = of_cluster(&context.watched.claims, names);
    let mut patches = changes(cluster, sets.iter().map(Arc::as_ref), claims.iter().map(Arc::as_ref));
    patches.extend(protect_claims(claims.iter().map(Arc::as_ref)));
    patches.extend(hibernation_patches(cluster, &context.watched, context.now()));
    for change in patches {
        let changed = context.writer.change(names, change.kind, &change.name, &change.fields).await;
        failures.extend(changed.err().map(|error| error.to_string()));
    }
}

async fn write_part(names: &ResourceNames, writer: &Writer, part: &Object) -> Result<(), String> {
    let Object { kind, name, .. } = part;
    if OPTIONAL_KINDS.contains(kind)
        && writer.is_foreign(names, *kind, name).await.map_err(|error| error.to_string())?
    {
        return Err(format!(
            "{kind:?} {name} was not created by the operator: delete it, or remove it from the spec"
        ));
    }
    writer.apply(names, part).await.map_err(|error| error.to_string())
}

/// Returns the status for a spec that cannot be applied.
fn rejected_status(cluster: &SearchCluster, message: &str, now: Timestamp) -> SearchClusterStatus {
    let before = cluster.status.clone().unwrap_or_default();
    let conditions = ["Ready", "Progressing"].map(|kind| {
        Condition::new(kind, false, "SpecIncomplete", message, cluster.metadata.generation)
            .after(&before.conditions, now)
    });
    SearchClusterStatus { message: message.to_owned(), conditions: conditions.into(), ..before }
}

async fn write_status(
    cluster: &SearchCluster,
    names: &ResourceNames,
    context: &Context,
    status: SearchClusterStatus,
) -> Result<(), ReconcileError> {
    if cluster.status.as_ref() == Some(&status) {
        return Ok(());
    }
    let resource = <SearchCluster as kube::CustomResourceExt>::api_resource();
    let body = json!({ "apiVersion": resource.api_version, "kind": resource.kind,
        "metadata": { "name": names.cluster }, "status": status });
    let api: Api<SearchCluster> = Api::namespaced(context.writer.client.clone(), &names.namespace);
    let written =
        api.patch_status(&names.cluster, &PatchParams::apply(MANAGER).force(), &Patch::Apply(&body)).await;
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
        Err(kube::Error::Api(response)) if response.code == 404 => Ok(()),
        Err(source) => Err(ReconcileError { name: names.cluster.clone(), source: Box::new(source) }),
    }
}

/// Cleans up a deleted cluster's objects outside its namespace.
pub(crate) async fn forget(names: &ResourceNames, context: &Context) {
    // Bindings are watched cluster-wide. Skip those of clusters that another operator manages.
    if context.namespace.as_ref().is_some_and(|namespace| *namespace != names.namespace) {
        return;
    }
    context.watched.ready().await;
    context.kept.lock().remove(names);
    context.writer.metrics.forget(names);
    if let Err(error) = collector::delete(names, context).await {
        tracing::warn!(error, "failed to delete a deleted cluster's collectors; retrying when they change");
    }
    for binding in of_cluster(&context.watched.bindings, names) {
        if let Err(error) = context.writer.delete(names, Kind::ClusterRoleBinding, &binding.name_any()).await
        {
            tracing::warn!(%error,
                "failed to delete a deleted cluster's ClusterRoleBinding; retrying when the operator restarts");
        }
    }
}
