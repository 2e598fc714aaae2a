//! Finds payment card numbers and their security codes.

use super::{
    OnValue, Pairs, SecretKind, ends_with_any, is_word_start, name_end, name_start, run_len, strip_word,
};
use aho_corasick::AhoCorasick;
use siltstone_core::bytes::{ByteClass, DIGITS};
use siltstone_line::request::IdField;
use std::ops::Range;
use std::sync::LazyLock;

/// The name of a security code contains one of these.
pub(crate) const CODE_MARKS: [&[&str]; 2] = [&["cvv", "cvc", "cvn"], &["card", "security"]];

static CODE_WORDS: LazyLock<AhoCorasick> = LazyLock::new(|| {
    AhoCorasick::new(["cvv", "cvc", "cvn", "code", "verification"]).expect("short constants")
});

/// The digits of the longest card number.
const CARD_DIGITS_MAX: usize = 19;

pub(crate) fn cards(text: &[u8], found: OnValue<'_>) {
    let mut floor = 0;
    let triples = |mask: u64| mask & mask >> 1 & mask >> 2;
    // A number starts with 12 digits or separators, by which the blocks of 64 bytes overlap.
    for block in (0..text.len()).step_by(52) {
        // Unlike a date, it starts with four digits, any byte, and three digits.
        let digits = triples(DIGITS.mask(text, block));
        let mut starts = digits & digits >> 1 & digits >> 5;
        if starts != 0 {
            let parts = triples(ByteClass([*b"09", *b"  ", *b"+-"]).mask(text, block));
            starts &= parts >> 3 & parts >> 7 & parts >> 9;
        }
        while starts != 0 {
            let at = block + starts.trailing_zeros() as usize;
            starts &= starts - 1;
            if at >= floor
                && is_word_start(text, at)
                && !matches!(text[..at], [.., b'0'..=b'9', b'.'])
                && let Some(len) = card_len(&text[at..])
                && !follows_tracing_name(&text[..at])
            {
                floor = at + len;
                found(at..floor);
                code_after_card(text, floor, text[at] == b'3').into_iter().for_each(&mut *found);
            }
        }
    }
}

/// Returns the length of the longest card number at the start of a text. It is written without separators,
/// or in groups of which the first has four digits.
fn card_len(text: &[u8]) -> Option<usize> {
    let (mut digits, mut count, mut at, mut longest) = ([0; CARD_DIGITS_MAX], 0, 0, None);
    loop {
        let group = &text[at..at + run_len(&text[at..], |byte| byte.is_ascii_digit())];
        let Some(room) = digits.get_mut(count..count + group.len()).filter(|_| group.len() >= 3) else {
            return longest;
        };
        room.copy_from_slice(group);
        (count, at) = (count + group.len(), at + group.len());
        if !text.get(at).is_some_and(u8::is_ascii_alphabetic) && is_card(&digits[..count]) {
            longest = Some(at);
        }
        let is_grouped = if count == group.len() { count == 4 } else { group.len() <= 6 };
        if !is_grouped || !matches!(text.get(at), Some(b' ' | b'-' | b'+')) {
            return longest;
        }
        at += 1;
    }
}

/// Checks the ranges of the major networks, and the Luhn digit. Source: ISO/IEC 7812.
fn is_card(digits: &[u8]) -> bool {
    let is_issued = matches!(
        (digits, digits.len()),
        ([b'4', ..], 13 | 16 | 19)
            | ([b'5', ..] | [b'2', b'2'..=b'7', ..], 16)
            | ([b'3', b'4' | b'7', ..], 15)
            | ([b'3', b'0' | b'6' | b'8' | b'9', ..], 14 | 16)
            | ([b'3', b'5', ..] | [b'6', ..], 16 | 19)
    );
    let weighted = digits.iter().rev().enumerate().map(|(at, digit)| u32::from(digit - b'0') << (at % 2));
    is_issued && weighted.map(|value| value / 10 + value % 10).sum::<u32>() % 10 == 0
}

