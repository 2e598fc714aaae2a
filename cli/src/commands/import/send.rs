//! Sends the batches of a source concurrently, retrying each until it is acknowledged.

use super::ImportProgress;
use super::pace::{LimitRejection, RequestPacer};
use super::positions::{PositionWrite, PositionWriter};
use super::retry::{ImportRetryPolicy, StopSignal};
use crate::client::Client;
use crate::failure::Failure;
use siltstone_client::wire_entries;
use siltstone_core::Entry;
use siltstone_core::entry::SHARD_URI_ATTRIBUTE;
use siltstone_import::{AfterBatch, Batch, ImportError, ImportSource, RejectionCounts, SourceSummary};
use siltstone_proto::v1::{WriteRequest, WriteResponse};
use std::collections::{BTreeMap, HashSet};
use std::sync::Arc;
use std::time::{Duration, Instant};
use tokio::sync::mpsc;
use tokio::task::{JoinError, JoinSet};

/// Number of batches read ahead of the network.
const READ_AHEAD: usize = 2;

/// Maximum number of batches sent per read position write.
const GROUP: usize = 8;

/// How long to wait for the next batch before sending a partial group.
const NEXT_BATCH_TIMEOUT: Duration = Duration::from_millis(250);

/// How long to wait for the reader to notice that it was cancelled.
const READER_EXIT_TIMEOUT: Duration = Duration::from_secs(1);

/// The server remembers this many sequence numbers per producer, and treats any older request as a duplicate.
/// A request is therefore never sent this far ahead of the oldest unacknowledged one, however long that one
/// is retried (AK-1).
const SEQUENCE_WINDOW: u64 = 64;

/// Options for sending requests.
#[derive(Clone)]
pub(crate) struct SendOptions {
    pub client: Client,
    /// Maximum number of concurrent requests.
    pub in_flight: usize,
    pub retry_policy: ImportRetryPolicy,
    /// Set when reading should stop.
    pub stop: StopSignal,
    /// Whether a shard's URI is sent as its id.
    pub replaces_shards: bool,
}

/// The result of importing one source.
pub(crate) struct SourceResult {
    pub read: SourceSummary,
    pub failure: Option<Failure>,
    /// Another import took over the source.
    pub is_taken_over: bool,
    /// The failure is in the source, and everything before it was delivered.
    pub is_unreadable: bool,
}

/// Totals of the server's write responses.
#[derive(Default)]
pub(crate) struct WriteTotals {
    pub accepted: u64,
    pub duplicates: u64,
    /// Discarded by ingest rules.
    pub dropped: u64,
    /// For each reason, the count and the server's message for the first rejection.
    pub rejected: BTreeMap<String, (u64, String)>,
    /// The number of accepted entries in each namespace.
    pub namespaces: BTreeMap<String, u64>,
    /// Bytes of the accepted entries' bodies.
    pub body_bytes: u64,
    /// Accepted entries that had no timestamp and were given the observed time.
    pub timestamps_observed: u64,
    /// The newest commit token.
    pub token: Option<String>,
}

impl WriteTotals {
    /// Returns the number of entries that the server rejected.
    pub(crate) fn rejected_by_server(&self) -> u64 {
        self.rejected.values().map(|(count, _)| count).sum()
    }

    /// Returns the number of entries that are now stored, including duplicates, or that rules discarded.
    pub(super) const fn taken(&self) -> u64 {
        self.accepted + self.duplicates + self.dropped
    }

    fn take(&mut self, response: WriteResponse) -> u64 {
        self.accepted += response.accepted;
        self.duplicates += response.duplicates;
        self.dropped += response.dropped;
        for (reason, count) in rejection_counts(&response) {
            let first = response.refusals.iter().find(|rejection| rejection.reason == reason);
            self.rejected
                .entry(reason)
                .or_insert_with(|| (0, first.map(|rejection| rejection.message.clone()).unwrap_or_default()))
                .0 += count;
        }
        for part in response.accepted_parts {
            self.body_bytes += part.body_bytes;
            self.timestamps_observed += part.timestamps_observed;
            *self.namespaces.entry(part.namespace).or_default() += part.entries;
        }
        self.token =
            newest(self.token.take(), (!response.commit_token.is_empty()).then_some(response.commit_token));
        response.accepted + response.duplicates + response.dropped + response.refused
    }

