//! Splits bodies directly into the columns of a block of rows.

use super::split::{Split, split_range};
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
    pub fn push(&mut self, text: &[u8], body: Range<usize>, scratch: &mut Split) {
        #[cfg(target_arch = "x86_64")]
        let body = body.start + super::kernel::push_start(&text[body.clone()], self)..body.end;
        if !body.is_empty() {
            self.push_portably(text, body, scratch);
        }
    }

    pub(super) fn push_portably(&mut self, text: &[u8], body: Range<usize>, scratch: &mut Split) {
        split_range(text, body, scratch);
        self.patterns.extend_from_slice(scratch.pattern());
        self.ends.extend(scratch.ranges().map(|variable| {
            append_range(text, variable, self.variables);
            self.variables.len() as u32
        }));
    }
}
