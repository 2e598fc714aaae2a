//! The canonical text of an expression, used by `explain` and for cache keys. It parses back to the same
//! expression.
//!
//! [`crate::parse()`] returns a simplified expression unchanged from its text (checked by a property test),
//! unless it exceeds the parser's limits; the text spells out every AND and uses redundant parentheses.
//! Tokens must come from the analyzer, as [`Text`] requires, and matchers from the parser, or parsing would
//! read them differently.

use crate::expr::{Expr, Field, Literal, Number, Predicate, Text, TimeRange};
use crate::names::read_into;
use crate::reserved::{ReservedField, is_name_part, is_name_start};
use crate::{Matcher, MatcherSource, Needle, SpanQuery, SpanWord};
use jiff::Timestamp;
use siltstone_core::pattern::PatternHash;
use siltstone_core::{Severity, analyze};
use std::fmt::{self, Display as _, Write as _};
use std::ops::Bound;

impl Expr {
    /// Returns a condition on a field that is printed without quotes if its value allows that.
    #[must_use]
    pub fn plainly_written(field: Field, predicate: Predicate) -> Self {
        let is_unquoted = match &predicate {
            Predicate::Equals(literal) => literal.is_bare() && is_plain(&literal.text),
            Predicate::Prefix(prefix) => is_plain(prefix),
            _ => true,
        };
        if is_unquoted && has_words(&field, &predicate) {
            Self::FieldOrWords(field, predicate)
        } else {
            Self::Field(field, predicate)
        }
    }
}

impl fmt::Display for Expr {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::All => f.write_str("*"),
            Self::Nothing => f.write_str("NOT *"),
            Self::And(parts) => joined(f, parts, " AND "),
            Self::Or(parts) => joined(f, parts, " OR "),
            Self::Not(part) => match &**part {
                Self::Field(field, predicate) if needs_inequality(field, predicate) => {
                    inequality(f, field, predicate)
                }
                _ => {
                    f.write_str("NOT ")?;
                    operand(f, part)
                }
            },
            Self::Text(text) => text.fmt(f),
            Self::Contains(Needle { text, ignores_case }) => {
                f.write_str(if *ignores_case { "contains_any_case(" } else { "contains(" })?;
                quoted(f, text)?;
                f.write_str(")")
            }
            Self::Regex(regex) => {
                f.write_str("line_regex(")?;
                quoted(f, regex.as_str())?;
                f.write_str(")")
            }
            Self::Boost(part, boost) if matches!(**part, Self::Text(Text::Term(_) | Text::Phrase(_))) => {
                write!(f, "{part}^{}", boost.factor())
            }
            Self::Boost(part, boost) => write!(f, "({part})^{}", boost.factor()),
            Self::Field(
                field @ Field::Attribute(_),
                Predicate::Equals(Literal { text, number: Some(_), .. }),
            ) => {
                write!(f, "{field}:[{text}]")
            }
            Self::Field(field, predicate) if needs_inequality(field, predicate) => {
                f.write_str("NOT ")?;
                inequality(f, field, predicate)
            }
            Self::Field(field @ Field::Attribute(_), Predicate::Equals(literal)) => {
                write!(f, "{field}:")?;
                quoted(f, &literal.text)
            }
            Self::Field(field @ Field::Attribute(_), Predicate::Prefix(prefix)) => {
                write!(f, "{field}:")?;
                quoted(f, prefix)?;
                f.write_str("*")
            }
            Self::Field(field, predicate) => predicate_of(f, &field.to_string(), predicate),
            Self::FieldOrWords(field, predicate) => {
                write!(f, "{field}:")?;
                unquoted(f, predicate)
            }
            Self::Severity(first, last) => severity(f, *first, *last),
            Self::Time(range) => range.fmt(f),
            Self::Patterns(hashes) | Self::MaskedPatterns(hashes) => patterns(f, hashes),
            Self::Staged(_) => f.write_str("(the condition of a stage)"),
            Self::Namespace(predicate) => predicate_of(f, "namespace", predicate),
        }
    }
}

/// Whether an unquoted `field:value` also matches words.
pub(crate) fn has_words(field: &Field, predicate: &Predicate) -> bool {
    matches!(field, Field::Attribute(_)) && predicate.words().is_some()
}

