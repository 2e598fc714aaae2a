//! Entries go to the writer of another member, and their sender learns what became of them even if that member dies.
//!
//! - With a key, the writer answers after the commit. Without an answer they may be sent elsewhere: the group takes one copy (AK-2).
//! - Without a key, they are for one epoch of the writer. It answers at once with the batch that they are in, and the manifest tells the rest. A
//!   writer that falls silent is fenced, after which that batch either exists or never will (EP-1).
//!
//! What is deliberately not here: which member gets them, and who is tried next (`router`).

mod outcome;
mod wire;

use super::admit::reason_against_vectors;
use super::append::ClientBatch;
use super::inbox::{Delivery, Inbox};
use super::placement::writer_of;
use super::writer::{Tracking, Written};
use bytes::Bytes;
use outcome::{has_committed_between, is_committed};
use parking_lot::Mutex;
use rustc_hash::FxHashMap;
use siltstone_core::{BatchId, Epoch, ErrorKind};
use siltstone_format::manifest::Manifest;
use siltstone_metadata_client::{ClientError, MetadataClient, MetadataClientExt};
use siltstone_runtime::cluster::{self, Cluster, Member, Method, PeerError};
use siltstone_runtime::patience::Patience;
use siltstone_runtime::peer_handler::{refused, serve_with};
use siltstone_runtime::roles::Role;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::oneshot;
use tokio::time::{Instant, timeout};

/// A writer that leaves in order commits what it has within a flush interval and a put. A fence before that would fail its other senders.
const LAST_FLUSH: Duration = Duration::from_secs(1);

/// What is larger fills a batch by itself, and is written where it arrived.
pub(super) const FORWARD_BYTES_MAX: usize = 12 << 20;

/// Decoded entries take about so many times the bytes of their message.
const DECODED_GROWTH: usize = 3;

/// Why forwarded entries are not acknowledged.
#[derive(Debug, thiserror::Error)]
pub(super) enum ForwardError {
    /// Sending them to another writer doubles nothing.
    #[error("forward entries: {0}")]
    Resend(String),
    /// They may exist, and have no key.
    #[error("forward entries: {0}")]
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
    pub(super) patience: Patience,
    /// How long the manifest remembers a batch whose rows were sealed.
    pub(super) retired_kept: Duration,
    /// The batch that each writer has named last. What is sent to it later can be in no earlier one.
    pub(super) named_batches: Mutex<FxHashMap<Epoch, BatchId>>,
}

impl Forwarder {
    pub(super) async fn forward(&self, to: &Member, delivery: &Delivery) -> Result<Written, ForwardError> {
        if delivery.has_key() {
            return self.forward_keyed(to, delivery).await;
        }
        let outcome = timeout(self.patience.unknown_outcome_max(), self.forward_unkeyed(to, delivery)).await;
        outcome.unwrap_or_else(|_| Err(ForwardError::unknown("the metadata group does not tell what became of them")))
    }

    async fn call(&self, to: &Member, delivery: &Delivery, epoch: Option<Epoch>) -> Result<Bytes, PeerError> {
        self.cluster.call(to, Method::Forward, wire::encode(delivery, epoch)?).await
    }

    async fn forward_keyed(&self, to: &Member, delivery: &Delivery) -> Result<Written, ForwardError> {
        let written: Written = self.call(to, delivery, None).await.and_then(|answer| cluster::decode(&answer)).map_err(ForwardError::resend)?;
        // Whoever writes here and then asks here finds what was written, as with this process's own writer.
        let known = timeout(self.patience.waited_out(), self.metadata.wait_for_commit(written.token)).await;
        known.map_err(ForwardError::resend)?.map_err(ForwardError::resend)?;
        Ok(written)
    }

