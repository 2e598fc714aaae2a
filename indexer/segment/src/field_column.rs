//! Columns that are extracted from the bodies of one chunk, from either its stored field columns or its rows
//! in memory.
//!
//! Not handled here: extractors on stored chunks (`extract`).

use crate::column::{Column, ColumnBuilder, ValueKind};
use rustc_hash::FxHashMap;
use siltstone_core::Value;
use siltstone_core::bitmap::Block;
use siltstone_format::pack::{ChunkBodies, FieldStorage, VALUE_MARKER, ValuePlace};
use siltstone_format::{DecodeError, Rows};
use siltstone_line::{FieldTemplate, ValueSyntax};
use std::any::Any;
use std::sync::Arc;

/// A decimal with at most this many digits is the shortest form of its float.
const FLOAT_DIGITS_MAX: usize = 15;

/// Extracts columns from bodies by rules that the caller defines, such as the parsers of a query language.
pub trait BodyExtractor: Sync {
    /// Returns the cache key. For a given chunk, the same key always yields the same columns.
    fn key(&self) -> &Arc<str>;

    /// Analyzes a pattern.
    fn rule(&self, pattern: &[u8]) -> Arc<dyn PatternRule>;

    /// Analyzes a pattern in which some slots stand for whole field values, which have no quotes, escapes or
    /// control characters. A JSON number or boolean is then in quotes. Returns `None` if the result may
    /// depend on the text of the values that it does not read. `is_logfmt` is set if those values all belong
    /// to `key=value` pairs, and the line has no other quotes than theirs.
    fn rule_with_values(&self, pattern: &[u8], is_logfmt: bool) -> Option<Arc<dyn PatternRule>>;

    /// Builds the columns, with values for the given rows. `rules` has this extractor's rule for each pattern
    /// id of those rows.
    fn extract(
        &self,
        variables: &dyn ChunkVariables,
        rules: &[Option<&dyn PatternRule>],
        rows: &Block,
    ) -> ExtractedColumns;
}

/// How a [`BodyExtractor`] reads the rows of one pattern.
pub trait PatternRule: Any + Send + Sync {
    /// Returns the slots that it reads.
    fn slots(&self) -> Vec<u32>;
}

/// The columns extracted from the bodies of one chunk.
#[derive(Clone, PartialEq, Debug)]
pub struct ExtractedColumns {
    /// The columns.
    pub columns: Vec<Arc<Column>>,
    /// The rows whose values can only be determined from the whole body.
    pub undecided: Block,
}

impl ExtractedColumns {
    /// Returns the memory usage in bytes.
    #[must_use]
    pub fn memory_bytes(&self) -> usize {
        size_of::<Self>() + self.columns.iter().map(|column| column.memory_bytes()).sum::<usize>()
    }
}

