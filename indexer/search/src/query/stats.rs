//! `| stats` and the stages after it.
//!
//! The stages up to the first `limit` are applied while the groups are visited, so only the rows that can be
//! in the result are ever built.

use super::{ColumnKind, QueryError, RowFilter, Table, TableColumn, for_each_partition};
use crate::executor::execute_reserved;
use crate::plan::Plan;
use crate::plan::aggregate::{Aggregate, Buckets, CountLargest, FieldInput, Groups, KeyColumn, Partition};
use crate::plan::cell::{Cell, SortValue};
use crate::view::NamespaceView;
use siltstone_core::Severity;
use siltstone_format::manifest::StorageVersion;
use siltstone_query::{
    Comparison, Condition, EntryField, Function, GroupKey, Number, SortKey, Stats, TableStage,
};
use std::cmp::Ordering;
use std::num::NonZero;

/// Where a column's values are in the groups.
#[derive(Clone, Copy)]
enum ColumnSource {
    Key(usize),
    /// Held as its number until the output, so that it compares by level.
    Severity(usize),
    Bucket {
        step_ns: i64,
    },
    Count,
    Function {
        index: usize,
        function: Function,
        is_time: bool,
    },
}

/// Returns at most `limit` rows, and whether that cut the result.
pub(crate) fn stats(
    views: &[NamespaceView],
    filter: &RowFilter,
    stats: &Stats,
    limit: usize,
) -> Result<(Table, bool), QueryError> {
    let (collector, sources, mut columns) = compile(stats);
    let early = stats
        .stages
        .iter()
        .position(|stage| matches!(stage, TableStage::Limit(_)))
        .unwrap_or(stats.stages.len());
    let (early, late) = stats.stages.split_at(early);
    let mut best = BestRows::new(
        early,
        stats.by.len(),
        if let Some(TableStage::Limit(rows)) = late.first() { *rows as usize } else { limit + 1 },
    );
    let functions = collector.functions.clone();
    let is_by_count =
        |key: &SortKey<usize>| key.is_descending && matches!(sources[key.by], ColumnSource::Count);
    // Members of earlier releases lack this collector.
    let is_upgraded =
        views.first().is_some_and(|view| view.context.manifest.storage_version() >= StorageVersion::V3);
    let largest = if is_upgraded
        && functions.is_empty()
        && best.conditions.is_empty()
        && !late.is_empty()
        && best.order.first().is_some_and(is_by_count)
    {
        let plan = Plan {
            filter: filter.clone(),
            collector: CountLargest { aggregate: collector.clone(), limit: best.limit },
        };
        let (state, memory) = execute_reserved(views, plan)?;
        state.into_proven(best.limit).map(|groups| (groups, memory))
    } else {
        None
    };
    let mut offer = |groups: &mut Groups| {
        if stats.by.is_empty() && groups.len() == 0 {
            *groups = Groups::of_no_rows(&functions);
        }
        let mut results = vec![Cell::Null; sources.len()];
        for group in 0..groups.len() as u32 {
            for ((source, result), column) in sources.iter().zip(&mut results).zip(&mut columns) {
                if let ColumnSource::Function { index, function, is_time } = *source {
                    let (cell, is_approximate) = groups.finish(index, function, &[group]);
                    column.is_approximate |= is_approximate;
                    *result = if let (true, Cell::Int(time_ns)) = (is_time, &cell) {
                        Cell::Time(*time_ns)
                    } else {
                        cell
                    };
                }
            }
            let value = |column: usize| match sources[column] {
                ColumnSource::Key(index) => {
                    groups.values(group).nth(index).flatten().map_or(SortValue::Null, SortValue::Text)
                }
                ColumnSource::Severity(index) => SortValue::Number(Number::Int(
                    groups
                        .values(group)
                        .nth(index)
                        .flatten()
                        .map_or(0, |name| Severity::from_name(name).number().into()),
                )),
                ColumnSource::Bucket { step_ns } => {
                    SortValue::Number(Number::Int(groups.bucket(group).saturating_mul(step_ns)))
                }
                ColumnSource::Count => SortValue::Number(Number::Int(groups.count(group) as i64)),
                ColumnSource::Function { .. } => results[column].sort_value(),
            };
            let cell = |column: usize| match (sources[column], value(column)) {
                (ColumnSource::Function { .. }, _) => results[column].clone(),
                (ColumnSource::Bucket { .. }, SortValue::Number(Number::Int(time_ns))) => Cell::Time(time_ns),
                (_, SortValue::Number(number)) => Cell::of_number(number),
                (_, other) => other.text().map_or(Cell::Null, |text| Cell::Text(text.to_owned())),
            };
            best.offer(&value, || (0..sources.len()).map(cell).collect());
        }
        Ok::<_, QueryError>(true)
    };
    match largest {
        Some((mut groups, _memory)) => offer(&mut groups).map(drop)?,
        None => for_each_partition(views, Plan { filter: filter.clone(), collector }, "groups", offer)?,
    }
    let mut rows = best.finish();
    for stage in late {
        match stage {
            TableStage::Where(condition) => {
                rows.retain(|row| holds(condition, &|column| row[column].sort_value()))
            }
            TableStage::Sort(keys) => {
                rows.sort_by(|left, right| compare(keys, &|column| left[column].sort_value(), right))
            }
            TableStage::Limit(limit) => rows.truncate(*limit as usize),
        }
    }
    let (mut table, is_truncated) = (
        Table {
            columns: stats.output.iter().map(|column| columns[*column].clone()).collect(),
            rows: Vec::new(),
        },
        rows.len() > limit,
    );
    let output = |row: &[Cell], column: usize| match (sources[column], &row[column]) {
        (ColumnSource::Severity(_), Cell::Int(number)) => {
            Cell::Text(Severity::from_number(*number as u8).name().to_owned())
        }
        (_, cell) => cell.clone(),
    };
    rows.into_iter().take(limit).try_for_each(|row| {
        table.push(views, stats.output.iter().map(|column| output(&row, *column)).collect())
    })?;
    Ok((table, is_truncated))
}

