//! The reference semantics of time buckets, and of a query's period.

use super::data::{NOW_NS, Record};
use siltstone_search::native::QueryRequest;
use siltstone_testkit_system::{MONDAY_NS, SECOND_NS};
use std::ops::Range;

const DAY_S: i64 = 86_400;
const MONDAY_S: i64 = MONDAY_NS / SECOND_NS;

/// The arguments of `time`, and their meaning around the time of the entries.
#[derive(Clone, Copy)]
pub(super) struct Buckets {
    pub(super) text: &'static str,
    step_s: i64,
    origin_s: i64,
}

/// In the zone -00:03, a day and a week begin between the entries.
pub(super) const BUCKETS: &[Buckets] = &[
    Buckets { text: "60s", step_s: 60, origin_s: 0 },
    Buckets { text: "7s", step_s: 7, origin_s: 0 },
    Buckets { text: "1w", step_s: 7 * DAY_S, origin_s: MONDAY_S },
    Buckets { text: r#"2m, "Asia/Kathmandu""#, step_s: 120, origin_s: 60 },
    Buckets { text: r#"1d, "-00:03""#, step_s: DAY_S, origin_s: 180 },
    Buckets { text: r#"week, "-00:03""#, step_s: 7 * DAY_S, origin_s: MONDAY_S + 180 },
    Buckets { text: r#"month, "Asia/Tokyo""#, step_s: 31 * DAY_S, origin_s: MONDAY_S - DAY_S - 9 * 3_600 },
];

impl Buckets {
    pub(super) fn containing(self, time_ns: i64) -> Range<i64> {
        let start_ns = time_ns - (time_ns - self.origin_s * SECOND_NS).rem_euclid(self.step_s * SECOND_NS);
        start_ns..start_ns + self.step_s * SECOND_NS
    }

    pub(super) fn starts_ns(self, period: &Range<i64>) -> impl Iterator<Item = i64> {
        (self.containing(period.start).start..period.end).step_by((self.step_s * SECOND_NS) as usize)
    }
}

/// `entries` are ordered oldest first.
pub(super) fn period(request: &QueryRequest, entries: &[Record]) -> Option<Range<i64>> {
    let start_ns = request.start_ns.or(entries.first().map(Record::time_ns))?;
    let last_ns = entries.last().map(|record| record.time_ns() + 1);
    Some(start_ns..request.end_ns.or(request.start_ns.and(Some(NOW_NS))).or(last_ns)?)
}
