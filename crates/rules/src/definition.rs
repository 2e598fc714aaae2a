//! Rules as users write them, and their validation.

use crate::apply::RuleSet;
use siltstone_core::ErrorKind;
use siltstone_format::manifest::{IngestRule, MaskedValue, RuleAction, SETTING_VALUE_LEN_MAX};
use siltstone_query::{from_stored_text, to_stored_text};

/// Every entry of a namespace is checked against each of its rules.
const RULES_MAX: usize = 32;

const NAME_BYTES_MAX: usize = 63;

/// A sample's share is stored in millionths.
const MILLIONTHS_PER_PERCENT: f64 = 10_000.0;

const KINDS: [(&str, MaskedValue); 3] =
    [("email", MaskedValue::Email), ("card", MaskedValue::Card), ("token", MaskedValue::Token)];

/// Why rules cannot be used.
#[derive(Clone, PartialEq, Eq, Debug, thiserror::Error)]
pub enum RuleError {
    /// One rule is invalid.
    #[error("invalid ingest rule {name:?}: {reason}")]
    Invalid {
        /// Its name, truncated.
        name: String,
        /// What is wrong.
        reason: String,
    },
    /// The rules do not fit into a setting.
    #[error("a namespace can have {RULES_MAX} ingest rules of 16 KiB in total; combine or delete some")]
    TooMany,
}

impl RuleError {
    pub(crate) fn invalid(name: &str, reason: impl ToString) -> Self {
        Self::Invalid { name: name.chars().take(NAME_BYTES_MAX).collect(), reason: reason.to_string() }
    }

    /// Returns the error category.
    #[must_use]
    pub const fn kind(&self) -> ErrorKind {
        ErrorKind::InvalidInput
    }
}

/// The fields of a rule in the API and in a LogNamespace. Texts are empty if unset.
#[derive(Clone, PartialEq, Debug, Default)]
pub struct RuleDefinition {
    /// The name.
    pub name: String,
    /// The filter, which is optional for a mask.
    pub query: String,
    /// `drop`, `sample` or `mask`.
    pub action: String,
    /// The share of requests that a sample keeps.
    pub keep_percent: Option<f64>,
    /// The kinds of values to mask.
    pub values: Vec<String>,
    /// An expression to mask.
    pub regex: String,
}

impl TryFrom<RuleDefinition> for IngestRule {
    type Error = RuleError;

    fn try_from(definition: RuleDefinition) -> Result<Self, RuleError> {
        let RuleDefinition { name, query, action, keep_percent, values, regex } = definition;
        let invalid = |reason: &str| RuleError::invalid(&name, reason);
        let is_plain = name.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"-_.".contains(&byte));
        if !is_plain || !(1..=NAME_BYTES_MAX).contains(&name.len()) {
            return Err(invalid("a name has 1 to 63 letters, digits and characters of -_."));
        }
        let kind = |value: &String| KINDS.into_iter().find(|(name, _)| name == value).map(|(_, kind)| kind);
        let mut masked = (values.iter().map(kind).collect::<Option<Vec<_>>>())
            .ok_or_else(|| invalid("the values to mask must be email, card or token"))?;
        masked.extend((!regex.is_empty()).then_some(MaskedValue::Regex(regex)));
        let action = match (action.as_str(), keep_percent, masked.is_empty()) {
            ("drop", None, true) => RuleAction::Drop,
            ("sample", Some(percent @ 0.0001..=100.0), true) => {
                RuleAction::Sample((percent * MILLIONTHS_PER_PERCENT).round() as u32)
            }
            ("mask", None, false) => RuleAction::Mask(masked),
            ("drop", ..) => return Err(invalid("drop takes only a query")),
            ("sample", ..) => {
                return Err(invalid("sample takes a query and a percentage from 0.0001 to 100"));
            }
            ("mask", ..) => return Err(invalid("mask takes values, a regular expression or both")),
            _ => return Err(invalid("the action must be drop, sample or mask")),
        };
        let query = match (query.trim(), &action) {
            ("", RuleAction::Mask(_)) => "*".to_owned(),
            ("", _) => return Err(invalid("it needs a query; * matches all entries")),
            _ => to_stored_text(&query),
        };
        Ok(Self { name, query, action })
    }
}

impl From<IngestRule> for RuleDefinition {
    fn from(IngestRule { name, query, action }: IngestRule) -> Self {
        let query = from_stored_text(&query);
        let mut definition = Self { name, query, action: action.as_str().to_owned(), ..Self::default() };
        match action {
            RuleAction::Drop => {}
            RuleAction::Sample(kept) => {
                definition.keep_percent = Some(f64::from(kept) / MILLIONTHS_PER_PERCENT)
            }
            RuleAction::Mask(values) => values.into_iter().for_each(|value| match value {
                MaskedValue::Regex(regex) => definition.regex = regex,
                value => definition.values.extend(
                    KINDS.iter().find(|(_, kind)| *kind == value).map(|(name, _)| (*name).to_owned()),
                ),
            }),
        }
        definition
    }
}

/// Checks that rules compile, and returns them as a setting value.
pub fn encode_rules(rules: &[IngestRule]) -> Result<Vec<u8>, RuleError> {
    let fits = |value: &Vec<u8>| rules.len() <= RULES_MAX && value.len() <= SETTING_VALUE_LEN_MAX;
    let value = IngestRule::encode_all(rules).ok().filter(fits).ok_or(RuleError::TooMany)?;
    RuleSet::new("", rules).map(|_| value)
}

/// Returns a new setting value with the stored query of each rule whose text is unchanged. An earlier release
/// may have stored it, and applying the same resource again must not change what a rule means.
#[must_use]
pub fn keep_unchanged_queries(value: Vec<u8>, stored: &[u8]) -> Vec<u8> {
    let merged = || {
        let (mut rules, stored) =
            (IngestRule::decode_all(&value).ok()?, IngestRule::decode_all(stored).ok()?);
        for old in stored {
            let text = to_stored_text(&old.query);
            if let Some(rule) = rules.iter_mut().find(|rule| rule.name == old.name && rule.query == text) {
                rule.query = old.query;
            }
        }
        IngestRule::encode_all(&rules).ok()
    };
    (value != stored).then(merged).flatten().unwrap_or(value)
}
