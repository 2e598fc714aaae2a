//! Evaluates queries on live rows by scanning them.

use super::batch::RowsBatch;
use super::{
    BatchVisitor, Leaf, LeafPatterns, LeafPlan, Ranking, RowPosition, ScanRequest, ScannedPatterns,
    ScoredRow, ScoringTerms, TextStatistics,
};
use crate::column::first_rows;
use crate::error::SegmentError;
use crate::rank::{Bm25, TopKHeap};
use crate::scan::{NAMES_MAX, RowText, add_field_names, count_bodies, count_tokens, scan_among};
use siltstone_core::bitmap::Block;
use siltstone_core::bytes::prefetch;
use siltstone_core::pattern::PatternHash;
use siltstone_core::{CHUNK_ROWS_MAX, ChunkId, NamespaceId, RowAddress};
use siltstone_format::Rows;
use siltstone_format::manifest::DeletedRows;
use siltstone_query::Expr;
use std::collections::BTreeSet;
use std::sync::Arc;

/// Rows of one chunk at consecutive offsets.
#[derive(Clone, Debug)]
pub struct ScanSlice {
    /// The chunk.
    pub chunk: ChunkId,
    /// The offset of the first row.
    pub first_offset: u16,
    /// The rows.
    pub rows: Arc<Rows>,
}

impl ScanSlice {
    fn position(&self, row: u16) -> RowPosition {
        let address = RowAddress::new(self.chunk, usize::from(self.first_offset) + usize::from(row));
        RowPosition { timestamp_ns: self.rows.timestamps_ns[usize::from(row)], address }
    }
}

/// A leaf that scans the live rows of one namespace.
pub struct ScanLeaf {
    namespace: NamespaceId,
    slices: Vec<ScanSlice>,
    deleted: DeletedRows,
}

impl ScanLeaf {
    /// Creates a leaf from live slices in any order. Passing a slice of another namespace is a bug (NS-1).
    ///
    /// # Panics
    /// If a slice belongs to another namespace or extends past the end of its chunk.
    #[must_use]
    pub fn new(namespace: NamespaceId, mut slices: Vec<ScanSlice>) -> Self {
        // Slices are small, so most of a scan's time would go to waiting for one cache miss after another.
        slices.iter().for_each(|slice| prefetch(std::slice::from_ref(&*slice.rows)));
        for slice in &slices {
            prefetch(&slice.rows.timestamps_ns);
            prefetch(&slice.rows.attributes);
            prefetch(&slice.rows.container.values);
            assert_eq!(
                slice.rows.namespace, namespace,
                "NS-1: a slice of chunk {} belongs to another namespace",
                slice.chunk
            );
            assert!(
                usize::from(slice.first_offset) + slice.rows.len() <= CHUNK_ROWS_MAX,
                "RA-1: a slice extends past its chunk"
            );
        }
        slices.sort_by_key(|slice| (slice.chunk, slice.first_offset));
        Self { namespace, slices, deleted: DeletedRows::default() }
    }

    /// Returns a leaf without these rows.
    #[must_use]
    pub fn excluding(self, deleted: DeletedRows) -> Self {
        Self { deleted, ..self }
    }

    /// Returns the indexes of a slice's rows that are not deleted.
    fn visible(&self, slice: &ScanSlice) -> Block {
        let Some(deleted) = self.deleted.of_chunk(slice.chunk) else { return first_rows(slice.rows.len()) };
        (0..slice.rows.len() as u16).filter(|row| !deleted.contains(slice.first_offset + row)).collect()
    }

    /// Calls `each` with every slice and its matching rows.
    fn for_each_match<F>(&self, expr: &Expr, mut each: F) -> Result<(), SegmentError>
    where
        F: FnMut(&ScanSlice, &Block),
    {
        for slice in &self.slices {
            let found = scan_among(&slice.rows, expr, &self.visible(slice))?;
            if !found.is_empty() {
                each(slice, &found);
            }
        }
        Ok(())
    }
}

impl Leaf for ScanLeaf {
    fn namespace(&self) -> NamespaceId {
        self.namespace
    }

    fn row_count(&self) -> u64 {
        self.slices.iter().map(|slice| u64::from(self.visible(slice).count())).sum()
    }

    fn time_bounds_ns(&self) -> Option<(i64, i64)> {
        self.slices
            .iter()
            .filter_map(|slice| slice.rows.time_range_ns())
            .reduce(|all, one| (all.0.min(one.0), all.1.max(one.1)))
    }

