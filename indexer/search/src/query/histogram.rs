//! Counts over time.

use super::search::first_in;
use super::{QueryError, RowFilter, choose_step_ns, in_namespace};
use crate::view::NamespaceView;
use siltstone_query::{Expr, TimeRange};
use siltstone_runtime::usage;
use siltstone_segment::{TimeBuckets, TimeOrder};

/// Buckets of one answer at most: what a screen or a graph can show, many times over.
const BUCKETS_MAX: usize = 20_000;

/// Buckets that an answer has when nobody says how many.
const BUCKETS_DEFAULT: usize = 40;

/// 2001-01-01. Clocks that were never set say 1970, 1980 or 2000: what they dated is counted, and has no say in how long a step is.
const CLOCKS_SET_NS: i64 = 978_307_200 * 1_000_000_000;

/// Exact counts, bucket by bucket.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct Histogram {
    /// The width of a bucket; bucket starts are multiples of it.
    pub step_ns: u64,
    /// Start and count, ascending, from the first bucket with matches to the last.
    pub buckets: Vec<(i64, u64)>,
    /// Buckets without matches are left out: there are too many.
    pub is_sparse: bool,
    /// All matches.
    pub total: u64,
}

/// Counts matches by time. A step of 0 chooses one that gives some 40 buckets over the time of the matches. A step that would give more buckets with
/// matches than an answer has room for gets longer.
pub fn histogram(views: &[NamespaceView], filter: &RowFilter, step_ns: u64) -> Result<Histogram, QueryError> {
    let asked: Vec<_> = views.iter().map(|view| (view, filter.for_namespace(view.name()))).filter(|(_, expr)| *expr != Expr::Nothing).collect();
    let (step_ns, buckets_max) = match step_ns {
        0 => match bounds_of(&asked)? {
            None => return Ok(Histogram::default()),
            // Those of unset clocks besides.
            Some((first_ns, last_ns)) => (choose_step_ns(last_ns.abs_diff(first_ns).into(), BUCKETS_DEFAULT), 2 * BUCKETS_DEFAULT),
        },
        step_ns => (step_ns, BUCKETS_MAX),
    };
    let mut buckets = TimeBuckets::new(step_ns, BUCKETS_MAX);
    for (view, expr) in asked {
        for source in view.sources() {
            usage::check()?;
            source.histogram(&expr, &mut buckets).map_err(in_namespace(view))?;
        }
    }
    let (step_ns, counts) = buckets.finish();
    Ok(filled(step_ns, &counts, buckets_max))
}

/// The times of the first match and of the last; `None` where nothing matches.
pub(super) fn bounds_of(asked: &[(&NamespaceView, Expr)]) -> Result<Option<(i64, i64)>, QueryError> {
    let first = |order: TimeOrder, range: TimeRange| {
        let mut found = None;
        for (view, expr) in asked {
            let expr = if range == TimeRange::ALL { expr.clone() } else { Expr::And(vec![Expr::Time(range), expr.clone()]).simplify() };
            let times = first_in(view, &expr, order, 1, None)?.into_iter().map(|row| order.turn(row.position).timestamp_ns);
            found = found.into_iter().chain(times).max();
        }
        Ok::<_, QueryError>(found.map(|time_ns| order.turn_bounds((time_ns, time_ns)).0))
    };
    let (Some(mut first_ns), Some(last_ns)) = (first(TimeOrder::Oldest, TimeRange::ALL)?, first(TimeOrder::Newest, TimeRange::ALL)?) else {
        return Ok(None);
    };
    if (first_ns..=last_ns).contains(&CLOCKS_SET_NS) {
        first_ns = first(TimeOrder::Oldest, TimeRange { start_ns: CLOCKS_SET_NS, ..TimeRange::ALL })?.unwrap_or(last_ns);
    }
    Ok(Some((first_ns, last_ns)))
}

/// The buckets with those between them that are empty, where all of them are few enough.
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
    fn empty_buckets_are_there_as_long_as_they_are_few() {
        let found = filled(10, &[(-1, 2), (2, 1)], 4);
        assert_eq!((found.buckets, found.is_sparse, found.total), (vec![(-10, 2), (0, 0), (10, 0), (20, 1)], false, 3));
        let found = filled(10, &[(-1, 2), (3, 1)], 4);
        assert_eq!((found.buckets, found.is_sparse), (vec![(-10, 2), (30, 1)], true));
        let found = filled(i64::MAX as u64, &[(-2, 1), (1, 1)], 4);
        assert_eq!(found.buckets, [(i64::MIN, 1), (-i64::MAX, 0), (0, 0), (i64::MAX, 1)]);
        assert_eq!(filled(10, &[], 4), Histogram { step_ns: 10, ..Histogram::default() });
    }
}
