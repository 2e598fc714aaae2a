//! Semantic ranking. Patterns are ranked by vector similarity, and rows within each pattern. If the query has
//! words, both are combined into one score.
//!
//! The candidates are the best rows by words and the rows of the nearest patterns. Each gets a [`Fusion`]
//! score from its words and its vector, which depends only on the row and the query (RK-1). A [`Reranker`]
//! first refines the similarities of the candidates. Not handled here: models and vector storage.

use super::pattern_groups::{self, GROUPED_MAX, Messages, read_messages};
use super::prefetch::open_segments;
use super::rerank::{CANDIDATES_MIN, RERANKED_WORDS_WEIGHT, Reranker};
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
use siltstone_vector::fusion::{Fusion, TextOutcome, WORDS_WEIGHT};

/// The minimum number of nearest patterns whose rows are candidates in hybrid ranking. The row limit is used
/// if it is higher.
const PATTERNS_MIN: usize = 50;

/// The number of word-ranked candidates per requested row, and their minimum number.
const WORD_ROWS_FACTOR: usize = 5;
const WORD_ROWS_MIN: usize = 200;

/// The maximum number of word searches for rows of further patterns when results are collapsed by pattern.
const COLLAPSE_ROUNDS_MAX: usize = 16;
/// The factor by which the candidates grow while they form too few groups.
const DEPTH_FACTOR: usize = 8;

/// What a semantic search returns one row of.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Collapse {
    /// Each stored pattern.
    Patterns,
    /// Each group of patterns that are variants of one message.
    Groups,
}

/// The parameters of a semantic search.
#[derive(Clone)]
pub struct SemanticQuery {
    /// The model that produced the query vector and the vectors in `sets` (VE-1).
    pub model: ModelId,
    /// The description or question.
    pub text: String,
    /// Whether the query describes a failure or a success.
    pub outcome: TextOutcome,
    /// The query's vector.
    pub vector: QueryVector,
    /// The sets of the model's pattern vectors, by namespace of the view.
    pub sets: Vec<Vec<VectorSet>>,
    /// The words that also contribute to the score, from the query or the plain-English question.
    pub words: Expr,
    /// Whether to return one row per pattern or group.
    pub collapse: Option<Collapse>,
}

impl SemanticQuery {
    /// Returns the collector of the patterns to rank. If the query has no outcome, no pattern can contradict
    /// it, so their text is not read.
    pub(super) fn totals(&self) -> PatternTotals {
        PatternTotals { with_outcomes: self.outcome != TextOutcome::Open }
    }
}

/// The components of a row's score.
#[derive(Clone, Copy, PartialEq, Debug)]
pub struct Ranks {
    /// The row's pattern.
    pub pattern: PatternHash,
    /// The number of matching rows with this pattern, or with the variants that were collapsed into it, in
    /// the row's namespace.
    pub pattern_count: u64,
    /// The similarity of the pattern and the query, or `None` if the pattern has no vector yet.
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
pub fn search_near(
    views: &[NamespaceView],
    filter: &RowFilter,
    near: &SemanticQuery,
    limit: usize,
) -> Result<SemanticRows, QueryError> {
    open_segments(views, filter)?;
    let mut result = SemanticRows::default();
    let mut best: Vec<(usize, ScoredRow, Ranks)> = Vec::new();
    let (mut scorer, mut reranker) = (PatternScorer::new(near), Reranker::new(near));
    for (at, view) in views.iter().enumerate() {
        let expr = filter.for_namespace(view.name());
        if expr == Expr::Nothing {
            continue;
        }
        let sets = near.sets.get(at).map_or(&[][..], Vec::as_slice);
        let words_weight = if reranker.is_some() { RERANKED_WORDS_WEIGHT } else { WORDS_WEIGHT };
        let mut namespace = NamespaceRanker::open(view, &expr, near, sets, &mut scorer, words_weight)?;
        result.patterns_waiting += namespace.waiting;
        let word_rows = namespace.word_rows(limit)?;
        namespace.refine(limit, &word_rows, reranker.as_mut())?;
        let mut rows = if namespace.terms.is_empty() {
            namespace.by_vector(limit)?
        } else {
            namespace.by_both(limit, word_rows)?
        };
        if near.collapse.is_some() {
            let mut seen = FxHashSet::default();
            rows.sort_unstable_by(|(left, _), (right, _)| left.best_first(right));
            rows.retain(|(_, ranks)| seen.insert(namespace.group_of(ranks.pattern).0));
        }
        best.extend(rows.into_iter().map(|(row, ranks)| (at, row, ranks)));
    }
    best.sort_unstable_by(|(_, left, _), (_, right, _)| left.best_first(right));
    best.truncate(limit);
    result.rows = best
        .into_iter()
        .map(|(at, row, ranks)| Hit { ranks: Some(ranks), ..Hit::new(at, row.position.address, row.score) })
        .collect();
    Ok(result)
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
    /// If variants are collapsed: the first pattern and the rows of each candidate's group.
    groups: FxHashMap<PatternHash, (PatternHash, u64)>,
}

impl<'a> NamespaceRanker<'a> {
    fn open(
        view: &'a NamespaceView,
        expr: &'a Expr,
        near: &'a SemanticQuery,
        sets: &[VectorSet],
        scorer: &mut PatternScorer<'_>,
        words_weight: f32,
    ) -> Result<Self, QueryError> {
        let terms = view.scoring_terms(&near.words);
        let views = std::slice::from_ref(view);
        let statistics = execute_on(
            views,
            Plan { filter: Expr::All.into(), collector: Statistics(terms.clone()) },
            &|_, _| !terms.is_empty(),
        )?;
        let statistics = statistics.into_values().next().unwrap_or_default();
        let patterns = execute(views, Plan { filter: expr.clone().into(), collector: near.totals() })?;
        let similarities = scorer.similarities(sets, &patterns)?;
        let waiting = (patterns.len() - similarities.len()) as u64;
        let bound = if terms.is_empty() { 0.0 } else { words_bound(&terms, &statistics) };
        let fusion = Fusion::with_weight(bound, words_weight).with_query_outcome(near.outcome);
        Ok(Self {
            view,
            expr,
            near,
            terms,
            statistics,
            fusion,
            patterns,
            similarities,
            waiting,
            groups: FxHashMap::default(),
        })
    }

