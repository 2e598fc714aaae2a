//! The write limit methods of `siltstone.v1.Admin`.

use super::caller::{AuthenticatedCaller, status_of_auth};
use super::status::status_of;
use siltstone_access::AccessTarget;
use siltstone_core::SharedSort;
use siltstone_format::manifest::{
    DEFAULT_INDEX, IndexName, LimitLevel, LimitOwner, LimitPolicy, LimitTarget, Manifest, OWNED_INDEXES_MAX,
    WriteLimit,
};
use siltstone_metadata_client::{MetadataClient, MetadataClientExt};
use siltstone_proto::v1;
use std::collections::BTreeSet;
use std::num::NonZeroU64;
use tonic::Status;

/// A limit may name an index that does not exist. Without a bound, one namespace could use up the settings of
/// the cluster.
const OWNED_INDEX_LIMITS_MAX: usize = 2 * OWNED_INDEXES_MAX;

/// A call of one of the write limit methods.
pub(super) struct WriteLimitCall<'a> {
    pub(super) metadata: &'a dyn MetadataClient,
    pub(super) caller: AuthenticatedCaller,
}

impl WriteLimitCall<'_> {
    pub(super) async fn list(self) -> Result<v1::ListWriteLimitsResponse, Status> {
        let manifest = self.metadata.manifest();
        let mut limits: Vec<_> = manifest.write_limits().collect();
        limits.shared_sort_by(|(left, _), (right, _)| left.cmp(right));
        let names: BTreeSet<String> = limits
            .iter()
            .map(|(target, _)| target.namespace.clone())
            .filter(|name| !name.is_empty())
            .collect();
        let reads = self.caller.read_scope(AccessTarget::Namespaces(&names)).await.map_err(status_of_auth)?;
        let administers =
            self.caller.administer_scope(AccessTarget::Namespaces(&names)).await.map_err(status_of_auth)?;
        let administers_all = self.administers_all().await?;
        limits.retain(|(LimitTarget { level, namespace, .. }, _)| match namespace.is_empty() {
            // The name of an index can reveal a namespace.
            true => *level != LimitLevel::Index || administers_all,
            false => reads.may_read(namespace) || administers.may_administer(namespace),
        });
        Ok(v1::ListWriteLimitsResponse {
            limits: limits.into_iter().map(|(target, limit)| wire_limit(&manifest, target, limit)).collect(),
        })
    }

    pub(super) async fn set(
        self,
        request: v1::SetWriteLimitRequest,
    ) -> Result<v1::SetWriteLimitResponse, Status> {
        let mut wire = request.limit.unwrap_or_default();
        let target = self.authorized(wire.target.take().unwrap_or_default()).await?;
        let limit = limit_of(target.level, &wire)?;
        if self.metadata.manifest().storage_version() < limit.policy.storage_version_min() {
            return Err(Status::failed_precondition(
                "the policy drop requires storage version 4: upgrade all servers, then raise it",
            ));
        }
        if exceeds_index_limits(self.metadata.manifest().write_limits().map(|(other, _)| other), &target) {
            return Err(invalid(&format!(
                "namespace {:?} already has {OWNED_INDEX_LIMITS_MAX} index limits; unset one first",
                target.namespace
            )));
        }
        let manifest = self.put(&target, Some(limit.encode())).await?;
        let mut hints = other_limits(&manifest, &target);
        if !target.namespace.is_empty() && manifest.namespace_by_name(&target.namespace).is_none() {
            hints.push(format!(
                "there is no namespace {:?} yet; the limit will apply to its first entries",
                target.namespace
            ));
        }
        hints.extend(missing_index(&manifest, &target));
        Ok(v1::SetWriteLimitResponse { limit: Some(wire_limit(&manifest, target, limit)), hints })
    }

    pub(super) async fn unset(
        self,
        request: v1::UnsetWriteLimitRequest,
    ) -> Result<v1::UnsetWriteLimitResponse, Status> {
        let target = self.authorized(request.target.unwrap_or_default()).await?;
        let before =
            self.metadata.linearizable_manifest().await.map_err(|error| status_of(error.kind(), &error))?;
        let was_set = before.settings.contains_key(target.key().as_str());
        // Reporting success would suggest that the namespace is no longer limited.
        if !was_set
            && target.owner == LimitOwner::Namespace
            && !other_limits(&before, &target).is_empty()
            && !self.administers_all().await?
        {
            return Err(denied(&target));
        }
        let after = if was_set { self.put(&target, None).await? } else { before };
        Ok(v1::UnsetWriteLimitResponse { was_set, hints: other_limits(&after, &target) })
    }

    async fn put(&self, target: &LimitTarget, value: Option<Vec<u8>>) -> Result<Manifest, Status> {
        self.metadata
            .put_setting(&target.key(), value, None)
            .await
            .map_err(|error| status_of(error.kind(), &error))?;
        Ok(self.metadata.manifest())
    }

    async fn administers_all(&self) -> Result<bool, Status> {
        Ok(self
            .caller
            .administer_scope(AccessTarget::Everything)
            .await
            .map_err(status_of_auth)?
            .administers_all())
    }

    /// Validates a target, and checks that the caller may change its limit.
    async fn authorized(&self, mut wire: v1::WriteLimitTarget) -> Result<LimitTarget, Status> {
        // This is how the index of a namespace is listed.
        if let Some((namespace, index)) = wire
            .index
            .rsplit_once('/')
            .filter(|(owner, _)| wire.namespace.is_empty() || wire.namespace == *owner)
        {
            (wire.namespace, wire.index) = (namespace.to_owned(), index.to_owned());
        }
        let administers_all = self.administers_all().await?;
        let owner = match wire.owner.as_str() {
            "" if administers_all || wire.namespace.is_empty() => LimitOwner::Cluster,
            "" => LimitOwner::Namespace,
            name => named("owner", name, &LimitOwner::ALL, LimitOwner::as_str)?,
        };
        let level = named("level", &wire.level, &LimitLevel::ALL, LimitLevel::as_str)?;
        let target = LimitTarget { level, index: wire.index, namespace: wire.namespace, owner };
        target.check().map_err(|error| invalid(&error.to_string()))?;
        if administers_all {
            return Ok(target);
        }
        if owner == LimitOwner::Cluster {
            return Err(denied(&target));
        }
        let names = BTreeSet::from([target.namespace.clone()]);
        let scope =
            self.caller.administer_scope(AccessTarget::Namespaces(&names)).await.map_err(status_of_auth)?;
        if !scope.may_administer(&target.namespace) {
            let (who, name) = (scope.principal(), &target.namespace);
            return Err(Status::permission_denied(format!(
                "permission denied: cannot change a write limit: {who} does not administer namespace \
                 {name:?}"
            )));
        }
        Ok(target)
    }
}

