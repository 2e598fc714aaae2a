//! Span queries and phrases with slop. Each variable of a regular row is one token, so the pattern decides
//! for all rows that have none of the query's words in their variables. The other candidates are read.

use super::plan::{Node, NodeKind};
use super::{Evaluator, MatchSet, PatternSet, RowRestriction};
use crate::error::SegmentError;
use crate::fetch::ChunkAccess;
use crate::key;
use crate::pattern_tokens::PatternGroup;
use crate::scan::RowText;
use siltstone_query::{Expr, SpanQuery, SpanWord, Text};

/// The plan for a span query.
#[derive(Debug)]
pub(crate) struct SpanMatch<'e> {
    query: &'e SpanQuery,
    /// Every match is in all of these.
    required: Vec<Node<'e>>,
    /// The query's other words.
    others: Vec<Node<'e>>,
}

impl<'e> Evaluator<'_> {
    pub(super) fn plan_span(&self, expr: &'e Expr, query: &'e SpanQuery) -> Result<Node<'e>, SegmentError> {
        let plan_all = |words: &[SpanWord]| {
            words.iter().map(|word| self.plan_word(expr, word)).collect::<Result<Vec<_>, _>>()
        };
        let groups = query.required();
        let required = groups
            .iter()
            .map(|any| Ok(self.unite(expr, plan_all(any)?)))
            .collect::<Result<Vec<_>, SegmentError>>()?;
        let rows = required.iter().map(|node| node.rows).min().unwrap_or(0);
        if rows == 0 {
            return Ok(Node { expr, kind: NodeKind::Nothing, rows, is_exact: true });
        }
        let others: Vec<_> = query
            .words()
            .into_iter()
            .map(|(word, _)| word)
            .filter(|word| !groups.iter().any(|any| any.contains(word)))
            .collect();
        Ok(Node {
            expr,
            kind: NodeKind::Span(SpanMatch { query, required, others: plan_all(&others)? }),
            rows,
            is_exact: false,
        })
    }

    pub(super) fn eval_span(
        &self,
        span: &SpanMatch<'_>,
        limits: RowRestriction<'_>,
    ) -> Result<MatchSet, SegmentError> {
        let (mut candidates, mut open) =
            (self.all(), self.reader.irregular()?.1.or(&self.rows_of_key(key::EMPTY_SLOTS)?));
        for node in &span.required {
            let found = self.eval(node, limits)?;
            candidates = candidates.and(&found, self.reader)?;
            open = open.or(&found.rows);
        }
        for node in &span.others {
            open = open.or(&self.eval(node, limits)?.rows);
        }
        let (possible, mut patterns) = (Vec::from_iter(candidates.patterns.iter()), Vec::new());
        let mut certain = Vec::new();
        for of_group in
            possible.chunk_by(|left, right| PatternGroup::number_of(*left) == PatternGroup::number_of(*right))
        {
            let group = PatternGroup::of(of_group[0], self.reader)?;
            for pattern in of_group.iter().copied() {
                let words = Vec::from_iter(group.tokens(pattern).iter().map(|token| group.word(*token)));
                let spans = span.query.find(&words);
                let is_literal =
                    is_local(span.query) && spans.iter().any(|span| !words[span.clone()].contains(&""));
                certain.extend(is_literal.then_some(pattern));
                patterns.extend((!spans.is_empty()).then_some(pattern));
            }
        }
        let certain = MatchSet::of_patterns(PatternSet::from_sorted(certain, self.reader.patterns.len()));
        let open = MatchSet::of_rows(open, self.reader)
            .and(&candidates, self.reader)?
            .and_not(&certain, self.reader)?;
        let by_pattern = MatchSet::of_patterns(PatternSet::from_sorted(patterns, self.reader.patterns.len()))
            .and_not(&open, self.reader)?;
        let verified = if self.reader.is_masked() {
            // Masking makes rows irregular, and counting them would reject queries of earlier releases.
            self.verify(&open.rows, &Text::Span(span.query.clone()), ChunkAccess::Columns, limits)?
        } else {
            let mut text = RowText::default();
            self.filter_rows(&open.rows, limits, |ordinal, ranks| {
                let chunk = self.rows_of_chunk(ordinal)?;
                Ok(ranks
                    .iter()
                    .map(|rank| *rank < chunk.rows.len() && text.has_span(&chunk.rows, *rank, span.query))
                    .collect())
            })?
        };
        Ok(by_pattern.or(&MatchSet::of_rows(verified, self.reader)))
    }
}

/// Whether a span stays a match whatever the tokens outside it are.
fn is_local(query: &SpanQuery) -> bool {
    match query {
        SpanQuery::Word(_) | SpanQuery::Sloppy(..) => true,
        SpanQuery::Or(parts) | SpanQuery::Near { parts, .. } => parts.iter().all(is_local),
        SpanQuery::First(..) | SpanQuery::Not(..) => false,
    }
}
