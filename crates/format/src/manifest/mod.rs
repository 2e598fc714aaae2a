//! The manifest: the catalog of all stored data, and the state of the metadata group. It uses persistent data
//! structures, so a clone costs about a dozen reference count increments and is unaffected by later changes.
//!
//! This module defines the records and the lookups used by readers, sealers and the garbage collector. Not
//! handled here: applying commands (`siltstone-raft`, `machine`), and serialization ([`crate::snapshot`]).

mod alert_rule;
mod backup;
mod chunk;
mod delete_request;
mod deleted;
mod discards;
mod entry_vectors;
mod epoch;
mod incarnation;
mod index;
mod ingest_rule;
mod namespace;
mod namespace_owner;
mod pack;
mod pin;
mod producer;
mod read_position;
mod recent_requests;
mod records;
mod restore;
mod retention;
mod retention_schedule;
mod retired;
mod segment;
mod setting;
mod small_map;
mod storage_version;
mod vectors;
mod write_limit;

pub use alert_rule::{ActiveAlert, AlertDefinition, AlertRecord};
pub use backup::{
    BACKUP_KEY_PREFIX, BACKUP_NAME_LEN_MAX, BackupPins, BackupRecord, BackupRoot, backup_key, is_backup_name,
};
pub use chunk::{ChunkRecord, ChunkState, SliceList, SliceRef};
pub use delete_request::{DELETE_REQUESTS_MAX, DeleteRequest, DeleteState};
pub use deleted::{DeletedRows, DeletedRowsError, RowChanges};
pub use discards::{DiscardCause, DiscardedPeriods};
pub use entry_vectors::{VECTOR_FIELD_LEN_MAX, VECTOR_FIELDS_MAX, VectorFieldRecord, VectorIndexRecord};
pub use epoch::{EpochOwner, EpochRecord, IdBlocks};
pub use incarnation::{
    FormerIncarnation, INCARNATIONS_MAX, IdCounters, IdLane, IncarnationHistory, NAMESPACES_PER_INCARNATION,
};
pub use index::{
    Analyzer, BODY_FIELD, DEFAULT_INDEX, DefinitionError, FieldCounts, FieldKind, INDEXES_MAX, IndexCatalog,
    IndexCoverage, IndexDefinition, IndexField, IndexName, IndexRecord, IndexSegment, IndexStatus, KeyPrefix,
    Language, OWNED_INDEXES_MAX, SegmentCoverage, TEXT_FIELDS_MAX, TextOptions, VectorIndexRole,
    VectorLayout, VectorMetric, VectorVariant,
};
pub use ingest_rule::{IngestRule, MaskSecret, MaskedValue, RuleAction, RuleSource};
pub use namespace::{ManifestTotals, NAMESPACE_NAME_LEN_MAX, NamespaceManifest, is_namespace_name};
pub use namespace_owner::{
    NamespaceOwner, OWNER_KEY_PREFIX, PREVIOUS_LOGS_INFIX, SEPARATE_DELETE_KEY, original_namespace, owner_key,
};
pub use pack::{PackChunk, PackChunks, PackChunksError, PackRecord};
pub use pin::ManifestPin;
pub use producer::{ProducerKey, ProducerState, SEQUENCE_WINDOW};
pub use read_position::{
    FileFingerprint, READ_POSITION_KEY_PREFIX, READ_POSITION_LEN_MAX, READ_POSITIONS_MAX, ReadPosition,
    read_position_prefix,
};
pub use recent_requests::{RECENT_REQUEST_MS, RECENT_REQUESTS_MAX, RecentRequest, RecentRequests};
pub use records::{BatchRecord, BatchState, ByteRange, CheckedRange, GcStatus, ObjectRecord, ObjectState};
pub use restore::RestoreRecord;
pub use retention::{
    RETENTION_BOUND_KEYS, RETENTION_HOURS_MAX, RETENTION_KEY_PREFIX, Retention, RetentionBounds,
    RetentionError, RetentionSetting, retention_key,
};
pub use retention_schedule::{PendingRetention, RETENTION_DELAY_MS, RetentionSchedule};
pub use retired::{RetiredBatch, RetiredBatches};
pub use segment::{ChunkList, ChunkListError, SegmentRecord};
pub use setting::{
    OPERATOR_MARKER_PREFIX, SETTING_KEY_LEN_MAX, SETTING_VALUE_LEN_MAX, SETTINGS_MAX, SettingRecord,
};
pub use small_map::SmallMap;
pub use storage_version::StorageVersion;
pub use vectors::{ModelRecord, ModelState, VectorSetRecord};
pub use write_limit::{
    LimitLevel, LimitOwner, LimitPolicy, LimitTarget, LimitTargetError, WRITE_LIMIT_KEY_PREFIX, WriteLimit,
};

