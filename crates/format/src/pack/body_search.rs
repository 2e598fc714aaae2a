//! Searches the bodies of a chunk column by column, without assembling their lines.

use super::bodies::{ChunkBodies, StoredColumn};
use super::substring::Substring;
use super::texts::VariableSearch;
use crate::wire::DecodeError;
use rustc_hash::FxHashMap;
use siltstone_core::bitmap::Block;

impl ChunkBodies {
    /// Returns the rows that have a matching variable. Columns whose variables are all too short are not
    /// read.
    pub fn rows_with_variable(&self, search: &VariableSearch<'_>) -> Result<Block, DecodeError> {
        self.rows_with(&|column, _| {
            let is_possible = column.variable_bytes_max >= search.length_min;
            Ok(if is_possible { self.values(column)?.find(search) } else { Block::EMPTY })
        })
    }

    /// Returns the rows whose body contains a substring.
    pub fn rows_containing(&self, substring: &Substring) -> Result<Block, DecodeError> {
        if substring.needs_lines() {
            let (mut rows, mut line, mut folded) = (Block::EMPTY, Vec::new(), Vec::new());
            for row in 0..self.len() {
                self.read(row, &mut line)?;
                if substring.is_in(&line, &mut folded) {
                    rows.insert(row as u16);
                }
            }
            return Ok(rows);
        }
        let mut rows = self.rows_with(&|column, is_field| {
            let is_possible = !is_field
                || (substring.fits_in_value()
                    && substring.fits_in_patterns(&self.patterns(column)?, column.variable_bytes_max));
            Ok(if is_possible { self.values(column)?.containing(substring) } else { Block::EMPTY })
        })?;
        self.add_crossing(substring, &mut rows)?;
        Ok(rows)
    }

    /// Returns the rows with one of the values that `find` selects in each field and in the skeletons.
    fn rows_with(&self, find: &ValueFinder<'_>) -> Result<Block, DecodeError> {
        let mut rows = Block::EMPTY;
        for (number, column) in self.all_columns() {
            let found = find(column, number.is_some())?;
            if !found.is_empty() {
                let values = self.decode(column, number)?;
                (0..self.len())
                    .filter(|row| values.code(*row).is_some_and(|code| found.contains(code as u16)))
                    .for_each(|row| rows.insert(row as u16));
            }
        }
        Ok(rows)
    }

    /// Adds the rows with a match that is partly in the skeleton and partly in values.
    fn add_crossing(&self, substring: &Substring, rows: &mut Block) -> Result<(), DecodeError> {
        let skeletons = self.skeletons()?;
        let (mut line, mut folded) = (Vec::new(), Vec::new());
        let mut crossed = vec![None; self.len()];
        let mut known = FxHashMap::default();
        for row in (0..self.len()).filter(|row| self.marked_fields(*row).next().is_some()) {
            let Some((id, pattern)) = skeletons.pattern(row) else { continue };
            let Some(markers) = crossed.get_mut(usize::from(id)) else { continue };
            let markers = markers
                .get_or_insert_with(|| substring.crossed_markers(substring.fold(pattern, &mut folded)));
            // Many rows share a skeleton and one value, as in `"status":404`.
            let key = match markers.as_slice() {
                [] => continue,
                [marker] => {
                    let Some((column, _)) = self.marked_fields(row).nth(*marker) else { continue };
                    Some((skeletons.code(row), self.layout_ids()[row], column.values()?.code(row)))
                }
                _ => None,
            };
            let is_match = if let Some(is_match) = key.and_then(|key| known.get(&key)) {
                *is_match
            } else {
                self.read_with(row, |marker| markers.binary_search(&marker).is_ok(), &mut line)?;
                let is_match = substring.is_in(&line, &mut folded);
                known.extend(key.map(|key| (key, is_match)));
                is_match
            };
            if is_match {
                rows.insert(row as u16);
            }
        }
        Ok(())
    }
}

/// Selects distinct values of a column, given whether it is that of a field.
type ValueFinder<'a> = dyn Fn(&StoredColumn, bool) -> Result<Block, DecodeError> + 'a;
