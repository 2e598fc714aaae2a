//! Shared helpers for segment tests: chunks in a pack in memory, and a fetcher for them.

pub(crate) mod generate;
mod ids;
pub(crate) mod ranges;
pub(crate) mod referee;
pub(crate) mod rewrite;
pub(crate) mod words;

use bytes::Bytes;
use proptest::prelude::Strategy;
use ranges::RangeSource;
use siltstone_core::{ChunkId, EntryFlags, NamespaceId, Severity};
use siltstone_format::manifest::{ByteRange, StorageVersion};
use siltstone_format::pack::{PackColumn, PackReader, PackWriter, StoredChunk};
use siltstone_format::{EntryRef, Rows, RowsBuilder};
use siltstone_segment::{
    ChunkAccess, ChunkFetcher, ChunkRows, FetchError, ScanLeaf, ScanSlice, SegmentBuilder, SegmentBytes,
    SegmentLeaf, SegmentReader,
};
use siltstone_testkit::Line;
use std::collections::BTreeMap;
use std::sync::{Arc, OnceLock};

pub(crate) const NAMESPACE: NamespaceId = NamespaceId(7);

/// The storage versions with which a segment and its packs are written.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) struct Formats {
    pub segment: StorageVersion,
    pub pack: StorageVersion,
}

impl Formats {
    pub(crate) const V1: Self = Self { segment: StorageVersion::V1, pack: StorageVersion::V1 };
    pub(crate) const V2: Self = Self { segment: StorageVersion::V2, pack: StorageVersion::V2 };
    pub(crate) const V3: Self = Self { segment: StorageVersion::V3, pack: StorageVersion::V3 };
    /// Segments and packs are rewritten independently, so the versions also occur mixed.
    pub(crate) const ALL: [Self; 7] = [
        Self::V3,
        Self { pack: StorageVersion::V2, ..Self::V3 },
        Self { pack: StorageVersion::V3, ..Self::V2 },
        Self::V1,
        Self::V2,
        Self { pack: StorageVersion::V1, ..Self::V2 },
        Self { pack: StorageVersion::V2, ..Self::V1 },
    ];

    pub(crate) fn any() -> impl Strategy<Value = Self> {
        proptest::prop_oneof![1 => proptest::strategy::Just(Self::V3),
            3 => proptest::sample::select(&Self::ALL[..])]
    }
}

/// Chunks in memory. Segments are built from the original rows, and queries read them from a pack.
#[derive(Clone)]
pub(crate) struct Memory {
    pub chunks: BTreeMap<ChunkId, ChunkRows>,
    formats: Formats,
    packed: BTreeMap<ChunkId, PackedChunk>,
}

#[derive(Clone)]
struct PackedChunk {
    timestamps: Arc<[i64]>,
    rows: Arc<OnceLock<ChunkRows>>,
    stored: Arc<StoredChunk>,
}

impl ChunkFetcher for Memory {
    fn timestamps(&self, chunk: ChunkId) -> Result<Arc<[i64]>, FetchError> {
        Ok(Arc::clone(&self.packed(chunk)?.timestamps))
    }

    fn rows(&self, chunk: ChunkId) -> Result<ChunkRows, FetchError> {
        let PackedChunk { rows, stored, .. } = self.packed(chunk)?;
        let offsets = stored.entry().offsets().map(|offset| offset as u16);
        Ok(rows
            .get_or_init(|| ChunkRows { rows: Arc::new(stored.rows().unwrap()), offsets: offsets.collect() })
            .clone())
    }

    fn stored(&self, chunk: ChunkId, _: ChunkAccess) -> Result<Arc<StoredChunk>, FetchError> {
        Ok(Arc::clone(&self.packed(chunk)?.stored))
    }
}

