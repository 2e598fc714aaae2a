//! The rows that pass the filter of a vector search, as bitmaps or as a time range.
//!
//! A time range stays a range, and an approximate search leaves conditions on the deployment to the labels of
//! its indexes. The usual filters therefore open no segment, and cost nothing for the rows that a search
//! does not reach.

use crate::executor::execute_on;
use crate::plan::{Bitmaps, ChunkBitmap, Plan, RowFilter};
use crate::query::QueryError;
use crate::view::{FieldIndex, NamespaceView};
use futures::stream::{self, StreamExt, TryStreamExt};
use rustc_hash::{FxHashMap, FxHashSet};
use serde::{Deserialize, Serialize};
use siltstone_core::bitmap::Block;
use siltstone_core::{ChunkId, NamespaceId};
use siltstone_format::manifest::{DeletedRows, VectorIndexRecord};
use siltstone_query::{Expr, Field, TimeRange};
use siltstone_runtime::read::{OpenedIndex, ReadError};
use siltstone_segment::intersection;
use std::borrow::Cow;
use std::ops::RangeInclusive;
use std::sync::Arc;

/// The number of chunks whose timestamps are read concurrently.
const CONCURRENT_CHUNKS: usize = 64;

/// Walking more bitmaps than this is not a short query.
const SHORT_BITMAPS_MAX: usize = 256;

/// The most rows without an index whose deployments are read from their chunks instead of from segments.
const UNINDEXED_ROWS_MAX: u64 = 8_192;

/// The matches of the namespaces of a view.
#[derive(Clone, Serialize, Deserialize)]
pub(super) struct Selection {
    /// For each namespace of the view.
    pub(super) namespaces: Vec<SelectedRows>,
    /// Ordered by chunk.
    bitmaps: Vec<ChunkBitmap>,
    /// All matches are within it, and the bitmaps have no other rows.
    pub(super) range: TimeRange,
    /// For each namespace of the view. The bitmaps already lack these rows.
    deleted: Arc<[DeletedRows]>,
    /// For each namespace of the view, a condition on the deployment that the bitmaps do not include. A
    /// selection that has one is not sent to peers.
    #[serde(skip)]
    deployments: Vec<Option<Box<Expr>>>,
}

