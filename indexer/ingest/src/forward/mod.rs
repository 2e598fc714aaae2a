//! Forwards entries to another member's writer and determines their outcome even if that member dies.
//!
//! - With a key, the writer responds after the commit. If there is no response, the entries can be resent,
//!   because the group deduplicates them (AK-2).
//! - Without a key, the entries are bound to one epoch of the writer. It responds immediately with their
//!   batch id, and the manifest shows whether that is committed. An unresponsive writer is fenced, after
//!   which the batch either exists or never will (EP-1).
//!
//! Not handled here: choosing the member and failing over (`router`).

mod outcome;
mod wire;

use super::admit::vector_rejection_reason;
use super::append::ClientBatch;
use super::inbox::{AdmittedRequest, WriterInbox};
use super::placement::writer_of;
use super::writer::{ForwardTracking, WriteOutcome};
use bytes::Bytes;
use outcome::{has_committed_between, is_committed};
use parking_lot::Mutex;
use rustc_hash::FxHashMap;
use siltstone_core::{BatchId, Epoch, ErrorKind};
use siltstone_format::manifest::Manifest;
use siltstone_metadata_client::{ClientError, MetadataClient, MetadataClientExt};
use siltstone_runtime::cluster::{self, Cluster, Member, PeerError, PeerMethod};
use siltstone_runtime::memory::MemoryUse;
use siltstone_runtime::peer_handler::{rejected, serve_with};
use siltstone_runtime::retry_policy::RetryPolicy;
use siltstone_runtime::roles::Role;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::oneshot;
use tokio::time::{Instant, timeout};

/// A writer that shuts down gracefully commits within one flush interval plus an upload. Fencing it earlier
/// would fail its other requests.
const LAST_FLUSH: Duration = Duration::from_secs(1);

/// A larger request fills a batch by itself and is written locally.
pub(super) const FORWARD_BYTES_MAX: usize = 12 << 20;

/// The approximate ratio of decoded size to message size.
const DECODED_GROWTH: usize = 3;

/// A failure to forward entries.
#[derive(Debug, thiserror::Error)]
pub(super) enum ForwardError {
    /// The entries can be resent to another writer without creating duplicates.
    #[error("failed to forward entries: {0}")]
    Resend(String),
    /// The entries have no key and may have been stored.
    #[error("failed to forward entries: {0}")]
    Unknown(String),
}

impl ForwardError {
    fn resend(cause: impl ToString) -> Self {
        Self::Resend(cause.to_string())
    }

    fn unknown(cause: impl ToString) -> Self {
        Self::Unknown(cause.to_string())
    }
}

/// Sends entries to other members.
pub(super) struct Forwarder {
    pub(super) cluster: Cluster,
    pub(super) metadata: Arc<dyn MetadataClient>,
    pub(super) retry_policy: RetryPolicy,
    /// How long the manifest retains a batch after its rows are sealed.
    pub(super) retired_kept: Duration,
    /// The last batch that each writer reported. Entries sent later cannot be in an earlier batch.
    pub(super) named_batches: Mutex<FxHashMap<Epoch, BatchId>>,
}

impl Forwarder {
    pub(super) async fn forward(
        &self,
        to: &Member,
        delivery: &AdmittedRequest,
    ) -> Result<WriteOutcome, ForwardError> {
        if delivery.has_key() {
            return self.forward_keyed(to, delivery).await;
        }
        let outcome =
            timeout(self.retry_policy.unknown_outcome_max(), self.forward_unkeyed(to, delivery)).await;
        outcome.unwrap_or_else(|_| {
            Err(ForwardError::unknown("timed out waiting for the metadata group to report their outcome"))
        })
    }

    async fn call(
        &self,
        to: &Member,
        delivery: &AdmittedRequest,
        epoch: Option<Epoch>,
    ) -> Result<Bytes, PeerError> {
        self.cluster.call(to, PeerMethod::Forward, wire::encode(delivery, epoch)?).await
    }

    async fn forward_keyed(
        &self,
        to: &Member,
        delivery: &AdmittedRequest,
    ) -> Result<WriteOutcome, ForwardError> {
        let written: WriteOutcome = self
            .call(to, delivery, None)
            .await
            .and_then(|response| cluster::decode(&response))
            .map_err(ForwardError::resend)?;
        // Wait for the commit to be visible here, for the same read-your-writes guarantee as with the local
        // writer.
        let known =
            timeout(self.retry_policy.waited_out(), self.metadata.wait_for_commit(written.token)).await;
        known.map_err(ForwardError::resend)?.map_err(ForwardError::resend)?;
        Ok(written)
    }

