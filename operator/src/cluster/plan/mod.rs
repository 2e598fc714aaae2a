//! What is done next for a cluster: one step, from what is there and what is wanted, and from nothing else. So an operator that is killed between any
//! two writes goes on where it was, and a second one does the same.
//!
//! Steps must bear being taken twice: what is there may be seen some moments late.
//!
//! ```text
//! no group yet ─► found, adopt or restore                 (without_group)
//! a group      ─► scale ─► repair ─► roll ─► grow, shrink (members, roll)
//! ```
//! What is deliberately not here: how a step is done ([`super::act`]), and when one has taken too long ([`super::update_status`]).

mod members;
mod roll;

#[cfg(test)]
mod plan_test;
#[cfg(test)]
mod simulation_test;
#[cfg(test)]
mod world_test;

use super::asked::Asked;
use super::names::Component;
use super::observed::{Observed, RestorePhase, Start, Volume};
use jiff::Timestamp;

/// What a cluster shall be.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) struct Wanted {
    /// Members of the metadata group with a vote.
    pub members: usize,
    /// Pods of the indexers.
    pub indexers: i32,
    /// Pods of the embedders.
    pub embedders: i32,
    /// What workloads are asked to be.
    pub asked: Asked,
    /// The backup to begin with.
    pub restore: Option<WantedRestore>,
}

/// A backup to begin with.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) struct WantedRestore {
    /// Its name.
    pub backup: String,
    /// All that the spec says of it.
    pub asked: String,
}

/// What is done next.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) enum Step {
    /// Nothing: the cluster is what it shall be.
    Rest,
    /// Nothing: something must happen by itself first.
    Wait(Wait),
    /// Nothing: a person must decide.
    Blocked {
        /// In one word.
        reason: &'static str,
        /// What is wrong, and what to do.
        message: String,
    },
    /// Starts the first member, which founds a group.
    Found(u64),
    /// The group is there: whoever has an empty volume from now on waits to be taken in.
    EndFounding,
    /// Restores the backup into the volume of this new member.
    Restore(u64),
    /// Forgets a restore that has ended.
    EndRestore,
    /// Starts a member on its own volume, or a new one on an empty volume.
    StartMember(u64),
    /// Gives a member's workload the newest template. That starts it anew.
    UpdateMember(u64),
    /// Ends a member's workload. Its volume stays, unless the spec says otherwise.
    StopMember(u64),
    /// The group takes a member in, without a vote.
    Admit(u64),
    /// Exactly these members vote from now on.
    SetVoters(Vec<u64>),
    /// The group removes a member for good.
    Dismiss(u64),
    /// The leader hands the lead over.
    HandOver(u64),
    /// Writes the workload of the indexers.
    UpdateIndexer,
    /// Writes the workload of the embedders.
    UpdateEmbedder,
    /// Changes the number of indexers or embedders, and leaves their template as it is.
    Scale(Component, i32),
    /// Ends the embedders.
    StopEmbedder,
}

/// Something that must happen by itself.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) struct Wait {
    /// In one word.
    pub reason: &'static str,
    /// What is waited for, and what is known of it.
    pub message: String,
    /// Since when, where that is known: it takes too long at some time.
    pub since: Option<Timestamp>,
}

impl Step {
    fn wait(reason: &'static str, message: impl Into<String>, since: Option<Timestamp>) -> Self {
        Self::Wait(Wait { reason, message: message.into(), since })
    }
}

/// What is done next.
#[must_use]
pub(crate) fn next_step(observed: &Observed, wanted: &Wanted) -> Step {
    let restore = wanted.restore.as_ref().filter(|restore| observed.restored_from.as_ref() != Some(&restore.backup));
    let step = match &observed.group {
        None => Some(without_group(observed, wanted, restore)),
        Some(group) => match &group.refusal {
            // It was founded over a store that has an owner, or restored elsewhere. What it knows is of no use.
            Some(_) if restore.is_some() => members::stop_first(observed),
            Some(refusal) => Some(Step::Blocked { reason: "StoreOwned", message: store_owned(refusal) }),
            None => after_restore(observed)
                .or_else(|| end_founding(observed))
                // Before anything else that takes time: searches are answered again.
                .or_else(|| (group.is_live && observed.indexer.is_none()).then_some(Step::UpdateIndexer))
                .or_else(|| roll::scale(observed, wanted))
                .or_else(|| members::repair(observed, wanted))
                .or_else(|| roll::next(observed, wanted))
                .or_else(|| members::grow(observed, wanted))
                .or_else(|| roll::settle(observed)),
        },
    };
    step.unwrap_or(Step::Rest)
}

