//! `SearchCluster`: a cluster for the logs of a Kubernetes cluster, as somebody wants it.

use super::{Amount, Costs, DeletionPolicy, GpuPool, Resources, SearchClusterStatus};
use kube::{CustomResource, KubeSchema};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::Value;
use std::collections::BTreeMap;

/// What the cluster shall be.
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
    doc = "A cluster that takes in, keeps and searches the logs of Kubernetes namespaces.",
    annotation("helm.sh/resource-policy", "keep"),
    validation = Rule::new("size(self.metadata.name) <= 40 && self.metadata.name.matches('^[a-z]([-a-z0-9]*[a-z0-9])?$')")
        .message("the name becomes part of others: 40 characters at most, a-z, 0-9 and -, a letter first"),
    validation = Rule::new("!self.metadata.name.matches('-(metadata|indexer|embedder)$')")
        .message("names that end in -metadata, -indexer or -embedder are those of a cluster's parts: choose another"),
    printcolumn(name = "Ready", type_ = "string", json_path = ".status.conditions[?(@.type==\"Ready\")].status"),
    printcolumn(name = "Quorum", type_ = "string", json_path = ".status.metadata.quorum", description = "Members with a vote that are up, of all"),
    printcolumn(name = "Indexers", type_ = "string", json_path = ".status.indexers", description = "Indexers that are ready, of those asked for"),
    printcolumn(name = "Entries", type_ = "string", json_path = ".status.entries"),
    printcolumn(name = "Stored", type_ = "string", json_path = ".status.stored"),
    printcolumn(name = "Version", type_ = "string", json_path = ".status.version"),
    printcolumn(name = "Age", type_ = "date", json_path = ".metadata.creationTimestamp"),
    printcolumn(name = "Message", type_ = "string", json_path = ".status.message", description = "What is wrong, or what is being done")
)]
#[serde(rename_all = "camelCase")]
#[x_kube(
    validation = Rule::new("!(has(self.image) && has(self.version))").message("give image or version, not both: the image says which version it is")
)]
pub struct SearchClusterSpec {
    /// The version of Siltstone, a tag of the operator's own image. Left out, with image too: the version that the operator brought when the cluster
    /// was made.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 128))]
    #[x_kube(validation = Rule::new("self.matches('^[A-Za-z0-9_][A-Za-z0-9._-]*$')").message("write the tag of an image, such as 0.2.0"))]
    pub version: Option<String>,
    /// The image in full, such as registry.example/siltstone:0.2.0.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(min = 1, max = 500))]
    pub image: Option<String>,
    /// The object store: all logs lie there.
    pub store: Store,
    /// The metadata group: it knows which logs exist.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub metadata: Option<Metadata>,
    /// The processes that take logs in and answer searches.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub indexers: Option<Indexers>,
    /// Processes that compute vectors for search by meaning, where the indexers shall not do it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub embedders: Option<Embedders>,
    /// Workers that take hard vector searches at peak hours, within a budget.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub gpu_pool: Option<GpuPool>,
    /// How long entries are kept, such as 36h, 30d, 2w or 1y, or forever (the default). A LogNamespace says otherwise for its own namespace.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 10))]
    #[x_kube(validation = Rule::new("self.matches('^([1-9][0-9]*[hdwy]|forever)$')").message("write a whole number with h, d, w or y, such as 30d, or forever"))]
    pub retention: Option<String>,
    /// A Secret with the key tokens.json: static tokens, beside the rights that follow from Kubernetes' own.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(min = 1, max = 253))]
    pub tokens_secret_name: Option<String>,
    /// Begins with what a backup knows, where the cluster has no metadata or has lost it all.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub restore_from: Option<RestoreFrom>,
    /// Retain (the default): volumes stay when members are removed or the cluster is deleted. Delete: they go too. The object store is never emptied.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub deletion_policy: Option<DeletionPolicy>,
    /// Where pods run.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub pods: Option<Pods>,
    /// Prices and teams, for cost reports.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub costs: Option<Costs>,
}

