//! Authentication and authorization through Kubernetes. The API server identifies the user of a token
//! (TokenReview) and checks that user's permissions (SubjectAccessReview).
//!
//! | permission | required RBAC permission |
//! |---|---|
//! | read | `get pods/log` in the Kubernetes namespace with the same name |
//! | write | `create lognamespaces/entries` (group `siltstone.dev`) in that namespace |
//! | administer | `update lognamespaces` in that namespace |
//! | delete | `delete lognamespaces/entries` in that namespace |
//!
//! A cluster-wide RBAC permission applies to all log namespaces, including those that do not exist in
//! Kubernetes. A permission in one Kubernetes namespace applies only to the logs that it owns, once the
//! operator records owners (NS-3). Reading [`NODE_NAMESPACE`] requires `get nodes/log` instead.
//!
//! Siltstone has no rules of its own here: permissions are managed with ordinary Roles and RoleBindings.

mod review_cache;
mod reviews;

#[cfg(test)]
mod kubernetes_test;

pub use reviews::{KubernetesNamespace, ReviewError, Reviews, User};

use crate::{
    AccessTarget, AuthError, Authenticator, Authorizer, Caller, Credentials, ExternalUser, Identity,
    NamespaceOwners, Permission,
};
use async_trait::async_trait;
use futures::{StreamExt, TryStreamExt, stream};
use review_cache::{ApiServer, ReviewCache};
use siltstone_core::{NamespaceSet, Principal};
use siltstone_format::manifest::original_namespace;
use std::collections::BTreeSet;
use std::sync::{Arc, OnceLock};

/// The audience of tokens issued for Siltstone. Such a token cannot be used to call the API server.
pub const AUDIENCE: &str = "siltstone";

/// The namespace of node logs. No Kubernetes namespace can have this name.
pub const NODE_NAMESPACE: &str = "kube.nodes";

/// Maximum number of cached tokens, valid or invalid. Each takes about 500 bytes.
const TOKENS_MAX: usize = 10_000;
/// Maximum number of cached permission checks. Each takes about 200 bytes.
const GRANTS_MAX: usize = 50_000;
/// Maximum number of namespaces checked concurrently for one call.
const NAMESPACES_AT_ONCE: usize = 16;

/// An authenticator backed by the Kubernetes API server.
pub struct KubernetesAccess(Arc<Directory>);

struct Directory {
    reviews: Arc<dyn Reviews>,
    /// Whether tokens issued for the API server itself are accepted.
    api_tokens: bool,
    api_server: Arc<ApiServer>,
    /// Keyed by the token's hash, so that the cache, and any memory dump of it, contains no usable
    /// credentials.
    users: ReviewCache<blake3::Hash, Option<Arc<KnownUser>>>,
    /// The last part of the key is whether owners were tracked.
    grants: ReviewCache<(blake3::Hash, Permission, String, bool), Grant>,
    owners: OnceLock<Arc<dyn NamespaceOwners>>,
}

/// The result of a permission check.
#[derive(Clone, Default)]
enum Grant {
    #[default]
    Denied,
    Allowed,
    /// Allowed for the logs that this Kubernetes namespace owns.
    AllowedFor(KubernetesNamespace),
}

struct KnownUser {
    user: User,
    principal: Principal,
    /// A hash of everything that a permission may depend on.
    fingerprint: blake3::Hash,
}

impl KubernetesAccess {
    /// Creates an authenticator. With `api_tokens`, it also accepts the token that `kubectl` sends, which is
    /// issued for the API server and is the only one that most users have. This process then receives tokens
    /// that could be used against the API server. Without it, only tokens with the audience [`AUDIENCE`] are
    /// accepted.
    #[must_use]
    pub fn new(reviews: Arc<dyn Reviews>, api_tokens: bool) -> Self {
        let (users, grants) = (ReviewCache::new(TOKENS_MAX), ReviewCache::new(GRANTS_MAX));
        Self(Arc::new(Directory {
            reviews,
            api_tokens,
            api_server: Arc::default(),
            users,
            grants,
            owners: OnceLock::new(),
        }))
    }
}

#[async_trait]
impl Authenticator for KubernetesAccess {
    fn use_owners(&self, owners: &Arc<dyn NamespaceOwners>) {
        self.0.owners.get_or_init(|| Arc::clone(owners));
    }

    async fn identify(&self, credentials: &Credentials) -> Result<Arc<dyn Caller>, AuthError> {
        let token =
            credentials.bearer.as_deref().filter(|token| !token.is_empty()).ok_or(AuthError::NoToken)?;
        let verdict = self
            .0
            .users
            .verdict(
                &self.0.api_server,
                blake3::hash(token.as_bytes()),
                Arc::clone(&self.0).review(token.to_owned()),
            )
            .await?;
        if let Some(error) = verdict.error {
            return Err(AuthError::invalid_token(format!("unknown token; Kubernetes reported: {error}")));
        }
        let user = verdict.value.ok_or(AuthError::UnknownToken)?;
        Ok(Arc::new(KubernetesCaller { directory: Arc::clone(&self.0), user, provider: "kubernetes" }))
    }
}

impl Authorizer for KubernetesAccess {
    /// Unlike the API server, this does not add the group `system:authenticated`: the provider's users need
    /// not be users of the cluster.
    fn caller_of(&self, user: ExternalUser) -> Arc<dyn Caller> {
        let known = KnownUser::named(
            user.name.clone(),
            User { username: Some(user.name), groups: Some(user.groups), ..User::default() },
        );
        Arc::new(KubernetesCaller { directory: Arc::clone(&self.0), user: Arc::new(known), provider: "oidc" })
    }
}

