//! Applies owners, retention, limits and ingest rules to clusters, and reports the result in each
//! LogNamespace's status.

use super::apply::kube_error_text;
use super::dereference::ClusterObservation;
use super::names::{MANAGER, ResourceNames};
use super::observed::BootstrapMode;
use super::owners;
use super::reconcile::Context;
use super::retention::{self, DesiredSettings, Settings, bounds_of, read, wanted};
use super::retention_plan::{SettingsNotice, WAITING};
use super::write_limits::{bounded, index_setting};
use crate::crd::{Condition, LogNamespace, LogNamespaceStatus, SearchCluster};
use crate::kubernetes_namespace;
use crate::watched::WatchCaches;
use futures::FutureExt;
use jiff::{SignedDuration, Timestamp};
use kube::api::{Patch, PatchParams};
use kube::runtime::reflector::Store;
use kube::{Api, CustomResourceExt, ResourceExt};
use serde_json::json;
use siltstone_format::manifest::{RetentionError, RuleSource, SEPARATE_DELETE_KEY, StorageVersion};
use std::collections::BTreeMap;
use std::sync::Arc;

/// How long applied settings are assumed to be current. The CLI can change them.
const KEPT: SignedDuration = SignedDuration::from_mins(10);

/// The same while a shorter retention waits for an indexer.
const RETRY: SignedDuration = SignedDuration::from_secs(10);

/// The number of notices among a SearchCluster's warnings. A restore can leave one for every namespace.
const WARNINGS_MAX: usize = 10;

/// The settings applied to a cluster, and the outcome.
#[derive(Debug, Default)]
pub(super) struct AppliedSettings {
    desired: DesiredSettings,
    /// When the group is checked again.
    until: Timestamp,
    notices: Vec<SettingsNotice>,
    /// Why they could not be applied.
    failure: Option<String>,
}

/// Syncs the group's settings with the SearchCluster and the namespaces that it serves. If nothing changes,
/// the group is checked every ten minutes. Returns warnings.
pub(super) async fn sync_settings(
    cluster: &SearchCluster,
    names: &ResourceNames,
    context: &Context,
    seen: &ClusterObservation,
    failures: &mut Vec<String>,
) -> Vec<String> {
    let group = seen.observed.group.as_ref().filter(|group| group.is_live && group.rejection.is_none());
    if let Some(group) = group.filter(|_| seen.observed.start == Some(BootstrapMode::Join)) {
        match desired(cluster, context, seen) {
            Ok(desired) => failures.extend(
                apply(DesiredSettings { incarnation: group.incarnation, ..desired }, names, context, seen)
                    .await,
            ),
            Err(error) => failures.push(error.to_string()),
        }
    }
    write_statuses(context).await;
    let applied = context.kept.lock().get(names).and_then(|kept| kept.applied_settings.clone());
    let notices = applied.as_ref().map_or(&[][..], |applied| &applied.notices);
    let more = (notices.len() > WARNINGS_MAX).then(|| {
        format!("{} more retentions or rules differ from their resources", notices.len() - WARNINGS_MAX)
    });
    notices.iter().take(WARNINGS_MAX).map(|notice| notice.message.clone()).chain(more).collect()
}

