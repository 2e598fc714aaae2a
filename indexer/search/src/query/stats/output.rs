//! Builds the table of `stats` with its units, and the hints about what it leaves out.

use super::best_rows::Row;
use crate::plan::aggregate::KindCounts;
use crate::plan::cell::Cell;
use crate::query::{ColumnKind, QueryError, Table, TableColumn};
use crate::view::NamespaceView;
use siltstone_line::json_elements;
use siltstone_query::{Datum, GroupKey, Measure, MeasureKind, Operation, Stats};

/// `is_approximate` has an item for each key and aggregate.
pub(super) fn table(
    views: &[NamespaceView],
    stats: &Stats,
    rows: Vec<Row>,
    mut is_approximate: Vec<bool>,
) -> Result<Table, QueryError> {
    let mut kinds = Vec::from_iter((0..is_approximate.len()).map(|column| match stats.by.get(column) {
        Some(GroupKey::Time { .. }) => ColumnKind::Time,
        Some(_) => ColumnKind::Group,
        None => ColumnKind::Aggregate,
    }));
    for column in &stats.computed {
        let reads = |accepts: &dyn Fn(usize) -> bool| {
            column.value.any(&|input| matches!(input, Operation::Column(index) if accepts(*index)))
        };
        is_approximate.push(reads(&|index| is_approximate[index]));
        kinds.push(if reads(&|index| kinds[index] != ColumnKind::Group) {
            ColumnKind::Aggregate
        } else {
            ColumnKind::Group
        });
    }
    let names = Vec::from_iter(stats.column_names());
    let column = |index: &usize| TableColumn {
        name: names[*index].to_owned(),
        kind: kinds[*index],
        is_approximate: is_approximate[*index],
        unit: unit_of(&rows, *index),
    };
    let mut table = Table { columns: stats.output.iter().map(column).collect(), rows: Vec::new() };
    for row in rows {
        let cells = stats.output.iter().zip(&table.columns).map(|(index, column)| match &row[*index] {
            Datum::Measure(measure) if column.unit.is_some() => Cell::of_number(measure.shown()),
            value => Cell::of_datum(value.borrowed()),
        });
        table.push(views, cells.collect())?;
    }
    Ok(table)
}

/// Returns the unit that all values of a column have.
fn unit_of(rows: &[Row], column: usize) -> Option<&'static str> {
    let mut units =
        rows.iter().map(|row| &row[column]).filter(|value| !value.is_missing()).map(|value| match value {
            Datum::Measure(Measure(MeasureKind::Duration, _)) => Some("s"),
            Datum::Measure(Measure(MeasureKind::Size, _)) => Some("bytes"),
            _ => None,
        });
    units.next()?.filter(|first| units.all(|unit| unit == Some(first)))
}

pub(super) fn hints(stats: &Stats, rows: &[Row], counts: &[KindCounts], incomparable: u64) -> Vec<String> {
    let mut hints = Vec::new();
    for (call, counts) in stats.aggregates.iter().zip(counts).filter(|(_, counts)| counts.skipped() > 0) {
        let others = match counts.most_frequent() {
            MeasureKind::Number => "numbers",
            MeasureKind::Duration => "durations",
            MeasureKind::Size => "sizes",
            MeasureKind::Time => "times",
        };
        hints.push(format!(
            "{} skipped {} of {} values that are not {others}",
            call.name,
            counts.skipped(),
            counts.total()
        ));
    }
    if incomparable > 0 {
        hints.push(format!("where skipped rows whose values are of another kind or unit: {incomparable}"));
    }
    for (column, name) in stats.column_names().enumerate().filter(|(column, _)| stats.output.contains(column))
    {
        let values = rows.iter().map(|row| &row[column]);
        if let invalid @ 1.. = values.clone().filter(|value| **value == Datum::Invalid).count() {
            hints.push(format!(
                "{name} is null in {invalid} of {} rows: a divisor is 0, or an operand is of another kind",
                rows.len()
            ));
        }
        if matches!(stats.by.get(column), Some(GroupKey::Field(_))) {
            let texts =
                values.filter_map(|value| if let Datum::Text(text) = value { Some(&**text) } else { None });
            hints.extend(array_hint(name, texts));
        }
    }
    hints
}

/// Returns a hint if any of the values of a group key is an array.
pub(crate) fn array_hint<'v>(name: &str, mut values: impl Iterator<Item = &'v str>) -> Option<String> {
    values
        .any(|text| !json_elements(text).is_empty())
        .then(|| format!("{name} has arrays: | stats count() by each({name}) groups by their elements"))
}
