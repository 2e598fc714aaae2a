//! The endpoints for labels, label values, series, statistics and volumes.

use super::call::LokiRequest;
use super::error::LokiError;
use super::shape::{LabelMap, QueryData, SuccessEnvelope, success};
use super::{Loki, LokiResult};
use axum::Json;
use axum::extract::{Path, State};
use serde_json::{Value, json};
use siltstone_logql::{Labels, Matcher, Selector, TextTest, parse, parse_selector};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Instant;

/// The default number of streams in a volume response.
const VOLUMES_DEFAULT: usize = 100;

/// `labels`
pub(super) async fn names(State(loki): State<Loki>, call: LokiRequest) -> LokiResult<SuccessEnvelope<BTreeSet<String>>> {
    let (selector, (start_ns, end_ns)) = (call.selector()?, call.params.range_ns(loki.clock.now_ns())?);
    let scope = call.scope(&loki, &[&selector]).await?;
    Ok(success(loki.logql.labels(&scope, call.tenants(), Some(&selector), start_ns, end_ns).await?))
}

/// `label/NAME/values`
pub(super) async fn values(State(loki): State<Loki>, Path(name): Path<String>, call: LokiRequest) -> LokiResult<SuccessEnvelope<BTreeSet<String>>> {
    let (selector, (start_ns, end_ns)) = (call.selector()?, call.params.range_ns(loki.clock.now_ns())?);
    let scope = call.scope(&loki, &[&selector]).await?;
    Ok(success(loki.logql.label_values(&scope, call.tenants(), &name, Some(&selector), start_ns, end_ns).await?))
}

/// `series`
pub(super) async fn series(State(loki): State<Loki>, call: LokiRequest) -> LokiResult<SuccessEnvelope<Vec<LabelMap>>> {
    let mut selectors = call.params.all(&["match[]", "match"]).map(parse_selector).collect::<Result<Vec<Selector>, _>>()?;
    if selectors.is_empty() {
        selectors.push(Selector::default());
    }
    let (start_ns, end_ns) = call.params.range_ns(loki.clock.now_ns())?;
    let scope = call.scope(&loki, &selectors.iter().collect::<Vec<_>>()).await?;
    let series = loki.logql.series(&scope, call.tenants(), &selectors, start_ns, end_ns).await?;
    Ok(success(series.into_iter().map(|labels| LabelMap(Arc::new(labels))).collect()))
}

/// `index/stats`
pub(super) async fn stats(State(loki): State<Loki>, call: LokiRequest) -> LokiResult<Value> {
    let (selector, (start_ns, end_ns)) = (call.selector()?, call.params.range_ns(loki.clock.now_ns())?);
    let scope = call.scope(&loki, &[&selector]).await?;
    let stats = loki.logql.stats(&scope, call.tenants(), &selector, start_ns, end_ns).await?;
    Ok(Json(json!({"streams": stats.streams, "chunks": stats.chunks, "bytes": stats.bytes, "entries": stats.entries})))
}

/// `index/volume`
pub(super) async fn volume(State(loki): State<Loki>, call: LokiRequest) -> LokiResult<SuccessEnvelope<QueryData>> {
    let begun = Instant::now();
    let (selector, targets) = volume_params(&call)?;
    let (start_ns, end_ns) = call.params.range_ns(loki.clock.now_ns())?;
    let limit = call.params.count("limit", VOLUMES_DEFAULT)?;
    let scope = call.scope(&loki, &[&selector]).await?;
    // When regrouping, apply the limit afterwards, so that every sum is complete.
    let parts = if targets.is_empty() { limit } else { usize::MAX };
    let mut volumes = loki.logql.volume(&scope, call.tenants(), &selector, start_ns, end_ns, parts).await?;
    if !targets.is_empty() {
        volumes = joined(volumes, &targets);
        volumes.truncate(limit);
    }
    Ok(success(QueryData::of_volumes(volumes, end_ns, begun.elapsed())))
}

/// `index/volume_range`, executed as a metric query.
pub(super) async fn volume_range(State(loki): State<Loki>, call: LokiRequest) -> LokiResult<SuccessEnvelope<QueryData>> {
    let begun = Instant::now();
    let (selector, targets) = volume_params(&call)?;
    let (start_ns, end_ns) = call.params.range_ns(loki.clock.now_ns())?;
    let (step_ns, limit) = (call.params.step_ns((start_ns, end_ns))?, call.params.count("limit", VOLUMES_DEFAULT)?);
    let query = parse(&volume_query(&selector, &targets, step_ns))?;
    let scope = call.scope(&loki, &[&selector]).await?;
    let direction = call.params.direction()?;
    let answer = loki.logql.query_range(&scope, call.tenants(), &query, start_ns, end_ns, step_ns, limit, direction).await?;
    Ok(success(QueryData::new(answer, call.form(), end_ns, begun.elapsed())))
}

/// Returns the selector and the target labels of a volume request. Without target labels, volumes are grouped by those of the selector.
fn volume_params(call: &LokiRequest) -> Result<(Selector, Vec<String>), LokiError> {
    if call.params.get("aggregateBy").is_some_and(|by| by != "series") {
        return Err(LokiError::Unsupported { name: "aggregateBy" });
    }
    let mut selector = call.selector()?;
    let targets = call.params.get("targetLabels").unwrap_or_default().split(',').map(str::trim);
    let targets: Vec<String> = targets.filter(|name| !name.is_empty()).map(str::to_owned).collect();
    for name in &targets {
        // Streams without the label are excluded.
        if !selector.matchers.iter().any(|matcher| matcher.name == *name) {
            selector.matchers.push(Matcher { name: name.clone(), test: TextTest::IsNot(String::new()) });
        }
    }
    Ok((selector, targets))
}

/// Sums volumes by the given labels, largest first.
fn joined(volumes: Vec<(Labels, u64)>, names: &[String]) -> Vec<(Labels, u64)> {
    let mut sums: BTreeMap<Labels, u64> = BTreeMap::new();
    for (labels, bytes) in volumes {
        *sums.entry(labels.only(names)).or_default() += bytes;
    }
    let mut sums: Vec<_> = sums.into_iter().collect();
    sums.sort_by_key(|(_, bytes)| std::cmp::Reverse(*bytes));
    sums
}

fn volume_query(selector: &Selector, targets: &[String], step_ns: i64) -> String {
    let of_selector: BTreeSet<&str> = selector.matchers.iter().map(|matcher| matcher.name.as_str()).collect();
    let names: Vec<&str> = if targets.is_empty() { of_selector.into_iter().collect() } else { targets.iter().map(String::as_str).collect() };
    format!("sum by ({}) (bytes_over_time({selector}[{step_ns}ns]))", names.join(", "))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_volume_over_time_is_a_query() {
        let selector = parse_selector(r#"{app="shop", pod=~".+"}"#).expect("a selector");
        for targets in [vec![], vec!["pod".to_owned()]] {
            let text = volume_query(&selector, &targets, 15_000_000_000);
            parse(&text).unwrap_or_else(|error| panic!("{text}: {error}"));
        }
        parse(&volume_query(&Selector::default(), &[], 1)).expect("a query");
    }

    #[test]
    fn volumes_are_joined_by_labels() {
        let of = |pod: &str, app: &str, bytes| (Labels::from_iter([("app", app), ("pod", pod)]), bytes);
        let joined = joined(vec![of("a", "web", 1), of("b", "web", 2), of("c", "db", 9)], &["app".to_owned()]);
        assert_eq!(joined, [(Labels::from_iter([("app", "db")]), 9), (Labels::from_iter([("app", "web")]), 3)]);
    }
}
