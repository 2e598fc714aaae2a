//! An index of the words in a block's patterns. Live rows have no segment, and would otherwise be tokenized
//! again by every query.

use super::Rows;
use rustc_hash::FxHashMap;
use siltstone_core::analyze::{PatternToken, SlotContexts, tokens_of_pattern};
use std::ops::Range;

/// The words of the patterns, and the lengths of the rows.
#[derive(Debug, Default)]
pub struct RowWords {
    /// The distinct words, back to back.
    text: String,
    /// For each word, in byte order: its range of `text` and of `patterns`.
    words: Vec<(Range<u32>, Range<u32>)>,
    /// The patterns of each word, once per occurrence.
    patterns: Vec<u32>,
    /// Per row: its number of tokens.
    pub lengths: Vec<u32>,
    /// The rows with a variable that is not ASCII or not itself a token, ascending.
    pub irregular: Vec<u32>,
    /// The tokens of those variables, back to back.
    pub irregular_tokens: String,
}

impl Rows {
    /// Returns the index, which is built on first use. The rows must not change afterwards.
    pub fn words(&self) -> &RowWords {
        self.words.0.get_or_init(|| Box::new(RowWords::of(self)))
    }

    /// Estimates the memory of that index and of cached columns, without building them.
    #[must_use]
    pub fn words_bytes(&self) -> usize {
        let irregular = if self.variable_bytes.is_ascii() { 0 } else { self.variable_bytes.len() };
        self.recent_bytes_max()
            + irregular
            + 4 * self.len()
            + self.patterns.iter().map(|pattern| pattern.bytes.len()).sum::<usize>()
    }
}

impl RowWords {
    fn of(rows: &Rows) -> Self {
        let (mut index, mut scratch) = (Self::default(), String::new());
        let mut patterns_of: FxHashMap<Box<str>, Vec<u32>> = FxHashMap::default();
        let mut of_pattern = Vec::with_capacity(rows.patterns.len());
        for (number, pattern) in (0..).zip(&rows.patterns) {
            let mut words = 0_u32;
            tokens_of_pattern(&pattern.bytes, &mut scratch, |token| {
                let PatternToken::Word(word) = token else { return };
                words += 1;
                match patterns_of.get_mut(word) {
                    Some(patterns) => patterns.push(number),
                    None => drop(patterns_of.insert(word.into(), vec![number])),
                }
            });
            of_pattern.push((words, SlotContexts::of(&pattern.bytes)));
        }
        let mut sorted = Vec::from_iter(patterns_of);
        sorted.sort_unstable();
        for (word, patterns) in sorted {
            let (text, first) = (index.text.len() as u32, index.patterns.len() as u32);
            index.text.push_str(&word);
            index.patterns.extend(patterns);
            index.words.push((text..index.text.len() as u32, first..index.patterns.len() as u32));
        }
        let is_ascii = rows.variable_bytes.is_ascii();
        for (row, pattern) in rows.pattern_ids.iter().enumerate() {
            let (words, contexts) = &of_pattern[*pattern as usize];
            let mut length = words + rows.pattern(row).slots;
            if !contexts.are_plain() || !(is_ascii || rows.variables(row).all(<[u8]>::is_ascii)) {
                let mut reader = contexts.reader();
                length = *words;
                let mut is_regular = true;
                for variable in rows.variables(row) {
                    let (tokens, mut count) = (&mut index.irregular_tokens, 0);
                    let start = tokens.len();
                    reader.tokens(variable, &mut scratch, |token| {
                        tokens.push_str(token);
                        count += 1;
                    });
                    length += count;
                    if count == 1
                        && variable.is_ascii()
                        && variable.eq_ignore_ascii_case(&tokens.as_bytes()[start..])
                    {
                        tokens.truncate(start);
                    } else {
                        is_regular = false;
                    }
                }
                index.irregular.extend((!is_regular).then_some(row as u32));
            }
            index.lengths.push(length);
        }
        index
    }

    /// Returns the words that start with a prefix, in order, each with its patterns. A pattern is listed once
    /// per occurrence.
    pub fn with_prefix<'a>(&'a self, prefix: &'a str) -> impl Iterator<Item = (&'a str, &'a [u32])> {
        let text = |range: &Range<u32>| &self.text[range.start as usize..range.end as usize];
        let words = self.words[self.words.partition_point(|(word, _)| text(word) < prefix)..].iter();
        let words = words.map(move |(word, patterns)| {
            (text(word), &self.patterns[patterns.start as usize..patterns.end as usize])
        });
        words.take_while(move |(word, _)| word.starts_with(prefix))
    }

    /// Returns the patterns of a word, ascending, once per occurrence.
    #[must_use]
    pub fn patterns_of<'a>(&'a self, word: &'a str) -> &'a [u32] {
        self.with_prefix(word)
            .next()
            .filter(|(first, _)| *first == word)
            .map_or(&[], |(_, patterns)| patterns)
    }
}
