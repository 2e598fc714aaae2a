//! Decides whether a search runs on the CPU or on the pool, from what searches like it have cost on each.
//! Pure.
//!
//! Costs are CPU time of this process, so they do not grow with its load. The worker's time is not priced,
//! because its uptime is paid in any case; it counts as the delay that a search would get.

use rustc_hash::FxHashMap;
use std::time::{Duration, Instant};

/// A search may take this much longer on the pool, where it saves CPU time for others.
const DELAY_MAX: Duration = Duration::from_millis(50);

/// The pool must save at least this factor.
const GAIN_MIN: f64 = 1.1;

/// A search that takes this long on the CPU loses next to nothing by asking the pool first.
const ALWAYS_WORTH_ASKING: Duration = Duration::from_millis(20);

/// The side that a class does not use is measured again after this many searches and this long. Measuring
/// the CPU takes at most 1/N of a core for each class.
const PROBE_SEARCHES: u32 = 16;
const PROBE_INTERVAL: Duration = Duration::from_secs(1);
const PROBE_SHARE: u32 = 200;

/// The first searches of a class fill caches, so a class without a model is measured this often.
const SAMPLES_MIN: u32 = 8;

/// A sample's weight is the time since the previous one divided by this, within these limits.
const MEAN_TIME: Duration = Duration::from_secs(2);
const WEIGHT_MIN: f64 = 1.0 / 64.0;
const WEIGHT_MAX: f64 = 0.5;

/// A sample counts as at most this many times the mean.
const OUTLIER_FACTOR: u32 = 8;

/// All measurements are dropped at this many classes, which only arbitrary requests reach.
const CLASSES_MAX: usize = 4_096;

/// What restricts the rows of a search, besides time.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub(crate) enum FilterKind {
    None,
    Deployments,
    Bitmaps,
}

/// Searches that cost about the same. Sizes are binary logarithms.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub(crate) struct SearchClass {
    pub(crate) indexes: u8,
    /// Of all matching vectors.
    pub(crate) elements: u8,
    pub(crate) limit: u8,
    /// Of the number of results for each one that may be missed. `None` for an exact search.
    pub(crate) recall: Option<u8>,
    pub(crate) filter: FilterKind,
}

/// Where a search runs, and why.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Choice {
    /// On the CPU, because it is below the threshold or its cost is not known yet.
    Easy,
    /// On the CPU, because that is cheaper or must be measured again.
    Cpu,
    /// On the CPU, because the queue of a worker is long.
    Busy,
    /// On the pool. It would take this long on the CPU.
    Pool(Duration),
}

/// A moving average.
#[derive(Clone, Copy, Default)]
struct Mean {
    last: Option<(Duration, Instant)>,
    samples: u32,
}

impl Mean {
    fn get(&self) -> Option<Duration> {
        self.last.map(|(value, _)| value)
    }

    fn add(&mut self, sample: Duration, now: Instant) {
        let value = self.last.map_or(sample, |(value, at)| {
            let weight = match self.samples {
                ..SAMPLES_MIN => WEIGHT_MAX,
                _ => (now - at).div_duration_f64(MEAN_TIME).clamp(WEIGHT_MIN, WEIGHT_MAX),
            };
            let sample = sample.min(value.max(Duration::from_micros(10)) * OUTLIER_FACTOR);
            value.mul_f64(1.0 - weight) + sample.mul_f64(weight)
        });
        *self = Self { last: Some((value, now)), samples: self.samples.saturating_add(1) };
    }
}

#[derive(Clone, Copy, Default)]
struct ClassCosts {
    on_cpu: Mean,
    on_pool: Mean,
    /// The duration of the worker's passes.
    pass: Mean,
    /// The searches since the last probe, and its time.
    unprobed: u32,
    probed_at: Option<Instant>,
}

impl ClassCosts {
    fn cpu(&self, model: Option<Duration>) -> Option<Duration> {
        self.on_cpu.get().filter(|_| self.on_cpu.samples >= SAMPLES_MIN).or(model)
    }

    fn prefers_pool(&self, cpu: Duration) -> bool {
        (cpu >= ALWAYS_WORTH_ASKING || self.on_pool.get().is_none_or(|pool| pool.mul_f64(GAIN_MIN) < cpu))
            && self.pass.get().is_none_or(|pass| pass <= cpu + DELAY_MAX)
    }

    fn is_due_for_probe(&mut self, interval: Duration, now: Instant) -> bool {
        self.unprobed = self.unprobed.saturating_add(1);
        let is_due = now - *self.probed_at.get_or_insert(now) >= interval && self.unprobed > PROBE_SEARCHES;
        if is_due {
            self.unprobed = 0;
            self.probed_at = Some(now);
        }
        is_due
    }
}

/// The measurements of one indexer.
#[derive(Default)]
pub(super) struct MeasuredCosts {
    classes: FxHashMap<SearchClass, ClassCosts>,
    /// When the longest queue that a worker reported will be empty, if no search joins it.
    queue_end: Option<Instant>,
}

