//! A bounded sample of entries, in which requests are complete. It depends only on the entries, not on where
//! they are stored.
//!
//! Time slices bound the entries that are read, and a hash of the trace id bounds those that are kept. Not
//! handled here: reading them (`plan`).

use super::periods::{ComparisonPeriods, Series, WINDOW_PARTS};
use rustc_hash::{FxHashMap, FxHashSet};
use serde::{Deserialize, Serialize};
use siltstone_core::pattern::PatternHash;
use siltstone_core::{NamespaceId, RowAddress};
use siltstone_query::TimeRange;
use std::ops::Range;
use xxhash_rust::xxh3::xxh3_64;

/// The entries that are read of each period, in at most twelve slices.
const READ_ROWS_MAX: u64 = 120_000;

/// The entries that are kept of each period. That is some hundreds of even long requests.
pub(crate) const SAMPLE_LINES: usize = 20_000;

/// The sampling rate aims at [`SAMPLE_LINES`]. This hard limit applies if the estimate was too low.
const LINES_MAX: usize = SAMPLE_LINES * 3 / 2;

/// The hash of a text in [`Sample::texts`].
pub(crate) type Symbol = u64;

/// What is kept of an entry.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(crate) struct SampledLine {
    /// Decides whether the line is sampled. With a trace id, it is the id's symbol.
    pub(crate) key: u64,
    /// The name of the field that has the trace id. It is empty for an id in the text.
    pub(crate) trace_field: Option<Symbol>,
    /// The hash of the span id, or 0.
    pub(crate) span: u64,
    pub(crate) time_ns: i64,
    pub(crate) namespace: NamespaceId,
    pub(crate) address: Option<RowAddress>,
    pub(crate) deployment: Symbol,
    pub(crate) is_named_by_pod: bool,
    /// Where a proxy sent the request.
    pub(crate) upstream: Option<Symbol>,
    pub(crate) upstream_address: Option<Symbol>,
    pub(crate) severity: u8,
    pub(crate) is_server_error: bool,
    /// The stored pattern's hash, and its text.
    pub(crate) pattern: (u128, Symbol),
    /// Field names and values that may distinguish bad lines.
    pub(crate) tags: Vec<(Symbol, Symbol)>,
    pub(crate) numbers: Vec<SampledNumber>,
}

impl SampledLine {
    pub(crate) const fn pattern_hash(&self) -> PatternHash {
        PatternHash(self.pattern.0)
    }
}

/// A number in an entry.
#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
pub(crate) struct SampledNumber {
    pub(crate) source: NumberSource,
    pub(crate) unit: NumberUnit,
    pub(crate) value: f32,
}

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize)]
pub(crate) enum NumberSource {
    Field(Symbol),
    /// The n-th duration in the text.
    Slot(u8),
}

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize)]
pub(crate) enum NumberUnit {
    Milliseconds,
    /// A duration whose unit the entry does not state.
    UnknownTime,
    None,
}

/// The lines whose keys are below a cutoff.
#[derive(Default, Debug, Serialize, Deserialize)]
pub(crate) struct Sample {
    pub(crate) lines: Vec<SampledLine>,
    pub(crate) texts: FxHashMap<Symbol, Box<[u8]>>,
    /// Set once lines had to be dropped.
    cutoff: Option<u64>,
}

impl Sample {
    pub(crate) fn intern(&mut self, text: &[u8]) -> Symbol {
        let symbol = xxh3_64(text);
        self.texts.entry(symbol).or_insert_with(|| text.into());
        symbol
    }

    pub(super) fn bytes(&self, symbol: Symbol) -> &[u8] {
        self.texts.get(&symbol).map_or(&[], |text| text)
    }

    pub(super) fn text(&self, symbol: Symbol) -> &str {
        str::from_utf8(self.bytes(symbol)).unwrap_or_default()
    }

    pub(crate) fn accepts(&self, key: u64) -> bool {
        self.cutoff.is_none_or(|cutoff| key < cutoff)
    }

    /// Adds other lines of the same period.
    pub(crate) fn merge(&mut self, other: Self) {
        self.cutoff = self.cutoff.into_iter().chain(other.cutoff).min();
        self.append(other);
        self.trim();
    }

    /// Adds the lines of the other period.
    pub(crate) fn append(&mut self, mut other: Self) {
        self.lines.append(&mut other.lines);
        self.texts.extend(other.texts);
    }

