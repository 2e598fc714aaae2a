//! How surprising a pattern's counts in the window are, given its baseline.
//!
//! Surprise is the log-likelihood ratio of two Poisson rates against one, over the stretch of the window where it is largest. It is divided by the
//! dispersion of the baseline, so what always comes in bursts surprises little.

use crate::changes::periods::{BASELINE_PARTS, PARTS, Periods, Series, WINDOW_PARTS};
use siltstone_core::Severity;
use std::ops::Range;

/// A rate may move by this factor without a word: among a million entries any drift is significant.
const DRIFT: f64 = 1.5;

/// Less is chance: about one in a thousand.
const SURPRISE_MIN: f64 = 5.5;

/// A stretch is the best of 78, and pays the logarithm of that.
const STRETCH_PENALTY: f64 = 4.4;

/// Traffic is read from at least so many ordinary patterns, with so many entries in the baseline each.
const TRAFFIC_PATTERNS_MIN: usize = 8;
const TRAFFIC_ENTRIES_MIN: f64 = 30.0;

/// Traffic that moves by more than this factor is news.
const TRAFFIC_FACTOR_MAX: f64 = 3.0;

/// What became of a pattern.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum ChangeKind {
    /// Nothing that chance and traffic do not explain.
    Steady,
    /// The baseline has none of it.
    New,
    /// It has stopped.
    Gone,
    /// Its rate rose.
    More,
    /// Its rate fell.
    Fewer,
}

/// What a comparison found.
#[derive(Clone, PartialEq, Debug)]
pub struct Verdict {
    /// What became of the pattern.
    pub kind: ChangeKind,
    /// Higher comes first; 0 for what is steady.
    pub score: f64,
    /// The parts in which it happened.
    pub parts: Range<usize>,
    /// The rate there over that of the baseline, if that has entries.
    pub factor: Option<f64>,
}

fn sum(counts: &[u64]) -> f64 {
    counts.iter().sum::<u64>() as f64
}

fn factor(series: &Series, parts: Range<usize>, periods: &Periods) -> Option<f64> {
    let expected = sum(&series[..BASELINE_PARTS]) / BASELINE_PARTS as f64 * periods.part_ratio() * parts.len() as f64;
    (expected > 0.0).then(|| sum(&series[parts]) / expected)
}

/// By how much ordinary patterns have moved together, as they do from night to day: the median of their factors.
pub fn traffic_factor<'a>(patterns: impl Iterator<Item = (&'a Series, Severity)>, periods: &Periods) -> f64 {
    let ordinary = patterns.filter(|(series, severity)| *severity < Severity::WARN && sum(&series[..BASELINE_PARTS]) >= TRAFFIC_ENTRIES_MIN);
    let mut factors: Vec<f64> = ordinary.filter_map(|(series, _)| factor(series, BASELINE_PARTS..PARTS, periods)).collect();
    if factors.len() < TRAFFIC_PATTERNS_MIN {
        return 1.0;
    }
    factors.sort_unstable_by(f64::total_cmp);
    factors[factors.len() / 2].clamp(1.0 / TRAFFIC_FACTOR_MAX, TRAFFIC_FACTOR_MAX)
}

/// What a baseline lets one expect.
struct Baseline {
    entries: f64,
    /// Its length in parts of the window.
    length: f64,
    /// Variance over mean, 1 at least. The variance is that between neighbouring parts, which a slow trend does not raise.
    dispersion: f64,
}

impl Baseline {
    fn new(counts: &[u64], periods: &Periods) -> Self {
        let steps: f64 = counts.windows(2).map(|pair| (pair[0].abs_diff(pair[1]) as f64).powi(2)).sum();
        let entries = sum(counts);
        Self { entries, length: counts.len() as f64 / periods.part_ratio(), dispersion: (steps / 2.0 / entries.max(1.0)).max(1.0) }
    }

    fn is_below(&self, entries: f64, length: f64) -> bool {
        self.entries * length < entries * self.length
    }

    /// The surprise of so many entries in so many parts; 0 unless their rate is off in the given direction.
    fn surprise(&self, entries: f64, length: f64, is_rise: bool) -> f64 {
        if self.is_below(entries, length) != is_rise {
            return 0.0;
        }
        let rate = (entries + self.entries) / (length + self.length);
        let term = |entries: f64, length: f64| if entries > 0.0 { entries * (entries / (rate * length)).ln() } else { 0.0 };
        (term(entries, length) + term(self.entries, self.length)) / self.dispersion
    }
}

