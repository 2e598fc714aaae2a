//! Prints counts over time by the values of a field: a column per value, or a record per bucket and value.

use super::columns::aligned;
use super::{Screen, counted, duration_text, summary, time_text};
use crate::args::Output;
use crate::failure::Failure;
use serde_json::json;
use siltstone_proto::v1::{
    Cell, ColumnKind, CountByResponse, Table, TableColumn, TableRow, ValueCount, cell::Kind,
};
use std::iter::{once, successors};

pub(crate) fn print(screen: &mut Screen, output: Output, response: &CountByResponse) -> Result<(), Failure> {
    let values = &response.values;
    let bucket_count = values.iter().map(|value| value.series.len()).min().unwrap_or(0);
    let starts_ns = successors(Some(response.start_ns), |start_ns| start_ns.checked_add(response.step_ns));
    let buckets = starts_ns.take(bucket_count).enumerate();
    if output == Output::Table {
        aligned(&table_of(values, buckets), screen.style).iter().try_for_each(|line| screen.line(line))?;
    } else {
        let records = buckets.flat_map(|(bucket, start_ns)| {
            values.iter().map(move |value| {
                json!({"start": time_text(start_ns, 9), "value": value.value, "count": value.series[bucket]})
            })
        });
        screen.records(output, "start,value,count", records)?;
    }
    // Printed for every format, because the server may have widened the step.
    let shown = counted(values.iter().flat_map(|value| &value.series).sum(), "entry", "entries");
    let what = match response.step_ns {
        0 => shown,
        step_ns => format!("{shown} in buckets of {}", duration_text(step_ns)),
    };
    summary(screen, &what, response.info.as_ref())?;
    super::count::note_omitted(screen, response);
    Ok(())
}

fn table_of(values: &[ValueCount], buckets: impl Iterator<Item = (usize, i64)>) -> Table {
    let column = |name: &str, kind: ColumnKind| TableColumn {
        name: name.to_owned(),
        kind: kind.into(),
        ..TableColumn::default()
    };
    let columns = values.iter().map(|value| column(&value.value, ColumnKind::Aggregate));
    let rows = buckets.map(|(bucket, start_ns)| {
        let counts = values.iter().map(|value| Kind::IntValue(value.series[bucket] as i64));
        let cells = once(Kind::TimeNs(start_ns)).chain(counts).map(|kind| Cell { kind: Some(kind) });
        TableRow { cells: cells.collect() }
    });
    Table { columns: once(column("time", ColumnKind::Time)).chain(columns).collect(), rows: rows.collect() }
}
