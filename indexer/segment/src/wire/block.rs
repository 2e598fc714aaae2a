//! The blocks of a segment. Each is a sequence of pages, which are compressed and verified separately.

use super::{Cursor, put_varint};
use crate::error::SegmentError;
use siltstone_format::append_zstd_frame;
use std::cell::RefCell;
use std::ops::Range;
use zstd::bulk::{Compressor, Decompressor};

macro_rules! blocks {
    ($($(#[$doc:meta])* $name:ident = $label:literal,)*) => {
        /// The blocks of a segment, by number.
        #[derive(Clone, Copy, PartialEq, Eq, Debug)]
        #[repr(usize)]
        pub(crate) enum BlockKind {
            $($(#[$doc])* $name,)*
        }

        impl BlockKind {
            pub(crate) const ALL: &[Self] = &[$(Self::$name,)*];

            pub(crate) const fn name(self) -> &'static str {
                match self {
                    $(Self::$name => $label,)*
                }
            }
        }
    };
}

blocks! {
    /// Versions and totals.
    Meta = "meta",
    /// Chunk ids, rows, burned offsets, time bounds.
    Chunks = "chunks",
    /// The patterns of each chunk, with their row counts.
    Cells = "cells",
    /// Per row: its cell number within the chunk.
    Forward = "forward",
    /// Pattern bytes.
    Patterns = "patterns",
    /// Per pattern: words, slots, first and last timestamp.
    PatternMeta = "pattern meta",
    /// Rows with a variable that is not exactly one token.
    Irregular = "irregular rows",
    /// Keys and the locations of their postings.
    Dictionary = "dictionary",
    /// Per word: its patterns.
    Words = "words",
    /// Per key: its rows.
    Postings = "postings",
    /// Per variable token: the slots that it has in its rows.
    Slots = "slots",
    /// Per pattern: its length in bytes and in tokens. Part of the pattern meta before version 3.
    PatternSizes = "pattern sizes",
    /// Per id token: the chunks that may have it. Since version 3.
    Ids = "ids",
}

pub(crate) const BLOCKS: usize = BlockKind::ALL.len();

/// The largest page that is read. Even an entry covering every row of the largest segment is far smaller.
const PAGE_BYTES_MAX: u64 = 1 << 30;

/// On real logs, levels 1 to 9 differ by 2% in size and by a factor of five in speed.
const COMPRESSION_LEVEL: i32 = 3;

/// Whether a segment's large blocks are compressed for size or for speed.
#[derive(Clone, Copy, Default)]
pub(crate) enum Compression {
    #[default]
    Size,
    Speed,
}

impl Compression {
    pub(crate) const fn level(self) -> i32 {
        if matches!(self, Self::Size) { COMPRESSION_LEVEL } else { 1 }
    }

    /// The dictionary gains more bytes from a longer search than the other blocks.
    pub(crate) const fn dictionary_level(self) -> i32 {
        if matches!(self, Self::Size) { 6 } else { 1 }
    }
}

/// A shorter part does not pay for its tables.
const PART_BYTES_MIN: usize = 512;

thread_local! {
    /// Reused, because creating them takes longer than a small page does.
    static COMPRESSOR: RefCell<Compressor<'static>> = RefCell::new(Compressor::new(COMPRESSION_LEVEL).expect("the zstd level is valid"));
    static DECOMPRESSOR: RefCell<Decompressor<'static>> = RefCell::new(Decompressor::new().expect("failed to allocate a zstd decompressor"));
}

/// Compresses bytes. Data that does not shrink is stored as is, which the reader detects by its length.
pub(crate) fn compress(bytes: &[u8]) -> Vec<u8> {
    compress_in_parts(bytes, &[])
}

/// Like [`compress`], with new entropy tables from some ascending positions.
pub(crate) fn compress_in_parts(bytes: &[u8], cuts: &[usize]) -> Vec<u8> {
    compress_at(COMPRESSION_LEVEL, bytes, cuts)
}

/// Like [`compress_in_parts`], at a zstd level.
pub(crate) fn compress_at(level: i32, bytes: &[u8], cuts: &[usize]) -> Vec<u8> {
    let mut spaced = Vec::new();
    for cut in cuts {
        if cut - spaced.last().unwrap_or(&0) >= PART_BYTES_MIN {
            spaced.push(*cut);
        }
    }
    let mut packed = Vec::new();
    COMPRESSOR.with_borrow_mut(|zstd| {
        zstd.set_compression_level(level).expect("the zstd level is valid");
        append_zstd_frame(zstd, bytes, &spaced, &mut packed);
    });
    if packed.len() < bytes.len() { packed } else { bytes.to_vec() }
}

/// Restores the `raw_bytes` bytes that were passed to [`compress`].
pub(crate) fn decompress(
    block: &'static str,
    packed: &[u8],
    raw_bytes: u64,
) -> Result<Box<[u8]>, SegmentError> {
    if packed.len() as u64 == raw_bytes {
        return Ok(packed.into());
    }
    if raw_bytes > PAGE_BYTES_MAX {
        return Err(SegmentError::corrupt(block, "page too large"));
    }
    match DECOMPRESSOR.with_borrow_mut(|zstd| zstd.decompress(packed, raw_bytes as usize)) {
        Ok(raw) if raw.len() as u64 == raw_bytes => Ok(raw.into()),
        _ => Err(SegmentError::corrupt(block, "page decompression failed")),
    }
}

/// A block that is being written.
#[derive(Default)]
pub(crate) struct PagedBlock {
    /// The raw and the stored length of each page.
    pub(crate) lengths: Vec<(usize, usize)>,
    pub(crate) bytes: Vec<u8>,
}

impl PagedBlock {
    /// Creates a block of one page that is stored as is.
    pub(crate) fn of(bytes: Vec<u8>) -> Self {
        Self { lengths: vec![(bytes.len(), bytes.len())], bytes }
    }

    pub(crate) fn push(&mut self, raw_bytes: usize, stored: &[u8]) {
        self.lengths.push((raw_bytes, stored.len()));
        self.bytes.extend_from_slice(stored);
    }

    /// Appends the page count, and each page's raw length, stored length and, if requested, checksum.
    pub(crate) fn put_table(&self, has_checksums: bool, out: &mut Vec<u8>) {
        put_varint(out, self.lengths.len() as u64);
        let mut at = 0;
        for (raw, stored) in &self.lengths {
            put_varint(out, *raw as u64);
            put_varint(out, *stored as u64);
            if has_checksums {
                out.extend_from_slice(&crc32c::crc32c(&self.bytes[at..at + stored]).to_le_bytes());
            }
            at += stored;
        }
    }
}

/// The locations of a block's pages.
#[derive(Debug, Default)]
pub(crate) struct PageTable {
    /// The block's offset in the segment.
    pub(crate) offset: u64,
    /// The end of each page in the uncompressed stream and in the block, and its checksum unless the whole
    /// block has one.
    pages: Vec<(u64, u64, Option<u32>)>,
}

impl PageTable {
    /// Reads the output of [`PagedBlock::put_table`].
    pub(crate) fn read(cursor: &mut Cursor<'_>, has_checksums: bool) -> Result<Self, SegmentError> {
        let count = cursor.count()?;
        // The count may be corrupt.
        let mut table = Self { offset: 0, pages: Vec::with_capacity(count.min(1 << 16)) };
        for _ in 0..count {
            table.read_page(cursor, has_checksums)?;
        }
        Ok(table)
    }

    #[inline]
    pub(crate) fn read_page(
        &mut self,
        cursor: &mut Cursor<'_>,
        has_checksum: bool,
    ) -> Result<(), SegmentError> {
        let (raw, stored) = (
            cursor.bounded(PAGE_BYTES_MAX, "page too large")?,
            cursor.bounded(PAGE_BYTES_MAX, "page too large")?,
        );
        self.push(raw, stored, has_checksum.then(|| cursor.fixed_u32()).transpose()?);
        Ok(())
    }

    pub(crate) fn push(&mut self, raw_bytes: u64, stored_bytes: u64, checksum: Option<u32>) {
        let (raw, stored) = self.start(self.len());
        self.pages.push((raw + raw_bytes, stored + stored_bytes, checksum));
    }

    pub(crate) const fn len(&self) -> usize {
        self.pages.len()
    }

    fn start(&self, page: usize) -> (u64, u64) {
        page.checked_sub(1).map_or((0, 0), |before| (self.pages[before].0, self.pages[before].1))
    }

    /// Returns the block's range in the segment.
    pub(crate) fn range(&self) -> Range<u64> {
        self.offset..self.offset + self.start(self.len()).1
    }

    /// Returns a page's range in the segment.
    pub(crate) fn page_range(&self, page: usize) -> Range<u64> {
        self.offset + self.start(page).1..self.offset + self.pages[page].1
    }

    /// Returns the page that contains an offset of the uncompressed stream, and the offset within it.
    pub(crate) fn locate(&self, at: u64) -> Option<(usize, usize)> {
        let page = self.pages.partition_point(|(end, ..)| *end <= at);
        (page < self.len()).then(|| (page, (at - self.start(page).0) as usize))
    }

    pub(crate) fn verify(&self, kind: BlockKind, page: usize, stored: &[u8]) -> Result<(), SegmentError> {
        let (_, end, checksum) = self.pages[page];
        let is_intact = stored.len() as u64 == end - self.start(page).1
            && checksum.is_none_or(|checksum| checksum == crc32c::crc32c(stored));
        if is_intact { Ok(()) } else { Err(SegmentError::corrupt(kind.name(), "checksum mismatch")) }
    }

    /// Verifies and decompresses a page.
    pub(crate) fn decode(
        &self,
        kind: BlockKind,
        page: usize,
        stored: &[u8],
    ) -> Result<Box<[u8]>, SegmentError> {
        self.verify(kind, page, stored)?;
        decompress(kind.name(), stored, self.pages[page].0 - self.start(page).0)
    }
}
