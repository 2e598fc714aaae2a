//! Random access to the variables in a list of texts. Opening a slot only locates its values, which are
//! printed on request.

use super::clock::ClockPart;
use super::column::{
    CLOCK, CONSTANT, DECIMAL, DECIMAL_DELTA, DIGITS, DIGITS_DELTA, HEX_LOWER, HEX_UPPER, LAYOUT_MASK, SAME,
    TEXT, TEXT_FIXED, WITH_AFFIXES, WITH_DICTIONARY, nibble,
};
use super::shape::{DIGITS_MAX, parse_decimal, write_decimal};
use crate::columns::{get_planes, width_of};
use crate::rows::ROWS_BYTES_MAX;
use crate::wire::{DecodeError, WireReader, unzigzag};
use siltstone_core::bytes::append_range;

/// A range of a buffer.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Span {
    pub(super) start: u32,
    pub(super) end: u32,
}

impl Span {
    #[inline]
    pub(super) fn of(self, bytes: &[u8]) -> &[u8] {
        &bytes[self.start as usize..self.end as usize]
    }

    #[inline(always)]
    pub(super) fn append(self, bytes: &[u8], out: &mut Vec<u8>) {
        append_range(bytes, self.start as usize..self.end as usize, out);
    }

    /// Compares only the first bytes, without a branch.
    #[inline(always)]
    fn may_start(self, bytes: &[u8], text: &[u8]) -> bool {
        let [own, other] = [bytes.get(self.start as usize), text.first()].map(|byte| *byte.unwrap_or(&0));
        (self.len() == 0) | (own | 0x20 == other | 0x20)
    }

    const fn len(self) -> usize {
        (self.end - self.start) as usize
    }
}

/// The values of one slot of one pattern.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Slot {
    prefix: Span,
    suffix: Span,
    /// The position, width and row count of the dictionary indexes.
    dictionary: Option<(u32, u8, u16)>,
    /// The number of stored values.
    count: u16,
    values: SlotValues,
}

#[derive(Clone, Copy, Debug, Default)]
enum SlotValues {
    /// The prefix is the whole value.
    #[default]
    Constant,
    Planes {
        at: u32,
        width: u8,
        digits: u8,
        base: u64,
    },
    /// Differences, which are converted to numbers when the slot is opened.
    Numbers {
        first: u32,
        digits: u8,
        is_trimmed: bool,
    },
    Hex {
        at: u32,
        width: u8,
        is_upper: bool,
    },
    Fixed {
        at: u32,
        length: u8,
    },
    Text {
        first: u32,
        step: u32,
    },
}

/// The streams that hold the values of all slots.
#[derive(Debug, Default)]
pub(super) struct SlotStreams {
    pub(super) planes: Vec<u8>,
    pub(super) distinct: Vec<u8>,
    pub(super) hex: Vec<u8>,
    pub(super) text: Vec<u8>,
    pub(super) numbers: Vec<u64>,
    pub(super) spans: Vec<Span>,
}

impl Slot {
    /// Returns a slot of a pattern whose variables are stored text by text.
    pub(super) fn of_texts(first: u32, step: u32, count: u16) -> Self {
        Self { count, values: SlotValues::Text { first, step }, ..Self::default() }
    }

