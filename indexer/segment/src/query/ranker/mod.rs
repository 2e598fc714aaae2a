//! The best rows by BM25, found without scoring most matches.
//!
//! Rows of one pattern have the same words and, unless they are irregular, the same length. Each row belongs
//! to exactly one candidate:
//! - the rows of a chunk with a scoring term in a variable, whose scores are bounded by the
//!   [impacts](crate::postings::Impact) of the terms;
//! - the other rows of a pattern, whose scores are bounded by that of its shortest row.
//!
//! Candidates are visited by their bound, newest first, until none can enter the result.

mod bounds;
mod lengths;
mod phrases;
mod rows;
mod terms;

use super::Evaluator;
use crate::error::SegmentError;
use crate::leaf::{BatchVisitor, Ranking, RowPosition, ScanRequest, ScoredRow, TimeOrder, first_by_time};
use crate::rank::{Bm25, TopKHeap};
use crate::scan::RowText;
use lengths::RowLengths;
use phrases::RequiredPhrases;
use rows::ChunkTerms;
use siltstone_query::Expr;
use std::collections::BinaryHeap;
use terms::{RankedFilter, VariableTerm, WordFrequencies};

/// The tables of frequencies and bounds have four bytes for each term and pattern. If they could exceed 64
/// MiB, the matches are scanned instead.
const TABLE_ENTRIES_MAX: usize = 16 << 20;

/// Rows that may be among the best. The greatest is visited first.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct Candidate {
    /// The bits of an upper bound on their scores. Scores are not negative, so their bits have the same
    /// order.
    score: u32,
    /// An upper bound on their timestamps.
    last_ns: i64,
    chunk: u32,
    /// A pattern, and the index of its cell in this chunk among its cells, newest first. The candidate
    /// includes the older cells. Without a pattern, it is the chunk's rows with a scoring term in a variable.
    pattern: Option<(u32, u32)>,
}

/// Ranks the matches of one expression.
struct Ranker<'a> {
    evaluator: Evaluator<'a>,
    expr: &'a Expr,
    lengths: RowLengths<'a>,
    scorer: Bm25,
    filter: RankedFilter<'a>,
    words: WordFrequencies,
    variables: Vec<VariableTerm<'a>>,
    top: TopKHeap<ScoredRow>,
    limit: usize,
    loaded: ChunkTerms,
    /// The frequency of each term in the current row.
    counts: Vec<u32>,
}

impl Evaluator<'_> {
    pub(crate) fn top_k(&self, expr: &Expr, ranking: &Ranking<'_>) -> Result<Vec<ScoredRow>, SegmentError> {
        if ranking.terms.is_empty() {
            let scan = |request: &ScanRequest<'_>, visit: &mut BatchVisitor<'_>| self.scan(request, visit);
            return Ok(ranking.unscored(first_by_time(
                expr,
                TimeOrder::Newest,
                ranking.limit,
                None,
                scan,
                |batch| Ok(*batch.matches()),
            )?));
        }
        let Some(filter) = RankedFilter::new(*self, expr, ranking.terms.terms())? else {
            return self.top_k_by_scan(expr, ranking);
        };
        if filter.entries.is_empty() || ranking.limit == 0 {
            return Ok(Vec::new());
        }
        if filter.entries.len() * (self.reader.patterns.len() + 2 * self.reader.chunks().len())
            > TABLE_ENTRIES_MAX
        {
            return self.top_k_by_scan(expr, ranking);
        }
        let mut ranker = Ranker {
            evaluator: *self,
            expr,
            lengths: RowLengths::of(self.reader)?,
            scorer: Bm25::new(ranking.terms, ranking.statistics),
            words: WordFrequencies::new(*self, &filter.entries)?,
            variables: VariableTerm::all_of(*self, &filter, ranking.terms.terms().len())?,
            top: TopKHeap::above(ranking.limit, ranking.threshold),
            limit: ranking.limit,
            loaded: ChunkTerms::default(),
            counts: vec![0; filter.entries.len()],
            filter,
        };
        ranker.run()?;
        Ok(ranker.top.into_sorted())
    }

    /// Reads and scores every match, one chunk at a time.
    fn top_k_by_scan(&self, expr: &Expr, ranking: &Ranking<'_>) -> Result<Vec<ScoredRow>, SegmentError> {
        let (scorer, mut text) = (Bm25::new(ranking.terms, ranking.statistics), RowText::default());
        let mut top = TopKHeap::above(ranking.limit, ranking.threshold);
        self.scan(&ScanRequest::of(expr), &mut |batch| {
            self.reader.segment.file.check_cancelled()?;
            let rows = batch.all_rows()?;
            text.count(&rows, batch.matches(), ranking.terms.terms(), |row, counts, length| {
                let position = RowPosition {
                    timestamp_ns: rows.timestamps_ns[usize::from(row)],
                    address: batch.address(row),
                };
                top.push(ScoredRow { score: scorer.score(counts, length), position });
            });
            Ok(true)
        })?;
        Ok(top.into_sorted())
    }
}

