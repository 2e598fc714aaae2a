//! The state of an aggregation: its groups, each with a key, a row count and the state of every function.
//!
//! A key is a time bucket followed by the values of a series. Keys are stored back to back, because there may
//! be millions.

use super::functions::FunctionState;
use super::kinds::KindCounts;
use crate::plan::StateMemory;
use crate::plan::cell::Cell;
use hashbrown::HashTable;
use rustc_hash::FxHashSet;
use serde::{Deserialize, Serialize};
use siltstone_core::bytes::prefetch;
use siltstone_core::{NamespaceId, varint};
use siltstone_query::Function;
use siltstone_segment::RowPosition;
use xxhash_rust::xxh3::xxh3_64;

const BUCKET_BYTES: usize = size_of::<i64>();

/// Memory is reserved in steps. The first step is free, because most aggregations have few groups.
const RESERVE_STEP_BYTES: u64 = 32 << 10;

/// The number of keys whose lookups overlap.
pub(super) const LOOKUP_KEYS: usize = 64;

/// Below this many groups, the table fits in the CPU cache.
const PREFETCH_GROUPS_MIN: usize = 4096;

/// The groups of an aggregation.
#[derive(Default, Serialize, Deserialize)]
pub(crate) struct Groups {
    #[serde(with = "serde_bytes")]
    keys: Vec<u8>,
    ends: Vec<u32>,
    pub(super) counts: Vec<u64>,
    pub(super) functions: Vec<FunctionState>,
    /// Whether the groups did not fit into memory and were discarded.
    pub(crate) is_overflow: bool,
    /// The oldest row that a LogQL pipeline cannot turn into a finite sample. The groups are incomplete if
    /// there is one.
    pub(crate) rejected: Option<(RowPosition, NamespaceId)>,
    /// Whether there are more series than the input allows. The groups are then incomplete.
    #[serde(skip)]
    pub(crate) has_excess_series: bool,
    /// Whether a lack of memory may have replaced exact values with sketches.
    #[serde(skip)]
    pub(super) is_compacted: bool,
    /// The number of groups when the series were last counted.
    #[serde(skip)]
    counted_groups: usize,
    /// Groups with the upper half of their key's hash, so that growing the table reads no keys.
    #[serde(skip)]
    table: HashTable<(u32, u32)>,
    #[serde(skip)]
    reserved_bytes: u64,
}

/// Replaces `key` with the key of a bucket and a series.
#[inline]
pub(crate) fn write_key<'v>(key: &mut Vec<u8>, bucket: i64, values: impl Iterator<Item = Option<&'v str>>) {
    key.clear();
    append_key(key, bucket, values);
}

#[inline]
pub(super) fn append_key<'v>(key: &mut Vec<u8>, bucket: i64, values: impl Iterator<Item = Option<&'v str>>) {
    key.extend_from_slice(&bucket.to_le_bytes());
    for value in values {
        varint::put(key, value.map_or(0, |text| text.len() as u64 + 1));
        key.extend_from_slice(value.unwrap_or_default().as_bytes());
    }
}

/// Returns the part of a key that identifies its series.
pub(super) fn series_of(key: &[u8]) -> &[u8] {
    key.get(BUCKET_BYTES..).unwrap_or_default()
}

fn hash_of(key: &[u8]) -> u32 {
    (xxh3_64(key) >> 32) as u32
}

fn spread(hash: u32) -> u64 {
    u64::from(hash) << 32 | u64::from(hash)
}

impl Groups {
    /// Returns the single group of an aggregation without keys that has no matches.
    pub(crate) fn of_no_rows(functions: &[Function]) -> Self {
        let mut groups = Self::default();
        groups.insert(&[]);
        groups.grow_functions(functions.iter().copied());
        groups
    }

    /// Whether one state serves both functions.
    pub(crate) fn shares_state(one: Function, other: Function) -> bool {
        FunctionState::new(one).is_of(other)
    }

    pub(crate) const fn len(&self) -> usize {
        self.ends.len()
    }

    pub(super) const fn key_bytes(&self) -> usize {
        self.keys.len()
    }

    #[inline]
    fn key(&self, group: u32) -> &[u8] {
        let start = (group as usize).checked_sub(1).map_or(0, |before| self.ends[before]);
        &self.keys[start as usize..self.ends[group as usize] as usize]
    }

    pub(crate) fn bucket(&self, group: u32) -> i64 {
        self.key(group).first_chunk().map_or(0, |bytes| i64::from_le_bytes(*bytes))
    }

