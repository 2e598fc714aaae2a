//! Digests of the spec fields that affect each workload, stored in an annotation on the workload. While the
//! digest is unchanged the workload is left alone, so a newer operator with different templates restarts
//! nothing. Its templates apply with the user's next change, or with the annotation
//! [`super::names::RESTART`].
//!
//! The digest must be stable across operator versions, and a test pins one. A new spec field must therefore
//! be omitted when it is unset.

use super::names::{Component, RESTART};
use crate::crd::{Pods, Resources, SearchCluster, Store};
use kube::ResourceExt;
use serde::Serialize;
use siltstone_access::kubernetes::NODE_NAMESPACE;

/// The spec digest of each workload.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) struct SpecDigests {
    /// Each metadata member.
    pub member: String,
    /// The indexers.
    pub indexer: String,
    /// The embedders, if there are any.
    pub embedder: Option<String>,
}

#[derive(Serialize)]
struct Common<'a> {
    image: &'a str,
    store: &'a Store,
    #[serde(skip_serializing_if = "Option::is_none")]
    pods: Option<&'a Pods>,
    #[serde(skip_serializing_if = "Option::is_none")]
    restart: Option<&'a str>,
    #[serde(skip_serializing_if = "Option::is_none")]
    resources: Option<&'a Resources>,
}

#[derive(Serialize)]
struct Indexer<'a> {
    #[serde(flatten)]
    common: Common<'a>,
    #[serde(skip_serializing_if = "Option::is_none")]
    tokens: Option<&'a str>,
    #[serde(skip_serializing_if = "Option::is_none")]
    oidc: Option<&'a crate::crd::Oidc>,
    #[serde(skip_serializing_if = "Option::is_none")]
    audit: Option<&'a crate::crd::Audit>,
    #[serde(skip_serializing_if = "Option::is_none")]
    alerts: Option<&'a crate::crd::Alerts>,
    /// Whether embedding runs in separate pods.
    embedder: bool,
    #[serde(skip_serializing_if = "Option::is_none")]
    cache_size: Option<&'a str>,
    #[serde(skip_serializing_if = "Option::is_none")]
    purge_deadline: Option<&'a str>,
    #[serde(skip_serializing_if = "Option::is_none")]
    default_namespace: Option<&'a str>,
    #[serde(skip_serializing_if = "Option::is_none")]
    tenant_namespaces: Option<bool>,
    #[serde(skip_serializing_if = "Option::is_none")]
    merge_tenants: Option<bool>,
    #[serde(skip_serializing_if = "Option::is_none")]
    logql_series: Option<i32>,
    #[serde(skip_serializing_if = "Option::is_none")]
    logql_lines: Option<i32>,
}

impl SpecDigests {
    /// Computes the digests for a cluster and image.
    #[must_use]
    pub(crate) fn of(cluster: &SearchCluster, image: &str) -> Self {
        let spec = &cluster.spec;
        let common = |resources| Common {
            image,
            store: &spec.store,
            pods: spec.pods.as_ref(),
            restart: cluster.annotations().get(RESTART).map(String::as_str),
            resources,
        };
        let indexer = Indexer {
            common: common(spec.indexers.as_ref().and_then(|indexers| indexers.resources.as_ref())),
            tokens: spec.tokens_secret_name.as_deref(),
            oidc: spec.oidc.as_ref(),
            audit: spec.audit.as_ref(),
            alerts: spec.alerts.as_ref(),
            embedder: spec.has_embedder(),
            cache_size: spec.indexers.as_ref().and_then(|indexers| indexers.cache_size.as_deref()),
            purge_deadline: spec.indexers.as_ref().and_then(|indexers| indexers.purge_deadline.as_deref()),
            // The default counts under its first name, so that an operator upgrade restarts nothing.
            default_namespace: spec
                .default_namespace()
                .map(|name| if name == NODE_NAMESPACE { "kube-system" } else { name }),
            tenant_namespaces: spec
                .indexers
                .as_ref()
                .and_then(|indexers| indexers.tenant_namespaces)
                .filter(|is_set| *is_set),
            merge_tenants: spec
                .indexers
                .as_ref()
                .and_then(|indexers| indexers.merge_tenants)
                .filter(|is_set| *is_set),
            logql_series: spec.indexers.as_ref().and_then(|indexers| indexers.logql_series),
            logql_lines: spec.indexers.as_ref().and_then(|indexers| indexers.logql_lines),
        };
        let digests = Self {
            member: digest(&common(spec.metadata.as_ref().and_then(|metadata| metadata.resources.as_ref()))),
            indexer: digest(&indexer),
            embedder: spec.has_embedder().then(|| {
                digest(&common(spec.embedders.as_ref().and_then(|embedders| embedders.resources.as_ref())))
            }),
        };
        Self {
            member: with_pod_templates(digests.member, cluster, Component::Metadata),
            indexer: with_pod_templates(
                with_namespace_settings(digests.indexer, cluster),
                cluster,
                Component::Indexer,
            ),
            embedder: digests.embedder.map(|base| {
                with_pod_templates(with_namespace_settings(base, cluster), cluster, Component::Embedder)
            }),
        }
    }
}

