//! One namespace of a view: its sources, and its rows by address.

use super::chunks::SealedChunks;
use super::pins::PinnedMemory;
use super::reservation::Reservation;
use super::scatter::{Gather, ScatteredSource, SegmentHolder, SegmentSplit};
use super::{Inner, Views};
use futures::stream::{self, StreamExt, TryStreamExt};
use siltstone_core::analyze::ANALYZER_VERSION;
use siltstone_core::{ChunkId, Entry, EntryFlags, NamespaceId, RowAddress};
use siltstone_format::manifest::{Manifest, NamespaceManifest, SliceRef};
use siltstone_runtime::read::ReadError;
use siltstone_segment::{OutdatedSegment, RowSource, ScanSlice, ScanSource, SegmentReader, SegmentSource};
use std::collections::BTreeMap;
use std::sync::Arc;

/// The number of segments read concurrently when a view is opened cold.
const READS_AT_ONCE: usize = 64;

/// The number of slices read concurrently. Slices are small and numerous: one per flush over the last minutes or hours.
const SLICES_AT_ONCE: usize = 64;

/// One namespace at one version.
pub struct NamespaceView {
    manifest: Arc<NamespaceManifest>,
    sources: Vec<Box<dyn RowSource>>,
    live: BTreeMap<ChunkId, Vec<ScanSlice>>,
    chunks: Arc<SealedChunks>,
    segments: usize,
    /// The number of segments built by a different analyzer version.
    segments_outdated: usize,
    pub(super) live_rows: u64,
    /// The segments that are searched on the members that hold them.
    pub(super) gather: Option<Arc<Gather>>,
    /// The memory reserved for the view and for the rows read from it.
    pinned: Arc<PinnedMemory>,
}

impl NamespaceView {
    /// The namespace's name.
    #[must_use]
    pub fn name(&self) -> &str {
        &self.manifest.name
    }

    /// The namespace's id.
    #[must_use]
    pub fn id(&self) -> NamespaceId {
        self.manifest.id
    }

    /// The mean size of a body in bytes.
    #[must_use]
    pub fn mean_body_bytes(&self) -> f64 {
        let totals = &self.manifest.totals;
        totals.body_bytes as f64 / totals.rows.max(1) as f64
    }

    /// All sources of rows. Their rows are disjoint.
    #[must_use]
    pub fn sources(&self) -> &[Box<dyn RowSource>] {
        &self.sources
    }

    pub(super) fn manifest(&self) -> &Arc<NamespaceManifest> {
        &self.manifest
    }

    pub(super) fn chunks(&self) -> &Arc<SealedChunks> {
        &self.chunks
    }

    pub(super) fn live_slices_of(&self, chunk: ChunkId) -> &[ScanSlice] {
        self.live.get(&chunk).map_or(&[], Vec::as_slice)
    }

    /// The chunks whose rows are still in batches.
    pub(super) fn live_chunks(&self) -> impl Iterator<Item = ChunkId> {
        self.live.keys().copied()
    }

    /// Creates an empty memory reservation for this view's query.
    pub(crate) fn reservation(&self) -> Arc<Reservation> {
        Reservation::new(self.pinned.clone())
    }

    pub(super) fn begin_part(&self) {
        self.pinned.begin_part();
    }

    /// Describes the sources for a query plan.
    #[must_use]
    pub fn describe(&self) -> String {
        let outdated = match self.segments_outdated {
            0 => String::new(),
            outdated => format!(", {outdated} of them outdated and being rebuilt"),
        };
        format!("{} segments{outdated}; {} live rows that are scanned", self.segments, self.live_rows)
    }

    /// Reads the entry at an address. A sealed entry has only the field names of its vectors. Blocks if its columns are not in memory.
    pub fn entry(&self, address: RowAddress) -> Result<(Entry, EntryFlags), ReadError> {
        let (entry, flags) = self.read_entry(address)?;
        self.pinned.read(&entry)?;
        Ok((entry, flags))
    }

    fn read_entry(&self, address: RowAddress) -> Result<(Entry, EntryFlags), ReadError> {
        let offset = address.offset();
        if let Some(slices) = self.live.get(&address.chunk()) {
            let slice = slices.iter().find(|slice| {
                let first = usize::from(slice.first_offset);
                (first..first + slice.rows.len()).contains(&offset)
            });
            let slice = slice.ok_or(ReadError::NoRow { address })?;
            let row = offset - usize::from(slice.first_offset);
            return Ok((slice.rows.entry(row, self.name()), slice.rows.flags(row)));
        }
        let chunk = self.chunks.rows(address.chunk())?;
        let row = u16::try_from(offset).ok().and_then(|offset| chunk.offsets.binary_search(&offset).ok()).ok_or(ReadError::NoRow { address })?;
        Ok((chunk.rows.entry(row, self.name()), chunk.rows.flags(row)))
    }
}

