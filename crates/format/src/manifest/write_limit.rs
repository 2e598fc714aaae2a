//! Write limits and storage quotas, stored as settings. They are keyed by name, so they can be set before
//! their namespace or index exists.
//!
//! Not handled here: enforcing them (`siltstone-ingest`, `limits`).

use super::{Manifest, SETTING_KEY_LEN_MAX, StorageVersion, is_namespace_name};
use crate::envelope::{EnvelopeError, EnvelopeKind};
use serde::{Deserialize, Serialize};
use std::fmt;
use std::num::NonZeroU64;
use std::ops::Bound;

/// The first letter of every key. One letter for the level and a slash follow, which leaves room for the
/// longest namespace name.
pub const WRITE_LIMIT_KEY_PREFIX: &str = "w";

/// Version 2 adds the policy `drop`.
const RECORD: EnvelopeKind = EnvelopeKind { what: "write limit", magic: *b"SLwl", version: 2 };

/// What a limit counts.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize)]
pub enum LimitLevel {
    /// The entries that one indexer receives from senders.
    Node,
    /// The entries that an index subscribes to, on all indexers.
    Index,
    /// The entries of a namespace, on all indexers.
    Namespace,
    /// The entries of a namespace that one indexer writes.
    Shard,
    /// The bytes that a namespace occupies in the object store.
    Storage,
}

impl LimitLevel {
    /// All levels.
    pub const ALL: [Self; 5] = [Self::Node, Self::Index, Self::Namespace, Self::Shard, Self::Storage];

    /// The name in commands, messages and metrics.
    #[must_use]
    pub const fn as_str(self) -> &'static str {
        match self {
            Self::Node => "node",
            Self::Index => "index",
            Self::Namespace => "namespace",
            Self::Shard => "shard",
            Self::Storage => "storage",
        }
    }

    const fn letter(self) -> char {
        match self {
            Self::Node => 'n',
            Self::Index => 'i',
            Self::Namespace => 't',
            Self::Shard => 's',
            Self::Storage => 'q',
        }
    }
}

/// Who controls a limit. Each owner has its own settings and both apply, so a namespace's administrator can
/// tighten a limit but never lift one.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize)]
pub enum LimitOwner {
    /// The administrators of all namespaces.
    Cluster,
    /// The administrators of the limited namespace.
    Namespace,
}

impl LimitOwner {
    /// Both owners.
    pub const ALL: [Self; 2] = [Self::Cluster, Self::Namespace];

    /// The name in commands and messages.
    #[must_use]
    pub const fn as_str(self) -> &'static str {
        match self {
            Self::Cluster => "cluster",
            Self::Namespace => "namespace",
        }
    }
}

/// What happens to a request that exceeds a rate.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
pub enum LimitPolicy {
    /// It is held until it fits, and rejected if that would take too long.
    #[default]
    Retry,
    /// It is rejected immediately.
    Reject,
    /// Its entries are discarded.
    Drop,
}

impl LimitPolicy {
    /// All policies.
    pub const ALL: [Self; 3] = [Self::Retry, Self::Reject, Self::Drop];

    /// The first storage version whose indexers all enforce a limit with this policy.
    #[must_use]
    pub const fn storage_version_min(self) -> StorageVersion {
        if matches!(self, Self::Drop) { StorageVersion::V4 } else { StorageVersion::V1 }
    }

    /// The name in commands and messages.
    #[must_use]
    pub const fn as_str(self) -> &'static str {
        match self {
            Self::Retry => "retry",
            Self::Reject => "reject",
            Self::Drop => "drop",
        }
    }
}

/// Identifies a limit.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize)]
pub struct LimitTarget {
    /// What is counted.
    pub level: LimitLevel,
    /// The index, at the index level. Otherwise empty.
    pub index: String,
    /// The namespace. If empty, an index limit counts all namespaces together, and the other limits are
    /// defaults for each namespace.
    pub namespace: String,
    /// Who controls the limit.
    pub owner: LimitOwner,
}

/// The value of a limit.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
pub struct WriteLimit {
    /// Entries per second. Unused at the storage level.
    pub entries: Option<NonZeroU64>,
    /// Bytes per second or, at the storage level, stored bytes.
    pub bytes: Option<NonZeroU64>,
    /// Unused at the storage level.
    pub policy: LimitPolicy,
}

