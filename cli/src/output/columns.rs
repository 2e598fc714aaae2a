//! Prints the table that a query with a `stats` or `fields` stage returns.
//!
//! Not handled here: the layout of whole entries (`table`).

use super::text::{cut, harmless, padded, width_of};
use super::{Screen, TerminalStyle, counted, grouped, remarks_for_scripts, summary, time_text, truncated};
use crate::args::Output;
use crate::failure::Failure;
use siltstone_proto::v1::{AnswerInfo, Cell, ColumnKind, Table, TableRow, cell::Kind};
use siltstone_render::table::{cell_text, row_line};
use std::ops::Range;

const SEPARATOR: &str = "  ";

/// Text columns are not cut below this width, even if the terminal then wraps the lines.
const TEXT_WIDTH_MIN: usize = 12;

/// The magnitudes that are printed without an exponent. Others would be hidden, or show meaningless digits.
const FIXED_POINT: Range<f64> = 1e-7..1e15;

pub(crate) fn print(
    screen: &mut Screen,
    output: Output,
    table: &Table,
    info: Option<&AnswerInfo>,
) -> Result<(), Failure> {
    match output {
        Output::Json => table.rows.iter().try_for_each(|row| screen.line(&row_line(&table.columns, row)))?,
        Output::Raw => table.rows.iter().try_for_each(|row| screen.line(&tab_separated(row)))?,
        Output::Csv => {
            screen.csv(table.columns.iter().map(|column| &column.name))?;
            table.rows.iter().try_for_each(|row| screen.csv(row.cells.iter().map(cell_text)))?;
        }
        Output::Table => {
            aligned(table, screen.style).iter().try_for_each(|line| screen.line(line))?;
            summary(screen, &format!("{} shown", counted(table.rows.len() as u64, "row", "rows")), info)?;
        }
    }
    remarks_for_scripts(screen, output, info)?;
    for column in table.columns.iter().filter(|column| output != Output::Table && !column.unit.is_empty()) {
        screen.note(&harmless(&format!("note: the unit of {} is {}", column.name, column.unit)));
    }
    let approximate: Vec<_> = table
        .columns
        .iter()
        .filter(|column| column.approximate)
        .map(|column| harmless(&column.name))
        .collect();
    if !approximate.is_empty() {
        screen
            .note(&format!("note: approximate columns, estimated from sketches: {}", approximate.join(", ")));
    }
    truncated(screen, table.rows.len(), info)
}

/// Tabs and newlines within a cell are escaped, so that `cut` and `awk` find every cell.
fn tab_separated(row: &TableRow) -> String {
    row.cells.iter().map(|cell| harmless(&cell_text(cell)).into_owned()).collect::<Vec<_>>().join("\t")
}

/// One formatted column.
struct DisplayColumn {
    /// The name, followed by one text per row.
    texts: Vec<String>,
    width: usize,
    is_numeric: bool,
    /// Numbers and times are never cut.
    has_text: bool,
}

impl DisplayColumn {
    fn of(table: &Table, index: usize) -> Self {
        let column = &table.columns[index];
        let cells = || table.rows.iter().map(|row| row.cells.get(index));
        let values = || cells().filter_map(|cell| cell?.kind.as_ref());
        let decimals = values()
            .map(|kind| if let Kind::DoubleValue(number) = kind { decimals_of(*number) } else { 0 })
            .max()
            .unwrap_or(0);
        let zeros = if decimals > 0 { format!(".{}", "0".repeat(decimals)) } else { String::new() };
        let has_subseconds =
            values().any(|kind| matches!(kind, Kind::TimeNs(time_ns) if time_ns % 1_000_000_000 != 0));
        // Fields are not grouped or rounded, because they may be ids.
        let is_aggregate = column.kind() == ColumnKind::Aggregate;
        let text_of = |cell: &Cell| match cell.kind.as_ref()? {
            Kind::IntValue(number) if is_aggregate => Some(with_separators(&number.to_string()) + &zeros),
            Kind::DoubleValue(number) if is_aggregate => Some(rounded(*number, decimals)),
            Kind::TimeNs(time_ns) => Some(time_text(*time_ns, if has_subseconds { 3 } else { 0 })),
            _ => Some(harmless(&cell_text(cell)).into_owned()),
        };
        let unit = if column.unit.is_empty() { String::new() } else { format!(" ({})", column.unit) };
        let mut texts = vec![harmless(&format!("{}{unit}", column.name)).into_owned()];
        texts.extend(cells().map(|cell| cell.and_then(text_of).unwrap_or_else(|| "-".to_owned())));
        Self {
            width: texts.iter().map(|text| width_of(text)).max().unwrap_or(0),
            texts,
            is_numeric: values().all(|kind| matches!(kind, Kind::IntValue(_) | Kind::DoubleValue(_))),
            has_text: values().any(|kind| matches!(kind, Kind::StringValue(_))),
        }
    }

    fn text(&self, line: usize, is_last: bool) -> String {
        let text = cut(&self.texts[line], self.width);
        match (self.is_numeric, is_last) {
            (true, _) => " ".repeat(self.width.saturating_sub(width_of(&text))) + text.as_ref(),
            (false, true) => text.into_owned(),
            (false, false) => padded(&text, self.width),
        }
    }
}

