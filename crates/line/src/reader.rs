//! Recognizes the format, timestamp and severity of a line. Import, OTLP, Loki's push and `_bulk` all use it.
//!
//! A line is read in layers: any prefixes (`prefix`), then the application's own line, which is JSON, logfmt
//! or text.

use crate::keys::{ConventionalKeys, HeaderKeys, KeyRole, RAW_LINE_KEYS};
use crate::logfmt::{is_logfmt, logfmt};
use crate::plain::UncoloredPrefix;
use crate::prefix::{SourceNames, after_container, after_names, after_tags, is_line_start};
use crate::scanner::{FIELD_NAME_BYTES_MAX, FieldScanner, LineField};
use crate::severity;
use crate::timestamp::{ParsedTimestamp, iso_timestamp_at_start, month_first_at_start, timestamp_at_start};
use crate::trace::trace_at_start;
use crate::value_syntax::{ValueSyntax, unescaped};
use siltstone_core::Severity;
use std::cell::RefCell;
use std::ops::Range;

thread_local! {
    static SCANNER: RefCell<FieldScanner> = RefCell::default();
}

/// A container's name, a tool's timestamp and syslog's header can precede the same line.
const PREFIXES_MAX: usize = 3;

/// What is known about the time of a line.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub struct LineContext {
    /// When a runtime received the line. A timestamp that is far from it lacks its zone, and is ignored.
    pub written_ns: Option<i64>,
    /// The approximate time of the source, which supplies a missing year.
    pub reference_ns: Option<i64>,
}

impl LineContext {
    /// Returns the best estimate of the line's time.
    #[must_use]
    pub fn reference(self) -> Option<i64> {
        self.written_ns.or(self.reference_ns)
    }

    /// Returns whether a timestamp agrees with the write time.
    #[must_use]
    pub fn admits(self, ns: i64) -> bool {
        const NEAR_NS: u64 = 600_000_000_000;
        self.written_ns.is_none_or(|written_ns| ns.abs_diff(written_ns) < NEAR_NS)
    }
}

/// The format of a line.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum LineFormat {
    /// A JSON object.
    Json,
    /// `key=value` pairs with a timestamp or a level.
    Logfmt,
    /// RFC 5424 or RFC 3164.
    Syslog,
    /// The Kubernetes klog format.
    Klog,
    /// A web server's access log.
    Access,
    /// Text with a timestamp.
    Dated,
    /// Other text.
    Text,
}

/// The format, timestamp and severity of a line.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct LineHeader {
    /// The format.
    pub format: LineFormat,
    /// The timestamp, which may be unreadable.
    pub timestamp: Option<ParsedTimestamp>,
    /// The severity.
    pub severity: Option<Severity>,
    /// The part that a tool may have put before every line, including those of a stack trace.
    pub prefix: Option<LinePrefix>,
}

/// A timestamp, the names of a source, or both. Offsets count the bytes of the line without its color codes.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct LinePrefix {
    /// The names, which are the same in all lines of a source. The application's line starts at the end of
    /// this range.
    pub names: Range<usize>,
    /// The format of the application's line.
    pub inner: LineFormat,
    /// Whether the application's line has a timestamp of its own.
    pub is_inner_dated: bool,
}

impl LinePrefix {
    const fn before_text(names: Range<usize>) -> Self {
        Self { names, inner: LineFormat::Text, is_inner_dated: false }
    }

    const fn before(names: Range<usize>, inner: &LineHeader) -> Self {
        Self { names, inner: inner.format, is_inner_dated: inner.timestamp.is_some() }
    }
}

impl LineHeader {
    /// The header of text without a timestamp, a severity or a prefix.
    pub const TEXT: Self = Self { format: LineFormat::Text, timestamp: None, severity: None, prefix: None };

    /// Returns the timestamp if it is readable and agrees with the write time.
    #[must_use]
    pub fn timestamp_ns(&self, context: LineContext) -> Option<i64> {
        self.timestamp?.ns().filter(|ns| context.admits(*ns))
    }
}

