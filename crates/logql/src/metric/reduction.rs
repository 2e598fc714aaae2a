//! Vector aggregations that an engine can apply while it computes a range aggregation, so that millions of
//! series need no labels.

use crate::query::{Grouping, Metric, VectorAggregation, VectorOp};

/// All that a query needs of the series of a range aggregation.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum SeriesReduction {
    /// This many with the largest values at each step. Ties go to the smaller labels.
    Top(usize),
    /// This many with the smallest values.
    Bottom(usize),
    /// Their number at each step.
    Count,
}

/// Returns, for each range aggregation from left to right, the vector aggregation that reduces its series
/// unchanged.
pub(super) fn reducers(metric: &mut Metric) -> Vec<Option<&mut VectorAggregation>> {
    match metric {
        Metric::Number(_) | Metric::Vector(_) => Vec::new(),
        Metric::Range(_) => vec![None],
        Metric::Aggregation(aggregation) => match reduction_of(aggregation) {
            Some(_) => vec![Some(aggregation)],
            None => reducers(&mut aggregation.of),
        },
        Metric::Binary(binary) => {
            reducers(&mut binary.left).into_iter().chain(reducers(&mut binary.right)).collect()
        }
        Metric::LabelReplace(replace) => reducers(&mut replace.of),
    }
}

/// Whether an expression returns the series of a range aggregation unchanged.
pub(super) fn has_series_of_range(metric: &Metric) -> bool {
    match metric {
        Metric::Range(_) => true,
        // Each group has exactly one series.
        Metric::Aggregation(inner) => {
            matches!(inner.op, VectorOp::Sum | VectorOp::Min | VectorOp::Max)
                && matches!(inner.grouping, Some(Grouping::By(_)))
                && matches!(&*inner.of, Metric::Range(range) if range.grouping == inner.grouping)
        }
        _ => false,
    }
}

pub(super) fn reduction_of(aggregation: &VectorAggregation) -> Option<SeriesReduction> {
    match aggregation.op {
        _ if !has_series_of_range(&aggregation.of) || aggregation.grouping.is_some() => None,
        VectorOp::Topk => Some(SeriesReduction::Top(aggregation.count)),
        VectorOp::Bottomk => Some(SeriesReduction::Bottom(aggregation.count)),
        VectorOp::Count => Some(SeriesReduction::Count),
        _ => None,
    }
}
