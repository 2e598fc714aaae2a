//! A leaf backed by a segment and a chunk fetcher. The segment's tables are read only if the keys of a filter
//! do not rule out all matches.

use super::{
    BatchVisitor, Leaf, LeafPatterns, LeafPlan, Ranking, ScanRequest, ScoredRow, ScoringTerms, TextStatistics,
};
use crate::error::SegmentError;
use crate::fetch::ChunkFetcher;
use crate::query::{Evaluator, SegmentDeletions};
use crate::reader::{Segment, SegmentReader};
use siltstone_core::pattern::PatternHash;
use siltstone_core::{NamespaceId, RowAddress};
use siltstone_format::manifest::DeletedRows;
use siltstone_query::{Expr, Text};
use std::collections::BTreeSet;
use std::sync::{Arc, OnceLock};

/// A leaf that evaluates queries on a segment.
pub struct SegmentLeaf {
    segment: Segment,
    reader: OnceLock<(SegmentReader, Option<Arc<SegmentDeletions>>)>,
    pub(crate) deleted: DeletedRows,
    pub(crate) fetcher: Arc<dyn ChunkFetcher>,
}

impl SegmentLeaf {
    /// Creates a leaf for a segment's rows.
    #[must_use]
    pub fn new(segment: Segment, fetcher: Arc<dyn ChunkFetcher>) -> Self {
        Self { segment, reader: OnceLock::new(), deleted: DeletedRows::default(), fetcher }
    }

    /// Returns a leaf without these rows, all of which must be rows of the segment.
    #[must_use]
    pub fn excluding(self, deleted: DeletedRows) -> Self {
        Self { deleted, reader: OnceLock::new(), ..self }
    }

    pub(crate) fn evaluator(&self) -> Result<Evaluator<'_>, SegmentError> {
        let open = || {
            let reader = SegmentReader::new(self.segment.clone())?;
            let deleted = (!self.deleted.is_empty())
                .then(|| SegmentDeletions::of(&reader, &self.deleted))
                .transpose()?;
            Ok::<_, SegmentError>(self.reader.get_or_init(|| (reader, deleted)))
        };
        let (reader, deleted) = self.reader.get().map_or_else(open, Ok)?;
        Ok(Evaluator {
            reader,
            fetcher: &*self.fetcher,
            deleted: deleted.as_deref(),
            chunks: None,
            within: None,
        })
    }

    /// Returns `None` if no row can match.
    pub(crate) fn evaluator_for(&self, expr: &Expr) -> Result<Option<Evaluator<'_>>, SegmentError> {
        (self.reader.get().is_some() || self.segment.may_match(expr)?).then(|| self.evaluator()).transpose()
    }
}

impl Leaf for SegmentLeaf {
    fn namespace(&self) -> NamespaceId {
        self.segment.footer.namespace()
    }

    fn row_count(&self) -> u64 {
        self.segment.footer.rows.saturating_sub(self.deleted.rows())
    }

    fn time_bounds_ns(&self) -> Option<(i64, i64)> {
        let chunks = self.segment.footer.chunks();
        Some((
            chunks.iter().map(|chunk| chunk.first_ns).min()?,
            chunks.iter().map(|chunk| chunk.last_ns).max()?,
        ))
    }

    fn scan(&self, request: &ScanRequest<'_>, visit: &mut BatchVisitor<'_>) -> Result<(), SegmentError> {
        self.evaluator_for(request.expr)?.map_or(Ok(()), |evaluator| evaluator.scan(request, visit))
    }

    fn count(&self, expr: &Expr) -> Result<u64, SegmentError> {
        self.evaluator_for(expr)?.map_or(Ok(0), |evaluator| evaluator.count(expr))
    }

    fn statistics(&self, terms: &ScoringTerms) -> Result<TextStatistics, SegmentError> {
        let count = |term: &String| {
            let may_match = self.reader.get().is_some()
                || self.segment.may_match(&Expr::Text(Text::Term(term.clone())))?;
            if may_match { self.evaluator()?.count_bodies(term) } else { Ok(0) }
        };
        let row_frequencies = terms.terms().iter().map(count).collect::<Result<_, _>>()?;
        let deleted_tokens = if self.deleted.is_empty() {
            0
        } else {
            self.evaluator()?.deleted.map_or(0, |deleted| deleted.tokens)
        };
        Ok(TextStatistics {
            rows: self.row_count(),
            tokens: self.segment.footer.summary.tokens.saturating_sub(deleted_tokens),
            row_frequencies,
        })
    }

    fn top_k(&self, expr: &Expr, ranking: &Ranking<'_>) -> Result<Vec<ScoredRow>, SegmentError> {
        self.evaluator_for(expr)?.map_or(Ok(Vec::new()), |evaluator| evaluator.top_k(expr, ranking))
    }

    fn patterns(&self, expr: &Expr) -> Result<LeafPatterns<'_>, SegmentError> {
        self.evaluator_for(expr)?.map_or_else(
            || Ok(super::ScannedPatterns::default().finish()),
            |evaluator| evaluator.patterns(evaluator.found(expr)?),
        )
    }

    fn pattern_of(&self, address: RowAddress) -> Result<Option<PatternHash>, SegmentError> {
        let Ok(ordinal) =
            self.segment.footer.chunks().binary_search_by_key(&address.chunk(), |chunk| chunk.id)
        else {
            return Ok(None);
        };
        if self.deleted.contains(address) {
            return Ok(None);
        }
        let reader = self.evaluator()?.reader;
        reader
            .layout
            .pattern_at(ordinal as u32, address.offset() as u16)?
            .map(|pattern| reader.pattern_hash(pattern))
            .transpose()
    }

    fn rows_with_values(
        &self,
        attribute: &str,
        values: &[String],
    ) -> Result<Vec<super::ValueRow>, SegmentError> {
        super::values::in_segment(&self.segment, || Ok(self.evaluator()?.reader), attribute, values)
    }

    fn attribute_names(&self) -> Result<Option<BTreeSet<String>>, SegmentError> {
        self.segment
            .footer
            .summary
            .attribute_names
            .clone()
            .map_or_else(|| self.evaluator()?.attribute_names(), |names| Ok(Some(names)))
    }

    fn field_names(&self) -> Result<BTreeSet<String>, SegmentError> {
        self.evaluator()?.field_names()
    }

    fn explain(&self, expr: &Expr) -> Result<LeafPlan, SegmentError> {
        let plan = self.evaluator()?.plan(expr)?.explain();
        Ok(LeafPlan { is_exact: plan.is_exact && (self.deleted.is_empty() || plan.rows == 0), ..plan })
    }
}
