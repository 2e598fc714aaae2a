//! One namespace of a view: its leaves, and its rows by address.

use super::chunks::SealedChunks;
use super::leaves::{LeafRef, ViewContext};
use siltstone_core::{ChunkId, Entry, EntryFlags, NamespaceId, RowAddress};
use siltstone_format::Rows;
use siltstone_format::manifest::{DeleteState, NamespaceManifest};
use siltstone_format::pack::StoredChunk;
use siltstone_runtime::read::ReadError;
use siltstone_runtime::usage::WorkContext;
use siltstone_segment::{IndexLeaf, IndexMapping, Leaf, ScanLeaf, ScanSlice};
use std::sync::{Arc, OnceLock};

/// One namespace at one version.
pub struct NamespaceView {
    /// Its position among the context's namespaces. A reference of its own would write to a counter that all
    /// queries share.
    position: usize,
    /// Built on first use, because a vector search in hundreds of namespaces may need none.
    pub(super) leaves: OnceLock<Vec<LeafRef>>,
    pub(super) index: Option<Arc<IndexMapping>>,
    chunks: OnceLock<Arc<SealedChunks>>,
    /// The number of rows that are not sealed yet.
    pub live_rows: u64,
    pub(crate) context: Arc<ViewContext>,
}

/// The sealed chunk and the live slices that were read last. Rows in address order mostly share them with the
/// previous row.
#[derive(Default)]
pub(crate) struct LastChunk {
    sealed: Option<Arc<StoredChunk>>,
    live: Vec<ScanSlice>,
}

impl NamespaceView {
    pub(super) fn new(context: &Arc<ViewContext>, position: usize, live_rows: u64) -> Self {
        let context = Arc::clone(context);
        Self { position, leaves: OnceLock::new(), index: None, chunks: OnceLock::new(), live_rows, context }
    }

    /// The namespace's name.
    #[must_use]
    pub fn name(&self) -> &str {
        &self.manifest().name
    }

    /// The namespace's id.
    #[must_use]
    pub fn id(&self) -> NamespaceId {
        self.manifest().id
    }

    /// The mean size of a body in bytes.
    #[must_use]
    pub fn mean_body_bytes(&self) -> f64 {
        let totals = &self.manifest().totals;
        totals.body_bytes as f64 / totals.rows.max(1) as f64
    }

    /// The segments and the live rows. Their rows are disjoint.
    pub(crate) fn leaves(&self) -> &[LeafRef] {
        self.leaves.get_or_init(|| self.context.all_leaves(self.manifest(), self.chunks()))
    }

    /// Whether rows that a request deleted may still be in the leaves.
    pub(crate) fn awaits_purge(&self) -> bool {
        let mut requests = self.context.manifest.delete_requests.values();
        !self.manifest().deleted.is_empty()
            && requests
                .any(|request| request.namespace == self.id() && request.state <= DeleteState::Rewriting)
    }

    /// Returns a leaf over some of this namespace's rows, without those that are deleted (DL-1).
    pub(crate) fn scan_leaf(&self, slices: Vec<ScanSlice>) -> Arc<dyn Leaf> {
        let deleted = self.manifest().deleted.within(slices.iter().map(|slice| slice.chunk));
        let leaf: Arc<dyn Leaf> = Arc::new(ScanLeaf::new(self.id(), slices).excluding(deleted));
        self.index.iter().fold(leaf, |leaf, index| Arc::new(IndexLeaf::scanning(Arc::clone(index), leaf)))
    }

    pub(crate) fn manifest(&self) -> &Arc<NamespaceManifest> {
        &self.context.namespaces[self.position]
    }

    pub(super) fn chunks(&self) -> &Arc<SealedChunks> {
        self.chunks.get_or_init(|| Arc::new(SealedChunks::new(&self.context, Arc::clone(self.manifest()))))
    }

    /// Whether the rows of a chunk are still in batches.
    pub(crate) fn is_live(&self, chunk: ChunkId) -> bool {
        self.manifest().chunks.contains_key(&chunk)
    }

    /// Returns the slices of a live chunk from an offset on. Blocks if they are not in memory.
    pub(super) fn live_slices(&self, chunk: ChunkId, first_offset: u16) -> Result<Vec<ScanSlice>, ReadError> {
        let slices = self.manifest().chunks.get(&chunk).into_iter().flat_map(|record| record.slices.iter());
        let wanted = slices.filter(|slice| slice.first_offset >= first_offset).map(|slice| (chunk, *slice));
        self.context.slices(self.id(), &wanted.collect::<Vec<_>>())
    }

