//! One flush: encode the batch, upload it, commit it, and report the outcome of its slices.
//!
//! Entries exist only once committed. A slow upload can therefore be abandoned and its requests failed: their
//! entries never appear, even if the upload completes. Senders get the error before their own timeout, which
//! is 5 s for the OpenTelemetry collector.

use super::append::{Flush, PendingSlice};
use super::bulk::BulkChunks;
use super::error::IngestError;
use super::group::GroupHealth;
use super::push::SlicePusher;
use super::updates::{IdBatch, IdResolver};
use bytes::Bytes;
use siltstone_core::{BatchId, CommitToken, Epoch, ErrorKind, NamespaceId};
use siltstone_format::Rows;
use siltstone_format::batch::BatchWriter;
use siltstone_format::command::{
    ClientKey, CommitBatch, CommitSeal, CommitUpdates, NamespaceUpdate, Rejection, SliceCommit, SliceOutcome,
};
use siltstone_format::manifest::{BatchRecord, CheckedRange, Manifest};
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
    pub(super) retry_policy: RetryPolicy,
    pub(super) storage: StorageHealth,
    pub(super) group: GroupHealth,
    pub(super) ids: IdResolver,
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

/// Orders commits. Batches are encoded and uploaded concurrently, but a chunk's offsets must be committed in
/// sequence.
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
    pub(super) fn after(
        before: Option<watch::Receiver<FlushProgress>>,
    ) -> (Self, watch::Receiver<FlushProgress>) {
        let (own, receiver) = watch::channel(FlushProgress::Preparing);
        (Self { before, own }, receiver)
    }

    /// Waits until the previous flush is committed.
    async fn come(&self) -> Result<(), IngestError> {
        if let Some(mut before) = self.before.clone()
            && before.wait_for(|before| *before == FlushProgress::Committed).await.is_err()
        {
            return Err(IngestError::Restarted {
                cause: "the previous flush failed".to_owned(),
                kind: ErrorKind::Unavailable,
            });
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
    /// The slices of bulk imports, which are not in the batch.
    bulk_slices: Vec<SliceCommit>,
    bulk_chunks: BulkChunks,
}

impl Flusher {
    /// Uploads a flush's rows and then commits them. Nothing is acknowledged before this returns (AK-1).
    pub(super) async fn flush(
        &self,
        mut flush: Flush,
        epoch: Epoch,
        batch: BatchId,
        turn: CommitTurn,
    ) -> Result<FlushResult, IngestError> {
        if flush.slices.is_empty() && flush.bulk.is_empty() {
            turn.come().await?;
            let token = self.metadata.close_chunks(epoch, flush.close).await?;
            turn.pass_on();
            return Ok(FlushResult { token, duplicates: Vec::new(), dropped: Vec::new() });
        }
        let updates = std::mem::take(&mut flush.updates);
        let encoded = usage::spawn_blocking(move || encode(flush, epoch, batch))
            .await
            .map_err(|error| IngestError::Task(error.into()))?;
        let EncodedBatch { bytes, mut commit, rows, bulk_slices, bulk_chunks } = encoded;
        let shares = commit.slices.iter().map(|slice| (slice.namespace, slice.range.len.into()));
        WorkContext::current().share_by_id(
            &self.metadata.manifest(),
            shares.chain(bulk_slices.iter().map(|slice| (slice.namespace, slice.body_bytes))),
        );
        self.pusher.push(&commit, &bytes);
        // Held until the outcome is known, so that a repeated commit still finds the batch's record even if
        // it has been retired (MF-1).
        let manifest = self.metadata.manifest();
        let seal = async {
            if bulk_slices.is_empty() {
                Ok(None)
            } else {
                self.upload_sealed(&manifest, epoch, bulk_chunks).await.map(Some)
            }
        };
        let key = keys::of_batch(&manifest, epoch, batch);
        // A batch without slices of its own is retired by its commit and never read.
        let put = async { if commit.slices.is_empty() { Ok(()) } else { self.put(&key, bytes).await } };
        let ((), mut seal) = tokio::try_join!(put, seal)?;
        // Insert before the commit, so that no view has to read back rows that are in memory here.
        for (slice, rows) in commit.slices.iter().zip(rows) {
            self.live.insert(batch, slice.range.offset, rows);
        }
        commit.slices.extend(bulk_slices);
        let committed = match turn.come().await {
            Ok(()) => self.commit_without_dropped(&mut commit, &mut seal, &updates).await,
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

    /// Builds and uploads the packs and segments of whole chunks.
    async fn upload_sealed(
        &self,
        manifest: &Manifest,
        epoch: Epoch,
        chunks: BulkChunks,
    ) -> Result<CommitSeal, IngestError> {
        let first_id =
            self.retry_policy.repeat(|| self.metadata.allocate_ids(epoch, chunks.ids_needed())).await?;
        let version = manifest.storage_version();
        let built = usage::spawn_blocking(move || chunks.build(epoch, first_id, version))
            .await
            .map_err(|error| IngestError::Task(error.into()))?;
        let (bytes, seal) =
            built.map_err(|error| IngestError::Restarted { cause: error.to_string(), kind: error.kind() })?;
        self.put(&keys::of_object(manifest, epoch, seal.object.id), bytes.into()).await.map(|()| seal)
    }

    /// Uploads an object, or times out while its senders are still waiting.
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
            // Hedge, because the connection may be dead while the store is up. Uploading the same bytes twice
            // is safe.
            futures::future::select_ok([first, self.store.put(key, bytes.clone())]).await.map(|((), _)| ())
        };
        tokio::pin!(put);
        let put = match tokio::time::timeout(small, &mut put).await {
            Ok(put) => put,
            Err(_) => tokio::select! {
                biased;
                put = &mut put => put,
                unavailable = self.storage.gone() => return Err(unavailable.into()),
                () = tokio::time::sleep(by_size) => return Err(IngestError::StoreLate { bytes: len,
                    waited_ms: begun.elapsed().as_millis() }),
            },
        };
        self.storage.learn(begun, put.as_ref().copied());
        Ok(put?)
    }

    /// Commits a flush. Removes the slices of namespaces that were dropped since their entries arrived, and
    /// returns those namespaces.
    async fn commit_without_dropped(
        &self,
        commit: &mut CommitBatch,
        seal: &mut Option<CommitSeal>,
        updates: &[IdBatch],
    ) -> Result<(CommitToken, Vec<SliceOutcome>, Vec<NamespaceId>), IngestError> {
        let (mut dropped, deadline) = (Vec::new(), self.ids.deadline());
        loop {
            if commit.slices.is_empty() {
                let token =
                    self.metadata.close_chunks(commit.epoch, std::mem::take(&mut commit.close)).await?;
                return Ok((token, Vec::new(), dropped));
            }
            let parts = match self.ids.resolve(updates, &commit.slices, deadline).await {
                Err(error) if error.kind().is_retryable() && tokio::time::Instant::now() < deadline => {
                    tracing::warn!(batch = commit.batch.id.0, %error, "retrying the lookup");
                    tokio::time::sleep(self.retry_policy.retry()).await;
                    continue;
                }
                parts => parts?,
            };
            match self.commit(commit, seal.as_ref().filter(|seal| !seal.parts.is_empty()), &parts).await {
                Ok((token, outcomes)) => return Ok((token, outcomes, dropped)),
                // The lookup is outdated. The command changed nothing, and any delayed copy of it is rejected
                // for the same reason.
                Err(ClientError::Rejected(
                    Rejection::UpdateConflict { .. } | Rejection::StaleView { .. },
                )) if tokio::time::Instant::now() < deadline => {
                    drop(self.retry_policy.repeat(|| self.metadata.linearizable_manifest()).await?);
                }
                // The command changed nothing, and no copy of it can be accepted later, because namespace ids
                // are never reused.
                Err(ClientError::Rejected(Rejection::UnknownNamespace { namespace })) => {
                    tracing::info!(batch = commit.batch.id.0, %namespace,
                        "namespace was dropped concurrently; committing the others without it");
                    let (gone, left) = std::mem::take(&mut commit.slices)
                        .into_iter()
                        .partition(|slice| slice.namespace == namespace);
                    commit.slices = left;
                    seal.iter_mut().for_each(|seal| seal.parts.retain(|part| part.namespace != namespace));
                    let gone: Vec<SliceCommit> = gone;
                    gone.iter().for_each(|slice| self.live.remove(commit.batch.id, slice.range.offset));
                    dropped.push(namespace);
                }
                Err(error) => return Err(error.into()),
            }
        }
    }

    /// Commits with retries. Fails as unavailable only if no attempt can have been accepted, so that the
    /// batch will never exist.
    async fn commit(
        &self,
        commit: &CommitBatch,
        seal: Option<&CommitSeal>,
        parts: &[NamespaceUpdate],
    ) -> Result<(CommitToken, Vec<SliceOutcome>), ClientError> {
        let started = tokio::time::Instant::now();
        let mut may_be_taken_in = false;
        loop {
            let outcome = match seal {
                _ if !parts.is_empty() => {
                    self.metadata
                        .commit_updates(CommitUpdates {
                            batch: commit.clone(),
                            seal: seal.cloned(),
                            parts: parts.to_vec(),
                        })
                        .await
                }
                None => self.metadata.commit_batch(commit.clone()).await,
                Some(seal) => self.metadata.commit_sealed_batch(commit.clone(), seal.clone()).await,
            };
            self.group.learn(&outcome);
            may_be_taken_in |= matches!(outcome, Err(ClientError::UnknownOutcome { .. }));
            // If no attempt can have been accepted, fail definitively before the senders time out.
            let is_hopeless = !may_be_taken_in && started.elapsed() >= self.retry_policy.waited_out();
            match outcome {
                Err(error) if !is_hopeless && self.retry_policy.should_retry(&error, started) => {
                    tracing::warn!(batch = commit.batch.id.0, %error, "retrying the commit");
                    tokio::time::sleep(self.retry_policy.retry()).await;
                }
                Err(ClientError::Unavailable { reason }) if may_be_taken_in => {
                    return Err(ClientError::UnknownOutcome { reason });
                }
                outcome => return outcome,
            }
        }
    }
}

fn encode(flush: Flush, epoch: Epoch, batch: BatchId) -> EncodedBatch {
    let mut writer = BatchWriter::new();
    writer.reserve(flush.slices.iter().map(|slice| slice.body_bytes as usize).sum());
    let slices = flush.slices.iter().map(|slice| commit_of(slice, writer.add_slice(&slice.rows))).collect();
    let rows = flush.slices.into_iter().map(|slice| Arc::new(slice.rows)).collect();
    let finished = writer.finish();
    // A slice needs a valid range even if it is sealed by the same command.
    let bulk_slices = flush.bulk.iter().map(|slice| commit_of(slice, finished.footer)).collect();
    let record =
        BatchRecord { id: batch, epoch, len_bytes: finished.bytes.len() as u64, footer: finished.footer };
    let commit = CommitBatch { epoch, batch: record, slices, close: flush.close };
    EncodedBatch {
        bytes: finished.bytes.into(),
        commit,
        rows,
        bulk_slices,
        bulk_chunks: BulkChunks::new(flush.bulk),
    }
}

fn commit_of(slice: &PendingSlice, range: CheckedRange) -> SliceCommit {
    let (timestamp_min_ns, timestamp_max_ns) = slice.rows.time_range_ns().expect("a slice has rows");
    SliceCommit {
        namespace: slice.rows.namespace,
        chunk: slice.chunk,
        first_offset: slice.first_offset,
        rows: u16::try_from(slice.rows.len()).expect("a slice fits within a chunk"),
        range,
        timestamp_min_ns,
        timestamp_max_ns,
        body_bytes: slice.body_bytes,
        key: slice.key.clone(),
    }
}
