//! Checks which of the fields and values in a query exist in a view.

use super::{QueryError, RowFilter};
use crate::executor::{execute, execute_on};
use crate::plan::Plan;
use crate::plan::count::Probe;
use crate::plan::schema::Names;
use crate::view::{LeafRef, NamespaceView};
use siltstone_query::names::built_in_field;
use siltstone_query::{EntryField, Expr, Field, Literal, Predicate, SpanQuery, Text, TimeRange};
use std::collections::BTreeSet;

/// The maximum number of fields probed for a word.
const PROBED_FIELDS_MAX: usize = 32;

/// The length of a span id, the shortest common id.
const ID_BYTES_MIN: usize = 16;

/// A hint examines at most this many sealed chunks, so that its cost does not grow with the data. A budget of
/// work, unlike one of time, gives the same hint on every run.
const HINT_CHUNKS_MAX: usize = 256;

/// Returns the indexes of the conditions that at least one row in a time range satisfies, among the leaves
/// that `select` accepts.
pub(crate) fn probe(
    views: &[NamespaceView],
    range: TimeRange,
    conditions: Vec<Expr>,
    select: &dyn Fn(&LeafRef) -> bool,
) -> Result<BTreeSet<usize>, QueryError> {
    execute_on(
        views,
        Plan { filter: RowFilter { expr: Expr::All, range }, collector: Probe(conditions) },
        &|_, leaf| select(leaf),
    )
}

/// Whether an entry in a time range has an attribute or a body field.
pub(crate) fn has_field(views: &[NamespaceView], range: TimeRange, name: &str) -> Result<bool, QueryError> {
    let exists = Expr::Field(Field::Attribute(name.to_owned()), Predicate::Exists);
    Ok(!probe(views, range, vec![exists], &|_| true)?.is_empty())
}

/// Returns what a name such as `msg` stands for, unless that is only the field of this name. Some senders
/// move the message into the body and others do not, so each entry may have either.
pub(crate) fn field_of_alias(
    views: &[NamespaceView],
    range: TimeRange,
    name: &str,
    is_missing: bool,
) -> Result<Option<EntryField>, QueryError> {
    let built_in = built_in_field(name);
    if is_missing || built_in != Some(EntryField::Body) {
        return Ok(built_in.filter(|_| is_missing));
    }
    let absent = Expr::Not(Expr::Field(Field::Attribute(name.to_owned()), Predicate::Exists).into());
    let is_partial = !probe(views, range, vec![absent], &|_| true)?.is_empty();
    Ok(is_partial.then(|| EntryField::Named(name.to_owned()).or_else(EntryField::Body)))
}

/// Returns a hint if a query names a tag that no entry has, although lines have a field of that name.
pub(crate) fn tag_hint(
    views: &[NamespaceView],
    range: TimeRange,
    query: &str,
) -> Result<Option<String>, QueryError> {
    for tag in [Field::Deployment, Field::Pod, Field::Container] {
        let name = tag.to_string();
        if !query.split([' ', ':', '(', ')', ',', '-', '!']).any(|word| word == name) {
            continue;
        }
        let exists = [tag, Field::Attribute(name.clone())].map(|field| Expr::Field(field, Predicate::Exists));
        if probe(views, hint_range(views, range), exists.into(), &|_| true)? == [1].into() {
            return Ok(Some(format!(
                "no entry comes from a {name}, but lines have a field of that name: write \"{name}\" in \
                 quotes"
            )));
        }
    }
    Ok(None)
}

/// Like [`field_names`], with the names that only deleted entries have. They must not be returned (DL-1).
pub(crate) fn unpurged_field_names(
    views: &[NamespaceView],
    range: TimeRange,
) -> Result<BTreeSet<String>, QueryError> {
    Ok(execute(views, Plan { filter: RowFilter { expr: Expr::All, range }, collector: Names::All })?.names)
}

/// Returns the names of attributes and fields in the leaves that overlap a time range. The list may be
/// incomplete if there are very many.
pub fn field_names(views: &[NamespaceView], range: TimeRange) -> Result<BTreeSet<String>, QueryError> {
    let names = unpurged_field_names(views, range)?;
    if !views.iter().any(NamespaceView::awaits_purge) {
        return Ok(names);
    }
    // Leaves also list the names that only deleted rows have (DL-1).
    let exists =
        names.iter().map(|name| Expr::Field(Field::Attribute(name.clone()), Predicate::Exists)).collect();
    let found = probe(views, TimeRange::ALL, exists, &|_| true)?;
    Ok(names
        .into_iter()
        .enumerate()
        .filter(|(index, _)| found.contains(index))
        .map(|(_, name)| name)
        .collect())
}

