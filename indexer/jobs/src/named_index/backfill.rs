//! Builds the missing segments of named indexes from packs. The work is divided by default segment, so all
//! indexers share one large namespace.

use super::build::{IndexBuilders, defined_after};
use super::upload::CoverageWriter;
use crate::commit::Committer;
use crate::job::JobSession;
use crate::rewrite::{RewriteConfig, chunks_of};
use crate::seal::SealError;
use futures::stream::{self, StreamExt};
use parking_lot::Mutex as SyncMutex;
use rustc_hash::FxHashSet;
use siltstone_core::SegmentId;
use siltstone_format::manifest::{Manifest, NamespaceManifest, SegmentRecord};
use siltstone_runtime::assignment::Assignment;
use siltstone_runtime::memory::MemoryUse;
use siltstone_runtime::problems::BackgroundErrors;
use siltstone_runtime::read::{PackCache, PackedChunk, ReadError};
use siltstone_runtime::sealing::{SealingError, definition_version};
use siltstone_runtime::usage;
use siltstone_store::ObjectStore;
use std::cmp::Reverse;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::Mutex;

/// A round takes this many segments per thread, and then plans again, because the newest ones go first.
const ROUND_SEGMENTS_PER_THREAD: usize = 4;
/// With less memory than for this many chunks per thread, fewer threads are used. Smaller pieces would take
/// longer to merge than to build.
const THREAD_CHUNKS_MIN: usize = 16;
/// Planning visits every segment of the subscribed namespaces, and the manifest changes with every flush.
const IDLE_PAUSE: Duration = Duration::from_millis(100);

/// The background job that backfills named indexes.
pub(crate) struct Backfiller {
    job: Arc<JobSession>,
    committer: Committer,
    writer: CoverageWriter,
    packs: Arc<PackCache>,
    threads: usize,
    /// The chunks that each thread holds in memory.
    chunks_max: usize,
    /// Segments that cannot be indexed, which are skipped so that they do not block others. They are retried
    /// after a restart.
    given_up: SyncMutex<FxHashSet<SegmentId>>,
    round: Mutex<()>,
}

impl Backfiller {
    /// Creates a backfiller that shares the epoch of the merge job. Its threads together hold about
    /// `chunks_max` chunks in memory.
    pub(crate) fn new(
        chunks_max: usize,
        job: Arc<JobSession>,
        store: Arc<dyn ObjectStore>,
        packs: Arc<PackCache>,
    ) -> Self {
        let (writer, threads) = (
            CoverageWriter::new(&job, &store),
            crate::build::build_threads().min(chunks_max / THREAD_CHUNKS_MIN).max(1),
        );
        Self {
            committer: Committer::new(job.clone(), store),
            job,
            writer,
            packs,
            threads,
            chunks_max: (chunks_max / threads).max(THREAD_CHUNKS_MIN),
            given_up: SyncMutex::default(),
            round: Mutex::new(()),
        }
    }

    /// Backfills indexes as they are defined, until the metadata client shuts down.
    pub(crate) async fn run(self: Arc<Self>, problems: BackgroundErrors) {
        let (mut manifests, mut reassignments) =
            (self.job.metadata().watch(), self.job.assignment().changes());
        loop {
            manifests.mark_unchanged();
            match self.backfill_round(self.job.assignment()).await {
                Ok(true) => continue,
                Ok(false) => tokio::time::sleep(IDLE_PAUSE).await,
                Err(error) => {
                    problems.note(&format_args!("failed to backfill a named index: {error}"));
                    tokio::time::sleep(self.job.retry_policy().failure()).await;
                    if manifests.has_changed().is_ok() {
                        continue;
                    }
                }
            }
            tokio::select! {
                changed = manifests.changed() => if changed.is_err() { return },
                () = reassignments.next() => {}
            }
        }
    }

    /// Backfills until every assigned segment has all indexes.
    pub(crate) async fn backfill_all(&self, assignment: &Assignment) -> Result<(), SealError> {
        while self.backfill_round(assignment).await? {}
        Ok(())
    }

