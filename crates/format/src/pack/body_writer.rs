//! Writes the body block of a pack since version 3: divides lines into skeletons and field values, and
//! encodes each as a column.

use super::compounds::next_compound;
use super::indexes::encode_indexes;
use super::layout::{
    COLUMNS_MAX, CodeKind, HAS_COLORED_FIELDS, HAS_OTHER_FIELDS, HAS_PROXY_FIELDS, HAS_TYPED_VALUES,
    NumberBounds, VALUE_MARKER, ValuePlace, place_bits,
};
use super::pattern_list::put_front_coded;
use super::streams::BodyStreams;
use super::text_writer::TextWriter;
use crate::compress::BlockCompressor;
use crate::manifest::StorageVersion;
use crate::rows::{BodySplitter, Rows};
use crate::wire::{put_bytes, put_varint};
use rustc_hash::FxHashMap;
use siltstone_core::CHUNK_ROWS_MAX;
use siltstone_core::bytes::{Interner, LANES, append_range};
use siltstone_line::{FIELD_NAME_BYTES_MAX, FieldScanner, may_have_colored_fields};
use std::ops::Range;

/// Smaller pieces are compressed together in the head, because each compressed block has its own entropy
/// tables.
const OWN_BLOCK_BYTES_MIN: usize = 384;

/// In version 4, text and pattern ids differ enough from the rest of the head to pay for their tables sooner.
const DISTINCT_BLOCK_BYTES_MIN: usize = 128;

/// A longer search finds more in patterns, but not in numbers or text.
const PATTERNS_ZSTD_LEVEL: i32 = 5;

/// Shorter matches cost more than they save. In numbers, they are accidental.
const PATTERNS_MATCH_MIN: u32 = 6;
const NUMBERS_MATCH_MIN: u32 = 7;

/// A value that its layout does not predict takes about as much space as this many other codes.
const MISS_COST: usize = 5;

/// Further compounds stay in the skeletons.
const COMPOUND_COLUMNS_MAX: usize = 40;

/// The name of a column of compounds, which no field has because it is not UTF-8.
const COMPOUND_NAME: &[u8] = b"\xff";

/// The number of a field that has no column.
const NO_COLUMN: u16 = u16::MAX;

/// Writes body blocks, reusing its buffers.
#[derive(Default)]
pub(super) struct BodyWriter {
    has_typed_values: bool,
    /// Since version 4: the compressors for patterns, numbers and text.
    by_kind: Option<[BlockCompressor; 3]>,
    scanner: FieldScanner,
    /// The kind and the number of each column of compounds.
    compounds: Vec<(u64, u16)>,
    numbers: FxHashMap<Box<str>, u16>,
    columns: Vec<ValueColumn>,
    skeletons: ValueColumn,
    has_other_fields: bool,
    /// In their stored form.
    layouts: Interner,
    layout_ids: Vec<u64>,
    fields: Vec<(u16, ValuePlace, Range<usize>)>,
    layout: Vec<u8>,
    skeleton: Vec<u8>,
    encoder: ColumnEncoder,
}

/// The values of one column in row order, dictionary-encoded.
#[derive(Default)]
struct ValueColumn {
    name: Box<[u8]>,
    /// One more than the last row that has the field.
    rows_seen: usize,
    /// Whether the text of some values does not show their numbers.
    is_unbounded: bool,
    values: Interner,
    /// Each row that has a value, and the number of that value.
    rows: Vec<(u16, u16)>,
}

impl ValueColumn {
    #[inline]
    fn push(&mut self, text: &[u8], value: Range<usize>, row: usize) {
        if self.rows.len() == self.rows.capacity() {
            self.rows.reserve(512);
        }
        let is_constant =
            value.len() > LANES && self.values.len() == 1 && *self.values.bytes() == text[value.clone()];
        self.rows
            .push((row as u16, if is_constant { 0 } else { self.values.intern_range(text, value) as u16 }));
    }

