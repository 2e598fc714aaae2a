//! Rows of an answer: found at once, and read as they are wanted: all together, a page at a time, or as a stream. Each way has the same rows in the
//! same order.

use super::asked::Asked;
use super::pages::{Page, PageAsk, PageToken, PartSize};
use super::request::{LIMIT_MAX, limit_of};
use super::service::on_query_thread;
use super::{Answer, AnswerError, AnswerInfo, Answers, SearchAsk};
use crate::query::{self, EntryVectorRows, FoundRow, Given, Hit, NearRows, Order, QueryError};
use crate::view::View;
use siltstone_core::CallerScope;
use siltstone_segment::Position;
use tokio::sync::mpsc;
use tokio_stream::wrappers::ReceiverStream;

/// Parts that are read before somebody takes them.
const PARTS_AHEAD: usize = 2;

/// Ends with an error, or with the rows; the work ends when it is dropped. The first part says what is to be said beside the answer.
pub type RowStream = ReceiverStream<Result<(Vec<FoundRow>, Option<AnswerInfo>), AnswerError>>;

/// What is asked, checked.
struct RowsAsked {
    asked: Asked,
    limit: usize,
    order: Order,
    collapse_patterns: bool,
    with_entry_vectors: bool,
    page: Option<PageToken>,
}

impl Answers {
    /// The first rows of an order: by meaning, by vectors of entries, by words, or by time.
    pub async fn search(&self, scope: &CallerScope, ask: SearchAsk) -> Result<Answer<Vec<FoundRow>>, AnswerError> {
        self.as_query(async {
            let rows = self.rows_asked(scope, ask, None)?;
            let (mut reader, info) = self.find(&rows).await?;
            let mut found = on_query_thread(move || reader.read(PartSize::ALL)).await?;
            rows.asked.let_out(&mut found, rows.with_entry_vectors)?;
            Ok(Answer { found, info })
        })
        .await
    }

    /// One page of the same rows. All pages are of one view, as long as this server remembers it; else those by time still go on behind the last row.
    pub async fn search_page(&self, scope: &CallerScope, ask: SearchAsk, page: PageAsk) -> Result<Answer<Page>, AnswerError> {
        self.as_query(async {
            let mut rows = self.rows_asked(scope, ask, page.after)?;
            let (given, rows_max) = (page.after.map_or(0, |page| page.given.rows), rows.limit);
            if page.is_limit_per_page {
                // Orders by time go on behind the last row; others rank all earlier pages again. One row more tells whether a page follows.
                let depth_max = if matches!(rows.order, Order::Newest | Order::Oldest) { usize::MAX } else { LIMIT_MAX as usize };
                rows.limit = (given + rows_max + 1).min(depth_max);
            }
            let (mut reader, info) = self.find(&rows).await?;
            let (mut found, reader) = on_query_thread(move || Ok((reader.read(page.size)?, reader))).await?;
            let has_more = !reader.is_at_end() || found.len() > rows_max;
            found.truncate(rows_max);
            rows.asked.let_out(&mut found, rows.with_entry_vectors)?;
            let last = found
                .last()
                .filter(|_| has_more)
                .map(|row| Position { timestamp_ns: row.entry.timestamp_ns.unwrap_or_default(), address: row.address });
            let next = last.map(|last| {
                self.pages.keep(&reader.view.manifest, self.clock.now_ns());
                PageToken { view: reader.view.token, now_ns: rows.asked.now_ns, given: Given { rows: given + found.len(), last } }
            });
            Ok(Answer { found: Page { rows: found, next }, info })
        })
        .await
    }

    /// The same rows, read while they are taken.
    ///
    /// # Errors
    /// [`AnswerError`]; what goes wrong later comes through the stream.
    pub async fn search_stream(&self, scope: &CallerScope, ask: SearchAsk, size: PartSize) -> Result<RowStream, AnswerError> {
        let rows = self.rows_asked(scope, ask, None)?;
        let (reader, info) = self.as_query(self.find(&rows)).await?;
        let answers = self.clone();
        let (parts, stream) = mpsc::channel(PARTS_AHEAD);
        tokio::spawn(async move {
            let (mut reader, mut info) = (reader, Some(info));
            loop {
                let read = tokio::select! {
                    read = answers.as_step(&rows.asked.names, on_query_thread(move || Ok((reader.read(size)?, reader)))) => read,
                    () = parts.closed() => return,
                };
                let part = read.and_then(|(mut found, reader)| {
                    rows.asked.let_out(&mut found, rows.with_entry_vectors)?;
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
                        // The caller may have hung up: then nobody is there to be told.
                        let _ = parts.send(Err(error)).await;
                        return;
                    }
                }
            }
        });
        Ok(ReceiverStream::new(stream))
    }

