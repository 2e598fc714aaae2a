//! A segment that was indexed by another analyzer version. Until it is rebuilt, its rows are read from packs
//! and scanned chunk by chunk, so that results follow the current rules. Queries that do not depend on words
//! still use the segment.

use super::batch::RowsBatch;
use super::{
    BatchVisitor, Leaf, LeafPatterns, LeafPlan, Ranking, RowPosition, ScanLeaf, ScanRequest, ScanSlice,
    ScannedPatterns, ScoredRow, ScoringTerms, SegmentLeaf, TextStatistics, TimeOrder,
};
use crate::error::SegmentError;
use crate::fetch::ChunkFetcher;
use crate::fetch::ChunkRows;
use crate::footer::SegmentFooter;
use crate::rank::TopKHeap;
use crate::reader::Segment;
use crate::scan::scan_matches;
use siltstone_core::bitmap::Block;
use siltstone_core::pattern::PatternHash;
use siltstone_core::{ChunkId, NamespaceId, RowAddress};
use siltstone_format::manifest::DeletedRows;
use siltstone_query::{Expr, Field};
use std::collections::BTreeSet;
use std::sync::Arc;

/// A leaf that scans the rows of a segment from another analyzer version.
pub struct OutdatedSegment {
    footer: Arc<SegmentFooter>,
    segment: SegmentLeaf,
}

/// The rows of a chunk, as if its offsets had no gaps.
struct ScannedChunk {
    scan: ScanLeaf,
    offsets: Arc<[u16]>,
}

impl ScannedChunk {
    /// Returns the real address of a row. The mapping preserves the order.
    fn address(&self, scanned: RowAddress) -> RowAddress {
        RowAddress::new(scanned.chunk(), usize::from(self.offsets[scanned.offset()]))
    }

    fn position(&self, scanned: RowPosition) -> RowPosition {
        RowPosition { address: self.address(scanned.address), ..scanned }
    }
}

impl OutdatedSegment {
    /// Creates a leaf for a segment's rows.
    #[must_use]
    pub fn new(segment: Segment, fetcher: Arc<dyn ChunkFetcher>) -> Self {
        Self { footer: Arc::clone(&segment.footer), segment: SegmentLeaf::new(segment, fetcher) }
    }

    /// Returns a leaf without these rows, all of which must be rows of the segment.
    #[must_use]
    pub fn excluding(self, deleted: DeletedRows) -> Self {
        Self { segment: self.segment.excluding(deleted), ..self }
    }

    /// Returns the indexes of a chunk's deleted rows.
    fn deleted_rows(&self, chunk: ChunkId, offsets: &[u16]) -> Block {
        let Some(deleted) = self.segment.deleted.of_chunk(chunk) else { return Block::EMPTY };
        (0..).zip(offsets).filter(|(_, offset)| deleted.contains(**offset)).map(|(row, _)| row).collect()
    }

    /// Visits the chunks that may have matching rows.
    fn scan_all<F>(&self, expr: &Expr, mut visit: F) -> Result<(), SegmentError>
    where
        F: FnMut(ScannedChunk) -> Result<(), SegmentError>,
    {
        for ordinal in self.segment.evaluator()?.chunks_to_scan(&ScanRequest::of(expr)) {
            let ChunkRows { rows, offsets } = self.segment.evaluator()?.rows_of_chunk(ordinal)?;
            let slice = ScanSlice { chunk: self.footer.chunks()[ordinal as usize].id, first_offset: 0, rows };
            let mut deleted = DeletedRows::default();
            deleted.insert(slice.chunk, &self.deleted_rows(slice.chunk, &offsets));
            visit(ScannedChunk {
                scan: ScanLeaf::new(self.footer.namespace(), vec![slice]).excluding(deleted),
                offsets,
            })?;
        }
        Ok(())
    }
}

/// Whether the result is independent of how rows are split into words. Attributes are also matched by their
/// words.
fn is_wordless(expr: &Expr) -> bool {
    match expr {
        Expr::And(parts) | Expr::Or(parts) => parts.iter().all(is_wordless),
        Expr::Not(part) | Expr::Boost(part, _) => is_wordless(part),
        Expr::Text(_)
        | Expr::Regex(_)
        | Expr::Contains(_)
        | Expr::Field(Field::Attribute(_), _)
        | Expr::FieldOrWords(..) => false,
        _ => true,
    }
}

