//! Access to the entry vectors of a namespace, whether live or sealed.

use super::{FieldIndex, FieldIndexes, LiveChunk, NamespaceView, ResolvedNamespaces, ViewContext};
use rustc_hash::FxHashSet;
use siltstone_core::bitmap::Block;
use siltstone_core::{CHUNK_ROWS_MAX, ChunkId, EntryVector, RowAddress};
use siltstone_format::VectorColumn;
use siltstone_format::manifest::{ChunkRecord, DeletedRows, VectorIndexRecord, VectorLayout, VectorMetric};
use siltstone_query::{Expr, TimeRange};
use siltstone_runtime::read::{GraphSlot, LiveCodes, OpenedIndex, ReadError, field_vectors};
use siltstone_vector::{IndexLayout, Metric};
use std::sync::{Arc, OnceLock, Weak};

impl FieldIndexes {
    /// Returns the indexes of a field.
    pub(crate) fn of(views: &[NamespaceView], field: &str) -> Arc<Self> {
        let shared = NamespaceView::resolved(views).and_then(|resolved| resolved.vector_indexes.as_ref());
        if let Some(list) = shared.and_then(|shared| shared.get(field)) {
            return list;
        }
        let mut list = Self { field: field.to_owned(), ..Self::default() };
        for (at, view) in views.iter().enumerate() {
            let mut unindexed = view.manifest().totals.rows;
            for record in view.manifest().clustered_indexes(field) {
                unindexed = unindexed.saturating_sub(record.vectors.into());
                list.indexes.push(FieldIndex::new(at, view.manifest(), record));
            }
            for (&id, record) in view.manifest().chunks.iter() {
                let ChunkRecord { rows, next_offset, .. } = **record;
                let bounds_ns = (record.timestamp_min_ns, record.timestamp_max_ns);
                unindexed = unindexed.saturating_sub(rows.into());
                list.live.push(LiveChunk {
                    id,
                    view: at,
                    rows,
                    bounds_ns,
                    next_offset,
                    codes: OnceLock::new(),
                });
            }
            list.unindexed.push(unindexed);
        }
        let list = Arc::new(list);
        if let Some((shared, NamespaceView { context, .. })) = shared.zip(views.first()) {
            shared.share(&list, &context.runtime, context.vector_indexes().evictions());
        }
        list
    }
}

impl NamespaceView {
    /// Returns what queries with the same namespaces share, if these are all of a view with the default
    /// index.
    fn resolved(views: &[Self]) -> Option<&ResolvedNamespaces> {
        let first = views.first().filter(|first| first.index().is_none())?;
        first.context.resolved.as_deref().filter(|resolved| resolved.known.len() == views.len())
    }

    /// Returns some of the namespaces that together have all their vector fields and declarations.
    pub(crate) fn with_distinct_vector_fields(views: &[Self]) -> &[Self] {
        if Self::resolved(views).is_some_and(ResolvedNamespaces::has_same_vector_fields) {
            &views[..1]
        } else {
            views
        }
    }

    /// Returns the deleted rows of each namespace.
    pub(crate) fn deleted_rows(views: &[Self]) -> Arc<[DeletedRows]> {
        match Self::resolved(views) {
            Some(resolved) => Arc::clone(&resolved.deleted),
            None => views.iter().map(|view| view.manifest().deleted.clone()).collect(),
        }
    }

    /// The names of the vector fields.
    pub fn vector_fields(&self) -> impl Iterator<Item = &str> {
        self.manifest().vector_fields.keys().map(AsRef::as_ref)
    }

    /// The dimension of a vector field, or `None` if the field does not exist.
    #[must_use]
    pub fn vector_dimension(&self, field: &str) -> Option<usize> {
        self.manifest().vector_fields.get(field).map(|record| usize::from(record.dimension))
    }

    /// The metric and layout of a vector field, if the selected index declares it.
    pub(crate) fn declared_vector_field(&self, field: &str) -> Option<(Metric, IndexLayout)> {
        let (_, metric, layout) =
            self.index()?.record().definition.vector_fields().find(|(name, ..)| *name == field)?;
        let metric = match metric {
            VectorMetric::Cosine => Metric::Cosine,
            VectorMetric::InnerProduct => Metric::InnerProduct,
            VectorMetric::L2 => Metric::L2,
        };
        let layout = match layout {
            VectorLayout::Clustered => IndexLayout::Clustered,
            VectorLayout::Graph => IndexLayout::Graph,
            VectorLayout::Usearch => IndexLayout::Usearch,
        };
        Some((metric, layout))
    }

