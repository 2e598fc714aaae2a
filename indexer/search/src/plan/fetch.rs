//! Collectors of all matching rows, and of the columns at some addresses.

use super::cell::Cell;
use super::computed::FieldReader;
use super::fields::cell_in;
use super::staged::rows_at;
use super::{Collector, CollectorKey, LeafInput, StateMemory};
use serde::{Deserialize, Serialize};
use siltstone_core::bitmap::{BLOCK_WORDS, Block};
use siltstone_core::{ChunkId, RowAddress};
use siltstone_query::{EntryField, Expr};
use siltstone_segment::SegmentError;
use std::collections::BTreeMap;

/// Collects all matches as one bitmap for each chunk.
#[derive(Clone, Serialize, Deserialize)]
pub(crate) struct Bitmaps;

/// Matches by their offsets in one chunk.
#[derive(Clone, Serialize, Deserialize)]
pub(crate) struct ChunkBitmap {
    pub(crate) chunk: ChunkId,
    pub(crate) words: [u64; BLOCK_WORDS],
}

impl Collector for Bitmaps {
    const NAME: &'static str = "filter bitmaps";
    /// In unspecified order. A live chunk has one bitmap for each of its slices.
    type State = Vec<ChunkBitmap>;

    fn collect(&self, input: &LeafInput<'_>, state: &mut Self::State) -> Result<(), SegmentError> {
        input.scan(|batch| {
            let (last, offset_of) =
                (batch.row_count().saturating_sub(1) as u16, |row| batch.address(row).offset() as u16);
            // Offsets ascend, so they equal the row numbers if the last one does.
            let offsets: Block = if offset_of(last) == last {
                *batch.matches()
            } else {
                batch.matches().iter().map(offset_of).collect()
            };
            state.push(ChunkBitmap { chunk: batch.chunk(), words: offsets.0 });
            Ok(true)
        })
    }

    fn merge(&self, state: &mut Self::State, other: Self::State, _: &StateMemory) {
        state.extend(other);
    }

    fn cache_key(&self, _: u64, _: (i64, i64)) -> Option<CollectorKey> {
        Some(CollectorKey::default())
    }
}

/// Reads some fields of the rows that an earlier round selected. No other column or chunk is decoded.
#[derive(Clone, Serialize, Deserialize)]
pub(crate) struct Fetch {
    /// Sorted.
    pub(crate) addresses: Vec<RowAddress>,
    pub(crate) fields: Vec<EntryField>,
}

impl Collector for Fetch {
    const NAME: &'static str = "fetch";
    type State = BTreeMap<RowAddress, Vec<Cell>>;

    fn collect(&self, input: &LeafInput<'_>, state: &mut Self::State) -> Result<(), SegmentError> {
        let mut reader = FieldReader::new(input);
        input.scan(|batch| {
            let rows = rows_at(batch, batch.matches(), &self.addresses);
            let mut fields = reader.of(batch, &rows);
            for field in self.fields.iter().filter(|_| !rows.is_empty()) {
                let column = fields.column(field)?;
                rows.iter().for_each(|row| {
                    state.entry(batch.address(row)).or_default().push(cell_in(&column, field, row))
                });
            }
            Ok(true)
        })
    }

    fn merge(&self, state: &mut Self::State, other: Self::State, _: &StateMemory) {
        state.extend(other);
    }

    fn is_divisible(&self, _: &Expr) -> bool {
        self.addresses.len() > 100
    }

    fn is_valid(&self, state: &Self::State) -> bool {
        state.values().all(|cells| cells.len() == self.fields.len())
    }
}
