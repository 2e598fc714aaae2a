//! The baseline and the window, and the parts of time that they are counted in.

/// Equal parts of the baseline: they show how much a rate varies by itself.
pub const BASELINE_PARTS: usize = 24;

/// Equal parts of the window: they show a short burst in a long window.
pub(crate) const WINDOW_PARTS: usize = 12;

/// Those of the baseline, then those of the window.
pub const PARTS: usize = BASELINE_PARTS + WINDOW_PARTS;

/// Entries in each part.
pub type Series = [u64; PARTS];

const HOUR_NS: i64 = 3_600_000_000_000;

/// The baseline is so many windows long, and an hour at least.
const BASELINE_WINDOWS: i64 = 6;

/// Some 140 years on either side of 1970: lengths between such times fit into 64 bits.
const TIME_NS_MAX: i64 = i64::MAX / 2 - HOUR_NS;

/// Two periods, one right after the other.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub struct Periods {
    /// Where the baseline begins.
    pub baseline_ns: i64,
    /// Where it ends and the window begins.
    pub start_ns: i64,
    /// Where the window ends.
    pub end_ns: i64,
}

impl Periods {
    /// Fills in what a caller left open, and keeps to the time of the logs, whose first and last entry are at `logs_ns`.
    #[must_use]
    pub fn choose(baseline_ns: Option<i64>, start_ns: Option<i64>, end_ns: Option<i64>, logs_ns: (i64, i64), now_ns: i64) -> Self {
        let bounded = |time_ns: i64| time_ns.clamp(-TIME_NS_MAX, TIME_NS_MAX);
        let (first_ns, last_ns, now_ns) = (bounded(logs_ns.0), bounded(logs_ns.1) + 1, bounded(now_ns));
        // Silence until now is a change, but for logs that were imported long after they ended. A clock that is far ahead has no say.
        let latest_ns = if (-HOUR_NS..0).contains(&(now_ns - last_ns)) || now_ns - last_ns > 24 * HOUR_NS { last_ns } else { now_ns };
        let end_ns = end_ns.map_or(latest_ns, |end_ns| bounded(end_ns).min(latest_ns.max(last_ns)));
        let start_ns = start_ns.map_or(end_ns - HOUR_NS, bounded).max(first_ns.min(end_ns - WINDOW_PARTS as i64));
        let end_ns = end_ns.max(start_ns + WINDOW_PARTS as i64);
        let baseline_ns = baseline_ns.unwrap_or(start_ns.saturating_sub((end_ns - start_ns).saturating_mul(BASELINE_WINDOWS).max(HOUR_NS)));
        Self { baseline_ns: baseline_ns.max(first_ns).min(start_ns - BASELINE_PARTS as i64), start_ns, end_ns }
    }

    /// Whether the logs reach back before the window.
    #[must_use]
    pub const fn has_baseline(&self) -> bool {
        self.start_ns - self.baseline_ns > BASELINE_PARTS as i64
    }

    /// For logs that begin within the window: its first fifth becomes the baseline.
    #[must_use]
    pub const fn with_own_baseline(self) -> Self {
        Self { start_ns: self.start_ns + (self.end_ns - self.start_ns - WINDOW_PARTS as i64) / 5, ..self }
    }

    /// Where a part begins; for [`PARTS`], where the last one ends.
    #[must_use]
    pub fn cut_ns(&self, part: usize) -> i64 {
        let between = |from: i64, to: i64, part: usize, parts: usize| from + (i128::from(to - from) * part as i128 / parts as i128) as i64;
        match part.checked_sub(BASELINE_PARTS) {
            None => between(self.baseline_ns, self.start_ns, part, BASELINE_PARTS),
            Some(part) => between(self.start_ns, self.end_ns, part, WINDOW_PARTS),
        }
    }

    /// The length of a part of the window, in parts of the baseline.
    pub(crate) fn part_ratio(&self) -> f64 {
        ((self.end_ns - self.start_ns) as f64 / WINDOW_PARTS as f64) / ((self.start_ns - self.baseline_ns) as f64 / BASELINE_PARTS as f64)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    #[test]
    fn the_window_ends_now_unless_the_logs_are_old_and_the_baseline_keeps_to_the_logs() {
        let hours = |start: Option<i64>, last: i64, now: i64| {
            let periods = Periods::choose(None, start.map(|hour| hour * HOUR_NS), None, (0, last * HOUR_NS), now * HOUR_NS);
            [periods.baseline_ns, periods.start_ns, periods.end_ns].map(|time_ns| time_ns / HOUR_NS)
        };
        assert_eq!(hours(Some(20), 21, 22), [8, 20, 22]);
        assert_eq!(hours(None, 21, 500), [14, 20, 21]);
        assert_eq!(hours(None, 500, 21), [14, 20, 21]);
        assert_eq!(hours(Some(2), 21, 21), [0, 2, 21]);
    }

    fn time() -> impl Strategy<Value = i64> {
        prop_oneof![any::<i64>(), -50..50_i64, Just(i64::MIN), Just(i64::MAX)]
    }

    proptest! {
        #[test]
        fn cuts_ascend_whatever_is_asked(asked in prop::array::uniform3(prop::option::of(time())), logs in (time(), time()), now in time()) {
            let periods = Periods::choose(asked[0], asked[1], asked[2], (logs.0.min(logs.1), logs.0.max(logs.1)), now);
            for periods in [periods, periods.with_own_baseline()] {
                prop_assert!((0..PARTS).all(|part| periods.cut_ns(part) < periods.cut_ns(part + 1)));
            }
        }
    }
}
