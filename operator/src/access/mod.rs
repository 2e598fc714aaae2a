//! Who may search and write, as Kubernetes says it: the API server is asked whose a token is (TokenReview), and what that user may do
//! (SubjectAccessReview).
//!
//! | right | who has it |
//! |---|---|
//! | read | who may `get pods/log` in the Kubernetes namespace of that name |
//! | write | who may `create lognamespaces/entries` (group `siltstone.dev`) there |
//! | administer | who may `update lognamespaces` there |
//!
//! Who may do so in all namespaces has the right for everything, namespaces that Kubernetes does not know included.
//!
//! What is deliberately not here: rules of our own. Roles and their bindings stay where people look for them.

mod answers;
mod reviews;

#[cfg(test)]
mod access_test;

pub use reviews::{KubernetesReviews, ReviewError, Reviews, User};

use answers::{Answers, ApiServer};
use async_trait::async_trait;
use futures::{StreamExt, TryStreamExt, stream};
use siltstone_access::{Asked, AuthError, Authenticator, Caller, Credentials, Right};
use siltstone_core::{CallerScope, NamespaceSet, Principal};
use std::collections::BTreeSet;
use std::sync::Arc;

/// The audience of tokens that are made for Siltstone: with such a token nobody can call the API server.
pub const AUDIENCE: &str = "siltstone";

/// Tokens that are remembered, good and bad ones. Each takes some 500 bytes.
const TOKENS_MAX: usize = 10_000;
/// Rights that are remembered. Each takes some 200 bytes.
const RIGHTS_MAX: usize = 50_000;
/// Namespaces of one call that are asked about at the same time.
const NAMESPACES_AT_ONCE: usize = 16;

/// Callers and their rights, as Kubernetes knows them.
pub struct KubernetesAccess(Arc<Directory>);

struct Directory {
    reviews: Arc<dyn Reviews>,
    /// Whether tokens for the API server itself are taken.
    api_tokens: bool,
    api_server: Arc<ApiServer>,
    /// By the hash of the token: what is remembered, and what may end in a dump of memory, opens nothing.
    users: Answers<blake3::Hash, Option<Arc<KnownUser>>>,
    rights: Answers<(blake3::Hash, Right, String), bool>,
}

struct KnownUser {
    user: User,
    principal: Principal,
    /// Of all that a right may depend on.
    fingerprint: blake3::Hash,
}

impl KubernetesAccess {
    /// Asks these reviews. With `api_tokens`, people may also come with the token that `kubectl` sends for them, which is made for the API server:
    /// they have no other one. Whoever runs this process then receives tokens that could be used there. Without it, only tokens with the audience
    /// [`AUDIENCE`] are taken.
    #[must_use]
    pub fn new(reviews: Arc<dyn Reviews>, api_tokens: bool) -> Self {
        let (users, rights) = (Answers::new(TOKENS_MAX), Answers::new(RIGHTS_MAX));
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

    /// Whether a user has a right in a namespace, or in all of them where that is "".
    async fn may(&self, user: &Arc<KnownUser>, right: Right, namespace: &str) -> Result<bool, AuthError> {
        let question = (user.fingerprint, right, namespace.to_owned());
        let (reviews, user, namespace) = (Arc::clone(&self.reviews), Arc::clone(user), namespace.to_owned());
        self.rights.ask(&self.api_server, question, async move { reviews.may(&user.user, right, &namespace).await }).await
    }
}

impl KnownUser {
    /// Nobody without a name: exactly-once keys and messages need it.
    fn new(user: User) -> Option<Self> {
        let principal = Principal(user.username.clone().filter(|name| !name.is_empty())?);
        // Texts are quoted there, so no two users have the same.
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
    async fn scope(&self, right: Right, asked: Asked<'_>) -> Result<CallerScope, AuthError> {
        let allowed = if self.directory.may(&self.user, right, "").await? {
            NamespaceSet::All
        } else {
            NamespaceSet::Only(match asked {
                Asked::Everything => BTreeSet::new(),
                Asked::Namespaces(names) => self.allowed(right, names).await?,
            })
        };
        let nothing = || NamespaceSet::Only(BTreeSet::new());
        let principal = self.user.principal.clone();
        Ok(match right {
            Right::Read => CallerScope::from_authenticator(principal, allowed, nothing(), nothing()),
            Right::Write => CallerScope::from_authenticator(principal, nothing(), allowed, nothing()),
            Right::Administer => CallerScope::from_authenticator(principal, nothing(), nothing(), allowed),
        })
    }
}

impl KubernetesCaller {
    async fn allowed(&self, right: Right, names: &BTreeSet<String>) -> Result<BTreeSet<String>, AuthError> {
        // Owned names: streams over borrowed ones are not Send.
        let asked: Vec<String> = names.iter().filter(|name| is_kubernetes_name(name)).cloned().collect();
        let answers = stream::iter(asked).map(async |name| {
            let may = self.directory.may(&self.user, right, &name).await?;
            Ok::<_, AuthError>(may.then_some(name))
        });
        answers.buffer_unordered(NAMESPACES_AT_ONCE).try_filter_map(async |name| Ok(name)).try_collect().await
    }
}

/// Other names are no namespaces of Kubernetes, and nobody has a right in them alone. An empty one would ask about all.
fn is_kubernetes_name(name: &str) -> bool {
    (1..=63).contains(&name.len()) && name.bytes().all(|byte| matches!(byte, b'a'..=b'z' | b'0'..=b'9' | b'-'))
}
