//! Collects the observed state: a cluster's Kubernetes objects, and the status of its metadata members.
//!
//! No decisions are made here.

use super::build::{Kind, KnownVolume};
use super::names::{
    BACKUP, CHANGED_AT, Component, LEFT, MEMBER, MEMBER_PORT, PEER_PORT_NAME, RESTORING, ResourceNames,
    SPEC_DIGEST,
};
use super::observed::{
    BootstrapMode, Member, ObservedCluster, ObservedGroup, Pool, ReportedMemberState, Restore, RestorePhase,
    Volume, Workload,
};
use super::pod::{
    has_failed, is_ready, problem, readiness_changed_at, restore_failure, runs_since, short, unready_for,
};
use crate::crd::SearchCluster;
use crate::watched::{WatchCaches, of_cluster};
use futures::future::join_all;
use jiff::Timestamp;
use k8s_openapi::api::apps::v1::{Deployment, StatefulSet};
use k8s_openapi::api::core::v1::{PersistentVolumeClaim, Pod};
use kube::runtime::reflector::Store;
use kube::{Resource, ResourceExt};
use siltstone_metadata_client::admin::GroupAdmin as Members;
use siltstone_proto::metadata::v1::StatusResponse;
use siltstone_tls::ClientTls;
use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::sync::Arc;

/// Everything observed about a cluster.
pub(crate) struct ClusterObservation {
    /// The input to planning.
    pub(crate) observed: ObservedCluster,
    /// The members' status responses, by member ID.
    pub(crate) responses: BTreeMap<u64, StatusResponse>,
    /// A client for the group, using the addresses at which the operator reaches its members.
    pub(crate) members: Members,
    /// The supporting objects, with their spec digests.
    pub(crate) parts: BTreeMap<(Kind, String), String>,
    /// The volume claim templates of the members' StatefulSets.
    pub(crate) volumes: BTreeMap<u64, KnownVolume>,
    /// Volumes of former members.
    pub(crate) left: Vec<String>,
}

/// Collects the observed state of a cluster.
pub(crate) async fn dereference(
    cluster: &SearchCluster,
    watched: &WatchCaches,
    tls: Option<ClientTls>,
    now: Timestamp,
) -> ClusterObservation {
    let names = ResourceNames::of(cluster);
    let pods = of_cluster(&watched.pods, &names);
    let member_pods: BTreeMap<u64, Arc<Pod>> =
        pods.iter().filter(|pod| is_of(pod.as_ref(), Component::Metadata)).filter_map(numbered).collect();
    let (members, reached) = members_of(&names, &member_pods, tls);
    let responses = fetch_status(&members, &reached).await;

    let stateful_sets: BTreeMap<u64, Arc<StatefulSet>> =
        of_cluster(&watched.stateful_sets, &names).iter().filter_map(numbered).collect();
    let claims: BTreeMap<u64, Arc<PersistentVolumeClaim>> =
        of_cluster(&watched.claims, &names).iter().filter_map(numbered).collect();
    let status = cluster.status.as_ref();
    let known_life = status.and_then(|status| status.metadata.as_ref()?.incarnation.clone());
    let mut observed = ObservedCluster {
        group: group_of(&responses, &member_pods, known_life.as_deref(), now),
        start: of_cluster(&watched.config_maps, &names)
            .iter()
            .find(|map| map.name_any() == names.start())
            .and_then(|map| start_of(map.data.as_ref()?)),
        indexer: pool(watched, &names, Component::Indexer, &pods),
        embedder: pool(watched, &names, Component::Embedder, &pods),
        restore: pods
            .iter()
            .find(|pod| is_of(pod.as_ref(), Component::Restore))
            .and_then(|pod| restore_of(pod)),
        incarnation: known_life,
        restored_from: status.and_then(|status| status.restored_from.clone()),
        members: BTreeMap::new(),
    };
    for number in stateful_sets.keys().chain(claims.keys()) {
        let pod = member_pods.get(number).map(Arc::as_ref);
        let member = Member {
            workload: stateful_sets.get(number).map(|set| {
                workload_of(set.as_ref(), is_rolled(set, pod), pod.is_some_and(is_ready), pod.into_iter())
            }),
            volume: claims
                .get(number)
                .map_or(Volume::None, |claim| volume_of(claim, stateful_sets.contains_key(number))),
            says: says(responses.get(number), pod, now),
            is_sick: pod.is_none_or(|pod| problem(pod).is_some() || unready_for(pod, now) >= SICK_MS),
        };
        observed.members.insert(*number, member);
    }
    let left = claims
        .values()
        .filter(|claim| claim.labels().contains_key(LEFT))
        .map(|claim| claim.name_any())
        .collect();
    let volumes =
        stateful_sets.iter().filter_map(|(number, set)| Some((*number, known_volume(set)?))).collect();
    ClusterObservation { observed, responses, members, parts: parts_of(watched, &names), volumes, left }
}

