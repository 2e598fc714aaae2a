//! Retention settings. Changing one requires administering the namespaces that it applies to.

use super::status::status_of;
use siltstone_core::{AdministerScope, ReadScope};
use siltstone_format::manifest::{Manifest, Retention, is_namespace_name, retention_key};
use siltstone_metadata_client::{MetadataClient, MetadataClientExt};
use siltstone_proto::v1::{
    GetRetentionResponse, NamespaceRetention, SetRetentionRequest, SetRetentionResponse,
};
use std::collections::BTreeSet;
use tonic::Status;

/// Lists the retentions of the namespaces that the caller may read, including those that have a retention but
/// no entries yet.
pub(super) fn list(manifest: &Manifest, scope: &ReadScope) -> GetRetentionResponse {
    let own: BTreeSet<&str> = manifest.retentions().filter_map(|setting| setting.namespace).collect();
    let names: BTreeSet<&str> = manifest
        .names
        .keys()
        .map(AsRef::as_ref)
        .chain(own.iter().copied())
        .filter(|name| scope.may_read(name))
        .collect();
    let of_namespace = |name: &str| NamespaceRetention {
        namespace: name.to_owned(),
        retention: manifest.retention_of(name).to_string(),
        is_own: own.contains(name),
    };
    GetRetentionResponse {
        common: common(manifest).to_string(),
        namespaces: names.into_iter().map(of_namespace).collect(),
    }
}

/// Returns the default retention, for namespaces without their own.
fn common(manifest: &Manifest) -> Retention {
    manifest.retention_setting(None).and_then(|setting| setting.retention.ok()).unwrap_or(Retention::Forever)
}

pub(super) async fn set(
    metadata: &dyn MetadataClient,
    scope: &AdministerScope,
    request: &SetRetentionRequest,
) -> Result<SetRetentionResponse, Status> {
    let namespace = Some(request.namespace.as_str()).filter(|name| !name.is_empty());
    match namespace {
        Some(name) if !scope.may_administer(name) => {
            return Err(Status::permission_denied(format!(
                "permission denied: cannot set the retention: {} does not administer namespace {name:?}",
                scope.principal()
            )));
        }
        Some(name) if !is_namespace_name(name) => {
            return Err(Status::invalid_argument(format!(
                "failed to set the retention: {name:?} is not a valid namespace name"
            )));
        }
        // The default also applies to namespaces created later.
        None if !scope.administers_all() => {
            let who = scope.principal();
            return Err(Status::permission_denied(format!(
                "permission denied: cannot set the default retention: {who} does not administer all current \
                 and future namespaces"
            )));
        }
        _ => {}
    }
    let requested = match request.retention.as_str() {
        "" => None,
        text => Some(text.parse::<Retention>().map_err(|error| status_of(error.kind(), &error))?),
    };
    if let Some(requested) = requested.filter(|_| !scope.administers_all()) {
        let allowed = metadata.manifest().retention_bounds().clamp(requested);
        if allowed != requested {
            let (who, bound) = (scope.principal(), if allowed > requested { "minimum" } else { "maximum" });
            return Err(Status::permission_denied(format!(
                "permission denied: cannot set the retention to {requested}: the {bound} is {allowed}, and \
                 {who} does not administer all namespaces"
            )));
        }
    }
    metadata
        .put_setting(&retention_key(namespace), requested.map(Retention::encode), None)
        .await
        .map_err(|error| status_of(error.kind(), &error))?;
    let manifest = metadata.manifest();
    let retention = namespace.map_or_else(|| common(&manifest), |name| manifest.retention_of(name));
    Ok(SetRetentionResponse {
        retention: retention.to_string(),
        is_unknown: namespace.is_some_and(|name| !manifest.names.contains_key(name)),
    })
}
