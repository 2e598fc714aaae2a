//! Result rows. All hits are found first and then read on demand: together, a page at a time, or as a stream.
//! All three return the same rows in the same order.

use super::pages::{Page, PageParams, PageToken, PartSize};
use super::request::{LIMIT_MAX, limit_of};
use super::resolve::ResolvedQuery;
use super::service::on_query_thread;
use super::validated::ValidatedRequest;
use super::{QueryResponse, ResponseInfo, RowsRequest, SearchEngine, SearchError};
use crate::plan::fields::set_attributes;
use crate::query::{
    self, Collapse, EntryVectorRows, FoundRow, Hit, Order, QueryError, ResumePoint, SemanticRows,
    StartedSearch,
};
use crate::view::View;
use siltstone_core::ReadScope;
use siltstone_query::{EntryField, EntryStages, Expr, Pipeline, Query, SortKey};
use siltstone_runtime::usage::StageTimer;
use siltstone_segment::RowPosition;
use std::sync::Arc;
use tokio::sync::mpsc;
use tokio_stream::wrappers::ReceiverStream;

/// The number of parts read ahead of the consumer.
const PARTS_AHEAD: usize = 2;

/// The previous page's last row is searched for up to this multiple of the usual depth. Regrouped variants
/// can remove it from the ranking.
const DEPTH_FACTOR_MAX: usize = 8;

/// The most rows of a short query.
const SHORT_LIMIT_MAX: usize = 100;

/// A stream that ends after the last row or with an error. Dropping it cancels the work. The first part
/// carries the result metadata.
pub type RowStream = ReceiverStream<Result<(Vec<FoundRow>, Option<ResponseInfo>), SearchError>>;

/// A validated request for rows.
pub(super) struct ValidatedRowsRequest {
    pub(super) validated: ValidatedRequest,
    limit: usize,
    stages: EntryStages,
    order: Order,
    collapse: Option<Collapse>,
    with_entry_vectors: bool,
    page: Option<PageToken>,
    /// If the limit applies to each page: the rows that this page needs after those of earlier pages.
    page_rows: Option<usize>,
}

impl SearchEngine {
    /// Returns the top rows by semantic similarity, vector distance, word score or time.
    pub async fn search(
        &self,
        scope: &ReadScope,
        request: RowsRequest,
    ) -> Result<QueryResponse<Vec<FoundRow>>, SearchError> {
        self.as_query(async {
            let rows = self.validate_rows_request(scope, request, None)?;
            let (mut reader, info) = self.find(&rows).await?;
            let mut found =
                self.short.run(rows.validated.is_short, move || reader.read(PartSize::ALL)).await?;
            rows.validated.authorize_rows(&mut found, rows.with_entry_vectors)?;
            Ok(QueryResponse { found, info })
        })
        .await
    }

    /// Returns one page of a search. All pages use the same view while this server retains it. After that, a
    /// search continues after the last row.
    pub async fn search_page(
        &self,
        scope: &ReadScope,
        request: RowsRequest,
        page: PageParams,
    ) -> Result<QueryResponse<Page>, SearchError> {
        self.as_query(async {
            let mut rows = self.validate_rows_request(scope, request, page.after)?;
            let (given, rows_max) = (page.after.map_or(0, |page| page.given.rows), rows.limit);
            // Time orders continue after the last row; other orders rank all earlier pages again.
            let depth_max =
                if matches!(rows.order, Order::Newest | Order::Oldest) && rows.stages.sort.is_empty() {
                    usize::MAX
                } else {
                    LIMIT_MAX as usize
                };
            if page.is_limit_per_page {
                // One extra row shows whether a page follows.
                (rows.limit, rows.page_rows) = ((given + rows_max + 1).min(depth_max), Some(rows_max + 1));
            }
            let (mut reader, mut info) = self.find(&rows).await?;
            let given = reader.skipped;
            let (mut found, reader) = self
                .short
                .run(rows.validated.is_short, move || Ok((reader.read(page.size)?, reader)))
                .await?;
            let has_more = !reader.is_at_end() || found.len() > rows_max;
            info.is_truncated |= page.is_limit_per_page && has_more;
            found.truncate(rows_max);
            rows.validated.authorize_rows(&mut found, rows.with_entry_vectors)?;
            let last = found.last().filter(|_| has_more).map(|row| RowPosition {
                timestamp_ns: row.entry.timestamp_ns.unwrap_or_default(),
                address: row.address,
            });
            let next = last.map(|last| {
                self.pages.keep(&reader.view.manifest, &self.clock, self.views.metadata().watch());
                PageToken {
                    view: reader.view.token,
                    now_ns: rows.validated.parsed.now_ns,
                    given: ResumePoint { rows: given + found.len(), last },
                }
            });
            Ok(QueryResponse { found: Page { rows: found, next }, info })
        })
        .await
    }

