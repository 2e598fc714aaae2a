//! Embedding state for one namespace and model: which patterns have a vector, and which segments and slices
//! have been scanned.
//!
//! Memory is bounded. A scan pauses while too many patterns are pending, and the keys of embedded patterns
//! are a cache. After an eviction, a recurring pattern is embedded again, which costs less than reading every
//! set in every round. Only the first scan, whose patterns usually have vectors already, checks the sets that
//! are not cached.

use super::{EmbedJobError, Readers};
use parking_lot::Mutex;
use rustc_hash::{FxHashMap, FxHashSet};
use siltstone_core::pattern::PatternHash;
use siltstone_core::{ChunkId, CommitIndex, ModelId, SegmentId, VectorSetId};
use siltstone_format::manifest::{ChunkState, Manifest, NamespaceManifest, SegmentRecord};
use siltstone_runtime::read::ReadError;
use siltstone_runtime::usage;
use siltstone_segment::{SegmentError, SegmentReader};
use std::borrow::Cow;
use std::collections::hash_map::Entry;
use std::sync::Arc;
use std::time::Duration;
use tokio::time::Instant;

/// A pattern without a vector, and its bytes.
pub(super) type PendingPattern = (PatternHash, Arc<[u8]>);

/// The memory of a pending pattern in addition to its bytes.
const PENDING_OVERHEAD_BYTES: usize = 80;

/// An amount of memory in states, as a usage or a limit.
#[derive(Clone, Copy, Default)]
pub(super) struct StateSize {
    pub(super) keys: usize,
    pub(super) pending_bytes: usize,
}

/// Limits the time that a round spends confirming that sealed patterns have vectors, which is all that the
/// first scan usually does.
pub(super) struct CheckBudget {
    pub(super) spent: Duration,
    pub(super) limit: Duration,
}

impl CheckBudget {
    pub(super) fn is_spent(&self) -> bool {
        self.spent >= self.limit
    }
}

/// The patterns that are known to have a vector, and those that need one.
#[derive(Default)]
struct PatternIndex {
    /// Short ids. After a collision, a pattern has no vector of its own.
    keys: FxHashSet<u64>,
    pending: FxHashMap<u64, PendingPattern>,
    pending_bytes: usize,
}

impl PatternIndex {
    fn is_embedded(&self, hash: PatternHash) -> bool {
        self.keys.contains(&hash.short_id())
    }

    fn add_pending<'a>(&mut self, hash: PatternHash, bytes: impl FnOnce() -> Cow<'a, [u8]>) {
        if !self.is_embedded(hash)
            && let Entry::Vacant(entry) = self.pending.entry(hash.short_id())
        {
            self.pending_bytes += entry.insert((hash, bytes().into())).1.len() + PENDING_OVERHEAD_BYTES;
        }
    }

    /// Records patterns that have a vector. Unless `keep_all` is set, only the keys of pending patterns are
    /// cached.
    fn add_embedded(&mut self, hashes: &[PatternHash], keep_all: bool) {
        for hash in hashes {
            let pending = self.pending.remove(&hash.short_id());
            if keep_all || pending.is_some() {
                self.keys.insert(hash.short_id());
            }
            self.pending_bytes -= pending.map_or(0, |(_, bytes)| bytes.len() + PENDING_OVERHEAD_BYTES);
        }
        if self.pending.is_empty() {
            self.pending = FxHashMap::default();
        }
    }

    /// Adds a segment's new patterns, starting at number `first`. Returns the number to resume at if it
    /// stopped at the limit.
    fn scan_segment(
        &mut self,
        reader: &SegmentReader,
        first: u32,
        bytes_max: usize,
    ) -> Result<Option<u32>, SegmentError> {
        let is_new = |(hash, number): &(PatternHash, u32)| {
            *number >= first && !self.is_embedded(*hash) && !self.pending.contains_key(&hash.short_id())
        };
        let mut new: Vec<(PatternHash, u32)> =
            reader.patterns_by_hash()?.iter().copied().filter(is_new).collect();
        // In storage order, so that each page is read once.
        new.sort_unstable_by_key(|(_, number)| *number);
        for (hash, number) in new {
            if self.pending_bytes >= bytes_max {
                return Ok(Some(number));
            }
            let bytes = reader.pattern_bytes(number)?;
            self.add_pending(hash, || bytes);
        }
        Ok(None)
    }
}

