//! One epoch of the publisher, which publishes a sequence of roots.

use super::collect::{CollectionStats, Collector};
use super::{PUBLISHER_JOB, PublishConfig, PublishError, PublishMonitor, ago};
use crate::load::{RootKey, archive_of, newest_of, read_root, shard_path};
use crate::owner::claim_for;
use bytes::Bytes;
use futures::stream::{StreamExt, TryStreamExt};
use siltstone_core::{CommitIndex, Epoch, ErrorKind, Incarnation};
use siltstone_format::manifest::{BackupRecord, BackupRoot, Manifest, backup_key};
use siltstone_format::snapshot::{EncodedSnapshot, PublishedRoot, ShardOrigin, encode, encode_changed};
use siltstone_metadata_client::{ClientError, EpochKeeper, HeldEpoch, MetadataClient, MetadataClientExt};
use siltstone_store::{ObjectKey, ObjectStore};
use std::collections::BTreeMap;
use std::sync::Arc;
use tokio::time::Instant;

/// The result of publishing a root.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) struct Published {
    pub(super) key: RootKey,
    pub(super) shards_put: u64,
    pub(super) put_bytes: u64,
}

/// One epoch of the publisher.
pub(super) struct PublisherEpoch {
    config: PublishConfig,
    store: Arc<dyn ObjectStore>,
    client: Arc<dyn MetadataClient>,
    incarnation: Incarnation,
    epoch: Epoch,
    /// Renews the epoch's lease until this is dropped.
    _lease: (HeldEpoch, EpochKeeper),
    base: Option<BaseRoot>,
    /// When the base was published, or `None` if that is too long ago for the monotonic clock.
    published_at: Option<Instant>,
    collector: Collector,
}

/// The root from which the next one is derived.
struct BaseRoot {
    key: RootKey,
    published: Arc<PublishedRoot>,
    /// The root's manifest, or `None` if another epoch published it.
    manifest: Option<Manifest>,
}

impl PublisherEpoch {
    /// Claims the store if necessary, registers an epoch, and takes the newest existing root as the base.
    pub(super) async fn begin(
        config: PublishConfig,
        store: &Arc<dyn ObjectStore>,
        client: &Arc<dyn MetadataClient>,
        monitor: &PublishMonitor,
        now_ms: i64,
    ) -> Result<Self, PublishError> {
        let incarnation = client.incarnation();
        claim_for(store.as_ref(), &client.linearizable_manifest().await?, now_ms).await?;
        // Listed before registering, so that it ends before the registration.
        let archived = archive_of(store.as_ref(), incarnation).await?.pop();
        let (epoch, keeper) = (client.register_job(PUBLISHER_JOB).await?, EpochKeeper::start(client.clone()));
        // List after registering the epoch, so that the listing accounts for anything a former publisher may
        // still delete.
        let manifest = client.linearizable_manifest().await?;
        let newest = newest_of(store.as_ref(), incarnation).await?;
        let lost_root = newest.filter(|key| key.epoch >= epoch || key.version >= manifest.version);
        let lost_log = archived.filter(|log| log.last >= manifest.version);
        if let Some(key) = lost_root.map(|key| key.path().key()).or_else(|| lost_log.map(|log| log.key())) {
            // The lost entries must not be continued, or applied to a root of the new ones.
            let lost = newest.map(|key| key.version).max(archived.map(|log| log.last)).unwrap_or_default();
            monitor.request_root(CommitIndex(lost.0.saturating_add(1)));
            return Err(PublishError::LostLog { key: key.to_string() });
        }
        let base = match newest {
            None => None,
            Some(key) => match read_root(store.as_ref(), &key).await {
                Ok(published) => Some(BaseRoot { key, published: Arc::new(published), manifest: None }),
                // Without a base, all shards are uploaded.
                Err(error) if error.is_gone() || error.kind() == ErrorKind::Corrupt => {
                    tracing::warn!(%error,
                        "failed to read the newest published root; the next one will be published in full");
                    None
                }
                Err(error) => return Err(error.into()),
            },
        };
        let published_at =
            base.as_ref().and_then(|base| ago(manifest.state_time_ms, base.published.root().state_time_ms()));
        let (store, client) = (store.clone(), client.clone());
        Ok(Self {
            config,
            store,
            client,
            incarnation,
            epoch,
            _lease: (keeper.hold(epoch), keeper),
            base,
            published_at,
            collector: Collector::default(),
        })
    }

