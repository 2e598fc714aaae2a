//! Writes keys in ascending order.

use super::{BLOCK_KEYS, KeyEntry, ROWS_MANY, ROWS_ONE, RowsRef, WORDS_MANY, WORDS_ONE, WordsRef};
use crate::error::SegmentError;
use crate::key;
use crate::wire::{
    Compression, Cursor, PAGE_BYTES, PagedBlock, compress, compress_at, put_bytes, put_varint,
};

/// Writes the dictionary block.
#[derive(Default)]
pub(crate) struct DictionaryWriter {
    /// Whether the first pages are smaller, and each column of a page has its own entropy tables.
    pub(crate) is_version_4: bool,
    pub(crate) compression: Compression,
    page_keys: Vec<PageKey>,
    block: PagedBlock,
    /// The current page.
    blocks: Vec<u8>,
    block_start: [usize; 4],
    keys: Vec<u8>,
    heads: Vec<u8>,
    single_rows: Vec<u32>,
    numbers: Vec<u8>,
    slots: Vec<u8>,
    count: u32,
    first_key: Vec<u8>,
    last_key: Vec<u8>,
    base: StreamOffsets,
    page_base: StreamOffsets,
}

/// An offset in each stream.
#[derive(Clone, Copy, Default, PartialEq, Eq, Debug)]
pub(super) struct StreamOffsets {
    pub(super) words: u64,
    pub(super) rows: u64,
    pub(super) slots: u64,
}

impl StreamOffsets {
    const fn as_array(self) -> [u64; 3] {
        [self.words, self.rows, self.slots]
    }
}

impl DictionaryWriter {
    /// Adds a key, which must be greater than all previous ones. Each stream's entries are contiguous and in
    /// key order, so only their lengths and the offset of the first in each block are written.
    pub(crate) fn push(&mut self, key: &[u8], entry: &KeyEntry) {
        debug_assert!(self.last_key.as_slice() < key || self.count == 0, "keys ascend");
        if self.keys.len() + self.single_rows.len() * 4 + self.numbers.len() >= self.page_bytes(key) {
            self.flush();
        }
        if self.count == 0 {
            self.first_key.clear();
            self.first_key.extend_from_slice(key);
            self.page_base = self.base;
        }
        let shared = if (self.count as usize).is_multiple_of(BLOCK_KEYS) {
            self.begin_block();
            0
        } else {
            self.last_key.iter().zip(key).take_while(|(left, right)| left == right).count()
        };
        put_shared(&mut self.keys, shared, &key[shared..]);
        self.put_value(entry);
        self.last_key.clear();
        self.last_key.extend_from_slice(key);
        self.count += 1;
    }

    /// Most segments are small, and a lookup decompresses a page of each, so pages grow with the dictionary.
    /// The keys of fields are read in ranges, which would then take more requests.
    fn page_bytes(&self, next_key: &[u8]) -> usize {
        match self.is_version_4 && next_key.first() != Some(&key::FIELD) {
            true => (self.block.bytes.len() / 8).clamp(PAGE_BYTES / 4, PAGE_BYTES),
            false => PAGE_BYTES,
        }
    }

    /// Writes the block's start offsets in the keys, single rows, numbers and slots columns, relative to the
    /// previous block; then its start offset in each stream, relative to the page.
    fn begin_block(&mut self) {
        let start = [self.keys.len(), self.single_rows.len(), self.numbers.len(), self.slots.len()];
        for (start, before) in start.iter().zip(self.block_start) {
            put_varint(&mut self.blocks, (start - before) as u64);
        }
        self.block_start = start;
        for (base, page_base) in self.base.as_array().into_iter().zip(self.page_base.as_array()) {
            put_varint(&mut self.blocks, base - page_base);
        }
    }

