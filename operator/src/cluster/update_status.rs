//! Computes a cluster's status from the observed state and the next step. Pure. It is written once, at the
//! end, and only if it has changed.
//!
//! It therefore contains nothing that changes by itself: no current times, log positions or exact totals.

use super::amounts::refreshed;
use super::dereference::{ClusterObservation, format_incarnation};
use super::observed::{BootstrapMode, ObservedCluster, Pool, ReportedMemberState, RestorePhase, Workload};
use super::plan::ReconcileStep;
use crate::crd::{Condition, LeftVolume, MemberState, MetadataState, SearchCluster, SearchClusterStatus};
use jiff::{SignedDuration, Timestamp};

/// The progress deadline. A wait that takes longer needs attention.
const DEADLINE: SignedDuration = SignedDuration::from_mins(10);

/// The outcome of a reconciliation.
pub(crate) struct ReconcileOutcome<'a> {
    pub(crate) seen: &'a ClusterObservation,
    pub(crate) step: &'a ReconcileStep,
    pub(crate) image: &'a str,
    /// The failures, most important first.
    pub(crate) failures: &'a [String],
    /// Whether slightly outdated amounts are refreshed.
    pub(crate) counts: bool,
}

/// Returns the new status.
pub(crate) fn status(
    cluster: &SearchCluster,
    outcome: &ReconcileOutcome<'_>,
    now: Timestamp,
) -> SearchClusterStatus {
    let before = cluster.status.clone().unwrap_or_default();
    let ReconcileOutcome { seen, step, image, failures, counts } = outcome;
    let observed = &seen.observed;
    let generation = cluster.metadata.generation;
    let (ready, progressing) =
        (ready(observed, step, generation), progressing(step, failures, generation, now));
    let message = match (&ready, &progressing) {
        _ if !failures.is_empty() => failures[0].clone(),
        (_, progressing) if progressing.reason != "Done" => progressing.message.clone(),
        (ready, _) if ready.status != "True" => ready.message.clone(),
        _ => sick(observed).unwrap_or_default(),
    };
    let knows = seen
        .responses
        .values()
        .max_by_key(|response| (response.role == "leader", response.applied_index))
        .filter(|response| response.incarnation != 0);
    let sum = |value: Option<u64>, before: &Option<String>, unit: &str| match value {
        Some(value) => Some(refreshed(before.as_deref(), value, unit, *counts)),
        None => before.clone(),
    };
    SearchClusterStatus {
        // A generation that was not applied does not count as observed.
        observed_generation: if failures.is_empty() { generation } else { before.observed_generation },
        message,
        image: Some((*image).to_owned()),
        image_of_version: cluster.spec.version.clone(),
        image_is_asked: cluster.spec.image.is_some(),
        version: seen
            .responses
            .values()
            .map(|response| response.version.clone())
            .min()
            .or_else(|| before.version.clone()),
        entries: sum(knows.map(|response| response.entries), &before.entries, ""),
        stored: sum(knows.map(|response| response.stored_bytes), &before.stored, "B"),
        metadata: metadata(observed).or_else(|| unknown(observed, before.metadata.clone()?)),
        indexers: ready_pods(observed.indexer.as_ref(), cluster.spec.indexer_replicas()),
        indexer_replicas: Some(observed.indexer.as_ref().map_or(0, |pool| pool.replicas)),
        indexer_selector: Some(
            super::names::ResourceNames::of(cluster).selector_text(super::names::Component::Indexer),
        ),
        embedders: ready_pods(observed.embedder.as_ref(), cluster.spec.embedder_replicas()),
        collectors: None,
        gpu_pool: before.gpu_pool.clone(),
        backups: before.backups.clone(),
        warnings: Vec::new(),
        restored_from: restored_from(cluster, observed),
        volumes_left: seen.left.iter().map(|claim| LeftVolume { claim: claim.clone() }).collect(),
        conditions: [ready, progressing]
            .into_iter()
            .map(|condition| condition.after(&before.conditions, now))
            .collect(),
    }
}

/// Adds warnings to a status. The first becomes the message if there is no other.
pub(crate) fn with_warnings(mut status: SearchClusterStatus, warnings: Vec<String>) -> SearchClusterStatus {
    if status.message.is_empty() {
        status.message = warnings.first().cloned().unwrap_or_default();
    }
    SearchClusterStatus { warnings, ..status }
}

fn ready_pods(pool: Option<&Pool>, wanted: i32) -> Option<String> {
    (wanted > 0).then(|| format!("{}/{wanted}", pool.map_or(0, |pool| pool.ready)))
}

/// Returns the Ready condition: whether the cluster is usable.
fn ready(observed: &ObservedCluster, step: &ReconcileStep, generation: Option<i64>) -> Condition {
    let no = |reason: &str, message: &str| Condition::new("Ready", false, reason, message, generation);
    let why =
        |workload: &Workload| workload.problem.clone().unwrap_or_else(|| "an indexer is starting".to_owned());
    match (observed.indexer.as_ref().map(|pool| &pool.workload), step) {
        (_, ReconcileStep::Blocked { reason, message }) => no(reason, message),
        (_, ReconcileStep::Wait(wait)) if !has_quorum(observed) => no(wait.reason, &wait.message),
        (_, step) if !has_quorum(observed) => no("NoQuorum", &doing(step)),
        (Some(indexer), _) if indexer.is_available => {
            Condition::new("Ready", true, "Ready", "logs can be ingested and searched", generation)
        }
        (Some(indexer), _) => no("IndexerStarts", &why(indexer)),
        (None, ReconcileStep::Wait(wait)) => no(wait.reason, &wait.message),
        (None, _) => no("Starting", "the metadata group is starting"),
    }
}

