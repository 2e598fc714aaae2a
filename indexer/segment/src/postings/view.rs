//! Reads postings.

use super::PostingForm;
use crate::error::SegmentError;
use crate::layout::Layout;
use crate::wire::Cursor;
use siltstone_core::CHUNK_ROWS_MAX;
use siltstone_core::address::CHUNK_ROWS_BITS;
use siltstone_core::bitmap::{Block, RowSet, RowSetBuilder, Run};

const BLOCK: &str = "postings";

/// A posting as stored in its stream.
#[derive(Clone, Debug)]
pub(crate) struct PostingView<'a> {
    rows: u64,
    /// The number of chunks in a grouped posting; `None` for a flat one.
    groups: Option<usize>,
    cursor: Cursor<'a>,
}

/// One chunk's rows.
#[derive(Clone, Copy, Debug)]
pub(crate) struct GroupRef<'a> {
    pub(crate) chunk: u32,
    pub(crate) rows: u32,
    pub(crate) form: PostingForm,
    pub(crate) bytes: &'a [u8],
}

fn corrupt(reason: &'static str) -> SegmentError {
    SegmentError::corrupt(BLOCK, reason)
}

impl<'a> PostingView<'a> {
    pub(crate) fn open(bytes: &'a [u8]) -> Result<Self, SegmentError> {
        let mut cursor = Cursor::new(BLOCK, bytes);
        let head = cursor.varint()?;
        let groups = if head & 1 == 1 { Some(cursor.count()?) } else { None };
        Ok(Self { rows: head >> 1, groups, cursor })
    }

    /// Returns the number of rows.
    pub(crate) const fn len(&self) -> u64 {
        self.rows
    }

    /// Returns the number of chunks in a grouped posting.
    pub(crate) const fn group_count(&self) -> Option<usize> {
        self.groups
    }

    /// Returns whether the posting is flat rather than grouped by chunk.
    pub(crate) const fn is_flat(&self) -> bool {
        self.groups.is_none()
    }

    /// Returns the row numbers of a flat posting; empty for a grouped one.
    pub(crate) fn flat(&self) -> FlatRows<'a> {
        FlatRows { left: if self.is_flat() { self.rows } else { 0 }, next: 0, cursor: self.cursor.clone() }
    }

    /// Returns the chunks of a grouped posting; empty for a flat one.
    pub(crate) fn groups(&self) -> Result<Vec<GroupRef<'a>>, SegmentError> {
        let count = self.groups.unwrap_or(0);
        let mut cursor = self.cursor.clone();
        let mut groups = Vec::with_capacity(count);
        let mut next = 0_u64;
        for _ in 0..count {
            let chunk = next + cursor.bounded(u64::from(u32::MAX), "chunk out of range")?;
            let head = cursor.varint()?;
            let form = PostingForm::from_u8((head & 7) as u8).ok_or_else(|| corrupt("unknown form"))?;
            let rows = (head >> 3).saturating_add(1);
            if chunk > u64::from(u32::MAX) >> CHUNK_ROWS_BITS || rows > CHUNK_ROWS_MAX as u64 {
                return Err(corrupt("chunk has too many rows"));
            }
            let bytes = if form == PostingForm::Full { 0 } else { cursor.count()? };
            groups.push((GroupRef { chunk: chunk as u32, rows: rows as u32, form, bytes: &[] }, bytes));
            next = chunk + 1;
        }
        groups
            .into_iter()
            .map(|(group, bytes)| Ok(GroupRef { bytes: cursor.take(bytes)?, ..group }))
            .collect()
    }

    /// Returns all rows as a set. In a grouped posting, chunks rejected by `is_wanted` are skipped.
    pub(crate) fn row_set<F>(&self, layout: &Layout, is_wanted: F) -> Result<RowSet, SegmentError>
    where
        F: Fn(u32) -> bool,
    {
        let mut set = RowSetBuilder::new();
        if self.is_flat() {
            for row in self.flat() {
                let row = row?;
                if (row & (CHUNK_ROWS_MAX as u32 - 1)) as usize >= layout.chunks.span(row >> CHUNK_ROWS_BITS)
                {
                    return Err(corrupt("row out of range"));
                }
                set.push_row(u64::from(row)).map_err(|_| corrupt("rows are not in ascending order"))?;
            }
            return Ok(set.finish());
        }
        for group in self.groups()?.iter().filter(|group| is_wanted(group.chunk)) {
            match group.form {
                PostingForm::List => group.for_each_run(layout, |run| {
                    set.push(group.chunk, run.start).map_err(|_| corrupt("rows are not in ascending order"))
                })?,
                _ => set
                    .push_block(group.chunk, &group.block(layout)?)
                    .map_err(|_| corrupt("chunks are not in ascending order"))?,
            }
        }
        Ok(set.finish())
    }
}

