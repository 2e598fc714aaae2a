//! Grouped counts, computed per chunk from the postings of a column's values and from the field values in patterns. Rows are not read.

use super::{Evaluator, MatchSet};
use crate::body_field::BodyField;
use crate::dictionary::{KeyEntry, RowsRef};
use crate::error::SegmentError;
use crate::key;
use crate::postings::GroupRef;
use crate::source::{GroupColumn, GroupCounts, Grouper, Parts, text_of};
use rustc_hash::FxHashMap;
use siltstone_core::CHUNK_ROWS_MAX;
use siltstone_core::address::CHUNK_ROWS_BITS;
use siltstone_core::bitmap::{Block, Run};
use siltstone_query::{Expr, Field};
use std::collections::hash_map::Entry;
use std::sync::Arc;

/// The group name for NaN, which has no dictionary key.
const NOT_A_NUMBER: &str = "NaN";

/// The estimated cost of building a value's bitmap, in units of counting one row.
const BITMAP_COST_ROWS: usize = 16;

/// A value with at most this many rows is kept only if one of them matches, so that a selective count by id uses no memory for the other ids.
const RARE_ROWS_MAX: u64 = 64;

/// The source of a column's values.
pub(super) enum OpenedColumn<'a> {
    /// All rows have the same value.
    Fixed,
    /// The rows of each value, by chunk.
    Rows(Vec<ValueRows<'a>>),
    /// A body field, and the value numbers of its constants.
    InBody(Arc<BodyField>, Vec<u32>),
    /// Patterns, with the value number of each one encountered.
    Patterns(Vec<u32>),
}

/// The rows of one chunk that have a given value.
pub(super) struct ValueRows<'a> {
    chunk: u32,
    number: u32,
    rows: ChunkRows<'a>,
}

enum ChunkRows<'a> {
    One(u16),
    Many(GroupRef<'a>),
}

impl<'a> Evaluator<'a> {
    /// Counts the matching rows.
    pub(crate) fn count_groups(&self, expr: &Expr, counts: &mut GroupCounts) -> Result<(), SegmentError> {
        let found = self.found(expr)?;
        if found.is_empty() {
            return Ok(());
        }
        let columns = counts.columns().to_vec();
        let mut grouper = Grouper::new(counts);
        let mut opened = self.open_columns(&columns, &found, &mut grouper)?;
        let mut is_chosen = Vec::new();
        for (ordinal, chunk) in (0_u32..).zip(self.reader.chunks()) {
            let part = match grouper.parts_of(chunk.first_ns, chunk.last_ns) {
                _ if grouper.is_full() => break,
                Parts::None => continue,
                Parts::One(part) => Some(part),
                Parts::Several => None,
            };
            if let Some(part) = part.filter(|_| grouper.is_fixed()) {
                grouper.add_rows(0, part, self.count_in_chunk(&found, ordinal, &mut is_chosen)?);
                continue;
            }
            let Some(block) = self.block_of(&found, ordinal, &mut is_chosen)? else { continue };
            let runs = match part {
                Some(part) => vec![(Run { start: 0, last: CHUNK_ROWS_MAX as u16 - 1 }, part)],
                None => self.runs_of(ordinal, &mut grouper)?,
            };
            match only_values(&opened, ordinal) {
                Some(values) if values.len() * (runs.len() + BITMAP_COST_ROWS) <= CHUNK_ROWS_MAX => {
                    self.count_bitmaps(block, values, &runs, &mut grouper)?;
                }
                _ => {
                    self.number_chunk(&mut opened, ordinal, &block, &mut grouper)?;
                    let rows: Vec<u16> = block.iter().collect();
                    for (run, part) in runs {
                        grouper.add_all(&rows[rows.partition_point(|row| *row < run.start)..rows.partition_point(|row| *row <= run.last)], part);
                    }
                }
            }
        }
        Ok(())
    }

