//! Low-level encoding: checked reads, varints, paged streams and the segment envelope. The meaning of the bytes is defined elsewhere.

mod cursor;
mod envelope;
mod pages;

pub(crate) use cursor::Cursor;
pub(crate) use envelope::{BlockKind, Envelope, EnvelopeWriter};
pub(crate) use pages::{PAGE_BYTES, Pages, PagesWriter, compress, decompress};
pub(crate) use siltstone_core::varint::{put as put_varint, unzigzag, zigzag};

/// Appends length-prefixed bytes.
pub(crate) fn put_bytes(out: &mut Vec<u8>, bytes: &[u8]) {
    put_varint(out, bytes.len() as u64);
    out.extend_from_slice(bytes);
}
