//! A list of texts stored as patterns and slot columns, with random access to each text and each variable.

use super::error::BLOCK;
use super::pattern_list::PatternList;
use super::slots::{Slot, SlotReader, SlotStreams, Span, TextTimes};
use super::streams::STREAMS;
use super::substring::{Substring, SubstringShape, VariableRun};
use super::text_writer::COLUMN_ROWS_MIN;

use crate::rows::ROWS_BYTES_MAX;
use crate::wire::{DecodeError, WireReader};
use bytes::Bytes;
use memchr::memmem;
use siltstone_core::bitmap::Block;
use siltstone_core::bytes::SHORT_BYTES;
use siltstone_core::pattern::{ESCAPE_BYTE, PatternPiece, join, pieces, slot_count};
use std::cell::LazyCell;

/// At most a chunk's number of texts.
#[derive(Debug, Default)]
pub(super) struct TextList {
    patterns: Vec<ListPattern>,
    pattern_bytes: Bytes,
    /// For each pattern with columns: the text before each slot that varies, with that slot, and the rest.
    steps: Vec<(Span, Option<u32>)>,
    literals: Vec<u8>,
    slots: Vec<Slot>,
    /// For each text, its pattern and the number of earlier texts with that pattern.
    places: Vec<(u16, u16)>,
    streams: SlotStreams,
}

#[derive(Clone, Copy, Debug)]
struct ListPattern {
    bytes: Span,
    steps: Span,
    /// Its first slot if it has columns, and otherwise the span of its first variable.
    first: usize,
    slots: usize,
    /// The number of its texts.
    texts: u16,
}

impl ListPattern {
    fn has_columns(&self) -> bool {
        usize::from(self.texts) >= COLUMN_ROWS_MIN
    }
}

impl TextList {
    /// Opens texts, given the valid pattern number of each and the other streams.
    pub(super) fn open(
        patterns: &PatternList,
        ids: &[u16],
        streams: [Vec<u8>; STREAMS - 1],
        times: &TextTimes<'_>,
    ) -> Result<Self, DecodeError> {
        let [heads, planes, distinct, hex, lengths, text] = streams;
        let (mut list, mut counts) = (Self::default(), vec![0_u16; patterns.len()]);
        if let [count] = &mut counts[..] {
            // This avoids a store-to-load dependency on the only counter.
            *count = ids.len() as u16;
            list.places.extend((0..*count).map(|rank| (0, rank)));
        } else {
            list.places.extend(ids.iter().map(|id| {
                counts[usize::from(*id)] += 1;
                (*id, counts[usize::from(*id)] - 1)
            }));
        }
        let streams = SlotStreams { planes, distinct, hex, text, ..SlotStreams::default() };
        let mut reader =
            SlotReader::new(WireReader::new(BLOCK, &heads), WireReader::new(BLOCK, &lengths), streams);
        list.pattern_bytes = patterns.bytes.clone();
        list.patterns.reserve(patterns.len());
        let times = LazyCell::new(times);
        for ((id, bytes), texts) in (0..).zip(&patterns.spans).zip(counts) {
            let slots = slot_count(bytes.of(&patterns.bytes));
            let mut pattern =
                ListPattern { bytes: *bytes, steps: Span::default(), first: list.slots.len(), slots, texts };
            if pattern.has_columns() {
                let own_times = || {
                    let times = times.as_ref().map_err(Clone::clone)?;
                    let own = Block::matching(ids, |of| of == id);
                    Ok(own.iter().filter_map(|text| times.get(usize::from(text)).copied()).collect())
                };
                for _ in 0..slots {
                    let slot = reader.column(texts, &list.slots[pattern.first..], &own_times)?;
                    list.slots.push(slot);
                }
            } else {
                pattern.first = reader.take_texts(slots * usize::from(texts))? as usize;
            }
            list.patterns.push(pattern);
        }
        list.streams = reader.finish()?;
        list.plan_steps();
        Ok(list)
    }

