//! What the group is told while a log is read, so that a crash at any point loses nothing and doubles nothing.
//!
//! Batches are sent some at once, and an import may end between any two steps: of those that were sent the next import doesn't know which arrived.
//! So where a batch ends is kept by the group *before* it is sent. The next import cuts the same text into the same batches with the same sequences,
//! whatever the reader of its version thinks of the lines, and the server takes each of them once (AK-2). Nothing that was sent lies behind the
//! last end that is kept, so from there on the text may be cut anew.
//!
//! What is deliberately not here: who sends, and who keeps. They make sure that a batch is sent only after [`Ledger::position`] with its end was
//! kept, and never 64 sequences or more above one that is not answered.

use super::refused::{KeptRefusals, RefusalCounts, add_refusal_counts};
use crate::batch::{Batch, RefusalReason};
use siltstone_format::manifest::{Fingerprint, ReadPosition, SEQUENCE_WINDOW};
use std::collections::VecDeque;

/// The server refuses all entries of a namespace for these reasons, until a right is given or the namespace created. It keeps sequences by namespace,
/// so the same batch then adds just what is missing.
const RETRIED_REASONS: [&str; 2] = ["not_allowed", "unknown_namespace"];

/// Where a batch of a log ends, and by what the log is known there.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub struct BatchEnd {
    /// In bytes of the content.
    pub offset: u64,
    /// Bytes of the last line, if it has no end yet.
    pub open_bytes: u64,
    /// Lines up to there that have an end.
    pub lines: u64,
    /// What the log begins with.
    pub head: Fingerprint,
    /// What stands before the end.
    pub tail: Fingerprint,
}

/// What is known of the batches of a log: which may have been sent, and which are acknowledged.
#[derive(Clone, Debug)]
pub struct Ledger {
    /// All before it is acknowledged.
    position: ReadPosition,
    /// What was refused before it.
    refusals: KeptRefusals,
    /// What was refused before this import began to read.
    earlier: KeptRefusals,
    /// Batches behind it that this import has read.
    read: VecDeque<ReadBatch>,
    /// Where batches behind those end that an earlier import may have sent.
    later_ends: VecDeque<u64>,
}

#[derive(Clone, Debug)]
struct ReadBatch {
    sequence: u64,
    end: BatchEnd,
    /// How many of its entries exist now, once it is answered.
    taken: Option<u64>,
    /// By the reader and by the server.
    refused: RefusalCounts,
    /// Why its last line was refused, if that has no end yet.
    open_line: Option<RefusalReason>,
    has_grown_line: bool,
}

impl ReadBatch {
    fn is_worth_a_retry(&self) -> bool {
        RETRIED_REASONS.iter().any(|reason| self.refused.contains_key(*reason))
    }
}

impl Ledger {
    /// Goes on from a position as the group keeps it.
    #[must_use]
    pub fn new(mut position: ReadPosition, refusals: KeptRefusals) -> Self {
        let later_ends = std::mem::take(&mut position.batch_ends).into();
        Self { position, earlier: refusals.clone(), refusals, read: VecDeque::new(), later_ends }
    }

    /// Notes a batch that was read and is to be sent. Returns whether the group must keep the position before that: it doesn't know the batch's end.
    pub fn read(&mut self, batch: &Batch) -> bool {
        let is_known = self.later_ends.pop_front().is_some();
        // A batch of which every line was refused is not sent.
        let taken = batch.entries.is_empty().then_some(0);
        let &Batch { sequence, end, has_grown_line, .. } = batch;
        let open_line = batch.last_refused.filter(|_| end.open_bytes > 0);
        self.earlier.close_line(has_grown_line);
        self.read.push_back(ReadBatch { sequence, end, taken, refused: batch.refused.counts_by_name(), open_line, has_grown_line });
        self.advance();
        !is_known && taken.is_none()
    }

    /// Notes that a batch was answered: how many of its entries exist now, and what the server refused.
    pub fn answered(&mut self, sequence: u64, taken: u64, refused: &RefusalCounts) {
        if let Some(batch) = self.read.iter_mut().find(|batch| batch.sequence == sequence) {
            batch.taken = Some(taken);
            add_refusal_counts(&mut batch.refused, refused);
        }
        self.advance();
    }

    fn advance(&mut self) {
        while let Some(batch @ &ReadBatch { sequence, end, taken: Some(taken), .. }) = self.read.front() {
            // The next import sends it again, as long as the server can tell what it has of it.
            if batch.is_worth_a_retry() && ((self.read.len() + self.later_ends.len()) as u64) < SEQUENCE_WINDOW {
                return;
            }
            self.refusals.close_line(batch.has_grown_line);
            add_refusal_counts(&mut self.refusals.counts, &batch.refused);
            self.refusals.open_line = batch.open_line.map(|reason| reason.as_str().to_owned());
            let BatchEnd { offset, open_bytes, lines, head, tail } = end;
            let position = &mut self.position;
            position.entries += taken;
            (position.sequence, position.offset, position.open_bytes, position.lines) = (sequence, offset, open_bytes, lines);
            (position.head, position.tail) = (head, tail);
            self.read.pop_front();
        }
    }

    /// What the group is to keep now: the position with its refusals.
    #[must_use]
    pub fn encode(&self) -> Vec<u8> {
        let is_held_back = self.read.front().is_some_and(ReadBatch::is_worth_a_retry);
        let read_to = self.read.back().filter(|_| is_held_back).map(|batch| (batch.end.offset, batch.end.tail));
        KeptRefusals { read_to, ..self.refusals.clone() }.encode(&self.position())
    }

    /// What earlier imports refused of the lines that this one does not read.
    #[must_use]
    pub const fn refused_earlier(&self) -> &RefusalCounts {
        &self.earlier.counts
    }

    /// Where the next import would read on.
    #[must_use]
    pub fn position(&self) -> ReadPosition {
        let ends = self.read.iter().map(|batch| batch.end.offset).chain(self.later_ends.iter().copied());
        // What tells the log from others is known of its beginning already when nothing is acknowledged.
        let head = self.read.back().map_or(self.position.head, |batch| batch.end.head);
        ReadPosition { head, batch_ends: ends.collect(), ..self.position.clone() }
    }

    /// Entries that exist of the log, those of earlier imports included.
    #[must_use]
    pub const fn entries(&self) -> u64 {
        self.position.entries
    }
}
