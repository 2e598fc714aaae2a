//! The result of a log query as native rows, which keep their addresses.

use super::LogQlError;
use super::context::LogQlContext;
use super::shard_filters::ShardQuery;
use crate::native::PartSize;
use crate::plan::logql::labels::{StreamInterner, label_name};
use crate::query::FoundRow;
use siltstone_core::Value;
use siltstone_logql::{Entry, LogLine, LogQuery};
use siltstone_query::predicate::is_matching;
use siltstone_query::{TimeRange, highlight};
use siltstone_segment::{RowPosition, TimeOrder};
use std::collections::BTreeMap;

/// Selects one page of a log query's rows.
pub(super) struct RowSelection {
    pub(super) range: TimeRange,
    pub(super) order: TimeOrder,
    pub(super) after: Option<RowPosition>,
    pub(super) limit: usize,
    pub(super) size: PartSize,
    pub(super) highlight: bool,
}

impl LogQlContext {
    /// Returns the selected rows, and whether more follow.
    pub(super) fn rows(
        &self,
        query: &LogQuery,
        selection: &RowSelection,
    ) -> Result<(Vec<FoundRow>, bool), LogQlError> {
        let RowSelection { range, order, after, limit, size, .. } = *selection;
        if ShardQuery::of(query, range)?.is_some() {
            return Err(LogQlError::ShardFilterInSearch);
        }
        let narrowed = self.narrow(&query.needs())?;
        let filter = self.filter_of(&query.selector, &narrowed, range);
        let stages = self.line_program(query, &narrowed);
        let mut streams = StreamInterner::new(self.aliases);
        let (mut rows, mut bytes, mut has_more) = (Vec::new(), 0, false);
        self.for_each_row(&filter, stages.as_ref(), order, after, limit + 1, |mut row| {
            let input = streams.entry_of(row.entry.clone());
            let Some(output) = query.line(&input) else { return Ok(true) };
            let added_bytes =
                output.line.len().saturating_sub(input.line.len()) + output.parsed.memory_bytes();
            apply(&mut row.entry, &input, output);
            if selection.highlight {
                row.highlights = highlight(&narrowed.expr, &row.entry.body, is_matching);
            }
            bytes += (size.bytes_of)(&row);
            has_more = rows.len() == limit || (bytes > size.bytes_max && !rows.is_empty());
            if !has_more {
                self.view.add_bytes(added_bytes)?;
                self.view.keep_part();
                rows.push(row);
            }
            Ok(!has_more)
        })?;
        Ok((rows, has_more))
    }
}

/// Applies the changes of a pipeline to the stored entry. The tags remain, because they locate its context.
fn apply(entry: &mut siltstone_core::Entry, input: &Entry, output: LogLine) {
    // An unchanged body keeps its bytes, even if they are not UTF-8.
    if output.line != input.line {
        entry.body = output.line.into();
    }
    let is_unchanged = |name: &str| {
        output.stream.get(name).or(output.metadata.get(name))
            == input.labels.get(name).or(input.metadata.get(name))
    };
    let stored = std::mem::take(&mut entry.attributes)
        .into_iter()
        .filter(|(name, _)| output.parsed.get(name).is_none() && is_unchanged(&label_name(name)));
    // Clients already show the fields of the body.
    let fields: BTreeMap<String, String> = siltstone_line::fields(&entry.body)
        .into_iter()
        .map(|(name, value)| (label_name(&name).into_owned(), value.to_string()))
        .collect();
    let parsed =
        output.parsed.iter().filter(|(name, value)| fields.get(*name).is_none_or(|field| field != value));
    entry.attributes =
        stored.chain(parsed.map(|(name, value)| (name.to_owned(), Value::Str(value.to_owned())))).collect();
}