    fn put_value(&mut self, entry: &KeyEntry) {
        let mut head = 0;
        match entry.words {
            WordsRef::None => {}
            WordsRef::One(pattern) => {
                head |= WORDS_ONE;
                put_varint(&mut self.numbers, u64::from(pattern));
            }
            WordsRef::Many { at, bytes } => {
                debug_assert_eq!(at, self.base.words, "entries have no gaps");
                head |= WORDS_MANY;
                put_varint(&mut self.numbers, bytes);
                self.base.words = at + bytes;
            }
        }
        match entry.rows {
            RowsRef::None => {}
            RowsRef::One { row, slot } => {
                head |= ROWS_ONE;
                self.single_rows.push(row);
                put_varint(&mut self.slots, u64::from(slot));
            }
            RowsRef::Many { at, bytes, slots_at, slots_bytes } => {
                debug_assert_eq!(at, self.base.rows, "entries have no gaps");
                debug_assert!(slots_bytes == 0 || slots_at == self.base.slots, "entries have no gaps");
                head |= ROWS_MANY;
                put_varint(&mut self.numbers, bytes);
                put_varint(&mut self.slots, slots_bytes);
                self.base.rows = at + bytes;
                self.base.slots += slots_bytes;
            }
        }
        self.heads.push(head);
    }

    fn flush(&mut self) {
        if self.count == 0 {
            return;
        }
        let mut page = Vec::with_capacity(2 * PAGE_BYTES);
        let sizes = [
            self.count as usize,
            self.blocks.len(),
            self.keys.len(),
            self.single_rows.len(),
            self.numbers.len(),
        ];
        for size in sizes {
            page.extend_from_slice(&(size as u32).to_le_bytes());
        }
        let mut cuts = Vec::new();
        for column in [&mut self.blocks, &mut self.keys, &mut self.heads] {
            page.append(column);
            cuts.push(page.len());
        }
        // Store the rows in byte planes: the high bytes are similar and compress well, separately from the
        // incompressible low bytes.
        for byte in 0..4 {
            page.extend(self.single_rows.iter().map(|row| row.to_le_bytes()[byte]));
            cuts.push(page.len());
        }
        page.append(&mut self.numbers);
        page.append(&mut self.slots);
        self.single_rows.clear();
        self.block_start = [0; 4];
        let level = self.compression.dictionary_level();
        let stored = if self.is_version_4 { compress_at(level, &page, &cuts) } else { compress(&page) };
        self.block.push(page.len(), &stored);
        self.page_keys.push(PageKey { first_key: self.first_key.as_slice().into(), base: self.page_base });
        self.count = 0;
    }

    pub(crate) fn finish(mut self) -> (PagedBlock, Vec<PageKey>) {
        self.flush();
        (self.block, self.page_keys)
    }
}

/// The first key of a page, and the offset of its first entry in each stream.
#[derive(Debug)]
pub(crate) struct PageKey {
    pub(super) first_key: Box<[u8]>,
    pub(super) base: StreamOffsets,
}

impl PageKey {
    pub(crate) fn put(&self, out: &mut Vec<u8>) {
        put_bytes(out, &self.first_key);
        self.base.as_array().into_iter().for_each(|base| put_varint(out, base));
    }

    /// Reads the key of the next page and appends it to `keys`.
    pub(crate) fn read(cursor: &mut Cursor<'_>, keys: &mut Vec<Self>) -> Result<(), SegmentError> {
        let first_key: Box<[u8]> = cursor.bytes()?.into();
        if keys.last().is_some_and(|last| last.first_key >= first_key) {
            return Err(cursor.corrupt("pages are not in ascending order"));
        }
        keys.push(Self {
            first_key,
            base: StreamOffsets { words: cursor.varint()?, rows: cursor.varint()?, slots: cursor.varint()? },
        });
        Ok(())
    }

    /// Returns the only page that can have a key.
    pub(crate) fn page_of(keys: &[Self], key: &[u8]) -> Option<usize> {
        keys.partition_point(|page| &*page.first_key <= key).checked_sub(1)
    }

    pub(crate) fn memory_bytes(&self) -> usize {
        size_of::<Self>() + self.first_key.len()
    }
}

/// Writes a key as the length of the prefix shared with the previous key, and the suffix. Both lengths
/// usually fit in one byte together.
fn put_shared(out: &mut Vec<u8>, shared: usize, rest: &[u8]) {
    if shared < 15 && rest.len() < 15 {
        out.push((shared << 4 | rest.len()) as u8);
    } else {
        out.push(0xff);
        put_varint(out, shared as u64);
        put_varint(out, rest.len() as u64);
    }
    out.extend_from_slice(rest);
}
