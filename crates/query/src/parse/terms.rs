//! Lowers words with wildcards, regular expressions, fuzziness or slop, and span queries.

use super::error::{ParseProblem, Span};
use super::token::{LineFunction, SpanAst, Word, WordForm};
use crate::words::{text_of, tokens_of};
use crate::{
    Expr, LineRegex, Literal, Matcher, MatcherError, Needle, Predicate, SLOP_MAX, SpanQuery, SpanWord, Text,
};
use siltstone_core::analyze::{continues_word, is_whole_word};

/// The most wildcards, regular expressions and fuzzy words in a query. Each is compiled to an automaton.
pub(super) const MATCHERS_MAX: usize = 64;

/// Compiles the terms of one query.
pub(super) struct TermCompiler {
    pub(super) matchers: usize,
}

impl TermCompiler {
    pub(super) fn compile<T>(
        &mut self,
        compile: impl FnOnce() -> Result<T, MatcherError>,
    ) -> Result<T, ParseProblem> {
        self.matchers += 1;
        if self.matchers > MATCHERS_MAX {
            Err(ParseProblem::TooManyMatchers)
        } else {
            compile().map_err(ParseProblem::Matcher)
        }
    }

    pub(super) fn line(&mut self, function: LineFunction, text: &str) -> Result<Expr, ParseProblem> {
        match function {
            _ if text.is_empty() => Err(ParseProblem::EmptyArgument),
            LineFunction::Regex => self.compile(|| LineRegex::new(text)).map(Expr::Regex),
            _ => Ok(Expr::Contains(Needle {
                text: text.to_owned(),
                ignores_case: function == LineFunction::ContainsAnyCase,
            })),
        }
    }

    /// Lowers a word that is compared with the whole value of a field.
    pub(super) fn value(&mut self, word: &Word) -> Result<Predicate, ParseProblem> {
        let text = word.text.as_str();
        Ok(match &word.form {
            WordForm::Plain if word.is_prefix && text.is_empty() && !word.is_quoted => Predicate::Exists,
            WordForm::Plain if word.is_prefix => Predicate::Prefix(text.to_owned()),
            WordForm::Plain => {
                Predicate::Equals(if word.is_quoted { Literal::quoted(text) } else { Literal::bare(text) })
            }
            WordForm::Regex => Predicate::Matches(self.compile(|| Matcher::regex(text))?),
            WordForm::Fuzzy(edits) => Predicate::Matches(self.compile(|| Matcher::fuzzy(text, *edits))?),
            WordForm::Slop(slop) => Predicate::Span(SpanQuery::Sloppy(some_tokens(word)?, *slop)),
            WordForm::Wildcard(places) => {
                let mut pattern = String::new();
                for (at, character) in text.char_indices() {
                    pattern.extend(
                        (matches!(character, '*' | '?' | '\\') && places.binary_search(&at).is_err())
                            .then_some('\\'),
                    );
                    pattern.push(character);
                }
                Predicate::Matches(self.compile(|| Matcher::wildcard(&pattern))?)
            }
        })
    }

    /// Lowers a full-text word.
    pub(super) fn text(&mut self, word: &Word) -> Result<Text, ParseProblem> {
        let no_token = || ParseProblem::NoToken { is_quoted: word.is_quoted };
        if word.form == WordForm::Plain && !word.is_prefix {
            return text_of(&word.text).ok_or_else(no_token);
        }
        let term = |part: &SpanQuery| {
            if let SpanQuery::Word(SpanWord::Term(token)) = part { Some(token.clone()) } else { None }
        };
        Ok(match self.word(word)? {
            SpanQuery::Word(SpanWord::Term(token)) => Text::Term(token),
            SpanQuery::Word(SpanWord::Prefix(token)) => Text::Prefix(token),
            SpanQuery::Word(SpanWord::Matching(matcher)) => Text::Matching(matcher),
            SpanQuery::Near { parts, slop: 0, .. } if parts.iter().all(|part| term(part).is_some()) => {
                Text::Phrase(parts.iter().filter_map(term).collect())
            }
            query => Text::Span(query),
        })
    }

    pub(super) fn span(&mut self, tree: &SpanAst) -> Result<SpanQuery, (ParseProblem, Span)> {
        Ok(match tree {
            SpanAst::Word(word, span) => self.word(word).map_err(|problem| (problem, *span))?,
            SpanAst::Or(parts) => {
                SpanQuery::Or(parts.iter().map(|part| self.span(part)).collect::<Result<_, _>>()?)
            }
            SpanAst::Near { parts, slop, is_ordered } => SpanQuery::Near {
                parts: parts.iter().map(|part| self.span(part)).collect::<Result<_, _>>()?,
                slop: *slop,
                is_ordered: *is_ordered,
            },
            SpanAst::First(part, end) => SpanQuery::First(Box::new(self.span(part)?), *end),
            SpanAst::Not(include, exclude) => {
                SpanQuery::Not(Box::new(self.span(include)?), Box::new(self.span(exclude)?))
            }
        })
    }

