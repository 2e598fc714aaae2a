//! `SearchCluster`: the desired state of a Siltstone cluster.

use super::{Amount, ClusterWriteLimits, Costs, DeletionPolicy, GpuPool, Resources, SearchClusterStatus};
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
    derive = "PartialEq",
    doc = "SearchCluster is a Siltstone cluster that ingests, stores and searches the logs of Kubernetes namespaces.",
    annotation("helm.sh/resource-policy", "keep"),
    validation = Rule::new("size(self.metadata.name) <= 40 && self.metadata.name.matches('^[a-z]([-a-z0-9]*[a-z0-9])?$')")
        .message("the name must have at most 40 characters (a-z, 0-9 and -), start with a letter and not end with -"),
    validation = Rule::new("!self.metadata.name.matches('-(metadata|indexer|embedder)$')")
        .message("the name must not end in -metadata, -indexer or -embedder, which are reserved for a cluster's components"),
    printcolumn(name = "Ready", type_ = "string", json_path = ".status.conditions[?(@.type==\"Ready\")].status"),
    printcolumn(name = "Quorum", type_ = "string", json_path = ".status.metadata.quorum", description = "Healthy voting members / all voting members"),
    printcolumn(name = "Indexers", type_ = "string", json_path = ".status.indexers", description = "Ready indexers / desired indexers"),
    printcolumn(name = "Entries", type_ = "string", json_path = ".status.entries"),
    printcolumn(name = "Stored", type_ = "string", json_path = ".status.stored"),
    printcolumn(name = "Version", type_ = "string", json_path = ".status.version"),
    printcolumn(name = "Age", type_ = "date", json_path = ".metadata.creationTimestamp"),
    printcolumn(name = "Message", type_ = "string", json_path = ".status.message", description = "Current problem or change in progress")
)]
#[serde(rename_all = "camelCase")]
#[x_kube(
    validation = Rule::new("!(has(self.image) && has(self.version))").message("image and version are mutually exclusive: the image determines the version")
)]
pub struct SearchClusterSpec {
    /// Siltstone version, as a tag in the operator's image repository, such as 0.2.0. Mutually exclusive with image. If both are unset, the
    /// cluster stays on the operator's default image from when it was created; upgrading the operator does not upgrade it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 128))]
    #[x_kube(validation = Rule::new("self.matches('^[A-Za-z0-9_][A-Za-z0-9._-]*$')").message("must be an image tag, such as 0.2.0"))]
    pub version: Option<String>,
    /// Full container image reference, such as registry.example/siltstone:0.2.0. Mutually exclusive with version.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(min = 1, max = 500))]
    pub image: Option<String>,
    /// S3-compatible object store in which all logs are stored. Set exactly one of secretName and serviceAccountAnnotations.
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
    /// GPU workers that run expensive vector searches during peak hours, within a budget. Default: no GPU pool.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub gpu_pool: Option<GpuPool>,
    /// How long log entries are retained, such as 36h, 30d, 2w, 1y or forever. A LogNamespace overrides this for its namespace. Default: forever.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 10))]
    #[x_kube(validation = Rule::new("self.matches('^([1-9][0-9]*[hdwy]|forever)$')").message("must be a whole number followed by h, d, w or y, such as 30d, or forever"))]
    pub retention: Option<String>,
    /// Write limits and storage quotas. A LogNamespace can add stricter ones, but cannot lift these. Default: unlimited.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub write_limits: Option<ClusterWriteLimits>,
    /// Name of a Secret whose tokens.json key defines static access tokens. They are accepted in addition to Kubernetes tokens and RBAC.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(min = 1, max = 253))]
    pub tokens_secret_name: Option<String>,
    /// Backup to restore the metadata from. Takes effect only if the cluster has no metadata yet, has lost all of it, or does not own its store.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub restore_from: Option<RestoreFrom>,
    /// What happens to metadata volumes when a member is removed or the cluster is deleted: Retain keeps them, and Delete deletes them. Data in
    /// the object store is kept in both cases. Default: Retain.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub deletion_policy: Option<DeletionPolicy>,
    /// Scheduling and image pull settings for all pods of the cluster.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub pods: Option<Pods>,
    /// Prices and team assignment for cost reports.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub costs: Option<Costs>,
}