    /// `requested` is the position from which the archiver can continue.
    pub(super) fn is_due(&self, manifest: &Manifest, requested: CommitIndex) -> bool {
        let Some(base) = &self.base else { return true };
        let passed = manifest.version.0.saturating_sub(base.key.version.0);
        let waited = |limit| self.published_at.is_none_or(|at| at.elapsed() >= limit);
        let by_size = passed >= self.config.positions_max && waited(self.config.gap);
        let by_time = passed > 0 && waited(self.config.every);
        let by_request = base.key.version < requested && requested <= manifest.version;
        // The store lists backups from the newest root, and a removed one soon loses its objects.
        let by_removal = base
            .manifest
            .iter()
            .flat_map(Manifest::backups)
            .any(|(name, ..)| !manifest.settings.contains_key(backup_key(name).as_str()));
        by_size || by_time || by_request || by_removal || self.waits_for_root(manifest)
    }

    /// Whether the log has advanced since the newest root.
    pub(super) fn is_behind(&self, manifest: &Manifest) -> bool {
        self.base.as_ref().is_none_or(|base| manifest.version > base.key.version)
    }

    /// Returns whether a requested backup is not yet covered by the base.
    fn waits_for_root(&self, manifest: &Manifest) -> bool {
        let covered = self.base.as_ref().filter(|base| base.manifest.is_some()).map(|base| base.key.version);
        pending_backups(manifest).any(|(_, changed_at, record)| {
            record.incarnation == self.incarnation && covered.is_none_or(|covered| changed_at > covered)
        })
    }

    /// Uploads the changed shards, then the root.
    pub(super) async fn publish(&mut self, manifest: Manifest) -> Result<Published, PublishError> {
        let key = RootKey { incarnation: self.incarnation, epoch: self.epoch, version: manifest.version };
        let prepared = {
            let (manifest, base) = (
                manifest.clone(),
                self.base.as_ref().map(|base| (base.published.clone(), base.manifest.clone())),
            );
            let prepared = tokio::task::spawn_blocking(move || prepare(&key, &manifest, base)).await;
            prepared.map_err(|error| PublishError::Aborted { reason: error.to_string() })??
        };
        let PreparedUpload { shards, published, root } = prepared;
        let (shards_put, put_bytes) = (
            shards.len() as u64,
            root.len() as u64 + shards.iter().map(|(_, bytes)| bytes.len() as u64).sum::<u64>(),
        );
        let puts = shards.into_iter().map(|(path, bytes)| {
            let store = self.store.clone();
            async move { store.put(&path, bytes).await }
        });
        futures::stream::iter(puts.collect::<Vec<_>>())
            .buffer_unordered(self.config.requests_max)
            .try_collect::<()>()
            .await?;
        self.store.put(&key.path().key(), root).await?;
        self.base = Some(BaseRoot { key, published: Arc::new(published), manifest: Some(manifest) });
        self.published_at = Some(Instant::now());
        self.collector.expect();
        Ok(Published { key, shards_put, put_bytes })
    }

