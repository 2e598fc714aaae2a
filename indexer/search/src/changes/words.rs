//! Splits a pattern into words and decides which of them may be names.

use siltstone_core::pattern::SLOT_BYTE;
use std::ops::Range;

/// Keys that precede a user name.
const USER_KEYS: [&str; 12] = [
    "user",
    "username",
    "user_name",
    "user.name",
    "userid",
    "user_id",
    "ruser",
    "logname",
    "account",
    "customer",
    "principal",
    "owner",
];

/// Keys that precede an outcome.
const OUTCOME_KEYS: [&str; 11] =
    ["error", "err", "reason", "status", "state", "result", "code", "level", "msg", "message", "event"];

/// Words that describe an outcome, in addition to those recognized by their suffix.
const OUTCOMES: [&str; 22] = [
    "ok", "no", "not", "up", "down", "true", "false", "null", "error", "fatal", "panic", "failure",
    "success", "timeout", "reset", "lost", "full", "invalid", "unknown", "added", "login", "logout",
];
const OUTCOME_ENDINGS: [&str; 2] = ["Error", "Exception"];

/// Suffixes of verbs, and of a few names.
const VERB_ENDINGS: [&str; 3] = ["ed", "ing", "able"];

/// Without these, every pattern with a date would be new at midnight.
const CALENDAR: &[u8] = b"JanFebMarAprMayJunJulAugSepOctNovDecMonTueWedThuFriSatSun";

/// Distinct words needed to treat a position as a variable: after a word like "user", in general, and where
/// grouping could hide a change.
const NAMES_MIN: usize = 2;
pub(crate) const VALUES_MIN: usize = 5;
pub(crate) const MANY_VALUES_MIN: usize = 20;

/// A word with the separator and word that precede it.
pub(crate) struct Word<'p> {
    pub(crate) place: Range<usize>,
    pub(crate) text: &'p [u8],
    pub(crate) separator: &'p [u8],
    previous: &'p [u8],
    classes: u8,
}

#[inline]
fn is_among<const N: usize>(word: &[u8], list: &[&str; N]) -> bool {
    list.iter().any(|known| known.as_bytes().eq_ignore_ascii_case(word))
}

/// Byte class bits. The classes of a word's bytes are accumulated while it is scanned.
const LETTER: u8 = 1;
const LOWER_CASE: u8 = 2;
const SLOT: u8 = 4;
const JOINER: u8 = 8;
const DOT: u8 = 16;
const AT: u8 = 32;

static CLASSES: [u8; 256] = {
    let (mut classes, mut byte) = ([0; 256], 0);
    while byte < classes.len() {
        classes[byte] = match byte as u8 {
            b'a'..=b'z' => LETTER | LOWER_CASE,
            b'A'..=b'Z' | 0x80.. => LETTER,
            SLOT_BYTE => LETTER | SLOT,
            b'.' => JOINER | DOT,
            b'@' => JOINER | AT,
            b'_' | b'-' | b'+' | b'\'' => JOINER,
            _ => 0,
        };
        byte += 1;
    }
    classes
};

const fn is_capitalized(text: &[u8]) -> bool {
    matches!(text, [b'A'..=b'Z', b'a'..=b'z' | 0x80.., ..])
}

/// Addresses, `o'brien` and `Ada Lovelace` are one word each. The last word is empty, with the end of the
/// pattern as its separator.
pub(crate) fn words(pattern: &[u8]) -> impl Iterator<Item = Word<'_>> {
    let (mut next, mut previous) = (Some(0), &pattern[..0]);
    std::iter::from_fn(move || {
        let from = next?;
        let class = |at: usize| pattern.get(at).map_or(0, |byte| CLASSES[usize::from(*byte)]);
        let start = (from..pattern.len()).find(|at| class(*at) & LETTER != 0).unwrap_or(pattern.len());
        let (mut end, mut classes) = (start, 0);
        loop {
            while class(end) & LETTER != 0 {
                (classes, end) = (classes | class(end), end + 1);
            }
            let word = &pattern[start..end];
            let goes_on = match &pattern[end..] {
                [b' ', rest @ ..] => {
                    is_capitalized(word)
                        && is_capitalized(rest)
                        && !is_among(word, &USER_KEYS)
                        && !is_date(word)
                }
                _ => class(end) & JOINER != 0 && class(end + 1) & LETTER != 0,
            };
            if !goes_on {
                break;
            }
            (classes, end) = (classes | class(end), end + 1);
        }
        next = (start < end).then_some(end);
        let text = &pattern[start..end];
        Some(Word {
            place: start..end,
            text,
            classes,
            separator: &pattern[from..start],
            previous: std::mem::replace(&mut previous, text),
        })
    })
}

fn is_date(word: &[u8]) -> bool {
    word.len() == 3 && is_capitalized(word) && CALENDAR.as_chunks::<3>().0.iter().any(|name| name == word)
}

impl Word<'_> {
    fn is_value_of<const N: usize>(&self, keys: &[&str; N]) -> bool {
        matches!(
            self.separator,
            [b'='] | [b'=', b'"' | b'\''] | [b'"', b':', b'"'] | [b'"', b':', b' ', b'"']
        ) && is_among(self.previous, keys)
    }

    /// Whether the word is a variable by its form alone: an id, an email address, a date or the value of
    /// `user=`.
    pub(crate) fn is_variable(&self) -> bool {
        let [has_slot, has_dot, has_at] = [SLOT, DOT, AT].map(|class| self.classes & class != 0);
        // A word with dots may be a class name or a host name.
        (has_slot && !has_dot)
            || (has_at && has_dot)
            || is_date(self.text)
            || (!self.text.is_empty() && self.is_value_of(&USER_KEYS))
    }

    /// Returns the number of distinct words needed to treat this position as a variable, or `None` if the
    /// word describes an outcome.
    pub(crate) fn values_min(&self, is_error: bool) -> Option<usize> {
        let ends_with = |ending: &&str| self.text.len() > 5 && self.text.ends_with(ending.as_bytes());
        if is_among(self.text, &OUTCOMES)
            || OUTCOME_ENDINGS.iter().any(ends_with)
            || self.is_value_of(&OUTCOME_KEYS)
        {
            None
        } else if VERB_ENDINGS.iter().any(ends_with) {
            Some(MANY_VALUES_MIN)
        } else if is_among(self.previous, &USER_KEYS) && !self.separator.contains(&b':') {
            Some(NAMES_MIN)
        } else if self.classes & LOWER_CASE == 0 {
            // All-caps words are constants, and in a script without spaces a word is a whole sentence.
            None
        } else {
            // In an error, a word with few distinct values is more often a service or a reason than a person.
            Some(if is_error && !is_among(self.previous, &["for", "by", "as"]) {
                MANY_VALUES_MIN
            } else {
                VALUES_MIN
            })
        }
    }
}
