//! Distinct byte strings, numbered in order of first appearance.

use hashbrown::HashTable;
use rustc_hash::FxBuildHasher;
use std::hash::BuildHasher;

/// Assigns ids to strings and stores each string once.
#[derive(Default)]
pub(crate) struct Interner {
    table: HashTable<Slot>,
    bytes: Vec<u8>,
    /// The end offset of each string in `bytes`.
    ends: Vec<usize>,
}

/// Most strings have at most eight bytes, and are found without reading `bytes`.
struct Slot {
    /// The bytes of a short string, or the hash of a longer one.
    key: u64,
    length: u32,
    id: u32,
}

impl Interner {
    /// Returns the id of a string, adding it if it is new.
    pub(crate) fn intern(&mut self, string: &[u8]) -> u32 {
        let is_short = string.len() <= 8;
        let key = if is_short { first_bytes(string) } else { FxBuildHasher.hash_one(string) };
        let length = string.len() as u32;
        let is_equal = |slot: &Slot| {
            slot.key == key && slot.length == length && (is_short || self.get(slot.id) == string)
        };
        if let Some(slot) = self.table.find(hash(key), is_equal) {
            return slot.id;
        }
        let id = self.ends.len() as u32;
        self.bytes.extend_from_slice(string);
        self.ends.push(self.bytes.len());
        self.table.insert_unique(hash(key), Slot { key, length, id }, |slot| hash(slot.key));
        id
    }

    pub(crate) fn get(&self, id: u32) -> &[u8] {
        let id = id as usize;
        let start = if id == 0 { 0 } else { self.ends[id - 1] };
        &self.bytes[start..self.ends[id]]
    }

    pub(crate) fn len(&self) -> usize {
        self.ends.len()
    }

    /// Returns the ids in the sort order of their strings.
    pub(crate) fn sorted(&self) -> Vec<u32> {
        // Most comparisons are decided by the first eight bytes, without an indirection.
        let mut order: Vec<(u64, u32)> =
            (0..self.len() as u32).map(|id| (first_bytes(self.get(id)), id)).collect();
        order.sort_unstable_by(|left, right| {
            left.0.cmp(&right.0).then_with(|| self.get(left.1).cmp(self.get(right.1)))
        });
        order.into_iter().map(|(_, id)| id).collect()
    }
}

/// The table takes the bucket from the low bits and the tag from the high ones, so both halves of the product
/// are folded.
fn hash(key: u64) -> u64 {
    let product = u128::from(key) * 0x9e37_79b9_7f4a_7c15;
    product as u64 ^ (product >> 64) as u64
}

/// Returns the first eight bytes, padded with zeros, as a number that sorts like them. Overlapping loads
/// avoid a call of `memcpy`.
fn first_bytes(string: &[u8]) -> u64 {
    if let Some(word) = string.first_chunk() {
        return u64::from_be_bytes(*word);
    }
    if let (Some(first), Some(last)) = (string.first_chunk(), string.last_chunk()) {
        let [first, last] = [first, last].map(|half| u64::from(u32::from_be_bytes(*half)));
        return first << 32 | last << (64 - 8 * string.len());
    }
    let Some(last) = string.len().checked_sub(1) else { return 0 };
    [0, last / 2, last].iter().fold(0, |word, at| word | u64::from(string[*at]) << (56 - 8 * at))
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
            let string: Vec<u8> = (0..rng.index(12)).map(|_| [0, 1, 0xff][rng.index(3)]).collect();
            let next = expected.len() as u32;
            assert_eq!(interner.intern(&string), *expected.entry(string).or_insert(next));
        }
        assert_eq!(interner.sorted(), expected.into_values().collect::<Vec<_>>());
    }
}