    /// Returns the codes that are likely to compress best.
    fn best_codes(&self, layout_ids: &[u64]) -> (CodeKind, Vec<u64>) {
        if MISS_COST * self.values.len() < self.rows.len() {
            let mut last = [0; CHUNK_ROWS_MAX];
            let codes = Vec::from_iter(self.rows.iter().map(|(row, value)| {
                let before = std::mem::replace(&mut last[layout_ids[usize::from(*row)] as usize], *value);
                u64::from(value + 1) * u64::from(before != *value)
            }));
            if MISS_COST * codes.iter().filter(|code| **code != 0).count() < codes.len() {
                return (CodeKind::ByLayout, codes);
            }
        }
        let forward = Vec::from_iter(self.codes(true));
        if forward.iter().sum::<u64>() <= self.codes(false).sum() {
            (CodeKind::Forward, forward)
        } else {
            (CodeKind::Backward, self.codes(false).collect())
        }
    }

    fn codes(&self, is_forward: bool) -> impl Iterator<Item = u64> {
        let mut next = 0;
        self.rows.iter().map(move |(_, value)| {
            let back = next - value;
            next += u16::from(back == 0);
            u64::from(if is_forward { (value + 1) * u16::from(back != 0) } else { back })
        })
    }

    /// Returns the first row of each value.
    fn first_rows(&self) -> Vec<u16> {
        let mut first = vec![0; self.values.len()];
        self.rows.iter().rev().for_each(|(row, value)| first[usize::from(*value)] = *row);
        first
    }
}

impl BodyWriter {
    pub(super) fn new(version: StorageVersion) -> Self {
        let has_typed_values = version >= StorageVersion::V3;
        let by_kind = has_typed_values.then(|| {
            [
                BlockCompressor::new(PATTERNS_ZSTD_LEVEL).bare(true).with_match_min(PATTERNS_MATCH_MIN),
                BlockCompressor::new(1).bare(true).with_match_min(NUMBERS_MATCH_MIN),
                BlockCompressor::new(1).bare(true),
            ]
        });
        Self { has_typed_values, by_kind, ..Self::default() }
    }

    /// Appends the body block of rows to `out`, and returns its uncompressed size and that of the lines.
    pub(super) fn put(
        &mut self,
        rows: &Rows,
        compressor: &mut BlockCompressor,
        out: &mut Vec<u8>,
    ) -> (usize, u64) {
        let (mut line, mut body_bytes) = (Vec::new(), 0);
        for row in 0..rows.len() {
            rows.prefetch_after(row);
            line.clear();
            rows.body(row, &mut line);
            body_bytes += line.len() as u64;
            self.locate_fields(&line, row);
            self.push_line(&line, row);
        }
        let timestamps_ns = if self.has_typed_values { rows.timestamps_ns.as_slice() } else { &[] };
        let mut head = Head {
            compressor,
            by_kind: self.by_kind.take(),
            timestamps_ns,
            has_typed_values: self.has_typed_values,
            directory: Vec::new(),
            pieces: Vec::new(),
            blocks: Vec::new(),
            raw_bytes: 0,
        };
        self.put_directory(&mut head);
        let Head { mut directory, pieces, blocks, raw_bytes, by_kind, .. } = head;
        self.by_kind = by_kind;
        directory.extend_from_slice(&pieces);
        let mut block = Vec::new();
        compressor.block(&directory, &mut block);
        put_bytes(out, &block);
        out.extend_from_slice(&blocks);
        (raw_bytes + directory.len(), body_bytes)
    }

