//! The writer: one thread that appends entries, with a few flushes in flight.
//!
//! After an idle period a flush starts immediately. At a low rate it starts
//! [`WriterConfig::flush_interval_ms`] after the previous one, and sooner as bytes accumulate. An idle writer
//! uploads nothing. Not handled here: admission (`admit`), row addresses (`append`), the flush itself
//! (`flush`) and restarts (`restart`).

mod restart;

use super::append::{Appender, ChunkLimits, ClientBatch};
use super::bulk::BulkDetector;
use super::deadline::passed;
use super::error::IngestError;
use super::flush::{CommitTurn, FlushProgress, FlushResult, Flusher};
use super::group::GroupHealth;
use crate::metrics::IngestMetrics;
use restart::InDoubtBatch;
use rustc_hash::FxHashSet;
use serde::{Deserialize, Serialize};
use siltstone_core::{BatchId, Clock, CommitToken, Epoch, ErrorKind, NamespaceId, WriterId};
use siltstone_format::command::{ClientKey, Rejection};
use siltstone_metadata_client::{ClientError, EpochKeeper, HeldEpoch, MetadataClientExt};
use siltstone_runtime::duplicate_writers::DuplicateWriterDetector;
use siltstone_runtime::log_throttle::LogThrottle;
use siltstone_runtime::memory::Reservation;
use siltstone_runtime::retry_policy::RetryPolicy;
use siltstone_runtime::usage::{self, WorkContext};
use std::collections::VecDeque;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::{mpsc, oneshot, watch};
use tokio::task::JoinHandle;
use tokio::time::Instant;

/// Writer configuration.
#[derive(Clone, Copy, Debug)]
pub struct WriterConfig {
    /// The writer id of a standalone process. An id has one epoch at a time (EP-1). A cluster member derives
    /// the id from its member id.
    pub writer: WriterId,
    /// The minimum interval between flushes that are not triggered by size. This bounds the cost of uploads.
    pub flush_interval_ms: u64,
    /// A flush starts early when this many body bytes are pending.
    pub flush_bytes: usize,
    /// A chunk is closed at this age even if it is not full.
    pub chunk_age_ms_max: u64,
    /// The sizes at which chunks are closed early.
    pub chunks: ChunkLimits,
    /// The retry policy. When it is exhausted, the writer restarts in a new epoch.
    pub retry_policy: RetryPolicy,
}

impl Default for WriterConfig {
    fn default() -> Self {
        Self {
            writer: WriterId(1),
            flush_interval_ms: 500,
            flush_bytes: 4 << 20,
            chunk_age_ms_max: 24 * 3_600_000,
            chunks: ChunkLimits::default(),
            retry_policy: RetryPolicy::default(),
        }
    }
}

/// The number of ids allocated per request. This keeps round trips to the metadata group rare and wastes few
/// ids when a writer dies.
const ID_BLOCK: u32 = 256;

/// The number of flushes encoded and uploaded concurrently. They commit in order. Four are enough to hide the
/// latency of an upload and a sync.
const CONCURRENT_FLUSHES: usize = 4;

/// When the commit command reaches this size, a flush starts and no more requests join it. The log accepts 4
/// MB, and the last request can add twice this size, with current and future entries in every namespace.
pub(super) const COMMAND_BYTES: usize = 1 << 20;

/// The minimum interval between checks for old chunks.
const AGE_CHECK_MIN: Duration = Duration::from_millis(50);

/// The outcome of a write.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct WriteOutcome {
    /// Covers all accepted entries, including those stored by an earlier copy.
    pub token: CommitToken,
    /// The number of entries stored.
    pub accepted: u64,
    /// The number of entries already stored by an earlier copy of the request (AK-2).
    pub duplicates: u64,
    /// The namespaces with accepted entries. Duplicates are detected per namespace.
    pub namespaces: Vec<NamespaceId>,
    /// Namespaces that were dropped while the request was in flight. Their entries were discarded.
    pub dropped: Vec<NamespaceId>,
}

impl WriteOutcome {
    pub(super) const fn nothing(token: CommitToken) -> Self {
        Self { token, accepted: 0, duplicates: 0, namespaces: Vec::new(), dropped: Vec::new() }
    }