    /// Returns the value if all texts have the same one.
    pub(super) fn constant<'s>(&self, streams: &'s SlotStreams) -> Option<&'s [u8]> {
        matches!(self.values, SlotValues::Constant).then(|| self.prefix.of(&streams.text))
    }

    /// Appends the value of the pattern's `rank`-th text.
    #[inline]
    pub(super) fn append(&self, streams: &SlotStreams, rank: usize, out: &mut Vec<u8>) {
        self.append_stored(streams, self.index_of(streams, rank), out);
    }

    #[inline]
    fn index_of(&self, streams: &SlotStreams, rank: usize) -> usize {
        self.dictionary
            .map_or(rank, |(at, width, rows)| number_at(&streams.distinct, at, width, rows, rank) as usize)
    }

    /// Adds the indexes of the stored values that equal a text, ignoring ASCII case.
    #[inline]
    pub(super) fn find_equal(
        &self,
        streams: &SlotStreams,
        text: &[u8],
        found: &mut Vec<usize>,
    ) -> Option<()> {
        let is_stored = |span: Span, text: &[u8]| {
            ((span.len() == text.len()) & span.may_start(&streams.text, text))
                && span.of(&streams.text).eq_ignore_ascii_case(text)
        };
        let (prefix, rest) = text.split_at_checked(self.prefix.len())?;
        let (text, suffix) = rest.split_at(rest.len().checked_sub(self.suffix.len())?);
        (is_stored(self.prefix, prefix) && is_stored(self.suffix, suffix)).then_some(())?;
        let number = |digits: u8| {
            let has_form = if digits > 0 {
                text.len() == usize::from(digits)
            } else {
                matches!(text, [_] | [b'1'..=b'9', ..])
            };
            (has_form && text.len() <= DIGITS_MAX && text.iter().all(u8::is_ascii_digit))
                .then(|| parse_decimal(text))
        };
        let count = usize::from(self.count);
        match self.values {
            SlotValues::Constant if text.is_empty() => found.push(0),
            SlotValues::Planes { at, width, digits, base } => {
                let wanted = number(digits)?.wrapping_sub(base);
                find_number(&streams.planes, at, width, self.count, wanted, |index| found.push(index));
            }
            SlotValues::Numbers { first, digits, is_trimmed } => {
                let wanted = if is_trimmed {
                    ClockPart::decimal(digits, true).parse(text)? as u64
                } else {
                    number(digits)?
                };
                let numbers = &streams.numbers[first as usize..][..count];
                find_items(
                    numbers,
                    |number| number as u32 == wanted as u32,
                    |number| number == wanted,
                    found,
                );
            }
            SlotValues::Hex { at, width, .. }
                if text.len() == 2 * usize::from(width) && text.iter().all(u8::is_ascii_hexdigit) =>
            {
                let wanted =
                    text.as_chunks::<2>().0.iter().map(|pair| nibble(pair[0]) << 4 | nibble(pair[1]));
                let wanted = Vec::from_iter(wanted);
                let value = |index: usize| &streams.hex[at as usize + index * wanted.len()..];
                found
                    .extend((0..count).filter(|index| wanted.iter().zip(value(*index)).all(|(a, b)| a == b)));
            }
            SlotValues::Fixed { at, length } if text.len() == usize::from(length) => {
                let value = |index: usize| &streams.text[at as usize + index * text.len()..][..text.len()];
                found.extend((0..count).filter(|index| value(*index).eq_ignore_ascii_case(text)));
            }
            SlotValues::Text { first, step } => {
                debug_assert_eq!(step, 1, "the slots of rare patterns are searched together");
                let spans = &streams.spans[first as usize..][..count];
                find_items(spans, |span| span.len() == text.len(), |span| is_stored(span, text), found);
            }
            _ => {}
        }
        Some(())
    }

    /// Increments the count of each of the pattern's texts that has one of these stored values, which are
    /// ascending.
    pub(super) fn count_texts(&self, streams: &SlotStreams, found: &[usize], counts: &mut [u32]) {
        match (self.values, self.dictionary, found) {
            (SlotValues::Constant, _, [_]) => counts.iter_mut().for_each(|count| *count += 1),
            (_, None, _) => found.iter().for_each(|rank| counts[*rank] += 1),
            (_, Some((at, width, rows)), [only]) => {
                find_number(&streams.distinct, at, width, rows, *only as u64, |rank| counts[rank] += 1);
            }
            _ => {
                for (rank, count) in counts.iter_mut().enumerate() {
                    *count += u32::from(found.binary_search(&self.index_of(streams, rank)).is_ok());
                }
            }
        }
    }

    /// Whether the type of the values allows them to contain a text, in any case.
    fn may_contain(&self, streams: &SlotStreams, text: &[u8]) -> bool {
        let is_of_type = match self.values {
            SlotValues::Planes { .. } | SlotValues::Numbers { .. } => u8::is_ascii_digit,
            SlotValues::Hex { .. } => u8::is_ascii_hexdigit,
            _ => return true,
        };
        text.iter().filter(|byte| !is_of_type(byte)).count()
            <= self
                .prefix
                .of(&streams.text)
                .iter()
                .chain(self.suffix.of(&streams.text))
                .filter(|byte| !is_of_type(byte))
                .count()
    }

    /// Returns bounds on the lengths of the values.
    pub(super) fn lengths(&self, streams: &SlotStreams) -> (usize, usize) {
        let longest = match self.values {
            SlotValues::Constant => 0,
            SlotValues::Planes { width: width @ ..8, digits, base, .. } => {
                (base.saturating_add(1 << (8 * width)).ilog10() as usize + 1).max(usize::from(digits))
            }
            SlotValues::Hex { width, .. } => 2 * usize::from(width),
            SlotValues::Fixed { length, .. } => usize::from(length),
            SlotValues::Numbers { first, digits, .. } => {
                let largest = streams.numbers[first as usize..][..self.count.into()]
                    .iter()
                    .fold(1_u64, |all, number| all | number);
                (largest.ilog10() as usize + 1).max(usize::from(digits))
            }
            SlotValues::Planes { .. } | SlotValues::Text { .. } => ROWS_BYTES_MAX,
        };
        let is_fixed = matches!(self.values, SlotValues::Hex { .. } | SlotValues::Fixed { .. });
        let affixes = self.prefix.len() + self.suffix.len();
        (if is_fixed { longest + affixes } else { affixes }, longest + affixes)
    }

    /// Appends every stored value, unless none can contain `text`. Calls `each` with the end of each.
    pub(super) fn append_all(
        &self,
        streams: &SlotStreams,
        text: &[u8],
        out: &mut Vec<u8>,
        mut each: impl FnMut(usize),
    ) {
        let (count, start) = (usize::from(self.count), out.len());
        let length = match self.values {
            _ if self.lengths(streams).1 < text.len() || !self.may_contain(streams, text) => return,
            SlotValues::Fixed { at, length } if self.prefix.len() + self.suffix.len() == 0 => {
                out.extend_from_slice(&streams.text[at as usize..][..count * usize::from(length)]);
                usize::from(length)
            }
            SlotValues::Hex { at, width, is_upper } if self.prefix.len() + self.suffix.len() == 0 => {
                write_hex(&streams.hex[at as usize..][..count * usize::from(width)], is_upper, out);
                2 * usize::from(width)
            }
            _ => {
                for index in 0..count {
                    if out.len() <= ROWS_BYTES_MAX {
                        self.append_stored(streams, index, out);
                        each(out.len());
                    }
                }
                return;
            }
        };
        (1..=count).for_each(|values| each(start + values * length));
    }

    #[inline]
    pub(super) fn append_stored(&self, streams: &SlotStreams, index: usize, out: &mut Vec<u8>) {
        if self.prefix.len() > 0 {
            self.prefix.append(&streams.text, out);
        }
        match self.values {
            SlotValues::Constant => {}
            SlotValues::Planes { at, width, digits, base } => {
                write_decimal(
                    base.wrapping_add(number_at(&streams.planes, at, width, self.count, index)),
                    usize::from(digits),
                    out,
                );
            }
            SlotValues::Numbers { first, digits, is_trimmed } => {
                let start = out.len();
                write_decimal(streams.numbers[first as usize + index], usize::from(digits), out);
                while is_trimmed && out.len() > start + 1 && out.ends_with(b"0") {
                    out.pop();
                }
            }
            SlotValues::Hex { at, width, is_upper } => {
                write_hex(
                    &streams.hex[at as usize + index * usize::from(width)..][..usize::from(width)],
                    is_upper,
                    out,
                );
            }
            SlotValues::Fixed { at, length } => out.extend_from_slice(
                &streams.text[at as usize + index * usize::from(length)..][..length.into()],
            ),
            SlotValues::Text { first, step } => {
                streams.spans[first as usize + index * step as usize].append(&streams.text, out)
            }
        }
        if self.suffix.len() > 0 {
            self.suffix.append(&streams.text, out);
        }
    }
}

