//! The plan of a vector search as text.

use super::cost_model::SearchCost;
use super::indexes::{FilteredIndex, SearchScope};
use super::selection::{SelectedRows, Selection};
use super::{EntryVectorQuery, clustered, routing, row_graph};
use crate::gpu::GpuPool;
use crate::query::{QueryError, RowFilter};
use crate::view::{FieldIndexes, NamespaceView};
use siltstone_cost::budget::Money;

/// Formats the plan with one line per step.
pub fn explain_entry_vectors(
    views: &[NamespaceView],
    filter: &RowFilter,
    query: &EntryVectorQuery,
    limit: usize,
    pool: &GpuPool,
) -> Result<String, QueryError> {
    let resolved = query.resolve(views)?;
    let (metric, dimension) = (resolved.target.metric().as_str(), resolved.target.values().len());
    let mut lines =
        vec![format!("nearest vectors of the field {:?} ({dimension} dimensions, {metric})", resolved.field)];
    lines[0].extend(resolved.distances.beyond.map(|beyond| format!(", farther than {beyond}")));
    lines[0].extend(resolved.distances.within.map(|within| format!(", nearer than {within}")));
    if let Some(context) = views.first().map(|view| &view.context) {
        let scope = SearchScope {
            views,
            context,
            resolved: &resolved,
            selection: &Selection::of(views, filter, &resolved.field)?,
            limit,
        };
        let all = FieldIndexes::of(views, &resolved.field);
        let (indexes, mut damaged) = (scope.matching(&all), Vec::new());
        let (mut clustered, mut walked) = (Vec::new(), Vec::new());
        for index in scope.open(if resolved.recall.is_some() { &indexes } else { &[] }, &mut damaged)? {
            let indexes =
                if row_graph::plan(&scope, &index)?.is_some() { &mut walked } else { &mut clustered };
            indexes.push(index);
        }
        if let Some(recall) = resolved.recall.filter(|_| !clustered.is_empty()) {
            let estimate = clustered::estimate(&scope, &clustered, recall)?;
            lines.push(format!(
                "  for a recall of {recall}, about {} of {} matching lists are scanned",
                estimate.lists_scanned, estimate.lists
            ));
        }
        let cost = match resolved.recall {
            Some(_) => routing::approximate_cost(&scope, &clustered)?,
            None => routing::exact_cost(&scope, &indexes),
        };
        lines.push(explain_cost(&scope, &cost, pool));
        lines.extend(damaged.iter().map(|text| format!("  damaged: {text}")));
        let opened =
            clustered.iter().map(|index| (index, false)).chain(walked.iter().map(|index| (index, true)));
        for at in 0..views.len() {
            let of_namespace: Vec<_> = opened.clone().filter(|(index, _)| index.view == at).collect();
            explain_namespace(&scope, at, &of_namespace, &mut lines);
        }
    }
    Ok(lines.join("\n") + "\n")
}

fn explain_cost(scope: &SearchScope<'_>, cost: &SearchCost, pool: &GpuPool) -> String {
    let load = pool.queries_per_core();
    let verdict = pool.policy().filter(|_| scope.resolved.can_use_gpu()).map(|policy| {
        match cost.is_hard(load, policy.hard_query_ms) {
            true => {
                format!(
                    "; hard: at peak hours they run on the GPU pool, for {} at most",
                    Money::for_time(cost.worker_time_max(), policy.price_per_hour)
                )
            }
            false => format!("; not hard: the threshold for the GPU pool is {} ms", policy.hard_query_ms),
        }
    });
    format!(
        "  scans of indexed vectors take about {:.2} ms on the CPU{}",
        cost.cpu_ms(load),
        verdict.unwrap_or_default()
    )
}

fn explain_namespace(
    scope: &SearchScope<'_>,
    at: usize,
    indexes: &[(&FilteredIndex<'_>, bool)],
    lines: &mut Vec<String>,
) {
    let (view, rows) = (&scope.views[at], scope.selection.namespaces[at]);
    let matches = |chunks: Vec<_>| -> u64 {
        let count = |(chunk, rows): (_, u64)| {
            scope.selection.offsets(at, chunk).map_or(0, |offsets| rows.min(offsets.count().into()))
        };
        chunks.into_iter().map(count).sum()
    };
    let left = match rows {
        SelectedRows::None => {
            return lines.push(format!(
                "  namespace {}: no such field, or ruled out by the query: no work",
                view.name()
            ));
        }
        SelectedRows::Some => matches(view.chunks_outside(&scope.resolved.field, |_| false)).to_string(),
        SelectedRows::All => "all".to_owned(),
    };
    lines.push(format!("  namespace {}: the filter leaves {left} rows", view.name()));
    for (of, uses_graph) in indexes {
        let record = &of.opened.record;
        let layout = if *uses_graph {
            "a graph".to_owned()
        } else {
            format!("{} lists", of.opened.index.list_count())
        };
        let bytes = record.range.len / record.vectors.max(1);
        lines.push(format!(
            "    index {}: {} vectors, {layout}, {bytes} bytes per vector",
            record.id, record.vectors
        ));
    }
    let scanned = matches(view.chunks_outside(&scope.resolved.field, |record| {
        indexes.iter().any(|(index, _)| index.opened.record.id == record.id)
    }));
    lines.push(format!("    {scanned} rows without a usable index: those with a vector are scanned"));
}
