//! Object store health, derived from batch uploads and from small probe requests when there are no uploads or none completes.
//!
//! A store is *unavailable* when it does not respond. Entries are then rejected and waiting reads fail. A store that responds with an error (a
//! full disk, a wrong key) or throttles is not unavailable, and each write finds out whether the error persists. Not handled here: what happens
//! to batches during an outage (`siltstone-ingest`).

mod cache;
mod reads;

pub use cache::{CacheConfig, CacheDirectory};

pub use cache::DiskCache;
pub use reads::ReadStore;

use bytes::Bytes;
use futures::StreamExt;
use futures::stream::FuturesUnordered;
use parking_lot::Mutex;
use siltstone_core::ErrorKind;
use siltstone_store::{ObjectKey, ObjectStore, StoreError, StoreFault};
use std::convert::Infallible;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::watch;
use tokio::time::{Instant, MissedTickBehavior};

/// How long a write error is reported. After that, senders may retry and find out whether it persists.
const BELIEVED: Duration = Duration::from_secs(30);

/// Configuration of the object store health checks.
#[derive(Clone, Copy, Debug)]
pub struct StorageConfig {
    /// The probe timeout, which is also the probe interval. After a timeout, entries are rejected until the store responds.
    pub answer_ms_max: u64,
}

impl Default for StorageConfig {
    fn default() -> Self {
        Self { answer_ms_max: 700 }
    }
}

/// The reason why writes are currently failing.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct StorageOutage {
    /// The error message.
    pub cause: String,
    /// Whether only a restart of the process can fix it.
    pub is_for_good: bool,
}

/// The error for an unresponsive store.
#[derive(Clone, PartialEq, Eq, Debug, thiserror::Error)]
#[error("the object store has not responded for {} s ({cause})", .since.elapsed().as_secs())]
pub struct StoreUnavailable {
    cause: String,
    since: Instant,
}

/// The health of the store. Cheap to clone; clones share state.
#[derive(Clone)]
pub struct StorageHealth {
    refusal: Arc<Mutex<Option<(StorageOutage, Instant)>>>,
    away: Arc<watch::Sender<Option<StoreUnavailable>>>,
    asked: Arc<Mutex<RequestTimes>>,
    answer_max: Duration,
}

/// The start times of the latest put, the latest completed put, and the latest completed request of any kind.
#[derive(Clone, Copy)]
struct RequestTimes {
    put: Instant,
    put_done: Instant,
    answered: Instant,
    /// The current probe timeout. It adapts, so that a slow store is not considered unavailable.
    patience: Duration,
}

/// The requests used to probe the store.
pub struct StoreProber {
    pub store: Arc<dyn ObjectStore>,
    /// Any key, whether it exists or not.
    pub head: ObjectKey,
    /// The key for write probes, if the process writes. It is otherwise unused, always gets the same bytes, and is collected with its epoch's
    /// orphans.
    pub put: Option<ObjectKey>,
}

/// The contents of the write probe.
const QUESTION: &[u8] = b"does this store take writes?";

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum StoreProbe {
    /// Costs a tenth of a put.
    Head,
    Put,
}

/// The probe timeout as a multiple of the previous probe's duration.
const SLOWER: u32 = 3;

/// The maximum probe timeout as a multiple of the configured one. Senders time out after about 5 s.
const TIMEOUT_FACTOR_MAX: u32 = 5;

impl StorageHealth {
    /// Starts in the healthy state.
    pub fn new(config: StorageConfig) -> Self {
        let (now, answer_max) = (Instant::now(), Duration::from_millis(config.answer_ms_max));
        let asked = Arc::new(Mutex::new(RequestTimes { put: now, put_done: now, answered: now, patience: answer_max }));
        Self { refusal: Arc::default(), away: Arc::new(watch::Sender::new(None)), asked, answer_max }
    }

    /// The timeout for a small put, short enough that its senders get an error before their own timeout.
    pub fn put_max(&self) -> Duration {
        (2 * self.asked.lock().patience).clamp(3 * self.answer_max, TIMEOUT_FACTOR_MAX * self.answer_max)
    }

    /// Returns the error if the store is unavailable, or if a write failed recently and none has succeeded since.
    pub fn trouble(&self) -> Option<StorageOutage> {
        if let Some(away) = &*self.away.borrow() {
            return Some(StorageOutage { cause: away.to_string(), is_for_good: false });
        }
        let refusal = self.refusal.lock();
        refusal.as_ref().filter(|(trouble, at)| trouble.is_for_good || at.elapsed() < BELIEVED).map(|(trouble, _)| trouble.clone())
    }

    /// Fails while the store is unavailable.
    pub fn check(&self) -> Result<(), StoreUnavailable> {
        self.away.borrow().clone().map_or(Ok(()), Err)
    }

    /// Waits until the store is unavailable.
    pub async fn gone(&self) -> StoreUnavailable {
        let mut away = self.away.subscribe();
        match away.wait_for(Option::is_some).await.map(|away| away.clone()) {
            Ok(Some(away)) => away,
            _ => std::future::pending().await,
        }
    }

    /// Records the start of a put.
    pub fn put_begins(&self) -> Instant {
        let now = Instant::now();
        self.asked.lock().put = now;
        now
    }