/// The reason that a target is invalid.
#[derive(Clone, PartialEq, Eq, Debug, thiserror::Error)]
pub enum LimitTargetError {
    /// The namespace name is invalid.
    #[error("{0:?} is not a valid namespace name")]
    Namespace(String),
    /// The index name is missing or invalid.
    #[error("an index limit requires a valid index name, of at most 250 bytes together with the namespace")]
    Index,
    /// An index was specified at another level.
    #[error("only an index limit takes an index name")]
    UnexpectedIndex,
    /// A namespace was specified at the node level.
    #[error(
        "a node limit applies to all namespaces together; use the namespace or shard level to limit one \
         namespace"
    )]
    UnexpectedNamespace,
    /// The owner is a namespace, but none was specified.
    #[error("a limit that a namespace owns requires a namespace")]
    MissingNamespace,
}

impl LimitTarget {
    /// Creates a target at a level other than the index level.
    #[must_use]
    pub fn new(level: LimitLevel, namespace: &str, owner: LimitOwner) -> Self {
        Self { level, index: String::new(), namespace: namespace.to_owned(), owner }
    }

    /// Checks that the names fit the level.
    pub fn check(&self) -> Result<(), LimitTargetError> {
        let has_namespace = !self.namespace.is_empty();
        match self.level {
            _ if has_namespace && !is_namespace_name(&self.namespace) => {
                Err(LimitTargetError::Namespace(self.namespace.chars().take(64).collect()))
            }
            LimitLevel::Node if has_namespace => Err(LimitTargetError::UnexpectedNamespace),
            _ if !has_namespace && self.owner == LimitOwner::Namespace => {
                Err(LimitTargetError::MissingNamespace)
            }
            LimitLevel::Index => {
                let is_name = is_namespace_name(&self.index) && !self.index.contains('/');
                if is_name && self.key().len() <= SETTING_KEY_LEN_MAX {
                    Ok(())
                } else {
                    Err(LimitTargetError::Index)
                }
            }
            _ if !self.index.is_empty() => Err(LimitTargetError::UnexpectedIndex),
            _ => Ok(()),
        }
    }

    /// The key of the setting.
    #[must_use]
    pub fn key(&self) -> String {
        let letter = match self.owner {
            LimitOwner::Cluster => self.level.letter(),
            LimitOwner::Namespace => self.level.letter().to_ascii_uppercase(),
        };
        let separator = if self.index.is_empty() { "" } else { " " };
        format!("{WRITE_LIMIT_KEY_PREFIX}{letter}/{}{separator}{}", self.namespace, self.index)
    }

    /// Parses a setting's key. Returns `None` if it is not the key of a limit.
    #[must_use]
    pub fn from_key(key: &str) -> Option<Self> {
        let mut rest = key.strip_prefix(WRITE_LIMIT_KEY_PREFIX)?.chars();
        let letter = rest.next()?;
        let level =
            LimitLevel::ALL.into_iter().find(|level| level.letter() == letter.to_ascii_lowercase())?;
        let owner = if letter.is_ascii_uppercase() { LimitOwner::Namespace } else { LimitOwner::Cluster };
        let names = rest.as_str().strip_prefix('/')?;
        let (namespace, index) = names.split_once(' ').unwrap_or((names, ""));
        Some(Self { index: index.to_owned(), ..Self::new(level, namespace, owner) })
    }
}

impl fmt::Display for LimitTarget {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { level, index, namespace, .. } = self;
        match (level, namespace.is_empty()) {
            (LimitLevel::Node, _) => f.write_str("node limit"),
            (LimitLevel::Index, true) => write!(f, "index limit of {index:?}"),
            (LimitLevel::Index, false) => write!(f, "index limit of {index:?} in namespace {namespace:?}"),
            (LimitLevel::Storage, true) => f.write_str("default storage quota"),
            (LimitLevel::Storage, false) => write!(f, "storage quota of {namespace:?}"),
            (_, true) => write!(f, "default {} limit", level.as_str()),
            (_, false) => write!(f, "{} limit of {namespace:?}", level.as_str()),
        }
    }
}

impl WriteLimit {
    /// Decodes a setting's value.
    pub fn decode(bytes: &[u8]) -> Result<Self, EnvelopeError> {
        RECORD.decode(bytes)
    }

    /// Encodes the limit as a setting's value.
    ///
    /// # Panics
    /// Never: the record is three numbers.
    #[must_use]
    pub fn encode(&self) -> Vec<u8> {
        let version = if self.policy == LimitPolicy::Drop { RECORD.version } else { 1 };
        EnvelopeKind { version, ..RECORD }.encode(self).expect("three numbers fit one record")
    }
}

