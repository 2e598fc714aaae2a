//! Tokenization of query words, consistent with the index.

use crate::expr::Text;
use siltstone_core::analyze;

/// The tokens of a text.
pub(crate) fn tokens_of(text: &str) -> Vec<String> {
    let mut tokens = Vec::new();
    analyze::tokens(text.as_bytes(), &mut String::new(), |token, _| tokens.push(token.to_owned()));
    tokens
}

/// Returns the term or phrase that matches a text, or `None` if it has no tokens.
pub(crate) fn text_of(text: &str) -> Option<Text> {
    let mut tokens = tokens_of(text);
    match tokens.len() {
        0 | 1 => tokens.pop().map(Text::Term),
        _ => Some(Text::Phrase(tokens)),
    }
}