#[inline]
fn write_hex(bytes: &[u8], is_upper: bool, out: &mut Vec<u8>) {
    let start = out.len();
    out.resize(start + 2 * bytes.len(), 0);
    let letters = if is_upper { b'A' - 10 } else { b'a' - 10 };
    let digit = |nibble: u8| nibble + if nibble < 10 { b'0' } else { letters };
    out[start..]
        .as_chunks_mut()
        .0
        .iter_mut()
        .zip(bytes)
        .for_each(|(pair, byte)| *pair = [digit(byte >> 4), digit(byte & 15)]);
}

#[inline]
fn number_at(planes: &[u8], at: u32, width: u8, count: u16, index: usize) -> u64 {
    let byte = |plane: usize| u64::from(planes[at as usize + plane * usize::from(count) + index]);
    match width {
        1 => byte(0),
        2 => byte(0) | byte(1) << 8,
        _ => (0..usize::from(width)).fold(0, |number, plane| number | byte(plane) << (8 * plane)),
    }
}

/// Adds the indexes of the matching items. `may_match` is a cheaper test, which runs without branches.
#[inline]
fn find_items<T: Copy>(
    items: &[T],
    may_match: impl Fn(T) -> bool,
    is_match: impl Fn(T) -> bool,
    found: &mut Vec<usize>,
) {
    for (start, part) in (0..).step_by(64).zip(items.chunks(64)) {
        if !part.iter().fold(false, |any, item| any | may_match(*item)) {
            continue;
        }
        let mut word = part.iter().rev().fold(0, |word, item| word << 1 | u64::from(may_match(*item)));
        while word != 0 {
            let index = word.trailing_zeros() as usize;
            found.extend(is_match(part[index]).then_some(start + index));
            word &= word - 1;
        }
    }
}