fn is_outdated(reader: &SegmentReader) -> bool {
    reader.analyzer_version() != ANALYZER_VERSION
}

pub(super) fn source_of(reader: Arc<SegmentReader>, chunks: Arc<SealedChunks>) -> Box<dyn RowSource> {
    match is_outdated(&reader) {
        true => Box::new(OutdatedSegment::new(reader, chunks)),
        false => Box::new(SegmentSource::new(reader, chunks)),
    }
}

impl Views {
    pub(super) fn chunks_of(&self, manifest: &Manifest, namespace: &Arc<NamespaceManifest>) -> Arc<SealedChunks> {
        Arc::new(SealedChunks::new(self.inner.packs.clone(), self.inner.indexes.clone(), manifest.clone(), namespace.clone()))
    }

    pub(super) async fn open_namespace(
        &self,
        manifest: &Manifest,
        split: SegmentSplit,
        pinned: Arc<PinnedMemory>,
    ) -> Result<NamespaceView, ReadError> {
        let (inner, namespace) = (&self.inner, &split.namespace);
        let chunks = self.chunks_of(manifest, namespace);
        let here = || SegmentHolder { views: self.clone(), manifest: manifest.clone(), namespace: namespace.clone(), chunks: chunks.clone() };
        let gather = inner.placement.get().and_then(|placement| placement.scatter(&split, here));
        let opening: Vec<_> = split.here.iter().map(|record| inner.segments.open(manifest, namespace.id, record)).collect();
        let readers = stream::iter(opening).buffered(READS_AT_ONCE).try_collect::<Vec<_>>();
        let (readers, live) = tokio::try_join!(readers, inner.live_slices(manifest, namespace))?;
        let segments = namespace.segments.size();
        let segment_rows: u64 = namespace.segments.values().map(|record| record.rows).sum();
        let segments_outdated = readers.iter().filter(|reader| is_outdated(reader)).count();
        let mut sources: Vec<_> = readers.into_iter().map(|reader| source_of(reader, chunks.clone())).collect();
        if let Some(gather) = &gather {
            sources.push(Box::new(ScatteredSource(gather.clone())));
        }
        let live_rows: u64 = live.values().flatten().map(|slice| slice.rows.len() as u64).sum();
        let mut scanned: Vec<ScanSlice> = live.values().flatten().cloned().collect();
        if segment_rows + live_rows != namespace.totals.rows {
            scanned.extend(self.uncovered(namespace, &chunks).await?);
        }
        if !scanned.is_empty() {
            sources.push(Box::new(ScanSource::new(namespace.id, scanned)));
        }
        Ok(NamespaceView { manifest: namespace.clone(), sources, live, chunks, segments, segments_outdated, live_rows, gather, pinned })
    }

    /// Loads the sealed chunks that no segment covers, so that they are scanned instead of silently omitted.
    async fn uncovered(&self, namespace: &Arc<NamespaceManifest>, chunks: &Arc<SealedChunks>) -> Result<Vec<ScanSlice>, ReadError> {
        let covered: rustc_hash::FxHashSet<_> = namespace.segments.values().flat_map(|segment| segment.chunks.iter()).collect();
        let missing: Vec<_> =
            namespace.sealed_chunks().filter(|(_, chunk)| chunk.rows > 0 && !covered.contains(&chunk.chunk)).map(|(_, chunk)| chunk.chunk).collect();
        let chunks = chunks.clone();
        siltstone_runtime::usage::spawn_blocking(move || missing.into_iter().map(|chunk| chunks.scan_slices(chunk)).collect::<Result<Vec<_>, _>>())
            .await
            .map_err(ReadError::from)?
            .map(|slices| slices.into_iter().flatten().collect())
    }
}

impl Inner {
    async fn live_slices(&self, manifest: &Manifest, namespace: &NamespaceManifest) -> Result<BTreeMap<ChunkId, Vec<ScanSlice>>, ReadError> {
        if let Some(placement) = self.placement.get() {
            placement.fetch_slices(namespace, &self.live).await;
        }
        let mut wanted = Vec::new();
        for (&chunk, record) in namespace.chunks.iter() {
            wanted.extend(record.slices.iter().map(|slice| (chunk, *slice)));
        }
        let load = |(chunk, slice): (ChunkId, SliceRef)| async move {
            let rows = self.packs.slice_rows(manifest, namespace.id, &self.live, &slice).await?;
            Ok::<_, ReadError>(ScanSlice { chunk, first_offset: slice.first_offset, rows })
        };
        let loading: Vec<_> = wanted.into_iter().map(load).collect();
        let slices: Vec<_> = stream::iter(loading).buffered(SLICES_AT_ONCE).try_collect().await?;
        let mut by_chunk: BTreeMap<ChunkId, Vec<ScanSlice>> = BTreeMap::new();
        for slice in slices {
            by_chunk.entry(slice.chunk).or_default().push(slice);
        }
        Ok(by_chunk)
    }
}