    /// Whether the selected index has only some entries of the namespace. Vector indexes have all of them.
    pub(crate) fn has_partial_index(&self) -> bool {
        self.index().is_some_and(|index| *index.membership() != Expr::All)
    }

    /// Whether a chunk belongs to this namespace.
    #[must_use]
    pub fn has_chunk(&self, chunk: ChunkId) -> bool {
        self.is_live(chunk) || self.chunks().has(chunk)
    }

    /// Returns the vectors of the entry at an address, including their values. Blocks if they are not in
    /// memory.
    pub fn entry_vectors_of(&self, address: RowAddress) -> Result<Vec<EntryVector>, ReadError> {
        if self.manifest().deleted.contains(address) {
            return Err(ReadError::NoRow { address });
        }
        if let Some(index) = self.index().filter(|_| self.has_partial_index()) {
            let (entry, _) = self.isolated_entry(address)?;
            if !index
                .record()
                .definition
                .prefixes
                .iter()
                .any(|prefix| prefix.matches(&[self.name(), &entry.deployment, &entry.pod, &entry.container]))
            {
                return Err(ReadError::NoRow { address });
            }
        }
        if self.is_live(address.chunk()) {
            return Ok(self.entry(address)?.0.vectors);
        }
        self.context.wait(self.chunks().row_vectors(address, None))
    }

    /// Like [`indexed_vector`](Self::indexed_vector), into a buffer. Returns `None` if that would block or
    /// fail.
    pub(crate) fn try_indexed_vector(
        &self,
        address: RowAddress,
        field: &str,
        values: &mut Vec<f32>,
    ) -> Option<()> {
        self.chunks().try_row_vector(address, field, values)
    }

    /// Reads the vector of a sealed row that an index has.
    pub(crate) async fn indexed_vector(
        &self,
        address: RowAddress,
        field: &str,
    ) -> Result<Option<Vec<f32>>, ReadError> {
        Ok(self.chunks().row_vectors(address, Some(field)).await?.pop().map(|vector| vector.values))
    }

    /// The manifest records of a field's indexes.
    pub(crate) fn vector_index_records(&self, field: &str) -> impl Iterator<Item = &VectorIndexRecord> {
        self.manifest().clustered_indexes(field).map(AsRef::as_ref)
    }

    /// Returns the graph over an index's rows, if the field's layout has one for this metric.
    pub(crate) fn row_graph(
        &self,
        opened: &Arc<OpenedIndex>,
        field: &str,
        metric: Metric,
    ) -> Option<Arc<GraphSlot>> {
        let ViewContext { views, runtime, manifest, .. } = &*self.context;
        let configured = (Metric::Cosine, views.config().vector_layout);
        let (graph_metric, layout) = self.declared_vector_field(field).unwrap_or(configured);
        if layout == IndexLayout::Clustered || graph_metric != metric {
            return None;
        }
        // A search on an old view must not bring purged vectors back into memory (DL-2).
        views.metadata().manifest().namespace(self.id())?.vector_indexes.get(&opened.record.id)?;
        views.inner.indexes.graph(runtime, &views.inner.packs, manifest, opened, layout, metric)
    }

    /// Returns the chunks that no used index of a field covers, each with its number of rows.
    pub(crate) fn chunks_outside(
        &self,
        field: &str,
        is_used: impl Fn(&VectorIndexRecord) -> bool,
    ) -> Vec<(ChunkId, u64)> {
        let live = self.manifest().chunks.iter().filter(|(_, record)| record.rows > 0);
        let mut chunks: Vec<_> = live.map(|(chunk, record)| (*chunk, u64::from(record.rows))).collect();
        // An index covers only sealed chunks, and a chunk is in at most one of these indexes.
        let indexes = || self.vector_index_records(field).filter(|record| is_used(record));
        if indexes().map(|record| record.chunks.len() as u64).sum::<u64>()
            != self.manifest().totals.chunks_sealed
        {
            let covered: FxHashSet<ChunkId> = indexes().flat_map(|record| record.chunks.iter()).collect();
            let sealed = self
                .manifest()
                .sealed_chunks()
                .filter(|(_, chunk)| chunk.rows > 0 && !covered.contains(&chunk.chunk));
            chunks.extend(sealed.map(|(_, chunk)| (chunk.chunk, u64::from(chunk.rows))));
        }
        chunks
    }

    /// Returns the first and last timestamp of one of the namespace's indexes, without opening it.
    pub(crate) fn index_bounds(&self, index: &FieldIndex) -> (i64, i64) {
        *index.bounds_ns.get_or_init(|| self.chunks().places.index_bounds(self.manifest(), index.id))
    }

