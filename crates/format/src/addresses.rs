//! The row addresses of a vector index, in row order: `count varint`, the first address, then the deltas, all
//! LEB128.

use crate::manifest::CheckedRange;
use crate::wire::{DecodeError, WireReader, check_range, put_varint};
use siltstone_core::bitmap::Block;
use siltstone_core::{ChunkId, RowAddress};
use std::ops::Range;

const BLOCK: &str = "a vector index's addresses";

/// Encodes strictly ascending addresses.
///
/// # Panics
/// If the addresses are not strictly ascending, which is a bug in the caller.
#[must_use]
pub fn encode_addresses(addresses: &[RowAddress]) -> Vec<u8> {
    assert!(
        addresses.is_sorted_by(|left, right| left < right),
        "the addresses of an index must be strictly ascending"
    );
    let mut bytes = Vec::with_capacity(8 + addresses.len());
    put_varint(&mut bytes, addresses.len() as u64);
    let mut before = 0;
    for address in addresses {
        put_varint(&mut bytes, address.as_u64() - before);
        before = address.as_u64();
    }
    bytes
}

/// Verifies and decodes addresses from the bytes of their range.
pub fn decode_addresses(bytes: &[u8], range: &CheckedRange) -> Result<Vec<RowAddress>, DecodeError> {
    check_range(BLOCK, bytes, range)?;
    let mut reader = WireReader::new(BLOCK, bytes);
    let count = reader.count(1)?;
    let mut addresses = Vec::with_capacity(count);
    let mut before = 0_u64;
    for at in 0..count {
        let distance = reader.varint()?;
        before = before
            .checked_add(distance)
            .filter(|_| at == 0 || distance != 0)
            .ok_or_else(|| reader.corrupt("the addresses are not ascending"))?;
        addresses.push(RowAddress::from_u64(before));
    }
    reader.end()?;
    Ok(addresses)
}

/// The addresses of an index's rows in memory, as runs of consecutive rows of one chunk.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct AddressRuns {
    /// The first row and the first address of each run.
    starts: Vec<(u32, RowAddress)>,
    rows: u32,
}

impl AddressRuns {
    /// Compresses ascending addresses.
    #[must_use]
    pub fn new(addresses: &[RowAddress]) -> Self {
        let (mut starts, mut rows) = (Vec::new(), 0);
        for run in addresses
            .chunk_by(|left, right| left.chunk() == right.chunk() && left.offset() + 1 == right.offset())
        {
            starts.push((rows, run[0]));
            rows += run.len() as u32;
        }
        starts.shrink_to_fit();
        Self { starts, rows }
    }

    /// Returns the address of a row, if the index has it.
    #[must_use]
    pub fn get(&self, row: u32) -> Option<RowAddress> {
        let (first, address) =
            self.starts.get(self.starts.partition_point(|(first, _)| *first <= row).checked_sub(1)?)?;
        (row < self.rows).then(|| RowAddress::from_u64(address.as_u64() + u64::from(row - first)))
    }

    /// The rows of each run and its first address, in ascending order.
    pub fn runs(&self) -> impl Iterator<Item = (Range<u32>, RowAddress)> {
        let ends = self.starts.iter().skip(1).map(|(first, _)| *first).chain([self.rows]);
        self.starts.iter().zip(ends).map(|((first, address), end)| (*first..end, *address))
    }

    /// Returns one bit for each row, given the selected offsets of each chunk.
    #[must_use]
    pub fn bitmap(&self, offsets_of: &dyn Fn(ChunkId) -> Option<Block>) -> Vec<u64> {
        let mut words = vec![0; (self.rows as usize).div_ceil(64)];
        let mut chunk = None;
        let mut offsets = None;
        for (rows, first) in self.runs() {
            if chunk.replace(first.chunk()) != Some(first.chunk()) {
                offsets = offsets_of(first.chunk());
            }
            if let Some(offsets) = &offsets {
                copy_bits(&offsets.0, first.offset(), &mut words, rows.start as usize, rows.len());
            }
        }
        words
    }

    /// Returns the memory usage in bytes.
    #[must_use]
    pub fn memory_bytes(&self) -> usize {
        size_of_val(self.starts.as_slice())
    }
}