    /// Splits a chunk's offsets into runs by time interval. Rows are nearly in time order, so the runs are long.
    fn runs_of(&self, chunk: u32, grouper: &mut Grouper<'_>) -> Result<Vec<(Run, usize)>, SegmentError> {
        let (times, chunks) = (self.timestamps(chunk)?, &self.reader.layout.chunks);
        let (mut runs, mut rank) = (Vec::new(), 0);
        while let Some((first_ns, later)) = times[rank..].split_first() {
            let (part, rows) = grouper.run_of(*first_ns, later);
            let run = Run { start: chunks.offset_of_rank(chunk, rank), last: chunks.offset_of_rank(chunk, rank + rows - 1) };
            runs.extend(part.map(|part| (run, part)));
            rank += rows;
        }
        Ok(runs)
    }

    /// Counts rows by the values of one column, 64 at a time.
    fn count_bitmaps(&self, mut rest: Block, values: &[ValueRows<'a>], runs: &[(Run, usize)], grouper: &mut Grouper<'_>) -> Result<(), SegmentError> {
        let mut count = |number, rows: &Block| runs.iter().for_each(|(run, part)| grouper.add_rows(number, *part, u64::from(rows.count_run(*run))));
        // Iterate in reverse, so that NaN gets the rows that no other value has.
        for value in values.iter().rev() {
            let mut rows = match &value.rows {
                ChunkRows::One(offset) => Block::from_iter([*offset]),
                ChunkRows::Many(group) => group.block(&self.reader.layout)?,
            };
            for (rows, rest) in rows.0.iter_mut().zip(&mut rest.0) {
                *rows &= *rest;
                *rest ^= *rows;
            }
            count(value.number, &rows);
        }
        count(0, &rest);
        Ok(())
    }

    pub(super) fn open_columns(
        &self,
        columns: &[GroupColumn],
        found: &MatchSet,
        grouper: &mut Grouper<'_>,
    ) -> Result<Vec<OpenedColumn<'a>>, SegmentError> {
        columns.iter().enumerate().map(|(index, column)| self.open_column(index, column, found, grouper)).collect()
    }

