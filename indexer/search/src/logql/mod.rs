//! LogQL on views: what Grafana asks, answered from indexes where they know it, and line by line where they do not.
//!
//! The way of a query: the namespaces that its selectors mean, the caller may read and the tenants keep to are opened together; `narrow` makes an
//! expression of what the query needs; `groups` counts without a look at rows; `columns` filters and unwraps fields in the slots of patterns; `asked`
//! reads the rows that are left, a few at a time, and the evaluator of `siltstone_logql` does the rest. Which labels an entry has stands in `labels`.
//! What is deliberately not here: the language, HTTP, and how rows are found.

mod asked;
mod columns;
mod error;
mod explain;
mod groups;
mod labels;
mod lines;
mod metric;
mod narrow;
mod shards;
mod streams;

pub use error::LogQlError;
pub use explain::LogQlPlan;
pub use labels::entry_of;

use crate::answer::{AnswerError, Answers};
use crate::query;
use asked::{Asked, may_mean, range_of};
use siltstone_core::CallerScope;
use siltstone_logql::{Direction, Labels, LogLine, LogQuery, Metric, Query, Selector, Stage, Steps};
use siltstone_runtime::usage::{self, WorkContext};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

/// Patterns whose lines `near="…"` keeps.
const NEAR_PATTERNS: usize = 20;

/// Answers queries of LogQL. Cheap to clone.
///
/// Each method takes what a caller may read, and `tenants` that a request keeps to: they narrow, and never widen. Times are nanoseconds since the
/// Unix epoch, from `start_ns` on and before `end_ns`.
#[derive(Clone)]
pub struct LogQlAnswers {
    answers: Answers,
    is_plain: bool,
}

/// What a query gives.
#[derive(Clone, PartialEq, Debug)]
pub enum LogQlAnswer {
    /// Lines, in the direction that was asked for.
    Lines(Vec<LogLine>),
    /// Numbers.
    Metric(siltstone_logql::Answer),
}

/// How much a selector selects.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub struct LogStats {
    /// Streams.
    pub streams: u64,
    /// Chunks that their entries fill, about.
    pub chunks: u64,
    /// Bytes of their lines, about.
    pub bytes: u64,
    /// Entries: exactly so many.
    pub entries: u64,
}

/// A pattern of lines over time.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct LogPattern {
    /// As a filter of lines has it: `GET <_> took <_>`.
    pub pattern: String,
    /// `detected_level` of the lines.
    pub level: String,
    /// Where a step begins, in nanoseconds, and how many lines it has. Steps without any are left out.
    pub samples: Vec<(i64, u64)>,
}

/// A field that lines have.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct DetectedField {
    /// As a label.
    pub name: String,
    /// `int`, `float`, `boolean`, `duration`, `bytes` or `string`.
    pub kind: &'static str,
    /// How many values it has in the lines that were looked at.
    pub cardinality: u64,
    /// What finds it: `json` or `logfmt`; `None` for structured metadata.
    pub parser: Option<&'static str>,
    /// The values.
    pub values: Vec<String>,
}

impl LogQlAnswers {
    /// Answers of whoever answers searches.
    #[must_use]
    pub const fn new(answers: Answers) -> Self {
        Self { answers, is_plain: false }
    }

    /// The same answers by looking at every row: slow, and what the others are compared with.
    #[must_use]
    pub const fn plain(answers: Answers) -> Self {
        Self { answers, is_plain: true }
    }

