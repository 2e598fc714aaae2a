//! Writing one column of variables: the values of one slot of one pattern in a chunk.
//!
//! A head byte describes the encoding: the low four bits are the layout and the higher bits are modifiers.
//! See `docs/internals/formats/pack.md`.

use super::clock::ClockPart;
use super::shape::{ValueShape, common_affixes, parse_decimal, shape_of};
use super::streams::BodyStreams;
use crate::columns::{put_planes, width_of};
use crate::wire::{put_varint, zigzag};
use hashbrown::HashTable;

/// All rows have the same value.
pub(super) const CONSTANT: u8 = 0;
/// The same values as an earlier slot of the pattern.
pub(super) const SAME: u8 = 1;
/// Decimal numbers as offsets from a base.
pub(super) const DECIMAL: u8 = 2;
/// Decimal numbers as differences.
pub(super) const DECIMAL_DELTA: u8 = 3;
/// Fixed-width decimal numbers as offsets from a base.
pub(super) const DIGITS: u8 = 4;
/// Decimal numbers of fixed width, as differences.
pub(super) const DIGITS_DELTA: u8 = 5;
/// Lower-case hexadecimal digits.
pub(super) const HEX_LOWER: u8 = 6;
/// Upper-case hexadecimal digits.
pub(super) const HEX_UPPER: u8 = 7;
/// Fixed-length strings.
pub(super) const TEXT_FIXED: u8 = 8;
/// Variable-length strings.
pub(super) const TEXT: u8 = 9;
/// A part of a time, as differences from the timestamps.
pub(super) const CLOCK: u8 = 10;

/// The layout applies to the values with their common prefix and suffix removed.
pub(super) const WITH_AFFIXES: u8 = 0x10;
/// The layout applies to the distinct values, and each row stores an index into them.
pub(super) const WITH_DICTIONARY: u8 = 0x20;
/// The layout's bits.
pub(super) const LAYOUT_MASK: u8 = 0x0f;

/// Dictionary encoding is not attempted for columns with fewer values.
const DICTIONARY_ROWS_MIN: usize = 8;

/// Writes columns, reusing its buffers.
#[derive(Default)]
pub(super) struct ColumnWriter {
    seen: HashTable<(u32, u32)>,
    distinct: Vec<u32>,
    ids: Vec<u64>,
    numbers: Vec<u64>,
    /// The hash of each column written so far for the current pattern.
    columns: Vec<u64>,
    times_ns: Vec<i64>,
}

impl ColumnWriter {
    /// Begins the next pattern.
    pub(super) fn begin_pattern(&mut self, times_ns: impl Iterator<Item = i64>) {
        self.times_ns.clear();
        self.times_ns.extend(times_ns);
        self.columns.clear();
    }

    /// Writes the next column of the pattern. `earlier(slot, row)` returns the value of a row in an earlier
    /// slot. `are_distinct` saves the search for repeated values.
    pub(super) fn put<'a, F>(
        &mut self,
        values: &[&'a [u8]],
        are_distinct: bool,
        earlier: F,
        streams: &mut BodyStreams,
    ) where
        F: Fn(usize, usize) -> &'a [u8],
    {
        if values[1..].iter().all(|value| *value == values[0]) {
            self.columns.push(0);
            streams.heads.push(CONSTANT);
            put_varint(&mut streams.heads, values[0].len() as u64);
            streams.text.extend_from_slice(values[0]);
            return;
        }
        if self.put_clock(values, streams) {
            return self.columns.push(0);
        }
        let hash = if are_distinct {
            self.distinct.clear();
            self.distinct.extend(0..values.len() as u32);
            0
        } else {
            self.number_values(values)
        };
        let same = self.columns.iter().rposition(|other| *other == hash);
        let slot = self.columns.len();
        self.columns.push(hash);
        if let Some(same) =
            same.filter(|same| values.iter().enumerate().all(|(row, value)| *value == earlier(*same, row)))
        {
            streams.heads.push(SAME);
            put_varint(&mut streams.heads, (slot - same - 1) as u64);
            return;
        }
        let (prefix, suffix) = common_affixes(values);
        let middle = |value: &&'a [u8]| &value[prefix..value.len() - suffix];
        let distinct = self.distinct.iter().map(|row| &values[*row as usize]).map(middle);
        let shape = shape_of(distinct.clone());
        let is_dictionary = !are_distinct
            && values.len() >= DICTIONARY_ROWS_MIN
            && self.is_dictionary_shorter(values.len(), shape, distinct.clone());
        let start = streams.heads.len();
        let mut head = put_head(0, values[0], (prefix, suffix), streams);
        if is_dictionary {
            head |= WITH_DICTIONARY;
            put_varint(&mut streams.heads, self.distinct.len() as u64);
            put_planes(&mut streams.distinct, &self.ids, width_of(self.distinct.len() as u64 - 1));
            head |= put_values(shape, distinct, &mut self.numbers, streams);
        } else {
            head |= put_values(shape, values.iter().map(middle), &mut self.numbers, streams);
        }
        streams.heads[start] = head;
    }

    /// Returns whether the values are a part of a time, and were written.
    fn put_clock(&mut self, values: &[&[u8]], streams: &mut BodyStreams) -> bool {
        if self.times_ns.len() < DICTIONARY_ROWS_MIN {
            return false;
        }
        let has_zone = values[0].ends_with(b"Z");
        let digits = values
            .iter()
            .map(|value| if has_zone { value.strip_suffix(b"Z").unwrap_or_default() } else { *value });
        let timed = digits.zip(self.times_ns.iter().copied());
        let Some(part) = ClockPart::ALL.iter().position(|part| part.encode(timed.clone(), &mut self.numbers))
        else {
            return false;
        };
        put_head(CLOCK, values[0], (0, usize::from(has_zone)), streams);
        let width = width_of(self.numbers.iter().copied().max().unwrap_or(0));
        streams.heads.push(part as u8);
        streams.put_numbers(&self.numbers, width);
        true
    }

