//! Change detection. Counts patterns by deployment, level and time, scores them with `crate::changes`, and
//! finds an example of each change.

use super::groups::{GroupValues, count_groups};
use super::prefetch::open_segments;
use super::search::first_in;
use super::{FoundRow, Hit, QueryError, RowFilter, field_names, pattern_bytes, prefetch};
use crate::changes::{
    BASELINE_PARTS, ChangeAssessment, ChangeKind, ComparisonPeriods, ErrorGroup, GroupTemplate, Lifecycle,
    NameSource, PARTS, RisenErrors, SERVER_ERRORS_TEXT, STATUS_FIELDS, Series, Workload, compare,
    group_variants, having, is_failure, risen_errors, traffic_factor, variants_query, workload_of_pod,
};
use crate::executor::execute_reserved;
use crate::plan::Plan;
use crate::plan::aggregate::{CountPatternSeries, KeyColumn};
use crate::view::NamespaceView;
use parking_lot::Mutex;
use rustc_hash::FxHashMap;
use siltstone_core::pattern::PatternHash;
use siltstone_core::{Entry, Severity, SharedSort};
use siltstone_query::{Expr, Field, TimeRange};
use siltstone_runtime::usage;
use siltstone_segment::{StoredColumn, TimeOrder};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

/// The maximum number of series per namespace.
const SERIES_MAX: usize = 100_000;

/// The memory overhead of a pattern while variants are grouped, excluding its text and counts.
const PATTERN_BYTES: usize = 512;

/// The status is a pattern variable, so an access log that goes from 200 to 502 keeps the same patterns.
/// These statuses are counted separately.
const SERVER_ERRORS: [&str; 4] = ["500", "502", "503", "504"];

/// The maximum number of findings about errors, and about lifecycles. Each needs a separate search.
const ERRORS_MAX: usize = 48;

/// The workloads without a deployment that are examined in a namespace. Each needs separate counts.
const POD_WORKLOADS_MAX: usize = 16;
const PODS_MAX: usize = 256;

/// A change in a group of patterns of one deployment and level that differ only by names.
#[derive(Clone, PartialEq, Debug)]
pub struct FoundChange {
    /// The kind and score of the change.
    pub verdict: ChangeAssessment,
    /// The text that the patterns share.
    pub template: GroupTemplate,
    /// The number of patterns; 0 for server errors.
    pub variants: usize,
    /// Their rows over time.
    pub series: Series,
    /// The time of the change.
    pub at_ns: i64,
    /// A query that finds their rows.
    pub query: String,
    /// An example row.
    pub example: FoundRow,
}

/// The top changes.
#[derive(Clone, PartialEq, Debug, Default)]
pub struct Changes {
    /// The most surprising or most frequent first.
    pub changes: Vec<FoundChange>,
    /// The number of changes, including those beyond the limit.
    pub changes_total: u64,
    /// Rows that match in the window.
    pub rows_total: u64,
}

/// Patterns that are shown as one, or the server errors of a deployment.
struct ChangeGroup {
    namespace: usize,
    deployment: Option<Arc<str>>,
    /// The severity used for ranking.
    severity: Severity,
    lifecycle: Option<Lifecycle>,
    /// Sorted by hash. Empty for server errors.
    patterns: Vec<(PatternHash, Arc<[u8]>)>,
    /// The condition that selects its rows within the deployment.
    condition: Expr,
    series: Series,
}

/// A group with its rank and verdict.
type RankedChangeGroup = (f64, ChangeAssessment, ChangeGroup);

