//! Prints entries in the requested output format.

use super::Screen;
use super::entry::field;
use super::records::value_text;
use super::table::{Table, TableItem};
use crate::args::Output;
use crate::failure::Failure;
use serde_json::json;
use siltstone_render::csv::ENTRY_COLUMNS;
use siltstone_render::row_json;

/// Prints the header of CSV output. It is separate because a tail prints entries repeatedly.
pub(crate) fn print_header(
    screen: &mut Screen,
    output: Output,
    table: &Table,
    items: &[TableItem<'_>],
) -> Result<(), Failure> {
    if output != Output::Csv {
        return Ok(());
    }
    let mut names = csv_members(items);
    names.extend(csv_fields(table));
    screen.csv(names)
}

/// The JSON members that become CSV columns: those of an export, and what a table shows in addition.
fn csv_members<'n>(items: &[TableItem<'_>]) -> Vec<&'n str> {
    let rows = || items.iter().filter_map(|item| item.row());
    let mut names = ENTRY_COLUMNS.to_vec();
    if rows().any(|row| row.ranks.is_some()) {
        names.extend(["score", "pattern_count"]);
    }
    names.extend(rows().any(|row| row.distance.is_some()).then_some("distance"));
    names.extend(items.iter().any(|item| matches!(item, TableItem::Match(_))).then_some("match"));
    names
}

fn csv_fields(table: &Table) -> impl Iterator<Item = &str> {
    table.fields.iter().map(String::as_str).filter(|name| !ENTRY_COLUMNS.contains(name))
}

/// Prints entries. A table may use `height` terminal lines.
pub(crate) fn print(
    screen: &mut Screen,
    output: Output,
    table: &mut Table,
    items: &[TableItem<'_>],
    height: usize,
) -> Result<(), Failure> {
    if output == Output::Table {
        return table.lines(items, height).iter().try_for_each(|line| screen.line(line));
    }
    let members = csv_members(items);
    for item in items {
        let Some(row) = item.row() else { continue };
        if output == Output::Raw {
            screen.bytes(&row.body)?;
            screen.bytes(b"\n")?;
            continue;
        }
        let mut object = row_json(row);
        if let TableItem::Match(_) | TableItem::Near(_) = item {
            object["match"] = json!(matches!(item, TableItem::Match(_)));
        }
        if output == Output::Csv {
            let fields = csv_fields(table).map(|name| field(row, name).unwrap_or_default());
            screen.csv(members.iter().map(|name| value_text(&object[*name])).chain(fields))?;
        } else {
            screen.json(&object)?;
        }
    }
    Ok(())
}
