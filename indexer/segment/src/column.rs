//! The values of one field in the rows of one chunk, dictionary-encoded. Rows are numbered by their index in
//! the chunk, without gaps.

use crate::decimal::Decimal;
use hashbrown::HashTable;
use rustc_hash::FxBuildHasher;
use siltstone_core::Value;
use siltstone_core::bitmap::{Block, Run};
use siltstone_query::predicate::{
    has_matching_element, is_matching, is_number_matching, is_text_matching, verbatim_text,
};
use siltstone_query::{Datum, Number, Predicate};
use std::hash::BuildHasher;

/// 2^53. Floats below it represent every integer exactly.
const EXACT_BELOW: f64 = 9_007_199_254_740_992.0;

/// The type of a value.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum ValueKind {
    Text,
    Int,
    Float,
    Bool,
}

/// A code for each row, and a value for each code. Code 0 means that the row has no value. Different codes
/// may have equal values.
#[derive(Clone, PartialEq, Debug)]
pub struct Column {
    /// Empty if all rows have the last code.
    codes: Vec<u16>,
    present: Block,
    kinds: Vec<ValueKind>,
    /// NaN for a value that is not a finite number.
    numbers: Vec<f64>,
    is_numeric: bool,
    has_labels: bool,
    /// The end of each value in `text`.
    ends: Vec<u32>,
    text: String,
}

impl Column {
    /// Creates a column in which all rows have the same text, or no value.
    #[must_use]
    pub fn constant(text: Option<&str>) -> Self {
        let mut builder = ColumnBuilder::new(0);
        text.map(|text| builder.add_text(text));
        builder.finish()
    }

    /// Returns the number of codes, including 0.
    #[must_use]
    pub const fn code_count(&self) -> usize {
        self.kinds.len()
    }

    /// Returns the code of each row, or `None` if all rows have the same one.
    #[must_use]
    pub fn codes(&self) -> Option<&[u16]> {
        Some(self.codes.as_slice()).filter(|codes| !codes.is_empty())
    }

    /// Returns the code of a row.
    #[inline]
    #[must_use]
    pub fn code(&self, row: u16) -> u16 {
        self.codes.get(usize::from(row)).copied().unwrap_or((self.kinds.len() - 1) as u16)
    }

    /// Returns the rows that have a value. For a constant column, this includes indexes beyond the last row.
    #[must_use]
    pub const fn present(&self) -> &Block {
        &self.present
    }

    /// Returns a value as text.
    #[inline]
    #[must_use]
    pub fn text(&self, code: u16) -> Option<&str> {
        let start = self.ends[usize::from(code).checked_sub(1)?];
        self.text.get(start as usize..self.ends[usize::from(code)] as usize)
    }

    /// Whether a value is the empty text.
    #[inline]
    #[must_use]
    pub fn is_empty_text(&self, code: u16) -> bool {
        code != 0 && self.ends[usize::from(code)] == self.ends[usize::from(code) - 1]
    }

    /// Whether every value is a finite number or numeric text.
    #[must_use]
    pub const fn is_numeric(&self) -> bool {
        self.is_numeric
    }

    /// Whether it has a [labeled number](ColumnBuilder::add_labeled_number).
    #[must_use]
    pub const fn has_labels(&self) -> bool {
        self.has_labels
    }

    /// Returns the nearest float for each code, or NaN if its value is neither a finite number nor numeric
    /// text.
    #[must_use]
    pub fn floats(&self) -> &[f64] {
        &self.numbers
    }

    /// Returns the exact value of a number or of numeric text.
    #[inline]
    #[must_use]
    pub fn number(&self, code: u16) -> Option<Number> {
        let float = self.numbers[usize::from(code)];
        if float.abs() < EXACT_BELOW {
            return Some(if float as i64 as f64 == float {
                Number::Int(float as i64)
            } else {
                Number::Float(float)
            });
        }
        match self.kinds[usize::from(code)] {
            _ if float.is_nan() => None,
            ValueKind::Float => Some(Number::Float(float)),
            _ => Number::from_text(self.text(code)?),
        }
    }

    /// Returns a value with its type.
    #[must_use]
    pub fn value(&self, code: u16) -> Option<Value> {
        let text = self.text(code)?;
        match self.kinds[usize::from(code)] {
            ValueKind::Text => Some(Value::Str(text.to_owned())),
            ValueKind::Int => text.parse().ok().map(Value::Int),
            ValueKind::Float => text.parse().ok().map(Value::Float),
            ValueKind::Bool => Some(Value::Bool(text == "true")),
        }
    }

