//! An object store backed by Google Cloud Storage or Azure Blob Storage, through the `object_store` library.
//!
//! Each operation has a timeout; wrap the store for retries. Objects are uploaded in a single request, so
//! they must stay below Azure's 5,000 MiB.
//!
//! Not handled here: prefixes (`PrefixStore`), bucket creation, and content verification.

mod client;
mod faults;
mod renewal;
mod transport;

use crate::access::{OBJECT_BYTES, within};
use crate::bucket::{BucketTimeouts, CloudConfig};
use crate::config::{StoreOptions, wrap};
use crate::decorate::PrefixStore;
use crate::error::{StoreError, StoreFault, StoreOperation};
use crate::key::{ObjectKey, check_prefix};
use crate::memory::check_range;
use crate::object_store::{ListPage, ObjectMeta, ObjectStore};
use async_trait::async_trait;
use bytes::Bytes;
use client::CloudClient;
use faults::Location;
use futures::{FutureExt, TryStreamExt};
use object_store::list::PaginatedListOptions;
use object_store::path::Path;
use object_store::{GetOptions, GetResult, ObjectStoreExt, PutMode};
use siltstone_core::with_causes;
use std::fmt::Display;
use std::ops::Range;
use std::panic::AssertUnwindSafe;
use std::sync::Arc;
use transport::RequestFailure;

/// The same as S3's page size. Azure's default is five times as large.
const PAGE_OBJECTS: usize = 1_000;

/// Opens a bucket, or a prefix in it, with metrics and retries, and probes it once.
pub(crate) async fn open(
    bucket: &CloudConfig,
    prefix: Option<&ObjectKey>,
    options: &StoreOptions,
) -> Result<Arc<dyn ObjectStore>, StoreError> {
    let cloud = Arc::new(CloudStore::new(bucket)?);
    let inner: Arc<dyn ObjectStore> = match prefix {
        Some(prefix) => Arc::new(PrefixStore::new(cloud.clone(), prefix.as_str())?),
        None => cloud.clone(),
    };
    let store = wrap(inner, options);
    let prefix = prefix.map_or_else(String::new, |prefix| format!("{prefix}/"));
    store.run(StoreOperation::Open, &cloud.place(), || cloud.check(&prefix)).await?;
    Ok(Arc::new(store))
}

/// A store in a GCS bucket or an Azure container.
pub struct CloudStore {
    client: CloudClient,
    location: Location,
    timeouts: BucketTimeouts,
}

impl CloudStore {
    /// Prepares the client. Sends no request: [`CloudStore::check`] does.
    ///
    /// # Errors
    /// `AccessDenied` if no credentials are configured, or `Invalid` if they, the endpoint or the CA file are
    /// malformed.
    pub fn new(config: &CloudConfig) -> Result<Self, StoreError> {
        let location = config.location();
        let client =
            CloudClient::new(config).map_err(|fault| fault.at(StoreOperation::Open, &location.place))?;
        Ok(Self { client, location, timeouts: config.timeouts })
    }

    /// Authenticates and lists one key under a prefix, to detect a wrong endpoint, credentials or bucket
    /// early.
    pub async fn check(&self, prefix: &str) -> Result<(), StoreError> {
        let fault = |error: object_store::Error| self.location.fault(StoreOperation::Open, &error);
        let check = async {
            self.client.authenticate().await.map_err(|error| match RequestFailure::behind(&error) {
                Some(_) => fault(error),
                None => self.location.denied(with_causes(&error)),
            })?;
            let options = PaginatedListOptions { max_keys: Some(1), ..PaginatedListOptions::default() };
            self.client.pages().list_paginated(Some(prefix), options).await.map(drop).map_err(fault)
        };
        self.bounded(StoreOperation::Open, &self.location.place, 0, check).await
    }

    async fn bounded<T>(
        &self,
        operation: StoreOperation,
        key: &(dyn Display + Sync),
        bytes: u64,
        work: impl Future<Output = Result<T, StoreFault>>,
    ) -> Result<T, StoreError> {
        // The library unwraps some of what it receives, such as a token that it puts into a header.
        let panicked = |_| {
            Err(StoreFault::Other {
                detail: "failed to process a response of the store or its identity provider".to_owned(),
            })
        };
        let work = AssertUnwindSafe(work).catch_unwind().map(|result| result.unwrap_or_else(panicked));
        within(self.timeouts.of(operation, bytes), &self.location.place, operation, key, work).await
    }

    async fn write(
        &self,
        operation: StoreOperation,
        mode: PutMode,
        key: &ObjectKey,
        bytes: Bytes,
    ) -> Result<(), StoreError> {
        let size = bytes.len() as u64;
        let write = async {
            let put = self.client.objects().put_opts(&path_of(key), bytes.into(), mode.into()).await;
            match put.map_err(|error| self.location.fault(operation, &error)) {
                // GCS returns the same status if a bucket's settings forbid the caller's kind of identity.
                Err(StoreFault::AlreadyExists) if matches!(self.client, CloudClient::Gcs(_)) => {
                    Err(match self.size(key).await {
                        Ok(_) => StoreFault::AlreadyExists,
                        Err(fault) => StoreFault::Unavailable {
                            detail: format!("status 412, but no such object was found: {fault}"),
                        },
                    })
                }
                put => put.map(drop),
            }
        };
        self.bounded(operation, key, size, write).await
    }

    async fn size(&self, key: &ObjectKey) -> Result<u64, StoreFault> {
        let found = self.client.objects().head(&path_of(key)).await;
        found.map(|object| object.size).map_err(|error| self.location.fault(StoreOperation::Head, &error))
    }

