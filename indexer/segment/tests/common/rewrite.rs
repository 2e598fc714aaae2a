//! Rewrites the checksums and the compression of a segment, so that damage to it reaches the decoders.

use siltstone_core::varint;
use siltstone_segment::SegmentBytes;
use std::ops::Range;

/// The sizes of the header, a directory entry and the trailer of version 2:
/// `docs/internals/formats/segment.md`.
pub(crate) const HEADER_BYTES: usize = 16;
const ENTRY_BYTES: usize = 16;
const TRAILER_BYTES: usize = 24;
const BLOCKS: usize = 11;
/// The checksum, length and magic that end the footer of version 3.
pub(crate) const FOOTER_TRAILER_BYTES: usize = 16;

// Block numbers.
const META: usize = 0;
const CHUNKS: usize = 1;
const CELLS: usize = 2;
const PATTERN_META: usize = 5;
const IRREGULAR_ROWS: usize = 6;
const DICTIONARY: usize = 7;

fn u32_at(bytes: &[u8], at: usize) -> usize {
    u32::from_le_bytes(bytes[at..at + 4].try_into().expect("four bytes")) as usize
}

fn take_varint(bytes: &[u8], at: &mut usize) -> usize {
    let mut rest = &bytes[*at..];
    let number = varint::take(&mut rest).unwrap();
    *at = bytes.len() - rest.len();
    number as usize
}

/// Recomputes the checksums of all pages of version 3, whose footer must be intact.
pub(crate) fn reseal_pages(SegmentBytes { bytes, footer_at }: &mut SegmentBytes) {
    let (mut at, mut start) = (*footer_at + HEADER_BYTES, HEADER_BYTES);
    // The index id, four totals and the flags; then the attribute names and the chunk table.
    let [.., flags] = [(); 6].map(|()| take_varint(bytes, &mut at));
    let names = if flags & 2 == 0 { 0 } else { take_varint(bytes, &mut at) };
    for _ in 0..=names {
        at += take_varint(bytes, &mut at);
    }
    for _ in 0..take_varint(bytes, &mut at) {
        let [_kind, pages] = [(); 2].map(|()| take_varint(bytes, &mut at));
        for _ in 0..pages {
            let [_raw, stored] = [(); 2].map(|()| take_varint(bytes, &mut at));
            let checksum = crc32c::crc32c(&bytes[start..start + stored]);
            bytes[at..at + 4].copy_from_slice(&checksum.to_le_bytes());
            (at, start) = (at + 4, start + stored);
        }
    }
    assert_eq!(start, *footer_at, "the pages fill the segment");
}

pub(crate) fn reseal_footer(SegmentBytes { bytes, footer_at }: &mut SegmentBytes) {
    let trailer = bytes.len() - FOOTER_TRAILER_BYTES;
    let checksum = crc32c::crc32c(&bytes[*footer_at..trailer]);
    bytes[trailer..trailer + 4].copy_from_slice(&checksum.to_le_bytes());
}

/// Recomputes all checksums of version 2.
pub(crate) fn reseal(bytes: &mut [u8]) {
    let trailer = bytes.len() - TRAILER_BYTES;
    let directory = trailer - BLOCKS * ENTRY_BYTES;
    let mut start = HEADER_BYTES;
    for block in 0..BLOCKS {
        let at = directory + block * ENTRY_BYTES;
        let end = start + u32_at(bytes, at + 4);
        let checksum = crc32c::crc32c(&bytes[start..end]);
        bytes[at + 12..at + 16].copy_from_slice(&checksum.to_le_bytes());
        start = end;
    }
    assert_eq!(start, directory, "the blocks fill the segment");
    let checksum =
        crc32c::crc32c_append(crc32c::crc32c(&bytes[..HEADER_BYTES]), &bytes[directory..trailer + 12]);
    bytes[trailer + 12..trailer + 16].copy_from_slice(&checksum.to_le_bytes());
}

/// Returns the range of the blocks of version 2.
pub(crate) fn blocks(bytes: &[u8]) -> Range<usize> {
    HEADER_BYTES..bytes.len() - TRAILER_BYTES - BLOCKS * ENTRY_BYTES
}

/// Returns an equivalent segment of version 2 without compression. Most damage to compressed data only makes
/// decompression fail.
pub(crate) fn uncompressed(bytes: &[u8]) -> Vec<u8> {
    let (mut out, mut start) = (bytes[..HEADER_BYTES].to_vec(), HEADER_BYTES);
    let mut directory = bytes[blocks(bytes).end..].to_vec();
    for (number, entry) in directory.as_chunks_mut::<ENTRY_BYTES>().0.iter_mut().take(BLOCKS).enumerate() {
        let end = start + u32_at(entry, 4);
        let block = uncompressed_block(number, &bytes[start..end]);
        entry[4..12].copy_from_slice(&(block.len() as u64).to_le_bytes());
        out.extend(block);
        start = end;
    }
    directory[BLOCKS * ENTRY_BYTES..][..8].copy_from_slice(&(out.len() as u64).to_le_bytes());
    out.extend(directory);
    reseal(&mut out);
    out
}

fn uncompressed_block(number: usize, block: &[u8]) -> Vec<u8> {
    let decompress = |stored: &[u8], raw| {
        if stored.len() == raw { stored.to_vec() } else { zstd::bulk::decompress(stored, raw).unwrap() }
    };
    let mut at = 0;
    let first = take_varint(block, &mut at);
    match number {
        META | CHUNKS => block.to_vec(),
        CELLS | PATTERN_META | IRREGULAR_ROWS => {
            let raw = if number == CELLS { first } else { take_varint(block, &mut at) };
            [&block[..at], &decompress(&block[at..], raw)].concat()
        }
        _ => {
            let (mut out, mut lengths) = (block[..at].to_vec(), Vec::new());
            for _ in 0..first {
                let start = at;
                if number == DICTIONARY {
                    // The page's first key, and its offsets in three streams.
                    at += take_varint(block, &mut at);
                    let _ = [(); 3].map(|()| take_varint(block, &mut at));
                }
                let raw = take_varint(block, &mut at);
                out.extend_from_slice(&block[start..at]);
                varint::put(&mut out, raw as u64);
                lengths.push((raw, take_varint(block, &mut at)));
            }
            for (raw, stored) in lengths {
                out.extend(decompress(&block[at..at + stored], raw));
                at += stored;
            }
            out
        }
    }
}
