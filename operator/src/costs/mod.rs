//! Costs: tells each cluster its prices, pods and teams (`settings`), and has its indexers answer each `CostReport` (`report`).
//!
//! What is deliberately not here: usage and arithmetic. Indexers keep the one and do the other, also while no operator runs.

mod plan;
mod report;
mod settings;

use crate::cluster::Context;
use k8s_openapi::api::core::v1::Pod;
use kube::ResourceExt;
use std::sync::Arc;

/// Runs until the streams end, which they don't.
pub(crate) async fn run(context: Arc<Context>) {
    context.watched.ready().await;
    tokio::join!(report::run(context.clone()), settings::run(&context));
}

fn component_of(pod: &Pod) -> &str {
    pod.labels().get("app.kubernetes.io/component").map_or("", String::as_str)
}

fn is_ready(pod: &Pod) -> bool {
    let mut conditions = pod.status.iter().flat_map(|status| status.conditions.iter().flatten());
    pod.metadata.deletion_timestamp.is_none() && conditions.any(|condition| condition.type_ == "Ready" && condition.status == "True")
}
