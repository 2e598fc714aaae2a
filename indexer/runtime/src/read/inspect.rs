//! Verifies every referenced part of one batch or object, by reading it from the object store.
//!
//! Only a missing object, a truncated one or a failed checksum counts as damage. Any other failure is an
//! error, because the entries may be intact.

use super::packs::entry_of;
use super::{PackedChunk, ReadError, ReadSize, Readers};
use crate::keys;
use crate::memory::{MemoryPool, MemoryUse};
use futures::{StreamExt, stream};
use siltstone_core::bitmap::Block;
use siltstone_core::{BatchId, ChunkId, NamespaceId, ObjectId};
use siltstone_format::batch::decode_slice;
use siltstone_format::manifest::{
    DeletedRows, Manifest, NamespaceManifest, PackChunk, PackRecord, SegmentRecord, SliceRef,
};
use siltstone_metadata_client::{MetadataClient, MetadataClientExt};
use siltstone_store::ObjectKey;
use siltstone_store::paths::ObjectPath;
use std::collections::BTreeMap;
use std::sync::Arc;

/// The number of a pack's chunks that are read concurrently.
const CHUNK_READS_MAX: usize = 4;

/// A batch or object that a manifest references.
#[derive(Clone, Copy)]
pub enum ReferencedObject {
    Batch(BatchId),
    Object(ObjectId),
}

impl ReferencedObject {
    /// Returns `None` if the manifest references nothing with exactly this key.
    #[must_use]
    pub fn find(manifest: &Manifest, key: &ObjectKey) -> Option<Self> {
        let (found, own_key) = match ObjectPath::parse(key).ok()? {
            ObjectPath::Batch { batch, .. } => {
                let epoch = manifest.batches.get(&batch)?.record.epoch;
                (Self::Batch(batch), keys::of_batch(manifest, epoch, batch))
            }
            ObjectPath::Object { object, .. } => {
                let epoch = manifest.objects.get(&object).filter(|state| state.parts > 0)?.record.epoch;
                (Self::Object(object), keys::of_object(manifest, epoch, object))
            }
            _ => return None,
        };
        (own_key == *key).then_some(found)
    }

    /// Whether it holds entries of a namespace, and not only data that is derived from them.
    #[must_use]
    pub fn has_entries_of(self, namespace: &NamespaceManifest) -> bool {
        match self {
            Self::Batch(batch) => slices_in(namespace, batch).next().is_some(),
            Self::Object(object) => namespace.packs.values().any(|pack| pack.object == object),
        }
    }
}

fn slices_in(namespace: &NamespaceManifest, batch: BatchId) -> impl Iterator<Item = (ChunkId, SliceRef)> {
    let slices =
        namespace.chunks.iter().flat_map(|(id, chunk)| chunk.slices.iter().map(move |slice| (*id, *slice)));
    slices.filter(move |(_, slice)| slice.batch == batch)
}

/// The result of an inspection.
#[derive(Default)]
pub struct ObjectDamage {
    /// The first error.
    pub cause: Option<String>,
    /// Empty if the object is intact.
    pub namespaces: BTreeMap<NamespaceId, NamespaceDamage>,
}

/// The damaged parts of one namespace in an object.
#[derive(Default)]
pub struct NamespaceDamage {
    /// The ids of packs, segments and vector sets. A segment also stands for those of its named indexes.
    pub parts: Vec<u64>,
    /// The first offsets of the unreadable slices of each unsealed chunk.
    pub slices: BTreeMap<ChunkId, Vec<u16>>,
    /// The rows of the unreadable sealed chunks, except for those that are already deleted.
    pub sealed_rows: DeletedRows,
    /// The number of entries in both that are not deleted.
    pub entries: u64,
}

impl NamespaceDamage {
    /// Whether any of the damage cannot be repaired by a rebuild or a purge.
    #[must_use]
    pub fn has_lost_rows(&self) -> bool {
        !self.slices.is_empty() || !self.sealed_rows.is_empty()
    }

    fn add_chunk(&mut self, namespace: &NamespaceManifest, chunk: ChunkId, offsets: &Block) {
        let visible = namespace.deleted.subtract_from(chunk, offsets);
        self.entries += u64::from(visible.count());
        self.sealed_rows.insert(chunk, &visible);
    }
}

impl ObjectDamage {
    /// Records an error that indicates damage, and returns any other.
    fn add(&mut self, namespace: NamespaceId, error: ReadError) -> Result<&mut NamespaceDamage, ReadError> {
        if !error.is_damage() {
            return Err(error);
        }
        self.cause.get_or_insert_with(|| error.to_string());
        Ok(self.namespaces.entry(namespace).or_default())
    }
}

/// Only a pack's footer records which offsets of a chunk are burned. Without it, this returns as many offsets
/// as the chunk has visible rows, so that counts stay exact (CT-1).
fn assumed_offsets(namespace: &NamespaceManifest, chunk: &PackChunk) -> Block {
    let deleted = namespace.deleted.of_chunk(chunk.chunk).map_or(0, Block::count);
    let unmarked = namespace.deleted.subtract_from(chunk.chunk, &(0..chunk.end_offset).collect());
    let possible = namespace.row_changes.purged.subtract_from(chunk.chunk, &unmarked);
    possible.iter().take(u32::from(chunk.rows).saturating_sub(deleted) as usize).collect()
}

