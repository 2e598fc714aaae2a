//! Plans the compaction of objects. Pure functions.
//!
//! An object holds the packs and segments of many namespaces and is deleted only when all of them have been
//! replaced. Once enough bytes are garbage, the remaining parts of the emptiest objects are moved, and those
//! of one namespace are merged on the way.

use super::{MergeConfig, MergePlan};
use crate::rewrite::runs;
use rustc_hash::{FxHashMap, FxHashSet};
use siltstone_core::{NamespaceId, ObjectId, SharedSort};
use siltstone_format::manifest::Manifest;
use siltstone_runtime::sealing::definition_version;
use std::collections::BTreeMap;

/// Compaction starts when more than 1/N of the stored bytes are garbage, and considers objects in which more
/// than that share is.
const GARBAGE_SHARE: u64 = 24;

/// The header and footer of an object, and the footer's entry for each part, are not garbage.
const OBJECT_OVERHEAD_BYTES: u64 = 64;
const PART_OVERHEAD_BYTES: u64 = 10;

/// The maximum number of parts per compaction, which keeps the command small.
const PARTS_MAX: usize = 4096;

#[derive(Default)]
struct ObjectUsage {
    live_bytes: u64,
    /// The bytes and the number of the parts in assigned namespaces.
    own: (u64, usize),
}

/// Returns the merges that empty the objects with the most garbage. Each namespace may have several. An
/// object stays if `is_usable` rejects the id of one of its parts.
pub(super) fn plan_compaction(
    manifest: &Manifest,
    config: &MergeConfig,
    is_assigned: &dyn Fn(NamespaceId) -> bool,
    is_usable: &dyn Fn(u64) -> bool,
) -> BTreeMap<NamespaceId, Vec<MergePlan>> {
    let (objects, mut plans) = (choose_objects(manifest, config, is_assigned, is_usable), BTreeMap::new());
    let fan_in = config.fan_in.max(2) as u64;
    for namespace in
        manifest.namespaces.values().filter(|namespace| !objects.is_empty() && is_assigned(namespace.id))
    {
        let mut packs: Vec<_> =
            namespace.packs.values().filter(|pack| objects.contains(&pack.object)).cloned().collect();
        let mut segments: Vec<_> = namespace
            .segments
            .values()
            .filter(|segment| objects.contains(&segment.object))
            .cloned()
            .collect();
        packs.shared_sort_by_key(|pack| pack.chunks.iter().next().map(|chunk| chunk.chunk));
        segments.shared_sort_by_key(|segment| segment.chunks.iter().next());
        let packs = runs(packs, |pack| pack.range.len.into(), config.pack_bytes_max.saturating_mul(fan_in));
        let segments = runs(
            segments,
            |segment| segment.range.len.into(),
            config.segment_bytes_max.min(config.pack_bytes_max),
        );
        let packs = packs.into_iter().map(|packs| MergePlan { packs, segments: Vec::new() });
        let own: Vec<_> = packs
            .chain(segments.into_iter().map(|segments| MergePlan { segments, packs: Vec::new() }))
            .collect();
        plans.extend((!own.is_empty()).then_some((namespace.id, own)));
    }
    plans
}

