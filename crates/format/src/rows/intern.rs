//! Interning of repeated values. The tables hold only numbers, so clearing them frees nothing and the next
//! block reuses them.

use super::{Pattern, TagColumn};
use hashbrown::HashTable;
use rustc_hash::FxHasher;
use siltstone_core::pattern::PatternHash;
use std::hash::Hasher;
use std::sync::Arc;

/// Assigns local numbers to patterns.
#[derive(Default)]
pub(super) struct PatternIntern {
    table: HashTable<u32>,
}

impl PatternIntern {
    pub(super) fn clear(&mut self) {
        self.table.clear();
    }

    /// Returns the index of the pattern in `patterns`, appending it if new. Hash matches are confirmed by
    /// comparing bytes.
    pub(super) fn number(
        &mut self,
        patterns: &mut Vec<Pattern>,
        hash: PatternHash,
        bytes: impl AsRef<[u8]> + Into<Arc<[u8]>>,
        slots: u32,
    ) -> u32 {
        let place = |hash: PatternHash| hash.0 as u64;
        let is_same = |number: &u32| {
            let known = &patterns[*number as usize];
            known.hash == hash && *known.bytes == *bytes.as_ref()
        };
        if let Some(number) = self.table.find(place(hash), is_same) {
            return *number;
        }
        let number = patterns.len() as u32;
        self.table.insert_unique(place(hash), number, |number| place(patterns[*number as usize].hash));
        patterns.push(Pattern { hash, bytes: bytes.into(), slots, mask: super::DerivedValue::default() });
        number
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
