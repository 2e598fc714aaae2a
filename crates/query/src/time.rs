//! Parsing of user-written times.
//!
//! Supported: RFC 3339 (`2026-01-02T03:04:05Z`, `2026-01-02 03:04:05+01:00`), optionally without an offset
//! (UTC) or truncated to a minute, hour, day or month; the most recent `21:10` or `12-24 21:10:05Z`, as
//! printed on narrow terminals; Unix time in seconds, milliseconds, microseconds or nanoseconds
//! (distinguished by length); `now`, `today` and `yesterday` (UTC days); a time ago (`15m`, `1h30m`,
//! `2 days ago`); `now-15m` and `now+1h`. Not supported: time zone names, and anything that depends on the
//! local environment.

use crate::expr::TimeRange;
use jiff::Timestamp;
use jiff::civil::{Date, DateTime};
use jiff::tz::TimeZone;
use siltstone_core::ErrorKind;

pub(crate) const SECOND_NS: i64 = 1_000_000_000;
const MINUTE_NS: i64 = 60 * SECOND_NS;
pub(crate) const HOUR_NS: i64 = 60 * MINUTE_NS;
pub(crate) const DAY_NS: i64 = 24 * HOUR_NS;

/// An error in parsing a time.
#[derive(Clone, PartialEq, Eq, Debug, thiserror::Error)]
pub enum TimeError {
    #[error("the time is empty")]
    Empty,
    #[error("{text:?} is not a date, a time, a duration or a Unix timestamp")]
    Unknown { text: String },
    #[error("{text:?} is not a valid date or time of day")]
    Nonexistent { text: String },
    #[error("{text} is ambiguous: add a unit, as in {text}m")]
    NoUnit { text: String },
    #[error("{text:?} exceeds the maximum duration of 290 years")]
    TooLong { text: String },
    #[error("{text:?} is outside the years 1678 to 2261")]
    OutOfRange { text: String },
}

impl TimeError {
    /// Returns the error kind.
    #[must_use]
    pub const fn kind(&self) -> ErrorKind {
        ErrorKind::InvalidInput
    }
}

/// Parses a time into nanoseconds since the Unix epoch. For a period such as a day or a minute, returns its
/// start. Relative times count from `now_ns`.
pub fn parse_time(text: &str, now_ns: i64) -> Result<i64, TimeError> {
    parse_time_span(text, now_ns).map(|span| span.start_ns)
}

/// Parses the whole period that a text denotes: a date is a day, with `T12` an hour, and with `T12:30` a
/// minute. `now` is one nanosecond.
pub fn parse_time_span(text: &str, now_ns: i64) -> Result<TimeRange, TimeError> {
    let text = text.trim();
    let out_of_range = || TimeError::OutOfRange { text: text.to_owned() };
    let too_long = || TimeError::TooLong { text: text.to_owned() };
    let span = |start_ns: i64, length_ns: i64| {
        let end_ns = start_ns.checked_add(length_ns).ok_or_else(out_of_range)?;
        Ok(TimeRange { start_ns, end_ns })
    };
    if text.is_empty() {
        return Err(TimeError::Empty);
    }
    let today_ns = now_ns.div_euclid(DAY_NS).checked_mul(DAY_NS).ok_or_else(out_of_range)?;
    match text {
        "now" => return span(now_ns, 1),
        "today" => return span(today_ns, DAY_NS),
        "yesterday" => return span(today_ns.checked_sub(DAY_NS).ok_or_else(out_of_range)?, DAY_NS),
        _ => {}
    }
    if let Some(ahead) = text.strip_prefix("now+") {
        let ahead_ns = duration_ns(ahead).ok_or_else(|| unknown(text))?.ok_or_else(too_long)?;
        return span(now_ns.checked_add(ahead_ns).ok_or_else(out_of_range)?, 1);
    }
    let ago = text.strip_prefix("now-").or_else(|| text.strip_suffix("ago")).unwrap_or(text);
    if let Some(ago_ns) = duration_ns(ago) {
        return span(ago_ns.and_then(|ago_ns| now_ns.checked_sub(ago_ns)).ok_or_else(too_long)?, 1);
    }
    if text.bytes().all(|byte| byte.is_ascii_digit() || byte == b'.') {
        let (start_ns, length_ns) = unix_time(text)?;
        return span(start_ns, length_ns);
    }
    if !text.starts_with(|first: char| first.is_ascii_digit()) || text.contains('[') {
        return Err(unknown(text));
    }
    if let Some(month) = month(text) {
        return month.ok_or_else(|| TimeError::Nonexistent { text: text.to_owned() });
    }
    let (start, length_ns) = last_time(text, now_ns).map_or_else(|| civil_time(text), Ok)?;
    let start_ns = i64::try_from(start.as_nanosecond()).map_err(|_| out_of_range())?;
    span(start_ns, length_ns)
}

