//! A stream of entries in compressed pages. An entry never spans pages. A reader holds the pages that it has
//! used until it is dropped.

use super::{BlockKind, Compression, PagedBlock, SegmentFile, compress_at};
use crate::error::SegmentError;
use crate::source::Derived;
use std::sync::{Arc, OnceLock};

/// The target page size. Larger pages compress a few percent better, but a lookup reads and decompresses a
/// whole page in every segment.
pub(crate) const PAGE_BYTES: usize = 32 << 10;

/// Writes a stream.
pub(crate) struct PagesWriter {
    page_bytes: usize,
    compression: Compression,
    page: Vec<u8>,
    /// Where the statistics of the page change.
    cuts: Vec<usize>,
    page_start: u64,
    block: PagedBlock,
}

impl PagesWriter {
    pub(crate) fn new(page_bytes: usize, compression: Compression) -> Self {
        Self {
            page_bytes,
            compression,
            page: Vec::new(),
            cuts: Vec::new(),
            page_start: 0,
            block: PagedBlock::default(),
        }
    }

    /// Appends an entry and returns its offset in the uncompressed stream. Starts a new page if it does not
    /// fit.
    pub(crate) fn append(&mut self, entry: &[u8]) -> u64 {
        if !self.page.is_empty() && self.page.len() + entry.len() > self.page_bytes {
            self.flush();
        }
        let at = self.page_start + self.page.len() as u64;
        self.page.extend_from_slice(entry);
        at
    }

    /// Like [`append`](Self::append), with new entropy tables from some ascending positions of the entry.
    pub(crate) fn append_in_parts(&mut self, entry: &[u8], cuts: &[usize]) {
        let start = (self.append(entry) - self.page_start) as usize;
        self.cuts.extend(cuts.iter().map(|cut| start + cut));
    }

    fn flush(&mut self) {
        self.block.push(self.page.len(), &compress_at(self.compression.level(), &self.page, &self.cuts));
        self.cuts.clear();
        self.page_start += self.page.len() as u64;
        self.page.clear();
    }

    pub(crate) fn finish(mut self) -> PagedBlock {
        if !self.page.is_empty() {
            self.flush();
        }
        self.block
    }
}

/// Reads a stream.
#[derive(Debug)]
pub(crate) struct Pages {
    kind: BlockKind,
    file: Arc<SegmentFile>,
    pages: Vec<OnceLock<Arc<Box<[u8]>>>>,
}

/// A decoded page and its index.
type PageBuffer = Option<(usize, Box<[u8]>)>;

impl Pages {
    pub(crate) fn open(kind: BlockKind, file: &Arc<SegmentFile>) -> Self {
        Self {
            kind,
            file: Arc::clone(file),
            pages: (0..file.table(kind).len()).map(|_| OnceLock::new()).collect(),
        }
    }

    /// The entry of `length` bytes at `at`.
    pub(crate) fn entry(&self, at: u64, length: u64) -> Result<&[u8], SegmentError> {
        self.entry_in(at, length, None)
    }

    /// Like [`entry`](Self::entry). With a buffer, only that holds the page.
    #[inline]
    pub(crate) fn entry_in<'a>(
        &'a self,
        at: u64,
        length: u64,
        buffer: Option<&'a mut PageBuffer>,
    ) -> Result<&'a [u8], SegmentError> {
        if length == 0 {
            return Ok(&[]);
        }
        let (page, start) = self
            .file
            .table(self.kind)
            .locate(at)
            .ok_or_else(|| SegmentError::corrupt(self.kind.name(), "entry outside the block"))?;
        let bytes = match buffer {
            None => self.page(page)?,
            Some(buffer) => {
                let held = buffer.take().filter(|(held, _)| *held == page).map(|(_, bytes)| bytes);
                &buffer.insert((page, held.map_or_else(|| self.file.page(self.kind, page), Ok)?)).1
            }
        };
        let entry = bytes.get(start..).and_then(|rest| rest.get(..length as usize));
        entry.ok_or_else(|| SegmentError::corrupt(self.kind.name(), "entry exceeds its page"))
    }

    fn page(&self, index: usize) -> Result<&[u8], SegmentError> {
        if let Some(page) = self.pages[index].get() {
            return Ok(page);
        }
        let load = || {
            self.file.page(self.kind, index).map(|page| (page.len(), page)).map(|(bytes, page)| (page, bytes))
        };
        let page = self.file.cached(Derived::Page(self.kind as u8, index as u32), load)?;
        Ok(self.pages[index].get_or_init(|| page))
    }
}
