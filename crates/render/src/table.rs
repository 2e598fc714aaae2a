//! Renders the tables that queries with a `stats` or `fields` stage return.

use crate::time_text;
use serde_json::{Value, json};
use siltstone_proto::v1::{Cell, ColumnKind, Table, TableColumn, TableRow, cell::Kind};

/// Renders a row as an object keyed by the column names. A missing value is `null`. A [`Value`] sorts its
/// keys; [`row_line`] keeps the column order.
#[must_use]
pub fn row_json(columns: &[TableColumn], row: &TableRow) -> Value {
    Value::Object(
        columns.iter().zip(&row.cells).map(|(column, cell)| (column.name.clone(), cell_json(cell))).collect(),
    )
}

/// Formats the object of [`row_json`] as one line of JSON, with its keys in column order and without a
/// newline.
#[must_use]
pub fn row_line(columns: &[TableColumn], row: &TableRow) -> String {
    let members: Vec<String> = columns
        .iter()
        .zip(&row.cells)
        .map(|(column, cell)| format!("{}:{}", json!(column.name), cell_json(cell)))
        .collect();
    format!("{{{}}}", members.join(","))
}

/// Renders a table as its column descriptions and one object per row.
#[must_use]
pub fn table_json(table: &Table) -> Value {
    let columns: Value = table.columns.iter().map(column_json).collect();
    let rows: Value = table.rows.iter().map(|row| row_json(&table.columns, row)).collect();
    json!({"columns": columns, "rows": rows})
}

/// Formats a cell without rounding, quoting or escaping. A missing value is empty.
#[must_use]
pub fn cell_text(cell: &Cell) -> String {
    match &cell.kind {
        None => String::new(),
        Some(Kind::StringValue(text)) => text.clone(),
        Some(Kind::IntValue(number)) => number.to_string(),
        Some(Kind::DoubleValue(number)) => number.to_string(),
        Some(Kind::BoolValue(truth)) => truth.to_string(),
        Some(Kind::TimeNs(time_ns)) => time_text(*time_ns, 9),
    }
}

fn cell_json(cell: &Cell) -> Value {
    match &cell.kind {
        None => Value::Null,
        Some(Kind::StringValue(text)) => json!(text),
        Some(Kind::IntValue(number)) => json!(number),
        Some(Kind::DoubleValue(number)) => json!(number),
        Some(Kind::BoolValue(truth)) => json!(truth),
        Some(Kind::TimeNs(time_ns)) => json!(time_text(*time_ns, 9)),
    }
}

fn column_json(column: &TableColumn) -> Value {
    let kind = match column.kind() {
        ColumnKind::Group => "group",
        ColumnKind::Time => "time",
        ColumnKind::Aggregate => "aggregate",
        ColumnKind::Field | ColumnKind::Unspecified => "field",
    };
    let mut object = json!({"name": column.name, "kind": kind, "approximate": column.approximate});
    if !column.unit.is_empty() {
        object["unit"] = json!(column.unit);
    }
    object
}