    /// Adds the outcome for other namespaces of the same request.
    pub(super) fn add(&mut self, other: Self) {
        self.token.index = self.token.index.max(other.token.index);
        self.accepted = self.accepted.saturating_add(other.accepted);
        self.duplicates = self.duplicates.saturating_add(other.duplicates);
        self.namespaces.extend(other.namespaces);
        self.dropped.extend(other.dropped);
    }
}

/// Lets a member that forwarded entries look up their outcome in the manifest.
pub(super) struct ForwardTracking {
    /// The entries are accepted only in this epoch, so fencing it cancels them wherever they are queued.
    pub(super) epoch: Option<Epoch>,
    /// Receives the id of their batch. Dropped if they are rejected.
    pub(super) appended: oneshot::Sender<BatchId>,
}

/// One request to the writer.
pub(super) struct WriteJob {
    /// One batch per namespace. All have the same key, or none has one.
    pub(super) batches: Vec<Arc<ClientBatch>>,
    pub(super) reply: oneshot::Sender<Result<WriteOutcome, IngestError>>,
    /// The memory reserved for the request until it completes.
    pub(super) memory: Option<Arc<Reservation>>,
    /// The request is rejected if it has not started by this deadline. `None` waits indefinitely.
    pub(super) until: Option<Instant>,
    pub(super) tracking: Option<ForwardTracking>,
    /// The estimated number of chunks in which it replaces rows.
    pub(super) replaced_chunks: usize,
}

impl WriteJob {
    /// Returns the job if its sender is still waiting. Otherwise the sender retries, and a late write would
    /// create duplicates.
    fn in_time(self) -> Option<Self> {
        if self.until.is_some_and(|until| until < Instant::now()) {
            let _ = self.reply.send(Err(IngestError::Slow));
            return None;
        }
        let is_given_up = self.reply.is_closed()
            || self.tracking.as_ref().is_some_and(|tracking| tracking.appended.is_closed());
        (!is_given_up).then_some(self)
    }
}

pub(super) enum WriterMessage {
    Write(WriteJob),
    /// No more entries are expected soon, so flush without delay.
    Flush,
    /// Flush everything and close all open chunks.
    CloseAll(oneshot::Sender<Result<CommitToken, IngestError>>),
}

/// A request whose rows are appended and not yet committed.
struct AppendedRequest {
    counts: Vec<(NamespaceId, u64)>,
    key: Option<ClientKey>,
    reply: oneshot::Sender<Result<WriteOutcome, IngestError>>,
    _memory: Option<Arc<Reservation>>,
}

struct InFlightFlush {
    batch: BatchId,
    task: JoinHandle<Result<FlushResult, IngestError>>,
    progress: watch::Receiver<FlushProgress>,
    waiting: Vec<AppendedRequest>,
    closers: Vec<oneshot::Sender<Result<CommitToken, IngestError>>>,
}

pub(super) struct Writer {
    config: WriterConfig,
    /// Closed when all senders are dropped.
    inbox: mpsc::Receiver<WriterMessage>,
    flusher: Flusher,
    clock: Arc<dyn Clock>,
    /// Where flushes run.
    runtime: tokio::runtime::Handle,
    keeper: Arc<EpochKeeper>,
    held: HeldEpoch,
    duplicate_writers: DuplicateWriterDetector,
    appender: Appender,
    bulk: BulkDetector,
    batch_ids: std::ops::Range<u64>,
    waiting: Vec<AppendedRequest>,
    closers: Vec<oneshot::Sender<Result<CommitToken, IngestError>>>,
    /// The keys of appended requests that have no response yet. A second copy waits for the outcome of the
    /// first.
    keys: FxHashSet<ClientKey>,
    parked: Vec<WriteJob>,
    /// Uncommitted flushes, in commit order.
    on_its_way: VecDeque<InFlightFlush>,
    /// The progress of the newest flush.
    newest: Option<watch::Receiver<FlushProgress>>,
    last_flush: Option<Instant>,
    /// A sender requested an immediate flush.
    is_flush_wanted: bool,
    /// The next check for old chunks. An absolute time, so that other work cannot postpone it.
    age_check_at: Instant,
    /// Throttles the logging of restart causes.
    restarts: LogThrottle,
    counters: Arc<IngestMetrics>,
}

