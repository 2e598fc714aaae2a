//! Model management for cluster administrators.

use super::status::status_of;
use crate::Backend;
use siltstone_core::{AdministerScope, ErrorKind, ModelId, ReadScope};
use siltstone_embedder::{Embedder, StaticModel};
use siltstone_format::manifest::{Manifest, ModelRecord, ModelState, StorageVersion};
use siltstone_metadata_client::{ClientError, MetadataClientExt};
use siltstone_proto::v1::ModelStatus;
use siltstone_runtime::models::open as open_model;
use siltstone_runtime::roles::Role;
use siltstone_search::native::not_administered;
use std::path::Path;
use tonic::Status;

/// Checks that the caller administers all namespaces. Models affect the results and costs of every tenant.
#[allow(clippy::result_large_err, reason = "tonic's services return statuses by value")]
pub(super) fn check_administers_all(
    scope: &AdministerScope,
    manifest: &Manifest,
    what: &str,
) -> Result<(), Status> {
    match not_administered(scope, manifest) {
        // If no namespace exists yet, every caller would pass the check.
        None if !scope.is_administrator() => Err(Status::permission_denied(format!(
            "permission denied: cannot {what}: {} does not administer any namespace",
            scope.principal()
        ))),
        None => Ok(()),
        // The caller may not be allowed to know the namespace's name.
        Some(_) => Err(Status::permission_denied(format!(
            "permission denied: cannot {what}: {} does not administer all namespaces",
            scope.principal()
        ))),
    }
}

pub(super) async fn list(backend: &Backend, scope: &ReadScope) -> Vec<ModelStatus> {
    let manifest = backend.views.metadata().manifest();
    let mut statuses = Vec::new();
    for model in manifest.models.values() {
        statuses.push(status_of_model(backend, &manifest, model, |name| scope.may_read(name)).await);
    }
    statuses
}

/// Loads a built-in model or a model directory, and returns its id, dimension and source.
fn describe(path: String, version: StorageVersion) -> Result<(ModelId, usize, String), String> {
    match StaticModel::built_in_named(&path) {
        // An indexer of the previous release could not load it.
        Some(model) if model.id() == StaticModel::built_in().id() && version < StorageVersion::V2 => {
            Err(format!("{path} needs storage version 2; upgrade all indexers first"))
        }
        Some(model) => Ok((model.id().clone(), model.dimension(), String::new())),
        None if Path::new(&path).is_absolute() => {
            let model = open_model(Path::new(&path)).map_err(|error| error.to_string())?;
            Ok((model.id().clone(), model.dimension(), path))
        }
        None => Err(format!("{path:?} is not an absolute path to a directory on the server")),
    }
}

pub(super) async fn add(backend: &Backend, path: &str) -> Result<ModelStatus, Status> {
    let metadata = backend.views.metadata();
    let (path, version) = (path.to_owned(), metadata.manifest().storage_version());
    let opened = tokio::task::spawn_blocking(move || describe(path, version));
    let model = opened.await.map_err(|_| {
        Status::internal("failed to add the model: the loading thread ended unexpectedly; see the server log")
    })?;
    let (id, dimension, source) =
        model.map_err(|error| Status::invalid_argument(format!("failed to add the model: {error}")))?;
    let dimension = u16::try_from(dimension).map_err(|_| {
        Status::invalid_argument(format!("failed to add the model: {dimension} dimensions are too many"))
    })?;
    let token = metadata.add_model(&id, dimension, &source).await.map_err(status_of_client)?;
    let manifest = metadata.wait_for(token.index).await.map_err(status_of_client)?;
    let record = manifest
        .models
        .get(&id)
        .ok_or_else(|| Status::aborted("failed to add the model: it was removed concurrently"))?;
    Ok(status_of_model(backend, &manifest, record, |_| true).await)
}

pub(super) async fn serve(backend: &Backend, id: &str, is_forced: bool) -> Result<(), Status> {
    let id = model_id(id)?;
    let metadata = backend.views.metadata();
    let manifest = metadata.manifest();
    if let Some(record) = manifest.models.get(&id)
        && record.state == ModelState::Filling
        && !is_forced
    {
        // Only a member with the embed role knows whether all vectors exist.
        if backend.cluster.members(Role::Embed).is_empty() {
            backend.roles.check(Role::Embed).map_err(|error| status_of(error.kind(), &error))?;
        }
        let status = status_of_model(backend, &manifest, record, |_| true).await;
        if !status.is_complete {
            return Err(Status::failed_precondition(format!(
                "cannot use model {id}: {} patterns have no vector for it yet; wait (`siltstone model list` \
                 shows the progress), or use --force",
                status.patterns_waiting
            )));
        }
    }
    metadata.use_model(&id).await.map_err(status_of_client)?;
    Ok(())
}

pub(super) async fn remove(backend: &Backend, id: &str) -> Result<(), Status> {
    let id = model_id(id)?;
    let metadata = backend.views.metadata();
    if !metadata.manifest().models.contains_key(&id) {
        return Err(Status::not_found(format!(
            "failed to remove model {id}: not found; `siltstone model list` shows the known models"
        )));
    }
    metadata.remove_model(&id).await.map_err(status_of_client)?;
    Ok(())
}

#[allow(clippy::result_large_err, reason = "tonic's services return statuses by value")]
fn model_id(id: &str) -> Result<ModelId, Status> {
    ModelId::new(id).map_err(|error| Status::invalid_argument(error.to_string()))
}

#[allow(clippy::needless_pass_by_value, reason = "for map_err")]
fn status_of_client(error: ClientError) -> Status {
    // The state machine rejects a model command for a failed precondition, not for invalid syntax.
    let kind = if error.kind() == ErrorKind::InvalidInput { ErrorKind::Exhausted } else { error.kind() };
    status_of(kind, &error)
}

async fn status_of_model<F>(
    backend: &Backend,
    manifest: &Manifest,
    model: &ModelRecord,
    may_read: F,
) -> ModelStatus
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
    let progress = backend.jobs.embed_progress(&model.id, &readable).await;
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
