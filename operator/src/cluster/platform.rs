//! What differs between Kubernetes distributions and the tools around them.

use super::build::Kind;
use super::names::unowned_annotations;
use super::volumes::ObjectPatch;
use crate::crd::SearchCluster;
use k8s_openapi::api::core::v1::PersistentVolumeClaim;
use kube::ResourceExt;
use serde_json::json;

/// The environment that the operator runs in.
#[derive(Clone, Debug, Default)]
pub(crate) struct Platform {
    /// The Kubernetes namespace of the operator's pods.
    pub(crate) operator_namespace: String,
    /// Whether an admission controller assigns user IDs and rejects others, as on OpenShift.
    pub(crate) assigns_user_ids: bool,
    /// Whether Kubernetes lets only users who may delete shorten the retention of a LogNamespace.
    pub(crate) authorizes_shortenings: bool,
}

impl Platform {
    /// Returns the cluster to build pods from. Digests are computed from the original, so that reconfiguring
    /// the operator restarts nothing.
    pub(super) fn effective(&self, cluster: &SearchCluster) -> SearchCluster {
        let mut cluster = cluster.clone();
        if self.assigns_user_ids {
            cluster
                .spec
                .pod_template
                .get_or_insert_default()
                .security_context
                .get_or_insert_default()
                .assigned_ids
                .get_or_insert(true);
        }
        if cluster.spec.is_hibernated() {
            cluster.spec.gpu_pool = None;
        }
        cluster
    }
}

/// Protects claims from pruning by Argo CD. They are patched because the claim template of a StatefulSet is
/// immutable.
pub(super) fn protect_claims<'a>(
    claims: impl Iterator<Item = &'a PersistentVolumeClaim>,
) -> Vec<ObjectPatch> {
    let patch = |claim: &PersistentVolumeClaim| {
        // A value that a user has set is retained.
        let mut missing = unowned_annotations();
        missing.retain(|key, _| !claim.annotations().contains_key(*key));
        let fields = json!({ "metadata": { "annotations": missing } });
        (!missing.is_empty()).then(|| ObjectPatch {
            kind: Kind::PersistentVolumeClaim,
            name: claim.name_any(),
            fields,
        })
    };
    claims.filter_map(patch).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_claim_is_annotated_once() {
        let patches = |annotations: &serde_json::Value| {
            let claim =
                serde_json::from_value(json!({ "metadata": { "name": "data", "annotations": annotations } }))
                    .unwrap();
            protect_claims([&claim].into_iter())
        };
        let added = patches(&json!({})).remove(0).fields["metadata"]["annotations"].take();
        assert_eq!(added["argocd.argoproj.io/sync-options"], "Prune=false,Delete=false");
        assert!(patches(&added).is_empty());
    }
}
