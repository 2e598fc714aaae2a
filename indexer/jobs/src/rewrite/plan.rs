//! Turns the steps of a rewrite into outputs that each fit the memory grant. Pure functions.

use rustc_hash::FxHashSet;
use siltstone_core::{ChunkId, NamespaceId, ObjectId, SharedSort};
use siltstone_format::command::NamespaceMerge;
use siltstone_format::manifest::{
    ByteRange, Manifest, NamespaceManifest, PackChunk, PackRecord, SegmentRecord,
};
use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;
use std::sync::Arc;

/// The least memory of a segment builder for each chunk.
const CHUNK_BUILDING_BYTES: u64 = 1 << 20;

/// An input is in memory together with its part of the output, and with another copy of that in the object.
const COPIES: u64 = 3;

/// The limits of one rewrite.
#[derive(Clone, Copy, Debug)]
pub struct RewriteConfig {
    /// The memory grant. A rewrite exceeds it only if a single input does.
    pub bytes_max: u64,
    /// The maximum number of chunks per segment that is built from rows.
    pub segment_chunks_max: usize,
}

impl Default for RewriteConfig {
    fn default() -> Self {
        Self { bytes_max: 512 << 20, segment_chunks_max: 256 }
    }
}

impl RewriteConfig {
    /// The number of ordinary chunks that a segment builder may hold.
    pub(crate) fn chunks_max(&self) -> usize {
        (self.segment_chunks_max as u64).min(self.bytes_max / CHUNK_BUILDING_BYTES).max(1) as usize
    }

    /// The stored bytes of the inputs that fit the grant.
    pub(crate) const fn input_bytes_max(&self) -> u64 {
        self.bytes_max / COPIES
    }

    /// The memory of a segment builder for a chunk.
    pub(crate) fn building_bytes(chunk: &PackChunk) -> u64 {
        CHUNK_BUILDING_BYTES.max(chunk.body_bytes.saturating_mul(2))
    }
}

/// A chunk and the pack that contains it.
pub(crate) type PlacedChunk = (PackChunk, Arc<PackRecord>);

/// What to do with some packs or segments of one namespace. With `split_ns`, chunks that are entirely older
/// than that time go to outputs of their own.
#[derive(Clone, Debug)]
pub(crate) enum Step {
    /// Joins packs, in the current format.
    Packs { inputs: Vec<Arc<PackRecord>>, split_ns: Option<i64> },
    /// Copies a pack as it is.
    CopyPack(Arc<PackRecord>),
    /// Rebuilds segments from their rows, in the current format.
    Rebuild { inputs: Vec<Arc<SegmentRecord>>, split_ns: Option<i64> },
    /// Merges segments of one version without reading rows. A single one is copied as it is.
    Merge(Vec<Arc<SegmentRecord>>),
}

impl Step {
    /// The stored size of the inputs.
    pub(crate) fn bytes(&self) -> u64 {
        match self {
            Self::Packs { inputs, .. } => inputs.iter().map(|pack| u64::from(pack.range.len)).sum(),
            Self::CopyPack(pack) => pack.range.len.into(),
            Self::Rebuild { inputs, .. } | Self::Merge(inputs) => {
                inputs.iter().map(|segment| u64::from(segment.range.len)).sum()
            }
        }
    }
}

/// A new pack or segment. Chunks are sorted by id.
pub(super) enum Output {
    Pack(Vec<PlacedChunk>),
    CopiedPack(Arc<PackRecord>),
    BuiltSegment(Vec<PlacedChunk>),
    MergedSegment(Vec<Arc<SegmentRecord>>),
}

impl Output {
    /// The stored bytes that this output is a copy of.
    pub(super) fn copied(&self) -> Option<(ObjectId, ByteRange)> {
        match self {
            Self::CopiedPack(pack) => Some((pack.object, pack.range)),
            Self::MergedSegment(inputs) if inputs.len() == 1 => Some((inputs[0].object, inputs[0].range)),
            _ => None,
        }
    }
}

/// The contents of one new object.
#[derive(Default)]
pub(super) struct RewritePlan {
    /// The commit, without its outputs.
    pub(super) parts: BTreeMap<NamespaceId, NamespaceMerge>,
    /// Copies from one object are adjacent.
    pub(super) outputs: Vec<(NamespaceId, Output)>,
    /// The span of each object that is copied from.
    pub(super) copied: BTreeMap<ObjectId, Range<u64>>,
    pub(super) memory_bytes: u64,
}

