//! Attribute and field names in a query, and how the query is interpreted if no entry has them.
//!
//! `db.go:77` is a source location and `status:500` is a field, but their syntax is the same. `NAME:VALUE` is
//! therefore a field match if any entry has that field, and text otherwise. Not handled here: checking
//! whether a field exists, which the indexer does.

use crate::expr::{Expr, Field, Predicate, Text};
use crate::matcher::MatcherSource;
use crate::parse::{Query, Span, SplitQuery, StageKind, split};
use crate::pipeline::EntryField;
use crate::reserved::ReservedField;
use crate::span::{SpanQuery, SpanWord};
use crate::words::{text_of, tokens_of};
use std::collections::BTreeSet;

/// A name in a query.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct NameUse {
    /// The name.
    pub name: String,
    /// How it is written.
    pub written: NameSyntax,
    /// The span of the name and its value.
    pub span: Span,
}

impl NameUse {
    /// Whether the name is an alias such as `level`, which works regardless of where entries come from.
    #[must_use]
    pub fn is_read(&self) -> bool {
        read_into(&self.name).is_some()
    }
}

/// The name of an attribute or body field that a stage reads.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct StageName {
    /// The name.
    pub name: String,
    /// A quoted name is never an alias.
    pub is_quoted: bool,
    /// Whether it only fills a result column, so that a mistake shows as an empty one.
    pub is_column: bool,
}

impl StageName {
    /// Whether it stands for a built-in field unless an entry has it, as `msg` does.
    #[must_use]
    pub fn is_alias(&self) -> bool {
        !self.is_quoted && built_in_field(&self.name).is_some()
    }
}

/// How a name is written.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum NameSyntax {
    /// `status:500`: a field, or text if no entry has that field.
    Bare,
    /// `"status":500`, `status!=500`: always a field.
    Quoted,
    /// `ms > 250`: a field, or text if no entry has that field. Without the spaces, a comparison is never
    /// text.
    Spaced,
    /// `status=500` in a filter: like [`Bare`](Self::Bare), but a built-in name also refers to the field of a
    /// line.
    Pair,
    /// `status = 500`, `status: 500`: always text, although a field may have been intended.
    AsText,
    /// The `have` of `where want != have`: a value, although a field may have been intended.
    AsValue,
}

impl NameSyntax {
    const fn may_be_field(self) -> bool {
        !matches!(self, Self::AsText | Self::AsValue)
    }
}

