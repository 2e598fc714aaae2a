//! A black-box view of the quickstart: the operator, the SearchCluster, its pods, and their status.

use crate::connection::{GRPC_PORT, Route, Server};
use crate::failure::{Context, Result, ensure, fail};
use crate::images;
use crate::nodes::{Nodes, stdout_of};
use crate::tunnel::ServiceTunnel;
use crate::wait::{LONG, until};
use serde_json::{Value, json};
use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;
use std::sync::Arc;

/// The quickstart's namespace and cluster name.
pub(crate) const NAMESPACE: &str = "obs";
pub(crate) const CLUSTER: &str = "logs";

pub(crate) const OPERATOR_NAMESPACE: &str = "siltstone-system";
pub(crate) const OPERATOR: &str = "siltstone-operator";

/// The relevant fields of a pod.
pub(crate) struct Pod {
    pub(crate) name: String,
    pub(crate) image: String,
    pub(crate) node: String,
    pub(crate) uid: String,
    /// metadata, indexer or embedder.
    pub(crate) component: String,
    pub(crate) restarts: u64,
    pub(crate) is_ready: bool,
}

/// The cluster and its operator.
#[derive(Clone, Copy)]
pub(crate) struct Quickstart<'n> {
    pub(crate) nodes: &'n Nodes,
    /// The name of the SearchCluster.
    pub(crate) name: &'static str,
}

