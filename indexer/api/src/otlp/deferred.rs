//! Retries for a sender whose namespaces share one queue, such as a node's collector.
//!
//! Rejecting its requests would block the queue for all namespaces. Instead, a bounded number of them are
//! deferred: the other namespaces are stored, the request is rejected, and its retry stores only what was
//! left. The sender needs more consumers than that bound, beyond which limited entries are stored as debt.
//! This state is in memory, so a retry that reaches another indexer stores duplicates.

use parking_lot::Mutex;
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

/// The most deferred requests of one queue, and of one namespace in it.
const QUEUE_REQUESTS_MAX: usize = 800;
const NAMESPACE_REQUESTS_MAX: usize = 600;

/// The most bytes in a queue's deferred requests. They stay in that queue, and the managed collector stops
/// reading all namespaces at about twice as many.
const QUEUE_BYTES_MAX: usize = 96 << 20;

/// The most deferred namespaces in all requests, which bounds the memory.
const RECORDS_MAX: usize = 1 << 16;

/// The longest delay that is suggested to a sender.
const DELAY_MAX: Duration = Duration::from_secs(30);

/// A request that is not retried for this long is forgotten.
const KEPT_MS: i64 = 5 * 60_000;

/// Returns the delay for one of `waiting` requests. The limit admits only one of them after `first`, so
/// their retries are spread out by their digests.
pub(crate) fn retry_delay(first: Duration, waiting: usize, digest: u128) -> Duration {
    let first = first.min(DELAY_MAX);
    let last = first.saturating_mul(waiting as u32).clamp(first, DELAY_MAX);
    first + (last - first).mul_f64(f64::from(digest as u16) / f64::from(u16::MAX))
}

/// Identifies a request across its retries.
#[derive(Clone, Copy, Debug)]
pub(crate) struct QueuedRequest {
    /// The digest of the queue's name, and that of the body.
    pub(crate) queue: u128,
    pub(crate) digest: u128,
    pub(crate) bytes: usize,
}

/// The deferred requests of all queues.
#[derive(Default)]
pub(crate) struct DeferredRequests(Mutex<State>);

#[derive(Default)]
struct State {
    /// By principal and queue, then by digest.
    queues: BTreeMap<(String, u128), Queue>,
    /// By principal, a namespace to which one of its queues has written last.
    written: BTreeMap<String, String>,
    records: usize,
    swept_ms: i64,
}

type Queue = BTreeMap<u128, DeferredRequest>;

#[derive(Default)]
struct DeferredRequest {
    /// The time of the last attempt.
    seen_ms: i64,
    bytes: usize,
    /// The namespaces that wait for a limit.
    names: BTreeSet<String>,
    /// Whether an attempt has stored the other namespaces.
    is_rest_stored: bool,
}

impl DeferredRequests {
    pub(crate) fn last_written(&self, principal: &str) -> Option<String> {
        self.0.lock().written.get(principal).cloned()
    }

    pub(crate) fn note_written(&self, principal: &str, namespace: &str) {
        let written = &mut self.0.lock().written;
        if written.len() >= RECORDS_MAX {
            written.clear();
        }
        written.insert(principal.to_owned(), namespace.to_owned());
    }

    /// Returns the namespaces that earlier attempts left, or `None` for a new request.
    pub(crate) fn left(
        &self,
        principal: &str,
        request: QueuedRequest,
        now_ms: i64,
    ) -> Option<BTreeSet<String>> {
        let mut state = self.0.lock();
        let known = state.queues.get_mut(&(principal.to_owned(), request.queue))?.get_mut(&request.digest)?;
        // Attempts that fail in an outage keep the record too.
        known.seen_ms = now_ms;
        known.is_rest_stored.then(|| known.names.clone())
    }

