//! Compiles counts by stored labels and time to an aggregation over the columns from which those labels are
//! derived.

use super::LogQlError;
use super::context::{LogQlContext, PAGE_ROWS_MAX, may_mean};
use crate::plan::aggregate::KeyColumn;
use crate::plan::logql::labels::{
    CONTAINER, DEPLOYMENT, LEVEL, LEVEL_FIELDS, POD, SENT, SERVICE, StoredFields, label_name,
};
use crate::plan::logql::otlp::{
    K8S_CONTAINER, K8S_DEPLOYMENT, K8S_POD, OTHER_WORKLOADS, SEVERITY_NUMBER, SEVERITY_TEXT,
    is_resource_label,
};
use crate::query::{self, RowFilter};
use siltstone_core::Severity;
use siltstone_core::pattern::PatternHash;
use siltstone_logql::{Entry, Labels, Selector};
use siltstone_query::{EntryField, Expr, Literal, Predicate, TimeRange};
use siltstone_segment::{StoredColumn, TimeOrder};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

/// The maximum number of counts, which take 32 MB.
const CELLS_MAX: usize = 1 << 22;

/// The maximum number of attributes to group by. With more, nearly every entry is its own group.
const ATTRIBUTES_MAX: usize = 32;

/// The labels to group by.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(super) enum GroupBy {
    /// These, whether they are stream labels or structured metadata.
    These(Vec<String>),
    /// All stream labels.
    Stream,
    /// All stream labels and structured metadata.
    All,
}

/// The parameters of a count.
pub(super) struct GroupCountRequest<'a> {
    /// Selects the namespaces. The caller applies its other matchers to the groups.
    pub(super) selector: &'a Selector,
    /// Selects the entries. Their text is not checked again.
    pub(super) expr: Expr,
    pub(super) names: GroupBy,
    /// Whether to also group by pattern.
    pub(super) by_pattern: bool,
    /// The bounds of the time intervals, ascending.
    pub(super) cuts_ns: Vec<i64>,
}

/// The key of a group.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub(super) struct LabelGroup {
    pub(super) namespace: String,
    pub(super) pattern: Option<PatternHash>,
    pub(super) labels: Labels,
    pub(super) metadata: Labels,
}

/// The number of entries of each group in each time interval.
pub(super) type LabelGroupCounts = BTreeMap<LabelGroup, Vec<u64>>;

impl LabelGroup {
    /// The group as an entry without a text.
    pub(super) fn to_entry(&self) -> Entry {
        Entry { labels: Arc::new(self.labels.clone()), metadata: self.metadata.clone(), ..Entry::default() }
    }
}

impl GroupBy {
    /// Groups by these names, and by the originals of those that end in `_extracted`.
    pub(super) fn these<'n>(names: impl Iterator<Item = &'n str>) -> Self {
        let names: BTreeSet<&str> =
            names.flat_map(|name| [Some(name), name.strip_suffix("_extracted")]).flatten().collect();
        Self::These(names.into_iter().map(str::to_owned).collect())
    }

    fn group(
        &self,
        namespace: &str,
        pattern: Option<PatternHash>,
        labels: &Labels,
        metadata: &Labels,
    ) -> LabelGroup {
        let (labels, metadata) = match self {
            Self::These(names) => (labels.only(names), metadata.only(names)),
            Self::Stream => (labels.clone(), Labels::new()),
            Self::All => (labels.clone(), metadata.clone()),
        };
        LabelGroup { namespace: namespace.to_owned(), pattern, labels, metadata }
    }
}

fn add(groups: &mut LabelGroupCounts, group: LabelGroup, counts: &[u64]) {
    let sums = groups.entry(group).or_insert_with(|| vec![0; counts.len()]);
    sums.iter_mut().zip(counts).for_each(|(sum, count)| *sum += count);
}

impl LogQlContext {
    /// Counts entries, or returns `None` if there are too many groups.
    pub(super) fn groups(
        &self,
        request: &GroupCountRequest<'_>,
    ) -> Result<Option<LabelGroupCounts>, LogQlError> {
        if self.is_plain { self.groups_of_rows(request).map(Some) } else { self.groups_of_engine(request) }
    }

    /// The reference implementation, which reads every row.
    fn groups_of_rows(&self, request: &GroupCountRequest<'_>) -> Result<LabelGroupCounts, LogQlError> {
        let mut groups = LabelGroupCounts::new();
        let [first, .., last] = request.cuts_ns.as_slice() else { return Ok(groups) };
        let range = TimeRange { start_ns: *first, end_ns: *last };

        for view in self.view.namespaces().iter().filter(|view| may_mean(request.selector, view.name())) {
            let named = Expr::Namespace(Predicate::Equals(Literal::quoted(view.name())));
            let filter = RowFilter { expr: Expr::And(vec![named, request.expr.clone()]), range };
            self.for_each_entry(&filter, None, TimeOrder::Oldest, PAGE_ROWS_MAX, |entry| {
                let pattern =
                    request.by_pattern.then(|| siltstone_line::pattern_of_line(entry.line.as_bytes()).0);
                let mut counts = vec![0; request.cuts_ns.len().saturating_sub(1)];
                let part =
                    request.cuts_ns.partition_point(|cut| *cut <= entry.timestamp_ns).clamp(1, counts.len())
                        - 1;
                counts[part] = 1;
                add(
                    &mut groups,
                    request.names.group(view.name(), pattern, &entry.labels, &entry.metadata),
                    &counts,
                );
                Ok(true)
            })?;
        }
        Ok(groups)
    }

