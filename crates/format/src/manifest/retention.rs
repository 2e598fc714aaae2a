//! Retention periods, stored as settings whose keys begin with [`RETENTION_KEY_PREFIX`]: a default for all
//! namespaces, and per-namespace overrides. Overrides are keyed by name, so they can be set before the first
//! entry arrives. Without any setting, entries are retained forever.
//!
//! Not handled here: removing expired entries (`siltstone-jobs`, `expire`).

use super::{Manifest, RetentionSchedule, SettingRecord};
use crate::envelope::{EnvelopeError, EnvelopeKind};
use siltstone_core::{CommitIndex, ErrorKind};
use std::cmp::Ordering;
use std::fmt;
use std::ops::Bound;
use std::str::FromStr;

/// The key prefix of retention settings, followed by a namespace name or, for the default, by nothing. It is
/// short so that the longest namespace name still fits in a key.
pub const RETENTION_KEY_PREFIX: &str = "rt/";

/// The keys of the shortest and the longest retention that an administrator of only some namespaces may set.
pub const RETENTION_BOUND_KEYS: [&str; 2] = ["retention-bound/min", "retention-bound/max"];

/// The longest finite retention: 100 years. 64-bit nanoseconds cover about 300.
pub const RETENTION_HOURS_MAX: u32 = 876_000;

pub(super) const RECORD: EnvelopeKind = EnvelopeKind { what: "retention", magic: *b"SLrt", version: 1 };

const HOUR_NS: i64 = 3_600_000_000_000;

/// How long entries are retained. Text forms: `30d`, `36h`, `2w`, `1y` or `forever`.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub enum Retention {
    /// Entries are never removed.
    Forever,
    /// Entries are removed at this age: 1 to [`RETENTION_HOURS_MAX`] hours.
    Hours(u32),
}

/// The reason a retention string is invalid.
#[derive(Clone, PartialEq, Eq, Debug, thiserror::Error)]
pub enum RetentionError {
    /// Not a number and a unit.
    #[error(
        "invalid retention {text:?}: expected an integer followed by h, d, w or y, such as 36h or 30d, or \
         forever"
    )]
    Form {
        /// The invalid input.
        text: String,
    },
    /// Shorter than the minimum of one hour.
    #[error(
        "invalid retention {text:?}: the minimum is 1h; a shorter period would remove entries that are \
         still being written and queried"
    )]
    TooShort {
        /// The invalid input.
        text: String,
    },
    /// Longer than [`RETENTION_HOURS_MAX`].
    #[error("invalid retention {text:?}: the maximum is 100y; use forever to retain entries indefinitely")]
    TooLong {
        /// The invalid input.
        text: String,
    },
}

impl RetentionError {
    /// The kind of error, which determines how the caller handles it.
    #[must_use]
    pub const fn kind(&self) -> ErrorKind {
        ErrorKind::InvalidInput
    }
}

impl Retention {
    /// Decodes a retention, accepting only its canonical encoding.
    pub fn decode(bytes: &[u8]) -> Result<Self, EnvelopeError> {
        let retention = match RECORD.decode::<Option<u32>>(bytes)? {
            None => Self::Forever,
            Some(hours) => Self::Hours(hours),
        };
        let is_bounded = retention.hours().is_none_or(|hours| (1..=RETENTION_HOURS_MAX).contains(&hours));
        // Equal retentions must have equal bytes, so an overlong number is also rejected.
        match is_bounded && retention.encode() == bytes {
            true => Ok(retention),
            false => Err(EnvelopeError::Payload {
                what: RECORD.what,
                detail: "the hours are out of range or have an overlong encoding".into(),
            }),
        }
    }

    /// Encodes the retention as a setting value.
    ///
    /// # Panics
    /// Never: the record is a single number.
    #[must_use]
    pub fn encode(self) -> Vec<u8> {
        RECORD.encode(&self.hours()).expect("a number fits one record")
    }

    /// The period in hours; `None` for forever.
    #[must_use]
    pub const fn hours(self) -> Option<u32> {
        match self {
            Self::Forever => None,
            Self::Hours(hours) => Some(hours),
        }
    }

    /// The period in nanoseconds; `None` for forever.
    #[must_use]
    pub fn ns(self) -> Option<i64> {
        self.hours().map(|hours| i64::from(hours).saturating_mul(HOUR_NS))
    }
}

