//! Output formats: tables for terminals, JSON lines and CSV for scripts, and raw bodies for pipes.

pub(crate) mod changes;
pub(crate) mod columns;
pub(crate) mod count;
mod entry;
pub(crate) mod histogram;
pub(crate) mod patterns;
mod records;
pub(crate) mod rows;
pub(crate) mod series;
pub(crate) mod table;
mod text;
pub(crate) mod timeline;

pub(crate) use entry::unknown_fields;
pub(crate) use siltstone_render::time_text;
pub(crate) use text::printable;

use crate::args::Output;
use crate::failure::Failure;
use siltstone_proto::v1::AnswerInfo;
use std::io::{self, IsTerminal, Write};

/// Default columns and lines if the terminal size is unknown.
const SIZE_DEFAULT: (usize, usize) = (120, 40);

/// The size and colour support of the output.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) struct TerminalStyle {
    /// The width in columns, if the output is a terminal.
    pub width: Option<usize>,
    /// The height in lines.
    pub height: usize,
    /// Whether to use colours: the output is a terminal and `NO_COLOR` (no-color.org) is not set.
    pub is_coloured: bool,
}

impl TerminalStyle {
    /// Colours the text if colours are enabled.
    pub(crate) fn paint(self, code: &str, text: &str) -> String {
        if self.is_coloured && !text.is_empty() {
            format!("\x1b[{code}m{text}\x1b[0m")
        } else {
            text.to_owned()
        }
    }
}

/// The destination of command output.
pub(crate) struct Screen {
    out: Box<dyn Write + Send>,
    /// Its size and colour support.
    pub style: TerminalStyle,
}

impl Screen {
    /// Standard output.
    pub(crate) fn stdout() -> Self {
        let is_terminal = io::stdout().is_terminal();
        let of_shell =
            |name| std::env::var(name).ok().and_then(|text| text.parse().ok()).filter(|size| *size > 0);
        let (columns, lines) = terminal_size().unwrap_or(SIZE_DEFAULT);
        let style = TerminalStyle {
            width: is_terminal.then(|| of_shell("COLUMNS").unwrap_or(columns)),
            height: of_shell("LINES").unwrap_or(lines),
            is_coloured: is_terminal && std::env::var_os("NO_COLOR").is_none_or(|value| value.is_empty()),
        };
        Self { out: Box::new(io::BufWriter::new(io::stdout())), style }
    }

    pub(crate) fn line(&mut self, text: &str) -> Result<(), Failure> {
        self.bytes(text.as_bytes())?;
        self.bytes(b"\n")
    }

    /// Prints rows in left-aligned columns.
    pub(crate) fn table<const N: usize>(
        &mut self,
        head: [&str; N],
        rows: impl Iterator<Item = [String; N]>,
    ) -> Result<(), Failure> {
        let rows = rows.map(|row| row.map(|cell| printable(cell.as_bytes())));
        let rows = Vec::from_iter(std::iter::once(head.map(str::to_owned)).chain(rows));
        let width = |column: usize| rows.iter().map(|row| text::width_of(&row[column])).max().unwrap_or(0);
        let widths: [usize; N] = std::array::from_fn(width);
        rows.iter().try_for_each(|row| {
            let cells = Vec::from_iter(row.iter().zip(widths).map(|(cell, width)| text::padded(cell, width)));
            self.line(cells.join("  ").trim_end())
        })
    }

    pub(crate) fn json(&mut self, value: &serde_json::Value) -> Result<(), Failure> {
        self.line(&value.to_string())
    }

    pub(crate) fn bytes(&mut self, bytes: &[u8]) -> Result<(), Failure> {
        self.out.write_all(bytes).map_err(|error| write_failure(&error))
    }

    pub(crate) fn flush(&mut self) -> Result<(), Failure> {
        self.out.flush().map_err(|error| write_failure(&error))
    }

    /// Prints a message on standard error, so that standard output stays clean.
    pub(crate) fn note(&mut self, text: &str) {
        // Flush first, to keep the order when both streams go to the same terminal.
        let _ = self.out.flush();
        // `eprintln!` would panic if standard error is a closed pipe, as in `2>&1 | head`.
        let _ = writeln!(io::stderr(), "{text}");
    }

    /// Whether entries in this format are printed with their matches highlighted.
    pub(crate) fn shows_highlights(&self, output: Output) -> bool {
        self.style.is_coloured && output == Output::Table
    }

    /// See [`TerminalStyle::paint`].
    pub(crate) fn paint(&self, code: &str, text: &str) -> String {
        self.style.paint(code, text)
    }
}

fn terminal_size() -> Option<(usize, usize)> {
    let (lines, columns) = console::Term::stdout().size_checked()?;
    (lines > 0 && columns > 0).then(|| (usize::from(columns), usize::from(lines)))
}

/// A closed pipe (`| head`) ends the command without an error message.
fn write_failure(error: &io::Error) -> Failure {
    if error.kind() == io::ErrorKind::BrokenPipe {
        return Failure { message: String::new(), exit_code: 0 };
    }
    Failure::failed(format!("failed to write the output: {error}"))
}