    fn plan_steps(&mut self) {
        for pattern in self.patterns.iter_mut().filter(|pattern| pattern.has_columns()) {
            pattern.steps.start = self.steps.len() as u32;
            let (mut start, mut slot) = (self.literals.len() as u32, pattern.first);
            for piece in pieces(pattern.bytes.of(&self.pattern_bytes)) {
                let text = match piece {
                    PatternPiece::Literal(text) => Some(text),
                    PatternPiece::Slot => {
                        slot += 1;
                        self.slots[slot - 1].constant(&self.streams).filter(|text| text.len() <= 8)
                    }
                };
                let end = self.literals.len() as u32;
                match text {
                    Some(text) => self.literals.extend_from_slice(text),
                    None => self.steps.push((
                        Span { start: std::mem::replace(&mut start, end), end },
                        Some(slot as u32 - 1),
                    )),
                }
            }
            self.steps.push((Span { start, end: self.literals.len() as u32 }, None));
            pattern.steps.end = self.steps.len() as u32;
        }
        self.literals.extend([0; SHORT_BYTES]);
    }

    #[inline]
    fn slot(&self, pattern: &ListPattern, slot: usize) -> Slot {
        match pattern.has_columns() {
            true => self.slots[pattern.first + slot],
            false => Slot::of_texts((pattern.first + slot) as u32, pattern.slots as u32, pattern.texts),
        }
    }

    pub(super) fn len(&self) -> usize {
        self.places.len()
    }

    /// Returns the stream that has all variables except numbers.
    pub(super) fn text_stream(&self) -> &[u8] {
        &self.streams.text
    }

    /// Returns its memory without the bytes of the patterns, which it shares with their list.
    pub(super) fn memory_bytes(&self) -> usize {
        const fn bytes<T>(items: &Vec<T>) -> usize {
            items.capacity() * size_of::<T>()
        }
        let SlotStreams { planes, distinct, hex, text, numbers, spans } = &self.streams;
        let streams = [planes, distinct, hex, text, &self.literals].map(bytes).iter().sum::<usize>();
        let tables = bytes(&self.patterns) + bytes(&self.steps) + bytes(&self.slots) + bytes(&self.places);
        size_of::<Self>() + streams + tables + bytes(numbers) + bytes(spans)
    }

    /// Appends a text. It is cut short once `out` exceeds the size of a block of rows, because slots that
    /// share values can expand without bound.
    #[inline]
    pub(super) fn append(&self, index: usize, out: &mut Vec<u8>) {
        let (id, rank) = self.places[index];
        let pattern = &self.patterns[usize::from(id)];
        if !pattern.has_columns() {
            return self.append_rare(pattern, rank.into(), out);
        }
        for (literal, slot) in &self.steps[pattern.steps.start as usize..pattern.steps.end as usize] {
            literal.append(&self.literals, out);
            if let Some(slot) = slot.filter(|_| out.len() <= ROWS_BYTES_MAX) {
                self.slots[slot as usize].append(&self.streams, usize::from(rank), out);
            }
        }
    }

    fn append_rare(&self, pattern: &ListPattern, rank: usize, out: &mut Vec<u8>) {
        let variables = self.streams.spans[pattern.first + rank * pattern.slots..][..pattern.slots].iter();
        let ranges = variables.map(|span| span.start as usize..span.end as usize);
        join(pattern.bytes.of(&self.pattern_bytes), &self.streams.text, ranges, out);
    }

    /// Appends one variable of a text, if its pattern has the slot.
    pub(super) fn append_variable(&self, index: usize, slot: usize, out: &mut Vec<u8>) {
        let (id, rank) = self.places[index];
        let pattern = &self.patterns[usize::from(id)];
        if slot < pattern.slots {
            self.slot(pattern, slot).append(&self.streams, usize::from(rank), out);
        }
    }

