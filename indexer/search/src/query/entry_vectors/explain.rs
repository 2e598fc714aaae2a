//! Vector search plans by namespace.

use super::indexed::{explain_index, filtered, indexes_of};
use super::{EntryVectorQuery, GpuRouting, ResolvedVectorQuery};
use crate::gpu::GpuPool;
use crate::query::{QueryError, RowFilter};
use crate::view::NamespaceView;
use rustc_hash::FxHashSet;
use siltstone_core::ChunkId;
use siltstone_query::Expr;
use siltstone_vector::IndexKind;
use std::fmt::Write;

/// Formats the plan with one line per step.
pub fn explain_entry_vectors(
    views: &[NamespaceView],
    filter: &RowFilter,
    ask: &EntryVectorQuery,
    limit: usize,
    pool: &GpuPool,
) -> Result<String, QueryError> {
    let asked = ask.resolve(views)?;
    let (metric, numbers) = (asked.target.metric().as_str(), asked.target.values().len());
    let mut text = format!("nearest vectors of the field {:?} ({numbers} dimensions, {metric})", asked.field);
    if let Some(within) = asked.within {
        write!(text, ", nearer than {within}").expect("writing to a String cannot fail");
    }
    text.push('\n');
    for view in views {
        let expr = filter.for_namespace(view.name());
        if expr == Expr::Nothing || view.vector_dimension(&asked.field).is_none() {
            writeln!(text, "  namespace {}: no such field, or ruled out by the query: no work", view.name())
                .expect("writing to a String cannot fail");
            continue;
        }
        explain_in(view, &asked, &expr, limit, pool, &mut text)?;
    }
    Ok(text)
}

fn explain_in(
    view: &NamespaceView,
    asked: &ResolvedVectorQuery,
    expr: &Expr,
    limit: usize,
    pool: &GpuPool,
    text: &mut String,
) -> Result<(), QueryError> {
    let mut line = |line: String| writeln!(text, "{line}").expect("writing to a String cannot fail");
    let rows = filtered(view, expr)?;
    let left = rows.as_ref().map_or("all rows".to_owned(), |rows| format!("{} rows", rows.len()));
    line(format!("  namespace {}: the filter leaves {left}", view.name()));
    if let Some(verdict) = (GpuRouting { pool, view, asked, rows: rows.as_deref(), limit }).explain()? {
        line(format!("    {verdict}"));
    }
    let (indexes, damaged) = indexes_of(view, asked)?;
    for index in &indexes {
        let plan = explain_index(index, asked, rows.as_deref(), limit);
        let kind = if index.index.kind() == IndexKind::Hnsw { "a graph" } else { "no graph" };
        let (id, vectors, bytes) = (index.record.id, index.record.vectors, index.record.range.len);
        line(format!("    index {id}: {vectors} vectors, {kind}, {} bytes per vector", bytes / vectors.max(1)));
        line(format!("      {}: {} (about {} µs)", plan.strategy, plan.reason, plan.estimate_us));
    }
    for text in damaged {
        line(format!("    damaged: {text}"));
    }
    let covered: FxHashSet<ChunkId> = indexes.iter().flat_map(|index| index.record.chunks.iter()).collect();
    let scanned = match &rows {
        None => view.row_count_outside(&covered),
        Some(rows) => rows.iter().filter(|row| !covered.contains(&row.chunk())).count() as u64,
    };
    line(format!("    {scanned} rows without a usable index: those with a vector are compared one by one"));
    Ok(())
}
