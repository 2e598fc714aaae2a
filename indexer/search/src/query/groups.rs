//! Counts by what rows have, columns of rows, and what there is to count by.

use super::{Hit, QueryError, RowFilter, in_namespace};
use crate::view::{NamespaceView, Reservation};
use rustc_hash::FxHashMap;
use siltstone_core::pattern::PatternHash;
use siltstone_core::{RowAddress, Severity};
use siltstone_query::{Expr, TimeRange};
use siltstone_runtime::usage;
use siltstone_segment::{ColumnSelection, GroupColumn, GroupCounts, GroupValues, SelectedRows, SourcePatterns};
use std::collections::BTreeSet;
use std::collections::hash_map::Entry;
use std::sync::Arc;

/// What rows have, and how many of them lie in each part of time. Their memory counts as the query's until this is dropped.
pub(crate) struct CountedGroups {
    groups: std::vec::IntoIter<(GroupValues, Vec<u64>)>,
    _memory: Arc<Reservation>,
}

impl Iterator for CountedGroups {
    type Item = (GroupValues, Vec<u64>);

    fn next(&mut self) -> Option<Self::Item> {
        self.groups.next()
    }
}

/// Counts the rows of a namespace that match, by columns and time; `None` where there are more groups than `groups_max`, or than fit into the
/// memory of an answer. The namespace's name is folded away already.
pub(crate) fn count_groups(
    view: &NamespaceView,
    expr: &Expr,
    columns: Vec<GroupColumn>,
    cuts_ns: Vec<i64>,
    groups_max: usize,
) -> Result<Option<CountedGroups>, QueryError> {
    let (cells_max, memory) = (groups_max * cuts_ns.len().saturating_sub(1), view.reservation());
    let mut counts = GroupCounts::new(columns, cuts_ns, cells_max).within(memory.clone());
    let (start_ns, end_ns) = counts.bounds_ns();
    for source in view.sources().iter().filter(|source| *expr != Expr::Nothing && !source.is_outside(&TimeRange { start_ns, end_ns })) {
        usage::check()?;
        source.count_groups(expr, &mut counts).map_err(in_namespace(view))?;
        memory.check()?;
    }
    Ok(counts.finish().map(|groups| CountedGroups { groups: groups.into_iter(), _memory: memory }))
}

/// What a value of [`GroupColumn::Severity`] stands for.
pub(super) fn severity_of(value: Option<&str>) -> Severity {
    value.and_then(|number| number.parse().ok()).map_or(Severity::UNSPECIFIED, Severity::from_number)
}

/// Columns of the rows of a namespace that match, source by source; `None` where they are too many. The selection is left with the room that they
/// did not take.
pub fn select(view: &NamespaceView, filter: &RowFilter, selection: &mut ColumnSelection) -> Result<Option<Vec<SelectedRows>>, QueryError> {
    let (expr, mut found) = (filter.for_namespace(view.name()), Vec::new());
    for source in view.sources().iter().filter(|source| !source.is_outside(&filter.range)) {
        usage::check()?;
        let Some(selected) = source.select(&expr, selection).map_err(in_namespace(view))? else { return Ok(None) };
        selection.rows_max = selection.rows_max.saturating_sub(selected.rows.len());
        found.push(selected);
    }
    Ok(Some(found))
}

/// A row that was selected in the namespace at a place of the view, to be read.
#[must_use]
pub const fn hit_at(namespace: usize, address: RowAddress) -> Hit {
    Hit::new(namespace, address, 0.0)
}

/// The time that the sources span which reach into a range, and how many rows they have; `None` where there is none.
pub fn extent<'v>(views: impl Iterator<Item = &'v NamespaceView>, range: &TimeRange) -> Option<(TimeRange, u64)> {
    let sources = views.flat_map(NamespaceView::sources).filter(|source| !source.is_outside(range));
    let extents = sources.filter_map(|source| source.time_bounds_ns().map(|(first_ns, last_ns)| (first_ns, last_ns, source.row_count())));
    let (start_ns, last_ns, rows) = extents.reduce(|all, one| (all.0.min(one.0), all.1.max(one.1), all.2 + one.2))?;
    Some((TimeRange { start_ns, end_ns: last_ns.saturating_add(1) }, rows))
}

/// The names of all attributes; `None` where there are too many.
pub fn attribute_names(views: &[NamespaceView]) -> Result<Option<BTreeSet<String>>, QueryError> {
    let mut names = BTreeSet::new();
    for view in views {
        for source in view.sources() {
            usage::check()?;
            match source.attribute_names().map_err(in_namespace(view))? {
                Some(more) => names.extend(more),
                None => return Ok(None),
            }
        }
    }
    Ok(Some(names))
}

/// The patterns of the rows of a namespace that match, as `siltstone_core::pattern` writes them.
pub fn pattern_bytes(view: &NamespaceView, expr: &Expr) -> Result<FxHashMap<PatternHash, Box<[u8]>>, QueryError> {
    let mut patterns = FxHashMap::default();
    for source in view.sources() {
        usage::check()?;
        let SourcePatterns { rows, lookup } = source.patterns(expr).map_err(in_namespace(view))?;
        for pattern in rows {
            if let Entry::Vacant(place) = patterns.entry(pattern.hash) {
                place.insert(lookup.bytes(pattern.number).map_err(in_namespace(view))?.into());
            }
        }
    }
    Ok(patterns)
}
