//! The rows that pass the filter of a vector search, as bitmaps and ranges of chunks.
//!
//! An approximate search takes time ranges from the manifest and its indexes, and leaves conditions on the
//! deployment to their labels, so that the usual filters open no segment.

use crate::executor::execute_on;
use crate::plan::{Bitmaps, ChunkBitmap, Plan, RowFilter};
use crate::query::QueryError;
use crate::view::NamespaceView;
use futures::stream::{self, StreamExt, TryStreamExt};
use rustc_hash::FxHashSet;
use serde::{Deserialize, Serialize};
use siltstone_core::bitmap::Block;
use siltstone_core::{ChunkId, NamespaceId};
use siltstone_format::addresses::AddressRuns;
use siltstone_format::manifest::{DeletedRows, VectorIndexRecord};
use siltstone_query::{Expr, Field, TimeRange};
use siltstone_runtime::read::ReadError;
use siltstone_runtime::usage::leave_worker;
use std::cell::LazyCell;
use std::ops::RangeInclusive;
use std::sync::Arc;

/// The number of chunks whose timestamps are read concurrently. More than this is not a short query.
const CONCURRENT_CHUNKS: usize = 64;

/// Walking more bitmaps and ranges of chunks than this is not a short query.
const SHORT_BITMAPS_MAX: usize = 256;

/// The most rows without an index whose deployments are read from their chunks instead of from segments.
const UNINDEXED_ROWS_MAX: u64 = 8_192;

/// The matches of the namespaces of a view.
#[derive(Clone, Default, Serialize, Deserialize)]
pub(super) struct Selection {
    /// For each namespace of the view.
    pub(super) namespaces: Vec<SelectedRows>,
    /// Ordered by chunk.
    bitmaps: Vec<ChunkBitmap>,
    /// The chunks that a time range covers, which have no bitmap. Ordered by namespace and chunk. A part for
    /// a peer has bitmaps instead.
    #[serde(skip)]
    covered: Vec<CoveredChunks>,
    /// For each namespace of the view. The bitmaps already lack these rows.
    deleted: Arc<[DeletedRows]>,
    /// For each namespace of the view, a condition on the deployment that the bitmaps do not include. A
    /// selection that has one is not sent to peers.
    #[serde(skip)]
    deployments: Vec<Option<Box<Expr>>>,
}

/// A range of chunk ids in which all rows of one namespace match, unless they are deleted.
#[derive(Clone)]
struct CoveredChunks {
    view: usize,
    chunks: RangeInclusive<ChunkId>,
}

/// Which rows of a namespace match.
#[derive(Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub(super) enum SelectedRows {
    /// It lacks the vector field, or the filter rules it out.
    None,
    /// Those of the bitmaps and of the covered chunks.
    Some,
    /// All that are not deleted.
    All,
}

impl Selection {
    /// Evaluates the filter, and the prefixes of the selected index, in the namespaces that have a vector
    /// field.
    pub(super) fn of(views: &[NamespaceView], filter: &RowFilter, field: &str) -> Result<Self, QueryError> {
        Self::evaluate(views, filter, field, false)
    }

    /// Like [`of`](Self::of), but the caller must also apply [`deployments`](Self::deployments).
    pub(super) fn without_deployments(
        views: &[NamespaceView],
        filter: &RowFilter,
        field: &str,
    ) -> Result<Self, QueryError> {
        Self::evaluate(views, filter, field, true)
    }

