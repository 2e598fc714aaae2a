//! One flush: encode the batch, upload it, commit it, and report the outcome of its slices.
//!
//! Entries exist only once committed. A slow upload can therefore be abandoned and its requests failed: their entries never appear, even if the
//! upload completes. Senders get the error before their own timeout, which is 5 s for the OpenTelemetry collector.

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
use siltstone_runtime::read::LiveRows;
use siltstone_runtime::retry_policy::RetryPolicy;
use siltstone_runtime::storage::StorageHealth;
use siltstone_runtime::usage::{self, WorkContext};
use siltstone_store::{ObjectKey, ObjectStore};
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::watch;

/// The dependencies of a flush.
#[derive(Clone)]
pub(super) struct Flusher {
    pub(super) store: Arc<dyn ObjectStore>,
    pub(super) metadata: Arc<dyn MetadataClient>,
    pub(super) live: Arc<LiveRows>,
    pub(super) pusher: SlicePusher,
    pub(super) patience: RetryPolicy,
    pub(super) storage: StorageHealth,
    pub(super) group: GroupHealth,
}

/// A committed flush.
#[derive(Debug)]
pub(super) struct FlushResult {
    pub(super) token: CommitToken,
    /// Client batches that had already been committed.
    pub(super) duplicates: Vec<(NamespaceId, ClientKey)>,
    /// Namespaces that were dropped concurrently. Their entries were discarded.
    pub(super) dropped: Vec<NamespaceId>,
}

/// Orders commits. Batches are encoded and uploaded concurrently, but a chunk's offsets must be committed in sequence.
pub(super) struct CommitTurn {
    /// The progress of the previous flush, or `None` for the first.
    before: Option<watch::Receiver<FlushProgress>>,
    own: watch::Sender<FlushProgress>,
}

/// The progress of a flush.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum FlushProgress {
    /// No commit has been proposed.
    Preparing,
    /// A commit may have been applied, or may still be.
    Committing,
    Committed,
}

impl CommitTurn {
    /// Creates the turn that follows `before`, and a receiver for its progress.
    pub(super) fn after(before: Option<watch::Receiver<FlushProgress>>) -> (Self, watch::Receiver<FlushProgress>) {
        let (own, told) = watch::channel(FlushProgress::Preparing);
        (Self { before, own }, told)
    }

    /// Waits until the previous flush is committed.
    async fn come(&self) -> Result<(), IngestError> {
        if let Some(mut before) = self.before.clone()
            && before.wait_for(|before| *before == FlushProgress::Committed).await.is_err()
        {
            return Err(IngestError::Restarted { cause: "the previous flush failed".to_owned(), kind: ErrorKind::Unavailable });
        }
        self.own.send_replace(FlushProgress::Committing);
        Ok(())
    }

    fn pass_on(&self) {
        self.own.send_replace(FlushProgress::Committed);
    }
}

struct EncodedBatch {
    bytes: Bytes,
    commit: CommitBatch,
    rows: Vec<Arc<Rows>>,
}

