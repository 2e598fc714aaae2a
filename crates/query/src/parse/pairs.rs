//! Decides which `name=value` words of a filter are field filters. The lexer reads them all as words, so a
//! pair has the same extent whether or not it is one.

use super::error::Span;
use super::scan::{Cursor, WordPlace, bare_word, quoted_text, quoted_word};
use super::token::{Comparison, FieldName, Spanned, Token, Value, Word};
use crate::names::NameSyntax;
use crate::reserved::{is_name_part, is_name_start};
use siltstone_line::ValueSyntax;

/// A word that compares a field.
pub(super) struct Pair {
    /// The position of the word among the tokens.
    index: usize,
    pub(super) name: FieldName,
    value: Word,
    pub(super) value_span: Span,
}

/// An open parenthesis.
struct OpenGroup {
    is_of_field: bool,
    /// Whether it follows a word and has no operator so far, as in the line `failed (status=500)`. Pairs in
    /// such a remark are not fields of their line.
    is_remark: bool,
    /// The number of pairs before it.
    pairs: usize,
}

/// Returns the pairs among the tokens of a filter, in order.
pub(super) fn find(text: &str, tokens: &[Spanned]) -> Vec<Pair> {
    let (mut pairs, mut groups) = (Vec::new(), Vec::<OpenGroup>::new());
    let mut follows_word = false;
    for (index, Spanned { token, span }) in tokens.iter().enumerate() {
        let is_value = groups.last().is_some_and(|group| group.is_of_field)
            || matches!(tokens[..index].last(), Some(Spanned { token: Token::Field(..), .. }));
        let is_remark = std::mem::take(&mut follows_word);
        match token {
            Token::Open => groups.push(OpenGroup { is_of_field: is_value, is_remark, pairs: pairs.len() }),
            Token::Close => {
                if let Some(group) = groups.pop().filter(|group| group.is_remark) {
                    pairs.truncate(group.pairs);
                }
            }
            Token::And | Token::Or | Token::Not(_) => {
                groups.iter_mut().rev().take_while(|group| group.is_remark).for_each(|group| {
                    group.is_remark = false;
                });
            }
            Token::Value(Value::Word(Word { is_quoted: false, .. })) if !is_value => {
                let pair = pair_at(text, *span, index);
                follows_word = pair.is_none();
                pairs.extend(pair);
            }
            _ => {}
        }
    }
    pairs
}

/// Replaces each pair with a field and its value.
pub(super) fn split(text: &str, tokens: Vec<Spanned>) -> Vec<Spanned> {
    let mut pairs = find(text, &tokens).into_iter().peekable();
    let mut result = Vec::with_capacity(tokens.len() + pairs.len());
    for (index, token) in tokens.into_iter().enumerate() {
        match pairs.next_if(|pair| pair.index == index) {
            None => result.push(token),
            Some(Pair { name, value, value_span, .. }) => result.extend([
                Spanned { span: name.span, token: Token::Field(name, Comparison::Match) },
                Spanned { span: value_span, token: Token::Value(Value::Word(value)) },
            ]),
        }
    }
    result
}

fn pair_at(text: &str, span: Span, index: usize) -> Option<Pair> {
    let written = &text[span.start..span.end];
    let (name, rest) = written.split_at(written.find(|character| !is_name_part(character))?);
    let value = rest.strip_prefix("==").or_else(|| rest.strip_prefix('='))?;
    // In `call=run(1)`, the value of the line continues after the word.
    if !name.starts_with(is_name_start) || text[span.end..].starts_with(['(', '"']) {
        return None;
    }
    let name = FieldName {
        text: name.to_owned(),
        is_quoted: false,
        written: NameSyntax::Pair,
        has_equals_sign: true,
        span: Span { start: span.start, end: span.start + name.len() },
    };
    let value_span = Span { start: span.end - value.len(), end: span.end };
    Some(Pair { index, name, value: value_of(value)?, value_span })
}

/// Returns `None` for what follows `=` only in log lines, such as `?`, `1,` or `{…}`.
fn value_of(written: &str) -> Option<Word> {
    let mut cursor = Cursor::new(written);
    let word = if written.starts_with('"') {
        quoted_text(&mut cursor).ok()?;
        // The escapes are those of the same pair in a line.
        let text = ValueSyntax::PairText.value(&written.as_bytes()[1..cursor.at - 1])?.to_string();
        quoted_word(text, &mut cursor, WordPlace::Value).ok()?
    } else {
        let is_value = (written == "*" || written.contains(char::is_alphanumeric))
            && !written.starts_with(['[', '{', '\'', '=', '<', '>'])
            && !written.ends_with([',', ';']);
        bare_word(&mut cursor, WordPlace::Value).ok().filter(|_| is_value)?
    };
    cursor.rest().is_empty().then_some(word)
}
