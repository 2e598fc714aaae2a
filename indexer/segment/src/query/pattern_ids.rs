//! Selects rows by pattern id. The id of an unmasked pattern, which earlier releases listed, still selects
//! the same rows.

use super::plan::{Node, NodeKind};
use super::{Evaluator, MatchSet, PatternSet, RowRestriction};
use crate::error::SegmentError;
use crate::fetch::ChunkAccess;
use crate::ids::FilterKey;
use siltstone_core::bitmap::RowSet;
use siltstone_core::pattern::{PatternHash, Split, split};
use siltstone_query::Expr;

/// `may_be_short` allows the shortened hashes of vector sets.
fn numbers_of(
    by_hash: &[(PatternHash, u32)],
    hash: PatternHash,
    may_be_short: bool,
) -> impl Iterator<Item = u32> {
    let from = &by_hash[by_hash.partition_point(|(other, _)| *other < hash)..];
    from.iter()
        .take_while(move |(other, _)| *other == hash || (may_be_short && other.shortened() == hash))
        .map(|(_, pattern)| *pattern)
}

impl<'e> Evaluator<'_> {
    pub(super) fn plan_patterns(
        &self,
        expr: &'e Expr,
        hashes: &'e [PatternHash],
    ) -> Result<Node<'e>, SegmentError> {
        let masked = self.reader.patterns_by_hash()?;
        let numbers = |hash| numbers_of(masked, hash, matches!(expr, Expr::MaskedPatterns(_)));
        let mut patterns = Vec::from_iter(hashes.iter().flat_map(|hash| numbers(*hash)));
        let unknown = hashes.iter().copied().filter(|hash| numbers(*hash).next().is_none());
        let mut chunks = Vec::new();
        match expr {
            Expr::MaskedPatterns(_) => {}
            _ if self.reader.is_masked() => chunks = self.chunks_with_any(unknown.map(FilterKey::Pattern))?,
            _ => {
                let stored = self.reader.sorted_hashes(false)?;
                patterns.extend(unknown.flat_map(|hash| numbers_of(&stored, hash, false)));
            }
        }
        patterns.sort_unstable();
        patterns.dedup();
        let patterns = PatternSet::from_sorted(patterns, self.reader.patterns.len());
        let rows = patterns.count_rows(&self.reader.pattern_rows);
        let kind = if rows == 0 { NodeKind::Nothing } else { NodeKind::Patterns(patterns) };
        let unmasked = Node {
            expr,
            rows: self.rows_in(&chunks),
            is_exact: false,
            kind: NodeKind::Unmasked(hashes, self.whole_chunks(&chunks)?),
        };
        Ok(self.or(expr, Node { expr, kind, rows, is_exact: true }, (!chunks.is_empty()).then_some(unmasked)))
    }

    /// Returns the candidates whose unmasked pattern is listed. Rows outside `limits` may be omitted.
    pub(super) fn eval_unmasked(
        &self,
        hashes: &[PatternHash],
        candidates: &MatchSet,
        limits: RowRestriction<'_>,
    ) -> Result<RowSet, SegmentError> {
        let mut parts = Split::default();
        self.filter_rows(&candidates.rows, limits, |ordinal, ranks| {
            let is_listed = |body: &Vec<u8>| {
                split(body, &mut parts);
                hashes.binary_search(&PatternHash::of(parts.pattern())).is_ok()
            };
            Ok(self.bodies(ordinal, ranks, ChunkAccess::Columns)?.iter().map(is_listed).collect())
        })
    }
}