    /// Reads the entry at an address. A sealed entry has only the field names of its vectors. Blocks if its
    /// columns are not in memory.
    pub fn entry(&self, address: RowAddress) -> Result<(Entry, EntryFlags), ReadError> {
        let mut entry = Entry::default();
        let flags = self.read_entry(address, &mut LastChunk::default(), &mut entry)?;
        self.add_row(entry.memory_bytes())?;
        Ok((entry, flags))
    }

    /// Like [`entry`](Self::entry), for a row whose neighbours are not read. It uses the row's slot or
    /// page if its chunk has them.
    pub(crate) fn isolated_entry(&self, address: RowAddress) -> Result<(Entry, EntryFlags), ReadError> {
        let paged = if self.is_live(address.chunk()) { None } else { self.chunks().single_entry(address)? };
        let Some((mut entry, flags)) = paged else { return self.entry(address) };
        self.name().clone_into(entry.namespace.to_mut());
        self.add_row(entry.memory_bytes())?;
        Ok((entry, flags))
    }

    /// Accounts for a row of the result.
    pub(crate) fn add_row(&self, bytes: usize) -> Result<(), ReadError> {
        self.add_bytes(bytes)?;
        Ok(WorkContext::current().read_rows(1)?)
    }

    /// Accounts for more data in a row of the result.
    pub(crate) fn add_bytes(&self, bytes: usize) -> Result<(), ReadError> {
        self.context.results.add(bytes)
    }

    /// Like [`entry`](Self::entry), for a caller that needs one entry at a time. Its buffers are reused, and
    /// it is not accounted for.
    pub(crate) fn read_entry(
        &self,
        address: RowAddress,
        last: &mut LastChunk,
        entry: &mut Entry,
    ) -> Result<EntryFlags, ReadError> {
        let offset = address.offset();
        let read = |entry: &mut Entry, rows: &Rows, row: usize| {
            self.name().clone_into(entry.namespace.to_mut());
            rows.deployment.value(row).clone_into(entry.deployment.to_mut());
            rows.pod.value(row).clone_into(entry.pod.to_mut());
            rows.container.value(row).clone_into(entry.container.to_mut());
            (entry.timestamp_ns, entry.severity, entry.vectors) =
                (Some(rows.timestamps_ns[row]), rows.severity(row), rows.vectors_of(row).collect());
            entry.attributes.clear();
            entry.attributes.extend(rows.attributes_of(row).map(|(name, value)| (name.to_owned(), value)));

            rows.flags(row)
        };
        if let Some(record) = self.manifest().chunks.get(&address.chunk()) {
            let covers =
                |first: u16, rows: usize| (usize::from(first)..usize::from(first) + rows).contains(&offset);
            let has_row = |slice: &&ScanSlice| {
                slice.chunk == address.chunk() && covers(slice.first_offset, slice.rows.len())
            };
            if !last.live.iter().any(|slice| has_row(&slice)) {
                let slice = record.slices.at_offset(offset as u16);
                last.live = match slice
                    .and_then(|slice| self.context.cached_slice(self.id(), &(address.chunk(), *slice)))
                {
                    Some(cached) => vec![cached],
                    // A chunk can have a slice per row, and reading them concurrently takes as long as one.
                    None => self.live_slices(address.chunk(), 0)?,
                };
            }
            let ScanSlice { rows, first_offset, .. } =
                last.live.iter().find(has_row).ok_or(ReadError::NoRow { address })?;
            let row = offset - usize::from(*first_offset);
            entry.body.to_mut().clear();
            rows.body(row, entry.body.to_mut());
            return Ok(read(entry, rows, row));
        }
        let chunk = match &mut last.sealed {
            Some(chunk) if chunk.entry().chunk == address.chunk() => chunk,
            last => last.insert(self.chunks().for_rows(address.chunk(), false)?),
        };
        let row = chunk.entry().row_at(offset).ok_or(ReadError::NoRow { address })?;
        let columns = chunk
            .bodies()
            .and_then(|bodies| bodies.read(row, entry.body.to_mut()))
            .and_then(|()| chunk.columns());
        Ok(read(entry, columns.map_err(|source| ReadError::Chunk { chunk: address.chunk(), source })?, row))
    }
}
