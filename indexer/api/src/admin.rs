//! `siltstone.v1.Admin`. Status filtering is in `siltstone_search::native`, and the rest in `models`,
//! `retention` and `delete`.

use super::audit;
use super::caller::{AuthenticatedCaller, identify, status_of_auth};
use super::delete::DeleteCall;
use super::indexes::{self, IndexCall};
use super::rejection_log::{RejectionLog, RejectionViewer};
use super::status::status_of;
use super::write_limits::WriteLimitCall;
use super::{cluster_rejections, models, retention};
use crate::Backend;
use serde_json::json;
use siltstone_access::{AccessTarget, Authenticator};
use siltstone_core::{Clock, ReadScope};
use siltstone_format::manifest::Retention;
use siltstone_metadata_client::MetadataClientExt;
use siltstone_proto::v1::{self, IndexerStatus, admin_server};
use siltstone_proto::v1::{
    AddModelRequest, AddModelResponse, GetRetentionRequest, GetRetentionResponse, ListModelsRequest,
    ListModelsResponse, RemoveModelRequest, RemoveModelResponse, SetRetentionRequest, SetRetentionResponse,
    SettleRequest, SettleResponse, StatusRequest, StatusResponse, UseModelRequest, UseModelResponse,
};
use siltstone_runtime::cluster::Member;
use siltstone_runtime::roles::Role;
use siltstone_search::native::{NamespaceStatus, SearchEngine, StoreStatus, not_administered};
use siltstone_tls::ServerTls;
use std::collections::BTreeSet;
use std::sync::Arc;
use tonic::metadata::MetadataMap;
use tonic::{Request, Response, Status, async_trait};

/// The service.
pub(super) struct AdminService {
    pub(super) backend: Backend,
    pub(super) engine: SearchEngine,
    pub(super) authenticator: Arc<dyn Authenticator>,
    pub(super) rejections: RejectionLog,
    pub(super) tls: Option<ServerTls>,
    pub(super) clock: Arc<dyn Clock>,
}

impl AdminService {
    /// Cluster-wide operations require permission to administer all namespaces.
    async fn check_administers(&self, metadata: &MetadataMap, what: &str) -> Result<(), Status> {
        let caller = identify(self.authenticator.as_ref(), metadata).await?;
        let scope = caller.administer_scope(AccessTarget::Everything).await.map_err(status_of_auth)?;
        models::check_administers_all(&scope, &self.backend.views.metadata().manifest(), what)
    }

    async fn delete_call(&self, metadata: &MetadataMap) -> Result<DeleteCall<'_>, Status> {
        let caller = identify(self.authenticator.as_ref(), metadata).await?;
        Ok(DeleteCall { engine: &self.engine, caller, manifest: self.backend.views.metadata().manifest() })
    }

    async fn write_limit_call(&self, metadata: &MetadataMap) -> Result<WriteLimitCall<'_>, Status> {
        Ok(WriteLimitCall {
            metadata: self.backend.views.metadata().as_ref(),
            caller: identify(self.authenticator.as_ref(), metadata).await?,
        })
    }

    async fn index_call(&self, metadata: &MetadataMap) -> Result<IndexCall, Status> {
        Ok(IndexCall {
            metadata: self.backend.views.metadata().clone(),
            caller: Some(identify(self.authenticator.as_ref(), metadata).await?),
        })
    }

    /// A delete runs a query. Clients try another server if this one lacks the role.
    fn check_searches(&self) -> Result<(), Status> {
        self.backend.roles.check(Role::Search).map_err(|reason| status_of(reason.kind(), &reason))
    }

    /// Returns the problems that the server's operator should fix.
    fn problems(&self) -> Vec<String> {
        let certificate = self
            .tls
            .as_ref()
            .and_then(ServerTls::problem)
            .map(|reason| format!("still using the previous certificate: {reason}"));
        self.authenticator
            .problem()
            .into_iter()
            .chain(certificate)
            .chain(crate::alerts::problem(&self.backend.views.metadata().manifest()))
            .chain(self.backend.jobs.current_problems())
            .collect()
    }

    /// Returns the caller's read scope over all known namespaces.
    async fn readable(
        &self,
        caller: &AuthenticatedCaller,
        rejections: &[v1::RefusedEntries],
    ) -> Result<ReadScope, Status> {
        let manifest = self.backend.views.metadata().manifest();
        // Include namespaces that only have a retention setting or only appear in rejected entries.
        let rejections =
            rejections.iter().map(|summary| summary.namespace.as_str()).filter(|name| !name.is_empty());
        let coming = manifest.retentions().filter_map(|setting| setting.namespace).chain(rejections);
        let names: BTreeSet<String> =
            manifest.names.keys().map(AsRef::as_ref).chain(coming).map(str::to_owned).collect();
        caller.read_scope(AccessTarget::Namespaces(&names)).await.map_err(status_of_auth)
    }
}

