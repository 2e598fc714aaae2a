//! Writes entries and table rows as CSV.

use super::ndjson::{attributes, formatted, time};
use siltstone_core::{Entry, Value};
use siltstone_render::csv::{self, text};
use siltstone_search::native::Cell;

/// Appends an entry with the columns of [`csv::ENTRY_COLUMNS`].
pub(super) fn entry(entry: &Entry, out: &mut Vec<u8>) {
    time(entry.timestamp_ns.unwrap_or_default(), out);
    out.push(b',');
    for tag in
        [entry.namespace.as_str(), &entry.deployment, &entry.pod, &entry.container, entry.severity.name()]
    {
        text(tag, out);
        out.push(b',');
    }
    // Strict validation is several times faster than the lossy conversion.
    match std::str::from_utf8(&entry.body) {
        Ok(body) => text(body, out),
        Err(_) => text(&String::from_utf8_lossy(&entry.body), out),
    }
    out.push(b',');
    object(&entry.attributes, out);
    out.push(b'\n');
}

/// Adds a cell with `fields` to the record that ends `out`.
pub(super) fn add_fields(fields: &[(String, Value)], out: &mut Vec<u8>) {
    out.pop();
    out.push(b',');
    object(fields, out);
    out.push(b'\n');
}

fn object(pairs: &[(String, Value)], out: &mut Vec<u8>) {
    if !pairs.is_empty() {
        let mut json = Vec::with_capacity(256);
        attributes(pairs, &mut json);
        csv::object(&json, out);
    }
}

/// Appends one record.
pub(super) fn record(cells: impl Iterator<Item = Cell>, out: &mut Vec<u8>) {
    csv::record(cells, out, |cell, out| match cell {
        Cell::Null => {}
        Cell::Bool(truth) => formatted(format_args!("{truth}"), out),
        Cell::Int(number) => formatted(format_args!("{number}"), out),
        Cell::Float(number) => formatted(format_args!("{number}"), out),
        Cell::Text(value) => text(&value, out),
        Cell::Time(time_ns) => time(time_ns, out),
    });
}
