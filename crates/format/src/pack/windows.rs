//! Searches the *windows* of lines: the parts in which their skeleton's pattern allows a match. Only the
//! columns within windows are decoded.

use super::aligner::Aligner;
use super::bodies::{ChunkBodies, ColumnValues, FieldColumn};
use super::layout::{VALUE_MARKER, ValuePlace};
use crate::rows::ROWS_BYTES_MAX;
use crate::wire::DecodeError;
use rustc_hash::FxHashMap;
use siltstone_core::bitmap::Block;
use siltstone_core::pattern::{ESCAPE_BYTE, SLOT_BYTE, slot_count};
use std::collections::hash_map::Entry;
use std::ops::Range;

/// The longest pattern that is aligned. Its elements take many times its size in memory.
const PATTERN_BYTES_MAX: usize = 64 << 10;

/// The total size of the patterns of a chunk's windows, whose parts are as large as elements.
const WINDOWS_BYTES_MAX: usize = 64 << 10;

/// A value that replaces a marker.
pub(super) type MarkedField<'a> = (FieldColumn<'a>, ValuePlace);

/// A search for a sequence of units.
pub(super) trait WindowSearch {
    /// Whether matches within one value or one skeleton are found by other means.
    const ONLY_CROSSING: bool;

    /// Passes the elements of a skeleton's pattern to `aligner`, and returns the text that their ranges refer
    /// to. Returns `None` if the lines of this pattern must be assembled.
    fn align<'p>(
        &'p mut self,
        pattern: &'p [u8],
        fields: &[MarkedField<'_>],
        aligner: &mut Aligner,
    ) -> Result<Option<&'p [u8]>, DecodeError>;

    /// Whether the text of a window has a match.
    fn is_in(&mut self, text: &[u8]) -> bool;
}

/// The source of a part of a window.
enum WindowPart<'a> {
    Literal(Range<usize>),
    Variable(ColumnValues<'a>, usize),
    Value(ColumnValues<'a>),
}

struct Window<'a> {
    pattern: Vec<u8>,
    parts: Vec<WindowPart<'a>>,
    /// If the text depends on one value alone: its column, and the result for each of its codes.
    known: Option<(ColumnValues<'a>, Vec<Option<bool>>)>,
}

impl<'a> Window<'a> {
    fn new(bodies: &'a ChunkBodies, (pattern, first_slot, columns): &WindowKey) -> Result<Self, DecodeError> {
        let (mut parts, mut copied) = (Vec::new(), 0);
        let (mut slot, mut values) = (*first_slot, columns.iter());
        for at in memchr::memchr2_iter(SLOT_BYTE, VALUE_MARKER, pattern) {
            let part = if pattern[at] == SLOT_BYTE {
                slot += 1;
                WindowPart::Variable(bodies.skeletons()?, slot - 1)
            } else if let Some(column) = values.next() {
                WindowPart::Value(bodies.decode(Some(*column))?)
            } else {
                continue;
            };
            parts.extend([WindowPart::Literal(copied..at), part]);
            copied = at + 1;
        }
        let known = match parts[..] {
            [_, WindowPart::Value(values)] => Some((values, vec![None; values.distinct()])),
            _ => None,
        };
        parts.push(WindowPart::Literal(copied..pattern.len()));
        Ok(Self { pattern: pattern.clone(), parts, known })
    }

    #[inline]
    fn has_match(&mut self, row: usize, search: &mut impl WindowSearch, text: &mut Vec<u8>) -> bool {
        let mut compare = || {
            text.clear();
            for part in &self.parts {
                match part {
                    // In a damaged chunk, parts that share a value can expand without bound.
                    _ if text.len() > ROWS_BYTES_MAX => break,
                    WindowPart::Literal(range) => text.extend_from_slice(&self.pattern[range.clone()]),
                    WindowPart::Variable(skeletons, slot) => skeletons.append_variable(row, *slot, text),
                    WindowPart::Value(values) => values.append(row, text),
                }
            }
            search.is_in(text)
        };
        match self.known.as_mut().and_then(|(values, known)| known.get_mut(values.code(row)?)) {
            Some(known) => *known.get_or_insert_with(compare),
            None => compare(),
        }
    }
}

/// A part of a skeleton's pattern, the number of its first slot, and the columns of its markers.
type WindowKey = (Vec<u8>, usize, Vec<u16>);

/// The windows of a chunk. Many skeletons have the same ones.
struct ChunkWindows<'a> {
    bodies: &'a ChunkBodies,
    aligner: Aligner,
    /// The marked fields of the current row.
    fields: Vec<MarkedField<'a>>,
    indexes: FxHashMap<WindowKey, usize>,
    windows: Vec<Window<'a>>,
    pattern_bytes: usize,
    /// Whether any pattern may have an escape.
    has_escapes: bool,
}

