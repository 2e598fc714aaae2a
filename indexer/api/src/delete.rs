//! The delete methods of `siltstone.v1.Admin`, and the permission checks that they share with Loki's delete
//! API.
//!
//! The query of a delete often contains the secret that is being removed, so it must never be logged or
//! stored.

use super::audit;
use super::caller::{AuthenticatedCaller, status_of_auth};
use super::status::status_of_search;
use serde_json::json;
use siltstone_access::{AccessTarget, AuthError};
use siltstone_core::{AdministerScope, DeleteScope};
use siltstone_format::manifest::Manifest;
use siltstone_proto::v1;
use siltstone_search::native::{
    DamagedDeletes, DeleteOutcome, DeleteParams, DeleteStatus, SearchEngine, commit_token_of,
    namespaces_in_object,
};
use std::collections::BTreeSet;
use tonic::Status;

/// Returns the scopes that reveal the deletes of a namespace or, by default, of each namespace that has had
/// one. The engine enforces them.
pub(super) async fn status_scopes(
    caller: &AuthenticatedCaller,
    namespace: Option<&str>,
    manifest: &Manifest,
) -> Result<(AdministerScope, DeleteScope), AuthError> {
    let names: BTreeSet<String> = match namespace {
        Some(name) => [name.to_owned()].into(),
        None => manifest.delete_requests.values().map(|request| request.name.clone()).collect(),
    };
    let target = AccessTarget::Namespaces(&names);
    Ok((caller.administer_scope(target).await?, caller.delete_scope(target).await?))
}

/// A call of one of the delete methods.
pub(super) struct DeleteCall<'a> {
    pub(super) engine: &'a SearchEngine,
    pub(super) caller: AuthenticatedCaller,
    pub(super) manifest: Manifest,
}

impl DeleteCall<'_> {
    pub(super) async fn entries(
        self,
        request: v1::DeleteEntriesRequest,
    ) -> Result<v1::DeleteEntriesResponse, Status> {
        let v1::DeleteEntriesRequest { namespace, query, start_ns, end_ns, dry_run, min_commit } = request;
        audit::note_change(&namespace, || json!({"dry_run": dry_run}));
        audit::note_range(start_ns, end_ns);
        let scope = self.scope(&namespace).await?;
        let names = [namespace.clone()].into();
        let reads = match dry_run {
            true => {
                Some(self.caller.read_scope(AccessTarget::Namespaces(&names)).await.map_err(status_of_auth)?)
            }
            false => None,
        };
        let min_commit = commit_token_of(&min_commit).map_err(status_of_search)?;
        let outcome = self
            .engine
            .delete(&scope, DeleteParams { namespace, query, start_ns, end_ns, min_commit, dry_run, reads })
            .await;
        Ok(v1::DeleteEntriesResponse { result: Some(wire_outcome(outcome.map_err(status_of_search)?)) })
    }

    pub(super) async fn namespace(
        self,
        request: v1::RemoveNamespaceRequest,
    ) -> Result<v1::RemoveNamespaceResponse, Status> {
        audit::note_change(&request.namespace, || json!({"dry_run": request.dry_run}));
        let scope = self.scope(&request.namespace).await?;
        let outcome = self.engine.delete_namespace(&scope, &request.namespace, request.dry_run).await;
        Ok(v1::RemoveNamespaceResponse { result: Some(wire_outcome(outcome.map_err(status_of_search)?)) })
    }

    pub(super) async fn damaged(
        self,
        request: v1::DeleteDamagedRequest,
    ) -> Result<v1::DeleteDamagedResponse, Status> {
        let v1::DeleteDamagedRequest { object, dry_run } = request;
        let names = namespaces_in_object(&self.manifest, &object);
        audit::note_namespaces(&names);
        audit::note_details(|| json!({"object": (!names.is_empty()).then_some(&object), "dry_run": dry_run}));
        let scope =
            self.caller.delete_scope(AccessTarget::Namespaces(&names)).await.map_err(status_of_auth)?;
        let DamagedDeletes { outcomes, hints } =
            self.engine.delete_damaged(&scope, &object, dry_run).await.map_err(status_of_search)?;
        audit::note_namespaces(outcomes.keys());
        let entries: u64 = outcomes.values().map(|outcome| outcome.rows).sum();
        let ids = Vec::from_iter(outcomes.values().filter_map(|outcome| outcome.id));
        audit::note_details(|| json!({"entries": entries, "delete_ids": ids}));
        let results = outcomes.into_iter().map(|(name, outcome)| (name, wire_result(outcome))).collect();
        Ok(v1::DeleteDamagedResponse { results, hints })
    }

    pub(super) async fn status(
        self,
        request: v1::GetDeleteStatusRequest,
    ) -> Result<v1::GetDeleteStatusResponse, Status> {
        let namespace = Some(request.namespace.as_str()).filter(|name| !name.is_empty());
        let (administers, deletes) =
            status_scopes(&self.caller, namespace, &self.manifest).await.map_err(status_of_auth)?;
        let deletes =
            self.engine.delete_status(&administers, &deletes, namespace).map_err(status_of_search)?;
        Ok(v1::GetDeleteStatusResponse { deletes: deletes.into_iter().map(wire_status).collect() })
    }

    async fn scope(&self, namespace: &str) -> Result<DeleteScope, Status> {
        let names = [namespace.to_owned()].into();
        self.caller.delete_scope(AccessTarget::Namespaces(&names)).await.map_err(status_of_auth)
    }
}

fn wire_outcome(outcome: DeleteOutcome) -> v1::DeleteResult {
    audit::note_details(|| json!({"entries": outcome.rows, "delete_id": outcome.id}));
    wire_result(outcome)
}

fn wire_result(outcome: DeleteOutcome) -> v1::DeleteResult {
    let DeleteOutcome { rows, id, commit, deadline_ms, hints, preview } = outcome;
    let fields = preview.fields.into_iter().map(|(name, counts)| v1::MatchedField {
        name,
        values_total: counts.values_total,
        values: counts
            .values
            .iter()
            .map(|counted| v1::MatchedValue { value: counted.value.to_string(), count: counted.count })
            .collect(),
    });
    v1::DeleteResult {
        count: rows,
        id,
        commit_token: commit.to_string(),
        deadline_ms,
        hints,
        samples: preview.samples,
        fields: fields.collect(),
    }
}

fn wire_status(status: DeleteStatus) -> v1::DeleteStatus {
    v1::DeleteStatus {
        id: status.id,
        namespace: status.namespace,
        is_whole_namespace: status.is_whole_namespace,
        count: status.rows,
        state: status.state.as_str().to_owned(),
        requested_at_ms: status.requested_at_ms,
        deadline_ms: status.deadline_ms,
        is_overdue: status.is_overdue,
        purged_at_ms: status.purged_at_ms,
        remaining: status.remaining.into_iter().map(str::to_owned).collect(),
        backups: status.backups,
    }
}
