//! The elements of arrays: the values of the group key `each(FIELD)`, and the input of numeric functions.

use super::add_amount;
use siltstone_line::json_elements;
use siltstone_query::predicate::{array_elements, parents};
use siltstone_query::{Datum, EntryField, Operation};
use siltstone_segment::{Column, ColumnBuilder, SegmentError};
use std::borrow::Cow;

/// A column has at most this many rows.
const COLUMN_ROWS_MAX: usize = 4_096;

/// Some rows of a column, each with its group.
type GroupedRows = [(u16, u32)];

/// Passes the input of a numeric function to `add`, with a row for each element of an array. `amount` is the
/// operation that computed the column, which leaves arrays as text.
pub(super) fn for_each_amount(
    amount: &Operation,
    column: &Column,
    rows: &GroupedRows,
    add: &mut dyn FnMut(&Column, &GroupedRows) -> Result<(), SegmentError>,
) -> Result<(), SegmentError> {
    let array = |row: u16| column.text(column.code(row)).filter(|text| text.starts_with('['));
    let (arrays, others): (Vec<_>, Vec<_>) = rows.iter().copied().partition(|(row, _)| array(*row).is_some());
    add(column, &others)?;
    let amount = amount.clone().of([Operation::Column(0).of([])]);
    let mut elements = arrays.into_iter().flat_map(|(row, group)| {
        let elements = array(row).and_then(array_elements).unwrap_or_default();
        elements.into_iter().map(move |element| (Datum::of_value(element), group))
    });
    loop {
        let (mut builder, mut rows) = (ColumnBuilder::new(COLUMN_ROWS_MAX), Vec::new());
        for (row, (element, group)) in (0..COLUMN_ROWS_MAX as u16).zip(&mut elements) {
            let code = add_amount(&mut builder, &amount.evaluate(&|_| element.borrowed()));
            builder.set(row, code);
            rows.push((row, group));
        }
        if rows.is_empty() {
            return Ok(());
        }
        add(&builder.finish(), &rows)?;
    }
}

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
        if member.is_empty() && elements.is_empty() && array_elements(text).is_none() {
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
