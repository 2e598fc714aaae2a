//! The places that a substring can have in patterns, which show the few variables and values to compare.

use super::aligner::{Aligner, UNITS_MAX, UnitCount};
use super::layout::{VALUE_MARKER, ValuePlace};
use super::windows::{MarkedField, WindowSearch};
use crate::wire::DecodeError;
use memchr::memmem::Finder;
use siltstone_core::pattern::{ESCAPE_BYTE, SLOT_BYTE, is_run, slot_count};
use std::cell::RefCell;

/// A substring to search for.
pub struct Substring {
    /// Its first [`UNITS_MAX`] bytes, which are searched in columns.
    finder: Finder<'static>,
    /// All bytes if it has more. They are searched in the lines that have the first.
    whole: Option<Finder<'static>>,
    ignores_case: bool,
    /// The pattern of every text that contains it has one of these. Empty if patterns cannot decide.
    pub(super) shapes: Vec<SubstringShape>,
    /// The positions that each byte of a pattern may have.
    of_bytes: [u64; 256],
    /// The same for a value in each place.
    of_places: [u64; ValuePlace::ALL.len()],
    /// The name of the column that had the latest match. In the next chunk, it usually has all matches.
    pub(super) likely_column: RefCell<Option<Vec<u8>>>,
}

/// A substring with some of its runs replaced by slots.
pub(super) struct SubstringShape {
    finder: Finder<'static>,
    /// One for each slot.
    pub(super) runs: Vec<VariableRun>,
}

/// The text that a variable must have.
pub(super) struct VariableRun {
    pub(super) finder: Finder<'static>,
    letters: u32,
    is_start: bool,
    is_end: bool,
}

/// Bounds on the length and the letters of a column's variables. The default excludes all variables.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct VariableBounds {
    pub(super) bytes_max: usize,
    /// As in [`letters_of`].
    pub(super) letters: u32,
}

/// Returns a bit for each ASCII letter of a text, in any case.
pub(super) fn letters_of(text: &[u8]) -> u32 {
    text.iter().fold(0, |letters, byte| letters | u32::from(byte.is_ascii_alphabetic()) << (byte & 31))
}

impl Substring {
    /// Prepares a search. `ignores_case` is as in [`fold_case`].
    #[must_use]
    pub fn new(text: &[u8], ignores_case: bool) -> Self {
        let mut folded = Vec::new();
        let text = if ignores_case { fold_case(text, &mut folded) } else { text };
        let whole = (text.len() > UNITS_MAX).then(|| Finder::new(text).into_owned());
        let text = &text[..text.len().min(UNITS_MAX)];
        let mut shapes = Vec::new();
        if !text.iter().copied().any(is_reserved) {
            for ends in [[false, false], [true, false], [false, true], [true, true]] {
                shapes.push(SubstringShape::new(text, ends));
            }
            shapes.sort_by(|left, right| left.finder.needle().cmp(right.finder.needle()));
            shapes.dedup_by(|left, right| left.finder.needle() == right.finder.needle());
        }
        let units = |accepts: &dyn Fn(usize) -> bool| {
            (0..text.len()).rfold(0, |units, at| units << 1 | u64::from(accepts(at)))
        };
        let mut of_bytes = [0; 256];
        (0..).zip(text).for_each(|(at, byte)| of_bytes[usize::from(*byte)] |= 1 << at);
        of_bytes[usize::from(SLOT_BYTE)] = units(&|at| is_run(text[at]));
        let of_places = ValuePlace::ALL.map(|place| units(&|at| may_have(place, text, at)));
        let finder = Finder::new(text).into_owned();
        Self { finder, whole, ignores_case, shapes, of_bytes, of_places, likely_column: RefCell::default() }
    }

    pub(super) fn len(&self) -> usize {
        self.finder.needle().len()
    }

    /// Whether a search must assemble the lines.
    pub(super) const fn needs_lines(&self) -> bool {
        self.shapes.is_empty()
    }