    /// Reads the messages of the candidates to group them and to score them again, and drops all other
    /// patterns.
    fn refine(
        &mut self,
        limit: usize,
        word_rows: &[(ScoredRow, PatternHash)],
        reranker: Option<&mut Reranker>,
    ) -> Result<(), QueryError> {
        let is_grouped = self.near.collapse == Some(Collapse::Groups);
        if self.patterns.is_empty() || (reranker.is_none() && !is_grouped) {
            return Ok(());
        }
        let (views, filter) = (std::slice::from_ref(self.view), self.expr.clone().into());
        let (mut depth, mut messages) = (limit.max(CANDIDATES_MIN), Messages::default());
        let groups = loop {
            let mut hashes: Vec<PatternHash> =
                self.nearest(depth).into_iter().map(|(_, hash)| hash).collect();
            hashes.extend(word_rows.iter().map(|(_, hash)| *hash));
            hashes.sort_unstable();
            hashes.dedup();
            let unread = hashes.iter().copied().filter(|hash| !messages.contains_key(hash));
            messages.extend(read_messages(views, &filter, unread)?);
            let groups =
                if is_grouped { pattern_groups::group(&hashes, &messages, false) } else { Vec::new() };
            // The variants of a few messages can take all the places.
            if !is_grouped
                || groups.len() >= limit.max(PATTERNS_MIN)
                || depth >= self.patterns.len().min(GROUPED_MAX)
            {
                break groups;
            }
            depth = GROUPED_MAX.min(depth * DEPTH_FACTOR);
        };
        self.patterns.retain(|hash, _| messages.contains_key(hash));
        for group in groups {
            let rows = group.iter().filter_map(|hash| self.patterns.get(hash)).map(|total| total.rows).sum();
            self.groups.extend(group.iter().map(|hash| (*hash, (group[0], rows))));
        }
        if let Some(reranker) = reranker {
            reranker.weigh(views)?;
            reranker.rerank(&messages, &self.patterns, &mut self.similarities);
        }
        Ok(())
    }

    /// Returns the pattern that identifies a pattern's group, and the group's rows. A pattern that was not
    /// grouped is its own group.
    fn group_of(&self, hash: PatternHash) -> (PatternHash, u64) {
        self.groups
            .get(&hash)
            .copied()
            .unwrap_or_else(|| (hash, self.patterns.get(&hash).map_or(0, |pattern| pattern.rows)))
    }

    /// Like [`nearest`](Self::nearest), with only the best pattern of each group.
    fn nearest_groups(&self, count: usize) -> Vec<(f32, PatternHash)> {
        let mut seen = FxHashSet::default();
        let nearest = self.nearest(if self.groups.is_empty() { count } else { usize::MAX });
        nearest.into_iter().filter(|(_, hash)| seen.insert(self.group_of(*hash).0)).take(count).collect()
    }

    /// Returns the `count` best patterns with their scores without words, best first. Ties go to the most
    /// recently seen.
    fn nearest(&self, count: usize) -> Vec<(f32, PatternHash)> {
        let mut nearest: Vec<(f32, i64, PatternHash)> = self
            .patterns
            .iter()
            .map(|(hash, pattern)| (self.score(*hash, 0.0), pattern.latest_ns, *hash))
            .collect();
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
        Ranks {
            pattern: hash,
            pattern_count: self.group_of(hash).1,
            similarity: self.similarities.get(&hash).copied(),
            words,
        }
    }

