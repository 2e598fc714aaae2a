//! What is shown when something failed: pods, events, and what the operator and the cluster's pods logged last.

use crate::nodes::Nodes;

/// What kubectl is asked, one after the other.
const QUESTIONS: [&[&str]; 6] = [
    &["get", "nodes,pods,persistentvolumeclaims", "--all-namespaces", "-o", "wide"],
    &["get", "searchclusters,searchbackups,lognamespaces,costreports", "--all-namespaces", "-o", "yaml"],
    &["get", "events", "--all-namespaces", "--sort-by=.metadata.creationTimestamp"],
    &["logs", "--namespace=siltstone-system", "--selector=app.kubernetes.io/component=operator", "--prefix", "--tail=80"],
    &["logs", "--namespace=obs", "--selector=app.kubernetes.io/name=siltstone", "--prefix", "--tail=40"],
    &["logs", "--namespace=obs", "--selector=app.kubernetes.io/name=collector", "--prefix", "--tail=20"],
];

/// Only the end of what is long is of use.
const LINES_MAX: usize = 150;

/// Prints all that is known.
pub(crate) fn show(nodes: &Nodes) {
    for question in QUESTIONS {
        println!("\n── kubectl {}", question.join(" "));
        match nodes.kubectl(question) {
            Ok(answer) => {
                let lines: Vec<&str> = answer.lines().collect();
                println!("{}", lines[lines.len().saturating_sub(LINES_MAX)..].join("\n"));
            }
            Err(error) => println!("{error}"),
        }
    }
    println!();
}