    /// Lowers a word to its consecutive tokens. A `*` or `~` at its end applies to the last one.
    fn word(&mut self, word: &Word) -> Result<SpanQuery, ParseProblem> {
        if word.form == WordForm::Regex {
            return self
                .compile(|| Matcher::regex(&word.text))
                .map(|matcher| SpanQuery::Word(SpanWord::Matching(matcher)));
        }
        let tokens = some_tokens(word)?;
        let last = tokens.last().cloned().unwrap_or_default();
        let last = match &word.form {
            WordForm::Wildcard(places) => return self.wildcard(&word.text, places),
            WordForm::Slop(slop @ 1..) if tokens.len() > 1 => return Ok(SpanQuery::Sloppy(tokens, *slop)),
            WordForm::Fuzzy(edits) => SpanWord::Matching(self.compile(|| Matcher::fuzzy(&last, *edits))?),
            // `连接*` is the same as `连接`, because its last character is a whole token. In `connection-*`, the
            // `*` may stand for nothing.
            _ if word.is_prefix
                && word.text.ends_with(continues_word)
                && (tokens.len() == 1 || !last.starts_with(is_whole_word)) =>
            {
                SpanWord::Prefix(last)
            }
            _ => SpanWord::Term(last),
        };
        let before = tokens.len() - 1;
        Ok(sequence(
            tokens.into_iter().take(before).map(SpanWord::Term).chain([last]).map(SpanQuery::Word).collect(),
            0,
        ))
    }

    /// A wildcard applies within one token. A `*` between separators stands for at most one token, so
    /// `/api/*/orders` also matches itself.
    fn wildcard(&mut self, text: &str, places: &[usize]) -> Result<SpanQuery, ParseProblem> {
        let is_wildcard = |at: usize| places.binary_search(&at).is_ok();
        let is_in_token = |(at, character): &(usize, char)| {
            is_wildcard(*at) || (continues_word(*character) && !is_whole_word(*character))
        };
        let terms =
            |text: &str| tokens_of(text).into_iter().map(|token| SpanQuery::Word(SpanWord::Term(token)));
        let (mut groups, mut parts, mut done) = (Vec::new(), Vec::new(), 0);
        for run in text
            .char_indices()
            .collect::<Vec<_>>()
            .chunk_by(|left, right| is_in_token(left) && is_in_token(right))
        {
            if !run.iter().any(|(at, _)| is_wildcard(*at)) {
                continue;
            }
            let (before, pattern) =
                (&text[done..run[0].0], run.iter().map(|(_, character)| character).collect::<String>());
            parts.extend(terms(before));
            done += before.len() + pattern.len();
            let mut tokens = tokens_of(&pattern);
            let word = match (tokens.pop(), pattern.find(['*', '?'])) {
                (Some(token), Some(at)) if tokens.is_empty() && pattern[at..] == *"*" => {
                    SpanWord::Prefix(token)
                }
                (Some(_), _) => SpanWord::Matching(self.compile(|| Matcher::wildcard(&pattern))?),
                (None, _) if !pattern.contains('?') => {
                    groups.push(std::mem::take(&mut parts));
                    continue;
                }
                // `10.0.0.?` has a wildcard, but `id=?` is SQL.
                (None, _)
                    if !before.ends_with(['.', '-', '_']) && !text[done..].starts_with(['.', '-', '_']) =>
                {
                    continue;
                }
                // As a word of its own, `??` would be punctuation.
                (None, _) => SpanWord::Matching(
                    self.compile(|| Matcher::regex(&pattern.replace('?', ".").replace('*', ".*")))?,
                ),
            };
            parts.push(SpanQuery::Word(word));
        }
        parts.extend(terms(&text[done..]));
        groups.push(parts);
        let first = groups
            .iter()
            .position(|group| !group.is_empty())
            .ok_or(ParseProblem::NoToken { is_quoted: false })?;
        let gaps = groups.iter().rposition(|group| !group.is_empty()).unwrap_or(first) - first;
        let slop = u32::try_from(gaps).ok().filter(|slop| *slop <= SLOP_MAX).ok_or(ParseProblem::BadSlop)?;
        Ok(sequence(
            groups.into_iter().filter(|group| !group.is_empty()).map(|group| sequence(group, 0)).collect(),
            slop,
        ))
    }
}

fn some_tokens(word: &Word) -> Result<Vec<String>, ParseProblem> {
    Some(tokens_of(&word.text))
        .filter(|tokens| !tokens.is_empty())
        .ok_or(ParseProblem::NoToken { is_quoted: word.is_quoted })
}

fn sequence(mut parts: Vec<SpanQuery>, slop: u32) -> SpanQuery {
    if parts.len() == 1 { parts.remove(0) } else { SpanQuery::Near { parts, slop, is_ordered: true } }
}
