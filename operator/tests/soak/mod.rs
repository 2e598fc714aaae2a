//! Years of a cluster's operational events in one hour. The oracle watches every event, and writes and reads
//! may pause no longer than they did when an expert ran the cluster manually.

mod embedders;
mod gpu_pool;
mod mistakes;
mod namespaces;
mod neighbours;
mod oidc;
mod settings;
mod stores;
mod volumes;
mod web_identity;

pub(crate) use namespaces::count;

use crate::connection::{CALL_TIMEOUT, Server};
use crate::failure::{Context, Result, ensure, fail};
use crate::images::{NEW, OLD};
use crate::nodes::Nodes;
use crate::oracle::{ClientImpact, Load, Oracle};
use crate::quickstart::{CLUSTER, NAMESPACE, OPERATOR, Quickstart};
use crate::rest::IdleCheck;
use crate::story::{ProgressReporter, begin};
use crate::wait::{LONG, until};
use futures::future::LocalBoxFuture;
use serde_json::json;
use siltstone_core::{Clock, SystemClock};
use std::sync::Arc;
use std::time::{Duration, Instant};

/// The normal gap between two acknowledgements, with some margin. An indexer buffers entries before it
/// flushes them.
const SLACK: Duration = Duration::from_secs(1);

/// The seconds within which writes and reads must resume after the object store returns.
const AFTER_STORE: f64 = 3.0;

/// The seconds for which writes and reads may pause during a rolling update.
const ROLL: (f64, f64) = (1.0, 0.0);

type SoakScenario = for<'s> fn(&'s mut Soak<'_>) -> LocalBoxFuture<'s, Result<()>>;

/// Each scenario begins and ends with three metadata members and one indexer.
const PARTS: [(&str, SoakScenario); 23] = [
    ("sizes", |soak| Box::pin(soak.sizes())),
    ("metadata-pods", |soak| Box::pin(soak.metadata_pods())),
    ("indexer-pod", |soak| Box::pin(soak.indexer_pod())),
    ("roll", |soak| Box::pin(soak.roll())),
    ("store", |soak| Box::pin(soak.store())),
    ("lost-volumes", |soak| Box::pin(soak.lost_volumes())),
    ("growth", |soak| Box::pin(soak.growth())),
    ("deletion", |soak| Box::pin(soak.deletion())),
    ("namespaces", |soak| Box::pin(soak.namespaces())),
    ("neighbours", |soak| Box::pin(soak.neighbours())),
    ("mistakes", |soak| Box::pin(soak.mistakes())),
    ("embedders", |soak| Box::pin(soak.embedders())),
    ("gpu-pool", |soak| Box::pin(soak.gpu_pool())),
    ("web-identity", |soak| Box::pin(soak.web_identity())),
    ("settings", |soak| Box::pin(soak.settings())),
    ("oidc", |soak| Box::pin(soak.oidc())),
    ("stores", |soak| Box::pin(soak.stores())),
    ("operators", |soak| Box::pin(soak.operators())),
    ("api-server", |soak| Box::pin(soak.api_server())),
    ("certificates", |soak| Box::pin(soak.certificates())),
    ("node", |soak| Box::pin(soak.node())),
    ("many", |soak| Box::pin(soak.many())),
    ("rest", |soak| Box::pin(soak.rest())),
];

struct Soak<'n> {
    server: Arc<Server>,
    seed: u64,
    quickstart: Quickstart<'n>,
    oracle: Oracle,
    reporter: ProgressReporter,
    members: usize,
    version: &'static str,
    /// Events that did not complete, or that paused writes or reads for too long.
    wrong: Vec<String>,
}

/// Runs the comma-separated scenarios, or all of them, and returns the number of events. Fails on data loss,
/// no recovery, or a long pause.
pub(crate) async fn run(nodes: &Nodes, seed: u64, names: Option<&str>) -> Result<usize> {
    let all = PARTS.map(|(name, _)| name).join(",");
    let find = |name: &str| {
        PARTS
            .iter()
            .find(|(known, _)| *known == name)
            .context(format!("there is no part {name:?}, only {all}"))
    };
    let parts = names.unwrap_or(&all).split(',').map(find).collect::<Result<Vec<_>>>()?;
    ensure!(
        nodes.are_ours,
        "the long tests lose nodes and kill processes, so they need a cluster of their own"
    );
    let mut reporter = ProgressReporter::new();
    let files = tempfile::tempdir()?;
    let (quickstart, server) = begin(nodes, &mut reporter, files.path()).await?;
    let oracle = Oracle::start(nodes, &server, Load::light()).await?;
    let mut soak =
        Soak { server, seed, quickstart, oracle, reporter, members: 1, version: OLD, wrong: Vec::new() };
    soak.resize(&[3]).await?;
    for (name, part) in parts {
        let outcome = part(&mut soak).await.context(name);
        soak.note(outcome);
    }

    let Soak { oracle, mut reporter, wrong, .. } = soak;
    reporter.report(&format!("nothing is lost or doubled: {}", oracle.judge().await?));
    ensure!(
        wrong.is_empty(),
        "these did not end, or stopped writes or reads for too long:\n{}",
        wrong.join("\n")
    );
    Ok(reporter.steps)
}

