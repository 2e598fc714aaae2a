//! One entry as a self-contained record, without its namespace and vectors.
//!
//! A vector search returns rows of many chunks. Decoding their columns would cost several times as much as
//! the search, and next to a vector of some hundred bytes a second copy is small.

use crate::rows::{AttributeValues, Rows};
use crate::wire::{DecodeError, WireReader, put_bytes, put_varint, unzigzag, zigzag};
use siltstone_core::{Entry, EntryFlags, Severity, Value};

/// Encodes the rows of a chunk one after another.
pub(super) struct RecordWriter<'a> {
    rows: &'a Rows,
    row: usize,
    /// The next value of each attribute column.
    taken: Vec<usize>,
    body: Vec<u8>,
    record: Vec<u8>,
}

impl<'a> RecordWriter<'a> {
    pub(super) fn new(rows: &'a Rows) -> Self {
        Self { rows, row: 0, taken: vec![0; rows.attributes.len()], body: Vec::new(), record: Vec::new() }
    }

    /// Returns the record of the next row, whose timestamp is relative to `first_ns`.
    pub(super) fn next(&mut self, first_ns: i64) -> &[u8] {
        let Self { rows, row, taken, body, record } = self;
        let timestamp_ns = rows.timestamps_ns[*row];
        record.clear();
        body.clear();
        rows.body(*row, body);
        put_varint(record, zigzag(timestamp_ns.wrapping_sub(first_ns)));
        record.extend([rows.severities[*row], rows.flags[*row]]);
        for column in [&rows.deployment, &rows.pod, &rows.container] {
            put_bytes(record, column.value(*row).as_bytes());
        }
        put_bytes(record, body);
        for (column, at) in rows.attributes.iter().zip(taken) {
            if column.rows.get(*at) == Some(&(*row as u32)) {
                put_bytes(record, column.name.as_bytes());
                put_value(record, &column.values, *at, timestamp_ns);
                *at += 1;
            }
        }
        *row += 1;
        record
    }
}

/// The type of an integer that equals the row's timestamp, as the start of a log shard does.
const TIMESTAMP: u8 = 4;

fn put_value(out: &mut Vec<u8>, values: &AttributeValues, at: usize, timestamp_ns: i64) {
    if matches!(values, AttributeValues::Int(values) if values[at] == timestamp_ns) {
        return out.push(TIMESTAMP);
    }
    out.push(values.type_order());
    match values {
        AttributeValues::Str(column) => put_bytes(out, column.value(at).as_bytes()),
        AttributeValues::Int(values) => put_varint(out, zigzag(values[at])),
        AttributeValues::Float(values) => out.extend_from_slice(&values[at].to_bits().to_le_bytes()),
        AttributeValues::Bool(values) => out.push(values[at].into()),
    }
}

/// Decodes the record that spans all of `reader`.
pub(super) fn get_record(
    mut reader: WireReader<'_>,
    first_ns: i64,
) -> Result<(Entry, EntryFlags), DecodeError> {
    let timestamp_ns = first_ns.wrapping_add(unzigzag(reader.varint()?));
    let (severity, flags) = (Severity::from_number(reader.u8()?), EntryFlags(reader.u8()?));
    let (deployment, pod, container) =
        (reader.text()?.to_owned(), reader.text()?.to_owned(), reader.text()?.to_owned());
    let (body, mut attributes) = (reader.prefixed()?.to_vec(), Vec::new());
    while reader.remaining() > 0 {
        let name = reader.text()?.to_owned();
        let value = match reader.u8()? {
            0 => Value::Str(reader.text()?.to_owned()),
            1 => Value::Int(unzigzag(reader.varint()?)),
            2 => Value::Float(f64::from_bits(reader.u64()?)),
            3 => Value::Bool(reader.u8()? != 0),
            TIMESTAMP => Value::Int(timestamp_ns),
            _ => return Err(reader.corrupt("unknown attribute type")),
        };
        attributes.push((name, value));
    }
    Ok((
        Entry {
            deployment: deployment.into(),
            pod: pod.into(),
            container: container.into(),
            timestamp_ns: Some(timestamp_ns),
            severity,
            body: body.into(),
            attributes: attributes.into(),
            ..Entry::default()
        },
        flags,
    ))
}
