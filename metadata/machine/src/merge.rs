//! Merging and repacking replace the structures and locations of chunks by compare-and-swap. Row addresses
//! never change (RA-1).

use super::draft::invalid;
use super::parts;
use siltstone_core::{ChunkId, ObjectId, SharedSort};
use siltstone_format::{
    command::{CommitMerge, NamespaceMerge, Rejection, Reply},
    manifest::{Manifest, ManifestTotals, NamespaceManifest, PackChunk, PackRecord, SegmentRecord},
};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

pub(super) fn commit(draft: &mut Manifest, commit: &CommitMerge) -> Result<Reply, Rejection> {
    parts::commit(
        draft,
        commit.epoch,
        &commit.object,
        &commit.parts,
        |part| part.namespace,
        |part, owner, namespace, released| {
            for pack in &part.packs_out {
                parts::take_pack(owner, &commit.object, pack)?;
            }
            for segment in &part.segments_out {
                parts::take_segment(owner, &commit.object, segment)?;
            }
            replace_packs(namespace, part, &mut released.objects)?;
            replace_segments(namespace, part, &mut released.objects)?;
            Ok(part.packs_out.len() + part.segments_out.len())
        },
    )
}

fn replace_packs(
    namespace: &mut NamespaceManifest,
    part: &NamespaceMerge,
    released: &mut Vec<ObjectId>,
) -> Result<(), Rejection> {
    let mut gone = Vec::<Arc<PackRecord>>::new();
    for &id in &part.packs_in {
        gone.push(namespace.packs.get(&id).cloned().ok_or(Rejection::PackConflict { pack: id })?);
        namespace.packs.remove_mut(&id);
    }
    let sorted = |chunks: &mut dyn Iterator<Item = PackChunk>| {
        let mut chunks: Vec<_> = chunks.collect();
        chunks.shared_sort_by_key(|chunk| chunk.chunk);
        chunks
    };
    let before = sorted(&mut gone.iter().flat_map(|pack| pack.chunks.iter()));
    let after = sorted(&mut part.packs_out.iter().flat_map(|pack| pack.chunks.iter()));
    if before != after {
        return Err(invalid(
            "AK-1, AK-2: the new packs must contain exactly the chunks of the replaced ones",
        ));
    }
    for pack in gone {
        namespace.totals.subtract(&ManifestTotals::of_pack(&pack));
        released.push(pack.object);
    }
    for pack in &part.packs_out {
        namespace.totals.add_pack(pack);
        namespace.packs.insert_mut(pack.id, Arc::new(pack.clone()));
    }
    Ok(())
}

fn replace_segments(
    namespace: &mut NamespaceManifest,
    part: &NamespaceMerge,
    released: &mut Vec<ObjectId>,
) -> Result<(), Rejection> {
    let gone = part
        .segments_in
        .iter()
        .map(|id| parts::remove_segment(namespace, *id, released))
        .collect::<Result<Vec<_>, _>>()?;
    check_cover(namespace, part, &gone)?;
    for segment in &part.segments_out {
        namespace.totals.add_segment(segment);
        namespace.segments.insert_mut(segment.id, Arc::new(segment.clone()));
    }
    Ok(())
}

/// Checks that every covered chunk stays covered, that none is covered twice, and that each segment's row
/// count matches its chunks. `namespace` already has the input segments removed and the packs replaced.
fn check_cover(
    namespace: &NamespaceManifest,
    part: &NamespaceMerge,
    gone: &[Arc<SegmentRecord>],
) -> Result<(), Rejection> {
    if gone.is_empty() && part.segments_out.is_empty() {
        return Ok(());
    }
    let Some(version) = part.segments_out.first().map(|segment| segment.definition_version) else {
        return Err(invalid("removed segments must be replaced by at least one segment"));
    };
    if part.segments_out.iter().any(|segment| segment.definition_version != version)
        || gone.iter().any(|segment| segment.definition_version > version)
    {
        return Err(invalid(
            "the new segments must share one definition version, no older than that of the replaced ones",
        ));
    }
    let mut after = BTreeSet::new();
    for chunk in part.segments_out.iter().flat_map(|segment| segment.chunks.iter()) {
        if !after.insert(chunk) {
            return Err(Rejection::CoverConflict { chunk });
        }
    }
    let before: BTreeSet<ChunkId> = gone.iter().flat_map(|segment| segment.chunks.iter()).collect();
    if !before.is_subset(&after) {
        return Err(invalid("the new segments must cover every chunk of the replaced ones"));
    }
    // A plain merge skips the rest of the namespace: its chunks were checked when the input segments were
    // committed.
    let is_plain =
        before.len() == after.len() && gone.iter().all(|segment| segment.definition_version == version);
    if is_plain {
        let rows = |segments: &mut dyn Iterator<Item = u64>| segments.fold(0_u64, u64::wrapping_add);
        let rows_before = rows(&mut gone.iter().map(|segment| segment.rows));
        let rows_after = rows(&mut part.segments_out.iter().map(|segment| segment.rows));
        return if rows_before == rows_after {
            Ok(())
        } else {
            Err(invalid("a merge must preserve the number of rows"))
        };
    }
    check_new_cover(namespace, part, version, &after)
}

fn check_new_cover(
    namespace: &NamespaceManifest,
    part: &NamespaceMerge,
    version: u32,
    after: &BTreeSet<ChunkId>,
) -> Result<(), Rejection> {
    let stays = namespace.segments.values().filter(|segment| segment.definition_version >= version);
    if let Some(chunk) = stays.flat_map(|segment| segment.chunks.iter()).find(|chunk| after.contains(chunk)) {
        return Err(Rejection::CoverConflict { chunk });
    }
    let sealed: BTreeMap<ChunkId, u64> =
        namespace.sealed_chunks().map(|(_, chunk)| (chunk.chunk, u64::from(chunk.rows))).collect();
    for segment in &part.segments_out {
        let mut rows = 0;
        for chunk in segment.chunks.iter() {
            rows += sealed.get(&chunk).ok_or(Rejection::CoverConflict { chunk })?;
        }
        if rows != segment.rows {
            return Err(invalid(format!(
                "segment {} declares {} rows, but its chunks have {rows}",
                segment.id, segment.rows
            )));
        }
    }
    Ok(())
}
