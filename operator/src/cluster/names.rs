//! Names and labels of a cluster's objects.

use crate::crd::SearchCluster;
use kube::ResourceExt;
use serde_json::{Value, json};
use std::collections::{BTreeMap, BTreeSet};

/// The value of the label `app.kubernetes.io/managed-by` on all cluster objects. Also the field manager.
pub const MANAGER: &str = "siltstone-operator";
/// The label with a member's ID.
pub const MEMBER: &str = "siltstone.dev/member";
/// The label on the volume of a removed member.
pub const LEFT: &str = "siltstone.dev/left";
/// The label of a volume into which a backup is restored.
pub const RESTORING: &str = "siltstone.dev/restoring";
/// The label with a cluster's Kubernetes namespace, on objects outside of it.
pub const NAMESPACE: &str = "siltstone.dev/namespace";
/// The annotation with the name of a backup.
pub const BACKUP: &str = "siltstone.dev/backup";
/// The annotation with the spec digest from when the object was written.
pub const SPEC_DIGEST: &str = "siltstone.dev/asked";
/// The annotation with the time at which the object was written.
pub const CHANGED_AT: &str = "siltstone.dev/changed-at";
/// Changing this annotation on a SearchCluster restarts all of its pods with the latest templates.
pub const RESTART: &str = "siltstone.dev/restart";

/// The Kubernetes namespace of all collectors, which the chart creates.
pub const COLLECTOR_NAMESPACE: &str = "siltstone-collectors";

/// Selects the objects of all clusters.
pub const SELECTOR: &str = "app.kubernetes.io/managed-by=siltstone-operator";

/// The port of each metadata member.
pub const MEMBER_PORT: u16 = 7401;

/// The name of the port at which indexers and embedders call each other.
pub const PEER_PORT_NAME: &str = "peers";

/// The annotations for objects without an owner. Argo CD can mistake them for leftovers of an application
/// with the cluster's name, because of the label `app.kubernetes.io/instance`, and delete them.
#[must_use]
pub fn unowned_annotations() -> BTreeMap<&'static str, &'static str> {
    BTreeMap::from([
        ("argocd.argoproj.io/sync-options", "Prune=false,Delete=false"),
        ("argocd.argoproj.io/compare-options", "IgnoreExtraneous"),
    ])
}

/// The process that runs in a pod.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Component {
    /// A member of the metadata group.
    Metadata,
    /// Ingests logs and serves searches.
    Indexer,
    /// Computes vectors.
    Embedder,
    /// A worker of the GPU pool.
    Gpu,
    /// Restores the metadata group.
    Restore,
    /// Copies backups to another bucket.
    BackupCopy,
    /// Reads the logs of a node.
    Collector,
}

impl Component {
    /// Whether its pods run until they are stopped, unlike those that complete a task.
    #[must_use]
    pub const fn is_server(self) -> bool {
        matches!(self, Self::Metadata | Self::Indexer | Self::Embedder | Self::Gpu)
    }

    /// The value of the label `app.kubernetes.io/component`.
    #[must_use]
    pub const fn as_str(self) -> &'static str {
        match self {
            Self::Metadata => "metadata",
            Self::Indexer => "indexer",
            Self::Embedder => "embedder",
            Self::Gpu => "gpu",
            Self::Restore => "restore",
            Self::BackupCopy => "backup-copy",
            Self::Collector => "collector",
        }
    }
}

/// A cluster's name and Kubernetes namespace, from which all other names are derived.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
pub struct ResourceNames {
    /// The Kubernetes namespace.
    pub namespace: String,
    /// The name of the SearchCluster.
    pub cluster: String,
}

impl ResourceNames {
    /// Returns the names for a cluster.
    #[must_use]
    pub fn of(cluster: &SearchCluster) -> Self {
        Self { namespace: cluster.namespace().unwrap_or_default(), cluster: cluster.name_any() }
    }