    /// Takes a place in the backlog for a limited namespace of a request. Returns `false` if there is none.
    pub(crate) fn reserve(&self, principal: &str, request: QueuedRequest, name: &str, now_ms: i64) -> bool {
        let state = &mut *self.0.lock();
        if now_ms - state.swept_ms >= KEPT_MS / 5 {
            let is_recent = |known: &DeferredRequest| now_ms - known.seen_ms < KEPT_MS;
            state.queues.values_mut().for_each(|queue| queue.retain(|_, known| is_recent(known)));
            state.records =
                state.queues.values().flat_map(Queue::values).map(|known| known.names.len()).sum();
            state.queues.retain(|_, queue| !queue.is_empty());
            state.swept_ms = now_ms;
        }
        let key = (principal.to_owned(), request.queue);
        let empty = Queue::new();
        let queue = state.queues.get(&key).unwrap_or(&empty);
        let known = queue.get(&request.digest);
        if known.is_some_and(|known| known.names.contains(name)) {
            return true;
        }
        let bytes = request.bytes + queue.values().map(|known| known.bytes).sum::<usize>();
        let has_room = (known.is_some() || queue.len() < QUEUE_REQUESTS_MAX && bytes <= QUEUE_BYTES_MAX)
            && state.records < RECORDS_MAX
            && queue.values().filter(|known| known.names.contains(name)).count() < NAMESPACE_REQUESTS_MAX;
        if has_room {
            let known = state.queues.entry(key).or_default().entry(request.digest).or_default();
            known.names.insert(name.to_owned());
            (known.seen_ms, known.bytes) = (now_ms, request.bytes);
            state.records += 1;
        }
        has_room
    }

    /// Records that an attempt has stored all but these namespaces, which have their places. Returns the
    /// number of the queue's deferred requests.
    pub(crate) fn defer(&self, principal: &str, request: QueuedRequest, names: BTreeSet<String>) -> usize {
        let state = &mut *self.0.lock();
        let Some(queue) = state.queues.get_mut(&(principal.to_owned(), request.queue)) else { return 0 };
        if let Some(known) = queue.remove(&request.digest) {
            state.records = state.records - known.names.len() + names.len();
            if !names.is_empty() {
                queue.insert(request.digest, DeferredRequest { names, is_rest_stored: true, ..known });
            }
        }
        queue.len()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn retries_of_a_long_backlog_are_spread_evenly() {
        let second = Duration::from_secs(1);
        let mut retries = [0; 31];
        for digest in (0..65_535).step_by(113) {
            retries[retry_delay(second, 580, digest).as_secs() as usize] += 1;
        }
        assert!(retries[1..30].iter().all(|count| (19..=21).contains(count)), "{retries:?}");
        assert_eq!(retry_delay(second, 1, 40_000), second);
        assert_eq!(retry_delay(second, 5, 65_535), 5 * second);
        assert_eq!(retry_delay(100 * second, 2, 40_000), DELAY_MAX);
    }

    #[test]
    fn large_requests_cannot_fill_the_senders_queue() {
        let deferred = DeferredRequests::default();
        let request = |digest| QueuedRequest { queue: 1, digest, bytes: 4 << 20 };
        let reserved = (0..100).filter(|digest| deferred.reserve("collector", request(*digest), "pay", 0));
        assert_eq!(reserved.count(), 24);
    }

    #[test]
    fn queue_and_namespace_have_bounded_deferred_requests() {
        let deferred = DeferredRequests::default();
        let defer = |queue, digest, name: &str, now_ms| {
            deferred.reserve("collector", QueuedRequest { queue, digest, bytes: 1 }, name, now_ms)
        };
        assert_eq!((0..1_000).filter(|digest| defer(1, *digest, "pay", 0)).count(), NAMESPACE_REQUESTS_MAX);
        let others = (1_000..2_000).filter(|digest| defer(1, *digest, "shop", 0)).count();
        assert_eq!(others, QUEUE_REQUESTS_MAX - NAMESPACE_REQUESTS_MAX);
        assert!(defer(1, 0, "pay", 0), "a retry keeps its place");
        assert!(defer(2, 0, "pay", 0), "another queue has its own places");

        let request = QueuedRequest { queue: 1, digest: 1, bytes: 1 };
        assert_eq!(deferred.left("collector", request, 0), None, "a failed attempt is repeated as a whole");
        deferred.defer("collector", request, BTreeSet::from(["pay".to_owned()]));
        assert_eq!(deferred.left("collector", request, 0), Some(BTreeSet::from(["pay".to_owned()])));
        assert_eq!(deferred.left("other", request, 0), None);
        deferred.defer("collector", request, BTreeSet::new());
        assert!(defer(1, 2_000, "pay", 0) && !defer(1, 2_001, "pay", 0), "a stored request frees its place");
        assert!(defer(1, 2_001, "pay", KEPT_MS), "abandoned requests expire");
        assert_eq!(deferred.0.lock().records, 1);
    }
}
