//! Checks which of the fields and values in a query exist in a view.

use super::{QueryError, RowFilter, in_namespace};
use crate::view::NamespaceView;
use siltstone_query::{Expr, Field, Literal, Predicate};
use siltstone_runtime::usage;
use std::collections::BTreeSet;

/// The maximum number of fields probed for a word, so that a query with no results stays fast.
const PROBED_FIELDS_MAX: usize = 100;

/// Whether an entry has an attribute or a field of this name.
pub fn has_field(views: &[NamespaceView], name: &str) -> Result<bool, QueryError> {
    is_there(views, &Expr::Field(Field::Attribute(name.to_owned()), Predicate::Exists))
}

fn is_there(views: &[NamespaceView], expr: &Expr) -> Result<bool, QueryError> {
    for view in views {
        for source in view.sources() {
            usage::check()?;
            if source.count(expr).map_err(in_namespace(view))? > 0 {
                return Ok(true);
            }
        }
    }
    Ok(false)
}

/// Returns the names of attributes and fields. The list may be incomplete if there are very many.
pub fn field_names(views: &[NamespaceView]) -> Result<BTreeSet<String>, QueryError> {
    let mut names = BTreeSet::new();
    for view in views {
        for source in view.sources() {
            usage::check()?;
            names.append(&mut source.field_names().map_err(in_namespace(view))?);
        }
    }
    Ok(names)
}

/// Returns the first required text or field value of a query that occurs in no entry at all, if any.
pub fn missing_part(views: &[NamespaceView], filter: &RowFilter) -> Result<Option<Expr>, QueryError> {
    let parts = match &filter.expr {
        Expr::And(parts) => parts.as_slice(),
        only => std::slice::from_ref(only),
    };
    for part in parts.iter().filter(|part| matches!(part, Expr::Text(_) | Expr::Field(_, Predicate::Equals(_)))) {
        if !is_there(views, part)? {
            return Ok(Some(part.clone()));
        }
    }
    Ok(None)
}

/// Suggests a replacement for a part that matches nothing: a field whose value is the `written` word, or a value with that prefix or in another case.
pub fn suggest_replacement(views: &[NamespaceView], part: &Expr, written: Option<&str>) -> Result<Option<Expr>, QueryError> {
    let equals = |text: String| Predicate::Equals(Literal::bare(text));
    let candidates: Vec<Expr> = match (part, written) {
        (Expr::Field(field, Predicate::Equals(Literal { text, .. })), _) if !text.is_empty() => {
            let values = [Predicate::Prefix(text.clone()), equals(text.to_uppercase()), equals(text.to_lowercase())];
            values.into_iter().map(|value| Expr::Field(field.clone(), value)).collect()
        }
        (Expr::Text(_), Some(word)) => {
            let attributes = field_names(views)?.into_iter().map(Field::Attribute);
            let fields = [Field::Deployment, Field::Pod, Field::Container].into_iter().chain(attributes).take(PROBED_FIELDS_MAX);
            fields.map(|field| Expr::Field(field, equals(word.to_owned()))).collect()
        }
        _ => Vec::new(),
    };
    for candidate in candidates {
        if is_there(views, &candidate)? {
            return Ok(Some(candidate));
        }
    }
    Ok(None)
}
