//! The keys under which loggers and shippers write a time or a severity, and how their values are read.
//!
//! Sources: the documentation of zap, zerolog, logrus, slog, pino, bunyan, winston, structlog, loguru,
//! python-json-logger, log4j 2, logback, Serilog, hclog, tracing, klog, Envoy, `MongoDB`, PostgreSQL
//! (`jsonlog`) and CloudNativePG; the Elastic Common Schema; journald's export format; Windows events;
//! Kubernetes audit events; and the envelopes of common shippers.

use crate::reader::LineContext;
use crate::severity::{self, SeverityScale};
use crate::timestamp::{ParsedTimestamp, TimeUnit, timestamp_from_text};
use siltstone_core::Severity;
use std::sync::LazyLock;

/// The conventional keys of a timestamp, in order of preference. They match case-insensitively.
pub const TIME_KEYS: &[&str] = &[
    "timestamp_ms",
    "timestamp",
    "@timestamp",
    "time",
    "ts",
    "datetime",
    "asctime",
    "@t",
    "t.$date",
    "__REALTIME_TIMESTAMP",
    "timeMillis",
    "instant.epochSecond",
    "timestamp.seconds",
    "timestampSeconds",
    "time_iso8601",
    "time_local",
    "record.time.timestamp",
    "requestReceivedTimestamp",
    "eventTime",
    "event_time",
    "log_time",
    "_time",
    "TimeCreated",
    "TimeGenerated",
    "date",
    "t",
    "start_time",
];

/// The conventional keys of a severity, in order of preference. They match case-insensitively.
pub const SEVERITY_KEYS: &[&str] = &[
    "severity",
    // CloudNativePG wraps every record of the database in a line of its own, whose `level` is always info.
    "record.error_severity",
    "LevelDisplayName",
    "level",
    "log.level",
    "levelname",
    "level_name",
    "loglevel",
    "log_level",
    "severity_text",
    "severityText",
    "severity_number",
    "severityNumber",
    "error_severity",
    "detected_level",
    "lvl",
    "PRIORITY",
    "@l",
    "@level",
    "record.level.name",
    "l",
    "s",
];

/// The keys under which shippers put an application's entire line, which may have its own timestamp and
/// severity.
pub const RAW_LINE_KEYS: [&str; 6] = ["message", "log", "line", "_raw", "textPayload", "@message"];

/// Smaller numbers are durations or counts, not log timestamps.
const YEAR_1973_NS: i64 = 100_000_000_000_000_000;

/// What a key holds.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum KeyRole {
    /// A timestamp.
    Time,
    /// A severity.
    Severity,
}

/// A key that holds a timestamp or a severity.
#[derive(Clone, Copy, Debug)]
pub struct HeaderKey {
    /// What it holds.
    pub role: KeyRole,
    /// Its position in the order of preference. Also identifies the key to its [`HeaderKeys`].
    pub rank: usize,
    /// Whether the user named the key, so that its values are trusted.
    pub is_mapped: bool,
    /// Whether it is a single letter, which could mean anything.
    pub is_weak: bool,
    /// The unit of numeric timestamps, if known.
    pub unit: Option<TimeUnit>,
}

/// A set of keys: the [conventional](ConventionalKeys) ones, or those of an import's mapping.
pub trait HeaderKeys {
    /// Looks up a flattened key.
    fn header_key(&self, name: &str) -> Option<HeaderKey>;

    /// Returns an upper bound on the length of the keys.
    fn name_bytes_max(&self) -> usize {
        crate::FIELD_NAME_BYTES_MAX
    }

    /// Calls `read` with the numeric scale of a key. An implementation may keep what the scale infers for
    /// later records.
    fn with_scale(
        &self,
        key: HeaderKey,
        read: &mut dyn FnMut(&mut SeverityScale) -> Option<Severity>,
    ) -> Option<Severity>;

