//! Expands a prefix, a wildcard, a regular expression or a fuzzy word to its rows.
//!
//! Any number of keys may match. They are united in batches, so memory does not depend on their number, and
//! no match is ever dropped.

use super::ids::IdFilter;
use super::plan::{Node, NodeKind};
use super::{Evaluator, MatchSet, RowRestriction};
use crate::dictionary::{KeyEntry, RowsRef};
use crate::error::SegmentError;
use crate::key;
use crate::reader::SegmentReader;
use siltstone_query::{Expr, SpanWord};

/// The most keys, and bytes of their postings, in one batch.
const BATCH_KEYS: usize = 1 << 13;
const BATCH_BYTES: u64 = 1 << 20;

/// The keys that have matched so far.
pub(super) struct Expansion<'a> {
    evaluator: Evaluator<'a>,
    entries: Vec<KeyEntry>,
    bytes: u64,
    /// The rows of earlier batches.
    united: Option<MatchSet>,
}

impl<'a> Expansion<'a> {
    pub(super) const fn new(evaluator: Evaluator<'a>) -> Self {
        Self { evaluator, entries: Vec::new(), bytes: 0, united: None }
    }

    /// Adds a key of the dictionary.
    pub(super) fn push(&mut self, entry: KeyEntry) -> Result<(), SegmentError> {
        if self.entries.len() >= BATCH_KEYS || self.bytes >= BATCH_BYTES {
            let segment = &self.evaluator.reader.segment;
            segment.file.check_cancelled()?;
            // A reader holds the pages that it has used, so each batch gets its own.
            let reader = SegmentReader::new(segment.clone())?;
            let more = Evaluator { reader: &reader, ..self.evaluator }
                .eval_keys(&self.entries, RowRestriction::All)?;
            self.united = Some(self.united.take().into_iter().fold(more, |more, united| more.or(&united)));
            self.entries.clear();
            self.bytes = 0;
        }
        if let RowsRef::Many { bytes, .. } = entry.rows {
            self.bytes = self.bytes.saturating_add(bytes);
        }
        self.entries.push(entry);
        Ok(())
    }

    /// Adds the keys whose word, between `kind` and the terminator, matches, and that `accepts` accepts.
    pub(super) fn push_words(
        &mut self,
        kind: u8,
        word: &SpanWord,
        accepts: &dyn Fn(&[u8]) -> bool,
    ) -> Result<(), SegmentError> {
        let (dictionary, terminator) = (&self.evaluator.reader.dictionary, (kind == key::PROSE).then_some(0));
        let mut each = |key: &[u8], entry: KeyEntry| if accepts(key) { self.push(entry) } else { Ok(()) };
        let first = match word {
            SpanWord::Matching(matcher) => {
                return dictionary.matching_until(&[kind], terminator, matcher, &mut each);
            }
            SpanWord::Term(word) => [&[kind], word.as_bytes(), terminator.as_slice()].concat(),
            SpanWord::Prefix(prefix) => [&[kind], prefix.as_bytes()].concat(),
        };
        dictionary.containing(&first, &[], &mut each)
    }

    pub(super) fn into_node(self, expr: &Expr) -> Result<Node<'_>, SegmentError> {
        let last = self.evaluator.keys(expr, self.entries)?;
        let Some(united) = self.united else { return Ok(last) };
        let united = Node {
            expr,
            rows: united.count(self.evaluator.reader)?,
            is_exact: true,
            kind: NodeKind::Found(united.into()),
        };
        Ok(self.evaluator.unite(expr, vec![united, last]))
    }
}

impl<'e> Evaluator<'_> {
    /// Plans the rows whose bodies have a matching token.
    pub(super) fn plan_word(&self, expr: &'e Expr, word: &SpanWord) -> Result<Node<'e>, SegmentError> {
        let segment = &self.reader.segment;
        if let SpanWord::Term(term) = word
            && !segment.footer.is_in_columns(term)
        {
            return self.keys(expr, vec![self.reader.word(term)?]);
        }
        let mut expansion = Expansion::new(*self);
        if !matches!(word, SpanWord::Term(_)) {
            expansion.push_words(key::TEXT, word, &|_| true)?;
        }
        let ids = IdFilter::of(word, segment)?.map(|ids| Node {
            expr,
            rows: self.rows_in(&ids.ordinals),
            kind: NodeKind::Ids(ids),
            is_exact: false,
        });
        Ok(self.or(expr, expansion.into_node(expr)?, ids))
    }
}
