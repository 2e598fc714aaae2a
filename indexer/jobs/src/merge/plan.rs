//! Plans which segments and packs of a namespace to merge. Pure functions.
//!
//! Merging is size-tiered: inputs of similar size are merged once there are enough of them. Each row is
//! rewritten once per tier, and the number of segments grows logarithmically with the number of rows. That
//! still leaves several small segments in every namespace, which *consolidation* merges at intervals.

use siltstone_core::{NamespaceId, SharedSort};
use siltstone_format::manifest::{NamespaceManifest, PackRecord, SegmentRecord};
use std::collections::BTreeMap;
use std::sync::Arc;

/// Only smaller segments are consolidated.
const SMALL_SEGMENT_BYTES: u64 = 1 << 20;

/// More small segments are a backlog, which the tiers merge.
const CONSOLIDATED_INPUTS_MAX: usize = 32;

/// A segment is not rewritten to absorb less than 1/N of its size.
const REWRITE_RATIO_MAX: u64 = 16;

/// Merge configuration.
#[derive(Clone, Copy, Debug)]
pub struct MergeConfig {
    /// The number of inputs per merge, which is also the size ratio between tiers.
    pub fan_in: usize,
    /// Segments with at least this many rows are not merged.
    pub segment_rows_max: u64,
    /// Segments with at least this many bytes are not merged, because all inputs of a merge are held in
    /// memory.
    pub segment_bytes_max: u64,
    /// Packs with at least this many bytes are not merged. Reading from a 64 MiB object is as cheap as from a
    /// larger one.
    pub pack_bytes_max: u64,
    /// Whether segments of older index versions are rebuilt.
    pub rebuilds: bool,
    /// Partly replaced objects are compacted once their replaced parts total at least this many bytes.
    pub garbage_bytes_min: u64,
}

impl Default for MergeConfig {
    fn default() -> Self {
        Self {
            fan_in: 8,
            segment_rows_max: 16 << 20,
            segment_bytes_max: u64::MAX,
            pack_bytes_max: 16 << 20,
            rebuilds: true,
            garbage_bytes_min: 256 << 10,
        }
    }
}

/// The inputs of one merge in a namespace.
#[derive(Clone, Debug, Default)]
pub struct MergePlan {
    /// The segments to merge, all of one version. A single one is copied.
    pub segments: Vec<Arc<SegmentRecord>>,
    /// The packs to merge. A single one is copied.
    pub packs: Vec<Arc<PackRecord>>,
}

impl MergePlan {
    /// Plans a merge of the namespace's smallest full tier. Only segments that `is_current` accepts are
    /// merged, and only packs that `is_usable` accepts.
    #[must_use]
    pub fn of(
        namespace: &NamespaceManifest,
        config: &MergeConfig,
        is_current: &dyn Fn(&SegmentRecord) -> bool,
        is_usable: &dyn Fn(u64) -> bool,
    ) -> Self {
        let segments = full_tier(mergeable(namespace, config, is_current), |segment| segment.rows, config);
        let packs = full_tier(
            namespace
                .packs
                .values()
                .filter(|pack| u64::from(pack.range.len) < config.pack_bytes_max && is_usable(pack.id.0)),
            |pack| u64::from(pack.range.len),
            config,
        );
        Self { segments, packs }
    }

    /// Plans a merge of the namespace's small segments of all tiers.
    pub(super) fn consolidation(
        namespace: &NamespaceManifest,
        config: &MergeConfig,
        is_current: &dyn Fn(&SegmentRecord) -> bool,
    ) -> Self {
        let bytes_of = |segment: &Arc<SegmentRecord>| largest_index_bytes(namespace, segment);
        let mut segments = Vec::from_iter(mergeable(namespace, config, is_current).cloned());
        segments.shared_sort_by_key(bytes_of);
        segments.truncate(CONSOLIDATED_INPUTS_MAX);
        let bytes_max = config.segment_bytes_max.saturating_mul(config.fan_in as u64);
        segments.truncate(consolidated_count(segments.iter().map(bytes_of), bytes_max));
        Self { segments, packs: Vec::new() }
    }

    /// Returns the total size of the inputs.
    pub(super) fn bytes(&self) -> u64 {
        self.packs
            .iter()
            .map(|pack| pack.range.len)
            .chain(self.segments.iter().map(|segment| segment.range.len))
            .map(u64::from)
            .sum()
    }

    /// Returns the ids of the inputs.
    pub(super) fn ids(&self) -> impl Iterator<Item = u64> {
        self.packs.iter().map(|pack| pack.id.0).chain(self.segments.iter().map(|segment| segment.id.0))
    }

    /// Whether there is nothing to merge.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.segments.is_empty() && self.packs.is_empty()
    }
}

fn mergeable<'a>(
    namespace: &'a NamespaceManifest,
    config: &MergeConfig,
    is_current: &dyn Fn(&SegmentRecord) -> bool,
) -> impl Iterator<Item = &'a Arc<SegmentRecord>> {
    namespace.segments.values().filter(move |segment| {
        segment.rows < config.segment_rows_max
            && is_current(segment)
            && largest_index_bytes(namespace, segment) < config.segment_bytes_max
    })
}

