//! Rejections of individual entries. The other entries of the request are still accepted.
//!
//! Size is not a reason for rejection: oversized entries are truncated (`truncate`).

use crate::admit::ID_BYTES_MAX;
use crate::limits::LimitError;
use siltstone_core::{Entry, VectorFault};
use siltstone_format::manifest::{Retention, VECTOR_FIELD_LEN_MAX, VECTOR_FIELDS_MAX};
use std::fmt;
use std::sync::Arc;

/// The maximum number of characters of a namespace name echoed to the sender. Every valid name fits.
const NAME_SHOWN: usize = 512;

/// A rejected entry.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct RejectedEntry {
    /// Its position in the request.
    pub index: usize,
    /// The reason.
    pub reason: RejectReason,
    /// Its namespace, or empty if it has none.
    pub namespace: String,
    /// Its workload, or empty if unknown.
    pub deployment: String,
    /// Its timestamp, if a limit rejected it.
    pub timestamp_ns: Option<i64>,
}

impl RejectedEntry {
    pub(super) fn new(index: usize, entry: &Entry, reason: RejectReason) -> Self {
        Self {
            index,
            reason,
            namespace: shown(&entry.namespace),
            deployment: entry.deployment.to_string(),
            timestamp_ns: None,
        }
    }
}

/// Truncates a name for echoing, since the input may have any length.
pub(super) fn shown(name: &str) -> String {
    name.chars().take(NAME_SHOWN).collect()
}

/// The reason for rejecting an entry.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum RejectReason {
    /// The entry has no namespace. A namespace is never defaulted or guessed.
    MissingNamespace,
    /// The caller has no permission to write to the namespace.
    NotAllowed(String),
    /// The namespace name is invalid.
    InvalidNamespace(String, String),
    /// The namespace does not exist, and automatic creation is disabled.
    UnknownNamespace(String),
    /// The namespace was dropped while the entry was in flight.
    NamespaceDropped(String),
    /// The entry has too many vectors; holds their number.
    TooManyVectors(usize),
    /// A vector field's name is empty or too long; holds its length in bytes.
    VectorFieldName(usize),
    /// The vector field and the fault of its vector.
    Vector(String, VectorFault),
    /// The vector field, the vector's dimension, and the field's dimension in the namespace.
    VectorDimension(String, usize, u16),
    /// The vector field would exceed the namespace's limit.
    TooManyVectorFields(String),
    /// The namespace and its retention. The entry would expire immediately.
    OlderThanRetention(String, Retention),
    /// The id is too long; holds its length in bytes. Truncating it could make it replace another entry.
    IdTooLong(usize),
    /// The entry has an id, but the storage version cannot record replaced rows.
    IdUnsupported,
    /// The id is a shard's URI, and the caller may not delete in the namespace.
    ReplaceNotAllowed(String),
    /// An entry with its id exists, and this one may not replace it.
    IdExists,
    /// The namespace is reserved for another Loki tenant.
    OtherTenant(String),
    /// A write limit or the storage quota of its namespace. Unlike the others, this passes by itself.
    Limited(Arc<LimitError>),
}

impl RejectReason {
    /// A stable code for metrics and scripts.
    #[must_use]
    pub fn code(&self) -> &'static str {
        match self {
            Self::MissingNamespace => "missing_namespace",
            Self::NotAllowed(_) | Self::ReplaceNotAllowed(_) => "not_allowed",
            Self::InvalidNamespace(..) => "invalid_namespace",
            Self::UnknownNamespace(_) => "unknown_namespace",
            Self::NamespaceDropped(_) => "namespace_dropped",
            Self::TooManyVectors(_) => "too_many_vectors",
            Self::VectorFieldName(_) => "vector_field_name",
            Self::Vector(_, fault) => fault.code(),
            Self::VectorDimension(..) => "vector_dimension",
            Self::TooManyVectorFields(_) => "too_many_vector_fields",
            Self::OlderThanRetention(..) => "older_than_retention",
            Self::IdTooLong(_) => "id_too_long",
            Self::IdUnsupported => "id_unsupported",
            Self::IdExists => "id_exists",
            Self::OtherTenant(_) => "other_tenant",
            Self::Limited(error) => error.code(),
        }
    }

    /// The limit, if one rejected the entry.
    #[must_use]
    pub fn limit(&self) -> Option<&LimitError> {
        if let Self::Limited(error) = self { Some(error) } else { None }
    }

    /// Whether a limit rejected the entry, and a retry may succeed.
    #[must_use]
    pub fn is_retryable_limit(&self) -> bool {
        matches!(self.limit(), Some(LimitError::Rate { .. } | LimitError::Quota { .. }))
    }
}

impl fmt::Display for RejectReason {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::MissingNamespace => f.write_str(
                "the entry has no namespace: set it at the source (Kubernetes shippers do), or specify one \
                 for the whole input",
            ),
            Self::NotAllowed(name) => {
                write!(f, "permission denied: the caller cannot write to namespace {name:?}")
            }
            Self::ReplaceNotAllowed(name) => write!(
                f,
                "permission denied: replacing shards by URI requires permission to delete in namespace {name:?}"
            ),
            Self::InvalidNamespace(name, why) => write!(f, "invalid namespace name {name:?}: {why}"),
            Self::UnknownNamespace(name) => {
                write!(
                    f,
                    "namespace {name:?} does not exist, and this server does not create namespaces \
                     automatically"
                )
            }
            Self::NamespaceDropped(name) => {
                write!(f, "namespace {name:?} was dropped, with all its data, while the entry was in flight")
            }
            Self::TooManyVectors(count) => {
                write!(f, "the entry has {count} vectors, the limit is {VECTOR_FIELDS_MAX}")
            }
            Self::VectorFieldName(bytes) => {
                write!(f, "a vector field name has {bytes} bytes: expected 1 to {VECTOR_FIELD_LEN_MAX}")
            }
            Self::Vector(field, fault) => write!(f, "invalid vector {field:?}: {fault}"),
            Self::VectorDimension(field, found, dimension) => {
                write!(
                    f,
                    "the vector {field:?} has {found} dimensions, but the field has {dimension} in this \
                     namespace: use a separate field"
                )
            }
            Self::TooManyVectorFields(field) => {
                write!(
                    f,
                    "cannot add vector field {field:?}: a namespace can have at most {VECTOR_FIELDS_MAX}"
                )
            }
            Self::Limited(error) => error.fmt(f),
            Self::IdTooLong(bytes) => write!(f, "the id has {bytes} bytes, the limit is {ID_BYTES_MAX}"),
            Self::IdExists => f.write_str(
                "an entry with this id exists and was kept: replacing it requires permission to delete and, \
                 in _bulk, the action index",
            ),
            Self::OtherTenant(name) => write!(
                f,
                "namespace {name:?} belongs to another tenant: separate the tenants with \
                 --tenant-namespaces, or share namespaces with --merge-tenants (in a SearchCluster, under \
                 spec.indexers)"
            ),
            Self::IdUnsupported => f.write_str(
                "an entry with an id requires storage version 2: upgrade all servers, then raise the \
                 storage version",
            ),
            Self::OlderThanRetention(name, retention) => {
                write!(
                    f,
                    "the entry is older than the retention of namespace {name:?} ({retention}): set a \
                     longer retention first"
                )
            }
        }
    }
}
