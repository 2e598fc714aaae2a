//! The most frequent values of a field, optionally over time.

use super::histogram::bounds_of;
use super::{QueryError, RowFilter, choose_step_ns, field_of_alias, for_each_partition, has_field};
use crate::plan::Plan;
use crate::plan::aggregate::{Aggregate, Buckets, KeyColumn};
use crate::view::NamespaceView;
use siltstone_query::names::built_in_field;
use siltstone_query::{EntryField, NamedField, TimeRange};
use std::cmp::Reverse;
use std::sync::Arc;

/// The number of buckets if the request has no step, and their maximum.
const BUCKETS_DEFAULT: usize = 100;
const BUCKETS_MAX: usize = 1_000;

/// A value and its rows.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct ValueCount {
    /// As text.
    pub value: Arc<str>,
    /// Rows that have it.
    pub count: u64,
    /// The count per bucket, if a step was requested.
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
    /// Matching rows without the field.
    pub missing: u64,
    /// Where the first bucket begins.
    pub start_ns: i64,
    /// The width of a bucket.
    pub step_ns: i64,
}

/// Counts the matching rows by a field, and by time if there is a step. A step of 0 selects one.
/// The `computed` fields hide the stored ones.
pub fn count_by(
    views: &[NamespaceView],
    filter: &RowFilter,
    field: &str,
    computed: &[NamedField],
    step_ns: Option<u64>,
    limit: usize,
) -> Result<ValueCounts, QueryError> {
    let mut found = ValueCounts::default();
    // The first and last interval take the entries outside all buckets, such as those from unset clocks.
    let mut cuts_ns = vec![i64::MIN];
    if let Some(step_ns) = step_ns
        && let Some((first_ns, last_ns)) = bounds_of(views, filter)?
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
        cuts_ns.extend(
            numbers
                .map(|number| number.saturating_mul(step_ns))
                .filter(|cut_ns| ![i64::MIN, i64::MAX].contains(cut_ns)),
        );
        (found.start_ns, found.step_ns) = (cuts_ns.get(1).copied().unwrap_or(first_ns), step_ns);
    }
    cuts_ns.push(i64::MAX);

    let key = match EntryField::of_name(field) {
        // In this request, these two have always been ordinary names.
        EntryField::Timestamp
        | EntryField::Body
        | EntryField::Distance
        | EntryField::Address
        | EntryField::Named(_) => EntryField::Named(field.trim_matches('"').to_owned()),
        key => key,
    };
    let is_alias = field == "body" || built_in_field(field).is_some_and(|own| own != EntryField::Timestamp);
    let key = match key {
        EntryField::Named(name) if is_alias => {
            let is_missing = !has_field(views, TimeRange::ALL, &name)?;
            let own = if is_missing { EntryField::Body } else { EntryField::Named(name) };
            field_of_alias(views, filter.range, field, is_missing)?.unwrap_or(own)
        }
        key => key,
    };
    let computed = computed.iter().find(|column| column.name == field.trim_matches('"'));
    // As in stages, a renamed field can still be read by its old name.
    let key = computed
        .map(|column| column.field.clone())
        .filter(|field| *field != EntryField::null())
        .unwrap_or(key);
    let buckets = cuts_ns.len().saturating_sub(3);
    let plan = Plan {
        filter: filter.clone(),
        collector: Aggregate::count_by(vec![KeyColumn::Field(key)], Buckets::Cuts(cuts_ns)),
    };
    let keep = |values: &mut Vec<ValueCount>| {
        values.sort_by(|left, right| right.count.cmp(&left.count).then_with(|| left.value.cmp(&right.value)));
        values.truncate(limit);
        values.get(limit.saturating_sub(1)).map(|last| (last.count, Arc::clone(&last.value)))
    };
    let mut last: Option<(u64, Arc<str>)> = None;
    for_each_partition(views, plan, &format!("values of {field}"), |groups| {
        for of_value in groups.by_series().chunk_by(|left, right| groups.is_same_series(*left, *right)) {
            let count = of_value.iter().map(|group| groups.count(*group)).sum();
            found.rows_total += count;
            let Some(value) = groups.values(of_value[0]).next().flatten() else {
                found.missing += count;
                continue;
            };
            found.values_total += 1;
            if last.as_ref().is_none_or(|(least, other)| (Reverse(count), value) < (Reverse(*least), other)) {
                let mut series = vec![0; buckets];
                for group in of_value {
                    if let Some(bucket) = series.get_mut((groups.bucket(*group) as usize).wrapping_sub(1)) {
                        *bucket = groups.count(*group);
                    }
                }
                found.values.push(ValueCount { value: value.into(), count, series });
                if found.values.len() > 2 * limit {
                    last = keep(&mut found.values);
                }
            }
        }
        Ok::<_, QueryError>(true)
    })?;
    keep(&mut found.values);
    Ok(found)
}
