//! LogQL in a native search request, which supplies the namespaces, the time range, the limit and the page.

use super::context::{LogQlContext, may_mean, position_of};
use super::search_rows::RowSelection;
use super::search_table::read_range;
use super::{LogQlEngine, LogQlError, label_range, log_queries, near_of, shared_index};
use crate::native::{
    LIMIT_MAX, Page, PageParams, PartSize, QueryResponse, RowsRequest, SearchError, Table, limit_of,
};
use crate::plan::logql::labels::{CONTAINER, DEPLOYMENT, NAMESPACE, POD, SERVICE};
use crate::query::{Order, ResumePoint};
use siltstone_core::ReadScope;
use siltstone_logql::{LogQuery, Parser, Query, Stage, parse_at};
use siltstone_query::Expr;
use siltstone_segment::TimeOrder;

/// The result of a LogQL query in the form of a native one.
#[derive(Debug)]
pub enum LogQlSearchResult {
    /// The entries of a log query.
    Rows(Page),
    /// The samples of a metric query.
    Table(Table),
}

impl LogQlEngine {
    /// Runs a search whose query is LogQL. Its selectors can only narrow the requested namespaces.
    pub async fn search(
        &self,
        scope: &ReadScope,
        request: RowsRequest,
        page: Option<PageParams>,
    ) -> Result<QueryResponse<LogQlSearchResult>, LogQlError> {
        let RowsRequest { request, limit, order, with_entry_vectors, .. } = request;
        let page = page.unwrap_or(PageParams { after: None, size: PartSize::ALL, is_limit_per_page: false });
        let bounds = self.engine.request_bounds(scope, request.clone(), page.after)?;
        if with_entry_vectors || request.entry_vectors.is_some() {
            return Err(LogQlError::NativeOnly { what: "entry vectors" });
        }
        if request.max_cost.is_some() {
            return Err(LogQlError::NativeOnly { what: "`max_cost_micros`" });
        }
        let query = parse_at(&request.query, bounds.now_ns())?;
        let (logs, selectors) = (log_queries(&query), query.selectors());
        let index = match shared_index(&selectors)? {
            Some(named) if !request.index.is_empty() && named != request.index => {
                return Err(LogQlError::MixedIndexes);
            }
            named => named.unwrap_or(&request.index),
        };

        let context = self.engine.usage().query();
        let view = context.run(self.engine.open_bounded(scope, &bounds, index)).await??;
        context.describe(&request.query);
        let near = logs.iter().copied().flat_map(near_of).collect();
        let session = self.prepare(view.clone(), context, Expr::All, near).await?.seeing(&query);
        let (range, mut hints) = (bounds.range(), Vec::from_iter(namespace_hint(&logs, &request.namespaces)));
        let (found, is_empty, is_truncated) = match query.clone() {
            Query::Log(log) => {
                let (limit, resume) = (limit_of(limit)?, page.after.map(|token| token.given));
                let given = resume.map_or(0, |resume| resume.rows);
                let limit = if page.is_limit_per_page { limit } else { limit.saturating_sub(given) };
                let selection = RowSelection {
                    range,
                    order: if order == Order::Oldest { TimeOrder::Oldest } else { TimeOrder::Newest },
                    after: resume.map(|resume| resume.last),
                    limit,
                    size: page.size,
                    highlight: request.highlight,
                };
                let labels = label_range(&log, range);
                let (rows, has_more) =
                    session.work(labels, move |session| session.rows(&log, &selection)).await?;
                let is_full = rows.len() == limit;
                let next =
                    rows.last().filter(|_| has_more && (page.is_limit_per_page || !is_full)).map(|row| {
                        let resume = ResumePoint { rows: given + rows.len(), last: position_of(row) };
                        self.engine.page_token(&bounds, &view, resume)
                    });
                let is_empty = rows.is_empty();
                let is_truncated = has_more && (page.is_limit_per_page || is_full);
                (LogQlSearchResult::Rows(Page { rows, next }), is_empty, is_truncated)
            }
            Query::Metric(_) if page.after.is_some() => return Err(SearchError::Page.into()),
            Query::Metric(metric) => {
                let (limit, now_ns) =
                    (limit_of(if limit == 0 { LIMIT_MAX } else { limit })?, bounds.now_ns());
                let labels = read_range(&metric, range);
                let work = move |session: &mut LogQlContext| session.table(&metric, range, now_ns, limit);
                let samples = session.work(labels, work).await?;
                hints.extend(samples.hint);
                let is_empty = samples.table.rows.is_empty();
                (LogQlSearchResult::Table(samples.table), is_empty, samples.is_truncated)
            }
        };
        if is_empty && hints.is_empty() {
            hints.extend(metadata_hint(&logs).into_iter().chain(json_hint(&logs)));
        }
        let mut info = bounds.info(&view, hints);
        info.is_truncated = is_truncated;
        Ok(QueryResponse { found, info })
    }
}

/// Depends only on the request, so it reveals nothing about other namespaces (NS-2).
fn namespace_hint(logs: &[&LogQuery], requested: &[String]) -> Option<String> {
    let log = logs.iter().find(|log| !requested.iter().any(|name| may_mean(&log.selector, name)))?;
    Some(format!(
        "{} matches none of the selected namespaces; select its namespace, or * for all",
        log.selector
    ))
}

fn metadata_hint(logs: &[&LogQuery]) -> Option<String> {
    let mut names = logs.iter().flat_map(|log| &log.selector.matchers).map(|matcher| matcher.name.as_str());
    let name = names.find(|name| ![NAMESPACE, DEPLOYMENT, POD, CONTAINER, SERVICE].contains(name))?;
    Some(format!("a selector matches only stream labels; if {name} is an attribute, write | {name}=\"…\""))
}

fn json_hint(logs: &[&LogQuery]) -> Option<String> {
    let mut stages = logs.iter().flat_map(|log| &log.pipeline.stages);
    stages.any(|stage| matches!(stage, Stage::Parse(Parser::Json(_)))).then(|| {
        "if the lines were parsed on ingest, remove | json: their keys are labels already, and the level is \
         detected_level"
            .to_owned()
    })
}
