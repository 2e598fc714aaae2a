//! Masks the field values, UUIDs and stack frames of a pattern, so that the lines of a statement share one.
//!
//! Segments store masked patterns, so a change to these rules, or to those for fields, needs a new segment
//! version. See `docs/internals/formats/pattern.md`.

use crate::ValueSyntax;
use crate::scanner::{FieldScanner, LineField};
use siltstone_core::bytes::{ByteClass, SHORT_BYTES, append_range, for_each_bit};
use siltstone_core::pattern::{ESCAPE_BYTE, PatternHash, RUN_BYTES, SLOT_BYTE, Split, is_run, split};
use std::borrow::Cow;
use std::cell::RefCell;
use std::ops::Range;

/// A line with fewer fields is a sentence, whose values are part of its meaning, or has only a time, a level
/// and a message.
const FIELDS_MIN: usize = 4;

/// Whether a key holds a message, an error, a level or an outcome. The list is a part of the segment format.
fn is_kept_key(key: &str) -> bool {
    matches!(key, "message" | "msg" | "MESSAGE" | "Message" | "@message" | "@m" | "short_message" | "log")
        || matches!(key, "text" | "body" | "Body" | "event" | "line" | "_raw" | "textPayload")
        || is_error_key(key)
        || matches!(key, "level" | "lvl" | "severity" | "reason" | "result" | "outcome" | "status" | "state")
}

fn is_error_key(key: &str) -> bool {
    matches!(key, "error" | "err" | "exception" | "error_message" | "cause")
}

/// Whether a field names the code that logged a line. Questions about an error often name its source.
fn is_source(name: &str) -> bool {
    matches!(name, "logger" | "logger_name" | "caller" | "component")
}

/// The properties of a field's name, as bits.
const KEPT: u16 = 1;
const KEPT_IF_PROSE: u16 = 2;
const ERROR: u16 = 4;
const SOURCE: u16 = 8;

#[cold]
fn properties_of(name: &str) -> u16 {
    let key = name.rsplit('.').next().unwrap_or(name);
    let may_be_prose = !["agent", "Agent", "stack"].iter().any(|word| name.contains(word));
    [
        (KEPT, is_kept_key(key)),
        (KEPT_IF_PROSE, may_be_prose),
        (ERROR, is_error_key(name)),
        (SOURCE, is_source(name)),
    ]
    .into_iter()
    .filter_map(|(bit, is_set)| is_set.then_some(bit))
    .sum()
}

/// A thread keeps no larger buffer.
const SHAPE_BYTES_MAX: usize = 64 << 10;

const ESC: u8 = 0x1b;

thread_local! {
    static BUFFERS: RefCell<(FieldScanner, Vec<u8>)> = RefCell::default();
}

/// Fills `ranges` with those of a pattern that are masked, in order. Each has the same tokens on its own as
/// within the pattern, and replacing it changes no other word.
pub fn masked_ranges(pattern: &[u8], ranges: &mut Vec<Range<usize>>) {
    ranges.clear();
    let has_rare_bytes = memchr::memchr3(ESCAPE_BYTE, b'\\', ESC, pattern).is_some();
    // This includes patterns that are masked already.
    if has_rare_bytes && memchr::memchr(ESCAPE_BYTE, pattern).is_some() {
        return;
    }
    if memchr::memchr2(b'=', b'"', pattern).is_some() {
        add_values(pattern, ranges);
    }
    let before_dash =
        |at: usize| ByteClass::of(b'-').mask(pattern, at + 1) & ByteClass::of(SLOT_BYTE).mask(pattern, at);
    for_each_bit(pattern, before_dash, |slot| {
        ranges.extend(uuid_end(pattern, slot + 1).map(|end| slot..end))
    });
    add_frames(pattern, ranges);
    ranges.sort_by_key(|range| range.start);
    let escaped = if has_rare_bytes { escaped_stretches(pattern) } else { Vec::new() };
    let is_cut = |at: usize| {
        escaped
            .get(escaped.partition_point(|stretch| stretch.end <= at))
            .is_some_and(|stretch| stretch.start < at)
    };
    let mut end = 0;
    ranges.retain(|range| {
        let joins_stretches = !escaped.is_empty()
            && [range.start, range.end - 1].map(|at| pattern[at]).contains(&b'"')
            && !pattern[..range.start].ends_with(b"\"");
        let is_masked = range.start >= end && !joins_stretches && !is_cut(range.start) && !is_cut(range.end);
        end = if is_masked { range.end } else { end };
        is_masked
    });
}