#[async_trait]
impl admin_server::Admin for AdminService {
    async fn status(&self, request: Request<StatusRequest>) -> Result<Response<StatusResponse>, Status> {
        let caller = identify(self.authenticator.as_ref(), request.metadata()).await?;
        let rejections = cluster_rejections::collect(&self.backend.cluster, &self.rejections).await;
        let reads = self.readable(&caller, &rejections).await?;
        let administers = caller.administer_scope(AccessTarget::Everything).await.map_err(status_of_auth)?;
        let StoreStatus { view, namespaces, volume, problems } =
            self.engine.status(&reads, &administers, self.problems());
        let sees_all = not_administered(&administers, &self.backend.views.metadata().manifest()).is_none();
        let indexers = if sees_all { self.backend.cluster.roster() } else { Vec::new() };
        let viewer =
            RejectionViewer { reads: &reads, administers: &administers, is_narrowed: caller.is_narrowed() };
        Ok(Response::new(StatusResponse {
            version: env!("CARGO_PKG_VERSION").to_owned(),
            view: view.to_string(),
            namespaces: namespaces.into_iter().map(wire_namespace).collect(),
            stored_bytes: volume.bytes,
            batches_live: volume.batches,
            objects: volume.objects,
            problems,
            indexers: indexers.into_iter().map(wire_indexer).collect(),
            refused: rejections.into_iter().filter(|summary| viewer.may_see(summary)).collect(),
        }))
    }

    async fn settle(&self, request: Request<SettleRequest>) -> Result<Response<SettleResponse>, Status> {
        // Sealing early lowers the chunk fill ratio of every namespace.
        self.check_administers(request.metadata(), "flush and compact").await?;
        let token =
            self.backend.jobs.settle().await.map_err(|(kind, error)| status_of(kind, error.as_ref()))?;
        Ok(Response::new(SettleResponse { commit_token: token.to_string() }))
    }

    async fn list_models(
        &self,
        request: Request<ListModelsRequest>,
    ) -> Result<Response<ListModelsResponse>, Status> {
        let caller = identify(self.authenticator.as_ref(), request.metadata()).await?;
        Ok(Response::new(ListModelsResponse {
            models: models::list(&self.backend, &self.readable(&caller, &[]).await?).await,
        }))
    }

    async fn add_model(
        &self,
        request: Request<AddModelRequest>,
    ) -> Result<Response<AddModelResponse>, Status> {
        audit::note_details(|| json!({"path": request.get_ref().path}));
        self.check_administers(request.metadata(), "add a model").await?;
        Ok(Response::new(AddModelResponse {
            model: Some(models::add(&self.backend, &request.get_ref().path).await?),
        }))
    }

    async fn use_model(
        &self,
        request: Request<UseModelRequest>,
    ) -> Result<Response<UseModelResponse>, Status> {
        audit::note_details(|| json!({"model": request.get_ref().id}));
        self.check_administers(request.metadata(), "use a model").await?;
        models::serve(&self.backend, &request.get_ref().id, request.get_ref().force).await?;
        Ok(Response::new(UseModelResponse {}))
    }

    async fn remove_model(
        &self,
        request: Request<RemoveModelRequest>,
    ) -> Result<Response<RemoveModelResponse>, Status> {
        audit::note_details(|| json!({"model": request.get_ref().id}));
        self.check_administers(request.metadata(), "remove a model").await?;
        models::remove(&self.backend, &request.get_ref().id).await?;
        Ok(Response::new(RemoveModelResponse {}))
    }

    async fn get_retention(
        &self,
        request: Request<GetRetentionRequest>,
    ) -> Result<Response<GetRetentionResponse>, Status> {
        let caller = identify(self.authenticator.as_ref(), request.metadata()).await?;
        let reads = self.readable(&caller, &[]).await?;
        Ok(Response::new(retention::list(
            &self.backend.views.metadata().manifest(),
            &reads,
            self.clock.now_ms(),
        )))
    }

    async fn set_retention(
        &self,
        request: Request<SetRetentionRequest>,
    ) -> Result<Response<SetRetentionResponse>, Status> {
        audit::note_change(
            &request.get_ref().namespace,
            || json!({"retention": request.get_ref().retention}),
        );
        let caller = identify(self.authenticator.as_ref(), request.metadata()).await?;
        let metadata = self.backend.views.metadata().as_ref();
        retention::set(metadata, &caller, request.get_ref(), self.clock.now_ms()).await.map(Response::new)
    }

    async fn list_write_limits(
        &self,
        request: Request<v1::ListWriteLimitsRequest>,
    ) -> Result<Response<v1::ListWriteLimitsResponse>, Status> {
        self.write_limit_call(request.metadata()).await?.list().await.map(Response::new)
    }

