//! Deletes the entries that match a query on one view, or a whole namespace. The query is never logged or
//! stored, because it may be the secret.
//!
//! Not handled here: removing the bytes (`siltstone-jobs`, `purge`).

use super::delete_preview::DeletePreview;
use super::resolve::{ParsedQuery, ResolvedQuery};
use super::service::on_query_thread;
use super::whole_matches::whole_matches;
use super::{SearchEngine, SearchError};
use crate::executor::execute;
use crate::plan::{Bitmaps, Plan, RowFilter};
use crate::query::QueryError;
use crate::view::NamespaceView;
use futures::future::join_all;
use parking_lot::Mutex;
use siltstone_core::bitmap::Block;
use siltstone_core::{CommitToken, DeleteScope, ErrorKind, NamespaceId, Principal, ReadScope};
use siltstone_format::command::{CommandBody, CommitDelete, DELETE_CHUNKS_MAX, DeleteTarget, Rejection};
use siltstone_format::manifest::{
    DeletedRows, Manifest, NamespaceManifest, STATE_TIME_JUMP_MS_MAX, StorageVersion,
};
use siltstone_metadata_client::{ClientError, MetadataClientExt};
use siltstone_query::{ParseOptions, TimeRange, parse};
use siltstone_runtime::cluster::{PeerMethod, encode};
use siltstone_runtime::retry_policy::RetryPolicy;
use std::sync::Arc;
use std::time::Duration;

/// A delete of the entries that match a query.
#[derive(Clone, PartialEq, Debug, Default)]
pub struct DeleteParams {
    pub namespace: String,
    /// A query without `near:` and stages. `*` selects all entries.
    pub query: String,
    /// Entries from this time on.
    pub start_ns: Option<i64>,
    /// Entries before this time.
    pub end_ns: Option<i64>,
    /// A commit that the view must include. It includes all acknowledged ones anyway.
    pub min_commit: Option<CommitToken>,
    /// Whether to only count the entries.
    pub dry_run: bool,
    /// With this scope, a dry run also has a preview, if the caller may read the namespace.
    pub reads: Option<ReadScope>,
}

/// The result of a delete.
#[derive(Clone, PartialEq, Debug)]
pub struct DeleteOutcome {
    /// The number of entries that were deleted, or would be.
    pub rows: u64,
    /// The request's id, or `None` for a dry run.
    pub id: Option<u64>,
    /// A view with this commit lacks the entries. For a dry run, the view that was counted.
    pub commit: CommitToken,
    /// The time by which the bytes should be gone.
    pub deadline_ms: Option<i64>,
    /// Hints about the query, and the indexers that did not confirm the delete.
    pub hints: Vec<String>,
    /// Examples of the matches of a dry run.
    pub preview: DeletePreview,
}

/// A failed delete.
#[derive(Debug, thiserror::Error)]
pub enum DeleteError {
    /// The caller may not delete in the namespace.
    #[error("permission denied: {principal} cannot delete in namespace {namespace:?}")]
    Permission { principal: Principal, namespace: String },
    /// The query does not select an exact set of entries.
    #[error("cannot delete with {what}")]
    Query { what: &'static str },
    /// An export has outlived a delete, so its view has entries that must no longer be returned (DL-1).
    #[error("the export was stopped, because entries were deleted while it ran; start it again")]
    DuringExport,
    /// The namespace does not exist.
    #[error("failed to delete: there is no namespace {namespace:?}")]
    UnknownNamespace { namespace: String },
    /// The object does not exist, or holds only derived data.
    #[error(
        "failed to delete: no entries are stored under this key; pass a key that `siltstone status` shows"
    )]
    UnknownObject,
    /// The namespaces are not named, because they may belong to other tenants.
    #[error("permission denied: {principal} cannot delete in any namespace of this object")]
    ObjectPermission { principal: Principal },
    /// Older binaries cannot read the command (SV-1).
    #[error(
        "deleting the entries of a damaged batch requires storage version 4; upgrade all metadata members \
         and indexers, which raises it"
    )]
    SlicesNeedUpgrade,
    /// The metadata group is unavailable or rejected the delete. A large delete may have been applied in
    /// part, and can be repeated.
    #[error("failed to delete: {0}")]
    Metadata(#[from] ClientError),
}

