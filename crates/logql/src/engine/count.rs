//! Range aggregations that only count: an engine answers them without a look at any line.

use super::needs::Needs;
use crate::line::{ERROR_DETAILS_LABEL, ERROR_LABEL};
use crate::metric::Steps;
use crate::query::{Grouping, LabelPick, RangeAggregation, RangeOp, Stage};

/// How many entries there are, by labels and steps.
#[derive(Clone, PartialEq, Debug)]
pub struct Count<'q> {
    /// Which entries count: all that meet these conditions, and no others.
    pub needs: Needs<'q>,
    /// Which of their labels and structured metadata make a series, by the names of [`Entry::all_labels`](crate::Entry::all_labels).
    pub by: CountBy,
    /// Whether the bytes of their texts count, rather than they themselves.
    pub is_bytes: bool,
}

/// Names of labels.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum CountBy {
    /// These.
    Only(Vec<String>),
    /// All that an entry has, but these.
    AllBut(Vec<String>),
}

impl CountBy {
    fn drop(&mut self, dropped: &[String]) {
        match self {
            Self::Only(names) => names.retain(|name| !dropped.contains(name)),
            Self::AllBut(names) => names.extend_from_slice(dropped),
        }
    }

    fn keep(&mut self, kept: &[String]) {
        let kept = kept.iter().filter(|name| match self {
            Self::Only(names) => names.contains(name),
            Self::AllBut(names) => !names.contains(name),
        });
        *self = Self::Only(kept.cloned().collect());
    }
}

impl RangeAggregation {
    /// The count that it is, if no line needs to be looked at for it. [`MetricEvaluator::give_counts`](crate::MetricEvaluator::give_counts) takes the
    /// result.
    #[must_use]
    pub fn as_count(&self) -> Option<Count<'_>> {
        let is_bytes = match self.op {
            RangeOp::Count | RangeOp::Rate | RangeOp::Absent => false,
            RangeOp::Bytes | RangeOp::BytesRate => true,
            _ => return None,
        };
        if self.unwrap.is_some() {
            return None;
        }
        let mut by = CountBy::AllBut(Vec::new());
        let mut filters = 0;
        for stage in &self.log.pipeline.stages {
            match stage {
                Stage::Line(_) | Stage::Near(_) | Stage::ShardLike(_) => {}
                Stage::Labels(filter) => filters += filter.conjuncts().into_iter().filter(|filter| !filter.is_no_error()).count(),
                Stage::Drop(picks) => by.drop(&names(picks)?),
                Stage::Keep(picks) => by.keep(&names(picks)?),
                _ => return None,
            }
        }
        match &self.grouping {
            _ if self.op == RangeOp::Absent => by = CountBy::Only(Vec::new()),
            Some(Grouping::By(names)) => by.keep(names),
            Some(Grouping::Without(names)) => by.drop(names),
            None => {}
        }
        let needs = self.log.needs();
        // Each filter must be a need, and numbers may be none: then the query has no answer, which a count does not tell.
        let is_exact = needs.labels.len() == filters && !needs.labels.iter().any(|need| need.passes_errors);
        is_exact.then_some(Count { needs, by, is_bytes })
    }

    /// The window that belongs to a time of the answer: behind the first of these times, up to the second one.
    #[must_use]
    pub const fn window_ns(&self, time_ns: i64) -> (i64, i64) {
        let end_ns = time_ns.saturating_sub(self.offset_ns);
        (end_ns.saturating_sub(self.range_ns), end_ns)
    }

    /// What all windows of an answer have between them: behind the first of these times, up to the second one.
    #[must_use]
    pub const fn span_ns(&self, steps: &Steps) -> (i64, i64) {
        (self.window_ns(steps.time_ns(0)).0, self.window_ns(steps.time_ns(steps.len() - 1)).1)
    }
}

/// The names of labels that are picked whatever their values. An entry as it is stored has no errors.
fn names(picks: &[LabelPick]) -> Option<Vec<String>> {
    let names: Option<Vec<String>> = picks.iter().map(|pick| pick.test.is_none().then(|| pick.name.clone())).collect();
    names.map(|names| names.into_iter().filter(|name| !matches!(name.as_str(), ERROR_LABEL | ERROR_DETAILS_LABEL)).collect())
}
