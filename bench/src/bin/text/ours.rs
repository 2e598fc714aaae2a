//! Segments and packs in memory, searched as the executor searches them.

use crate::corpus::Line;
use bytes::Bytes;
use siltstone_core::{CHUNK_ROWS_MAX, ChunkId, EntryFlags, NamespaceId, Severity};
use siltstone_format::manifest::{ByteRange, StorageVersion};
use siltstone_format::pack::{PackPatterns, PackReader, PackWriter, StoredChunk};
use siltstone_format::{EntryRef, RowsBuilder};
use siltstone_query::Expr;
use siltstone_segment::{
    CachedValue, ChunkAccess, ChunkFetcher, ChunkRows, FetchError, Leaf, Ranking, ScoredRow, ScoringTerms,
    Segment, SegmentBuilder, SegmentFooter, SegmentKey, SegmentLeaf, SegmentSource, TextStatistics,
    TimeOrder,
};
use std::collections::HashMap;
use std::ops::Range;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering::Relaxed};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

const NAMESPACE: NamespaceId = NamespaceId(1);
const HEATING_QUERIES: u32 = 50;

pub(crate) struct Ours {
    /// Newest first.
    leaves: Vec<SegmentLeaf>,
    segments: Vec<(Arc<SegmentFooter>, Arc<CachedSegment>)>,
    chunks: Arc<Chunks>,
    pub(crate) index_bytes: usize,
}

impl Ours {
    /// Indexes lines. A line's number is its row address.
    pub(crate) fn build(lines: &[Line], segment_lines: usize) -> anyhow::Result<Self> {
        let chunks = (0..)
            .map(ChunkId)
            .zip(lines.chunks(CHUNK_ROWS_MAX))
            .map(|(id, lines)| Chunk::new(id, lines))
            .collect::<anyhow::Result<_>>()?;
        let (chunks, mut segments) = (Arc::new(Chunks(chunks)), Vec::new());
        for of_segment in chunks.0.chunks(segment_lines / CHUNK_ROWS_MAX) {
            let mut builder = SegmentBuilder::new(NAMESPACE, StorageVersion::NEWEST);
            of_segment.iter().try_for_each(|chunk| {
                builder.add(chunk.stored.entry().chunk, &chunk.rows.rows, &chunk.rows.offsets)
            })?;
            let segment = builder.finish()?;
            let cache = Arc::new(CachedSegment {
                bytes: segment.bytes.into(),
                values: Default::default(),
                loaded_bytes: 0.into(),
                accepts_indexes: false.into(),
            });
            segments.push((Arc::new(SegmentFooter::open(cache.bytes.slice(segment.footer_at..))?), cache));
        }
        let index_bytes = segments.iter().map(|(_, cache)| cache.bytes.len()).sum();
        let mut ours = Self { leaves: Vec::new(), segments, chunks, index_bytes };
        ours.leaves = ours.open().rev().collect();
        Ok(ours)
    }

    fn open(&self) -> impl DoubleEndedIterator<Item = SegmentLeaf> {
        self.segments.iter().map(|(footer, cache)| {
            SegmentLeaf::new(Segment::new(Arc::clone(footer), cache.clone()), self.chunks.clone())
        })
    }

    /// Returns all other lines as segments, and as live rows.
    #[cfg(test)]
    pub(crate) fn without(&self, lines: &[usize]) -> (Vec<SegmentLeaf>, siltstone_segment::ScanLeaf) {
        use siltstone_segment::{ScanLeaf, ScanSlice};
        let deleted: siltstone_format::manifest::DeletedRows =
            lines.iter().map(|line| siltstone_core::RowAddress::from_u64(*line as u64)).collect();
        let subsets = self
            .segments
            .iter()
            .map(|(footer, _)| deleted.within(footer.chunks().iter().map(|chunk| chunk.id)));
        let segments = self.open().zip(subsets).map(|(leaf, deleted)| leaf.excluding(deleted)).collect();
        let slice = |chunk: &Chunk| ScanSlice {
            chunk: chunk.stored.entry().chunk,
            first_offset: 0,
            rows: Arc::clone(&chunk.rows.rows),
        };
        (segments, ScanLeaf::new(NAMESPACE, self.chunks.0.iter().map(slice).collect()).excluding(deleted))
    }

    /// Whether a query is a phrase or may match numbers or ids, which are verified in packs.
    pub(crate) fn reads_ids(&self, expr: &Expr) -> anyhow::Result<bool> {
        self.forget_results();
        self.count(expr)?;
        Ok(self.segments.iter().any(|(_, cache)| !lock(&cache.values[1]).is_empty()))
    }

    /// Searches for numbers until every chunk is hot, and returns the bytes that this adds to the caches.
    pub(crate) fn heat(&self) -> anyhow::Result<usize> {
        let cached =
            || self.segments.iter().map(|(_, cache)| cache.loaded_bytes.load(Relaxed)).sum::<usize>();
        let before = cached();
        self.segments.iter().for_each(|(_, cache)| cache.accepts_indexes.store(true, Relaxed));
        for number in 0..HEATING_QUERIES {
            self.count(&Expr::Text(siltstone_query::Text::Term(number.to_string())))?;
        }
        Ok(cached() - before)
    }

    pub(crate) fn forget_results(&self) {
        self.segments.iter().for_each(|(_, cache)| lock(&cache.values[1]).clear());
    }