/// Reads the header of a line, or of the first line of an entry.
pub fn read_line(line: &[u8], context: LineContext, keys: &dyn HeaderKeys) -> LineHeader {
    read_usual_line(line, context)
        .unwrap_or_else(|| LayerReader { context, keys, needs_time: true }.read_colored(line, PREFIXES_MAX))
}

/// Returns the severity of [`read_line`] with conventional keys. It does not parse the times in a JSON line.
pub(crate) fn read_severity(line: &[u8], context: LineContext) -> Option<Severity> {
    let reader = LayerReader { context, keys: &ConventionalKeys, needs_time: false };
    read_usual_line(line, context).unwrap_or_else(|| reader.read_colored(line, PREFIXES_MAX)).severity
}

/// The fast path of [`read_line`], for `2026-03-02T04:02:21Z INFO …`. Returns `None` for any other line.
#[inline]
#[must_use]
pub fn read_usual_line(line: &[u8], context: LineContext) -> Option<LineHeader> {
    let (stamp, end) = iso_timestamp_at_start(line, context.reference())?;
    let severity = Some(severity::behind_time(line, end)?);
    let prefix = Some(LinePrefix::before_text(end + 1..end + 1));
    Some(LineHeader { format: LineFormat::Dated, timestamp: Some(stamp), severity, prefix })
}

#[derive(Clone, Copy)]
struct LayerReader<'k> {
    context: LineContext,
    keys: &'k dyn HeaderKeys,
    needs_time: bool,
}

