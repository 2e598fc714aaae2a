//! Stores retention as settings in the metadata group: the SearchCluster's default and bounds, and each
//! LogNamespace's override. Write limits and ingest rules are applied together with it.
//!
//! The operator marks its own settings and preserves all others.
//!
//! Not handled here: deciding on the changes (`retention_plan`), and removing expired entries.

use super::apply::kube_error_text;
use super::ingest_rules::InvalidRules;
use super::names::ResourceNames;
use super::reconcile::Context;
use super::retention_plan::{SettingsNotice, plan};
use super::write_limits;
use crate::crd::{LogNamespace, SearchCluster};
use crate::indexer_call::{IndexerCallError, call_indexer};
use crate::kubernetes_namespace;
use kube::{Client, ResourceExt};
use prost::Message;
use siltstone_access::kubernetes::KubernetesNamespace;
use siltstone_format::manifest::{
    OPERATOR_MARKER_PREFIX, RETENTION_BOUND_KEYS, RETENTION_KEY_PREFIX, Retention, RetentionBounds,
    RetentionError, RuleSource, SEPARATE_DELETE_KEY, WRITE_LIMIT_KEY_PREFIX, retention_key,
};
use siltstone_metadata_client::admin::{AdminError, GroupAdmin, Setting};
use siltstone_proto::peer::SET_RETENTION_METHOD;
use siltstone_proto::v1::SetRetentionRequest;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

pub(super) const RULES_PREFIX: &str = RuleSource::Resource.key_prefix();

const CALL_TIMEOUT: Duration = Duration::from_secs(10);

/// Values by key.
pub(crate) type Settings = BTreeMap<String, Vec<u8>>;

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
    /// The namespaces whose list of ingest rules is present and empty.
    pub(super) cleared_rules: BTreeSet<String>,
    /// Whether Kubernetes lets only users who may delete shorten the retention of a LogNamespace.
    pub(super) are_shortenings_authorized: bool,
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
pub(super) fn namespace_of(key: &str) -> Option<&str> {
    let key = key.strip_prefix(OPERATOR_MARKER_PREFIX).unwrap_or(key);
    key.strip_prefix(RETENTION_KEY_PREFIX).or(key.strip_prefix(RULES_PREFIX)).filter(|name| !name.is_empty())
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

async fn stored(group: &GroupAdmin) -> Result<Vec<Setting>, AdminError> {
    let mut known = Vec::new();
    let prefixes = [
        RETENTION_KEY_PREFIX,
        RULES_PREFIX,
        WRITE_LIMIT_KEY_PREFIX,
        SEPARATE_DELETE_KEY,
        OPERATOR_MARKER_PREFIX,
    ];
    for prefix in prefixes.into_iter().chain(RETENTION_BOUND_KEYS) {
        known.extend(group.settings(prefix).await?);
    }
    Ok(known)
}

/// Applies the desired settings to the group, and returns the remaining differences.
pub(super) async fn apply(
    group: &GroupAdmin,
    context: &Context,
    names: &ResourceNames,
    desired: &DesiredSettings,
) -> Result<Vec<SettingsNotice>, SettingsError> {
    let planned = plan(&stored(group).await?, desired, context.now());
    let written = planned.writes.iter().filter_map(|(key, _)| namespace_of(key));
    let shortened = planned.shortenings.iter().map(|(name, _)| name.as_str()).filter(|name| !name.is_empty());
    let mut current = BTreeSet::from([""]);
    for name in written.chain(shortened).collect::<BTreeSet<_>>() {
        if is_current(&context.writer.client, desired, name).await? {
            current.insert(name);
        }
    }
    for (key, value) in &planned.writes {
        if current.contains(namespace_of(key).unwrap_or_default()) {
            group.put_setting(key, value.clone()).await?;
        }
    }
    if planned.shortenings.is_empty() {
        return Ok(planned.notices);
    }
    let mut cause = "the namespace is changing".to_owned();
    for (name, retention) in planned.shortenings.iter().filter(|(name, _)| current.contains(name.as_str())) {
        let request =
            SetRetentionRequest { namespace: name.clone(), retention: retention.to_string(), confirm: false };
        match call_indexer(context, names, SET_RETENTION_METHOD, request.encode_to_vec(), CALL_TIMEOUT).await
        {
            Ok(_) => continue,
            // The indexer's message has a count, which changes with every attempt.
            Err(IndexerCallError::Blocked(_)) => cause = "delaying it requires storage version 4".to_owned(),
            Err(error @ IndexerCallError::Failed { .. }) => {
                tracing::warn!(%error, namespace = name, "failed to shorten a retention");
                cause = "the indexers are unavailable or need an upgrade".to_owned();
            }
            Err(error) => cause = error.to_string(),
        }
        // The default must not precede an override.
        break;
    }
    let remaining = plan(&stored(group).await?, desired, context.now());
    let waiting = remaining.shortenings.iter();
    let waiting = waiting.map(|(name, retention)| SettingsNotice::not_shortened(name, *retention, &cause));
    Ok(waiting.chain(remaining.notices).collect())
}
