//! In-memory rows: the columns of up to 2,048 entries of one namespace, in arrival order. Ingest builds them,
//! batches and packs store them, live scans read them, and segments are built from them.
//!
//! Bodies are split: each row has a local pattern number and its variables. Not handled here: row addresses
//! (the owner of the rows knows the chunk and first offset) and on-disk encodings (`batch`, `pack`).

mod builder;
mod check;
mod concat;
mod derived;
mod intern;
mod masks;
mod splitter;
mod vectors;
mod words;

pub use builder::{EntryRef, RowsBuilder};
pub use check::RowsError;
pub use derived::DerivedValue;
pub use masks::PatternMasks;
pub(crate) use splitter::{BodySplitter, patterns_in};
pub use vectors::VectorColumn;
pub use words::RowWords;

use bytes::Bytes;
use siltstone_core::bytes::prefetch;
use siltstone_core::pattern::{PatternHash, join};
use siltstone_core::{Entry, EntryFlags, EntryVector, NamespaceId, Severity, Value};
use std::ops::Range;

/// Maximum size of a block of rows, as counted by [`EntryRef::block_bytes`] and [`Rows::block_bytes`]: 256
/// MiB. It guarantees that a reader can hold any block. Ingest seals much earlier, so in practice this only
/// limits single huge entries.
pub const ROWS_BYTES_MAX: usize = 256 << 20;

/// The accounted size of an attribute value, in addition to its name and text.
pub(crate) const ATTRIBUTE_BYTES: usize = 16;

/// Columns of entries of one namespace (NS-1). Every per-row vector has `len` elements.
#[derive(Clone, PartialEq, Debug, Default)]
pub struct Rows {
    /// The namespace of all rows.
    pub namespace: NamespaceId,
    /// Distinct patterns in order of first appearance; the position is the local number.
    pub patterns: Vec<Pattern>,
    /// Per row: the local number of its pattern.
    pub pattern_ids: Vec<u32>,
    /// All variables' bytes, row by row, slot by slot, back to back.
    pub variable_bytes: Vec<u8>,
    /// The end of each variable in `variable_bytes`. Each starts where the previous one ends.
    pub variable_ends: Vec<u32>,
    /// Per row: the number of its first variable in `variable_ends`. Its count is its pattern's slot count.
    pub variable_starts: Vec<u32>,
    /// Per row: nanoseconds since the Unix epoch.
    pub timestamps_ns: Vec<i64>,
    /// Per row: OpenTelemetry's severity number.
    pub severities: Vec<u8>,
    /// Per row: the bits of `EntryFlags`.
    pub flags: Vec<u8>,
    /// The deployment of each row, empty if unknown.
    pub deployment: TagColumn,
    /// The pod of each row, empty if unknown.
    pub pod: TagColumn,
    /// The container of each row, empty if unknown.
    pub container: TagColumn,
    /// One column for each (name, type) that occurs, sorted by name, then by type in the order of
    /// [`AttributeValues`]'s variants.
    pub attributes: Vec<AttributeColumn>,
    /// One column for each vector field that occurs, sorted by name.
    pub vectors: Vec<VectorColumn>,
    /// See [`masked`](Self::masked).
    pub masks: DerivedValue<PatternMasks>,
    /// See [`words`](Self::words()).
    pub words: DerivedValue<Box<RowWords>>,
    /// See [`has_prose`](Self::has_prose()).
    pub has_prose: DerivedValue<bool>,
    /// See [`cached`](Self::cached).
    pub recent: DerivedValue<derived::RecentColumns>,
}

/// A pattern and its identity.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Pattern {
    /// The 128-bit hash of (splitter version, bytes).
    pub hash: PatternHash,
    /// The constant text with a placeholder for each slot, in the `siltstone_core::pattern` format. The
    /// patterns of a block share one buffer.
    pub bytes: Bytes,
    /// How many variables a row of this pattern has.
    pub slots: u32,
}

/// A dictionary-encoded column of strings.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct TagColumn {
    /// Distinct values in order of first appearance.
    pub values: Vec<String>,
    /// Per row: the position of its value in `values`.
    pub ids: Vec<u32>,
}

/// The rows that have an attribute with values of one type.
#[derive(Clone, PartialEq, Debug)]
pub struct AttributeColumn {
    /// The attribute's name.
    pub name: String,
    /// The rows that have it, ascending.
    pub rows: Vec<u32>,
    /// Their values, as many as `rows`.
    pub values: AttributeValues,
}

/// Values of one type.
#[derive(Clone, PartialEq, Debug)]
pub enum AttributeValues {
    /// Strings.
    Str(TagColumn),
    /// Integers.
    Int(Vec<i64>),
    /// Floating-point numbers.
    Float(Vec<f64>),
    /// Booleans.
    Bool(Vec<bool>),
}

