//! Checks the chart and samples without waiting for pods: `helm lint`, rejection of invalid values, and
//! acceptance by the API server.

use crate::failure::{Context, Result, ensure, fail};
use crate::nodes::{Nodes, root, stdout_of};
use serde_json::json;

const CHART: &str = "charts/siltstone";

/// Values that change the rendered objects.
const VALUES: [&[&str]; 3] = [
    &[],
    &["--set=watchNamespace=default"],
    &["--set=replicas=1,peopleRoles=false,priorityClassName=high,dashboards.enabled=true"],
];

/// Values that render Prometheus operator objects, whose kinds this API server does not know.
const MONITORED: &str = "--set=serviceMonitor.enabled=true,alerts.enabled=true";

/// Invalid values, and the name that the schema error must contain.
const WRONG: [(&str, &str); 4] = [
    ("--set=replicas=3", "replicas"),
    ("--set=watchNamespace=A_b", "watchNamespace"),
    ("--set=replica=1", "replica"),
    ("--set=alerts.pages=docs", "pages"),
];

/// The samples that are not part of the quickstart, and the namespace to apply them in.
const SAMPLES: [&str; 8] = [
    "s3.yaml",
    "gcs.yaml",
    "azure.yaml",
    "team-access.yaml",
    "backup.yaml",
    "grafana.yaml",
    "indexes.yaml",
    "reference-load.yaml",
];
const SAMPLES_NAMESPACE: &str = "samples";

/// Checks the chart.
pub(crate) fn check(nodes: &Nodes) -> Result<()> {
    stdout_of(&mut nodes.command("helm", &["lint", "--strict", CHART]))?;
    for values in VALUES {
        let made = stdout_of(
            &mut nodes
                .command("helm", &[&["template", "some", CHART, "--namespace=default"], values].concat()),
        )?;
        // A dry run does not create the chart's namespace.
        let made = made.replace("namespace: siltstone-collectors", "namespace: default");
        nodes.would_take(&made).context(format!("apply the chart with {values:?}"))?;
    }
    let monitored = stdout_of(&mut nodes.command("helm", &["template", "some", CHART, MONITORED]))?;
    for kind in ["ServiceMonitor", "PodMonitor", "PrometheusRule"] {
        ensure!(monitored.contains(&format!("kind: {kind}\n")), "the chart makes no {kind} with {MONITORED}");
    }
    let render = |more: &[&str]| {
        stdout_of(
            &mut nodes
                .command("helm", &[&["template", "some", CHART, "--set=crds.install=false"], more].concat()),
        )
    };
    let openshift = render(&["--api-versions=security.openshift.io/v1"])?;
    ensure!(
        !openshift.contains("runAsUser") && openshift.contains("SILTSTONE_ASSIGNED_USER_IDS"),
        "the chart sets a user ID on OpenShift"
    );
    let reach = openshift.split("\n---").find(|object| object.contains("\n  name: siltstone-reach\n"));
    ensure!(reach.is_some_and(|role| role.contains("policy: keep")), "uninstalling removes siltstone-reach");
    let aggregated =
        |values: &[&str]| render(values).map(|objects| objects.matches("aggregate-to-edit").count());
    ensure!(
        aggregated(&["--set=editMayDelete=true"])? == aggregated(&[])? + 1,
        "editMayDelete adds no role to edit"
    );
    let second = render(&["--set=sharedRoles=false,watchNamespace=team"])?;
    let shared = second.lines().find(|line| line.starts_with("  name: siltstone-"));
    ensure!(
        shared.is_none() && second.contains("siltstone-operator-some"),
        "a second release conflicts with the first: {shared:?}"
    );
    for (value, name) in WRONG {
        match stdout_of(&mut nodes.command("helm", &["template", "some", CHART, value])) {
            Ok(_) => fail!("the schema takes {value}"),
            Err(error) => {
                ensure!(error.to_string().contains(name), "{value} was refused for another reason: {error}")
            }
        }
    }
    Ok(())
}

/// Checks that the API server accepts the samples. The CRDs must be installed.
pub(crate) fn check_samples(nodes: &Nodes) -> Result<()> {
    nodes.apply(
        &json!([{"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": SAMPLES_NAMESPACE}}]),
    )?;
    for name in SAMPLES {
        let sample = std::fs::read_to_string(root().join("deploy/samples").join(name))
            .context(format!("read {name}"))?;
        ensure!(!sample.contains("enforce: privileged"), "{name} lets editors mount the nodes' directories");
        // Use a different namespace than the quickstart's cluster, whose bucket is immutable.
        let sample = ["obs", "payments"].iter().fold(sample, |sample, namespace| {
            sample.replace(&format!("namespace: {namespace}}}"), &format!("namespace: {SAMPLES_NAMESPACE}}}"))
        });
        nodes.would_take(&sample).context(format!("apply {name}"))?;
    }
    Ok(())
}
