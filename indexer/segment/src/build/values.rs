//! Indexes the slots of masked patterns. Words and other tokens get postings without positions. Numbers only
//! get entries in the id filter, and are found in the columns of their chunks.

use super::{Occurrence, SegmentBuilder};
use crate::ids::{
    FilterKey, ID_BYTES_MIN, ID_LENGTHS, LENGTHS_AFTER_LETTERS, PrecedingLetters, epoch_seconds, id_entry,
    is_number, is_number_at, is_selective, is_time_of, short_decimal,
};
use crate::key;
use crate::wire::VERSION;
use memchr::memmem;
use siltstone_core::address::CHUNK_ROWS_BITS;
use siltstone_core::analyze::{PatternToken, SlotContexts, tokens_of_pattern};
use siltstone_core::bytes::{ByteClass, Interner};
use siltstone_core::pattern::{ESCAPE_BYTE, RUN_BYTES, SLOT_BYTE, for_each_slot};
use siltstone_format::Rows;
use siltstone_format::pack::fold_case;
use std::ops::Range;

/// The size of the table that drops most repeated entries of the id filter before they are sorted.
const RECENT_HASHES: usize = 4096;

/// The spelling of a value's words is looked for only in this many bytes, which keeps the time linear.
const SPELLING_BYTES_MAX: usize = 1024;

/// The keys of a masked value.
struct ValueKeys {
    /// Its part of [`ChunkIndexer::words`].
    words: Range<usize>,
    others: Vec<Vec<u8>>,
}

/// An unmasked pattern of the chunk.
struct LinePattern {
    contexts: SlotContexts,
    /// Its part of [`ChunkIndexer::value_ids`].
    values: Range<usize>,
    /// Its part of [`ChunkIndexer::slots`].
    slots: Range<usize>,
}

/// The last tokens of a row that are octets.
#[derive(Default)]
struct Octets {
    address: u32,
    count: u32,
}

impl Octets {
    /// Adds a token, and returns the address that it completes.
    #[inline]
    fn push(&mut self, (value, is_octet): (u8, bool)) -> Option<FilterKey<'static>> {
        self.address = self.address << 8 | u32::from(value);
        self.count = (self.count + 1) * u32::from(is_octet);
        (self.count >= 4).then_some(FilterKey::Address(self.address))
    }
}

struct ChunkIndexer<'b, 'r> {
    builder: &'b mut SegmentBuilder,
    rows: &'r Rows,
    /// The variables of all rows in lower case.
    lowercase: &'r [u8],
    /// The distinct masked values.
    values: Interner,
    value_keys: Vec<ValueKeys>,
    value_ids: Vec<u32>,
    words: Vec<u32>,
    /// The positions of the slots in their patterns.
    slots: Vec<u32>,
    bounds_ns: (i64, i64),
    recent: Vec<u32>,
    row: u32,
}

/// Returns the distinct keys of the ASCII runs of a pattern that may not be among its words.
pub(super) fn run_keys_of_pattern(pattern: &[u8]) -> Vec<Vec<u8>> {
    let mut keys = Vec::new();
    if ByteClass([[0x1b; 2], [0x80, 0xff]]).find(pattern, 0..pattern.len()).is_some() {
        let mut words = Vec::new();
        tokens_of_pattern(pattern, &mut String::new(), |token| {
            if let PatternToken::Word(word) = token {
                words.push(word.to_owned());
            }
        });
        keys = run_keys(pattern, words);
    } else {
        // Only a run directly after `\` or `\u{` can differ from its word.
        for at in memchr::memchr_iter(b'\\', pattern) {
            let after_brace = pattern[at..].starts_with(b"\\u{").then_some(at + 3);
            for start in [at + 1].into_iter().chain(after_brace) {
                let run = &pattern[start..RUN_BYTES.skip(pattern, start..pattern.len())];
                let key = [key::RUN].into_iter().chain(run.iter().map(u8::to_ascii_lowercase));
                keys.extend((!run.is_empty()).then(|| key.collect()));
            }
        }
    }
    keys.sort_unstable();
    keys.dedup();
    keys
}

