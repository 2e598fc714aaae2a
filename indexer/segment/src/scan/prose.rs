//! Word search in prose attributes, such as exception messages.
//! `siltstone_core::analyze::AttributeTextPolicy` defines which attributes those are.

use super::text::{is_phrase, number};
use siltstone_core::analyze::{AttributeTextPolicy, tokens};
use siltstone_core::bitmap::Block;
use siltstone_format::{AttributeValues, Rows};
use siltstone_query::Text;

/// Returns the rows of `among` that contain the text in any attribute, or in the named one.
pub(crate) fn matching(rows: &Rows, text: &Text, name: Option<&str>, among: &Block) -> Block {
    let mut found = Block::EMPTY;
    if among.is_empty() || !rows.has_prose() {
        return found;
    }
    let (mut scratch, mut numbers) = (String::new(), Vec::new());
    for column in rows.attributes.iter().filter(|column| name.is_none_or(|name| name == column.name)) {
        let AttributeValues::Str(tags) = &column.values else { continue };
        let prose = AttributeTextPolicy::of(&column.name);
        // Each distinct value is evaluated once.
        let mut is_matching: Vec<Option<bool>> = vec![None; tags.values.len()];
        for (row, id) in column.rows.iter().zip(&tags.ids) {
            let (row, id) = (*row as u16, *id as usize);
            let value = &tags.values[id];
            if among.contains(row)
                && *is_matching[id].get_or_insert_with(|| {
                    prose.has(value) && has_text(value.as_bytes(), text, &mut scratch, &mut numbers)
                })
            {
                found.insert(row);
            }
        }
    }
    found
}

pub(crate) fn has_text(value: &[u8], text: &Text, scratch: &mut String, numbers: &mut Vec<u32>) -> bool {
    let mut is_found = false;
    match text {
        Text::Term(term) => tokens(value, scratch, |word, _| is_found |= word == term),
        Text::Prefix(prefix) => {
            tokens(value, scratch, |word, _| is_found |= word.starts_with(prefix.as_str()))
        }
        Text::Matching(matcher) => {
            tokens(value, scratch, |word, _| is_found = is_found || matcher.is_match(word))
        }
        Text::Span(span) => {
            let mut words = Vec::new();
            tokens(value, scratch, |word, _| words.push(word.to_owned()));
            is_found = !span.find(&words).is_empty();
        }
        Text::Phrase(words) => {
            numbers.clear();
            tokens(value, scratch, |word, _| numbers.push(number(word, words)));
            is_found = is_phrase(numbers, words);
        }
    }
    is_found
}
