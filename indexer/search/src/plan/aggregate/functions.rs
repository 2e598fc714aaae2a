//! The aggregation functions. A new one needs an [`Accumulator`] and a line in the table at the end of this
//! file.

use super::distinct::DistinctValues;
use super::exact_sum::ExactSum;
use super::kinds::KindCounts;
use super::quantiles::Quantiles;
use crate::plan::cell::Cell;
use serde::{Deserialize, Serialize};
use siltstone_query::predicate::array_elements;
use siltstone_query::{Datum, Function, Number};
use siltstone_segment::{Batch, Column, RowPosition, SegmentError};

/// The state of a function for one group. The result must not depend on the order of values or merges.
trait Accumulator: Clone + Default {
    /// Whether [`add`](Self::add) needs the position of each value.
    const IS_ORDERED: bool = false;

    fn add(&mut self, value: FieldValue<'_>);

    fn merge(&mut self, other: &Self);

    fn finish(&mut self, function: Function) -> Cell;

    fn heap_bytes(&self) -> usize {
        0
    }

    /// Trades accuracy for memory, if the function can.
    fn compact(&mut self) {}

    fn is_approximate(&self) -> bool {
        false
    }
}

/// The value of a row that has the field.
#[derive(Clone, Copy)]
struct FieldValue<'a> {
    column: &'a Column,
    code: u16,
    position: Option<RowPosition>,
}

impl FieldValue<'_> {
    #[inline]
    fn number(self) -> Option<Number> {
        self.column.number(self.code)
    }

    #[inline]
    fn float(self) -> Option<f64> {
        Some(self.column.floats()[usize::from(self.code)]).filter(|float| !float.is_nan())
    }
}

#[derive(Clone, Default, Serialize, Deserialize)]
struct ValueCount(u64);

impl Accumulator for ValueCount {
    fn add(&mut self, _: FieldValue<'_>) {
        self.0 += 1;
    }

    fn merge(&mut self, other: &Self) {
        self.0 = self.0.saturating_add(other.0);
    }

    fn finish(&mut self, _: Function) -> Cell {
        Cell::Int(self.0 as i64)
    }
}

#[derive(Clone, Default, Serialize, Deserialize)]
struct Total {
    count: u64,
    sum: ExactSum,
}

impl Accumulator for Total {
    fn add(&mut self, value: FieldValue<'_>) {
        if let Some(number) = value.number() {
            self.count += 1;
            self.sum.add(number);
        }
    }

    fn merge(&mut self, other: &Self) {
        self.count = self.count.saturating_add(other.count);
        self.sum.merge(&other.sum);
    }

    fn finish(&mut self, function: Function) -> Cell {
        match function {
            _ if self.count == 0 => Cell::Null,
            Function::Avg => Cell::of_float(self.sum.value().to_float() / self.count as f64),
            _ => Cell::of_number(self.sum.value()),
        }
    }

    fn heap_bytes(&self) -> usize {
        self.sum.heap_bytes()
    }
}

/// The smallest and the largest number.
#[derive(Clone, Default, Serialize, Deserialize)]
struct Extremes(Option<(Number, Number)>);

impl Accumulator for Extremes {
    fn add(&mut self, value: FieldValue<'_>) {
        self.merge(&Self(value.number().map(|number| (number, number))));
    }

    #[inline]
    fn merge(&mut self, other: &Self) {
        let Some((low, high)) = other.0 else { return };
        let (min, max) = self.0.get_or_insert((low, high));
        *min = if low.compare(*min).is_lt() { low } else { *min };
        *max = if high.compare(*max).is_gt() { high } else { *max };
    }

    fn finish(&mut self, function: Function) -> Cell {
        self.0.map_or(Cell::Null, |(min, max)| match (function, min, max) {
            (Function::Range, Number::Int(min), Number::Int(max)) if max.checked_sub(min).is_some() => {
                Cell::Int(max - min)
            }
            (Function::Range, ..) => Cell::of_float(max.to_float() - min.to_float()),
            _ => Cell::of_number(if function == Function::Min { min } else { max }),
        })
    }
}

