//! Finds the rows added to a namespace since the last check, for live tails.

use super::NamespaceView;
use rustc_hash::{FxHashMap, FxHashSet};
use siltstone_core::{ChunkId, NamespaceId};
use siltstone_runtime::read::ReadError;
use siltstone_segment::ScanSlice;

/// A tail's position in a namespace. Each row is returned once, whether it is found in a batch or has been
/// sealed into a pack since.
#[derive(Default)]
pub struct TailCursor {
    namespace: Option<NamespaceId>,
    /// The chunks that were unsealed at the last check, each with its first unseen offset.
    open: FxHashMap<ChunkId, u16>,
    sealed: FxHashSet<ChunkId>,
    /// The number of sealed chunks and the bytes of their packs. The number alone would miss changes that add
    /// and remove equally many.
    sealed_totals: (u64, u64),
}

impl TailCursor {
    /// Creates a cursor at the end of a view, so that its rows count as seen.
    #[must_use]
    pub fn at_end_of(view: &NamespaceView) -> Self {
        let manifest = view.manifest();
        Self {
            namespace: Some(manifest.id),
            open: manifest.chunks.iter().map(|(&chunk, record)| (chunk, record.next_offset)).collect(),
            sealed: manifest.sealed_chunks().map(|(_, chunk)| chunk.chunk).collect(),
            sealed_totals: (manifest.totals.chunks_sealed, manifest.totals.pack_bytes),
        }
    }

    /// Returns the unseen rows of a newer view and advances past them. Blocks if their columns are not in
    /// memory.
    ///
    /// # Errors
    /// [`ReadError`]. The cursor may have advanced.
    pub fn advance(&mut self, view: &NamespaceView) -> Result<Vec<ScanSlice>, ReadError> {
        let manifest = view.manifest();
        if self.namespace != Some(manifest.id) {
            // The namespace was created or recreated, so all of it is new.
            *self = Self { namespace: Some(manifest.id), ..Self::default() };
        }
        let mut slices = Vec::new();
        let sealed_totals = (manifest.totals.chunks_sealed, manifest.totals.pack_bytes);
        if sealed_totals != self.sealed_totals {
            self.sealed_totals = sealed_totals;
            for (_, chunk) in manifest.sealed_chunks() {
                if self.sealed.insert(chunk.chunk) {
                    let seen = self.open.remove(&chunk.chunk).unwrap_or(0);
                    if chunk.end_offset > seen && chunk.rows > 0 {
                        slices.extend(view.chunks().scan_slices_from(chunk.chunk, seen)?);
                    }
                }
            }
        }
        for (&chunk, record) in manifest.chunks.iter() {
            let seen = self.open.insert(chunk, record.next_offset).unwrap_or(0);
            if record.next_offset > seen {
                slices.extend(view.live_slices(chunk, seen)?);
            }
        }
        Ok(slices)
    }
}