/// Shorter periods come first.
impl Ord for Retention {
    fn cmp(&self, other: &Self) -> Ordering {
        self.hours().unwrap_or(u32::MAX).cmp(&other.hours().unwrap_or(u32::MAX))
    }
}

impl PartialOrd for Retention {
    fn partial_cmp(&self, other: &Self) -> Option<Ordering> {
        Some(self.cmp(other))
    }
}

/// The range of retentions that a team may choose for its namespace.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub struct RetentionBounds {
    /// The shortest.
    pub min: Option<Retention>,
    /// The longest.
    pub max: Option<Retention>,
}

impl RetentionBounds {
    /// Returns the nearest allowed retention. If the bounds contradict each other, the minimum wins, because
    /// it deletes less.
    #[must_use]
    pub fn clamp(self, retention: Retention) -> Retention {
        let capped = self.max.map_or(retention, |max| retention.min(max));
        self.min.map_or(capped, |min| capped.max(min))
    }
}

impl FromStr for Retention {
    type Err = RetentionError;

    fn from_str(given: &str) -> Result<Self, RetentionError> {
        let text = given.trim();
        if text == "forever" {
            return Ok(Self::Forever);
        }
        let form = || RetentionError::Form { text: given.to_owned() };
        let (number, unit) =
            text.split_at(text.find(|character: char| !character.is_ascii_digit()).ok_or_else(form)?);
        if number.is_empty() {
            return Err(form());
        }
        // A number that overflows 64 bits is simply too long a retention.
        let count = number.parse::<u64>().unwrap_or(u64::MAX);
        let unit_hours = match unit {
            "h" => 1,
            "d" => 24,
            "w" => 7 * 24,
            "y" => 365 * 24,
            // Shorter units are recognized so that the error reports the minimum rather than bad syntax.
            "s" if count < 3_600 => 0,
            "m" if count < 60 => 0,
            _ => return Err(form()),
        };
        match count.saturating_mul(unit_hours) {
            0 => Err(RetentionError::TooShort { text: given.to_owned() }),
            hours => match u32::try_from(hours).ok().filter(|hours| *hours <= RETENTION_HOURS_MAX) {
                Some(hours) => Ok(Self::Hours(hours)),
                None => Err(RetentionError::TooLong { text: given.to_owned() }),
            },
        }
    }
}

/// Uses the syntax that is parsed: days if the period is a whole number of days, otherwise hours.
impl fmt::Display for Retention {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Forever => f.write_str("forever"),
            Self::Hours(hours) if hours.is_multiple_of(24) => write!(f, "{}d", hours / 24),
            Self::Hours(hours) => write!(f, "{hours}h"),
        }
    }
}

/// The key of a namespace's retention setting or, for `None`, of the default.
#[must_use]
pub fn retention_key(namespace: Option<&str>) -> String {
    format!("{RETENTION_KEY_PREFIX}{}", namespace.unwrap_or_default())
}

/// A configured retention.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct RetentionSetting<'a> {
    /// The namespace's name; `None` for the default.
    pub namespace: Option<&'a str>,
    /// The log position of its last change, for compare-and-swap.
    pub changed_at: CommitIndex,
}

impl<'a> RetentionSetting<'a> {
    fn of(setting: &'a SettingRecord) -> Option<Self> {
        let name = setting.key.strip_prefix(RETENTION_KEY_PREFIX)?;
        let namespace = (!name.is_empty()).then_some(name);
        Some(Self { namespace, changed_at: setting.changed_at })
    }
}

