//! The segment reader. It lives for one search and holds the pages that the search has used. Everything that
//! outlives it is in the source's cache.

mod found;
mod lookup;

pub(crate) use found::FoundPosting;
pub use lookup::{PageRequest, Segment, required_id};

use crate::dictionary::{Dictionary, KeyEntry, RowsRef, WordsRef};
use crate::error::SegmentError;
use crate::footer::{SegmentFooter, TABLE_BLOCKS};
use crate::irregular::IrregularRows;
use crate::layout::{Cells, CellsByPattern, ForwardColumn, Layout};
use crate::leaf::TimeOrder;
use crate::patterns::{EncodedSizes, PatternTable};
use crate::postings::PostingView;
use crate::source::Derived;
use crate::wire::{BlockKind, Pages};
use bytes::Bytes;
use found::FoundPostings;
use siltstone_core::NamespaceId;
use siltstone_core::bitmap::RowSet;
use siltstone_core::pattern::PatternHash;
use std::borrow::Cow;
use std::sync::{Arc, OnceLock};

pub use crate::layout::ChunkSummary;

/// The decoded blocks that every search needs.
#[derive(Clone)]
struct Tables {
    cells: Arc<Cells>,
    sizes: Arc<EncodedSizes>,
    pattern_rows: Arc<Vec<u32>>,
    irregular: Arc<[u8]>,
}

impl Tables {
    fn read(Segment { footer, file }: &Segment) -> Result<(Self, usize), SegmentError> {
        let whole_blocks = [BlockKind::Cells, BlockKind::PatternMeta, BlockKind::Irregular];
        let [cells, sizes, irregular] =
            file.adjacent(if footer.is_paged() { TABLE_BLOCKS } else { whole_blocks })?;
        let sizes = EncodedSizes::new(sizes, !footer.is_paged(), footer.rows)?;
        let cells = Cells::decode(&cells, &footer.chunks, sizes.count())?;
        let pattern_rows = cells.pattern_rows(sizes.count()).into();
        let bytes = cells.memory_bytes() + sizes.memory_bytes() + 4 * sizes.count() + irregular.len();
        Ok((
            Self { cells: cells.into(), sizes: sizes.into(), pattern_rows, irregular: irregular.into() },
            bytes,
        ))
    }
}

/// A segment with its tables. Other blocks are read page by page on first use.
#[derive(Debug)]
pub struct SegmentReader {
    pub(crate) segment: Segment,
    by_hash: OnceLock<Arc<Vec<(PatternHash, u32)>>>,
    cells_by_pattern: OnceLock<Arc<CellsByPattern>>,
    pub(crate) layout: Layout,
    pub(crate) patterns: PatternTable,
    /// The row count of each pattern.
    pub(crate) pattern_rows: Arc<Vec<u32>>,
    encoded_irregular: Arc<[u8]>,
    irregular: OnceLock<Arc<(IrregularRows, RowSet)>>,
    pub(crate) dictionary: Dictionary,
    pub(crate) found: FoundPostings,
    words: Pages,
    postings: Pages,
    slots: Pages,
}

impl SegmentReader {
    /// Opens a segment from all of its bytes, without a cache.
    ///
    /// # Errors
    /// [`SegmentError::Corrupt`], naming the corrupt block, or [`SegmentError::Version`] for a newer version.
    pub fn open(bytes: Bytes) -> Result<Self, SegmentError> {
        Self::new(Segment::new(SegmentFooter::of_segment(&bytes)?.into(), Arc::new(bytes)))
    }

