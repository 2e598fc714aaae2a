//! openraft's log storage on the write-ahead log.
//!
//! Votes and truncations return once they are durable (WA-1). An append returns once its entries are
//! readable, and is reported complete when they are durable. The commit index and purges are not waited for:
//! Raft rediscovers the commit index after a restart, and purged entries that reappear after a crash are
//! harmless.

use super::encoding::{
    decode_entry, decode_entry_log_id, decode_entry_version, decode_log_id, decode_vote, encode_entry,
    encode_log_id, encode_vote,
};
use super::entry_cache::EntryCache;
use super::used_marker::UsedMarker;
use crate::sabotage::{Sabotage, is_sabotaged};
use crate::types::{Entry, LogId, RaftTypes, Vote};
use bytes::Bytes;
use openraft::storage::{IOFlushed, LogState, RaftLogStorage};
use openraft::{OptionalSend, RaftLogReader};
use parking_lot::Mutex;
use siltstone_wal::{CompletionCallback, Slot, Wal, WalError};
use std::fmt::Debug;
use std::io;
use std::ops::{Bound, RangeBounds};
use std::sync::Arc;
use tokio::sync::{Notify, oneshot};

/// The approximate size of one read for replication. It bounds the memory used for a follower that is far
/// behind.
pub(crate) const READ_BYTES_MAX: usize = 4 << 20;

/// The Raft log. Clones share it.
#[derive(Clone)]
pub(crate) struct LogStore {
    wal: Arc<Wal>,
    cache: Arc<EntryCache>,
    /// Notified when an append becomes durable, which frees space in the queue.
    room: Arc<Notify>,
    /// The marker that records that the log was used, or `None` if none is needed.
    used_marker: Option<Arc<UsedMarker>>,
}

impl LogStore {
    pub(crate) fn new(wal: Arc<Wal>) -> Self {
        Self { wal, cache: Arc::default(), room: Arc::new(Notify::new()), used_marker: None }
    }

    /// Writes the marker after the first vote, before that vote is reported.
    pub(crate) fn marking(self, marker: Arc<UsedMarker>) -> Self {
        Self { used_marker: Some(marker), ..self }
    }

    /// Returns the index and version of the first command whose version exceeds `version_max`.
    pub(crate) fn find_newer(&self, version_max: u16) -> io::Result<Option<(u64, u16)>> {
        for (index, payload) in self.wal.read(0, u64::MAX, usize::MAX).map_err(io::Error::other)? {
            let version = decode_entry_version(&payload).map_err(io::Error::other)?;
            if let Some(version) = version.filter(|version| *version > version_max) {
                return Ok(Some((index, version)));
            }
        }
        Ok(None)
    }

    /// Returns the last saved vote.
    pub(crate) fn vote(&self) -> io::Result<Option<Vote>> {
        self.wal.get(Slot::Vote).map(|vote| decode_vote(&vote)).transpose().map_err(io::Error::other)
    }

    /// Returns the last log id.
    pub(crate) fn last_log_id(&self) -> io::Result<Option<LogId>> {
        let next = self.wal.span().next;
        let last = self.wal.read(next.saturating_sub(1), next, usize::MAX).map_err(io::Error::other)?;
        let last = last
            .first()
            .map(|(_, payload)| decode_entry_log_id(payload))
            .transpose()
            .map_err(io::Error::other)?;
        Ok(last.or(self.last_purged_log_id()?))
    }

    fn last_purged_log_id(&self) -> io::Result<Option<LogId>> {
        self.wal.purged().map(|(_, note)| decode_log_id(&note)).transpose().map_err(io::Error::other)
    }

    async fn until_durable<F>(&self, change: F) -> Result<(), WalError>
    where
        F: FnOnce(&Wal, CompletionCallback) -> Result<(), WalError>,
    {
        let (sender, receiver) = oneshot::channel();
        // A failed change drops `done` and with it the sender. A dropped receiver means that the waiter has
        // given up.
        change(&self.wal, Box::new(move |outcome| drop(sender.send(outcome))))?;
        receiver.await.unwrap_or(Err(WalError::Closed))
    }

    /// Queues entries for the log, waiting for space if necessary.
    async fn enqueue(
        &self,
        first_index: u64,
        payloads: Vec<Bytes>,
        entries: Vec<(Entry, usize)>,
        callback: IOFlushed<RaftTypes>,
    ) -> Result<(), WalError> {
        let callback = Arc::new(Mutex::new(Some(callback)));
        loop {
            let room = self.room.notified();
            let (callback, waker) = (callback.clone(), self.room.clone());
            let done = Box::new(move |outcome: Result<(), WalError>| {
                if let Some(callback) = callback.lock().take() {
                    callback.io_completed(outcome.map_err(io::Error::other));
                }
                waker.notify_waiters();
            });
            match self.wal.append(first_index, payloads.clone(), done) {
                Err(WalError::QueueFull { .. }) => room.await,
                other => {
                    other?;
                    break;
                }
            }
        }
        self.cache.push(entries);
        if is_sabotaged(Sabotage::AckBeforeDurable)
            && let Some(callback) = callback.lock().take()
        {
            callback.io_completed(Ok(()));
        }
        Ok(())
    }

