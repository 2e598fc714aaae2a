//! The footer of a segment: its totals, its chunks and the location of every page. It is all that is read to
//! open a segment.
//!
//! Versions 1 and 2 have no footer. They are read whole, and their envelope provides the same information.

use crate::dictionary::PageKey;
use crate::error::SegmentError;
use crate::layout::{ChunkSummary, ChunkTable};
use crate::wire::{
    BLOCKS, BlockKind, Cursor, Envelope, EnvelopeWriter, PageTable, PagedBlock, put_bytes, put_varint,
};
use crate::wire::{
    HEADER_BYTES, HEADER_MAGIC, POSITIONS_VERSION, TRAILER_MAGIC, VERSION, WHOLE_VERSION, header,
};
use bytes::Bytes;
use siltstone_core::NamespaceId;
use std::collections::BTreeSet;
use std::sync::Arc;

const BLOCK: &str = "footer";
const FOOTER_MAGIC: [u8; 8] = *b"SLTSFOOT";

/// The checksum, the footer's length, and the magic.
const TRAILER_BYTES: usize = 16;

/// Reserved for segments with other keys than those of the default index. The segments of named indexes have
/// the same ones.
const DEFAULT_INDEX: u64 = 0;

const HAS_PROSE: u8 = 1;
const HAS_ATTRIBUTE_NAMES: u8 = 2;
const HAS_PRECEDING_LETTERS: u8 = 4;
const HAS_NORMALIZED_WORDS: u8 = 8;

/// The blocks that every search decodes. They are adjacent, so that one request reads them.
pub(crate) const TABLE_BLOCKS: [BlockKind; 3] =
    [BlockKind::Cells, BlockKind::PatternSizes, BlockKind::Irregular];

/// The storage order of version 3. The blocks that most searches need are last, so that a read of the
/// segment's end has them and the footer.
const STORAGE_ORDER: [BlockKind; 11] = {
    use BlockKind::{
        Cells, Dictionary, Forward, Ids, Irregular, PatternMeta, PatternSizes, Patterns, Postings, Slots,
        Words,
    };
    [Ids, Slots, PatternMeta, Patterns, Postings, Dictionary, Words, Forward, Cells, PatternSizes, Irregular]
};

/// What a segment records about itself.
#[derive(Clone, Debug)]
pub(crate) struct SegmentSummary {
    pub(crate) version: u32,
    pub(crate) namespace: NamespaceId,
    pub(crate) splitter_version: u32,
    pub(crate) analyzer_version: u32,
    /// The total token count of all rows.
    pub(crate) tokens: u64,
    /// Whether words within attributes may be indexed.
    pub(crate) may_have_prose: bool,
    /// Whether the id filter has the letters before numbers, for all chunks.
    pub(crate) has_preceding_letters: bool,
    /// The same for the words that lines spell differently than the dictionary.
    pub(crate) has_normalized_words: bool,
    /// The names of all attributes, unless there are many or the version does not list them.
    pub(crate) attribute_names: Option<BTreeSet<String>>,
}

/// An encoded segment.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct SegmentBytes {
    /// All bytes, to be added to an object as a section.
    pub bytes: Vec<u8>,
    /// The offset from which the rest must be read to open the segment.
    pub footer_at: usize,
}

