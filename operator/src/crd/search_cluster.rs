//! `SearchCluster`: the desired state of a Siltstone cluster.

use super::{Backups, RestoreFrom};
use super::{ClusterWriteLimits, Costs, DeletionPolicy, GpuPool, Resources, SearchClusterStatus};
use super::{IngressOptions, NetworkPolicyOptions, PodTemplate, ServiceOptions, Store};
use crate::cluster::names::Component;
use kube::{CustomResource, KubeSchema};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::Value;
use std::collections::BTreeMap;

/// Desired state of the SearchCluster.
#[derive(CustomResource, KubeSchema, Clone, PartialEq, Debug, Serialize, Deserialize)]
#[kube(
    group = "siltstone.dev",
    version = "v1alpha1",
    kind = "SearchCluster",
    plural = "searchclusters",
    shortname = "silt",
    category = "siltstone",
    namespaced,
    status = "SearchClusterStatus",
    scale(
        spec_replicas_path = ".spec.indexers.replicas",
        status_replicas_path = ".status.indexerReplicas",
        label_selector_path = ".status.indexerSelector"
    ),
    derive = "PartialEq",
    doc = "SearchCluster is a Siltstone cluster that ingests, stores and searches the logs of Kubernetes namespaces.",
    annotation("helm.sh/resource-policy", "keep"),
    validation = Rule::new("size(self.metadata.name) <= 40 && self.metadata.name.matches('^[a-z]([-a-z0-9]*[a-z0-9])?$')")
        .message("the name must have at most 40 characters (a-z, 0-9 and -), start with a letter and not end with -"),
    validation = Rule::new("!self.metadata.name.matches('-(metadata|indexer|embedder)$')")
        .message("the name must not end in -metadata, -indexer or -embedder, which are reserved for a cluster's components"),
    printcolumn(name = "Ready", type_ = "string",
        json_path = ".status.conditions[?(@.type==\"Ready\")].status"),
    printcolumn(name = "Quorum", type_ = "string", json_path = ".status.metadata.quorum",
        description = "Healthy voting members / all voting members"),
    printcolumn(name = "Indexers", type_ = "string", json_path = ".status.indexers",
        description = "Ready indexers / desired indexers"),
    printcolumn(name = "Entries", type_ = "string", json_path = ".status.entries"),
    printcolumn(name = "Stored", type_ = "string", json_path = ".status.stored"),
    printcolumn(name = "Version", type_ = "string", json_path = ".status.version"),
    printcolumn(name = "Age", type_ = "date", json_path = ".metadata.creationTimestamp"),
    printcolumn(name = "Message", type_ = "string", json_path = ".status.message",
        description = "Current problem or change in progress")
)]
#[serde(rename_all = "camelCase")]
#[x_kube(
    validation = Rule::new("!(has(self.image) && has(self.version))").message("image and version are mutually exclusive: the image determines the version"),
    validation = Rule::new("!(has(self.collector) && has(self.namespaces) && has(self.namespaces.scope) && self.namespaces.scope == 'Own')").message("a collector reads the logs of all namespaces, so it requires namespaces.scope All")
)]
pub struct SearchClusterSpec {
    /// Siltstone version, as a tag in the operator's image repository, such as 0.2.0. Mutually exclusive with
    /// image. If both are unset, the cluster stays on the operator's default image from when it was created;
    /// upgrading the operator does not upgrade it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 128))]
    #[x_kube(validation = Rule::new("self.matches('^[A-Za-z0-9_][A-Za-z0-9._-]*$')").message("must be an image tag, such as 0.2.0"))]
    pub version: Option<String>,
    /// Full container image reference, such as registry.example/siltstone:0.2.0. Mutually exclusive with
    /// version.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(min = 1, max = 500))]
    pub image: Option<String>,
    /// Object store in which all logs are stored: a bucket on S3, Google Cloud Storage or Azure Blob Storage.
    pub store: Store,
    /// Metadata group: the Raft group that tracks which logs exist and where they are stored.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub metadata: Option<Metadata>,
    /// Indexers: the stateless pods that ingest logs and serve searches.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub indexers: Option<Indexers>,
    /// Embedders: optional dedicated pods that compute vectors for semantic search, instead of the indexers.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub embedders: Option<Embedders>,
    /// OpenTelemetry Collector that the operator runs on every node, for pod logs, node logs and events. An
    /// empty object enables it. Default: none.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub collector: Option<super::Collector>,
    /// GPU workers that run expensive vector searches during peak hours, within a budget. Default: no GPU
    /// pool.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub gpu_pool: Option<GpuPool>,
    /// How long log entries are retained, such as 36h, 30d, 2w, 1y or forever. A LogNamespace overrides this
    /// for its namespace. Adding or shortening it requires permission to delete, and deletes older entries
    /// after a day. Default: forever.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 10))]
    #[x_kube(validation = Rule::new("self.matches('^([1-9][0-9]*[hdwy]|forever)$')").message("must be a whole number followed by h, d, w or y, such as 30d, or forever"))]
    pub retention: Option<String>,
    /// Namespaces that the cluster serves, bounds on their retention, and access to the logs of deleted ones.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub namespaces: Option<super::NamespaceSettings>,
    /// Write limits and storage quotas. A LogNamespace can add stricter ones, but cannot lift these. Default:
    /// unlimited.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub write_limits: Option<ClusterWriteLimits>,
    /// Name of a Secret whose tokens.json key defines static access tokens. They are accepted in addition to
    /// Kubernetes tokens and RBAC.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(min = 1, max = 253))]
    pub tokens_secret_name: Option<String>,
    /// OpenID Connect provider whose users can sign in to the web UI and send its tokens to all APIs.
    /// Kubernetes RBAC decides their permissions.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub oidc: Option<super::Oidc>,
    /// Audit log: one JSON line per call, on the standard output of the indexers. An empty object enables it.
    /// Default: disabled.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub audit: Option<super::Audit>,
    /// Alertmanager that receives the alerts of all rules. Default: rules are not evaluated.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub alerts: Option<super::Alerts>,
    /// Scheduled backups, and their copy in another bucket. Default: a daily backup, of which three are
    /// retained. A cluster that was created by an operator without this field has no scheduled backups until
    /// it is set.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub backups: Option<Backups>,
    /// State to restore the metadata from. Takes effect only if the cluster has no metadata yet, has lost all
    /// of it, or does not own its store.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub restore_from: Option<RestoreFrom>,
    /// What happens to metadata volumes when a member is removed or the cluster is deleted: Retain keeps
    /// them, and Delete deletes them. Data in the object store is kept in both cases. The Secret of the CA is
    /// kept or deleted with the cluster's volumes. Default: Retain.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub deletion_policy: Option<DeletionPolicy>,
    /// Scheduling and image pull settings for all pods of the cluster.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub pods: Option<Pods>,
    /// Labels, environment variables, volumes, sidecars and other additions to all pods. The podTemplate of a
    /// pool is applied on top.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub pod_template: Option<PodTemplate>,
    /// Settings of the Service that clients connect to.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub service: Option<ServiceOptions>,
    /// Ingress for the web UI and the HTTP APIs. Default: none.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub ingress: Option<IngressOptions>,
    /// NetworkPolicy that restricts the internal ports to the cluster's pods and the operator. Set it to {}
    /// to enable it. Default: none.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub network_policy: Option<NetworkPolicyOptions>,
    /// Stop changing pods, Services and volumes. The status, certificates, retention, limits and backups are
    /// still managed. Default: false.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub paused: Option<bool>,
    /// Stop all pods and keep the data. Logs cannot be ingested or searched, and backups fail. Default:
    /// false.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub hibernated: Option<bool>,
    /// Prices and team assignment for cost reports.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub costs: Option<Costs>,
}

