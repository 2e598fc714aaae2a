//! The collector behind every grouped result: `stats`, histograms, top values, change detection and LogQL
//! metrics.
//!
//! Memory does not depend on the number of groups. A state that outgrows its limit first replaces exact
//! percentiles and distinct counts with sketches. If that is not enough it reports an overflow, and the
//! caller runs the plan once per [`Partition`] of the keys.

mod buckets;
mod combine;
mod distinct;
mod exact_sum;
mod functions;
mod groups;
mod largest;
mod pattern_series;
mod quantiles;

pub(crate) use buckets::Buckets;
pub(crate) use combine::{Combinations, list_of};
pub(crate) use groups::{Groups, write_key};
pub(crate) use largest::CountLargest;
pub(crate) use pattern_series::CountPatternSeries;

use super::fields::column_of;
use super::{Collector, LeafInput, StateMemory};
use buckets::BatchBuckets;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use siltstone_core::bitmap::Block;
use siltstone_query::{EntryField, Expr, Function, TimeRange};
use siltstone_segment::{Batch, Column, RowPosition, SegmentError, StoredColumn};
use std::sync::Arc;
use xxhash_rust::xxh3::xxh3_64;

/// An aggregation makes at most 2^16 passes. The query timeout ends it much earlier unless the data is small.
const PARTITION_BITS_MAX: u32 = 16;

/// Groups rows by time bucket and by the keys of an input, counts them, and applies functions to the input's
/// values.
#[derive(Clone, Serialize, Deserialize)]
pub(crate) struct Aggregate<I> {
    pub(crate) input: I,
    pub(crate) buckets: Buckets,
    /// One for each value column of the input.
    pub(crate) functions: Vec<Function>,
    pub(crate) partition: Partition,
}

/// The keys whose hash ends in some bits. With [`Buckets::Cuts`], all buckets of a series are in the same
/// partition.
#[derive(Clone, Copy, Default, Serialize, Deserialize)]
pub(crate) struct Partition {
    bits: u32,
    value: u64,
}

impl Partition {
    /// Returns four partitions that together are this one, or `None` if it is too small to split.
    pub(crate) fn split(self) -> Option<[Self; 4]> {
        (self.bits < PARTITION_BITS_MAX).then(|| {
            [0, 1, 2, 3].map(|more| Self { bits: self.bits + 2, value: self.value | more << self.bits })
        })
    }

    #[inline]
    fn contains(self, key: &[u8]) -> bool {
        self.bits == 0 || (xxh3_64(key) ^ self.value).trailing_zeros() >= self.bits
    }
}

/// The columns of one batch that an aggregation consumes.
pub(crate) struct InputColumns {
    /// The rows to aggregate.
    pub(crate) rows: Block,
    pub(crate) keys: Vec<Arc<Column>>,
    pub(crate) values: Vec<Arc<Column>>,
    /// The oldest row that makes the aggregation impossible.
    pub(crate) rejected: Option<RowPosition>,
}

/// Turns some rows of each batch of one leaf into columns.
pub(crate) type InputReader<'a> =
    Box<dyn FnMut(&dyn Batch, &Block) -> Result<InputColumns, SegmentError> + 'a>;

/// The source of an aggregation's keys and values.
pub(crate) trait AggregateInput: Clone + Serialize + DeserializeOwned + Send + Sync + 'static {
    /// See [`Collector::NAME`].
    const NAME: &'static str;

    fn reader<'a>(&'a self, namespace: &'a str) -> Result<InputReader<'a>, SegmentError>;

    /// The aggregation stops once it has more series than this.
    fn series_max(&self) -> usize {
        usize::MAX
    }
}

/// A key of an aggregation.
#[derive(Clone, Serialize, Deserialize)]
pub(crate) enum KeyColumn {
    Field(EntryField),
    Stored(StoredColumn),
}

/// An input whose keys and values are fields of entries.
#[derive(Clone, Default, Serialize, Deserialize)]
pub(crate) struct FieldInput {
    pub(crate) keys: Vec<KeyColumn>,
    pub(crate) values: Vec<EntryField>,
}

impl AggregateInput for FieldInput {
    const NAME: &'static str = "aggregate";

    fn reader<'a>(&'a self, namespace: &'a str) -> Result<InputReader<'a>, SegmentError> {
        Ok(Box::new(move |batch, rows| {
            let field = |field| column_of(batch, namespace, field, rows);
            let keys = self.keys.iter().map(|key| match key {
                KeyColumn::Field(key) => field(key),
                KeyColumn::Stored(column) => batch.column(column),
            });
            let (keys, values) =
                (keys.collect::<Result<_, _>>()?, self.values.iter().map(field).collect::<Result<_, _>>()?);
            Ok(InputColumns { rows: *rows, keys, values, rejected: None })
        }))
    }
}

