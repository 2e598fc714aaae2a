//! The value of a retention setting. A shorter retention is stored with the time at which it takes effect, so
//! one write schedules it, and one write undoes it.

use super::retention::{RECORD, RETENTION_HOURS_MAX, Retention};
use crate::envelope::{EnvelopeError, EnvelopeKind};

/// How long an unconfirmed shortening can be undone.
pub const RETENTION_DELAY_MS: i64 = 24 * 3_600_000;

/// Requires [`StorageVersion::V4`](super::StorageVersion::V4).
const PENDING_RECORD: EnvelopeKind = EnvelopeKind { version: 2, ..RECORD };

/// The target, the previous retention, the time and the entries. A retention is its hours, as in version 1.
type PendingPayload = (Option<Option<u32>>, Option<Option<u32>>, i64, u64);

/// A shortening that was not confirmed.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct PendingRetention {
    /// The retention that it replaces; `None` for the default.
    pub previous: Option<Retention>,
    /// When it takes effect, in milliseconds since the Unix epoch.
    pub effective_at_ms: i64,
    /// An upper bound on the entries that it deletes, as counted when it was requested.
    pub entries: u64,
}

/// The retention setting of a namespace, or of the default. The default value stands for no setting.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub struct RetentionSchedule {
    /// The retention that was last requested; `None` for the default.
    pub target: Option<Retention>,
    /// Set if the target was delayed. It remains after its time.
    pub pending: Option<PendingRetention>,
}

impl RetentionSchedule {
    /// Interprets a setting value. One that cannot be decoded means forever.
    #[must_use]
    pub fn of(value: Option<&[u8]>) -> Self {
        let forever = Self { target: Some(Retention::Forever), pending: None };
        value.map_or_else(Self::default, |bytes| Self::decode(bytes).unwrap_or(forever))
    }

    /// Decodes a setting value, accepting only its canonical encoding.
    pub fn decode(bytes: &[u8]) -> Result<Self, EnvelopeError> {
        if RECORD.version_of(bytes) == Some(RECORD.version) {
            return Ok(Self { target: Some(Retention::decode(bytes)?), pending: None });
        }
        let (target, previous, effective_at_ms, entries): PendingPayload = PENDING_RECORD.decode(bytes)?;
        // Hours that are out of range change here, and then fail the comparison.
        let bounded = |hours: u32| Retention::Hours(hours.clamp(1, RETENTION_HOURS_MAX));
        let [target, previous] =
            [target, previous].map(|own| own.map(|hours| hours.map_or(Retention::Forever, bounded)));
        let schedule =
            Self { target, pending: Some(PendingRetention { previous, effective_at_ms, entries }) };
        match schedule.encode().as_deref() == Some(bytes) {
            true => Ok(schedule),
            false => Err(EnvelopeError::Payload {
                what: RECORD.what,
                detail: "a number is out of range or has an overlong encoding".into(),
            }),
        }
    }

    /// Encodes the setting value, or returns `None` if there must be no setting.
    ///
    /// # Panics
    /// Never: the record has four numbers.
    #[must_use]
    pub fn encode(self) -> Option<Vec<u8>> {
        let Some(PendingRetention { previous, effective_at_ms, entries }) = self.pending else {
            return self.target.map(Retention::encode);
        };
        let payload: PendingPayload =
            (self.target.map(Retention::hours), previous.map(Retention::hours), effective_at_ms, entries);
        Some(PENDING_RECORD.encode(&payload).expect("four numbers fit one record"))
    }

    /// Returns the shortening if it can still be undone.
    #[must_use]
    pub fn pending_at(self, now_ms: i64) -> Option<PendingRetention> {
        self.pending.filter(|pending| now_ms < pending.effective_at_ms)
    }

    /// Returns the setting that an undo restores, which is the target unless that is pending.
    #[must_use]
    pub fn own_at(self, now_ms: i64) -> Option<Retention> {
        self.pending_at(now_ms).map_or(self.target, |pending| pending.previous)
    }

    /// Returns the retention in effect, given the default's schedule. For the default itself, pass an empty
    /// one.
    #[must_use]
    pub fn effective_at(self, default: Self, now_ms: i64) -> Retention {
        // The default may have changed since the shortening was requested, so either side can be longer.
        let longer = |schedule: Self, fallback| {
            schedule.own_at(now_ms).unwrap_or(fallback).max(schedule.target.unwrap_or(fallback))
        };
        longer(self, longer(default, Retention::Forever))
    }

    /// Returns the retention in effect once nothing is pending.
    #[must_use]
    pub fn eventual(self, default: Self) -> Retention {
        self.target.or(default.target).unwrap_or(Retention::Forever)
    }

    /// Whether changing the target would remove entries earlier than the retention in effect does.
    #[must_use]
    pub fn is_shortened_by(self, target: Option<Retention>, default: Self, now_ms: i64) -> bool {
        Self { target, pending: None }.eventual(default) < self.effective_at(default, now_ms)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const DAY: Option<Retention> = Some(Retention::Hours(24));
    const WEEK: Option<Retention> = Some(Retention::Hours(168));
    const YEAR: Option<Retention> = Some(Retention::Hours(8_760));

    fn fixed(target: Option<Retention>) -> RetentionSchedule {
        RetentionSchedule { target, pending: None }
    }

    fn at_10(previous: Option<Retention>, target: Option<Retention>) -> RetentionSchedule {
        RetentionSchedule {
            target,
            pending: Some(PendingRetention { previous, effective_at_ms: 10, entries: 0 }),
        }
    }

    #[test]
    fn the_longer_retention_applies_until_the_shorter_is_due() {
        for (own, default, expected) in [
            (at_10(YEAR, DAY), fixed(WEEK), [YEAR, DAY]),
            (at_10(YEAR, None), fixed(WEEK), [YEAR, WEEK]),
            (at_10(None, DAY), fixed(None), [Some(Retention::Forever), DAY]),
            (at_10(None, WEEK), fixed(DAY), [WEEK, WEEK]),
            (fixed(None), at_10(YEAR, DAY), [YEAR, DAY]),
            (fixed(WEEK), at_10(YEAR, DAY), [WEEK, WEEK]),
        ] {
            assert_eq!([9, 10].map(|now_ms| Some(own.effective_at(default, now_ms))), expected, "{own:?}");
        }
    }

    #[test]
    fn returning_to_a_default_that_is_or_will_be_shorter_is_a_shortening() {
        let defaults = [fixed(DAY), at_10(YEAR, DAY), fixed(WEEK), fixed(None)];
        assert_eq!(
            defaults.map(|default| fixed(WEEK).is_shortened_by(None, default, 9)),
            [true, true, false, false]
        );
        assert!(!at_10(YEAR, DAY).is_shortened_by(YEAR, fixed(None), 9), "an undo");
    }
}