/// Whether setting a limit would give its namespace too many index limits of its own.
fn exceeds_index_limits(existing: impl Iterator<Item = LimitTarget>, target: &LimitTarget) -> bool {
    let is_owned =
        |limit: &LimitTarget| limit.level == LimitLevel::Index && limit.owner == LimitOwner::Namespace;
    let is_sibling = |other: &LimitTarget| {
        is_owned(other) && other.namespace == target.namespace && other.index != target.index
    };
    is_owned(target) && existing.filter(is_sibling).count() >= OWNED_INDEX_LIMITS_MAX
}

fn denied(target: &LimitTarget) -> Status {
    Status::permission_denied(format!(
        "permission denied: changing the cluster's {target} requires administering all namespaces"
    ))
}

fn invalid(reason: &str) -> Status {
    Status::invalid_argument(format!("invalid write limit: {reason}"))
}

fn named<T: Copy>(what: &str, name: &str, all: &[T], name_of: fn(T) -> &'static str) -> Result<T, Status> {
    all.iter().copied().find(|value| name_of(*value) == name).ok_or_else(|| {
        let names: Vec<_> = all.iter().copied().map(name_of).collect();
        invalid(&format!("the {what} must be one of {}", names.join(", ")))
    })
}

fn limit_of(level: LimitLevel, wire: &v1::WriteLimit) -> Result<WriteLimit, Status> {
    let [entries, bytes, storage] =
        [wire.entries_per_s, wire.bytes_per_s, wire.storage_bytes].map(NonZeroU64::new);
    match (level, entries.or(bytes), storage) {
        (LimitLevel::Storage, None, Some(_)) if wire.policy.is_empty() => {
            Ok(WriteLimit { bytes: storage, ..WriteLimit::default() })
        }
        (LimitLevel::Storage, ..) => {
            Err(invalid("a storage quota requires a size in bytes, and takes no rate or policy"))
        }
        (_, Some(_), None) if wire.policy.is_empty() => {
            Ok(WriteLimit { entries, bytes, ..WriteLimit::default() })
        }
        (_, Some(_), None) => Ok(WriteLimit {
            entries,
            bytes,
            policy: named("policy", &wire.policy, &LimitPolicy::ALL, LimitPolicy::as_str)?,
        }),
        _ => Err(invalid(
            "specify entries per second, bytes per second or both; only the storage level takes a size",
        )),
    }
}

