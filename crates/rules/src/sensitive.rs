//! Finds e-mail addresses, card numbers and tokens in text that is in lower case. The ranges respect the
//! escapes of JSON and URLs, so that replacing them leaves a line's fields readable.

use aho_corasick::{AhoCorasick, MatchKind};
use siltstone_core::bytes::{ByteClass, DIGITS};
use std::ops::Range;
use std::sync::LazyLock;

/// Receives the range of each value.
pub(crate) type OnValue<'a> = &'a mut dyn FnMut(Range<usize>);

/// The ends of the names whose values are secret.
const SECRET_NAMES: [&str; 6] = ["password", "passwd", "passphrase", "secret", "token", "authorization"];

/// The words before `key` that make it a secret.
const SECRET_KEYS: [&str; 4] = ["api", "access", "secret", "private"];

/// The starts of JSON Web Tokens and of the keys of AWS, GitHub, GitLab, Google, Slack and Stripe, each with
/// the minimum length of the whole token.
const TOKEN_STARTS: [(&str, usize); 14] = [
    ("eyj", 30),
    ("akia", 20),
    ("asia", 20),
    ("ghp_", 30),
    ("gho_", 30),
    ("ghs_", 30),
    ("ghu_", 30),
    ("github_pat_", 30),
    ("glpat-", 26),
    ("aiza", 39),
    ("xoxb-", 20),
    ("xoxp-", 20),
    ("sk_live_", 20),
    ("rk_live_", 20),
];

/// A shorter word after "bearer" is prose.
const BEARER_BYTES_MIN: usize = 16;

/// A text with an address contains one of these.
pub(crate) const EMAIL_MARKS: [&[&str]; 2] = [&["@"], &["%40"]];

/// A URL with a password contains all of these.
pub(crate) const URL_MARKS: [&[&str]; 2] = [&["@"], &["://"]];

/// A text with any other token contains one of these. The letters of a group rarely combine to other words.
pub(crate) const TOKEN_MARKS: [&[&str]; 8] = [
    &["pass"],
    &["secr", "toke"],
    &["oriz", "bear"],
    &["_key", "-key", ".key", "ikey", "skey", "tkey", "ekey"],
    &["eyj", "xox"],
    &["akia", "asia", "aiza"],
    &["ghp_", "gho_", "ghs_", "ghu_", "glpa"],
    &["b_pa", "k_li"],
];

/// Finds the starts of tokens and the words before them.
static TOKEN_WORDS: LazyLock<AhoCorasick> = LazyLock::new(|| {
    let starts = TOKEN_STARTS.map(|(start, _)| start).into_iter();
    let words = starts.chain(SECRET_NAMES).chain(["bearer ", "key"]);
    AhoCorasick::builder().match_kind(MatchKind::LeftmostFirst).build(words).expect("a few short constants")
});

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

/// Returns the length of the character of a host name at the start of a text, or 0. Accented, Greek and
/// Cyrillic letters count, also as JSON escapes. Other scripts have no spaces around an address.
fn letter_len(text: &[u8]) -> usize {
    match text {
        [b'a'..=b'z' | b'0'..=b'9' | b'.' | b'-', ..] => 1,
        [0xc3..=0xdf, 0x80..=0xbf, ..] => 2,
        [b'\\', b'u', b'0', b'0', b'c'..=b'f', ..] | [b'\\', b'u', b'0', b'1'..=b'7', ..] => escape_len(text),
        _ => 0,
    }
}