/// Replaces each range with a slot. A trailing escape byte, which readers ignore, distinguishes the result
/// from every unmasked pattern.
#[inline]
pub fn mask<'p>(
    pattern: &'p [u8],
    ranges: impl ExactSizeIterator<Item = Range<usize>>,
    buffer: &'p mut Vec<u8>,
) -> &'p [u8] {
    if ranges.len() == 0 {
        return pattern;
    }
    buffer.clear();
    buffer.reserve(pattern.len() + SHORT_BYTES);
    let mut copied = 0;
    for range in ranges {
        append_range(pattern, copied..range.start, buffer);
        buffer.push(SLOT_BYTE);
        copied = range.end;
    }
    buffer.extend_from_slice(&pattern[copied..]);
    buffer.push(ESCAPE_BYTE);
    buffer
}

/// Returns the masked form of a pattern.
#[must_use]
pub fn masked_pattern(pattern: &[u8]) -> Cow<'_, [u8]> {
    let (mut ranges, mut masked) = (Vec::new(), Vec::new());
    masked_ranges(pattern, &mut ranges);
    mask(pattern, ranges.into_iter(), &mut masked);
    if masked.is_empty() { pattern.into() } else { masked.into() }
}

/// Returns the masked pattern of a line, after its id.
#[must_use]
pub fn pattern_of_line(line: &[u8]) -> (PatternHash, Vec<u8>) {
    let mut parts = Split::default();
    split(line, &mut parts);
    let pattern = masked_pattern(parts.pattern()).into_owned();
    (PatternHash::of(&pattern), pattern)
}

fn add_values(pattern: &[u8], ranges: &mut Vec<Range<usize>>) {
    BUFFERS.with_borrow_mut(|(scanner, shape)| {
        shape.clear();
        shape.extend(pattern.iter().map(|byte| if *byte == SLOT_BYTE { b'0' } else { *byte }));
        add_values_of_shape(scanner, shape, ranges);
        if shape.len() > SHAPE_BYTES_MAX {
            (*scanner, *shape) = Default::default();
        }
    });
}

fn add_values_of_shape(scanner: &mut FieldScanner, shape: &[u8], ranges: &mut Vec<Range<usize>>) {
    let fields = scanner.scan(shape);
    if fields.len() < FIELDS_MIN {
        return;
    }
    let properties = |field: &LineField<'_>| field.derived(properties_of);
    let mut has_error = None;
    for field in fields.clone() {
        let is_error = |field: LineField<'_>| properties(&field) & ERROR != 0 && !field.value.is_empty();
        let properties = properties(&field);
        if let Some(part) = masked_part(&field, properties, shape)
            && RUN_BYTES.find(shape, part.clone()).is_some()
            && !(properties & SOURCE != 0 && *has_error.get_or_insert_with(|| fields.clone().any(is_error)))
        {
            ranges.push(part);
        }
    }
}

#[inline(always)]
fn masked_part(field: &LineField<'_>, properties: u16, shape: &[u8]) -> Option<Range<usize>> {
    let value = &field.value;
    let is_kept = match field.syntax {
        ValueSyntax::Positional if field.name() == "path" => {
            let query = shape[value.end..].strip_prefix(b"?")?;
            return Some(value.end + 1..value.end + 1 + memchr::memchr2(b' ', b'"', query)?);
        }
        ValueSyntax::Positional => field.name() == "method",
        ValueSyntax::JsonBare | ValueSyntax::JsonNested => false,
        _ => properties & KEPT != 0 || (properties & KEPT_IF_PROSE != 0 && is_prose(shape, value)),
    };
    (!is_kept).then(|| value.clone())
}

