//! Compiles LogQL to plans, which run on the same executor as native queries.
//!
//! A query opens the namespaces that its selectors match, the caller may read and the tenants allow. `narrow` derives its filter. `groups` and
//! `series` turn range aggregations into aggregation plans, and `lines` pages through the rows of a log query. The evaluator of `siltstone_logql`
//! combines series and formats lines.
//!
//! Not handled here: the language, HTTP, and the stages that run on leaves (`plan::logql`).

mod context;
mod delete;
mod error;
mod explain;
mod groups;
mod lines;
mod metric;
mod narrow;
mod series;
mod shard_filters;
mod shards;
mod streams;
mod windows;

pub use error::LogQlError;
pub use explain::LogQlPlan;

use crate::native::{SearchEngine, SearchError};
use crate::plan::logql::labels::{NAMESPACE, StreamInterner};
use crate::query;
use context::{LogQlContext, may_mean, range_of};
use shard_filters::with_shard_lookback;
use siltstone_core::CallerScope;
use siltstone_logql::{Direction, Labels, LogLine, LogQuery, Metric, Query, Selector, Stage, Steps};
use siltstone_query::TimeRange;
use siltstone_runtime::usage::{self, WorkContext};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

/// The number of patterns whose lines `near="…"` selects.
const NEAR_PATTERNS: usize = 20;

/// Executes LogQL queries. Cheap to clone.
///
/// Each method takes the caller's scope and optional `tenants`, which can only narrow it. Times are nanoseconds since the Unix epoch; `start_ns`
/// is inclusive and `end_ns` is exclusive.
#[derive(Clone)]
pub struct LogQlEngine {
    answers: SearchEngine,
    is_plain: bool,
}

/// The result of a LogQL query.
#[derive(Clone, PartialEq, Debug)]
pub enum LogQlResult {
    /// Log lines, in the requested direction.
    Lines(Vec<LogLine>),
    /// The result of a metric query.
    Metric(siltstone_logql::MetricResult),
    /// The result of a metric query in which a quantile comes from a sketch, because its values did not fit into memory.
    ApproximateMetric(siltstone_logql::MetricResult),
}

/// Converts a row to a LogQL entry.
#[must_use]
pub fn entry_of(row: query::FoundRow) -> siltstone_logql::Entry {
    StreamInterner::default().entry_of(row.entry)
}

/// Statistics of the data that a selector matches.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub struct LogStats {
    /// Streams.
    pub streams: u64,
    /// The approximate number of chunks that the entries fill.
    pub chunks: u64,
    /// The approximate bytes of their lines.
    pub bytes: u64,
    /// The exact number of entries.
    pub entries: u64,
}

/// The counts of a log pattern over time.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct LogPattern {
    /// The pattern in line filter syntax, such as `GET <_> took <_>`.
    pub pattern: String,
    /// `detected_level` of the lines.
    pub level: String,
    /// The start of each step in nanoseconds, and its line count. Empty steps are omitted.
    pub samples: Vec<(i64, u64)>,
}

/// A field detected in log lines.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct DetectedField {
    /// The name, as a label.
    pub name: String,
    /// `int`, `float`, `boolean`, `duration`, `bytes` or `string`.
    pub kind: &'static str,
    /// The number of distinct values in the sampled lines.
    pub cardinality: u64,
    /// The parser that extracts it, `json` or `logfmt`, or `None` for structured metadata.
    pub parser: Option<&'static str>,
    /// The values.
    pub values: Vec<String>,
}

impl LogQlEngine {
    /// Creates a LogQL engine on top of the search service.
    #[must_use]
    pub const fn new(answers: SearchEngine) -> Self {
        Self { answers, is_plain: false }
    }

    /// Creates a slow reference implementation that scans every row, for comparison in tests.
    #[must_use]
    pub const fn plain(answers: SearchEngine) -> Self {
        Self { answers, is_plain: true }
    }

    /// Runs a range query. `limit` applies to log queries.
    #[allow(clippy::too_many_arguments, reason = "they mirror Loki's API")]
    pub async fn query_range(
        &self,
        scope: &CallerScope,
        tenants: Option<Vec<String>>,
        query: &Query,
        start_ns: i64,
        end_ns: i64,
        step_ns: i64,
        limit: usize,
        direction: Direction,
    ) -> Result<LogQlResult, LogQlError> {
        match query {
            Query::Metric(metric) => self.metric(scope, tenants, metric, Steps::aligned(start_ns, end_ns, step_ns)?).await,
            // A client that pages through a range may end up with an empty one.
            Query::Log(_) if start_ns == end_ns => Ok(LogQlResult::Lines(Vec::new())),
            Query::Log(log) => {
                let (range, log) = (range_of(start_ns, end_ns)?, log.clone());
                let asked = self.open(scope, tenants, &query.selectors(), near_of(&log)).await?;
                asked.1.describe(&log.to_string());
                // Without tests of labels, only the segments that have the first rows need to be opened.
                let tests_labels = log.selector.matchers.iter().any(|matcher| matcher.name != NAMESPACE)
                    || log.pipeline.stages.iter().any(|stage| matches!(stage, Stage::Labels(_)));
                asked
                    .work(if tests_labels { range } else { TimeRange { end_ns: range.start_ns, ..range } }, move |asked| {
                        Ok(LogQlResult::Lines(asked.lines(&log, range, limit, direction)?))
                    })
                    .await
            }
        }
    }

