//! The segment reader.

use crate::body_field::BodyFieldCache;
use crate::dictionary::{Dictionary, KeyEntry, RowsRef, WordsRef};
use crate::error::SegmentError;
use crate::irregular::IrregularRows;
use crate::layout::{Cells, ChunkTable, ForwardColumn, Layout};
use crate::leaf::TimeOrder;
use crate::needle_cache::NeedleCache;
use crate::pattern_tokens::PatternTokens;
use crate::patterns::PatternTable;
use crate::postings::{PostingView, SlotsView};
use crate::wire::{BlockKind, Cursor, Envelope, Pages};
use bytes::Bytes;
use siltstone_core::NamespaceId;
use siltstone_core::bitmap::RowSet;
use siltstone_core::pattern::PatternHash;
use std::collections::BTreeSet;
use std::sync::OnceLock;

pub use crate::layout::ChunkSummary;

/// A segment opened from one contiguous byte range. All checksums are verified on open; pages are decompressed on first use.
#[derive(Debug)]
pub struct SegmentReader {
    namespace: NamespaceId,
    splitter_version: u32,
    analyzer_version: u32,
    row_count: u64,
    length: u64,
    bytes: usize,
    block_bytes: Vec<(&'static str, usize)>,
    /// Chunk ordinals by latest timestamp, descending, and by earliest timestamp, ascending.
    newest_first: Vec<u32>,
    oldest_first: Vec<u32>,
    pub(crate) body_fields: BodyFieldCache,
    pub(crate) texts: NeedleCache,
    /// The attribute names, loaded on first use; `None` if there are too many.
    pub(crate) attribute_names: OnceLock<Option<BTreeSet<String>>>,
    /// The names of attributes and body fields, cached because autocompletion requests them constantly.
    pub(crate) field_names: OnceLock<BTreeSet<String>>,
    /// Whether any words within attributes are indexed, determined on first use.
    has_prose: OnceLock<bool>,
    /// The patterns sorted by hash, built on first use.
    by_hash: OnceLock<Vec<(PatternHash, u32)>>,
    pub(crate) layout: Layout,
    pub(crate) patterns: PatternTable,
    pub(crate) pattern_tokens: PatternTokens,
    /// The row count of each pattern.
    pub(crate) pattern_rows: Vec<u32>,
    pub(crate) irregular: IrregularRows,
    pub(crate) irregular_set: RowSet,
    pub(crate) dictionary: Dictionary,
    pub(crate) words: Pages,
    pub(crate) postings: Pages,
    pub(crate) slots: Pages,
}

impl SegmentReader {
    /// Opens a segment from all of its bytes.
    ///
    /// # Errors
    /// [`SegmentError::Corrupt`], naming the corrupt block, or [`SegmentError::Version`] for a newer version.
    pub fn open(bytes: Bytes) -> Result<Self, SegmentError> {
        let envelope = Envelope::open(&bytes)?;
        let block = |kind| envelope.block(kind);
        let mut meta = Cursor::new(BlockKind::Meta.name(), block(BlockKind::Meta));
        let (splitter_version, analyzer_version) = (meta.u32()?, meta.u32()?);
        let (row_count, length) = (meta.varint()?, meta.varint()?);
        meta.finish()?;
        let chunks = ChunkTable::decode(block(BlockKind::Chunks))?;
        let patterns = PatternTable::open(block(BlockKind::Patterns), block(BlockKind::PatternMeta))?;
        let cells = Cells::decode(block(BlockKind::Cells), &chunks, patterns.len())?;
        let forward = ForwardColumn::open(block(BlockKind::Forward), &chunks, &cells)?;
        if chunks.summaries.iter().map(|chunk| u64::from(chunk.rows)).sum::<u64>() != row_count {
            return Err(SegmentError::corrupt(BlockKind::Meta.name(), "row count does not match the chunks"));
        }
        let irregular = IrregularRows::decode(block(BlockKind::Irregular))?;
        let mut newest_first: Vec<u32> = (0..chunks.len() as u32).collect();
        let mut oldest_first = newest_first.clone();
        newest_first.sort_by_key(|ordinal| std::cmp::Reverse(chunks.summaries[*ordinal as usize].last_ns));
        oldest_first.sort_by_key(|ordinal| chunks.summaries[*ordinal as usize].first_ns);
        Ok(Self {
            namespace: envelope.namespace,
            newest_first,
            oldest_first,
            body_fields: BodyFieldCache::default(),
            texts: NeedleCache::default(),
            attribute_names: OnceLock::new(),
            field_names: OnceLock::new(),
            has_prose: OnceLock::new(),
            by_hash: OnceLock::new(),
            splitter_version,
            analyzer_version,
            row_count,
            length,
            bytes: bytes.len(),
            block_bytes: BlockKind::ALL.iter().map(|kind| (kind.name(), block(*kind).len())).collect(),
            pattern_tokens: PatternTokens::new(patterns.len()),
            pattern_rows: cells.pattern_rows(patterns.len()),
            layout: Layout { chunks, cells, forward },
            patterns,
            irregular_set: irregular.to_set()?,
            irregular,
            dictionary: Dictionary::open(block(BlockKind::Dictionary))?,
            words: Pages::open(BlockKind::Words.name(), block(BlockKind::Words))?,
            postings: Pages::open(BlockKind::Postings.name(), block(BlockKind::Postings))?,
            slots: Pages::open(BlockKind::Slots.name(), block(BlockKind::Slots))?,
        })
    }

