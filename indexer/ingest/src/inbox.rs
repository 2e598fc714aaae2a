//! The queue to this process's writer, for local and forwarded entries. Its waiting time is bounded,
//! and its requests hold their memory reservations.

use super::append::{ClientBatch, row_of};
use super::deadline::passed;
use super::error::IngestError;
use super::group::GroupHealth;
use super::pending_writes::PendingWrites;
use super::updates::IdResolver;
use super::writer::{ForwardTracking, WriteJob, WriteOutcome, WriterMessage};
use siltstone_core::CommitToken;
use siltstone_runtime::memory::{MemoryPool, Reservation};
use siltstone_runtime::storage::{StorageHealth, StorageOutage};
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::{mpsc, oneshot};
use tokio::time::Instant;

/// The approximate memory overhead of an entry.
const ENTRY_BYTES: usize = 128;

/// The admitted entries of one request, ready for a writer. Cheap to clone.
#[derive(Clone)]
pub(super) struct AdmittedRequest {
    /// One batch per namespace. All have the same key, or none has one.
    pub(super) batches: Vec<Arc<ClientBatch>>,
    /// Whether to flush immediately instead of waiting for more entries.
    pub(super) is_urgent: bool,
    /// The request is rejected if it has not started by this deadline. `None` waits indefinitely.
    pub(super) until: Option<Instant>,
    /// Shared by the parts of the request, and held until they are committed even if the sender has left.
    pub(super) memory: Option<Arc<Reservation>>,
}

impl AdmittedRequest {
    /// The memory that it uses. Bodies count twice.
    pub(super) fn bytes(&self) -> usize {
        self.batches
            .iter()
            .flat_map(|batch| &batch.entries)
            .map(|admitted| row_of(admitted).block_bytes() + ENTRY_BYTES)
            .sum()
    }

    pub(super) fn has_key(&self) -> bool {
        self.batches.iter().any(|batch| batch.key.is_some())
    }
}

/// The sending side of the writer's queue. The writer stops when this is dropped.
pub(super) struct WriterInbox {
    pub(super) messages: mpsc::Sender<WriterMessage>,
    pub(super) memory: Arc<MemoryPool>,
    pub(super) storage: StorageHealth,
    pub(super) group: GroupHealth,
    pub(super) pace: PendingWrites,
    pub(super) ids: IdResolver,
    /// The timeout for requests without a key.
    pub(super) response_timeout: Duration,
}

impl WriterInbox {
    /// Rejects a request that would time out. A request with a key may wait behind others, because retrying
    /// it is harmless.
    pub(super) fn check(&self, has_key: bool) -> Result<(), IngestError> {
        self.storage.check()?;
        match self.group.outage() {
            Some(error) => Err(error.into()),
            None if !has_key && self.pace.longest() > self.response_timeout => Err(IngestError::Slow),
            None => Ok(()),
        }
    }

    pub(super) fn outage(&self) -> Option<StorageOutage> {
        let group = || {
            self.group.outage().map(|error| StorageOutage { cause: error.to_string(), is_permanent: false })
        };
        self.storage.outage().or_else(group)
    }

    pub(super) async fn close_all(&self) -> Result<CommitToken, IngestError> {
        let (reply, receiver) = oneshot::channel();
        self.messages.send(WriterMessage::CloseAll(reply)).await.map_err(|_| IngestError::WriterFailed)?;
        receiver.await.map_err(|_| IngestError::WriterFailed)?
    }

    /// Sends entries to the writer and waits for the outcome.
    pub(super) async fn write(
        &self,
        delivery: AdmittedRequest,
        tracking: Option<ForwardTracking>,
    ) -> Result<WriteOutcome, IngestError> {
        let AdmittedRequest { batches, is_urgent, until, memory } = delivery;
        let (reply, receiver) = oneshot::channel();
        let handed_over = async {
            let replaced_chunks = self.ids.prepare(&batches).await?;
            let wait = self.pace.begin();
            self.messages
                .send(WriterMessage::Write(WriteJob {
                    batches,
                    reply,
                    memory,
                    until,
                    tracking,
                    replaced_chunks,
                }))
                .await
                .map_err(|_| IngestError::WriterFailed)?;
            Ok::<_, IngestError>(wait)
        };
        let _wait = tokio::select! {
            wait = handed_over => wait?,
            unavailable = self.storage.gone() => return Err(unavailable.into()),
            () = passed(until) => return Err(IngestError::Slow),
        };
        if is_urgent {
            self.messages.send(WriterMessage::Flush).await.map_err(|_| IngestError::WriterFailed)?;
        }
        receiver.await.map_err(|_| IngestError::WriterFailed)?
    }
}
