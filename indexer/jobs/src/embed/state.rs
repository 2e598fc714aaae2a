//! Embedding state for one namespace and model: which patterns have a vector, and which segments and slices have been scanned.

use super::{EmbedJobError, Readers};
use rustc_hash::{FxHashMap, FxHashSet};
use siltstone_core::pattern::PatternHash;
use siltstone_core::{BatchId, ModelId, SegmentId, VectorSetId};
use siltstone_format::manifest::{Manifest, NamespaceManifest};
use siltstone_runtime::read::ReadError;
use std::sync::Arc;

/// A pattern without a vector, and its bytes.
pub(super) type PendingPattern = (PatternHash, Arc<[u8]>);

/// A cache derived from the manifest. It can be discarded at any time.
#[derive(Default)]
pub(super) struct EmbedState {
    /// The version of the namespace at which no work was left.
    up_to_date: Option<Arc<NamespaceManifest>>,
    sets: FxHashSet<VectorSetId>,
    patterns: FxHashSet<PatternHash>,
    /// The number of patterns that had a vector when `patterns` was last cleared.
    patterns_before: usize,
    /// Scanned segments. Each of their patterns has a vector or is in `missing`.
    segments: FxHashSet<SegmentId>,
    slices: FxHashSet<(BatchId, u64)>,
    missing: FxHashMap<PatternHash, Arc<[u8]>>,
}

impl EmbedState {
    pub(super) fn is_up_to_date(&self, namespace: &Arc<NamespaceManifest>) -> bool {
        self.up_to_date.as_ref().is_some_and(|known| Arc::ptr_eq(known, namespace))
    }

    pub(super) fn note_up_to_date(&mut self, namespace: &Arc<NamespaceManifest>) {
        if namespace.chunks.is_empty() {
            // Free the memory, since thousands of namespaces may be idle for a long time. The sets are reloaded when the namespace changes.
            *self = Self { patterns_before: self.patterns.len(), segments: std::mem::take(&mut self.segments), ..Self::default() };
        }
        self.up_to_date = Some(namespace.clone());
    }

    /// Loads new vector sets to learn which patterns have a vector. Sets that disappeared were merged, or removed with their model.
    pub(super) async fn learn_sets(
        &mut self,
        sources: &Readers,
        manifest: &Manifest,
        namespace: &NamespaceManifest,
        model: &ModelId,
    ) -> Result<(), EmbedJobError> {
        if self.sets.iter().any(|set| !namespace.vectors.contains_key(set)) {
            self.sets.clear();
            self.patterns_before = self.patterns_before.max(std::mem::take(&mut self.patterns).len());
        }
        for record in namespace.vectors.values().filter(|record| record.model == *model) {
            if self.sets.contains(&record.id) {
                continue;
            }
            let vectors = sources.vector_sets.open_once(manifest, record).await?;
            for hash in vectors.hashes() {
                self.patterns.insert(*hash);
                self.missing.remove(hash);
            }
            self.sets.insert(record.id);
        }
        if self.patterns.len() < std::mem::take(&mut self.patterns_before) {
            // Some vectors are gone, so scan for their patterns again.
            self.segments.clear();
            self.slices.clear();
        }
        Ok(())
    }

    /// Returns the patterns that have no vector, sorted by hash.
    pub(super) async fn wanted(
        &mut self,
        sources: &Readers,
        manifest: &Manifest,
        namespace: &NamespaceManifest,
    ) -> Result<Vec<PendingPattern>, EmbedJobError> {
        let mut slices = FxHashSet::default();
        for slice in namespace.chunks.values().flat_map(|chunk| chunk.slices.iter()) {
            let id = (slice.batch, slice.range.offset);
            slices.insert(id);
            if self.slices.contains(&id) {
                continue;
            }
            let rows = sources.packs.slice_rows(manifest, namespace.id, &sources.live, slice).await?;
            for pattern in &rows.patterns {
                self.note(pattern.hash, &pattern.bytes);
            }
        }
        self.slices = slices;
        for record in namespace.segments.values() {
            if self.segments.contains(&record.id) {
                continue;
            }
            let reader = sources.segments.open_once(manifest, namespace.id, record).await?;
            let failed = |source| ReadError::Segment { segment: record.id, key: String::new(), source };
            for (hash, number) in reader.patterns_by_hash().map_err(failed)? {
                if !self.patterns.contains(hash) && !self.missing.contains_key(hash) {
                    self.note(*hash, reader.pattern_bytes(*number).map_err(failed)?);
                }
            }
            self.segments.insert(record.id);
        }
        self.segments.retain(|segment| namespace.segments.contains_key(segment));
        let mut wanted: Vec<PendingPattern> = self.missing.iter().map(|(hash, bytes)| (*hash, bytes.clone())).collect();
        wanted.sort_unstable_by_key(|(hash, _)| *hash);
        Ok(wanted)
    }

    fn note(&mut self, hash: PatternHash, bytes: &[u8]) {
        if !self.patterns.contains(&hash) {
            self.missing.entry(hash).or_insert_with(|| bytes.into());
        }
    }
}
