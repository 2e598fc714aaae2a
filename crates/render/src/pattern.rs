//! Formats a pattern for display: the message of an example entry, with a placeholder for each variable.

use crate::message::line_message;
use crate::without_head;
use siltstone_core::pattern::{PatternPiece, pieces};
use siltstone_grouping::VaryingWords;
use siltstone_proto::v1::{Change, Pattern, Row};
use std::collections::BTreeSet;

/// The placeholder for a variable in the text of a pattern.
pub const VARIABLE: &str = siltstone_grouping::PLACEHOLDER;

/// Returns the message that a group of patterns shares, given one of its entries.
#[must_use]
pub fn group_message(example: &Row, varying: &VaryingWords) -> String {
    let message = line_message(&example.body);
    let message = without_head(&message, example);
    if siltstone_line::message(&example.body).is_some() {
        return varying.template(message);
    }
    // Masked values, such as a user agent, belong to the example alone. Its stack frames are worth showing.
    let (first, rest) = message.split_at(message.find('\n').unwrap_or(message.len()));
    let (_, pattern) = siltstone_line::pattern_of_line(first.as_bytes());
    let parts: Vec<&[u8]> = pieces(&pattern)
        .map(|piece| if let PatternPiece::Literal(text) = piece { text } else { b"0" })
        .collect();
    varying.template(&format!("{}{rest}", String::from_utf8_lossy(&parts.concat())))
}

/// Returns the text to display for a stored pattern or a group.
#[must_use]
pub fn displayed_pattern(pattern: &Pattern) -> String {
    pattern
        .example
        .as_ref()
        .filter(|_| pattern.variants == 0)
        .map_or_else(|| pattern.text.clone(), pattern_message)
}

/// Returns the pattern of an entry's message.
#[must_use]
pub fn pattern_message(row: &Row) -> String {
    group_message(row, &VaryingWords::default())
}

/// Returns the pattern of a change. Words of the example that its variants do not share also become
/// variables.
#[must_use]
pub fn change_message(change: &Change) -> String {
    let message = change
        .example
        .as_ref()
        .filter(|_| change.variants > 0)
        .map_or_else(|| change.text.clone(), pattern_message);
    if change.variants < 2 {
        return message;
    }
    let is_sign = |letter: char| !letter.is_alphabetic();
    // The message extracted from a JSON line is already unescaped.
    let unescaped = change.text.replace("\\n", " ").replace("\\t", " ");
    let shared: BTreeSet<&str> =
        change.text.split(is_sign).chain(unescaped.split(is_sign)).chain([""]).collect();
    let parts = message.split_inclusive(is_sign).flat_map(|part| {
        let (word, sign) = part.split_at(part.trim_end_matches(is_sign).len());
        [if shared.contains(word) { word } else { VARIABLE }, sign]
    });
    joined(parts.collect())
}

/// Merges the placeholders of a multi-part variable, such as an email address, into one.
fn joined(mut text: String) -> String {
    for sign in "_'.@-:/".chars() {
        let pair = format!("{VARIABLE}{sign}{VARIABLE}");
        while text.contains(&pair) {
            text = text.replace(&pair, VARIABLE);
        }
    }
    text
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn masked_values_and_a_timestamp_are_one_placeholder_each() {
        let body =
            br#"::1 - ada [02/Mar/2026:04:02:21 +0000] "GET /tea?cups=two HTTP/1.1" 200 7 "-" "kettle""#;
        assert_eq!(
            pattern_message(&Row { body: body.to_vec(), ..Row::default() }),
            r#"<*> - <*> [<*>] "GET /tea?<*> <*>" <*> <*> "-" "<*>""#
        );
    }

    #[test]
    fn the_name_in_an_example_is_not_shown_as_part_of_the_pattern() {
        let example = Some(Row {
            body: br#"{"msg":"no mail for ada.king@example.com\nafter 3 tries"}"#.to_vec(),
            ..Row::default()
        });
        let change = Change {
            text: r#"{"msg":"no mail for <*>\nafter <*> tries"}"#.to_owned(),
            variants: 2,
            example,
            ..Change::default()
        };
        assert_eq!(change_message(&change), "no mail for <*>\nafter <*> tries");
    }
}
