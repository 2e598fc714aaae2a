//! Uploads an object and commits it. Shared by sealing, merging, indexing and embedding.
//!
//! The command is a compare-and-swap. It is retried unchanged while its outcome is unknown. For every job,
//! the only rejection that is not an error is that the object's inputs no longer exist:
//! - If a namespace was dropped, its part is removed and the others are proposed again. The object keeps some
//!   unreferenced bytes, so this is not done if the namespace must be purged.
//! - In any other case, such as a concurrent commit or a removed model, nothing is committed and the job
//!   plans again from the newer manifest.
//!
//! Not handled here: the contents of objects and the steps after a commit (each job's module), and batches,
//! whose commits have their own ordering and retry policy (`siltstone-ingest`).

mod part;

pub(crate) use part::ObjectPart;

use crate::job::JobSession;
use siltstone_core::{Epoch, ErrorKind, NamespaceId, ObjectId};
use siltstone_format::command::{
    CommandBody, CommitCoverage, CommitPurge, CoverageChange, NamespacePurge, Rejection,
};
use siltstone_format::container::{ObjectKind, ObjectWriter, SectionKind};
use siltstone_format::manifest::{CheckedRange, Manifest, ObjectRecord};
use siltstone_metadata_client::{ClientError, MetadataClientExt};
use siltstone_runtime::keys;
use siltstone_runtime::retry_policy::RetryPolicy;
use siltstone_store::{ObjectStore, StoreError};
use std::sync::Arc;