/// Where the rows of a pattern have a field.
#[derive(Clone, Copy)]
pub(crate) enum FieldPlace<'a> {
    Constant(&'a Value),
    Slots(&'a FieldTemplate),
}

/// Access to the variables of a chunk's rows, backed by whole rows or by single slots.
pub trait ChunkVariables {
    /// Returns the pattern id of each row.
    fn pattern_ids(&self) -> &[u32];

    /// Returns the variable in a slot of a row, or an empty slice if there is none.
    fn variable(&self, row: usize, slot: u32) -> &[u8];
}

impl ChunkVariables for Rows {
    fn pattern_ids(&self) -> &[u32] {
        &self.pattern_ids
    }

    fn variable(&self, row: usize, slot: u32) -> &[u8] {
        if slot < self.pattern(row).slots { self.variable_of(row, slot as usize) } else { &[] }
    }
}

/// Builds the column of a field for all rows of a stored chunk.
pub(crate) fn stored_field_column(bodies: &ChunkBodies, name: &str) -> Result<Column, DecodeError> {
    let (places, values) = match bodies.field(name) {
        FieldStorage::Absent => return Ok(Column::constant(None)),
        FieldStorage::InLines => (Vec::new(), None),
        FieldStorage::Column(column) => (column.places(), Some(column.values()?)),
    };
    let (mut builder, mut text) = (ColumnBuilder::new(bodies.len()), Vec::new());
    // The code of each stored value, as text and as bare JSON.
    let mut codes = vec![[0; 2]; values.as_ref().map_or(0, |values| values.distinct())];
    builder.reserve(codes.len());
    let mut of_skeletons = FxHashMap::default();
    for (row, layout) in (0..).zip(bodies.layout_ids()) {
        let index = usize::from(row);
        let code = match (places.get(usize::from(*layout)), &values) {
            (Some(None), _) => continue,
            (Some(Some(ValuePlace::Empty)), _) => builder.add_text(""),
            (Some(Some(place)), Some(values)) if place.is_in_column() => {
                let is_bare = *place == ValuePlace::JsonBare;
                let Some(code) = values.code(index).map(|code| &mut codes[code][usize::from(is_bare)]) else {
                    continue;
                };
                if *code == 0 {
                    text.clear();
                    values.append(index, &mut text);
                    *code = add_stored(
                        &mut builder,
                        if is_bare { ValueSyntax::JsonBare } else { ValueSyntax::Pair },
                        &text,
                    );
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

/// Whether a value that has no column is the same in the row's skeleton, with any digit for each marker.
fn is_in_json_skeleton(bodies: &ChunkBodies, row: usize, name: &str) -> bool {
    let mut places = bodies.marked_fields(row).map(|(_, place)| place).peekable();
    places.peek().is_some()
        && places.all(|place| matches!(place, ValuePlace::JsonText | ValuePlace::JsonBare))
        && !siltstone_line::is_access_field(name)
}

fn add_stored(builder: &mut ColumnBuilder, syntax: ValueSyntax, text: &[u8]) -> u16 {
    match str::from_utf8(text).ok().and_then(|text| Some((canonical_kind(syntax, text)?, text))) {
        Some((kind, text)) => builder.add_new(kind, text),
        None => syntax.value(text).map_or(0, |value| builder.add_value(&value)),
    }
}

/// Builds the column of a field for some rows, given its place in each pattern of the chunk.
pub(crate) fn field_column<V: ChunkVariables>(
    variables: &V,
    places: &[Option<FieldPlace<'_>>],
    rows: &Block,
) -> Column {
    let ids = variables.pattern_ids();
    let (mut builder, mut constants) = (ColumnBuilder::new(ids.len()), vec![None; places.len()]);
    for row in rows {
        let id = ids[usize::from(row)] as usize;
        let code = match places[id] {
            None => continue,
            Some(FieldPlace::Constant(value)) => {
                *constants[id].get_or_insert_with(|| builder.add_value(value))
            }
            Some(FieldPlace::Slots(template)) => {
                let Some((form, text)) = template.written(&|slot| variables.variable(usize::from(row), slot))
                else {
                    continue;
                };
                match str::from_utf8(&text).ok().and_then(|text| Some((canonical_kind(form, text)?, text))) {
                    Some((kind, text)) => builder.add(kind, text),
                    None => form.value(&text).map_or(0, |value| builder.add_value(&value)),
                }
            }
        };
        builder.set(row, code);
    }
    builder.finish()
}

/// Returns the type of a value that is written in its canonical form, which saves parsing it and printing it
/// again.
fn canonical_kind(form: ValueSyntax, text: &str) -> Option<ValueKind> {
    if form != ValueSyntax::JsonBare {
        return (!text.contains('\\')).then_some(ValueKind::Text);
    }
    let is_digits = |part: &str| !part.is_empty() && part.bytes().all(|byte| byte.is_ascii_digit());
    let is_whole = |part: &str| is_digits(part) && (part == "0" || !part.starts_with('0'));
    match text.split_once('.') {
        _ if text.len() > FLOAT_DIGITS_MAX => None,
        None => is_whole(text).then_some(ValueKind::Int),
        Some((whole, fraction)) => {
            (is_whole(whole) && is_digits(fraction) && !fraction.ends_with('0')).then_some(ValueKind::Float)
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    proptest! {
        #[test]
        fn a_canonical_number_prints_as_it_is_written(text in "-?[0-9]{0,12}\\.?[0-9]{0,8}") {
            if let Some(kind) = canonical_kind(ValueSyntax::JsonBare, &text) {
                let value = ValueSyntax::JsonBare.value(text.as_bytes()).unwrap();
                prop_assert_eq!(value.to_string(), text);
                prop_assert_eq!(kind == ValueKind::Int, matches!(value, Value::Int(_)));
            }
        }
    }
}