/// Finds the `limit` most surprising changes, and the errors whose share of `all_rows` has risen most.
/// Without `all_rows`, it finds the most frequent patterns of the window instead, changed or not.
pub(crate) fn changes(
    views: &[NamespaceView],
    expr: &Expr,
    periods: &ComparisonPeriods,
    all_rows: Option<&Series>,
    limit: usize,
) -> Result<(Changes, Vec<RisenErrors>), QueryError> {
    let filter = RowFilter {
        expr: expr.clone(),
        range: TimeRange { start_ns: periods.baseline_ns, end_ns: periods.end_ns },
    };
    open_segments(views, &filter)?;
    // Two threads process the namespaces, largest first, so that they finish at about the same time.
    let mut waiting: Vec<_> = views.iter().enumerate().collect();
    waiting.sort_by_cached_key(|(_, view)| view.manifest().totals.rows);
    let (waiting, ranking) = (Mutex::new(waiting), Mutex::new((Changes::default(), Vec::new(), Vec::new())));
    let work = || {
        std::iter::from_fn(|| waiting.lock().pop()).try_for_each(|(namespace, view)| {
            let ranked =
                rank_namespace(namespace, view, &filter.for_namespace(view.name()), periods, all_rows);
            let (rows, ranked, risen) = ranked.inspect_err(|_| waiting.lock().clear())?;
            let (found, best, errors) = &mut *ranking.lock();
            errors.extend(risen);
            errors.shared_sort_by(|left: &RisenErrors, right| {
                right.strength().total_cmp(&left.strength()).then(left.workload.cmp(&right.workload))
            });
            let mut kept = [0; 2];
            errors.retain(|risen| {
                let count = &mut kept[usize::from(risen.lifecycle.is_some())];
                *count += 1;
                *count <= ERRORS_MAX
            });
            found.rows_total += rows;
            found.changes_total += ranked.len() as u64;
            best.extend(ranked);
            best.shared_sort_by(|left: &RankedChangeGroup, right| {
                right.0.total_cmp(&left.0).then(left.2.namespace.cmp(&right.2.namespace))
            });
            best.truncate(limit);
            Ok::<_, QueryError>(())
        })
    };
    let (here, beside) = usage::join(work, work);
    here.and(beside)?;
    let (mut found, best, errors) = ranking.into_inner();
    let hits = best
        .iter()
        .map(|(_, verdict, group)| group.example(views, expr, verdict, periods))
        .collect::<Result<Vec<_>, _>>()?;
    prefetch(views, &hits.iter().flatten().cloned().collect::<Vec<_>>());
    for ((_, verdict, group), hit) in best.into_iter().zip(hits) {
        let Some(example) = hit.map(|hit| hit.read(views)).transpose()? else { continue };
        let exact_ns =
            example.entry.timestamp_ns.filter(|_| matches!(verdict.kind, ChangeKind::New | ChangeKind::Gone));
        let at_ns = exact_ns.unwrap_or(periods.cut_ns(verdict.parts.start));
        let template = match group.patterns.as_slice() {
            [] => GroupTemplate(SERVER_ERRORS_TEXT.into()),
            patterns => GroupTemplate::of(patterns.iter().map(|(_, bytes)| &**bytes)),
        };
        let query = group.query(&example.entry, &template);
        found.changes.push(FoundChange {
            verdict,
            template,
            variants: group.patterns.len(),
            series: group.series,
            at_ns,
            query,
            example,
        });
    }
    Ok((found, errors))
}

