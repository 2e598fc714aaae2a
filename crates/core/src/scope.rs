//! Caller identity and permissions on namespaces.
//!
//! Only an `Authenticator` creates a [`CallerScope`] (see the serving crate). A request may narrow it but
//! never widen it.

use std::collections::BTreeSet;
use std::fmt;
use std::marker::PhantomData;

/// The caller's name. It is part of the deduplication key that makes delivery exactly-once.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
pub struct Principal(pub String);

impl fmt::Display for Principal {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}

/// A set of namespace names.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum NamespaceSet {
    /// All namespaces, including those that do not exist yet.
    All,
    /// Only the listed namespaces.
    Only(BTreeSet<String>),
}

impl NamespaceSet {
    /// Whether a name is in the set.
    #[must_use]
    pub fn contains(&self, name: &str) -> bool {
        match self {
            Self::All => true,
            Self::Only(names) => names.contains(name),
        }
    }

    fn intersect(self, others: &BTreeSet<String>) -> Self {
        Self::Only(others.iter().filter(|name| self.contains(name)).cloned().collect())
    }
}

/// A permission on namespaces.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
pub enum Permission {
    /// Search, count, tail.
    Read,
    /// Send entries.
    Write,
    /// Change a namespace's settings.
    Administer,
    /// Remove entries, or a whole namespace.
    Delete,
}

/// A [`Permission`] as a type.
pub trait ScopeKind: Send + Sync + 'static {
    /// The permission.
    const PERMISSION: Permission;
}

macro_rules! scope_kinds {
    ($($kind:ident, $scope:ident, $may:ident;)*) => {$(
        #[doc = concat!("The type of [`Permission::", stringify!($kind), "`].")]
        #[derive(Clone, Copy, PartialEq, Eq, Debug)]
        pub enum $kind {}

        impl ScopeKind for $kind {
            const PERMISSION: Permission = Permission::$kind;
        }

        #[doc = concat!("The namespaces in which a caller has [`Permission::", stringify!($kind), "`].")]
        pub type $scope = CallerScope<$kind>;

        impl $scope {
            /// Whether the caller has the permission in a namespace.
            #[must_use]
            pub fn $may(&self, name: &str) -> bool {
                self.namespaces.contains(name)
            }
        }
    )*};
}

scope_kinds! {
    Read, ReadScope, may_read;
    Write, WriteScope, may_write;
    Administer, AdministerScope, may_administer;
    Delete, DeleteScope, may_delete;
}

/// The namespaces in which a caller has one permission. Every ingest, query and listing carries a scope.
///
/// Providers check only the permission that a request needs. It is part of the type, so that code cannot test
/// one that was never checked.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct CallerScope<P> {
    principal: Principal,
    namespaces: NamespaceSet,
    permission: PhantomData<P>,
}

impl<P> CallerScope<P> {
    /// Creates a scope. Only authenticators may call this; any other use breaks tenant isolation.
    #[must_use]
    pub const fn from_authenticator(principal: Principal, namespaces: NamespaceSet) -> Self {
        Self { principal, namespaces, permission: PhantomData }
    }

    /// Restricts the scope to `names`. This is all that a request header may do to a scope.
    #[must_use]
    pub fn narrow(self, names: &BTreeSet<String>) -> Self {
        Self { namespaces: self.namespaces.intersect(names), ..self }
    }

    /// The caller's identity.
    #[must_use]
    pub const fn principal(&self) -> &Principal {
        &self.principal
    }
}

/// [`may_read`](Self::may_read) is the last check before rows leave the process (NS-2).
impl ReadScope {
    /// Checks that every one of these namespaces may be read.
    ///
    /// # Errors
    /// [`ScopeError::NoNamespace`] for an empty list, or [`ScopeError::Read`] for the first namespace that is
    /// not permitted.
    pub fn check_read<'a>(&self, names: impl IntoIterator<Item = &'a str>) -> Result<(), ScopeError> {
        let mut any = false;
        for name in names {
            any = true;
            if !self.may_read(name) {
                return Err(ScopeError::Read {
                    principal: self.principal.clone(),
                    namespace: name.to_owned(),
                });
            }
        }
        if any { Ok(()) } else { Err(ScopeError::NoNamespace) }
    }
}

impl AdministerScope {
    /// Whether all namespaces may be administered, including those that do not exist yet.
    #[must_use]
    pub const fn administers_all(&self) -> bool {
        matches!(self.namespaces, NamespaceSet::All)
    }

    /// Whether any namespace may be administered.
    #[must_use]
    pub fn is_administrator(&self) -> bool {
        match &self.namespaces {
            NamespaceSet::All => true,
            NamespaceSet::Only(names) => !names.is_empty(),
        }
    }
}

/// The reason a scope does not permit a call.
#[derive(Clone, PartialEq, Eq, Debug, thiserror::Error)]
pub enum ScopeError {
    /// The query specifies no namespace.
    #[error(
        "no namespace specified: a query requires at least one (--namespace NAME); there is no default and \
         no \"all\""
    )]
    NoNamespace,
    /// The caller may not read the namespace.
    #[error(
        "permission denied: {principal} cannot read namespace {namespace:?}; request access from an \
         administrator of that namespace"
    )]
    Read {
        /// The caller.
        principal: Principal,
        /// The requested namespace.
        namespace: String,
    },
}

#[cfg(test)]
mod tests {
    use super::*;

    fn scope<P>(names: &[&str]) -> CallerScope<P> {
        let set = NamespaceSet::Only(names.iter().map(|name| (*name).to_owned()).collect());
        CallerScope::from_authenticator(Principal("test".into()), set)
    }

    #[test]
    fn scope_permits_only_its_namespaces() {
        let scope = scope(&["shop"]);
        assert_eq!(ReadScope::check_read(&scope, ["shop"]), Ok(()));
        assert!(matches!(scope.check_read(["shop", "bank"]), Err(ScopeError::Read { .. })));
    }

    #[test]
    fn narrowing_never_widens() {
        let narrowed: WriteScope =
            scope(&["shop", "bank"]).narrow(&["bank".to_owned(), "secret".to_owned()].into());
        assert_eq!(["bank", "shop", "secret"].map(|name| narrowed.may_write(name)), [true, false, false]);
    }

    #[test]
    fn all_namespaces_scope_exceeds_any_list() {
        let all = AdministerScope::from_authenticator(Principal("test".into()), NamespaceSet::All);
        assert!(all.administers_all() && !scope(&["shop"]).administers_all());
        assert!(!all.narrow(&["shop".to_owned()].into()).administers_all());
    }

    #[test]
    fn empty_namespace_list_is_an_error() {
        assert_eq!(scope(&["shop"]).check_read([]), Err(ScopeError::NoNamespace));
    }
}