    fn evaluate(
        views: &[NamespaceView],
        filter: &RowFilter,
        field: &str,
        uses_labels: bool,
    ) -> Result<Self, QueryError> {
        let is_unfiltered = filter.expr == Expr::All && filter.range == TimeRange::ALL;
        let mut deployments = vec![None; views.len()];
        let mut timed = Vec::new();
        let mut filtered = FxHashSet::<NamespaceId>::default();
        let has_field = |view: &NamespaceView| view.vector_dimension(field).is_some();
        let all_have_field = NamespaceView::with_distinct_vector_fields(views).iter().all(has_field);
        let rows_of = |(at, deployment): (usize, &mut Option<Box<Expr>>)| {
            let view = &views[at];
            if !(all_have_field || has_field(view)) {
                return SelectedRows::None;
            }
            if is_unfiltered && !view.has_partial_index() {
                return SelectedRows::All;
            }
            let (expr, range) = filter.for_namespace(view.name()).split_time();
            let is_covered =
                || range == TimeRange::ALL || view.chunk_bounds().all(|(_, bounds)| range.covers(bounds));
            let is_on_labels = uses_labels
                && view.index().is_none()
                && is_on_deployment(&expr)
                && (expr == Expr::All || has_labels(view, field));
            match expr {
                Expr::Nothing => return SelectedRows::None,
                Expr::All if !view.has_partial_index() && is_covered() => return SelectedRows::All,
                Expr::All if is_on_labels => timed.push((at, range)),
                expr if is_on_labels => {
                    *deployment = Some(Box::new(expr));
                    if is_covered() {
                        return SelectedRows::All;
                    }
                    timed.push((at, range));
                }
                _ => _ = filtered.insert(view.id()),
            }
            SelectedRows::Some
        };
        let namespaces: Vec<_> = deployments.iter_mut().enumerate().map(rows_of).collect();
        let deleted = NamespaceView::deleted_rows(views);
        let (covered, mut bitmaps) = select_by_time(views, &timed, field)?;
        if !filtered.is_empty() {
            let plan = Plan { filter: filter.clone(), collector: Bitmaps };
            bitmaps.extend(execute_on(views, plan, &|view, _| filtered.contains(&view.id()))?);
        }
        if !bitmaps.is_sorted_by_key(|bitmap| bitmap.chunk) {
            bitmaps.sort_by_cached_key(|bitmap| bitmap.chunk);
        }
        bitmaps.dedup_by(|later, first| {
            if later.chunk == first.chunk {
                first.words.iter_mut().zip(later.words).for_each(|(word, more)| *word |= more);
            }
            later.chunk == first.chunk
        });
        Ok(Self { namespaces, bitmaps, covered, deleted, deployments })
    }

    /// Returns the test of a namespace's deployments that the bitmaps do not include.
    pub(super) fn deployments(&self, view: usize) -> Option<impl Fn(&str) -> bool> {
        let expr = self.deployments.get(view)?.as_deref()?;
        Some(|deployment: &str| matches_deployment(expr, deployment))
    }

    pub(super) const fn is_short(&self) -> bool {
        self.bitmaps.len() + self.covered.len() <= SHORT_BITMAPS_MAX
    }

    pub(super) fn has_deployments(&self) -> bool {
        self.deployments.iter().any(Option::is_some)
    }

    pub(super) fn deleted(&self, view: usize) -> Option<&DeletedRows> {
        self.deleted.get(view).filter(|deleted| !deleted.is_empty())
    }

    fn bitmap(&self, chunk: ChunkId) -> Option<Block> {
        let at = self.bitmaps.binary_search_by_key(&chunk, |bitmap| bitmap.chunk).ok()?;
        Some(Block(self.bitmaps[at].words))
    }

    fn covered(&self, view: usize) -> &[CoveredChunks] {
        let rest = &self.covered[self.covered.partition_point(|covered| covered.view < view)..];
        &rest[..rest.partition_point(|covered| covered.view == view)]
    }

    /// Returns the matching offsets of a chunk, or `None` if there are none.
    pub(super) fn offsets(&self, view: usize, chunk: ChunkId) -> Option<Block> {
        match self.namespaces[view] {
            SelectedRows::None => None,
            SelectedRows::Some if !contains(self.covered(view), chunk) => self.bitmap(chunk),
            _ => Some(self.deleted.get(view)?.subtract_from(chunk, &Block::FULL)),
        }
    }

    /// Whether an index may have a match.
    pub(super) fn touches(&self, view: usize, index: &VectorIndexRecord) -> bool {
        if self.namespaces[view] != SelectedRows::Some {
            return self.namespaces[view] == SelectedRows::All;
        }
        // Both are ordered by chunk, so most chunks need no search.
        let (covered, mut rest) = (self.covered(view), self.bitmaps.as_slice());
        index.chunks.iter().any(|chunk| {
            if rest.first().is_some_and(|next| next.chunk < chunk) {
                rest = &rest[rest.partition_point(|bitmap| bitmap.chunk < chunk)..];
            }
            rest.first().is_some_and(|next| next.chunk == chunk) || contains(covered, chunk)
        })
    }

    /// Returns an upper bound on the matching vectors of an index.
    pub(super) fn count_in(&self, view: usize, index: &VectorIndexRecord) -> u64 {
        let counts = index
            .chunks
            .iter()
            .filter_map(|chunk| self.offsets(view, chunk))
            .map(|offsets| u64::from(offsets.count()));
        if self.namespaces[view] == SelectedRows::All {
            index.vectors.into()
        } else {
            counts.sum::<u64>().min(index.vectors.into())
        }
    }

