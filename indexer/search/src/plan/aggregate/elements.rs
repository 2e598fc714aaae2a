//! The values of the group key `each(FIELD)`.

use siltstone_line::json_elements;
use siltstone_query::predicate::parents;
use siltstone_query::{Datum, EntryField};
use std::borrow::Cow;

/// Returns the names of the arrays whose objects may have a field, each with the name of the member.
pub(super) fn parents_of(field: &EntryField) -> impl Iterator<Item = (&str, &str)> {
    parents(if let EntryField::Named(name) = field { name } else { "" })
}

/// Returns the distinct elements in the values of a field and of its parents, or one null if there are none.
/// A value that is not an array is its own element.
pub(crate) fn elements_of<'v>(
    field: &EntryField,
    own: Option<&'v str>,
    parents: impl Iterator<Item = Option<&'v str>>,
) -> Vec<Option<Cow<'v, str>>> {
    let mut found = Vec::new();
    for (text, member) in parents.zip(parents_of(field).map(|(_, member)| member)).chain([(own, "")]) {
        let Some(text) = text else { continue };
        let elements = json_elements(text);
        let is_empty_array =
            text.starts_with('[') && text.split(['[', ']', ',', ' ']).all(|part| matches!(part, "" | "null"));
        if member.is_empty() && elements.is_empty() && !is_empty_array {
            found.push(Some(text.into()));
        }
        found.extend(
            elements
                .into_iter()
                .filter(|(name, _)| name == member)
                .map(|(_, value)| Datum::of_value(value).into_text()),
        );
    }
    found.sort_unstable();
    found.dedup();
    found.resize(found.len().max(1), None);
    found
}
