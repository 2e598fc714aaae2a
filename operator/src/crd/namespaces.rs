//! How a SearchCluster treats Kubernetes namespaces.

use super::SearchCluster;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

const RETENTION_PATTERN: &str = "^([1-9][0-9]*[hdwy]|forever)$";

// The Kubernetes namespaces that a cluster serves.
#[allow(missing_docs, reason = "a doc comment would replace the field descriptions in the schema")]
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
pub enum NamespaceScope {
    All,
    Own,
}

/// The Kubernetes namespaces that a cluster serves, and the rules for them.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct NamespaceSettings {
    /// All serves every namespace, and only cluster administrators may choose it. Own uses only the
    /// LogNamespace, LogIndexes and RBAC permissions of the SearchCluster's namespace. Default: All.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub scope: Option<NamespaceScope>,
    /// Namespaces that can access the logs of a deleted namespace with the same name, or * for all. Default:
    /// none.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(
        length(max = 1000),
        inner(length(max = 63), regex(pattern = "^([*]|[a-z0-9]([-a-z0-9]*[a-z0-9])?)$"))
    )]
    pub inherit: Option<Vec<String>>,
    /// Shortest retention that a namespace may choose, such as 7d. It takes precedence over maxRetention.
    /// Default: 1h.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 10), regex(pattern = RETENTION_PATTERN))]
    pub min_retention: Option<String>,
    /// Longest retention that a namespace may choose, such as 1y. Lowering it deletes older entries after a
    /// day. Default: forever.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 10), regex(pattern = RETENTION_PATTERN))]
    pub max_retention: Option<String>,
    /// Whether the unauthenticated metrics port shows the names of namespaces, teams and indexes. Default:
    /// false.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub in_metrics: Option<bool>,
}

impl SearchCluster {
    /// Whether the cluster serves only its own namespace. Its owner must not learn the names of others.
    #[must_use]
    pub fn is_confined(&self) -> bool {
        self.spec.namespaces.as_ref().is_some_and(|namespaces| namespaces.scope == Some(NamespaceScope::Own))
    }

    /// Whether the resources of a namespace apply to the cluster. `None` stands for cluster-scoped resources.
    #[must_use]
    pub fn serves(&self, namespace: Option<&str>) -> bool {
        !self.is_confined() || namespace.is_some() && namespace == self.metadata.namespace.as_deref()
    }

    /// Whether metrics show the names of namespaces, if the spec sets that.
    #[must_use]
    pub fn shows_names_in_metrics(&self) -> Option<bool> {
        self.spec.namespaces.as_ref()?.in_metrics
    }
}
