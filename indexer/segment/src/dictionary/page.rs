//! A decompressed dictionary page: blocks of front-coded keys, and their values.

use super::trigrams::TrigramSet;
use super::writer::StreamOffsets;
use super::{
    BLOCK_KEYS, KeyEntry, ROWS_MANY, ROWS_MASK, ROWS_ONE, RowsRef, WORDS_MANY, WORDS_MASK, WORDS_ONE,
    WordsRef,
};
use crate::error::SegmentError;
use crate::wire::Cursor;
use siltstone_core::bytes::append_range;
use siltstone_query::CharacterSet;
use std::cmp::Ordering;
use std::ops::Range;
use std::sync::OnceLock;
use std::sync::atomic::{self, AtomicBool};

pub(super) const BLOCK: &str = "dictionary";

/// The header, five u32 values: key count, block table size, keys size, single row count, numbers size.
const HEAD_BYTES: usize = 20;

/// Layout: header, block table, then columns for keys, heads (the kinds of a key's postings), single rows
/// (one plane per byte), numbers and slots.
#[derive(Debug)]
pub(super) struct DictionaryPage {
    bytes: Box<[u8]>,
    count: usize,
    blocks: Vec<BlockStart>,
    /// The first eight bytes of each block's first key, which decide most comparisons.
    first_bytes: Vec<u64>,
    characters: OnceLock<Vec<CharacterSet>>,
    trigrams: OnceLock<Vec<TrigramSet>>,
    were_trigrams_wanted: AtomicBool,
    keys: Range<usize>,
    heads: Range<usize>,
    single_rows: Range<usize>,
    numbers: Range<usize>,
    slots: Range<usize>,
}

/// A block's start offset in each column, and in each stream relative to the page's start.
#[derive(Clone, Copy, Debug)]
struct BlockStart {
    columns: [u32; 4],
    base: StreamOffsets,
}

impl DictionaryPage {
    pub(super) fn parse(bytes: Box<[u8]>) -> Result<Self, SegmentError> {
        let error = SegmentError::corrupt(BLOCK, "page too short");
        if bytes.len() < HEAD_BYTES {
            return Err(error);
        }
        let [count, blocks_bytes, keys_bytes, single_rows, numbers_bytes] =
            [0, 4, 8, 12, 16].map(|at| u32_at(&bytes, at) as usize);
        let mut at = HEAD_BYTES;
        let [table, keys, heads, single_rows, numbers] =
            [blocks_bytes, keys_bytes, count, single_rows * 4, numbers_bytes].map(|length| {
                at += length;
                at - length..at
            });
        if count == 0 || at > bytes.len() {
            return Err(error);
        }
        let blocks = blocks(&bytes[table], count.div_ceil(BLOCK_KEYS))?;
        let slots = at..bytes.len();
        let mut page = Self {
            bytes,
            count,
            blocks,
            first_bytes: Vec::new(),
            characters: OnceLock::new(),
            trigrams: OnceLock::new(),
            were_trigrams_wanted: AtomicBool::new(false),
            keys,
            heads,
            single_rows,
            numbers,
            slots,
        };
        page.first_bytes = (0..page.blocks())
            .map(|block| Ok(first_bytes(page.first_key(block)?)))
            .collect::<Result<_, SegmentError>>()?;
        Ok(page)
    }

    pub(super) fn blocks(&self) -> usize {
        self.blocks.len()
    }

    /// Returns the number of keys in a block.
    pub(super) fn block_keys(&self, block: usize) -> usize {
        (self.count - block * BLOCK_KEYS).min(BLOCK_KEYS)
    }

