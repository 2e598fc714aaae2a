//! The meaning of a query after parsing and analysis. The index, the scan of live rows and the brute-force
//! reference in tests all evaluate the same expression, with the semantics defined here.

use crate::matcher::{LineRegex, Matcher};
use crate::needle::Needle;
use crate::quantity::QuantityRange;
use crate::scalar::Scalar;
use crate::span::SpanQuery;
use rustc_hash::FxHashSet;
use serde::{Deserialize, Serialize};
use siltstone_core::pattern::PatternHash;
use siltstone_core::{IpRange, RowAddress, Severity};
use std::hash::{Hash, Hasher};
use std::ops::Bound;
use std::sync::Arc;

/// A predicate over one entry.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub enum Expr {
    /// Every entry (`*`).
    All,
    /// No entry. It results from simplification, for example for a namespace that the query excludes.
    Nothing,
    /// Every part holds. Never empty.
    And(#[serde(deserialize_with = "crate::serial::nested")] Vec<Expr>),
    /// At least one part holds. Never empty.
    Or(#[serde(deserialize_with = "crate::serial::nested")] Vec<Expr>),
    /// The part does not hold. Valid on its own.
    Not(#[serde(deserialize_with = "crate::serial::nested")] Box<Expr>),
    /// A full-text match.
    Text(Text),
    /// The body contains a substring.
    Contains(Needle),
    /// A tag, an attribute or a field of the body.
    Field(Field, Predicate),
    /// The severity number is in this inclusive range.
    Severity(Severity, Severity),
    /// The timestamp is in the range.
    Time(TimeRange),
    /// The body's pattern is one of these, sorted by hash. Never empty.
    Patterns(#[serde(with = "crate::serial::shared")] Arc<[PatternHash]>),
    /// A predicate on the namespace name. It is folded away before an engine sees the expression.
    Namespace(Predicate),
    /// The body has a match of a regular expression.
    Regex(LineRegex),
    /// The part holds, and the BM25 weights of its terms are multiplied.
    Boost(#[serde(deserialize_with = "crate::serial::nested")] Box<Expr>, Boost),
    /// An unquoted `name:value`. Like [`Expr::Field`], but a prose attribute (see [`Text`]) also matches if
    /// it contains the [words](Predicate::words): `stack_trace:ConnectException`.
    FieldOrWords(Field, Predicate),
    /// Like [`Patterns`](Self::Patterns), for ids that a query has just found. Unmasked patterns are not
    /// searched.
    MaskedPatterns(Arc<[PatternHash]>),
    /// A condition that stages add. It is only an operand of the outermost AND, and plans apply it to the
    /// matches of the other operands, so no leaf sees it.
    Staged(StagedCondition),
}

/// A condition that no index can evaluate.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub enum StagedCondition {
    /// An expression is true.
    Computed(#[serde(deserialize_with = "crate::serial::nested")] Arc<Scalar>),
    /// The entry is one of those that `dedup` kept, which are sorted.
    Rows(Arc<[RowAddress]>),
}

/// A factor of 0 or more, in thousandths.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub struct Boost(pub u32);

impl Boost {
    /// The factor 1.
    pub const NONE: Self = Self(1_000);

    /// Returns the product, rounded down to thousandths.
    #[must_use]
    pub fn times(self, other: Self) -> Self {
        Self(u32::try_from(u64::from(self.0) * u64::from(other.0) / 1_000).unwrap_or(u32::MAX))
    }

    /// Returns the factor.
    #[must_use]
    pub fn factor(self) -> f64 {
        f64::from(self.0) / 1_000.0
    }
}

/// Tokens as `siltstone_core::analyze` produces them: lower-cased, in order and never empty.
///
/// They are matched against the body and every prose attribute
/// (`siltstone_core::analyze::AttributeTextPolicy`): exception text and any value with a space or a line
/// break, but not the names of services, pods and hosts. A phrase must occur within one of them. BM25 scores
/// only the body, so a token that occurs only in an attribute matches but adds nothing to the score. The same
/// holds for a token that the body has only once it is `siltstone_core::analyze::unescaped`.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub enum Text {
    /// The entry has this token.
    Term(String),
    /// The entry has these tokens consecutively. At least two.
    Phrase(Vec<String>),
    /// The entry has a token that starts with this.
    Prefix(String),
    /// The entry has a token that matches a wildcard, a regular expression or a fuzzy word.
    Matching(Matcher),
    /// The entry has tokens at certain positions.
    Span(SpanQuery),
}

/// The field that a predicate tests. Comparisons are case-sensitive and cover the whole value.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub enum Field {
    /// The workload.
    Deployment,
    /// The pod.
    Pod,
    /// The container.
    Container,
    /// An attribute by its full name, or the JSON or `key=value` field of that name in the body (as extracted
    /// by `siltstone_line::field`). An entry that has both matches if either does.
    Attribute(String),
}

/// A comparison with a field's value. An entry without the field matches none of them.
///
/// An attribute or body field whose text is a JSON array also matches if one of its elements does. The
/// members of objects in the array `items` are values of fields such as `items.sku`.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub enum Predicate {
    /// The value equals the literal. A bare `500` equals the text "500" and the numbers 500 and 500.0; a bare
    /// `true` equals the text and the boolean; a quoted literal equals only text. Text is compared exactly:
    /// "500.0" is not "500".
    Equals(Literal),
    /// A text value starts with this.
    Prefix(String),
    /// The field exists. A tag exists if it is not empty.
    Exists,
    /// A number, or numeric text such as "502", is within the bounds; other values never match. Tags are
    /// never numbers, so the parser rejects a range on a tag.
    Range(Bound<Number>, Bound<Number>),
    /// A text value, or the digits of an integer, match a wildcard, a regular expression or a fuzzy word,
    /// regardless of case and accents.
    Matches(Matcher),
    /// The tokens of a text value have a span.
    Span(SpanQuery),
    /// The value is a duration or a size within the bounds.
    Quantity(QuantityRange),
    /// The value is an address in the network, or the text of the network itself.
    Network(IpRange),
    /// A text value is within the bounds, in byte order. The parser produces this only for tags and the
    /// namespace.
    TextRange(Bound<String>, Bound<String>),
    /// The value equals one of a subquery's results, taken as bare literals.
    OneOf(Arc<ValueSet>),
}

/// The results of a subquery. There are none until [`Query::bind`](crate::Query::bind) adds them.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
pub struct ValueSet {
    /// The text of the subquery.
    pub query: String,
    /// All values.
    pub texts: FxHashSet<String>,
    /// The numeric ones, ascending.
    pub numbers: Vec<Number>,
}

impl Hash for ValueSet {
    fn hash<H: Hasher>(&self, state: &mut H) {
        self.query.hash(state);
    }
}

/// A value as it was written in the query.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub struct Literal {
    /// The characters, without quotes and escapes.
    pub text: String,
    /// The numeric value of an unquoted literal, if it has one.
    pub number: Option<Number>,
    /// The boolean value of an unquoted literal, if it has one.
    pub truth: Option<bool>,
}

