//! The reference model: what clients sent, which responses they got, and what readers saw. The database must
//! agree with it.
//!
//! The ledger follows the contract for clients that use request keys: sequences ascend from 1, no sequence is
//! sent that is 64 or more above the oldest unacknowledged one, and a request with an unknown outcome is
//! resent unchanged until it is acknowledged. Pure: it never waits and does no I/O.

use crate::crash::observation::{NamespaceObservation, Violation};
use crate::crash::question::Question;
use crate::crash::workload::{NAMESPACES, entries_of};
use rustc_hash::FxHashMap;
use siltstone_core::{CommitToken, Entry};
use siltstone_testkit::Rng;
use std::ops::Range;
use std::sync::Arc;
use std::time::Duration;

/// The server's window: the maximum number of in-flight sequences per producer.
pub const WINDOW: u64 = 64;

/// The size of the workload.
#[derive(Clone, Copy, Debug)]
pub struct LedgerConfig {
    /// The number of clients, each with its own sequences.
    pub producers: usize,
    /// No new batches are started once this many entries have been sent.
    pub entries_max: usize,
}

impl Default for LedgerConfig {
    fn default() -> Self {
        Self { producers: 3, entries_max: 8_000 }
    }
}

/// One request to be sent.
#[derive(Clone, Debug)]
pub struct Request {
    /// The batch's index in the ledger.
    pub batch: usize,
    /// The sender.
    pub producer: String,
    /// The sequence number within the producer.
    pub sequence: u64,
    /// The entries.
    pub entries: Arc<[Entry]>,
    /// The client's timeout. The server may still process the request after it expires.
    pub timeout: Option<Duration>,
}

/// The contents of an acknowledgement.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Acknowledged {
    /// Entries that were newly stored.
    pub accepted: u64,
    /// Entries that an earlier copy had already stored.
    pub duplicates: u64,
    /// Entries that were rejected.
    pub rejected: u64,
    /// The commit token that covers the entries.
    pub token: Option<CommitToken>,
}

struct Batch {
    producer: usize,
    sequence: u64,
    /// The numbers of its entries.
    numbers: Range<usize>,
    entries: Arc<[Entry]>,
    copies_sent: u32,
    copies_under_way: u32,
    /// The event number of the first acknowledgement.
    acknowledged_at: Option<u64>,
    /// The token from the acknowledgement.
    token: Option<CommitToken>,
}

#[derive(Default)]
struct Producer {
    /// Batches in sequence order, starting at 1.
    batches: Vec<usize>,
    /// All sequences up to this one are acknowledged.
    settled: u64,
}

/// The record of all writes, acknowledgements and reads.
pub struct Ledger {
    rng: Rng,
    config: LedgerConfig,
    producers: Vec<Producer>,
    batches: Vec<Batch>,
    /// By entry number: the batch, and the row address at which readers saw the entry.
    entries: Vec<(usize, Option<u64>)>,
    by_body: FxHashMap<Vec<u8>, usize>,
    by_address: FxHashMap<u64, usize>,
    events: u64,
    newest: Option<CommitToken>,
    violations: Vec<Violation>,
}

/// The moment at which a read began.
#[derive(Clone, Copy, Debug)]
pub struct ObservationStart {
    event: u64,
    /// The latest acknowledged token. The read requests a view that covers it.
    pub min_commit: Option<CommitToken>,
}

/// The ledger's counters.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub struct Totals {
    /// Client batches that were sent.
    pub batches: u64,
    /// Batches that were acknowledged.
    pub acknowledged: u64,
    /// Requests sent, including retries and duplicates.
    pub copies: u64,
    /// Entries in all batches.
    pub entries: u64,
}

impl Ledger {
    /// Creates an empty ledger. The seed determines the workload.
    #[must_use]
    pub fn new(seed: u64, config: LedgerConfig) -> Self {
        Self {
            rng: Rng::new(seed),
            config,
            producers: (0..config.producers).map(|_| Producer::default()).collect(),
            batches: Vec::new(),
            entries: Vec::new(),
            by_body: FxHashMap::default(),
            by_address: FxHashMap::default(),
            events: 0,
            newest: None,
            violations: Vec::new(),
        }
    }

    /// Returns the next request: a new batch, a retry of one with an unknown outcome, or occasionally a
    /// second copy of one in flight. Returns `None` if the contract or the configuration allows nothing.
    pub fn next_request(&mut self) -> Option<Request> {
        let unknown: Vec<usize> =
            self.unacknowledged().filter(|at| self.batches[*at].copies_under_way == 0).collect();
        let single: Vec<usize> =
            self.unacknowledged().filter(|at| self.batches[*at].copies_under_way == 1).collect();
        let batch = if !single.is_empty() && self.rng.once_in(8) {
            *self.rng.choose(&single)
        } else if !unknown.is_empty() && self.rng.once_in(2) {
            *self.rng.choose(&unknown)
        } else {
            self.begin_batch().or_else(|| (!unknown.is_empty()).then(|| *self.rng.choose(&unknown)))?
        };
        Some(self.send(batch))
    }

