//! One typed function per command, for any client.

use crate::{ClientError, MetadataClient};
use async_trait::async_trait;
use siltstone_core::{
    BatchId, ChunkId, CommitIndex, CommitToken, Epoch, Incarnation, ModelId, NamespaceId, ObjectId, WriterId,
};
use siltstone_format::{
    command::{
        CommandBody, CommitBatch, CommitIndexes, CommitMerge, CommitSeal, CommitUpdates, CommitVectors,
        Reply, SliceOutcome,
    },
    manifest::{Manifest, STATE_TIME_JUMP_MS_MAX},
};

/// Proposals with typed replies. A rejection is returned as an error ([`ClientError::Rejected`]).
#[async_trait]
pub trait MetadataClientExt: MetadataClient {
    /// Proposes a command and turns a rejection into an error.
    async fn apply(&self, body: CommandBody) -> Result<(CommitToken, Reply), ClientError> {
        match self.propose(body).await? {
            (_, Reply::Rejected(rejection)) => Err(rejection.into()),
            applied => Ok(applied),
        }
    }

    /// Starts a new epoch for a writer. After an unknown outcome, call again: the new epoch fences the lost
    /// one.
    async fn register_writer(&self, writer: WriterId) -> Result<Epoch, ClientError> {
        match self.apply(CommandBody::RegisterWriter { writer }).await?.1 {
            Reply::Registered { epoch } => Ok(epoch),
            _ => Err(ClientError::UnexpectedReply { command: "register_writer" }),
        }
    }

    /// Starts a new epoch for a job.
    async fn register_job(&self, name: &str) -> Result<Epoch, ClientError> {
        match self.apply(CommandBody::RegisterJob { name: name.to_owned() }).await?.1 {
            Reply::Registered { epoch } => Ok(epoch),
            _ => Err(ClientError::UnexpectedReply { command: "register_job" }),
        }
    }

    /// Allocates `count` chunk ids to this epoch and returns the first. After an unknown outcome, call again:
    /// the lost ids are never used.
    async fn allocate_chunk_ids(&self, epoch: Epoch, count: u32) -> Result<ChunkId, ClientError> {
        match self.apply(CommandBody::AllocateChunkIds { epoch, count }).await?.1 {
            Reply::ChunkIds { first, .. } => Ok(first),
            _ => Err(ClientError::UnexpectedReply { command: "allocate_chunk_ids" }),
        }
    }

    /// Allocates `count` ids for this epoch's batches, objects, packs, segments and vector sets, and returns
    /// the first.
    async fn allocate_ids(&self, epoch: Epoch, count: u32) -> Result<u64, ClientError> {
        match self.apply(CommandBody::AllocateIds { epoch, count }).await?.1 {
            Reply::Ids { first, .. } => Ok(first),
            _ => Err(ClientError::UnexpectedReply { command: "allocate_ids" }),
        }
    }

    /// Returns the id of the named namespace, creating it if necessary.
    async fn create_namespace(&self, name: &str) -> Result<NamespaceId, ClientError> {
        match self.apply(CommandBody::CreateNamespace { name: name.to_owned() }).await?.1 {
            Reply::Namespace { id, .. } => Ok(id),
            _ => Err(ClientError::UnexpectedReply { command: "create_namespace" }),
        }
    }

    /// Commits a flush and returns one outcome per slice, in order. After an unknown outcome, retry the
    /// identical command.
    async fn commit_batch(
        &self,
        commit: CommitBatch,
    ) -> Result<(CommitToken, Vec<SliceOutcome>), ClientError> {
        match self.apply(CommandBody::CommitBatch(commit)).await? {
            (token, Reply::BatchCommitted { outcomes }) => Ok((token, outcomes)),
            _ => Err(ClientError::UnexpectedReply { command: "commit_batch" }),
        }
    }

    /// Like [`commit_batch`](Self::commit_batch), but also seals some of the flush's chunks.
    async fn commit_sealed_batch(
        &self,
        batch: CommitBatch,
        seal: CommitSeal,
    ) -> Result<(CommitToken, Vec<SliceOutcome>), ClientError> {
        match self.apply(CommandBody::CommitSealedBatch { batch, seal }).await? {
            (token, Reply::BatchCommitted { outcomes }) => Ok((token, outcomes)),
            _ => Err(ClientError::UnexpectedReply { command: "commit_sealed_batch" }),
        }
    }

    /// Like [`commit_batch`](Self::commit_batch), but also deletes the rows that the flush replaces.
    async fn commit_updates(
        &self,
        commit: CommitUpdates,
    ) -> Result<(CommitToken, Vec<SliceOutcome>), ClientError> {
        match self.apply(CommandBody::CommitUpdates(commit)).await? {
            (token, Reply::BatchCommitted { outcomes }) => Ok((token, outcomes)),
            _ => Err(ClientError::UnexpectedReply { command: "commit_updates" }),
        }
    }

    /// Closes chunks of this epoch.
    async fn close_chunks(&self, epoch: Epoch, chunks: Vec<ChunkId>) -> Result<CommitToken, ClientError> {
        Ok(self.apply(CommandBody::CloseChunks { epoch, chunks }).await?.0)
    }

    /// Commits a seal. After an unknown outcome, retry the identical command.
    async fn commit_seal(&self, commit: CommitSeal) -> Result<CommitToken, ClientError> {
        Ok(self.apply(CommandBody::CommitSeal(commit)).await?.0)
    }