impl SegmentSummary {
    /// Assembles a segment from its blocks, which are indexed by their kind.
    pub(crate) fn encode(
        &self,
        chunks: &ChunkTable,
        blocks: [PagedBlock; BLOCKS],
        keys: &[PageKey],
    ) -> SegmentBytes {
        let mut meta = Vec::new();
        let numbers = [
            u64::from(self.splitter_version),
            u64::from(self.analyzer_version),
            row_count(chunks),
            self.tokens,
        ];
        numbers.into_iter().for_each(|number| put_varint(&mut meta, number));
        if self.version <= WHOLE_VERSION {
            return SegmentBytes { bytes: self.encode_whole(&meta, chunks, blocks, keys), footer_at: 0 };
        }
        let (mut bytes, mut footer) = (
            header(HEADER_MAGIC, self.version, self.namespace),
            header(FOOTER_MAGIC, self.version, self.namespace),
        );
        bytes.reserve(blocks.iter().map(|block| block.bytes.len() + block.bytes.len() / 128).sum());
        put_varint(&mut footer, DEFAULT_INDEX);
        footer.extend_from_slice(&meta);
        footer.push(
            if self.may_have_prose { HAS_PROSE } else { 0 }
                | if self.has_preceding_letters { HAS_PRECEDING_LETTERS } else { 0 }
                | if self.has_normalized_words { HAS_NORMALIZED_WORDS } else { 0 }
                | if self.attribute_names.is_some() { HAS_ATTRIBUTE_NAMES } else { 0 },
        );
        if let Some(names) = &self.attribute_names {
            put_varint(&mut footer, names.len() as u64);
            names.iter().for_each(|name| put_bytes(&mut footer, name.as_bytes()));
        }
        put_bytes(&mut footer, &chunks.encode());
        put_varint(&mut footer, STORAGE_ORDER.len() as u64);
        for kind in STORAGE_ORDER {
            put_varint(&mut footer, kind as u64);
            blocks[kind as usize].put_table(true, &mut footer);
            bytes.extend_from_slice(&blocks[kind as usize].bytes);
        }
        keys.iter().for_each(|key| key.put(&mut footer));
        let (footer_at, checksum, length) =
            (bytes.len(), crc32c::crc32c(&footer), (footer.len() + TRAILER_BYTES) as u32);
        bytes.extend([&footer[..], &checksum.to_le_bytes(), &length.to_le_bytes(), &TRAILER_MAGIC].concat());
        SegmentBytes { bytes, footer_at }
    }

    fn encode_whole(
        &self,
        meta: &[u8],
        chunks: &ChunkTable,
        blocks: [PagedBlock; BLOCKS],
        keys: &[PageKey],
    ) -> Vec<u8> {
        let mut envelope = EnvelopeWriter::new(self.namespace);
        for (kind, block) in BlockKind::ALL.iter().copied().zip(blocks) {
            let mut head = Vec::new();
            match kind {
                BlockKind::Meta => head.extend_from_slice(meta),
                BlockKind::Chunks => head = chunks.encode(),
                BlockKind::Cells | BlockKind::PatternMeta | BlockKind::Irregular => {}
                BlockKind::Forward
                | BlockKind::Patterns
                | BlockKind::Words
                | BlockKind::Postings
                | BlockKind::Slots => block.put_table(false, &mut head),
                BlockKind::Dictionary => {
                    put_varint(&mut head, keys.len() as u64);
                    for (key, (raw, stored)) in keys.iter().zip(&block.lengths) {
                        key.put(&mut head);
                        [raw, stored].into_iter().for_each(|length| put_varint(&mut head, *length as u64));
                    }
                }
                BlockKind::PatternSizes | BlockKind::Ids => continue,
            }
            envelope.push(kind, &[head, block.bytes].concat());
        }
        envelope.finish()
    }
}

fn row_count(chunks: &ChunkTable) -> u64 {
    chunks.summaries.iter().map(|chunk| u64::from(chunk.rows)).sum()
}

/// A decoded footer.
#[derive(Debug)]
pub struct SegmentFooter {
    pub(crate) summary: SegmentSummary,
    pub(crate) rows: u64,
    pub(crate) chunks: Arc<ChunkTable>,
    /// Chunk ordinals by latest timestamp, descending, and by earliest timestamp, ascending.
    pub(crate) newest_first: Vec<u32>,
    pub(crate) oldest_first: Vec<u32>,
    pub(crate) tables: Arc<[PageTable; BLOCKS]>,
    pub(crate) page_keys: Arc<[PageKey]>,
    /// The bytes of a segment that is read whole.
    pub(crate) whole: Option<Bytes>,
}

