//! Resolves a query against a view, and derives hints. `NAME:VALUE` matches a field if any entry has that
//! field, and is text otherwise.
//!
//! This code is synchronous and may block. Not handled here: the two interpretations themselves
//! (`siltstone_query::names`).

use super::plan_cache::PlanCache;
use crate::query::{self, Order, QueryError, RowFilter};
use crate::view::NamespaceView;
use siltstone_core::ReadScope;
use siltstone_format::manifest::Manifest;
use siltstone_query::names::{built_in_field, unknown_field_hint};
use siltstone_query::{
    EntryField, Expr, Field, MissingFields, NameSyntax, Number, Predicate, QuantityKind, QuantityRange,
    Query, StagedCondition, Text, TimeRange, similar_name, unknown_namespace_hint,
};
use std::collections::BTreeSet;
use std::ops::Bound;
use std::sync::Arc;

/// The maximum number of hints in a result.
const HINTS_MAX: usize = 3;

/// The longest query that a hint repeats.
const REPEATED_MAX: usize = 80;

/// A parsed query and the request's time range. Cheap to clone.
#[derive(Clone, Debug)]
pub(super) struct ParsedQuery {
    pub(super) query: Arc<Query>,
    pub(super) range: TimeRange,
    /// The reference for relative times.
    pub(super) now_ns: i64,
}

/// A query whose names were resolved against a view.
#[derive(Debug)]
pub(super) struct ResolvedQuery {
    pub(super) filter: RowFilter,
    pub(super) hints: Vec<String>,
    /// With the aliases and subqueries of its stages bound.
    pub(super) query: Arc<Query>,
}

impl ParsedQuery {
    /// Resolves the query on a view, which runs its subqueries and `dedup`. With `newest`, the filter is
    /// valid only for that many of the newest entries.
    pub(super) fn read(
        &self,
        views: &[NamespaceView],
        plans: &PlanCache,
        newest: Option<usize>,
    ) -> Result<ResolvedQuery, QueryError> {
        let (mut results, mut hints) = (Vec::new(), Vec::new());
        for subquery in &self.query.subqueries {
            let inner = Self { query: Arc::new(subquery.clone()), ..*self };
            let resolved = inner.read(views, plans, None)?;
            let run = |stages| query::subquery_values(views, &resolved.filter, stages, self.now_ns);
            let (values, skipped) =
                resolved.query.pipeline.as_ref().map(run).transpose()?.unwrap_or_default();
            hints.extend(resolved.hints.into_iter().chain(skipped));
            if values.is_empty() {
                hints.extend(inner.hints_of_stages(views, plans, true)?);
                hints.push("a subquery returned no values".to_owned());
            }
            results.push(values);
        }
        let mut resolved = self.bind(views, plans, results)?.read_names(views, plans)?;
        if let Some(stage) = &resolved.query.dedup {
            resolved.filter = query::dedup(views, resolved.filter, stage, newest)?;
        }
        resolved.hints.extend(hints.into_iter().take(HINTS_MAX));
        Ok(resolved)
    }

    /// Replaces aliases, and adds the results of subqueries.
    pub(super) fn bind(
        &self,
        views: &[NamespaceView],
        plans: &PlanCache,
        results: Vec<Vec<String>>,
    ) -> Result<Self, QueryError> {
        let names = BTreeSet::from_iter(self.query.aliases());
        let missing = plans.missing_fields(views, self.range, names.clone())?;
        let mut aliases = Vec::new();
        for name in names {
            let meant = query::field_of_alias(views, self.range, name, missing.contains(name))?;
            aliases.extend(meant.map(|field| (name.to_owned(), field)));
        }
        let is_complete = aliases.is_empty() && results.is_empty();
        Ok(if is_complete {
            self.clone()
        } else {
            Self { query: Arc::new(self.query.bind(&aliases, results)), ..*self }
        })
    }

    /// Returns hints for the names in stages that no entry has: those of result columns, or else the others.
    pub(super) fn hints_of_stages(
        &self,
        views: &[NamespaceView],
        plans: &PlanCache,
        of_columns: bool,
    ) -> Result<Vec<String>, QueryError> {
        let used =
            self.query.stage_names.iter().filter(|used| used.is_column == of_columns && !used.is_alias());
        let missing =
            plans.missing_fields(views, self.range, used.map(|used| used.name.as_str()).collect())?;
        if missing.is_empty() || views.is_empty() {
            return self.hints_of_aliases(views, plans, of_columns);
        }
        let known = query::field_names(views, query::hint_range(views, self.range))?;
        Ok(missing.iter().take(HINTS_MAX).map(|name| unknown_field_hint(name, &known)).collect())
    }

