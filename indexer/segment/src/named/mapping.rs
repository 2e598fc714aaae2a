//! A named index as it applies to one namespace, and the meaning of a query in it.

use super::analysis::FieldAnalyzer;
use super::condition::{Condition, DividedFilter, Side};
use super::project::column_names;
use super::words::{MatcherCache, WordTranslator};
use crate::error::SegmentError;
use crate::leaf::ScoringTerms;
use serde::{Deserialize, Serialize};
use siltstone_core::analyze::tokens;
use siltstone_format::manifest::{BODY_FIELD, FieldKind, IndexRecord, KeyPrefix};
use siltstone_query::{Boost, Expr, Field, Literal, Predicate, Text};
use std::collections::BTreeSet;
use std::sync::Arc;

/// How the words of a query are matched.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub enum WordSearch {
    /// In the text fields of the index, by their analyzers.
    Declared,
    /// As in the default index. LogQL needs this, because its filters are exact and use words only to skip
    /// rows.
    Default,
}

/// How the words of a subexpression are used.
#[derive(Clone, Copy)]
struct WordContext {
    boost: Boost,
    /// Whether a single word is dropped if any field ignores it, and not only if all do.
    is_optional: bool,
}

/// The entries and fields of a named index in one namespace.
pub struct IndexMapping {
    record: Arc<IndexRecord>,
    word_search: WordSearch,
    membership: Expr,
    pub(super) text_fields: Vec<FieldAnalyzer>,
    matchers: MatcherCache,
}

impl IndexMapping {
    /// Prepares an index for a namespace.
    #[must_use]
    pub fn new(record: Arc<IndexRecord>, namespace: &str, word_search: WordSearch) -> Self {
        let prefixes = record.definition.prefixes.iter().filter(|prefix| prefix.matches(&[namespace]));
        let membership = Expr::Or(prefixes.map(tags_of).chain([Expr::Nothing]).collect()).simplify();
        let text_fields = record
            .definition
            .text_fields()
            .enumerate()
            .map(|(number, (name, options))| FieldAnalyzer::new(number, name, options));
        Self {
            text_fields: text_fields.collect(),
            record,
            word_search,
            membership,
            matchers: MatcherCache::default(),
        }
    }

    /// The index.
    #[must_use]
    pub const fn record(&self) -> &Arc<IndexRecord> {
        &self.record
    }

    /// How words are matched.
    #[must_use]
    pub const fn word_search(&self) -> WordSearch {
        self.word_search
    }

    /// The condition on tags that selects the entries of the index. [`Expr::All`] if it has the whole
    /// namespace.
    #[must_use]
    pub const fn membership(&self) -> &Expr {
        &self.membership
    }

    /// Returns the terms that score. Leaves of this index expect these, and not the words of the query.
    #[must_use]
    pub fn scoring_terms(&self, expr: &Expr) -> ScoringTerms {
        if self.searched_fields().is_empty() {
            return ScoringTerms::of(expr);
        }
        // Evaluating the filter reports an error.
        self.translate(expr)
            .ok()
            .flatten()
            .map(|condition| ScoringTerms::of(&condition.scored()))
            .unwrap_or_default()
    }

    /// Whether a query has no other conditions than stop words and a time range, so that it would match every
    /// entry.
    #[must_use]
    pub fn has_only_stop_words(&self, expr: &Expr) -> bool {
        matches!(self.translate(&expr.split_time().0), Ok(None))
    }

    /// Returns an expression whose highlights in a body include the inflected forms of the query's words, and
    /// none of its stop words.
    #[must_use]
    pub fn highlight_expr(&self, expr: &Expr, body: &[u8]) -> Expr {
        if self.searched_fields().is_empty() {
            return expr.clone();
        }
        let (terms, mut words) = (self.scoring_terms(expr), BTreeSet::new());
        tokens(body, &mut String::new(), |word, _| {
            if self
                .text_fields
                .iter()
                .filter_map(|field| field.term(word))
                .any(|term| terms.terms().binary_search(&term).is_ok())
            {
                words.insert(word.to_owned());
            }
        });
        fn without_terms(expr: &Expr) -> Expr {
            match expr {
                Expr::And(parts) | Expr::Or(parts) => Expr::Or(parts.iter().map(without_terms).collect()),
                Expr::Boost(part, _) => without_terms(part),
                Expr::Text(Text::Term(_)) | Expr::Not(_) => Expr::Nothing,
                other => other.clone(),
            }
        }
        Expr::Or(
            [without_terms(expr)]
                .into_iter()
                .chain(words.into_iter().map(|word| Expr::Text(Text::Term(word))))
                .collect(),
        )
    }

    pub(super) fn searched_fields(&self) -> &[FieldAnalyzer] {
        if self.word_search == WordSearch::Declared { &self.text_fields } else { &[] }
    }

    pub(super) fn divide(&self, expr: &Expr) -> Result<DividedFilter, SegmentError> {
        let (expr, range) = expr.split_time();
        Ok(DividedFilter::new(self.translate(&expr)?, range, &self.membership))
    }

