//! Compiles LogQL to plans, which run on the same executor as native queries.
//!
//! A query opens the namespaces that its selectors match and the caller may read. `narrow` derives its
//! filter. `groups` and `series` turn range aggregations into aggregation plans, and `lines` pages through
//! the rows of a log query. The evaluator of `siltstone_logql` combines series and formats lines.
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
mod options;
mod search;
mod search_rows;
mod search_table;
mod series;
mod shard_filters;
mod shards;
mod streams;
mod tenants;
mod volume;
mod windows;

pub use crate::plan::logql::otlp::OtlpAliases;
pub use error::LogQlError;
pub use explain::LogQlPlan;
pub use options::{LogQlOptions, LogQlReport};
pub use search::LogQlSearchResult;
pub use tenants::is_of_tenants;

use crate::native::{AuthorizedView, SearchEngine, SearchError};
use crate::plan::logql::labels::{NAMESPACE, StreamInterner};
use crate::plan::logql::otlp::is_resource_label;
use crate::query;
use context::{LogQlContext, may_mean, range_of};
use parking_lot::Mutex;
use shard_filters::with_shard_lookback;
use siltstone_core::ReadScope;
use siltstone_logql::{Direction, Labels, LogLine, LogQuery, Metric, Query, Selector, Stage, Steps};
use siltstone_query::{Expr, TimeRange};
use siltstone_runtime::usage::{self, Resource, WorkContext};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

/// The number of patterns whose lines `near="…"` selects.
const NEAR_PATTERNS: usize = 20;

/// Executes LogQL queries. Cheap to clone.
///
/// Each method takes the caller's scope and optional `tenants`, which can only narrow it. Times are
/// nanoseconds since the Unix epoch; `start_ns` is inclusive and `end_ns` is exclusive.
#[derive(Clone)]
pub struct LogQlEngine {
    engine: SearchEngine,
    is_plain: bool,
    options: LogQlOptions,
    report: Arc<Mutex<LogQlReport>>,
}

/// The result of a LogQL query.
#[derive(Clone, PartialEq, Debug)]
pub enum LogQlResult {
    /// Log lines, in the requested direction.
    Lines(Vec<LogLine>),
    /// The result of a metric query.
    Metric(siltstone_logql::MetricResult),
}

/// Converts a row to a LogQL entry.
#[must_use]
pub fn entry_of(row: query::FoundRow, aliases: OtlpAliases) -> siltstone_logql::Entry {
    StreamInterner::new(aliases).entry_of(row.entry)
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
    /// The parsers that extract it, `json` and `logfmt`. Empty for structured metadata.
    pub parsers: Vec<&'static str>,
    /// The keys that lead to it in JSON lines.
    pub json_path: Vec<String>,
    /// The values.
    pub values: Vec<String>,
}

impl LogQlEngine {
    /// Creates a LogQL engine on top of the search service.
    #[must_use]
    pub fn new(engine: SearchEngine) -> Self {
        Self { options: engine.usage().limits().into(), engine, is_plain: false, report: Arc::default() }
    }

    /// Creates a slow reference implementation that scans every row, for comparison in tests.
    #[must_use]
    pub fn plain(engine: SearchEngine) -> Self {
        Self { is_plain: true, ..Self::new(engine) }
    }

    /// Returns the settings, which default to the server's limits.
    #[must_use]
    pub const fn options(&self) -> LogQlOptions {
        self.options
    }

    /// Returns an engine for one request, with its own settings and an empty report.
    #[must_use]
    pub fn for_request(&self, options: LogQlOptions) -> Self {
        Self { options, report: Arc::default(), ..self.clone() }
    }

    /// Returns the warnings and statistics of the queries so far.
    #[must_use]
    pub fn report(&self) -> LogQlReport {
        self.report.lock().clone()
    }

