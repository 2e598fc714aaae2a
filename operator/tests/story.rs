//! The end-to-end scenario for a cluster's first minutes.

use crate::alerts;
use crate::chart;
use crate::connection::{GRPC_PORT, Server};
use crate::costs;
use crate::failure::{Result, ensure, fail};
use crate::faults::{self, PAST_LEASES};
use crate::images::{self, NEW, OLD};
use crate::nodes::Nodes;
use crate::oracle::{Load, Oracle};
use crate::quickstart::{CLUSTER, NAMESPACE, OPERATOR, Pod, Quickstart};
use crate::rest::IdleCheck;
use crate::users::{READ, somebody};
use crate::wait::{LONG, until};
use serde_json::{Value, json};
use siltstone_proto::v1::{QuerySpec, Row, SearchRequest};
use std::path::Path;
use std::sync::Arc;
use std::time::{Duration, Instant};
use tonic::{Code, Status};

/// The idle period in which the operator must write nothing except its Lease.
const REST: Duration = Duration::from_secs(30);

/// Pod logs arrive continuously, so the status is legitimately written when an amount has grown tenfold, and
/// Kubernetes may still be finishing earlier updates. Both are transient, whereas an operator that is never
/// idle fails every attempt.
const REST_ATTEMPTS: usize = 4;

/// Prints each completed step with the elapsed time.
pub(crate) struct ProgressReporter {
    begin: Instant,
    pub(crate) steps: usize,
}

impl ProgressReporter {
    pub(crate) fn new() -> Self {
        Self { begin: Instant::now(), steps: 0 }
    }

    pub(crate) fn report(&mut self, what: &str) {
        self.steps += 1;
        println!("{:>6.1} s  {what}", self.begin.elapsed().as_secs_f64());
    }
}

/// Runs the whole scenario and returns the number of steps.
pub(crate) async fn run(nodes: &Nodes) -> Result<usize> {
    let mut reporter = ProgressReporter::new();
    let files = tempfile::tempdir()?;
    let (quickstart, server) = begin(nodes, &mut reporter, files.path()).await?;

    crate::retention::check(quickstart, &server).await?;
    reporter
        .report("an editor cannot shorten a retention, and removing a LogNamespace keeps it and the masks");
    crate::indexes::check(nodes, &server).await?;
    reporter.report("a LogIndex and a ClusterLogIndex serve queries, and deleting one drops its index");
    crate::collection::check(quickstart, &server).await?;
    reporter.report("the collector sends traces, node logs and events, and ingest rules apply to its lines");
    let oracle = Oracle::start(nodes, &quickstart.every_pod(&server).await?, Load::light()).await?;

    let since = Instant::now();
    quickstart.patch(&json!({"metadata": {"replicas": 3}}))?;
    quickstart.settled(3, OLD).await?;
    reporter.report(&format!("the metadata group has grown from 1 to 3 members: {}", oracle.stopped(since)));

    reporter
        .report(&format!("a CostReport adds up to ${}", costs::reported(nodes, NAMESPACE, CLUSTER).await?));

    oracle.hold(true);
    operator_is_upgraded(quickstart).await?;
    reporter.report(&format!(
        "the operator was upgraded, restarted nothing, and wrote nothing but its lease in {} s",
        REST.as_secs()
    ));
    oracle.hold(false);
    oracle.works().await?;

    let since = Instant::now();
    alerts::install(nodes)?;
    quickstart.patch(&json!({"version": NEW, "alerts": {"alertmanagerUrls": [alerts::URL]}}))?;
    for component in ["indexer", "metadata"] {
        until(&format!("a pod of the {component} has the new image"), LONG, async || {
            let is_new = |pod: &Pod| pod.component == component && pod.image.ends_with(NEW);
            Ok(quickstart.pods()?.values().any(is_new).then_some(()))
        })
        .await?;
        quickstart.kill_operator().await?;
    }
    quickstart.settled(3, NEW).await?;
    reporter.report(&format!(
        "all pods have a new image, and the operator was killed twice meanwhile: {}",
        oracle.stopped(since)
    ));

    let since = Instant::now();
    indexers_are_scaled(quickstart).await?;
    reporter.report(&format!(
        "there are 3 indexers, and no pod was restarted for that: {}",
        oracle.stopped(since)
    ));

    if nodes.are_ours {
        quickstart.spread(NEW).await?;
        let mut indexers = quickstart.pods_of("indexer")?;
        let evaluator = alerts::evaluator(nodes, &indexers).await?;
        indexers.swap(0, evaluator);
        let since = Instant::now();
        faults::kill(quickstart, &oracle, &indexers[0]).await?;
        reporter.report(&format!("an indexer was killed: {}", oracle.stopped(since)));

        let since = Instant::now();
        faults::pause(quickstart, &oracle, &indexers[1]).await?;
        quickstart.settled(3, NEW).await?;
        oracle.works().await?;
        reporter.report(&format!(
            "another was paused for {} s and resumed: {}",
            PAST_LEASES.as_secs(),
            oracle.stopped(since)
        ));

        alerts::resolve(nodes).await?;
        reporter.report("a LogAlert kept firing when its evaluator was killed, and then resolved");

        let node = leaders_node(quickstart).await?;
        let (before, since) = (quickstart.processes()?, Instant::now());
        faults::lose_node(quickstart, &oracle, &node, Duration::ZERO).await?;
        reporter.report(&format!(
            "{node} was lost with the metadata leader and an indexer: {}",
            oracle.stopped(since)
        ));
        until("the node's pods run again", LONG, async || {
            Ok(quickstart
                .pods()?
                .values()
                .all(|pod| pod.node != node || !before.contains(&(pod.uid.clone(), pod.restarts)))
                .then_some(()))
        })
        .await?;
        quickstart.settled(3, NEW).await?;
        reporter.report("the node is back, and all is well");
    } else {
        println!(
            "not tried: killed and paused processes and the loss of a node, since this cluster is not ours"
        );
    }
    reporter.report(&format!("nothing is lost or doubled: {}", oracle.judge().await?));
    Ok(reporter.steps)
}

