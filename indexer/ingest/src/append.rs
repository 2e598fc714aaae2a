//! Assigns row addresses. Entries are appended to the open chunk of their namespace and taken out as the
//! slices of a flush.
//!
//! This module has no clock and does no I/O. Not handled here: admission, uploading and committing.

use super::admit::{AdmittedEntry, FUTURE_NS_MAX};
use super::updates::{CHUNK_COMMAND_BYTES, IdBatch, IdRow};
use rustc_hash::FxHashMap;
use siltstone_core::bytes::prefetch;
use siltstone_core::{CHUNK_ROWS_MAX, ChunkId, NamespaceId, RowAddress};
use siltstone_format::command::ClientKey;
use siltstone_format::{EntryRef, Rows, RowsBuilder, rows::ROWS_BYTES_MAX};
use std::collections::VecDeque;

/// Another thread decoded the entries, so their text is prefetched this many entries ahead.
const PREFETCH_DISTANCE: usize = 2;

/// The maximum size of a chunk, as a row block counts it (bodies count twice), because a chunk is sealed
/// entirely in memory. A typical chunk of 2,048 lines of about 200 bytes has 1 MB. The sealed block is never
/// larger than the sum of its slices, so it always fits.
const CHUNK_BYTES_MAX: usize = 64 << 20;
const _: () = assert!(CHUNK_BYTES_MAX <= ROWS_BYTES_MAX);

/// Limits on the bytes of open chunks, as a row block counts them.
#[derive(Clone, Copy, Debug)]
pub struct ChunkLimits {
    /// Of one chunk, unless it has only one row.
    pub bytes_max: usize,
    /// Of all together. Beyond this, the largest are closed, so that the live rows of many quiet namespaces
    /// stay within the live tier.
    pub open_bytes_max: usize,
}

impl Default for ChunkLimits {
    fn default() -> Self {
        Self { bytes_max: CHUNK_BYTES_MAX, open_bytes_max: 512 << 20 }
    }
}

/// Within a flush, a chunk has one slice per key. Entries without a key share a slice.
type SliceKey = Option<ClientKey>;

/// Rows of one client batch, or of all entries without a key, in one chunk.
#[derive(Debug)]
pub(crate) struct PendingSlice {
    /// The chunk.
    pub chunk: ChunkId,
    /// The offset of the first row.
    pub first_offset: u16,
    /// The rows.
    pub rows: Rows,
    /// The idempotency key of the client batch.
    pub key: SliceKey,
    /// Bytes of the rows' bodies.
    pub body_bytes: u64,
}

/// The contents of one flush.
#[derive(Debug, Default)]
pub(crate) struct Flush {
    /// Sorted by chunk and offset.
    pub slices: Vec<PendingSlice>,
    /// The slices of bulk imports, in the same order. They make up whole chunks, which are closed.
    pub bulk: Vec<PendingSlice>,
    /// Chunks that are closed by this flush.
    pub close: Vec<ChunkId>,
    /// The entries with ids, in order of arrival.
    pub updates: Vec<IdBatch>,
}

impl Flush {
    /// Whether there is nothing to upload or commit.
    #[must_use]
    pub(crate) fn is_empty(&self) -> bool {
        self.slices.is_empty() && self.bulk.is_empty() && self.close.is_empty()
    }
}

/// The entries of one client request for one namespace.
#[derive(PartialEq, Debug)]
pub(crate) struct ClientBatch {
    /// The namespace.
    pub namespace: NamespaceId,
    /// The key, for exactly-once delivery.
    pub key: SliceKey,
    /// The accepted entries.
    pub entries: Vec<AdmittedEntry>,
}

impl ClientBatch {
    pub(crate) fn has_ids(&self) -> bool {
        self.entries.iter().any(|admitted| admitted.has_id)
    }
}

