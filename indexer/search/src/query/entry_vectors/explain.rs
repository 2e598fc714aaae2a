//! The plan of a vector search as text.

use super::cost_model::SearchCost;
use super::indexes::{FilteredIndex, SearchScope};
use super::selection::{SelectedRows, Selection};
use super::{EntryVectorQuery, clustered, row_graph};
use crate::gpu::GpuPool;
use crate::query::{QueryError, RowFilter};
use crate::view::{FieldIndexes, NamespaceView};
use siltstone_query::TimeRange;
use siltstone_runtime::read::ReadError;
use std::time::Duration;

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
        let cost = SearchCost::of(&scope, &indexes);
        let mut model = if resolved.recall.is_some() { Duration::ZERO } else { cost.scan };
        if let Some(recall) = resolved.recall.filter(|_| !clustered.is_empty()) {
            let estimate = clustered::estimate(&scope, &clustered, recall)?;
            model = Duration::from_nanos(estimate.cpu_ns as u64);
            lines.push(format!(
                "  for a recall of {recall}, about {} of {} matching lists are scanned",
                estimate.lists_scanned, estimate.lists
            ));
        }
        lines.push(explain_cost(&scope, cost, model, pool));
        lines.extend(damaged.iter().map(|text| format!("  damaged: {text}")));
        let opened =
            clustered.iter().map(|index| (index, false)).chain(walked.iter().map(|index| (index, true)));
        for at in 0..views.len() {
            let of_namespace: Vec<_> = opened.clone().filter(|(index, _)| index.view == at).collect();
            explain_namespace(&scope, at, &of_namespace, &mut lines)?;
        }
    }
    Ok(lines.join("\n") + "\n")
}

fn explain_cost(scope: &SearchScope<'_>, cost: SearchCost, model: Duration, pool: &GpuPool) -> String {
    let budget = pool.budget(&scope.context.manifest).filter(|_| scope.resolved.can_use_gpu());
    let (cpu, verdict) = budget
        .and_then(|budget| pool.explain(&budget, cost.class, model, cost.elements))
        .map_or((model, String::new()), |(cpu, verdict)| (cpu, format!("; {verdict}")));
    format!("  scans of indexed vectors take about {:.2} ms on the CPU{verdict}", cpu.as_secs_f64() * 1e3)
}

fn explain_namespace(
    scope: &SearchScope<'_>,
    at: usize,
    indexes: &[(&FilteredIndex<'_>, bool)],
    lines: &mut Vec<String>,
) -> Result<(), ReadError> {
    let view = &scope.views[at];
    let selection = scope.selection;
    let matches = |chunks: Vec<_>| -> Result<u64, ReadError> {
        let count = |(chunk, rows): (_, u64)| {
            let offsets = selection.offsets_in_range(view, at, chunk)?;
            Ok(offsets.map_or(0, |offsets| rows.min(offsets.count().into())))
        };
        chunks.into_iter().map(count).sum()
    };
    let left = match selection.namespaces[at] {
        SelectedRows::None => {
            lines.push(format!(
                "  namespace {}: no such field, or ruled out by the query: no work",
                view.name()
            ));
            return Ok(());
        }
        SelectedRows::All if selection.range == TimeRange::ALL => "all".to_owned(),
        _ => matches(view.chunks_outside(&scope.resolved.field, |_| false))?.to_string(),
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
    }))?;
    lines.push(format!("    {scanned} rows without a usable index: those with a vector are scanned"));
    Ok(())
}
