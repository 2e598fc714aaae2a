//! Semantic ranking. Patterns are ranked by vector similarity, and rows within each pattern. If the query has words, both are combined into one
//! score.
//!
//! The candidates are the best rows by words and the rows of the nearest patterns. Each gets a [`Fusion`] score from its words and its vector,
//! which depends only on the row and the query (RK-1). Not handled here: models and vector storage.

use super::search::{Hit, best_in, first_in};
use super::{QueryError, RowFilter, in_namespace};
use crate::view::NamespaceView;
use rustc_hash::{FxHashMap, FxHashSet};
use siltstone_core::ModelId;
use siltstone_core::pattern::PatternHash;
use siltstone_embedder::pattern_text;
use siltstone_format::vectors::QueryVector;
use siltstone_query::Expr;
use siltstone_runtime::read::{ReadError, VectorSet};
use siltstone_runtime::usage;
use siltstone_segment::{PatternLookup, ScoredRow, ScoringTerms, SegmentError, SourcePatterns, TextStatistics, TimeOrder, words_bound};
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
    /// Returns the outcome that a pattern describes. If the query has no outcome, nothing can contradict it, so the pattern is not read.
    pub(super) fn outcome_of(&self, source: &dyn PatternLookup, pattern: u32) -> Result<TextOutcome, SegmentError> {
        if self.outcome == TextOutcome::Open { Ok(TextOutcome::Open) } else { Ok(TextOutcome::of(&pattern_text(source.bytes(pattern)?))) }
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
    let mut answer = SemanticRows::default();
    let mut best: Vec<(usize, ScoredRow, Ranks)> = Vec::new();
    for (at, view) in views.iter().enumerate() {
        let expr = filter.for_namespace(view.name());
        if expr == Expr::Nothing {
            continue;
        }
        let namespace = NamespaceRanker::open(view, &expr, near, near.sets.get(at).map_or(&[][..], Vec::as_slice))?;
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

/// Returns the similarity of each pattern in the sets to the query. A set from another model is an error, because its vectors are not comparable
/// (VE-1).
pub(super) fn similarities(near: &SemanticQuery, sets: &[VectorSet]) -> Result<FxHashMap<PatternHash, f32>, ReadError> {
    let mut similarities = FxHashMap::default();
    for VectorSet { id, key, vectors } in sets {
        if *vectors.model() != near.model {
            return Err(ReadError::OtherModel { set: *id, key: key.to_string(), model: near.model.clone(), found: vectors.model().clone() });
        }
        similarities.extend(vectors.hashes().iter().enumerate().map(|(row, hash)| (*hash, vectors.similarity(row, &near.vector))));
    }
    Ok(similarities)
}

/// Statistics of a pattern among the matching rows.
struct PatternMatchStats {
    rows: u64,
    /// When it was last seen, according to [`siltstone_segment::PatternRows`].
    latest_ns: i64,
    outcome: TextOutcome,
}

struct NamespaceRanker<'a> {
    view: &'a NamespaceView,
    expr: &'a Expr,
    near: &'a SemanticQuery,
    terms: ScoringTerms,
    statistics: TextStatistics,
    fusion: Fusion,
    patterns: FxHashMap<PatternHash, PatternMatchStats>,
    similarities: FxHashMap<PatternHash, f32>,
    waiting: u64,
}

impl<'a> NamespaceRanker<'a> {
    fn open(view: &'a NamespaceView, expr: &'a Expr, near: &'a SemanticQuery, sets: &[VectorSet]) -> Result<Self, QueryError> {
        let terms = ScoringTerms::of(&near.words);
        let mut statistics = TextStatistics::default();
        let mut patterns: FxHashMap<PatternHash, PatternMatchStats> = FxHashMap::default();
        for source in view.sources() {
            usage::check()?;
            if !terms.is_empty() {
                statistics.add(&source.statistics(&terms).map_err(in_namespace(view))?);
            }
            let SourcePatterns { rows, lookup } = source.patterns(expr).map_err(in_namespace(view))?;
            for pattern in rows {
                if let Some(known) = patterns.get_mut(&pattern.hash) {
                    known.rows += pattern.rows;
                    known.latest_ns = known.latest_ns.max(pattern.latest_ns);
                    continue;
                }
                let outcome = near.outcome_of(&*lookup, pattern.number).map_err(in_namespace(view))?;
                patterns.insert(pattern.hash, PatternMatchStats { rows: pattern.rows, latest_ns: pattern.latest_ns, outcome });
            }
        }
        let similarities = similarities(near, sets)?;
        let waiting = patterns.keys().filter(|hash| !similarities.contains_key(hash)).count() as u64;
        let fusion = Fusion::new(if terms.is_empty() { 0.0 } else { words_bound(&statistics) }).with_query_outcome(near.outcome);
        Ok(Self { view, expr, near, terms, statistics, fusion, patterns, similarities, waiting })
    }

    /// Returns the patterns with their scores without words, best first. Ties go to the most recently seen.
    fn nearest(&self) -> Vec<(f32, PatternHash)> {
        let mut nearest: Vec<(f32, i64, PatternHash)> =
            self.patterns.iter().map(|(hash, pattern)| (self.score(*hash, 0.0), pattern.latest_ns, *hash)).collect();
        nearest.sort_unstable_by(|left, right| right.0.total_cmp(&left.0).then(right.1.cmp(&left.1)).then(left.2.cmp(&right.2)));
        nearest.into_iter().map(|(score, _, hash)| (score, hash)).collect()
    }

    /// Returns the score of a row, given its pattern and its BM25 score.
    fn score(&self, hash: PatternHash, words: f32) -> f32 {
        let similarity = self.similarities.get(&hash).copied().unwrap_or(0.0);
        let outcome = self.patterns.get(&hash).map_or(TextOutcome::Open, |pattern| pattern.outcome);
        self.fusion.score_with(similarity, words, outcome)
    }

    fn ranks(&self, hash: PatternHash, words: f32) -> Ranks {
        let pattern_count = self.patterns.get(&hash).map_or(0, |pattern| pattern.rows);
        Ranks { pattern: hash, pattern_count, similarity: self.similarities.get(&hash).copied(), words }
    }

    /// Returns the newest rows of each pattern, nearest pattern first.
    fn by_vector(&self, limit: usize) -> Result<Vec<(ScoredRow, Ranks)>, QueryError> {
        let mut rows = Vec::new();
        for (score, hash) in self.nearest() {
            let room = if self.near.is_collapsed { 1.min(limit - rows.len()) } else { limit - rows.len() };
            if room == 0 {
                break;
            }
            let newest = first_in(self.view, &self.of_pattern(hash), TimeOrder::Newest, room, None)?;
            rows.extend(newest.into_iter().map(|row| (ScoredRow { score, ..row }, self.ranks(hash, 0.0))));
        }
        Ok(rows)
    }

    /// Returns the best rows by words and the rows of the nearest patterns, with combined scores.
    fn by_both(&self, limit: usize) -> Result<Vec<(ScoredRow, Ranks)>, QueryError> {
        let mut candidates: Vec<(ScoredRow, PatternHash)> = Vec::new();
        let words = Expr::And(vec![self.near.words.clone(), self.expr.clone()]).simplify();
        if self.near.is_collapsed {
            self.word_rows_by_pattern(&words, limit, &mut candidates)?;
        } else {
            let rows = best_in(self.view, &words, &self.terms, &self.statistics, (limit * WORD_ROWS_FACTOR).max(WORD_ROWS_MIN))?;
            self.add(rows, &mut candidates)?;
        }
        let of_each = if self.near.is_collapsed { 1 } else { limit };
        for (_, hash) in self.nearest().into_iter().take(limit.max(PATTERNS_MIN)) {
            let rows = best_in(self.view, &self.of_pattern(hash), &self.terms, &self.statistics, of_each)?;
            candidates.extend(rows.into_iter().map(|row| (row, hash)));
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
            let rows = best_in(self.view, &others, &self.terms, &self.statistics, WORD_ROWS_MIN)?;
            let is_last = rows.len() < WORD_ROWS_MIN;
            self.add(rows, candidates)?;
            seen.extend(candidates[from..].iter().map(|(_, hash)| *hash));
            if is_last || seen.len() >= limit.max(PATTERNS_MIN) {
                break;
            }
        }
        Ok(())
    }

    fn add(&self, rows: Vec<ScoredRow>, candidates: &mut Vec<(ScoredRow, PatternHash)>) -> Result<(), QueryError> {
        let addresses: Vec<_> = rows.iter().map(|row| row.position.address).collect();
        for source in self.view.sources() {
            usage::check()?;
            let hashes = source.patterns_of(&addresses).map_err(in_namespace(self.view))?;
            candidates.extend(rows.iter().zip(hashes).filter_map(|(row, hash)| Some((*row, hash?))));
        }
        Ok(())
    }

    fn of_pattern(&self, hash: PatternHash) -> Expr {
        Expr::And(vec![Expr::Patterns([hash].into()), self.expr.clone()]).simplify()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use siltstone_core::{Epoch, ErrorKind, Incarnation, ObjectId, VectorSetId};
    use siltstone_format::vectors::PatternVectors;
    use siltstone_store::paths::ObjectPath;
    use std::sync::Arc;

    #[test]
    fn a_set_of_another_model_is_an_error_that_names_its_object() {
        let model = |id: &str| ModelId::new(id).expect("an id");
        let near = SemanticQuery {
            model: model("ours+p1"),
            outcome: TextOutcome::Open,
            vector: QueryVector::new(&[1.0, 0.0]),
            sets: Vec::new(),
            words: Expr::All,
            is_collapsed: false,
        };
        let set = |id: u64, made_by: &str| VectorSet {
            id: VectorSetId(id),
            key: ObjectPath::Object { incarnation: Incarnation(1), epoch: Epoch(1), object: ObjectId(id) }.key(),
            vectors: Arc::new(PatternVectors::new(&model(made_by), 2, &[(PatternHash::of(b"a"), &[1.0, 0.0])]).expect("a set")),
        };
        assert_eq!(similarities(&near, &[set(1, "ours+p1")]).expect("our own").len(), 1);
        let foreign = set(2, "theirs+p1");
        let error = similarities(&near, &[set(1, "ours+p1"), foreign.clone()]).expect_err("VE-1");
        assert_eq!(error.kind(), ErrorKind::Corrupt);
        let text = error.to_string();
        assert!(text.starts_with("VE-1") && text.contains(foreign.key.as_str()) && text.contains("theirs+p1"), "{text}");
    }
}