    /// Parses the value of a severity key that is spelled `name`. `has_key` reports the other keys of the
    /// record.
    fn severity(
        &self,
        key: HeaderKey,
        name: &str,
        text: &str,
        has_key: &dyn Fn(&str) -> bool,
    ) -> Option<Severity> {
        // MongoDB writes its levels in uppercase; a lowercase letter under "s" could be anything.
        if key.is_weak && text.len() == 1 && !text.as_bytes()[0].is_ascii_uppercase() {
            return None;
        }
        text.trim().parse().map_or_else(
            |_| severity::of_text(text),
            |number| self.numeric_severity(key, name, number, has_key),
        )
    }

    /// Like [`severity`](Self::severity), for a number.
    fn numeric_severity(
        &self,
        key: HeaderKey,
        name: &str,
        number: i64,
        has_key: &dyn Fn(&str) -> bool,
    ) -> Option<Severity> {
        // A number under "s" is more likely a size, a status or seconds.
        if key.is_weak && name != "l" {
            return None;
        }
        self.with_scale(key, &mut |scale| scale.read_in_record(number, name, key.is_mapped, has_key))
    }
}

impl HeaderKey {
    /// Parses the value of a time key. Returns `None` if the key is only conventional and the value is not a
    /// plausible timestamp.
    #[must_use]
    pub fn timestamp(self, text: &str, context: LineContext) -> Option<ParsedTimestamp> {
        let is_number = text.bytes().all(|byte| byte.is_ascii_digit() || byte == b'.');
        self.if_plausible(timestamp_from_text(text, self.unit, context.reference()), is_number, context)
    }

    /// Applies the checks of [`timestamp`](Self::timestamp) to a value that is already parsed.
    #[must_use]
    pub fn if_plausible(
        self,
        stamp: ParsedTimestamp,
        is_number: bool,
        context: LineContext,
    ) -> Option<ParsedTimestamp> {
        let is_plausible = match stamp {
            _ if self.is_mapped => true,
            ParsedTimestamp::At(ns) => !(is_number && ns < YEAR_1973_NS) && context.admits(ns),
            _ => !self.is_weak,
        };
        is_plausible.then_some(stamp)
    }
}

/// [`TIME_KEYS`] and [`SEVERITY_KEYS`]. Each record is read on its own, so results do not depend on how a
/// sender batches them.
#[derive(Clone, Copy, Debug)]
pub struct ConventionalKeys;

const BUCKETS: usize = 256;

/// Every key of every structured line is looked up, so most lookups must end at an empty bucket.
struct KeyTable {
    buckets: [Vec<(&'static str, HeaderKey)>; BUCKETS],
    scales: Vec<SeverityScale>,
}

fn bucket(name: &str) -> usize {
    (name.len() * 29 + usize::from(name.as_bytes().first().map_or(0, u8::to_ascii_lowercase))) % BUCKETS
}

static TABLE: LazyLock<KeyTable> = LazyLock::new(|| {
    let mut buckets: [Vec<_>; BUCKETS] = std::array::from_fn(|_| Vec::new());
    for (role, names) in [(KeyRole::Time, TIME_KEYS), (KeyRole::Severity, SEVERITY_KEYS)] {
        for (rank, name) in names.iter().enumerate() {
            buckets[bucket(name)].push((
                *name,
                HeaderKey {
                    role,
                    rank,
                    is_mapped: false,
                    is_weak: name.len() == 1,
                    unit: TimeUnit::of_key(name),
                },
            ));
        }
    }
    KeyTable { buckets, scales: SEVERITY_KEYS.iter().map(|name| SeverityScale::of_key(name)).collect() }
});

impl HeaderKeys for ConventionalKeys {
    fn header_key(&self, name: &str) -> Option<HeaderKey> {
        TABLE.buckets[bucket(name)]
            .iter()
            .find(|(known, _)| known.eq_ignore_ascii_case(name))
            .map(|(_, key)| *key)
    }

    fn with_scale(
        &self,
        key: HeaderKey,
        read: &mut dyn FnMut(&mut SeverityScale) -> Option<Severity>,
    ) -> Option<Severity> {
        let mut scale = *TABLE.scales.get(key.rank)?;
        read(&mut scale)
    }
}
