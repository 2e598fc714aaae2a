//! Stores retention as settings in the metadata group: the SearchCluster's default, and each LogNamespace's override. Write limits are
//! applied together with it.
//!
//! A retention that was set manually for a namespace without a LogNamespace is preserved, because removing it might delete entries. The operator
//! therefore marks its own settings in the group.
//!
//! Not handled here: removing expired entries, which the indexers do.

use super::write_limits;
use crate::crd::{LogNamespace, SearchCluster};
use kube::ResourceExt;
use siltstone_format::manifest::{RETENTION_KEY_PREFIX, Retention, RetentionError, WRITE_LIMIT_KEY_PREFIX, retention_key};
use siltstone_metadata_client::admin::{AdminError, GroupAdmin, Setting};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

/// The key prefix of the markers. There is one for each setting that the operator manages.
pub(super) const NOTED: &str = "kubernetes/";

/// Values by key.
pub(crate) type Settings = BTreeMap<String, Vec<u8>>;

/// The settings applied to a cluster, and the outcome.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) struct AppliedSettings {
    pub(crate) settings: Settings,
    /// Why they could not be applied.
    pub(crate) failure: Option<String>,
}

/// Parses a schema-valid retention. One that is too long means forever, so that one namespace's 999y does not block all the others.
fn read(text: &str) -> Result<Retention, RetentionError> {
    match text.parse::<Retention>() {
        Err(RetentionError::TooLong { .. }) => Ok(Retention::Forever),
        retention => retention,
    }
}

/// Returns the desired settings of a cluster.
pub(crate) fn wanted(cluster: &SearchCluster, namespaces: &[Arc<LogNamespace>]) -> Result<Settings, RetentionError> {
    let all = cluster.spec.retention.as_ref().map(|retention| (None, retention));
    let own = namespaces.iter().filter_map(|namespace| Some((namespace.namespace(), namespace.spec.retention.as_ref()?)));
    let setting = |(namespace, retention): (Option<String>, &String)| Ok((retention_key(namespace.as_deref()), read(retention)?.encode()));
    all.into_iter().chain(own).map(setting).chain(write_limits::settings(cluster, namespaces).into_iter().map(Ok)).collect()
}

/// Returns the changes from the current settings to the desired ones; `None` removes a setting. An operator that manages one Kubernetes namespace
/// leaves the settings of the others alone.
fn changes(known: &[Setting], notes: &[Setting], wanted: &Settings, watched: Option<&str>) -> Vec<(String, Option<Vec<u8>>)> {
    let noted: BTreeSet<&str> = notes.iter().filter_map(|note| note.key.strip_prefix(NOTED)).collect();
    let is_watched = |key: &str| {
        watched.is_none_or(|namespace| {
            key == retention_key(None) || key == retention_key(Some(namespace)) || write_limits::is_managed_from(key, namespace)
        })
    };
    let is_known = |key: &str, value: &[u8]| known.iter().any(|setting| setting.key == key && setting.value == value);
    // Set the default last. It would otherwise apply to a namespace until that namespace's longer retention is set.
    let put = wanted.iter().rev().filter(|(key, value)| !is_known(key, value)).map(|(key, value)| (key.clone(), Some(value.clone())));
    // A marker is written before its setting and removed after it, so a crash in between never leaves an unmanaged setting.
    let note = wanted.keys().filter(|key| !noted.contains(key.as_str())).map(|key| (format!("{NOTED}{key}"), Some(vec![1])));
    let over = noted.iter().copied().filter(|key| !wanted.contains_key(*key) && is_watched(key));
    let removed = over.flat_map(|key| [(key.to_owned(), None), (format!("{NOTED}{key}"), None)]);
    // Write new and changed settings before removing any, so that no entries expire under a setting that is about to change.
    note.chain(put).chain(removed).collect()
}

/// Applies the desired settings to the group.
pub(crate) async fn apply(group: &GroupAdmin, wanted: &Settings, watched: Option<&str>) -> Result<(), AdminError> {
    let known = [group.settings(RETENTION_KEY_PREFIX).await?, group.settings(WRITE_LIMIT_KEY_PREFIX).await?].concat();
    let notes = group.settings(NOTED).await?;
    for (key, value) in changes(&known, &notes, wanted, watched) {
        group.put_setting(&key, value).await?;
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn a_namespace_says_how_long_its_own_entries_are_kept() {
        let cluster: SearchCluster = serde_json::from_value(json!({"apiVersion": "siltstone.dev/v1alpha1", "kind": "SearchCluster",
            "metadata": {"name": "logs"}, "spec": {"store": {"bucket": "b"}, "retention": "30d"}}))
        .unwrap();
        let namespace = |name: &str, spec| -> Arc<LogNamespace> {
            let metadata = json!({"name": "default", "namespace": name});
            Arc::new(
                serde_json::from_value(json!({"apiVersion": "siltstone.dev/v1alpha1", "kind": "LogNamespace", "metadata": metadata, "spec": spec}))
                    .unwrap(),
            )
        };
        let namespaces = [namespace("shop", json!({"retention": "7d"})), namespace("web", json!({}))];
        let wanted = wanted(&cluster, &namespaces).unwrap();
        let setting = |key: &str, hours| Setting { key: key.to_owned(), value: Retention::Hours(hours).encode() };
        assert_eq!(wanted.keys().collect::<Vec<_>>(), ["rt/", "rt/shop"]);
        assert_eq!(read("999y"), Ok(Retention::Forever));
        let notes = ["rt/", "rt/old", "rt/shop"].map(|key| Setting { key: format!("kubernetes/{key}"), value: vec![1] });
        assert_eq!(changes(&[setting("rt/", 720), setting("rt/shop", 168)], &[notes[0].clone(), notes[2].clone()], &wanted, None), []);
        let known = [setting("rt/", 24), setting("rt/by-hand", 24), setting("rt/old", 24), setting("rt/shop", 168)];
        let month = || ("rt/".to_owned(), Some(Retention::Hours(720).encode()));
        let gone = |key: &str| (key.to_owned(), None);
        assert_eq!(changes(&known, &notes, &wanted, None), [month(), gone("rt/old"), gone("kubernetes/rt/old")]);
        assert_eq!(changes(&known, &notes, &wanted, Some("shop")), [month()]);
        let noted = |key: &str| (key.to_owned(), Some(vec![1]));
        assert_eq!(changes(&known, &[], &wanted, None), [noted("kubernetes/rt/"), noted("kubernetes/rt/shop"), month()]);
    }
}
