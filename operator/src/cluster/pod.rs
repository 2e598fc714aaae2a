//! Interprets a pod's status: readiness, uptime, and why it is not running.

use jiff::Timestamp;
use k8s_openapi::api::core::v1::{ContainerStateTerminated, ContainerStatus, Pod};
use k8s_openapi::apimachinery::pkg::apis::meta::v1::Time;

/// The maximum length of a pod message that is copied into the status.
const TEXT_MAX: usize = 400;
/// The same for the output of a restore, which includes the store's URL several times.
const REPORT_MAX: usize = 1_500;
/// The exit code of a restore that was not confirmed.
const UNCONFIRMED: i32 = 4;

/// Whether the pod is ready.
pub(super) fn is_ready(pod: &Pod) -> bool {
    let conditions = pod.status.as_ref().and_then(|status| status.conditions.as_ref());
    conditions.into_iter().flatten().any(|condition| condition.type_ == "Ready" && condition.status == "True")
}

/// Returns the milliseconds since the pod was last ready, or 0 if it is ready or its readiness is unknown.
pub(super) fn unready_for(pod: &Pod, now: Timestamp) -> u64 {
    let conditions = pod.status.as_ref().and_then(|status| status.conditions.as_ref());
    let unready = conditions
        .into_iter()
        .flatten()
        .find(|condition| condition.type_ == "Ready" && condition.status != "True");
    let since = unready.and_then(|condition| condition.last_transition_time.as_ref()).map(|time| time.0);
    since.and_then(|since| u64::try_from(now.as_millisecond() - since.as_millisecond()).ok()).unwrap_or(0)
}

/// Returns when the pod was created, became ready or unready, or was deleted, whichever is latest.
pub(super) fn readiness_changed_at(pod: &Pod) -> Option<Timestamp> {
    let conditions = pod.status.iter().flat_map(|status| status.conditions.iter().flatten());
    let ready = conditions.filter(|condition| condition.type_ == "Ready");
    let times = ready.filter_map(|condition| condition.last_transition_time.as_ref());
    times.chain(&pod.metadata.creation_timestamp).chain(&pod.metadata.deletion_timestamp).map(time_of).max()
}

/// Converts a time of the Kubernetes API, whose types use another version of jiff.
pub(super) fn time_of(time: &Time) -> Timestamp {
    Timestamp::from_second(time.0.as_second()).unwrap_or_default()
}

/// Returns the pod's phase, or an empty string if it is unknown.
pub(super) fn phase(pod: &Pod) -> &str {
    pod.status.as_ref().and_then(|status| status.phase.as_deref()).unwrap_or_default()
}

fn main_container(pod: &Pod) -> Option<&ContainerStatus> {
    pod.status.as_ref()?.container_statuses.as_ref()?.iter().find(|container| container.name == "siltstone")
}

/// Milliseconds since its process started.
pub(super) fn runs_since(pod: &Pod, now: Timestamp) -> Option<u64> {
    let started = main_container(pod)?.state.as_ref()?.running.as_ref()?.started_at.as_ref()?.0;
    u64::try_from(now.as_millisecond() - started.as_millisecond()).ok()
}

/// Returns the reason why the pod is not running, if any.
pub(super) fn problem(pod: &Pod) -> Option<String> {
    let conditions = pod.status.as_ref().and_then(|status| status.conditions.as_ref());
    let unscheduled = conditions
        .into_iter()
        .flatten()
        .find(|condition| condition.type_ == "PodScheduled" && condition.status == "False");
    if let Some(condition) = unscheduled {
        return Some(short(&format!(
            "pod cannot be scheduled: {}",
            condition.message.clone().unwrap_or_default()
        )));
    }
    if let Some((_, cause)) = oom_kill(pod).filter(|_| !is_ready(pod)) {
        return Some(cause);
    }
    if let Some(cause) = sidecar_failure(pod) {
        return Some(cause);
    }
    let waiting = main_container(pod)?.state.as_ref()?.waiting.as_ref();
    let reason = waiting
        .and_then(|waiting| waiting.reason.clone())
        .filter(|reason| reason != "ContainerCreating" && reason != "PodInitializing");
    let reported = termination_text(pod);
    match (reason, reported) {
        (Some(reason), Some(reported)) => Some(short(&format!("{reason}: {reported}"))),
        (Some(reason), None) => Some(short(&format!(
            "{reason}: {}",
            waiting.and_then(|waiting| waiting.message.clone()).unwrap_or_default()
        ))),
        (None, _) => None,
    }
}

/// A sidecar that cannot start keeps the main container from starting, without a reason in its status.
fn sidecar_failure(pod: &Pod) -> Option<String> {
    pod.status.as_ref()?.init_container_statuses.iter().flatten().find_map(|sidecar| {
        let waiting = sidecar.state.as_ref()?.waiting.as_ref()?;
        let reason = waiting
            .reason
            .as_deref()
            .filter(|reason| !["ContainerCreating", "PodInitializing"].contains(reason))?;
        Some(short(&format!(
            "container {}: {reason}: {}",
            sidecar.name,
            waiting.message.as_deref().unwrap_or_default()
        )))
    })
}

