//! Authentication and authorization: turns credentials into a [`CallerScope`]. This is the only place where
//! scopes are created.
//!
//! A request is authenticated first ([`Authenticator::identify`]), before the rest of it is read. Its
//! permissions are checked once its namespaces are known ([`Caller::namespaces`]), so an external provider is
//! queried only for those namespaces.
//!
//! Not handled here: what a scope allows (the core crate), transports (the services), and the
//! Kubernetes client (the operator crate).

mod error;
#[cfg(feature = "kubernetes")]
pub mod kubernetes;
#[cfg(feature = "oidc")]
pub mod oidc;
mod sign_in;
mod tokens;

pub use error::AuthError;
pub use sign_in::{AuthorizationResponse, Session, SignIn, SignInAttempt, SignInRequest};
pub use siltstone_core::Permission;
pub use tokens::StaticTokens;

use async_trait::async_trait;
use siltstone_core::{CallerScope, NamespaceSet, Principal, ScopeKind};
use std::collections::BTreeSet;
use std::net::SocketAddr;
use std::sync::Arc;

/// The header in which a caller can restrict its own scope to a comma-separated list of namespaces.
pub const NARROW_HEADER: &str = "x-siltstone-namespaces";

/// The credentials of a request.
#[derive(Clone, Debug, Default)]
pub struct Credentials {
    /// The token of `authorization: Bearer TOKEN`.
    pub bearer: Option<String>,
    /// The value of [`NARROW_HEADER`].
    pub narrow: Option<String>,
}

impl Credentials {
    /// Returns the namespaces that the caller restricts itself to.
    #[must_use]
    pub fn narrowed_to(&self) -> Option<BTreeSet<String>> {
        let list = self.narrow.as_ref()?;
        Some(list.split(',').map(str::trim).filter(|name| !name.is_empty()).map(str::to_owned).collect())
    }
}

/// Where an HTTP request came from, for the audit log. It is an extension of the request, which a caller
/// cannot set.
#[derive(Clone, Copy, Debug, Default)]
pub struct CallOrigin {
    /// The address of the connection.
    pub address: Option<SocketAddr>,
    /// The API that turned the request into a gRPC call, if any.
    pub gateway: Option<&'static str>,
}

/// The name of a caller.
#[derive(Clone, Copy, Debug)]
pub struct Identity<'a> {
    /// The user.
    pub user: &'a Principal,
    /// The source of the name: `static`, `kubernetes` or `oidc`. Two sources can have the same name.
    pub provider: &'static str,
}

/// A user whom an identity provider has authenticated.
#[derive(Clone, Debug)]
pub struct ExternalUser {
    /// The user name, with its prefix.
    pub name: String,
    /// The group names, with their prefix.
    pub groups: Vec<String>,
}

/// The namespaces that a request concerns.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum AccessTarget<'a> {
    /// These namespaces.
    Namespaces(&'a BTreeSet<String>),
    /// All namespaces, including future ones, as for server-wide settings such as models.
    Everything,
}

/// Authenticates callers.
#[async_trait]
pub trait Authenticator: Send + Sync + 'static {
    /// Identifies the caller.
    ///
    /// # Errors
    /// Fails if the credentials are missing or unknown, or the provider is unavailable.
    async fn identify(&self, credentials: &Credentials) -> Result<Arc<dyn Caller>, AuthError>;

    /// Provides the owners of namespaces. The server calls it once, before it serves the first request.
    fn use_owners(&self, _owners: &Arc<dyn NamespaceOwners>) {}

    /// Returns the reason if the authenticator is using stale data.
    fn problem(&self) -> Option<String> {
        None
    }

    /// Returns the provider at which the web UI can sign in, if there is one.
    fn sign_in(&self) -> Option<&dyn SignIn> {
        None
    }
}

/// An authenticator that can also decide the permissions of an identity provider's users.
pub trait Authorizer: Authenticator {
    /// Returns the caller for a user who is already authenticated.
    fn caller_of(&self, user: ExternalUser) -> Arc<dyn Caller>;
}

/// Identifies the Kubernetes namespace that owns logs, for providers whose permissions follow reusable names
/// (NS-3).
pub trait NamespaceOwners: Send + Sync {
    /// Whether owners are recorded. Otherwise permissions follow names alone.
    fn are_tracked(&self) -> bool;

    /// Whether the logs in `namespace` belong to the Kubernetes namespace with this UID and creation time.
    fn is_owned_by(&self, namespace: &str, uid: &str, created_at_ms: i64) -> bool;
}

/// An authenticated caller.
#[async_trait]
pub trait Caller: Send + Sync {
    /// Returns the caller's name.
    fn identity(&self) -> Identity<'_>;

