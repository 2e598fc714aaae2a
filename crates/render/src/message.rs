//! Extracts the message of an entry, without the parts that are displayed in their own columns.

use siltstone_line::{ERROR_KEYS, LineMessage};
use siltstone_proto::v1::{Row, value::Kind};
use std::borrow::Cow;

/// JSON keys for the timestamp and severity, which are displayed in their own columns.
const COLUMN_KEYS: [&str; 8] =
    ["time", "ts", "timestamp", "@timestamp", "level", "severity", "lvl", "loglevel"];

/// Returns the message of an entry followed by its error. The error may be in the body, or in an attribute if
/// the sender parsed the line.
#[must_use]
pub fn message_of(row: &Row) -> String {
    let text_at = |name: &&str| {
        let attribute = row.attributes.iter().find(|attribute| attribute.name == **name)?;
        match attribute.value.as_ref()?.kind.as_ref()? {
            Kind::StringValue(text) if !text.trim().is_empty() => Some(text.clone()),
            _ => None,
        }
    };
    with_error(line_message(&row.body), ERROR_KEYS.iter().find_map(text_at))
}

/// Returns the message of a line followed by its error, or the whole line if it has no message field.
pub(crate) fn line_message(line: &[u8]) -> String {
    let whole = || String::from_utf8_lossy(line).into_owned();
    let message = siltstone_line::message(line).map(|LineMessage { text, error }| with_error(text, error));
    without_colours(&message.or_else(|| pairs_of(line)).unwrap_or_else(whole)).trim_end().to_owned()
}

fn with_error(text: String, error: Option<String>) -> String {
    match error {
        Some(error) if !text.contains(&error) => format!("{}: {error}", text.trim_end()),
        _ => text,
    }
}

/// Formats a JSON object as `key=value` pairs.
fn pairs_of(line: &[u8]) -> Option<String> {
    if !line.trim_ascii_start().starts_with(b"{") {
        return None;
    }
    let fields = siltstone_line::fields(line);
    let parts: Vec<String> = fields
        .iter()
        .filter(|(name, _)| !COLUMN_KEYS.contains(&name.as_str()))
        .map(|(name, value)| format!("{name}={}", quoted(value.to_string())))
        .collect();
    (!parts.is_empty()).then(|| parts.join(" "))
}

/// Removes ANSI colour codes (`ESC[31m`). Other escape sequences are kept, because they are not mere
/// decoration. Source: ECMA-48, "Select Graphic Rendition".
#[must_use]
pub fn without_colours(text: &str) -> Cow<'_, str> {
    let mut plain = String::new();
    let mut rest = text;
    let mut from = 0;
    while let Some(at) = rest[from..].find("\x1b[").map(|at| from + at) {
        let parameters = rest[at + 2..]
            .bytes()
            .take_while(|byte| byte.is_ascii_digit() || matches!(byte, b';' | b':'))
            .count();
        let end = at + 2 + parameters;
        if rest.as_bytes().get(end) == Some(&b'm') {
            plain.push_str(&rest[..at]);
            rest = &rest[end + 1..];
            from = 0;
        } else {
            from = end;
        }
    }
    if rest.len() == text.len() { Cow::Borrowed(text) } else { Cow::Owned(plain + rest) }
}

/// Quotes a value if it is empty or contains whitespace or quotes.
#[must_use]
pub fn quoted(value: String) -> String {
    let is_plain =
        !value.is_empty() && !value.contains(|letter: char| letter.is_whitespace() || letter == '"');
    if is_plain { value } else { format!("\"{}\"", value.replace('"', "\\\"")) }
}