/// Returns a group client that uses pod IPs, because the operator may run where cluster DNS names do not
/// resolve.
fn members_of(
    names: &ResourceNames,
    pods: &BTreeMap<u64, Arc<Pod>>,
    tls: Option<ClientTls>,
) -> (Members, BTreeMap<u64, String>) {
    let reached: BTreeMap<u64, String> =
        pods.iter().filter_map(|(number, pod)| Some((*number, address(pod)?))).collect();
    let by_name =
        reached.iter().map(|(number, address)| (names.member_address(*number), address.clone())).collect();
    (Members::new(reached.values().cloned().collect(), tls).reached_at(by_name), reached)
}

/// Returns a group client, for callers that need no other state.
pub(super) fn members(watched: &WatchCaches, names: &ResourceNames, tls: Option<ClientTls>) -> Members {
    let pods = of_cluster(&watched.pods, names);
    members_of(
        names,
        &pods.iter().filter(|pod| is_of(pod.as_ref(), Component::Metadata)).filter_map(numbered).collect(),
        tls,
    )
    .0
}

/// Whether a pod is scheduled but still pending, which may mean that a Secret is missing. Unscheduled pods do
/// not count.
pub(super) fn is_starting_on_node(watched: &WatchCaches, names: &ResourceNames) -> bool {
    let is_pending =
        |pod: &Pod| pod.status.as_ref().and_then(|status| status.phase.as_deref()) == Some("Pending");
    let has_node = |pod: &Pod| pod.spec.as_ref().is_some_and(|spec| spec.node_name.is_some());
    of_cluster(&watched.pods, names).iter().any(|pod| is_pending(pod) && has_node(pod))
}

/// A pod that has been unready for this long is unhealthy. Elections and restarts take less time.
const SICK_MS: u64 = 20_000;

/// Formats an incarnation for display.
pub(super) fn format_incarnation(incarnation: u64) -> String {
    format!("{incarnation:016x}")
}

/// Requests the status of all members concurrently. A hung member costs three seconds.
async fn fetch_status(members: &Members, reached: &BTreeMap<u64, String>) -> BTreeMap<u64, StatusResponse> {
    let responses = reached.iter().map(|(number, address)| async move {
        match members.fetch_status(address).await {
            Ok((_, response)) => Some((*number, response)),
            Err(error) => {
                tracing::debug!(member = number, %error, "a metadata member is not responding");
                None
            }
        }
    });
    join_all(responses).await.into_iter().flatten().collect()
}

fn address(pod: &Pod) -> Option<String> {
    let ip = pod.status.as_ref()?.pod_ip.as_ref()?.parse().ok()?;
    // A terminating member transfers leadership and soon stops responding.
    pod.metadata.deletion_timestamp.is_none().then(|| SocketAddr::new(ip, MEMBER_PORT).to_string())
}

/// Returns the group as seen by the best-informed member: preferring the known incarnation, then the leader,
/// then the highest term.
fn group_of(
    responses: &BTreeMap<u64, StatusResponse>,
    pods: &BTreeMap<u64, Arc<Pod>>,
    life: Option<&str>,
    now: Timestamp,
) -> Option<ObservedGroup> {
    let taking_part =
        responses.values().filter(|response| !response.members.is_empty() && response.incarnation != 0);
    let best = taking_part.max_by_key(|response| {
        let is_known = life == Some(format_incarnation(response.incarnation).as_str());
        (
            is_known,
            response.role == "leader" && response.not_ready.is_empty(),
            response.term,
            response.last_index,
        )
    })?;
    let leader = (best.leader != 0).then_some(best.leader);
    let leading = responses
        .get(&best.leader)
        .filter(|response| response.role == "leader" && response.incarnation == best.incarnation);
    let text = |text: &String| Some(text.clone()).filter(|text| !text.is_empty());
    let rejection = text(&best.refusal);
    let store_error = leading.and_then(|response| text(&response.publish_failure));
    // A new leader publishes immediately if nothing has been published yet. A restarted one waits until it is
    // due.
    let runs_ms = pods.get(&best.leader).and_then(|pod| runs_since(pod, now)).unwrap_or(0);
    let has_published = leading.is_some_and(|response| response.published_index > 0 || runs_ms > 60_000);
    Some(ObservedGroup {
        incarnation: best.incarnation,
        leader,
        is_live: leading.is_some_and(|response| response.not_ready.is_empty()),
        owns_store: rejection.is_none() && store_error.is_none() && has_published,
        rejection,
        store_error,
        members: best.members.iter().map(|member| (member.id, member.is_voter)).collect(),
        is_changing: best.is_changing,
        removed: best.removed.iter().copied().collect(),
        end: leading.unwrap_or(best).last_index,
    })
}

