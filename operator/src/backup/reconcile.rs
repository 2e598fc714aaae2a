//! Reconciles a `SearchBackup`: performs one action, and writes the status if it has changed.
//!
//! A finalizer keeps the object until its backups are removed, because nothing else tracks them. It is
//! dropped if the cluster no longer exists, or after two minutes, so that it never blocks the deletion of a
//! namespace.

use super::plan::{BackupAction, is_older, next, own};
use crate::cluster::names::MANAGER;
use crate::cluster::{Context, kube_error_text, short_number};
use crate::crd::{BackupStatus, Condition, SearchBackup, SearchCluster, TakenBackup};
use futures::{FutureExt, StreamExt};
use jiff::{SignedDuration, Timestamp};
use kube::api::{Patch, PatchParams};
use kube::runtime::controller::Action;
use kube::runtime::reflector::ObjectRef;
use kube::runtime::{Controller, watcher};
use kube::{Api, CustomResourceExt, ResourceExt};
use serde_json::json;
use siltstone_core::ErrorKind;
use siltstone_metadata_client::admin::{AdminError, GroupAdmin};
use siltstone_proto::metadata::v1::Backup;
use std::sync::Arc;
use std::time::{Duration, Instant};

const FINALIZER: &str = "siltstone.dev/backups";
/// How long deletion of an object waits for its backups to be removed.
const REMOVAL_MAX: SignedDuration = SignedDuration::from_mins(2);
const SOON: Duration = Duration::from_secs(1);
const AFTER_FAILURE: Duration = Duration::from_secs(10);
const AT_REST: Duration = Duration::from_secs(600);

/// An error that aborted a reconciliation.
#[derive(Debug, thiserror::Error)]
#[error("failed to update SearchBackup {name}: {}", kube_error_text(.source))]
struct BackupError {
    name: String,
    source: Box<kube::Error>,
}

impl BackupError {
    const fn kind(&self) -> ErrorKind {
        ErrorKind::Unavailable
    }
}

/// Runs forever: the watch streams never end.
pub(crate) async fn run(api: Api<SearchBackup>, context: Arc<Context>) {
    let reconcile_once = |backup, context: Arc<Context>| {
        async move {
            let began = Instant::now();
            let outcome = reconcile(backup, &context).await;
            context.writer.metrics.record_reconcile("SearchBackup", outcome.is_ok(), began.elapsed());
            outcome
        }
        .boxed()
    };
    let failed = |_: Arc<SearchBackup>, error: &BackupError, _: Arc<Context>| {
        tracing::warn!(%error, kind = ?error.kind(), "failed to reconcile a SearchBackup; retrying");
        Action::requeue(AFTER_FAILURE)
    };
    Controller::new(api, watcher::Config::default())
        .run(reconcile_once, failed, context)
        .for_each(|_| async {})
        .await;
}

async fn reconcile(backup: Arc<SearchBackup>, context: &Context) -> Result<Action, BackupError> {
    context.watched.ready().await;
    let namespace = backup.namespace().unwrap_or_default();
    let cluster = context
        .watched
        .clusters
        .get(&ObjectRef::<SearchCluster>::new(&backup.spec.cluster).within(&namespace));
    let cluster = cluster.filter(|cluster| cluster.metadata.deletion_timestamp.is_none());
    let has_finalizer = backup.finalizers().iter().any(|name| name == FINALIZER);
    if let Some(deleted) = &backup.metadata.deletion_timestamp {
        if !has_finalizer {
            return Ok(Action::await_change());
        }
        let waited =
            context.now().duration_since(Timestamp::from_second(deleted.0.as_second()).unwrap_or_default());
        let removed = match cluster {
            Some(cluster) if backup.spec.deletes() => {
                remove_all(&backup, &context.members(&cluster).await).await
            }
            _ => Ok(()),
        };
        return match removed {
            Err(error) if waited < REMOVAL_MAX => {
                tracing::warn!(%error, backup = backup.name_any(), "failed to remove a backup; retrying");
                Ok(Action::requeue(SOON))
            }
            outcome => {
                if let Err(error) = outcome {
                    tracing::warn!(%error, backup = backup.name_any(),
                        "gave up removing a backup; run siltstone metadata backups remove");
                }
                set_finalizer(&backup, context, false).await?;
                Ok(Action::await_change())
            }
        };
    }
    if has_finalizer != backup.spec.deletes() {
        set_finalizer(&backup, context, backup.spec.deletes()).await?;
    }
    let (status, wait) = match cluster {
        None => {
            let message = format!("SearchCluster {} not found in namespace {namespace}", backup.spec.cluster);
            (waiting(&backup, message, context.now()), AFTER_FAILURE)
        }
        Some(cluster) => advance(&backup, &context.members(&cluster).await, context.now()).await,
    };
    write_status(&backup, context, status).await?;
    Ok(Action::requeue(wait))
}

/// Performs the next action. Returns the new status and the requeue delay.
async fn advance(backup: &SearchBackup, group: &GroupAdmin, now: Timestamp) -> (BackupStatus, Duration) {
    let name = backup.name_any();
    let known = match group.backups().await {
        Ok(known) => known,
        Err(error) => return (waiting(backup, error.to_string(), now), AFTER_FAILURE),
    };
    let step = next(&name, &backup.spec, created(backup), &known, now);
    let outcome = match &step {
        BackupAction::Take(name) => group.take_backup(name).await,
        BackupAction::Remove(name) => group.remove_backup(name).await,
        _ => Ok(()),
    };
    let of = |phase, message| status(backup, phase, message, &own(&name, &backup.spec, &known), now);
    match (step, outcome) {
        (_, Err(error)) => (of("Waiting", Some(error.to_string())), AFTER_FAILURE),
        (BackupAction::Take(_) | BackupAction::Wait(_), Ok(())) => (of("Taking", None), SOON),
        (BackupAction::Remove(_), Ok(())) => (of("Done", None), SOON),
        (BackupAction::Failed(message), Ok(())) => (of("Failed", Some(message)), AT_REST),
        (BackupAction::Rest(due), Ok(())) => {
            let wait =
                due.map_or(AT_REST, |due| Duration::try_from(due.duration_since(now)).unwrap_or(SOON) + SOON);
            let is_first = own(&name, &backup.spec, &known).is_empty();
            let message = due.filter(|_| is_first).map(|due| format!("the first backup is due at {due}"));
            (of(if is_first { "Waiting" } else { "Done" }, message), wait.min(AT_REST))
        }
    }
}

