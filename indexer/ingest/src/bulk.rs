//! Bulk imports of log shards. Their rows get chunks of their own, which a flush writes as packs and commits
//! sealed, so that the vectors are not first stored in a batch and read back.

use super::append::{ClientBatch, PendingSlice};
use siltstone_core::entry::SHARD_URI_ATTRIBUTE;
use siltstone_core::{Epoch, NamespaceId, ObjectId, PackId, SegmentId};
use siltstone_format::command::{ChunkEnd, CommitSeal, NamespaceSeal};
use siltstone_format::container::{ObjectKind, ObjectWriter};
use siltstone_format::manifest::{Manifest, ObjectRecord, PackChunk, ProducerKey, StorageVersion};
use siltstone_runtime::sealing::{BuiltUnit, ChunkSlices, SealingError, build_unit};
use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;

/// Smaller batches would leave many small chunks.
const BULK_ENTRIES_MIN: usize = 256;

/// With long vectors, a full request has fewer entries.
const BULK_VECTOR_BYTES_MIN: usize = 512 << 10;

/// The number of concurrent imports that are remembered.
const IMPORTS_MAX: usize = 64;

/// Recognizes the batches of bulk imports.
#[derive(Default)]
pub(crate) struct BulkDetector {
    /// The sources of recent large batches. The final batch of one may be small, and would otherwise stay
    /// unsealed for a day.
    recent: VecDeque<(NamespaceId, ProducerKey)>,
}

impl BulkDetector {
    pub(crate) fn is_bulk(&mut self, manifest: &Manifest, batch: &ClientBatch) -> bool {
        let of_producer = batch.key.as_ref().filter(|key| key.digest().is_none());
        let Some(key) = of_producer.filter(|_| manifest.storage_version() >= StorageVersion::V2) else {
            return false;
        };
        if !batch
            .entries
            .iter()
            .all(|admitted| admitted.entry.attributes.iter().any(|(name, _)| name == SHARD_URI_ATTRIBUTE))
        {
            return false;
        }
        let source = (
            batch.namespace,
            ProducerKey { principal: key.principal.clone(), producer: key.producer.clone() },
        );
        // A duplicate would fail the whole commit.
        let state =
            manifest.namespace(batch.namespace).and_then(|namespace| namespace.producers.get(&source.1));
        if state.is_some_and(|state| state.is_duplicate(key.sequence)) {
            return false;
        }
        let is_known = self
            .recent
            .iter()
            .position(|other| *other == source)
            .and_then(|at| self.recent.remove(at))
            .is_some();
        let vectors = batch.entries.iter().flat_map(|admitted| &admitted.entry.vectors);
        let is_large = batch.entries.len() >= BULK_ENTRIES_MIN
            || vectors.map(|vector| size_of_val(vector.values.as_slice())).sum::<usize>()
                >= BULK_VECTOR_BYTES_MIN;
        if is_large {
            self.recent.push_front(source);
            self.recent.truncate(IMPORTS_MAX);
        }
        is_large || is_known
    }
}

/// The whole chunks of a flush, by namespace.
pub(crate) struct BulkChunks(BTreeMap<NamespaceId, Vec<ChunkSlices>>);

impl BulkChunks {
    /// `slices` must be sorted by chunk and offset.
    pub(crate) fn new(slices: Vec<PendingSlice>) -> Self {
        let mut namespaces = BTreeMap::<_, Vec<ChunkSlices>>::new();
        for PendingSlice { chunk, first_offset, rows, body_bytes, .. } in slices {
            let (chunks, count) = (namespaces.entry(rows.namespace).or_default(), rows.len() as u16);
            let (timestamp_min_ns, timestamp_max_ns) = rows.time_range_ns().unwrap_or_default();
            let (own, slice) = (
                PackChunk {
                    chunk,
                    rows: count,
                    end_offset: count,
                    timestamp_min_ns,
                    timestamp_max_ns,
                    body_bytes,
                },
                Arc::new(rows),
            );
            match chunks.last_mut().filter(|(last, _)| last.chunk == chunk) {
                None => chunks.push((own, vec![(first_offset, slice)])),
                Some((last, slices)) => {
                    (last.rows, last.end_offset, last.body_bytes) =
                        (last.rows + count, last.end_offset + count, last.body_bytes + body_bytes);
                    last.timestamp_min_ns = last.timestamp_min_ns.min(timestamp_min_ns);
                    last.timestamp_max_ns = last.timestamp_max_ns.max(timestamp_max_ns);
                    slices.push((first_offset, slice));
                }
            }
        }
        Self(namespaces)
    }

    /// The ids of the object, and of a pack and a segment for each namespace.
    pub(crate) fn ids_needed(&self) -> u32 {
        1 + 2 * self.0.len() as u32
    }

    /// Builds the object and the seal that references it.
    pub(crate) fn build(
        self,
        epoch: Epoch,
        first_id: u64,
        version: StorageVersion,
    ) -> Result<(Vec<u8>, CommitSeal), SealingError> {
        let (id, mut writer, mut parts) =
            (ObjectId(first_id), ObjectWriter::new(ObjectKind::Object), Vec::new());
        for ((namespace, chunks), next_id) in self.0.into_iter().zip((first_id + 1..).step_by(2)) {
            let inputs = chunks
                .iter()
                .map(|(chunk, _)| ChunkEnd { chunk: chunk.chunk, end_offset: chunk.end_offset })
                .collect();
            let built = build_unit(
                (namespace, version),
                chunks,
                id,
                PackId(next_id),
                SegmentId(next_id + 1),
                &mut |_, _, _| {},
            )?;
            let (packs, segments) = BuiltUnit::place(vec![built], &mut writer);
            parts.push(NamespaceSeal { namespace, inputs, packs, segments });
        }
        let finished = writer.finish();
        let object =
            ObjectRecord { id, epoch, len_bytes: finished.bytes.len() as u64, footer: finished.footer };
        Ok((finished.bytes, CommitSeal { epoch, object, parts }))
    }
}

#[cfg(test)]
#[path = "bulk_test.rs"]
mod tests;
