//! Explains where each part of a LogQL query is evaluated.

use super::LogQlError;
use super::context::LogQlContext;
use super::narrow::IndexFilter;
use super::series::function_of;
use crate::plan::logql::SampleProgram;
use siltstone_logql::{ColumnPlan, MetricEvaluator, MetricLimits, Query, RangeOp, Steps};

/// The plan of a log query, or of one range aggregation in a metric query.
#[derive(Clone, PartialEq, Eq, Debug, serde::Serialize)]
pub struct LogQlPlan {
    /// The query, without stages whose output is unused.
    pub query: String,
    /// The expression evaluated on indexes.
    pub index: String,
    /// The labels that come from postings and from the slots of patterns.
    pub columns: Vec<String>,
    /// Which lines are read.
    pub lines: &'static str,
}

impl LogQlContext {
    pub(super) fn explain(&self, query: &Query) -> Result<Vec<LogQlPlan>, LogQlError> {
        let metric = match query {
            Query::Log(log) => {
                return Ok(vec![plan_of(
                    log.to_string(),
                    &self.narrow(&log.needs())?,
                    log.column_plan().as_ref(),
                )]);
            }
            Query::Metric(metric) => metric,
        };
        let mut plans = Vec::new();
        for range in MetricEvaluator::new(metric, Steps::instant(0), MetricLimits::default()).ranges() {
            let narrowed = self.narrow(&range.log.needs())?;
            plans.push(match self.count_of(range, &narrowed) {
                Some(_) => LogQlPlan {
                    lines: "none: the index counts them",
                    ..plan_of(range.to_string(), &narrowed, None)
                },
                None if function_of(range).is_err() => {
                    plan_of(range.to_string(), &narrowed, range.log.column_plan().as_ref())
                }
                None => {
                    // Lines are read for their length even if columns supply everything else.
                    let is_exact =
                        narrowed.is_exact && !matches!(range.op, RangeOp::Bytes | RangeOp::BytesRate);
                    plan_of(
                        range.to_string(),
                        &IndexFilter { is_exact, ..narrowed },
                        SampleProgram::column_plan(range).as_ref(),
                    )
                }
            });
        }
        Ok(plans)
    }
}

fn plan_of(query: String, narrowed: &IndexFilter, columns: Option<&ColumnPlan<'_>>) -> LogQlPlan {
    let lines = match columns.filter(|columns| !columns.reads_lines()) {
        Some(columns) if columns.makes_samples() && !narrowed.is_exact => {
            "those that pass the filters on columns"
        }
        Some(columns) if columns.makes_samples() => "only those whose columns cannot be read from slots",
        Some(_) => "those that pass the filters on columns",
        None => "those that the index finds",
    };
    LogQlPlan {
        query,
        index: narrowed.expr.to_string(),
        columns: columns.map(|columns| columns.wanted().names.clone()).unwrap_or_default(),
        lines,
    }
}
