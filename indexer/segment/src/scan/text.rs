//! Word and phrase matching in the bodies of scanned rows.

use crate::needle::NeedleFinder;
use crate::pattern_tokens::is_slot_token;
use siltstone_core::analyze::{PatternToken, SlotContexts, has_context, tokens_of_pattern, tokens_of_row};
use siltstone_core::bitmap::Block;
use siltstone_format::Rows;
use siltstone_query::Text;

/// Matches the words of rows, reusing its buffers.
#[derive(Default)]
pub(crate) struct RowText {
    scratch: String,
    /// For each token of a row, the index of the first equal word in the phrase, or [`OTHER`].
    tokens: Vec<u32>,
}

const OTHER: u32 = u32::MAX;

/// The result of searching a pattern for a word.
enum PatternWordMatch {
    /// It is among the pattern's own words.
    Found,
    /// It is in none of the pattern's rows.
    Absent,
    /// It may be in variables.
    Open(SlotContexts),
}

impl RowText {
    /// Returns the rows of `among` whose body contains the text.
    pub(crate) fn matching(&mut self, rows: &Rows, text: &Text, among: &Block) -> Block {
        match text {
            Text::Term(term) => self.matching_tokens(rows, among, term, false),
            Text::Prefix(prefix) => self.matching_tokens(rows, among, prefix, true),
            Text::Phrase(words) => self.matching_phrase(rows, words, among),
        }
    }

    fn matching_tokens(&mut self, rows: &Rows, among: &Block, wanted: &str, is_prefix: bool) -> Block {
        if among.is_empty() {
            return Block::EMPTY;
        }
        let is_wanted = |token: &str| if is_prefix { token.starts_with(wanted) } else { token == wanted };
        // In ASCII text without escapes, a token is a substring, and searching for one is much faster than tokenizing.
        let (mut finder, may_be_word) = (NeedleFinder::of(wanted.as_bytes(), true), !is_slot_token(wanted));
        let may_be_variable = !rows.variable_bytes.is_ascii() || finder.is_in(&rows.variable_bytes);
        let mut of_pattern: Vec<Option<PatternWordMatch>> = (0..rows.patterns.len()).map(|_| None).collect();
        let mut found = Block::EMPTY;
        for row in among {
            let index = usize::from(row);
            let pattern = rows.pattern_ids[index] as usize;
            let decided = of_pattern[pattern].get_or_insert_with(|| {
                let bytes = &rows.patterns[pattern].bytes;
                if bytes.is_ascii() && !has_context(bytes) && !(may_be_word && finder.is_in(bytes)) {
                    return if may_be_variable { PatternWordMatch::Open(SlotContexts::default()) } else { PatternWordMatch::Absent };
                }
                let mut is_found = false;
                tokens_of_pattern(bytes, &mut self.scratch, |token| {
                    is_found |= matches!(token, PatternToken::Word(word) if is_wanted(word));
                });
                if is_found { PatternWordMatch::Found } else { PatternWordMatch::Open(SlotContexts::of(bytes)) }
            });
            let is_found = match decided {
                PatternWordMatch::Found => true,
                PatternWordMatch::Absent => false,
                PatternWordMatch::Open(slots) => has_token(rows.variables(index), slots, wanted, is_prefix, &mut self.scratch),
            };
            if is_found {
                found.insert(row);
            }
        }
        found
    }

    /// Filters cheaply to the rows that have all the words, then checks those token by token.
    fn matching_phrase(&mut self, rows: &Rows, words: &[String], among: &Block) -> Block {
        let mut left = *among;
        for word in words {
            left = self.matching_tokens(rows, &left, word, false);
        }
        left.iter().filter(|row| self.has_phrase(rows, usize::from(*row), words)).collect()
    }

    /// Returns whether a row contains the words consecutively.
    pub(crate) fn has_phrase(&mut self, rows: &Rows, row: usize, words: &[String]) -> bool {
        let mut tokens = std::mem::take(&mut self.tokens);
        tokens.clear();
        tokens_of_row(&rows.pattern(row).bytes, rows.variables(row), &mut self.scratch, |token| tokens.push(number(token, words)));
        let is_found = is_phrase(&tokens, words);
        self.tokens = tokens;
        is_found
    }

    /// Sets `counts` to the row's frequency of each term, and returns its token count.
    pub(crate) fn count(&mut self, rows: &Rows, row: usize, terms: &[String], counts: &mut Vec<u32>) -> u32 {
        counts.clear();
        counts.resize(terms.len(), 0);
        let mut length = 0;
        tokens_of_row(&rows.pattern(row).bytes, rows.variables(row), &mut self.scratch, |token| {
            length += 1;
            // Terms are sorted.
            if let Ok(index) = terms.binary_search_by(|term| term.as_str().cmp(token)) {
                counts[index] += 1;
            }
        });
        length
    }
}

/// Returns the index of the first phrase word that equals the token, or [`OTHER`].
pub(super) fn number(token: &str, words: &[String]) -> u32 {
    words.iter().position(|word| word == token).map_or(OTHER, |index| index as u32)
}

/// Returns whether the numbered tokens contain the words of a phrase consecutively.
pub(super) fn is_phrase(tokens: &[u32], words: &[String]) -> bool {
    tokens.windows(words.len()).any(|window| window.iter().zip(words).all(|(token, word)| *token == number(word, words)))
}

/// Returns whether one of a row's variables has a token that equals `wanted` or, for a prefix, starts with it.
fn has_token<'r, V>(mut variables: V, slots: &SlotContexts, wanted: &str, is_prefix: bool, scratch: &mut String) -> bool
where
    V: Iterator<Item = &'r [u8]>,
{
    let mut reader = slots.reader();
    variables.any(|variable| {
        if slots.are_plain() && variable.is_ascii() {
            // The whole variable is one token.
            let wanted = wanted.as_bytes();
            return match variable.split_at_checked(wanted.len()) {
                Some((start, rest)) => (is_prefix || rest.is_empty()) && start.eq_ignore_ascii_case(wanted),
                None => false,
            };
        }
        let mut is_found = false;
        reader.tokens(variable, scratch, |token| is_found |= if is_prefix { token.starts_with(wanted) } else { token == wanted });
        is_found
    })
}

/// Returns the total number of tokens in all bodies.
pub(crate) fn count_tokens(rows: &Rows) -> u64 {
    let mut scratch = String::new();
    let mut of_pattern = Vec::with_capacity(rows.patterns.len());
    let mut is_plain = rows.variable_bytes.is_ascii();
    for pattern in &rows.patterns {
        let mut words = 0_u64;
        tokens_of_pattern(&pattern.bytes, &mut scratch, |token| words += u64::from(matches!(token, PatternToken::Word(_))));
        let slots = SlotContexts::of(&pattern.bytes);
        is_plain &= slots.are_plain();
        of_pattern.push((words, slots));
    }
    let words: u64 = rows.pattern_ids.iter().map(|pattern| of_pattern[*pattern as usize].0).sum();
    if is_plain {
        // Each variable is one token.
        return words + rows.variable_ends.len() as u64;
    }
    let mut variables = 0_u64;
    for (row, pattern) in rows.pattern_ids.iter().enumerate() {
        let mut reader = of_pattern[*pattern as usize].1.reader();
        rows.variables(row).for_each(|variable| reader.tokens(variable, &mut scratch, |_| variables += 1));
    }
    words + variables
}
