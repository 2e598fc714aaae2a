//! Word search in bodies that have escaped letters. The dictionary has only the fragments of such words, so
//! the lines are read and decoded.

use super::plan::{Node, NodeKind};
use super::{Evaluator, MatchSet, RowRestriction};
use crate::error::SegmentError;
use crate::scan::unescaped::may_have_escapes;
use crate::source::Derived;
use siltstone_query::{Expr, Matcher, SpanWord, Text};
use std::sync::{Arc, LazyLock};

static NON_ASCII_START: LazyLock<SpanWord> = LazyLock::new(|| {
    SpanWord::Matching(Matcher::regex(r"(?-i:[^\x00-\x7f]).*").expect("the expression is valid"))
});

/// The rows that may have escaped letters, and their number.
pub(super) struct EscapedRows {
    pub(super) found: Arc<MatchSet>,
    pub(super) rows: u64,
}

impl<'e> Evaluator<'_> {
    /// Returns `None` if no row can match.
    pub(super) fn plan_unescaped(
        &self,
        expr: &'e Expr,
        text: &'e Text,
    ) -> Result<Option<Node<'e>>, SegmentError> {
        if !text.may_span_escapes() {
            return Ok(None);
        }
        let escaped = self.escaped_rows()?;
        let kind = NodeKind::Unescaped(text, Arc::clone(&escaped.found));
        Ok((escaped.rows > 0).then_some(Node { expr, kind, rows: escaped.rows, is_exact: false }))
    }

    /// Returns the rows that may have escaped letters.
    pub(super) fn escaped_rows(&self) -> Result<Arc<EscapedRows>, SegmentError> {
        self.reader.segment.file.cached(Derived::EscapedRows, || {
            let found = self.find_escaped_rows()?;
            let bytes = found.patterns.universe() / 8 + found.rows.heap_bytes();
            Ok((EscapedRows { rows: found.count(self.reader)?, found: found.into() }, bytes))
        })
    }

    fn find_escaped_rows(&self) -> Result<MatchSet, SegmentError> {
        if self.reader.is_masked() {
            return Ok(MatchSet::of_rows(self.rows_of_key(crate::key::ESCAPED_LETTERS)?, self.reader));
        }
        let patterns = self.context_patterns()?;
        if patterns.is_empty() {
            return Ok(MatchSet::nothing(self.reader));
        }
        let words = self.eval(&self.plan_word(&Expr::All, &NON_ASCII_START)?, RowRestriction::All)?;
        if words.is_empty() {
            return Ok(words);
        }
        MatchSet::of_patterns(self.filter_patterns(&patterns, may_have_escapes)?).and(&words, self.reader)
    }
}
