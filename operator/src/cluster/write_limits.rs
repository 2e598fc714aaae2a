//! Converts the write limits of resources into settings of the metadata group. Limits from namespaced
//! resources are owned by their namespace, so they never replace those of the SearchCluster.

use super::amounts::bytes_of;
use super::retention::Settings;
use crate::crd::{LogNamespace, NamespaceWriteLimits, SearchCluster, WritePolicy, WriteRateLimit};
use kube::ResourceExt;
use siltstone_format::manifest::{
    DEFAULT_INDEX, LimitLevel, LimitOwner, LimitPolicy, LimitTarget, OPERATOR_MARKER_PREFIX,
    OWNED_INDEXES_MAX, SETTING_KEY_LEN_MAX, WriteLimit,
};
use std::collections::BTreeMap;
use std::num::NonZeroU64;
use std::sync::Arc;

/// Kubernetes accepts any number of LogIndexes. Without a bound, one namespace could use up the settings of
/// the cluster.
const OWNED_INDEX_LIMITS_MAX: usize = 2 * OWNED_INDEXES_MAX;

/// Returns the settings for the limits of a cluster and of all LogNamespaces.
pub(super) fn settings(cluster: &SearchCluster, namespaces: &[Arc<LogNamespace>]) -> Settings {
    let mut settings = Settings::new();
    if let Some(limits) = &cluster.spec.write_limits {
        settings.extend(limits.node.iter().filter_map(|limit| {
            setting(&LimitTarget::new(LimitLevel::Node, "", LimitOwner::Cluster), rate_of(limit))
        }));
        settings.extend(
            limits.default_index.iter().filter_map(|limit| index_setting(None, DEFAULT_INDEX, limit)),
        );
        settings
            .extend(limits.defaults.iter().flat_map(|limits| of_namespace("", LimitOwner::Cluster, limits)));
        settings.extend(
            limits
                .overrides
                .iter()
                .flatten()
                .flat_map(|own| of_namespace(&own.name, LimitOwner::Cluster, &own.limits)),
        );
    }
    for (name, limits) in namespaces
        .iter()
        .filter_map(|namespace| namespace.namespace().zip(namespace.spec.write_limits.as_ref()))
    {
        settings.extend(of_namespace(&name, LimitOwner::Namespace, limits));
    }
    settings
}

/// Returns the setting for the limit of an index. `namespace` is that of the resource, if it is namespaced.
pub(crate) fn index_setting(
    namespace: Option<&str>,
    index: &str,
    limit: &WriteRateLimit,
) -> Option<(String, Vec<u8>)> {
    let owner = namespace.map_or(LimitOwner::Cluster, |_| LimitOwner::Namespace);
    setting(
        &LimitTarget {
            index: index.to_owned(),
            ..LimitTarget::new(LimitLevel::Index, namespace.unwrap_or_default(), owner)
        },
        rate_of(limit),
    )
}

/// Removes the index limits that exceed the maximum number for their namespace.
pub(super) fn bounded(mut index_limits: Settings) -> Settings {
    let mut counts = BTreeMap::<String, usize>::new();
    index_limits.retain(|key, _| {
        let Some(target) = LimitTarget::from_key(key).filter(|target| target.owner == LimitOwner::Namespace)
        else {
            return true;
        };
        let count = counts.entry(target.namespace).or_default();
        *count += 1;
        *count <= OWNED_INDEX_LIMITS_MAX
    });
    index_limits
}

/// Replaces the policy `drop` in a setting with `reject`. Indexers before storage version 4 would ignore the
/// whole limit.
pub(super) fn without_drop((key, value): (String, Vec<u8>)) -> (String, Vec<u8>) {
    match WriteLimit::decode(&value) {
        Ok(limit) if limit.policy == LimitPolicy::Drop => {
            (key, WriteLimit { policy: LimitPolicy::Reject, ..limit }.encode())
        }
        _ => (key, value),
    }
}

/// Whether a key is that of a limit which the cluster or this namespace owns.
pub(super) fn is_managed_from(key: &str, namespace: &str) -> bool {
    LimitTarget::from_key(key)
        .is_some_and(|target| target.owner == LimitOwner::Cluster || target.namespace == namespace)
}

fn of_namespace(name: &str, owner: LimitOwner, limits: &NamespaceWriteLimits) -> Vec<(String, Vec<u8>)> {
    let quota = limits
        .storage_quota
        .as_deref()
        .map(|size| WriteLimit { bytes: size_of_text(size), ..WriteLimit::default() });
    [
        (LimitLevel::Namespace, limits.namespace.as_ref().map(rate_of)),
        (LimitLevel::Shard, limits.shard.as_ref().map(rate_of)),
        (LimitLevel::Storage, quota),
    ]
    .into_iter()
    .filter_map(|(level, limit)| setting(&LimitTarget::new(level, name, owner), limit?))
    .collect()
}