    /// Runs a range query. `limit` applies to log queries.
    #[allow(clippy::too_many_arguments, reason = "they mirror Loki's API")]
    pub async fn query_range(
        &self,
        scope: &ReadScope,
        tenants: Option<Vec<String>>,
        query: &Query,
        start_ns: i64,
        end_ns: i64,
        step_ns: i64,
        limit: usize,
        direction: Direction,
    ) -> Result<LogQlResult, LogQlError> {
        match query {
            Query::Metric(metric) => {
                self.metric(scope, tenants, metric, Steps::aligned(start_ns, end_ns, step_ns)?).await
            }
            // A client that pages through a range may end up with an empty one.
            Query::Log(_) if start_ns == end_ns => Ok(LogQlResult::Lines(Vec::new())),
            Query::Log(log) => {
                let (range, log) = (range_of(start_ns, end_ns)?, log.clone());
                let session =
                    self.open(scope, tenants, &query.selectors(), near_of(&log)).await?.seeing(&log);
                session.1.describe(&log.to_string());
                self.report.lock().discards = session.0.view.discard_hints(range);
                session
                    .work(label_range(&log, range), move |session| {
                        Ok(LogQlResult::Lines(session.lines(&log, range, limit, direction)?))
                    })
                    .await
            }
        }
    }

    /// Runs an instant query.
    ///
    /// # Errors
    /// [`LogQlError`], including for a log query.
    pub async fn query_at(
        &self,
        scope: &ReadScope,
        tenants: Option<Vec<String>>,
        query: &Query,
        time_ns: i64,
    ) -> Result<LogQlResult, LogQlError> {
        match query {
            Query::Metric(metric) => self.metric(scope, tenants, metric, Steps::instant(time_ns)).await,
            Query::Log(_) => Err(LogQlError::LinesAtOneTime),
        }
    }

    async fn metric(
        &self,
        scope: &ReadScope,
        tenants: Option<Vec<String>>,
        metric: &Metric,
        steps: Steps,
    ) -> Result<LogQlResult, LogQlError> {
        let near = metric.ranges().into_iter().flat_map(|range| near_of(&range.log)).collect();
        let selectors: Vec<&Selector> =
            metric.ranges().into_iter().map(|range| &range.log.selector).collect();
        let session = self.open(scope, tenants, &selectors, near).await?.seeing(metric);
        let spans = metric.ranges().into_iter().map(|range| windows::span_of(range, &steps));
        let range = spans.reduce(|all, one| TimeRange {
            start_ns: all.start_ns.min(one.start_ns),
            end_ns: all.end_ns.max(one.end_ns),
        });
        let range = range.unwrap_or(TimeRange::ALL);
        session.1.describe(&metric.to_string());
        self.report.lock().discards = session.0.view.discard_hints(range);
        let metric = metric.clone();
        let evaluate =
            move |session: &mut LogQlContext| Ok(LogQlResult::Metric(session.metric(&metric, steps)?));
        session.work(range, evaluate).await
    }

    /// Explains how a query would be executed.
    pub async fn explain(
        &self,
        scope: &ReadScope,
        tenants: Option<Vec<String>>,
        query: &Query,
    ) -> Result<Vec<LogQlPlan>, LogQlError> {
        let near = log_queries(query).into_iter().flat_map(near_of).collect();
        let (session, query) =
            (self.open(scope, tenants, &query.selectors(), near).await?.seeing(query), query.clone());
        session.work(TimeRange::ALL, move |session| session.explain(&query)).await
    }

    /// Returns the label names.
    pub async fn labels(
        &self,
        scope: &ReadScope,
        tenants: Option<Vec<String>>,
        selector: Option<&Selector>,
        start_ns: i64,
        end_ns: i64,
    ) -> Result<BTreeSet<String>, LogQlError> {
        let (range, selector) = (range_of(start_ns, end_ns)?, selector.cloned().unwrap_or_default());
        let session = self.open(scope, tenants, &[&selector], Vec::new()).await?;
        let list = {
            let selectors = [selector.clone()];
            move |session: &mut LogQlContext| {
                // Editors offer only the names that are listed, so the aliases are included if there are
                // OpenTelemetry logs.
                session.aliases.resource |=
                    session.attributes.iter().flatten().any(|name| is_resource_label(name));
                session.series(&selectors, range)
            }
        };
        let series = session.work(with_shard_lookback(&selector, range), list).await?;
        Ok(series.iter().flat_map(|labels| labels.iter().map(|(name, _)| name.to_owned())).collect())
    }