    /// The StatefulSet of a member, whose pod has the ordinal 0.
    #[must_use]
    pub fn member(&self, number: u64) -> String {
        format!("{}-metadata-{number}", self.cluster)
    }

    /// The PersistentVolumeClaim of a member.
    #[must_use]
    pub fn claim(&self, number: u64) -> String {
        format!("data-{}-0", self.member(number))
    }

    /// The address at which other members reach a member.
    #[must_use]
    pub fn member_address(&self, number: u64) -> String {
        format!("{}-0.{}:{MEMBER_PORT}", self.member(number), self.group_host())
    }

    /// The DNS name that resolves to all members.
    #[must_use]
    pub fn group_host(&self) -> String {
        format!("{}.{}.svc", self.group(), self.namespace)
    }

    /// The Service of the metadata group.
    #[must_use]
    pub fn group(&self) -> String {
        format!("{}-metadata", self.cluster)
    }

    /// The `ConfigMap` that determines whether members with an empty volume bootstrap a group or join one.
    #[must_use]
    pub fn start(&self) -> String {
        format!("{}-metadata-start", self.cluster)
    }

    /// An object named after a component.
    #[must_use]
    pub fn of_component(&self, component: Component) -> String {
        format!("{}-{}", self.cluster, component.as_str())
    }

    /// The DaemonSet and Lease of the collectors. A namespace has no dot, so the name is unique.
    #[must_use]
    pub fn collector(&self) -> String {
        format!("{}.{}", self.namespace, self.cluster)
    }

    /// The labels that select the collectors in [`COLLECTOR_NAMESPACE`].
    #[must_use]
    pub fn collector_selector(&self) -> Value {
        let mut labels = self.selector(Component::Collector);
        labels[NAMESPACE] = json!(self.namespace);
        labels
    }

    /// The Secret with the certificate for all ports.
    #[must_use]
    pub fn tls(&self) -> String {
        format!("{}-tls", self.cluster)
    }

    /// The Secret with the CA's private key.
    #[must_use]
    pub fn authority(&self) -> String {
        format!("{}-ca", self.cluster)
    }

    /// The indexers' ClusterRoleBinding.
    #[must_use]
    pub fn binding(&self) -> String {
        format!("siltstone:{}:{}", self.namespace, self.cluster)
    }

    /// The server name that is valid for every port of the cluster.
    #[must_use]
    pub fn host(&self) -> String {
        format!("{}.{}.svc", self.cluster, self.namespace)
    }

    /// All names in the certificate.
    #[must_use]
    pub fn certified(&self) -> BTreeSet<String> {
        let (namespace, group) = (&self.namespace, self.group_host());
        let mut names =
            BTreeSet::from([format!("*.{group}"), group, "localhost".to_owned(), "127.0.0.1".to_owned()]);
        for service in [self.cluster.clone(), self.of_component(Component::Indexer)] {
            names.extend(
                ["", ".svc", ".svc.cluster.local"].map(|domain| format!("{service}.{namespace}{domain}")),
            );
            names.insert(service);
        }
        names
    }

    /// The labels of all objects of a component.
    #[must_use]
    pub fn labels(&self, component: Component) -> Value {
        json!({
            "app.kubernetes.io/name": "siltstone",
            "app.kubernetes.io/instance": self.cluster,
            "app.kubernetes.io/component": component.as_str(),
            "app.kubernetes.io/managed-by": MANAGER,
        })
    }

    /// [`Self::selector`] in the syntax of `kubectl --selector`.
    #[must_use]
    pub fn selector_text(&self, component: Component) -> String {
        format!(
            "app.kubernetes.io/component={},app.kubernetes.io/instance={}",
            component.as_str(),
            self.cluster
        )
    }

    /// The labels that select a component's pods.
    #[must_use]
    pub fn selector(&self, component: Component) -> Value {
        json!({ "app.kubernetes.io/instance": self.cluster,
            "app.kubernetes.io/component": component.as_str() })
    }
}
