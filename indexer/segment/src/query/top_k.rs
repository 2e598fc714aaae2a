//! The best rows by BM25.
//!
//! Rows of one pattern have the same words and, except for irregular rows, the same length. A row's score therefore differs from its pattern's
//! only through variable tokens. Rows with a scoring token in their variables are scored individually. Whole patterns are ranked first, and only
//! the rows of the best ones are examined.

use super::Evaluator;
use super::ranker::{Ranker, Term};
use crate::error::SegmentError;
use crate::leaf::{ScoredRow, ScoringTerms, TextStatistics, TimeOrder, first_by_time};
use crate::postings::TokenRows;
use siltstone_query::Expr;

impl Evaluator<'_> {
    pub(crate) fn top_k(&self, expr: &Expr, terms: &ScoringTerms, statistics: &TextStatistics, limit: usize) -> Result<Vec<ScoredRow>, SegmentError> {
        if terms.is_empty() {
            // All scores are equal, so the newest rows rank first.
            let newest =
                first_by_time(expr, TimeOrder::Newest, limit, None, |request, visit| self.scan(request, visit), |batch| Ok(*batch.matches()))?;
            return Ok(newest.into_iter().map(|position| ScoredRow { score: 0.0, position }).collect());
        }
        let found = self.found(expr)?;
        if found.is_empty() || limit == 0 {
            return Ok(Vec::new());
        }
        let mut looked_up = Vec::new();
        for term in terms.terms() {
            let entry = self.token(term)?;
            looked_up.push(Term { words: self.reader.word_patterns(&entry.words)?, rows: TokenRows::open(self.reader, &entry.rows)? });
        }
        let mut ranker = Ranker::new(*self, statistics, looked_up, limit)?;
        ranker.irregular_rows(&found)?;
        ranker.single_rows(&found)?;
        ranker.whole_patterns(&found)?;
        Ok(ranker.into_best())
    }
}
