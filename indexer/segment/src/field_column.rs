//! The values of a body field in the rows of one chunk, where they are stored in variables.
//!
//! A chunk's column is built from only the few slots that hold the field, and is small enough to cache. Not handled here: locating the field in
//! patterns (`body_field`), and values shared by all lines of a pattern, which need no column.

use crate::parsed_column::{ColumnParser, ParsedColumn};
use crate::predicate::is_matching;
use crate::query::{equal_int, int_range};
use crate::source::text_of;
use rustc_hash::FxHashMap;
use siltstone_core::Value;
use siltstone_format::Rows;
use siltstone_format::pack::ChunkBodies;
use siltstone_line::{FieldTemplate, ValueSyntax};
use siltstone_query::Predicate;
use std::borrow::Cow;
use std::sync::Arc;

/// A body field and its locations in one chunk's patterns. A [`ChunkFetcher`](crate::ChunkFetcher) builds the column from it.
#[derive(Clone, Debug)]
pub struct ChunkField<'a> {
    pub(crate) name: &'a Arc<str>,
    pub(crate) places: FieldLocations<'a>,
}

#[derive(Clone, Debug)]
pub(crate) enum FieldLocations<'a> {
    /// One row for each pattern that has the field in variables.
    Field(Vec<(usize, &'a FieldTemplate)>),
    /// For labels extracted by LogQL parsers: one row for each pattern, with the pattern.
    Parsed(&'a ColumnParser, Vec<(usize, &'a [u8])>),
}

/// Access to the variables of a chunk's rows, backed by whole rows or by single slots.
pub trait ChunkVariables {
    /// Returns the pattern id of each row.
    fn pattern_ids(&self) -> &[u32];

    /// The pattern of a row.
    fn pattern_bytes(&self, row: usize) -> &[u8];

    /// Returns the variable in a slot of a row, or an empty slice if there is none.
    fn variable(&self, row: usize, slot: u32) -> &[u8];
}

impl ChunkVariables for Rows {
    fn pattern_ids(&self) -> &[u32] {
        &self.pattern_ids
    }

    fn pattern_bytes(&self, row: usize) -> &[u8] {
        &self.pattern(row).bytes
    }

    fn variable(&self, row: usize, slot: u32) -> &[u8] {
        if slot < self.pattern(row).slots { self.variable_of(row, slot as usize) } else { &[] }
    }
}

impl ChunkVariables for ChunkBodies {
    fn pattern_ids(&self) -> &[u32] {
        self.pattern_ids()
    }

    fn pattern_bytes(&self, row: usize) -> &[u8] {
        &self.pattern(row).bytes
    }

    fn variable(&self, row: usize, slot: u32) -> &[u8] {
        self.variable_of(row, slot).unwrap_or_default()
    }
}

impl ChunkField<'_> {
    /// Returns the cache key. For a given chunk, the same name always yields the same column.
    #[must_use]
    pub fn name(&self) -> &Arc<str> {
        self.name
    }

    /// Returns the required slots, each group with a row that has their pattern.
    #[must_use]
    pub fn slots(&self) -> Vec<(usize, Vec<u32>)> {
        match &self.places {
            FieldLocations::Field(places) => places.iter().map(|(row, template)| (*row, template.slots().collect())).collect(),
            FieldLocations::Parsed(parser, places) => places.iter().map(|(row, pattern)| (*row, parser.template(pattern).slots())).collect(),
        }
    }

    /// Builds the column from the chunk's variables.
    #[must_use]
    pub fn column<V>(&self, variables: &V) -> FieldColumn
    where
        V: ChunkVariables,
    {
        let ids = variables.pattern_ids();
        let places = match &self.places {
            FieldLocations::Field(places) => places,
            FieldLocations::Parsed(parser, _) => {
                return FieldColumn { chunk_rows: ids.len(), parsed: parser.column(variables, 0..ids.len()), ..FieldColumn::default() };
            }
        };
        let mut templates = vec![None; ids.iter().max().map_or(0, |last| *last as usize + 1)];
        for (row, template) in places {
            if let Some(id) = ids.get(*row) {
                templates[*id as usize] = Some(*template);
            }
        }
        let mut writer = ColumnWriter::default();
        for (row, id) in ids.iter().enumerate() {
            let written = templates[*id as usize].and_then(|template| template.written(&|slot| variables.variable(row, slot)));
            if let Some((form, text)) = written {
                writer.push(row as u16, form, text);
            }
        }
        writer.column.chunk_rows = ids.len();
        writer.column
    }
}

/// The values of a field in the rows of one chunk. Rows are numbered by their index in the chunk, without gaps.
#[derive(Clone, PartialEq, Debug, Default)]
pub struct FieldColumn {
    /// The number of rows in the chunk.
    pub(crate) chunk_rows: usize,
    /// JSON integers.
    numbers: Numbers,
    /// Strings that are integers in canonical form, such as `502` in quotes or after an `=`.
    number_texts: Numbers,
    /// All other values, as pairs of row and index into `values`.
    others: Vec<(u16, u16)>,
    values: Vec<Value>,
    /// Used instead of the values above when parsed labels were requested.
    pub(crate) parsed: ParsedColumn,
}

