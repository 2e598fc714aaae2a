//! The `Export` call: streams a query's result as formatted bytes.
//!
//! Matches in time order are unlimited, and the engine encodes them on its own threads. A `sort` or `stats`
//! stage needs all matches before its first row, so those results have the row limit of a search. Not handled
//! here: authentication and revocation (`search.rs`).

mod csv;
mod encoder;
#[cfg(test)]
mod encoder_test;
mod ndjson;

use super::convert::wire_info;
use super::request::STREAM_PART;
use super::status::{invalid_argument, status_of_search};
use encoder::ExportEncoder;
use futures::stream::{self, BoxStream, StreamExt};
use siltstone_core::ReadScope;
use siltstone_proto::v1::{self, ExportResponse};
use siltstone_query::{EntryStages, LIMIT_MAX, NamedField, Pipeline};
use siltstone_search::native::{
    ExportPart, ExportRequest, QueryRequest, QueryResponse, RowEncoder, RowsRequest, SearchEngine,
    SearchError,
};
use siltstone_search::query::{FoundRow, Order};
use std::sync::Arc;
use tonic::Status;

/// The maximum data in one message. Parts are smaller, but escaping can make a single row larger
/// than a client accepts.
const DATA_BYTES_MAX: usize = 2 << 20;

/// The size at which a part of a table is sent.
const TABLE_PART_BYTES: usize = 1 << 20;

type PartStream = BoxStream<'static, Result<ExportPart, SearchError>>;

/// Starts an export. The last message of a complete stream has `info`.
pub(super) async fn export(
    engine: &SearchEngine,
    scope: &ReadScope,
    request: QueryRequest,
    options: &v1::ExportRequest,
) -> Result<BoxStream<'static, Result<ExportResponse, Status>>, Status> {
    let order = match v1::Order::try_from(options.order) {
        Ok(v1::Order::Unspecified | v1::Order::Newest) => Order::Newest,
        Ok(v1::Order::Oldest) => Order::Oldest,
        _ => {
            return Err(invalid_argument(
                "order",
                "order",
                "invalid order: an export is ordered newest first, oldest first, or by a sort stage",
            ));
        }
    };
    // The engine reports a query that does not parse.
    let pipeline = engine.pipeline(&request).unwrap_or_else(|| Pipeline::Entries(EntryStages::default()));
    let encoder = encoder_of(options, pipeline.returns_table())?;
    let limit = (options.limit > 0).then_some(options.limit);
    let limited = |request: QueryRequest| {
        let limit =
            limit.and_then(|limit| u32::try_from(limit).ok()).map_or(LIMIT_MAX, |limit| limit.min(LIMIT_MAX));
        RowsRequest { limit, order, ..RowsRequest::from(request) }
    };
    let parts = match pipeline {
        Pipeline::Entries(stages) if stages.sort.is_empty() => {
            let request = ExportRequest { request, is_oldest_first: order == Order::Oldest, limit };
            in_time_order(engine, scope, request, encoder, stages.fields).await
        }
        Pipeline::Entries(stages) if stages.fields.is_empty() => {
            sorted(engine, scope, limited(request), encoder).await
        }
        _ => table(engine, scope, limited(request), encoder).await,
    };
    let with_fields = options.with_fields;
    Ok(parts
        .map_err(status_of_search)?
        .flat_map(move |part| stream::iter(messages_of(part, with_fields)))
        .boxed())
}

fn encoder_of(options: &v1::ExportRequest, is_table: bool) -> Result<ExportEncoder, Status> {
    match v1::ExportFormat::try_from(options.format) {
        Ok(format) if options.with_fields && (is_table || format == v1::ExportFormat::Raw) => {
            Err(invalid_argument(
                "format",
                "with_fields",
                "`with_fields` applies only to whole entries as NDJSON or CSV, not to raw lines or tables",
            ))
        }
        Ok(v1::ExportFormat::Csv) if options.with_fields => Ok(ExportEncoder::CsvWithFields),
        Ok(_) if options.with_fields => Ok(ExportEncoder::NdjsonWithFields),
        Ok(v1::ExportFormat::Unspecified | v1::ExportFormat::Ndjson) => Ok(ExportEncoder::Ndjson),
        Ok(v1::ExportFormat::Csv) => Ok(ExportEncoder::Csv),
        Ok(v1::ExportFormat::Raw) if is_table => Err(invalid_argument(
            "format",
            "format",
            "invalid format: a stats or fields stage returns a table, not raw lines; use NDJSON or CSV",
        )),
        Ok(v1::ExportFormat::Raw) => Ok(ExportEncoder::Raw),
        Err(_) => Err(invalid_argument("format", "format", "invalid format: expected NDJSON, CSV or raw")),
    }
}

