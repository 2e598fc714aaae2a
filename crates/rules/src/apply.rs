//! Applies the rules of a namespace to its entries. Every query sees an entry as it was sent, so the order of
//! rules only decides which of them counts a discarded entry.

use crate::definition::RuleError;
use crate::filter::Filter;
use crate::folded::{FoldedEntry, Prefilter};
use crate::mask::{EntryMasks, Mask};
use siltstone_core::{Entry, Value};
use siltstone_format::manifest::{IngestRule, RuleAction};
use siltstone_line::request::{may_have_id, request_id};
use std::sync::atomic::{AtomicBool, Ordering};
use xxhash_rust::xxh3::{xxh3_64, xxh3_64_with_seed};

/// Compiled rules.
pub struct RuleSet {
    /// The position of each rule that discards entries, and how many of a million it keeps.
    samples: Vec<(usize, Filter, u32)>,
    masks: Vec<(usize, Filter, Vec<Mask>)>,
    negated_fields: Vec<NegatedField>,
    is_dry_run: bool,
    prefilter: Prefilter,
}

/// A field whose absence makes a rule discard entries. If it is misspelled, that is every entry, so the rule
/// is suspended until an entry has the field.
struct NegatedField {
    /// The position of the rule.
    rule: usize,
    name: String,
    exists: Filter,
    is_seen: AtomicBool,
}

/// What a rule has discarded or masked.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub struct RuleEffect {
    /// The number of entries.
    pub entries: u64,
    /// The [`text_bytes`] of discarded entries, or the bytes of masked values.
    pub bytes: u64,
}

impl RuleSet {
    /// Compiles the rules of a namespace.
    pub fn new(namespace: &str, rules: &[IngestRule]) -> Result<Self, RuleError> {
        let (mut samples, mut masks) = (Vec::new(), Vec::<(_, _, Vec<Mask>)>::new());
        let (mut prefilter, mut negated_fields) = (Prefilter::default(), Vec::new());
        for (at, IngestRule { name, query, action }) in rules.iter().enumerate() {
            let filter = Filter::parse(namespace, query, &mut prefilter)
                .map_err(|reason| RuleError::invalid(name, reason))?;
            if !matches!(action, RuleAction::Mask(_)) {
                let mut fields = Vec::new();
                filter.add_negated_fields(false, &mut prefilter, &mut fields);
                let unseen = |(name, exists)| NegatedField { rule: at, name, exists, is_seen: false.into() };
                negated_fields.extend(fields.into_iter().map(unseen));
            }
            match action {
                RuleAction::Drop => samples.push((at, filter, 0)),
                RuleAction::Sample(kept) => samples.push((at, filter, *kept)),
                RuleAction::Mask(values) => {
                    let own: Result<_, _> =
                        values.iter().map(|value| Mask::new(name, value, &mut prefilter)).collect();
                    masks.push((at, filter, own.map_err(|error| RuleError::invalid(name, error))?));
                }
            }
        }
        Ok(Self { samples, masks, negated_fields, is_dry_run: false, prefilter })
    }

    /// Suspends no rule, so that results do not depend on the order of entries. The caller checks the
    /// [missing fields](Self::missing_fields) at the end.
    #[must_use]
    pub fn for_dry_run(self) -> Self {
        Self { is_dry_run: true, ..self }
    }

    /// Returns the fields that no entry has had yet, because of which the rule at this position is suspended.
    pub fn missing_fields(&self, rule: usize) -> impl Iterator<Item = &str> {
        let own = self.negated_fields.iter().filter(move |field| field.rule == rule);
        own.filter(|field| !field.is_seen.load(Ordering::Relaxed)).map(|field| field.name.as_str())
    }

    /// Remembers the fields that the namespace's previous rules have seen.
    pub fn inherit_fields(&self, previous: &Self) {
        for seen in previous.negated_fields.iter().filter(|field| field.is_seen.load(Ordering::Relaxed)) {
            let same = self.negated_fields.iter().filter(|field| field.name == seen.name);
            same.for_each(|field| field.is_seen.store(true, Ordering::Relaxed));
        }
    }
}

/// Applies rules to the entries of one request.
pub struct RuleRun {
    /// By the position of the rule.
    pub effects: Vec<RuleEffect>,
    folded: FoldedEntry,
    /// The number of entries so far. It distinguishes equal lines, and is the same when a request is retried.
    entries: u64,
}