impl AttributeValues {
    /// The order of columns of one name: the position of the variant.
    #[must_use]
    pub fn type_order(&self) -> u8 {
        match self {
            Self::Str(_) => 0,
            Self::Int(_) => 1,
            Self::Float(_) => 2,
            Self::Bool(_) => 3,
        }
    }

    /// How many values there are.
    #[must_use]
    pub fn len(&self) -> usize {
        match self {
            Self::Str(column) => column.ids.len(),
            Self::Int(values) => values.len(),
            Self::Float(values) => values.len(),
            Self::Bool(values) => values.len(),
        }
    }

    /// Whether there are none.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.len() == 0
    }
}

impl AttributeColumn {
    /// The value at position `index` of `rows`.
    #[must_use]
    pub fn value(&self, index: usize) -> Value {
        match &self.values {
            AttributeValues::Str(column) => Value::Str(column.values[column.ids[index] as usize].clone()),
            AttributeValues::Int(values) => Value::Int(values[index]),
            AttributeValues::Float(values) => Value::Float(values[index]),
            AttributeValues::Bool(values) => Value::Bool(values[index]),
        }
    }
}

impl TagColumn {
    /// The value of a row.
    #[must_use]
    pub fn value(&self, row: usize) -> &str {
        &self.values[self.ids[row] as usize]
    }
}

impl Rows {
    /// How many rows there are.
    #[must_use]
    pub fn len(&self) -> usize {
        self.timestamps_ns.len()
    }

