//! The collector behind every grouped result: `stats`, histograms, top values, change detection and LogQL
//! metrics.
//!
//! Memory does not depend on the number of groups. A state that outgrows its limit first replaces exact
//! percentiles and distinct counts with sketches. If that is not enough it reports an overflow, and the
//! caller runs the plan once per [`Partition`] of the keys.

mod buckets;
mod combine;
mod distinct;
mod elements;
mod exact_sum;
mod functions;
mod groups;
mod kinds;
mod largest;
mod pattern_series;
mod quantiles;

pub(crate) use buckets::Buckets;
pub(crate) use combine::{Combinations, list_of};
pub(crate) use elements::elements_of;
pub(crate) use groups::{Groups, write_key};
pub(crate) use kinds::{KindCounts, TIME_UNIT_NS, add_amount};
pub(crate) use largest::CountLargest;
pub(crate) use pattern_series::CountPatternSeries;

use super::computed::FieldReader;
use super::{CACHED_STATE_BYTES_MAX, Collector, CollectorKey, LeafInput, StateMemory};
use buckets::BatchBuckets;
use elements::{for_each_amount, parents_of};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use siltstone_core::bitmap::Block;
use siltstone_query::{EntryField, Expr, Function, Operation, TimeBuckets, TimeRange};
use siltstone_runtime::cluster::encode;
use siltstone_segment::{Batch, Column, RowPosition, SegmentError, StoredColumn};
use std::borrow::Cow;
use std::sync::Arc;
use xxhash_rust::xxh3::xxh3_64;

/// An aggregation makes at most 2^16 passes. The query timeout ends it much earlier unless the data is small.
const PARTITION_BITS_MAX: u32 = 16;

/// The most bytes of keys that `each` adds for one batch. Every element repeats the other keys of its row,
/// and the state's memory is checked only between batches.
const ELEMENT_KEY_BYTES_MAX: usize = 32 << 20;

/// A smaller segment is aggregated about as fast as its state is looked up.
const CACHED_ROWS_MIN: u64 = 4096;

/// Merging a larger state costs too large a share of computing it.
const CACHED_BYTES_PER_ROW_MAX: u64 = 4;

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

    fn reader<'a>(&'a self, input: &'a LeafInput<'a>) -> Result<InputReader<'a>, SegmentError>;

    /// Returns the index and the field of the key whose elements are the groups. The columns of its parents
    /// then follow those of all keys.
    fn elements_key(&self) -> Option<(usize, &EntryField)> {
        None
    }

    /// Returns the [`Operation::Amount`] that computes a value column, if one does.
    fn amount(&self, _index: usize) -> Option<&Operation> {
        None
    }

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
    Elements(EntryField),
}

/// An input whose keys and values are fields of entries.
#[derive(Clone, Default, Serialize, Deserialize)]
pub(crate) struct FieldInput {
    pub(crate) keys: Vec<KeyColumn>,
    pub(crate) values: Vec<EntryField>,
}

impl AggregateInput for FieldInput {
    const NAME: &'static str = "aggregate";

