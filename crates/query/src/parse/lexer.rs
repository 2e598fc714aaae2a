//! The query lexer.
//!
//! Lexing is context-sensitive. After a field's operator, everything up to the next space or parenthesis is
//! the value. Inside a field's group, words are values. Elsewhere, a word may start with a field name.

use super::call::call;
use super::error::{ParseProblem, Span};
use super::list::list;
use super::scan::{Cursor, WordPlace, bare_word, boost_at, quoted_text, quoted_word};
use super::token::{Comparison, Edge, FieldName, RangeValue, Spanned, Token, Value, Word, WordForm};
use super::{BOOST_MAX, network_of};
use crate::expr::Boost;
use crate::names::NameSyntax;
use crate::reserved::{ReservedField, is_name_part, is_name_start};

type Failure = (ParseProblem, Span);

/// All tokens of a query.
pub(super) fn lex(text: &str) -> Result<Vec<Spanned>, Failure> {
    lex_from(text, 0, false)
}

/// The tokens of a `where` stage that starts at `start` and ends with the text. It is never a pasted line, so
/// it also accepts `=`, `==`, and lower-case `and`, `or` and `not`.
pub(super) fn lex_where(text: &str, start: usize) -> Result<Vec<Spanned>, Failure> {
    lex_from(text, start, true)
}

fn lex_from(text: &str, start: usize, is_where: bool) -> Result<Vec<Spanned>, Failure> {
    let mut lexer = Lexer { cursor: Cursor::new(text), groups: Vec::new(), tokens: Vec::new(), is_where };
    lexer.cursor.at = start;
    loop {
        lexer.cursor.skip_space();
        let Some(character) = lexer.cursor.peek() else { return Ok(lexer.tokens) };
        lexer.step(character)?;
    }
}

struct Lexer<'a> {
    cursor: Cursor<'a>,
    /// The open parentheses, each with the field whose group it starts, if any.
    groups: Vec<Option<String>>,
    tokens: Vec<Spanned>,
    is_where: bool,
}

