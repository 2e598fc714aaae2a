//! Updates each cluster's metadata group when its prices, scheduled pods or namespace teams change.
//!
//! This runs separately from cluster reconciliation: pods change exactly when a group is slow to respond, and
//! no rollout step should wait for it.

use super::{component_of, is_ready};
use crate::cluster::names::{Component, ResourceNames};
use crate::cluster::{Context, bytes_of};
use crate::crd::SearchCluster;
use crate::watched::{WatchCaches, of_cluster};
use futures::future::join_all;
use k8s_openapi::api::core::v1::{Pod, PodSpec};
use kube::ResourceExt;
use serde_json::json;
use siltstone_cost::{CostSettings, GPU_POOL, METADATA_POOL, Micros, PodGroup, SETTINGS_PREFIX};
use siltstone_metadata_client::admin::{AdminError, GroupAdmin};
use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::sync::Arc;
use std::time::{Duration, Instant};

/// A pass only reads the watch caches.
const POLL_INTERVAL: Duration = Duration::from_secs(1);
/// A pod change triggers the next pass early, but no sooner than this, because each pass covers all clusters.
const RECONCILE_PAUSE_MIN: Duration = Duration::from_millis(25);
/// How long applied settings are assumed to be current. A restored cluster has older ones.
const KEPT: Duration = Duration::from_secs(60);
/// The timeout per group, so that one cannot block the others.
const GROUP_WAIT: Duration = Duration::from_secs(5);

type AppliedCostSettings = (CostSettings, Instant);

pub(super) async fn run(context: &Context) {
    let mut applied = HashMap::<Option<String>, AppliedCostSettings>::new();
    loop {
        let updates = context.watched.clusters.state().into_iter().map(|cluster| {
            let before = applied.remove(&cluster.uid());
            async move { Some((cluster.uid(), apply_settings(&cluster, before, context).await?)) }
        });
        applied = join_all(updates).await.into_iter().flatten().collect();
        tokio::time::sleep(RECONCILE_PAUSE_MIN).await;
        let _ = tokio::time::timeout(POLL_INTERVAL, context.watched.pod_changed.notified()).await;
    }
}

/// Syncs a cluster's cost settings. Returns the settings that the group is known to have.
async fn apply_settings(
    cluster: &SearchCluster,
    before: Option<AppliedCostSettings>,
    context: &Context,
) -> Option<AppliedCostSettings> {
    let pods = of_cluster(&context.watched.pods, &ResourceNames::of(cluster));
    // A group that is still being bootstrapped or restored has no indexers.
    let has_indexer = pods.iter().any(|pod| component_of(pod) == Component::Indexer.as_str());
    if cluster.metadata.deletion_timestamp.is_some()
        || !has_indexer
        || !pods.iter().any(|pod| component_of(pod) == METADATA_POOL && is_ready(pod))
    {
        return None;
    }
    let WatchCaches { kubernetes_namespaces, namespaces, .. } = &context.watched;
    let wanted =
        wanted(cluster, &pods, &team_sources(cluster, &kubernetes_namespaces.state(), &namespaces.state()));
    if before.as_ref().is_some_and(|(settings, at)| *settings == wanted && at.elapsed() < KEPT) {
        return before;
    }
    let group = context.known_members(&ResourceNames::of(cluster))?;
    let applied = tokio::time::timeout(GROUP_WAIT, apply(&group, &wanted)).await.ok()?;
    applied
        .inspect_err(|error| {
            tracing::warn!(%error, cluster = cluster.name_any(),
        "failed to update cost settings; retrying")
        })
        .ok()?;
    Some((wanted, Instant::now()))
}

async fn apply(group: &GroupAdmin, wanted: &CostSettings) -> Result<(), AdminError> {
    let known: HashMap<_, _> = group
        .settings(SETTINGS_PREFIX)
        .await?
        .into_iter()
        .map(|setting| (setting.key, setting.value))
        .collect();
    for (key, value) in wanted.encode() {
        if known.get(&key) != value.as_ref() {
            group.put_setting(&key, value).await?;
        }
    }
    Ok(())
}

