//! Exact substring and regular expression search in the bodies of scanned rows.

use super::id_filter::is_in_variables;
use crate::needle::{NeedleFinder, NeedlePart, NeedleParts, has_special};
use siltstone_core::bitmap::Block;
use siltstone_format::Rows;
use siltstone_query::{LineRegex, Needle};

/// Returns the rows of `among` whose body contains the needle. Each pattern is checked once, and bodies are
/// reconstructed only if variables may contain part of the needle.
pub(super) fn matching(rows: &Rows, needle: &Needle, among: &Block) -> Block {
    let (mut finder, is_readable) = (NeedleFinder::new(needle), !has_special(needle));
    let has_part = |part: &NeedlePart| is_in_variables(rows, part.text.as_bytes());
    let parts = (is_readable && (needle.text.is_ascii() || rows.variable_bytes.is_ascii()))
        .then(|| NeedleParts::of(needle));
    let (may_vary, required) = match &parts {
        None => (true, None),
        Some(NeedleParts::All(parts)) => {
            (parts.iter().all(has_part), parts.iter().max_by_key(|part| part.text.len()))
        }
        Some(NeedleParts::Any(parts)) => (parts.iter().any(has_part), None),
    };
    // Patterns have no digits.
    let is_readable = is_readable && !crate::pattern_tokens::is_slot_token(&needle.text);
    if !is_readable && !may_vary {
        return Block::EMPTY;
    }
    let is_whole: Vec<bool> =
        rows.patterns.iter().map(|pattern| is_readable && finder.is_in(&pattern.bytes)).collect();
    let (mut body, mut required) = (Vec::new(), required.map(NeedlePart::finder));
    let has_text = |row: &u16| {
        let row = usize::from(*row);
        if is_whole[rows.pattern_ids[row] as usize] || !may_vary {
            return is_whole[rows.pattern_ids[row] as usize];
        }
        if required.as_mut().is_some_and(|part| !part.is_in(rows.all_variables(row))) {
            return false;
        }
        body.clear();
        rows.body(row, &mut body);
        finder.is_in(&body)
    };
    among.iter().filter(has_text).collect()
}

/// Returns the rows of `among` whose body has a match.
pub(super) fn matching_regex(rows: &Rows, regex: &LineRegex, among: &Block) -> Block {
    let candidates = regex
        .required()
        .iter()
        .map(|needle| matching(rows, needle, among))
        .reduce(|all, more| crate::column::union(&all, &more));
    let mut body = Vec::new();
    let is_match = |row: &u16| {
        body.clear();
        rows.body(usize::from(*row), &mut body);
        regex.is_match(&body)
    };
    candidates.unwrap_or(*among).iter().filter(is_match).collect()
}
