//! The view that a LogQL query runs on, and what is known about it before any row is read.

use super::groups::GroupBy;
use super::narrow::IndexFilter;
use super::{LogQlError, LogQlOptions, OtlpAliases};
use crate::native::{AuthorizedView, SearchError};
use crate::plan::logql::labels::{NAMESPACE, StreamInterner};
use crate::plan::logql::{LineProgram, StageOptions};
use crate::plan::rank::ByTime;
use crate::query::{FoundRow, RowFilter};
use siltstone_core::pattern::PatternHash;
use siltstone_logql::{ColumnPlan, Entry, LogQuery, Selector};
use siltstone_query::{Expr, Literal, Predicate, TimeRange};
use siltstone_segment::{RowPosition, TimeOrder};
use std::cell::Cell;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

/// The number of addresses per page. Pages start small, because many results are short.
const PAGE_ROWS_MIN: usize = 128;
pub(super) const PAGE_ROWS_MAX: usize = 8_192;

/// The state of one LogQL query on a query thread.
pub(super) struct LogQlContext {
    pub(super) view: Arc<AuthorizedView>,
    /// Matches the entries of the request's tenants. Every filter must include it.
    pub(super) tenants: Expr,
    /// The patterns of each `near="…"` of the query.
    pub(super) near: BTreeMap<String, Arc<[PatternHash]>>,
    /// Whether every row is read and evaluated, as a reference for tests.
    pub(super) is_plain: bool,
    /// The names of the attributes in the query's time range, or `None` if there are too many.
    pub(super) attributes: Option<BTreeSet<String>>,
    /// Whether a quantile came from a sketch.
    pub(super) is_approximate: Cell<bool>,
    /// Whether series were omitted from the result.
    pub(super) is_truncated: Cell<bool>,
    pub(super) aliases: OtlpAliases,
    pub(super) options: LogQlOptions,
}

impl LogQlContext {
    /// Returns a condition that selects the namespaces which a selector can match.
    pub(super) fn namespaces_of(&self, selector: &Selector) -> Expr {
        let views = self.view.namespaces();
        let names = views.iter().map(|view| view.name()).filter(|name| may_mean(selector, name));
        let named: Vec<Expr> =
            names.map(|name| Expr::Namespace(Predicate::Equals(Literal::quoted(name)))).collect();
        if named.len() == views.len() { Expr::All } else { Expr::Or(named).simplify() }
    }

    pub(super) fn filter_of(
        &self,
        selector: &Selector,
        narrowed: &IndexFilter,
        range: TimeRange,
    ) -> RowFilter {
        RowFilter {
            expr: Expr::And(vec![self.namespaces_of(selector), narrowed.expr.clone()]).simplify(),
            range,
        }
    }

    pub(super) fn stage_options(
        &self,
        plan: Option<&ColumnPlan<'_>>,
        narrowed: &IndexFilter,
    ) -> StageOptions {
        let stored =
            plan.and_then(|plan| self.columns_of(&GroupBy::these(plan.stored_names()), &BTreeSet::new()));
        StageOptions { stored, checks_lines: !narrowed.is_exact, aliases: self.aliases }
    }

    /// Returns the stages of a log query that leaves can apply, unless the index already does all they could.
    pub(super) fn line_program(&self, query: &LogQuery, narrowed: &IndexFilter) -> Option<LineProgram> {
        let options = self.stage_options(query.column_plan().as_ref(), narrowed);
        (!self.is_plain && (options.stored.is_some() || options.checks_lines))
            .then(|| LineProgram::new(query, options))
    }

    /// Calls `each` with the entries that pass `filter` and may pass `stages`, in time order, until it
    /// returns `false`. It must call `keep_part` for an entry that it retains.
    pub(super) fn for_each_entry<F>(
        &self,
        filter: &RowFilter,
        stages: Option<&LineProgram>,
        order: TimeOrder,
        expected: usize,
        mut each: F,
    ) -> Result<(), LogQlError>
    where
        F: FnMut(Entry) -> Result<bool, LogQlError>,
    {
        let mut streams = StreamInterner::new(self.aliases);
        self.for_each_row(filter, stages, order, None, expected, |row| each(streams.entry_of(row.entry)))
    }

    /// Like [`for_each_entry`](Self::for_each_entry), for the stored rows after a position.
    pub(super) fn for_each_row(
        &self,
        filter: &RowFilter,
        stages: Option<&LineProgram>,
        order: TimeOrder,
        mut after: Option<RowPosition>,
        expected: usize,
        mut each: impl FnMut(FoundRow) -> Result<bool, LogQlError>,
    ) -> Result<(), LogQlError> {
        let mut limit = expected.clamp(PAGE_ROWS_MIN, PAGE_ROWS_MAX);
        loop {
            let hits = self.view.find(filter, ByTime { order, limit, after, stages: stages.cloned() })?;
            for hit in &hits {
                self.view.begin_part();
                let row = self.view.read(hit)?;
                after = Some(position_of(&row));
                if !each(row)? {
                    return Ok(());
                }
            }
            if hits.len() < limit {
                return Ok(());
            }
            limit = (limit * 2).min(PAGE_ROWS_MAX);
        }
    }
}

pub(super) fn position_of(row: &FoundRow) -> RowPosition {
    RowPosition { timestamp_ns: row.entry.timestamp_ns.unwrap_or_default(), address: row.address }
}

/// Whether a selector can match entries of a namespace.
pub(super) fn may_mean(selector: &Selector, namespace: &str) -> bool {
    selector
        .matchers
        .iter()
        .filter(|matcher| matcher.name == NAMESPACE)
        .all(|matcher| matcher.test.holds(namespace))
}

/// Validates a time range with an inclusive start and an exclusive end.
pub(super) fn range_of(start_ns: i64, end_ns: i64) -> Result<TimeRange, LogQlError> {
    if start_ns < end_ns { Ok(TimeRange { start_ns, end_ns }) } else { Err(SearchError::Time.into()) }
}