impl SegmentFooter {
    /// Decodes the bytes of a segment from [`SegmentBytes::footer_at`] on.
    ///
    /// # Errors
    /// [`SegmentError::Corrupt`], naming the corrupt block, or [`SegmentError::Version`] for a newer version.
    pub fn open(bytes: Bytes) -> Result<Self, SegmentError> {
        if !bytes.starts_with(&FOOTER_MAGIC) {
            return Self::open_whole(bytes);
        }
        let (content, trailer) = bytes.split_at(bytes.len().saturating_sub(TRAILER_BYTES));
        let mut cursor = Cursor::new(BLOCK, trailer);
        if cursor.fixed_u32()? != crc32c::crc32c(content)
            || cursor.fixed_u32()? as usize != bytes.len()
            || cursor.rest() != TRAILER_MAGIC
        {
            return Err(cursor.corrupt("checksum mismatch"));
        }
        let mut cursor = Cursor::new(BLOCK, content);
        cursor.take(FOOTER_MAGIC.len())?;
        let (version, namespace) = (cursor.fixed_u32()?, NamespaceId(cursor.fixed_u32()?));
        if !(POSITIONS_VERSION..=VERSION).contains(&version) {
            return Err(SegmentError::Version { version, known: VERSION });
        }
        if cursor.varint()? != DEFAULT_INDEX {
            return Err(SegmentError::Unsupported { what: "segments of other indexes than the default one" });
        }
        let (mut summary, rows) = read_meta(&mut cursor, version, namespace)?;
        let flags = cursor.u8()?;
        summary.may_have_prose = flags & HAS_PROSE != 0;
        summary.has_preceding_letters = flags & HAS_PRECEDING_LETTERS != 0;
        summary.has_normalized_words = flags & HAS_NORMALIZED_WORDS != 0;
        if flags & HAS_ATTRIBUTE_NAMES != 0 {
            let names = (0..cursor.count()?)
                .map(|_| cursor.bytes().map(|name| String::from_utf8_lossy(name).into_owned()));
            summary.attribute_names = Some(names.collect::<Result<_, _>>()?);
        }
        let chunks = ChunkTable::decode(cursor.bytes()?)?;
        let (mut tables, mut offset, mut keys) =
            (<[PageTable; BLOCKS]>::default(), HEADER_BYTES as u64, Vec::new());
        for _ in 0..cursor.count()? {
            let (kind, mut table) = (cursor.varint()? as usize, PageTable::read(&mut cursor, true)?);
            table.offset = offset;
            offset = table.range().end;
            // Later binaries may add optional blocks without a new version.
            if let Some(known) = tables.get_mut(kind) {
                *known = table;
            }
        }
        (0..tables[BlockKind::Dictionary as usize].len())
            .try_for_each(|_| PageKey::read(&mut cursor, &mut keys))?;
        cursor.finish()?;
        Self::new(summary, rows, chunks, tables, keys, None)
    }

    /// Decodes the footer of a whole segment of any version, and verifies all checksums.
    pub(crate) fn of_segment(bytes: &Bytes) -> Result<Self, SegmentError> {
        let has_version =
            |version| bytes.starts_with(&header(HEADER_MAGIC, version, NamespaceId(0))[..HEADER_BYTES - 4]);
        if !(POSITIONS_VERSION..=VERSION).any(has_version) {
            return Self::open_whole(bytes.clone());
        }
        let length =
            Cursor::new(BLOCK, &bytes[bytes.len().saturating_sub(TRAILER_BYTES - 4)..]).fixed_u32()?;
        let footer_at =
            bytes.len().checked_sub(length as usize).ok_or(SegmentError::corrupt(BLOCK, "invalid length"))?;
        let footer = Self::open(bytes.slice(footer_at..))?;
        let is_placed = footer.tables.iter().map(|table| table.range().end).max() <= Some(footer_at as u64);
        if !is_placed || !bytes.starts_with(&header(HEADER_MAGIC, footer.summary.version, footer.namespace()))
        {
            return Err(SegmentError::corrupt("header", "does not match the footer"));
        }
        for (kind, table) in BlockKind::ALL.iter().zip(&*footer.tables) {
            let stored = |range: std::ops::Range<u64>| &bytes[range.start as usize..range.end as usize];
            (0..table.len())
                .try_for_each(|page| table.verify(*kind, page, stored(table.page_range(page))))?;
        }
        Ok(footer)
    }