fn choose_objects(
    manifest: &Manifest,
    config: &MergeConfig,
    is_assigned: &dyn Fn(NamespaceId) -> bool,
    is_usable: &dyn Fn(u64) -> bool,
) -> FxHashSet<ObjectId> {
    let mut usage = FxHashMap::<ObjectId, ObjectUsage>::default();
    for namespace in manifest.namespaces.values() {
        let (packs, is_own) =
            (namespace.packs.values().map(|pack| (pack.object, pack.range.len)), is_assigned(namespace.id));
        for (object, bytes) in
            packs.chain(namespace.segments.values().map(|segment| (segment.object, segment.range.len)))
        {
            let usage = usage.entry(object).or_default();
            usage.live_bytes += u64::from(bytes) + PART_OVERHEAD_BYTES;
            if is_own {
                usage.own = (usage.own.0 + u64::from(bytes), usage.own.1 + 1);
            }
        }
    }
    // The rebuilder replaces segments of other versions, and one commit cannot mix versions.
    let (version, segments) = (
        definition_version(manifest.storage_version()),
        manifest.namespaces.values().flat_map(|namespace| namespace.segments.values()),
    );
    segments
        .filter(|segment| segment.definition_version != version || !is_usable(segment.id.0))
        .for_each(|segment| _ = usage.remove(&segment.object));
    let packs = manifest.namespaces.values().flat_map(|namespace| namespace.packs.values());
    packs.filter(|pack| !is_usable(pack.id.0)).for_each(|pack| _ = usage.remove(&pack.object));
    let sized = usage
        .into_iter()
        .filter_map(|(id, usage)| Some((id, manifest.objects.get(&id)?.record.len_bytes, usage)));
    let mut objects: Vec<_> = sized
        .map(|(id, bytes, usage)| {
            (id, bytes, bytes.saturating_sub(usage.live_bytes + OBJECT_OVERHEAD_BYTES), usage.own)
        })
        .collect();
    let (stored, garbage) =
        objects.iter().fold((0, 0), |sums, (_, bytes, garbage, _)| (sums.0 + bytes, sums.1 + garbage));
    if garbage < config.garbage_bytes_min.max(stored / GARBAGE_SHARE) {
        return FxHashSet::default();
    }
    objects.retain(|(_, bytes, garbage, (_, parts))| *parts > 0 && garbage * GARBAGE_SHARE > *bytes);
    objects.shared_sort_by_key(|(id, bytes, garbage, _)| ((bytes - garbage) * 1024 / bytes, *id));
    // The output is in memory until it is uploaded, like that of the largest merge of packs.
    let (mut bytes, mut parts, bytes_max) =
        (0, 0, config.pack_bytes_max.saturating_mul(config.fan_in as u64));
    let fits = |(_, _, _, own): &(_, _, _, (u64, usize))| {
        let is_first = parts == 0;
        (bytes, parts) = (bytes + own.0, parts + own.1);
        is_first || (bytes <= bytes_max && parts <= PARTS_MAX)
    };
    objects.into_iter().take_while(fits).map(|(id, ..)| id).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use siltstone_core::{ChunkId, Epoch, SegmentId};
    use siltstone_format::manifest::{
        ByteRange, CheckedRange, ChunkList, NamespaceManifest, ObjectRecord, ObjectState, SegmentRecord,
        StorageVersion,
    };

    const CURRENT: u32 = definition_version(StorageVersion::V1);

    /// Returns the planned runs for segments given as (object, bytes, version). Every object has a million
    /// bytes.
    fn planned(segments: &[(u64, u32, u32)]) -> Vec<Vec<u64>> {
        let (mut manifest, mut namespace) =
            (Manifest::default(), NamespaceManifest::new(NamespaceId(1), "shop".into(), 0));
        for (number, &(object, len, definition_version)) in (0..).zip(segments) {
            let (id, object, chunks) =
                (SegmentId(number), ObjectId(object), ChunkList::new(&[ChunkId(number)]).unwrap());
            let (range, footer) = (ByteRange { offset: 0, len }, CheckedRange::default());
            namespace.segments.insert_mut(
                id,
                SegmentRecord { id, object, range, footer, definition_version, rows: 1, chunks }.into(),
            );
            let record = ObjectRecord { id: object, epoch: Epoch(1), len_bytes: 1_000_000, footer };
            manifest.objects.insert_mut(object, ObjectState { record, parts: 1, retired_at_ms: None });
        }
        manifest.namespaces.insert_mut(namespace.id, namespace.into());
        let plans = plan_compaction(
            &manifest,
            &MergeConfig { segment_bytes_max: 300_000, ..MergeConfig::default() },
            &|_| true,
            &|_| true,
        );
        plans
            .values()
            .flatten()
            .map(|plan| plan.segments.iter().map(|segment| segment.id.0).collect())
            .collect()
    }

    #[test]
    fn parts_of_mostly_replaced_objects_are_moved_in_bounded_runs() {
        let segments =
            [(1, 100_000, CURRENT), (2, 990_000, CURRENT), (3, 150_000, CURRENT), (3, 100_000, CURRENT)];
        assert_eq!(planned(&segments), [vec![0, 2], vec![3]]);
        assert!(planned(&[(1, 900_000, CURRENT)]).is_empty(), "too little garbage");
    }

    #[test]
    fn an_object_with_an_outdated_segment_is_left_to_the_rebuilder() {
        assert_eq!(planned(&[(1, 1_000, CURRENT - 1), (1, 1_000, CURRENT), (2, 1_000, CURRENT)]), [[2]]);
    }
}