/// Parses `2026-01`. Returns `None` for any other format, and `Some(None)` for an invalid month.
fn month(text: &str) -> Option<Option<TimeRange>> {
    let (year, month) = text.split_once('-').filter(|(year, month)| year.len() == 4 && month.len() == 2)?;
    let (year, month): (i16, i8) = (year.parse().ok()?, month.parse().ok()?);
    let start_ns = |date: Date| {
        i64::try_from(TimeZone::UTC.to_timestamp(date.at(0, 0, 0, 0)).ok()?.as_nanosecond()).ok()
    };
    let first = Date::new(year, month, 1).ok();
    Some(first.and_then(|first| {
        Some(TimeRange {
            start_ns: start_ns(first)?,
            end_ns: start_ns(first.last_of_month().tomorrow().ok()?)?,
        })
    }))
}

fn unknown(text: &str) -> TimeError {
    TimeError::Unknown { text: text.to_owned() }
}

/// Returns the most recent `21:10` or `12-24 21:10`, and its precision. Returns `None` for any other format.
fn last_time(text: &str, now_ns: i64) -> Option<(Timestamp, i64)> {
    let has_shape = |shape: &str| {
        let is_like =
            |(byte, like): (u8, u8)| if like == b'0' { byte.is_ascii_digit() } else { byte == like };
        text.len() >= shape.len() && text.bytes().zip(shape.bytes()).all(is_like)
    };
    let now = Timestamp::from_nanosecond(i128::from(now_ns)).ok()?;
    let today = TimeZone::UTC.to_datetime(now).date();
    let [latest, before] = if has_shape("00:00") {
        [format!("{today}T{text}"), format!("{}T{text}", today.yesterday().ok()?)]
    } else if has_shape("00-00 00:00") {
        [format!("{}-{text}", today.year()), format!("{}-{text}", today.year() - 1)]
    } else {
        return None;
    };
    civil_time(&latest).ok().filter(|(time, _)| *time <= now).or_else(|| civil_time(&before).ok())
}

/// Parses a date with an optional time. Also returns its precision.
fn civil_time(text: &str) -> Result<(Timestamp, i64), TimeError> {
    let at_utc = |time: DateTime| TimeZone::UTC.to_timestamp(time);
    let length_ns = precision_ns(text);
    let parsed = if text.len() <= "2026-01-02".len() {
        text.parse::<Date>().and_then(|date| at_utc(date.at(0, 0, 0, 0)))
    } else {
        text.parse::<Timestamp>().or_else(|_| text.parse::<DateTime>().and_then(at_utc))
    };
    let is_date_shaped = text.as_bytes().get(4) == Some(&b'-');
    parsed.map(|time| (time, length_ns)).map_err(|_| {
        if is_date_shaped { TimeError::Nonexistent { text: text.to_owned() } } else { unknown(text) }
    })
}

