//! What changed: counts patterns by deployment, level and time, has `siltstone-changes` judge them, and finds an example of each change.

use super::groups::{counted_by, severity_of};
use super::search::first_in;
use super::{FoundRow, Hit, QueryError, RowFilter, pattern_bytes, prefetch};
use crate::usage;
use crate::view::NamespaceView;
use rustc_hash::FxHashMap;
use siltstone_changes::{BASELINE_PARTS, ChangeKind, PARTS, Periods, Series, Template, Verdict, compare, group_variants, traffic_factor};
use siltstone_core::Severity;
use siltstone_core::pattern::PatternHash;
use siltstone_query::{Expr, Field, Literal, Predicate, TimeRange};
use siltstone_segment::{Column, GroupValues, TimeOrder};
use std::collections::BTreeMap;
use std::sync::Arc;

/// Series of one namespace at most. Each takes about a kilobyte on its way.
const SERIES_MAX: usize = 100_000;

/// A query names so many patterns by their ids, and more by so many phrases of such a length: it must fit into a link.
const IDS_MAX: usize = 6;
const PHRASES_MAX: usize = 5;
const PHRASE_BYTES_MAX: usize = 120;

/// Patterns of one deployment and level that differ by names only, and what became of them.
#[derive(Clone, PartialEq, Debug)]
pub struct FoundChange {
    /// What became of them.
    pub verdict: Verdict,
    /// What they share.
    pub template: Template,
    /// How many they are.
    pub variants: usize,
    /// Their rows over time.
    pub series: Series,
    /// When they changed.
    pub at_ns: i64,
    /// Finds their rows.
    pub query: String,
    /// One of these.
    pub example: FoundRow,
}

/// The first changes.
#[derive(Clone, PartialEq, Debug, Default)]
pub struct Changes {
    /// The most surprising first, or the most frequent.
    pub changes: Vec<FoundChange>,
    /// Those past the limit included.
    pub changes_total: u64,
    /// Rows that match in the window.
    pub rows_total: u64,
}

/// Patterns that are shown as one.
struct Group {
    namespace: usize,
    deployment: Option<Arc<str>>,
    severity: Severity,
    /// By rising hash.
    patterns: Vec<(PatternHash, Arc<[u8]>)>,
    series: Series,
}

/// Finds the `limit` most surprising changes; with `all_patterns`, the most frequent patterns of the window, changed or not.
///
/// # Errors
/// [`QueryError`]
pub fn changes(views: &[NamespaceView], expr: &Expr, periods: &Periods, all_patterns: bool, limit: usize) -> Result<Changes, QueryError> {
    let filter = RowFilter { expr: expr.clone(), range: TimeRange { start_ns: periods.baseline_ns, end_ns: periods.end_ns } };
    let (mut found, mut best) = (Changes::default(), Vec::new());
    for (namespace, view) in views.iter().enumerate() {
        let groups = groups_of(namespace, view, &filter.for_namespace(view.name()), periods)?;
        let traffic = traffic_factor(groups.iter().map(|group| (&group.series, group.severity)), periods);
        for group in groups {
            let (verdict, rows) = (compare(&group.series, group.severity, traffic, periods), group.series[BASELINE_PARTS..].iter().sum::<u64>());
            found.rows_total += rows;
            let rank = if all_patterns { rows as f64 } else { verdict.score };
            if rank > 0.0 {
                found.changes_total += 1;
                best.push((rank, verdict, group));
            }
        }
        best.sort_by(|left, right| right.0.total_cmp(&left.0));
        best.truncate(limit);
    }
    let hits = best.iter().map(|(_, verdict, group)| group.example(views, expr, verdict, periods)).collect::<Result<Vec<_>, _>>()?;
    prefetch(views, &hits.iter().flatten().cloned().collect::<Vec<_>>());
    for ((_, verdict, group), hit) in best.into_iter().zip(hits) {
        let Some(example) = hit.map(|hit| hit.read(views)).transpose()? else { continue };
        let exact_ns = example.entry.timestamp_ns.filter(|_| matches!(verdict.kind, ChangeKind::New | ChangeKind::Gone));
        let at_ns = exact_ns.unwrap_or(periods.cut_ns(verdict.parts.start));
        let template = Template::of(group.patterns.iter().map(|(_, bytes)| &**bytes));
        let query = group.query(views, &template);
        found.changes.push(FoundChange { verdict, template, variants: group.patterns.len(), series: group.series, at_ns, query, example });
    }
    Ok(found)
}