/// A target is skipped if it is invalid or the key of its marker is too long. The group would reject it,
/// which would block the settings of all other namespaces.
fn setting(target: &LimitTarget, limit: WriteLimit) -> Option<(String, Vec<u8>)> {
    let key = target.key();
    (target.check().is_ok() && OPERATOR_MARKER_PREFIX.len() + key.len() <= SETTING_KEY_LEN_MAX)
        .then(|| (key, limit.encode()))
}

fn rate_of(limit: &WriteRateLimit) -> WriteLimit {
    WriteLimit {
        entries: limit.entries_per_second.and_then(|entries| NonZeroU64::new(u64::try_from(entries).ok()?)),
        bytes: limit.bytes_per_second.as_deref().and_then(size_of_text),
        policy: match limit.policy {
            None | Some(WritePolicy::Retry) => LimitPolicy::Retry,
            Some(WritePolicy::Reject) => LimitPolicy::Reject,
            Some(WritePolicy::Drop) => LimitPolicy::Drop,
        },
    }
}

fn size_of_text(size: &str) -> Option<NonZeroU64> {
    NonZeroU64::new(bytes_of(size)? as u64)
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn the_policy_drop_rejects_until_all_indexers_know_it() {
        let setting = |policy| {
            let limit =
                WriteRateLimit { entries_per_second: Some(5), bytes_per_second: None, policy: Some(policy) };
            index_setting(None, "prose", &limit).unwrap()
        };
        assert_eq!(WriteLimit::decode(&setting(WritePolicy::Drop).1).unwrap().policy, LimitPolicy::Drop);
        assert_eq!(without_drop(setting(WritePolicy::Drop)), setting(WritePolicy::Reject));
        assert_eq!(without_drop(setting(WritePolicy::Retry)), setting(WritePolicy::Retry));
    }

    #[test]
    fn the_indexes_of_one_namespace_cannot_block_the_settings_of_others() {
        let limit = WriteRateLimit { entries_per_second: Some(10), ..WriteRateLimit::default() };
        let keys = (200..=253)
            .filter_map(|len| index_setting(Some("shop"), &"x".repeat(len), &limit))
            .map(|(key, _)| format!("{OPERATOR_MARKER_PREFIX}{key}"));
        assert_eq!(keys.map(|key| key.len()).max(), Some(SETTING_KEY_LEN_MAX));

        let many = |namespace: Option<&str>| -> Settings {
            (0..200)
                .filter_map(|number| index_setting(namespace, &format!("index-{number}"), &limit))
                .collect()
        };
        let all: Settings = [None, Some("bank"), Some("shop")].into_iter().flat_map(many).collect();
        assert_eq!(bounded(all).len(), 200 + 2 * OWNED_INDEX_LIMITS_MAX);
    }

    #[test]
    fn a_log_namespace_adds_limits_and_replaces_none() {
        let limits = json!({
            "node": {"entriesPerSecond": 9000, "policy": "Reject"},
            "defaultIndex": {"bytesPerSecond": "2Mi"},
            "defaults": {"shard": {"entriesPerSecond": 50}, "storageQuota": "1.5G"},
            "overrides": [{"name": "shop", "namespace": {"entriesPerSecond": 100}}],
        });
        let cluster = json!({"apiVersion": "siltstone.dev/v1alpha1", "kind": "SearchCluster",
            "metadata": {"name": "logs"},
            "spec": {"store": {"bucket": "b"}, "writeLimits": limits}});
        let namespace = json!({"apiVersion": "siltstone.dev/v1alpha1", "kind": "LogNamespace",
            "metadata": {"name": "default", "namespace": "shop"},
            "spec": {"writeLimits": {"namespace": {"entriesPerSecond": 700}}}});
        let settings = settings(
            &serde_json::from_value(cluster).unwrap(),
            &[Arc::new(serde_json::from_value(namespace).unwrap())],
        );
        let found = settings.iter().map(|(key, value)| {
            let limit = WriteLimit::decode(value).unwrap();
            (
                key.as_str(),
                limit.entries.map_or(0, NonZeroU64::get),
                limit.bytes.map_or(0, NonZeroU64::get),
                limit.policy.as_str(),
            )
        });
        let expected = [
            ("wT/shop", 700, 0, "retry"),
            ("wi/ default", 0, 2 << 20, "retry"),
            ("wn/", 9_000, 0, "reject"),
            ("wq/", 0, 1_500_000_000, "retry"),
            ("ws/", 50, 0, "retry"),
            ("wt/shop", 100, 0, "retry"),
        ];
        assert_eq!(found.collect::<Vec<_>>(), expected);
        assert_eq!(
            ["wT/shop", "wT/bank", "wt/bank", "rt/shop"].map(|key| is_managed_from(key, "shop")),
            [true, false, true, false]
        );
    }
}
