//! Phrase alignments: the token positions in a pattern at which a phrase may match, and the slots that must
//! then hold its slot tokens.

use super::PatternSet;
use crate::error::SegmentError;
use crate::pattern_tokens::{PatternGroup, Token, is_slot_token};
use crate::reader::SegmentReader;
use std::sync::Arc;

/// The number of alignments per pattern handled in one pass, one bit each. More are rare: a numeric phrase in
/// a line with dozens of numbers.
const PASS_ALIGNMENTS: usize = 64;

/// The alignments of a phrase in the patterns encountered so far.
pub(super) struct Alignments<'a> {
    words: &'a [String],
    /// The group of the last pattern, and its number.
    group: Option<(u32, Arc<PatternGroup>)>,
    /// The token of each word in that group, or `None` for a slot token.
    wanted: Vec<Option<Token>>,
    /// The patterns that contain all the words or, in later passes, those that have alignments left.
    patterns: PatternSet,
    /// The number of alignments per pattern handled by earlier passes.
    skip: usize,
    /// Patterns with more alignments than this pass handles.
    cut: Vec<u32>,
    /// For each pattern, its index in `places` plus one; 0 if not yet encountered.
    numbers: Vec<u32>,
    places: Vec<PatternAlignments>,
}

/// The alignments of one pattern, in position order. Each lists the required slot for every slot token of the
/// phrase.
#[derive(Default)]
pub(super) struct PatternAlignments {
    slot_tokens: usize,
    slots: Vec<u32>,
}

impl<'a> Alignments<'a> {
    pub(super) fn new(words: &'a [String], patterns: PatternSet) -> Self {
        Self {
            words,
            group: None,
            wanted: Vec::new(),
            patterns,
            skip: 0,
            cut: Vec::new(),
            numbers: Vec::new(),
            places: Vec::new(),
        }
    }

    /// Returns whether this pass considers the pattern.
    pub(super) fn may_have(&self, pattern: u32) -> bool {
        self.patterns.contains(pattern)
    }

    /// Returns the pattern's alignments for this pass.
    pub(super) fn of(
        &mut self,
        pattern: u32,
        reader: &SegmentReader,
    ) -> Result<&PatternAlignments, SegmentError> {
        if self.numbers.is_empty() {
            self.numbers.resize(reader.patterns.len(), 0);
            self.places.push(PatternAlignments::default());
        }
        if self.numbers[pattern as usize] == 0 {
            let places = if self.patterns.contains(pattern) {
                self.find(pattern, reader)?
            } else {
                PatternAlignments::default()
            };
            // Most patterns have none and share one empty entry.
            let number = if places.is_empty() { 1 } else { self.places.len() as u32 + 1 };
            if !places.is_empty() {
                self.places.push(places);
            }
            self.numbers[pattern as usize] = number;
        }
        Ok(&self.places[self.numbers[pattern as usize] as usize - 1])
    }

    /// Advances to the alignments that this pass left out.
    pub(super) fn next_pass(&mut self) {
        self.skip += PASS_ALIGNMENTS;
        self.numbers.clear();
        self.places.clear();
        self.cut.sort_unstable();
        let universe = self.patterns.universe();
        self.patterns = PatternSet::from_sorted(std::mem::take(&mut self.cut), universe);
    }

    /// Returns whether no patterns remain.
    pub(super) fn is_done(&self) -> bool {
        self.patterns.is_empty()
    }

    fn find(&mut self, pattern: u32, reader: &SegmentReader) -> Result<PatternAlignments, SegmentError> {
        let (skip, slot_tokens) = (self.skip, self.words.iter().filter(|word| is_slot_token(word)).count());
        let mut starts = self.starts(pattern, reader)?.skip(skip);
        let slots =
            starts.by_ref().take(PASS_ALIGNMENTS).flatten().filter_map(|token| token.slot()).collect();
        let has_more = starts.count() > 0;
        self.cut.extend(has_more.then_some(pattern));
        Ok(PatternAlignments { slot_tokens, slots })
    }

    /// Returns the runs of a pattern's tokens that fit the phrase. The pattern must have all of its words.
    fn starts(
        &mut self,
        pattern: u32,
        reader: &SegmentReader,
    ) -> Result<impl Iterator<Item = &[Token]>, SegmentError> {
        let number = PatternGroup::number_of(pattern);
        if self.group.as_ref().is_none_or(|(last, _)| *last != number) {
            let group = PatternGroup::of(pattern, reader)?;
            self.wanted.clear();
            for word in self.words {
                let missing = || SegmentError::corrupt("words", "a pattern lacks its word");
                self.wanted.push(if is_slot_token(word) {
                    None
                } else {
                    Some(group.token(word).ok_or_else(missing)?)
                });
            }
            self.group = Some((number, group));
        }
        let (tokens, wanted) =
            (self.group.as_ref().map_or(&[][..], |(_, group)| group.tokens(pattern)), &self.wanted);
        let fits = |(token, wanted): (&Token, &Option<Token>)| {
            wanted.map_or(token.slot().is_some(), |wanted| *token == wanted)
        };
        Ok(tokens.windows(wanted.len().max(1)).filter(move |window| window.iter().zip(wanted).all(fits)))
    }
}

impl PatternAlignments {
    pub(super) fn is_empty(&self) -> bool {
        self.slots.is_empty()
    }

    /// Returns the subset of `alive` alignments that put the slot token at `place` in one of `slots`.
    pub(super) fn alive(&self, alive: u64, place: usize, slots: &[u32]) -> u64 {
        let count = self.slots.len() / self.slot_tokens;
        let slot_at = |alignment: usize| self.slots[alignment * self.slot_tokens + place];
        let mut left = 0;
        for slot in slots {
            // For a given phrase token, the slot increases with the alignment.
            let (mut low, mut high) = (0, count);
            while low < high {
                let middle = low.midpoint(high);
                if slot_at(middle) < *slot {
                    low = middle + 1;
                } else {
                    high = middle;
                }
            }
            if low < count && slot_at(low) == *slot {
                left |= 1 << low;
            }
        }
        left & alive
    }
}
