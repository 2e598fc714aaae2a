//! The shared routers of a process. A vector field has one for searches in several namespaces, and one for
//! each large namespace. They are built in the background, and never stored. Until one is ready, and for
//! indexes that it lacks, a search uses each index's own graph.

use super::OpenedIndex;
use super::memory::{CacheKey, CacheKind, MemoryCache};
use super::vector_graphs::background_threads;
use crate::usage::WorkContext;
use parking_lot::{Mutex, RwLock};
use siltstone_core::{NamespaceId, VectorIndexId};
use siltstone_vector::clustered::{RouterGroups, SharedRouter};
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::{Duration, Instant};

/// A router across namespaces is built when a search has at least this many indexes that it lacks, with at
/// least 1/N of the search's lists.
const MISSING_INDEXES_MIN: usize = 16;
const MISSING_LISTS_SHARE: usize = 512;

/// The same for the router of one namespace, counting only indexes that have a graph.
const MISSING_GRAPHS_MIN: usize = 3;

/// After a build, the next one of its kind waits this many times as long as it took.
const PAUSE_FACTOR: u32 = 10;
const PAUSE_MIN: Duration = Duration::from_secs(1);

/// A router is not replaced by a much smaller one unless no search has needed its size for this long. That
/// of one namespace is then dropped.
const IDLE_MAX: Duration = Duration::from_secs(600);

/// Searches check this often whether a router in use must be rebuilt, which takes the write lock.
const CHECK_INTERVAL: Duration = Duration::from_secs(1);

/// All routers together take at most 1/N of the cache.
const MEMORY_SHARE: u64 = 3;

#[derive(Clone, PartialEq, Eq, PartialOrd, Ord)]
struct RouterKey {
    /// A search in one namespace never depends on the data of others (NS-1).
    namespace: Option<NamespaceId>,
    field: String,
    dimension: u16,
}

struct HeldRouter {
    router: Arc<SharedRouter>,
    indexes: Vec<(NamespaceId, VectorIndexId)>,
    bytes: u64,
    needed_at: Instant,
}

#[derive(Default)]
struct State {
    routers: BTreeMap<RouterKey, HeldRouter>,
    /// Of each field's last router across namespaces, even if that was dropped.
    groups: BTreeMap<RouterKey, RouterGroups>,
    is_building: bool,
    /// For routers across namespaces, and for the others.
    paused_until: [Option<Instant>; 2],
}

pub(super) struct RouterCache {
    memory: Arc<MemoryCache>,
    state: RwLock<State>,
    /// Held during a build, so that a purge also sees the router that is being built.
    build_turn: Mutex<()>,
}

impl RouterCache {
    pub(super) fn new(memory: Arc<MemoryCache>) -> Self {
        Self { memory, state: RwLock::default(), build_turn: Mutex::default() }
    }

    /// `indexes` must be of one field.
    pub(super) fn get(self: &Arc<Self>, indexes: &[&Arc<OpenedIndex>]) -> Option<Arc<SharedRouter>> {
        let first = indexes.first()?;
        let namespace = Some(first.index.space().namespace())
            .filter(|id| indexes.iter().all(|opened| opened.index.space().namespace() == *id));
        let costly = || indexes.iter().filter(|opened| namespace.is_none() || opened.index.has_graph());
        let missing_min = if namespace.is_some() { MISSING_GRAPHS_MIN } else { MISSING_INDEXES_MIN };
        costly().nth(missing_min - 1)?;
        let key =
            RouterKey { namespace, field: first.record.field.clone(), dimension: first.record.dimension };
        let now = Instant::now();
        if let Some(held) = self.state.read().routers.get(&key)
            && now - held.needed_at < CHECK_INTERVAL
        {
            return Some(held.router.clone());
        }
        let lists_of = |opened: &&Arc<OpenedIndex>| opened.index.list_count();
        let lists: usize = indexes.iter().map(lists_of).sum();
        let kind = usize::from(namespace.is_some());
        let mut state = self.state.write();
        let held = state.routers.get_mut(&key).map(|held| {
            held.needed_at = if 2 * lists >= held.router.list_count() { now } else { held.needed_at };
            (held.router.clone(), held.needed_at == now || now - held.needed_at > IDLE_MAX)
        });
        let (router, may_replace) =
            held.map_or((None, true), |(router, may_replace)| (Some(router), may_replace));
        if !may_replace || state.is_building || state.paused_until[kind].is_some_and(|until| now < until) {
            return router;
        }
        self.remove(&mut state, |key, held| key.namespace.is_some() && now - held.needed_at > IDLE_MAX);
        let missing =
            costly().filter(|opened| router.as_ref().is_none_or(|router| !router.covers(opened.record.id.0)));
        let bytes = SharedRouter::bytes_for(lists, key.dimension.into()) as u64;
        let others: u64 =
            state.routers.iter().filter(|(other, _)| **other != key).map(|(_, held)| held.bytes).sum();
        if missing.clone().count() >= missing_min
            && missing.map(lists_of).sum::<usize>() * MISSING_LISTS_SHARE >= lists
            && others + bytes <= self.memory.held(CacheKind::VectorIndexes).bytes_max / MEMORY_SHARE
        {
            let (cache, context, indexes) = (
                self.clone(),
                WorkContext::current().detached(),
                indexes.iter().copied().cloned().collect::<Vec<_>>(),
            );
            self.memory.set_aside(CacheKind::VectorIndexes, 0, bytes);
            // Not a thread of the runtime, which would delay a shutdown until the build ends.
            let build = move || {
                let _turn = cache.build_turn.lock();
                let begun = Instant::now();
                context.enter(|| cache.build(key, &indexes, bytes));
                let mut state = cache.state.write();
                state.is_building = false;
                state.paused_until[kind] =
                    Some(Instant::now() + (begun.elapsed() * PAUSE_FACTOR).max(PAUSE_MIN));
            };
            state.is_building =
                std::thread::Builder::new().name("vector-router".to_owned()).spawn(build).is_ok();
            if !state.is_building {
                self.memory.set_aside(CacheKind::VectorIndexes, bytes, 0);
            }
        }
        router
    }

