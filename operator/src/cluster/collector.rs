//! Reports the state of the collector, whose pods no other part of the cluster waits for.

use super::names::{Component, ResourceNames};
use super::pod::time_of;
use crate::watched::{WatchCaches, of_cluster};
use jiff::{SignedDuration, Timestamp};

/// The time that new collectors get to pull their image and start.
const STARTUP: SignedDuration = SignedDuration::from_mins(2);

/// Returns the ready and the desired number of collectors, and adds a warning if some are missing.
pub(super) fn summary(
    watched: &WatchCaches,
    names: &ResourceNames,
    now: Timestamp,
    warnings: &mut Vec<String>,
) -> Option<String> {
    let set = of_cluster(&watched.daemon_sets, names).pop()?;
    let status = set.status.as_ref()?;
    let (ready, desired) = (status.number_ready, status.desired_number_scheduled);
    let created = set.metadata.creation_timestamp.as_ref().map_or(now, time_of);
    // A DaemonSet whose pods are rejected may never get its counts.
    if (ready < desired || ready == 0) && now.duration_since(created) > STARTUP {
        let (name, namespace) = (names.of_component(Component::Collector), &names.namespace);
        let hint = match status.current_number_scheduled < desired.max(1) {
            true => ". Its namespace must have the Pod Security level privileged",
            false => "",
        };
        warnings.push(format!(
            "some nodes have no ready collector; see kubectl describe daemonset {name} -n {namespace}{hint}"
        ));
    }
    Some(format!("{ready}/{desired}"))
}
