//! Tokenization of query words, consistent with the index.

use crate::expr::Text;
use siltstone_core::analyze;

impl Text {
    /// Whether it may match a body only once that is [unescaped](analyze::unescaped). The fragments of a word
    /// keep its ASCII prefix.
    #[must_use]
    pub fn may_span_escapes(&self) -> bool {
        match self {
            Self::Term(word) | Self::Prefix(word) => !word.is_ascii(),
            Self::Phrase(words) => words.iter().any(|word| !word.is_ascii()),
            Self::Matching(_) | Self::Span(_) => true,
        }
    }
}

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
