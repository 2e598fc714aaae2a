//! Extracts structure from a log line: its JSON, logfmt or access log fields, its message, its [`timestamp`]
//! and its [`severity`].
//!
//! [`read_line`] recognizes the timestamp and severity for every way of ingesting lines; [`complete_entry`]
//! applies it to what a shipper sent. Fields are extracted from the stored line.
//!
//! These are the reference parsers, which work on one line at a time. Field boundaries are determined only by
//! quotes, brackets, commas, colons, equals signs and spaces, never by letters or digits. All lines of a
//! pattern therefore have their fields in the same positions, so [`FieldName`] can parse a pattern once for
//! all of its lines. Tests compare it with [`field`]. The exceptions, `timings` and `colored`, are read from
//! each line.
//!
//! Not handled here: the framing of lines in files, and mapping fields to entries (`siltstone-import`).

mod access;
mod colored;
mod entry;
mod json;
mod keys;
mod logfmt;
mod mask;
mod message;
mod pattern;
pub mod plain;
mod prefix;
mod proxy;
mod reader;
pub mod request;
mod scanner;
pub mod severity;
pub mod timestamp;
mod timings;
mod tokenizer;
mod trace;
mod value_syntax;

pub use access::is_access_field;
pub use colored::may_have_colored_fields;
pub use entry::{complete_entry, severity_of_fields};
pub use json::{json_elements, json_fields, object_in};
pub use keys::{ConventionalKeys, HeaderKey, HeaderKeys, KeyRole, RAW_LINE_KEYS, SEVERITY_KEYS, TIME_KEYS};
pub use logfmt::{LogfmtPair, LogfmtPairs, is_logfmt, logfmt};
pub use mask::{mask, masked_pattern, masked_ranges, pattern_of_line};
pub use message::{ERROR_KEYS, LineMessage, MESSAGE_KEYS, message};
pub use pattern::{
    FieldName, FieldPlace, FieldTemplate, NameTemplate, PatternField, PatternNames, TextTemplate,
    names_of_pattern,
};
pub use proxy::proxied_call;
pub use reader::{LineContext, LineFormat, LineHeader, LinePrefix, read_line, read_usual_line};
pub use scanner::{FIELD_NAME_BYTES_MAX, FieldScanner, LineField};
pub use timings::is_timing_field;
pub use tokenizer::{JsonError, JsonToken, JsonTokenizer, text_end};
pub use trace::{TraceKind, trace_at_start};
pub use value_syntax::{ValueSyntax, json_escape};

use siltstone_core::Value;
use std::ops::Range;

/// Returns the fields of a line in order: those of the JSON object that makes up or ends the line, otherwise
/// its `key=value` pairs. Empty for other text. In a multi-line entry, the object may be on the first line.
/// Access log fields come before all others. Color codes are ignored.
///
/// Nested objects are flattened with dotted names. If a name occurs more than once, the last value wins.
#[must_use]
pub fn fields(line: &[u8]) -> Vec<(String, Value)> {
    fields_where(line, &|_| true)
}

/// Like [`fields`], for the names that `is_wanted` accepts.
fn fields_where(line: &[u8], is_wanted: &dyn Fn(&str) -> bool) -> Vec<(String, Value)> {
    let line = &*colored::uncolored(line);
    let mut name = String::new();
    let named = collect(line, |keys, value, form| {
        let is_named = form.name_of(keys.iter().map(|key| &line[key.clone()]), &mut name);
        if is_named && is_wanted(&name) { Some((name.clone(), form.value(&line[value])?)) } else { None }
    });
    access::places(line)
        .chain(timings::places(line))
        .filter(|(name, _)| is_wanted(name))
        .filter_map(|(name, place)| Some((name.to_owned(), ValueSyntax::Positional.value(&line[place])?)))
        .chain(named)
        .collect()
}

/// Returns the value of one field of a line, consistent with [`fields`].
#[must_use]
pub fn field(line: &[u8], name: &str) -> Option<Value> {
    locate(&colored::uncolored(line), name).map(|(value, ..)| value)
}

/// Like [`field`], with the position of the value in the line, without quotes.
#[must_use]
pub fn field_with_range(line: &[u8], name: &str) -> Option<(Value, Range<usize>)> {
    let (value, _, range) = locate(&colored::uncolored(line), name)?;
    Some((value, colored::range_in_line(line, range)))
}

/// Finds a field in a line without colors.
fn locate(line: &[u8], name: &str) -> Option<(Value, ValueSyntax, Range<usize>)> {
    let decode =
        |form: ValueSyntax, range: Range<usize>| Some((form.value(&line[range.clone()])?, form, range));
    let mut found = String::new();
    let mut all = collect(line, |keys, value, form| {
        let key = &line[keys.last()?.clone()];
        if !name.as_bytes().ends_with(key) && !key.contains(&b'\\') {
            return None;
        }
        let is_named = form.name_of(keys.iter().map(|key| &line[key.clone()]), &mut found);
        if is_named && found == name { decode(form, value) } else { None }
    });
    all.pop().or_else(|| {
        decode(ValueSyntax::Positional, access::place(line, name).or_else(|| timings::place(line, name))?)
    })
}

/// Calls `each` with the key and value ranges of every field in order, and collects the results.
fn collect<T, F>(line: &[u8], mut each: F) -> Vec<T>
where
    F: FnMut(&[Range<usize>], Range<usize>, ValueSyntax) -> Option<T>,
{
    let mut found = Vec::new();
    for object in json::object_ranges(line) {
        if json::for_each_place(line, object, &mut |keys, value, form| found.extend(each(keys, value, form)))
        {
            return found;
        }
        found.clear();
    }
    let mut pairs = logfmt(line);
    while let Some((key, value, form)) = pairs.next_place() {
        found.extend(each(&[key], value, form));
    }
    found
}

#[cfg(test)]
#[path = "line_test.rs"]
mod tests;
