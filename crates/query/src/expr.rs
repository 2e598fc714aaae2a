//! What a query means, after parsing and analysis. The same expression is answered by the index, by the scan of live rows and, in tests, by
//! brute force; all three follow the meanings that stand here.

use crate::needle::Needle;
use serde::{Deserialize, Serialize};
use siltstone_core::Severity;
use siltstone_core::pattern::PatternHash;
use std::ops::Bound;
use std::sync::Arc;

/// A predicate over one entry.
#[derive(Clone, PartialEq, Debug, Serialize, Deserialize)]
pub enum Expr {
    /// Every entry (`*`).
    All,
    /// No entry. No query string means this by itself: it is what folding leaves of a namespace that a query rules out.
    Nothing,
    /// Every part holds. Never empty.
    And(#[serde(deserialize_with = "crate::serial::nested")] Vec<Expr>),
    /// At least one part holds. Never empty.
    Or(#[serde(deserialize_with = "crate::serial::nested")] Vec<Expr>),
    /// The part does not hold. Valid alone.
    Not(#[serde(deserialize_with = "crate::serial::nested")] Box<Expr>),
    /// Words of the entry.
    Text(Text),
    /// The body has this in it. No query string means it: it is what other languages ask for, which know no words.
    Contains(Needle),
    /// A tag, an attribute or a field of the body.
    Field(Field, Predicate),
    /// The severity number lies between the two, both included.
    Severity(Severity, Severity),
    /// The timestamp lies in the range.
    Time(TimeRange),
    /// The body's pattern is one of these, by rising hash. Never empty.
    Patterns(#[serde(with = "crate::serial::shared")] Arc<[PatternHash]>),
    /// The namespace's name: it narrows, and is folded away before an engine sees the expression.
    Namespace(Predicate),
}

/// Words as `siltstone_core::analyze` gives them: lower-cased, in order. Tokens are never empty.
///
/// They are looked for in the body and in each text attribute that people read (`siltstone_core::analyze::Prose`): an exception's text, and whatever
/// has a space or a line end in it, but not the names of services, pods and hosts. A phrase stands within one of them. BM25 knows the body alone: an
/// entry that has a word only in an attribute is found, and the word adds nothing to its score.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub enum Text {
    /// The entry has this token.
    Term(String),
    /// The entry has these tokens one after another. At least two.
    Phrase(Vec<String>),
    /// The entry has a token that starts with this.
    Prefix(String),
}

/// What a field predicate looks at. Comparison is case-sensitive and of the whole value.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub enum Field {
    /// The workload.
    Deployment,
    /// The pod.
    Pod,
    /// The container.
    Container,
    /// An attribute by its full name, or the field of that name in the body, be it JSON or `key=value` (`siltstone_line::field` says which value it
    /// has). Where an entry has both, it matches if either does.
    Attribute(String),
}

/// A comparison with a field's value. An entry without the field matches none of them.
///
/// Of an attribute that people read (see [`Text`]), a value and a start are also looked for as words within the text:
/// `stack_trace:ConnectException`.
#[derive(Clone, PartialEq, Debug, Serialize, Deserialize)]
pub enum Predicate {
    /// The value is this. A bare `500` equals the text "500" and the numbers 500 and 500.0; a bare `true` equals the text and the truth value; a
    /// quoted literal equals text only. Text is compared letter by letter: "500.0" is not "500".
    Equals(Literal),
    /// A text value starts with this.
    Prefix(String),
    /// The field is there (a tag is there when it is not empty).
    Exists,
    /// A number lies between the bounds, or a text that is one, such as "502"; other values never match. Tags are never numbers: a range over a tag
    /// is refused by the parser.
    Range(Bound<Number>, Bound<Number>),
}

/// A value as it was written in the query.
#[derive(Clone, PartialEq, Debug, Serialize, Deserialize)]
pub struct Literal {
    /// The characters, without quotes and escapes.
    pub text: String,
    /// The number that an unquoted literal also is.
    pub number: Option<Number>,
    /// The truth value that an unquoted literal also is.
    pub truth: Option<bool>,
}

/// A number of a query. A whole number is compared with whole and floating-point values exactly, never through rounding.
#[derive(Clone, Copy, PartialEq, Debug, Serialize, Deserialize)]
pub enum Number {
    /// A whole number.
    Int(i64),
    /// Any other; never NaN.
    Float(f64),
}

/// Nanoseconds since the Unix epoch: `start_ns` included, `end_ns` excluded. `i64::MIN` and `i64::MAX` stand for no bound.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub struct TimeRange {
    /// The first nanosecond inside.
    pub start_ns: i64,
    /// The first nanosecond after.
    pub end_ns: i64,
}

impl TimeRange {
    /// Every time. (The very last nanosecond of the 64-bit range, in the year 2262, is inside too.)
    pub const ALL: Self = Self { start_ns: i64::MIN, end_ns: i64::MAX };

    /// Whether a time lies inside.
    #[must_use]
    pub const fn contains(&self, time_ns: i64) -> bool {
        time_ns >= self.start_ns && (time_ns < self.end_ns || self.end_ns == i64::MAX)
    }

    /// What lies in both; empty (start ≥ end) when they do not meet.
    #[must_use]
    pub fn intersect(&self, other: &Self) -> Self {
        Self { start_ns: self.start_ns.max(other.start_ns), end_ns: self.end_ns.min(other.end_ns) }
    }
}