pub(crate) fn emails(text: &[u8], found: OnValue<'_>) {
    // Nothing before this is read again, which keeps the time linear.
    let mut floor = 0;
    for at in memchr::memchr2_iter(b'@', b'%', text) {
        let host = match text[at..] {
            [b'@', ..] => at + 1,
            [b'%', b'4', b'0', ..] => at + 3,
            _ => continue,
        };
        let mut start = at;
        loop {
            start -= match text[floor..start] {
                [.., b'\\', _, _, _, _, _] if letter_len(&text[start - 6..]) == 6 => 6,
                [.., 0xc3..=0xdf, 0x80..=0xbf] => 2,
                [.., b'a'..=b'z' | b'0'..=b'9' | b'.' | b'_' | b'+' | b'-' | b'%' | b'\''] => 1,
                _ => break,
            };
        }
        if start > floor {
            start += escape_len(&text[start - 1..]).saturating_sub(1);
        }
        start += run_len(&text[start.min(at)..at], |byte| byte == b'\'');
        let mut end = host;
        while let len @ 1.. = letter_len(&text[end..]) {
            end += len;
        }
        end -= text[host..end].iter().rev().take_while(|byte| b".-".contains(byte)).count();
        let is_suffix = |label: &[u8]| label.len() >= 2 && !label[0].is_ascii_digit();
        if start < at && text[host..end].split(|byte| *byte == b'.').skip(1).any(is_suffix) {
            found(start..end);
        }
        floor = host;
    }
}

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
            let parts = triples(ByteClass([*b"09", *b"  ", *b"--"]).mask(text, block));
            starts &= parts >> 3 & parts >> 7 & parts >> 9;
        }
        while starts != 0 {
            let at = block + starts.trailing_zeros() as usize;
            starts &= starts - 1;
            if at >= floor
                && is_word_start(text, at)
                && !matches!(text[..at], [.., b'0'..=b'9', b'.'])
                && let Some(len) = card_len(&text[at..])
            {
                floor = at + len;
                found(at..floor);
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
        if !is_grouped || !matches!(text.get(at), Some(b' ' | b'-')) {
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

/// Whether the value of a field or an attribute with this name is a secret.
pub(crate) fn is_secret_name(name: &[u8]) -> bool {
    match name.strip_suffix(b"key") {
        Some([kind @ .., b'_' | b'-' | b'.'] | kind) => {
            SECRET_KEYS.iter().any(|word| kind.ends_with(word.as_bytes()))
        }
        None => SECRET_NAMES.iter().any(|word| name.ends_with(word.as_bytes())),
    }
}

/// A secret name before a NUL is reported too, because the value of an attribute follows it.
pub(crate) fn tokens(text: &[u8], found: OnValue<'_>) {
    let is_token = |byte: u8| byte.is_ascii_alphanumeric() || b"-_.+/=~".contains(&byte);
    // A URL can be the value of a secret name, and its user can be a token, so these are separate searches.
    let urls = memchr::memchr_iter(b':', text).filter(|at| text[*at..].starts_with(b"://"));
    urls.filter_map(|at| url_password(text, at + "://".len())).for_each(&mut *found);
    let mut at = 0;
    while let Some(mark) = TOKEN_WORDS.find(aho_corasick::Input::new(text).range(at..)) {
        let (start, end) = (mark.start(), mark.end());
        let value = match (&text[start..end], TOKEN_STARTS.get(mark.pattern().as_usize())) {
            (prefix, Some(&(_, len_min))) if is_word_start(text, start) => {
                let is_aws = matches!(prefix, b"akia" | b"asia");
                let len =
                    run_len(&text[start..], |byte| byte.is_ascii_alphanumeric() || !is_aws && is_token(byte));
                (len >= len_min).then_some(start..start + len)
            }
            (_, Some(_)) => None,
            (b"bearer ", _) => Some(end..end + run_len(&text[end..], is_token))
                .filter(|token| token.len() >= BEARER_BYTES_MIN),
            _ if !is_secret_name(&text[..end]) || is_url_user(text, end) => None,
            _ if text.get(end) == Some(&0) => Some(end..end + 1),
            _ => value_after(text, end),
        };
        let value = value.filter(|value| !value.is_empty());
        at = value.as_ref().map_or(end, |value| value.end);
        // An unquoted value can end with the name of the next one, as in `token=a,password: b`.
        if matches!(text[at - 1..], [b':' | b'=', b' ', ..]) {
            at = end.max(at - 1 - name_len(&text[..at - 1]));
        }
        value.into_iter().for_each(&mut *found);
    }
}

/// Whether the name that ends at `end` is the user before a URL's password.
fn is_url_user(text: &[u8], end: usize) -> bool {
    let start = end - name_len(&text[..end]);
    text[..start].ends_with(b"://")
        && text.get(end) == Some(&b':')
        && url_password(text, start).is_some_and(|password| !password.is_empty())
}

/// Returns the length of the name at the end of a text, up to 64.
fn name_len(text: &[u8]) -> usize {
    text.iter()
        .rev()
        .take(64)
        .take_while(|byte| byte.is_ascii_alphanumeric() || b"_-.".contains(byte))
        .count()
}

/// Returns the password in the `USER:PASSWORD@` that starts at `at`.
fn url_password(text: &[u8], at: usize) -> Option<Range<usize>> {
    let authority = &text[at..at + run_len(&text[at..], |byte| byte > b' ' && !b"/\"".contains(&byte))];
    let user = &authority[..authority.iter().rposition(|byte| *byte == b'@')?];
    Some(at + user.iter().position(|byte| *byte == b':')? + 1..at + user.len())
}

/// Returns the value that follows a name which ends at `at`, without its quotes.
fn value_after(text: &[u8], mut at: usize) -> Option<Range<usize>> {
    let skip = |at: usize, bytes: &[u8]| {
        let at = at + colors_len(&text[at..]);
        let mut end = at;
        while text.get(end).is_some_and(|byte| bytes.contains(byte)) && colors_len(&text[end..]) == 0 {
            end += 1;
        }
        end + colors_len(&text[end..])
    };
    let name = &text[..at];
    at += colors_len(&text[at..]);
    let is_quoted_name = skip(at, b"\\\"'") > at;
    at = skip(skip(at, b"\\\"'"), b" ");
    text.get(at).filter(|sign| b":=".contains(sign))?;
    // Headers are often printed as lists, and Rust prints options.
    at = skip(at + 1, b" >[");
    at += if text[at..].starts_with(b"some(") { "some(".len() } else { 0 };
    let start = at + run_len(&text[at..], |byte| byte == b'\\');
    if let Some(quote @ (b'"' | b'\'')) = text.get(start) {
        // This quote ends the JSON string that has the name.
        if !is_quoted_name
            && matches!(text[start + 1..], [b',', b'"' | b'\\' | b' ', ..] | [b'}' | b']', ..] | [])
        {
            return None;
        }
        // The closing quote has the same backslashes as the opening one.
        let depth = start - at;
        let is_closing = |end: &usize| {
            let slashes = text[..*end].iter().rev().take_while(|byte| **byte == b'\\').count();
            slashes % (2 * depth + 2) == depth
        };
        let mut ends = memchr::memchr_iter(*quote, &text[start + 1..]).map(|len| start + 1 + len);
        return Some(start + 1..ends.find(is_closing).map_or(text.len(), |end| end - depth));
    }
    let schemes = ["bearer ", "basic ", "token ", "apikey ", "negotiate ", "ntlm "];
    let start =
        at + schemes.into_iter().find(|word| text[at..].starts_with(word.as_bytes())).map_or(0, str::len);
    let ends: &[u8] = match name[..name.len() - name_len(name)].last() {
        _ if is_quoted_name => b"\"\\,}]{",
        Some(b'?' | b'&') => b"\"\\&",
        _ => b"\"\\",
    };
    let value = start..start + run_len(&text[start..], |byte| byte > b' ' && !ends.contains(&byte));
    (!matches!(&text[value.clone()], b"null" | b"true" | b"false")).then_some(value)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_kind_of_token_has_a_mark() {
        let keys =
            SECRET_KEYS.iter().flat_map(|kind| ["", "_", "-", "."].map(|sign| format!("{kind}{sign}key")));
        let others = TOKEN_STARTS.map(|(start, _)| start).into_iter().chain(SECRET_NAMES).chain(["bearer "]);
        for word in others.map(str::to_owned).chain(keys) {
            assert!(TOKEN_MARKS.concat().iter().any(|mark| word.contains(mark)), "{word}");
        }
    }
}