    fn groups_of_engine(
        &self,
        request: &GroupCountRequest<'_>,
    ) -> Result<Option<LabelGroupCounts>, LogQlError> {
        let namespaces = self.namespaces_of(request.selector);
        let has_sent = self.attributes.as_ref().is_some_and(|attributes| attributes.contains(SENT));
        let sent = if has_sent && request.names == GroupBy::Stream {
            self.sent_names(&namespaces, &request.cuts_ns)?
        } else {
            BTreeSet::new()
        };
        let Some(mut columns) = self.columns_of(&request.names, &sent) else { return Ok(None) };
        let (mut groups, mut expr) =
            (LabelGroupCounts::new(), Expr::And(vec![namespaces, request.expr.clone()]).simplify());
        let groups_max = CELLS_MAX / request.cuts_ns.len().saturating_sub(1).max(1);
        loop {
            let first = [Some(EntryField::Namespace), request.by_pattern.then_some(EntryField::Pattern)]
                .into_iter()
                .flatten();
            let keys =
                first.map(KeyColumn::Field).chain(columns.iter().cloned().map(KeyColumn::Stored)).collect();
            let Some(found) = query::count_groups(
                self.view.namespaces(),
                &expr,
                keys,
                request.cuts_ns.clone(),
                groups_max,
            )?
            else {
                return Ok(None);
            };
            let mut needs_levels = false;
            for (values, counts) in found {
                let mut values = values.iter().map(Option::as_deref);
                let namespace = values.next().flatten().unwrap_or_default();
                let pattern = request
                    .by_pattern
                    .then(|| u128::from_str_radix(values.next()??, 16).ok().map(PatternHash))
                    .flatten();
                let stored = StoredFields::of_columns(namespace, &columns, values);
                if columns.contains(&StoredColumn::Severity) && stored.severity == Severity::UNSPECIFIED {
                    needs_levels = true;
                    continue;
                }
                let Entry { labels, metadata, .. } = stored.to_entry(self.aliases);
                add(&mut groups, request.names.group(namespace, pattern, &labels, &metadata), &counts);
            }
            if !needs_levels {
                return Ok(Some(groups));
            }
            // Entries without a severity are counted again, by the level in their lines.
            expr = Expr::And(vec![expr, Expr::Severity(Severity::UNSPECIFIED, Severity::UNSPECIFIED)])
                .simplify();
            columns.retain(|column| *column != StoredColumn::Severity);
            columns.extend(LEVEL_FIELDS.map(|name| StoredColumn::InBody(name.to_owned())));
        }
    }

    /// Returns the columns that determine some labels, or `None` if there are too many. `sent` names the
    /// attributes that are stream labels.
    pub(super) fn columns_of(&self, names: &GroupBy, sent: &BTreeSet<String>) -> Option<Vec<StoredColumn>> {
        let attributes = self.attributes.as_ref()?;
        let mut columns = Vec::new();
        let is_requested = |name: &str| match names {
            GroupBy::These(names) => names.iter().any(|other| other == name),
            GroupBy::Stream => ![LEVEL, SEVERITY_TEXT, SEVERITY_NUMBER].contains(&name),
            GroupBy::All => true,
        };
        let tags = [
            (DEPLOYMENT, K8S_DEPLOYMENT, StoredColumn::Deployment),
            (POD, K8S_POD, StoredColumn::Pod),
            (CONTAINER, K8S_CONTAINER, StoredColumn::Container),
        ];
        columns.extend(
            tags.into_iter()
                .filter(|(name, alias, _)| is_requested(name) || is_requested(alias) || is_requested(SERVICE))
                .map(|(_, _, column)| column),
        );
        if [LEVEL, SEVERITY_TEXT, SEVERITY_NUMBER].into_iter().any(is_requested) {
            columns.push(StoredColumn::Severity);
        }
        let is_wanted = |name: &String| match names {
            GroupBy::Stream => sent.contains(name) || is_resource_label(name),
            _ => {
                is_requested(&label_name(name))
                    || (is_requested(K8S_DEPLOYMENT) && OTHER_WORKLOADS.contains(&name.as_str()))
            }
        };
        let wanted: Vec<&String> =
            attributes.iter().filter(|name| *name != SENT && is_wanted(name)).collect();
        if wanted.iter().filter(|name| !is_resource_label(name)).count() > ATTRIBUTES_MAX {
            return None;
        }
        columns.extend(wanted.into_iter().map(|name| StoredColumn::Attribute(name.clone())));
        // This attribute specifies which of the others are stream labels.
        columns.extend(attributes.contains(SENT).then(|| StoredColumn::Attribute(SENT.to_owned())));
        Some(columns)
    }

    /// Returns the names of all labels that senders supplied in some namespaces.
    fn sent_names(&self, namespaces: &Expr, cuts_ns: &[i64]) -> Result<BTreeSet<String>, LogQlError> {
        let [first, .., last] = cuts_ns else { return Ok(BTreeSet::new()) };
        let keys = vec![KeyColumn::Stored(StoredColumn::Attribute(SENT.to_owned()))];
        let found =
            query::count_groups(self.view.namespaces(), namespaces, keys, vec![*first, *last], CELLS_MAX)?;
        let lists = found.into_iter().flatten().filter_map(|(values, _)| values.into_iter().flatten().next());
        Ok(lists.flat_map(|names| names.split(',').map(str::to_owned).collect::<Vec<_>>()).collect())
    }
}
