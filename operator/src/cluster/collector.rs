//! Writes the collectors' DaemonSet and reports its state. No other part of the cluster waits for its pods.

use super::build::{Kind, ROTATED_SINCE, collector};
use super::names::{COLLECTOR_NAMESPACE, ResourceNames, SPEC_DIGEST};
use super::pod::time_of;
use super::reconcile::Context;
use crate::crd::SearchCluster;
use crate::watched::WatchCaches;
use futures::FutureExt;
use jiff::{SignedDuration, Timestamp};
use k8s_openapi::api::apps::v1::DaemonSet;
use kube::ResourceExt;
use kube::runtime::reflector::ObjectRef;
use std::sync::Arc;

/// The time that new collectors get to pull their image and start.
const STARTUP: SignedDuration = SignedDuration::from_mins(2);

fn daemon_set(watched: &WatchCaches, names: &ResourceNames) -> Option<Arc<DaemonSet>> {
    watched.collectors.as_ref()?.get(&ObjectRef::new(&names.collector()).within(COLLECTOR_NAMESPACE))
}

/// The names under which the DaemonSet is written.
fn location(names: &ResourceNames) -> ResourceNames {
    ResourceNames { namespace: COLLECTOR_NAMESPACE.to_owned(), cluster: names.cluster.clone() }
}

/// Makes the DaemonSet match the spec.
pub(super) async fn write(
    cluster: &SearchCluster,
    names: &ResourceNames,
    context: &Context,
) -> Result<(), String> {
    if cluster.collector().is_none() {
        return delete(names, context).await;
    }
    let watched = &context.watched;
    let Some(collectors) = &watched.collectors else {
        return Err("spec.collector requires the chart values admissionPolicy and sharedRoles".to_owned());
    };
    let authority = watched.config_maps.get(&ObjectRef::new(&names.authority()).within(&names.namespace));
    let authority = authority.as_ref().and_then(|map| map.data.as_ref()?.get("ca.crt"));
    // Before the first listing, an existing DaemonSet would lose its annotation.
    let Some(authority) = authority.filter(|_| collectors.wait_until_ready().now_or_never().is_some()) else {
        return Ok(());
    };
    let existing = daemon_set(watched, names);
    let annotation = |key: &str| existing.as_ref()?.annotations().get(key).cloned();
    // An earlier collector has sent the older rotated files, but has not kept their offsets.
    let since = annotation(ROTATED_SINCE).and_then(|since| since.parse().ok());
    match collector(cluster, authority, since.unwrap_or_else(|| context.now().as_second())) {
        Some(desired) if annotation(SPEC_DIGEST).as_ref() != Some(&desired.spec_digest) => {
            context.writer.apply(&location(names), &desired).await.map_err(|error| error.to_string())
        }
        _ => Ok(()),
    }
}

/// Deletes the DaemonSet, if there is one. It has no owner that Kubernetes could delete it with.
pub(super) async fn delete(names: &ResourceNames, context: &Context) -> Result<(), String> {
    let Some(set) = daemon_set(&context.watched, names) else { return Ok(()) };
    let deleted = context.writer.delete(&location(names), Kind::DaemonSet, &set.name_any()).await;
    deleted.map_err(|error| error.to_string())
}

/// Returns the ready and the desired number of collectors, and adds a warning if some are missing.
pub(super) fn summary(
    cluster: &SearchCluster,
    watched: &WatchCaches,
    now: Timestamp,
    warnings: &mut Vec<String>,
) -> Option<String> {
    let set = daemon_set(watched, &ResourceNames::of(cluster)).filter(|_| !cluster.spec.is_hibernated())?;
    let status = set.status.as_ref()?;
    let (ready, desired) = (status.number_ready, status.desired_number_scheduled);
    let created = set.metadata.creation_timestamp.as_ref().map_or(now, time_of);
    // A DaemonSet whose pods are rejected may never get its counts.
    if (ready < desired || ready == 0) && now.duration_since(created) > STARTUP {
        warnings.push(format!(
            "some nodes have no ready collector; see kubectl describe daemonset {} -n {COLLECTOR_NAMESPACE}",
            set.name_any()
        ));
    }
    Some(format!("{ready}/{desired}"))
}