/// Adds each run of stack frames, from the text after its first `at`.
fn add_frames(pattern: &[u8], ranges: &mut Vec<Range<usize>>) {
    let mut frames: Vec<Range<usize>> = Vec::new();
    for start in memchr::memchr_iter(b'\n', pattern) {
        let end =
            memchr::memchr(b'\n', &pattern[start + 1..]).map_or(pattern.len(), |length| start + 1 + length);
        let [b'\n', b' ' | b'\t', line @ ..] = &pattern[start..end] else { continue };
        let Some(frame) = line.trim_ascii_start().strip_prefix(b"at ") else { continue };
        match frames.last_mut() {
            Some(before) if before.end == start => before.end = end,
            _ => frames.extend(frame.iter().copied().any(is_run).then_some(end - frame.len()..end)),
        }
    }
    ranges.append(&mut frames);
}

/// Whether a value has at least three words.
fn is_prose(shape: &[u8], value: &Range<usize>) -> bool {
    let after_space = |from: usize| Some(ByteClass::of(b' ').find(shape, from..value.end)? + 1);
    after_space(value.start).and_then(after_space).is_some() && value.len() >= 5
}

/// Returns the end of the four groups that follow the first group of a UUID. A group without a digit is not
/// a variable.
fn uuid_end(pattern: &[u8], dash: usize) -> Option<usize> {
    (0..4).try_fold(dash, |at, _| match &pattern[at..] {
        [b'-', SLOT_BYTE, ..] => Some(at + 2),
        [b'-', a, b, c, d, b'-', ..] if [a, b, c, d].into_iter().all(u8::is_ascii_hexdigit) => Some(at + 5),
        _ => None,
    })
}

/// Returns the texts between quotes that have an escape. The analyzer reads each as a whole.
fn escaped_stretches(pattern: &[u8]) -> Vec<Range<usize>> {
    let mut stretches = Vec::new();
    let mut end = 0;
    while let Some(at) = memchr::memchr2(b'\\', ESC, &pattern[end..]).map(|at| end + at) {
        end = memchr::memchr(b'"', &pattern[at..]).map_or(pattern.len(), |quote| at + quote);
        stretches.push(memchr::memrchr(b'"', &pattern[..at]).map_or(0, |quote| quote + 1)..end);
    }
    stretches
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn values_are_masked_and_messages_are_kept() {
        for (line, expected) in [
            (
                r#"{"msg":"paid 5","user":"ann","tags":["a"],"ms":1.5,"no":"-"}"#,
                r#"{"msg":"paid *","user":"*","tags":*,"ms":*,"no":"-"}$"#,
            ),
            (
                r#"level=warn why="disk is full" agent="a b c" at=eu"#,
                r#"level=warn why="disk is full" agent="*" at=*$"#,
            ),
            ("login failed user=ann tty=ssh by=key", "login failed user=ann tty=ssh by=key"),
            ("logger=db msg=slow a=x b=y", "logger=* msg=slow a=* b=*$"),
            ("logger=db err=full a=x b=y", "logger=db err=full a=* b=*$"),
            (r#"logger=db err="" a=x b=y"#, r#"logger=* err="" a=* b=*$"#),
            ("job 550e8400-abcd-41d4-a716-446655440000 done", "job * done$"),
            ("boom\n\tat a.B(B:1)\n\tat c.D\nCaused by: x", "boom\n\tat *\nCaused by: x$"),
            ("C:\\d\n\tat \"f\"\nx\\ny", "C:\\d\n\tat \"f\"\nx\\ny"),
            (r"a=C:\new b=x c=y d=z", r"a=C:\new b=x c=y d=z"),
            (
                r#"::1 - bob [1/Oct/20:1 +0] "GET /a?q=tea HTTP/1" 200 7 "-" "curl""#,
                r#"* - * [*/Oct/*:* +*] "GET /a?* HTTP/*" * * "-" "*"$"#,
            ),
        ] {
            let (_, pattern) = pattern_of_line(line.as_bytes());
            assert_eq!(*masked_pattern(&pattern), *pattern, "masking is idempotent");
            assert_eq!(
                String::from_utf8(pattern).unwrap().replace('\x11', "*").replace('\x10', "$"),
                expected
            );
        }
    }
}
