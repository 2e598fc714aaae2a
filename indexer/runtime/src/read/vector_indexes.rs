//! A cache of opened entry vector indexes, keyed by id. Indexes are immutable.
//!
//! An index is opened with one read of its header. Not handled here: which of its parts stay in memory
//! (`vector_sections`), shared routers (`vector_routers`), and graphs over rows (`vector_graphs`).

use super::damage::DamagedIndexes;
use super::memory::{CacheKey, CacheKind, MemoryCache};
use super::namespace_routers::NamespaceRouters;
use super::vector_graphs::GraphCache;
use super::vector_routers::RouterCache;
use super::vector_sections::SectionBudget;
use super::{MemoryUsage, PartReader, ReadError, ReadSize};
use crate::keys;
use crate::usage;
use bytes::Bytes;
use parking_lot::RwLock;
use siltstone_core::bitmap::Block;
use siltstone_core::{NamespaceId, VectorIndexId};
use siltstone_format::addresses::{AddressRuns, decode_addresses};
use siltstone_format::manifest::{DeletedRows, Manifest, VectorIndexRecord};
use siltstone_store::ObjectKey;
use siltstone_vector::clustered::{ClusteredIndex, SharedRouter};
use siltstone_vector::{ByteRange, IndexPrefix, VectorError};
use std::sync::Arc;
use tokio::sync::watch;

/// An index whose header has been read.
pub struct OpenedIndex {
    pub record: VectorIndexRecord,
    pub index: ClusteredIndex,
    pub addresses: AddressRuns,
    pub key: ObjectKey,
    /// The last result of [`visible_rows`](Self::visible_rows).
    visible: RwLock<Option<VisibleRows>>,
}

struct VisibleRows {
    /// The versions of the namespace's deleted rows, and of those in the index, which peers send.
    versions: [u64; 2],
    words: Arc<[u64]>,
}

impl OpenedIndex {
    /// Returns one bit for each row that is not deleted. Testing it takes one cache miss, and testing an
    /// address takes many.
    pub fn visible_rows(&self, deleted: &DeletedRows) -> Arc<[u64]> {
        let cached = |deleted: &DeletedRows| {
            let visible = self.visible.read();
            let visible = visible.as_ref().filter(|visible| visible.versions.contains(&deleted.version()))?;
            Some(Arc::clone(&visible.words))
        };
        if let Some(words) = cached(deleted) {
            return words;
        }
        let own = deleted.within(self.record.chunks.iter());
        let words = cached(&own).unwrap_or_else(|| {
            self.addresses.bitmap(&|chunk| Some(own.subtract_from(chunk, &Block::FULL))).into()
        });
        let versions = [deleted.version(), own.version()];
        *self.visible.write() = Some(VisibleRows { versions, words: Arc::clone(&words) });
        words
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
}

/// Opens and caches vector indexes.
pub struct VectorIndexCache {
    pub(super) reader: PartReader,
    pub(super) memory: Arc<MemoryCache>,
    pub(super) sections: SectionBudget,
    pub(super) graphs: GraphCache,
    pub(super) routers: Arc<RouterCache>,
    pub(super) namespace_routers: NamespaceRouters,
    damaged: DamagedIndexes,
}

impl VectorIndexCache {
    pub fn new(reader: PartReader, memory: Arc<MemoryCache>) -> Self {
        let routers = Arc::new(RouterCache::new(memory.clone()));
        Self {
            reader,
            memory,
            sections: SectionBudget::default(),
            graphs: GraphCache::default(),
            routers,
            namespace_routers: NamespaceRouters::default(),
            damaged: DamagedIndexes::default(),
        }
    }

    /// The current memory usage.
    pub fn held(&self) -> MemoryUsage {
        self.memory.held(CacheKind::VectorIndexes)
    }

    /// Changes whenever an index or a section is evicted. References that outlive a query must then be
    /// dropped.
    pub fn evictions(&self) -> watch::Receiver<()> {
        self.memory.evictions(CacheKind::VectorIndexes)
    }

    /// Returns an index of a namespace if it is open.
    pub fn get(&self, namespace: NamespaceId, record: &VectorIndexRecord) -> Option<Arc<OpenedIndex>> {
        self.memory
            .get_linked::<OpenedIndex>(&CacheKey::VectorIndex(record.id))
            .filter(|opened| opened.index.space().namespace() == namespace)
    }

    /// Opens an index of a namespace.
    pub async fn open(
        &self,
        manifest: &Manifest,
        namespace: NamespaceId,
        record: &VectorIndexRecord,
    ) -> Result<Arc<OpenedIndex>, ReadError> {
        if let Some(text) = self.damaged.text_of(record.id) {
            return Err(ReadError::DamagedIndex { text });
        }
        let opened =
            self.memory.get_or_read(CacheKey::VectorIndex(record.id), self.read(manifest, record)).await?;
        // NS-1: the stored index may belong to another namespace.
        if opened.index.space().namespace() == namespace { Ok(opened) } else { Err(opened.mismatch()) }
    }

    /// Returns the router over the clustered indexes of a search, and may build one in the background. A
    /// search with a bitmap or time range builds none for its namespace, because each would select other
    /// indexes.
    pub fn shared_router(
        &self,
        indexes: &[&Arc<OpenedIndex>],
        is_partial: bool,
    ) -> Option<Arc<SharedRouter>> {
        let namespace = indexes.first()?.index.space().namespace();
        // A search in one namespace never depends on the data of others (NS-1).
        if indexes.iter().all(|opened| opened.index.space().namespace() == namespace) {
            return self.namespace_routers.get(&self.memory, indexes, !is_partial);
        }
        self.routers.get(indexes)
    }

    /// Evicts replaced indexes. Running queries retain their references.
    pub fn forget(&self, replaced: &[VectorIndexId]) {
        self.evict(replaced);
        self.damaged.forget(replaced);
    }

    fn evict(&self, indexes: &[VectorIndexId]) {
        if !indexes.is_empty() {
            self.graphs.retain(|id| !indexes.contains(&id));
            self.memory.forget(|key| key.vector_indexes().iter().any(|id| indexes.contains(id)));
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
        if prefix.head_bytes > expected {
            start = self.fetch_of(record, &key, 0..prefix.head_bytes.min(length), ReadSize::Exact).await?;
        }
        let index =
            usage::spawn_blocking(move || ClusteredIndex::open(&start, length)).await?.map_err(damaged)?;
        // An index with a different field or rows means that the manifest is corrupt.
        let matches_record = index.space().source() == record.field
            && index.space().dimension() == usize::from(record.dimension)
            && index.rows() as usize == count
            && index.rows() == record.vectors;
        let bytes = index.memory_bytes() + addresses.memory_bytes() + count.div_ceil(8);
        let opened =
            OpenedIndex { record: record.clone(), index, addresses, key, visible: RwLock::default() };
        if matches_record { Ok((opened, bytes)) } else { Err(opened.mismatch()) }
    }
}

fn key_of(manifest: &Manifest, record: &VectorIndexRecord) -> ObjectKey {
    keys::of_object(
        manifest,
        manifest.objects.get(&record.object).map_or_else(Default::default, |object| object.record.epoch),
        record.object,
    )
}
