//! Graphs over the rows of vector indexes, for the layouts `graph` and `usearch`. They are built from the
//! packs in the background, and stay in memory until their index is replaced or they are idle.

use super::memory::{CacheKind, MemoryCache};
use super::{OpenedIndex, PackCache, ReadError, VectorIndexCache};
use crate::usage::{self, WorkContext};
use futures::TryStreamExt;
use parking_lot::Mutex;
use rustc_hash::FxHashMap;
use siltstone_core::VectorIndexId;
use siltstone_format::manifest::Manifest;
use siltstone_vector::row_graph::RowGraph;
use siltstone_vector::{IndexLayout, Metric, Threads, VectorSpace};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Weak};
use std::time::Duration;
use tokio::runtime::Handle;
use tokio::sync::SetOnce;

/// A graph is built only if all graphs and routers then take at most 1/N of the cache.
const MEMORY_SHARE: u64 = 2;

/// A failed build is not repeated within this time.
const RETRY_DELAY: Duration = Duration::from_secs(60);

/// A graph that no search has needed for this long is dropped, because its named index may be gone.
const IDLE_MAX: Duration = Duration::from_secs(6 * 3_600);

type GraphKey = (VectorIndexId, IndexLayout, Metric);

/// A graph that may still be building, with its part of the cache's budget.
pub struct GraphSlot {
    /// `None` if the build failed.
    graph: SetOnce<Option<Box<dyn RowGraph>>>,
    is_used: AtomicBool,
    memory: Arc<MemoryCache>,
    bytes: u64,
}

impl GraphSlot {
    /// Returns the graph if it is built.
    pub fn get(&self) -> Option<&dyn RowGraph> {
        self.graph.get()?.as_deref()
    }

    /// Waits until the build has ended.
    pub async fn built(&self) {
        self.graph.wait().await;
    }
}

impl Drop for GraphSlot {
    fn drop(&mut self) {
        self.memory.set_aside(CacheKind::VectorIndexes, self.bytes, 0);
    }
}

#[derive(Default)]
pub(super) struct GraphCache {
    slots: Mutex<FxHashMap<GraphKey, Arc<GraphSlot>>>,
    /// Held by the running build.
    turn: tokio::sync::Mutex<()>,
}

impl GraphCache {
    pub(super) fn retain(&self, is_current: impl Fn(VectorIndexId) -> bool) {
        self.slots.lock().retain(|(index, ..), _| is_current(*index));
    }
}

impl VectorIndexCache {
    /// Returns the graph of an index, and starts building it on the first call. Returns `None` if the index
    /// is too small for one, or if it does not fit.
    pub fn graph(
        self: &Arc<Self>,
        runtime: &Handle,
        packs: &Arc<PackCache>,
        manifest: &Manifest,
        opened: &Arc<OpenedIndex>,
        layout: IndexLayout,
        metric: Metric,
    ) -> Option<Arc<GraphSlot>> {
        let record = &opened.record;
        let bytes = layout.graph_bytes(record.vectors as usize, record.dimension.into())? as u64;
        // This drops the graphs of indexes that other processes have replaced.
        self.stored_bytes(manifest);
        let key = (record.id, layout, metric);
        let mut slots = self.graphs.slots.lock();
        if let Some(slot) = slots.get(&key) {
            slot.is_used.store(true, Ordering::Relaxed);
            return Some(slot.clone());
        }
        if self.memory.set_aside_bytes() + bytes > self.held().bytes_max / MEMORY_SHARE {
            return None;
        }
        self.memory.set_aside(CacheKind::VectorIndexes, 0, bytes);
        let slot = Arc::new(GraphSlot {
            graph: SetOnce::new(),
            is_used: false.into(),
            memory: self.memory.clone(),
            bytes,
        });
        slots.insert(key, slot.clone());
        let queued = Arc::downgrade(&slot);
        let (cache, packs, manifest, opened) =
            (self.clone(), packs.clone(), manifest.clone(), opened.clone());
        runtime.spawn(WorkContext::current().detached().scope(async move {
            let _turn = cache.graphs.turn.lock().await;
            let Some(slot) = queued.upgrade() else { return };
            let is_wanted = || cache.graphs.slots.lock().contains_key(&key);
            let built = build(&packs, &manifest, &opened, layout, metric, is_wanted).await;
            let built = built.inspect_err(|error| tracing::warn!(%error, "failed to build a vector graph"));
            let _ = slot.graph.set(built.ok().flatten());
            tokio::spawn(expire(Arc::downgrade(&cache), key, queued, slot.get().is_some()));
        }));
        Some(slot)
    }
}

/// Removes a slot once its graph is idle, or its failed build may be repeated.
async fn expire(cache: Weak<VectorIndexCache>, key: GraphKey, slot: Weak<GraphSlot>, is_built: bool) {
    loop {
        tokio::time::sleep(if is_built { IDLE_MAX } else { RETRY_DELAY }).await;
        let Some((cache, slot)) = cache.upgrade().zip(slot.upgrade()) else { return };
        if !(is_built && slot.is_used.swap(false, Ordering::Relaxed)) {
            cache.graphs.slots.lock().remove(&key);
            return;
        }
    }
}

/// Returns `None` if the index is replaced meanwhile.
async fn build(
    packs: &PackCache,
    manifest: &Manifest,
    opened: &OpenedIndex,
    layout: IndexLayout,
    metric: Metric,
    is_wanted: impl Fn() -> bool,
) -> Result<Option<Box<dyn RowGraph>>, ReadError> {
    let record = &opened.record;
    let failed = |source| opened.error(source);
    let namespace = manifest.namespace(opened.index.space().namespace()).ok_or_else(|| opened.mismatch())?;
    let space =
        VectorSpace::new(namespace.id, &record.field, record.dimension.into(), metric).map_err(failed)?;
    let mut graph = layout.new_graph(space, record.vectors as usize).map_err(failed)?;
    let threads = background_threads();
    let mut parts = std::pin::pin!(packs.index_vectors(manifest, namespace, record));
    let mut rows = 0;
    while let Some(part) = parts.try_next().await? {
        rows += part.addresses.len();
        let extend = move || graph.extend(part.values(), threads).map(|()| graph);
        graph = usage::spawn_blocking(extend).await?.map_err(failed)?;
        if !is_wanted() {
            return Ok(None);
        }
    }
    // Searches take the graph's rows for those of the index.
    if rows != record.vectors as usize {
        return Err(opened.mismatch());
    }
    let finish = move || {
        graph.finish(threads);
        graph
    };
    Ok(Some(usage::spawn_blocking(finish).await?))
}

/// Leaves half of the cores to queries.
pub(super) fn background_threads() -> Threads {
    Threads {
        count: std::thread::available_parallelism().map_or(1, usize::from).div_ceil(2),
        run: usage::on_threads,
    }
}
