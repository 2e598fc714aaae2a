//! Semantic ranking. Patterns are ranked by vector similarity, and rows within each pattern. If the query has words, both are combined into one
//! score.
//!
//! The candidates are the best rows by words and the rows of the nearest patterns. Each gets a [`Fusion`] score from its words and its vector,
//! which depends only on the row and the query (RK-1). Not handled here: models and vector storage.

use super::prefetch::open_segments;
use super::search::{Hit, first_in};
use super::similarity::PatternScorer;
use super::{QueryError, RowFilter};
use crate::executor::{execute, execute_on};
use crate::plan::Plan;
use crate::plan::patterns::{PatternTotal, PatternTotals, PatternsOfRows};
use crate::plan::rank::{Statistics, TopK};
use crate::view::{LeafRef, NamespaceView};
use rustc_hash::{FxHashMap, FxHashSet};
use siltstone_core::ModelId;
use siltstone_core::pattern::PatternHash;
use siltstone_format::vectors::QueryVector;
use siltstone_query::Expr;
use siltstone_runtime::read::VectorSet;
use siltstone_segment::{ScoredRow, ScoringTerms, TextStatistics, TimeOrder, words_bound};
use siltstone_vector::fusion::{Fusion, TextOutcome};

/// The minimum number of nearest patterns whose rows are candidates in hybrid ranking. The row limit is used if it is higher.
const PATTERNS_MIN: usize = 50;

/// The number of word-ranked candidates per requested row, and their minimum number.
const WORD_ROWS_FACTOR: usize = 5;
const WORD_ROWS_MIN: usize = 200;

/// The maximum number of word searches for rows of further patterns when results are collapsed by pattern.
const COLLAPSE_ROUNDS_MAX: usize = 16;

/// The parameters of a semantic search.
#[derive(Clone)]
pub struct SemanticQuery {
    /// The model that produced the query vector and the vectors in `sets` (VE-1).
    pub model: ModelId,
    /// Whether the query describes a failure or a success.
    pub outcome: TextOutcome,
    /// The query's vector.
    pub vector: QueryVector,
    /// The sets of the model's pattern vectors, by namespace of the view.
    pub sets: Vec<Vec<VectorSet>>,
    /// The words that also contribute to the score, from the query or the plain-English question.
    pub words: Expr,
    /// Whether to return one row per pattern.
    pub is_collapsed: bool,
}

impl SemanticQuery {
    /// Returns the collector of the patterns to rank. If the query has no outcome, no pattern can contradict it, so their text is not read.
    pub(super) fn totals(&self) -> PatternTotals {
        PatternTotals { with_outcomes: self.outcome != TextOutcome::Open }
    }
}

/// The components of a row's score.
#[derive(Clone, Copy, PartialEq, Debug)]
pub struct Ranks {
    /// The row's pattern.
    pub pattern: PatternHash,
    /// The number of matching rows with this pattern in the row's namespace.
    pub pattern_count: u64,
    /// The cosine similarity of the pattern and the query, or `None` if the pattern has no vector yet.
    pub similarity: Option<f32>,
    /// The BM25 score of the words.
    pub words: f32,
}

/// The result of a semantic search.
#[derive(Clone, PartialEq, Debug, Default)]
pub struct SemanticRows {
    /// The best first.
    pub rows: Vec<Hit>,
    /// The number of matching patterns that have no vector yet. They are ranked by words alone.
    pub patterns_waiting: u64,
}

/// Finds the `limit` rows most similar to the query.
pub fn search_near(views: &[NamespaceView], filter: &RowFilter, near: &SemanticQuery, limit: usize) -> Result<SemanticRows, QueryError> {
    open_segments(views, filter)?;
    let mut answer = SemanticRows::default();
    let mut best: Vec<(usize, ScoredRow, Ranks)> = Vec::new();
    let mut scorer = PatternScorer::new(near);
    for (at, view) in views.iter().enumerate() {
        let expr = filter.for_namespace(view.name());
        if expr == Expr::Nothing {
            continue;
        }
        let namespace = NamespaceRanker::open(view, &expr, near, near.sets.get(at).map_or(&[][..], Vec::as_slice), &mut scorer)?;
        answer.patterns_waiting += namespace.waiting;
        let rows = if namespace.terms.is_empty() { namespace.by_vector(limit)? } else { namespace.by_both(limit)? };
        best.extend(rows.into_iter().map(|(row, ranks)| (at, row, ranks)));
    }
    best.sort_unstable_by(|(_, left, _), (_, right, _)| left.best_first(right));
    if near.is_collapsed {
        let mut seen = FxHashSet::default();
        best.retain(|(at, _, ranks)| seen.insert((*at, ranks.pattern)));
    }
    best.truncate(limit);
    answer.rows = best.into_iter().map(|(at, row, ranks)| Hit { ranks: Some(ranks), ..Hit::new(at, row.position.address, row.score) }).collect();
    Ok(answer)
}