/// Whether a part of a pattern certainly has a word. The letters of an escape may not be one.
fn has_word(pattern: &[u8], part: Range<usize>) -> bool {
    ByteClass([*b"AZ", *b"az"]).find(pattern, part.clone()).is_some()
        && memchr::memchr2(b'\\', 0x1b, &pattern[part]).is_none()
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
        rows,
        lowercase: &rows.variable_bytes.to_ascii_lowercase(),
        values: Interner::default(),
        value_keys: Vec::new(),
        value_ids: Vec::new(),
        words: Vec::new(),
        slots: Vec::with_capacity(rows.variable_ends.len()),
        recent: vec![u32::MAX; RECENT_HASHES],
        bounds_ns: rows.time_range_ns().unwrap_or_default(),
        row: first_row,
    };
    let mut patterns = Vec::from_iter(rows.patterns.iter().map(|_| None));
    for (index, offset) in offsets.iter().enumerate() {
        rows.prefetch_after(index);
        let local = rows.pattern_ids[index] as usize;
        let pattern = patterns[local].get_or_insert_with(|| indexer.analyze(local));
        indexer.row = first_row | u32::from(*offset);
        indexer.add_row(pattern, index, masked[index] as usize);
    }
}

impl ChunkIndexer<'_, '_> {
    fn analyze(&mut self, local: usize) -> LinePattern {
        let (pattern, ranges) = (&self.rows.patterns[local], self.rows.masked_ranges(local));
        if ranges.len() > 0 {
            self.add_to_filter(FilterKey::Pattern(pattern.hash));
        }
        let first_value = self.value_ids.len();
        for range in ranges {
            let value = &pattern.bytes[range.clone()];
            if *value != [SLOT_BYTE] {
                self.value_ids.push(self.values.intern_range(&pattern.bytes, range.clone()));
                if self.values.len() > self.value_keys.len() {
                    self.add_value_keys(value);
                }
            }
        }
        let first = self.slots.len();
        for_each_slot(&pattern.bytes, |slot| self.slots.push(slot as u32));
        if self.slots.len() - first > pattern.slots as usize {
            let is_escaped = |slot: &mut u32| {
                pattern.bytes[..*slot as usize].iter().rev().take_while(|byte| **byte == ESCAPE_BYTE).count()
                    % 2
                    == 1
            };
            self.slots.extract_if(first.., is_escaped).for_each(drop);
        }
        LinePattern {
            values: first_value..self.value_ids.len(),
            contexts: SlotContexts::of(&pattern.bytes),
            slots: first..self.slots.len(),
        }
    }

    fn add_value_keys(&mut self, value: &[u8]) {
        let first = self.words.len();
        let start = &value[..value.len().min(SPELLING_BYTES_MAX)];
        let mut normalized = Vec::new();
        tokens_of_pattern(value, &mut self.builder.scratch, |token| {
            if let PatternToken::Word(word) = token {
                self.words.push(self.builder.tokens.intern(word.as_bytes()));
                if word.is_ascii() && memmem::find(start, word.as_bytes()).is_none() {
                    normalized.push(FilterKey::Normalized(word.as_bytes()).hash(VERSION));
                }
            }
        });
        normalized.into_iter().for_each(|hash| self.add_hash(hash));
        let mut others = run_keys_of_pattern(value);
        if self.words.len() == first && !value.contains(&SLOT_BYTE) {
            others.push(key::EMPTY_SLOTS.to_vec());
        }
        self.value_keys.push(ValueKeys { words: first..self.words.len(), others });
    }

    fn add_row(&mut self, pattern: &LinePattern, index: usize, masked: usize) {
        let row = self.row;
        let mut length = 0;
        for id in &self.value_ids[pattern.values.clone()] {
            let ValueKeys { words, others } = &self.value_keys[*id as usize];
            for token in &self.words[words.clone()] {
                self.builder.occurrences.push(Occurrence { token: *token, row, slot: 0 });
            }
            others.iter().for_each(|key| self.builder.fields.extend(key, &[row]));
            length += words.len() as i32;
        }
        length += self.add_variables(pattern, index, masked);
        let masked = &self.builder.patterns.patterns[masked];
        let extra = length - masked.slot_count;
        if extra != 0 {
            self.builder.irregular.push(row, extra);
        }
        self.builder.length =
            self.builder.length.wrapping_add_signed(i64::from(masked.meta.tokens) + i64::from(extra));
    }