fn says(response: Option<&StatusResponse>, pod: Option<&Pod>, now: Timestamp) -> ReportedMemberState {
    match response {
        None => ReportedMemberState::Nothing,
        Some(response) if response.members.is_empty() || response.incarnation == 0 => {
            ReportedMemberState::Empty { since_ms: pod.and_then(|pod| runs_since(pod, now)).unwrap_or(0) }
        }
        Some(response) => ReportedMemberState::Part {
            incarnation: response.incarnation,
            not_ready: response.not_ready.clone(),
            applied: response.applied_index,
        },
    }
}

fn start_of(data: &BTreeMap<String, String>) -> Option<BootstrapMode> {
    match data.get("SILTSTONE_MEMBERS") {
        Some(members) => Some(BootstrapMode::Found(members.split_once('=')?.0.parse().ok()?)),
        None => data.contains_key("SILTSTONE_JOIN").then_some(BootstrapMode::Join),
    }
}

fn restore_of(pod: &Pod) -> Option<Restore> {
    let annotation = |key: &str| pod.annotations().get(key).cloned().unwrap_or_default();
    let phase = match pod.status.as_ref().and_then(|status| status.phase.as_deref()) {
        Some("Succeeded") => RestorePhase::Done,
        _ if has_failed(pod) => RestorePhase::Failed(restore_failure(pod)),
        _ => problem(pod).map_or(RestorePhase::Running, RestorePhase::Stuck),
    };
    Some(Restore {
        member: pod.labels().get(MEMBER)?.parse().ok()?,
        backup: annotation(BACKUP),
        spec_digest: annotation(SPEC_DIGEST),
        phase,
    })
}

fn volume_of(claim: &PersistentVolumeClaim, has_workload: bool) -> Volume {
    let is_lost = claim.status.as_ref().and_then(|status| status.phase.as_deref()) == Some("Lost");
    match claim.labels() {
        labels if labels.contains_key(LEFT) => Volume::Left,
        labels if labels.contains_key(RESTORING) => Volume::Restoring,
        _ if is_lost => Volume::Lost,
        // A member started on it would find no data, and wait for a group that does not exist.
        _ if !has_workload && (is_blank(claim) || claim.metadata.deletion_timestamp.is_some()) => {
            Volume::None
        }
        _ => Volume::Used,
    }
}

/// Whether the claim was never bound, and will not be bound to a volume with data.
pub(super) fn is_blank(claim: &PersistentVolumeClaim) -> bool {
    claim.status.as_ref().and_then(|status| status.phase.as_deref()) == Some("Pending")
        && claim.spec.as_ref().is_none_or(|spec| {
            spec.volume_name.is_none() && spec.data_source.is_none() && spec.data_source_ref.is_none()
        })
}

pub(super) fn known_volume(set: &StatefulSet) -> Option<KnownVolume> {
    let spec = set.spec.volume_claim_templates.as_ref()?.first()?.spec.as_ref()?;
    let size = spec.resources.as_ref()?.requests.as_ref()?.get("storage")?.0.clone();
    Some(KnownVolume { size, class: spec.storage_class_name.clone() })
}

fn workload_of<'a, K: Resource>(
    object: &K,
    is_rolled: bool,
    is_available: bool,
    mut pods: impl Iterator<Item = &'a Pod> + Clone,
) -> Workload {
    let written_at = object.annotations().get(CHANGED_AT).and_then(|time| time.parse().ok());
    Workload {
        spec_digest: object.annotations().get(SPEC_DIGEST).cloned().unwrap_or_default(),
        changed_at: pods.clone().filter_map(readiness_changed_at).chain(written_at).max(),
        is_rolled,
        is_available,
        problem: if is_rolled { None } else { pods.find_map(problem) },
    }
}

/// Whether the pod runs the latest template and is ready. Compares revisions instead of images, which other
/// controllers may rewrite.
fn is_rolled(set: &StatefulSet, pod: Option<&Pod>) -> bool {
    let Some((status, pod)) = set.status.as_ref().zip(pod) else { return false };
    let revision = pod.labels().get("controller-revision-hash");
    status.observed_generation == set.metadata.generation
        && revision.is_some()
        && revision == status.update_revision.as_ref()
        && pod.metadata.deletion_timestamp.is_none()
        && is_ready(pod)
}

