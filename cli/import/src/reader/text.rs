//! Extracts the timestamp and level from a plain text line. The body remains the line, byte for byte.

use crate::entry::{EntryFactory, LineEnvelope, ParseNotes, SourceValue, is_near};
use crate::kind::LineKind;
use siltstone_core::Severity;
use siltstone_line::plain::UncoloredPrefix;
use siltstone_line::severity::{self, is_only_a_level};
use siltstone_line::timestamp::{ParsedTimestamp, iso_timestamp_at_start, timestamp_at_start};
use std::borrow::Cow;

/// The format, timestamp and severity detected at the start of a line.
pub(super) struct LineHeader {
    pub(super) kind: LineKind,
    pub(super) stamp: Option<ParsedTimestamp>,
    pub(super) severity: Option<Severity>,
}

impl LineHeader {
    /// Parses the start of a line without colors. `outer` is its envelope.
    pub(super) fn of(line: &[u8], detect_timestamps: bool, maker: &EntryFactory, outer: &LineEnvelope) -> Self {
        let reference_ns = maker.reference_ns(outer.timestamp_ns);
        let plainest = if detect_timestamps { iso_timestamp_at_start(line, reference_ns) } else { None };
        // Structured fields start with a name or a bracket.
        if detect_timestamps
            && plainest.is_none()
            && let Some(start) = Self::of_fields(line, maker, outer)
        {
            return start;
        }
        let found = if detect_timestamps { plainest.or_else(|| timestamp_at_start(line, reference_ns)) } else { None };
        let (stamp, end) = found.map_or((None, 0), |(stamp, end)| (Some(stamp), end));
        let kind = kind_of(line, stamp.is_some(), &line[end..]);
        // The HTTP status of a request is not the severity of the line.
        let severity = if kind == LineKind::Access { None } else { severity::of_plain(line, plainest.map(|(_, bytes)| bytes)) };
        Self { kind, stamp, severity }
    }

    /// Parses a line that consists only of fields. Objects that reach this point are bodies of other records, or not strict JSON.
    fn of_fields(line: &[u8], maker: &EntryFactory, outer: &LineEnvelope) -> Option<Self> {
        let (kind, (stamp, severity)) = if siltstone_line::is_logfmt(line) {
            let pairs = siltstone_line::logfmt(line).map(|pair| (Cow::Borrowed(pair.key), SourceValue::Text(pair.value)));
            (LineKind::Logfmt, maker.time_and_severity(pairs, outer))
        } else if line.starts_with(b"{") && siltstone_line::object_in(line).is_some() {
            let fields = siltstone_line::fields(line).into_iter().map(|(name, value)| (Cow::Owned(name), SourceValue::from(value)));
            (LineKind::Json, maker.time_and_severity(fields, outer))
        } else {
            return None;
        };
        (stamp.is_some() || severity.is_some()).then_some(Self { kind, stamp, severity })
    }

    /// Returns the timestamp, unless it is far from the write time, which means that it lacks its zone.
    pub(super) fn timestamp_ns(&self, outer: &LineEnvelope) -> Option<i64> {
        let ns = self.stamp.and_then(ParsedTimestamp::ns)?;
        outer.timestamp_ns.is_none_or(|written_ns| is_near(ns, written_ns)).then_some(ns)
    }

    pub(super) fn notes(&self) -> ParseNotes {
        let timestamp_unreadable = self.stamp.is_some_and(|stamp| stamp.ns().is_none());
        ParseNotes { timestamp_unreadable, zone_unknown: self.stamp == Some(ParsedTimestamp::UnknownZone), ..ParseNotes::default() }
    }
}

fn kind_of(line: &[u8], is_dated: bool, behind_time: &[u8]) -> LineKind {
    match line {
        [b'<', b'0'..=b'9', ..] => LineKind::Syslog,
        [b'I' | b'W' | b'E' | b'F', digits @ ..] if digits.len() > 4 && digits[..4].iter().all(u8::is_ascii_digit) && digits[4] == b' ' => {
            LineKind::Klog
        }
        _ if !is_dated => LineKind::Text,
        // host identity user [time] "GET / HTTP/1.1"
        _ if behind_time.starts_with(b" \"") && line.first() != Some(&b'[') => LineKind::Access,
        // Mar  2 04:02:21 host program[7]: text
        [b'A'..=b'Z', b'a'..=b'z', b'a'..=b'z', b' ', b' ' | b'0'..=b'9', b'0'..=b'9', b' ', ..] => LineKind::Syslog,
        _ => LineKind::Dated,
    }
}

/// Strips color codes. For a colored line, only the start is returned, which is where timestamps and levels appear.
pub(super) fn without_colours(line: &[u8]) -> Cow<'_, [u8]> {
    UncoloredPrefix::of(line).map_or(Cow::Borrowed(line), |plain| Cow::Owned(plain.bytes().to_vec()))
}

/// Returns the leading level of an undated line, and whether it is in logger style (`ERROR `, `[warn]`) rather than message style (`Error: `).
pub(super) fn level_at_start(line: &[u8]) -> Option<(Severity, bool)> {
    let (in_brackets, text) = line.strip_prefix(b"[").map_or((false, line), |rest| (true, rest));
    let (word, rest) = text.split_at(text.iter().position(|byte| !byte.is_ascii_alphabetic()).unwrap_or(text.len()));
    // "Error handling is on" is a sentence.
    let is_upper = word.len() > 2 && word.iter().all(u8::is_ascii_uppercase);
    let is_level = match rest.first() {
        Some(b']') => in_brackets,
        Some(b':') => true,
        Some(b' ' | b'\t' | b'|') | None => is_upper,
        _ => false,
    };
    let word = str::from_utf8(word).ok().filter(|word| is_level && word.len() > 2 && is_only_a_level(word))?;
    Some((Severity::of_word(word)?, is_upper || in_brackets))
}
