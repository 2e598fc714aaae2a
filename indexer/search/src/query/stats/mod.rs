//! `| stats` and the stages after it.

mod best_rows;
mod columns;
mod output;

pub(crate) use output::array_hint;

use super::histogram::bounds_of;
use super::{QueryError, RowFilter, Table, extent, for_each_partition};
use crate::executor::execute_reserved;
use crate::plan::Plan;
use crate::plan::aggregate::{Aggregate, CountLargest, FieldInput, Groups, KindCounts};
use crate::plan::fields::typed;
use crate::view::NamespaceView;
use best_rows::{BestRows, Row, evaluate};
use columns::AggregateSource;
use siltstone_format::manifest::StorageVersion;
use siltstone_query::{Datum, Function, GroupKey, LIMIT_MAX, Stats, TimeBuckets, TimeRange};
use siltstone_runtime::usage;

/// Entries further in the future have a wrong time, and must not lower the current rate.
const CLOCK_SKEW_NS_MAX: i64 = 5_000_000_000;

/// The result of `stats`.
pub(crate) struct StatsResult {
    pub(crate) table: Table,
    /// Whether the request's limit cut it.
    pub(crate) is_truncated: bool,
    pub(crate) hints: Vec<String>,
}

/// How a query divides its time.
struct Timing<'a> {
    buckets: Option<&'a TimeBuckets>,
    /// The times that a rate covers.
    period: TimeRange,
    /// The starts of the buckets that every series has, even if they are empty.
    filled_ns: Vec<i64>,
    /// The later of now and the newest entry, whose sender's clock may be ahead.
    latest_ns: i64,
}

/// Turns the groups of one run of the aggregation into rows.
struct TableBuilder<'a> {
    stats: &'a Stats,
    sources: &'a [AggregateSource],
    timing: &'a Timing<'a>,
    best: BestRows<'a>,
    text_bytes_max: u64,
    /// For each aggregate.
    counts: Vec<KindCounts>,
    /// For each key and aggregate.
    is_approximate: Vec<bool>,
    /// The current row after its keys.
    values: Row,
}

/// Returns at most `limit` rows.
pub(crate) fn stats(
    views: &[NamespaceView],
    filter: &RowFilter,
    stats: &Stats,
    limit: usize,
    now_ns: i64,
) -> Result<StatsResult, QueryError> {
    let (mut collector, sources) = columns::compile(stats);
    let timing = Timing::of(views, filter, stats, now_ns)?;
    let run = |collector: &Aggregate<FieldInput>| {
        let mut builder = TableBuilder {
            stats,
            sources: &sources,
            timing: &timing,
            best: BestRows::new(stats, limit + 1),
            // It holds up to twice the rows of the result.
            text_bytes_max: views
                .first()
                .map_or(u64::MAX, |view| view.context.views.config().result_bytes_max.saturating_mul(2)),
            counts: vec![KindCounts::default(); sources.len()],
            is_approximate: vec![false; stats.by.len() + sources.len()],
            values: Vec::new(),
        };
        builder.run(views, filter, collector).map(|()| builder)
    };
    let mut builder = run(&collector)?;
    // The kinds are known only now. Few fields mix them, so a second pass is cheaper than a state for each.
    if builder.counts.iter().any(|counts| counts.is_mixed()) {
        columns::select_kinds(&mut collector, &sources, &builder.counts);
        drop(builder);
        builder = run(&collector)?;
    }
    let (mut rows, incomparable) = builder.best.finish();
    let is_truncated = rows.len() > limit;
    rows.truncate(limit);
    let hints = output::hints(stats, &rows, &builder.counts, incomparable);
    Ok(StatsResult { table: output::table(views, stats, rows, builder.is_approximate)?, is_truncated, hints })
}

impl<'a> Timing<'a> {
    fn of(
        views: &[NamespaceView],
        filter: &RowFilter,
        stats: &'a Stats,
        now_ns: i64,
    ) -> Result<Self, QueryError> {
        let buckets = stats
            .by
            .iter()
            .find_map(|key| if let GroupKey::Time { buckets, .. } = key { Some(buckets) } else { None });
        let range = filter.range.intersect(&filter.expr.time_bounds());
        let has_rate = stats.aggregates.iter().any(|call| call.function == Function::Rate);
        let last_ns = has_rate.then(|| extent(views)).flatten().map_or(now_ns, |(_, last_ns)| last_ns);
        let latest_ns = last_ns.clamp(now_ns, now_ns.saturating_add(CLOCK_SKEW_NS_MAX));
        let mut timing = Self { buckets, period: range, filled_ns: Vec::new(), latest_ns };
        if !buckets.map_or(has_rate, |buckets| buckets.fill) {
            return Ok(timing);
        }
        let bounds_ns = if range.start_ns == i64::MIN {
            bounds_of(views, filter)?
        } else {
            Some((range.start_ns, now_ns))
        };
        let Some((start_ns, last_ns)) = bounds_ns else { return Ok(timing) };
        let is_open = range.end_ns == i64::MAX;
        let end_ns = if is_open { last_ns } else { range.end_ns };
        let Some(buckets) = buckets else {
            return Ok(Self { period: TimeRange { start_ns, end_ns }, ..timing });
        };
        let all =
            std::iter::successors(Some(buckets.find(start_ns)), |bucket| Some(buckets.find(bucket.end_ns)));
        let starts_ns = all
            .map(|bucket| bucket.start_ns)
            .take_while(|start_ns| *start_ns < end_ns.saturating_add(is_open.into()));
        timing.filled_ns = starts_ns.take(LIMIT_MAX as usize + 1).collect();
        if timing.filled_ns.len() > LIMIT_MAX as usize {
            return Err(QueryError::StageLimit {
                what: "fill needs",
                most: LIMIT_MAX as usize,
                items: "buckets",
            });
        }
        Ok(timing)
    }