/// The scanned part of a live chunk.
#[derive(Default)]
struct ChunkProgress {
    slices: usize,
    /// Whether the chunk is closed and all its slices are scanned.
    is_complete: bool,
}

/// A cache derived from the manifest. It can be discarded at any time.
#[derive(Default)]
pub(super) struct EmbedState {
    /// The version of the namespace at which no work was left.
    up_to_date: Option<Arc<NamespaceManifest>>,
    /// The known sets, and whether all their keys are cached.
    sets: FxHashMap<VectorSetId, bool>,
    /// Shared with the blocking thread that scans a segment.
    index: Arc<Mutex<PatternIndex>>,
    /// Scanned segments. Each of their patterns has a vector or is pending.
    segments: FxHashMap<SegmentId, Arc<SegmentRecord>>,
    /// A partly scanned segment, and the pattern number to resume at.
    resume: Option<(SegmentId, u32)>,
    chunks: FxHashMap<ChunkId, ChunkProgress>,
    /// Whether a scan has reached the end of the namespace.
    has_caught_up: bool,
    /// The namespace's last purge at the time of the last scan.
    purged_at: CommitIndex,
}

impl EmbedState {
    pub(super) fn is_up_to_date(&self, namespace: &Arc<NamespaceManifest>) -> bool {
        self.up_to_date.as_ref().is_some_and(|known| Arc::ptr_eq(known, namespace))
    }

    pub(super) fn note_up_to_date(&mut self, namespace: &Arc<NamespaceManifest>) {
        self.up_to_date = Some(namespace.clone());
    }

    pub(super) fn size(&self) -> StateSize {
        let index = self.index.lock();
        StateSize { keys: index.keys.len(), pending_bytes: index.pending_bytes }
    }

    pub(super) fn evict_keys(&mut self) {
        self.index.lock().keys = FxHashSet::default();
        self.sets.values_mut().for_each(|is_cached| *is_cached = false);
    }

    pub(super) fn pending_count(&self) -> usize {
        self.index.lock().pending.len()
    }

    /// Returns up to `count` pending patterns. They stay pending until their vectors are committed.
    pub(super) fn pending(&self, count: usize) -> Vec<PendingPattern> {
        self.index.lock().pending.values().take(count).cloned().collect()
    }

    /// Records a set that this job committed, so that it is not read back. `embedded` is empty for a merge.
    pub(super) fn note_committed(
        &mut self,
        set: VectorSetId,
        replaced: &[VectorSetId],
        embedded: &[PatternHash],
    ) {
        let uncached = replaced.iter().filter(|set| self.sets.remove(set) != Some(true)).count();
        self.sets.insert(set, uncached == 0);
        self.index.lock().add_embedded(embedded, true);
    }

    /// Scans new slices and segments. Returns `false` if the budget ended the scan. Otherwise, if no pattern
    /// is pending afterwards, every pattern of the namespace has a vector.
    pub(super) async fn scan(
        &mut self,
        sources: &Readers,
        manifest: &Manifest,
        namespace: &NamespaceManifest,
        model: &ModelId,
        limit: StateSize,
        budget: &mut CheckBudget,
    ) -> Result<bool, EmbedJobError> {
        if self.sets.is_empty() && namespace.chunks.is_empty() && budget.is_spent() {
            return Ok(false);
        }
        if self.purged_at != namespace.row_changes.purged_at && self.pending_count() > 0 {
            // A pending pattern may have been purged, and must then not get a vector (DL-2).
            *self = Self::default();
        }
        self.learn_sets(sources, manifest, namespace, model, limit.keys).await?;
        self.purged_at = namespace.row_changes.purged_at;
        self.skip_covered_segments(namespace);
        loop {
            let is_complete = self.scan_chunks(sources, manifest, namespace, limit.pending_bytes).await?
                && self.scan_segments(sources, manifest, namespace, limit.pending_bytes, budget).await?;
            let has_room = self.size().pending_bytes < limit.pending_bytes;
            if !self.has_caught_up {
                for record in namespace.vectors.values() {
                    if self.sets.get(&record.id) == Some(&false) && self.pending_count() > 0 {
                        let vectors = sources.vector_sets.open_once(manifest, record).await?;
                        self.index.lock().add_embedded(vectors.hashes(), false);
                    }
                }
            }
            self.has_caught_up |= is_complete;
            if is_complete || has_room || self.pending_count() > 0 {
                return Ok(is_complete || !has_room);
            }
            if self.size().keys > limit.keys {
                self.evict_keys();
            }
        }
    }

