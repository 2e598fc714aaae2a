//! The state machine of the metadata group, a pure function: command + state → state + reply. No clock, no
//! I/O, no randomness.
//!
//! A command is applied to a draft, which is a clone of the manifest (a dozen reference counts). A rejection
//! discards the draft, so a rejected command changes nothing (EP-1). Not handled here: leases (held in the
//! leader's memory), Raft, and scheduling of seals, merges and garbage collection.

mod batch;
mod delete;
mod draft;
mod epochs;
mod expiry;
mod incarnation;
mod indexes;
mod lost_slices;
mod merge;
mod models;
mod named_indexes;
mod namespaces;
mod parts;
mod purge;
mod retire;
mod seal;
mod settings;
mod vectors;

pub use incarnation::IncarnationError;

use siltstone_core::{CommitIndex, Incarnation};
use siltstone_format::manifest::STATE_TIME_JUMP_MS_MAX;
use siltstone_format::{
    command::{Command, CommandBody, DerivedCommit, Rejection, Reply},
    manifest::{Manifest, StorageVersion},
    snapshot::{self, SnapshotError},
};

/// The state machine: the manifest at a log index.
#[derive(Clone, Debug, Default)]
pub struct Machine {
    manifest: Manifest,
}

impl Machine {
    /// Creates the initial state.
    #[must_use]
    pub fn new() -> Self {
        Self::default()
    }

    /// Creates a state machine from a manifest.
    #[must_use]
    pub const fn of(manifest: Manifest) -> Self {
        Self { manifest }
    }

    /// Returns the state. Cloning it is cheap, and the clone is unaffected by later commands.
    #[must_use]
    pub const fn manifest(&self) -> &Manifest {
        &self.manifest
    }

    /// Applies the command at a log index.
    ///
    /// # Panics
    /// If `index` does not increase. That is a bug in the log and would make replicas diverge. A command's
    /// content never causes a panic.
    pub fn apply(&mut self, index: CommitIndex, command: &Command) -> Reply {
        self.skip(index);
        let mut draft = self.manifest.clone();
        draft.state_time_ms = state_time_ms(&self.manifest, command.proposed_at_ms);
        draft.recent_requests.expire(draft.state_time_ms);
        match apply(&mut draft, &command.body) {
            Ok(reply) => {
                draft.pin = draft.pin.next(draft.state_time_ms);
                self.manifest = draft;
                reply
            }
            Err(rejection) => Reply::Rejected(rejection),
        }
    }

    /// Skips a log entry that has no command (a membership change, or a new leader's no-op entry).
    ///
    /// # Panics
    /// See [`Machine::apply`].
    pub fn skip(&mut self, index: CommitIndex) {
        assert!(
            index > self.manifest.version,
            "log position {index} was already applied: the state machine is at {}",
            self.manifest.version
        );
        self.manifest.version = index;
    }

    /// Encodes the state as a single blob, for another replica.
    ///
    /// # Errors
    /// [`SnapshotError`] if a part exceeds 4 GiB.
    pub fn snapshot(&self) -> Result<Vec<u8>, SnapshotError> {
        snapshot::encode_blob(&self.manifest)
    }

    /// Restores a state machine from a snapshot blob.
    ///
    /// # Errors
    /// [`SnapshotError`] unless the bytes are exactly one complete snapshot.
    pub fn restore(bytes: &[u8]) -> Result<Self, SnapshotError> {
        Ok(Self::of(snapshot::decode_blob(bytes)?))
    }
}

fn state_time_ms(manifest: &Manifest, proposed_at_ms: i64) -> i64 {
    let now = manifest.state_time_ms;
    // The first command sets the initial time, so there is nothing to bound it by.
    let latest = if manifest.incarnation == Incarnation(0) {
        i64::MAX
    } else {
        now.saturating_add(STATE_TIME_JUMP_MS_MAX)
    };
    proposed_at_ms.clamp(now, latest)
}

