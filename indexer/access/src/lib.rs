//! Authentication and authorization: turns credentials into a [`CallerScope`]. This is the only place where scopes are created.
//!
//! A request is authenticated first ([`Authenticator::identify`]), before the rest of it is read. Its permissions are checked once its namespaces
//! are known ([`Caller::scope`]), so an external provider is queried only for those namespaces.
//!
//! Not handled here: what a scope allows (the core crate), transports (the services), and permission providers that need their own client.

mod error;
mod tokens;

pub use error::AuthError;
pub use tokens::StaticTokens;

use async_trait::async_trait;
use siltstone_core::{CallerScope, NamespaceSet, Principal};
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

/// A permission on namespaces.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
pub enum Permission {
    /// Search, count, tail.
    Read,
    /// Send entries.
    Write,
    /// Change a namespace as a whole.
    Administer,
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

    /// Returns the reason if the authenticator is using stale data.
    fn trouble(&self) -> Option<String> {
        None
    }
}

/// An authenticated caller.
#[async_trait]
pub trait Caller: Send + Sync {
    /// Returns the caller's permissions for the requested namespaces. The scope may deny other namespaces without having checked them.
    ///
    /// # Errors
    /// [`AuthError::Unavailable`] if the permissions cannot be determined at the moment.
    async fn scope(&self, right: Permission, asked: AccessTarget<'_>) -> Result<CallerScope, AuthError>;
}

/// A scope that is fully known in advance.
#[async_trait]
impl Caller for CallerScope {
    async fn scope(&self, _: Permission, _: AccessTarget<'_>) -> Result<CallerScope, AuthError> {
        Ok(self.clone())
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
        let all = NamespaceSet::All;
        Ok(Arc::new(CallerScope::from_authenticator(Principal("local".to_owned()), all.clone(), all.clone(), all)))
    }
}

/// Chains two authenticators: a token that the first does not know is passed to the second.
pub struct ChainedAuthenticator(pub Arc<dyn Authenticator>, pub Arc<dyn Authenticator>);

#[async_trait]
impl Authenticator for ChainedAuthenticator {
    async fn identify(&self, credentials: &Credentials) -> Result<Arc<dyn Caller>, AuthError> {
        match self.0.identify(credentials).await {
            Err(AuthError::UnknownToken) => self.1.identify(credentials).await,
            answer => answer,
        }
    }

    fn trouble(&self) -> Option<String> {
        self.0.trouble().or_else(|| self.1.trouble())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_open_address_without_tokens_is_refused() {
        let open: SocketAddr = "0.0.0.0:7070".parse().expect("an address");
        let local: SocketAddr = "127.0.0.1:7070".parse().expect("an address");
        assert!(matches!(AllowAllOnLoopback::for_binds(&[local, open]), Err(AuthError::OpenWithoutTokens { addr }) if addr == open));
        assert!(AllowAllOnLoopback::for_binds(&[local]).is_ok());
    }

    #[test]
    fn a_header_names_namespaces_with_commas() {
        let credentials = Credentials { narrow: Some("bank, shop,".to_owned()), ..Credentials::default() };
        assert_eq!(credentials.narrowed_to(), Some(["bank".to_owned(), "shop".to_owned()].into()));
        assert_eq!(Credentials::default().narrowed_to(), None);
    }
}