fn compile(stats: &Stats) -> (Aggregate<FieldInput>, Vec<ColumnSource>, Vec<TableColumn>) {
    let mut collector = Aggregate {
        input: FieldInput::default(),
        buckets: Buckets::All,
        functions: Vec::new(),
        partition: Partition::default(),
    };
    let mut found = Vec::new();
    for key in &stats.by {
        found.push(match key {
            GroupKey::Field(key) => {
                collector.input.keys.push(KeyColumn::Field(key.field.clone()));
                let index = collector.input.keys.len() - 1;
                (
                    &key.name,
                    ColumnKind::Group,
                    if key.field == EntryField::Severity {
                        ColumnSource::Severity(index)
                    } else {
                        ColumnSource::Key(index)
                    },
                )
            }
            GroupKey::Time { name, step_ns } => {
                collector.buckets = NonZero::new(step_ns.unsigned_abs()).map_or(Buckets::All, Buckets::Step);
                (name, ColumnKind::Time, ColumnSource::Bucket { step_ns: *step_ns })
            }
        });
    }
    for aggregation in &stats.aggregates {
        let source = aggregation.field.as_ref().map_or(ColumnSource::Count, |field| {
            // Functions with the same state share it, so that p50 and p99 hold their values once.
            let mut known = collector.functions.iter().zip(&collector.input.values);
            let index = known
                .position(|(other, of)| of == field && Groups::shares_state(*other, aggregation.function))
                .unwrap_or_else(|| {
                    collector.functions.push(aggregation.function);
                    collector.input.values.push(field.clone());
                    collector.functions.len() - 1
                });
            ColumnSource::Function {
                index,
                function: aggregation.function,
                is_time: *field == EntryField::Timestamp,
            }
        });
        found.push((&aggregation.name, ColumnKind::Aggregate, source));
    }
    let (sources, columns) = found
        .into_iter()
        .map(|(name, kind, source)| (source, TableColumn { name: name.clone(), kind, is_approximate: false }))
        .unzip();
    (collector, sources, columns)
}

/// The first rows after some `where` and `sort` stages.
struct BestRows<'a> {
    conditions: Vec<&'a Condition>,
    order: Vec<SortKey<usize>>,
    key_count: usize,
    limit: usize,
    /// The first `limit` are sorted once the buffer has been full.
    rows: Vec<Vec<Cell>>,
    is_full: bool,
}