/// Gives the batches of a request the key for its digest, if it has one.
///
/// The group records a digest for each namespace, so a repeat can add a namespace that was rejected the first
/// time. `omitted` is the number of entries that were rejected in the namespaces of `batches`. It is part of
/// the key, so that a repeat that includes them is not dropped.
pub(crate) fn with_digest(
    mut batches: Vec<ClientBatch>,
    digest: Option<u128>,
    omitted: usize,
) -> Vec<ClientBatch> {
    if let Some(digest) = digest {
        let key = ClientKey::of_digest(digest ^ ((omitted as u128) << 64));
        batches.iter_mut().for_each(|batch| batch.key = Some(key.clone()));
    }
    batches
}

struct OpenChunk {
    id: ChunkId,
    next_offset: u16,
    bytes: usize,
    opened_ns: i64,
    /// The slice being appended to in this flush, if any.
    growing: Option<GrowingSlice>,
}

struct GrowingSlice {
    first_offset: u16,
    key: SliceKey,
    builder: RowsBuilder,
    body_bytes: u64,
}

/// Entries with future timestamps get separate chunks, so that they do not widen the time range of the
/// others. So do bulk imports.
#[derive(Clone, Copy, PartialEq, Eq, Hash)]
struct ChunkKey {
    namespace: NamespaceId,
    is_future: bool,
    is_bulk: bool,
}

/// The bytes of bulk imports count this many times less toward a flush, so that their packs are large.
const BULK_DISCOUNT: usize = 8;

/// An idle builder keeps its tables, which can take 200 KB.
const IDLE_BUILDERS_MAX: usize = 64;

/// The open chunks of one writer.
#[derive(Default)]
pub(crate) struct Appender {
    limits: ChunkLimits,
    open: FxHashMap<ChunkKey, OpenChunk>,
    ids: VecDeque<ChunkId>,
    pending: Vec<PendingSlice>,
    closed: Vec<ChunkId>,
    bulk_chunks: Vec<ChunkId>,
    updates: Vec<IdBatch>,
    idle_builders: Vec<RowsBuilder>,
    pending_bytes: usize,
    pending_command_bytes: usize,
}

/// An upper bound on the size of a slice in the commit command: a few numbers and the key of its client
/// batch.
pub(super) fn command_bytes(key: &SliceKey) -> usize {
    const NUMBERS: usize = 96;
    NUMBERS + key.as_ref().map_or(0, |key| key.principal.len() + key.producer.len())
}

impl Appender {
    pub(crate) fn new(limits: ChunkLimits) -> Self {
        let bytes_max = limits.bytes_max.clamp(1, CHUNK_BYTES_MAX);
        Self { limits: ChunkLimits { bytes_max, ..limits }, ..Self::default() }
    }

    /// Adds chunk ids that the metadata group allocated to this writer's epoch.
    pub(crate) fn add_chunk_ids(&mut self, first: ChunkId, count: u32) {
        self.ids.extend((first.0..first.0 + u64::from(count)).map(ChunkId));
    }

    /// The number of unused chunk ids.
    #[must_use]
    pub(crate) fn chunk_ids_left(&self) -> usize {
        self.ids.len()
    }

    /// The maximum number of chunk ids that appending a batch can use.
    #[must_use]
    pub(crate) fn chunk_ids_needed(&self, batch: &ClientBatch) -> usize {
        // One for each kind of chunk that is not open, and one for each time that a chunk fills by rows or by
        // bytes.
        let bytes: usize = batch.entries.iter().map(|admitted| row_of(admitted).block_bytes()).sum();
        2 + 2 * (batch.entries.len() / CHUNK_ROWS_MAX) + 4 * (bytes / self.limits.bytes_max) + 2
    }

    /// Bytes of bodies and vectors that wait for the next flush.
    #[must_use]
    pub(crate) fn pending_bytes(&self) -> usize {
        self.pending_bytes
    }

    /// The size of the command that commits the next flush, which lists every slice.
    #[must_use]
    pub(crate) fn pending_command_bytes(&self) -> usize {
        self.pending_command_bytes
    }

    /// Counts chunks with replaced rows toward the size of the command.
    pub(crate) fn add_replaced_chunks(&mut self, chunks: usize) {
        self.pending_command_bytes += chunks * CHUNK_COMMAND_BYTES;
    }

