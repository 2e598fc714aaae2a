//! Entries counted by their labels and by time: by the engine, without a look at any row, or by looking at each.

use super::LogQlError;
use super::context::{LogQlContext, PAGE_ROWS_MAX, may_mean};
use super::labels::{CONTAINER, DEPLOYMENT, LEVEL, LEVEL_FIELDS, POD, SENT, SERVICE, StoredFields, label_name, severity_of_word};
use super::narrow::IndexFilter;
use crate::query::{self, Order};
use crate::view::NamespaceView;
use siltstone_core::Severity;
use siltstone_core::pattern::{PatternHash, Split, split};
use siltstone_logql::{Entry, Labels, Selector};
use siltstone_query::{Expr, Literal, Predicate, TimeRange};
use siltstone_segment::GroupColumn;
use std::collections::{BTreeMap, BTreeSet};
use std::ops::Deref;
use std::sync::Arc;

/// Counts that are held at once: 32 MB.
const CELLS_MAX: usize = 1 << 22;

/// Attributes that tell groups apart, at most. With more of them nearly each entry is a group of its own.
const ATTRIBUTES_MAX: usize = 32;

/// Which labels tell groups apart.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(super) enum GroupBy {
    /// These, wherever they come from.
    These(Vec<String>),
    /// All that streams have.
    Stream,
    /// Structured metadata too.
    All,
}

/// What is to be counted.
pub(super) struct GroupCountRequest<'a> {
    /// Which namespaces. What else it says of labels is for whoever gets the groups.
    pub(super) selector: &'a Selector,
    /// Which entries: nobody looks at their texts again.
    pub(super) expr: Expr,
    pub(super) names: GroupBy,
    /// Whether patterns tell groups apart too.
    pub(super) by_pattern: bool,
    /// Parts of time begin and end here, ascending.
    pub(super) cuts_ns: Vec<i64>,
}

/// What tells a group from others.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub(super) struct LabelGroup {
    pub(super) namespace: String,
    pub(super) pattern: Option<PatternHash>,
    pub(super) labels: Labels,
    pub(super) metadata: Labels,
}

/// Groups, with how many entries each has in each part of time.
pub(super) type LabelGroupCounts = BTreeMap<LabelGroup, Vec<u64>>;

impl LabelGroup {
    /// The group as an entry without a text.
    pub(super) fn to_entry(&self) -> Entry {
        Entry { labels: Arc::new(self.labels.clone()), metadata: self.metadata.clone(), ..Entry::default() }
    }
}

