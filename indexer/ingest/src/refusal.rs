//! Why an entry is not taken, while others of the same request are.
//!
//! What is deliberately not here: its size. What is too long is cut (`fit`).

use siltstone_core::{Entry, VectorFault};
use siltstone_format::manifest::{Retention, VECTOR_FIELD_LEN_MAX, VECTOR_FIELDS_MAX};
use std::fmt;

/// Letters of a namespace's name that are repeated to whoever sent it: all of a real one.
const NAME_SHOWN: usize = 512;

/// An entry that was refused.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Refusal {
    /// Its position in the request.
    pub index: usize,
    /// The reason.
    pub reason: Reason,
    /// The namespace that it names; empty if it names none.
    pub namespace: String,
    /// The workload that it is of; empty if unknown.
    pub deployment: String,
}

impl Refusal {
    pub(super) fn new(index: usize, entry: &Entry, reason: Reason) -> Self {
        Self { index, reason, namespace: shown(&entry.namespace), deployment: entry.deployment.clone() }
    }
}

/// A name as it is repeated: it may be a text of any length.
pub(super) fn shown(name: &str) -> String {
    name.chars().take(NAME_SHOWN).collect()
}

/// A reason to refuse one entry.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Reason {
    /// No namespace: it is never defaulted or guessed.
    MissingNamespace,
    /// The caller may not write there.
    NotAllowed(String),
    /// Not a name that a namespace can have.
    InvalidNamespace(String, String),
    /// The namespace does not exist, and is not created by writing to it.
    UnknownNamespace(String),
    /// The namespace was dropped while the entry was on its way.
    NamespaceDropped(String),
    /// This many vectors.
    TooManyVectors(usize),
    /// The bytes of a vector field's name: none, or too many.
    VectorFieldName(usize),
    /// A vector field, and what is wrong with its vector.
    Vector(String, VectorFault),
    /// A vector field, how many numbers the vector has, and how many those of its namespace have.
    VectorDimension(String, usize, u16),
    /// A vector field that is one too many for the namespace.
    TooManyVectorFields(String),
    /// A namespace, and how long its entries are kept: this one would be removed at once.
    OlderThanRetention(String, Retention),
}

impl Reason {
    /// A short name for counters and scripts.
    #[must_use]
    pub const fn code(&self) -> &'static str {
        match self {
            Self::MissingNamespace => "missing_namespace",
            Self::NotAllowed(_) => "not_allowed",
            Self::InvalidNamespace(..) => "invalid_namespace",
            Self::UnknownNamespace(_) => "unknown_namespace",
            Self::NamespaceDropped(_) => "namespace_dropped",
            Self::TooManyVectors(_) => "too_many_vectors",
            Self::VectorFieldName(_) => "vector_field_name",
            Self::Vector(_, fault) => fault.code(),
            Self::VectorDimension(..) => "vector_dimension",
            Self::TooManyVectorFields(_) => "too_many_vector_fields",
            Self::OlderThanRetention(..) => "older_than_retention",
        }
    }
}

impl fmt::Display for Reason {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::MissingNamespace => {
                f.write_str("the entry has no namespace: set it at the source (Kubernetes shippers do), or give one for the whole input")
            }
            Self::NotAllowed(name) => write!(f, "the caller may not write to namespace {name:?}"),
            Self::InvalidNamespace(name, why) => write!(f, "{name:?} is no name for a namespace: {why}"),
            Self::UnknownNamespace(name) => {
                write!(f, "namespace {name:?} does not exist, and this server does not create namespaces by writing to them")
            }
            Self::NamespaceDropped(name) => write!(f, "namespace {name:?} was dropped while the entry was on its way, with all that was in it"),
            Self::TooManyVectors(count) => write!(f, "the entry has {count} vectors, the limit is {VECTOR_FIELDS_MAX}"),
            Self::VectorFieldName(bytes) => write!(f, "a vector field's name has {bytes} bytes: give it 1 to {VECTOR_FIELD_LEN_MAX}"),
            Self::Vector(field, fault) => write!(f, "the vector {field:?} cannot be taken: {fault}"),
            Self::VectorDimension(field, found, dimension) => {
                write!(f, "the vector {field:?} has {found} numbers, those of this namespace have {dimension}: give it a field of its own")
            }
            Self::TooManyVectorFields(field) => {
                write!(f, "the vector field {field:?} is one too many: a namespace has at most {VECTOR_FIELDS_MAX}")
            }
            Self::OlderThanRetention(name, retention) => {
                write!(f, "the entry is older than namespace {name:?} keeps entries ({retention}): set a longer retention for it first")
            }
        }
    }
}