impl GroupRef<'_> {
    /// Calls `each` for every run of the list or runs form, in ascending order.
    pub(crate) fn for_each_run<F>(&self, layout: &Layout, mut each: F) -> Result<(), SegmentError>
    where
        F: FnMut(Run) -> Result<(), SegmentError>,
    {
        let span = layout.chunks.span(self.chunk) as u64;
        let mut cursor = Cursor::new(BLOCK, self.bytes);
        let mut next = 0_u64;
        while !cursor.is_empty() {
            let start = next + cursor.bounded(span, "row outside its chunk")?;
            let last = if self.form == PostingForm::Runs {
                start + cursor.bounded(span, "run exceeds its chunk")?
            } else {
                start
            };
            if last >= span {
                return Err(corrupt("row outside its chunk"));
            }
            each(Run { start: start as u16, last: last as u16 })?;
            next = last + 1;
        }
        Ok(())
    }

    /// Calls `each` with each offset, ascending.
    pub(crate) fn for_each<F>(&self, layout: &Layout, mut each: F) -> Result<(), SegmentError>
    where
        F: FnMut(u16),
    {
        match self.form {
            PostingForm::List | PostingForm::Runs => self.for_each_run(layout, |run| {
                (run.start..=run.last).for_each(&mut each);
                Ok(())
            }),
            _ => {
                self.block(layout)?.iter().for_each(each);
                Ok(())
            }
        }
    }

    /// Sets `mark` in `cells` for each cell that is included entirely, and returns the remaining rows.
    pub(crate) fn split_cells<T: Copy>(&self, cells: &mut [T], mark: T) -> Result<Self, SegmentError> {
        if self.form != PostingForm::Cells {
            return Ok(*self);
        }
        let (bits, rest) = self
            .bytes
            .split_at_checked(cells.len().div_ceil(8))
            .ok_or_else(|| corrupt("unexpected end of data"))?;
        for (cells, byte) in cells.chunks_mut(8).zip(bits).filter(|(_, byte)| **byte != 0) {
            cells.iter_mut().zip(0..).for_each(|(cell, bit)| {
                *cell = std::hint::select_unpredictable(byte >> bit & 1 == 1, mark, *cell)
            });
        }
        Ok(Self { form: PostingForm::List, bytes: rest, ..*self })
    }

    /// Returns the rows as a bitmap.
    pub(crate) fn block(&self, layout: &Layout) -> Result<Block, SegmentError> {
        let mut block = Block::EMPTY;
        match self.form {
            PostingForm::Full => block = layout.chunks.block(self.chunk),
            PostingForm::List | PostingForm::Runs => self.for_each_run(layout, |run| {
                block.insert_run(run);
                Ok(())
            })?,
            PostingForm::Bits => {
                if self.bytes.len() * 8 > CHUNK_ROWS_MAX
                    || self.bytes.len() > layout.chunks.span(self.chunk).div_ceil(8)
                {
                    return Err(corrupt("bitmap exceeds its chunk"));
                }
                for (word, bytes) in block.0.iter_mut().zip(self.bytes.chunks(8)) {
                    let mut little = [0; 8];
                    little[..bytes.len()].copy_from_slice(bytes);
                    *word = u64::from_le_bytes(little);
                }
            }
            PostingForm::Cells => {
                let mut is_chosen = vec![false; layout.cells.patterns(self.chunk).len()];
                let rest = self.split_cells(&mut is_chosen, true)?;
                block = layout.rows_of_cells(self.chunk, &is_chosen)?;
                rest.for_each_run(layout, |run| {
                    block.insert_run(run);
                    Ok(())
                })?;
            }
        }
        Ok(block)
    }
}

/// Rows of a flat posting.
pub(crate) struct FlatRows<'a> {
    left: u64,
    next: u64,
    cursor: Cursor<'a>,
}

impl Iterator for FlatRows<'_> {
    type Item = Result<u32, SegmentError>;

    #[inline]
    fn next(&mut self) -> Option<Self::Item> {
        if self.left == 0 {
            return None;
        }
        self.left -= 1;
        let row = match self.cursor.varint() {
            Ok(distance) => self.next.checked_add(distance),
            Err(error) => {
                self.left = 0;
                return Some(Err(error));
            }
        };
        let Some(row) = row.and_then(|row| u32::try_from(row).ok()) else {
            self.left = 0;
            return Some(Err(corrupt("row out of range")));
        };
        self.next = u64::from(row) + 1;
        Some(Ok(row))
    }
}
