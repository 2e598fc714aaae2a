//! Reads the fields of the query language from a batch or an entry.

use super::cell::Cell;
use siltstone_core::bitmap::Block;

use siltstone_core::{Entry, Severity, Value};
use siltstone_query::{Datum, EntryField, Measure, MeasureKind, NamedField, Operation};
use siltstone_segment::{Batch, Column, ColumnBuilder, SegmentError, StoredColumn, difference, intersection};
use std::borrow::Cow;
use std::sync::Arc;

/// Returns a stored field's column, which is valid for `rows`. A timestamp is its number of nanoseconds.
pub(super) fn column_of(
    batch: &dyn Batch,
    namespace: &str,
    field: &EntryField,
    rows: &Block,
) -> Result<Arc<Column>, SegmentError> {
    let mut builder = ColumnBuilder::new(0);
    match field {
        EntryField::Namespace => return Ok(Arc::new(Column::constant(Some(namespace)))),
        // The hits of a vector search supply these.
        EntryField::Distance | EntryField::Address => return Ok(Arc::new(Column::constant(None))),
        EntryField::Computed(_) => return Err(SegmentError::Unfolded { part: "a computed field" }),
        EntryField::Deployment => return batch.column(&StoredColumn::Deployment),
        EntryField::Pod => return batch.column(&StoredColumn::Pod),
        EntryField::Container => return batch.column(&StoredColumn::Container),
        EntryField::Pattern => return batch.column(&StoredColumn::Pattern),
        EntryField::Severity => {
            let numbers = batch.column(&StoredColumn::Severity)?;
            let Some(codes) = numbers.codes() else {
                return Ok(Arc::new(Column::constant(Some(
                    severity_of(numbers.text(numbers.code(0))).name(),
                ))));
            };
            let names: Vec<u16> = (0..numbers.code_count() as u16)
                .map(|code| builder.add_text(severity_of(numbers.text(code)).name()))
                .collect();
            *builder.codes() = codes.iter().map(|code| names[usize::from(*code)]).collect();
        }
        EntryField::Timestamp => {
            let times = batch.timestamps()?;
            builder = ColumnBuilder::new(batch.row_count());
            for row in rows {
                let code = builder.add_text(&times[usize::from(row)].to_string());
                builder.set(row, code);
            }
        }
        EntryField::Body => {
            builder = ColumnBuilder::new(batch.row_count());
            for (row, body) in rows.iter().zip(batch.bodies(rows)?) {
                let code = builder.add_text(&line_of(&body));
                builder.set(row, code);
            }
        }
        EntryField::Named(name) => {
            let attribute = batch.column(&StoredColumn::Attribute(name.clone()))?;
            let others = difference(rows, attribute.present());
            if others.is_empty() {
                return Ok(attribute);
            }
            let layers = [
                (attribute, difference(rows, &others)),
                (batch.column(&StoredColumn::InBody(name.clone()))?, others),
            ];
            return Ok(flatten(&layers, rows, batch.row_count()));
        }
    }
    Ok(Arc::new(builder.finish()))
}

/// Combines columns, each with the disjoint rows that take their value from it, into one that is valid for
/// `rows`.
pub(crate) fn flatten(layers: &[(Arc<Column>, Block)], rows: &Block, row_count: usize) -> Arc<Column> {
    let layers: Vec<_> = layers
        .iter()
        .map(|(column, own)| (column, intersection(&intersection(own, rows), column.present())))
        .collect();
    let layers: Vec<_> = layers.into_iter().filter(|(_, own)| !own.is_empty()).collect();
    if let [(column, own)] = layers.as_slice()
        && intersection(column.present(), rows) == *own
    {
        return Arc::clone(column);
    }
    let mut builder = ColumnBuilder::new(row_count);
    for (column, own) in layers {
        let mut codes = vec![None; column.code_count()];
        for row in &own {
            let code = *codes[usize::from(column.code(row))]
                .get_or_insert_with(|| builder.add_from(column, column.code(row)));
            builder.set(row, code);
        }
    }
    Arc::new(builder.finish())
}