    /// Reads the sets that another process or an earlier incarnation committed.
    async fn learn_sets(
        &mut self,
        sources: &Readers,
        manifest: &Manifest,
        namespace: &NamespaceManifest,
        model: &ModelId,
        keys_max: usize,
    ) -> Result<(), EmbedJobError> {
        if self.sets.keys().any(|set| !namespace.vectors.contains_key(set)) {
            // Another process merged the set, or it was removed with its model or the namespace's last rows.
            // Vectors may be gone.
            *self = Self::default();
        }
        for record in namespace.vectors.values() {
            if record.model != *model || self.sets.contains_key(&record.id) {
                continue;
            }
            let fits = self.size().keys + record.patterns as usize <= keys_max;
            if fits {
                let vectors = sources.vector_sets.open_once(manifest, record).await?;
                self.index.lock().add_embedded(vectors.hashes(), true);
            }
            self.sets.insert(record.id, fits);
        }
        Ok(())
    }

    /// Marks new segments as scanned if they were sealed from scanned chunks or merged from scanned segments.
    fn skip_covered_segments(&mut self, namespace: &NamespaceManifest) {
        let mut covered = FxHashSet::default();
        for (_, replaced) in self.segments.extract_if(|id, _| !namespace.segments.contains_key(id)) {
            covered.extend(replaced.chunks.iter());
        }
        for (id, sealed) in self.chunks.extract_if(|id, _| !namespace.chunks.contains_key(id)) {
            covered.extend(sealed.is_complete.then_some(id));
        }
        for record in namespace
            .segments
            .values()
            .filter(|record| record.chunks.iter().all(|chunk| covered.contains(&chunk)))
        {
            self.segments.insert(record.id, record.clone());
        }
    }

    /// Returns whether all live chunks are scanned.
    async fn scan_chunks(
        &mut self,
        sources: &Readers,
        manifest: &Manifest,
        namespace: &NamespaceManifest,
        bytes_max: usize,
    ) -> Result<bool, EmbedJobError> {
        for (id, chunk) in namespace.chunks.iter() {
            let progress = self.chunks.entry(*id).or_default();
            for slice in chunk.slices.iter().skip(progress.slices) {
                if self.index.lock().pending_bytes >= bytes_max {
                    return Ok(false);
                }
                let rows = sources.packs.slice_rows(manifest, namespace.id, &sources.live, slice).await?;
                let mut index = self.index.lock();
                for pattern in 0..rows.patterns.len() {
                    index.add_pending(rows.masked_hash(pattern), || rows.masked(pattern));
                }
                progress.slices += 1;
            }
            progress.is_complete = chunk.state != ChunkState::Open;
        }
        Ok(true)
    }

    /// Returns whether all segments are scanned.
    async fn scan_segments(
        &mut self,
        sources: &Readers,
        manifest: &Manifest,
        namespace: &NamespaceManifest,
        bytes_max: usize,
        budget: &mut CheckBudget,
    ) -> Result<bool, EmbedJobError> {
        // The newest are the most likely to have patterns without a vector.
        for (_, record) in namespace.segments.iter().rev() {
            if self.segments.contains_key(&record.id) {
                continue;
            }
            if self.size().pending_bytes >= bytes_max || (!self.has_caught_up && budget.is_spent()) {
                return Ok(false);
            }
            let (begun, pending) = (Instant::now(), self.pending_count());
            let reader = sources.segments.open_once(manifest, namespace.id, record).await?;
            let (index, first) = (
                self.index.clone(),
                self.resume.filter(|(id, _)| *id == record.id).map_or(0, |(_, number)| number),
            );
            let scanned = usage::spawn_blocking(move || index.lock().scan_segment(&reader, first, bytes_max))
                .await
                .map_err(ReadError::from)?;
            if let Some(number) = scanned.map_err(|source| ReadError::Segment {
                segment: record.id,
                key: String::new(),
                source,
            })? {
                self.resume = Some((record.id, number));
                return Ok(false);
            }
            self.segments.insert(record.id, record.clone());
            if !self.has_caught_up && self.pending_count() == pending {
                budget.spent += begun.elapsed();
            }
        }
        Ok(true)
    }
}