    /// Returns a text in the form in which it is compared.
    pub(super) fn fold<'t>(&self, text: &'t [u8], buffer: &'t mut Vec<u8>) -> &'t [u8] {
        if self.ignores_case { fold_case(text, buffer) } else { text }
    }

    /// Whether columns show only that a line has its first bytes.
    pub(super) const fn is_long(&self) -> bool {
        self.whole.is_some()
    }

    pub(super) fn is_in_line(&self, line: &[u8], buffer: &mut Vec<u8>) -> bool {
        self.whole.as_ref().unwrap_or(&self.finder).find(self.fold(line, buffer)).is_some()
    }

    /// Whether a text has its first bytes.
    pub(super) fn is_in(&self, text: &[u8], buffer: &mut Vec<u8>) -> bool {
        self.finder.find(self.fold(text, buffer)).is_some()
    }

    /// Whether it has no separator, so that a match is within one value or one skeleton.
    pub(super) fn is_one_run(&self) -> bool {
        self.finder.needle().iter().copied().all(is_run)
    }

    /// Whether a value in a place can contain it.
    pub(super) fn fits_in(&self, place: ValuePlace) -> bool {
        (0..self.len()).all(|at| may_have(place, self.finder.needle(), at))
    }

    /// Whether it can be within a text that has one of some concatenated patterns.
    pub(super) fn fits_in_patterns<'p>(
        &self,
        bounds: VariableBounds,
        patterns: impl Fn() -> Result<&'p [u8], DecodeError>,
    ) -> Result<bool, DecodeError> {
        let fits = |shape: &&SubstringShape| {
            shape.runs.iter().all(|run| {
                run.finder.needle().len() <= bounds.bytes_max && run.letters & !bounds.letters == 0
            })
        };
        let mut shapes = self.shapes.iter().filter(fits).peekable();
        let mut buffer = Vec::new();
        let patterns = if shapes.peek().is_some() { self.fold(patterns()?, &mut buffer) } else { &[] };
        Ok(shapes.any(|shape| shape.finder.find(patterns).is_some()))
    }
}

/// A search for the matches that are partly in a value and partly outside it.
pub(super) struct CrossingSearch<'a> {
    pub(super) substring: &'a Substring,
    pub(super) folded: Vec<u8>,
}

impl WindowSearch for CrossingSearch<'_> {
    const ONLY_CROSSING: bool = true;

    fn align<'p>(
        &'p mut self,
        pattern: &'p [u8],
        fields: &[MarkedField<'_>],
        aligner: &mut Aligner,
    ) -> Result<Option<&'p [u8]>, DecodeError> {
        let Substring { of_bytes, of_places, .. } = self.substring;
        let pattern = self.substring.fold(pattern, &mut self.folded);
        let mut of_fields = fields.iter().map(|(_, place)| of_places[*place as usize]);
        // A crossing match has both a value and a byte next to it.
        let units = |at: usize| match pattern.get(at) {
            Some(&VALUE_MARKER) => u64::MAX,
            byte => byte.map_or(0, |byte| of_bytes[usize::from(*byte)]),
        };
        let may_cross =
            |(at, own): (usize, u64)| units(at.wrapping_sub(1)) << 1 & own | own << 1 & units(at + 1) != 0;
        if !memchr::memchr_iter(VALUE_MARKER, pattern).zip(of_fields.clone()).any(may_cross) {
            return Ok(Some(pattern));
        }
        for (at, byte) in pattern.iter().enumerate() {
            match *byte {
                VALUE_MARKER => {
                    aligner.push(at..at + 1, UnitCount::AtLeastOne, of_fields.next().unwrap_or(0))
                }
                SLOT_BYTE => aligner.push(at..at + 1, UnitCount::AtLeastOne, of_bytes[usize::from(*byte)]),
                _ => aligner.push(at..at + 1, UnitCount::One, of_bytes[usize::from(*byte)]),
            }
        }
        Ok(Some(pattern))
    }

    fn is_in(&mut self, text: &[u8]) -> bool {
        self.substring.is_in(text, &mut self.folded)
    }
}

