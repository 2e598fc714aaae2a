//! The patterns of matching rows, merged by hash across leaves and namespaces. All are counted, but details
//! are read only for those returned.

use super::near::SemanticQuery;
use super::pattern_groups::{
    self, GROUPED_MAX, GroupDescriber, Messages, PatternGroup, of_patterns, read_messages,
};
use super::rerank::{CANDIDATES_MIN, Reranker};
use super::search::found_row;
use super::similarity::PatternScorer;
use super::{FoundRow, QueryError, RowFilter};
use crate::executor::{execute, namespace_places};
use crate::plan::Plan;
use crate::plan::patterns::{PatternDetails, PatternSizes, PatternTexts, PatternTotals};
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
    /// For a semantic search, the similarity to the query, if the pattern has a vector.
    pub similarity: Option<f32>,
    /// Set if patterns were grouped. `pattern` then has the count and times of the whole group, the hash of
    /// the example, and no bytes.
    pub group: Option<PatternGroup>,
    /// If patterns were ranked by bytes: the sum of the lengths of the matching bodies.
    pub body_bytes: Option<u64>,
}

/// The order of a pattern listing.
#[derive(Clone, Copy)]
pub enum PatternRank<'a> {
    /// By the number of matches.
    Count,
    /// By the bytes of their bodies.
    Bytes,
    /// By similarity to a query, and then by count.
    Similarity(&'a SemanticQuery),
}

/// The top patterns of the matching rows.
#[derive(Clone, PartialEq, Debug, Default)]
pub struct Patterns {
    /// Sorted by rank and then by hash.
    pub patterns: Vec<FoundPattern>,
    /// The number of distinct matching patterns or groups, including those beyond the limit.
    pub patterns_total: u64,
    /// Rows that match.
    pub rows_total: u64,
    /// For a semantic search, the number of patterns that have no vector yet.
    pub patterns_waiting: u64,
    /// The number of patterns beyond those that one query can group.
    pub patterns_ungrouped: u64,
}

/// A score, a number of rows or bytes, and a pattern.
type Ranked = (f32, u64, PatternHash);

fn best_first(left: &Ranked, right: &Ranked) -> std::cmp::Ordering {
    right.0.total_cmp(&left.0).then(right.1.cmp(&left.1)).then(left.2.cmp(&right.2))
}

fn keep_best(ranked: &mut Vec<Ranked>, count: usize) {
    if count < ranked.len() {
        ranked.select_nth_unstable_by(count, best_first);
        ranked.truncate(count);
    }
    ranked.sort_unstable_by(best_first);
}

