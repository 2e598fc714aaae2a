//! The tokens that the lexer produces.

use super::error::{ParseProblem, Span};

/// A token and its position.
#[derive(Clone, Debug)]
pub(crate) struct Spanned {
    pub(crate) token: Token,
    pub(crate) span: Span,
}

#[derive(Clone, Debug)]
pub(crate) enum Token {
    Open,
    Close,
    And,
    Or,
    /// `NOT`, or a negating `-`.
    Not(&'static str),
    /// A field's name and operator: `pod:`, `latency_ms>=`.
    Field(FieldName, Comparison),
    /// An operator before a value inside a field's group: `status:(>=500 OR 404)`.
    Compare(Comparison),
    Value(Value),
}

/// A field as it was written.
#[derive(Clone, Debug)]
pub(crate) struct FieldName {
    pub(crate) text: String,
    /// A quoted name always refers to an attribute.
    pub(crate) is_quoted: bool,
    pub(crate) span: Span,
}

/// The operator after a field name.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Comparison {
    /// `:`
    Match,
    /// `>`
    Above,
    /// `>=`
    AtLeast,
    /// `<`
    Below,
    /// `<=`
    AtMost,
}

/// A word, a quoted text or a range.
#[derive(Clone, Debug)]
pub(crate) enum Value {
    Word(Word),
    Range(RangeValue),
}

/// A word or a quoted text.
#[derive(Clone, Debug)]
pub(crate) struct Word {
    /// The characters, without quotes, escapes and the `*` at the end.
    pub(crate) text: String,
    pub(crate) is_quoted: bool,
    /// A `*` follows directly.
    pub(crate) is_prefix: bool,
    /// Unsupported syntax in the word. The error is deferred until the word's context is known.
    pub(crate) refused: Option<(ParseProblem, Span)>,
}

/// `[1 TO 5]`, `{1 TO 5}`, or a mix of both brackets.
#[derive(Clone, Debug)]
pub(crate) struct RangeValue {
    pub(crate) lower: Edge,
    pub(crate) upper: Edge,
}

/// One end of a range.
#[derive(Clone, Debug)]
pub(crate) struct Edge {
    /// `None` for `*`.
    pub(crate) text: Option<String>,
    pub(crate) is_included: bool,
    pub(crate) span: Span,
}