/// Whether the whole value is compared with `!=`, because quotes would change the predicate.
fn needs_inequality(field: &Field, predicate: &Predicate) -> bool {
    let is_text = matches!(
        predicate,
        Predicate::Equals(Literal { number: None, truth: None, .. }) | Predicate::Prefix(_)
    );
    !is_text && has_words(field, predicate)
}

fn inequality(f: &mut fmt::Formatter<'_>, field: &Field, predicate: &Predicate) -> fmt::Result {
    match field {
        Field::Attribute(name) if ["and", "or", "not"].iter().any(|word| word.eq_ignore_ascii_case(name)) => {
            quoted(f, name)?
        }
        _ => field.fmt(f)?,
    }
    f.write_str("!=")?;
    unquoted(f, predicate)
}

/// Writes the value of a predicate that has [words](Predicate::words), with escapes instead of quotes.
fn unquoted(f: &mut fmt::Formatter<'_>, predicate: &Predicate) -> fmt::Result {
    let (text, suffix) = match predicate {
        Predicate::Equals(literal) => (literal.text.as_str(), ""),
        Predicate::Prefix(prefix) => (prefix.as_str(), "*"),
        Predicate::Network(network) => return f.write_str(network.as_str()),
        Predicate::Matches(matcher) => return value_matcher(f, matcher),
        _ => return Ok(()),
    };
    // These would start a regular expression, a URL or a path such as `std::io`.
    let is_ambiguous = text.ends_with('/') || text.starts_with("//") || text.starts_with(':');
    for (at, character) in text.char_indices() {
        let is_separator = matches!(character, '/' | ':') && (at > 0 || !is_ambiguous);
        if !is_separator && !is_plain_character(character) {
            f.write_char('\\')?;
        }
        f.write_char(character)?;
    }
    f.write_str(suffix)
}

fn patterns(f: &mut fmt::Formatter<'_>, hashes: &[PatternHash]) -> fmt::Result {
    match hashes {
        [only] => write!(f, "pattern:{only}"),
        [] => f.write_str("NOT *"),
        [first, rest @ ..] => {
            write!(f, "pattern:({first}")?;
            rest.iter().try_for_each(|hash| write!(f, " OR {hash}"))?;
            f.write_str(")")
        }
    }
}

fn joined(f: &mut fmt::Formatter<'_>, parts: &[Expr], separator: &str) -> fmt::Result {
    for (at, part) in parts.iter().enumerate() {
        if at > 0 {
            f.write_str(separator)?;
        }
        operand(f, part)?;
    }
    Ok(())
}

fn operand(f: &mut fmt::Formatter<'_>, part: &Expr) -> fmt::Result {
    // Parentheses around AND inside OR are redundant, but spare the reader the precedence rules.
    if matches!(part, Expr::And(_) | Expr::Or(_)) { write!(f, "({part})") } else { part.fmt(f) }
}

impl fmt::Display for Text {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Term(token) => f.write_str(&analyzable(token)),
            Self::Phrase(tokens) => write!(f, "\"{}\"", analyzable(&tokens.join(" "))),
            Self::Prefix(token) => write!(f, "{}*", analyzable(token)),
            Self::Matching(matcher) => word_matcher(f, matcher),
            Self::Span(query) => match phrase_prefix(query) {
                Some(tokens) => write!(f, "\"{}\"*", analyzable(&tokens.join(" "))),
                None => query.fmt(f),
            },
        }
    }
}

/// Returns the tokens of a phrase that ends in a prefix, if the query is one.
fn phrase_prefix(query: &SpanQuery) -> Option<Vec<&str>> {
    let SpanQuery::Near { parts, slop: 0, is_ordered: true } = query else { return None };
    let tokens = (1..).zip(parts).map(|(count, part)| match part {
        SpanQuery::Word(SpanWord::Term(token)) if count < parts.len() => Some(token.as_str()),
        SpanQuery::Word(SpanWord::Prefix(token))
            if count == parts.len() && !token.starts_with(analyze::is_whole_word) =>
        {
            Some(token.as_str())
        }
        _ => None,
    });
    tokens.collect()
}