/// An S3 bucket.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize, KubeSchema)]
#[serde(rename_all = "camelCase")]
#[x_kube(
    validation = Rule::new("has(self.secretName) != has(self.serviceAccountAnnotations)")
        .message("set exactly one of store.secretName (a Secret with AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY) and store.serviceAccountAnnotations (web identity)"),
    validation = Rule::new("self.bucket == oldSelf.bucket && has(self.prefix) == has(oldSelf.prefix) && (!has(self.prefix) || self.prefix == oldSelf.prefix)")
        .message("bucket and prefix are immutable because the logs are stored there: create a new SearchCluster to use another store")
)]
pub struct Store {
    /// Name of an existing bucket. Immutable.
    #[schemars(length(min = 3, max = 63))]
    #[x_kube(validation = Rule::new("self.matches('^[a-z0-9][a-z0-9.-]*[a-z0-9]$')").message("must contain only a-z, 0-9, . and -, and start and end with a letter or digit"))]
    pub bucket: String,
    /// Key prefix in the bucket that only this cluster uses, such as team-a/logs. Immutable. Default: the root of the bucket.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(min = 1, max = 200))]
    #[x_kube(validation = Rule::new("self.matches('^[A-Za-z0-9._=-]+(/[A-Za-z0-9._=-]+)*$')").message("must be slash-separated segments of A-Z a-z 0-9 . _ = -, such as team-a/logs"))]
    pub prefix: Option<String>,
    /// URL of an S3-compatible server, such as `http://minio.storage:9000`. Default: AWS S3.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 300))]
    #[x_kube(validation = Rule::new("self.matches('^https?://[A-Za-z0-9.:_/-]+$')").message("must be an HTTP or HTTPS URL, such as http://minio.storage:9000"))]
    pub endpoint: Option<String>,
    /// Region of the bucket, such as eu-central-1.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(min = 1, max = 50))]
    #[x_kube(validation = Rule::new("self.matches('^[a-z0-9-]+$')").message("must be a region name, such as eu-central-1"))]
    pub region: Option<String>,
    /// Name of a Secret with the keys AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY. Mutually exclusive with serviceAccountAnnotations.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(min = 1, max = 253))]
    pub secret_name: Option<String>,
    /// Annotations that give the pods' ServiceAccounts a web identity, such as eks.amazonaws.com/role-arn. Mutually exclusive with secretName.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(extend("maxProperties" = 10))]
    pub service_account_annotations: Option<BTreeMap<String, String>>,
}

/// The metadata group.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize, KubeSchema)]
#[serde(rename_all = "camelCase")]
pub struct Metadata {
    /// Number of members: 1, 3 or 5. Three tolerate the loss of one member, and five the loss of two. With one member, the cluster is interrupted
    /// whenever it restarts. Default: 3.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[x_kube(validation = Rule::new("self in [1, 3, 5]").message("must be 1, 3 or 5: an even number of members adds no fault tolerance"))]
    pub replicas: Option<i32>,
    /// Size of each member's volume, at least 100Mi. It can be increased if the StorageClass allows expansion, but not decreased. Default: 2Gi.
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
    /// Compute resources of each member. Default: requests of 50m CPU and 128Mi of memory, and a memory limit of 1Gi.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub resources: Option<Resources>,
}

/// The indexers.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize, KubeSchema)]
#[serde(rename_all = "camelCase")]
pub struct Indexers {
    /// Number of indexers, from 1 to 100. Each ingests logs and can serve any search. With 2 or more, searches continue if one is lost. Default: 1.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[x_kube(validation = Rule::new("self >= 1 && self <= 100").message("must be between 1 and 100"))]
    pub replicas: Option<i32>,
    /// Size of each indexer's object store cache on its node's disk, such as 20Gi. 0 disables the cache. Default: 4Gi.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 8))]
    #[x_kube(validation = Rule::new("self.matches('^(0|[1-9][0-9]*(Mi|Gi|Ti))$')").message("must be a whole number followed by Mi, Gi or Ti, such as 20Gi, or 0"))]
    pub cache_size: Option<String>,
    /// Time within which the bytes of deleted entries are purged from the object store and the caches, such as 72h. Default and minimum: 25h.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 5))]
    #[x_kube(validation = Rule::new("self.matches('^(2[5-9]|[3-9][0-9]|[1-9][0-9][0-9]+)h$')").message("must be at least 25h, in whole hours"))]
    pub purge_deadline: Option<String>,
    /// Namespace for OTLP, Loki and Elasticsearch records that have no valid one, such as node logs. Default: they are rejected.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 63))]
    #[x_kube(validation = Rule::new("self.matches('^[a-z0-9]([-a-z0-9]*[a-z0-9])?$')").message("must be the name of a namespace"))]
    pub default_namespace: Option<String>,
    /// Store the records of a request with X-Scope-OrgID in the namespace TENANT/NAMESPACE, for example to keep clusters apart. Default: false.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub tenant_namespaces: Option<bool>,
    /// Maximum number of series in the result of a LogQL query. Default: 500.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[x_kube(validation = Rule::new("self >= 1").message("must be at least 1"))]
    pub logql_series: Option<i32>,
    /// Maximum number of lines in the result of a LogQL query. Default: 5000.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[x_kube(validation = Rule::new("self >= 1").message("must be at least 1"))]
    pub logql_lines: Option<i32>,
    /// Compute resources of each indexer. Default: requests of 200m CPU and 512Mi of memory, and a memory limit of 2Gi.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub resources: Option<Resources>,
}

