//! Decodes the bodies of a chunk, for all rows or a subset.

use super::body::COLUMN_ROWS_MIN;
use super::cells::{Affixes, CellArena, CellColumn};
use super::column_reader::{get_column, skip_texts};
use super::patterns::PackPatterns;
use super::streams::{RawStreams, StreamReaders};
use crate::columns::{get_planes, width_of};
use crate::rows::{Pattern, ROWS_BYTES_MAX, Rows};
use crate::wire::{DecodeError, WireReader};
use siltstone_core::pattern::join;

const BLOCK: &str = "a pack's body block";

/// Which of a chunk's bodies to decode.
pub(super) enum BodySelection<'a> {
    /// All of them.
    All,
    /// The bodies of these rows.
    Rows(&'a [usize]),
    /// Only the variables in these slots, for the patterns of these rows.
    Slots(&'a [(usize, Vec<u32>)]),
}

/// Which slots of one pattern to decode.
#[derive(Clone, PartialEq, Eq, Debug)]
enum SlotSelection {
    All,
    /// Only these slots; possibly none.
    These(Vec<u32>),
}

impl SlotSelection {
    fn contains(&self, slot: u32) -> bool {
        match self {
            Self::All => true,
            Self::These(slots) => slots.contains(&slot),
        }
    }
}

/// The columns of a pattern.
#[derive(Debug)]
struct PatternColumns {
    /// By slot; `None` for columns that were not requested.
    columns: Vec<Option<CellColumn>>,
    /// Whether all columns were decoded.
    is_whole: bool,
}

/// The decompressed bodies of a chunk, with the requested columns.
#[derive(Debug)]
pub struct ChunkBodies {
    patterns: Vec<Pattern>,
    pattern_ids: Vec<u32>,
    /// Per row: how many earlier rows have its pattern.
    indexes: Vec<u32>,
    /// Per pattern.
    columns: Vec<PatternColumns>,
    cells: CellArena,
}

impl ChunkBodies {
    /// Decodes a body block, skipping columns that were not requested.
    pub(super) fn decode(bytes: &[u8], shared: &PackPatterns, rows: usize, wanted: BodySelection<'_>) -> Result<Self, DecodeError> {
        let mut reader = WireReader::new(BLOCK, bytes);
        let patterns = shared.of_chunk(reader.prefixed()?)?;
        let raw = RawStreams::read(BLOCK, &mut reader)?;
        reader.end()?;
        let mut readers = raw.readers(BLOCK);
        let Some(last) = (patterns.len() as u64).checked_sub(1) else {
            return if rows == 0 { Ok(Self::empty()) } else { Err(reader.corrupt("rows without patterns")) };
        };
        let ids = get_planes(&mut readers.ids, rows, width_of(last))?;
        if ids.iter().any(|id| *id > last) {
            return Err(reader.corrupt("a pattern number is out of range"));
        }
        let pattern_ids = ids.into_iter().map(|id| id as u32).collect::<Vec<_>>();
        let mut counts = vec![0_u32; patterns.len()];
        let mut indexes = Vec::with_capacity(rows);
        for id in &pattern_ids {
            let count = &mut counts[*id as usize];
            indexes.push(*count);
            *count += 1;
        }
        let slots = match wanted {
            BodySelection::All => vec![SlotSelection::All; patterns.len()],
            BodySelection::Rows(rows) => {
                let mut slots = vec![SlotSelection::These(Vec::new()); patterns.len()];
                rows.iter().filter_map(|row| pattern_ids.get(*row)).for_each(|id| slots[*id as usize] = SlotSelection::All);
                slots
            }
            BodySelection::Slots(wanted) => {
                let mut slots = vec![SlotSelection::These(Vec::new()); patterns.len()];
                for (row, these) in wanted {
                    if let Some(id) = pattern_ids.get(*row) {
                        slots[*id as usize] = SlotSelection::These(these.clone());
                    }
                }
                slots
            }
        };
        let mut bodies = Self { patterns, pattern_ids, indexes, columns: Vec::new(), cells: CellArena::default() };
        for (pattern, count) in counts.into_iter().enumerate() {
            let columns = bodies.get_pattern(&mut readers, pattern, count as usize, &slots[pattern])?;
            bodies.columns.push(columns);
        }
        readers.end()?;
        Ok(bodies)
    }

    fn empty() -> Self {
        Self { patterns: Vec::new(), pattern_ids: Vec::new(), indexes: Vec::new(), columns: Vec::new(), cells: CellArena::default() }
    }

    fn get_pattern(
        &mut self,
        readers: &mut StreamReaders<'_>,
        pattern: usize,
        rows: usize,
        wanted: &SlotSelection,
    ) -> Result<PatternColumns, DecodeError> {
        let slots = self.patterns[pattern].slots;
        let is_none_wanted = *wanted == SlotSelection::These(Vec::new());
        if rows < COLUMN_ROWS_MIN {
            let variables = slots as usize * rows;
            if is_none_wanted {
                skip_texts(readers, variables)?;
                return Ok(PatternColumns { columns: Vec::new(), is_whole: false });
            }
            let first = self.cells.next();
            (0..variables).try_for_each(|_| self.cells.push_text(&Affixes::default(), readers))?;
            // Without rows there are no cells, and none is ever accessed.
            let columns = (0..slots).take(variables).map(|slot| Some(CellColumn::every(first + slot, slots))).collect();
            return Ok(PatternColumns { columns, is_whole: true });
        }
        let start = readers.clone();
        let columns = self.get_columns(readers, slots, rows, wanted)?;
        if (0..slots).zip(&columns).all(|(slot, column)| column.is_some() || !wanted.contains(slot)) {
            let is_whole = !is_none_wanted && columns.iter().all(Option::is_some);
            return Ok(PatternColumns { columns, is_whole });
        }
        // A requested column refers to one that was skipped, so decode them all.
        *readers = start;
        Ok(PatternColumns { columns: self.get_columns(readers, slots, rows, &SlotSelection::All)?, is_whole: true })
    }

    fn get_columns(
        &mut self,
        readers: &mut StreamReaders<'_>,
        slots: u32,
        rows: usize,
        wanted: &SlotSelection,
    ) -> Result<Vec<Option<CellColumn>>, DecodeError> {
        let mut columns = Vec::new();
        for slot in 0..slots {
            let column = get_column(readers, rows, &columns, wanted.contains(slot).then_some(&mut self.cells))?;
            columns.push(column);
        }
        Ok(columns)
    }

    /// How many rows the chunk has.
    #[must_use]
    pub fn len(&self) -> usize {
        self.pattern_ids.len()
    }

    /// Whether the chunk has no rows.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.pattern_ids.is_empty()
    }

    /// The pattern of a row.
    ///
    /// # Panics
    /// If the row does not exist.
    #[must_use]
    pub fn pattern(&self, row: usize) -> &Pattern {
        &self.patterns[self.pattern_ids[row] as usize]
    }

    /// Per row: the number of its pattern.
    #[must_use]
    pub fn pattern_ids(&self) -> &[u32] {
        &self.pattern_ids
    }

    /// The variable in a slot of a row; `None` if it does not exist or was not requested.
    #[must_use]
    pub fn variable_of(&self, row: usize, slot: u32) -> Option<&[u8]> {
        let of_pattern = &self.columns[*self.pattern_ids.get(row)? as usize];
        let column = of_pattern.columns.get(slot as usize)?.as_ref()?;
        Some(self.cells.get(column.cell(self.indexes[row] as usize)))
    }

    /// The variables of a row in slot order; `None` if the row does not exist or was not requested.
    pub fn variables(&self, row: usize) -> Option<impl Iterator<Item = &[u8]>> {
        let of_pattern = &self.columns[*self.pattern_ids.get(row)? as usize];
        let index = self.indexes[row] as usize;
        of_pattern.is_whole.then(|| of_pattern.columns.iter().flatten().map(move |column| self.cells.get(column.cell(index))))
    }

    /// Appends the exact body of a row to `out`. Returns `false` if the row does not exist, was not requested, or exceeds the size limit.
    #[must_use]
    pub fn append(&self, row: usize, out: &mut Vec<u8>) -> bool {
        let Some(variables) = self.variables(row) else { return false };
        // Slots share cells, so a small input could expand to an unbounded body.
        let bytes = variables.fold(0_usize, |bytes, variable| bytes.saturating_add(variable.len()));
        let variables = self.variables(row).filter(|_| bytes <= ROWS_BYTES_MAX);
        variables.is_some_and(|variables| join(&self.pattern(row).bytes, variables, out).is_ok())
    }

    /// Moves patterns and variables of all rows into `rows`.
    pub(super) fn into_rows(self, rows: &mut Rows) -> Result<(), DecodeError> {
        let corrupt = |what| DecodeError::Corrupt { block: BLOCK, what };
        for row in 0..self.len() {
            rows.variable_starts.push(rows.variable_ends.len() as u32);
            for variable in self.variables(row).ok_or_else(|| corrupt("a row was not decoded"))? {
                // Rows and slots share cells, so the expanded variables can be larger than the arena.
                if rows.variable_bytes.len() + variable.len() > ROWS_BYTES_MAX || rows.variable_ends.len() >= ROWS_BYTES_MAX {
                    return Err(corrupt("too many variables for a block of rows"));
                }
                rows.variable_bytes.extend_from_slice(variable);
                rows.variable_ends.push(rows.variable_bytes.len() as u32);
            }
        }
        rows.pattern_ids = self.pattern_ids;
        rows.patterns = self.patterns;
        Ok(())
    }
}
