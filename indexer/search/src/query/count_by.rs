//! The most frequent values of a field, perhaps over time.

use super::groups::{count_groups, severity_of};
use super::histogram::bounds_of;
use super::{QueryError, RowFilter, choose_step_ns};
use crate::view::NamespaceView;
use rustc_hash::FxHashMap;
use siltstone_segment::{GroupColumn, MemoryBudget};
use std::sync::Arc;

/// Values at most; fewer where each has many buckets.
const GROUPS_MAX: usize = 250_000;

/// What a value takes beside its text and its buckets.
const VALUE_BYTES: usize = 160;

/// Buckets where nobody says how long they are, and at most.
const BUCKETS_DEFAULT: usize = 100;
const BUCKETS_MAX: usize = 1_000;

/// A value and its rows.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct ValueCount {
    /// As text.
    pub value: Arc<str>,
    /// Rows that have it.
    pub count: u64,
    /// The same bucket by bucket, where a step was asked for.
    pub series: Vec<u64>,
}

/// Exact counts by value. Each row counts once.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct ValueCounts {
    /// The most frequent first; equal counts by value.
    pub values: Vec<ValueCount>,
    /// Distinct values, those past the limit included.
    pub values_total: u64,
    /// Rows that match.
    pub rows_total: u64,
    /// Those of them without the field.
    pub missing: u64,
    /// Where the first bucket begins.
    pub start_ns: i64,
    /// The width of a bucket.
    pub step_ns: i64,
}

/// The columns that hold a field. The first in which a row has a value counts.
fn columns_of(field: &str) -> Vec<GroupColumn> {
    match field {
        "namespace" => Vec::new(),
        "deployment" => vec![GroupColumn::Deployment],
        "pod" => vec![GroupColumn::Pod],
        "container" => vec![GroupColumn::Container],
        "severity" | "level" => vec![GroupColumn::Severity],
        "pattern" => vec![GroupColumn::Pattern],
        // As in a query, a name in quotes is always a field.
        name => [GroupColumn::Attribute, GroupColumn::InBody].map(|column| column(name.trim_matches('"').to_owned())).into(),
    }
}

/// Counts the matching rows by a field; with a step, of which 0 is chosen here, by time too.
pub fn count_by(views: &[NamespaceView], filter: &RowFilter, field: &str, step_ns: Option<u64>, limit: usize) -> Result<ValueCounts, QueryError> {
    let asked: Vec<_> = views.iter().map(|view| (view, filter.for_namespace(view.name()))).collect();
    let mut found = ValueCounts::default();
    // The outer parts take what lies in no bucket, such as entries of clocks that were never set.
    let mut cuts_ns = vec![i64::MIN];
    if let Some(step_ns) = step_ns
        && let Some((first_ns, last_ns)) = bounds_of(&asked)?
    {
        let first_ns = if filter.range.start_ns == i64::MIN { first_ns } else { filter.range.start_ns };
        let last_ns = if filter.range.end_ns == i64::MAX { last_ns } else { filter.range.end_ns - 1 };
        let span_ns = last_ns.abs_diff(first_ns);
        let step_ns = match span_ns.checked_div(step_ns) {
            None => choose_step_ns(span_ns.into(), BUCKETS_DEFAULT),
            Some(buckets) if buckets >= BUCKETS_MAX as u64 => choose_step_ns(span_ns.into(), BUCKETS_MAX),
            Some(_) => step_ns,
        };
        let step_ns = i64::try_from(step_ns).unwrap_or(i64::MAX);
        let numbers = first_ns.div_euclid(step_ns)..=last_ns.div_euclid(step_ns).saturating_add(1);
        cuts_ns.extend(numbers.map(|number| number.saturating_mul(step_ns)).filter(|cut_ns| ![i64::MIN, i64::MAX].contains(cut_ns)));
        (found.start_ns, found.step_ns) = (cuts_ns.get(1).copied().unwrap_or(first_ns), step_ns);
    }
    cuts_ns.push(i64::MAX);

    let (columns, buckets) = (columns_of(field), cuts_ns.len().saturating_sub(3));
    let groups_max = GROUPS_MAX / (1 + buckets / 16);
    let too_many = || QueryError::TooManyGroups { what: format!("values of {field}"), most: groups_max };
    let mut values: FxHashMap<Arc<str>, ValueCount> = FxHashMap::default();
    let Some(memory) = views.first().map(NamespaceView::reservation) else { return Ok(found) };
    for (view, expr) in &asked {
        let mut new_bytes = 0;
        for (group, counts) in count_groups(view, expr, columns.clone(), cuts_ns.clone(), groups_max)?.ok_or_else(too_many)? {
            let (value, rows) = (group.into_iter().flatten().next(), counts.iter().sum::<u64>());
            found.rows_total += rows;
            let value = match (columns.first(), value) {
                (None, _) => view.name().into(),
                (Some(GroupColumn::Severity), value) => severity_of(value.as_deref()).name().into(),
                (_, Some(value)) => value,
                (_, None) => {
                    found.missing += rows;
                    continue;
                }
            };
            let known = values.entry(Arc::clone(&value)).or_insert_with(|| {
                new_bytes += VALUE_BYTES + value.len() + buckets * size_of::<u64>();
                ValueCount { value, count: 0, series: vec![0; buckets] }
            });
            known.count += rows;
            known.series.iter_mut().zip(counts.iter().skip(1)).for_each(|(sum, rows)| *sum += rows);
        }
        if values.len() > groups_max || !memory.try_reserve(new_bytes) {
            memory.check()?;
            return Err(too_many());
        }
    }
    found.values_total = values.len() as u64;
    found.values = values.into_values().collect();
    found.values.sort_unstable_by(|left, right| right.count.cmp(&left.count).then_with(|| left.value.cmp(&right.value)));
    found.values.truncate(limit);
    Ok(found)
}
