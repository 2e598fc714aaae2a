//! Decides which lines continue the previous entry: undated lines after a dated one, and stack trace lines in any file.

use super::text::level_at_start;
use crate::limits::LINE_BYTES_MAX;
use siltstone_core::Severity;

/// An application writes the lines of an entry together. A line that the runtime received this much later starts another entry.
const LINE_GAP_NS_MAX: u64 = 500_000_000;

/// Beyond this many lines, an entry accepts only stack frames. Longer text is unlikely to come from a single log call.
const LINES_MAX: u64 = 500;

/// An entry that may get more lines.
#[derive(Clone, Copy, Debug)]
pub(super) struct OpenEntry {
    /// Whether it started with a timestamp.
    is_dated: bool,
    severity: Severity,
    trace: StackTraceState,
    /// When its last line was written, if the runtime recorded that.
    written_ns: Option<i64>,
}

/// The kind of stack trace seen so far, and its parser state.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum StackTraceState {
    None,
    /// Java, JavaScript, .NET, Ruby and similar: frames are indented.
    Indented,
    /// Frames are indented; the first unindented line is the exception message and ends the trace.
    Python,
    PythonEnd,
    /// Calls are unindented; their locations follow after a tab.
    Go,
    /// The next line is the panic message.
    RustMessage,
    Rust,
}

impl OpenEntry {
    pub(super) fn new(line: &[u8], is_dated: bool, severity: Severity, written_ns: Option<i64>) -> Self {
        let trace = match StackTraceState::of_first_line(line) {
            Some((trace, _)) => trace,
            None if is_category(line) => StackTraceState::Indented,
            None => StackTraceState::None,
        };
        Self { is_dated, severity, trace, written_ns }
    }

    /// Returns the state for a line that starts with a timestamp, and therefore not with a trace.
    pub(super) const fn dated(severity: Severity) -> Self {
        Self { is_dated: true, severity, trace: StackTraceState::None, written_ns: None }
    }

    /// Returns whether an undated line continues the entry. `lines` is the entry's line count; `bytes` is its size including this line.
    pub(super) fn takes(&mut self, line: &[u8], written_ns: Option<i64>, lines: u64, bytes: usize) -> bool {
        if bytes >= LINE_BYTES_MAX {
            return false;
        }
        // The line contained only a color reset.
        if line.trim_ascii().is_empty() {
            return true;
        }
        let is_frame = self.trace.goes_on(line);
        let is_at_once = self.written_ns.zip(written_ns).is_none_or(|(before, now)| now.abs_diff(before) < LINE_GAP_NS_MAX);
        let may_follow = self.is_dated && is_at_once && lines < LINES_MAX;
        let is_taken = is_frame || (may_follow && (line[0].is_ascii_whitespace() || !self.is_ended_by(line)));
        if is_taken {
            self.written_ns = written_ns;
        }
        is_taken
    }

    /// Returns whether an unindented line clearly starts another entry.
    fn is_ended_by(&self, line: &[u8]) -> bool {
        if line.starts_with(b"> ") || line.starts_with(b"$ ") {
            return true;
        }
        // A logged trace may also start with "Error:". After a line below warning level, that starts another entry.
        let is_trouble = |severity| severity >= Severity::ERROR && (Severity::TRACE..Severity::WARN).contains(&self.severity);
        match level_at_start(line) {
            Some((severity, is_of_logger)) => is_of_logger || is_trouble(severity),
            None => StackTraceState::of_first_line(line).is_some_and(|(_, severity)| is_trouble(severity)),
        }
    }
}

/// Returns the severity of an uncaught error from the first line of its trace.
pub(super) fn severity_of_trace(line: &[u8]) -> Option<Severity> {
    StackTraceState::of_first_line(line).map(|(_, severity)| severity)
}

impl StackTraceState {
    fn of_first_line(line: &[u8]) -> Option<(Self, Severity)> {
        const BEGINNINGS: [(&[u8], StackTraceState, Severity); 8] = [
            (b"Traceback (most recent call last)", StackTraceState::Python, Severity::ERROR),
            (b"panic: ", StackTraceState::Go, Severity::FATAL),
            (b"fatal error: ", StackTraceState::Go, Severity::FATAL),
            (b"SIGSEGV: ", StackTraceState::Go, Severity::FATAL),
            (b"Exception in thread ", StackTraceState::Indented, Severity::ERROR),
            (b"Unhandled ", StackTraceState::Indented, Severity::ERROR),
            (b"Uncaught ", StackTraceState::Indented, Severity::ERROR),
            (b"thread '", StackTraceState::Rust, Severity::ERROR),
        ];
        // Most lines start with the digits of a timestamp.
        line.first().filter(|first| first.is_ascii_alphabetic())?;
        let &(_, trace, severity) = BEGINNINGS.iter().find(|(beginning, ..)| line.starts_with(beginning))?;
        match trace {
            Self::Rust if memchr::memmem::find(line, b" panicked at ").is_none() => None,
            Self::Rust if line.ends_with(b":") => Some((Self::RustMessage, severity)),
            _ => Some((trace, severity)),
        }
    }

    /// Returns whether a line continues the trace or starts one.
    fn goes_on(&mut self, line: &[u8]) -> bool {
        let is_indented = line[0].is_ascii_whitespace();
        let begins = |beginnings: &[&[u8]]| beginnings.iter().any(|beginning| line.starts_with(beginning));
        let next = match self {
            Self::Python if is_indented => Self::Python,
            Self::Python => Self::PythonEnd,
            Self::PythonEnd if begins(&[b"Traceback (", b"During handling of the above", b"The above exception was"]) => Self::Python,
            Self::Go if is_indented || is_go_call(line) || begins(&[b"goroutine ", b"created by ", b"[signal ", b"exit status "]) => Self::Go,
            Self::RustMessage => Self::Rust,
            Self::Rust if is_indented || begins(&[b"note: ", b"stack backtrace:"]) => Self::Rust,
            Self::Indented if is_indented => Self::Indented,
            _ if is_indented && is_frame(line.trim_ascii_start()) => Self::Indented,
            Self::Indented if begins(&[b"Caused by: "]) => Self::Indented,
            _ => return false,
        };
        *self = next;
        true
    }
}

/// Matches `info: Microsoft.Hosting.Lifetime[14]`. .NET's console logger writes the message indented on the next line.
fn is_category(line: &[u8]) -> bool {
    let Some((level, category)) = line.split_at_checked(4) else { return false };
    let is_level = matches!(level, b"trce" | b"dbug" | b"info" | b"warn" | b"fail" | b"crit");
    is_level && category.starts_with(b": ") && category.ends_with(b"]") && !category[2..].contains(&b' ')
}

/// Matches a stack frame in most languages, after its indentation.
fn is_frame(line: &[u8]) -> bool {
    const BEGINNINGS: [&[u8]; 6] = [b"at ", b"from ", b"... ", b"File \"", b"Suppressed: ", b"--- End of "];
    BEGINNINGS.iter().any(|beginning| line.starts_with(beginning))
}

/// `main.(*Server).Serve(0xc000102000, {0x1, 0x2})`
fn is_go_call(line: &[u8]) -> bool {
    let Some(call) = line.strip_suffix(b")") else { return false };
    let name = call.split(|byte| *byte == b' ').next().unwrap_or_default();
    name.contains(&b'(') && name.contains(&b'.')
}
