//! Finds the errors, warnings and lifecycle lines that are new or much more frequent. Unlike other evidence,
//! they are counted exactly.

use super::evidence::{Evidence, EvidenceKind, Finding, Onset, excerpt, number_text, variants_query};
use super::infrastructure::Lifecycle;
use super::mentions::{Mention, example_of};
use super::periods::{BASELINE_PARTS, ComparisonPeriods, PARTS, Series};
use super::shares::{EARLY_PARTS, Rise, SURPRISE_MIN, Share, Shares};
use super::steps::SteppedSample;
use super::variants::GroupTemplate;
use super::workload::Workload;
use siltstone_core::pattern::PatternHash;
use siltstone_core::{Entry, Severity, SharedSort};
use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::ops::{Range, RangeInclusive};

pub(crate) const SERVER_ERRORS_TEXT: &str = "HTTP status 500, 502, 503 or 504";

/// Warnings count half as much as errors.
const WARNING_WEIGHT: f64 = 0.5;

/// A group is rare if it has few entries, and the most frequent one has many times more.
const RARE_ENTRIES_MAX: u64 = 3;
const RARE_FACTOR: u64 = 10;

/// The query for new errors covers this many groups, the most frequent ones.
const QUERIED_GROUPS_MAX: usize = 4;

/// A group of pattern variants, or a workload's HTTP server errors.
pub(crate) struct ErrorGroup<'a> {
    pub(crate) workload: Workload,
    pub(crate) severity: Severity,
    pub(crate) lifecycle: Option<Lifecycle>,
    /// Sorted by hash. Empty for server errors.
    pub(crate) patterns: Vec<(PatternHash, &'a [u8])>,
    pub(crate) series: &'a Series,
    /// Whether it has also risen per unit of time. Otherwise a higher share only means that other entries are
    /// missing.
    pub(crate) is_more_frequent: bool,
}

impl ErrorGroup<'_> {
    fn is_warning(&self) -> bool {
        self.severity < Severity::ERROR && !self.patterns.is_empty()
    }
}

/// Errors of one deployment that have risen.
#[derive(Clone, Debug)]
pub(crate) struct RisenErrors {
    pub(crate) workload: Workload,
    /// Sorted. Empty for server errors.
    pub(crate) patterns: Vec<PatternHash>,
    /// The patterns whose first entry is the onset, sorted. A rare one may have occurred earlier by chance.
    pub(crate) typical_patterns: Vec<PatternHash>,
    /// Whether they were absent from the baseline, so that their first entry is their onset.
    pub(crate) is_new: bool,
    is_warning: bool,
    pub(crate) lifecycle: Option<Lifecycle>,
    rise: Rise,
    count: u64,
    example: String,
    templates: Vec<String>,
    condition: String,
}

