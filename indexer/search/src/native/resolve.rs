//! What a query means on a view: `NAME:VALUE` is a field's value where an entry has such a field, and text where none has. And what is to be said of
//! it.
//!
//! Synchronous, on query threads. What is deliberately not here: both readings of a query (`siltstone_query::names`).

use crate::query::{self, QueryError, RowFilter};
use crate::view::NamespaceView;
use siltstone_core::CallerScope;
use siltstone_format::manifest::Manifest;
use siltstone_query::{Expr, MissingFields, NameSyntax, Query, Text, TimeRange, similar_name, unknown_namespace_hint};
use std::collections::BTreeSet;
use std::sync::Arc;

/// Remarks of one answer at most: who reads more?
const HINTS_MAX: usize = 3;

/// The longest query that a hint repeats.
const REPEATED_MAX: usize = 80;

/// A query as it was written, and the time beside it. Cheap to clone.
#[derive(Clone, Debug)]
pub(super) struct ParsedQuery {
    pub(super) query: Arc<Query>,
    pub(super) range: TimeRange,
}

/// A query as it is meant on a view.
#[derive(Debug)]
pub(super) struct ResolvedQuery {
    pub(super) filter: RowFilter,
    pub(super) hints: Vec<String>,
}

impl ParsedQuery {
    /// Reads the query by what a view has.
    pub(super) fn read(&self, views: &[NamespaceView]) -> Result<ResolvedQuery, QueryError> {
        let missing = self.missing(views)?;
        let mut hints: Vec<String> = self.query.hints.iter().map(|hint| hint.text.clone()).collect();
        if !missing.is_empty() && !views.is_empty() {
            hints.extend(self.query.hints_of_missing(&missing, &query::field_names(views)?));
        }
        hints.truncate(HINTS_MAX);
        Ok(ResolvedQuery { filter: self.filter(MissingFields::ForGood(&missing)), hints })
    }

    /// Reads the query for entries that are still to come.
    pub(super) fn read_ahead(&self, views: &[NamespaceView]) -> Result<RowFilter, QueryError> {
        Ok(self.filter(MissingFields::SoFar(&self.missing(views)?)))
    }

    fn filter(&self, missing: MissingFields<'_>) -> RowFilter {
        RowFilter { expr: self.query.where_missing(missing), range: self.range }
    }

    fn missing(&self, views: &[NamespaceView]) -> Result<BTreeSet<String>, QueryError> {
        let mut missing = BTreeSet::new();
        for name in self.query.fields().collect::<BTreeSet<_>>() {
            if !query::has_field(views, name)? {
                missing.insert(name.to_owned());
            }
        }
        Ok(missing)
    }

    /// What to say where nothing was found and nothing else is said; `may_rank` where an answer by meaning can be had instead.
    pub(super) fn hint_for_empty_result(&self, views: &[NamespaceView], filter: &RowFilter, may_rank: bool) -> Result<Option<String>, QueryError> {
        if views.is_empty() {
            return Ok(None);
        }
        for used in self.query.names.iter().filter(|used| used.written == NameSyntax::AsText) {
            if used.is_read() || query::has_field(views, &used.name)? {
                let text = &self.query.text[used.span.start..used.span.end];
                return Ok(Some(format!("{text} is treated as text; to match the field, write {}:value", used.name)));
            }
        }
        let Some(part) = query::missing_part(views, filter)? else {
            let number = negated_number(&filter.expr);
            return Ok(number.map(|number| format!("-{number} excludes entries that contain {number}; put a pasted log line in double quotes")));
        };
        let written = if let Expr::Text(text) = &part { self.query.written(text) } else { None };
        if let Some(meant) = query::suggest_replacement(views, &part, written)? {
            return Ok(Some(format!("no entry has {part}: did you mean {meant}?")));
        }
        let text = self.query.text.trim();
        let is_short = text.len() <= REPEATED_MAX && !text.contains(['"', '\\', ':']);
        let asked = if is_short { text } else { "…" };
        let by_meaning = if may_rank && matches!(part, Expr::Text(_)) { format!(": near:\"{asked}\" runs a semantic search") } else { String::new() };
        Ok(Some(format!("no entry has {part}{by_meaning}")))
    }
}

/// The number in `-5`, which pasted lines have and which is a NOT here.
fn negated_number(expr: &Expr) -> Option<&str> {
    let Expr::And(parts) = expr else { return None };
    parts.iter().find_map(|part| match part {
        Expr::Not(part) => match part.as_ref() {
            Expr::Text(Text::Term(term)) if term.bytes().all(|byte| byte.is_ascii_digit()) => Some(term.as_str()),
            _ => None,
        },
        _ => None,
    })
}

/// Namespaces that the caller may read and perhaps meant (NS-2: no others are told).
pub(super) fn hints_of_unknown(scope: &CallerScope, manifest: &Manifest, unknown: &[String]) -> Vec<String> {
    let known = || manifest.names.iter().map(|(name, _)| AsRef::<str>::as_ref(name)).filter(|name| scope.may_read(name));
    unknown.iter().filter_map(|name| Some(format!("{}: did you mean {}?", unknown_namespace_hint(name), similar_name(name, known())?))).collect()
}
