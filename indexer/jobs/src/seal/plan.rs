//! Plans which closed chunks are sealed together, and when. Pure functions.

use crate::backoff::Backoff;
use siltstone_core::{ChunkId, NamespaceId};
use siltstone_format::manifest::{ChunkRecord, Manifest};
use std::sync::Arc;

/// Sealing configuration.
#[derive(Clone, Copy, Debug)]
pub struct SealConfig {
    /// Closed chunks are sealed when their bodies total this many bytes.
    pub body_bytes_min: u64,
    /// Closed chunks are also sealed when one of them has waited this long.
    pub wait_ms_max: u64,
    /// The maximum body bytes per object.
    pub body_bytes_max: u64,
    /// The maximum number of chunks per object. The commit command needs a few hundred bytes per namespace,
    /// and the log accepts 4 MB.
    pub chunks_max: usize,
    /// The maximum number of chunks per pack and segment, which is the unit of parallel work.
    pub unit_chunks_max: usize,
}

impl SealConfig {
    /// The memory of sealing per body byte: the rows, and the pack, segment and object built from them.
    pub const COPIES: u64 = 3;
}

impl Default for SealConfig {
    fn default() -> Self {
        Self {
            body_bytes_min: 16 << 20,
            wait_ms_max: 2_000,
            body_bytes_max: 64 << 20,
            chunks_max: 16_384,
            unit_chunks_max: 64,
        }
    }
}

/// Chunks that become one pack and one segment.
#[derive(Clone, Debug)]
pub struct SealUnit {
    /// The namespace of all the chunks (NS-1).
    pub namespace: NamespaceId,
    /// Ascending by id; each has rows.
    pub chunks: Vec<(ChunkId, Arc<ChunkRecord>)>,
}

/// The contents of one sealed object.
#[derive(Clone, Debug, Default)]
pub struct SealPlan {
    /// In the order of the manifest.
    pub units: Vec<SealUnit>,
    /// The total body bytes, counting slice bytes instead for chunks where those are larger.
    pub body_bytes: u64,
    /// Whether the object is full.
    pub is_full: bool,
}

impl SealPlan {
    /// Selects the closed chunks of the assigned namespaces in manifest order, until the object is full.
    /// A chunk whose unit has failed waits, and then gets a unit of its own.
    pub(super) fn of(
        manifest: &Manifest,
        config: &SealConfig,
        is_assigned: &dyn Fn(NamespaceId) -> bool,
        backoff: &Backoff<ChunkId>,
    ) -> Self {
        let mut plan = Self::default();
        let ready = manifest
            .sealable()
            .filter(|(namespace, id, _)| is_assigned(namespace.id) && !backoff.is_waiting(id));
        for (chunks, (namespace, id, chunk)) in ready.enumerate() {
            if plan.body_bytes >= config.body_bytes_max || chunks >= config.chunks_max {
                plan.is_full = true;
                break;
            }
            // A chunk with small bodies may have large vectors.
            let slice_bytes = chunk.slices.iter().map(|slice| u64::from(slice.range.len)).sum();
            plan.body_bytes += chunk.body_bytes.max(slice_bytes);
            match plan.units.last_mut() {
                Some(unit)
                    if unit.namespace == namespace.id
                        && unit.chunks.len() < config.unit_chunks_max
                        && !backoff.has_failed(&id)
                        && !backoff.has_failed(&unit.chunks[0].0) =>
                {
                    unit.chunks.push((id, chunk.clone()))
                }
                _ => plan.units.push(SealUnit { namespace: namespace.id, chunks: vec![(id, chunk.clone())] }),
            }
        }
        plan
    }

    /// Whether there is nothing to seal.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.units.is_empty()
    }
}