impl RuleRun {
    /// Starts a run of `rules`, which every call of [`keeps`](Self::keeps) must pass again.
    #[must_use]
    pub fn new(rules: &RuleSet) -> Self {
        let effects = vec![RuleEffect::default(); rules.samples.len() + rules.masks.len()];
        Self { effects, folded: FoldedEntry::default(), entries: 0 }
    }

    /// Returns whether an entry is kept and, if so, masks it and its id. `salt` distinguishes equal entries
    /// at the same position of different runs.
    pub fn keeps(&mut self, rules: &RuleSet, entry: &mut Entry, id: &mut String, salt: i64) -> bool {
        let Self { effects, folded, entries } = self;
        *entries += 1;
        folded.fill(entry, id, &rules.prefilter, !rules.masks.is_empty());
        for field in &rules.negated_fields {
            if !field.is_seen.load(Ordering::Relaxed) && field.exists.is_match(entry, folded) {
                field.is_seen.store(true, Ordering::Relaxed);
            }
        }
        let salt = [salt as u64, *entries];
        let mut point = None;
        for (at, filter, kept) in &rules.samples {
            if filter.is_match(entry, folded)
                && (rules.is_dry_run || rules.missing_fields(*at).next().is_none())
                && (*kept == 0 || *point.get_or_insert_with(|| sample_point(entry, folded, salt)) >= *kept)
            {
                effects[*at].entries += 1;
                effects[*at].bytes += text_bytes(entry);
                return false;
            }
        }
        let mut masks = Vec::new();
        for (at, _, own) in rules.masks.iter().filter(|(_, filter, _)| filter.is_match(entry, folded)) {
            masks.extend(own.iter().filter(|mask| mask.may_apply(folded)).map(|mask| (*at, mask)));
        }
        if !masks.is_empty() {
            let mut counted = Vec::new();
            let on_masked = &mut |rule: usize, bytes: usize| {
                if !counted.contains(&rule) {
                    counted.push(rule);
                    effects[rule].entries += 1;
                }
                effects[rule].bytes += bytes as u64;
            };
            EntryMasks { masks: &masks, on_masked }.apply(entry, id);
        }
        true
    }
}

/// Returns a number below a million that depends only on the entry's request. All rules, namespaces and
/// versions must agree on it, so that a request that a smaller sample keeps is in every larger one.
fn sample_point(entry: &Entry, folded: &FoldedEntry, salt: [u64; 2]) -> u32 {
    let body = if may_have_id(&folded.text[..entry.body.len()]) { &entry.body[..] } else { &[] };
    let id = request_id(body, entry.attributes.iter().map(|(name, value)| (name.as_str(), value)));
    let hash = match id.filter(|id| !is_name(id)) {
        // Tracers differ in case and padding.
        Some(id) => xxh3_64(id.trim_start_matches('0').to_ascii_lowercase().as_bytes()),
        None => {
            let source = xxh3_64_with_seed(entry.pod.as_bytes(), entry.timestamp_ns.unwrap_or(0) as u64);
            let place = xxh3_64_with_seed(salt.map(u64::to_le_bytes).as_flattened(), source);
            xxh3_64_with_seed(&entry.body, place)
        }
    };
    (hash % 1_000_000) as u32
}

/// Whether an id is a name such as `worker-1`, which all requests of a process share.
fn is_name(id: &str) -> bool {
    let parts = || id.split(['-', '_', '.', ':', '/']);
    let is_word = |part: &str| part.bytes().all(|byte| byte.is_ascii_alphabetic());
    let is_number = |part: &str| part.len() <= 2 && part.bytes().all(|byte| byte.is_ascii_digit());
    // Some frameworks count requests: `req-1`.
    let is_noun = |part: &str| part.len() >= 3 && is_word(part) && !part[..3].eq_ignore_ascii_case("req");
    parts().all(|part| is_word(part) || is_number(part)) && parts().any(is_noun)
}

/// Returns the size of an entry's body and attributes.
#[must_use]
pub fn text_bytes(entry: &Entry) -> u64 {
    let bytes = |value: &Value| if let Value::Str(text) = value { text.len() } else { 8 };
    let attributes = entry.attributes.iter().map(|(name, value)| name.len() + bytes(value));
    (entry.body.len() + attributes.sum::<usize>()) as u64
}