    async fn set_write_limit(
        &self,
        request: Request<v1::SetWriteLimitRequest>,
    ) -> Result<Response<v1::SetWriteLimitResponse>, Status> {
        let v1::WriteLimit { target, entries_per_s, bytes_per_s, storage_bytes, policy, .. } =
            request.get_ref().limit.clone().unwrap_or_default();
        note_limit_target(target.unwrap_or_default());
        audit::note_details(|| {
            json!({"entries_per_s": entries_per_s, "bytes_per_s": bytes_per_s,
                "storage_bytes": storage_bytes, "policy": policy})
        });
        self.write_limit_call(request.metadata()).await?.set(request.into_inner()).await.map(Response::new)
    }

    async fn unset_write_limit(
        &self,
        request: Request<v1::UnsetWriteLimitRequest>,
    ) -> Result<Response<v1::UnsetWriteLimitResponse>, Status> {
        note_limit_target(request.get_ref().target.clone().unwrap_or_default());
        self.write_limit_call(request.metadata()).await?.unset(request.into_inner()).await.map(Response::new)
    }

    async fn put_index(
        &self,
        request: Request<v1::PutIndexRequest>,
    ) -> Result<Response<v1::PutIndexResponse>, Status> {
        let v1::PutIndexRequest { name, namespace, definition, .. } = request.get_ref();
        let fields = || {
            definition
                .iter()
                .flat_map(|definition| &definition.fields)
                .map(|field| &field.name)
                .collect::<Vec<_>>()
        };
        audit::note_change(namespace, || {
            json!({"index": name, "prefixes": definition.as_ref().map(|all| &all.prefixes),
                "fields": fields()})
        });
        Ok(Response::new(self.index_call(request.metadata()).await?.put(request.get_ref()).await?))
    }

    async fn drop_index(
        &self,
        request: Request<v1::DropIndexRequest>,
    ) -> Result<Response<v1::DropIndexResponse>, Status> {
        audit::note_change(&request.get_ref().namespace, || json!({"index": request.get_ref().name}));
        Ok(Response::new(self.index_call(request.metadata()).await?.remove(request.get_ref()).await?))
    }

    async fn list_indexes(
        &self,
        request: Request<v1::ListIndexesRequest>,
    ) -> Result<Response<v1::ListIndexesResponse>, Status> {
        let caller = identify(self.authenticator.as_ref(), request.metadata()).await?;
        // The caller may have just changed an index through another indexer.
        let manifest = self
            .backend
            .views
            .metadata()
            .linearizable_manifest()
            .await
            .map_err(|error| status_of(error.kind(), &error))?;
        indexes::list(&caller, manifest, request.into_inner().name).await.map(Response::new)
    }

    async fn delete_entries(
        &self,
        request: Request<v1::DeleteEntriesRequest>,
    ) -> Result<Response<v1::DeleteEntriesResponse>, Status> {
        self.check_searches()?;
        self.delete_call(request.metadata()).await?.entries(request.into_inner()).await.map(Response::new)
    }

    async fn remove_namespace(
        &self,
        request: Request<v1::RemoveNamespaceRequest>,
    ) -> Result<Response<v1::RemoveNamespaceResponse>, Status> {
        self.check_searches()?;
        self.delete_call(request.metadata()).await?.namespace(request.into_inner()).await.map(Response::new)
    }

    async fn delete_damaged(
        &self,
        request: Request<v1::DeleteDamagedRequest>,
    ) -> Result<Response<v1::DeleteDamagedResponse>, Status> {
        self.check_searches()?;
        self.delete_call(request.metadata()).await?.damaged(request.into_inner()).await.map(Response::new)
    }

    async fn get_delete_status(
        &self,
        request: Request<v1::GetDeleteStatusRequest>,
    ) -> Result<Response<v1::GetDeleteStatusResponse>, Status> {
        self.delete_call(request.metadata()).await?.status(request.into_inner()).await.map(Response::new)
    }
}

fn note_limit_target(target: v1::WriteLimitTarget) {
    audit::note_change(
        &target.namespace,
        || json!({"level": target.level, "index": target.index, "owner": target.owner}),
    );
}

fn wire_indexer((member, trouble): (Member, Option<String>)) -> IndexerStatus {
    IndexerStatus {
        id: member.id.0,
        address: member.address.to_string(),
        roles: member.roles.to_string(),
        trouble: trouble.unwrap_or_default(),
    }
}

fn wire_namespace(status: NamespaceStatus) -> v1::NamespaceStatus {
    v1::NamespaceStatus {
        name: status.name,
        id: status.id.0,
        rows: status.rows,
        body_bytes: status.body_bytes,
        chunks_live: status.chunks_live,
        queued_entries: status.queued_entries,
        chunks_sealed: status.chunks_sealed,
        segments: status.segments,
        vector_indexes: status.vector_indexes,
        vectors_indexed: status.vectors_indexed,
        vector_index_bytes: status.vector_index_bytes,
        fill_ratio: status.fill_ratio,
        indexes: status.indexes,
        retention: if status.retention == Retention::Forever {
            String::new()
        } else {
            status.retention.to_string()
        },
    }
}
