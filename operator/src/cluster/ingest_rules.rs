//! Converts the ingest rules of a LogNamespace into a setting of the metadata group.

use crate::crd::{LogNamespace, LogNamespaceRule};
use parking_lot::Mutex;
use siltstone_format::manifest::{IngestRule, RuleAction};
use siltstone_rules::{RuleDefinition, RuleError, encode_rules};
use std::collections::HashMap;

/// Rules of which at least one is invalid.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub(super) struct InvalidRules {
    pub(super) reason: String,
    /// A setting with the valid masks, for a namespace that has no rules yet.
    pub(super) valid_masks: Option<Vec<u8>>,
}

type RuleSetting = Result<Vec<u8>, InvalidRules>;
type ConvertedRules = (Vec<LogNamespaceRule>, RuleSetting);

/// The last converted rules of each namespace. Validation compiles them, which is too slow to repeat in every
/// reconciliation.
#[derive(Default)]
pub(crate) struct RuleSettings(Mutex<HashMap<Option<String>, ConvertedRules>>);

/// Entries of deleted namespaces are discarded by starting over.
const CACHED_MAX: usize = 10_000;

impl RuleSettings {
    /// Returns `None` if the resource has no rules.
    pub(super) fn get(&self, namespace: &LogNamespace) -> Option<RuleSetting> {
        let rules = namespace.spec.ingest_rules.as_ref().filter(|rules| !rules.is_empty())?;
        let (mut cache, name) = (self.0.lock(), &namespace.metadata.namespace);
        if let Some((_, setting)) = cache.get(name).filter(|(known, _)| known == rules) {
            return Some(setting.clone());
        }
        if cache.len() >= CACHED_MAX {
            cache.clear();
        }
        let converted: Result<Vec<_>, _> = rules.iter().map(rule_of).collect();
        let setting = converted.and_then(|rules| encode_rules(&rules)).map_err(|error| {
            let is_valid_mask = |rule: &IngestRule| {
                matches!(rule.action, RuleAction::Mask(_)) && encode_rules(std::slice::from_ref(rule)).is_ok()
            };
            let masks = Vec::from_iter(rules.iter().flat_map(rule_of).filter(is_valid_mask));
            InvalidRules {
                reason: error.to_string(),
                valid_masks: encode_rules(&masks).ok().filter(|_| !masks.is_empty()),
            }
        });
        cache.insert(name.clone(), (rules.clone(), setting.clone()));
        Some(setting)
    }
}

fn rule_of(rule: &LogNamespaceRule) -> Result<IngestRule, RuleError> {
    IngestRule::try_from(RuleDefinition {
        name: rule.name.clone(),
        query: rule.query.clone().unwrap_or_default(),
        action: format!("{:?}", rule.action).to_lowercase(),
        keep_percent: rule.keep_percent,
        values: rule.values.iter().flatten().map(|value| format!("{value:?}").to_lowercase()).collect(),
        regex: rule.regex.clone().unwrap_or_default(),
    })
}
