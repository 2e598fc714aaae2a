//! Columns that are extracted from the bodies of one chunk, from either its stored field columns or its rows
//! in memory.
//!
//! Not handled here: extractors (`extract`).

use crate::column::{Column, ColumnBuilder, ValueKind};
use crate::decimal::Decimal;
use rustc_hash::FxHashMap;
use siltstone_core::Value;
use siltstone_core::bitmap::Block;
use siltstone_format::pack::{ChunkBodies, ColumnValues, FieldStorage, VALUE_MARKER, ValuePlace};
use siltstone_format::{DecodeError, Rows};
use siltstone_line::{FieldTemplate, ValueSyntax};

/// Where the rows of a pattern have a field.
#[derive(Clone, Copy)]
pub(crate) enum FieldPlace<'a> {
    Constant(&'a Value),
    Slots(&'a FieldTemplate),
}

/// Builds the column of a field for all rows of a stored chunk.
pub(crate) fn stored_field_column(bodies: &ChunkBodies, name: &str) -> Result<Column, DecodeError> {
    let parsed = bodies.rows_to_parse(name)?;
    let (places, values) = match bodies.field(name) {
        FieldStorage::Absent if parsed.is_empty() => return Ok(Column::constant(None)),
        // There are no more layouts than rows.
        FieldStorage::Absent => (vec![None; bodies.len()], None),
        FieldStorage::InLines => (Vec::new(), None),
        FieldStorage::Column(column) => (column.places(), Some(column.values()?)),
    };
    let mut syntaxes = places.iter().flatten().map(|place| place.is_in_column().then(|| syntax_of(*place).1));
    if let (Some(Some(syntax)), Some(values)) = (syntaxes.next(), &values)
        && parsed.is_empty()
        && syntaxes.all(|other| other == Some(syntax))
    {
        return Ok(uniform_column(values, syntax, bodies.len()));
    }
    let (mut builder, mut text) = (ColumnBuilder::new(bodies.len()), Vec::new());
    // The code of each stored value, as text, as bare JSON and as an array.
    let mut codes = vec![[0; 3]; values.as_ref().map_or(0, |values| values.distinct())];
    builder.reserve(codes.len());
    let mut of_skeletons = FxHashMap::default();
    for (row, layout) in (0..).zip(bodies.layout_ids()) {
        let index = usize::from(row);
        let code = match (places.get(usize::from(*layout)), &values) {
            _ if parsed.binary_search(&row).is_ok() => {
                bodies.read(index, &mut text)?;
                siltstone_line::field(&text, name).map_or(0, |value| builder.add_value(&value))
            }
            (Some(None), _) => continue,
            (Some(Some(ValuePlace::Empty)), _) => builder.add_text(""),
            (Some(Some(place)), Some(values)) if place.is_in_column() => {
                let (kind, syntax) = syntax_of(*place);
                let Some(stored) = values.code(index) else { continue };
                let code = &mut codes[stored][kind];
                if *code == 0 {
                    text.clear();
                    append_stored(values, stored, syntax, &mut text);
                    *code = add_stored(&mut builder, syntax, &text);
                }
                *code
            }
            (place, _) => {
                let skeletons = bodies.skeletons()?;
                let key = (skeletons.code(index), *layout);
                if let Some(code) = of_skeletons.get(&key) {
                    *code
                } else {
                    let is_shared = place.is_some() && is_in_json_skeleton(bodies, index, name);
                    if is_shared {
                        text.clear();
                        skeletons.append(index, &mut text);
                        text.iter_mut()
                            .for_each(|byte| *byte = if *byte == VALUE_MARKER { b'0' } else { *byte });
                    } else {
                        bodies.read(index, &mut text)?;
                    }
                    let code =
                        siltstone_line::field(&text, name).map_or(0, |value| builder.add_value(&value));
                    of_skeletons.extend(is_shared.then_some((key, code)));
                    code
                }
            }
        };
        builder.set(row, code);
    }
    Ok(builder.finish())
}

/// Builds a column from the length of each row.
pub(crate) fn length_column(lengths: impl IntoIterator<Item = u32>) -> Column {
    let (mut builder, mut known) = (ColumnBuilder::new(0), FxHashMap::default());
    let code = |length| *known.entry(length).or_insert_with(|| builder.add_number(f64::from(length)));
    *builder.codes() = lengths.into_iter().map(code).collect();
    builder.finish()
}

/// Returns how the values of a place are decoded, after a number for that.
const fn syntax_of(place: ValuePlace) -> (usize, ValueSyntax) {
    match place {
        ValuePlace::JsonBare => (1, ValueSyntax::JsonBare),
        ValuePlace::JsonArray => (2, ValueSyntax::JsonNested),
        _ => (0, ValueSyntax::JsonText),
    }
}

#[inline]
fn append_stored(values: &ColumnValues<'_>, code: usize, syntax: ValueSyntax, out: &mut Vec<u8>) {
    let is_array = syntax == ValueSyntax::JsonNested;
    out.extend(is_array.then_some(b'['));
    values.append_distinct(code, out);
    out.extend(is_array.then_some(b']'));
}

/// Converts a stored column whose values all have one syntax. Their text is validated in one pass.
fn uniform_column(values: &ColumnValues<'_>, syntax: ValueSyntax, rows: usize) -> Column {
    let mut bytes = Vec::with_capacity(16 * values.distinct());
    let ranges = Vec::from_iter((0..values.distinct()).map(|code| {
        let start = bytes.len();
        append_stored(values, code, syntax, &mut bytes);
        start..bytes.len()
    }));
    let plain = str::from_utf8(&bytes)
        .ok()
        .filter(|text| memchr::memchr(b'\\', text.as_bytes()).is_none())
        .unwrap_or_default();
    let mut builder = ColumnBuilder::new(0);
    builder.reserve_text(bytes.len());
    builder.reserve(ranges.len());
    let is_bare = syntax == ValueSyntax::JsonBare;
    let added = ranges.into_iter().map(|range| {
        match (Decimal::at(&bytes, range.clone()), plain.get(range.clone())) {
            (Some(Decimal { kind, number, printed_bytes }), Some(text)) if is_bare => {
                builder.push(kind, &text[..printed_bytes], number)
            }
            (Some(decimal), Some(text)) => builder.push(ValueKind::Text, text, decimal.number),
            (None, Some(text)) if !is_bare => builder.add_new(ValueKind::Text, text),
            _ => add_stored(&mut builder, syntax, &bytes[range]),
        }
    });
    let codes = Vec::from_iter([0].into_iter().chain(added));
    *builder.codes() = (0..rows).map(|row| codes[values.code(row).map_or(0, |code| code + 1)]).collect();
    builder.finish()
}

/// Whether a value that has no column is the same in the row's skeleton, with any digit for each marker.
fn is_in_json_skeleton(bodies: &ChunkBodies, row: usize, name: &str) -> bool {
    let mut places = bodies.marked_fields(row).map(|(_, place)| place).peekable();
    places.peek().is_some() && places.all(ValuePlace::is_json) && !siltstone_line::is_access_field(name)
}

fn add_stored(builder: &mut ColumnBuilder, syntax: ValueSyntax, text: &[u8]) -> u16 {
    match canonical(syntax, text) {
        Some((kind, text)) => builder.add_new(kind, text),
        None => syntax.value(text).map_or(0, |value| builder.add_value(&value)),
    }
}

/// Builds the column of a field for some rows, given its place in each pattern of the chunk.
pub(crate) fn field_column(variables: &Rows, places: &[Option<FieldPlace<'_>>], rows: &Block) -> Column {
    let ids = &variables.pattern_ids;
    let (mut builder, mut constants) = (ColumnBuilder::new(ids.len()), vec![None; places.len()]);
    for row in rows {
        let id = ids[usize::from(row)] as usize;
        let code = match places[id] {
            None => continue,
            Some(FieldPlace::Constant(value)) => {
                *constants[id].get_or_insert_with(|| builder.add_value(value))
            }
            Some(FieldPlace::Slots(template)) => {
                let Some((form, text)) =
                    template.written(&|slot| variables.variable_of(usize::from(row), slot as usize))
                else {
                    continue;
                };
                match canonical(form, &text) {
                    Some((kind, text)) => builder.add(kind, text),
                    None => form.value(&text).map_or(0, |value| builder.add_value(&value)),
                }
            }
        };
        builder.set(row, code);
    }
    builder.finish()
}

/// Returns the type and the canonical form of a value that differs from that form by at most trailing zeros,
/// which saves parsing it and printing it again.
fn canonical(form: ValueSyntax, text: &[u8]) -> Option<(ValueKind, &str)> {
    let (kind, length) = match form {
        ValueSyntax::JsonBare => {
            Decimal::at(text, 0..text.len()).map(|found| (found.kind, found.printed_bytes))?
        }
        _ => (!text.contains(&b'\\')).then_some((ValueKind::Text, text.len()))?,
    };
    Some((kind, str::from_utf8(&text[..length]).ok()?))
}
