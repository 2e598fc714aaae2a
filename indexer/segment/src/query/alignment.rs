//! Phrase alignments: the token positions in a pattern at which a phrase may match, and the slots that must then hold its slot tokens.

use super::PatternSet;
use crate::error::SegmentError;
use crate::pattern_tokens::{Token, TokenHash, is_slot_token, tokens_of};
use crate::reader::SegmentReader;
use siltstone_core::analyze::{PatternToken, tokens_of_pattern};

/// The number of alignments per pattern handled in one pass, one bit each. More are rare: a numeric phrase in a line with dozens of numbers.
const PASS_ALIGNMENTS: usize = 64;

/// The alignments of a phrase in the patterns encountered so far.
pub(super) struct Alignments<'a> {
    words: &'a [String],
    hashes: Vec<Wanted>,
    /// The patterns that contain all the words or, in later passes, those that have alignments left.
    patterns: PatternSet,
    /// The number of alignments per pattern handled by earlier passes.
    skip: usize,
    /// Patterns with more alignments than this pass handles.
    cut: Vec<u32>,
    /// For each pattern, its index in `places` plus one; 0 if not yet encountered.
    numbers: Vec<u32>,
    places: Vec<PatternAlignments>,
    scratch: String,
}

/// What a phrase token must match in the pattern.
#[derive(Clone, Copy)]
enum Wanted {
    Word(TokenHash),
    Slot,
}

/// The alignments of one pattern, in position order. Each lists the required slot for every slot token of the phrase.
#[derive(Default)]
pub(super) struct PatternAlignments {
    slot_tokens: usize,
    slots: Vec<u32>,
}

impl<'a> Alignments<'a> {
    pub(super) fn new(words: &'a [String], patterns: PatternSet) -> Self {
        let hashes = words.iter().map(|word| if is_slot_token(word) { Wanted::Slot } else { Wanted::Word(TokenHash::of(word)) }).collect();
        Self { words, hashes, patterns, skip: 0, cut: Vec::new(), numbers: Vec::new(), places: Vec::new(), scratch: String::new() }
    }

    /// Returns the patterns whose words contain the phrase. Only for a phrase without slot tokens.
    pub(super) fn patterns_with_words(&mut self, reader: &SegmentReader) -> Result<PatternSet, SegmentError> {
        let mut with_phrase = Vec::new();
        let patterns = std::mem::replace(&mut self.patterns, PatternSet::empty(reader.patterns.len()));
        for pattern in patterns.iter() {
            if self.has_place(pattern, reader)? {
                with_phrase.push(pattern);
            }
        }
        Ok(PatternSet::from_sorted(with_phrase, reader.patterns.len()))
    }

    /// Returns whether this pass considers the pattern.
    pub(super) fn may_have(&self, pattern: u32) -> bool {
        self.patterns.contains(pattern)
    }

    /// Returns the pattern's alignments for this pass.
    pub(super) fn of(&mut self, pattern: u32, reader: &SegmentReader) -> Result<&PatternAlignments, SegmentError> {
        if self.numbers.is_empty() {
            self.numbers.resize(reader.patterns.len(), 0);
            self.places.push(PatternAlignments::default());
        }
        if self.numbers[pattern as usize] == 0 {
            let places = if self.patterns.contains(pattern) { self.find(pattern, reader)? } else { PatternAlignments::default() };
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
        let tokens = tokens_of(reader.patterns.bytes(pattern)?, &mut self.scratch);
        let fits = |(token, wanted): (&Token, &Wanted)| match wanted {
            Wanted::Slot => token.slot().is_some(),
            Wanted::Word(hash) => token.is_word(*hash),
        };
        let mut starts: Vec<usize> = Vec::new();
        for (start, window) in tokens.windows(self.hashes.len()).enumerate() {
            if window.iter().zip(&self.hashes).all(fits) {
                starts.push(start);
            }
        }
        if !starts.is_empty() {
            let mut is_place = vec![false; tokens.len()];
            self.verify(reader.patterns.bytes(pattern)?, &starts, &mut is_place);
            starts.retain(|start| is_place[*start]);
        }
        let mut starts = starts.split_off(self.skip.min(starts.len()));
        if starts.len() > PASS_ALIGNMENTS {
            self.cut.push(pattern);
            starts.truncate(PASS_ALIGNMENTS);
        }
        let slots = starts.iter().flat_map(|start| tokens[*start..start + self.hashes.len()].iter().filter_map(Token::slot)).collect();
        let slot_tokens = self.hashes.iter().filter(|wanted| matches!(wanted, Wanted::Slot)).count();
        Ok(PatternAlignments { slot_tokens, slots })
    }

    fn has_place(&mut self, pattern: u32, reader: &SegmentReader) -> Result<bool, SegmentError> {
        let tokens = tokens_of(reader.patterns.bytes(pattern)?, &mut self.scratch);
        let fits = |(token, wanted): (&Token, &Wanted)| matches!(wanted, Wanted::Word(hash) if token.is_word(*hash));
        let starts: Vec<usize> = tokens
            .windows(self.hashes.len())
            .enumerate()
            .filter(|(_, window)| window.iter().zip(&self.hashes).all(fits))
            .map(|(start, _)| start)
            .collect();
        if starts.is_empty() {
            return Ok(false);
        }
        let mut is_place = vec![false; tokens.len()];
        self.verify(reader.patterns.bytes(pattern)?, &starts, &mut is_place);
        Ok(is_place.contains(&true))
    }

    /// Marks the `starts` at which the pattern really contains the words, to rule out hash collisions.
    fn verify(&mut self, pattern: &[u8], starts: &[usize], is_place: &mut [bool]) {
        starts.iter().for_each(|start| is_place[*start] = true);
        let words = self.words;
        if self.hashes.iter().all(|wanted| matches!(wanted, Wanted::Slot)) {
            return;
        }
        let mut index = 0;
        tokens_of_pattern(pattern, &mut self.scratch, |token| {
            if let PatternToken::Word(word) = token {
                let first = starts.partition_point(|start| start + words.len() <= index);
                for start in starts[first..].iter().take_while(|start| **start <= index) {
                    let wanted = &words[index - start];
                    is_place[*start] &= is_slot_token(wanted) || wanted == word;
                }
            }
            index += 1;
        });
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