/// Fields that no entry has.
#[derive(Clone, Copy, Debug)]
pub enum MissingFields<'a> {
    /// The query covers existing entries, so these names are text.
    ForGood(&'a BTreeSet<String>),
    /// The query covers future entries, which may have these fields, so either interpretation matches.
    SoFar(&'a BTreeSet<String>),
}

/// Other systems' names for Siltstone's built-in fields.
const OTHER_NAMES: [(&str, &str); 16] = [
    ("level", "severity"),
    ("lvl", "severity"),
    ("loglevel", "severity"),
    ("log.level", "severity"),
    ("levelname", "severity"),
    ("severity_text", "severity"),
    ("time", "timestamp"),
    ("@timestamp", "timestamp"),
    ("message", "body"),
    ("msg", "body"),
    ("log", "body"),
    ("app", "deployment"),
    ("k8s.namespace.name", "namespace"),
    ("k8s.deployment.name", "deployment"),
    ("k8s.pod.name", "pod"),
    ("k8s.container.name", "container"),
];

/// Maximum number of clauses listed in one hint.
const NAMED_MAX: usize = 3;

/// Maximum number of names compared with all known names. Generated queries can have thousands.
const EXPLAINED_MAX: usize = 8;

impl Query {
    /// Returns the names that must be looked up to interpret the query.
    pub fn fields(&self) -> impl Iterator<Item = &str> {
        self.names.iter().filter(|used| used.written.may_be_field()).map(|used| used.name.as_str())
    }

    /// Returns the filter with `NAME:VALUE` interpreted as text for the missing fields. A name that is quoted
    /// anywhere in the query is a field everywhere.
    #[must_use]
    pub fn where_missing(&self, missing: MissingFields<'_>) -> Expr {
        let (MissingFields::ForGood(names) | MissingFields::SoFar(names)) = missing;
        let quoted = self.quoted();
        let names: BTreeSet<&str> =
            names.iter().map(String::as_str).filter(|name| !quoted.contains(name)).collect();
        if names.is_empty() {
            return self.expr.clone();
        }
        let spaced = self.names.iter().filter(|used| used.written == NameSyntax::Spaced);
        let spaced: Vec<_> =
            spaced.map(|used| (used.name.as_str(), &self.text[used.span.start..used.span.end])).collect();
        let or_field = matches!(missing, MissingFields::SoFar(_));
        self.expr.map_clauses(&|clause| read_as_text(clause, &names, &spaced, or_field)).simplify()
    }

    /// Returns the original query word for an analyzed text. Field values keep their case and punctuation.
    #[must_use]
    pub fn written(&self, text: &Text) -> Option<&str> {
        let SplitQuery { filter, stages, .. } = split(&self.text);
        let conditions = stages
            .iter()
            .filter(|stage| stage.kind == StageKind::Where)
            .map(|stage| &self.text[stage.keyword.end..stage.end]);
        let mut words = std::iter::once(filter)
            .chain(conditions)
            .flat_map(str::split_whitespace)
            .map(|word| word.trim_matches(['"', '(', ')']));
        words.find(|word| text_of(word).as_ref() == Some(text))
    }

    fn quoted(&self) -> BTreeSet<&str> {
        self.names
            .iter()
            .filter(|used| used.written == NameSyntax::Quoted)
            .map(|used| used.name.as_str())
            .collect()
    }

    /// Returns hints for fields that no entry has. `known` lists the names that exist.
    #[must_use]
    pub fn hints_of_missing(&self, missing: &BTreeSet<String>, known: &BTreeSet<String>) -> Vec<String> {
        let mut hints = Vec::new();
        let mut texts: Vec<&NameUse> = Vec::new();
        let (mut seen, quoted) = (BTreeSet::new(), self.quoted());
        let unknown =
            self.names.iter().filter(|used| used.written.may_be_field() && missing.contains(&used.name));
        for used in unknown.filter(|used| seen.insert(&used.name)).take(EXPLAINED_MAX) {
            if used.name == "_exists_" {
                hints.push(
                    "_exists_ is read as text: FIELD:* matches the entries that have a field".to_owned(),
                );
                continue;
            }
            let meant = meant_name(&used.name, known);
            let is_text = !quoted.contains(used.name.as_str())
                && (used.written == NameSyntax::Spaced || self.is_equality(used));
            match (meant, is_text) {
                (Some(meant), true) => hints.push(format!(
                    "no entry has a field {}, so it is read as text: did you mean {meant}:?",
                    used.name
                )),
                (Some(meant), false) => {
                    hints.push(format!("no entry has a field {}: did you mean {meant}:?", used.name))
                }
                (None, true) => texts.push(used),
                (None, false) => hints.push(format!("no entry has a field {}", used.name)),
            }
        }
        let shown = |used: &&NameUse| self.text[used.span.start..used.span.end].to_owned();
        match texts.as_slice() {
            [] => {}
            [only] => {
                hints.push(format!("{} is read as text: no entry has a field {}", shown(only), only.name))
            }
            several => {
                let named: Vec<String> = several.iter().take(NAMED_MAX).map(shown).collect();
                let more = if several.len() > NAMED_MAX { ", …" } else { "" };
                hints.push(format!("{}{more} are read as text: no entry has such fields", named.join(", ")));
            }
        }
        hints
    }

    fn is_equality(&self, used: &NameUse) -> bool {
        let after = &self.text[used.span.start + used.name.len()..used.span.end];
        // A `where` stage also has `=`, `==` and `!=`.
        let value = [":", "==", "=", "!="].into_iter().find_map(|sign| after.trim_start().strip_prefix(sign));
        let is_span =
            |value: &str| value.starts_with("span_") && value.ends_with(')') || value.contains("\"~");
        value.is_some_and(|value| {
            !value.trim_start().starts_with(['>', '<', '[', '{']) && !value.ends_with('*') && !is_span(value)
        })
    }
}

/// Rewrites `NAME:VALUE` for these names as text or, with `or_field`, as text or field. Comparisons are
/// rewritten only if `spaced` has their text.
fn read_as_text(expr: &Expr, names: &BTreeSet<&str>, spaced: &[(&str, &str)], or_field: bool) -> Expr {
    match expr {
        Expr::Field(Field::Attribute(name), predicate)
        | Expr::FieldOrWords(Field::Attribute(name), predicate)
            if names.contains(name.as_str()) =>
        {
            let words = |written: &str| text_of(written).map(Expr::Text);
            let texts: Vec<Expr> = match predicate {
                Predicate::Equals(literal) => Vec::from_iter(words(&format!("{name}:{}", literal.text))),
                Predicate::Network(network) => Vec::from_iter(words(&format!("{name}:{}", network.as_str()))),
                Predicate::Matches(matcher) => match matcher.source() {
                    MatcherSource::Wildcard(text) if text.ends_with('*') => Vec::new(),
                    // The signs may be operators, as in `ERROR:conn*ion`, or part of a pasted line.
                    MatcherSource::Wildcard(text)
                    | MatcherSource::Regex(text)
                    | MatcherSource::Fuzzy(text, _) => {
                        let parts = tokens_of(name)
                            .into_iter()
                            .map(SpanWord::Term)
                            .chain([SpanWord::Matching(matcher.clone())]);
                        let span = SpanQuery::Near {
                            parts: parts.map(SpanQuery::Word).collect(),
                            slop: 0,
                            is_ordered: true,
                        };
                        words(&format!("{name}:{text}"))
                            .into_iter()
                            .chain([Expr::Text(Text::Span(span))])
                            .collect()
                    }
                },
                Predicate::Range(..) | Predicate::Quantity(_) => spaced
                    .iter()
                    .filter(|(other, _)| other == name)
                    .filter_map(|(_, text)| words(text))
                    .collect(),
                _ => Vec::new(),
            };
            match (!texts.is_empty()).then_some(Expr::Or(texts)) {
                Some(text) if or_field => Expr::Or(vec![expr.clone(), text]),
                Some(text) => text,
                None => expr.clone(),
            }
        }
        other => other.clone(),
    }
}

/// Returns the built-in field that corresponds to another system's name.
fn own_name(name: &str) -> Option<&'static str> {
    let lower = name.to_lowercase();
    OTHER_NAMES.iter().find(|(other, _)| *other == lower).map(|(_, field)| *field)
}

