//! Finds passwords, tokens and keys, by their form or by their name.

use super::{
    OnValue, Pairs, SecretKind, ends_with_any, is_word_start, name_end, name_start, run_len, strip_word,
};
use aho_corasick::{AhoCorasick, MatchKind};
use memchr::memmem;
use std::ops::Range;
use std::sync::LazyLock;

/// The ends of the names whose values are secret.
const SECRET_NAMES: [(&str, SecretKind); 11] = [
    ("password", SecretKind::Password),
    ("passwords", SecretKind::Password),
    ("passwd", SecretKind::Password),
    ("passphrase", SecretKind::Password),
    ("pwd", SecretKind::Password),
    ("identified by", SecretKind::Password),
    ("secret", SecretKind::Token),
    ("token", SecretKind::Token),
    ("authorization", SecretKind::Authorization),
    ("cookie", SecretKind::Cookie),
    ("cookies", SecretKind::Cookie),
];

/// The words before `key` that make it a secret.
const SECRET_KEYS: [&str; 5] = ["api", "access", "secret", "private", "account"];

/// The words after `password` that still name one.
const PASSWORD_VARIANTS: [&str; 12] = [
    "confirmation",
    "confirm",
    "again",
    "repeat",
    "new",
    "old",
    "current",
    "plain",
    "hash",
    "value",
    "1",
    "2",
];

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

/// A URL with a password contains all of these.
pub(crate) const URL_MARKS: [&[&str]; 2] = [&["@"], &["://"]];

/// A text with any other token contains one of these. The letters of a group rarely combine to other words.
pub(crate) const TOKEN_MARKS: [&[&str]; 10] = [
    &["pass", "pwd"],
    &["secr", "toke"],
    &["oriz", "bear"],
    &["_key", "-key", ".key", " key", "ikey", "skey", "tkey", "ekey"],
    &["eyj", "xox"],
    &["akia", "asia", "aiza"],
    &["ghp_", "gho_", "ghs_", "ghu_", "glpa"],
    &["b_pa", "k_li"],
    &["cook", "-beg"],
    &["d by"],
];

const PEM_START: &[u8] = b"-----begin ";

/// Finds the starts of tokens and the words before them.
static TOKEN_WORDS: LazyLock<AhoCorasick> = LazyLock::new(|| {
    let starts = TOKEN_STARTS.map(|(start, _)| start).into_iter();
    let words = starts.chain(SECRET_NAMES.map(|(name, _)| name)).chain(["bearer ", "key"]).map(str::as_bytes);
    let mut builder = AhoCorasick::builder();
    builder.match_kind(MatchKind::LeftmostFirst).build(words.chain([PEM_START])).expect("short constants")
});

/// Returns the kind of secret that a field with this name holds.
fn kind_of(name: &[u8]) -> Option<SecretKind> {
    let of = |name: &[u8]| match strip_word(name, "key") {
        Some(kind) => ends_with_any(kind, &SECRET_KEYS).then_some(SecretKind::Token),
        None => SECRET_NAMES.iter().find(|(word, _)| name.ends_with(word.as_bytes())).map(|(_, kind)| *kind),
    };
    of(name).or_else(|| {
        let mut kinds = PASSWORD_VARIANTS.iter().filter_map(|word| of(strip_word(name, word)?));
        kinds.find(|kind| *kind == SecretKind::Password || name.ends_with(b"value"))
    })
}

/// Whether the value of a secret name is no secret: a working directory, or a measurement of a language
/// model.
fn is_harmless(name: &[u8], value: &[u8]) -> bool {
    /// The search continues within a harmless value, which would take quadratic time in a long one.
    const BYTES_MAX: usize = 256;
    if value.len() > BYTES_MAX {
        return false;
    }
    let number = value.strip_suffix(b"ms").or_else(|| value.strip_suffix(b"s")).unwrap_or(value);
    let number = number.strip_suffix(b",").unwrap_or(number);
    strip_word(name, "token").is_some_and(|kind| ends_with_any(kind, &["first", "per", "output"]))
        && number.iter().all(|byte| byte.is_ascii_digit() || *byte == b'.')
        || matches!(name, b"pwd" | b"oldpwd") && value.starts_with(b"/")
}

