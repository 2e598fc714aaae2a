//! Stores retention as settings in the metadata group: the SearchCluster's default and bounds, and each
//! LogNamespace's override. Write limits and ingest rules are applied together with it.
//!
//! Removing a retention might delete entries. The operator therefore marks its own settings and preserves all
//! others, and it preserves the retention of a Kubernetes namespace that was deleted.
//!
//! Not handled here: removing expired entries, which the indexers do.

use super::apply::kube_error_text;
use super::ingest_rules::InvalidRules;
use super::write_limits;
use crate::crd::{LogNamespace, SearchCluster};
use crate::kubernetes_namespace;
use jiff::{SignedDuration, Timestamp};
use kube::{Client, ResourceExt};
use siltstone_access::kubernetes::KubernetesNamespace;
use siltstone_format::manifest::{
    LimitLevel, LimitTarget, RETENTION_BOUND_KEYS, RETENTION_KEY_PREFIX, Retention, RetentionBounds,
    RetentionError, RuleSource, SEPARATE_DELETE_KEY, WRITE_LIMIT_KEY_PREFIX, retention_key,
};
use siltstone_metadata_client::admin::{AdminError, GroupAdmin, Setting};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

/// The key prefix of the markers. There is one for each setting that the operator manages.
pub(super) const NOTED: &str = "kubernetes/";

/// The value of a marker. That of a namespace's retention has the namespace's UID instead, unless an older
/// operator wrote it.
const MARKED: &[u8] = &[1];

const RULES_PREFIX: &str = RuleSource::Resource.key_prefix();

/// How long a retention or a rule outlives its LogNamespace. Helm, Argo CD and `kubectl delete -f` can delete
/// it before its Kubernetes namespace.
pub(super) const REMOVAL_DELAY: SignedDuration = SignedDuration::from_mins(10);

/// Values by key.
pub(crate) type Settings = BTreeMap<String, Vec<u8>>;

/// When each namespace with a retention was first seen without its LogNamespace.
pub(super) type MissingSince = BTreeMap<String, Timestamp>;

/// Everything that determines a cluster's settings. While it is unchanged, the group needs no update.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub(super) struct DesiredSettings {
    pub(super) settings: Settings,
    /// The Kubernetes namespaces that the cluster serves.
    pub(super) namespaces: BTreeMap<String, KubernetesNamespace>,
    /// The UID and generation of the LogNamespace in each of them that has one.
    pub(super) versions: BTreeMap<String, (Option<String>, Option<i64>)>,
    /// The namespaces with invalid ingest rules. Their stored rules are kept, so that masks stay on.
    pub(super) invalid_rules: BTreeMap<String, InvalidRules>,
    /// Whether all indexers apply ingest rules.
    pub(super) supports_rules: bool,
    /// The only namespace whose resources are considered, if there is such a restriction.
    pub(super) only: Option<String>,
    /// Whether the index resources have been listed. Until then, their limits are unknown rather than absent.
    pub(super) has_index_limits: bool,
    /// Whether owners are recorded, and the namespaces that inherit earlier logs.
    pub(super) tracks_owners: bool,
    pub(super) inherit: Vec<String>,
    /// A restored group has older settings.
    pub(super) incarnation: u64,
}

/// Why settings could not be applied.
#[derive(Debug, thiserror::Error)]
pub(super) enum SettingsError {
    #[error(transparent)]
    Group(#[from] AdminError),
    #[error("failed to read a Kubernetes namespace: {}", kube_error_text(.0))]
    Namespace(Box<kube::Error>),
    #[error(
        r#"the logs come from another Kubernetes cluster; set spec.namespaces.inherit to ["*"] to give them to the namespaces of the same names"#
    )]
    Moved,
}

/// Parses a schema-valid retention. One that is too long means forever, so that one namespace's 999y does not
/// block all the others.
pub(super) fn read(text: &str) -> Result<Retention, RetentionError> {
    match text.parse::<Retention>() {
        Err(RetentionError::TooLong { .. }) => Ok(Retention::Forever),
        retention => retention,
    }
}

pub(super) fn bounds_of(cluster: &SearchCluster) -> Result<RetentionBounds, RetentionError> {
    let Some(namespaces) = &cluster.spec.namespaces else { return Ok(RetentionBounds::default()) };
    let [min, max] = [&namespaces.min_retention, &namespaces.max_retention]
        .map(|bound| bound.as_deref().map(read).transpose());
    Ok(RetentionBounds { min: min?, max: max? })
}

/// Returns the desired settings of a cluster, given the LogNamespaces that it serves.
pub(super) fn wanted(
    cluster: &SearchCluster,
    namespaces: &[Arc<LogNamespace>],
) -> Result<Settings, RetentionError> {
    let bounds = bounds_of(cluster)?;
    let mut settings = write_limits::settings(cluster, namespaces);
    for (key, bound) in RETENTION_BOUND_KEYS.into_iter().zip([bounds.min, bounds.max]) {
        settings.extend(bound.map(|bound| (key.to_owned(), bound.encode())));
    }
    if let Some(retention) = &cluster.spec.retention {
        settings.insert(retention_key(None), read(retention)?.encode());
    }
    for (name, retention) in
        namespaces.iter().filter_map(|namespace| namespace.namespace().zip(namespace.spec.retention.as_ref()))
    {
        settings.insert(retention_key(Some(&name)), bounds.clamp(read(retention)?).encode());
    }
    Ok(settings)
}

