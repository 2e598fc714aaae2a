//! Finds a phrase in a line or among the words of a pattern. Plain ASCII text is not tokenized.

use super::context::MARKS;
use super::{PatternToken, has_context, tokens, tokens_of_pattern};
use crate::pattern::{ESCAPE_BYTE, SLOT_BYTE, is_run};
use memchr::memmem::Finder;

/// A searcher with reusable buffers.
pub struct PhraseFinder<'a> {
    words: &'a [String],
    first: Finder<'a>,
    lowercase: Vec<u8>,
    scratch: String,
    /// The lengths of the matches that end at the last token.
    partial: Vec<usize>,
}

impl<'a> PhraseFinder<'a> {
    /// Prepares a search for consecutive tokens.
    #[must_use]
    pub fn new(words: &'a [String]) -> Self {
        let first = Finder::new(words.first().map_or("", String::as_str));
        Self { words, first, lowercase: Vec::new(), scratch: String::new(), partial: Vec::new() }
    }

    /// Whether a text has the phrase.
    pub fn is_in_line(&mut self, line: &[u8]) -> bool {
        let is_plain = line.is_ascii() && !has_context(line);
        // Any other line has at least the matches that no escape, control sequence or Unicode rule affects.
        let is_safe = |found: &[u8]| {
            let follows_mark = |pair: &[u8]| is_run(pair[1]) && MARKS.contains(&pair[0]);
            is_plain || (found.is_ascii() && !found.windows(2).any(follows_mark))
        };
        let is_found = self.is_in_plain(line, is_run, is_safe);
        if is_found || is_plain {
            return is_found;
        }
        self.is_in_tokens(|scratch, each| tokens(line, scratch, |token, _| each(token)))
    }

    /// Whether the words of a pattern have the phrase. A slot ends a phrase.
    pub fn is_in_pattern(&mut self, pattern: &[u8]) -> bool {
        let text = pattern.strip_suffix(&[ESCAPE_BYTE]).unwrap_or(pattern);
        if text.is_ascii() && memchr::memchr3(b'\\', 0x1b, ESCAPE_BYTE, text).is_none() {
            return self.is_in_plain(text, |byte| is_run(byte) || byte == SLOT_BYTE, |_| true);
        }
        self.is_in_tokens(|scratch, each| {
            tokens_of_pattern(pattern, scratch, |token| {
                each(if let PatternToken::Word(word) = token { word } else { "" })
            });
        })
    }

    /// `accepts` gets the text of a match, with the byte before it.
    fn is_in_plain(
        &mut self,
        text: &[u8],
        is_token: impl Fn(u8) -> bool,
        accepts: impl Fn(&[u8]) -> bool,
    ) -> bool {
        self.lowercase.clear();
        self.lowercase.extend(text.iter().map(u8::to_ascii_lowercase));
        let text = self.lowercase.as_slice();
        let after = |at: usize, word: &String| {
            let start = at + text[at..].iter().position(|byte| is_token(*byte))?;
            let rest = text[start..].strip_prefix(word.as_bytes())?;
            rest.first().is_none_or(|byte| !is_token(*byte)).then_some(start + word.len())
        };
        let mut starts = self.first.find_iter(text).filter(|start| *start == 0 || !is_token(text[start - 1]));
        starts.any(|start| {
            let end = self.words.iter().try_fold(start, after);
            end.is_some_and(|end| accepts(&text[start.saturating_sub(1)..end]))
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
