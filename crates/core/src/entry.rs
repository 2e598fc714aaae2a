//! Log entries and their attribute values.

use crate::{EntryBody, EntryVector, Severity, Tag};
use serde::{Deserialize, Serialize};
use std::fmt;
use std::ops::{Deref, DerefMut};
use std::sync::Arc;

/// The attribute that stores an entry's id. Setting it like any other attribute replaces no entry.
pub const ID_ATTRIBUTE: &str = "siltstone.id";

/// The attribute that stores an entry's Loki tenant, if that differs from its namespace. Filters on
/// attributes also match the fields of a body, so no such field may have this name, and the name has no dot,
/// which would also match the members of an array.
pub const TENANT_ATTRIBUTE: &str = "__loki_tenant__";

/// The attribute that makes an entry a log shard.
pub const SHARD_URI_ATTRIBUTE: &str = "shard.uri";

/// An entry as it arrives, before it has a row address.
#[derive(Clone, PartialEq, Debug, Default)]
pub struct Entry {
    /// The namespace (tenant). Empty means missing: the entry is rejected, never assigned to a default
    /// namespace.
    pub namespace: Tag,
    /// The workload, empty if unknown.
    pub deployment: Tag,
    /// The pod, empty if unknown.
    pub pod: Tag,
    /// The container, empty if unknown.
    pub container: Tag,
    /// Nanoseconds since the Unix epoch. If `None`, the observed time is used and the entry is flagged.
    pub timestamp_ns: Option<i64>,
    /// The OpenTelemetry severity.
    pub severity: Severity,
    /// The line, byte for byte. Not always UTF-8.
    pub body: EntryBody,
    /// All other fields, by name. Names are unique; if a source repeats one, the last value wins.
    pub attributes: EntryAttributes,
    /// Vectors supplied with the entry, by field. Fields are unique; if a source repeats one, the last vector
    /// wins.
    pub vectors: Vec<EntryVector>,
}

impl Entry {
    /// The approximate memory usage in bytes.
    #[must_use]
    pub fn memory_bytes(&self) -> usize {
        let text = |value: &Value| if let Value::Str(text) = value { text.len() } else { 0 };
        let attributes = self.attributes.iter().map(|pair| size_of_val(pair) + pair.0.len() + text(&pair.1));
        let vectors =
            self.vectors.iter().map(|vector| size_of_val(vector) + size_of_val(vector.values.as_slice()));
        let tags = self.namespace.len() + self.deployment.len() + self.pod.len() + self.container.len();
        size_of::<Self>() + tags + self.body.len() + attributes.chain(vectors).sum::<usize>()
    }
}

/// Names with their values. Mutable access copies a list that is shared.
#[derive(Clone, Debug, Default)]
pub struct EntryAttributes {
    own: Vec<(String, Value)>,
    /// Replaces `own`.
    shared: Option<Arc<Vec<(String, Value)>>>,
}

impl EntryAttributes {
    /// Returns a list that its clones share, as the lines of a stream do their labels.
    #[must_use]
    pub fn shared(attributes: Vec<(String, Value)>) -> Self {
        Self { own: Vec::new(), shared: Some(attributes.into()) }
    }
}

impl Deref for EntryAttributes {
    type Target = Vec<(String, Value)>;

    #[inline]
    fn deref(&self) -> &Self::Target {
        self.shared.as_deref().unwrap_or(&self.own)
    }
}

impl DerefMut for EntryAttributes {
    #[inline]
    fn deref_mut(&mut self) -> &mut Self::Target {
        if let Some(shared) = self.shared.take() {
            self.own = Arc::unwrap_or_clone(shared);
        }
        &mut self.own
    }
}

impl PartialEq for EntryAttributes {
    fn eq(&self, other: &Self) -> bool {
        **self == **other
    }
}

impl From<Vec<(String, Value)>> for EntryAttributes {
    fn from(own: Vec<(String, Value)>) -> Self {
        Self { own, shared: None }
    }
}

impl FromIterator<(String, Value)> for EntryAttributes {
    fn from_iter<I: IntoIterator<Item = (String, Value)>>(attributes: I) -> Self {
        Vec::from_iter(attributes).into()
    }
}

impl IntoIterator for EntryAttributes {
    type Item = (String, Value);
    type IntoIter = std::vec::IntoIter<Self::Item>;

    fn into_iter(self) -> Self::IntoIter {
        self.shared.map_or(self.own, Arc::unwrap_or_clone).into_iter()
    }
}

/// A typed attribute value. The original type is preserved.
#[derive(Clone, PartialEq, Debug, Serialize, Deserialize)]
pub enum Value {
    /// UTF-8 text.
    Str(String),
    /// An integer.
    Int(i64),
    /// A floating-point number. NaN is preserved and matches no comparison.
    Float(f64),
    /// A boolean.
    Bool(bool),
}

impl fmt::Display for Value {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Str(text) => f.write_str(text),
            Self::Int(number) => number.fmt(f),
            Self::Float(number) => number.fmt(f),
            Self::Bool(truth) => truth.fmt(f),
        }
    }
}

/// Flags set on an entry at arrival and stored with it.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
pub struct EntryFlags(pub u8);

impl EntryFlags {
    /// The source had no timestamp, so the observed time is used.
    pub const TIMESTAMP_OBSERVED: u8 = 1;
    /// The timestamp is more than an hour after the arrival time.
    pub const TIMESTAMP_FUTURE: u8 = 2;

    /// Whether the timestamp is the observed time.
    #[must_use]
    pub const fn is_timestamp_observed(self) -> bool {
        self.0 & Self::TIMESTAMP_OBSERVED != 0
    }

    /// Whether the timestamp was in the future at arrival.
    #[must_use]
    pub const fn is_timestamp_future(self) -> bool {
        self.0 & Self::TIMESTAMP_FUTURE != 0
    }
}
