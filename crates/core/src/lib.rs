//! Types shared by all other crates: ids, row addresses, entries, severities, the clock, caller scopes, error
//! kinds, the two-level bitmap, the pattern splitter and the analyzer.
//!
//! Everything here is pure and synchronous. Not handled here: storage formats (`siltstone-format`), I/O and
//! async.

pub mod address;
pub mod analyze;
pub mod bitmap;
pub mod bytes;
pub mod clock;
pub mod entry;
mod entry_vector;
pub mod error;
mod failure_log;
mod features;
pub mod ids;
mod ip;
pub mod model;
pub mod pattern;
pub mod scope;
mod severity;
mod shareable;
mod sort;
pub mod units;
pub mod varint;

pub use address::{CHUNK_ROWS_MAX, RowAddress};
pub use clock::{Clock, ManualClock, SystemClock};
pub use entry::{Entry, EntryAttributes, EntryFlags, Value};
pub use entry_vector::{EntryVector, VECTOR_DIMENSION_MAX, VectorFault};
pub use error::{ErrorKind, text_with_causes, with_causes};
pub use failure_log::FailureLogLimiter;
pub use features::feature_disabled;
pub use ids::{
    BatchId, ChunkId, CommitIndex, CommitToken, Epoch, Incarnation, IndexId, NamespaceId, ObjectId, PackId,
    SegmentId, VectorIndexId, VectorSetId, WriterId,
};
pub use ip::IpRange;
pub use model::{ModelId, ModelIdError};
pub use scope::{
    AdministerScope, CallerScope, DeleteScope, NamespaceSet, Permission, Principal, ReadScope, ScopeError,
    ScopeKind, WriteScope,
};
pub use severity::Severity;
pub use shareable::{EntryBody, Shareable, Tag};
pub use sort::SharedSort;
