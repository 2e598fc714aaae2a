//! Applies retention and write limits to clusters, and reports the result in each LogNamespace's status.

use super::apply::told;
use super::dereference::ClusterObservation;
use super::names::{MANAGER, ResourceNames};
use super::observed::BootstrapMode;
use super::reconcile::Context;
use super::retention::{AppliedSettings, Settings, apply, wanted};
use super::write_limits::{bounded, index_setting};
use crate::crd::{Condition, LogNamespace, LogNamespaceStatus, SearchCluster};
use crate::watched::WatchCaches;
use jiff::SignedDuration;
use kube::api::{Patch, PatchParams};
use kube::runtime::reflector::Store;
use kube::{Api, CustomResourceExt, ResourceExt};
use serde_json::json;
use std::sync::Arc;
use std::time::Duration;

/// How long applied settings are assumed to be current. A restored cluster has older ones.
const KEPT: SignedDuration = SignedDuration::from_mins(10);
/// How long a reconciliation waits for the initial list of index resources.
const INDEXES_WAIT: Duration = Duration::from_secs(2);

/// Syncs the group's settings with the SearchCluster and all LogNamespaces. If nothing changes, the group is checked every ten minutes.
pub(super) async fn sync_settings(
    cluster: &SearchCluster,
    names: &ResourceNames,
    context: &Context,
    seen: &ClusterObservation,
    failures: &mut Vec<String>,
) {
    let group = seen.observed.group.as_ref().filter(|group| group.is_live && group.refusal.is_none());
    if group.is_none() || seen.observed.start != Some(BootstrapMode::Join) {
        return;
    }
    let namespaces = context.watched.namespaces.state();
    let mut settings = match wanted(cluster, &namespaces) {
        Ok(settings) => settings,
        Err(error) => return failures.push(error.to_string()),
    };
    settings.extend(index_limits(&context.watched).await);
    let now = context.now();
    let known = context.kept.lock().get(names).and_then(|kept| kept.told.clone());
    if known.is_some_and(|(until, known)| until > now && known.settings == settings && known.failure.is_none()) {
        return tell(context, &namespaces).await;
    }
    let failure = apply(&seen.members, &settings, context.namespace.as_deref())
        .await
        .err()
        .map(|error| format!("failed to set retention and write limits: {error}"));
    failures.extend(failure.clone());
    let until = now.saturating_add(KEPT).unwrap_or(now);
    context.kept.lock().entry(names.clone()).or_default().told = Some((until, AppliedSettings { settings, failure }));
    tell(context, &namespaces).await;
}

/// Returns the settings for the write limits of all LogIndexes and ClusterLogIndexes.
async fn index_limits(watched: &WatchCaches) -> Settings {
    let listed = async {
        let _ = watched.indexes.wait_until_ready().await;
        if let Some(indexes) = &watched.cluster_indexes {
            let _ = indexes.wait_until_ready().await;
        }
    };
    // The lists never arrive if the CRDs are not installed. A late one triggers another reconciliation.
    let _ = tokio::time::timeout(INDEXES_WAIT, listed).await;
    let own = watched.indexes.state().into_iter().map(|index| (index.namespace(), index.name_any(), index.spec.write_limit.clone()));
    let shared = watched.cluster_indexes.iter().flat_map(Store::state).map(|index| (None, index.name_any(), index.spec.write_limit.clone()));
    bounded(own.chain(shared).filter_map(|(namespace, name, limit)| index_setting(namespace.as_deref(), &name, &limit?)).collect())
}

/// Writes the status of each LogNamespace, once all clusters have been updated.
async fn tell(context: &Context, namespaces: &[Arc<LogNamespace>]) {
    let clusters = context.watched.clusters.state();
    let failure = {
        let kept = context.kept.lock();
        let told: Option<Vec<_>> = clusters.iter().map(|cluster| kept.get(&ResourceNames::of(cluster))?.told.clone()).collect();
        let Some(told) = told else { return };
        told.into_iter().find_map(|(_, told)| told.failure)
    };
    for namespace in namespaces {
        let name = namespace.namespace().unwrap_or_default();
        let before = namespace.status.clone().unwrap_or_default();
        let condition = match &failure {
            None => Condition::new("Applied", true, "Applied", "", namespace.metadata.generation),
            Some(failure) => Condition::new("Applied", false, "Failed", failure.clone(), namespace.metadata.generation),
        };
        let status = LogNamespaceStatus { conditions: vec![condition.after(&before.conditions, context.now())] };
        let is_written = |status: &LogNamespaceStatus| context.written.lock().get(&name) == Some(&(namespace.resource_version(), status.clone()));
        if namespace.status.as_ref() == Some(&status) || is_written(&status) {
            continue;
        }
        let resource = LogNamespace::api_resource();
        let body =
            json!({ "apiVersion": resource.api_version, "kind": resource.kind, "metadata": { "name": namespace.name_any() }, "status": status });
        let api: Api<LogNamespace> = Api::namespaced(context.writer.client.clone(), &name);
        let written = api.patch_status(&namespace.name_any(), &PatchParams::apply(MANAGER).force(), &Patch::Apply(&body)).await;
        context.writer.metrics.status_write(written.is_ok());
        match written {
            Ok(_) => drop(context.written.lock().insert(name, (namespace.resource_version(), status))),
            Err(error) => tracing::warn!(error = told(&error), namespace = name, "failed to write the status of a LogNamespace"),
        }
    }
}