impl LayerReader<'_> {
    fn read_colored(self, line: &[u8], prefixes: usize) -> LineHeader {
        match UncoloredPrefix::of(line) {
            None => self.read(line, prefixes),
            Some(plain) => self.read(plain.bytes(), prefixes),
        }
    }

    fn read(self, line: &[u8], prefixes: usize) -> LineHeader {
        let reference_ns = self.context.reference();
        if let Some((stamp, end)) = iso_timestamp_at_start(line, reference_ns) {
            return self.dated(line, stamp, end, true, prefixes);
        }
        if let Some(header) = self.object(line, prefixes).or_else(|| self.pairs(line)) {
            return header;
        }
        if let Some(rest) = after_container(line).filter(|_| prefixes > 0) {
            let inner = self.read(rest, prefixes - 1);
            let start = line.len() - rest.len();
            let prefix = Some(LinePrefix::before(0..start, &inner));
            // `error | disk full` has the same shape as a container's name.
            let severity = inner
                .severity
                .or_else(|| severity::of_plain(&line[..start], None).filter(|_| line[0] != b'['));
            return LineHeader { severity, prefix, ..inner };
        }
        if let Some((stamp, end)) =
            month_first_at_start(line).or_else(|| timestamp_at_start(line, reference_ns))
        {
            return self.dated(line, stamp, end, false, prefixes);
        }
        if let Some(header) = after_tags(line)
            .take_while(|_| prefixes > 0)
            .find_map(|rest| self.tagged(line, rest, prefixes - 1))
        {
            return header;
        }
        let severity =
            severity::of_plain(line, None).or_else(|| trace_at_start(line).map(|(_, severity)| severity));
        LineHeader { format: format_of(line, None), timestamp: None, severity, prefix: None }
    }

    /// Reads the text after the tags of a line, if it has a timestamp or fields.
    fn tagged(self, line: &[u8], rest: &[u8], prefixes: usize) -> Option<LineHeader> {
        let has_time = || {
            timestamp_at_start(rest, self.context.reference())
                .is_some_and(|(stamp, _)| stamp != ParsedTimestamp::Unreadable)
        };
        // The timestamp decides whether the tags are a prefix, so it is always read.
        let inner = (is_line_start(rest) || has_time())
            .then(|| Self { needs_time: true, ..self }.read(rest, prefixes))?;
        let severity = severity::of_plain(&line[..line.len() - rest.len()], None).or(inner.severity);
        (inner.timestamp.is_some() || inner.severity.is_some()).then_some(LineHeader {
            severity,
            prefix: None,
            ..inner
        })
    }

    /// Reads a line whose timestamp ends at `end`.
    fn dated(
        self,
        line: &[u8],
        stamp: ParsedTimestamp,
        end: usize,
        is_iso: bool,
        prefixes: usize,
    ) -> LineHeader {
        let format = format_of(line, Some(&line[end..]));
        let mut header = LineHeader { format, timestamp: Some(stamp), severity: None, prefix: None };
        // The HTTP status of a request is not the severity of the line.
        if format == LineFormat::Access {
            return header;
        }
        let lowercase = if line[0].is_ascii_digit() || line[0] == b'[' {
            severity::lowercase_at_start(&line[end..])
        } else {
            None
        };
        let level_before =
            |until: usize| lowercase.or_else(|| severity::of_plain(&line[..until], is_iso.then_some(end)));
        let text = match &line[end..] {
            [b' ', text @ ..] | text @ [] if format != LineFormat::Klog && prefixes > 0 => text,
            _ => return LineHeader { severity: level_before(line.len()), ..header },
        };
        let names = after_names(text);
        let (kind, rest) = (names.map(|(kind, _)| kind), names.map_or(text, |(_, rest)| rest));
        let names = line.len() - text.len()..line.len() - rest.len();
        // Tools write RFC 3339 with a `T`. Any other timestamp is the application's own, unless a line
        // obviously starts after it.
        if kind.is_none() && !(is_iso && line[10] == b'T') && !is_line_start(rest) {
            return LineHeader {
                severity: level_before(line.len()),
                prefix: Some(LinePrefix::before_text(names)),
                ..header
            };
        }
        let context = LineContext { written_ns: stamp.ns().or(self.context.written_ns), ..self.context };
        let inner = Self { context, ..self }.read(rest, prefixes - 1);
        let outer_level = if kind == Some(SourceNames::Words) || !is_iso && kind.is_none() {
            level_before(names.end)
        } else {
            lowercase
        };
        header.severity = outer_level.or(inner.severity);
        if inner.format == LineFormat::Json || kind == Some(SourceNames::Cri) || stamp.ns().is_none() {
            header.timestamp = inner.timestamp_ns(context).map(ParsedTimestamp::At).or(header.timestamp);
        }
        LineHeader { prefix: Some(LinePrefix::before(names, &inner)), ..header }
    }

    /// Reads a line of pairs. Loggers write their own pairs first, so the first usable value wins.
    fn pairs(self, line: &[u8]) -> Option<LineHeader> {
        if !is_logfmt(line) {
            return None;
        }
        let (mut timestamp, mut severity, mut pairs) = (None, None, logfmt(line));
        while let Some((name, value, _)) =
            pairs.next_place().filter(|_| timestamp.is_none() || severity.is_none())
        {
            let Ok(name) = str::from_utf8(&line[name]) else { continue };
            let Some((key, text)) =
                self.keys.header_key(name).and_then(|key| Some((key, str::from_utf8(&line[value]).ok()?)))
            else {
                continue;
            };
            match key.role {
                KeyRole::Time if timestamp.is_none() => timestamp = key.timestamp(text, self.context),
                KeyRole::Severity if severity.is_none() => {
                    severity = self.keys.severity(key, name, text, &|name| crate::field(line, name).is_some())
                }
                _ => {}
            }
        }
        (timestamp.is_some() || severity.is_some()).then_some(LineHeader {
            format: LineFormat::Logfmt,
            timestamp,
            severity,
            prefix: None,
        })
    }

    /// Reads a JSON object. Its keys may be in any order, so the preferred key with a usable value wins.
    fn object(self, line: &[u8], prefixes: usize) -> Option<LineHeader> {
        line.trim_ascii_start().first().filter(|first| **first == b'{')?;
        let (mut time, mut level) = (None::<((bool, usize), ParsedTimestamp)>, None::<(usize, Severity)>);
        let message = with_scanner(self.keys.name_bytes_max(), |scanner| {
            let mut fields = scanner.scan_object(line)?;
            // Only conventional keys are read without times.
            let is_severity = |name: &str| {
                ConventionalKeys.header_key(name).is_some_and(|key| key.role == KeyRole::Severity)
            };
            let is_read = |field: &LineField<'_>| {
                self.needs_time || field.derived(|name| is_severity(name).into()) != 0
            };
            for field in fields.clone().filter(is_read) {
                let (name, value) = (field.name(), field.value);
                let Some(key) = self.keys.header_key(name) else { continue };
                let Some(text) = str::from_utf8(&line[value])
                    .ok()
                    .filter(|text| *text != "null")
                    .map(|text| unescaped(text, false))
                else {
                    continue;
                };
                match key.role {
                    KeyRole::Time => {
                        let found = key
                            .timestamp(&text, self.context)
                            .map(|stamp| ((stamp.ns().is_none(), key.rank), stamp));
                        time =
                            found.filter(|(order, _)| time.is_none_or(|(best, _)| *order <= best)).or(time);
                    }
                    KeyRole::Severity if level.is_none_or(|(best, _)| key.rank <= best) => {
                        let found =
                            self.keys.severity(key, name, &text, &|name| crate::field(line, name).is_some());
                        level = found.map(|severity| (key.rank, severity)).or(level);
                    }
                    KeyRole::Severity => {}
                }
            }
            level = level.or_else(|| {
                let has_key = |key: &str| fields.clone().any(|field| field.name() == key);
                severity::implied_by_keys(has_key).map(|severity| (0, severity))
            });
            // Such a value may be an application's entire line.
            let is_raw_line = |field: &LineField<'_>| {
                field.syntax == ValueSyntax::JsonText
                    && RAW_LINE_KEYS.iter().any(|key| key.eq_ignore_ascii_case(field.name()))
            };
            let is_needed = prefixes > 0 && ((self.needs_time && time.is_none()) || level.is_none());
            Some(is_needed.then(|| fields.find(is_raw_line)).flatten().map(|field| field.value))
        })?;
        let mut timestamp = time.map(|(_, stamp)| stamp);
        let mut severity = level.map(|(_, severity)| severity);
        if let Some(message) = message.and_then(|value| str::from_utf8(&line[value]).ok()) {
            let inner = self.read_colored(unescaped(message, false).as_bytes(), prefixes - 1);
            timestamp = timestamp.or_else(|| inner.timestamp_ns(self.context).map(ParsedTimestamp::At));
            severity = severity.or(inner.severity);
        }
        Some(LineHeader { format: LineFormat::Json, timestamp, severity, prefix: None })
    }
}

