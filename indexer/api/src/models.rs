//! Model management for cluster administrators.

use super::status::status_of;
use siltstone_core::{CallerScope, ErrorKind, ModelId};
use siltstone_embedder::Embedder;
use siltstone_format::manifest::{Manifest, ModelRecord, ModelState};
use siltstone_indexer::Indexer;
use siltstone_metadata_client::{ClientError, MetadataClientExt};
use siltstone_proto::v1::ModelStatus;
use siltstone_runtime::models::open as open_model;
use siltstone_runtime::roles::Role;
use siltstone_search::native::not_administered;
use std::path::{Path, PathBuf};
use tonic::Status;

/// Checks that the caller administers all namespaces. Models affect the results and costs of every tenant.
#[allow(clippy::result_large_err, reason = "tonic's services return statuses by value")]
pub(super) fn check_administers_all(scope: &CallerScope, manifest: &Manifest, what: &str) -> Result<(), Status> {
    match not_administered(scope, manifest) {
        // If no namespace exists yet, every caller would pass the check.
        None if !scope.is_administrator() => {
            Err(Status::permission_denied(format!("permission denied: cannot {what}: {} does not administer any namespace", scope.principal())))
        }
        None => Ok(()),
        Some(name) if scope.may_read(name) => {
            Err(Status::permission_denied(format!("permission denied: cannot {what}: {} does not administer namespace {name:?}", scope.principal())))
        }
        // Do not reveal the name of a namespace that the caller cannot read.
        Some(_) => {
            Err(Status::permission_denied(format!("permission denied: cannot {what}: {} does not administer all namespaces", scope.principal())))
        }
    }
}

pub(super) async fn list(indexer: &Indexer, scope: &CallerScope) -> Vec<ModelStatus> {
    let manifest = indexer.views().metadata().manifest();
    let mut statuses = Vec::new();
    for model in manifest.models.values() {
        statuses.push(status_of_model(indexer, &manifest, model, |name| scope.may_read(name)).await);
    }
    statuses
}

pub(super) async fn add(indexer: &Indexer, path: &str) -> Result<ModelStatus, Status> {
    if path.is_empty() || !Path::new(path).is_absolute() {
        return Err(Status::invalid_argument(format!("failed to add the model: {path:?} is not an absolute path to a directory on the server")));
    }
    let folder = PathBuf::from(path);
    let opened = tokio::task::spawn_blocking(move || open_model(&folder));
    let model = opened.await.map_err(|_| Status::internal("failed to add the model: the loading thread ended unexpectedly; see the server log"))?;
    let model = model.map_err(|error| Status::invalid_argument(format!("failed to add the model: {error}")))?;
    let dimension = u16::try_from(model.dimension())
        .map_err(|_| Status::invalid_argument(format!("failed to add the model: {} dimensions are too many", model.dimension())))?;
    let metadata = indexer.views().metadata();
    let token = metadata.add_model(model.id(), dimension, path).await.map_err(refused)?;
    let manifest = metadata.wait_for(token.index).await.map_err(refused)?;
    let record = manifest.models.get(model.id()).ok_or_else(|| Status::aborted("failed to add the model: it was removed concurrently"))?;
    Ok(status_of_model(indexer, &manifest, record, |_| true).await)
}

pub(super) async fn serve(indexer: &Indexer, id: &str, is_forced: bool) -> Result<(), Status> {
    let id = model_id(id)?;
    let metadata = indexer.views().metadata();
    let manifest = metadata.manifest();
    if let Some(record) = manifest.models.get(&id)
        && record.state == ModelState::Filling
        && !is_forced
    {
        // Only a member with the embed role knows whether all vectors exist.
        if indexer.cluster().members(Role::Embed).is_empty() {
            indexer.roles().check(Role::Embed).map_err(|error| status_of(error.kind(), &error))?;
        }
        let status = status_of_model(indexer, &manifest, record, |_| true).await;
        if !status.is_complete {
            return Err(Status::failed_precondition(format!(
                "cannot use model {id}: {} patterns have no vector for it yet; wait (`siltstone model list` shows the progress), or use --force",
                status.patterns_waiting
            )));
        }
    }
    metadata.use_model(&id).await.map_err(refused)?;
    Ok(())
}

pub(super) async fn remove(indexer: &Indexer, id: &str) -> Result<(), Status> {
    let id = model_id(id)?;
    let metadata = indexer.views().metadata();
    if !metadata.manifest().models.contains_key(&id) {
        return Err(Status::not_found(format!("failed to remove model {id}: not found; `siltstone model list` shows the known models")));
    }
    metadata.remove_model(&id).await.map_err(refused)?;
    Ok(())
}

#[allow(clippy::result_large_err, reason = "tonic's services return statuses by value")]
fn model_id(id: &str) -> Result<ModelId, Status> {
    ModelId::new(id).map_err(|error| Status::invalid_argument(error.to_string()))
}

#[allow(clippy::needless_pass_by_value, reason = "for map_err")]
fn refused(error: ClientError) -> Status {
    // The state machine rejects a model command for a failed precondition, not for invalid syntax.
    let kind = if error.kind() == ErrorKind::InvalidInput { ErrorKind::Exhausted } else { error.kind() };
    status_of(kind, &error)
}

async fn status_of_model<F>(indexer: &Indexer, manifest: &Manifest, model: &ModelRecord, may_read: F) -> ModelStatus
where
    F: Fn(&str) -> bool,
{
    let (mut vectors, mut vector_bytes) = (0, 0);
    let mut readable = Vec::new();
    for namespace in manifest.namespaces.values().filter(|namespace| may_read(&namespace.name)) {
        readable.push(namespace.id);
        for set in namespace.vectors.values().filter(|set| set.model == model.id) {
            vectors += u64::from(set.patterns);
            vector_bytes += u64::from(set.range.len);
        }
    }
    let progress = indexer.embed_progress(&model.id, &readable).await;
    ModelStatus {
        id: model.id.to_string(),
        dimension: u32::from(model.dimension),
        source: model.source.clone(),
        serves: model.state == ModelState::Serving,
        added_at_ms: model.added_at_ms,
        vectors,
        vector_bytes,
        patterns_waiting: progress.patterns_waiting,
        is_complete: progress.is_complete,
    }
}