/// The metadata group.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize, KubeSchema)]
#[serde(rename_all = "camelCase")]
pub struct Metadata {
    /// Number of members: 1, 3 or 5. Three tolerate the loss of one member, and five the loss of two. With
    /// one member, the cluster is interrupted whenever it restarts. Default: 3.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[x_kube(validation = Rule::new("self in [1, 3, 5]").message("must be 1, 3 or 5: an even number of members adds no fault tolerance"))]
    pub replicas: Option<i32>,
    /// Size of each member's volume, at least 100Mi. It can be increased if the StorageClass allows
    /// expansion, but not decreased. Default: 2Gi.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 20))]
    #[x_kube(
        validation = Rule::new("isQuantity(self) && quantity(self).compareTo(quantity('100Mi')) >= 0").message("must be a size of at least 100Mi, such as 2Gi"),
        validation = Rule::new("!isQuantity(self) || !isQuantity(oldSelf) || quantity(self).compareTo(quantity(oldSelf)) >= 0").message("volumes cannot shrink")
    )]
    pub storage: Option<String>,
    /// StorageClass of the volumes. A change applies only to new members. Default: the default StorageClass.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(min = 1, max = 253))]
    pub storage_class_name: Option<String>,
    /// Compute resources of each member. Default: requests of 50m CPU and 128Mi of memory, and a memory limit
    /// of 1Gi.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub resources: Option<Resources>,
    /// Additions to the pods of members, restores and backup copies, on top of spec.podTemplate.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub pod_template: Option<PodTemplate>,
}