fn last_end(pod: &Pod) -> Option<&ContainerStateTerminated> {
    let container = main_container(pod)?;
    let ended = |state: &'_ Option<k8s_openapi::api::core::v1::ContainerState>| {
        state.as_ref().is_some_and(|state| state.terminated.is_some())
    };
    let state = if ended(&container.state) { &container.state } else { &container.last_state };
    state.as_ref()?.terminated.as_ref()
}

/// Returns the time and a description of the container's last exit, if it was an OOM kill. Its last output
/// would not show that.
pub(super) fn oom_kill(pod: &Pod) -> Option<(Option<Timestamp>, String)> {
    let end = last_end(pod).filter(|end| end.reason.as_deref() == Some("OOMKilled"))?;
    let limit = pod
        .spec
        .as_ref()
        .and_then(|spec| spec.containers.first()?.resources.as_ref()?.limits.as_ref()?.get("memory"));
    let limit = limit.map_or_else(String::new, |limit| format!(" at its memory limit of {}", limit.0));
    Some((end.finished_at.as_ref().map(time_of), format!("OOMKilled{limit}; raise resources.limits.memory")))
}

/// Explains a failed restore in terms of the SearchCluster instead of the command's flags.
pub(super) fn restore_failure(pod: &Pod) -> String {
    let Some(end) = last_end(pod).filter(|end| end.exit_code == UNCONFIRMED) else {
        let text =
            oom_kill(pod).map(|(_, cause)| cause).or_else(|| termination_text(pod)).unwrap_or_default();
        let text = text.replace("pass --yes --owner ", "set spec.restoreFrom.owner to ");
        return cut(&text.replace("pass --undo-deletes", "set spec.restoreFrom.undoDeletes"), REPORT_MAX);
    };
    let report: Vec<&str> = end
        .message
        .as_deref()
        .unwrap_or_default()
        .lines()
        .filter(|line| !line.starts_with("error: "))
        .collect();
    let advice = "nothing was restored, because the store has an owner. To supersede it permanently, set \
                  spec.restoreFrom.owner to its incarnation";
    cut(&format!("{advice}. Dry run: {}", report.join("; ").replace(",;", ",")), REPORT_MAX)
}

/// Whether the container's last exit was an error.
pub(super) fn has_failed(pod: &Pod) -> bool {
    last_end(pod).is_some_and(|end| end.exit_code != 0)
}

/// Returns the container's last termination message.
pub(super) fn termination_text(pod: &Pod) -> Option<String> {
    let end = last_end(pod)?;
    let message = end.message.clone().unwrap_or_default();
    let message = message.trim();
    // Log lines precede the error, and its causes can contain the same prefix.
    let error = message
        .rsplit_once("\nerror: ")
        .map(|(_, error)| error)
        .or_else(|| message.strip_prefix("error: "))
        .unwrap_or(message);
    match (error.is_empty(), end.reason.as_deref()) {
        (false, _) => Some(error.to_owned()),
        (true, Some(reason)) if reason != "Error" && reason != "Completed" => Some(reason.to_owned()),
        _ => None,
    }
}

/// Collapses text to one line and truncates it for a status.
pub(super) fn short(text: &str) -> String {
    cut(text, TEXT_MAX)
}

fn cut(text: &str, chars_max: usize) -> String {
    let line = text.split_whitespace().collect::<Vec<_>>().join(" ");
    match line.char_indices().nth(chars_max) {
        Some((end, _)) => format!("{}…", &line[..end]),
        None => line,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::{Value, json};

    fn crashed(end: &Value) -> Pod {
        let container = json!({"name": "siltstone", "state": {"waiting": {"reason": "CrashLoopBackOff"}},
            "lastState": {"terminated": end}});
        let spec =
            json!({"containers": [{"name": "siltstone", "resources": {"limits": {"memory": "24Mi"}}}]});
        serde_json::from_value(json!({"spec": spec, "status": {"containerStatuses": [container]}})).unwrap()
    }

    #[test]
    fn an_oom_kill_is_reported_instead_of_the_last_output() {
        let pod = crashed(&json!({"reason": "OOMKilled", "exitCode": 137, "message": "siltstone ready"}));
        assert!(problem(&pod).unwrap().starts_with("OOMKilled at its memory limit of 24Mi"));
    }

    #[test]
    fn an_error_is_reported_with_all_its_causes_and_without_log_lines() {
        let error = "cannot reach http://s3: io error: connection refused";
        for log in ["", "WARN retrying after error: timeout\n"] {
            assert_eq!(
                termination_text(&crashed(
                    &json!({"exitCode": 1, "message": format!("{log}error: {error}\n")})
                ))
                .unwrap(),
                error
            );
        }
    }

    #[test]
    fn a_failed_restore_names_the_field_to_set_and_the_owner() {
        let message = "s3://logs is owned by incarnation 5a\nIT MAY STILL BE RUNNING\nerror: no changes \
                       made: pass --yes --owner 5a to proceed\n";
        let unconfirmed = restore_failure(&crashed(&json!({"exitCode": 4, "message": message})));
        assert!(
            unconfirmed.contains("spec.restoreFrom.owner")
                && unconfirmed.ends_with("incarnation 5a; IT MAY STILL BE RUNNING"),
            "{unconfirmed}"
        );
        assert!(
            restore_failure(&crashed(&json!({"exitCode": 1, "message": message})))
                .contains("set spec.restoreFrom.owner to 5a")
        );
    }
}
