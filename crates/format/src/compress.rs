//! Block compression: `codec u8 · raw length varint · bytes`. The bytes are a zstd frame, or uncompressed if
//! that is no longer.
//!
//! Not handled here: checksums. Each format defines where its block checksums are stored.

use crate::rows::ROWS_BYTES_MAX;
use crate::wire::{DecodeError, WireReader, put_varint};
use std::cell::RefCell;
use zstd::bulk::{Compressor, Decompressor};
use zstd::zstd_safe::{CCtx, CParameter, InBuffer, OutBuffer, WriteBuf};

const CODEC_STORED: u8 = 0;
const CODEC_ZSTD: u8 = 1;
/// A frame without its magic number.
const CODEC_BARE_ZSTD: u8 = 2;
const MAGIC: [u8; 4] = zstd::zstd_safe::MAGICNUMBER.to_le_bytes();

/// The maximum zstd expansion ratio: a 128 KiB block takes at least 4 bytes (RFC 8878, section 3.1.1.2).
const EXPANSION_MAX: usize = 128 * 1024 / 4;

/// Maximum raw block size: the content of a block of rows, the variable lengths (barely longer than the
/// variables), the attribute numbers (each value is accounted as larger than its encoding), and an allowance
/// for per-row data.
const RAW_BYTES_MAX: usize = 3 * ROWS_BYTES_MAX + (1 << 20);

/// Compresses blocks, reusing its memory.
pub(crate) struct BlockCompressor {
    zstd: Compressor<'static>,
    is_bare: bool,
}

impl BlockCompressor {
    pub(crate) fn new(level: i32) -> Self {
        let mut zstd = Compressor::new(level).expect("the zstd level is valid");
        // The block stores its own length and has its own checksum.
        zstd.include_contentsize(false).expect("zstd supports this parameter");
        Self { zstd, is_bare: false }
    }

    /// Omits magic numbers, which pack version 4 allows.
    pub(crate) fn bare(self, is_bare: bool) -> Self {
        Self { is_bare, ..self }
    }

    pub(crate) fn with_match_min(mut self, bytes: u32) -> Self {
        self.zstd.set_parameter(CParameter::MinMatch(bytes)).expect("zstd supports this parameter");
        self
    }

    /// Appends `raw` to `out` as a block.
    pub(crate) fn block(&mut self, raw: &[u8], out: &mut Vec<u8>) {
        self.block_in_parts(raw, &[], out);
    }

    /// Like [`block`](Self::block), with new entropy tables from each of some ascending positions.
    pub(crate) fn block_in_parts(&mut self, raw: &[u8], cuts: &[usize], out: &mut Vec<u8>) {
        assert!(
            raw.len() <= RAW_BYTES_MAX,
            "a block of {} bytes exceeds the size that can be decoded",
            raw.len()
        );
        let start = out.len();
        out.push(CODEC_ZSTD);
        put_varint(out, raw.len() as u64);
        let frame = out.len();
        append_zstd_frame(&mut self.zstd, raw, cuts, out);
        if out.len() - frame >= raw.len() {
            out.truncate(frame);
            out[start] = CODEC_STORED;
            out.extend_from_slice(raw);
        } else if self.is_bare {
            out[start] = CODEC_BARE_ZSTD;
            out.drain(frame..frame + MAGIC.len());
        }
    }
}

/// Appends a frame that has new entropy tables from each of some ascending positions.
pub fn append_zstd_frame(zstd: &mut Compressor<'_>, raw: &[u8], cuts: &[usize], out: &mut Vec<u8>) {
    let frame = out.len();
    out.reserve(zstd::zstd_safe::compress_bound(raw.len()) + 16 * cuts.len());
    let mut out = std::io::Cursor::new(out);
    out.set_position(frame as u64);
    let length = match cuts {
        [] => zstd.compress_to_buffer(raw, &mut out).ok(),
        _ => stream(zstd.context_mut(), raw, cuts, OutBuffer::around(&mut out)),
    };
    length.expect("the buffer has the size of the compression bound");
}

fn stream(
    context: &mut CCtx<'_>,
    raw: &[u8],
    cuts: &[usize],
    mut out: OutBuffer<'_, impl WriteBuf>,
) -> Option<usize> {
    context.set_pledged_src_size(Some(raw.len() as u64)).ok()?;
    let mut start = 0;
    for end in cuts.iter().copied().chain([raw.len()]) {
        context.compress_stream(&mut out, &mut InBuffer::around(&raw[start..end])).ok()?;
        if end < raw.len() {
            context.flush_stream(&mut out).ok().filter(|unwritten| *unwritten == 0)?;
        }
        start = end;
    }
    (context.end_stream(&mut out) == Ok(0)).then(|| out.pos())
}

/// Returns the bounds of the planes that end at `end`, unless they are too short for tables of their own.
pub(crate) fn plane_cuts(end: usize, values: usize, width: u8) -> impl Iterator<Item = usize> {
    const VALUES_MIN: usize = 64;
    (0..=usize::from(width))
        .rev()
        .filter(move |_| values >= VALUES_MIN)
        .map(move |planes| end - planes * values)
}

thread_local! {
    /// Reused, because a decompressor takes about 100 KB and a chunk has ten blocks.
    static DECOMPRESSOR: RefCell<Decompressor<'static>> = RefCell::new(Decompressor::new().expect("failed to allocate a zstd decompressor"));
}

/// Decompresses the block that spans all of `bytes`.
pub(crate) fn decompress(block: &'static str, bytes: &[u8]) -> Result<Vec<u8>, DecodeError> {
    let mut reader = WireReader::new(block, bytes);
    let codec = reader.u8()?;
    let length = reader.varint_max(RAW_BYTES_MAX)?;
    let frame = reader.bytes(reader.remaining())?;
    match codec {
        CODEC_STORED if frame.len() == length => Ok(frame.to_vec()),
        CODEC_STORED => Err(reader.corrupt("an uncompressed block does not match its declared length")),
        CODEC_ZSTD | CODEC_BARE_ZSTD if length / EXPANSION_MAX > frame.len() => {
            Err(reader.corrupt("the declared length is too large for the zstd frame"))
        }
        CODEC_ZSTD | CODEC_BARE_ZSTD => {
            let frame = if codec == CODEC_BARE_ZSTD { &[&MAGIC, frame].concat() } else { frame };
            let raw = DECOMPRESSOR.with_borrow_mut(|zstd| zstd.decompress(frame, length));
            let raw = raw.map_err(|_| reader.corrupt("a zstd frame is corrupt"))?;
            if raw.len() == length {
                Ok(raw)
            } else {
                Err(reader.corrupt("a zstd frame does not match its declared length"))
            }
        }
        _ => Err(reader.corrupt("unknown codec")),
    }
}
