//! Query plans by namespace.

use super::{QueryError, RowFilter, in_namespace};
use crate::view::NamespaceView;
use siltstone_query::Expr;
use std::fmt::Write;

/// The number of sources per namespace whose plans are printed; the others are only counted. The largest come first because they dominate query time.
const PLANS_MAX: usize = 2;

/// Formats the plan with one line per node.
pub fn explain(views: &[NamespaceView], filter: &RowFilter) -> Result<String, QueryError> {
    let mut text = String::new();
    let mut line = |line: String| writeln!(text, "{line}").expect("writing to a String cannot fail");
    for view in views {
        let expr = filter.for_namespace(view.name());
        let rows: u64 = view.sources().iter().map(|source| source.row_count()).sum();
        line(format!("namespace {}: {rows} rows in {} sources ({})", view.name(), view.sources().len(), view.describe()));
        if expr == Expr::Nothing {
            line("  ruled out by the query: no work".to_owned());
            continue;
        }
        let mut sources: Vec<_> = view.sources().iter().collect();
        sources.sort_by_key(|source| std::cmp::Reverse(source.row_count()));
        for source in sources.iter().take(PLANS_MAX) {
            line(format!("  a source of {} rows", source.row_count()));
            let plan = source.explain(&expr).map_err(in_namespace(view))?.to_string();
            plan.lines().for_each(|part| line(format!("    {part}")));
        }
        if sources.len() > PLANS_MAX {
            line(format!("  and {} smaller sources", sources.len() - PLANS_MAX));
        }
    }
    Ok(text)
}