    /// Reads a response body and checks it against the announced length.
    async fn body(&self, response: GetResult) -> Result<Bytes, StoreFault> {
        let want = response.range.end.saturating_sub(response.range.start);
        // The announced length is not trusted with a large allocation.
        let (mut chunks, mut bytes) =
            (response.into_stream(), Vec::with_capacity(want.min(2 * OBJECT_BYTES) as usize));
        while bytes.len() as u64 <= want
            && let Some(chunk) =
                chunks.try_next().await.map_err(|error| self.location.fault(StoreOperation::Get, &error))?
        {
            bytes.extend_from_slice(&chunk);
        }
        if bytes.len() as u64 == want {
            Ok(bytes.into())
        } else {
            Err(StoreFault::ShortRead { want, got: bytes.len() as u64 })
        }
    }

    async fn read_range(&self, key: &ObjectKey, range: &Range<u64>) -> Result<Bytes, StoreFault> {
        if range.start > range.end {
            return Err(StoreFault::InvalidRange { range: range.clone() });
        }
        // HTTP has no empty range, and servers ignore or reject offsets that are not signed 64-bit numbers.
        if range.is_empty() || i64::try_from(range.end).is_err() {
            return check_range(range, self.size(key).await?).map(|_| Bytes::new());
        }
        let options = GetOptions { range: Some(range.clone().into()), ..GetOptions::default() };
        match self.client.objects().get_opts(&path_of(key), options).await {
            Ok(response) => {
                check_range(range, response.meta.size)?;
                self.body(response).await
            }
            Err(error) => {
                // The error need not include the size. The library also rejects a successful response that
                // starts beyond the end.
                if RequestFailure::behind(&error).is_none_or(|failure| failure.status == Some(416)) {
                    check_range(range, self.size(key).await?)?;
                }
                Err(self.location.fault(StoreOperation::GetRange, &error))
            }
        }
    }

    /// Returns a page with at least one object, unless the listing ends. Keys that are not valid Siltstone
    /// keys are skipped.
    async fn page(&self, prefix: &str, after: Option<&ObjectKey>) -> Result<ListPage, StoreFault> {
        check_prefix(prefix).map_err(|error| StoreFault::Invalid { detail: error.to_string() })?;
        let is_wanted =
            |key: &ObjectKey| key.as_str().starts_with(prefix) && after.is_none_or(|after| key > after);
        let mut objects = Vec::new();
        // The library omits the Azure blob whose name equals the prefix.
        if matches!(self.client, CloudClient::Azure { .. })
            && let Some(key) = ObjectKey::parse(prefix).ok().filter(is_wanted)
        {
            match self.size(&key).await {
                Ok(size) => objects.push(ObjectMeta { key, size }),
                Err(StoreFault::NotFound) => {}
                Err(fault) => return Err(fault),
            }
        }
        let mut options = PaginatedListOptions {
            offset: after.map(ToString::to_string),
            max_keys: Some(PAGE_OBJECTS),
            ..Default::default()
        };
        loop {
            let listed = self.client.pages().list_paginated(Some(prefix), options.clone()).await;
            let listed = listed.map_err(|error| self.location.fault(StoreOperation::List, &error))?;
            let found =
                listed.result.objects.iter().filter_map(|object| {
                    Some((ObjectKey::parse(object.location.as_ref()).ok()?, object.size))
                });
            objects
                .extend(found.filter(|(key, _)| is_wanted(key)).map(|(key, size)| ObjectMeta { key, size }));
            if listed.page_token.is_none() || !objects.is_empty() {
                let next = listed.page_token.and(objects.last()).map(|last| last.key.clone());
                return Ok(ListPage { objects, next });
            }
            options.page_token = listed.page_token;
        }
    }
}

/// Valid keys contain no character that the library would escape.
fn path_of(key: &ObjectKey) -> Path {
    Path::from(key.as_str())
}

#[async_trait]
impl ObjectStore for CloudStore {
    async fn put(&self, key: &ObjectKey, bytes: Bytes) -> Result<(), StoreError> {
        self.write(StoreOperation::Put, PutMode::Overwrite, key, bytes).await
    }

    async fn put_if_absent(&self, key: &ObjectKey, bytes: Bytes) -> Result<(), StoreError> {
        self.write(StoreOperation::PutIfAbsent, PutMode::Create, key, bytes).await
    }

    async fn get(&self, key: &ObjectKey) -> Result<Bytes, StoreError> {
        let read = async {
            let response = self
                .client
                .objects()
                .get(&path_of(key))
                .await
                .map_err(|error| self.location.fault(StoreOperation::Get, &error))?;
            self.body(response).await
        };
        self.bounded(StoreOperation::Get, key, 0, read).await
    }

    async fn get_range(&self, key: &ObjectKey, range: Range<u64>) -> Result<Bytes, StoreError> {
        self.bounded(
            StoreOperation::GetRange,
            key,
            range.end.saturating_sub(range.start),
            self.read_range(key, &range),
        )
        .await
    }

    async fn head(&self, key: &ObjectKey) -> Result<u64, StoreError> {
        self.bounded(StoreOperation::Head, key, 0, self.size(key)).await
    }

    async fn list(&self, prefix: &str, after: Option<&ObjectKey>) -> Result<ListPage, StoreError> {
        self.bounded(StoreOperation::List, &prefix, 0, self.page(prefix, after)).await
    }

    async fn delete(&self, key: &ObjectKey) -> Result<(), StoreError> {
        let delete = async {
            match self
                .client
                .delete(key)
                .await
                .map_err(|error| self.location.fault(StoreOperation::Delete, &*error))
            {
                Err(StoreFault::NotFound) => Ok(()),
                result => result,
            }
        };
        self.bounded(StoreOperation::Delete, key, 0, delete).await
    }

    fn place(&self) -> String {
        self.location.place.clone()
    }
}
