//! Object store health, derived from batch uploads and from small probe requests when there are no uploads or
//! none completes.
//!
//! A store is *unavailable* when it does not respond. Entries are then rejected and waiting reads fail. A
//! store that responds with an error (a full disk, a wrong key) or throttles is not unavailable, and each
//! write finds out whether the error persists. Not handled here: what happens to batches during an outage
//! (`siltstone-ingest`).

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
    /// The probe timeout, which is also the probe interval. After a timeout, entries are rejected until the
    /// store responds.
    pub probe_timeout_ms: u64,
}

impl Default for StorageConfig {
    fn default() -> Self {
        Self { probe_timeout_ms: 700 }
    }
}

/// The reason why writes are currently failing.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct StorageOutage {
    /// The error message.
    pub cause: String,
    /// Whether only a restart of the process can fix it.
    pub is_permanent: bool,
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
    write_error: Arc<Mutex<Option<(StorageOutage, Instant)>>>,
    unavailable: Arc<watch::Sender<Option<StoreUnavailable>>>,
    times: Arc<Mutex<RequestTimes>>,
    probe_timeout: Duration,
}

/// The start times of the latest put, the latest completed put, and the latest completed request of any kind.
#[derive(Clone, Copy)]
struct RequestTimes {
    put: Instant,
    put_done: Instant,
    responded_at: Instant,
    /// The current probe timeout. It adapts, so that a slow store is not considered unavailable.
    adaptive_timeout: Duration,
}