impl Flusher {
    /// Uploads a flush's rows and then commits them. Nothing is acknowledged before this returns (AK-1).
    pub(super) async fn flush(&self, flush: Flush, epoch: Epoch, batch: BatchId, turn: CommitTurn) -> Result<FlushResult, IngestError> {
        if flush.slices.is_empty() {
            turn.come().await?;
            let token = self.metadata.close_chunks(epoch, flush.close).await?;
            turn.pass_on();
            return Ok(FlushResult { token, duplicates: Vec::new(), dropped: Vec::new() });
        }
        let encoded = usage::spawn_blocking(move || encode(flush, epoch, batch)).await.map_err(|error| IngestError::Task(error.into()))?;
        let EncodedBatch { bytes, mut commit, rows } = encoded;
        WorkContext::current().share_by_id(&self.metadata.manifest(), commit.slices.iter().map(|slice| (slice.namespace, slice.range.len.into())));
        self.pusher.push(&commit, &bytes);
        // Held until the outcome is known, so that a repeated commit still finds the batch's record even if it has been retired (MF-1).
        let manifest = self.metadata.manifest();
        self.put(&keys::of_batch(&manifest, epoch, batch), bytes).await?;
        // Insert before the commit, so that no view has to read back rows that are in memory here.
        for (slice, rows) in commit.slices.iter().zip(rows) {
            self.live.insert(batch, slice.range.offset, rows);
        }
        let committed = match turn.come().await {
            Ok(()) => self.commit_without_dropped(&mut commit).await.map_err(IngestError::from),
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
        Ok(FlushResult { token, duplicates, dropped })
    }

    /// Uploads a batch, or times out while its senders are still waiting.
    async fn put(&self, key: &ObjectKey, bytes: Bytes) -> Result<(), IngestError> {
        let (begun, len) = (self.storage.put_begins(), bytes.len());
        let small = self.storage.put_max();
        // A large batch gets one extra second per MiB, as long as the store responds to other requests.
        let by_size = Duration::from_millis(len as u64 >> 10);
        let put = async {
            let mut first = self.store.put(key, bytes.clone());
            if let Ok(put) = tokio::time::timeout(small / 2 + by_size, &mut first).await {
                return put;
            }
            // Hedge, because the connection may be dead while the store is up. Uploading the same bytes twice is safe.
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

    /// Commits a flush. Removes the slices of namespaces that were dropped since their entries arrived, and returns those namespaces.
    async fn commit_without_dropped(&self, commit: &mut CommitBatch) -> Result<(CommitToken, Vec<SliceOutcome>, Vec<NamespaceId>), ClientError> {
        let mut dropped = Vec::new();
        loop {
            if commit.slices.is_empty() {
                let token = self.metadata.close_chunks(commit.epoch, std::mem::take(&mut commit.close)).await?;
                return Ok((token, Vec::new(), dropped));
            }
            match self.commit(commit).await {
                Ok((token, outcomes)) => return Ok((token, outcomes, dropped)),
                // The command changed nothing, and no copy of it can be accepted later, because namespace ids are never reused.
                Err(ClientError::Rejected(Rejection::UnknownNamespace { namespace })) => {
                    tracing::info!(batch = commit.batch.id.0, %namespace, "namespace was dropped concurrently; committing the others without it");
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

    /// Commits with retries. Fails as unavailable only if no attempt can have been accepted, so that the batch will never exist.
    async fn commit(&self, commit: &CommitBatch) -> Result<(CommitToken, Vec<SliceOutcome>), ClientError> {
        let started = tokio::time::Instant::now();
        let mut may_be_taken_in = false;
        loop {
            let outcome = self.metadata.commit_batch(commit.clone()).await;
            self.group.learn(&outcome);
            may_be_taken_in |= matches!(outcome, Err(ClientError::UnknownOutcome { .. }));
            // If no attempt can have been accepted, fail definitively before the senders time out.
            let is_hopeless = !may_be_taken_in && started.elapsed() >= self.patience.waited_out();
            match outcome {
                Err(error) if !is_hopeless && self.patience.should_retry(&error, started) => {
                    tracing::warn!(batch = commit.batch.id.0, %error, "retrying the commit");
                    tokio::time::sleep(self.patience.retry()).await;
                }
                Err(ClientError::Unavailable { reason }) if may_be_taken_in => return Err(ClientError::UnknownOutcome { reason }),
                outcome => return outcome,
            }
        }
    }
}

fn encode(flush: Flush, epoch: Epoch, batch: BatchId) -> EncodedBatch {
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
            rows: u16::try_from(slice.rows.len()).expect("a slice fits within a chunk"),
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
    EncodedBatch { bytes: finished.bytes.into(), commit: CommitBatch { epoch, batch: record, slices, close: flush.close }, rows }
}