    fn scan(&self, request: &ScanRequest<'_>, visit: &mut BatchVisitor<'_>) -> Result<(), SegmentError> {
        let slices = self.slices[request.part.of(self.slices.len())].iter();
        let mut slices: Vec<_> =
            slices.filter_map(|slice| Some((slice.rows.time_range_ns()?, slice))).collect();
        let range = request.expr.time_bounds();
        slices.retain(|(bounds_ns, _)| range.overlaps(*bounds_ns));
        if let Some(order) = request.order {
            slices.sort_by_key(|(bounds_ns, _)| std::cmp::Reverse(order.turn_bounds(*bounds_ns).1));
        }
        for (bounds_ns, slice @ ScanSlice { chunk, first_offset, rows }) in slices {
            let (matches, offset_of) =
                (scan_among(rows, request.expr, &self.visible(slice))?, |row: u16| first_offset + row);
            if !matches.is_empty()
                && !visit(&RowsBatch { chunk: *chunk, rows, matches, bounds_ns, offset_of: &offset_of })?
            {
                break;
            }
        }
        Ok(())
    }

    fn count(&self, expr: &Expr) -> Result<u64, SegmentError> {
        let mut count = 0;
        self.for_each_match(expr, |_, found| count += u64::from(found.count()))?;
        Ok(count)
    }

    fn statistics(&self, terms: &ScoringTerms) -> Result<TextStatistics, SegmentError> {
        let mut statistics = TextStatistics {
            rows: self.row_count(),
            tokens: 0,
            row_frequencies: vec![0; terms.terms().len()],
        };
        for slice in &self.slices {
            let visible = self.visible(slice);
            statistics.tokens += count_tokens(&slice.rows, &visible);
            for (frequency, term) in statistics.row_frequencies.iter_mut().zip(terms.terms()) {
                *frequency += count_bodies(&slice.rows, term, &visible);
            }
        }
        Ok(statistics)
    }

    fn top_k(&self, expr: &Expr, ranking: &Ranking<'_>) -> Result<Vec<ScoredRow>, SegmentError> {
        let (terms, scorer) = (ranking.terms, Bm25::new(ranking.terms, ranking.statistics));
        let mut top = TopKHeap::above(ranking.limit, ranking.threshold);
        let mut text = RowText::default();
        self.for_each_match(expr, |slice, found| {
            text.count(&slice.rows, found, terms.terms(), |row, counts, length| {
                top.push(ScoredRow { score: scorer.score(counts, length), position: slice.position(row) });
            });
        })?;
        Ok(top.into_sorted())
    }

    fn patterns(&self, expr: &Expr) -> Result<LeafPatterns<'_>, SegmentError> {
        let mut patterns = ScannedPatterns::default();
        self.for_each_match(expr, |slice, found| {
            patterns.add(&slice.rows, found, |row| slice.position(row).address)
        })?;
        Ok(patterns.finish())
    }

    fn pattern_of(&self, address: RowAddress) -> Result<Option<PatternHash>, SegmentError> {
        if self.deleted.contains(address) {
            return Ok(None);
        }
        let of_chunk = self.slices.partition_point(|slice| slice.chunk < address.chunk());
        let slices = self.slices[of_chunk..].iter().take_while(|slice| slice.chunk == address.chunk());
        let within = |slice: &ScanSlice| {
            address
                .offset()
                .checked_sub(usize::from(slice.first_offset))
                .filter(|row| *row < slice.rows.len())
        };
        let hash_in =
            |slice: &ScanSlice| Some(slice.rows.masked_hash(slice.rows.pattern_ids[within(slice)?] as usize));
        Ok(slices.filter_map(hash_in).next())
    }

    fn rows_with_values(
        &self,
        attribute: &str,
        values: &[String],
    ) -> Result<Vec<super::ValueRow>, SegmentError> {
        Ok(super::values::in_slices(&self.slices, attribute, values))
    }

    fn attribute_names(&self) -> Result<Option<BTreeSet<String>>, SegmentError> {
        let mut names = BTreeSet::new();
        for column in self.slices.iter().flat_map(|slice| &slice.rows.attributes) {
            if !names.contains(&column.name) {
                names.insert(column.name.clone());
            }
        }
        Ok(Some(names).filter(|names| names.len() < NAMES_MAX))
    }

    fn field_names(&self) -> Result<BTreeSet<String>, SegmentError> {
        let mut names = BTreeSet::new();
        for slice in self.slices.iter().rev() {
            if names.len() < NAMES_MAX {
                add_field_names(&slice.rows, &mut names);
            }
        }
        Ok(names)
    }

    fn explain(&self, expr: &Expr) -> Result<LeafPlan, SegmentError> {
        let action = format!("scan {} live slices for {expr}", self.slices.len());
        Ok(LeafPlan { action, rows: self.row_count(), is_exact: false, parts: Vec::new() })
    }
}