    async fn forward_unkeyed(&self, to: &Member, delivery: &Delivery) -> Result<Written, ForwardError> {
        let (before, sent_at) = (self.metadata.manifest(), Instant::now());
        let epoch = before.writers.get(&writer_of(to.id)).copied();
        let earliest = epoch.and_then(|epoch| self.named_batches.lock().get(&epoch).copied()).unwrap_or(BatchId(0));
        // A writer that is fenced takes nothing of this, but registers anew for the next.
        let answer = self.call(to, delivery, epoch).await;
        let epoch = epoch.ok_or_else(|| ForwardError::resend("the writer is fenced"))?;
        let batch: Option<BatchId> = match answer {
            Ok(answer) => cluster::decode(&answer).ok(),
            Err(PeerError::NoAnswer { .. }) => None,
            Err(error) => return Err(ForwardError::resend(error)),
        };
        if let Some(batch) = batch {
            self.named_batches.lock().retain(|epoch, _| !before.is_fenced(*epoch));
            self.named_batches.lock().insert(epoch, batch);
            // Where all of a batch's namespaces were dropped, it is never committed.
            let is_done = |manifest: &Manifest| {
                is_committed(manifest, epoch, batch) || delivery.batches.iter().all(|batch| manifest.namespace(batch.namespace).is_none())
            };
            let mut manifests = self.metadata.watch();
            let decided = async { manifests.wait_for(|manifest| is_done(manifest) || manifest.is_fenced(epoch)).await.map(|found| found.clone()) };
            let after = tokio::select! {
                biased;
                manifest = decided => manifest.map_err(ForwardError::unknown)?,
                // It may be this process that was paused. Then its manifest is behind, and the writer is well.
                () = self.gone(to) => match self.metadata.linearizable_manifest().await {
                    Ok(manifest) if is_done(&manifest) => manifest,
                    _ => self.fence(epoch).await.map_err(ForwardError::unknown)?,
                },
            };
            if is_done(&after) {
                return Ok(written(delivery, &after));
            }
        } else if has_committed_between(&before, &self.fence(epoch).await.map_err(ForwardError::unknown)?, epoch, earliest) {
            return Err(ForwardError::Unknown(format!("the indexer at {} has committed a batch and not said what is in it", to.address)));
        }
        if sent_at.elapsed() >= self.retired_kept {
            return Err(ForwardError::unknown("their batch may have been sealed and collected meanwhile"));
        }
        Err(ForwardError::resend("the writer was fenced before it committed them"))
    }

    /// Waits until a member has left, or does not answer.
    async fn gone(&self, member: &Member) {
        tokio::time::sleep(LAST_FLUSH).await;
        let mut changes = self.cluster.changes();
        while self.cluster.members(Role::Ingest).contains(member) && changes.changed().await.is_ok() {}
    }

    /// Ends an epoch. The manifest then has all that it will ever commit.
    async fn fence(&self, epoch: Epoch) -> Result<Manifest, ClientError> {
        if !self.metadata.manifest().is_fenced(epoch) {
            self.patience.repeat(|| self.metadata.fence_epoch(epoch)).await?;
        }
        Ok(self.metadata.manifest())
    }
}

fn written(delivery: &Delivery, manifest: &Manifest) -> Written {
    let mut written = Written::nothing(manifest.token());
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

/// Takes what other members forward. It is written here, whoever this process takes for its writer: nothing goes in circles.
pub(super) fn serve(cluster: &Cluster, inbox: Arc<Inbox>, metadata: Arc<dyn MetadataClient>) {
    serve_with(cluster, Method::Forward, &(inbox, metadata), |(inbox, metadata), request| receive(inbox, metadata.manifest(), request));
}

/// The writer takes for granted that a batch has entries, and that vectors have the dimension of their field.
fn is_appendable(batch: &ClientBatch, manifest: &Manifest) -> bool {
    let dimension = |field: &str| Some(usize::from(manifest.namespace(batch.namespace)?.vector_fields.get(field)?.dimension));
    let mut vectors = batch.entries.iter().map(|admitted| &admitted.entry.vectors);
    !batch.entries.is_empty()
        && vectors.all(|vectors| {
            reason_against_vectors(vectors).is_none() && vectors.iter().all(|vector| dimension(&vector.field) == Some(vector.values.len()))
        })
}

async fn receive(inbox: Arc<Inbox>, manifest: Manifest, request: Bytes) -> Result<Bytes, PeerError> {
    // Their sender has counted them against its memory, and this process has not: they must not wait here.
    if inbox.memory.available_permits() < (DECODED_GROWTH * request.len()).min(inbox.memory_bytes_max) {
        return Err(refused(ErrorKind::Throttled, &"take forwarded entries: the writer has no memory free"));
    }
    let (delivery, epoch) = wire::decode(&request)?;
    if !(1..=FORWARD_BYTES_MAX).contains(&delivery.bytes()) || !delivery.batches.iter().all(|batch| is_appendable(batch, &manifest)) {
        return Err(refused(ErrorKind::InvalidInput, &"take forwarded entries: they are none, too many, or have vectors of no known field"));
    }
    drop((request, manifest));
    inbox.check(delivery.has_key()).map_err(|error| refused(error.kind(), &error))?;
    if delivery.has_key() {
        return cluster::encode(&inbox.write(delivery, None).await.map_err(|error| refused(error.kind(), &error))?);
    }
    let (appended, batch) = oneshot::channel();
    // It goes on after the answer, so that the wait for its commit counts in the writer's pace.
    let write = tokio::spawn(async move { inbox.write(delivery, Some(Tracking { epoch, appended })).await });
    match batch.await {
        Ok(batch) => cluster::encode(&batch),
        Err(_) => Err(match write.await {
            Ok(Err(error)) => refused(error.kind(), &error),
            _ => refused(ErrorKind::Unavailable, &"take forwarded entries: the writer has ended"),
        }),
    }
}