impl Leaf for OutdatedSegment {
    fn namespace(&self) -> NamespaceId {
        self.segment.namespace()
    }

    fn row_count(&self) -> u64 {
        self.segment.row_count()
    }

    fn time_bounds_ns(&self) -> Option<(i64, i64)> {
        self.segment.time_bounds_ns()
    }

    fn scan(&self, request: &ScanRequest<'_>, visit: &mut BatchVisitor<'_>) -> Result<(), SegmentError> {
        // Even a filter without words needs the rows, because the segment locates body fields by their words.
        for ordinal in self.segment.evaluator()?.chunks_to_scan(request) {
            let (chunk, ChunkRows { rows, offsets }) =
                (self.footer.chunks()[ordinal as usize], self.segment.evaluator()?.rows_of_chunk(ordinal)?);
            let matches = crate::column::difference(
                &scan_matches(&rows, request.expr)?,
                &self.deleted_rows(chunk.id, &offsets),
            );
            let offset_of = |row: u16| offsets[usize::from(row)];
            let batch = RowsBatch {
                chunk: chunk.id,
                rows: &rows,
                matches,
                bounds_ns: (chunk.first_ns, chunk.last_ns),
                offset_of: &offset_of,
            };
            if !matches.is_empty() && !visit(&batch)? {
                break;
            }
        }
        Ok(())
    }

    fn count(&self, expr: &Expr) -> Result<u64, SegmentError> {
        if is_wordless(expr) {
            return self.segment.count(expr);
        }
        let mut count = 0;
        self.scan_all(expr, |chunk| {
            count += chunk.scan.count(expr)?;
            Ok(())
        })?;
        Ok(count)
    }

    fn statistics(&self, terms: &ScoringTerms) -> Result<TextStatistics, SegmentError> {
        let mut statistics =
            TextStatistics { row_frequencies: vec![0; terms.terms().len()], ..TextStatistics::default() };
        self.scan_all(&Expr::All, |chunk| {
            statistics.add(&chunk.scan.statistics(terms)?);
            Ok(())
        })?;
        Ok(statistics)
    }

    fn top_k(&self, expr: &Expr, ranking: &Ranking<'_>) -> Result<Vec<ScoredRow>, SegmentError> {
        if ranking.terms.is_empty() {
            return Ok(ranking.unscored(self.by_time(expr, TimeOrder::Newest, ranking.limit, None)?));
        }
        let mut top = TopKHeap::above(ranking.limit, ranking.threshold);
        self.scan_all(expr, |chunk| {
            let best = chunk.scan.top_k(expr, &Ranking { threshold: None, ..*ranking })?;
            best.into_iter()
                .for_each(|row| top.push(ScoredRow { position: chunk.position(row.position), ..row }));
            Ok(())
        })?;
        Ok(top.into_sorted())
    }

    fn patterns(&self, expr: &Expr) -> Result<LeafPatterns<'_>, SegmentError> {
        if is_wordless(expr) {
            return self.segment.patterns(expr);
        }
        let mut patterns = ScannedPatterns::default();
        self.scan(&ScanRequest::of(expr), &mut |batch| {
            patterns.add(&*batch.all_rows()?, batch.matches(), |row| batch.address(row));
            Ok(true)
        })?;
        Ok(patterns.finish())
    }

    fn pattern_of(&self, address: RowAddress) -> Result<Option<PatternHash>, SegmentError> {
        self.segment.pattern_of(address)
    }

    fn rows_with_values(
        &self,
        attribute: &str,
        values: &[String],
    ) -> Result<Vec<super::ValueRow>, SegmentError> {
        self.segment.rows_with_values(attribute, values)
    }

    fn attribute_names(&self) -> Result<Option<BTreeSet<String>>, SegmentError> {
        self.segment.attribute_names()
    }

    fn field_names(&self) -> Result<BTreeSet<String>, SegmentError> {
        self.segment.field_names()
    }

    fn explain(&self, expr: &Expr) -> Result<LeafPlan, SegmentError> {
        if is_wordless(expr) {
            return self.segment.explain(expr);
        }
        let chunks = self.footer.chunks().len();
        let action = format!(
            "scan {chunks} chunks for {expr}: they were indexed by an older analyzer version and are being \
             reindexed"
        );
        Ok(LeafPlan { action, rows: self.row_count(), is_exact: false, parts: Vec::new() })
    }
}
