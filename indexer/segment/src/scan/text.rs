//! Word and phrase matching in the bodies of scanned rows.

use super::id_filter::is_in_variables;
use crate::column::{difference, union};
use crate::pattern_tokens::is_slot_token;
use siltstone_core::analyze::{SlotContexts, tokens_of_row};
use siltstone_core::bitmap::Block;
use siltstone_format::Rows;
use siltstone_query::{Matcher, SpanQuery, SpanWord, Text};

/// Matches the words of rows, reusing its buffers.
#[derive(Default)]
pub(crate) struct RowText {
    scratch: String,
    /// For each token of a row, the index of the first equal word in the phrase, or [`OTHER`].
    tokens: Vec<u32>,
}

const OTHER: u32 = u32::MAX;

/// Returns the rows of `among` that have one of the patterns.
fn rows_of_patterns<'a>(rows: &Rows, patterns: impl Iterator<Item = &'a u32>, among: &Block) -> Block {
    let mut is_chosen = Vec::new();
    for pattern in patterns {
        is_chosen.resize(rows.patterns.len(), false);
        is_chosen[*pattern as usize] = true;
    }
    if is_chosen.is_empty() {
        Block::EMPTY
    } else {
        among.iter().filter(|row| is_chosen[rows.pattern_ids[usize::from(*row)] as usize]).collect()
    }
}

/// Returns the rows of `among` whose variables must be tokenized to be searched.
fn irregular_rows(rows: &Rows, among: &Block) -> Block {
    if among.is_empty() {
        return Block::EMPTY;
    }
    rows.words().irregular.iter().map(|row| *row as u16).filter(|row| among.contains(*row)).collect()
}

impl RowText {
    /// Returns the rows of `among` whose body contains the text.
    pub(crate) fn matching(&mut self, rows: &Rows, text: &Text, among: &Block) -> Block {
        match text {
            Text::Term(term) => self.matching_tokens(rows, among, term, false),
            Text::Prefix(prefix) => self.matching_tokens(rows, among, prefix, true),
            Text::Phrase(words) => self.matching_phrase(rows, words, among),
            Text::Matching(matcher) => self.matching_automaton(rows, matcher, among),
            Text::Span(span) => self.matching_span(rows, span, among),
        }
    }

    fn matching_automaton(&mut self, rows: &Rows, matcher: &Matcher, among: &Block) -> Block {
        let patterns = rows
            .words()
            .with_prefix("")
            .filter(|(word, _)| matcher.is_match(word))
            .flat_map(|(_, patterns)| patterns);
        let found = rows_of_patterns(rows, patterns, among);
        let irregular = irregular_rows(rows, among);
        // A variable of a regular row is one token.
        let is_wanted = |variable: &[u8]| matcher.is_ascii_match(variable);
        let regular = difference(among, &union(&found, &irregular))
            .iter()
            .filter(|row| rows.variables(usize::from(*row)).any(is_wanted))
            .collect();
        self.or_in_irregular_rows(rows, union(&found, &regular), among, |token| matcher.is_match(token))
    }

    /// Extends `found` with the other rows of `among` that are irregular and have an accepted token in a
    /// variable.
    fn or_in_irregular_rows(
        &mut self,
        rows: &Rows,
        mut found: Block,
        among: &Block,
        accepts: impl Fn(&str) -> bool,
    ) -> Block {
        for row in &irregular_rows(rows, &difference(among, &found)) {
            let (index, mut is_found) = (usize::from(row), false);
            let contexts = SlotContexts::of(&rows.pattern(index).bytes);
            let mut reader = contexts.reader();
            rows.variables(index).for_each(|variable| {
                reader.tokens(variable, &mut self.scratch, |token| is_found = is_found || accepts(token))
            });
            if is_found {
                found.insert(row);
            }
        }
        found
    }

    fn matching_span(&mut self, rows: &Rows, span: &SpanQuery, among: &Block) -> Block {
        let mut left = *among;
        for any in span.required() {
            let with_word = |word: &SpanWord| match word {
                SpanWord::Term(term) => self.matching_tokens(rows, &left, term, false),
                SpanWord::Prefix(prefix) => self.matching_tokens(rows, &left, prefix, true),
                SpanWord::Matching(matcher) => self.matching_automaton(rows, matcher, &left),
            };
            left = any.iter().map(with_word).fold(Block::EMPTY, |all, more| union(&all, &more));
        }
        left.iter().filter(|row| self.has_span(rows, usize::from(*row), span)).collect()
    }

    /// Returns whether a row's body has a span.
    pub(crate) fn has_span(&mut self, rows: &Rows, row: usize, span: &SpanQuery) -> bool {
        let mut tokens = Vec::new();
        tokens_of_row(&rows.pattern(row).bytes, rows.variables(row), &mut self.scratch, |token| {
            tokens.push(token.to_owned())
        });
        !span.find(&tokens).is_empty()
    }

