//! Times as people and programs write them, in nanoseconds since the Unix epoch.
//!
//! What is deliberately not here: guesses. A time whose zone, year or day cannot be known is told as such, because it would be wrong by hours or
//! months.

mod calendar;
mod clock;
mod number;
mod spelled;
mod start;
mod zone;

use crate::plain::Plain;
use std::str::FromStr;
use zone::Zone;

/// The unit of a numeric timestamp.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum TimeUnit {
    /// Seconds.
    Seconds,
    /// Milliseconds.
    Millis,
    /// Microseconds.
    Micros,
    /// Nanoseconds.
    Nanos,
}

impl TimeUnit {
    /// How many nanoseconds it has.
    pub const fn ns(self) -> i64 {
        match self {
            Self::Seconds => 1_000_000_000,
            Self::Millis => 1_000_000,
            Self::Micros => 1_000,
            Self::Nanos => 1,
        }
    }

    /// The unit that a key's name says.
    pub fn of_key(key: &str) -> Option<Self> {
        key.rsplit_once('_').and_then(|(_, suffix)| suffix.parse().ok())
    }

    /// The unit that a number's size suggests: a date between 1973 and 5138 in each unit but for the smallest. Below 10¹¹ seconds, below 10¹⁴
    /// milliseconds, below 10¹⁷ microseconds, else nanoseconds.
    pub const fn of_magnitude(number: u128) -> Self {
        match number {
            0..100_000_000_000 => Self::Seconds,
            100_000_000_000..100_000_000_000_000 => Self::Millis,
            100_000_000_000_000..100_000_000_000_000_000 => Self::Micros,
            _ => Self::Nanos,
        }
    }
}

/// The name is not a unit of time.
#[derive(Clone, PartialEq, Eq, Debug, thiserror::Error)]
#[error("unknown time unit {unit:?}: expected s, ms, us or ns")]
pub struct UnknownUnit {
    unit: String,
}

impl FromStr for TimeUnit {
    type Err = UnknownUnit;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        match text {
            "s" => Ok(Self::Seconds),
            "ms" => Ok(Self::Millis),
            "us" => Ok(Self::Micros),
            "ns" => Ok(Self::Nanos),
            _ => Err(UnknownUnit { unit: text.to_owned() }),
        }
    }
}

pub use number::{timestamp_from_float, timestamp_from_number};

/// What a text tells as a time.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Stamp {
    /// Nanoseconds since the Unix epoch.
    At(i64),
    /// A time in a zone that is not known, or that several countries call by this name: a guess would be wrong by hours.
    UnknownZone,
    /// No time, or one that cannot be known: it lies outside the years 1677 to 2262, lacks its year, or its day and month can be swapped.
    Unreadable,
}

impl Stamp {
    /// The time, if it is known.
    #[must_use]
    pub const fn ns(self) -> Option<i64> {
        match self {
            Self::At(ns) => Some(ns),
            Self::UnknownZone | Self::Unreadable => None,
        }
    }
}

/// Reads a whole text as a time, or as a number of `unit`s. A time without a year is the one nearest to `reference_ns`, and unreadable without that.
/// A time without a zone is UTC.
#[must_use]
pub fn timestamp_from_text(text: &str, unit: Option<TimeUnit>, reference_ns: Option<i64>) -> Stamp {
    let text = text.trim();
    // As .NET long wrote times in JSON.
    let text = text.strip_prefix("/Date(").and_then(|text| text.strip_suffix(")/")).unwrap_or(text);
    let plainest = spelled::plainest(text.as_bytes());
    if plainest.is_none()
        && let Some(ns) = timestamp_from_number(text, unit)
    {
        return Stamp::At(ns);
    }
    let bytes = text.as_bytes();
    let written = plainest.or_else(|| spelled::spelled(bytes, reference_ns)).or_else(|| spelled::digits_alone(bytes));
    let Some((written, rest)) = written else { return Stamp::Unreadable };
    let is_zone = |word: &[u8]| word.len() <= 5 && word.iter().all(u8::is_ascii_alphabetic);
    match (written.zone, rest.trim_ascii_start()) {
        // An offset may be explained: +0500 YEKT, GMT+0100 (Central European Standard Time).
        (_, [] | [b'(', .., b')']) => written.stamp(reference_ns),
        (Zone::East(_), word) if is_zone(word) => written.stamp(reference_ns),
        (Zone::Unsaid, word) if word.len() < rest.len() && is_zone(word) => Stamp::UnknownZone,
        _ => Stamp::Unreadable,
    }
}

/// Reads a time that a line begins with as most do, `2026-03-02T04:02:21`, with the number of its bytes. `None` for any other line.
#[inline]
pub fn plainest_at_start(line: &[u8], reference_ns: Option<i64>) -> Option<(Stamp, usize)> {
    let (written, rest) = spelled::plainest(line).filter(|(_, rest)| start::ends(rest))?;
    Some((written.stamp(reference_ns), line.len() - rest.len()))
}

/// Reads the time that a line begins with, perhaps behind a bracket, a level, a process, a syslog priority or a colour; in an access log behind host,
/// identity and user. Gives it with the number of bytes up to its end, a bracket that closes there included. `None` when the line begins with
/// something else; a time that cannot be known is one all the same. Whole numbers alone are not taken for times.
#[must_use]
pub fn timestamp_at_start(line: &[u8], reference_ns: Option<i64>) -> Option<(Stamp, usize)> {
    let plainest = plainest_at_start(line, reference_ns);
    if plainest.is_some() {
        return plainest;
    }
    match Plain::of(line) {
        None => start::find(line, reference_ns).map(|(stamp, rest)| (stamp, line.len() - rest.len())),
        Some(plain) => {
            let (stamp, rest) = start::find(plain.bytes(), reference_ns)?;
            Some((stamp, plain.bytes_of_line(plain.bytes().len() - rest.len())))
        }
    }
}

#[cfg(test)]
#[path = "timestamp_test.rs"]
mod tests;

#[cfg(test)]
#[path = "line_test.rs"]
mod line_tests;

#[cfg(test)]
#[path = "spelling_test.rs"]
mod spelling_tests;
