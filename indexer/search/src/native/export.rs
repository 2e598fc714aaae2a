//! Streams all matches in time order, in constant memory. Addresses are found a page at a time, and the rows
//! are read and encoded on all threads.
//!
//! Each page and each part is a step with its own query limits and its own turn in the queue, so a slow
//! reader blocks no other query.

use super::resolve::ResolvedQuery;
use super::service::on_query_thread;
use super::validated::ValidatedRequest;
use super::{DeleteError, QueryRequest, ResponseInfo, SearchEngine, SearchError};
use crate::plan::cell::Cell;
use crate::plan::fields::cell_of_entry;
use crate::plan::rank::ByTime;
use crate::query::{self, FoundRow, Hit, QueryError};
use crate::view::{LastChunk, View};
use futures::stream::{self, StreamExt};
use siltstone_core::{ReadScope, RowAddress};
use siltstone_query::{EntryField, Pipeline};
use siltstone_runtime::usage;
use siltstone_segment::{RowPosition, TimeOrder};
use std::sync::Arc;
use tokio::sync::mpsc;
use tokio_stream::wrappers::ReceiverStream;

/// The number of addresses per page, and of rows per part.
const PAGE_ROWS: usize = 1 << 16;
const PART_ROWS: usize = 1 << 11;

/// The maximum size of a part, unless it has only one row.
const PART_BYTES: usize = 2 << 20;
const ROW_BYTES_EXPECTED: usize = 768;

/// The maximum number of parts that are encoded concurrently.
const CONCURRENT_PARTS_MAX: usize = 8;

/// A request for all matches.
#[derive(Clone, PartialEq, Debug)]
pub struct ExportRequest {
    /// The rows to export.
    pub request: QueryRequest,
    /// Whether the oldest rows come first instead of the newest.
    pub is_oldest_first: bool,
    /// The maximum number of rows.
    pub limit: Option<u64>,
}

/// Appends one row to the output.
pub type RowEncoder = Arc<dyn Fn(&FoundRow, &mut Vec<u8>) + Send + Sync>;

/// A part of an export.
#[derive(Clone, PartialEq, Debug, Default)]
pub struct ExportPart {
    /// Whole encoded rows.
    pub data: Vec<u8>,
    /// Their number.
    pub rows: u64,
    /// Set in the last part.
    pub info: Option<ResponseInfo>,
}

/// A stream that ends after the last part or with an error. Dropping it cancels the export.
pub type ExportStream = ReceiverStream<Result<ExportPart, SearchError>>;

/// Returns a field of a row.
#[must_use]
pub fn cell_of(row: &FoundRow, field: &EntryField) -> Cell {
    cell_of_entry(&row.entry, field)
}

/// A running export.
struct Export {
    engine: SearchEngine,
    request: ValidatedRequest,
    view: View,
    resolved: ResolvedQuery,
    order: TimeOrder,
    encode: RowEncoder,
}

impl SearchEngine {
    /// Exports all matches from one view.
    ///
    /// # Errors
    /// [`SearchError`] if the export fails to start. Later errors are sent through the stream.
    pub async fn export(
        &self,
        scope: &ReadScope,
        request: ExportRequest,
        encode: RowEncoder,
    ) -> Result<ExportStream, SearchError> {
        let ExportRequest { request, is_oldest_first, limit } = request;
        let mut request = self.validated(scope, request, false)?;
        request.reject_near("export entries")?;
        request.reject_entry_vectors("export entries")?;
        let stage_limit = match request.use_pipeline() {
            None => None,
            Some(Pipeline::Entries(stages)) if stages.sort.is_empty() => stages.limit.map(u64::from),
            Some(_) => return Err(SearchError::Stages { what: "stream entries with sort or stats" }),
        };
        let (view, resolved) =
            self.as_query(async { self.resolve(&request, self.view(&request).await?).await }).await?;
        let order = if is_oldest_first { TimeOrder::Oldest } else { TimeOrder::Newest };
        let export = Arc::new(Export { engine: self.clone(), request, view, resolved, order, encode });
        let (parts, stream) = mpsc::channel(1);
        tokio::spawn(async move {
            let last = tokio::select! {
                last = export.run(limit, stage_limit, &parts) => last,
                () = parts.closed() => return,
            };
            // The caller may have disconnected.
            let _ = parts.send(last).await;
        });
        Ok(ReceiverStream::new(stream))
    }
}

