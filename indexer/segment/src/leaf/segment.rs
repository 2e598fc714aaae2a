//! A leaf backed by a segment and a chunk fetcher. The segment's tables are read only if the keys of a filter do not rule out all matches.

use super::{BatchVisitor, Leaf, LeafPatterns, LeafPlan, ScanRequest, ScoredRow, ScoringTerms, TextStatistics};
use crate::error::SegmentError;
use crate::fetch::ChunkFetcher;
use crate::query::Evaluator;
use crate::reader::{Segment, SegmentReader};
use siltstone_core::pattern::PatternHash;
use siltstone_core::{NamespaceId, RowAddress};
use siltstone_query::{Expr, Text};
use std::collections::BTreeSet;
use std::sync::{Arc, OnceLock};

/// A leaf that evaluates queries on a segment.
pub struct SegmentLeaf {
    segment: Segment,
    reader: OnceLock<SegmentReader>,
    fetcher: Arc<dyn ChunkFetcher>,
}

impl SegmentLeaf {
    /// Creates a leaf for a segment's rows.
    #[must_use]
    pub fn new(segment: Segment, fetcher: Arc<dyn ChunkFetcher>) -> Self {
        Self { segment, reader: OnceLock::new(), fetcher }
    }

    pub(super) fn evaluator(&self) -> Result<Evaluator<'_>, SegmentError> {
        let open = || SegmentReader::new(self.segment.clone()).map(|reader| self.reader.get_or_init(|| reader));
        Ok(Evaluator { reader: self.reader.get().map_or_else(open, Ok)?, fetcher: &*self.fetcher, chunks: None })
    }

    /// Returns `None` if no row can match.
    fn evaluator_for(&self, expr: &Expr) -> Result<Option<Evaluator<'_>>, SegmentError> {
        (self.reader.get().is_some() || self.segment.may_match(expr)?).then(|| self.evaluator()).transpose()
    }
}

impl Leaf for SegmentLeaf {
    fn namespace(&self) -> NamespaceId {
        self.segment.footer.namespace()
    }

    fn row_count(&self) -> u64 {
        self.segment.footer.rows
    }

    fn time_bounds_ns(&self) -> Option<(i64, i64)> {
        let chunks = self.segment.footer.chunks();
        Some((chunks.iter().map(|chunk| chunk.first_ns).min()?, chunks.iter().map(|chunk| chunk.last_ns).max()?))
    }

    fn scan(&self, request: &ScanRequest<'_>, visit: &mut BatchVisitor<'_>) -> Result<(), SegmentError> {
        self.evaluator_for(request.expr)?.map_or(Ok(()), |evaluator| evaluator.scan(request, visit))
    }

    fn count(&self, expr: &Expr) -> Result<u64, SegmentError> {
        self.evaluator_for(expr)?.map_or(Ok(0), |evaluator| evaluator.count(expr))
    }

    fn statistics(&self, terms: &ScoringTerms) -> Result<TextStatistics, SegmentError> {
        let count =
            |term: &String| self.evaluator_for(&Expr::Text(Text::Term(term.clone())))?.map_or(Ok(0), |evaluator| evaluator.count_bodies(term));
        let row_frequencies = terms.terms().iter().map(count).collect::<Result<_, _>>()?;
        Ok(TextStatistics { rows: self.row_count(), tokens: self.segment.footer.summary.tokens, row_frequencies })
    }

    fn top_k(&self, expr: &Expr, terms: &ScoringTerms, statistics: &TextStatistics, limit: usize) -> Result<Vec<ScoredRow>, SegmentError> {
        self.evaluator_for(expr)?.map_or(Ok(Vec::new()), |evaluator| evaluator.top_k(expr, terms, statistics, limit))
    }

    fn patterns(&self, expr: &Expr) -> Result<LeafPatterns<'_>, SegmentError> {
        self.evaluator_for(expr)?.map_or_else(|| Ok(LeafPatterns::of_scan(Vec::new())), |evaluator| evaluator.patterns(expr))
    }

    fn pattern_of(&self, address: RowAddress) -> Result<Option<PatternHash>, SegmentError> {
        let Ok(ordinal) = self.segment.footer.chunks().binary_search_by_key(&address.chunk(), |chunk| chunk.id) else { return Ok(None) };
        let reader = self.evaluator()?.reader;
        reader.layout.pattern_at(ordinal as u32, address.offset() as u16)?.map(|pattern| reader.patterns.hash(pattern)).transpose()
    }

    fn attribute_names(&self) -> Result<Option<BTreeSet<String>>, SegmentError> {
        self.segment.footer.summary.attribute_names.clone().map_or_else(|| self.evaluator()?.attribute_names(), |names| Ok(Some(names)))
    }

    fn field_names(&self) -> Result<BTreeSet<String>, SegmentError> {
        self.evaluator()?.field_names()
    }

    fn explain(&self, expr: &Expr) -> Result<LeafPlan, SegmentError> {
        Ok(self.evaluator()?.plan(expr)?.explain())
    }
}