    /// Returns the values of a label.
    pub async fn label_values(
        &self,
        scope: &ReadScope,
        tenants: Option<Vec<String>>,
        name: &str,
        selector: Option<&Selector>,
        start_ns: i64,
        end_ns: i64,
    ) -> Result<BTreeSet<String>, LogQlError> {
        let (range, selector, name) =
            (range_of(start_ns, end_ns)?, selector.cloned().unwrap_or_default(), name.to_owned());
        let session =
            self.open(scope, tenants, &[&selector], Vec::new()).await?.seeing(&format!("{selector} {name}"));
        let range = with_shard_lookback(&selector, range);
        session.work(range, move |session| session.label_values(&name, &selector, range)).await
    }

    /// Returns the labels of all streams that match any of the selectors.
    pub async fn series(
        &self,
        scope: &ReadScope,
        tenants: Option<Vec<String>>,
        selectors: &[Selector],
        start_ns: i64,
        end_ns: i64,
    ) -> Result<Vec<Labels>, LogQlError> {
        let (range, selectors) = (range_of(start_ns, end_ns)?, selectors.to_vec());
        let session = self.open(scope, tenants, &selectors.iter().collect::<Vec<_>>(), Vec::new()).await?;
        let longest = selectors
            .iter()
            .map(|selector| with_shard_lookback(selector, range))
            .min_by_key(|range| range.start_ns);
        session.work(longest.unwrap_or(range), move |session| session.series(&selectors, range)).await
    }

    /// Returns statistics of the data that a selector matches.
    pub async fn stats(
        &self,
        scope: &ReadScope,
        tenants: Option<Vec<String>>,
        selector: &Selector,
        start_ns: i64,
        end_ns: i64,
    ) -> Result<LogStats, LogQlError> {
        let (range, selector) = (range_of(start_ns, end_ns)?, selector.clone());
        let session = self.open(scope, tenants, &[&selector], Vec::new()).await?;
        session.work(range, move |session| session.stats(&selector, range)).await
    }

    /// Returns the bytes of the lines that a selector matches, grouped by some labels or else by stream,
    /// largest first.
    pub async fn volume(
        &self,
        scope: &ReadScope,
        tenants: Option<Vec<String>>,
        selector: &Selector,
        by: Option<Vec<String>>,
        start_ns: i64,
        end_ns: i64,
    ) -> Result<Vec<(Labels, u64)>, LogQlError> {
        let (range, selector) = (range_of(start_ns, end_ns)?, selector.clone());
        let session = self.open(scope, tenants, &[&selector], Vec::new()).await?;
        session.work(range, move |session| session.volume(&selector, by.as_deref(), range)).await
    }

    /// Returns the most frequent patterns with their counts over time.
    pub async fn patterns(
        &self,
        scope: &ReadScope,
        tenants: Option<Vec<String>>,
        selector: &Selector,
        start_ns: i64,
        end_ns: i64,
        step_ns: i64,
    ) -> Result<Vec<LogPattern>, LogQlError> {
        let (range, selector) = (range_of(start_ns, end_ns)?, selector.clone());
        let session = self.open(scope, tenants, &[&selector], Vec::new()).await?;
        session.work(range, move |session| session.patterns(&selector, range, step_ns)).await
    }

    /// Detects fields in the newest `lines_max` lines of a query.
    pub async fn fields(
        &self,
        scope: &ReadScope,
        tenants: Option<Vec<String>>,
        query: &LogQuery,
        start_ns: i64,
        end_ns: i64,
        lines_max: usize,
    ) -> Result<Vec<DetectedField>, LogQlError> {
        let (range, query) = (range_of(start_ns, end_ns)?, query.clone());
        let session = self.open(scope, tenants, &[&query.selector], near_of(&query)).await?.seeing(&query);
        session.work(range, move |session| session.fields(&query, range, lines_max)).await
    }

    /// Opens the namespaces that the selectors can match.
    async fn open(
        &self,
        scope: &ReadScope,
        tenants: Option<Vec<String>>,
        selectors: &[&Selector],
        near: Vec<String>,
    ) -> Result<OpenedLogQlQuery, LogQlError> {
        let index = shared_index(selectors)?;
        let mut names = self.engine.readable_namespaces(scope);
        names.retain(|name| selectors.iter().any(|selector| may_mean(selector, name)));
        if let Some(tenants) = &tenants {
            self.check_tenants(scope, tenants).await?;
        }
        let tenants = tenants::tenant_filter(tenants.as_deref());
        let context = self.engine.usage().query();
        let view = Arc::new(context.run(self.engine.open(scope, names, index.unwrap_or_default())).await??);
        let selectors: String = selectors.iter().map(ToString::to_string).collect();
        Ok(self.prepare(view, context, tenants, near).await?.seeing(&selectors))
    }