/// `rows` counts all entries. `server_errors` is the query for that kind of group.
pub(crate) fn risen_errors(
    groups: &[ErrorGroup<'_>],
    rows: &Series,
    periods: &ComparisonPeriods,
    server_errors: &str,
) -> Vec<RisenErrors> {
    let normal =
        if rows[..EARLY_PARTS].iter().any(|count| *count > 0) { EARLY_PARTS } else { BASELINE_PARTS };
    let mut found = Vec::new();
    let rise_of = |bad: Series, is_new: bool| {
        let was_absent = is_new || bad[..normal].iter().all(|count| *count == 0);
        Shares { bad, total: if was_absent { without_decline(rows, periods) } else { *rows } }.rise()
    };
    let mut add = |mut members: Vec<&ErrorGroup<'_>>,
                   rise: Option<Rise>,
                   is_new: bool,
                   lifecycle: Option<Lifecycle>| {
        let Some(mut rise) = rise else { return };
        if is_new {
            rise.parts = whole_run(&members, rise.parts);
        }
        // One shutdown before the window can explain errors throughout it.
        let counted =
            if lifecycle.is_some() { rise.parts.start } else { rise.parts.start.max(BASELINE_PARTS) };
        let in_window = |group: &ErrorGroup<'_>| group.series[counted..rise.parts.end].iter().sum::<u64>();
        members.retain(|group| in_window(group) > 0);
        members.shared_sort_by_key(|group| Reverse(in_window(group)));
        let Some(first) = members.first() else { return };
        let template =
            |group: &ErrorGroup<'_>| GroupTemplate::of(group.patterns.iter().map(|(_, bytes)| *bytes));
        let hashes =
            |group: &ErrorGroup<'_>| group.patterns.iter().map(|(hash, _)| *hash).collect::<Vec<_>>();
        let frequent = members.iter().take(QUERIED_GROUPS_MAX);
        let queries: Vec<_> =
            frequent.clone().map(|group| variants_query(&hashes(group), &template(group))).collect();
        let (example, condition) = match queries.as_slice() {
            _ if first.patterns.is_empty() => (SERVER_ERRORS_TEXT.to_owned(), server_errors.to_owned()),
            [only] => (excerpt(&template(first)), only.clone()),
            _ => (excerpt(&template(first)), format!("(({}))", queries.join(") OR ("))),
        };
        let mut patterns: Vec<_> = members.iter().flat_map(|group| hashes(group)).collect();
        patterns.sort_unstable();
        let typical = members.iter().filter(|group| {
            in_window(group) > RARE_ENTRIES_MAX || RARE_FACTOR * in_window(group) >= in_window(first)
        });
        let mut typical_patterns = Vec::from_iter(typical.flat_map(|group| hashes(group)));
        typical_patterns.sort_unstable();
        let count = members.iter().map(|group| in_window(group)).sum();
        found.push(RisenErrors {
            workload: first.workload.clone(),
            patterns,
            lifecycle,
            typical_patterns,
            is_new,
            is_warning: lifecycle.map_or(first.is_warning(), |lifecycle| lifecycle != Lifecycle::Crash),
            rise,
            count,
            example,
            templates: frequent.map(|group| String::from_utf8_lossy(&template(group).0).into()).collect(),
            condition,
        });
    };
    // New patterns are tested together, because an incident spreads over several. Rare ones appear all the
    // time: those that occurred only once in the baseline estimate how often (Good and Turing).
    let mut new: BTreeMap<_, (Vec<_>, Series)> = BTreeMap::new();
    let mut lifecycles: BTreeMap<_, Vec<_>> = BTreeMap::new();
    for group in groups {
        let usual: u64 = group.series[..normal].iter().sum();
        let is_new = usual == 0 && !group.patterns.is_empty();
        if let Some(lifecycle) = group.lifecycle.filter(|_| is_new) {
            lifecycles.entry((&group.workload, group.workload.source, lifecycle)).or_default().push(group);
        }
        if group.severity < Severity::WARN {
            continue;
        }
        if is_new || (usual == 1 && !group.patterns.is_empty()) {
            let (members, bad) = new
                .entry((&group.workload, group.workload.source, group.is_warning()))
                .or_insert((Vec::new(), [0; PARTS]));
            let is_current = is_new && group.series[BASELINE_PARTS..].iter().any(|count| *count > 0);
            members.extend(is_current.then_some(group));
            bad.iter_mut()
                .zip(group.series)
                .take(if is_current { PARTS } else { normal })
                .for_each(|(sum, count)| *sum += count);
        }
        if !is_new && group.is_more_frequent {
            add(vec![group], rise_of(*group.series, false), false, None);
        }
    }
    new.into_values().for_each(|(members, bad)| add(members, rise_of(bad, true), true, None));
    for ((workload, _, lifecycle), members) in lifecycles {
        // Each slow statement has its own pattern, so a database logs new ones all the time.
        let alike =
            groups.iter().filter(|group| group.lifecycle == Some(lifecycle) && group.workload == *workload);
        let all: Series =
            alike.fold([0; PARTS], |sum, group| std::array::from_fn(|part| sum[part] + group.series[part]));
        let is_routine = all[..normal].iter().any(|count| *count > 0);
        if lifecycle == Lifecycle::SlowStatement && is_routine && rise_of(all, false).is_none() {
            continue;
        }
        let rise = lifecycle_rise(&members, lifecycle);
        add(members, rise, true, Some(lifecycle));
    }
    found
}

/// Lifecycle lines are too few for a test of significance, and routine in a cluster. They only support other
/// evidence, unless crashes recur in several buckets.
fn lifecycle_rise(groups: &[&ErrorGroup<'_>], lifecycle: Lifecycle) -> Option<Rise> {
    let parts = Vec::from_iter((0..PARTS).filter(|part| groups.iter().any(|group| group.series[*part] > 0)));
    let crashes =
        parts.iter().filter(|part| lifecycle == Lifecycle::Crash && **part >= BASELINE_PARTS).count();
    Some(Rise {
        surprise: SURPRISE_MIN * crashes.saturating_sub(1).max(1) as f64,
        parts: *parts.first()?..parts.last()? + 1,
        before: Share::default(),
        during: Share::default(),
    })
}

/// Raises the window's counts to the baseline's rate. A few new errors must not become significant because
/// other entries are missing.
fn without_decline(rows: &Series, periods: &ComparisonPeriods) -> Series {
    let rate =
        rows[..BASELINE_PARTS].iter().sum::<u64>() as f64 / (periods.start_ns - periods.baseline_ns) as f64;
    let usual = |part: usize| (rate * (periods.cut_ns(part + 1) - periods.cut_ns(part)) as f64) as u64;
    std::array::from_fn(|part| if part < BASELINE_PARTS { rows[part] } else { rows[part].max(usual(part)) })
}

/// The most surprising buckets can omit the sparse beginning and end of new errors, and with it their first
/// entry. Rare patterns are ignored, because some occur in every bucket.
fn whole_run(groups: &[&ErrorGroup<'_>], parts: Range<usize>) -> Range<usize> {
    let repeated: Vec<_> =
        groups.iter().filter(|group| group.series[parts.clone()].iter().sum::<u64>() > 1).collect();
    let has_entries = |part: &usize| repeated.iter().any(|group| group.series[*part] > 0);
    let before = (EARLY_PARTS..parts.start).rev().take_while(has_entries).count();
    parts.start - before..parts.end + (parts.end..PARTS).take_while(has_entries).count()
}

impl RisenErrors {
    pub(crate) fn strength(&self) -> f64 {
        self.rise.surprise * if self.is_warning && self.lifecycle.is_none() { WARNING_WEIGHT } else { 1.0 }
    }

    /// The severities of other entries with the same patterns, such as the successes in an access log.
    pub(crate) fn excluded_severities(&self) -> Option<RangeInclusive<Severity>> {
        let lowest = if self.is_warning { Severity::WARN } else { Severity::ERROR };
        self.lifecycle.is_none().then(|| Severity::TRACE..=Severity::from_number(lowest.number() - 1))
    }

    /// The buckets in which they have risen.
    pub(crate) fn parts(&self) -> Range<usize> {
        self.rise.parts.clone()
    }

    /// `entries` are some of their typical entries, beginning with the first.
    pub(crate) fn into_finding(self, entries: &[Entry], sample: &SteppedSample) -> Finding {
        let first_ns = entries.first().and_then(|first| first.timestamp_ns).filter(|_| self.is_new);
        let excluded = self.excluded_severities();
        let (strength, periods) = (self.strength(), &sample.periods);
        let Self { workload, patterns, is_new, is_warning, rise, count, example, mut condition, .. } = self;
        let mut lines = Vec::from_iter(sample.lines_of(&workload).filter(|line| {
            let entry = &sample.lines[*line].entry;
            if patterns.is_empty() {
                entry.is_server_error
            } else {
                patterns.binary_search(&entry.pattern_hash()).is_ok()
            }
        }));
        if let Some(excluded) = excluded.filter(|_| !patterns.is_empty()) {
            let all = lines.len();
            lines.retain(|line| {
                !excluded.contains(&Severity::from_number(sample.lines[*line].entry.severity))
            });
            if lines.len() < all {
                condition += if is_warning { " severity>=warn" } else { " severity>=error" };
            }
        }
        lines.retain(|line| rise.parts.contains(&sample.lines[*line].part));
        let noun = if is_warning { "warnings" } else { "errors" };
        let headline = match self.lifecycle {
            Some(lifecycle) if count == 1 => format!("1 line reports {}", lifecycle.description()),
            Some(lifecycle) => format!("{count} lines report {}", lifecycle.description()),
            None if is_new || rise.before.bad == 0.0 => format!("{count} new {noun}"),
            None => {
                let factor = number_text((rise.during.value() / rise.before.value()).round());
                format!("{count} {noun}, {factor} times the usual share")
            }
        };
        let real = entries.get(entries.len() / 2).map(example_of);
        let message =
            format!("{headline}, such as {}", real.as_ref().map_or(example, |real| format!("\"{real}\"")));
        let onset = match first_ns {
            Some(first_ns) if self.lifecycle.is_some() => {
                Onset { earliest_ns: first_ns, latest_ns: first_ns, end_ns: periods.cut_ns(rise.parts.end) }
            }
            Some(first_ns) => Onset::exact(first_ns, &rise, periods),
            None => Onset::approximate(&rise, periods),
        };
        let (query, at_ns) = (
            format!("{} {condition}", workload.query()),
            first_ns.unwrap_or(periods.cut_ns(rise.parts.start)),
        );
        let evidence = Evidence {
            kind: self.lifecycle.map_or(EvidenceKind::NewErrors, |_| EvidenceKind::Lifecycle),
            example: real.unwrap_or_default(),
            workload,
            message,
            query,
            at_ns,
            count,
            caller: None,
            values: None,
        };
        Finding {
            headline,
            lifecycle: self.lifecycle,
            mentions: entries.iter().map(Mention::of).collect(),
            is_warning,
            templates: self.templates,
            ..Finding::new(evidence, strength, onset, lines)
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::changes::NameSource;
    use crate::changes::shares::STRONG;

    #[test]
    fn a_stray_error_is_counted_but_is_not_typical() {
        let periods = ComparisonPeriods { baseline_ns: 0, start_ns: 24_000, end_ns: 48_000 };
        let series = [1, 4, 66].map(|count| std::array::from_fn(|part| count * u64::from(part == 30)));
        let groups = [0, 1, 2].map(|index| ErrorGroup {
            workload: Workload::new("shop", "cart", NameSource::Deployment),
            lifecycle: None,
            severity: Severity::ERROR,
            patterns: vec![(PatternHash(index as u128), &b"failed"[..])],
            series: &series[index],
            is_more_frequent: true,
        });
        let risen = &risen_errors(&groups, &[100; PARTS], &periods, "")[0];
        assert_eq!((risen.count, &risen.typical_patterns[..]), (71, &[1, 2].map(PatternHash)[..]));
    }

    #[test]
    fn a_new_slow_statement_counts_only_if_slow_statements_have_risen() {
        let periods = ComparisonPeriods { baseline_ns: 0, start_ns: 24_000, end_ns: 48_000 };
        let findings = |(usual, count): (u64, u64)| {
            let series = [[usual; PARTS], std::array::from_fn(|part| count * u64::from(part == 30))];
            let groups = [0, 1].map(|index| ErrorGroup {
                workload: Workload::new("shop", "db", NameSource::Pod),
                lifecycle: Some(Lifecycle::SlowStatement),
                severity: Severity::INFO,
                patterns: vec![(PatternHash(index as u128), &b"slow query"[..])],
                series: &series[index],
                is_more_frequent: index == 1,
            });
            risen_errors(&groups, &[100; PARTS], &periods, "").len()
        };
        assert_eq!([(1, 1), (1, 50), (0, 1)].map(findings), [0, 1, 1]);
    }

    #[test]
    fn a_few_new_errors_are_not_significant_because_traffic_declines() {
        let periods = ComparisonPeriods { baseline_ns: 0, start_ns: 24_000, end_ns: 48_000 };
        let by_period = |baseline: u64, window: u64| {
            std::array::from_fn(|part| if part < BASELINE_PARTS { baseline } else { window })
        };
        let few = std::array::from_fn(|part| u64::from(part >= BASELINE_PARTS && part % 2 == 0));
        // HTTP server errors have no patterns.
        for patterns in [vec![(PatternHash(1), &b"failed"[..])], Vec::new()] {
            let strength = |errors: Series| {
                let group = ErrorGroup {
                    workload: Workload::new("shop", "cart", NameSource::Deployment),
                    lifecycle: None,
                    severity: Severity::ERROR,
                    patterns: patterns.clone(),
                    series: &errors,
                    is_more_frequent: true,
                };
                risen_errors(&[group], &by_period(50, 10), &periods, "")[0].strength()
            };
            assert!(strength(few) < STRONG && strength(by_period(0, 2)) > STRONG, "{patterns:?}");
        }
    }
}
