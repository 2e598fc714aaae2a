//! What a log line says of itself: the fields of a JSON object, of logfmt or of an access log in it, and which of them is the message.
//!
//! These are the plain readers: they look at one line, and are right. Where a field begins and ends is told by quotes, brackets, commas, colons,
//! equals signs and spaces alone, never by letters and digits. So all lines of a pattern have their fields at the same places, and [`FieldName`]
//! reads a pattern once for all of its lines; tests compare it with [`field`].
//!
//! What is deliberately not here: times and severities (`siltstone-import`), and what surrounds a line in files.

mod access;
mod json;
mod logfmt;
mod message;
mod pattern;
pub mod plain;
pub mod severity;
pub mod timestamp;
mod written;

pub use json::{json_fields, object_in};
pub use logfmt::{Pair, Pairs, is_logfmt, logfmt};
pub use message::{ERROR_KEYS, MESSAGE_KEYS, Message, message};
pub use pattern::{FieldName, FieldPlace, FieldTemplate, NameTemplate, PatternField, PatternNames, TextTemplate, names_of_pattern};
pub use written::Form;

use siltstone_core::Value;
use std::ops::Range;

/// The fields of a line, in its order: of the JSON object that the line is or ends with, else of the `key=value` pairs in it. Empty for other text.
/// Of an entry of several lines, the first one may have the object. A line of an access log has its own fields before these.
///
/// Nested objects are flattened, with dots between the names. A name may occur more than once: the last value counts.
#[must_use]
pub fn fields(line: &[u8]) -> Vec<(String, Value)> {
    let mut name = String::new();
    let named = collect(line, |keys, value, form| {
        let is_named = form.name_of(keys.iter().map(|key| &line[key.clone()]), &mut name);
        if is_named { Some((name.clone(), form.value(&line[value])?)) } else { None }
    });
    access::places(line).filter_map(|(name, place)| Some((name.to_owned(), Form::Positional.value(&line[place])?))).chain(named).collect()
}

/// The value of one field of a line, as [`fields`] has it.
#[must_use]
pub fn field(line: &[u8], name: &str) -> Option<Value> {
    let mut found = String::new();
    let mut all = collect(line, |keys, value, form| {
        let is_named = form.name_of(keys.iter().map(|key| &line[key.clone()]), &mut found);
        if is_named && found == name { form.value(&line[value]) } else { None }
    });
    all.pop().or_else(|| Form::Positional.value(&line[access::place(line, name)?]))
}

/// What `each` makes of the places of a line's names and values, in its order.
fn collect<T, F>(line: &[u8], mut each: F) -> Vec<T>
where
    F: FnMut(&[Range<usize>], Range<usize>, Form) -> Option<T>,
{
    let mut found = Vec::new();
    for object in json::object_ranges(line) {
        if json::for_each_place(line, object, &mut |keys, value, form| found.extend(each(keys, value, form))) {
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
