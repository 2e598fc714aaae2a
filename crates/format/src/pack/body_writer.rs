//! Writes the body block of a pack since version 3: divides lines into skeletons and field values, and
//! encodes each as a column.

use super::compounds::next_compound;
use super::layout::{
    COLUMNS_MAX, HAS_OTHER_FIELDS, HAS_PROXY_FIELDS, HAS_TYPED_VALUES, NumberBounds, RowLayout, VALUE_MARKER,
    ValuePlace, place_bits,
};
use super::streams::BodyStreams;
use super::text_writer::TextWriter;
use crate::columns::{put_planes, width_of};
use crate::compress::BlockCompressor;
use crate::manifest::StorageVersion;
use crate::rows::{BodySplitter, Rows};
use crate::wire::{put_bytes, put_varint};
use hashbrown::HashTable;
use rustc_hash::{FxBuildHasher, FxHashMap};
use siltstone_core::pattern::append_range;
use siltstone_line::FieldScanner;
use std::hash::BuildHasher;
use std::ops::Range;

/// Smaller pieces are compressed together in the head, because each compressed block has its own entropy
/// tables.
const OWN_BLOCK_BYTES_MIN: usize = 384;

/// Patterns are the only piece in which a longer search finds more: they shrink by a sixth from level 3.
const PATTERNS_ZSTD_LEVEL: i32 = 6;

/// Shorter matches cost more than they save. In numbers, they are accidental.
const PATTERNS_MATCH_MIN: u32 = 6;
const NUMBERS_MATCH_MIN: u32 = 7;

/// Further compounds stay in the skeletons.
const COMPOUND_COLUMNS_MAX: usize = 40;

/// The name of a column of compounds, which no field has because it is not UTF-8.
const COMPOUND_NAME: &[u8] = b"\xff";

/// Writes body blocks, reusing its buffers.
#[derive(Default)]
pub(super) struct BodyWriter {
    has_typed_values: bool,
    /// Since version 4: the compressors for patterns and for numbers.
    by_kind: Option<[BlockCompressor; 2]>,
    scanner: FieldScanner,
    /// The kind and the number of each column of compounds.
    compounds: Vec<(u64, u16)>,
    numbers: FxHashMap<Box<str>, u16>,
    columns: Vec<ValueColumn>,
    skeletons: ValueColumn,
    has_other_fields: bool,
    layouts: FxHashMap<RowLayout, u16>,
    layout_ids: Vec<u64>,
    fields: Vec<(u16, ValuePlace, Range<usize>)>,
    layout: RowLayout,
    skeleton: Vec<u8>,
    encoder: ColumnEncoder,
}

/// The values of one column in row order, dictionary-encoded.
#[derive(Default)]
struct ValueColumn {
    name: Box<[u8]>,
    /// The column of the previous field, when this one was last seen.
    preceded_by: u16,
    /// One more than the last row that has the field.
    rows_seen: usize,
    /// Whether the text of some values does not show their numbers.
    is_unbounded: bool,
    known: HashTable<u16>,
    bytes: Vec<u8>,
    values: Vec<Range<usize>>,
    /// The first row of each value.
    first_rows: Vec<u16>,
    /// 0 for a new value, and otherwise how many values before the next new one it is.
    codes: Vec<u64>,
}

impl ValueColumn {
    /// Returns codes that count from the first value, if they are smaller than those from the last. Frequent
    /// values appear early, whereas ids repeat soon.
    fn forward_codes(&self) -> Option<Vec<u64>> {
        let mut next = 0;
        let forward = Vec::from_iter(self.codes.iter().map(|back| {
            next += u64::from(*back == 0);
            if *back == 0 { 0 } else { next - back + 1 }
        }));
        (forward.iter().sum::<u64>() <= self.codes.iter().sum()).then_some(forward)
    }

    fn push(&mut self, value: &[u8], row: usize) {
        if self.values.len() == 1 && self.bytes == value {
            return self.codes.push(1);
        }
        let (hash, bytes, values) = (FxBuildHasher.hash_one(value), &self.bytes, &self.values);
        if let Some(known) =
            self.known.find(hash, |known| bytes[values[usize::from(*known)].clone()] == *value)
        {
            self.codes.push((values.len() - usize::from(*known)) as u64);
            return;
        }
        self.known.insert_unique(hash, values.len() as u16, |known| {
            FxBuildHasher.hash_one(&bytes[values[usize::from(*known)].clone()])
        });
        self.values.push(self.bytes.len()..self.bytes.len() + value.len());
        self.bytes.extend_from_slice(value);
        if self.values.len() == 32 {
            // Such a column usually keeps growing.
            let (bytes, values) = (&self.bytes, &self.values);
            self.known
                .reserve(800, |known| FxBuildHasher.hash_one(&bytes[values[usize::from(*known)].clone()]));
            self.values.reserve(1024);
            self.codes.reserve(2048);
            self.first_rows.reserve(1024);
        }
        self.first_rows.push(row as u16);
        self.codes.push(0);
    }

