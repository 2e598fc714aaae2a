//! Hints for queries that are valid but may not do what was intended. Not handled here: names that no entry
//! has (`names.rs`).

use super::Hint;
use super::ast::{Ast, Clause};
use super::error::Span;
use super::help::quote;
use super::token::{Comparison, FieldName, Spanned, Token, Value, Word, WordForm};
use crate::expr::{Number, Predicate};
use crate::matcher::has_separator;
use crate::names::{NameSyntax, NameUse, edits, read_into};
use crate::number::is_long_integer;
use crate::reserved::{ReservedField, is_name_part, is_name_start};
use siltstone_core::Severity;
use std::ops::Bound;

pub(super) const SEVERITY_NAMES: [&str; 7] =
    ["trace", "debug", "info", "warn", "error", "fatal", "unspecified"];

/// A query with this many plain words and no AND or OR is probably a pasted line.
const PASTED_WORDS_MIN: usize = 5;

/// `!important`, `3*4` and `/v1.2/` are operators in a query, so a pasted line that has them may not match
/// itself.
pub(super) fn of_pasted_line(text: &str, tokens: &[Spanned]) -> Option<Hint> {
    let (mut words, mut first) = (0, None);
    for (index, Spanned { token, span }) in tokens.iter().enumerate() {
        match token {
            Token::And | Token::Or => return None,
            Token::Value(_) if index > 0 && matches!(tokens[index - 1].token, Token::Field(..)) => {}
            Token::Not("!") => first = first.or(Some((*span, "NOT"))),
            Token::Value(Value::Word(word)) => match word.form {
                WordForm::Regex => first = first.or(Some((*span, "a regular expression"))),
                WordForm::Wildcard(_) if word.text.contains(char::is_alphanumeric) => {
                    first = first.or(Some((*span, "a wildcard")))
                }
                _ => words += 1,
            },
            _ => {}
        }
    }
    let (span, meaning) = first.filter(|_| words >= PASTED_WORDS_MIN)?;
    Some(Hint {
        span,
        text: format!(
            "{} is read as {meaning}: to search for a log line, put it in double quotes",
            &text[span.start..span.end]
        ),
    })
}

/// `status:5*` does not match numbers, because only text has a prefix.
pub(super) fn of_predicate(name: &FieldName, predicate: &Predicate, span: Span, hints: &mut Vec<Hint>) {
    if let Predicate::Prefix(prefix) = predicate
        && prefix.starts_with(|first: char| first.is_ascii_digit())
        && prefix.chars().all(|character| character.is_ascii_digit() || character == '.')
        && Number::from_text(prefix).is_some()
    {
        let name = &name.text;
        let text = if prefix.contains('.') {
            format!("{name}:{prefix}* only matches text: to compare numbers, use {name}>={prefix}")
        } else {
            // Most such numbers are HTTP statuses.
            let digits = "?".repeat(3_usize.saturating_sub(prefix.len()).max(1));
            format!(
                "{name}:{prefix}* only matches text: for numbers, write one ? per digit: {name}:{prefix}{digits}"
            )
        };
        hints.push(Hint { span, text });
    }
}

/// The index compares numbers as floats beyond 64 bits, where neighboring ids are equal.
pub(super) fn of_bounds(name: &FieldName, bounds: [Bound<&str>; 2], span: Span, hints: &mut Vec<Hint>) {
    for bound in bounds {
        if let Bound::Included(text) | Bound::Excluded(text) = bound
            && is_long_integer(text)
        {
            let name = &name.text;
            push_once(
                hints,
                span,
                format!("a filter rounds {text}: | where {name} > {text} compares exactly"),
            );
        }
    }
}

/// `"*probe*"` is a wildcard in other languages.
pub(super) fn of_value(word: &Word, span: Span, hints: &mut Vec<Hint>) {
    if word.is_quoted
        && word.text.contains(char::is_alphanumeric)
        && (word.text.starts_with('*') || word.text.ends_with('*'))
    {
        push_once(hints, span, "* is literal in quotes: write a wildcard without them".to_owned());
    }
}

/// `/ORD-[0-9]+/` matches no word, and `/failed.*reset/` is rarely meant to match only one.
pub(super) fn of_word_regex(pattern: &str, span: Span, hints: &mut Vec<Hint>) {
    let inner = pattern.trim_start_matches(['.', '*', '+']).trim_end_matches(['.', '*', '+']);
    if inner.contains(".*") || inner.contains(".+") || has_separator(pattern) {
        let text = format!(
            "/{pattern}/ is matched against single words: line_regex({}) searches the whole line",
            quote(pattern)
        );
        push_once(hints, span, text);
    }
}

