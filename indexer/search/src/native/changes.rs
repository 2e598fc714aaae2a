//! Change detection: chooses the periods to compare and adds hints about them.

use super::request::limit_of;
use super::{QueryRequest, QueryResponse, SearchEngine, SearchError};
use crate::changes::{ComparisonPeriods, Diagnosis, PARTS};
use crate::query::{self, Changes, Rollouts, RowFilter};
use crate::view::NamespaceView;
use siltstone_core::ReadScope;
use siltstone_query::Expr;
use siltstone_runtime::usage::{self, WorkContext};

/// A request to compare a time window with the baseline before it.
#[derive(Clone, PartialEq, Debug)]
pub struct ChangesParams {
    /// The rows to compare. The time range runs from the start of the baseline to the end of the window.
    pub request: QueryRequest,
    /// The start of the window. Default: one hour before its end.
    pub new_since_ns: Option<i64>,
    /// The maximum number of changes; 0 means 20.
    pub limit: u32,
    /// Return all patterns of the window by count, including unchanged ones.
    pub all_patterns: bool,
}

/// The result of a comparison.
#[derive(Clone, PartialEq, Debug)]
pub struct Comparison {
    /// The periods that were compared.
    pub periods: ComparisonPeriods,
    /// Pattern changes.
    pub changes: Changes,
    /// Deployment rollouts.
    pub rollouts: Rollouts,
    /// Suspects and shifts. Empty with `all_patterns`.
    pub diagnosis: Diagnosis,
    /// Whether there was enough memory to examine slowdowns and missing steps.
    pub is_complete: bool,
}

impl SearchEngine {
    /// Returns the patterns that appeared, disappeared or changed rate, the rollouts in the same period, and
    /// the suspects.
    pub async fn changes(
        &self,
        scope: &ReadScope,
        request: ChangesParams,
    ) -> Result<QueryResponse<Comparison>, SearchError> {
        self.as_query(async {
            let ChangesParams { request, new_since_ns, limit, all_patterns } = request;
            let (baseline_ns, end_ns) = (request.start_ns, request.end_ns);
            let validated = self.validated(scope, request, false)?;
            validated.reject_near("detect changes")?;
            validated.reject_staged("detect changes after dedup or a computed condition")?;
            validated.reject_entry_vectors("detect changes")?;
            if ![baseline_ns, new_since_ns, end_ns]
                .iter()
                .flatten()
                .is_sorted_by(|earlier, later| earlier < later)
            {
                return Err(SearchError::NewSince);
            }
            let (limit, now_ns) = (limit_of(limit)?, validated.parsed.now_ns);
            WorkContext::current().mark_parallel();
            let compare = move |views: &[NamespaceView], filter: &RowFilter| {
                let logs_ns = query::extent(views);
                let mut periods = ComparisonPeriods::choose(
                    baseline_ns,
                    new_since_ns,
                    end_ns,
                    logs_ns.unwrap_or((now_ns, now_ns)),
                    now_ns,
                );
                let hint = match logs_ns {
                    Some((_, last_ns)) if last_ns < periods.start_ns => {
                        Some(format!("the newest entry is older than the time range: {}", time_text(last_ns)))
                    }
                    Some((first_ns, _)) if !periods.has_baseline() && !all_patterns => {
                        periods = periods.with_own_baseline();
                        Some(format!(
                            "the logs only begin at {}, so the first fifth of the time range is used as the \
                             baseline",
                            time_text(first_ns)
                        ))
                    }
                    _ => None,
                };
                let rows =
                    (!all_patterns).then(|| query::rows_by_time(views, &Expr::All, &periods)).transpose()?;
                let (changes, rollouts) = usage::join(
                    || query::changes(views, &filter.expr, &periods, rows.as_ref(), limit),
                    || query::rollouts(views, &periods),
                );
                let ((changes, errors), rollouts) = (changes?, rollouts?);
                let (diagnosis, is_complete) = match rows.filter(|_| changes.rows_total > 0) {
                    Some(rows) => query::suspects(
                        views,
                        &filter.expr,
                        &periods,
                        &rows,
                        errors,
                        &rollouts.rollouts,
                        limit,
                    )?,
                    None => (Diagnosis::default(), true),
                };
                let incomplete = (!is_complete)
                    .then(|| "slowdowns and missing steps were not examined: not enough memory".to_owned());
                let silent_ns = logs_ns
                    .map(|(_, last_ns)| last_ns)
                    .filter(|last_ns| *last_ns < periods.cut_ns(PARTS - 1));
                let hint = hint.or(silent_ns.map(|last_ns| {
                    format!("nothing was logged in these namespaces after {}", time_text(last_ns))
                }));
                Ok((Comparison { periods, changes, rollouts, diagnosis, is_complete }, [hint, incomplete]))
            };
            let (QueryResponse { found: (mut found, hints), mut info }, _) =
                self.query(&validated, compare, |(found, _)| found.changes.rows_total == 0).await?;
            info.hints.extend(hints.into_iter().flatten());
            info.hints.extend(found.rollouts.is_partial.then(|| {
                "not all rollouts are shown: select fewer namespaces or a shorter time range".to_owned()
            }));
            for change in &mut found.changes.changes {
                validated.authorize_rows(std::slice::from_mut(&mut change.example), false)?;
            }
            Ok(QueryResponse { found, info })
        })
        .await
    }
}

fn time_text(time_ns: i64) -> String {
    format!("{:.0}", jiff::Timestamp::from_nanosecond(time_ns.into()).unwrap_or_default())
}