/// Installs everything and waits for the first search results.
pub(crate) async fn begin<'n>(
    nodes: &'n Nodes,
    reporter: &mut ProgressReporter,
    files: &Path,
) -> Result<(Quickstart<'n>, Arc<Server>)> {
    reporter.report("the nodes run");
    images::make(nodes)?;
    reporter.report("images are made and loaded");
    nodes.apply(&shop())?;
    chart::check(nodes)?;

    let quickstart = Quickstart { nodes, name: CLUSTER };
    let install = Instant::now();
    quickstart.helm("install", OLD, &["--create-namespace"])?;
    // Newly created CRDs may not be served yet.
    until("the quickstart is applied", LONG, async || {
        nodes.kubectl(&["apply", "-f", &images::built("quickstart.yaml")]).map(Some)
    })
    .await?;
    let client = nodes.client().await?;
    let server = Arc::new(quickstart.server(&client, files).await?);
    let reader = somebody(nodes, &client, "reader", "shop", &[READ]).await?;
    let found = until("the logs of a pod are found", LONG, async || {
        Ok(search(&server, &reader, "shop", "order").await??)
    })
    .await?;
    reporter.report(&format!(
        "the first answer came {:.1} s after helm install: {found}",
        install.elapsed().as_secs_f64()
    ));

    let stranger = somebody(nodes, &client, "stranger", "elsewhere", &[READ]).await?;
    for (token, namespace) in [(&stranger, "shop"), (&reader, "elsewhere")] {
        let is_rejected = until("a search without rights is answered", LONG, async || {
            match search(&server, token, namespace, "").await? {
                Err(status) if status.code() != Code::PermissionDenied => Err(status.into()),
                response => Ok(Some(response.is_err())),
            }
        });
        ensure!(is_rejected.await?, "somebody without rights has searched {namespace}");
    }
    reporter.report("people without rights are refused");
    crate::deletes::check(nodes, &server).await?;
    reporter.report("deleting and replacing shards require their own permission");
    crate::web::check(nodes, &reader).await?;
    reporter.report("the web page shows what its user may read");
    chart::check_samples(nodes)?;
    Ok((quickstart, server))
}

