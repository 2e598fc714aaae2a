//! Reads the arguments of one stage: names, lists, calls and sort keys. Names are resolved by the callers.

use super::equivalents::{equivalent, stage_list};
use super::problem::StageProblem;
use super::{Failure, SORT_KEYS_MAX};
use crate::function::PERCENTILE;
use crate::names::similar_name;
use crate::parse::error::Span;
use crate::parse::scan::{Cursor, quoted_text};
use crate::parse::split::{StageKind, StageText};
use crate::pipeline::{EntryField, Function, LIMIT_MAX, SortKey};
use crate::reserved::{is_name_part, is_name_start};
use crate::time::{DAY_NS, duration_ns};
use crate::time_bucket::{BucketStep, TimeBuckets, WEEK_NS};

/// A name as it was written.
pub(super) struct WrittenName {
    pub(super) text: String,
    pub(super) is_quoted: bool,
    pub(super) span: Span,
    is_in_vector_search: bool,
}

impl WrittenName {
    pub(super) fn quoted(text: &str, span: Span) -> Self {
        Self { text: text.to_owned(), is_quoted: true, span, is_in_vector_search: false }
    }

    pub(super) fn field(&self) -> EntryField {
        match (self.is_quoted, self.is_in_vector_search) {
            (true, _) => EntryField::Named(self.text.clone()),
            (false, true) => EntryField::of_name_in_vector_search(&self.text),
            (false, false) => EntryField::of_name(&self.text),
        }
    }
}

/// A position in the arguments of a stage.
pub(super) struct StageArguments<'a> {
    pub(super) cursor: Cursor<'a>,
    pub(super) kind: StageKind,
    is_in_vector_search: bool,
}

impl<'a> StageArguments<'a> {
    pub(super) fn new(text: &'a str, stage: StageText, is_in_vector_search: bool) -> Self {
        let mut cursor = Cursor::new(&text[..stage.end]);
        cursor.at = stage.keyword.end;
        Self { cursor, kind: stage.kind, is_in_vector_search }
    }

    /// Skips spaces and returns the position of what follows.
    pub(super) fn start(&mut self) -> usize {
        self.cursor.skip_space();
        self.cursor.at
    }

    /// Returns the span from `start` to here, without trailing spaces.
    pub(super) fn span_from(&self, start: usize) -> Span {
        Span { start, end: start + self.cursor.text[start..self.cursor.at].trim_end().len() }
    }

    pub(super) fn eat(&mut self, sign: &str) -> bool {
        self.cursor.skip_space();
        self.cursor.eat(sign)
    }

    /// Consumes a keyword in any case if it comes next.
    pub(super) fn keyword(&mut self, keyword: &str) -> bool {
        let start = self.start();
        let is_next = self.take(is_name_part).0.eq_ignore_ascii_case(keyword);
        if !is_next {
            self.cursor.at = start;
        }
        is_next
    }

    /// Consumes the longest run of accepted characters.
    pub(super) fn take(&mut self, accepts: impl Fn(char) -> bool) -> (&'a str, Span) {
        let (start, rest) = (self.start(), self.cursor.rest());
        let length = rest.find(|character| !accepts(character)).unwrap_or(rest.len());
        self.cursor.at += length;
        (&rest[..length], self.cursor.span_from(start))
    }

    /// Returns an error that marks the next word.
    pub(super) fn expected(&mut self, what: &'static str) -> Failure {
        let example = self.kind.example();
        StageProblem::Expected { what, example }.at(self.take(|character| !character.is_whitespace()).1)
    }

    pub(super) fn close(&mut self) -> Result<(), Failure> {
        if self.eat(")") { Ok(()) } else { Err(self.expected("a closing parenthesis")) }
    }

    /// Checks that no argument remains.
    pub(super) fn finish(&mut self) -> Result<(), Failure> {
        if self.eat("|") {
            let (name, span) = self.take(|character| !character.is_whitespace());
            let help = equivalent(name).unwrap_or_else(stage_list);
            return Err(StageProblem::UnknownStage { name: name.to_owned(), help }.at(span));
        }
        match self.kind {
            _ if self.cursor.rest().is_empty() => Ok(()),
            StageKind::Where => Err(self.expected("`and`, `or` or the end of the stage")),
            StageKind::Limit | StageKind::Extract | StageKind::Regexp => {
                Err(self.expected("the end of the stage"))
            }
            _ => Err(self.expected("a comma or the end of the stage")),
        }
    }

    pub(super) fn name(&mut self, what: &'static str) -> Result<WrittenName, Failure> {
        let start = self.start();
        let is_quoted = self.cursor.peek() == Some('"');
        let text =
            if is_quoted { quoted_text(&mut self.cursor)? } else { self.take(is_name_part).0.to_owned() };
        if text.is_empty() || !(is_quoted || text.starts_with(is_name_start)) {
            self.cursor.at = start;
            return Err(self.expected(what));
        }
        Ok(WrittenName {
            text,
            is_quoted,
            span: self.cursor.span_from(start),
            is_in_vector_search: self.is_in_vector_search,
        })
    }

    /// Reads an optional `as NAME`.
    pub(super) fn alias(&mut self) -> Result<Option<String>, Failure> {
        self.keyword("as").then(|| self.name("a column name").map(|name| name.text)).transpose()
    }

    /// Reads one to `max` items separated by commas, each with its span.
    pub(super) fn list<T>(
        &mut self,
        what: &'static str,
        max: usize,
        mut item: impl FnMut(&mut Self) -> Result<T, Failure>,
    ) -> Result<Vec<(T, Span)>, Failure> {
        let mut items = Vec::new();
        loop {
            let start = self.start();
            items.push((item(self)?, self.span_from(start)));
            if items.len() > max {
                return Err(StageProblem::TooMany { what, max }.at(self.span_from(start)));
            }
            if !self.eat(",") {
                return Ok(items);
            }
        }
    }

