//! Searches the bodies of a chunk for a phrase. A column's patterns show which words its values may have.

use super::aligner::{Aligner, UNITS_MAX, UnitCount};
use super::bodies::{ChunkBodies, FieldColumn};
use super::layout::VALUE_MARKER;
use super::windows::{MarkedField, RowMatches, WindowSearch};
use crate::wire::DecodeError;
use memchr::memmem::Finder;
use siltstone_core::analyze::{PhraseFinder, has_context};
use siltstone_core::bitmap::Block;
use siltstone_core::pattern::{RUN_BYTES, SLOT_BYTE, is_run};

/// A phrase that is searched in one chunk. The units of its windows assume that all variables are ASCII.
struct PhraseSearch<'a> {
    bodies: &'a ChunkBodies,
    words: Vec<Finder<'a>>,
    /// The words that have a digit, which only variables do.
    in_variables: u64,
    finder: PhraseFinder<'a>,
    /// The words that each column may have, and whether it may have an escape or a control sequence.
    of_columns: Vec<Option<(u64, bool)>>,
    lowercase: Vec<u8>,
}

impl PhraseSearch<'_> {
    fn words_where(&self, accepts: impl Fn(&Finder<'_>) -> bool) -> u64 {
        self.words.iter().rfold(0, |units, word| units << 1 | u64::from(accepts(word)))
    }

    fn of_column(&mut self, column: FieldColumn<'_>) -> Result<(u64, bool), DecodeError> {
        let number = usize::from(column.number());
        if let Some(known) = self.of_columns[number] {
            return Ok(known);
        }
        let patterns = &self.bodies.patterns(Some(column.number()))?.bytes;
        let has_context = has_context(patterns);
        let units = if has_context || !patterns.is_ascii() {
            self.words_where(|_| true)
        } else {
            let bytes_max = self.bodies.column(Some(column.number())).variable_bytes_max;
            self.lowercase.clear();
            self.lowercase.extend(patterns.iter().map(u8::to_ascii_lowercase));
            self.words_where(|word| word.needle().len() <= bytes_max) & self.in_variables
                | self.words_where(|word| word.find(&self.lowercase).is_some()) & !self.in_variables
        };
        Ok(*self.of_columns[number].insert((units, has_context)))
    }
}

impl WindowSearch for PhraseSearch<'_> {
    const ONLY_CROSSING: bool = false;

    fn align<'p>(
        &'p mut self,
        pattern: &'p [u8],
        fields: &[MarkedField<'_>],
        aligner: &mut Aligner,
    ) -> Result<Option<&'p [u8]>, DecodeError> {
        if has_context(pattern) || !pattern.is_ascii() {
            return Ok(None);
        }
        let is_token = |byte: &u8| is_run(*byte) || matches!(*byte, SLOT_BYTE | VALUE_MARKER);
        let (mut fields, mut end) = (fields.iter(), 0);
        while let Some(start) = pattern[end..].iter().position(is_token).map(|gap| end + gap) {
            end = RUN_BYTES.skip(pattern, start..pattern.len()).max(start + 1);
            let (count, units) = match pattern[start] {
                _ if pattern.get(end).is_some_and(is_token) => return Ok(None),
                SLOT_BYTE => (UnitCount::One, self.in_variables),
                VALUE_MARKER => {
                    let Some((column, _)) = fields.next() else { return Ok(None) };
                    let (units, has_context) = self.of_column(*column)?;
                    // A control sequence could continue after the value.
                    if has_context && matches!(pattern.get(end), Some(b'[' | b'}' | b';' | b':')) {
                        return Ok(None);
                    }
                    (UnitCount::Any, units)
                }
                _ => {
                    let run = &pattern[start..end];
                    (UnitCount::One, self.words_where(|word| word.needle().eq_ignore_ascii_case(run)))
                }
            };
            aligner.push(start..end, count, units);
        }
        Ok(Some(pattern))
    }

    fn is_in(&mut self, text: &[u8]) -> bool {
        self.finder.is_in_line(text)
    }
}

impl ChunkBodies {
    /// Searches some rows for consecutive tokens.
    pub fn rows_with_phrase(&self, words: &[String], wanted: &Block) -> Result<RowMatches, DecodeError> {
        if !(1..=UNITS_MAX).contains(&words.len()) {
            return Ok(RowMatches { found: Block::EMPTY, undecided: *wanted });
        }
        let mut search = PhraseSearch {
            bodies: self,
            words: words.iter().map(Finder::new).collect(),
            in_variables: 0,
            finder: PhraseFinder::new(words),
            of_columns: vec![None; self.all_columns().count()],
            lowercase: Vec::new(),
        };
        search.in_variables = search.words_where(|word| word.needle().iter().any(u8::is_ascii_digit));
        let mut matches = self.search_windows(&mut search, words.len(), wanted)?;
        // A non-ASCII variable can have several words of any kind, so a match can be outside the windows.
        let mut of_layouts = vec![None; self.len()];
        for row in wanted.iter().take_while(|row| usize::from(*row) < self.len()) {
            if matches.found.contains(row) || matches.undecided.contains(row) {
                continue;
            }
            let is_ascii = &mut of_layouts[usize::from(self.layout_ids()[usize::from(row)])];
            if is_ascii.is_none() {
                let fields = self.marked_fields(row.into()).map(|(column, _)| Some(column.number()));
                let all_ascii = |all: bool, column| Ok(all && self.has_ascii_variables(column)?);
                *is_ascii = Some(fields.chain([None]).try_fold(true, all_ascii)?);
            }
            if *is_ascii == Some(false) {
                matches.undecided.insert(row);
            }
        }
        Ok(matches)
    }
}