    /// The namespace of every row.
    #[must_use]
    pub fn namespace(&self) -> NamespaceId {
        self.namespace
    }

    /// Returns the version of the splitter that produced the patterns.
    #[must_use]
    pub fn splitter_version(&self) -> u32 {
        self.splitter_version
    }

    /// Returns the version of the analyzer that produced the tokens.
    #[must_use]
    pub fn analyzer_version(&self) -> u32 {
        self.analyzer_version
    }

    /// Returns the number of rows.
    #[must_use]
    pub fn row_count(&self) -> u64 {
        self.row_count
    }

    /// Returns the total number of tokens in all bodies.
    #[must_use]
    pub fn token_count(&self) -> u64 {
        self.length
    }

    /// Returns the number of distinct patterns.
    #[must_use]
    pub fn pattern_count(&self) -> usize {
        self.patterns.len()
    }

    /// The chunks, ascending by id.
    #[must_use]
    pub fn chunks(&self) -> &[ChunkSummary] {
        &self.layout.chunks.summaries
    }

    /// Returns the stored size of each block.
    #[must_use]
    pub fn block_bytes(&self) -> &[(&'static str, usize)] {
        &self.block_bytes
    }

    /// Returns the memory usage in bytes: the segment itself, plus everything decompressed or cached so far.
    #[must_use]
    pub fn memory_bytes(&self) -> usize {
        let pages = self.words.heap_bytes() + self.postings.heap_bytes() + self.slots.heap_bytes();
        let by_hash = self.by_hash.get().map_or(0, |known| size_of_val(known.as_slice()));
        self.body_fields.memory_bytes()
            + self.texts.memory_bytes()
            + by_hash
            + self.bytes
            + pages
            + self.dictionary.heap_bytes()
            + self.patterns.heap_bytes()
            + self.pattern_tokens.heap_bytes()
    }

    /// Returns the patterns with their hashes, sorted by hash.
    ///
    /// # Errors
    /// Fails if the pattern table is corrupt.
    pub fn patterns_by_hash(&self) -> Result<&[(PatternHash, u32)], SegmentError> {
        if let Some(known) = self.by_hash.get() {
            return Ok(known);
        }
        let hashed = (0..self.patterns.len() as u32).map(|pattern| Ok((self.patterns.hash(pattern)?, pattern)));
        let mut by_hash = hashed.collect::<Result<Vec<_>, SegmentError>>()?;
        by_hash.sort_unstable();
        Ok(self.by_hash.get_or_init(|| by_hash))
    }

    /// A pattern's bytes.
    ///
    /// # Errors
    /// Fails if the pattern table is corrupt.
    ///
    /// # Panics
    /// If the pattern number is out of range.
    pub fn pattern_bytes(&self, pattern: u32) -> Result<&[u8], SegmentError> {
        self.patterns.bytes(pattern)
    }

    /// Returns the patterns with a hash. There is only one, unless two splitter versions produced the same hash.
    pub(crate) fn patterns_of(&self, hash: PatternHash) -> Result<impl Iterator<Item = u32>, SegmentError> {
        let by_hash = self.patterns_by_hash()?;
        let first = by_hash.partition_point(|(other, _)| *other < hash);
        Ok(by_hash[first..].iter().take_while(move |(other, _)| *other == hash).map(|(_, pattern)| *pattern))
    }

    /// Returns the chunk ordinals, starting with the chunks whose rows come first in the given order.
    pub(crate) fn chunks_by_time(&self, order: TimeOrder) -> &[u32] {
        match order {
            TimeOrder::Newest => &self.newest_first,
            TimeOrder::Oldest => &self.oldest_first,
        }
    }

    /// The posting of a key that has many rows.
    pub(crate) fn posting(&self, at: u64, bytes: u64) -> Result<PostingView<'_>, SegmentError> {
        PostingView::open(self.postings.entry(at, bytes)?)
    }

