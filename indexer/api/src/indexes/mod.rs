//! Creates, changes and drops named indexes, for callers of `siltstone.v1.Admin` and for the operator.
//!
//! Not handled here: building them (`siltstone-jobs`) and searching them (`siltstone-search`).

mod list;
mod wire;

pub(super) use list::list;

use crate::caller::AuthenticatedCaller;
use crate::status::status_of;
use bytes::Bytes;
use prost::Message;
use siltstone_access::{AccessTarget, AuthError};
use siltstone_core::{ErrorKind, IndexId, Principal};
use siltstone_format::command::CommandBody;
use siltstone_format::manifest::{
    DEFAULT_INDEX, DefinitionError, IndexDefinition, IndexName, KeyPrefix, Manifest, OWNED_INDEXES_MAX,
};
use siltstone_metadata_client::{ClientError, MetadataClient, MetadataClientExt};
use siltstone_proto::v1;
use siltstone_runtime::cluster::{Cluster, PeerError, PeerMethod};
use siltstone_runtime::peer_handler::{rejected, serve_with};
use siltstone_runtime::retry_policy::RetryPolicy;
use std::collections::BTreeSet;
use std::sync::Arc;
use tonic::Status;
use wire::{definition_of, only_namespace, owner_of, wire_index};

/// A failed change of a named index.
#[derive(Debug, thiserror::Error)]
pub(super) enum IndexError {
    #[error(transparent)]
    Definition(#[from] DefinitionError),
    #[error("invalid index: a cluster index has no owning namespace; specify one or the other")]
    Owner,
    #[error("cannot drop the built-in index \"default\"")]
    BuiltIn,
    #[error(
        "permission denied: {principal} cannot administer namespace {namespace:?}, which changing its \
         indexes requires"
    )]
    Namespace { principal: Principal, namespace: String },
    #[error("permission denied: {principal} cannot administer all namespaces, which {what} requires")]
    AllNamespaces { principal: Principal, what: &'static str },
    /// It does not name the namespaces, which the caller may not be allowed to see (NS-2).
    #[error("permission denied: the cluster index {name} covers namespaces that you cannot administer")]
    Existing { name: IndexName },
    #[error("the index {name} already exists with a different definition; update it, or choose another name")]
    Exists { name: IndexName },
    #[error("the index {name} was changed or dropped concurrently; try again")]
    Changed { name: IndexName },
    #[error(transparent)]
    Auth(#[from] AuthError),
    #[error("failed to change the index: {0}")]
    Metadata(#[from] ClientError),
}

impl IndexError {
    fn kind(&self) -> ErrorKind {
        match self {
            Self::Definition(_) | Self::Owner | Self::BuiltIn => ErrorKind::InvalidInput,
            Self::Namespace { .. } | Self::AllNamespaces { .. } | Self::Existing { .. } => {
                ErrorKind::PermissionDenied
            }
            Self::Exists { .. } | Self::Changed { .. } => ErrorKind::Conflict,
            Self::Auth(_) => ErrorKind::Unavailable,
            Self::Metadata(error) => error.kind(),
        }
    }
}

impl From<IndexError> for Status {
    fn from(error: IndexError) -> Self {
        // A message can quote the request, and must fit into the response headers.
        let message = error.to_string().chars().take(1_000).collect::<String>();
        match error {
            IndexError::Auth(error) => crate::caller::status_of_auth(error),
            IndexError::Exists { .. } => Self::already_exists(message),
            error => status_of(error.kind(), &message),
        }
    }
}

/// A call that changes an index.
pub(super) struct IndexCall {
    pub(super) metadata: Arc<dyn MetadataClient>,
    /// `None` for the operator, whose resources Kubernetes has authorized.
    pub(super) caller: Option<AuthenticatedCaller>,
}

impl IndexCall {
    pub(super) async fn put(
        &self,
        request: &v1::PutIndexRequest,
    ) -> Result<v1::PutIndexResponse, IndexError> {
        let (name, definition) = definition_of(request)?;
        self.check_administers(&definition.prefixes).await?;
        // Otherwise the administrator of one namespace could exceed its limit of indexes.
        if name.owner.is_none() && only_namespace(&definition.prefixes).is_some() {
            self.check_administers_all("a cluster index of a single namespace").await?;
        }
        let (manifest, changed) = self.replace(&name, Some(definition), request.expected_id).await?;
        let record = manifest.indexes.get(&name).ok_or(IndexError::Changed { name })?;
        let prefixes = record.definition.prefixes.iter().map(ToString::to_string).collect();
        let index = wire_index(record, prefixes, &manifest.index_status(record, |_| true));
        Ok(v1::PutIndexResponse { index: Some(index), changed, commit_token: manifest.token().to_string() })
    }

    pub(super) async fn remove(
        &self,
        request: &v1::DropIndexRequest,
    ) -> Result<v1::DropIndexResponse, IndexError> {
        let name = IndexName { owner: owner_of(&request.namespace), name: request.name.clone() };
        if name.name == DEFAULT_INDEX {
            return Err(IndexError::BuiltIn);
        }
        if let Some(owner) = &name.owner {
            self.check_administers(&[KeyPrefix { whole: vec![owner.clone()], partial: String::new() }])
                .await?;
        }
        let (manifest, dropped) = self.replace(&name, None, None).await?;
        Ok(v1::DropIndexResponse { dropped, commit_token: manifest.token().to_string() })
    }

    /// Returns a manifest in which the index has this definition, and whether that is a change.
    async fn replace(
        &self,
        name: &IndexName,
        definition: Option<IndexDefinition>,
        expected_id: Option<u64>,
    ) -> Result<(Manifest, bool), IndexError> {
        let before = self.metadata.linearizable_manifest().await?;
        let known = before.indexes.get(name);
        if known.map(|known| &known.definition) == definition.as_ref() {
            return Ok((before, false));
        }
        if let Some(known) = known {
            self.check_administers(&known.definition.prefixes).await.map_err(|error| match error {
                IndexError::Auth(_) => error,
                _ => IndexError::Existing { name: name.clone() },
            })?;
        }
        let expected = known.map_or(IndexId(0), |known| known.id);
        match expected_id.filter(|id| *id != expected.0) {
            Some(0) => return Err(IndexError::Exists { name: name.clone() }),
            Some(_) => return Err(IndexError::Changed { name: name.clone() }),
            None => {}
        }
        // Otherwise the administrator of two namespaces could use up the indexes of the whole cluster.
        if name.owner.is_none()
            && definition
                .as_ref()
                .is_some_and(|definition| exceeds_cluster_indexes(&before, name, definition))
        {
            self.check_administers_all("another cluster index of a namespace that has the maximum number")
                .await?;
        }
        // The compare-and-swap ensures that the replaced definition is the one whose permissions were
        // checked.
        let command = CommandBody::PutIndex { name: name.clone(), definition: definition.clone(), expected };
        RetryPolicy::default().repeat(|| self.metadata.apply(command.clone())).await?;
        let after = self.metadata.manifest();
        if after.indexes.get(name).map(|record| &record.definition) != definition.as_ref() {
            return Err(IndexError::Changed { name: name.clone() });
        }
        Ok((after, true))
    }

    async fn check_administers(&self, prefixes: &[KeyPrefix]) -> Result<(), IndexError> {
        let Some(caller) = &self.caller else { return Ok(()) };
        let Some(names) = prefixes
            .iter()
            .map(|prefix| prefix.namespace().map(str::to_owned))
            .collect::<Option<BTreeSet<_>>>()
        else {
            return self
                .check_administers_all(
                    "a prefix of namespace names (for one namespace, end its name with a slash)",
                )
                .await;
        };
        let scope = caller.administer_scope(AccessTarget::Namespaces(&names)).await?;
        let denied = names.into_iter().find(|name| !scope.may_administer(name));
        denied.map_or(Ok(()), |namespace| {
            Err(IndexError::Namespace { principal: scope.principal().clone(), namespace })
        })
    }

    async fn check_administers_all(&self, what: &'static str) -> Result<(), IndexError> {
        let Some(caller) = &self.caller else { return Ok(()) };
        let scope = caller.administer_scope(AccessTarget::Everything).await?;
        if scope.administers_all() {
            Ok(())
        } else {
            Err(IndexError::AllNamespaces { principal: scope.principal().clone(), what })
        }
    }
}

/// Whether a cluster index is added to a namespace that already has as many of them as it can own. Concurrent
/// calls can overshoot.
fn exceeds_cluster_indexes(manifest: &Manifest, name: &IndexName, definition: &IndexDefinition) -> bool {
    definition.prefixes.iter().filter_map(KeyPrefix::namespace).any(|namespace| {
        let indexes = manifest.indexes.of_namespace(namespace);
        let count = indexes.iter().filter(|record| record.name.owner.is_none()).count();
        count >= OWNED_INDEXES_MAX && indexes.iter().all(|record| record.name != *name)
    })
}

/// Serves the operator on the peer port, whose callers are trusted like members. The bodies are protobuf,
/// because the operator may run another version.
pub(super) fn serve_operator(cluster: &Cluster, metadata: &Arc<dyn MetadataClient>) {
    fn decode<M: Message + Default>(body: Bytes) -> Result<M, PeerError> {
        M::decode(body).map_err(|error| rejected(ErrorKind::InvalidInput, &error))
    }
    fn encode<M: Message>(response: Result<M, IndexError>) -> Result<Bytes, PeerError> {
        response.map(|message| message.encode_to_vec().into()).map_err(|error| rejected(error.kind(), &error))
    }
    serve_with(cluster, PeerMethod::PutIndex, metadata, |metadata, body| async move {
        encode(IndexCall { metadata, caller: None }.put(&decode(body)?).await)
    });
    serve_with(cluster, PeerMethod::DropIndex, metadata, |metadata, body| async move {
        encode(IndexCall { metadata, caller: None }.remove(&decode(body)?).await)
    });
}