impl Directory {
    async fn review(self: Arc<Self>, token: String) -> Result<Option<Arc<KnownUser>>, ReviewError> {
        let user = match self.reviews.token(&token, Some(AUDIENCE)).await {
            Ok(None) if self.api_tokens => self.reviews.token(&token, None).await?,
            // A token for the API server gets an error here, because of its audience.
            Err(ReviewError::Inconclusive { reason }) if self.api_tokens => {
                match self.reviews.token(&token, None).await {
                    Ok(None) => return Err(ReviewError::Inconclusive { reason }),
                    Err(ReviewError::Inconclusive { reason: second }) if second != reason => {
                        return Err(ReviewError::Inconclusive {
                            reason: format!("{reason}; for the API server's audience: {second}"),
                        });
                    }
                    result => result?,
                }
            }
            result => result?,
        };
        Ok(user.and_then(KnownUser::new).map(Arc::new))
    }

    /// Whether a user has a permission in a namespace, or cluster-wide if `namespace` is "".
    async fn may(
        &self,
        user: &Arc<KnownUser>,
        permission: Permission,
        namespace: &str,
    ) -> Result<bool, AuthError> {
        let owners = self
            .owners
            .get()
            .filter(|owners| !matches!(namespace, "" | NODE_NAMESPACE) && owners.are_tracked());
        let (name, is_tracked) = (original_namespace(namespace).to_owned(), owners.is_some());
        if !is_tracked && name != namespace {
            return Ok(false);
        }
        let question = (user.fingerprint, permission, name.clone(), is_tracked);
        let (reviews, user) = (Arc::clone(&self.reviews), Arc::clone(user));
        let review = async move {
            Ok(match reviews.may(&user.user, permission, &name).await? {
                // Read after the review, so that a new namespace's permission is never attributed to its
                // predecessor.
                true if is_tracked => {
                    reviews.namespace(&name).await?.map_or(Grant::Denied, Grant::AllowedFor)
                }
                true => Grant::Allowed,
                false => Grant::Denied,
            })
        };
        Ok(match self.grants.review(&self.api_server, question, review).await? {
            Grant::Denied => false,
            Grant::Allowed => true,
            Grant::AllowedFor(owner) => {
                owners.is_some_and(|owners| owners.is_owned_by(namespace, &owner.uid, owner.created_at_ms))
            }
        })
    }
}

impl KnownUser {
    /// Rejects users without a name, which exactly-once keys and error messages need.
    fn new(user: User) -> Option<Self> {
        Some(Self::named(user.username.clone().filter(|name| !name.is_empty())?, user))
    }

    fn named(name: String, user: User) -> Self {
        // The debug format quotes strings, so different users never produce the same text.
        let fingerprint = blake3::hash(format!("{user:?}").as_bytes());
        Self { user, principal: Principal(name), fingerprint }
    }
}

struct KubernetesCaller {
    directory: Arc<Directory>,
    user: Arc<KnownUser>,
    provider: &'static str,
}

#[async_trait]
impl Caller for KubernetesCaller {
    fn identity(&self) -> Identity<'_> {
        Identity { user: &self.user.principal, provider: self.provider }
    }

    async fn namespaces(
        &self,
        permission: Permission,
        requested: AccessTarget<'_>,
    ) -> Result<NamespaceSet, AuthError> {
        let is_cluster_wide = self.directory.may(&self.user, permission, "").await?;
        if is_cluster_wide && (permission != Permission::Read || self.may_read_nodes().await?) {
            return Ok(NamespaceSet::All);
        }
        let AccessTarget::Namespaces(names) = requested else {
            return Ok(NamespaceSet::Only(BTreeSet::new()));
        };
        let mut allowed =
            if is_cluster_wide { names.clone() } else { self.allowed(permission, names).await? };
        allowed.remove(NODE_NAMESPACE);
        if permission == Permission::Read && names.contains(NODE_NAMESPACE) && self.may_read_nodes().await? {
            allowed.insert(NODE_NAMESPACE.to_owned());
        }
        Ok(NamespaceSet::Only(allowed))
    }
}

impl KubernetesCaller {
    async fn may_read_nodes(&self) -> Result<bool, AuthError> {
        self.directory.may(&self.user, Permission::Read, NODE_NAMESPACE).await
    }

    async fn allowed(
        &self,
        permission: Permission,
        names: &BTreeSet<String>,
    ) -> Result<BTreeSet<String>, AuthError> {
        // Owned names: streams over borrowed ones are not Send.
        let requested: Vec<String> =
            names.iter().filter(|name| is_kubernetes_name(original_namespace(name))).cloned().collect();
        let reviews = stream::iter(requested).map(async |name| {
            let may = self.directory.may(&self.user, permission, &name).await?;
            Ok::<_, AuthError>(may.then_some(name))
        });
        reviews.buffer_unordered(NAMESPACES_AT_ONCE).try_filter_map(async |name| Ok(name)).try_collect().await
    }
}

/// Whether a name can be a Kubernetes namespace. Other names need a cluster-wide permission, and an empty
/// name would check all namespaces.
fn is_kubernetes_name(name: &str) -> bool {
    (1..=63).contains(&name.len())
        && name.bytes().all(|byte| matches!(byte, b'a'..=b'z' | b'0'..=b'9' | b'-'))
}
