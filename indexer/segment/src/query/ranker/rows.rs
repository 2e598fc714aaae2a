//! Scores the rows of a candidate.

use super::Ranker;
use super::bounds::ChunkBounds;
use crate::column::{difference, intersection, union};
use crate::error::SegmentError;
use crate::leaf::{RowPosition, ScoredRow};
use crate::postings::{Impact, TokenFrequencies};
use siltstone_core::RowAddress;

use siltstone_core::bitmap::Block;

/// Up to this many cells, one vectorized pass for each is faster than one pass with a table.
const SINGLE_CELLS_MAX: usize = 6;

/// The size of the table of recently rejected row signatures, as a power of two.
const REJECTED_BITS: u32 = 7;

/// The occurrences of the terms in the variables of one chunk.
#[derive(Default)]
pub(super) struct ChunkTerms {
    chunk: Option<u32>,
    /// For each term that occurs in variables.
    terms: Vec<TokenFrequencies>,
    /// The rows that have any scoring term.
    scoring: Block,

    is_chosen: Vec<bool>,
}

impl ChunkTerms {
    /// Packs a row's cell and frequencies, if they fit. Rows with the same signature differ only in length.
    #[inline]
    fn signature(&self, cell: usize, offset: u16) -> Option<u64> {
        let pack =
            |(packed, all): (u64, u32), frequency: u32| (packed << 6 | u64::from(frequency), all | frequency);
        let (packed, all) = self.terms.iter().map(|term| term.of(offset)).fold((cell as u64, 0), pack);
        (self.terms.len() <= 8 && all < 1 << 6).then_some(packed)
    }
}

/// Iterates from the highest offset. Later rows are mostly newer, so few of the others then displace a
/// result.
fn descending(rows: &Block) -> impl Iterator<Item = u16> + '_ {
    rows.0.iter().enumerate().rev().flat_map(|(index, word)| {
        let mut word = *word;
        std::iter::from_fn(move || {
            let bit = word.checked_ilog2()?;
            word ^= 1 << bit;
            Some(index as u16 * 64 + bit as u16)
        })
    })
}

