//! A positional index of one chunk, which exists only in memory. Segments store neither numbers nor
//! positions, so it replaces the scans of a chunk that is searched often.
//!
//! Positions count the tokens of all rows. One is unused after each row, so that no phrase spans two.

use crate::ids::is_number;
use crate::postings::NumberRows;
use crate::wire::{put_bytes, put_varint};
use memchr::memmem;
use rustc_hash::FxHashMap;
use siltstone_core::analyze::tokens;
use siltstone_core::bitmap::Block;
use siltstone_core::bytes::Interner;
use siltstone_core::varint;
use siltstone_query::SpanWord;
use std::sync::Arc;

/// The limit on a chunk's bodies, which bounds the memory of a build.
pub(crate) const INDEXED_BYTES_MAX: usize = (2 << 20) - 1;

/// The rows of a number with more occurrences are precomputed.
const RARE_OCCURRENCES_MAX: usize = 32;

/// The number of position lists per recorded start. A lookup skips the earlier lists of its group.
const GROUP_LISTS: usize = 16;

/// The number of positions per recorded row, which is about the length of a line.
const STRIDE_POSITIONS: usize = 32;

/// Tokens of one length, which are all numbers or all words.
struct TokenClass {
    is_number: bool,
    length: usize,
    /// The rank of the class's first token.
    first: usize,
    /// The tokens, in ascending order.
    text: Box<[u8]>,
}

impl TokenClass {
    /// Returns the tokens that start with a prefix, as ranks among all tokens.
    fn starting_with(&self, prefix: &[u8]) -> impl Iterator<Item = usize> {
        let count = if prefix.len() <= self.length { self.text.len() / self.length } else { 0 };
        // Tokens differ early, so a loop is faster than a call of `memcmp`.
        let order = move |at: usize| self.text[at * self.length..][..prefix.len()].iter().cmp(prefix);
        let (mut low, mut high) = (0, count);
        while low < high {
            let middle = low.midpoint(high);
            (low, high) = if order(middle).is_lt() { (middle + 1, high) } else { (low, middle) };
        }
        (low..count).take_while(move |at| order(*at).is_eq()).map(|at| self.first + at)
    }
}

/// The ascending positions of a token.
struct Positions<'b> {
    gaps: &'b [u8],
    last: u32,
}

impl Positions<'_> {
    /// Advances to the first position at or after `wanted`, and returns whether it is `wanted`.
    fn seek(&mut self, wanted: u32) -> bool {
        while self.last < wanted && self.next().is_some() {}
        self.last == wanted
    }
}

impl Iterator for Positions<'_> {
    type Item = u32;

    #[inline]
    fn next(&mut self) -> Option<u32> {
        self.last += varint::take(&mut self.gaps).ok()? as u32;
        Some(self.last)
    }
}

