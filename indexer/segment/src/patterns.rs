//! The pattern table: the patterns of a segment, numbered in byte order.

use crate::error::SegmentError;
use crate::source::Derived;
use crate::wire::{
    BlockKind, Compression, Cursor, POSITIONS_VERSION, PagedBlock, Pages, PagesWriter, SegmentFile,
    WHOLE_VERSION, compress_in_parts, decompress, get_transposed, put_transposed, put_varint, unzigzag,
    zigzag,
};
use siltstone_core::pattern::PatternHash;
use std::collections::BTreeMap;
use std::sync::{Arc, OnceLock};

/// Neighbouring patterns differ in a few words, so larger pages than those of other streams compress much
/// better and still open quickly.
const PATTERN_PAGE_BYTES: usize = 128 << 10;

/// About the size of two decoded columns.
const CACHED_BYTES_PER_ROW: u64 = 16;

const META: &str = "pattern meta";

/// The metadata of a pattern.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) struct PatternMeta {
    /// The number of words and slots. This is a row's length in tokens if each of its variables is one token.
    pub(crate) tokens: u32,
    pub(crate) first_ns: i64,
    pub(crate) last_ns: i64,
    /// The pattern's identity, if it differs from the hash of its bytes under the current splitter version.
    pub(crate) foreign_hash: Option<PatternHash>,
}

/// Writes the blocks of the table.
pub(crate) struct PatternTableWriter {
    bytes: PagesWriter,
    lengths: Vec<u64>,
    metas: Vec<PatternMeta>,
}

impl PatternTableWriter {
    pub(crate) fn new(compression: Compression) -> Self {
        Self {
            bytes: PagesWriter::new(PATTERN_PAGE_BYTES, compression),
            lengths: Vec::new(),
            metas: Vec::new(),
        }
    }

    /// Adds the next pattern. It must sort after all previous ones by bytes, or have equal bytes and a
    /// different hash.
    pub(crate) fn push(&mut self, bytes: &[u8], meta: PatternMeta) {
        self.bytes.append(bytes);
        self.lengths.push(bytes.len() as u64);
        self.metas.push(meta);
    }

    /// Returns the blocks of the patterns, their metadata and their sizes. The sizes are within the metadata
    /// before version 3.
    pub(crate) fn finish(self, version: u32) -> [PagedBlock; 3] {
        let has_sizes_block = version > WHOLE_VERSION;
        let mut sizes = Vec::new();
        self.lengths.iter().for_each(|length| put_varint(&mut sizes, *length));
        self.metas.iter().for_each(|meta| put_varint(&mut sizes, u64::from(meta.tokens)));
        let meta = encode_meta(if has_sizes_block { &[] } else { &sizes }, &self.metas, version);
        let sizes = if has_sizes_block { pack(self.metas.len(), &sizes, &[]) } else { PagedBlock::default() };
        [self.bytes.finish(), meta, sizes]
    }
}

fn pack(count: usize, raw: &[u8], cuts: &[usize]) -> PagedBlock {
    let mut block = Vec::new();
    put_varint(&mut block, count as u64);
    put_varint(&mut block, raw.len() as u64);
    block.extend_from_slice(&compress_in_parts(raw, cuts));
    PagedBlock::of(block)
}

fn unpack(block: &[u8]) -> Result<(usize, Box<[u8]>), SegmentError> {
    let mut cursor = Cursor::new(META, block);
    let (count, raw_bytes) = (cursor.varint()?, cursor.varint()?);
    let raw = decompress(META, cursor.rest(), raw_bytes)?;
    // Each pattern takes at least two bytes.
    if count > raw.len() as u64 / 2 {
        Err(cursor.corrupt("count exceeds the available bytes"))
    } else {
        Ok((count as usize, raw))
    }
}