/// The requests used to probe the store.
pub struct StoreProber {
    pub store: Arc<dyn ObjectStore>,
    /// Any key, whether it exists or not.
    pub head: ObjectKey,
    /// The key for write probes, if the process writes. It is otherwise unused, always gets the same bytes,
    /// and is collected with its epoch's orphans.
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
        let (now, probe_timeout) = (Instant::now(), Duration::from_millis(config.probe_timeout_ms));
        let times = Arc::new(Mutex::new(RequestTimes {
            put: now,
            put_done: now,
            responded_at: now,
            adaptive_timeout: probe_timeout,
        }));
        Self {
            write_error: Arc::default(),
            unavailable: Arc::new(watch::Sender::new(None)),
            times,
            probe_timeout,
        }
    }

    /// The timeout for a small put, short enough that its senders get an error before their own timeout.
    pub fn put_max(&self) -> Duration {
        (2 * self.times.lock().adaptive_timeout)
            .clamp(3 * self.probe_timeout, TIMEOUT_FACTOR_MAX * self.probe_timeout)
    }

    /// Returns the error if the store is unavailable, or if a write failed recently and none has succeeded
    /// since.
    pub fn outage(&self) -> Option<StorageOutage> {
        if let Some(unavailable) = &*self.unavailable.borrow() {
            return Some(StorageOutage { cause: unavailable.to_string(), is_permanent: false });
        }
        let write_error = self.write_error.lock();
        write_error
            .as_ref()
            .filter(|(outage, at)| outage.is_permanent || at.elapsed() < BELIEVED)
            .map(|(outage, _)| outage.clone())
    }

    /// Fails while the store is unavailable.
    pub fn check(&self) -> Result<(), StoreUnavailable> {
        self.unavailable.borrow().clone().map_or(Ok(()), Err)
    }

    /// Waits until the store is unavailable.
    pub async fn gone(&self) -> StoreUnavailable {
        let mut unavailable = self.unavailable.subscribe();
        match unavailable.wait_for(Option::is_some).await.map(|unavailable| unavailable.clone()) {
            Ok(Some(unavailable)) => unavailable,
            _ => std::future::pending().await,
        }
    }

    /// Records the start of a put.
    pub fn put_begins(&self) -> Instant {
        let now = Instant::now();
        self.times.lock().put = now;
        now
    }

    /// Records the outcome of a put that started at `begun`.
    pub fn learn(&self, begun: Instant, put: Result<(), &StoreError>) {
        if let Err(error) = put
            && is_unresponsive(error)
        {
            return self.miss(begun, Some(error));
        }
        let mut times = self.times.lock();
        (times.put_done, times.responded_at) = (begun.max(times.put_done), begun.max(times.responded_at));
        drop(times);
        self.found();
        // A throttling store still accepts writes. That needs no operator and is no reason to stop sending.
        if put.is_err_and(|error| error.kind() == ErrorKind::Throttled) {
            return;
        }
        let mut write_error = self.write_error.lock();
        if write_error.as_ref().is_none_or(|(outage, _)| !outage.is_permanent) {
            *write_error = put.err().map(|error| {
                let is_permanent = matches!(error.fault, StoreFault::Stopped { .. });
                (StorageOutage { cause: error.to_string(), is_permanent }, Instant::now())
            });
        }
    }

    /// Records that a request started at `begun` got no response. `error` may give the cause.
    fn miss(&self, begun: Instant, error: Option<&StoreError>) {
        self.unavailable.send_if_modified(|unavailable| {
            let (known, since) = unavailable
                .take()
                .map_or((None, begun), |unavailable| (Some(unavailable.cause), unavailable.since));
            let is_new = known.is_none();
            let silence = || format!("a probe request timed out after {} ms", self.probe_timeout.as_millis());
            let cause = error.map(ToString::to_string).or(known).unwrap_or_else(silence);
            if is_new {
                tracing::warn!(
                    cause,
                    "the object store is not responding; rejecting entries until it recovers"
                );
            }
            *unavailable = Some(StoreUnavailable { cause, since });
            is_new
        });
    }

    fn found(&self) {
        self.unavailable.send_if_modified(|unavailable| {
            let Some(unavailable) = unavailable.take() else { return false };
            tracing::info!(
                away_ms = unavailable.since.elapsed().as_millis(),
                "the object store has recovered; accepting entries again"
            );
            true
        });
    }

    /// Chooses the next probe, or returns `None` if a recent request has shown that the store responds.
    fn question(&self) -> Option<StoreProbe> {
        let times = *self.times.lock();
        if self.unavailable.borrow().is_some() {
            return Some(StoreProbe::Put);
        }
        if times.responded_at.elapsed() < self.probe_timeout {
            return None;
        }
        // A store may serve reads but hang on writes.
        Some(if times.put > times.put_done { StoreProbe::Put } else { StoreProbe::Head })
    }

    /// Probes the store continuously.
    pub async fn follow(self, questions: StoreProber) -> Infallible {
        // Probes may overlap, because the first one's connection may be dead while the store is up.
        let mut probes = FuturesUnordered::new();
        let mut waits_since = None;
        let mut probed_at = Instant::now();
        let mut ticks = tokio::time::interval(self.probe_timeout / 4);
        ticks.set_missed_tick_behavior(MissedTickBehavior::Delay);
        loop {
            tokio::select! {
                biased;
                Some(result) = probes.next() => if let Ok((question, begun, result)) = result {
                    self.hear(&questions, question, begun, result);
                    waits_since = None;
                },
                _ = ticks.tick() => {
                    let RequestTimes { responded_at, adaptive_timeout, .. } = *self.times.lock();
                    // A write may have completed in the meantime.
                    waits_since = waits_since.filter(|since| responded_at < *since);
                    if let Some(since) =
                        waits_since.filter(|since: &Instant| since.elapsed() >= adaptive_timeout)
                    {
                        self.miss(since, None);
                    }
                    if let Some(question) =
                        self.question().filter(|_| probed_at.elapsed() >= self.probe_timeout / 2)
                    {
                        probed_at = Instant::now();
                        waits_since = waits_since.or(Some(probed_at));
                        probes.push(tokio::time::timeout(TIMEOUT_FACTOR_MAX * self.probe_timeout,
                            questions.probe(question)));
                    }
                }
            }
        }
    }

    fn hear(
        &self,
        questions: &StoreProber,
        question: StoreProbe,
        begun: Instant,
        result: Result<(), StoreError>,
    ) {
        if result.is_ok() {
            self.times.lock().adaptive_timeout =
                (SLOWER * begun.elapsed()).clamp(self.probe_timeout, TIMEOUT_FACTOR_MAX * self.probe_timeout);
        }
        match (question, &result) {
            (StoreProbe::Put, result) => self.learn(begun, result.as_ref().copied()),
            (StoreProbe::Head, Err(error)) if is_unresponsive(error) => self.miss(begun, Some(error)),
            (StoreProbe::Head, _) => {
                let mut times = self.times.lock();
                times.responded_at = begun.max(times.responded_at);
                drop(times);
                if questions.put.is_none() {
                    self.found();
                }
            }
        }
    }
}

impl StoreProber {
    /// Sends a probe. Returns its kind, its start time and its result.
    async fn probe(&self, question: StoreProbe) -> (StoreProbe, Instant, Result<(), StoreError>) {
        let begun = Instant::now();
        match (question, &self.put) {
            (StoreProbe::Put, Some(key)) => {
                (StoreProbe::Put, begun, self.store.put(key, Bytes::from_static(QUESTION)).await)
            }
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