/// Whether an attribute, whose name is in lower case, is a secret or a member of an object that is one.
pub(crate) fn is_secret_attribute(name: &[u8], value: &[u8]) -> bool {
    kind_of(name).is_some() && !is_harmless(name, value) || memmem::find(name, b"password.").is_some()
}

/// Returns `false` only if no part of the text has a token or a secret name.
pub(crate) fn may_have_token(text: &[u8]) -> bool {
    let mut is_found = false;
    let is_name = |end: usize| !text[..end].ends_with(b"key") || kind_of(&text[..end]).is_some();
    scan(text, &|end| is_name(end).then_some(end - 1..end), &mut |_| is_found = true);
    is_found
}

pub(crate) fn tokens(text: &[u8], found: OnValue<'_>) {
    let pairs = Pairs::new(text);
    let named_value = |word_end: usize| {
        let end = name_end(text, word_end);
        let kind = kind_of(&text[..end]).filter(|_| !is_url_user(text, end))?;
        let value = pairs.value_after(end, kind)?;
        (!is_harmless(&text[name_start(text, end)..end], &text[value.clone()])).then_some(value)
    };
    scan(text, &named_value, found);
}

/// `named_value` receives the end of a word that may be part of a secret name.
fn scan(text: &[u8], named_value: &dyn Fn(usize) -> Option<Range<usize>>, found: OnValue<'_>) {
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
            (PEM_START, _) => private_key(text, end),
            _ => named_value(end),
        };
        let value = value.filter(|value| !value.is_empty());
        at = value.as_ref().map_or(end, |value| value.end);
        // An unquoted value can end with the name of the next one, as in `token=a,password: b`.
        if matches!(text[at - 1..], [b':' | b'=', b' ', ..]) {
            at = end.max(name_start(text, at - 1));
        } else if let Some(value) = &value {
            // So can it end with the start of a key, as in `private_key=-----BEGIN PRIVATE KEY-----`.
            let last = value.end.saturating_sub(PEM_START.len() - 1);
            at = if text[last..].starts_with(PEM_START) { end.max(last) } else { at };
        }
        value.into_iter().for_each(&mut *found);
    }
}

/// Returns the contents of a PEM block whose label starts at `at`, if it is a private key.
fn private_key(text: &[u8], at: usize) -> Option<Range<usize>> {
    const DASHES: &[u8] = b"-----";
    let label = &text[at..at + run_len(&text[at..], |byte| byte.is_ascii_alphanumeric() || byte == b' ')];
    memmem::find(label, b"private key")?;
    let start = at + label.len() + DASHES.len();
    let rest = text[at + label.len()..].strip_prefix(DASHES)?;
    Some(start..start + memmem::find(rest, b"-----end ").unwrap_or(rest.len()))
}

/// Whether the name that ends at `end` is the user before a URL's password.
fn is_url_user(text: &[u8], end: usize) -> bool {
    let start = name_start(text, end);
    text[..start].ends_with(b"://")
        && text.get(end) == Some(&b':')
        && url_password(text, start).is_some_and(|password| !password.is_empty())
}

/// Returns the password in the `USER:PASSWORD@` that starts at `at`.
fn url_password(text: &[u8], at: usize) -> Option<Range<usize>> {
    let authority = &text[at..at + run_len(&text[at..], |byte| byte > b' ' && !b"/\"".contains(&byte))];
    let user = &authority[..authority.iter().rposition(|byte| *byte == b'@')?];
    Some(at + user.iter().position(|byte| *byte == b':')? + 1..at + user.len())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_kind_of_token_has_a_mark() {
        let signs = ["", "_", "-", ".", " "];
        let keys = SECRET_KEYS.iter().flat_map(|kind| signs.map(|sign| format!("{kind}{sign}key")));
        let starts = TOKEN_STARTS.map(|(start, _)| start).into_iter().chain(["bearer ", "-----begin "]);
        for word in starts.chain(SECRET_NAMES.map(|(name, _)| name)).map(str::to_owned).chain(keys) {
            assert!(TOKEN_MARKS.concat().iter().any(|mark| word.contains(mark)), "{word}");
        }
    }
}
