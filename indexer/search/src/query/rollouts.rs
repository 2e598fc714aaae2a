//! Rollout detection. Counts rows by pod and version, and finds the first entry of each new revision.

use super::QueryError;
use super::changes::series_by;
use super::search::first_in;
use crate::changes::{
    BASELINE_PARTS, ComparisonPeriods, PodSeries, Rollout, VERSION_ATTRIBUTES, having, may_have_rollout,
};
use crate::view::NamespaceView;
use siltstone_core::SharedSort;
use siltstone_query::{Expr, Field, TimeRange};
use siltstone_segment::{StoredColumn, TimeOrder};
use std::collections::BTreeMap;
use std::sync::Arc;

/// The maximum number of rollouts. Each needs a separate search.
const ROLLOUTS_MAX: usize = 100;

/// A filter on more deployments than this would save little.
const FILTER_DEPLOYMENTS_MAX: usize = 64;

type PodsByDeployment = BTreeMap<String, Vec<PodSeries>>;

/// A rollout with its location and time.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct FoundRollout {
    /// The namespace.
    pub namespace: String,
    /// The deployment.
    pub deployment: String,
    /// The timestamp of the new revision's first entry.
    pub at_ns: i64,
    /// The old and new revisions.
    pub rollout: Rollout,
}

/// The rollouts of a window.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct Rollouts {
    /// Oldest first.
    pub rollouts: Vec<FoundRollout>,
    /// Whether there were too many rollouts or pods to examine all.
    pub is_partial: bool,
}

/// Finds the rollouts of all deployments, because the one that caused a problem may log no errors itself.
pub fn rollouts(views: &[NamespaceView], periods: &ComparisonPeriods) -> Result<Rollouts, QueryError> {
    let mut found = Rollouts::default();
    for view in views.iter().filter(|_| periods.has_baseline()) {
        let workloads = candidates(view, periods)?;
        found.is_partial |= workloads.is_none();
        for (deployment, pods) in workloads.into_iter().flatten() {
            for rollout in crate::changes::rollouts(&pods) {
                if found.rollouts.len() == ROLLOUTS_MAX {
                    found.is_partial = true;
                    break;
                }
                let at_ns = first_ns(view, &deployment, &rollout, periods)?;
                found.rollouts.push(FoundRollout {
                    namespace: view.name().to_owned(),
                    deployment: deployment.clone(),
                    at_ns,
                    rollout,
                });
            }
        }
    }
    found.rollouts.shared_sort_by_key(|rollout| rollout.at_ns);
    Ok(found)
}

/// Returns the pods of the deployments that may have a rollout. The end of the baseline rules out most, so
/// the rest of it is seldom read.
fn candidates(
    view: &NamespaceView,
    periods: &ComparisonPeriods,
) -> Result<Option<PodsByDeployment>, QueryError> {
    let range = TimeRange { start_ns: periods.cut_ns(BASELINE_PARTS - 1), end_ns: periods.end_ns };
    let Some(recent) = count_pods(view, &Expr::Time(range), periods)? else { return Ok(None) };
    let names: Vec<_> =
        recent.into_iter().filter_map(|(name, pods)| may_have_rollout(&pods).then_some(name)).collect();
    match names.len() {
        0 => Ok(Some(PodsByDeployment::new())),
        1..=FILTER_DEPLOYMENTS_MAX => count_pods(
            view,
            &Expr::Or(names.iter().map(|name| having(Field::Deployment, Some(name))).collect()),
            periods,
        ),
        _ => count_pods(view, &Expr::All, periods),
    }
}

/// Returns `None` if there are too many pods.
fn count_pods(
    view: &NamespaceView,
    expr: &Expr,
    periods: &ComparisonPeriods,
) -> Result<Option<PodsByDeployment>, QueryError> {
    let columns = [StoredColumn::Pod, StoredColumn::Deployment]
        .into_iter()
        .chain(VERSION_ATTRIBUTES.map(|name| StoredColumn::Attribute(name.to_owned())));
    let Some(counted) = series_by(view, expr, columns.collect(), periods)? else { return Ok(None) };
    let mut workloads = PodsByDeployment::new();
    for (values, series) in counted {
        // Without a deployment, pods of different workloads would be mistaken for revisions of one.
        let [pod, Some(deployment), versions @ ..] = values.as_slice() else { continue };
        let text = |value: Option<&Arc<str>>| value.map(ToString::to_string).unwrap_or_default();
        let pod = PodSeries {
            pod: text(pod.as_ref()),
            version: text(versions.iter().flatten().next()),
            series: *series,
        };
        workloads.entry(deployment.to_string()).or_default().push(pod);
    }
    Ok(Some(workloads))
}

fn first_ns(
    view: &NamespaceView,
    deployment: &str,
    rollout: &Rollout,
    periods: &ComparisonPeriods,
) -> Result<i64, QueryError> {
    let revision = if rollout.to.template.is_empty() {
        VERSION_ATTRIBUTES
            .map(|name| having(Field::Attribute(name.to_owned()), Some(&rollout.to.version)))
            .into()
    } else {
        rollout.pods.iter().map(|pod| having(Field::Pod, Some(pod))).collect()
    };
    let window = Expr::Time(TimeRange { start_ns: periods.start_ns, end_ns: periods.end_ns });
    let expr =
        Expr::And(vec![window, having(Field::Deployment, Some(deployment)), Expr::Or(revision)]).simplify();
    Ok(first_in(view, &expr, TimeOrder::Oldest, 1)?.first().map_or(periods.start_ns, |row| row.timestamp_ns))
}
