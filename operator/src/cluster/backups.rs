//! A cluster's scheduled backups, and the copy of its backups in another bucket. Neither affects readiness:
//! problems become warnings.
//!
//! Scheduled backups have no object of their own, so they stay in the store when the SearchCluster is
//! deleted.

use super::act::{StepError, StepExecutor};
use super::build::{Kind, backup_copy};
use super::dereference::is_of;
use super::names::{BACKUP, Component, SPEC_DIGEST};
use super::observed::BootstrapMode;
use super::pod::{has_failed, phase, problem, short, termination_text, time_of};
use super::spec_digests::digest;
use crate::backup::{BackupAction, next, own};
use crate::crd::{BackupsState, SearchBackupSpec, SearchCluster};
use crate::watched::{WatchCaches, of_cluster};
use k8s_openapi::api::core::v1::Pod;
use kube::ResourceExt;
use siltstone_proto::metadata::v1::Backup;
use std::time::Duration;

/// The prefix of the backups' names. The capital letter keeps them apart from those of any SearchBackup.
const PREFIX: &str = "Auto";
const SCHEDULE: &str = "0 2 * * *";
/// Covers a mistake that is noticed after a weekend, and delays purges by at most three days.
const KEEP: i32 = 3;
/// A leader election must not stall a rollout.
const LIST_TIMEOUT: Duration = Duration::from_secs(3);

/// Returns the state of the backups before any action, or `None` for a cluster that predates scheduled
/// backups and has not opted in. Upgrading the operator must not delay such a cluster's purges.
pub(super) fn backups_state(cluster: &SearchCluster) -> Option<BackupsState> {
    let status = cluster.status.as_ref().filter(|status| status.image.is_some());
    let before = status.and_then(|status| status.backups.clone());
    if status.is_some() && before.is_none() && cluster.spec.backups.is_none() {
        return None;
    }
    let spec = cluster.spec.backups.clone().unwrap_or_default();
    let schedule = if spec.enabled == Some(false) {
        String::new()
    } else {
        spec.schedule.unwrap_or_else(|| SCHEDULE.to_owned())
    };
    let before = before.unwrap_or_default();
    Some(match spec.copy_to {
        Some(_) => BackupsState { schedule, ..before },
        None => BackupsState { schedule, names: before.names, copied: None, copy_digest: None },
    })
}

/// The next action for the copy.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum CopyAction {
    Nothing,
    Start,
    /// Record the finished pod in the status. It is deleted only after that.
    Record,
    Delete,
}

/// `wanted` has the digests of the settings and of the backups, unless there is nothing to copy.
fn copy_action(wanted: Option<(&str, &str)>, pod: Option<&Pod>, recorded: Option<&str>) -> CopyAction {
    let is_wanted = |digest: Option<&str>| digest.and_then(|digest| digest.split_once('-')) == wanted;
    let Some(pod) = pod else {
        return if wanted.is_none() || is_wanted(recorded) { CopyAction::Nothing } else { CopyAction::Start };
    };
    let spec_digest = pod.annotations().get(SPEC_DIGEST).map_or("", String::as_str);
    match (wanted, phase(pod)) {
        _ if pod.metadata.deletion_timestamp.is_some() => CopyAction::Nothing,
        (Some(_), "Succeeded") if recorded != Some(spec_digest) => CopyAction::Record,
        (None, _) | (_, "Succeeded" | "Failed") => CopyAction::Delete,
        // A new backup does not interrupt a working copy, or a long first copy would never finish.
        (Some((settings, _)), _)
            if !spec_digest.starts_with(settings) || (has_failed(pod) && !is_wanted(Some(spec_digest))) =>
        {
            CopyAction::Delete
        }
        _ => CopyAction::Nothing,
    }
}

