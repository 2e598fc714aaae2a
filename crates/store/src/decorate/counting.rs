//! Counts object store requests, which are billed individually.

use crate::error::{StoreError, StoreOperation};
use crate::key::ObjectKey;
use crate::object_store::{ListPage, ObjectStore};
use async_trait::async_trait;
use bytes::Bytes;
use std::ops::Range;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

/// Request counts for all operations, shared between a store and its metrics readers.
#[derive(Debug, Default)]
pub struct StoreMetrics {
    operations: [Counters; StoreOperation::ALL.len()],
}

#[derive(Debug, Default)]
struct Counters {
    requests: AtomicU64,
    failures: AtomicU64,
    bytes: AtomicU64,
}

/// The cumulative counts of one operation.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub struct OperationCounts {
    /// Completed requests, successful or not.
    pub requests: u64,
    /// Requests that failed for any reason, including a missing object.
    pub failures: u64,
    /// Object bytes written or read by successful requests.
    pub bytes: u64,
}

impl StoreMetrics {
    /// The counts of one operation.
    #[must_use]
    pub fn of(&self, operation: StoreOperation) -> OperationCounts {
        let counters = &self.operations[operation as usize];
        OperationCounts {
            requests: counters.requests.load(Ordering::Relaxed),
            failures: counters.failures.load(Ordering::Relaxed),
            bytes: counters.bytes.load(Ordering::Relaxed),
        }
    }

    fn count<T>(
        &self,
        operation: StoreOperation,
        result: &Result<T, StoreError>,
        bytes: impl FnOnce(&T) -> u64,
    ) {
        let counters = &self.operations[operation as usize];
        counters.requests.fetch_add(1, Ordering::Relaxed);
        match result {
            Ok(value) => counters.bytes.fetch_add(bytes(value), Ordering::Relaxed),
            Err(_) => counters.failures.fetch_add(1, Ordering::Relaxed),
        };
    }
}

/// A store wrapper that counts requests.
pub struct CountingStore {
    inner: Arc<dyn ObjectStore>,
    metrics: Arc<StoreMetrics>,
}

impl CountingStore {
    /// Wraps a store; the counts go to `metrics`.
    #[must_use]
    pub fn new(inner: Arc<dyn ObjectStore>, metrics: Arc<StoreMetrics>) -> Self {
        Self { inner, metrics }
    }
}

#[async_trait]
impl ObjectStore for CountingStore {
    async fn put(&self, key: &ObjectKey, bytes: Bytes) -> Result<(), StoreError> {
        let size = bytes.len() as u64;
        let result = self.inner.put(key, bytes).await;
        self.metrics.count(StoreOperation::Put, &result, |()| size);
        result
    }

    async fn put_if_absent(&self, key: &ObjectKey, bytes: Bytes) -> Result<(), StoreError> {
        let size = bytes.len() as u64;
        let result = self.inner.put_if_absent(key, bytes).await;
        self.metrics.count(StoreOperation::PutIfAbsent, &result, |()| size);
        result
    }

    async fn get(&self, key: &ObjectKey) -> Result<Bytes, StoreError> {
        let result = self.inner.get(key).await;
        self.metrics.count(StoreOperation::Get, &result, |bytes| bytes.len() as u64);
        result
    }

    async fn get_range(&self, key: &ObjectKey, range: Range<u64>) -> Result<Bytes, StoreError> {
        let result = self.inner.get_range(key, range).await;
        self.metrics.count(StoreOperation::GetRange, &result, |bytes| bytes.len() as u64);
        result
    }

    fn try_get_range(&self, key: &ObjectKey, range: Range<u64>) -> Option<Bytes> {
        let bytes = self.inner.try_get_range(key, range)?;
        self.metrics.count(StoreOperation::GetRange, &Ok(()), |()| bytes.len() as u64);
        Some(bytes)
    }

    async fn head(&self, key: &ObjectKey) -> Result<u64, StoreError> {
        let result = self.inner.head(key).await;
        self.metrics.count(StoreOperation::Head, &result, |_| 0);
        result
    }

    async fn list(&self, prefix: &str, after: Option<&ObjectKey>) -> Result<ListPage, StoreError> {
        let result = self.inner.list(prefix, after).await;
        self.metrics.count(StoreOperation::List, &result, |_| 0);
        result
    }

    async fn delete(&self, key: &ObjectKey) -> Result<(), StoreError> {
        let result = self.inner.delete(key).await;
        self.metrics.count(StoreOperation::Delete, &result, |()| 0);
        result
    }

    fn place(&self) -> String {
        self.inner.place()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::MemoryStore;

    #[tokio::test]
    async fn requests_failures_and_bytes_are_counted() {
        let metrics = Arc::new(StoreMetrics::default());
        let store = CountingStore::new(Arc::new(MemoryStore::new()), Arc::clone(&metrics));
        let (here, missing) = (ObjectKey::parse("here").unwrap(), ObjectKey::parse("missing").unwrap());
        store.put(&here, Bytes::from_static(b"12345")).await.unwrap();
        store.put_if_absent(&here, Bytes::from_static(b"12345")).await.unwrap_err();
        store.get(&here).await.unwrap();
        store.get(&missing).await.unwrap_err();
        store.get_range(&here, 1..3).await.unwrap();
        store.head(&here).await.unwrap();
        store.list("", None).await.unwrap();
        store.delete(&here).await.unwrap();
        assert_eq!(metrics.of(StoreOperation::Put), OperationCounts { requests: 1, failures: 0, bytes: 5 });
        assert_eq!(
            metrics.of(StoreOperation::PutIfAbsent),
            OperationCounts { requests: 1, failures: 1, bytes: 0 }
        );
        assert_eq!(metrics.of(StoreOperation::Get), OperationCounts { requests: 2, failures: 1, bytes: 5 });
        assert_eq!(
            metrics.of(StoreOperation::GetRange),
            OperationCounts { requests: 1, failures: 0, bytes: 2 }
        );
        for operation in [StoreOperation::Head, StoreOperation::List, StoreOperation::Delete] {
            assert_eq!(
                metrics.of(operation),
                OperationCounts { requests: 1, failures: 0, bytes: 0 },
                "{operation}"
            );
        }
    }
}
