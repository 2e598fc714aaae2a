//! How answers look: tables for people, JSON lines for scripts, raw bodies for pipes.

pub(crate) mod changes;
pub(crate) mod count;
mod entry;
pub(crate) mod histogram;
pub(crate) mod patterns;
pub(crate) mod rows;
pub(crate) mod table;
mod text;

pub(crate) use entry::unknown_fields;
pub(crate) use siltstone_render::time_text;
pub(crate) use text::printable;

use crate::args::Output;
use crate::failure::Failure;
use siltstone_proto::v1::AnswerInfo;
use std::io::{self, IsTerminal, Write};

/// Columns and lines of a screen that does not say how large it is.
const SIZE_DEFAULT: (usize, usize) = (120, 40);

/// What a screen can show.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) struct Look {
    /// Columns, where lines must fit into them: on a terminal.
    pub width: Option<usize>,
    /// Lines.
    pub height: usize,
    /// Whether colours are welcome: a terminal, and no NO_COLOR (no-color.org).
    pub is_coloured: bool,
}

impl Look {
    /// Text in a colour, where colours are welcome.
    pub(crate) fn paint(self, code: &str, text: &str) -> String {
        if self.is_coloured && !text.is_empty() { format!("\x1b[{code}m{text}\x1b[0m") } else { text.to_owned() }
    }
}

/// Where answers go.
pub(crate) struct Screen {
    out: Box<dyn Write + Send>,
    /// What can be shown there.
    pub look: Look,
}

impl Screen {
    /// Standard output.
    pub(crate) fn stdout() -> Self {
        let is_terminal = io::stdout().is_terminal();
        let of_shell = |name| std::env::var(name).ok().and_then(|text| text.parse().ok()).filter(|size| *size > 0);
        let (columns, lines) = terminal_size().unwrap_or(SIZE_DEFAULT);
        let look = Look {
            width: is_terminal.then(|| of_shell("COLUMNS").unwrap_or(columns)),
            height: of_shell("LINES").unwrap_or(lines),
            is_coloured: is_terminal && std::env::var_os("NO_COLOR").is_none_or(|value| value.is_empty()),
        };
        Self { out: Box::new(io::BufWriter::new(io::stdout())), look }
    }

    pub(crate) fn line(&mut self, text: &str) -> Result<(), Failure> {
        self.bytes(text.as_bytes())?;
        self.bytes(b"\n")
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

    /// A remark for people, on standard error, so that standard output stays clean.
    pub(crate) fn note(&mut self, text: &str) {
        // What was answered so far stands before the remark, also when both go to one terminal.
        let _ = self.out.flush();
        eprintln!("{text}");
    }

    /// As [`Look::paint`].
    pub(crate) fn paint(&self, code: &str, text: &str) -> String {
        self.look.paint(code, text)
    }
}

fn terminal_size() -> Option<(usize, usize)> {
    let (lines, columns) = console::Term::stdout().size_checked()?;
    (lines > 0 && columns > 0).then(|| (usize::from(columns), usize::from(lines)))
}

/// A reader that has gone away (`| head`) is no failure worth a message, but the work ends.
fn write_failure(error: &io::Error) -> Failure {
    if error.kind() == io::ErrorKind::BrokenPipe {
        return Failure { message: String::new(), exit_code: 0 };
    }
    Failure::failed(format!("write the answer: {error}"))
}

/// The line under an answer, and what the server remarked.
pub(crate) fn summary(screen: &mut Screen, what: &str, info: Option<&AnswerInfo>) -> Result<(), Failure> {
    screen.flush()?;
    let elapsed = info.map_or_else(String::new, |info| format!(" in {:.1} ms", info.elapsed_ms));
    let spread = info.and_then(|info| info.searched).filter(|searched| searched.indexers > 1);
    let spread = spread.map_or_else(String::new, |of| format!("; {} indexers searched {}", of.indexers, counted(of.entries, "entry", "entries")));
    screen.note(&format!("{what}{elapsed}{spread}"));
    if let Some(info) = info {
        remarks(screen, info);
    }
    Ok(())
}

/// A table has its remarks in its summary. Other output needs them too: of a misspelled namespace it says only that there is nothing.
pub(crate) fn remarks_for_scripts(screen: &mut Screen, output: Output, info: Option<&AnswerInfo>) -> Result<(), Failure> {
    screen.flush()?;
    if let Some(info) = info.filter(|_| output != Output::Table) {
        remarks(screen, info);
    }
    Ok(())
}

/// What the server remarked about the query.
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
        screen.note(&format!("note: {what} no vector yet and rank by words alone; --wait-vectors waits for them"));
    }
    for name in &info.unknown_namespaces {
        screen.note(&format!("note: there is no namespace {name:?}; `siltstone status` lists those that are there"));
    }
}

/// A view is told to be old from this age on: longer than an election of the metadata group takes.
const OLD_VIEW_MS: u64 = 10_000;

/// Why the answer took a longer way than it should, or may lack the newest entries: told whoever reads the answer.
pub(crate) fn degraded(screen: &mut Screen, info: &AnswerInfo) {
    if info.view_age_ms >= OLD_VIEW_MS {
        screen.note(&format!("degraded: the server has not heard its metadata group for {} s; newer entries are missing", info.view_age_ms / 1_000));
    }
    for reason in &info.degraded {
        screen.note(&format!("degraded: {}", printable(reason.as_bytes())));
    }
}

/// A duration in the largest unit that it is a whole number of: `30s`, `5m`, `1h`, `250ms`.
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

/// A number with a comma between each three digits.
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
        let texts: Vec<_> = [0, 30_000_000_000, 300_000_000_000, 5_400_000_000_000, 172_800_000_000_000, 250_000_000, 7].map(duration_text).into();
        assert_eq!(texts, ["0s", "30s", "5m", "90m", "2d", "250ms", "7ns"]);
    }

    #[test]
    fn times_are_rfc_3339() {
        assert_eq!(time_text(1_674_982_122_424_000_000, 3), "2023-01-29T08:48:42.424Z");
        assert_eq!(time_text(-1, 9), "1969-12-31T23:59:59.999999999Z");
        assert_eq!(time_text(i64::MIN, 9), "1677-09-21T00:12:43.145224192Z");
    }
}