/// The dependencies of a writer.
pub(super) struct WriterParts {
    pub(super) flusher: Flusher,
    pub(super) clock: Arc<dyn Clock>,
    pub(super) keeper: Arc<EpochKeeper>,
    pub(super) held: HeldEpoch,
    pub(super) duplicate_writers: DuplicateWriterDetector,
    pub(super) inbox: mpsc::Receiver<WriterMessage>,
    /// Where flushes run.
    pub(super) runtime: tokio::runtime::Handle,
    pub(super) counters: Arc<IngestMetrics>,
}

impl Writer {
    pub(super) fn new(config: WriterConfig, parts: WriterParts) -> Self {
        let WriterParts { flusher, clock, keeper, held, duplicate_writers, inbox, runtime, counters } = parts;
        Self {
            config,
            inbox,
            flusher,
            clock,
            runtime,
            keeper,
            held,
            duplicate_writers,
            appender: Appender::new(config.chunks),
            bulk: BulkDetector::default(),
            batch_ids: 0..0,
            waiting: Vec::new(),
            closers: Vec::new(),
            keys: FxHashSet::default(),
            parked: Vec::new(),
            on_its_way: VecDeque::new(),
            newest: None,
            last_flush: None,
            is_flush_wanted: false,
            age_check_at: Instant::now(),
            restarts: LogThrottle::new(),
            counters,
        }
    }

    /// Runs until the channel is closed and every request has a response.
    pub(super) async fn run(mut self) {
        let mut is_open = true;
        while is_open || self.has_work() {
            let flush_at = self.flush_at();
            // Beyond this, appending would only move memory from the channel to the appender.
            let has_room = self.appender.pending_bytes() < 2 * self.config.flush_bytes
                && self.appender.pending_command_bytes() < COMMAND_BYTES;
            let may_take = is_open && has_room;
            tokio::select! {
                biased;
                outcome = finished(&mut self.on_its_way) => self.settle(outcome).await,
                () = passed(flush_at) => self.begin_flush().await,
                // Checked before the messages, which may never pause.
                () = tokio::time::sleep_until(self.age_check_at),
                if self.appender.open_chunks() > 0 => self.close_old_chunks(),
                message = self.inbox.recv(), if may_take => match message {
                    Some(message) => self.take(message).await,
                    None => is_open = false,
                },
            }
        }
    }

    fn has_work(&self) -> bool {
        !self.on_its_way.is_empty()
            || self.appender.has_pending()
            || !self.waiting.is_empty()
            || !self.parked.is_empty()
            || !self.closers.is_empty()
    }

    /// Returns when the next flush should start, or `None` if nothing is pending or the maximum number of
    /// flushes is in flight.
    ///
    /// The interval shrinks as bytes accumulate: a low rate costs at most two uploads per second, and a high
    /// rate one per full batch.
    fn flush_at(&self) -> Option<Instant> {
        let has_something = self.appender.has_pending() || !self.closers.is_empty();
        if self.on_its_way.len() >= CONCURRENT_FLUSHES || !has_something {
            return None;
        }
        let Some(last) = self.last_flush.filter(|_| self.closers.is_empty() && !self.is_flush_wanted) else {
            return Some(Instant::now());
        };
        if self.appender.pending_command_bytes() >= COMMAND_BYTES {
            return Some(Instant::now());
        }
        let missing = 1.0 - (self.appender.pending_bytes() as f64 / self.config.flush_bytes as f64).min(1.0);
        Some(last + Duration::from_millis(self.config.flush_interval_ms).mul_f64(missing))
    }

    fn close_old_chunks(&mut self) {
        let age_ns =
            i64::try_from(self.config.chunk_age_ms_max).unwrap_or(i64::MAX).saturating_mul(1_000_000);
        self.appender.close_opened_before(self.clock.now_ns().saturating_sub(age_ns));
        self.age_check_at =
            Instant::now() + Duration::from_millis(self.config.chunk_age_ms_max / 4).max(AGE_CHECK_MIN);
    }

