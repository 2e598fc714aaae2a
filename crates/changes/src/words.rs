//! The words of a pattern, and which of them may be names.

use siltstone_core::pattern::SLOT_BYTE;
use std::ops::Range;

/// What stands before a user's name.
const USER_KEYS: [&str; 12] =
    ["user", "username", "user_name", "user.name", "userid", "user_id", "ruser", "logname", "account", "customer", "principal", "owner"];

/// What stands before a value that says what happened.
const OUTCOME_KEYS: [&str; 11] = ["error", "err", "reason", "status", "state", "result", "code", "level", "msg", "message", "event"];

/// Words that say what happened, beside those that their ending gives away.
const OUTCOMES: [&str; 22] = [
    "ok", "no", "not", "up", "down", "true", "false", "null", "error", "fatal", "panic", "failure", "success", "timeout", "reset", "lost", "full",
    "invalid", "unknown", "added", "login", "logout",
];
const OUTCOME_ENDINGS: [&str; 5] = ["ed", "ing", "able", "Error", "Exception"];

/// Without these, every pattern with a date would be new at midnight.
const CALENDAR: &[u8] = b"JanFebMarAprMayJunJulAugSepOctNovDecMonTueWedThuFriSatSun";

/// Different words in one place that show it to be a variable: after a word like "user", and elsewhere.
const NAMES_MIN: usize = 2;
const VALUES_MIN: usize = 5;

/// A word with what stands before it.
pub(crate) struct Word<'p> {
    pub(crate) place: Range<usize>,
    pub(crate) text: &'p [u8],
    pub(crate) separator: &'p [u8],
    previous: &'p [u8],
}

fn is_among(word: &[u8], list: &[&str]) -> bool {
    list.iter().any(|known| known.as_bytes().eq_ignore_ascii_case(word))
}

const fn is_letter(byte: u8) -> bool {
    byte.is_ascii_alphabetic() || byte == SLOT_BYTE || !byte.is_ascii()
}

const fn is_capitalized(text: &[u8]) -> bool {
    matches!(text, [b'A'..=b'Z', b'a'..=b'z' | 0x80.., ..])
}

/// Addresses, `o'brien` and `Ada Lovelace` are one word each. The last word is empty, with the end of the pattern as its separator.
pub(crate) fn words(pattern: &[u8]) -> impl Iterator<Item = Word<'_>> {
    let (mut next, mut previous) = (Some(0), &pattern[..0]);
    std::iter::from_fn(move || {
        let from = next?;
        let start = from + pattern[from..].iter().take_while(|byte| !is_letter(**byte)).count();
        let mut end = start;
        loop {
            end += pattern[end..].iter().take_while(|byte| is_letter(**byte)).count();
            let word = &pattern[start..end];
            match &pattern[end..] {
                [b'.' | b'@' | b'_' | b'-' | b'+' | b'\'', byte, ..] if is_letter(*byte) => end += 1,
                [b' ', rest @ ..] if is_capitalized(rest) && is_capitalized(word) && !is_among(word, &USER_KEYS) && !is_date(word) => end += 1,
                _ => break,
            }
        }
        next = (start < end).then_some(end);
        let text = &pattern[start..end];
        Some(Word { place: start..end, text, separator: &pattern[from..start], previous: std::mem::replace(&mut previous, text) })
    })
}

fn is_date(word: &[u8]) -> bool {
    word.len() == 3 && CALENDAR.chunks_exact(3).any(|name| name == word)
}

impl Word<'_> {
    fn is_value_of(&self, keys: &[&str]) -> bool {
        matches!(self.separator, [b'='] | [b'=', b'"' | b'\''] | [b'"', b':', b'"'] | [b'"', b':', b' ', b'"']) && is_among(self.previous, keys)
    }

    /// Whether it varies by its form alone: an id, a mail address, a date, the value of `user=`.
    pub(crate) fn is_variable(&self) -> bool {
        let (mut has_slot, mut has_dot, mut has_at, mut is_mail) = (false, false, false, false);
        for byte in self.text {
            has_slot |= *byte == SLOT_BYTE;
            has_dot |= *byte == b'.';
            has_at |= *byte == b'@';
            is_mail |= has_at && *byte == b'.';
        }
        // With dots it may be the name of a class or a host.
        (has_slot && !has_dot) || is_mail || is_date(self.text) || (!self.text.is_empty() && self.is_value_of(&USER_KEYS))
    }

    /// How many different words in its place show that it varies; `None` for one that says what happened.
    pub(crate) fn values_min(&self) -> Option<usize> {
        let is_outcome = is_among(self.text, &OUTCOMES)
            || (self.text.len() > 5 && OUTCOME_ENDINGS.iter().any(|ending| self.text.ends_with(ending.as_bytes())))
            || self.is_value_of(&OUTCOME_KEYS);
        match is_among(self.previous, &USER_KEYS) && !self.separator.contains(&b':') {
            _ if is_outcome || self.text.is_empty() => None,
            true => Some(NAMES_MIN),
            // Capitals alone are constants, and in a script without spaces a word is a whole sentence.
            false => self.text.iter().any(u8::is_ascii_lowercase).then_some(VALUES_MIN),
        }
    }
}
