//! The syntax of values and names in a line, and how to decode them.

use siltstone_core::Value;
use siltstone_core::entry::TENANT_ATTRIBUTE;
use std::borrow::Cow;

/// The syntax of a value.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub enum ValueSyntax {
    /// A quoted JSON string.
    JsonText,
    /// Unquoted JSON: a number, a boolean, null or an invalid bare word.
    JsonBare,
    /// A JSON array, or an object that is nested too deeply.
    JsonNested,
    /// `key=value`.
    Pair,
    /// `key="value"`.
    PairText,
    /// Identified by its position in the line, as in an access log.
    Positional,
}

impl ValueSyntax {
    /// Whether the value may contain escapes.
    #[must_use]
    pub const fn has_escapes(self) -> bool {
        matches!(self, Self::JsonText | Self::PairText)
    }

    const fn is_json(self) -> bool {
        matches!(self, Self::JsonText | Self::JsonBare | Self::JsonNested)
    }

    /// Decodes a value. `raw` excludes the quotes. Returns `None` for null.
    ///
    /// Unquoted JSON numbers become numbers. Values that only look like numbers, as ids often do, stay
    /// verbatim strings: leading zeros and integers beyond 64 bits. Invalid UTF-8 is replaced.
    #[must_use]
    pub fn value(self, raw: &[u8]) -> Option<Value> {
        let text = str::from_utf8(raw).map_or_else(|_| String::from_utf8_lossy(raw), Cow::Borrowed);
        Some(match self {
            Self::JsonText | Self::PairText => Value::Str(unescaped(&text, false).into_owned()),
            Self::JsonNested | Self::Pair | Self::Positional => Value::Str(text.into_owned()),
            Self::JsonBare => match &*text {
                "null" => return None,
                "true" => Value::Bool(true),
                "false" => Value::Bool(false),
                _ => number(&text).unwrap_or_else(|| Value::Str(text.into_owned())),
            },
        })
    }

    /// Builds a field's name from the keys of its enclosing objects and its own key. Returns false if it has
    /// no valid name.
    pub(crate) fn name_of<'k, K>(self, keys: K, name: &mut String) -> bool
    where
        K: Iterator<Item = &'k [u8]>,
    {
        name.clear();
        for (level, key) in keys.enumerate() {
            let Ok(key) = str::from_utf8(key) else { return false };
            if !self.is_json() {
                name.push_str(key);
                // `1=2` is arithmetic.
                return !key.starts_with(|first: char| first.is_ascii_digit()) && key != TENANT_ATTRIBUTE;
            }
            if level > 0 {
                name.push('.');
            }
            name.push_str(&unescaped(key, true));
        }
        name != TENANT_ATTRIBUTE
    }
}

/// Characters that no writer escapes numerically (`\u0061`). Such an escape in a name is left undecoded, so
/// that a name's words can be looked up.
pub(crate) const fn is_plain(character: char) -> bool {
    character.is_ascii_alphanumeric() || matches!(character, '_' | '.' | '-' | '/' | '@')
}

/// Parses a JSON number.
fn number(text: &str) -> Option<Value> {
    let digits = text.strip_prefix('-').unwrap_or(text);
    if !digits.starts_with(|first: char| first.is_ascii_digit()) {
        return None;
    }
    if matches!(digits.as_bytes(), [b'0', b'0'..=b'9', ..]) && !digits.contains(['.', '+', '-']) {
        return None;
    }
    if digits.bytes().all(|byte| byte.is_ascii_digit()) {
        return text.parse().ok().map(Value::Int);
    }
    text.parse().ok().filter(|number: &f64| number.is_finite()).map(Value::Float)
}

/// Decodes JSON and Go escapes. Invalid escapes are left unchanged.
pub(crate) fn unescaped(text: &str, is_name: bool) -> Cow<'_, str> {
    if memchr::memchr(b'\\', text.as_bytes()).is_none() {
        return Cow::Borrowed(text);
    }
    let mut out = String::with_capacity(text.len());
    let mut rest = text;
    while let Some(at) = memchr::memchr(b'\\', rest.as_bytes()) {
        out.push_str(&rest[..at]);
        let escape = &rest[at + 1..];
        let is_undone =
            |(character, length): &(char, usize)| !(is_name && *length > 1 && is_plain(*character));
        let (character, length) = json_escape(escape).filter(is_undone).unwrap_or(('\\', 0));
        out.push(character);
        rest = &escape[length..];
    }
    out.push_str(rest);
    Cow::Owned(out)
}

/// Returns the character and length of a JSON escape. `escape` starts after the backslash.
#[inline]
#[must_use]
pub fn json_escape(escape: &str) -> Option<(char, usize)> {
    let unit = |at: usize| {
        let digits =
            escape.get(at..at + 4).filter(|digits| digits.bytes().all(|digit| digit.is_ascii_hexdigit()))?;
        u16::from_str_radix(digits, 16).ok()
    };
    Some(match escape.as_bytes().first()? {
        b'n' => ('\n', 1),
        b't' => ('\t', 1),
        b'r' => ('\r', 1),
        b'b' => ('\u{8}', 1),
        b'f' => ('\u{c}', 1),
        b'"' => ('"', 1),
        b'\\' => ('\\', 1),
        b'/' => ('/', 1),
        b'u' => {
            let first = unit(1)?;
            let second = if escape.get(5..7) == Some("\\u") { unit(7) } else { None };
            // An unpaired surrogate becomes the replacement character.
            match char::decode_utf16([first].into_iter().chain(second)).next()? {
                Ok(character) => (character, if character.len_utf16() == 2 { 11 } else { 5 }),
                Err(_) => (char::REPLACEMENT_CHARACTER, 5),
            }
        }
        _ => return None,
    })
}
