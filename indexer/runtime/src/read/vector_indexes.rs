//! A cache of opened entry vector indexes, keyed by id. Indexes are immutable.
//!
//! A clustered index is opened with one read of its header. An index over rows is opened with its graph and
//! codes, and with its full vectors if they fit. Not handled here: which parts of clustered indexes stay in
//! memory (`vector_sections`), and their shared router (`vector_routers`).

use super::damage::DamagedIndexes;
use super::memory::{CacheKey, CacheKind, MemoryCache};
use super::vector_routers::RouterCache;
use super::vector_sections::SectionBudget;
use super::{MemoryUsage, PackCache, PartReader, ReadError, ReadSize};
use crate::keys;
use crate::usage::{self, WorkContext};
use bytes::Bytes;
use futures::TryStreamExt;
use siltstone_core::{ChunkId, NamespaceId, VectorIndexId};
use siltstone_format::addresses::{AddressRuns, decode_addresses};
use siltstone_format::manifest::{
    Manifest, NamespaceManifest, VectorIndexRecord, VectorIndexRole, VectorLayout, VectorMetric,
};
use siltstone_store::ObjectKey;
use siltstone_vector::clustered::{ClusteredIndex, SharedRouter};
use siltstone_vector::{
    ByteRange, CodeSet, GRAPH_ROWS_MIN, IndexLayout, IndexOpener, IndexPrefix, Metric, OpenStep, Residency,
    Threads, VectorError, VectorIndex, VectorSpace, with_usearch,
};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

/// Converts a metric of the manifest.
#[must_use]
pub const fn metric_of(metric: VectorMetric) -> Metric {
    match metric {
        VectorMetric::Cosine => Metric::Cosine,
        VectorMetric::InnerProduct => Metric::InnerProduct,
        VectorMetric::L2 => Metric::L2,
    }
}

/// Returns the metric that the indexes of a role are built with.
#[must_use]
pub fn stored_metric(role: VectorIndexRole) -> Metric {
    role.variant().map_or(Metric::Cosine, |variant| metric_of(variant.metric()))
}

/// An index whose header has been read.
pub struct OpenedIndex {
    pub record: VectorIndexRecord,
    pub data: IndexData,
    pub addresses: AddressRuns,
    pub key: ObjectKey,
}

/// The layouts of an index.
pub enum IndexData {
    Clustered(Box<ClusteredIndex>),
    Rows(Box<dyn VectorIndex>),
}

impl OpenedIndex {
    /// Returns the index if it is clustered.
    #[must_use]
    pub fn clustered(&self) -> Option<&ClusteredIndex> {
        if let IndexData::Clustered(index) = &self.data { Some(index) } else { None }
    }

    /// Wraps an error in the index's data.
    #[must_use]
    pub fn error(&self, source: VectorError) -> ReadError {
        ReadError::VectorIndex { index: self.record.id, key: self.key.to_string(), source }
    }

    /// The error for an index that does not match its record.
    #[must_use]
    pub fn mismatch(&self) -> ReadError {
        ReadError::OtherIndex { index: self.record.id, key: self.key.to_string() }
    }

    pub(super) fn space(&self) -> &VectorSpace {
        match &self.data {
            IndexData::Clustered(index) => index.space(),
            IndexData::Rows(index) => index.space(),
        }
    }
}

/// Opens and caches vector indexes.
pub struct VectorIndexCache {
    pub(super) reader: PartReader,
    pub(super) memory: Arc<MemoryCache>,
    pub(super) sections: SectionBudget,
    layout: IndexLayout,
    pub(super) routers: Arc<RouterCache>,
    damaged: DamagedIndexes,
}

/// An index over rows is loaded entirely if it takes at most 1/N of the cache.
const WHOLE_PART: u64 = 4;

impl VectorIndexCache {
    pub fn new(reader: PartReader, memory: Arc<MemoryCache>, layout: IndexLayout) -> Self {
        let routers = Arc::new(RouterCache::new(memory.clone()));
        Self {
            reader,
            memory,
            sections: SectionBudget::default(),
            layout,
            routers,
            damaged: DamagedIndexes::default(),
        }
    }

    /// The current memory usage.
    pub fn held(&self) -> MemoryUsage {
        self.memory.held(CacheKind::VectorIndexes)
    }

    /// The layout that this process builds for the default index.
    pub const fn layout(&self) -> IndexLayout {
        self.layout
    }

    /// Returns an index of a namespace if it is open.
    pub fn get(&self, namespace: NamespaceId, record: &VectorIndexRecord) -> Option<Arc<OpenedIndex>> {
        self.memory
            .get::<OpenedIndex>(&CacheKey::VectorIndex(record.id))
            .filter(|opened| opened.space().namespace() == namespace)
    }

