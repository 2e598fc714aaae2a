//! A list of texts stored as patterns and slot columns, with random access to each text and each variable.

use super::slots::{SHORT_BYTES, Slot, SlotReader, SlotStreams, Span};
use super::streams::STREAMS;
use super::substring::{Substring, VariableRun};
use super::text_writer::COLUMN_ROWS_MIN;
use crate::columns::{get_planes, width_of};
use crate::rows::ROWS_BYTES_MAX;
use crate::wire::{DecodeError, WireReader};
use memchr::memmem;
use siltstone_core::bitmap::Block;
use siltstone_core::pattern::{ESCAPE_BYTE, PatternPiece, SLOT_BYTE, pieces};

pub(super) const BLOCK: &str = "a pack's body block";

pub(super) const fn corrupt(what: &'static str) -> DecodeError {
    DecodeError::Corrupt { block: BLOCK, what }
}

/// At most a chunk's number of texts.
#[derive(Debug, Default)]
pub(super) struct TextList {
    patterns: Vec<ListPattern>,
    /// The bytes of all patterns, and unescaped copies of those that have escapes.
    bytes: Vec<u8>,
    /// For each pattern, the text before each slot and after the last.
    literals: Vec<Span>,
    slots: Vec<Slot>,
    /// For each text, its pattern and the number of earlier texts with that pattern.
    places: Vec<(u16, u16)>,
    streams: SlotStreams,
}

#[derive(Clone, Copy, Debug)]
struct ListPattern {
    bytes: Span,
    first_literal: usize,
    first_slot: usize,
    slots: usize,
}

impl TextList {
    /// Opens `count` texts, which must fit in a chunk, as must the patterns.
    pub(super) fn open(
        patterns: &[&[u8]],
        streams: [Vec<u8>; STREAMS],
        count: usize,
    ) -> Result<Self, DecodeError> {
        let [ids, heads, planes, distinct, hex, lengths, text] = streams;
        let mut ids = WireReader::new(BLOCK, &ids);
        let (mut list, mut counts) = (Self::default(), vec![0_u16; patterns.len()]);
        list.places.reserve(count);
        for id in get_planes(&mut ids, count, width_of(patterns.len().saturating_sub(1) as u64))? {
            let rank = counts.get_mut(id as usize).ok_or(corrupt("a pattern number is out of range"))?;
            list.places.push((id as u16, *rank));
            *rank += 1;
        }
        ids.end()?;
        let streams = SlotStreams { planes, distinct, hex, text, ..SlotStreams::default() };
        let mut reader =
            SlotReader::new(WireReader::new(BLOCK, &heads), WireReader::new(BLOCK, &lengths), streams);
        list.bytes.reserve(patterns.iter().map(|pattern| pattern.len()).sum::<usize>() + SHORT_BYTES);
        list.patterns.reserve(patterns.len());
        for (pattern, rows) in patterns.iter().zip(counts) {
            let ListPattern { first_slot, slots, .. } = list.push_pattern(pattern);
            if usize::from(rows) < COLUMN_ROWS_MIN {
                reader.rows(slots as u32, rows, &mut list.slots)?;
                continue;
            }
            for _ in 0..slots {
                let slot = reader.column(rows, &list.slots[first_slot..])?;
                list.slots.push(slot);
            }
        }
        list.streams = reader.finish()?;
        list.bytes.extend([0; SHORT_BYTES]);
        Ok(list)
    }

    fn push_pattern(&mut self, pattern: &[u8]) -> ListPattern {
        let (first_literal, at) = (self.literals.len(), self.bytes.len() as u32);
        self.bytes.extend_from_slice(pattern);
        let bytes = Span { start: at, end: self.bytes.len() as u32 };
        let mut start = at;
        if memchr::memchr(ESCAPE_BYTE, pattern).is_none() {
            for slot in memchr::memchr_iter(SLOT_BYTE, pattern) {
                self.literals.push(Span { start, end: at + slot as u32 });
                start = at + slot as u32 + 1;
            }
        } else {
            start = bytes.end;
            for piece in pieces(pattern) {
                match piece {
                    PatternPiece::Literal(literal) => self.bytes.extend_from_slice(literal),
                    PatternPiece::Slot => {
                        let end = self.bytes.len() as u32;
                        self.literals.push(Span { start: std::mem::replace(&mut start, end), end });
                    }
                }
            }
        }
        self.literals.push(Span { start, end: self.bytes.len() as u32 });
        let pattern = ListPattern {
            bytes,
            first_literal,
            first_slot: self.slots.len(),
            slots: self.literals.len() - first_literal - 1,
        };
        self.patterns.push(pattern);
        pattern
    }

    pub(super) fn len(&self) -> usize {
        self.places.len()
    }

    /// Returns the number of a text's pattern.
    pub(super) fn pattern_id(&self, index: usize) -> u16 {
        self.places[index].0
    }

    pub(super) fn pattern(&self, id: u16) -> &[u8] {
        self.patterns[usize::from(id)].bytes.of(&self.bytes)
    }

