//! Columns that are extracted from the bodies of one chunk.
//!
//! They are built from only the few slots that hold their values, and are small enough to cache. Not handled here: locating a field in patterns
//! (`body_field`).

use crate::column::{Column, ColumnBuilder, ValueKind, first_rows};
use siltstone_core::Value;
use siltstone_core::bitmap::Block;
use siltstone_format::Rows;
use siltstone_format::pack::ChunkBodies;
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

    /// Builds the columns, with values for the given rows. `rules` has this extractor's rule for each pattern id of those rows.
    fn extract(&self, variables: &dyn ChunkVariables, rules: &[Option<&dyn PatternRule>], rows: &Block) -> ExtractedColumns;
}

/// How a [`BodyExtractor`] reads the rows of one pattern.
pub trait PatternRule: Any + Send + Sync {
    /// Returns the slots that it reads.
    fn slots(&self) -> Vec<u32>;
}

/// The columns extracted from the bodies of one chunk.
#[derive(Clone, PartialEq, Debug)]
pub struct ExtractedColumns {
    /// The number of rows in the chunk.
    pub chunk_rows: usize,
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

/// What to extract from one chunk. A [`ChunkFetcher`](crate::ChunkFetcher) builds the columns from it.
pub struct ChunkField<'a> {
    pub(crate) name: &'a Arc<str>,
    pub(crate) places: FieldLocations<'a>,
}

/// Each pattern of the chunk is represented by one of its rows.
pub(crate) enum FieldLocations<'a> {
    Field(Vec<(usize, FieldPlace<'a>)>),
    Extracted(&'a dyn BodyExtractor, Vec<(usize, &'a dyn PatternRule)>),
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

impl ChunkVariables for ChunkBodies {
    fn pattern_ids(&self) -> &[u32] {
        self.pattern_ids()
    }

    fn variable(&self, row: usize, slot: u32) -> &[u8] {
        self.variable_of(row, slot).unwrap_or_default()
    }
}

impl ChunkField<'_> {
    /// Returns the cache key. For a given chunk, the same name always yields the same columns.
    #[must_use]
    pub const fn name(&self) -> &Arc<str> {
        self.name
    }

    /// Returns the required slots, each group with a row that has their pattern.
    #[must_use]
    pub fn slots(&self) -> Vec<(usize, Vec<u32>)> {
        let of_field = |(row, place): &(usize, FieldPlace<'_>)| match place {
            FieldPlace::Slots(template) => Some((*row, template.slots().collect())),
            FieldPlace::Constant(_) => None,
        };
        match &self.places {
            FieldLocations::Field(places) => places.iter().filter_map(of_field).collect(),
            FieldLocations::Extracted(_, places) => places.iter().map(|(row, rule)| (*row, rule.slots())).collect(),
        }
    }

    /// Builds the columns from the chunk's variables.
    #[must_use]
    pub fn columns<V: ChunkVariables>(&self, variables: &V) -> ExtractedColumns {
        let ids = variables.pattern_ids();
        let all = first_rows(ids.len().min(siltstone_core::CHUNK_ROWS_MAX));
        match &self.places {
            FieldLocations::Extracted(extractor, places) => extractor.extract(variables, &by_pattern_id(ids, places), &all),
            FieldLocations::Field(places) => {
                let column = field_column(variables, &by_pattern_id(ids, places), &all);
                ExtractedColumns { chunk_rows: ids.len(), columns: vec![Arc::new(column)], undecided: Block::EMPTY }
            }
        }
    }
}

/// Indexes items that are given for one row of each pattern by the pattern's id in the chunk.
fn by_pattern_id<T: Copy>(ids: &[u32], items: &[(usize, T)]) -> Vec<Option<T>> {
    let mut by_id = vec![None; ids.iter().max().map_or(0, |last| *last as usize + 1)];
    items.iter().filter_map(|(row, item)| Some((ids.get(*row)?, item))).for_each(|(id, item)| by_id[*id as usize] = Some(*item));
    by_id
}

/// Builds the column of a field for some rows, given its place in each pattern of the chunk.
pub(crate) fn field_column<V: ChunkVariables>(variables: &V, places: &[Option<FieldPlace<'_>>], rows: &Block) -> Column {
    let ids = variables.pattern_ids();
    let (mut builder, mut constants) = (ColumnBuilder::new(ids.len()), vec![None; places.len()]);
    for row in rows {
        let id = ids[usize::from(row)] as usize;
        let code = match places[id] {
            None => continue,
            Some(FieldPlace::Constant(value)) => *constants[id].get_or_insert_with(|| builder.add_value(value)),
            Some(FieldPlace::Slots(template)) => {
                let Some((form, text)) = template.written(&|slot| variables.variable(usize::from(row), slot)) else { continue };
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

/// Returns the type of a value that is written in its canonical form, which saves parsing it and printing it again.
fn canonical_kind(form: ValueSyntax, text: &str) -> Option<ValueKind> {
    if form != ValueSyntax::JsonBare {
        return (!text.contains('\\')).then_some(ValueKind::Text);
    }
    let is_digits = |part: &str| !part.is_empty() && part.bytes().all(|byte| byte.is_ascii_digit());
    let is_whole = |part: &str| is_digits(part) && (part == "0" || !part.starts_with('0'));
    match text.split_once('.') {
        _ if text.len() > FLOAT_DIGITS_MAX => None,
        None => is_whole(text).then_some(ValueKind::Int),
        Some((whole, fraction)) => (is_whole(whole) && is_digits(fraction) && !fraction.ends_with('0')).then_some(ValueKind::Float),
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
