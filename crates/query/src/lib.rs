//! The query language: parses a string into an expression, with errors that point at the offending character.
//!
//! [`parse()`] splits the string into tokens (`parse/lexer.rs`), builds a tree (`parse/parser.rs`), lowers
//! words and values to an expression (`parse/lower.rs`) and simplifies the result. The meaning of
//! `NAME:VALUE` depends on which fields exist; `names.rs` implements both interpretations.
//! `docs/reference/query-language.md` describes the language by example, and a test runs its examples.
//!
//! `parse/split.rs` separates the filter from its stages, which `parse/stages` turns into a [`Pipeline`].
//! [`template`] binds parameters.
//!
//! Not handled here: evaluation, which belongs to the indexer.

mod bind;
mod display;
pub mod expr;
mod fingerprint;
mod function;
mod highlight;
mod identifier;
mod matcher;
pub mod names;
mod needle;
mod number;
pub mod parse;
pub mod pipeline;
mod pipeline_text;
pub mod predicate;
mod quantity;
mod question;
mod repeated;
mod reserved;
mod scalar;
mod semantic;
mod serial;
mod simplify;
mod span;
pub mod template;
pub mod time;
mod time_bucket;
mod value;
mod words;

pub use expr::{Boost, Expr, Field, Literal, Number, Predicate, StagedCondition, Text, TimeRange};
pub use highlight::{HIGHLIGHTS_MAX, ValueTest, highlight};
pub use identifier::Identifier;
pub use matcher::{CharacterSet, EDITS_MAX, LineRegex, Matcher, MatcherError, MatcherSource, MatcherState};
pub use names::{MissingFields, NameSyntax, NameUse, built_in_field, similar_name, unknown_namespace_hint};
pub use needle::Needle;
pub use parse::{
    Hint, ParseError, ParseOptions, ParseProblem, Query, Span, StageProblem, from_stored_text, has_stages,
    parse, parse_vector_query, split_stages, to_stored_text,
};
pub use pipeline::{
    Aggregation, ComputedColumn, Dedup, DistanceRange, EntryField, EntryStages, Function, GroupKey,
    LIMIT_MAX, NamedField, Pipeline, SortKey, Stats, TableStage,
};
pub use quantity::{Quantity, QuantityKind, QuantityRange};
pub use question::question_words;
pub use scalar::{
    Comparison, Delimiter, Extractor, LiteralTest, Operation, Operator, Scalar, ScalarFunction,
};
pub use semantic::{is_semantic_query, near_query};
pub use span::{SLOP_MAX, SpanQuery, SpanWord, UNORDERED_PARTS_MAX};
pub use time::{TimeError, parse_time, parse_time_span};
pub use time_bucket::{BucketStep, NamedZone, TimeBuckets};
pub use value::{Datum, Measure, MeasureKind};