/// An S3 bucket.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize, KubeSchema)]
#[serde(rename_all = "camelCase")]
#[x_kube(
    validation = Rule::new("has(self.secretName) != has(self.serviceAccountAnnotations)")
        .message("give store.secretName, a Secret with AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, or store.serviceAccountAnnotations for web identity"),
    validation = Rule::new("self.bucket == oldSelf.bucket && has(self.prefix) == has(oldSelf.prefix) && (!has(self.prefix) || self.prefix == oldSelf.prefix)")
        .message("a cluster stays with its bucket and prefix: its logs lie there. Make another SearchCluster for another store")
)]
pub struct Store {
    /// The bucket. It must exist.
    #[schemars(length(min = 3, max = 63))]
    #[x_kube(validation = Rule::new("self.matches('^[a-z0-9][a-z0-9.-]*[a-z0-9]$')").message("a bucket's name has a-z, 0-9, . and -"))]
    pub bucket: String,
    /// The part of the bucket that is this cluster's alone, such as team-a/logs.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(min = 1, max = 200))]
    #[x_kube(validation = Rule::new("self.matches('^[A-Za-z0-9._=-]+(/[A-Za-z0-9._=-]+)*$')").message("write A-Z a-z 0-9 . _ = - between slashes, such as team-a/logs"))]
    pub prefix: Option<String>,
    /// The server, where it is not AWS, such as `http://minio.storage:9000`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 300))]
    #[x_kube(validation = Rule::new("self.matches('^https?://[A-Za-z0-9.:_/-]+$')").message("write a URL, such as http://minio.storage:9000"))]
    pub endpoint: Option<String>,
    /// The region of the bucket.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(min = 1, max = 50))]
    #[x_kube(validation = Rule::new("self.matches('^[a-z0-9-]+$')").message("write a region, such as eu-central-1"))]
    pub region: Option<String>,
    /// A Secret with the keys AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(min = 1, max = 253))]
    pub secret_name: Option<String>,
    /// Annotations of the pods' service accounts that give them a web identity, such as eks.amazonaws.com/role-arn.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(extend("maxProperties" = 10))]
    pub service_account_annotations: Option<BTreeMap<String, String>>,
}

/// The metadata group.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize, KubeSchema)]
#[serde(rename_all = "camelCase")]
pub struct Metadata {
    /// Its members: 3 (the default) go on when one is lost, 5 when two are. One alone stops the cluster while it restarts.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[x_kube(validation = Rule::new("self in [1, 3, 5]").message("a group has 1, 3 or 5 members: an even number bears no more losses than one less"))]
    pub replicas: Option<i32>,
    /// The size of each member's volume: 2Gi, if left out. It can grow.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 20))]
    #[x_kube(
        validation = Rule::new("isQuantity(self) && quantity(self).compareTo(quantity('100Mi')) >= 0").message("write a size of 100Mi at least, such as 2Gi"),
        validation = Rule::new("!isQuantity(self) || !isQuantity(oldSelf) || quantity(self).compareTo(quantity(oldSelf)) >= 0").message("a volume can't shrink")
    )]
    pub storage: Option<String>,
    /// The class of the volumes: the default class, if left out. Another one holds for new members.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(min = 1, max = 253))]
    pub storage_class_name: Option<String>,
    /// CPU and memory of each member.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub resources: Option<Resources>,
}

/// The indexers.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize, KubeSchema)]
#[serde(rename_all = "camelCase")]
pub struct Indexers {
    /// How many: 1, if left out. Each takes logs in and answers any search. With 2 or more, searches go on when one is lost.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[x_kube(validation = Rule::new("self >= 1 && self <= 100").message("a cluster has 1 to 100 indexers"))]
    pub replicas: Option<i32>,
    /// How much of the object store each one caches on its node's disk: 4Gi, if left out.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 8))]
    #[x_kube(validation = Rule::new("self.matches('^(0|[1-9][0-9]*(Mi|Gi|Ti))$')").message("write a whole number with Mi, Gi or Ti, such as 20Gi, or 0"))]
    pub cache_size: Option<String>,
    /// CPU and memory.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub resources: Option<Resources>,
}

/// The embedders.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize, KubeSchema)]
#[serde(rename_all = "camelCase")]
pub struct Embedders {
    /// 0 (the default): the indexers compute vectors. More: so many pods of their own share that work.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[x_kube(validation = Rule::new("self >= 0 && self <= 100").message("a cluster has 0 to 100 embedders"))]
    pub replicas: Option<i32>,
    /// CPU and memory.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub resources: Option<Resources>,
}

/// What a cluster begins with.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize, KubeSchema)]
#[serde(rename_all = "camelCase")]
pub struct RestoreFrom {
    /// The name of a backup in the store. A SearchBackup shows it as newest.
    #[schemars(length(min = 1, max = 128))]
    #[x_kube(validation = Rule::new("self.matches('^[A-Za-z0-9._-]+$')").message("a backup's name has A-Z a-z 0-9 . _ -"))]
    pub backup: String,
    /// The group that owns the store until now and is replaced for good: the incarnation in the status of its SearchCluster. Needed where the
    /// operator does not know it; the status then tells which one it is and when it last wrote.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 16))]
    #[x_kube(validation = Rule::new("self.matches('^[0-9a-f]+$')").message("an incarnation has up to 16 digits, 0 to 9 and a to f"))]
    pub owner: Option<String>,
}

