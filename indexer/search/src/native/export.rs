//! Streams all matches in time order, in constant memory. Addresses are found a page at a time, and the rows
//! are read and encoded on all threads.
//!
//! Each page and each part is a step with its own query limits and its own turn in the queue, so a slow
//! reader blocks no other query. It also gives up its encoded rows when another export waits for the memory.

use super::resolve::ResolvedQuery;
use super::service::on_query_thread;
use super::validated::ValidatedRequest;
use super::{DeleteError, QueryRequest, ResponseInfo, SearchEngine, SearchError};
use crate::plan::cell::Cell;
use crate::plan::fields::{cell_of_entry, set_attributes};
use crate::plan::rank::ByTime;
use crate::query::{self, FoundRow, Hit, QueryError};
use crate::view::{LastChunk, View};
use futures::stream::{self, StreamExt};
use siltstone_core::{ReadScope, RowAddress};
use siltstone_query::{EntryField, NamedField, Pipeline};
use siltstone_runtime::memory::MemoryUse;
use siltstone_runtime::read::ReadError;
use siltstone_runtime::usage;
use siltstone_segment::{RowPosition, TimeOrder};
use std::ops::RangeInclusive;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::mpsc;
use tokio::time::{Instant, timeout};
use tokio_stream::wrappers::ReceiverStream;

/// The number of addresses per page, depending on the memory.
const PAGE_ROWS: RangeInclusive<u64> = 1 << 13..=1 << 16;

/// The memory of an address while its page is found. That may take an eighth of the share of exports.
const FINDING_BYTES: u64 = 96;

/// The number of rows that are encoded together, and their maximum size unless there is only one.
const BATCH_ROWS: usize = 1 << 11;
const BATCH_BYTES: usize = 2 << 20;
const ROW_BYTES_EXPECTED: usize = 768;

/// The maximum number of batches that are encoded concurrently.
const CONCURRENT_BATCHES_MAX: usize = 8;

/// A part ends at this size. Every layer between here and a stalled reader buffers one.
const PART_BYTES: usize = 128 << 10;

/// Those buffers, and the connection's.
const STREAM_BYTES: u64 = 640 << 10;

/// After waiting this long for its reader, an export gives up its encoded rows if another one needs the
/// memory.
const YIELD_AFTER: Duration = Duration::from_secs(1);

/// An export ends if its reader takes nothing for this long.
const STALL_MAX: Duration = Duration::from_secs(300);

/// A row, with the index of its namespace in the view.
type PlacedRow = (usize, RowPosition);

type PartSender = mpsc::Sender<Result<ExportPart, SearchError>>;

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
    page_rows: u64,
}

