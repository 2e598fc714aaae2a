//! Evaluates a query on one entry that is not stored yet, with the result that a search would have.

use crate::folded::{FoldedEntry, Prefilter, RequiredText, RequiredTexts};
use siltstone_core::analyze::{AttributeTextPolicy, tokens, unescaped};
use siltstone_core::pattern::{PatternHash, Split, split};
use siltstone_core::{Entry, Severity, Value};
use siltstone_line::{is_access_field, is_timing_field, pattern_of_line};
use siltstone_query::predicate::{has_matching_element, is_matching, parents, verbatim_text};
use siltstone_query::{Expr, Field, ParseOptions, Predicate, Text, built_in_field, from_stored_text, parse};

/// An expression whose clauses know which text they require.
pub(crate) enum Filter {
    And(Vec<Filter>),
    Or(Vec<Filter>),
    Not(Box<Filter>),
    Clause(Expr, RequiredTexts),
}

impl Filter {
    /// Returns the reason if the query cannot be the filter of a rule.
    pub(crate) fn parse(namespace: &str, text: &str, prefilter: &mut Prefilter) -> Result<Self, String> {
        let query =
            parse(&from_stored_text(text), &ParseOptions { now_ns: 0 }).map_err(|error| error.to_string())?;
        let has_time = query.expr.clauses().iter().any(|clause| matches!(clause, Expr::Time(_)));
        if !query.is_only_filter() || query.near.is_some() || has_time {
            return Err("the query must be a filter without stages, subqueries, near: or times".to_owned());
        }
        Ok(Self::of(&query.expr.fold_namespace(namespace), prefilter))
    }

    fn of(expr: &Expr, prefilter: &mut Prefilter) -> Self {
        let mut parts = |parts: &[Expr]| {
            let mut parts = Vec::from_iter(parts.iter().map(|part| Self::of(part, prefilter)));
            parts.sort_by_key(Self::reads_text);
            parts
        };
        match expr {
            Expr::And(all) => Self::And(parts(all)),
            Expr::Or(any) => Self::Or(parts(any)),
            Expr::Not(part) => Self::Not(Box::new(Self::of(part, prefilter))),
            Expr::Boost(part, _) => Self::of(part, prefilter),
            clause => Self::Clause(clause.clone(), prefilter.require(required_by(clause))),
        }
    }

    /// Appends the fields whose absence can make this filter true, each with a filter for their presence.
    pub(crate) fn add_negated_fields(
        &self,
        is_negated: bool,
        prefilter: &mut Prefilter,
        fields: &mut Vec<(String, Self)>,
    ) {
        let is_alias = |part: &Self| {
            matches!(part, Self::Clause(Expr::Field(Field::Attribute(name), _)
                | Expr::FieldOrWords(Field::Attribute(name), _), _) if built_in_field(name).is_some())
        };
        let (name, exists) = match self {
            // `level:error` is the attribute or the severity, and entries need only the latter.
            Self::Or(parts) if !parts.iter().all(is_alias) => {
                let others = parts.iter().filter(|part| !is_alias(part));
                return others.for_each(|part| part.add_negated_fields(is_negated, prefilter, fields));
            }
            Self::And(parts) | Self::Or(parts) => {
                return parts.iter().for_each(|part| part.add_negated_fields(is_negated, prefilter, fields));
            }
            Self::Not(part) => return part.add_negated_fields(!is_negated, prefilter, fields),
            Self::Clause(Expr::Field(field, _) | Expr::FieldOrWords(field, _), _) if is_negated => {
                let name = match field {
                    Field::Deployment => "deployment",
                    Field::Pod => "pod",
                    Field::Container => "container",
                    Field::Attribute(name) => name,
                };
                (name, Expr::Field(field.clone(), Predicate::Exists))
            }
            Self::Clause(Expr::Severity(..), _) if is_negated => (
                "severity",
                Expr::Not(Box::new(Expr::Severity(Severity::UNSPECIFIED, Severity::UNSPECIFIED))),
            ),
            Self::Clause(..) => return,
        };
        if fields.iter().all(|(known, _)| known != name) {
            fields.push((name.to_owned(), Self::of(&exists, prefilter)));
        }
    }

    /// Severities and tags are tested first, because they cost less.
    fn reads_text(&self) -> bool {
        match self {
            Self::Clause(Expr::Field(field, _) | Expr::FieldOrWords(field, _), _) => {
                matches!(field, Field::Attribute(_))
            }
            other => !matches!(other, Self::Clause(Expr::Severity(..), _)),
        }
    }

    /// Most clauses are decided in less time than a call takes.
    #[inline(always)]
    pub(crate) fn is_match(&self, entry: &Entry, folded: &FoldedEntry) -> bool {
        match self {
            Self::Clause(Expr::All, _) => true,
            Self::Clause(Expr::Severity(first, last), _) => {
                (first.number()..=last.number()).contains(&entry.severity.number())
            }
            Self::Clause(clause, required) => {
                // Wildcards and fuzzy words ignore accents.
                let is_unknown = !folded.is_ascii && matches!(clause, Expr::Text(Text::Matching(_)));
                (is_unknown || folded.may_contain(required)) && is_clause_match(clause, entry)
            }
            Self::And(parts) => !has_part(parts, false, entry, folded),
            Self::Or(parts) => has_part(parts, true, entry, folded),
            Self::Not(part) => has_part(std::slice::from_ref(part), false, entry, folded),
        }
    }
}

