//! What a query is asked of: a view, and what is known of it before any row is looked at.

use super::LogQlError;
use super::narrow::IndexFilter;
use crate::native::{AuthorizedView, SearchError};
use crate::query::{Order, RowFilter};
use siltstone_core::pattern::PatternHash;
use siltstone_logql::{Entry, Selector};
use siltstone_query::{Expr, Literal, Predicate, TimeRange};
use siltstone_segment::RowPosition;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

/// Rows that are found at once: few to begin with, since many answers are short.
const PAGE_ROWS_MIN: usize = 128;
pub(super) const PAGE_ROWS_MAX: usize = 8_192;

/// Rows that are held at once.
const PART_ROWS: usize = 64;

/// A view that queries are asked of, on a query thread.
pub(super) struct LogQlContext {
    pub(super) view: Arc<AuthorizedView>,
    /// The patterns of each `near="…"` of the query.
    pub(super) near: BTreeMap<String, Arc<[PatternHash]>>,
    /// Whether every row is looked at, with nothing left to indexes.
    pub(super) is_plain: bool,
    /// Names of attributes; `None` where there are too many to know them all.
    pub(super) attributes: Option<BTreeSet<String>>,
}

impl LogQlContext {
    /// The expression that leaves the namespaces alone that a selector may mean.
    fn namespaces_of(&self, selector: &Selector) -> Expr {
        let names = self.view.namespaces().iter().map(|view| view.name()).filter(|name| may_mean(selector, name));
        let named = |name: &str| Expr::Namespace(Predicate::Equals(Literal { text: name.to_owned(), number: None, truth: None }));
        let named: Vec<Expr> = names.map(named).collect();
        if named.is_empty() { Expr::Nothing } else { Expr::Or(named) }
    }

    /// Calls `each` with the entries that may be wanted, in an order by time, until it says that it is enough. Those that it gets meet all that
    /// `narrowed` says; the rest is up to it. Only a few rows are held at once.
    pub(super) fn for_each_entry<F>(
        &self,
        selector: &Selector,
        narrowed: &IndexFilter,
        (range, order): (TimeRange, Order),
        expected: usize,
        mut each: F,
    ) -> Result<(), LogQlError>
    where
        F: FnMut(Entry) -> Result<bool, LogQlError>,
    {
        let expr = Expr::And(vec![self.namespaces_of(selector), narrowed.expr.clone()]);
        let filter = RowFilter { expr, range };
        let mut streams = super::labels::StreamInterner::default();
        let mut page_rows = expected.clamp(PAGE_ROWS_MIN, PAGE_ROWS_MAX);
        let mut after = None;
        loop {
            let hits = self.view.find(&filter, order, page_rows, after)?;
            for part in hits.chunks(PART_ROWS) {
                siltstone_runtime::usage::check()?;
                self.view.begin_part();
                for hit in part {
                    let row = self.view.read(hit)?;
                    after = Some(RowPosition { timestamp_ns: row.entry.timestamp_ns.unwrap_or_default(), address: row.address });
                    if !each(streams.entry_of(row))? {
                        return Ok(());
                    }
                }
            }
            if hits.len() < page_rows {
                return Ok(());
            }
            page_rows = (page_rows * 2).min(PAGE_ROWS_MAX);
        }
    }
}

/// Whether a selector may mean entries of a namespace.
pub(super) fn may_mean(selector: &Selector, namespace: &str) -> bool {
    selector.matchers.iter().filter(|matcher| matcher.name == super::labels::NAMESPACE).all(|matcher| matcher.test.holds(namespace))
}

/// From one time on, before another.
pub(super) fn range_of(start_ns: i64, end_ns: i64) -> Result<TimeRange, LogQlError> {
    if start_ns < end_ns { Ok(TimeRange { start_ns, end_ns }) } else { Err(SearchError::Time.into()) }
}