/// The sums of the values and of their squares. They are exact, so subtracting them loses no digits.
#[derive(Clone, Default, Serialize, Deserialize)]
struct Moments {
    count: u64,
    sum: ExactSum,
    squares: ExactSum,
}

impl Accumulator for Moments {
    fn add(&mut self, value: FieldValue<'_>) {
        if let Some(float) = value.float() {
            self.count += 1;
            self.sum.add(Number::Float(float));
            self.squares.add_product(float, float);
        }
    }

    fn merge(&mut self, other: &Self) {
        self.count = self.count.saturating_add(other.count);
        self.sum.merge(&other.sum);
        self.squares.merge(&other.squares);
    }

    fn finish(&mut self, function: Function) -> Cell {
        let (count, sum, mut spread) = (self.count as f64, self.sum.parts(), ExactSum::default());
        self.squares.parts().into_iter().for_each(|part| spread.add_product(count, part));
        sum.iter().for_each(|left| sum.iter().for_each(|right| spread.add_product(-left, *right)));
        let variance = spread.value().to_float() / (count * count);
        Cell::of_float(if function == Function::Stddev { variance.sqrt() } else { variance })
    }

    fn heap_bytes(&self) -> usize {
        self.sum.heap_bytes() + self.squares.heap_bytes()
    }
}

/// The oldest and the newest number.
#[derive(Clone, Default, Serialize, Deserialize)]
struct Endpoints(Option<[(RowPosition, Number); 2]>);

impl Accumulator for Endpoints {
    const IS_ORDERED: bool = true;

    fn add(&mut self, value: FieldValue<'_>) {
        self.merge(&Self(value.position.zip(value.number()).map(|point| [point; 2])));
    }

    fn merge(&mut self, other: &Self) {
        let Some([older, newer]) = other.0 else { return };
        let [first, last] = self.0.get_or_insert([older, newer]);
        *first = if older.0 < first.0 { older } else { *first };
        *last = if newer.0 > last.0 { newer } else { *last };
    }

    fn finish(&mut self, function: Function) -> Cell {
        self.0.map_or(Cell::Null, |[first, last]| {
            Cell::of_number(if function == Function::First { first.1 } else { last.1 })
        })
    }
}

/// The oldest or the newest value.
#[derive(Clone, Default, Serialize, Deserialize)]
struct EndValue<const IS_LAST: bool>(Option<RowPosition>, Cell);

impl<const IS_LAST: bool> EndValue<IS_LAST> {
    fn yields_to(&self, position: Option<RowPosition>) -> bool {
        position.is_some() && (self.0.is_none() || (position > self.0) == IS_LAST)
    }
}

impl<const IS_LAST: bool> Accumulator for EndValue<IS_LAST> {
    const IS_ORDERED: bool = true;

    fn add(&mut self, value: FieldValue<'_>) {
        if self.yields_to(value.position) {
            *self = Self(value.position, Cell::of_datum(value.column.datum(value.code)));
        }
    }

    fn merge(&mut self, other: &Self) {
        if self.yields_to(other.0) {
            self.clone_from(other);
        }
    }

    fn finish(&mut self, _: Function) -> Cell {
        self.1.clone()
    }

    fn heap_bytes(&self) -> usize {
        self.1.memory_bytes() - size_of::<Cell>()
    }
}

/// Its result is the bits of an address.
#[derive(Clone, Default, Serialize, Deserialize)]
struct NewestRow(Option<RowPosition>);

impl Accumulator for NewestRow {
    const IS_ORDERED: bool = true;

    fn add(&mut self, value: FieldValue<'_>) {
        self.merge(&Self(value.position));
    }

    fn merge(&mut self, other: &Self) {
        self.0 = self.0.max(other.0);
    }

    fn finish(&mut self, _: Function) -> Cell {
        self.0.map_or(Cell::Null, |position| Cell::Int(position.address.as_u64().cast_signed()))
    }
}

