//! The LogQL parser.

mod cursor;
mod detect;
mod error;
mod filter;
mod lexer;
mod metric;
mod range;
mod stage;

pub use detect::is_logql;
pub use error::ParseError;

use crate::query::{LogQuery, Query, Selector};
use cursor::Cursor;

/// Maximum query length in bytes. Large enough for a dashboard query that lists all pods of a cluster.
pub const TEXT_BYTES_MAX: usize = 128 * 1024;

/// Maximum nesting depth, and maximum number of binary operators. Code that walks a query recurses this deep.
const DEPTH_MAX: usize = 100;

/// Maximum number of regular expressions per query. Each may take a megabyte when compiled.
const REGEXES_MAX: usize = 50;

/// Parses a query.
///
/// # Errors
/// Returns a [`ParseError`] with the position. Never panics on any input.
pub fn parse(text: &str) -> Result<Query, ParseError> {
    query(Cursor::new(text)?)
}

/// Like [`parse`], but replaces the template function `now` with a fixed time, so that all indexers evaluate
/// the query alike.
pub fn parse_at(text: &str, now_ns: i64) -> Result<Query, ParseError> {
    let mut cursor = Cursor::new(text)?;
    cursor.now_ns = Some(now_ns);
    query(cursor)
}

fn query(mut cursor: Cursor<'_>) -> Result<Query, ParseError> {
    let query = if cursor.is_log() {
        Query::Log(log(&mut cursor)?)
    } else {
        Query::Metric(metric::expression(&mut cursor)?)
    };
    cursor.end()?;
    Ok(query)
}

/// Parses a standalone selector, as used by the label and series endpoints. An empty text and `{}` select
/// everything.
///
/// # Errors
/// Returns a [`ParseError`] with the position. Never panics on any input.
pub fn parse_selector(text: &str) -> Result<Selector, ParseError> {
    let mut cursor = Cursor::new(text)?;
    if cursor.is_at_end() {
        return Ok(Selector::default());
    }
    let selector = stage::selector(&mut cursor)?;
    cursor.end()?;
    Ok(selector)
}

/// Parses a log query, possibly in parentheses.
fn log(cursor: &mut Cursor<'_>) -> Result<LogQuery, ParseError> {
    if cursor.takes("(") {
        let query = cursor.deeper(log)?;
        cursor.expect(")")?;
        return Ok(query);
    }
    let selector = stage::selector(cursor)?;
    let pipeline = stage::pipeline(cursor)?;
    Ok(LogQuery { selector, pipeline })
}

#[cfg(test)]
#[path = "parse_test.rs"]
mod tests;