    /// Opens an index of a namespace.
    pub async fn open(
        self: &Arc<Self>,
        manifest: &Manifest,
        namespace: NamespaceId,
        record: &VectorIndexRecord,
    ) -> Result<Arc<OpenedIndex>, ReadError> {
        if let Some(text) = self.damaged.text_of(record.id) {
            return Err(ReadError::DamagedIndex { text });
        }
        let opened = if self.uses_usearch(record) {
            // Building the graph may outlast this query, and must still complete for later ones.
            let (cache, manifest, record) = (self.clone(), manifest.clone(), record.clone());
            let read = async move {
                cache
                    .memory
                    .get_or_read(CacheKey::VectorIndex(record.id), cache.read(&manifest, &record))
                    .await
            };
            tokio::spawn(WorkContext::current().detached().scope(read)).await??
        } else {
            self.memory.get_or_read(CacheKey::VectorIndex(record.id), self.read(manifest, record)).await?
        };
        // NS-1: the stored index may belong to another namespace.
        if opened.space().namespace() == namespace { Ok(opened) } else { Err(opened.mismatch()) }
    }

    /// Returns the router over the clustered indexes of a search in several namespaces, and rebuilds it in
    /// the background if it misses many.
    pub fn shared_router(&self, indexes: &[&Arc<OpenedIndex>]) -> Option<Arc<SharedRouter>> {
        self.routers.get(indexes)
    }

    /// Returns the 8-bit codes of an index's rows, which are computed from the packs.
    pub async fn codes(
        &self,
        packs: &PackCache,
        manifest: &Manifest,
        namespace: &NamespaceManifest,
        record: &VectorIndexRecord,
    ) -> Result<Arc<CodeSet>, ReadError> {
        let read = async {
            let invalid =
                |source| ReadError::VectorIndex { index: record.id, key: "its packs".to_owned(), source };
            let space =
                VectorSpace::new(namespace.id, &record.field, record.dimension.into(), Metric::Cosine)
                    .map_err(invalid)?;
            let (mut codes, wanted) = (
                CodeSet::new(space, record.vectors as usize),
                record.chunks.iter().collect::<BTreeSet<ChunkId>>(),
            );
            let chunks = namespace
                .packs
                .values()
                .flat_map(|pack| pack.chunks.iter().map(move |chunk| (chunk.chunk, pack)));
            let chunks: BTreeMap<_, _> = chunks
                .filter(|(chunk, _)| wanted.contains(chunk))
                .map(|(chunk, pack)| (chunk, pack.clone()))
                .collect();
            let mut parts = std::pin::pin!(packs.field_vectors(
                manifest,
                namespace.id,
                (&record.field, record.dimension),
                Vec::from_iter(chunks)
            ));
            while let Some(part) = parts.try_next().await? {
                codes = usage::spawn_blocking(move || codes.extend(part.values()).map(|()| codes))
                    .await?
                    .map_err(invalid)?;
            }
            let bytes = codes.memory_bytes();
            Ok((codes, bytes))
        };
        self.memory.get_or_read(CacheKey::VectorCodes(record.id), read).await
    }

    /// Returns the layout that builds an index like this stored one, without opening it.
    pub async fn layout_of(
        &self,
        manifest: &Manifest,
        record: &VectorIndexRecord,
    ) -> Result<IndexLayout, ReadError> {
        let key = key_of(manifest, record);
        let start = self.fetch_of(record, &key, 0..IndexPrefix::BYTES_WITH_KIND, ReadSize::Uncached).await?;
        let prefix = IndexPrefix::parse(&start).map_err(|source| ReadError::VectorIndex {
            index: record.id,
            key: key.to_string(),
            source,
        })?;
        Ok(match prefix.is_clustered {
            true => IndexLayout::Clustered,
            false if IndexPrefix::has_row_graph(&start) || (record.vectors as usize) < GRAPH_ROWS_MIN => {
                IndexLayout::Graph
            }
            false => IndexLayout::Usearch,
        })
    }

    /// Evicts replaced indexes. Running queries retain their references.
    pub fn forget(&self, replaced: &[VectorIndexId]) {
        self.evict(replaced);
        self.damaged.forget(replaced);
    }

    fn evict(&self, indexes: &[VectorIndexId]) {
        if !indexes.is_empty() {
            self.memory.forget(|key| {
                matches!(key, CacheKey::VectorIndex(id) | CacheKey::VectorSection(id,
                    _) | CacheKey::VectorCodes(id) if indexes.contains(id))
            });
        }
    }

    /// Marks an unreadable index as damaged, evicts it and returns the degradation message. Other errors are
    /// passed through.
    pub fn give_up(&self, record: &VectorIndexRecord, error: ReadError) -> Result<String, ReadError> {
        if let ReadError::VectorIndex { key, .. } = &error {
            self.reader.forget(key);
        }
        let text = self.damaged.note(record, error)?;
        self.evict(&[record.id]);
        Ok(text)
    }

    /// The indexes known to be damaged.
    pub const fn damaged(&self) -> &DamagedIndexes {
        &self.damaged
    }

    /// Fetches a range of an opened index.
    pub async fn fetch(
        &self,
        manifest: &Manifest,
        opened: &OpenedIndex,
        range: ByteRange,
    ) -> Result<Bytes, ReadError> {
        self.fetch_of(
            &opened.record,
            &opened.key,
            range,
            self.reader.size_for_scattered(self.stored_bytes(manifest)),
        )
        .await
    }

