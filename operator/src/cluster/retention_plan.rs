//! Plans the changes that bring a cluster's settings in line with its resources. Pure.
//!
//! A resource that is missing may have been pruned by mistake, or not have been restored yet. Its retention
//! and masks therefore stay until an explicit value replaces them (RT-2).

use super::retention::{DesiredSettings, RULES_PREFIX, Settings, namespace_of};
use super::write_limits;
use jiff::Timestamp;
use siltstone_format::manifest::{
    IngestRule, LimitLevel, LimitTarget, OPERATOR_MARKER_PREFIX, RETENTION_KEY_PREFIX, Retention,
    RetentionSchedule, RuleAction, RuleSource, retention_key,
};
use siltstone_metadata_client::admin::Setting;
use siltstone_rules::keep_unchanged_queries;
use std::collections::BTreeMap;

/// The value of a marker. That of a namespace's retention or rules has the namespace's UID instead, unless an
/// older operator wrote it.
pub(super) const MARKED: &[u8] = &[1];

/// A difference between the resources and the settings that users should know about.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(super) struct SettingsNotice {
    /// Empty for the default retention.
    pub(super) namespace: String,
    /// The reason of a LogNamespace's condition.
    pub(super) reason: &'static str,
    /// It does not change while its cause lasts, because each new text becomes an event.
    pub(super) message: String,
}

/// The reason of a notice whose setting was not stored.
pub(super) const WAITING: &str = "Waiting";

/// The changes to a cluster's settings.
#[derive(Debug, Default)]
pub(super) struct SettingsPlan {
    /// Changes that delete no entries, in order; `None` removes a setting.
    pub(super) writes: Vec<(String, Option<Vec<u8>>)>,
    /// Shorter retentions, which an indexer counts, delays and audits. The default, whose name is empty, is
    /// last: it would otherwise apply to a namespace until that namespace's longer retention is set.
    pub(super) shortenings: Vec<(String, Retention)>,
    pub(super) notices: Vec<SettingsNotice>,
}

impl SettingsNotice {
    /// Reports a shorter retention that the operator cannot set.
    pub(super) fn not_shortened(namespace: &str, retention: Retention, cause: &str) -> Self {
        let scope = if namespace.is_empty() { "-A".to_owned() } else { format!("-n {namespace}") };
        let message = format!(
            "{} is not shortened to {retention}: {cause}. To set it, run: kubectl siltstone retention \
             {scope} {retention}",
            retention_title(namespace)
        );
        Self { namespace: namespace.to_owned(), reason: WAITING, message }
    }
}

fn retention_title(namespace: &str) -> String {
    match namespace {
        "" => "the default retention".to_owned(),
        name => format!("the retention of namespace {name}"),
    }
}

/// Plans the changes from the current settings and markers to the desired ones.
pub(super) fn plan(known: &[Setting], desired: &DesiredSettings, now: Timestamp) -> SettingsPlan {
    let known: BTreeMap<&str, &[u8]> =
        known.iter().map(|setting| (setting.key.as_str(), setting.value.as_slice())).collect();
    let first_masks = desired.invalid_rules.iter().filter_map(|(name, invalid)| {
        let key = Some(RuleSource::Resource.key(name)).filter(|key| !known.contains_key(key.as_str()))?;
        Some((key, invalid.valid_masks.clone()?))
    });
    let keep_queries = |(key, value): (String, Vec<u8>)| match known.get(key.as_str()) {
        Some(stored) if key.starts_with(RULES_PREFIX) => (key, keep_unchanged_queries(value, stored)),
        _ => (key, value),
    };
    let settings: Settings =
        desired.settings.clone().into_iter().map(keep_queries).chain(first_masks).collect();
    let mut planner =
        Planner { known: &known, desired, now_ms: now.as_millisecond(), plan: SettingsPlan::default() };
    // A marker is written before its setting and removed after it, so a crash in between never leaves an
    // unmanaged setting.
    for key in settings.keys() {
        let namespace = namespace_of(key).and_then(|name| desired.namespaces.get(name));
        let marker = namespace.map_or(MARKED, |namespace| namespace.uid.as_bytes());
        planner.write(&format!("{OPERATOR_MARKER_PREFIX}{key}"), Some(marker.to_vec()));
    }
    for (key, value) in settings.iter().rev() {
        match key.strip_prefix(RETENTION_KEY_PREFIX).zip(Retention::decode(value).ok()) {
            Some((name, retention)) => planner.set_retention(name, retention),
            None => planner.write(key, Some(value.clone())),
        }
    }
    for (key, marker) in &known {
        if let Some(key) = key.strip_prefix(OPERATOR_MARKER_PREFIX).filter(|key| !settings.contains_key(*key))
        {
            planner.release(key, marker);
        }
    }
    planner.plan
}

struct Planner<'a> {
    known: &'a BTreeMap<&'a str, &'a [u8]>,
    desired: &'a DesiredSettings,
    now_ms: i64,
    plan: SettingsPlan,
}

