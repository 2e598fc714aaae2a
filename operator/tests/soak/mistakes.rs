//! Common mistakes: the status must name each cause, and correcting the spec must be enough to recover.

use super::Soak;
use crate::failure::{Context, Result, ensure};
use crate::images::OLD;
use crate::nodes::stdout_of;
use crate::quickstart::{NAMESPACE, Quickstart};
use crate::users::{READ, WRITE, somebody};
use crate::wait::{LONG, until};
use serde_json::{Value, json};

const ENDPOINT: &str = "http://s3.obs:8333";
/// The name of a PriorityClass, and of the quota that applies only to its pods.
const LIMITED: &str = "limited";
/// The namespace of the imported entries.
const LOGS: &str = "mistakes";

impl Soak<'_> {
    /// Mostly uses clusters of its own, because the oracle needs the first.
    pub(super) async fn mistakes(&mut self) -> Result<()> {
        let [trial, rival, rescued] =
            ["trial", "rival", "rescued"].map(|name| Quickstart { name, ..self.quickstart });
        let outcome = async {
            self.wrong_spec(trial).await?;
            self.lost_data(trial, rival, rescued).await
        }
        .await;
        self.note(outcome);
        for cluster in [trial, rival, rescued] {
            delete(cluster)?;
        }
        self.misplaced_members().await
    }

    async fn wrong_spec(&mut self, trial: Quickstart<'_>) -> Result<()> {
        let scope = json!({"matchExpressions": [{"scopeName": "PriorityClass", "operator": "In",
            "values": [LIMITED]}]});
        trial.nodes.apply(&json!([
            {"apiVersion": "scheduling.k8s.io/v1", "kind": "PriorityClass", "metadata": {"name": LIMITED},
                "value": 0},
            {"apiVersion": "v1", "kind": "ResourceQuota",
                "metadata": {"name": LIMITED, "namespace": NAMESPACE},
                "spec": {"hard": {"limits.cpu": "20"}, "scopeSelector": scope}},
        ]))?;
        let used = ["get", "resourcequota", LIMITED, "-n", NAMESPACE, "-o", "jsonpath={.status.used}"];
        until("the quota is enforced", LONG, async || {
            Ok(trial.nodes.kubectl(&used)?.contains("cpu").then_some(()))
        })
        .await?;
        let mut spec = json!({"store": store("trial"), "pods": {"priorityClassName": LIMITED},
            "metadata": {"replicas": 1, "storageClassName": "typo"}});
        spec["store"]["endpoint"] = json!("http://127.0.0.1:1");
        create(trial, &spec)?;
        let limits = json!({"resources": {"limits": {"cpu": "2"}}});
        self.reports(trial, "message", &["member 1", "limits.cpu"]).await?;
        trial.patch(&json!({"metadata": limits}))?;
        self.reports(trial, "message", &["storageClassName", "\"typo\" not found"]).await?;
        trial.patch(&json!({"metadata": {"storageClassName": null}}))?;
        self.reports(trial, "message", &["127.0.0.1:1"]).await?;
        let events =
            ["get", "events", "-n", NAMESPACE, "--field-selector=type=Warning,involvedObject.name=trial"];
        until("a warning names the store", LONG, async || {
            Ok(trial.nodes.kubectl(&events)?.contains("127.0.0.1:1").then_some(()))
        })
        .await?;
        trial.patch(&json!({"store": {"endpoint": ENDPOINT}}))?;
        self.reports(trial, "message", &["an indexer", "limits.cpu"]).await?;
        // An idle indexer of a release build fits in 12 MiB.
        trial.patch(&json!({"indexers": {"resources": {"limits": {"cpu": "2", "memory": "6Mi"}}}}))?;
        self.reports(trial, "warnings", &["at least 384Mi"]).await?;
        self.reports(trial, "message", &["OOMKilled", "6Mi"]).await?;
        trial.patch(&json!({"indexers": {"resources": {"limits": {"memory": null}}}}))?;
        trial.settled(1, OLD).await?;
        ensure!(trial.status("backups.schedule")? == "0 2 * * *", "a new cluster has no default backups");
        Ok(())
    }

    async fn lost_data(
        &mut self,
        trial: Quickstart<'_>,
        rival: Quickstart<'_>,
        rescued: Quickstart<'_>,
    ) -> Result<()> {
        let nodes = trial.nodes;
        let token = somebody(nodes, &nodes.client().await?, "writer", LOGS, &[READ, WRITE]).await?;
        // Any file in the pod will do.
        until("entries are imported", LONG, async || {
            run(trial, &token, &["import", "/tls/ca.crt"]).map(Some)
        })
        .await?;
        let entries = count(trial, &token).await?;
        ensure!(entries > 0, "nothing was imported");

        let authority =
            || nodes.kubectl(&["get", "configmap", "trial-ca", "-n", NAMESPACE, "-o", "jsonpath={.data}"]);
        let before = authority()?;
        delete(trial)?;
        let backups = json!({"schedule": "* * * * *", "keep": 1, "copyTo": store("trial-copy")});
        create(trial, &json!({"store": store("trial"), "metadata": {"replicas": 1}, "backups": backups}))?;
        trial.settled(1, OLD).await?;
        ensure!(authority()? == before, "the cluster has a new CA");
        self.reporter.report("a cluster that is deleted and applied again keeps its CA");

        let first = self.reports(trial, "backups.copied", &["Auto-"]).await?;
        create(
            rival,
            &json!({"store": store("trial"), "metadata": {"replicas": 1}, "deletionPolicy": "Delete"}),
        )?;
        self.reports(rival, "message", &["SearchCluster obs/trial", "backups in the store: Auto-"]).await?;
        rival.patch(&json!({"restoreFrom": {"newest": true}}))?;
        self.reports(
            rival,
            "message",
            &["SearchCluster obs/trial", "spec.restoreFrom.owner", "latest published change"],
        )
        .await?;
        delete(rival)?;
        until("the first backup expires in both stores", LONG, async || {
            let url = format!("s3://logs/trial-copy?endpoint={ENDPOINT}");
            let copied = exec(trial, &["metadata", "backups", "--store", &url])?;
            Ok((copied.contains("Auto-")
                && !copied.contains(&first)
                && !trial.status("backups.names")?.contains(&first))
            .then_some(()))
        })
        .await?;
        trial.patch(&json!({"backups": {"enabled": false, "copyTo": null}}))?;
        self.reports(trial, "warnings", &["scheduled backups are disabled"]).await?;
        ensure!(exec(trial, &["metadata", "backups"])?.contains("Auto-"), "the backups were removed");
        self.reporter.report("scheduled backups are copied and expire, and stay when they are disabled");

        let (owner, member) = (trial.status("metadata.incarnation")?, "trial-metadata-1-0");
        nodes.kubectl(&["delete", "pvc", &format!("data-{member}"), "-n", NAMESPACE, "--wait=false"])?;
        nodes.kubectl(&["delete", "pod", member, "-n", NAMESPACE])?;
        self.reports(trial, "message", &["newest: true"]).await?;
        trial.patch(&json!({"restoreFrom": {"newest": true}}))?;
        self.reports(trial, "restoredFrom", &["(newest)"]).await?;
        ensure!(count(trial, &token).await? == entries, "the newest state lost entries");
        delete(trial)?;

        let mut spec = json!({"store": store("trial-copy"),
            "metadata": {"replicas": 1, "storageClassName": "typo"}, "deletionPolicy": "Delete"});
        spec["restoreFrom"] = json!({"backup": "misspelled", "owner": owner});
        spec["store"]["endpoint"] = json!("http://127.0.0.1:1");
        create(rescued, &spec)?;
        self.reports(rescued, "message", &["restore", "\"typo\" not found"]).await?;
        rescued.patch(&json!({"metadata": {"storageClassName": null}}))?;
        self.reports(rescued, "message", &["127.0.0.1:1"]).await?;
        rescued.patch(&json!({"store": {"endpoint": ENDPOINT}}))?;
        self.reports(rescued, "message", &["misspelled", "newest backups: Auto-"]).await?;
        rescued.patch(&json!({"restoreFrom": {"backup": null, "newest": true}}))?;
        rescued.settled(1, OLD).await?;
        ensure!(count(rescued, &token).await? == entries, "the copy lost entries");
        self.reporter
            .report(&format!("all {entries} entries are restored from the newest state, and from the copy"));
        Ok(())
    }

    async fn misplaced_members(&mut self) -> Result<()> {
        let (quickstart, nodes) = (self.quickstart, self.quickstart.nodes);
        quickstart.spread(self.version).await?;
        let store = quickstart.store_node()?;
        let member = quickstart
            .pods_of("metadata")?
            .into_iter()
            .find(|pod| pod.node != store)
            .context("no member is on another node")?;
        nodes.lose(&member.node)?;
        let reported =
            self.reports(quickstart, "warnings", &[&format!("kubectl taint node {}", member.node)]).await;
        let plugin = stdout_of(
            &mut nodes.command(&crate::images::program()?.to_string_lossy(), &["kubectl", "status"]),
        );
        nodes.bring_back()?;
        reported?;
        ensure!(
            plugin?.contains(&format!("! node {}", member.node)),
            "the plugin does not name the lost node"
        );
        quickstart.settled(self.members, self.version).await?;

        nodes.kubectl(&["cordon", &member.node])?;
        nodes.kubectl(&["delete", "pod", &member.name, "-n", NAMESPACE])?;
        let reported = self.reports(quickstart, "warnings", &["runs 2 of 3 metadata members"]).await;
        nodes.kubectl(&["uncordon", &member.node])?;
        reported?;
        quickstart.spread(self.version).await
    }

    /// Waits until a field of the status contains all `parts`, and returns it.
    async fn reports(&mut self, cluster: Quickstart<'_>, field: &str, parts: &[&str]) -> Result<String> {
        let text =
            until(&format!("status.{field} of {} contains {parts:?}", cluster.name), LONG, async || {
                let text = cluster.status(field)?;
                ensure!(
                    parts.iter().all(|part| text.contains(part)),
                    "the status is {}",
                    cluster.status("*")?
                );
                Ok(Some(text))
            })
            .await?;
        self.reporter.report(&format!("{} reports: {text}", cluster.name));
        Ok(text)
    }
}

