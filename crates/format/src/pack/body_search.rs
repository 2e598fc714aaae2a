//! Searches the bodies of a chunk column by column, without assembling their lines.

use super::bodies::ChunkBodies;
use super::error::corrupt;
use super::substring::{CrossingSearch, Substring, VariableBounds};
use super::texts::{TextList, VariableSearch};
use super::windows::RowMatches;
use crate::rows::ROWS_BYTES_MAX;
use crate::wire::DecodeError;
use siltstone_core::bitmap::Block;
use std::collections::VecDeque;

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
        let RowMatches { found, undecided } = match substring.needs_lines() {
            true => RowMatches { found: Block::EMPTY, undecided: *wanted },
            false => self.search_columns(substring, wanted)?,
        };
        let [mut rows, possible] =
            if substring.is_long() { [Block::EMPTY, found] } else { [found, Block::EMPTY] };
        let (mut line, mut folded) = (Vec::new(), Vec::new());
        for row in undecided.iter().chain(possible.iter().filter(|row| wanted.contains(*row))) {
            if usize::from(row) < self.len() && !rows.contains(row) {
                self.read(row.into(), &mut line)?;
                if substring.is_in_line(&line, &mut folded) {
                    rows.insert(row);
                }
            }
        }
        Ok(rows)
    }

    fn search_columns(&self, substring: &Substring, wanted: &Block) -> Result<RowMatches, DecodeError> {
        let mut search = CrossingSearch { substring, folded: Vec::new() };
        let mut matches = match substring.is_one_run() {
            true => RowMatches::default(),
            false => self.search_windows(&mut search, substring.len(), wanted)?,
        };
        let fits = self.columns_with(wanted, |place| substring.fits_in(place));
        let columns = self.all_columns().filter(|column| column.is_none_or(|at| fits[usize::from(at)]));
        // Any column with variables may have a word, but those with it in a pattern usually have all matches.
        let mut waiting = VecDeque::from_iter(columns.map(|column| (column, false)));
        let mut likely = substring.likely_column.borrow_mut();
        let order = |(column, _): &(_, bool)| {
            (self.encoded_part_count(*column), likely.as_deref() != Some(self.name(*column)))
        };
        waiting.make_contiguous().sort_by_cached_key(order);
        while let Some((column, is_deferred)) = waiting.pop_front()
            && wanted.0.iter().zip(matches.found.0).any(|(wanted, found)| wanted & !found != 0)
        {
            let bounds = if is_deferred { self.variable_bounds(column) } else { VariableBounds::default() };
            if !substring.fits_in_patterns(bounds, || Ok(&*self.patterns(column)?.bytes))? {
                waiting.extend((!is_deferred).then_some((column, true)));
                continue;
            }
            let found = self.values(column)?.containing(substring);
            // Codes follow the order of first occurrence, so a range of them excludes most rows.
            let Some((first, last)) = found.bounds() else { continue };
            // The skeletons and the columns of a copy have no name.
            if let name @ [_, ..] = self.name(column) {
                *likely = Some(name.to_vec());
            }
            let codes = self.codes(column)?;
            for row in &Block::matching(codes, |code| code.wrapping_sub(first) <= last - first) {
                if found.contains(codes[usize::from(row)]) {
                    matches.found.insert(row);
                }
            }
        }
        Ok(matches)
    }

    /// Returns the length of each row's body, with invalid UTF-8 replaced.
    pub fn line_lengths(&self) -> Result<Vec<u32>, DecodeError> {
        let (mut lengths, mut text) = (vec![0_u32; self.len()], Vec::new());
        for column in self.all_columns() {
            let values = self.values(column)?;
            let mut of_values = Vec::with_capacity(values.len());
            for code in 0..values.len() {
                text.clear();
                values.append(code, &mut text);
                if text.len() > ROWS_BYTES_MAX {
                    return Err(corrupt("a value is too long"));
                }
                let length = if text.is_ascii() { text.len() } else { String::from_utf8_lossy(&text).len() };
                // A value replaces a marker.
                of_values.push((length as u32).wrapping_sub(column.is_some().into()));
            }
            for (length, code) in lengths.iter_mut().zip(self.codes(column)?) {
                *length = length.wrapping_add(of_values.get(usize::from(*code)).copied().unwrap_or(0));
            }
        }
        Ok(lengths)
    }
}