/// The embedders.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize, KubeSchema)]
#[serde(rename_all = "camelCase")]
pub struct Embedders {
    /// Number of embedders, from 0 to 100. With 0, the indexers compute the vectors. Default: 0.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[x_kube(validation = Rule::new("self >= 0 && self <= 100").message("must be between 0 and 100"))]
    pub replicas: Option<i32>,
    /// Compute resources of each embedder. Default: requests of 200m CPU and 512Mi of memory, and a memory limit of 2Gi.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub resources: Option<Resources>,
}

/// A backup to restore.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize, KubeSchema)]
#[serde(rename_all = "camelCase")]
pub struct RestoreFrom {
    /// Name of a backup in the object store, as shown in status.newest or status.backups of a SearchBackup.
    #[schemars(length(min = 1, max = 128))]
    #[x_kube(validation = Rule::new("self.matches('^[A-Za-z0-9._-]+$')").message("must contain only A-Z a-z 0-9 . _ -"))]
    pub backup: String,
    /// Incarnation of the metadata group that currently owns the store and will be permanently superseded, as shown in
    /// status.metadata.incarnation of its SearchCluster. Required if the operator does not know it; the status then reports the owner and when it
    /// last wrote.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 16))]
    #[x_kube(validation = Rule::new("self.matches('^[0-9a-f]+$')").message("must be up to 16 lowercase hexadecimal digits"))]
    pub owner: Option<String>,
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
    /// Affinity rules, as in a Pod spec. Default: pods of the same component are spread over nodes where possible.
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
    schemars::json_schema!({ "type": "object", "nullable": true, "x-kubernetes-preserve-unknown-fields": true })
}

impl SearchClusterSpec {
    /// Returns the desired number of metadata members.
    #[must_use]
    pub fn members(&self) -> usize {
        self.metadata.as_ref().and_then(|metadata| metadata.replicas).map_or(3, |replicas| usize::try_from(replicas).unwrap_or(1).clamp(1, 5))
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

    /// Whether volumes are deleted with their members.
    #[must_use]
    pub fn deletes(&self) -> bool {
        self.deletion_policy == Some(DeletionPolicy::Delete)
    }
}

impl Store {
    /// Returns the store URL in the format that the binary accepts.
    #[must_use]
    pub fn url(&self) -> String {
        let place = self.prefix.as_ref().map_or_else(|| self.bucket.clone(), |prefix| format!("{}/{prefix}", self.bucket));
        let options = [("endpoint", &self.endpoint), ("region", &self.region)];
        let options: Vec<String> = options.into_iter().filter_map(|(name, value)| Some(format!("{name}={}", value.as_ref()?))).collect();
        if options.is_empty() { format!("s3://{place}") } else { format!("s3://{place}?{}", options.join("&")) }
    }
}

/// Returns a container's resources from the spec, filling gaps with the defaults (CPU request, memory request, memory limit).
pub(crate) fn resources_or(asked: Option<&Resources>, [cpu, memory, limit]: [&str; 3]) -> Resources {
    let mut resources = asked.cloned().unwrap_or_default();
    let limits = resources.limits.get_or_insert_default();
    limits.memory.get_or_insert_with(|| Amount(limit.to_owned()));
    let limit = limits.memory.clone();
    let requests = resources.requests.get_or_insert_default();
    requests.cpu.get_or_insert_with(|| Amount(cpu.to_owned()));
    // If only a limit is specified, the request must not exceed it.
    let has_limit = asked.is_some_and(|asked| asked.limits.as_ref().is_some_and(|limits| limits.memory.is_some()));
    requests.memory.get_or_insert_with(|| limit.filter(|_| has_limit).unwrap_or_else(|| Amount(memory.to_owned())));
    resources
}
