//! Running roles that share one object store and one metadata group.

use crate::group::{self, NodeMetadataGroup};
use crate::report::RunningServices;
use crate::startup_wait::StartupWait;
use crate::unknown;
use crate::{CacheDirectory, Indexer, IndexerConfig, IndexerError};
use crate::{FatalNodeError, NodeConfig, NodeError, NodeParts, Roles};
use siltstone_core::Clock;
use siltstone_disk::create_dir_durable;
use siltstone_metadata_client::MetadataClientExt;
use siltstone_metadata_client::remote::RemoteMetadata;
use siltstone_metadata_publish::{OwnerError, claim_for, fresh_incarnation};
use siltstone_raft::{BlockingMode, MetadataNode, NoPeers, NodeParts as MemberParts};
use siltstone_runtime::cluster::PeerPort;
use siltstone_store::{ObjectStore, ObjectStoreConfig, StoreError, StoreMetrics, StoreOptions};
use std::pin::Pin;
use std::sync::Arc;
use std::time::Duration;
use tokio::task::JoinHandle;

/// A busy disk may take seconds to sync and still be healthy.
const DISK_PROBE_TIMEOUT_MS: u64 = 10_000;

/// A set of running roles.
pub struct Node {
    group: NodeMetadataGroup,
    store: Arc<dyn ObjectStore>,
    store_metrics: Arc<StoreMetrics>,
    indexer: Indexer,
    watched: JoinHandle<()>,
}

impl Node {
    /// Starts the roles from the contents of the data directory.
    ///
    /// # Errors
    /// Nothing is left running after an error.
    pub fn start(
        config: NodeConfig,
        parts: NodeParts,
    ) -> Pin<Box<dyn Future<Output = Result<Self, NodeError>>>> {
        // Boxed so that it is compiled only here. An `async fn` is compiled again in every crate that awaits
        // it, and this one includes all roles.
        Box::pin(Self::start_here(config, parts))
    }

    async fn start_here(config: NodeConfig, parts: NodeParts) -> Result<Self, NodeError> {
        config.check()?;
        let NodeParts { disk, clock, random, on_fatal, on_wait } = parts;
        let store_config = config
            .store
            .unwrap_or_else(|| ObjectStoreConfig::Directory { path: config.data.join("objects") });
        create_dir_durable(disk.as_ref(), &config.data)
            .map_err(|source| NodeError::Data { path: config.data.clone(), source })?;
        let mut indexer_config = config.indexer;
        if matches!(store_config, ObjectStoreConfig::Directory { .. }) {
            indexer_config.storage.probe_timeout_ms =
                indexer_config.storage.probe_timeout_ms.max(DISK_PROBE_TIMEOUT_MS);
            // An embedded group serves no other process.
            indexer_config.gc.is_sole_reader = config.group.is_none();
        }
        let is_remote = !matches!(store_config, ObjectStoreConfig::Directory { .. });
        let cache = is_remote.then(|| CacheDirectory { disk: disk.clone(), path: config.data.join("cache") });
        // A process with an embedded group has no other process to wait for.
        let limit = config.group.as_ref().map_or(0, |_| config.group_ready_ms_max);
        let mut waiting = StartupWait::new(Duration::from_millis(limit), on_wait);
        let is_passing = |error: &StoreError| error.kind().is_retryable();
        let options = StoreOptions::new(random);
        let store = waiting.tried(is_passing, || store_config.open_on(disk.clone(), &options)).await?;
        let group = match config.group {
            Some(remote) => {
                let remote = RemoteMetadata::start(remote, random)?;
                waiting.for_group(&remote).await?;
                NodeMetadataGroup::Remote(Arc::new(remote))
            }
            None => {
                let on_fatal = on_fatal.clone();
                let member_parts = MemberParts {
                    disk,
                    dir: config.data.join("metadata"),
                    clock: clock.clone(),
                    transport: Arc::new(NoPeers),
                    incarnation: fresh_incarnation(random),
                    seed: random,
                    blocking: BlockingMode::Threads,
                    on_fatal: Arc::new(move |error: &_| {
                        on_fatal(FatalNodeError::Storage { cause: format!("{error}") })
                    }),
                };
                NodeMetadataGroup::Own(MetadataNode::start(config.metadata, member_parts).await?)
            }
        };
        let is_passing = |error: &NodeError| error.kind().is_retryable();
        let begun = waiting
            .tried(is_passing, || {
                Self::begin(
                    config.peers.clone(),
                    cache.clone(),
                    config.roles,
                    indexer_config,
                    &group,
                    store.clone(),
                    clock.clone(),
                )
            })
            .await;
        match begun {
            Ok(indexer) => {
                let watched = match &group {
                    NodeMetadataGroup::Own(_) => {
                        tokio::spawn(crate::upgrade::publish_expiry(store.clone(), group.client(), clock))
                    }
                    NodeMetadataGroup::Remote(remote) => group::watch(remote, &indexer, on_fatal),
                };
                Ok(Self { group, store, store_metrics: options.metrics, indexer, watched })
            }
            Err(error) => {
                group.end().await;
                Err(error)
            }
        }
    }

    async fn begin(
        peers: Option<PeerPort>,
        cache: Option<CacheDirectory>,
        roles: Roles,
        mut config: IndexerConfig,
        group: &NodeMetadataGroup,
        store: Arc<dyn ObjectStore>,
        clock: Arc<dyn Clock>,
    ) -> Result<Indexer, NodeError> {
        let metadata = group.client();
        // A new follower's own manifest may not have the group's data yet.
        let manifest = metadata.linearizable_manifest().await.map_err(IndexerError::from)?;
        claim_for(store.as_ref(), &manifest, clock.now_ms()).await.map_err(|error| match (group, error) {
            (NodeMetadataGroup::Remote(remote), source @ OwnerError::OtherOwner { .. }) => {
                NodeError::GroupOwner { source, members: remote.addresses().join(",") }
            }
            (_, error) => error.into(),
        })?;
        // Check before the indexer begins new epochs, which could be confused with the lost ones.
        let unknown = unknown::lost(store.as_ref(), metadata.as_ref()).await?;
        let version = manifest.storage_version();
        if matches!(group, NodeMetadataGroup::Own(_))
            && version < config.upgrade.version_max
            && let Err(error) = crate::upgrade::back_up(store.clone(), metadata.clone(), clock.clone()).await
        {
            tracing::warn!(%error, "the storage version is not raised, because its backup failed");
            config.upgrade.version_max = version;
        }
        let indexer = Indexer::start_with_peers(peers, cache, roles, config, store, metadata, clock).await?;
        if let Some(key) = unknown {
            indexer.problems().record_permanent(&unknown::message(&key));
        }
        Ok(indexer)
    }

    /// The indexer, with the selected roles.
    #[must_use]
    pub fn indexer(&self) -> &Indexer {
        &self.indexer
    }

    /// Returns the handles that metrics and health checks need.
    pub(crate) fn running(&self) -> RunningServices {
        let remote = match &self.group {
            NodeMetadataGroup::Own(_) => None,
            NodeMetadataGroup::Remote(remote) => Some(remote.clone()),
        };
        RunningServices { indexer: self.indexer.clone(), store: self.store_metrics.clone(), remote }
    }

    /// The object store.
    #[must_use]
    pub fn store(&self) -> &Arc<dyn ObjectStore> {
        &self.store
    }

    /// Stops the roles. Acknowledged writes are already durable.
    pub async fn shutdown(self) {
        self.watched.abort();
        drop(self.indexer);
        self.group.end().await;
    }
}