    /// Reads the tables of a segment, unless they are cached.
    pub fn new(segment: Segment) -> Result<Self, SegmentError> {
        let Segment { footer, file } = &segment;
        let Tables { cells, sizes, pattern_rows, irregular } =
            (*file.cached(Derived::Tables, || Tables::read(&segment))?).clone();
        Ok(Self {
            by_hash: OnceLock::new(),
            cells_by_pattern: OnceLock::new(),
            layout: Layout {
                forward: ForwardColumn::open(file, footer.summary.version, &footer.chunks, &cells),
                chunks: Arc::clone(&footer.chunks),
                cells,
            },
            patterns: PatternTable::open(file, footer.summary.version, sizes),
            pattern_rows,
            encoded_irregular: irregular,
            irregular: OnceLock::new(),
            dictionary: segment.dictionary(),
            found: FoundPostings::default(),
            words: Pages::open(BlockKind::Words, file),
            postings: Pages::open(BlockKind::Postings, file),
            slots: Pages::open(BlockKind::Slots, file),
            segment,
        })
    }

    /// Returns the segment.
    #[must_use]
    pub const fn segment(&self) -> &Segment {
        &self.segment
    }

    /// The namespace of every row.
    #[must_use]
    pub fn namespace(&self) -> NamespaceId {
        self.segment.footer.namespace()
    }

    /// Returns the number of rows.
    #[must_use]
    pub fn row_count(&self) -> u64 {
        self.segment.footer.rows
    }

    /// Returns the total number of tokens in all bodies.
    #[must_use]
    pub fn token_count(&self) -> u64 {
        self.segment.footer.summary.tokens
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

    /// Returns the patterns with the hashes of their masked forms, sorted by hash.
    ///
    /// # Errors
    /// Fails if the pattern table is corrupt.
    pub fn patterns_by_hash(&self) -> Result<&[(PatternHash, u32)], SegmentError> {
        if let Some(known) = self.by_hash.get() {
            return Ok(known);
        }
        let by_hash = self.sorted_hashes(true)?;
        Ok(self.by_hash.get_or_init(|| by_hash))
    }

    pub(crate) fn sorted_hashes(
        &self,
        is_masked: bool,
    ) -> Result<Arc<Vec<(PatternHash, u32)>>, SegmentError> {
        self.segment.file.cached(Derived::PatternsByHash(is_masked), || {
            let mut by_hash = Vec::with_capacity(self.patterns.len());
            for pattern in 0..self.patterns.len() as u32 {
                by_hash.push((
                    if is_masked { self.pattern_hash(pattern)? } else { self.patterns.hash(pattern)? },
                    pattern,
                ));
            }
            by_hash.sort_unstable();
            Ok((by_hash, self.patterns.len() * size_of::<(PatternHash, u32)>()))
        })
    }

    /// Returns the irregular rows, as a list and as a set.
    pub(crate) fn irregular(&self) -> Result<&(IrregularRows, RowSet), SegmentError> {
        if let Some(known) = self.irregular.get() {
            return Ok(known);
        }
        let irregular = self.segment.file.cached(Derived::Irregular, || {
            let list = IrregularRows::decode(
                &self.encoded_irregular,
                self.segment.footer.summary.version,
                self.chunks().len(),
            )?;
            let set = list.to_set()?;
            let bytes = list.memory_bytes() + set.heap_bytes();
            Ok(((list, set), bytes))
        })?;
        Ok(self.irregular.get_or_init(|| irregular))
    }

    /// Returns the length that impacts have for a row: its own or, before version 4, its pattern's.
    pub(crate) fn impact_length(&self, chunk: u32, offset: u16) -> Result<u32, SegmentError> {
        let regular = self.patterns.sizes()?.tokens(self.layout.pattern_of(chunk, offset)?);
        Ok(if self.is_masked() { self.irregular()?.0.length_of(chunk, offset, regular) } else { regular })
    }

    pub(crate) fn is_masked(&self) -> bool {
        self.segment.footer.is_masked()
    }

    pub(crate) fn cells_by_pattern(&self) -> Result<&CellsByPattern, SegmentError> {
        if let Some(known) = self.cells_by_pattern.get() {
            return Ok(known);
        }
        let cells = self.segment.file.cached(Derived::CellsByPattern, || {
            let cells = self.layout.cells.by_pattern(self.chunks_by_time(TimeOrder::Newest));
            let bytes = cells.memory_bytes();
            Ok((cells, bytes))
        })?;
        Ok(self.cells_by_pattern.get_or_init(|| cells))
    }

    /// A pattern's masked form. Before version 4, several patterns can have the same one.
    ///
    /// # Errors
    /// Fails if the pattern table is corrupt.
    ///
    /// # Panics
    /// If the pattern number is out of range.
    pub fn pattern_bytes(&self, pattern: u32) -> Result<Cow<'_, [u8]>, SegmentError> {
        let stored = self.patterns.bytes(pattern)?;
        Ok(if self.is_masked() { stored.into() } else { siltstone_line::masked_pattern(stored) })
    }