impl Aggregate<FieldInput> {
    /// Creates a collector that only counts rows.
    pub(crate) fn count_by(keys: Vec<KeyColumn>, buckets: Buckets) -> Self {
        Self {
            input: FieldInput { keys, values: Vec::new() },
            buckets,
            functions: Vec::new(),
            partition: Partition::default(),
        }
    }
}

impl<I> Aggregate<I> {
    const fn splits_buckets(&self) -> bool {
        matches!(self.buckets, Buckets::Step(_))
    }

    fn add(
        &self,
        batch: &dyn Batch,
        buckets: &BatchBuckets,
        InputColumns { rows, keys, values, .. }: InputColumns,
        state: &mut Groups,
    ) -> Result<(), SegmentError> {
        let mut key = Vec::new();
        let mut group_of = |row: u16, state: &mut Groups| {
            write_key(&mut key, buckets.of(row), keys.iter().map(|column| column.text(column.code(row))));
            self.partition
                .contains(if self.splits_buckets() { &key } else { groups::series_of(&key) })
                .then(|| state.insert(&key))
        };
        let times = Some((buckets.codes.as_slice(), buckets.buckets.len())).filter(|(_, count)| *count > 1);
        let mut varying = times
            .into_iter()
            .chain(keys.iter().filter_map(|column| Some((column.codes()?, column.code_count()))))
            .peekable();
        if varying.peek().is_none() && self.functions.is_empty() {
            if let Some(group) = rows.iter().next().and_then(|row| group_of(row, state)) {
                state.counts[group as usize] += u64::from(rows.count());
            }
            return Ok(());
        }
        let list = list_of(&rows);
        let Combinations { of_rows, examples } = Combinations::of(&list, varying);
        let groups: Vec<Option<u32>> = examples.into_iter().map(|row| group_of(row, state)).collect();
        // Consecutive rows often share a combination, so they count in different lanes, which do not wait for
        // each other.
        let mut counts = vec![[0_u16; 4]; groups.len()];
        of_rows
            .iter()
            .enumerate()
            .for_each(|(index, combination)| counts[*combination as usize][index % 4] += 1);
        for (group, lanes) in groups.iter().zip(counts).filter_map(|(group, lanes)| Some(((*group)?, lanes)))
        {
            state.counts[group as usize] += u64::from(lanes.iter().sum::<u16>());
        }
        if self.functions.is_empty() {
            return Ok(());
        }
        let mut grouped: Vec<(u16, u32)> = list
            .into_iter()
            .zip(of_rows)
            .map(|(row, combination)| (row, groups[combination as usize].unwrap_or(u32::MAX)))
            .collect();
        if groups.contains(&None) {
            grouped.retain(|(_, group)| *group != u32::MAX);
        }
        state.grow_functions(self.functions.iter().copied());
        state
            .functions
            .iter_mut()
            .zip(values)
            .try_for_each(|(function, column)| function.get_mut().add(batch, &column, &grouped))
    }
}

impl<I: AggregateInput> Collector for Aggregate<I> {
    const NAME: &'static str = I::NAME;
    type State = Groups;

    fn collect(&self, input: &LeafInput<'_>, state: &mut Groups) -> Result<(), SegmentError> {
        let mut read = self.input.reader(input.namespace_name)?;
        input.scan(|batch| {
            let mut rows = *batch.matches();
            let buckets = self.buckets.assign(batch, &mut rows)?;
            if !rows.is_empty()
                && self.remaining(state).is_some_and(|range| range.overlaps(batch.time_bounds_ns()))
            {
                let columns = read(batch, &rows)?;
                state.rejected = state
                    .rejected
                    .into_iter()
                    .chain(columns.rejected.map(|position| (position, input.namespace)))
                    .min();
                if !columns.rows.is_empty() {
                    self.add(batch, &buckets, columns, state)?;
                    state.check_series(self.input.series_max());
                    state.fit(input.memory, self.splits_buckets());
                }
            }
            Ok(self.remaining(state).is_some())
        })
    }

    fn merge(&self, state: &mut Groups, other: Groups, memory: &StateMemory) {
        state.merge(other, self.functions.iter().copied(), memory);
        state.check_series(self.input.series_max());
        state.fit(memory, self.splits_buckets());
    }

    fn is_divisible(&self, _: &Expr) -> bool {
        true
    }

    fn remaining(&self, state: &Groups) -> Option<TimeRange> {
        let end_ns = state.rejected.map_or(i64::MAX, |(position, _)| position.timestamp_ns.saturating_add(1));
        (!state.is_overflow && !state.has_excess_series).then_some(TimeRange { end_ns, ..TimeRange::ALL })
    }

    fn is_valid(&self, state: &Groups) -> bool {
        state.is_valid(self.functions.iter().copied())
    }
}
