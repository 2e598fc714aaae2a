//! Writes rows as NDJSON. The bytes equal those of `siltstone_render`, which the tests use as the reference
//! implementation.

use crate::convert::wire_row;
use serde::Serialize;
use siltstone_core::{Entry, Value};
use siltstone_search::native::Cell;
use siltstone_search::query::FoundRow;
use std::collections::BTreeMap;
use std::fmt::Arguments;
use std::io::Write;

/// Appends an entry as an object with sorted keys.
pub(super) fn entry(row: &FoundRow, out: &mut Vec<u8>) {
    let FoundRow { address, entry, flags, score, ranks, distance, .. } = row;
    let Entry {
        namespace,
        deployment,
        pod,
        container,
        timestamp_ns,
        severity,
        body,
        attributes: pairs,
        vectors,
    } = entry;
    // Rare in an export, so these use the slower reference implementation.
    if ranks.is_some() || distance.is_some() || !vectors.is_empty() {
        json(&siltstone_render::row_json(&wire_row(row.clone())), out);
        out.push(b'\n');
        return;
    }
    formatted(format_args!("{{\"address\":\"{address}\""), out);
    if !pairs.is_empty() {
        out.extend_from_slice(b",\"attributes\":");
        attributes(pairs, out);
    }
    out.extend_from_slice(b",\"body\":");
    if let Ok(text) = std::str::from_utf8(body) {
        string(text, out);
    } else {
        json(&String::from_utf8_lossy(body), out);
        out.extend_from_slice(b",\"body_hex\":\"");
        out.extend(
            body.iter()
                .flat_map(|byte| [byte >> 4, byte & 15])
                .map(|digit| b"0123456789abcdef"[usize::from(digit)]),
        );
        out.push(b'"');
    }
    tag(b",\"container\":", container, out);
    tag(b",\"deployment\":", deployment, out);
    out.extend_from_slice(b",\"namespace\":");
    string(namespace, out);
    tag(b",\"pod\":", pod, out);
    out.extend_from_slice(b",\"score\":");
    json(&f64::from(*score), out);
    out.extend_from_slice(b",\"severity\":");
    string(severity.name(), out);
    if let Some(number) = siltstone_render::severity_number(*severity) {
        formatted(format_args!(",\"severity_number\":{number}"), out);
    }
    out.extend_from_slice(b",\"timestamp\":");
    quoted_time(timestamp_ns.unwrap_or_default(), out);
    if flags.is_timestamp_future() {
        out.extend_from_slice(b",\"timestamp_future\":true");
    }
    if flags.is_timestamp_observed() {
        out.extend_from_slice(b",\"timestamp_observed\":true");
    }
    out.extend_from_slice(b"}\n");
}

/// Adds the member `fields` to the entry that ends `out`.
pub(super) fn add_fields(fields: &[(String, Value)], out: &mut Vec<u8>) {
    out.truncate(out.len() - "}\n".len());
    out.extend_from_slice(b",\"fields\":");
    attributes(fields, out);
    out.extend_from_slice(b"}\n");
}

/// Appends a table row as an object with its keys in column order.
pub(super) fn object<'n>(cells: impl Iterator<Item = (&'n str, Cell)>, out: &mut Vec<u8>) {
    out.push(b'{');
    for (index, (name, cell)) in cells.enumerate() {
        key(index, name, out);
        match cell {
            Cell::Null => out.extend_from_slice(b"null"),
            Cell::Bool(truth) => json(&truth, out),
            Cell::Int(number) => json(&number, out),
            Cell::Float(number) => json(&number, out),
            Cell::Text(text) => string(&text, out),
            Cell::Time(time_ns) => quoted_time(time_ns, out),
        }
    }
    out.extend_from_slice(b"}\n");
}

/// Appends attributes as an object with sorted keys.
pub(super) fn attributes(pairs: &[(String, Value)], out: &mut Vec<u8>) {
    if !pairs.is_sorted_by(|left, right| left.0 < right.0) {
        // Stored attributes are already sorted and distinct.
        return attributes(&Vec::from_iter(BTreeMap::from_iter(pairs.iter().cloned())), out);
    }
    out.push(b'{');
    for (index, (name, value)) in pairs.iter().enumerate() {
        key(index, name, out);
        match value {
            Value::Str(text) => string(text, out),
            Value::Int(number) => json(number, out),
            // JSON has no NaN and no infinities.
            Value::Float(number) if !number.is_finite() => json(&number.to_string(), out),
            Value::Float(number) => json(number, out),
            Value::Bool(truth) => json(truth, out),
        }
    }
    out.push(b'}');
}

/// Appends a time as RFC 3339 in UTC, with nanoseconds.
pub(super) fn time(time_ns: i64, out: &mut Vec<u8>) {
    match jiff::Timestamp::from_nanosecond(i128::from(time_ns)) {
        Ok(time) => formatted(format_args!("{time:.9}"), out),
        Err(_) => json(&time_ns, out),
    }
}

pub(super) fn formatted(text: Arguments<'_>, out: &mut Vec<u8>) {
    out.write_fmt(text).expect("writing to a vector cannot fail");
}

fn quoted_time(time_ns: i64, out: &mut Vec<u8>) {
    out.push(b'"');
    time(time_ns, out);
    out.push(b'"');
}

/// Appends a tag unless it is empty.
fn tag(prefix: &[u8], value: &str, out: &mut Vec<u8>) {
    if !value.is_empty() {
        out.extend_from_slice(prefix);
        string(value, out);
    }
}

fn key(index: usize, name: &str, out: &mut Vec<u8>) {
    if index > 0 {
        out.push(b',');
    }
    string(name, out);
    out.push(b':');
}

/// Appends a JSON string, eight bytes at a time. JSON bodies have a quote every few bytes, which makes
/// `serde_json` slow.
fn string(text: &str, out: &mut Vec<u8>) {
    const ONES: u64 = u64::MAX / 255;
    // The lowest set bit is exact: a borrow affects only later bytes.
    let below = |word: u64, limit: u8| word.wrapping_sub(ONES * u64::from(limit)) & !word & (ONES << 7);
    let (start, mut rest) = (out.len(), text.as_bytes());
    out.push(b'"');
    while !rest.is_empty() {
        let word = rest
            .first_chunk()
            .copied()
            .unwrap_or_else(|| std::array::from_fn(|index| rest.get(index).copied().unwrap_or(b' ')));
        let bits = u64::from_le_bytes(word);
        let escaped = below(bits, b' ')
            | below(bits ^ (ONES * u64::from(b'"')), 1)
            | below(bits ^ (ONES * u64::from(b'\\')), 1);
        let plain = (escaped.trailing_zeros() as usize / 8).min(rest.len());
        out.extend_from_slice(&word);
        out.truncate(out.len() - word.len() + plain);
        rest = &rest[plain..];
        if escaped != 0 {
            let letter = match rest[0] {
                sign @ (b'"' | b'\\') => sign,
                b'\n' => b'n',
                b'\t' => b't',
                _ => {
                    out.truncate(start);
                    return json(text, out);
                }
            };
            out.extend_from_slice(&[b'\\', letter]);
            rest = &rest[1..];
        }
    }
    out.push(b'"');
}

fn json<T: Serialize + ?Sized>(value: &T, out: &mut Vec<u8>) {
    serde_json::to_writer(out, value)
        .expect("the values are plain JSON, and writing to a vector cannot fail");
}
