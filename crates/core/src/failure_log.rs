//! Rate-limits log messages about recurring failures.
//!
//! An unavailable member is called many times per second. The failure is logged when it starts, at most once a minute while it lasts, and when it
//! ends, so that repeated lines do not flood the log.
//!
//! Not handled here: writing the log and reading the clock.

use std::collections::BTreeMap;
use std::time::{Duration, Instant};

/// Minimum interval between reports of the same failure.
const TELL_EVERY: Duration = Duration::from_secs(60);

/// Maximum number of reasons remembered per key, because some reasons contain text that changes every time.
const REASONS_MAX: usize = 8;

/// Tracks ongoing failures by key and decides when to log them.
#[derive(Debug)]
pub struct FailureLogLimiter<K>(BTreeMap<K, ReportedFailure>);

#[derive(Debug)]
struct ReportedFailure {
    /// Start of the failure; `None` if it has ended, or recurred so soon that it was not reported.
    since: Option<Instant>,
    /// The reasons that were reported, and when.
    told: Vec<(String, Instant)>,
}

impl<K> Default for FailureLogLimiter<K> {
    fn default() -> Self {
        Self(BTreeMap::new())
    }
}

impl<K> FailureLogLimiter<K>
where
    K: Ord,
{
    /// Records a failure. Returns its duration so far if it should be logged, or `None` if the same reason was reported within the last minute.
    pub fn note(&mut self, with: K, reason: &str, now: Instant) -> Option<Duration> {
        let trouble = self.0.entry(with).or_insert_with(|| ReportedFailure { since: None, told: Vec::new() });
        trouble.told.retain(|(_, at)| now.saturating_duration_since(*at) < TELL_EVERY);
        if trouble.told.len() >= REASONS_MAX || trouble.told.iter().any(|(told, _)| is_same(told, reason)) {
            return None;
        }
        trouble.told.push((reason.to_owned(), now));
        Some(now.saturating_duration_since(*trouble.since.get_or_insert(now)))
    }

    /// Records a success. Returns the duration of the failure that ended, if its start was reported.
    pub fn end(&mut self, with: &K, now: Instant) -> Option<Duration> {
        let since = self.0.get_mut(with)?.since.take()?;
        Some(now.saturating_duration_since(since))
    }
}

/// Compares reasons ignoring digits, because times and ports vary.
fn is_same(told: &str, reason: &str) -> bool {
    told.chars().filter(|char| !char.is_ascii_digit()).eq(reason.chars().filter(|char| !char.is_ascii_digit()))
}

#[cfg(test)]
mod tests {
    use super::*;

    const SECOND: Duration = Duration::from_secs(1);

    #[test]
    fn what_lasts_is_told_when_it_begins_once_a_minute_and_when_it_ends() {
        let (begun, mut troubles) = (Instant::now(), FailureLogLimiter::default());
        let told: Vec<u64> =
            (0..1_500).filter_map(|tick| troubles.note(2, "refused", begun + tick * SECOND / 10)).map(|lasted| lasted.as_secs()).collect();
        assert_eq!(told, [0, 60, 120]);
        assert_eq!(troubles.note(3, "refused", begun), Some(Duration::ZERO), "another thing");
        assert_eq!(troubles.end(&2, begun + 150 * SECOND), Some(150 * SECOND));
        assert_eq!(troubles.end(&2, begun + 151 * SECOND), None, "it is over once");
        assert_eq!(troubles.end(&4, begun), None, "nothing went wrong");
    }

    #[test]
    fn each_reason_is_told_and_reasons_that_alternate_are_told_once_a_minute() {
        let (begun, mut troubles) = (Instant::now(), FailureLogLimiter::default());
        let reasons = ["refused", "timed out"];
        let told: Vec<&str> = (0..1_000)
            .map(|tick| (tick, reasons[tick % 2]))
            .filter(|(tick, reason)| troubles.note((), reason, begun + *tick as u32 * SECOND / 10).is_some())
            .map(|(_, reason)| reason)
            .collect();
        assert_eq!(told, ["refused", "timed out", "refused", "timed out"]);
    }

    #[test]
    fn what_comes_and_goes_many_times_a_second_or_changes_its_words_is_no_flood() {
        let (begun, mut troubles) = (Instant::now(), FailureLogLimiter::default());
        let mut lines = 0;
        for tick in 0..600 {
            let now = begun + tick * SECOND / 10;
            lines += usize::from(troubles.note("flaps", "refused", now).is_some()) + usize::from(troubles.end(&"flaps", now).is_some());
        }
        assert_eq!(lines, 2);
        let told = (0..600).filter(|tick| troubles.note("port", &format!("port {tick}"), begun + *tick * SECOND / 10).is_some());
        assert_eq!(told.count(), 1);
        let told = (0..600).filter(|tick| troubles.note("words", &"word ".repeat(*tick as usize), begun + *tick * SECOND / 10).is_some());
        assert_eq!(told.count(), REASONS_MAX);
    }
}
