//! The result of a write request.

use crate::rejection::RejectedEntry;
use siltstone_core::CommitToken;

/// The outcome of a write request.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct WriteReceipt {
    /// Covers the accepted entries, or `None` if there were none.
    pub token: Option<CommitToken>,
    /// The number of entries stored.
    pub accepted: u64,
    /// The number of entries already stored by an earlier copy of the request.
    pub duplicates: u64,
    /// The number of entries that ingest rules discarded.
    pub dropped: u64,
    /// The rejected entries, in request order.
    pub rejections: Vec<RejectedEntry>,
    /// The accepted entries by namespace.
    pub parts: Vec<AcceptedPart>,
}

/// The accepted entries of one namespace.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct AcceptedPart {
    /// Its name.
    pub namespace: String,
    /// Entries.
    pub entries: u64,
    /// Bytes of their bodies.
    pub body_bytes: u64,
    /// Entries without their own timestamp.
    pub timestamps_observed: u64,
}
