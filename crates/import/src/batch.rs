//! Batches read from a source, rejected lines, and the import summary.

use crate::kind::LineKind;
use crate::limits::{REJECTION_DETAIL_BYTES_MAX, REJECTION_SAMPLES_MAX};
use crate::log::{BatchEnd, RejectionCounts};
use siltstone_core::Entry;
use std::collections::{BTreeMap, BTreeSet};
use std::fmt;

/// A contiguous part of a source. Its boundaries depend only on the content.
#[derive(Debug, Default)]
pub struct Batch {
    /// Increases by one per batch of a source, across resumed imports. Together with the producer it forms
    /// the idempotency key of the batch.
    pub sequence: u64,
    /// The entries, in source order. Empty if all lines were rejected; an empty batch need not be sent.
    pub entries: Vec<Entry>,
    /// The lines rejected in this batch.
    pub rejected: RejectedLines,
    /// Why the last line was rejected, if it was.
    pub last_rejection: Option<LineRejectionReason>,
    /// Whether the batch starts with a line that the previous batch contained in unterminated form.
    pub has_grown_line: bool,
    /// Decompressed bytes consumed by this batch, including line terminators. For Parquet, the size of the
    /// values.
    pub bytes_read: u64,
    /// Lines or Parquet rows in this batch, including blank and rejected ones.
    pub lines: u64,
    /// Raw (compressed) bytes read from the source when this batch was completed. Used for progress
    /// reporting.
    pub raw_bytes_read: u64,
    /// The end position of the batch. Not set for Parquet.
    pub end: BatchEnd,
    /// What follows the batch.
    pub behind: AfterBatch,
}

impl Batch {
    /// Returns the namespaces of the entries.
    #[must_use]
    pub fn namespaces(&self) -> BTreeSet<&str> {
        let mut namespaces = BTreeSet::new();
        namespaces.extend(self.entries.iter().map(|entry| entry.namespace.as_str()));
        namespaces
    }
}

/// What follows a batch.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub enum AfterBatch {
    /// Another batch, as far as is known.
    #[default]
    More,
    /// Nothing for now: the source is idle.
    Pause,
    /// The end of the source.
    End,
}

/// A rejected line or row.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct RejectedLine {
    /// The 1-based line or row number.
    pub line: u64,
    /// The byte offset of the line in the decompressed content. For Parquet, the 0-based row index.
    pub offset: u64,
    /// Why it was rejected.
    pub reason: LineRejectionReason,
    /// Additional detail; may be empty.
    pub detail: String,
}

impl fmt::Display for RejectedLine {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "line {} (byte {}): {}", self.line, self.offset, self.reason)?;
        if self.detail.is_empty() { Ok(()) } else { write!(f, ": {}", self.detail) }
    }
}

/// Why a line or row was rejected.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
pub enum LineRejectionReason {
    /// Neither the record nor the options specify a namespace.
    NamespaceMissing,
    /// The record has no body.
    BodyMissing,
    /// The line is longer than [`LINE_BYTES_MAX`](crate::LINE_BYTES_MAX).
    LineTooLong,
    /// The entry, flattened, is larger than [`ENTRY_BYTES_MAX`](crate::ENTRY_BYTES_MAX).
    EntryTooLarge,
    /// The line is not a JSON object.
    InvalidJson,
    /// The JSON line is not valid UTF-8.
    InvalidUtf8,
    /// A vector is invalid: it contains NaN, is zero, or is too long.
    InvalidVector,
    /// The record has no log shard URI.
    UriMissing,
}

impl LineRejectionReason {
    /// A stable, machine-readable name.
    #[must_use]
    pub const fn as_str(self) -> &'static str {
        match self {
            Self::NamespaceMissing => "namespace_missing",
            Self::BodyMissing => "body_missing",
            Self::LineTooLong => "line_too_long",
            Self::EntryTooLarge => "entry_too_large",
            Self::InvalidJson => "invalid_json",
            Self::InvalidUtf8 => "invalid_utf8",
            Self::InvalidVector => "invalid_vector",
            Self::UriMissing => "uri_missing",
        }
    }
}

