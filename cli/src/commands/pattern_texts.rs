//! Makes a table that is grouped by `pattern` readable, by adding the text of each id.

use crate::client::Client;
use crate::failure::Failure;
use siltstone_proto::v1::{
    Cell, ColumnKind, PatternsRequest, QuerySpec, Table, TableColumn, TableRow, cell::Kind,
};
use siltstone_render::displayed_pattern;
use siltstone_render::table::cell_text;
use std::collections::BTreeSet;

/// Only the patterns of the first rows are looked up, which keeps the query below its maximum length.
const ROWS_MAX: u32 = 1_000;

/// Appends a column of texts if the table has pattern ids. `spec` is that of the table's query.
pub(super) async fn add_to(table: &mut Table, client: &Client, spec: QuerySpec) -> Result<(), Failure> {
    let is_pattern = |column: &TableColumn| column.name == "pattern" && column.kind() == ColumnKind::Group;
    let Some(index) = table.columns.iter().position(is_pattern) else { return Ok(()) };
    let id_of = |row: &TableRow| row.cells.get(index).map(cell_text).unwrap_or_default();
    // Any field can be renamed to `pattern`, and its values must not become query syntax.
    let is_id = |id: &String| id.len() == 32 && id.bytes().all(|byte| byte.is_ascii_hexdigit());
    let ids: BTreeSet<String> = table.rows.iter().take(ROWS_MAX as usize).map(id_of).filter(is_id).collect();
    if ids.is_empty() {
        return Ok(());
    }
    let query = ids.iter().map(|id| format!("pattern:{id}")).collect::<Vec<_>>().join(" OR ");
    let spec = Some(QuerySpec { query, vector: None, highlight: false, ..spec });
    let request = PatternsRequest { spec, limit: ROWS_MAX, ..PatternsRequest::default() };
    let patterns = client.search().patterns(request).await?.into_inner().patterns;
    table.columns.push(TableColumn { name: "pattern text".to_owned(), ..TableColumn::default() });
    for row in &mut table.rows {
        let id = id_of(row);
        let pattern = patterns.iter().find(|pattern| pattern.id == id);
        row.cells.push(Cell { kind: pattern.map(displayed_pattern).map(Kind::StringValue) });
    }
    Ok(())
}
