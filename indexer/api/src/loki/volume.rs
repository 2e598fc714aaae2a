//! The endpoints for the size of streams.

use super::call::LokiRequest;
use super::error::LokiError;
use super::shape::{QueryData, SuccessEnvelope, query_response};
use super::{Loki, LokiResult};
use axum::extract::State;
use siltstone_core::SharedSort;
use siltstone_logql::{Direction, Labels, Matcher, MetricResult, Query, Selector, Series, TextTest, parse};
use siltstone_search::logql::{LogQlOptions, LogQlResult};
use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Instant;

/// The default number of series in a response.
const VOLUMES_DEFAULT: usize = 100;
/// The most series over time among which the largest are chosen, unless the server allows more for any query.
const RANKED_SERIES_MAX: usize = 10_000;

/// The parameters that both endpoints share.
struct VolumeRequest {
    selector: Selector,
    /// The labels to group by, or `None` for all labels of a stream.
    by: Option<Vec<String>>,
    /// Whether there is one volume for each label name (`aggregateBy=labels`), rather than for each
    /// combination of values.
    is_per_name: bool,
    limit: usize,
}

impl VolumeRequest {
    fn new(call: &LokiRequest) -> Result<Self, LokiError> {
        let is_per_name = match call.params.get("aggregateBy") {
            None | Some("series") => false,
            Some("labels") => true,
            Some(other) => {
                return Err(LokiError::Parameter {
                    name: "aggregateBy",
                    text: other.chars().take(100).collect(),
                    expected: "series or labels",
                });
            }
        };
        let mut selector = call.selector()?;
        let targets = call.params.get("targetLabels").unwrap_or_default().split(',').map(str::trim);
        let mut by: BTreeSet<String> = targets.filter(|name| !name.is_empty()).map(str::to_owned).collect();
        for name in &by {
            // Streams without the label are excluded.
            if !selector.matchers.iter().any(|matcher| matcher.name == *name) {
                selector.matchers.push(Matcher { name: name.clone(), test: TextTest::IsNot(String::new()) });
            }
        }
        if by.is_empty() && !is_per_name {
            by.extend(selector.matchers.iter().map(|matcher| matcher.name.clone()));
        }
        let by = (!by.is_empty()).then(|| by.into_iter().collect());
        Ok(Self { selector, by, is_per_name, limit: call.params.count("limit", VOLUMES_DEFAULT)? })
    }

    /// Returns the series of the response that a group adds to.
    fn series_of(&self, labels: &Labels) -> Vec<Labels> {
        if self.is_per_name {
            labels.iter().map(|(name, _)| Labels::from_iter([(name, "")])).collect()
        } else {
            vec![labels.clone()]
        }
    }
}

/// `index/volume`
pub(super) async fn total(
    State(loki): State<Loki>,
    call: LokiRequest,
) -> LokiResult<SuccessEnvelope<QueryData>> {
    let (begun, request, engine) = (Instant::now(), VolumeRequest::new(&call)?, call.engine(&loki)?);
    let (start_ns, end_ns) = call.params.range_ns(loki.clock.now_ns())?;
    let scope = call.scope(&loki, &[&request.selector]).await?;
    let mut sums: BTreeMap<Labels, u64> = BTreeMap::new();
    for (labels, bytes) in
        engine.volume(&scope, call.tenants(), &request.selector, request.by.clone(), start_ns, end_ns).await?
    {
        request.series_of(&labels).into_iter().for_each(|labels| *sums.entry(labels).or_default() += bytes);
    }
    let mut volumes: Vec<_> = sums.into_iter().collect();
    volumes.shared_sort_by_key(|(_, bytes)| Reverse(*bytes));
    volumes.truncate(request.limit);
    Ok(query_response(QueryData::of_volumes(volumes, end_ns, begun.elapsed()), &engine))
}

/// `index/volume_range`, executed as metric queries. Points are at the multiples of the step and at the end.
/// Each has the bytes since the last.
pub(super) async fn range(
    State(loki): State<Loki>,
    call: LokiRequest,
) -> LokiResult<SuccessEnvelope<QueryData>> {
    let (begun, request, options) =
        (Instant::now(), VolumeRequest::new(&call)?, call.engine(&loki)?.options());
    let engine = loki
        .logql
        .for_request(LogQlOptions { series_max: options.series_max.max(RANKED_SERIES_MAX), ..options });
    let (start_ns, end_ns) = call.params.range_ns(loki.clock.now_ns())?;
    let step_ns = call.params.step_ns((start_ns, end_ns))?;
    let scope = call.scope(&loki, &[&request.selector]).await?;
    let by = match request.by.clone() {
        Some(by) => by,
        None if start_ns == end_ns => Vec::new(),
        None => engine
            .labels(&scope, call.tenants(), Some(&request.selector), start_ns, end_ns)
            .await?
            .into_iter()
            .collect(),
    };
    let query = |range_ns: i64| -> Result<Query, LokiError> {
        Ok(parse(&format!(
            "sum by ({}) (bytes_over_time({}[{range_ns}ns]))",
            by.join(", "),
            request.selector
        ))?)
    };

    let mut sums: BTreeMap<Labels, BTreeMap<i64, f64>> = BTreeMap::new();
    let mut add = |labels: &Labels, samples: &[(i64, f64)]| {
        for labels in request.series_of(labels) {
            let sums = sums.entry(labels).or_default();
            samples.iter().for_each(|(time_ns, bytes)| *sums.entry(*time_ns).or_default() += bytes);
        }
    };
    let rest_ns = end_ns.rem_euclid(step_ns);
    let (whole_steps, last_ns) = (query(step_ns)?, end_ns.saturating_sub(rest_ns));
    let result = engine
        .query_range(
            &scope,
            call.tenants(),
            &whole_steps,
            start_ns.min(last_ns),
            last_ns,
            step_ns,
            1,
            Direction::Forward,
        )
        .await?;
    if let LogQlResult::Metric(MetricResult::Matrix(series)) = result {
        series.iter().for_each(|series| add(&series.labels, &series.samples));
    }
    if rest_ns > 0
        && let LogQlResult::Metric(MetricResult::Vector(samples)) =
            engine.query_at(&scope, call.tenants(), &query(rest_ns)?, end_ns).await?
    {
        samples.iter().for_each(|sample| add(&sample.labels, &[(end_ns, sample.value)]));
    }
    let mut series: Vec<Series> = sums
        .into_iter()
        .map(|(labels, sums)| Series { labels: Arc::new(labels), samples: sums.into_iter().collect() })
        .collect();
    series.sort_by_cached_key(|series| {
        Reverse(series.samples.iter().map(|(_, bytes)| *bytes as u64).sum::<u64>())
    });
    series.truncate(request.limit);
    Ok(query_response(
        QueryData::new(
            LogQlResult::Metric(MetricResult::Matrix(series)),
            call.form(),
            end_ns,
            begun.elapsed(),
        ),
        &engine,
    ))
}
