//! Low-level encoding: checked reads, varints, pages and the segment envelopes. The meaning of the bytes is
//! defined elsewhere.

mod block;
mod cursor;
mod envelope;
mod file;
mod pages;
mod transposed;

pub(crate) use block::{
    BLOCKS, BlockKind, Compression, PageTable, PagedBlock, compress, compress_at, compress_in_parts,
    decompress,
};
pub(crate) use cursor::Cursor;
pub use envelope::namespace_of;
pub(crate) use envelope::{
    Envelope, EnvelopeWriter, HEADER_BYTES, HEADER_MAGIC, POSITIONS_VERSION, TRAILER_MAGIC, VERSION,
    WHOLE_VERSION, header,
};
pub(crate) use file::SegmentFile;
pub(crate) use pages::{PAGE_BYTES, Pages, PagesWriter};
pub(crate) use siltstone_core::varint::{put as put_varint, unzigzag, zigzag};
pub(crate) use transposed::{get_transposed, put_transposed};

/// Appends length-prefixed bytes.
pub(crate) fn put_bytes(out: &mut Vec<u8>, bytes: &[u8]) {
    put_varint(out, bytes.len() as u64);
    out.extend_from_slice(bytes);
}
