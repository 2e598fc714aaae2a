//! Selects columns of matching rows: groups from postings, and parsed labels from pattern slots.

use super::Evaluator;
use crate::error::SegmentError;
use crate::field_column::{ChunkField, FieldColumn, FieldLocations};
use crate::key;
use crate::layout::BURNED;
use crate::parsed_column::ColumnParser;
use crate::source::{GroupColumn, SelectedRowsCollector};
use siltstone_core::bitmap::Block;
use siltstone_core::{CHUNK_ROWS_MAX, RowAddress};
use siltstone_query::Expr;
use std::sync::Arc;

impl Evaluator<'_> {
    /// Adds the matching rows, if there is room for them.
    pub(crate) fn select(&self, expr: &Expr, columns: &[GroupColumn], collector: &mut SelectedRowsCollector<'_>) -> Result<(), SegmentError> {
        let found = self.found(expr)?;
        let (mut blocks, mut is_chosen) = (Vec::new(), Vec::new());
        for (ordinal, chunk) in (0_u32..).zip(self.reader.chunks()) {
            blocks.extend(self.block_of(&found, ordinal, &mut is_chosen)?.map(|block| (ordinal, chunk.id, block)));
        }
        if blocks.is_empty() || !collector.reserve(blocks.iter().map(|(_, _, block)| block.count() as usize).sum()) {
            return Ok(());
        }
        let chunks = &self.reader.layout.chunks;
        // Postings are opened for the whole segment. For high-cardinality values such as trace ids, reading the chunks is cheaper.
        if self.has_more_values(columns, blocks.len() * CHUNK_ROWS_MAX / 4)? {
            for (ordinal, id, block) in blocks {
                let chunk = self.rows_of_chunk(ordinal)?;
                let among: Block = (0_u16..).zip(chunk.offsets.iter()).filter(|(_, offset)| block.contains(**offset)).map(|(row, _)| row).collect();
                collector.scan(&chunk.rows, &among, |row| RowAddress::new(id, usize::from(chunk.offsets[row])));
            }
            return Ok(());
        }
        let mut opened = self.open_columns(columns, &found, &mut collector.grouper)?;
        for (ordinal, id, block) in blocks {
            self.number_chunk(&mut opened, ordinal, &block, &mut collector.grouper)?;
            let column = (collector.parser.width() > 0).then(|| self.parsed_column(&collector.parser, ordinal)).transpose()?;
            let locate = |offset| (chunks.rank_of_offset(ordinal, offset), RowAddress::new(id, usize::from(offset)));
            collector.add(&block, &self.timestamps(ordinal)?, column.as_ref().map(|column| &column.parsed), locate);
        }
        Ok(())
    }

    /// Returns whether the attribute columns have more than `values_max` values in total.
    fn has_more_values(&self, columns: &[GroupColumn], values_max: usize) -> Result<bool, SegmentError> {
        let mut values = 0;
        for column in columns {
            let GroupColumn::Attribute(name) = column else { continue };
            let prefix = key::attribute(name);
            let mut entries = self.reader.dictionary.from(&prefix)?;
            while values <= values_max && entries.next()?.is_some_and(|(key, _)| key.starts_with(&prefix)) {
                values += 1;
            }
        }
        Ok(values > values_max)
    }

    fn parsed_column(&self, parser: &ColumnParser, ordinal: u32) -> Result<Arc<FieldColumn>, SegmentError> {
        let layout = &self.reader.layout;
        let mut patterns: Vec<Option<u32>> = layout.cells.patterns(ordinal).iter().copied().map(Some).collect();
        let mut places = Vec::with_capacity(patterns.len());
        for (row, cell) in layout.cell_of_offset(ordinal)?.iter().filter(|cell| **cell != BURNED).enumerate() {
            // The first row of each cell represents its pattern.
            if let Some(pattern) = patterns.get_mut(usize::from(*cell)).and_then(Option::take) {
                places.push((row, self.reader.patterns.bytes(pattern)?));
            }
        }
        self.fetch_column(ordinal, &ChunkField { name: &parser.key, places: FieldLocations::Parsed(parser, places) })
    }
}
