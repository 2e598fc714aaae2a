//! The places that a substring can have in patterns, which show the few variables and values to compare.

use super::layout::{VALUE_MARKER, ValuePlace};
use crate::wire::DecodeError;
use memchr::memmem::Finder;
use siltstone_core::pattern::{ESCAPE_BYTE, SLOT_BYTE, is_run, slot_count};

/// Placing a substring takes quadratic time, so a longer one is searched in assembled lines.
const PLACED_BYTES_MAX: usize = 256;

/// A substring to search for.
pub struct Substring {
    finder: Finder<'static>,
    ignores_case: bool,
    /// The pattern of every text that contains it has one of these. Empty if patterns cannot decide.
    pub(super) shapes: Vec<SubstringShape>,
    /// Its bytes, and those that stand for any text in a pattern.
    has_byte: [bool; 256],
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
    is_start: bool,
    is_end: bool,
}

impl Substring {
    /// Prepares a search. `ignores_case` is as in [`fold_case`].
    #[must_use]
    pub fn new(text: &[u8], ignores_case: bool) -> Self {
        let mut folded = Vec::new();
        let text = if ignores_case { fold_case(text, &mut folded) } else { text };
        let mut shapes = Vec::new();
        if text.len() <= PLACED_BYTES_MAX && !text.iter().copied().any(is_reserved) {
            for ends in [[false, false], [true, false], [false, true], [true, true]] {
                shapes.push(SubstringShape::new(text, ends));
            }
            shapes.sort_by(|left, right| left.finder.needle().cmp(right.finder.needle()));
            shapes.dedup_by(|left, right| left.finder.needle() == right.finder.needle());
        }
        let mut has_byte = std::array::from_fn(|byte| is_reserved(byte as u8));
        text.iter().for_each(|byte| has_byte[usize::from(*byte)] = true);
        Self { finder: Finder::new(text).into_owned(), ignores_case, shapes, has_byte }
    }

    /// Whether a search must assemble the lines.
    pub(super) const fn needs_lines(&self) -> bool {
        self.shapes.is_empty()
    }

    /// Returns a text in the form in which it is compared.
    pub(super) fn fold<'t>(&self, text: &'t [u8], buffer: &'t mut Vec<u8>) -> &'t [u8] {
        if self.ignores_case { fold_case(text, buffer) } else { text }
    }

    pub(super) fn is_in(&self, text: &[u8], buffer: &mut Vec<u8>) -> bool {
        self.finder.find(self.fold(text, buffer)).is_some()
    }

    /// Whether it has no separator, so that a match is within one value or one skeleton.
    pub(super) fn is_one_run(&self) -> bool {
        self.finder.needle().iter().copied().all(is_run)
    }

    /// Whether a value in a place can contain it.
    pub(super) fn fits_in(&self, place: ValuePlace) -> bool {
        value_length(self.finder.needle(), place) == self.finder.needle().len()
    }

    /// Whether it can be within a text that has one of some concatenated patterns.
    pub(super) fn fits_in_patterns<'p>(
        &self,
        variable_bytes_max: usize,
        patterns: impl Fn() -> Result<&'p [u8], DecodeError>,
    ) -> Result<bool, DecodeError> {
        let fits = |shape: &&SubstringShape| {
            shape.runs.iter().all(|run| run.finder.needle().len() <= variable_bytes_max)
        };
        let mut shapes = self.shapes.iter().filter(fits).peekable();
        let mut buffer = Vec::new();
        let patterns = if shapes.peek().is_some() { self.fold(patterns()?, &mut buffer) } else { &[] };
        Ok(shapes.any(|shape| shape.finder.find(patterns).is_some()))
    }

    /// Returns the numbers of the markers in a skeleton's folded pattern where a match may be partly in the
    /// value and partly outside it.
    pub(super) fn crossed_markers(
        &self,
        pattern: &[u8],
        places: impl Iterator<Item = ValuePlace>,
    ) -> Vec<usize> {
        let text = self.finder.needle();
        let has = |byte: Option<&u8>| byte.is_some_and(|byte| self.has_byte[usize::from(*byte)]);
        let is_crossed = |(place, at): (ValuePlace, usize)| {
            let (before, after) = (&pattern[..at], &pattern[at + 1..]);
            let has_end = |start: usize| {
                (start + 1..=start + value_length(&text[start..], place))
                    .any(|end| end - start < text.len() && may_continue(after.iter(), text[end..].iter()))
            };
            let is_start = |start: &usize| may_continue(before.iter().rev(), text[..*start].iter().rev());
            (has(after.first()) && has_end(0))
                || (has(before.last()) && (1..text.len()).filter(is_start).any(has_end))
        };
        let markers = places.zip(memchr::memchr_iter(VALUE_MARKER, pattern)).enumerate();
        markers.filter(|(_, at)| is_crossed(*at)).map(|(number, _)| number).collect()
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
                runs.push(VariableRun { finder: Finder::new(piece).into_owned(), is_start, is_end });
            } else {
                pattern.extend_from_slice(piece);
            }
        }
        Self { finder: Finder::new(&pattern).into_owned(), runs }
    }

    /// Returns the number of its first slot for each occurrence in a pattern without escapes.
    pub(super) fn first_slots<'a>(&'a self, pattern: &'a [u8]) -> impl Iterator<Item = usize> + 'a {
        let (mut from, mut counted, mut slots) = (0, 0, 0);
        std::iter::from_fn(move || {
            let at = from + self.finder.find(pattern.get(from..)?)?;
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

/// Returns the length of the longest prefix that a value in a column can contain.
fn value_length(text: &[u8], place: ValuePlace) -> usize {
    let is_excluded = |byte: &u8| match place {
        ValuePlace::Compound | ValuePlace::JsonBare => {
            !is_run(*byte) && !matches!(byte, b'-' | b':' | b'.' | b',')
        }
        _ => *byte < b' ' || (matches!(byte, b'"' | b'\\') && !place.has_quotes()),
    };
    text.iter().position(is_excluded).unwrap_or(text.len())
}

/// Whether a pattern continues with a text, up to its next slot or marker.
fn may_continue<'a>(mut pattern: impl Iterator<Item = &'a u8>, text: impl Iterator<Item = &'a u8>) -> bool {
    for byte in text {
        match pattern.next() {
            Some(other) if other == byte => {}
            other => return other.copied().is_some_and(is_reserved),
        }
    }
    true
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
