//! The sorted map from keys (words, tokens, field values) to the locations of their postings.
//!
//! Keys are front-coded in blocks of 32, with the first key stored in full. Blocks are grouped into
//! compressed pages with a directory of first keys. For the variable tokens of real logs, mostly ids with
//! little in common, this is 0.6 times the size of an FST with the same values, and a page opens in
//! microseconds. See `key` for the key encoding and `postings` for the postings.

mod matching;
mod page;
mod reader;
mod trigrams;
mod writer;

pub(crate) use reader::{Dictionary, DictionaryIter};
pub(crate) use writer::{DictionaryWriter, PageKey};

/// The number of keys per block. The first is stored in full, and a lookup scans half a block on average.
const BLOCK_KEYS: usize = 32;

/// The locations of a key's postings.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub(crate) struct KeyEntry {
    pub(crate) words: WordsRef,
    pub(crate) rows: RowsRef,
}

/// The patterns that have a word.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub(crate) enum WordsRef {
    #[default]
    None,
    /// A single pattern that contains the word once.
    One(u32),
    /// An entry of the words stream.
    Many { at: u64, bytes: u64 },
}

/// The rows that have a key.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub(crate) enum RowsRef {
    #[default]
    None,
    /// A single row (chunk ordinal << 11 | offset) with one occurrence, in this slot (0 for keys without
    /// slots).
    One { row: u32, slot: u32 },
    /// An entry of the postings stream and one of the slots stream (empty for keys without slots).
    Many { at: u64, bytes: u64, slots_at: u64, slots_bytes: u64 },
}

const WORDS_ONE: u8 = 1;
const WORDS_MANY: u8 = 2;
const WORDS_MASK: u8 = 3;
const ROWS_ONE: u8 = 1 << 2;
const ROWS_MANY: u8 = 2 << 2;
const ROWS_MASK: u8 = 3 << 2;

#[cfg(test)]
#[path = "dictionary_test.rs"]
mod tests;
