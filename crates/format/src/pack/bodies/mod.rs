//! Reads the bodies of a chunk. A column is decompressed when it is first needed, and a line is assembled
//! only on request.
//!
//! In packs before version 3, the skeleton is the whole line and no field has a column.

pub(super) mod parts;

use super::error::{BLOCK, corrupt};
use super::indexes::decode_indexes;
use super::layout::{
    COLUMNS_MAX, CodeKind, HAS_COLORED_FIELDS, HAS_OTHER_FIELDS, HAS_PROXY_FIELDS, HAS_TYPED_VALUES,
    NumberBounds, RowLayout, VALUE_MARKER, ValuePlace, place_bits,
};
use super::meta::get_meta_timestamps;
use super::pattern_list::PatternList;
use super::patterns::PackPatterns;
use super::streams::STREAMS;
use super::substring::{VariableBounds, letters_of};
use super::texts::TextList;
use crate::columns::width_of;
use crate::compress::decompress;
use crate::rows::ROWS_BYTES_MAX;
use crate::wire::{DecodeError, WireReader, put_bytes};
use bytes::Bytes;
use siltstone_core::bitmap::Block;
use siltstone_core::pattern::Alphabet;
use std::hint::select_unpredictable;
use std::ops::Range;
use std::sync::{Arc, OnceLock};

/// The code of a row that has no value in a column.
const NO_VALUE: u16 = u16::MAX;

/// The bodies of a chunk.
#[derive(Debug, Default)]
pub struct ChunkBodies {
    head: Vec<u8>,
    /// The start of the small pieces in `head`.
    pieces_at: usize,
    blocks: Bytes,
    /// The verified meta block, whose timestamps complete the times in the lines.
    meta: Bytes,
    timestamps_ns: OnceLock<Vec<i64>>,
    flags: u8,
    layouts: Arc<[RowLayout]>,
    layout_ids: Vec<u16>,
    skeletons: StoredColumn,
    columns: Vec<StoredColumn>,
    /// Whether this is a [copy of the decoded parts](parts::DecodedParts).
    is_partial_copy: bool,
}

/// A piece of a column: uncompressed in the head, or a compressed block.
#[derive(Clone, Copy, Debug, Default)]
struct Piece {
    start: u32,
    /// Its length times 2, plus 1 for a block.
    code: u32,
}

#[derive(Clone, Debug, Default)]
pub(super) struct StoredColumn {
    name: Range<usize>,
    bounds: Option<NumberBounds>,
    distinct: usize,
    code_kind: CodeKind,
    pub(super) variable_bytes_max: usize,
    /// The codes, the patterns and the streams.
    pieces: [Piece; 2 + STREAMS],
    patterns: OnceLock<Arc<PatternList>>,
    pattern_ids: OnceLock<Vec<u16>>,
    values: OnceLock<Arc<TextList>>,
    codes: OnceLock<Vec<u16>>,
    has_ascii_variables: OnceLock<bool>,
    variable_letters: OnceLock<u32>,
}

/// How a chunk stores a field.
pub enum FieldStorage<'a> {
    /// No row has it.
    Absent,
    /// It has no column, so lines must be parsed.
    InLines,
    /// It has a column.
    Column(FieldColumn<'a>),
}

/// The column of a field.
#[derive(Clone, Copy)]
pub struct FieldColumn<'a> {
    bodies: &'a ChunkBodies,
    number: u16,
}

/// The patterns of a column's values.
pub struct ColumnPatterns<'a> {
    patterns: &'a PatternList,
    ids: &'a [u16],
    codes: &'a [u16],
}

/// The decoded values of a column.
#[derive(Clone, Copy)]
pub struct ColumnValues<'a> {
    values: &'a TextList,
    codes: &'a [u16],
}

