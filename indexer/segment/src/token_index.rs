//! A positional index of one chunk, which exists only in memory. Segments store neither numbers nor
//! positions, so it replaces the scans of a chunk that is searched often.

use crate::ids::is_number;
use crate::postings::NumberRows;
use hashbrown::HashTable;
use rustc_hash::{FxBuildHasher, FxHashMap};
use siltstone_core::CHUNK_ROWS_MAX;
use siltstone_core::address::CHUNK_ROWS_BITS;
use siltstone_core::analyze::tokens;
use siltstone_core::bitmap::Block;
use siltstone_query::SpanWord;
use std::hash::BuildHasher;
use std::ops::Range;
use std::sync::Arc;

/// An *occurrence* is a row's offset, followed by this many bits of a position in it.
const POSITION_BITS: u32 = 32 - CHUNK_ROWS_BITS;

/// The limit on a chunk's bodies. A token has at least one byte, so this also keeps positions in range.
pub(crate) const INDEXED_BYTES_MAX: usize = (1 << POSITION_BITS) - 1;

/// The rows of a number with more occurrences are precomputed.
const RARE_OCCURRENCES_MAX: usize = 32;

const fn offset_of(occurrence: u32) -> u16 {
    (occurrence >> POSITION_BITS) as u16
}

/// A token's ranges of the index's text and occurrences.
struct IndexedToken {
    text: Range<u32>,
    occurrences: Range<u32>,
}

impl IndexedToken {
    fn of<'t>(&self, text: &'t [u8]) -> &'t [u8] {
        &text[self.text.start as usize..self.text.end as usize]
    }
}

#[derive(Default)]
pub(crate) struct TokenIndexBuilder {
    index: TokenIndex,
    /// Each occurrence, after the id of its token.
    added: Vec<(u32, u32)>,
    bytes: usize,
    scratch: String,
}

impl TokenIndexBuilder {
    /// Adds a row with a higher offset. Returns `false` if the rows exceed [`INDEXED_BYTES_MAX`].
    pub(crate) fn push(&mut self, offset: u16, body: &[u8]) -> bool {
        self.bytes += body.len();
        if self.bytes > INDEXED_BYTES_MAX {
            return false;
        }
        let TokenIndex { text, tokens: all, table, numbers, lengths, .. } = &mut self.index;
        lengths.resize(CHUNK_ROWS_MAX, 0);
        tokens(body, &mut self.scratch, |token, position| {
            let (token, of) = (token.as_bytes(), |id: &u32| all[*id as usize].of(text));
            let rehash = |id: &u32| FxBuildHasher.hash_one(of(id));
            let entry = table.entry(FxBuildHasher.hash_one(token), |id| of(id) == token, rehash);
            let id = *entry.or_insert(all.len() as u32).get();
            if id as usize == all.len() {
                let start = text.len() as u32;
                text.extend_from_slice(token);
                all.push(IndexedToken { text: start..text.len() as u32, occurrences: 0..0 });
                numbers.extend(is_number(token).then_some(id));
            }
            all[id as usize].occurrences.end += 1;
            lengths[usize::from(offset)] += 1;
            self.added.push((id, u32::from(offset) << POSITION_BITS | position));
        });
        true
    }

    pub(crate) fn finish(self) -> TokenIndex {
        let (mut index, mut start) = (self.index, 0);
        for token in &mut index.tokens {
            start += std::mem::replace(&mut token.occurrences, start..start).end;
        }
        index.occurrences = vec![0; self.added.len()];
        for (id, occurrence) in self.added {
            let end = &mut index.tokens[id as usize].occurrences.end;
            index.occurrences[*end as usize] = occurrence;
            *end += 1;
        }
        index.numbers.sort_unstable_by_key(|id| index.tokens[*id as usize].of(&index.text));
        let common =
            index.numbers.iter().filter(|token| index.occurrences(**token).len() > RARE_OCCURRENCES_MAX);
        index.common = common.map(|token| (*token, index.count(*token))).collect();
        index.text.shrink_to_fit();
        index.tokens.shrink_to_fit();
        index
    }
}