impl DeleteError {
    /// Returns the error category.
    #[must_use]
    pub fn kind(&self) -> ErrorKind {
        match self {
            Self::Permission { .. } => ErrorKind::PermissionDenied,
            Self::Query { .. } => ErrorKind::InvalidInput,
            Self::DuringExport => ErrorKind::Conflict,
            Self::UnknownNamespace { .. } => ErrorKind::NotFound,
            Self::UnknownObject => ErrorKind::NotFound,
            Self::ObjectPermission { .. } => ErrorKind::PermissionDenied,
            Self::SlicesNeedUpgrade => ErrorKind::Unsupported,
            Self::Metadata(error) => error.kind(),
        }
    }
}

/// Returns the addresses of all matching rows.
pub(crate) fn matching_rows(views: &[NamespaceView], filter: RowFilter) -> Result<DeletedRows, QueryError> {
    let mut rows = DeletedRows::default();
    execute(views, Plan { filter, collector: Bitmaps })?
        .into_iter()
        .for_each(|bitmap| rows.insert(bitmap.chunk, &Block(bitmap.words)));
    Ok(rows)
}

fn check_may_delete(scope: &DeleteScope, namespace: &str) -> Result<(), DeleteError> {
    let denied =
        || DeleteError::Permission { principal: scope.principal().clone(), namespace: namespace.to_owned() };
    scope.may_delete(namespace).then_some(()).ok_or_else(denied)
}

impl SearchEngine {
    /// Sets the time that deletes allow for their purge.
    #[must_use]
    pub fn with_purge_deadline(mut self, deadline_ms: i64) -> Self {
        self.purge_deadline_ms = deadline_ms;
        self
    }

    /// Deletes the matching entries that were acknowledged before this call. Those that arrive after it
    /// returns stay.
    pub async fn delete(
        &self,
        scope: &DeleteScope,
        params: DeleteParams,
    ) -> Result<DeleteOutcome, SearchError> {
        let DeleteParams { namespace, query, start_ns, end_ns, min_commit, dry_run, reads } = params;
        check_may_delete(scope, &namespace)?;
        let reject = |what| Err(DeleteError::Query { what }.into());
        if query.trim().is_empty() {
            return reject("an empty query; use * to delete all entries");
        }
        let query = parse(&query, &ParseOptions { now_ns: self.clock.now_ns() })?;
        if query.near.is_some() {
            return reject(
                "near:, which ranks entries but does not filter them; use words, fields or pattern:ID",
            );
        }
        if !query.subqueries.is_empty() {
            return reject("a subquery; run it first, and list its values as in user:in(ann, bob)");
        }
        if !query.is_only_filter() {
            return reject("stages; remove everything from the first |");
        }
        if let Some(reason) = query.ambiguity() {
            return Err(QueryError::Ambiguous { reason }.into());
        }
        let range = TimeRange { start_ns: start_ns.unwrap_or(i64::MIN), end_ns: end_ns.unwrap_or(i64::MAX) };
        if range.start_ns >= range.end_ns {
            return Err(SearchError::Time);
        }
        let parsed = ParsedQuery { query: Arc::new(query), range, now_ns: self.clock.now_ns() };
        let plans = self.plans.clone();
        let has_preview = dry_run && reads.is_some_and(|reads| reads.may_read(&namespace));
        let notes = Arc::new(Mutex::new((Vec::new(), DeletePreview::default())));
        let noted = notes.clone();
        let find = move |views: &[NamespaceView]| {
            let ResolvedQuery { filter, mut hints, .. } = parsed.read_strictly(views, &plans)?;
            let (rows, partial) = whole_matches(views, &parsed.query.identifiers(), &filter)?;
            hints.extend((partial > 0).then(|| {
                format!(
                    "entries that have an address or id only within a longer one or with other separators \
                     are kept: {partial}; contains(\"TEXT\") matches any part of a line"
                )
            }));
            let only = (partial > 0).then_some(&rows);
            let preview = has_preview.then(|| DeletePreview::of(views, filter, only)).transpose();
            hints.extend(preview.as_ref().err().map(|error| format!("no preview: {error}")));
            *noted.lock() = (hints, preview.ok().flatten().unwrap_or_default());
            Ok(rows)
        };
        let mut outcome = self.delete_rows(scope, &namespace, min_commit, dry_run, find).await?;
        let (hints, preview) = std::mem::take(&mut *notes.lock());
        outcome.hints.extend(hints);
        Ok(DeleteOutcome { preview, ..outcome })
    }