    /// Replaces the routers that hold the list centres of a purged index with routers over their other
    /// indexes. Blocks; searches use the old routers meanwhile.
    pub(super) fn forget(&self, is_purged: impl Fn(NamespaceId, VectorIndexId) -> bool) {
        let _turn = self.build_turn.lock();
        let has_purged =
            |held: &HeldRouter| held.indexes.iter().any(|(namespace, index)| is_purged(*namespace, *index));
        let mut affected = Vec::new();
        for (key, held) in self.state.read().routers.iter().filter(|(_, held)| has_purged(held)) {
            let kept = held.indexes.iter().filter(|(namespace, index)| !is_purged(*namespace, *index));
            let opened = kept.filter_map(|(_, index)| self.memory.get(&CacheKey::VectorIndex(*index)));
            let bytes = SharedRouter::bytes_for(held.router.list_count(), key.dimension.into()) as u64;
            affected.push((key.clone(), opened.collect::<Vec<_>>(), bytes));
        }
        for (key, indexes, bytes) in affected {
            self.memory.set_aside(CacheKind::VectorIndexes, 0, bytes);
            self.build(key, &indexes, bytes);
        }
        // These had too few other lists for a router.
        self.remove(&mut self.state.write(), |_, held| has_purged(held));
    }

    fn remove(&self, state: &mut State, is_removed: impl Fn(&RouterKey, &HeldRouter) -> bool) {
        for (key, held) in state.routers.extract_if(.., |key, held| is_removed(key, held)) {
            state.paused_until[usize::from(key.namespace.is_some())] = None;
            self.memory.set_aside(CacheKind::VectorIndexes, held.bytes, 0);
        }
    }

    /// The caller has set `bytes` aside.
    fn build(&self, key: RouterKey, indexes: &[Arc<OpenedIndex>], bytes: u64) {
        let (begun, members) =
            (Instant::now(), indexes.iter().map(|opened| (opened.record.id.0, &opened.index)));
        let earlier = self.state.read().groups.get(&key).cloned().unwrap_or_default();
        let built = SharedRouter::build(&members.collect::<Vec<_>>(), &earlier, background_threads());
        let (mut state, elapsed) = (self.state.write(), begun.elapsed());
        let kept = built.as_ref().map_or(0, |(router, _)| router.memory_bytes() as u64);
        let replaced = built.map_or(0, |(router, groups)| {
            tracing::info!(
                field = key.field,
                indexes = indexes.len(),
                lists = router.list_count(),
                ?elapsed,
                "built the shared vector router"
            );
            let indexes =
                indexes.iter().map(|opened| (opened.index.space().namespace(), opened.record.id)).collect();
            if key.namespace.is_none() {
                state.groups.insert(key.clone(), groups);
            }
            state
                .routers
                .insert(
                    key,
                    HeldRouter { router: Arc::new(router), indexes, bytes: kept, needed_at: Instant::now() },
                )
                .map_or(0, |held| held.bytes)
        });
        self.memory.set_aside(CacheKind::VectorIndexes, bytes + replaced, kept);
    }
}