    /// Returns the number of their tokens.
    #[inline(never)]
    fn add_variables(&mut self, pattern: &LinePattern, index: usize, masked: usize) -> i32 {
        let (rows, text) = (self.rows, self.lowercase);
        let bytes = &*rows.pattern(index).bytes;
        let mut reader = pattern.contexts.reader();
        let mut octets = Octets::default();
        let mut length = pattern.slots.len() as i32;
        let mut is_regular = true;
        for (slot, range) in (pattern.slots.start..).zip(rows.variable_ranges(index)) {
            let variable = || &rows.variable_bytes[range.clone()];
            let decimal = short_decimal(text, range.clone());
            let is_ascii = decimal.is_some() || ByteClass([[0x80, 0xff]]).find(text, range.clone()).is_none();
            if !(is_ascii && (pattern.contexts.are_plain() || reader.skip_plain(variable()))) {
                let mut tokens = Vec::new();
                reader.tokens(variable(), &mut self.builder.scratch, |token| tokens.push(token.to_owned()));
                length += tokens.len() as i32 - 1;
                is_regular = false;
                self.builder.patterns.patterns[masked].has_contexts |= !pattern.contexts.are_plain();
                octets = self.add_irregular(variable(), tokens, octets);
            } else if let Some(decimal) = decimal {
                if let Some(address) = octets.push(decimal)
                    && !(is_regular
                        && has_word(bytes, self.slots[slot - 3] as usize..self.slots[slot] as usize))
                {
                    self.add_to_filter(address);
                }
            } else {
                octets.count = 0;
                self.add_plain(range, index, pattern.slots.start..slot + 1);
            }
        }
        length
    }

    /// Adds a variable that is one token, except for its case. `slots` are those of its row up to its own.
    #[inline(never)]
    fn add_plain(&mut self, range: Range<usize>, index: usize, slots: Range<usize>) {
        let text = self.lowercase;
        if !is_number_at(text, range.clone()) {
            return self.add_token(text, range);
        }
        let token = &text[range];
        self.add_number(token);
        if token.len() < LENGTHS_AFTER_LETTERS.start {
            return;
        }
        let (rows, slots) = (self.rows, &self.slots[slots]);
        let pattern = &*rows.pattern(index).bytes;
        let is_before_dash = slots.last().is_some_and(|at| pattern.get(*at as usize + 1) == Some(&b'-'));
        let before = (0..slots.len()).rev().flat_map(|slot| match slot.checked_sub(1) {
            Some(last) => {
                [&pattern[slots[last] as usize + 1..slots[slot] as usize], rows.variable_of(index, last)]
            }
            None => [&pattern[..slots[slot] as usize], &[]],
        });
        if let Some(letters) = PrecedingLetters::of(before) {
            self.add_to_filter(FilterKey::AfterLetters(
                letters,
                token.len().min(LENGTHS_AFTER_LETTERS.end - 1),
            ));
        }
        if is_before_dash && token.len() > ID_BYTES_MIN {
            self.add_to_filter(FilterKey::Token(&token[token.len() - ID_BYTES_MIN..]));
        }
    }

    /// Adds any other variable. Its numbers get postings too, because a column search compares variables.
    #[cold]
    fn add_irregular(&mut self, variable: &[u8], tokens: Vec<String>, mut octets: Octets) -> Octets {
        let mut has_number = is_number(variable);
        for token in tokens.iter().map(String::as_bytes) {
            if let Some(address) = octets.push(short_decimal(token, 0..token.len()).unwrap_or_default()) {
                self.add_to_filter(address);
            }
            self.add_token(token, 0..token.len());
            if token.iter().all(u8::is_ascii_lowercase) {
                self.add_to_filter(FilterKey::Normalized(token));
            }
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
        octets
    }

    fn add_token(&mut self, text: &[u8], token: Range<usize>) {
        let token = self.builder.tokens.intern_range(text, token);
        self.builder.occurrences.push(Occurrence { token, row: self.row, slot: 0 });
    }

    fn add_number(&mut self, number: &[u8]) {
        if is_selective(number)
            && !epoch_seconds(number).is_some_and(|seconds| is_time_of(seconds, self.bounds_ns))
        {
            self.add_to_filter(FilterKey::Token(number));
        }
        for length in ID_LENGTHS.into_iter().filter(|length| number.len() > *length) {
            self.add_to_filter(FilterKey::Longer(length));
        }
    }

    #[inline(always)]
    fn add_to_filter(&mut self, key: FilterKey<'_>) {
        self.add_hash(key.hash(VERSION));
    }

    #[inline(always)]
    fn add_hash(&mut self, hash: u32) {
        if std::mem::replace(&mut self.recent[hash as usize % RECENT_HASHES], hash) != hash {
            self.builder.ids.push(id_entry(hash, self.row >> CHUNK_ROWS_BITS));
        }
    }
}