impl ChunkBodies {
    /// Opens the body block of a pack since version 3.
    pub(super) fn open(bytes: &Bytes, meta: Bytes, rows: usize) -> Result<Self, DecodeError> {
        let mut block = WireReader::new(BLOCK, bytes);
        let head = decompress(BLOCK, block.prefixed()?)?;
        let mut bodies =
            Self { blocks: bytes.slice(bytes.len() - block.remaining()..), meta, ..Self::default() };
        let mut directory = DirectoryReader { reader: WireReader::new(BLOCK, &head), used: [0; 2], rows };
        bodies.flags = directory.reader.u8()?;
        let columns = directory.reader.varint_max(COLUMNS_MAX)?;
        bodies.layouts = (0..directory.reader.varint_max(rows)?)
            .map(|_| directory.layout(columns, place_bits(bodies.flags)))
            .collect::<Result<_, _>>()?;
        let ids = directory.piece()?;
        bodies.skeletons = directory.column(bodies.flags)?;
        bodies.columns.reserve(columns);
        for _ in 0..columns {
            let length = directory.reader.prefixed()?.len();
            let end = head.len() - directory.reader.remaining();
            let bounds = match directory.reader.u8()? {
                0 => None,
                _ => Some(NumberBounds {
                    min: f64::from_bits(directory.reader.u64()?),
                    max: f64::from_bits(directory.reader.u64()?),
                }),
            };
            bodies.columns.push(StoredColumn {
                name: end - length..end,
                bounds,
                ..directory.column(bodies.flags)?
            });
        }
        if directory.used != [directory.reader.remaining(), bodies.blocks.len()] {
            return Err(corrupt("the pieces do not fill the block"));
        }
        (bodies.pieces_at, bodies.head) = (head.len() - directory.used[0], head);
        bodies.layout_ids =
            indexes(&bodies.piece(&ids)?, rows, bodies.layouts.len(), bodies.has_typed_values())?;
        Ok(bodies)
    }

    /// Opens the body block of a version 1 or 2 pack.
    pub(super) fn open_without_fields(
        bytes: &[u8],
        shared: &PackPatterns,
        rows: usize,
    ) -> Result<Self, DecodeError> {
        let mut reader = WireReader::new(BLOCK, bytes);
        let own = decompress(BLOCK, reader.prefixed()?)?;
        let mut streams = [const { Vec::new() }; STREAMS];
        for stream in &mut streams {
            *stream = decompress(BLOCK, reader.prefixed()?)?;
        }
        reader.end()?;
        let mut patterns = Vec::new();
        shared.of_chunk(&own)?.into_iter().for_each(|pattern| put_bytes(&mut patterns, pattern));
        let patterns = PatternList::open(patterns, u16::MAX.into())?;
        let [ids, streams @ ..] = streams;
        let ids = indexes(&ids, rows, patterns.len(), false)?;
        let skeletons = StoredColumn {
            variable_bytes_max: usize::MAX,
            variable_letters: u32::MAX.into(),
            values: Arc::new(TextList::open(&patterns, &ids, streams, &|| Ok(Vec::new()))?).into(),
            patterns: Arc::new(patterns).into(),
            pattern_ids: ids.into(),
            codes: Vec::from_iter(0..rows as u16).into(),
            ..StoredColumn::default()
        };
        Ok(Self {
            flags: HAS_OTHER_FIELDS,
            layouts: Arc::new([Vec::new()]),
            layout_ids: vec![0; rows],
            skeletons,
            ..Self::default()
        })
    }

    /// Returns the number of rows.
    #[must_use]
    pub const fn len(&self) -> usize {
        self.layout_ids.len()
    }

    /// Whether the chunk has no rows.
    #[must_use]
    pub const fn is_empty(&self) -> bool {
        self.layout_ids.is_empty()
    }

    /// Returns the number of each row's layout. Rows with the same layout have the same fields in the same
    /// places.
    #[must_use]
    pub fn layout_ids(&self) -> &[u16] {
        &self.layout_ids
    }

