//! The tokens that the lexer produces.

use super::error::Span;
use crate::expr::Boost;
use crate::names::NameSyntax;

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
    /// `NOT`, or a negating `-` or `!`.
    Not(&'static str),
    /// A field's name and operator: `pod:`, `latency_ms>=`.
    Field(FieldName, Comparison),
    /// An operator before a value inside a field's group: `status:(>=500 OR 404)`.
    Compare(Comparison),
    Value(Value),
    /// `^2`, directly after a value or a group.
    Boost(Boost),
}

/// A field as it was written.
#[derive(Clone, Debug)]
pub(crate) struct FieldName {
    pub(crate) text: String,
    /// A quoted name always refers to an attribute.
    pub(crate) is_quoted: bool,
    pub(crate) written: NameSyntax,
    /// Whether `=` or `!=` follows, which compare the whole value.
    pub(crate) has_equals_sign: bool,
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

/// A word, a quoted text, a range or a function call.
#[derive(Clone, Debug)]
pub(crate) enum Value {
    Word(Word),
    Range(RangeValue),
    /// `span_near(a, b, 3)` and the like. Never [`SpanAst::Word`] or [`SpanAst::Or`].
    Span(SpanAst),
    /// `contains("text")` and the like.
    Line(LineFunction, String),
    /// The query in `user:in(error | fields user)`.
    Subquery(String),
}

impl Value {
    /// Whether it is free of wildcards, expressions, fuzziness, slop and calls. A prefix counts as exact.
    pub(crate) fn is_exact(&self) -> bool {
        matches!(self, Self::Range(_) | Self::Word(Word { form: WordForm::Plain, .. }))
    }
}

/// A function that tests the whole body.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum LineFunction {
    Contains,
    ContainsAnyCase,
    Regex,
}

/// A [`SpanQuery`](crate::SpanQuery) whose words are not yet analyzed.
#[derive(Clone, Debug)]
pub(crate) enum SpanAst {
    Word(Word, Span),
    Or(Vec<SpanAst>),
    Near { parts: Vec<SpanAst>, slop: u32, is_ordered: bool },
    First(Box<SpanAst>, u32),
    Not(Box<SpanAst>, Box<SpanAst>),
}

/// A word or a quoted text.
#[derive(Clone, Debug)]
pub(crate) struct Word {
    /// The characters, without quotes, escapes, the `*` of a prefix and the `~` suffix.
    pub(crate) text: String,
    pub(crate) is_quoted: bool,
    /// A `*` follows directly, and is the only wildcard.
    pub(crate) is_prefix: bool,
    pub(crate) form: WordForm,
}

/// How the text of a word is matched.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) enum WordForm {
    Plain,
    /// The `*` and `?` at these positions in the text are wildcards.
    Wildcard(Vec<usize>),
    /// The text is a regular expression, with its escapes.
    Regex,
    /// `word~1`, with the number of edits.
    Fuzzy(u8),
    /// `"a b"~3`, with the slop.
    Slop(u32),
}

/// `[1 TO 5]`, `{1 TO 5}`, a mix of both brackets, or `[5]`.
#[derive(Clone, Debug)]
pub(crate) struct RangeValue {
    pub(crate) lower: Edge,
    pub(crate) upper: Edge,
}

impl RangeValue {
    /// Returns the number in `[5]`.
    pub(crate) fn only_number(&self) -> Option<&str> {
        self.lower.text.as_deref().filter(|_| self.lower.span == self.upper.span)
    }
}

/// One end of a range.
#[derive(Clone, Debug)]
pub(crate) struct Edge {
    /// `None` for `*`.
    pub(crate) text: Option<String>,
    pub(crate) is_included: bool,
    pub(crate) span: Span,
}
