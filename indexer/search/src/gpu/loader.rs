//! Keeps a worker's table in step with the manifest: streams the vectors of its indexes from the packs to the
//! device, hides deleted rows, and removes replaced indexes (DL-2).

use super::GpuBatcher;
use futures::TryStreamExt;
use parking_lot::RwLock;
use rustc_hash::FxHashMap;
use siltstone_core::bitmap::Block;
use siltstone_core::{CHUNK_ROWS_MAX, CommitIndex};
use siltstone_format::addresses::AddressRuns;
use siltstone_format::manifest::{Manifest, NamespaceManifest, VectorIndexRecord, VectorIndexRole};
use siltstone_metadata_client::MetadataClient;
use siltstone_runtime::Runtime;
use siltstone_runtime::cluster::{Cluster, Member};
use siltstone_runtime::read::{PackCache, ReadError};
use siltstone_runtime::roles::Role;
use siltstone_runtime::usage;
use siltstone_vector::gpu::{CodedRows, GpuError, PartKey};
use std::collections::VecDeque;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};
use std::time::Duration;
use tokio::task::JoinSet;
use tokio::time::{Instant, MissedTickBehavior};

const ROUND_INTERVAL: Duration = Duration::from_millis(250);

/// Deletes are applied this many rounds late. A search at an older version must still find their rows, so it
/// could not use the index, while a newer one only has to drop a few rows.
const DELETE_DELAY_ROUNDS: usize = 4;

/// An index that failed to load, or did not fit, is tried again after this long.
const RETRY_DELAY: Duration = Duration::from_secs(30);

/// Each load has several reads in flight, and together they saturate a network or many cores.
const LOADS_MAX: usize = 16;

/// A load holds this many chunks as full vectors or in another form.
const LOAD_CHUNKS: u64 = 8;

/// What searches and metrics need of the indexes in the table.
#[derive(Default)]
pub(super) struct LoadedIndexes {
    addresses: RwLock<FxHashMap<PartKey, Arc<AddressRuns>>>,
    pub(super) vectors: AtomicU64,
    pub(super) vectors_waiting: AtomicU64,
}

impl LoadedIndexes {
    pub(super) fn addresses(&self, key: PartKey) -> Option<Arc<AddressRuns>> {
        self.addresses.read().get(&key).cloned()
    }
}