#[derive(Default)]
pub(crate) struct TokenIndexBuilder {
    tokens: Interner,
    /// The id of the token at each position from 1 on.
    ids: Vec<Option<u32>>,
    row_ends: Vec<u32>,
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
        self.row_ends.resize(offset.into(), self.ids.len() as u32);
        tokens(body, &mut self.scratch, |token, _| self.ids.push(Some(self.tokens.intern(token.as_bytes()))));
        self.ids.push(None);
        self.row_ends.push(self.ids.len() as u32);
        true
    }

    pub(crate) fn finish(self) -> TokenIndex {
        // Links each position to the next one of its token, or to 0.
        let (mut first, mut next) = (vec![0; self.tokens.len()], vec![0; self.ids.len() + 1]);
        for (at, id) in self.ids.iter().enumerate().rev() {
            if let Some(id) = id {
                next[at + 1] = std::mem::replace(&mut first[*id as usize], at as u32 + 1);
            }
        }
        let class_of = |id: &u32| (is_number(self.tokens.get(*id)), self.tokens.get(*id).len());
        let mut sorted = self.tokens.sorted();
        sorted.sort_by_cached_key(class_of);
        let mut strides = Vec::with_capacity(self.ids.len() / STRIDE_POSITIONS + 1);
        for (offset, end) in (0..).zip(&self.row_ends) {
            strides.resize(*end as usize / STRIDE_POSITIONS + 1, offset);
        }
        let mut index = TokenIndex { row_ends: self.row_ends, strides, ..TokenIndex::default() };
        let (mut rank, mut gaps) = (0, Vec::new());
        for class in sorted.chunk_by(|left, right| class_of(left) == class_of(right)) {
            let (is_number, length) = class_of(&class[0]);
            let text = class.iter().flat_map(|id| self.tokens.get(*id)).copied().collect();
            index.classes.push(TokenClass { is_number, length, first: rank, text });
            for id in class {
                let (mut position, mut last, mut count) = (first[*id as usize], 0, 0);
                gaps.clear();
                while position > 0 {
                    put_varint(&mut gaps, (position - last).into());
                    (last, position, count) = (position, next[position as usize], count + 1);
                }
                index.groups.extend((rank % GROUP_LISTS == 0).then_some(index.lists.len() as u32));
                put_bytes(&mut index.lists, &gaps);
                if is_number && count > RARE_OCCURRENCES_MAX {
                    index.common.insert(self.tokens.get(*id).into(), index.count(rank));
                }
                rank += 1;
            }
        }
        index.lists.shrink_to_fit();
        index
    }
}

/// The positions of every token in the bodies of a chunk.
#[derive(Default)]
pub(crate) struct TokenIndex {
    /// Words before numbers, and then by length.
    classes: Vec<TokenClass>,
    /// For each token by rank, a byte length and the gaps of its positions.
    lists: Vec<u8>,
    groups: Vec<u32>,
    /// The unused position after each row, by offset.
    row_ends: Vec<u32>,
    /// The offset of the row at the start of each stride.
    strides: Vec<u16>,
    common: FxHashMap<Box<[u8]>, Arc<NumberRows>>,
}

impl TokenIndex {
    pub(crate) fn memory_bytes(&self) -> usize {
        self.classes.iter().map(|class| size_of::<TokenClass>() + class.text.len()).sum::<usize>()
            + self.lists.len()
            + 2 * self.strides.capacity()
            + 4 * (self.groups.capacity() + self.row_ends.capacity())
            + size_of::<(Box<[u8]>, Arc<NumberRows>)>() * self.common.capacity()
            + self.common.iter().map(|(number, rows)| number.len() + rows.memory_bytes()).sum::<usize>()
    }

    /// Returns the rank of a token.
    fn find(&self, token: &[u8]) -> Option<usize> {
        let key = (is_number(token), token.len());
        let class = self.classes.binary_search_by_key(&key, |class| (class.is_number, class.length)).ok()?;
        self.classes[class].starting_with(token).next()
    }

