//! Deleted and recreated namespaces, bounds on retention, a team's own cluster, and a collector that loses
//! its permission or an indexer.

use super::Soak;
use crate::connection::Server;
use crate::failure::{Context, Result, ensure, fail};
use crate::images::{SHELL, program};
use crate::nodes::{Nodes, stdout_of};
use crate::quickstart::{CLUSTER, NAMESPACE, OPERATOR, Quickstart};
use crate::users::{ADMINISTER, READ, WRITE, somebody};
use crate::wait::{LONG, until};
use serde_json::{Value, json};
use siltstone_client::Client;
use siltstone_core::{Clock, SystemClock};
use siltstone_operator::names::COLLECTOR_NAMESPACE;
use siltstone_proto::v1::{
    CountRequest, GetRetentionRequest, LogEntry, QuerySpec, SetRetentionRequest, WriteRequest,
};
use std::collections::BTreeMap;
use tonic::Code;

const COLLECTOR_ROLE: &str = "siltstone-managed-collector";
const FORBIDDEN: &str = "lacks permission to create lognamespaces/entries";
const OLD_ENTRIES: u64 = 3_000;

pub(super) fn resource(kind: &str, name: &str, namespace: &str, spec: &Value) -> Value {
    json!({"apiVersion": "siltstone.dev/v1alpha1", "kind": kind,
        "metadata": {"name": name, "namespace": namespace}, "spec": spec})
}

fn set_retention(nodes: &Nodes, namespace: &str, retention: &str) -> Result<()> {
    nodes.apply(&json!([resource("LogNamespace", "default", namespace, &json!({"retention": retention}))]))
}

pub(super) async fn applied_message(nodes: &Nodes, namespace: &str, expected: &str) -> Result<()> {
    until(&format!("the LogNamespace of {namespace} reports {expected:?}"), LONG, async || {
        let found = nodes.kubectl(&[
            "get",
            "lognamespace",
            "default",
            "-n",
            namespace,
            "-o",
            "jsonpath={..conditions[0]['status','message']}",
        ])?;
        ensure!(found.starts_with(expected), "it reports {found:?}");
        Ok(Some(()))
    })
    .await
}

pub(crate) async fn count(client: &Client, namespace: &str, query: &str) -> std::result::Result<u64, Code> {
    let spec =
        QuerySpec { namespaces: vec![namespace.to_owned()], query: query.to_owned(), ..QuerySpec::default() };
    client
        .search()
        .count(CountRequest { spec: Some(spec) })
        .await
        .map(|response| response.get_ref().count)
        .map_err(|status| status.code())
}

pub(super) async fn counts(
    client: &Client,
    namespace: &str,
    query: &str,
    expected: std::result::Result<u64, Code>,
) -> Result<()> {
    until(&format!("{query:?} in {namespace} yields {expected:?}"), LONG, async || {
        let found = count(client, namespace, query).await;
        ensure!(found == expected, "it yields {found:?}");
        Ok(Some(()))
    })
    .await
}

/// Connects as a user with all permissions in one namespace, which is created if it is missing.
pub(super) async fn team(nodes: &Nodes, server: &Server, namespace: &str) -> Result<Client> {
    let token =
        somebody(nodes, &nodes.client().await?, "team", namespace, &[READ, WRITE, ADMINISTER]).await?;
    until("the team connects", LONG, async || server.connect(&token).await.map(Some)).await
}

/// Replaces the verb that lets the collector write.
fn set_collector_verb(nodes: &Nodes, verb: &str) -> Result<()> {
    let patch = json!([{"op": "replace", "path": "/rules/0/verbs", "value": [verb]}]).to_string();
    nodes
        .kubectl(&[
            "patch",
            "clusterrole",
            COLLECTOR_ROLE,
            "--type=json",
            "--field-manager=helm",
            "-p",
            &patch,
        ])
        .map(drop)
}