    /// Removes a namespace and all its entries. A later write creates it again, empty.
    pub async fn delete_namespace(
        &self,
        scope: &DeleteScope,
        namespace: &str,
        dry_run: bool,
    ) -> Result<DeleteOutcome, SearchError> {
        let (manifest, found) = self.target(scope, namespace, None).await?;
        if dry_run {
            return Ok(DeleteOutcome {
                rows: found.visible_rows(),
                id: None,
                commit: manifest.token(),
                deadline_ms: None,
                hints: Vec::new(),
                preview: DeletePreview::default(),
            });
        }
        self.commit_delete(found.id, vec![DeleteTarget::Namespace]).await
    }

    /// Deletes the rows that `find` selects in a view of the namespace. It runs on a query thread.
    pub(crate) async fn delete_rows<F>(
        &self,
        scope: &DeleteScope,
        namespace: &str,
        min_commit: Option<CommitToken>,
        dry_run: bool,
        find: F,
    ) -> Result<DeleteOutcome, SearchError>
    where
        F: Fn(&[NamespaceView]) -> Result<DeletedRows, QueryError> + Send + Sync + 'static,
    {
        let ((manifest, found), names) =
            (self.target(scope, namespace, min_commit).await?, [namespace.to_owned()]);
        let search = async {
            self.admit(&names, None).await?;
            let view = self.views.open_at(&manifest, &names);
            on_query_thread(move || find(&view.namespaces)).await
        };
        let rows = self.as_query(search).await?;
        if dry_run {
            return Ok(DeleteOutcome {
                rows: rows.rows(),
                id: None,
                commit: manifest.token(),
                deadline_ms: None,
                hints: Vec::new(),
                preview: DeletePreview::default(),
            });
        }
        let chunks: Vec<_> = rows.iter().map(|(chunk, _)| chunk).collect();
        // A request without matches is recorded too, because its purge also removes replaced and expired
        // entries.
        let parts = chunks.chunks(DELETE_CHUNKS_MAX).chain(chunks.is_empty().then_some(&[][..]));
        let targets = parts
            .map(|chunks| DeleteTarget::Rows {
                view: manifest.version,
                rows: rows.within(chunks.iter().copied()),
            })
            .collect();
        self.commit_delete(found.id, targets).await
    }

    /// Whether entries of these namespaces were deleted after an earlier manifest, which must then no longer
    /// be searched (DL-1).
    pub(super) fn has_deletes_since(&self, earlier: &Manifest, names: &[String]) -> bool {
        let newest = self.views.metadata().manifest();
        // A name that now has other logs also has other readers (NS-3).
        if names.iter().any(|name| {
            earlier.names.get(name.as_str()).is_some_and(|id| newest.names.get(name.as_str()) != Some(id))
        }) {
            return true;
        }
        let mut requests = newest
            .delete_requests
            .values()
            .filter(|request| request.changed_at > earlier.version && names.contains(&request.name));
        requests.any(|request| {
            earlier.delete_requests.get(&request.id).map_or(0, |known| known.rows) != request.rows
        })
    }

    /// Returns a manifest with every acknowledged commit, and the namespace in it.
    async fn target(
        &self,
        scope: &DeleteScope,
        name: &str,
        min_commit: Option<CommitToken>,
    ) -> Result<(Manifest, Arc<NamespaceManifest>), SearchError> {
        check_may_delete(scope, name)?;
        self.views.manifest(min_commit).await?;
        let manifest = self.views.metadata().linearizable_manifest().await.map_err(DeleteError::from)?;
        if manifest.storage_version() < StorageVersion::V2 {
            return Err(DeleteError::Metadata(Rejection::StorageVersionTooOld.into()).into());
        }
        let namespace = manifest
            .namespace_by_name(name)
            .cloned()
            .ok_or_else(|| DeleteError::UnknownNamespace { namespace: name.to_owned() })?;
        Ok((manifest, namespace))
    }

