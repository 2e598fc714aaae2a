//! The storage format of a vector index: `docs/internals/formats/vectors.md`.

mod cursor;
mod graph;
mod prefix;

pub(crate) use cursor::Cursor;
pub(crate) use graph::{decode_base, decode_level, encode_level, encode_lists};
pub use prefix::IndexPrefix;

/// A byte range relative to the start of the index's object.
pub type ByteRange = std::ops::Range<u64>;

/// The format version of clustered indexes without labels.
pub(crate) const VERSION_CLUSTERED: u32 = 2;

/// The format version of clustered indexes with labels, which is the newest that this binary reads.
pub(crate) const VERSION_LABELS: u32 = 3;

pub(crate) const MAGIC: [u8; 8] = *b"SLTVECTR";
