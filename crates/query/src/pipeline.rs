//! The stages that follow a query's filter, with their names resolved. `parse/stages` builds them; the
//! indexer executes them.

use crate::expr::Expr;
use crate::scalar::Scalar;
use crate::time_bucket::TimeBuckets;
use serde::{Deserialize, Serialize};

/// The maximum number of result rows, and so the largest `limit`.
pub const LIMIT_MAX: u32 = 10_000;

/// What a query does with its matches.
#[derive(Clone, PartialEq, Debug)]
pub enum Pipeline {
    /// Orders, limits or projects entries.
    Entries(EntryStages),
    /// Aggregates entries into a table.
    Stats(Stats),
}

impl Pipeline {
    /// Whether the result is a table instead of whole entries.
    #[must_use]
    pub const fn returns_table(&self) -> bool {
        match self {
            Self::Entries(stages) => !stages.fields.is_empty(),
            Self::Stats(_) => true,
        }
    }
}

/// `| sort … | limit … | fields …` on entries. Each is optional.
#[derive(Clone, PartialEq, Debug, Default)]
pub struct EntryStages {
    /// If empty, the request's order applies.
    pub sort: Vec<SortKey<EntryField>>,
    /// From 1 to [`LIMIT_MAX`].
    pub limit: Option<u32>,
    /// The result columns. If empty, whole entries are returned.
    pub fields: Vec<NamedField>,
    /// The computed fields, which replace the attributes of these names in whole entries.
    pub attributes: Vec<NamedField>,
}

/// `| dedup …`: keeps the newest match for each combination of values.
#[derive(Clone, PartialEq, Debug)]
pub struct Dedup {
    /// Never empty.
    pub keys: Vec<EntryField>,
    /// The `where` stages that follow.
    pub later_filter: Expr,
}

/// A column that a stage after `stats` adds.
#[derive(Clone, PartialEq, Debug)]
pub struct ComputedColumn {
    /// The column name.
    pub name: String,
    /// It reads only earlier columns.
    pub value: Scalar,
}

/// `| stats … by …` and the stages after it. The table has the columns of `by`, `aggregates` and `computed`.
#[derive(Clone, PartialEq, Debug)]
pub struct Stats {
    /// At most one is a time bucket.
    pub by: Vec<GroupKey>,
    /// The functions.
    pub aggregates: Vec<Aggregation>,
    /// They do not depend on the stages, which only select and order rows.
    pub computed: Vec<ComputedColumn>,
    /// Applied in order. They refer to columns by their index in the table of `stats`, even after a `fields`
    /// stage.
    pub stages: Vec<TableStage>,
    /// The indexes of the columns to return: all of them, unless a `fields` stage selects some.
    pub output: Vec<usize>,
}

/// A value of an entry.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub enum EntryField {
    /// `timestamp`
    Timestamp,
    /// `namespace`
    Namespace,
    /// `deployment`
    Deployment,
    /// `pod`
    Pod,
    /// `container`
    Container,
    /// `severity` or `level`
    Severity,
    /// `pattern`: the id of the body's pattern.
    Pattern,
    /// `body`
    Body,
    /// The attribute of this name or, if the entry has none, the field of its JSON or logfmt body. A quoted
    /// name is always one of these.
    Named(String),
    /// `distance`, in a vector search only.
    Distance,
    /// `address`, in a vector search only.
    Address,
    /// The result of an expression. Earlier computed fields are substituted into it.
    Computed(#[serde(deserialize_with = "crate::serial::nested")] Box<Scalar>),
}

/// The distances that a vector search may return. Both bounds are exclusive.
#[derive(Clone, Copy, PartialEq, Debug, Default, Serialize, Deserialize)]
pub struct DistanceRange {
    /// The lower bound.
    pub beyond: Option<f32>,
    /// The upper bound.
    pub within: Option<f32>,
}

impl DistanceRange {
    /// Whether a distance is in the range.
    #[must_use]
    pub fn contains(&self, distance: f32) -> bool {
        self.beyond.is_none_or(|beyond| distance > beyond)
            && self.within.is_none_or(|within| distance < within)
    }

    /// Returns the distances that are in both ranges. A bound that is NaN stays so, for the caller to reject.
    #[must_use]
    pub fn intersect(self, other: Self) -> Self {
        let tighter = |bounds: [Option<f32>; 2], pick: fn(f32, f32) -> f32| {
            bounds.into_iter().flatten().reduce(|left, right| {
                if left.is_nan() || right.is_nan() { f32::NAN } else { pick(left, right) }
            })
        };
        Self {
            beyond: tighter([self.beyond, other.beyond], f32::max),
            within: tighter([self.within, other.within], f32::min),
        }
    }
}

/// A field and the name of its result column.
#[derive(Clone, PartialEq, Debug)]
pub struct NamedField {
    /// The column name.
    pub name: String,
    /// The value.
    pub field: EntryField,
}

/// One item of `by`.
#[derive(Clone, PartialEq, Debug)]
pub enum GroupKey {
    /// A field other than the timestamp.
    Field(NamedField),
    /// `each(tags)`: the elements of an array. At most one key is of this kind.
    Elements(NamedField),
    /// `time(5m)`
    Time {
        /// The column name.
        name: String,
        /// How time is divided.
        buckets: TimeBuckets,
    },
}

/// One item of `stats`.
#[derive(Clone, PartialEq, Debug)]
pub struct Aggregation {
    /// The column name: the alias, or the call in canonical form.
    pub name: String,
    /// The function.
    pub function: Function,
    /// `None` only for `count()` and `rate()`. `count_if` counts a field that is null unless its condition
    /// holds.
    pub field: Option<EntryField>,
}

/// An aggregation function. Peers identify it by its position.
#[derive(Clone, Copy, PartialEq, Debug, Serialize, Deserialize)]
pub enum Function {
    /// `count()` counts entries, and `count(field)` those that have the field.
    Count,
    /// `count_distinct`: values are compared as text.
    CountDistinct,
    /// `sum`
    Sum,
    /// `avg`
    Avg,
    /// `min`
    Min,
    /// `max`
    Max,
    /// `p99`, `median` or `percentile(field, 99.9)`, as a fraction from 0 to 1. It interpolates linearly
    /// between the two nearest values.
    Percentile(f64),
    /// `stddev`: the population standard deviation.
    Stddev,
    /// `variance`: the population variance.
    Variance,
    /// For LogQL: the number in the oldest entry that has one.
    First,
    /// For LogQL: the number in the newest entry that has one.
    Last,
    /// `range`: the largest number minus the smallest.
    Range,
    /// `first`: the value in the oldest entry that has one.
    FirstValue,
    /// `last`: the value in the newest entry that has one.
    LastValue,
    /// `rate`: the count or the sum, which is then divided by the time.
    Rate,
    /// For `dedup`: the address of the newest entry.
    NewestRow,
    /// For hints and units: how many values of each kind all groups have together.
    Kinds,
}

/// One item of `sort`. [`Datum::order`](crate::Datum::order) defines the order.
#[derive(Clone, PartialEq, Debug, Serialize, Deserialize)]
pub struct SortKey<T> {
    /// The field or column.
    pub by: T,
    /// Whether larger values come first.
    pub is_descending: bool,
}

/// A stage after `stats`.
#[derive(Clone, PartialEq, Debug)]
pub enum TableStage {
    /// Keeps the rows that satisfy a condition.
    Where(Scalar),
    /// A stable sort. Before the first one, rows are ordered by their group keys.
    Sort(Vec<SortKey<usize>>),
    /// Keeps the first rows: from 1 to [`LIMIT_MAX`].
    Limit(u32),
}
