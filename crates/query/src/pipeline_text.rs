//! The names of fields and columns, and the canonical text of a pipeline, which parses back to the same
//! pipeline.

use crate::display::quoted;
use crate::parse::unquote;
use crate::pipeline::{EntryField, EntryStages, GroupKey, NamedField, Pipeline, SortKey, Stats, TableStage};
use crate::quantity::named_unit_ns;
use crate::reserved::{is_name_part, is_name_start};
use crate::scalar::{Operation, Scalar, ScalarFunction};
use std::fmt::{self, Display, Formatter};

/// The built-in fields. The first name of each is canonical.
const BUILT_IN: [(&str, EntryField); 9] = [
    ("timestamp", EntryField::Timestamp),
    ("namespace", EntryField::Namespace),
    ("deployment", EntryField::Deployment),
    ("pod", EntryField::Pod),
    ("container", EntryField::Container),
    ("severity", EntryField::Severity),
    ("level", EntryField::Severity),
    ("pattern", EntryField::Pattern),
    ("body", EntryField::Body),
];

/// The fields that are built in only in a vector search. Elsewhere these names are attributes.
const OF_VECTOR_SEARCH: [(&str, EntryField); 2] =
    [(DISTANCE_COLUMN, EntryField::Distance), ("address", EntryField::Address)];

pub(crate) const DISTANCE_COLUMN: &str = "distance";

/// Words that have a meaning inside a stage, and are quoted when they are names.
const KEYWORDS: [&str; 7] = ["and", "as", "asc", "by", "desc", "not", "or"];

/// The default name of a time bucket's column.
pub(crate) const TIME_COLUMN: &str = "time";

impl EntryField {
    /// Returns the field with this name. A name in double quotes is always [`Self::Named`].
    #[must_use]
    pub fn of_name(name: &str) -> Self {
        let built_in = BUILT_IN.into_iter().find(|(other, _)| *other == name);
        built_in
            .map_or_else(|| Self::Named(unquote(name).unwrap_or_else(|| name.to_owned())), |(_, field)| field)
    }

    /// Like [`of_name`](Self::of_name), in a vector search.
    pub(crate) fn of_name_in_vector_search(name: &str) -> Self {
        OF_VECTOR_SEARCH
            .into_iter()
            .find(|(other, _)| *other == name)
            .map_or_else(|| Self::of_name(name), |(_, field)| field)
    }

    /// Returns the unit of time that the name ends in, in nanoseconds.
    #[must_use]
    pub fn unit_ns(&self) -> Option<i64> {
        match self {
            Self::Computed(scalar) => {
                let is_fallback = scalar.operation == Operation::Call(ScalarFunction::COALESCE);
                let first = scalar.operands.first().filter(|_| is_fallback).unwrap_or(scalar);
                let Operation::Capture(extractor, index) = &first.operation else { return None };
                named_unit_ns(extractor.names().get(*index)?)
            }
            _ => named_unit_ns(self.name()),
        }
    }

    /// Returns its text in a query, unless it is computed.
    fn written(&self) -> Option<String> {
        (!matches!(self, Self::Computed(_))).then(|| self.to_string())
    }

    /// Returns the name without quotes.
    fn name(&self) -> &str {
        match self {
            Self::Named(name) => name,
            _ => BUILT_IN
                .into_iter()
                .chain(OF_VECTOR_SEARCH)
                .find(|(_, field)| field == self)
                .map_or("", |(name, _)| name),
        }
    }
}

impl Display for EntryField {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        match self {
            Self::Named(name) if BUILT_IN.iter().chain(&OF_VECTOR_SEARCH).any(|(other, _)| other == name) => {
                quoted(f, name)
            }
            _ => ColumnName(self.name()).fmt(f),
        }
    }
}

impl Stats {
    /// Returns the names of all columns, in the order that column indexes refer to.
    pub fn column_names(&self) -> impl Iterator<Item = &str> {
        let keys = self.by.iter().map(|key| match key {
            GroupKey::Field(field) | GroupKey::Elements(field) => field.name.as_str(),
            GroupKey::Time { name, .. } => name.as_str(),
        });
        keys.chain(self.aggregates.iter().map(|aggregate| aggregate.name.as_str()))
            .chain(self.computed.iter().map(|column| column.name.as_str()))
    }
}

/// A name that is quoted if necessary.
struct ColumnName<'a>(&'a str);

impl Display for ColumnName<'_> {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        let is_keyword = KEYWORDS.iter().any(|keyword| keyword.eq_ignore_ascii_case(self.0));
        if self.0.starts_with(is_name_start) && self.0.chars().all(is_name_part) && !is_keyword {
            f.write_str(self.0)
        } else {
            quoted(f, self.0)
        }
    }
}