impl fmt::Display for LineRejectionReason {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(match self {
            Self::NamespaceMissing => "no namespace",
            Self::BodyMissing => "no body",
            Self::LineTooLong => "line too long",
            Self::EntryTooLarge => "entry too large",
            Self::InvalidJson => "not a JSON object",
            Self::InvalidUtf8 => "not UTF-8",
            Self::InvalidVector => "invalid vector",
            Self::UriMissing => "no shard URI",
        })
    }
}

/// Rejected lines: counts for all, and details for the first few.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct RejectedLines {
    counts: BTreeMap<LineRejectionReason, u64>,
    samples: Vec<RejectedLine>,
}

impl RejectedLines {
    /// Returns the total number of rejected lines.
    #[must_use]
    pub fn total(&self) -> u64 {
        self.counts.values().sum()
    }

    /// Returns the counts by reason.
    #[must_use]
    pub const fn counts(&self) -> &BTreeMap<LineRejectionReason, u64> {
        &self.counts
    }

    /// Returns the counts by reason name, in the form that the server uses.
    #[must_use]
    pub fn counts_by_name(&self) -> RejectionCounts {
        self.counts.iter().map(|(reason, count)| (reason.as_str().to_owned(), *count)).collect()
    }

    /// Returns the first rejected lines, in source order.
    #[must_use]
    pub fn samples(&self) -> &[RejectedLine] {
        &self.samples
    }

    pub(crate) fn push(&mut self, mut rejection: RejectedLine) {
        *self.counts.entry(rejection.reason).or_default() += 1;
        if self.samples.len() < REJECTION_SAMPLES_MAX {
            let end = rejection.detail.floor_char_boundary(REJECTION_DETAIL_BYTES_MAX);
            rejection.detail.truncate(end);
            self.samples.push(rejection);
        }
    }

    /// Adds the rejections from a later part of the source.
    pub fn add(&mut self, later: &Self) {
        for (&reason, &count) in &later.counts {
            *self.counts.entry(reason).or_default() += count;
        }
        let room = REJECTION_SAMPLES_MAX.saturating_sub(self.samples.len());
        self.samples.extend(later.samples.iter().take(room).cloned());
    }
}

/// Statistics about what has been read from a source so far.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct SourceSummary {
    /// The number of batches, which is also the last sequence number.
    pub batches: u64,
    /// The number of entries.
    pub entries: u64,
    /// The total size of the entry bodies.
    pub body_bytes: u64,
    /// Lines or rows, including blank and rejected ones.
    pub lines: u64,
    /// Blank lines. They produce no entries and do not count as rejected.
    pub lines_blank: u64,
    /// Lines that continue the entry of an earlier line, as in a stack trace.
    pub lines_joined: u64,
    /// Lines that were unterminated in an earlier import and were read again because they had grown.
    pub lines_grown: u64,
    /// Decompressed bytes.
    pub bytes_read: u64,
    /// Raw (compressed) bytes.
    pub raw_bytes_read: u64,
    /// Entries without a timestamp. The server assigns their arrival time.
    pub timestamps_missing: u64,
    /// Entries that inherited a timestamp from the previous entry, or from the next one at the start of the
    /// source.
    pub timestamps_taken: u64,
    /// Entries whose timestamp could not be parsed. It is treated as missing, and the original value is kept
    /// as an attribute.
    pub timestamps_unreadable: u64,
    /// The subset of those whose time zone is unknown or ambiguous.
    pub zones_unknown: u64,
    /// Entries dated more than a day after their source was last modified.
    pub timestamps_ahead: u64,
    /// Entries with an unrecognized severity. The value is kept as an attribute.
    pub severities_unreadable: u64,
    /// The number of vectors in the entries.
    pub vectors: u64,
    /// Kubernetes objects in a cluster dump that were skipped because they are not events.
    pub objects_skipped: u64,
    /// Entry counts by detected line format.
    pub kinds: BTreeMap<LineKind, u64>,
    /// The rejected lines.
    pub rejected: RejectedLines,
}
