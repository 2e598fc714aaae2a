//! The shared routers of a process, one for each vector field. They serve only searches in several
//! namespaces, are built in the background, and are never stored. Until one is ready, and for indexes that it
//! lacks, a search uses each index's own graph.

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

/// A router is built when a search has at least this many indexes that it lacks, with at least 1/N of the
/// search's lists.
const MISSING_INDEXES_MIN: usize = 16;
const MISSING_LISTS_SHARE: usize = 512;

/// After a build, the next one waits this many times as long as it took.
pub(super) const PAUSE_FACTOR: u32 = 10;
const PAUSE_MIN: Duration = Duration::from_secs(1);

/// A router is not replaced by a much smaller one unless no search has needed its size for this long.
const IDLE_MAX: Duration = Duration::from_secs(600);

/// Searches check this often whether a router in use must be rebuilt, which takes the write lock.
const CHECK_INTERVAL: Duration = Duration::from_secs(1);

/// All routers together take at most 1/N of the cache.
const MEMORY_SHARE: u64 = 3;

/// A field's name and dimension.
type FieldKey = (String, u16);

struct HeldRouter {
    router: Arc<SharedRouter>,
    indexes: Vec<(NamespaceId, VectorIndexId)>,
    bytes: u64,
    needed_at: Instant,
}

#[derive(Default)]
struct State {
    routers: BTreeMap<FieldKey, HeldRouter>,
    /// Of each field's last router, even if that was dropped.
    groups: BTreeMap<FieldKey, RouterGroups>,
    is_building: bool,
    paused_until: Option<Instant>,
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
        let record = &indexes.first().filter(|_| indexes.len() >= MISSING_INDEXES_MIN)?.record;
        let (field, now) = ((record.field.clone(), record.dimension), Instant::now());
        if let Some(held) = self.state.read().routers.get(&field)
            && now - held.needed_at < CHECK_INTERVAL
        {
            return Some(held.router.clone());
        }
        let lists_of = |opened: &&Arc<OpenedIndex>| opened.index.list_count();
        let lists: usize = indexes.iter().map(lists_of).sum();
        // A much smaller search neither keeps the router alive nor replaces it.
        if let Some(held) = self.state.read().routers.get(&field)
            && 2 * lists < held.router.list_count()
            && now - held.needed_at <= IDLE_MAX
        {
            return Some(held.router.clone());
        }
        let mut state = self.state.write();
        let held = state.routers.get_mut(&field).map(|held| {
            held.needed_at = if 2 * lists >= held.router.list_count() { now } else { held.needed_at };
            (held.router.clone(), held.needed_at == now || now - held.needed_at > IDLE_MAX)
        });
        let (router, may_replace) =
            held.map_or((None, true), |(router, may_replace)| (Some(router), may_replace));
        if !may_replace || state.is_building || state.paused_until.is_some_and(|until| now < until) {
            return router;
        }
        let missing = indexes
            .iter()
            .filter(|opened| router.as_ref().is_none_or(|router| !router.covers(opened.record.id.0)));
        let bytes = SharedRouter::bytes_for(lists, record.dimension.into()) as u64;
        let others: u64 =
            state.routers.iter().filter(|(other, _)| **other != field).map(|(_, held)| held.bytes).sum();
        if missing.clone().count() >= MISSING_INDEXES_MIN
            && missing.map(lists_of).sum::<usize>() * MISSING_LISTS_SHARE >= lists
            && others + bytes <= self.memory.held(CacheKind::VectorIndexes).bytes_max / MEMORY_SHARE
        {
            let (cache, context, mut indexes) = (
                self.clone(),
                WorkContext::current().detached(),
                indexes.iter().copied().cloned().collect::<Vec<_>>(),
            );
            self.memory.set_aside(CacheKind::VectorIndexes, 0, bytes);
            // Not a thread of the runtime, which would delay a shutdown until the build ends.
            let build = move || {
                let _turn = cache.build_turn.lock();
                // A purge may have evicted some since the search opened them (DL-2).
                indexes.retain(|opened| cache.memory.contains(&CacheKey::VectorIndex(opened.record.id)));
                let begun = Instant::now();
                context.enter(|| cache.build(field, &indexes, bytes));
                let mut state = cache.state.write();
                state.is_building = false;
                state.paused_until = Some(Instant::now() + (begun.elapsed() * PAUSE_FACTOR).max(PAUSE_MIN));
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
        for (field, held) in self.state.read().routers.iter().filter(|(_, held)| has_purged(held)) {
            let kept = held.indexes.iter().filter(|(namespace, index)| !is_purged(*namespace, *index));
            let opened = kept.filter_map(|(_, index)| self.memory.get(&CacheKey::VectorIndex(*index)));
            let bytes = SharedRouter::bytes_for(held.router.list_count(), field.1.into()) as u64;
            affected.push((field.clone(), opened.collect::<Vec<_>>(), bytes));
        }
        for (field, indexes, bytes) in affected {
            self.memory.set_aside(CacheKind::VectorIndexes, 0, bytes);
            self.build(field, &indexes, bytes);
        }
        // These had too few other lists for a router.
        let mut state = self.state.write();
        let dropped = state.routers.extract_if(.., |_, held| has_purged(held));
        let bytes = dropped.map(|(_, held)| held.bytes).sum();
        state.paused_until.take_if(|_| bytes > 0);
        self.memory.set_aside(CacheKind::VectorIndexes, bytes, 0);
    }

    /// The caller has set `bytes` aside.
    fn build(&self, field: FieldKey, indexes: &[Arc<OpenedIndex>], bytes: u64) {
        let (begun, members) =
            (Instant::now(), indexes.iter().map(|opened| (opened.record.id.0, &opened.index)));
        let earlier = self.state.read().groups.get(&field).cloned().unwrap_or_default();
        let built = SharedRouter::build(&members.collect::<Vec<_>>(), &earlier, background_threads());
        let (mut state, elapsed) = (self.state.write(), begun.elapsed());
        let kept = built.as_ref().map_or(0, |(router, _)| router.memory_bytes() as u64);
        let replaced = built.map_or(0, |(router, groups)| {
            tracing::info!(
                field = field.0,
                indexes = indexes.len(),
                lists = router.list_count(),
                ?elapsed,
                "built the shared vector router"
            );
            let indexes =
                indexes.iter().map(|opened| (opened.index.space().namespace(), opened.record.id)).collect();
            state.groups.insert(field.clone(), groups);
            state
                .routers
                .insert(
                    field,
                    HeldRouter { router: Arc::new(router), indexes, bytes: kept, needed_at: Instant::now() },
                )
                .map_or(0, |held| held.bytes)
        });
        self.memory.set_aside(CacheKind::VectorIndexes, bytes + replaced, kept);
    }
}