    /// Returns the hash of a pattern's masked form.
    pub(crate) fn pattern_hash(&self, pattern: u32) -> Result<PatternHash, SegmentError> {
        match self.pattern_bytes(pattern)? {
            Cow::Borrowed(_) => self.patterns.hash(pattern),
            Cow::Owned(masked) => Ok(PatternHash::of(&masked)),
        }
    }

    /// Returns the chunk ordinals, starting with the chunks whose rows come first in the given order.
    pub(crate) fn chunks_by_time(&self, order: TimeOrder) -> &[u32] {
        match order {
            TimeOrder::Newest => &self.segment.footer.newest_first,
            TimeOrder::Oldest => &self.segment.footer.oldest_first,
        }
    }

    /// The posting of a key that has many rows.
    pub(crate) fn posting(&self, at: u64, bytes: u64) -> Result<PostingView<'_>, SegmentError> {
        PostingView::open(
            self.found.get(at).map_or_else(|| self.postings.entry(at, bytes), |found| Ok(&found.posting))?,
        )
    }

    /// Returns the number of rows that have a key, excluding matches in pattern words.
    pub(crate) fn rows_len(&self, rows: &RowsRef) -> Result<u64, SegmentError> {
        match rows {
            RowsRef::None => Ok(0),
            RowsRef::One { .. } => Ok(1),
            RowsRef::Many { at, bytes, .. } => Ok(self.posting(*at, *bytes)?.len()),
        }
    }

    /// Returns the entry of the slots stream of a token that has many rows.
    pub(crate) fn slots(&self, at: u64, bytes: u64) -> Result<&[u8], SegmentError> {
        self.found.get(at).map_or_else(|| self.slots.entry(at, bytes), |found| Ok(&found.slots))
    }

    /// Returns the patterns that contain a word, with its frequency.
    pub(crate) fn word_patterns(&self, words: &WordsRef) -> Result<Vec<(u32, u32)>, SegmentError> {
        match words {
            WordsRef::None => Ok(Vec::new()),
            WordsRef::One(pattern) if (*pattern as usize) < self.patterns.len() => Ok(vec![(*pattern, 1)]),
            WordsRef::One(_) => Err(SegmentError::corrupt("dictionary", "pattern out of range")),
            WordsRef::Many { at, bytes } => {
                crate::words::decode(self.words.entry(*at, *bytes)?, self.patterns.len())
            }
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
                .ok_or_else(|| SegmentError::corrupt("dictionary", "pattern out of range")),
            WordsRef::Many { at, bytes } => crate::words::decode_rows(self.words.entry(*at, *bytes)?),
        }
    }

    /// Returns the dictionary entry of a token that is not an id. It is empty if the token is absent.
    pub(crate) fn word(&self, token: &str) -> Result<KeyEntry, SegmentError> {
        Ok(self.dictionary.get(&crate::key::text(token))?.unwrap_or_default())
    }

    /// The set of one row.
    pub(crate) fn row_set_of_one(&self, row: u32) -> Result<RowSet, SegmentError> {
        RowSet::from_sorted([u64::from(row)])
            .map_err(|_| SegmentError::corrupt("dictionary", "row out of range"))
    }
}
