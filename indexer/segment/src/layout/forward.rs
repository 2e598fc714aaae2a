//! The forward column, which maps each row to its cell number.

use super::{Cells, ChunkTable};
use crate::error::SegmentError;
use crate::wire::{BlockKind, POSITIONS_VERSION, Pages, PagesWriter, SegmentFile};
use std::sync::{Arc, OnceLock};

const BLOCK: &str = "forward";

/// The marker for an offset that has no row.
pub(crate) const BURNED: u16 = u16::MAX;

/// The forward column of every chunk, decompressed on first use.
#[derive(Debug)]
pub(crate) struct ForwardColumn {
    pages: Option<Pages>,
    has_planes: bool,
    /// The start offset of each chunk in the stream.
    starts: Vec<u64>,
    chunks: Vec<OnceLock<Box<[u16]>>>,
}

/// Returns the size of a cell number: one byte if the chunk has few enough cells.
const fn width(cells: usize) -> usize {
    if cells <= 256 { 1 } else { 2 }
}

impl ForwardColumn {
    /// Creates an in-memory column from the cell number of each offset in each chunk.
    pub(crate) fn from_columns(columns: Vec<Box<[u16]>>) -> Self {
        Self {
            pages: None,
            has_planes: false,
            starts: Vec::new(),
            chunks: columns.into_iter().map(OnceLock::from).collect(),
        }
    }

    pub(crate) fn open(file: &Arc<SegmentFile>, version: u32, chunks: &ChunkTable, cells: &Cells) -> Self {
        let pages = Pages::open(BlockKind::Forward, file);
        let mut start = 0;
        let mut starts = Vec::with_capacity(chunks.len());
        for chunk in 0..chunks.len() as u32 {
            starts.push(start);
            start += Self::bytes(chunk, chunks, cells);
        }
        Self {
            pages: Some(pages),
            has_planes: has_planes(version),
            starts,
            chunks: (0..chunks.len()).map(|_| OnceLock::new()).collect(),
        }
    }

    fn bytes(chunk: u32, chunks: &ChunkTable, cells: &Cells) -> u64 {
        u64::from(chunks.rows(chunk)) * width(cells.patterns(chunk).len()) as u64
    }

    /// Returns the cell number, or [`BURNED`], for each offset of a chunk.
    pub(super) fn chunk(
        &self,
        chunk: u32,
        chunks: &ChunkTable,
        cells: &Cells,
    ) -> Result<&[u16], SegmentError> {
        let missing = || SegmentError::corrupt(BLOCK, "chunk out of range");
        let cell = self.chunks.get(chunk as usize).ok_or_else(missing)?;
        if let Some(column) = cell.get() {
            return Ok(column);
        }
        let bytes = self.stored(chunk, chunks, cells)?;
        let count = cells.patterns(chunk).len();
        let mut column: Vec<u16> = match width(count) {
            1 => bytes.iter().copied().map(u16::from).collect(),
            _ if self.has_planes => {
                let (low, high) = bytes.split_at(bytes.len() / 2);
                low.iter().zip(high).map(|(low, high)| u16::from_le_bytes([*low, *high])).collect()
            }
            _ => bytes.as_chunks().0.iter().copied().map(u16::from_le_bytes).collect(),
        };
        if column.iter().copied().max().is_some_and(|number| usize::from(number) >= count) {
            return Err(SegmentError::corrupt(BLOCK, "cell out of range"));
        }
        if chunks.span(chunk) != column.len() {
            let dense = std::mem::replace(&mut column, vec![BURNED; chunks.span(chunk)]);
            dense
                .into_iter()
                .enumerate()
                .for_each(|(rank, number)| column[usize::from(chunks.offset_of_rank(chunk, rank))] = number);
        }
        Ok(cell.get_or_init(|| column.into()))
    }

    /// Returns a chunk's encoded bytes in the stream.
    fn stored(&self, chunk: u32, chunks: &ChunkTable, cells: &Cells) -> Result<&[u8], SegmentError> {
        match (&self.pages, self.starts.get(chunk as usize)) {
            (Some(pages), Some(start)) => pages.entry(*start, Self::bytes(chunk, chunks, cells)),
            _ => Err(SegmentError::corrupt(BLOCK, "chunk out of range")),
        }
    }

    /// Appends a chunk's column to a stream.
    pub(crate) fn encode(column: &[u16], cells: usize, version: u32, out: &mut PagesWriter) {
        let rows = column.iter().filter(|cell| **cell != BURNED);
        let bytes: Vec<u8> = match width(cells) {
            1 => rows.map(|cell| *cell as u8).collect(),
            _ if has_planes(version) => {
                rows.clone().map(|cell| *cell as u8).chain(rows.map(|cell| (cell >> 8) as u8)).collect()
            }
            _ => rows.flat_map(|cell| cell.to_le_bytes()).collect(),
        };
        append(&bytes, cells, has_planes(version), out);
    }

    /// Appends a stored chunk's column to a stream of the same version.
    pub(crate) fn copy(
        &self,
        chunk: u32,
        chunks: &ChunkTable,
        cells: &Cells,
        out: &mut PagesWriter,
    ) -> Result<(), SegmentError> {
        append(self.stored(chunk, chunks, cells)?, cells.patterns(chunk).len(), self.has_planes, out);
        Ok(())
    }
}

/// Whether the low bytes of a chunk's two-byte numbers precede their high bytes.
const fn has_planes(version: u32) -> bool {
    version > POSITIONS_VERSION
}

fn append(bytes: &[u8], cells: usize, has_planes: bool, out: &mut PagesWriter) {
    let planes = [0, bytes.len() / 2, bytes.len()];
    out.append_in_parts(bytes, if has_planes && width(cells) > 1 { &planes } else { &[] });
}