    /// Returns hints for names such as `time` that are not aliases, although only some entries have them.
    fn hints_of_aliases(
        &self,
        views: &[NamespaceView],
        plans: &PlanCache,
        of_columns: bool,
    ) -> Result<Vec<String>, QueryError> {
        let used =
            self.query.stage_names.iter().filter(|used| used.is_column == of_columns && used.is_alias());
        let names = BTreeSet::from_iter(used.map(|used| used.name.as_str()));
        let aliases = plans.missing_fields(views, self.range, names.iter().copied().collect())?;
        let mut hints = Vec::new();
        for name in names.into_iter().filter(|name| !aliases.contains(*name)) {
            let absent = Expr::Not(Expr::Field(Field::Attribute(name.to_owned()), Predicate::Exists).into());
            if let Some(built_in) = built_in_field(name).filter(|field| *field != EntryField::Body)
                && !query::probe(views, query::hint_range(views, self.range), vec![absent], &|_| true)?
                    .is_empty()
            {
                hints.push(format!("only some entries have the field {name}, but all have {built_in}"));
            }
        }
        Ok(hints)
    }

    /// Returns a hint for a term such as `status = 500`, which is text although the field exists. `status:`
    /// is common in sentences, so it is checked separately.
    fn hint_for_text(&self, views: &[NamespaceView], of_colons: bool) -> Result<Option<String>, QueryError> {
        let used = self.query.names.iter().filter(|used| used.written == NameSyntax::AsText);
        let terms = used.map(|used| (used, &self.query.text[used.span.start..used.span.end]));
        for (used, text) in terms.filter(|(_, text)| text.ends_with(':') == of_colons).take(HINTS_MAX) {
            let sample = query::hint_range(views, self.range.intersect(&self.query.expr.time_bounds()));
            if used.is_read() || query::has_field(views, sample, &used.name)? {
                let value = text.split_once('=').map(|(_, value)| value.trim_matches(['=', ',', ';']));
                let value = value.filter(|value| !value.is_empty()).unwrap_or("value");
                return Ok(Some(format!(
                    "{text} is treated as text; to match the field, write {}:{value}",
                    used.name
                )));
            }
        }
        Ok(None)
    }

    /// Returns a hint for `where want != have` if `have` is a field, and never the value of `want`.
    fn hint_for_value(&self, views: &[NamespaceView]) -> Result<Option<String>, QueryError> {
        let used = self.query.names.iter().filter(|used| used.written == NameSyntax::AsValue);
        for name in used.take(HINTS_MAX).map(|used| &used.name) {
            let is_comparison = |clause: &&Expr| match clause {
                Expr::Field(_, Predicate::Equals(literal)) => literal.text == *name,
                _ => false,
            };
            let comparisons =
                Vec::from_iter(self.query.expr.clauses().into_iter().filter(is_comparison).cloned());
            let sample = query::hint_range(views, self.range);
            if !comparisons.is_empty()
                && query::has_field(views, sample, name)?
                && query::probe(views, sample, comparisons, &|_| true)?.is_empty()
            {
                return Ok(Some(format!(
                    "{name} is compared as a word: write field(\"{name}\") for the field, or \
                     \"{name}\" for the word"
                )));
            }
        }
        Ok(None)
    }

    /// Resolves the query against the fields of a view, without running any part of it.
    pub(super) fn read_names(
        &self,
        views: &[NamespaceView],
        plans: &PlanCache,
    ) -> Result<ResolvedQuery, QueryError> {
        let missing = self.missing(views, plans)?;
        let mut hints: Vec<String> = self.query.hints.iter().map(|hint| hint.text.clone()).collect();
        if !missing.is_empty() && !views.is_empty() {
            hints.extend(self.query.hints_of_missing(
                &missing,
                &query::field_names(views, query::hint_range(views, self.range))?,
            ));
        }
        hints.extend(self.hint_for_text(views, false)?);
        hints.extend(self.hint_for_value(views)?);
        hints.extend(self.hints_of_stages(views, plans, false)?);
        hints.truncate(HINTS_MAX);
        Ok(ResolvedQuery {
            filter: self.filter(MissingFields::ForGood(&missing)),
            hints,
            query: Arc::clone(&self.query),
        })
    }