impl Planner<'_> {
    fn write(&mut self, key: &str, value: Option<Vec<u8>>) {
        if self.known.get(key).copied() != value.as_deref() {
            self.plan.writes.push((key.to_owned(), value));
        }
    }

    fn remove(&mut self, key: &str) {
        self.write(key, None);
        self.write(&format!("{OPERATOR_MARKER_PREFIX}{key}"), None);
    }

    fn notify(&mut self, namespace: &str, reason: &'static str, message: String) {
        self.plan.notices.push(SettingsNotice { namespace: namespace.to_owned(), reason, message });
    }

    fn schedule(&self, name: &str) -> RetentionSchedule {
        RetentionSchedule::of(self.known.get(retention_key(Some(name)).as_str()).copied())
    }

    fn set_retention(&mut self, name: &str, retention: Retention) {
        let (key, own) = (retention_key(Some(name)), self.schedule(name));
        let default = if name.is_empty() { RetentionSchedule::default() } else { self.schedule("") };
        if own.target == Some(retention) {
            let Some(pending) = own.pending_at(self.now_ms) else { return };
            let message = format!(
                "{} becomes {retention} at {:.0}, which deletes up to {} entries. To undo it, revert the \
                 change",
                retention_title(name),
                Timestamp::from_millisecond(pending.effective_at_ms).unwrap_or_default(),
                pending.entries
            );
            self.notify(name, "RetentionPending", message);
        } else if !own.is_shortened_by(Some(retention), default, self.now_ms) {
            self.write(&key, Some(retention.encode()));
        } else if name.is_empty() || self.desired.are_shortenings_authorized {
            self.plan.shortenings.push((name.to_owned(), retention));
        } else {
            // The default may become shorter than what this namespace requests.
            if own.target.is_none() {
                self.write(&key, Some(own.effective_at(default, self.now_ms).encode()));
            }
            let cause = "no admission policy checks the permission to delete";
            self.plan.notices.push(SettingsNotice::not_shortened(name, retention, cause));
        }
    }

    /// Handles a setting of the operator that no resource specifies any more.
    fn release(&mut self, key: &str, marker: &[u8]) {
        let desired = self.desired;
        let Some(name) = namespace_of(key) else {
            let is_unwanted = LimitTarget::from_key(key).is_none_or(|target| {
                (target.level != LimitLevel::Index || desired.has_index_limits)
                    && desired.only.as_ref().is_none_or(|only| write_limits::is_managed_from(key, only))
            });
            if is_unwanted {
                self.remove(key);
            }
            return;
        };
        // The logs of a deleted namespace keep their retention, and its rules mask its backlog.
        let is_watched = desired.only.as_ref().is_none_or(|only| only == name);
        let live = desired.namespaces.get(name).filter(|namespace| is_watched && !namespace.is_terminating);
        let Some(namespace) = live else { return };
        if !key.starts_with(RULES_PREFIX) {
            self.keep_retention(key, name);
        } else if desired.cleared_rules.contains(name) {
            self.remove(key);
        } else if !desired.invalid_rules.contains_key(name) {
            self.keep_rules(key, name, ![MARKED, namespace.uid.as_bytes()].contains(&marker));
        }
    }

    /// Removing the field also undoes a shortening that is pending.
    fn keep_retention(&mut self, key: &str, name: &str) {
        let Some(kept) = self.schedule(name).own_at(self.now_ms) else { return self.remove(key) };
        self.write(key, Some(kept.encode()));
        let message = format!(
            "namespace {name} keeps the retention {kept}, which no LogNamespace specifies any more. Set \
             spec.retention, or run: kubectl siltstone retention -n {name} default"
        );
        self.notify(name, "SettingsKept", message);
    }

    /// Rules that a user removed must not discard more entries, so only the masks stay. If the namespace
    /// inherited the rules, as after a restore, no user removed any.
    fn keep_rules(&mut self, key: &str, name: &str, is_inherited: bool) {
        let Some(value) = self.known.get(key) else { return self.remove(key) };
        if !is_inherited && let Ok(rules) = IngestRule::decode_all(value) {
            let masks = Vec::from_iter(
                rules.iter().filter(|rule| matches!(rule.action, RuleAction::Mask(_))).cloned(),
            );
            if masks.is_empty() {
                return self.remove(key);
            }
            if masks.len() < rules.len()
                && let Ok(value) = IngestRule::encode_all(&masks)
            {
                self.write(key, Some(value));
            }
        }
        let message = format!(
            "namespace {name} keeps {} that no LogNamespace specifies any more. Set spec.ingestRules, to [] \
             if there are none",
            if is_inherited { "ingest rules" } else { "masks" }
        );
        self.notify(name, "SettingsKept", message);
    }
}

#[cfg(test)]
#[path = "retention_test.rs"]
mod tests;