    pub(super) async fn commit_delete(
        &self,
        namespace: NamespaceId,
        targets: Vec<DeleteTarget>,
    ) -> Result<DeleteOutcome, SearchError> {
        let (metadata, mut purge_within_ms) = (self.views.metadata().clone(), self.purge_deadline_ms);
        // The deadline counts from the state time of the commit.
        if self.clock.now_ms() - metadata.manifest().state_time_ms > STATE_TIME_JUMP_MS_MAX {
            // No setting has this key.
            let idle = CommandBody::PutSetting { key: "unused".to_owned(), value: None, expected: None };
            let advanced = RetryPolicy::default().repeat(|| metadata.advance_state_time(&idle)).await;
            advanced.map_err(DeleteError::from)?;
        }
        let newest = metadata.manifest().delete_requests.last().map_or(0, |(id, _)| *id);
        let mut id = self.clock.now_ns().unsigned_abs().max(newest.saturating_add(1));
        // Spawned, so that a client that disconnects does not leave a large delete half applied.
        let commits = tokio::spawn(async move {
            let mut extended = None;
            for target in targets {
                loop {
                    let command = CommandBody::CommitDelete(CommitDelete {
                        id,
                        namespace,
                        purge_within_ms,
                        target: target.clone(),
                    });
                    match RetryPolicy::default().repeat(|| metadata.apply(command.clone())).await {
                        // The limit bounds the records in the manifest, and must not keep entries searchable.
                        Err(error @ ClientError::Rejected(Rejection::TooManyDeletes))
                            if extended.is_none() =>
                        {
                            let manifest = metadata.linearizable_manifest().await?;
                            let last = manifest
                                .delete_requests
                                .values()
                                .rev()
                                .find(|last| last.namespace == namespace);
                            let last = extended.insert(Arc::clone(last.ok_or(error)?));
                            id = last.id;
                            purge_within_ms =
                                purge_within_ms.saturating_add(manifest.state_time_ms - last.requested_at_ms);
                        }
                        outcome => break drop(outcome?),
                    }
                }
            }
            Ok::<_, DeleteError>((metadata.manifest(), id, extended))
        });
        let (manifest, id, extended) =
            commits.await.map_err(|_| SearchError::Thread { what: "commit the delete" })??;
        let (request, commit) = (manifest.delete_requests.get(&id), manifest.token());
        let earlier_rows = extended.as_ref().map_or(0, |earlier| earlier.rows);
        let rows = request.map_or(0, |request| request.rows.saturating_sub(earlier_rows));
        let deadline_ms = request.map(|request| request.deadline_ms);
        let mut hints = self.wait_for_peers(commit).await;
        hints.extend(extended.map(|_| {
            format!("too many deletes are not purged yet, so this one was added to delete {id} and restarts its purge")
        }));
        tracing::info!(id, %namespace, rows, "deleted entries");
        Ok(DeleteOutcome {
            rows,
            id: Some(id),
            commit,
            deadline_ms,
            hints,
            preview: DeletePreview::default(),
        })
    }

    /// Waits until the other indexers have applied a commit. Returns a hint for each one that does not
    /// confirm it in time.
    async fn wait_for_peers(&self, commit: CommitToken) -> Vec<String> {
        let (Some(placement), Ok(request)) = (self.views.placement(), encode(&commit)) else {
            return Vec::new();
        };
        let (cluster, request, wait) =
            (&placement.cluster, &request, Duration::from_millis(self.views.config().min_commit_wait_ms));
        let peers = cluster.roster().into_iter().filter(|(member, _)| !cluster.is_me(member));
        let calls = peers.map(|(peer, _)| async move {
            let response =
                tokio::time::timeout(wait, cluster.call(&peer, PeerMethod::WaitForCommit, request.clone()))
                    .await;
            let hint = format!(
                "the indexer at {} did not confirm the delete; it may return the entries until it reaches \
                 commit {commit}",
                peer.address
            );
            (!matches!(response, Ok(Ok(_)))).then_some(hint)
        });
        join_all(calls).await.into_iter().flatten().collect()
    }
}
