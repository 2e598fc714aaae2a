//! What an approximate vector search needs of an unsealed chunk. A chunk can stay open for a day and have a
//! slice for each row, so reading them all would cost far more than searching the indexes.

use super::memory::CacheKey;
use super::{ReadError, VectorIndexCache, field_vectors};
use siltstone_core::bitmap::Block;
use siltstone_core::{ChunkId, NamespaceId};
use siltstone_segment::ScanSlice;
use siltstone_vector::clustered::FlatCodes;
use std::collections::BTreeMap;
use std::sync::Arc;

/// The vectors of one field in the first slices of a chunk. Committed slices never change (RA-1).
#[derive(Clone)]
pub struct LiveCodes {
    /// Their rows are offsets.
    pub vectors: FlatCodes,
    pub deployments: BTreeMap<Box<str>, Block>,
    next_offset: u16,
}

impl VectorIndexCache {
    /// Returns codes up to at least `next_offset`. `read` returns the slices from an offset up to that.
    pub fn live_codes(
        &self,
        (namespace, chunk, next_offset): (NamespaceId, ChunkId, u16),
        (field, dimension): (&str, usize),
        read: &dyn Fn(u16) -> Result<Vec<ScanSlice>, ReadError>,
    ) -> Result<Arc<LiveCodes>, ReadError> {
        let key = CacheKey::LiveCodes(namespace, chunk, field.into());
        let mut codes = match self.memory.get_linked::<LiveCodes>(&key) {
            Some(codes) if codes.next_offset >= next_offset => return Ok(codes),
            Some(codes) => Arc::unwrap_or_clone(codes),
            None => {
                LiveCodes { vectors: FlatCodes::new(dimension), deployments: BTreeMap::new(), next_offset: 0 }
            }
        };
        let slices = read(std::mem::replace(&mut codes.next_offset, next_offset))?;
        let mut vectors = Vec::new();
        for ScanSlice { rows, first_offset, .. } in &slices {
            for (row, vector) in field_vectors(chunk, &rows.vectors, (field, dimension))? {
                let offset = first_offset + row as u16;
                vectors.push((u32::from(offset), vector));
                codes
                    .deployments
                    .entry(rows.deployment.value(row as usize).into())
                    .or_default()
                    .insert(offset);
            }
        }
        codes.vectors.extend(&vectors);
        // The nodes of a map can be half empty.
        let deployments: usize =
            codes.deployments.keys().map(|name| name.len() + 2 * size_of::<Block>()).sum();
        let (bytes, codes) = (codes.vectors.memory_bytes() + deployments, Arc::new(codes));
        self.memory.replace(key, codes.clone(), bytes);
        Ok(codes)
    }
}