/// Returns a namespace's row count in the window, its groups with a positive rank, and its errors that have
/// risen.
fn rank_namespace(
    namespace: usize,
    view: &NamespaceView,
    expr: &Expr,
    periods: &ComparisonPeriods,
    all_rows: Option<&Series>,
) -> Result<(u64, Vec<RankedChangeGroup>, Vec<RisenErrors>), QueryError> {
    let all_patterns = all_rows.is_none();
    let patterns = || groups_of(namespace, view, expr, periods);
    let (groups, errors) = if all_patterns {
        (patterns(), Ok(Vec::new()))
    } else {
        usage::join(patterns, || server_errors(namespace, view, expr, periods))
    };
    let mut groups = groups?;
    let rows = groups.iter().map(ChangeGroup::window_rows).sum();
    groups.extend(errors?);
    let traffic = traffic_factor(groups.iter().map(|group| (&group.series, group.severity)), periods);
    let ranked = groups.into_iter().map(|group| {
        let verdict = compare(&group.series, group.severity, traffic, periods);
        (if all_patterns { group.window_rows() as f64 } else { verdict.score }, verdict, group)
    });
    let mut ranked: Vec<_> = ranked.collect();
    let mut errors = Vec::new();
    if let Some(all_rows) = all_rows {
        let notable = ranked.iter().map(|(.., group)| group).filter(|group| group.is_notable());
        let (named, unnamed): (Vec<_>, Vec<_>) = notable.partition(|group| group.deployment.is_some());
        let by_pod = split_by_pod(namespace, view, expr, periods, &unnamed)?;
        for (groups, source) in [(named, NameSource::Deployment), (by_pod.iter().collect(), NameSource::Pod)]
        {
            let of = |group: &ChangeGroup| {
                let verdict = compare(&group.series, group.severity, traffic, periods);
                (
                    Workload::new(view.name(), group.deployment.as_deref().unwrap_or_default(), source),
                    verdict.kind,
                )
            };
            errors.extend(errors_of(&groups, of, all_rows, periods));
        }
    }
    ranked.retain(|(rank, ..)| *rank > 0.0);
    Ok((rows, ranked, errors))
}

/// Counts groups without a deployment again for each workload that their pods belong to. Workloads beyond the
/// limit share the empty name.
fn split_by_pod(
    namespace: usize,
    view: &NamespaceView,
    expr: &Expr,
    periods: &ComparisonPeriods,
    groups: &[&ChangeGroup],
) -> Result<Vec<ChangeGroup>, QueryError> {
    if groups.is_empty() {
        return Ok(Vec::new());
    }
    let hashes = BTreeSet::from_iter(groups.iter().flat_map(|group| &group.patterns).map(|(hash, _)| *hash));
    let statuses =
        groups.iter().filter(|group| group.patterns.is_empty()).map(|group| group.condition.clone());
    let notable = Expr::Or(statuses.chain([Expr::MaskedPatterns(hashes.into_iter().collect())]).collect());
    let expr = Expr::And(vec![expr.clone(), having(Field::Deployment, None), notable]).simplify();
    let mut workloads: BTreeMap<Arc<str>, (u64, Vec<Expr>)> = BTreeMap::new();
    for (values, series) in series_by(view, &expr, vec![StoredColumn::Pod], periods)?.into_iter().flatten() {
        let [Some(pod)] = values.as_slice() else { continue };
        let (rows, pods) = workloads.entry(workload_of_pod(pod).into()).or_default();
        *rows += series[BASELINE_PARTS..].iter().sum::<u64>();
        pods.push(having(Field::Pod, Some(pod)));
    }
    let mut workloads = Vec::from_iter(workloads);
    workloads.shared_sort_by_key(|(_, (rows, _))| std::cmp::Reverse(*rows));
    let largest =
        workloads.into_iter().filter(|(_, (_, pods))| pods.len() <= PODS_MAX).take(POD_WORKLOADS_MAX);
    let mut parts = Vec::from_iter(largest.map(|(name, (_, pods))| (Some(name), Expr::Or(pods))));
    parts.push((None, Expr::Not(Box::new(Expr::Or(parts.iter().map(|(_, pods)| pods.clone()).collect())))));
    let mut split = Vec::new();
    for (name, pods) in parts {
        let expr = Expr::And(vec![expr.clone(), pods]).simplify();
        let own = groups_of(namespace, view, &expr, periods)?.into_iter().filter(ChangeGroup::is_notable);
        let own = own.chain(server_errors(namespace, view, &expr, periods)?);
        split.extend(own.map(|group| ChangeGroup { deployment: name.clone(), ..group }));
    }
    Ok(split)
}

