//! Searches the bodies of a chunk column by column, without assembling their lines.

use super::bodies::ChunkBodies;
use super::substring::Substring;
use super::texts::{TextList, VariableSearch};
use crate::wire::DecodeError;
use rustc_hash::FxHashMap;
use siltstone_core::bitmap::Block;

impl ChunkBodies {
    /// Returns the rows that have a matching variable. Columns whose variables are all too short are not
    /// read.
    pub fn rows_with_variable(&self, search: &VariableSearch<'_>) -> Result<Block, DecodeError> {
        let counts = self.count_with(*search.lengths.start(), &|values| values.count_accepted(search))?;
        Ok(Block::matching(&counts, |count| count > 0))
    }

    /// Returns how many variables of each row equal a lower-case text, ignoring their case.
    pub fn count_variables(&self, text: &[u8]) -> Result<Vec<u32>, DecodeError> {
        let finder = memchr::memmem::Finder::new(text);
        self.count_with(text.len(), &|values| values.count_equal(&finder))
    }

    /// Returns for each row the sum of the counts of its values.
    fn count_with(
        &self,
        length_min: usize,
        count: &dyn Fn(&TextList) -> Option<Vec<u32>>,
    ) -> Result<Vec<u32>, DecodeError> {
        let mut counts = vec![0_u32; self.len()];
        for column in
            self.all_columns().filter(|column| self.column(*column).variable_bytes_max >= length_min)
        {
            let Some(of_values) = count(self.values(column)?) else { continue };
            let (codes, matched) = (self.codes(column)?, Block::matching(&of_values, |count| count > 0));
            // Codes follow the order of first occurrence, so a range of them excludes most rows.
            let (first, last) = matched.bounds().unwrap_or_default();
            for row in &Block::matching(codes, |code| code.wrapping_sub(first) <= last - first) {
                let (count, code) = (&mut counts[usize::from(row)], codes[usize::from(row)]);
                *count = count.saturating_add(of_values[usize::from(code)]);
            }
        }
        Ok(counts)
    }

    /// Returns the rows whose body contains a substring. Rows outside `wanted` may be omitted.
    pub fn rows_containing(&self, substring: &Substring, wanted: &Block) -> Result<Block, DecodeError> {
        let wanted = wanted.iter().map(usize::from).take_while(|row| *row < self.len());
        if substring.needs_lines() {
            let (mut rows, mut line, mut folded) = (Block::EMPTY, Vec::new(), Vec::new());
            for row in wanted {
                self.read(row, &mut line)?;
                if substring.is_in(&line, &mut folded) {
                    rows.insert(row as u16);
                }
            }
            return Ok(rows);
        }
        let fits = self.columns_with(|place| substring.fits_in(place));
        let mut rows = self.rows_with(&|column| {
            let is_possible = column.is_none_or(|number| fits[usize::from(number)])
                && substring.fits_in_patterns(self.column(column).variable_bytes_max, || {
                    Ok(&self.patterns(column)?.bytes)
                })?;
            Ok(if is_possible { self.values(column)?.containing(substring) } else { Block::EMPTY })
        })?;
        if !substring.is_one_run() {
            self.add_crossing(substring, wanted, &mut rows)?;
        }
        Ok(rows)
    }

    /// Returns the rows with one of the values that `find` selects in each field and in the skeletons.
    fn rows_with(&self, find: &ValueFinder<'_>) -> Result<Block, DecodeError> {
        let mut rows = Block::EMPTY;
        for column in self.all_columns() {
            let found = find(column)?;
            if !found.is_empty() {
                let values = self.decode(column)?;
                (0..self.len())
                    .filter(|row| values.code(*row).is_some_and(|code| found.contains(code as u16)))
                    .for_each(|row| rows.insert(row as u16));
            }
        }
        Ok(rows)
    }

    /// Adds the rows with a match that is partly in the skeleton and partly in values.
    fn add_crossing(
        &self,
        substring: &Substring,
        wanted: impl Iterator<Item = usize>,
        rows: &mut Block,
    ) -> Result<(), DecodeError> {
        let patterns = self.skeleton_patterns()?;
        let (mut line, mut folded) = (Vec::new(), Vec::new());
        let mut crossed = vec![(None, Vec::new(), None); patterns.count()];
        let mut known = FxHashMap::default();
        for row in wanted {
            let layout = &self.layout_ids()[row];
            let (of_layout, markers, only) = &mut crossed[usize::from(patterns.id(row))];
            if of_layout.replace(layout) != Some(layout) {
                let pattern = substring.fold(patterns.get(patterns.id(row)), &mut folded);
                *markers =
                    substring.crossed_markers(pattern, self.marked_fields(row).map(|(_, place)| place));
                let field = markers
                    .first()
                    .filter(|_| markers.len() == 1)
                    .and_then(|marker| self.marked_fields(row).nth(*marker));
                *only = match field {
                    Some((column, _)) => Some([self.skeletons()?, column.values()?]),
                    None => None,
                };
            }
            if markers.is_empty() {
                continue;
            }
            // Many rows share a skeleton and one value, as in `"status":404`.
            let key = only.map(|columns| {
                columns
                    .iter()
                    .fold(usize::from(*layout), |key, values| key << 16 | values.code(row).unwrap_or(0))
            });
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

/// Selects distinct values of a column.
type ValueFinder<'a> = dyn Fn(Option<u16>) -> Result<Block, DecodeError> + 'a;
