//! The columns of a segment's chunks. Tags and attributes come from postings, and body fields from the
//! columns of packs, so lines are not assembled.

use super::Evaluator;
use crate::column::{Column, ColumnBuilder, ValueKind, intersection};
use crate::dictionary::{KeyEntry, RowsRef};
use crate::error::SegmentError;
use crate::extract::{BodyExtractor, ExtractedColumns, extract};
use crate::fetch::ChunkAccess;
use crate::field_column::{length_column, stored_field_column};
use crate::key;
use crate::layout::BURNED;
use crate::leaf::StoredColumn;
use crate::postings::{GroupRef, PostingForm};
use crate::scan::column_of_rows;
use crate::source::Derived;
use rustc_hash::FxHashMap;
use siltstone_core::address::CHUNK_ROWS_BITS;
use siltstone_core::bitmap::Block;
use siltstone_core::pattern::PatternHash;
use siltstone_core::{CHUNK_ROWS_MAX, Value};
use siltstone_format::pack::{ChunkBodies, FieldStorage, NumberBounds, StoredChunk};
use siltstone_query::Field;
use std::cell::RefCell;
use std::collections::hash_map::Entry;
use std::sync::Arc;

/// Postings are opened for the whole segment. For more values than this, such as trace ids, the chunks are
/// read instead, which bounds the memory.
const VALUES_MAX: usize = 1 << 14;

/// Reading a chunk costs about as much as opening the postings of this many values.
const VALUES_PER_CHUNK: usize = CHUNK_ROWS_MAX / 2;

/// The columns that one scan has opened.
pub(super) struct SegmentColumns<'a> {
    pub(super) evaluator: Evaluator<'a>,
    values_max: usize,
    opened: RefCell<Vec<(StoredColumn, OpenedColumn<'a>)>>,
    /// The chunk that was read last, which serves all its columns.
    last: RefCell<Option<(u32, Arc<StoredChunk>)>>,
}

/// Where the values of a column come from.
enum OpenedColumn<'a> {
    Constant(Arc<Column>),
    /// The values, and their rows sorted by chunk. If `has_nan` is set, the first value is NaN, which has no
    /// dictionary key: its rows are all those that have the field, and the other values override it.
    Postings {
        values: Vec<Value>,
        rows: Vec<ValueRows<'a>>,
        has_nan: bool,
    },
    Rows,
    /// The name, and the chunks that may have the field.
    InBody(Arc<str>, Arc<Vec<u32>>),
    Patterns(HashTexts),
    LineLengths,
}

/// The hashes of patterns as text, by pattern number. Most patterns occur in many chunks.
type HashTexts = FxHashMap<u32, [u8; HASH_DIGITS]>;

const HASH_DIGITS: usize = 32;

/// The rows of one chunk that have a value.
struct ValueRows<'a> {
    chunk: u32,
    value: u32,
    rows: PostedRows<'a>,
}

enum PostedRows<'a> {
    One(u16),
    Many(GroupRef<'a>),
}

impl<'a> SegmentColumns<'a> {
    /// Prepares for a scan of this many chunks.
    pub(super) fn new(evaluator: Evaluator<'a>, chunks: usize) -> Self {
        Self {
            evaluator,
            values_max: VALUES_MAX.min(chunks * VALUES_PER_CHUNK),
            opened: RefCell::default(),
            last: RefCell::default(),
        }
    }

    pub(super) fn get(
        &self,
        column: &StoredColumn,
        ordinal: u32,
        matches: &Block,
    ) -> Result<Arc<Column>, SegmentError> {
        let (evaluator, mut opened) = (&self.evaluator, self.opened.borrow_mut());
        let place = opened.iter().position(|(other, _)| other == column).unwrap_or(opened.len());
        if place == opened.len() {
            opened.push((column.clone(), self.open(column)?));
        }
        Ok(match &mut opened[place].1 {
            OpenedColumn::Constant(column) => Arc::clone(column),
            OpenedColumn::Rows => self.read(column, ordinal, matches)?,
            OpenedColumn::InBody(_, named) if named.binary_search(&ordinal).is_err() => {
                Arc::new(Column::constant(None))
            }
            OpenedColumn::InBody(name, _) => {
                evaluator.body_column(name, ordinal, &|| self.stored(ordinal))?
            }
            OpenedColumn::Postings { values, rows, has_nan } => {
                let rows = &rows[rows.partition_point(|rows| rows.chunk < ordinal)
                    ..rows.partition_point(|rows| rows.chunk <= ordinal)];
                let (nan, others) =
                    rows.split_at(if *has_nan { rows.partition_point(|rows| rows.value == 0) } else { 0 });
                Arc::new(evaluator.posted_column(values, [nan, others], ordinal, matches)?)
            }
            OpenedColumn::Patterns(hashes) => Arc::new(evaluator.pattern_column(ordinal, hashes)?),
            OpenedColumn::LineLengths => self.line_lengths(ordinal)?,
        })
    }