#[derive(Clone, PartialEq, Debug, Default)]
struct Numbers {
    rows: Vec<u16>,
    values: Vec<i64>,
}

/// The integers that match a predicate.
enum IntegerFilter<'p> {
    None,
    /// An inclusive range.
    Between(i64, i64),
    Prefix(&'p str),
}

impl FieldColumn {
    /// Calls `each` for every row whose value matches, in unspecified order.
    pub(crate) fn for_each_match<F>(&self, predicate: &Predicate, mut each: F)
    where
        F: FnMut(u16),
    {
        self.numbers.for_each_match(&wanted_numbers(predicate), &mut each);
        self.number_texts.for_each_match(&wanted_texts(predicate), &mut each);
        let is_wanted = self.values.iter().map(|value| is_matching(value, predicate)).collect::<Vec<_>>();
        self.others.iter().filter(|(_, value)| is_wanted[usize::from(*value)]).for_each(|(row, _)| each(*row));
    }

    /// Calls `each` with every row that has a value, and the value as text, in unspecified order.
    pub(crate) fn for_each_value<F>(&self, mut each: F)
    where
        F: FnMut(u16, &str),
    {
        for numbers in [&self.numbers, &self.number_texts] {
            numbers.rows.iter().zip(&numbers.values).for_each(|(row, value)| each(*row, &value.to_string()));
        }
        let texts = self.values.iter().map(text_of).collect::<Vec<_>>();
        self.others.iter().for_each(|(row, value)| each(*row, &texts[usize::from(*value)]));
    }

    /// Returns the memory usage in bytes.
    #[must_use]
    pub fn memory_bytes(&self) -> usize {
        let text = |value: &Value| if let Value::Str(text) = value { text.len() } else { 0 };
        let numbers = self.numbers.rows.len() + self.number_texts.rows.len();
        let values = self.values.iter().map(|value| size_of::<Value>() + text(value)).sum::<usize>();
        size_of::<Self>() + numbers * (size_of::<u16>() + size_of::<i64>()) + self.others.len() * 4 + values + self.parsed.memory_bytes()
    }
}

impl Numbers {
    fn push(&mut self, row: u16, value: i64) {
        self.rows.push(row);
        self.values.push(value);
    }

    fn for_each_match<F>(&self, wanted: &IntegerFilter<'_>, each: &mut F)
    where
        F: FnMut(u16),
    {
        let all = self.rows.iter().zip(&self.values);
        match wanted {
            IntegerFilter::None => {}
            IntegerFilter::Between(first, last) => all.filter(|(_, value)| (first..=last).contains(value)).for_each(|(row, _)| each(*row)),
            IntegerFilter::Prefix(prefix) => all.filter(|(_, value)| value.to_string().starts_with(prefix)).for_each(|(row, _)| each(*row)),
        }
    }
}

fn wanted_numbers(predicate: &Predicate) -> IntegerFilter<'_> {
    let found = match predicate {
        Predicate::Exists => Some((i64::MIN, i64::MAX)),
        Predicate::Range(low, high) => int_range(*low, *high),
        Predicate::Equals(literal) => literal.number.and_then(equal_int).map(|number| (number, number)),
        Predicate::Prefix(_) => None,
    };
    found.map_or(IntegerFilter::None, |(first, last)| IntegerFilter::Between(first, last))
}

fn wanted_texts(predicate: &Predicate) -> IntegerFilter<'_> {
    match predicate {
        Predicate::Equals(literal) => {
            whole_number(literal.text.as_bytes()).map_or(IntegerFilter::None, |number| IntegerFilter::Between(number, number))
        }
        Predicate::Prefix(prefix) => IntegerFilter::Prefix(prefix),
        _ => wanted_numbers(predicate),
    }
}

/// Parses an integer in canonical form only, so that the text and the number round-trip.
fn whole_number(text: &[u8]) -> Option<i64> {
    let digits = text.strip_prefix(b"-").unwrap_or(text);
    let is_plain = match digits {
        [b'0'] => text == b"0",
        [b'1'..=b'9', rest @ ..] => rest.len() < 19 && rest.iter().all(u8::is_ascii_digit),
        _ => false,
    };
    if is_plain { str::from_utf8(text).ok()?.parse().ok() } else { None }
}

/// Builds a column row by row.
#[derive(Default)]
struct ColumnWriter {
    column: FieldColumn,
    /// The values seen so far, keyed by their source form; `None` for null.
    seen: FxHashMap<(ValueSyntax, Vec<u8>), Option<u16>>,
}

impl ColumnWriter {
    fn push(&mut self, row: u16, form: ValueSyntax, text: Cow<'_, [u8]>) {
        let column = &mut self.column;
        if let Some(number) = whole_number(&text) {
            return if form == ValueSyntax::JsonBare { column.numbers.push(row, number) } else { column.number_texts.push(row, number) };
        }
        let value = *self.seen.entry((form, text.into_owned())).or_insert_with_key(|(form, text)| {
            column.values.push(form.value(text)?);
            Some((column.values.len() - 1) as u16)
        });
        column.others.extend(value.map(|value| (row, value)));
    }
}
