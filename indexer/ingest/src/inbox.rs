//! The way to this process's writer, for entries that came here and for those that other members forward: bounded in memory and in time.

use super::append::{ClientBatch, row_of};
use super::error::IngestError;
use super::group::GroupHealth;
use super::pace::Pace;
use super::writer::{Message, Tracking, WriteJob, Written};
use siltstone_core::CommitToken;
use siltstone_runtime::storage::{StorageHealth, StorageTrouble};
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::{Semaphore, mpsc, oneshot};
use tokio::time::Instant;

/// Some bytes that an entry takes beside its texts.
const ENTRY_BYTES: usize = 128;

/// Admitted entries of one request on their way to a writer. Cheap to clone.
#[derive(Clone)]
pub(super) struct Delivery {
    /// By namespace; all with the same key, or none.
    pub(super) batches: Vec<Arc<ClientBatch>>,
    /// They are made durable at once, without gathering more.
    pub(super) is_urgent: bool,
    /// What was not begun by then is refused. `None` for those who wait.
    pub(super) until: Option<Instant>,
}

impl Delivery {
    /// The memory that it takes, a body counted twice.
    pub(super) fn bytes(&self) -> usize {
        self.batches.iter().flat_map(|batch| &batch.entries).map(|admitted| row_of(admitted).block_bytes() + ENTRY_BYTES).sum()
    }

    pub(super) fn has_key(&self) -> bool {
        self.batches.iter().any(|batch| batch.key.is_some())
    }
}

/// The writer ends when this is dropped.
pub(super) struct Inbox {
    pub(super) messages: mpsc::Sender<Message>,
    pub(super) memory: Arc<Semaphore>,
    pub(super) memory_bytes_max: usize,
    pub(super) storage: StorageHealth,
    pub(super) group: GroupHealth,
    pub(super) pace: Pace,
    /// How long a sender without a key waits.
    pub(super) answer_max: Duration,
}

impl Inbox {
    /// Refuses what would wait in vain. A key makes a repeat harmless: whoever has one may wait behind others.
    pub(super) fn check(&self, has_key: bool) -> Result<(), IngestError> {
        self.storage.check()?;
        match self.group.trouble() {
            Some(error) => Err(error.into()),
            None if !has_key && self.pace.longest() > self.answer_max => Err(IngestError::Slow),
            None => Ok(()),
        }
    }

    pub(super) fn trouble(&self) -> Option<StorageTrouble> {
        let group = || self.group.trouble().map(|error| StorageTrouble { cause: error.to_string(), is_for_good: false });
        self.storage.trouble().or_else(group)
    }

    pub(super) async fn close_all(&self) -> Result<CommitToken, IngestError> {
        let (reply, answer) = oneshot::channel();
        self.messages.send(Message::CloseAll(reply)).await.map_err(|_| IngestError::Stopping)?;
        answer.await.map_err(|_| IngestError::Stopping)?
    }

    /// Gives entries to the writer, and waits for what becomes of them.
    pub(super) async fn write(&self, delivery: Delivery, tracking: Option<Tracking>) -> Result<Written, IngestError> {
        // One that needs more than there is gets all of it, once it is alone.
        let permits = u32::try_from(delivery.bytes().min(self.memory_bytes_max)).unwrap_or(u32::MAX);
        let Delivery { batches, is_urgent, until } = delivery;
        let (reply, answer) = oneshot::channel();
        let handed_over = async {
            let permit = self.memory.clone().acquire_many_owned(permits).await.map_err(|_| IngestError::Stopping)?;
            let wait = self.pace.begin();
            self.messages.send(Message::Write(WriteJob { batches, reply, permit, until, tracking })).await.map_err(|_| IngestError::Stopping)?;
            Ok::<_, IngestError>(wait)
        };
        let _wait = tokio::select! {
            wait = handed_over => wait?,
            away = self.storage.gone() => return Err(away.into()),
            () = passed(until) => return Err(IngestError::Slow),
        };
        if is_urgent {
            self.messages.send(Message::Flush).await.map_err(|_| IngestError::Stopping)?;
        }
        answer.await.map_err(|_| IngestError::Stopping)?
    }
}

/// Never ends without a time.
pub(super) async fn passed(until: Option<Instant>) {
    match until {
        Some(until) => tokio::time::sleep_until(until).await,
        None => std::future::pending().await,
    }
}