    /// Numbers the distinct values by first appearance and returns a hash of the whole column.
    fn number_values(&mut self, values: &[&[u8]]) -> u64 {
        self.seen.clear();
        self.distinct.clear();
        self.ids.clear();
        let mut column = values.len() as u64;
        for (row, value) in values.iter().enumerate() {
            let hash = hash_value(value);
            column = (column.rotate_left(5) ^ hash).wrapping_mul(0x9e37_79b9_7f4a_7c15);
            let short = (hash >> 32) as u32;
            let known =
                self.seen.find(hash, |(other, first)| *other == short && values[*first as usize] == *value);
            let id = if let Some((_, first)) = known {
                self.ids[*first as usize]
            } else {
                self.seen.insert_unique(hash, (short, row as u32), |(_, first)| {
                    hash_value(values[*first as usize])
                });
                self.distinct.push(row as u32);
                self.distinct.len() as u64 - 1
            };
            self.ids.push(id);
        }
        column
    }

    /// Whether dictionary encoding is smaller than plain encoding, estimated in bits.
    fn is_dictionary_shorter<'a, I>(&self, rows: usize, shape: ValueShape, distinct: I) -> bool
    where
        I: Iterator<Item = &'a [u8]>,
    {
        let count = self.distinct.len();
        let bytes = distinct.map(<[u8]>::len).sum::<usize>();
        // A decimal digit holds 3.3 bits and a hexadecimal one 4; text compresses to about 5 bits per byte.
        let eighths = match shape {
            ValueShape::Decimal | ValueShape::Digits(_) => bytes * 27,
            ValueShape::HexLower(_) | ValueShape::HexUpper(_) => bytes * 32,
            ValueShape::TextFixed(_) | ValueShape::Text => bytes * 40,
        };
        let id_bits = (usize::BITS - (count - 1).leading_zeros()) as usize;
        eighths + rows * id_bits * 8 < eighths / count * rows
    }
}

/// Writes a head with the affixes of a value, and returns its first byte.
fn put_head(layout: u8, value: &[u8], (prefix, suffix): (usize, usize), streams: &mut BodyStreams) -> u8 {
    let head = if prefix + suffix > 0 { layout | WITH_AFFIXES } else { layout };
    streams.heads.push(head);
    if prefix + suffix > 0 {
        put_varint(&mut streams.heads, prefix as u64);
        put_varint(&mut streams.heads, suffix as u64);
        streams.text.extend_from_slice(&value[..prefix]);
        streams.text.extend_from_slice(&value[value.len() - suffix..]);
    }
    head
}

fn hash_value(value: &[u8]) -> u64 {
    xxhash_rust::xxh3::xxh3_64(value)
}

/// Writes values in the layout for their shape and returns that layout.
fn put_values<'a, I>(shape: ValueShape, values: I, numbers: &mut Vec<u64>, streams: &mut BodyStreams) -> u8
where
    I: Iterator<Item = &'a [u8]>,
{
    match shape {
        ValueShape::Decimal | ValueShape::Digits(_) => {
            numbers.clear();
            numbers.extend(values.map(parse_decimal));
            if let ValueShape::Digits(digits) = shape {
                streams.heads.push(digits);
                DIGITS + put_numbers(numbers, streams)
            } else {
                DECIMAL + put_numbers(numbers, streams)
            }
        }
        ValueShape::HexLower(digits) | ValueShape::HexUpper(digits) => {
            streams.heads.push(digits);
            for value in values {
                streams.hex.extend(
                    value.as_chunks::<2>().0.iter().map(|pair| nibble(pair[0]) << 4 | nibble(pair[1])),
                );
            }
            if matches!(shape, ValueShape::HexLower(_)) { HEX_LOWER } else { HEX_UPPER }
        }
        ValueShape::TextFixed(length) => {
            streams.heads.push(length);
            values.for_each(|value| streams.text.extend_from_slice(value));
            TEXT_FIXED
        }
        ValueShape::Text => {
            for value in values {
                put_varint(&mut streams.lengths, value.len() as u64);
                streams.text.extend_from_slice(value);
            }
            TEXT
        }
    }
}

/// Writes numbers as offsets from their minimum or as deltas, whichever is narrower on average. Returns 1 for
/// deltas.
fn put_numbers(numbers: &mut [u64], streams: &mut BodyStreams) -> u8 {
    let base = numbers.iter().copied().min().unwrap_or(0);
    let bits = |value: u64| u64::from(u64::BITS - value.leading_zeros());
    let mut before = base;
    let (mut above_bits, mut delta_bits, mut above_max, mut delta_max) = (0, 0, 0, 0);
    for number in numbers.iter() {
        let (above, delta) = (number - base, zigzag(number.wrapping_sub(before) as i64));
        above_bits += bits(above);
        delta_bits += bits(delta);
        above_max = above.max(above_max);
        delta_max = delta.max(delta_max);
        before = *number;
    }
    put_varint(&mut streams.heads, base);
    let is_delta = delta_bits < above_bits;
    let mut before = base;
    for number in numbers.iter_mut() {
        let value = *number;
        *number = if is_delta { zigzag(value.wrapping_sub(before) as i64) } else { value - base };
        before = value;
    }
    let width = width_of(if is_delta { delta_max } else { above_max });
    streams.put_numbers(numbers, width);
    u8::from(is_delta)
}

pub(super) fn nibble(digit: u8) -> u8 {
    (digit & 15) + 9 * (digit >> 6)
}