/// Finds the top `limit` patterns or groups of the matching rows.
pub fn patterns(
    views: &[NamespaceView],
    filter: &RowFilter,
    order: PatternRank<'_>,
    limit: usize,
    is_grouped: bool,
) -> Result<Patterns, QueryError> {
    let near = if let PatternRank::Similarity(near) = order { Some(near) } else { None };
    let collector = near.map_or(PatternTotals { with_outcomes: false }, SemanticQuery::totals);
    let totals = execute(views, Plan { filter: filter.clone(), collector })?;
    let sizes = matches!(order, PatternRank::Bytes)
        .then(|| execute(views, Plan { filter: filter.clone(), collector: PatternSizes }))
        .transpose()?;
    let size = |hash: &PatternHash| sizes.as_ref().map(|sizes| sizes.get(hash).copied().unwrap_or(0));
    let weight = |hash: &PatternHash| size(hash).unwrap_or_else(|| totals[hash].rows);
    let similarities =
        near.map(|near| PatternScorer::new(near).similarities(near.sets.iter().flatten(), &totals));
    let mut similarities = similarities.transpose()?.unwrap_or_default();
    let fusion = near.map(|near| Fusion::new(0.0).with_query_outcome(near.outcome));
    let rank = |similarities: &FxHashMap<PatternHash, f32>, hash: PatternHash| {
        let total = totals[&hash];
        // Patterns without a vector come last.
        let score = |fusion: Fusion| {
            similarities
                .get(&hash)
                .map_or(f32::MIN, |similarity| fusion.score_with(*similarity, 0.0, total.outcome()))
        };
        (fusion.map_or(0.0, score), size(&hash).unwrap_or(total.rows), hash)
    };
    let mut found = Patterns {
        patterns_total: totals.len() as u64,
        rows_total: totals.values().map(|total| total.rows).sum(),
        patterns_waiting: if near.is_some() { (totals.len() - similarities.len()) as u64 } else { 0 },
        ..Patterns::default()
    };

    let reranker = near.and_then(Reranker::new);
    let candidates = if reranker.is_some() { limit.max(CANDIDATES_MIN) } else { limit };
    let mut ranked: Vec<Ranked> = totals.keys().map(|hash| rank(&similarities, *hash)).collect();
    keep_best(&mut ranked, if is_grouped { GROUPED_MAX } else { candidates });
    let hashes: Vec<PatternHash> = ranked.iter().map(|(.., hash)| *hash).collect();
    let messages = if is_grouped || reranker.is_some() {
        read_messages(views, filter, hashes.iter().copied())?
    } else {
        Messages::default()
    };
    let mut groups = if is_grouped {
        // The routes of one access log would take all the places in a semantic search.
        pattern_groups::group(&hashes, &messages, near.is_none())
    } else {
        hashes.iter().map(|hash| vec![*hash]).collect()
    };
    if is_grouped {
        found.patterns_ungrouped = (totals.len() - hashes.len()) as u64;
        found.patterns_total = groups.len() as u64 + found.patterns_ungrouped;
    }
    if let Some(mut reranker) = reranker {
        // The first pattern represents its group.
        groups.truncate(candidates);
        let firsts =
            groups.iter().filter_map(|group| Some((group[0], messages.get(&group[0])?.clone()))).collect();
        reranker.weigh(views)?;
        reranker.rerank(&firsts, &totals, &mut similarities);
    }
    let mut groups: Vec<(Ranked, Vec<PatternHash>)> = groups
        .into_iter()
        .map(|group| ((rank(&similarities, group[0]).0, group.iter().map(weight).sum(), group[0]), group))
        .collect();
    groups.sort_unstable_by(|(left, _), (right, _)| best_first(left, right));
    groups.truncate(limit);

    let chosen = of_patterns(filter, groups.iter().flat_map(|(_, group)| group).copied());
    let mut details =
        execute(views, Plan { filter: chosen, collector: PatternDetails { with_bytes: !is_grouped } })?;
    let (place_of, mut describer) =
        (namespace_places(views), GroupDescriber { views, filter, totals: &totals, messages, checks: 0 });
    for (_, members) in groups {
        let Some((namespace, mut pattern)) = details.remove(&members[0]) else { continue };
        for (_, variant) in members.iter().filter_map(|hash| details.remove(hash)) {
            pattern.count += variant.count;
            (pattern.first_ns, pattern.last_ns) =
                (pattern.first_ns.min(variant.first_ns), pattern.last_ns.max(variant.last_ns));
        }
        let example = found_row(&views[place_of(namespace)?], pattern.example, 0.0)?;
        let group = is_grouped.then(|| describer.describe(&members)).transpose()?;
        found.patterns.push(FoundPattern {
            example,
            similarity: similarities.get(&pattern.hash).copied(),
            pattern,
            group,
            body_bytes: members.iter().map(size).sum(),
        });
    }
    Ok(found)
}

/// Returns the patterns of the matching rows, as `siltstone_core::pattern` writes them.
pub fn pattern_bytes(
    views: &[NamespaceView],
    expr: &Expr,
) -> Result<FxHashMap<PatternHash, Box<[u8]>>, QueryError> {
    execute(views, Plan { filter: expr.clone().into(), collector: PatternTexts })
}
