//! The object store trait.

use crate::error::StoreError;
use crate::key::ObjectKey;
use async_trait::async_trait;
use bytes::Bytes;
use std::ops::Range;

/// A flat map from keys to immutable bytes, durable and shared by many processes.
///
/// Implementations and callers must follow this contract:
/// - once a put returns `Ok`, the object is durable and every later read from any process returns all of it
///   (MF-1). Partial objects are never visible;
/// - after a put fails or is dropped, the object may or may not exist, now or shortly afterwards. The caller
///   either repeats the same put or abandons the key and never reuses it for other bytes;
/// - a put replaces any existing object, but callers only ever write one content to each key;
/// - deleting a missing object is `Ok`;
/// - a list includes every undeleted object whose put returned before the list began, in ascending byte order
///   of the keys. Some S3 servers sort `a-b` and `a.b` after `a/b`, but no two keys built by `paths` differ
///   in that way (the conformance suite has a separate check for strict order).
#[async_trait]
pub trait ObjectStore: Send + Sync + 'static {
    /// Writes an object.
    async fn put(&self, key: &ObjectKey, bytes: Bytes) -> Result<(), StoreError>;

    /// Writes an object unless the key exists. Among concurrent callers, exactly one wins.
    ///
    /// The bytes must identify the writer: after a lost response, the caller detects that it won by finding
    /// its own bytes under the key.
    ///
    /// # Errors
    /// `AlreadyExists` if the key exists. The object is left unchanged.
    async fn put_if_absent(&self, key: &ObjectKey, bytes: Bytes) -> Result<(), StoreError>;

    /// Reads a whole object.
    ///
    /// # Errors
    /// `NotFound`.
    async fn get(&self, key: &ObjectKey) -> Result<Bytes, StoreError>;

    /// Reads exactly the given byte range. An empty range within the object or at its end returns no bytes.
    ///
    /// # Errors
    /// `NotFound`; `RangeBeyondEnd` when the object ends before the range does; `InvalidRange` when the range
    /// ends before it starts.
    async fn get_range(&self, key: &ObjectKey, range: Range<u64>) -> Result<Bytes, StoreError>;

    /// Reads a range if this machine has it in memory. Unlike [`get_range`](Self::get_range), it may succeed
    /// for a few seconds after another process has deleted the object.
    fn try_get_range(&self, _key: &ObjectKey, _range: Range<u64>) -> Option<Bytes> {
        None
    }

    /// An object's size in bytes.
    ///
    /// # Errors
    /// `NotFound`.
    async fn head(&self, key: &ObjectKey) -> Result<u64, StoreError>;

    /// Returns one page of the objects whose keys start with `prefix` and sort after `after`, in ascending
    /// byte order. The prefix is matched by bytes rather than by parts, and an empty prefix matches
    /// everything. An empty page may still have a next page.
    async fn list(&self, prefix: &str, after: Option<&ObjectKey>) -> Result<ListPage, StoreError>;

    /// Deletes an object. Deleting a missing object is `Ok`.
    async fn delete(&self, key: &ObjectKey) -> Result<(), StoreError>;

    /// The store's location, for messages. Never includes secrets.
    fn place(&self) -> String;
}

/// One page of a list.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct ListPage {
    /// Objects, in ascending order of their keys.
    pub objects: Vec<ObjectMeta>,
    /// The `after` value for the next page; `None` on the last page.
    pub next: Option<ObjectKey>,
}

/// An object's name and size.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct ObjectMeta {
    /// The object's key.
    pub key: ObjectKey,
    /// Its size in bytes.
    pub size: u64,
}

/// Lists all objects under a prefix, stopping at the first error. For potentially long listings, iterate over
/// the pages instead.
pub async fn list_all(store: &dyn ObjectStore, prefix: &str) -> Result<Vec<ObjectMeta>, StoreError> {
    let mut objects = Vec::new();
    let mut after = None;
    loop {
        let page = store.list(prefix, after.as_ref()).await?;
        objects.extend(page.objects);
        match page.next {
            Some(next) => after = Some(next),
            None => return Ok(objects),
        }
    }
}
