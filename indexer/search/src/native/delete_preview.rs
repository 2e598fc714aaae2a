//! Shows what a delete would remove, so that its user notices a query that matches too much.

use crate::query::{self, Order, QueryError, RowFilter, ValueCounts};
use crate::view::NamespaceView;
use siltstone_core::RowAddress;
use siltstone_format::manifest::DeletedRows;
use siltstone_query::{Expr, Field, StagedCondition};

/// These limits keep a preview within one screen.
const SAMPLES_MAX: usize = 5;
const FIELDS_MAX: usize = 3;
const VALUES_MAX: usize = 10;
const TEXT_BYTES_MAX: usize = 300;

/// A preview of selected matches covers this many of them. Their addresses are sent to every peer.
const ROWS_MAX: usize = 1_000_000;

/// Examples of the entries that a delete matches. Long texts are truncated.
#[derive(Clone, PartialEq, Debug, Default)]
pub struct DeletePreview {
    /// The bodies of the newest entries.
    pub samples: Vec<String>,
    /// The first fields of the query, each with its most frequent values among the entries.
    pub fields: Vec<(String, ValueCounts)>,
}

impl DeletePreview {
    /// `only` are the matches that are deleted, unless all are.
    pub(super) fn of(
        views: &[NamespaceView],
        mut filter: RowFilter,
        only: Option<&DeletedRows>,
    ) -> Result<Self, QueryError> {
        if let Some(rows) = only {
            let addresses = rows.iter().flat_map(|(chunk, offsets)| {
                offsets.iter().map(move |offset| RowAddress::new(chunk, offset.into()))
            });
            let rows = Expr::Staged(StagedCondition::Rows(addresses.take(ROWS_MAX).collect()));
            filter.expr = Expr::And(vec![filter.expr, rows]).simplify();
        }
        let filter = &filter;
        let rows = query::search(views, filter, Order::Newest, SAMPLES_MAX)?;
        let samples = rows.iter().map(|row| truncated(&String::from_utf8_lossy(&row.entry.body))).collect();
        let mut fields: Vec<(String, ValueCounts)> = Vec::new();
        for clause in filter.expr.clauses() {
            let Expr::Field(field, _) = clause else { continue };
            let name = if let Field::Attribute(name) = field { name.clone() } else { field.to_string() };
            if fields.len() < FIELDS_MAX && fields.iter().all(|(known, _)| *known != name) {
                let column =
                    if let Field::Attribute(_) = field { format!("\"{name}\"") } else { name.clone() };
                let mut counts = query::count_by(views, filter, &column, &[], None, VALUES_MAX)?;
                counts.values.iter_mut().for_each(|counted| counted.value = truncated(&counted.value).into());
                fields.push((name, counts));
            }
        }
        Ok(Self { samples, fields })
    }
}

fn truncated(text: &str) -> String {
    let end = text.floor_char_boundary(TEXT_BYTES_MAX);
    format!("{}{}", &text[..end], if end < text.len() { "…" } else { "" })
}
