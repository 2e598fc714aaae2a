//! Tests the settings for pods, networking and scaling. An admission policy takes the place of OpenShift, by
//! assigning a user ID to pods that have none.

use super::namespaces::resource;
use super::{ROLL, Soak};
use crate::failure::{Context, Result, ensure};
use crate::images::{OLD, SHELL};
use crate::quickstart::{NAMESPACE, OPERATOR, Quickstart};
use crate::wait::{LONG, until};
use k8s_openapi::api::core::v1::Secret;
use kube::Api;
use serde_json::{Value, json};

const ASSIGNED_ID: &str = "1000660000";
const HOST: &str = "logs.example";

fn id_assignment() -> Value {
    let add = |field: &str| {
        format!(r#"JSONPatch{{op: "add", path: "/spec/securityContext/{field}", value: {ASSIGNED_ID}}}"#)
    };
    let (version, metadata) = ("admissionregistration.k8s.io/v1beta1", json!({"name": "assigned-ids"}));
    json!([
        {"apiVersion": version, "kind": "MutatingAdmissionPolicy", "metadata": metadata, "spec": {
            "matchConstraints": {
                "objectSelector": {"matchLabels": {"app.kubernetes.io/name": "siltstone"}},
                "resourceRules": [{"apiGroups": [""], "apiVersions": ["v1"], "operations": ["CREATE"],
                    "resources": ["pods"]}],
            },
            "matchConditions": [{"name": "has-no-id",
                "expression": "!has(object.spec.securityContext.runAsUser)"}],
            "reinvocationPolicy": "Never",
            "mutations": [{"patchType": "JSONPatch",
                "jsonPatch": {"expression": format!("[{}, {}]", add("runAsUser"), add("fsGroup"))}}],
        }},
        {"apiVersion": version, "kind": "MutatingAdmissionPolicyBinding", "metadata": metadata,
            "spec": {"policyName": "assigned-ids"}},
    ])
}

/// Runs kubectl in the quickstart's namespace. The arguments are separated by spaces.
fn kubectl(cluster: Quickstart<'_>, arguments: &str) -> Result<String> {
    cluster.nodes.kubectl(&["-n", NAMESPACE].into_iter().chain(arguments.split(' ')).collect::<Vec<_>>())
}

/// Tries once. kube's client would retry a rejected eviction until it succeeds.
fn evict(cluster: Quickstart<'_>, pod: &str) -> Result<String> {
    let file = tempfile::NamedTempFile::new()?;
    std::fs::write(
        &file,
        json!({"apiVersion": "policy/v1", "kind": "Eviction",
        "metadata": {"name": pod, "namespace": NAMESPACE}})
        .to_string(),
    )?;
    cluster.nodes.kubectl(&[
        "create",
        "--raw",
        &format!("/api/v1/namespaces/{NAMESPACE}/pods/{pod}/eviction"),
        "-f",
        &file.path().to_string_lossy(),
    ])
}

/// Waits until a command prints this text.
async fn prints(cluster: Quickstart<'_>, arguments: &str, expected: &str) -> Result<()> {
    until(&format!("kubectl {arguments} prints {expected:?}"), LONG, async || {
        let output = kubectl(cluster, arguments)?;
        ensure!(output.trim() == expected, "it prints {output:?}");
        Ok(Some(()))
    })
    .await
}

async fn assign_user_ids(cluster: Quickstart<'_>, value: &str) -> Result<()> {
    cluster.helm("upgrade", OLD, &["--set", &format!("assignedUserIds={value}")])?;
    let expected = if value == "true" { ASSIGNED_ID } else { "1000" };
    let ids = "get pods -n siltstone-system -o jsonpath={.items[*].spec.securityContext.runAsUser}";
    prints(cluster, ids, &format!("{expected} {expected}")).await?;
    kubectl(cluster, &format!("rollout status deployment/{OPERATOR} -n siltstone-system --timeout=180s"))
        .map(drop)
}

impl Soak<'_> {
    pub(super) async fn settings(&mut self) -> Result<()> {
        self.quickstart.nodes.apply(&id_assignment())?;
        let outcome = self.autoscaling().await;
        self.note(outcome);
        let outcome = self.eviction().await;
        self.note(outcome);
        let outcome = self.networking().await;
        self.note(outcome);
        assign_user_ids(self.quickstart, "true").await?;
        let outcome = self.pause_and_overrides().await;
        self.note(outcome);
        let outcome = self.hibernation().await;
        self.note(outcome);
        assign_user_ids(self.quickstart, "auto").await?;
        self.event("the overrides are removed", ROLL, async |cluster| {
            cluster.patch(&json!({"indexers": {"podTemplate": null}}))
        })
        .await
    }

    async fn autoscaling(&mut self) -> Result<()> {
        let cluster = self.quickstart;
        for (node, zone) in [("node1", "a"), ("node2", "a"), ("node3", "b")] {
            kubectl(cluster, &format!("label node {node} topology.kubernetes.io/zone={zone} --overwrite"))?;
        }
        // An autoscaler needs the field to be set.
        kubectl(cluster, "scale searchcluster logs --replicas=1")?;
        self.event("an autoscaler adds an indexer", (0.0, 0.0), async |cluster| {
            // There are no pod metrics here, but the minimum applies without them.
            kubectl(cluster, "autoscale searchcluster logs --min=2 --max=3")?;
            prints(cluster, "get searchcluster logs --subresource=scale -o jsonpath={.status.replicas}", "2")
                .await
        })
        .await?;
        let selector =
            kubectl(cluster, "get searchcluster logs --subresource=scale -o jsonpath={.status.selector}")?;
        let nodes =
            kubectl(cluster, &format!("get pods -l {selector} -o jsonpath={{.items[*].spec.nodeName}}"))?;
        ensure!(
            nodes.split(' ').count() == 2 && nodes.matches("node3").count() == 1,
            "the indexers are not in two zones, but on {nodes}"
        );
        kubectl(cluster, "delete horizontalpodautoscaler logs")?;
        kubectl(cluster, "label nodes --all topology.kubernetes.io/zone-")?;
        self.event("kubectl scale removes it", ROLL, async |cluster| {
            kubectl(cluster, "scale searchcluster logs --replicas=1").map(drop)
        })
        .await
    }

    async fn eviction(&mut self) -> Result<()> {
        self.event(
            "a second member cannot be evicted while the first has no pod",
            (1.1, 0.0),
            async |cluster| {
                let members = cluster.pods_of("metadata")?;
                let budget = |field: &str| {
                    format!("get poddisruptionbudget logs-metadata -o jsonpath={{.status.{field}}}")
                };
                prints(cluster, &budget("disruptionsAllowed"), "1").await?;
                kubectl(cluster, "create quota no-pods --hard=pods=0")?;
                prints(cluster, "get quota no-pods -o jsonpath={.status.hard.pods}", "0").await?;
                evict(cluster, &members[0].name)?;
                prints(cluster, &budget("expectedPods"), "2").await?;
                let second = evict(cluster, &members[1].name).map_err(|error| error.to_string());
                kubectl(cluster, "delete quota no-pods")?;
                let is_prevented = second.as_ref().is_err_and(|error| error.contains("disruption budget"));
                ensure!(is_prevented, "the budget did not prevent the second eviction: {second:?}");
                Ok(())
            },
        )
        .await
    }

    async fn networking(&mut self) -> Result<()> {
        self.event("a NodePort, an Ingress and a NetworkPolicy are added and removed", (0.0, 0.0),
            async |cluster| {
            kubectl(cluster, "create ingress logs --rule=mine.example/*=logs:7071")?;
            cluster.patch(&json!({
                "service": {"type": "NodePort", "ipFamilyPolicy": "PreferDualStack",
                    "annotations": {"team": "logs"}},
                "ingress": {"host": HOST, "className": "public"},
                "networkPolicy": {"clients": [{"namespaceSelector": {}}], "monitoring": []},
            }))?;
            until("the status names the user's Ingress", LONG, async || {
                Ok(cluster.status("message")?.contains("Ingress logs was not").then_some(()))
            })
            .await?;
            prints(cluster, "get ingress logs -o jsonpath={.spec.rules[*].host}", "mine.example").await?;
            kubectl(cluster, "delete ingress logs")?;
            let objects = "get ingresses,networkpolicies -l app.kubernetes.io/instance=logs -o jsonpath={.items[*].kind}";
            let service = "get service logs -o jsonpath={.spec.type}/{.metadata.annotations.team}";
            prints(cluster, objects, "Ingress NetworkPolicy").await?;
            prints(cluster, service, "NodePort/logs").await?;
            let secret = Api::<Secret>::namespaced(cluster.nodes.client().await?,
                NAMESPACE).get("logs-tls").await?;
            let has_host = secret.data.iter().flatten().any(|(_,
                value)| String::from_utf8_lossy(&value.0).contains(HOST));
            ensure!(has_host, "the certificate was not issued for {HOST}");
            cluster.patch(&json!({"service": null, "ingress": null, "networkPolicy": null}))?;
            prints(cluster, objects, "").await?;
            prints(cluster, service, "ClusterIP/").await
        })
        .await
    }

    async fn pause_and_overrides(&mut self) -> Result<()> {
        let cluster = self.quickstart;
        let template = json!({
            "labels": {"team": "logs"},
            "env": [{"name": "RUST_LOG", "value": "info"}],
            "args": ["--logql-lines=6000"],
            "volumes": [{"name": "shared", "emptyDir": {}}],
            "volumeMounts": [{"name": "shared", "mountPath": "/shared"}],
            "sidecars": [{"name": "shell", "image": SHELL,
                "command": ["sh", "-c", "trap exit TERM; while :; do sleep 1; done"]}],
        });
        for forbidden in [
            json!({"securityContext": {"runAsUser": 0}}),
            json!({"volumes": [{"name": "node", "hostPath": {"path": "/tmp"}}]}),
        ] {
            let object = json!({"apiVersion": "siltstone.dev/v1alpha1", "kind": "SearchCluster",
                "metadata": {"name": "new", "namespace": NAMESPACE},
                "spec": {"store": {"bucket": "logs", "endpoint": "http://s3.obs:8333", "secretName": "s3"},
                    "podTemplate": forbidden}});
            let error = cluster
                .nodes
                .would_take(&object.to_string())
                .err()
                .context(format!("the API server accepts {forbidden}"))?;
            ensure!(
                error.to_string().contains("podTemplate"),
                "{forbidden} is rejected for another reason: {error}"
            );
        }

        let generation = "get deployment logs-indexer -o jsonpath={.metadata.generation}";
        let before = kubectl(cluster, generation)?;
        cluster.patch(&json!({"paused": true, "indexers": {"podTemplate": template}}))?;
        prints(cluster, "get searchcluster logs -o jsonpath={.status.conditions[*].reason}", "Ready Paused")
            .await?;
        self.oracle.works().await?;
        ensure!(kubectl(cluster, generation)? == before, "the Deployment of a paused cluster was changed");
        self.event("a paused cluster resumes and applies overrides", ROLL, async |cluster| {
            cluster.patch(&json!({"paused": null}))
        })
        .await?;

        let pod = kubectl(cluster, "get pods -l team=logs -o jsonpath={.items[0].metadata.name}")?;
        prints(cluster, &format!("exec {pod} -c shell -- id -u"), ASSIGNED_ID).await?;
        for port in [7070, 7071, 7072, 7073] {
            kubectl(cluster, &format!("exec {pod} -c shell -- nc -w 5 ::1 {port} -e true"))?;
        }
        kubectl(cluster, &format!("exec {pod} -c shell -- wget -q -O - http://[::1]:7072/readyz"))?;
        self.reporter
            .report("the indexer runs with an assigned user ID and a sidecar, and accepts IPv6 on all ports");
        Ok(())
    }

    /// Uses a second cluster, because the oracle needs the first, and because the volumes here cannot change
    /// their owner.
    async fn hibernation(&mut self) -> Result<()> {
        let cluster = Quickstart { name: "assigned", ..self.quickstart };
        let store = json!({"bucket": "logs", "prefix": cluster.name, "endpoint": "http://s3.obs:8333",
            "secretName": "s3"});
        // The request is above the default limit.
        let metadata = json!({"replicas": 1, "resources": {"requests": {"memory": "1100Mi"}}});
        cluster.nodes.apply(&json!([{"apiVersion": "siltstone.dev/v1alpha1", "kind": "SearchCluster",
            "metadata": {"name": cluster.name, "namespace": NAMESPACE},
            "spec": {"store": store, "metadata": metadata, "deletionPolicy": "Delete"}}]))?;
        cluster.settled(1, OLD).await?;
        let ids = "get pods -l app.kubernetes.io/instance=assigned -o \
                   jsonpath={.items[*].spec.securityContext.runAsUser}";
        prints(cluster, ids, &format!("{ASSIGNED_ID} {ASSIGNED_ID}")).await?;
        let pruning = r"get pvc data-assigned-metadata-1-0 -o jsonpath={.metadata.annotations.argocd\.argoproj\.io/sync-options}";
        prints(cluster, pruning, "Prune=false,Delete=false").await?;

        let incarnation = cluster.status("metadata.incarnation")?;
        cluster.patch(&json!({"hibernated": true}))?;
        prints(cluster, ids, "").await?;
        prints(
            cluster,
            "get searchcluster assigned -o jsonpath={.status.conditions[*].reason}",
            "Hibernated Hibernated",
        )
        .await?;
        let fields = json!({"fields": [{"name": "body", "type": "Text"}]});
        cluster.nodes.apply(&json!([resource("LogIndex", "awake", NAMESPACE, &fields)]))?;
        prints(cluster, "get logindex awake -o jsonpath={.status.phase}", "Ready").await?;
        kubectl(cluster, "delete logindex awake --wait=false")?;
        cluster.patch(&json!({"hibernated": null}))?;
        cluster.settled(1, OLD).await?;
        ensure!(cluster.status("metadata.incarnation")? == incarnation, "a new group was bootstrapped");
        self.reporter.report("a cluster with assigned user IDs starts, hibernates and resumes");
        kubectl(cluster, "delete searchcluster assigned").map(drop)
    }
}