/// Layout: the earliest time, the unit, the sizes, first timestamps (deltas, in units), durations (in units),
/// foreign hashes.
fn encode_meta(sizes: &[u8], metas: &[PatternMeta], version: u32) -> PagedBlock {
    // Sources often have millisecond or microsecond precision, so the unit is the GCD of all times. Offsets
    // from the earliest time are non-negative, so their common divisor also divides the difference between
    // any two.
    let base = metas.iter().map(|meta| meta.first_ns).min().unwrap_or(0);
    let distance = |time: i64| time.wrapping_sub(base) as u64;
    let times = metas.iter().flat_map(|meta| [meta.first_ns, meta.last_ns]);
    let unit = times.fold(0, |unit, time| if unit == 1 { 1 } else { gcd(distance(time), unit) }).max(1);
    let mut out = Vec::new();
    put_varint(&mut out, zigzag(base));
    put_varint(&mut out, unit);
    out.extend_from_slice(sizes);
    let (mut before, mut cuts) = (0, Vec::new());
    let firsts = metas.iter().map(|meta| {
        let first = distance(meta.first_ns) / unit;
        zigzag(first.wrapping_sub(std::mem::replace(&mut before, first)) as i64)
    });
    let durations = metas.iter().map(|meta| meta.last_ns.wrapping_sub(meta.first_ns) as u64 / unit);
    for numbers in [Vec::from_iter(firsts), Vec::from_iter(durations)] {
        if version > POSITIONS_VERSION {
            put_transposed(numbers, &mut out, &mut cuts);
        } else {
            numbers.into_iter().for_each(|number| put_varint(&mut out, number));
        }
    }
    let foreign: Vec<_> =
        metas.iter().enumerate().filter_map(|(index, meta)| Some((index, meta.foreign_hash?))).collect();
    put_varint(&mut out, foreign.len() as u64);
    for (index, hash) in foreign {
        put_varint(&mut out, index as u64);
        out.extend_from_slice(&hash.0.to_le_bytes());
    }
    pack(metas.len(), &out, &cuts)
}

const fn gcd(mut left: u64, mut right: u64) -> u64 {
    while right != 0 {
        (left, right) = (right, left % right);
    }
    left
}

/// The block that has the sizes. Searches by words need only the number of patterns, so the rest is decoded
/// on first use.
#[derive(Debug)]
pub(crate) struct EncodedSizes {
    block: Box<[u8]>,
    count: usize,
    is_within_meta: bool,
}

impl EncodedSizes {
    /// Takes the sizes block, or the metadata block of a segment that has none.
    pub(crate) fn new(block: Box<[u8]>, is_within_meta: bool, rows: u64) -> Result<Self, SegmentError> {
        let count = Cursor::new(META, &block).bounded(rows, "more patterns than rows")? as usize;
        Ok(Self { block, count, is_within_meta })
    }

    pub(crate) const fn count(&self) -> usize {
        self.count
    }

    pub(crate) fn memory_bytes(&self) -> usize {
        self.block.len()
    }
}

/// The length of each pattern in bytes and in tokens.
#[derive(Debug)]
pub(crate) struct PatternSizes {
    /// The start offset of each pattern's bytes, followed by the end offset.
    starts: Vec<u64>,
    tokens: Vec<u32>,
}

impl PatternSizes {
    fn decode(encoded: &EncodedSizes) -> Result<Self, SegmentError> {
        let (count, raw) = unpack(&encoded.block)?;
        let mut cursor = Cursor::new(META, &raw);
        if encoded.is_within_meta {
            cursor.varint().and_then(|_| cursor.varint())?;
        }
        let mut sizes = Self { starts: Vec::with_capacity(count + 1), tokens: Vec::with_capacity(count) };
        sizes.starts.push(0);
        for index in 0..count {
            sizes.starts.push(sizes.starts[index] + u64::from(cursor.u32()?));
        }
        for _ in 0..count {
            sizes.tokens.push(cursor.u32()?);
        }
        Ok(sizes)
    }

    /// Returns the number of words and slots in a pattern.
    pub(crate) fn tokens(&self, pattern: u32) -> u32 {
        self.tokens[pattern as usize]
    }
}

/// The rest of the metadata, which only queries for patterns need.
#[derive(Debug)]
struct PatternTimes {
    bounds_ns: Vec<(i64, i64)>,
    foreign_hashes: BTreeMap<u64, PatternHash>,
}