fn errors_of(
    groups: &[&ChangeGroup],
    assess: impl Fn(&ChangeGroup) -> (Workload, ChangeKind),
    all_rows: &Series,
    periods: &ComparisonPeriods,
) -> Vec<RisenErrors> {
    let errors = groups.iter().map(|group| {
        let (workload, change) = assess(group);
        ErrorGroup {
            workload,
            severity: group.severity,
            lifecycle: group.lifecycle,
            patterns: group.patterns.iter().map(|(hash, bytes)| (*hash, &**bytes)).collect(),
            series: &group.series,
            is_more_frequent: matches!(change, ChangeKind::New | ChangeKind::More),
        }
    });
    let statuses = groups.iter().find(|group| group.patterns.is_empty());
    let server_errors = statuses.map(|group| format!("({})", group.condition));
    risen_errors(&errors.collect::<Vec<_>>(), all_rows, periods, &server_errors.unwrap_or_default())
}

/// Counts rows by columns and by the time parts of both periods. Returns `None` if there are too many groups.
pub(super) fn series_by(
    view: &NamespaceView,
    expr: &Expr,
    columns: Vec<StoredColumn>,
    periods: &ComparisonPeriods,
) -> Result<Option<impl Iterator<Item = (GroupValues, Box<Series>)> + use<>>, QueryError> {
    let groups = count_groups(
        std::slice::from_ref(view),
        expr,
        columns.into_iter().map(KeyColumn::Stored).collect(),
        (0..=PARTS).map(|part| periods.cut_ns(part)).collect(),
        SERIES_MAX,
    )?;
    Ok(groups.map(|groups| groups.filter_map(|(values, counts)| Some((values, counts.try_into().ok()?)))))
}

/// Returns the pattern groups, in an order that does not depend on where rows are stored.
fn groups_of(
    namespace: usize,
    view: &NamespaceView,
    expr: &Expr,
    periods: &ComparisonPeriods,
) -> Result<Vec<ChangeGroup>, QueryError> {
    let collector = CountPatternSeries {
        cuts_ns: (0..=PARTS).map(|part| periods.cut_ns(part)).collect(),
        series_max: SERIES_MAX,
    };
    // The counts stay reserved while variants are grouped.
    let (counted, _reserved) =
        execute_reserved(std::slice::from_ref(view), Plan { filter: expr.clone().into(), collector })?;
    let too_many =
        || QueryError::TooManyGroups { what: format!("patterns in {}", view.name()), most: SERIES_MAX };
    if counted.overflow.is_some() {
        return Err(too_many());
    }
    let bytes: FxHashMap<_, Arc<[u8]>> = pattern_bytes(std::slice::from_ref(view), expr)?
        .into_iter()
        .map(|(hash, bytes)| (hash, bytes.into()))
        .collect();
    let memory = view.context.reservation();
    if !memory.try_reserve(bytes.values().map(|bytes| (PATTERN_BYTES + bytes.len()) as u64).sum()) {
        return Err(too_many());
    }
    let mut workloads: BTreeMap<_, Vec<_>> = BTreeMap::new();
    for (hash, deployment, severity, series) in counted.into_series() {
        let Some(bytes) = bytes.get(&hash) else { continue };
        workloads.entry((deployment, severity)).or_default().push((hash, bytes, series));
    }
    let mut groups = Vec::new();
    for ((deployment, severity), mut patterns) in workloads {
        usage::check()?;
        patterns.sort_unstable_by_key(|(hash, ..)| *hash);
        for members in group_variants(
            &patterns.iter().map(|(_, bytes, _)| &***bytes).collect::<Vec<_>>(),
            severity >= Severity::ERROR,
        ) {
            let mut series = [0; PARTS];
            members.iter().for_each(|member| {
                series.iter_mut().zip(patterns[*member].2.iter()).for_each(|(sum, rows)| *sum += rows)
            });
            let patterns: Vec<_> =
                members.iter().map(|member| (patterns[*member].0, Arc::clone(patterns[*member].1))).collect();
            let condition = Expr::And(vec![
                Expr::Severity(severity, severity),
                Expr::MaskedPatterns(patterns.iter().map(|(hash, _)| *hash).collect()),
            ]);
            let severity =
                if is_failure(severity, &patterns[0].1) { severity.max(Severity::ERROR) } else { severity };
            groups.push(ChangeGroup {
                namespace,
                deployment: deployment.clone(),
                severity,
                lifecycle: Lifecycle::of(&patterns[0].1),
                patterns,
                condition,
                series,
            });
        }
    }
    Ok(groups)
}

