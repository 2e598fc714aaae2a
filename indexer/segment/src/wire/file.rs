//! Reads the pages of one segment for one search, through the source's cache.

use super::{BLOCKS, BlockKind, PageTable};
use crate::error::SegmentError;
use crate::source::{CachedValue, Derived, SegmentKey, SegmentSource};
use bytes::Bytes;
use std::ops::Range;
use std::sync::{Arc, Mutex, PoisonError};

/// A search that misses more pages of a block than this is scanning it, and then reads a window at a time.
const SINGLE_READS_MAX: u32 = 2;
const WINDOW_BYTES: u64 = 1 << 20;

/// The pages of a segment.
pub(crate) struct SegmentFile {
    tables: Arc<[PageTable; BLOCKS]>,
    /// The bytes of a segment that is read whole.
    whole: Option<Bytes>,
    source: Arc<dyn SegmentSource>,
    /// For each block: the number of reads, and the offset and bytes of the last window.
    windows: Mutex<[(u32, u64, Bytes); BLOCKS]>,
}

impl std::fmt::Debug for SegmentFile {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("SegmentFile").finish_non_exhaustive()
    }
}

impl SegmentFile {
    pub(crate) fn new(
        tables: Arc<[PageTable; BLOCKS]>,
        whole: Option<Bytes>,
        source: Arc<dyn SegmentSource>,
    ) -> Self {
        Self { tables, whole, source, windows: Mutex::default() }
    }

    pub(crate) fn table(&self, kind: BlockKind) -> &PageTable {
        &self.tables[kind as usize]
    }

    pub(crate) fn check_cancelled(&self) -> Result<(), SegmentError> {
        self.source.check_cancelled().map_err(|source| SegmentError::Read { source })
    }

    pub(crate) fn has_room_for_index(&self) -> bool {
        self.source.has_room_for_index()
    }

    /// Returns a value if it is cached.
    pub(crate) fn get<T: Send + Sync + 'static>(&self, key: Derived) -> Option<Arc<T>> {
        self.source.get(&SegmentKey(key))?.downcast().ok()
    }

    /// Caches a value of some size in place of any earlier one.
    pub(crate) fn replace(&self, key: Derived, value: CachedValue, bytes: usize) {
        self.source.replace(SegmentKey(key), value, bytes);
    }

    /// Returns a cached value, or else that of `load`, which also returns its size in bytes.
    pub(crate) fn cached<T, F>(&self, key: Derived, mut load: F) -> Result<Arc<T>, SegmentError>
    where
        T: Send + Sync + 'static,
        F: FnMut() -> Result<(T, usize), SegmentError>,
    {
        let mut failure = None;
        let mut load_any = || {
            load()
                .map(|(value, bytes)| (Arc::new(value) as CachedValue, bytes))
                .map_err(|error| failure = Some(error))
                .ok()
        };
        let value =
            self.source.get_or_load(SegmentKey(key), &mut load_any).and_then(|value| value.downcast().ok());
        value.ok_or_else(|| {
            failure.unwrap_or(SegmentError::Unsupported { what: "a cached value of another type" })
        })
    }

    /// Reads and decompresses a page, bypassing the cache.
    pub(crate) fn page(&self, kind: BlockKind, page: usize) -> Result<Box<[u8]>, SegmentError> {
        let table = self.table(kind);
        if page >= table.len() {
            return Err(SegmentError::corrupt(kind.name(), "page out of range"));
        }
        let stored = self.read_page(kind, table.page_range(page))?;
        table.decode(kind, page, &stored).map_err(|error| self.source.corrupt(error))
    }

    /// Reads the only page of each of some adjacent blocks, with one request.
    pub(crate) fn adjacent<const N: usize>(
        &self,
        kinds: [BlockKind; N],
    ) -> Result<[Box<[u8]>; N], SegmentError> {
        let ranges = kinds.map(|kind| self.table(kind).range());
        let start = ranges.iter().map(|range| range.start).min().unwrap_or(0);
        let bytes = self.read(kinds[0], start..ranges.iter().map(|range| range.end).max().unwrap_or(0))?;
        let mut pages = kinds.map(|_| Box::default());
        for ((page, kind), range) in
            pages.iter_mut().zip(kinds).zip(ranges).filter(|((_, kind), _)| self.table(*kind).len() > 0)
        {
            let stored = bytes.slice((range.start - start) as usize..(range.end - start) as usize);
            *page = self.table(kind).decode(kind, 0, &stored).map_err(|error| self.source.corrupt(error))?;
        }
        Ok(pages)
    }

    fn read_page(&self, kind: BlockKind, range: Range<u64>) -> Result<Bytes, SegmentError> {
        let windows = || self.windows.lock().unwrap_or_else(PoisonError::into_inner);
        let (reads, start, window) = windows()[kind as usize].clone();
        if start <= range.start && range.end <= start + window.len() as u64 {
            return Ok(window.slice((range.start - start) as usize..(range.end - start) as usize));
        }
        if reads < SINGLE_READS_MAX || self.whole.is_some() {
            windows()[kind as usize].0 += 1;
            return self.read(kind, range);
        }
        // Windows are aligned, so that a cache of ranges finds them again.
        let block = self.table(kind).range();
        let (start, end) = (
            (range.start / WINDOW_BYTES * WINDOW_BYTES).max(block.start),
            range.end.next_multiple_of(WINDOW_BYTES).min(block.end),
        );
        let window = self.read(kind, start..end)?;
        windows()[kind as usize] = (reads, start, window.clone());
        Ok(window.slice((range.start - start) as usize..(range.end - start) as usize))
    }

    fn read(&self, kind: BlockKind, range: Range<u64>) -> Result<Bytes, SegmentError> {
        let source: &dyn SegmentSource = self.whole.as_ref().map_or(&*self.source, |whole| whole);
        let bytes = source.read(range.clone()).map_err(|source| SegmentError::Read { source })?;
        if bytes.len() as u64 == range.end - range.start {
            Ok(bytes)
        } else {
            Err(SegmentError::corrupt(kind.name(), "unexpected end of data"))
        }
    }
}