impl RewritePlan {
    /// The outputs omit the `emptied` chunks.
    pub(super) fn of(
        manifest: &Manifest,
        steps: Vec<(NamespaceId, Step)>,
        emptied: &BTreeSet<ChunkId>,
        config: &RewriteConfig,
    ) -> Self {
        let (mut plan, mut builder_bytes) = (Self::default(), 0);
        for (id, step) in steps {
            let Some(namespace) = manifest.namespace(id) else { continue };
            let part = plan.parts.entry(id).or_insert_with(|| empty_merge(id));
            plan.memory_bytes += COPIES * step.bytes();
            match step {
                Step::Packs { inputs, split_ns } => {
                    part.packs_in.extend(inputs.iter().map(|pack| pack.id));
                    let sides = sides(placed(inputs.iter()).collect(), emptied, split_ns);
                    plan.outputs.extend(sides.map(|chunks| (id, Output::Pack(chunks))));
                }
                Step::CopyPack(input) => {
                    part.packs_in.push(input.id);
                    plan.outputs.push((id, Output::CopiedPack(input)));
                }
                Step::Rebuild { inputs, split_ns } => {
                    part.segments_in.extend(inputs.iter().map(|segment| segment.id));
                    let bytes_of = |(chunk, _): &PlacedChunk| RewriteConfig::building_bytes(chunk);
                    for side in sides(chunks_of(namespace, inputs.iter().map(Arc::as_ref)), emptied, split_ns)
                    {
                        for chunks in runs(side, bytes_of, config.bytes_max)
                            .iter()
                            .flat_map(|run| run.chunks(config.chunks_max()))
                        {
                            builder_bytes = chunks.iter().map(bytes_of).sum::<u64>().max(builder_bytes);
                            plan.outputs.push((id, Output::BuiltSegment(chunks.to_vec())));
                        }
                    }
                }
                Step::Merge(inputs) => {
                    part.segments_in.extend(inputs.iter().map(|segment| segment.id));
                    plan.outputs.push((id, Output::MergedSegment(inputs)));
                }
            }
        }
        // A builder's memory is released before its output is copied.
        plan.memory_bytes = plan.memory_bytes.max(plan.memory_bytes / COPIES + builder_bytes);
        plan.outputs.shared_sort_by_key(|(_, output)| output.copied().map(|(object, _)| object));
        for (object, range) in plan.outputs.iter().filter_map(|(_, output)| output.copied()) {
            let span = plan.copied.entry(object).or_insert(range.offset..range.end());
            *span = span.start.min(range.offset)..span.end.max(range.end());
        }
        plan.memory_bytes += plan.copied.values().map(|span| span.end - span.start).max().unwrap_or(0);
        plan
    }
}

/// Returns the remaining chunks before and after a split, each sorted by id and not empty.
fn sides(
    mut chunks: Vec<PlacedChunk>,
    emptied: &BTreeSet<ChunkId>,
    split_ns: Option<i64>,
) -> impl Iterator<Item = Vec<PlacedChunk>> + use<> {
    chunks.retain(|(chunk, _)| !emptied.contains(&chunk.chunk));
    chunks.shared_sort_by_key(|(chunk, _)| chunk.chunk);
    let (old, young): (Vec<_>, Vec<_>) = chunks
        .into_iter()
        .partition(|(chunk, _)| split_ns.is_some_and(|split_ns| chunk.timestamp_max_ns < split_ns));
    [old, young].into_iter().filter(|side| !side.is_empty())
}

fn placed<'a>(packs: impl Iterator<Item = &'a Arc<PackRecord>>) -> impl Iterator<Item = PlacedChunk> {
    packs.flat_map(|pack| pack.chunks.iter().map(move |chunk| (chunk, pack.clone())))
}

/// Returns the chunks of the segments with their packs, sorted by id.
pub(crate) fn chunks_of<'a>(
    namespace: &NamespaceManifest,
    segments: impl IntoIterator<Item = &'a SegmentRecord>,
) -> Vec<PlacedChunk> {
    let covered: FxHashSet<ChunkId> =
        segments.into_iter().flat_map(|segment| segment.chunks.iter()).collect();
    let mut chunks: Vec<_> =
        placed(namespace.packs.values()).filter(|(chunk, _)| covered.contains(&chunk.chunk)).collect();
    chunks.shared_sort_by_key(|(chunk, _)| chunk.chunk);
    chunks
}

/// Divides items into runs that have one item or at most `bytes_max` bytes.
pub(crate) fn runs<T>(items: Vec<T>, bytes_of: impl Fn(&T) -> u64, bytes_max: u64) -> Vec<Vec<T>> {
    let (mut runs, mut run_bytes) = (Vec::<Vec<T>>::new(), 0);
    for item in items {
        let bytes = bytes_of(&item);
        match runs.last_mut().filter(|_| run_bytes + bytes <= bytes_max) {
            Some(run) => run.push(item),
            None => {
                runs.push(vec![item]);
                run_bytes = 0;
            }
        }
        run_bytes += bytes;
    }
    runs
}

/// Returns a merge that changes nothing yet.
pub(crate) const fn empty_merge(namespace: NamespaceId) -> NamespaceMerge {
    NamespaceMerge {
        namespace,
        segments_in: Vec::new(),
        segments_out: Vec::new(),
        packs_in: Vec::new(),
        packs_out: Vec::new(),
    }
}
