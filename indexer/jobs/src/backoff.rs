//! Skips the inputs of failed work for a growing time, so that they do not block other inputs.

use rustc_hash::FxHashMap;
use std::hash::Hash;
use std::time::Duration;
use tokio::time::Instant;

/// Problems stay listed only while they recur.
const DELAY_MAX: Duration = Duration::from_secs(60);

/// An input that has not failed for this long is forgotten, because it has probably been replaced.
const FORGOTTEN_AFTER: Duration = Duration::from_secs(600);

struct Failure {
    at: Instant,
    delay: Duration,
}

/// The inputs of one job that have failed.
pub(crate) struct Backoff<K> {
    first_delay: Duration,
    failures: FxHashMap<K, Failure>,
}

impl<K: Eq + Hash> Backoff<K> {
    pub(crate) fn new(first_delay: Duration) -> Self {
        Self { first_delay, failures: FxHashMap::default() }
    }

    /// Records a failure, and doubles the delay of inputs that have failed before.
    pub(crate) fn note(&mut self, inputs: impl IntoIterator<Item = K>) {
        let at = Instant::now();
        self.failures.retain(|_, failure| at < failure.at + FORGOTTEN_AFTER);
        for input in inputs {
            let delay =
                self.failures.get(&input).map_or(self.first_delay, |last| DELAY_MAX.min(2 * last.delay));
            self.failures.insert(input, Failure { at, delay });
        }
    }

    /// Whether an input should be retried on its own, because it may be the cause of a failure.
    pub(crate) fn has_failed(&self, input: &K) -> bool {
        self.failures.contains_key(input)
    }

    pub(crate) fn is_waiting(&self, input: &K) -> bool {
        self.failures.get(input).is_some_and(|failure| Instant::now() < failure.at + failure.delay)
    }

    /// Waits until an input may be retried that was still waiting at `planned_at`.
    pub(crate) async fn next_retry(&self, planned_at: Instant) {
        let retries = self.failures.values().map(|failure| failure.at + failure.delay);
        let next = retries.filter(|at| *at > planned_at).min();
        match next {
            Some(at) => tokio::time::sleep_until(at).await,
            None => std::future::pending().await,
        }
    }
}
