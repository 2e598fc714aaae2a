//! The cost report for a period.

use crate::allocate::allocate;
use crate::{DAY_MS, DayFile, HOUR_MS, Kind, Micros, Prices, floor};
use serde::{Deserialize, Serialize};
use siltstone_core::SharedSort;
use std::collections::{BTreeMap, BTreeSet};
use std::ops::AddAssign;

/// The method that the operator calls on an indexer's peer port. It takes a [`Period`] and returns a
/// [`Summary`], both as JSON.
pub const SUMMARY_METHOD: &str = "cost_summary";

/// The year 2200. Later times are not useful, and this one fits every time type.
const END_MS: i64 = 84_006 * DAY_MS;

/// Maximum length of each list in a summary, which must fit in a Kubernetes object.
const SUMMARY_LINES_MAX: usize = 100;

/// A time range in milliseconds since the Unix epoch.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct Period {
    /// Inclusive.
    pub start_ms: i64,
    /// Exclusive.
    pub end_ms: i64,
}

impl Period {
    /// Returns the UTC month that contains a time.
    #[must_use]
    pub fn month_of(time_ms: i64) -> Self {
        let time_ms = time_ms.clamp(0, END_MS);
        let date = jiff::tz::TimeZone::UTC
            .to_datetime(jiff::Timestamp::from_millisecond(time_ms).unwrap_or_default())
            .date();
        let start_ms = floor(time_ms, DAY_MS) - i64::from(date.day() - 1) * DAY_MS;
        Self { start_ms, end_ms: start_ms + i64::from(date.days_in_month()) * DAY_MS }
    }

    /// Widens the period to whole hours.
    #[must_use]
    pub fn in_hours(self) -> Self {
        Self {
            start_ms: floor(self.start_ms.clamp(0, END_MS), HOUR_MS),
            end_ms: floor(self.end_ms.clamp(0, END_MS) + HOUR_MS - 1, HOUR_MS),
        }
    }

    /// Whether the period overlaps the day that starts at `day_ms`.
    #[must_use]
    pub const fn touches_day(self, day_ms: i64) -> bool {
        floor(self.start_ms, DAY_MS) <= day_ms && day_ms < self.end_ms
    }
}

/// A priced resource.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub enum Resource {
    /// In pod-hours.
    Pods,
    /// In GiB-hours.
    StoredBytes,
    /// GET and HEAD.
    GetRequests,
    /// PUT and LIST.
    PutRequests,
}

impl Resource {
    /// The label value.
    #[must_use]
    pub const fn as_str(self) -> &'static str {
        match self {
            Self::Pods => "pods",
            Self::StoredBytes => "stored_bytes",
            Self::GetRequests => "get_requests",
            Self::PutRequests => "put_requests",
        }
    }
}

/// The dimensions of a report row.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub struct RowKey {
    /// The start of the hour, or 0 if hours are summed.
    pub hour_ms: i64,
    /// The pool.
    pub pool: String,
    /// The namespace, or empty for shared costs.
    pub namespace: String,
    /// The kind of work.
    pub kind: Kind,
    /// The resource.
    pub resource: Resource,
    /// The named index, or empty for all other costs.
    pub index: String,
}

/// The values of a report row.
#[derive(Clone, Copy, PartialEq, Debug, Default)]
pub struct Amount {
    /// The exact cost.
    pub cost: Micros,
    /// In the unit of the resource. Informational: no cost is computed from it.
    pub quantity: f64,
}

impl AddAssign for Amount {
    fn add_assign(&mut self, more: Self) {
        self.cost += more.cost;
        self.quantity += more.quantity;
    }
}

/// The costs of a period, built up day by day.
#[derive(Clone, PartialEq, Debug)]
pub struct Report {
    /// In whole hours.
    pub period: Period,
    /// The rows, which never overlap.
    pub rows: BTreeMap<RowKey, Amount>,
    /// The price lists in effect during the period.
    pub prices: BTreeSet<Prices>,
    /// The starts of the days that have records.
    pub days_ms: BTreeSet<i64>,
    is_hourly: bool,
    warnings: BTreeSet<String>,
    /// From the first record to the last.
    span: Option<Period>,
    recorded_ms: u64,
}

/// A summary of a report. Each list is sorted by descending amount and adds up to the total.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
pub struct Summary {
    /// The total cost.
    pub total: Micros,
    /// By pool.
    pub pools: Vec<(String, Micros)>,
    /// By kind of work.
    pub kinds: Vec<(String, Micros)>,
    /// By namespace.
    pub namespaces: Vec<(String, Micros)>,
    /// By team.
    pub teams: Vec<(String, Micros)>,
    /// The source and time of each price list.
    pub prices: Vec<String>,
    /// Reasons why the total may be too low.
    pub warnings: Vec<String>,
}

