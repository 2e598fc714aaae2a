//! Finds e-mail addresses, card numbers and tokens in text that is in lower case. The ranges never split an
//! escape of JSON or a URL, so that replacing them leaves a line's fields readable.
//!
//! Not handled here: values that are spelled with escapes (`decode`).

mod card;
mod email;
mod pairs;
mod token;

pub(crate) use card::{CODE_MARKS, cards, is_code_attribute, is_tracing_name, may_have_code, security_codes};
pub(crate) use email::emails;
pub(crate) use pairs::{Pairs, SecretKind};
pub(crate) use token::{TOKEN_MARKS, URL_MARKS, is_secret_attribute, may_have_token, tokens};

use std::ops::Range;

/// Receives the range of each value.
pub(crate) type OnValue<'a> = &'a mut dyn FnMut(Range<usize>);

/// Longer names are read only in part, which keeps the time linear.
const NAME_BYTES_MAX: usize = 64;

fn run_len(text: &[u8], is_part: impl Fn(u8) -> bool) -> usize {
    text.iter().take_while(|byte| is_part(**byte)).count()
}

/// Returns the length of the escape sequence at the start of a text, or 0.
fn escape_len(text: &[u8]) -> usize {
    let is_hex =
        |range| text.get(range).is_some_and(|digits: &[u8]| digits.iter().all(u8::is_ascii_hexdigit));
    match text {
        [b'\\', b'u', ..] if is_hex(2..6) => 6,
        [b'\\', b'n' | b'r' | b't', ..] => 2,
        [b'%', ..] if is_hex(1..3) => 3,
        _ => 0,
    }
}

/// Returns the length of the color codes at the start of a text.
fn colors_len(text: &[u8]) -> usize {
    let mut at = 0;
    while let Some(start) =
        ["\x1b[", r"\u001b["].into_iter().find(|start| text[at..].starts_with(start.as_bytes()))
    {
        let end = at + start.len() + run_len(&text[at + start.len()..], is_color_parameter);
        if text.get(end) != Some(&b'm') {
            break;
        }
        at = end + 1;
    }
    at
}

fn is_color_parameter(byte: u8) -> bool {
    byte.is_ascii_digit() || byte == b';'
}

/// Whether a word can start here: after a separator, an escape sequence or a color code.
fn is_word_start(text: &[u8], at: usize) -> bool {
    let before = &text[..at];
    let last_other = |code: &[u8]| code.iter().rfind(|byte| !is_color_parameter(**byte)).copied();
    !before.last().is_some_and(u8::is_ascii_alphanumeric)
        || [2, 3, 6].into_iter().any(|len| len <= at && escape_len(&text[at - len..]) == len)
        || before.strip_suffix(b"m").and_then(last_other) == Some(b'[')
}

fn is_name_byte(byte: u8) -> bool {
    byte.is_ascii_alphanumeric() || b"_-.".contains(&byte)
}

/// Returns the start of the name that includes the byte before `at`.
pub(crate) fn name_start(text: &[u8], at: usize) -> usize {
    at - text[..at].iter().rev().take(NAME_BYTES_MAX).take_while(|byte| is_name_byte(**byte)).count()
}

/// Returns the end of the name that includes the byte at `at`.
pub(crate) fn name_end(text: &[u8], at: usize) -> usize {
    at + text[at..].iter().take(NAME_BYTES_MAX).take_while(|byte| is_name_byte(**byte)).count()
}

/// Removes a word from the end of a name, with the separator before it.
fn strip_word<'a>(name: &'a [u8], word: &str) -> Option<&'a [u8]> {
    let ([rest @ .., b'_' | b'-' | b'.' | b' '] | rest) = name.strip_suffix(word.as_bytes())?;
    Some(rest)
}

fn ends_with_any(name: &[u8], words: &[&str]) -> bool {
    words.iter().any(|word| name.ends_with(word.as_bytes()))
}