    /// Returns how many variables of each text match, or `None` if none does. `find` adds the indexes of a
    /// slot's matching stored values. Every match contains `part`, which is in lower case.
    fn count_with(
        &self,
        part: &memmem::Finder<'_>,
        mut find: impl FnMut(&Slot, &mut Vec<usize>),
    ) -> Option<Vec<u32>> {
        // The variables of patterns without columns are all in this stream.
        let is_in_text = LazyCell::new(|| match part.needle().iter().any(u8::is_ascii_alphabetic) {
            true => part.find(&self.streams.text.to_ascii_lowercase()).is_some(),
            false => part.find(&self.streams.text).is_some(),
        });
        let (mut counts, mut found, mut start) = (Vec::new(), Vec::new(), 0);
        let mut starts = Vec::with_capacity(self.patterns.len());
        for pattern in &self.patterns {
            if pattern.has_columns() {
                for slot in &self.slots[pattern.first..][..pattern.slots] {
                    find(slot, &mut found);
                    if !found.is_empty() {
                        counts.resize(self.len(), 0);
                        slot.count_texts(&self.streams, &found, &mut counts[start..][..pattern.texts.into()]);
                        found.clear();
                    }
                }
            } else if pattern.slots > 0 && *is_in_text {
                // Its slots have too few values to be searched separately.
                let variables = pattern.slots * usize::from(pattern.texts);
                for first in (0..variables).step_by(u16::MAX.into()) {
                    let count = u16::try_from(variables - first).unwrap_or(u16::MAX);
                    find(&Slot::of_texts((pattern.first + first) as u32, 1, count), &mut found);
                    for index in found.drain(..) {
                        counts.resize(self.len(), 0);
                        counts[start + (first + index) / pattern.slots] += 1;
                    }
                }
            }
            starts.push(start);
            start += usize::from(pattern.texts);
        }
        let count = |(id, rank): &(u16, u16)| counts[starts[usize::from(*id)] + usize::from(*rank)];
        match (counts.is_empty(), starts.len()) {
            (true, _) => None,
            (false, 1) => Some(counts),
            (false, _) => Some(self.places.iter().map(count).collect()),
        }
    }

    /// Counts the variables that equal a lower-case text, ignoring their case.
    pub(super) fn count_equal(&self, text: &memmem::Finder<'_>) -> Option<Vec<u32>> {
        self.count_with(text, |slot, found| _ = slot.find_equal(&self.streams, text.needle(), found))
    }

    /// Counts the variables that `search` accepts. A slot's values are printed together, and only
    /// those with its `part` are tested.
    pub(super) fn count_accepted(&self, search: &VariableSearch<'_>) -> Option<Vec<u32>> {
        let (mut buffer, mut ends, VariableSearch { part, lengths, accepts }) =
            (Vec::new(), Vec::new(), search);
        self.count_with(part, |slot, found| {
            let (shortest, longest) = slot.lengths(&self.streams);
            if shortest > *lengths.end() || longest < *lengths.start() {
                return;
            }
            buffer.clear();
            ends.clear();
            slot.append_all(&self.streams, part.needle(), &mut buffer, |end| ends.push(end));
            buffer.make_ascii_lowercase();
            // The first occurrence of `part` from the current value on.
            let (mut start, mut next) = (0, part.find(&buffer));
            for (index, end) in ends.iter().copied().enumerate() {
                let Some(at) = next else { break };
                let value = &buffer[std::mem::replace(&mut start, end)..end];
                if at + part.needle().len() <= end && lengths.contains(&value.len()) && accepts(value) {
                    found.push(index);
                }
                if at < end && !part.needle().is_empty() {
                    next = part.find(&buffer[end..]).map(|at| end + at);
                }
            }
        })
    }

