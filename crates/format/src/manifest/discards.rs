//! The periods in which a namespace's entries were discarded, stored as a setting, so that query results can
//! report the gaps.

use super::Manifest;
use crate::envelope::{EnvelopeError, EnvelopeKind};
use serde::{Deserialize, Serialize};
use siltstone_core::NamespaceId;

const KEY_PREFIX: &str = "discards/";

const RECORD: EnvelopeKind = EnvelopeKind { what: "discarded periods", magic: *b"SLdp", version: 1 };

/// Periods are whole minutes, so a namespace that discards continuously changes its record once a minute.
const MINUTE_NS: i64 = 60_000_000_000;

/// The most periods of one cause. Beyond it, the closest two are joined.
const PERIODS_MAX: usize = 64;

/// Why entries were discarded.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub enum DiscardCause {
    /// The storage quota was reached.
    Quota,
    /// A sampling rule.
    Sampling,
    /// A rate limit with the policy `drop`.
    RateLimit,
}

impl DiscardCause {
    /// All causes.
    pub const ALL: [Self; 3] = [Self::Quota, Self::Sampling, Self::RateLimit];
}

/// Covers the timestamps of all discarded entries of a namespace.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
pub struct DiscardedPeriods {
    /// By cause: the first and the last minute of each period, ascending and not adjacent.
    minutes: [Vec<(i64, i64)>; 3],
}

impl DiscardedPeriods {
    /// The key of a namespace's setting. It has the id, so that the record follows a rename.
    #[must_use]
    pub fn key(namespace: NamespaceId) -> String {
        format!("{KEY_PREFIX}{}", namespace.0)
    }

    /// Decodes a setting's value.
    pub fn decode(bytes: &[u8]) -> Result<Self, EnvelopeError> {
        RECORD.decode(bytes)
    }

    /// Encodes the periods as a setting's value.
    ///
    /// # Panics
    /// Never: their number is bounded.
    #[must_use]
    pub fn encode(&self) -> Vec<u8> {
        RECORD.encode(self).expect("a few hundred numbers fit one record")
    }

    /// Adds the period from the first to the last timestamp.
    pub fn add(&mut self, cause: DiscardCause, (first_ns, last_ns): (i64, i64)) {
        self.add_minutes(cause, (first_ns.div_euclid(MINUTE_NS), last_ns.div_euclid(MINUTE_NS)));
    }

    /// Adds all periods of another record.
    pub fn add_all(&mut self, other: &Self) {
        for cause in DiscardCause::ALL {
            other.minutes[cause as usize].iter().for_each(|period| self.add_minutes(cause, *period));
        }
    }

    fn add_minutes(&mut self, cause: DiscardCause, period: (i64, i64)) {
        let periods = &mut self.minutes[cause as usize];
        periods.insert(periods.partition_point(|known| *known < period), period);
        periods.dedup_by(|next, previous| {
            let is_joined = next.0 <= previous.1.saturating_add(1);
            if is_joined {
                previous.1 = previous.1.max(next.1);
            }
            is_joined
        });
        if periods.len() > PERIODS_MAX
            && let Some(at) = (1..periods.len()).min_by_key(|&at| periods[at].0.abs_diff(periods[at - 1].1))
        {
            periods[at - 1].1 = periods.remove(at).1;
        }
    }

    /// The first and the last nanosecond of each period with this cause, ascending.
    pub fn of(&self, cause: DiscardCause) -> impl Iterator<Item = (i64, i64)> {
        self.minutes[cause as usize].iter().map(|(first, last)| {
            (first.saturating_mul(MINUTE_NS), last.saturating_mul(MINUTE_NS).saturating_add(MINUTE_NS - 1))
        })
    }
}

impl Manifest {
    /// Whether any namespace has discarded entries.
    #[must_use]
    pub fn has_discards(&self) -> bool {
        use std::ops::Bound::{Included, Unbounded};
        let mut from = self.settings.range::<str, _>((Included(KEY_PREFIX), Unbounded));
        from.next().is_some_and(|(key, _)| key.starts_with(KEY_PREFIX))
    }

    /// The periods in which a namespace has discarded entries. A value that cannot be decoded has none.
    #[must_use]
    pub fn discards(&self, namespace: NamespaceId) -> DiscardedPeriods {
        let setting = self.settings.get(DiscardedPeriods::key(namespace).as_str());
        setting.and_then(|setting| DiscardedPeriods::decode(&setting.value).ok()).unwrap_or_default()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    #[test]
    fn adjacent_minutes_join_and_keep_their_encoding() {
        let mut periods = DiscardedPeriods::default();
        for minute in [5, 2, 1] {
            periods.add(DiscardCause::Sampling, (minute * MINUTE_NS + 7, minute * MINUTE_NS + 9));
        }
        let bytes = periods.encode();
        assert_eq!((&bytes[..6], &bytes[14..]), (&b"SLdp\x01\0"[..], &[0, 2, 2, 4, 10, 10, 0][..]));
        assert_eq!(DiscardedPeriods::decode(&bytes), Ok(periods));
        assert_eq!(DiscardedPeriods::key(NamespaceId(17)), "discards/17");
    }

    proptest! {
        #[test]
        fn every_timestamp_stays_covered_by_a_bounded_number_of_periods(
            times in prop::collection::vec(-400 * MINUTE_NS..400 * MINUTE_NS, 0..300),
            noise: Vec<u8>,
        ) {
            let mut periods = DiscardedPeriods::default();
            times.iter().for_each(|time| periods.add(DiscardCause::Quota, (*time, *time)));
            let found: Vec<_> = periods.of(DiscardCause::Quota).collect();
            prop_assert!(found.len() <= PERIODS_MAX && found.is_sorted());
            for time in times {
                prop_assert!(found.iter().any(|(first, last)| (*first..=*last).contains(&time)));
            }
            drop(DiscardedPeriods::decode(&noise));
        }
    }
}