    /// Returns the values that replace the markers in a row's skeleton, in order.
    pub fn marked_fields(&self, row: usize) -> impl Iterator<Item = (FieldColumn<'_>, ValuePlace)> {
        let layout =
            self.layouts[usize::from(self.layout_ids[row])].iter().filter(|(_, place)| place.is_in_column());
        layout.map(|(number, place)| (FieldColumn { bodies: self, number: *number }, *place))
    }

    /// Returns the lines without the values that are in columns.
    pub fn skeletons(&self) -> Result<ColumnValues<'_>, DecodeError> {
        self.decode(None)
    }

    /// Returns the patterns of the skeletons, without decoding their variables.
    pub fn skeleton_patterns(&self) -> Result<ColumnPatterns<'_>, DecodeError> {
        Ok(ColumnPatterns {
            patterns: self.patterns(None)?,
            ids: self.pattern_ids(None)?,
            codes: self.codes(None)?,
        })
    }

    /// Looks up a field. The result does not apply to the [rows to parse](Self::rows_to_parse).
    #[must_use]
    pub fn field(&self, name: &str) -> FieldStorage<'_> {
        match self.columns.iter().position(|column| self.head[column.name.clone()] == *name.as_bytes()) {
            _ if self.flags & HAS_PROXY_FIELDS == 0 && siltstone_line::is_access_field(name) => {
                FieldStorage::InLines
            }
            Some(number) => FieldStorage::Column(FieldColumn { bodies: self, number: number as u16 }),
            None if self.flags & HAS_OTHER_FIELDS != 0 => FieldStorage::InLines,
            None => FieldStorage::Absent,
        }
    }

    /// Returns the rows in which a query may find another value for a field than the writer did, ascending.
    /// Writers ignore the timings of access logs, and do not remove color codes.
    pub fn rows_to_parse(&self, name: &str) -> Result<Vec<u16>, DecodeError> {
        let mut rows = Vec::new();
        if siltstone_line::is_timing_field(name) {
            let name_of = |number: u16| self.name(Some(number));
            let is_access = |(number, place): &(u16, ValuePlace)| match place {
                ValuePlace::Skeleton => {
                    str::from_utf8(name_of(*number)).is_ok_and(siltstone_line::is_access_field)
                }
                _ => *place == ValuePlace::Positional,
            };
            // A named field takes precedence over a positional one.
            let of_layouts = Vec::from_iter(self.layouts.iter().map(|layout| {
                (self.flags & HAS_OTHER_FIELDS != 0 || layout.iter().any(is_access))
                    && !layout.iter().any(|(number, _)| name_of(*number) == name.as_bytes())
            }));
            let all = (0_u16..).zip(&self.layout_ids);
            rows.extend(all.filter(|(_, id)| of_layouts[usize::from(**id)]).map(|(row, _)| row));
        }
        if !self.has_typed_values() || self.flags & HAS_COLORED_FIELDS != 0 {
            let list = self.patterns(None)?;
            let is_colored = |id: usize| siltstone_line::may_have_colored_fields(list.get(id as u16));
            let of_patterns = Vec::from_iter((0..list.len()).map(is_colored));
            if of_patterns.contains(&true) {
                let patterns = self.skeleton_patterns()?;
                let all = 0..self.len() as u16;
                rows.extend(all.filter(|row| of_patterns[usize::from(patterns.id(usize::from(*row)))]));
                rows.sort_unstable();
                rows.dedup();
            }
        }
        Ok(rows)
    }

    /// Replaces the contents of `out` with the exact body of a row.
    pub fn read(&self, row: usize, out: &mut Vec<u8>) -> Result<(), DecodeError> {
        if row >= self.len() {
            return Err(corrupt("a row number is out of range"));
        }
        out.clear();
        out.reserve(1024);
        self.skeletons()?.append(row, out);
        // The line is assembled behind its skeleton, which is then removed.
        let (length, mut copied) = (out.len(), 0);
        for (column, _) in self.marked_fields(row) {
            let marker = copied
                + memchr::memchr(VALUE_MARKER, &out[copied..length])
                    .ok_or(corrupt("a skeleton has too few markers"))?;
            out.extend_from_within(copied..marker);
            if out.len() <= ROWS_BYTES_MAX {
                match self.column(Some(column.number)).distinct {
                    1 => self.values(Some(column.number))?.append(0, out),
                    _ => column.values()?.append(row, out),
                }
            }
            copied = marker + 1;
        }
        if out.len() > ROWS_BYTES_MAX {
            return Err(corrupt("a body is too large for a block of rows"));
        }
        if copied > 0 {
            out.extend_from_within(copied..length);
            out.drain(..length);
        }
        Ok(())
    }

    /// Returns the numbers of the fields' columns, and then `None` for the skeletons, which every row has.
    pub(super) fn all_columns(&self) -> impl Iterator<Item = Option<u16>> {
        (0..self.columns.len() as u16).map(Some).chain([None])
    }

    /// Returns for each field whether one of some rows has its value in a place that is accepted.
    pub(super) fn columns_with(&self, rows: &Block, accepts: impl Fn(ValuePlace) -> bool) -> Vec<bool> {
        let is_accepted = ValuePlace::ALL.map(accepts);
        let (mut is_used, mut found) = (vec![false; self.layouts.len()], vec![false; self.columns.len()]);
        for id in rows.iter().filter_map(|row| self.layout_ids.get(usize::from(row))) {
            is_used[usize::from(*id)] = true;
        }
        let used = self.layouts.iter().zip(is_used).filter(|(_, is_used)| *is_used);
        for (number, place) in used.flat_map(|(layout, _)| layout) {
            found[usize::from(*number)] |= is_accepted[*place as usize];
        }
        found
    }

    #[inline]
    pub(super) fn column(&self, number: Option<u16>) -> &StoredColumn {
        number.map_or(&self.skeletons, |number| &self.columns[usize::from(number)])
    }

    /// Whether all variables of a column are ASCII. It decodes only the stream that can have others.
    pub(super) fn has_ascii_variables(&self, number: Option<u16>) -> Result<bool, DecodeError> {
        let column = self.column(number);
        let check = || match column.values.get() {
            Some(values) => Ok(values.text_stream().is_ascii()),
            None => Ok(self.piece(&column.pieces[1 + STREAMS])?.is_ascii()),
        };
        decoded(&column.has_ascii_variables, check).copied()
    }

    pub(super) fn name(&self, number: Option<u16>) -> &[u8] {
        &self.head[self.column(number).name.clone()]
    }

    /// Returns how many of a column's patterns and values are still encoded.
    pub(super) fn encoded_part_count(&self, number: Option<u16>) -> u8 {
        let column = self.column(number);
        u8::from(column.patterns.get().is_none()) + u8::from(column.values.get().is_none())
    }

    /// Returns the bounds of a column's variables, without decompressing any of them.
    pub(super) fn variable_bounds(&self, number: Option<u16>) -> VariableBounds {
        let column = self.column(number);
        let [.., hex, _, text] = &column.pieces;
        let letters = *column.variable_letters.get_or_init(|| {
            // Some other characters fold to ASCII letters.
            let text = self.small_piece(text).filter(|text| text.is_ascii());
            text.map_or(u32::MAX, letters_of) | letters_of(if hex.code == 0 { b"" } else { b"abcdef" })
        });
        VariableBounds { bytes_max: column.variable_bytes_max, letters }
    }

    const fn check_has_pieces(&self) -> Result<(), DecodeError> {
        if self.is_partial_copy { Err(corrupt("a copy lacks a column")) } else { Ok(()) }
    }

    const fn has_typed_values(&self) -> bool {
        self.flags & HAS_TYPED_VALUES != 0
    }

    fn piece(&self, piece: &Piece) -> Result<Vec<u8>, DecodeError> {
        self.check_has_pieces()?;
        match self.small_piece(piece) {
            Some(bytes) => Ok(bytes.to_vec()),
            None => decompress(BLOCK, &self.blocks[piece.start as usize..][..piece.code as usize >> 1]),
        }
    }

    /// Returns a piece if it is in the head.
    fn small_piece(&self, piece: &Piece) -> Option<&[u8]> {
        (piece.code & 1 == 0)
            .then(|| &self.head[self.pieces_at + piece.start as usize..][..piece.code as usize >> 1])
    }

    #[inline]
    pub(super) fn decode(&self, number: Option<u16>) -> Result<ColumnValues<'_>, DecodeError> {
        Ok(ColumnValues { values: self.values(number)?, codes: self.codes(number)? })
    }

    pub(super) fn patterns(&self, number: Option<u16>) -> Result<&PatternList, DecodeError> {
        let column = self.column(number);
        let open = || match self.piece(&column.pieces[1])? {
            piece if self.has_typed_values() => PatternList::open_front_coded(&piece, column.distinct),
            piece => PatternList::open(piece, column.distinct),
        };
        Ok(decoded(&column.patterns, || open().map(Arc::new))?)
    }

    fn pattern_ids(&self, number: Option<u16>) -> Result<&Vec<u16>, DecodeError> {
        let column = self.column(number);
        decoded(&column.pattern_ids, || {
            indexes(
                &self.piece(&column.pieces[2])?,
                column.distinct,
                self.patterns(number)?.len(),
                self.has_typed_values(),
            )
        })
    }

    #[inline]
    pub(super) fn codes(&self, number: Option<u16>) -> Result<&Vec<u16>, DecodeError> {
        decoded(&self.column(number).codes, || self.decode_codes(number))
    }

    #[inline]
    pub(super) fn values(&self, number: Option<u16>) -> Result<&TextList, DecodeError> {
        Ok(decoded(&self.column(number).values, || self.decode_values(number))?)
    }

    #[inline(never)]
    fn decode_values(&self, number: Option<u16>) -> Result<Arc<TextList>, DecodeError> {
        let mut streams = [const { Vec::new() }; STREAMS - 1];
        for (stream, piece) in streams.iter_mut().zip(&self.column(number).pieces[3..]) {
            *stream = self.piece(piece)?;
        }
        let times = || {
            let of_rows = decoded(&self.timestamps_ns, || get_meta_timestamps(&self.meta, self.len()))?;
            let mut times = Vec::with_capacity(self.column(number).distinct);
            for (code, time_ns) in self.codes(number)?.iter().zip(of_rows) {
                if usize::from(*code) == times.len() {
                    times.push(*time_ns);
                }
            }
            Ok(times)
        };
        TextList::open(self.patterns(number)?, self.pattern_ids(number)?, streams, &times).map(Arc::new)
    }

    #[inline(never)]
    fn decode_codes(&self, number: Option<u16>) -> Result<Vec<u16>, DecodeError> {
        self.check_has_pieces()?;
        let column = self.column(number);
        let has_value = |layout: &RowLayout| {
            number.is_none_or(|number| {
                layout.iter().any(|(other, place)| *other == number && place.is_in_column())
            })
        };
        let of_layouts: Vec<bool> = self.layouts.iter().map(has_value).collect();
        if !of_layouts.contains(&false) {
            return self.dense_codes(column, self.layout_ids.iter().copied());
        }
        let (mut rows, mut count) = (vec![0_u16; self.len() + 1], 0);
        for (row, id) in (0..).zip(&self.layout_ids) {
            rows[count] = row;
            count += usize::from(of_layouts[usize::from(*id)]);
        }
        let mut codes = vec![NO_VALUE; self.len()];
        let layouts = rows[..count].iter().map(|row| self.layout_ids[usize::from(*row)]);
        rows.iter()
            .zip(self.dense_codes(column, layouts)?)
            .for_each(|(row, code)| codes[usize::from(*row)] = code);
        Ok(codes)
    }

    /// Returns the codes of the rows that have a value, given their layouts.
    fn dense_codes(
        &self,
        column: &StoredColumn,
        layouts: impl ExactSizeIterator<Item = u16>,
    ) -> Result<Vec<u16>, DecodeError> {
        let count = layouts.len();
        if column.distinct == 1 && count > 0 {
            return Ok(vec![0; count]);
        }
        let bytes = self.piece(&column.pieces[0])?;
        let mut codes = decode_indexes(&bytes, count, self.has_typed_values())?;
        if column.code_kind == CodeKind::ByLayout {
            let mut last = vec![0; self.layouts.len()];
            for (code, layout) in codes.iter_mut().zip(layouts) {
                let last = &mut last[usize::from(layout)];
                *last = select_unpredictable(*code == 0, *last, code.wrapping_sub(1));
                *code = *last;
            }
            return all_below(codes, column.distinct);
        }
        let mut next = 0_u16;
        for block in codes.chunks_mut(32) {
            // Without a new value, codes are independent of each other, and the loops are vectorized.
            match (block.contains(&0), column.code_kind == CodeKind::Forward) {
                (false, true) => block.iter_mut().for_each(|code| *code -= 1),
                (false, false) => block.iter_mut().for_each(|code| *code = next.wrapping_sub(*code)),
                (true, is_forward) => block.iter_mut().for_each(|code| {
                    let is_new = *code == 0;
                    *code = select_unpredictable(
                        is_forward & !is_new,
                        code.wrapping_sub(1),
                        next.wrapping_sub(*code),
                    );
                    next += u16::from(is_new);
                }),
            }
        }
        if codes.iter().copied().max() < Some(next) && usize::from(next) == column.distinct {
            Ok(codes)
        } else {
            Err(corrupt("a value number is out of range"))
        }
    }
}