fn missing_index(manifest: &Manifest, LimitTarget { index, namespace, .. }: &LimitTarget) -> Option<String> {
    if index.is_empty() || index == DEFAULT_INDEX {
        None
    } else if namespace.is_empty() {
        let is_missing = manifest.indexes.get(&IndexName { owner: None, name: index.clone() }).is_none();
        is_missing.then(|| {
            format!(
                "there is no cluster index {index:?} yet; to limit the index of a namespace, specify the \
                 namespace"
            )
        })
    } else {
        manifest
            .indexes
            .resolve(namespace, index)
            .is_none()
            .then(|| format!("no index {index:?} subscribes to namespace {namespace:?} yet"))
    }
}

/// Describes the limits that apply to the same entries at the same level as a target.
fn other_limits(manifest: &Manifest, target: &LimitTarget) -> Vec<String> {
    let owners: Vec<LimitOwner> = match target.level {
        _ if target.namespace.is_empty() => Vec::new(),
        LimitLevel::Index => LimitOwner::ALL
            .into_iter()
            .filter(|&owner| manifest.write_limit(&LimitTarget { owner, ..target.clone() }).is_some())
            .collect(),
        level => manifest.namespace_limits(level, &target.namespace).map(|(other, _)| other.owner).collect(),
    };
    let describe = |owner| match owner == target.owner {
        true => manifest
            .write_limit(target)
            .is_none()
            .then(|| format!("the {} now applies", LimitTarget::new(target.level, "", owner))),
        false => {
            Some(format!("the {}'s {target} also applies; see siltstone write-limit list", owner.as_str()))
        }
    };
    owners.into_iter().filter_map(describe).collect()
}

fn wire_limit(manifest: &Manifest, target: LimitTarget, limit: WriteLimit) -> v1::WriteLimit {
    let LimitTarget { level, index, namespace, owner } = target;
    let [entries, bytes] = [limit.entries, limit.bytes].map(|value| value.map_or(0, NonZeroU64::get));
    let values = match level {
        LimitLevel::Storage => {
            let stored_bytes =
                manifest.namespace_by_name(&namespace).map(|namespace| namespace.stored_bytes());
            v1::WriteLimit { storage_bytes: bytes, stored_bytes, ..v1::WriteLimit::default() }
        }
        _ => v1::WriteLimit {
            entries_per_s: entries,
            bytes_per_s: bytes,
            policy: limit.policy.as_str().to_owned(),
            ..v1::WriteLimit::default()
        },
    };
    let target = v1::WriteLimitTarget {
        level: level.as_str().to_owned(),
        namespace,
        index,
        owner: owner.as_str().to_owned(),
    };
    v1::WriteLimit { target: Some(target), ..values }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn index_limit(namespace: &str, owner: LimitOwner, number: usize) -> LimitTarget {
        LimitTarget {
            index: format!("index-{number}"),
            ..LimitTarget::new(LimitLevel::Index, namespace, owner)
        }
    }

    #[test]
    fn a_namespace_has_a_bounded_number_of_index_limits_and_can_still_change_them() {
        let full =
            || (0..OWNED_INDEX_LIMITS_MAX).map(|number| index_limit("shop", LimitOwner::Namespace, number));
        assert!(exceeds_index_limits(
            full(),
            &index_limit("shop", LimitOwner::Namespace, OWNED_INDEX_LIMITS_MAX)
        ));
        for allowed in [
            index_limit("shop", LimitOwner::Namespace, 0),
            index_limit("shop", LimitOwner::Cluster, OWNED_INDEX_LIMITS_MAX),
            index_limit("bank", LimitOwner::Namespace, OWNED_INDEX_LIMITS_MAX),
            LimitTarget::new(LimitLevel::Shard, "shop", LimitOwner::Namespace),
        ] {
            assert!(!exceeds_index_limits(full(), &allowed), "{allowed:?}");
        }
    }
}
