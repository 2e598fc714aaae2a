//! Finds delimiters in a stored pattern instead of its lines. A search returns `None` if its result depends
//! on the texts of the slots.

use siltstone_core::pattern::{Alphabet, SLOT_BYTE, slot_count};

/// A part of a pattern without escapes. Each slot stands for a text that is not empty.
#[derive(Clone, Copy)]
pub(crate) struct SlottedText<'a> {
    pub(crate) bytes: &'a [u8],
    /// The number of its first slot in the pattern.
    pub(crate) first_slot: usize,
    /// By slot number. Further slots are variables.
    pub(crate) alphabets: &'a [Alphabet],
}

impl SlottedText<'_> {
    fn alphabet(&self, slot: usize) -> Alphabet {
        self.alphabets.get(slot).copied().unwrap_or(Alphabet::VARIABLE)
    }

    /// Removes and returns its start.
    pub(crate) fn take(&mut self, length: usize) -> Self {
        let start = Self { bytes: &self.bytes[..length], ..*self };
        self.bytes = &self.bytes[length..];
        self.first_slot += slot_count(start.bytes);
        start
    }

    pub(crate) fn starts_with(&self, text: &[u8]) -> Option<bool> {
        match self.bytes.iter().zip(text).find(|(own, wanted)| own != wanted) {
            Some((&SLOT_BYTE, wanted)) if self.alphabet(self.first_slot).contains(*wanted) => None,
            _ => Some(self.bytes.starts_with(text)),
        }
    }

    /// Returns the first position of a text of at most 64 bytes, or the whole length without one.
    pub(crate) fn length_before(&self, text: &[u8]) -> Option<usize> {
        let whole = 1_u64.checked_shl(u32::try_from(text.len().checked_sub(1)?).ok()?)?;
        let mut places = [0_u64; 256];
        (0..).zip(text).for_each(|(at, byte)| places[usize::from(*byte)] |= 1 << at);
        // Shift-and: bit `i` is set if some line has the first `i + 1` bytes of the text just before here.
        let mut matched = 0_u64;
        let mut slots = self.first_slot..;
        for (at, byte) in self.bytes.iter().enumerate() {
            if *byte == SLOT_BYTE {
                let alphabet = self.alphabet(slots.next()?);
                let allowed =
                    text.iter().rfold(0, |all, byte| all << 1 | u64::from(alphabet.contains(*byte)));
                matched = (matched << 1 | 1) & allowed;
                text.iter().for_each(|_| matched |= matched << 1 & allowed);
            } else {
                matched = (matched << 1 | 1) & places[usize::from(*byte)];
            }
            if matched & whole != 0 {
                return self.bytes[..=at].strip_suffix(text).map(<[u8]>::len);
            }
        }
        Some(self.bytes.len())
    }
}