    /// Resolves the patterns of each `near` stage on an opened view.
    async fn prepare(
        &self,
        view: Arc<AuthorizedView>,
        context: WorkContext,
        tenants: Expr,
        near: Vec<String>,
    ) -> Result<OpenedLogQlQuery, LogQlError> {
        let mut patterns = BTreeMap::new();
        for text in near {
            let hashes = context.run(self.engine.nearest_patterns(&view, &text, NEAR_PATTERNS)).await??;
            patterns.insert(text, hashes);
        }
        // Attribute names are loaded later, on the query thread.
        Ok(OpenedLogQlQuery(
            LogQlContext {
                view,
                tenants,
                near: patterns,
                is_plain: self.is_plain,
                attributes: None,
                is_approximate: false.into(),
                is_truncated: false.into(),
                aliases: OtlpAliases::default(),
                options: self.options,
            },
            context,
            Arc::clone(&self.report),
        ))
    }
}

/// An opened query, ready to run on a query thread, where fetchers may block.
struct OpenedLogQlQuery(LogQlContext, WorkContext, Arc<Mutex<LogQlReport>>);

impl OpenedLogQlQuery {
    /// Enables the aliases that a query, or a part of one, uses.
    fn seeing(mut self, query: &impl ToString) -> Self {
        self.0.aliases = OtlpAliases::used_in(query);
        self
    }

    /// `range` contains all rows whose labels the work looks up by name.
    async fn work<T, F>(self, range: TimeRange, work: F) -> Result<T, LogQlError>
    where
        T: Send + 'static,
        F: FnOnce(&mut LogQlContext) -> Result<T, LogQlError> + Send + 'static,
    {
        let Self(mut session, context, report) = self;
        let work = move || {
            session.attributes = query::attribute_names(session.view.namespaces(), range)?;
            let result = work(&mut session)?;
            let (usage, views) = (WorkContext::current(), session.view.namespaces());
            let lines =
                usage.stages().iter().map(|stage| stage.rows).fold(usage.cost()[Resource::Rows], u64::max);
            let mean_bytes =
                views.iter().map(|view| view.mean_body_bytes()).sum::<f64>() / views.len().max(1) as f64;
            let mut report = report.lock();
            report.is_approximate |= session.is_approximate.get();
            report.unindexed_entries = report.unindexed_entries.max(session.view.unindexed_entries());
            report.is_truncated |= session.is_truncated.get();
            report.lines = report.lines.saturating_add(lines);
            report.bytes = report.bytes.saturating_add((lines as f64 * mean_bytes) as u64);
            Ok(result)
        };
        let worked = context.run(async { usage::spawn_blocking(work).await }).await?;
        context.end_turn();
        worked.map_err(|_| SearchError::Thread { what: "run the LogQL query" })?
    }
}

fn log_queries(query: &Query) -> Vec<&LogQuery> {
    match query {
        Query::Log(log) => vec![log],
        Query::Metric(metric) => metric.ranges().into_iter().map(|range| &range.log).collect(),
    }
}

/// Returns the index that all selectors name.
fn shared_index<'q>(selectors: &[&'q Selector]) -> Result<Option<&'q str>, LogQlError> {
    let index = selectors.first().and_then(|selector| selector.index.as_deref());
    if selectors.iter().any(|selector| selector.index.as_deref() != index) {
        return Err(LogQlError::MixedIndexes);
    }
    Ok(index)
}

/// Returns the range in which a log query looks up labels by name.
fn label_range(log: &LogQuery, range: TimeRange) -> TimeRange {
    // Without tests of labels, only the segments that have the first rows need to be opened.
    let tests_labels = log.selector.matchers.iter().any(|matcher| matcher.name != NAMESPACE)
        || log.pipeline.stages.iter().any(|stage| matches!(stage, Stage::Labels(_)));
    if tests_labels { range } else { TimeRange { end_ns: range.start_ns, ..range } }
}

/// Returns the texts of a query's `near` stages.
fn near_of(query: &LogQuery) -> Vec<String> {
    let near = |stage: &Stage| if let Stage::Near(text) = stage { Some(text.clone()) } else { None };
    query.pipeline.stages.iter().filter_map(near).collect()
}