/// Returns one group for each deployment with server errors.
fn server_errors(
    namespace: usize,
    view: &NamespaceView,
    expr: &Expr,
    periods: &ComparisonPeriods,
) -> Result<Vec<ChangeGroup>, QueryError> {
    let known = field_names(std::slice::from_ref(view), expr.time_bounds())?;
    let fields = STATUS_FIELDS.into_iter().filter(|name| known.contains(*name));
    let condition = Expr::Or(
        fields
            .flat_map(|name| SERVER_ERRORS.map(|code| having(Field::Attribute(name.to_owned()), Some(code))))
            .collect(),
    );
    let counted = series_by(
        view,
        &Expr::And(vec![expr.clone(), condition.clone()]).simplify(),
        vec![StoredColumn::Deployment],
        periods,
    )?;
    let counted = counted.ok_or_else(|| QueryError::TooManyGroups {
        what: format!("deployments in {}", view.name()),
        most: SERIES_MAX,
    })?;
    let groups = counted.collect::<BTreeMap<_, _>>().into_iter().map(|(mut values, series)| {
        // Rank these below the errors that explain them.
        let (deployment, severity) = (values.pop().flatten(), Severity::WARN);
        ChangeGroup {
            namespace,
            deployment,
            severity,
            lifecycle: None,
            patterns: Vec::new(),
            condition: condition.clone(),
            series: *series,
        }
    });
    Ok(groups.collect())
}

impl ChangeGroup {
    fn is_notable(&self) -> bool {
        self.severity >= Severity::WARN || self.lifecycle.is_some()
    }

    fn window_rows(&self) -> u64 {
        self.series[BASELINE_PARTS..].iter().sum()
    }

    fn of_deployment(&self) -> Expr {
        having(Field::Deployment, self.deployment.as_deref())
    }

    /// Returns the first row of a new or increased group, and the last row otherwise.
    fn example(
        &self,
        views: &[NamespaceView],
        expr: &Expr,
        verdict: &ChangeAssessment,
        periods: &ComparisonPeriods,
    ) -> Result<Option<Hit>, QueryError> {
        let has_rows = |part: &usize| self.series[*part] > 0;
        let (order, part) = match verdict.kind {
            ChangeKind::New | ChangeKind::More => (TimeOrder::Oldest, verdict.parts.clone().find(has_rows)),
            _ => (TimeOrder::Newest, (0..PARTS).rfind(has_rows)),
        };
        let (view, Some(part)) = (&views[self.namespace], part) else { return Ok(None) };
        let range = TimeRange { start_ns: periods.cut_ns(part), end_ns: periods.cut_ns(part + 1) };
        let filter = RowFilter {
            expr: Expr::And(vec![self.of_deployment(), self.condition.clone(), expr.clone()]),
            range,
        };
        Ok(first_in(view, &filter.for_namespace(view.name()), order, 1)?
            .first()
            .map(|row| Hit::new(self.namespace, row.address, 0.0)))
    }

    fn query(&self, example: &Entry, template: &GroupTemplate) -> String {
        let name = self.deployment.as_deref().unwrap_or_default();
        let place = Workload::new(&example.namespace, name, NameSource::Deployment).query();
        if self.patterns.is_empty() {
            return format!("{place} ({})", self.condition);
        }
        let patterns: Vec<_> = self.patterns.iter().map(|(hash, _)| *hash).collect();
        format!("{place} severity:{} {}", example.severity.name(), variants_query(&patterns, template))
    }
}