    /// Returns a retry of a batch with an unknown outcome, or `None` if there is none.
    pub fn next_retry(&mut self) -> Option<Request> {
        let batch = self.unacknowledged().find(|at| self.batches[*at].copies_under_way == 0)?;
        Some(self.send(batch))
    }

    fn unacknowledged(&self) -> impl Iterator<Item = usize> {
        (0..self.batches.len()).filter(|at| self.batches[*at].acknowledged_at.is_none())
    }

    fn begin_batch(&mut self) -> Option<usize> {
        if self.entries.len() >= self.config.entries_max {
            return None;
        }
        let may_send: Vec<usize> = (0..self.producers.len())
            .filter(|at| (self.producers[*at].batches.len() as u64) < self.producers[*at].settled + WINDOW)
            .collect();
        if may_send.is_empty() {
            return None;
        }
        let producer = *self.rng.choose(&may_send);
        let (batch, first) = (self.batches.len(), self.entries.len());
        let entries = entries_of(&mut self.rng, batch, first);
        for entry in &entries {
            let earlier = self.by_body.insert(entry.body.to_vec(), self.entries.len());
            assert_eq!(earlier, None, "every body is unique");
            self.entries.push((batch, None));
        }
        self.producers[producer].batches.push(batch);
        let sequence = self.producers[producer].batches.len() as u64;
        self.batches.push(Batch {
            producer,
            sequence,
            numbers: first..self.entries.len(),
            entries: entries.into(),
            copies_sent: 0,
            copies_under_way: 0,
            acknowledged_at: None,
            token: None,
        });
        Some(batch)
    }

    fn send(&mut self, at: usize) -> Request {
        let batch = &mut self.batches[at];
        batch.copies_sent += 1;
        batch.copies_under_way += 1;
        let timeout = self.rng.once_in(16).then(|| Duration::from_micros(self.rng.below(5_000)));
        let (producer, sequence) = (format!("client-{}", batch.producer), batch.sequence);
        Request { batch: at, producer, sequence, entries: batch.entries.clone(), timeout }
    }

    /// Records that a copy was acknowledged.
    pub fn acknowledged(&mut self, at: usize, ack: &Acknowledged) {
        self.events += 1;
        let batch = &mut self.batches[at];
        batch.copies_under_way = batch.copies_under_way.saturating_sub(1);
        batch.acknowledged_at.get_or_insert(self.events);
        batch.token = batch.token.or(ack.token);
        let sent = batch.entries.len() as u64;
        let (copies, what) = (batch.copies_sent, format!("batch {at} of {sent} entries: {ack:?}"));
        if ack.rejected != 0 || ack.accepted + ack.duplicates != sent {
            self.violations.push(Violation::new("AK-1", format!("{what}: not all entries were accepted")));
        }
        if copies == 1 && ack.duplicates != 0 {
            self.violations
                .push(Violation::new("AK-2", format!("{what}: the only copy was reported as a duplicate")));
        }
        if ack
            .token
            .is_none_or(|token| self.newest.is_some_and(|newest| newest.incarnation != token.incarnation))
        {
            self.violations.push(Violation::new(
                "AK-1",
                format!("{what}: no commit token, or one from another incarnation"),
            ));
        }
        if ack.token.map(|token| token.index) > self.newest.map(|token| token.index) {
            self.newest = ack.token;
        }
        let producer = &mut self.producers[self.batches[at].producer];
        while let Some(next) =
            producer.batches.get(usize::try_from(producer.settled).expect("counted in thousands"))
            && self.batches[*next].acknowledged_at.is_some()
        {
            producer.settled += 1;
        }
    }

    /// Records that a copy failed or its response was lost, so that its outcome is unknown.
    pub fn record_no_response(&mut self, at: usize) {
        let batch = &mut self.batches[at];
        batch.copies_under_way = batch.copies_under_way.saturating_sub(1);
    }

    /// Records that the server is gone, along with every copy in flight.
    pub fn server_gone(&mut self) {
        self.batches.iter_mut().for_each(|batch| batch.copies_under_way = 0);
    }

    /// Starts a read, which must see everything acknowledged so far.
    #[must_use]
    pub fn begin_observation(&self) -> ObservationStart {
        ObservationStart { event: self.events, min_commit: self.newest }
    }

    /// Returns random queries about the entries sent so far.
    pub fn questions(&mut self) -> Vec<Question> {
        Question::some(&mut self.rng, self.entries.len(), self.batches.len())
    }

    /// Checks a read of one namespace, and records the row addresses that it saw.
    pub fn check(&mut self, begin: ObservationStart, observation: &NamespaceObservation) {
        let name = &observation.namespace;
        let mut seen: FxHashMap<usize, u64> = FxHashMap::default();
        for row in &observation.rows {
            let at = format!("namespace {name}: the row at {:016x}", row.address);
            let Some(number) = self.by_body.get(&*row.entry.body).copied() else {
                self.violation(
                    "AK-2",
                    format!("{at} was never sent: {:?}", String::from_utf8_lossy(&row.entry.body)),
                );
                continue;
            };
            if let Some(other) = seen.insert(number, row.address) {
                self.violation("AK-2", format!("{at} is entry {number}, which is also at {other:016x}"));
            }
            self.check_row(number, &at, row);
        }
        self.check_batches(begin, name, &seen);
        self.violations.extend(observation.contradictions());
    }

