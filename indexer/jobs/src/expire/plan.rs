//! Plans the next step toward removing the expired data of a namespace. Pure functions.

use rustc_hash::FxHashSet;
use siltstone_core::{ChunkId, CommitIndex};
use siltstone_format::command::NamespaceExpiry;
use siltstone_format::manifest::{Manifest, NamespaceManifest, PackRecord, RetentionSetting, SegmentRecord};
use std::sync::Arc;

const NS_PER_MS: i64 = 1_000_000;

/// The number of cutoff steps per retention period. Packs and segments that span a step are rewritten, and an
/// entry outlasts its retention by at most one step.
const STEPS: i64 = 10;

/// The expiry time of a namespace and the retention settings it is based on.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Cutoff {
    /// Older entries are expired. This is the current time minus the retention, rounded down to a step.
    pub before_ns: i64,
    own_retention: CommitIndex,
    common_retention: CommitIndex,
}

impl Cutoff {
    /// Returns the cutoff of a namespace at `now_ms`, or `None` if its retention is unlimited.
    #[must_use]
    pub fn of(manifest: &Manifest, namespace: &NamespaceManifest, now_ms: i64) -> Option<Self> {
        let keep_ns = manifest.retention_at(&namespace.name, now_ms).ns()?;
        let step_ns = keep_ns / STEPS;
        let changed_at = |setting: Option<RetentionSetting<'_>>| {
            setting.map_or(CommitIndex(0), |setting| setting.changed_at)
        };
        Some(Self {
            before_ns: now_ms
                .saturating_mul(NS_PER_MS)
                .saturating_sub(keep_ns)
                .div_euclid(step_ns)
                .saturating_mul(step_ns),
            own_retention: changed_at(manifest.retention_setting(Some(&namespace.name))),
            common_retention: changed_at(manifest.retention_setting(None)),
        })
    }
}

/// The next expiry step for a namespace.
#[derive(Clone, PartialEq, Debug)]
pub enum ExpiryStep {
    /// Splits a pack that has both expired and unexpired chunks.
    SplitPack(Arc<PackRecord>),
    /// Splits a segment that has both expired and unexpired chunks.
    SplitSegment(Arc<SegmentRecord>),
    /// Removes the expired data, which is now in packs and segments of its own.
    Remove(NamespaceExpiry),
}

impl ExpiryStep {
    /// Returns `None` if nothing has expired. Only sealed chunks expire; open chunks are closed and sealed
    /// within a day.
    #[must_use]
    pub fn next(namespace: &NamespaceManifest, cutoff: &Cutoff) -> Option<Self> {
        let is_old = |newest_ns: i64| newest_ns < cutoff.before_ns;
        let old: FxHashSet<ChunkId> = namespace
            .sealed_chunks()
            .filter(|(_, chunk)| is_old(chunk.timestamp_max_ns))
            .map(|(_, chunk)| chunk.chunk)
            .collect();
        if old.is_empty() {
            return None;
        }
        let (mut packs, mut segments) = (Vec::new(), Vec::new());
        for pack in namespace.packs.values() {
            match pack.chunks.iter().filter(|chunk| old.contains(&chunk.chunk)).count() {
                0 => {}
                count if count == pack.chunks.len() => packs.push(pack.id),
                _ => return Some(Self::SplitPack(pack.clone())),
            }
        }
        for segment in namespace.segments.values() {
            match segment.chunks.iter().filter(|chunk| old.contains(chunk)).count() {
                0 => {}
                count if count == segment.chunks.len() => segments.push(segment.id),
                _ => return Some(Self::SplitSegment(segment.clone())),
            }
        }
        let indexes = namespace
            .vector_indexes
            .values()
            .filter(|index| index.chunks.iter().any(|chunk| old.contains(&chunk)));
        Some(Self::Remove(NamespaceExpiry {
            namespace: namespace.id,
            before_ns: cutoff.before_ns,
            own_retention: cutoff.own_retention,
            common_retention: cutoff.common_retention,
            packs,
            segments,
            indexes: indexes.map(|index| index.id).collect(),
        }))
    }
}

#[cfg(test)]
#[path = "plan_test.rs"]
mod tests;
