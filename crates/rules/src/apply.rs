//! Applies the rules of a namespace to its entries. Every query sees an entry as it was sent, so the order of
//! rules only decides which of them counts a discarded entry.

use crate::definition::RuleError;
use crate::filter::Filter;
use crate::folded::{FoldedEntry, Prefilter};
use crate::mask::{EntryMasks, Mask};
use siltstone_core::{Entry, Value};
use siltstone_format::manifest::{IngestRule, RuleAction};
use siltstone_line::request::{may_have_id, request_id};
use xxhash_rust::xxh3::{xxh3_64, xxh3_64_with_seed};

/// Compiled rules.
pub struct RuleSet {
    /// The position of each rule that discards entries, and how many of a million it keeps.
    samples: Vec<(usize, Filter, u32)>,
    masks: Vec<(usize, Filter, Vec<Mask>)>,
    prefilter: Prefilter,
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
        let mut prefilter = Prefilter::default();
        for (at, IngestRule { name, query, action }) in rules.iter().enumerate() {
            let filter = Filter::parse(namespace, query, &mut prefilter)
                .map_err(|reason| RuleError::invalid(name, reason))?;
            match action {
                RuleAction::Drop => samples.push((at, filter, 0)),
                RuleAction::Sample(kept) => samples.push((at, filter, *kept)),
                RuleAction::Mask(values) => {
                    let own: Result<_, _> =
                        values.iter().map(|value| Mask::new(value, &mut prefilter)).collect();
                    masks.push((at, filter, own.map_err(|error| RuleError::invalid(name, error))?));
                }
            }
        }
        Ok(Self { samples, masks, prefilter })
    }
}

/// Applies rules to the entries of one request.
pub struct RuleRun {
    /// By the position of the rule.
    pub effects: Vec<RuleEffect>,
    folded: FoldedEntry,
}

impl RuleRun {
    /// Starts a run of `rules`, which every call of [`keeps`](Self::keeps) must pass again.
    #[must_use]
    pub fn new(rules: &RuleSet) -> Self {
        let effects = vec![RuleEffect::default(); rules.samples.len() + rules.masks.len()];
        Self { effects, folded: FoldedEntry::default() }
    }

    /// Returns whether an entry is kept and, if so, masks it and its id. Entries without a timestamp are
    /// sampled by `salt`, which must differ between them.
    pub fn keeps(&mut self, rules: &RuleSet, entry: &mut Entry, id: &mut String, salt: i64) -> bool {
        let Self { effects, folded } = self;
        folded.fill(entry, id, &rules.prefilter);
        let mut point = None;
        for (at, filter, kept) in &rules.samples {
            if filter.is_match(entry, folded)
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
fn sample_point(entry: &Entry, folded: &FoldedEntry, salt: i64) -> u32 {
    let body = if may_have_id(&folded.text[..entry.body.len()]) { &entry.body[..] } else { &[] };
    let hash = match request_id(body, entry.attributes.iter().map(|(name, value)| (name.as_str(), value))) {
        // Tracers differ in case and padding.
        Some(id) => xxh3_64(id.trim_start_matches('0').to_ascii_lowercase().as_bytes()),
        None => {
            let source = xxh3_64_with_seed(entry.pod.as_bytes(), entry.timestamp_ns.unwrap_or(salt) as u64);
            xxh3_64_with_seed(&entry.body, source)
        }
    };
    (hash % 1_000_000) as u32
}

/// Returns the size of an entry's body and attributes.
#[must_use]
pub fn text_bytes(entry: &Entry) -> u64 {
    let bytes = |value: &Value| if let Value::Str(text) = value { text.len() } else { 8 };
    let attributes = entry.attributes.iter().map(|(name, value)| name.len() + bytes(value));
    (entry.body.len() + attributes.sum::<usize>()) as u64
}