impl Lexer<'_> {
    fn push(&mut self, token: Token, start: usize) {
        self.tokens.push(Spanned { token, span: self.cursor.span_from(start) });
    }

    fn field_of_group(&self) -> Option<&str> {
        self.groups.last().and_then(Option::as_deref)
    }

    fn step(&mut self, character: char) -> Result<(), Failure> {
        let start = self.cursor.at;
        if self.boost()? || (self.field_of_group().is_none() && self.spaced_comparison()?) {
            return Ok(());
        }
        match character {
            '(' => {
                self.cursor.next();
                self.groups.push(self.field_of_group().map(str::to_owned));
                self.push(Token::Open, start);
            }
            ')' => {
                self.cursor.next();
                self.groups.pop();
                self.push(Token::Close, start);
            }
            '-' if self.is_negation() => {
                self.cursor.next();
                if self.field_of_group().is_some()
                    && self.cursor.rest().starts_with(|next: char| next.is_ascii_digit())
                {
                    return Err((ParseProblem::MinusInGroup, self.cursor.span_from(start)));
                }
                self.push(Token::Not("-"), start);
            }
            '!' if self.is_bang() => {
                self.cursor.next();
                self.push(Token::Not("!"), start);
            }
            _ if self.field_of_group().is_some() => return self.step_in_group(character),
            '"' => {
                let name = quoted_text(&mut self.cursor)?;
                let name = FieldName {
                    text: name,
                    is_quoted: true,
                    written: NameSyntax::Quoted,
                    has_equals_sign: false,
                    span: self.cursor.span_from(start),
                };
                if !is_colon_of_text(self.cursor.rest())
                    && let Some(comparison) = self.comparison_after_name()
                {
                    return self.field(name, comparison, start);
                }
                let word = quoted_word(name.text, &mut self.cursor, WordPlace::Text)?;
                self.push(Token::Value(Value::Word(word)), start);
            }
            '>' | '<' if self.is_loose_comparison() => {
                self.cursor.next();
                return Err((ParseProblem::MissingField, self.cursor.span_from(start)));
            }
            _ => {
                if let Some((name, comparison)) = self.bare_field()? {
                    return self.field(name, comparison, start);
                }
                self.word_or_operator(start)?;
            }
        }
        Ok(())
    }

    /// Lexes a boost, if one starts here and directly follows a value or a group.
    fn boost(&mut self) -> Result<bool, Failure> {
        let start = self.cursor.at;
        let is_attached = self.tokens.last().is_some_and(|last| {
            last.span.end == start && matches!(last.token, Token::Value(_) | Token::Close)
        });
        let Some((length, factor)) = boost_at(self.cursor.rest(), WordPlace::Text).filter(|_| is_attached)
        else {
            return Ok(false);
        };
        self.cursor.at += length;
        if factor > f64::from(BOOST_MAX) {
            return Err((ParseProblem::BadBoost, self.cursor.span_from(start)));
        }
        self.push(Token::Boost(Boost((factor * 1_000.0).round() as u32)), start);
        Ok(true)
    }

    /// Whether this `!` negates what follows. `!!!`, `!/bin/sh` and `!()` are text.
    fn is_bang(&self) -> bool {
        let after = &self.cursor.rest()[1..];
        after.trim_start_matches(['*', '?']).starts_with(char::is_alphanumeric)
            || (after.starts_with(['(', '"']) && !after.starts_with("()") && self.field_of_group().is_none())
    }

    /// Lexes a comparison such as `status >= 500` or `pod!=web`, if one starts here. Outside `where`,
    /// `bare_field` handles `status>=500`.
    fn spaced_comparison(&mut self) -> Result<bool, Failure> {
        let (start, rest) = (self.cursor.at, self.cursor.rest());
        let is_quoted = rest.starts_with('"');
        let text = if is_quoted {
            quoted_text(&mut self.cursor)?
        } else {
            let name = &rest[..rest.find(|character| !is_name_part(character)).unwrap_or(rest.len())];
            if !name.starts_with(is_name_start)
                || name.ends_with('-')
                || ["and", "or", "not"].iter().any(|word| word.eq_ignore_ascii_case(name))
            {
                return Ok(false);
            }
            self.cursor.at += name.len();
            name.to_owned()
        };
        let span = self.cursor.span_from(start);
        if self.membership(&text, is_quoted, span)? {
            return Ok(true);
        }
        self.cursor.at = span.end;
        self.cursor.skip_space();
        let (operator, is_loose) =
            (self.cursor.at, self.cursor.rest().starts_with(['<', '>']) && self.is_loose_comparison());
        let is_negated = self.cursor.eat("!==") || self.cursor.eat("!=");
        let is_match = is_negated || (self.is_where && (self.cursor.eat("==") || self.cursor.eat("=")));
        let comparison = is_match.then_some(Comparison::Match).or_else(|| self.comparison());
        let has_space = operator > span.end || self.cursor.rest().starts_with(char::is_whitespace);
        let is_spaced = is_loose && has_space && !self.cursor.rest().starts_with(['<', '>', '=']);
        let Some(comparison) = comparison.filter(|_| self.is_where || is_negated || is_spaced) else {
            self.cursor.at = start;
            return Ok(false);
        };
        if self.cursor.peek() == Some('~') {
            return Err((ParseProblem::RegexOperator, Span { start: operator, end: self.cursor.at + 1 }));
        }
        let written = match (is_quoted, self.is_where) {
            (false, true) => NameSyntax::Bare,
            (false, false) if !is_negated => NameSyntax::Spaced,
            _ => NameSyntax::Quoted,
        };
        let name = FieldName { text, is_quoted, written, has_equals_sign: is_match, span };
        if is_negated {
            self.push(Token::Not("NOT"), start);
        }
        self.cursor.skip_space();
        self.field(name, comparison, start).map(|()| true)
    }

    /// Lexes the `:in(a, b)`, `IN (a, b)` or `NOT IN (a, b)` after a name, if one follows.
    fn membership(&mut self, name: &str, is_quoted: bool, span: Span) -> Result<bool, Failure> {
        let is_call = self.cursor.rest().starts_with(":in(") && !self.cursor.rest().starts_with(":in()");
        let mut keyword = |upper: &str, lower: &str| {
            self.cursor.skip_space();
            self.cursor.eat(upper) || (self.is_where && self.cursor.eat(lower))
        };
        let is_negated = keyword("NOT ", "not ");
        let has_keyword = keyword(if is_call { ":in" } else { "IN" }, "in");
        self.cursor.skip_space();
        if !has_keyword || self.cursor.peek() != Some('(') {
            return Ok(false);
        }
        let Some(values) = list(&mut self.cursor)? else { return Ok(false) };
        let start = span.start;
        // A pasted line must still match itself.
        let may_be_sql = !is_call && !is_negated && !self.is_where;
        if is_negated {
            self.push(Token::Not("NOT"), start);
        }
        self.push(Token::Open, start);
        let name = FieldName {
            text: name.to_owned(),
            is_quoted,
            written: NameSyntax::Quoted,
            has_equals_sign: true,
            span,
        };
        self.push(Token::Field(name, Comparison::Match), start);
        for (index, (value, span)) in values.into_iter().enumerate() {
            self.push(if index == 0 { Token::Open } else { Token::Or }, start);
            self.tokens.push(Spanned { token: Token::Value(value), span });
        }
        self.push(Token::Close, start);
        if may_be_sql {
            let text = self.cursor.text[start..self.cursor.at].to_owned();
            self.push(Token::Or, start);
            self.push(
                Token::Value(Value::Word(Word {
                    text,
                    is_quoted: true,
                    is_prefix: false,
                    form: WordForm::Plain,
                })),
                start,
            );
        }
        self.push(Token::Close, start);
        Ok(true)
    }

    /// Whether this `-` negates what follows. `--verbose` and `->` are words, `- x` is a dash, and in
    /// `x + -5` and `(3, -5, 7)` it is a minus.
    fn is_negation(&self) -> bool {
        let after = &self.cursor.rest()[1..];
        let number = after.split(|next: char| next.is_whitespace() || next == ')').next().unwrap_or_default();
        let is_minus = after.starts_with(|next: char| next.is_ascii_digit())
            && (number.ends_with([',', ';'])
                || self.cursor.text[..self.cursor.at].trim_end().ends_with(['+', '=', '*', '/', ',']));
        !is_minus
            && after
                .chars()
                .next()
                .is_some_and(|next| !next.is_whitespace() && !matches!(next, '-' | '>' | ')'))
    }

    /// Detects `>250` or `>= 250` after a space, which was almost certainly not meant as text. `<34>`, which
    /// starts many syslog lines, is text.
    fn is_loose_comparison(&self) -> bool {
        let word = self
            .cursor
            .rest()
            .split(|next: char| next.is_whitespace() || next == ')')
            .next()
            .unwrap_or_default();
        let value = word.trim_start_matches(['<', '>', '=']);
        let number = value.trim_start_matches(['-', '.']);
        let is_number = number.starts_with(|first: char| first.is_ascii_digit())
            && number.chars().all(|next| next.is_alphanumeric() || next == '.');
        value.is_empty() || is_number
    }

    fn word_or_operator(&mut self, start: usize) -> Result<(), Failure> {
        let place = if self.field_of_group().is_some() { WordPlace::Value } else { WordPlace::Text };
        if let Some(value) = call(&mut self.cursor, place)? {
            self.push(Token::Value(value), start);
            return Ok(());
        }
        let mut word = bare_word(&mut self.cursor, place)?;
        let token = match &self.cursor.text[start..self.cursor.at] {
            "AND" | "&&" => Token::And,
            "OR" | "||" => Token::Or,
            "NOT" => Token::Not("NOT"),
            "and" if self.is_where => Token::And,
            "or" if self.is_where => Token::Or,
            "not" if self.is_where => Token::Not("NOT"),
            raw if raw.starts_with("!=") => {
                return Err((ParseProblem::MissingField, Span { start, end: start + 2 }));
            }
            _ => {
                // `did you mean this?` is a sentence.
                if place == WordPlace::Text
                    && self.follows_bare_word()
                    && is_end_of_question(&word.text, &word.form)
                {
                    word.form = WordForm::Plain;
                }
                Token::Value(Value::Word(word))
            }
        };
        self.push(token, start);
        Ok(())
    }

    fn follows_bare_word(&self) -> bool {
        match self.tokens.as_slice() {
            [.., Spanned { token: Token::Field(..), .. }, _] => false,
            [.., Spanned { token: Token::Value(Value::Word(word)), .. }] => !word.is_quoted,
            _ => false,
        }
    }

    fn step_in_group(&mut self, character: char) -> Result<(), Failure> {
        let start = self.cursor.at;
        match character {
            '>' | '<' => {
                let comparison = self.comparison().expect("the next character starts a comparison");
                self.push(Token::Compare(comparison), start);
                if self.is_where {
                    self.cursor.skip_space();
                }
                self.value(comparison, start)
            }
            '[' | '{' | '"' => {
                self.value(Comparison::Match, start)?;
                if self.cursor.rest().starts_with(':') { Err(self.field_in_group(start)) } else { Ok(()) }
            }
            _ => match self.bare_field()? {
                Some(_) => Err(self.field_in_group(start)),
                None => self.word_or_operator(start),
            },
        }
    }

    fn field_in_group(&self, start: usize) -> Failure {
        (
            ParseProblem::FieldInGroup { field: self.field_of_group().unwrap_or_default().to_owned() },
            self.cursor.span_from(start),
        )
    }

    /// A field's name and operator at the start of a bare word.
    fn bare_field(&mut self) -> Result<Option<(FieldName, Comparison)>, Failure> {
        let start = self.cursor.at;
        let rest = self.cursor.rest();
        if !rest.starts_with(is_name_start) {
            return Ok(None);
        }
        let length = rest.find(|character| !is_name_part(character)).unwrap_or(rest.len());
        let (name, after) = rest.split_at(length);
        // `std::io`, `https://host`, `C:\dir`, `refused: no route` and `a->b` are text.
        let is_path = after
            .strip_prefix(':')
            .is_some_and(|value| value.starts_with(':') || value.starts_with("//") || is_windows_path(value));
        // The colons of an IPv6 network look like a path in `client:::1/128`, and like a field in
        // `client:(fd00:1::/32)`.
        let is_network = |text: &str| {
            network_of(
                text.split(|next: char| next.is_whitespace() || "()".contains(next))
                    .next()
                    .unwrap_or_default(),
            )
            .is_some()
        };
        if after.starts_with(':') && self.field_of_group().is_some() && is_network(rest) {
            return Ok(None);
        }
        if (is_path && !is_network(&after[1..]))
            || is_colon_of_text(after)
            || is_type(name, after)
            || (name.ends_with('-') && !after.starts_with(':'))
        {
            return Ok(None);
        }
        self.cursor.at += length;
        let span = self.cursor.span_from(start);
        match self.comparison_after_name() {
            Some(comparison) => Ok(Some((
                FieldName {
                    text: name.to_owned(),
                    is_quoted: false,
                    written: NameSyntax::Bare,
                    has_equals_sign: false,
                    span,
                },
                comparison,
            ))),
            None => {
                self.cursor.at = start;
                Ok(None)
            }
        }
    }

    /// `:`, `>`, `>=`, `<`, `<=`, or one of the last four after a `:`.
    fn comparison_after_name(&mut self) -> Option<Comparison> {
        if self.cursor.eat(":") {
            Some(self.comparison().unwrap_or(Comparison::Match))
        } else {
            self.comparison()
        }
    }

    fn comparison(&mut self) -> Option<Comparison> {
        // The longer ones first.
        let all = [
            (">=", Comparison::AtLeast),
            ("<=", Comparison::AtMost),
            (">", Comparison::Above),
            ("<", Comparison::Below),
        ];
        all.into_iter().find(|(sign, _)| self.cursor.eat(sign)).map(|(_, comparison)| comparison)
    }

    fn field(&mut self, name: FieldName, comparison: Comparison, start: usize) -> Result<(), Failure> {
        let field = name.text.clone();
        self.push(Token::Field(name, comparison), start);
        if self.cursor.peek() != Some('(') {
            return self.value(comparison, start);
        }
        let open = self.cursor.at;
        self.cursor.next();
        if comparison != Comparison::Match {
            return Err((ParseProblem::GroupAfterComparison, self.cursor.span_from(open)));
        }
        self.groups.push(Some(field));
        self.push(Token::Open, open);
        Ok(())
    }

    /// Lexes the required value after the operator of the field that started at `field_start`.
    fn value(&mut self, comparison: Comparison, field_start: usize) -> Result<(), Failure> {
        let start = self.cursor.at;
        let value = match self.cursor.peek() {
            Some('[' | '{') if comparison == Comparison::Match && self.cursor.object_length().is_none() => {
                Value::Range(self.range()?)
            }
            Some('"') => {
                let text = quoted_text(&mut self.cursor)?;
                Value::Word(quoted_word(text, &mut self.cursor, WordPlace::Value)?)
            }
            _ => match call(&mut self.cursor, WordPlace::Value)? {
                Some(value) => value,
                None => Value::Word(bare_word(&mut self.cursor, WordPlace::Value)?),
            },
        };
        if self.cursor.at == start {
            let span = self.cursor.span_from(field_start);
            return Err((
                ParseProblem::MissingValue { field: self.cursor.text[span.start..span.end].to_owned() },
                span,
            ));
        }
        self.push(Token::Value(value), start);
        Ok(())
    }

    fn range(&mut self) -> Result<RangeValue, Failure> {
        let start = self.cursor.at;
        let is_lower_included = self.cursor.next() == Some('[');
        let lower = self.edge(is_lower_included)?;
        if let Some(only) = &lower
            && is_lower_included
            && only.text.as_deref().and_then(crate::Number::from_text).is_some()
            && self.cursor.peek() == Some(']')
        {
            self.cursor.next();
            return Ok(RangeValue { lower: only.clone(), upper: only.clone() });
        }
        self.cursor.skip_space();
        let has_separator = self.cursor.eat("TO") && self.cursor.peek().is_some_and(char::is_whitespace);
        let mut upper = if has_separator { self.edge(true)? } else { None };
        self.cursor.skip_space();
        match self.cursor.peek() {
            Some(']') => {}
            Some('}') => upper.iter_mut().for_each(|edge| edge.is_included = false),
            _ => upper = None,
        }
        match (lower, upper) {
            (Some(lower), Some(upper)) => {
                self.cursor.next();
                Ok(RangeValue { lower, upper })
            }
            _ => {
                // The span covers everything up to the error.
                self.cursor.next();
                Err((ParseProblem::BrokenRange, self.cursor.span_from(start)))
            }
        }
    }

    fn edge(&mut self, is_included: bool) -> Result<Option<Edge>, Failure> {
        self.cursor.skip_space();
        let start = self.cursor.at;
        let word = match self.cursor.peek() {
            Some('"') => {
                let text = quoted_text(&mut self.cursor)?;
                quoted_word(text, &mut self.cursor, WordPlace::Range)?
            }
            _ => bare_word(&mut self.cursor, WordPlace::Range)?,
        };
        let span = self.cursor.span_from(start);
        if word.form != WordForm::Plain {
            return Err((ParseProblem::NeedsExactValue, span));
        }
        Ok(match (word.text.is_empty(), word.is_prefix) {
            (true, true) => Some(Edge { text: None, is_included, span }),
            (false, false) => Some(Edge { text: Some(word.text), is_included, span }),
            _ => None,
        })
    }
}