    /// Returns a cursor into a column at `start`.
    fn column(&self, column: &Range<usize>, start: u32) -> Result<Cursor<'_>, SegmentError> {
        let bytes = self.bytes[column.clone()]
            .get(start as usize..)
            .ok_or_else(|| SegmentError::corrupt(BLOCK, "block outside its page"))?;
        Ok(Cursor::new(BLOCK, bytes))
    }

    pub(super) fn keys(&self, block: usize) -> Result<Cursor<'_>, SegmentError> {
        self.column(&self.keys, self.blocks[block].columns[0])
    }

    /// Reads the values of a block in order.
    pub(super) fn values(
        &self,
        block: usize,
        page_base: StreamOffsets,
    ) -> Result<KeyEntryReader<'_>, SegmentError> {
        let BlockStart { columns: [_, single_row, numbers, slots], base } = self.blocks[block];
        let place = |page: u64, block: u64| {
            page.checked_add(block).ok_or_else(|| SegmentError::corrupt(BLOCK, "integer overflow"))
        };
        Ok(KeyEntryReader {
            page: self,
            heads: Cursor::new(BLOCK, &self.bytes[self.heads.start + block * BLOCK_KEYS..self.heads.end]),
            single_row: single_row as usize,
            numbers: self.column(&self.numbers, numbers)?,
            slots: self.column(&self.slots, slots)?,
            base: StreamOffsets {
                words: place(page_base.words, base.words)?,
                rows: place(page_base.rows, base.rows)?,
                slots: place(page_base.slots, base.slots)?,
            },
        })
    }

    fn single_row(&self, index: usize) -> Option<u32> {
        let planes = &self.bytes[self.single_rows.clone()];
        let count = planes.len() / 4;
        (index < count).then(|| u32::from_le_bytes([0, 1, 2, 3].map(|plane| planes[plane * count + index])))
    }

    /// Returns the keys of a block, back to back.
    pub(super) fn join_keys<'o>(&self, block: usize, out: &'o mut Vec<u8>) -> Result<&'o [u8], SegmentError> {
        let mut keys = self.keys(block)?;
        let mut previous = 0;
        out.clear();
        for _ in 0..self.block_keys(block) {
            let (shared, rest) = shared_and_rest(&mut keys)?;
            let (start, rest_end) = (out.len(), self.keys.end - keys.rest().len());
            out.extend_from_within(previous..start.min(previous + shared));
            append_range(&self.bytes, rest_end - rest.len()..rest_end, out);
            previous = start;
        }
        Ok(out)
    }

    pub(super) fn first_key(&self, block: usize) -> Result<&[u8], SegmentError> {
        Ok(shared_and_rest(&mut self.keys(block)?)?.1)
    }

    /// Returns the last block whose first key is at most `key`, or 0 if there is none.
    pub(super) fn block_of(&self, key: &[u8]) -> Result<usize, SegmentError> {
        let wanted = first_bytes(key);
        let mut low = self.first_bytes.partition_point(|first| *first < wanted).saturating_sub(1);
        let mut high = self.first_bytes.partition_point(|first| *first <= wanted).max(low + 1);
        while high - low > 1 {
            let middle = low.midpoint(high);
            if self.first_key(middle)? <= key {
                low = middle;
            } else {
                high = middle;
            }
        }
        Ok(low)
    }

    /// Searches a block for `key`. Returns the index of the first key that is at least `key`, and whether it
    /// is equal.
    pub(super) fn find(&self, block: usize, key: &[u8]) -> Result<(usize, bool), SegmentError> {
        let mut keys = self.keys(block)?;
        // The length of the prefix that the previous key shares with `key`. All keys so far are less than
        // `key`.
        let mut matched = 0;
        for index in 0..self.block_keys(block) {
            let (shared, rest) = shared_and_rest(&mut keys)?;
            match shared.cmp(&matched) {
                // This key shares more with its predecessor than the predecessor does with `key`, so it is
                // also less.
                Ordering::Greater => {}
                // This key exceeds its predecessor within the prefix that matched `key`, so it is greater.
                Ordering::Less => return Ok((index, false)),
                Ordering::Equal => {
                    let wanted = &key[matched..];
                    let common = rest.iter().zip(wanted).take_while(|(left, right)| left == right).count();
                    if rest[common..] >= wanted[common..] {
                        return Ok((index, rest.len() == wanted.len() && common == rest.len()));
                    }
                    matched += common;
                }
            }
        }
        Ok((self.block_keys(block), false))
    }

    /// Returns the characters in the keys of each block, after their kind.
    pub(super) fn characters(&self) -> Result<&[CharacterSet], SegmentError> {
        if let Some(known) = self.characters.get() {
            return Ok(known);
        }
        let mut sets = vec![CharacterSet::default(); self.blocks()];
        for (block, set) in sets.iter_mut().enumerate() {
            let mut keys = self.keys(block)?;
            for _ in 0..self.block_keys(block) {
                let (shared, rest) = shared_and_rest(&mut keys)?;
                set.extend(rest.get(usize::from(shared == 0)..).unwrap_or_default());
            }
        }
        Ok(self.characters.get_or_init(|| sets))
    }

    /// Returns the three-byte sequences in the keys of each block. The first call returns `None`, because
    /// collecting them costs more than one search of all keys.
    pub(super) fn trigrams(&self) -> Result<Option<&[TrigramSet]>, SegmentError> {
        if let Some(known) = self.trigrams.get() {
            return Ok(Some(known));
        }
        if !self.were_trigrams_wanted.swap(true, atomic::Ordering::Relaxed) {
            return Ok(None);
        }
        let (mut sets, mut key) = (vec![TrigramSet::default(); self.blocks()], Vec::new());
        for (block, set) in sets.iter_mut().enumerate() {
            let mut keys = self.keys(block)?;
            for _ in 0..self.block_keys(block) {
                let (shared, rest) = shared_and_rest(&mut keys)?;
                key.truncate(shared);
                let start = key.len().saturating_sub(2);
                key.extend_from_slice(rest);
                set.extend(&key[start..]);
            }
        }
        Ok(Some(self.trigrams.get_or_init(|| sets)))
    }

    pub(super) fn heap_bytes(&self) -> usize {
        let filters = size_of::<CharacterSet>() + size_of::<TrigramSet>();
        self.bytes.len() + self.blocks.len() * (size_of::<BlockStart>() + 8 + filters)
    }
}

