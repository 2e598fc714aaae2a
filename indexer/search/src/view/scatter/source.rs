//! Scattered segments as one [`RowSource`]: each call goes to those that can have a match, and their replies are merged. So every kind of query runs
//! on a cluster as it does on one process.

use super::gather::{Gather, PlacedSegment};
use super::part::{SegmentCall, SegmentReply, values_of};
use super::patterns;
use siltstone_core::pattern::PatternHash;
use siltstone_core::{NamespaceId, RowAddress};
use siltstone_query::{Expr, TimeRange};
use siltstone_segment::{
    ColumnSelection, GroupCounts, Matches, RowPosition, RowSource, ScoredRow, ScoringTerms, SegmentError, SelectedRows, SourcePatterns, SourcePlan,
    TextStatistics, TimeBuckets, TimeOrder,
};
use std::cmp::Reverse;
use std::collections::BTreeSet;
use std::sync::Arc;

/// Segments that are asked first for the newest or oldest rows; each further round asks so many times more.
const ROUND_FACTOR: usize = 4;

/// What replies hold, all of which must be of one kind.
macro_rules! replies {
    ($kind:path, $replies:expr) => {
        $replies?
            .into_iter()
            .map(|reply| match reply {
                $kind(value) => Ok(value),
                _ => Err(super::wrong_reply()),
            })
            .collect::<Result<Vec<_>, SegmentError>>()?
            .into_iter()
    };
}
pub(super) use replies;

pub(in crate::view) struct ScatteredSource(pub(in crate::view) Arc<Gather>);

impl ScatteredSource {
    /// The segments that may have rows of a time. Others are not even opened.
    fn within(&self, range: TimeRange) -> Vec<&PlacedSegment> {
        let overlaps = |(first_ns, last_ns): (i64, i64)| last_ns >= range.start_ns && range.contains(first_ns.max(range.start_ns));
        self.0.segments.iter().filter(|segment| overlaps(segment.bounds_ns)).collect()
    }

    pub(super) fn ask(&self, expr: &Expr, call: impl FnOnce(Expr) -> SegmentCall) -> Result<Vec<SegmentReply>, SegmentError> {
        self.0.ask(self.within(expr.time_bounds()), call(expr.clone()))
    }

    fn ask_all(&self, call: SegmentCall) -> Result<Vec<SegmentReply>, SegmentError> {
        self.0.ask(self.0.segments.iter().collect(), call)
    }
}

impl RowSource for ScatteredSource {
    fn namespace(&self) -> NamespaceId {
        self.0.here.namespace.id
    }

    fn row_count(&self) -> u64 {
        self.0.segments.iter().map(|segment| segment.record.rows).sum()
    }

    fn time_bounds_ns(&self) -> Option<(i64, i64)> {
        self.0.segments.iter().map(|segment| segment.bounds_ns).reduce(super::span)
    }

    fn rows(&self, expr: &Expr) -> Result<Matches, SegmentError> {
        Ok(replies!(SegmentReply::Rows, self.ask(expr, SegmentCall::Rows)).flatten().collect())
    }

    fn count(&self, expr: &Expr) -> Result<u64, SegmentError> {
        Ok(replies!(SegmentReply::Count, self.ask(expr, SegmentCall::Count)).sum())
    }

    fn statistics(&self, terms: &ScoringTerms) -> Result<TextStatistics, SegmentError> {
        let mut sum = TextStatistics::default();
        replies!(SegmentReply::Statistics, self.ask_all(SegmentCall::Statistics(terms.clone()))).for_each(|statistics| sum.add(&statistics));
        Ok(sum)
    }

    fn top_k(&self, expr: &Expr, terms: &ScoringTerms, statistics: &TextStatistics, limit: usize) -> Result<Vec<ScoredRow>, SegmentError> {
        let call = |expr| SegmentCall::TopK { expr, terms: terms.clone(), statistics: statistics.clone(), limit };
        let mut rows: Vec<_> = replies!(SegmentReply::TopK, self.ask(expr, call)).flatten().collect();
        rows.sort_by(ScoredRow::best_first);
        rows.truncate(limit);
        Ok(rows)
    }

    fn by_time(&self, expr: &Expr, order: TimeOrder, limit: usize, after: Option<RowPosition>) -> Result<Vec<RowPosition>, SegmentError> {
        let mut waiting = self.within(expr.time_bounds());
        waiting.retain(|segment| after.is_none_or(|after| order.turn_bounds(segment.bounds_ns).0 <= order.turn(after).timestamp_ns));
        waiting.sort_by_key(|segment| order.turn_bounds(segment.bounds_ns).1);
        let (mut found, mut round) = (Vec::<RowPosition>::new(), ROUND_FACTOR);
        while !waiting.is_empty() {
            let segments = waiting.split_off(waiting.len().saturating_sub(round));
            found.extend(
                replies!(SegmentReply::ByTime, self.0.ask(segments, SegmentCall::ByTime { expr: expr.clone(), order, limit, after })).flatten(),
            );
            found.sort_by_key(|position| Reverse(order.turn(*position)));
            found.truncate(limit);
            if let Some(last) = found.last().filter(|_| found.len() == limit) {
                waiting.retain(|segment| order.turn_bounds(segment.bounds_ns).1 >= order.turn(*last).timestamp_ns);
            }
            round *= ROUND_FACTOR;
        }
        Ok(found)
    }