    fn matching_tokens(&mut self, rows: &Rows, among: &Block, wanted: &str, is_prefix: bool) -> Block {
        if among.is_empty() {
            return Block::EMPTY;
        }
        // Only variables have digits. An escape may stand for the first character.
        if wanted.is_ascii() && is_slot_token(wanted) && !is_in_variables(rows, &wanted.as_bytes()[1..]) {
            return Block::EMPTY;
        }
        let found = match is_prefix {
            true => rows_of_patterns(
                rows,
                rows.words().with_prefix(wanted).flat_map(|(_, patterns)| patterns),
                among,
            ),
            false => rows_of_patterns(rows, rows.words().patterns_of(wanted).iter(), among),
        };
        // In a regular row, a token is a substring of the variables, and searching for one is much faster
        // than tokenizing.
        let has_regular = (is_prefix || is_slot_token(wanted)) && is_in_variables(rows, wanted.as_bytes());
        if !has_regular && !rows.words().irregular_tokens.contains(wanted) {
            return found;
        }
        let irregular = irregular_rows(rows, among);
        let is_wanted = |variable: &[u8]| {
            variable.split_at_checked(wanted.len()).is_some_and(|(start, rest)| {
                (is_prefix || rest.is_empty()) && start.eq_ignore_ascii_case(wanted.as_bytes())
            })
        };
        let regular = if has_regular { difference(among, &union(&found, &irregular)) } else { Block::EMPTY };
        let found = union(
            &found,
            &regular.iter().filter(|row| rows.variables(usize::from(*row)).any(is_wanted)).collect(),
        );
        self.or_in_irregular_rows(rows, found, among, |token| {
            if is_prefix { token.starts_with(wanted) } else { token == wanted }
        })
    }

    /// Filters cheaply to the rows that have all the words, then checks those token by token.
    fn matching_phrase(&mut self, rows: &Rows, words: &[String], among: &Block) -> Block {
        let mut left = *among;
        let mut longest_first = Vec::from_iter(words);
        longest_first.sort_by_key(|word| std::cmp::Reverse(word.len()));
        for word in longest_first {
            left = self.matching_tokens(rows, &left, word, false);
        }
        // Without a slot token, the regular rows of a pattern all match or all do not.
        let irregular =
            if words.iter().any(|word| is_slot_token(word)) { left } else { irregular_rows(rows, &left) };
        let mut of_pattern = vec![None; if left.is_empty() { 0 } else { rows.patterns.len() }];
        let is_match = |row: &u16| {
            let (index, decided) =
                (usize::from(*row), &mut of_pattern[rows.pattern_ids[usize::from(*row)] as usize]);
            if irregular.contains(*row) {
                self.has_phrase(rows, index, words)
            } else {
                *decided.get_or_insert_with(|| self.has_phrase(rows, index, words))
            }
        };
        left.iter().filter(is_match).collect()
    }

    /// Returns whether a row contains the words consecutively.
    fn has_phrase(&mut self, rows: &Rows, row: usize, words: &[String]) -> bool {
        let mut tokens = std::mem::take(&mut self.tokens);
        tokens.clear();
        tokens_of_row(&rows.pattern(row).bytes, rows.variables(row), &mut self.scratch, |token| {
            tokens.push(number(token, words))
        });
        let is_found = is_phrase(&tokens, words);
        self.tokens = tokens;
        is_found
    }

    /// Calls `each` with every row of `among`, the frequency of each term in it, and its length in tokens.
    pub(crate) fn count(
        &mut self,
        rows: &Rows,
        among: &Block,
        terms: &[String],
        mut each: impl FnMut(u16, &[u32], u32),
    ) {
        let (words, mut counts) = (rows.words(), vec![0; terms.len()]);
        let mut of_pattern = vec![0; rows.patterns.len() * terms.len()];
        for (index, term) in terms.iter().enumerate() {
            words
                .patterns_of(term)
                .iter()
                .for_each(|pattern| of_pattern[*pattern as usize * terms.len() + index] += 1);
        }
        let (irregular, slot_terms) = (
            irregular_rows(rows, among),
            Vec::from_iter((0..terms.len()).filter(|index| is_slot_token(&terms[*index]))),
        );
        for row in among {
            let number = usize::from(row);
            counts.copy_from_slice(
                &of_pattern[rows.pattern_ids[number] as usize * terms.len()..][..terms.len()],
            );
            if irregular.contains(row) {
                counts.fill(0);
                tokens_of_row(
                    &rows.pattern(number).bytes,
                    rows.variables(number),
                    &mut self.scratch,
                    |token| {
                        // Terms are sorted.
                        if let Ok(index) = terms.binary_search_by(|term| term.as_str().cmp(token)) {
                            counts[index] += 1;
                        }
                    },
                );
            } else {
                for index in slot_terms.iter().copied() {
                    counts[index] += rows
                        .variables(number)
                        .filter(|variable| variable.eq_ignore_ascii_case(terms[index].as_bytes()))
                        .count() as u32;
                }
            }
            each(row, &counts, words.lengths[number]);
        }
    }
}

/// Returns the index of the first phrase word that equals the token, or [`OTHER`].
pub(super) fn number(token: &str, words: &[String]) -> u32 {
    words.iter().position(|word| word == token).map_or(OTHER, |index| index as u32)
}

/// Returns whether the numbered tokens contain the words of a phrase consecutively.
pub(super) fn is_phrase(tokens: &[u32], words: &[String]) -> bool {
    tokens
        .windows(words.len())
        .any(|window| window.iter().zip(words).all(|(token, word)| *token == number(word, words)))
}

/// Returns the total number of tokens in the bodies of some rows.
pub(crate) fn count_tokens(rows: &Rows, among: &Block) -> u64 {
    let lengths = &rows.words().lengths;
    among.iter().map(|row| u64::from(lengths[usize::from(row)])).sum()
}
