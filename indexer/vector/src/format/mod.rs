//! The storage format of a vector index: `docs/internals/formats/vectors.md`.

mod cursor;
mod graph;
mod head;
mod layout;
mod write;

pub(crate) use cursor::Cursor;
pub(crate) use graph::{decode_base, decode_level, encode_level, encode_lists};
pub(crate) use head::{HEAD_GUESS, VectorIndexHeader, head_length};
pub use head::{IndexKind, IndexPrefix};
pub(crate) use layout::Layout;
pub(crate) use write::write;

/// A byte range relative to the start of the index's object.
pub type ByteRange = std::ops::Range<u64>;

/// The format version of indexes over rows.
pub(crate) const VERSION: u32 = 1;

/// The format version of clustered indexes without labels.
pub(crate) const VERSION_CLUSTERED: u32 = 2;

/// The format version of clustered indexes with labels, which is the newest that this binary reads.
pub(crate) const VERSION_LABELS: u32 = 3;

pub(crate) const MAGIC: [u8; 8] = *b"SLTVECTR";

/// The approximate size of a code block, large enough that a full scan needs few ranges.
const CODE_BLOCK_BYTES: usize = 256 << 10;

/// The approximate size of a full vector block, small enough that fetching one row reads little else.
const FULL_BLOCK_BYTES: usize = 64 << 10;

/// The number of rows per block of the graph's lowest level.
const GRAPH_BLOCK_ROWS: u32 = 4_096;

/// Returns the number of rows, a power of two, in a block of about `bytes`.
fn rows_for(bytes: usize, row_bytes: usize) -> u32 {
    let rows = (bytes / row_bytes).max(1) as u32;
    if rows.is_power_of_two() { rows } else { rows.next_power_of_two() / 2 }
}