    /// Resolves the query of a delete, which rejects what a search would guess. An unquoted value matches
    /// only whole values, because shells remove quotes.
    pub(super) fn read_strictly(
        &self,
        views: &[NamespaceView],
        plans: &PlanCache,
    ) -> Result<ResolvedQuery, QueryError> {
        let is_unknown =
            |name: &String| self.query.names.iter().any(|used| used.name == *name && !used.is_read());
        for name in self.missing(views, plans)?.into_iter().filter(is_unknown) {
            let is_named = |clause: &Expr| {
                matches!(clause, Expr::Field(Field::Attribute(other), _)
                    | Expr::FieldOrWords(Field::Attribute(other), _) if *other == name)
            };
            // A delete that failed may have hidden the last entries with the field, and must be repeatable.
            let is_repeated = !negates(&self.query.expr, &is_named, false)
                && views.iter().any(NamespaceView::awaits_purge)
                && query::unpurged_field_names(views, self.range)?.contains(&name);
            if !is_repeated {
                return Err(QueryError::UnknownField { name });
            }
        }
        if let Some(reason) =
            self.hint_for_value(views)?.or(query::tag_hint(views, self.range, &self.query.text)?)
        {
            return Err(QueryError::Ambiguous { reason });
        }
        let hints = Vec::from_iter(self.hint_about_words(views)?);
        let expr = self.query.expr.with_whole_values();
        if negates(&self.query.expr, &|clause| matches!(clause, Expr::FieldOrWords(..)), false) {
            let added =
                Expr::And(vec![expr.clone(), Expr::Not(Box::new(self.query.expr.clone()))]).simplify();
            let filter = RowFilter { expr: added, range: self.range };
            if !query::find(views, &filter, Order::Newest, 1, None)?.is_empty() {
                return Err(QueryError::NegatedWords);
            }
        }
        Ok(ResolvedQuery {
            filter: RowFilter { expr, range: self.range },
            hints,
            query: Arc::clone(&self.query),
        })
    }

    /// Explains why a delete matches other entries than a search for the same query.
    fn hint_about_words(&self, views: &[NamespaceView]) -> Result<Option<String>, QueryError> {
        let unquoted = self.query.expr.clauses().into_iter().filter_map(|clause| match clause {
            Expr::FieldOrWords(field, _) => {
                let only_words = vec![clause.clone(), Expr::Not(Box::new(clause.with_whole_values()))];
                Some((field, Expr::And(only_words)))
            }
            _ => None,
        });
        let (fields, probes): (Vec<_>, Vec<_>) = unquoted.take(HINTS_MAX).unzip();
        if probes.is_empty() {
            return Ok(None);
        }
        let found = query::probe(views, query::hint_range(views, self.range), probes, &|_| true)?;
        Ok(found.first().map(|index| {
            let field = fields[*index];
            format!(
                "a delete compares the whole value of {field}; for words within it, write {field}:\"WORDS\"~0"
            )
        }))
    }

    /// Resolves the query for future entries, which may add fields.
    pub(super) fn read_ahead(
        &self,
        views: &[NamespaceView],
        plans: &PlanCache,
    ) -> Result<RowFilter, QueryError> {
        Ok(self.filter(MissingFields::SoFar(&self.missing(views, plans)?)))
    }

    fn filter(&self, missing: MissingFields<'_>) -> RowFilter {
        RowFilter { expr: self.query.where_missing(missing), range: self.range }
    }

    fn missing(&self, views: &[NamespaceView], plans: &PlanCache) -> Result<BTreeSet<String>, QueryError> {
        plans.missing_fields(
            views,
            self.range.intersect(&self.query.expr.time_bounds()),
            self.query.fields().collect(),
        )
    }

    /// Returns a hint for an empty result. It examines a bounded part of the data, and otherwise repeats at
    /// most the work of the query.
    pub(super) fn hint_for_empty_result(
        &self,
        views: &[NamespaceView],
        filter: &RowFilter,
        may_rank: bool,
    ) -> Result<Option<String>, QueryError> {
        if views.is_empty() {
            return Ok(None);
        }
        let (expr, range) = filter.expr.split_time();
        let range = range.intersect(&filter.range);
        let sample = query::hint_range(views, range);
        if let Some(hint) =
            self.hint_for_text(views, true)?.or(query::tag_hint(views, range, &self.query.text)?)
        {
            return Ok(Some(hint));
        }
        let checked = if sample == TimeRange::ALL
            || query::extent(views).is_none_or(|bounds_ns| range.covers(bounds_ns))
        {
            TimeRange::ALL
        } else {
            range
        };
        let parts = if let Expr::And(parts) = &expr { parts.as_slice() } else { std::slice::from_ref(&expr) };
        for (other, hint) in parts
            .iter()
            .flat_map(|part| other_unit(part).into_iter().chain(formatted_numbers(part)))
            .take(HINTS_MAX)
        {
            if !query::probe(views, sample, vec![other], &|_| true)?.is_empty() {
                return Ok(Some(hint));
            }
        }
        let required: Vec<Expr> = parts
            .iter()
            .filter(|part| {
                matches!(
                    part,
                    Expr::Text(_)
                        | Expr::Field(_, Predicate::Equals(_))
                        | Expr::FieldOrWords(_, Predicate::Equals(_))
                )
            })
            .cloned()
            .collect();
        // For a single part in a large view, the empty result is already the proof.
        let is_known = parts.len() == 1 && sample != TimeRange::ALL;
        let found = query::probe(views, checked, required.clone(), &|_| !is_known)?;
        let Some((_, part)) = required.into_iter().enumerate().find(|(index, _)| !found.contains(index))
        else {
            if expr.staged().any(|condition| matches!(condition, StagedCondition::Computed(_))) {
                let hint = "a computed condition is false for missing values and for other kinds or units: \
                            show its operands with | fields";
                return Ok(Some(hint.to_owned()));
            }
            let number = negated_number(&filter.expr);
            return Ok(number.map(|number| {
                format!(
                    "-{number} excludes entries that contain {number}; put a pasted log line in double \
                     quotes"
                )
            }));
        };
        let subject = if checked == TimeRange::ALL { "no entry" } else { "no entry in the time range" };
        let written = if let Expr::Text(text) = &part { self.query.written(text) } else { None };
        if let Some(meant) = query::suggest_replacement(views, sample, &part, written)? {
            return Ok(Some(format!("{subject} has {part}: did you mean {meant}?")));
        }
        let text = self.query.text.trim();
        let is_short = text.len() <= REPEATED_MAX && !text.contains(['"', '\\', ':', '|']);
        let quoted = if is_short { text } else { "…" };
        let by_meaning = if matches!(part, Expr::Text(Text::Matching(_))) {
            ": it is matched against single words, and line_regex(\"…\") against the whole line".to_owned()
        } else if may_rank && matches!(part, Expr::Text(_)) {
            format!(": near:\"{quoted}\" runs a semantic search")
        } else {
            String::new()
        };
        Ok(Some(format!("{subject} has {part}{by_meaning}")))
    }
}