    /// Records the outcome of a put that started at `begun`.
    pub fn learn(&self, begun: Instant, put: Result<(), &StoreError>) {
        if let Err(error) = put
            && is_unresponsive(error)
        {
            return self.miss(begun, Some(error));
        }
        let mut asked = self.asked.lock();
        (asked.put_done, asked.answered) = (begun.max(asked.put_done), begun.max(asked.answered));
        drop(asked);
        self.found();
        // A throttling store still accepts writes. That needs no operator and is no reason to stop sending.
        if put.is_err_and(|error| error.kind() == ErrorKind::Throttled) {
            return;
        }
        let mut refusal = self.refusal.lock();
        if refusal.as_ref().is_none_or(|(trouble, _)| !trouble.is_for_good) {
            *refusal = put.err().map(|error| {
                let is_for_good = matches!(error.fault, StoreFault::Stopped { .. });
                (StorageOutage { cause: error.to_string(), is_for_good }, Instant::now())
            });
        }
    }

    /// Records that a request started at `begun` got no response. `error` may give the cause.
    fn miss(&self, begun: Instant, error: Option<&StoreError>) {
        self.away.send_if_modified(|away| {
            let (known, since) = away.take().map_or((None, begun), |away| (Some(away.cause), away.since));
            let is_new = known.is_none();
            let silence = || format!("a probe request timed out after {} ms", self.answer_max.as_millis());
            let cause = error.map(ToString::to_string).or(known).unwrap_or_else(silence);
            if is_new {
                tracing::warn!(cause, "the object store is not responding; rejecting entries until it recovers");
            }
            *away = Some(StoreUnavailable { cause, since });
            is_new
        });
    }

    fn found(&self) {
        self.away.send_if_modified(|away| {
            let Some(away) = away.take() else { return false };
            tracing::info!(away_ms = away.since.elapsed().as_millis(), "the object store has recovered; accepting entries again");
            true
        });
    }

    /// Chooses the next probe, or returns `None` if a recent request has shown that the store responds.
    fn question(&self) -> Option<StoreProbe> {
        let asked = *self.asked.lock();
        if self.away.borrow().is_some() {
            return Some(StoreProbe::Put);
        }
        if asked.answered.elapsed() < self.answer_max {
            return None;
        }
        // A store may serve reads but hang on writes.
        Some(if asked.put > asked.put_done { StoreProbe::Put } else { StoreProbe::Head })
    }

    /// Probes the store continuously.
    pub async fn follow(self, questions: StoreProber) -> Infallible {
        // Probes may overlap, because the first one's connection may be dead while the store is up.
        let mut asks = FuturesUnordered::new();
        let mut waits_since = None;
        let mut asked_at = Instant::now();
        let mut looks = tokio::time::interval(self.answer_max / 4);
        looks.set_missed_tick_behavior(MissedTickBehavior::Delay);
        loop {
            tokio::select! {
                biased;
                Some(answer) = asks.next() => if let Ok((question, begun, answer)) = answer {
                    self.hear(&questions, question, begun, answer);
                    waits_since = None;
                },
                _ = looks.tick() => {
                    let RequestTimes { answered, patience, .. } = *self.asked.lock();
                    // A write may have completed in the meantime.
                    waits_since = waits_since.filter(|since| answered < *since);
                    if let Some(since) = waits_since.filter(|since: &Instant| since.elapsed() >= patience) {
                        self.miss(since, None);
                    }
                    if let Some(question) = self.question().filter(|_| asked_at.elapsed() >= self.answer_max / 2) {
                        asked_at = Instant::now();
                        waits_since = waits_since.or(Some(asked_at));
                        asks.push(tokio::time::timeout(TIMEOUT_FACTOR_MAX * self.answer_max, questions.ask(question)));
                    }
                }
            }
        }
    }

    fn hear(&self, questions: &StoreProber, question: StoreProbe, begun: Instant, answer: Result<(), StoreError>) {
        if answer.is_ok() {
            self.asked.lock().patience = (SLOWER * begun.elapsed()).clamp(self.answer_max, TIMEOUT_FACTOR_MAX * self.answer_max);
        }
        match (question, &answer) {
            (StoreProbe::Put, answer) => self.learn(begun, answer.as_ref().copied()),
            (StoreProbe::Head, Err(error)) if is_unresponsive(error) => self.miss(begun, Some(error)),
            (StoreProbe::Head, _) => {
                let mut asked = self.asked.lock();
                asked.answered = begun.max(asked.answered);
                drop(asked);
                if questions.put.is_none() {
                    self.found();
                }
            }
        }
    }
}

impl StoreProber {
    /// Sends a probe. Returns its kind, its start time and its result.
    async fn ask(&self, question: StoreProbe) -> (StoreProbe, Instant, Result<(), StoreError>) {
        let begun = Instant::now();
        match (question, &self.put) {
            (StoreProbe::Put, Some(key)) => (StoreProbe::Put, begun, self.store.put(key, Bytes::from_static(QUESTION)).await),
            _ => (StoreProbe::Head, begun, self.store.head(&self.head).await.map(drop)),
        }
    }
}

/// Whether an error means that the store did not respond, as opposed to rejecting the request.
fn is_unresponsive(error: &StoreError) -> bool {
    error.kind().is_retryable() && error.kind() != ErrorKind::Throttled
}

#[cfg(test)]
#[path = "health_test.rs"]
mod tests;
