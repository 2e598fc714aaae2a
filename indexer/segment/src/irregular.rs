//! Irregular rows: rows with a variable that is not exactly one token containing an ASCII digit. Their length
//! differs from their pattern's, or their slots are not sufficient for phrase matching.
//!
//! Masked values, color codes, escapes and scripts without spaces produce such slots, so a log has either
//! none of these rows or many. They are decoded only for ranking and for positions.

use crate::error::SegmentError;
use crate::wire::{
    Cursor, POSITIONS_VERSION, compress, compress_in_parts, decompress, put_varint, unzigzag, zigzag,
};
use siltstone_core::address::CHUNK_ROWS_BITS;
use siltstone_core::bitmap::RowSet;

const BLOCK: &str = "irregular rows";

/// Rows (chunk ordinal << 11 | offset, ascending), each with the difference between its token count and its
/// pattern's.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct IrregularRows {
    pub(crate) rows: Vec<u32>,
    pub(crate) extra_tokens: Vec<i32>,
    /// For every 64 rows of the segment: which are listed, and the index of the first of them.
    ranks: Vec<(u64, u32)>,
}

impl IrregularRows {
    pub(crate) fn push(&mut self, row: u32, extra_tokens: i32) {
        debug_assert!(self.rows.last() < Some(&row), "rows ascend");
        self.ranks.resize(row as usize / 64 + 1, (0, self.rows.len() as u32));
        self.ranks[row as usize / 64].0 |= 1 << (row % 64);
        self.rows.push(row);
        self.extra_tokens.push(extra_tokens);
    }

    pub(crate) fn iter(&self) -> impl Iterator<Item = (&u32, &i32)> {
        self.rows.iter().zip(&self.extra_tokens)
    }

    pub(crate) fn contains(&self, row: u32) -> bool {
        self.index_of(row).is_some()
    }

    #[inline]
    fn index_of(&self, row: u32) -> Option<usize> {
        let ((listed, first), bit) = (self.ranks.get(row as usize / 64)?, 1 << (row % 64));
        (listed & bit != 0).then(|| (first + (listed & (bit - 1)).count_ones()) as usize)
    }

    pub(crate) fn memory_bytes(&self) -> usize {
        8 * self.rows.capacity() + 16 * self.ranks.capacity()
    }

    /// Returns the length of a row, given that of its pattern.
    #[inline]
    pub(crate) fn length_of(&self, chunk: u32, offset: u16, regular: u32) -> u32 {
        let row = chunk << CHUNK_ROWS_BITS | u32::from(offset);
        regular.saturating_add_signed(self.index_of(row).map_or(0, |at| self.extra_tokens[at]))
    }

    /// The rows as a set.
    pub(crate) fn to_set(&self) -> Result<RowSet, SegmentError> {
        RowSet::from_sorted(self.rows.iter().map(|row| u64::from(*row)))
            .map_err(|_| SegmentError::corrupt(BLOCK, "rows are not in ascending order"))
    }

    /// Layout: the row count; then per row the gap since the previous row and the extra tokens, compressed as
    /// one block. Since version 4, all gaps come first.
    pub(crate) fn encode(&self, version: u32) -> Vec<u8> {
        let has_columns = version > POSITIONS_VERSION;
        let (mut raw, mut extras) = (Vec::new(), Vec::new());
        let mut next = 0;
        for (row, extra) in self.rows.iter().zip(&self.extra_tokens) {
            put_varint(&mut raw, u64::from(row - next));
            put_varint(if has_columns { &mut extras } else { &mut raw }, zigzag(i64::from(*extra)));
            next = row + 1;
        }
        let cut = raw.len();
        raw.append(&mut extras);
        let mut out = Vec::new();
        put_varint(&mut out, self.rows.len() as u64);
        put_varint(&mut out, raw.len() as u64);
        out.extend_from_slice(&if has_columns { compress_in_parts(&raw, &[cut]) } else { compress(&raw) });
        out
    }

    pub(crate) fn decode(bytes: &[u8], version: u32, chunks: usize) -> Result<Self, SegmentError> {
        let mut cursor = Cursor::new(BLOCK, bytes);
        let count = cursor.bounded(u64::from(u32::MAX), "too many rows")? as usize;
        let raw_bytes = cursor.varint()?;
        let raw = decompress(BLOCK, cursor.rest(), raw_bytes)?;
        let mut cursor = Cursor::new(BLOCK, &raw);
        let mut gaps = (version > POSITIONS_VERSION).then(|| cursor.clone());
        if gaps.is_some() {
            (0..count).try_for_each(|_| cursor.varint().map(drop))?;
        }
        let mut irregular = Self::default();
        let mut next = 0_u64;
        for _ in 0..count {
            let row = next
                + gaps.as_mut().unwrap_or(&mut cursor).bounded(u64::from(u32::MAX), "row out of range")?;
            let extra =
                i32::try_from(unzigzag(cursor.varint()?)).map_err(|_| cursor.corrupt("integer overflow"))?;
            if row >> CHUNK_ROWS_BITS >= chunks as u64 {
                return Err(cursor.corrupt("row out of range"));
            }
            irregular.push(row as u32, extra);
            next = row + 1;
        }
        cursor.finish()?;
        Ok(irregular)
    }
}