    /// Fills `fields` with the last occurrence of each name, in reverse order.
    fn locate_fields(&mut self, line: &[u8], row: usize) {
        self.fields.clear();
        let (has_marker, has_brace) =
            (memchr::memchr(VALUE_MARKER, line).is_some(), line.trim_ascii_start().starts_with(b"{"));
        let mut free_end = line.len();
        for field in self.scanner.scan(line).rev() {
            let number = field.derived(|name| match self.numbers.get(name) {
                Some(number) => *number,
                None if self.columns.len() == COLUMNS_MAX || name.len() > FIELD_NAME_BYTES_MAX => NO_COLUMN,
                None => {
                    self.numbers.insert(name.into(), self.columns.len() as u16);
                    self.columns.push(ValueColumn { name: name.as_bytes().into(), ..ValueColumn::default() });
                    self.columns.len() as u16 - 1
                }
            });
            let Some(column) = self.columns.get_mut(usize::from(number)) else {
                self.has_other_fields = true;
                continue;
            };
            if std::mem::replace(&mut column.rows_seen, row + 1) > row {
                continue;
            }
            let plain = ValuePlace::of(field.syntax, line, field.value.clone());
            let json = (self.has_typed_values && plain == ValuePlace::Skeleton)
                .then(|| ValuePlace::of_json(field.syntax, line, &field.value));
            let (mut place, value) = json.flatten().unwrap_or((plain, field.value));
            // A lenient JSON parser reads the quotes of a broken object differently, and access log fields
            // may overlap others.
            if place.is_in_column() && (has_marker || (has_brace && !place.is_json()) || value.end > free_end)
            {
                place = ValuePlace::Skeleton;
            }
            if place.is_in_column() {
                free_end = value.start;
            }
            column.is_unbounded |= place == ValuePlace::Skeleton || place.has_quotes();
            self.fields.push((number, place, value));
        }
        if self.has_typed_values && !has_marker && !has_brace {
            self.locate_compounds(line, row);
        }
    }

    /// Adds the compounds between the fields that have columns.
    fn locate_compounds(&mut self, line: &[u8], row: usize) {
        let mut at = 0;
        for field in (0..self.fields.len()).rev().map(Some).chain([None]) {
            let value = match field.map(|field| &self.fields[field]) {
                Some((_, place, _)) if !place.is_in_column() => continue,
                Some((_, _, value)) => value.clone(),
                None => line.len()..line.len(),
            };
            while let Some(compound) = next_compound(line, at..value.start) {
                at = compound.range.end;
                if let Some(number) = self.compound_column(compound.kind, row) {
                    self.columns[usize::from(number)].rows_seen = row + 1;
                    self.fields.push((number, ValuePlace::Compound, compound.range));
                }
            }
            at = value.end;
        }
        self.fields.sort_by_key(|(_, _, value)| std::cmp::Reverse(value.start));
    }

    /// Returns a column for compounds of one type in which a row has no value yet.
    fn compound_column(&mut self, kind: u64, row: usize) -> Option<u16> {
        let is_free =
            |(own, number): &&(u64, u16)| *own == kind && self.columns[usize::from(*number)].rows_seen <= row;
        if let Some((_, number)) = self.compounds.iter().find(is_free) {
            return Some(*number);
        }
        (self.compounds.len() < COMPOUND_COLUMNS_MAX && self.columns.len() < COLUMNS_MAX).then(|| {
            let number = self.columns.len() as u16;
            self.compounds.push((kind, number));
            self.columns.push(ValueColumn {
                name: COMPOUND_NAME.into(),
                is_unbounded: true,
                ..ValueColumn::default()
            });
            number
        })
    }

    fn push_line(&mut self, line: &[u8], row: usize) {
        self.layout.clear();
        put_varint(&mut self.layout, self.fields.len() as u64);
        let bits = place_bits(if self.has_typed_values { HAS_TYPED_VALUES } else { 0 });
        self.skeleton.clear();
        let mut copied = 0;
        for (number, place, value) in self.fields.iter().rev() {
            put_varint(&mut self.layout, u64::from(*number) << bits | *place as u64);
            if place.is_in_column() {
                self.columns[usize::from(*number)].push(line, value.clone(), row);
                append_range(line, copied..value.start, &mut self.skeleton);
                self.skeleton.push(VALUE_MARKER);
                copied = value.end;
            }
        }
        self.skeleton.extend_from_slice(&line[copied..]);
        self.skeletons.push(&self.skeleton, 0..self.skeleton.len(), row);
        self.layout_ids.push(self.layouts.intern(&self.layout).into());
    }