    fn values(&self) -> impl Iterator<Item = &[u8]> {
        self.values.iter().map(|range| &self.bytes[range.clone()])
    }
}

impl BodyWriter {
    pub(super) fn new(version: StorageVersion) -> Self {
        let has_typed_values = version >= StorageVersion::V3;
        let by_kind = has_typed_values.then(|| {
            [
                BlockCompressor::new(PATTERNS_ZSTD_LEVEL).with_match_min(PATTERNS_MATCH_MIN),
                BlockCompressor::new(1).with_match_min(NUMBERS_MATCH_MIN),
            ]
        });
        Self { has_typed_values, by_kind, ..Self::default() }
    }

    /// Appends the body block of rows to `out`, and returns its uncompressed size.
    pub(super) fn put(&mut self, rows: &Rows, compressor: &mut BlockCompressor, out: &mut Vec<u8>) -> usize {
        let mut line = Vec::new();
        for row in 0..rows.len() {
            line.clear();
            rows.body(row, &mut line);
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
        raw_bytes + directory.len()
    }

    /// Fills `fields` with the last occurrence of each name, in reverse order.
    fn locate_fields(&mut self, line: &[u8], row: usize) {
        self.fields.clear();
        let (has_marker, has_brace) =
            (memchr::memchr(VALUE_MARKER, line).is_some(), line.trim_ascii_start().starts_with(b"{"));
        let mut free_end = line.len();
        let mut following = 0;
        for field in self.scanner.scan(line).rev() {
            // Fields mostly have the same order in every line.
            let guess = self.columns.get(following).map(|column| column.preceded_by);
            let guess =
                guess.filter(|guess| *self.columns[usize::from(*guess)].name == *field.name.as_bytes());
            let number = match guess.or_else(|| self.numbers.get(field.name).copied()) {
                Some(number) => number,
                None if self.columns.len() == COLUMNS_MAX => {
                    self.has_other_fields = true;
                    continue;
                }
                None => {
                    self.numbers.insert(field.name.into(), self.columns.len() as u16);
                    self.columns
                        .push(ValueColumn { name: field.name.as_bytes().into(), ..ValueColumn::default() });
                    self.columns.len() as u16 - 1
                }
            };
            self.columns[std::mem::replace(&mut following, number.into())].preceded_by = number;
            let column = &mut self.columns[usize::from(number)];
            if std::mem::replace(&mut column.rows_seen, row + 1) > row {
                continue;
            }
            let plain = ValuePlace::of(field.syntax, &line[field.value.clone()]);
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
            while let Some(compound) = next_compound(&line[..value.start], at) {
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
        self.skeleton.clear();
        let mut copied = 0;
        for (number, place, value) in self.fields.iter().rev() {
            self.layout.push((*number, *place));
            if place.is_in_column() {
                self.columns[usize::from(*number)].push(&line[value.clone()], row);
                append_range(line, copied..value.start, &mut self.skeleton);
                self.skeleton.push(VALUE_MARKER);
                copied = value.end;
            }
        }
        self.skeleton.extend_from_slice(&line[copied..]);
        self.skeletons.push(&self.skeleton, row);
        let next = self.layouts.len() as u16;
        let id = self
            .layouts
            .get(&self.layout)
            .copied()
            .unwrap_or_else(|| *self.layouts.entry(self.layout.clone()).or_insert(next));
        self.layout_ids.push(u64::from(id));
    }

    /// Writes everything that was collected, and resets the writer.
    fn put_directory(&mut self, head: &mut Head<'_>) {
        let flags = HAS_PROXY_FIELDS
            | if std::mem::take(&mut self.has_other_fields) { HAS_OTHER_FIELDS } else { 0 }
            | if self.has_typed_values { HAS_TYPED_VALUES } else { 0 };
        head.directory.push(flags);
        put_varint(&mut head.directory, self.columns.len() as u64);
        let mut layouts: Vec<_> = self.layouts.drain().collect();
        layouts.sort_unstable_by_key(|(_, id)| *id);
        put_varint(&mut head.directory, layouts.len() as u64);
        for (layout, _) in &layouts {
            put_varint(&mut head.directory, layout.len() as u64);
            layout.iter().for_each(|(number, place)| {
                put_varint(&mut head.directory, u64::from(*number) << place_bits(flags) | *place as u64)
            });
        }
        let mut ids = Vec::new();
        put_planes(
            &mut ids,
            &std::mem::take(&mut self.layout_ids),
            width_of(layouts.len().saturating_sub(1) as u64),
        );
        head.piece(&ids, PieceKind::Other);
        self.encoder.put(&std::mem::take(&mut self.skeletons), head);
        self.numbers.clear();
        self.compounds.clear();
        for column in self.columns.drain(..) {
            put_bytes(&mut head.directory, &column.name);
            let mut bounds = if column.is_unbounded { NumberBounds::ANY } else { NumberBounds::NONE };
            column.values().take_while(|_| !column.is_unbounded).for_each(|value| bounds.add(value));
            head.directory.push(u8::from(bounds != NumberBounds::NONE));
            if bounds != NumberBounds::NONE {
                head.directory.extend([bounds.min, bounds.max].into_iter().flat_map(f64::to_le_bytes));
            }
            self.encoder.put(&column, head);
        }
    }
}

/// Selects the compressor.
#[derive(Clone, Copy)]
enum PieceKind<'a> {
    Patterns,
    /// With the bounds of its planes.
    Numbers(&'a [usize]),
    Other,
}

/// The parts of a body block.
struct Head<'a> {
    compressor: &'a mut BlockCompressor,
    by_kind: Option<[BlockCompressor; 2]>,
    /// Empty if the version has no clock layout.
    timestamps_ns: &'a [i64],
    has_typed_values: bool,
    directory: Vec<u8>,
    pieces: Vec<u8>,
    blocks: Vec<u8>,
    raw_bytes: usize,
}

impl Head<'_> {
    fn piece(&mut self, bytes: &[u8], kind: PieceKind<'_>) {
        if bytes.len() < OWN_BLOCK_BYTES_MIN {
            put_varint(&mut self.directory, (bytes.len() as u64) << 1);
            self.pieces.extend_from_slice(bytes);
            return;
        }
        let start = self.blocks.len();
        match (kind, &mut self.by_kind) {
            (PieceKind::Patterns, Some([patterns, _])) => patterns.block(bytes, &mut self.blocks),
            (PieceKind::Numbers(cuts), Some([_, numbers])) => {
                numbers.block_in_parts(bytes, cuts, &mut self.blocks)
            }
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
    fn put(&mut self, column: &ValueColumn, head: &mut Head<'_>) {
        self.splitter.restart(&mut self.values);
        column.values().for_each(|value| _ = self.splitter.push(&mut self.values, value));
        if head.has_typed_values && self.values.patterns.len() > 1 {
            sort_patterns(&mut self.values);
        }
        let ends = &self.values.variable_ends;
        let longest = ends.iter().zip(std::iter::once(&0).chain(ends)).map(|(end, start)| end - start).max();
        put_varint(&mut head.directory, column.values.len() as u64);
        put_varint(&mut head.directory, u64::from(longest.unwrap_or(0)));
        let forward =
            (head.has_typed_values && column.values.len() > 1).then(|| column.forward_codes()).flatten();
        head.directory.extend(head.has_typed_values.then_some(u8::from(forward.is_some())));
        self.piece.clear();
        // With one value, only the first code is 0.
        if column.values.len() > 1 {
            let codes = forward.as_ref().unwrap_or(&column.codes);
            put_planes(&mut self.piece, codes, width_of(codes.iter().copied().max().unwrap_or(0)));
        }
        head.piece(&self.piece, PieceKind::Numbers(&[]));
        self.piece.clear();
        self.values.patterns.iter().for_each(|pattern| put_bytes(&mut self.piece, &pattern.bytes));
        head.piece(&self.piece, PieceKind::Patterns);
        self.streams.clear();
        let times_ns =
            column.first_rows.iter().filter_map(|row| head.timestamps_ns.get(usize::from(*row)).copied());
        self.texts.put(&self.values, &Vec::from_iter(times_ns), &mut self.streams);
        let BodyStreams { ids, heads, planes, distinct, hex, lengths, text, plane_cuts } = &self.streams;
        [ids, heads].into_iter().for_each(|stream| head.piece(stream, PieceKind::Other));
        head.piece(planes, PieceKind::Numbers(plane_cuts));
        head.piece(distinct, PieceKind::Other);
        [hex, lengths, text].into_iter().for_each(|stream| head.piece(stream, PieceKind::Numbers(&[])));
    }
}

/// Makes similar patterns adjacent, which shrinks them by a sixth.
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
