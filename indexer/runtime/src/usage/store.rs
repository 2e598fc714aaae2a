//! Charges object store requests to the current context. They are counted when they start, because abandoned
//! requests are billed too.

use super::{Resource, UsageTracker, WorkContext, WorkKind};
use async_trait::async_trait;
use bytes::Bytes;
use siltstone_store::{ListPage, ObjectKey, ObjectStore, StoreError};
use std::ops::Range;
use std::sync::Arc;

struct MeteredStore {
    store: Arc<dyn ObjectStore>,
    other: WorkContext,
}

impl UsageTracker {
    /// Wraps a store so that its requests are counted.
    pub fn metered(&self, store: Arc<dyn ObjectStore>) -> Arc<dyn ObjectStore> {
        Arc::new(MeteredStore { store, other: self.background(WorkKind::Other) })
    }
}

impl MeteredStore {
    fn add(&self, resource: Resource, amount: usize) {
        let current = WorkContext::current();
        let payer = if current.is_counted() { &current } else { &self.other };
        payer.add(resource, amount as u64);
    }
}

#[async_trait]
impl ObjectStore for MeteredStore {
    async fn put(&self, key: &ObjectKey, bytes: Bytes) -> Result<(), StoreError> {
        self.add(Resource::PutRequests, 1);
        let len = bytes.len();
        self.store.put(key, bytes).await.inspect(|()| self.add(Resource::WrittenBytes, len))
    }

    async fn put_if_absent(&self, key: &ObjectKey, bytes: Bytes) -> Result<(), StoreError> {
        self.add(Resource::PutRequests, 1);
        let len = bytes.len();
        self.store.put_if_absent(key, bytes).await.inspect(|()| self.add(Resource::WrittenBytes, len))
    }

    async fn get(&self, key: &ObjectKey) -> Result<Bytes, StoreError> {
        self.add(Resource::GetRequests, 1);
        self.store.get(key).await.inspect(|bytes| self.add(Resource::ReadBytes, bytes.len()))
    }

    async fn get_range(&self, key: &ObjectKey, range: Range<u64>) -> Result<Bytes, StoreError> {
        self.add(Resource::GetRequests, 1);
        self.store.get_range(key, range).await.inspect(|bytes| self.add(Resource::ReadBytes, bytes.len()))
    }

    fn try_get_range(&self, key: &ObjectKey, range: Range<u64>) -> Option<Bytes> {
        let bytes = self.store.try_get_range(key, range)?;
        self.add(Resource::GetRequests, 1);
        self.add(Resource::ReadBytes, bytes.len());
        Some(bytes)
    }

    async fn head(&self, key: &ObjectKey) -> Result<u64, StoreError> {
        self.add(Resource::GetRequests, 1);
        self.store.head(key).await
    }

    async fn list(&self, prefix: &str, after: Option<&ObjectKey>) -> Result<ListPage, StoreError> {
        self.add(Resource::PutRequests, 1);
        self.store.list(prefix, after).await
    }

    async fn delete(&self, key: &ObjectKey) -> Result<(), StoreError> {
        self.add(Resource::DeleteRequests, 1);
        self.store.delete(key).await
    }

    fn place(&self) -> String {
        self.store.place()
    }
}
