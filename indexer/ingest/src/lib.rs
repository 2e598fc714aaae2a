//! The write path. Entries are validated, routed by namespace, appended to open chunks, flushed as batches,
//! committed and acknowledged.
//!
//! The flow is `admit` (with `rules`) → `limits` → `router` (→ `forward`, to another member) → `inbox` →
//! `append` → `flush` and `push`, the last three driven by `writer`. `updates` finds the rows that entries
//! with ids replace. Services call [`Ingest`]. Not handled here: client wire formats (`siltstone-api`) and
//! sealing (`siltstone-jobs`).

mod admit;
mod append;
mod bulk;
mod deadline;
mod discards;
mod error;
mod flush;
mod forward;
mod group;
mod inbox;
mod limits;
mod masked_ids;
mod memory;
mod metrics;
mod name_labels;
mod namespace_settings;
mod pending_writes;
mod placement;
mod push;
mod receipt;
mod rejection;
mod router;
mod rules;
mod service;
mod tenants;
mod truncate;
mod updates;
mod writer;

pub use admit::{AdmittedEntry, FUTURE_NS_MAX, IncomingEntry, WritePermissions};
pub use append::ChunkLimits;
pub use error::IngestError;
pub use limits::{DeferNamespace, LimitError, RateUnit};
pub use memory::{MEMORY_WAIT, WriteMemory};
pub use metrics::IngestMetrics;
pub use placement::writer_of;
pub use push::receive_slices;
pub use receipt::{AcceptedPart, WriteReceipt};
pub use rejection::{RejectReason, RejectedEntry};
pub use rules::RuleCount;
pub use service::REQUEST_BYTES_MAX;
pub use service::{Ingest, IngestConfig, RequestKey, WriteOptions};
pub use updates::{FoundRows, RowFinder};
pub use writer::{WriteOutcome, WriterConfig};