    /// Returns the offsets of a sealed chunk's rows that are within a time range.
    pub(crate) async fn sealed_offsets_within(
        &self,
        chunk: ChunkId,
        range: TimeRange,
    ) -> Result<Block, ReadError> {
        self.chunks().offsets_within(chunk, range).await
    }

    /// The same for any chunk. Blocks if its timestamps are needed and not in memory.
    pub(crate) fn offsets_within(&self, chunk: ChunkId, range: TimeRange) -> Result<Block, ReadError> {
        if !self.is_live(chunk) {
            return self.context.wait(self.sealed_offsets_within(chunk, range));
        }
        let (mut offsets, mut partial) = (Block::EMPTY, Vec::new());
        for slice in self.manifest().chunks.get(&chunk).into_iter().flat_map(|record| record.slices.iter()) {
            let bounds = (slice.timestamp_min_ns, slice.timestamp_max_ns);
            if range.covers(bounds) {
                let end = slice.first_offset.saturating_add(slice.rows).min(CHUNK_ROWS_MAX as u16);
                (slice.first_offset..end).for_each(|offset| offsets.insert(offset));
            } else if range.overlaps(bounds) {
                partial.push((chunk, *slice));
            }
        }
        for slice in self.context.slices(self.id(), &partial)? {
            let times = (slice.first_offset..).zip(&slice.rows.timestamps_ns);
            times.filter(|(_, time)| range.contains(**time)).for_each(|(offset, _)| offsets.insert(offset));
        }
        Ok(offsets)
    }

    /// Returns the codes of a live chunk, which may include rows of later versions. Blocks if a new slice is
    /// not in memory.
    pub(crate) fn live_codes(
        &self,
        chunk: &LiveChunk,
        field: (&str, usize),
    ) -> Result<Arc<LiveCodes>, ReadError> {
        if let Some(codes) = chunk.codes.get().and_then(Weak::upgrade) {
            return Ok(codes);
        }
        let read = |first_offset| self.live_slices(chunk.id, first_offset);
        let codes = self.context.vector_indexes().live_codes(
            (self.id(), chunk.id, chunk.next_offset),
            field,
            &read,
        )?;
        _ = chunk.codes.set(Arc::downgrade(&codes));
        Ok(codes)
    }

    /// Returns the offsets of a sealed chunk's rows whose deployment passes a test. Blocks if they are not in
    /// memory.
    pub(crate) fn sealed_offsets_of_deployments(
        &self,
        chunk: ChunkId,
        test: &dyn Fn(&str) -> bool,
    ) -> Result<Block, ReadError> {
        let stored = self.chunks().for_rows(chunk, false)?;
        let columns = stored.columns().map_err(|source| ReadError::Chunk { chunk, source })?;
        let rows = stored.entry().offsets().enumerate();
        Ok(rows
            .filter(|(row, _)| test(columns.deployment.value(*row)))
            .map(|(_, offset)| offset as u16)
            .collect())
    }

    /// Visits a field's vectors at some offsets of a chunk. Blocks if they are not in memory.
    pub(crate) fn scan_vectors<F>(
        &self,
        chunk: ChunkId,
        field: (&str, usize),
        offsets: &Block,
        mut visit: F,
    ) -> Result<(), ReadError>
    where
        F: FnMut(RowAddress, &[f32]),
    {
        let is_wanted = |address: &RowAddress| offsets.contains(address.offset() as u16);
        let mut column_of = |columns: &[VectorColumn], address_of: &dyn Fn(u32) -> Option<RowAddress>| {
            for (row, vector) in field_vectors(chunk, columns, field)? {
                if let Some(address) = address_of(row).filter(is_wanted) {
                    visit(address, vector);
                }
            }
            Ok::<_, ReadError>(())
        };
        let mut slices = Vec::new();
        if let Some(record) = self.manifest().chunks.get(&chunk) {
            let mut end = 0;
            for offset in offsets.iter().take_while(|offset| *offset < record.next_offset) {
                if offset >= end
                    && let Some(slice) = record.slices.at_offset(offset)
                {
                    end = slice.first_offset.saturating_add(slice.rows);
                    slices.push((chunk, *slice));
                }
            }
        }
        for slice in self.context.slices(self.id(), &slices)? {
            let address_of =
                |row: u32| Some(RowAddress::new(chunk, usize::from(slice.first_offset) + row as usize));
            column_of(&slice.rows.vectors, &address_of)?;
        }
        if !self.is_live(chunk) {
            let (vectors, offsets) = self.chunks().vectors(chunk)?;
            column_of(&vectors, &|row| {
                offsets.get(row as usize).map(|offset| RowAddress::new(chunk, usize::from(*offset)))
            })?;
        }
        Ok(())
    }
}