    async fn take(&mut self, message: WriterMessage) {
        match message {
            WriterMessage::Write(job) => self.append(job).await,
            WriterMessage::Flush => self.is_flush_wanted = true,
            WriterMessage::CloseAll(reply) => {
                self.renew_if_over().await;
                self.appender.close_opened_before(i64::MAX);
                self.closers.push(reply);
            }
        }
    }

    /// Restarts an idle writer whose epoch has ended, which loses nothing. Pending requests detect the fence
    /// when they commit.
    async fn renew_if_over(&mut self) {
        let epoch = self.held.epoch();
        if (self.held.is_over() || self.flusher.metadata.manifest().is_fenced(epoch)) && !self.has_work() {
            self.restart(
                &IngestError::Metadata(ClientError::from(Rejection::FencedEpoch { epoch })),
                Vec::new(),
            )
            .await;
        }
    }

    async fn append(&mut self, job: WriteJob) {
        let Some(job) = job.in_time() else { return };
        if let Err(unavailable) = self.flusher.storage.check() {
            let _ = job.reply.send(Err(unavailable.into()));
            return;
        }
        self.renew_if_over().await;
        if job.tracking.as_ref().is_some_and(|tracking| tracking.epoch != Some(self.held.epoch())) {
            let _ = job.reply.send(Err(IngestError::Restarted {
                cause: "its epoch was fenced".to_owned(),
                kind: ErrorKind::Unavailable,
            }));
            return;
        }
        let key = job.batches.iter().find_map(|batch| batch.key.clone());
        if key.as_ref().is_some_and(|key| self.keys.contains(key)) {
            self.parked.push(job);
            return;
        }
        let needed = job.batches.iter().map(|batch| self.appender.chunk_ids_needed(batch)).sum();
        let provided = match self.provide_chunk_ids(needed).await {
            Ok(()) if job.tracking.is_some() => self.provide_batch_id().await,
            provided => provided,
        };
        if let Err(error) = provided {
            let _ = job.reply.send(Err(error.clone()));
            return self.restart(&error, Vec::new()).await;
        }
        // Allocating ids may have taken a while.
        let Some(job) = job.in_time() else { return };
        let now_ns = self.clock.now_ns();
        let manifest = self.flusher.metadata.manifest();
        for batch in &job.batches {
            let is_bulk = self.bulk.is_bulk(&manifest, batch);
            usage::shared_step(&manifest, [(batch.namespace, 1)])
                .enter(|| self.appender.append(batch, now_ns, is_bulk));
        }
        self.appender.add_replaced_chunks(job.replaced_chunks);
        if let Some(tracking) = job.tracking {
            let _ = tracking.appended.send(BatchId(self.batch_ids.start));
        }
        self.keys.extend(key.clone());
        let counts = job.batches.iter().map(|batch| (batch.namespace, batch.entries.len() as u64)).collect();
        self.waiting.push(AppendedRequest { counts, key, reply: job.reply, _memory: job.memory });
    }

    async fn provide_chunk_ids(&mut self, needed: usize) -> Result<(), IngestError> {
        if self.appender.chunk_ids_left() < needed {
            let count = ID_BLOCK.max(u32::try_from(needed).unwrap_or(u32::MAX));
            let first = retried(&self.config.retry_policy, &self.flusher.group, || {
                self.flusher.metadata.allocate_chunk_ids(self.held.epoch(), count)
            })
            .await?;
            self.appender.add_chunk_ids(first, count);
        }
        Ok(())
    }

    /// Ensures that the next flush has a batch id.
    async fn provide_batch_id(&mut self) -> Result<(), IngestError> {
        if self.batch_ids.is_empty() {
            let first = retried(&self.config.retry_policy, &self.flusher.group, || {
                self.flusher.metadata.allocate_ids(self.held.epoch(), ID_BLOCK)
            })
            .await?;
            self.batch_ids = first..first + u64::from(ID_BLOCK);
        }
        Ok(())
    }