async fn in_time_order(
    engine: &SearchEngine,
    scope: &ReadScope,
    request: ExportRequest,
    encoder: ExportEncoder,
    fields: Vec<NamedField>,
) -> Result<PartStream, SearchError> {
    let header = match fields.is_empty() {
        true => encoder.entry_header(),
        false => encoder.header(fields.iter().map(|field| field.name.as_str())),
    };
    let encode = |fields: Vec<NamedField>| -> RowEncoder {
        match fields.is_empty() {
            true => Arc::new(move |row: &FoundRow, out: &mut Vec<u8>| encoder.entry(row, out)),
            false => Arc::new(move |row: &FoundRow, out: &mut Vec<u8>| encoder.fields(&fields, row, out)),
        }
    };
    Ok(with_header(header, engine.export(scope, request, encode).await?.boxed()))
}

async fn sorted(
    engine: &SearchEngine,
    scope: &ReadScope,
    request: RowsRequest,
    encoder: ExportEncoder,
) -> Result<PartStream, SearchError> {
    let rows = engine.search_stream(scope, request, STREAM_PART).await?;
    // A search has its metadata in the first part, and an export in the last.
    let parts = stream::try_unfold((rows, None), move |(mut rows, mut info)| async move {
        let Some((found, first)) = rows.next().await.transpose()? else {
            let last = info.take().map(|info| ExportPart { data: Vec::new(), rows: 0, info: Some(info) });
            return Ok::<_, SearchError>(last.map(|last| (last, (rows, info))));
        };
        let mut data = Vec::new();
        found.iter().for_each(|row| encoder.entry(row, &mut data));
        Ok(Some((ExportPart { data, rows: found.len() as u64, info: None }, (rows, info.or(first)))))
    });
    Ok(with_header(encoder.entry_header(), parts.boxed()))
}

async fn table(
    engine: &SearchEngine,
    scope: &ReadScope,
    request: RowsRequest,
    encoder: ExportEncoder,
) -> Result<PartStream, SearchError> {
    let QueryResponse { found, info } = engine.table(scope, request).await?;
    let (columns, mut rows, mut info) = (found.columns, found.rows.into_iter(), Some(info));
    let header = encoder.header(columns.iter().map(|column| column.name.as_str()));
    let parts = std::iter::from_fn(move || {
        info.as_ref()?;
        let mut part = ExportPart { data: Vec::new(), rows: 0, info: None };
        while part.data.len() < TABLE_PART_BYTES {
            let Some(cells) = rows.next() else {
                part.info = info.take();
                break;
            };
            encoder.cells(columns.iter().map(|column| column.name.as_str()).zip(cells), &mut part.data);
            part.rows += 1;
        }
        Some(Ok(part))
    });
    Ok(with_header(header, stream::iter(parts).boxed()))
}

/// Prepends the header to the first part, so that an export that fails before its first row has no output.
fn with_header(mut header: Vec<u8>, parts: PartStream) -> PartStream {
    let prepend = move |part: Result<ExportPart, SearchError>| {
        part.map(|mut part| {
            if !header.is_empty() {
                header.append(&mut part.data);
                part.data = std::mem::take(&mut header);
            }
            part
        })
    };
    parts.map(prepend).boxed()
}

fn messages_of(
    part: Result<ExportPart, SearchError>,
    with_fields: bool,
) -> Vec<Result<ExportResponse, Status>> {
    let ExportPart { mut data, rows, info } = match part {
        Ok(part) => part,
        Err(error) => return vec![Err(status_of_search(error))],
    };
    let leading_bytes = data.len().saturating_sub(1) / DATA_BYTES_MAX * DATA_BYTES_MAX;
    let leading = data[..leading_bytes].chunks(DATA_BYTES_MAX);
    let mut messages: Vec<_> = leading
        .map(|chunk| Ok(ExportResponse { data: chunk.to_vec(), rows: 0, info: None, with_fields }))
        .collect();
    data.drain(..leading_bytes);
    messages.push(Ok(ExportResponse { data, rows, info: info.map(wire_info), with_fields }));
    messages
}