fn desired(
    cluster: &SearchCluster,
    context: &Context,
    seen: &ClusterObservation,
) -> Result<DesiredSettings, RetentionError> {
    let watched = &context.watched;
    let log_namespaces =
        watched.namespaces.state_filter(|namespace| cluster.serves(namespace.metadata.namespace.as_deref()));
    let namespaces = watched
        .kubernetes_namespaces
        .state_filter(|namespace| cluster.serves(namespace.metadata.name.as_deref()));
    let index_limits = index_limits(cluster, watched);
    // Older clusters can neither rename logs nor check owners.
    let supports = |version: StorageVersion| {
        seen.responses
            .values()
            .any(|response| response.command_version >= u32::from(version.command_version()))
    };
    let can_rename = supports(StorageVersion::V2);
    let (mut rules, mut invalid_rules) = (Settings::new(), BTreeMap::new());
    for namespace in &log_namespaces {
        let name = namespace.namespace().unwrap_or_default();
        match context.rule_settings.get(namespace) {
            Some(Ok(value)) => drop(rules.insert(RuleSource::Resource.key(&name), value)),
            Some(Err(error)) => drop(invalid_rules.insert(name, error)),
            None => {}
        }
    }
    Ok(DesiredSettings {
        invalid_rules,
        cleared_rules: log_namespaces
            .iter()
            .filter(|namespace| namespace.spec.ingest_rules.as_ref().is_some_and(Vec::is_empty))
            .filter_map(|namespace| namespace.namespace())
            .collect(),
        are_shortenings_authorized: context.platform.authorizes_shortenings,
        supports_rules: supports(StorageVersion::V3),
        has_index_limits: index_limits.is_some(),
        settings: wanted(cluster, &log_namespaces)?
            .into_iter()
            .chain(index_limits.unwrap_or_default())
            .map(|setting| {
                if supports(StorageVersion::V4) {
                    setting
                } else {
                    super::write_limits::without_drop(setting)
                }
            })
            .chain(rules)
            .chain([(SEPARATE_DELETE_KEY.to_owned(), vec![1])])
            .collect(),
        namespaces: namespaces
            .iter()
            .map(|namespace| (namespace.name_any(), kubernetes_namespace::from_metadata(&namespace.metadata)))
            .collect(),
        versions: log_namespaces
            .iter()
            .map(|namespace| (namespace.namespace().unwrap_or_default(), version_of(namespace)))
            .collect(),
        only: if cluster.is_confined() { cluster.namespace() } else { context.namespace.clone() },
        tracks_owners: can_rename && !cluster.is_confined(),
        inherit: cluster
            .spec
            .namespaces
            .as_ref()
            .and_then(|namespaces| namespaces.inherit.clone())
            .unwrap_or_default(),
        incarnation: 0,
    })
}

fn version_of(namespace: &LogNamespace) -> (Option<String>, Option<i64>) {
    (namespace.uid(), namespace.metadata.generation)
}

/// Returns the failure, if any.
async fn apply(
    desired: DesiredSettings,
    names: &ResourceNames,
    context: &Context,
    seen: &ClusterObservation,
) -> Option<String> {
    let (now, client) = (context.now(), &context.writer.client);
    let known =
        context.kept.lock().get(names).and_then(|kept| kept.applied_settings.clone()).unwrap_or_default();
    if known.until > now && known.desired == desired && known.failure.is_none() {
        return None;
    }
    let applied = async {
        if desired.tracks_owners {
            owners::apply(&seen.members, client, &desired).await?;
        }
        retention::apply(&seen.members, context, names, &desired).await
    };
    let (notices, failure) = match applied.await {
        Ok(notices) => (notices, None),
        Err(error) => {
            (known.notices.clone(), Some(format!("failed to set retention, limits and rules: {error}")))
        }
    };
    let is_waiting = notices.iter().any(|notice| notice.reason == WAITING);
    let until = now.saturating_add(if is_waiting { RETRY } else { KEPT }).unwrap_or(now);
    let applied = AppliedSettings { desired, until, notices, failure: failure.clone() };
    context.kept.lock().entry(names.clone()).or_default().applied_settings = Some(Arc::new(applied));
    failure
}

/// Returns the settings for the write limits of LogIndexes and ClusterLogIndexes, or `None` until they have
/// been listed. They never are if their CRDs are not installed.
fn index_limits(cluster: &SearchCluster, watched: &WatchCaches) -> Option<Settings> {
    watched.indexes.wait_until_ready().now_or_never()?.ok()?;
    if let Some(indexes) = &watched.cluster_indexes {
        indexes.wait_until_ready().now_or_never()?.ok()?;
    }
    let own = watched
        .indexes
        .state()
        .into_iter()
        .map(|index| (index.namespace(), index.name_any(), index.spec.write_limit.clone()));
    let shared = watched
        .cluster_indexes
        .iter()
        .flat_map(Store::state)
        .map(|index| (None, index.name_any(), index.spec.write_limit.clone()));
    let served = own.chain(shared).filter(|(namespace, ..)| cluster.serves(namespace.as_deref()));
    Some(bounded(
        served
            .filter_map(|(namespace, name, limit)| index_setting(namespace.as_deref(), &name, &limit?))
            .collect(),
    ))
}