impl fmt::Display for SpanQuery {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let list =
            |parts: &[Self], separator| parts.iter().map(Self::to_string).collect::<Vec<_>>().join(separator);
        match self {
            Self::Word(SpanWord::Term(token)) => f.write_str(&analyzable(token)),
            Self::Word(SpanWord::Prefix(token)) => write!(f, "{}*", analyzable(token)),
            Self::Word(SpanWord::Matching(matcher)) => word_matcher(f, matcher),
            Self::Or(parts) => write!(f, "({})", list(parts, " OR ")),
            Self::Near { parts, slop, is_ordered: true } => {
                write!(f, "span_ordered({}, {slop})", list(parts, ", "))
            }
            Self::Near { parts, slop, is_ordered: false } => {
                write!(f, "span_near({}, {slop})", list(parts, ", "))
            }
            Self::First(part, end) => write!(f, "span_first({part}, {end})"),
            Self::Not(include, exclude) => write!(f, "span_not({include}, {exclude})"),
            Self::Sloppy(tokens, slop) => write!(f, "\"{}\"~{slop}", analyzable(&tokens.join(" "))),
        }
    }
}

fn word_matcher(f: &mut fmt::Formatter<'_>, matcher: &Matcher) -> fmt::Result {
    match matcher.source() {
        MatcherSource::Fuzzy(token, edits) => write!(f, "{}~{edits}", analyzable(token)),
        _ => value_matcher(f, matcher),
    }
}

fn value_matcher(f: &mut fmt::Formatter<'_>, matcher: &Matcher) -> fmt::Result {
    let literal = |f: &mut fmt::Formatter<'_>, character: char| {
        let is_plain = analyze::continues_word(character) || matches!(character, '.' | '_' | '-' | '@');
        if is_plain { f.write_char(character) } else { write!(f, "\\{character}") }
    };
    match matcher.source() {
        MatcherSource::Regex(pattern) => write!(f, "/{pattern}/"),
        MatcherSource::Fuzzy(text, edits) => {
            text.chars().try_for_each(|character| literal(f, character))?;
            write!(f, "~{edits}")
        }
        MatcherSource::Wildcard(pattern) => {
            let mut characters = pattern.chars();
            while let Some(character) = characters.next() {
                match character {
                    '*' | '?' => f.write_char(character)?,
                    '\\' => literal(f, characters.next().unwrap_or('\\'))?,
                    _ => literal(f, character)?,
                }
            }
            Ok(())
        }
    }
}

/// Returns text that the analyzer turns into the given tokens. `İ` is the only letter whose lower case is two
/// characters, the second of which would split the token.
fn analyzable(tokens: &str) -> String {
    tokens.replace("i\u{307}", "\u{130}")
}

impl fmt::Display for Field {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Deployment => f.write_str("deployment"),
            Self::Pod => f.write_str("pod"),
            Self::Container => f.write_str("container"),
            Self::Attribute(name) if is_bare_name(name) => f.write_str(name),
            Self::Attribute(name) => quoted(f, name),
        }
    }
}

fn is_bare_name(name: &str) -> bool {
    let mut characters = name.chars();
    let is_bare = characters.next().is_some_and(is_name_start) && characters.all(is_name_part);
    // A trailing `-` would turn `name>5` into an arrow. Unquoted, `level` would also match the severity.
    is_bare && !name.ends_with('-') && ReservedField::from_name(name).is_none() && read_into(name).is_none()
}

fn predicate_of(f: &mut fmt::Formatter<'_>, name: &str, predicate: &Predicate) -> fmt::Result {
    f.write_str(name)?;
    match predicate {
        Predicate::Equals(literal) => {
            f.write_str(":")?;
            literal.fmt(f)
        }
        Predicate::Prefix(prefix) => {
            f.write_str(":")?;
            value(f, prefix)?;
            f.write_str("*")
        }
        Predicate::Exists => f.write_str(":*"),
        Predicate::OneOf(values) => write!(f, ":in({})", values.query),
        Predicate::Matches(matcher) => {
            f.write_str(":")?;
            value_matcher(f, matcher)
        }
        Predicate::Span(query) => write!(f, ":{query}"),
        Predicate::Network(network) => write!(f, ":{}", network.as_str()),
        Predicate::Range(lower, upper) => comparison(f, lower.as_ref(), upper.as_ref()),
        Predicate::Quantity(range) => comparison(
            f,
            range.lower.as_ref().map(|lower| &lower.text),
            range.upper.as_ref().map(|upper| &upper.text),
        ),
        Predicate::TextRange(lower, upper) => {
            // A quote after `{` would start a JSON object, so these bounds use escapes.
            let escaped = |text: &String| {
                text.chars()
                    .flat_map(|next| (!next.is_alphanumeric()).then_some('\\').into_iter().chain([next]))
                    .collect()
            };
            range::<String>(f, lower.as_ref().map(escaped), upper.as_ref().map(escaped))
        }
    }
}

