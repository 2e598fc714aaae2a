//! Keeps the logs of a recreated Kubernetes namespace apart from its predecessor's (NS-3).

use siltstone_access::NamespaceOwners;
use siltstone_core::WriteScope;
use siltstone_format::manifest::Manifest;
use siltstone_ingest::IncomingEntry;
use siltstone_metadata_client::MetadataClient;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

/// The owners in the newest manifest. A query that starts after a check uses that manifest or a later one.
pub(super) struct ManifestOwners(pub(super) Arc<dyn MetadataClient>);

impl NamespaceOwners for ManifestOwners {
    fn are_tracked(&self) -> bool {
        self.0.manifest().tracks_owners()
    }

    fn is_owned_by(&self, namespace: &str, uid: &str, created_at_ms: i64) -> bool {
        self.0.manifest().is_owned_by(namespace, uid, created_at_ms)
    }
}

/// Moves entries that are older than their recreated namespace to the previous owner's logs, because a
/// collector can deliver its backlog long after the namespace was deleted. `names` are the namespaces of the
/// entries.
pub(super) fn assign_to_previous_owners(
    manifest: &Manifest,
    scope: &WriteScope,
    names: &BTreeSet<String>,
    arrivals: &mut [IncomingEntry],
) {
    let predecessor = |name: &str| {
        let owner = manifest.owner_of(name)?.ok()?;
        // A sender without that permission belongs to the new owner.
        Some((
            owner.created_at_ms.saturating_mul(1_000_000),
            owner.previous_logs.filter(|logs| scope.may_write(logs))?,
        ))
    };
    let recreated: BTreeMap<&str, (i64, String)> =
        names.iter().filter_map(|name| Some((name.as_str(), predecessor(name)?))).collect();
    for IncomingEntry { entry, observed_ns, .. } in arrivals {
        if let Some((created_at_ns, logs)) = recreated.get(entry.namespace.as_str())
            && entry.timestamp_ns.or(*observed_ns).is_some_and(|timestamp_ns| timestamp_ns < *created_at_ns)
        {
            entry.namespace = logs.into();
        }
    }
}
