//! Interning of repeated values. The tables hold only numbers, so clearing them frees nothing and the next
//! block reuses them.

use super::TagColumn;
use hashbrown::HashTable;
use hashbrown::hash_table::Entry;
use rustc_hash::FxHasher;
use siltstone_core::pattern::PatternHash;
use std::hash::Hasher;

/// Assigns local numbers to patterns.
#[derive(Default)]
pub(super) struct PatternIntern {
    /// The low half of each hash, and the number.
    table: HashTable<(u64, u32)>,
}

impl PatternIntern {
    pub(super) fn with_capacity(patterns: usize) -> Self {
        Self { table: HashTable::with_capacity(patterns) }
    }

    pub(super) fn clear(&mut self) {
        self.table.clear();
    }

    /// Returns the number of a pattern, which is the next one if it is new. `is_same` confirms a hash match
    /// by comparing bytes.
    pub(super) fn number(&mut self, hash: PatternHash, is_same: impl Fn(usize) -> bool) -> usize {
        let (hash, next) = (hash.0 as u64, self.table.len());
        let is_known = |(known, number): &(u64, u32)| *known == hash && is_same(*number as usize);
        match self.table.entry(hash, is_known, |(known, _)| *known) {
            Entry::Occupied(known) => known.get().1 as usize,
            Entry::Vacant(place) => place.insert((hash, next as u32)).get().1 as usize,
        }
    }
}

/// Assigns local numbers to the values of a tag column.
#[derive(Default)]
pub(super) struct TagIntern {
    table: HashTable<u32>,
}

impl TagIntern {
    pub(super) fn clear(&mut self) {
        self.table.clear();
    }

    /// Appends a row with `value` to `column`.
    pub(super) fn push(&mut self, column: &mut TagColumn, value: &str) {
        let last = column.ids.last().copied();
        let number = match last {
            // Adjacent rows usually come from the same pod.
            Some(last) if column.values[last as usize] == value => last,
            _ => self.number(&mut column.values, value),
        };
        column.ids.push(number);
    }

    /// Returns the index of `value` in `values`, appending it if new.
    pub(super) fn number(&mut self, values: &mut Vec<String>, value: &str) -> u32 {
        let hash = hash_of(value.as_bytes());
        if let Some(number) = self.table.find(hash, |number| values[*number as usize] == value) {
            return *number;
        }
        let number = values.len() as u32;
        self.table.insert_unique(hash, number, |number| hash_of(values[*number as usize].as_bytes()));
        values.push(value.to_owned());
        number
    }
}

/// A hash for in-memory tables only.
pub(super) fn hash_of(bytes: &[u8]) -> u64 {
    let mut hasher = FxHasher::default();
    hasher.write(bytes);
    hasher.finish()
}
