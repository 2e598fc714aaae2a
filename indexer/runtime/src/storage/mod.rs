//! Whether the object store is there. Batches show it, and small requests where there are none or none gets through.
//!
//! A store is *away* when it does not answer: entries are refused until it does, and whoever waits for a read is told. One that answers and refuses
//! (a full disk, a wrong key), or asks to slow down, is not: each write shows by itself whether that still holds. What is deliberately not here: what
//! becomes of batches meanwhile (`ingest`).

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
use siltstone_store::{Fault, ObjectKey, ObjectStore, StoreError};
use std::convert::Infallible;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::watch;
use tokio::time::{Instant, MissedTickBehavior};

/// A refusal is believed for so long; then senders may try again, and show whether it still holds.
const BELIEVED: Duration = Duration::from_secs(30);

/// How the object store is watched.
#[derive(Clone, Copy, Debug)]
pub struct StorageConfig {
    /// A store that has not answered a small request by then is away: entries are refused until it answers. It is asked as often.
    pub answer_ms_max: u64,
}

impl Default for StorageConfig {
    fn default() -> Self {
        Self { answer_ms_max: 700 }
    }
}

/// Why no write succeeds at present.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct StorageTrouble {
    /// What the store said.
    pub cause: String,
    /// Whether only a new start of the process can mend it.
    pub is_for_good: bool,
}

/// A store that does not answer.
#[derive(Clone, PartialEq, Eq, Debug, thiserror::Error)]
#[error("the object store has not answered for {} s ({cause})", .since.elapsed().as_secs())]
pub struct StoreAway {
    cause: String,
    since: Instant,
}

/// What is known of the store. Cheap to clone; clones share it.
#[derive(Clone)]
pub struct StorageHealth {
    refusal: Arc<Mutex<Option<(StorageTrouble, Instant)>>>,
    away: Arc<watch::Sender<Option<StoreAway>>>,
    asked: Arc<Mutex<Asked>>,
    answer_max: Duration,
}

/// When the newest requests began: a put, one that was answered, and anything that was.
#[derive(Clone, Copy)]
struct Asked {
    put: Instant,
    put_done: Instant,
    answered: Instant,
    /// How long a small request may take at present: a store that is slow is not away.
    patience: Duration,
}

/// What the store is asked with.
pub struct Questions {
    pub store: Arc<dyn ObjectStore>,
    /// Any key, whether it exists or not.
    pub head: ObjectKey,
    /// A key that nothing else uses, where the process writes; it always gets the same bytes, and is collected with what else its epoch left behind.
    pub put: Option<ObjectKey>,
}

/// What stands under the key that is put to ask.
const QUESTION: &[u8] = b"does this store take writes?";

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum Question {
    /// Costs a tenth of a put.
    Head,
    Put,
}

/// A small request may take so many times as long as the last one took.
const SLOWER: u32 = 3;

/// But no longer than so many times the usual bound: senders give up after some 5 s.
const PATIENCE_MAX: u32 = 5;

impl StorageHealth {
    /// Nothing is known yet, and all is well.
    pub fn new(config: StorageConfig) -> Self {
        let (now, answer_max) = (Instant::now(), Duration::from_millis(config.answer_ms_max));
        let asked = Arc::new(Mutex::new(Asked { put: now, put_done: now, answered: now, patience: answer_max }));
        Self { refusal: Arc::default(), away: Arc::new(watch::Sender::new(None)), asked, answer_max }
    }

    /// How long a put that is not large may take, so that its senders hear of the end before they give up.
    pub fn put_max(&self) -> Duration {
        (2 * self.asked.lock().patience).clamp(3 * self.answer_max, PATIENCE_MAX * self.answer_max)
    }

    /// The trouble, if the store is away, or if writes were refused lately and none has succeeded since.
    pub fn trouble(&self) -> Option<StorageTrouble> {
        if let Some(away) = &*self.away.borrow() {
            return Some(StorageTrouble { cause: away.to_string(), is_for_good: false });
        }
        let refusal = self.refusal.lock();
        refusal.as_ref().filter(|(trouble, at)| trouble.is_for_good || at.elapsed() < BELIEVED).map(|(trouble, _)| trouble.clone())
    }

    /// Refuses while the store is away.
    pub fn check(&self) -> Result<(), StoreAway> {
        self.away.borrow().clone().map_or(Ok(()), Err)
    }

    /// Waits until the store is away.
    pub async fn gone(&self) -> StoreAway {
        let mut away = self.away.subscribe();
        match away.wait_for(Option::is_some).await.map(|away| away.clone()) {
            Ok(Some(away)) => away,
            _ => std::future::pending().await,
        }
    }

