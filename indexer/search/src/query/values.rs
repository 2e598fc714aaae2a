//! Resolves attribute values, such as entry ids, to row addresses.

use super::QueryError;
use crate::executor::execute;
use crate::plan::values::RowsWithValues;
use crate::plan::{Plan, RowFilter};
use crate::view::NamespaceView;
use siltstone_query::{Expr, TimeRange};
use siltstone_segment::ValueRow;

/// Returns the rows that are not deleted and whose attribute is a string in `values`, which must be sorted.
/// With a range, only the segments and live rows that overlap it are searched.
pub fn rows_with_values(
    view: &NamespaceView,
    attribute: &str,
    values: Vec<String>,
    range: Option<TimeRange>,
) -> Result<Vec<ValueRow>, QueryError> {
    let plan = Plan {
        filter: RowFilter { expr: Expr::All, range: range.unwrap_or(TimeRange::ALL) },
        collector: RowsWithValues { attribute: attribute.to_owned(), values },
    };
    let (mut rows, deleted) = (execute(std::slice::from_ref(view), plan)?, &view.manifest().deleted);
    rows.retain(|(_, address)| !deleted.contains(*address));
    Ok(rows)
}