/// A number in a query. Integers are compared exactly with both integers and floats, without rounding.
#[derive(Clone, Copy, PartialEq, Debug, Serialize, Deserialize)]
pub enum Number {
    /// An integer.
    Int(i64),
    /// Any other number. Never NaN.
    Float(f64),
}

/// Nanoseconds since the Unix epoch, with `start_ns` inclusive and `end_ns` exclusive. `i64::MIN` and
/// `i64::MAX` mean unbounded.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub struct TimeRange {
    /// The inclusive start.
    pub start_ns: i64,
    /// The exclusive end.
    pub end_ns: i64,
}

impl TimeRange {
    /// The unbounded range. It includes the last nanosecond of the 64-bit range, in the year 2262.
    pub const ALL: Self = Self { start_ns: i64::MIN, end_ns: i64::MAX };

    /// Whether the range contains a time.
    #[must_use]
    pub const fn contains(&self, time_ns: i64) -> bool {
        time_ns >= self.start_ns && (time_ns < self.end_ns || self.end_ns == i64::MAX)
    }

    /// Whether the range contains a time of a closed interval.
    #[must_use]
    pub fn overlaps(&self, (first_ns, last_ns): (i64, i64)) -> bool {
        last_ns >= self.start_ns && self.contains(first_ns.max(self.start_ns))
    }

    /// Whether the range contains all of a closed interval.
    #[must_use]
    pub const fn covers(&self, (first_ns, last_ns): (i64, i64)) -> bool {
        self.contains(first_ns) && self.contains(last_ns)
    }

    /// Returns the intersection, which is empty (start ≥ end) if the ranges do not overlap.
    #[must_use]
    pub fn intersect(&self, other: &Self) -> Self {
        Self { start_ns: self.start_ns.max(other.start_ns), end_ns: self.end_ns.min(other.end_ns) }
    }
}
