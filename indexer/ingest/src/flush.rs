//! One flush: encode the batch, put it on the object store, commit it, tell which slices exist.
//!
//! Entries exist by the commit alone. So a put that takes too long can be given up and its senders refused: nothing of them appears later, whatever
//! becomes of the object. They hear of it before they give up by themselves, which the OpenTelemetry collector does after 5 s.

use super::append::Flush;
use super::error::IngestError;
use super::group::GroupHealth;
use super::push::SlicePusher;
use bytes::Bytes;
use siltstone_core::{BatchId, CommitToken, Epoch, ErrorKind, NamespaceId};
use siltstone_format::Rows;
use siltstone_format::batch::BatchWriter;
use siltstone_format::command::{ClientKey, CommitBatch, Rejection, SliceCommit, SliceOutcome};
use siltstone_format::manifest::{BatchRecord, CheckedRange};
use siltstone_metadata_client::{ClientError, MetadataClient, MetadataClientExt};
use siltstone_runtime::keys;
use siltstone_runtime::patience::Patience;
use siltstone_runtime::read::LiveRows;
use siltstone_runtime::storage::StorageHealth;
use siltstone_runtime::usage::{self, WorkContext};
use siltstone_store::{ObjectKey, ObjectStore};
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::watch;

/// What flushes need.
#[derive(Clone)]
pub(super) struct Flusher {
    pub(super) store: Arc<dyn ObjectStore>,
    pub(super) metadata: Arc<dyn MetadataClient>,
    pub(super) live: Arc<LiveRows>,
    pub(super) pusher: SlicePusher,
    pub(super) patience: Patience,
    pub(super) storage: StorageHealth,
    pub(super) group: GroupHealth,
}

/// A committed flush.
#[derive(Debug)]
pub(super) struct Flushed {
    pub(super) token: CommitToken,
    /// Client batches that had come before.
    pub(super) duplicates: Vec<(NamespaceId, ClientKey)>,
    /// Namespaces that were dropped meanwhile: what was to go there is nowhere.
    pub(super) dropped: Vec<NamespaceId>,
}

/// The order of commits: batches are encoded and put side by side, but a chunk's offsets must be committed one after another.
pub(super) struct Turn {
    /// How far the flush before is; `None` for the first.
    before: Option<watch::Receiver<Progress>>,
    own: watch::Sender<Progress>,
}

/// How far a flush is.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum Progress {
    /// No commit of it was proposed.
    Preparing,
    /// It may be committed, or come to be.
    Committing,
    Committed,
}

impl Turn {
    /// The turn after that of another flush, and what tells how far this one is.
    pub(super) fn after(before: Option<watch::Receiver<Progress>>) -> (Self, watch::Receiver<Progress>) {
        let (own, told) = watch::channel(Progress::Preparing);
        (Self { before, own }, told)
    }

    /// Waits until the flush before is committed.
    async fn come(&self) -> Result<(), IngestError> {
        if let Some(mut before) = self.before.clone()
            && before.wait_for(|before| *before == Progress::Committed).await.is_err()
        {
            return Err(IngestError::Restarted { cause: "the flush before failed".to_owned(), kind: ErrorKind::Unavailable });
        }
        self.own.send_replace(Progress::Committing);
        Ok(())
    }

    fn pass_on(&self) {
        self.own.send_replace(Progress::Committed);
    }
}

struct Encoded {
    bytes: Bytes,
    commit: CommitBatch,
    rows: Vec<Arc<Rows>>,
}

impl Flusher {
    /// Makes a flush's rows durable, then existent. Nothing is acknowledged before this returns (AK-1).
    pub(super) async fn flush(&self, flush: Flush, epoch: Epoch, batch: BatchId, turn: Turn) -> Result<Flushed, IngestError> {
        if flush.slices.is_empty() {
            turn.come().await?;
            let token = self.metadata.close_chunks(epoch, flush.close).await?;
            turn.pass_on();
            return Ok(Flushed { token, duplicates: Vec::new(), dropped: Vec::new() });
        }
        let encoded = usage::spawn_blocking(move || encode(flush, epoch, batch)).await.map_err(|error| IngestError::Task(error.into()))?;
        let Encoded { bytes, mut commit, rows } = encoded;
        WorkContext::current().share_by_id(&self.metadata.manifest(), commit.slices.iter().map(|slice| (slice.namespace, slice.range.len.into())));
        self.pusher.push(&commit, &bytes);
        self.put(&keys::of_batch(&self.metadata.manifest(), epoch, batch), bytes).await?;
        // Before the commit, so that no view ever has to read back what is in memory here.
        for (slice, rows) in commit.slices.iter().zip(rows) {
            self.live.insert(batch, slice.range.offset, rows);
        }
        let committed = match turn.come().await {
            Ok(()) => self.commit_what_is_left(&mut commit).await.map_err(IngestError::from),
            Err(error) => Err(error),
        };
        let (token, outcomes, dropped) = committed.inspect_err(|_| self.live.remove_batch(batch))?;
        turn.pass_on();
        let mut duplicates = Vec::new();
        for (slice, outcome) in commit.slices.into_iter().zip(outcomes) {
            if outcome == SliceOutcome::Duplicate {
                self.live.remove(batch, slice.range.offset);
                duplicates.extend(slice.key.map(|key| (slice.namespace, key)));
            }
        }
        Ok(Flushed { token, duplicates, dropped })
    }