    /// Returns the values of a group's series, followed by `None` forever.
    pub(crate) fn values(&self, group: u32) -> impl Iterator<Item = Option<&str>> {
        let mut rest = series_of(self.key(group));
        let next = move || {
            let len = varint::take(&mut rest).ok()?.checked_sub(1)?;
            str::from_utf8(rest.split_off(..usize::try_from(len).ok()?)?).ok()
        };
        std::iter::repeat_with(next)
    }

    /// Returns the number of rows in a group.
    pub(crate) fn count(&self, group: u32) -> u64 {
        self.counts[group as usize]
    }

    /// Returns the result of the function at `index` for the union of some groups, and whether it is
    /// approximate.
    pub(crate) fn finish(&mut self, index: usize, function: Function, groups: &[u32]) -> (Cell, bool) {
        self.functions[index].get_mut().finish(function, groups)
    }

    /// Returns the result of the [`Function::Kinds`] at `index`. It is empty for any other function.
    pub(crate) fn kinds(&self, index: usize) -> KindCounts {
        self.functions.get(index).map(FunctionState::kinds).unwrap_or_default()
    }

    /// Returns all groups, ordered so that those of a series are adjacent and ascend in time.
    pub(crate) fn by_series(&self) -> Vec<u32> {
        let mut groups: Vec<u32> = (0..self.len() as u32).collect();
        if groups.iter().any(|group| self.bucket(*group) != self.bucket(0)) {
            groups.sort_unstable_by_key(|group| (series_of(self.key(*group)), self.bucket(*group)));
        }
        groups
    }

    pub(crate) fn is_same_series(&self, left: u32, right: u32) -> bool {
        series_of(self.key(left)) == series_of(self.key(right))
    }

    /// Returns the group of a key, adding it if it is new. The caller then grows the functions.
    #[inline]
    pub(super) fn insert(&mut self, key: &[u8]) -> u32 {
        self.insert_hashed(hash_of(key), key)
    }

