//! Splits bodies into patterns and variables, and appends them to rows.

use super::Rows;
use super::intern::PatternIntern;
use siltstone_core::bytes::append_range;
use siltstone_core::pattern::{PatternHash, Split, split_range};
use std::ops::Range;

/// Fills the body columns of one block of rows at a time, reusing its buffers.
#[derive(Default)]
pub(crate) struct BodySplitter {
    split: Split,
    patterns: PatternIntern,
}

impl BodySplitter {
    /// Removes all bodies from `rows`, and forgets their patterns.
    pub(crate) fn restart(&mut self, rows: &mut Rows) {
        self.patterns.clear();
        rows.patterns.clear();
        rows.variable_bytes.clear();
        [&mut rows.pattern_ids, &mut rows.variable_starts, &mut rows.variable_ends]
            .into_iter()
            .for_each(Vec::clear);
    }

    /// Appends a part of a text as a body, and returns the bytes that it adds to [`Rows::block_bytes`].
    pub(crate) fn push(&mut self, rows: &mut Rows, text: &[u8], body: Range<usize>) -> usize {
        split_range(text, body, &mut self.split);
        let (pattern, known, bytes) = (self.split.pattern(), rows.patterns.len(), rows.variable_bytes.len());
        let last =
            rows.pattern_ids.last().copied().filter(|last| *rows.patterns[*last as usize].bytes == *pattern);
        let number = last.unwrap_or_else(|| {
            let hash = PatternHash::of(pattern);
            self.patterns.number(&mut rows.patterns, hash, pattern, self.split.slots() as u32)
        });
        rows.pattern_ids.push(number);
        rows.variable_starts.push(rows.variable_ends.len() as u32);
        rows.variable_ends.extend(self.split.ranges().map(|variable| {
            append_range(text, variable, &mut rows.variable_bytes);
            rows.variable_bytes.len() as u32
        }));
        rows.variable_bytes.len() - bytes + if rows.patterns.len() > known { pattern.len() } else { 0 }
    }
}