impl Export {
    /// Sends all rows, and returns the last part.
    async fn run(
        self: &Arc<Self>,
        limit: Option<u64>,
        stage_limit: Option<u64>,
        parts: &mpsc::Sender<Result<ExportPart, SearchError>>,
    ) -> Result<ExportPart, SearchError> {
        let (mut left, mut after) = (limit.into_iter().chain(stage_limit).min().unwrap_or(u64::MAX), None);
        let has_more = loop {
            let page_rows = left.min(PAGE_ROWS as u64) as usize;
            let mut page = self.step(move |export| Ok(export.find(page_rows + 1, after)?)).await?;
            let has_more = page.len() > page_rows;
            page.truncate(page_rows);
            (left, after) = (left - page.len() as u64, page.last().map(|(_, row)| *row));
            // Tasks finish and give up their turn even while the reader is slow.
            let started =
                page.chunks(PART_ROWS).map(<[_]>::to_vec).collect::<Vec<_>>().into_iter().map(|rows| {
                    let export = Arc::clone(self);
                    tokio::spawn(async move { export.step(move |export| export.encode(rows)).await })
                });
            let mut encoded = stream::iter(started)
                .buffered(self.engine.views.config().threads.clamp(1, CONCURRENT_PARTS_MAX) + 1);
            while let Some(next) = encoded.next().await {
                let (mut part, mut rest) =
                    next.map_err(|_| SearchError::Thread { what: "export entries" })??;
                while self.send(parts, part).await? && !rest.is_empty() {
                    (part, rest) = self.step(move |export| export.encode(rest)).await?;
                }
            }
            if !has_more || left == 0 {
                break has_more;
            }
        };
        let is_truncated =
            has_more && limit.is_some_and(|limit| stage_limit.is_none_or(|stage_limit| limit < stage_limit));
        Ok(ExportPart {
            info: Some(ResponseInfo {
                is_truncated,
                ..self.request.info(&self.view, self.resolved.hints.clone())
            }),
            ..ExportPart::default()
        })
    }

    /// Returns `false` if the caller has disconnected.
    async fn send(
        &self,
        parts: &mpsc::Sender<Result<ExportPart, SearchError>>,
        part: ExportPart,
    ) -> Result<bool, SearchError> {
        let Ok(permit) = parts.reserve().await else { return Ok(false) };
        if self.engine.has_deletes_since(&self.view.manifest, &self.request.names) {
            return Err(DeleteError::DuringExport.into());
        }
        permit.send(Ok(part));
        Ok(true)
    }

    async fn step<T, F>(self: &Arc<Self>, work: F) -> Result<T, SearchError>
    where
        T: Send + 'static,
        F: FnOnce(&Self) -> Result<T, SearchError> + Send + 'static,
    {
        let export = Arc::clone(self);
        let step = async {
            self.engine.admit(&self.request.names, None).await?;
            on_query_thread(move || Ok(work(&export))).await?
        };
        self.engine.as_query(step).await
    }

    fn find(
        &self,
        limit: usize,
        after: Option<RowPosition>,
    ) -> Result<Vec<(usize, RowPosition)>, QueryError> {
        let views = &self.view.namespaces;
        let rows = query::first_rows(
            views,
            &self.resolved.filter,
            ByTime { order: self.order, limit, after, stages: None },
        );
        rows.inspect(|rows| {
            query::prefetch(
                views,
                &rows.iter().map(|(place, row)| Hit::new(*place, row.address, 0.0)).collect::<Vec<_>>(),
            )
        })
    }

    /// Returns a part and the rows that did not fit into it.
    fn encode(
        &self,
        mut rows: Vec<(usize, RowPosition)>,
    ) -> Result<(ExportPart, Vec<(usize, RowPosition)>), SearchError> {
        let mut count = rows.len();
        loop {
            if let Some(data) = self.try_encode(&rows[..count])? {
                return Ok((ExportPart { data, rows: count as u64, info: None }, rows.split_off(count)));
            }
            count = count.div_ceil(4);
        }
    }

    /// Returns `None` if several rows exceed the size of a part. Rows are read in address order, so that each
    /// chunk is visited once, sequentially.
    fn try_encode(&self, rows: &[(usize, RowPosition)]) -> Result<Option<Vec<u8>>, SearchError> {
        usage::check()?;
        let mut by_address: Vec<usize> = (0..rows.len()).collect();
        by_address.sort_unstable_by_key(|index| rows[*index].1.address);
        let (mut encoded, mut ranges) =
            (Vec::with_capacity(rows.len() * ROW_BYTES_EXPECTED), vec![0..0; rows.len()]);
        let (mut last, authorize) = (LastChunk::default(), self.request.authorizer());
        let (address, entry, flags) = (RowAddress::from_u64(0), Default::default(), Default::default());
        let mut row = FoundRow {
            address,
            entry,
            flags,
            score: 0.0,
            ranks: None,
            distance: None,
            highlights: Vec::new(),
        };
        for index in by_address {
            let (place, RowPosition { address, .. }) = rows[index];
            (row.address, row.flags) =
                (address, self.view.namespaces[place].read_entry(address, &mut last, &mut row.entry)?);
            authorize(&mut row, false)?;
            let start = encoded.len();
            (self.encode)(&row, &mut encoded);
            ranges[index] = start..encoded.len();
            if encoded.len() > PART_BYTES && rows.len() > 1 {
                return Ok(None);
            }
        }
        Ok(Some(ranges.into_iter().map(|range| &encoded[range]).collect::<Vec<_>>().concat()))
    }
}