/// Returns the Applied condition of a LogNamespace, or `None` if its status should stay as it is. `clusters`
/// are sorted by name.
fn condition_of(
    namespace: &LogNamespace,
    clusters: &[(Arc<SearchCluster>, Option<Arc<AppliedSettings>>)],
) -> Option<Condition> {
    let (name, generation) = (namespace.namespace()?, namespace.metadata.generation);
    let condition = |is_true, reason, message: String| {
        Some(Condition::new("Applied", is_true, reason, message, generation))
    };
    let title = |cluster: &SearchCluster| {
        format!("SearchCluster {}/{}", cluster.namespace().unwrap_or_default(), cluster.name_any())
    };
    let serving = || {
        clusters.iter().filter(|(cluster, _)| {
            cluster.serves(Some(&name)) && cluster.metadata.deletion_timestamp.is_none()
        })
    };
    serving().next()?;
    if let Some((cluster, failure)) =
        serving().find_map(|(cluster, applied)| Some((cluster, applied.as_ref()?.failure.as_ref()?)))
    {
        return condition(false, "Failed", format!("{}: {failure}", title(cluster)));
    }
    let is_current =
        |applied: &Arc<AppliedSettings>| applied.desired.versions.get(&name) == Some(&version_of(namespace));
    if let Some((cluster, _)) = serving().find(|(_, applied)| !applied.as_ref().is_some_and(is_current)) {
        // A restarted operator does not know what its predecessor applied.
        let mut before = namespace.status.iter().flat_map(|status| &status.conditions);
        let was_applied =
            before.any(|condition| condition.status == "True" && condition.observed_generation == generation);
        return if was_applied {
            None
        } else {
            condition(false, "Waiting", format!("waiting for {}", title(cluster)))
        };
    }
    if let Some(error) = serving().find_map(|(_, applied)| applied.as_ref()?.desired.invalid_rules.get(&name))
    {
        return condition(
            false,
            "InvalidRules",
            format!("{}; the previous rules apply, or else the valid masks", error.reason),
        );
    }
    let has_rules = namespace.spec.ingest_rules.as_ref().is_some_and(|rules| !rules.is_empty());
    let is_old = |applied: &Arc<AppliedSettings>| has_rules && !applied.desired.supports_rules;
    if let Some((cluster, _)) = serving().find(|(_, applied)| applied.as_ref().is_some_and(is_old)) {
        let message = format!("{} may ignore ingest rules until it has storage version 3", title(cluster));
        return condition(false, "Waiting", message);
    }
    let notices = serving().flat_map(|(_, applied)| applied.iter().flat_map(|applied| &applied.notices));
    let notices: Vec<_> = notices.filter(|notice| notice.namespace == name).collect();
    let requested = namespace.spec.retention.as_deref().and_then(|text| read(text).ok());
    let bounded = serving().find_map(|(cluster, _)| {
        let (requested, allowed) = (requested?, bounds_of(cluster).ok()?.clamp(requested?));
        let bound = if allowed > requested { "minimum" } else { "maximum" };
        (allowed != requested)
            .then(|| format!("{} applies its {bound} retention of {allowed} instead", title(cluster)))
    });
    let is_waiting = notices.iter().any(|notice| notice.reason == WAITING);
    let reason = match notices.first() {
        _ if is_waiting => WAITING,
        _ if bounded.is_some() => "RetentionBounded",
        notice => notice.map_or("Applied", |notice| notice.reason),
    };
    let messages = bounded.into_iter().chain(notices.iter().map(|notice| notice.message.clone()));
    condition(!is_waiting, reason, messages.collect::<Vec<_>>().join("; "))
}