/// Whether a majority is up. For members that the operator cannot reach, pod readiness is used.
fn has_quorum(observed: &ObservedCluster) -> bool {
    match &observed.group {
        Some(group) => group.voters().filter(|number| is_up(observed, *number)).count() >= group.majority(),
        // No member has reported the membership.
        None => observed.members.keys().any(|number| is_up(observed, *number)),
    }
}

fn is_up(observed: &ObservedCluster, number: u64) -> bool {
    let is_ready = || {
        observed
            .members
            .get(&number)
            .and_then(|member| member.workload.as_ref())
            .is_some_and(|workload| workload.is_available)
    };
    observed.has_caught_up(number) || is_ready()
}

/// Returns the Progressing condition. It is false if user action is required, a step failed, or the deadline
/// has passed.
fn progressing(
    step: &ReconcileStep,
    failures: &[String],
    generation: Option<i64>,
    now: Timestamp,
) -> Condition {
    let condition = |is_true, reason: &str, message: &str| {
        Condition::new("Progressing", is_true, reason, message, generation)
    };
    match step {
        _ if !failures.is_empty() => condition(false, "Failed", &failures.join("; ")),
        ReconcileStep::Rest => condition(true, "Done", "the cluster matches the spec"),
        ReconcileStep::Blocked { reason, message } => condition(false, reason, message),
        ReconcileStep::Wait(wait) if wait.since.is_some_and(|since| now.duration_since(since) > DEADLINE) => {
            condition(
                false,
                wait.reason,
                &format!("{} (for more than {} minutes)", wait.message, DEADLINE.as_mins()),
            )
        }
        ReconcileStep::Wait(wait) => condition(true, wait.reason, &wait.message),
        step => condition(true, "Changing", &doing(step)),
    }
}

/// Describes the change in progress after a step.
fn doing(step: &ReconcileStep) -> String {
    match step {
        ReconcileStep::UpdateMember(number) | ReconcileStep::HandOver(number) => {
            format!("updating metadata member {number}")
        }
        ReconcileStep::UpdateIndexer => "updating the indexers".to_owned(),
        ReconcileStep::UpdateEmbedder | ReconcileStep::StopEmbedder => "updating the embedders".to_owned(),
        ReconcileStep::Scale(component, replicas) => {
            format!("scaling the {}s to {replicas}", component.as_str())
        }
        ReconcileStep::Restore(_) | ReconcileStep::EndRestore => {
            "restoring the metadata from the backup".to_owned()
        }
        ReconcileStep::Found(_) | ReconcileStep::EndFounding => "the metadata group is starting".to_owned(),
        _ => "changing the metadata group's membership".to_owned(),
    }
}

fn sick(observed: &ObservedCluster) -> Option<String> {
    let group = observed.group.as_ref()?;
    let number = group.voters().find(|number| !is_up(observed, *number))?;
    Some(format!("metadata member {number}: {}", state_of(observed, number)))
}

fn metadata(observed: &ObservedCluster) -> Option<MetadataState> {
    let group = observed.group.as_ref()?;
    let up = group.voters().filter(|number| is_up(observed, *number)).count();
    let members = group.members.iter().map(|(number, votes)| MemberState {
        number: i64::try_from(*number).unwrap_or(i64::MAX),
        votes: *votes,
        state: state_of(observed, *number),
    });
    // During bootstrap, the store may still turn out to have another owner.
    let is_ours = observed.start == Some(BootstrapMode::Join) && group.rejection.is_none();
    let incarnation =
        if is_ours { Some(format_incarnation(group.incarnation)) } else { observed.incarnation.clone() };
    Some(MetadataState {
        quorum: format!("{up}/{}", group.voters().count()),
        incarnation,
        members: members.collect(),
    })
}

/// Returns the last known state of the group, for when no member responds.
fn unknown(observed: &ObservedCluster, mut before: MetadataState) -> Option<MetadataState> {
    let is_known_up =
        |member: &&MemberState| u64::try_from(member.number).is_ok_and(|number| is_up(observed, number));
    let voters = || before.members.iter().filter(|member| member.votes);
    before.quorum = format!("{}/{}", voters().filter(is_known_up).count(), voters().count());
    for member in &mut before.members {
        member.state =
            u64::try_from(member.number).map_or_else(|_| String::new(), |number| state_of(observed, number));
    }
    Some(before)
}

fn state_of(observed: &ObservedCluster, number: u64) -> String {
    let Some(member) = observed.members.get(&number) else { return "no pod".to_owned() };
    let problem = member.workload.as_ref().and_then(|workload| workload.problem.clone());
    match &member.says {
        _ if observed.has_lost_data(number) => "data lost; being replaced by a new member".to_owned(),
        _ if observed.has_caught_up(number) => "ready".to_owned(),
        ReportedMemberState::Nothing => problem.unwrap_or_else(|| "not responding".to_owned()),
        ReportedMemberState::Empty { .. } => "waiting for the leader".to_owned(),
        ReportedMemberState::Part { not_ready, .. } if !not_ready.is_empty() => not_ready.clone(),
        ReportedMemberState::Part { .. } => "catching up".to_owned(),
    }
}

/// Returns the restored backup, which is recorded for as long as the spec names it.
fn restored_from(cluster: &SearchCluster, observed: &ObservedCluster) -> Option<String> {
    let requested = cluster.spec.restore_from.as_ref()?.source();
    let is_live = observed.group.as_ref().is_some_and(|group| group.is_live);
    let done = observed
        .restore
        .as_ref()
        .filter(|restore| restore.phase == RestorePhase::Done && is_live)
        .map(|restore| restore.backup.clone());
    done.or_else(|| observed.restored_from.clone()).filter(|backup| backup == requested)
}

#[cfg(test)]
#[path = "update_status_test.rs"]
mod tests;