/// Copies bits to a range of `target` that is zero.
fn copy_bits(source: &[u64], mut from: usize, target: &mut [u64], mut to: usize, mut count: usize) {
    while count > 0
        && let (Some(bits), Some(word)) = (source.get(from / 64), target.get_mut(to / 64))
    {
        let step = count.min(64 - from % 64).min(64 - to % 64);
        *word |= (bits >> (from % 64) & u64::MAX >> (64 - step)) << (to % 64);
        (from, to, count) = (from + step, to + step, count - step);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::wire::crc;
    use proptest::prelude::*;

    fn decode(bytes: &[u8]) -> Result<Vec<RowAddress>, DecodeError> {
        decode_addresses(bytes, &CheckedRange { offset: 0, len: bytes.len() as u32, crc32c: crc(bytes) })
    }

    proptest! {
        #[test]
        fn addresses_round_trip_and_decoding_never_panics(
            numbers in prop::collection::btree_set(any::<u64>(), 0..40),
            bytes: Vec<u8>,
        ) {
            let addresses: Vec<_> = numbers.into_iter().map(RowAddress::from_u64).collect();
            prop_assert_eq!(decode(&encode_addresses(&addresses)), Ok(addresses));
            if let Ok(addresses) = decode(&bytes) {
                prop_assert!(addresses.is_sorted_by(|left, right| left < right));
            }
        }

        #[test]
        fn a_bitmap_has_the_rows_whose_address_matches(
            gaps in prop::collection::btree_set(0..6_000_u64, 0..40),
            matches in prop::collection::btree_set(0..4_096_u64, 0..2_000),
        ) {
            let addresses: Vec<_> =
                (0..6_000).filter(|address| !gaps.contains(address)).map(RowAddress::from_u64).collect();
            let words = AddressRuns::new(&addresses).bitmap(&|chunk| {
                let own = matches.iter().filter(|address| *address / 2_048 == chunk.0);
                (chunk.0 < 2).then(|| own.map(|address| (address % 2_048) as u16).collect())
            });
            for (row, address) in addresses.iter().enumerate() {
                prop_assert_eq!(words[row / 64] >> (row % 64) & 1 == 1, matches.contains(&address.as_u64()));
            }
        }

        /// The numbers surround the end of a chunk.
        #[test]
        fn runs_are_maximal_and_return_every_address(
            numbers in prop::collection::btree_set(0_u64..24, 0..24),
            chunk in 1_u64..1 << 40,
        ) {
            let start = RowAddress::new(siltstone_core::ChunkId(chunk), 0).as_u64() - 12;
            let addresses: Vec<_> =
                numbers.iter().map(|number| RowAddress::from_u64(start + number)).collect();
            let runs = AddressRuns::new(&addresses);
            for row in (0..30).chain([u32::MAX]) {
                prop_assert_eq!(runs.get(row), addresses.get(row as usize).copied());
            }
            let starts = numbers
                .iter()
                .filter(|number| [0, 12].contains(*number) || !numbers.contains(&(**number - 1)));
            prop_assert!(
                runs.runs().map(|(_, first)| first.as_u64()).eq(starts.map(|number| start + number))
            );
            prop_assert!(runs.runs().flat_map(|(rows, _)| rows).eq(0..addresses.len() as u32));
        }
    }

    #[test]
    fn bit_flips_and_truncation_are_detected() {
        let addresses: Vec<_> = [3, 4, 4_000, 1 << 40, u64::MAX].map(RowAddress::from_u64).to_vec();
        let bytes = encode_addresses(&addresses);
        let range = CheckedRange { offset: 0, len: bytes.len() as u32, crc32c: crc(&bytes) };
        for place in 0..8 * bytes.len() {
            let mut broken = bytes.clone();
            broken[place / 8] ^= 1 << (place % 8);
            assert!(decode_addresses(&broken, &range).is_err(), "bit {place}");
        }
        assert!(decode_addresses(&bytes[1..], &range).is_err());
        assert!(decode(&[2, 5, 0]).is_err(), "the same address twice");
        assert!(decode(&[255, 255, 3]).is_err(), "more than it holds");
    }
}