    /// Commits a merge or repack. After an unknown outcome, retry the identical command.
    async fn commit_merge(&self, commit: CommitMerge) -> Result<CommitToken, ClientError> {
        Ok(self.apply(CommandBody::CommitMerge(commit)).await?.0)
    }

    /// Commits pattern vectors. After an unknown outcome, retry the identical command.
    async fn commit_vectors(&self, commit: CommitVectors) -> Result<CommitToken, ClientError> {
        Ok(self.apply(CommandBody::CommitVectors(commit)).await?.0)
    }

    /// Declares a vector field in a namespace. Returns the effective dimension, which the first declaration
    /// fixes.
    async fn declare_vector_field(
        &self,
        namespace: NamespaceId,
        field: &str,
        dimension: u16,
    ) -> Result<u16, ClientError> {
        match self
            .apply(CommandBody::DeclareVectorField { namespace, field: field.to_owned(), dimension })
            .await?
            .1
        {
            Reply::VectorField { dimension } => Ok(dimension),
            _ => Err(ClientError::UnexpectedReply { command: "declare_vector_field" }),
        }
    }

    /// Commits vector indexes. After an unknown outcome, retry the identical command.
    async fn commit_indexes(&self, commit: CommitIndexes) -> Result<CommitToken, ClientError> {
        Ok(self.apply(CommandBody::CommitIndexes(commit)).await?.0)
    }

    /// Sets or removes a setting, and returns the log index of the change. If `expected` is given, it must be
    /// the log index of the previous change (0 if the setting does not exist).
    async fn put_setting(
        &self,
        key: &str,
        value: Option<Vec<u8>>,
        expected: Option<CommitIndex>,
    ) -> Result<CommitIndex, ClientError> {
        match self.apply(CommandBody::PutSetting { key: key.to_owned(), value, expected }).await?.1 {
            Reply::Setting { changed_at } => Ok(changed_at),
            _ => Err(ClientError::UnexpectedReply { command: "put_setting" }),
        }
    }

    /// Advances state time to the present. Ages are measured in state time, which one process with a wrong
    /// clock cannot move far. It advances only with commands, by at most an hour each, so an idle group needs
    /// `idle`, a no-op command.
    async fn advance_state_time(&self, idle: &CommandBody) -> Result<(), ClientError> {
        loop {
            let before_ms = self.manifest().state_time_ms;
            self.apply(idle.clone()).await?;
            if self.manifest().state_time_ms - before_ms < STATE_TIME_JUMP_MS_MAX {
                return Ok(());
            }
        }
    }

    /// Registers a model.
    async fn add_model(
        &self,
        model: &ModelId,
        dimension: u16,
        source: &str,
    ) -> Result<CommitToken, ClientError> {
        Ok(self
            .apply(CommandBody::AddModel { model: model.clone(), dimension, source: source.to_owned() })
            .await?
            .0)
    }

    /// Makes a registered model the serving model.
    async fn use_model(&self, model: &ModelId) -> Result<CommitToken, ClientError> {
        Ok(self.apply(CommandBody::UseModel { model: model.clone() }).await?.0)
    }

    /// Removes a model that is not serving, along with its vectors.
    async fn remove_model(&self, model: &ModelId) -> Result<CommitToken, ClientError> {
        Ok(self.apply(CommandBody::RemoveModel { model: model.clone() }).await?.0)
    }

    /// Drops the records of retired batches and objects that were deleted from the store.
    async fn forget_retired(
        &self,
        epoch: Epoch,
        batches: Vec<BatchId>,
        objects: Vec<ObjectId>,
    ) -> Result<CommitToken, ClientError> {
        Ok(self.apply(CommandBody::ForgetRetired { epoch, batches, objects }).await?.0)
    }

    /// Ends an epoch.
    async fn fence_epoch(&self, epoch: Epoch) -> Result<CommitToken, ClientError> {
        Ok(self.apply(CommandBody::FenceEpoch { epoch }).await?.0)
    }

    /// Drops a namespace and all of its data.
    async fn drop_namespace(&self, name: &str) -> Result<CommitToken, ClientError> {
        Ok(self.apply(CommandBody::DropNamespace { name: name.to_owned() }).await?.0)
    }

    /// Waits until a commit is applied locally, as a query with `min_commit` does. The caller must apply its
    /// own timeout.
    async fn wait_for_commit(&self, token: CommitToken) -> Result<Manifest, ClientError> {
        // Incarnation 0 means that the log has not been read yet. The incarnation is known once the index is
        // reached.
        let check = |incarnation: Incarnation| match incarnation == token.incarnation {
            true => Ok(()),
            false => Err(ClientError::OtherIncarnation { token, incarnation }),
        };
        if self.incarnation() != Incarnation(0) {
            check(self.incarnation())?;
        }
        let manifest = self.wait_for(token.index).await?;
        check(manifest.incarnation)?;
        Ok(manifest)
    }

    /// Returns a manifest that includes every command acknowledged before this call.
    async fn linearizable_manifest(&self) -> Result<Manifest, ClientError> {
        let index = self.read_index().await?;
        self.wait_for(index).await
    }
}

impl<T> MetadataClientExt for T where T: MetadataClient + ?Sized {}
