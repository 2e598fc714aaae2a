//! How long entries are kept: what a SearchCluster says for all namespaces, and each LogNamespace for its own, as settings of the metadata group.
//!
//! Who sets one by hand for a namespace without a LogNamespace keeps it: to remove it might delete entries. So the operator notes in the group which
//! ones are its own.
//!
//! What is deliberately not here: who removes what is too old. The indexers do.

use crate::crd::{LogNamespace, SearchCluster};
use kube::ResourceExt;
use siltstone_format::manifest::{RETENTION_KEY_PREFIX, Retention, RetentionError, retention_key};
use siltstone_metadata_client::admin::{AdminError, Group, Setting};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

/// The operator's notes: settings with this before the key of each retention that it looks after.
const NOTED: &str = "kubernetes/";

/// Values by key.
pub(crate) type Settings = BTreeMap<String, Vec<u8>>;

/// What a cluster was told, and what came of it.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) struct Told {
    pub(crate) settings: Settings,
    /// Why it was not told.
    pub(crate) failure: Option<String>,
}

/// A retention as a schema lets it through. More than the group can count is as good as for ever: one namespace's 999y must not hold up all others.
fn read(text: &str) -> Result<Retention, RetentionError> {
    match text.parse::<Retention>() {
        Err(RetentionError::TooLong { .. }) => Ok(Retention::Forever),
        retention => retention,
    }
}

/// The settings that a cluster shall have.
pub(crate) fn wanted(cluster: &SearchCluster, namespaces: &[Arc<LogNamespace>]) -> Result<Settings, RetentionError> {
    let all = cluster.spec.retention.as_ref().map(|retention| (None, retention));
    let own = namespaces.iter().filter_map(|namespace| Some((namespace.namespace(), namespace.spec.retention.as_ref()?)));
    let setting = |(namespace, retention): (Option<String>, &String)| Ok((retention_key(namespace.as_deref()), read(retention)?.encode()));
    all.into_iter().chain(own).map(setting).collect()
}

/// Changes from what is set to what is wanted; none removes a setting. An operator that looks after one Kubernetes namespace knows nothing of
/// others'.
fn changes(known: &[Setting], notes: &[Setting], wanted: &Settings, watched: Option<&str>) -> Vec<(String, Option<Vec<u8>>)> {
    let noted: BTreeSet<&str> = notes.iter().filter_map(|note| note.key.strip_prefix(NOTED)).collect();
    let is_watched = |key: &str| watched.is_none_or(|namespace| key == retention_key(None) || key == retention_key(Some(namespace)));
    let is_known = |key: &str, value: &[u8]| known.iter().any(|setting| setting.key == key && setting.value == value);
    // That of all comes last: until a longer one of a namespace is set, it would hold for that namespace.
    let put = wanted.iter().rev().filter(|(key, value)| !is_known(key, value)).map(|(key, value)| (key.clone(), Some(value.clone())));
    // A note comes before its setting and goes after it: an operator that ends in between leaves nothing that nobody looks after.
    let note = wanted.keys().filter(|key| !noted.contains(key.as_str())).map(|key| (format!("{NOTED}{key}"), Some(vec![1])));
    let over = noted.iter().copied().filter(|key| !wanted.contains_key(*key) && is_watched(key));
    let removed = over.flat_map(|key| [(key.to_owned(), None), (format!("{NOTED}{key}"), None)]);
    // First what is kept longer or anew: nothing may be removed by a setting that is about to change.
    note.chain(put).chain(removed).collect()
}

/// Makes the group's settings what is wanted.
pub(crate) async fn apply(group: &Group, wanted: &Settings, watched: Option<&str>) -> Result<(), AdminError> {
    let (known, notes) = (group.settings(RETENTION_KEY_PREFIX).await?, group.settings(NOTED).await?);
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