    async fn forward_unkeyed(
        &self,
        to: &Member,
        delivery: &AdmittedRequest,
    ) -> Result<WriteOutcome, ForwardError> {
        let (before, sent_at) = (self.metadata.manifest(), Instant::now());
        let epoch = before.writers.get(&writer_of(to.id)).copied();
        let earliest =
            epoch.and_then(|epoch| self.named_batches.lock().get(&epoch).copied()).unwrap_or(BatchId(0));
        // A fenced writer rejects this request, but registers a new epoch for the next.
        let response = self.call(to, delivery, epoch).await;
        let epoch = epoch.ok_or_else(|| ForwardError::resend("the writer is fenced"))?;
        let batch: Option<BatchId> = match response {
            Ok(response) => cluster::decode(&response).ok(),
            Err(PeerError::NoResponse { .. }) => None,
            Err(error) => return Err(ForwardError::resend(error)),
        };
        if let Some(batch) = batch {
            self.named_batches.lock().retain(|epoch, _| !before.is_fenced(*epoch));
            self.named_batches.lock().insert(epoch, batch);
            // A batch is never committed if all of its namespaces were dropped.
            let is_done = |manifest: &Manifest| {
                is_committed(manifest, epoch, batch)
                    || delivery.batches.iter().all(|batch| manifest.namespace(batch.namespace).is_none())
            };
            let mut manifests = self.metadata.watch();
            let decided = async {
                manifests
                    .wait_for(|manifest| is_done(manifest) || manifest.is_fenced(epoch))
                    .await
                    .map(|found| found.clone())
            };
            let after = tokio::select! {
                biased;
                manifest = decided => manifest.map_err(ForwardError::unknown)?,
                // This process may be the one that was paused, in which case its manifest is stale and the
                // writer is healthy.
                () = self.gone(to) => match self.metadata.linearizable_manifest().await {
                    Ok(manifest) if is_done(&manifest) => manifest,
                    _ => self.fence(epoch).await.map_err(ForwardError::unknown)?,
                },
            };
            if is_done(&after) {
                return Ok(written(delivery, &after));
            }
        } else if has_committed_between(
            &before,
            &self.fence(epoch).await.map_err(ForwardError::unknown)?,
            epoch,
            earliest,
        ) {
            return Err(ForwardError::Unknown(format!(
                "the indexer at {} committed a batch without reporting its contents",
                to.address
            )));
        }
        if sent_at.elapsed() >= self.retired_kept {
            return Err(ForwardError::unknown(
                "their batch may have been sealed and garbage-collected in the meantime",
            ));
        }
        Err(ForwardError::resend("the writer was fenced before it committed them"))
    }

    /// Waits until a member leaves or becomes unreachable.
    async fn gone(&self, member: &Member) {
        tokio::time::sleep(LAST_FLUSH).await;
        let mut changes = self.cluster.changes();
        while self.cluster.members(Role::Ingest).contains(member) && changes.changed().await.is_ok() {}
    }

    /// Fences an epoch. The returned manifest contains everything that the epoch will ever commit.
    async fn fence(&self, epoch: Epoch) -> Result<Manifest, ClientError> {
        if !self.metadata.manifest().is_fenced(epoch) {
            self.retry_policy.repeat(|| self.metadata.fence_epoch(epoch)).await?;
        }
        Ok(self.metadata.manifest())
    }
}

fn written(delivery: &AdmittedRequest, manifest: &Manifest) -> WriteOutcome {
    let mut written = WriteOutcome::nothing(manifest.token());
    for batch in &delivery.batches {
        if manifest.namespace(batch.namespace).is_some() {
            written.accepted += batch.entries.len() as u64;
            written.namespaces.push(batch.namespace);
        } else {
            written.dropped.push(batch.namespace);
        }
    }
    written
}

/// Serves forwarded entries. They are always written locally, regardless of placement, so they cannot loop.
pub(super) fn serve(cluster: &Cluster, inbox: Arc<WriterInbox>, metadata: Arc<dyn MetadataClient>) {
    serve_with(cluster, PeerMethod::Forward, &(inbox, metadata), |(inbox, metadata), request| {
        receive(inbox, metadata.manifest(), request)
    });
}

/// Checks the writer's preconditions: the batch is not empty, and its vectors have the dimension of their
/// field.
fn is_appendable(batch: &ClientBatch, manifest: &Manifest) -> bool {
    let dimension = |field: &str| {
        Some(usize::from(manifest.namespace(batch.namespace)?.vector_fields.get(field)?.dimension))
    };
    let mut vectors = batch.entries.iter().map(|admitted| &admitted.entry.vectors);
    !batch.entries.is_empty()
        && vectors.all(|vectors| {
            vector_rejection_reason(vectors).is_none()
                && vectors.iter().all(|vector| dimension(&vector.field) == Some(vector.values.len()))
        })
}

async fn receive(inbox: Arc<WriterInbox>, manifest: Manifest, request: Bytes) -> Result<Bytes, PeerError> {
    // The entries count against the sender's memory limit and not yet against ours, so they must not queue
    // here.
    let Some(mut memory) =
        inbox.memory.try_reserve(MemoryUse::Writes, (DECODED_GROWTH * request.len()) as u64)
    else {
        return Err(rejected(
            ErrorKind::Throttled,
            &"rejected forwarded entries: the writer is at its memory limit",
        ));
    };
    let (mut delivery, epoch) = wire::decode(&request)?;
    memory.resize(2 * delivery.bytes() as u64);
    delivery.memory = Some(Arc::new(memory));
    if !(1..=FORWARD_BYTES_MAX).contains(&delivery.bytes())
        || !delivery.batches.iter().all(|batch| is_appendable(batch, &manifest))
    {
        return Err(rejected(
            ErrorKind::InvalidInput,
            &"rejected forwarded entries: empty, too large, or with invalid vectors",
        ));
    }
    drop((request, manifest));
    inbox.check(delivery.has_key()).map_err(|error| rejected(error.kind(), &error))?;
    if delivery.has_key() {
        return cluster::encode(
            &inbox.write(delivery, None).await.map_err(|error| rejected(error.kind(), &error))?,
        );
    }
    let (appended, batch) = oneshot::channel();
    // The task continues after the response, so that the wait for the commit counts toward the writer's
    // latency.
    let write =
        tokio::spawn(async move { inbox.write(delivery, Some(ForwardTracking { epoch, appended })).await });
    match batch.await {
        Ok(batch) => cluster::encode(&batch),
        Err(_) => Err(match write.await {
            Ok(Err(error)) => rejected(error.kind(), &error),
            _ => rejected(ErrorKind::Unavailable, &"rejected forwarded entries: the writer has stopped"),
        }),
    }
}