fn comparison<T: fmt::Display>(f: &mut fmt::Formatter<'_>, lower: Bound<T>, upper: Bound<T>) -> fmt::Result {
    match (lower, upper) {
        (Bound::Included(lower), Bound::Unbounded) => write!(f, ">={lower}"),
        (Bound::Excluded(lower), Bound::Unbounded) => write!(f, ">{lower}"),
        (Bound::Unbounded, Bound::Included(upper)) => write!(f, "<={upper}"),
        (Bound::Unbounded, Bound::Excluded(upper)) => write!(f, "<{upper}"),
        (lower, upper) => range(f, lower, upper),
    }
}

fn range<T: fmt::Display>(f: &mut fmt::Formatter<'_>, lower: Bound<T>, upper: Bound<T>) -> fmt::Result {
    match lower {
        Bound::Included(lower) => write!(f, ":[{lower}")?,
        Bound::Excluded(lower) => write!(f, ":{{{lower}")?,
        Bound::Unbounded => f.write_str(":[*")?,
    }
    match upper {
        Bound::Included(upper) => write!(f, " TO {upper}]"),
        Bound::Excluded(upper) => write!(f, " TO {upper}}}"),
        Bound::Unbounded => f.write_str(" TO *]"),
    }
}

impl fmt::Display for Literal {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if self.is_bare() { value(f, &self.text) } else { quoted(f, &self.text) }
    }
}

/// Writes a value, with quotes only if necessary.
fn value(f: &mut fmt::Formatter<'_>, text: &str) -> fmt::Result {
    if is_plain(text) { f.write_str(text) } else { quoted(f, text) }
}

fn is_plain(text: &str) -> bool {
    !text.is_empty() && text.chars().all(is_plain_character)
}

fn is_plain_character(character: char) -> bool {
    character.is_alphanumeric() || matches!(character, '.' | '_' | '-' | '+' | '@')
}

pub(crate) fn quoted(f: &mut fmt::Formatter<'_>, text: &str) -> fmt::Result {
    f.write_char('"')?;
    for character in text.chars() {
        if matches!(character, '"' | '\\') {
            f.write_char('\\')?;
        }
        f.write_char(character)?;
    }
    f.write_char('"')
}

impl fmt::Display for Number {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Int(number) => write!(f, "{number}"),
            // `Debug` keeps the `.0` that distinguishes 1.0 from 1, and writes the shortest digits that
            // round-trip.
            Self::Float(number) => write!(f, "{number:?}"),
        }
    }
}

fn severity(f: &mut fmt::Formatter<'_>, first: Severity, last: Severity) -> fmt::Result {
    if first == Severity::UNSPECIFIED && last > first {
        // The query language has no range that starts at unspecified.
        f.write_str("(severity:unspecified OR ")?;
        severity(f, Severity::TRACE, last)?;
        return f.write_str(")");
    }
    let name = first.name();
    match Severity::range_of_name(name) {
        Some(range) if range == (first, last) => write!(f, "severity:{name}"),
        Some((start, _)) if start == first && last.number() == Severity::MAX => write!(f, "severity>={name}"),
        _ if first == last => write!(f, "severity:{}", first.number()),
        _ => write!(f, "severity:[{} TO {}]", first.number(), last.number()),
    }
}

impl fmt::Display for TimeRange {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match (self.start_ns, self.end_ns) {
            (i64::MIN, i64::MAX) => f.write_str("timestamp:*"),
            (start_ns, i64::MAX) => write!(f, "timestamp>={}", time(start_ns)),
            (i64::MIN, end_ns) => write!(f, "timestamp<{}", time(end_ns)),
            (start_ns, end_ns) => write!(f, "timestamp:[{} TO {}}}", time(start_ns), time(end_ns)),
        }
    }
}

fn time(time_ns: i64) -> Timestamp {
    Timestamp::from_nanosecond(i128::from(time_ns))
        .expect("64-bit nanoseconds end in 2262, jiff's years in 9999")
}
