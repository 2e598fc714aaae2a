//! Index lists: the layout of each row, the codes of a column, or the pattern of each value.
//!
//! Huffman coding spends at least a bit on each byte, so version 4 stores several likely indexes in one.

use super::error::corrupt;
use crate::columns::{put_planes, width_of};
use crate::compress::plane_cuts;
use crate::wire::DecodeError;

const PLANES: u8 = 0;
const NIBBLES: u8 = 1;
/// A bit for each index that is not 0, and then the planes of those.
const SPARSE: u8 = 2;

/// Returns an index list, and the bounds of its parts. It is empty if all indexes are 0.
pub(super) fn encode_indexes(mut indexes: Vec<u64>, has_typed_values: bool) -> (Vec<u8>, Vec<usize>) {
    let bits = indexes.iter().fold(0, |bits, index| bits | index);
    let mut out = Vec::with_capacity(2 * indexes.len() + 1);
    let mut cuts = Vec::new();
    if has_typed_values && bits > 0 {
        let nonzero = indexes.iter().filter(|index| **index != 0).count();
        if bits < 16 && 4 * nonzero > indexes.len() {
            indexes.push(0);
            out.push(NIBBLES);
            out.extend(indexes.as_chunks().0.iter().map(|[low, high]| (high << 4 | low) as u8));
            return (out, cuts);
        }
        if 2 * nonzero < indexes.len() {
            let byte_of =
                |eight: &[u64]| eight.iter().rfold(0, |byte, index| byte << 1 | u8::from(*index != 0));
            out.push(SPARSE);
            out.extend(indexes.chunks(8).map(byte_of));
            indexes.retain(|index| *index != 0);
        } else {
            out.push(PLANES);
        }
    }
    put_planes(&mut out, &indexes, width_of(bits));
    cuts.extend(
        plane_cuts(out.len(), indexes.len(), width_of(bits)).filter(|cut| (2..out.len()).contains(cut)),
    );
    (out, cuts)
}

pub(super) fn decode_indexes(
    bytes: &[u8],
    count: usize,
    has_typed_values: bool,
) -> Result<Vec<u16>, DecodeError> {
    let indexes = match bytes.split_first().filter(|_| has_typed_values) {
        None => planes(bytes, count),
        Some((&PLANES, rest)) => planes(rest, count),
        Some((&NIBBLES, rest)) if rest.len() == count.div_ceil(2) => {
            let pairs = rest.iter().map(|byte| [u16::from(byte & 15), u16::from(byte >> 4)]);
            let mut indexes = Vec::from_iter(pairs).into_flattened();
            indexes.truncate(count);
            Some(indexes)
        }
        Some((&SPARSE, rest)) => sparse(rest, count),
        Some(_) => None,
    };
    indexes.ok_or(corrupt("a piece does not have one number per row"))
}

fn sparse(bytes: &[u8], count: usize) -> Option<Vec<u16>> {
    let (bits, rest) = bytes.split_at_checked(count.div_ceil(8))?;
    let mut stored = planes(rest, bits.iter().map(|byte| byte.count_ones() as usize).sum())?.into_iter();
    let mut indexes = vec![0; count];
    for (indexes, bytes) in indexes.chunks_mut(64).zip(bits.chunks(8)) {
        let mut word = bytes.iter().rfold(0, |word, byte| word << 8 | u64::from(*byte));
        while word != 0 {
            *indexes.get_mut(word.trailing_zeros() as usize)? = stored.next()?;
            word &= word - 1;
        }
    }
    Some(indexes)
}

/// The length implies the number of planes.
fn planes(bytes: &[u8], count: usize) -> Option<Vec<u16>> {
    if bytes.is_empty() {
        return Some(vec![0; count]);
    }
    match bytes.split_at_checked(count)? {
        (low, []) => Some(low.iter().copied().map(u16::from).collect()),
        (low, high) => (high.len() == count)
            .then(|| low.iter().zip(high).map(|(low, high)| u16::from_le_bytes([*low, *high])).collect()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use siltstone_testkit::Rng;
    use std::collections::BTreeSet;

    #[test]
    fn every_form_round_trips_and_damage_never_changes_the_count() {
        let mut rng = Rng::new(1);
        let mut forms = BTreeSet::new();
        for _ in 0..5_000 {
            let (end, share) = ([2, 16, 17, 256, 2048][rng.index(5)], rng.index(11));
            let index = |rng: &mut Rng| if rng.index(10) < share { rng.index(end) as u16 } else { 0 };
            let indexes = Vec::from_iter((0..rng.index(300)).map(|_| index(&mut rng)));
            let (mut bytes, _) = encode_indexes(indexes.iter().copied().map(u64::from).collect(), true);
            assert_eq!(decode_indexes(&bytes, indexes.len(), true).unwrap(), indexes);
            if let Some(form) = bytes.first() {
                forms.insert(*form);
                let at = rng.index(bytes.len());
                bytes[at] = rng.index(256) as u8;
                bytes.truncate(bytes.len() - rng.index(2));
                let damaged = decode_indexes(&bytes, indexes.len(), true);
                assert!(damaged.ok().is_none_or(|damaged| damaged.len() == indexes.len()));
            }
        }
        assert_eq!(forms, [PLANES, NIBBLES, SPARSE].into());
    }
}
