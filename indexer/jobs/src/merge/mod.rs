//! Merges segments and packs of similar size. Only structures and locations are rewritten, never row addresses (RA-1), and query results do not
//! change (RK-1). Segments of an older index version are rebuilt (`rebuild`) instead of merged.
//!
//! Not handled here: tracking the live parts of a namespace (the manifest) and deleting replaced objects (`gc`).

mod pack;
mod plan;
mod rebuild;
mod segment;

pub(crate) use pack::{PlacedChunk, write_pack};
pub use plan::{MergeConfig, MergePlan};
pub use rebuild::Rebuilder;
pub(crate) use segment::{chunks_of, write_segment};

use crate::commit::Committer;
use crate::job::JobSession;
use crate::seal::{DEFAULT_DEFINITION_VERSION, SealError};
use siltstone_core::{ObjectId, PackId, SegmentId};
use siltstone_format::command::NamespaceMerge;
use siltstone_format::container::SectionKind;
use siltstone_format::manifest::{ByteRange, CheckedRange, ChunkList, Manifest, NamespaceManifest, SegmentRecord};
use siltstone_runtime::assignment::Assignment;
use siltstone_runtime::problems::BackgroundErrors;
use siltstone_runtime::read::{PackCache, ReadError, SegmentCache};
use siltstone_runtime::usage;
use siltstone_segment::SegmentReader;
use siltstone_store::ObjectStore;
use std::sync::Arc;
use tokio::sync::{Mutex, MutexGuard};

/// The background job that merges, one namespace at a time.
pub struct Merger {
    config: MergeConfig,
    job: Arc<JobSession>,
    committer: Committer,
    packs: Arc<PackCache>,
    segments: Arc<SegmentCache>,
    round: Mutex<()>,
}

impl Merger {
    /// Creates a merger.
    #[must_use]
    pub fn new(config: MergeConfig, job: Arc<JobSession>, store: Arc<dyn ObjectStore>, packs: Arc<PackCache>, segments: Arc<SegmentCache>) -> Self {
        let committer = Committer::new(job.clone(), store);
        Self { config, job, committer, packs, segments, round: Mutex::new(()) }
    }

    /// Merges segments as they arrive, until the metadata client shuts down.
    pub async fn run(self: Arc<Self>, problems: BackgroundErrors) {
        let (mut manifests, mut reassignments) = (self.job.metadata().watch(), self.job.assignment().changes());
        loop {
            manifests.mark_unchanged();
            match self.merge_one(self.job.assignment()).await {
                Ok(true) => continue,
                Ok(false) => {}
                Err(error) => {
                    problems.note(&format_args!("failed to merge: {error}"));
                    tokio::time::sleep(self.job.patience().failure()).await;
                }
            }
            tokio::select! {
                changed = manifests.changed() => if changed.is_err() { return },
                () = reassignments.next() => {}
            }
        }
    }

    /// Pauses merging in this process while the guard is held. Used while splitting.
    pub(crate) async fn pause(&self) -> MutexGuard<'_, ()> {
        self.round.lock().await
    }

    /// Merges until no plan is left.
    pub(crate) async fn merge_all(&self, assignment: &Assignment) -> Result<(), SealError> {
        while self.merge_one(assignment).await? {}
        Ok(())
    }

    /// Executes the first plan for the newest manifest and returns whether there was one. Merges run one at a time, because two would pick the
    /// same inputs.
    async fn merge_one(&self, assignment: &Assignment) -> Result<bool, SealError> {
        let _round = self.round.lock().await;
        let manifest = &self.job.metadata().manifest();
        let planned = assignment.of(manifest).map(|namespace| (namespace, MergePlan::of(namespace, &self.config))).find(|(_, plan)| !plan.is_empty());
        let Some((namespace, plan)) = planned else {
            return Ok(false);
        };
        usage::charge(&namespace.name, self.merge(manifest, namespace, plan)).await.map(|()| true)
    }

    async fn merge(&self, manifest: &Manifest, namespace: &NamespaceManifest, plan: MergePlan) -> Result<(), SealError> {
        let mut object = self.committer.begin(2).await?;
        let (id, pack, segment) = (object.id(), PackId(object.next_id()), SegmentId(object.next_id()));
        let mut part = NamespaceMerge {
            namespace: namespace.id,
            segments_in: plan.segments.iter().map(|segment| segment.id).collect(),
            segments_out: Vec::new(),
            packs_in: plan.packs.iter().map(|pack| pack.id).collect(),
            packs_out: Vec::new(),
        };
        if !plan.packs.is_empty() {
            let chunks = plan.packs.iter().flat_map(|pack| pack.chunks.iter().map(move |chunk| (chunk, pack.clone()))).collect();
            let (bytes, mut pack) = write_pack(&self.packs, manifest, namespace.id, chunks, (id, pack)).await?;
            pack.place(object.add(SectionKind::Pack, &bytes));
            part.packs_out.push(pack.0);
        }
        if !plan.segments.is_empty() {
            let (bytes, mut segment) = self.join_segments(manifest, namespace, &plan.segments, id, segment).await?;
            let at = object.add(SectionKind::Segment, &bytes);
            segment.range = at.range();
            segment.footer = at;
            part.segments_out.push(segment);
        }
        let (segments, packs) = (part.segments_in.clone(), part.packs_in.clone());
        if self.committer.commit(manifest, object, vec![part]).await? {
            self.segments.forget(&segments);
            self.packs.forget(&packs);
        }
        Ok(())
    }

    async fn join_segments(
        &self,
        manifest: &Manifest,
        namespace: &NamespaceManifest,
        inputs: &[Arc<SegmentRecord>],
        object: ObjectId,
        id: SegmentId,
    ) -> Result<(Vec<u8>, SegmentRecord), SealError> {
        let mut readers: Vec<Arc<SegmentReader>> = Vec::with_capacity(inputs.len());
        for input in inputs {
            readers.push(self.segments.open_once(manifest, namespace.id, input).await?);
        }
        let mut chunks: Vec<_> = inputs.iter().flat_map(|input| input.chunks.iter()).collect();
        chunks.sort_unstable();
        let bytes = usage::spawn_blocking(move || siltstone_segment::merge(&readers.iter().map(Arc::as_ref).collect::<Vec<_>>()))
            .await
            .map_err(ReadError::from)??;
        let record = SegmentRecord {
            id,
            object,
            range: ByteRange::default(),
            footer: CheckedRange::default(),
            definition_version: DEFAULT_DEFINITION_VERSION,
            rows: inputs.iter().map(|input| input.rows).sum(),
            chunks: ChunkList::new(&chunks).map_err(|error| SealError::Record(error.to_string()))?,
        };
        Ok((bytes, record))
    }
}