    fn patterns(&self, expr: &Expr) -> Result<SourcePatterns<'_>, SegmentError> {
        patterns::of(self, expr)
    }

    fn pattern_of(&self, address: RowAddress) -> Result<Option<PatternHash>, SegmentError> {
        Ok(self.patterns_of(&[address])?.pop().flatten())
    }

    fn patterns_of(&self, addresses: &[RowAddress]) -> Result<Vec<Option<PatternHash>>, SegmentError> {
        let chunks: BTreeSet<_> = addresses.iter().map(|address| address.chunk()).collect();
        let segments = self.0.segments.iter().filter(|segment| segment.record.chunks.iter().any(|chunk| chunks.contains(&chunk))).collect();
        let mut hashes = vec![None; addresses.len()];
        for found in replies!(SegmentReply::PatternsOf, self.0.ask(segments, SegmentCall::PatternsOf(addresses.to_vec()))) {
            hashes.iter_mut().zip(found).for_each(|(hash, found)| *hash = hash.or(found));
        }
        Ok(hashes)
    }

    fn histogram(&self, expr: &Expr, buckets: &mut TimeBuckets) -> Result<(), SegmentError> {
        let (step_ns, buckets_max) = buckets.shape();
        for (step_ns, counts) in replies!(SegmentReply::Histogram, self.ask(expr, |expr| SegmentCall::Histogram { expr, step_ns, buckets_max })) {
            buckets.merge(step_ns, &counts);
        }
        Ok(())
    }

    fn count_groups(&self, expr: &Expr, counts: &mut GroupCounts) -> Result<(), SegmentError> {
        let ((start_ns, end_ns), (columns, cuts_ns, cells_max)) = (counts.bounds_ns(), counts.shape());
        let segments = self.within(expr.time_bounds().intersect(&TimeRange { start_ns, end_ns }));
        for groups in replies!(SegmentReply::Groups, self.0.ask(segments, SegmentCall::Groups { expr: expr.clone(), columns, cuts_ns, cells_max })) {
            counts.merge(groups.map(|groups| groups.into_iter().map(|(texts, rows)| (values_of(texts), rows)).collect()));
        }
        Ok(())
    }

    fn select(&self, expr: &Expr, selection: &ColumnSelection) -> Result<Option<SelectedRows>, SegmentError> {
        // Each segment keeps to the bound by itself; all of them together must be known to, before they send anything.
        if self.row_count() > selection.rows_max as u64 && self.count(expr)? > selection.rows_max as u64 {
            return Ok(None);
        }
        let mut all = SelectedRows::default();
        for selected in replies!(SegmentReply::Select, self.ask(expr, |expr| SegmentCall::Select(expr, selection.clone()))) {
            let Some(selected) = selected else { return Ok(None) };
            all.append(selected);
        }
        Ok(Some(all))
    }

    fn attribute_names(&self) -> Result<Option<BTreeSet<String>>, SegmentError> {
        let names: Option<Vec<_>> = replies!(SegmentReply::AttributeNames, self.ask_all(SegmentCall::AttributeNames)).collect();
        Ok(names.map(|names| names.into_iter().flatten().collect()))
    }

    fn field_names(&self) -> Result<BTreeSet<String>, SegmentError> {
        Ok(replies!(SegmentReply::FieldNames, self.ask_all(SegmentCall::FieldNames)).flatten().collect())
    }

    fn explain(&self, expr: &Expr) -> Result<SourcePlan, SegmentError> {
        let segments = self.within(expr.time_bounds());
        let holders: BTreeSet<_> = segments.iter().filter_map(|segment| Some(segment.holders.first()?.id)).collect();
        let action = format!("{} of {} segments, searched on {} indexers; the largest", segments.len(), self.0.segments.len(), holders.len());
        let rows = segments.iter().map(|segment| segment.record.rows).sum();
        let largest = segments.into_iter().max_by_key(|segment| segment.record.rows);
        let steps = replies!(SegmentReply::Explain, self.0.ask(Vec::from_iter(largest), SegmentCall::Explain(expr.clone()))).flatten();
        let parts = steps.map(|(rows, is_exact, action)| SourcePlan { action, rows, is_exact, parts: Vec::new() }).collect();
        Ok(SourcePlan { action, rows, is_exact: false, parts })
    }
}
