//! Shared helpers for segment tests: in-memory chunks and a fetcher for them.

pub(crate) mod generate;
pub(crate) mod referee;

use bytes::Bytes;
use siltstone_core::{ChunkId, EntryFlags, NamespaceId, Severity};
use siltstone_format::{EntryRef, Rows, RowsBuilder};
use siltstone_segment::{ChunkFetcher, ChunkRows, FetchError, ScanLeaf, ScanSlice, SegmentBuilder, SegmentLeaf, SegmentReader};
use siltstone_testkit::Line;
use std::collections::BTreeMap;
use std::sync::Arc;

pub(crate) const NAMESPACE: NamespaceId = NamespaceId(7);

/// Chunks in memory.
#[derive(Clone, Default)]
pub(crate) struct Memory {
    pub chunks: BTreeMap<ChunkId, ChunkRows>,
}

impl ChunkFetcher for Memory {
    fn timestamps(&self, chunk: ChunkId) -> Result<Arc<[i64]>, FetchError> {
        Ok(self.rows(chunk)?.rows.timestamps_ns.as_slice().into())
    }

    fn rows(&self, chunk: ChunkId) -> Result<ChunkRows, FetchError> {
        // A corrupt segment may refer to a missing chunk.
        let missing = || FetchError { kind: siltstone_core::ErrorKind::NotFound, source: "there is no such chunk".into() };
        self.chunks.get(&chunk).cloned().ok_or_else(missing)
    }
}

impl Memory {
    /// Lines as chunks of one namespace, numbered from `first_chunk`: line `r` is at `r % 2048` of chunk `first_chunk + r / 2048`.
    pub(crate) fn of_lines(lines: &[Line], first_chunk: u64) -> Self {
        let mut memory = Self::default();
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
            memory.add(chunk, builder.finish(), None);
        }
        memory
    }

    /// Adds a chunk. Without `offsets`, its rows are at `0..`.
    pub(crate) fn add(&mut self, chunk: u64, rows: Rows, offsets: Option<Vec<u16>>) {
        let offsets = offsets.unwrap_or_else(|| (0..rows.len() as u16).collect());
        self.chunks.insert(ChunkId(chunk), ChunkRows { rows: Arc::new(rows), offsets: offsets.into() });
    }

    /// Builds a segment from the chunks that `keep` accepts.
    pub(crate) fn build<F>(&self, keep: F) -> Bytes
    where
        F: Fn(ChunkId) -> bool,
    {
        let mut builder = SegmentBuilder::new(NAMESPACE);
        for (id, chunk) in self.chunks.iter().filter(|(id, _)| keep(**id)) {
            builder.add(*id, &chunk.rows, &chunk.offsets).expect("a sound chunk");
        }
        Bytes::from(builder.finish().expect("a segment of a few chunks"))
    }

    pub(crate) fn reader(&self, segment: Bytes) -> SegmentReader {
        SegmentReader::open(segment).expect("our own bytes")
    }

    pub(crate) fn source(&self, segment: Bytes) -> SegmentLeaf {
        SegmentLeaf::new(Arc::new(SegmentReader::open(segment).expect("our own bytes")), Arc::new(self.clone()))
    }

    /// Returns the same rows as live slices, one per run of offsets.
    pub(crate) fn scan(&self) -> ScanLeaf {
        let mut slices = Vec::new();
        for (id, chunk) in &self.chunks {
            let is_dense = chunk.offsets.last().is_some_and(|last| usize::from(*last) + 1 == chunk.offsets.len());
            assert!(is_dense, "live slices have no burned offsets in these tests");
            slices.push(ScanSlice { chunk: *id, first_offset: 0, rows: Arc::clone(&chunk.rows) });
        }
        ScanLeaf::new(NAMESPACE, slices)
    }
}