    /// Records the base as the root of the pending backups that it covers.
    pub(super) async fn complete_backups(&mut self, manifest: Manifest) -> Result<(), PublishError> {
        let Some(BaseRoot { key, published, manifest: Some(of_base) }) = &self.base else { return Ok(()) };
        if pending_backups(&manifest).next().is_none() {
            return Ok(());
        }
        // A later publisher could have deleted this root's shards before the backup was requested. If this
        // epoch is still live, none has.
        if !self.client.linearizable_manifest().await?.is_live(self.epoch) {
            return Err(PublishError::Fenced { epoch: self.epoch });
        }
        for (name, changed_at, record) in pending_backups(&manifest) {
            let value = if record.incarnation != self.incarnation {
                // Requested from the incarnation that this one was restored from. That incarnation's own root
                // records it.
                None
            } else if changed_at <= key.version {
                let root = Some(backup_root(key, published, of_base)?);
                Some(BackupRecord { root, ..record }.encode())
            } else {
                continue;
            };
            match self.client.put_setting(&backup_key(name), value, Some(changed_at)).await {
                // A rejection means that the backup was removed or already recorded.
                Ok(_) | Err(ClientError::Rejected(_)) => {}
                Err(error) => return Err(error.into()),
            }
        }
        Ok(())
    }

    pub(super) fn may_collect(&self) -> bool {
        self.collector.is_expected()
    }

    pub(super) async fn collect(&mut self) -> Result<CollectionStats, PublishError> {
        let Some(BaseRoot { key, .. }) = &self.base else { return Ok(CollectionStats::default()) };
        self.collector.collect(&self.config, self.store.as_ref(), self.client.as_ref(), key).await
    }
}

/// Returns the requested backups that have no root yet.
pub(super) fn pending_backups(
    manifest: &Manifest,
) -> impl Iterator<Item = (&str, CommitIndex, BackupRecord)> {
    manifest.backups().filter_map(|(name, changed_at, record)| {
        Some((name, changed_at, record.ok().filter(|record| record.root.is_none())?))
    })
}

fn backup_root(
    key: &RootKey,
    published: &PublishedRoot,
    manifest: &Manifest,
) -> Result<BackupRoot, PublishError> {
    let shard_bytes: u64 = published.shards().map(|(shard, _)| shard.len).sum();
    let batches = manifest.batches.values().map(|batch| batch.record.len_bytes);
    let objects = manifest
        .objects
        .values()
        .filter(|object| object.retired_at_ms.is_none())
        .map(|object| object.record.len_bytes);
    let (objects, object_bytes) =
        batches.chain(objects).fold((0, 0_u64), |(count, sum), bytes| (count + 1, sum.saturating_add(bytes)));
    Ok(BackupRoot {
        epoch: key.epoch,
        version: key.version,
        at_ms: manifest.state_time_ms,
        id_end: manifest.counters.id,
        snapshot_bytes: shard_bytes.saturating_add(published.encode()?.len() as u64),
        objects,
        object_bytes,
    })
}

/// The objects to upload.
struct PreparedUpload {
    shards: Vec<(ObjectKey, Bytes)>,
    published: PublishedRoot,
    root: Bytes,
}

/// Encodes the changes. The same manifest and base produce the same keys and bytes, so puts can be retried.
fn prepare(
    key: &RootKey,
    manifest: &Manifest,
    base: Option<(Arc<PublishedRoot>, Option<Manifest>)>,
) -> Result<PreparedUpload, PublishError> {
    let EncodedSnapshot { root, shards } = match &base {
        Some((published, Some(earlier))) => encode_changed(manifest, earlier, published.root())?,
        _ => encode(manifest)?,
    };
    let own = ShardOrigin { epoch: key.epoch, index: key.version };
    let known = |shard| base.as_ref().and_then(|(published, _)| published.maker(shard));
    let makers: Vec<ShardOrigin> = root.shards().iter().map(|shard| known(shard).unwrap_or(own)).collect();
    let published = PublishedRoot::new(root, makers)?;
    // Deduplicate by key: two shards with the same bytes are one object.
    let mut new = BTreeMap::new();
    for shard in shards {
        if published.maker(&shard.reference) == Some(own) {
            new.insert(shard_path(key.incarnation, &shard.reference, own).key(), Bytes::from(shard.bytes));
        }
    }
    let root = Bytes::from(published.encode()?);
    Ok(PreparedUpload { shards: new.into_iter().collect(), published, root })
}
