//! Indexes the slots of masked patterns. Words and other tokens get postings without positions. Numbers only
//! get entries in the id filter, and are found in the columns of their chunks.

use super::{Occurrence, SegmentBuilder};
use crate::ids::{FilterKey, ID_BYTES_MIN, ID_LENGTHS, id_entry, is_number, is_selective, octet};
use crate::key;
use crate::wire::VERSION;
use rustc_hash::FxHashMap;
use siltstone_core::address::CHUNK_ROWS_BITS;
use siltstone_core::analyze::{PatternToken, SlotContexts, tokens_of_pattern};
use siltstone_core::pattern::{ESCAPE_BYTE, SLOT_BYTE, for_each_slot};
use siltstone_format::pack::fold_case;
use siltstone_format::{Pattern, Rows};
use std::ops::Range;

/// The size of the table that drops most repeated entries of the id filter before they are sorted.
const RECENT_HASHES: usize = 4096;

/// What the rows with one masked value or one unmasked pattern have in common.
#[derive(Default)]
struct SharedKeys {
    /// The ids of the words in masked values.
    words: Vec<u32>,
    /// Other keys.
    keys: Vec<Vec<u8>>,
}

/// An unmasked pattern of the chunk.
struct LinePattern {
    shared: SharedKeys,
    contexts: SlotContexts,
    /// Its part of [`ChunkIndexer::slots`].
    slots: Range<usize>,
}

#[derive(Clone, Copy)]
struct SlotNeighbors {
    is_after_word: bool,
    is_before_dash: bool,
}

struct ChunkIndexer<'b, 'r> {
    builder: &'b mut SegmentBuilder,
    values: FxHashMap<&'r [u8], SharedKeys>,
    slots: Vec<SlotNeighbors>,
    recent: Vec<u32>,
    row: u32,
    /// The last tokens of the row that are octets, and their count.
    octets: (u32, u32),
    lowercase: Vec<u8>,
}

/// Returns the distinct keys of the ASCII runs of a pattern that are not among its words.
pub(super) fn run_keys_of_pattern(pattern: &[u8]) -> Vec<Vec<u8>> {
    let precedes_letter =
        |at: usize| pattern[at] != b'\\' || pattern.get(at + 1).is_some_and(u8::is_ascii_alphabetic);
    if pattern.is_ascii() && !memchr::memchr2_iter(b'\\', 0x1b, pattern).any(precedes_letter) {
        return Vec::new();
    }
    let mut words = Vec::new();
    tokens_of_pattern(pattern, &mut String::new(), |token| {
        if let PatternToken::Word(word) = token {
            words.push(word.to_owned());
        }
    });
    let mut keys = run_keys(pattern, words);
    keys.sort_unstable();
    keys.dedup();
    keys
}

fn has_escape(text: &[u8]) -> bool {
    memchr::memchr2(b'\\', 0x1b, text).is_some()
}

/// Returns the keys of the ASCII runs of a text that are not among its tokens.
fn run_keys(text: &[u8], mut tokens: Vec<String>) -> Vec<Vec<u8>> {
    tokens.sort_unstable();
    let is_missing =
        |run: &&[u8]| !run.is_empty() && tokens.binary_search_by(|token| token.as_bytes().cmp(run)).is_err();
    let mut folded = Vec::new();
    let runs = fold_case(text, &mut folded).split(|byte| !byte.is_ascii_alphanumeric());
    runs.filter(is_missing).map(|run| [&[key::RUN], run].concat()).collect()
}

/// Adds the rows of a chunk, given the number of each one's masked pattern.
pub(super) fn add(
    builder: &mut SegmentBuilder,
    rows: &Rows,
    offsets: &[u16],
    first_row: u32,
    masked: &[u32],
) {
    let mut indexer = ChunkIndexer {
        builder,
        values: FxHashMap::default(),
        slots: Vec::new(),
        recent: vec![u32::MAX; RECENT_HASHES],
        row: first_row,
        octets: (0, 0),
        lowercase: Vec::new(),
    };
    let mut patterns = Vec::from_iter(rows.patterns.iter().map(|_| None));
    for (index, offset) in offsets.iter().enumerate() {
        let pattern = patterns[rows.pattern_ids[index] as usize]
            .get_or_insert_with(|| indexer.analyze(rows.pattern(index)));
        indexer.row = first_row | u32::from(*offset);
        indexer.add_row(pattern, rows.variables(index), masked[index] as usize);
    }
}

