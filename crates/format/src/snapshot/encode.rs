//! Encodes a manifest as a root and shards.

use super::directory::{DIRECTORY_NAMESPACES_MIN, StoredDirectory};
use super::stored::{
    StoredBatch, StoredChunk, StoredEntryVectors, StoredEpoch, StoredNamespace, StoredObject, StoredRetired,
    StoredRoot, StoredShard,
};
use super::{
    ID_SHARD_BITS, NAMESPACE_SHARDS, OBJECT_SHARD_BITS, RECENT_REQUEST_SHARD_BITS, SHARD, ShardContent,
    ShardRef, SnapshotError, SnapshotRoot, skim,
};
use crate::manifest::{
    BatchState, DeleteRequest, IdBlocks, IndexCatalog, Manifest, ModelRecord, NamespaceManifest, ObjectState,
    RecentRequest, RetiredBatch, RetiredBatches, RowChanges, SettingRecord,
};
use siltstone_core::{NamespaceId, SharedSort};
use std::collections::BTreeMap;
use std::sync::Arc;

/// A snapshot's root, and the bytes of shards.
#[derive(Clone, PartialEq, Debug)]
pub struct EncodedSnapshot {
    /// The root, which references all shards.
    pub root: SnapshotRoot,
    /// The shards to write.
    pub shards: Vec<EncodedShard>,
}

/// A shard and its bytes.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct EncodedShard {
    /// Its identity and content hash.
    pub reference: ShardRef,
    /// Its bytes.
    pub bytes: Vec<u8>,
}

/// Encodes a full snapshot of a manifest. Equal manifests have equal bytes.
///
/// # Errors
/// [`SnapshotError::Envelope`] if a part exceeds 4 GiB.
pub fn encode(manifest: &Manifest) -> Result<EncodedSnapshot, SnapshotError> {
    encode_shards(manifest, None)
}

/// Encodes a snapshot incrementally against an earlier one of the same group. Shards whose content still
/// shares its in-memory structure with the earlier manifest are referenced by the root, but are not encoded
/// or included in `shards`.
pub fn encode_changed(
    manifest: &Manifest,
    earlier: &Manifest,
    earlier_root: &SnapshotRoot,
) -> Result<EncodedSnapshot, SnapshotError> {
    encode_shards(manifest, Some((earlier, earlier_root)))
}

type Key = (ShardContent, u64);