    fn reader<'a>(&'a self, input: &'a LeafInput<'a>) -> Result<InputReader<'a>, SegmentError> {
        let mut reader = FieldReader::new(input);
        let parents = self.elements_key().into_iter().flat_map(|(_, field)| parents_of(field));
        let parents =
            Vec::from_iter(parents.map(|(name, _)| KeyColumn::Field(EntryField::Named(name.to_owned()))));
        Ok(Box::new(move |batch, rows| {
            let mut fields = reader.of(batch, rows);
            let keys = self.keys.iter().chain(&parents).map(|key| match key {
                KeyColumn::Field(key) | KeyColumn::Elements(key) => fields.column(key),
                KeyColumn::Stored(column) => batch.column(column),
            });
            let keys = keys.collect::<Result<_, _>>()?;
            let values = self.values.iter().map(|field| fields.column(field)).collect::<Result<_, _>>()?;
            Ok(InputColumns { rows: *rows, keys, values, rejected: None })
        }))
    }

    fn elements_key(&self) -> Option<(usize, &EntryField)> {
        (0..).zip(&self.keys).find_map(|(index, key)| {
            if let KeyColumn::Elements(field) = key { Some((index, field)) } else { None }
        })
    }

    fn amount(&self, index: usize) -> Option<&Operation> {
        let EntryField::Computed(scalar) = self.values.get(index)? else { return None };
        Some(&scalar.operation).filter(|operation| matches!(operation, Operation::Amount { .. }))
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

impl<I: AggregateInput> Aggregate<I> {
    const fn splits_buckets(&self) -> bool {
        matches!(self.buckets, Buckets::Step(_) | Buckets::Calendar(TimeBuckets { fill: false, .. }))
    }

    #[inline]
    fn is_in_partition(&self, key: &[u8]) -> bool {
        self.partition.contains(if self.splits_buckets() { key } else { groups::series_of(key) })
    }

    /// Returns the group of each row's key, unless it is in another partition.
    fn groups_of_rows(
        &self,
        rows: &[u16],
        buckets: &BatchBuckets,
        columns: &[Arc<Column>],
        state: &mut Groups,
    ) -> Vec<Option<u32>> {
        let (mut keys, mut ranges, mut groups) = (Vec::new(), Vec::new(), Vec::with_capacity(rows.len()));
        for rows in rows.chunks(groups::LOOKUP_KEYS) {
            keys.clear();
            for row in rows {
                let (start, texts) =
                    (keys.len(), columns.iter().map(|column| column.text(column.code(*row))));
                groups::append_key(&mut keys, buckets.of(*row), texts);
                ranges.push(self.is_in_partition(&keys[start..]).then_some(start..keys.len()));
            }
            let own = ranges.iter().flatten().map(|range| &keys[range.clone()]);
            let mut found = state.insert_batch(own).into_iter();
            groups.extend(ranges.drain(..).map(|range| range.and_then(|_| found.next())));
        }
        groups
    }

    /// Returns a row's group for each element of one key.
    fn groups_of_elements(
        &self,
        (index, field): (usize, &EntryField),
        bucket: i64,
        mut texts: Vec<Option<&str>>,
        key_bytes_max: usize,
        state: &mut Groups,
    ) -> Result<Vec<u32>, SegmentError> {
        let parents = texts.split_off(texts.len() - parents_of(field).count());
        let mut key = Vec::new();
        let group = |element: &Option<Cow<'_, str>>| {
            if state.key_bytes() > key_bytes_max {
                return Some(Err(SegmentError::ComputedTooLarge));
            }
            write_key(
                &mut key,
                bucket,
                (0..).zip(&texts).map(|(at, text)| if at == index { element.as_deref() } else { *text }),
            );
            self.is_in_partition(&key).then(|| Ok(state.insert(&key)))
        };
        elements_of(field, texts[index], parents.into_iter()).iter().filter_map(group).collect()
    }

    fn add(
        &self,
        batch: &dyn Batch,
        buckets: &BatchBuckets,
        InputColumns { rows, keys, values, .. }: InputColumns,
        state: &mut Groups,
    ) -> Result<(), SegmentError> {
        let texts = |row: u16| keys.iter().map(move |column| column.text(column.code(row)));
        let times = Some((buckets.codes.as_slice(), buckets.buckets.len())).filter(|(_, count)| *count > 1);
        let mut varying = times
            .into_iter()
            .chain(keys.iter().filter_map(|column| Some((column.codes()?, column.code_count()))))
            .peekable();
        if varying.peek().is_none() && self.functions.is_empty() && self.input.elements_key().is_none() {
            if let [Some(group)] =
                self.groups_of_rows(rows.iter().next().as_slice(), buckets, &keys, state)[..]
            {
                state.counts[group as usize] += u64::from(rows.count());
            }
            return Ok(());
        }
        let list = list_of(&rows);
        let Combinations { of_rows, examples } = Combinations::of(&list, varying);
        if let Some(elements) = self.input.elements_key() {
            let bytes_max = state.key_bytes() + ELEMENT_KEY_BYTES_MAX;
            let groups_of = |row| {
                self.groups_of_elements(elements, buckets.of(row), texts(row).collect(), bytes_max, state)
            };
            let groups = examples.into_iter().map(groups_of).collect::<Result<Vec<_>, _>>()?;
            let pairs =
                |(row, index): (u16, u32)| groups[index as usize].iter().map(move |group| (row, *group));
            let grouped = Vec::from_iter(list.into_iter().zip(of_rows).flat_map(pairs));
            grouped.iter().for_each(|(_, group)| state.counts[*group as usize] += 1);
            return self.apply_functions(batch, values, &grouped, state);
        }
        let groups = self.groups_of_rows(&examples, buckets, &keys, state);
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
        self.apply_functions(batch, values, &grouped, state)
    }

    fn apply_functions(
        &self,
        batch: &dyn Batch,
        values: Vec<Arc<Column>>,
        grouped: &[(u16, u32)],
        state: &mut Groups,
    ) -> Result<(), SegmentError> {
        state.grow_functions(self.functions.iter().copied());
        for (index, (function, column)) in state.functions.iter_mut().zip(values).enumerate() {
            let mut add = |column: &Column, rows: &[(u16, u32)]| function.get_mut().add(batch, column, rows);
            match self.input.amount(index).filter(|_| !column.is_numeric()) {
                Some(amount) => for_each_amount(amount, &column, grouped, &mut add)?,
                None => add(&column, grouped)?,
            }
        }
        Ok(())
    }
}

impl<I: AggregateInput> Collector for Aggregate<I> {
    const NAME: &'static str = I::NAME;
    type State = Groups;

    fn collect(&self, input: &LeafInput<'_>, state: &mut Groups) -> Result<(), SegmentError> {
        let mut read = self.input.reader(input)?;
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

    fn merge(&self, state: &mut Groups, mut other: Groups, memory: &StateMemory) {
        // A peer does not send whether it has stopped.
        other.check_series(self.input.series_max());
        state.merge(other, self.functions.iter().copied(), memory);
        state.check_series(self.input.series_max());
        state.fit(memory, self.splits_buckets());
    }

    fn cache_key(&self, rows: u64, bounds_ns: (i64, i64)) -> Option<CollectorKey> {
        let (buckets, first_bucket) = (rows >= CACHED_ROWS_MIN).then(|| self.buckets.within(bounds_ns))?;
        let parameters = encode(&(&self.input, buckets, &self.functions, self.partition)).ok()?;
        Some(CollectorKey { parameters, first_bucket })
    }

    fn is_cacheable(&self, state: &Groups, rows: u64) -> bool {
        let bytes_max = CACHED_BYTES_PER_ROW_MAX * rows.max(CACHED_ROWS_MIN);
        self.remaining(state) == Some(TimeRange::ALL)
            && !state.is_compacted
            && state.memory_bytes() <= bytes_max.min(CACHED_STATE_BYTES_MAX as u64)
    }

    fn shift_buckets(state: &mut Groups, by: i64) {
        state.shift_buckets(by);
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