impl SubstringShape {
    /// A run without a digit is in a variable only at an end, where the digit may be outside the substring.
    fn new(text: &[u8], [is_first_slot, is_last_slot]: [bool; 2]) -> Self {
        let (mut pattern, mut runs, mut end) = (Vec::new(), Vec::new(), 0);
        for piece in text.chunk_by(|left, right| is_run(*left) == is_run(*right)) {
            let is_start = end > 0;
            end += piece.len();
            let is_end = end < text.len();
            let is_open = (is_first_slot && !is_start) || (is_last_slot && !is_end);
            if piece.iter().any(u8::is_ascii_digit) || (is_open && is_run(piece[0])) {
                pattern.push(SLOT_BYTE);
                let (finder, letters) = (Finder::new(piece).into_owned(), letters_of(piece));
                runs.push(VariableRun { finder, letters, is_start, is_end });
            } else {
                pattern.extend_from_slice(piece);
            }
        }
        Self { finder: Finder::new(&pattern).into_owned(), runs }
    }

    /// Returns the position of its first occurrence from `start` on.
    pub(super) fn find(&self, patterns: &[u8], start: usize) -> Option<usize> {
        Some(start + self.finder.find(patterns.get(start..)?)?)
    }

    /// Returns the number of its first slot for each occurrence in a pattern without escapes.
    pub(super) fn first_slots<'a>(&'a self, pattern: &'a [u8]) -> impl Iterator<Item = usize> + 'a {
        let (mut from, mut counted, mut slots) = (0, 0, 0);
        std::iter::from_fn(move || {
            let at = self.find(pattern, from)?;
            slots += slot_count(&pattern[counted..at]);
            // Occurrences may overlap.
            (from, counted) = (at + 1, at);
            Some(slots)
        })
    }
}

impl VariableRun {
    pub(super) fn is_in(&self, variable: &[u8]) -> bool {
        let text = self.finder.needle();
        match (self.is_start, self.is_end) {
            (true, true) => variable == text,
            (true, false) => variable.starts_with(text),
            (false, true) => variable.ends_with(text),
            (false, false) => self.finder.find(variable).is_some(),
        }
    }
}

const fn is_reserved(byte: u8) -> bool {
    matches!(byte, ESCAPE_BYTE | SLOT_BYTE | VALUE_MARKER)
}

/// Whether a value in a column can have one byte of a text, if the text is a part of the value's line.
fn may_have(place: ValuePlace, text: &[u8], at: usize) -> bool {
    match (place, text[at]) {
        (ValuePlace::Compound | ValuePlace::JsonBare, byte) => {
            is_run(byte) || matches!(byte, b'-' | b':' | b'.' | b',')
        }
        (ValuePlace::JsonEscaped, b'"') => text[..at].last().is_none_or(|before| *before == b'\\'),
        (_, b'"' | b'\\') => place.has_quotes(),
        (_, byte) => byte >= b' ',
    }
}

/// Folds ASCII letters to lowercase, along with the two Unicode characters that fold to them: `ſ` and the
/// Kelvin sign.
pub fn fold_case<'o>(text: &[u8], out: &'o mut Vec<u8>) -> &'o [u8] {
    out.clear();
    let mut copied = 0;
    for at in memchr::memchr2_iter(0xc5, 0xe2, text) {
        let (letter, length) = match text[at..] {
            [0xc5, 0xbf, ..] => (b's', 2),
            [0xe2, 0x84, 0xaa, ..] => (b'k', 3),
            _ => continue,
        };
        out.extend_from_slice(&text[copied..at]);
        out.push(letter);
        copied = at + length;
    }
    out.extend_from_slice(&text[copied..]);
    out.make_ascii_lowercase();
    out
}