    /// Writes everything that was collected, and resets the writer.
    fn put_directory(&mut self, head: &mut Head<'_>) {
        let is_colored = self.has_typed_values && may_have_colored_fields(self.skeletons.values.bytes());
        let flags = HAS_PROXY_FIELDS
            | if is_colored { HAS_COLORED_FIELDS } else { 0 }
            | if std::mem::take(&mut self.has_other_fields) { HAS_OTHER_FIELDS } else { 0 }
            | if self.has_typed_values { HAS_TYPED_VALUES } else { 0 };
        head.directory.push(flags);
        put_varint(&mut head.directory, self.columns.len() as u64);
        let layouts = std::mem::take(&mut self.layouts);
        put_varint(&mut head.directory, layouts.len() as u64);
        head.directory.extend_from_slice(layouts.bytes());
        let layout_ids = std::mem::take(&mut self.layout_ids);
        head.indexes(layout_ids.clone(), false);
        self.encoder.put(&std::mem::take(&mut self.skeletons), &layout_ids, head);
        self.scanner.reset();
        self.numbers.clear();
        self.compounds.clear();
        for column in self.columns.drain(..) {
            put_bytes(&mut head.directory, &column.name);
            let mut bounds = if column.is_unbounded { NumberBounds::ANY } else { NumberBounds::NONE };
            for value in (0..column.values.len() as u32).take_while(|_| !column.is_unbounded) {
                bounds.add(column.values.get(value));
            }
            head.directory.push(u8::from(bounds != NumberBounds::NONE));
            if bounds != NumberBounds::NONE {
                head.directory.extend([bounds.min, bounds.max].into_iter().flat_map(f64::to_le_bytes));
            }
            self.encoder.put(&column, &layout_ids, head);
        }
    }
}

/// Selects the compressor.
#[derive(Clone, Copy)]
enum PieceKind<'a> {
    Patterns,
    /// With the bounds of its planes.
    Numbers(&'a [usize]),
    PatternIds(&'a [usize]),
    Text,
    Other,
}

/// The parts of a body block.
struct Head<'a> {
    compressor: &'a mut BlockCompressor,
    by_kind: Option<[BlockCompressor; 3]>,
    /// Empty if the version has no clock layout.
    timestamps_ns: &'a [i64],
    has_typed_values: bool,
    directory: Vec<u8>,
    pieces: Vec<u8>,
    blocks: Vec<u8>,
    raw_bytes: usize,
}

impl Head<'_> {
    fn indexes(&mut self, indexes: Vec<u64>, are_pattern_ids: bool) {
        let count = indexes.len();
        let (bytes, cuts) = encode_indexes(indexes, self.has_typed_values);
        self.add_expansion(&bytes, count);
        self.piece(
            &bytes,
            if are_pattern_ids { PieceKind::PatternIds(&cuts) } else { PieceKind::Numbers(&cuts) },
        );
    }

    /// Readers estimate their memory from the uncompressed size, so it includes what an encoding saves.
    const fn add_expansion(&mut self, encoded: &[u8], decoded_bytes: usize) {
        if !encoded.is_empty() {
            self.raw_bytes += decoded_bytes.saturating_sub(encoded.len());
        }
    }

    fn piece(&mut self, bytes: &[u8], kind: PieceKind<'_>) {
        let block_bytes_min = match kind {
            PieceKind::Text | PieceKind::PatternIds(_) if self.has_typed_values => DISTINCT_BLOCK_BYTES_MIN,
            _ => OWN_BLOCK_BYTES_MIN,
        };
        if bytes.len() < block_bytes_min {
            put_varint(&mut self.directory, (bytes.len() as u64) << 1);
            self.pieces.extend_from_slice(bytes);
            return;
        }
        let start = self.blocks.len();
        match (kind, &mut self.by_kind) {
            (PieceKind::Patterns, Some([patterns, ..])) => patterns.block(bytes, &mut self.blocks),
            (PieceKind::Numbers(cuts) | PieceKind::PatternIds(cuts), Some([_, numbers, _])) => {
                numbers.block_in_parts(bytes, cuts, &mut self.blocks)
            }
            (PieceKind::Text, Some([.., text])) => text.block(bytes, &mut self.blocks),
            _ => self.compressor.block(bytes, &mut self.blocks),
        }
        put_varint(&mut self.directory, ((self.blocks.len() - start) as u64) << 1 | 1);
        self.raw_bytes += bytes.len();
    }
}