/// The labels from which teams are read, by namespace.
fn team_sources(
    cluster: &SearchCluster,
    namespaces: &[Arc<impl ResourceExt>],
    log_namespaces: &[Arc<impl ResourceExt>],
) -> Vec<(String, BTreeMap<String, String>)> {
    if cluster.spec.costs.as_ref().is_some_and(|costs| costs.team_from_namespace == Some(true)) {
        return namespaces
            .iter()
            .map(|namespace| (namespace.name_any(), namespace.labels().clone()))
            .collect();
    }
    log_namespaces
        .iter()
        .filter_map(|namespace| Some((namespace.namespace()?, namespace.labels().clone())))
        .collect()
}

/// Returns the desired settings. The team of a deleted namespace is retained for reports on past periods.
fn wanted(
    cluster: &SearchCluster,
    pods: &[Arc<Pod>],
    namespaces: &[(String, BTreeMap<String, String>)],
) -> CostSettings {
    let costs = cluster.spec.costs.clone().unwrap_or_default();
    let label = costs.team_label.as_deref().unwrap_or("team");
    CostSettings {
        // The schema guarantees that this parses.
        prices: costs.prices.as_ref().and_then(|prices| serde_json::from_value(json!(prices)).ok()),
        pods: Some(pod_groups(cluster, pods)),
        teams: namespaces
            .iter()
            .filter(|(name, _)| cluster.serves(Some(name)))
            .map(|(name, labels)| (name.clone(), labels.get(label).cloned().unwrap_or_default()))
            .collect(),
    }
}

fn pod_groups(cluster: &SearchCluster, pods: &[Arc<Pod>]) -> Vec<PodGroup> {
    // List these pools even without pods, so that a new process never accounts for itself.
    let pools = [Component::Indexer.as_str(), Component::Embedder.as_str(), GPU_POOL];
    let mut counts: BTreeMap<PodGroup, u32> =
        pools.map(|pool| (PodGroup { pool: pool.to_owned(), ..PodGroup::default() }, 0)).into();
    let worker_hour = cluster
        .spec
        .gpu_pool
        .as_ref()
        .and_then(|pool| pool.policy().ok())
        .map(|policy| Micros(policy.price_per_hour.0));
    let mut paid_nodes = BTreeSet::new();
    for pod in pods {
        let has_ended = matches!(
            pod.status.as_ref().and_then(|status| status.phase.as_deref()),
            Some("Succeeded" | "Failed")
        );
        let Some(spec) = pod.spec.as_ref().filter(|spec| spec.node_name.is_some() && !has_ended) else {
            continue;
        };
        let is_metadata_task =
            [Component::Restore, Component::BackupCopy].iter().any(|task| task.as_str() == component_of(pod));
        let pool = if is_metadata_task { METADATA_POOL } else { component_of(pod) };
        let node_hour = cluster
            .spec
            .costs
            .as_ref()
            .and_then(|costs| costs.node_hour.as_ref()?.get(pool)?.0.parse::<Micros>().ok());
        // A node is charged once, however many of the pool's pods it runs.
        let node_hour =
            node_hour.map(|price| if paid_nodes.insert((pool, &spec.node_name)) { price } else { Micros(0) });
        let group = PodGroup {
            pool: pool.to_owned(),
            count: 0,
            cpu_millis: (requested(spec, "cpu") * 1e3).round() as u64,
            memory_bytes: requested(spec, "memory") as u64,
            volume_bytes: bytes_of(cluster.spec.storage())
                .filter(|_| pool == METADATA_POOL)
                .unwrap_or_default() as u64,
            node_hour: if pool == GPU_POOL { worker_hour } else { node_hour },
        };
        *counts.entry(group).or_default() += 1;
    }
    counts.into_iter().map(|(group, count)| PodGroup { count, ..group }).collect()
}

