//! The JSON tokenizer of native fields, LogQL and the importer. Each decides which unquoted values and
//! escapes are valid, and what remains of a line with an error.

use crate::value_syntax::ValueSyntax;
use siltstone_core::bytes::ByteClass;
use std::borrow::Cow;
use std::ops::Range;

const WORD_BYTES: ByteClass<5> = ByteClass([*b"++", *b"-.", *b"09", *b"AZ", *b"az"]);

/// The bytes of a number or another unquoted value.
const BARE_BYTES: ByteClass<6> = ByteClass([*b"++", *b"-.", *b"09", *b"AZ", *b"az", [0x80, 0xff]]);

/// Why a text is not JSON.
#[derive(Clone, Copy, PartialEq, Eq, Debug, thiserror::Error)]
#[expect(missing_docs, reason = "the messages describe the variants")]
pub enum JsonError {
    #[error("the line is not a JSON object")]
    NotObject,
    #[error("expected an object, got an array")]
    UnexpectedArray,
    #[error("expected a quoted object key")]
    Key,
    #[error("expected ':' after an object key")]
    Colon,
    #[error("unterminated object")]
    Object,
    #[error("unterminated array")]
    Array,
    #[error("unterminated string")]
    Text,
    #[error("invalid escape sequence")]
    Escape,
    #[error("invalid Unicode escape")]
    UnicodeEscape,
    #[error("unescaped control character")]
    Control,
    #[error("invalid JSON value")]
    Value,
    #[error("arrays and objects are nested too deeply")]
    Depth,
    #[error("unexpected text after the object")]
    Trailing,
}

/// The start of a value.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum JsonToken {
    /// `{`
    Object,
    /// `[`
    Array,
    /// The opening quote of a string.
    Text,
    /// Anything else. Nothing was consumed.
    Bare,
}

/// Reads JSON from bytes or a string, one token at a time.
pub struct JsonTokenizer<'t, T: ?Sized> {
    text: &'t T,
    at: usize,
    /// Whether the last token opened an object or an array, so that no comma follows.
    is_opened: bool,
}

impl<'t, T: ?Sized + AsRef<[u8]>> JsonTokenizer<'t, T> {
    /// Starts at the first byte.
    pub const fn new(text: &'t T) -> Self {
        Self { text, at: 0, is_opened: false }
    }

    /// Continues at an offset where a value starts.
    pub const fn seek(&mut self, at: usize) {
        (self.at, self.is_opened) = (at, false);
    }

    /// Returns the offset of the next byte.
    #[must_use]
    pub const fn position(&self) -> usize {
        self.at
    }

    /// Skips whitespace, and returns the next byte.
    #[inline]
    pub fn peek(&mut self) -> Option<u8> {
        let rest = self.text.as_ref()[self.at..].trim_ascii_start();
        self.at = self.text.as_ref().len() - rest.len();
        rest.first().copied()
    }

    #[inline]
    fn take(&mut self, byte: u8) -> bool {
        let is_next = self.peek() == Some(byte);
        self.at += usize::from(is_next);
        is_next
    }

    /// Reads the start of a value, and returns its offset.
    #[inline]
    pub fn token(&mut self) -> (JsonToken, usize) {
        let token = match self.peek() {
            Some(b'{') => JsonToken::Object,
            Some(b'[') => JsonToken::Array,
            Some(b'"') => JsonToken::Text,
            _ => return (JsonToken::Bare, self.at),
        };
        self.is_opened = token != JsonToken::Text;
        self.at += 1;
        (token, self.at - 1)
    }

    /// Reads the next key of an object with `read`, which starts after the opening quote. Returns `None` at
    /// the end of the object.
    #[inline]
    pub fn next_key<K>(
        &mut self,
        read: impl FnOnce(&mut Self) -> Result<K, JsonError>,
    ) -> Result<Option<K>, JsonError> {
        if !self.has_item(b'}', JsonError::Object)? {
            return Ok(None);
        }
        let key = if self.take(b'"') { read(self)? } else { return Err(JsonError::Key) };
        if self.take(b':') { Ok(Some(key)) } else { Err(JsonError::Colon) }
    }

    /// Advances to the next element of an array, or past its end.
    #[inline]
    pub fn has_element(&mut self) -> Result<bool, JsonError> {
        self.has_item(b']', JsonError::Array)
    }

