//! An indexer in the test's process, and the requests that most tests send to it.

use crate::TestCluster;
use siltstone_core::{CallerScope, Clock, Entry, NamespaceSet, Principal};
use siltstone_ingest::{IncomingEntry, IngestError, RequestKey, WriteReceipt};
use siltstone_metadata_client::local::LocalMetadata;
use siltstone_node::Indexer;
use siltstone_search::native::{QueryRequest, QueryResponse, RowsRequest, SearchEngine};
use siltstone_search::query::FoundRow;
use std::ops::Deref;
use std::sync::Arc;

/// A running indexer of a [`TestCluster`]. It stops when the last clone is dropped. Requests are sent as
/// [`admin`].
#[derive(Clone)]
pub struct TestIndexer {
    pub(crate) indexer: Indexer,
    /// Queries this indexer.
    pub engine: SearchEngine,
    /// The cluster's metadata group.
    pub group: Arc<LocalMetadata>,
    pub(crate) clock: Arc<dyn Clock>,
}

impl Deref for TestIndexer {
    type Target = Indexer;

    fn deref(&self) -> &Indexer {
        &self.indexer
    }
}

impl TestIndexer {
    /// Starts an indexer with all roles on a default cluster of its own.
    pub async fn start() -> Self {
        TestCluster::default().start().await
    }

    /// Writes entries and waits for their commit.
    pub async fn write(&self, entries: impl IntoIterator<Item: Into<IncomingEntry>>) -> WriteReceipt {
        self.try_write(None, entries).await.expect("the write succeeds")
    }

    /// Like [`write`](Self::write), but returns errors. Requests with the same sequence number are
    /// duplicates.
    pub async fn try_write(
        &self,
        sequence: Option<u64>,
        entries: impl IntoIterator<Item: Into<IncomingEntry>>,
    ) -> Result<WriteReceipt, IngestError> {
        let key =
            sequence.map(|sequence| RequestKey { producer: "till".to_owned(), sequence, is_in_order: true });
        // Collected, so that the write path is compiled for one iterator type only.
        let entries: Vec<IncomingEntry> = entries.into_iter().map(Into::into).collect();
        let permissions = siltstone_ingest::WritePermissions { writes: admin(), deletes: Some(admin()) };
        self.ingest().expect("the ingest role").write(&permissions, key, entries).await
    }

    /// Flushes, seals, merges, indexes and embeds everything that was written.
    pub async fn compact(&self) {
        self.settle().await.expect("the jobs succeed");
    }

    /// Counts the matching entries.
    pub async fn count(&self, request: QueryRequest) -> u64 {
        self.engine.count(&admin(), request).await.expect("the count succeeds").found.total()
    }

    /// Returns the matching entries.
    pub async fn search(&self, request: impl Into<RowsRequest>) -> QueryResponse<Vec<FoundRow>> {
        self.engine.search(&admin(), request.into()).await.expect("the search succeeds")
    }
}

/// A caller with all permissions.
#[must_use]
pub fn admin<P>() -> CallerScope<P> {
    scope(NamespaceSet::All)
}

/// A caller with all permissions in these namespaces only.
#[must_use]
pub fn scope_of<P>(namespaces: &[&str]) -> CallerScope<P> {
    scope(NamespaceSet::Only(namespaces.iter().map(|name| (*name).to_owned()).collect()))
}

fn scope<P>(namespaces: NamespaceSet) -> CallerScope<P> {
    let principal = Principal("test".to_owned());
    CallerScope::from_authenticator(principal, namespaces)
}

/// An entry with the body `a line`, for tests in which the content is irrelevant.
#[must_use]
pub fn line(namespace: &str) -> Entry {
    Entry { namespace: namespace.into(), body: b"a line".into(), timestamp_ns: Some(1), ..Entry::default() }
}

/// A query over some namespaces.
#[must_use]
pub fn query_in(namespaces: &[&str], query: &str) -> QueryRequest {
    let namespaces = namespaces.iter().map(|name| (*name).to_owned()).collect();
    QueryRequest { namespaces, query: query.to_owned(), ..QueryRequest::default() }
}
