//! Completes an entry that a shipper sent. What the sender states wins; the rest is read from the line.

use crate::keys::{ConventionalKeys, HeaderKey, HeaderKeys, KeyRole};
use crate::reader::{LineContext, read_line, read_severity};
use crate::severity::SeverityScale;
use crate::timestamp::in_nanoseconds;
use siltstone_core::{Entry, Severity, Value};
use std::borrow::Cow;

const MINUTE_NS: i64 = 60_000_000_000;

/// Time keys that applications also use for their data, such as the day of a booking.
const AMBIGUOUS_KEYS: [&str; 3] = ["date", "event_time", "start_time"];

/// Fills in a missing severity from the entry's attributes or else its body, and a missing timestamp from its
/// body. A timestamp that was sent in a larger unit is converted to nanoseconds.
///
/// `observed_ns` is when a collector read the line. The timestamp stays missing if the line's own appears to
/// be in a local time zone, is in the future, or has an ambiguous key and is not recent.
pub fn complete_entry(entry: &mut Entry, observed_ns: Option<i64>, now_ns: i64) {
    entry.timestamp_ns = entry.timestamp_ns.map(|number| in_nanoseconds(number, now_ns));
    if entry.severity == Severity::UNSPECIFIED {
        let has_key = |name: &str| entry.attributes.iter().any(|(known, _)| known == name);
        let fields = entry.attributes.iter().map(|(name, value)| (name.as_str(), value));
        entry.severity = preferred_severity(fields, text_of, &has_key).unwrap_or_default();
    }
    if entry.severity != Severity::UNSPECIFIED && entry.timestamp_ns.is_some() {
        return;
    }
    let context = LineContext {
        written_ns: None,
        reference_ns: Some(entry.timestamp_ns.or(observed_ns).unwrap_or(now_ns)),
    };
    if entry.timestamp_ns.is_some() {
        entry.severity = read_severity(&entry.body, context).unwrap_or_default();
        return;
    }
    let header = read_line(&entry.body, context, &ConventionalKeys);
    if entry.severity == Severity::UNSPECIFIED {
        entry.severity = header.severity.unwrap_or_default();
    }
    let reference_ns = observed_ns.unwrap_or(now_ns);
    let age_ns = |ns: &i64| reference_ns.saturating_sub(*ns);
    let mut own_ns = header.timestamp_ns(context);
    if own_ns.is_some_and(|ns| !(-10 * MINUTE_NS..60 * MINUTE_NS).contains(&age_ns(&ns))) {
        own_ns = read_line(&entry.body, context, &UnambiguousKeys).timestamp_ns(context);
    }
    let is_local = |ns: &i64| observed_ns.is_some() && is_zone_offset(age_ns(ns));
    entry.timestamp_ns = own_ns.filter(|ns| age_ns(ns) >= -10 * MINUTE_NS && !is_local(ns));
}

/// The conventional keys without [`AMBIGUOUS_KEYS`].
struct UnambiguousKeys;

impl HeaderKeys for UnambiguousKeys {
    fn header_key(&self, name: &str) -> Option<HeaderKey> {
        let is_ambiguous = || AMBIGUOUS_KEYS.iter().any(|key| key.eq_ignore_ascii_case(name));
        ConventionalKeys.header_key(name).filter(|_| !is_ambiguous())
    }

    fn with_scale(
        &self,
        key: HeaderKey,
        read: &mut dyn FnMut(&mut SeverityScale) -> Option<Severity>,
    ) -> Option<Severity> {
        ConventionalKeys.with_scale(key, read)
    }
}

/// A collector reads a line within moments of its being written, unless it is catching up. A line that seems
/// to be older by just a zone's offset was therefore written in local time. Offsets west of UTC are multiples
/// of half an hour, up to 12 hours.
fn is_zone_offset(age_ns: i64) -> bool {
    (59 * MINUTE_NS..725 * MINUTE_NS).contains(&age_ns)
        && (age_ns + MINUTE_NS) % (30 * MINUTE_NS) < 3 * MINUTE_NS
}

/// Returns the severity that labels or other name-value pairs state.
pub fn severity_of_fields<'a>(fields: impl IntoIterator<Item = (&'a str, &'a str)>) -> Option<Severity> {
    preferred_severity(fields.into_iter(), Cow::Borrowed, &|_| false)
}

fn preferred_severity<'a, V>(
    fields: impl Iterator<Item = (&'a str, V)>,
    text: impl Fn(V) -> Cow<'a, str>,
    has_key: &dyn Fn(&str) -> bool,
) -> Option<Severity> {
    let stated = fields.filter_map(|(name, value)| {
        let key =
            ConventionalKeys.header_key(name).filter(|key| key.role == KeyRole::Severity && !key.is_weak)?;
        let severity = ConventionalKeys.severity(key, name, &text(value), has_key)?;
        (severity != Severity::UNSPECIFIED).then_some((key.rank, severity))
    });
    stated.min_by_key(|(rank, _)| *rank).map(|(_, severity)| severity)
}

fn text_of(value: &Value) -> Cow<'_, str> {
    if let Value::Str(text) = value { Cow::Borrowed(text) } else { Cow::Owned(value.to_string()) }
}
