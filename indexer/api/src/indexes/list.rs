//! Lists named indexes. The result does not depend on namespaces that the caller may neither read nor
//! administer (NS-2).

use super::wire::wire_index;
use crate::caller::{AuthenticatedCaller, status_of_auth};
use crate::status::status_of_search;
use siltstone_access::AccessTarget;
use siltstone_format::manifest::{IndexRecord, KeyPrefix, Manifest};
use siltstone_proto::v1;
use siltstone_search::native::SearchError;
use std::collections::BTreeSet;
use tonic::Status;

pub(crate) async fn list(
    caller: &AuthenticatedCaller,
    manifest: Manifest,
    name: String,
) -> Result<v1::ListIndexesResponse, Status> {
    let prefixes = manifest.indexes.iter().flat_map(|record| &record.definition.prefixes);
    let names: BTreeSet<String> = manifest
        .names
        .keys()
        .map(AsRef::as_ref)
        .chain(prefixes.filter_map(KeyPrefix::namespace))
        .map(str::to_owned)
        .collect();
    let administers_all =
        caller.administer_scope(AccessTarget::Everything).await.map_err(status_of_auth)?.administers_all();
    let mut visible = names.clone();
    if !administers_all {
        let reads = caller.read_scope(AccessTarget::Namespaces(&names)).await.map_err(status_of_auth)?;
        let administers =
            caller.administer_scope(AccessTarget::Namespaces(&names)).await.map_err(status_of_auth)?;
        visible.retain(|name| reads.may_read(name) || administers.may_administer(name));
    }
    // The status of an index visits all segments of its namespaces.
    let listed = tokio::task::spawn_blocking(move || {
        let records = manifest.indexes.iter().filter(|record| name.is_empty() || record.name.name == name);
        let indexes: Vec<_> =
            records.filter_map(|record| visible_part(&manifest, record, &visible, administers_all)).collect();
        let unsealed = manifest
            .sealable()
            .filter(|(namespace, ..)| visible.contains(&*namespace.name))
            .map(|(.., chunk)| u64::from(chunk.rows));
        let build_queue_entries = indexes
            .iter()
            .filter_map(|index| Some(index.status?.queued_entries))
            .chain(unsealed)
            .fold(0, u64::saturating_add);
        v1::ListIndexesResponse { indexes, build_queue_entries }
    });
    listed.await.map_err(|_| status_of_search(SearchError::Thread { what: "list the indexes" }))
}

/// Returns `None` if the index subscribes to no visible namespace.
fn visible_part(
    manifest: &Manifest,
    record: &IndexRecord,
    visible: &BTreeSet<String>,
    administers_all: bool,
) -> Option<v1::NamedIndex> {
    let mut prefixes = BTreeSet::new();
    for prefix in &record.definition.prefixes {
        if administers_all || prefix.namespace().is_some_and(|name| visible.contains(name)) {
            prefixes.insert(prefix.to_string());
        } else if prefix.namespace().is_none() {
            let matched = visible
                .iter()
                .filter(|name| prefix.matches(&[name]) && manifest.namespace_by_name(name).is_some());
            prefixes.extend(matched.map(|name| format!("{name}/")));
        }
    }
    (!prefixes.is_empty()).then(|| {
        wire_index(
            record,
            prefixes.into_iter().collect(),
            &manifest.index_status(record, |name| visible.contains(name)),
        )
    })
}