/// Returns the value of a cell, which is decoded on first use.
#[inline]
pub(super) fn decoded<T>(
    cell: &OnceLock<T>,
    decode: impl FnOnce() -> Result<T, DecodeError>,
) -> Result<&T, DecodeError> {
    cell.get().map_or_else(|| decode().map(|value| cell.get_or_init(|| value)), Ok)
}

/// Decodes a list of indexes below `end`.
fn indexes(bytes: &[u8], count: usize, end: usize, has_typed_values: bool) -> Result<Vec<u16>, DecodeError> {
    let is_valid = if has_typed_values {
        bytes.is_empty() == (end < 2)
    } else {
        bytes.len() == count * usize::from(width_of(end.saturating_sub(1) as u64))
    };
    if !is_valid {
        return Err(corrupt("a piece does not have one number per row"));
    }
    all_below(decode_indexes(bytes, count, has_typed_values)?, end)
}

fn all_below(numbers: Vec<u16>, end: usize) -> Result<Vec<u16>, DecodeError> {
    match numbers.iter().copied().max() {
        Some(largest) if usize::from(largest) >= end => {
            Err(corrupt("a layout, pattern or value number is out of range"))
        }
        _ => Ok(numbers),
    }
}

impl<'a> FieldColumn<'a> {
    /// Returns bounds for the values that are numbers or numeric text, without decompressing them.
    #[must_use]
    pub fn bounds(self) -> NumberBounds {
        self.bodies.columns[usize::from(self.number)].bounds.unwrap_or(NumberBounds::NONE)
    }