/// Compares the window of a series with its baseline. `traffic` is the [`traffic_factor`].
#[must_use]
pub fn compare(series: &Series, severity: Severity, traffic: f64, periods: &Periods) -> Verdict {
    let window = BASELINE_PARTS..PARTS;
    let steady = Verdict { kind: ChangeKind::Steady, score: 0.0, factor: factor(series, window.clone(), periods), parts: window.clone() };
    if !periods.has_baseline() {
        return steady;
    }
    let whole = Baseline::new(&series[..BASELINE_PARTS], periods);
    // Trouble that began shortly before the window must not become its own baseline.
    let lead = ((periods.part_ratio() * WINDOW_PARTS as f64 / 3.0).ceil() as usize).min(BASELINE_PARTS / 3);
    let early = Baseline::new(&series[..BASELINE_PARTS - lead], periods);
    // Only what was there most of the time can be missed: a burst that is over is no change.
    let is_regular = series[..BASELINE_PARTS].iter().filter(|count| **count > 0).count() * 2 > BASELINE_PARTS;
    let (mut surprise, mut parts, mut is_rise) = (0.0, window.clone(), true);
    for stretch in window.clone().flat_map(|start| (start..PARTS).map(move |last| start..last + 1)) {
        // A rise is best told without the empty parts at its ends, and most patterns are rare.
        if !is_regular && stretch != window && (series[stretch.start] == 0 || series[stretch.end - 1] == 0) {
            continue;
        }
        let (entries, length) = (sum(&series[stretch.clone()]), stretch.len() as f64);
        let (most, least) = (length * traffic.max(1.0) * DRIFT, length * traffic.min(1.0) / DRIFT);
        let rise = if whole.is_below(entries, most) { early.surprise(entries, most, true) } else { 0.0 };
        let fall = if is_regular { whole.surprise(entries, least, false) } else { 0.0 };
        let found = rise.max(fall) - if stretch == window { 0.0 } else { STRETCH_PENALTY };
        if found > surprise {
            (surprise, parts, is_rise) = (found, stretch, rise > fall);
        }
    }
    let is_new = whole.entries == 0.0 && surprise > 0.0;
    let kind = match is_rise {
        // A single panic is worth a line.
        _ if is_new && severity >= Severity::ERROR => ChangeKind::New,
        _ if surprise < SURPRISE_MIN => return steady,
        _ if is_new => ChangeKind::New,
        true => ChangeKind::More,
        false if series[PARTS - 1] == 0 && sum(&series[parts.start + 1..]) == 0.0 => ChangeKind::Gone,
        false => ChangeKind::Fewer,
    };
    // The logarithm keeps a crawler's thousand lines below a dozen new errors.
    let weight = 1.0 + if is_rise { f64::from(severity >= Severity::WARN) + f64::from(severity >= Severity::ERROR) } else { 0.0 };
    Verdict { kind, score: weight * surprise.ln_1p(), factor: factor(series, parts.clone(), periods), parts: if is_new { window } else { parts } }
}

#[cfg(test)]
mod tests {
    use super::*;
    use ChangeKind::{Fewer, Gone, More, New, Steady};

    /// All parts are of one length.
    const PERIODS: Periods = Periods { baseline_ns: 0, start_ns: 24_000, end_ns: 36_000 };

    fn series(usual: u64, parts: Range<usize>, there: u64) -> Series {
        std::array::from_fn(|part| if parts.contains(&part) { there } else { usual })
    }

    fn verdict(series: Series) -> Verdict {
        compare(&series, Severity::INFO, 1.0, &PERIODS)
    }

    #[test]
    fn each_kind_is_told_with_its_time_and_factor() {
        for (series, kind, parts, factor) in [
            (series(0, 30..32, 20), New, 24..36, None),
            (series(50, 28..36, 0), Gone, 28..36, Some(0.0)),
            (series(50, 26..27, 400), More, 26..27, Some(8.0)),
            (series(50, 26..30, 0), Fewer, 26..30, Some(0.0)),
            (series(1_000_000, 24..36, 1_250_000), Steady, 24..36, Some(1.25)),
        ] {
            let found = verdict(series);
            assert_eq!((found.kind, found.parts, found.factor), (kind, parts, factor));
        }
    }

    #[test]
    fn usual_bursts_and_one_that_is_over_are_no_change_but_one_that_began_just_before_is() {
        assert_eq!(verdict(std::array::from_fn(|part| if part % 6 == 3 { 500 } else { 0 })).kind, Steady);
        assert_eq!(verdict(series(0, 5..10, 500)).kind, Steady);
        assert_eq!(verdict(series(0, 23..26, 500)).kind, More);
    }

    #[test]
    fn morning_traffic_is_no_change_and_silence_is() {
        for (there, kind) in [(250, Steady), (0, Gone)] {
            let all = series(100, 24..36, there);
            let traffic = traffic_factor(std::iter::repeat_n((&all, Severity::INFO), 10), &PERIODS);
            assert_eq!(compare(&all, Severity::INFO, traffic, &PERIODS).kind, kind);
        }
    }

    #[test]
    fn a_few_new_errors_come_before_much_new_chatter() {
        assert!(compare(&series(0, 30..31, 12), Severity::ERROR, 1.0, &PERIODS).score > verdict(series(0, 30..31, 1_000)).score);
        assert_eq!([Severity::INFO, Severity::FATAL].map(|severity| compare(&series(0, 30..31, 1), severity, 1.0, &PERIODS).kind), [Steady, New]);
    }
}
