//! The values that a field of the body has in the rows of one chunk, where they stand in variables.
//!
//! A chunk's column is made of the few slots that have the field, without the rest of the rows, and is small enough to be kept. What is not here:
//! where patterns have the field (`body_field`), and values that all lines of a pattern share, which need no column.

use crate::parsed_column::{ColumnParser, ParsedColumn};
use crate::predicate::is_matching;
use crate::query::{equal_int, int_range};
use crate::source::text_of;
use rustc_hash::FxHashMap;
use siltstone_core::Value;
use siltstone_format::Rows;
use siltstone_format::pack::Bodies;
use siltstone_line::{FieldTemplate, Form};
use siltstone_query::Predicate;
use std::borrow::Cow;
use std::sync::Arc;

/// A field of the body, and where the patterns of one chunk have it: what a [`ChunkFetcher`](crate::ChunkFetcher) makes the column from.
#[derive(Clone, Debug)]
pub struct ChunkField<'a> {
    pub(crate) name: &'a Arc<str>,
    pub(crate) places: Places<'a>,
}

#[derive(Clone, Debug)]
pub(crate) enum Places<'a> {
    /// A row of each pattern whose lines have the field in variables.
    Field(Vec<(usize, &'a FieldTemplate)>),
    /// For what parsers of LogQL make of bodies: a row of each pattern, with the pattern.
    Parsed(&'a ColumnParser, Vec<(usize, &'a [u8])>),
}

/// Variables of a chunk's rows: those of whole rows, or of single slots.
pub trait Variables {
    /// Per row: a number of its pattern.
    fn pattern_ids(&self) -> &[u32];

    /// The pattern of a row.
    fn pattern_bytes(&self, row: usize) -> &[u8];

    /// The variable in a slot of a row; empty where there is none.
    fn variable(&self, row: usize, slot: u32) -> &[u8];
}

impl Variables for Rows {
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

impl Variables for Bodies {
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
    /// A name for the column. The same name has the same column in the same chunk, whoever asks.
    #[must_use]
    pub fn name(&self) -> &Arc<str> {
        self.name
    }

    /// The slots that are needed, each with a row that has their pattern.
    #[must_use]
    pub fn slots(&self) -> Vec<(usize, Vec<u32>)> {
        match &self.places {
            Places::Field(places) => places.iter().map(|(row, template)| (*row, template.slots().collect())).collect(),
            Places::Parsed(parser, places) => places.iter().map(|(row, pattern)| (*row, parser.template(pattern).slots())).collect(),
        }
    }

    /// The column, from the chunk's variables.
    #[must_use]
    pub fn column<V>(&self, variables: &V) -> FieldColumn
    where
        V: Variables,
    {
        let ids = variables.pattern_ids();
        let places = match &self.places {
            Places::Field(places) => places,
            Places::Parsed(parser, _) => {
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

/// The values of a field in rows of one chunk. Rows are numbered as the chunk has them, without gaps.
#[derive(Clone, PartialEq, Debug, Default)]
pub struct FieldColumn {
    /// How many rows the chunk has.
    pub(crate) chunk_rows: usize,
    /// Whole numbers of JSON.
    numbers: Numbers,
    /// Texts that are a whole number as it is mostly written, such as `502` in quotes or behind an `=`.
    number_texts: Numbers,
    /// All others: which of `values` a row has.
    others: Vec<(u16, u16)>,
    values: Vec<Value>,
    /// In place of those values, where parsed labels were asked for.
    pub(crate) parsed: ParsedColumn,
}

#[derive(Clone, PartialEq, Debug, Default)]
struct Numbers {
    rows: Vec<u16>,
    values: Vec<i64>,
}

/// Which whole numbers match.
enum Wanted<'p> {
    None,
    /// Both included.
    Between(i64, i64),
    Prefix(&'p str),
}

impl FieldColumn {
    /// Calls `each` with the rows whose value matches, in no order.
    pub(crate) fn for_each_match<F>(&self, predicate: &Predicate, mut each: F)
    where
        F: FnMut(u16),
    {
        self.numbers.for_each_match(&wanted_numbers(predicate), &mut each);
        self.number_texts.for_each_match(&wanted_texts(predicate), &mut each);
        let is_wanted = self.values.iter().map(|value| is_matching(value, predicate)).collect::<Vec<_>>();
        self.others.iter().filter(|(_, value)| is_wanted[usize::from(*value)]).for_each(|(row, _)| each(*row));
    }

    /// Calls `each` with the rows that have a value, and the value as text, in no order.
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

    /// Bytes in memory.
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

    fn for_each_match<F>(&self, wanted: &Wanted<'_>, each: &mut F)
    where
        F: FnMut(u16),
    {
        let all = self.rows.iter().zip(&self.values);
        match wanted {
            Wanted::None => {}
            Wanted::Between(first, last) => all.filter(|(_, value)| (first..=last).contains(value)).for_each(|(row, _)| each(*row)),
            Wanted::Prefix(prefix) => all.filter(|(_, value)| value.to_string().starts_with(prefix)).for_each(|(row, _)| each(*row)),
        }
    }
}

fn wanted_numbers(predicate: &Predicate) -> Wanted<'_> {
    let found = match predicate {
        Predicate::Exists => Some((i64::MIN, i64::MAX)),
        Predicate::Range(low, high) => int_range(*low, *high),
        Predicate::Equals(literal) => literal.number.and_then(equal_int).map(|number| (number, number)),
        Predicate::Prefix(_) => None,
    };
    found.map_or(Wanted::None, |(first, last)| Wanted::Between(first, last))
}

fn wanted_texts(predicate: &Predicate) -> Wanted<'_> {
    match predicate {
        Predicate::Equals(literal) => whole_number(literal.text.as_bytes()).map_or(Wanted::None, |number| Wanted::Between(number, number)),
        Predicate::Prefix(prefix) => Wanted::Prefix(prefix),
        _ => wanted_numbers(predicate),
    }
}

/// The number that a text is, if it is written as numbers print themselves: so either gives the other.
fn whole_number(text: &[u8]) -> Option<i64> {
    let digits = text.strip_prefix(b"-").unwrap_or(text);
    let is_plain = match digits {
        [b'0'] => text == b"0",
        [b'1'..=b'9', rest @ ..] => rest.len() < 19 && rest.iter().all(u8::is_ascii_digit),
        _ => false,
    };
    if is_plain { str::from_utf8(text).ok()?.parse().ok() } else { None }
}

/// Makes a column row by row.
#[derive(Default)]
struct ColumnWriter {
    column: FieldColumn,
    /// The values so far, by how they are written; `None` for null.
    seen: FxHashMap<(Form, Vec<u8>), Option<u16>>,
}

impl ColumnWriter {
    fn push(&mut self, row: u16, form: Form, text: Cow<'_, [u8]>) {
        let column = &mut self.column;
        if let Some(number) = whole_number(&text) {
            return if form == Form::JsonBare { column.numbers.push(row, number) } else { column.number_texts.push(row, number) };
        }
        let value = *self.seen.entry((form, text.into_owned())).or_insert_with_key(|(form, text)| {
            column.values.push(form.value(text)?);
            Some((column.values.len() - 1) as u16)
        });
        column.others.extend(value.map(|value| (row, value)));
    }
}