    /// Returns the number of rows that have a key, excluding matches in pattern words.
    pub(crate) fn rows_len(&self, rows: &RowsRef) -> Result<u64, SegmentError> {
        match rows {
            RowsRef::None => Ok(0),
            RowsRef::One { .. } => Ok(1),
            RowsRef::Many { at, bytes, .. } => Ok(self.posting(*at, *bytes)?.len()),
        }
    }

    /// The slots of a token that has many rows.
    pub(crate) fn slots(&self, posting: &PostingView<'_>, at: u64, bytes: u64) -> Result<SlotsView<'_>, SegmentError> {
        SlotsView::open(self.slots.entry(at, bytes)?, posting.group_count())
    }

    /// Returns the patterns that contain a word, with its frequency.
    pub(crate) fn word_patterns(&self, words: &WordsRef) -> Result<Vec<(u32, u32)>, SegmentError> {
        match words {
            WordsRef::None => Ok(Vec::new()),
            WordsRef::One(pattern) if (*pattern as usize) < self.patterns.len() => Ok(vec![(*pattern, 1)]),
            WordsRef::One(_) => Err(SegmentError::corrupt("dictionary", "pattern out of range")),
            WordsRef::Many { at, bytes } => crate::words::decode(self.words.entry(*at, *bytes)?, self.patterns.len()),
        }
    }

    /// Returns the total row count of the patterns that contain a word.
    pub(crate) fn word_rows(&self, words: &WordsRef) -> Result<u64, SegmentError> {
        match words {
            WordsRef::None => Ok(0),
            WordsRef::One(pattern) => self
                .pattern_rows
                .get(*pattern as usize)
                .map(|rows| u64::from(*rows))
                .ok_or(SegmentError::corrupt("dictionary", "pattern out of range")),
            WordsRef::Many { at, bytes } => crate::words::decode_rows(self.words.entry(*at, *bytes)?),
        }
    }

    /// Returns a token's dictionary entry, which is empty if the token is absent.
    pub(crate) fn token(&self, token: &str) -> Result<KeyEntry, SegmentError> {
        Ok(self.dictionary.get(&crate::key::text(token))?.unwrap_or_default())
    }

    /// Returns whether any words within attributes are indexed. Most segments have none, which saves a lookup per word.
    pub(crate) fn has_prose(&self) -> Result<bool, SegmentError> {
        if let Some(known) = self.has_prose.get() {
            return Ok(*known);
        }
        let first = self.dictionary.from(&[crate::key::PROSE])?.next()?.is_some_and(|(key, _)| key.first() == Some(&crate::key::PROSE));
        Ok(*self.has_prose.get_or_init(|| first))
    }

    /// The set of one row.
    pub(crate) fn row_set_of_one(&self, row: u32) -> Result<RowSet, SegmentError> {
        RowSet::from_sorted([u64::from(row)]).map_err(|_| SegmentError::corrupt("dictionary", "row out of range"))
    }
}