fn with_scanner<T>(name_bytes_max: usize, scan: impl FnOnce(&mut FieldScanner) -> T) -> T {
    if name_bytes_max > FIELD_NAME_BYTES_MAX {
        return scan(&mut FieldScanner::with_name_bytes_max(name_bytes_max));
    }
    SCANNER.with_borrow_mut(|scanner| {
        let result = scan(scanner);
        scanner.clear_line();
        result
    })
}

fn format_of(line: &[u8], behind_time: Option<&[u8]>) -> LineFormat {
    match (line, behind_time) {
        ([b'<', b'0'..=b'9', ..], _) => LineFormat::Syslog,
        ([b'I' | b'W' | b'E' | b'F', b'0'..=b'9', b'0'..=b'9', b'0'..=b'9', b'0'..=b'9', b' ', ..], _) => {
            LineFormat::Klog
        }
        (_, None) => LineFormat::Text,
        // host identity user [time] "GET / HTTP/1.1"
        ([first, ..], Some([b' ', b'"', ..])) if *first != b'[' => LineFormat::Access,
        // Mar  2 04:02:21 host program[7]: text
        ([b'A'..=b'Z', b'a'..=b'z', b'a'..=b'z', b' ', b' ' | b'0'..=b'9', b'0'..=b'9', b' ', ..], _) => {
            LineFormat::Syslog
        }
        _ => LineFormat::Dated,
    }
}

#[cfg(test)]
#[path = "reader_test.rs"]
mod tests;
