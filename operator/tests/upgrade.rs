//! Upgrades the chart and the image of a release under load. No entry may be lost, and no read may fail.

use crate::failure::{Context, Result, ensure};
use crate::images::{self, NEW};
use crate::nodes::{Nodes, root, stdout_of};
use crate::oracle::{Load, Oracle};
use crate::quickstart::{CLUSTER, NAMESPACE, OPERATOR_NAMESPACE, Quickstart};
use crate::story::ProgressReporter;
use crate::wait::{LONG, until};
use serde_json::json;
use siltstone_testkit::{all_real_lines, own_lines};
use std::path::Path;
use std::process::Command;
use std::time::{Duration, Instant};

/// The commit of the release, which is also the tag of its image.
const OLD_COMMIT: &str = "SILTSTONE_OLD_COMMIT";

/// The binary of the release.
const OLD_PROGRAM: &str = "SILTSTONE_OLD_PROGRAM";

/// The storage version is raised `SILTSTONE_UPGRADE_DELAY` after the last indexer is upgraded.
const RAISE_TIMEOUT: Duration = Duration::from_secs(600);

/// Runs the upgrade after the release has served for `before`, and returns the number of steps.
pub(crate) async fn run(nodes: &Nodes, before: Duration) -> Result<usize> {
    ensure!(nodes.are_ours, "the upgrade test calls pods directly, so it needs a cluster of its own");
    let (mut reporter, files) = (ProgressReporter::new(), tempfile::tempdir()?);
    let quickstart = Quickstart { nodes, name: CLUSTER };
    let release = &std::env::var(OLD_COMMIT).context(OLD_COMMIT)?;
    images::make(nodes)?;
    install_release(quickstart, release, files.path()).await?;
    let server = std::sync::Arc::new(quickstart.server(&nodes.client().await?, files.path()).await?);
    let lines = all_real_lines("logs.jsonl.gz").unwrap_or_else(|| own_lines(200_000));
    let load = Load { request_entries: 50, lines, ..Load::light() };
    let oracle = Oracle::start(nodes, &quickstart.every_pod(&server).await?, load).await?;
    tokio::time::sleep(before).await;
    reporter.report(&format!(
        "three members and three indexers of {release} have written: {}",
        oracle.checkpoint().await?
    ));

    let (begun, processes) = (Instant::now(), quickstart.processes()?);
    // With this flag, the chart gets no defaults for the values that are new since the release.
    quickstart.helm("upgrade", NEW, &["--reuse-values"])?;
    quickstart.operator_acts(NEW).await?;
    // A fixed sleep of one reconciliation interval, because the test is that nothing happens.
    tokio::time::sleep(Duration::from_secs(35)).await;
    quickstart.settled(3, release).await?;
    ensure!(quickstart.processes()? == processes, "the new operator restarted pods");
    reporter.report(&format!("the chart is upgraded, and no pod was restarted: {}", oracle.stopped(begun)));

    let since = Instant::now();
    let log_level = json!({"name": "RUST_LOG", "value": "warn,openraft=off,siltstone_jobs=info"});
    let delay = json!({"name": "SILTSTONE_UPGRADE_DELAY", "value": "5m"});
    quickstart.patch(&json!({"version": NEW, "indexers": {"podTemplate": {"env": [log_level, delay]}}}))?;
    quickstart.settled(3, NEW).await?;
    oracle.works().await?;
    reporter.report(&format!("all pods have the new image: {}", oracle.stopped(since)));

    let since = Instant::now();
    let indexers = format!("app.kubernetes.io/instance={CLUSTER},app.kubernetes.io/component=indexer");
    until("the old segments are rewritten", RAISE_TIMEOUT, async || {
        tokio::time::sleep(Duration::from_secs(5)).await;
        Ok(nodes
            .kubectl(&["logs", "-n", NAMESPACE, "-l", &indexers, "--tail=-1"])?
            .contains("rebuilt outdated segments")
            .then_some(()))
    })
    .await?;
    oracle.works().await?;
    reporter.report(&format!(
        "the storage version is raised, and old segments are being rewritten: {}",
        oracle.stopped(since)
    ));

    let impact = oracle.stopped(begun);
    reporter.report(&oracle.judge().await?);
    let failures = [impact.counts.failures, impact.checks.failures].concat();
    ensure!(failures.is_empty(), "{} reads failed, first: {}", failures.len(), failures[0]);
    Ok(reporter.steps)
}

/// Installs the release with its own image script, chart and quickstart.
async fn install_release(quickstart: Quickstart<'_>, release: &str, files: &Path) -> Result<()> {
    let (nodes, image) = (quickstart.nodes, files.join("release.tar"));
    let extract =
        format!("set -o pipefail; git archive {release} Cargo.toml charts deploy | tar -x -C \"$0\"");
    stdout_of(Command::new("bash").args(["-c", &extract]).arg(files).current_dir(root()))?;
    let mut build = Command::new(files.join("deploy/image/build"));
    build.arg("--program").arg(std::env::var_os(OLD_PROGRAM).context(format!("{OLD_PROGRAM} is not set"))?);
    stdout_of(build.args(["--name", &format!("{}:{release}", images::NAME)]).arg(&image))?;
    nodes.load(&image)?;

    let values = format!("image.repository={},image.tag={release}", images::NAME);
    let mut helm = nodes.command(
        "helm",
        &["install", "siltstone", "-n", OPERATOR_NAMESPACE, "--create-namespace", "--set", &values],
    );
    stdout_of(helm.arg(files.join("charts/siltstone")))?;
    let sample = files.join("deploy/samples/quickstart.yaml");
    // Newly created CRDs may not be served yet.
    until("the quickstart is applied", LONG, async || {
        nodes.kubectl(&["apply", "-f", &sample.to_string_lossy()]).map(Some)
    })
    .await?;
    quickstart.settled(1, release).await?;
    quickstart.patch(&json!({"metadata": {"replicas": 3}, "indexers": {"replicas": 3}}))?;
    quickstart.settled(3, release).await
}