impl Accumulator for Quantiles {
    fn add(&mut self, value: FieldValue<'_>) {
        if let Some(float) = value.float() {
            self.add(float);
        }
    }

    fn merge(&mut self, other: &Self) {
        self.merge(other);
    }

    fn finish(&mut self, function: Function) -> Cell {
        let Function::Percentile(quantile) = function else { return Cell::Null };
        self.value(quantile).map_or(Cell::Null, Cell::of_float)
    }

    fn heap_bytes(&self) -> usize {
        self.heap_bytes()
    }

    fn compact(&mut self) {
        self.compact();
    }

    fn is_approximate(&self) -> bool {
        self.is_approximate()
    }
}

impl Accumulator for DistinctValues {
    fn add(&mut self, value: FieldValue<'_>) {
        let text = value.column.text(value.code).unwrap_or_default();
        let Some(elements) = array_elements(text) else { return self.add(text) };
        elements.into_iter().filter_map(|element| Datum::of_value(element).into_text()).for_each(|text| {
            self.add(&text);
        });
    }

    fn merge(&mut self, other: &Self) {
        self.merge(other);
    }

    fn finish(&mut self, _: Function) -> Cell {
        Cell::Int(self.count() as i64)
    }

    fn heap_bytes(&self) -> usize {
        self.heap_bytes()
    }

    fn compact(&mut self) {
        self.compact();
    }

    fn is_approximate(&self) -> bool {
        self.is_approximate()
    }
}

/// The accumulators of one function, by group.
#[derive(Default, Serialize, Deserialize)]
struct ByGroup<A> {
    accumulators: Vec<A>,
    #[serde(skip)]
    heap_bytes: usize,
}

/// The operations on a function's accumulators, whatever their type.
pub(super) trait GroupAccumulators {
    fn len(&self) -> usize;

    /// Adds accumulators for new groups.
    fn grow(&mut self, groups: usize);

    /// Adds the values of some rows, each given with its group.
    fn add(&mut self, batch: &dyn Batch, column: &Column, rows: &[(u16, u32)]) -> Result<(), SegmentError>;

    fn compact(&mut self);

    fn memory_bytes(&self) -> usize;

    /// Returns the result for the union of some groups, and whether it is approximate.
    fn finish(&mut self, function: Function, groups: &[u32]) -> (Cell, bool);
}

impl<A: Accumulator> ByGroup<A> {
    #[inline]
    fn update(&mut self, group: usize, change: impl FnOnce(&mut A)) {
        let accumulator = &mut self.accumulators[group];
        let before = accumulator.heap_bytes();
        change(accumulator);
        self.heap_bytes = (self.heap_bytes + accumulator.heap_bytes()).saturating_sub(before);
    }

    fn merge(&mut self, other: Self, groups: &[u32]) {
        other
            .accumulators
            .into_iter()
            .zip(groups)
            .for_each(|(more, group)| self.update(*group as usize, |accumulator| accumulator.merge(&more)));
    }
}

impl<A: Accumulator> GroupAccumulators for ByGroup<A> {
    fn len(&self) -> usize {
        self.accumulators.len()
    }

    fn grow(&mut self, groups: usize) {
        self.accumulators.resize_with(groups, A::default);
    }

    fn add(&mut self, batch: &dyn Batch, column: &Column, rows: &[(u16, u32)]) -> Result<(), SegmentError> {
        let times = A::IS_ORDERED.then(|| batch.timestamps()).transpose()?;
        for (row, group) in rows.iter().copied() {
            let code = column.code(row);
            if code != 0 {
                let position = times.as_ref().map(|times| RowPosition {
                    timestamp_ns: times[usize::from(row)],
                    address: batch.address(row),
                });
                self.update(group as usize, |accumulator| {
                    accumulator.add(FieldValue { column, code, position })
                });
            }
        }
        Ok(())
    }

    fn compact(&mut self) {
        (0..self.accumulators.len()).for_each(|group| self.update(group, A::compact));
    }