struct NamespaceRanker<'a> {
    view: &'a NamespaceView,
    expr: &'a Expr,
    near: &'a SemanticQuery,
    terms: ScoringTerms,
    statistics: TextStatistics,
    fusion: Fusion,
    patterns: FxHashMap<PatternHash, PatternTotal>,
    similarities: FxHashMap<PatternHash, f32>,
    waiting: u64,
}

impl<'a> NamespaceRanker<'a> {
    fn open(
        view: &'a NamespaceView,
        expr: &'a Expr,
        near: &'a SemanticQuery,
        sets: &[VectorSet],
        scorer: &mut PatternScorer<'_>,
    ) -> Result<Self, QueryError> {
        let terms = view.scoring_terms(&near.words);
        let views = std::slice::from_ref(view);
        let statistics = execute_on(views, Plan { filter: Expr::All.into(), collector: Statistics(terms.clone()) }, &|_, _| !terms.is_empty())?;
        let statistics = statistics.into_values().next().unwrap_or_default();
        let patterns = execute(views, Plan { filter: expr.clone().into(), collector: near.totals() })?;
        let similarities = scorer.similarities(sets, &patterns)?;
        let waiting = (patterns.len() - similarities.len()) as u64;
        let fusion = Fusion::new(if terms.is_empty() { 0.0 } else { words_bound(&terms, &statistics) }).with_query_outcome(near.outcome);
        Ok(Self { view, expr, near, terms, statistics, fusion, patterns, similarities, waiting })
    }

    /// Returns the `count` best patterns with their scores without words, best first. Ties go to the most recently seen.
    fn nearest(&self, count: usize) -> Vec<(f32, PatternHash)> {
        let mut nearest: Vec<(f32, i64, PatternHash)> =
            self.patterns.iter().map(|(hash, pattern)| (self.score(*hash, 0.0), pattern.latest_ns, *hash)).collect();
        let best_first = |left: &(f32, i64, PatternHash), right: &(f32, i64, PatternHash)| {
            right.0.total_cmp(&left.0).then(right.1.cmp(&left.1)).then(left.2.cmp(&right.2))
        };
        if count < nearest.len() {
            nearest.select_nth_unstable_by(count, best_first);
            nearest.truncate(count);
        }
        nearest.sort_unstable_by(best_first);
        nearest.into_iter().map(|(score, _, hash)| (score, hash)).collect()
    }

    /// Returns the score of a row, given its pattern and its BM25 score.
    fn score(&self, hash: PatternHash, words: f32) -> f32 {
        let similarity = self.similarities.get(&hash).copied().unwrap_or(0.0);
        let outcome = self.patterns.get(&hash).map_or(TextOutcome::Open, PatternTotal::outcome);
        self.fusion.score_with(similarity, words, outcome)
    }

    fn ranks(&self, hash: PatternHash, words: f32) -> Ranks {
        let pattern_count = self.patterns.get(&hash).map_or(0, |pattern| pattern.rows);
        Ranks { pattern: hash, pattern_count, similarity: self.similarities.get(&hash).copied(), words }
    }

    /// Returns the newest rows of each pattern, nearest pattern first.
    fn by_vector(&self, limit: usize) -> Result<Vec<(ScoredRow, Ranks)>, QueryError> {
        let mut rows = Vec::new();
        // Each pattern has a matching row, so `limit` patterns are enough.
        for (score, hash) in self.nearest(limit) {
            let room = if self.near.is_collapsed { 1.min(limit - rows.len()) } else { limit - rows.len() };
            if room == 0 {
                break;
            }
            let newest = first_in(self.view, &self.of_pattern(hash), TimeOrder::Newest, room)?;
            rows.extend(newest.into_iter().map(|position| (ScoredRow { score, position }, self.ranks(hash, 0.0))));
        }
        Ok(rows)
    }