    fn check_row(&mut self, number: usize, at: &str, row: &crate::crash::observation::SeenRow) {
        let (batch, known_address) = self.entries[number];
        let batch = &self.batches[batch];
        let sent = &batch.entries[number - batch.numbers.start];
        if !same_entry(sent, &row.entry) {
            let what =
                format!("{at} is not what was sent as entry {number}: {:?} became {:?}", sent, row.entry);
            self.violation("AK-1", what);
        }
        if known_address.is_some_and(|known| known != row.address) {
            self.violation(
                "RA-1",
                format!(
                    "{at} is entry {number}, which was at {:016x} before",
                    known_address.unwrap_or_default()
                ),
            );
        }
        if let Some(other) = self.by_address.insert(row.address, number).filter(|other| *other != number) {
            self.violation("RA-1", format!("{at} is entry {number}, and was entry {other} before"));
        }
        self.entries[number].1 = Some(row.address);
    }

    /// Checks that batches are atomic, and that those that were acknowledged or seen before are present.
    fn check_batches(&mut self, begin: ObservationStart, name: &str, seen: &FxHashMap<usize, u64>) {
        let mut violations = Vec::new();
        for (at, batch) in self.batches.iter().enumerate() {
            let here = || {
                batch
                    .numbers
                    .clone()
                    .zip(batch.entries.iter())
                    .filter(|(_, entry)| entry.namespace == name)
                    .map(|(number, _)| number)
            };
            let sent = here().count();
            let found = here().filter(|number| seen.contains_key(number)).count();
            let what = || {
                format!(
                    "namespace {name}: {found} of {sent} entries of batch {at} (producer {}, sequence {})",
                    batch.producer, batch.sequence
                )
            };
            let is_acknowledged = batch.acknowledged_at.is_some_and(|event| event <= begin.event);
            if is_acknowledged && found < sent {
                let token = batch.token.map_or_else(|| "nothing".to_owned(), |token| token.to_string());
                violations.push(Violation::new(
                    "AK-1",
                    format!("{} found, but it was acknowledged with {token}", what()),
                ));
            } else if found != 0 && found != sent {
                violations.push(Violation::new("AK-2", format!("{} found: partial batch", what())));
            } else if let Some(number) =
                here().find(|number| self.entries[*number].1.is_some() && !seen.contains_key(number))
            {
                violations.push(Violation::new(
                    "AK-1",
                    format!("{} found, but entry {number} was seen before", what()),
                ));
            }
        }
        self.violations.extend(violations);
    }

    fn violation(&mut self, invariant: &'static str, what: String) {
        self.violations.push(Violation::new(invariant, what));
    }

    /// Records a violation that was found elsewhere.
    pub fn report(&mut self, violation: Violation) {
        self.violations.push(violation);
    }

    /// Returns and clears the violations found so far.
    pub fn take_violations(&mut self) -> Vec<Violation> {
        std::mem::take(&mut self.violations)
    }

    /// Returns the number of a namespace's entries in acknowledged batches, and in all batches.
    #[must_use]
    pub fn bounds(&self, name: &str) -> (usize, usize) {
        let entries = |batch: &Batch| batch.entries.iter().filter(|entry| entry.namespace == name).count();
        let acknowledged =
            self.batches.iter().filter(|batch| batch.acknowledged_at.is_some()).map(entries).sum();
        (acknowledged, self.batches.iter().map(entries).sum())
    }

    /// Whether every batch is acknowledged.
    #[must_use]
    pub fn is_settled(&self) -> bool {
        self.unacknowledged().next().is_none()
    }

    /// Returns the ledger's counters.
    #[must_use]
    pub fn totals(&self) -> Totals {
        Totals {
            batches: self.batches.len() as u64,
            acknowledged: self.batches.iter().filter(|batch| batch.acknowledged_at.is_some()).count() as u64,
            copies: self.batches.iter().map(|batch| u64::from(batch.copies_sent)).sum(),
            entries: self.entries.len() as u64,
        }
    }

    /// The namespaces that are written to.
    #[must_use]
    pub const fn namespaces(&self) -> &'static [&'static str] {
        &NAMESPACES
    }
}

/// Compares entries, ignoring the order of attributes.
fn same_entry(sent: &Entry, seen: &Entry) -> bool {
    let sorted = |entry: &Entry| {
        let mut entry = entry.clone();
        entry.attributes.sort_by(|(left, _), (right, _)| left.cmp(right));
        entry
    };
    sorted(sent) == sorted(seen)
}

#[cfg(test)]
#[path = "ledger_test.rs"]
mod tests;