    fn rows_asked(&self, scope: &CallerScope, ask: SearchAsk, page: Option<PageToken>) -> Result<RowsAsked, AnswerError> {
        let SearchAsk { ask, limit, order, collapse_patterns, with_entry_vectors } = ask;
        // Relative times mean on every page what they meant on the first.
        let now_ns = page.map_or_else(|| self.clock.now_ns(), |page| page.now_ns);
        let mut asked = Asked::new(scope, ask, order == Order::Natural, now_ns)?;
        (asked.may_rank, asked.at_view) = (true, page.map(|page| page.view));
        let limit = limit_of(limit)?;
        if asked.meaning.is_some() && order != Order::Natural {
            return Err(AnswerError::NearAndOrder);
        }
        if asked.entry_vectors.is_some() && (order != Order::Natural || collapse_patterns) {
            return Err(AnswerError::EntryVectorsAndOrder);
        }
        if collapse_patterns && asked.meaning.is_none() {
            return Err(AnswerError::CollapseWithoutNear);
        }
        Ok(RowsAsked { asked, limit, order, collapse_patterns, with_entry_vectors, page })
    }

    async fn find(&self, rows: &RowsAsked) -> Result<(RowReader, AnswerInfo), AnswerError> {
        let RowsAsked { asked, limit, order, collapse_patterns, with_entry_vectors, page } = rows;
        let (limit, order, given) = (*limit, *order, page.map(|page| page.given));
        let (mut hits, view, info) = if let Some(meaning) = &asked.meaning {
            let ask = move |views: &[_], filter: &_, near: &_| query::search_near(views, filter, near, limit);
            let (answer, view) = self.ask_near(asked, meaning, *collapse_patterns, ask, |found| found.patterns_waiting).await?;
            let Answer { found: NearRows { rows, .. }, info } = answer;
            (rows, view, info)
        } else if let Some(vectors) = asked.entry_vectors.clone() {
            let pool = self.gpu_pool.clone();
            let ask = move |views: &[_], filter: &_| query::search_entry_vectors(views, filter, &vectors, limit, &pool);
            let (answer, view) = self.ask(asked, ask, |_| false).await?;
            let Answer { found: EntryVectorRows { rows, degraded, used_gpu }, info } = answer;
            (rows, view, AnswerInfo { degraded, ran_on: Some(if used_gpu { "gpu" } else { "cpu" }), ..info })
        } else {
            let ask = move |views: &[_], filter: &_| query::find(views, filter, order, limit, given);
            let (Answer { found, info }, view) = self.ask(asked, ask, Vec::is_empty).await?;
            return Ok((RowReader::new(view, found, *with_entry_vectors), info));
        };
        // These orders have no place to go on from but the number of rows.
        hits.drain(..given.map_or(0, |given| given.rows).min(hits.len()));
        Ok((RowReader::new(view, hits, *with_entry_vectors), info))
    }
}

/// Reads the rows that were found on a view.
struct RowReader {
    view: View,
    hits: std::vec::IntoIter<Hit>,
    /// A row that did not fit into the part before.
    held: Option<FoundRow>,
    with_entry_vectors: bool,
}

impl RowReader {
    fn new(view: View, hits: Vec<Hit>, with_entry_vectors: bool) -> Self {
        query::prefetch(&view.namespaces, &hits);
        Self { view, hits: hits.into_iter(), held: None, with_entry_vectors }
    }

    fn is_at_end(&self) -> bool {
        self.held.is_none() && self.hits.len() == 0
    }

    /// The next rows, as many as fit, and one at least as long as there are any.
    fn read(&mut self, size: PartSize) -> Result<Vec<FoundRow>, QueryError> {
        let (mut rows, mut bytes) = (Vec::new(), 0);
        self.view.begin_part();
        while let Some(row) = self.next()? {
            bytes += (size.bytes_of)(&row);
            if bytes > size.bytes_max && !rows.is_empty() {
                self.held = Some(row);
                break;
            }
            rows.push(row);
        }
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
        Ok(Some(row))
    }
}