    /// [Inserts](Self::insert) about [`LOOKUP_KEYS`] keys in order. Among many groups, each step of a lookup
    /// misses the cache, so a step is taken for all keys before the next one.
    pub(super) fn insert_batch<'k>(&mut self, keys: impl Iterator<Item = &'k [u8]>) -> Vec<u32> {
        let hashed = Vec::from_iter(keys.map(|key| (hash_of(key), key)));
        if self.len() >= PREFETCH_GROUPS_MIN {
            let likely = Vec::from_iter(hashed.iter().filter_map(|(hash, _)| {
                self.table.find(spread(*hash), |(_, other)| other == hash).map(|(group, _)| *group)
            }));
            likely.into_iter().for_each(|group| prefetch(self.key(group)));
        }
        hashed.into_iter().map(|(hash, key)| self.insert_hashed(hash, key)).collect()
    }

    #[inline]
    fn insert_hashed(&mut self, hash: u32, key: &[u8]) -> u32 {
        if let Some(group) = self.find(hash, key) {
            return group;
        }
        let group = self.len() as u32;
        self.keys.extend_from_slice(key);
        self.ends.push(self.keys.len() as u32);
        self.counts.push(0);
        self.table.insert_unique(spread(hash), (group, hash), |(_, hash)| spread(*hash));
        group
    }

    #[inline]
    fn find(&self, hash: u32, key: &[u8]) -> Option<u32> {
        let found = self.table.find(spread(hash), |(group, other)| *other == hash && self.key(*group) == key);
        found.map(|(group, _)| *group)
    }

    pub(super) fn contains(&self, key: &[u8]) -> bool {
        self.find(hash_of(key), key).is_some()
    }

    /// Keeps the groups whose number, key and count are accepted. There must be no functions.
    pub(super) fn retain(&mut self, mut is_kept: impl FnMut(u32, &[u8], u64) -> bool) {
        let mut kept = Self { reserved_bytes: self.reserved_bytes, ..Self::default() };
        for (group, count) in (0..).zip(&self.counts) {
            if is_kept(group, self.key(group), *count) {
                let new = kept.insert(self.key(group));
                kept.counts[new as usize] = *count;
            }
        }
        *self = kept;
    }

    /// Gives every group a state in each function.
    pub(super) fn grow_functions(&mut self, functions: impl Iterator<Item = Function>) {
        let (groups, known) = (self.len(), self.functions.len());
        self.functions.extend(functions.skip(known).map(FunctionState::new));
        self.functions.iter_mut().for_each(|function| function.get_mut().grow(groups));
    }

    pub(super) fn merge(
        &mut self,
        other: Self,
        functions: impl Iterator<Item = Function>,
        memory: &StateMemory,
    ) {
        self.rejected = self.rejected.into_iter().chain(other.rejected).min();
        self.has_excess_series |= other.has_excess_series;
        if self.is_overflow || other.is_overflow {
            memory.reservation.release(other.reserved_bytes);
            return self.overflow(memory);
        }
        self.add_groups(other, functions);
    }

    pub(super) fn add_groups(&mut self, other: Self, functions: impl Iterator<Item = Function>) {
        self.reserved_bytes += other.reserved_bytes;
        let (mut keys, mut groups) = ((0..other.len() as u32).map(|group| other.key(group)), Vec::new());
        while groups.len() < other.len() {
            groups.append(&mut self.insert_batch(keys.by_ref().take(LOOKUP_KEYS)));
        }
        self.grow_functions(functions);
        for (group, more) in groups.iter().zip(other.counts) {
            self.counts[*group as usize] = self.counts[*group as usize].saturating_add(more);
        }
        self.functions
            .iter_mut()
            .zip(other.functions)
            .for_each(|(function, other)| function.merge(other, &groups));
    }

    /// Checks a limit on the series. To save time, they are counted only after the groups have doubled.
    pub(super) fn check_series(&mut self, series_max: usize) {
        if self.len() > series_max.max(2 * self.counted_groups) {
            self.counted_groups = self.len();
            let mut seen = FxHashSet::default();
            let distinct = (0..self.len() as u32).filter(|group| seen.insert(series_of(self.key(*group))));
            self.has_excess_series = distinct.take(series_max + 1).count() > series_max;
        }
    }

    /// Keeps the state within its memory: first with sketches, and then by giving up if the aggregation can
    /// be split into several passes.
    pub(super) fn fit(&mut self, memory: &StateMemory, splits_buckets: bool) {
        if self.reserve(memory) {
            return;
        }
        self.is_compacted = true;
        self.functions.iter_mut().for_each(|function| function.get_mut().compact());
        if !self.reserve(memory)
            && (1..self.len() as u32).any(|group| splits_buckets || !self.is_same_series(0, group))
        {
            self.overflow(memory);
        }
    }

    /// Adds to the bucket of each group. The state must be decoded, so that it has no hash table.
    pub(super) fn shift_buckets(&mut self, by: i64) {
        for start in std::iter::once(&0).chain(&self.ends).take(self.ends.len()) {
            if let Some(bucket) = self.keys[*start as usize..].first_chunk_mut::<BUCKET_BYTES>() {
                *bucket = (i64::from_le_bytes(*bucket) + by).to_le_bytes();
            }
        }
    }

    pub(super) fn memory_bytes(&self) -> u64 {
        let functions: usize = self.functions.iter().map(|function| function.get().memory_bytes()).sum();
        (self.keys.capacity() + self.ends.capacity() * 12 + self.table.capacity() * 10 + functions) as u64
    }

    pub(super) fn reserve(&mut self, memory: &StateMemory) -> bool {
        let bytes = self.memory_bytes();
        if self.reserved_bytes > bytes {
            memory.reservation.release(std::mem::replace(&mut self.reserved_bytes, bytes) - bytes);
        }
        let lacking = bytes - self.reserved_bytes;
        // Key offsets have 32 bits.
        if bytes > memory.bytes_max.min(1 << 30)
            || (lacking >= RESERVE_STEP_BYTES && !memory.reservation.try_reserve(lacking))
        {
            return false;
        }
        self.reserved_bytes += if lacking >= RESERVE_STEP_BYTES { lacking } else { 0 };
        true
    }

    fn overflow(&mut self, memory: &StateMemory) {
        memory.reservation.release(self.reserved_bytes);
        *self = Self { is_overflow: true, rejected: self.rejected, ..Self::default() };
    }

    pub(super) fn is_valid(&self, functions: impl Iterator<Item = Function> + Clone) -> bool {
        let is_complete = |(state, function): (&FunctionState, Function)| {
            state.is_of(function) && state.get().len() == self.len()
        };
        self.ends.is_sorted()
            && self.ends.last().is_none_or(|end| *end as usize <= self.keys.len())
            && self.counts.len() == self.len()
            && (self.functions.len() == functions.clone().count()
                || (self.functions.is_empty() && self.len() == 0))
            && self.functions.iter().zip(functions).all(is_complete)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn batches_number_many_keys_by_their_first_appearance() {
        let distinct = 2 * PREFETCH_GROUPS_MIN as u32 + 1;
        // Each key is repeated within its batch, and again after all others.
        let numbers = Vec::from_iter((0..4 * distinct).map(|index| index / 2 % distinct));
        let (keys, mut state) = (Vec::from_iter(numbers.iter().map(u32::to_string)), Groups::default());
        let groups =
            keys.chunks(LOOKUP_KEYS).flat_map(|keys| state.insert_batch(keys.iter().map(String::as_bytes)));
        assert_eq!(Vec::from_iter(groups), numbers);
    }
}