/// Rows by some columns and by the parts of two periods; `None` where the groups are too many.
pub(super) fn series_by(
    view: &NamespaceView,
    expr: &Expr,
    columns: Vec<Column>,
    periods: &Periods,
) -> Result<Option<impl Iterator<Item = (GroupValues, Series)> + use<>>, QueryError> {
    let groups = counted_by(view, expr, columns, (0..=PARTS).map(|part| periods.cut_ns(part)).collect(), SERIES_MAX)?;
    Ok(groups.map(|groups| groups.into_iter().filter_map(|(values, counts)| Some((values, counts.try_into().ok()?)))))
}

/// In an order that does not depend on where rows are stored.
fn groups_of(namespace: usize, view: &NamespaceView, expr: &Expr, periods: &Periods) -> Result<Vec<Group>, QueryError> {
    let counted = series_by(view, expr, vec![Column::Deployment, Column::Severity, Column::Pattern], periods)?;
    let counted = counted.ok_or_else(|| QueryError::TooManyGroups { what: format!("patterns in {}", view.name()), most: SERIES_MAX })?;
    let bytes: FxHashMap<_, Arc<[u8]>> = pattern_bytes(view, expr)?.into_iter().map(|(hash, bytes)| (hash, bytes.into())).collect();
    let mut workloads: BTreeMap<_, Vec<_>> = BTreeMap::new();
    for (values, series) in counted {
        let [deployment, severity, Some(hash)] = values.as_slice() else { continue };
        let Some((hash, bytes)) = u128::from_str_radix(hash, 16).ok().and_then(|hash| bytes.get_key_value(&PatternHash(hash))) else { continue };
        workloads.entry((deployment.clone(), severity_of(severity.as_deref()))).or_default().push((*hash, bytes, series));
    }
    let mut groups = Vec::new();
    for ((deployment, severity), mut patterns) in workloads {
        usage::check()?;
        patterns.sort_by_cached_key(|(hash, ..)| *hash);
        for members in group_variants(&patterns.iter().map(|(_, bytes, _)| &***bytes).collect::<Vec<_>>()) {
            let mut group = Group { namespace, deployment: deployment.clone(), severity, patterns: Vec::new(), series: [0; PARTS] };
            for (hash, bytes, series) in members.into_iter().map(|member| &patterns[member]) {
                group.patterns.push((*hash, Arc::clone(bytes)));
                group.series.iter_mut().zip(series).for_each(|(sum, rows)| *sum += rows);
            }
            groups.push(group);
        }
    }
    Ok(groups)
}

/// Rows with this value of a field, or without any.
pub(super) fn having(field: Field, value: Option<&str>) -> Expr {
    match value {
        Some(value) => Expr::Field(field, Predicate::Equals(Literal::bare(value.to_owned()))),
        None => Expr::Not(Box::new(Expr::Field(field, Predicate::Exists))),
    }
}

impl Group {
    fn conditions(&self) -> [Expr; 3] {
        let patterns = Expr::Patterns(self.patterns.iter().map(|(hash, _)| *hash).collect());
        [having(Field::Deployment, self.deployment.as_deref()), Expr::Severity(self.severity, self.severity), patterns]
    }

    /// The first row of what came, else the last one.
    fn example(&self, views: &[NamespaceView], expr: &Expr, verdict: &Verdict, periods: &Periods) -> Result<Option<Hit>, QueryError> {
        let has_rows = |part: &usize| self.series[*part] > 0;
        let (order, part) = match verdict.kind {
            ChangeKind::New | ChangeKind::More => (TimeOrder::Oldest, verdict.parts.clone().find(has_rows)),
            _ => (TimeOrder::Newest, (0..PARTS).rfind(has_rows)),
        };
        let (view, Some(part)) = (&views[self.namespace], part) else { return Ok(None) };
        let range = TimeRange { start_ns: periods.cut_ns(part), end_ns: periods.cut_ns(part + 1) };
        let filter = RowFilter { expr: Expr::And(self.conditions().into_iter().chain([expr.clone()]).collect()), range };
        Ok(first_in(view, &filter.for_namespace(view.name()), order, 1, None)?.first().map(|row| Hit::new(self.namespace, row.position.address, 0.0)))
    }

    fn query(&self, views: &[NamespaceView], template: &Template) -> String {
        let namespace = Expr::Namespace(Predicate::Equals(Literal::bare(views[self.namespace].name().to_owned())));
        let [deployment, _, patterns] = self.conditions();
        let phrases = template.phrases(PHRASE_BYTES_MAX).into_iter().take(PHRASES_MAX).map(|phrase| format!("\"{}\"", phrase.replace('"', "\\\"")));
        let words = Some(phrases.collect::<Vec<_>>().join(" ")).filter(|words| self.patterns.len() > IDS_MAX && !words.is_empty());
        format!("{namespace} {deployment} severity:{} {}", self.severity.name(), words.unwrap_or_else(|| patterns.to_string()))
    }
}
