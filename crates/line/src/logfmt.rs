//! Parses logfmt `key=value` pairs: `level=error msg="connection refused" took=12ms`.

use crate::json::is_run;
use crate::tokenizer::text_end;
use crate::value_syntax::ValueSyntax;
use siltstone_core::Value;
use siltstone_core::bytes::ByteClass;
use std::borrow::Cow;
use std::ops::Range;

/// The bytes of runs, and `- . / @ _`.
const KEY_BYTES: ByteClass<5> = ByteClass([*b"-9", *b"@Z", *b"__", *b"az", [0x80, 0xff]]);

const WHITESPACE: ByteClass<3> = ByteClass([*b"\t\n", *b"\x0c\r", *b"  "]);

/// A `key=value` pair.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct LogfmtPair<'a> {
    /// The name before the `=`.
    pub key: &'a str,
    /// The value, unquoted and unescaped. Invalid UTF-8 is replaced.
    pub value: Cow<'a, str>,
}

/// Iterates over the pairs of a line, skipping words that are not part of a pair.
#[derive(Clone, Debug)]
pub struct LogfmtPairs<'a> {
    line: &'a [u8],
    at: usize,
}

/// Returns the pairs of a line. A pair starts the line or follows a space. Its key consists of letters,
/// digits and `_ . - / @`, and does not start with a digit.
#[must_use]
pub const fn logfmt(line: &[u8]) -> LogfmtPairs<'_> {
    LogfmtPairs { line, at: 0 }
}

/// Whether a whole line is logfmt: it starts with a pair and has at least two.
#[must_use]
pub fn is_logfmt(line: &[u8]) -> bool {
    let line = line.trim_ascii();
    starts_with_pair(line) && logfmt(line).nth(1).is_some()
}

/// Whether a text starts with a pair.
pub(crate) fn starts_with_pair(text: &[u8]) -> bool {
    !text.first().is_some_and(u8::is_ascii_digit) && key_length(text).is_some()
}

impl<'a> Iterator for LogfmtPairs<'a> {
    type Item = LogfmtPair<'a>;

    fn next(&mut self) -> Option<Self::Item> {
        loop {
            let (key, value, form) = self.next_place()?;
            let key = &self.line[key];
            let Ok(key) = str::from_utf8(key) else { continue };
            if key.starts_with(|first: char| first.is_ascii_digit()) {
                continue;
            }
            let raw = &self.line[value];
            let value = match str::from_utf8(raw) {
                Ok(text) if !(form.has_escapes() && text.contains('\\')) => Cow::Borrowed(text),
                _ => match form.value(raw) {
                    Some(Value::Str(text)) => Cow::Owned(text),
                    // Pair values are always strings.
                    _ => continue,
                },
            };
            return Some(LogfmtPair { key, value });
        }
    }
}

impl LogfmtPairs<'_> {
    /// Returns the key and value ranges of the next pair. Letters and digits are not distinguished, so here a
    /// key may start with a digit.
    pub(crate) fn next_place(&mut self) -> Option<(Range<usize>, Range<usize>, ValueSyntax)> {
        let mut mark = 0;
        loop {
            if self.at >= mark {
                // Words before the next `=` or quote are not pairs.
                let rest = &self.line[self.at..];
                let length = memchr::memchr2(b'=', b'"', rest)?;
                mark = self.at + length + 1;
                self.at += rest[..length].iter().rposition(u8::is_ascii_whitespace).unwrap_or(0);
            }
            self.at += self.line[self.at..].iter().take_while(|byte| byte.is_ascii_whitespace()).count();
            let rest = &self.line[self.at..];
            if rest.is_empty() {
                return None;
            }
            let Some(length) = key_length(rest) else {
                // Skip a word that is not a pair. Quoted text counts as one word.
                self.at = match rest[0] {
                    b'"' => text_end(self.line, self.at).unwrap_or(self.at + 1),
                    _ => self.word_end(self.at),
                };
                continue;
            };
            let key = self.at..self.at + length;
            let start = key.end + 1;
            let (value, form) = match text_end(self.line, start) {
                Some(end) => {
                    self.at = end;
                    (start + 1..end - 1, ValueSyntax::PairText)
                }
                None => {
                    self.at = self.word_end(start);
                    (start..self.at, ValueSyntax::Pair)
                }
            };
            return Some((key, value, form));
        }
    }

    fn word_end(&self, at: usize) -> usize {
        WHITESPACE.find(self.line, at..self.line.len()).unwrap_or(self.line.len())
    }
}

/// Returns the length of the key at the start of `text`, or `None` if no pair starts there.
fn key_length(text: &[u8]) -> Option<usize> {
    let first = text.first()?;
    let length = KEY_BYTES.skip(text, 0..text.len());
    let is_key = is_run(*first) || matches!(first, b'_' | b'@');
    (is_key && text.get(length) == Some(&b'=') && text.get(length + 1) != Some(&b'=')).then_some(length)
}