#[derive(Debug, thiserror::Error)]
enum LoadError {
    #[error(transparent)]
    Read(#[from] ReadError),
    #[error(transparent)]
    Device(#[from] GpuError),
}

/// The deleted rows that an index hides.
#[derive(Clone, Copy)]
struct HiddenRows {
    version: CommitIndex,
    /// The hashes of those of its namespace and of its own.
    of_namespace: u64,
    own: u64,
}

enum IndexState {
    Loading,
    Loaded(HiddenRows),
    Failed(Instant),
}

/// What a load needs. Cheap to clone.
#[derive(Clone)]
struct TableWriter {
    packs: Arc<PackCache>,
    batcher: GpuBatcher,
    loaded: Arc<LoadedIndexes>,
}

pub(super) struct Loader {
    metadata: Arc<dyn MetadataClient>,
    cluster: Cluster,
    writer: TableWriter,
    states: FxHashMap<PartKey, IndexState>,
    /// The manifests of the last rounds, oldest first.
    recent: VecDeque<Manifest>,
    /// The indexes to load with their vectors, the largest last.
    waiting: Vec<(u32, PartKey)>,
    /// Each returns its memory too.
    loads: JoinSet<(PartKey, u64, Result<HiddenRows, LoadError>)>,
    loading_bytes: u64,
    loading_bytes_max: u64,
}

impl Loader {
    pub(super) fn new(
        runtime: &Runtime,
        batcher: &GpuBatcher,
        loaded: &Arc<LoadedIndexes>,
        loading_bytes_max: u64,
    ) -> Self {
        let packs = runtime.readers.packs.clone();
        Self {
            metadata: runtime.metadata.clone(),
            cluster: runtime.cluster.clone(),
            writer: TableWriter { packs, batcher: batcher.clone(), loaded: loaded.clone() },
            states: FxHashMap::default(),
            recent: VecDeque::new(),
            waiting: Vec::new(),
            loads: JoinSet::new(),
            loading_bytes: 0,
            loading_bytes_max,
        }
    }

    pub(super) async fn run(mut self) {
        let mut rounds = tokio::time::interval(ROUND_INTERVAL);
        rounds.set_missed_tick_behavior(MissedTickBehavior::Delay);
        loop {
            tokio::select! {
                _ = rounds.tick() => self.round().await,
                Some(Ok((key, bytes, outcome))) = self.loads.join_next() => {
                    self.loading_bytes -= bytes;
                    self.end_load(key, outcome).await;
                }
            }
            self.start_loads();
        }
    }

    async fn round(&mut self) {
        let manifest = self.metadata.manifest();
        let placed = self.placed_indexes(&manifest);
        let is_stale = |key: &PartKey, state: &mut IndexState| match state {
            IndexState::Loading => false,
            IndexState::Loaded(_) => !placed.contains_key(key),
            IndexState::Failed(at) => at.elapsed() >= RETRY_DELAY,
        };
        for (key, _) in Vec::from_iter(self.states.extract_if(is_stale)) {
            self.writer.remove(key).await;
        }
        self.recent.push_back(manifest);
        if self.recent.len() > DELETE_DELAY_ROUNDS
            && let Some(older) = self.recent.pop_front()
        {
            self.hide_deleted(&older).await;
        }
        self.waiting.clear();
        let mut loaded = 0;
        for (key, vectors) in &placed {
            match self.states.get(key) {
                None => self.waiting.push((*vectors, *key)),
                Some(IndexState::Loaded(_)) => loaded += u64::from(*vectors),
                Some(_) => {}
            }
        }
        self.waiting.sort_unstable();
        let all: u64 = placed.values().copied().map(u64::from).sum();
        self.writer.loaded.vectors.store(loaded, Relaxed);
        self.writer.loaded.vectors_waiting.store(all - loaded, Relaxed);
    }

    /// Returns the indexes that this worker should have, each with its vectors.
    fn placed_indexes(&self, manifest: &Manifest) -> FxHashMap<PartKey, u32> {
        let workers = self.cluster.members(Role::Gpu);
        let mut placed = FxHashMap::default();
        for namespace in manifest.namespaces.values() {
            for record in namespace.vector_indexes.values() {
                let worker = workers.get(Member::first_for(&workers, record.id.0));
                if record.role == VectorIndexRole::CLUSTERED
                    && worker.is_some_and(|it| self.cluster.is_me(it))
                {
                    placed.insert(PartKey { namespace: namespace.id, index: record.id }, record.vectors);
                }
            }
        }
        placed
    }

    async fn hide_deleted(&mut self, manifest: &Manifest) {
        for (key, state) in &mut self.states {
            if let IndexState::Loaded(hidden) = state
                && hidden.version < manifest.version
                && let Some((namespace, record)) = find(manifest, *key)
                && namespace.deleted.version() != hidden.of_namespace
                // After a failure the index is not searched, and the next round tries again.
                && let Ok(now) = self.writer.hide(manifest.version, namespace, record, Some(hidden.own)).await
            {
                *hidden = now;
            }
        }
    }

    fn start_loads(&mut self) {
        while self.loads.len() < LOADS_MAX
            && self.loading_bytes <= self.loading_bytes_max
            && let Some((vectors, key)) = self.waiting.pop()
        {
            let manifest = self.metadata.manifest();
            let Some((namespace, record)) = find(&manifest, key) else { continue };
            let namespace = namespace.clone();
            let record = record.clone();
            let rows = u64::from(vectors).min(LOAD_CHUNKS * CHUNK_ROWS_MAX as u64);
            let bytes = 4 * rows * u64::from(record.dimension) + 16 * u64::from(vectors);
            self.loading_bytes += bytes;
            self.states.insert(key, IndexState::Loading);
            let writer = self.writer.clone();
            self.loads.spawn(async move { (key, bytes, writer.load(&manifest, &namespace, &record).await) });
        }
    }

    async fn end_load(&mut self, key: PartKey, outcome: Result<HiddenRows, LoadError>) {
        let state = match outcome {
            Ok(hidden) => IndexState::Loaded(hidden),
            Err(error) => {
                // One warning stands for the indexes that follow, such as all that do not fit.
                if !self.states.values().any(|state| matches!(state, IndexState::Failed(_))) {
                    tracing::warn!(%error, index = key.index.0,
                        "failed to load a vector index; indexers search it on their CPUs");
                }
                self.writer.remove(key).await;
                IndexState::Failed(Instant::now())
            }
        };
        self.states.insert(key, state);
    }
}

fn find(manifest: &Manifest, key: PartKey) -> Option<(&Arc<NamespaceManifest>, &Arc<VectorIndexRecord>)> {
    let namespace = manifest.namespaces.get(&key.namespace)?;
    Some((namespace, namespace.vector_indexes.get(&key.index)?))
}

impl TableWriter {
    async fn load(
        &self,
        manifest: &Manifest,
        namespace: &NamespaceManifest,
        record: &VectorIndexRecord,
    ) -> Result<HiddenRows, LoadError> {
        let key = PartKey { namespace: namespace.id, index: record.id };
        let rows = record.vectors;
        let dimension = usize::from(record.dimension);
        self.batcher.change(move |table| table.create(key, rows, dimension)).await?;
        let mut addresses = Vec::new();
        let mut chunks = std::pin::pin!(self.packs.index_vectors(manifest, namespace, record));
        while let Some(chunk) = chunks.try_next().await? {
            addresses.extend_from_slice(&chunk.addresses);
            let encode =
                move || CodedRows::encode(dimension, chunk.values(), chunk.tags().map(|tag| tag.1).collect());
            let coded = usage::spawn_blocking(encode).await.map_err(ReadError::from)??;
            self.batcher.change(move |table| table.append(key, &coded)).await?;
        }
        self.loaded.addresses.write().insert(key, Arc::new(AddressRuns::new(&addresses)));
        Ok(self.hide(manifest.version, namespace, record, None).await?)
    }

    /// Hides the deleted rows of an index, unless their hash is `hidden`.
    async fn hide(
        &self,
        version: CommitIndex,
        namespace: &NamespaceManifest,
        record: &VectorIndexRecord,
        hidden: Option<u64>,
    ) -> Result<HiddenRows, GpuError> {
        let key = PartKey { namespace: namespace.id, index: record.id };
        let deleted = namespace.deleted.within(record.chunks.iter());
        if hidden != Some(deleted.version())
            && let Some(addresses) = self.loaded.addresses(key)
        {
            let words = addresses.bitmap(&|chunk| Some(deleted.subtract_from(chunk, &Block::FULL)));
            let version_min = if deleted.is_empty() { CommitIndex::default() } else { version };
            self.batcher.change(move |table| table.set_visible(key, words, version_min)).await?;
        }
        Ok(HiddenRows { version, of_namespace: namespace.deleted.version(), own: deleted.version() })
    }

    async fn remove(&self, key: PartKey) {
        let remove = self.batcher.change(move |table| {
            table.remove(key);
            Ok(())
        });
        // This fails only when the worker is about to exit.
        let _ = remove.await;
        self.loaded.addresses.write().remove(&key);
    }
}
