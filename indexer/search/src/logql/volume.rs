//! The size of streams. The index counts their entries but has no sizes, so lines are read: all of them if
//! they are few, and otherwise a sample.

use super::LogQlError;
use super::context::LogQlContext;
use super::groups::{GroupBy, LabelGroupCounts};
use crate::plan::logql::labels::NAMESPACE;
use siltstone_core::SharedSort;
use siltstone_logql::{Labels, Matcher, PushdownFilters, Selector, TextTest};
use siltstone_query::{Expr, TimeRange};
use siltstone_segment::TimeOrder;
use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};

/// A sample of a group consists of this many consecutive lines from each of several parts of the time range.
const RUN_LINES: usize = 128;
const RUNS_MAX: usize = 16;

/// The most combinations of label values that are listed in a filter.
const COMBINATIONS_MAX: usize = 64;

/// The entries of one namespace that have the same values of the requested labels.
#[derive(Default)]
struct StreamSize {
    entries: u64,
    measured_lines: u64,
    measured_bytes: u64,
}

impl LogQlContext {
    /// Returns the bytes of the lines that a selector matches, grouped by some labels or else by stream,
    /// largest first.
    pub(super) fn volume(
        &self,
        selector: &Selector,
        by: Option<&[String]>,
        range: TimeRange,
    ) -> Result<Vec<(Labels, u64)>, LogQlError> {
        let of_selector = selector.matchers.iter().map(|matcher| &matcher.name);
        let names =
            by.map_or(GroupBy::Stream, |by| GroupBy::these(of_selector.chain(by).map(String::as_str)));
        let key_of = |namespace: &str, labels: &Labels| {
            (namespace.to_owned(), by.map_or_else(|| labels.clone(), |by| labels.only(by)))
        };
        let mut sizes: BTreeMap<(String, Labels), StreamSize> = BTreeMap::new();
        let streams = self.streams(selector, range, names)?;
        let mut of_streams = self.of_matched_values(selector, &streams);
        for (group, counts) in streams {
            sizes.entry(key_of(&group.namespace, &group.labels)).or_default().entries +=
                counts.iter().sum::<u64>();
        }

        let lines_max = self.options.measured_lines_max;
        let reads = if sizes.is_empty() {
            Vec::new()
        } else if sizes.values().map(|size| size.entries).sum::<u64>() <= lines_max as u64 {
            vec![(selector.clone(), range, lines_max)]
        } else {
            // Each sample already selects the values of its group.
            of_streams = Expr::All;
            sample_reads(selector, &sizes, range, lines_max)
        };
        for (selector, range, mut lines_left) in reads {
            let mut narrowed =
                self.narrow(&PushdownFilters { matchers: &selector.matchers, ..PushdownFilters::default() })?;
            narrowed.expr = Expr::And(vec![narrowed.expr, of_streams.clone()]);
            self.for_each_entry(
                &self.filter_of(&selector, &narrowed, range),
                None,
                TimeOrder::Newest,
                lines_left,
                |entry| {
                    let size = sizes
                        .get_mut(&key_of(entry.labels.get(NAMESPACE).unwrap_or_default(), &entry.labels));
                    if let Some(size) = size.filter(|_| selector.matches(&entry.labels)) {
                        size.measured_lines += 1;
                        size.measured_bytes += entry.line.len() as u64;
                    }
                    lines_left = lines_left.saturating_sub(1);
                    Ok(lines_left > 0)
                },
            )?;
        }

        let mut volumes: BTreeMap<Labels, u64> = BTreeMap::new();
        for ((namespace, labels), size) in sizes {
            let mean_bytes = match size.measured_lines {
                0 => self
                    .view
                    .namespaces()
                    .iter()
                    .find(|view| view.name() == namespace)
                    .map_or(0.0, |view| view.mean_body_bytes()),
                lines => size.measured_bytes as f64 / lines as f64,
            };
            *volumes.entry(labels).or_default() += (mean_bytes * size.entries as f64).round() as u64;
        }
        let mut volumes: Vec<(Labels, u64)> = volumes.into_iter().collect();
        volumes.shared_sort_by_key(|(_, bytes)| Reverse(*bytes));
        Ok(volumes)
    }

    /// Selects the label values that a selector matched. The index cannot evaluate a regular expression or
    /// `!=`, so the lines of other streams would otherwise use up the lines that may be read.
    fn of_matched_values(&self, selector: &Selector, streams: &LabelGroupCounts) -> Expr {
        let names: Vec<String> = selector.matchers.iter().map(|matcher| matcher.name.clone()).collect();
        let combinations: BTreeSet<Labels> = streams.keys().map(|group| group.labels.only(&names)).collect();
        if self.is_plain || combinations.len() > COMBINATIONS_MAX {
            return Expr::All;
        }
        let equals = |name: &str, value: &str| {
            self.of_matcher(&Matcher { name: name.to_owned(), test: TextTest::Is(value.to_owned()) })
        };
        Expr::Or(
            combinations
                .iter()
                .map(|labels| Expr::And(labels.iter().map(|(name, value)| equals(name, value)).collect()))
                .collect(),
        )
    }
}

/// Divides `lines_max` among the groups with the most entries. Returns the selector, the time range and the
/// number of lines of each read.
fn sample_reads(
    selector: &Selector,
    sizes: &BTreeMap<(String, Labels), StreamSize>,
    range: TimeRange,
    lines_max: usize,
) -> Vec<(Selector, TimeRange, usize)> {
    let mut largest: Vec<_> = sizes.iter().collect();
    largest.shared_sort_by_key(|(_, size)| Reverse(size.entries));
    largest.truncate(lines_max / RUN_LINES);
    let runs = (lines_max / RUN_LINES / largest.len().max(1)).min(RUNS_MAX) as i128;
    let cut_ns = |run: i128| {
        (i128::from(range.start_ns) + (i128::from(range.end_ns) - i128::from(range.start_ns)) * run / runs)
            as i64
    };
    let mut reads = Vec::new();
    for ((namespace, labels), _) in largest {
        let of_group = labels.iter().chain([(NAMESPACE, namespace.as_str())]);
        let of_group = of_group
            .map(|(name, value)| Matcher { name: name.to_owned(), test: TextTest::Is(value.to_owned()) });
        let selector = Selector {
            matchers: selector.matchers.iter().cloned().chain(of_group).collect(),
            index: selector.index.clone(),
        };
        let parts = (0..runs).map(|run| TimeRange { start_ns: cut_ns(run), end_ns: cut_ns(run + 1) });
        reads.extend(
            parts.filter(|part| part.start_ns < part.end_ns).map(|part| (selector.clone(), part, RUN_LINES)),
        );
    }
    reads
}