/// Returns the value of a row in the column of a field.
pub(super) fn cell_in(column: &Column, field: &EntryField, row: u16) -> Cell {
    let code = column.code(row);
    match field {
        EntryField::Timestamp => {
            column.text(code).and_then(|text| text.parse().ok()).map_or(Cell::Null, Cell::Time)
        }
        _ => column.value(code).map_or(Cell::Null, Cell::of_value),
    }
}

/// Returns a field of an entry that was read whole.
pub(crate) fn cell_of_entry(entry: &Entry, field: &EntryField) -> Cell {
    let tag = |tag: &str| if tag.is_empty() { Cell::Null } else { Cell::Text(tag.to_owned()) };
    match field {
        EntryField::Timestamp => entry.timestamp_ns.map_or(Cell::Null, Cell::Time),
        EntryField::Distance | EntryField::Address => Cell::Null,
        EntryField::Computed(_) => value_of_entry(entry, field).map_or(Cell::Null, Cell::of_value),
        EntryField::Namespace => tag(&entry.namespace),
        EntryField::Deployment => tag(&entry.deployment),
        EntryField::Pod => tag(&entry.pod),
        EntryField::Container => tag(&entry.container),
        EntryField::Severity => Cell::Text(entry.severity.name().to_owned()),
        EntryField::Body => Cell::Text(String::from_utf8_lossy(&entry.body).into_owned()),
        EntryField::Pattern => Cell::Text(siltstone_line::pattern_of_line(&entry.body).0.to_string()),
        EntryField::Named(name) => {
            let attribute =
                entry.attributes.iter().find(|(other, _)| other == name).map(|(_, value)| value.clone());
            attribute.or_else(|| siltstone_line::field(&entry.body, name)).map_or(Cell::Null, Cell::of_value)
        }
    }
}

fn value_of_entry(entry: &Entry, field: &EntryField) -> Option<Value> {
    let stored = |field: &EntryField| typed(cell_of_entry(entry, field).datum(), field).into_owned();
    let EntryField::Computed(scalar) = field else { return stored(field).into_value() };
    scalar
        .evaluate(&|input| if let Operation::Field(field) = input { stored(field) } else { Datum::Null })
        .into_value()
}

/// Replaces attributes of an entry with computed fields, and returns the bytes of their texts.
pub(crate) fn set_attributes(entry: &mut Entry, fields: &[NamedField]) -> usize {
    let values = Vec::from_iter(fields.iter().map(|named| value_of_entry(entry, &named.field)));
    let mut bytes = 0;
    for (named, value) in fields.iter().zip(values) {
        bytes += if let Some(Value::Str(text)) = &value { text.len() } else { 0 };
        entry.attributes.retain(|(name, _)| *name != named.name);
        entry.attributes.extend(value.map(|value| (named.name.clone(), value)));
    }
    bytes
}

/// Restores the type of a timestamp or a severity, which columns hold as a number and a name.
#[inline]
pub(crate) fn typed<'a>(value: Datum<'a>, field: &EntryField) -> Datum<'a> {
    match (field, &value) {
        (EntryField::Severity, Datum::Text(name)) => Datum::Severity(Severity::from_name(name)),
        (EntryField::Timestamp, _) => {
            value.measure().map_or(value, |ns| Datum::Measure(Measure(MeasureKind::Time, ns.1)))
        }
        _ => value,
    }
}

/// Parses a value of [`StoredColumn::Severity`].
pub(crate) fn severity_of(value: Option<&str>) -> Severity {
    value.and_then(|number| number.parse().ok()).map_or(Severity::UNSPECIFIED, Severity::from_number)
}

/// Like [`String::from_utf8_lossy`], which is several times slower on valid text.
pub(super) fn line_of(body: &[u8]) -> Cow<'_, str> {
    str::from_utf8(body).map_or_else(|_| String::from_utf8_lossy(body), Cow::Borrowed)
}
