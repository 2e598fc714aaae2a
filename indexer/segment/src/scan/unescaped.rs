//! Word search in bodies that have escaped letters, after decoding them.

use super::prose::has_text;
use siltstone_core::analyze::unescaped;
use siltstone_core::bitmap::Block;
use siltstone_core::pattern::SLOT_BYTE;
use siltstone_format::Rows;
use siltstone_query::Text;

/// Whether the lines of a pattern may have escaped letters.
pub(crate) fn may_have_escapes(pattern: &[u8]) -> bool {
    memchr::memchr_iter(b'\\', pattern).any(|at| pattern.get(at + 1) == Some(&SLOT_BYTE))
}

/// Whether a body has escaped letters, and contains the text once they are decoded.
pub(crate) fn is_match(body: &[u8], text: &Text) -> bool {
    unescaped(body).is_some_and(|body| has_text(&body, text, &mut String::new(), &mut Vec::new()))
}

/// Returns the rows of `among` that match.
pub(super) fn matching(rows: &Rows, text: &Text, among: &Block) -> Block {
    if !text.may_span_escapes() {
        return Block::EMPTY;
    }
    let is_candidate: Vec<bool> =
        rows.patterns.iter().map(|pattern| may_have_escapes(&pattern.bytes)).collect();
    let mut body = Vec::new();
    let has_text = |row: &u16| {
        body.clear();
        rows.body(usize::from(*row), &mut body);
        is_match(&body, text)
    };
    among
        .iter()
        .filter(|row| is_candidate[rows.pattern_ids[usize::from(*row)] as usize])
        .filter(has_text)
        .collect()
}
