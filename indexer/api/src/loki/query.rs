//! Range and instant queries.

use super::call::LokiRequest;
use super::error::LokiError;
use super::shape::{QueryData, SuccessEnvelope, query_response, success};
use super::{Loki, LokiResult};
use axum::extract::State;
use siltstone_logql::Query;
use siltstone_search::logql::LogQlPlan;
use std::time::Instant;

/// `query_range`
pub(super) async fn range(State(loki): State<Loki>, call: LokiRequest) -> LokiResult<SuccessEnvelope<QueryData>> {
    let begun = Instant::now();
    let (query, params) = (call.query()?, &call.params);
    // This parameter would skip lines, so it cannot be ignored.
    params.refuse("interval")?;
    let (start_ns, end_ns) = params.range_ns(loki.clock.now_ns())?;
    let (step_ns, direction) = (params.step_ns((start_ns, end_ns))?, params.direction()?);
    // The limit does not apply to metric queries, but clients send one with every query.
    let limit = if matches!(query, Query::Log(_)) { params.lines()? } else { params.count("limit", 1)? };
    let scope = call.scope(&loki, &query.selectors()).await?;
    let answer = loki.logql.query_range(&scope, call.tenants(), &query, start_ns, end_ns, step_ns, limit, direction).await?;
    Ok(query_response(answer, call.form(), end_ns, begun.elapsed()))
}

/// `query`
pub(super) async fn at(State(loki): State<Loki>, call: LokiRequest) -> LokiResult<SuccessEnvelope<QueryData>> {
    let begun = Instant::now();
    let query = call.query()?;
    if matches!(query, Query::Log(_)) {
        return Err(LokiError::LinesAtOnce);
    }
    // Any time is accepted, because Grafana's health check queries a year far in the future.
    let time_ns = call.params.time_ns("time")?.unwrap_or_else(|| loki.clock.now_ns());
    let scope = call.scope(&loki, &query.selectors()).await?;
    let answer = loki.logql.query_at(&scope, call.tenants(), &query, time_ns).await?;
    Ok(query_response(answer, call.form(), time_ns, begun.elapsed()))
}

/// `explain`, which Loki does not have.
pub(super) async fn explain(State(loki): State<Loki>, call: LokiRequest) -> LokiResult<SuccessEnvelope<Vec<LogQlPlan>>> {
    let query = call.query()?;
    let scope = call.scope(&loki, &query.selectors()).await?;
    Ok(success(loki.logql.explain(&scope, call.tenants(), &query).await?))
}