impl Memory {
    /// Writes chunks to a pack. Each has its id, its rows and their offsets.
    pub(crate) fn new(chunks: impl IntoIterator<Item = (u64, Rows, Vec<u16>)>, formats: Formats) -> Self {
        let chunk = |(id, rows, offsets): (u64, Rows, Vec<u16>)| {
            (ChunkId(id), ChunkRows { rows: Arc::new(rows), offsets: offsets.into() })
        };
        let (chunks, mut writer) = (
            chunks.into_iter().map(chunk).collect::<BTreeMap<_, _>>(),
            PackWriter::new(NAMESPACE, formats.pack),
        );
        chunks.iter().for_each(|(id, chunk)| writer.add_chunk(*id, &chunk.rows, &chunk.offsets).unwrap());
        let pack = writer.finish();
        let (footer, bytes) = (pack.footer, Bytes::from(pack.bytes));
        let part = |range: ByteRange| bytes.slice(range.offset as usize..range.end() as usize);
        let reader = PackReader::open(
            &part(footer.range()),
            &footer,
            &ByteRange { offset: 0, len: bytes.len() as u32 },
        )
        .unwrap();
        let patterns = reader.decode_patterns(&part(reader.patterns_range().range())).unwrap();
        let packed = reader.chunks().iter().map(|entry| {
            let timestamps =
                reader.decode_timestamps(entry, &part(entry.range(PackColumn::Meta).range())).unwrap().into();
            let stored =
                Arc::new(StoredChunk::new(NAMESPACE, entry, &patterns, part(entry.range_without_vectors())));
            (entry.chunk, PackedChunk { timestamps, rows: Arc::default(), stored })
        });
        Self { chunks, formats, packed: packed.collect() }
    }

    fn packed(&self, chunk: ChunkId) -> Result<&PackedChunk, FetchError> {
        // A corrupt segment may refer to a missing chunk.
        self.packed.get(&chunk).ok_or_else(|| FetchError {
            kind: siltstone_core::ErrorKind::NotFound,
            source: "there is no such chunk".into(),
        })
    }

    /// Lines as chunks of one namespace, numbered from `first_chunk`: line `r` is at `r % 2048` of chunk
    /// `first_chunk + r / 2048`.
    pub(crate) fn of_lines(lines: &[Line], first_chunk: u64, formats: Formats) -> Self {
        let mut chunks = Vec::new();
        for (chunk, lines) in (first_chunk..).zip(lines.chunks(2048)) {
            let mut builder = RowsBuilder::new(NAMESPACE);
            for line in lines {
                builder
                    .push(&EntryRef {
                        body: line.body.as_bytes(),
                        timestamp_ns: line.timestamp_ms.unwrap_or(1_700_000_000_000) * 1_000_000,
                        severity: Severity::from_name(&line.severity),
                        flags: EntryFlags::default(),
                        deployment: &line.deployment,
                        pod: &line.pod,
                        container: &line.container,
                        attributes: &[],
                        vectors: &[],
                    })
                    .unwrap();
            }
            chunks.push((chunk, builder.finish(), (0..lines.len() as u16).collect()));
        }
        Self::new(chunks, formats)
    }

    /// Builds a segment from the chunks that `keep` accepts.
    pub(crate) fn build<F>(&self, keep: F) -> SegmentBytes
    where
        F: Fn(ChunkId) -> bool,
    {
        let mut builder = SegmentBuilder::new(NAMESPACE, self.formats.segment);
        for (id, chunk) in self.chunks.iter().filter(|(id, _)| keep(**id)) {
            builder.add(*id, &chunk.rows, &chunk.offsets).expect("a sound chunk");
        }
        builder.finish().expect("a segment of a few chunks")
    }

    /// Opens a segment from all of its bytes.
    pub(crate) fn reader(&self, segment: SegmentBytes) -> SegmentReader {
        SegmentReader::open(segment.bytes.into()).expect("our own bytes")
    }

    /// Opens a segment from all of its bytes, without a cache.
    pub(crate) fn source(&self, segment: SegmentBytes) -> SegmentLeaf {
        SegmentLeaf::new(self.reader(segment).segment().clone(), Arc::new(self.clone()))
    }

    /// Opens a segment from its footer. Its pages are read by range and cached.
    pub(crate) fn source_by_range(&self, segment: SegmentBytes) -> SegmentLeaf {
        SegmentLeaf::new(RangeSource::new(segment).open().expect("our own bytes"), Arc::new(self.clone()))
    }

    /// Returns the same rows as live slices, one per run of offsets.
    pub(crate) fn scan(&self) -> ScanLeaf {
        let mut slices = Vec::new();
        for (id, chunk) in &self.chunks {
            let is_dense =
                chunk.offsets.last().is_some_and(|last| usize::from(*last) + 1 == chunk.offsets.len());
            assert!(is_dense, "live slices have no burned offsets in these tests");
            slices.push(ScanSlice { chunk: *id, first_offset: 0, rows: Arc::clone(&chunk.rows) });
        }
        ScanLeaf::new(NAMESPACE, slices)
    }
}