    #[inline]
    fn has_item(&mut self, closing: u8, error: JsonError) -> Result<bool, JsonError> {
        let is_first = std::mem::take(&mut self.is_opened);
        if self.take(closing) {
            return Ok(false);
        }
        if is_first || self.take(b',') { Ok(true) } else { Err(error) }
    }
}

impl<'t> JsonTokenizer<'t, [u8]> {
    /// Skips a value without validating its content. `start` is after the opening quote of a string.
    #[inline]
    pub(crate) fn skip(&mut self, start: usize, syntax: ValueSyntax) -> Result<Range<usize>, JsonError> {
        let end = value_end(self.text, start, syntax).ok_or(JsonError::Value)?;
        self.at = end + usize::from(syntax == ValueSyntax::JsonText);
        self.is_opened = false;
        Ok(start..end)
    }
}

impl<'t> JsonTokenizer<'t, str> {
    /// Returns the text from an offset up to the next byte.
    #[must_use]
    pub fn text_from(&self, start: usize) -> &'t str {
        &self.text[start..self.at]
    }

    /// Reads an unquoted value: ASCII letters, digits, signs and dots.
    #[inline]
    pub fn word(&mut self) -> &'t str {
        let start = self.at;
        self.at = WORD_BYTES.skip(self.text.as_bytes(), start..self.text.len());
        self.text_from(start)
    }

    /// Reads the rest of a string. `decode` is like [`json_escape`](crate::json_escape).
    #[inline]
    pub fn string(
        &mut self,
        decode: impl Fn(&str) -> Option<(char, usize)>,
    ) -> Result<Cow<'t, str>, JsonError> {
        let mut decoded = String::new();
        loop {
            let rest = &self.text[self.at..];
            let length = memchr::memchr2(b'"', b'\\', rest.as_bytes()).ok_or(JsonError::Text)?;
            let (plain, escape) = (&rest[..length], &rest[length + 1..]);
            self.at += length + 1;
            if rest.as_bytes()[length] == b'"' {
                return Ok(if decoded.is_empty() { plain.into() } else { (decoded + plain).into() });
            }
            let Some((character, length)) = decode(escape) else {
                self.at += usize::from(escape.starts_with(|letter: char| letter.is_ascii()));
                return Err(if escape.starts_with('u') {
                    JsonError::UnicodeEscape
                } else {
                    JsonError::Escape
                });
            };
            decoded.push_str(plain);
            decoded.push(character);
            self.at += length;
        }
    }
}

/// Returns the end of the quoted string that starts at `at`, including the quotes, or `None` if there is none
/// or it is unterminated.
#[inline]
#[must_use]
pub fn text_end(text: &[u8], at: usize) -> Option<usize> {
    text.get(at).filter(|byte| **byte == b'"')?;
    Some(closing_quote(text, at + 1)? + 1)
}

#[inline(always)]
fn closing_quote(text: &[u8], mut at: usize) -> Option<usize> {
    loop {
        at = ByteClass([[b'"'; 2], [b'\\'; 2]]).find(text, at..text.len())?;
        if text[at] == b'"' {
            return Some(at);
        }
        at = text.len().min(at + 2);
    }
}

/// Returns the end of a string's content, an array, an object or an unquoted value, if one starts at `at`.
#[inline(always)]
pub(crate) fn value_end(text: &[u8], at: usize, syntax: ValueSyntax) -> Option<usize> {
    match syntax {
        ValueSyntax::JsonText => closing_quote(text, at),
        ValueSyntax::JsonNested => matches!(text[at..], [b'[' | b'{', ..]).then(|| nested_end(text, at))?,
        _ => Some(BARE_BYTES.skip(text, at..text.len())).filter(|end| (at + 1..text.len()).contains(end)),
    }
}

/// Returns the end of the array or object that starts at `at`. Bracket types are not matched.
fn nested_end(text: &[u8], mut at: usize) -> Option<usize> {
    let mut depth = 0_usize;
    loop {
        match text.get(at)? {
            b'"' => {
                at = text_end(text, at)?;
                continue;
            }
            b'{' | b'[' => depth += 1,
            b'}' | b']' => depth -= 1,
            _ => {}
        }
        at += 1;
        if depth == 0 {
            return Some(at);
        }
    }
}
