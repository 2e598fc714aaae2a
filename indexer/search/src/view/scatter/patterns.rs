//! The patterns of scattered segments: their counts at once, and all else when somebody wants it, for many patterns in one call.

use super::part::{SegmentCall, SegmentReply};
use super::source::{ScatteredSource, replies};
use super::wrong_reply;
use rustc_hash::FxHashMap;
use siltstone_core::pattern::PatternHash;
use siltstone_query::Expr;
use siltstone_segment::{PatternCount, PatternLookup, PatternRows, SegmentError, SourcePatterns};
use std::cell::{OnceCell, RefCell};
use std::cmp::Reverse;

/// Patterns that are fetched with one that is wanted: the next most frequent ones, which is the order that they are shown in.
const FETCH_BATCH_SIZE: usize = 64;

struct RemotePatternLookup<'a> {
    source: &'a ScatteredSource,
    expr: Expr,
    /// By number.
    hashes: Vec<PatternHash>,
    bytes: OnceCell<FxHashMap<PatternHash, Vec<u8>>>,
    counts: RefCell<FxHashMap<PatternHash, PatternCount>>,
}

pub(super) fn of<'a>(source: &'a ScatteredSource, expr: &Expr) -> Result<SourcePatterns<'a>, SegmentError> {
    let mut joined: FxHashMap<PatternHash, PatternRows> = FxHashMap::default();
    for pattern in replies!(SegmentReply::Patterns, source.ask(expr, SegmentCall::Patterns)).flatten() {
        let known = joined.entry(pattern.hash).or_insert(PatternRows { rows: 0, ..pattern });
        known.rows += pattern.rows;
        known.latest_ns = known.latest_ns.max(pattern.latest_ns);
    }
    let mut rows: Vec<_> = joined.into_values().collect();
    rows.sort_unstable_by_key(|pattern| (Reverse(pattern.rows), pattern.hash));
    rows.iter_mut().zip(0..).for_each(|(pattern, number)| pattern.number = number);
    let hashes = rows.iter().map(|pattern| pattern.hash).collect();
    Ok(SourcePatterns {
        rows,
        lookup: Box::new(RemotePatternLookup { source, expr: expr.clone(), hashes, bytes: OnceCell::new(), counts: RefCell::default() }),
    })
}

impl PatternLookup for RemotePatternLookup<'_> {
    fn bytes(&self, number: u32) -> Result<&[u8], SegmentError> {
        let all = match self.bytes.get() {
            Some(all) => all,
            None => {
                let all = replies!(SegmentReply::PatternBytes, self.source.ask(&self.expr, SegmentCall::PatternBytes)).flatten().collect();
                self.bytes.get_or_init(|| all)
            }
        };
        all.get(&self.hashes[number as usize]).map(Vec::as_slice).ok_or_else(wrong_reply)
    }

    fn pattern(&self, number: u32) -> Result<PatternCount, SegmentError> {
        let (hash, mut counts) = (self.hashes[number as usize], self.counts.borrow_mut());
        if !counts.contains_key(&hash) {
            let missing = self.hashes[number as usize..].iter().filter(|hash| !counts.contains_key(hash));
            let mut wanted: Vec<_> = missing.take(FETCH_BATCH_SIZE).copied().collect();
            wanted.sort_unstable();
            let expr = Expr::And(vec![Expr::Patterns(wanted.into()), self.expr.clone()]).simplify();
            for pattern in replies!(SegmentReply::PatternCounts, self.source.ask(&expr, SegmentCall::PatternCounts)).flatten() {
                counts.entry(pattern.hash).and_modify(|known| known.join(&pattern)).or_insert(pattern);
            }
        }
        counts.get(&hash).cloned().ok_or_else(wrong_reply)
    }
}
