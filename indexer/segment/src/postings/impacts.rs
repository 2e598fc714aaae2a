//! Score bounds. The *impacts* of a token in a chunk are the (length, frequency) pairs of its rows for which
//! no other row is at most as long and has the token at least as often. BM25 rises with the frequency and
//! falls with the length, so whatever the statistics of a query are, one of them has the chunk's best score.
//!
//! The frequencies that a ranking receives include the token's occurrences in the row's pattern.

use crate::error::SegmentError;
use crate::wire::{Cursor, put_varint};

/// A row's length in tokens, and a token's frequency in it.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) struct Impact {
    pub(crate) length: u32,
    pub(crate) frequency: u32,
}

/// Impacts in ascending order of both length and frequency.
#[derive(Clone, Default, Debug)]
pub(crate) struct Impacts(Vec<Impact>);

impl Impact {
    /// The bound for rows about which nothing is known.
    pub(crate) const ANY: Self = Self { length: 0, frequency: u32::MAX };

    /// Reads the impacts of one chunk.
    #[inline]
    pub(crate) fn read(cursor: &mut Cursor<'_>, mut each: impl FnMut(Self)) -> Result<(), SegmentError> {
        loop {
            let head = cursor.varint()?;
            let frequency = if head & 2 == 0 { 1 } else { cursor.u32()? };
            each(Self { length: u32::try_from(head >> 2).unwrap_or(u32::MAX), frequency });
            if head & 1 == 0 {
                return Ok(());
            }
        }
    }

    /// Returns the highest frequency in a row of this length.
    #[inline]
    pub(crate) fn frequency_max(impacts: &[Self], length: u32) -> u32 {
        impacts
            .iter()
            .take_while(|impact| impact.length <= length)
            .last()
            .map_or(0, |impact| impact.frequency)
    }
}

impl Impacts {
    pub(crate) fn as_slice(&self) -> &[Impact] {
        &self.0
    }

    /// Adds a row.
    #[inline]
    pub(crate) fn insert(&mut self, impact: Impact) {
        if !self.0.iter().any(|other| other.length <= impact.length && other.frequency >= impact.frequency) {
            self.0.retain(|other| other.length < impact.length || other.frequency > impact.frequency);
            self.0.insert(self.0.partition_point(|other| other.length < impact.length), impact);
        }
    }

    /// Appends the impacts, and clears them.
    pub(super) fn move_to(&mut self, out: &mut Vec<Impact>) {
        out.append(&mut self.0);
    }

    /// Encodes the impacts, of which there must be at least one, and clears them.
    pub(crate) fn flush(&mut self, out: &mut Vec<u8>) {
        for (index, Impact { length, frequency }) in self.0.iter().enumerate() {
            put_varint(
                out,
                u64::from(*length) << 2
                    | u64::from(*frequency != 1) << 1
                    | u64::from(index + 1 < self.0.len()),
            );
            if *frequency != 1 {
                put_varint(out, u64::from(*frequency));
            }
        }
        self.0.clear();
    }
}
