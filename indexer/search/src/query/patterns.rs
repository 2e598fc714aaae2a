//! The patterns of matching rows, merged by hash across leaves and namespaces. All are counted, but details are read only for those returned.

use super::near::SemanticQuery;
use super::search::found_row;
use super::similarity::PatternScorer;
use super::{FoundRow, QueryError, RowFilter};
use crate::executor::{execute, namespace_places};
use crate::plan::Plan;
use crate::plan::patterns::{PatternDetails, PatternTexts, PatternTotals};
use crate::view::NamespaceView;
use rustc_hash::FxHashMap;
use siltstone_core::pattern::PatternHash;
use siltstone_query::Expr;
use siltstone_segment::PatternCount;
use siltstone_vector::fusion::Fusion;

/// A pattern with an example.
#[derive(Clone, PartialEq, Debug)]
pub struct FoundPattern {
    /// Hash, bytes, count, first and last seen.
    pub pattern: PatternCount,
    /// A matching row.
    pub example: FoundRow,
    /// For a semantic search, the cosine similarity to the query, if the pattern has a vector.
    pub similarity: Option<f32>,
}

/// The top patterns of the matching rows.
#[derive(Clone, PartialEq, Debug, Default)]
pub struct Patterns {
    /// Sorted by descending count and then by hash. A semantic search sorts by similarity first.
    pub patterns: Vec<FoundPattern>,
    /// The number of distinct matching patterns, including those beyond the limit.
    pub patterns_total: u64,
    /// Rows that match.
    pub rows_total: u64,
    /// For a semantic search, the number of patterns that have no vector yet.
    pub patterns_waiting: u64,
}

/// Finds the `limit` most frequent patterns of the matching rows, or those most similar to `near`.
pub fn patterns(views: &[NamespaceView], filter: &RowFilter, near: Option<&SemanticQuery>, limit: usize) -> Result<Patterns, QueryError> {
    let totals =
        execute(views, Plan { filter: filter.clone(), collector: near.map_or(PatternTotals { with_outcomes: false }, SemanticQuery::totals) })?;
    let by_meaning = near.map(|near| PatternScorer::new(near).similarities(near.sets.iter().flatten(), &totals)).transpose()?.unwrap_or_default();
    let fusion = near.map(|near| Fusion::new(0.0).with_query_outcome(near.outcome));
    // Patterns without a vector come last.
    let score = |hash, outcome| {
        fusion.as_ref().map_or(0.0, |fusion| by_meaning.get(hash).map_or(f32::MIN, |similarity| fusion.score_with(*similarity, 0.0, outcome)))
    };
    let mut ranked: Vec<(f32, u64, PatternHash)> = totals.iter().map(|(hash, total)| (score(hash, total.outcome()), total.rows, *hash)).collect();
    let mut found = Patterns {
        patterns: Vec::new(),
        patterns_total: ranked.len() as u64,
        rows_total: ranked.iter().map(|(_, rows, _)| rows).sum(),
        patterns_waiting: if near.is_some() { (totals.len() - by_meaning.len()) as u64 } else { 0 },
    };
    let best_first = |left: &(f32, u64, PatternHash), right: &(f32, u64, PatternHash)| {
        right.0.total_cmp(&left.0).then(right.1.cmp(&left.1)).then(left.2.cmp(&right.2))
    };
    if limit < ranked.len() {
        ranked.select_nth_unstable_by(limit, best_first);
        ranked.truncate(limit);
    }
    ranked.sort_unstable_by(best_first);
    let mut hashes: Vec<PatternHash> = ranked.iter().map(|(.., hash)| *hash).collect();
    hashes.sort_unstable();
    let expr = if hashes.is_empty() { Expr::Nothing } else { Expr::And(vec![Expr::Patterns(hashes.into()), filter.expr.clone()]) };
    let (mut details, place_of) =
        (execute(views, Plan { filter: RowFilter { expr, range: filter.range }, collector: PatternDetails })?, namespace_places(views));
    for (namespace, pattern) in ranked.iter().filter_map(|(.., hash)| details.remove(hash)) {
        let example = found_row(&views[place_of(namespace)?], pattern.example, 0.0)?;
        found.patterns.push(FoundPattern { example, similarity: by_meaning.get(&pattern.hash).copied(), pattern });
    }
    Ok(found)
}

/// Returns the patterns of the matching rows, as `siltstone_core::pattern` writes them.
pub fn pattern_bytes(views: &[NamespaceView], expr: &Expr) -> Result<FxHashMap<PatternHash, Box<[u8]>>, QueryError> {
    execute(views, Plan { filter: expr.clone().into(), collector: PatternTexts })
}
