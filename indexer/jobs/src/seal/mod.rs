//! Sealing turns closed chunks into packs and segments: read, encode, upload, and commit with one
//! compare-and-swap. The batches are then obsolete.
//!
//! Not handled here: closing chunks (the writer and the metadata group) and merging.

mod plan;

pub use plan::{SealConfig, SealPlan, SealUnit};

use crate::backoff::Backoff;
use crate::commit::{CommitError, Committer, NewObject};
use crate::job::JobSession;
use crate::named_index::{CoverageWriter, IndexBuilders};
use futures::stream::{self, StreamExt, TryStreamExt};
use siltstone_core::{ChunkId, ErrorKind, ObjectId, PackId, SegmentId};
use siltstone_format::command::{ChunkEnd, CoverageChange, NamespaceSeal};
use siltstone_format::manifest::{Manifest, SliceRef};
use siltstone_runtime::assignment::Assignment;
use siltstone_runtime::memory::MemoryUse;
use siltstone_runtime::problems::BackgroundErrors;
use siltstone_runtime::read::{LiveRows, PackCache, ReadError};
use siltstone_runtime::sealing::{BuiltUnit, SealingError, build_unit};
use siltstone_runtime::usage;
use siltstone_store::ObjectStore;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::Mutex;
use tokio::time::Instant;

/// The number of slices read concurrently. A member that takes over a namespace may have none in memory, and
/// a slowly filled chunk has hundreds.
const SLICES_AT_ONCE: usize = 16;

/// The chunks that the named indexes of one unit hold together. Four indexes can then be built without an
/// intermediate merge.
const INDEXED_CHUNKS_MAX: usize = 256;