/// The inputs of a merge are in memory, and so are those of each named index in turn.
fn largest_index_bytes(namespace: &NamespaceManifest, segment: &SegmentRecord) -> u64 {
    let named = namespace.index_coverage.get(&segment.id).into_iter().flat_map(|coverage| &coverage.segments);
    named.map(|built| built.segment.range.len).fold(segment.range.len, u32::max).into()
}

/// Returns how many of the smallest segments to consolidate, given their ascending sizes.
fn consolidated_count(sizes: impl Iterator<Item = u64>, bytes_max: u64) -> usize {
    let mut count = 0;
    let mut smaller_bytes = 0;
    for (index, bytes) in sizes.enumerate() {
        if bytes >= SMALL_SEGMENT_BYTES || smaller_bytes + bytes > bytes_max {
            break;
        }
        if bytes <= REWRITE_RATIO_MAX * smaller_bytes {
            count = index + 1;
        }
        smaller_bytes += bytes;
    }
    count
}

/// Returns the first plans that fit into one object. The segments of small namespaces then stay adjacent, and
/// a query reads them together.
pub(super) fn first_batch(
    plans: impl Iterator<Item = (NamespaceId, MergePlan)>,
    bytes_max: u64,
) -> BTreeMap<NamespaceId, Vec<MergePlan>> {
    let mut batch = BTreeMap::new();
    let mut bytes = 0;
    for (namespace, plan) in plans {
        bytes += plan.bytes();
        if bytes > bytes_max && !batch.is_empty() {
            break;
        }
        batch.insert(namespace, vec![plan]);
    }
    batch
}

/// Returns the oldest `fan_in` items, by id, of the smallest tier that has that many.
fn full_tier<'a, T, I, F>(things: I, size: F, config: &MergeConfig) -> Vec<Arc<T>>
where
    T: 'a,
    I: Iterator<Item = &'a Arc<T>>,
    F: Fn(&T) -> u64,
{
    let mut tiers: BTreeMap<u32, Vec<&Arc<T>>> = BTreeMap::new();
    for thing in things {
        tiers.entry(tier_of(size(thing), config.fan_in)).or_default().push(thing);
    }
    let full = tiers.into_values().find(|tier| tier.len() >= config.fan_in.max(2));
    full.into_iter().flatten().take(config.fan_in.max(2)).cloned().collect()
}

fn tier_of(size: u64, fan_in: usize) -> u32 {
    size.max(1).ilog(fan_in.max(2) as u64)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn similar_sizes_merge_once_there_are_enough() {
        let config = MergeConfig { fan_in: 4, ..MergeConfig::default() };
        let things: Vec<Arc<u64>> = [100, 17, 18, 1_000, 20, 19, 16].map(Arc::new).into();
        let chosen = full_tier(things.iter(), |size| *size, &config);
        assert_eq!(chosen.iter().map(|size| **size).collect::<Vec<_>>(), [17, 18, 20, 19]);
        assert!(full_tier(things[..4].iter(), |size| *size, &config).is_empty());
    }

    #[test]
    fn consolidation_omits_large_segments_and_those_that_would_gain_little() {
        let count = |sizes: &[u64], bytes_max| consolidated_count(sizes.iter().copied(), bytes_max);
        assert_eq!(count(&[10], u64::MAX), 0);
        assert_eq!(count(&[10, 10, 320], u64::MAX), 3);
        assert_eq!(count(&[10, 10, 321], u64::MAX), 2);
        assert_eq!(count(&[10, 900, 900], u64::MAX), 3);
        assert_eq!(count(&[10, 10, 10], 29), 2);
        assert_eq!(count(&[500_000, 500_000, SMALL_SEGMENT_BYTES], u64::MAX), 2);
    }

    #[test]
    fn a_batch_ends_at_the_size_limit_but_is_never_empty() {
        use siltstone_core::{ChunkId, ObjectId, SegmentId};
        use siltstone_format::manifest::{ByteRange, CheckedRange, ChunkList};
        let plan = |len| {
            let segment = SegmentRecord {
                id: SegmentId(1),
                object: ObjectId(1),
                range: ByteRange { offset: 0, len },
                footer: CheckedRange::default(),
                definition_version: 4,
                rows: 1,
                chunks: ChunkList::new(&[ChunkId(1)]).unwrap(),
            };
            MergePlan { segments: vec![segment.into()], packs: Vec::new() }
        };
        for (sizes, expected) in [([60, 40, 1], 2), ([500, 1, 1], 1), ([1, 1, 1], 3)] {
            assert_eq!(first_batch((1..).map(NamespaceId).zip(sizes.map(plan)), 100).len(), expected);
        }
    }

    #[test]
    fn item_count_stays_logarithmic() {
        let config = MergeConfig { fan_in: 4, ..MergeConfig::default() };
        let mut things: Vec<Arc<u64>> = Vec::new();
        for _ in 0..10_000 {
            things.push(Arc::new(1));
            loop {
                let chosen = full_tier(things.iter(), |size| *size, &config);
                if chosen.is_empty() {
                    break;
                }
                things.retain(|thing| !chosen.iter().any(|gone| Arc::ptr_eq(gone, thing)));
                things.push(Arc::new(chosen.iter().map(|size| **size).sum()));
            }
        }
        assert_eq!(things.iter().map(|size| **size).sum::<u64>(), 10_000);
        assert!(things.len() < 4 * 8, "{} things", things.len());
    }
}
