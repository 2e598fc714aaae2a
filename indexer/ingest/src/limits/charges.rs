//! Finds the limits that apply to a request, and what it costs against each. Pure functions.

use super::error::LimitError;
use super::ledger::{BucketKey, Charge, RateUnit};
use crate::append::ClientBatch;
use siltstone_core::{Entry, NamespaceId, Value};
use siltstone_format::manifest::{DEFAULT_INDEX, LimitLevel, LimitOwner, LimitTarget, Manifest, WriteLimit};
use std::collections::BTreeMap;

/// A number of entries and their bytes.
#[derive(Clone, Copy, Default)]
struct Volume {
    entries: u64,
    bytes: u64,
}

impl Volume {
    fn of(entry: &Entry) -> Self {
        let value_bytes =
            |value: &Value| if let Value::Str(text) = value { text.len() } else { size_of::<i64>() };
        let attributes: usize =
            entry.attributes.iter().map(|(name, value)| name.len() + value_bytes(value)).sum();
        let vectors: usize = entry.vectors.iter().map(|vector| size_of_val(vector.values.as_slice())).sum();
        Self { entries: 1, bytes: (entry.body.len() + attributes + vectors) as u64 }
    }

    const fn plus(self, other: Self) -> Self {
        Self { entries: self.entries + other.entries, bytes: self.bytes + other.bytes }
    }
}

/// Returns the error for a namespace that has reached a storage quota.
pub(super) fn reached_quota(manifest: &Manifest, namespace: NamespaceId) -> Option<LimitError> {
    let namespace = manifest.namespace(namespace)?;
    manifest.namespace_limits(LimitLevel::Storage, &namespace.name).find_map(|(target, quota)| {
        let (stored_bytes, bytes_max) = (namespace.stored_bytes(), quota.bytes?.get());
        (stored_bytes >= bytes_max).then_some(LimitError::Quota { target, stored_bytes, bytes_max })
    })
}

/// The costs of one request.
#[derive(Default)]
pub(super) struct RequestCosts {
    limits: BTreeMap<(LimitTarget, Option<u64>), (WriteLimit, Volume)>,
}

impl RequestCosts {
    /// `receiver` is the member that received the request, and each batch comes with the member that will
    /// write it.
    pub(super) fn of<'a>(
        manifest: &Manifest,
        receiver: u64,
        batches: impl Iterator<Item = (u64, &'a ClientBatch)>,
    ) -> Self {
        let (mut costs, has_index_limits) = (Self::default(), manifest.has_index_limits());
        let node = LimitTarget::new(LimitLevel::Node, "", LimitOwner::Cluster);
        let node = manifest.write_limit(&node).map(|limit| (node, limit));
        for (writer, batch) in batches {
            let Some(namespace) = manifest.namespace(batch.namespace) else { continue };
            let volume = batch
                .entries
                .iter()
                .map(|admitted| Volume::of(&admitted.entry))
                .fold(Volume::default(), Volume::plus);
            costs.add(node.clone(), Some(receiver), volume);
            costs.add(manifest.namespace_limits(LimitLevel::Namespace, &namespace.name), None, volume);
            costs.add(manifest.namespace_limits(LimitLevel::Shard, &namespace.name), Some(writer), volume);
            if has_index_limits {
                costs.add(index_limits(manifest, DEFAULT_INDEX, &namespace.name, true), None, volume);
                costs.add_named_indexes(manifest, &namespace.name, batch);
            }
        }
        costs
    }

    fn add_named_indexes(&mut self, manifest: &Manifest, namespace: &str, batch: &ClientBatch) {
        let mut by_source = BTreeMap::<[&str; 4], Volume>::new();
        for entry in batch.entries.iter().map(|admitted| &admitted.entry) {
            let total =
                by_source.entry([namespace, &entry.deployment, &entry.pod, &entry.container]).or_default();
            *total = total.plus(Volume::of(entry));
        }
        for (source, volume) in by_source {
            // An index of the namespace and one of the cluster can have the same name, and the entry still
            // counts once.
            let names = manifest.indexes.subscribers(source).into_iter().map(|index| &index.name);
            let limits: BTreeMap<_, _> = names
                .flat_map(|name| index_limits(manifest, &name.name, namespace, name.owner.is_none()))
                .collect();
            self.add(limits, None, volume);
        }
    }

    fn add(
        &mut self,
        limits: impl IntoIterator<Item = (LimitTarget, WriteLimit)>,
        member: Option<u64>,
        volume: Volume,
    ) {
        for (target, limit) in limits {
            let (_, total) = self.limits.entry((target, member)).or_insert((limit, Volume::default()));
            *total = total.plus(volume);
        }
    }

    pub(super) fn into_charges(self) -> Vec<Charge> {
        let mut charges = Vec::new();
        for ((target, member), (limit, volume)) in self.limits {
            for (unit, per_s, amount) in [
                (RateUnit::Entries, limit.entries, volume.entries),
                (RateUnit::Bytes, limit.bytes, volume.bytes),
            ] {
                let key = || BucketKey { target: target.clone(), member, unit };
                let on_excess = limit.policy.into();
                charges.extend(per_s.map(|per_s| Charge { key: key(), amount, per_s, on_excess }));
            }
        }
        charges
    }
}

/// The limits of an index that count the entries of a namespace.
fn index_limits(
    manifest: &Manifest,
    index: &str,
    namespace: &str,
    is_cluster_index: bool,
) -> impl Iterator<Item = (LimitTarget, WriteLimit)> {
    let of_all = is_cluster_index.then_some(("", LimitOwner::Cluster));
    of_all.into_iter().chain(LimitOwner::ALL.map(|owner| (namespace, owner))).filter_map(
        |(namespace, owner)| {
            let target = LimitTarget {
                index: index.to_owned(),
                ..LimitTarget::new(LimitLevel::Index, namespace, owner)
            };
            manifest.write_limit(&target).map(|limit| (target, limit))
        },
    )
}