/// Returns the first eight bytes, zero-padded, as an integer that sorts in the same order.
fn first_bytes(key: &[u8]) -> u64 {
    let mut word = [0; 8];
    let length = key.len().min(8);
    word[..length].copy_from_slice(&key[..length]);
    u64::from_be_bytes(word)
}

/// Reads the next key as the length of the prefix shared with the previous key, and the suffix.
#[inline]
pub(super) fn shared_and_rest<'a>(keys: &mut Cursor<'a>) -> Result<(usize, &'a [u8]), SegmentError> {
    let head = keys.u8()?;
    let (shared, rest) = if head == 0xff {
        (keys.u32()? as usize, keys.u32()? as usize)
    } else {
        (usize::from(head >> 4), usize::from(head & 15))
    };
    Ok((shared, keys.take(rest)?))
}

fn blocks(bytes: &[u8], count: usize) -> Result<Vec<BlockStart>, SegmentError> {
    let mut cursor = Cursor::new(BLOCK, bytes);
    let mut blocks = Vec::with_capacity(count.min(bytes.len()));
    let mut columns = [0_u32; 4];
    for _ in 0..count {
        for column in &mut columns {
            *column = column
                .checked_add(cursor.u32()?)
                .ok_or_else(|| SegmentError::corrupt(BLOCK, "integer overflow"))?;
        }
        let base = StreamOffsets { words: cursor.varint()?, rows: cursor.varint()?, slots: cursor.varint()? };
        blocks.push(BlockStart { columns, base });
    }
    cursor.finish()?;
    Ok(blocks)
}

/// A sequential reader for values.
pub(super) struct KeyEntryReader<'a> {
    page: &'a DictionaryPage,
    heads: Cursor<'a>,
    /// The index of the next single row.
    single_row: usize,
    numbers: Cursor<'a>,
    slots: Cursor<'a>,
    base: StreamOffsets,
}

impl KeyEntryReader<'_> {
    pub(super) fn next(&mut self) -> Result<KeyEntry, SegmentError> {
        let head = self.heads.u8()?;
        let mut entry = KeyEntry::default();
        match head & WORDS_MASK {
            WORDS_ONE => entry.words = WordsRef::One(self.numbers.u32()?),
            WORDS_MANY => {
                let bytes = self.numbers.varint()?;
                entry.words = WordsRef::Many { at: self.base.words, bytes };
                self.base.words = self.advance(self.base.words, bytes)?;
            }
            _ => {}
        }
        match head & ROWS_MASK {
            ROWS_ONE => {
                let row = self
                    .page
                    .single_row(self.single_row)
                    .ok_or_else(|| self.numbers.corrupt("missing single row"))?;
                self.single_row += 1;
                entry.rows = RowsRef::One { row, slot: self.slots.u32()? };
            }
            ROWS_MANY => {
                let (bytes, slots_bytes) = (self.numbers.varint()?, self.slots.varint()?);
                entry.rows =
                    RowsRef::Many { at: self.base.rows, bytes, slots_at: self.base.slots, slots_bytes };
                self.base.rows = self.advance(self.base.rows, bytes)?;
                self.base.slots = self.advance(self.base.slots, slots_bytes)?;
            }
            _ => {}
        }
        Ok(entry)
    }

    fn advance(&self, at: u64, bytes: u64) -> Result<u64, SegmentError> {
        at.checked_add(bytes).ok_or_else(|| self.numbers.corrupt("integer overflow"))
    }
}

fn u32_at(bytes: &[u8], at: usize) -> u32 {
    let mut word = [0; 4];
    word.copy_from_slice(&bytes[at..at + 4]);
    u32::from_le_bytes(word)
}
