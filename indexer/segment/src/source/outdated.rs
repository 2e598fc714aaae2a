//! A segment whose words were cut by another version of the analyzer, until it is built anew: its rows are read from packs and scanned, chunk by
//! chunk, so that answers are those of today's rules. What does not depend on words is answered by the segment.

use super::{
    ColumnSelection, GroupColumn, GroupCounts, Matches, PatternCount, RowPosition, RowSource, ScanSlice, ScanSource, ScoredRow, ScoringTerms,
    SegmentSource, SelectedRows, SourcePatterns, SourcePlan, TextStatistics, TimeBuckets, TimeOrder,
};
use crate::error::SegmentError;
use crate::fetch::ChunkFetcher;
use crate::query::{Evaluator, Overlap, overlap};
use crate::rank::TopKHeap;
use crate::reader::{ChunkSummary, SegmentReader};
use rustc_hash::FxHashMap;
use siltstone_core::pattern::PatternHash;
use siltstone_core::{CHUNK_ROWS_MAX, NamespaceId, RowAddress};
use siltstone_query::{Expr, Field, TimeRange};
use std::collections::BTreeSet;
use std::sync::Arc;

/// A segment of another analyzer that answers queries by today's.
pub struct OutdatedSegment {
    reader: Arc<SegmentReader>,
    fetcher: Arc<dyn ChunkFetcher>,
    segment: SegmentSource,
}

/// The rows of a chunk, as if its offsets had no gaps.
struct ScannedChunk {
    scan: ScanSource,
    offsets: Arc<[u16]>,
}

impl ScannedChunk {
    /// Where a row really is. The order of rows is the same.
    fn address(&self, scanned: RowAddress) -> RowAddress {
        RowAddress::new(scanned.chunk(), usize::from(self.offsets[scanned.offset()]))
    }

    fn position(&self, scanned: RowPosition) -> RowPosition {
        RowPosition { address: self.address(scanned.address), ..scanned }
    }
}

impl OutdatedSegment {
    /// A source of a segment's rows.
    #[must_use]
    pub fn new(reader: Arc<SegmentReader>, fetcher: Arc<dyn ChunkFetcher>) -> Self {
        Self { segment: SegmentSource::new(reader.clone(), fetcher.clone()), reader, fetcher }
    }

    /// Visits the chunks that may have matching rows, in an order by time, until one says that it is enough.
    fn scan<F>(&self, expr: &Expr, order: TimeOrder, mut visit: F) -> Result<(), SegmentError>
    where
        F: FnMut(&ChunkSummary, &dyn Fn() -> Result<ScannedChunk, SegmentError>) -> Result<bool, SegmentError>,
    {
        let range = time_of(expr);
        for ordinal in self.reader.chunks_by_time(order).iter().copied() {
            let chunk = &self.reader.chunks()[ordinal as usize];
            if overlap(chunk, &range) != Overlap::None && !visit(chunk, &|| self.open(ordinal))? {
                break;
            }
        }
        Ok(())
    }

    /// Visits the rows of all those chunks.
    fn scan_all<F>(&self, expr: &Expr, mut visit: F) -> Result<(), SegmentError>
    where
        F: FnMut(ScannedChunk) -> Result<(), SegmentError>,
    {
        self.scan(expr, TimeOrder::Newest, |_, open| visit(open()?).map(|()| true))
    }

    fn open(&self, ordinal: u32) -> Result<ScannedChunk, SegmentError> {
        let rows = Evaluator { reader: &self.reader, fetcher: &*self.fetcher }.rows_of_chunk(ordinal)?;
        let slice = ScanSlice { chunk: self.reader.chunks()[ordinal as usize].id, first_offset: 0, rows: rows.rows };
        Ok(ScannedChunk { scan: ScanSource::new(self.reader.namespace(), vec![slice]), offsets: rows.offsets })
    }
}

/// Whether the answer is the same whatever the words of the rows. Attributes are compared by their words, too.
fn is_wordless(expr: &Expr) -> bool {
    match expr {
        Expr::And(parts) | Expr::Or(parts) => parts.iter().all(is_wordless),
        Expr::Not(part) => is_wordless(part),
        Expr::Text(_) | Expr::Contains(_) | Expr::Field(Field::Attribute(_), _) => false,
        _ => true,
    }
}

/// A range that all matching rows lie in.
fn time_of(expr: &Expr) -> TimeRange {
    match expr {
        Expr::Time(range) => *range,
        Expr::And(parts) => parts.iter().fold(TimeRange::ALL, |range, part| range.intersect(&time_of(part))),
        _ => TimeRange::ALL,
    }
}

impl RowSource for OutdatedSegment {
    fn namespace(&self) -> NamespaceId {
        self.segment.namespace()
    }

    fn row_count(&self) -> u64 {
        self.segment.row_count()
    }

    fn time_bounds_ns(&self) -> Option<(i64, i64)> {
        self.segment.time_bounds_ns()
    }

