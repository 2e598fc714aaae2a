//! A filter of the three-byte sequences in a block of keys. Blocks of random ids have every character, so
//! only sequences show that they lack a text.

/// A block of ids sets about two fifths of these bits.
const BITS: usize = 1024;

/// A bit for the hash of each sequence.
#[derive(Clone, Copy, Default, Debug)]
pub(super) struct TrigramSet([u64; BITS / 64]);

impl TrigramSet {
    pub(super) fn extend(&mut self, text: &[u8]) {
        for [first, second, third] in text.array_windows().copied() {
            let hash = u32::from_le_bytes([first, second, third, 0]).wrapping_mul(0x9e37_79b1);
            let bit = (hash >> (u32::BITS - BITS.ilog2())) as usize;
            self.0[bit / 64] |= 1 << (bit % 64);
        }
    }

    pub(super) fn has_all(&self, other: &Self) -> bool {
        self.0.iter().zip(other.0).fold(0, |missing, (own, wanted)| missing | wanted & !own) == 0
    }
}
