//! The values of a subquery.

use super::{Order, QueryError, RowFilter, fetch_fields, find, find_sorted, stats};
use crate::plan::aggregate::elements_of;
use crate::view::NamespaceView;
use siltstone_query::{EntryField, GroupKey, LIMIT_MAX, Operation, Pipeline, Stats, TableStage};

/// The values are sent to every peer.
const TEXT_BYTES_MAX: usize = 4 << 20;

/// Returns the values of a pipeline's only column, and its hints.
pub(crate) fn subquery_values(
    views: &[NamespaceView],
    filter: &RowFilter,
    pipeline: &Pipeline,
    now_ns: i64,
) -> Result<(Vec<String>, Vec<String>), QueryError> {
    let too_many = |most, items| QueryError::StageLimit { what: "a subquery returns", most, items };
    let aggregate = |stages: &Stats| match stats(views, filter, stages, LIMIT_MAX as usize, now_ns)? {
        found if found.is_truncated => Err(too_many(LIMIT_MAX as usize, "values")),
        found => Ok((found.table, found.hints)),
    };
    let (table, mut hints) = match pipeline {
        Pipeline::Stats(stages) => aggregate(stages)?,
        Pipeline::Entries(stages) => match stages.limit.map(|limit| limit as usize) {
            None => aggregate(&Stats {
                by: stages.fields.iter().cloned().map(GroupKey::Elements).collect(),
                aggregates: Vec::new(),
                computed: Vec::new(),
                stages: vec![TableStage::Where(Operation::Exists.of([Operation::Column(0).of([])]))],
                output: vec![0],
            })?,
            Some(limit) => {
                let hits = match stages.sort.is_empty() {
                    true => find(views, filter, Order::Newest, limit, None)?,
                    false => find_sorted(views, filter, stages.sort.clone(), limit)?,
                };
                (fetch_fields(views, &hits, &stages.fields)?, Vec::new())
            }
        },
    };
    if table.columns.iter().any(|column| column.unit.is_some()) {
        hints.push(
            "a subquery's durations and sizes match only plain numbers of seconds and bytes".to_owned(),
        );
    }
    let mut values = Vec::new();
    for text in table.rows.iter().flatten().map(|cell| cell.datum().into_text()) {
        let elements = elements_of(&EntryField::Body, text.as_deref(), std::iter::empty());
        values.extend(elements.into_iter().flatten().map(String::from));
        if values.len() > LIMIT_MAX as usize {
            return Err(too_many(LIMIT_MAX as usize, "values"));
        }
    }
    if values.iter().map(String::len).sum::<usize>() > TEXT_BYTES_MAX {
        return Err(too_many(TEXT_BYTES_MAX, "bytes"));
    }
    Ok((values, hints))
}
