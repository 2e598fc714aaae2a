//! Answers of the API server, kept for a minute, and used for longer while it is away. Those in use are renewed in the background,
//! so that a steady caller never waits for the API server.
//!
//! What is deliberately not here: what is asked, and what an answer means.

use crate::access::ReviewError;
use parking_lot::Mutex as ShortMutex;
use quick_cache::sync::Cache;
use siltstone_access::AuthError;
use std::convert::Infallible;
use std::hash::Hash;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::{Mutex, Semaphore};
use tokio::time::{Instant, timeout};

/// An answer is used for so long without asking again: so long does a change of rights take.
const FRESH: Duration = Duration::from_secs(60);
/// From this age on an answer that is used is renewed: early enough to learn, while it is fresh, that the API server hangs.
const RENEWED: Duration = Duration::from_secs(50);
/// An answer is used for so long where there is no new one.
const USABLE: Duration = Duration::from_secs(600);
/// The API server has so long to answer. It takes milliseconds when all is well.
const WAIT: Duration = Duration::from_secs(5);
/// The same where there is an answer of before: its caller should not notice that the API server is away.
const WAIT_WITH_ANSWER: Duration = Duration::from_secs(1);
/// After it did not answer, it is left alone for so long.
const LEFT_ALONE: Duration = Duration::from_secs(5);
/// After it did not answer, known callers do not wait for it for so long: until the next question has had its time.
const DOUBTED: Duration = Duration::from_secs(15);
/// Questions at the same time: a crowd of new callers, or of wrong tokens, is no flood there.
const AT_ONCE: usize = 32;

/// What is known about the API server itself.
pub(crate) struct ApiServer {
    /// When it last did not answer, and why.
    away: ShortMutex<Option<(Instant, String)>>,
    at_once: Semaphore,
}

impl Default for ApiServer {
    fn default() -> Self {
        Self { away: ShortMutex::default(), at_once: Semaphore::new(AT_ONCE) }
    }
}

impl ApiServer {
    fn is_away(&self) -> Option<String> {
        self.away.lock().as_ref().filter(|(since, _)| since.elapsed() < LEFT_ALONE).map(|(_, reason)| reason.clone())
    }

    fn is_doubted(&self) -> bool {
        self.away.lock().as_ref().is_some_and(|(since, _)| since.elapsed() < DOUBTED)
    }

    /// Asks, if it seems to be there.
    async fn ask<V>(&self, wait: Duration, question: impl Future<Output = Result<V, ReviewError>>) -> Result<V, String> {
        let _turn = self.at_once.acquire().await.map_err(|closed| closed.to_string())?;
        if let Some(reason) = self.is_away() {
            return Err(reason);
        }
        let error = match timeout(wait, question).await {
            Ok(Ok(answer)) => {
                *self.away.lock() = None;
                return Ok(answer);
            }
            Ok(Err(error)) => error,
            Err(_) => ReviewError::Away { reason: format!("the API server of Kubernetes did not answer within {} s", wait.as_secs()) },
        };
        let reason = error.to_string();
        if let ReviewError::Away { .. } = error {
            tracing::warn!(reason, "who may do what is answered from memory, where it is known");
            *self.away.lock() = Some((Instant::now(), reason.clone()));
        }
        Err(reason)
    }
}

/// Answers to questions of one kind. The least useful ones are forgotten when there are too many.
pub(crate) struct Answers<K, V> {
    slots: Cache<K, Arc<Slot<V>>>,
}

struct Slot<V> {
    known: ShortMutex<Option<(V, Instant)>>,
    /// Who asks holds it, so the same question at the same time is one request.
    turn: Arc<Mutex<()>>,
}

impl<V: Clone> Slot<V> {
    fn younger_than(&self, age: Duration) -> Option<V> {
        self.known.lock().as_ref().filter(|(_, since)| since.elapsed() < age).map(|(answer, _)| answer.clone())
    }

    async fn renew(&self, api: &ApiServer, wait: Duration, question: impl Future<Output = Result<V, ReviewError>>) -> Result<V, String> {
        let answer = api.ask(wait, question).await?;
        *self.known.lock() = Some((answer.clone(), Instant::now()));
        Ok(answer)
    }
}

impl<K, V> Answers<K, V>
where
    K: Clone + Eq + Hash,
    V: Clone + Send + 'static,
{
    pub(crate) fn new(most: usize) -> Self {
        Self { slots: Cache::new(most) }
    }

    /// The answer to `key`, by `question` if it is not known.
    pub(crate) async fn ask<Q>(&self, api: &Arc<ApiServer>, key: K, question: Q) -> Result<V, AuthError>
    where
        Q: Future<Output = Result<V, ReviewError>> + Send + 'static,
    {
        let empty = || Ok::<_, Infallible>(Arc::new(Slot { known: ShortMutex::default(), turn: Arc::default() }));
        let Ok(slot) = self.slots.get_or_insert_with(&key, empty);
        if let Some(answer) = slot.younger_than(RENEWED) {
            return Ok(answer);
        }
        if let Some(answer) = slot.younger_than(if api.is_doubted() { USABLE } else { FRESH }) {
            if let Ok(turn) = Arc::clone(&slot.turn).try_lock_owned() {
                let api = Arc::clone(api);
                tokio::spawn(async move {
                    // After a failure the old answer stands, and the next call tries again.
                    let _ = slot.renew(&api, WAIT_WITH_ANSWER, question).await;
                    drop(turn);
                });
            }
            return Ok(answer);
        }
        let _turn = slot.turn.lock().await;
        if let Some(answer) = slot.younger_than(FRESH) {
            return Ok(answer);
        }
        let stale = slot.younger_than(USABLE);
        let wait = if stale.is_some() { WAIT_WITH_ANSWER } else { WAIT };
        slot.renew(api, wait, question).await.or_else(|reason| stale.ok_or(AuthError::Unavailable { reason }))
    }
}