impl ChunkWindows<'_> {
    /// Returns the indexes of a row's windows, or `None` if its line must be assembled.
    #[inline(never)]
    fn of_row<S: WindowSearch>(
        &mut self,
        search: &mut S,
        row: usize,
        pattern: &[u8],
    ) -> Result<Option<Vec<usize>>, DecodeError> {
        let fields = &mut self.fields;
        fields.clear();
        fields.extend(self.bodies.marked_fields(row));
        if S::ONLY_CROSSING && fields.is_empty() {
            return Ok(Some(Vec::new()));
        }
        if pattern.len() > PATTERN_BYTES_MAX || (self.has_escapes && pattern.contains(&ESCAPE_BYTE)) {
            return Ok(None);
        }
        self.aligner.clear();
        let Some(pattern) = search.align(pattern, fields, &mut self.aligner)? else { return Ok(None) };
        let markers = |text: &[u8]| memchr::memchr_iter(VALUE_MARKER, text).count();
        let (mut indexes, mut counted, mut first_field, mut slots) = (Vec::new(), 0, 0, 0);
        for (range, has_several) in self.aligner.windows().into_iter().rev() {
            let before = &pattern[std::mem::replace(&mut counted, range.start)..range.start];
            (first_field, slots) = (first_field + markers(before), slots + slot_count(before));
            let own = &pattern[range];
            let columns = fields.iter().skip(first_field).take(markers(own));
            let columns = Vec::from_iter(columns.map(|(column, _)| column.number()));
            if S::ONLY_CROSSING && (columns.is_empty() || !has_several) {
                continue;
            }
            let first_slot = if own.contains(&SLOT_BYTE) { slots } else { 0 };
            indexes.push(match self.indexes.entry((own.to_vec(), first_slot, columns)) {
                Entry::Occupied(known) => *known.get(),
                Entry::Vacant(_) if self.pattern_bytes + own.len() > WINDOWS_BYTES_MAX => return Ok(None),
                Entry::Vacant(place) => {
                    self.pattern_bytes += own.len();
                    self.windows.push(Window::new(self.bodies, place.key())?);
                    *place.insert(self.windows.len() - 1)
                }
            });
        }
        Ok(Some(indexes))
    }
}

/// The result of a search in some rows. The other rows have no match.
#[derive(Clone, Copy, Default, Debug)]
pub struct RowMatches {
    /// The rows that have a match.
    pub found: Block,
    /// The rows whose lines must be assembled and searched.
    pub undecided: Block,
}

impl ChunkBodies {
    /// Searches some rows for a sequence of 1 to [`UNITS_MAX`](super::aligner::UNITS_MAX) units.
    pub(super) fn search_windows(
        &self,
        search: &mut impl WindowSearch,
        units: usize,
        wanted: &Block,
    ) -> Result<RowMatches, DecodeError> {
        let patterns = self.skeleton_patterns()?;
        let aligner = Aligner::new(units);
        let has_escapes = memchr::memchr(ESCAPE_BYTE, &self.patterns(None)?.bytes).is_some();
        let (fields, indexes, windows) = Default::default();
        let mut all =
            ChunkWindows { bodies: self, aligner, fields, indexes, windows, pattern_bytes: 0, has_escapes };
        // A pattern nearly always has one layout.
        let mut of_patterns = vec![(None, None); patterns.count()];
        let (mut matches, mut text) = (RowMatches::default(), Vec::new());
        for offset in wanted.iter().take_while(|row| usize::from(*row) < self.len()) {
            let row = usize::from(offset);
            let (id, layout) = (patterns.id(row), self.layout_ids()[row]);
            let (of_layout, indexes) = &mut of_patterns[usize::from(id)];
            if of_layout.replace(layout) != Some(layout) {
                *indexes = all.of_row(search, row, patterns.get(id))?;
            }
            let Some(indexes) = indexes else {
                matches.undecided.insert(offset);
                continue;
            };
            if indexes.iter().any(|index| all.windows[*index].has_match(row, search, &mut text)) {
                matches.found.insert(offset);
            }
        }
        Ok(matches)
    }
}