    fn positions(&self, rank: usize) -> Positions<'_> {
        let mut rest = &self.lists[self.groups[rank / GROUP_LISTS] as usize..];
        let mut lists = std::iter::from_fn(|| {
            let length = varint::take(&mut rest).ok()?;
            rest.split_off(..length as usize)
        });
        Positions { gaps: lists.nth(rank % GROUP_LISTS).unwrap_or_default(), last: 0 }
    }

    /// Returns the offset of the row of each position.
    fn offsets(&self, positions: impl Iterator<Item = u32>) -> impl Iterator<Item = u16> {
        positions.map(|position| {
            let first = self.strides[position as usize / STRIDE_POSITIONS];
            let rest = &self.row_ends[usize::from(first)..];
            // Without branches, the cache misses of consecutive positions overlap.
            let skipped = match rest.first_chunk::<4>().filter(|near| near[3] > position) {
                Some(near) => near.iter().filter(|end| **end < position).count(),
                None => rest.partition_point(|end| *end < position),
            };
            first + skipped as u16
        })
    }

    fn count(&self, rank: usize) -> Arc<NumberRows> {
        let offsets = Vec::from_iter(self.offsets(self.positions(rank)));
        let counts = offsets.chunk_by(u16::eq).map(|row| (row[0], row.len() as u32));
        let start = |offset: usize| offset.checked_sub(1).map_or(0, |before| self.row_ends[before]) + 1;
        Arc::new(NumberRows::new(counts, |offset| self.row_ends[usize::from(offset)] - start(offset.into())))
    }

    /// Returns the rows with a number, if there are any.
    pub(crate) fn number(&self, number: &str) -> Option<Arc<NumberRows>> {
        let number = number.as_bytes();
        self.common.get(number).cloned().or_else(|| Some(self.count(self.find(number)?)))
    }

    /// Returns the rows with a matching number.
    pub(crate) fn rows_with_number(&self, word: &SpanWord) -> Block {
        let mut rows = Block::EMPTY;
        let mut add = |rank| self.offsets(self.positions(rank)).for_each(|offset| rows.insert(offset));
        let numbers = self.classes.iter().filter(|class| class.is_number);
        match word {
            SpanWord::Term(number) => return self.number(number).map_or(Block::EMPTY, |found| found.rows),
            SpanWord::Prefix(text) => {
                numbers.flat_map(|class| class.starting_with(text.as_bytes())).for_each(add)
            }
            SpanWord::Matching(matcher) => {
                let (lengths, part) = (matcher.ascii_lengths(), memmem::Finder::new(matcher.required_text()));
                for class in numbers.filter(|class| lengths.contains(&class.length)) {
                    let mut next = 0;
                    while let Some(found) = part.find(&class.text[next * class.length..])
                        && let at = next + found / class.length
                        && let Some(token) = class.text.chunks_exact(class.length).nth(at)
                    {
                        if matcher.is_ascii_match(token) {
                            add(class.first + at);
                        }
                        next = at + 1;
                    }
                }
            }
        }
        rows
    }

    /// Returns the rows with a phrase, or `None` if the chunk lacks one of its words.
    pub(crate) fn rows_with_phrase(&self, words: &[String]) -> Option<Block> {
        let lists =
            (0..).zip(words).map(|(at, word)| Some((at, self.positions(self.find(word.as_bytes())?))));
        let mut lists = lists.collect::<Option<Vec<(u32, Positions<'_>)>>>()?;
        lists.sort_by_key(|(_, list)| list.gaps.len());
        let ((first, rarest), others) = lists.split_first_mut()?;
        let starts = rarest.filter_map(|position| position.checked_sub(*first).filter(|start| *start > 0));
        let found = starts.filter(|start| others.iter_mut().all(|(at, list)| list.seek(start + *at)));
        Some(self.offsets(found).collect())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use siltstone_query::Matcher;

    #[test]
    fn a_match_never_spans_adjacent_tokens_or_rows() {
        let mut builder = TokenIndexBuilder::default();
        for (offset, body) in [(0, "at 14"), (1, "21 at"), (2, ""), (7, "42 at at 421")] {
            assert!(builder.push(offset, body.as_bytes()));
        }
        let index = builder.finish();
        let matching = |pattern| {
            let word = SpanWord::Matching(Matcher::wildcard(pattern).unwrap());
            Vec::from_iter(index.rows_with_number(&word).iter())
        };
        assert_eq!([matching("*42*"), matching("*21"), matching("*14*")], [vec![7], vec![1, 7], vec![0]]);
        let phrase = |words: [&str; 2]| {
            Vec::from_iter(index.rows_with_phrase(&words.map(String::from)).unwrap().iter())
        };
        assert_eq!(
            [phrase(["14", "21"]), phrase(["at", "42"]), phrase(["at", "at"])],
            [vec![], vec![], vec![7]]
        );
    }
}
