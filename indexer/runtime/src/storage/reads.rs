//! Fails reads while the store is unavailable, so that callers get an error instead of hanging.
//!
//! Not handled here: request timeouts for an available store (`siltstone-store`).

use super::StorageHealth;
use async_trait::async_trait;
use bytes::Bytes;
use siltstone_store::{ListPage, ObjectKey, ObjectStore, StoreError, StoreFault, StoreOperation};
use std::ops::Range;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;
use tokio::time::Instant;

/// Reads fail once the store has been unavailable for this long. Shorter outages are tolerated.
const READS_WAIT: Duration = Duration::from_secs(3);

/// The minimum time given to each read, because a store that fails writes may still serve reads.
const READ_WAIT_MIN: Duration = Duration::from_millis(700);

/// A store wrapper whose reads fail during a prolonged outage.
pub struct ReadStore {
    store: Arc<dyn ObjectStore>,
    health: StorageHealth,
    started: Instant,
    /// When a read last succeeded, counted from `started`. A store that still serves some reads is only busy,
    /// and abandoned reads would be retried and add to its load.
    responded_ms: AtomicU64,
}

impl ReadStore {
    pub fn new(store: Arc<dyn ObjectStore>, health: StorageHealth) -> Self {
        Self { store, health, started: Instant::now(), responded_ms: AtomicU64::new(0) }
    }

    fn responded_at(&self) -> Instant {
        self.started + Duration::from_millis(self.responded_ms.load(Ordering::Relaxed))
    }

    fn note_response(&self) {
        let now_ms = self.started.elapsed().as_millis() as u64;
        // Most reads do not write to the shared cache line.
        if self.responded_ms.load(Ordering::Relaxed) < now_ms {
            self.responded_ms.fetch_max(now_ms, Ordering::Relaxed);
        }
    }

    async fn bounded<T, R>(
        &self,
        operation: StoreOperation,
        key: &(dyn std::fmt::Display + Sync),
        read: R,
    ) -> Result<T, StoreError>
    where
        R: Future<Output = Result<T, StoreError>> + Send,
    {
        let begun = Instant::now();
        let unavailable = async {
            loop {
                let unavailable = self.health.gone().await;
                let responded_at = self.responded_at();
                tokio::time::sleep_until(
                    (unavailable.since.max(responded_at) + READS_WAIT).max(begun + READ_WAIT_MIN),
                )
                .await;
                // The store may have recovered and failed again in the meantime.
                if let Err(still) = self.health.check()
                    && still.since == unavailable.since
                    && self.responded_at() == responded_at
                {
                    return still;
                }
            }
        };
        tokio::select! {
            biased;
            read = read => read.inspect(|_| self.note_response()),
            unavailable = unavailable => Err(StoreFault::Unreachable { place: self.store.place(),
                detail: unavailable.to_string() }.at(operation, &key)),
        }
    }
}

#[async_trait]
impl ObjectStore for ReadStore {
    async fn put(&self, key: &ObjectKey, bytes: Bytes) -> Result<(), StoreError> {
        self.store.put(key, bytes).await
    }

    async fn put_if_absent(&self, key: &ObjectKey, bytes: Bytes) -> Result<(), StoreError> {
        self.store.put_if_absent(key, bytes).await
    }

    async fn get(&self, key: &ObjectKey) -> Result<Bytes, StoreError> {
        self.bounded(StoreOperation::Get, key, self.store.get(key)).await
    }

    async fn get_range(&self, key: &ObjectKey, range: Range<u64>) -> Result<Bytes, StoreError> {
        self.bounded(StoreOperation::GetRange, key, self.store.get_range(key, range)).await
    }

    fn try_get_range(&self, key: &ObjectKey, range: Range<u64>) -> Option<Bytes> {
        self.store.try_get_range(key, range)
    }

    async fn head(&self, key: &ObjectKey) -> Result<u64, StoreError> {
        self.bounded(StoreOperation::Head, key, self.store.head(key)).await
    }

    async fn list(&self, prefix: &str, after: Option<&ObjectKey>) -> Result<ListPage, StoreError> {
        self.bounded(StoreOperation::List, &prefix, self.store.list(prefix, after)).await
    }

    async fn delete(&self, key: &ObjectKey) -> Result<(), StoreError> {
        self.store.delete(key).await
    }

    fn place(&self) -> String {
        self.store.place()
    }
}
