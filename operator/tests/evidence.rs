//! Diagnostics for a failed test: pods, events, and the latest logs of the operator and the cluster's pods.

use crate::nodes::Nodes;

/// The kubectl commands to run.
const QUESTIONS: [&[&str]; 6] = [
    &["get", "nodes,pods,persistentvolumeclaims", "--all-namespaces", "-o", "wide"],
    &["get", "searchclusters,searchbackups,lognamespaces,costreports", "--all-namespaces", "-o", "yaml"],
    &["get", "events", "--all-namespaces", "--sort-by=.metadata.creationTimestamp"],
    &[
        "logs",
        "--namespace=siltstone-system",
        "--selector=app.kubernetes.io/component=operator",
        "--prefix",
        "--tail=80",
    ],
    &["logs", "--namespace=obs", "--selector=app.kubernetes.io/name=siltstone", "--prefix", "--tail=40"],
    &[
        "logs",
        "--namespace=siltstone-collectors",
        "--selector=app.kubernetes.io/component=collector",
        "--prefix",
        "--tail=20",
    ],
];

/// Only the end of long output is useful.
const LINES_MAX: usize = 150;

/// Prints all diagnostics.
pub(crate) fn show(nodes: &Nodes) {
    for question in QUESTIONS {
        println!("\n── kubectl {}", question.join(" "));
        match nodes.kubectl(question) {
            Ok(output) => {
                let lines: Vec<&str> = output.lines().collect();
                println!("{}", lines[lines.len().saturating_sub(LINES_MAX)..].join("\n"));
            }
            Err(error) => println!("{error}"),
        }
    }
    println!();
}
