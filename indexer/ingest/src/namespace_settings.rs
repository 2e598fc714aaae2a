//! Bounds the settings that writes create for each namespace, such as `tenant/7`, so that short-lived
//! namespaces cannot use up the settings of the cluster.

use siltstone_core::NamespaceId;
use siltstone_format::manifest::{Manifest, SETTINGS_MAX};
use siltstone_metadata_client::{ClientError, MetadataClient, MetadataClientExt};
use std::ops::Bound;

/// Of each prefix.
pub(crate) const NAMESPACE_SETTINGS_MAX: usize = SETTINGS_MAX / 8;

/// Returns whether `key`, a prefix and a namespace's id, may be written. At the limit, this removes the
/// setting of a namespace that no longer exists.
pub(crate) async fn make_room(
    metadata: &dyn MetadataClient,
    manifest: &Manifest,
    key: &str,
) -> Result<bool, ClientError> {
    let prefix = key.trim_end_matches(|letter: char| letter.is_ascii_digit());
    let from = manifest.settings.range::<str, _>((Bound::Included(prefix), Bound::Unbounded));
    let ids = Vec::from_iter(from.map_while(|(key, _)| key.strip_prefix(prefix)));
    if manifest.settings.contains_key(key) || ids.len() < NAMESPACE_SETTINGS_MAX {
        return Ok(true);
    }
    let is_removed = |id: &&str| id.parse().is_ok_and(|id| manifest.namespace(NamespaceId(id)).is_none());
    let Some(removed) = ids.into_iter().find(is_removed) else { return Ok(false) };
    metadata.put_setting(&format!("{prefix}{removed}"), None, None).await.map(|_| true)
}