/// Calls `each` with the indexes of a number in a plane column, ascending.
#[inline]
fn find_number(planes: &[u8], at: u32, width: u8, count: u16, number: u64, each: impl FnMut(usize)) {
    match width {
        _ if width_of(number) > width => {}
        0 => (0..count.into()).for_each(each),
        _ => memchr::memchr_iter(number as u8, &planes[at as usize..][..count.into()])
            .filter(|index| number_at(planes, at, width, count, *index) == number)
            .for_each(each),
    }
}

/// Returns the timestamp of each text, which is that of its first row.
pub(super) type TextTimes<'a> = dyn Fn() -> Result<Vec<i64>, DecodeError> + 'a;

/// Reads slots in order. It validates every position, so that reading a value cannot fail.
pub(super) struct SlotReader<'a> {
    heads: WireReader<'a>,
    lengths: WireReader<'a>,
    streams: SlotStreams,
    /// The bytes consumed from `planes`, `distinct`, `hex` and `text`.
    used: [usize; 4],
}

const PLANES: usize = 0;
const DISTINCT: usize = 1;
const HEX: usize = 2;
const TEXTS: usize = 3;

impl<'a> SlotReader<'a> {
    pub(super) const fn new(heads: WireReader<'a>, lengths: WireReader<'a>, streams: SlotStreams) -> Self {
        Self { heads, lengths, streams, used: [0; 4] }
    }

    fn sizes(&self) -> [usize; 4] {
        [&self.streams.planes, &self.streams.distinct, &self.streams.hex, &self.streams.text].map(Vec::len)
    }

    #[inline]
    fn take(&mut self, stream: usize, bytes: usize) -> Result<Span, DecodeError> {
        let start = self.used[stream];
        if bytes > self.sizes()[stream] - start {
            return Err(self.heads.corrupt("unexpected end of data"));
        }
        self.used[stream] += bytes;
        Ok(Span { start: start as u32, end: (start + bytes) as u32 })
    }

    /// Returns the index of the first of `count` new spans.
    pub(super) fn take_texts(&mut self, count: usize) -> Result<u32, DecodeError> {
        let first = self.streams.spans.len() as u32;
        self.streams.spans.reserve(self.lengths.remaining());
        for _ in 0..count {
            let length = self.lengths.varint_max(ROWS_BYTES_MAX)?;
            let span = self.take(TEXTS, length)?;
            self.streams.spans.push(span);
        }
        Ok(first)
    }

    /// Reads one column. `earlier` has the previous slots of its pattern.
    pub(super) fn column(
        &mut self,
        rows: u16,
        earlier: &[Slot],
        times: &TextTimes<'_>,
    ) -> Result<Slot, DecodeError> {
        let (head, mut slot) = (self.heads.u8()?, Slot { count: rows, ..Slot::default() });
        if head == CONSTANT {
            let length = self.heads.varint_max(ROWS_BYTES_MAX)?;
            return Ok(Slot { prefix: self.take(TEXTS, length)?, count: 1, ..slot });
        }
        if head == SAME {
            let back = self.heads.varint_max(earlier.len())?;
            return earlier
                .iter()
                .rev()
                .nth(back)
                .copied()
                .ok_or_else(|| self.heads.corrupt("a column refers to a missing column"));
        }
        if head & WITH_AFFIXES != 0 {
            let (prefix, suffix) =
                (self.heads.varint_max(ROWS_BYTES_MAX)?, self.heads.varint_max(ROWS_BYTES_MAX)?);
            (slot.prefix, slot.suffix) = (self.take(TEXTS, prefix)?, self.take(TEXTS, suffix)?);
        }
        if head & WITH_DICTIONARY != 0 {
            slot.count = self.heads.varint_max(usize::from(rows))? as u16;
            // A single value is encoded as a constant.
            if slot.count < 2 {
                return Err(self.heads.corrupt("a dictionary has fewer than two values"));
            }
            let width = width_of(u64::from(slot.count) - 1);
            let at = self.take(DISTINCT, usize::from(rows) * usize::from(width))?.start;
            let indexes = &self.streams.distinct;
            let largest = match width {
                1 => indexes[at as usize..][..rows.into()].iter().copied().max().map(u64::from),
                _ => (0..usize::from(rows)).map(|row| number_at(indexes, at, width, rows, row)).max(),
            };
            if largest >= Some(slot.count.into()) {
                return Err(self.heads.corrupt("a dictionary index is out of range"));
            }
            slot.dictionary = Some((at, width, rows));
        }
        slot.values = match head & LAYOUT_MASK {
            CLOCK => self.clock(&times()?, usize::from(slot.count))?,
            layout => self.values(layout, usize::from(slot.count))?,
        };
        Ok(slot)
    }

