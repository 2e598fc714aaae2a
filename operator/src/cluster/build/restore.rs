//! The pod that restores a backup into the data directory of a group's first member.

use super::metadata::{DATA, claim};
use super::store_task::store_task;
use super::{Kind, Object};
use crate::cluster::names::{BACKUP, Component, MEMBER, RESTORING, ResourceNames};
use crate::crd::{RestoreFrom, SearchCluster};
use serde_json::json;

/// Builds the claim to restore into, before its member's StatefulSet exists.
#[must_use]
pub(crate) fn restore_volume(cluster: &SearchCluster, number: u64) -> Object {
    let names = ResourceNames::of(cluster);
    let claim = claim(cluster, number, None);
    let body = json!({
        "metadata": { "labels": { MEMBER: number.to_string(), RESTORING: "true" } },
        "spec": claim["spec"],
    });
    let mut object =
        Object::plain(cluster, Component::Metadata, Kind::PersistentVolumeClaim, names.claim(number), body);
    // Like all volumes, it is retained when the cluster is deleted.
    if let Some(metadata) = object.body["metadata"].as_object_mut() {
        metadata.remove("ownerReferences");
    }
    object
}

/// Builds the restore pod. `owner` is the incarnation to supersede. Without it, the pod only reports the
/// current owner and fails.
#[must_use]
pub(crate) fn restore(
    cluster: &SearchCluster,
    number: u64,
    image: &str,
    from: &RestoreFrom,
    owner: Option<&str>,
    spec_digest: &str,
) -> Object {
    let names = ResourceNames::of(cluster);
    let number_text = number.to_string();
    let address = names.member_address(number);
    let store = cluster.spec.store.url();
    let mut args = vec![
        "metadata",
        "restore",
        "--store",
        &store,
        "--id",
        &number_text,
        "--address",
        &address,
        "--data",
        DATA,
    ];
    args.extend(
        from.backup.as_ref().map_or_else(|| vec!["--newest"], |name| vec!["--backup", name.as_str()]),
    );
    args.extend(owner.iter().flat_map(|owner| ["--yes", "--owner", owner]));
    args.extend((from.undo_deletes == Some(true)).then_some("--undo-deletes"));
    let volume = json!({ "name": "data", "persistentVolumeClaim": { "claimName": names.claim(number) } });
    let template = store_task(cluster, Component::Restore, image, &args, vec![(volume, "/data")]);
    let metadata = json!({ "labels": { MEMBER: number_text }, "annotations": { BACKUP: from.source() } });
    let body = super::stateless::merged(template, json!({ "metadata": metadata }));
    Object::new(
        cluster,
        Component::Restore,
        Kind::Pod,
        names.of_component(Component::Restore),
        spec_digest.to_owned(),
        body,
    )
}