    fn line_lengths(&self, ordinal: u32) -> Result<Arc<Column>, SegmentError> {
        self.evaluator.reader.segment.file.cached(Derived::LineLengths(ordinal), || {
            let stored = self.stored(ordinal)?;
            let lengths = stored.bodies().and_then(ChunkBodies::line_lengths);
            let column = length_column(lengths.map_err(SegmentError::of_chunk(stored.entry().chunk))?);
            let bytes = column.memory_bytes();
            Ok((column, bytes))
        })
    }

    /// Reads a tag or an attribute of some rows from their chunk.
    pub(super) fn read(
        &self,
        column: &StoredColumn,
        ordinal: u32,
        rows: &Block,
    ) -> Result<Arc<Column>, SegmentError> {
        let stored = self.stored(ordinal)?;
        Ok(Arc::new(column_of_rows(
            stored.columns().map_err(SegmentError::of_chunk(stored.entry().chunk))?,
            rows,
            column,
        )))
    }

    pub(super) fn extract(
        &self,
        extractor: &dyn BodyExtractor,
        ordinal: u32,
        rows: Option<&Block>,
    ) -> Result<ExtractedColumns, SegmentError> {
        let stored = if rows.is_some() {
            self.evaluator.stored(ordinal, ChunkAccess::Lines)?
        } else {
            self.stored(ordinal)?
        };
        stored
            .bodies()
            .and_then(|bodies| extract(bodies, extractor, rows))
            .map_err(SegmentError::of_chunk(stored.entry().chunk))
    }

    pub(super) fn stored(&self, ordinal: u32) -> Result<Arc<StoredChunk>, SegmentError> {
        match &mut *self.last.borrow_mut() {
            Some((last, stored)) if *last == ordinal => Ok(Arc::clone(stored)),
            last => Ok(Arc::clone(
                &last.insert((ordinal, self.evaluator.stored(ordinal, ChunkAccess::Columns)?)).1,
            )),
        }
    }

