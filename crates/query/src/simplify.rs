//! Expression simplification.

use crate::expr::{Boost, Expr, StagedCondition, TimeRange};
use siltstone_core::Severity;

impl Expr {
    /// Returns an equivalent, simpler expression: nested AND and OR are flattened, double negation is
    /// removed, `All` and `Nothing` are folded, and single operands are unwrapped. Operands keep their order.
    /// Idempotent.
    #[must_use]
    pub fn simplify(self) -> Self {
        match self {
            Self::And(parts) => join(parts, true),
            Self::Or(parts) => join(parts, false),
            Self::Not(part) => match part.simplify() {
                Self::All => Self::Nothing,
                Self::Nothing => Self::All,
                Self::Not(inner) => *inner,
                part => Self::Not(Box::new(part)),
            },
            Self::Boost(part, boost) => match part.simplify() {
                part if boost == Boost(1_000) || !part.has_text() => part,
                part => Self::Boost(Box::new(part), boost),
            },
            Self::Time(range) if range == TimeRange::ALL => Self::All,
            Self::Time(range) if range.start_ns >= range.end_ns && range.end_ns != i64::MAX => Self::Nothing,
            Self::Severity(first, last) if first > last => Self::Nothing,
            Self::Severity(first, last)
                if first == Severity::UNSPECIFIED && last.number() == Severity::MAX =>
            {
                Self::All
            }
            other => other,
        }
    }

    /// Only words have a score that a boost could change.
    fn has_text(&self) -> bool {
        matches!(self, Self::Text(_)) || self.parts().iter().any(Self::has_text)
    }

    /// Specializes the expression for one namespace: `Namespace` predicates become `All` or `Nothing`, and
    /// the result is simplified.
    #[must_use]
    pub fn fold_namespace(&self, name: &str) -> Self {
        let fold = |clause: &Self| match clause {
            Self::Namespace(predicate) if predicate.matches_text(name) => Self::All,
            Self::Namespace(_) => Self::Nothing,
            other => other.clone(),
        };
        self.map_clauses(&fold).simplify()
    }

    /// Returns the expression as if all its values were quoted, except that numbers stay numbers.
    #[must_use]
    pub fn with_whole_values(&self) -> Self {
        self.map_clauses(&|clause| match clause {
            Self::FieldOrWords(field, predicate) => Self::Field(field.clone(), predicate.clone()),
            other => other.clone(),
        })
    }

    /// Replaces every part that has no parts of its own.
    pub(crate) fn map_clauses(&self, map: &dyn Fn(&Self) -> Self) -> Self {
        match self {
            Self::And(parts) => Self::And(parts.iter().map(|part| part.map_clauses(map)).collect()),
            Self::Or(parts) => Self::Or(parts.iter().map(|part| part.map_clauses(map)).collect()),
            Self::Not(part) => Self::Not(Box::new(part.map_clauses(map))),
            Self::Boost(part, boost) => Self::Boost(Box::new(part.map_clauses(map)), *boost),
            clause => map(clause),
        }
    }

    /// Returns the parts that have no parts of their own, in order.
    #[must_use]
    pub fn clauses(&self) -> Vec<&Self> {
        match self.parts() {
            [] => vec![self],
            parts => parts.iter().flat_map(Self::clauses).collect(),
        }
    }

    /// Returns the conditions that stages have added.
    pub fn staged(&self) -> impl Iterator<Item = &StagedCondition> {
        let parts = if let Self::And(parts) = self { parts.as_slice() } else { std::slice::from_ref(self) };
        parts
            .iter()
            .filter_map(|part| if let Self::Staged(condition) = part { Some(condition) } else { None })
    }

    /// Whether stages have added a condition.
    #[must_use]
    pub fn is_staged(&self) -> bool {
        self.staged().next().is_some()
    }

    /// Returns the part that a leaf can evaluate.
    #[must_use]
    pub fn without_staged(&self) -> Self {
        self.map_clauses(&|clause| if clause.is_staged() { Self::All } else { clause.clone() }).simplify()
    }

    /// Separates the time ranges that the whole expression requires from its other conditions.
    #[must_use]
    pub fn split_time(&self) -> (Self, TimeRange) {
        let parts = if let Self::And(parts) = self { parts.as_slice() } else { std::slice::from_ref(self) };
        let (times, others): (Vec<&Self>, Vec<&Self>) =
            parts.iter().partition(|part| matches!(part, Self::Time(_)));
        (
            join(others.into_iter().cloned().collect(), true),
            times.iter().fold(TimeRange::ALL, |range, time| range.intersect(&time.time_bounds())),
        )
    }

    /// Returns a range that contains the timestamps of all matches, or [`TimeRange::ALL`] if the expression
    /// does not restrict time.
    #[must_use]
    pub fn time_bounds(&self) -> TimeRange {
        match self {
            Self::Time(range) => *range,
            Self::Boost(part, _) => part.time_bounds(),
            Self::And(parts) => {
                parts.iter().fold(TimeRange::ALL, |bounds, part| bounds.intersect(&part.time_bounds()))
            }
            Self::Or(parts) => {
                let mut bounds = parts.iter().map(Self::time_bounds);
                let first = bounds.next().unwrap_or(TimeRange::ALL);
                bounds.fold(first, |all, part| TimeRange {
                    start_ns: all.start_ns.min(part.start_ns),
                    end_ns: all.end_ns.max(part.end_ns),
                })
            }
            _ => TimeRange::ALL,
        }
    }
}

/// AND when `is_and`, else OR.
fn join(parts: Vec<Expr>, is_and: bool) -> Expr {
    let (neutral, absorbing) = if is_and { (Expr::All, Expr::Nothing) } else { (Expr::Nothing, Expr::All) };
    let mut flat = Vec::with_capacity(parts.len());
    for part in parts {
        match part.simplify() {
            part if part == neutral => {}
            part if part == absorbing => return absorbing,
            Expr::And(inner) if is_and => flat.extend(inner),
            Expr::Or(inner) if !is_and => flat.extend(inner),
            part => flat.push(part),
        }
    }
    match (flat.pop(), flat.is_empty()) {
        (None, _) => neutral,
        (Some(only), true) => only,
        (Some(last), false) => {
            flat.push(last);
            if is_and { Expr::And(flat) } else { Expr::Or(flat) }
        }
    }
}

#[cfg(test)]
#[path = "simplify_test.rs"]
mod tests;