/// Returns the status while the backups cannot be listed. It retains the known backups, because a user who
/// lost the cluster needs them to restore.
fn waiting(backup: &SearchBackup, message: String, now: Timestamp) -> BackupStatus {
    let before = backup.status.clone().unwrap_or_default();
    let ready = Condition::new(
        "Ready",
        before.newest.is_some(),
        "Waiting",
        message.clone(),
        backup.metadata.generation,
    );
    let conditions = vec![ready.after(&before.conditions, now)];
    BackupStatus { phase: "Waiting".to_owned(), message: Some(message), conditions, ..before }
}

fn status(
    backup: &SearchBackup,
    phase: &str,
    message: Option<String>,
    own: &[&Backup],
    now: Timestamp,
) -> BackupStatus {
    let before = backup.status.clone().unwrap_or_default();
    let made: Vec<&&Backup> = own.iter().filter(|backup| backup.token.is_some()).collect();
    let at = |backup: &Backup| Timestamp::from_second(backup.at_ms / 1_000).unwrap_or_default().to_string();
    let is_ready = !made.is_empty() && phase != "Failed";
    let ready = Condition::new(
        "Ready",
        is_ready,
        phase,
        message.clone().unwrap_or_default(),
        backup.metadata.generation,
    );
    BackupStatus {
        phase: phase.to_owned(),
        message,
        newest: made.first().map(|backup| backup.name.clone()),
        taken_at: made.first().map(|backup| at(backup)),
        keeps: made.first().map(|backup| short_number(backup.object_bytes, "B")),
        backups: made
            .iter()
            .map(|backup| TakenBackup { name: backup.name.clone(), taken_at: at(backup) })
            .collect(),
        conditions: vec![ready.after(&before.conditions, now)],
    }
}

/// Returns the object's creation time.
fn created(backup: &SearchBackup) -> Timestamp {
    let created = backup
        .metadata
        .creation_timestamp
        .as_ref()
        .and_then(|time| Timestamp::from_second(time.0.as_second()).ok());
    created.unwrap_or_default()
}

/// Removes all backups of an object.
async fn remove_all(backup: &SearchBackup, group: &GroupAdmin) -> Result<(), AdminError> {
    let known = group.backups().await?;
    for own in own(&backup.name_any(), &backup.spec, &known) {
        if !is_older(&backup.spec, created(backup), own) {
            group.remove_backup(&own.name).await?;
        }
    }
    Ok(())
}

async fn set_finalizer(backup: &SearchBackup, context: &Context, present: bool) -> Result<(), BackupError> {
    let mut finalizers: Vec<&String> = backup.finalizers().iter().filter(|name| *name != FINALIZER).collect();
    let own = FINALIZER.to_owned();
    finalizers.extend(present.then_some(&own));
    // Include the resource version, so that a concurrent change to the list is not lost.
    let fields =
        json!({ "metadata": { "finalizers": finalizers, "resourceVersion": backup.resource_version() } });
    let written =
        api(backup, context).patch(&backup.name_any(), &PatchParams::default(), &Patch::Merge(&fields)).await;
    done(backup, written.map(drop))
}

async fn write_status(
    backup: &SearchBackup,
    context: &Context,
    status: BackupStatus,
) -> Result<(), BackupError> {
    if backup.status.as_ref() == Some(&status) {
        return Ok(());
    }
    let resource = SearchBackup::api_resource();
    let body = json!({ "apiVersion": resource.api_version, "kind": resource.kind,
        "metadata": { "name": backup.name_any() }, "status": status });
    let written = api(backup, context)
        .patch_status(&backup.name_any(), &PatchParams::apply(MANAGER).force(), &Patch::Apply(&body))
        .await;
    context.writer.metrics.status_write(written.is_ok());
    done(backup, written.map(drop))
}

fn api(backup: &SearchBackup, context: &Context) -> Api<SearchBackup> {
    Api::namespaced(context.writer.client.clone(), &backup.namespace().unwrap_or_default())
}

fn done(backup: &SearchBackup, outcome: kube::Result<()>) -> Result<(), BackupError> {
    match outcome {
        // Deleted in the meantime.
        Err(kube::Error::Api(status)) if status.code == 404 => Ok(()),
        outcome => {
            outcome.map_err(|source| BackupError { name: backup.name_any(), source: Box::new(source) })
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_backup_is_still_named_when_its_cluster_is_gone() {
        let backup: SearchBackup = serde_json::from_value(json!({"apiVersion": "siltstone.dev/v1alpha1",
            "kind": "SearchBackup",
            "metadata": {"name": "monday"}, "spec": {"cluster": "logs"},
            "status": {"phase": "Done", "newest": "monday"}}))
        .unwrap();
        let status = waiting(&backup, "there is no SearchCluster logs".to_owned(), Timestamp::UNIX_EPOCH);
        assert_eq!(
            (status.phase.as_str(), status.newest.as_deref(), status.conditions[0].status.as_str()),
            ("Waiting", Some("monday"), "True")
        );
    }
}
