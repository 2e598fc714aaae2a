//! Postings: the rows that have a key, and the slots in which a row has a token.
//!
//! A short posting is a flat list of deltas. A longer one is grouped by chunk with a directory, so that a
//! query can skip excluded chunks and a merge can copy chunks without decoding them. Each chunk's rows use
//! the smallest of five forms. One of them lists whole cells, so a field or token shared by all rows of a
//! pattern costs one bit for the pattern. Slots are stored in a separate stream, because only phrases,
//! scoring and some counts read them.

mod cell_rows;
mod encode;
mod frequencies;
mod impacts;
mod numbers;
mod slots;
mod token;
mod view;

pub(crate) use cell_rows::CellRows;
pub(crate) use encode::{PostingEncoder, PostingWriter};
pub(crate) use frequencies::TokenFrequencies;
pub(crate) use impacts::{Impact, Impacts};
pub(crate) use numbers::{NumberPosting, NumberRows};
pub(crate) use slots::{SlotsView, put_cell_codes, put_code, skip_code};
pub(crate) use token::{TokenChunk, TokenRows};
pub(crate) use view::{GroupRef, PostingView};

/// Postings with fewer rows are always flat, because a directory would dominate their size.
const FLAT_ROWS: usize = 16;

/// Postings with this many rows or more are never flat: an AND must be able to skip chunks.
const GROUPED_ROWS: usize = 256;

/// The encoding of one chunk's rows.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
#[repr(u8)]
pub(crate) enum PostingForm {
    /// Every row of the chunk. No bytes.
    Full = 0,
    /// Deltas between offsets.
    List = 1,
    /// Per run: the gap since the previous run, and its length − 1.
    Runs = 2,
    /// One bit per offset.
    Bits = 3,
    /// One bit per cell, set if all its rows are included; then the remaining rows as a list.
    Cells = 4,
}

impl PostingForm {
    const fn from_u8(value: u8) -> Option<Self> {
        Some(match value {
            0 => Self::Full,
            1 => Self::List,
            2 => Self::Runs,
            3 => Self::Bits,
            4 => Self::Cells,
            _ => return None,
        })
    }
}

#[cfg(test)]
#[path = "postings_test.rs"]
mod tests;
