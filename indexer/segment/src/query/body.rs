//! Predicates on body fields. The dictionary narrows the chunks by the words of the field's name and the
//! tokens of a literal, the bounds of each chunk's column narrow them by numbers, and the remaining columns
//! are read.
//!
//! Not handled here: attributes (`field`), and words within a value.

use super::columns::SegmentColumns;
use super::plan::{Node, NodeKind};
use super::{Evaluator, MatchSet, PatternSet, RowRestriction};
use crate::column::union;
use crate::dictionary::RowsRef;
use crate::error::SegmentError;
use crate::key;
use crate::postings::TokenRows;
use crate::source::Derived;
use siltstone_core::bitmap::{Block, RowSetBuilder};
use siltstone_format::pack::NumberBounds;
use siltstone_line::FieldName;
use siltstone_query::predicate::{parents, verbatim_text};
use siltstone_query::{Expr, Field, Number, Predicate};
use std::ops::Bound;
use std::sync::Arc;

/// The plan for a predicate on a body field.
#[derive(Debug)]
pub(crate) struct BodyMatch<'e> {
    name: Arc<str>,
    predicate: &'e Predicate,
    bounds: Option<NumberBounds>,
    /// The fields that may be arrays of objects with this field, and its name in those objects.
    parents: Vec<(Arc<str>, &'e str)>,
    /// The chunks that may have a match, ascending.
    chunks: Vec<u32>,
}

impl BodyMatch<'_> {
    pub(super) fn may_match(&self, chunk: u32) -> bool {
        self.chunks.binary_search(&chunk).is_ok()
    }

    /// Describes the plan for users.
    pub(super) fn explain(&self, expr: &Expr) -> String {
        format!("match {expr} in bodies: read the field's column in {} chunks", self.chunks.len())
    }
}