    /// Returns the newest rows of each pattern, nearest pattern first.
    fn by_vector(&self, limit: usize) -> Result<Vec<(ScoredRow, Ranks)>, QueryError> {
        let mut rows = Vec::new();
        // Each pattern has a matching row, so `limit` patterns are enough.
        for (score, hash) in self.nearest_groups(limit) {
            let room =
                if self.near.collapse.is_some() { 1.min(limit - rows.len()) } else { limit - rows.len() };
            if room == 0 {
                break;
            }
            let newest = first_in(self.view, &self.of_pattern(hash), TimeOrder::Newest, room)?;
            rows.extend(
                newest.into_iter().map(|position| (ScoredRow { score, position }, self.ranks(hash, 0.0))),
            );
        }
        Ok(rows)
    }

    /// Returns the best rows by words.
    fn word_rows(&self, limit: usize) -> Result<Vec<(ScoredRow, PatternHash)>, QueryError> {
        let mut candidates = Vec::new();
        if self.terms.is_empty() {
            return Ok(candidates);
        }
        let words = &self.near.words;
        if self.near.collapse.is_some() {
            self.word_rows_by_pattern(words, limit, &mut candidates)?;
        } else {
            let rows = self
                .best(std::slice::from_ref(words), (limit * WORD_ROWS_FACTOR).max(WORD_ROWS_MIN))?
                .concat();
            self.add(rows, &mut candidates)?;
        }
        Ok(candidates)
    }

    /// Adds the rows of the nearest patterns to the best rows by words, and returns them with combined
    /// scores.
    fn by_both(
        &self,
        limit: usize,
        mut candidates: Vec<(ScoredRow, PatternHash)>,
    ) -> Result<Vec<(ScoredRow, Ranks)>, QueryError> {
        let of_each = if self.near.collapse.is_some() { 1 } else { limit };
        let hashes: Vec<PatternHash> =
            self.nearest_groups(limit.max(PATTERNS_MIN)).into_iter().map(|(_, hash)| hash).collect();
        for hashes in hashes.chunks(PATTERNS_MIN) {
            let found = self.best(
                &hashes.iter().map(|hash| Expr::MaskedPatterns([*hash].into())).collect::<Vec<_>>(),
                of_each,
            )?;
            candidates.extend(
                found
                    .into_iter()
                    .zip(hashes)
                    .flat_map(|(rows, hash)| rows.into_iter().map(|row| (row, *hash))),
            );
        }
        let mut seen = FxHashSet::default();
        candidates.retain(|(row, _)| seen.insert(row.position.address));
        let ranked = candidates.into_iter().map(|(row, hash)| {
            (ScoredRow { score: self.score(hash, row.score), ..row }, self.ranks(hash, row.score))
        });
        Ok(ranked.collect())
    }

    /// Collects the best rows by words from enough distinct patterns. Each round excludes the patterns
    /// already found.
    fn word_rows_by_pattern(
        &self,
        words: &Expr,
        limit: usize,
        candidates: &mut Vec<(ScoredRow, PatternHash)>,
    ) -> Result<(), QueryError> {
        let mut seen: FxHashSet<PatternHash> = FxHashSet::default();
        for _ in 0..COLLAPSE_ROUNDS_MAX {
            let mut hashes: Vec<_> = seen.iter().copied().collect();
            hashes.sort_unstable();
            let others = match hashes.is_empty() {
                true => words.clone(),
                false => {
                    Expr::And(vec![words.clone(), Expr::Not(Box::new(Expr::MaskedPatterns(hashes.into())))])
                        .simplify()
                }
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
        let conditions =
            conditions.iter().map(|condition| condition.fold_namespace(self.view.name())).collect();
        let collector = TopK { conditions, terms: self.terms.clone(), statistics, limit };
        let mut found =
            execute(std::slice::from_ref(self.view), Plan { filter: self.expr.clone().into(), collector })?;
        Ok((0..count)
            .map(|index| found.remove(&index).into_iter().flatten().map(|(_, row)| row).collect())
            .collect())
    }

    fn add(
        &self,
        rows: Vec<ScoredRow>,
        candidates: &mut Vec<(ScoredRow, PatternHash)>,
    ) -> Result<(), QueryError> {
        let collector = PatternsOfRows(rows.iter().map(|row| row.position.address).collect());
        let has_rows = |_: &_, leaf: &LeafRef| {
            rows.iter().any(|row| (leaf.bounds_ns.0..=leaf.bounds_ns.1).contains(&row.position.timestamp_ns))
        };
        let hashes = execute_on(
            std::slice::from_ref(self.view),
            Plan { filter: Expr::All.into(), collector },
            &has_rows,
        )?;
        candidates.extend(rows.iter().filter_map(|row| Some((*row, *hashes.get(&row.position.address)?))));
        Ok(())
    }

    fn of_pattern(&self, hash: PatternHash) -> Expr {
        Expr::And(vec![Expr::MaskedPatterns([hash].into()), self.expr.clone()]).simplify()
    }
}