impl<'r> ChunkIndexer<'_, 'r> {
    fn analyze(&mut self, pattern: &'r Pattern) -> LinePattern {
        let mut shared = SharedKeys::default();
        if !pattern.masked_ranges().is_empty() {
            self.add_to_filter(FilterKey::Pattern(pattern.hash));
            shared.words.reserve(2 * pattern.masked_ranges().len());
        }
        let values = pattern.masked_ranges().iter().map(|range| &pattern.bytes[range.clone()]);
        for value in values.filter(|value| **value != [SLOT_BYTE]) {
            let of_value = self.values.entry(value).or_insert_with(|| Self::keys_of(value, self.builder));
            shared.words.extend_from_slice(&of_value.words);
            shared.keys.extend_from_slice(&of_value.keys);
        }
        let first = self.slots.len();
        let has_escapes = has_escape(&pattern.bytes);
        let (bytes, mut end) = (&*pattern.bytes, 0);
        for_each_slot(bytes, |slot| {
            let gap = &bytes[end..slot];
            if gap.iter().rev().take_while(|byte| **byte == ESCAPE_BYTE).count() % 2 == 0 {
                let is_after_word =
                    gap.iter().any(u8::is_ascii_alphabetic) && !(has_escapes && has_escape(gap));
                self.slots.push(SlotNeighbors {
                    is_after_word,
                    is_before_dash: bytes.get(slot + 1) == Some(&b'-'),
                });
                end = slot + 1;
            }
        });
        LinePattern { shared, contexts: SlotContexts::of(&pattern.bytes), slots: first..self.slots.len() }
    }

    fn keys_of(value: &[u8], builder: &mut SegmentBuilder) -> SharedKeys {
        let mut shared = SharedKeys::default();

        tokens_of_pattern(value, &mut builder.scratch, |token| {
            if let PatternToken::Word(word) = token {
                shared.words.push(builder.tokens.intern(word.as_bytes()));
            }
        });
        shared.keys = run_keys_of_pattern(value);
        if shared.words.is_empty() && !value.contains(&SLOT_BYTE) {
            shared.keys.push(key::EMPTY_SLOTS.to_vec());
        }
        shared
    }

    fn add_row<'v>(
        &mut self,
        pattern: &LinePattern,
        variables: impl Iterator<Item = &'v [u8]>,
        masked: usize,
    ) {
        let row = self.row;
        self.builder.occurrences.extend(pattern.shared.words.iter().map(|token| Occurrence {
            token: *token,
            row,
            slot: 0,
        }));
        pattern.shared.keys.iter().for_each(|key| self.builder.fields.extend(key, &[row]));
        let mut length = pattern.shared.words.len() as i32;
        let mut reader = pattern.contexts.reader();
        self.octets = (0, 0);
        for (slot, variable) in pattern.slots.clone().zip(variables) {
            let neighbors = self.slots[slot];
            if neighbors.is_after_word {
                self.octets = (0, 0);
            }
            if reader.skip_plain(variable) {
                length += 1;
                self.add_plain(variable, neighbors);
                continue;
            }
            let mut tokens = Vec::new();
            reader.tokens(variable, &mut self.builder.scratch, |token| tokens.push(token.to_owned()));
            length += tokens.len() as i32;
            self.builder.patterns.patterns[masked].has_contexts |= !pattern.contexts.are_plain();
            self.add_irregular(variable, tokens);
        }
        let masked = &self.builder.patterns.patterns[masked];
        let extra = length - masked.slot_count;
        if extra != 0 {
            self.builder.irregular.push(row, extra);
        }
        self.builder.length =
            self.builder.length.wrapping_add_signed(i64::from(masked.meta.tokens) + i64::from(extra));
    }

    /// Adds a variable that is one token, except for its case.
    #[inline]
    fn add_plain(&mut self, variable: &[u8], neighbors: SlotNeighbors) {
        self.add_octet(variable);
        let is_number = self.octets.1 > 0 || is_number(variable);
        if is_number && !is_selective(variable) && variable.len() <= ID_BYTES_MIN {
            return;
        }
        let mut token = std::mem::take(&mut self.lowercase);
        token.clear();
        token.extend(variable.iter().map(u8::to_ascii_lowercase));
        if is_number {
            self.add_number(&token);
            if neighbors.is_before_dash && token.len() > ID_BYTES_MIN {
                self.add_to_filter(FilterKey::Token(&token[token.len() - ID_BYTES_MIN..]));
            }
        } else {
            self.add_token(&token);
        }
        self.lowercase = token;
    }

    /// Adds any other variable. Its numbers get postings too, because a column search compares variables.
    fn add_irregular(&mut self, variable: &[u8], tokens: Vec<String>) {
        let mut has_number = is_number(variable);
        for token in tokens.iter().map(String::as_bytes) {
            self.add_octet(token);
            self.add_token(token);
            if is_number(token) {
                has_number = true;
                self.add_number(token);
            }
        }
        let has_letter = variable.starts_with(b"u") && tokens.iter().any(|token| !token.is_ascii());
        let flags = [
            (key::IRREGULAR_NUMBERS, has_number),
            (key::ESCAPED_LETTERS, has_letter),
            (key::EMPTY_SLOTS, tokens.is_empty()),
        ];
        let runs = run_keys(variable, tokens);
        for key in flags
            .into_iter()
            .filter_map(|(key, is_set)| is_set.then_some(key))
            .chain(runs.iter().map(Vec::as_slice))
        {
            self.builder.fields.extend(key, &[self.row]);
        }
    }

    fn add_token(&mut self, token: &[u8]) {
        let token = self.builder.tokens.intern(token);
        self.builder.occurrences.push(Occurrence { token, row: self.row, slot: 0 });
    }

    fn add_number(&mut self, number: &[u8]) {
        if is_selective(number) {
            self.add_to_filter(FilterKey::Token(number));
        }
        for length in ID_LENGTHS.into_iter().filter(|length| number.len() > *length) {
            self.add_to_filter(FilterKey::Longer(length));
        }
    }

    #[inline]
    fn add_octet(&mut self, token: &[u8]) {
        let (address, count) = self.octets;
        self.octets = octet(token).map_or((0, 0), |octet| (address << 8 | u32::from(octet), count + 1));
        if self.octets.1 >= 4 {
            self.add_to_filter(FilterKey::Address(self.octets.0));
        }
    }

    #[inline]
    fn add_to_filter(&mut self, key: FilterKey<'_>) {
        let hash = key.hash(VERSION);
        if std::mem::replace(&mut self.recent[hash as usize % RECENT_HASHES], hash) != hash {
            self.builder.ids.push(id_entry(hash, self.row >> CHUNK_ROWS_BITS));
        }
    }
}
