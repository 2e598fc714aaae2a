//! `spec.collector`: the log collector that the operator runs on every node.

use super::{Resources, SearchCluster, SearchClusterSpec};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use siltstone_access::kubernetes::NODE_NAMESPACE;
use std::collections::BTreeMap;

/// An OpenTelemetry Collector on each node.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct Collector {
    /// Container image, for example from a mirror. Default: the version of otel/opentelemetry-collector-k8s
    /// that the operator was tested with, which changes when the operator is upgraded.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(min = 1, max = 500))]
    pub image: Option<String>,
    /// Namespaces whose pod logs are not read. Default: none.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 500), inner(length(max = 63), regex(pattern = "^[a-z0-9*-]+$")))]
    pub exclude_namespaces: Option<Vec<String>>,
    /// Log files of the node, as globs relative to /var/log. Default: syslog, messages, kubelet.log,
    /// kube-proxy.log and containerd.log.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(
        length(max = 50),
        inner(length(max = 200), regex(pattern = "^[A-Za-z0-9*_-]+([./][A-Za-z0-9*_-]+)*$"))
    )]
    pub node_logs: Option<Vec<String>>,
    /// Labels that a node must have to run a collector. All taints are tolerated. Default: all Linux nodes.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub node_selector: Option<BTreeMap<String, String>>,
    /// Name of the collectors' PriorityClass, which lets them start on a full node. Default: none.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 253))]
    pub priority_class_name: Option<String>,
    /// Compute resources of each collector. Default: requests of 50m CPU and 100Mi of memory, and a memory
    /// limit of 800Mi. The queue holds a quarter of the memory limit.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub resources: Option<Resources>,
}

impl SearchCluster {
    /// Returns the collector's settings. A confined cluster has none, because it must not see other
    /// namespaces.
    #[must_use]
    pub fn collector(&self) -> Option<&Collector> {
        self.spec.collector.as_ref().filter(|_| !self.is_confined())
    }
}

impl SearchClusterSpec {
    /// Returns the namespace for records without one.
    #[must_use]
    pub fn default_namespace(&self) -> Option<&str> {
        let specified = self.indexers.as_ref().and_then(|indexers| indexers.default_namespace.as_deref());
        specified.or(self.collector.as_ref().map(|_| NODE_NAMESPACE))
    }
}