    /// Returns the field's place in each layout.
    #[must_use]
    pub fn places(self) -> Vec<Option<ValuePlace>> {
        self.bodies
            .layouts
            .iter()
            .map(|layout| layout.iter().find(|(number, _)| *number == self.number).map(|(_, place)| *place))
            .collect()
    }

    /// Returns the values that are in the column.
    #[inline]
    pub fn values(self) -> Result<ColumnValues<'a>, DecodeError> {
        self.bodies.decode(Some(self.number))
    }

    /// Returns the ASCII bytes that its values may have, without decoding their variables.
    pub fn alphabet(self) -> Result<Alphabet, DecodeError> {
        Ok(self.bodies.patterns(Some(self.number))?.alphabet())
    }

    /// Returns the number of the column within its chunk.
    #[must_use]
    pub const fn number(self) -> u16 {
        self.number
    }
}

impl ColumnValues<'_> {
    /// Returns the number of distinct values.
    #[must_use]
    pub fn distinct(&self) -> usize {
        self.values.len()
    }

    /// Returns the number of a row's value among the distinct ones.
    #[inline]
    #[must_use]
    pub fn code(&self, row: usize) -> Option<usize> {
        self.codes.get(row).filter(|code| **code != NO_VALUE).map(|code| usize::from(*code))
    }

    /// Appends one of the distinct values.
    #[inline]
    pub fn append_distinct(&self, code: usize, out: &mut Vec<u8>) {
        self.values.append(code, out);
    }

    /// Appends the value of a row, if it has one.
    #[inline]
    pub fn append(&self, row: usize, out: &mut Vec<u8>) {
        if let Some(code) = self.code(row) {
            self.values.append(code, out);
        }
    }

    /// Appends one variable of a row's value, if it has one.
    pub fn append_variable(&self, row: usize, slot: usize, out: &mut Vec<u8>) {
        if let Some(code) = self.code(row) {
            self.values.append_variable(code, slot, out);
        }
    }
}