impl Pipeline {
    /// Returns the canonical text. There is none with computed fields, whose names are not retained, or with
    /// other keys than fields and plain time buckets.
    #[must_use]
    pub fn canonical_text(&self) -> Option<String> {
        let stages = match self {
            Self::Entries(stages) if stages.attributes.is_empty() => entry_stages(stages)?,
            Self::Stats(stats) if stats.computed.is_empty() => stats_stages(stats)?,
            _ => return None,
        };
        Some(format!("| {}", stages.join(" | ")))
    }
}

fn entry_stages(stages: &EntryStages) -> Option<Vec<String>> {
    let texts = [
        (!stages.sort.is_empty()).then_some(sort(&stages.sort, EntryField::written)?),
        stages.limit.map(|limit| format!("limit {limit}")),
        (!stages.fields.is_empty())
            .then_some(format!("fields {}", list(stages.fields.iter().map(named_field))?)),
    ];
    Some(texts.into_iter().flatten().collect())
}

fn stats_stages(stats: &Stats) -> Option<Vec<String>> {
    let names: Vec<&str> = stats.column_names().collect();
    let column = |index: &usize| Some(ColumnName(names.get(*index)?).to_string());
    let aggregates = list(stats.aggregates.iter().map(|aggregate| {
        let call = aggregate.function.call(aggregate.field.as_ref());
        (!matches!(aggregate.field, Some(EntryField::Computed(_))))
            .then(|| aliased(&call, &call, &aggregate.name))
    }))?;
    let keys = list(stats.by.iter().map(|key| match key {
        GroupKey::Field(named) => named_field(named),
        GroupKey::Elements(_) => None,
        GroupKey::Time { name, buckets } => {
            Some(aliased(&format!("time({})", duration(buckets.plain_step_ns()?)), TIME_COLUMN, name))
        }
    }))?;
    let mut texts = vec![if keys.is_empty() {
        format!("stats {aggregates}")
    } else {
        format!("stats {aggregates} by {keys}")
    }];
    for stage in &stats.stages {
        texts.push(match stage {
            TableStage::Where(part) => format!("where {}", condition(part, &column)?),
            TableStage::Sort(keys) => sort(keys, column)?,
            TableStage::Limit(limit) => format!("limit {limit}"),
        });
    }
    if !stats.output.iter().copied().eq(0..names.len()) {
        texts.push(format!("fields {}", list(stats.output.iter().map(column))?));
    }
    Some(texts)
}

fn list(items: impl Iterator<Item = Option<String>>) -> Option<String> {
    Some(items.collect::<Option<Vec<_>>>()?.join(", "))
}

fn named_field(named: &NamedField) -> Option<String> {
    Some(aliased(&named.field.written()?, named.field.name(), &named.name))
}

fn aliased(text: &str, default_name: &str, name: &str) -> String {
    if name == default_name { text.to_owned() } else { format!("{text} as {}", ColumnName(name)) }
}

fn sort<T>(keys: &[SortKey<T>], name: impl Fn(&T) -> Option<String>) -> Option<String> {
    let keys = keys.iter().map(|key| Some(name(&key.by)? + if key.is_descending { " desc" } else { "" }));
    Some(format!("sort {}", list(keys)?))
}

/// Uses only the necessary parentheses, so that the text is never nested more deeply than the original.
fn condition(whole: &Scalar, column: &impl Fn(&usize) -> Option<String>) -> Option<String> {
    let operand = |part: &Scalar| match (&whole.operation, &part.operation) {
        (Operation::Test(_), Operation::Column(index)) => column(index),
        (Operation::Test(_), _) => None,
        (Operation::Or, Operation::And) | (_, Operation::Test(_) | Operation::Not) => condition(part, column),
        _ => Some(format!("({})", condition(part, column)?)),
    };
    let operands = whole.operands.iter().map(operand).collect::<Option<Vec<_>>>()?;
    match &whole.operation {
        Operation::Test(test) => Some(format!("{} {test}", operands.first()?)),
        Operation::And => Some(operands.join(" and ")),
        Operation::Or => Some(operands.join(" or ")),
        Operation::Not => Some(format!("not {}", operands.first()?)),
        _ => None,
    }
}

/// Formats a duration in the largest unit that divides it.
fn duration(duration_ns: i64) -> String {
    let units = [
        ("d", 86_400_000_000_000),
        ("h", 3_600_000_000_000),
        ("m", 60_000_000_000),
        ("s", 1_000_000_000),
        ("ms", 1_000_000),
        ("us", 1_000),
    ];
    let (unit, unit_ns) =
        units.into_iter().find(|(_, unit_ns)| duration_ns % unit_ns == 0).unwrap_or(("ns", 1));
    format!("{}{unit}", duration_ns / unit_ns)
}