/// For a comparison with or without a unit of time, returns a condition for the values that it cannot match,
/// and a hint about them.
fn other_unit(part: &Expr) -> Option<(Expr, String)> {
    let Expr::Field(field @ Field::Attribute(_), predicate) = part else { return None };
    let (other, hint) = match predicate {
        Predicate::Range(..) => {
            let durations = QuantityRange::parse("", Bound::Included("1ns"), Bound::Unbounded)?;
            (
                Predicate::Quantity(durations),
                format!("{field} has durations, which need a unit in a comparison: {field}>250ms"),
            )
        }
        Predicate::Quantity(QuantityRange {
            kind: QuantityKind::Duration { named_unit_ns: None }, ..
        }) => {
            let numbers = Predicate::Range(Bound::Excluded(Number::Int(0)), Bound::Unbounded);
            (numbers, format!("{field} has numbers without a unit, which match no duration: {field}>250"))
        }
        _ => return None,
    };
    Some((Expr::Field(field.clone(), other), hint))
}

/// For a comparison of numbers, returns a condition for values that start with a digit but are text, and a
/// hint about them.
fn formatted_numbers(part: &Expr) -> Option<(Expr, String)> {
    let Expr::Field(field @ Field::Attribute(_), Predicate::Range(..)) = part else { return None };
    let digit_first = Predicate::TextRange(Bound::Included("0".to_owned()), Bound::Excluded(":".to_owned()));
    let numbers =
        Expr::Field(field.clone(), Predicate::Range(Bound::Included(Number::Int(0)), Bound::Unbounded));
    let hint = format!(
        "{field} has values that are text and match no comparison, as are numbers with a comma or a unit, \
         such as 1,250.5"
    );
    Some((Expr::And(vec![Expr::Field(field.clone(), digit_first), Expr::Not(Box::new(numbers))]), hint))
}

/// Whether an expression negates one of the clauses that `selects` accepts.
fn negates(expr: &Expr, selects: &dyn Fn(&Expr) -> bool, is_negated: bool) -> bool {
    (is_negated && selects(expr))
        || expr.parts().iter().any(|part| negates(part, selects, is_negated != matches!(expr, Expr::Not(_))))
}

/// Returns the number in `-5`, which is common in pasted lines but means NOT in a query.
fn negated_number(expr: &Expr) -> Option<&str> {
    let Expr::And(parts) = expr else { return None };
    parts.iter().find_map(|part| match part {
        Expr::Not(part) => match part.as_ref() {
            Expr::Text(Text::Term(term)) if term.bytes().all(|byte| byte.is_ascii_digit()) => {
                Some(term.as_str())
            }
            _ => None,
        },
        _ => None,
    })
}

/// Suggests similar namespaces, among those that the caller may read (NS-2).
pub(super) fn hints_of_unknown(scope: &ReadScope, manifest: &Manifest, unknown: &[String]) -> Vec<String> {
    let known = || {
        manifest.names.iter().map(|(name, _)| AsRef::<str>::as_ref(name)).filter(|name| scope.may_read(name))
    };
    unknown
        .iter()
        .filter_map(|name| {
            Some(format!("{}: did you mean {}?", unknown_namespace_hint(name), similar_name(name, known())?))
        })
        .collect()
}
