//! Compiles the columns of `stats` to an aggregation, and computes their values from its groups.

use crate::plan::aggregate::{Aggregate, Buckets, FieldInput, Groups, KeyColumn, KindCounts, TIME_UNIT_NS};
use crate::plan::fields::typed;
use siltstone_query::{
    Aggregation, Datum, EntryField, Function, GroupKey, Measure, MeasureKind, Number, Operation, Stats,
};
use std::num::NonZero;

const SECOND_NS: f64 = 1e9;

/// Where the values of an aggregate are among the functions of the collector.
#[derive(Clone, Copy)]
pub(super) struct AggregateSource {
    /// `None` for the number of entries.
    pub(super) state: Option<usize>,
    /// The tally of its input, if the function is numeric.
    pub(super) kinds: Option<usize>,
}

pub(super) fn compile(stats: &Stats) -> (Aggregate<FieldInput>, Vec<AggregateSource>) {
    let mut collector = Aggregate::count_by(Vec::new(), Buckets::All);
    for key in &stats.by {
        match key {
            GroupKey::Field(key) => collector.input.keys.push(KeyColumn::Field(key.field.clone())),
            GroupKey::Elements(key) => collector.input.keys.push(KeyColumn::Elements(key.field.clone())),
            GroupKey::Time { buckets, .. } => {
                let step_ns =
                    buckets.plain_step_ns().and_then(|step_ns| NonZero::new(step_ns.unsigned_abs()));
                collector.buckets = step_ns.map_or_else(|| Buckets::Calendar(buckets.clone()), Buckets::Step);
            }
        }
    }
    // Functions with the same state share it, so that p50 and p99 hold their values once.
    let mut add = |function: Function, field: &EntryField| {
        let mut known = collector.functions.iter().zip(&collector.input.values);
        known.position(|(other, of)| of == field && Groups::shares_state(*other, function)).unwrap_or_else(
            || {
                collector.functions.push(function);
                collector.input.values.push(field.clone());
                collector.functions.len() - 1
            },
        )
    };
    let source = |Aggregation { function, field, .. }: &Aggregation| match field {
        Some(field)
            if function.is_numeric()
                && !(*field == EntryField::Timestamp && function.accepts_timestamp()) =>
        {
            let amount = Operation::Amount {
                kind: None,
                unit_ns: field.unit_ns(),
                accepts_time: function.accepts_timestamp(),
            };
            let amounts = amount.of([field.clone().into()]).into();
            AggregateSource {
                state: Some(add(*function, &amounts)),
                kinds: Some(add(Function::Kinds, &amounts)),
            }
        }
        _ => AggregateSource { state: field.as_ref().map(|field| add(*function, field)), kinds: None },
    };
    let sources = stats.aggregates.iter().map(source).collect();
    (collector, sources)
}

/// Makes every numeric function use only the most frequent kind of its values.
pub(super) fn select_kinds(
    collector: &mut Aggregate<FieldInput>,
    sources: &[AggregateSource],
    counts: &[KindCounts],
) {
    for (source, counts) in sources.iter().zip(counts) {
        for index in source.state.into_iter().chain(source.kinds) {
            if let EntryField::Computed(scalar) = &mut collector.input.values[index]
                && let Operation::Amount { kind, .. } = &mut scalar.operation
            {
                *kind = Some(counts.most_frequent());
            }
        }
    }
}

impl AggregateSource {
    pub(super) fn counts(self, groups: &Groups) -> KindCounts {
        self.kinds.map(|index| groups.kinds(index)).unwrap_or_default()
    }

    /// Returns the value for a group or for no entries, and whether it is approximate.
    pub(super) fn value(
        self,
        call: &Aggregation,
        groups: &mut Groups,
        group: Option<u32>,
        span_ns: &dyn Fn() -> u64,
    ) -> (Datum<'static>, bool) {
        let (value, is_approximate) = match self.state {
            None => (Datum::number(Number::Int(group.map_or(0, |group| groups.count(group) as i64))), false),
            Some(index) => {
                let (cell, is_approximate) = groups.finish(index, call.function, group.as_slice());
                (cell.datum().into_owned(), is_approximate)
            }
        };
        let is_count = matches!(call.function, Function::Count | Function::CountDistinct);
        let value = match &call.field {
            Some(field) if !is_count => typed(value, field),
            _ => value,
        };
        let Datum::Measure(measure) = value else { return (value, is_approximate) };
        let measure = match (self.kinds.map(|_| self.counts(groups).most_frequent()), measure.1) {
            (Some(MeasureKind::Time), Number::Int(time)) => {
                Measure(MeasureKind::Time, Number::Int(time.saturating_mul(TIME_UNIT_NS)))
            }
            (kind, amount) => Measure(kind.unwrap_or(measure.0), amount),
        };
        let plain = |divisor: f64| Datum::of_float(MeasureKind::Number, measure.shown().to_float() / divisor);
        let value = match (call.function, measure.0) {
            (Function::Rate, _) => plain(span_ns() as f64 / SECOND_NS),
            (Function::Range, MeasureKind::Time) => Datum::Measure(Measure(MeasureKind::Duration, measure.1)),
            (Function::Variance, MeasureKind::Duration) => plain(SECOND_NS),
            (Function::Variance, _) => Datum::number(measure.1),
            _ => Datum::Measure(measure),
        };
        (value, is_approximate)
    }
}
