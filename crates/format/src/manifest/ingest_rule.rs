//! Ingest rules, stored as one setting for each namespace and source. They are keyed by name, so they can be
//! set before their namespace exists.
//!
//! Not handled here: validating and applying them (`siltstone-rules`).

use super::{Manifest, SettingRecord};
use crate::envelope::{EnvelopeError, EnvelopeKind};
use serde::{Deserialize, Serialize};
use std::ops::Bound;

const RECORD: EnvelopeKind = EnvelopeKind { what: "list of ingest rules", magic: *b"SLir", version: 1 };

const SECRET: EnvelopeKind = EnvelopeKind { what: "secret of masked ids", magic: *b"SLms", version: 1 };

/// The secret from which the keys of masked ids are derived. It never changes, and no API of an indexer
/// returns it. It has no `Debug`, so that it is not logged.
pub struct MaskSecret(pub [u8; 32]);

impl MaskSecret {
    /// The key of its setting.
    pub const KEY: &str = "mask-secret";

    /// Encodes it as a setting value.
    pub fn encode(&self) -> Result<Vec<u8>, EnvelopeError> {
        SECRET.encode(&self.0)
    }
}

/// Where rules are defined. Neither source changes the rules of the other.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
pub enum RuleSource {
    /// A LogNamespace.
    Resource,
    /// The CLI or gRPC.
    Api,
}

impl RuleSource {
    /// Both sources, in the order in which their rules apply.
    pub const ALL: [Self; 2] = [Self::Resource, Self::Api];

    /// The name in commands and messages.
    #[must_use]
    pub const fn as_str(self) -> &'static str {
        match self {
            Self::Resource => "LogNamespace",
            Self::Api => "API",
        }
    }

    /// The start of its keys, which leaves room for the longest namespace name.
    #[must_use]
    pub const fn key_prefix(self) -> &'static str {
        match self {
            Self::Resource => "ik/",
            Self::Api => "ia/",
        }
    }

    /// Returns the key of a namespace's rules.
    #[must_use]
    pub fn key(self, namespace: &str) -> String {
        format!("{}{namespace}", self.key_prefix())
    }
}

/// A kind of value that a rule masks.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub enum MaskedValue {
    /// E-mail addresses.
    Email,
    /// Payment card numbers.
    Card,
    /// Access tokens, keys and passwords.
    Token,
    /// The matches of a regular expression, or their groups.
    Regex(String),
}

/// What a rule does with the entries that match its query.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub enum RuleAction {
    /// Discards them.
    Drop,
    /// Keeps this many of a million requests.
    Sample(u32),
    /// Replaces values in them.
    Mask(Vec<MaskedValue>),
}

impl RuleAction {
    /// The name in commands and metrics.
    #[must_use]
    pub const fn as_str(&self) -> &'static str {
        match self {
            Self::Drop => "drop",
            Self::Sample(_) => "sample",
            Self::Mask(_) => "mask",
        }
    }
}

/// A stored rule.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct IngestRule {
    /// Unique among the rules of its namespace and source.
    pub name: String,
    /// A native filter.
    pub query: String,
    /// What happens to its matches.
    pub action: RuleAction,
}

impl IngestRule {
    /// Decodes a setting value.
    pub fn decode_all(bytes: &[u8]) -> Result<Vec<Self>, EnvelopeError> {
        RECORD.decode(bytes)
    }

    /// Encodes rules as a setting value.
    pub fn encode_all(rules: &[Self]) -> Result<Vec<u8>, EnvelopeError> {
        RECORD.encode(&rules)
    }
}

impl Manifest {
    /// Returns the secret of masked ids, which exists once an id was masked at storage version 4.
    pub fn mask_secret(&self) -> Result<Option<MaskSecret>, EnvelopeError> {
        self.settings
            .get(MaskSecret::KEY)
            .map(|setting| SECRET.decode(&setting.value).map(MaskSecret))
            .transpose()
    }

    /// Returns the setting with the rules of a namespace from one source.
    #[must_use]
    pub fn ingest_rules(&self, source: RuleSource, namespace: &str) -> Option<&SettingRecord> {
        self.settings.get(source.key(namespace).as_str()).map(|setting| &**setting)
    }

    /// Returns the namespaces that have rules, once for each source.
    pub fn namespaces_with_rules(&self) -> impl Iterator<Item = &str> {
        RuleSource::ALL.map(RuleSource::key_prefix).into_iter().flat_map(|prefix| {
            let from = self.settings.range::<str, _>((Bound::Included(prefix), Bound::Unbounded));
            from.map_while(move |(key, _)| key.strip_prefix(prefix))
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_secret_keeps_its_encoding() {
        let bytes = MaskSecret([7; 32]).encode().unwrap();
        assert_eq!((&bytes[..6], &bytes[14..]), (&b"SLms\x01\0"[..], &[7; 32][..]));
    }

    #[test]
    fn rules_keep_their_encoding() {
        let values =
            [MaskedValue::Email, MaskedValue::Card, MaskedValue::Token, MaskedValue::Regex("r".into())];
        let rules = [RuleAction::Drop, RuleAction::Sample(9), RuleAction::Mask(values.into())]
            .map(|action| IngestRule { name: "n".to_owned(), query: "q".to_owned(), action });
        let bytes = IngestRule::encode_all(&rules).unwrap();
        assert_eq!(&bytes[..6], b"SLir\x01\0");
        assert_eq!(&bytes[14..], b"\x03\x01n\x01q\0\x01n\x01q\x01\x09\x01n\x01q\x02\x04\0\x01\x02\x03\x01r");
        assert_eq!(IngestRule::decode_all(&bytes), Ok(rules.into()));
    }
}
