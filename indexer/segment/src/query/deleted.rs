//! The deleted rows of a segment, and their share of its statistics.

use super::{Evaluator, MatchSet, match_set};
use crate::error::SegmentError;
use crate::reader::SegmentReader;
use crate::source::Derived;
use siltstone_core::address::CHUNK_ROWS_BITS;
use siltstone_core::bitmap::{Block, RowSet, RowSetBuilder};
use siltstone_format::manifest::DeletedRows;
use std::sync::Arc;

/// The rows of a segment that are deleted in one version of its namespace.
#[derive(Debug)]
pub(crate) struct SegmentDeletions {
    pub(crate) rows: RowSet,
    /// The number of deleted rows of each pattern.
    pattern_rows: Vec<u32>,
    /// The total length of their bodies.
    pub(crate) tokens: u64,
}

impl SegmentDeletions {
    pub(crate) fn of(reader: &SegmentReader, deleted: &DeletedRows) -> Result<Arc<Self>, SegmentError> {
        reader.segment.file.cached(Derived::Deletions(deleted.version()), || {
            let (layout, sizes) = (&reader.layout, reader.patterns.sizes()?);
            let (mut rows, mut pattern_rows) = (RowSetBuilder::new(), vec![0_u32; reader.patterns.len()]);
            for (ordinal, chunk) in (0..).zip(reader.chunks()) {
                let Some(offsets) = deleted.of_chunk(chunk.id) else { continue };
                let offsets = crate::column::intersection(offsets, &layout.chunks.block(ordinal));
                let (column, patterns) = (layout.cell_of_offset(ordinal)?, layout.cells.patterns(ordinal));
                offsets.iter().for_each(|offset| {
                    pattern_rows[patterns[usize::from(column[usize::from(offset)])] as usize] += 1
                });
                rows.push_block(ordinal, &offsets)
                    .map_err(|_| SegmentError::corrupt("chunks", "chunks are not in ascending order"))?;
            }
            let (rows, irregular) = (rows.finish(), reader.irregular()?.0.iter());
            let is_deleted =
                |row: u32| rows.contains(row >> CHUNK_ROWS_BITS, (row % (1 << CHUNK_ROWS_BITS)) as u16);
            let extra: i64 =
                irregular.filter(|(row, _)| is_deleted(**row)).map(|(_, extra)| i64::from(*extra)).sum();
            let regular: u64 = (0..)
                .zip(&pattern_rows)
                .map(|(pattern, rows)| u64::from(sizes.tokens(pattern)) * u64::from(*rows))
                .sum();
            let bytes = rows.heap_bytes() + size_of_val(pattern_rows.as_slice());
            Ok((Self { rows, pattern_rows, tokens: regular.saturating_add_signed(extra) }, bytes))
        })
    }

    /// Returns the number of matches that are deleted.
    pub(super) fn count_in(&self, found: &MatchSet, reader: &SegmentReader) -> Result<u64, SegmentError> {
        let by_patterns = found.patterns.count_rows(&self.pattern_rows);
        let rows = found.rows.and(&self.rows);
        Ok(by_patterns + rows.count()
            - if by_patterns == 0 { 0 } else { match_set::count_common(&rows, &found.patterns, reader)? })
    }
}

impl Evaluator<'_> {
    /// Removes the deleted rows from some offsets of a chunk.
    pub(super) fn remove_deleted(&self, chunk: u32, offsets: &mut Block) {
        if let Some(deleted) = self.deleted.and_then(|deleted| deleted.rows.offsets(chunk)) {
            *offsets = crate::column::difference(offsets, &deleted.to_block());
        }
    }
}
