//! The fields of a web server's access log, in the common and the combined format of Apache and nginx:
//! `192.0.2.7 - alice [02/Mar/2026:04:02:21 +0000] "GET /cart?id=7 HTTP/1.1" 502 12 "https://shop.example/"
//! "curl/8.0"`.
//!
//! The formats of proxies are in `proxy`, and the fields after the user agent in `timings`.
//!
//! As in patterns, a number is any alphanumeric run that contains a digit, so a line and its pattern parse
//! identically.

use crate::json::is_run;
use crate::proxy;
use crate::tokenizer::text_end;
use memchr::memmem::Finder;
use std::ops::Range;
use std::sync::LazyLock;

/// The field names, in line order.
pub(crate) const NAMES: [&str; 8] =
    ["remote_addr", "remote_user", "method", "path", "status", "bytes", "referer", "user_agent"];

/// Every access log line contains one of these words: the protocol or a month.
pub(crate) const WORDS: [&str; 13] =
    ["HTTP", "Jan", "Feb", "Mar", "Apr", "May", "Jun", "Jul", "Aug", "Sep", "Oct", "Nov", "Dec"];

/// The text between the time and the request.
pub(crate) const AFTER_TIME: &[u8] = b"] \"";

static AFTER_TIME_FINDER: LazyLock<Finder<'static>> = LazyLock::new(|| Finder::new(AFTER_TIME));

/// The range of the value of each of [`NAMES`]; empty if there is none.
pub(crate) type AccessPlaces = [Range<usize>; NAMES.len()];

/// Whether access logs have a field of this name.
#[must_use]
pub fn is_access_field(name: &str) -> bool {
    NAMES.contains(&name)
}

/// Returns the fields of a line in order, and the ranges of their values. A dash means no value.
pub(crate) fn places(line: &[u8]) -> impl Iterator<Item = (&'static str, Range<usize>)> {
    places_of_any_format(line).into_iter().flat_map(|places| named(line, places))
}

#[inline]
pub(crate) fn places_of_any_format(line: &[u8]) -> Option<AccessPlaces> {
    all_places(line).or_else(|| proxy::all_places(line))
}

/// Returns the places that have a value, in order, with their names.
pub(crate) fn named(line: &[u8], places: AccessPlaces) -> impl Iterator<Item = (&'static str, Range<usize>)> {
    let mut named: [_; NAMES.len()] = std::array::from_fn(|at| (NAMES[at], places[at].clone()));
    named.sort_unstable_by_key(|(_, place)| place.start);
    named.into_iter().filter(|(_, place)| !matches!(line[place.clone()], [] | [b'-']))
}

/// Returns the range of one field's value.
pub(crate) fn place(line: &[u8], name: &str) -> Option<Range<usize>> {
    if NAMES.contains(&name) {
        places(line).find(|(own, _)| *own == name).map(|(_, place)| place)
    } else {
        None
    }
}

/// Returns the end of the quoted user agent of a line in the combined format.
pub(crate) fn combined_end(line: &[u8]) -> Option<usize> {
    let [.., agent] = all_places(line)?;
    (agent.end > 0).then_some(agent.end + 1)
}

fn all_places(line: &[u8]) -> Option<AccessPlaces> {
    let time_end = AFTER_TIME_FINDER.find(line)?;
    let bracket =
        memchr::memrchr(b'[', &line[..time_end]).filter(|bracket| is_time(&line[bracket + 1..time_end]))?;
    let user = word_before(line, bracket)?;
    let address = word_before(line, word_before(line, user.start)?.start)?;
    let request = quoted_after_space(line, time_end + 1)?;
    let status = word_after_space(line, request.end + 1).filter(|status| is_number(&line[status.clone()]))?;
    let bytes = word_after_space(line, status.end)?;
    let referer = quoted_after_space(line, bytes.end);
    let agent = referer.as_ref().and_then(|referer| quoted_after_space(line, referer.end + 1));
    let (method, path) = method_and_path(&line[..request.end], request.start).unwrap_or_default();
    Some([address, user, method, path, status, bytes, referer.unwrap_or_default(), agent.unwrap_or_default()])
}

/// Parses the request at the end of `text`. Returns `None` if it is not an HTTP request line.
pub(crate) fn method_and_path(text: &[u8], start: usize) -> Option<(Range<usize>, Range<usize>)> {
    let method = start..start + text[start..].iter().take_while(|byte| byte.is_ascii_uppercase()).count();
    let target = word_after_space(text, method.end)?;
    let end = memchr::memchr(b'?', &text[target.clone()]).map_or(target.end, |length| target.start + length);
    Some((method, target.start..end))
}

/// Whether it begins like `02/Mar/2026`.
pub(crate) fn is_time(text: &[u8]) -> bool {
    let mut parts = text.splitn(3, |byte| *byte == b'/');
    let is_month = |part: &[u8]| WORDS[1..].iter().any(|month| month.as_bytes() == part);
    parts.next().is_some_and(is_number) && parts.next().is_some_and(is_month) && parts.next().is_some()
}

pub(crate) fn is_number(text: &[u8]) -> bool {
    text.iter().all(|byte| is_run(*byte)) && text.iter().any(u8::is_ascii_digit)
}

/// The word that ends one space before `at`.
pub(crate) fn word_before(line: &[u8], at: usize) -> Option<Range<usize>> {
    let before = line[..at].strip_suffix(b" ")?;
    Some(before.iter().rposition(u8::is_ascii_whitespace).map_or(0, |space| space + 1)..before.len())
}

/// The word that follows the space at `at`.
pub(crate) fn word_after_space(line: &[u8], at: usize) -> Option<Range<usize>> {
    let length = line[at..].strip_prefix(b" ")?.iter().take_while(|byte| !byte.is_ascii_whitespace()).count();
    Some(at + 1..at + 1 + length)
}

/// The quoted text that follows the space at `at`.
pub(crate) fn quoted_after_space(line: &[u8], at: usize) -> Option<Range<usize>> {
    let end = text_end(line, at + 1).filter(|_| line[at] == b' ')?;
    Some(at + 2..end - 1)
}
