//! Severities as loggers write them: words, letters and numbers.

mod line;
mod scale;

pub use line::of_line;
pub use line::{behind_time, is_only_a_level, of_plain};
pub use scale::Scale;

use siltstone_core::Severity;

/// The severity that a value means which is nothing but that: `warn`, `E`, `[Error]`, `INFO2`, `daemon.err`, `<3>`. Plain numbers are for [`Scale`].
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
    // The word behind a facility or an enumeration's name.
    let last = word.strip_prefix("SEVERITY_NUMBER_").or_else(|| word.rsplit('.').next()).unwrap_or(word);
    Severity::of_word(last).or_else(|| of_step(last))
}

/// The severity of a word that nearly all loggers have. Most levels are one of these, and nothing is to be lowered, cut or looked up for them.
const fn usual(word: &[u8]) -> Option<Severity> {
    match word {
        b"INFO" | b"info" => Some(Severity::INFO),
        b"DEBUG" | b"debug" => Some(Severity::DEBUG),
        b"WARN" | b"warn" => Some(Severity::WARN),
        b"ERROR" | b"error" => Some(Severity::ERROR),
        _ => None,
    }
}

/// Go's slog has steps between its levels, which are OpenTelemetry's: `INFO+2`, `DEBUG-4`. Its zap numbers what is more verbose: `Level(-2)`.
fn of_step(text: &str) -> Option<Severity> {
    if text.starts_with("Level(-") {
        return Some(Severity::DEBUG);
    }
    let (name, step) = text.split_at(text.find(['+', '-'])?);
    let base = i8::try_from(Severity::of_word(name)?.number()).ok()?;
    let number = base.checked_add(step.parse().ok()?)?.clamp(1, Severity::MAX.cast_signed());
    Some(Severity::from_number(number.unsigned_abs()))
}

/// The severity of the priority of syslog, journald and the kernel, facility included, that a text begins with: `<3>`, `<165>`. Gives what stands
/// behind it.
pub fn priority(text: &[u8]) -> Option<(Severity, &[u8])> {
    let digits = text.strip_prefix(b"<")?;
    let len = digits.iter().take(4).position(|byte| *byte == b'>')?;
    let (number, rest) = (str::from_utf8(&digits[..len]).ok()?.parse().ok()?, &digits[len + 1..]);
    if !digits[0].is_ascii_digit() || number > scale::PRIORITY_MAX { None } else { Some((scale::syslog(number)?, rest)) }
}

#[cfg(test)]
#[path = "severity_test.rs"]
mod tests;