impl GroupBy {
    /// These names, and what `_extracted` is made from.
    pub(super) fn these<'n>(names: impl Iterator<Item = &'n str>) -> Self {
        let names: BTreeSet<&str> = names.flat_map(|name| [Some(name), name.strip_suffix("_extracted")]).flatten().collect();
        Self::These(names.into_iter().map(str::to_owned).collect())
    }

    fn group(&self, namespace: &str, pattern: Option<PatternHash>, labels: &Labels, metadata: &Labels) -> LabelGroup {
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
    /// Counts entries. `None` where there are too many groups to hold them.
    pub(super) fn groups(&self, ask: &GroupCountRequest<'_>) -> Result<Option<LabelGroupCounts>, LogQlError> {
        if self.is_plain { self.groups_of_rows(ask).map(Some) } else { self.groups_of_engine(ask) }
    }

    /// The plain way, which the other one is compared with.
    fn groups_of_rows(&self, ask: &GroupCountRequest<'_>) -> Result<LabelGroupCounts, LogQlError> {
        let mut groups = LabelGroupCounts::new();
        let [first, .., last] = ask.cuts_ns.as_slice() else { return Ok(groups) };
        let range = TimeRange { start_ns: *first, end_ns: *last };
        let mut parts = Split::default();
        for view in self.view.namespaces().iter().filter(|view| may_mean(ask.selector, view.name())) {
            let narrowed = IndexFilter { expr: Expr::And(vec![named(view), ask.expr.clone()]), is_exact: true };
            self.for_each_entry(ask.selector, &narrowed, (range, Order::Oldest), PAGE_ROWS_MAX, |entry| {
                let pattern = ask.by_pattern.then(|| {
                    split(entry.line.as_bytes(), &mut parts);
                    PatternHash::of(parts.pattern())
                });
                let mut counts = vec![0; ask.cuts_ns.len().saturating_sub(1)];
                let part = ask.cuts_ns.partition_point(|cut| *cut <= entry.timestamp_ns).clamp(1, counts.len()) - 1;
                counts[part] = 1;
                add(&mut groups, ask.names.group(view.name(), pattern, &entry.labels, &entry.metadata), &counts);
                Ok(true)
            })?;
        }
        Ok(groups)
    }

    fn groups_of_engine(&self, ask: &GroupCountRequest<'_>) -> Result<Option<LabelGroupCounts>, LogQlError> {
        let mut groups = LabelGroupCounts::new();
        for view in self.view.namespaces().iter().filter(|view| may_mean(ask.selector, view.name())) {
            let expr = ask.expr.fold_namespace(view.name());
            let has_sent = self.attributes.as_ref().is_some_and(|attributes| attributes.contains(SENT));
            let sent = if has_sent && ask.names == GroupBy::Stream { self.sent_names(view, &ask.cuts_ns)? } else { BTreeSet::new() };
            let Some(mut columns) = self.columns_of(&ask.names, &sent) else { return Ok(None) };
            columns.extend(ask.by_pattern.then_some(GroupColumn::Pattern));
            let Some(found) = self.count(view, &expr, &columns, &ask.cuts_ns)? else { return Ok(None) };
            let wants_level = columns.contains(&GroupColumn::Severity);
            let mut is_silent = false;
            for (values, counts) in found {
                let (stored, pattern) = stored_of(view.name(), &columns, &values);
                if wants_level && stored.severity == Severity::UNSPECIFIED {
                    is_silent = true;
                    continue;
                }
                let (labels, metadata) = stored.labels();
                add(&mut groups, ask.names.group(view.name(), pattern, &labels, &metadata), &counts);
            }
            if !is_silent {
                continue;
            }
            // Those without a severity once more, by what their lines say.
            let silent = Expr::And(vec![expr, Expr::Severity(Severity::UNSPECIFIED, Severity::UNSPECIFIED)]).simplify();
            let mut columns: Vec<GroupColumn> = columns.into_iter().filter(|column| *column != GroupColumn::Severity).collect();
            columns.extend(LEVEL_FIELDS.map(|name| GroupColumn::InBody(name.to_owned())));
            let Some(found) = self.count(view, &silent, &columns, &ask.cuts_ns)? else { return Ok(None) };
            for (values, counts) in found {
                let (stored, pattern) = stored_of(view.name(), &columns, &values);
                let (labels, metadata) = stored.labels();
                add(&mut groups, ask.names.group(view.name(), pattern, &labels, &metadata), &counts);
            }
        }
        Ok(Some(groups))
    }

    fn count(&self, view: &NamespaceView, expr: &Expr, columns: &[GroupColumn], cuts_ns: &[i64]) -> Result<Option<query::CountedGroups>, LogQlError> {
        siltstone_runtime::usage::check()?;
        let groups_max = CELLS_MAX / cuts_ns.len().saturating_sub(1).max(1);
        Ok(query::count_groups(view, expr, columns.to_vec(), cuts_ns.to_vec(), groups_max)?)
    }

    /// What tells entries apart that have other labels; `None` where that is too much. `sent` is what [`GroupBy::Stream`] takes of attributes.
    pub(super) fn columns_of(&self, names: &GroupBy, sent: &BTreeSet<String>) -> Option<Vec<GroupColumn>> {
        let attributes = self.attributes.as_ref()?;
        let mut columns = Vec::new();
        let is_asked = |name: &str| match names {
            GroupBy::These(names) => names.iter().any(|other| other == name),
            GroupBy::Stream => name != LEVEL,
            GroupBy::All => true,
        };
        let tags = [(DEPLOYMENT, GroupColumn::Deployment), (POD, GroupColumn::Pod), (CONTAINER, GroupColumn::Container)];
        columns.extend(tags.into_iter().filter(|(name, _)| is_asked(name) || is_asked(SERVICE)).map(|(_, column)| column));
        if is_asked(LEVEL) {
            columns.push(GroupColumn::Severity);
        }
        let is_wanted = |name: &String| match names {
            GroupBy::Stream => sent.contains(name),
            _ => is_asked(&label_name(name)),
        };
        let wanted: Vec<&String> = attributes.iter().filter(|name| *name != SENT && is_wanted(name)).collect();
        if wanted.len() > ATTRIBUTES_MAX {
            return None;
        }
        columns.extend(wanted.into_iter().map(|name| GroupColumn::Attribute(name.clone())));
        // It tells which of them are labels of the stream.
        columns.extend(attributes.contains(SENT).then(|| GroupColumn::Attribute(SENT.to_owned())));
        Some(columns)
    }

    /// The names of all labels that senders gave in a namespace in some time.
    fn sent_names(&self, view: &NamespaceView, cuts_ns: &[i64]) -> Result<BTreeSet<String>, LogQlError> {
        let [first, .., last] = cuts_ns else { return Ok(BTreeSet::new()) };
        let found = self.count(view, &Expr::All, &[GroupColumn::Attribute(SENT.to_owned())], &[*first, *last])?;
        let lists = found.into_iter().flatten().filter_map(|(values, _)| values.into_iter().flatten().next());
        Ok(lists.flat_map(|names| names.split(',').map(str::to_owned).collect::<Vec<_>>()).collect())
    }
}

fn named(view: &NamespaceView) -> Expr {
    Expr::Namespace(Predicate::Equals(Literal { text: view.name().to_owned(), number: None, truth: None }))
}

/// What entries of a group have stored, as far as it was asked for.
pub(super) fn stored_of(
    namespace: &str,
    columns: &[GroupColumn],
    values: &[Option<impl Deref<Target = str>>],
) -> (StoredFields, Option<PatternHash>) {
    let mut stored = StoredFields { namespace: namespace.to_owned(), ..StoredFields::default() };
    let mut pattern = None;
    for (column, value) in columns.iter().zip(values) {
        let Some(value) = value.as_deref() else { continue };
        match column {
            GroupColumn::Deployment => stored.deployment = value.to_string(),
            GroupColumn::Pod => stored.pod = value.to_string(),
            GroupColumn::Container => stored.container = value.to_string(),
            GroupColumn::Severity => stored.severity = value.parse().map_or(Severity::UNSPECIFIED, Severity::from_number),
            GroupColumn::Attribute(name) => stored.attributes.push((name.clone(), value.to_string())),
            GroupColumn::InBody(_) if stored.severity_of_line == Severity::UNSPECIFIED => stored.severity_of_line = severity_of_word(value),
            GroupColumn::InBody(_) => {}
            GroupColumn::Pattern => pattern = u128::from_str_radix(value, 16).ok().map(PatternHash),
        }
    }
    (stored, pattern)
}