/// `service:(pay cart)`, `service in (pay, cart)` and `user:in(a b)` look like lists.
pub(super) fn of_conjunction(parts: &[Ast], hints: &mut Vec<Hint>) {
    for pair in parts.windows(2) {
        let Ast::Clause(Clause { field, comparison: Comparison::Match, value: Value::Word(word), span }) =
            &pair[0]
        else {
            continue;
        };
        let text = match (field, &pair[1]) {
            (Some(name), Ast::Clause(Clause { field: Some(next), .. }))
                if name.span == next.span
                    && name.text != "body"
                    && read_into(&name.text) != Some(ReservedField::Body) =>
            {
                format!(
                    "{0}:(a b) requires both values: for either, write {0}:(a OR b) or {0}:in(a, b)",
                    name.text
                )
            }
            (_, Ast::And(_) | Ast::Or(_)) if !word.is_quoted && word.text.eq_ignore_ascii_case("in") => {
                "in is read as text: write FIELD:in(a, \"b c\") or FIELD:in(QUERY | fields FIELD)".to_owned()
            }
            _ => continue,
        };
        push_once(hints, *span, text);
    }
}

/// Records the names in `status = 500` and `"status"=500`, which are words.
pub(super) fn of_loose_signs(parts: &[Ast], names: &mut Vec<NameUse>) {
    for pair in parts.windows(2) {
        if let [
            Ast::Clause(Clause { field: None, value: Value::Word(name), span, .. }),
            Ast::Clause(Clause { field: None, value: Value::Word(sign), span: sign_span, .. }),
        ] = pair
            && !sign.is_quoted
            && sign.text.starts_with('=')
            && name.text.starts_with(is_name_start)
        {
            let span = Span { start: span.start, end: sign_span.end };
            names.push(NameUse { name: name.text.clone(), written: NameSyntax::AsText, span });
        }
    }
}

/// A bar between words is ignored like all punctuation, but the user may have meant OR.
pub(super) fn of_punctuation(clause: &Clause, hints: &mut Vec<Hint>) {
    if let Value::Word(Word { text, is_quoted: false, .. }) = &clause.value
        && text == "|"
    {
        push_once(hints, clause.span, "| is ignored as punctuation: use OR to match either term".to_owned());
    }
}

/// `error` alone matches only entries that contain the word, and many errors do not.
pub(super) fn of_only_word(clause: &Clause, hints: &mut Vec<Hint>) {
    if let (None, Value::Word(Word { text, is_quoted: false, is_prefix: false, form: WordForm::Plain })) =
        (&clause.field, &clause.value)
        && let Some((severity, _)) = Severity::range_of_name(text)
        && text.eq_ignore_ascii_case(severity.name())
    {
        let name = severity.name();
        push_once(
            hints,
            clause.span,
            format!("{text} is read as a search term: severity:{name} finds every entry of that level"),
        );
    }
}

/// Deduplicates hints, because pasted lines have many words of the same kind.
fn push_once(hints: &mut Vec<Hint>, span: Span, text: String) {
    if hints.iter().all(|hint| hint.text != text) {
        hints.push(Hint { span, text });
    }
}

pub(super) fn of_word(word: &Word, span: Span, names: &mut Vec<NameUse>, hints: &mut Vec<Hint>) {
    if word.is_quoted {
        return;
    }
    let text = match word.text.as_str() {
        operator @ ("and" | "or" | "not") => {
            format!("{operator} is read as a search term: the operator is {}", operator.to_uppercase())
        }
        text if word.form == WordForm::Plain
            && text.strip_suffix('?').is_some_and(|rest| rest.chars().all(char::is_alphanumeric)) =>
        {
            format!(
                "the ? of {text} is ignored as a question mark: write AND before the word to use it as a \
                 wildcard"
            )
        }
        text if text.starts_with('\'') || text.ends_with('\'') => {
            "single quotes are ignored: use double quotes for a phrase".to_owned()
        }
        text if text.contains(['\u{201c}', '\u{201d}', '\u{201e}']) => {
            "curly quotes are ignored: use straight double quotes for a phrase".to_owned()
        }
        text => {
            if let Some(name) = name_before_sign(text) {
                match ReservedField::from_name(name) {
                    Some(_) => format!(
                        "{name}{} is read as text: the field is written {name}:value",
                        &text[name.len()..=name.len()]
                    ),
                    None => {
                        return names.push(NameUse {
                            name: name.to_owned(),
                            written: NameSyntax::AsText,
                            span,
                        });
                    }
                }
            } else {
                return;
            }
        }
    };
    push_once(hints, span, text);
}

/// The name in `status=500,`, `status:` and `status>high`.
fn name_before_sign(text: &str) -> Option<&str> {
    let at = text.find(|character| !is_name_part(character))?;
    let (name, rest) = text.split_at(at);
    let is_field = matches!(rest.as_bytes(), [b':' | b'='] | [b'=' | b'<' | b'>', _, ..]);
    (is_field && name.starts_with(is_name_start)).then_some(name)
}

/// Suggests the severity name within two edits of a word.
pub(super) fn similar_severity(word: &str) -> Option<&'static str> {
    // Longer words are at least three edits away from every name but the last.
    let word: String = word.chars().take(20).flat_map(char::to_lowercase).collect();
    SEVERITY_NAMES
        .into_iter()
        .map(|name| (edits(&word, name), name))
        .min()
        .filter(|(edits, name)| *edits <= 2 && *edits < name.len() - 1)
        .map(|(_, name)| name)
}