    pub(crate) fn count(&self, expr: &Expr) -> anyhow::Result<u64> {
        Ok(self.leaves.iter().map(|leaf| leaf.count(expr)).sum::<Result<_, _>>()?)
    }

    pub(crate) fn top(&self, expr: &Expr, limit: usize) -> anyhow::Result<Vec<ScoredRow>> {
        let (terms, mut statistics, mut best) =
            (ScoringTerms::of(expr), TextStatistics::default(), Vec::<ScoredRow>::new());
        for leaf in self.leaves.iter().filter(|_| !terms.is_empty()) {
            statistics.add(&leaf.statistics(&terms)?);
        }
        for leaf in &self.leaves {
            let threshold = best.get(limit - 1).copied();
            if !terms.is_empty() {
                best.extend(
                    leaf.top_k(expr, &Ranking { terms: &terms, statistics: &statistics, limit, threshold })?,
                );
            } else if threshold
                .zip(leaf.time_bounds_ns())
                .is_none_or(|(last, (_, last_ns))| last_ns >= last.position.timestamp_ns)
            {
                best.extend(
                    leaf.by_time(expr, TimeOrder::Newest, limit, None)?
                        .into_iter()
                        .map(|position| ScoredRow { score: 0.0, position }),
                );
            }
            best.sort_by(ScoredRow::best_first);
            best.truncate(limit);
        }
        Ok(best)
    }
}

type Values = HashMap<SegmentKey, CachedValue>;

fn lock(values: &Mutex<Values>) -> MutexGuard<'_, Values> {
    values.lock().unwrap_or_else(PoisonError::into_inner)
}

/// A segment in memory, with unbounded caches of decoded values and of results.
struct CachedSegment {
    bytes: Bytes,
    values: [Mutex<Values>; 2],
    /// The size of the decoded values.
    loaded_bytes: AtomicUsize,
    accepts_indexes: AtomicBool,
}

impl SegmentSource for CachedSegment {
    fn read(&self, range: Range<u64>) -> Result<Bytes, FetchError> {
        SegmentSource::read(&self.bytes, range)
    }

    fn has_room_for_index(&self) -> bool {
        self.accepts_indexes.load(Relaxed)
    }

    fn get(&self, key: &SegmentKey) -> Option<CachedValue> {
        lock(&self.values[usize::from(key.is_result())]).get(key).cloned()
    }

    fn replace(&self, key: SegmentKey, value: CachedValue, _: usize) {
        lock(&self.values[usize::from(key.is_result())]).insert(key, value);
    }

    fn get_or_load(
        &self,
        key: SegmentKey,
        load: &mut dyn FnMut() -> Option<(CachedValue, usize)>,
    ) -> Option<CachedValue> {
        let values = &self.values[usize::from(key.is_result())];
        self.get(&key).or_else(|| {
            let (value, bytes) = load()?;
            self.loaded_bytes.fetch_add(if key.is_result() { 0 } else { bytes }, Relaxed);
            Some(Arc::clone(lock(values).entry(key).or_insert(value)))
        })
    }
}

/// A chunk in all the forms that the pack cache holds.
struct Chunk {
    rows: ChunkRows,
    times: Arc<[i64]>,
    stored: Arc<StoredChunk>,
}

impl Chunk {
    fn new(id: ChunkId, lines: &[Line]) -> anyhow::Result<Self> {
        let mut builder = RowsBuilder::new(NAMESPACE);
        for line in lines {
            builder.push(&EntryRef {
                body: line.body.as_bytes(),
                timestamp_ns: line.timestamp_ns,
                severity: Severity::UNSPECIFIED,
                flags: EntryFlags::default(),
                deployment: "",
                pod: "",
                container: "",
                attributes: &[],
                vectors: &[],
            })?;
        }
        let rows = ChunkRows { rows: Arc::new(builder.finish()), offsets: (0..lines.len() as u16).collect() };
        let mut writer = PackWriter::new(NAMESPACE, StorageVersion::NEWEST);
        writer.add_chunk(id, &rows.rows, &rows.offsets)?;
        let pack = writer.finish();
        let (footer, bytes) = (pack.footer, Bytes::from(pack.bytes));
        let reader = PackReader::open(
            &bytes[footer.offset as usize..],
            &footer,
            &ByteRange { offset: 0, len: bytes.len() as u32 },
        )?;
        let (entry, range) = (&reader.chunks()[0], reader.chunks()[0].range_without_vectors());
        let stored = StoredChunk::new(
            NAMESPACE,
            entry,
            &PackPatterns::default(),
            bytes.slice(range.offset as usize..range.end() as usize),
        );
        Ok(Self { times: rows.rows.timestamps_ns.as_slice().into(), rows, stored: Arc::new(stored) })
    }
}

/// By chunk id.
struct Chunks(Vec<Chunk>);

impl ChunkFetcher for Chunks {
    fn timestamps(&self, chunk: ChunkId) -> Result<Arc<[i64]>, FetchError> {
        Ok(Arc::clone(&self.0[chunk.0 as usize].times))
    }

    fn rows(&self, chunk: ChunkId) -> Result<ChunkRows, FetchError> {
        Ok(self.0[chunk.0 as usize].rows.clone())
    }

    fn stored(&self, chunk: ChunkId, _: ChunkAccess) -> Result<Arc<StoredChunk>, FetchError> {
        Ok(Arc::clone(&self.0[chunk.0 as usize].stored))
    }
}