/// Returns the namespace whose retention, ingest rules or marker has this key.
fn namespace_of(key: &str) -> Option<&str> {
    let key = key.strip_prefix(NOTED).unwrap_or(key);
    key.strip_prefix(RETENTION_KEY_PREFIX).or(key.strip_prefix(RULES_PREFIX)).filter(|name| !name.is_empty())
}

/// Returns the changes from the current settings and markers to the desired ones; `None` removes a setting.
fn changes(
    known: &[Setting],
    desired: &DesiredSettings,
    missing_since: &mut MissingSince,
    now: Timestamp,
) -> Vec<(String, Option<Vec<u8>>)> {
    let known: BTreeMap<&str, &[u8]> =
        known.iter().map(|setting| (setting.key.as_str(), setting.value.as_slice())).collect();
    let is_new = |(key, value): &(String, Vec<u8>)| known.get(key.as_str()) != Some(&value.as_slice());
    let marker = |key: &String| {
        let uid = namespace_of(key)
            .and_then(|name| desired.namespaces.get(name))
            .map(|namespace| namespace.uid.as_bytes());
        (format!("{NOTED}{key}"), uid.unwrap_or(MARKED).to_vec())
    };
    // A marker is written before its setting and removed after it, so a crash in between never leaves an
    // unmanaged setting. The default is set after the overrides. It would otherwise apply to a namespace
    // until that namespace's longer retention is set.
    let first_masks = desired.invalid_rules.iter().filter_map(|(name, invalid)| {
        let key = Some(RuleSource::Resource.key(name)).filter(|key| !known.contains_key(key.as_str()))?;
        Some((key, invalid.valid_masks.clone()?))
    });
    let settings: Settings = desired.settings.clone().into_iter().chain(first_masks).collect();
    let put = settings.keys().map(marker).chain(settings.clone().into_iter().rev()).filter(is_new);

    let missing_before = std::mem::take(missing_since);
    let mut may_remove = |key: &str, marker: &[u8]| match (namespace_of(key), LimitTarget::from_key(key)) {
        (Some(name), _) => {
            // The rules of a deleted namespace mask its backlog, and its successor's first entries.
            let is_rules = key.starts_with(RULES_PREFIX);
            let is_alive = |namespace: &KubernetesNamespace| {
                !namespace.is_terminating
                    && (is_rules || [MARKED, namespace.uid.as_bytes()].contains(&marker))
            };
            if is_rules && desired.invalid_rules.contains_key(name)
                || desired.only.as_ref().is_some_and(|only| only != name)
                || !desired.namespaces.get(name).is_some_and(is_alive)
            {
                return false;
            }
            let since = missing_before.get(name).copied().unwrap_or(now);
            let is_due = desired.versions.contains_key(name) || now.duration_since(since) >= REMOVAL_DELAY;
            missing_since.extend((!is_due).then(|| (name.to_owned(), since)));
            is_due
        }
        (_, Some(target)) if target.level == LimitLevel::Index && !desired.has_index_limits => false,
        (_, Some(_)) => desired.only.as_ref().is_none_or(|only| write_limits::is_managed_from(key, only)),
        (None, None) => true,
    };
    let marked = known.iter().filter_map(|(key, marker)| Some((key.strip_prefix(NOTED)?, *marker)));
    let unwanted =
        marked.filter(|(key, marker)| !desired.settings.contains_key(*key) && may_remove(key, marker));
    let removed = unwanted.flat_map(|(key, _)| [(key.to_owned(), None), (format!("{NOTED}{key}"), None)]);
    // Write new and changed settings before removing any, so that no entries expire under a setting that is
    // about to change.
    put.map(|(key, value)| (key, Some(value))).chain(removed).collect()
}

/// Whether the cached state of a namespace is the API server's. Namespaces and LogNamespaces come from
/// separate watches, and either can lag. If it is not, the watch will trigger another reconciliation.
pub(super) async fn is_current(
    client: &Client,
    desired: &DesiredSettings,
    name: &str,
) -> Result<bool, SettingsError> {
    let live = kubernetes_namespace::fetch(client, name)
        .await
        .map_err(|error| SettingsError::Namespace(Box::new(error)))?;
    Ok(live.is_some() && live.as_ref() == desired.namespaces.get(name))
}

/// Applies the desired settings to the group.
pub(super) async fn apply(
    group: &GroupAdmin,
    client: &Client,
    desired: &DesiredSettings,
    missing_since: &mut MissingSince,
    now: Timestamp,
) -> Result<(), SettingsError> {
    let mut known = Vec::new();
    for prefix in [RETENTION_KEY_PREFIX, RULES_PREFIX, WRITE_LIMIT_KEY_PREFIX, SEPARATE_DELETE_KEY, NOTED]
        .into_iter()
        .chain(RETENTION_BOUND_KEYS)
    {
        known.extend(group.settings(prefix).await?);
    }
    let changes = changes(&known, desired, missing_since, now);
    let mut current = BTreeSet::new();
    for name in changes.iter().filter_map(|(key, _)| namespace_of(key)).collect::<BTreeSet<_>>() {
        if is_current(client, desired, name).await? {
            current.insert(name);
        }
    }
    for (key, value) in &changes {
        if namespace_of(key).is_none_or(|name| current.contains(name)) {
            group.put_setting(key, value.clone()).await?;
        }
    }
    Ok(())
}

#[cfg(test)]
#[path = "retention_test.rs"]
mod tests;