use siltstone_core::{
    BatchId, ChunkId, CommitIndex, CommitToken, Epoch, Incarnation, ModelId, NamespaceId, ObjectId, WriterId,
};
use std::sync::Arc;

/// The most that one command can advance state time: one hour. A proposer with a wrong clock therefore cannot
/// age everything in one step (retired objects are deleted after 24 h of state time, which takes two dozen
/// such commands). A group that was down for days catches up at one hour per command.
pub const STATE_TIME_JUMP_MS_MAX: i64 = 3_600_000;

/// A persistent ordered map: clones share structure, and iteration is by key, so that equal states have equal
/// bytes.
pub type Map<K, V> = rpds::RedBlackTreeMapSync<K, V>;

/// A persistent ordered set.
pub type Set<T> = rpds::RedBlackTreeSetSync<T>;

/// The catalog at one position of the group's log.
#[derive(Clone, PartialEq, Debug, Default)]
pub struct Manifest {
    /// The group's current incarnation; 0 before initialization.
    pub incarnation: Incarnation,
    /// The current incarnation's sequence number, and the former incarnations.
    pub lives: IncarnationHistory,
    /// The position in the log.
    pub version: CommitIndex,
    /// State time. It never decreases and advances by at most one hour per command.
    pub state_time_ms: i64,
    /// The newest formats and commands that may be written.
    pub storage_version: StorageVersion,
    /// The next ids to allocate.
    pub counters: IdCounters,
    /// Namespaces by id.
    pub namespaces: Map<NamespaceId, Arc<NamespaceManifest>>,
    /// Ids of namespaces by name.
    pub names: Map<Arc<str>, NamespaceId>,
    /// Namespaces with unsealed chunks. The sealer scans only these, so idle namespaces cost it nothing.
    pub unsealed: Set<NamespaceId>,
    /// Batches that are still referenced.
    pub batches: Map<BatchId, Arc<BatchState>>,
    /// Objects that are referenced, or retired and not yet deleted.
    pub objects: Map<ObjectId, ObjectState>,
    /// Batches that are retired and not yet deleted.
    pub retired_batches: RetiredBatches,
    /// The retired subset of `objects`.
    pub retired_objects: Set<ObjectId>,
    /// Live epochs.
    pub epochs: Map<Epoch, Arc<EpochRecord>>,
    /// The live epoch of each writer.
    pub writers: Map<WriterId, Epoch>,
    /// The live epoch of each job.
    pub jobs: Map<Arc<str>, Epoch>,
    /// Embedding models.
    pub models: Map<ModelId, Arc<ModelRecord>>,
    /// Settings by key.
    pub settings: Map<Arc<str>, Arc<SettingRecord>>,
    /// Delete requests by id.
    pub delete_requests: Map<u64, Arc<DeleteRequest>>,
    /// Recently stored requests that are identified by a digest.
    pub recent_requests: RecentRequests,
    /// Named indexes.
    pub indexes: IndexCatalog,
    /// Totals over all namespaces.
    pub totals: ManifestTotals,
    /// Registers this version as held by this process.
    pub pin: ManifestPin,
}

impl Manifest {
    /// The commit token of this version.
    #[must_use]
    pub const fn token(&self) -> CommitToken {
        CommitToken { incarnation: self.incarnation, index: self.version }
    }

    /// Returns the incarnation that assigned this epoch. It is part of the keys of the objects that the
    /// epoch's owner stored.
    #[must_use]
    pub fn incarnation_of(&self, epoch: Epoch) -> Incarnation {
        self.lives.former_of(epoch).map_or(self.incarnation, |life| life.incarnation)
    }

    /// A namespace by its name.
    #[must_use]
    pub fn namespace_by_name(&self, name: &str) -> Option<&Arc<NamespaceManifest>> {
        self.namespaces.get(self.names.get(name)?)
    }