    /// Returns the best rows by words and the rows of the nearest patterns, with combined scores.
    fn by_both(&self, limit: usize) -> Result<Vec<(ScoredRow, Ranks)>, QueryError> {
        let mut candidates: Vec<(ScoredRow, PatternHash)> = Vec::new();
        let words = &self.near.words;
        if self.near.is_collapsed {
            self.word_rows_by_pattern(words, limit, &mut candidates)?;
        } else {
            let rows = self.best(std::slice::from_ref(words), (limit * WORD_ROWS_FACTOR).max(WORD_ROWS_MIN))?.concat();
            self.add(rows, &mut candidates)?;
        }
        let of_each = if self.near.is_collapsed { 1 } else { limit };
        let hashes: Vec<PatternHash> = self.nearest(limit.max(PATTERNS_MIN)).into_iter().map(|(_, hash)| hash).collect();
        for hashes in hashes.chunks(PATTERNS_MIN) {
            let found = self.best(&hashes.iter().map(|hash| Expr::Patterns([*hash].into())).collect::<Vec<_>>(), of_each)?;
            candidates.extend(found.into_iter().zip(hashes).flat_map(|(rows, hash)| rows.into_iter().map(|row| (row, *hash))));
        }
        let mut seen = FxHashSet::default();
        candidates.retain(|(row, _)| seen.insert(row.position.address));
        let ranked = candidates.into_iter().map(|(row, hash)| (ScoredRow { score: self.score(hash, row.score), ..row }, self.ranks(hash, row.score)));
        Ok(ranked.collect())
    }

    /// Collects the best rows by words from enough distinct patterns. Each round excludes the patterns already found.
    fn word_rows_by_pattern(&self, words: &Expr, limit: usize, candidates: &mut Vec<(ScoredRow, PatternHash)>) -> Result<(), QueryError> {
        let mut seen: FxHashSet<PatternHash> = FxHashSet::default();
        for _ in 0..COLLAPSE_ROUNDS_MAX {
            let mut hashes: Vec<_> = seen.iter().copied().collect();
            hashes.sort_unstable();
            let others = match hashes.is_empty() {
                true => words.clone(),
                false => Expr::And(vec![words.clone(), Expr::Not(Box::new(Expr::Patterns(hashes.into())))]).simplify(),
            };
            let from = candidates.len();
            let rows = self.best(&[others], WORD_ROWS_MIN)?.concat();
            let is_last = rows.len() < WORD_ROWS_MIN;
            self.add(rows, candidates)?;
            seen.extend(candidates[from..].iter().map(|(_, hash)| *hash));
            if is_last || seen.len() >= limit.max(PATTERNS_MIN) {
                break;
            }
        }
        Ok(())
    }

    /// Returns the best matches by words, separately for each condition.
    fn best(&self, conditions: &[Expr], limit: usize) -> Result<Vec<Vec<ScoredRow>>, QueryError> {
        let (count, statistics) = (conditions.len(), [(self.view.id(), self.statistics.clone())].into());
        // The words of a question can be the whole filter, with its conditions on the namespace.
        let conditions = conditions.iter().map(|condition| condition.fold_namespace(self.view.name())).collect();
        let collector = TopK { conditions, terms: self.terms.clone(), statistics, limit };
        let mut found = execute(std::slice::from_ref(self.view), Plan { filter: self.expr.clone().into(), collector })?;
        Ok((0..count).map(|index| found.remove(&index).into_iter().flatten().map(|(_, row)| row).collect()).collect())
    }

    fn add(&self, rows: Vec<ScoredRow>, candidates: &mut Vec<(ScoredRow, PatternHash)>) -> Result<(), QueryError> {
        let collector = PatternsOfRows(rows.iter().map(|row| row.position.address).collect());
        let has_rows = |_: &_, leaf: &LeafRef| rows.iter().any(|row| (leaf.bounds_ns.0..=leaf.bounds_ns.1).contains(&row.position.timestamp_ns));
        let hashes = execute_on(std::slice::from_ref(self.view), Plan { filter: Expr::All.into(), collector }, &has_rows)?;
        candidates.extend(rows.iter().filter_map(|row| Some((*row, *hashes.get(&row.position.address)?))));
        Ok(())
    }

    fn of_pattern(&self, hash: PatternHash) -> Expr {
        Expr::And(vec![Expr::Patterns([hash].into()), self.expr.clone()]).simplify()
    }
}
