//! How values and names are written in a line, and what they are.

use siltstone_core::Value;
use std::borrow::Cow;

/// How a value is written.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub enum Form {
    /// JSON, between quotes.
    JsonText,
    /// JSON without quotes: a number, a truth value, null, or what should be none of them.
    JsonBare,
    /// A list of JSON, or an object that is nested too deep.
    JsonNested,
    /// `key=value`.
    Pair,
    /// `key="value"`.
    PairText,
    /// Known by its place in the line, as in an access log.
    Positional,
}

impl Form {
    /// Whether escapes may stand in it.
    #[must_use]
    pub const fn has_escapes(self) -> bool {
        matches!(self, Self::JsonText | Self::PairText)
    }

    const fn is_json(self) -> bool {
        matches!(self, Self::JsonText | Self::JsonBare | Self::JsonNested)
    }

    /// What is written: `raw` is without the quotes. `None` for null.
    ///
    /// Without quotes, JSON's numbers are numbers. What only looks like one stays text, as it is written: leading zeros, whole numbers beyond 64
    /// bits, and `1e16` without a sign, as ids have it. Bytes that are not UTF-8 are replaced.
    #[must_use]
    pub fn value(self, raw: &[u8]) -> Option<Value> {
        let text = String::from_utf8_lossy(raw);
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

    /// Puts a field's name together: that of the value, behind those of the objects around it. False if it has none.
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
                return !key.starts_with(|first: char| first.is_ascii_digit());
            }
            if level > 0 {
                name.push('.');
            }
            name.push_str(&unescaped(key, true));
        }
        true
    }
}

/// What no writer gives by its number (`\u0061`). Where a name has it so, that stays as it is written: then the words of a name can be looked up.
pub(crate) const fn is_plain(character: char) -> bool {
    character.is_ascii_alphanumeric() || matches!(character, '_' | '.' | '-' | '/' | '@')
}

/// A number of JSON.
fn number(text: &str) -> Option<Value> {
    let digits = text.strip_prefix('-').unwrap_or(text);
    if !digits.starts_with(|first: char| first.is_ascii_digit()) {
        return None;
    }
    if digits.bytes().all(|byte| byte.is_ascii_digit()) {
        let is_number = digits.len() == 1 || !digits.starts_with('0');
        return if is_number { text.parse().ok().map(Value::Int) } else { None };
    }
    // A fraction, or an exponent with its sign.
    let number = if digits.contains(['.', '+', '-']) { text.parse().ok() } else { None };
    number.filter(|number: &f64| number.is_finite()).map(Value::Float)
}

/// Text without the escapes of JSON and Go. What is no escape stays as it is.
fn unescaped(text: &str, is_name: bool) -> Cow<'_, str> {
    if memchr::memchr(b'\\', text.as_bytes()).is_none() {
        return Cow::Borrowed(text);
    }
    let mut out = String::with_capacity(text.len());
    let mut rest = text;
    while let Some(at) = rest.find('\\') {
        out.push_str(&rest[..at]);
        let escape = &rest[at + 1..];
        let is_undone = |(character, length): &(char, usize)| !(is_name && *length > 1 && is_plain(*character));
        let (character, length) = escaped(escape).filter(is_undone).unwrap_or(('\\', 0));
        out.push(character);
        rest = &escape[length..];
    }
    out.push_str(rest);
    Cow::Owned(out)
}

/// The character that an escape stands for, and its length; `escape` begins behind the backslash.
fn escaped(escape: &str) -> Option<(char, usize)> {
    let unit = |at: usize| {
        let digits = escape.get(at..at + 4).filter(|digits| digits.bytes().all(|digit| digit.is_ascii_hexdigit()))?;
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
            // Half a character is none.
            match char::decode_utf16([first].into_iter().chain(second)).next()? {
                Ok(character) => (character, if character.len_utf16() == 2 { 11 } else { 5 }),
                Err(_) => (char::REPLACEMENT_CHARACTER, 5),
            }
        }
        _ => return None,
    })
}