impl<'a> ColumnPatterns<'a> {
    /// Returns the number of patterns.
    #[must_use]
    pub const fn count(&self) -> usize {
        self.patterns.len()
    }

    /// Returns the number of a row's pattern.
    #[must_use]
    #[inline]
    pub fn id(&self, row: usize) -> u16 {
        self.ids[usize::from(self.codes[row])]
    }

    /// Returns a pattern.
    #[must_use]
    pub fn get(&self, id: u16) -> &'a [u8] {
        self.patterns.get(id)
    }
}

struct DirectoryReader<'a> {
    reader: WireReader<'a>,
    /// The total size of the small pieces so far, and of the blocks.
    used: [usize; 2],
    rows: usize,
}

impl DirectoryReader<'_> {
    fn layout(&mut self, columns: usize, bits: usize) -> Result<RowLayout, DecodeError> {
        let count = self.reader.varint_max(columns)?;
        let field = |_| {
            let code = self.reader.varint()? as usize;
            let place = ValuePlace::ALL
                .get(code & ((1 << bits) - 1))
                .filter(|_| code >> bits < columns)
                .ok_or(corrupt("a layout has an unknown field"))?;
            Ok(((code >> bits) as u16, *place))
        };
        let mut layout = Vec::with_capacity(count);
        (0..count).map(field).try_for_each(|field| field.map(|field| layout.push(field))).map(|()| layout)
    }

    #[inline]
    fn piece(&mut self) -> Result<Piece, DecodeError> {
        let code = self.reader.varint_u32()?;
        let used = &mut self.used[code as usize & 1];
        // The caller compares the totals with the block's size, which has 32 bits.
        let start = *used as u32;
        *used += code as usize >> 1;
        Ok(Piece { start, code })
    }

    #[inline(always)]
    fn column(&mut self, flags: u8) -> Result<StoredColumn, DecodeError> {
        let (distinct, variable_bytes_max) =
            (self.reader.varint_max(self.rows)?, self.reader.varint_max(ROWS_BYTES_MAX)?);
        let mut column = StoredColumn { distinct, variable_bytes_max, ..StoredColumn::default() };
        if flags & HAS_TYPED_VALUES != 0 {
            column.code_kind =
                [CodeKind::Backward, CodeKind::Forward, CodeKind::ByLayout][self.reader.varint_max(2)?];
        }
        for piece in &mut column.pieces {
            *piece = self.piece()?;
        }
        Ok(column)
    }
}
