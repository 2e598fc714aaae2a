//! Counts by what rows have, columns of rows, and what there is to count by.

use super::{Hit, QueryError, RowFilter, in_namespace};
use crate::usage;
use crate::view::NamespaceView;
use rustc_hash::FxHashMap;
use siltstone_core::pattern::PatternHash;
use siltstone_core::{RowAddress, Severity};
use siltstone_query::{Expr, TimeRange};
use siltstone_segment::{Column, GroupCounts, GroupValues, SelectedRows, Selection, SourcePatterns};
use std::collections::BTreeSet;
use std::collections::hash_map::Entry;

/// Counts the rows of a namespace that match, by the columns and the time that `counts` is for. The namespace's name is folded away already.
///
/// # Errors
/// [`QueryError`]
pub fn count_groups(view: &NamespaceView, expr: &Expr, counts: &mut GroupCounts) -> Result<(), QueryError> {
    let (start_ns, end_ns) = counts.bounds_ns();
    for source in view.sources() {
        usage::check()?;
        if !source.is_outside(&TimeRange { start_ns, end_ns }) {
            source.count_groups(expr, counts).map_err(in_namespace(view))?;
        }
    }
    Ok(())
}

/// What rows have, and how many of them lie in each part of time.
type Groups = Vec<(GroupValues, Vec<u64>)>;

/// [`count_groups`] from its beginning to its end; `None` where there are more than `groups_max`.
pub(super) fn counted_by(
    view: &NamespaceView,
    expr: &Expr,
    columns: Vec<Column>,
    cuts_ns: Vec<i64>,
    groups_max: usize,
) -> Result<Option<Groups>, QueryError> {
    let cells_max = groups_max * cuts_ns.len().saturating_sub(1);
    let mut counts = GroupCounts::new(columns, cuts_ns, cells_max);
    if *expr != Expr::Nothing {
        count_groups(view, expr, &mut counts)?;
    }
    Ok(counts.finish())
}

/// What a value of [`Column::Severity`] stands for.
pub(super) fn severity_of(value: Option<&str>) -> Severity {
    value.and_then(|number| number.parse().ok()).map_or(Severity::UNSPECIFIED, Severity::from_number)
}

/// Columns of the rows of a namespace that match, source by source; `None` where they are too many. The selection is left with the room that they
/// did not take.
///
/// # Errors
/// [`QueryError`]
pub fn select(view: &NamespaceView, filter: &RowFilter, selection: &mut Selection) -> Result<Option<Vec<SelectedRows>>, QueryError> {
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
///
/// # Errors
/// [`QueryError`]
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
///
/// # Errors
/// [`QueryError`]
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