impl Ranker<'_> {
    fn run(&mut self) -> Result<(), SegmentError> {
        let (bounds, patterns) = (self.chunk_bounds()?, self.possible_patterns()?);
        let mut candidates = self.chunk_candidates(&bounds);
        // Most queries are decided by the patterns that score at least as much as one that seems to have
        // enough matches by itself.
        let mut below = None;
        if let Some(patterns) = &patterns {
            below = self.pattern_candidates(patterns, None, &mut candidates)?;
        }
        let mut waiting = BinaryHeap::from(candidates);
        self.visit(&mut waiting, &bounds, below.unwrap_or(0.0))?;
        if let Some(patterns) = &patterns
            && self.filter.found.as_ref().is_none_or(|found| !found.is_empty())
            && let Some(below) =
                below.filter(|below| self.top.least().is_none_or(|least| least.score < *below))
        {
            let mut candidates = waiting.into_vec();
            self.pattern_candidates(patterns, Some(below), &mut candidates)?;
            self.visit(&mut candidates.into(), &bounds, 0.0)?;
        }
        Ok(())
    }

    /// Visits the candidates whose bound is at least `floor`.
    fn visit(
        &mut self,
        waiting: &mut BinaryHeap<Candidate>,
        bounds: &bounds::ChunkBounds,
        floor: f32,
    ) -> Result<(), SegmentError> {
        let (reader, mut cells) = (self.evaluator.reader, Vec::new());
        while let Some(first) = waiting.peek().copied().filter(|first| first.score >= floor.to_bits()) {
            let score = f32::from_bits(first.score);
            if !self.can_enter(score, first.last_ns) {
                break;
            }
            if self.filter.phrases.are_rare() {
                self.filter.phrases = RequiredPhrases::default();
                if self.filter.found.insert(self.evaluator.found(self.expr)?).is_empty() {
                    waiting.clear();
                    break;
                }
            }
            if first.pattern.is_none() {
                waiting.pop();
                self.score_variable_rows(first.chunk, bounds)?;
                continue;
            }
            // Many patterns can have the same score, so the cells that they have in one chunk are read
            // together.
            cells.clear();
            while let Some(Candidate { score, chunk, pattern: Some((pattern, next)), .. }) =
                waiting.peek().copied()
                && (score, chunk) == (first.score, first.chunk)
            {
                waiting.pop();
                cells.push(reader.cells_by_pattern()?.of(pattern)[next as usize].1);
                waiting.extend(self.pattern_candidate(pattern, next + 1, score)?);
            }
            self.score_cells(first.chunk, &cells, score)?;
        }
        Ok(())
    }

    /// Returns the candidate for a pattern's cells from the `next` newest on, if there are any.
    fn pattern_candidate(
        &self,
        pattern: u32,
        next: u32,
        score: u32,
    ) -> Result<Option<Candidate>, SegmentError> {
        let reader = self.evaluator.reader;
        let candidate = |chunk: u32| Candidate {
            score,
            last_ns: reader.chunks()[chunk as usize].last_ns,
            chunk,
            pattern: Some((pattern, next)),
        };
        Ok(reader.cells_by_pattern()?.of(pattern).get(next as usize).map(|(chunk, _)| candidate(*chunk)))
    }

    /// Whether a row with this score and a timestamp up to `last_ns` could be among the best.
    #[inline]
    fn can_enter(&self, score: f32, last_ns: i64) -> bool {
        self.top.least().is_none_or(|least| {
            score > least.score || (score == least.score && last_ns >= least.position.timestamp_ns)
        })
    }
}