/// Where pods run.
#[derive(Clone, PartialEq, Debug, Default, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct Pods {
    /// Labels that a node must have.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(extend("maxProperties" = 20))]
    pub node_selector: Option<BTreeMap<String, String>>,
    /// Taints that don't keep pods away.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 20))]
    pub tolerations: Option<Vec<Toleration>>,
    /// As in a pod. Left out: pods of one kind are spread over nodes where that is possible.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(schema_with = "any_object")]
    pub affinity: Option<Value>,
    /// As in a pod.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 253))]
    pub priority_class_name: Option<String>,
    /// Names of Secrets with which the image is pulled.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 10))]
    pub image_pull_secrets: Option<Vec<String>>,
}

/// As in a pod.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct Toleration {
    /// The taint's key.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub key: Option<String>,
    /// Exists or Equal.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub operator: Option<String>,
    /// The taint's value.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub value: Option<String>,
    /// `NoSchedule`, `PreferNoSchedule` or `NoExecute`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub effect: Option<String>,
    /// How long pods stay on a node that got the taint.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub toleration_seconds: Option<i64>,
}

fn any_object(_: &mut schemars::SchemaGenerator) -> schemars::Schema {
    schemars::json_schema!({ "type": "object", "nullable": true, "x-kubernetes-preserve-unknown-fields": true })
}

impl SearchClusterSpec {
    /// How many members the group shall have.
    #[must_use]
    pub fn members(&self) -> usize {
        self.metadata.as_ref().and_then(|metadata| metadata.replicas).map_or(3, |replicas| usize::try_from(replicas).unwrap_or(1).clamp(1, 5))
    }

    /// The size of a member's volume.
    #[must_use]
    pub fn storage(&self) -> &str {
        self.metadata.as_ref().and_then(|metadata| metadata.storage.as_deref()).unwrap_or("2Gi")
    }

    /// How many indexers there shall be.
    #[must_use]
    pub fn indexer_replicas(&self) -> i32 {
        self.indexers.as_ref().and_then(|indexers| indexers.replicas).unwrap_or(1)
    }

    /// How many embedders there shall be.
    #[must_use]
    pub fn embedder_replicas(&self) -> i32 {
        self.embedders.as_ref().and_then(|embedders| embedders.replicas).unwrap_or(0)
    }

    /// Whether embedders are processes of their own.
    #[must_use]
    pub fn has_embedder(&self) -> bool {
        self.embedder_replicas() > 0
    }

    /// Whether volumes go with their members.
    #[must_use]
    pub fn deletes(&self) -> bool {
        self.deletion_policy == Some(DeletionPolicy::Delete)
    }
}

impl Store {
    /// The store as the program takes it.
    #[must_use]
    pub fn url(&self) -> String {
        let place = self.prefix.as_ref().map_or_else(|| self.bucket.clone(), |prefix| format!("{}/{prefix}", self.bucket));
        let options = [("endpoint", &self.endpoint), ("region", &self.region)];
        let options: Vec<String> = options.into_iter().filter_map(|(name, value)| Some(format!("{name}={}", value.as_ref()?))).collect();
        if options.is_empty() { format!("s3://{place}") } else { format!("s3://{place}?{}", options.join("&")) }
    }
}

/// Resources of a container: what the spec says, and the rest from `defaults` (CPU request, memory request, memory limit).
pub(crate) fn resources_or(asked: Option<&Resources>, [cpu, memory, limit]: [&str; 3]) -> Resources {
    let mut resources = asked.cloned().unwrap_or_default();
    let limits = resources.limits.get_or_insert_default();
    limits.memory.get_or_insert_with(|| Amount(limit.to_owned()));
    let limit = limits.memory.clone();
    let requests = resources.requests.get_or_insert_default();
    requests.cpu.get_or_insert_with(|| Amount(cpu.to_owned()));
    // Who gives a limit alone must not end with a request above it.
    let has_limit = asked.is_some_and(|asked| asked.limits.as_ref().is_some_and(|limits| limits.memory.is_some()));
    requests.memory.get_or_insert_with(|| limit.filter(|_| has_limit).unwrap_or_else(|| Amount(memory.to_owned())));
    resources
}
