//! Removes the vectors of patterns that no row has any more. A pattern's vector, and especially its tokens,
//! reveal its words.

use super::{PurgeError, Purger};
use crate::rewrite::empty_merge;
use rustc_hash::FxHashSet;
use siltstone_core::pattern::PatternHash;
use siltstone_core::{NamespaceId, VectorSetId};
use siltstone_format::command::NamespacePurge;
use siltstone_format::container::SectionKind;
use siltstone_format::manifest::{DeletedRows, Manifest, NamespaceManifest, StorageVersion, VectorSetRecord};
use siltstone_format::vectors::PatternVectors;
use siltstone_runtime::memory::MemoryUse;
use siltstone_runtime::read::ReadError;
use siltstone_runtime::sealing::definition_version;
use siltstone_runtime::usage;
use std::sync::Arc;

/// The number of pattern hashes that one pass over the segments checks, if the memory grant allows.
const PASS_PATTERNS_MAX: u64 = 2 << 20;
/// The memory of one of them.
const PATTERN_BYTES: u64 = 36;

/// Returns the namespaces that have, or may still get, segments with unmasked patterns.
pub(super) fn unmasked_namespaces(manifest: &Manifest) -> FxHashSet<NamespaceId> {
    let masked = definition_version(StorageVersion::V3);
    let outdated = manifest.namespaces.values().filter(|namespace| {
        manifest.storage_version() < StorageVersion::V3
            || namespace.segments.values().any(|segment| segment.definition_version < masked)
    });
    outdated.map(|namespace| namespace.id).collect()
}

impl Purger {
    /// Removes the vectors that earlier releases computed for unmasked patterns, once a namespace's segments
    /// are rebuilt. A restart in between leaves them until the next purge, which only costs space and time.
    pub(super) async fn remove_unmasked_patterns(&self) -> Result<(), PurgeError> {
        let mut waiting = self.unmasked.lock().await;
        let manifest = self.job.metadata().manifest();
        if waiting.is_empty() && manifest.storage_version() >= StorageVersion::V3 {
            return Ok(());
        }
        let before = std::mem::replace(&mut *waiting, unmasked_namespaces(&manifest));
        let mut outcome = Ok(());
        for id in &before - &*waiting {
            if self.job.assignment().contains(id)
                && let Err(error) = self.remove_unused_patterns(id).await
            {
                waiting.insert(id);
                outcome = Err(error);
            }
        }
        outcome
    }

    /// Call after the namespace's deleted rows were purged from its segments.
    pub(super) async fn remove_unused_patterns(&self, id: NamespaceId) -> Result<(), PurgeError> {
        // A concurrent merge of sets may have carried unused patterns into a new one.
        while !self.try_remove_unused_patterns(id).await? {
            tokio::time::sleep(self.job.retry_policy().retry()).await;
        }
        Ok(())
    }

    /// Returns false after a conflicting commit.
    async fn try_remove_unused_patterns(&self, id: NamespaceId) -> Result<bool, PurgeError> {
        let manifest = &self.job.metadata().manifest();
        let Some(namespace) = manifest.namespace(id) else { return Ok(true) };
        let mut sets: Vec<&Arc<VectorSetRecord>> = namespace.vectors.values().collect();
        if sets.is_empty() {
            return Ok(true);
        }
        let patterns_max =
            PASS_PATTERNS_MAX.min(self.rewriter.config.input_bytes_max() / PATTERN_BYTES).max(1);
        let patterns = sets.iter().map(|set| u64::from(set.patterns)).sum::<u64>().min(patterns_max);
        let largest = namespace
            .segments
            .values()
            .map(|segment| segment.range.len)
            .chain(sets.iter().map(|set| set.range.len))
            .max();
        let memory_bytes = patterns * PATTERN_BYTES + 2 * u64::from(largest.unwrap_or(0));
        let _memory = self.job.memory().reserve(MemoryUse::Jobs, memory_bytes).await;
        while !sets.is_empty() {
            let (mut unused, mut checked) = (FxHashSet::default(), Vec::new());
            while (unused.len() as u64) < patterns_max
                && let Some(set) = sets.pop()
            {
                let vectors = self.readers.vector_sets.open_once(manifest, set).await?;
                unused.extend(vectors.hashes().iter().map(|hash| hash.shortened()));
                checked.push(set);
            }
            let unused = Arc::new(self.retain_unused(manifest, namespace, unused).await?);
            for set in checked.into_iter().filter(|_| !unused.is_empty()).collect::<Vec<_>>() {
                if !self.rewrite_set(manifest, id, set, unused.clone()).await? {
                    return Ok(false);
                }
            }
        }
        Ok(true)
    }

    async fn retain_unused(
        &self,
        manifest: &Manifest,
        namespace: &NamespaceManifest,
        mut patterns: FxHashSet<PatternHash>,
    ) -> Result<FxHashSet<PatternHash>, ReadError> {
        for slice in
            namespace.chunks.values().flat_map(|chunk| chunk.slices.iter().copied()).collect::<Vec<_>>()
        {
            let rows =
                self.readers.packs.slice_rows(manifest, namespace.id, &self.readers.live, &slice).await?;
            (0..rows.patterns.len()).for_each(|id| _ = patterns.remove(&rows.masked_hash(id).shortened()));
        }
        for record in namespace.segments.values().collect::<Vec<_>>() {
            if patterns.is_empty() {
                break;
            }
            let reader = self.readers.segments.open_once(manifest, namespace.id, record).await?;
            let subtract = move || {
                reader
                    .patterns_by_hash()
                    .map(|used| used.iter().for_each(|(hash, _)| _ = patterns.remove(&hash.shortened())))
                    .map(|()| patterns)
            };
            patterns = usage::spawn_blocking(subtract).await?.map_err(|source| ReadError::Segment {
                segment: record.id,
                key: String::new(),
                source,
            })?;
        }
        Ok(patterns)
    }

    async fn rewrite_set(
        &self,
        manifest: &Manifest,
        id: NamespaceId,
        set: &VectorSetRecord,
        unused: Arc<FxHashSet<PatternHash>>,
    ) -> Result<bool, PurgeError> {
        let (vectors, version) =
            (self.readers.vector_sets.open_once(manifest, set).await?, manifest.storage_version());
        let patterns = vectors.hashes().iter().filter(|hash| !unused.contains(&hash.shortened())).count();
        if patterns == vectors.hashes().len() {
            return Ok(true);
        }
        let (mut object, mut sets_out) = (self.committer.begin(1).await?, Vec::new());
        if patterns > 0 {
            let encode = move || {
                PatternVectors::join_filtered(&[&vectors], &|hash| !unused.contains(&hash.shortened()))?
                    .encode(version)
            };
            let range = object
                .add(SectionKind::Vectors, &usage::spawn_blocking(encode).await.map_err(ReadError::from)??);
            sets_out.push(VectorSetRecord {
                id: VectorSetId(object.next_id()),
                object: object.id(),
                patterns: patterns as u32,
                range,
                ..set.clone()
            });
        }
        let part = NamespacePurge {
            merge: empty_merge(id),
            rows: DeletedRows::default(),
            sets_in: vec![set.id],
            sets_out,
        };
        Ok(self.committer.commit_purge(manifest, object, part).await?)
    }
}