/// The indexers.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize, KubeSchema)]
#[serde(rename_all = "camelCase")]
pub struct Indexers {
    /// Number of indexers, from 1 to 100. Each ingests logs and can serve any search. With 2 or more,
    /// searches continue if one is lost. Default: 1.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[x_kube(validation = Rule::new("self >= 1 && self <= 100").message("must be between 1 and 100"))]
    pub replicas: Option<i32>,
    /// Size of each indexer's object store cache on its node's disk, such as 20Gi. 0 disables the cache.
    /// Default: 4Gi.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 8))]
    #[x_kube(validation = Rule::new("self.matches('^(0|[1-9][0-9]*(Mi|Gi|Ti))$')").message("must be a whole number followed by Mi, Gi or Ti, such as 20Gi, or 0"))]
    pub cache_size: Option<String>,
    /// Time within which the bytes of deleted entries are purged from the object store and the caches, such
    /// as 72h. Default and minimum: 25h.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 5))]
    #[x_kube(validation = Rule::new("self.matches('^(2[5-9]|[3-9][0-9]|[1-9][0-9][0-9]+)h$')").message("must be at least 25h, in whole hours"))]
    pub purge_deadline: Option<String>,
    /// Namespace for OTLP, Loki and Elasticsearch records that have no valid one, such as node logs. Default:
    /// kube.nodes with spec.collector; otherwise they are rejected.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 63))]
    #[x_kube(validation = Rule::new("self.matches('^[a-z0-9]([-a-z0-9]*[a-z0-9])?$')").message("must be the name of a namespace"))]
    pub default_namespace: Option<String>,
    /// Store the records of a request with X-Scope-OrgID in the namespace TENANT/NAMESPACE, for example to
    /// keep clusters apart. Default: false.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub tenant_namespaces: Option<bool>,
    /// Let several X-Scope-OrgID tenants write to one namespace, whose readers then see the entries of all.
    /// Default: false; a namespace accepts only its first tenant.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub merge_tenants: Option<bool>,
    /// Maximum number of series in the result of a LogQL query. Default: 500.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[x_kube(validation = Rule::new("self >= 1").message("must be at least 1"))]
    pub logql_series: Option<i32>,
    /// Maximum number of lines in the result of a LogQL query. Default: 5000.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[x_kube(validation = Rule::new("self >= 1").message("must be at least 1"))]
    pub logql_lines: Option<i32>,
    /// Compute resources of each indexer. Default: requests of 200m CPU and 512Mi of memory, and a memory
    /// limit of 2Gi.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub resources: Option<Resources>,
    /// Additions to the pods of indexers, on top of spec.podTemplate.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub pod_template: Option<PodTemplate>,
}

/// The embedders.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize, KubeSchema)]
#[serde(rename_all = "camelCase")]
pub struct Embedders {
    /// Number of embedders, from 0 to 100. With 0, the indexers compute the vectors. Default: 0.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[x_kube(validation = Rule::new("self >= 0 && self <= 100").message("must be between 0 and 100"))]
    pub replicas: Option<i32>,
    /// Compute resources of each embedder. Default: requests of 200m CPU and 512Mi of memory, and a memory
    /// limit of 2Gi.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub resources: Option<Resources>,
    /// Additions to the pods of embedders, on top of spec.podTemplate.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub pod_template: Option<PodTemplate>,
}