    /// Adds the totals of another source.
    pub(super) fn add(&mut self, other: Self) {
        self.accepted += other.accepted;
        self.duplicates += other.duplicates;
        self.dropped += other.dropped;
        self.body_bytes += other.body_bytes;
        self.timestamps_observed += other.timestamps_observed;
        for (namespace, entries) in other.namespaces {
            *self.namespaces.entry(namespace).or_default() += entries;
        }
        for (reason, (count, message)) in other.rejected {
            self.rejected.entry(reason).or_insert((0, message)).0 += count;
        }
        self.token = newest(self.token.take(), other.token);
    }
}

/// Counts a response's rejections by reason. A response lists reasons only for the first few entries.
fn rejection_counts(response: &WriteResponse) -> RejectionCounts {
    let mut counts = RejectionCounts::new();
    for rejection in &response.refusals {
        *counts.entry(rejection.reason.clone()).or_default() += 1;
    }
    let unlisted = response.refused.saturating_sub(response.refusals.len() as u64);
    if unlisted > 0 {
        *counts.entry("other".to_owned()).or_default() += unlisted;
    }
    counts
}

/// Returns the newer of two tokens of the same incarnation. The one with the larger index covers the other.
fn newest(left: Option<String>, right: Option<String>) -> Option<String> {
    let index =
        |token: &String| token.parse::<siltstone_core::CommitToken>().map_or(0, |token| token.index.0);
    match (left, right) {
        (Some(left), Some(right)) => Some(if index(&right) > index(&left) { right } else { left }),
        (left, right) => left.or(right),
    }
}

/// Sends a whole source. Returns when every batch is acknowledged, a batch cannot be delivered, or reading
/// fails. `sent` always reflects what has been acknowledged, and `keeper` saves the read position on the
/// server.
pub(crate) async fn send_source(
    way: &SendOptions,
    source: ImportSource,
    mut keeper: Option<&mut PositionWriter>,
    progress: ImportProgress,
    sent: &mut WriteTotals,
) -> SourceResult {
    let (producer, total) = (source.producer().to_owned(), source.raw_bytes_total());
    let (batches, inbox) = mpsc::channel::<Batch>(READ_AHEAD);
    let stop = way.stop.clone();
    let reader = tokio::task::spawn_blocking(move || read_all(source, &batches, &stop));
    let (taken, rejected) = (sent.taken(), sent.rejected_by_server());
    let delivered = {
        let mut sender = Sender {
            way,
            producer,
            requests: InFlightRequests::default(),
            pacer: Arc::default(),
            progress,
            sent: &mut *sent,
        };
        sender.progress.begin(total);
        let delivered = sender.send_batches(inbox, keeper.as_deref_mut()).await;
        sender.progress.end();
        delivered
    };
    let was_all_rejected = sent.taken() == taken && sent.rejected_by_server() > rejected;
    let delivered = match (delivered, keeper) {
        (Ok(PositionWrite::Yes), Some(keeper)) => {
            keeper.finish(&way.client, &way.retry_policy, was_all_rejected).await
        }
        (delivered, _) => delivered,
    };
    // After a failed delivery, the reader may be blocked indefinitely on an idle stream.
    let retry_policy =
        if matches!(delivered, Ok(PositionWrite::Yes)) { Duration::MAX } else { READER_EXIT_TIMEOUT };
    let (read, broken) = match tokio::time::timeout(retry_policy, reader).await {
        Ok(Ok(outcome)) => outcome,
        Ok(Err(error)) => {
            (SourceSummary::default(), Some(Failure::failed(format!("failed to read the source: {error}"))))
        }
        Err(_) => (SourceSummary::default(), None),
    };
    let is_taken_over = matches!(delivered, Ok(PositionWrite::ByOther));
    let is_unreadable = delivered.is_ok() && broken.is_some();
    SourceResult { read, failure: delivered.err().or(broken), is_taken_over, is_unreadable }
}