impl Report {
    /// Creates an empty report. With `is_hourly`, each hour has its own rows.
    #[must_use]
    pub fn new(period: Period, is_hourly: bool) -> Self {
        let (rows, prices, days_ms, warnings) = Default::default();
        Self {
            period: period.in_hours(),
            rows,
            prices,
            days_ms,
            is_hourly,
            warnings,
            span: None,
            recorded_ms: 0,
        }
    }

    /// Adds a day, from the files of all processes that ran on it.
    pub fn add_day(&mut self, files: &[DayFile]) {
        let frames = || files.iter().flat_map(|file| &file.0);
        let hours: BTreeSet<i64> = frames()
            .map(|frame| frame.hour_ms)
            .filter(|hour| (self.period.start_ms..self.period.end_ms).contains(hour))
            .collect();
        for hour_ms in hours {
            let read = frames().filter(|frame| frame.hour_ms == hour_ms).map(|frame| frame.record());
            let mut records: Vec<_> = read
                .filter_map(|record| record.inspect_err(|error| self.warn(error.to_string())).ok())
                .collect();
            let (rows, recorded_ms) = allocate(hour_ms, &mut records);
            for (key, amount) in rows {
                *self
                    .rows
                    .entry(RowKey { hour_ms: if self.is_hourly { hour_ms } else { 0 }, ..key })
                    .or_default() += amount;
            }
            self.recorded_ms += recorded_ms;
            self.days_ms.insert(floor(hour_ms, DAY_MS));
            for record in records {
                let span =
                    self.span.get_or_insert(Period { start_ms: record.start_ms, end_ms: record.end_ms });
                *span = Period {
                    start_ms: span.start_ms.min(record.start_ms),
                    end_ms: span.end_ms.max(record.end_ms),
                };
                self.prices.insert(record.prices);
            }
        }
    }

    /// Adds a warning about missing data.
    pub fn warn(&mut self, warning: String) {
        self.warnings.insert(warning);
    }

    /// Returns the reasons why the report may be too low.
    #[must_use]
    pub fn warnings(&self) -> Vec<String> {
        let minutes =
            self.span.map_or(0, |span| span.end_ms.abs_diff(span.start_ms)).saturating_sub(self.recorded_ms)
                / 60_000;
        let gap = (minutes > 0)
            .then(|| format!("no indexer recorded pods and stored bytes for {minutes} min of the period"));
        gap.into_iter().chain(self.warnings.iter().take(SUMMARY_LINES_MAX).cloned()).collect()
    }

    /// Maps rows to new keys, or drops them. Rows with the same new key are summed.
    pub fn regroup(&mut self, new_key: impl Fn(RowKey) -> Option<RowKey>) {
        for (key, amount) in std::mem::take(&mut self.rows) {
            if let Some(key) = new_key(key) {
                *self.rows.entry(key).or_default() += amount;
            }
        }
    }

    /// The sum of all rows.
    #[must_use]
    pub fn total(&self) -> Micros {
        self.rows.values().map(|amount| amount.cost).sum()
    }

    /// Summarizes the report. `teams` maps namespaces to teams.
    #[must_use]
    pub fn summary(&self, teams: &BTreeMap<String, String>) -> Summary {
        let payer =
            |key: &RowKey, name: &str| Summary::payer(name, &key.namespace, key.kind.as_str()).to_owned();
        Summary {
            total: self.total(),
            pools: self.sums(|key| key.pool.clone()),
            kinds: self.sums(|key| key.kind.as_str().to_owned()),
            namespaces: self.sums(|key| payer(key, &key.namespace)),
            teams: self.sums(|key| payer(key, teams.get(&key.namespace).map_or("", String::as_str))),
            prices: self
                .prices
                .iter()
                .map(|prices| format!("{}, as of {}", prices.source, prices.as_of))
                .collect(),
            warnings: self.warnings(),
        }
    }

    fn sums(&self, name_of: impl Fn(&RowKey) -> String) -> Vec<(String, Micros)> {
        let mut sums = BTreeMap::<String, Micros>::new();
        self.rows.iter().for_each(|(key, amount)| *sums.entry(name_of(key)).or_default() += amount.cost);
        let mut sums: Vec<_> = sums.into_iter().collect();
        sums.shared_sort_by_key(|(_, cost)| std::cmp::Reverse(*cost));
        if sums.len() > SUMMARY_LINES_MAX {
            let rest = sums.drain(SUMMARY_LINES_MAX - 1..).map(|(_, cost)| cost).sum();
            sums.push(("(others)".to_owned(), rest));
        }
        sums
    }
}

impl Summary {
    /// Returns a row's namespace or team `name`, or a placeholder if it is empty. Idle cost always gets its
    /// own line.
    #[must_use]
    pub fn payer<'a>(name: &'a str, namespace: &str, kind: &str) -> &'a str {
        match (name, namespace) {
            ("", "") if kind == Kind::Idle.as_str() => "(idle)",
            ("", "") => "(shared)",
            ("", _) => "(no team)",
            _ => name,
        }
    }
}

#[cfg(test)]
#[path = "report_test.rs"]
mod tests;
