//! What is done to a cluster on nodes of our own. Each fault ends only after writes and reads have succeeded in spite of it.

use crate::failure::Result;
use crate::oracle::Oracle;
use crate::quickstart::{Pod, Quickstart};
use crate::wait::{LONG, until};
use std::time::Duration;

/// Past every lease: that of ten seconds, and as long again under a leader that was elected meanwhile. The liveness probe waits longer.
pub(crate) const PAST_LEASES: Duration = Duration::from_secs(25);

/// Kills the process of a pod, and waits until Kubernetes has started another.
pub(crate) async fn kill(quickstart: Quickstart<'_>, oracle: &Oracle, pod: &Pod) -> Result<()> {
    quickstart.nodes.signal_pod("KILL", &pod.uid)?;
    oracle.works().await?;
    let has_restarted = |now: &Pod| now.restarts > pod.restarts && now.is_ready;
    until("the pod runs again", LONG, async || Ok(quickstart.pods()?.get(&pod.name).is_some_and(has_restarted).then_some(()))).await
}

/// Stops the process of a pod past every lease, and lets it go on with all that it believed before.
pub(crate) async fn pause(quickstart: Quickstart<'_>, oracle: &Oracle, pod: &Pod) -> Result<()> {
    quickstart.nodes.signal_pod("STOP", &pod.uid)?;
    let (worked, ()) = tokio::join!(oracle.works(), tokio::time::sleep(PAST_LEASES));
    worked.and(quickstart.nodes.signal_pod("CONT", &pod.uid))
}

/// Cuts the power of a node for so long at least.
pub(crate) async fn lose_node(quickstart: Quickstart<'_>, oracle: &Oracle, node: &str, away: Duration) -> Result<()> {
    quickstart.nodes.lose(node)?;
    let (worked, ()) = tokio::join!(oracle.works(), tokio::time::sleep(away));
    worked?;
    quickstart.nodes.bring_back()
}