fn read_failure(error: &ImportError, read: &SourceSummary) -> Failure {
    let before = crate::output::counted(read.entries, "entry", "entries");
    let help = match error {
        ImportError::Read { .. } => "repeat the import once the input is readable; it creates no duplicates",
        ImportError::Truncated { .. } | ImportError::Incomplete { .. } => {
            "repeat the import once the input is complete; it creates no duplicates"
        }
        // Such a source is identified by a hash of its whole content, so a repaired file counts as a
        // different source.
        _ => "a repaired file counts as a new source, so importing it duplicates them",
    };
    Failure::failed(format!("{error}\n  help: imported {before} before the error; {help}"))
}

/// Sends one source.
struct Sender<'a> {
    way: &'a SendOptions,
    producer: String,
    requests: InFlightRequests,
    pacer: Arc<RequestPacer>,
    progress: ImportProgress,
    sent: &'a mut WriteTotals,
}

impl Sender<'_> {
    async fn send_batches(
        &mut self,
        mut inbox: mpsc::Receiver<Batch>,
        mut keeper: Option<&mut PositionWriter>,
    ) -> Result<PositionWrite, Failure> {
        loop {
            let (group, is_end) = next_group(&mut inbox).await;
            if group.is_empty() {
                break;
            }
            // Collect finished requests first, so that the saved position includes them.
            while let Some(done) = self.requests.running.try_join_next() {
                self.note(done, &mut keeper)?;
            }
            if let Some(keeper) = &mut keeper
                && keeper.read(&self.way.client, &self.way.retry_policy, &group).await?
                    == PositionWrite::ByOther
            {
                return Ok(PositionWrite::ByOther);
            }
            let last = group
                .iter()
                .rev()
                .find(|batch| is_end && !batch.entries.is_empty())
                .map(|batch| batch.sequence);
            for batch in group {
                self.progress.read(&batch.entries, batch.raw_bytes_read);
                if batch.entries.is_empty() {
                    continue;
                }
                let ids = if self.way.replaces_shards {
                    batch.entries.iter().filter_map(shard_uri).collect()
                } else {
                    HashSet::new()
                };
                while self.requests.is_full_for(batch.sequence, self.way.in_flight)
                    || self.requests.has_any_of(&ids)
                {
                    self.collect(&mut keeper).await?;
                }
                self.requests.pending.insert(batch.sequence, ids);
                self.send(batch, last);
            }
        }
        while !self.requests.running.is_empty() {
            self.collect(&mut keeper).await?;
        }
        Ok(PositionWrite::Yes)
    }

    fn send(&mut self, batch: Batch, last: Option<u64>) {
        let sequence = batch.sequence;
        let replaced = batch.entries.iter().take_while(|_| self.way.replaces_shards);
        let ids: Vec<_> = replaced.map(shard_uri).collect();
        let mut entries = wire_entries(batch.entries);
        entries.iter_mut().zip(ids).for_each(|(entry, id)| entry.id = id.unwrap_or_default());
        let request = WriteRequest {
            producer: self.producer.clone(),
            sequence,
            entries,
            flush: last == Some(sequence),
            in_order: true,
        };
        let (client, retry_policy, pacer) =
            (self.way.client.clone(), self.way.retry_policy, self.pacer.clone());
        self.requests
            .running
            .spawn(async move { (sequence, deliver(&client, &retry_policy, &pacer, request).await) });
    }

    /// Waits for one response.
    async fn collect(&mut self, keeper: &mut Option<&mut PositionWriter>) -> Result<(), Failure> {
        match self.requests.running.join_next().await {
            Some(done) => self.note(done, keeper),
            None => Ok(()),
        }
    }

    fn note(
        &mut self,
        done: Result<SequencedResponse, JoinError>,
        keeper: &mut Option<&mut PositionWriter>,
    ) -> Result<(), Failure> {
        let (sequence, response) =
            done.map_err(|error| Failure::failed(format!("failed to send a request: {error}")))?;
        let response = response?;
        self.requests.pending.remove(&sequence);
        if let Some(keeper) = keeper {
            keeper.ledger.record_response(
                sequence,
                response.accepted + response.duplicates,
                &rejection_counts(&response),
            );
        }
        self.progress.acknowledged(self.sent.take(response));
        Ok(())
    }
}

