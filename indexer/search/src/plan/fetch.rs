//! Collectors of row addresses, and of the columns at some addresses.

use super::cell::Cell;
use super::fields::{cell_in, column_of};
use super::{Collector, LeafInput, StateMemory};
use serde::{Deserialize, Serialize};
use siltstone_core::RowAddress;
use siltstone_core::bitmap::Block;
use siltstone_query::{EntryField, Expr};
use siltstone_segment::SegmentError;
use std::collections::BTreeMap;

/// Collects the addresses of all matches, in unspecified order.
#[derive(Clone, Serialize, Deserialize)]
pub(crate) struct Addresses;

impl Collector for Addresses {
    const NAME: &'static str = "filter";
    type State = Vec<RowAddress>;

    fn collect(&self, input: &LeafInput<'_>, state: &mut Self::State) -> Result<(), SegmentError> {
        input.scan(|batch| {
            state.extend(batch.matches().iter().map(|row| batch.address(row)));
            Ok(true)
        })
    }

    fn merge(&self, state: &mut Self::State, other: Self::State, _: &StateMemory) {
        state.extend(other);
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
        input.scan(|batch| {
            let rest = &self.addresses[self.addresses.partition_point(|address| address.chunk() < batch.chunk())..];
            let wanted = &rest[..rest.partition_point(|address| address.chunk() == batch.chunk())];
            if wanted.is_empty() {
                return Ok(true);
            }
            let rows: Block = batch.matches().iter().filter(|row| wanted.binary_search(&batch.address(*row)).is_ok()).collect();
            for field in self.fields.iter().filter(|_| !rows.is_empty()) {
                let column = column_of(batch, input.namespace_name, field, &rows)?;
                rows.iter().for_each(|row| state.entry(batch.address(row)).or_default().push(cell_in(&column, field, row)));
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
