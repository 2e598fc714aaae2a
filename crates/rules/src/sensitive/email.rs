//! Finds e-mail addresses.

use super::{OnValue, escape_len, name_start, run_len};
use std::ops::Range;

/// The endings of systemd units and of files, which are not top-level domains.
const OTHER_SUFFIXES: [&str; 18] = [
    "service", "socket", "slice", "timer", "mount", "scope", "device", "path", "png", "jpg", "jpeg", "gif",
    "svg", "webp", "avif", "ico", "js", "css",
];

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
    for at in memchr::memchr_iter(b'@', text) {
        let mut start = at;
        loop {
            start -= match text[floor..start] {
                [.., b'\\', _, _, _, _, _] if letter_len(&text[start - 6..]) == 6 => 6,
                [.., 0xc3..=0xdf, 0x80..=0xbf] => 2,
                [.., b'a'..=b'z' | b'0'..=b'9' | b'.' | b'_' | b'+' | b'-' | b'\''] => 1,
                _ => break,
            };
        }
        if start > floor {
            start += escape_len(&text[start - 1..]).saturating_sub(1);
        }
        start += run_len(&text[start.min(at)..at], |byte| byte == b'\'');
        let host = at + 1;
        let mut end = host;
        while let len @ 1.. = letter_len(&text[end..]) {
            end += len;
        }
        end -= text[host..end].iter().rev().take_while(|byte| b".-".contains(byte)).count();
        if start < at && is_mail_domain(&text[host..end]) && !is_login(text, start..end) {
            found(start..end);
        }
        floor = host;
    }
}

fn is_mail_domain(host: &[u8]) -> bool {
    let is_suffix = |label: &[u8]| {
        label.len() >= 2
            && !label[0].is_ascii_digit()
            && !OTHER_SUFFIXES.iter().any(|suffix| suffix.as_bytes() == label)
    };
    let is_kubernetes = host.ends_with(b".svc") || host.ends_with(b".cluster.local");
    !is_kubernetes && host.split(|byte| *byte == b'.').skip(1).any(is_suffix)
}

/// Whether `USER@HOST` names a server: `git@host:repo`, `://user@host:5432` or `://user:password@host`.
fn is_login(text: &[u8], address: Range<usize>) -> bool {
    let (before, after) = (&text[..address.start], &text[address.end..]);
    let has_port = after.strip_prefix(b":").is_some_and(|port| {
        let digits = run_len(port, |byte| byte.is_ascii_digit());
        (1..=5).contains(&digits) && port.get(digits).is_none_or(|byte| b" /?\"'".contains(byte))
    });
    let is_password =
        before.strip_suffix(b":").is_some_and(|user| user[..name_start(user, user.len())].ends_with(b"://"));
    text[address].starts_with(b"git@") && matches!(after, [b':' | b'/', ..])
        || before.ends_with(b"://") && has_port
        || is_password
}
