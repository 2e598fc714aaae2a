//! Detects rollouts from logs: pods with a new template hash or a new version.

use crate::changes::periods::{BASELINE_PARTS, PARTS, Series};
use std::collections::BTreeMap;

/// Attributes that hold a version, in order of precedence.
pub const VERSION_ATTRIBUTES: [&str; 4] =
    ["service.version", "container.image.tag", "app.kubernetes.io/version", "version"];

/// The characters Kubernetes uses in generated names.
pub(super) const NAME_ALPHABET: &str = "bcdfghjklmnpqrstvwxz2456789";

/// Entry counts for one pod and version.
#[derive(Clone, Debug)]
pub struct PodSeries {
    /// Empty if the entries have no pod.
    pub pod: String,
    /// Empty if the entries have no version.
    pub version: String,
    /// Entry count per bucket.
    pub series: Series,
}

/// The template and version that pods run. Either may be empty.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct Revision {
    /// The hash of the pod template.
    pub template: String,
    /// The version.
    pub version: String,
}

/// A revision whose first entry is in the window.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Rollout {
    /// The previous revision.
    pub from: Revision,
    /// The new revision.
    pub to: Revision,
    /// The pods of the new revision.
    pub pods: Vec<String>,
}

/// Extracts the template hash from the name of a Deployment's pod. A CronJob's pods have eight digits in that
/// position.
pub(super) fn template_of(pod: &str) -> Option<&str> {
    let mut parts = pod.rsplitn(3, '-');
    let (suffix, hash, _workload) = (parts.next()?, parts.next()?, parts.next()?);
    let is_generated = suffix.len() == 5
        && (6..=10).contains(&hash.len())
        && hash.chars().all(|letter| NAME_ALPHABET.contains(letter));
    (is_generated && !(hash.len() == 8 && hash.bytes().all(|byte| byte.is_ascii_digit()))).then_some(hash)
}

fn by_revision(pods: &[PodSeries]) -> BTreeMap<&str, Vec<&PodSeries>> {
    let mut revisions: BTreeMap<&str, Vec<&PodSeries>> = BTreeMap::new();
    for pod in pods {
        revisions.entry(template_of(&pod.pod).unwrap_or(&pod.version)).or_default().push(pod);
    }
    revisions.remove("");
    revisions
}

fn has_entries(counts: &[u64]) -> bool {
    counts.iter().any(|count| *count > 0)
}

/// Whether all pods of some revision in the window are absent from the baseline. A `false` result for part of
/// the baseline also holds for all of it, and rules out a rollout.
pub(crate) fn may_have_rollout(pods: &[PodSeries]) -> bool {
    by_revision(pods).values().any(|pods| {
        let mut active = pods.iter().filter(|pod| has_entries(&pod.series[BASELINE_PARTS..])).peekable();
        active.peek().is_some() && active.all(|pod| !has_entries(&pod.series[..BASELINE_PARTS]))
    })
}

/// Finds the rollouts among the pods of one workload. Scaling up an existing template is not a rollout, nor
/// is a workload's first entry.
#[must_use]
pub fn rollouts(pods: &[PodSeries]) -> Vec<Rollout> {
    let revisions = by_revision(pods);
    let first_part = |pod: &PodSeries| pod.series.iter().position(|count| *count > 0);
    let last_before = |pods: &[&PodSeries], part: usize| {
        pods.iter().filter_map(|pod| pod.series[..part].iter().rposition(|count| *count > 0)).max()
    };
    let begun = |pods: &[&PodSeries]| pods.iter().filter_map(|pod| first_part(pod)).min();
    // Compute the latest revision once per bucket, not once per revision: a `version` attribute may differ in
    // every entry.
    let latest_before = |part| {
        let pods = revisions.values().max_by_key(|pods| (last_before(pods, part), begun(pods)))?;
        Some((last_before(pods, part), revision_of(pods)))
    };
    let latest: Vec<_> = (BASELINE_PARTS..PARTS).map(latest_before).collect();
    let found = revisions.values().filter_map(|pods| {
        let active: Vec<_> = pods.iter().filter(|pod| has_entries(&pod.series[BASELINE_PARTS..])).collect();
        let part =
            active.iter().filter_map(|pod| first_part(pod)).min().filter(|part| *part >= BASELINE_PARTS)?;
        let (last_part, from) = latest[part - BASELINE_PARTS].as_ref()?;
        // A rollback returns to a known template after a different one has run.
        (*last_part > last_before(pods, part)).then(|| {
            let mut names: Vec<String> =
                active.iter().map(|pod| pod.pod.clone()).filter(|name| !name.is_empty()).collect();
            names.sort_unstable();
            names.dedup();
            Rollout { from: from.clone(), to: revision_of(pods), pods: names }
        })
    });
    found.collect()
}