/// Adds a component's pod templates to a digest, which is unchanged if there are none.
pub(super) fn with_pod_templates(base: String, cluster: &SearchCluster, component: Component) -> String {
    match cluster.spec.pod_templates(component) {
        [None, None] => base,
        templates => digest(&(base, templates)),
    }
}

/// Adds the fields of `spec.namespaces` that pods need to a digest, which is unchanged if they have their
/// defaults.
pub(super) fn with_namespace_settings(base: String, cluster: &SearchCluster) -> String {
    match (cluster.is_confined(), cluster.shows_names_in_metrics()) {
        (false, None) => base,
        (is_confined, Some(true)) => digest(&(base, is_confined, "names in metrics")),
        (is_confined, shows_names) => digest(&(base, [is_confined, shows_names.is_some()])),
    }
}

/// Hashes a value. Equal values have equal digests in all versions of the operator.
pub(crate) fn digest(value: &impl Serialize) -> String {
    let text = serde_json::to_vec(value).expect("a spec is serializable as JSON");
    blake3::hash(&text).to_hex()[..16].to_owned()
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    fn cluster(spec: serde_json::Value) -> SearchCluster {
        serde_json::from_value(json!({"apiVersion": "siltstone.dev/v1alpha1", "kind": "SearchCluster",
            "metadata": {"name": "logs"}, "spec": spec}))
        .unwrap()
    }

    #[test]
    fn spec_digests_are_stable_across_operator_versions() {
        let small = cluster(json!({"store": {"bucket": "logs", "secretName": "s3"}}));
        // Changing this digest would restart every cluster when the operator is upgraded.
        assert_eq!(SpecDigests::of(&small, "siltstone:1").member, "64b157107e0343fb");
        let indexer =
            br#"{"image":"siltstone:1","store":{"bucket":"logs","secretName":"s3"},"embedder":false}"#;
        assert!(blake3::hash(indexer).to_hex().starts_with(&SpecDigests::of(&small, "siltstone:1").indexer));
    }

    #[test]
    fn only_pod_relevant_changes_restart_pods() {
        let digests_of = |spec| SpecDigests::of(&cluster(spec), "siltstone:1");
        let before = digests_of(json!({"store": {"bucket": "logs", "secretName": "s3"}}));
        let grown = json!({"store": {"bucket": "logs", "secretName": "s3"}, "retention": "30d",
            "deletionPolicy": "Delete",
            "metadata": {"replicas": 5, "storage": "9Gi"}, "indexers": {"replicas": 3}});
        assert_eq!(digests_of(grown), before);
        let tokens =
            digests_of(json!({"store": {"bucket": "logs", "secretName": "s3"}, "tokensSecretName": "t"}));
        assert!(tokens.member == before.member && tokens.indexer != before.indexer);
        let embedder = digests_of(
            json!({"store": {"bucket": "logs", "secretName": "s3"}, "embedders": {"replicas": 1}}),
        );
        assert!(
            embedder.member == before.member
                && embedder.indexer != before.indexer
                && embedder.embedder.is_some()
        );
        assert_eq!(
            digests_of(
                json!({"store": {"bucket": "logs", "secretName": "s3"}, "embedders": {"replicas": 4}})
            ),
            embedder
        );
        let cache = digests_of(
            json!({"store": {"bucket": "logs", "secretName": "s3"}, "indexers": {"cacheSize": "9Gi"}}),
        );
        assert!(cache.member == before.member && cache.indexer != before.indexer);
        assert_ne!(
            digests_of(
                json!({"store": {"bucket": "logs", "secretName": "s3"}, "indexers": {"purgeDeadline": "72h"}})
            )
            .indexer,
            before.indexer
        );
        let namespaces = |settings| {
            digests_of(json!({"store": {"bucket": "logs", "secretName": "s3"}, "namespaces": settings}))
        };
        assert_eq!(namespaces(json!({"scope": "All", "inherit": ["shop"], "maxRetention": "1y"})), before);
        for changed in
            [json!({"scope": "Own"}), json!({"inMetrics": false}), json!({"inMetrics": true})].map(namespaces)
        {
            assert!(changed.member == before.member && changed.indexer != before.indexer);
        }
        for limit in ["logqlSeries", "logqlLines"] {
            assert_ne!(
                digests_of(json!({"store": {"bucket": "logs", "secretName": "s3"}, "indexers": {limit: 9}}))
                    .indexer,
                before.indexer
            );
        }
    }
}