    /// Whether there is anything to flush.
    #[must_use]
    pub(crate) fn has_pending(&self) -> bool {
        !self.pending.is_empty()
            || !self.closed.is_empty()
            || self.open.values().any(|chunk| chunk.growing.is_some())
    }

    /// Open chunks.
    #[must_use]
    pub(crate) fn open_chunks(&self) -> usize {
        self.open.len()
    }

    /// Appends a client batch and assigns each entry its row address (RA-1). A batch is never split across
    /// flushes.
    ///
    /// # Panics
    /// If fewer chunk ids are left than [`chunk_ids_needed`](Self::chunk_ids_needed) returned, which is a bug
    /// in the caller.
    pub(crate) fn append(&mut self, batch: &ClientBatch, now_ns: i64, is_bulk: bool) {
        let mut with_ids = Vec::new();
        let mut ahead = batch.entries.iter().skip(PREFETCH_DISTANCE);
        for (index, admitted) in batch.entries.iter().enumerate() {
            if let Some(AdmittedEntry { entry, .. }) = ahead.next() {
                prefetch(&entry.body);
            }
            let row = row_of(admitted);
            let is_future = admitted.timestamp_ns > now_ns.saturating_add(FUTURE_NS_MAX);
            let key = ChunkKey { namespace: batch.namespace, is_future, is_bulk };
            if self
                .open
                .get(&key)
                .is_some_and(|chunk| chunk.is_full_for(row.block_bytes(), self.limits.bytes_max))
            {
                self.close(key);
            }
            let (ids, builders, pending) = (&mut self.ids, &mut self.idle_builders, &mut self.pending);
            let chunk = self.open.entry(key).or_insert_with(|| {
                OpenChunk::new(
                    ids.pop_front().expect("the caller added as many chunk ids as a batch can need"),
                    now_ns,
                )
            });
            if chunk.growing.as_ref().is_some_and(|slice| slice.key != batch.key) {
                pending.extend(chunk.cut(builders));
            }
            if chunk.growing.is_none() {
                self.pending_command_bytes += command_bytes(&batch.key);
            }
            if let Some(id) = admitted.id() {
                let address = RowAddress::new(chunk.id, chunk.next_offset.into());
                let (is_shard, is_insert) = (admitted.is_shard_update(), admitted.is_insert);
                with_ids.push(IdRow { id: id.to_owned(), is_shard, is_insert, address });
            }
            chunk.push(&row, batch, index, builders);
            let bytes = row.body.len()
                + row.vectors.iter().map(|vector| size_of_val(vector.values.as_slice())).sum::<usize>();
            self.pending_bytes += if is_bulk { bytes / BULK_DISCOUNT } else { bytes };
        }
        if !with_ids.is_empty() {
            self.updates.push(IdBatch { namespace: batch.namespace, key: batch.key.clone(), rows: with_ids });
        }
    }

    fn close(&mut self, key: ChunkKey) {
        if let Some(mut chunk) = self.open.remove(&key) {
            self.pending.extend(chunk.cut(&mut self.idle_builders));
            self.closed.push(chunk.id);
            self.bulk_chunks.extend(key.is_bulk.then_some(chunk.id));
        }
    }

    /// Closes chunks opened before `time_ns`, so that chunks that never fill are still sealed.
    pub(crate) fn close_opened_before(&mut self, time_ns: i64) {
        let old: Vec<_> =
            self.open.iter().filter(|(_, chunk)| chunk.opened_ns < time_ns).map(|(key, _)| *key).collect();
        old.into_iter().for_each(|key| self.close(key));
    }