    /// Returns the requested namespaces in which the caller has a permission. Others may be missing without
    /// having been checked.
    ///
    /// # Errors
    /// [`AuthError::Unavailable`] if the permissions cannot be determined at the moment.
    async fn namespaces(
        &self,
        permission: Permission,
        target: AccessTarget<'_>,
    ) -> Result<NamespaceSet, AuthError>;
}

impl dyn Caller {
    /// Returns the caller's scope for the requested namespaces.
    pub async fn scope<P: ScopeKind>(&self, target: AccessTarget<'_>) -> Result<CallerScope<P>, AuthError> {
        let namespaces = self.namespaces(P::PERMISSION, target).await?;
        Ok(CallerScope::from_authenticator(self.identity().user.clone(), namespaces))
    }
}

/// A caller whose permissions are known in advance.
#[derive(Clone, Debug)]
pub struct StaticCaller {
    /// Its name.
    pub principal: Principal,
    /// The namespaces that it may read.
    pub read: NamespaceSet,
    /// The namespaces that it may write to.
    pub write: NamespaceSet,
    /// The namespaces that it administers.
    pub administer: NamespaceSet,
    /// The namespaces that it may delete from.
    pub delete: NamespaceSet,
}

impl StaticCaller {
    /// Returns a caller with every permission.
    #[must_use]
    pub const fn unrestricted(principal: Principal) -> Self {
        use NamespaceSet::All;
        Self { principal, read: All, write: All, administer: All, delete: All }
    }
}

#[async_trait]
impl Caller for StaticCaller {
    fn identity(&self) -> Identity<'_> {
        Identity { user: &self.principal, provider: "static" }
    }

    async fn namespaces(
        &self,
        permission: Permission,
        _: AccessTarget<'_>,
    ) -> Result<NamespaceSet, AuthError> {
        let namespaces = match permission {
            Permission::Read => &self.read,
            Permission::Write => &self.write,
            Permission::Administer => &self.administer,
            Permission::Delete => &self.delete,
        };
        Ok(namespaces.clone())
    }
}

/// Grants every permission to every caller. Only for a server that listens on loopback.
#[derive(Debug)]
pub struct AllowAllOnLoopback(());

impl AllowAllOnLoopback {
    /// Succeeds only if every listen address is a loopback address.
    ///
    /// # Errors
    /// [`AuthError::OpenWithoutTokens`], with the first address that is not.
    pub fn for_binds(binds: &[SocketAddr]) -> Result<Self, AuthError> {
        match binds.iter().find(|addr| !addr.ip().is_loopback()) {
            Some(addr) => Err(AuthError::OpenWithoutTokens { addr: *addr }),
            None => Ok(Self(())),
        }
    }
}

#[async_trait]
impl Authenticator for AllowAllOnLoopback {
    async fn identify(&self, _: &Credentials) -> Result<Arc<dyn Caller>, AuthError> {
        Ok(Arc::new(StaticCaller::unrestricted(Principal("local".to_owned()))))
    }
}

/// Chains two authenticators: a token that the first does not know is passed to the second.
pub struct ChainedAuthenticator(pub Arc<dyn Authenticator>, pub Arc<dyn Authenticator>);

#[async_trait]
impl Authenticator for ChainedAuthenticator {
    async fn identify(&self, credentials: &Credentials) -> Result<Arc<dyn Caller>, AuthError> {
        match self.0.identify(credentials).await {
            Err(AuthError::UnknownToken) => self.1.identify(credentials).await,
            result => result,
        }
    }

    fn use_owners(&self, owners: &Arc<dyn NamespaceOwners>) {
        self.0.use_owners(owners);
        self.1.use_owners(owners);
    }

    fn problem(&self) -> Option<String> {
        self.0.problem().or_else(|| self.1.problem())
    }

    fn sign_in(&self) -> Option<&dyn SignIn> {
        self.0.sign_in().or_else(|| self.1.sign_in())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn public_address_without_tokens_is_rejected() {
        let open: SocketAddr = "0.0.0.0:7070".parse().expect("an address");
        let local: SocketAddr = "127.0.0.1:7070".parse().expect("an address");
        assert!(matches!(AllowAllOnLoopback::for_binds(&[local, open]),
                Err(AuthError::OpenWithoutTokens { addr }) if addr == open));
        assert!(AllowAllOnLoopback::for_binds(&[local]).is_ok());
    }

    #[test]
    fn header_lists_comma_separated_namespaces() {
        let credentials = Credentials { narrow: Some("bank, shop,".to_owned()), ..Credentials::default() };
        assert_eq!(credentials.narrowed_to(), Some(["bank".to_owned(), "shop".to_owned()].into()));
        assert_eq!(Credentials::default().narrowed_to(), None);
    }
}