fn revision_of(pods: &[&PodSeries]) -> Revision {
    let usual =
        pods.iter().max_by_key(|pod| (!pod.version.is_empty(), pod.series.iter().sum::<u64>(), &pod.version));
    usual
        .map(|pod| Revision {
            template: template_of(&pod.pod).unwrap_or_default().to_owned(),
            version: pod.version.clone(),
        })
        .unwrap_or_default()
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::ops::Range;

    fn series(pods: &[(&str, &str, Range<usize>)], first_part: usize) -> Vec<PodSeries> {
        let pods = pods.iter().map(|(pod, version, parts)| PodSeries {
            pod: (*pod).to_owned(),
            version: (*version).to_owned(),
            series: std::array::from_fn(|part| u64::from(part >= first_part && parts.contains(&part))),
        });
        pods.collect()
    }

    fn describe(pods: &[(&str, &str, Range<usize>)]) -> String {
        let found = rollouts(&series(pods, 0));
        assert!(found.is_empty() || may_have_rollout(&series(pods, BASELINE_PARTS - 1)));
        found
            .iter()
            .flat_map(|Rollout { from, to, .. }| {
                [&from.template, &from.version, ">", &to.template, &to.version]
            })
            .collect()
    }

    #[test]
    fn a_new_template_a_new_version_and_a_rollback_are_rollouts() {
        assert_eq!(
            describe(&[
                ("web-bbbbbb-xxxxx", "1", 0..30),
                ("web-cccccc-xxxxx", "2", 29..36),
                ("web-cccccc-xxxxx", "", 29..36)
            ]),
            "bbbbbb1>cccccc2"
        );
        assert_eq!(describe(&[("db-0", "15", 0..30), ("db-0", "16", 30..36)]), "15>16");
        assert_eq!(
            describe(&[
                ("web-bbbbbb-xxxxx", "", 0..10),
                ("web-cccccc-xxxxx", "", 10..30),
                ("web-bbbbbb-zzzzz", "", 30..36)
            ]),
            "cccccc>bbbbbb"
        );
    }

    #[test]
    fn pod_continuing_from_baseline_rules_out_rollout() {
        let pods = [
            ("web-cccccc-xxxxx", "", 0..24),
            ("web-bbbbbb-xxxxx", "", 0..36),
            ("web-bbbbbb-zzzzz", "", 30..36),
        ];
        assert!(
            !may_have_rollout(&series(&pods, BASELINE_PARTS - 1))
                && may_have_rollout(&series(&pods, BASELINE_PARTS))
        );
    }

    #[test]
    fn replaced_pod_cron_job_and_earlier_rollout_are_ignored() {
        assert_eq!(describe(&[("web-bbbbbb-xxxxx", "1", 0..20), ("web-bbbbbb-zzzzz", "1", 30..36)]), "");
        assert_eq!(
            describe(&[("backup-29456789-xxxxx", "", 5..6), ("backup-29456849-xxxxx", "", 30..31)]),
            ""
        );
        assert_eq!(describe(&[("web-bbbbbb-xxxxx", "1", 0..10), ("web-cccccc-xxxxx", "2", 10..36)]), "");
    }
}