/// Which rows of a namespace match.
#[derive(Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub(super) enum SelectedRows {
    /// It lacks the vector field, or the filter rules it out.
    None,
    /// Those of the bitmaps.
    Some,
    /// All within the time range that are not deleted.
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
        let (expr, range) = filter.expr.split_time();
        let range = range.intersect(&filter.range);
        let has_times = range.contains(range.start_ns);
        let is_same_everywhere = is_on_deployment(&expr);
        let mut deployments = vec![None; views.len()];
        let mut filtered = FxHashSet::<NamespaceId>::default();
        let has_field = |view: &NamespaceView| view.vector_dimension(field).is_some();
        let all_have_field = NamespaceView::with_distinct_vector_fields(views).iter().all(has_field);
        let rows_of = |(view, deployment): (&NamespaceView, &mut Option<Box<Expr>>)| {
            if !(has_times && (all_have_field || has_field(view))) {
                return SelectedRows::None;
            }
            let expr = if is_same_everywhere {
                Cow::Borrowed(&expr)
            } else {
                Cow::Owned(expr.fold_namespace(view.name()))
            };
            match *expr {
                Expr::Nothing => SelectedRows::None,
                Expr::All if !view.has_partial_index() => SelectedRows::All,
                _ if uses_labels
                    && view.index().is_none()
                    && is_on_deployment(&expr)
                    && has_labels(view, field) =>
                {
                    *deployment = Some(Box::new(expr.into_owned()));
                    SelectedRows::All
                }
                _ => {
                    filtered.insert(view.id());
                    SelectedRows::Some
                }
            }
        };
        let namespaces: Vec<_> = views.iter().zip(&mut deployments).map(rows_of).collect();
        let deleted = NamespaceView::deleted_rows(views);
        let mut bitmaps = Vec::new();
        if !filtered.is_empty() {
            let plan = Plan { filter: filter.clone(), collector: Bitmaps };
            bitmaps = execute_on(views, plan, &|view, _| filtered.contains(&view.id()))?;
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
        Ok(Self { namespaces, bitmaps, range, deleted, deployments })
    }

    /// Returns the test of a namespace's deployments that the bitmaps do not include.
    pub(super) fn deployments(&self, view: usize) -> Option<impl Fn(&str) -> bool> {
        let expr = self.deployments.get(view)?.as_deref()?;
        Some(|deployment: &str| matches_deployment(expr, deployment))
    }

    pub(super) const fn is_short(&self) -> bool {
        self.bitmaps.len() <= SHORT_BITMAPS_MAX
    }

    pub(super) const fn has_bitmaps(&self) -> bool {
        !self.bitmaps.is_empty()
    }

    /// Returns the time range with its last time.
    pub(super) const fn times(&self) -> RangeInclusive<i64> {
        let TimeRange { start_ns, end_ns } = self.range;
        start_ns..=if self.range.contains(end_ns) { end_ns } else { end_ns.saturating_sub(1) }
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

    /// Returns the bitmaps of an index's chunks.
    pub(super) fn bitmaps_of(&self, index: &VectorIndexRecord) -> impl Iterator<Item = &ChunkBitmap> {
        // Both are ordered by chunk, so most chunks need no search.
        let mut rest = self.bitmaps.as_slice();
        index.chunks.iter().filter_map(move |chunk| {
            if rest.first()?.chunk < chunk {
                rest = &rest[rest.partition_point(|bitmap| bitmap.chunk < chunk)..];
            }
            rest.first().filter(|next| next.chunk == chunk)
        })
    }

    /// Returns the offsets of a chunk that match if they are within the time range, or `None` if there are
    /// none.
    pub(super) fn offsets(&self, view: usize, chunk: ChunkId) -> Option<Block> {
        match self.namespaces[view] {
            SelectedRows::None => None,
            SelectedRows::Some => self.bitmap(chunk),
            SelectedRows::All => Some(self.deleted.get(view)?.subtract_from(chunk, &Block::FULL)),
        }
    }

    /// Returns the matching offsets of a chunk of the namespace at a position. Blocks if an end of the time
    /// range is within the chunk, and its timestamps are not in memory.
    pub(super) fn offsets_in_range(
        &self,
        view: &NamespaceView,
        at: usize,
        chunk: ChunkId,
    ) -> Result<Option<Block>, ReadError> {
        let Some(offsets) = self.offsets(at, chunk) else { return Ok(None) };
        if self.namespaces[at] == SelectedRows::Some || self.range == TimeRange::ALL {
            return Ok(Some(offsets));
        }
        Ok(Some(intersection(&offsets, &view.offsets_within(chunk, self.range)?)))
    }

    /// Whether an index of a namespace may have a match.
    pub(super) fn touches(&self, view: &NamespaceView, index: &FieldIndex) -> bool {
        match self.namespaces[index.view] {
            SelectedRows::None => false,
            SelectedRows::Some => self.bitmaps_of(&index.record).next().is_some(),
            SelectedRows::All => {
                self.range == TimeRange::ALL || self.range.overlaps(view.index_bounds(index))
            }
        }
    }

    /// Returns one bit for each row of an index, or `None` if all match. Blocks like
    /// [`offsets_in_range`](Self::offsets_in_range).
    pub(super) fn index_bitmap(
        &self,
        views: &[NamespaceView],
        index: &FieldIndex,
        opened: &OpenedIndex,
    ) -> Result<Option<Vec<u64>>, ReadError> {
        let view = &views[index.view];
        if self.namespaces[index.view] != SelectedRows::All {
            return Ok(Some(opened.addresses.bitmap(&|chunk| self.bitmap(chunk))));
        }
        if self.range == TimeRange::ALL || self.range.covers(view.index_bounds(index)) {
            let has_rows =
                |rows: &&DeletedRows| index.record.chunks.iter().any(|chunk| rows.of_chunk(chunk).is_some());
            return Ok(self
                .deleted(index.view)
                .filter(has_rows)
                .map(|rows| opened.visible_rows(rows).to_vec()));
        }
        let reads = stream::iter(index.record.chunks.iter())
            .map(|chunk| async move { Ok((chunk, view.sealed_offsets_within(chunk, self.range).await?)) });
        let within: FxHashMap<_, _> = view.context.wait(reads.buffered(CONCURRENT_CHUNKS).try_collect())?;
        let offsets_of = |chunk| Some(intersection(within.get(&chunk)?, &self.offsets(index.view, chunk)?));
        Ok(Some(opened.addresses.bitmap(&offsets_of)))
    }

    /// Returns the part for some indexes, each with its namespace. They become the namespaces of the part, in
    /// order.
    pub(super) fn part<'r>(&self, indexes: impl Iterator<Item = (usize, &'r VectorIndexRecord)>) -> Self {
        let mut namespaces = Vec::new();
        let mut deleted = Vec::new();
        let mut bitmaps = Vec::new();
        for (view, index) in indexes {
            namespaces.push(self.namespaces[view]);
            deleted.push(self.deleted[view].within(index.chunks.iter()));
            bitmaps.extend(self.bitmaps_of(index).cloned());
        }
        bitmaps.sort_by_cached_key(|bitmap| bitmap.chunk);
        Self { namespaces, bitmaps, range: self.range, deleted: deleted.into(), deployments: Vec::new() }
    }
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