impl Quickstart<'_> {
    fn json(&self, arguments: &[&str]) -> Result<Value> {
        Ok(serde_json::from_str(&self.nodes.kubectl(&[arguments, &["-o", "json"]].concat())?)?)
    }

    /// Installs or upgrades the operator.
    pub(crate) fn helm(&self, verb: &str, version: &str, more: &[&str]) -> Result<()> {
        let (image, tag) = (format!("image.repository={}", images::NAME), format!("image.tag={version}"));
        let chart = images::built("siltstone-chart.tgz");
        let arguments = [verb, "siltstone", &chart, "-n", OPERATOR_NAMESPACE, "--set", &image, "--set", &tag];
        stdout_of(&mut self.nodes.command("helm", &[&arguments, more].concat())).map(drop)
    }

    /// Waits for the cluster's Service, and returns a route to it.
    pub(crate) async fn server(&self, client: &kube::Client, files: &Path) -> Result<Server> {
        let door =
            async || ServiceTunnel::to(self.nodes, client, NAMESPACE, self.name, GRPC_PORT).await.map(Some);
        let door = until("the cluster has a service", LONG, door).await?;
        let path = files.join("ca.crt");
        let authority = async || {
            let found = self.json(&["get", "configmap", &format!("{}-ca", self.name), "-n", NAMESPACE])?;
            Ok(found["data"]["ca.crt"].as_str().map(str::to_owned))
        };
        std::fs::write(&path, until("the cluster has certificates", LONG, authority).await?)
            .context("keep the authority's certificate")?;
        Ok(Server {
            route: Route::Service(door),
            name: format!("{}.{NAMESPACE}.svc", self.name),
            authority: path,
        })
    }

    /// Returns a route to every indexer. The pods of an external cluster are unreachable, so there it still
    /// uses the Service.
    pub(crate) async fn every_pod(&self, server: &Arc<Server>) -> Result<Arc<Server>> {
        if !self.nodes.are_ours {
            return Ok(server.clone());
        }
        let service = format!("{}-indexer", self.name);
        let route = Route::pods(self.nodes.client().await?, NAMESPACE, &service);
        Ok(Arc::new(Server {
            route,
            name: format!("{service}.{NAMESPACE}.svc"),
            authority: server.authority.clone(),
        }))
    }

    /// A field of the cluster's status.
    pub(crate) fn status(&self, field: &str) -> Result<String> {
        self.nodes.kubectl(&[
            "get",
            "searchcluster",
            self.name,
            "-n",
            NAMESPACE,
            "-o",
            &format!("jsonpath={{.status.{field}}}"),
        ])
    }

    /// Changes the cluster's spec.
    pub(crate) fn patch(&self, spec: &Value) -> Result<()> {
        let patch = json!({ "spec": spec }).to_string();
        self.nodes
            .kubectl(&["patch", "searchcluster", self.name, "-n", NAMESPACE, "--type=merge", "-p", &patch])
            .map(drop)
    }

    /// The cluster's pods by name.
    pub(crate) fn pods(&self) -> Result<BTreeMap<String, Pod>> {
        let selector = format!(
            "app.kubernetes.io/instance={},app.kubernetes.io/managed-by=siltstone-operator",
            self.name
        );
        let list = self.json(&["get", "pods", "-n", NAMESPACE, "-l", &selector])?;
        let pods = list["items"].as_array().context("there is no list of pods")?.iter().map(|pod| {
            let text =
                |pointer: &str| pod.pointer(pointer).and_then(Value::as_str).unwrap_or_default().to_owned();
            let container = &pod["status"]["containerStatuses"][0];
            let state = Pod {
                name: text("/metadata/name"),
                image: text("/spec/containers/0/image"),
                node: text("/spec/nodeName"),
                uid: text("/metadata/uid"),
                component: text("/metadata/labels/app.kubernetes.io~1component"),
                restarts: container["restartCount"].as_u64().unwrap_or_default(),
                is_ready: container["ready"] == true && pod["metadata"]["deletionTimestamp"].is_null(),
            };
            (text("/metadata/name"), state)
        });
        Ok(pods.collect())
    }

    /// The pods of a component, sorted by node.
    pub(crate) fn pods_of(&self, component: &str) -> Result<Vec<Pod>> {
        let mut pods: Vec<Pod> =
            self.pods()?.into_values().filter(|pod| pod.component == component).collect();
        pods.sort_by(|one, other| one.node.cmp(&other.node));
        Ok(pods)
    }

    /// Returns the pod UID and restart count of each process, which change when it is replaced.
    pub(crate) fn processes(&self) -> Result<BTreeSet<(String, u64)>> {
        Ok(self.pods()?.into_values().map(|pod| (pod.uid, pod.restarts)).collect())
    }

    /// Waits until a three-member cluster is stable, with no two pods of a component on one node. Kubernetes
    /// does not move pods to a node that has returned, so a surplus pod is deleted.
    pub(crate) async fn spread(&self, version: &str) -> Result<()> {
        for _ in 0..10 {
            self.settled(3, version).await?;
            let mut places = BTreeSet::new();
            let Some(pod) = self
                .pods()?
                .into_values()
                .find(|pod| !places.insert((pod.component.clone(), pod.node.clone())))
            else {
                return Ok(());
            };
            self.nodes.kubectl(&["delete", "pod", &pod.name, "-n", NAMESPACE, "--timeout=180s"])?;
        }
        fail!("pods of one kind come to the same node again and again")
    }

    /// Waits until the operator reports that it is done, and the pods match the spec.
    pub(crate) async fn settled(&self, members: usize, version: &str) -> Result<()> {
        until(&format!("the cluster has {members} members and the image {version}"), LONG, async || {
            self.is_settled(members, version)
        })
        .await
    }

    fn is_settled(&self, members: usize, version: &str) -> Result<Option<()>> {
        let cluster = self.json(&["get", "searchcluster", self.name, "-n", NAMESPACE])?;
        let status = &cluster["status"];
        let is = |kind: &str, field: &str, wanted: &str| {
            let mut conditions = status["conditions"].as_array().into_iter().flatten();
            conditions.any(|condition| condition["type"] == kind && condition[field] == wanted)
        };
        let is_new = status["observedGeneration"] == cluster["metadata"]["generation"];
        ensure!(
            is_new && is("Ready", "status", "True") && is("Progressing", "reason", "Done"),
            "its status: {status}"
        );
        ensure!(
            status["metadata"]["quorum"] == format!("{members}/{members}"),
            "the quorum is {}",
            status["metadata"]["quorum"]
        );
        let pods = self.pods()?;
        let image = format!("{}:{version}", images::NAME);
        let waits: Vec<&String> = pods
            .iter()
            .filter(|(_, pod)| !pod.is_ready || pod.image != image)
            .map(|(name, _)| name)
            .collect();
        ensure!(waits.is_empty(), "these pods are not ready or have another image: {waits:?}");
        let replicas =
            |pool: &str| cluster["spec"][pool]["replicas"].as_u64().map(|replicas| replicas as usize);
        let (indexers, embedders) = (replicas("indexers").unwrap_or(1), replicas("embedders").unwrap_or(0));
        ensure!(
            status["indexers"] == format!("{indexers}/{indexers}"),
            "the indexers are {}",
            status["indexers"]
        );
        for (component, count) in [("metadata", members), ("indexer", indexers), ("embedder", embedders)] {
            ensure!(
                pods.values().filter(|pod| pod.component == component).count() == count,
                "there are other pods: {:?}",
                pods.keys()
            );
        }
        Ok(Some(()))
    }

    /// Returns the pod of the leading operator.
    pub(crate) fn leading_operator(&self) -> Result<String> {
        let lease = self.json(&["get", "lease", OPERATOR, "-n", OPERATOR_NAMESPACE])?;
        match lease["spec"]["holderIdentity"].as_str() {
            Some(holder) if !holder.is_empty() => Ok(holder.to_owned()),
            _ => fail!("no operator acts"),
        }
    }

    /// Waits until an operator of this version is the leader.
    pub(crate) async fn operator_acts(&self, version: &str) -> Result<()> {
        until(&format!("an operator of the version {version} acts"), LONG, async || {
            let pod = self.json(&["get", "pod", &self.leading_operator()?, "-n", OPERATOR_NAMESPACE])?;
            let image = &pod["spec"]["containers"][0]["image"];
            ensure!(
                *image == format!("{}:{version}", images::NAME),
                "the one that acts has the image {image}"
            );
            Ok(Some(()))
        })
        .await
    }

    /// Force-kills the leading operator.
    pub(crate) async fn kill_operator(&self) -> Result<()> {
        // The Lease may still name a previously killed operator for a while.
        until("an operator that acts is killed", LONG, async || {
            self.nodes.kubectl(&[
                "delete",
                "pod",
                &self.leading_operator()?,
                "-n",
                OPERATOR_NAMESPACE,
                "--grace-period=0",
                "--force",
            ])?;
            Ok(Some(()))
        })
        .await
    }

    /// Returns the memory use of the leading operator, in MiB.
    pub(crate) fn operator_memory(&self) -> Result<u64> {
        let operator = self.leading_operator()?;
        let node = self.nodes.kubectl(&[
            "get",
            "pod",
            &operator,
            "-n",
            OPERATOR_NAMESPACE,
            "-o",
            "jsonpath={.spec.nodeName}",
        ])?;
        let summary: Value = serde_json::from_str(&self.nodes.kubectl(&[
            "get",
            "--raw",
            &format!("/api/v1/nodes/{node}/proxy/stats/summary"),
        ])?)?;
        let mut pods = summary["pods"].as_array().into_iter().flatten();
        let pod = pods
            .find(|pod| pod["podRef"]["name"] == operator.as_str())
            .context("the node does not know the operator's pod")?;
        Ok(pod["memory"]["workingSetBytes"]
            .as_u64()
            .context("the node does not say the operator's memory")?
            >> 20)
    }

    /// The pod and node of the metadata group's leader.
    pub(crate) fn leading_member(&self) -> Result<(String, String)> {
        let pods = self.pods()?;
        let some = pods
            .iter()
            .find(|(_, pod)| pod.component == "metadata" && pod.is_ready)
            .context("no member is ready")?
            .0;
        let lines = self.nodes.kubectl(&[
            "exec",
            "-n",
            NAMESPACE,
            some,
            "--",
            "siltstone",
            "metadata",
            "status",
            "--json",
        ])?;
        let mut members = lines.lines().filter_map(|line| serde_json::from_str::<Value>(line).ok());
        let leader = members.find(|member| member["role"] == "leader").context("no member leads")?;
        let name = format!("{}-metadata-{}-0", self.name, leader["id"]);
        let node = pods.get(&name).context(format!("there is no pod {name}"))?.node.clone();
        Ok((name, node))
    }

    /// The node of the object store.
    pub(crate) fn store_node(&self) -> Result<String> {
        self.nodes.kubectl(&[
            "get",
            "pods",
            "-n",
            NAMESPACE,
            "-l",
            "app.kubernetes.io/name=s3",
            "-o",
            "jsonpath={.items[0].spec.nodeName}",
        ])
    }
}