/// Returns the precision: a day for a date, an hour without minutes, a minute without seconds, otherwise the
/// last digit.
fn precision_ns(text: &str) -> i64 {
    let Some((_, clock)) = text.split_once(['T', 't', ' ']) else { return DAY_NS };
    let clock = clock.split(['Z', 'z', '+', '-']).next().unwrap_or(clock);
    match clock.split_once(['.', ',']) {
        Some((_, fraction)) => fraction_unit_ns(fraction.len()),
        None => match clock.bytes().filter(u8::is_ascii_digit).count() {
            ..=2 => HOUR_NS,
            3..=4 => MINUTE_NS,
            _ => SECOND_NS,
        },
    }
}

/// Returns the unit of the last digit of a fraction with this many digits.
fn fraction_unit_ns(digits: usize) -> i64 {
    10_i64.pow(9 - u32::try_from(digits.min(9)).unwrap_or(9))
}

/// Parses Unix time and returns it with its unit. The digit counts allow seconds up to the year 5138, and
/// finer units from 1973 on.
fn unix_time(text: &str) -> Result<(i64, i64), TimeError> {
    let out_of_range = || TimeError::OutOfRange { text: text.to_owned() };
    if let Some((seconds, fraction)) = text.split_once('.') {
        if fraction.is_empty() || fraction.len() > 9 || fraction.contains('.') || seconds.len() < 9 {
            return Err(unknown(text));
        }
        let seconds: i64 = seconds.parse().map_err(|_| out_of_range())?;
        let unit_ns = fraction_unit_ns(fraction.len());
        let fraction: i64 = fraction.parse().map_err(|_| unknown(text))?;
        let start_ns =
            seconds.checked_mul(SECOND_NS).and_then(|start_ns| start_ns.checked_add(fraction * unit_ns));
        return Ok((start_ns.ok_or_else(out_of_range)?, unit_ns));
    }
    let number: i64 = text.parse().map_err(|_| out_of_range())?;
    let unit_ns = match text.len() {
        // 0 is the epoch. Other short numbers are more likely durations without a unit than times in 1970.
        1 if number == 0 => SECOND_NS,
        ..9 => return Err(TimeError::NoUnit { text: text.to_owned() }),
        9..=11 => SECOND_NS,
        12..=14 => 1_000_000,
        15..=17 => 1_000,
        _ => 1,
    };
    Ok((number.checked_mul(unit_ns).ok_or_else(out_of_range)?, unit_ns))
}

/// Parses `1h30m`, `15 min` or `2 days`. Returns `None` for anything else, including a missing unit, and
/// `Some(None)` on overflow.
pub(crate) fn duration_ns(text: &str) -> Option<Option<i64>> {
    let mut rest = text.trim();
    let mut total_ns = Some(0_i64);
    if rest.is_empty() {
        return None;
    }
    while !rest.is_empty() {
        let digits = rest.find(|character: char| !character.is_ascii_digit())?;
        let (number, after) = rest.split_at(digits);
        let after = after.trim_start();
        let letters = after.find(|character: char| !character.is_ascii_alphabetic()).unwrap_or(after.len());
        let (unit, after) = after.split_at(letters);
        let unit_ns = match unit {
            "ns" => 1,
            "us" => 1_000,
            "ms" => 1_000_000,
            "s" | "sec" | "secs" | "second" | "seconds" => SECOND_NS,
            "m" | "min" | "mins" | "minute" | "minutes" => MINUTE_NS,
            "h" | "hr" | "hrs" | "hour" | "hours" => HOUR_NS,
            "d" | "day" | "days" => DAY_NS,
            "w" | "week" | "weeks" => 7 * DAY_NS,
            _ => return None,
        };
        if number.is_empty() {
            return None;
        }
        let part_ns = number.parse::<i64>().ok().and_then(|number| number.checked_mul(unit_ns));
        total_ns = total_ns.zip(part_ns).and_then(|(total_ns, part_ns)| total_ns.checked_add(part_ns));
        rest = after.trim_start();
    }
    Some(total_ns)
}

#[cfg(test)]
#[path = "time_test.rs"]
mod tests;