/// Lays out the header and the rows. On a terminal, the widest text columns are cut until the table fits.
pub(super) fn aligned(table: &Table, style: TerminalStyle) -> Vec<String> {
    let mut columns: Vec<DisplayColumn> =
        (0..table.columns.len()).map(|index| DisplayColumn::of(table, index)).collect();
    if let Some(width) = style.width {
        let fits = |text_width: &usize| {
            let widths = columns
                .iter()
                .map(|column| if column.has_text { column.width.min(*text_width) } else { column.width });
            widths.map(|width| width + SEPARATOR.len()).sum::<usize>() <= width + SEPARATOR.len()
        };
        let text_width = (TEXT_WIDTH_MIN..=width).rev().find(fits).unwrap_or(TEXT_WIDTH_MIN);
        columns
            .iter_mut()
            .filter(|column| column.has_text)
            .for_each(|column| column.width = column.width.min(text_width));
    }
    let line = |line| {
        columns
            .iter()
            .enumerate()
            .map(|(at, column)| column.text(line, at + 1 == columns.len()))
            .collect::<Vec<_>>()
            .join(SEPARATOR)
    };
    std::iter::once(style.paint("1", &line(0))).chain((1..=table.rows.len()).map(line)).collect()
}

/// Returns the decimals that a number needs: three for a fraction, or more to show two significant digits.
fn decimals_of(number: f64) -> usize {
    if number.fract() == 0.0 || !FIXED_POINT.contains(&number.abs()) {
        return 0;
    }
    let exact = number.fract().abs().to_string().len() - "0.".len();
    exact.min((1.0 - number.abs().log10().floor()) as usize).max(3)
}

fn rounded(number: f64, decimals: usize) -> String {
    if number != 0.0 && !FIXED_POINT.contains(&number.abs()) {
        return format!("{number:.3e}");
    }
    with_separators(&format!("{number:.decimals$}"))
}

/// Adds thousands separators to a decimal number.
fn with_separators(number: &str) -> String {
    let (sign, digits) = number.split_at(usize::from(number.starts_with('-')));
    let (whole, fraction) = digits.split_at(digits.find('.').unwrap_or(digits.len()));
    whole.parse().map_or_else(|_| number.to_owned(), |whole| format!("{sign}{}{fraction}", grouped(whole)))
}

#[cfg(test)]
mod tests {
    use super::*;
    use siltstone_proto::v1::TableColumn;

    fn table() -> Table {
        let column = |name: &str, kind: ColumnKind| TableColumn {
            name: name.to_owned(),
            kind: kind.into(),
            ..TableColumn::default()
        };
        let row = |kinds: [Option<Kind>; 3]| TableRow { cells: kinds.map(|kind| Cell { kind }).into() };
        let text = |text: &str| Some(Kind::StringValue(text.to_owned()));
        Table {
            columns: vec![
                column("path", ColumnKind::Group),
                column("n", ColumnKind::Aggregate),
                column("p", ColumnKind::Aggregate),
            ],
            rows: vec![
                row([
                    text("/a\t\x1b[2J/long/path"),
                    Some(Kind::IntValue(12_345)),
                    Some(Kind::DoubleValue(-1_234.567_89)),
                ]),
                row([text("日本"), Some(Kind::IntValue(7)), Some(Kind::IntValue(2))]),
                row([None, Some(Kind::IntValue(1)), None]),
            ],
        }
    }

    fn lines(width: Option<usize>) -> Vec<String> {
        aligned(&table(), TerminalStyle { width, height: 40, is_coloured: false })
    }

    #[test]
    fn numbers_are_right_aligned_and_text_is_escaped() {
        let expected = [
            r"path                          n           p",
            r"/a\t\u{1b}[2J/long/path  12,345  -1,234.568",
            r"日本                          7       2.000",
            r"-                             1           -",
        ];
        assert_eq!(lines(None), expected);
        assert_eq!(lines(Some(43)), expected);
        assert_eq!(tab_separated(&table().rows[0]), "/a\\t\\u{1b}[2J/long/path\t12345\t-1234.56789");
    }

    #[test]
    fn only_text_is_cut_on_a_narrow_terminal() {
        assert_eq!(lines(Some(35))[1], r"/a\t\u{1b}[2J/…  12,345  -1,234.568");
        assert_eq!(lines(Some(5))[1], r"/a\t\u{1b}[…  12,345  -1,234.568");
    }

    #[test]
    fn a_column_has_its_unit_and_enough_decimals_for_its_smallest_number() {
        let texts = |numbers: &[f64]| {
            let column = TableColumn { unit: "s".to_owned(), ..table().columns.remove(2) };
            let row =
                |number: &f64| TableRow { cells: vec![Cell { kind: Some(Kind::DoubleValue(*number)) }] };
            DisplayColumn::of(&Table { columns: vec![column], rows: numbers.iter().map(row).collect() }, 0)
                .texts
        };
        assert_eq!(texts(&[0.003, 0.24, 999.999_9]), ["p (s)", "0.003", "0.240", "1,000.000"]);
        assert_eq!(texts(&[-0.000_741, 2.0]), ["p (s)", "-0.00074", "2.00000"]);
        assert_eq!(texts(&[0.0, 1.25e-12, 2e20]), ["p (s)", "0", "1.250e-12", "2.000e20"]);
    }
}
