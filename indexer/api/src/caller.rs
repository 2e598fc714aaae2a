//! Authenticates a call and computes its scope once its namespaces are known.

use crate::audit;
use axum::http::HeaderMap;
use base64::prelude::{BASE64_STANDARD, Engine};
use siltstone_access::{AccessTarget, AuthError, Authenticator, Caller, Credentials, NARROW_HEADER};
use siltstone_core::{AdministerScope, CallerScope, DeleteScope, ReadScope, ScopeKind, WriteScope};
use siltstone_ingest::{IncomingEntry, WritePermissions};
use std::collections::BTreeSet;
use std::sync::Arc;
use tonic::Status;
use tonic::metadata::MetadataMap;

/// The authenticated caller of one call.
pub(super) struct AuthenticatedCaller {
    caller: Arc<dyn Caller>,
    /// The namespaces that the call restricts itself to.
    narrowed_to: Option<BTreeSet<String>>,
}

impl AuthenticatedCaller {
    pub(super) async fn new(
        authenticator: &dyn Authenticator,
        credentials: &Credentials,
    ) -> Result<Self, AuthError> {
        let caller = authenticator.identify(credentials).await;
        audit::note_caller(caller.as_ref().map(|caller| caller.identity()));
        Ok(Self { caller: caller?, narrowed_to: credentials.narrowed_to() })
    }

    /// Whether the call restricts itself to a subset of the caller's namespaces.
    pub(super) const fn is_narrowed(&self) -> bool {
        self.narrowed_to.is_some()
    }

    pub(super) async fn read_scope(&self, target: AccessTarget<'_>) -> Result<ReadScope, AuthError> {
        self.scope(target).await
    }

    pub(super) async fn write_scope(&self, target: AccessTarget<'_>) -> Result<WriteScope, AuthError> {
        let scope = self.scope(target).await?;
        if let AccessTarget::Namespaces(names) = target {
            audit::note_write(names, &scope);
        }
        Ok(scope)
    }

    /// Tests the permission without auditing a write.
    pub(super) async fn may_write(&self, name: &str) -> Result<bool, AuthError> {
        let scope: WriteScope = self.scope(AccessTarget::Namespaces(&[name.to_owned()].into())).await?;
        Ok(scope.may_write(name))
    }

    pub(super) async fn administer_scope(
        &self,
        target: AccessTarget<'_>,
    ) -> Result<AdministerScope, AuthError> {
        self.scope(target).await
    }

    pub(super) async fn delete_scope(&self, target: AccessTarget<'_>) -> Result<DeleteScope, AuthError> {
        self.scope(target).await
    }

    /// Adds the permission to delete, if some of the entries are updates.
    pub(super) async fn write_permissions(
        &self,
        writes: WriteScope,
        entries: &[IncomingEntry],
    ) -> Result<WritePermissions, AuthError> {
        let replacing = entries.iter().filter(|incoming| incoming.is_update());
        let names: BTreeSet<&str> = replacing.map(|incoming| incoming.entry.namespace.as_str()).collect();
        let names: BTreeSet<String> =
            names.into_iter().filter(|name| writes.may_write(name)).map(str::to_owned).collect();
        let deletes = match names.is_empty() {
            true => None,
            false => Some(self.delete_scope(AccessTarget::Namespaces(&names)).await?),
        };
        Ok(WritePermissions { writes, deletes })
    }

    /// Returns the caller's scope for the requested namespaces, limited by the call's own restriction.
    async fn scope<P: ScopeKind>(&self, target: AccessTarget<'_>) -> Result<CallerScope<P>, AuthError> {
        let Some(names) = &self.narrowed_to else { return self.caller.scope(target).await };
        let scope: CallerScope<P> = match target {
            // Skip the permission checks for excluded namespaces.
            AccessTarget::Namespaces(requested) => {
                self.caller.scope(AccessTarget::Namespaces(&(requested & names))).await?
            }
            AccessTarget::Everything => self.caller.scope(AccessTarget::Everything).await?,
        };
        Ok(scope.narrow(names))
    }
}

/// Authenticates a gRPC call.
///
/// # Errors
/// A status that explains how to fix the call.
pub(super) async fn identify(
    authenticator: &dyn Authenticator,
    metadata: &MetadataMap,
) -> Result<AuthenticatedCaller, Status> {
    AuthenticatedCaller::new(authenticator, &credentials_of(metadata.as_ref())).await.map_err(status_of_auth)
}

/// Maps an authentication error to `UNAUTHENTICATED`, or to `UNAVAILABLE` if the check could not be made.
#[allow(clippy::needless_pass_by_value, reason = "for map_err")]
pub(super) fn status_of_auth(error: AuthError) -> Status {
    match error {
        AuthError::Unavailable { .. } => Status::unavailable(error.to_string()),
        error => Status::unauthenticated(error.to_string()),
    }
}

/// Extracts the credentials from the headers of a call.
pub(super) fn credentials_of(headers: &HeaderMap) -> Credentials {
    let bearer = headers.get("authorization").and_then(|value| value.to_str().ok()).and_then(token_of);
    // A header that is not valid text still restricts the call, to names that match no namespace.
    let narrow =
        headers.get(NARROW_HEADER).map(|value| String::from_utf8_lossy(value.as_bytes()).into_owned());
    Credentials { bearer, narrow }
}