/// Whether one of the filters has this result.
fn has_part(parts: &[Filter], is_match: bool, entry: &Entry, folded: &FoldedEntry) -> bool {
    parts.iter().any(|part| part.is_match(entry, folded) == is_match)
}

fn required_by(clause: &Expr) -> Vec<RequiredText> {
    let one = |text: &str| RequiredText::any_of([text]);
    match clause {
        Expr::Text(Text::Term(word) | Text::Prefix(word)) => vec![one(word)],
        Expr::Text(Text::Phrase(words)) => words.iter().map(|word| one(word)).collect(),
        Expr::Text(Text::Matching(matcher)) => {
            vec![one(str::from_utf8(matcher.required_text()).unwrap_or(""))]
        }
        Expr::Contains(needle) => vec![one(&needle.text)],
        Expr::Regex(regex) => vec![RequiredText::any_of(regex.required().iter().map(|needle| &*needle.text))],
        Expr::Field(Field::Attribute(name), predicate)
        | Expr::FieldOrWords(Field::Attribute(name), predicate) => {
            let value = if let Predicate::Prefix(prefix) = predicate { Some(&**prefix) } else { None };
            let is_positional = is_access_field(name) || is_timing_field(name);
            let texts = [value.or_else(|| verbatim_text(predicate)), (!is_positional).then_some(name)];
            texts.map(|text| one(text.unwrap_or_default())).into()
        }
        _ => Vec::new(),
    }
}

#[inline(never)]
fn is_clause_match(clause: &Expr, entry: &Entry) -> bool {
    let body = entry.body.as_slice();
    match clause {
        Expr::Text(text) => {
            has_text(body, text)
                || text.may_span_escapes() && unescaped(body).is_some_and(|body| has_text(&body, text))
                || has_prose(entry, None, text)
        }
        Expr::Contains(needle) => {
            let fold = |text: &str| match needle.ignores_case {
                true => text.replace('ſ', "s").replace('\u{212a}', "k").to_ascii_lowercase(),
                false => text.to_owned(),
            };
            body.utf8_chunks().any(|part| fold(part.valid()).contains(&fold(&needle.text)))
        }
        Expr::Regex(regex) => regex.is_match(body),
        Expr::FieldOrWords(field @ Field::Attribute(name), predicate) => {
            has_field(entry, field, predicate)
                || predicate.words().is_some_and(|text| has_prose(entry, Some(name), &text))
        }
        Expr::Field(field, predicate) | Expr::FieldOrWords(field, predicate) => {
            has_field(entry, field, predicate)
        }
        Expr::Patterns(hashes) => {
            let mut unmasked = Split::default();
            split(body, &mut unmasked);
            hashes.contains(&PatternHash::of(unmasked.pattern())) || hashes.contains(&pattern_of_line(body).0)
        }
        // The others are rejected, folded away, decided by the caller or not clauses.
        _ => false,
    }
}

fn has_text(value: &[u8], text: &Text) -> bool {
    // The words are joined, with a space on both sides of each.
    let mut words = String::with_capacity(value.len() + 2) + " ";
    tokens(value, &mut String::new(), |word, _| words.extend([word, " "]));
    let mut each = words.split_ascii_whitespace();
    match text {
        Text::Term(term) => words.contains(&format!(" {term} ")),
        Text::Prefix(prefix) => words.contains(&format!(" {prefix}")),
        Text::Phrase(phrase) => words.contains(&format!(" {} ", phrase.join(" "))),
        Text::Matching(matcher) => each.any(|word| matcher.is_match(word)),
        Text::Span(span) => !span.find(&Vec::from_iter(each.map(str::to_owned))).is_empty(),
    }
}

/// Whether an attribute with prose, or the one with this name, contains the words.
fn has_prose(entry: &Entry, only: Option<&str>, text: &Text) -> bool {
    entry.attributes.iter().filter(|(name, _)| only.is_none_or(|only| only == name)).any(|(name, value)| {
        matches!(value, Value::Str(value) if AttributeTextPolicy::of(name).has(value)
            && has_text(value.as_bytes(), text))
    })
}

fn has_field(entry: &Entry, field: &Field, predicate: &Predicate) -> bool {
    let is_tag_match = |tag: &str| !tag.is_empty() && predicate.matches_text(tag);
    let name = match field {
        Field::Deployment => return is_tag_match(&entry.deployment),
        Field::Pod => return is_tag_match(&entry.pod),
        Field::Container => return is_tag_match(&entry.container),
        Field::Attribute(name) => name,
    };
    std::iter::once((name.as_str(), "")).chain(parents(name)).any(|(name, member)| {
        let accepts = |value: &Value| match value {
            _ if member.is_empty() => is_matching(value, predicate),
            Value::Str(array) => has_matching_element(array, member, predicate),
            _ => false,
        };
        entry.attributes.iter().any(|(own, value)| own == name && accepts(value))
            || siltstone_line::field(&entry.body, name).is_some_and(|value| accepts(&value))
    })
}