impl Readers {
    /// Inspects an object, unless the manifest does not reference it.
    pub async fn inspect(
        &self,
        metadata: &dyn MetadataClient,
        memory: &Arc<MemoryPool>,
        manifest: &Manifest,
        key: &ObjectKey,
    ) -> Result<ObjectDamage, ReadError> {
        let mut damage = ObjectDamage::default();
        let Some(found) = ReferencedObject::find(manifest, key) else { return Ok(damage) };
        for namespace in manifest.namespaces.values() {
            match found {
                ReferencedObject::Batch(batch) => {
                    self.inspect_slices(namespace, batch, key, &mut damage).await?;
                }
                ReferencedObject::Object(object) => {
                    let packs = Vec::from_iter(namespace.packs.values().filter(|pack| pack.object == object));
                    for pack in packs {
                        self.inspect_pack(manifest, namespace, pack, &mut damage).await?;
                    }
                    self.inspect_derived(memory, manifest, namespace, object, &mut damage).await?;
                }
            }
        }
        // An object that was replaced and collected in the meantime is missing too.
        if damage.cause.is_some()
            && ReferencedObject::find(&metadata.linearizable_manifest().await?, key).is_none()
        {
            return Ok(ObjectDamage::default());
        }
        Ok(damage)
    }

    async fn inspect_slices(
        &self,
        namespace: &NamespaceManifest,
        batch: BatchId,
        key: &ObjectKey,
        damage: &mut ObjectDamage,
    ) -> Result<(), ReadError> {
        // Rows that are in memory are not lost, because sealing stores them again.
        let slices =
            Vec::from_iter(slices_in(namespace, batch).filter(|(_, slice)| !self.live.contains(slice)));
        for (chunk, slice) in slices {
            let what = || format!("a slice of batch {batch}");
            let range = slice.range.range();
            let bytes = self.packs.read(key, range, what, range, ReadSize::Uncached).await;
            let rows = bytes
                .and_then(|bytes| decode_slice(&bytes, &slice.range).map_err(self.packs.corrupt(key, what)));
            if let Err(error) = rows {
                let offsets = (slice.first_offset..slice.first_offset + slice.rows).collect();
                let own = damage.add(namespace.id, error)?;
                own.entries += u64::from(namespace.deleted.subtract_from(chunk, &offsets).count());
                own.slices.entry(chunk).or_default().push(slice.first_offset);
            }
        }
        Ok(())
    }

    async fn inspect_pack(
        &self,
        manifest: &Manifest,
        namespace: &NamespaceManifest,
        pack: &PackRecord,
        damage: &mut ObjectDamage,
    ) -> Result<(), ReadError> {
        let opened = match self.packs.read_pack(manifest, pack, ReadSize::Uncached).await {
            Ok((opened, _)) => opened,
            Err(error) => {
                let own = damage.add(namespace.id, error)?;
                own.parts.push(pack.id.0);
                for chunk in pack.chunks.iter() {
                    own.add_chunk(namespace, chunk.chunk, &assumed_offsets(namespace, &chunk));
                }
                return Ok(());
            }
        };
        let opened = &opened;
        let reads = Vec::from_iter(pack.chunks.iter().map(|PackChunk { chunk, .. }| async move {
            let at = PackedChunk { namespace: namespace.id, pack, chunk };
            self.packs.read_to_copy(opened, at, ReadSize::Uncached).await.err().map(|error| (chunk, error))
        }));
        let failures: Vec<_> = stream::iter(reads).buffered(CHUNK_READS_MAX).collect().await;
        for (chunk, error) in failures.into_iter().flatten() {
            let own = damage.add(namespace.id, error)?;
            own.parts.push(pack.id.0);
            let offsets = entry_of(opened, chunk)?.offsets().map(|offset| offset as u16).collect();
            own.add_chunk(namespace, chunk, &offsets);
        }
        Ok(())
    }

    async fn inspect_derived(
        &self,
        memory: &Arc<MemoryPool>,
        manifest: &Manifest,
        namespace: &NamespaceManifest,
        object: ObjectId,
        damage: &mut ObjectDamage,
    ) -> Result<(), ReadError> {
        let mut segments: Vec<(u64, &SegmentRecord)> =
            namespace.segments.values().map(|segment| (segment.id.0, &**segment)).collect();
        for (id, coverage) in &namespace.index_coverage {
            segments.extend(coverage.segments.iter().map(|built| (id.0, &built.segment)));
        }
        segments.retain(|(_, segment)| segment.object == object);
        for (id, segment) in segments {
            let _memory = memory.reserve(MemoryUse::Jobs, segment.range.len.into()).await;
            if let Err(error) = self.segments.open_once(manifest, namespace.id, segment).await {
                damage.add(namespace.id, error)?.parts.push(id);
            }
        }
        let sets = Vec::from_iter(namespace.vectors.values().filter(|set| set.object == object));
        for set in sets {
            let _memory = memory.reserve(MemoryUse::Jobs, set.range.len.into()).await;
            if let Err(error) = self.vector_sets.read_from(&*self.packs.reader.store, manifest, set).await {
                damage.add(namespace.id, error)?.parts.push(set.id.0);
            }
        }
        Ok(())
    }
}
