//! Splits bodies directly into the columns of a block of rows.

use super::split::split_range;
use crate::bytes::append_range;
use std::ops::Range;

/// The columns that a body is appended to.
pub struct SplitColumns<'a> {
    /// Patterns, back to back.
    pub patterns: &'a mut Vec<u8>,
    /// Variables, back to back.
    pub variables: &'a mut Vec<u8>,
    /// The end of each variable.
    pub ends: &'a mut Vec<u32>,
}

impl SplitColumns<'_> {
    /// Appends the pattern and the variables of a part of a text.
    #[inline]
    pub fn push(&mut self, text: &[u8], body: Range<usize>) {
        #[cfg(target_arch = "x86_64")]
        let body = body.start + super::kernel::push_start(&text[body.clone()], self)..body.end;
        if !body.is_empty() {
            self.push_portably(text, body);
        }
    }

    pub(super) fn push_portably(&mut self, text: &[u8], body: Range<usize>) {
        split_range(text, body, self.patterns, |variable| {
            append_range(text, variable, self.variables);
            self.ends.push(self.variables.len() as u32);
        });
    }
}
