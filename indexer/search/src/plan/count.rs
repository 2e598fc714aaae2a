//! Collectors that count matches or check for their existence.

use super::{Collector, LeafInput, StateMemory, reads_values};
use serde::{Deserialize, Serialize};
use siltstone_core::NamespaceId;
use siltstone_query::{Expr, TimeRange};
use siltstone_segment::{LeafPart, ScanRequest, SegmentError, TimeOrder};
use std::collections::{BTreeMap, BTreeSet};

/// Counts the matches of each namespace.
#[derive(Clone, Serialize, Deserialize)]
pub(crate) struct Count;

impl Collector for Count {
    const NAME: &'static str = "count";
    type State = BTreeMap<NamespaceId, u64>;

    fn collect(&self, input: &LeafInput<'_>, state: &mut Self::State) -> Result<(), SegmentError> {
        let count = state.entry(input.namespace).or_default();
        if input.part == LeafPart::WHOLE && !input.expr.is_staged() {
            *count += input.leaf.count(input.expr)?;
            return Ok(());
        }
        input.scan(|batch| {
            *count += u64::from(batch.matches().count());
            Ok(true)
        })
    }

    fn merge(&self, state: &mut Self::State, other: Self::State, _: &StateMemory) {
        for (namespace, more) in other {
            let count = state.entry(namespace).or_default();
            *count = count.saturating_add(more);
        }
    }

    /// The index counts other filters faster than a scan would on several threads.
    fn is_divisible(&self, expr: &Expr) -> bool {
        reads_values(expr)
    }

    fn collect_whole(&self, namespace: NamespaceId, rows: u64, state: &mut Self::State) -> bool {
        *state.entry(namespace).or_default() += rows;
        true
    }
}

/// Finds which of several conditions at least one match satisfies. The state holds their indexes.
#[derive(Clone, Serialize, Deserialize)]
pub(crate) struct Probe(pub(crate) Vec<Expr>);

impl Collector for Probe {
    const NAME: &'static str = "probe";
    type State = BTreeSet<usize>;

    fn collect(&self, input: &LeafInput<'_>, state: &mut Self::State) -> Result<(), SegmentError> {
        for (index, condition) in self.0.iter().enumerate() {
            if !state.contains(&index) {
                let expr = Expr::And(vec![input.expr.clone(), condition.clone()]).simplify();
                input.leaf.scan(
                    &ScanRequest { order: self.order(), ..ScanRequest::of(&expr) },
                    &mut |_| {
                        state.insert(index);
                        Ok(false)
                    },
                )?;
            }
        }
        Ok(())
    }

    fn merge(&self, state: &mut Self::State, other: Self::State, _: &StateMemory) {
        state.extend(other);
    }

    fn order(&self) -> Option<TimeOrder> {
        Some(TimeOrder::Newest)
    }

    fn remaining(&self, state: &Self::State) -> Option<TimeRange> {
        (state.len() < self.0.len()).then_some(TimeRange::ALL)
    }

    fn is_valid(&self, state: &Self::State) -> bool {
        state.last().is_none_or(|last| *last < self.0.len())
    }
}