    /// Like [`value`](Self::value), without copying its text.
    #[inline]
    #[must_use]
    pub fn datum(&self, code: u16) -> Datum<'_> {
        let text = || self.text(code).map_or(Datum::Null, |text| Datum::Text(text.into()));
        match self.kinds[usize::from(code)] {
            ValueKind::Text => text(),
            ValueKind::Int | ValueKind::Float => self.number(code).map_or_else(text, Datum::number),
            ValueKind::Bool => Datum::Bool(self.text(code) == Some("true")),
        }
    }

    /// Returns the rows of `among` whose code is selected. `is_selected` has one item per code.
    #[must_use]
    pub fn select(&self, among: &Block, is_selected: &[bool]) -> Block {
        if !is_selected.contains(&true) {
            return Block::EMPTY;
        }
        if self.codes.is_empty() {
            return if is_selected[usize::from(self.code(0))] { *among } else { Block::EMPTY };
        }
        if !is_selected[0] && !is_selected[1..].contains(&false) {
            return intersection(among, &self.present);
        }
        let mut found = Block::EMPTY;
        for ((word, among), codes) in
            found.0.iter_mut().zip(among.0).zip(self.codes.chunks(64)).filter(|((_, among), _)| *among != 0)
        {
            *word = among
                & codes
                    .iter()
                    .rev()
                    .fold(0, |word, code| word << 1 | u64::from(is_selected[usize::from(*code)]));
        }
        found
    }

    /// Returns the rows whose value matches a predicate.
    #[must_use]
    pub fn matching(&self, predicate: &Predicate) -> Block {
        let is_match = |code: u16| match (self.kinds[usize::from(code)], predicate) {
            (_, Predicate::Range(..))
            | (ValueKind::Int | ValueKind::Float, Predicate::Equals(_) | Predicate::OneOf(_)) => {
                match self.number(code) {
                    Some(number) => is_number_matching(number, predicate),
                    None => self.text(code).is_some_and(|text| has_matching_element(text, "", predicate)),
                }
            }
            (ValueKind::Text, _) => self.text(code).is_some_and(|text| is_text_matching(text, predicate)),
            _ => self.value(code).is_some_and(|value| is_matching(&value, predicate)),
        };
        match predicate {
            Predicate::Exists => self.present,
            _ => self.select_matching(predicate, is_match),
        }
    }

    /// Returns the rows whose value is an array with an object whose member matches a predicate.
    pub(crate) fn matching_member(&self, member: &str, predicate: &Predicate) -> Block {
        let is_match =
            |code: u16| self.text(code).is_some_and(|text| has_matching_element(text, member, predicate));
        self.select_matching(predicate, is_match)
    }

    /// Returns the rows whose code is a match. One search finds the values that contain the predicate's text.
    fn select_matching(&self, predicate: &Predicate, is_match: impl Fn(u16) -> bool) -> Block {
        let text = self.text.as_bytes();
        let Some(wanted) = verbatim_text(predicate)
            .filter(|wanted| !wanted.is_empty() && memchr::memchr(b'\\', text).is_none())
        else {
            return self.select(&self.present, &Vec::from_iter((0..self.code_count() as u16).map(is_match)));
        };
        let finder = memchr::memmem::Finder::new(wanted);
        let mut is_selected = vec![false; self.code_count()];
        let mut from = 0;
        while let Some(distance) = finder.find(&text[from..]) {
            let code = self.ends.partition_point(|end| *end as usize <= from + distance);
            is_selected[code] = is_match(code as u16);
            from = self.ends[code] as usize;
        }
        self.select(&self.present, &is_selected)
    }

    /// Returns the memory usage in bytes.
    #[must_use]
    pub const fn memory_bytes(&self) -> usize {
        size_of::<Self>() + self.codes.len() * 2 + self.kinds.len() * 13 + self.text.len()
    }
}

/// Builds a column. It takes at most 65,535 values, and a chunk has far fewer rows.
pub struct ColumnBuilder {
    column: Column,
    known: HashTable<u16>,
}

impl ColumnBuilder {
    /// Starts a column of this many rows, none of which has a value yet.
    #[must_use]
    pub fn new(rows: usize) -> Self {
        let (kinds, numbers) = (vec![ValueKind::Text], vec![f64::NAN]);
        Self {
            column: Column {
                codes: vec![0; rows],
                present: Block::EMPTY,
                kinds,
                numbers,
                is_numeric: true,
                has_labels: false,
                ends: vec![0],
                text: String::new(),
            },
            known: HashTable::new(),
        }
    }

    /// Returns the code of a text, adding it if it is new.
    pub fn add_text(&mut self, text: &str) -> u16 {
        self.add(ValueKind::Text, text)
    }

    /// Returns the code of a value, adding it if it is new. Both zeros have the text `0`.
    pub fn add_value(&mut self, value: &Value) -> u16 {
        match value {
            Value::Str(text) => self.add(ValueKind::Text, text),
            Value::Int(_) => self.add(ValueKind::Int, &value.to_string()),
            Value::Float(number) if *number == 0.0 => self.add(ValueKind::Float, "0"),
            Value::Float(_) => self.add(ValueKind::Float, &value.to_string()),
            Value::Bool(_) => self.add(ValueKind::Bool, &value.to_string()),
        }
    }