impl Manifest {
    /// The configured limits, in the order of their keys. Values that cannot be decoded are skipped, and
    /// limit nothing.
    pub fn write_limits(&self) -> impl Iterator<Item = (LimitTarget, WriteLimit)> {
        let from = self.settings.range::<str, _>((Bound::Included(WRITE_LIMIT_KEY_PREFIX), Bound::Unbounded));
        from.take_while(|(key, _)| key.starts_with(WRITE_LIMIT_KEY_PREFIX)).filter_map(|(key, setting)| {
            Some((LimitTarget::from_key(key)?, WriteLimit::decode(&setting.value).ok()?))
        })
    }

    /// The limit that is configured for exactly this target.
    #[must_use]
    pub fn write_limit(&self, target: &LimitTarget) -> Option<WriteLimit> {
        WriteLimit::decode(&self.settings.get(target.key().as_str())?.value).ok()
    }

    /// Whether any index has a limit. If not, entries need not be matched against the subscriptions.
    #[must_use]
    pub fn has_index_limits(&self) -> bool {
        LimitOwner::ALL.into_iter().any(|owner| {
            let prefix = LimitTarget::new(LimitLevel::Index, "", owner).key();
            let mut from =
                self.settings.range::<str, _>((Bound::Included(prefix.as_str()), Bound::Unbounded));
            from.next().is_some_and(|(key, _)| key.starts_with(&prefix))
        })
    }

    /// The limits in effect for a namespace at the namespace, shard or storage level: the cluster's limit for
    /// it or else the default, and its own.
    pub fn namespace_limits(
        &self,
        level: LimitLevel,
        namespace: &str,
    ) -> impl Iterator<Item = (LimitTarget, WriteLimit)> {
        LimitOwner::ALL.into_iter().filter_map(move |owner| {
            let target = LimitTarget::new(level, namespace, owner);
            let default = || {
                (owner == LimitOwner::Cluster)
                    .then(|| self.write_limit(&LimitTarget::new(level, "", owner)))?
            };
            self.write_limit(&target).or_else(default).map(|limit| (target, limit))
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::manifest::NAMESPACE_NAME_LEN_MAX;
    use proptest::prelude::*;

    #[test]
    fn keys_and_values_keep_their_encoding() {
        let index = |namespace, owner| LimitTarget {
            index: "prose".to_owned(),
            ..LimitTarget::new(LimitLevel::Index, namespace, owner)
        };
        for (target, key) in [
            (LimitTarget::new(LimitLevel::Node, "", LimitOwner::Cluster), "wn/"),
            (LimitTarget::new(LimitLevel::Namespace, "eu/shop", LimitOwner::Cluster), "wt/eu/shop"),
            (LimitTarget::new(LimitLevel::Shard, "shop", LimitOwner::Namespace), "wS/shop"),
            (LimitTarget::new(LimitLevel::Storage, "", LimitOwner::Cluster), "wq/"),
            (index("", LimitOwner::Cluster), "wi/ prose"),
            (index("shop", LimitOwner::Namespace), "wI/shop prose"),
        ] {
            assert_eq!(
                (target.check(), target.key().as_str(), LimitTarget::from_key(key)),
                (Ok(()), key, Some(target.clone()))
            );
        }
        let limit = WriteLimit { entries: NonZeroU64::new(300), bytes: None, policy: LimitPolicy::Reject };
        let bytes = limit.encode();
        assert_eq!((&bytes[..10], &bytes[14..]), (&b"SLwl\x01\0\x05\0\0\0"[..], &[1, 0xac, 2, 0, 1][..]));
        assert_eq!(WriteLimit::decode(&bytes), Ok(limit));
        let limit = WriteLimit { policy: LimitPolicy::Drop, ..limit };
        let bytes = limit.encode();
        assert_eq!((&bytes[..6], &bytes[14..]), (&b"SLwl\x02\0"[..], &[1, 0xac, 2, 0, 2][..]));
        assert_eq!(WriteLimit::decode(&bytes), Ok(limit));
        assert!(
            LimitTarget::new(LimitLevel::Shard, &"x".repeat(NAMESPACE_NAME_LEN_MAX), LimitOwner::Cluster)
                .key()
                .len()
                <= SETTING_KEY_LEN_MAX
        );
    }

    proptest! {
        #[test]
        fn no_key_or_value_causes_a_panic(key in "w?.{0,8}", value: Vec<u8>) {
            let _ = (LimitTarget::from_key(&key), WriteLimit::decode(&value));
        }
    }
}