/// Prints the summary line after a result, followed by the server's hints.
pub(crate) fn summary(screen: &mut Screen, what: &str, info: Option<&AnswerInfo>) -> Result<(), Failure> {
    screen.flush()?;
    let elapsed = info.map_or_else(String::new, |info| format!(" in {:.1} ms", info.elapsed_ms));
    let spread = info.and_then(|info| info.searched).filter(|searched| searched.indexers > 1);
    let spread = spread.map_or_else(String::new, |of| {
        format!("; {} indexers searched {}", of.indexers, counted(of.entries, "entry", "entries"))
    });
    screen.note(&format!("{what}{elapsed}{spread}"));
    if let Some(info) = info {
        remarks(screen, info);
    }
    Ok(())
}

/// Prints hints for non-table output, which has no summary. Without them, a misspelled namespace would look
/// like an empty result.
pub(crate) fn remarks_for_scripts(
    screen: &mut Screen,
    output: Output,
    info: Option<&AnswerInfo>,
) -> Result<(), Failure> {
    screen.flush()?;
    if let Some(info) = info.filter(|_| output != Output::Table) {
        remarks(screen, info);
    }
    Ok(())
}

/// Prints the server's hints and notes about the query.
pub(crate) fn remarks(screen: &mut Screen, info: &AnswerInfo) {
    degraded(screen, info);
    if info.ran_on == "gpu" {
        screen.note("note: searched on the GPU pool");
    }
    for hint in &info.hints {
        screen.note(&format!("hint: {}", printable(hint.as_bytes())));
    }
    if info.patterns_waiting > 0 {
        let what = counted(info.patterns_waiting, "pattern has", "patterns have");
        screen.note(&format!(
            "note: {what} no vector yet and can only be ranked by keywords; use --wait-vectors to wait"
        ));
    }
    for name in &info.unknown_namespaces {
        screen.note(&format!(
            "note: there is no namespace {name:?}; `count -n '*' --by namespace` lists the namespaces that \
             have entries"
        ));
    }
}

/// Reports that the limit of a search cut its result after `rows` rows. Printed for every output format, so
/// that no script misses rows silently.
pub(crate) fn truncated(screen: &mut Screen, rows: usize, info: Option<&AnswerInfo>) -> Result<(), Failure> {
    screen.flush()?;
    if info.is_some_and(|info| info.truncated) {
        let advice = if rows < siltstone_query::LIMIT_MAX as usize {
            "raise --limit"
        } else {
            "--limit cannot be higher, so narrow the query"
        };
        let rows = counted(rows as u64, "row", "rows");
        screen.note(&format!(
            "truncated: the result has more than {rows}; {advice}, or use `siltstone export` to get all \
             matching entries"
        ));
    }
    Ok(())
}

/// Age at which a view is reported as stale. Longer than a leader election in the metadata group.
const OLD_VIEW_MS: u64 = 10_000;

/// Reports why a query took a slower path than usual or may lack the newest entries. Printed for every output
/// format.
fn degraded(screen: &mut Screen, info: &AnswerInfo) {
    if info.view_age_ms >= OLD_VIEW_MS {
        screen.note(&format!(
            "degraded: the server has had no contact with the metadata group for {} s; newer entries are \
             missing",
            info.view_age_ms / 1_000
        ));
    }
    for reason in &info.degraded {
        screen.note(&format!("degraded: {}", printable(reason.as_bytes())));
    }
}

/// Formats a duration in the largest unit that divides it exactly: `30s`, `5m`, `1h`, `250ms`.
pub(crate) fn duration_text(ns: i64) -> String {
    let units = [
        ("d", 86_400_000_000_000),
        ("h", 3_600_000_000_000),
        ("m", 60_000_000_000),
        ("s", 1_000_000_000),
        ("ms", 1_000_000),
        ("us", 1_000),
        ("ns", 1),
    ];
    let unit = units.into_iter().find(|(_, unit_ns)| ns != 0 && ns % unit_ns == 0);
    unit.map_or_else(|| "0s".to_owned(), |(name, unit_ns)| format!("{}{name}", ns / unit_ns))
}

/// `1 entry`, `2,345 entries`.
pub(crate) fn counted(count: u64, one: &str, many: &str) -> String {
    format!("{} {}", grouped(count), if count == 1 { one } else { many })
}

/// Formats a number with thousands separators.
pub(crate) fn grouped(number: u64) -> String {
    let digits = number.to_string();
    let mut text = String::with_capacity(digits.len() + digits.len() / 3);
    for (at, digit) in digits.chars().enumerate() {
        if at > 0 && (digits.len() - at).is_multiple_of(3) {
            text.push(',');
        }
        text.push(digit);
    }
    text
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn numbers_are_grouped_by_thousands() {
        let texts: Vec<_> = [0, 12, 123, 1_234, 237_764, 1_000_000].map(grouped).into();
        assert_eq!(texts, ["0", "12", "123", "1,234", "237,764", "1,000,000"]);
    }

    #[test]
    fn durations_are_whole_numbers_of_a_unit() {
        let texts: Vec<_> =
            [0, 30_000_000_000, 300_000_000_000, 5_400_000_000_000, 172_800_000_000_000, 250_000_000, 7]
                .map(duration_text)
                .into();
        assert_eq!(texts, ["0s", "30s", "5m", "90m", "2d", "250ms", "7ns"]);
    }

    #[test]
    fn times_are_rfc_3339() {
        assert_eq!(time_text(1_674_982_122_424_000_000, 3), "2023-01-29T08:48:42.424Z");
        assert_eq!(time_text(-1, 9), "1969-12-31T23:59:59.999999999Z");
        assert_eq!(time_text(i64::MIN, 9), "1677-09-21T00:12:43.145224192Z");
    }
}
