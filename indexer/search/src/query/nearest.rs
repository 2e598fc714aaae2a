//! Finds the patterns most similar to a query, independently of any row filter.

use super::similarity::PatternScorer;
use super::{QueryError, SemanticQuery};
use crate::executor::execute;
use crate::plan::Plan;
use crate::view::NamespaceView;
use rustc_hash::FxHashMap;
use siltstone_core::pattern::PatternHash;
use siltstone_query::Expr;
use siltstone_vector::fusion::Fusion;

/// The number of candidates per requested pattern. Their text is read because a failure or success outcome
/// can change the order.
const CANDIDATES_FACTOR: usize = 10;

/// While too few candidates have rows, their number grows up to this.
const CANDIDATES_MAX: usize = 100_000;

/// Finds the `count` patterns with rows that are most similar to the query, sorted by hash.
pub fn nearest_patterns(
    views: &[NamespaceView],
    near: &SemanticQuery,
    count: usize,
) -> Result<Vec<PatternHash>, QueryError> {
    let mut candidates = count.saturating_mul(CANDIDATES_FACTOR);
    loop {
        let by_hash = most_similar(near, candidates)?;
        let hashes = best_of(&mut scored(&by_hash), candidates);
        if hashes.is_empty() {
            return Ok(hashes);
        }
        let totals = execute(
            views,
            Plan { filter: Expr::MaskedPatterns(hashes.into()).into(), collector: near.totals() },
        )?;
        // Vectors outlive their patterns, as after an expiry or the upgrade to masked patterns.
        if totals.len() >= count || by_hash.len() < candidates || candidates >= CANDIDATES_MAX {
            let by_hash =
                FxHashMap::from_iter(by_hash.iter().map(|(hash, score)| (hash.shortened(), *score)));
            let fusion = Fusion::new(0.0).with_query_outcome(near.outcome);
            let score = |hash: &PatternHash, outcome| {
                fusion.score_with(by_hash.get(&hash.shortened()).copied().unwrap_or(0.0), 0.0, outcome)
            };
            let mut scored: Vec<(f32, PatternHash)> =
                totals.iter().map(|(hash, total)| (score(hash, total.outcome()), *hash)).collect();
            return Ok(best_of(&mut scored, count));
        }
        candidates = CANDIDATES_MAX.min(candidates * CANDIDATES_FACTOR);
    }
}

fn scored(by_hash: &FxHashMap<PatternHash, f32>) -> Vec<(f32, PatternHash)> {
    by_hash.iter().map(|(hash, similarity)| (*similarity, *hash)).collect()
}

/// Returns the similarities of at least the best `candidates` patterns.
fn most_similar(near: &SemanticQuery, candidates: usize) -> Result<FxHashMap<PatternHash, f32>, QueryError> {
    let mut by_hash: FxHashMap<PatternHash, f32> = FxHashMap::default();
    // Candidates are pruned during the scan, so that memory does not depend on the number of patterns.
    let mut similarity_min = f32::MIN;
    PatternScorer::new(near).scan(near.sets.iter().flatten(), |hash, similarity| {
        if similarity >= similarity_min {
            by_hash.insert(hash, similarity);
            if by_hash.len() > candidates.saturating_mul(2) {
                let best = best_of(&mut scored(&by_hash), candidates);
                by_hash.retain(|hash, _| best.binary_search(hash).is_ok());
                similarity_min = by_hash.values().copied().fold(f32::MAX, f32::min);
            }
        }
    })?;
    Ok(by_hash)
}

/// Returns the hashes with the highest scores, sorted by hash. Ties go to the lower hash.
fn best_of(scored: &mut Vec<(f32, PatternHash)>, count: usize) -> Vec<PatternHash> {
    scored.sort_unstable_by(|(left, one), (right, other)| right.total_cmp(left).then(one.cmp(other)));
    scored.truncate(count);
    let mut hashes: Vec<PatternHash> = scored.iter().map(|(_, hash)| *hash).collect();
    hashes.sort_unstable();
    hashes
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn top_scores_are_kept_sorted_by_hash() {
        let mut scored =
            vec![(0.5, PatternHash(3)), (0.9, PatternHash(7)), (0.5, PatternHash(1)), (0.1, PatternHash(0))];
        assert_eq!(best_of(&mut scored, 2), [PatternHash(1), PatternHash(7)]);
    }
}