/// Scheduling and image pull settings for pods.
#[derive(Clone, PartialEq, Debug, Default, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct Pods {
    /// Labels that a node must have to run the pods.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(extend("maxProperties" = 20))]
    pub node_selector: Option<BTreeMap<String, String>>,
    /// Tolerations of the pods, as in a Pod spec.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 20))]
    pub tolerations: Option<Vec<Toleration>>,
    /// Affinity rules, as in a Pod spec. Default: pods of the same component are spread over nodes and zones
    /// where possible.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(schema_with = "any_object")]
    pub affinity: Option<Value>,
    /// Name of the pods' PriorityClass.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 253))]
    pub priority_class_name: Option<String>,
    /// Names of the Secrets used to pull the image.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 10))]
    pub image_pull_secrets: Option<Vec<String>>,
}

/// A toleration, as in a Pod spec.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct Toleration {
    /// Key of the taint to tolerate.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub key: Option<String>,
    /// How the value is matched: Exists or Equal.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub operator: Option<String>,
    /// Value of the taint to tolerate, if the operator is Equal.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub value: Option<String>,
    /// Effect of the taint to tolerate: `NoSchedule`, `PreferNoSchedule` or `NoExecute`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub effect: Option<String>,
    /// Seconds for which a pod stays on a node after a `NoExecute` taint is added.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub toleration_seconds: Option<i64>,
}

fn any_object(_: &mut schemars::SchemaGenerator) -> schemars::Schema {
    schemars::json_schema!({ "type": "object", "nullable": true,
        "x-kubernetes-preserve-unknown-fields": true })
}

impl SearchClusterSpec {
    /// Returns the desired number of metadata members.
    #[must_use]
    pub fn members(&self) -> usize {
        self.metadata
            .as_ref()
            .and_then(|metadata| metadata.replicas)
            .map_or(3, |replicas| usize::try_from(replicas).unwrap_or(1).clamp(1, 5))
    }

    /// Returns the size of a member's volume.
    #[must_use]
    pub fn storage(&self) -> &str {
        self.metadata.as_ref().and_then(|metadata| metadata.storage.as_deref()).unwrap_or("2Gi")
    }

    /// Returns the desired number of indexers.
    #[must_use]
    pub fn indexer_replicas(&self) -> i32 {
        self.indexers.as_ref().and_then(|indexers| indexers.replicas).unwrap_or(1)
    }

    /// Returns the desired number of embedders.
    #[must_use]
    pub fn embedder_replicas(&self) -> i32 {
        self.embedders.as_ref().and_then(|embedders| embedders.replicas).unwrap_or(0)
    }

    /// Whether embedders run as separate pods.
    #[must_use]
    pub fn has_embedder(&self) -> bool {
        self.embedder_replicas() > 0
    }

    /// Whether the operator leaves the cluster's objects alone.
    #[must_use]
    pub fn is_paused(&self) -> bool {
        self.paused == Some(true)
    }

    /// Whether all pods should be stopped.
    #[must_use]
    pub fn is_hibernated(&self) -> bool {
        self.hibernated == Some(true)
    }

    /// Returns the templates for a component's pods: that of all pods, and that of its pool.
    #[must_use]
    pub fn pod_templates(&self, component: Component) -> [Option<&PodTemplate>; 2] {
        let of_pool = match component {
            Component::Indexer => self.indexers.as_ref().map(|pool| &pool.pod_template),
            Component::Embedder => self.embedders.as_ref().map(|pool| &pool.pod_template),
            Component::Gpu => self.gpu_pool.as_ref().map(|pool| &pool.pod_template),
            _ => self.metadata.as_ref().map(|pool| &pool.pod_template),
        };
        [self.pod_template.as_ref(), of_pool.and_then(Option::as_ref)]
    }

    /// Whether volumes are deleted with their members.
    #[must_use]
    pub fn deletes(&self) -> bool {
        self.deletion_policy == Some(DeletionPolicy::Delete)
    }
}
