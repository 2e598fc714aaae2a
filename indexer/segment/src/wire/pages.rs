//! A stream of entries in compressed pages. An entry never spans pages. A page is decompressed on first use and then cached.

use super::{Cursor, put_varint};
use crate::error::SegmentError;
use bytes::Bytes;
use std::sync::OnceLock;

/// The target page size. Larger pages compress better but cost more to open for one entry: about 200 µs at this size. The postings of real logs
/// shrink by 3% from 64 KiB pages to this size, and by only 1% more with a single page.
pub(crate) const PAGE_BYTES: usize = 1 << 18;

/// The largest page that is read. Even an entry covering every row of the largest segment is far smaller.
const PAGE_BYTES_MAX: u64 = 1 << 30;

/// On real logs, levels 1 to 9 differ by 2% in size and by a factor of five in speed.
const COMPRESSION_LEVEL: i32 = 3;

/// Compresses bytes. Data that does not shrink is stored as is, which the reader detects by its length.
pub(crate) fn compress(bytes: &[u8]) -> Vec<u8> {
    match zstd::bulk::compress(bytes, COMPRESSION_LEVEL) {
        Ok(packed) if packed.len() < bytes.len() => packed,
        _ => bytes.to_vec(),
    }
}

/// Restores the `raw_bytes` bytes that were passed to [`compress`].
pub(crate) fn decompress(block: &'static str, packed: &[u8], raw_bytes: u64) -> Result<Box<[u8]>, SegmentError> {
    if packed.len() as u64 == raw_bytes {
        return Ok(packed.into());
    }
    if raw_bytes > PAGE_BYTES_MAX {
        return Err(SegmentError::corrupt(block, "page too large"));
    }
    match zstd::bulk::decompress(packed, raw_bytes as usize) {
        Ok(raw) if raw.len() as u64 == raw_bytes => Ok(raw.into()),
        _ => Err(SegmentError::corrupt(block, "page decompression failed")),
    }
}

/// Writes a stream.
#[derive(Default)]
pub(crate) struct PagesWriter {
    page: Vec<u8>,
    page_start: u64,
    table: Vec<u8>,
    packed: Vec<u8>,
    pages: u64,
}

impl PagesWriter {
    /// Appends an entry and returns its offset in the uncompressed stream. Starts a new page if it does not fit.
    pub(crate) fn append(&mut self, entry: &[u8]) -> u64 {
        if !self.page.is_empty() && self.page.len() + entry.len() > PAGE_BYTES {
            self.flush();
        }
        let at = self.page_start + self.page.len() as u64;
        self.page.extend_from_slice(entry);
        at
    }

    fn flush(&mut self) {
        let packed = compress(&self.page);
        put_varint(&mut self.table, self.page.len() as u64);
        put_varint(&mut self.table, packed.len() as u64);
        self.packed.extend_from_slice(&packed);
        self.pages += 1;
        self.page_start += self.page.len() as u64;
        self.page.clear();
    }

    /// Returns the block: the page count, each page's length before and after compression, then the pages.
    pub(crate) fn finish(mut self) -> Vec<u8> {
        if !self.page.is_empty() {
            self.flush();
        }
        let mut out = Vec::with_capacity(self.table.len() + self.packed.len() + 10);
        put_varint(&mut out, self.pages);
        out.append(&mut self.table);
        out.append(&mut self.packed);
        out
    }
}

/// Reads a stream.
#[derive(Debug)]
pub(crate) struct Pages {
    block: &'static str,
    /// The uncompressed start offset of each page, followed by the end of the stream.
    starts: Vec<u64>,
    packed: Vec<Bytes>,
    pages: Vec<OnceLock<Box<[u8]>>>,
}

impl Pages {
    pub(crate) fn open(block: &'static str, bytes: &Bytes) -> Result<Self, SegmentError> {
        let mut cursor = Cursor::new(block, bytes);
        let count = cursor.count()?;
        let mut lengths = Vec::with_capacity(count);
        let mut starts = vec![0_u64];
        let mut start = 0_u64;
        for _ in 0..count {
            let raw = cursor.bounded(PAGE_BYTES_MAX, "page too large")?;
            start += raw;
            starts.push(start);
            lengths.push(cursor.bounded(bytes.len() as u64, "page larger than its block")? as usize);
        }
        let mut at = bytes.len() - cursor.rest().len();
        let mut packed = Vec::with_capacity(count);
        for length in lengths {
            cursor.take(length)?;
            packed.push(bytes.slice(at..at + length));
            at += length;
        }
        cursor.finish()?;
        Ok(Self { block, starts, packed, pages: (0..count).map(|_| OnceLock::new()).collect() })
    }

    /// Returns the rest of the page that contains offset `at`.
    pub(crate) fn from(&self, at: u64) -> Result<&[u8], SegmentError> {
        let after = self.starts.partition_point(|start| *start <= at);
        if after == 0 || after >= self.starts.len() {
            return Err(SegmentError::corrupt(self.block, "entry outside the block"));
        }
        let page = self.page(after - 1)?;
        page.get((at - self.starts[after - 1]) as usize..).ok_or(SegmentError::corrupt(self.block, "entry outside its page"))
    }

    /// The entry of `length` bytes at `at`.
    pub(crate) fn entry(&self, at: u64, length: u64) -> Result<&[u8], SegmentError> {
        if length == 0 {
            return Ok(&[]);
        }
        self.from(at)?.get(..length as usize).ok_or(SegmentError::corrupt(self.block, "entry exceeds its page"))
    }

    fn page(&self, index: usize) -> Result<&[u8], SegmentError> {
        let cell = &self.pages[index];
        if let Some(page) = cell.get() {
            return Ok(page);
        }
        let page = decompress(self.block, &self.packed[index], self.starts[index + 1] - self.starts[index])?;
        Ok(cell.get_or_init(|| page))
    }

    /// Returns the memory used by decompressed pages.
    pub(crate) fn heap_bytes(&self) -> usize {
        self.pages.iter().filter_map(OnceLock::get).map(|page| page.len()).sum()
    }
}
