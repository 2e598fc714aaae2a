//! The query language: one string in, one expression out, with errors that point at the character.
//!
//! The way of a string: [`parse()`] cuts it into tokens (`parse/lexer.rs`), joins them to a tree (`parse/parser.rs`), gives words and values their
//! meaning (`parse/lower.rs`) and simplifies the result. What `NAME:VALUE` means depends on what there is: `names.rs` has both readings.
//! `docs/query-language.md` describes the language by example; a test runs its examples.
//!
//! What is deliberately not here: any engine. How an expression is answered is the indexer's business.

mod display;
pub mod expr;
mod fingerprint;
mod meaning;
pub mod names;
mod needle;
mod number;
pub mod parse;
mod question;
mod reserved;
mod serial;
mod simplify;
pub mod time;
mod words;

pub use expr::{Expr, Field, Literal, Number, Predicate, Text, TimeRange};
pub use meaning::{is_by_meaning, near_query};
pub use names::{Missing, NameUse, Written, similar_name};
pub use needle::Needle;
pub use parse::{Hint, ParseError, ParseOptions, Problem, Query, Span, parse};
pub use question::question_words;
pub use time::{TimeError, parse_time, parse_time_span};