    /// A word that only some fields ignore is optional among other words, because requiring it would lose the
    /// entries that have it in those fields.
    fn translate(&self, expr: &Expr) -> Result<Option<Condition>, SegmentError> {
        let fields = self.searched_fields();
        let is_kept = |word: &str| fields.iter().all(|field| field.term(word).is_some());
        self.condition(
            expr,
            WordContext { boost: Boost::NONE, is_optional: fields.len() > 1 && has_word(expr, &is_kept) },
        )
    }

    /// Returns `None` for a part that has only stop words, which is then ignored.
    fn condition(&self, expr: &Expr, context: WordContext) -> Result<Option<Condition>, SegmentError> {
        let all = |parts: &[Expr]| {
            parts
                .iter()
                .filter_map(|part| self.condition(part, context).transpose())
                .collect::<Result<Vec<_>, _>>()
        };
        let stored = || Some(Condition::On(Side::Stored, expr.clone()));
        Ok(match expr {
            Expr::And(parts) => Condition::join(all(parts)?, true),
            Expr::Or(parts) => Condition::join(all(parts)?, false),
            Expr::Not(part) => {
                self.condition(part, WordContext { is_optional: false, ..context })?.map(Condition::negated)
            }
            Expr::Boost(part, more) => {
                self.condition(part, WordContext { boost: context.boost.times(*more), ..context })?
            }
            Expr::Text(text) if !self.searched_fields().is_empty() => {
                self.words(self.searched_fields(), text, context)?
            }
            // A declared text field is searched by its words, even with quotes.
            Expr::Field(Field::Attribute(name), predicate)
            | Expr::FieldOrWords(Field::Attribute(name), predicate)
                if name != BODY_FIELD =>
            {
                let text = if let Predicate::Span(span) = predicate {
                    Some(Text::Span(span.clone()))
                } else {
                    predicate.words()
                };
                match (self.searched_fields().iter().find(|field| field.name == *name), text) {
                    (Some(field), Some(text)) => self.words(std::slice::from_ref(field), &text, context)?,
                    _ => self.value(name, predicate).or_else(stored),
                }
            }
            _ => stored(),
        })
    }

    fn words(
        &self,
        fields: &[FieldAnalyzer],
        text: &Text,
        WordContext { boost, is_optional }: WordContext,
    ) -> Result<Option<Condition>, SegmentError> {
        let translated = fields
            .iter()
            .map(|field| WordTranslator { field, matchers: &self.matchers }.text(text))
            .collect::<Result<Vec<_>, _>>()?;
        let any: Vec<Expr> = translated.into_iter().flatten().collect();
        if any.is_empty() || (any.len() < fields.len() && is_optional && matches!(text, Text::Term(_))) {
            return Ok(None);
        }
        let any = Expr::Or(any).simplify();
        Ok(Some(Condition::On(
            Side::Projected,
            if boost == Boost::NONE { any } else { Expr::Boost(Box::new(any), boost) },
        )))
    }

    /// Returns `None` unless a tag or numeric field can evaluate the predicate.
    fn value(&self, name: &str, predicate: &Predicate) -> Option<Condition> {
        match (&self.record.definition.fields.iter().find(|field| field.name == name)?.kind, predicate) {
            (FieldKind::Tag, _)
            | (
                FieldKind::Numeric,
                Predicate::Range(..) | Predicate::Equals(Literal { number: Some(_), .. }),
            ) => {
                let any =
                    column_names(name).map(|column| Expr::Field(Field::Attribute(column), predicate.clone()));
                Some(Condition::On(Side::Projected, Expr::Or(any.into())))
            }
            _ => None,
        }
    }
}

/// Whether an expression searches for a word that is accepted, or for anything else than a single word.
/// Exclusions do not count.
fn has_word(expr: &Expr, accepts: &dyn Fn(&str) -> bool) -> bool {
    match expr {
        Expr::Text(Text::Term(word)) => accepts(word),
        Expr::Text(_) => true,
        Expr::Not(_) => false,
        _ => expr.parts().iter().any(|part| has_word(part, accepts)),
    }
}

/// Returns the condition on the components after the namespace.
fn tags_of(prefix: &KeyPrefix) -> Expr {
    let tags =
        [Field::Deployment, Field::Pod, Field::Container].into_iter().zip(1..).map(|(tag, at)| match prefix
            .whole
            .get(at)
        {
            Some(whole) if whole.is_empty() => Expr::Not(Box::new(Expr::Field(tag, Predicate::Exists))),
            Some(whole) => Expr::Field(tag, Predicate::Equals(Literal::quoted(whole))),
            None if at == prefix.whole.len() && !prefix.partial.is_empty() => {
                Expr::Field(tag, Predicate::Prefix(prefix.partial.clone()))
            }
            None => Expr::All,
        });
    Expr::And(tags.collect())
}