impl Soak<'_> {
    /// Records a failure and continues, because later scenarios may find more.
    fn note(&mut self, outcome: Result<()>) {
        if let Err(error) = outcome {
            println!("         failed: {error}");
            self.wrong.push(error.to_string());
            self.oracle.hold(false);
        }
    }

    /// Runs an event, waits for recovery, and prints how long writes and reads paused. `most` has the allowed
    /// pauses in seconds.
    async fn event(
        &mut self,
        what: &str,
        most: (f64, f64),
        act: impl AsyncFnOnce(Quickstart<'_>) -> Result<()>,
    ) -> Result<()> {
        self.oracle.works().await?;
        let since = Instant::now();
        act(self.quickstart).await?;
        self.oracle.works().await?;
        self.quickstart.settled(self.members, self.version).await?;
        let stopped = self.oracle.stopped(since);
        self.judge(what, most, &stopped);
        Ok(())
    }

    fn judge(&mut self, what: &str, most: (f64, f64), stopped: &ClientImpact) {
        let mut line = format!("{what}: {stopped} (at most {} s and {} s)", most.0, most.1);
        let limit = |seconds: f64| Duration::from_secs_f64(seconds) + SLACK;
        if stopped.writes > limit(most.0) || stopped.reads > limit(most.1) {
            self.wrong.push(line.clone());
            line += " MISSED";
        }
        line.extend(
            stopped
                .counts
                .failures
                .iter()
                .chain(&stopped.checks.failures)
                .next()
                .map(|error| format!("\n          a read: {error}")),
        );
        self.reporter.report(&line);
    }

    async fn sizes(&mut self) -> Result<()> {
        self.resize(&[5, 3, 5, 3]).await
    }

    async fn resize(&mut self, sizes: &[usize]) -> Result<()> {
        for size in sizes {
            let before = std::mem::replace(&mut self.members, *size);
            self.event(
                &format!("the metadata group goes from {before} to {size} members"),
                (3.8, 0.0),
                async |quickstart| quickstart.patch(&json!({"metadata": {"replicas": size}})),
            )
            .await?;
        }
        Ok(())
    }

    async fn metadata_pods(&mut self) -> Result<()> {
        let delete = |pod: String, quickstart: Quickstart<'_>| {
            quickstart.nodes.kubectl(&["delete", "pod", &pod, "-n", NAMESPACE]).map(drop)
        };
        self.event("the metadata leader is deleted", (1.1, 0.0), async |quickstart| {
            delete(quickstart.leading_member()?.0, quickstart)
        })
        .await?;
        self.event("the metadata leader is killed", (1.8, 0.0), async |quickstart| {
            let leader = quickstart.leading_member()?.0;
            quickstart.nodes.signal_pod("KILL", &quickstart.pods()?[&leader].uid)
        })
        .await?;
        self.delete_all("metadata", (3.3, 0.0)).await
    }

    async fn delete_all(&mut self, component: &str, most: (f64, f64)) -> Result<()> {
        let all = format!("app.kubernetes.io/instance={CLUSTER},app.kubernetes.io/component={component}");
        self.event(&format!("all {component} pods are deleted at once"), most, async |quickstart| {
            quickstart.nodes.kubectl(&["delete", "pods", "-n", NAMESPACE, "-l", &all]).map(drop)
        })
        .await
    }

    async fn indexer_pod(&mut self) -> Result<()> {
        self.delete_all("indexer", (5.0, 8.0)).await?;
        self.event("the indexer is killed twice", (32.0, 36.0), async |quickstart| {
            for _ in 0..2 {
                // A pod whose process was just killed may still be reported as ready.
                until("an indexer that runs is killed", LONG, async || {
                    let indexer = quickstart
                        .pods()?
                        .into_values()
                        .find(|pod| pod.component == "indexer" && pod.is_ready);
                    indexer.map(|pod| quickstart.nodes.signal_pod("KILL", &pod.uid)).transpose()
                })
                .await?;
            }
            Ok(())
        })
        .await
    }

    /// Alternates the image, which restarts every pod.
    fn next_version(&mut self) -> &'static str {
        self.version = if self.version == NEW { OLD } else { NEW };
        self.version
    }

    async fn roll(&mut self) -> Result<()> {
        let spec = json!({"version": self.next_version()});
        self.event("all pods get a new image", ROLL, async |quickstart| quickstart.patch(&spec)).await
    }

    /// Takes a backup and returns its name in the store.
    async fn backup(&self, name: &str) -> Result<String> {
        let nodes = self.quickstart.nodes;
        nodes.apply(&json!([{"apiVersion": "siltstone.dev/v1alpha1", "kind": "SearchBackup",
            "metadata": {"name": name, "namespace": NAMESPACE}, "spec": {"cluster": CLUSTER}}]))?;
        let newest = ["get", "searchbackup", name, "-n", NAMESPACE, "-o", "jsonpath={.status.newest}"];
        until("the backup is taken", LONG, async || {
            Ok(Some(nodes.kubectl(&newest)?).filter(|name| !name.is_empty()))
        })
        .await
    }

    async fn store(&mut self) -> Result<()> {
        for seconds in [5, 37] {
            let outage = Duration::from_secs(seconds);
            self.event(
                &format!("the object store is away for {seconds} s"),
                (outage.as_secs_f64() + 5.0 + AFTER_STORE, 0.0),
                async |quickstart| {
                    let scale = |count: &str| {
                        quickstart.nodes.kubectl(&[
                            "scale",
                            "deployment/s3",
                            "-n",
                            NAMESPACE,
                            &format!("--replicas={count}"),
                            "--timeout=60s",
                        ])
                    };
                    scale("0")?;
                    // A fixed sleep, because the length of the outage is what is tested.
                    tokio::time::sleep(outage).await;
                    scale("1")?;
                    quickstart
                        .nodes
                        .kubectl(&["rollout", "status", "deployment/s3", "-n", NAMESPACE, "--timeout=180s"])
                        .map(drop)
                },
            )
            .await?;
        }
        Ok(())
    }

    async fn lost_volumes(&mut self) -> Result<()> {
        self.event("the volume of a metadata member is lost", (3.8, 0.0), async |quickstart| {
            let (leader, _) = quickstart.leading_member()?;
            let pods = quickstart.pods()?;
            let Some(pod) = pods
                .iter()
                .find(|(name, pod)| pod.component == "metadata" && **name != leader)
                .map(|(name, _)| name)
            else {
                fail!("there is no other member")
            };
            quickstart.nodes.kubectl(&[
                "delete",
                "persistentvolumeclaim",
                &format!("data-{pod}"),
                "-n",
                NAMESPACE,
                "--wait=false",
            ])?;
            quickstart.nodes.kubectl(&["delete", "pod", pod, "-n", NAMESPACE]).map(drop)
        })
        .await?;

        self.oracle.hold(true);
        // Let in-flight writes finish. An entry that arrived after the backup would legitimately be lost.
        tokio::time::sleep(CALL_TIMEOUT).await;
        let name = self.backup("soak").await?;
        let since = Instant::now();
        let members = format!("app.kubernetes.io/instance={CLUSTER},app.kubernetes.io/component=metadata");
        self.quickstart.nodes.kubectl(&[
            "delete",
            "persistentvolumeclaims",
            "-n",
            NAMESPACE,
            "-l",
            &members,
            "--wait=false",
        ])?;
        self.quickstart.nodes.kubectl(&["delete", "pods", "-n", NAMESPACE, "-l", &members])?;
        self.quickstart.patch(&json!({"restoreFrom": {"backup": name}}))?;
        self.oracle.hold(false);
        self.oracle.works().await?;
        self.quickstart.settled(self.members, self.version).await?;
        self.reporter
            .report(&format!("all volumes were lost and a backup restored: {}", self.oracle.stopped(since)));
        Ok(())
    }

    /// Makes ten changes, killing the operator at a different moment in each.
    async fn operators(&mut self) -> Result<()> {
        let mut rng = siltstone_testkit::Rng::new(self.seed);
        for round in 0..10 {
            let version = self.next_version();
            let moment = Duration::from_millis(rng.below(15_000));
            let what = format!(
                "the image changes, and the operator is killed after {:.1} s ({} of 10)",
                moment.as_secs_f64(),
                round + 1
            );
            self.event(&what, ROLL, async |quickstart| {
                quickstart.patch(&json!({ "version": version }))?;
                tokio::time::sleep(moment).await;
                quickstart.kill_operator().await
            })
            .await?;
        }
        Ok(())
    }

    async fn api_server(&mut self) -> Result<()> {
        self.event("the API server is away for a minute", (0.0, 0.0), async |quickstart| {
            quickstart.nodes.pause_api_server(true)?;
            tokio::time::sleep(Duration::from_secs(60)).await;
            quickstart.nodes.pause_api_server(false)
        })
        .await
    }

    /// Renews the certificate. No pod restarts, and clients continue with the CA that they know.
    async fn certificates(&mut self) -> Result<()> {
        self.event("the certificate is made anew", (0.0, 0.0), async |quickstart| {
            quickstart.nodes.kubectl(&["delete", "secret", &format!("{CLUSTER}-tls"), "-n", NAMESPACE])?;
            // A new operator checks immediately; this one would take up to ten minutes.
            quickstart.kill_operator().await?;
            // The kubelet may take this long to update the files.
            tokio::time::sleep(Duration::from_secs(120)).await;
            Ok(())
        })
        .await
    }

    async fn node(&mut self) -> Result<()> {
        let quickstart = self.quickstart;
        quickstart.spread(self.version).await?;
        let store = quickstart.store_node()?;
        let node = until("the indexer is on another node than the store", LONG, async || {
            let pods = quickstart.pods()?;
            let Some((name, pod)) = pods.iter().find(|(_, pod)| pod.component == "indexer" && pod.is_ready)
            else {
                return Ok(None);
            };
            if pod.node != store {
                return Ok(Some(pod.node.clone()));
            }
            quickstart.nodes.kubectl(&["cordon", &store])?;
            quickstart.nodes.kubectl(&["delete", "pod", name, "-n", NAMESPACE])?;
            Ok(None)
        })
        .await?;
        quickstart.nodes.kubectl(&["uncordon", &store])?;
        self.oracle.works().await?;
        let since = Instant::now();
        quickstart.nodes.lose(&node)?;
        self.oracle.works().await?;
        let stopped = self.oracle.stopped(since);
        self.judge("the node of the indexer lost its power", (40.0, 42.0), &stopped);
        quickstart.nodes.bring_back()?;
        quickstart.settled(self.members, self.version).await
    }

    /// Creates a hundred clusters with unschedulable pods, to measure the operator's memory use and request
    /// rate.
    async fn many(&mut self) -> Result<()> {
        let cluster = |number: usize| {
            json!({"apiVersion": "siltstone.dev/v1alpha1", "kind": "SearchCluster",
                "metadata": {"name": format!("many-{number}"), "namespace": "many"},
                "spec": {"store": {"bucket": "many", "secretName": "s3"},
                    "pods": {"nodeSelector": {"there-is": "none"}}}})
        };
        let nodes = self.quickstart.nodes;
        nodes.apply(&json!([{"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": "many"}}]))?;
        nodes.apply(&(0..100).map(cluster).collect())?;
        until("all clusters have a status", LONG, async || {
            let seen = nodes.kubectl(&[
                "get",
                "searchclusters",
                "-n",
                "many",
                "-o",
                "jsonpath={.items[*].status.observedGeneration}",
            ])?;
            Ok((seen.split_whitespace().count() == 100).then_some(()))
        })
        .await?;
        let rest = IdleCheck::begin(nodes, "many")?;
        tokio::time::sleep(Duration::from_secs(60)).await;
        let calls = rest.calls(nodes, OPERATOR)?;
        let memory = self.quickstart.operator_memory()?;
        self.reporter.report(&format!(
            "100 more clusters wait for nodes: the operator has {memory} MiB and makes {calls} calls a \
             minute"
        ));
        nodes.kubectl(&["delete", "namespace", "many"]).map(drop)
    }

    async fn rest(&mut self) -> Result<()> {
        self.oracle.hold(true);
        // While logs arrive, the amounts in the status are refreshed every ten minutes.
        self.quickstart.patch(&json!({"collector": null}))?;
        self.quickstart.settled(self.members, self.version).await?;
        // The status is final a minute after the last entry, and the operator reconciles twice a minute.
        tokio::time::sleep(Duration::from_secs(130)).await;
        // The default backup at 02:00 UTC is recorded in the status, so the check starts before 01:54 or
        // after 02:02.
        let second_of_day = SystemClock.now_ms().unsigned_abs() / 1_000 % 86_400;
        if (6_840..7_320).contains(&second_of_day) {
            tokio::time::sleep(Duration::from_secs(7_320 - second_of_day)).await;
        }
        let rest = IdleCheck::begin(self.quickstart.nodes, NAMESPACE)?;
        tokio::time::sleep(Duration::from_secs(300)).await;
        let rested = rest.end(self.quickstart.nodes, NAMESPACE, OPERATOR);
        self.oracle.hold(false);
        rested?;
        self.reporter.report("in five minutes at rest the operator wrote nothing but its lease");
        Ok(())
    }
}
