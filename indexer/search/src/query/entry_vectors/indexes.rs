//! The indexes of one search: opening them, and scoring their candidates from the full vectors in the packs.

use super::neighbours::{Neighbour, NeighbourCollector};
use super::request::ResolvedVectorQuery;
use super::selection::{SelectedRows, Selection};
use crate::view::{FieldIndex, FieldIndexes, NamespaceView, ViewContext};
use futures::stream::{self, StreamExt, TryStreamExt};
use siltstone_core::{RowAddress, VectorIndexId};
use siltstone_query::TimeRange;
use siltstone_runtime::read::{OpenedIndex, ReadError};
use siltstone_runtime::usage::StageTimer;
use siltstone_vector::clustered::IndexSummary;
use std::sync::Arc;

/// The numbers of indexes and of vectors that are read concurrently.
const CONCURRENT_INDEXES: usize = 64;
const CONCURRENT_VECTORS: usize = 256;

/// The number of pack footers that a search reads ahead while it opens indexes.
const PACKS_AHEAD_MAX: usize = 512;

/// Deleted rows are tested only for candidates while they are at most 1/N of their namespace.
const DELETED_SHARE: u64 = 8;

/// What every step of a search needs.
#[derive(Clone, Copy)]
pub(super) struct SearchScope<'a> {
    pub(super) views: &'a [NamespaceView],
    pub(super) context: &'a ViewContext,
    pub(super) resolved: &'a ResolvedVectorQuery,
    pub(super) selection: &'a Selection,
    pub(super) limit: usize,
}

/// An opened index with the rows that pass the filter.
pub(super) struct FilteredIndex<'i> {
    pub(super) view: usize,
    pub(super) shared: &'i FieldIndex,
    pub(super) opened: &'i Arc<OpenedIndex>,
    pub(super) summary: &'i IndexSummary,
    /// One bit for each row, or `None` for all rows, including deleted ones.
    pub(super) filter: Option<Vec<u64>>,
    /// For each label, whether it passes the filter.
    pub(super) labels: Option<Vec<bool>>,
    /// Whether its rows must also be tested against the selection's time range.
    pub(super) is_timed: bool,
}

/// What the steps of a search have found so far.
pub(super) struct SearchProgress {
    pub(super) rows: NeighbourCollector,
    /// The indexes whose rows need no scan.
    pub(super) searched: Vec<VectorIndexId>,
    pub(super) degraded: Vec<String>,
}