    /// Returns the code of a value from another column, adding it if it is new.
    pub fn add_from(&mut self, other: &Column, code: u16) -> u16 {
        match (other.kinds[usize::from(code)], other.text(code)) {
            (_, None) => 0,
            (ValueKind::Float, Some("")) => self.add_number(other.numbers[usize::from(code)]),
            (kind, Some(text)) => self.add(kind, text),
        }
    }

    /// Adds a number without its text, for a column that is only used in arithmetic.
    pub fn add_number(&mut self, number: f64) -> u16 {
        self.add_labeled_number("", number)
    }

    /// Like [`add_number`](Self::add_number), with a label in place of its text.
    pub fn add_labeled_number(&mut self, label: &str, number: f64) -> u16 {
        self.column.has_labels |= !label.is_empty();
        self.push(ValueKind::Float, label, number)
    }

    /// `text` must be the canonical form of a value of this kind.
    pub(crate) fn add(&mut self, kind: ValueKind, text: &str) -> u16 {
        let hash = FxBuildHasher.hash_one(text);
        let column = &self.column;
        if let Some(code) = self
            .known
            .find(hash, |code| column.text(*code) == Some(text) && column.kinds[usize::from(*code)] == kind)
        {
            return *code;
        }
        let code = self.add_new(kind, text);
        self.known.insert_unique(hash, code, |code| {
            FxBuildHasher.hash_one(self.column.text(*code).unwrap_or_default())
        });
        code
    }

    /// Like [`add`](Self::add), without looking for an equal value.
    pub(crate) fn add_new(&mut self, kind: ValueKind, text: &str) -> u16 {
        let has_digit_first = text.starts_with(|first: char| first.is_ascii_digit());
        let number = match has_digit_first.then(|| Decimal::at(text.as_bytes(), 0..text.len())).flatten() {
            Some(decimal) => decimal.number,
            None => Number::from_text(text).map_or(f64::NAN, Number::to_float),
        };
        self.push(kind, text, number)
    }

    pub(crate) fn reserve_text(&mut self, bytes: usize) {
        self.column.text.reserve_exact(bytes);
    }

    pub(crate) fn reserve(&mut self, values: usize) {
        self.column.text.reserve(8 * values);
        self.column.ends.reserve_exact(values);
        self.column.kinds.reserve_exact(values);
        self.column.numbers.reserve_exact(values);
    }

    #[inline]
    pub(crate) fn push(&mut self, kind: ValueKind, text: &str, number: f64) -> u16 {
        let column = &mut self.column;
        column.text.push_str(text);
        column.ends.push(column.text.len() as u32);
        column.kinds.push(kind);
        column.numbers.push(number);
        column.is_numeric &= !number.is_nan();
        (column.kinds.len() - 1) as u16
    }

    /// Returns the code of each row, to be filled with codes from this builder.
    pub fn codes(&mut self) -> &mut Vec<u16> {
        &mut self.column.codes
    }

    /// Sets the code of a row.
    #[inline]
    pub fn set(&mut self, row: u16, code: u16) {
        if let Some(slot) = self.column.codes.get_mut(usize::from(row)) {
            *slot = code;
        }
    }

    /// Returns the column.
    #[must_use]
    pub fn finish(self) -> Column {
        let mut column = self.column;
        if column.kinds.len() == 1 {
            column.codes = Vec::new();
        } else if column.codes.is_empty() {
            column.present = Block::FULL;
        } else {
            column.present = Block::matching(&column.codes, |code| code != 0);
        }
        column.kinds.shrink_to_fit();
        column.numbers.shrink_to_fit();
        column.ends.shrink_to_fit();
        column.text.shrink_to_fit();
        column
    }
}

/// Returns the first `rows` rows, which must fit in a chunk.
pub(crate) fn first_rows(rows: usize) -> Block {
    let mut all = Block::EMPTY;
    if let Some(last) = rows.checked_sub(1) {
        all.insert_run(Run { start: 0, last: last as u16 });
    }
    all
}

/// Returns the rows that are in both blocks.
#[must_use]
pub fn intersection(left: &Block, right: &Block) -> Block {
    Block(std::array::from_fn(|word| left.0[word] & right.0[word]))
}

/// Returns the rows that are in either block.
#[must_use]
pub fn union(left: &Block, right: &Block) -> Block {
    Block(std::array::from_fn(|word| left.0[word] | right.0[word]))
}

/// Returns the rows of `left` that are not in `right`.
#[must_use]
pub fn difference(left: &Block, right: &Block) -> Block {
    Block(std::array::from_fn(|word| left.0[word] & !right.0[word]))
}