impl StepExecutor<'_> {
    /// Takes, removes or copies the backups that are due. Returns whether to check again soon.
    pub(super) async fn backups(
        &self,
        watched: &WatchCaches,
        state: &mut BackupsState,
        warnings: &mut Vec<String>,
    ) -> bool {
        let observed = &self.seen.observed;
        if !observed.group.as_ref().is_some_and(|group| group.is_live && group.rejection.is_none())
            || observed.start != Some(BootstrapMode::Join)
        {
            return false;
        }
        let pod =
            of_cluster(&watched.pods, self.names).into_iter().find(|pod| is_of(pod, Component::BackupCopy));
        let failure = pod
            .as_deref()
            .and_then(|pod| problem(pod).or_else(|| termination_text(pod).filter(|_| has_failed(pod))));
        warnings.extend(
            failure
                .map(|failure| short(&format!("backups are not copied to spec.backups.copyTo: {failure}"))),
        );
        let Ok(Ok(known)) = tokio::time::timeout(LIST_TIMEOUT, self.seen.members.backups()).await else {
            return true;
        };
        let outcome = match self.run_schedule(&known, state, warnings).await {
            Ok(false) => self.run_copy(&known, pod.as_deref(), state).await,
            outcome => outcome,
        };
        outcome.map_err(|error| warnings.push(short(&error.to_string()))).unwrap_or(false)
    }

    async fn run_schedule(
        &self,
        known: &[Backup],
        state: &mut BackupsState,
        warnings: &mut Vec<String>,
    ) -> Result<bool, StepError> {
        let keep = self.cluster.spec.backups.as_ref().and_then(|backups| backups.keep).unwrap_or(KEEP);
        let spec = SearchBackupSpec {
            cluster: String::new(),
            schedule: Some(state.schedule.clone()),
            keep: Some(keep),
            deletion_policy: None,
        };
        let own = own(PREFIX, &spec, known);
        state.names =
            own.iter().filter(|backup| backup.token.is_some()).map(|backup| backup.name.clone()).collect();
        if state.schedule.is_empty() {
            if !own.is_empty() {
                let warning = "scheduled backups are disabled, but the existing ones retain deleted and \
                               expired entries; remove them with siltstone metadata backups remove";
                warnings.push(warning.to_owned());
            }
            return Ok(false);
        }
        let created = self.cluster.metadata.creation_timestamp.as_ref().map_or(self.now, time_of);
        let action = next(PREFIX, &spec, created, known, self.now);
        let (verb, outcome) = match action {
            BackupAction::Take(name) => {
                (format!("take backup {name}"), self.seen.members.take_backup(&name).await)
            }
            BackupAction::Remove(name) => {
                (format!("remove backup {name}"), self.seen.members.remove_backup(&name).await)
            }
            BackupAction::Wait(_) => return Ok(true),
            BackupAction::Rest(_) => return Ok(false),
            BackupAction::Failed(message) => {
                warnings.push(format!("spec.backups: {message}"));
                return Ok(false);
            }
        };
        outcome.map(|()| true).map_err(|source| StepError::Group { verb, source })
    }

    async fn run_copy(
        &self,
        known: &[Backup],
        pod: Option<&Pod>,
        state: &mut BackupsState,
    ) -> Result<bool, StepError> {
        let mut completed: Vec<(i64, &str)> = known
            .iter()
            .filter(|backup| backup.token.is_some())
            .map(|backup| (backup.at_ms, backup.name.as_str()))
            .collect();
        completed.sort_unstable_by(|one, other| other.cmp(one));
        let target = self
            .cluster
            .spec
            .backups
            .as_ref()
            .and_then(|backups| backups.copy_to.as_ref())
            .filter(|_| !completed.is_empty());
        let (settings, backups) = (digest(&(target, &self.wanted.spec_digest.member)), digest(&completed));
        match (
            copy_action(
                target.map(|_| (settings.as_str(), backups.as_str())),
                pod,
                state.copy_digest.as_deref(),
            ),
            target,
            pod,
        ) {
            (CopyAction::Start, Some(target), _) => {
                let names: Vec<&str> = completed.iter().map(|(_, name)| *name).collect();
                self.writer
                    .apply(
                        self.names,
                        &backup_copy(
                            self.cluster,
                            self.image,
                            target,
                            &names,
                            &format!("{settings}-{backups}"),
                        ),
                    )
                    .await?;
            }
            (CopyAction::Record, _, Some(pod)) => {
                state.copied = pod.annotations().get(BACKUP).cloned();
                state.copy_digest = pod.annotations().get(SPEC_DIGEST).cloned();
            }
            (CopyAction::Delete, _, Some(pod)) => {
                self.writer.delete(self.names, Kind::Pod, &pod.name_any()).await?
            }
            _ => return Ok(false),
        }
        Ok(true)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::{Value, json};

    #[test]
    fn new_clusters_get_backups_and_upgraded_ones_opt_in() {
        let schedule = |backups: Value, status: Value| {
            let cluster = json!({"metadata": {}, "spec": {"store": {"bucket": "b"}, "backups": backups},
                "status": status});
            backups_state(&serde_json::from_value(cluster).unwrap()).map(|state| state.schedule)
        };
        let (upgraded, current) = (json!({"image": "a"}), json!({"image": "a", "backups": {"schedule": ""}}));
        assert_eq!(schedule(Value::Null, Value::Null).as_deref(), Some(SCHEDULE));
        assert_eq!(schedule(Value::Null, current.clone()).as_deref(), Some(SCHEDULE));
        assert_eq!(schedule(Value::Null, upgraded.clone()), None);
        assert_eq!(schedule(json!({}), upgraded).as_deref(), Some(SCHEDULE));
        assert_eq!(schedule(json!({"enabled": false}), current).as_deref(), Some(""));
    }

    #[test]
    fn a_copy_runs_once_and_is_interrupted_only_if_it_fails_or_its_settings_change() {
        let pod = |phase: &str, exit_code: i32| -> Pod {
            let container =
                json!({"name": "siltstone", "lastState": {"terminated": {"exitCode": exit_code}}});
            serde_json::from_value(json!({"metadata": {"annotations": {SPEC_DIGEST: "s-1"}},
                    "status": {"phase": phase, "containerStatuses": [container]}}))
            .unwrap()
        };
        let cases = [
            (Some(("s", "1")), None, Some("s-0"), CopyAction::Start),
            (Some(("s", "1")), None, Some("s-1"), CopyAction::Nothing),
            (Some(("s", "2")), Some(pod("Running", 0)), None, CopyAction::Nothing),
            (Some(("s", "1")), Some(pod("Running", 1)), None, CopyAction::Nothing),
            (Some(("s", "2")), Some(pod("Running", 1)), None, CopyAction::Delete),
            (Some(("t", "1")), Some(pod("Running", 0)), None, CopyAction::Delete),
            (Some(("s", "1")), Some(pod("Failed", 0)), None, CopyAction::Delete),
            (Some(("s", "2")), Some(pod("Succeeded", 0)), None, CopyAction::Record),
            (Some(("s", "1")), Some(pod("Succeeded", 0)), Some("s-1"), CopyAction::Delete),
            (None, Some(pod("Running", 0)), None, CopyAction::Delete),
            (None, None, Some("s-1"), CopyAction::Nothing),
        ];
        for (number, (wanted, pod, recorded, action)) in cases.into_iter().enumerate() {
            assert_eq!(copy_action(wanted, pod.as_ref(), recorded), action, "case {number}");
        }
    }
}