/// Returns the names of all attributes in the leaves that overlap a time range, or `None` if there are too
/// many.
pub fn attribute_names(
    views: &[NamespaceView],
    range: TimeRange,
) -> Result<Option<BTreeSet<String>>, QueryError> {
    let found =
        execute(views, Plan { filter: RowFilter { expr: Expr::All, range }, collector: Names::Attributes })?;
    Ok((!found.is_incomplete).then_some(found.names))
}

/// Returns the time range from which hints are derived: all time in a small view, and otherwise the newest
/// part of the query's range.
pub(crate) fn hint_range(views: &[NamespaceView], range: TimeRange) -> TimeRange {
    if views.iter().map(|view| view.manifest().totals.chunks_sealed).sum::<u64>() <= HINT_CHUNKS_MAX as u64 {
        return TimeRange::ALL;
    }
    let chunks = views
        .iter()
        .flat_map(|view| view.manifest().sealed_chunks())
        .map(|(_, chunk)| (chunk.timestamp_min_ns, chunk.timestamp_max_ns));
    let mut ends_ns: Vec<i64> =
        chunks.filter(|bounds_ns| range.overlaps(*bounds_ns)).map(|(_, last_ns)| last_ns).collect();
    let older = ends_ns.len().checked_sub(HINT_CHUNKS_MAX);
    TimeRange {
        start_ns: older
            .map_or(range.start_ns, |older| range.start_ns.max(*ends_ns.select_nth_unstable(older).1)),
        ..range
    }
}

/// Returns `field:"value"~0`, which matches the value's words within a longer one.
fn words_within(field: &Field, predicate: &Predicate) -> Option<Expr> {
    let words = match (field, predicate.words()?) {
        (Field::Attribute(_), Text::Term(word)) => vec![word],
        (Field::Attribute(_), Text::Phrase(words)) => words,
        _ => return None,
    };
    Some(Expr::Field(field.clone(), Predicate::Span(SpanQuery::Sloppy(words, 0))))
}

/// Suggests a replacement for a part that matches nothing: a field whose value is the `written` word, or a
/// value with that prefix, with those words or in another case.
pub(crate) fn suggest_replacement(
    views: &[NamespaceView],
    range: TimeRange,
    part: &Expr,
    written: Option<&str>,
) -> Result<Option<Expr>, QueryError> {
    let equals = |text: String| Predicate::Equals(Literal::bare(text));
    let mut candidates: Vec<Expr> = match (part, written) {
        (
            Expr::Field(field, predicate @ Predicate::Equals(Literal { text, .. }))
            | Expr::FieldOrWords(field, predicate @ Predicate::Equals(Literal { text, .. })),
            _,
        ) if !text.is_empty() => {
            let values =
                [Predicate::Prefix(text.clone()), equals(text.to_uppercase()), equals(text.to_lowercase())];
            // Testing a prefix reads the field's values, and a long value is more likely an id that does not
            // exist than an incomplete one.
            let is_id =
                range != TimeRange::ALL && text.len() >= ID_BYTES_MIN && matches!(field, Field::Attribute(_));
            let values = values.into_iter().skip(usize::from(is_id)).filter(|value| value != predicate);
            let mut candidates: Vec<Expr> =
                values.map(|value| Expr::plainly_written(field.clone(), value)).collect();
            if let Some(within) = words_within(field, predicate).filter(|_| !is_id) {
                // Without quotes, the other suggestions match words too, but not as exactly.
                let is_quoted = matches!(part, Expr::Field(..));
                candidates.insert(if is_quoted { 0 } else { candidates.len() }, within);
            }
            candidates
        }
        (Expr::Text(_), Some(word)) => {
            // A field of the body cannot have the value, because the word would then have matched.
            let attributes = attribute_names(views, range)?.into_iter().flatten().map(Field::Attribute);
            let fields = [Field::Deployment, Field::Pod, Field::Container]
                .into_iter()
                .chain(attributes)
                .take(PROBED_FIELDS_MAX);
            fields.map(|field| Expr::plainly_written(field, equals(word.to_owned()))).collect()
        }
        _ => Vec::new(),
    };
    Ok(probe(views, range, candidates.clone(), &|_| true)?
        .first()
        .map(|index| candidates.swap_remove(*index)))
}
