//! Groups log messages that are variants of each other, for display.
//!
//! Stored patterns treat only words with digits as variables, so every user name, path and host makes another
//! pattern. [`group()`] first masks the tokens that are variables or names by their form, and then the words
//! that take many values in otherwise equal messages. [`VaryingWords`] formats a group's message.
//!
//! Digits are never compared, so a pattern with `0` for each variable is grouped like any of its lines. Not
//! handled here: extracting the message from a line, and counting.

mod group;
mod route;
mod template;
mod tokens;
mod vocabulary;

pub use group::group;
pub use route::split_by_route;
pub use template::{PLACEHOLDER, VaryingWords, phrases};

#[cfg(test)]
#[path = "grouping_test.rs"]
mod tests;