/// Returns the next group of batches, and whether it is the last. Batches that arrive without a pause are
/// grouped. Empty at the end of the input.
async fn next_group(inbox: &mut mpsc::Receiver<Batch>) -> (Vec<Batch>, bool) {
    let mut group: Vec<Batch> = inbox.recv().await.into_iter().collect();
    while let Some(last) = group.last()
        && last.behind == AfterBatch::More
        && group.len() < GROUP
    {
        match tokio::time::timeout(NEXT_BATCH_TIMEOUT, inbox.recv()).await {
            Ok(Some(batch)) => group.push(batch),
            Ok(None) => return (group, true),
            Err(_) => break,
        }
    }
    let is_end = group.last().is_some_and(|last| last.behind == AfterBatch::End);
    (group, is_end)
}

/// A request's sequence number and its result.
type SequencedResponse = (u64, Result<WriteResponse, Failure>);

/// The requests in flight.
#[derive(Default)]
struct InFlightRequests {
    running: JoinSet<SequencedResponse>,
    /// The ids in each request that has no response yet, by sequence number.
    pending: BTreeMap<u64, HashSet<String>>,
}

impl InFlightRequests {
    /// Whether a response must arrive before this sequence number may be sent.
    fn is_full_for(&self, sequence: u64, in_flight: usize) -> bool {
        let is_too_far_ahead =
            self.pending.first_key_value().is_some_and(|(oldest, _)| sequence >= oldest + SEQUENCE_WINDOW);
        self.running.len() >= in_flight || is_too_far_ahead
    }

    /// Concurrent requests can be committed in any order, but the last row with an id must win.
    fn has_any_of(&self, ids: &HashSet<String>) -> bool {
        self.pending.values().any(|sent| !sent.is_disjoint(ids))
    }
}

fn shard_uri(entry: &Entry) -> Option<String> {
    entry.attributes.iter().find(|(name, _)| name == SHARD_URI_ATTRIBUTE).map(|(_, uri)| uri.to_string())
}

fn read_all(
    mut source: ImportSource,
    batches: &mpsc::Sender<Batch>,
    stop: &StopSignal,
) -> (SourceSummary, Option<Failure>) {
    let is_file = source.raw_bytes_total().is_some();
    let broken = loop {
        // The rest of a file can be read by the next import. A stream is drained instead, because its data
        // would be lost.
        if is_file && stop.is_set() {
            stop.leave();
            break None;
        }
        match source.next_batch() {
            // If the receiver is gone, it has failed and reports its own error.
            Ok(Some(batch)) => {
                if batches.blocking_send(batch).is_err() {
                    break None;
                }
            }
            Ok(None) => break None,
            Err(error) => break Some(read_failure(&error, source.summary())),
        }
    };
    (source.summary().clone(), broken)
}

/// Sends one request, retrying until it gets a response. The idempotency key makes retries safe.
async fn deliver(
    client: &Client,
    retry_policy: &ImportRetryPolicy,
    pacer: &RequestPacer,
    request: WriteRequest,
) -> Result<WriteResponse, Failure> {
    let call = || client.write(&request);
    let mut over_quota_since = None;
    let outcome = loop {
        pacer.turn().await;
        let outcome = retry_policy.until_taken(call).await.inspect(|_| pacer.accepted());
        let Some((status, rejection)) =
            outcome.as_ref().err().and_then(|status| Some((status, LimitRejection::of(status)?)))
        else {
            break outcome;
        };
        if rejection.is_quota && over_quota_since.get_or_insert_with(Instant::now).elapsed() >= retry_policy.0
        {
            break outcome;
        }
        if pacer.rejected(&rejection) {
            eprintln!("note: slowing down: {}", crate::output::printable(status.message().as_bytes()));
        }
    };
    outcome.map_err(|status| {
        let failure = Failure::from_status(&status);
        Failure::failed(format!(
            "failed to write entries: {}\n  help: acknowledged entries are stored; fix the cause and repeat \
             the import, which creates no duplicates",
            failure.message
        ))
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn retried_request_blocks_sequences_beyond_server_window() {
        let mut requests = InFlightRequests::default();
        assert!(!requests.is_full_for(1_000, 16));
        requests.pending.extend([3, 60, 66].map(|sequence| (sequence, HashSet::new())));
        assert!(!requests.is_full_for(66, 16));
        assert!(requests.is_full_for(67, 16), "3 would count as a duplicate once 67 is there");
        requests.pending.remove(&3);
        assert!(!requests.is_full_for(67, 16));
    }
}