async fn write_statuses(context: &Context) {
    let mut clusters = context.watched.clusters.state();
    clusters.sort_by_key(|cluster| ResourceNames::of(cluster));
    let applied = |cluster: &SearchCluster| {
        context.kept.lock().get(&ResourceNames::of(cluster)).and_then(|kept| kept.applied_settings.clone())
    };
    let clusters: Vec<_> = clusters.iter().map(|cluster| (cluster.clone(), applied(cluster))).collect();
    for namespace in context.watched.namespaces.state() {
        let Some(condition) = condition_of(&namespace, &clusters) else { continue };
        let name = namespace.namespace().unwrap_or_default();
        let before = namespace.status.clone().unwrap_or_default();
        let status =
            LogNamespaceStatus { conditions: vec![condition.after(&before.conditions, context.now())] };
        let is_written = |status: &LogNamespaceStatus| {
            context.written.lock().get(&name) == Some(&(namespace.resource_version(), status.clone()))
        };
        if namespace.status.as_ref() == Some(&status) || is_written(&status) {
            continue;
        }
        let resource = LogNamespace::api_resource();
        let body = json!({ "apiVersion": resource.api_version, "kind": resource.kind,
            "metadata": { "name": namespace.name_any() }, "status": status });
        let api: Api<LogNamespace> = Api::namespaced(context.writer.client.clone(), &name);
        let written = api
            .patch_status(&namespace.name_any(), &PatchParams::apply(MANAGER).force(), &Patch::Apply(&body))
            .await;
        context.writer.metrics.status_write(written.is_ok());
        match written {
            Ok(_) => drop(context.written.lock().insert(name, (namespace.resource_version(), status))),
            Err(error) => tracing::warn!(
                error = kube_error_text(&error),
                namespace = name,
                "failed to write the status of a LogNamespace"
            ),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::Value;

    fn cluster(
        namespace: &str,
        settings: &Value,
        generation: Option<i64>,
    ) -> (Arc<SearchCluster>, Option<Arc<AppliedSettings>>) {
        let cluster = json!({"apiVersion": "siltstone.dev/v1alpha1", "kind": "SearchCluster",
            "metadata": {"name": "logs", "namespace": namespace},
            "spec": {"store": {"bucket": "b"}, "namespaces": settings}});
        let desired = DesiredSettings {
            versions: [("shop".to_owned(), (None, generation))].into(),
            ..DesiredSettings::default()
        };
        (
            Arc::new(serde_json::from_value(cluster).unwrap()),
            generation.map(|_| Arc::new(AppliedSettings { desired, ..AppliedSettings::default() })),
        )
    }

    #[test]
    fn the_status_names_the_cluster_that_is_awaited_and_ignores_those_of_other_teams() {
        let mut shop: LogNamespace = serde_json::from_value(json!({"apiVersion": "siltstone.dev/v1alpha1",
            "kind": "LogNamespace",
            "metadata": {"name": "default", "namespace": "shop", "generation": 2},
            "spec": {"retention": "forever"}}))
        .unwrap();
        let (all, own, bounded) = (json!({}), json!({"scope": "Own"}), json!({"maxRetention": "1y"}));
        let waiting = "False waiting for SearchCluster other/logs";
        for (other, expected) in [
            (cluster("other", &all, None), waiting),
            (cluster("other", &all, Some(1)), waiting),
            (cluster("other", &own, None), "True "),
            (
                cluster("other", &bounded, Some(2)),
                "True SearchCluster other/logs applies its maximum retention of 365d instead",
            ),
        ] {
            let condition = condition_of(&shop, &[cluster("obs", &all, Some(2)), other]).unwrap();
            assert_eq!(format!("{} {}", condition.status, condition.message), expected);
        }
        shop.status = Some(LogNamespaceStatus {
            conditions: vec![Condition::new("Applied", true, "Applied", "", Some(2))],
        });
        assert_eq!(
            condition_of(&shop, &[cluster("obs", &all, None)]),
            None,
            "a restart of the operator changes no status"
        );
    }
}
