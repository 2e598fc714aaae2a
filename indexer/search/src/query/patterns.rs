//! The patterns of matching rows, merged by hash across sources and namespaces. All are counted, but details are read only for those returned.

use super::near::{SemanticQuery, similarities};
use super::{QueryError, RowFilter, in_namespace, search::found_row};
use crate::query::FoundRow;
use crate::view::NamespaceView;
use rustc_hash::FxHashMap;
use siltstone_core::pattern::PatternHash;
use siltstone_query::Expr;
use siltstone_runtime::usage;
use siltstone_segment::{PatternCount, PatternLookup, SourcePatterns};
use siltstone_vector::fusion::Fusion;
use std::ops::Range;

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

/// The index of a source's namespace in the view, and its pattern lookup.
type SourceLookup<'a> = (usize, Box<dyn PatternLookup + 'a>);

/// A pattern in one source. Kept small because there may be a million.
struct SourcePatternCount {
    hash: PatternHash,
    rows: u64,
    source: u32,
    number: u32,
}

/// A pattern merged across all sources.
struct MergedPattern {
    hash: PatternHash,
    rows: u64,
    score: f32,
    parts: Range<usize>,
}

/// Finds the `limit` most frequent patterns of the matching rows, or those most similar to `near`.
pub fn patterns(views: &[NamespaceView], filter: &RowFilter, near: Option<&SemanticQuery>, limit: usize) -> Result<Patterns, QueryError> {
    let mut sources: Vec<SourceLookup<'_>> = Vec::new();
    let mut parts: Vec<SourcePatternCount> = Vec::new();
    for (at, view) in views.iter().enumerate() {
        let expr = filter.for_namespace(view.name());
        if expr == Expr::Nothing {
            continue;
        }
        for source in view.sources() {
            usage::check()?;
            let SourcePatterns { rows, lookup } = source.patterns(&expr).map_err(in_namespace(view))?;
            let source = sources.len() as u32;
            parts.extend(rows.iter().map(|of| SourcePatternCount { hash: of.hash, rows: of.rows, source, number: of.number }));
            sources.push((at, lookup));
        }
    }
    // Large sources return patterns in hash order, and the stable sort is fast on sorted runs.
    parts.sort_by_key(|part| part.hash);
    let mut by_meaning: FxHashMap<PatternHash, f32> = FxHashMap::default();
    if let Some(near) = near {
        for sets in &near.sets {
            by_meaning.extend(similarities(near, sets)?);
        }
    }
    let score = |part: &SourcePatternCount| -> Result<f32, QueryError> {
        let Some(near) = near else { return Ok(0.0) };
        // Patterns without a vector come last.
        let Some(similarity) = by_meaning.get(&part.hash) else { return Ok(f32::MIN) };
        let (at, lookup) = &sources[part.source as usize];
        let outcome = near.outcome_of(&**lookup, part.number).map_err(in_namespace(&views[*at]))?;
        Ok(Fusion::new(0.0).with_query_outcome(near.outcome).score_with(*similarity, 0.0, outcome))
    };
    let mut found: Vec<MergedPattern> = Vec::new();
    let mut start = 0;
    for same in parts.chunk_by(|left, right| left.hash == right.hash) {
        let rows = same.iter().map(|part| part.rows).sum();
        found.push(MergedPattern { hash: same[0].hash, rows, score: score(&same[0])?, parts: start..start + same.len() });
        start += same.len();
    }
    let patterns_total = found.len() as u64;
    let rows_total = found.iter().map(|pattern| pattern.rows).sum();
    let patterns_waiting = if near.is_some() { found.iter().filter(|pattern| !by_meaning.contains_key(&pattern.hash)).count() as u64 } else { 0 };
    let best_first = |left: &MergedPattern, right: &MergedPattern| {
        right.score.total_cmp(&left.score).then(right.rows.cmp(&left.rows)).then(left.hash.cmp(&right.hash))
    };
    if limit < found.len() {
        found.select_nth_unstable_by(limit, best_first);
        found.truncate(limit);
    }
    found.sort_unstable_by(best_first);
    let mut patterns = Vec::with_capacity(found.len());
    for MergedPattern { hash, parts: of_pattern, .. } in found {
        if let Some((at, pattern)) = look_up(views, &sources, &parts[of_pattern])? {
            patterns.push(FoundPattern {
                example: found_row(&views[at], pattern.example, 0.0)?,
                similarity: by_meaning.get(&hash).copied(),
                pattern,
            });
        }
    }
    Ok(Patterns { patterns, patterns_total, rows_total, patterns_waiting })
}

/// Merges the details of a pattern from all sources, and returns them with the namespace of its example.
fn look_up(views: &[NamespaceView], sources: &[SourceLookup<'_>], parts: &[SourcePatternCount]) -> Result<Option<(usize, PatternCount)>, QueryError> {
    let mut joined: Option<(usize, PatternCount)> = None;
    for part in parts {
        let (at, lookup) = &sources[part.source as usize];
        let pattern = lookup.pattern(part.number).map_err(in_namespace(&views[*at]))?;
        match &mut joined {
            None => joined = Some((*at, pattern)),
            Some((example_at, known)) => {
                if pattern.example > known.example {
                    *example_at = *at;
                }
                known.join(&pattern);
            }
        }
    }
    Ok(joined)
}
