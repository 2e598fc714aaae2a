//! Severities as loggers write them: words, letters and numbers.

mod line;
mod scale;

pub use line::is_only_a_level;
pub(crate) use line::{behind_time, klog, lowercase_at_start, of_plain};
pub use scale::SeverityScale;

use siltstone_core::Severity;

/// Parses a value that is only a severity: `warn`, `E`, `[Error]`, `INFO2`, `daemon.err`, `<3>`. Use
/// [`SeverityScale`] for plain numbers.
#[must_use]
pub fn of_text(text: &str) -> Option<Severity> {
    if let Some(severity) = usual(text.as_bytes()) {
        return Some(severity);
    }
    let text = text.trim();
    if let Some((severity, [])) = priority(text.as_bytes()) {
        return Some(severity);
    }
    let word = text.trim_matches(|letter: char| letter.is_ascii_punctuation() || letter == ' ');
    // The word after a facility or an enum name.
    let last = word.strip_prefix("SEVERITY_NUMBER_").or_else(|| word.rsplit('.').next()).unwrap_or(word);
    Severity::of_word(last).or_else(|| of_step(last))
}

/// Returns the severity that a record states by having none: Serilog's compact format omits `@l` for
/// information. Source: the Compact Log Event Format, "Reified properties".
pub fn implied_by_keys(has_key: impl Fn(&str) -> bool) -> Option<Severity> {
    (has_key("@t") && (has_key("@mt") || has_key("@m")) && !has_key("@l")).then_some(Severity::INFO)
}

/// Fast path for the level names that nearly all loggers use. They need no case folding, trimming or lookup.
const fn usual(word: &[u8]) -> Option<Severity> {
    match word {
        b"INFO" | b"info" => Some(Severity::INFO),
        b"DEBUG" | b"debug" => Some(Severity::DEBUG),
        b"WARN" | b"warn" => Some(Severity::WARN),
        b"ERROR" | b"error" => Some(Severity::ERROR),
        _ => None,
    }
}

/// Parses Go's slog offsets (`INFO+2`, `DEBUG-4`), which match OpenTelemetry's steps, and zap's numbered
/// verbose levels (`Level(-2)`).
fn of_step(text: &str) -> Option<Severity> {
    if text.starts_with("Level(-") {
        return Some(Severity::DEBUG);
    }
    let (name, step) = text.split_at(text.find(['+', '-'])?);
    let base = i8::try_from(Severity::of_word(name)?.number()).ok()?;
    let number = base.checked_add(step.parse().ok()?)?.clamp(1, Severity::MAX.cast_signed());
    Some(Severity::from_number(number.unsigned_abs()))
}

/// Parses a leading syslog, journald or kernel priority, which includes the facility: `<3>`, `<165>`. Also
/// returns the remaining text.
pub fn priority(text: &[u8]) -> Option<(Severity, &[u8])> {
    let digits = text.strip_prefix(b"<")?;
    let len = digits.iter().take(4).position(|byte| *byte == b'>')?;
    let (number, rest) = (str::from_utf8(&digits[..len]).ok()?.parse().ok()?, &digits[len + 1..]);
    if !digits[0].is_ascii_digit() || number > scale::PRIORITY_MAX {
        None
    } else {
        Some((scale::syslog(number)?, rest))
    }
}

#[cfg(test)]
#[path = "severity_test.rs"]
mod tests;