    /// Runs an instant query.
    ///
    /// # Errors
    /// [`LogQlError`], including for a log query.
    pub async fn query_at(&self, scope: &CallerScope, tenants: Option<Vec<String>>, query: &Query, time_ns: i64) -> Result<LogQlResult, LogQlError> {
        match query {
            Query::Metric(metric) => self.metric(scope, tenants, metric, Steps::instant(time_ns)).await,
            Query::Log(_) => Err(LogQlError::LinesAtOneTime),
        }
    }

    async fn metric(&self, scope: &CallerScope, tenants: Option<Vec<String>>, metric: &Metric, steps: Steps) -> Result<LogQlResult, LogQlError> {
        let near = metric.ranges().into_iter().flat_map(|range| near_of(&range.log)).collect();
        let selectors: Vec<&Selector> = metric.ranges().into_iter().map(|range| &range.log.selector).collect();
        let asked = self.open(scope, tenants, &selectors, near).await?;
        let spans = metric.ranges().into_iter().map(|range| windows::span_of(range, &steps));
        let range = spans.reduce(|all, one| TimeRange { start_ns: all.start_ns.min(one.start_ns), end_ns: all.end_ns.max(one.end_ns) });
        asked.1.describe(&metric.to_string());
        let metric = metric.clone();
        let evaluate = move |asked: &LogQlContext| {
            let result = asked.metric(&metric, steps)?;
            Ok(if asked.is_approximate.get() { LogQlResult::ApproximateMetric(result) } else { LogQlResult::Metric(result) })
        };
        asked.work(range.unwrap_or(TimeRange::ALL), evaluate).await
    }

    /// Explains how a query would be executed.
    pub async fn explain(&self, scope: &CallerScope, tenants: Option<Vec<String>>, query: &Query) -> Result<Vec<LogQlPlan>, LogQlError> {
        let near = match query {
            Query::Log(log) => near_of(log),
            Query::Metric(metric) => metric.ranges().into_iter().flat_map(|range| near_of(&range.log)).collect(),
        };
        let (asked, query) = (self.open(scope, tenants, &query.selectors(), near).await?, query.clone());
        asked.work(TimeRange::ALL, move |asked| asked.explain(&query)).await
    }

    /// Returns the label names.
    pub async fn labels(
        &self,
        scope: &CallerScope,
        tenants: Option<Vec<String>>,
        selector: Option<&Selector>,
        start_ns: i64,
        end_ns: i64,
    ) -> Result<BTreeSet<String>, LogQlError> {
        let selectors = [selector.cloned().unwrap_or_default()];
        let series = self.series(scope, tenants, &selectors, start_ns, end_ns).await?;
        Ok(series.iter().flat_map(|labels| labels.iter().map(|(name, _)| name.to_owned())).collect())
    }

    /// Returns the values of a label.
    pub async fn label_values(
        &self,
        scope: &CallerScope,
        tenants: Option<Vec<String>>,
        name: &str,
        selector: Option<&Selector>,
        start_ns: i64,
        end_ns: i64,
    ) -> Result<BTreeSet<String>, LogQlError> {
        let (range, selector, name) = (range_of(start_ns, end_ns)?, selector.cloned().unwrap_or_default(), name.to_owned());
        let asked = self.open(scope, tenants, &[&selector], Vec::new()).await?;
        let range = with_shard_lookback(&selector, range);
        asked.work(range, move |asked| asked.label_values(&name, &selector, range)).await
    }

    /// Returns the labels of all streams that match any of the selectors.
    pub async fn series(
        &self,
        scope: &CallerScope,
        tenants: Option<Vec<String>>,
        selectors: &[Selector],
        start_ns: i64,
        end_ns: i64,
    ) -> Result<Vec<Labels>, LogQlError> {
        let (range, selectors) = (range_of(start_ns, end_ns)?, selectors.to_vec());
        let asked = self.open(scope, tenants, &selectors.iter().collect::<Vec<_>>(), Vec::new()).await?;
        let longest = selectors.iter().map(|selector| with_shard_lookback(selector, range)).min_by_key(|range| range.start_ns);
        asked.work(longest.unwrap_or(range), move |asked| asked.series(&selectors, range)).await
    }