    /// Returns one bit for each row of an index, or `None` if all match. `visible` returns one bit for each
    /// row that is not deleted.
    pub(super) fn index_bitmap(
        &self,
        view: usize,
        addresses: &AddressRuns,
        visible: impl FnOnce(&DeletedRows) -> Arc<[u64]>,
    ) -> Option<Vec<u64>> {
        if self.namespaces[view] == SelectedRows::All {
            let deleted = self.deleted(view)?;
            let has_deleted = addresses.runs().any(|(_, first)| deleted.of_chunk(first.chunk()).is_some());
            return has_deleted.then(|| visible(deleted).to_vec());
        }
        let mut words = addresses.bitmap(&|chunk| self.bitmap(chunk));
        let visible = LazyCell::new(|| visible(&self.deleted[view]));
        for covered in self.covered(view) {
            addresses.copy_chunks(&covered.chunks, &visible, &mut words);
        }
        Some(words)
    }

    /// Returns the part for some indexes, each with its namespace. They become the namespaces of the part, in
    /// order.
    pub(super) fn part<'r>(&self, indexes: impl Iterator<Item = (usize, &'r VectorIndexRecord)>) -> Self {
        let mut part = Self::default();
        let mut deleted = Vec::new();
        for (view, index) in indexes {
            part.namespaces.push(self.namespaces[view]);
            deleted.push(self.deleted[view].within(index.chunks.iter()));
            if self.namespaces[view] == SelectedRows::Some {
                let bitmap = |chunk| Some(ChunkBitmap { chunk, words: self.offsets(view, chunk)?.0 });
                part.bitmaps.extend(index.chunks.iter().filter_map(bitmap));
            }
        }
        part.bitmaps.sort_by_cached_key(|bitmap| bitmap.chunk);
        Self { deleted: deleted.into(), ..part }
    }
}

fn contains(covered: &[CoveredChunks], chunk: ChunkId) -> bool {
    let next = covered.get(covered.partition_point(|covered| *covered.chunks.end() < chunk));
    next.is_some_and(|covered| *covered.chunks.start() <= chunk)
}

/// Whether an expression depends on nothing but the deployment.
pub(super) fn is_on_deployment(expr: &Expr) -> bool {
    match expr {
        Expr::All | Expr::Field(Field::Deployment, _) => true,
        Expr::And(_) | Expr::Or(_) | Expr::Not(_) => expr.parts().iter().all(is_on_deployment),
        _ => false,
    }
}

/// Evaluates an expression for which [`is_on_deployment`] holds. An empty deployment counts as absent.
fn matches_deployment(expr: &Expr, deployment: &str) -> bool {
    let matches = |part| matches_deployment(part, deployment);
    match expr {
        Expr::Field(_, predicate) => !deployment.is_empty() && predicate.matches_text(deployment),
        Expr::Or(parts) => parts.iter().any(matches),
        Expr::Not(part) => !matches(part),
        _ => expr.parts().iter().all(matches),
    }
}

/// Whether nearly all rows are in indexes that are open and have labels. A bitmap avoids opening those
/// without a match.
fn has_labels(view: &NamespaceView, field: &str) -> bool {
    let labelled = |record: &VectorIndexRecord| {
        view.context
            .vector_indexes()
            .get(view.id(), record)?
            .index
            .labels()
            .map(|_| u64::from(record.vectors))
    };
    let rows: Option<u64> = view.vector_index_records(field).map(labelled).sum();
    rows.is_some_and(|rows| view.manifest().totals.rows <= rows + UNINDEXED_ROWS_MAX)
}

