//! Finds a phrase in a line or among the words of a pattern. Plain ASCII text is not tokenized.

use memchr::memmem::Finder;
use siltstone_core::analyze::{PatternToken, has_context, tokens, tokens_of_pattern};
use siltstone_core::pattern::{ESCAPE_BYTE, SLOT_BYTE};

/// A searcher with reusable buffers.
pub(crate) struct PhraseFinder<'a> {
    words: &'a [String],
    first: Finder<'a>,
    lowercase: Vec<u8>,
    scratch: String,
    /// The lengths of the matches that end at the last token.
    partial: Vec<usize>,
}

impl<'a> PhraseFinder<'a> {
    pub(crate) fn new(words: &'a [String]) -> Self {
        let first = Finder::new(words.first().map_or("", String::as_str));
        Self { words, first, lowercase: Vec::new(), scratch: String::new(), partial: Vec::new() }
    }

    pub(crate) fn is_in_line(&mut self, line: &[u8]) -> bool {
        if line.is_ascii() && !has_context(line) {
            return self.is_in_plain(line, |byte| byte.is_ascii_alphanumeric());
        }
        self.is_in_tokens(|scratch, each| tokens(line, scratch, |token, _| each(token)))
    }

    /// A slot ends a phrase.
    pub(crate) fn is_in_pattern(&mut self, pattern: &[u8]) -> bool {
        let text = pattern.strip_suffix(&[ESCAPE_BYTE]).unwrap_or(pattern);
        if text.is_ascii() && memchr::memchr3(b'\\', 0x1b, ESCAPE_BYTE, text).is_none() {
            return self.is_in_plain(text, |byte| byte.is_ascii_alphanumeric() || byte == SLOT_BYTE);
        }
        self.is_in_tokens(|scratch, each| {
            tokens_of_pattern(pattern, scratch, |token| {
                each(if let PatternToken::Word(word) = token { word } else { "" })
            });
        })
    }

    fn is_in_plain(&mut self, text: &[u8], is_token: impl Fn(u8) -> bool) -> bool {
        self.lowercase.clear();
        self.lowercase.extend(text.iter().map(u8::to_ascii_lowercase));
        let text = self.lowercase.as_slice();
        let mut starts = self.first.find_iter(text).filter(|start| *start == 0 || !is_token(text[start - 1]));
        starts.any(|start| {
            let mut tokens = text[start..].split(|byte| !is_token(*byte)).filter(|token| !token.is_empty());
            self.words.iter().all(|word| tokens.next() == Some(word.as_bytes()))
        })
    }

    fn is_in_tokens(&mut self, tokenize: impl FnOnce(&mut String, &mut dyn FnMut(&str))) -> bool {
        let mut is_found = false;
        self.partial.clear();
        tokenize(&mut self.scratch, &mut |token| {
            self.partial.push(0);
            self.partial.retain_mut(|length| {
                *length += 1;
                self.words.get(*length - 1).is_some_and(|word| word == token)
            });
            is_found |= self.partial.first() == Some(&self.words.len());
        });
        is_found
    }
}