    /// Puts a batch, or gives it up while its senders still wait.
    async fn put(&self, key: &ObjectKey, bytes: Bytes) -> Result<(), IngestError> {
        let (begun, len) = (self.storage.put_begins(), bytes.len());
        let small = self.storage.put_max();
        // A large one is given a second more for each MiB, while the store answers others.
        let by_size = Duration::from_millis(len as u64 >> 10);
        let put = async {
            let mut first = self.store.put(key, bytes.clone());
            if let Ok(put) = tokio::time::timeout(small / 2 + by_size, &mut first).await {
                return put;
            }
            // Its connection may be dead though the store is not. The same bytes may be put twice.
            futures::future::select_ok([first, self.store.put(key, bytes.clone())]).await.map(|((), _)| ())
        };
        tokio::pin!(put);
        let put = match tokio::time::timeout(small, &mut put).await {
            Ok(put) => put,
            Err(_) => tokio::select! {
                biased;
                put = &mut put => put,
                away = self.storage.gone() => return Err(away.into()),
                () = tokio::time::sleep(by_size) => return Err(IngestError::StoreLate { bytes: len, waited_ms: begun.elapsed().as_millis() }),
            },
        };
        self.storage.learn(begun, put.as_ref().copied());
        Ok(put?)
    }

    /// Commits a flush without the slices of namespaces that were dropped since their entries came, which it takes out and names.
    async fn commit_what_is_left(&self, commit: &mut CommitBatch) -> Result<(CommitToken, Vec<SliceOutcome>, Vec<NamespaceId>), ClientError> {
        let mut dropped = Vec::new();
        loop {
            if commit.slices.is_empty() {
                let token = self.metadata.close_chunks(commit.epoch, std::mem::take(&mut commit.close)).await?;
                return Ok((token, Vec::new(), dropped));
            }
            match self.commit(commit).await {
                Ok((token, outcomes)) => return Ok((token, outcomes, dropped)),
                // It changed nothing, and no copy of that command can be taken in later: a namespace's id never comes again.
                Err(ClientError::Rejected(Rejection::UnknownNamespace { namespace })) => {
                    tracing::info!(batch = commit.batch.id.0, %namespace, "a namespace was dropped meanwhile; the others are committed without it");
                    let (gone, left) = std::mem::take(&mut commit.slices).into_iter().partition(|slice| slice.namespace == namespace);
                    commit.slices = left;
                    let gone: Vec<SliceCommit> = gone;
                    gone.iter().for_each(|slice| self.live.remove(commit.batch.id, slice.range.offset));
                    dropped.push(namespace);
                }
                Err(error) => return Err(error),
            }
        }
    }

    /// Commits, trying for a while. It fails as unavailable only where no try was taken in, so that the batch will never exist.
    async fn commit(&self, commit: &CommitBatch) -> Result<(CommitToken, Vec<SliceOutcome>), ClientError> {
        let started = tokio::time::Instant::now();
        let mut may_be_taken_in = false;
        loop {
            let outcome = self.metadata.commit_batch(commit.clone()).await;
            self.group.learn(&outcome);
            may_be_taken_in |= matches!(outcome, Err(ClientError::UnknownOutcome { .. }));
            // What nobody took in can be refused for certain, and is before its senders give up.
            let is_hopeless = !may_be_taken_in && started.elapsed() >= self.patience.waited_out();
            match outcome {
                Err(error) if !is_hopeless && self.patience.tries_again(&error, started) => {
                    tracing::warn!(batch = commit.batch.id.0, %error, "the commit is tried again");
                    tokio::time::sleep(self.patience.retry()).await;
                }
                Err(ClientError::Unavailable { reason }) if may_be_taken_in => return Err(ClientError::UnknownOutcome { reason }),
                outcome => return outcome,
            }
        }
    }
}

fn encode(flush: Flush, epoch: Epoch, batch: BatchId) -> Encoded {
    let mut writer = BatchWriter::new();
    let mut slices = Vec::with_capacity(flush.slices.len());
    let mut rows = Vec::with_capacity(flush.slices.len());
    for slice in flush.slices {
        let range = writer.add_slice(&slice.rows);
        let (timestamp_min_ns, timestamp_max_ns) = slice.rows.time_range_ns().expect("a slice has rows");
        slices.push(SliceCommit {
            namespace: slice.rows.namespace,
            chunk: slice.chunk,
            first_offset: slice.first_offset,
            rows: u16::try_from(slice.rows.len()).expect("a slice lies within a chunk"),
            range: CheckedRange { offset: range.offset, len: range.len, crc32c: range.crc32c },
            timestamp_min_ns,
            timestamp_max_ns,
            body_bytes: slice.body_bytes,
            key: slice.key,
        });
        rows.push(Arc::new(slice.rows));
    }
    let finished = writer.finish();
    let record = BatchRecord { id: batch, epoch, len_bytes: finished.bytes.len() as u64, footer: finished.footer };
    Encoded { bytes: finished.bytes.into(), commit: CommitBatch { epoch, batch: record, slices, close: flush.close }, rows }
}