    fn open_whole(bytes: Bytes) -> Result<Self, SegmentError> {
        let envelope = Envelope::open(&bytes)?;
        let mut meta = Cursor::new(BlockKind::Meta.name(), &envelope.block(BlockKind::Meta).1);
        let (summary, rows) = read_meta(&mut meta, envelope.version, envelope.namespace)?;
        meta.finish()?;
        let (mut tables, mut keys) = (<[PageTable; BLOCKS]>::default(), Vec::new());
        for (kind, table) in BlockKind::ALL[..=BlockKind::Slots as usize].iter().zip(&mut tables) {
            let (offset, block) = envelope.block(*kind);
            let mut cursor = Cursor::new(kind.name(), block);
            match kind {
                BlockKind::Forward
                | BlockKind::Patterns
                | BlockKind::Words
                | BlockKind::Postings
                | BlockKind::Slots => {
                    *table = PageTable::read(&mut cursor, false)?;
                }
                BlockKind::Dictionary => {
                    (0..cursor.count()?).try_for_each(|_| {
                        PageKey::read(&mut cursor, &mut keys)
                            .and_then(|()| table.read_page(&mut cursor, false))
                    })?;
                }
                _ => table.push(block.len() as u64, block.len() as u64, None),
            }
            table.offset = offset + (block.len() - cursor.rest().len()) as u64;
            if table.range().end != offset + block.len() as u64 {
                return Err(cursor.corrupt("pages do not fill their block"));
            }
        }
        Self::new(
            summary,
            rows,
            ChunkTable::decode(&envelope.block(BlockKind::Chunks).1)?,
            tables,
            keys,
            Some(bytes),
        )
    }

    fn new(
        summary: SegmentSummary,
        rows: u64,
        chunks: ChunkTable,
        tables: [PageTable; BLOCKS],
        keys: Vec<PageKey>,
        whole: Option<Bytes>,
    ) -> Result<Self, SegmentError> {
        if row_count(&chunks) != rows {
            return Err(SegmentError::corrupt(BlockKind::Meta.name(), "row count does not match the chunks"));
        }
        let mut newest_first: Vec<u32> = (0..chunks.len() as u32).collect();
        let mut oldest_first = newest_first.clone();
        newest_first.sort_by_key(|ordinal| std::cmp::Reverse(chunks.summaries[*ordinal as usize].last_ns));
        oldest_first.sort_by_key(|ordinal| chunks.summaries[*ordinal as usize].first_ns);
        Ok(Self {
            summary,
            rows,
            chunks: chunks.into(),
            newest_first,
            oldest_first,
            tables: tables.into(),
            page_keys: keys.into(),
            whole,
        })
    }

    /// Returns the namespace of every row.
    #[must_use]
    pub const fn namespace(&self) -> NamespaceId {
        self.summary.namespace
    }

    /// Returns the version of the analyzer that produced the tokens.
    #[must_use]
    pub const fn analyzer_version(&self) -> u32 {
        self.summary.analyzer_version
    }

    /// Returns the chunks, ascending by id.
    #[must_use]
    pub fn chunks(&self) -> &[ChunkSummary] {
        &self.chunks.summaries
    }

    /// Returns the stored size of each block's pages.
    pub fn block_bytes(&self) -> impl Iterator<Item = (&'static str, u64)> {
        BlockKind::ALL
            .iter()
            .zip(&*self.tables)
            .map(|(kind, table)| (kind.name(), table.range().end - table.offset))
    }

    /// Returns the memory usage in bytes.
    #[must_use]
    pub fn memory_bytes(&self) -> usize {
        let pages = self.tables.iter().map(|table| 64 + 32 * table.len()).sum::<usize>();
        let names = self.summary.attribute_names.iter().flatten().map(|name| 48 + name.len()).sum::<usize>();
        let keys = self.page_keys.iter().map(PageKey::memory_bytes).sum::<usize>();
        size_of::<Self>()
            + 64 * self.chunks.len()
            + pages
            + names
            + keys
            + self.whole.as_ref().map_or(0, Bytes::len)
    }

    /// Whether the segment has an id filter and lists of special patterns.
    pub(crate) const fn is_paged(&self) -> bool {
        self.summary.version > WHOLE_VERSION
    }

    /// Whether its patterns are masked. It then has no positions, and no numbers in its dictionary.
    pub(crate) const fn is_masked(&self) -> bool {
        self.summary.version > POSITIONS_VERSION
    }
}

/// Returns the summary and the row count.
fn read_meta(
    cursor: &mut Cursor<'_>,
    version: u32,
    namespace: NamespaceId,
) -> Result<(SegmentSummary, u64), SegmentError> {
    let (splitter_version, analyzer_version, rows, tokens) =
        (cursor.u32()?, cursor.u32()?, cursor.varint()?, cursor.varint()?);
    Ok((
        SegmentSummary {
            version,
            namespace,
            splitter_version,
            analyzer_version,
            tokens,
            may_have_prose: true,
            has_preceding_letters: false,
            has_normalized_words: false,
            attribute_names: None,
        },
        rows,
    ))
}