    fn open(&self, column: &StoredColumn) -> Result<OpenedColumn<'a>, SegmentError> {
        let prefix = match column {
            StoredColumn::Deployment => key::field(&Field::Deployment),
            StoredColumn::Pod => key::field(&Field::Pod),
            StoredColumn::Container => key::field(&Field::Container),
            StoredColumn::Severity => vec![key::SEVERITY],
            StoredColumn::Attribute(name) => key::attribute(name),
            StoredColumn::Pattern => return Ok(OpenedColumn::Patterns(HashTexts::default())),
            StoredColumn::LineLength => return Ok(OpenedColumn::LineLengths),
            StoredColumn::InBody(name) => {
                let name: Arc<str> = name.as_str().into();
                let named = self.evaluator.chunks_with_name(&name)?;
                return Ok(if named.is_empty() {
                    OpenedColumn::Constant(Arc::new(Column::constant(None)))
                } else {
                    OpenedColumn::InBody(name, named)
                });
            }
        };
        let reader = self.evaluator.reader;
        let (mut values, mut all, mut rows) = (Vec::<(Value, KeyEntry)>::new(), None, 0_u64);
        let mut entries = reader.dictionary.from(&prefix)?;
        while let Some((rest, entry)) =
            entries.next()?.and_then(|(key, entry)| Some((key.strip_prefix(prefix.as_slice())?, entry)))
        {
            let value = match rest {
                _ if values.len() > self.values_max => return Ok(OpenedColumn::Rows),
                [number] if *column == StoredColumn::Severity => Value::Str(number.to_string()),
                [key::EXISTS] => {
                    all = Some(entry);
                    continue;
                }
                _ => key::value(rest).ok_or(SegmentError::corrupt("dictionary", "key without a value"))?,
            };
            rows = rows.saturating_add(reader.rows_len(&entry.rows)?);
            values.push((value, entry));
        }
        let has_nan =
            all.as_ref().map(|all| reader.rows_len(&all.rows)).transpose()?.is_some_and(|all| all > rows);
        if !has_nan && (values.is_empty() || (values.len() == 1 && rows == reader.row_count())) {
            let mut builder = ColumnBuilder::new(0);
            values.first().map(|(value, _)| builder.add_value(value));
            return Ok(OpenedColumn::Constant(Arc::new(builder.finish())));
        }
        values.splice(..0, all.filter(|_| has_nan).map(|all| (Value::Float(f64::NAN), all)));
        let mut rows = Vec::new();
        for (value, (_, entry)) in (0..).zip(&values) {
            let one = |row: u32| ValueRows {
                chunk: row >> CHUNK_ROWS_BITS,
                value,
                rows: PostedRows::One((row % CHUNK_ROWS_MAX as u32) as u16),
            };
            match entry.rows {
                RowsRef::None => {}
                RowsRef::One { row, .. } => rows.push(one(row)),
                RowsRef::Many { at, bytes, .. } => {
                    let posting = reader.posting(at, bytes)?;
                    posting.flat().try_for_each(|row| row.map(|row| rows.push(one(row))))?;
                    rows.extend(posting.groups()?.into_iter().map(|group| ValueRows {
                        chunk: group.chunk,
                        value,
                        rows: PostedRows::Many(group),
                    }));
                }
            }
        }
        rows.sort_by_key(|rows| rows.chunk);
        Ok(OpenedColumn::Postings {
            values: values.into_iter().map(|(value, _)| value).collect(),
            rows,
            has_nan,
        })
    }
}

/// Returns the text of a hash without allocating.
fn hex_digits(hash: PatternHash) -> [u8; HASH_DIGITS] {
    std::array::from_fn(|digit| {
        b"0123456789abcdef"[(hash.0 >> (4 * (HASH_DIGITS - 1 - digit))) as usize & 15]
    })
}

