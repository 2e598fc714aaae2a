//! Evaluates a plan.

use super::match_set::{CellCoverage, LOOKUP_ROWS_MAX};
use super::plan::{Node, NodeKind};
use super::time::{Overlap, overlap};
use super::{Evaluator, MatchSet, PatternSet, RowRestriction};
use crate::dictionary::{KeyEntry, RowsRef, WordsRef};
use crate::error::SegmentError;
use crate::layout::BURNED;
use crate::postings::{PostingView, SlotsView};
use siltstone_core::bitmap::{Block, RowSet, RowSetBuilder, kernels};
use siltstone_query::Expr;

/// A union of more keys than this uses one bitmap per chunk.
const UNITED_KEYS_MAX: usize = 8;

impl Evaluator<'_> {
    /// Returns the matches as whole patterns and individual rows.
    pub(crate) fn found(&self, expr: &Expr) -> Result<MatchSet, SegmentError> {
        self.eval(&self.plan(expr)?, RowRestriction::All)
    }

    /// Returns the number of matching rows.
    pub(crate) fn count(&self, expr: &Expr) -> Result<u64, SegmentError> {
        let node = self.plan(expr)?;
        let NodeKind::And(parts) = &node.kind else { return self.count_visible(&node) };
        // The time range excludes the other chunks, whatever the other parts find in them.
        let is_wanted = parts.iter().find_map(|part| {
            let NodeKind::Time(range) = &part.kind else { return None };
            let chunks = self.reader.chunks().iter();
            Some(Vec::from_iter(chunks.map(|chunk| overlap(chunk, range) != Overlap::None)))
        });
        Evaluator { chunks: is_wanted.as_deref(), ..*self }.count_visible(&node)
    }

    /// Returns the number of rows whose body contains a term. This is the document frequency for BM25, which
    /// ignores attributes.
    pub(crate) fn count_bodies(&self, term: &str) -> Result<u64, SegmentError> {
        let Some(posting) = self.number(term)? else {
            return self.count_visible(&self.keys(&Expr::Nothing, vec![self.token(term)?])?);
        };
        let visible = posting.0.iter().map(|(ordinal, found)| {
            let mut rows = found.rows;
            self.remove_deleted(*ordinal, &mut rows);
            u64::from(rows.count())
        });
        Ok(visible.sum())
    }

    fn count_visible(&self, node: &Node<'_>) -> Result<u64, SegmentError> {
        let Some(deleted) = self.deleted.filter(|_| node.rows > 0) else { return self.count_node(node) };
        let known = self.stored_count(node)?;
        let found =
            self.eval(node, known.map_or(RowRestriction::All, |_| RowRestriction::Rows(&deleted.rows)))?;
        let all = known.map_or_else(|| found.count(self.reader), Ok)?;
        Ok(all.saturating_sub(deleted.count_in(&found, self.reader)?))
    }

    /// Returns a node's row count if that needs no evaluation. Planning does not read a token's overlap,
    /// because it is stored in a page that most searches do not need.
    fn stored_count(&self, node: &Node<'_>) -> Result<Option<u64>, SegmentError> {
        if !node.is_exact
            && let NodeKind::Keys(entries) = &node.kind
            && let [entry] = entries[..]
            && let RowsRef::Many { at, bytes, slots_at, slots_bytes } = entry.rows
            && self.reader.is_masked()
            && !self.reader.posting(at, bytes)?.is_flat()
            && let Some(overlap) =
                SlotsView::split_impacts(self.reader.slots(slots_at, slots_bytes)?)?.0.overlap
        {
            return remainder(self.count_entry(&entry)?.0, overlap).map(Some);
        }
        Ok(node.is_exact.then_some(node.rows))
    }

    fn count_node(&self, node: &Node<'_>) -> Result<u64, SegmentError> {
        if let Some(rows) = self.stored_count(node)? {
            return Ok(rows);
        }
        match &node.kind {
            NodeKind::Not(part) => remainder(self.reader.row_count(), self.count_node(part)?),
            NodeKind::And(parts) => {
                let Some((last, first)) = parts.split_last() else { return Ok(0) };
                let found = self.eval_and(first, RowRestriction::All)?;
                if found.is_empty() {
                    return Ok(0);
                }
                match &last.kind {
                    NodeKind::Not(part) => {
                        let other = self.eval(part, within(&found))?;
                        remainder(found.count(self.reader)?, self.count_and(&found, &other)?)
                    }
                    _ => match self.long_posting(last)? {
                        Some(posting) if found.rows.is_empty() => {
                            self.count_posting(&posting, &found.patterns)
                        }
                        _ => self.count_and(&found, &self.eval(last, within(&found))?),
                    },
                }
            }
            NodeKind::Or(parts) => {
                // For a long posting and whole patterns, count the overlap without building a row set.
                if let [one, other] = parts.as_slice() {
                    for (one, other) in [(one, other), (other, one)] {
                        if let (Some(posting), None) = (self.long_posting(one)?, self.long_posting(other)?) {
                            let found = self.eval(other, RowRestriction::All)?;
                            if found.rows.is_empty() {
                                return Ok(found.count(self.reader)?
                                    + remainder(
                                        posting.len(),
                                        self.count_posting(&posting, &found.patterns)?,
                                    )?);
                            }
                        }
                    }
                }
                self.eval(node, RowRestriction::All)?.count(self.reader)
            }
            _ => self.eval(node, RowRestriction::All)?.count(self.reader),
        }
    }

    /// Returns the size of the intersection.
    fn count_and(&self, left: &MatchSet, right: &MatchSet) -> Result<u64, SegmentError> {
        match (left.patterns.is_empty(), right.patterns.is_empty()) {
            (true, true) => Ok(left.rows.and_count(&right.rows)),
            (false, true) if left.rows.is_empty() => {
                super::match_set::count_common(&right.rows, &left.patterns, self.reader)
            }
            (true, false) if right.rows.is_empty() => {
                super::match_set::count_common(&left.rows, &right.patterns, self.reader)
            }
            _ => left.and(right, self.reader)?.count(self.reader),
        }
    }

    /// Evaluates a node. Rows outside `limits` may or may not be included, so the caller must intersect.
    pub(super) fn eval(&self, node: &Node<'_>, limits: RowRestriction<'_>) -> Result<MatchSet, SegmentError> {
        match &node.kind {
            NodeKind::Nothing => Ok(MatchSet::nothing(self.reader)),
            NodeKind::All => Ok(self.all()),
            NodeKind::Keys(entries) => self.eval_keys(entries, limits),
            NodeKind::Phrase(words, entries) => self.eval_phrase(words, entries, limits),
            NodeKind::Prose(phrase) => Ok(MatchSet::of_rows(self.eval_prose(phrase, limits)?, self.reader)),
            NodeKind::Time(range) => Ok(MatchSet::of_rows(self.eval_time(range, limits)?, self.reader)),
            NodeKind::Patterns(patterns) => Ok(MatchSet::of_patterns(patterns.clone())),
            NodeKind::Body(body) => self.eval_body(body, limits),
            NodeKind::Substring(needle, candidates) => self.eval_substring(needle, candidates, limits),
            NodeKind::MaskedPhrase(words, candidates) => Ok(MatchSet {
                patterns: candidates.found.patterns.clone(),
                rows: self.verify_phrase(words, candidates, &candidates.chunks, limits)?,
            }),
            NodeKind::Unmasked(hashes, candidates) => {
                Ok(MatchSet::of_rows(self.eval_unmasked(hashes, candidates, limits)?, self.reader))
            }
            NodeKind::Found(found) => Ok((**found).clone()),
            NodeKind::Ids(ids) => Ok(MatchSet::of_rows(self.eval_ids(ids, limits)?, self.reader)),
            NodeKind::Span(span) => self.eval_span(span, limits),
            NodeKind::Regex(regex, candidates) => Ok(MatchSet::of_rows(
                self.eval_bodies(&|body| regex.is_match(body), &self.eval(candidates, limits)?, limits)?,
                self.reader,
            )),
            NodeKind::Unescaped(text, candidates) => Ok(MatchSet::of_rows(
                self.eval_bodies(&|body| crate::scan::unescaped::is_match(body, text), candidates, limits)?,
                self.reader,
            )),
            NodeKind::Shared(shared) => {
                if shared.found.borrow().is_none() {
                    shared.found.replace(Some(self.eval(&shared.node, RowRestriction::All)?));
                }
                Ok(shared.found.borrow().clone().unwrap_or_else(|| MatchSet::nothing(self.reader)))
            }
            NodeKind::And(parts) => self.eval_and(parts, limits),
            NodeKind::Or(parts) => {
                let mut found = MatchSet::nothing(self.reader);
                let mut rows = Vec::new();
                for part in parts {
                    let part = self.eval(part, limits)?;
                    found.patterns = found.patterns.or(&part.patterns);
                    rows.push(part.rows);
                }
                found.rows = RowSet::or_all(&rows.iter().collect::<Vec<_>>());
                Ok(found)
            }
            NodeKind::Not(part) => self.all().and_not(&self.eval(part, limits)?, self.reader),
        }
    }

    pub(super) fn all(&self) -> MatchSet {
        MatchSet::of_patterns(PatternSet::full(self.reader.patterns.len()))
    }

    /// The parts are ordered by cardinality, with exclusions last.
    pub(super) fn eval_and<'n, 'e: 'n>(
        &self,
        parts: impl IntoIterator<Item = &'n Node<'e>>,
        limits: RowRestriction<'_>,
    ) -> Result<MatchSet, SegmentError> {
        let mut found: Option<MatchSet> = None;
        for part in parts {
            let Some(so_far) = &found else {
                found = Some(self.eval(part, limits)?);
                continue;
            };
            if so_far.is_empty() {
                break;
            }
            found = Some(match &part.kind {
                NodeKind::Not(part) => so_far.and_not(&self.eval(part, within(so_far))?, self.reader)?,
                _ => so_far.and(&self.eval(part, within(so_far))?, self.reader)?,
            });
        }
        Ok(found.unwrap_or_else(|| self.all()))
    }

    pub(super) fn eval_keys(
        &self,
        entries: &[KeyEntry],
        limits: RowRestriction<'_>,
    ) -> Result<MatchSet, SegmentError> {
        let mut patterns = Vec::new();
        for entry in entries {
            patterns.extend(self.reader.word_patterns(&entry.words)?.into_iter().map(|(pattern, _)| pattern));
        }
        if entries.len() > 1 {
            patterns.sort_unstable();
            patterns.dedup();
        }
        let rows = if entries.len() > UNITED_KEYS_MAX {
            self.unite_many(entries, limits)?
        } else {
            self.unite_few(entries, limits)?
        };
        Ok(MatchSet { patterns: PatternSet::from_sorted(patterns, self.reader.patterns.len()), rows })
    }

    pub(super) fn unite_few(
        &self,
        entries: &[KeyEntry],
        limits: RowRestriction<'_>,
    ) -> Result<RowSet, SegmentError> {
        let mut sets = entries
            .iter()
            .filter(|entry| entry.rows != RowsRef::None)
            .map(|entry| self.row_set(&entry.rows, limits))
            .collect::<Result<Vec<_>, _>>()?;
        Ok(match sets.len() {
            0 => RowSet::new(),
            1 => sets.swap_remove(0),
            _ => RowSet::or_all(&sets.iter().collect::<Vec<_>>()),
        })
    }

    pub(super) fn unite_many(
        &self,
        entries: &[KeyEntry],
        limits: RowRestriction<'_>,
    ) -> Result<RowSet, SegmentError> {
        let layout = &self.reader.layout;
        let mut blocks: Vec<Option<Box<Block>>> = vec![None; layout.chunks.len()];
        let mut insert = |row: u32| {
            let block = blocks
                .get_mut((row >> 11) as usize)
                .ok_or_else(|| SegmentError::corrupt("postings", "row out of range"))?;
            block.get_or_insert_with(|| Box::new(Block::EMPTY)).insert((row & 0x7ff) as u16);
            Ok::<_, SegmentError>(())
        };
        let mut grouped = Vec::new();
        let is_wanted: Vec<bool> =
            (0..layout.chunks.len() as u32).map(|chunk| self.is_wanted(chunk, limits)).collect();
        for entry in entries {
            match entry.rows {
                RowsRef::None => {}
                RowsRef::One { row, .. } => insert(row)?,
                RowsRef::Many { at, bytes, .. } => {
                    let posting = self.reader.posting(at, bytes)?;
                    posting.flat().try_for_each(|row| insert(row?))?;
                    grouped.extend(
                        posting
                            .groups()?
                            .into_iter()
                            .filter(|group| is_wanted.get(group.chunk as usize) != Some(&false)),
                    );
                }
            }
        }
        for group in grouped {
            let block = blocks
                .get_mut(group.chunk as usize)
                .ok_or_else(|| SegmentError::corrupt("postings", "chunk out of range"))?;
            let block = block.get_or_insert_with(|| Box::new(Block::EMPTY));
            group.block(layout)?.0.iter().zip(&mut block.0).for_each(|(more, word)| *word |= more);
        }
        let mut out = RowSetBuilder::new();
        for (chunk, block) in (0_u32..).zip(blocks) {
            if let Some(block) = block {
                out.push_block(chunk, &block)
                    .map_err(|_| SegmentError::corrupt("postings", "chunks are not in ascending order"))?;
            }
        }
        Ok(out.finish())
    }

    /// Returns a key's rows, excluding matches in pattern words. Chunks with no rows in `limits` may be
    /// omitted.
    pub(super) fn row_set(&self, rows: &RowsRef, limits: RowRestriction<'_>) -> Result<RowSet, SegmentError> {
        match rows {
            RowsRef::None => Ok(RowSet::new()),
            RowsRef::One { row, .. } => self.reader.row_set_of_one(*row),
            RowsRef::Many { at, bytes, .. } => self
                .reader
                .posting(*at, *bytes)?
                .row_set(&self.reader.layout, |chunk| self.is_wanted(chunk, limits)),
        }
    }

    /// Returns the node's posting if the node consists of exactly one grouped posting.
    fn long_posting(&self, node: &Node<'_>) -> Result<Option<PostingView<'_>>, SegmentError> {
        let NodeKind::Keys(entries) = &node.kind else { return Ok(None) };
        let [KeyEntry { words: WordsRef::None, rows: RowsRef::Many { at, bytes, .. } }] = entries.as_slice()
        else {
            return Ok(None);
        };
        Ok(Some(self.reader.posting(*at, *bytes)?).filter(|posting| !posting.is_flat()))
    }

    /// Counts the rows of a posting that belong to `patterns`, which are the only matches so far.
    fn count_posting(&self, posting: &PostingView<'_>, patterns: &PatternSet) -> Result<u64, SegmentError> {
        let mut count = 0;
        let mut is_chosen = Vec::new();
        for group in posting.groups()? {
            count += match super::match_set::choose(group.chunk, patterns, self.reader, &mut is_chosen) {
                CellCoverage::None => 0,
                CellCoverage::All => u64::from(group.rows),
                CellCoverage::Some if group.rows <= LOOKUP_ROWS_MAX => {
                    let column = self.reader.layout.cell_of_offset(group.chunk)?;
                    let mut chosen = 0;
                    group.for_each(&self.reader.layout, |offset| {
                        let cell = column.get(usize::from(offset)).copied().unwrap_or(BURNED);
                        chosen += u64::from(is_chosen.get(usize::from(cell)).copied().unwrap_or(false));
                    })?;
                    chosen
                }
                CellCoverage::Some => {
                    let chosen = self.reader.layout.rows_of_cells(group.chunk, &is_chosen)?;
                    let rows = group.block(&self.reader.layout)?;
                    u64::from(kernels::active().and_count(&chosen, &rows))
                }
            };
        }
        Ok(count)
    }
}

/// Returns the number of rows outside a subset. The two counts come from different blocks, which may disagree
/// in a corrupt segment.
fn remainder(rows: u64, subset: u64) -> Result<u64, SegmentError> {
    rows.checked_sub(subset).ok_or(SegmentError::corrupt("postings", "row counts are inconsistent"))
}

/// Returns the restriction that these matches impose on the remaining parts.
pub(super) fn within(found: &MatchSet) -> RowRestriction<'_> {
    match (found.patterns.is_empty(), found.rows.is_empty()) {
        (true, _) => RowRestriction::Rows(&found.rows),
        (false, true) => RowRestriction::Patterns(&found.patterns),
        (false, false) => RowRestriction::Found(found),
    }
}