/// Returns the total request of all containers, in cores or bytes.
fn requested(pod: &PodSpec, resource: &str) -> f64 {
    let amounts = pod
        .containers
        .iter()
        .filter_map(|container| container.resources.as_ref()?.requests.as_ref()?.get(resource));
    amounts
        .filter_map(|amount| {
            amount
                .0
                .strip_suffix('m')
                .map_or_else(|| bytes_of(&amount.0), |millis| Some(bytes_of(millis)? / 1e3))
        })
        .sum()
}

#[cfg(test)]
mod tests {
    use super::*;
    use siltstone_cost::Prices;

    #[test]
    fn a_cluster_of_one_namespace_gets_no_other_team() {
        let resource = |kind, namespace, spec| {
            json!({"apiVersion": "siltstone.dev/v1alpha1", "kind": kind,
            "metadata": {"name": "default", "namespace": namespace}, "spec": spec})
        };
        let namespaces = ["bank", "shop"].map(|name| (name.to_owned(), BTreeMap::new()));
        let teams = ["All", "Own"].map(|scope| {
            let cluster = resource(
                "SearchCluster",
                "shop",
                json!({"store": {"bucket": "b"}, "namespaces": {"scope": scope}}),
            );
            wanted(&serde_json::from_value(cluster).unwrap(), &[], &namespaces).teams.len()
        });
        assert_eq!(teams, [2, 1]);
    }

    #[test]
    fn team_is_read_from_the_namespace_on_request() {
        let labelled = |team: &str| {
            let metadata = json!({"name": "shop", "namespace": "shop", "labels": {"team": team}});
            [Arc::new(serde_json::from_value::<Pod>(json!({"metadata": metadata})).unwrap())]
        };
        for (costs, team) in [(json!({}), "claimed"), (json!({"teamFromNamespace": true}), "assigned")] {
            let cluster = json!({"apiVersion": "siltstone.dev/v1alpha1", "kind": "SearchCluster",
                "metadata": {"name": "logs"}, "spec": {"store": {"bucket": "b"}, "costs": costs}});
            let cluster = serde_json::from_value(cluster).unwrap();
            let sources = team_sources(&cluster, &labelled("assigned"), &labelled("claimed"));
            assert_eq!(wanted(&cluster, &[], &sources).teams["shop"], team);
        }
    }

    #[test]
    fn pods_on_nodes_pay_for_their_requests_and_an_owned_node_is_paid_once() {
        let cluster: SearchCluster = serde_json::from_value(json!({"apiVersion": "siltstone.dev/v1alpha1",
            "kind": "SearchCluster",
            "metadata": {"name": "logs"},
            "spec": {"store": {"bucket": "b"},
                "costs": {"prices": Prices::default(), "nodeHour": {"embedder": "2"}}}}))
        .unwrap();
        let pods = [
            ("indexer", Some("a"), "Running"),
            ("indexer", Some("a"), "Pending"),
            ("indexer", None, "Pending"),
            ("indexer", Some("a"), "Failed"),
            ("metadata", Some("a"), "Running"),
            ("embedder", Some("b"), "Running"),
            ("embedder", Some("b"), "Running"),
        ];
        let pods = pods.map(|(component, node, phase)| {
            let pod = json!({"metadata": {"labels": {"app.kubernetes.io/component": component}},
                "status": {"phase": phase},
                "spec": {"nodeName": node,
                    "containers": [{"name": "c", "resources": {"requests": {"cpu": "250m",
                    "memory": "512Mi"}}}]}});
            Arc::new(serde_json::from_value(pod).unwrap())
        });
        let CostSettings { prices: Some(prices), pods: Some(groups), .. } = wanted(&cluster, &pods, &[])
        else {
            panic!("both are set")
        };
        let hour_of = |pool: &str| {
            groups
                .iter()
                .filter(|group| group.pool == pool)
                .map(|group| prices.pod_hour(group).0 * u64::from(group.count))
                .sum::<u64>()
        };
        assert_eq!(["indexer", "metadata", "embedder"].map(hour_of), [20_000, 10_219, 2_000_000]);
    }
}