    /// Returns the rows of a search as a stream, reading them as they are consumed.
    ///
    /// # Errors
    /// [`SearchError`] if the search fails to start. Later errors are sent through the stream.
    pub async fn search_stream(
        &self,
        scope: &ReadScope,
        request: RowsRequest,
        size: PartSize,
    ) -> Result<RowStream, SearchError> {
        let rows = self.validate_rows_request(scope, request, None)?;
        let (reader, info) = self.as_query(self.find(&rows)).await?;
        let engine = self.clone();
        let (parts, stream) = mpsc::channel(PARTS_AHEAD);
        tokio::spawn(async move {
            let (mut reader, mut info) = (reader, Some(info));
            loop {
                let read = tokio::select! {
                    read = engine.as_step(&rows.validated.names,
                        on_query_thread(move || Ok((reader.read(size)?, reader)))) => read,
                    () = parts.closed() => return,
                };
                let part = read.and_then(|(mut found, reader)| {
                    rows.validated.authorize_rows(&mut found, rows.with_entry_vectors)?;
                    Ok((found, reader))
                });
                match part {
                    Ok((found, rest)) => {
                        let is_at_end = rest.is_at_end();
                        if parts.send(Ok((found, info.take()))).await.is_err() || is_at_end {
                            return;
                        }
                        reader = rest;
                    }
                    Err(error) => {
                        // The caller may have disconnected.
                        let _ = parts.send(Err(error)).await;
                        return;
                    }
                }
            }
        });
        Ok(ReceiverStream::new(stream))
    }

    pub(super) fn validate_rows_request(
        &self,
        scope: &ReadScope,
        request: RowsRequest,
        page: Option<PageToken>,
    ) -> Result<ValidatedRowsRequest, SearchError> {
        let rows = self.validate_any_request(scope, request, page)?;
        match rows.validated.parsed.query.pipeline.as_ref().is_some_and(Pipeline::returns_table) {
            true => Err(SearchError::Stages { what: "return entries for a query with stats or fields" }),
            false => Ok(rows),
        }
    }

    /// Validates a request whose result may also be a table.
    pub(super) fn validate_any_request(
        &self,
        scope: &ReadScope,
        request: RowsRequest,
        page: Option<PageToken>,
    ) -> Result<ValidatedRowsRequest, SearchError> {
        let RowsRequest { request, limit, mut order, collapse_patterns, group, with_entry_vectors } = request;
        // Relative times on every page are resolved against the time of the first page.
        let now_ns = page.map_or_else(|| self.clock.now_ns(), |page| page.now_ns);
        let mut validated = ValidatedRequest::new(scope, request, order == Order::Natural, now_ns)?;
        (validated.may_rank, validated.at_view) = (true, page.map(|page| page.view));
        let mut stages = if let Some(Pipeline::Entries(stages)) = validated.use_pipeline() {
            stages
        } else {
            EntryStages::default()
        };
        let limit = limit_of(if limit == 0 { stages.limit.unwrap_or(0) } else { limit })?;
        if let (Some(vectors), [SortKey { by: EntryField::Distance, is_descending }]) =
            (&mut validated.entry_vectors, stages.sort.as_slice())
        {
            vectors.is_farthest_first = *is_descending;
        } else if !stages.sort.is_empty() {
            validated.reject_entry_vectors("sort by anything but the distance")?;
        }
        // A time order reads only the chunks at one end of the range.
        if let [SortKey { by: EntryField::Timestamp, is_descending }] = stages.sort.as_slice() {
            order = if *is_descending { Order::Newest } else { Order::Oldest };
            stages.sort.clear();
        }
        if validated.meaning.is_some() && order != Order::Natural {
            return Err(SearchError::NearAndOrder);
        }
        if validated.entry_vectors.is_some() && (order != Order::Natural || collapse_patterns) {
            return Err(SearchError::EntryVectorsAndOrder);
        }
        if collapse_patterns && validated.meaning.is_none() {
            return Err(SearchError::CollapseWithoutNear);
        }
        validated.is_short = limit <= SHORT_LIMIT_MAX
            && page.is_none()
            && validated.parsed.query.subqueries.is_empty()
            && validated.parsed.query.aliases().next().is_none()
            && validated.index.is_empty()
            && validated
                .entry_vectors
                .as_ref()
                .is_some_and(|vectors| vectors.is_short(&validated.parsed.query.expr));
        let collapse = collapse_patterns.then_some(if group { Collapse::Groups } else { Collapse::Patterns });
        Ok(ValidatedRowsRequest {
            validated,
            limit,
            stages,
            order,
            collapse,
            with_entry_vectors,
            page,
            page_rows: None,
        })
    }