    /// Returns the texts that contain a substring that has shapes.
    pub(super) fn containing(&self, substring: &Substring) -> Block {
        let (mut buffer, mut folded) = (Vec::new(), Vec::new());
        let mut places = Vec::new();
        substring.shapes.iter().for_each(|shape| self.add_places(substring, shape, &mut places));
        places.sort_by_key(|place| place.pattern);
        // The places of each pattern, or `None` if its whole texts must be searched.
        let mut of_patterns: Vec<Option<&[ShapePlace<'_>]>> = vec![Some(&[]); self.patterns.len()];
        for own in places.chunk_by(|left, right| left.pattern == right.pattern) {
            of_patterns[own[0].pattern] = Some(own);
        }
        if memchr::memchr(ESCAPE_BYTE, &self.pattern_bytes).is_some() {
            for (pattern, places) in self.patterns.iter().zip(&mut of_patterns) {
                places.take_if(|_| pattern.bytes.of(&self.pattern_bytes).contains(&ESCAPE_BYTE));
            }
        } else if places.is_empty() {
            return Block::EMPTY;
        }
        let is_match = |index: &usize| {
            let (id, _) = self.places[*index];
            let Some(places) = of_patterns[usize::from(id)] else {
                buffer.clear();
                self.append(*index, &mut buffer);
                return substring.is_in(&buffer, &mut folded);
            };
            places.iter().any(|place| {
                place.runs.iter().zip(place.first_slot..).all(|(run, slot)| {
                    buffer.clear();
                    self.append_variable(*index, slot, &mut buffer);
                    run.is_in(substring.fold(&buffer, &mut folded))
                })
            })
        };
        (0..self.len()).filter(is_match).map(|index| index as u16).collect()
    }

    /// Adds the places of a shape in patterns without escapes, unless no variable has its longest run.
    fn add_places<'s>(
        &self,
        substring: &Substring,
        shape: &'s SubstringShape,
        places: &mut Vec<ShapePlace<'s>>,
    ) {
        let [mut buffer, mut folded, mut folded_pattern, mut folded_all] = [const { Vec::new() }; 4];
        // One pass over all patterns skips most of them, unless folding has moved their bytes.
        let all = substring.fold(&self.pattern_bytes, &mut folded_all);
        let can_skip = all.len() == self.pattern_bytes.len();
        let mut next = shape.find(all, 0);
        // The variables of patterns without columns are all in this stream.
        let fits_text = LazyCell::new(|| {
            let mut folded = Vec::new();
            let text = substring.fold(&self.streams.text, &mut folded);
            shape.runs.iter().all(|run| !run.finder.needle().is_ascii() || run.finder.find(text).is_some())
        });
        let longest =
            shape.runs.iter().map(|run| &run.finder).enumerate().max_by_key(|(_, run)| run.needle().len());
        for (id, pattern) in self.patterns.iter().enumerate() {
            let (start, end) = (pattern.bytes.start as usize, pattern.bytes.end as usize);
            if can_skip && next.is_some_and(|at| at < start) {
                next = shape.find(all, start);
            }
            let Some(at) = next else { break };
            if (can_skip && at > end) || !(pattern.has_columns() || *fits_text) {
                continue;
            }
            let bytes = substring.fold(pattern.bytes.of(&self.pattern_bytes), &mut folded_pattern);
            if bytes.contains(&ESCAPE_BYTE) {
                continue;
            }
            let has_run = |first: &usize| {
                longest.is_none_or(|(at, run)| {
                    buffer.clear();
                    self.slot(pattern, first + at).append_all(
                        &self.streams,
                        run.needle(),
                        &mut buffer,
                        |_| {},
                    );
                    !buffer.is_empty() && run.find(substring.fold(&buffer, &mut folded)).is_some()
                })
            };
            let place = |first_slot| ShapePlace { pattern: id, first_slot, runs: &shape.runs };
            // Without runs, one occurrence decides.
            let count_max = if shape.runs.is_empty() { 1 } else { usize::MAX };
            places.extend(shape.first_slots(bytes).take(count_max).filter(has_run).map(place));
        }
    }
}

/// An occurrence of a shape in a pattern.
struct ShapePlace<'s> {
    pattern: usize,
    first_slot: usize,
    runs: &'s [VariableRun],
}

/// A search among the variables of bodies, which are converted to lower case.
pub struct VariableSearch<'a> {
    /// A text that every accepted variable contains.
    pub part: memmem::Finder<'a>,
    /// Variables of other lengths do not match.
    pub lengths: std::ops::RangeInclusive<usize>,
    /// The condition.
    pub accepts: &'a dyn Fn(&[u8]) -> bool,
}