/// Whether a field holds the id of a trace, a span or a request, which can have only digits by chance.
pub(crate) fn is_tracing_name(name: &[u8]) -> bool {
    strip_word(name, "id").is_some_and(|kind| kind.ends_with(b"span"))
        || str::from_utf8(name).is_ok_and(|name| IdField::of(name).is_some())
}

fn follows_tracing_name(before: &[u8]) -> bool {
    let signs = before.iter().rev().take(6).take_while(|byte| b"\\\"':= ".contains(byte)).count();
    let end = before.len() - signs;
    is_tracing_name(&before[name_start(before, end)..end])
}

fn digits_len(text: &[u8]) -> usize {
    run_len(text, |byte| byte.is_ascii_digit())
}

/// Returns the code in `NUMBER 123` or `NUMBER|12/27|123`. Only American Express has four digits.
fn code_after_card(text: &[u8], end: usize, may_have_four: bool) -> Option<Range<usize>> {
    let number_after = |end: usize, signs: &[u8]| {
        let start = end + text[end..].iter().take(2).take_while(|byte| signs.contains(byte)).count();
        Some(start..start + digits_len(&text[start..])).filter(|number| start > end && !number.is_empty())
    };
    let year = number_after(end, b" |/,;")
        .filter(|month| month.len() <= 2)
        .and_then(|month| number_after(month.end, b"|/-,;"))
        .filter(|year| matches!(year.len(), 2 | 4));
    let code = year.map_or_else(|| number_after(end, b" |/"), |year| number_after(year.end, b" |/,;"))?;
    let continues = matches!(text[code.end..], [b'a'..=b'z', ..] | [b'.' | b':' | b'-', b'0'..=b'9', ..]);
    (!continues && (code.len() == 3 || may_have_four && code.len() == 4)).then_some(code)
}

fn is_code_name(name: &[u8]) -> bool {
    let name = name.strip_suffix(b"2").unwrap_or(name);
    let kind = ["code", "value", "number"].into_iter().find_map(|word| strip_word(name, word));
    ends_with_any(kind.unwrap_or(name), &["cvv", "cvc", "cvn"])
        || strip_word(name, "code").is_some_and(|kind| ends_with_any(kind, &["security", "card"]))
        || strip_word(kind.unwrap_or(name), "verification").is_some_and(|kind| kind.ends_with(b"card"))
}

/// Whether an attribute, whose name is in lower case, is a security code.
pub(crate) fn is_code_attribute(name: &[u8], value: &[u8]) -> bool {
    // A number has lost its leading zeros.
    is_code_name(name) && (1..=4).contains(&value.len()) && digits_len(value) == value.len()
}

/// Returns the ends of the names of security codes.
fn code_names(text: &[u8]) -> impl Iterator<Item = usize> {
    let ends = CODE_WORDS.find_iter(text).map(|word| name_end(text, word.end()));
    ends.filter(|end| is_code_name(&text[..*end]))
}

pub(crate) fn may_have_code(text: &[u8]) -> bool {
    code_names(text).next().is_some()
}

/// Finds the security codes that follow their names.
pub(crate) fn security_codes(text: &[u8], found: OnValue<'_>) {
    /// A code is this close to its name, also in XML or after `"value":`.
    const DISTANCE_MAX: usize = 48;
    for end in code_names(text) {
        let start = name_start(text, end).saturating_sub(1);
        let near = &text[start..text.len().min(end + DISTANCE_MAX)];
        let value = Pairs::new(near).value_after(end - start, SecretKind::Token);
        let at = value.map_or(end + usize::from(text.get(end) == Some(&b' ')), |value| start + value.start);
        let len = digits_len(&text[at..]);
        if matches!(len, 3 | 4) {
            found(at..at + len);
        }
    }
}