async fn roll_collectors(quickstart: Quickstart<'_>) -> Result<()> {
    let set = format!("daemonset/{NAMESPACE}.{CLUSTER}");
    quickstart.patch(&json!({"collector": {"excludeNamespaces": ["unused"]}}))?;
    until("the operator updates the collector", LONG, async || {
        let found = quickstart.nodes.kubectl(&["get", &set, "-n", COLLECTOR_NAMESPACE, "-o", "json"])?;
        Ok(found.contains("/unused_").then_some(()))
    })
    .await?;
    quickstart
        .nodes
        .kubectl(&["rollout", "status", &set, "-n", COLLECTOR_NAMESPACE, "--timeout=240s"])
        .map(drop)
}

/// Waits for a line that the sample pod logs after this call, and checks that no earlier one is missing.
async fn collector_catches_up(nodes: &Nodes, admin: &Client) -> Result<()> {
    let newest = nodes.kubectl(&["logs", "deployment/checkout", "-n", "shop", "--tail=1"])?;
    let last = newest.split(' ').nth(1).context("the sample pod has no line")?.parse::<u64>()? + 3;
    until(&format!("the orders 1 to {last} are stored"), LONG, async || {
        let spec = QuerySpec {
            namespaces: vec!["shop".to_owned()],
            query: "paid".to_owned(),
            ..QuerySpec::default()
        };
        let request =
            siltstone_proto::v1::SearchRequest { spec: Some(spec), limit: 10_000, ..Default::default() };
        let rows = admin.search().search(request).await?.into_inner().rows;
        let missing = (1..=last)
            .find(|number| !rows.iter().any(|row| row.body == format!("order {number} was paid").as_bytes()));
        ensure!(missing.is_none(), "order {missing:?} is missing");
        ensure!(rows.iter().all(|row| row.deployment == "checkout"), "an order lacks its deployment");
        Ok(Some(()))
    })
    .await
}

