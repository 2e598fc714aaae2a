//! Queries whose result is a table, and `explain --analyze`, which runs a query of either kind.

use super::pages::PartSize;
use super::request::{LIMIT_MAX, limit_of};
use super::service::on_query_thread;
use super::{Explanation, QueryRequest, QueryResponse, ResponseInfo, RowsRequest, SearchEngine, SearchError};
use crate::plan::cell::Cell;
use crate::query::{self, ColumnKind, Table};
use siltstone_core::ReadScope;
use siltstone_query::{ParseOptions, Pipeline, parse};
use siltstone_runtime::usage::WorkContext;
use std::time::Instant;

fn hint_for_empty_aggregate(table: &Table) -> Option<String> {
    let is_empty =
        |column: usize| !table.rows.is_empty() && table.rows.iter().all(|row| row[column] == Cell::Null);
    let mut columns = table.columns.iter().enumerate();
    let (_, column) =
        columns.find(|(index, column)| column.kind == ColumnKind::Aggregate && is_empty(*index))?;
    Some(format!(
        "{} has no value; aggregates use only plain numbers, so for values with a unit, such as 900ms, use sort or LogQL's unwrap",
        column.name
    ))
}

impl SearchEngine {
    /// Runs a query with `stats` or `fields`.
    pub async fn table(
        &self,
        scope: &ReadScope,
        request: RowsRequest,
    ) -> Result<QueryResponse<Table>, SearchError> {
        self.as_query(self.find_table(scope, request)).await
    }

    /// Returns the stages of a query, or `None` if it has none or does not parse.
    #[must_use]
    pub fn pipeline(&self, request: &QueryRequest) -> Option<Pipeline> {
        request
            .query
            .contains('|')
            .then(|| parse(&request.query, &ParseOptions { now_ns: self.clock.now_ns() }).ok()?.pipeline)?
    }

    /// Whether the result of a query is a table instead of whole entries.
    #[must_use]
    pub fn returns_table(&self, request: &QueryRequest) -> bool {
        self.pipeline(request).is_some_and(|pipeline| pipeline.returns_table())
    }

    /// Runs a query, discards its result, and returns its plan with the work of each stage.
    pub async fn analyze(
        &self,
        scope: &ReadScope,
        request: QueryRequest,
    ) -> Result<QueryResponse<Explanation>, SearchError> {
        // The query runs first, because explaining it would warm the caches.
        let started = Instant::now();
        let run = async {
            let info = if self.returns_table(&request) {
                self.find_table(scope, request.clone().into()).await?.info
            } else {
                let (mut reader, info) =
                    self.find(&self.validate_rows_request(scope, request.clone().into(), None)?).await?;
                on_query_thread(move || reader.read(PartSize::ALL)).await?;
                info
            };
            Ok((WorkContext::current().stages(), ResponseInfo { elapsed: started.elapsed(), ..info }))
        };
        let (stages, info) = self.as_query(run).await?;
        let mut found = self.explain(scope, request).await?.found;
        found.plan += &format!("executed in {:.2} ms\n", info.elapsed.as_secs_f64() * 1e3);
        found.plan.extend(stages.iter().map(|stage| format!("  {stage}\n")));
        Ok(QueryResponse { found: Explanation { stages, ..found }, info })
    }

    async fn find_table(
        &self,
        scope: &ReadScope,
        request: RowsRequest,
    ) -> Result<QueryResponse<Table>, SearchError> {
        let limit = if request.limit == 0 { LIMIT_MAX as usize } else { limit_of(request.limit)? };
        let mut rows = self.validate_any_request(scope, request, None)?;
        match rows.validated.use_pipeline() {
            Some(Pipeline::Stats(stats)) => {
                rows.validated.reject_near("aggregate")?;
                rows.validated.reject_entry_vectors("aggregate")?;
                rows.validated.may_rank = false;
                let has_keys = !stats.by.is_empty()
                    && stats
                        .stages
                        .iter()
                        .all(|stage| !matches!(stage, siltstone_query::TableStage::Where(_)));
                let run = move |views: &[_], filter: &_| query::stats(views, filter, &stats, limit);
                let (QueryResponse { found: (found, is_truncated), mut info }, _) = self
                    .query(&rows.validated, run, move |(table, _)| has_keys && table.rows.is_empty())
                    .await?;
                info.hints.extend(hint_for_empty_aggregate(&found));
                Ok(QueryResponse { found, info: ResponseInfo { is_truncated, ..info } })
            }
            Some(Pipeline::Entries(stages)) if !stages.fields.is_empty() => {
                let (reader, info) = self.find(&rows).await?;
                let found = on_query_thread(move || {
                    query::fetch_fields(&reader.view.namespaces, reader.hits.as_slice(), &stages.fields)
                })
                .await?;
                Ok(QueryResponse { found, info: ResponseInfo { elapsed: rows.validated.elapsed(), ..info } })
            }
            _ => Err(SearchError::Stages { what: "return a table for a query without stats or fields" }),
        }
    }
}