    /// Appends a text. It is cut short once `out` exceeds the size of a block of rows, because slots that
    /// share values can expand without bound.
    #[inline]
    pub(super) fn append(&self, index: usize, out: &mut Vec<u8>) {
        let (id, rank) = self.places[index];
        let pattern = &self.patterns[usize::from(id)];
        let literals = &self.literals[pattern.first_literal..=pattern.first_literal + pattern.slots];
        for (slot, literal) in self.slots[pattern.first_slot..].iter().zip(&literals[..pattern.slots]) {
            if out.len() > ROWS_BYTES_MAX {
                return;
            }
            literal.append(&self.bytes, out);
            slot.append(&self.streams, usize::from(rank), out);
        }
        literals[pattern.slots].append(&self.bytes, out);
    }

    /// Appends one variable of a text, if its pattern has the slot.
    pub(super) fn append_variable(&self, index: usize, slot: usize, out: &mut Vec<u8>) {
        let (id, rank) = self.places[index];
        let pattern = &self.patterns[usize::from(id)];
        if slot < pattern.slots {
            self.slots[pattern.first_slot + slot].append(&self.streams, usize::from(rank), out);
        }
    }

    /// Returns the texts that have a variable that `search` accepts. Each slot is searched as a whole first.
    pub(super) fn find(&self, search: &VariableSearch<'_>) -> Block {
        let (mut buffer, mut hits) = (Vec::new(), Vec::<(u16, Vec<usize>)>::new());
        for (id, pattern) in (0..).zip(&self.patterns) {
            let has_hit = |slot: &usize| {
                buffer.clear();
                self.slots[pattern.first_slot + slot].append_all(
                    &self.streams,
                    search.part.needle(),
                    search.length_min,
                    &mut buffer,
                );
                buffer.make_ascii_lowercase();
                !buffer.is_empty() && search.part.find(&buffer).is_some()
            };
            hits.extend(
                Some((id, (0..pattern.slots).filter(has_hit).collect::<Vec<_>>()))
                    .filter(|(_, slots)| !slots.is_empty()),
            );
        }
        let has_variable = |index: &usize| {
            hits.binary_search_by_key(&self.places[*index].0, |(id, _)| *id).is_ok_and(|hit| {
                hits[hit].1.iter().any(|slot| {
                    buffer.clear();
                    self.append_variable(*index, *slot, &mut buffer);
                    buffer.make_ascii_lowercase();
                    buffer.len() >= search.length_min
                        && search.part.find(&buffer).is_some()
                        && (search.accepts)(&buffer)
                })
            })
        };
        (0..if hits.is_empty() { 0 } else { self.len() })
            .filter(has_variable)
            .map(|index| index as u16)
            .collect()
    }

    /// Returns the texts that contain a substring that has shapes.
    pub(super) fn containing(&self, substring: &Substring) -> Block {
        let (mut buffer, mut folded, mut folded_pattern) = (Vec::new(), Vec::new(), Vec::new());
        // The runs to compare with their first slot, or `None` if the whole text must be searched.
        let mut places = Vec::with_capacity(self.patterns.len());
        for pattern in &self.patterns {
            let bytes = substring.fold(pattern.bytes.of(&self.bytes), &mut folded_pattern);
            places.push(memchr::memchr(ESCAPE_BYTE, bytes).is_none().then(|| {
                let mut found: Vec<(usize, &[VariableRun])> = Vec::new();
                for shape in &substring.shapes {
                    let longest = shape
                        .runs
                        .iter()
                        .map(|run| &run.finder)
                        .enumerate()
                        .max_by_key(|(_, run)| run.needle().len());
                    let has_run = |first: &usize| {
                        longest.is_none_or(|(at, run)| {
                            buffer.clear();
                            self.slots[first + at].append_all(
                                &self.streams,
                                run.needle(),
                                run.needle().len(),
                                &mut buffer,
                            );
                            !buffer.is_empty() && run.find(substring.fold(&buffer, &mut folded)).is_some()
                        })
                    };
                    let firsts = shape.first_slots(bytes).map(|slot| pattern.first_slot + slot);
                    found.extend(firsts.filter(has_run).map(|first| (first, &*shape.runs)));
                }
                found
            }));
        }
        let is_match = |index: &usize| {
            let (id, rank) = self.places[*index];
            let Some(places) = &places[usize::from(id)] else {
                buffer.clear();
                self.append(*index, &mut buffer);
                return substring.is_in(&buffer, &mut folded);
            };
            places.iter().any(|(first, runs)| {
                runs.iter().zip(&self.slots[*first..]).all(|(run, slot)| {
                    buffer.clear();
                    slot.append(&self.streams, usize::from(rank), &mut buffer);
                    run.is_in(substring.fold(&buffer, &mut folded))
                })
            })
        };
        (0..self.len()).filter(is_match).map(|index| index as u16).collect()
    }
}

/// A search among the variables of bodies, which are converted to lower case.
pub struct VariableSearch<'a> {
    /// A text that the variable contains.
    pub part: memmem::Finder<'a>,
    /// Shorter variables do not match.
    pub length_min: usize,
    /// A further condition.
    pub accepts: &'a dyn Fn(&[u8]) -> bool,
}