    /// A namespace by its id.
    #[must_use]
    pub fn namespace(&self, id: NamespaceId) -> Option<&Arc<NamespaceManifest>> {
        self.namespaces.get(&id)
    }

    /// The model whose vectors queries use.
    #[must_use]
    pub fn serving_model(&self) -> Option<&Arc<ModelRecord>> {
        self.models.values().find(|model| model.state == ModelState::Serving)
    }

    /// Chunks that can be sealed now, namespace by namespace. Costs nothing for namespaces whose chunks are
    /// all sealed.
    pub fn sealable(&self) -> impl Iterator<Item = (&Arc<NamespaceManifest>, ChunkId, &Arc<ChunkRecord>)> {
        self.unsealed_namespaces()
            .flat_map(|namespace| namespace.closed_chunks().map(move |(id, chunk)| (namespace, id, chunk)))
    }

    /// Namespaces with chunks that are not sealed.
    pub fn unsealed_namespaces(&self) -> impl Iterator<Item = &Arc<NamespaceManifest>> {
        self.unsealed.iter().filter_map(|id| self.namespaces.get(id))
    }

    /// Batches that were retired before this state time and are not pinned by a backup. They may be deleted
    /// and their records dropped.
    pub fn batches_retired_before(&self, before_ms: i64) -> impl Iterator<Item = RetiredBatch<'_>> {
        let pins = self.pins();
        self.retired_batches
            .iter()
            .filter(move |batch| batch.at_ms < before_ms && !pins.keep(batch.id.0, batch.at_ms))
    }

    /// Objects that were retired before this state time and are not pinned by a backup. They may be deleted
    /// and their records dropped.
    pub fn objects_retired_before(&self, before_ms: i64) -> impl Iterator<Item = &ObjectRecord> {
        let pins = self.pins();
        let states = self.retired_objects.iter().filter_map(|id| self.objects.get(id));
        let is_over = move |state: &&ObjectState| {
            state.retired_at_ms.is_some_and(|at| at < before_ms && !pins.keep(state.record.id.0, at))
        };
        states.filter(is_over).map(|state| &state.record)
    }

    /// Whether commands of this epoch are accepted (EP-1).
    #[must_use]
    pub fn is_live(&self, epoch: Epoch) -> bool {
        self.epochs.contains_key(&epoch)
    }

    /// Whether a former incarnation assigned this epoch. Backups that pin nothing may reference that epoch's
    /// objects; see [`RestoreRecord`].
    #[must_use]
    pub fn is_from_former_incarnation(&self, epoch: Epoch) -> bool {
        self.lives.former_of(epoch).is_some()
    }

    /// Whether this epoch was assigned and has ended, so that its commands have no effect.
    #[must_use]
    pub fn is_fenced(&self, epoch: Epoch) -> bool {
        epoch.0 != 0 && epoch.0 < self.counters.epoch && !self.is_live(epoch)
    }

    /// Classifies a stored batch by the epoch and id in its key. Only [`GcStatus::Garbage`], and
    /// [`GcStatus::Retired`] after a grace period, may be deleted (MF-1).
    #[must_use]
    pub fn batch_fate(&self, epoch: Epoch, id: BatchId) -> GcStatus {
        let named = self.batches.get(&id).filter(|state| state.record.epoch == epoch).map(|_| None);
        let retired = || {
            self.retired_batches.get(id).filter(|batch| batch.epoch == epoch).map(|batch| Some(batch.at_ms))
        };
        self.fate(epoch, named.or_else(retired))
    }

    /// Classifies a stored object by the epoch and id in its key, like [`Manifest::batch_fate`].
    #[must_use]
    pub fn object_fate(&self, epoch: Epoch, id: ObjectId) -> GcStatus {
        let state = self.objects.get(&id).filter(|state| state.record.epoch == epoch);
        self.fate(epoch, state.map(|state| state.retired_at_ms))
    }

    fn fate(&self, epoch: Epoch, state: Option<Option<i64>>) -> GcStatus {
        match state {
            Some(None) => GcStatus::Named,
            // A backup may reference it, as may the former incarnation if it kept running.
            _ if self.is_from_former_incarnation(epoch) => GcStatus::Foreign,
            Some(Some(at_ms)) => GcStatus::Retired { at_ms },
            None if self.is_live(epoch) => GcStatus::Pending,
            None if self.is_fenced(epoch) => GcStatus::Garbage,
            None => GcStatus::Foreign,
        }
    }
}