    fn span_ns(&self, start_ns: i64) -> u64 {
        let range =
            self.buckets.map_or(self.period, |buckets| buckets.find(start_ns).intersect(&self.period));
        let may_be_current = self.period.end_ns == i64::MAX && range.start_ns < self.latest_ns;
        let end_ns = if may_be_current { range.end_ns.min(self.latest_ns) } else { range.end_ns };
        end_ns.max(range.start_ns).abs_diff(range.start_ns)
    }
}

impl TableBuilder<'_> {
    fn run(
        &mut self,
        views: &[NamespaceView],
        filter: &RowFilter,
        collector: &Aggregate<FieldInput>,
    ) -> Result<(), QueryError> {
        // Members of earlier releases lack the collector of the largest groups.
        let is_upgraded =
            views.first().is_some_and(|view| view.context.manifest.storage_version() >= StorageVersion::V3);
        if let Some((index, limit)) = self.best.largest()
            && self.stats.aggregates.get(index).is_some_and(|call| call.function == Function::Count)
            && is_upgraded
            && collector.functions.is_empty()
            && self.timing.filled_ns.is_empty()
        {
            let largest = CountLargest { aggregate: collector.clone(), limit };
            let (state, _memory) =
                execute_reserved(views, Plan { filter: filter.clone(), collector: largest })?;
            if let Some(mut groups) = state.into_proven(limit) {
                return self.add_groups(&mut groups, collector);
            }
        }
        let plan = Plan { filter: filter.clone(), collector: collector.clone() };
        for_each_partition(views, plan, "groups", |groups| self.add_groups(groups, collector).map(|()| true))
    }

    fn add_groups(
        &mut self,
        groups: &mut Groups,
        collector: &Aggregate<FieldInput>,
    ) -> Result<(), QueryError> {
        let Timing { buckets, filled_ns, .. } = self.timing;
        // Without keys, there is one series even if nothing matches. It is never divided into partitions,
        // unless its buckets are not filled.
        if groups.len() == 0 && collector.input.keys.is_empty() {
            let mut groups = Groups::of_no_rows(&collector.functions);
            let starts_ns = if buckets.is_some() { filled_ns.as_slice() } else { &[0] };
            return starts_ns.iter().try_for_each(|start_ns| self.add_row(&mut groups, 0, *start_ns, true));
        }
        self.counts
            .iter_mut()
            .zip(self.sources)
            .for_each(|(counts, source)| counts.merge(source.counts(groups)));
        let unit_ns = buckets.and_then(TimeBuckets::plain_step_ns).unwrap_or(1);
        for group in 0..groups.len() as u32 {
            let start_ns = groups.bucket(group).saturating_mul(unit_ns);
            self.add_row(groups, group, start_ns, false)?;
        }
        let order = if filled_ns.is_empty() { Vec::new() } else { groups.by_series() };
        for series in Vec::from_iter(order.chunk_by(|left, right| groups.is_same_series(*left, *right))) {
            usage::check()?;
            for start_ns in filled_ns {
                if series.binary_search_by_key(start_ns, |group| groups.bucket(*group)).is_err() {
                    self.add_row(groups, series[0], *start_ns, true)?;
                }
            }
        }
        Ok(())
    }

    /// An empty bucket takes only its keys from the group.
    fn add_row(
        &mut self,
        groups: &mut Groups,
        group: u32,
        start_ns: i64,
        is_empty: bool,
    ) -> Result<(), QueryError> {
        let Self { stats, timing, values, .. } = self;
        values.clear();
        for (call, source) in stats.aggregates.iter().zip(self.sources) {
            let (value, is_approximate) =
                source.value(call, groups, (!is_empty).then_some(group), &|| timing.span_ns(start_ns));
            self.is_approximate[stats.by.len() + values.len()] |= is_approximate;
            values.push(value);
        }
        let row = GroupRow { keys: &stats.by, groups, group, start_ns };
        for column in &stats.computed {
            values.push(evaluate(&column.value, &|index| row.value(values, index)).into_owned());
        }
        self.best.offer(&|index| row.value(values, index));
        if self.best.text_bytes as u64 > self.text_bytes_max {
            return Err(QueryError::NoMemory { what: "groups".to_owned() });
        }
        Ok(if group % 1_024 == 1_023 { usage::check() } else { Ok(()) }?)
    }
}

/// The keys of a row, which are decoded only on demand.
struct GroupRow<'a> {
    keys: &'a [GroupKey],
    groups: &'a Groups,
    group: u32,
    start_ns: i64,
}

impl GroupRow<'_> {
    #[inline]
    fn value<'v>(&'v self, others: &'v Row, column: usize) -> Datum<'v> {
        match self.keys.get(column) {
            None => others[column - self.keys.len()].borrowed(),
            Some(GroupKey::Time { .. }) => Datum::time(self.start_ns),
            Some(GroupKey::Field(key) | GroupKey::Elements(key)) => {
                let index =
                    self.keys[..column].iter().filter(|key| !matches!(key, GroupKey::Time { .. })).count();
                let text = self.groups.values(self.group).nth(index).flatten();
                text.map_or(Datum::Null, |text| typed(Datum::Text(text.into()), &key.field))
            }
        }
    }
}