    fn rows(&self, expr: &Expr) -> Result<Matches, SegmentError> {
        if is_wordless(expr) {
            return self.segment.rows(expr);
        }
        let mut addresses = Vec::new();
        self.scan_all(expr, |chunk| {
            addresses.extend(chunk.scan.rows(expr)?.iter().map(|row| chunk.address(row)));
            Ok(())
        })?;
        addresses.sort_unstable();
        Ok(Matches::new(addresses))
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
        let mut statistics = TextStatistics { row_frequencies: vec![0; terms.terms().len()], ..TextStatistics::default() };
        self.scan_all(&Expr::All, |chunk| {
            statistics.add(&chunk.scan.statistics(terms)?);
            Ok(())
        })?;
        Ok(statistics)
    }

    fn top_k(&self, expr: &Expr, terms: &ScoringTerms, statistics: &TextStatistics, limit: usize) -> Result<Vec<ScoredRow>, SegmentError> {
        if terms.is_empty() {
            // All score alike, so the newest are the best.
            let newest = self.by_time(expr, TimeOrder::Newest, limit, None)?;
            return Ok(newest.into_iter().map(|position| ScoredRow { score: 0.0, position }).collect());
        }
        let mut top = TopKHeap::new(limit);
        self.scan_all(expr, |chunk| {
            let best = chunk.scan.top_k(expr, terms, statistics, limit)?;
            best.into_iter().for_each(|row| top.push(ScoredRow { position: chunk.position(row.position), ..row }));
            Ok(())
        })?;
        Ok(top.into_sorted())
    }

    fn by_time(&self, expr: &Expr, order: TimeOrder, limit: usize, after: Option<RowPosition>) -> Result<Vec<RowPosition>, SegmentError> {
        if is_wordless(expr) {
            return self.segment.by_time(expr, order, limit, after);
        }
        let after = after.map(|after| order.turn(after));
        let mut top: TopKHeap<RowPosition> = TopKHeap::new(limit);
        self.scan(expr, order, |summary, open| {
            let (last, first) = order.turn_bounds((summary.first_ns, summary.last_ns));
            if top.least().is_some_and(|least| first < least.timestamp_ns) {
                return Ok(false);
            }
            if after.is_some_and(|after| last > after.timestamp_ns) {
                return Ok(true);
            }
            let chunk = open()?;
            let found = chunk.scan.by_time(expr, order, CHUNK_ROWS_MAX, None)?;
            let positions = found.into_iter().map(|position| order.turn(chunk.position(position)));
            positions.filter(|position| after.is_none_or(|after| *position < after)).for_each(|position| top.push(position));
            Ok(true)
        })?;
        Ok(top.into_sorted().into_iter().map(|position| order.turn(position)).collect())
    }

    fn patterns(&self, expr: &Expr) -> Result<SourcePatterns<'_>, SegmentError> {
        if is_wordless(expr) {
            return self.segment.patterns(expr);
        }
        let mut by_hash: FxHashMap<PatternHash, PatternCount> = FxHashMap::default();
        self.scan_all(expr, |chunk| {
            for mut pattern in chunk.scan.count_patterns(expr)? {
                pattern.example = chunk.address(pattern.example);
                by_hash.entry(pattern.hash).and_modify(|known| known.join(&pattern)).or_insert(pattern);
            }
            Ok(())
        })?;
        Ok(SourcePatterns::of_scan(by_hash.into_values().collect()))
    }

    fn pattern_of(&self, address: RowAddress) -> Result<Option<PatternHash>, SegmentError> {
        self.segment.pattern_of(address)
    }

    fn histogram(&self, expr: &Expr, buckets: &mut TimeBuckets) -> Result<(), SegmentError> {
        if is_wordless(expr) {
            return self.segment.histogram(expr, buckets);
        }
        self.scan_all(expr, |chunk| chunk.scan.histogram(expr, buckets))
    }

    fn count_groups(&self, expr: &Expr, counts: &mut GroupCounts) -> Result<(), SegmentError> {
        // Fields of bodies are found by their words.
        if is_wordless(expr) && !counts.columns().iter().any(|column| matches!(column, GroupColumn::InBody(_))) {
            return self.segment.count_groups(expr, counts);
        }
        self.scan_all(expr, |chunk| chunk.scan.count_groups(expr, counts))
    }

    fn select(&self, expr: &Expr, selection: &ColumnSelection) -> Result<Option<SelectedRows>, SegmentError> {
        if is_wordless(expr) && !selection.columns.iter().any(|column| matches!(column, GroupColumn::InBody(_))) {
            return self.segment.select(expr, selection);
        }
        selection.collect(|collector| self.scan_all(expr, |chunk| chunk.scan.collect(expr, collector, |scanned| chunk.address(scanned))))
    }

    fn attribute_names(&self) -> Result<Option<BTreeSet<String>>, SegmentError> {
        self.segment.attribute_names()
    }

    fn field_names(&self) -> Result<BTreeSet<String>, SegmentError> {
        self.segment.field_names()
    }

    fn explain(&self, expr: &Expr) -> Result<SourcePlan, SegmentError> {
        if is_wordless(expr) {
            return self.segment.explain(expr);
        }
        let chunks = self.reader.chunks().len();
        let action = format!("scan {chunks} chunks for {expr}: they were indexed by an older analyzer version and are being reindexed");
        Ok(SourcePlan { action, rows: self.row_count(), is_exact: false, parts: Vec::new() })
    }
}
