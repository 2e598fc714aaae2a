//! Reserves a namespace for the first Loki tenant that writes to it. Permissions are by namespace, so a
//! second tenant's entries would be visible to the first one's readers.

use crate::namespace_settings::make_room;
use siltstone_core::{CommitIndex, NamespaceId};
use siltstone_format::command::Rejection;
use siltstone_metadata_client::{ClientError, MetadataClient, MetadataClientExt};

/// Returns whether the namespace belongs to the tenant, and reserves it if it has none yet. A namespace
/// that cannot be reserved accepts any tenant.
pub(crate) async fn claim(
    metadata: &dyn MetadataClient,
    namespace: NamespaceId,
    tenant: &str,
) -> Result<bool, ClientError> {
    let key = format!("tenant/{}", namespace.0);
    let mut manifest = metadata.manifest();
    loop {
        if let Some(first) = manifest.settings.get(key.as_str()) {
            return Ok(first.value == tenant.as_bytes());
        }
        if !make_room(metadata, &manifest, &key).await? {
            return Ok(true);
        }
        match metadata.put_setting(&key, Some(tenant.into()), Some(CommitIndex(0))).await {
            Err(ClientError::Rejected(Rejection::SettingConflict { .. })) => {
                manifest = metadata.linearizable_manifest().await?;
            }
            outcome => return outcome.map(|_| true),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::namespace_settings::NAMESPACE_SETTINGS_MAX;
    use siltstone_core::{Incarnation, ManualClock};
    use siltstone_metadata_client::local::LocalMetadata;
    use std::sync::Arc;

    #[tokio::test]
    async fn the_first_tenant_keeps_a_namespace_and_its_encoding() {
        let group = LocalMetadata::new(Incarnation(7), Arc::new(ManualClock::at_ns(1)));
        for (namespace, tenant, expected) in
            [(4, "eu", true), (4, "us", false), (5, "us", true), (4, "eu", true)]
        {
            assert_eq!(claim(&group, NamespaceId(namespace), tenant).await, Ok(expected), "{tenant}");
        }
        assert_eq!(group.manifest().settings.get("tenant/4").unwrap().value, b"eu");
    }

    #[tokio::test]
    async fn removed_namespaces_make_room_for_new_ones() {
        let group = LocalMetadata::new(Incarnation(7), Arc::new(ManualClock::at_ns(1)));
        for id in 0..NAMESPACE_SETTINGS_MAX {
            group.put_setting(&format!("tenant/{id}"), Some("eu".into()), None).await.unwrap();
        }
        assert_eq!(claim(&group, NamespaceId(99_999), "eu").await, Ok(true));
        assert_eq!(claim(&group, NamespaceId(99_999), "us").await, Ok(false));
        assert_eq!(group.manifest().settings.size(), NAMESPACE_SETTINGS_MAX);
    }
}
