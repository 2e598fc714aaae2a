//! Locates the end of the text that tools put before an application's line.
//!
//! Sources: the output of `kubectl logs` (`--timestamps`, `--prefix`), `journalctl`, `aws logs tail`,
//! `logcli`, `stern` and `docker compose logs`; RFC 3164; the CRI logging format; and the log formats of Gin,
//! uWSGI, HAProxy, AWS load balancers and MySQL's slow query log.

use crate::logfmt::starts_with_pair;
use crate::severity::klog;
use crate::tokenizer::text_end;
use crate::trace::trace_at_start;

/// Kubernetes names have up to 253 characters.
const WORD_BYTES_MAX: usize = 256;

/// `stern` writes the namespace, the pod and the container.
const TAGS_MAX: usize = 3;

/// Returns whether a text starts in a way that the middle of a sentence does not: as JSON, pairs, klog or a
/// trace.
pub(crate) fn is_line_start(text: &[u8]) -> bool {
    text.starts_with(b"{\"")
        || klog(text).is_some()
        || starts_with_pair(text)
        || trace_at_start(text).is_some()
}

/// Splits off a word and the single space after it, so that the indentation of the rest is preserved.
fn word(text: &[u8]) -> Option<(&[u8], &[u8])> {
    let end = text
        .iter()
        .take(WORD_BYTES_MAX)
        .position(u8::is_ascii_whitespace)
        .filter(|end| *end > 0 && text[*end] == b' ')?;
    Some((&text[..end], &text[end + 1..]))
}

/// The names between a timestamp and an application's line.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum SourceNames {
    /// `stdout F`
    Cri,
    /// `{app="web"}`
    Labels,
    /// `host program[7]:`, or the name of a stream.
    Words,
}

/// Skips the names after a timestamp. Returns `None` unless they are unmistakable or followed by the start of
/// a line.
pub(crate) fn after_names(text: &[u8]) -> Option<(SourceNames, &[u8])> {
    if let Some(rest) = after_labels(text) {
        return Some((SourceNames::Labels, rest));
    }
    if is_line_start(text) {
        return None;
    }
    let (first, rest) = word(text)?;
    if is_line_start(rest) {
        return Some((SourceNames::Words, rest));
    }
    match (first, word(rest)?) {
        (b"stdout" | b"stderr", (b"F" | b"P", rest)) => Some((SourceNames::Cri, rest)),
        (_, ([.., b'0'..=b'9', b']', b':'], rest)) => Some((SourceNames::Words, rest)),
        (_, ([.., b':'], rest)) if is_line_start(rest) => Some((SourceNames::Words, rest)),
        _ => None,
    }
}

/// Skips `{name="value", …}` and the padding after it.
fn after_labels(text: &[u8]) -> Option<&[u8]> {
    let mut rest = text.strip_prefix(b"{")?;
    loop {
        if let Some(line) = rest.strip_prefix(b"} ") {
            return Some(&line[line.iter().take_while(|byte| **byte == b' ').count()..]);
        }
        let name = rest.iter().take_while(|byte| byte.is_ascii_alphanumeric() || **byte == b'_').count();
        rest = rest[name..].strip_prefix(b"=")?;
        rest = &rest[text_end(rest, 0)?..];
        rest = rest.strip_prefix(b", ").unwrap_or(rest);
    }
}

const fn is_name(byte: u8) -> bool {
    matches!(byte, b'a'..=b'z' | b'0'..=b'9' | b'-' | b'_' | b'.')
}

/// Skips the name of a container: `web  | ` or `[pod/web-0/app] `.
pub(crate) fn after_container(line: &[u8]) -> Option<&[u8]> {
    if line.starts_with(b"[pod/") {
        return word(line).filter(|(name, _)| name.ends_with(b"]")).map(|(_, rest)| rest);
    }
    line.first().filter(|first| first.is_ascii_lowercase())?;
    let name = line.iter().take(WORD_BYTES_MAX).take_while(|byte| is_name(**byte)).count();
    match line[name..].strip_prefix(b" ")?.trim_ascii_start() {
        [b'|', b' ', rest @ ..] | [b'|', rest @ ..] => Some(rest),
        _ => None,
    }
}

/// Returns the places near the start of a line where its timestamp or its fields may begin: after `[GIN]`, an
/// address, a protocol or a pod. Ordinary words are not tags, because a date after them is a part of a
/// message.
pub(crate) fn after_tags(line: &[u8]) -> impl Iterator<Item = &[u8]> {
    let (mut rest, mut is_tagged) = (line, false);
    let tags = std::iter::from_fn(move || {
        let (is_tag, after) = tag(rest)?;
        (rest, is_tagged) = (after, is_tagged || is_tag);
        Some(is_tagged.then_some(after))
    });
    tags.take(TAGS_MAX).flatten()
}

/// Skips a name or a group in brackets. Also returns whether it is more than an ordinary word.
fn tag(text: &[u8]) -> Option<(bool, &[u8])> {
    let start = &text[..text.len().min(WORD_BYTES_MAX)];
    if let Some(rest) = text.strip_prefix(b"# Time: ") {
        return Some((true, rest));
    }
    if text.starts_with(b"[pid: ") {
        return Some((true, &text[memchr::memmem::find(start, b"} [")? + 2..]));
    }
    if text.starts_with(b"[") {
        return Some((true, text[memchr::memchr(b']', start)? + 1..].strip_prefix(b" ")?));
    }
    let (name, rest) =
        text.split_at(start.iter().take_while(|byte| is_name(**byte) || matches!(byte, b':' | b'/')).count());
    let is_word = name.iter().all(u8::is_ascii_lowercase)
        && !matches!(name, b"http" | b"https" | b"grpcs" | b"ws" | b"wss");
    let is_whole = name.first()?.is_ascii_alphanumeric() && name.last()?.is_ascii_alphanumeric();
    Some((!is_word, rest.strip_prefix(b" ").filter(|_| is_whole)?))
}
