//! Applies the ingest rules in the manifest to the entries of a request, and counts their effects. The member
//! that receives a request does this, so a masked value reaches neither another member nor the store.

use crate::admit::IncomingEntry;
use crate::error::IngestError;
use crate::metrics::IngestMetrics;
use parking_lot::Mutex;
use rustc_hash::FxHashMap;
use siltstone_core::CommitIndex;
use siltstone_format::manifest::{IngestRule, Manifest, RuleAction, RuleSource, original_namespace};
use siltstone_rules::{RuleEffect, RuleRun, RuleSet};
use std::sync::Arc;

/// The effect of a rule on one member, since the rule last changed.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct RuleCount {
    /// Where the rule is defined.
    pub source: RuleSource,
    /// The rule.
    pub rule: IngestRule,
    /// Retried entries count again.
    pub effect: RuleEffect,
    /// The fields because of which the rule is suspended on this member.
    pub missing_fields: Vec<String>,
}

struct NamespaceRules {
    name: String,
    /// When the setting of each source last changed.
    versions: [Option<CommitIndex>; 2],
    set: RuleSet,
    counts: Mutex<Vec<RuleCount>>,
}

/// The compiled rules of the namespaces that were written to.
#[derive(Default)]
pub(crate) struct RuleCache(Mutex<FxHashMap<String, Arc<NamespaceRules>>>);

impl RuleCache {
    pub(crate) fn counts(&self, namespace: &str) -> Vec<RuleCount> {
        let Some(rules) = self.0.lock().get(namespace).cloned() else { return Vec::new() };
        let mut counts = rules.counts.lock().clone();
        for (at, count) in counts.iter_mut().enumerate() {
            count.missing_fields = rules.set.missing_fields(at).map(str::to_owned).collect();
        }
        counts
    }

    fn get(&self, manifest: &Manifest, name: &str) -> Result<Option<Arc<NamespaceRules>>, IngestError> {
        let settings = RuleSource::ALL.map(|source| manifest.ingest_rules(source, name));
        let versions = settings.map(|setting| setting.map(|setting| setting.changed_at));
        if versions == [None; 2] {
            self.0.lock().remove(name);
            return Ok(None);
        }
        if let Some(known) = self.0.lock().get(name).filter(|known| known.versions == versions) {
            return Ok(Some(known.clone()));
        }
        let unusable = |cause: String| IngestError::UnusableRules { namespace: name.to_owned(), cause };
        let (before, mut counts) = (self.counts(name), Vec::new());
        for (source, setting) in RuleSource::ALL.into_iter().zip(settings) {
            let rules = setting.map(|setting| IngestRule::decode_all(&setting.value)).transpose();
            for rule in rules.map_err(|error| unusable(error.to_string()))?.into_iter().flatten() {
                let known = before.iter().find(|count| count.source == source && count.rule == rule);
                counts.push(RuleCount {
                    source,
                    rule,
                    effect: known.map(|count| count.effect).unwrap_or_default(),
                    missing_fields: Vec::new(),
                });
            }
        }
        let rules = Vec::from_iter(counts.iter().map(|count| count.rule.clone()));
        let set = RuleSet::new(name, &rules).map_err(|error| unusable(error.to_string()))?;
        let new = Arc::new(NamespaceRules { name: name.to_owned(), versions, set, counts: counts.into() });
        let mut all = self.0.lock();
        if let Some(previous) = all.get(name) {
            new.set.inherit_fields(&previous.set);
        }
        all.retain(|name, _| has_rules(manifest, name));
        // A concurrent request may have compiled them too, and both must count in one place.
        let known = all.get(name).filter(|known| known.versions == versions).cloned().unwrap_or(new);
        all.insert(name.to_owned(), known.clone());
        Ok(Some(known))
    }
}

pub(crate) fn has_rules(manifest: &Manifest, namespace: &str) -> bool {
    RuleSource::ALL.iter().any(|source| manifest.ingest_rules(*source, namespace).is_some())
}

/// The first and the last timestamp of some entries.
type PeriodNs = (i64, i64);

/// The rules for one request.
pub(crate) struct RequestRules<'a> {
    cache: &'a RuleCache,
    manifest: Manifest,
    has_rules: bool,
    runs: FxHashMap<String, Option<(Arc<NamespaceRules>, RuleRun, PeriodNs)>>,
    dropped: u64,
}

impl<'a> RequestRules<'a> {
    pub(crate) fn new(cache: &'a RuleCache, manifest: Manifest) -> Self {
        let has_rules = manifest.namespaces_with_rules().next().is_some();
        Self { cache, manifest, has_rules, runs: FxHashMap::default(), dropped: 0 }
    }

    pub(crate) fn has_rules_for(&self, namespace: &str) -> bool {
        has_rules(&self.manifest, original_namespace(namespace))
    }

    /// Returns whether an entry is kept, and masks it. `salt` is the time of arrival, varied between entries.
    pub(crate) fn keeps(&mut self, arrival: &mut IncomingEntry, salt: i64) -> Result<bool, IngestError> {
        if !self.has_rules {
            return Ok(true);
        }
        let IncomingEntry { entry, observed_ns, id, .. } = arrival;
        let run = match self.runs.get_mut(&*entry.namespace) {
            Some(run) => run,
            None => {
                // The backlog of a deleted namespace must be masked too.
                let rules = self.cache.get(&self.manifest, original_namespace(&entry.namespace))?;
                let run = rules.map(|rules| (rules.clone(), RuleRun::new(&rules.set), (i64::MAX, i64::MIN)));
                self.runs.entry(entry.namespace.to_string()).or_insert(run)
            }
        };
        let Some((rules, run, discarded)) = run else { return Ok(true) };
        // A retried request must have the same result, so the time of arrival is the last resort.
        let time_ns = entry.timestamp_ns.or(*observed_ns).unwrap_or(salt);
        let is_kept = run.keeps(&rules.set, entry, id, time_ns);
        self.dropped += u64::from(!is_kept);
        if !is_kept {
            *discarded = (discarded.0.min(time_ns), discarded.1.max(time_ns));
        }
        Ok(is_kept)
    }

    /// The namespaces in which a sampling rule discarded entries, and a period that covers those.
    pub(crate) fn sampled(&self) -> Vec<(String, PeriodNs)> {
        let sampled = self.runs.iter().filter_map(|(namespace, run)| {
            let (rules, run, discarded) = run.as_ref()?;
            let has_sampled = rules.counts.lock().iter().zip(&run.effects).any(|(count, effect)| {
                effect.entries > 0 && matches!(count.rule.action, RuleAction::Sample(_))
            });
            has_sampled.then(|| (namespace.clone(), *discarded))
        });
        sampled.collect()
    }

    /// Adds the effects to the counters, and returns the number of discarded entries.
    pub(crate) fn finish(self, metrics: &IngestMetrics) -> u64 {
        for (rules, run, _) in self.runs.into_values().flatten() {
            for (count, effect) in rules.counts.lock().iter_mut().zip(run.effects) {
                count.effect.entries += effect.entries;
                count.effect.bytes += effect.bytes;
                if effect.entries > 0 {
                    metrics.count_rule(&rules.name, &count.rule, effect);
                }
            }
        }
        self.dropped
    }
}