    fn read(&self, start: u64, end: u64, bytes_max: usize) -> io::Result<Vec<Entry>> {
        if self.wal.failure().is_none()
            && let Some(entries) = self.cache.read(start, end.min(self.wal.span().next), bytes_max)
        {
            return Ok(entries);
        }
        let entries = self.wal.read(start, end, bytes_max).map_err(io::Error::other)?;
        entries.iter().map(|(_, payload)| decode_entry(payload).map_err(io::Error::other)).collect()
    }
}

impl RaftLogReader<RaftTypes> for LogStore {
    async fn try_get_log_entries<R>(&mut self, range: R) -> io::Result<Vec<Entry>>
    where
        R: RangeBounds<u64> + Clone + Debug + OptionalSend,
    {
        let start = match range.start_bound() {
            Bound::Included(start) => *start,
            Bound::Excluded(before) => before.saturating_add(1),
            Bound::Unbounded => 0,
        };
        let end = match range.end_bound() {
            Bound::Included(last) => last.saturating_add(1),
            Bound::Excluded(end) => *end,
            Bound::Unbounded => u64::MAX,
        };
        self.read(start, end, usize::MAX)
    }

    async fn limited_get_log_entries(&mut self, start: u64, end: u64) -> io::Result<Vec<Entry>> {
        self.read(start, end, READ_BYTES_MAX)
    }

    async fn read_vote(&mut self) -> io::Result<Option<Vote>> {
        self.vote()
    }
}

impl RaftLogStorage<RaftTypes> for LogStore {
    type LogReader = Self;

    async fn get_log_state(&mut self) -> io::Result<LogState<RaftTypes>> {
        Ok(LogState { last_purged_log_id: self.last_purged_log_id()?, last_log_id: self.last_log_id()? })
    }

    async fn get_log_reader(&mut self) -> Self {
        self.clone()
    }

    async fn save_vote(&mut self, vote: &Vote) -> io::Result<()> {
        let vote = encode_vote(vote).map_err(io::Error::other)?;
        if is_sabotaged(Sabotage::ForgetVote) {
            return self.wal.set(Slot::Vote, vote, Some(Box::new(|_| {}))).map_err(io::Error::other);
        }
        let saved = self.until_durable(|wal, done| wal.set(Slot::Vote, vote, Some(done))).await;
        saved.map_err(io::Error::other)?;
        let Some(marker) = &self.used_marker else { return Ok(()) };
        marker.mark().await.map_err(io::Error::other)
    }

    async fn save_committed(&mut self, committed: Option<LogId>) -> io::Result<()> {
        let Some(committed) = committed else { return Ok(()) };
        let committed = encode_log_id(committed).map_err(io::Error::other)?;
        self.wal.set(Slot::Committed, committed, None).map_err(io::Error::other)
    }

    async fn read_committed(&mut self) -> io::Result<Option<LogId>> {
        self.wal
            .get(Slot::Committed)
            .map(|committed| decode_log_id(&committed))
            .transpose()
            .map_err(io::Error::other)
    }

    async fn append<I>(&mut self, entries: I, callback: IOFlushed<RaftTypes>) -> io::Result<()>
    where
        I: IntoIterator<Item = Entry> + OptionalSend,
        I::IntoIter: OptionalSend,
    {
        let mut first_index = None;
        let (mut payloads, mut cached) = (Vec::new(), Vec::new());
        // Purged entries are covered by a snapshot and are not appended again.
        let purged = self.wal.purged().map(|(purged, _)| purged);
        for entry in entries.into_iter().filter(|entry| Some(entry.log_id.index) > purged) {
            first_index.get_or_insert(entry.log_id.index);
            let payload = encode_entry(&entry).map_err(io::Error::other)?;
            cached.push((entry, payload.len()));
            payloads.push(payload);
        }
        let Some(first_index) = first_index else {
            callback.io_completed(Ok(()));
            return Ok(());
        };
        self.enqueue(first_index, payloads, cached, callback).await.map_err(io::Error::other)
    }

    async fn truncate_after(&mut self, last: Option<LogId>) -> io::Result<()> {
        let span = self.wal.span();
        let from = last.map_or(0, |last| last.index + 1).clamp(span.first, span.next);
        self.cache.truncate(from);
        self.until_durable(|wal, done| wal.truncate_from(from, done)).await.map_err(io::Error::other)
    }

    async fn purge(&mut self, log_id: LogId) -> io::Result<()> {
        let note = encode_log_id(log_id).map_err(io::Error::other)?;
        self.cache.purge(log_id.index);
        self.wal.purge_to(log_id.index, note, Some(Box::new(|_| {}))).map_err(io::Error::other)
    }
}
