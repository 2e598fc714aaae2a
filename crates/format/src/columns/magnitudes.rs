//! Zigzag numbers as a *class* byte each, with the sign, the length and the first two bits, followed by all
//! other bits. For random numbers of varying length, only the classes are worth compressing.

use crate::wire::{DecodeError, WireReader};
use siltstone_core::bytes::lanes_at;

/// With numbers of at most this many bytes, one unaligned read provides the bits of any.
pub(super) const WIDTH_MAX: u8 = 7;
const LOW_BITS_MAX: u32 = 8 * WIDTH_MAX as u32 - 3;

const fn low_bits(class: u8) -> u32 {
    (class as u32 / 4).saturating_sub(1)
}

pub(super) fn put_magnitudes(out: &mut Vec<u8>, numbers: &[u64]) {
    let mut bits = vec![0; 8 * numbers.len()];
    let (mut pending, mut end) = (0, 0);
    for number in numbers {
        let magnitude = number >> 1;
        let length = (magnitude | 2).ilog2() as usize - 1;
        out.push((4 * length as u64 + 2 * (magnitude >> length) + (number & 1)) as u8);
        pending |= (magnitude & ((1 << length) - 1)) << (end % 8);
        bits[end / 8..][..8].copy_from_slice(&u64::to_le_bytes(pending));
        pending >>= (end % 8 + length) / 8 * 8;
        end += length;
    }
    out.extend_from_slice(&bits[..end.div_ceil(8)]);
}

pub(super) fn get_magnitudes(reader: &mut WireReader<'_>, count: usize) -> Result<Vec<u64>, DecodeError> {
    let classes = reader.bytes(count)?;
    if classes.iter().copied().max().is_some_and(|class| low_bits(class) > LOW_BITS_MAX) {
        return Err(reader.corrupt("a number is wider than 7 bytes"));
    }
    let bits = reader.bytes(classes.iter().map(|class| low_bits(*class)).sum::<u32>().div_ceil(8) as usize)?;
    let mut at = 0;
    Ok(Vec::from_iter(classes.iter().map(|class| {
        let length = low_bits(*class);
        let low = u128::from_le_bytes(lanes_at(bits, at / 8)) as u64 >> (at % 8) & ((1 << length) - 1);
        at += length as usize;
        let high = u64::from(u32::from(class / 2) - 2 * length);
        (high << length | low) << 1 | u64::from(class & 1)
    })))
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    proptest! {
        #[test]
        fn numbers_of_every_length_round_trip_and_other_bytes_cause_no_panic(
            numbers in prop::collection::vec((any::<u64>(), 8..64), 0..50),
            other: Vec<u8>,
        ) {
            let numbers = Vec::from_iter(numbers.into_iter().map(|(number, shift)| number >> shift));
            let mut bytes = Vec::new();
            put_magnitudes(&mut bytes, &numbers);
            let mut reader = WireReader::new("a test", &bytes);
            prop_assert_eq!(get_magnitudes(&mut reader, numbers.len()), Ok(numbers));
            prop_assert_eq!(reader.remaining(), 0);
            let _ = get_magnitudes(&mut WireReader::new("a test", &other), 3);
        }
    }
}