impl Soak<'_> {
    pub(super) async fn namespaces(&mut self) -> Result<()> {
        let (quickstart, nodes) = (self.quickstart, self.quickstart.nodes);
        let token = somebody(nodes, &nodes.client().await?, "root", "platform", &[READ]).await?;
        nodes.kubectl(&[
            "create",
            "clusterrolebinding",
            "root",
            "--clusterrole=cluster-admin",
            "--serviceaccount=platform:root",
        ])?;
        ensure!(self.metrics()?.contains("\"shop\""), "by default, metrics have the names of namespaces");
        // The oracle's entries are older than the default retention below.
        for namespace in ["oracle-1", "oracle-2"] {
            let request = SetRetentionRequest {
                namespace: namespace.to_owned(),
                retention: "forever".to_owned(),
                confirm: false,
            };
            let set = async || {
                Ok(Some(self.server.connect(&token).await?.admin().set_retention(request.clone()).await?))
            };
            until("the oracle's entries are exempt from retention", LONG, set).await?;
        }
        let namespaces = json!({"minRetention": "2d", "maxRetention": "1y", "inMetrics": false});
        quickstart
            .patch(&json!({"retention": "30d", "indexers": {"replicas": 3}, "namespaces": namespaces}))?;
        quickstart.settled(self.members, self.version).await?;
        let server = quickstart.every_pod(&self.server).await?;
        let admin =
            until("the administrator connects", LONG, async || server.connect(&token).await.map(Some))
                .await?;

        // The collector is forbidden during the next steps, because a change of permissions takes a minute.
        set_collector_verb(nodes, "get")?;
        let outcome = self.deleted_namespaces(&server, &admin).await.context("deleted namespaces");
        self.note(outcome);
        let outcome = self.forbidden_collector().await.context("a forbidden collector");
        self.note(outcome);
        let outcome = self.own_cluster().await.context("a team's own cluster");
        self.note(outcome);
        let outcome = self.collected_lines(&admin).await.context("collected lines");
        self.note(outcome);
        let metrics = self.metrics()?;
        ensure!(
            metrics.contains("siltstone_indexer_is_ready") && !metrics.contains("\"shop\""),
            "inMetrics: false hides no names"
        );
        self.lost_indexer(&admin).await?;

        quickstart.patch(&json!({"retention": null, "indexers": {"replicas": 1}, "namespaces": null}))?;
        quickstart.settled(self.members, self.version).await
    }

    fn metrics(&self) -> Result<String> {
        let path = |pod: &str| format!("/api/v1/namespaces/{NAMESPACE}/pods/{pod}:7072/proxy/metrics");
        self.quickstart
            .pods_of("indexer")?
            .iter()
            .map(|pod| self.quickstart.nodes.kubectl(&["get", "--raw", &path(&pod.name)]))
            .collect()
    }

    /// NS-3. Both namespaces are deleted while no operator runs, and one is recreated with a short retention.
    async fn deleted_namespaces(&mut self, server: &Server, admin: &Client) -> Result<()> {
        let nodes = self.quickstart.nodes;
        let timestamp_ns = Some(SystemClock.now_ns() - 60 * 86_400 * 1_000_000_000);
        for (namespace, retention, message) in [
            ("retired", "90d", "True"),
            ("reused", "forever", "True SearchCluster obs/logs applies its maximum"),
        ] {
            let owner = team(nodes, server, namespace).await?;
            set_retention(nodes, namespace, retention)?;
            applied_message(nodes, namespace, message).await?;
            let entry = LogEntry {
                namespace: namespace.to_owned(),
                body: "invoice sent".into(),
                timestamp_ns,
                ..LogEntry::default()
            };
            let entries = vec![entry; OLD_ENTRIES as usize];
            let request = WriteRequest {
                producer: "history".to_owned(),
                sequence: 1,
                entries,
                flush: true,
                ..WriteRequest::default()
            };
            until("old entries are stored", LONG, async || {
                Ok((owner.ingest().write(request.clone()).await?.get_ref().refused == 0).then_some(()))
            })
            .await?;
            let shorter = owner
                .admin()
                .set_retention(SetRetentionRequest {
                    namespace: namespace.to_owned(),
                    retention: "1h".to_owned(),
                    confirm: false,
                })
                .await;
            ensure!(
                shorter.is_err_and(|status| status.message().contains("the minimum is 2d")),
                "a team set a retention below the minimum"
            );
        }
        let scale = |replicas: &str| {
            nodes.kubectl(&[
                "scale",
                "deployment",
                OPERATOR,
                "-n",
                "siltstone-system",
                "--replicas",
                replicas,
            ])
        };
        scale("0")?;
        until("no operator runs", LONG, async || {
            Ok(nodes
                .kubectl(&["get", "pods", "-n", "siltstone-system", "-o", "name"])?
                .is_empty()
                .then_some(()))
        })
        .await?;
        let while_down = async {
            nodes.kubectl(&["delete", "namespace", "retired", "reused", "--timeout=180s"])?;
            let successor = team(nodes, server, "reused").await?;
            set_retention(nodes, "reused", "2d")?;
            counts(&successor, "reused", "", Err(Code::PermissionDenied)).await.map(|()| successor)
        };
        let successor = while_down.await;
        scale("2")?;
        let successor = successor?;
        applied_message(nodes, "reused", "True").await?;
        counts(&successor, "reused", "", Ok(0)).await?;

        let listed = admin.admin().get_retention(GetRetentionRequest {}).await?.into_inner().namespaces;
        let retentions: BTreeMap<_, _> =
            listed.iter().map(|listed| (listed.namespace.as_str(), listed.retention.as_str())).collect();
        let previous = *retentions
            .keys()
            .find(|name| name.starts_with("reused.before-"))
            .context(format!("no previous logs in {retentions:?}"))?;
        ensure!(
            ["retired", previous].map(|name| retentions.get(name)) == [Some(&"90d"), Some(&"365d")],
            "the retentions are {retentions:?}"
        );
        counts(admin, "retired", "invoice", Ok(OLD_ENTRIES)).await?;
        counts(admin, previous, "invoice", Ok(OLD_ENTRIES)).await?;
        counts(&successor, previous, "", Err(Code::PermissionDenied)).await?;
        self.quickstart.patch(&json!({"namespaces": {"inherit": ["reused"]}}))?;
        counts(&successor, previous, "invoice", Ok(OLD_ENTRIES)).await?;
        self.reporter.report(&format!(
            "deleted namespaces keep their retention, and a successor reads {previous} only once it may \
             inherit"
        ));
        Ok(())
    }

    /// Checks the status and the plugin, and then restores the permission.
    async fn forbidden_collector(&mut self) -> Result<()> {
        let (quickstart, nodes) = (self.quickstart, self.quickstart.nodes);
        let reported = until("the status and the plugin report forbidden writes", LONG, async || {
            let message = quickstart.status("message")?;
            ensure!(message.contains(FORBIDDEN), "the status is {message:?}");
            let plugin = stdout_of(&mut nodes.command(&program()?.to_string_lossy(), &["kubectl", "status"]))
                .unwrap_or_else(|error| error.to_string());
            ensure!(
                plugin.lines().any(|line| line.contains("! ") && line.contains(FORBIDDEN)),
                "the plugin reports:\n{plugin}"
            );
            Ok(Some(()))
        })
        .await;
        // The rejected lines are now only in the queues, and the new pods start with a backlog.
        let rolled = roll_collectors(quickstart).await;
        set_collector_verb(nodes, "create")?;
        reported.and(rolled)?;
        self.reporter.report("the status and the plugin report a collector without permission");
        Ok(())
    }

    async fn own_cluster(&mut self) -> Result<()> {
        let nodes = self.quickstart.nodes;
        let token = somebody(nodes, &nodes.client().await?, "reader", "tenant", &[READ]).await?;
        nodes.kubectl(&[
            "create",
            "rolebinding",
            "edit",
            "-n",
            "tenant",
            "--clusterrole=edit",
            "--user=developer",
        ])?;
        let keys = [
            "--from-literal=AWS_ACCESS_KEY_ID=quickstart",
            "--from-literal=AWS_SECRET_ACCESS_KEY=only-inside-this-cluster",
        ];
        nodes.kubectl(&[&["create", "secret", "generic", "s3", "-n", "tenant"], &keys[..]].concat())?;
        let store = json!({"bucket": "logs", "prefix": "tenant", "endpoint": "http://s3.obs:8333",
            "secretName": "s3"});
        let file = tempfile::NamedTempFile::new()?;
        let apply_as_developer = |scope: Option<&str>| {
            let spec = json!({"store": store, "metadata": {"replicas": 1}, "namespaces": {"scope": scope}});
            std::fs::write(&file, resource("SearchCluster", "mine", "tenant", &spec).to_string())?;
            nodes.kubectl(&["apply", "--as=developer", "-f", &file.path().to_string_lossy()])
        };
        let is_denied = |scope| {
            apply_as_developer(scope)
                .is_err_and(|error| error.to_string().contains("set spec.namespaces.scope to Own"))
        };
        until("the developer may create a cluster", LONG, async || {
            nodes
                .kubectl(&["auth", "can-i", "create", "searchclusters", "-n", "tenant", "--as=developer"])
                .map(Some)
        })
        .await?;
        ensure!(is_denied(None), "a developer created a cluster for all namespaces");
        apply_as_developer(Some("Own"))?;
        ensure!(is_denied(Some("All")), "a developer extended a cluster to all namespaces");

        let stuck = json!({"store": {"bucket": "stuck", "secretName": "s3"},
            "pods": {"nodeSelector": {"there-is": "none"}}});
        nodes.apply(&json!([resource("SearchCluster", "stuck", "platform", &stuck)]))?;
        until("the operator has seen it", LONG, async || {
            nodes.kubectl(&["get", "serviceaccount", "stuck-indexer", "-n", "platform"]).map(Some)
        })
        .await?;
        set_retention(nodes, "tenant", "9d")?;
        let waiting =
            applied_message(nodes, "tenant", "False waiting for SearchCluster platform/stuck").await;
        nodes.kubectl(&["delete", "searchcluster", "stuck", "-n", "platform"])?;
        waiting?;
        applied_message(nodes, "tenant", "True").await?;

        let exec = |words: &[&str]| {
            nodes
                .kubectl(&[&["exec", "-n", "tenant", "mine-metadata-1-0", "--", "siltstone"], words].concat())
        };
        let list =
            ["retention", "--server", "mine.tenant.svc:7070", "--ca", "/tls/ca.crt", "--token", &token];
        let listed = until("the team lists its retention", LONG, async || {
            Ok(Some(exec(&list)?).filter(|listed| listed.contains("tenant")))
        })
        .await?;
        ensure!(!listed.contains("reused"), "the team sees another namespace:\n{listed}");
        for [verb, what] in [
            ["create", "subjectaccessreviews"],
            ["create", "localsubjectaccessreviews"],
            ["get", "namespaces/shop"],
        ] {
            let allowed = nodes.kubectl(&[
                "auth",
                "can-i",
                verb,
                what,
                "-n",
                "shop",
                "--as=system:serviceaccount:tenant:mine-indexer",
            ]);
            ensure!(allowed.is_err(), "the team's indexers may {verb} {what}");
        }
        nodes.kubectl(&["delete", "namespace", "tenant", "--wait=false"])?;
        self.reporter.report("a team's own cluster learns nothing about other namespaces");
        Ok(())
    }

    async fn collected_lines(&mut self, admin: &Client) -> Result<()> {
        let nodes = self.quickstart.nodes;
        let script = r#"printf '%s\n' "E$(date '+%m%d %T').000001 7 sync.go:41] lease expired" '{"level":50,"msg":"pool drained"}' \
            'Traceback (most recent call last):' '  File "tax.py", line 3, in rate' 'KeyError: region' 'recovered'; sleep 600"#;
        nodes.apply(&json!([{"apiVersion": "v1", "kind": "Pod",
            "metadata": {"name": "tax", "namespace": "platform", "labels": {"app": "tax"}},
            "spec": {"terminationGracePeriodSeconds": 0,
                "containers": [{"name": "main", "image": SHELL, "command": ["sh", "-c", script]}]}}]))?;
        collector_catches_up(nodes, admin).await?;
        for (query, expected) in [("", 4), ("severity:error", 3), ("Traceback KeyError", 1)] {
            counts(admin, "platform", &format!("k8s.pod.label.app:tax {query}"), Ok(expected)).await?;
        }
        self.reporter.report(
            "the collector lost no line while it was forbidden and replaced, joins a traceback, and keeps \
             severities and labels",
        );
        Ok(())
    }

    /// Cuts the power of an indexer's node, which the collector may be connected to.
    async fn lost_indexer(&mut self, admin: &Client) -> Result<()> {
        let (quickstart, nodes) = (self.quickstart, self.quickstart.nodes);
        collector_catches_up(nodes, admin).await?;

        let of_pod =
            nodes.kubectl(&["get", "pods", "-n", "shop", "-o", "jsonpath={.items[0].spec.nodeName}"])?;
        let (needed, members) = ([of_pod, quickstart.store_node()?], quickstart.pods_of("metadata")?);
        let is_expendable = |node: &String| {
            !needed.contains(node) && members.iter().filter(|member| member.node == *node).count() < 2
        };
        let Some(node) = quickstart.pods_of("indexer")?.into_iter().map(|pod| pod.node).find(is_expendable)
        else {
            fail!("no indexer is on a node that can be lost")
        };
        nodes.lose(&node)?;
        let since = std::time::Instant::now();
        let caught_up = collector_catches_up(nodes, admin).await.map(|()| since.elapsed());
        nodes.bring_back()?;
        self.reporter
            .report(&format!("new lines arrived {:.1} s after the loss of {node}", caught_up?.as_secs_f64()));
        Ok(())
    }
}
