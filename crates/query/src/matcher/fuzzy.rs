//! A bit-parallel edit distance automaton. Source: Wu and Manber, "Fast text searching allowing errors"
//! (1992), extended by transpositions.

use super::{CharacterSet, EDITS_MAX, MatcherState};

/// A state has one bit for each number of consumed characters of the word, including none.
pub(super) const CHARS_MAX: usize = 63;

/// The state is the reachable positions after 0, 1 and 2 edits, then the positions at which the first or
/// second edit started a transposition.
pub(super) struct FuzzyAutomaton {
    /// For each ASCII character, the positions that follow it in the word.
    ascii: [u64; 128],
    word: Vec<char>,
    edits: usize,
}

impl FuzzyAutomaton {
    pub(super) fn new(word: &str, edits: u8) -> Option<Self> {
        let mut automaton = Self { ascii: [0; 128], word: word.chars().collect(), edits: usize::from(edits) };
        if automaton.word.len() > CHARS_MAX || edits > EDITS_MAX {
            return None;
        }
        for (index, character) in
            automaton.word.iter().enumerate().filter(|(_, character)| character.is_ascii())
        {
            automaton.ascii[*character as usize] |= 2 << index;
        }
        Some(automaton)
    }

    pub(super) fn required(&self) -> (CharacterSet, u32) {
        (CharacterSet::of_ascii(String::from_iter(&self.word).as_bytes()), self.edits as u32)
    }

    pub(super) const fn lengths(&self) -> std::ops::RangeInclusive<usize> {
        self.word.len().saturating_sub(self.edits)..=self.word.len() + self.edits
    }

    pub(super) const fn start(&self) -> MatcherState {
        MatcherState([0b1, 0b11 & self.all(), 0b111 & self.all(), 0, 0])
    }

    const fn all(&self) -> u64 {
        u64::MAX >> (CHARS_MAX - self.word.len())
    }

    #[inline]
    pub(super) fn step(
        &self,
        MatcherState([exact, one, two, first_swap, second_swap]): &MatcherState,
        character: char,
    ) -> Option<MatcherState> {
        let after = self.ascii.get(character as usize).copied().unwrap_or_else(|| {
            self.word
                .iter()
                .enumerate()
                .filter(|(_, other)| **other == character)
                .fold(0, |after, (index, _)| after | 2 << index)
        });
        let edited = |same: u64, fewer: u64, next_fewer: u64, swap: u64| {
            ((same << 1 & after) | fewer | fewer << 1 | next_fewer << 1 | (swap << 2 & after << 1))
                & self.all()
        };
        let next_exact = exact << 1 & after;
        let next_one = edited(*one, *exact, next_exact, *first_swap);
        let next = [
            next_exact,
            next_one,
            edited(*two, *one, next_one, *second_swap),
            exact & after >> 2,
            one & after >> 2,
        ];
        (next[self.edits] != 0).then_some(MatcherState(next))
    }

    #[inline]
    pub(super) const fn accepts(&self, state: &MatcherState) -> bool {
        state.0[self.edits] >> self.word.len() & 1 == 1
    }

    pub(super) fn is_match(&self, mut text: impl Iterator<Item = char>) -> bool {
        text.try_fold(self.start(), |state, character| self.step(&state, character))
            .is_some_and(|state| self.accepts(&state))
    }
}
