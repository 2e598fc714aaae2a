//! A leaf backed by a segment and a chunk fetcher.

use super::{BatchVisitor, Leaf, LeafPatterns, LeafPlan, ScanRequest, ScoredRow, ScoringTerms, TextStatistics};
use crate::error::SegmentError;
use crate::fetch::ChunkFetcher;
use crate::query::Evaluator;
use crate::reader::SegmentReader;
use siltstone_core::pattern::PatternHash;
use siltstone_core::{NamespaceId, RowAddress};
use siltstone_query::Expr;
use std::collections::BTreeSet;
use std::sync::Arc;

/// A leaf that evaluates queries on a segment.
pub struct SegmentLeaf {
    reader: Arc<SegmentReader>,
    fetcher: Arc<dyn ChunkFetcher>,
}

impl SegmentLeaf {
    /// Creates a leaf for a segment's rows.
    #[must_use]
    pub fn new(reader: Arc<SegmentReader>, fetcher: Arc<dyn ChunkFetcher>) -> Self {
        Self { reader, fetcher }
    }

    pub(super) fn evaluator(&self) -> Evaluator<'_> {
        Evaluator { reader: &self.reader, fetcher: &*self.fetcher, chunks: None }
    }
}

impl Leaf for SegmentLeaf {
    fn namespace(&self) -> NamespaceId {
        self.reader.namespace()
    }

    fn row_count(&self) -> u64 {
        self.reader.row_count()
    }

    fn time_bounds_ns(&self) -> Option<(i64, i64)> {
        let chunks = self.reader.chunks();
        Some((chunks.iter().map(|chunk| chunk.first_ns).min()?, chunks.iter().map(|chunk| chunk.last_ns).max()?))
    }

    fn scan(&self, request: &ScanRequest<'_>, visit: &mut BatchVisitor<'_>) -> Result<(), SegmentError> {
        self.evaluator().scan(request, visit)
    }

    fn count(&self, expr: &Expr) -> Result<u64, SegmentError> {
        self.evaluator().count(expr)
    }

    fn statistics(&self, terms: &ScoringTerms) -> Result<TextStatistics, SegmentError> {
        self.evaluator().statistics(terms)
    }

    fn top_k(&self, expr: &Expr, terms: &ScoringTerms, statistics: &TextStatistics, limit: usize) -> Result<Vec<ScoredRow>, SegmentError> {
        self.evaluator().top_k(expr, terms, statistics, limit)
    }

    fn patterns(&self, expr: &Expr) -> Result<LeafPatterns<'_>, SegmentError> {
        self.evaluator().patterns(expr)
    }

    fn pattern_of(&self, address: RowAddress) -> Result<Option<PatternHash>, SegmentError> {
        let Ok(ordinal) = self.reader.chunks().binary_search_by_key(&address.chunk(), |chunk| chunk.id) else { return Ok(None) };
        let (Ok(ordinal), Ok(offset)) = (u32::try_from(ordinal), u16::try_from(address.offset())) else { return Ok(None) };
        match self.reader.layout.pattern_at(ordinal, offset)? {
            Some(pattern) => self.reader.patterns.hash(pattern).map(Some),
            None => Ok(None),
        }
    }

    fn attribute_names(&self) -> Result<Option<BTreeSet<String>>, SegmentError> {
        self.evaluator().attribute_names()
    }

    fn field_names(&self) -> Result<BTreeSet<String>, SegmentError> {
        self.evaluator().field_names()
    }

    fn explain(&self, expr: &Expr) -> Result<LeafPlan, SegmentError> {
        Ok(self.evaluator().plan(expr)?.explain())
    }
}
