//! The fields that follow the combined format of an access log: the timings and upstreams of ingress-nginx,
//! or nginx's `$request_time` alone. Only queries read them: they have no columns and are not masked.
//!
//! Source: ingress-nginx, "Log format".

use crate::access::{self, is_number, quoted_after_space, word_after_space};
use std::ops::Range;

/// The names of nginx's variables, in line order.
const NAMES: [&str; 9] = [
    "request_length",
    "request_time",
    "proxy_upstream_name",
    "proxy_alternative_upstream_name",
    "upstream_addr",
    "upstream_response_length",
    "upstream_response_time",
    "upstream_status",
    "req_id",
];

/// The index of `request_time` in [`NAMES`].
const REQUEST_TIME: usize = 1;

/// The range of the value of each of [`NAMES`]; empty if there is none.
type TimingPlaces = [Range<usize>; NAMES.len()];

/// Whether an access log may have a field of this name that [`FieldScanner`](crate::FieldScanner) omits.
#[must_use]
pub fn is_timing_field(name: &str) -> bool {
    NAMES.contains(&name)
}

/// Returns the fields of a line in order, and the ranges of their values.
pub(crate) fn places(line: &[u8]) -> impl Iterator<Item = (&'static str, Range<usize>)> {
    named(line, all_places(line).filter(|places| is_seconds(&line[places[REQUEST_TIME].clone()])))
}

/// Returns the range of one field's value.
pub(crate) fn place(line: &[u8], name: &str) -> Option<Range<usize>> {
    is_timing_field(name).then(|| places(line))?.find(|(own, _)| *own == name).map(|(_, place)| place)
}

/// Returns the fields that the lines of a shape have if their digits are those of a request time.
pub(crate) fn possible_names(shape: &[u8]) -> impl Iterator<Item = &'static str> {
    named(shape, all_places(shape)).map(|(name, _)| name)
}

fn named(line: &[u8], places: Option<TimingPlaces>) -> impl Iterator<Item = (&'static str, Range<usize>)> {
    let all = NAMES.into_iter().zip(places.into_iter().flatten());
    all.filter(|(_, place)| !matches!(line[place.clone()], [] | [b'-']))
}

fn all_places(line: &[u8]) -> Option<TimingPlaces> {
    let end = access::combined_end(line)?;
    ingress(line, end).or_else(|| {
        // nginx's packaged configuration adds `"$http_x_forwarded_for"`.
        let end = quoted_after_space(line, end).map_or(end, |forwarded| forwarded.end + 1);
        let mut places = TimingPlaces::default();
        // The order of several numbers is unknown.
        places[REQUEST_TIME] = word_after_space(line, end)
            .filter(|time| is_decimal(&line[time.clone()]) && line[time.end..].trim_ascii().is_empty())?;
        Some(places)
    })
}

/// `LENGTH SECONDS [UPSTREAM] [ALTERNATIVE] …`. Old versions have no alternative.
fn ingress(line: &[u8], at: usize) -> Option<TimingPlaces> {
    let length = word_after_space(line, at).filter(|length| is_number(&line[length.clone()]))?;
    let time = word_after_space(line, length.end).filter(|time| is_decimal(&line[time.clone()]))?;
    let name = bracketed_after_space(line, time.end)?;
    let alternative = bracketed_after_space(line, name.end + 1).unwrap_or(name.end..name.end);
    let [address, bytes, seconds, status, id] = upstream(line, alternative.end + 1).unwrap_or_default();
    Some([length, time, name, alternative, address, bytes, seconds, status, id])
}

/// `ADDRESS LENGTH SECONDS STATUS ID`
fn upstream(line: &[u8], at: usize) -> Option<[Range<usize>; 5]> {
    let address = list_after_space(line, at, |_| true)?;
    let bytes = list_after_space(line, address.end, is_number)?;
    let seconds = list_after_space(line, bytes.end, is_decimal)?;
    let status = list_after_space(line, seconds.end, is_number)?;
    let id = word_after_space(line, status.end)
        .filter(|id| memchr::memchr2(b'=', b'"', &line[id.clone()]).is_none());
    Some([address, bytes, seconds, status, id.unwrap_or_default()])
}

/// nginx logs a value or a dash for each attempt, separated by `, ` or, after an internal redirect, ` : `.
fn list_after_space(line: &[u8], at: usize, is_value: fn(&[u8]) -> bool) -> Option<Range<usize>> {
    let mut end = at;
    loop {
        let word = &line[word_after_space(line, end)?];
        let value = word.strip_suffix(b",").unwrap_or(word);
        if value != b"-" && !is_value(value) {
            return None;
        }
        end += 1 + word.len();
        if line[end..].starts_with(b" : ") {
            end += 2;
        } else if value.len() == word.len() {
            return Some(at + 1..end);
        }
    }
}

fn bracketed_after_space(line: &[u8], at: usize) -> Option<Range<usize>> {
    let word = word_after_space(line, at)?;
    matches!(line[word.clone()], [b'[', .., b']']).then(|| word.start + 1..word.end - 1)
}

fn is_decimal(text: &[u8]) -> bool {
    memchr::memchr(b'.', text).is_some_and(|dot| is_number(&text[..dot]) && is_number(&text[dot + 1..]))
}

/// Whether a decimal is a duration with milliseconds, unlike `TLSv1.3`, `$gzip_ratio` or `$msec`.
fn is_seconds(text: &[u8]) -> bool {
    matches!(text, [whole @ .., b'.', b'0'..=b'9', b'0'..=b'9', b'0'..=b'9']
        if whole.len() <= 7 && whole.iter().all(u8::is_ascii_digit))
}
