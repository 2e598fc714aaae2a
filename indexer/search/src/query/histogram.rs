//! Counts over time.

use super::search::first_rows;
use super::{QueryError, RowFilter, choose_step_ns, for_each_partition};
use crate::plan::Plan;
use crate::plan::aggregate::{Aggregate, Buckets};
use crate::plan::rank::ByTime;
use crate::view::NamespaceView;
use siltstone_query::TimeRange;
use siltstone_segment::TimeOrder;
use std::num::NonZero;

/// The maximum number of buckets, which is many times what a chart can show.
const BUCKETS_MAX: usize = 20_000;

/// The number of buckets if the request has no step.
const BUCKETS_DEFAULT: usize = 40;

/// If there are this many times too many buckets, they are counted again with a step that is this many times
/// longer.
const RETRY_FACTOR: u64 = 16;

/// 2001-01-01. Clocks that were never set report 1970, 1980 or 2000. Their entries are counted, but do not
/// affect the choice of the step.
const CLOCKS_SET_NS: i64 = 978_307_200 * 1_000_000_000;

/// Exact counts by time bucket.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct Histogram {
    /// The width of a bucket; bucket starts are multiples of it.
    pub step_ns: u64,
    /// Start and count, ascending, from the first bucket with matches to the last.
    pub buckets: Vec<(i64, u64)>,
    /// Whether empty buckets are omitted because there are too many.
    pub is_sparse: bool,
    /// All matches.
    pub total: u64,
}

/// Counts matches by time. A step of 0 selects one that gives about 40 buckets. A step is doubled until its
/// non-empty buckets fit.
pub fn histogram(views: &[NamespaceView], filter: &RowFilter, step_ns: u64) -> Result<Histogram, QueryError> {
    let (mut step_ns, buckets_max) = match step_ns {
        0 => match bounds_of(views, filter)? {
            None => return Ok(Histogram::default()),
            // The additional buckets are for entries from unset clocks.
            Some((first_ns, last_ns)) => {
                (choose_step_ns(last_ns.abs_diff(first_ns).into(), BUCKETS_DEFAULT), 2 * BUCKETS_DEFAULT)
            }
        },
        step_ns => (step_ns, BUCKETS_MAX),
    };
    let longer = |step_ns: u64, factor: u64| step_ns.saturating_mul(factor).min(i64::MAX.unsigned_abs());
    let mut counts: Vec<(i64, u64)> = Vec::new();
    loop {
        step_ns = longer(step_ns, 1);
        let buckets = Buckets::Step(NonZero::new(step_ns).unwrap_or(NonZero::<u64>::MIN));
        let mut fits = true;
        for_each_partition(
            views,
            Plan { filter: filter.clone(), collector: Aggregate::count_by(Vec::new(), buckets) },
            "time buckets",
            |groups| {
                fits = counts.len() + groups.len() <= BUCKETS_MAX * RETRY_FACTOR as usize;
                counts.extend(
                    (0..groups.len() as u32)
                        .take_while(|_| fits)
                        .map(|group| (groups.bucket(group), groups.count(group))),
                );
                Ok::<_, QueryError>(fits)
            },
        )?;
        if fits {
            break;
        }
        (step_ns, counts) = (longer(step_ns, RETRY_FACTOR), Vec::new());
    }
    counts.sort_unstable();
    while counts.len() > BUCKETS_MAX {
        let pairs = counts.chunk_by(|left, right| left.0.div_euclid(2) == right.0.div_euclid(2));
        counts =
            pairs.map(|pair| (pair[0].0.div_euclid(2), pair.iter().map(|(_, count)| count).sum())).collect();
        step_ns = longer(step_ns, 2);
    }
    Ok(filled(step_ns, &counts, buckets_max))
}

/// Returns the times of the first and the last match, or `None` if nothing matches.
pub(crate) fn bounds_of(
    views: &[NamespaceView],
    filter: &RowFilter,
) -> Result<Option<(i64, i64)>, QueryError> {
    let first = |order: TimeOrder, range: TimeRange| {
        let filter = RowFilter { expr: filter.expr.clone(), range: filter.range.intersect(&range) };
        first_rows(views, &filter, ByTime { order, limit: 1, after: None, stages: None })
            .map(|rows| rows.first().map(|(_, row)| row.timestamp_ns))
    };
    let Some(last_ns) = first(TimeOrder::Newest, TimeRange::ALL)? else { return Ok(None) };
    let mut first_ns = first(TimeOrder::Oldest, TimeRange::ALL)?.unwrap_or(last_ns);
    if (first_ns..=last_ns).contains(&CLOCKS_SET_NS) {
        first_ns = first(TimeOrder::Oldest, TimeRange { start_ns: CLOCKS_SET_NS, ..TimeRange::ALL })?
            .unwrap_or(last_ns);
    }
    Ok(Some((first_ns, last_ns)))
}

/// Inserts the empty buckets, unless the total would exceed `buckets_max`.
fn filled(step_ns: u64, counts: &[(i64, u64)], buckets_max: usize) -> Histogram {
    let start_of = |number: i64| {
        let start = i128::from(number) * i128::from(step_ns);
        // The first bucket of all may begin before the first nanosecond of 64 bits.
        i64::try_from(start).unwrap_or(i64::MIN)
    };
    let total = counts.iter().map(|(_, count)| count).sum();
    let (Some((first, _)), Some((last, _))) = (counts.first(), counts.last()) else {
        return Histogram { step_ns, ..Histogram::default() };
    };
    let is_sparse = last.abs_diff(*first) >= buckets_max as u64;
    let mut buckets = Vec::new();
    for (number, count) in counts {
        while !is_sparse && *number > first + buckets.len() as i64 {
            buckets.push((start_of(first + buckets.len() as i64), 0));
        }
        buckets.push((start_of(*number), *count));
    }
    Histogram { step_ns, buckets, is_sparse, total }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn empty_buckets_are_included_when_few() {
        let found = filled(10, &[(-1, 2), (2, 1)], 4);
        assert_eq!(
            (found.buckets, found.is_sparse, found.total),
            (vec![(-10, 2), (0, 0), (10, 0), (20, 1)], false, 3)
        );
        let found = filled(10, &[(-1, 2), (3, 1)], 4);
        assert_eq!((found.buckets, found.is_sparse), (vec![(-10, 2), (30, 1)], true));
        let found = filled(i64::MAX as u64, &[(-2, 1), (1, 1)], 4);
        assert_eq!(found.buckets, [(i64::MIN, 1), (-i64::MAX, 0), (0, 0), (i64::MAX, 1)]);
        assert_eq!(filled(10, &[], 4), Histogram { step_ns: 10, ..Histogram::default() });
    }
}
