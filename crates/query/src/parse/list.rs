//! Scans what follows `in`: a list of values, or a subquery.

use super::error::{ParseProblem, Span};
use super::scan::{Cursor, WordPlace, bare_word, quoted_text, quoted_word};
use super::split::{candidates, closing};
use super::token::Value;

type SpannedValues = Vec<(Value, Span)>;

/// Scans the parentheses that start here. Returns `None`, and consumes nothing, if they hold anything else.
pub(super) fn list(cursor: &mut Cursor<'_>) -> Result<Option<SpannedValues>, (ParseProblem, Span)> {
    let span = Span { start: cursor.at + 1, end: closing(cursor.text, cursor.at)? };
    let content = &cursor.text[span.start..span.end];
    let values = if candidates(content).is_empty() {
        values(cursor.text, span)
    } else {
        Some(vec![(Value::Subquery(content.to_owned()), span)])
    };
    Ok(values.inspect(|_| cursor.at = span.end + 1))
}

fn values(text: &str, span: Span) -> Option<SpannedValues> {
    let mut cursor = Cursor::new(&text[..span.end]);
    cursor.at = span.start;
    let mut values = Vec::new();
    loop {
        cursor.skip_space();
        let start = cursor.at;
        let word = if cursor.peek()? == '"' {
            quoted_word(quoted_text(&mut cursor).ok()?, &mut cursor, WordPlace::Argument).ok()?
        } else {
            // `IN (?, ?)` and `IN ('a')` are pasted SQL.
            bare_word(&mut cursor, WordPlace::Argument)
                .ok()
                .filter(|word| !word.text.is_empty() && !word.text.starts_with(['?', '\'']))?
        };
        values.push((Value::Word(word), cursor.span_from(start)));
        cursor.skip_space();
        if !cursor.eat(",") {
            return cursor.rest().is_empty().then_some(values);
        }
    }
}