    /// Passes the value numbers of some rows of a chunk, in all columns, to the grouper.
    pub(super) fn number_chunk(
        &self,
        opened: &mut [OpenedColumn<'a>],
        chunk: u32,
        among: &Block,
        grouper: &mut Grouper<'_>,
    ) -> Result<(), SegmentError> {
        grouper.begin();
        opened.iter_mut().enumerate().try_for_each(|(index, column)| self.number_rows(index, column, chunk, among, grouper))
    }

    fn open_column(&self, index: usize, column: &GroupColumn, found: &MatchSet, grouper: &mut Grouper<'_>) -> Result<OpenedColumn<'a>, SegmentError> {
        let prefix = match column {
            GroupColumn::Deployment => key::field(&Field::Deployment),
            GroupColumn::Pod => key::field(&Field::Pod),
            GroupColumn::Container => key::field(&Field::Container),
            GroupColumn::Severity => vec![key::SEVERITY],
            GroupColumn::Attribute(name) => key::attribute(name),
            GroupColumn::Pattern => return Ok(OpenedColumn::Patterns(vec![0; self.reader.patterns.len()])),
            GroupColumn::InBody(name) => {
                let field = self.body_field(name)?;
                if field.constants.is_empty() && field.varying.is_empty() {
                    grouper.fix(index, 0);
                    return Ok(OpenedColumn::Fixed);
                }
                let numbers = field.values.iter().map(|value| grouper.number(index, &text_of(value))).collect();
                return Ok(OpenedColumn::InBody(field, numbers));
            }
        };
        let values = self.values_with(&prefix, *column == GroupColumn::Severity, found, grouper)?;
        let mut lengths = Vec::with_capacity(values.len());
        for (_, entry) in &values {
            lengths.push(self.reader.rows_len(&entry.rows)?);
        }
        // The NaN entry also covers rows with other values.
        let is_all = |rows: &u64| *rows == self.reader.row_count() && values.iter().all(|(value, _)| value != NOT_A_NUMBER);
        if let Some(place) = lengths.iter().position(is_all).or_else(|| values.is_empty().then_some(0)) {
            let number = values.get(place).map_or(0, |(value, _)| grouper.number(index, value));
            grouper.fix(index, number);
            return Ok(OpenedColumn::Fixed);
        }
        let mut rows = Vec::new();
        for (value, entry) in &values {
            if grouper.is_full() {
                break;
            }
            let number = grouper.number(index, value);
            self.add_rows_of(&entry.rows, number, &mut rows)?;
        }
        rows.sort_by_key(|rows| rows.chunk);
        Ok(OpenedColumn::Rows(rows))
    }

    /// Returns the values and entries of the keys with a prefix. If any rows are NaN, that comes first; its entry covers all rows that have the
    /// field, and later values override it.
    fn values_with(
        &self,
        prefix: &[u8],
        is_severity: bool,
        found: &MatchSet,
        grouper: &mut Grouper<'_>,
    ) -> Result<Vec<(String, KeyEntry)>, SegmentError> {
        let (mut values, mut all, mut rows, mut blocks) = (Vec::new(), None, 0, FxHashMap::default());
        let mut entries = self.reader.dictionary.from(prefix)?;
        while let Some((key, entry)) = entries.next()? {
            let Some(rest) = key.strip_prefix(prefix).filter(|_| !grouper.is_full()) else { break };
            let value = match rest {
                [number] if is_severity => Some(number.to_string()),
                [key::EXISTS] => {
                    all = Some(entry);
                    continue;
                }
                _ => key::value(rest).map(|value| text_of(&value)),
            };
            let (value, rows_of_value) =
                (value.ok_or(SegmentError::corrupt("dictionary", "key without a value"))?, self.reader.rows_len(&entry.rows)?);
            rows = rows_of_value.saturating_add(rows);
            if rows_of_value > RARE_ROWS_MAX || self.may_match(&entry.rows, found, &mut blocks)? {
                grouper.reserve_value(&value);
                values.push((value, entry));
            }
        }
        if let Some(all) = all
            && self.reader.rows_len(&all.rows)? > rows
        {
            values.insert(0, (NOT_A_NUMBER.to_owned(), all));
        }
        Ok(values)
    }

    /// Returns false only if none of these rows matched. `blocks` caches the matches per chunk.
    fn may_match(&self, rows: &RowsRef, found: &MatchSet, blocks: &mut FxHashMap<u32, Option<Block>>) -> Result<bool, SegmentError> {
        let mut listed = Vec::new();
        self.add_rows_of(rows, 0, &mut listed)?;
        for ValueRows { chunk, rows, .. } in listed.into_iter().filter(|rows| (rows.chunk as usize) < self.reader.chunks().len()) {
            let block = match blocks.entry(chunk) {
                Entry::Occupied(known) => known.into_mut(),
                Entry::Vacant(place) => place.insert(self.block_of(found, chunk, &mut Vec::new())?),
            };
            match (block, rows) {
                (None, _) => {}
                (Some(block), ChunkRows::One(offset)) if !block.contains(offset) => {}
                _ => return Ok(true),
            }
        }
        Ok(false)
    }

    fn add_rows_of(&self, rows: &RowsRef, number: u32, out: &mut Vec<ValueRows<'a>>) -> Result<(), SegmentError> {
        let one = |row: u32| {
            let offset = (row & (CHUNK_ROWS_MAX as u32 - 1)) as u16;
            ValueRows { chunk: row >> CHUNK_ROWS_BITS, number, rows: ChunkRows::One(offset) }
        };
        match *rows {
            RowsRef::None => {}
            RowsRef::One { row, .. } => out.push(one(row)),
            RowsRef::Many { at, bytes, .. } => {
                let reader = self.reader;
                let posting = reader.posting(at, bytes)?;
                for row in posting.flat() {
                    out.push(one(row?));
                }
                out.extend(posting.groups()?.into_iter().map(|group| ValueRows { chunk: group.chunk, number, rows: ChunkRows::Many(group) }));
            }
        }
        Ok(())
    }

    /// Passes the value numbers of some rows of a chunk, in one column, to the grouper.
    fn number_rows(
        &self,
        index: usize,
        column: &mut OpenedColumn<'a>,
        chunk: u32,
        among: &Block,
        grouper: &mut Grouper<'_>,
    ) -> Result<(), SegmentError> {
        let layout = &self.reader.layout;
        match column {
            OpenedColumn::Fixed => {}
            OpenedColumn::Rows(values) => {
                let values = values_in(values, chunk);
                // Whole cells of all values are numbered in one pass over the rows. NaN covers all rows that have a value, so it goes first and
                // separately.
                let (first, others) =
                    values.split_at(usize::from(values.first().is_some_and(|value| grouper.value(index, value.number) == NOT_A_NUMBER)));
                for values in [first, others].into_iter().filter(|values| !values.is_empty()) {
                    let mut of_cell = vec![0; layout.cells.patterns(chunk).len()];
                    for ValueRows { number, rows, .. } in values {
                        let mut set = |offset| grouper.set(index, offset, *number);
                        match rows {
                            ChunkRows::One(offset) => set(*offset),
                            ChunkRows::Many(group) => group.split_cells(&mut of_cell, *number)?.for_each(layout, set)?,
                        }
                    }
                    self.number_cells(index, &of_cell, chunk, grouper)?;
                }
            }
            OpenedColumn::InBody(field, numbers) => {
                let (patterns, mut of_cell, mut varies) = (layout.cells.patterns(chunk), Vec::new(), false);
                for pattern in patterns {
                    let constant = field.constants.binary_search_by_key(pattern, |(pattern, _)| *pattern);
                    of_cell.push(constant.map_or(0, |place| numbers[field.constants[place].1 as usize]));
                    varies |= field.varying.binary_search_by_key(pattern, |(pattern, _)| *pattern).is_ok();
                }
                self.number_cells(index, &of_cell, chunk, grouper)?;
                if varies {
                    self.column_of(field, chunk)?.for_each_value(|row, value| {
                        let offset = layout.chunks.offset_of_rank(chunk, usize::from(row));
                        if among.contains(offset) {
                            let number = grouper.number(index, value);
                            grouper.set(index, offset, number);
                        }
                    });
                }
            }
            OpenedColumn::Patterns(numbers) => {
                let mut of_cell = Vec::new();
                for pattern in layout.cells.patterns(chunk) {
                    let number = &mut numbers[*pattern as usize];
                    if *number == 0 {
                        *number = grouper.number(index, &self.reader.patterns.hash(*pattern)?.to_string());
                    }
                    of_cell.push(*number);
                }
                self.number_cells(index, &of_cell, chunk, grouper)?;
            }
        }
        Ok(())
    }

    fn number_cells(&self, index: usize, of_cell: &[u32], chunk: u32, grouper: &mut Grouper<'_>) -> Result<(), SegmentError> {
        if of_cell.iter().any(|number| *number != 0) {
            grouper.set_by_cell(index, self.reader.layout.cell_of_offset(chunk)?, of_cell);
        }
        Ok(())
    }
}

/// Returns the values in a chunk if at most one column varies and that column comes from postings.
fn only_values<'o, 'a>(opened: &'o [OpenedColumn<'a>], chunk: u32) -> Option<&'o [ValueRows<'a>]> {
    let mut varying = opened.iter().filter(|column| !matches!(column, OpenedColumn::Fixed));
    match (varying.next(), varying.next()) {
        (None, _) => Some(&[]),
        (Some(OpenedColumn::Rows(values)), None) => Some(values_in(values, chunk)),
        _ => None,
    }
}

fn values_in<'o, 'a>(values: &'o [ValueRows<'a>], chunk: u32) -> &'o [ValueRows<'a>] {
    &values[values.partition_point(|value| value.chunk < chunk)..values.partition_point(|value| value.chunk <= chunk)]
}
