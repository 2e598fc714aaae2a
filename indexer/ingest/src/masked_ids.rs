//! Encrypts the ids that masks have hashed, and creates the cluster's secret for that.

use crate::admit::AdmittedEntry;
use crate::error::IngestError;
use crate::rules::has_rules;
use rand::RngExt;
use siltstone_core::{CommitIndex, Value};
use siltstone_format::command::Rejection;
use siltstone_format::manifest::{Manifest, MaskSecret, StorageVersion, original_namespace};
use siltstone_metadata_client::{ClientError, MetadataClient, MetadataClientExt};
use siltstone_rules::MaskedIdKey;

fn unusable(namespace: &str, cause: impl ToString) -> IngestError {
    IngestError::UnusableRules { namespace: namespace.to_owned(), cause: cause.to_string() }
}

/// Returns the key of a namespace, unless the cluster has no secret yet.
async fn stored_key(
    metadata: &dyn MetadataClient,
    namespace: &str,
) -> Result<Option<MaskedIdKey>, IngestError> {
    let of = |manifest: Manifest| manifest.mask_secret().map_err(|error| unusable(namespace, error));
    let secret = match of(metadata.manifest())? {
        // Another indexer may have just created it.
        None => of(metadata.linearizable_manifest().await?)?,
        known => known,
    };
    Ok(secret.map(|secret| MaskedIdKey::new(&secret.0, original_namespace(namespace))))
}

async fn key_of(metadata: &dyn MetadataClient, namespace: &str) -> Result<MaskedIdKey, IngestError> {
    loop {
        if let Some(key) = stored_key(metadata, namespace).await? {
            return Ok(key);
        }
        let secret = MaskSecret(rand::make_rng::<rand::rngs::StdRng>().random());
        let value = secret.encode().map_err(|error| unusable(namespace, error))?;
        match metadata.put_setting(MaskSecret::KEY, Some(value), Some(CommitIndex(0))).await {
            Ok(_) | Err(ClientError::Rejected(Rejection::SettingConflict { .. })) => {}
            Err(error) => return Err(error.into()),
        }
    }
}

/// Before storage version 4, the ids stay plain hashes, which older indexers can update.
pub(crate) async fn encrypt_ids(
    metadata: &dyn MetadataClient,
    entries: &mut [(usize, AdmittedEntry)],
) -> Result<(), IngestError> {
    let manifest = metadata.manifest();
    if manifest.storage_version() < StorageVersion::V4 {
        return Ok(());
    }
    for (_, admitted) in entries {
        let Some(id) = admitted.id().filter(|id| MaskedIdKey::is_plain(id)) else { continue };
        let namespace = original_namespace(&admitted.entry.namespace);
        if has_rules(&manifest, namespace)
            && let Some(encrypted) = key_of(metadata, namespace).await?.encrypt(id)
            && let Some((_, value)) = admitted.entry.attributes.last_mut()
        {
            *value = Value::Str(encrypted);
        }
    }
    Ok(())
}

/// Returns the plain hash of each encrypted id, under which its entry may have been stored earlier.
pub(crate) async fn earlier_ids<'a>(
    metadata: &dyn MetadataClient,
    namespace: &str,
    ids: &[(&'a str, bool)],
) -> Result<Vec<(String, &'a str)>, IngestError> {
    let encrypted = Vec::from_iter(ids.iter().map(|(id, _)| *id).filter(|id| MaskedIdKey::is_encrypted(id)));
    let key = if encrypted.is_empty() { None } else { stored_key(metadata, namespace).await? };
    Ok(encrypted.into_iter().filter_map(|id| Some((key.as_ref()?.decrypt(id)?, id))).collect())
}
