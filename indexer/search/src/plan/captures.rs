//! Runs `extract` and `regexp` on the bodies of a batch. The leaf caches the columns.

use super::fields::line_of;
use siltstone_core::bitmap::Block;
use siltstone_core::pattern::Alphabet;
use siltstone_query::Extractor;
use siltstone_segment::{Batch, BodyExtractor, Column, LineShape, PatternRule, SegmentError};
use std::sync::Arc;

struct BodyCaptures<'a> {
    key: Arc<str>,
    extractor: &'a Extractor,
}

/// Returns a column for each of the extractor's names. Only `rows` have values.
pub(super) fn capture_columns(
    batch: &dyn Batch,
    rows: &Block,
    extractor: &Extractor,
) -> Result<Vec<Arc<Column>>, SegmentError> {
    let found =
        batch.extract(&BodyCaptures { key: format!("{extractor:?}").into(), extractor }, Some(rows))?;
    if found.undecided.is_empty() { Ok(found.columns.clone()) } else { Err(SegmentError::ComputedTooLarge) }
}

impl BodyExtractor for BodyCaptures<'_> {
    fn key(&self) -> &Arc<str> {
        &self.key
    }

    fn width(&self) -> usize {
        self.extractor.names().len()
    }

    fn delimiters(&self) -> Option<Alphabet> {
        None
    }

    /// A match can start within any variable, so a pattern rarely determines it.
    fn rule(&self, _: u128, _: &dyn Fn() -> LineShape) -> Option<Arc<dyn PatternRule>> {
        None
    }

    fn parse(&self, line: &[u8], each: &mut dyn FnMut(usize, &str)) {
        self.extractor.captures(&line_of(line), each);
    }
}