#[derive(Default)]
struct ColumnEncoder {
    splitter: BodySplitter,
    values: Rows,
    texts: TextWriter,
    streams: BodyStreams,
    piece: Vec<u8>,
}

impl ColumnEncoder {
    fn put(&mut self, column: &ValueColumn, layout_ids: &[u64], head: &mut Head<'_>) {
        self.splitter.restart(&mut self.values);
        for value in 0..column.values.len() as u32 {
            self.splitter.push(&mut self.values, column.values.bytes(), column.values.range(value));
        }
        self.splitter.finish(&mut self.values);
        if head.has_typed_values && self.values.patterns.len() > 1 {
            sort_patterns(&mut self.values);
        }
        let ends = &self.values.variable_ends;
        let longest = ends.iter().zip(std::iter::once(&0).chain(ends)).map(|(end, start)| end - start).max();
        put_varint(&mut head.directory, column.values.len() as u64);
        put_varint(&mut head.directory, u64::from(longest.unwrap_or(0)));
        let (kind, codes) = match column.values.len() {
            ..2 => Default::default(),
            _ if head.has_typed_values => column.best_codes(layout_ids),
            _ => (CodeKind::Backward, column.codes(false).collect()),
        };
        head.directory.extend(head.has_typed_values.then_some(kind as u8));
        head.indexes(codes, false);
        self.piece.clear();
        if head.has_typed_values {
            put_front_coded(&self.values.patterns, &mut self.piece);
        } else {
            self.values.patterns.iter().for_each(|pattern| put_bytes(&mut self.piece, &pattern.bytes));
        }
        head.add_expansion(&self.piece, self.values.patterns.iter().map(|pattern| pattern.bytes.len()).sum());
        head.piece(&self.piece, PieceKind::Patterns);
        head.indexes(self.values.pattern_ids.iter().copied().map(u64::from).collect(), true);
        self.streams.clear();
        let times_ns = column
            .first_rows()
            .into_iter()
            .filter_map(|row| head.timestamps_ns.get(usize::from(row)).copied());
        self.texts.put(&self.values, true, &Vec::from_iter(times_ns), &mut self.streams);
        let BodyStreams { heads, planes, distinct, hex, lengths, text, plane_cuts, .. } = &self.streams;
        head.piece(heads, PieceKind::Other);
        head.piece(planes, PieceKind::Numbers(plane_cuts));
        head.piece(distinct, PieceKind::Other);
        [hex, lengths].into_iter().for_each(|stream| head.piece(stream, PieceKind::Numbers(&[])));
        head.piece(text, PieceKind::Text);
    }
}

/// Makes similar patterns adjacent, so that they share prefixes.
fn sort_patterns(rows: &mut Rows) {
    let mut sorted = Vec::from_iter(rows.patterns.drain(..).enumerate());
    sorted.sort_unstable_by(|(_, left), (_, right)| left.bytes.cmp(&right.bytes));
    let mut numbers = vec![0; sorted.len()];
    for (old, pattern) in sorted {
        numbers[old] = rows.patterns.len() as u32;
        rows.patterns.push(pattern);
    }
    rows.pattern_ids.iter_mut().for_each(|id| *id = numbers[*id as usize]);
}
