//! Authentication and authorization through Kubernetes. The API server identifies the user of a token (TokenReview) and checks that user's
//! permissions (SubjectAccessReview).
//!
//! | permission | required RBAC permission |
//! |---|---|
//! | read | `get pods/log` in the Kubernetes namespace with the same name |
//! | write | `create lognamespaces/entries` (group `siltstone.dev`) in that namespace |
//! | administer | `update lognamespaces` in that namespace |
//!
//! A cluster-wide RBAC permission applies to all log namespaces, including those that do not exist in Kubernetes.
//!
//! Siltstone has no rules of its own here: permissions are managed with ordinary Roles and RoleBindings.

mod review_cache;
mod reviews;

#[cfg(test)]
mod access_test;

pub use reviews::{KubernetesReviews, ReviewError, Reviews, User};

use async_trait::async_trait;
use futures::{StreamExt, TryStreamExt, stream};
use review_cache::{ApiServer, ReviewCache};
use siltstone_access::{AccessTarget, AuthError, Authenticator, Caller, Credentials, Permission};
use siltstone_core::{CallerScope, NamespaceSet, Principal};
use std::collections::BTreeSet;
use std::sync::Arc;

/// The audience of tokens issued for Siltstone. Such a token cannot be used to call the API server.
pub const AUDIENCE: &str = "siltstone";

/// Maximum number of cached tokens, valid or invalid. Each takes about 500 bytes.
const TOKENS_MAX: usize = 10_000;
/// Maximum number of cached permission checks. Each takes about 200 bytes.
const RIGHTS_MAX: usize = 50_000;
/// Maximum number of namespaces checked concurrently for one call.
const NAMESPACES_AT_ONCE: usize = 16;

/// An authenticator backed by the Kubernetes API server.
pub struct KubernetesAccess(Arc<Directory>);

struct Directory {
    reviews: Arc<dyn Reviews>,
    /// Whether tokens issued for the API server itself are accepted.
    api_tokens: bool,
    api_server: Arc<ApiServer>,
    /// Keyed by the token's hash, so that the cache, and any memory dump of it, contains no usable credentials.
    users: ReviewCache<blake3::Hash, Option<Arc<KnownUser>>>,
    rights: ReviewCache<(blake3::Hash, Permission, String), bool>,
}

struct KnownUser {
    user: User,
    principal: Principal,
    /// A hash of everything that a permission may depend on.
    fingerprint: blake3::Hash,
}

impl KubernetesAccess {
    /// Creates an authenticator. With `api_tokens`, it also accepts the token that `kubectl` sends, which is issued for the API server and is the
    /// only one that most users have. This process then receives tokens that could be used against the API server. Without it, only tokens with
    /// the audience [`AUDIENCE`] are accepted.
    #[must_use]
    pub fn new(reviews: Arc<dyn Reviews>, api_tokens: bool) -> Self {
        let (users, rights) = (ReviewCache::new(TOKENS_MAX), ReviewCache::new(RIGHTS_MAX));
        Self(Arc::new(Directory { reviews, api_tokens, api_server: Arc::default(), users, rights }))
    }
}

#[async_trait]
impl Authenticator for KubernetesAccess {
    async fn identify(&self, credentials: &Credentials) -> Result<Arc<dyn Caller>, AuthError> {
        let token = credentials.bearer.as_deref().filter(|token| !token.is_empty()).ok_or(AuthError::NoToken)?;
        let user = self.0.users.ask(&self.0.api_server, blake3::hash(token.as_bytes()), Arc::clone(&self.0).review(token.to_owned())).await?;
        let user = user.ok_or(AuthError::UnknownToken)?;
        Ok(Arc::new(KubernetesCaller { directory: Arc::clone(&self.0), user }))
    }
}

impl Directory {
    async fn review(self: Arc<Self>, token: String) -> Result<Option<Arc<KnownUser>>, ReviewError> {
        let mut user = self.reviews.token(&token, Some(AUDIENCE)).await?;
        if user.is_none() && self.api_tokens {
            user = self.reviews.token(&token, None).await?;
        }
        Ok(user.and_then(KnownUser::new).map(Arc::new))
    }

    /// Whether a user has a permission in a namespace, or cluster-wide if `namespace` is "".
    async fn may(&self, user: &Arc<KnownUser>, right: Permission, namespace: &str) -> Result<bool, AuthError> {
        let question = (user.fingerprint, right, namespace.to_owned());
        let (reviews, user, namespace) = (Arc::clone(&self.reviews), Arc::clone(user), namespace.to_owned());
        self.rights.ask(&self.api_server, question, async move { reviews.may(&user.user, right, &namespace).await }).await
    }
}

impl KnownUser {
    /// Rejects users without a name, which exactly-once keys and error messages need.
    fn new(user: User) -> Option<Self> {
        let principal = Principal(user.username.clone().filter(|name| !name.is_empty())?);
        // The debug format quotes strings, so different users never produce the same text.
        let fingerprint = blake3::hash(format!("{user:?}").as_bytes());
        Some(Self { user, principal, fingerprint })
    }
}

struct KubernetesCaller {
    directory: Arc<Directory>,
    user: Arc<KnownUser>,
}

#[async_trait]
impl Caller for KubernetesCaller {
    async fn scope(&self, right: Permission, asked: AccessTarget<'_>) -> Result<CallerScope, AuthError> {
        let allowed = if self.directory.may(&self.user, right, "").await? {
            NamespaceSet::All
        } else {
            NamespaceSet::Only(match asked {
                AccessTarget::Everything => BTreeSet::new(),
                AccessTarget::Namespaces(names) => self.allowed(right, names).await?,
            })
        };
        let nothing = || NamespaceSet::Only(BTreeSet::new());
        let principal = self.user.principal.clone();
        Ok(match right {
            Permission::Read => CallerScope::from_authenticator(principal, allowed, nothing(), nothing()),
            Permission::Write => CallerScope::from_authenticator(principal, nothing(), allowed, nothing()),
            Permission::Administer => CallerScope::from_authenticator(principal, nothing(), nothing(), allowed),
        })
    }
}

impl KubernetesCaller {
    async fn allowed(&self, right: Permission, names: &BTreeSet<String>) -> Result<BTreeSet<String>, AuthError> {
        // Owned names: streams over borrowed ones are not Send.
        let asked: Vec<String> = names.iter().filter(|name| is_kubernetes_name(name)).cloned().collect();
        let answers = stream::iter(asked).map(async |name| {
            let may = self.directory.may(&self.user, right, &name).await?;
            Ok::<_, AuthError>(may.then_some(name))
        });
        answers.buffer_unordered(NAMESPACES_AT_ONCE).try_filter_map(async |name| Ok(name)).try_collect().await
    }
}

/// Whether a name can be a Kubernetes namespace. Other names need a cluster-wide permission, and an empty name would check all namespaces.
fn is_kubernetes_name(name: &str) -> bool {
    (1..=63).contains(&name.len()) && name.bytes().all(|byte| matches!(byte, b'a'..=b'z' | b'0'..=b'9' | b'-'))
}
