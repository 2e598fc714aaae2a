//! Distinct byte strings, numbered in order of first appearance.

use super::{LANES, append_range, lanes_at};
use std::ops::Range;
use xxhash_rust::xxh3::xxh3_64;

/// The first `LANES` bytes from position `LANES - n` select `n` bytes.
const LENGTH_MASKS: [[u8; LANES]; 2] = [[0xff; LANES], [0; LANES]];

/// Assigns ids to strings and stores each string once.
#[derive(Default)]
pub struct Interner {
    /// Ids, found by linear probing. Its length is a power of two, and at most a third of it is in use.
    table: Vec<u32>,
    entries: Vec<InternedString>,
    bytes: Vec<u8>,
}

struct InternedString {
    /// The bytes of a short string, which is then found without reading it, or the hash of a longer one.
    key: u128,
    start: usize,
    length: usize,
}

const UNUSED: u32 = u32::MAX;

/// The most bytes that are reserved for each future string.
const RESERVED_BYTES_MAX: usize = 64;

impl Interner {
    /// Returns the id of a string, adding it if it is new.
    #[inline]
    pub fn intern(&mut self, string: &[u8]) -> u32 {
        self.intern_range(string, 0..string.len())
    }

    /// Like [`intern`](Self::intern), for a part of a text.
    #[inline]
    pub fn intern_range(&mut self, text: &[u8], range: Range<usize>) -> u32 {
        let length = range.end - range.start;
        if length > LANES {
            return self.intern_long(text, range);
        }
        let mask = u128::from_le_bytes(lanes_at(LENGTH_MASKS.as_flattened(), LANES - length));
        let key = u128::from_le_bytes(lanes_at(text, range.start)) & mask;
        self.find(key, |entry| entry.length == length)
            .unwrap_or_else(|place| self.insert(place, key, text, range))
    }

    fn intern_long(&mut self, text: &[u8], range: Range<usize>) -> u32 {
        let string = &text[range.clone()];
        let key = xxh3_64(string).into();
        self.find(key, |entry| self.bytes[entry.start..][..entry.length] == *string)
            .unwrap_or_else(|place| self.insert(place, key, text, range))
    }

    /// Returns the id of a matching entry, or else the place for it in the table.
    #[inline(always)]
    fn find(&self, key: u128, is_equal: impl Fn(&InternedString) -> bool) -> Result<u32, usize> {
        let mut place = hash(key);
        loop {
            place &= self.table.len().wrapping_sub(1);
            let id = *self.table.get(place).ok_or(place)?;
            let entry = self.entries.get(id as usize).ok_or(place)?;
            if entry.key == key && is_equal(entry) {
                return Ok(id);
            }
            place += 1;
        }
    }

    fn insert(&mut self, place: usize, key: u128, text: &[u8], range: Range<usize>) -> u32 {
        let id = self.len() as u32;
        self.entries.push(InternedString { key, start: self.bytes.len(), length: range.len() });
        append_range(text, range, &mut self.bytes);
        if 3 * self.len() > self.table.len() {
            self.grow()
        } else {
            self.table[place] = id
        }
        id
    }

    /// Larger steps save most of the rehashing and copying while the table is small.
    #[cold]
    fn grow(&mut self) {
        let size = (8 * self.table.len()).clamp(128, 4096).max(2 * self.table.len());
        self.table = vec![UNUSED; size];
        self.entries.reserve_exact(size / 3 + 1 - self.len());
        self.bytes.reserve(
            ((self.bytes.len() / self.len()).clamp(3, RESERVED_BYTES_MAX) * size / 3)
                .saturating_sub(self.bytes.len()),
        );
        for (id, entry) in (0..).zip(&self.entries) {
            if let Err(place) = self.find(entry.key, |_| false) {
                self.table[place] = id;
            }
        }
    }

    /// Returns all strings back to back.
    #[must_use]
    pub fn bytes(&self) -> &[u8] {
        &self.bytes
    }

    /// Returns a string's range of [`bytes`](Self::bytes).
    #[inline]
    #[must_use]
    pub fn range(&self, id: u32) -> Range<usize> {
        let entry = &self.entries[id as usize];
        entry.start..entry.start + entry.length
    }

    /// Returns the string with an id.
    #[inline]
    #[must_use]
    pub fn get(&self, id: u32) -> &[u8] {
        &self.bytes[self.range(id)]
    }

    /// Returns the number of strings.
    #[must_use]
    pub fn len(&self) -> usize {
        self.entries.len()
    }

    /// Whether there are none.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.entries.is_empty()
    }

    /// Returns the ids in the sort order of their strings.
    #[must_use]
    pub fn sorted(&self) -> Vec<u32> {
        // Most comparisons are decided by the first eight bytes, without an indirection.
        let first_bytes = |string| (u128::from_be_bytes(lanes_at(string, 0)) >> 64) as u64;
        let mut order: Vec<(u64, u32)> =
            (0..self.len() as u32).map(|id| (first_bytes(self.get(id)), id)).collect();
        order.sort_unstable_by(|left, right| {
            left.0.cmp(&right.0).then_with(|| self.get(left.1).cmp(self.get(right.1)))
        });
        order.into_iter().map(|(_, id)| id).collect()
    }
}

/// Every bit of the key affects the low bits, which select the place.
#[inline(always)]
fn hash(key: u128) -> usize {
    let fold = |word: u64| {
        let product = u128::from(word) * 0x9e37_79b9_7f4a_7c15;
        product as u64 ^ (product >> 64) as u64
    };
    fold(fold(key as u64) ^ (key >> 64) as u64) as usize
}

#[cfg(test)]
mod tests {
    use super::*;
    use siltstone_testkit::Rng;
    use std::collections::BTreeMap;

    #[test]
    fn ids_and_order_match_a_sorted_map() {
        let mut rng = Rng::new(1);
        let mut interner = Interner::default();
        let mut expected = BTreeMap::new();
        for _ in 0..20_000 {
            let text: Vec<u8> = (0..rng.index(40)).map(|_| [0, 0, 0, 0, 0, 0xff][rng.index(6)]).collect();
            let end = rng.index(text.len() + 1);
            let next = expected.len() as u32;
            let id = *expected.entry(text[..end].to_vec()).or_insert(next);
            assert_eq!([interner.intern_range(&text, 0..end), interner.intern(&text[..end])], [id; 2]);
        }
        assert_eq!(interner.sorted(), expected.into_values().collect::<Vec<_>>());
    }
}
