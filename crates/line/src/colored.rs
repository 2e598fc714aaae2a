//! Removes color codes before a query reads the fields of a line: `ESC[36mstatusESC[0m=200`.
//!
//! The index must have the words of every field name. So this removes only codes that the analyzer skips,
//! and keeps those within a word, where the analyzer splits it.

use crate::json::is_run;
use crate::plain::ESCAPE;
use std::borrow::Cow;
use std::ops::Range;

/// Whether color codes may affect the fields of a line, or of the lines of a pattern.
#[must_use]
pub fn may_have_colored_fields(text: &[u8]) -> bool {
    memchr::memchr(ESCAPE, text).is_some() && memchr::memchr2(b'=', b'"', text).is_some()
}

pub(crate) fn uncolored(line: &[u8]) -> Cow<'_, [u8]> {
    let mut plain = Vec::new();
    let mut copied = 0;
    for codes in removed_ranges(line) {
        plain.extend_from_slice(&line[copied..codes.start]);
        copied = codes.end;
    }
    if copied == 0 {
        return line.into();
    }
    plain.extend_from_slice(&line[copied..]);
    plain.into()
}

/// Converts a range of the [`uncolored`] line to a range of the line.
pub(crate) fn range_in_line(line: &[u8], range: Range<usize>) -> Range<usize> {
    removed_ranges(line).fold(range, |Range { start, end }, codes| match codes.start {
        at if at <= start => start + codes.len()..end + codes.len(),
        at if at < end => start..end + codes.len(),
        _ => start..end,
    })
}

fn removed_ranges(line: &[u8]) -> impl Iterator<Item = Range<usize>> {
    let mut end = 0;
    memchr::memchr_iter(ESCAPE, line).filter_map(move |start| {
        if start < end {
            return None;
        }
        end = std::iter::successors(code_end(line, start), |at| code_end(line, *at)).last()?;
        let neighbors = [line[..start].last(), line.get(end)];
        (!neighbors.into_iter().all(|byte| byte.copied().is_some_and(is_run))).then_some(start..end)
    })
}

/// Returns the end of a code such as `ESC[1;31m` or `ESC[m`. Source: ECMA-48, "Select Graphic Rendition".
fn code_end(line: &[u8], at: usize) -> Option<usize> {
    let rest = line[at..].strip_prefix(&[ESCAPE, b'['])?;
    let length = rest.iter().position(|byte| !matches!(byte, b'0'..=b'9' | b';'))?;
    let has_gap = length > 0 && rest[..length].split(|byte| *byte == b';').any(<[u8]>::is_empty);
    (rest[length] == b'm' && !has_gap).then_some(at + length + 3)
}