impl PatternTimes {
    fn decode(block: &[u8], patterns: usize, version: u32) -> Result<Self, SegmentError> {
        let (count, raw) = unpack(block)?;
        let mut cursor = Cursor::new(META, &raw);
        if count != patterns {
            return Err(cursor.corrupt("count does not match the pattern sizes"));
        }
        let (base, unit) = (unzigzag(cursor.varint()?), cursor.varint()?);
        (0..if version > WHOLE_VERSION { 0 } else { 2 * count })
            .try_for_each(|_| cursor.varint().map(drop))?;
        let mut numbers = || {
            if version > POSITIONS_VERSION {
                get_transposed(&mut cursor, count)
            } else {
                (0..count).map(|_| cursor.varint()).collect()
            }
        };
        let mut first = 0_u64;
        let bounds_ns = numbers()?.into_iter().zip(numbers()?).map(|(delta, duration)| {
            first = first.wrapping_add(unzigzag(delta) as u64);
            let first_ns = base.wrapping_add(first.wrapping_mul(unit) as i64);
            (first_ns, first_ns.wrapping_add(duration.wrapping_mul(unit) as i64))
        });
        let mut times = Self { bounds_ns: bounds_ns.collect(), foreign_hashes: BTreeMap::new() };
        for _ in 0..cursor.count()? {
            let (index, mut hash) = (cursor.varint()?, [0; 16]);
            hash.copy_from_slice(cursor.take(16)?);
            times.foreign_hashes.insert(index, PatternHash(u128::from_le_bytes(hash)));
        }
        cursor.finish().map(|()| times)
    }
}

/// An opened pattern table. Pattern bytes, sizes and times are read on first use.
#[derive(Debug)]
pub(crate) struct PatternTable {
    file: Arc<SegmentFile>,
    version: u32,
    encoded_sizes: Arc<EncodedSizes>,
    sizes: OnceLock<Arc<PatternSizes>>,
    times: OnceLock<Arc<PatternTimes>>,
    bytes: Pages,
}

impl PatternTable {
    pub(crate) fn open(file: &Arc<SegmentFile>, version: u32, encoded_sizes: Arc<EncodedSizes>) -> Self {
        Self {
            file: Arc::clone(file),
            version,
            encoded_sizes,
            sizes: OnceLock::new(),
            times: OnceLock::new(),
            bytes: Pages::open(BlockKind::Patterns, file),
        }
    }

    pub(crate) fn len(&self) -> usize {
        self.encoded_sizes.count
    }

    pub(crate) fn sizes(&self) -> Result<&PatternSizes, SegmentError> {
        if let Some(sizes) = self.sizes.get() {
            return Ok(sizes);
        }
        let sizes = self.file.cached(Derived::PatternSizes, || {
            Ok((PatternSizes::decode(&self.encoded_sizes)?, 12 * self.len()))
        })?;
        Ok(self.sizes.get_or_init(|| sizes))
    }

    fn times(&self) -> Result<&PatternTimes, SegmentError> {
        if let Some(times) = self.times.get() {
            return Ok(times);
        }
        let load = || {
            Ok((
                PatternTimes::decode(&self.file.page(BlockKind::PatternMeta, 0)?, self.len(), self.version)?,
                16 * self.len(),
            ))
        };
        let times = self.file.cached(Derived::PatternTimes, load)?;
        Ok(self.times.get_or_init(|| times))
    }

    pub(crate) fn meta(&self, pattern: u32) -> Result<PatternMeta, SegmentError> {
        let times = self.times()?;
        let (first_ns, last_ns) = times.bounds_ns[pattern as usize];
        Ok(PatternMeta {
            tokens: self.sizes()?.tokens(pattern),
            first_ns,
            last_ns,
            foreign_hash: times.foreign_hashes.get(&u64::from(pattern)).copied(),
        })
    }

    pub(crate) fn bytes(&self, pattern: u32) -> Result<&[u8], SegmentError> {
        let (starts, pattern) = (&self.sizes()?.starts, pattern as usize);
        self.bytes.entry(starts[pattern], starts[pattern + 1] - starts[pattern])
    }

    /// Visits patterns in ascending order. If they are large for a segment of this many rows, their pages are
    /// not cached, because they would displace the columns of those rows.
    pub(crate) fn scan(
        &self,
        patterns: impl Iterator<Item = u32>,
        rows: u64,
        each: &mut dyn FnMut(u32, &[u8]),
    ) -> Result<(), SegmentError> {
        let mut page = None;
        for pattern in patterns {
            let starts = &self.sizes()?.starts;
            let (start, end) = (starts[pattern as usize], starts[pattern as usize + 1]);
            let is_large = starts[self.len()] > CACHED_BYTES_PER_ROW * rows + PATTERN_PAGE_BYTES as u64;
            each(pattern, self.bytes.entry_in(start, end - start, is_large.then_some(&mut page))?);
        }
        Ok(())
    }

    pub(crate) fn hash(&self, pattern: u32) -> Result<PatternHash, SegmentError> {
        self.meta(pattern)?.foreign_hash.map_or_else(|| self.bytes(pattern).map(PatternHash::of), Ok)
    }
}
