//! A part of a query as it travels: one call of [`RowSource`] on some segments, and what each of them answers. Pure.

use serde::{Deserialize, Serialize};
use siltstone_core::pattern::PatternHash;
use siltstone_core::{CommitIndex, NamespaceId, RowAddress, SegmentId};
use siltstone_query::Expr;
use siltstone_segment::{
    ColumnSelection, GroupColumn, GroupCounts, GroupValues, MemoryBudget, PatternCount, PatternRows, RowPosition, RowSource, ScoredRow, ScoringTerms,
    SegmentError, SelectedRows, SourcePatterns, SourcePlan, TextStatistics, TimeBuckets, TimeOrder,
};
use std::collections::BTreeSet;
use std::sync::Arc;

/// Which segments a call is for. They never change, so whoever answers reads exactly the rows that the asker's view has.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(super) struct QueryPart {
    /// The asker's view: a peer that is behind it may not know the segments yet.
    pub(super) version: CommitIndex,
    pub(super) namespace: NamespaceId,
    pub(super) segments: Vec<SegmentId>,
}

/// What each segment is asked.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(super) enum SegmentCall {
    /// Nothing yet: it is to be in memory when it is.
    Open,
    Rows(Expr),
    Count(Expr),
    Statistics(ScoringTerms),
    /// With the statistics of the whole view, so that scores do not depend on placement (RK-1).
    TopK {
        expr: Expr,
        terms: ScoringTerms,
        statistics: TextStatistics,
        limit: usize,
    },
    ByTime {
        expr: Expr,
        order: TimeOrder,
        limit: usize,
        after: Option<RowPosition>,
    },
    Patterns(Expr),
    PatternBytes(Expr),
    PatternCounts(Expr),
    PatternsOf(Vec<RowAddress>),
    Histogram {
        expr: Expr,
        step_ns: u64,
        buckets_max: usize,
    },
    Groups {
        expr: Expr,
        columns: Vec<GroupColumn>,
        cuts_ns: Vec<i64>,
        cells_max: usize,
    },
    Select(Expr, ColumnSelection),
    AttributeNames,
    FieldNames,
    Explain(Expr),
}

/// What the rows of a group have, and how many they are in each part of time.
pub(super) type WireGroup = (Vec<Option<String>>, Vec<u64>);

/// What one segment answers to the [`SegmentCall`] of the same name.
#[derive(Debug, Serialize, Deserialize)]
pub(super) enum SegmentReply {
    Open,
    Rows(Vec<RowAddress>),
    Count(u64),
    Statistics(TextStatistics),
    TopK(Vec<ScoredRow>),
    ByTime(Vec<RowPosition>),
    Patterns(Vec<PatternRows>),
    PatternBytes(Vec<(PatternHash, Vec<u8>)>),
    PatternCounts(Vec<PatternCount>),
    PatternsOf(Vec<Option<PatternHash>>),
    Histogram((u64, Vec<(i64, u64)>)),
    Groups(Option<Vec<WireGroup>>),
    Select(Option<SelectedRows>),
    AttributeNames(Option<BTreeSet<String>>),
    FieldNames(BTreeSet<String>),
    Explain(Vec<(u64, bool, String)>),
}

impl SegmentCall {
    pub(super) fn answer(&self, source: &dyn RowSource, memory: Arc<dyn MemoryBudget>) -> Result<SegmentReply, SegmentError> {
        Ok(match self {
            Self::Open => SegmentReply::Open,
            Self::Rows(expr) => SegmentReply::Rows(source.rows(expr)?.iter().collect()),
            Self::Count(expr) => SegmentReply::Count(source.count(expr)?),
            Self::Statistics(terms) => SegmentReply::Statistics(source.statistics(terms)?),
            Self::TopK { expr, terms, statistics, limit } => SegmentReply::TopK(source.top_k(expr, terms, statistics, *limit)?),
            Self::ByTime { expr, order, limit, after } => SegmentReply::ByTime(source.by_time(expr, *order, *limit, *after)?),
            Self::Patterns(expr) => SegmentReply::Patterns(source.patterns(expr)?.rows),
            Self::PatternBytes(expr) => {
                let SourcePatterns { rows, lookup } = source.patterns(expr)?;
                let bytes = rows.iter().map(|pattern| lookup.bytes(pattern.number).map(|bytes| (pattern.hash, bytes.to_vec())));
                SegmentReply::PatternBytes(bytes.collect::<Result<_, _>>()?)
            }
            Self::PatternCounts(expr) => {
                let SourcePatterns { rows, lookup } = source.patterns(expr)?;
                SegmentReply::PatternCounts(rows.iter().map(|pattern| lookup.pattern(pattern.number)).collect::<Result<_, _>>()?)
            }
            Self::PatternsOf(addresses) => SegmentReply::PatternsOf(source.patterns_of(addresses)?),
            Self::Histogram { expr, step_ns, buckets_max } => {
                let mut buckets = TimeBuckets::new(*step_ns, *buckets_max);
                source.histogram(expr, &mut buckets)?;
                SegmentReply::Histogram(buckets.finish())
            }
            Self::Groups { expr, columns, cuts_ns, cells_max } => {
                let mut counts = GroupCounts::new(columns.clone(), cuts_ns.clone(), *cells_max).within(memory);
                source.count_groups(expr, &mut counts)?;
                SegmentReply::Groups(counts.finish().map(|groups| groups.into_iter().map(|(values, rows)| (texts_of(&values), rows)).collect()))
            }
            Self::Select(expr, selection) => SegmentReply::Select(source.select(expr, selection)?),
            Self::AttributeNames => SegmentReply::AttributeNames(source.attribute_names()?),
            Self::FieldNames => SegmentReply::FieldNames(source.field_names()?),
            Self::Explain(expr) => SegmentReply::Explain(steps_of(source.explain(expr)?, 0)),
        })
    }
}

fn texts_of(values: &GroupValues) -> Vec<Option<String>> {
    values.iter().map(|value| value.as_deref().map(str::to_owned)).collect()
}

pub(super) fn values_of(texts: Vec<Option<String>>) -> GroupValues {
    texts.into_iter().map(|text| text.map(Into::into)).collect()
}

/// A plan as a list of indented steps, which takes no recursion to read.
fn steps_of(plan: SourcePlan, depth: usize) -> Vec<(u64, bool, String)> {
    let step = (plan.rows, plan.is_exact, format!("{}{}", "  ".repeat(depth), plan.action));
    std::iter::once(step).chain(plan.parts.into_iter().flat_map(|part| steps_of(part, depth + 1))).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;
    use siltstone_runtime::cluster::{decode, encode};

    #[test]
    fn an_expression_that_nests_without_end_is_refused() {
        let once = encode(&Expr::Not(Box::new(Expr::All))).unwrap();
        let nested = |levels: usize| decode::<Expr>(&[vec![once[0]; levels], vec![once[1]]].concat());
        assert!(nested(1_000_000).is_err());
        assert!(nested(256).is_ok(), "as deep as a query may be");
    }

    proptest! {
        #[test]
        fn any_bytes_are_refused_or_a_message_that_is_no_longer(bytes in proptest::collection::vec(prop_oneof![0..16_u8, any::<u8>()], 0..64)) {
            if let Ok(call) = decode::<(QueryPart, SegmentCall)>(&bytes) {
                prop_assert!(encode(&call).unwrap().len() <= bytes.len());
            }
            if let Ok(replies) = decode::<Vec<SegmentReply>>(&bytes) {
                prop_assert!(encode(&replies).unwrap().len() <= bytes.len());
            }
        }
    }
}
