//! A Bloom filter that lets a search for an id skip the live slices without it. It has the consecutive pieces
//! of a slice's variables, wherever those start, so it also serves parts of ids.

use crate::needle::NeedleFinder;
use siltstone_format::Rows;
use siltstone_format::pack::fold_case;
use std::convert::Infallible;

const PIECE_BYTES: usize = 6;

/// The filter shares the cache of a slice with its extracted columns.
const WORDS_PER_ROW: usize = 2;

/// Fewer bytes are searched about as fast as the filter.
const FILTERED_BYTES_MIN: usize = 1024;

/// More bytes of variables per row would saturate the filter.
const ROW_BYTES_MAX: usize = 320;

struct PieceFilter(Vec<u64>);

impl PieceFilter {
    fn of(rows: &Rows) -> Self {
        let mut filter = Self(vec![0; WORDS_PER_ROW * rows.len()]);
        for piece in fold_case(&rows.variable_bytes, &mut Vec::new()).as_chunks().0 {
            let (word, bits) = filter.bits_of(*piece);
            filter.0[word] |= bits;
        }
        filter
    }

    fn bits_of(&self, piece: [u8; PIECE_BYTES]) -> (usize, u64) {
        let hash = xxhash_rust::xxh3::xxh3_64(&piece);
        let bit = |shift: u32| 1 << (hash >> shift & 63);
        ((((hash >> 32) * self.0.len() as u64) >> 32) as usize, bit(0) | bit(6) | bit(12))
    }

    fn may_contain(&self, folded: &[u8]) -> bool {
        (0..PIECE_BYTES).any(|start| {
            let pieces = folded.get(start..).unwrap_or_default().as_chunks().0.iter();
            pieces.map(|piece| self.bits_of(*piece)).all(|(word, bits)| self.0[word] & bits == bits)
        })
    }
}

/// Whether the concatenated variables of rows contain a text, in any case.
pub(super) fn is_in_variables(rows: &Rows, text: &[u8]) -> bool {
    // A shorter text may contain no whole piece.
    let is_id = text.len() >= 2 * PIECE_BYTES - 1 && text.iter().any(u8::is_ascii_digit);
    if is_id && (FILTERED_BYTES_MIN..=ROW_BYTES_MAX * rows.len()).contains(&rows.variable_bytes.len()) {
        let build = || Ok::<_, Infallible>((PieceFilter::of(rows), 8 * WORDS_PER_ROW * rows.len()));
        let Ok(filter) = rows.cached("", build);
        if !filter.may_contain(fold_case(text, &mut Vec::new())) {
            return false;
        }
    }
    NeedleFinder::of(text, true).is_in(&rows.variable_bytes)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_part_of_an_id_is_found_and_most_other_ids_are_excluded() {
        let id = |number: u64| format!("{:032x}", xxhash_rust::xxh3::xxh3_128(&number.to_le_bytes()));
        let text = String::from_iter((0..300).map(id));
        let rows = Rows {
            variable_bytes: text.to_uppercase().into_bytes(),
            pattern_ids: vec![0; 100],
            timestamps_ns: vec![0; 100],
            ..Rows::default()
        };
        for length in [11, 16, 32] {
            assert!(
                text.as_bytes().windows(length).rev().step_by(7).all(|part| is_in_variables(&rows, part))
            );
        }
        let filter = PieceFilter::of(&rows);
        assert!((300..1300).filter(|number| filter.may_contain(id(*number).as_bytes())).count() < 5);
    }
}
