//! Deletes the entries that a log query returns. The index finds the candidates, and the evaluator decides
//! what the index cannot.

use super::context::{may_mean, range_of};
use super::narrow::StoredLabels;
use super::tenants::tenant_filter;
use super::{LogQlEngine, LogQlError, OtlpAliases};
use crate::native::{DeleteOutcome, matching_rows};
use crate::plan::logql::labels::{NAMESPACE, StreamInterner};
use crate::query::{self, QueryError, RowFilter};
use crate::view::{LastChunk, NamespaceView};
use siltstone_core::bitmap::Block;
use siltstone_core::{DeleteScope, Entry, RowAddress};
use siltstone_format::manifest::DeletedRows;
use siltstone_logql::{LogQuery, Stage};
use siltstone_query::{Expr, TimeRange};

impl LogQlEngine {
    /// Deletes the entries of one namespace that match a stream selector and line filters.
    pub async fn delete(
        &self,
        scope: &DeleteScope,
        namespace: &str,
        tenants: Option<&[String]>,
        query: LogQuery,
        start_ns: i64,
        end_ns: i64,
    ) -> Result<DeleteOutcome, LogQlError> {
        if query.selector.index.is_some() {
            return Err(LogQlError::DeleteIndex);
        }
        // A line on which a label filter fails passes it, so such a stage would delete unrelated lines.
        if !query.pipeline.stages.iter().all(|stage| matches!(stage, Stage::Line(_))) {
            return Err(LogQlError::DeleteStage);
        }
        let (range, tenants) = (range_of(start_ns, end_ns)?, tenant_filter(tenants));
        Ok(self
            .engine
            .delete_rows(scope, namespace, None, false, move |views| {
                find_rows(views, &query, &tenants, range)
            })
            .await?)
    }
}

fn find_rows(
    views: &[NamespaceView],
    query: &LogQuery,
    tenants: &Expr,
    range: TimeRange,
) -> Result<DeletedRows, QueryError> {
    let Some(view) = views.first().filter(|view| may_mean(&query.selector, view.name())) else {
        return Ok(DeletedRows::default());
    };
    let narrowed = StoredLabels(query::attribute_names(views, range)?.as_ref(), views).narrow(&query.needs());
    let candidates = matching_rows(
        views,
        RowFilter { expr: Expr::And(vec![narrowed.expr, tenants.clone()]).simplify(), range },
    )?;
    if narrowed.is_exact && query.selector.matchers.iter().all(|matcher| matcher.name == NAMESPACE) {
        return Ok(candidates);
    }
    let (mut rows, mut last) = (DeletedRows::default(), LastChunk::default());
    for (chunk, offsets) in candidates.iter() {
        siltstone_runtime::usage::check()?;
        let (mut matches, mut streams) = (Block::EMPTY, StreamInterner::new(OtlpAliases::used_in(query)));
        for offset in offsets.iter() {
            let mut entry = Entry::default();
            view.read_entry(RowAddress::new(chunk, offset.into()), &mut last, &mut entry)?;
            if query.line(&streams.entry_of(entry)).is_some() {
                matches.insert(offset);
            }
        }
        rows.insert(chunk, &matches);
    }
    Ok(rows)
}