    fn close_largest_if_over_limit(&mut self) {
        let mut bytes: usize = self.open.values().map(|chunk| chunk.bytes).sum();
        if bytes <= self.limits.open_bytes_max {
            return;
        }
        let mut by_size: Vec<_> =
            self.open.iter().map(|(key, chunk)| (chunk.bytes, chunk.id, *key)).collect();
        by_size.sort_unstable_by_key(|(bytes, id, _)| (*bytes, *id));
        // Down to half, so that the closed chunks are sealed together and not one per flush.
        while bytes > self.limits.open_bytes_max / 2
            && let Some((chunk_bytes, _, key)) = by_size.pop()
        {
            self.close(key);
            bytes -= chunk_bytes;
        }
    }

    /// Takes the contents of the next flush, which may be empty.
    #[must_use]
    pub(crate) fn take_flush(&mut self) -> Flush {
        let bulk: Vec<_> = self.open.keys().filter(|key| key.is_bulk).copied().collect();
        bulk.into_iter().for_each(|key| self.close(key));
        self.close_largest_if_over_limit();
        for chunk in self.open.values_mut() {
            self.pending.extend(chunk.cut(&mut self.idle_builders));
        }
        let mut slices = std::mem::take(&mut self.pending);
        slices.sort_by_key(|slice| (slice.rows.namespace, slice.chunk, slice.first_offset));
        (self.pending_bytes, self.pending_command_bytes) = (0, 0);
        let bulk_chunks = std::mem::take(&mut self.bulk_chunks);
        let (bulk, slices) = slices.into_iter().partition(|slice| bulk_chunks.contains(&slice.chunk));
        Flush {
            slices,
            bulk,
            close: std::mem::take(&mut self.closed),
            updates: std::mem::take(&mut self.updates),
        }
    }
}

impl OpenChunk {
    fn new(id: ChunkId, opened_ns: i64) -> Self {
        Self { id, next_offset: 0, bytes: 0, opened_ns, growing: None }
    }

    fn is_full_for(&self, bytes: usize, bytes_max: usize) -> bool {
        usize::from(self.next_offset) >= CHUNK_ROWS_MAX
            || (self.next_offset > 0 && self.bytes + bytes > bytes_max)
    }

    /// Appends the row of a batch's entry.
    fn push(
        &mut self,
        row: &EntryRef<'_>,
        batch: &ClientBatch,
        index: usize,
        builders: &mut Vec<RowsBuilder>,
    ) {
        let first_offset = self.next_offset;
        let slice = self.growing.get_or_insert_with(|| {
            let mut builder = builders.pop().unwrap_or_default();
            builder.restart(batch.namespace);
            let expected = batch.entries[index..].iter().take(CHUNK_ROWS_MAX - usize::from(first_offset));
            builder.reserve(expected.len(), expected.map(|admitted| admitted.entry.body.len()).sum());
            GrowingSlice { first_offset, key: batch.key.clone(), builder, body_bytes: 0 }
        });
        slice.builder.push(row).expect(
            "a chunk's rows and bytes are bounded below those of a block, and an entry's by admission",
        );
        slice.body_bytes += row.body.len() as u64;
        self.next_offset += 1;
        self.bytes += row.block_bytes();
    }

    fn cut(&mut self, builders: &mut Vec<RowsBuilder>) -> Option<PendingSlice> {
        let mut slice = self.growing.take()?;
        let rows = slice.builder.finish();
        if builders.len() < IDLE_BUILDERS_MAX {
            builders.push(slice.builder);
        }
        Some(PendingSlice {
            chunk: self.id,
            first_offset: slice.first_offset,
            rows,
            key: slice.key,
            body_bytes: slice.body_bytes,
        })
    }
}

/// Converts an entry to the form that a row block accepts.
pub(super) fn row_of(admitted: &AdmittedEntry) -> EntryRef<'_> {
    let entry = &admitted.entry;
    EntryRef {
        body: &entry.body,
        timestamp_ns: admitted.timestamp_ns,
        severity: entry.severity,
        flags: admitted.flags,
        deployment: &entry.deployment,
        pod: &entry.pod,
        container: &entry.container,
        attributes: &entry.attributes,
        vectors: &entry.vectors,
    }
}

#[cfg(test)]
#[path = "append_test.rs"]
mod tests;
