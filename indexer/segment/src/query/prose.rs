//! Word search in prose attributes, with one key per word and attribute. A phrase is verified against the attributes of rows that have all its words.

use super::plan::{Node, NodeKind};
use super::{Evaluator, RowRestriction, field};
use crate::dictionary::KeyEntry;
use crate::error::SegmentError;
use crate::key;
use crate::scan::prose::matching;
use siltstone_core::address::CHUNK_ROWS_BITS;
use siltstone_core::bitmap::{Block, RowSet};
use siltstone_query::{Expr, Text};

/// A phrase within one attribute.
#[derive(Debug)]
pub(crate) struct ProsePhrase<'e> {
    text: Text,
    /// The attribute, if the search is restricted to one.
    name: Option<&'e str>,
    /// For each word, its dictionary entries, one per attribute.
    words: Vec<Vec<KeyEntry>>,
}

impl<'e> Evaluator<'_> {
    /// Plans a text search in all attributes, or in the named one. Returns `None` if no row can match.
    pub(super) fn plan_prose(&self, expr: &'e Expr, text: Text, name: Option<&'e str>) -> Result<Option<Node<'e>>, SegmentError> {
        if !self.reader.segment.footer.summary.may_have_prose {
            return Ok(None);
        }
        let node = match &text {
            Text::Term(word) => self.keys(expr, self.prose_keys(&key::prose(word), name)?)?,
            Text::Prefix(prefix) => {
                let mut first = key::prose(prefix);
                first.pop();
                self.keys(expr, self.prose_keys(&first, name)?)?
            }
            Text::Phrase(phrase) => {
                let (mut words, mut rows) = (Vec::with_capacity(phrase.len()), self.reader.row_count());
                for word in phrase {
                    let node = self.keys(expr, self.prose_keys(&key::prose(word), name)?)?;
                    rows = rows.min(node.rows);
                    if let NodeKind::Keys(entries) = node.kind {
                        words.push(entries);
                    }
                }
                Node { expr, kind: NodeKind::Prose(ProsePhrase { text, name, words }), rows, is_exact: false }
            }
        };
        Ok((node.rows > 0).then_some(node))
    }

    /// Returns the entries of the keys with a prefix, for one attribute or for all.
    fn prose_keys(&self, prefix: &[u8], name: Option<&str>) -> Result<Vec<KeyEntry>, SegmentError> {
        let Some(name) = name else { return field::prefixed(&self.reader.dictionary, prefix) };
        if prefix.last() == Some(&0) {
            return Ok(self.reader.dictionary.get(&[prefix, name.as_bytes()].concat())?.into_iter().collect());
        }
        let mut found = Vec::new();
        let mut entries = self.reader.dictionary.from(prefix)?;
        while let Some((key, entry)) = entries.next()? {
            if !key.starts_with(prefix) {
                break;
            }
            let name_at = key.iter().position(|byte| *byte == 0).map_or(key.len(), |end| end + 1);
            if &key[name_at..] == name.as_bytes() {
                found.push(entry);
            }
        }
        Ok(found)
    }

    /// The rows that have the phrase.
    pub(super) fn eval_prose(&self, phrase: &ProsePhrase<'_>, limits: RowRestriction<'_>) -> Result<RowSet, SegmentError> {
        let mut candidates: Option<RowSet> = None;
        for entries in &phrase.words {
            let with_word = self.unite_few(entries, limits)?;
            candidates = Some(match candidates {
                None => with_word,
                Some(candidates) => candidates.and(&with_word),
            });
        }
        let mut found = Vec::new();
        for (ordinal, offsets) in candidates.unwrap_or_default().chunks() {
            let chunk = self.rows_of_chunk(ordinal)?;
            let ranks: Block = offsets.iter().map(|offset| self.reader.layout.chunks.rank_of_offset(ordinal, offset) as u16).collect();
            for rank in &matching(&chunk.rows, &phrase.text, phrase.name, &ranks) {
                let offset = self.reader.layout.chunks.offset_of_rank(ordinal, usize::from(rank));
                found.push(u64::from(ordinal) << CHUNK_ROWS_BITS | u64::from(offset));
            }
        }
        RowSet::from_sorted(found).map_err(|_| SegmentError::corrupt("postings", "rows are not in ascending order"))
    }
}