/// The contents of one shard, in id order.
enum ShardMembers<'a> {
    Namespaces(Vec<&'a Arc<NamespaceManifest>>),
    /// Includes the retired batches in this shard number's id range.
    Batches(Vec<&'a Arc<BatchState>>, &'a RetiredBatches, u64),
    Objects(Vec<&'a ObjectState>),
    Vectors(Vec<&'a Arc<NamespaceManifest>>),
    Models(Vec<&'a Arc<ModelRecord>>),
    EntryVectors(Vec<&'a Arc<NamespaceManifest>>),
    Settings(Vec<&'a Arc<SettingRecord>>),
    DeletedRows(Vec<&'a Arc<NamespaceManifest>>),
    DeleteRequests(Vec<&'a Arc<DeleteRequest>>),
    Indexes(&'a IndexCatalog),
    IndexCoverage(Vec<&'a Arc<NamespaceManifest>>),
    RecentRequests(Vec<RecentRequest>),
}

fn encode_shards(
    manifest: &Manifest,
    earlier: Option<(&Manifest, &SnapshotRoot)>,
) -> Result<EncodedSnapshot, SnapshotError> {
    let members_before = earlier.map(|(manifest, _)| members(manifest)).unwrap_or_default();
    let named_before: BTreeMap<Key, ShardRef> = earlier
        .iter()
        .flat_map(|(_, root)| root.shards())
        .map(|shard| ((shard.content, shard.number), *shard))
        .collect();
    let has_directories = manifest.namespaces.size() >= DIRECTORY_NAMESPACES_MIN;
    let is_kept =
        |key: &Key| key.0 != ShardContent::Objects || uses_object_shard_bits(&members_before, &named_before);
    let (mut references, mut shards, mut directories) = (Vec::new(), Vec::new(), Vec::new());
    let mut described = Vec::<ShardRef>::new();
    for (key, members) in members(manifest) {
        let directory_key = (ShardContent::Directories, key.1);
        let directory =
            (key.0 == ShardContent::Namespaces && has_directories).then(|| named_before.get(&directory_key));
        if let (Some(before), Some(&named)) = (members_before.get(&key), named_before.get(&key))
            && directory != Some(None)
            && is_kept(&key)
            && members.is_same(before)
        {
            references.push(named);
            described.extend(directory.flatten());
            continue;
        }
        let shard = shard(key, &members.stored())?;
        references.push(shard.reference);
        if directory.is_some() {
            let directory = StoredShard::Directory(StoredDirectory::of(&skim::namespaces(&shard.bytes)?));
            directories.push(self::shard(directory_key, &directory)?);
            described.extend(directories.last().map(|directory| directory.reference));
        }
        shards.push(shard);
    }
    references.extend(described);
    shards.extend(directories);
    references.shared_sort_by_key(|reference| reference.content);
    shards.shared_sort_by_key(|shard| shard.reference.content);
    let stored = StoredRoot {
        storage_version: manifest.storage_version,
        incarnation: manifest.incarnation,
        life: manifest.lives.number(),
        former_lives: manifest.lives.former().to_vec(),
        version: manifest.version,
        state_time_ms: manifest.state_time_ms,
        counters: manifest.counters,
        epochs: epochs(manifest),
        shards: references,
    };
    Ok(EncodedSnapshot { root: SnapshotRoot { stored }, shards })
}

fn shard(key: Key, stored: &StoredShard) -> Result<EncodedShard, SnapshotError> {
    let bytes = SHARD.encode(stored)?;
    let reference = ShardRef {
        content: key.0,
        number: key.1,
        hash: *blake3::hash(&bytes).as_bytes(),
        len: bytes.len() as u64,
    };
    Ok(EncodedShard { reference, bytes })
}

/// Whether an earlier root's object shards are keyed by [`OBJECT_SHARD_BITS`]. With fewer bits, the last
/// shard number would be greater, unless all objects are in the first shard, which is then identical.
fn uses_object_shard_bits(
    members: &BTreeMap<Key, ShardMembers<'_>>,
    named: &BTreeMap<Key, ShardRef>,
) -> bool {
    let last = |keys: &mut dyn Iterator<Item = &Key>| {
        keys.filter(|key| key.0 == ShardContent::Objects).last().copied()
    };
    last(&mut members.keys()) == last(&mut named.keys())
}

fn members(manifest: &Manifest) -> BTreeMap<Key, ShardMembers<'_>> {
    let mut members = BTreeMap::<Key, ShardMembers<'_>>::new();
    let batches = |number| ShardMembers::Batches(Vec::new(), &manifest.retired_batches, number);
    for (&id, namespace) in &manifest.namespaces {
        let place = members.entry((ShardContent::Namespaces, namespace_shard(id)));
        if let ShardMembers::Namespaces(list) = place.or_insert_with(|| ShardMembers::Namespaces(Vec::new()))
        {
            list.push(namespace);
        }
        if !namespace.vectors.is_empty() {
            let place = members.entry((ShardContent::Vectors, namespace_shard(id)));
            if let ShardMembers::Vectors(list) = place.or_insert_with(|| ShardMembers::Vectors(Vec::new())) {
                list.push(namespace);
            }
        }
        if !namespace.deleted.is_empty() || namespace.row_changes != RowChanges::default() {
            let place = members.entry((ShardContent::DeletedRows, namespace_shard(id)));
            if let ShardMembers::DeletedRows(list) =
                place.or_insert_with(|| ShardMembers::DeletedRows(Vec::new()))
            {
                list.push(namespace);
            }
        }
        if !namespace.index_coverage.is_empty() {
            let place = members.entry((ShardContent::IndexCoverage, namespace_shard(id)));
            if let ShardMembers::IndexCoverage(list) =
                place.or_insert_with(|| ShardMembers::IndexCoverage(Vec::new()))
            {
                list.push(namespace);
            }
        }
        if !namespace.vector_fields.is_empty() {
            let place = members.entry((ShardContent::EntryVectors, namespace_shard(id)));
            if let ShardMembers::EntryVectors(list) =
                place.or_insert_with(|| ShardMembers::EntryVectors(Vec::new()))
            {
                list.push(namespace);
            }
        }
    }
    if !manifest.models.is_empty() {
        members.insert((ShardContent::Models, 0), ShardMembers::Models(manifest.models.values().collect()));
    }
    if !manifest.delete_requests.is_empty() {
        members.insert(
            (ShardContent::DeleteRequests, 0),
            ShardMembers::DeleteRequests(manifest.delete_requests.values().collect()),
        );
    }
    if !manifest.indexes.is_empty() {
        members.insert((ShardContent::Indexes, 0), ShardMembers::Indexes(&manifest.indexes));
    }
    if !manifest.settings.is_empty() {
        members.insert(
            (ShardContent::Settings, 0),
            ShardMembers::Settings(manifest.settings.values().collect()),
        );
    }
    for request in manifest.recent_requests.iter() {
        let place =
            members.entry((ShardContent::RecentRequests, request.number >> RECENT_REQUEST_SHARD_BITS));
        if let ShardMembers::RecentRequests(list) =
            place.or_insert_with(|| ShardMembers::RecentRequests(Vec::new()))
        {
            list.push(*request);
        }
    }
    for (id, batch) in &manifest.batches {
        let number = id.0 >> ID_SHARD_BITS;
        if let ShardMembers::Batches(list, ..) =
            members.entry((ShardContent::Batches, number)).or_insert_with(|| batches(number))
        {
            list.push(batch);
        }
    }
    for number in manifest.retired_batches.ranges(ID_SHARD_BITS) {
        members.entry((ShardContent::Batches, number)).or_insert_with(|| batches(number));
    }
    for (id, object) in &manifest.objects {
        let place = members.entry((ShardContent::Objects, id.0 >> OBJECT_SHARD_BITS));
        if let ShardMembers::Objects(list) = place.or_insert_with(|| ShardMembers::Objects(Vec::new())) {
            list.push(object);
        }
    }
    members
}

/// The number of the shard that holds a namespace.
pub(super) fn namespace_shard(id: NamespaceId) -> u64 {
    xxhash_rust::xxh3::xxh3_64(&id.0.to_le_bytes()) % u64::from(NAMESPACE_SHARDS)
}

impl ShardMembers<'_> {
    fn is_same(&self, other: &Self) -> bool {
        match (self, other) {
            (Self::Namespaces(left), Self::Namespaces(right))
            | (Self::Vectors(left), Self::Vectors(right))
            | (Self::DeletedRows(left), Self::DeletedRows(right))
            | (Self::IndexCoverage(left), Self::IndexCoverage(right))
            | (Self::EntryVectors(left), Self::EntryVectors(right)) => {
                left.len() == right.len()
                    && left.iter().zip(right).all(|(left, right)| Arc::ptr_eq(left, right))
            }
            (
                Self::Batches(left, left_retired, left_number),
                Self::Batches(right, right_retired, right_number),
            ) => {
                let same = left.len() == right.len()
                    && left.iter().zip(right).all(|(left, right)| Arc::ptr_eq(left, right));
                same && left_number == right_number
                    && left_retired.is_same_in_range(right_retired, ID_SHARD_BITS, *left_number)
            }
            (Self::Objects(left), Self::Objects(right)) => left == right,
            (Self::RecentRequests(left), Self::RecentRequests(right)) => left == right,
            (Self::Models(left), Self::Models(right)) => left == right,
            (Self::Indexes(left), Self::Indexes(right)) => left == right,
            (Self::DeleteRequests(left), Self::DeleteRequests(right)) => left == right,
            (Self::Settings(left), Self::Settings(right)) => {
                left.len() == right.len()
                    && left.iter().zip(right).all(|(left, right)| Arc::ptr_eq(left, right))
            }
            _ => false,
        }
    }

    fn stored(&self) -> StoredShard {
        match self {
            Self::Namespaces(list) => {
                StoredShard::Namespaces(list.iter().map(|namespace| stored_namespace(namespace)).collect())
            }
            Self::Vectors(list) => {
                let sets = |namespace: &NamespaceManifest| {
                    namespace.vectors.values().map(|set| set.as_ref().clone()).collect()
                };
                StoredShard::Vectors(list.iter().map(|namespace| (namespace.id, sets(namespace))).collect())
            }
            Self::EntryVectors(list) => StoredShard::EntryVectors(
                list.iter().map(|namespace| stored_entry_vectors(namespace)).collect(),
            ),
            Self::DeletedRows(list) => StoredShard::DeletedRows(
                list.iter()
                    .map(|namespace| (namespace.id, namespace.deleted.clone(), namespace.row_changes.clone()))
                    .collect(),
            ),
            Self::DeleteRequests(list) => {
                StoredShard::DeleteRequests(list.iter().map(|request| request.as_ref().clone()).collect())
            }
            Self::RecentRequests(list) => StoredShard::RecentRequests(list.clone()),
            Self::Indexes(catalog) => {
                StoredShard::Indexes(catalog.iter().map(|index| index.as_ref().clone()).collect())
            }
            Self::IndexCoverage(list) => {
                let of = |namespace: &NamespaceManifest| {
                    namespace
                        .index_coverage
                        .iter()
                        .map(|(id, coverage)| (*id, coverage.as_ref().clone()))
                        .collect()
                };
                StoredShard::IndexCoverage(
                    list.iter().map(|namespace| (namespace.id, of(namespace))).collect(),
                )
            }
            Self::Models(list) => {
                StoredShard::Models(list.iter().map(|model| model.as_ref().clone()).collect())
            }
            Self::Settings(list) => {
                StoredShard::Settings(list.iter().map(|setting| setting.as_ref().clone()).collect())
            }
            Self::Batches(live, retired, number) => {
                let retired = stored_retired(retired.in_range(ID_SHARD_BITS, *number));
                StoredShard::Batches(live.iter().map(|batch| stored_batch(batch)).collect(), retired)
            }
            Self::Objects(list) => StoredShard::Objects(
                list.iter()
                    .map(|object| StoredObject { record: object.record, retired_at_ms: object.retired_at_ms })
                    .collect(),
            ),
        }
    }
}

fn stored_namespace(namespace: &NamespaceManifest) -> StoredNamespace {
    let chunks = namespace.chunks.iter().map(|(&id, chunk)| StoredChunk {
        id,
        writer: chunk.writer,
        epoch: chunk.epoch,
        state: chunk.state,
        next_offset: chunk.next_offset,
        opened_at_ms: chunk.opened_at_ms,
        body_bytes: chunk.body_bytes,
        slices: chunk.slices.iter().copied().collect(),
    });
    StoredNamespace {
        id: namespace.id,
        name: namespace.name.to_string(),
        created_at_ms: namespace.created_at_ms,
        chunks: chunks.collect(),
        packs: namespace.packs.values().map(|pack| pack.as_ref().clone()).collect(),
        segments: namespace.segments.values().map(|segment| segment.as_ref().clone()).collect(),
        producers: namespace.producers.iter().map(|(key, state)| (key.clone(), *state)).collect(),
    }
}

fn stored_entry_vectors(namespace: &NamespaceManifest) -> StoredEntryVectors {
    StoredEntryVectors {
        namespace: namespace.id,
        fields: namespace.vector_fields.values().map(|field| field.as_ref().clone()).collect(),
        indexes: namespace.vector_indexes.values().map(|index| index.as_ref().clone()).collect(),
    }
}

fn stored_batch(batch: &BatchState) -> StoredBatch {
    StoredBatch { record: batch.record, slices: batch.slices, duplicates: batch.duplicates.to_vec() }
}

fn stored_retired<'a>(retired: impl Iterator<Item = RetiredBatch<'a>>) -> StoredRetired {
    let mut stored = StoredRetired::default();
    let (mut id_before, mut at_before) = (0, 0);
    for batch in retired {
        stored.ids.push(batch.id.0 - id_before);
        stored.epochs.push(batch.epoch);
        stored.at_ms.push(batch.at_ms.wrapping_sub(at_before));
        stored.footer_crcs.push(batch.footer_crc32c);
        if !batch.duplicates.is_empty() {
            stored.duplicates.push((batch.id, batch.duplicates.to_vec()));
        }
        (id_before, at_before) = (batch.id.0, batch.at_ms);
    }
    stored
}

fn epochs(manifest: &Manifest) -> Vec<StoredEpoch> {
    let blocks = |ids: &IdBlocks| ids.iter().collect();
    let stored = manifest.epochs.iter().map(|(&epoch, record)| StoredEpoch {
        epoch,
        owner: record.owner.clone(),
        registered_at_ms: record.registered_at_ms,
        chunk_ids: blocks(&record.chunk_ids),
        ids: blocks(&record.ids),
    });
    stored.collect()
}
