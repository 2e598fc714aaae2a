//! Evaluates expressions by scanning rows. Used for the live tier, and as the reference implementation for
//! the index.
//!
//! Pattern words are checked once per pattern. Variables are read only if that is inconclusive, and only for
//! the remaining candidate rows.

mod columns;
mod contained;
mod field;
mod id_filter;
mod names;
pub(crate) mod prose;
mod text;
pub(crate) mod unescaped;

pub(crate) use columns::column_of_rows;
pub(crate) use names::{NAMES_MAX, add_field_names};
pub(crate) use text::{RowText, count_tokens};

use crate::column::{difference, first_rows, intersection, union};
use crate::error::SegmentError;
use rustc_hash::FxHashMap;
use siltstone_core::bitmap::Block;
use siltstone_core::{CHUNK_ROWS_MAX, ChunkId};
use siltstone_format::Rows;
use siltstone_query::{Expr, Field, Text};

/// Returns the indexes of the matching rows.
///
/// # Errors
/// [`SegmentError::Unfolded`] for a namespace predicate; [`SegmentError::Input`] for more rows than fit in a
/// chunk.
pub fn scan_matches(rows: &Rows, expr: &Expr) -> Result<Block, SegmentError> {
    scan_among(rows, expr, &first_rows(rows.len().min(CHUNK_ROWS_MAX)))
}

/// Returns the rows of `among` that match.
pub(crate) fn scan_among(rows: &Rows, expr: &Expr, among: &Block) -> Result<Block, SegmentError> {
    if rows.len() > CHUNK_ROWS_MAX {
        return Err(SegmentError::Input { chunk: ChunkId(0), reason: "too many rows for one chunk" });
    }
    let shared = expr.repeated().into_iter().map(|(part, _)| (part, None)).collect();
    Scanner { rows, text: RowText::default(), shared }.eval(expr, among)
}

/// Returns the number of rows whose body contains a term. This is the document frequency for BM25, which
/// ignores attributes.
pub(crate) fn count_bodies(rows: &Rows, term: &str, among: &Block) -> u64 {
    u64::from(RowText::default().matching(rows, &Text::Term(term.to_owned()), among).count())
}

/// Evaluates expressions on one block of rows.
struct Scanner<'a> {
    rows: &'a Rows,
    text: RowText,
    /// The repeated subexpressions, each with its matches once it is evaluated.
    shared: FxHashMap<&'a Expr, Option<Block>>,
}

impl<'a> Scanner<'a> {
    /// Returns the rows of `among` that match.
    fn eval(&mut self, expr: &'a Expr, among: &Block) -> Result<Block, SegmentError> {
        let found = match self.shared.get(expr) {
            None => return self.eval_once(expr, among),
            Some(Some(found)) => *found,
            Some(None) => self.eval_once(expr, &first_rows(self.rows.len()))?,
        };
        self.shared.insert(expr, Some(found));
        Ok(intersection(&found, among))
    }

    fn eval_once(&mut self, expr: &'a Expr, among: &Block) -> Result<Block, SegmentError> {
        if among.is_empty() {
            // An invalid expression is rejected even if there are no rows.
            check(expr)?;
            return Ok(Block::EMPTY);
        }
        Ok(match expr {
            Expr::All => *among,
            Expr::Nothing => Block::EMPTY,
            Expr::And(parts) => {
                let mut left = *among;
                for part in parts
                    .iter()
                    .filter(|part| !is_costly(part))
                    .chain(parts.iter().filter(|part| is_costly(part)))
                {
                    left = self.eval(part, &left)?;
                }
                left
            }
            Expr::Or(parts) => {
                let mut found = Block::EMPTY;
                for part in parts {
                    let more = self.eval(part, &difference(among, &found))?;
                    found.0.iter_mut().zip(more.0).for_each(|(word, more)| *word |= more);
                }
                found
            }
            Expr::Not(part) => difference(among, &self.eval(part, among)?),
            Expr::Text(text) => {
                let found = self.text.matching(self.rows, text, among);
                let found = union(&found, &unescaped::matching(self.rows, text, &difference(among, &found)));
                self.or_within(found, text, None, among)
            }
            Expr::Contains(needle) => contained::matching(self.rows, needle, among),
            Expr::Regex(regex) => contained::matching_regex(self.rows, regex, among),
            Expr::Boost(part, _) => self.eval(part, among)?,
            Expr::Field(name, predicate) => field::matching(self.rows, name, predicate, among),
            Expr::FieldOrWords(name, predicate) => {
                let found = field::matching(self.rows, name, predicate, among);
                match (name, predicate.words()) {
                    (Field::Attribute(name), Some(text)) => self.or_within(found, &text, Some(name), among),
                    _ => found,
                }
            }
            Expr::Severity(first, last) => {
                let range = first.number()..=last.number();
                intersection(among, &Block::matching(&self.rows.severities, |number| range.contains(&number)))
            }
            Expr::Time(range) => {
                intersection(among, &Block::matching(&self.rows.timestamps_ns, |time| range.contains(time)))
            }
            Expr::Patterns(hashes) | Expr::MaskedPatterns(hashes) => {
                let is_listed = |row: &u16| {
                    let pattern = self.rows.pattern_ids[usize::from(*row)] as usize;
                    let masked = self.rows.masked_hash(pattern);
                    // A hash from a vector set may be shortened.
                    let short = matches!(expr, Expr::MaskedPatterns(_)).then(|| masked.shortened());
                    [masked, short.unwrap_or(self.rows.patterns[pattern].hash)]
                        .iter()
                        .any(|hash| hashes.binary_search(hash).is_ok())
                };
                among.iter().filter(is_listed).collect()
            }
            Expr::Namespace(_) | Expr::Staged(_) => {
                return Err(SegmentError::Unfolded { part: "a condition of a namespace or a stage" });
            }
        })
    }

    /// Extends `found` with the other rows of `among` that contain the text in an attribute.
    fn or_within(&self, mut found: Block, text: &Text, name: Option<&str>, among: &Block) -> Block {
        let more = prose::matching(self.rows, text, name, &difference(among, &found));
        found.0.iter_mut().zip(more.0).for_each(|(word, more)| *word |= more);
        found
    }
}

/// Returns whether an expression reads variables.
fn is_costly(expr: &Expr) -> bool {
    match expr {
        Expr::Text(_)
        | Expr::Contains(_)
        | Expr::Regex(_)
        | Expr::Field(Field::Attribute(_), _)
        | Expr::FieldOrWords(..) => true,
        Expr::And(parts) | Expr::Or(parts) => parts.iter().any(is_costly),
        Expr::Not(part) | Expr::Boost(part, _) => is_costly(part),
        _ => false,
    }
}

fn check(expr: &Expr) -> Result<(), SegmentError> {
    match expr {
        Expr::And(parts) | Expr::Or(parts) => parts.iter().try_for_each(check),
        Expr::Not(part) | Expr::Boost(part, _) => check(part),
        Expr::Namespace(_) | Expr::Staged(_) => {
            Err(SegmentError::Unfolded { part: "a condition of a namespace or a stage" })
        }
        _ => Ok(()),
    }
}
