//! Backs up an embedded metadata group before its storage version is raised. Such a group has no publisher
//! of its own.

use siltstone_core::Clock;
use siltstone_metadata_client::MetadataClient;
use siltstone_metadata_publish::{PublishConfig, Publisher, PublisherLeadership};
use siltstone_runtime::cluster::back_up_for_upgrade;
use siltstone_store::ObjectStore;
use std::error::Error;
use std::sync::Arc;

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