    /// Returns whether there was anything to build.
    async fn backfill_round(&self, assignment: &Assignment) -> Result<bool, SealError> {
        let _round = self.round.lock().await;
        let manifest = &self.job.metadata().manifest();
        let mut queued = queued_segments(manifest, assignment);
        queued.retain(|(_, segment)| !self.given_up.lock().contains(&segment.id));
        // Most queries are for recent data, and chunk ids are nearly in time order.
        queued.sort_by_cached_key(|(_, segment)| Reverse(segment.chunks.iter().next()));
        queued.truncate(ROUND_SEGMENTS_PER_THREAD * self.threads);
        let build = |(namespace, segment): &(&'_ Arc<NamespaceManifest>, &'_ Arc<SegmentRecord>)| {
            let (namespace, segment) = (Arc::clone(namespace), Arc::clone(segment));
            async move {
                let outcome =
                    usage::charge(&namespace.name, self.backfill(manifest, &namespace, &segment)).await;
                self.given_up.lock().extend(
                    outcome.as_ref().is_err_and(|error| !error.kind().is_retryable()).then_some(segment.id),
                );
                outcome
            }
        };
        let builds: Vec<_> = queued.iter().map(build).collect();
        let outcomes: Vec<_> = stream::iter(builds).buffer_unordered(self.threads).collect().await;
        outcomes.into_iter().try_fold(false, |_, outcome| outcome.map(|()| true))
    }

    /// Losing the compare-and-swap to a concurrent commit is not an error.
    async fn backfill(
        &self,
        manifest: &Manifest,
        namespace: &NamespaceManifest,
        segment: &SegmentRecord,
    ) -> Result<(), SealError> {
        let Some(mut builders) = IndexBuilders::new(manifest, namespace.id, segment.id, self.chunks_max)
        else {
            return Ok(());
        };
        let chunks = chunks_of(namespace, [segment]);
        let bytes =
            chunks.iter().take(self.chunks_max).map(|(chunk, _)| RewriteConfig::building_bytes(chunk)).sum();
        let _memory = self.job.memory().reserve(MemoryUse::Jobs, bytes).await;
        for (chunk, pack) in chunks {
            if !is_needed(&self.job.metadata().manifest(), namespace, segment.id) {
                return Ok(());
            }
            let rows = self
                .packs
                .chunk_texts_once(
                    manifest,
                    PackedChunk { namespace: namespace.id, pack: &pack, chunk: chunk.chunk },
                )
                .await?;
            let added = usage::spawn_blocking(move || {
                builders.add(chunk.chunk, &rows.rows, &rows.offsets).map(|()| builders)
            });
            builders = added.await.map_err(ReadError::from)?.map_err(SealingError::from)?;
        }
        let coverage = usage::spawn_blocking(move || builders.finish())
            .await
            .map_err(ReadError::from)?
            .map_err(SealingError::from)?;
        Ok(self.committer.commit_coverage(self.writer.upload(manifest, coverage).await?).await?)
    }
}

/// Whether a segment still exists and lacks an index.
fn is_needed(newest: &Manifest, namespace: &NamespaceManifest, segment: SegmentId) -> bool {
    newest.namespace(namespace.id).is_some_and(|found| {
        found.segments.contains_key(&segment) && !super::is_covered(newest, found, segment)
    })
}

/// Outdated segments are left to the rebuilder, which replaces them.
fn queued_segments<'m>(
    manifest: &'m Manifest,
    assignment: &Assignment,
) -> Vec<(&'m Arc<NamespaceManifest>, &'m Arc<SegmentRecord>)> {
    let (version, mut seen, mut queued) =
        (definition_version(manifest.storage_version()), FxHashSet::default(), Vec::new());
    for namespace in manifest
        .indexes
        .iter()
        .flat_map(|index| manifest.namespaces_of(index))
        .filter(|namespace| seen.insert(namespace.id))
    {
        let Some(newest) = defined_after(manifest, &namespace.name, Default::default()).pop() else {
            continue;
        };
        let lacking =
            namespace.segments.values().filter(|segment| namespace.indexed_as_of(segment.id).0 < newest.id.0);
        let own = lacking.filter(|segment| {
            segment.definition_version == version && assignment.contains_segment(namespace.id, segment.id)
        });
        queued.extend(own.map(|segment| (namespace, segment)));
    }
    queued
}