    pub(super) fn limit(&mut self) -> Result<u32, Failure> {
        let (text, span) = self.take(|character| !character.is_whitespace() && character != '|');
        text.parse()
            .ok()
            .filter(|limit| (1..=LIMIT_MAX).contains(limit))
            .ok_or_else(|| StageProblem::BadLimit.at(span))
    }

    pub(super) fn sort_keys<T>(
        &mut self,
        mut by: impl FnMut(&mut Self) -> Result<T, Failure>,
    ) -> Result<Vec<SortKey<T>>, Failure> {
        self.keyword("by");
        let keys = self.list("sort keys", SORT_KEYS_MAX, |arguments| {
            let has_minus = arguments.eat("-");
            let by = by(arguments)?;
            let is_descending = has_minus || (!arguments.keyword("asc") && arguments.keyword("desc"));
            Ok(SortKey { by, is_descending })
        })?;
        Ok(keys.into_iter().map(|(key, _)| key).collect())
    }

    pub(super) fn quoted(&mut self, what: &'static str) -> Result<(String, Span), Failure> {
        let start = self.start();
        if self.cursor.peek() != Some('"') {
            return Err(self.expected(what));
        }
        Ok((quoted_text(&mut self.cursor)?, self.span_from(start)))
    }

    /// Returns the next character after any spaces.
    pub(super) fn peek(&self) -> Option<char> {
        self.cursor.rest().trim_start().chars().next()
    }

    /// Consumes an opening parenthesis, if `name` is that of this function.
    pub(super) fn opens(&mut self, name: &WrittenName, function: &str) -> bool {
        !name.is_quoted && name.text.eq_ignore_ascii_case(function) && self.eat("(")
    }

    /// Reads the `(5m)` of a time bucket, if `name` starts one.
    pub(super) fn time_buckets(&mut self, name: &WrittenName) -> Result<Option<TimeBuckets>, Failure> {
        if !self.opens(name, "time") {
            return Ok(None);
        }
        let (text, span) = self.take(|character| !matches!(character, ')' | ','));
        let text = text.trim();
        let months = ["mo", "month", "months"]
            .into_iter()
            .find_map(|unit| text.strip_suffix(unit)?.trim().parse().ok());
        let step = match (text, months) {
            ("day", _) => BucketStep::Nanoseconds(DAY_NS),
            ("week", _) => BucketStep::Nanoseconds(WEEK_NS),
            ("month", _) => BucketStep::Months(1),
            ("year", _) => BucketStep::Months(12),
            (_, Some(months @ 1..=1_200)) => BucketStep::Months(months),
            _ => BucketStep::Nanoseconds(
                duration_ns(text)
                    .flatten()
                    .filter(|step_ns| *step_ns > 0)
                    .ok_or_else(|| StageProblem::BadStep.at(span))?,
            ),
        };
        let is_weeks = matches!(step, BucketStep::Nanoseconds(step_ns) if step_ns % WEEK_NS == 0);
        // Weeks start on Monday only in a zone.
        let mut zone = is_weeks.then(|| ("UTC".to_owned(), span));
        let mut fill = false;
        while self.eat(",") {
            if self.keyword("fill") {
                fill = true;
            } else {
                zone = Some(self.quoted("a time zone in double quotes, or fill")?);
            }
        }
        self.close()?;
        let zone = zone
            .map(|(name, span)| name.try_into().map_err(|name| StageProblem::UnknownZone { name }.at(span)));
        Ok(Some(TimeBuckets { step, zone: zone.transpose()?, fill }))
    }

    /// Reads the rest of a call that starts with `name`.
    pub(super) fn call<T>(
        &mut self,
        name: &WrittenName,
        argument: impl FnOnce(&mut Self) -> Result<T, Failure>,
    ) -> Result<(Function, Option<T>), Failure> {
        let lower = name.text.to_lowercase();
        if lower == PERCENTILE {
            return self.percentile(argument);
        }
        let unknown = || {
            StageProblem::UnknownFunction {
                name: name.text.clone(),
                help: suggest(&lower, &Function::names()),
            }
            .at(name.span)
        };
        let function = Function::of_name(&lower).ok_or_else(unknown)?;
        if !self.eat("(") {
            return if function.is_field_optional() {
                Ok((function, None))
            } else {
                Err(self.expected("a field in parentheses"))
            };
        }
        let has_no_field = function.is_field_optional() && (self.eat("*") || self.cursor.peek() == Some(')'));
        let field = if has_no_field { None } else { Some(argument(self)?) };
        self.close()?;
        Ok((function, field))
    }

    fn percentile<T>(
        &mut self,
        argument: impl FnOnce(&mut Self) -> Result<T, Failure>,
    ) -> Result<(Function, Option<T>), Failure> {
        if !self.eat("(") {
            return Err(self.expected("a field in parentheses"));
        }
        let field = argument(self)?;
        let has_comma = self.eat(",");
        let (text, span) = self.take(|character| character != ')' && !character.is_whitespace());
        let function = Function::of_percentage(text)
            .filter(|_| has_comma)
            .ok_or_else(|| StageProblem::BadPercentile.at(span))?;
        self.close()?;
        Ok((function, Some(field)))
    }
}

/// Suggests a similar name, or else lists all of them.
pub(super) fn suggest(name: &str, known: &[impl AsRef<str>]) -> String {
    let known: Vec<&str> = known.iter().map(AsRef::as_ref).collect();
    similar_name(name, known.iter().copied())
        .map_or_else(|| format!("write one of {}", known.join(", ")), |name| format!("did you mean {name}?"))
}