impl Ranker<'_> {
    /// Scores the rows of some cells that have no scoring term in their variables. `bound` is the highest
    /// possible score.
    pub(super) fn score_cells(&mut self, chunk: u32, cells: &[u16], bound: f32) -> Result<(), SegmentError> {
        let layout = &self.evaluator.reader.layout;
        let (patterns, mut rows) = (layout.cells.patterns(chunk), layout.chunks.block(chunk));
        if let Some(found) =
            self.filter.found.as_ref().filter(|found| {
                cells.iter().any(|cell| !found.patterns.contains(patterns[usize::from(*cell)]))
            })
        {
            let Some(found) = self.evaluator.block_of(found, chunk, &mut self.loaded.is_chosen)? else {
                return Ok(());
            };
            rows = found;
        }
        rows = intersection(&rows, &self.rows_of_cells(chunk, cells)?);
        self.evaluator.remove_deleted(chunk, &mut rows);
        if !self.variables.is_empty() {
            self.load(chunk)?;
            rows = difference(&rows, &self.loaded.scoring);
        }
        if rows.is_empty() {
            return Ok(());
        }
        let (column, times) = (layout.cell_of_offset(chunk)?, self.evaluator.timestamps(chunk)?);
        for offset in descending(&rows) {
            let timestamp_ns = self.evaluator.time_of(chunk, offset, &times)?;
            let pattern = patterns[usize::from(column[usize::from(offset)])];
            if self.can_enter(bound, timestamp_ns)
                && let Some(score) = self.score(chunk, offset, pattern, timestamp_ns)
            {
                self.push(chunk, offset, score, timestamp_ns)?;
            }
        }
        Ok(())
    }

    /// Scores the rows of a chunk that have a scoring term in a variable.
    pub(super) fn score_variable_rows(
        &mut self,
        chunk: u32,
        bounds: &ChunkBounds,
    ) -> Result<(), SegmentError> {
        let reader = self.evaluator.reader;
        reader.segment.file.check_cancelled()?;
        let (patterns, last_ns) =
            (reader.layout.cells.patterns(chunk), reader.chunks()[chunk as usize].last_ns);
        // The bounds of cells are tighter, because their words and lengths are known. They are checked first
        // if that is the cheaper order.
        let mut rows = None;
        if self.variables.iter().map(|variable| variable.rows.count_in(chunk)).sum::<usize>() > patterns.len()
        {
            let needs_word = !self.may_enter_without_words(chunk, bounds);
            let mut cells = Vec::new();
            for (cell, pattern) in (0..).zip(patterns) {
                let place = self.words.place(*pattern);
                if (place > 0 || !needs_word)
                    && self.may_enter(
                        chunk,
                        place,
                        self.lengths.longest(*pattern),
                        self.lengths.shortest(*pattern),
                        bounds,
                    )
                {
                    cells.push(cell);
                }
            }
            if cells.is_empty() {
                return Ok(());
            }
            rows = Some(self.rows_of_cells(chunk, &cells)?);
        }
        self.load(chunk)?;
        let required = self
            .loaded
            .terms
            .iter()
            .zip(&self.variables)
            .filter(|(_, variable)| variable.is_required)
            .map(|(term, _)| term.rows());
        let mut rows =
            required.chain(&rows).fold(self.loaded.scoring, |rows, other| intersection(&rows, other));
        if let Some(found) = &self.filter.found {
            rows = intersection(
                &rows,
                &self.evaluator.block_of(found, chunk, &mut self.loaded.is_chosen)?.unwrap_or(Block::EMPTY),
            );
        }
        self.evaluator.remove_deleted(chunk, &mut rows);
        if rows.is_empty() {
            return Ok(());
        }
        for (term, variable) in self
            .loaded
            .terms
            .iter_mut()
            .zip(&self.variables)
            .filter(|(term, variable)| !term.is_exact() && variable.is_scoring)
        {
            variable.rows.read_frequencies(chunk, &reader.layout, term)?;
        }
        let (column, mut times) = (reader.layout.cell_of_offset(chunk)?, None);

        let mut rejected = [u64::MAX; 1 << REJECTED_BITS];
        for offset in descending(&rows) {
            let cell = column
                .get(usize::from(offset))
                .map(|cell| usize::from(*cell))
                .filter(|cell| *cell < patterns.len());
            let cell = cell.ok_or_else(|| SegmentError::corrupt("postings", "row out of range"))?;
            let signature = self.loaded.signature(cell, offset);
            let slot = &mut rejected[(signature.unwrap_or(0).wrapping_mul(0x9e37_79b9_7f4a_7c15)
                >> (64 - REJECTED_BITS)) as usize];
            if signature == Some(*slot) {
                continue;
            }
            let Some(score) = self.score(chunk, offset, patterns[cell], last_ns) else {
                *slot = signature.unwrap_or(u64::MAX);
                continue;
            };
            if !self.can_enter(score, last_ns) {
                continue;
            }
            let times = match &mut times {
                Some(times) => times,
                none => none.insert(self.evaluator.timestamps(chunk)?),
            };
            self.push(chunk, offset, score, self.evaluator.time_of(chunk, offset, times)?)?;
        }
        Ok(())
    }

    fn may_enter_without_words(&mut self, chunk: u32, bounds: &ChunkBounds) -> bool {
        bounds
            .of(chunk)
            .flatten()
            .any(|impact| self.may_enter(chunk, 0, impact.length, impact.length, bounds))
    }

    /// Whether a chunk's rows with the words at `place` and a length in this range can be among the best.
    #[inline]
    fn may_enter(
        &mut self,
        chunk: u32,
        place: usize,
        longest: u32,
        shortest: u32,
        bounds: &ChunkBounds,
    ) -> bool {
        let words = self.words.at(place);
        self.counts.iter_mut().zip(words).for_each(|(count, words)| *count = *words);
        for (impacts, variable) in bounds.of(chunk).zip(&self.variables) {
            self.counts[variable.term] =
                self.counts[variable.term].max(Impact::frequency_max(impacts, longest));
        }
        self.can_enter(
            self.scorer.score(&self.counts, shortest),
            self.evaluator.reader.chunks()[chunk as usize].last_ns,
        ) && self.filter.by_terms.may_match(words, &self.counts)
    }

    fn rows_of_cells(&mut self, chunk: u32, cells: &[u16]) -> Result<Block, SegmentError> {
        let (layout, is_chosen) = (&self.evaluator.reader.layout, &mut self.loaded.is_chosen);
        if cells.len() <= SINGLE_CELLS_MAX {
            return cells
                .iter()
                .try_fold(Block::EMPTY, |rows, cell| Ok(union(&rows, &layout.rows_of_cell(chunk, *cell)?)));
        }
        is_chosen.clear();
        is_chosen.resize(layout.cells.patterns(chunk).len(), false);
        cells.iter().for_each(|cell| is_chosen[usize::from(*cell)] = true);
        layout.rows_of_cells(chunk, is_chosen)
    }

    /// Returns the score of a row of the loaded chunk, or `None` if its terms do not satisfy the filter or
    /// would not suffice in the shortest row of its pattern.
    #[inline]
    fn score(&mut self, chunk: u32, offset: u16, pattern: u32, last_ns: i64) -> Option<f32> {
        self.counts
            .iter_mut()
            .zip(self.words.at(self.words.place(pattern)))
            .for_each(|(count, words)| *count = *words);
        for (term, variable) in self.loaded.terms.iter().zip(&self.variables) {
            self.counts[variable.term] = self.counts[variable.term].saturating_add(term.of(offset));
        }
        self.filter.by_terms.may_match(&self.counts, &self.counts).then_some(())?;
        let bound = self.scorer.score(&self.counts, self.lengths.shortest(pattern));
        self.can_enter(bound, last_ns).then(|| match self.lengths.is_uniform(pattern) {
            true => bound,
            false => self.scorer.score(&self.counts, self.lengths.of_row(chunk, offset, pattern)),
        })
    }

    /// Adds a row if it is among the best and has the required phrases.
    #[inline]
    fn push(&mut self, chunk: u32, offset: u16, score: f32, timestamp_ns: i64) -> Result<(), SegmentError> {
        if self.can_enter(score, timestamp_ns)
            && self.filter.phrases.accepts(self.evaluator, chunk, offset)?
        {
            let address =
                RowAddress::new(self.evaluator.reader.chunks()[chunk as usize].id, usize::from(offset));
            self.top.push(ScoredRow { score, position: RowPosition { timestamp_ns, address } });
        }
        Ok(())
    }

    /// Finds the rows of a chunk that have the terms in their variables.
    fn load(&mut self, chunk: u32) -> Result<(), SegmentError> {
        let loaded = &mut self.loaded;
        if loaded.chunk.replace(chunk) != Some(chunk) {
            loaded.terms.resize_with(self.variables.len(), TokenFrequencies::default);
            loaded.scoring = Block::EMPTY;
            for (term, variable) in loaded.terms.iter_mut().zip(&self.variables) {
                variable.rows.read_rows(chunk, &self.evaluator.reader.layout, term)?;
                if variable.is_scoring {
                    loaded.scoring = union(&loaded.scoring, term.rows());
                }
            }
        }
        Ok(())
    }
}