fn store_owned(refusal: &str) -> String {
    format!(
        "{refusal}. To go on with the logs that lie there, set spec.restoreFrom.backup to one of its backups; for an empty cluster, make a SearchCluster with \
         another store.prefix"
    )
}

/// No member belongs to a group.
fn without_group(observed: &Observed, wanted: &Wanted, restore: Option<&WantedRestore>) -> Step {
    if let Some(step) = go_on_restoring(observed, restore) {
        return step;
    }
    let started = || observed.members.iter().filter_map(|(number, member)| Some((*number, member.workload.as_ref()?)));
    // A cluster that was made anew over the volumes of a former one of its name. The founder's volume may be seen a moment before its workload.
    let is_founder = |number: u64| observed.start == Some(Start::Found(number));
    let adopted =
        observed.members.iter().find(|(number, member)| member.workload.is_none() && member.volume == Volume::Used && !is_founder(**number));
    if let Some((number, _)) = adopted {
        return Step::StartMember(*number);
    }
    if started().next().is_none() {
        // An attempt that failed goes on in its own volume: it may have claimed the store already.
        let begun = observed.members.iter().find(|(_, member)| member.volume == Volume::Restoring).map(|(number, _)| *number);
        return match (restore, observed.start, &observed.incarnation) {
            (Some(_), ..) => Step::Restore(begun.unwrap_or_else(|| observed.next_number())),
            (None, Some(Start::Found(number)), _) => Step::Found(number),
            (None, _, Some(_)) => group_lost(),
            (None, _, None) => Step::Found(observed.next_number()),
        };
    }
    let is_founding = matches!(observed.start, Some(Start::Found(_)));
    if !is_founding && started().all(|(number, _)| observed.is_empty(number)) {
        return if restore.is_some() { members::stop_first(observed).unwrap_or(Step::Rest) } else { group_lost() };
    }
    if let Some((number, _)) = started().find(|(number, workload)| workload.asked != wanted.asked.member && observed.is_sick(*number)) {
        return Step::UpdateMember(number);
    }
    let trouble = started().find_map(|(number, workload)| Some(format!("member {number}: {}", workload.trouble.as_ref()?)));
    let since = started().filter_map(|(_, workload)| workload.changed_at).max();
    let what = if is_founding { "the first metadata member starts" } else { "no metadata member answers the operator yet" };
    Step::wait("MetadataStarts", trouble.unwrap_or_else(|| what.to_owned()), since)
}

fn group_lost() -> Step {
    let message = "the volumes of all metadata members are lost. The logs are still on the object store: set spec.restoreFrom.backup to a backup (kubectl get \
                   searchbackups), or put the volumes back. What came after the backup is lost";
    Step::Blocked { reason: "MetadataLost", message: message.to_owned() }
}

fn go_on_restoring(observed: &Observed, wanted: Option<&WantedRestore>) -> Option<Step> {
    let restore = observed.restore.as_ref()?;
    let started = observed.members.get(&restore.member).is_some_and(|member| member.workload.is_some());
    match &restore.phase {
        RestorePhase::Done if started => None,
        RestorePhase::Done => Some(Step::StartMember(restore.member)),
        // The spec says something else now: it is tried again.
        _ if wanted.is_none_or(|wanted| wanted.asked != restore.asked) => Some(Step::EndRestore),
        RestorePhase::Running => Some(Step::wait("Restoring", "the metadata is restored from the backup", None)),
        RestorePhase::Failed(said) => Some(Step::Blocked { reason: "RestoreFailed", message: said.clone() }),
    }
}

/// The restored group lives: its pod is forgotten, once the status says which backup it was.
fn after_restore(observed: &Observed) -> Option<Step> {
    let restore = observed.restore.as_ref()?;
    (restore.phase != RestorePhase::Done || observed.restored_from.as_ref() == Some(&restore.backup)).then_some(Step::EndRestore)
}

fn end_founding(observed: &Observed) -> Option<Step> {
    let group = observed.group.as_ref()?;
    if matches!(observed.start, Some(Start::Join)) {
        return None;
    }
    if group.owns_store {
        return Some(Step::EndFounding);
    }
    let trouble = group.store_trouble.clone().unwrap_or_else(|| "the metadata group opens the object store".to_owned());
    Some(Step::wait("StoreOpens", trouble, None))
}