    /// Whether there are none.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.timestamps_ns.is_empty()
    }

    /// The pattern of a row.
    #[must_use]
    pub fn pattern(&self, row: usize) -> &Pattern {
        &self.patterns[self.pattern_ids[row] as usize]
    }

    /// Prefetches the pattern of a row that a loop will soon reach, given its current row. The patterns of a
    /// chunk may not all fit into the processor's cache.
    #[inline]
    pub fn prefetch_after(&self, row: usize) {
        const DISTANCE: usize = 2;
        if let Some(id) = self.pattern_ids.get(row + DISTANCE) {
            prefetch(&self.patterns[*id as usize].bytes);
        }
    }

    /// The variables of a row, slot by slot.
    pub fn variables(&self, row: usize) -> impl Iterator<Item = &[u8]> {
        self.variable_ranges(row).map(|range| &self.variable_bytes[range])
    }

    /// The variables of a row, back to back.
    #[must_use]
    pub fn all_variables(&self, row: usize) -> &[u8] {
        let first = self.variable_starts[row] as usize;
        let start = |variable: usize| self.variable_ends[..variable].last().map_or(0, |end| *end as usize);
        &self.variable_bytes[start(first)..start(first + self.pattern(row).slots as usize)]
    }

    /// Their ranges of `variable_bytes`.
    #[inline]
    pub fn variable_ranges(&self, row: usize) -> impl Iterator<Item = Range<usize>> {
        let first = self.variable_starts[row] as usize;
        let mut start = self.variable_ends[..first].last().map_or(0, |end| *end as usize);
        let ends = self.variable_ends[first..][..self.pattern(row).slots as usize].iter();
        ends.map(move |end| std::mem::replace(&mut start, *end as usize)..*end as usize)
    }

    /// The variable of a slot of a row.
    ///
    /// # Panics
    /// When the row's pattern has no such slot.
    #[must_use]
    #[inline]
    pub fn variable_of(&self, row: usize, slot: usize) -> &[u8] {
        assert!(slot < self.pattern(row).slots as usize, "slot {slot} is out of range for the pattern");
        let variable = self.variable_starts[row] as usize + slot;
        let start = if variable == 0 { 0 } else { self.variable_ends[variable - 1] as usize };
        &self.variable_bytes[start..self.variable_ends[variable] as usize]
    }

    /// Appends the exact body of a row to `out`.
    pub fn body(&self, row: usize, out: &mut Vec<u8>) {
        join(&self.pattern(row).bytes, &self.variable_bytes, self.variable_ranges(row), out);
    }

    /// Converts a row to an entry with the given namespace name.
    #[must_use]
    pub fn entry(&self, row: usize, namespace: &str) -> Entry {
        let mut body = Vec::new();
        self.body(row, &mut body);
        Entry {
            namespace: namespace.into(),
            deployment: self.deployment.value(row).into(),
            pod: self.pod.value(row).into(),
            container: self.container.value(row).into(),
            timestamp_ns: Some(self.timestamps_ns[row]),
            severity: self.severity(row),
            body: body.into(),
            attributes: self.attributes_of(row).map(|(name, value)| (name.to_owned(), value)).collect(),
            vectors: self.vectors_of(row).collect(),
        }
    }

    /// The severity of a row.
    #[must_use]
    pub fn severity(&self, row: usize) -> Severity {
        Severity::from_number(self.severities[row])
    }

    /// The flags set on a row at arrival.
    #[must_use]
    pub fn flags(&self, row: usize) -> EntryFlags {
        EntryFlags(self.flags[row])
    }

    /// The attributes of a row, by name.
    pub fn attributes_of(&self, row: usize) -> impl Iterator<Item = (&str, Value)> {
        self.attributes.iter().filter_map(move |column| {
            let index = column.rows.binary_search(&u32::try_from(row).ok()?).ok()?;
            Some((column.name.as_str(), column.value(index)))
        })
    }

    /// The vectors of a row, by field. The values are empty if only the fields were decoded.
    pub fn vectors_of(&self, row: usize) -> impl Iterator<Item = EntryVector> {
        let row = u32::try_from(row).ok();
        self.vectors.iter().filter_map(move |column| {
            let values = column.of_row(row?)?.to_vec();
            Some(EntryVector { field: column.field.clone(), values })
        })
    }

    /// The smallest and the largest timestamp; `None` without rows.
    #[must_use]
    pub fn time_range_ns(&self) -> Option<(i64, i64)> {
        let first = *self.timestamps_ns.first()?;
        Some(
            self.timestamps_ns
                .iter()
                .fold((first, first), |(min, max), time| (min.min(*time), max.max(*time))),
        )
    }

    /// The total size of all bodies in bytes.
    #[must_use]
    pub fn body_bytes(&self) -> u64 {
        let literals = self.patterns.iter().map(Pattern::literal_bytes).collect::<Vec<_>>();
        self.pattern_ids.iter().map(|id| literals[*id as usize]).sum::<u64>()
            + self.variable_bytes.len() as u64
    }

    /// The block's size as counted against [`ROWS_BYTES_MAX`]: patterns, variables, distinct tags, attributes
    /// with their names, and vectors.
    #[must_use]
    pub fn block_bytes(&self) -> usize {
        let patterns = self.patterns.iter().map(|pattern| pattern.bytes.len()).sum::<usize>();
        let text = |column: &TagColumn| column.values.iter().map(String::len).sum::<usize>();
        let tags = [&self.deployment, &self.pod, &self.container].into_iter().map(text).sum::<usize>();
        let attributes = self.attributes.iter().map(|column| {
            let texts = if let AttributeValues::Str(values) = &column.values { text(values) } else { 0 };
            texts + column.rows.len() * (column.name.len() + ATTRIBUTE_BYTES)
        });
        let vectors = self.vectors.iter().map(VectorColumn::block_bytes).sum::<usize>();
        self.variable_bytes.len() + patterns + tags + attributes.sum::<usize>() + vectors
    }

    /// The approximate memory use of the columns in bytes.
    #[must_use]
    pub fn memory_bytes(&self) -> usize {
        // Per row: a pattern number, a variable start, a timestamp, severity, flags and three tag numbers.
        const ROW_BYTES: usize = 4 + 4 + 8 + 1 + 1 + 3 * 4;
        const PATTERN_BYTES: usize = size_of::<Pattern>() + PatternMasks::PATTERN_BYTES;
        let patterns = self.patterns.iter().map(|pattern| PATTERN_BYTES + pattern.bytes.len()).sum::<usize>();
        let tags = [&self.deployment, &self.pod, &self.container]
            .iter()
            .map(|column| column.value_bytes())
            .sum::<usize>();
        let attributes = self.attributes.iter().map(AttributeColumn::memory_bytes).sum::<usize>();
        let vectors = self.vectors.iter().map(VectorColumn::memory_bytes).sum::<usize>();
        let variables = self.variable_bytes.len() + self.variable_ends.len() * 4;
        size_of::<Self>() + self.len() * ROW_BYTES + variables + patterns + tags + attributes + vectors
    }
}

impl Pattern {
    /// The number of body bytes that are not in variables.
    #[must_use]
    pub fn literal_bytes(&self) -> u64 {
        siltstone_core::pattern::literal_bytes(&self.bytes) as u64
    }
}

impl TagColumn {
    fn value_bytes(&self) -> usize {
        self.values.iter().map(|value| size_of::<String>() + value.len()).sum()
    }
}

impl AttributeColumn {
    fn memory_bytes(&self) -> usize {
        let values = match &self.values {
            AttributeValues::Str(column) => column.ids.len() * 4 + column.value_bytes(),
            AttributeValues::Int(_) | AttributeValues::Float(_) => self.values.len() * 8,
            AttributeValues::Bool(_) => self.values.len(),
        };
        size_of::<Self>() + self.name.len() + self.rows.len() * 4 + values
    }
}

#[cfg(test)]
#[path = "rows_test.rs"]
pub(crate) mod tests;
