//! Prepares a sample for analysis: orders its lines, and assigns each to a time bucket and a step.

use super::periods::ComparisonPeriods;
use super::sample::{Sample, SampledLine};
use super::variants::{GroupTemplate, group_variants};
use super::workload::{NameSource, Workload};
use rustc_hash::FxHashMap;
use siltstone_core::pattern::PatternHash;
use siltstone_core::{NamespaceId, Severity};
use siltstone_query::TimeRange;
use siltstone_vector::fusion::TextOutcome;
use std::collections::BTreeMap;
use std::ops::Range;
use std::sync::Arc;

/// An id with more lines belongs to a job or a session, not to a request.
const REQUEST_LINES_MAX: usize = 2_000;

const SECOND_NS: i64 = 1_000_000_000;

/// A log statement of a deployment, as far as it can be recognized: a group of pattern variants.
pub(super) struct Step {
    /// An index into [`SteppedSample::workloads`].
    pub(super) workload: usize,
    pub(super) is_error: bool,
    /// Whether its times are whole seconds, as in access logs. Its order among other lines is then unknown.
    is_coarse: bool,
    /// Sorted.
    pub(super) patterns: Vec<PatternHash>,
    pub(super) template: GroupTemplate,
}

pub(super) struct SteppedLine {
    pub(super) entry: SampledLine,
    pub(super) part: usize,
    /// An index into [`SteppedSample::steps`].
    pub(super) step: usize,
}

/// The sample of both periods.
pub(crate) struct SteppedSample {
    pub(super) periods: ComparisonPeriods,
    /// The time ranges that were read.
    pub(super) slices: Vec<TimeRange>,
    /// Sorted.
    pub(super) workloads: Vec<Workload>,
    pub(super) steps: Vec<Step>,
    /// The lines of a request are adjacent and in time order, with those of coarse steps last.
    pub(super) lines: Vec<SteppedLine>,
    /// Has only the texts.
    pub(super) sample: Sample,
}

/// Whether an entry reports a failure. Without a level, its words decide.
pub(crate) fn is_failure(severity: Severity, pattern: &[u8]) -> bool {
    let is_worded_so = |text: &str| {
        let first = text.split(' ').next().unwrap_or_default();
        first.ends_with("Error:")
            || first.ends_with("Exception:")
            || TextOutcome::of(text) == TextOutcome::Failure
    };
    severity >= Severity::ERROR
        || (severity == Severity::UNSPECIFIED && is_worded_so(&String::from_utf8_lossy(pattern)))
}

impl SteppedSample {
    /// Ignores lines outside the periods or the named namespaces.
    pub(crate) fn new(
        mut sample: Sample,
        names: &FxHashMap<NamespaceId, Arc<str>>,
        periods: ComparisonPeriods,
        slices: Vec<TimeRange>,
    ) -> Self {
        let entries = std::mem::take(&mut sample.lines);
        let mut kinds: FxHashMap<_, Vec<SampledLine>> = FxHashMap::default();
        for entry in entries {
            kinds
                .entry((
                    entry.namespace,
                    entry.deployment,
                    entry.is_named_by_pod,
                    entry.severity,
                    entry.pattern.1,
                ))
                .or_default()
                .push(entry);
        }
        let mut grouped: BTreeMap<_, BTreeMap<&[u8], Vec<SampledLine>>> = BTreeMap::new();
        for ((namespace, deployment, is_named_by_pod, severity, pattern), entries) in kinds {
            let (Some(namespace), pattern) = (names.get(&namespace), sample.bytes(pattern)) else { continue };
            let place = (
                &**namespace,
                sample.text(deployment),
                is_named_by_pod,
                is_failure(Severity::from_number(severity), pattern),
            );
            grouped.entry(place).or_default().entry(pattern).or_default().extend(entries);
        }
        let (mut workloads, mut steps, mut lines, part_of) =
            (Vec::new(), Vec::new(), Vec::new(), periods.bucket_finder());
        for ((namespace, deployment, is_named_by_pod, is_error), patterns) in grouped {
            let source = if is_named_by_pod { NameSource::Pod } else { NameSource::Deployment };
            workloads.push(Workload::new(namespace, deployment, source));
            workloads.dedup();
            let (texts, mut entries): (Vec<_>, Vec<_>) = patterns.into_iter().unzip();
            for members in group_variants(&texts, is_error) {
                let mut patterns = Vec::new();
                let mut is_coarse = true;
                for entry in members.iter().flat_map(|member| std::mem::take(&mut entries[*member])) {
                    patterns.push(entry.pattern_hash());
                    is_coarse &= entry.time_ns % SECOND_NS == 0;
                    lines.extend(part_of(entry.time_ns).map(|part| SteppedLine {
                        entry,
                        part,
                        step: steps.len(),
                    }));
                }
                patterns.sort_unstable();
                patterns.dedup();
                let template = GroupTemplate::of(members.iter().map(|member| texts[*member]));
                steps.push(Step { workload: workloads.len() - 1, is_error, is_coarse, patterns, template });
            }
        }
        lines.sort_unstable_by_key(|line| {
            (line.entry.key, steps[line.step].is_coarse, line.entry.time_ns, line.step, line.entry.span)
        });
        Self { periods, slices, workloads, steps, lines, sample }
    }

    /// Returns the lines of each request whose times are comparable.
    pub(super) fn requests(&self) -> impl Iterator<Item = Range<usize>> {
        let mut end = 0;
        self.lines.chunk_by(|left, right| left.entry.key == right.entry.key).filter_map(move |lines| {
            let start = end;
            end += lines.len();
            let is_coarse = |line: &SteppedLine| self.steps[line.step].is_coarse;
            let comparable = lines.partition_point(|line| is_coarse(line) == is_coarse(&lines[0]));
            (lines[0].entry.trace_field.is_some() && lines.len() <= REQUEST_LINES_MAX)
                .then_some(start..start + comparable)
        })
    }

    /// Returns the latest time at which a line may have been written.
    pub(super) fn latest_ns(&self, line: usize) -> i64 {
        let SteppedLine { entry, step, .. } = &self.lines[line];
        entry.time_ns.saturating_add(if self.steps[*step].is_coarse { SECOND_NS } else { 0 })
    }

    pub(super) fn workload_of(&self, line: usize) -> usize {
        self.steps[self.lines[line].step].workload
    }

    /// Returns the indexes of a workload's lines.
    pub(super) fn lines_of(&self, workload: &Workload) -> impl Iterator<Item = usize> {
        let (index, all) = (self.workloads.binary_search(workload).ok(), 0..self.lines.len());
        all.filter(move |line| Some(self.workload_of(*line)) == index)
    }

    /// Returns the hash of a line's trace id.
    pub(super) fn trace_of(&self, line: usize) -> Option<u64> {
        let entry = &self.lines[line].entry;
        entry.trace_field.map(|_| entry.key)
    }
}
