//! Removes unreadable slices from unsealed chunks, so that the remaining rows can be sealed. Their offsets
//! are burned (RA-1).

use super::draft::TouchedNamespaces;
use super::{purge, retire};
use siltstone_core::NamespaceId;
use siltstone_format::command::{LostSlices, Rejection};
use siltstone_format::manifest::{
    ChunkRecord, ChunkState, Manifest, ManifestTotals, SliceRef, StorageVersion,
};
use std::sync::Arc;

/// Returns the number of removed rows that were not deleted before.
pub(super) fn remove(draft: &mut Manifest, id: NamespaceId, lost: &[LostSlices]) -> Result<u64, Rejection> {
    if draft.storage_version < StorageVersion::V4 {
        return Err(Rejection::StorageVersionTooOld);
    }
    let mut touched = TouchedNamespaces::default();
    let namespace = touched.namespace(draft, id)?;
    let visible_before = namespace.visible_rows();
    for LostSlices { chunk, first_offsets, body_bytes } in lost {
        let Some(before) = namespace.chunks.get(chunk).cloned() else { continue };
        let (removed, kept): (Vec<SliceRef>, Vec<SliceRef>) =
            before.slices.iter().partition(|slice| first_offsets.contains(&slice.first_offset));
        if removed.is_empty() {
            continue;
        }
        let after = ChunkRecord {
            rows: kept.iter().map(|slice| slice.rows).sum(),
            timestamp_min_ns: kept.iter().map(|slice| slice.timestamp_min_ns).min().unwrap_or(i64::MAX),
            timestamp_max_ns: kept.iter().map(|slice| slice.timestamp_max_ns).max().unwrap_or(i64::MIN),
            body_bytes: if kept.is_empty() { 0 } else { before.body_bytes.saturating_sub(*body_bytes) },
            slices: kept.into_iter().collect(),
            ..*before
        };
        namespace.totals.subtract(&ManifestTotals::of_chunk(&before));
        if after.rows == 0 && after.state == ChunkState::Closed {
            namespace.chunks.remove_mut(chunk);
            purge::forget_chunks(namespace, &[*chunk].into(), draft.version);
        } else {
            namespace.totals.add_chunk(&after);
            namespace.chunks.insert_mut(*chunk, Arc::new(after));
            // A delete from an earlier view must not mark these offsets once the chunk is sealed (CT-1).
            let offsets = removed
                .iter()
                .flat_map(|slice| slice.first_offset..slice.first_offset + slice.rows)
                .collect();
            namespace.deleted.remove(*chunk, &offsets);
            namespace.row_changes.purged.insert(*chunk, &offsets);
        }
        namespace.row_changes.purged_at = draft.version;
        removed.iter().for_each(|slice| retire::release_batch(draft, slice.batch));
    }
    let rows = visible_before.saturating_sub(namespace.visible_rows());
    touched.put_back(draft);
    Ok(rows)
}