impl Manifest {
    /// The configured retentions: the default first, then by name.
    pub fn retentions(&self) -> impl Iterator<Item = RetentionSetting<'_>> {
        let from = self.settings.range::<str, _>((Bound::Included(RETENTION_KEY_PREFIX), Bound::Unbounded));
        from.map_while(|(_, setting)| RetentionSetting::of(setting))
    }

    /// The retention configured for a namespace or, for `None`, the default.
    #[must_use]
    pub fn retention_setting(&self, namespace: Option<&str>) -> Option<RetentionSetting<'_>> {
        self.settings.get(retention_key(namespace).as_str()).and_then(|setting| RetentionSetting::of(setting))
    }

    /// The configured bounds.
    #[must_use]
    pub fn retention_bounds(&self) -> RetentionBounds {
        let [min, max] =
            RETENTION_BOUND_KEYS.map(|key| Retention::decode(&self.settings.get(key)?.value).ok());
        RetentionBounds { min, max }
    }

    /// The setting of a namespace or, for `None`, of the default.
    #[must_use]
    pub fn retention_schedule(&self, namespace: Option<&str>) -> RetentionSchedule {
        let setting = self.settings.get(retention_key(namespace).as_str());
        RetentionSchedule::of(setting.map(|setting| setting.value.as_slice()))
    }

    /// The retention of a namespace at a time: its own, otherwise the default, otherwise forever.
    #[must_use]
    pub fn retention_at(&self, namespace: &str, now_ms: i64) -> Retention {
        self.retention_schedule(Some(namespace)).effective_at(self.retention_schedule(None), now_ms)
    }

    /// The retention of a namespace at the state time.
    #[must_use]
    pub fn retention_of(&self, namespace: &str) -> Retention {
        self.retention_at(namespace, self.state_time_ms)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::manifest::{NAMESPACE_NAME_LEN_MAX, SETTING_KEY_LEN_MAX};

    fn with(settings: &[(&str, Vec<u8>)]) -> Manifest {
        let mut manifest = Manifest::default();
        for (key, value) in settings {
            let record =
                SettingRecord { key: (*key).to_owned(), value: value.clone(), changed_at: CommitIndex(4) };
            manifest.settings.insert_mut((*key).into(), record.into());
        }
        manifest
    }

    #[test]
    fn retention_round_trips_through_text() {
        let cases = [
            ("1h", "1h"),
            ("36h", "36h"),
            ("48h", "2d"),
            ("30d", "30d"),
            (" 2w ", "14d"),
            ("1y", "365d"),
            ("100y", "36500d"),
        ];
        for (text, again) in cases.into_iter().chain([("forever", "forever")]) {
            let retention: Retention = text.parse().expect("it is one");
            assert_eq!((retention.to_string().as_str(), again.parse()), (again, Ok(retention)));
        }
    }

    #[test]
    fn invalid_retention_is_rejected_with_reason() {
        let reason = |text: &str| text.parse::<Retention>().expect_err("it is none").to_string();
        for text in ["", "30", "d", "-1d", "1.5d", "1d12h", "30 days", "for ever", "1M", "90m", "\u{661}d"] {
            assert!(reason(text).contains("expected an integer"), "{text}: {}", reason(text));
        }
        for text in ["0h", "0d", "30s", "59m"] {
            assert!(reason(text).contains("the minimum is 1h"), "{text}: {}", reason(text));
        }
        for text in ["101y", "876001h", "99999999999999999999999d"] {
            assert!(reason(text).contains("the maximum is 100y"), "{text}: {}", reason(text));
        }
    }

    #[test]
    fn longest_namespace_name_has_valid_key() {
        assert!(retention_key(Some(&"x".repeat(NAMESPACE_NAME_LEN_MAX))).len() <= SETTING_KEY_LEN_MAX);
    }

    #[test]
    fn namespace_retention_overrides_default() {
        let (month, week) = (Retention::Hours(720), Retention::Hours(168));
        assert_eq!(with(&[]).retention_of("shop"), Retention::Forever);
        let settings = [
            ("rt", month.encode()),
            ("rt/", month.encode()),
            ("rt/audit", Retention::Forever.encode()),
            ("rt/shop", week.encode()),
        ];
        let manifest = with(&settings);
        assert_eq!(
            ["shop", "audit", "web"].map(|name| manifest.retention_of(name)),
            [week, Retention::Forever, month]
        );
        assert_eq!(
            manifest.retentions().map(|setting| setting.namespace).collect::<Vec<_>>(),
            [None, Some("audit"), Some("shop")]
        );
    }

    #[test]
    fn unparsable_retention_keeps_entries_forever() {
        let manifest = with(&[("rt/", Retention::Hours(1).encode()), ("rt/shop", b"?".to_vec())]);
        assert_eq!(
            (manifest.retention_of("shop"), manifest.retention_of("web")),
            (Retention::Forever, Retention::Hours(1))
        );
    }
}