/// The occurrences of every token in the bodies of a chunk.
#[derive(Default)]
pub(crate) struct TokenIndex {
    text: Vec<u8>,
    tokens: Vec<IndexedToken>,
    table: HashTable<u32>,
    /// The tokens that the segment's dictionary lacks, ordered by text.
    numbers: Vec<u32>,
    /// By token, then ascending.
    occurrences: Vec<u32>,
    /// The length of each row, by offset.
    lengths: Vec<u32>,
    common: FxHashMap<u32, Arc<NumberRows>>,
}

impl TokenIndex {
    pub(crate) fn memory_bytes(&self) -> usize {
        self.text.len()
            + size_of_val(self.tokens.as_slice())
            + self.table.allocation_size()
            + 4 * (self.numbers.capacity() + self.occurrences.len() + self.lengths.len())
            + self.common.values().map(|rows| rows.memory_bytes()).sum::<usize>()
    }

    fn text(&self, token: u32) -> &[u8] {
        self.tokens[token as usize].of(&self.text)
    }

    fn occurrences(&self, token: u32) -> &[u32] {
        let Range { start, end } = self.tokens[token as usize].occurrences;
        &self.occurrences[start as usize..end as usize]
    }

    fn find(&self, text: &[u8]) -> Option<u32> {
        self.table.find(FxBuildHasher.hash_one(text), |token| self.text(*token) == text).copied()
    }

    fn count(&self, token: u32) -> Arc<NumberRows> {
        let rows = self.occurrences(token).chunk_by(|left, right| offset_of(*left) == offset_of(*right));
        let counts = rows.map(|row| (offset_of(row[0]), row.len() as u32));
        Arc::new(NumberRows::new(counts, |offset| self.lengths[usize::from(offset)]))
    }

    /// Returns the rows with a number, if there are any.
    pub(crate) fn number(&self, number: &str) -> Option<Arc<NumberRows>> {
        let token = self.find(number.as_bytes())?;
        Some(self.common.get(&token).map_or_else(|| self.count(token), Arc::clone))
    }

    /// Returns the rows with a matching number.
    pub(crate) fn rows_with_number(&self, word: &SpanWord) -> Block {
        let mut rows = Block::EMPTY;
        let add = |token: &u32| self.occurrences(*token).iter().for_each(|at| rows.insert(offset_of(*at)));
        match word {
            SpanWord::Term(number) => return self.number(number).map_or(Block::EMPTY, |found| found.rows),
            SpanWord::Prefix(prefix) => {
                let first = self.numbers.partition_point(|token| self.text(*token) < prefix.as_bytes());
                let following = self.numbers[first..].iter();
                following.take_while(|token| self.text(**token).starts_with(prefix.as_bytes())).for_each(add);
            }
            SpanWord::Matching(matcher) => {
                let lengths = matcher.ascii_lengths();
                let accepts = |text: &[u8]| lengths.contains(&text.len()) && matcher.is_ascii_match(text);
                if memchr::memmem::find(&self.text, matcher.required_text()).is_some() {
                    self.numbers.iter().filter(|token| accepts(self.text(**token))).for_each(add);
                }
            }
        }
        rows
    }

    /// Returns the rows with a phrase, or `None` if the chunk lacks one of its words.
    pub(crate) fn rows_with_phrase(&self, words: &[String]) -> Option<Block> {
        let lists =
            (0..).zip(words).map(|(at, word)| Some((at, self.occurrences(self.find(word.as_bytes())?))));
        let mut lists = lists.collect::<Option<Vec<(i64, &[u32])>>>()?;
        lists.sort_by_key(|(_, list)| list.len());
        let ((first, rarest), others) = lists.split_first_mut()?;
        // No token has the last position of a row, so a match cannot continue in the next row.
        let is_match = |occurrence: &&u32| {
            others.iter_mut().all(|(at, list)| {
                let wanted = i64::from(**occurrence) + *at - *first;
                *list = &list[list.iter().take_while(|other| i64::from(**other) < wanted).count()..];
                list.first().is_some_and(|other| i64::from(*other) == wanted)
            })
        };
        Some(rarest.iter().filter(is_match).map(|occurrence| offset_of(*occurrence)).collect())
    }
}