/// A failure to build packs and segments while sealing, merging or expiring.
#[derive(Debug, thiserror::Error)]
pub enum SealError {
    /// Rows can't be read.
    #[error("failed to build packs and segments: {0}")]
    View(#[from] ReadError),
    /// A pack or a segment can't be built.
    #[error(transparent)]
    Sealing(#[from] SealingError),
    /// The commit failed.
    #[error("failed to commit packs and segments: {0}")]
    Commit(#[from] CommitError),
}

impl SealError {
    /// Returns the error category.
    #[must_use]
    pub fn kind(&self) -> ErrorKind {
        match self {
            Self::View(error) => error.kind(),
            Self::Sealing(error) => error.kind(),
            Self::Commit(error) => error.kind(),
        }
    }

    /// Whether the inputs caused the failure, so that work on other inputs can still succeed.
    pub(crate) fn is_caused_by_input(&self) -> bool {
        !matches!(self, Self::Commit(_)) && !self.kind().is_retryable()
    }
}

/// The background job that seals closed chunks.
pub struct Sealer {
    config: SealConfig,
    job: Arc<JobSession>,
    committer: Committer,
    coverage: CoverageWriter,
    packs: Arc<PackCache>,
    live: Arc<LiveRows>,
    threads: usize,
    round: Mutex<()>,
}

impl Sealer {
    /// Creates a sealer.
    #[must_use]
    pub fn new(
        config: SealConfig,
        job: Arc<JobSession>,
        store: Arc<dyn ObjectStore>,
        packs: Arc<PackCache>,
        live: Arc<LiveRows>,
    ) -> Self {
        let (threads, coverage) = (crate::build_threads(), CoverageWriter::new(&job, &store));
        let committer = Committer::new(job.clone(), store);
        Self { config, job, committer, coverage, packs, live, threads, round: Mutex::new(()) }
    }

    /// Seals chunks as they are closed, until the metadata client shuts down.
    pub async fn run(self: Arc<Self>, problems: BackgroundErrors) {
        let (mut manifests, mut reassignments) =
            (self.job.metadata().watch(), self.job.assignment().changes());
        let mut waiting_since: Option<Instant> = None;
        let mut backoff = self.job.backoff();
        loop {
            let manifest = manifests.borrow_and_update().clone();
            let planned_at = Instant::now();
            let plan = self.plan(&manifest, self.job.assignment(), &backoff);
            waiting_since = (!plan.is_empty()).then(|| waiting_since.unwrap_or_else(Instant::now));
            let due = waiting_since.map(|since| since + Duration::from_millis(self.config.wait_ms_max));
            if plan.is_full
                || plan.body_bytes >= self.config.body_bytes_min
                || due.is_some_and(|due| due <= Instant::now())
            {
                waiting_since = None;
                if let Err(error) = self.seal_round(self.job.assignment(), &mut backoff).await {
                    problems.note(&error);
                    if !error.is_caused_by_input() {
                        tokio::time::sleep(self.job.retry_policy().failure()).await;
                    }
                }
                continue;
            }
            tokio::select! {
                changed = manifests.changed() => if changed.is_err() { return },
                () = reassignments.next() => {}
                () = until(due) => {}
                () = backoff.next_retry(planned_at) => {}
            }
        }
    }

    /// Seals everything that is closed now.
    pub(crate) async fn seal_all(&self, assignment: &Assignment) -> Result<(), SealError> {
        while self.seal_round(assignment, &mut self.job.backoff()).await? {}
        Ok(())
    }

    fn plan(&self, manifest: &Manifest, assignment: &Assignment, backoff: &Backoff<ChunkId>) -> SealPlan {
        SealPlan::of(manifest, &self.config, &|namespace| assignment.contains(namespace), backoff)
    }

    /// Seals one object's worth of closed chunks and returns whether there were any. Rounds run one at a
    /// time, because two would pick the same chunks.
    async fn seal_round(
        &self,
        assignment: &Assignment,
        backoff: &mut Backoff<ChunkId>,
    ) -> Result<bool, SealError> {
        let _round = self.round.lock().await;
        let manifest = self.job.metadata().manifest();
        let plan = self.plan(&manifest, assignment, backoff);
        if plan.is_empty() {
            return Ok(false);
        }
        let bytes_of =
            |unit: &SealUnit| (unit.namespace, unit.chunks.iter().map(|(_, chunk)| chunk.body_bytes).sum());
        usage::shared_step(&manifest, plan.units.iter().map(bytes_of))
            .scope(self.seal(&manifest, &plan, backoff))
            .await?;
        Ok(true)
    }

    /// Executes a plan as one object and one commit. Losing the compare-and-swap to a concurrent commit is
    /// not an error. A unit that cannot be built is an error only after the others are committed.
    async fn seal(
        &self,
        manifest: &Manifest,
        plan: &SealPlan,
        backoff: &mut Backoff<ChunkId>,
    ) -> Result<(), SealError> {
        let _memory = self.job.memory().reserve(MemoryUse::Seals, SealConfig::COPIES * plan.body_bytes).await;
        let mut object = self.committer.begin(2 * plan.units.len()).await?;
        let id = object.id();
        let units: Vec<_> = plan
            .units
            .iter()
            .map(|unit| (unit, PackId(object.next_id()), SegmentId(object.next_id())))
            .collect();
        let build =
            |(unit, pack, segment)| async move { self.build(manifest, unit, id, pack, segment).await };
        let builds: Vec<_> = units.into_iter().map(build).collect();
        let mut builds = stream::iter(builds).buffered(self.threads);
        let mut units = Vec::new();
        let mut built = Vec::new();
        let mut coverage = Vec::new();
        let mut outcome = Ok(());
        for unit in &plan.units {
            match builds.next().await.expect("each unit has a build") {
                Ok((parts, covered)) => {
                    units.push(unit);
                    built.push(parts);
                    coverage.extend(covered);
                }
                Err(error) if error.is_caused_by_input() => {
                    backoff.note(unit.chunks.iter().map(|(chunk, _)| *chunk));
                    outcome = outcome.and(Err(error));
                }
                Err(error) => return Err(error),
            }
        }
        if !units.is_empty() {
            let parts = place(&mut object, &units, built);
            if self.committer.commit_covered(manifest, object, parts, coverage).await? {
                self.forget_live(&units);
            }
        }
        outcome
    }

    async fn build(
        &self,
        manifest: &Manifest,
        unit: &SealUnit,
        object: ObjectId,
        pack: PackId,
        segment: SegmentId,
    ) -> Result<(BuiltUnit, Option<CoverageChange>), SealError> {
        let mut chunks = Vec::with_capacity(unit.chunks.len());
        for (id, record) in &unit.chunks {
            let read = |slice: SliceRef| async move {
                self.packs
                    .slice_rows(manifest, unit.namespace, &self.live, &slice)
                    .await
                    .map(|rows| (slice.first_offset, rows))
            };
            let reads: Vec<_> = record.slices.iter().copied().map(read).collect();
            let slices: Vec<_> = stream::iter(reads).buffered(SLICES_AT_ONCE).try_collect().await?;
            chunks.push((record.sealed(*id), slices));
        }
        let target = (unit.namespace, manifest.storage_version());
        let mut indexes = IndexBuilders::new(manifest, unit.namespace, segment, INDEXED_CHUNKS_MAX);
        // A named index that cannot be built must not stop sealing. The backfill tries again, and reports the
        // error.
        let build = move || {
            let built = build_unit(target, chunks, object, pack, segment, &mut |chunk, rows, offsets| {
                indexes.take_if(|indexes| indexes.add(chunk, rows, offsets).is_err());
            });
            built.map(|built| (built, indexes.and_then(|indexes| indexes.finish().ok())))
        };
        Ok(match usage::spawn_blocking(build).await.map_err(ReadError::from)?? {
            (built, Some(coverage)) => (built, Some(self.coverage.upload(manifest, coverage).await?)),
            (built, None) => (built, None),
        })
    }

    fn forget_live(&self, units: &[&SealUnit]) {
        for slice in units.iter().flat_map(|unit| &unit.chunks).flat_map(|(_, record)| record.slices.iter()) {
            self.live.remove(slice.batch, slice.range.offset);
        }
    }
}

/// Adds the built units to the object and returns the changes to each namespace.
fn place(object: &mut NewObject, units: &[&SealUnit], built: Vec<BuiltUnit>) -> Vec<NamespaceSeal> {
    let mut parts: BTreeMap<_, NamespaceSeal> = BTreeMap::new();
    let part_of =
        |namespace| NamespaceSeal { namespace, inputs: Vec::new(), packs: Vec::new(), segments: Vec::new() };
    let (packs, segments) = BuiltUnit::place(built, object.writer());
    for ((unit, pack), segment) in units.iter().zip(packs).zip(segments) {
        let part = parts.entry(unit.namespace).or_insert_with(|| part_of(unit.namespace));
        part.inputs.extend(
            unit.chunks
                .iter()
                .map(|(chunk, record)| ChunkEnd { chunk: *chunk, end_offset: record.next_offset }),
        );
        part.packs.push(pack);
        part.segments.push(segment);
    }
    parts.into_values().collect()
}

async fn until(at: Option<Instant>) {
    match at {
        Some(at) => tokio::time::sleep_until(at).await,
        None => std::future::pending().await,
    }
}