impl Evaluator<'_> {
    /// Builds a column from the postings of a chunk, which is valid for `matches`. Later layers override
    /// earlier ones.
    fn posted_column(
        &self,
        values: &[Value],
        layers: [&[ValueRows<'_>]; 2],
        ordinal: u32,
        matches: &Block,
    ) -> Result<Column, SegmentError> {
        let layout = &self.reader.layout;
        let mut builder = ColumnBuilder::new(layout.chunks.span(ordinal));
        let wanted = self.offsets_of(ordinal, matches);
        for layer in layers.into_iter().filter(|layer| !layer.is_empty()) {
            // The whole cells of all values are filled in one pass over the rows.
            let mut of_cell = vec![0; layout.cells.patterns(ordinal).len()];
            builder.reserve(layer.len().min(values.len()));
            let (mut previous, mut code) = (None, 0);
            for ValueRows { value, rows, .. } in layer {
                // The rows of a value are adjacent, so no lookup is needed.
                if previous.replace(value) != Some(value) {
                    code = match &values[*value as usize] {
                        Value::Str(text) => builder.add_new(ValueKind::Text, text),
                        other => builder.add_value(other),
                    };
                }
                match rows {
                    PostedRows::One(offset) => builder.set(*offset, code),
                    PostedRows::Many(group) if group.form == PostingForm::Bits => {
                        let offsets = intersection(&group.block(layout)?, &wanted);
                        offsets.iter().for_each(|offset| builder.set(offset, code));
                    }
                    PostedRows::Many(group) if group.form == PostingForm::Runs => {
                        group.for_each_run(layout, |run| {
                            builder.codes()[run.start.into()..=run.last.into()].fill(code);
                            Ok(())
                        })?;
                    }
                    PostedRows::Many(group) => group
                        .split_cells(&mut of_cell, u32::from(code))?
                        .for_each(layout, |offset| builder.set(offset, code))?,
                }
            }
            if of_cell.iter().all(|code| *code == 0) {
                continue;
            }
            for (code, cell) in builder.codes().iter_mut().zip(layout.cell_of_offset(ordinal)?) {
                let of_cell = of_cell.get(usize::from(*cell)).copied().unwrap_or(0) as u16;
                *code = std::hint::select_unpredictable(of_cell == 0, *code, of_cell);
            }
        }
        if self.has_gaps(ordinal) {
            *builder.codes() = builder
                .codes()
                .iter()
                .zip(layout.cell_of_offset(ordinal)?)
                .filter(|(_, cell)| **cell != BURNED)
                .map(|(code, _)| *code)
                .collect();
        }
        Ok(builder.finish())
    }

    /// Builds the column of pattern hashes.
    fn pattern_column(&self, ordinal: u32, hashes: &mut HashTexts) -> Result<Column, SegmentError> {
        let (layout, mut builder) = (&self.reader.layout, ColumnBuilder::new(0));
        let patterns = layout.cells.patterns(ordinal);
        if hashes.len() > VALUES_MAX {
            hashes.clear();
        }
        // A short loop lets the cache misses of the lookups overlap.
        let mut digits = Vec::with_capacity(patterns.len());
        for pattern in patterns {
            digits.push(match hashes.entry(*pattern) {
                Entry::Occupied(known) => *known.get(),
                Entry::Vacant(place) => *place.insert(hex_digits(self.reader.pattern_hash(*pattern)?)),
            });
        }
        builder.reserve(patterns.len());
        let texts = digits.iter().map(|digits| str::from_utf8(digits).unwrap_or_default());
        let of_cell: Vec<_> = texts.map(|text| builder.push(ValueKind::Text, text, f64::NAN)).collect();
        let cells =
            layout.cell_of_offset(ordinal)?.iter().map(|cell| of_cell.get(usize::from(*cell)).copied());
        *builder.codes() = if self.has_gaps(ordinal) {
            cells.flatten().collect()
        } else {
            cells.map(Option::unwrap_or_default).collect()
        };
        Ok(builder.finish())
    }

    /// Returns the column of a body field. `stored` provides the chunk if the column is not cached.
    fn body_column(
        &self,
        name: &Arc<str>,
        ordinal: u32,
        stored: &dyn Fn() -> Result<Arc<StoredChunk>, SegmentError>,
    ) -> Result<Arc<Column>, SegmentError> {
        self.reader.segment.file.cached(Derived::FieldColumn(ordinal, Arc::clone(name)), || {
            let stored = stored()?;
            let column = stored
                .bodies()
                .and_then(|bodies| stored_field_column(bodies, name))
                .map_err(SegmentError::of_chunk(stored.entry().chunk))?;
            let bytes = column.memory_bytes();
            Ok((column, bytes))
        })
    }

    /// Returns the column of a body field, or `None` if the chunk's bounds for it show that no number is
    /// within `wanted`.
    pub(super) fn body_column_within(
        &self,
        name: &Arc<str>,
        ordinal: u32,
        wanted: Option<NumberBounds>,
        stored: &dyn Fn() -> Result<Arc<StoredChunk>, SegmentError>,
    ) -> Result<Option<Arc<Column>>, SegmentError> {
        let file = &self.reader.segment.file;
        if let Some(column) = file.get(Derived::FieldColumn(ordinal, Arc::clone(name))) {
            return Ok(Some(column));
        }
        let load_bounds = || {
            let chunk = stored()?;
            let bodies = chunk.bodies().map_err(SegmentError::of_chunk(chunk.entry().chunk))?;
            let parsed = bodies.rows_to_parse(name).map_err(SegmentError::of_chunk(chunk.entry().chunk))?;
            let bounds = match bodies.field(name) {
                _ if !parsed.is_empty() => NumberBounds::ANY,
                FieldStorage::Absent => NumberBounds::NONE,
                FieldStorage::InLines => NumberBounds::ANY,
                FieldStorage::Column(column) => column.bounds(),
            };
            Ok((bounds, size_of::<NumberBounds>()))
        };
        match wanted {
            Some(wanted)
                if !file
                    .cached(Derived::FieldBounds(ordinal, Arc::clone(name)), load_bounds)?
                    .overlaps(wanted) =>
            {
                Ok(None)
            }
            _ => self.body_column(name, ordinal, stored).map(Some),
        }
    }
}