    pub(super) async fn find(
        &self,
        rows: &ValidatedRowsRequest,
    ) -> Result<(RowReader, ResponseInfo), SearchError> {
        let ValidatedRowsRequest { validated, limit, stages, order, page, page_rows, .. } = rows;
        let stage_limit = stages.limit.map_or(usize::MAX, |limit| limit as usize);
        let (limit, order, given) = (stage_limit.min(*limit), *order, page.map(|page| page.given));
        let skipped = given.map_or(0, |given| given.rows);
        if let Some(mut ranking) = self.rank_approximately(rows, limit).await? {
            let position_in = |hits: &[Hit]| given.map_or(Some(0), |given| given.position_in(hits));
            let (mut position, mut depth, mut found) = (position_in(&ranking.0), limit, ranking.0.len());
            // Newly found rows can move the earlier pages down, which leaves too few rows for this one.
            while let Some(needed) =
                page_rows.filter(|_| found == depth && depth < stage_limit.min(LIMIT_MAX as usize))
                && position
                    .map_or(depth < DEPTH_FACTOR_MAX * limit, |position| ranking.0.len() - position < needed)
            {
                depth = (2 * depth).min(stage_limit).min(LIMIT_MAX as usize);
                let Some(deeper) = self.rank_approximately(rows, depth).await? else { break };
                found = deeper.0.len();
                // If neither has the last row, the shallower ranking is closer to that of the earlier pages.
                let deeper_position = position_in(&deeper.0);
                if position.or(deeper_position).is_some() {
                    (ranking, position) = (deeper, deeper_position);
                }
            }
            let (mut hits, view, info) = ranking;
            let skipped = position.unwrap_or(skipped.min(hits.len()));
            hits.drain(..skipped);
            hits.truncate(page_rows.unwrap_or(usize::MAX));
            return Ok((RowReader { skipped, ..self.reader(view, hits, rows).await? }, info));
        }
        // One more row shows whether the request's limit cuts the result.
        let (wanted, is_sorted) = (stage_limit.min(limit + 1), !stages.sort.is_empty());
        let query = move |views: &[_], ResolvedQuery { filter, query, .. }: &ResolvedQuery| {
            if !is_sorted && query::time_order(views, filter, order).is_some() {
                return query::find(views, filter, order, wanted, given).map(Some);
            }
            let rank = |depth| match is_sorted {
                false => query::find(views, filter, order, depth, None),
                true => query::find_sorted(views, filter, query.entry_stages().sort.clone(), depth),
            };
            let mut hits = rank(wanted)?;
            let Some(given) = given else { return Ok(Some(hits)) };
            // If the earlier view is gone, new rows may have moved the earlier pages down.
            if hits.len() == wanted && given.position_in(&hits).is_none_or(|position| position > skipped) {
                hits = rank(stage_limit.min(wanted + LIMIT_MAX as usize))?;
            }
            Ok(given.position_in(&hits).map(|position| hits.split_off(position)))
        };
        let is_nothing =
            move |found: &Option<Vec<Hit>>| given.is_none() && found.as_ref().is_some_and(Vec::is_empty);
        // After `dedup`, the natural order is by time too.
        let is_newest = !is_sorted && given.is_none() && order != Order::Oldest;
        let (QueryResponse { found, info }, view) =
            self.query_with_stages(validated, is_newest.then_some(wanted), query, is_nothing).await?;
        let mut found = found.ok_or(SearchError::PageExpired)?;
        let is_truncated = found.len() > limit.saturating_sub(skipped);
        found.truncate(limit.saturating_sub(skipped));
        let reader = RowReader { skipped, ..self.reader(view, found, rows).await? };
        Ok((reader, ResponseInfo { is_truncated, ..info }))
    }

