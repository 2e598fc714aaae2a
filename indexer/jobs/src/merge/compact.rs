//! Plans the compaction of objects. Pure functions.
//!
//! An object holds the packs and segments of many namespaces and is deleted only when all of them have been replaced. Once enough bytes are
//! garbage, the remaining parts of the emptiest objects are moved, and those of one namespace are merged on the way.

use super::{MergeConfig, MergePlan};
use rustc_hash::{FxHashMap, FxHashSet};
use siltstone_core::{NamespaceId, ObjectId};
use siltstone_format::manifest::Manifest;
use std::collections::BTreeMap;

/// Compaction starts when more than 1/N of the stored bytes are garbage, and considers objects in which more than that share is.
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

/// Returns the merges that empty the objects with the most garbage. Each namespace may have several.
pub(super) fn plan_compaction(
    manifest: &Manifest,
    config: &MergeConfig,
    is_assigned: &dyn Fn(NamespaceId) -> bool,
) -> BTreeMap<NamespaceId, Vec<MergePlan>> {
    let (objects, mut plans) = (choose_objects(manifest, config, is_assigned), BTreeMap::new());
    let fan_in = config.fan_in.max(2) as u64;
    for namespace in manifest.namespaces.values().filter(|namespace| !objects.is_empty() && is_assigned(namespace.id)) {
        let mut packs: Vec<_> = namespace.packs.values().filter(|pack| objects.contains(&pack.object)).cloned().collect();
        let mut segments: Vec<_> = namespace.segments.values().filter(|segment| objects.contains(&segment.object)).cloned().collect();
        packs.sort_by_key(|pack| pack.chunks.iter().next().map(|chunk| chunk.chunk));
        segments.sort_by_key(|segment| (segment.definition_version, segment.chunks.iter().next()));
        let packs = runs(packs, |pack| (0, pack.range.len), config.pack_bytes_max.saturating_mul(fan_in));
        let segments = runs(segments, |segment| (segment.definition_version, segment.range.len), config.segment_bytes_max.min(config.pack_bytes_max));
        let packs = packs.into_iter().map(|packs| MergePlan { packs, segments: Vec::new() });
        let own: Vec<_> = packs.chain(segments.into_iter().map(|segments| MergePlan { segments, packs: Vec::new() })).collect();
        plans.extend((!own.is_empty()).then_some((namespace.id, own)));
    }
    plans
}

/// Divides items into runs that have one version and, unless they have one item, at most `bytes_max` bytes.
fn runs<T>(items: Vec<T>, version_and_bytes: impl Fn(&T) -> (u32, u32), bytes_max: u64) -> Vec<Vec<T>> {
    let (mut runs, mut last) = (Vec::<Vec<T>>::new(), (0, 0));
    for item in items {
        let (version, bytes) = version_and_bytes(&item);
        match runs.last_mut().filter(|_| last.0 == version && last.1 + u64::from(bytes) <= bytes_max) {
            Some(run) => run.push(item),
            None => {
                runs.push(vec![item]);
                last = (version, 0);
            }
        }
        last.1 += u64::from(bytes);
    }
    runs
}

fn choose_objects(manifest: &Manifest, config: &MergeConfig, is_assigned: &dyn Fn(NamespaceId) -> bool) -> FxHashSet<ObjectId> {
    let mut usage = FxHashMap::<ObjectId, ObjectUsage>::default();
    for namespace in manifest.namespaces.values() {
        let (packs, is_own) = (namespace.packs.values().map(|pack| (pack.object, pack.range.len)), is_assigned(namespace.id));
        for (object, bytes) in packs.chain(namespace.segments.values().map(|segment| (segment.object, segment.range.len))) {
            let usage = usage.entry(object).or_default();
            usage.live_bytes += u64::from(bytes) + PART_OVERHEAD_BYTES;
            if is_own {
                usage.own = (usage.own.0 + u64::from(bytes), usage.own.1 + 1);
            }
        }
    }
    let sized = usage.into_iter().filter_map(|(id, usage)| Some((id, manifest.objects.get(&id)?.record.len_bytes, usage)));
    let mut objects: Vec<_> =
        sized.map(|(id, bytes, usage)| (id, bytes, bytes.saturating_sub(usage.live_bytes + OBJECT_OVERHEAD_BYTES), usage.own)).collect();
    let (stored, garbage) = objects.iter().fold((0, 0), |sums, (_, bytes, garbage, _)| (sums.0 + bytes, sums.1 + garbage));
    if garbage < config.garbage_bytes_min.max(stored / GARBAGE_SHARE) {
        return FxHashSet::default();
    }
    objects.retain(|(_, bytes, garbage, (_, parts))| *parts > 0 && garbage * GARBAGE_SHARE > *bytes);
    objects.sort_unstable_by_key(|(id, bytes, garbage, _)| ((bytes - garbage) * 1024 / bytes, *id));
    // The output is in memory until it is uploaded, like that of the largest merge of packs.
    let (mut bytes, mut parts, bytes_max) = (0, 0, config.pack_bytes_max.saturating_mul(config.fan_in as u64));
    let fits = |(_, _, _, own): &(_, _, _, (u64, usize))| {
        let is_first = parts == 0;
        (bytes, parts) = (bytes + own.0, parts + own.1);
        is_first || (bytes <= bytes_max && parts <= PARTS_MAX)
    };
    objects.into_iter().take_while(fits).map(|(id, ..)| id).collect()
}
