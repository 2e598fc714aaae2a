//! An object is put on the store, then committed: what sealing, merging, indexing and embedding share.
//!
//! The command is a compare-and-swap. It is repeated, the very same, while its outcome is unknown; then one rule says what is forgiven, whichever job
//! asks: that what the object was built on is gone.
//! - A namespace was dropped: its part falls away, and the others are proposed again. The object keeps bytes that nothing names.
//! - Anything else, be it that somebody was first or that a model was removed: nothing is committed, and the job plans anew from the newer manifest.
//!
//! What is deliberately not here: what lies in an object, and what a job does once it is committed (each job's folder); batches, whose commits have
//! an order and a patience of their own (`ingest`).

mod part;

pub(crate) use part::ObjectPart;

use crate::job::JobLife;
use siltstone_core::{Epoch, ErrorKind, NamespaceId, ObjectId};
use siltstone_format::command::Rejection;
use siltstone_format::container::{ObjectKind, ObjectWriter, SectionKind};
use siltstone_format::manifest::{CheckedRange, Manifest, ObjectRecord};
use siltstone_metadata_client::{ClientError, MetadataClientExt};
use siltstone_runtime::keys;
use siltstone_runtime::patience::Patience;
use siltstone_store::{ObjectStore, StoreError};
use std::sync::Arc;

/// Why an object is not committed.
#[derive(Debug, thiserror::Error)]
pub enum CommitError {
    /// The object store does not take it.
    #[error(transparent)]
    Store(#[from] StoreError),
    /// The metadata group does not take the commit, or gives no ids.
    #[error(transparent)]
    Metadata(#[from] ClientError),
}

impl CommitError {
    /// What the caller should do about it.
    #[must_use]
    pub fn kind(&self) -> ErrorKind {
        match self {
            Self::Store(error) => error.kind(),
            Self::Metadata(error) => error.kind(),
        }
    }
}

/// An object that is being made, and the ids for what lies in it.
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

    /// An id that was not used.
    pub(crate) fn next_id(&mut self) -> u64 {
        next_of(&mut self.ids)
    }

    /// Adds a section; where it lies.
    pub(crate) fn add(&mut self, kind: SectionKind, bytes: &[u8]) -> CheckedRange {
        self.writer.add(kind, bytes)
    }
}

fn next_of(ids: &mut std::vec::IntoIter<u64>) -> u64 {
    ids.next().expect("a job asks for as many ids as it uses")
}

/// Makes and commits objects for one job.
pub(crate) struct Committer {
    job: Arc<JobLife>,
    store: Arc<dyn ObjectStore>,
}

impl Committer {
    pub(crate) const fn new(job: Arc<JobLife>, store: Arc<dyn ObjectStore>) -> Self {
        Self { job, store }
    }

    /// An empty object of the job's present epoch, with ids for so many things in it.
    pub(crate) async fn begin(&self, things: usize) -> Result<NewObject, CommitError> {
        let (epoch, ids) = self.job.ids(1 + things).await?;
        let mut ids = ids.into_iter();
        let id = ObjectId(next_of(&mut ids));
        Ok(NewObject { epoch, id, ids, writer: ObjectWriter::new(ObjectKind::Object) })
    }

    /// Puts an object, and commits what it changes in each namespace. Whether that is so now; if not, what it was built on is gone.
    pub(crate) async fn commit<P>(&self, manifest: &Manifest, object: NewObject, mut parts: Vec<P>) -> Result<bool, CommitError>
    where
        P: ObjectPart,
    {
        let NewObject { epoch, id, writer, .. } = object;
        let finished = writer.finish();
        let record = ObjectRecord { id, epoch, len_bytes: finished.bytes.len() as u64, footer: finished.footer };
        // MF-1: it is readable before any command names it.
        self.store.put(&keys::of_object(manifest, epoch, id), finished.bytes.into()).await?;
        while !parts.is_empty() {
            let command = P::command(epoch, record, parts.clone());
            let metadata = self.job.metadata();
            let outcome = repeated(self.job.patience(), || metadata.apply(command.clone())).await;
            self.job.renew_if_fenced(&outcome).await?;
            match outcome {
                Ok(_) => {
                    self.job.note_commit();
                    return Ok(true);
                }
                // A refusal changed nothing, and no copy of that command can be accepted later: a namespace's id never comes again. So the object
                // may be named by another command, which has the other parts.
                Err(ClientError::Rejected(Rejection::UnknownNamespace { namespace })) => {
                    tracing::info!(object = id.0, %namespace, "a namespace was dropped meanwhile; the others are committed without it");
                    let manifest = metadata.manifest();
                    let is_left = |part: NamespaceId| part != namespace && manifest.namespaces.contains_key(&part);
                    parts.retain(|part| is_left(part.namespace()));
                }
                Err(error) if matches!(error.kind(), ErrorKind::Conflict | ErrorKind::NotFound) => {
                    tracing::info!(object = id.0, %error, "what an object was built on is gone meanwhile");
                    return Ok(false);
                }
                Err(error) => return Err(error.into()),
            }
        }
        Ok(false)
    }
}

/// Repeats the very same command while its outcome is unknown, for a while; then the last try's outcome.
async fn repeated<T, F, Fut>(patience: &Patience, mut propose: F) -> Result<T, ClientError>
where
    F: FnMut() -> Fut,
    Fut: Future<Output = Result<T, ClientError>>,
{
    let started = tokio::time::Instant::now();
    loop {
        match propose().await {
            Err(error) if patience.tries_again(&error, started) => tokio::time::sleep(patience.retry()).await,
            outcome => return outcome,
        }
    }
}