impl SearchEngine {
    /// Exports all matches from one view. `encoder` receives the columns of the `fields` stage, if there is
    /// one.
    ///
    /// # Errors
    /// [`SearchError`] if the export fails to start. Later errors are sent through the stream.
    pub async fn export(
        &self,
        scope: &ReadScope,
        request: ExportRequest,
        encoder: impl FnOnce(Vec<NamedField>) -> RowEncoder,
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
        let page_rows = (self.views.memory().share(MemoryUse::Exports) / 8 / FINDING_BYTES)
            .clamp(*PAGE_ROWS.start(), *PAGE_ROWS.end());
        let stream_bytes = STREAM_BYTES + page_rows * size_of::<PlacedRow>() as u64;
        let slot = self
            .views
            .streams()
            .try_reserve(scope.principal(), stream_bytes)
            .ok_or(ReadError::TooManyExports)?;
        let (parsed, plans) = (request.parsed.clone(), self.plans.clone());
        let resolve = move |view: View| {
            let mut resolved = parsed.read(&view.namespaces, &plans, None)?;
            resolved.hints.extend(parsed.hints_of_stages(&view.namespaces, &plans, true)?);
            Ok((view, resolved))
        };
        let start = async {
            let view = self.view(&request).await?;
            on_query_thread(move || resolve(view)).await
        };
        let (view, resolved) = self.as_query(start).await?;
        let encode = encoder(resolved.query.entry_stages().fields.clone());
        let order = if is_oldest_first { TimeOrder::Oldest } else { TimeOrder::Newest };
        let export =
            Arc::new(Export { engine: self.clone(), request, view, resolved, order, encode, page_rows });
        let (parts, stream) = mpsc::channel(1);
        tokio::spawn(async move {
            let last = tokio::select! {
                last = export.run(limit, stage_limit, &parts) => last,
                () = parts.closed() => return,
            };
            drop(export);
            // The caller may have disconnected.
            let _ = parts.send(last).await;
            // Until now, a stalled connection has kept its buffers.
            drop(slot);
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
        parts: &PartSender,
    ) -> Result<ExportPart, SearchError> {
        let (mut left, mut after) = (limit.into_iter().chain(stage_limit).min().unwrap_or(u64::MAX), None);
        let has_more = loop {
            let page_rows = left.min(self.page_rows) as usize;
            let find = move |export: &Self| {
                // The query queue bounds the number of these.
                let mut memory = export.engine.views.memory().reservation(MemoryUse::Results);
                memory.resize(page_rows as u64 * FINDING_BYTES);
                Ok(export.find(page_rows + 1, after)?)
            };
            let mut page = self.step(find).await?;
            let has_more = page.len() > page_rows;
            page.truncate(page_rows);
            page.shrink_to_fit();
            let mut sent = 0;
            while sent < page.len() {
                sent += self.send_rows(&page[sent..], parts).await?;
            }
            (left, after) = (left - page.len() as u64, page.last().map(|(_, position)| *position));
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

    /// Encodes and sends rows, until the memory must be given up. Returns how many were sent.
    async fn send_rows(
        self: &Arc<Self>,
        rows: &[PlacedRow],
        parts: &PartSender,
    ) -> Result<usize, SearchError> {
        drop(timeout(STALL_MAX, parts.reserve()).await.map_err(|_| SearchError::Stalled(STALL_MAX))?);
        let (views, batch_bytes) = (&self.engine.views, 2 * BATCH_BYTES as u64);
        let wanted = (views.config().threads.clamp(1, CONCURRENT_BATCHES_MAX) + 1)
            .min(rows.len().div_ceil(BATCH_ROWS));
        let concurrent =
            (wanted as u64).min(views.memory().share(MemoryUse::Exports) / 2 / batch_bytes).max(1);
        let memory = Arc::new(views.memory().reserve(MemoryUse::Exports, concurrent * batch_bytes).await);
        // Tasks finish and give up their turn even while the reader is slow.
        let started = (0..rows.len()).step_by(BATCH_ROWS).map(|start| {
            let (export, memory) = (Arc::clone(self), Arc::clone(&memory));
            let batch = rows[start..rows.len().min(start + BATCH_ROWS)].to_vec();
            tokio::spawn(async move {
                let _memory = memory;
                export.step(move |export| export.encode(batch)).await
            })
        });
        let (mut batches, mut waited, mut sent) =
            (stream::iter(started).buffered(concurrent as usize), Duration::ZERO, 0);
        while let Some(next) = batches.next().await {
            let (mut encoded, mut rest) =
                next.map_err(|_| SearchError::Thread { what: "export entries" })??;
            loop {
                for part in encoded {
                    let rows = part.rows as usize;
                    if !self.send(parts, part, &mut waited).await? {
                        return Ok(sent);
                    }
                    sent += rows;
                }
                if rest.is_empty() {
                    break;
                }
                (encoded, rest) = self.step(move |export| export.encode(rest)).await?;
            }
        }
        Ok(sent)
    }

    /// Returns `false` if the part was not sent, because the memory must be given up. `waited` is the time
    /// for which the memory has been held waiting for the reader.
    async fn send(
        &self,
        parts: &PartSender,
        part: ExportPart,
        waited: &mut Duration,
    ) -> Result<bool, SearchError> {
        let begun = Instant::now();
        let permit = loop {
            if *waited + begun.elapsed() >= YIELD_AFTER
                && self.engine.views.memory().is_contended(MemoryUse::Exports)
            {
                return Ok(false);
            }
            match timeout(YIELD_AFTER, parts.reserve()).await {
                Ok(permit) => break permit.map_err(|_| usage::LimitError::Cancelled)?,
                Err(_) if begun.elapsed() >= STALL_MAX => return Err(SearchError::Stalled(STALL_MAX)),
                Err(_) => {}
            }
        };
        *waited += begun.elapsed();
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

    fn find(&self, limit: usize, after: Option<RowPosition>) -> Result<Vec<PlacedRow>, QueryError> {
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

    /// Returns the parts of one batch, and the rows that did not fit into it.
    fn encode(&self, mut rows: Vec<PlacedRow>) -> Result<(Vec<ExportPart>, Vec<PlacedRow>), SearchError> {
        let mut count = rows.len();
        loop {
            if let Some(parts) = self.try_encode(&rows[..count])? {
                return Ok((parts, rows.split_off(count)));
            }
            count = count.div_ceil(4);
        }
    }

    /// Returns `None` if several rows exceed the size of a batch. Rows are read in address order, so that
    /// each chunk is visited once, sequentially.
    fn try_encode(&self, rows: &[PlacedRow]) -> Result<Option<Vec<ExportPart>>, SearchError> {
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
            set_attributes(&mut row.entry, &self.resolved.query.entry_stages().attributes);
            let start = encoded.len();
            (self.encode)(&row, &mut encoded);
            ranges[index] = start..encoded.len();
            if encoded.len() > BATCH_BYTES && rows.len() > 1 {
                return Ok(None);
            }
        }
        let (mut parts, mut unsent) = (Vec::<ExportPart>::new(), encoded.len());
        for range in ranges {
            if parts.last().is_none_or(|part| part.data.len() + range.len() > PART_BYTES) {
                let data = Vec::with_capacity(unsent.min(PART_BYTES));
                parts.push(ExportPart { data, ..ExportPart::default() });
            }
            unsent -= range.len();
            if let Some(part) = parts.last_mut() {
                part.data.extend_from_slice(&encoded[range]);
                part.rows += 1;
            }
        }
        Ok(Some(parts))
    }
}