    /// Keeps the lowest keys. Lines with equal keys are dropped together, so the result does not depend on
    /// the order in which lines arrived.
    pub(crate) fn trim(&mut self) {
        if self.lines.len() > LINES_MAX {
            let key = self.lines.select_nth_unstable_by_key(LINES_MAX, |line| line.key).1.key;
            self.cutoff = Some(self.cutoff.map_or(key, |cutoff| cutoff.min(key)));
        }
        let Some(cutoff) = self.cutoff else { return };
        self.lines.retain(|line| line.key < cutoff);
        let mut used = FxHashSet::default();
        for line in &self.lines {
            used.extend([line.key, line.deployment, line.pattern.1].into_iter().chain(line.trace_field));
            used.extend(line.upstream.into_iter().chain(line.upstream_address));
            used.extend(line.tags.iter().flat_map(|(name, value)| [*name, *value]));
            used.extend(line.numbers.iter().filter_map(|number| {
                if let NumberSource::Field(name) = number.source { Some(name) } else { None }
            }));
        }
        self.texts.retain(|symbol, _| used.contains(symbol));
    }

    /// Like [`trim`](Self::trim), but only when enough lines have accumulated to pay for it.
    pub(crate) fn trim_if_full(&mut self) {
        if self.lines.len() > LINES_MAX + LINES_MAX / 4 {
            self.trim();
        }
    }
}

/// What to sample of one period.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub(crate) struct SampleScope {
    /// Ascending and not adjacent.
    pub(crate) slices: Vec<TimeRange>,
    pub(crate) key_max: u64,
    /// The expected size of the sample.
    pub(crate) lines: u64,
}

impl SampleScope {
    /// `rows` counts all entries, which determine the cost of reading. `matches` counts those that match the
    /// query.
    pub(crate) fn new(
        periods: &ComparisonPeriods,
        parts: Range<usize>,
        rows: &Series,
        matches: &Series,
    ) -> Self {
        let (step, is_small) =
            (parts.len() / WINDOW_PARTS, rows[parts.clone()].iter().sum::<u64>() <= READ_ROWS_MAX);
        let (mut slices, mut expected) = (Vec::<TimeRange>::new(), 0.0);
        for part in parts.step_by(step) {
            let sum = |series: &Series| series[part..part + step].iter().sum::<u64>() as f64;
            let fraction = if is_small {
                1.0
            } else {
                (READ_ROWS_MAX as f64 / WINDOW_PARTS as f64 / sum(rows).max(1.0)).min(1.0)
            };
            expected += fraction * sum(matches);
            // A slice ends with its bucket, so that the newest entries are always read.
            let (start_ns, end_ns) = (periods.cut_ns(part), periods.cut_ns(part + step));
            let start_ns = start_ns + ((end_ns - start_ns) as f64 * (1.0 - fraction)) as i64;
            match slices.last_mut() {
                Some(last) if last.end_ns == start_ns => last.end_ns = end_ns,
                _ => slices.push(TimeRange { start_ns, end_ns }),
            }
        }
        let rate = (SAMPLE_LINES as f64 / expected.max(1.0)).min(1.0);
        Self { slices, key_max: (rate * u64::MAX as f64) as u64, lines: (rate * expected) as u64 }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::changes::{BASELINE_PARTS, PARTS};

    #[test]
    fn a_small_period_is_read_whole_and_a_large_one_in_slices() {
        let periods = ComparisonPeriods { baseline_ns: 0, start_ns: 24_000, end_ns: 36_000 };
        let scope = |rows| SampleScope::new(&periods, BASELINE_PARTS..PARTS, &[rows; PARTS], &[rows; PARTS]);
        assert_eq!(
            (scope(100).slices, scope(100).key_max),
            (vec![TimeRange { start_ns: 24_000, end_ns: 36_000 }], u64::MAX)
        );
        let large = scope(40_000);
        assert_eq!(
            (large.slices.len(), large.slices[11]),
            (12, TimeRange { start_ns: 35_750, end_ns: 36_000 })
        );
        assert!(large.lines.abs_diff(SAMPLE_LINES as u64) <= 1);
    }

    #[test]
    fn a_full_sample_keeps_the_same_whole_requests_however_it_was_split() {
        let keys = |pieces: u64| {
            let mut all = Sample::default();
            for piece in 0..pieces {
                let mut sample = Sample::default();
                for line in (0..70_000).filter(|line| line % pieces == piece) {
                    let key = sample.intern(&(line / 7).to_le_bytes());
                    sample
                        .lines
                        .extend(sample.accepts(key).then(|| SampledLine { key, ..SampledLine::default() }));
                    sample.trim_if_full();
                }
                all.merge(sample);
            }
            assert_eq!((all.lines.len(), all.texts.len()), (LINES_MAX / 7 * 7, LINES_MAX / 7));
            all.texts.into_keys().collect::<FxHashSet<_>>()
        };
        assert_eq!(keys(1), keys(3));
    }
}