fn apply(draft: &mut Manifest, body: &CommandBody) -> Result<Reply, Rejection> {
    if draft.incarnation == Incarnation(0) && !matches!(body, CommandBody::FoundGroup { .. }) {
        return Err(Rejection::NotFounded);
    }
    if let Some(epoch) = body.epoch() {
        draft::check_live(draft, epoch)?;
    }
    match body {
        CommandBody::FoundGroup { incarnation } => found(draft, *incarnation),
        CommandBody::RegisterWriter { writer } => epochs::register_writer(draft, *writer),
        CommandBody::RegisterJob { name } => epochs::register_job(draft, name),
        CommandBody::FenceEpoch { epoch } => epochs::fence(draft, *epoch),
        CommandBody::AllocateChunkIds { epoch, count } => epochs::allocate_chunk_ids(draft, *epoch, *count),
        CommandBody::AllocateIds { epoch, count } => epochs::allocate_ids(draft, *epoch, *count),
        CommandBody::CreateNamespace { name } => namespaces::create(draft, name),
        CommandBody::DropNamespace { name } => namespaces::drop(draft, name),
        CommandBody::RenameNamespace { name, to, created_before_ms } => {
            namespaces::rename(draft, name, to, *created_before_ms)
        }
        CommandBody::CommitBatch(commit) => batch::commit(draft, commit),
        CommandBody::CloseChunks { epoch, chunks } => batch::close(draft, *epoch, chunks),
        CommandBody::CommitSeal(commit) => seal::commit(draft, commit),
        CommandBody::CommitSealedBatch { batch, seal } => seal::commit_with_batch(draft, batch, seal),
        CommandBody::CommitMerge(commit) => merge::commit(draft, commit),
        CommandBody::CommitVectors(commit) => vectors::commit(draft, commit, CommitIndex(0)),
        CommandBody::AddModel { model, dimension, source } => models::add(draft, model, *dimension, source),
        CommandBody::UseModel { model } => models::serve(draft, model),
        CommandBody::RemoveModel { model } => models::remove(draft, model),
        CommandBody::DeclareVectorField { namespace, field, dimension } => {
            indexes::declare(draft, *namespace, field, *dimension)
        }
        CommandBody::CommitIndexes(commit) => indexes::commit(draft, commit, CommitIndex(0)),
        CommandBody::CommitDerived { view, commit: DerivedCommit::Vectors(commit) } => {
            vectors::commit(draft, commit, *view)
        }
        CommandBody::CommitDerived { view, commit: DerivedCommit::Indexes(commit) } => {
            indexes::commit(draft, commit, *view)
        }
        CommandBody::CommitDelete(commit) => delete::commit(draft, commit),
        CommandBody::CommitUpdates(commit) => delete::commit_updates(draft, commit),
        CommandBody::CommitPurge(commit) => purge::commit(draft, commit),
        CommandBody::AdvanceDeletes(advance) => delete::advance(draft, advance),
        CommandBody::PutIndex { name, definition, expected } => {
            named_indexes::put(draft, name, definition.as_ref(), *expected)
        }
        CommandBody::CommitCoverage(commit) => named_indexes::commit(draft, commit),
        CommandBody::PutSetting { key, value, expected } => {
            settings::put(draft, key, value.as_deref(), *expected)
        }
        // The Raft layer enforces which command versions the log may contain.
        CommandBody::RaiseVersion { version } => {
            draft.storage_version = draft.storage_version.max(StorageVersion::enabled_by(*version));
            if draft.storage_version >= StorageVersion::V3 {
                indexes::remove_variants(draft)?;
            }
            Ok(Reply::Done)
        }
        CommandBody::CommitExpiry(commit) => expiry::commit(draft, commit),
        CommandBody::ForgetRetired { batches, objects, .. } => retire::forget(draft, batches, objects),
    }
}

fn found(draft: &mut Manifest, incarnation: Incarnation) -> Result<Reply, Rejection> {
    if incarnation == Incarnation(0) {
        return Err(draft::invalid("incarnation 0 is reserved for an uninitialized group"));
    }
    if draft.incarnation == Incarnation(0) {
        draft.incarnation = incarnation;
    }
    Ok(Reply::Founded { incarnation: draft.incarnation })
}

#[cfg(test)]
mod tests;
