//! An index of the words in a block's patterns. Live rows have no segment, and would otherwise be tokenized
//! again by every query.

use super::{AttributeValues, Rows};
use siltstone_core::analyze::{AttributeTextPolicy, PatternToken, SlotContexts, tokens_of_pattern};
use siltstone_core::bytes::Interner;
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

    /// Whether any attribute has words that count as words of its entry.
    pub fn has_prose(&self) -> bool {
        *self.has_prose.0.get_or_init(|| {
            self.attributes.iter().any(|column| {
                let AttributeValues::Str(tags) = &column.values else { return false };
                let policy = AttributeTextPolicy::of(&column.name);
                tags.values.iter().any(|value| policy.has(value))
            })
        })
    }

    /// Estimates the memory of the index and of cached columns, without building them.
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
        let (mut distinct, mut ids) = (Interner::default(), Vec::new());
        let mut of_pattern = Vec::with_capacity(rows.patterns.len());
        for pattern in &rows.patterns {
            let before = ids.len();
            tokens_of_pattern(&pattern.bytes, &mut scratch, |token| {
                if let PatternToken::Word(word) = token {
                    ids.push(distinct.intern(word.as_bytes()));
                }
            });
            of_pattern.push(((ids.len() - before) as u32, SlotContexts::of(&pattern.bytes)));
        }
        // Each word's number of occurrences, and then the place of its next one in `patterns`.
        let (mut next, mut end) = (vec![0_u32; distinct.len()], 0);
        ids.iter().for_each(|id| next[*id as usize] += 1);
        index.text = String::from_utf8_lossy(distinct.bytes()).into_owned();
        index.words = Vec::from_iter(distinct.sorted().into_iter().map(|id| {
            let (text, start) = (distinct.range(id), end);
            end += std::mem::replace(&mut next[id as usize], start);
            (text.start as u32..text.end as u32, start..end)
        }));
        index.patterns = vec![0; ids.len()];
        let numbers =
            (0..).zip(&of_pattern).flat_map(|(number, (words, _))| (0..*words).map(move |_| number));
        for (id, number) in ids.into_iter().zip(numbers) {
            index.patterns[next[id as usize] as usize] = number;
            next[id as usize] += 1;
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