/// Extracts the token from an `authorization` header. Grafana and Loki clients offer basic authentication, in
/// which case the password is the token.
fn token_of(value: &str) -> Option<String> {
    let (scheme, token) = value.split_once(' ')?;
    if scheme.eq_ignore_ascii_case("basic") {
        let pair = String::from_utf8(BASE64_STANDARD.decode(token.trim()).ok()?).ok()?;
        return pair
            .split_once(':')
            .map(|(_user, password)| password.trim().to_owned())
            .filter(|password| !password.is_empty());
    }
    scheme.eq_ignore_ascii_case("bearer").then(|| token.trim().to_owned())
}

#[cfg(test)]
mod tests {
    use super::*;
    use parking_lot::Mutex;
    use siltstone_access::AllowAllOnLoopback;
    use siltstone_core::{NamespaceSet, Permission, Principal};

    /// Authenticates everyone and records the namespaces it is queried for. It allows only those.
    #[derive(Clone, Default)]
    struct Directory(Arc<Mutex<Vec<BTreeSet<String>>>>);

    #[tonic::async_trait]
    impl Authenticator for Directory {
        async fn identify(&self, _: &Credentials) -> Result<Arc<dyn Caller>, AuthError> {
            Ok(Arc::new(self.clone()))
        }
    }

    #[tonic::async_trait]
    impl Caller for Directory {
        fn identity(&self) -> siltstone_access::Identity<'_> {
            static NAMELESS: Principal = Principal(String::new());
            siltstone_access::Identity { user: &NAMELESS, provider: "test" }
        }

        async fn namespaces(
            &self,
            _: Permission,
            target: AccessTarget<'_>,
        ) -> Result<NamespaceSet, AuthError> {
            let AccessTarget::Namespaces(names) = target else {
                return Err(AuthError::Unavailable { reason: "an outage".to_owned() });
            };
            self.0.lock().push(names.clone());
            Ok(NamespaceSet::Only(names.clone()))
        }
    }

    fn names(names: &[&str]) -> BTreeSet<String> {
        names.iter().map(|name| (*name).to_owned()).collect()
    }

    #[test]
    fn token_is_accepted_as_bearer_or_basic_password() {
        let basic = |pair: &str| token_of(&format!("Basic {}", BASE64_STANDARD.encode(pair)));
        for token in [token_of("bearer s3:cret"), basic("grafana:s3:cret"), basic(":s3:cret")] {
            assert_eq!(token.as_deref(), Some("s3:cret"));
        }
        assert_eq!(
            [basic(":"), token_of("Basic !"), token_of("Basic /zr/"), token_of("Digest s3cret")],
            [None, None, None, None]
        );
    }

    #[tokio::test]
    async fn header_only_narrows_scope_and_skips_other_lookups() {
        let directory = Directory::default();
        let narrowed = Credentials { narrow: Some("bank, shop".to_owned()), ..Credentials::default() };
        let caller = AuthenticatedCaller::new(&directory, &narrowed).await.expect("everybody is known");
        let scope =
            caller.read_scope(AccessTarget::Namespaces(&names(&["shop", "secret"]))).await.expect("a scope");
        assert!(scope.may_read("shop") && !scope.may_read("bank") && !scope.may_read("secret"));
        assert_eq!(*directory.0.lock(), [names(&["shop"])]);
        let all = AllowAllOnLoopback::for_binds(&[]).expect("no address is open");
        let scope = AuthenticatedCaller::new(&all, &narrowed)
            .await
            .expect("everybody")
            .write_scope(AccessTarget::Everything)
            .await
            .expect("a scope");
        assert!(
            scope.may_write("bank") && !scope.may_write("secret"),
            "what is known as a whole is narrowed, too"
        );
    }

    #[tokio::test]
    async fn header_with_invalid_characters_still_narrows() {
        let mut metadata = MetadataMap::new();
        metadata.insert(
            NARROW_HEADER,
            tonic::metadata::MetadataValue::try_from("shop, b\u{fc}ro".as_bytes())
                .expect("a header takes it"),
        );
        let all = AllowAllOnLoopback::for_binds(&[]).expect("no address is open");
        let caller = identify(&all, &metadata).await.expect("everybody is known");
        let scope = caller.read_scope(AccessTarget::Everything).await.expect("a scope");
        assert!(scope.may_read("shop") && !scope.may_read("bank"));
    }

    #[tokio::test]
    async fn unknown_token_is_distinguished_from_authorizer_outage() {
        let everybody = AuthenticatedCaller::new(&Directory::default(), &Credentials::default())
            .await
            .expect("everybody is known");
        let error = everybody.read_scope(AccessTarget::Everything).await.expect_err("an outage");
        assert_eq!(status_of_auth(error).code(), tonic::Code::Unavailable);
        assert_eq!(status_of_auth(AuthError::UnknownToken).code(), tonic::Code::Unauthenticated);
    }
}
