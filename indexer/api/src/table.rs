//! Converts result tables to protobuf messages that clients accept.

use super::convert::wire_info;
use super::request::{PAGE, STREAM_PART};
use super::status::with_code;
use prost::Message;
use siltstone_proto::v1::{self, SearchResponse};
use siltstone_search::native::{Cell, ColumnKind, QueryResponse, Table, TableColumn};
use tonic::Status;

/// The maximum size of the tag and length that precede a row.
const ROW_PREFIX_BYTES: usize = 6;

/// Converts a table to one message. A paged one must fit into a page, because a table has no position to
/// continue from.
pub(super) fn table_response(
    response: QueryResponse<Table>,
    is_paged: bool,
) -> Result<SearchResponse, Status> {
    let table = wire_table(response.found);
    if is_paged && table.encoded_len() > PAGE.bytes_max {
        return Err(too_large(
            "table too large for one page: lower the limit, select fewer fields, or use SearchStream or \
             Export",
        ));
    }
    Ok(SearchResponse {
        table: Some(table),
        info: Some(wire_info(response.info)),
        ..SearchResponse::default()
    })
}

/// Splits a table into the messages of a stream. There is at least one; each has the columns, and the first
/// has the metadata.
pub(super) fn table_stream(response: QueryResponse<Table>) -> Result<Vec<SearchResponse>, Status> {
    let v1::Table { columns, rows } = wire_table(response.found);
    let (mut parts, mut part, mut part_bytes) = (Vec::new(), Vec::new(), 0);
    for row in rows {
        let bytes = ROW_PREFIX_BYTES + row.encoded_len();
        if bytes > PAGE.bytes_max {
            return Err(too_large("table row too large for one message: select fewer fields, or use Export"));
        }
        if part_bytes + bytes > STREAM_PART.bytes_max && !part.is_empty() {
            parts.push(std::mem::take(&mut part));
            part_bytes = 0;
        }
        part_bytes += bytes;
        part.push(row);
    }
    parts.push(part);
    let mut info = Some(wire_info(response.info));
    let message = |rows| SearchResponse {
        table: Some(v1::Table { columns: columns.clone(), rows }),
        info: info.take(),
        ..SearchResponse::default()
    };
    Ok(parts.into_iter().map(message).collect())
}

fn too_large(message: &str) -> Status {
    with_code(Status::out_of_range(message), "table_too_large", "")
}

fn wire_table(table: Table) -> v1::Table {
    v1::Table {
        columns: table.columns.into_iter().map(wire_column).collect(),
        rows: table.rows.into_iter().map(wire_table_row).collect(),
    }
}

fn wire_column(column: TableColumn) -> v1::TableColumn {
    let kind = match column.kind {
        ColumnKind::Group => v1::ColumnKind::Group,
        ColumnKind::Time => v1::ColumnKind::Time,
        ColumnKind::Aggregate => v1::ColumnKind::Aggregate,
        ColumnKind::Field => v1::ColumnKind::Field,
    };
    v1::TableColumn {
        name: column.name,
        kind: kind.into(),
        approximate: column.is_approximate,
        unit: column.unit.unwrap_or_default().to_owned(),
    }
}

pub(super) fn wire_table_row(cells: Vec<Cell>) -> v1::TableRow {
    use v1::cell::Kind;
    let kind_of = |cell| match cell {
        Cell::Null => None,
        Cell::Bool(truth) => Some(Kind::BoolValue(truth)),
        Cell::Int(number) => Some(Kind::IntValue(number)),
        Cell::Float(number) => Some(Kind::DoubleValue(number)),
        Cell::Text(text) => Some(Kind::StringValue(text)),
        Cell::Time(time_ns) => Some(Kind::TimeNs(time_ns)),
    };
    v1::TableRow { cells: cells.into_iter().map(|cell| v1::Cell { kind: kind_of(cell) }).collect() }
}