/// A failure to commit an object.
#[derive(Debug, thiserror::Error)]
pub enum CommitError {
    /// The upload to the object store failed.
    #[error(transparent)]
    Store(#[from] StoreError),
    /// The metadata group failed to apply the commit or to allocate ids.
    #[error(transparent)]
    Metadata(#[from] ClientError),
}

impl CommitError {
    /// Returns the error category.
    #[must_use]
    pub fn kind(&self) -> ErrorKind {
        match self {
            Self::Store(error) => error.kind(),
            Self::Metadata(error) => error.kind(),
        }
    }
}

/// An object under construction, with ids for its contents.
pub(crate) struct NewObject {
    epoch: Epoch,
    id: ObjectId,
    ids: std::vec::IntoIter<u64>,
    writer: ObjectWriter,
}

impl NewObject {
    pub(crate) const fn id(&self) -> ObjectId {
        self.id
    }

    /// Returns an unused id.
    pub(crate) fn next_id(&mut self) -> u64 {
        next_of(&mut self.ids)
    }

    /// Adds a section and returns its byte range.
    pub(crate) fn add(&mut self, kind: SectionKind, bytes: &[u8]) -> CheckedRange {
        self.writer.add(kind, bytes)
    }

    pub(crate) const fn writer(&mut self) -> &mut ObjectWriter {
        &mut self.writer
    }
}

fn next_of(ids: &mut std::vec::IntoIter<u64>) -> u64 {
    ids.next().expect("a job allocates as many ids as it uses")
}

/// Builds and commits objects for one job.
pub(crate) struct Committer {
    job: Arc<JobSession>,
    store: Arc<dyn ObjectStore>,
}

impl Committer {
    pub(crate) const fn new(job: Arc<JobSession>, store: Arc<dyn ObjectStore>) -> Self {
        Self { job, store }
    }

    /// Starts an empty object in the job's current epoch, with ids for `things` items.
    pub(crate) async fn begin(&self, things: usize) -> Result<NewObject, CommitError> {
        let (epoch, ids) = self.job.ids(1 + things).await?;
        let mut ids = ids.into_iter();
        let id = ObjectId(next_of(&mut ids));
        Ok(NewObject { epoch, id, ids, writer: ObjectWriter::new(ObjectKind::Object) })
    }

    /// Uploads an object and commits its changes to each namespace. Returns false if nothing was committed
    /// because its inputs no longer exist.
    pub(crate) async fn commit<P: ObjectPart>(
        &self,
        manifest: &Manifest,
        object: NewObject,
        parts: Vec<P>,
    ) -> Result<bool, CommitError> {
        self.commit_covered(manifest, object, parts, Vec::new()).await
    }

    /// Like [`commit`](Self::commit), for a purge. One without new parts has no object.
    pub(crate) async fn commit_purge(
        &self,
        manifest: &Manifest,
        object: NewObject,
        part: NamespacePurge,
    ) -> Result<bool, CommitError> {
        if !(part.merge.packs_out.is_empty()
            && part.merge.segments_out.is_empty()
            && part.sets_out.is_empty())
        {
            return self.commit(manifest, object, vec![part]).await;
        }
        match self
            .apply(CommandBody::CommitPurge(CommitPurge { epoch: object.epoch, object: None, part }))
            .await?
        {
            Err(error) if matches!(error.kind(), ErrorKind::Conflict | ErrorKind::NotFound) => Ok(false),
            outcome => Ok(outcome.map(|()| true)?),
        }
    }

    /// Stores an object. It must be readable before any command references it (MF-1).
    pub(crate) async fn upload(
        &self,
        manifest: &Manifest,
        object: NewObject,
    ) -> Result<ObjectRecord, CommitError> {
        let (epoch, id, finished) = (object.epoch, object.id, object.writer.finish());
        let record =
            ObjectRecord { id, epoch, len_bytes: finished.bytes.len() as u64, footer: finished.footer };
        self.store.put(&keys::of_object(manifest, epoch, id), finished.bytes.into()).await?;
        Ok(record)
    }

    /// Commits a backfill whose segments are uploaded. Nothing is committed if its default segment has
    /// changed or the job has a new epoch.
    pub(crate) async fn commit_coverage(&self, change: CoverageChange) -> Result<(), CommitError> {
        let epoch = self.job.epoch().await?;
        if !is_of_epoch(&change, epoch) {
            return Ok(());
        }
        match self
            .apply(CommandBody::CommitCoverage(CommitCoverage { epoch, base: None, parts: vec![change] }))
            .await?
        {
            Err(error)
                if matches!(error.kind(), ErrorKind::Conflict | ErrorKind::NotFound | ErrorKind::Fenced) =>
            {
                Ok(())
            }
            outcome => Ok(outcome?),
        }
    }

    /// Returns the outcome of a command, or fails if the job needs a new epoch and cannot register one.
    async fn apply(&self, command: CommandBody) -> Result<Result<(), ClientError>, CommitError> {
        let outcome = repeated(self.job.retry_policy(), || self.job.metadata().apply(command.clone())).await;
        self.job.renew_if_fenced(&outcome).await?;
        Ok(outcome.map(drop))
    }

    /// Like [`commit`](Self::commit), and commits the uploaded segments that named indexes have for the new
    /// segments in the same step.
    pub(crate) async fn commit_covered<P: ObjectPart>(
        &self,
        manifest: &Manifest,
        object: NewObject,
        mut parts: Vec<P>,
        mut coverage: Vec<CoverageChange>,
    ) -> Result<bool, CommitError> {
        let (record, metadata) = (self.upload(manifest, object).await?, self.job.metadata());
        let (id, epoch) = (record.id, record.epoch);
        while !parts.is_empty() {
            coverage.retain(|change| {
                is_of_epoch(change, epoch) && parts.iter().any(|part| part.namespace() == change.namespace)
            });
            let outcome = self
                .apply(part::covered(P::command(manifest, epoch, record, parts.clone()), &coverage))
                .await?;
            match outcome {
                Ok(()) => {
                    self.job.note_commit();
                    return Ok(true);
                }
                // The rejected command changed nothing, and no copy of it can be accepted later, because
                // namespace ids are never reused. It is therefore safe to reference the object from a new
                // command with the remaining parts.
                Err(ClientError::Rejected(Rejection::UnknownNamespace { namespace }))
                    if !is_purged(&metadata.manifest(), &parts) =>
                {
                    tracing::info!(object = id.0, %namespace,
                        "namespace was dropped concurrently; committing the others without it");
                    let manifest = metadata.manifest();
                    let is_left =
                        |part: NamespaceId| part != namespace && manifest.namespaces.contains_key(&part);
                    parts.retain(|part| is_left(part.namespace()));
                }
                Err(error) if matches!(error.kind(), ErrorKind::Conflict | ErrorKind::NotFound) => {
                    tracing::info!(object = id.0, %error, "object not committed: its inputs no longer exist");
                    return Ok(false);
                }
                Err(error) => return Err(error.into()),
            }
        }
        Ok(false)
    }
}

fn is_of_epoch(change: &CoverageChange, epoch: Epoch) -> bool {
    change.added.iter().all(|(object, _)| object.epoch == epoch)
}

/// Whether a delete request has removed the namespace of one of the parts.
fn is_purged<P: ObjectPart>(manifest: &Manifest, parts: &[P]) -> bool {
    let mut removals = manifest.delete_requests.values().filter(|request| request.is_whole_namespace);
    removals.any(|request| parts.iter().any(|part| part.namespace() == request.namespace))
}

/// Retries the same command while its outcome is unknown, up to the timeout. Returns the outcome of the last
/// attempt.
async fn repeated<T, F, Fut>(retry_policy: &RetryPolicy, mut propose: F) -> Result<T, ClientError>
where
    F: FnMut() -> Fut,
    Fut: Future<Output = Result<T, ClientError>>,
{
    let started = tokio::time::Instant::now();
    loop {
        match propose().await {
            Err(error) if retry_policy.should_retry(&error, started) => {
                tokio::time::sleep(retry_policy.retry()).await
            }
            outcome => return outcome,
        }
    }
}
