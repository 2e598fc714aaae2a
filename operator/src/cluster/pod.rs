//! Interprets a pod's status: readiness, uptime, and why it is not running.

use jiff::Timestamp;
use k8s_openapi::api::core::v1::{ContainerStateTerminated, ContainerStatus, Pod};

/// The maximum length of a pod message that is copied into the status.
const TEXT_MAX: usize = 400;

/// Whether the pod is ready.
pub(super) fn is_ready(pod: &Pod) -> bool {
    let conditions = pod.status.as_ref().and_then(|status| status.conditions.as_ref());
    conditions.into_iter().flatten().any(|condition| condition.type_ == "Ready" && condition.status == "True")
}

/// Returns the milliseconds since the pod was last ready, or 0 if it is ready or its readiness is unknown.
pub(super) fn unready_for(pod: &Pod, now: Timestamp) -> u64 {
    let conditions = pod.status.as_ref().and_then(|status| status.conditions.as_ref());
    let unready = conditions.into_iter().flatten().find(|condition| condition.type_ == "Ready" && condition.status != "True");
    let since = unready.and_then(|condition| condition.last_transition_time.as_ref()).map(|time| time.0);
    since.and_then(|since| u64::try_from(now.as_millisecond() - since.as_millisecond()).ok()).unwrap_or(0)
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
pub(super) fn trouble(pod: &Pod) -> Option<String> {
    let conditions = pod.status.as_ref().and_then(|status| status.conditions.as_ref());
    let unscheduled = conditions.into_iter().flatten().find(|condition| condition.type_ == "PodScheduled" && condition.status == "False");
    if let Some(condition) = unscheduled {
        return Some(short(&format!("pod cannot be scheduled: {}", condition.message.clone().unwrap_or_default())));
    }
    let waiting = main_container(pod)?.state.as_ref()?.waiting.as_ref();
    let reason = waiting.and_then(|waiting| waiting.reason.clone()).filter(|reason| reason != "ContainerCreating" && reason != "PodInitializing");
    let said = termination_text(pod);
    match (reason, said) {
        (Some(reason), Some(said)) => Some(short(&format!("{reason}: {said}"))),
        (Some(reason), None) => Some(short(&format!("{reason}: {}", waiting.and_then(|waiting| waiting.message.clone()).unwrap_or_default()))),
        (None, _) => None,
    }
}

fn last_end(pod: &Pod) -> Option<&ContainerStateTerminated> {
    let container = main_container(pod)?;
    let ended = |state: &'_ Option<k8s_openapi::api::core::v1::ContainerState>| state.as_ref().is_some_and(|state| state.terminated.is_some());
    let state = if ended(&container.state) { &container.state } else { &container.last_state };
    state.as_ref()?.terminated.as_ref()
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
    // Use the text from the error onwards. Log lines precede it.
    let error = message.rfind("error: ").map_or(message, |at| &message[at + "error: ".len()..]);
    match (error.is_empty(), end.reason.as_deref()) {
        (false, _) => Some(error.to_owned()),
        (true, Some(reason)) if reason != "Error" && reason != "Completed" => Some(reason.to_owned()),
        _ => None,
    }
}

/// Collapses text to one line and truncates it for a status.
pub(super) fn short(text: &str) -> String {
    let line = text.split_whitespace().collect::<Vec<_>>().join(" ");
    match line.char_indices().nth(TEXT_MAX) {
        Some((end, _)) => format!("{}…", &line[..end]),
        None => line,
    }
}
