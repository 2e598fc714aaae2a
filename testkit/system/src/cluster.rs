//! What the indexers of a test share, and how they start.

use crate::{TestIndexer, until};
use siltstone_core::{Clock, Incarnation, ManualClock};
use siltstone_metadata_client::local::LocalMetadata;
use siltstone_node::{CacheDirectory, Indexer, IndexerConfig, RetryPolicy, Role, Roles};
use siltstone_runtime::cluster::PeerPort;
use siltstone_search::native::SearchEngine;
use siltstone_store::{MemoryStore, ObjectStore};
use std::sync::Arc;
use tokio::net::TcpListener;

/// One second.
pub const SECOND_NS: i64 = 1_000_000_000;
/// 2026-03-02T00:00:00Z, the day before the default time of a cluster.
pub const MONDAY_NS: i64 = 1_772_409_600 * SECOND_NS;

/// A clock, a local metadata group and an in-memory object store on which indexers start. Clones share all
/// three.
pub struct TestCluster<C = ManualClock> {
    /// The clock of the group and of all indexers.
    pub clock: Arc<C>,
    /// The metadata group.
    pub group: Arc<LocalMetadata>,
    /// The object store.
    pub store: Arc<dyn ObjectStore>,
    /// The configuration of new indexers. Initially they create namespaces on demand and flush immediately.
    pub config: IndexerConfig,
}

impl Default for TestCluster {
    fn default() -> Self {
        Self::at(MONDAY_NS + 86_400 * SECOND_NS)
    }
}

impl TestCluster {
    /// An empty cluster whose manual clock shows this time.
    #[must_use]
    pub fn at(now_ns: i64) -> Self {
        Self::on_clock(ManualClock::at_ns(now_ns))
    }
}

impl<C> Clone for TestCluster<C> {
    fn clone(&self) -> Self {
        Self { clock: self.clock.clone(), group: self.group.clone(), store: self.store.clone(), ..*self }
    }
}

impl<C: Clock + 'static> TestCluster<C> {
    /// An empty cluster on any clock.
    #[must_use]
    pub fn on_clock(clock: C) -> Self {
        let clock = Arc::new(clock);
        let group = Arc::new(LocalMetadata::new(Incarnation(7), clock.clone()));
        let mut config = IndexerConfig::default();
        config.ingest.auto_create_namespaces = true;
        config.ingest.writer.flush_interval_ms = 1;
        config.usage.metric_namespaces_max = 100;
        Self { clock, group, store: Arc::new(MemoryStore::new()), config }
    }

    /// The same cluster, with another configuration for new indexers.
    #[must_use]
    pub fn with_config(&self, change: impl FnOnce(&mut IndexerConfig)) -> Self {
        let mut cluster = self.clone();
        change(&mut cluster.config);
        cluster
    }

    /// The same cluster, with new indexers that give up on an unavailable group within milliseconds.
    #[must_use]
    pub fn with_fast_retries(&self) -> Self {
        self.with_config(|config| {
            config.retry_policy = RetryPolicy { unknown_outcome_ms_max: 10, retry_ms: 1, failure_ms: 1 };
            config.ingest.writer.retry_policy = config.retry_policy;
        })
    }

    /// The same group and clock, with another store for new indexers, such as a wrapper that injects faults.
    #[must_use]
    pub fn with_store(&self, store: Arc<dyn ObjectStore>) -> Self {
        Self { store, ..self.clone() }
    }

    /// Starts a standalone indexer with all roles.
    pub async fn start(&self) -> TestIndexer {
        self.start_as(&Roles::ALL.to_string()).await
    }

    /// Starts a standalone indexer with roles such as `ingest,search`.
    pub async fn start_as(&self, roles: &str) -> TestIndexer {
        self.start_with(roles, None, None).await
    }

    /// Starts a member, which its peers reach on loopback.
    pub async fn join(&self, roles: &str) -> TestIndexer {
        self.start_with(roles, Some(peer_port().await), None).await
    }

    /// Starts members with the search role, and waits until each knows exactly these.
    pub async fn join_searchers(&self, count: usize) -> Vec<TestIndexer> {
        let mut searchers = Vec::new();
        for _ in 0..count {
            searchers.push(self.join("search").await);
        }
        let knows_all = |searcher: &TestIndexer| searcher.cluster().members(Role::Search).len() == count;
        until("the searchers know each other", || searchers.iter().all(knows_all)).await;
        searchers
    }

    /// Starts an indexer that is a member if it has a port, and has a disk cache if it has a directory.
    pub async fn start_with(
        &self,
        roles: &str,
        port: Option<PeerPort>,
        cache: Option<CacheDirectory>,
    ) -> TestIndexer {
        let Self { clock, group, store, config } = self.clone();
        let roles = roles.parse().expect("valid roles");
        let indexer =
            Indexer::start_with_peers(port, cache, roles, config, store, group.clone(), clock.clone())
                .await
                .expect("the indexer starts");
        let engine = SearchEngine::new(indexer.views().clone(), indexer.models().clone(), clock.clone())
            .with_usage(indexer.usage().clone());
        TestIndexer { indexer, engine, group, clock }
    }
}

/// Binds a free port on loopback for the calls of peers.
pub async fn peer_port() -> PeerPort {
    let listener = Arc::new(TcpListener::bind("127.0.0.1:0").await.expect("a free port"));
    let address = listener.local_addr().expect("a bound address").to_string().into();
    PeerPort { listener, address, tls: None }
}