impl SearchScope<'_> {
    pub(super) fn begin(&self) -> SearchProgress {
        SearchProgress {
            rows: NeighbourCollector::new(self.resolved, self.limit),
            searched: Vec::new(),
            degraded: Vec::new(),
        }
    }

    /// Returns the indexes that may have a match.
    pub(super) fn matching<'i>(&self, all: &'i FieldIndexes) -> Vec<&'i FieldIndex> {
        let mut matching = Vec::with_capacity(all.indexes.len());
        matching.extend(
            all.indexes.iter().filter(|index| self.selection.touches(&self.views[index.view], index)),
        );
        matching
    }

    /// Opens indexes. A damaged one is left out, with a message.
    pub(super) fn open<'i>(
        &self,
        indexes: &[&'i FieldIndex],
        degraded: &mut Vec<String>,
    ) -> Result<Vec<FilteredIndex<'i>>, ReadError> {
        let (cache, timer) = (self.context.vector_indexes(), StageTimer::start("vector indexes"));
        let mut missing = Vec::new();
        for index in indexes.iter().filter(|index| index.opened.get().is_none()) {
            match cache.get(self.views[index.view].id(), &index.record) {
                Some(opened) => index.set_opened(opened),
                None => missing.push(index),
            }
        }
        if !missing.is_empty() {
            for same_view in missing.chunk_by(|left, right| left.view == right.view).take(PACKS_AHEAD_MAX) {
                self.views[same_view[0].view]
                    .prefetch_pack_footers((PACKS_AHEAD_MAX * same_view.len()).div_ceil(missing.len()));
            }
            let reads = missing
                .iter()
                .map(|index| cache.open(&self.context.manifest, self.views[index.view].id(), &index.record));
            let read: Vec<_> = self
                .context
                .wait(async { Ok(stream::iter(reads).buffered(CONCURRENT_INDEXES).collect().await) })?;
            for (index, read) in missing.into_iter().zip(read) {
                match read {
                    Ok(opened) => index.set_opened(opened),
                    Err(error) => degraded.push(cache.give_up(&index.record, error)?),
                }
            }
        }
        let mut filtered = Vec::with_capacity(indexes.len());
        for index in indexes {
            filtered.extend(self.filtered(index)?);
        }
        timer.finish(0);
        Ok(filtered)
    }

    fn filtered<'i>(&self, index: &'i FieldIndex) -> Result<Option<FilteredIndex<'i>>, ReadError> {
        let Some((opened, summary)) = index.opened.get() else { return Ok(None) };
        let Self { selection, views, .. } = *self;
        let FieldIndex { view, namespace_rows, .. } = *index;
        let deleted = selection.deleted(view).map_or(0, |deleted| deleted.rows());
        let has_bitmaps = selection.namespaces[view] != SelectedRows::All;
        let is_timed = !has_bitmaps
            && selection.range != TimeRange::ALL
            && !selection.range.covers(views[view].index_bounds(index));
        let needs_bitmap =
            has_bitmaps || deleted * DELETED_SHARE > namespace_rows || is_timed && summary.times().is_none();
        let filter = if needs_bitmap { selection.index_bitmap(views, index, opened)? } else { None };
        let labels = selection
            .deployments(view)
            .and_then(|test| Some(opened.index.labels()?.names().iter().map(|name| test(name)).collect()));
        let is_timed = is_timed && !needs_bitmap;
        Ok(Some(FilteredIndex { view, shared: index, filter, labels, is_timed, opened, summary }))
    }

    /// Returns one bit for each row of an index that passes the whole filter and is not deleted, or `None` if
    /// all do.
    pub(super) fn exact_bitmap(&self, index: &FilteredIndex<'_>) -> Result<Option<Vec<u64>>, ReadError> {
        let FilteredIndex { shared, opened, labels, .. } = index;
        let words = self.selection.index_bitmap(self.views, shared, opened)?;
        let Some((selected, labels)) = labels.as_ref().zip(opened.index.labels()) else {
            return Ok(words);
        };
        let mut exact = vec![0; (opened.record.vectors as usize).div_ceil(64)];
        for row in (0..opened.record.vectors).filter(|row| labels.is_selected(selected, *row)) {
            exact[row as usize / 64] |= 1 << (row % 64);
        }
        exact.iter_mut().zip(words.into_iter().flatten()).for_each(|(word, other)| *word &= other);
        Ok(Some(exact))
    }

    /// Computes the distances of rows of indexes.
    pub(super) fn score<'i>(
        &self,
        rows: impl Iterator<Item = (&'i FilteredIndex<'i>, u32)>,
    ) -> Result<Vec<Neighbour>, ReadError> {
        // A separate loop, so that its cache misses overlap.
        let rows: Vec<_> = rows.map(|(index, row)| (index, index.opened.addresses.get(row))).collect();
        let located = rows
            .iter()
            .map(|(index, address)| Ok((index.view, address.ok_or_else(|| index.opened.mismatch())?)));
        self.score_addresses(&located.collect::<Result<Vec<_>, ReadError>>()?, &|at| {
            rows[at].0.opened.mismatch()
        })
    }

    /// Computes the distances of sealed rows, each with the position of its namespace. `lacks_vector` returns
    /// the error for the row at a position.
    pub(super) fn score_addresses(
        &self,
        rows: &[(usize, RowAddress)],
        lacks_vector: &dyn Fn(usize) -> ReadError,
    ) -> Result<Vec<Neighbour>, ReadError> {
        let target = &self.resolved.target;
        let timer = StageTimer::start("vector scores");
        let mut scored = Vec::with_capacity(rows.len());
        let mut waiting = Vec::new();
        let mut vector = Vec::new();
        for (at, &(view, address)) in rows.iter().enumerate() {
            match self.views[view].try_indexed_vector(address, &self.resolved.field, &mut vector) {
                Some(()) if vector.len() == target.values().len() => {
                    scored.push(Neighbour { distance: target.distance(&vector), view, address });
                }
                _ => waiting.push(at),
            }
        }
        let score = |at: usize| async move {
            let (view, address) = rows[at];
            let vector = self.views[view].indexed_vector(address, &self.resolved.field).await?;
            let vector = vector
                .filter(|vector| vector.len() == target.values().len())
                .ok_or_else(|| lacks_vector(at))?;
            Ok(Neighbour { distance: target.distance(&vector), view, address })
        };
        if !waiting.is_empty() {
            let reads = stream::iter(waiting).map(score).buffer_unordered(CONCURRENT_VECTORS);
            scored.extend(self.context.wait(reads.try_collect::<Vec<_>>())?);
        }
        timer.finish(scored.len() as u64);
        Ok(scored)
    }

    /// Removes the index that an error shows to be damaged, and adds a message. Other errors are passed
    /// through.
    pub(super) fn give_up(
        &self,
        indexes: &mut Vec<FilteredIndex<'_>>,
        error: ReadError,
        degraded: &mut Vec<String>,
    ) -> Result<(), ReadError> {
        let (ReadError::VectorIndex { index: id, .. } | ReadError::OtherIndex { index: id, .. }) = error
        else {
            return Err(error);
        };
        let Some(at) = indexes.iter().position(|index| index.opened.record.id == id) else {
            return Err(error);
        };
        degraded.push(self.context.vector_indexes().give_up(&indexes.remove(at).opened.record, error)?);
        Ok(())
    }
}
