//! The patterns of the rows added to a builder.

use crate::patterns::PatternMeta;
use rustc_hash::FxHashMap;
use siltstone_core::analyze::{PatternToken, SlotContexts, tokens_of_pattern};
use siltstone_core::bytes::Interner;
use siltstone_core::pattern::{PatternHash, slot_count};
use siltstone_format::{Pattern, Rows};
use siltstone_line::mask;

/// Distinct patterns in order of first appearance.
#[derive(Default)]
pub(super) struct BuiltPatterns {
    is_masked: bool,
    by_hash: FxHashMap<u128, u32>,
    pub(super) patterns: Vec<BuiltPattern>,
    /// One (token, pattern) pair per occurrence, in pattern order.
    pub(super) words: Vec<(u32, u32)>,
}

/// A pattern.
pub(super) struct BuiltPattern {
    pub(super) bytes: Box<[u8]>,
    pub(super) meta: PatternMeta,
    pub(super) slot_count: i32,
    /// Whether a variable of any row may start with an escape or a control sequence.
    pub(super) has_contexts: bool,
    /// Unused if patterns are masked.
    pub(super) slots: SlotContexts,
}

impl BuiltPatterns {
    pub(super) fn new(is_masked: bool) -> Self {
        Self { is_masked, ..Self::default() }
    }

    /// Returns the pattern number of each row.
    pub(super) fn add_rows(&mut self, rows: &Rows, tokens: &mut Interner, scratch: &mut String) -> Vec<u32> {
        let mut numbers: Vec<Option<u32>> = vec![None; rows.patterns.len()];
        let (mut out, mut buffer) = (Vec::with_capacity(rows.len()), Vec::new());
        for (local, time) in rows.pattern_ids.iter().zip(&rows.timestamps_ns) {
            rows.prefetch_after(out.len());
            let local = *local as usize;
            let number = *numbers[local].get_or_insert_with(|| {
                let Pattern { hash, bytes, .. } = &rows.patterns[local];
                let pattern = match self.is_masked {
                    true => (rows.masked_hash(local), mask(bytes, rows.masked_ranges(local), &mut buffer)),
                    false => (*hash, &**bytes),
                };
                self.intern(pattern, *time, tokens, scratch)
            });
            let meta = &mut self.patterns[number as usize].meta;
            meta.first_ns = meta.first_ns.min(*time);
            meta.last_ns = meta.last_ns.max(*time);
            out.push(number);
        }
        out
    }

    fn intern(
        &mut self,
        (hash, bytes): (PatternHash, &[u8]),
        time: i64,
        tokens: &mut Interner,
        scratch: &mut String,
    ) -> u32 {
        let next = self.patterns.len() as u32;
        let number = *self.by_hash.entry(hash.0).or_insert(next);
        // On a hash collision, patterns are distinguished by their bytes.
        if number != next && *self.patterns[number as usize].bytes == *bytes {
            return number;
        }
        let mut count = 0;
        tokens_of_pattern(bytes, scratch, |token| {
            count += 1;
            if let PatternToken::Word(word) = token {
                self.words.push((tokens.intern(word.as_bytes()), next));
            }
        });
        let foreign_hash = (hash != PatternHash::of(bytes)).then_some(hash);
        let meta = PatternMeta { tokens: count, first_ns: time, last_ns: time, foreign_hash };
        let slots = if self.is_masked { SlotContexts::default() } else { SlotContexts::of(bytes) };
        self.patterns.push(BuiltPattern {
            slot_count: slot_count(bytes) as i32,
            bytes: bytes.into(),
            meta,
            has_contexts: !slots.are_plain(),
            slots,
        });
        next
    }

    /// Returns the provisional numbers in final order: by bytes, then by hash.
    pub(super) fn sorted(&self) -> Vec<u32> {
        let mut order: Vec<u32> = (0..self.patterns.len() as u32).collect();
        order.sort_unstable_by(|left, right| {
            let (left, right) = (&self.patterns[*left as usize], &self.patterns[*right as usize]);
            left.bytes.cmp(&right.bytes).then_with(|| left.meta.foreign_hash.cmp(&right.meta.foreign_hash))
        });
        order
    }
}