    /// A put begins.
    pub fn put_begins(&self) -> Instant {
        let now = Instant::now();
        self.asked.lock().put = now;
        now
    }

    /// Learns from a put that began at that time.
    pub fn learn(&self, begun: Instant, put: Result<(), &StoreError>) {
        if let Err(error) = put
            && is_no_answer(error)
        {
            return self.miss(begun, Some(error));
        }
        let mut asked = self.asked.lock();
        (asked.put_done, asked.answered) = (begun.max(asked.put_done), begun.max(asked.answered));
        drop(asked);
        self.found();
        // It takes writes, only fewer: nothing that a person should mend, and no reason to send nothing at all.
        if put.is_err_and(|error| error.kind() == ErrorKind::Throttled) {
            return;
        }
        let mut refusal = self.refusal.lock();
        if refusal.as_ref().is_none_or(|(trouble, _)| !trouble.is_for_good) {
            *refusal = put.err().map(|error| {
                let is_for_good = matches!(error.fault, Fault::Stopped { .. });
                (StorageTrouble { cause: error.to_string(), is_for_good }, Instant::now())
            });
        }
    }

    /// The store has not answered what it was asked at that time; an error may tell more.
    fn miss(&self, begun: Instant, error: Option<&StoreError>) {
        self.away.send_if_modified(|away| {
            let (known, since) = away.take().map_or((None, begun), |away| (Some(away.cause), away.since));
            let is_new = known.is_none();
            let silence = || format!("a small request had no answer within {} ms", self.answer_max.as_millis());
            let cause = error.map(ToString::to_string).or(known).unwrap_or_else(silence);
            if is_new {
                tracing::warn!(cause, "the object store does not answer: entries are refused until it does");
            }
            *away = Some(StoreAway { cause, since });
            is_new
        });
    }

    fn found(&self) {
        self.away.send_if_modified(|away| {
            let Some(away) = away.take() else { return false };
            tracing::info!(away_ms = away.since.elapsed().as_millis(), "the object store answers again: entries are taken in");
            true
        });
    }

    /// What shows how the store is, unless a write has just done so.
    fn question(&self) -> Option<Question> {
        let asked = *self.asked.lock();
        if self.away.borrow().is_some() {
            return Some(Question::Put);
        }
        if asked.answered.elapsed() < self.answer_max {
            return None;
        }
        // A store may answer reads and hang on writes.
        Some(if asked.put > asked.put_done { Question::Put } else { Question::Head })
    }

    /// Asks the store again and again.
    pub async fn follow(self, questions: Questions) -> Infallible {
        // Several at once: the connection of the first may be dead, though the store is not.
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
                    let Asked { answered, patience, .. } = *self.asked.lock();
                    // A write may have shown it meanwhile.
                    waits_since = waits_since.filter(|since| answered < *since);
                    if let Some(since) = waits_since.filter(|since: &Instant| since.elapsed() >= patience) {
                        self.miss(since, None);
                    }
                    if let Some(question) = self.question().filter(|_| asked_at.elapsed() >= self.answer_max / 2) {
                        asked_at = Instant::now();
                        waits_since = waits_since.or(Some(asked_at));
                        asks.push(tokio::time::timeout(PATIENCE_MAX * self.answer_max, questions.ask(question)));
                    }
                }
            }
        }
    }

    fn hear(&self, questions: &Questions, question: Question, begun: Instant, answer: Result<(), StoreError>) {
        if answer.is_ok() {
            self.asked.lock().patience = (SLOWER * begun.elapsed()).clamp(self.answer_max, PATIENCE_MAX * self.answer_max);
        }
        match (question, &answer) {
            (Question::Put, answer) => self.learn(begun, answer.as_ref().copied()),
            (Question::Head, Err(error)) if is_no_answer(error) => self.miss(begun, Some(error)),
            (Question::Head, _) => {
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

impl Questions {
    /// What was asked and when, and the answer.
    async fn ask(&self, question: Question) -> (Question, Instant, Result<(), StoreError>) {
        let begun = Instant::now();
        match (question, &self.put) {
            (Question::Put, Some(key)) => (Question::Put, begun, self.store.put(key, Bytes::from_static(QUESTION)).await),
            _ => (Question::Head, begun, self.store.head(&self.head).await.map(drop)),
        }
    }
}

/// Whether an error says nothing but that there is no answer: a store that refuses is there.
fn is_no_answer(error: &StoreError) -> bool {
    error.kind().is_retryable() && error.kind() != ErrorKind::Throttled
}

#[cfg(test)]
#[path = "health_test.rs"]
mod tests;