fn pool(
    watched: &WatchCaches,
    names: &ResourceNames,
    component: Component,
    pods: &[Arc<Pod>],
) -> Option<Pool> {
    let name = names.of_component(component);
    let all = of_cluster(&watched.deployments, names);
    let deployment: &Deployment = all.iter().find(|deployment| deployment.name_any() == name)?;
    let status = deployment.status.clone().unwrap_or_default();
    let (replicas, ready) = (deployment.spec.replicas.unwrap_or(1), status.available_replicas.unwrap_or(0));
    let is_rolled = status.observed_generation == deployment.metadata.generation
        && [status.updated_replicas, status.replicas, status.available_replicas] == [Some(replicas); 3];
    let containers = deployment.spec.template.spec.iter().flat_map(|pod| &pod.containers);
    let has_peer_port = containers
        .flat_map(|container| container.ports.iter().flatten())
        .any(|port| port.name.as_deref() == Some(PEER_PORT_NAME));
    let mut workload = workload_of(
        deployment,
        is_rolled,
        ready > 0,
        pods.iter().map(Arc::as_ref).filter(|pod| is_of(pod, component)),
    );
    // For example, a quota or an admission policy rejects the pods. The condition may be that of a previous
    // template, which no longer matters once all pods of the latest one exist.
    let mut holding =
        status.conditions.iter().flatten().filter(|condition| condition.status.as_deref() == Some("True"));
    if status.updated_replicas.unwrap_or(0) < replicas
        && let Some(failure) = holding.find(|condition| condition.type_.as_deref() == Some("ReplicaFailure"))
    {
        let other = workload.problem.take().map_or_else(String::new, |problem| format!("{problem}; "));
        workload.problem = Some(
            other
                + &short(&format!(
                    "its pod cannot be created: {}",
                    failure.message.as_deref().unwrap_or_default()
                )),
        );
    }
    Some(Pool { workload, replicas, ready, has_peer_port })
}

fn parts_of(watched: &WatchCaches, names: &ResourceNames) -> BTreeMap<(Kind, String), String> {
    let mut parts = BTreeMap::new();
    add_parts(&mut parts, &watched.services, names, Kind::Service);
    add_parts(&mut parts, &watched.accounts, names, Kind::ServiceAccount);
    add_parts(&mut parts, &watched.daemon_sets, names, Kind::DaemonSet);
    add_parts(&mut parts, &watched.budgets, names, Kind::PodDisruptionBudget);
    add_parts(&mut parts, &watched.ingresses, names, Kind::Ingress);
    add_parts(&mut parts, &watched.network_policies, names, Kind::NetworkPolicy);
    add_parts(&mut parts, &watched.bindings, names, Kind::ClusterRoleBinding);
    add_parts(&mut parts, &watched.role_bindings, names, Kind::RoleBinding);
    parts
}

fn add_parts<K>(
    parts: &mut BTreeMap<(Kind, String), String>,
    store: &Store<K>,
    names: &ResourceNames,
    kind: Kind,
) where
    K: Resource<DynamicType = ()> + Clone + 'static,
{
    for object in of_cluster(store, names) {
        parts.insert(
            (kind, object.name_any()),
            object.annotations().get(SPEC_DIGEST).cloned().unwrap_or_default(),
        );
    }
}

pub(super) fn is_of(pod: &Pod, component: Component) -> bool {
    pod.labels().get("app.kubernetes.io/component").map(String::as_str) == Some(component.as_str())
}

fn numbered<K: Resource>(object: &Arc<K>) -> Option<(u64, Arc<K>)> {
    Some((object.labels().get(MEMBER)?.parse().ok()?, object.clone()))
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::{from_value, json};

    #[test]
    fn a_wait_counts_from_when_the_pod_became_unready() {
        let (written, lost) = ("2027-01-01T00:00:00Z", "2027-01-09T12:00:00Z");
        let set: StatefulSet =
            from_value(json!({"metadata": {"annotations": {CHANGED_AT: written}}})).unwrap();
        let condition = json!({"type": "Ready", "status": "False", "lastTransitionTime": lost});
        let pod: Pod = from_value(json!({"status": {"conditions": [condition]}})).unwrap();
        let since = |pod: Option<&Pod>| workload_of(&set, false, false, pod.into_iter()).changed_at;
        assert_eq!([since(Some(&pod)), since(None)], [lost.parse().ok(), written.parse().ok()]);
    }
}