    fn memory_bytes(&self) -> usize {
        self.accumulators.capacity() * size_of::<A>() + self.heap_bytes
    }

    fn finish(&mut self, function: Function, groups: &[u32]) -> (Cell, bool) {
        let mut union = A::default();
        let accumulator = if let [only] = groups {
            &mut self.accumulators[*only as usize]
        } else {
            groups.iter().for_each(|group| union.merge(&self.accumulators[*group as usize]));
            &mut union
        };
        (accumulator.finish(function), accumulator.is_approximate())
    }
}

/// One tally for all groups.
#[derive(Default, Serialize, Deserialize)]
struct Kinds {
    groups: usize,
    counts: KindCounts,
}

impl Kinds {
    fn merge(&mut self, other: Self, _: &[u32]) {
        self.counts.merge(other.counts);
    }
}

impl GroupAccumulators for Kinds {
    fn len(&self) -> usize {
        self.groups
    }

    fn grow(&mut self, groups: usize) {
        self.groups = groups;
    }

    fn add(&mut self, _: &dyn Batch, column: &Column, rows: &[(u16, u32)]) -> Result<(), SegmentError> {
        self.counts.add(column, rows);
        Ok(())
    }

    fn compact(&mut self) {}

    fn memory_bytes(&self) -> usize {
        0
    }

    fn finish(&mut self, _: Function, _: &[u32]) -> (Cell, bool) {
        (Cell::Null, false)
    }
}

macro_rules! functions {
    ($($function:pat => $accumulator:ident($state:ty),)*) => {
        #[derive(Serialize, Deserialize)]
        enum Typed {
            $($accumulator($state),)*
        }

        impl FunctionState {
            pub(super) fn new(function: Function) -> Self {
                match function {
                    $($function => Self(Typed::$accumulator(<$state>::default())),)*
                }
            }

            pub(super) fn get(&self) -> &dyn GroupAccumulators {
                match &self.0 {
                    $(Typed::$accumulator(state) => state,)*
                }
            }

            pub(super) fn get_mut(&mut self) -> &mut dyn GroupAccumulators {
                match &mut self.0 {
                    $(Typed::$accumulator(state) => state,)*
                }
            }

            /// Adds another state of the same function. `groups` maps its groups to those of this one.
            pub(super) fn merge(&mut self, other: Self, groups: &[u32]) {
                match (&mut self.0, other.0) {
                    $((Typed::$accumulator(state), Typed::$accumulator(other)) => state.merge(other,
                        groups),)*
                    _ => debug_assert!(false, "only states of the same function are merged"),
                }
            }
        }
    };
}

/// The state of one function for all groups.
#[derive(Serialize, Deserialize)]
pub(super) struct FunctionState(Typed);

impl FunctionState {
    pub(super) fn kinds(&self) -> KindCounts {
        if let Typed::Kinds(kinds) = &self.0 { kinds.counts } else { KindCounts::default() }
    }

    pub(super) fn is_of(&self, function: Function) -> bool {
        std::mem::discriminant(&self.0) == std::mem::discriminant(&Self::new(function).0)
    }
}

functions! {
    Function::Count => ValueCount(ByGroup<ValueCount>),
    Function::CountDistinct => DistinctValues(ByGroup<DistinctValues>),
    Function::Sum | Function::Avg | Function::Rate => Total(ByGroup<Total>),
    Function::Min | Function::Max | Function::Range => Extremes(ByGroup<Extremes>),
    Function::Percentile(_) => Quantiles(ByGroup<Quantiles>),
    Function::Stddev | Function::Variance => Moments(ByGroup<Moments>),
    Function::First | Function::Last => Endpoints(ByGroup<Endpoints>),
    Function::FirstValue => FirstValue(ByGroup<EndValue<false>>),
    Function::LastValue => LastValue(ByGroup<EndValue<true>>),
    Function::NewestRow => NewestRow(ByGroup<NewestRow>),
    Function::Kinds => Kinds(Kinds),
}