/// Returns the built-in field for a logger's severity or message key. A sender that parses lines moves the
/// value there, and any other leaves it in place, so `level:error` matches either.
pub(crate) fn read_into(name: &str) -> Option<ReservedField> {
    ReservedField::from_name(own_name(name)?)
        .filter(|field| matches!(field, ReservedField::Severity | ReservedField::Body))
}

/// Returns the built-in field into which a sender that parses lines moves a logger's key.
#[must_use]
pub fn built_in_field(name: &str) -> Option<EntryField> {
    Some(EntryField::of_name(own_name(name)?))
        .filter(|field| matches!(field, EntryField::Severity | EntryField::Body | EntryField::Timestamp))
}

/// Returns the hint for a name in a stage that no entry has.
#[must_use]
pub fn unknown_field_hint(name: &str, known: &BTreeSet<String>) -> String {
    let meant = meant_name(name, known).map(|meant| format!(": did you mean {meant}?"));
    format!("no entry has a field {name}{}", meant.unwrap_or_default())
}

/// Suggests the field that an unknown name was probably meant to be.
fn meant_name<'a>(name: &str, known: &'a BTreeSet<String>) -> Option<&'a str> {
    own_name(name).or_else(|| {
        similar_name(
            name,
            ReservedField::NAMES
                .into_iter()
                .chain(known.iter().map(String::as_str).filter(|known| *known != name)),
        )
    })
}

/// The start of every hint about an unknown namespace. Clients use it to avoid repeating a hint that the
/// server has already given.
#[must_use]
pub fn unknown_namespace_hint(name: &str) -> String {
    format!("there is no namespace {name:?}")
}

/// Suggests a similar known name: another spelling (`userId`, `user_id`), a longer name with this suffix
/// (`server.port` for `port`), or one within one or two edits.
#[must_use]
pub fn similar_name<'a, N>(name: &str, known: N) -> Option<&'a str>
where
    N: IntoIterator<Item = &'a str>,
{
    let letters = |name: &str| {
        name.chars()
            .filter(|letter| letter.is_alphanumeric())
            .flat_map(char::to_lowercase)
            .collect::<String>()
    };
    let wanted = letters(name);
    let length = wanted.chars().count();
    // A short name is close to any other. A long one is not typed by hand, and is expensive to compare.
    let edits_max = match length {
        0 => return None,
        ..4 | 65.. => 0,
        4..=5 => 1,
        _ => 2,
    };
    let distance = |other: &str| {
        let found = letters(other);
        if found == wanted {
            return Some(0);
        }
        if other.rsplit_once('.').is_some_and(|(_, end)| letters(end) == wanted) {
            return Some(1);
        }
        let is_as_long = found.chars().count().abs_diff(length) <= edits_max;
        is_as_long.then(|| edits(&wanted, &found)).filter(|edits| *edits <= edits_max).map(|edits| edits + 1)
    };
    known.into_iter().filter_map(|other| Some((distance(other)?, other))).min().map(|(_, name)| name)
}

/// Returns the edit distance, counting substitutions, insertions, deletions and adjacent transpositions.
pub(crate) fn edits(left: &str, right: &str) -> usize {
    let (left, right): (Vec<char>, Vec<char>) = (left.chars().collect(), right.chars().collect());
    // The previous two rows of the table.
    let (mut last, mut before): (Vec<usize>, Vec<usize>) = ((0..=right.len()).collect(), Vec::new());
    for at in 1..=left.len() {
        let mut row = vec![at];
        for other in 1..=right.len() {
            let replaced = last[other - 1] + usize::from(left[at - 1] != right[other - 1]);
            let mut least = replaced.min(last[other] + 1).min(row[other - 1] + 1);
            if at > 1 && other > 1 && left[at - 1] == right[other - 2] && left[at - 2] == right[other - 1] {
                least = least.min(before[other - 2] + 1);
            }
            row.push(least);
        }
        before = std::mem::replace(&mut last, row);
    }
    last[right.len()]
}

#[cfg(test)]
#[path = "names_test.rs"]
mod tests;
