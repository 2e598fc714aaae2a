//! A query source backed by a segment and a chunk fetcher.

use super::{
    ColumnSelection, GroupCounts, Matches, RowPosition, RowSource, ScoredRow, ScoringTerms, SelectedRows, SourcePatterns, SourcePlan, TextStatistics,
    TimeBuckets, TimeOrder,
};
use crate::error::SegmentError;
use crate::fetch::ChunkFetcher;
use crate::query::Evaluator;
use crate::reader::SegmentReader;
use siltstone_core::pattern::PatternHash;
use siltstone_core::{NamespaceId, RowAddress};
use siltstone_query::Expr;
use std::collections::BTreeSet;
use std::sync::Arc;

/// A source that evaluates queries on a segment.
pub struct SegmentSource {
    reader: Arc<SegmentReader>,
    fetcher: Arc<dyn ChunkFetcher>,
}

impl SegmentSource {
    /// Creates a source for a segment's rows.
    #[must_use]
    pub fn new(reader: Arc<SegmentReader>, fetcher: Arc<dyn ChunkFetcher>) -> Self {
        Self { reader, fetcher }
    }

    fn evaluator(&self) -> Evaluator<'_> {
        Evaluator { reader: &self.reader, fetcher: &*self.fetcher }
    }
}

impl RowSource for SegmentSource {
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

    fn rows(&self, expr: &Expr) -> Result<Matches, SegmentError> {
        let rows = self.evaluator().rows(expr)?;
        let chunks = self.reader.chunks();
        let mut addresses = Vec::with_capacity(rows.count() as usize);
        for (ordinal, offsets) in rows.chunks() {
            let chunk = chunks.get(ordinal as usize).ok_or(SegmentError::corrupt("postings", "chunk out of range"))?;
            addresses.extend(offsets.iter().map(|offset| RowAddress::new(chunk.id, usize::from(offset))));
        }
        Ok(Matches::new(addresses))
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

    fn by_time(&self, expr: &Expr, order: TimeOrder, limit: usize, after: Option<RowPosition>) -> Result<Vec<RowPosition>, SegmentError> {
        self.evaluator().by_time(expr, order, limit, after)
    }

    fn patterns(&self, expr: &Expr) -> Result<SourcePatterns<'_>, SegmentError> {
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

    fn histogram(&self, expr: &Expr, buckets: &mut TimeBuckets) -> Result<(), SegmentError> {
        self.evaluator().histogram(expr, buckets)
    }

    fn count_groups(&self, expr: &Expr, counts: &mut GroupCounts) -> Result<(), SegmentError> {
        self.evaluator().count_groups(expr, counts)
    }

    fn select(&self, expr: &Expr, selection: &ColumnSelection) -> Result<Option<SelectedRows>, SegmentError> {
        selection.collect(|collector| self.evaluator().select(expr, &selection.columns, collector))
    }

    fn attribute_names(&self) -> Result<Option<BTreeSet<String>>, SegmentError> {
        self.evaluator().attribute_names()
    }

    fn field_names(&self) -> Result<BTreeSet<String>, SegmentError> {
        self.evaluator().field_names()
    }

    fn explain(&self, expr: &Expr) -> Result<SourcePlan, SegmentError> {
        Ok(self.evaluator().plan(expr)?.explain())
    }
}