/// Returns the chunks that the time range of their namespace covers, and the matches of the other chunks.
/// Rows without a vector in the field may be missing. A chunk at an end of the range is read unless an open
/// index has its times.
fn select_by_time(
    views: &[NamespaceView],
    ranges: &[(usize, TimeRange)],
    field: &str,
) -> Result<(Vec<CoveredChunks>, Vec<ChunkBitmap>), ReadError> {
    let bitmap = |view: &NamespaceView, chunk, offsets: &Block| ChunkBitmap {
        chunk,
        words: view.manifest().deleted.subtract_from(chunk, offsets).0,
    };
    let (mut covered, mut bitmaps, mut partial) = (Vec::new(), Vec::new(), Vec::new());
    for &(at, range) in ranges {
        let view = &views[at];
        let opened = |record| view.context.vector_indexes().get(view.id(), record);
        let indexes = LazyCell::new(|| Vec::from_iter(view.vector_index_records(field).filter_map(opened)));
        let closed = range.start_ns..=range.end_ns.saturating_sub((!range.contains(range.end_ns)).into());
        let mut chunks = Vec::from_iter(view.chunk_bounds());
        chunks.sort_by_key(|(chunk, _)| *chunk);
        for run in chunks.chunk_by(|(_, left), (_, right)| range.covers(*left) && range.covers(*right)) {
            let (chunk, bounds) = run[0];
            if !range.overlaps(bounds) {
                continue;
            }
            if range.covers(bounds) {
                covered.push(CoveredChunks { view: at, chunks: chunk..=run[run.len() - 1].0 });
            } else if view.is_live(chunk) {
                bitmaps.push(bitmap(view, chunk, &view.live_offsets_within(chunk, range)?));
            } else if let Some(offsets) =
                indexes.iter().find_map(|index| index.offsets_within(chunk, &closed))
            {
                bitmaps.push(bitmap(view, chunk, &offsets));
            } else {
                partial.push((view, range, chunk));
            }
        }
    }
    if let Some((first, ..)) = partial.first() {
        let reads = partial.iter().map(|&(view, range, chunk)| async move {
            Ok(bitmap(view, chunk, &view.sealed_offsets_within(chunk, range).await?))
        });
        let read =
            || first.context.wait(stream::iter(reads).buffered(CONCURRENT_CHUNKS).try_collect::<Vec<_>>());
        bitmaps.extend(if partial.len() > CONCURRENT_CHUNKS { leave_worker(read) } else { read() }?);
    }
    bitmaps.retain(|bitmap| !Block(bitmap.words).is_empty());
    Ok((covered, bitmaps))
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::collection::btree_set;
    use proptest::prelude::*;
    use siltstone_core::RowAddress;

    proptest! {
        #[test]
        fn an_index_bitmap_has_the_rows_whose_address_matches(
            gaps in btree_set(0..6_000_u64, 0..40),
            matches in btree_set(0..4_096_u64, 0..2_000),
        ) {
            let addresses: Vec<_> =
                (0..6_000).filter(|address| !gaps.contains(address)).map(RowAddress::from_u64).collect();
            let offsets = |chunk| {
                matches
                    .iter()
                    .filter(|address| *address / 2_048 == chunk)
                    .map(|address| (address % 2_048) as u16)
                    .collect::<Block>()
            };
            let bitmaps =
                [0, 1].map(|chunk| ChunkBitmap { chunk: ChunkId(chunk), words: offsets(chunk).0 }).into();
            let selection =
                Selection { namespaces: vec![SelectedRows::Some], bitmaps, ..Selection::default() };
            let runs = AddressRuns::new(&addresses);
            let words = selection.index_bitmap(0, &runs, |_| unreachable!()).unwrap();
            for chunk in 0..4 {
                let indexed = matches.difference(&gaps).filter(|address| *address / 2_048 == chunk);
                let expected = (chunk < 3).then(|| indexed.map(|address| (address % 2_048) as u16).collect());
                prop_assert_eq!(runs.offsets(ChunkId(chunk), &|word| Some(words[word])), expected);
            }
            for (row, address) in addresses.iter().enumerate() {
                prop_assert_eq!(words[row / 64] >> (row % 64) & 1 == 1, matches.contains(&address.as_u64()));
            }
        }

        #[test]
        fn covered_chunks_select_their_visible_rows_in_one_namespace(
            rows in btree_set(0..8 * 2_048_u64, 0..1_500),
            deleted in btree_set(0..8 * 2_048_u64, 0..1_500),
            ends in btree_set(0..10_u64, 4),
        ) {
            let ends = Vec::from_iter(ends.into_iter().map(ChunkId));
            let ranges = [ends[0]..=ends[0], ends[1]..=ends[2]];
            let covered = [(0, ends[3]..=ends[3]), (1, ranges[0].clone()), (1, ranges[1].clone())];
            let deleted: DeletedRows = deleted.into_iter().map(RowAddress::from_u64).collect();
            let selection = Selection {
                namespaces: vec![SelectedRows::Some; 2],
                covered: covered.map(|(view, chunks)| CoveredChunks { view, chunks }).into(),
                deleted: [DeletedRows::default(), deleted.clone()].into(),
                ..Selection::default()
            };
            let addresses = Vec::from_iter(rows.into_iter().map(RowAddress::from_u64));
            let runs = AddressRuns::new(&addresses);
            let visible = |deleted: &DeletedRows| -> Arc<[u64]> {
                runs.bitmap(&|chunk| Some(deleted.subtract_from(chunk, &Block::FULL))).into()
            };
            let words = selection.index_bitmap(1, &runs, visible).unwrap();
            prop_assert_eq!(&words, &runs.bitmap(&|chunk| selection.offsets(1, chunk)));
            for (row, address) in addresses.into_iter().enumerate() {
                let is_covered = ranges.iter().any(|range| range.contains(&address.chunk()));
                let is_selected = words[row / 64] >> (row % 64) & 1 == 1;
                prop_assert_eq!(is_selected, is_covered && !deleted.contains(address));
            }
        }
    }
}