    /// Finds the best `depth` rows of a semantic or vector search. Returns `None` for any other search.
    async fn rank_approximately(
        &self,
        rows: &ValidatedRowsRequest,
        depth: usize,
    ) -> Result<Option<(Vec<Hit>, View, ResponseInfo)>, SearchError> {
        let validated = &rows.validated;
        if let Some(meaning) = &validated.meaning {
            let query =
                move |views: &[_], filter: &_, near: &_| query::search_near(views, filter, near, depth);
            let (response, view) = self
                .run_semantic(validated, meaning, rows.collapse, query, |found| found.patterns_waiting)
                .await?;
            let QueryResponse { found: SemanticRows { rows, .. }, info } = response;
            return Ok(Some((rows, view, info)));
        }
        let Some(vectors) = validated.entry_vectors.clone() else { return Ok(None) };
        let pool = self.gpu_pool.clone();
        let start = move |views: &[_], filter: &_| {
            query::start_entry_vector_search(views, filter, &vectors, depth, &pool)
        };
        let (QueryResponse { found, mut info }, view) = self.query(validated, start, |_| false).await?;
        let (EntryVectorRows { rows, mut degraded, used_gpu }, view) = match found {
            StartedSearch::Finished(rows) => (rows, view),
            StartedSearch::Offloaded(search) => {
                let scanned = search.wait().await?;
                let finish = move || Ok((scanned.finish(&view.namespaces)?, view));
                let (rows, view) = self.short.run(validated.is_short, finish).await?;
                info.elapsed = validated.elapsed();
                info.searched = view.searched();
                (rows, view)
            }
        };
        degraded.append(&mut info.degraded);
        Ok(Some((
            rows,
            view,
            ResponseInfo { degraded, ran_on: Some(if used_gpu { "gpu" } else { "cpu" }), ..info },
        )))
    }

    async fn reader(
        &self,
        view: View,
        hits: Vec<Hit>,
        request: &ValidatedRowsRequest,
    ) -> Result<RowReader, SearchError> {
        let (mut reader, validated) = (RowReader::new(view, hits, request), &request.validated);
        let highlight = validated.highlight;
        if !highlight && reader.query.aliases().next().is_none() {
            return Ok(reader);
        }
        let (parsed, plans, words) = (
            validated.parsed.clone(),
            self.plans.clone(),
            validated.meaning.as_ref().and_then(|meaning| meaning.words.clone()),
        );
        on_query_thread(move || {
            reader.query = parsed.bind(&reader.view.namespaces, &plans, Vec::new())?.query;
            // A question has no filter, but its words contribute to the ranking.
            reader.highlighted = match words {
                _ if !highlight => None,
                None => Some(parsed.read_ahead(&reader.view.namespaces, &plans)?.expr),
                words => words,
            };
            Ok(reader)
        })
        .await
    }
}

/// Reads the rows that were found on a view.
pub(super) struct RowReader {
    pub(super) view: View,
    pub(super) hits: std::vec::IntoIter<Hit>,
    /// With the aliases of its fields bound.
    pub(super) query: Arc<Query>,
    /// The number of rows before this page.
    skipped: usize,
    /// A row that did not fit into the previous part.
    held: Option<FoundRow>,
    with_entry_vectors: bool,
    /// The expression whose matches are highlighted, if the request asks for that.
    highlighted: Option<Expr>,
}

impl RowReader {
    fn new(view: View, hits: Vec<Hit>, request: &ValidatedRowsRequest) -> Self {
        let (fields, with_entry_vectors) = (&request.stages.fields, request.with_entry_vectors);
        // The columns of a vector search's table are not read from row pages, and may not be stored at all.
        if fields.is_empty() || request.validated.entry_vectors.is_none() {
            query::prefetch(&view.namespaces, &hits);
        }
        Self {
            view,
            hits: hits.into_iter(),
            query: Arc::clone(&request.validated.parsed.query),
            skipped: 0,
            held: None,
            with_entry_vectors,
            highlighted: None,
        }
    }

    fn is_at_end(&self) -> bool {
        self.held.is_none() && self.hits.len() == 0
    }

    /// Reads as many rows as fit into `size`, and at least one if any remain.
    pub(super) fn read(&mut self, size: PartSize) -> Result<Vec<FoundRow>, QueryError> {
        let (mut bytes, timer) = (0, StageTimer::start("fetch"));
        let mut rows = Vec::with_capacity(self.hits.len().min(SHORT_LIMIT_MAX));
        self.view.begin_part();
        while let Some(row) = self.next()? {
            bytes += (size.bytes_of)(&row);
            if bytes > size.bytes_max && !rows.is_empty() {
                self.held = Some(row);
                break;
            }
            rows.push(row);
        }
        timer.finish(rows.len() as u64);
        Ok(rows)
    }

    fn next(&mut self) -> Result<Option<FoundRow>, QueryError> {
        if let Some(row) = self.held.take() {
            return Ok(Some(row));
        }
        let Some(hit) = self.hits.next() else { return Ok(None) };
        let mut row = hit.read(&self.view.namespaces)?;
        if self.with_entry_vectors {
            query::load_entry_vectors(&self.view.namespaces, std::slice::from_mut(&mut row))?;
        }
        if let Some(expr) = &self.highlighted {
            row.highlight(expr, &self.view.namespaces[hit.namespace])?;
        }
        if let bytes @ 1.. = set_attributes(&mut row.entry, &self.query.entry_stages().attributes) {
            self.view.namespaces[hit.namespace].add_bytes(bytes)?;
        }
        Ok(Some(row))
    }
}
