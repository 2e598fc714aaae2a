//! Result tables, and the table of an entry query with `fields`.

use super::{Hit, QueryError};
use crate::executor::execute_on;
use crate::plan::cell::Cell;
use crate::plan::{Fetch, Plan};
use crate::view::{LeafRef, NamespaceView};
use rustc_hash::FxHashSet;
use siltstone_core::RowAddress;
use siltstone_query::{EntryField, Expr, NamedField};
use siltstone_runtime::read::ReadError;
use std::collections::BTreeMap;

/// The role of a column.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum ColumnKind {
    /// A group key.
    Group,
    /// The start of a time bucket.
    Time,
    /// The result of an aggregation function.
    Aggregate,
    /// A field of an entry.
    Field,
}

/// A column of a table.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct TableColumn {
    /// Its name in the query.
    pub name: String,
    /// Its role.
    pub kind: ColumnKind,
    /// Whether any of its values comes from a sketch.
    pub is_approximate: bool,
    /// `s` or `bytes`, if its numbers are durations or sizes.
    pub unit: Option<&'static str>,
}

/// The result of a query with `stats` or `fields`.
#[derive(Clone, PartialEq, Debug, Default)]
pub struct Table {
    /// The columns.
    pub columns: Vec<TableColumn>,
    /// The rows, with one cell per column.
    pub rows: Vec<Vec<Cell>>,
}

/// Rows are fetched in rounds of this many, so that the result limit stops a query with long values before
/// they are all in memory.
const FETCH_ROWS: usize = 1_024;

impl Table {
    /// Adds a row, within the query's limit on the size of its result.
    pub(super) fn push(&mut self, views: &[NamespaceView], row: Vec<Cell>) -> Result<(), QueryError> {
        views.first().map(|view| view.add_row(row.iter().map(Cell::memory_bytes).sum())).transpose()?;
        self.rows.push(row);
        Ok(())
    }
}

/// Reads some fields of the hits, in their order.
pub(crate) fn fetch_fields(
    views: &[NamespaceView],
    hits: &[Hit],
    fields: &[NamedField],
) -> Result<Table, QueryError> {
    let columns = fields.iter().map(|field| TableColumn {
        name: field.name.clone(),
        kind: ColumnKind::Field,
        is_approximate: false,
        unit: None,
    });
    let mut table = Table { columns: columns.collect(), rows: Vec::with_capacity(hits.len()) };
    let stored = fields
        .iter()
        .map(|field| field.field.clone())
        .filter(|field| !matches!(field, EntryField::Distance | EntryField::Address));
    let stored: Vec<_> = stored.collect();
    for hits in hits.chunks(FETCH_ROWS) {
        let mut fetched = if stored.is_empty() {
            hits.iter().map(|hit| (hit.address, Vec::new())).collect()
        } else {
            fetch(views, hits, &stored)?
        };
        for hit in hits {
            let mut cells =
                fetched.remove(&hit.address).ok_or(ReadError::NoRow { address: hit.address })?.into_iter();
            let cell = |field: &NamedField| match field.field {
                // Through text, because widening would add meaningless digits.
                EntryField::Distance => hit
                    .distance
                    .and_then(|distance| distance.to_string().parse().ok())
                    .map_or(Cell::Null, Cell::of_float),
                EntryField::Address => Cell::Text(hit.address.to_string()),
                _ => cells.next().unwrap_or_default(),
            };
            table.push(views, fields.iter().map(cell).collect())?;
        }
    }
    Ok(table)
}

fn fetch(
    views: &[NamespaceView],
    hits: &[Hit],
    fields: &[EntryField],
) -> Result<BTreeMap<RowAddress, Vec<Cell>>, QueryError> {
    let mut addresses: Vec<_> = hits.iter().map(|hit| hit.address).collect();
    addresses.sort_unstable();
    let chunks: FxHashSet<_> = addresses.iter().map(|address| address.chunk()).collect();
    let namespaces: FxHashSet<_> = hits.iter().map(|hit| views[hit.namespace].id()).collect();
    let has_hits =
        |view: &NamespaceView, leaf: &LeafRef| namespaces.contains(&view.id()) && leaf.has_any(&chunks);
    execute_on(
        views,
        Plan { filter: Expr::All.into(), collector: Fetch { addresses, fields: fields.to_vec() } },
        &has_hits,
    )
}
