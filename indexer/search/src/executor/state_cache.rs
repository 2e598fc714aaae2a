//! Caches a plan's state for each segment, or part of one, that is entirely within the time range.

use super::erased::State;
use super::{LeafTask, QueryError, Round};
use crate::plan::{CACHED_STATE_BYTES_MAX, CollectorKey};
use siltstone_runtime::cluster::encode;
use siltstone_runtime::read::PlanStateKey;
use siltstone_runtime::usage::{self, StageTimer};
use siltstone_segment::LeafPart;
use std::sync::atomic::{AtomicBool, Ordering};
use xxhash_rust::xxh3::xxh3_128;

impl Round {
    /// Returns the key of a unit's state and its first bucket, if it may be cached.
    fn cache_key(
        &self,
        LeafTask { namespace, leaf }: &LeafTask,
        part: LeafPart,
    ) -> Option<(PlanStateKey, i64)> {
        let is_covered = namespace.range.intersect(&self.range).covers(leaf.bounds_ns);
        let segment = leaf.segment().filter(|_| is_covered && leaf.index().is_none())?;
        let CollectorKey { parameters, first_bucket } = self.plan.cache_key(leaf.rows, leaf.bounds_ns)?;
        let digest = (*namespace.digest.get_or_init(|| Some(xxh3_128(&encode(&namespace.expr).ok()?))))?;
        let input = (&*namespace.name, digest.to_le_bytes(), leaf.deleted.version(), part.index, part.count);
        let key = encode(&(self.plan.name(), &*parameters, input)).ok()?;
        Some((PlanStateKey::new(segment.id, &key), first_bucket))
    }

    /// Removes the units whose state is cached, and returns their merged state.
    pub(super) fn take_cached(&self, units: &mut Vec<(&LeafTask, LeafPart)>) -> Option<State> {
        let (timer, before, mut rows) = (StageTimer::start("state cache"), units.len(), 0);
        let mut state = self.plan.empty_state();
        let cached = |task: &LeafTask, part: LeafPart| {
            let (key, first_bucket) = self.cache_key(task, part)?;
            self.plan.decode_state(&self.context.segments().plan_state(&key)?, first_bucket)
        };
        units.retain(|(task, part)| {
            let Some(found) = cached(task, *part) else { return true };
            self.plan.merge(&mut state, found, &self.memory);
            rows += task.leaf.rows / part.count as u64;
            false
        });
        (units.len() < before).then(|| {
            timer.finish(rows);
            state
        })
    }

    /// Adds the matches of a leaf that is entirely within the time range.
    pub(super) fn collect_and_cache(
        &self,
        task: &LeafTask,
        part: LeafPart,
        state: &mut State,
        is_caching: &AtomicBool,
        collect: impl FnOnce(&mut State) -> Result<(), QueryError>,
    ) -> Result<(), QueryError> {
        let key = is_caching.load(Ordering::Relaxed).then(|| self.cache_key(task, part));
        let segments = self.context.segments();
        let Some((key, first_bucket)) = key.flatten().filter(|(key, _)| segments.plan_state(key).is_none())
        else {
            return collect(state);
        };
        let mut found = self.plan.empty_state();
        collect(&mut found)?;
        // The state of a stopped query is incomplete.
        usage::check()?;
        if !self.plan.is_cacheable(&found, task.leaf.rows / part.count as u64) {
            // The other states are probably too large as well. The empty entry lets the next query try them.
            is_caching.store(false, Ordering::Relaxed);
            segments.keep_plan_state(key, &[]);
        } else if let Some(bytes) = self.plan.encode_state(&found, first_bucket)
            && bytes.len() <= CACHED_STATE_BYTES_MAX
        {
            segments.keep_plan_state(key, &bytes);
        }
        self.plan.merge(state, found, &self.memory);
        Ok(())
    }
}