/// Whether the only wildcards of a word are question marks after its last letter or digit.
fn is_end_of_question(text: &str, form: &WordForm) -> bool {
    let end = text.trim_end_matches(|last: char| !last.is_alphanumeric()).len();
    matches!(form, WordForm::Wildcard(places) if places.iter().all(|at| *at >= end
        && text[*at..].starts_with('?')))
        && !text[end..].starts_with(['.', '-', '_'])
}

/// Whether a name is followed by the colon of a sentence. A field's value follows its colon without a space.
fn is_colon_of_text(after: &str) -> bool {
    after.strip_prefix(':').is_some_and(|value| {
        value.is_empty() || value.starts_with(|next: char| next.is_whitespace() || next == ')')
    })
}

/// Whether a name and the following text form a type such as `List<String>`. Attributes are compared with
/// numbers, which do not start with a letter.
fn is_type(name: &str, after: &str) -> bool {
    ReservedField::from_name(name).is_none()
        && after.strip_prefix(['<', '>']).is_some_and(|value| value.starts_with(char::is_alphabetic))
}

/// Whether the text after `C:` looks like a Windows path such as `C:\Users`.
fn is_windows_path(value: &str) -> bool {
    value.strip_prefix('\\').is_some_and(|name| name.starts_with(char::is_alphanumeric))
}
