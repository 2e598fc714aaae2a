//! Backs up an embedded metadata group before its storage version is raised. Such a group has no publisher
//! of its own.

use siltstone_core::Clock;
use siltstone_metadata_client::MetadataClient;
use siltstone_metadata_publish::{PublishConfig, Publisher, PublisherLeadership};
use siltstone_runtime::cluster::{back_up_for_upgrade, upgrade_backups};
use siltstone_store::ObjectStore;
use std::error::Error;
use std::sync::Arc;
use std::time::Duration;

const CHECK_INTERVAL: Duration = Duration::from_secs(10);

struct OnlyMember;

impl PublisherLeadership for OnlyMember {
    fn leads(&self) -> bool {
        true
    }

    // The node has just claimed the store.
    fn reject(&self, _: &str) {}
}

pub(crate) async fn back_up(
    store: Arc<dyn ObjectStore>,
    metadata: Arc<dyn MetadataClient>,
    clock: Arc<dyn Clock>,
) -> Result<(), Box<dyn Error + Send + Sync>> {
    if !back_up_for_upgrade(metadata.as_ref()).await? {
        Publisher::new(PublishConfig::default(), store, metadata, clock, Arc::new(OnlyMember))
            .round()
            .await?;
    }
    Ok(())
}

/// Publishes once more when the backup has expired. The store would otherwise list it without its objects.
pub(crate) async fn publish_expiry(
    store: Arc<dyn ObjectStore>,
    metadata: Arc<dyn MetadataClient>,
    clock: Arc<dyn Clock>,
) {
    let has_backup = || upgrade_backups(&metadata.manifest()).next().is_some();
    if !has_backup() {
        return;
    }
    while has_backup() {
        tokio::time::sleep(CHECK_INTERVAL).await;
    }
    let mut publisher =
        Publisher::new(PublishConfig::default(), store, metadata, clock, Arc::new(OnlyMember));
    while publisher.round().await.is_err() {
        tokio::time::sleep(CHECK_INTERVAL).await;
    }
}
