//! Finds *compounds*: times, dates, addresses and ids, which are one long variable or several. In a column of
//! their own, they are deduplicated and encoded by type across all patterns.

use siltstone_core::bytes::DIGITS;
use siltstone_core::pattern::{RUN_BYTES, is_run};
use std::ops::Range;

/// Two variables are usually a decimal number.
const PARTS_MIN: usize = 3;

const ID_BYTES_MIN: usize = 16;

/// A compound in a line.
pub(super) struct Compound {
    pub(super) range: Range<usize>,
    /// Identifies its type: an id's length, or the last separators and a time's precision.
    pub(super) kind: u64,
}

/// Returns the first compound in a part of a line that does not start within a variable.
pub(super) fn next_compound(line: &[u8], Range { start: mut at, end }: Range<usize>) -> Option<Compound> {
    let text = &line[..end];
    let run_at = |at: usize| &line[at..RUN_BYTES.skip(line, at..end)];
    loop {
        let digit = DIGITS.find(line, at..end)?;
        let start = digit - text[at..digit].iter().rev().take_while(|byte| is_run(**byte)).count();
        at = digit + run_at(digit).len();
        let (mut separators, mut parts, mut last) = (0_u64, 1, at - start);
        while let Some(separator @ (b'-' | b':' | b'.' | b',')) = text.get(at).copied() {
            let run = run_at(at + 1);
            let is_of_uuid = || separator == b'-' && run.len() == 4 && run.iter().all(u8::is_ascii_hexdigit);
            if DIGITS.find(line, at + 1..at + 1 + run.len()).is_none() && !is_of_uuid() {
                break;
            }
            separators = separators << 8 | u64::from(separator);
            parts += 1;
            at += 1 + run.len();
            last = run.len();
        }
        let kind = match separators.to_be_bytes() {
            [.., b':', b':', b'.' | b','] => {
                separators << 8 | (last - usize::from(text[at - 1] == b'Z')).div_ceil(3).min(3) as u64
            }
            _ if parts >= PARTS_MIN => separators << 8,
            _ if parts == 1 && last >= ID_BYTES_MIN => last.min(u8::MAX.into()) as u64,
            _ => continue,
        };
        return Some(Compound { range: start..at, kind });
    }
}