    async fn begin_flush(&mut self) {
        if let Err(error) = self.provide_batch_id().await {
            return self.restart(&error, Vec::new()).await;
        }
        let flush = self.appender.take_flush();
        let (waiting, closers) = (std::mem::take(&mut self.waiting), std::mem::take(&mut self.closers));
        self.last_flush = Some(Instant::now());
        self.is_flush_wanted = false;
        if flush.is_empty() {
            let token = self.flusher.metadata.manifest().token();
            closers.into_iter().for_each(|closer| drop(closer.send(Ok(token))));
            return;
        }
        let batch = BatchId(self.batch_ids.next().expect("a block of ids was just allocated"));
        let (flusher, epoch) = (self.flusher.clone(), self.held.epoch());
        let (turn, progress) = CommitTurn::after(self.newest.take());
        self.newest = Some(progress.clone());
        let counters = self.counters.clone();
        let task = self.runtime.spawn(WorkContext::current().step().scope(async move {
            let begun = Instant::now();
            let flushed = flusher.flush(flush, epoch, batch, turn).await;
            counters.flushed(begun.elapsed(), flushed.is_ok());
            flushed
        }));
        self.on_its_way.push_back(InFlightFlush { batch, task, progress, waiting, closers });
    }

    async fn settle(&mut self, outcome: Result<FlushResult, IngestError>) {
        let InFlightFlush { batch, waiting, closers, .. } =
            self.on_its_way.pop_front().expect("a finished flush was in flight");
        match outcome {
            Ok(flushed) => {
                self.acknowledge(waiting, closers, &flushed);
                for job in std::mem::take(&mut self.parked) {
                    self.append(job).await;
                }
            }
            Err(error) => {
                self.closers.extend(closers);
                if error.is_in_doubt() {
                    return self.restart(&error, vec![InDoubtBatch { batch, waiting }]).await;
                }
                self.waiting.extend(waiting);
                self.restart(&error, Vec::new()).await;
            }
        }
    }

    fn acknowledge(
        &mut self,
        waiting: Vec<AppendedRequest>,
        closers: Vec<oneshot::Sender<Result<CommitToken, IngestError>>>,
        flushed: &FlushResult,
    ) {
        for AppendedRequest { counts, key, reply, .. } in waiting {
            if let Some(key) = &key {
                self.keys.remove(key);
            }
            let _ = reply.send(Ok(written(&counts, key.as_ref(), flushed)));
        }
        closers.into_iter().for_each(|closer| drop(closer.send(Ok(flushed.token))));
    }
}

fn written(counts: &[(NamespaceId, u64)], key: Option<&ClientKey>, flushed: &FlushResult) -> WriteOutcome {
    let mut written = WriteOutcome::nothing(flushed.token);
    for (namespace, count) in counts {
        if flushed.dropped.contains(namespace) {
            written.dropped.push(*namespace);
            continue;
        }
        let is_duplicate = key.is_some_and(|key| {
            flushed.duplicates.iter().any(|(other, duplicate)| other == namespace && duplicate == key)
        });
        if is_duplicate {
            written.duplicates += count;
        } else {
            written.accepted += count;
            written.namespaces.push(*namespace);
        }
    }
    written
}

/// Retries an id allocation. This is safe because ids lost to an unknown outcome are never used.
async fn retried<T, F, Fut>(
    retry_policy: &RetryPolicy,
    group: &GroupHealth,
    mut call: F,
) -> Result<T, ClientError>
where
    F: FnMut() -> Fut,
    Fut: Future<Output = Result<T, ClientError>>,
{
    const TRIES: u32 = 5;
    for _ in 1..TRIES {
        let outcome = call().await;
        group.learn(&outcome);
        match outcome {
            Err(error) if error.kind().is_retryable() && !error.is_final() => {
                tokio::time::sleep(retry_policy.retry()).await
            }
            outcome => return outcome,
        }
    }
    let outcome = call().await;
    // Record the last outcome too: new requests are rejected until a success is recorded, so no other command
    // would be sent.
    group.learn(&outcome);
    outcome
}

/// Waits for the oldest in-flight flush.
async fn finished(on_its_way: &mut VecDeque<InFlightFlush>) -> Result<FlushResult, IngestError> {
    match on_its_way.front_mut() {
        Some(on_its_way) => (&mut on_its_way.task).await.map_err(|error| IngestError::Task(error.into()))?,
        None => std::future::pending().await,
    }
}