    /// Lines or numbers of a range of time. `limit` is for lines.
    #[allow(clippy::too_many_arguments, reason = "they are what Loki's API has")]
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
    ) -> Result<LogQlAnswer, LogQlError> {
        match query {
            Query::Metric(metric) => self.metric(scope, tenants, metric, Steps::aligned(start_ns, end_ns, step_ns)?).await,
            // Whoever pages through a range may have nothing left of it.
            Query::Log(_) if start_ns == end_ns => Ok(LogQlAnswer::Lines(Vec::new())),
            Query::Log(log) => {
                let (range, log) = (range_of(start_ns, end_ns)?, log.clone());
                let asked = self.open(scope, tenants, &query.selectors(), near_of(&log)).await?;
                asked.work(move |asked| Ok(LogQlAnswer::Lines(asked.lines(&log, range, limit, direction)?))).await
            }
        }
    }

    /// Numbers at one time.
    ///
    /// # Errors
    /// [`LogQlError`]; for a query for lines too.
    pub async fn query_at(&self, scope: &CallerScope, tenants: Option<Vec<String>>, query: &Query, time_ns: i64) -> Result<LogQlAnswer, LogQlError> {
        match query {
            Query::Metric(metric) => self.metric(scope, tenants, metric, Steps::instant(time_ns)).await,
            Query::Log(_) => Err(LogQlError::LinesAtOneTime),
        }
    }

    async fn metric(&self, scope: &CallerScope, tenants: Option<Vec<String>>, metric: &Metric, steps: Steps) -> Result<LogQlAnswer, LogQlError> {
        let near = metric.ranges().into_iter().flat_map(|range| near_of(&range.log)).collect();
        let selectors: Vec<&Selector> = metric.ranges().into_iter().map(|range| &range.log.selector).collect();
        let asked = self.open(scope, tenants, &selectors, near).await?;
        let metric = metric.clone();
        asked.work(move |asked| Ok(LogQlAnswer::Metric(asked.metric(&metric, steps)?))).await
    }

    /// How a query would be answered.
    pub async fn explain(&self, scope: &CallerScope, tenants: Option<Vec<String>>, query: &Query) -> Result<Vec<LogQlPlan>, LogQlError> {
        let near = match query {
            Query::Log(log) => near_of(log),
            Query::Metric(metric) => metric.ranges().into_iter().flat_map(|range| near_of(&range.log)).collect(),
        };
        let (asked, query) = (self.open(scope, tenants, &query.selectors(), near).await?, query.clone());
        asked.work(move |asked| asked.explain(&query)).await
    }

    /// The names of labels.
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

    /// The values of a label.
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
        asked.work(move |asked| asked.label_values(&name, &selector, range)).await
    }

    /// The labels of all streams that one of the selectors selects.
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
        asked.work(move |asked| asked.series(&selectors, range)).await
    }

    /// How much a selector selects.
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
        asked.work(move |asked| asked.stats(&selector, range)).await
    }

    /// Bytes by the labels that the selector names, the most first.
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
        asked.work(move |asked| asked.volume(&selector, range, limit)).await
    }

    /// The most frequent patterns of lines, over time.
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
        asked.work(move |asked| asked.patterns(&selector, range, step_ns)).await
    }

    /// The fields of the newest lines of a query, of which `lines_max` are looked at.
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
        asked.work(move |asked| asked.fields(&query, range, lines_max)).await
    }

    /// Opens the namespaces that selectors may mean, and finds the patterns that are near.
    async fn open(
        &self,
        scope: &CallerScope,
        tenants: Option<Vec<String>>,
        selectors: &[&Selector],
        near: Vec<String>,
    ) -> Result<Opened, LogQlError> {
        if let Some(tenants) = tenants.as_ref().filter(|tenants| !tenants.is_empty()) {
            scope.check_read(tenants.iter().map(String::as_str)).map_err(AnswerError::from)?;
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
        // What attributes there are is found out on the query thread.
        Ok(Opened(Asked { view, near: patterns, is_plain: self.is_plain, attributes: None }, context))
    }
}

/// What is asked next on a query thread, where fetchers may block.
struct Opened(Asked, WorkContext);

impl Opened {
    async fn work<T, F>(self, work: F) -> Result<T, LogQlError>
    where
        T: Send + 'static,
        F: FnOnce(&Asked) -> Result<T, LogQlError> + Send + 'static,
    {
        let Self(mut asked, context) = self;
        let work = move || {
            asked.attributes = query::attribute_names(asked.view.namespaces())?;
            work(&asked)
        };
        let worked = context.run(async { usage::spawn_blocking(work).await }).await?;
        context.end_turn();
        worked.map_err(|_| AnswerError::Thread { what: "answer a query of LogQL" })?
    }
}

/// What the lines of a query are to mean.
fn near_of(query: &LogQuery) -> Vec<String> {
    let near = |stage: &Stage| if let Stage::Near(text) = stage { Some(text.clone()) } else { None };
    query.pipeline.stages.iter().filter_map(near).collect()
}