impl<'e> Evaluator<'_> {
    /// Combines the plan for an attribute with a plan for the body field of the same name.
    pub(super) fn or_in_body(
        &self,
        found: Node<'e>,
        field: &'e Field,
        predicate: &'e Predicate,
    ) -> Result<Node<'e>, SegmentError> {
        let Field::Attribute(name) = field else { return Ok(found) };
        let parents = parents(name).map(|(parent, member)| (parent.into(), member)).collect();
        let (expr, name) = (found.expr, Arc::<str>::from(name.as_str()));
        let mut chunks = (*self.chunks_with_name(&name)?).clone();
        if let Some(text) = verbatim_text(predicate).filter(|_| !chunks.is_empty()) {
            let mut with_tokens = chunks.clone();
            let runs = text.split(|character: char| !character.is_ascii_alphanumeric());
            self.retain_with_tokens(&mut with_tokens, runs.filter(|run| !run.is_empty()))?;
            let escaped = match self.may_have_escaped(text)? {
                true => self.context_patterns()?,
                false => Arc::new(PatternSet::empty(self.reader.patterns.len())),
            };
            chunks.retain(|chunk| {
                with_tokens.binary_search(chunk).is_ok()
                    || self.is_wanted(*chunk, RowRestriction::Patterns(&escaped))
            });
        }
        let rows = self.rows_in(&chunks);
        let body = BodyMatch { name, predicate, bounds: bounds_of(predicate), parents, chunks };
        if rows == 0 {
            return Ok(found);
        }
        let in_body = Node { expr, rows, is_exact: false, kind: NodeKind::Body(body) };
        if found.rows == 0 {
            return Ok(in_body);
        }
        let rows = (found.rows + rows).min(self.reader.row_count());
        Ok(Node { expr, kind: NodeKind::Or(vec![found, in_body]), rows, is_exact: false })
    }

    /// Whether a line may have a character of an ASCII text as a numeric escape. Version 4 has a key for the
    /// run of each escape.
    fn may_have_escaped(&self, text: &str) -> Result<bool, SegmentError> {
        if !self.reader.is_masked() {
            return Ok(true);
        }
        let is_escaped = self.reader.segment.file.cached(Derived::EscapedBytes, || {
            let mut is_escaped = [false; 256];
            for kind in [key::RUN, key::TEXT] {
                let prefix = [kind, b'u', b'0', b'0'];
                let mut keys = self.reader.dictionary.from(&prefix)?;
                while let Some(rest) = keys.next()?.and_then(|(key, _)| key.strip_prefix(&prefix)) {
                    let digits = rest.get(..2).and_then(|digits| str::from_utf8(digits).ok());
                    if let Some(byte) = digits.and_then(|digits| u8::from_str_radix(digits, 16).ok()) {
                        is_escaped[usize::from(byte)] = true;
                    }
                }
            }
            Ok((is_escaped, size_of_val(&is_escaped)))
        })?;
        Ok(text.bytes().any(|byte| is_escaped[usize::from(byte)]))
    }

    /// Returns the chunks that may have a field with this name, ascending.
    pub(super) fn chunks_with_name(&self, name: &Arc<str>) -> Result<Arc<Vec<u32>>, SegmentError> {
        self.reader.segment.file.cached(Derived::NamedChunks(Arc::clone(name)), || {
            let name = FieldName::new(name);
            let all = 0..self.reader.chunks().len() as u32;
            let mut chunks = Vec::from_iter(all.clone());
            self.retain_with_tokens(&mut chunks, name.runs().into_iter().flatten())?;
            for word in name.words_of_unnamed() {
                let mut others =
                    Vec::from_iter(all.clone().filter(|chunk| chunks.binary_search(chunk).is_err()));
                self.retain_with_tokens(&mut others, [*word].into_iter())?;
                chunks.append(&mut others);
                chunks.sort_unstable();
            }
            Ok((chunks, 4 * all.len()))
        })
    }

    /// Keeps the chunks in which a row may have all of some ASCII tokens.
    fn retain_with_tokens<'t>(
        &self,
        chunks: &mut Vec<u32>,
        tokens: impl Iterator<Item = &'t str>,
    ) -> Result<(), SegmentError> {
        let segment = &self.reader.segment;
        let mut literal = PatternSet::full(self.reader.patterns.len());
        for token in tokens.map(str::to_ascii_lowercase) {
            if chunks.is_empty() {
                break;
            }
            if segment.footer.is_in_columns(&token) {
                let ordinals = segment.ordinals_with_id(&token)?;
                chunks.retain(|chunk| ordinals.binary_search(chunk).is_ok());
                continue;
            }
            let entry = self.reader.word(&token)?;
            let patterns = self.patterns_with(&entry)?;
            if entry.rows == RowsRef::None {
                literal = literal.and(&patterns);
                continue;
            }
            let rows = TokenRows::open(self.reader, &entry.rows)?;
            chunks.retain(|chunk| {
                rows.count_in(*chunk) > 0 || self.is_wanted(*chunk, RowRestriction::Patterns(&patterns))
            });
        }
        chunks.retain(|chunk| self.is_wanted(*chunk, RowRestriction::Patterns(&literal)));
        Ok(())
    }

    /// Returns the matching rows. Rows outside `limits` may be omitted.
    pub(super) fn eval_body(
        &self,
        wanted: &BodyMatch<'_>,
        limits: RowRestriction<'_>,
    ) -> Result<MatchSet, SegmentError> {
        let mut out = RowSetBuilder::new();
        for chunk in wanted.chunks.iter().copied().filter(|chunk| self.is_wanted(*chunk, limits)) {
            let rows = SegmentColumns::new(*self, 1).matching_rows(wanted, chunk)?;
            if rows == Block::EMPTY {
                continue;
            }
            out.push_block(chunk, &self.offsets_of(chunk, &rows))
                .map_err(|_| SegmentError::corrupt("chunks", "chunks are not in ascending order"))?;
        }
        Ok(MatchSet::of_rows(out.finish(), self.reader))
    }
}

impl SegmentColumns<'_> {
    /// Returns the matching rows of a chunk, by their index.
    pub(super) fn matching_rows(&self, wanted: &BodyMatch<'_>, chunk: u32) -> Result<Block, SegmentError> {
        let column =
            |name| self.evaluator.body_column_within(name, chunk, wanted.bounds, &|| self.stored(chunk));
        let mut rows = column(&wanted.name)?.map_or(Block::EMPTY, |column| column.matching(wanted.predicate));
        for (parent, member) in &wanted.parents {
            rows = column(parent)?
                .map_or(rows, |column| union(&rows, &column.matching_member(member, wanted.predicate)));
        }
        Ok(rows)
    }
}

/// Returns bounds that contain every matching value, if only numbers can match.
fn bounds_of(predicate: &Predicate) -> Option<NumberBounds> {
    let float = |number: Number| match number {
        Number::Int(int) => int as f64,
        Number::Float(float) => float,
    };
    let limit = |bound: Bound<Number>, unbounded: f64| match bound {
        Bound::Included(number) | Bound::Excluded(number) => float(number),
        Bound::Unbounded => unbounded,
    };
    match predicate {
        Predicate::Range(low, high) => {
            Some(NumberBounds { min: limit(*low, f64::NEG_INFINITY), max: limit(*high, f64::INFINITY) })
        }
        // A value also matches by its text, so that must be the same number.
        Predicate::Equals(literal) if literal.truth.is_none() => {
            let number = literal
                .number
                .map(float)
                .filter(|number| Number::from_text(&literal.text).map(float) == Some(*number))?;
            Some(NumberBounds { min: number, max: number })
        }
        _ => None,
    }
}