    /// Returns statistics of the data that a selector matches.
    pub async fn stats(
        &self,
        scope: &CallerScope,
        tenants: Option<Vec<String>>,
        selector: &Selector,
        start_ns: i64,
        end_ns: i64,
    ) -> Result<LogStats, LogQlError> {
        let (range, selector) = (range_of(start_ns, end_ns)?, selector.clone());
        let asked = self.open(scope, tenants, &[&selector], Vec::new()).await?;
        asked.work(range, move |asked| asked.stats(&selector, range)).await
    }

    /// Returns bytes grouped by the selector's labels, largest first.
    pub async fn volume(
        &self,
        scope: &CallerScope,
        tenants: Option<Vec<String>>,
        selector: &Selector,
        start_ns: i64,
        end_ns: i64,
        limit: usize,
    ) -> Result<Vec<(Labels, u64)>, LogQlError> {
        let (range, selector) = (range_of(start_ns, end_ns)?, selector.clone());
        let asked = self.open(scope, tenants, &[&selector], Vec::new()).await?;
        asked.work(range, move |asked| asked.volume(&selector, range, limit)).await
    }

    /// Returns the most frequent patterns with their counts over time.
    pub async fn patterns(
        &self,
        scope: &CallerScope,
        tenants: Option<Vec<String>>,
        selector: &Selector,
        start_ns: i64,
        end_ns: i64,
        step_ns: i64,
    ) -> Result<Vec<LogPattern>, LogQlError> {
        let (range, selector) = (range_of(start_ns, end_ns)?, selector.clone());
        let asked = self.open(scope, tenants, &[&selector], Vec::new()).await?;
        asked.work(range, move |asked| asked.patterns(&selector, range, step_ns)).await
    }

    /// Detects fields in the newest `lines_max` lines of a query.
    pub async fn fields(
        &self,
        scope: &CallerScope,
        tenants: Option<Vec<String>>,
        query: &LogQuery,
        start_ns: i64,
        end_ns: i64,
        lines_max: usize,
    ) -> Result<Vec<DetectedField>, LogQlError> {
        let (range, query) = (range_of(start_ns, end_ns)?, query.clone());
        let asked = self.open(scope, tenants, &[&query.selector], near_of(&query)).await?;
        asked.work(range, move |asked| asked.fields(&query, range, lines_max)).await
    }

    /// Opens the namespaces that the selectors can match, and resolves the patterns of each `near` stage.
    async fn open(
        &self,
        scope: &CallerScope,
        tenants: Option<Vec<String>>,
        selectors: &[&Selector],
        near: Vec<String>,
    ) -> Result<OpenedLogQlQuery, LogQlError> {
        if let Some(tenants) = tenants.as_ref().filter(|tenants| !tenants.is_empty()) {
            scope.check_read(tenants.iter().map(String::as_str)).map_err(SearchError::from)?;
        }
        let is_meant = |name: &String| {
            tenants.as_ref().is_none_or(|tenants| tenants.contains(name)) && selectors.iter().any(|selector| may_mean(selector, name))
        };
        let names = self.answers.readable_namespaces(scope).into_iter().filter(is_meant).collect();
        let context = self.answers.usage().query();
        let view = Arc::new(context.run(self.answers.open(scope, names)).await??);
        let mut patterns = BTreeMap::new();
        for text in near {
            let hashes = context.run(self.answers.nearest_patterns(&view, &text, NEAR_PATTERNS)).await??;
            patterns.insert(text, hashes);
        }
        // Attribute names are loaded later, on the query thread.
        Ok(OpenedLogQlQuery(LogQlContext { view, near: patterns, is_plain: self.is_plain, attributes: None, is_approximate: false.into() }, context))
    }
}

/// An opened query, ready to run on a query thread, where fetchers may block.
struct OpenedLogQlQuery(LogQlContext, WorkContext);

impl OpenedLogQlQuery {
    /// `range` contains all rows whose labels the work looks up by name.
    async fn work<T, F>(self, range: TimeRange, work: F) -> Result<T, LogQlError>
    where
        T: Send + 'static,
        F: FnOnce(&LogQlContext) -> Result<T, LogQlError> + Send + 'static,
    {
        let Self(mut asked, context) = self;
        let work = move || {
            asked.attributes = query::attribute_names(asked.view.namespaces(), range)?;
            work(&asked)
        };
        let worked = context.run(async { usage::spawn_blocking(work).await }).await?;
        context.end_turn();
        worked.map_err(|_| SearchError::Thread { what: "run the LogQL query" })?
    }
}

/// Returns the texts of a query's `near` stages.
fn near_of(query: &LogQuery) -> Vec<String> {
    let near = |stage: &Stage| if let Stage::Near(text) = stage { Some(text.clone()) } else { None };
    query.pipeline.stages.iter().filter_map(near).collect()
}