    fn clock(&mut self, times_ns: &[i64], count: usize) -> Result<SlotValues, DecodeError> {
        let part = ClockPart::ALL.get(usize::from(self.heads.u8()?)).filter(|_| times_ns.len() == count);
        let part = part.ok_or_else(|| self.heads.corrupt("invalid clock layout"))?;
        let width = self.heads.u8()?;
        let span = self.take(PLANES, count * usize::from(width))?;
        let first = self
            .push_numbers(span, count, width, |index, difference| part.decode(difference, times_ns[index]))?;
        Ok(SlotValues::Numbers { first, digits: part.digits, is_trimmed: part.is_trimmed })
    }

    /// Converts a plane column to numbers, and returns the index of the first.
    fn push_numbers(
        &mut self,
        span: Span,
        count: usize,
        width: u8,
        mut convert: impl FnMut(usize, u64) -> u64,
    ) -> Result<u32, DecodeError> {
        let stored =
            get_planes(&mut WireReader::new("a plane column", span.of(&self.streams.planes)), count, width)?;
        let first = self.streams.numbers.len();
        if first > ROWS_BYTES_MAX / 2 {
            return Err(self.heads.corrupt("too many variables for a block of rows"));
        }
        self.streams
            .numbers
            .extend(stored.into_iter().enumerate().map(|(index, number)| convert(index, number)));
        Ok(first as u32)
    }

    fn values(&mut self, layout: u8, count: usize) -> Result<SlotValues, DecodeError> {
        Ok(match layout {
            DECIMAL | DECIMAL_DELTA | DIGITS | DIGITS_DELTA => {
                let digits = if layout >= DIGITS { self.heads.u8()? } else { 0 };
                let (base, width) = (self.heads.varint()?, self.heads.u8()?);
                if width > 8 {
                    return Err(self.heads.corrupt("a number is wider than 8 bytes"));
                }
                let span = self.take(PLANES, count * usize::from(width))?;
                if matches!(layout, DECIMAL | DIGITS) {
                    return Ok(SlotValues::Planes { at: span.start, width, digits, base });
                }
                let mut number = base;
                let first = self.push_numbers(span, count, width, |_, delta| {
                    number = number.wrapping_add(unzigzag(delta) as u64);
                    number
                })?;
                SlotValues::Numbers { first, digits, is_trimmed: false }
            }
            HEX_LOWER | HEX_UPPER => {
                let width = self.heads.u8()? / 2;
                SlotValues::Hex {
                    at: self.take(HEX, count * usize::from(width))?.start,
                    width,
                    is_upper: layout == HEX_UPPER,
                }
            }
            TEXT_FIXED => {
                let length = self.heads.u8()?;
                SlotValues::Fixed { at: self.take(TEXTS, count * usize::from(length))?.start, length }
            }
            TEXT => SlotValues::Text { first: self.take_texts(count)?, step: 1 },
            _ => return Err(self.heads.corrupt("unknown column layout")),
        })
    }

    /// Checks that all streams were consumed.
    pub(super) fn finish(self) -> Result<SlotStreams, DecodeError> {
        self.heads.end().and(self.lengths.end())?;
        if self.used == self.sizes() {
            Ok(self.streams)
        } else {
            Err(self.heads.corrupt("unexpected trailing bytes"))
        }
    }
}