fn store(prefix: &str) -> Value {
    json!({"bucket": "logs", "prefix": prefix, "endpoint": ENDPOINT, "secretName": "s3"})
}

fn create(cluster: Quickstart<'_>, spec: &Value) -> Result<()> {
    let metadata = json!({"name": cluster.name, "namespace": NAMESPACE});
    cluster.nodes.apply(&json!([{"apiVersion": "siltstone.dev/v1alpha1", "kind": "SearchCluster",
        "metadata": metadata, "spec": spec}]))
}

fn delete(cluster: Quickstart<'_>) -> Result<()> {
    let arguments = [
        "delete",
        "searchcluster",
        cluster.name,
        "-n",
        NAMESPACE,
        "--ignore-not-found",
        "--cascade=foreground",
        "--timeout=600s",
    ];
    cluster.nodes.kubectl(&arguments).map(drop)
}

/// Runs the binary in a member's pod.
fn exec(cluster: Quickstart<'_>, arguments: &[&str]) -> Result<String> {
    let pod = cluster.pods_of("metadata")?.pop().context("the cluster has no member")?;
    cluster.nodes.kubectl(&[&["exec", "-n", NAMESPACE, &pod.name, "--", "siltstone"], arguments].concat())
}

fn run(cluster: Quickstart<'_>, token: &str, arguments: &[&str]) -> Result<String> {
    let server = format!("{}.{NAMESPACE}.svc:7070", cluster.name);
    exec(
        cluster,
        &[arguments, &["--server", &server, "--ca", "/tls/ca.crt", "--token", token, "-n", LOGS]].concat(),
    )
}

async fn count(cluster: Quickstart<'_>, token: &str) -> Result<u64> {
    until("the entries are counted", LONG, async || {
        let output: Value = serde_json::from_str(&run(cluster, token, &["count", "-o", "json"])?)?;
        output["count"].as_u64().context(format!("unexpected output: {output}")).map(Some)
    })
    .await
}