impl MeasuredCosts {
    /// Chooses for one search. `model` is its predicted CPU time, which serves until that is measured. With a
    /// `threshold` of zero, the pool gets every search.
    pub(super) fn choose(
        &mut self,
        class: SearchClass,
        model: Option<Duration>,
        threshold: Duration,
        now: Instant,
    ) -> Choice {
        if threshold.is_zero() {
            return Choice::Pool(Duration::MAX);
        }
        let queue = self.queue_end.map_or(Duration::ZERO, |end| end - now);
        let costs = self.of(class);
        let Some(cpu) = costs.cpu(model).filter(|cpu| *cpu >= threshold) else { return Choice::Easy };
        if queue > cpu + DELAY_MAX {
            return Choice::Busy;
        }
        let uses_pool = if costs.prefers_pool(cpu) {
            // A user would notice the measurement of a long scan, and the model predicts those well.
            model.is_some_and(|model| model > DELAY_MAX)
                || !costs.is_due_for_probe(PROBE_INTERVAL.max(cpu * PROBE_SHARE), now)
        } else {
            costs.is_due_for_probe(PROBE_INTERVAL, now)
        };
        if uses_pool { Choice::Pool(cpu) } else { Choice::Cpu }
    }

    /// Returns the expected CPU time of a search, and whether the pool is preferred if that is hard.
    pub(super) fn expected(&self, class: SearchClass, model: Duration) -> (Duration, bool) {
        let costs = self.classes.get(&class).copied().unwrap_or_default();
        let cpu = costs.cpu(None).unwrap_or(model);
        (cpu, costs.prefers_pool(cpu))
    }

    pub(super) fn record_on_cpu(&mut self, class: SearchClass, cpu: Duration, now: Instant) {
        self.of(class).on_cpu.add(cpu, now);
    }

    /// `cpu` includes the search of whatever the workers left.
    pub(super) fn record_on_pool(&mut self, class: SearchClass, cpu: Duration, now: Instant) {
        self.of(class).on_pool.add(cpu, now);
    }

    pub(super) fn record_pass(&mut self, class: SearchClass, queued: Duration, pass: Duration, now: Instant) {
        self.of(class).pass.add(pass, now);
        self.queue_end = self.queue_end.max(Some(now + queued));
    }

    fn of(&mut self, class: SearchClass) -> &mut ClassCosts {
        if self.classes.len() >= CLASSES_MAX {
            self.classes.clear();
        }
        self.classes.entry(class).or_default()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const CLASS: SearchClass =
        SearchClass { indexes: 9, elements: 33, limit: 3, recall: Some(5), filter: FilterKind::None };
    const MS: Duration = Duration::from_millis(1);

    /// Runs 1,000 searches a second with these true costs, and returns how many of the last 1,000 used the
    /// pool.
    fn offloaded(costs: &mut MeasuredCosts, now: &mut Instant, [cpu, pool, pass]: [f64; 3]) -> usize {
        let mut search = || {
            *now += MS;
            let is_on_pool = matches!(costs.choose(CLASS, None, MS, *now), Choice::Pool(_));
            if is_on_pool {
                costs.record_on_pool(CLASS, MS.mul_f64(pool), *now);
                costs.record_pass(CLASS, Duration::ZERO, MS.mul_f64(pass), *now);
            } else {
                costs.record_on_cpu(CLASS, MS.mul_f64(cpu), *now);
            }
            is_on_pool
        };
        (0..20_000).map(|_| search()).collect::<Vec<_>>()[19_000..].iter().filter(|used| **used).count()
    }

    #[test]
    fn searches_follow_the_cheaper_side_as_costs_change() {
        let mut costs = MeasuredCosts::default();
        let mut now = Instant::now();
        let mut offloaded = |true_costs| offloaded(&mut costs, &mut now, true_costs);
        assert_eq!(offloaded([0.5, 0.1, 5.0]), 0, "below the threshold");
        assert_eq!(offloaded([2.0, 0.3, 5.0]), 999);
        assert_eq!(offloaded([2.0, 2.5, 5.0]), 1, "the pool costs more CPU time");
        assert_eq!(offloaded([2.0, 0.3, 5.0]), 999);
        assert_eq!(offloaded([2.0, 0.3, 200.0]), 1, "the worker is slow");
        assert_eq!(offloaded([0.5, 0.3, 5.0]), 0);
    }

    #[test]
    fn one_cold_search_does_not_make_its_class_hard() {
        let mut costs = MeasuredCosts::default();
        let mut now = Instant::now();
        offloaded(&mut costs, &mut now, [0.3, 0.1, 5.0]);
        costs.record_on_cpu(CLASS, 500 * MS, now);
        assert_eq!(costs.choose(CLASS, None, MS, now), Choice::Easy);
    }

    #[test]
    fn a_long_queue_turns_away_only_the_searches_that_are_faster_on_the_cpu() {
        let mut costs = MeasuredCosts::default();
        let now = Instant::now();
        costs.record_pass(CLASS, 200 * MS, 5 * MS, now);
        assert_eq!(costs.choose(CLASS, Some(2 * MS), MS, now), Choice::Busy);
        assert_eq!(costs.choose(CLASS, Some(9_000 * MS), MS, now), Choice::Pool(9_000 * MS));
        assert_eq!(costs.choose(CLASS, Some(2 * MS), MS, now + 150 * MS), Choice::Pool(2 * MS));
    }
}
