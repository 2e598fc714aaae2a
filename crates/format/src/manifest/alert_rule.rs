//! Alert rules with their state, stored as one setting each. An evaluator changes the state by
//! compare-and-swap, so it can neither restore a deleted rule nor undo an edit.

use super::{Manifest, SettingRecord};
use crate::envelope::{EnvelopeError, EnvelopeKind};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::ops::Bound;

const KEY_PREFIX: &str = "alert/";

const RECORD: EnvelopeKind = EnvelopeKind { what: "alert rule", magic: *b"SLar", version: 1 };

/// Version 2 appends [`AlertDefinition::samples`]. It is written only if that is set, which requires storage
/// version 4.
const WITH_SAMPLES: EnvelopeKind = EnvelopeKind { version: 2, ..RECORD };

/// What a rule evaluates, and when.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
pub struct AlertDefinition {
    /// A native query.
    pub query: String,
    /// The time between evaluations.
    pub every_ns: i64,
    /// The period that an evaluation reads.
    pub window_ns: i64,
    /// How long an alert is pending.
    pub for_ns: i64,
    /// Set if the rule looks for suspects.
    pub baseline_ns: Option<i64>,
    /// Added to every alert.
    pub labels: BTreeMap<String, String>,
    /// Whether alerts contain log lines.
    #[serde(skip)]
    pub samples: bool,
}

/// An alert whose row exists.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct ActiveAlert {
    /// The evaluation that first had the row.
    pub since_ns: i64,
    /// `false` while it is pending.
    pub is_firing: bool,
}

/// A stored rule.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
pub struct AlertRecord {
    /// What it evaluates.
    pub definition: AlertDefinition,
    /// The UID of the Kubernetes namespace that it was defined for, if known (NS-3). It is empty once that
    /// namespace is known to have no heir.
    pub owner: Option<String>,
    /// By the hash of their labels, which come from logs and must not outlive a delete.
    pub active: BTreeMap<u64, ActiveAlert>,
    /// Why evaluation or delivery fails, or empty.
    pub error: String,
}

impl AlertRecord {
    /// Returns the key of a rule's setting.
    #[must_use]
    pub fn key(namespace: &str, name: &str) -> String {
        format!("{KEY_PREFIX}{namespace} {name}")
    }

    /// Decodes a setting value.
    pub fn decode(bytes: &[u8]) -> Result<Self, EnvelopeError> {
        if RECORD.version_of(bytes) == Some(RECORD.version) {
            return RECORD.decode(bytes);
        }
        let (mut record, samples): (Self, bool) = WITH_SAMPLES.decode(bytes)?;
        record.definition.samples = samples;
        Ok(record)
    }

    /// Encodes the rule as a setting value.
    pub fn encode(&self) -> Result<Vec<u8>, EnvelopeError> {
        if self.definition.samples { WITH_SAMPLES.encode(&(self, true)) } else { RECORD.encode(self) }
    }
}

impl Manifest {
    /// Returns the namespace, name and setting of the rules of one namespace, or of all.
    pub fn alert_rules(&self, namespace: Option<&str>) -> Vec<(&str, &str, &SettingRecord)> {
        let prefix = namespace.map_or(KEY_PREFIX.to_owned(), |namespace| AlertRecord::key(namespace, ""));
        let from = self.settings.range::<str, _>((Bound::Included(prefix.as_str()), Bound::Unbounded));
        let rules = from.take_while(|(key, _)| key.starts_with(&prefix)).filter_map(|(key, setting)| {
            let (namespace, name) = key.strip_prefix(KEY_PREFIX)?.split_once(' ')?;
            Some((namespace, name, &**setting))
        });
        rules.collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_rule_keeps_its_encoding() {
        let labels = [("k".to_owned(), "v".to_owned())].into();
        let mut record = AlertRecord {
            definition: AlertDefinition {
                query: "q".to_owned(),
                every_ns: 1,
                window_ns: 2,
                for_ns: 3,
                baseline_ns: Some(4),
                labels,
                samples: false,
            },
            owner: Some("u".to_owned()),
            active: [(9, ActiveAlert { since_ns: 5, is_firing: true })].into(),
            error: "e".to_owned(),
        };
        let bytes = record.encode().unwrap();
        assert_eq!(&bytes[..6], b"SLar\x01\0");
        assert_eq!(&bytes[14..], b"\x01q\x02\x04\x06\x01\x08\x01\x01k\x01v\x01\x01u\x01\x09\x0a\x01\x01e");
        assert_eq!(AlertRecord::decode(&bytes), Ok(record.clone()));

        record.definition.samples = true;
        let sampled = record.encode().unwrap();
        assert_eq!(&sampled[..6], b"SLar\x02\0");
        assert_eq!(sampled[14..], [&bytes[14..], &[1]].concat());
        assert_eq!(AlertRecord::decode(&sampled), Ok(record));
    }
}
