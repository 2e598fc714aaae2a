//! What a view has of what a query names.

use super::{QueryError, RowFilter, in_namespace};
use crate::view::NamespaceView;
use siltstone_query::{Expr, Field, Literal, Predicate};
use siltstone_runtime::usage;
use std::collections::BTreeSet;

/// Fields that are asked for a word at most: an answer that found nothing should not take long.
const ASKED_MAX: usize = 100;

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

/// The names of attributes and fields. Some may be missing where there are very many.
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

/// The first text or value of a query that no entry has, whatever else the query asks; `None` where each is there, or none must be.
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

/// What entries have instead of a part that none has: a field with the word that was `written`, or a value that begins so or has other capitals.
pub fn meant_instead(views: &[NamespaceView], part: &Expr, written: Option<&str>) -> Result<Option<Expr>, QueryError> {
    let equals = |text: String| Predicate::Equals(Literal::bare(text));
    let candidates: Vec<Expr> = match (part, written) {
        (Expr::Field(field, Predicate::Equals(Literal { text, .. })), _) if !text.is_empty() => {
            let values = [Predicate::Prefix(text.clone()), equals(text.to_uppercase()), equals(text.to_lowercase())];
            values.into_iter().map(|value| Expr::Field(field.clone(), value)).collect()
        }
        (Expr::Text(_), Some(word)) => {
            let attributes = field_names(views)?.into_iter().map(Field::Attribute);
            let fields = [Field::Deployment, Field::Pod, Field::Container].into_iter().chain(attributes).take(ASKED_MAX);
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