/// A sample namespace with a pod that writes logs.
fn shop() -> Value {
    let script = "i=0; while :; do i=$((i+1)); echo \"order $i was paid\"; sleep 1; done";
    let container = json!({"name": "checkout", "image": images::SHELL, "command": ["sh", "-c", script]});
    let labels = json!({"app": "checkout"});
    json!([
        {"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": "shop"}},
        {"apiVersion": "apps/v1", "kind": "Deployment", "metadata": {"name": "checkout", "namespace": "shop"},
            "spec": {"selector": {"matchLabels": labels}, "template": {"metadata": {"labels": labels},
                "spec": {"terminationGracePeriodSeconds": 0, "containers": [container]}}}},
    ])
}

/// Returns the best match for the user with this token, or the server's rejection.
async fn search(
    server: &Server,
    token: &str,
    namespace: &str,
    query: &str,
) -> Result<std::result::Result<Option<String>, Status>> {
    let spec =
        QuerySpec { namespaces: vec![namespace.to_owned()], query: query.to_owned(), ..QuerySpec::default() };
    let request = SearchRequest { spec: Some(spec), limit: 1, ..SearchRequest::default() };
    let response = server.connect(token).await?.search().search(request).await;
    let shown = |row: &Row| format!("{} {}: {}", row.deployment, row.pod, String::from_utf8_lossy(&row.body));
    Ok(response.map(|response| response.get_ref().rows.first().map(shown)))
}

/// Upgrades only the operator, which must restart nothing and then be idle.
async fn operator_is_upgraded(quickstart: Quickstart<'_>) -> Result<()> {
    let before = quickstart.processes()?;
    quickstart.helm("upgrade", NEW, &[])?;
    quickstart.operator_acts(NEW).await?;
    for attempt in 1.. {
        let rest = IdleCheck::begin(quickstart.nodes, NAMESPACE)?;
        // A fixed sleep, because the test is that nothing happens.
        tokio::time::sleep(REST).await;
        match rest.end(quickstart.nodes, NAMESPACE, OPERATOR) {
            Ok(()) => break,
            Err(error) if attempt < REST_ATTEMPTS => println!("          not at rest yet: {error}"),
            Err(error) => return Err(error),
        }
    }
    ensure!(quickstart.processes()? == before, "pods were restarted");
    Ok(())
}

/// Scales from one indexer to three, which a client in a pod reaches through the headless Service.
async fn indexers_are_scaled(quickstart: Quickstart<'_>) -> Result<()> {
    let (nodes, before) = (quickstart.nodes, quickstart.processes()?);
    quickstart.patch(&json!({"indexers": {"replicas": 3}}))?;
    quickstart.settled(3, NEW).await?;
    ensure!(before.is_subset(&quickstart.processes()?), "pods were restarted");
    let token = somebody(nodes, &nodes.client().await?, "reader", "shop", &[READ]).await?;
    let (pod, server) =
        (format!("{CLUSTER}-metadata-1-0"), format!("{CLUSTER}-indexer.{NAMESPACE}.svc:{GRPC_PORT}"));
    let search = [
        "siltstone",
        "search",
        "--server",
        &server,
        "--ca",
        "/tls/ca.crt",
        "--token",
        &token,
        "-n",
        "shop",
        "order",
    ];
    until("a pod searches through the headless Service", LONG, async || {
        Ok(nodes
            .kubectl(&[&["exec", "-n", NAMESPACE, &pod, "--"], &search[..]].concat())?
            .contains("was paid")
            .then_some(()))
    })
    .await
}

/// Returns the metadata leader's node, once it differs from the object store's node, which must stay up.
async fn leaders_node(quickstart: Quickstart<'_>) -> Result<String> {
    let store = quickstart.store_node()?;
    for _ in 0..10 {
        quickstart.spread(NEW).await?;
        let (leader, node) =
            until("a metadata member leads", LONG, async || quickstart.leading_member().map(Some)).await?;
        if node != store {
            return Ok(node);
        }
        quickstart.nodes.kubectl(&["delete", "pod", &leader, "-n", NAMESPACE])?;
    }
    fail!("the member on the store's node is elected again and again")
}
