//! Splits bodies into patterns and variables, and appends them to rows.

use super::intern::PatternIntern;
use super::{Pattern, Rows};
use bytes::Bytes;
use siltstone_core::pattern::{PatternHash, SplitColumns};
use std::ops::Range;

/// A pattern's hash, its range of a buffer, and its number of slots.
type BufferedPattern = (PatternHash, Range<usize>, u32);

/// Fills the body columns of one block of rows at a time.
#[derive(Default)]
pub(crate) struct BodySplitter {
    numbers: PatternIntern,
    patterns: Vec<BufferedPattern>,
    pub(crate) pattern_bytes: Vec<u8>,
}

impl BodySplitter {
    /// Removes all bodies from `rows`, and forgets their patterns.
    pub(crate) fn restart(&mut self, rows: &mut Rows) {
        self.numbers.clear();
        self.patterns.clear();
        self.pattern_bytes.clear();
        rows.patterns.clear();
        rows.variable_bytes.clear();
        [&mut rows.pattern_ids, &mut rows.variable_starts, &mut rows.variable_ends]
            .into_iter()
            .for_each(Vec::clear);
    }

    /// Appends a part of a text as a body, and returns the bytes that it adds to [`Rows::block_bytes`].
    pub(crate) fn push(&mut self, rows: &mut Rows, text: &[u8], body: Range<usize>) -> usize {
        let (start, bytes, first) =
            (self.pattern_bytes.len(), rows.variable_bytes.len(), rows.variable_ends.len());
        let (variables, ends) = (&mut rows.variable_bytes, &mut rows.variable_ends);
        SplitColumns { patterns: &mut self.pattern_bytes, variables, ends }.push(text, body);
        let (range, mut hash) = (start..self.pattern_bytes.len(), PatternHash::default());
        let pattern = &self.pattern_bytes[range.clone()];
        let is_same = |number: usize| self.pattern_bytes[self.patterns[number].1.clone()] == *pattern;
        let last = rows.pattern_ids.last().map(|last| *last as usize).filter(|last| is_same(*last));
        let number = last.unwrap_or_else(|| {
            hash = PatternHash::of(pattern);
            self.numbers.number(hash, is_same)
        });
        if number == self.patterns.len() {
            self.patterns.push((hash, range, (rows.variable_ends.len() - first) as u32));
        } else {
            self.pattern_bytes.truncate(start);
        }
        rows.pattern_ids.push(number as u32);
        rows.variable_starts.push(first as u32);
        rows.variable_bytes.len() - bytes + self.pattern_bytes.len() - start
    }

    /// Completes the rows with their patterns. Further bodies need a [`restart`](Self::restart).
    pub(crate) fn finish(&mut self, rows: &mut Rows) {
        rows.patterns = patterns_in(std::mem::take(&mut self.pattern_bytes), self.patterns.drain(..));
    }
}

/// Frees the spare capacity of a column if it is large, because rows stay in memory.
pub(super) fn trim<T>(column: &mut Vec<T>) {
    if column.capacity() > column.len() + column.len() / 2 {
        column.shrink_to_fit();
    }
}

/// Returns patterns that share a buffer.
pub(crate) fn patterns_in(
    mut buffer: Vec<u8>,
    patterns: impl IntoIterator<Item = BufferedPattern>,
) -> Vec<Pattern> {
    trim(&mut buffer);
    let buffer = Bytes::from(buffer);
    let pattern = |(hash, range, slots)| Pattern { hash, bytes: buffer.slice(range), slots };
    patterns.into_iter().map(pattern).collect()
}
