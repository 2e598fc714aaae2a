//! Does a step. Each write may be the last before the operator is killed: the next look at the cluster goes on from there.

use super::apply::{ApplyError, Writer};
use super::build::{self, Kind};
use super::dereference::Seen;
use super::names::{CHANGED_AT, Component, LEFT, Names, RESTORING};
use super::observed::{Start, Volume};
use super::plan::{Step, Wanted};
use crate::crd::SearchCluster;
use jiff::Timestamp;
use serde_json::json;
use siltstone_metadata_client::admin::AdminError;

/// Why a step failed. It is tried again.
#[derive(Debug, thiserror::Error)]
pub(crate) enum StepError {
    /// The API server did not take a write.
    #[error(transparent)]
    Apply(#[from] ApplyError),
    /// The metadata group refused, or does not answer.
    #[error("{verb}: {source}")]
    Group {
        /// What was tried.
        verb: String,
        /// Why it failed.
        source: AdminError,
    },
}

/// What a step needs.
pub(crate) struct Act<'a> {
    pub(crate) cluster: &'a SearchCluster,
    pub(crate) names: &'a Names,
    pub(crate) seen: &'a Seen,
    pub(crate) wanted: &'a Wanted,
    pub(crate) image: &'a str,
    pub(crate) writer: &'a Writer,
    pub(crate) now: Timestamp,
}

impl Act<'_> {
    /// Does it. What was done, for people; none where there is nothing to tell.
    pub(crate) async fn act(&self, step: &Step) -> Result<Option<String>, StepError> {
        let group = async |verb: String, outcome: Result<(), AdminError>| match outcome {
            Ok(()) => Ok(Some(verb)),
            Err(source) => Err(StepError::Group { verb, source }),
        };
        let members = &self.seen.members;
        Ok(match step {
            Step::Rest | Step::Wait(_) | Step::Blocked { .. } => None,
            Step::Found(number) => {
                self.start(Start::Found(*number)).await?;
                self.member(*number).await?;
                Some(format!("metadata member {number} founds the group"))
            }
            Step::EndFounding => {
                self.start(Start::Join).await?;
                Some("the metadata group is founded".to_owned())
            }
            Step::StartMember(number) => {
                if self.seen.observed.start != Some(Start::Join) {
                    self.start(Start::Join).await?;
                }
                if self.seen.observed.members.get(number).is_some_and(|member| member.volume == Volume::Restoring) {
                    let fields = json!({ "metadata": { "labels": { RESTORING: null } } });
                    self.writer.change(self.names, Kind::PersistentVolumeClaim, &self.names.claim(*number), &fields).await?;
                }
                self.member(*number).await?;
                Some(format!("metadata member {number} starts"))
            }
            Step::UpdateMember(number) => {
                self.member(*number).await?;
                Some(format!("metadata member {number} restarts with {}", self.image))
            }
            Step::StopMember(number) => {
                let fields = json!({ "metadata": { "labels": { LEFT: "true" } } });
                self.writer.change(self.names, Kind::PersistentVolumeClaim, &self.names.claim(*number), &fields).await?;
                self.writer.delete(self.names, Kind::StatefulSet, &self.names.member(*number)).await?;
                Some(format!("metadata member {number} is stopped for good"))
            }
            Step::Restore(number) => self.restore(*number).await?,
            Step::EndRestore => {
                self.writer.delete(self.names, Kind::Pod, &self.names.of_component(Component::Restore)).await?;
                None
            }
            Step::Admit(number) => {
                let outcome = members.add_learner(*number, &self.names.member_address(*number)).await;
                group(format!("take in metadata member {number}"), outcome.map(drop)).await?
            }
            Step::SetVoters(voters) => {
                group(format!("give metadata members {voters:?} the votes"), members.change_voters(voters).await.map(drop)).await?
            }
            Step::Dismiss(number) => group(format!("remove metadata member {number}"), members.remove_member(*number).await.map(drop)).await?,
            Step::HandOver(number) => {
                group(format!("hand the lead over from metadata member {number}"), members.transfer_lead().await.map(drop)).await?
            }
            Step::UpdateIndexer => {
                let object = build::indexer(self.cluster, &self.voters(), self.image, &self.wanted.asked.indexer).changed_at(self.now);
                self.writer.apply(self.names, &object).await?;
                Some(format!("the indexers start with {}", self.image))
            }
            Step::UpdateEmbedder => {
                let asked = self.wanted.asked.embedder.as_deref().unwrap_or_default();
                self.writer.apply(self.names, &build::embedder(self.cluster, &self.voters(), self.image, asked).changed_at(self.now)).await?;
                Some(format!("the embedders start with {}", self.image))
            }
            Step::Scale(component, replicas) => {
                let fields = json!({ "metadata": { "annotations": { CHANGED_AT: format!("{:.0}", self.now) } }, "spec": { "replicas": replicas } });
                self.writer.change(self.names, Kind::Deployment, &self.names.of_component(*component), &fields).await?;
                Some(format!("the {}s are scaled to {replicas}", component.as_str()))
            }
            Step::StopEmbedder => {
                self.writer.delete(self.names, Kind::Deployment, &self.names.of_component(Component::Embedder)).await?;
                Some("the embedders are stopped".to_owned())
            }
        })
    }

    pub(super) fn voters(&self) -> Vec<u64> {
        self.seen.observed.group.iter().flat_map(|group| group.voters().collect::<Vec<_>>()).collect()
    }

    async fn start(&self, start: Start) -> Result<(), ApplyError> {
        self.writer.apply(self.names, &build::start(self.cluster, start)).await
    }

    async fn member(&self, number: u64) -> Result<(), ApplyError> {
        let object = build::member(self.cluster, number, self.image, &self.wanted.asked.member, self.seen.volumes.get(&number));
        self.writer.apply(self.names, &object.changed_at(self.now)).await
    }

    async fn restore(&self, number: u64) -> Result<Option<String>, StepError> {
        let Some((from, wanted)) = self.cluster.spec.restore_from.as_ref().zip(self.wanted.restore.as_ref()) else { return Ok(None) };
        self.writer.apply(self.names, &build::restore_volume(self.cluster, number)).await?;
        // The life that this cluster had is known to be lost. Another owner of the store is named by a person.
        let owner = from.owner.as_deref().or(self.seen.observed.incarnation.as_deref());
        let pod = build::restore(self.cluster, number, self.image, from, owner, &wanted.asked);
        self.writer.apply(self.names, &pod).await?;
        Ok(Some(format!("backup {} is restored", from.backup)))
    }
}
