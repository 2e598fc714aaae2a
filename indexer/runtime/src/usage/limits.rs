//! What a query may take, and what it is told when it takes more.

use siltstone_core::ErrorKind;
use std::num::NonZero;
use std::time::Duration;

/// What a query may take in one process.
#[derive(Clone, Copy, Debug)]
pub struct QueryLimits {
    /// From its arrival to its answer, waiting included.
    pub timeout: Duration,
    /// Bytes of what it holds open, and of the entries of its answer.
    pub memory_bytes_max: u64,
    /// Rows that it reads.
    pub rows_max: u64,
    /// Queries that run at once.
    pub running_max: usize,
    /// Queries of one namespace that wait for their turn.
    pub waiting_max: usize,
}

impl Default for QueryLimits {
    fn default() -> Self {
        // More than there are cores: a query waits for the object store and for peers, too.
        let running_max = (4 * std::thread::available_parallelism().map_or(1, NonZero::get)).clamp(16, 128);
        Self { timeout: Duration::from_secs(600), memory_bytes_max: u64::MAX, rows_max: u64::MAX, running_max, waiting_max: 1_024 }
    }
}

/// Why a query was stopped.
#[derive(Clone, PartialEq, Eq, Debug, thiserror::Error)]
pub enum LimitError {
    /// Nobody waits for the answer any more.
    #[error("answer a query: whoever asked is gone")]
    Cancelled,
    /// Its time is over.
    #[error("answer a query: it takes longer than {timeout:?}, the server's --query-timeout; narrow the query or its time range")]
    Time {
        /// The limit.
        timeout: Duration,
    },
    /// It needs too much memory.
    #[error(
        "answer a query: it needs at least {bytes} bytes of memory, more than {bytes_max}, the server's --query-memory; ask about fewer namespaces, \
         or for fewer entries"
    )]
    Memory {
        /// What it needed so far.
        bytes: u64,
        /// The limit.
        bytes_max: u64,
    },
    /// It reads too many rows.
    #[error("answer a query: it reads more than {rows_max} rows, the server's --query-rows; narrow the query or its time range")]
    Rows {
        /// The limit.
        rows_max: u64,
    },
    /// Too many wait before it.
    #[error("answer a query: {waiting_max} queries of namespace {namespace:?} wait already, the server's --query-queue; try again later")]
    Queue {
        /// Whose queue is full.
        namespace: String,
        /// The limit.
        waiting_max: usize,
    },
}

impl LimitError {
    /// All that [`code`](Self::code) gives.
    pub(super) const CODES: [&str; 5] = ["cancelled", "query_timeout", "query_memory", "query_rows", "query_queue"];

    /// What the caller should do about it. Only a full queue is worth a repeat: the others would cost the same again.
    #[must_use]
    pub const fn kind(&self) -> ErrorKind {
        match self {
            Self::Cancelled => ErrorKind::Unavailable,
            Self::Time { .. } | Self::Memory { .. } | Self::Rows { .. } => ErrorKind::InvalidInput,
            Self::Queue { .. } => ErrorKind::Throttled,
        }
    }

    /// The limit's name, for programs.
    #[must_use]
    pub const fn code(&self) -> &'static str {
        let [cancelled, time, memory, rows, queue] = Self::CODES;
        match self {
            Self::Cancelled => cancelled,
            Self::Time { .. } => time,
            Self::Memory { .. } => memory,
            Self::Rows { .. } => rows,
            Self::Queue { .. } => queue,
        }
    }
}
