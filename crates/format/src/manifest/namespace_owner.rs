//! The Kubernetes namespace that owns the logs of a name, stored as settings whose keys begin with
//! [`OWNER_KEY_PREFIX`]. Kubernetes permissions follow names, so without an owner a recreated namespace could
//! read its predecessor's logs (NS-3).
//!
//! Not handled here: writing the settings, which the operator does.

use super::Manifest;
use crate::envelope::{EnvelopeError, EnvelopeKind};
use serde::{Deserialize, Serialize};

/// The key prefix of owners, followed by a namespace name. The prefix alone is set once all existing
/// namespaces have an owner, and enables the checks.
pub const OWNER_KEY_PREFIX: &str = "owner/";

/// Unless this setting exists, indexers before storage version 4 let a namespace's administrators delete in
/// it. Its value is ignored.
pub const SEPARATE_DELETE_KEY: &str = "separate-delete-permission";

/// Follows the name in that of a previous owner's logs. No Kubernetes namespace has a dot, so only
/// cluster-wide permissions match such a name.
pub const PREVIOUS_LOGS_INFIX: &str = ".before-";

const RECORD: EnvelopeKind = EnvelopeKind { what: "namespace owner", magic: *b"SLno", version: 1 };

/// One incarnation of a Kubernetes namespace.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct NamespaceOwner {
    /// Its UID.
    pub uid: String,
    /// Its creation time, in milliseconds since the Unix epoch.
    pub created_at_ms: i64,
    /// The namespace with the logs of its predecessor, if it had one.
    pub previous_logs: Option<String>,
    /// Whether its permissions also apply to `previous_logs`.
    pub inherits: bool,
}

impl NamespaceOwner {
    /// Decodes a setting value.
    pub fn decode(bytes: &[u8]) -> Result<Self, EnvelopeError> {
        RECORD.decode(bytes)
    }

    /// Encodes the owner as a setting value.
    ///
    /// # Panics
    /// Never: the record has two short names.
    #[must_use]
    pub fn encode(&self) -> Vec<u8> {
        RECORD.encode(self).expect("two names fit one record")
    }
}

/// Returns the key of a namespace's owner.
#[must_use]
pub fn owner_key(namespace: &str) -> String {
    format!("{OWNER_KEY_PREFIX}{namespace}")
}

/// Returns the name of the Kubernetes namespace that logs came from.
#[must_use]
pub fn original_namespace(namespace: &str) -> &str {
    namespace.split_once(PREVIOUS_LOGS_INFIX).map_or(namespace, |(original, _)| original)
}

impl Manifest {
    /// Whether permissions in a Kubernetes namespace apply only to the logs that it owns.
    #[must_use]
    pub fn tracks_owners(&self) -> bool {
        self.settings.contains_key(OWNER_KEY_PREFIX)
    }

    /// Returns the recorded owner of a namespace.
    #[must_use]
    pub fn owner_of(&self, namespace: &str) -> Option<Result<NamespaceOwner, EnvelopeError>> {
        self.settings.get(owner_key(namespace).as_str()).map(|setting| NamespaceOwner::decode(&setting.value))
    }

    /// Whether something that was defined for the Kubernetes namespace `uid` belongs to the current owner of
    /// the name. That includes a successor that took over the logs without a rename, as after a restore into
    /// another Kubernetes cluster.
    #[must_use]
    pub fn is_owner_or_heir_of(&self, namespace: &str, uid: &str) -> bool {
        self.owner_of(namespace).is_some_and(|owner| {
            owner.is_ok_and(|owner| owner.uid == uid || !uid.is_empty() && owner.previous_logs.is_none())
        })
    }

    /// Whether the logs in `namespace` belong to the Kubernetes namespace with this UID and creation time.
    #[must_use]
    pub fn is_owned_by(&self, namespace: &str, uid: &str, created_at_ms: i64) -> bool {
        let original = original_namespace(namespace);
        match self.owner_of(original) {
            Some(Ok(owner)) => {
                owner.uid == uid
                    && (original == namespace
                        || owner.inherits && owner.previous_logs.as_deref() == Some(namespace))
            }
            Some(Err(_)) => false,
            // The operator has not seen it yet. A new namespace must work while the operator is down, unless
            // logs of its name came first.
            None => {
                original == namespace
                    && self
                        .namespace_by_name(namespace)
                        .is_none_or(|logs| logs.created_at_ms >= created_at_ms)
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::manifest::{NamespaceManifest, SettingRecord};
    use siltstone_core::{CommitIndex, NamespaceId};

    const PREVIOUS: &str = "shop.before-20260302-040221";

    fn with_logs_since_1000(owner: Option<Vec<u8>>) -> Manifest {
        let mut manifest = Manifest::default();
        manifest.names.insert_mut("shop".into(), NamespaceId(1));
        manifest
            .namespaces
            .insert_mut(NamespaceId(1), NamespaceManifest::new(NamespaceId(1), "shop".into(), 1_000).into());
        if let Some(value) = owner {
            manifest.settings.insert_mut(
                "owner/shop".into(),
                SettingRecord { key: owner_key("shop"), value, changed_at: CommitIndex(4) }.into(),
            );
        }
        manifest
    }

    #[test]
    fn logs_belong_to_the_recorded_uid_and_previous_logs_only_if_it_inherits() {
        for inherits in [false, true] {
            let owner = NamespaceOwner {
                uid: "new".to_owned(),
                created_at_ms: 2_000,
                previous_logs: Some(PREVIOUS.to_owned()),
                inherits,
            };
            let manifest = with_logs_since_1000(Some(owner.encode()));
            let owned = |uid| {
                ["shop", PREVIOUS, "shop.before-20250101-000000"]
                    .map(|name| manifest.is_owned_by(name, uid, 2_000))
            };
            assert_eq!((owned("new"), owned("other")), ([true, inherits, false], [false; 3]));
        }
        assert!(!with_logs_since_1000(Some(b"?".to_vec())).is_owned_by("shop", "new", 0));
    }

    #[test]
    fn only_a_successor_that_kept_the_logs_is_an_heir() {
        for (previous_logs, expected) in [(None, [true, true, false]), (Some(PREVIOUS), [true, false, false])]
        {
            let previous_logs = previous_logs.map(str::to_owned);
            let owner = NamespaceOwner {
                uid: "new".to_owned(),
                created_at_ms: 2_000,
                previous_logs,
                inherits: false,
            };
            let manifest = with_logs_since_1000(Some(owner.encode()));
            assert_eq!(["new", "old", ""].map(|uid| manifest.is_owner_or_heir_of("shop", uid)), expected);
        }
        assert!(!with_logs_since_1000(None).is_owner_or_heir_of("shop", "old"));
    }

    #[test]
    fn without_a_record_a_namespace_owns_only_logs_that_began_after_it() {
        let manifest = with_logs_since_1000(None);
        assert_eq!(
            [1_000, 1_001].map(|created_at_ms| manifest.is_owned_by("shop", "new", created_at_ms)),
            [true, false]
        );
        assert_eq!(["bank", PREVIOUS].map(|name| manifest.is_owned_by(name, "new", 0)), [true, false]);
    }
}
