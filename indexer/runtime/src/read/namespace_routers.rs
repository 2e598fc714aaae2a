//! Routers over the large indexes of one namespace. They build in a fraction of a second, so unlike those
//! across namespaces (`vector_routers`) they are ordinary items of the memory cache.

use super::OpenedIndex;
use super::memory::{CacheKey, CacheKind, MemoryCache};
use super::vector_graphs::background_threads;
use super::vector_routers::PAUSE_FACTOR;
use crate::usage::WorkContext;
use parking_lot::Mutex;
use siltstone_vector::clustered::{RouterGroups, SharedRouter};
use std::sync::Arc;
use std::thread::JoinHandle;
use std::time::{Duration, Instant};

/// Fewer graphs are entered about as fast as a router.
const GRAPHS_MIN: usize = 3;

/// A build takes at most 1/N of the cache.
const MEMORY_SHARE: u64 = 8;

/// Builds follow each other until their pauses add up to this. A start needs one for each large namespace.
const DEFERRED_PAUSE_MAX: Duration = Duration::from_secs(60);

#[derive(Default)]
pub(super) struct NamespaceRouters(Mutex<RouterBuildState>);

#[derive(Default)]
struct RouterBuildState {
    /// Returns its start and its duration.
    running: Option<JoinHandle<(Instant, Duration)>>,
    /// When the last pause would end if none had been deferred.
    pauses_end: Option<Instant>,
}

impl RouterBuildState {
    fn join(&mut self) {
        if let Some(Ok((begun, elapsed))) = self.running.take().map(JoinHandle::join) {
            self.pauses_end =
                Some(self.pauses_end.unwrap_or(begun).max(begun) + elapsed * (1 + PAUSE_FACTOR));
        }
    }

    fn is_paused(&self, now: Instant) -> bool {
        self.pauses_end.is_some_and(|end| end > now + DEFERRED_PAUSE_MAX)
    }
}

impl NamespaceRouters {
    /// Blocks until no build holds an index that was evicted earlier (DL-2).
    pub(super) fn wait(&self) {
        self.0.lock().join();
    }

    /// Returns the router over exactly those indexes that have a graph, or else may start building it.
    pub(super) fn get(
        &self,
        memory: &Arc<MemoryCache>,
        indexes: &[&Arc<OpenedIndex>],
        may_build: bool,
    ) -> Option<Arc<SharedRouter>> {
        let members = || indexes.iter().copied().filter(|opened| opened.index.has_graph());
        let dimension = members().nth(GRAPHS_MIN - 1)?.record.dimension;
        let key = CacheKey::VectorRouter(members().map(|opened| opened.record.id).collect());
        if let Some(router) = memory.get_linked(&key) {
            return Some(router);
        }
        let lists = members().map(|opened| opened.index.list_count()).sum();
        let bytes = SharedRouter::bytes_for(lists, dimension.into()) as u64;
        if !may_build || bytes > memory.capacity() / MEMORY_SHARE {
            return None;
        }
        let mut builds =
            self.0.try_lock().filter(|builds| builds.running.as_ref().is_none_or(JoinHandle::is_finished))?;
        builds.join();
        if builds.is_paused(Instant::now()) || !members().all(|opened| is_cached(memory, opened)) {
            return None;
        }
        let memory = Arc::clone(memory);
        let members = members().cloned().collect();
        let context = WorkContext::current().detached();
        let work = move || {
            let begun = Instant::now();
            memory.set_aside(CacheKind::VectorIndexes, 0, bytes);
            context.enter(|| build(&memory, &key, members));
            memory.set_aside(CacheKind::VectorIndexes, bytes, 0);
            (begun, begun.elapsed())
        };
        // Not a thread of the runtime, which would delay a shutdown.
        builds.running = std::thread::Builder::new().name("vector-router".to_owned()).spawn(work).ok();
        None
    }
}

fn is_cached(memory: &MemoryCache, opened: &OpenedIndex) -> bool {
    memory.contains(&CacheKey::VectorIndex(opened.record.id))
}

fn build(memory: &MemoryCache, key: &CacheKey, members: Vec<Arc<OpenedIndex>>) {
    let indexes: Vec<_> = members.iter().map(|opened| (opened.record.id.0, &opened.index)).collect();
    memory.get_or_load(key, &mut || {
        let (router, _) = SharedRouter::build(&indexes, &RouterGroups::default(), background_threads())?;
        let bytes = router.memory_bytes();
        Some((Arc::new(router), bytes))
    });
    // A purge may have evicted an index during the build (DL-2).
    if !members.into_iter().all(|opened| is_cached(memory, &opened)) {
        memory.forget(|other| other == key);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn builds_pause_only_after_a_burst() {
        let (mut builds, start) = (RouterBuildState::default(), Instant::now());
        let mut started = Vec::new();
        for second in (0..30).chain(1_000..1_008) {
            let now = start + Duration::from_secs(second);
            if !builds.is_paused(now) {
                builds.running = Some(std::thread::spawn(move || (now, Duration::from_secs(1))));
                builds.join();
                started.push(second);
            }
        }
        assert_eq!(started, Vec::from_iter((0..=6).chain([17, 28]).chain(1_000..=1_006)));
    }
}