impl<'a> BestRows<'a> {
    fn new(stages: &'a [TableStage], key_count: usize, limit: usize) -> Self {
        let conditions = stages
            .iter()
            .filter_map(|stage| if let TableStage::Where(condition) = stage { Some(condition) } else { None })
            .collect();
        // Sorts are stable, so each earlier one breaks the ties of the next.
        let sorts = stages.iter().rev().filter_map(|stage| {
            if let TableStage::Sort(keys) = stage { Some(keys.iter().cloned()) } else { None }
        });
        let order =
            sorts.flatten().chain((0..key_count).map(|by| SortKey { by, is_descending: false })).collect();
        Self { conditions, order, key_count, limit: limit.max(1), rows: Vec::new(), is_full: false }
    }

    fn compare<'v>(&self, left: &impl Fn(usize) -> SortValue<'v>, right: &[Cell]) -> Ordering {
        // Keys such as `1` and `1.0` are equal numbers but different groups.
        let by_text = || {
            (0..self.key_count)
                .map(|column| left(column).text())
                .cmp(right[..self.key_count].iter().map(|cell| cell.sort_value().text()))
        };
        compare(&self.order, left, right).then_with(by_text)
    }

    fn offer<'v>(&mut self, value: &impl Fn(usize) -> SortValue<'v>, row: impl FnOnce() -> Vec<Cell>) {
        if (!self.is_full || self.compare(value, &self.rows[self.limit - 1]).is_lt())
            && self.conditions.iter().all(|condition| holds(condition, value))
        {
            self.rows.push(row());
            if self.rows.len() > 2 * self.limit {
                self.cut();
                self.is_full = true;
            }
        }
    }

    fn cut(&mut self) {
        let mut rows = std::mem::take(&mut self.rows);
        rows.sort_by(|left, right| self.compare(&|column| left[column].sort_value(), right));
        rows.truncate(self.limit);
        self.rows = rows;
    }

    fn finish(mut self) -> Vec<Vec<Cell>> {
        self.cut();
        self.rows
    }
}

fn compare<'v>(keys: &[SortKey<usize>], left: &impl Fn(usize) -> SortValue<'v>, right: &[Cell]) -> Ordering {
    keys.iter()
        .map(|key| left(key.by).compare(right[key.by].sort_value(), key.is_descending))
        .find(|order| order.is_ne())
        .unwrap_or(Ordering::Equal)
}

fn holds<'v>(condition: &Condition, value: &impl Fn(usize) -> SortValue<'v>) -> bool {
    let (value, comparison, literal) = match condition {
        Condition::And(parts) => return parts.iter().all(|part| holds(part, value)),
        Condition::Or(parts) => return parts.iter().any(|part| holds(part, value)),
        Condition::Not(part) => return !holds(part, value),
        Condition::Prefix(column, prefix) => {
            return value(*column).text().is_some_and(|text| text.starts_with(prefix));
        }
        Condition::Within(column, comparison, _, range) => {
            return matches!(value(*column), SortValue::Number(Number::Int(number)) if range.contains(&number))
                != (*comparison == Comparison::NotEqual);
        }
        Condition::Compare(column, comparison, literal) => (value(*column), comparison, literal),
    };
    let order = match (literal.number, value) {
        (Some(number), _) => value.number().map(|value| value.compare(number)),
        (None, SortValue::Number(value)) => {
            Number::from_text(&literal.text).map(|number| value.compare(number))
        }
        (None, _) => value.text().map(|text| text.cmp(&literal.text)),
    };
    match comparison {
        Comparison::Equal => order.is_some_and(Ordering::is_eq),
        Comparison::NotEqual => order.is_none_or(Ordering::is_ne),
        Comparison::Less => order.is_some_and(Ordering::is_lt),
        Comparison::LessOrEqual => order.is_some_and(Ordering::is_le),
        Comparison::Greater => order.is_some_and(Ordering::is_gt),
        Comparison::GreaterOrEqual => order.is_some_and(Ordering::is_ge),
    }
}
