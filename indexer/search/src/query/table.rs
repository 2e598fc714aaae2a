//! Result tables, and the table of an entry query with `fields`.

use super::{Hit, QueryError};
use crate::executor::execute_on;
use crate::plan::cell::Cell;
use crate::plan::{Fetch, Plan};
use crate::view::{LeafRef, NamespaceView};
use rustc_hash::FxHashSet;
use siltstone_query::{Expr, NamedField};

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
}

/// The result of a query with `stats` or `fields`.
#[derive(Clone, PartialEq, Debug, Default)]
pub struct Table {
    /// The columns.
    pub columns: Vec<TableColumn>,
    /// The rows, with one cell per column.
    pub rows: Vec<Vec<Cell>>,
}

/// Rows are fetched in rounds of this many, so that the result limit stops a query with long values before they are all in memory.
const FETCH_ROWS: usize = 1_024;

impl Table {
    /// Adds a row, within the query's limit on the size of its result.
    pub(super) fn push(&mut self, views: &[NamespaceView], row: Vec<Cell>) -> Result<(), QueryError> {
        views.first().map(|view| view.add_to_result(row.iter().map(Cell::memory_bytes).sum())).transpose()?;
        self.rows.push(row);
        Ok(())
    }
}

/// Reads some fields of the hits, in their order.
pub(crate) fn fetch_fields(views: &[NamespaceView], hits: &[Hit], fields: &[NamedField]) -> Result<Table, QueryError> {
    let columns = fields.iter().map(|field| TableColumn { name: field.name.clone(), kind: ColumnKind::Field, is_approximate: false });
    let mut table = Table { columns: columns.collect(), rows: Vec::with_capacity(hits.len()) };
    for hits in hits.chunks(FETCH_ROWS) {
        let mut addresses: Vec<_> = hits.iter().map(|hit| hit.address).collect();
        addresses.sort_unstable();
        let chunks: FxHashSet<_> = addresses.iter().map(|address| address.chunk()).collect();
        let namespaces: FxHashSet<_> = hits.iter().map(|hit| views[hit.namespace].id()).collect();
        let has_hits = |view: &NamespaceView, leaf: &LeafRef| {
            namespaces.contains(&view.id()) && leaf.segment().is_none_or(|segment| segment.chunks.iter().any(|chunk| chunks.contains(&chunk)))
        };
        let collector = Fetch { addresses, fields: fields.iter().map(|field| field.field.clone()).collect() };
        let mut cells = execute_on(views, Plan { filter: Expr::All.into(), collector }, &has_hits)?;
        for Hit { address, .. } in hits {
            table.push(views, cells.remove(address).ok_or(siltstone_runtime::read::ReadError::NoRow { address: *address })?)?;
        }
    }
    Ok(table)
}
