//! Collectors of the first rows by time or by BM25 score. They return addresses and sort keys; the winners'
//! columns are fetched later.

use super::logql::LineProgram;
use super::{Collector, LeafInput, StateMemory, keep_first, reads_values};
use crate::view::PackReads;
use serde::{Deserialize, Serialize};
use siltstone_core::NamespaceId;
use siltstone_query::{Expr, Text, TimeRange};
use siltstone_segment::{
    Batch, Ranking, RowPosition, ScoredRow, ScoringTerms, SegmentError, TextStatistics, TimeOrder,
    first_by_time,
};
use std::collections::BTreeMap;

/// Collects the first `limit` rows in time order that follow `after`.
#[derive(Clone, Serialize, Deserialize)]
pub(crate) struct ByTime {
    pub(crate) order: TimeOrder,
    pub(crate) limit: usize,
    pub(crate) after: Option<RowPosition>,
    /// LogQL stages that remove further rows.
    pub(crate) stages: Option<LineProgram>,
}

impl ByTime {
    fn keep(&self, rows: &mut Vec<(NamespaceId, RowPosition)>) {
        keep_first(rows, self.limit, |(_, left), (_, right)| {
            self.order.turn(*right).cmp(&self.order.turn(*left))
        });
    }
}

impl Collector for ByTime {
    const NAME: &'static str = "top by time";
    type State = Vec<(NamespaceId, RowPosition)>;

    fn collect(&self, input: &LeafInput<'_>, state: &mut Self::State) -> Result<(), SegmentError> {
        let mut stages =
            self.stages.as_ref().map(|stages| stages.filter(input.namespace_name)).transpose()?;
        let accept = |batch: &dyn Batch| {
            stages.as_mut().map_or(Ok(*batch.matches()), |stages| stages.candidates(batch))
        };
        let found = first_by_time(
            input.expr,
            self.order,
            self.limit,
            self.after,
            |request, visit| input.scan_for(request.expr, request.order, visit),
            accept,
        )?;
        state.extend(found.into_iter().map(|position| (input.namespace, position)));
        self.keep(state);
        Ok(())
    }

    fn merge(&self, state: &mut Self::State, other: Self::State, _: &StateMemory) {
        state.extend(other);
        self.keep(state);
    }

    fn is_divisible(&self, expr: &Expr) -> bool {
        self.stages.is_some() || reads_values(expr)
    }

    fn order(&self) -> Option<TimeOrder> {
        Some(self.order)
    }

    fn remaining(&self, state: &Self::State) -> Option<TimeRange> {
        let from = self.after.map_or(TimeRange::ALL, |after| self.order.range_from(after.timestamp_ns));
        let last = state.get(self.limit.checked_sub(1)?);
        Some(last.map_or(from, |(_, last)| from.intersect(&self.order.range_until(last.timestamp_ns))))
    }
}

/// Sums the BM25 statistics of each namespace. Scoring needs them as a first round over all rows, so that it
/// does not depend on placement (RK-1).
#[derive(Clone, Serialize, Deserialize)]
pub(crate) struct Statistics(pub(crate) ScoringTerms);

impl Collector for Statistics {
    const NAME: &'static str = "term statistics";
    type State = BTreeMap<NamespaceId, TextStatistics>;

    fn collect(&self, input: &LeafInput<'_>, state: &mut Self::State) -> Result<(), SegmentError> {
        state.entry(input.namespace).or_default().add(&input.leaf.statistics(&self.0)?);
        Ok(())
    }

    fn merge(&self, state: &mut Self::State, other: Self::State, _: &StateMemory) {
        other.into_iter().for_each(|(namespace, more)| state.entry(namespace).or_default().add(&more));
    }

    /// Ranking follows, and fetches timestamps one chunk at a time.
    fn pack_reads(&self) -> PackReads {
        PackReads::Scattered
    }

    fn lookup(&self) -> Option<Expr> {
        Some(Expr::And(self.0.terms().iter().map(|term| Expr::Text(Text::Term(term.clone()))).collect()))
    }

    fn is_valid(&self, state: &Self::State) -> bool {
        state.values().all(|statistics| statistics.row_frequencies.len() == self.0.terms().len())
    }
}

/// Collects the best `limit` rows by BM25, separately for each of several conditions.
#[derive(Clone, Serialize, Deserialize)]
pub(crate) struct TopK {
    pub(crate) conditions: Vec<Expr>,
    pub(crate) terms: ScoringTerms,
    pub(crate) statistics: BTreeMap<NamespaceId, TextStatistics>,
    pub(crate) limit: usize,
}

impl TopK {
    fn add(
        &self,
        state: &mut <Self as Collector>::State,
        condition: usize,
        rows: impl Iterator<Item = (NamespaceId, ScoredRow)>,
    ) {
        let best = state.entry(condition).or_default();
        best.extend(rows);
        keep_first(best, self.limit, |(_, left), (_, right)| left.best_first(right));
    }
}

impl Collector for TopK {
    const NAME: &'static str = "top by score";
    /// By the index of the condition.
    type State = BTreeMap<usize, Vec<(NamespaceId, ScoredRow)>>;

    fn collect(&self, input: &LeafInput<'_>, state: &mut Self::State) -> Result<(), SegmentError> {
        let Some(statistics) = self.statistics.get(&input.namespace) else { return Ok(()) };
        for (index, condition) in self.conditions.iter().enumerate() {
            let expr = Expr::And(vec![condition.clone(), input.expr.clone()]).simplify();
            let threshold =
                state.get(&index).and_then(|best| best.get(self.limit.checked_sub(1)?)).map(|(_, row)| *row);
            let rows = input
                .leaf
                .top_k(&expr, &Ranking { terms: &self.terms, statistics, limit: self.limit, threshold })?;
            self.add(state, index, rows.into_iter().map(|row| (input.namespace, row)));
        }
        Ok(())
    }

    fn merge(&self, state: &mut Self::State, other: Self::State, _: &StateMemory) {
        other.into_iter().for_each(|(condition, rows)| self.add(state, condition, rows.into_iter()));
    }
}
