//! A cache of opened pattern vector sets, keyed by id. Sets are immutable.

use super::memory::{CacheKey, CacheKind, MemoryCache};
use super::{DamagedObjects, MemoryUsage, ReadError};
use crate::keys;
use siltstone_core::VectorSetId;
use siltstone_format::manifest::{Manifest, VectorSetRecord};
use siltstone_format::vectors::PatternVectors;
use siltstone_store::{ObjectKey, ObjectStore};
use std::sync::Arc;

/// An opened set and its location.
#[derive(Clone)]
pub struct VectorSet {
    /// The set's id.
    pub id: VectorSetId,
    /// The object.
    pub key: ObjectKey,
    /// The vectors.
    pub vectors: Arc<PatternVectors>,
}

/// Opens and caches vector sets.
pub struct VectorSetCache {
    store: Arc<dyn ObjectStore>,
    damaged: Arc<DamagedObjects>,
    memory: Arc<MemoryCache>,
}

impl VectorSetCache {
    pub const fn new(
        store: Arc<dyn ObjectStore>,
        damaged: Arc<DamagedObjects>,
        memory: Arc<MemoryCache>,
    ) -> Self {
        Self { store, damaged, memory }
    }

    /// The current memory usage.
    pub fn held(&self) -> MemoryUsage {
        self.memory.held(CacheKind::VectorSets)
    }

    /// Opens a set from the manifest.
    pub async fn open(
        &self,
        manifest: &Manifest,
        record: &VectorSetRecord,
    ) -> Result<Arc<PatternVectors>, ReadError> {
        let read = async { self.read(manifest, record).await.map(|set| (set.clone(), set.heap_bytes())) };
        Ok((*self.memory.get_or_read(CacheKey::VectorSet(record.id), read).await?).clone())
    }

    /// Like [`open`](Self::open), but also returns the set's id and key for error messages.
    pub async fn open_named(
        &self,
        manifest: &Manifest,
        record: &VectorSetRecord,
    ) -> Result<VectorSet, ReadError> {
        Ok(VectorSet {
            id: record.id,
            key: key_of(manifest, record),
            vectors: self.open(manifest, record).await?,
        })
    }

    /// Like [`open`](Self::open), but without adding to the cache.
    pub async fn open_once(
        &self,
        manifest: &Manifest,
        record: &VectorSetRecord,
    ) -> Result<Arc<PatternVectors>, ReadError> {
        match self.memory.get::<Arc<PatternVectors>>(&CacheKey::VectorSet(record.id)) {
            Some(set) => Ok((*set).clone()),
            None => self.read(manifest, record).await,
        }
    }

    /// Evicts replaced sets. Running queries retain their references.
    pub fn forget(&self, replaced: &[VectorSetId]) {
        self.memory.forget(|key| matches!(key, CacheKey::VectorSet(id) if replaced.contains(id)));
    }

    async fn read(
        &self,
        manifest: &Manifest,
        record: &VectorSetRecord,
    ) -> Result<Arc<PatternVectors>, ReadError> {
        let read = self.read_from(&*self.store, manifest, record).await;
        if read.as_ref().is_err_and(ReadError::is_damage) {
            self.damaged.suspect(key_of(manifest, record).as_str());
        }
        read
    }

    pub(super) async fn read_from(
        &self,
        store: &dyn ObjectStore,
        manifest: &Manifest,
        record: &VectorSetRecord,
    ) -> Result<Arc<PatternVectors>, ReadError> {
        let key = key_of(manifest, record);
        let what = || format!("vector set {}", record.id);
        let range = record.byte_range();
        let bytes = store
            .get_range(&key, range.offset..range.end())
            .await
            .map_err(|source| ReadError::Store { what: what(), source })?;
        let decoded = crate::usage::spawn_blocking(move || PatternVectors::decode(&bytes))
            .await
            .map_err(ReadError::from)?;
        let set = decoded.map_err(|source| ReadError::VectorSet {
            set: record.id,
            key: key.to_string(),
            source: Box::new(source),
        })?;
        // VE-1: a set from another model means that the manifest is corrupt.
        if *set.model() != record.model || set.dimension() != usize::from(record.dimension) {
            return Err(ReadError::OtherModel {
                set: record.id,
                key: key.to_string(),
                model: record.model.clone(),
                found: set.model().clone(),
            });
        }
        Ok(Arc::new(set))
    }
}

fn key_of(manifest: &Manifest, record: &VectorSetRecord) -> ObjectKey {
    let epoch =
        manifest.objects.get(&record.object).map_or_else(Default::default, |object| object.record.epoch);
    keys::of_object(manifest, epoch, record.object)
}