    pub(super) async fn fetch_of(
        &self,
        record: &VectorIndexRecord,
        key: &ObjectKey,
        range: ByteRange,
        size: ReadSize,
    ) -> Result<Bytes, ReadError> {
        let (start, end) =
            (record.range.offset.saturating_add(range.start), record.range.offset.saturating_add(range.end));
        let read = self.reader.read(key, record.range, start..end, size).await;
        read.map_err(|source| ReadError::Store { what: format!("vector index {}", record.id), source })
    }

    async fn read(
        &self,
        manifest: &Manifest,
        record: &VectorIndexRecord,
    ) -> Result<(OpenedIndex, usize), ReadError> {
        let (key, length, at) =
            (key_of(manifest, record), u64::from(record.range.len), record.addresses.range());
        let addresses = async {
            let what = format!("the addresses of vector index {}", record.id);
            let bytes = self
                .reader
                .read(&key, at, at.offset..at.end(), ReadSize::Exact)
                .await
                .map_err(|source| ReadError::Store { what, source })?;
            let invalid =
                |source| ReadError::IndexAddresses { index: record.id, key: key.to_string(), source };
            decode_addresses(&bytes, &record.addresses)
                .map(|addresses| (AddressRuns::new(&addresses), addresses.len()))
                .map_err(invalid)
        };
        let expected =
            ClusteredIndex::head_bytes_expected(record.vectors.into(), record.dimension.into()).min(length);
        let ((addresses, count), mut start) =
            tokio::try_join!(addresses, self.fetch_of(record, &key, 0..expected, ReadSize::Exact))?;
        let damaged = |source| ReadError::VectorIndex { index: record.id, key: key.to_string(), source };
        let prefix = IndexPrefix::parse(&start).map_err(damaged)?;
        let (rows, bytes, data) = if prefix.is_clustered {
            if prefix.head_bytes > expected {
                start =
                    self.fetch_of(record, &key, 0..prefix.head_bytes.min(length), ReadSize::Exact).await?;
            }
            let index = usage::spawn_blocking(move || ClusteredIndex::open(&start, length))
                .await?
                .map_err(damaged)?;
            (index.rows(), index.memory_bytes(), IndexData::Clustered(Box::new(index)))
        } else {
            let index = self.read_rows(record, &key).await?;
            (index.rows(), index.memory_bytes(), IndexData::Rows(index))
        };
        let (bytes, opened) =
            (bytes + addresses.memory_bytes(), OpenedIndex { record: record.clone(), data, addresses, key });
        // An index with a different field, metric or rows means that the manifest is corrupt.
        let is_of_field = opened.space().source() == record.field
            && opened.space().dimension() == usize::from(record.dimension);
        if is_of_field
            && opened.space().metric() == stored_metric(record.role)
            && rows as usize == count
            && rows == record.vectors
        {
            Ok((opened, bytes))
        } else {
            Err(opened.mismatch())
        }
    }

    /// A binary without usearch scans an index that is declared with it.
    fn uses_usearch(&self, record: &VectorIndexRecord) -> bool {
        match record.role.declared() {
            Some(variant) => variant.layout() == VectorLayout::Usearch && IndexLayout::HAS_USEARCH,
            None => self.layout == IndexLayout::Usearch,
        }
    }

    async fn read_rows(
        &self,
        record: &VectorIndexRecord,
        key: &ObjectKey,
    ) -> Result<Box<dyn VectorIndex>, ReadError> {
        let (length, damaged) = (u64::from(record.range.len), |source| ReadError::VectorIndex {
            index: record.id,
            key: key.to_string(),
            source,
        });
        let is_whole = length <= self.held().bytes_max / WHOLE_PART;
        let (mut open, mut fetched) =
            (IndexOpener::new(length, if is_whole { Residency::ALL } else { Residency::CODES }), Vec::new());
        let index = loop {
            match open.advance(&fetched).map_err(damaged)? {
                OpenStep::Done(index) => break index,
                OpenStep::Fetch(ranges) => {
                    fetched.clear();
                    let reads: Vec<_> = ranges
                        .into_iter()
                        .map(|range| self.fetch_of(record, key, range, ReadSize::Exact))
                        .collect();
                    fetched = futures::future::try_join_all(reads).await?;
                }
            }
        };
        // A graph that would be evicted and built again for each query is slower than a scan.
        if !self.uses_usearch(record) || !is_whole || (index.rows() as usize) < GRAPH_ROWS_MIN {
            return Ok(index);
        }
        let threads = Threads {
            count: std::thread::available_parallelism().map_or(1, usize::from),
            run: usage::on_threads,
        };
        usage::spawn_blocking(move || with_usearch(index, threads)).await?.map_err(damaged)
    }
}

fn key_of(manifest: &Manifest, record: &VectorIndexRecord) -> ObjectKey {
    keys::of_object(
        manifest,
        manifest.objects.get(&record.object).map_or_else(Default::default, |object| object.record.epoch),
        record.object,
    )
}
