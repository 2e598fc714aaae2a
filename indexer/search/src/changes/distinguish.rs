//! Finds the field values that distinguish a deployment's bad lines from its other lines at the same time.

use super::evidence::Finding;
use super::shares::{STRONG, Share};
use super::steps::SteppedSample;
use super::workload::having;
use rustc_hash::{FxHashMap, FxHashSet};
use siltstone_core::SharedSort;
use siltstone_query::Field;
use std::collections::BTreeMap;

/// The name under which the pod is sampled.
pub(crate) const POD_FIELD: &str = "pod";

/// A value must explain at least this share of the bad lines.
const SHARE_MIN: f64 = 0.5;

/// A field value that is much more common in bad lines.
#[derive(Clone, PartialEq, Debug)]
pub struct DistinguishingValue {
    /// The field's name.
    pub field: String,
    /// The value.
    pub value: String,
    /// Its share of the bad lines that have the field.
    pub share: f64,
    /// Its share of the other lines that have the field.
    pub other_share: f64,
    /// A query for bad lines with this value.
    pub query: String,
}

/// Returns at most one value for each field, the most significant first.
pub(super) fn distinguishing_values(sample: &SteppedSample, finding: &Finding) -> Vec<DistinguishingValue> {
    // The other lines of a bad request are not good lines.
    let bad: FxHashSet<usize> = finding.lines.iter().copied().collect();
    let bad_traces: FxHashSet<u64> = bad.iter().filter_map(|line| sample.trace_of(*line)).collect();
    let parts: FxHashSet<usize> = bad.iter().map(|line| sample.lines[*line].part).collect();
    let mut fields: BTreeMap<_, FxHashMap<_, [f64; 2]>> = BTreeMap::new();
    for line in
        sample.lines_of(&finding.evidence.workload).filter(|line| parts.contains(&sample.lines[*line].part))
    {
        let is_bad = bad.contains(&line);
        if is_bad || sample.trace_of(line).is_none_or(|trace| !bad_traces.contains(&trace)) {
            for (name, value) in &sample.lines[line].entry.tags {
                fields.entry(*name).or_default().entry(*value).or_default()[usize::from(!is_bad)] += 1.0;
            }
        }
    }
    let values = fields.into_iter().filter_map(|(name, values)| {
        let (value, counts) =
            values.iter().max_by(|left, right| left.1[0].total_cmp(&right.1[0]).then(left.0.cmp(right.0)))?;
        let [share, other] = [0, 1]
            .map(|side| Share { bad: counts[side], total: values.values().map(|counts| counts[side]).sum() });
        let surprise = share
            .surprise_over(other)
            .filter(|surprise| *surprise >= STRONG && share.value() >= SHARE_MIN)?;
        let (field, value) = (sample.sample.text(name).to_owned(), sample.sample.text(*value).to_owned());
        let condition = having(
            if field == POD_FIELD { Field::Pod } else { Field::Attribute(field.clone()) },
            Some(&value),
        );
        let query = format!("{} {condition}", finding.wide_query);
        Some((
            surprise,
            DistinguishingValue { field, value, share: share.value(), other_share: other.value(), query },
        ))
    });
    let mut values: Vec<_> = values.collect();
    values.shared_sort_by(|left, right| right.0.total_cmp(&left.0));
    values.into_iter().map(|(_, value)| value).collect()
}
