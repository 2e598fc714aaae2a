//! Queries whose result is a table, and `explain --analyze`, which runs a query of either kind.

use super::pages::PartSize;
use super::plan_cache::PlanCache;
use super::request::{LIMIT_MAX, limit_of};
use super::resolve::{ParsedQuery, ResolvedQuery};
use super::service::on_query_thread;
use super::{Explanation, QueryRequest, QueryResponse, ResponseInfo, RowsRequest, SearchEngine, SearchError};
use crate::plan::cell::Cell;
use crate::query::{self, ColumnKind, QueryError, StatsResult, Table};
use crate::view::NamespaceView;
use siltstone_core::ReadScope;
use siltstone_query::{ParseOptions, Pipeline, TableStage, parse};
use siltstone_runtime::usage::WorkContext;
use std::time::Instant;

/// Explains the columns without values. Their names are looked up only then, which saves other queries the
/// time.
fn hints_of_empty_columns(
    views: &[NamespaceView],
    parsed: &ParsedQuery,
    plans: &PlanCache,
    table: &Table,
) -> Result<Vec<String>, QueryError> {
    let has_only = |column: usize, cell: Cell| table.rows.iter().all(|row| row[column] == cell);
    let empty = (0..table.columns.len()).find(|column| has_only(*column, Cell::Null));
    let used = parsed.query.stage_names.len();
    let is_direct = match &parsed.query.pipeline {
        Some(Pipeline::Stats(stats)) => stats.output.len() == stats.column_names().count(),
        _ => used <= table.columns.len(),
    };
    let has_zeros = (0..table.columns.len()).any(|column| has_only(column, Cell::Int(0)));
    let may_lack_alias =
        parsed.query.aliases().next().is_some() && table.rows.iter().any(|row| row.contains(&Cell::Null));
    if is_direct && empty.is_none() && !has_zeros && !may_lack_alias {
        return Ok(Vec::new());
    }
    let mut hints = parsed.hints_of_stages(views, plans, true)?;
    if empty.is_some() {
        hints.extend(query::tag_hint(views, parsed.range, &parsed.query.text)?);
    }
    if let Some(column) = empty.filter(|_| hints.is_empty() && !table.rows.is_empty()) {
        let name = &table.columns[column].name;
        let is_member = table.columns[column].kind == ColumnKind::Group && name.contains('.');
        let advice = if is_member {
            format!("; if it is within an array, group by each({name})")
        } else {
            String::new()
        };
        hints.push(format!("{name} has no value in these entries{advice}"));
    }
    Ok(hints)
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
        let (parsed, plans) = (rows.validated.parsed.clone(), self.plans.clone());
        match rows.validated.use_pipeline() {
            Some(Pipeline::Stats(stats)) => {
                rows.validated.reject_near("aggregate")?;
                rows.validated.reject_entry_vectors("aggregate")?;
                rows.validated.may_rank = false;
                let mut early =
                    stats.stages.iter().take_while(|stage| !matches!(stage, TableStage::Limit(_)));
                let has_keys =
                    !stats.by.is_empty() && !early.any(|stage| matches!(stage, TableStage::Where(_)));
                let run = move |views: &[_], ResolvedQuery { filter, query, .. }: &ResolvedQuery| {
                    let stats =
                        if let Some(Pipeline::Stats(bound)) = &query.pipeline { bound } else { &stats };
                    let mut found = query::stats(views, filter, stats, limit, parsed.now_ns)?;
                    found.hints.extend(hints_of_empty_columns(views, &parsed, &plans, &found.table)?);
                    Ok(found)
                };
                let is_nothing = move |found: &StatsResult| has_keys && found.table.rows.is_empty();
                let (QueryResponse { found, mut info }, _) =
                    self.query_with_stages(&rows.validated, None, run, is_nothing).await?;
                info.hints.extend(found.hints);
                Ok(QueryResponse {
                    found: found.table,
                    info: ResponseInfo { is_truncated: found.is_truncated, ..info },
                })
            }
            Some(Pipeline::Entries(stages)) if !stages.fields.is_empty() => {
                let (reader, mut info) = self.find(&rows).await?;
                let (hints, found) = on_query_thread(move || {
                    let views = &reader.view.namespaces;
                    let table = query::fetch_fields(
                        views,
                        reader.hits.as_slice(),
                        &reader.query.entry_stages().fields,
                    )?;
                    Ok((hints_of_empty_columns(views, &parsed, &plans, &table)?, table))
                })
                .await?;
                info.hints.extend(hints);
                Ok(QueryResponse { found, info: ResponseInfo { elapsed: rows.validated.elapsed(), ..info } })
            }
            _ => Err(SearchError::Stages { what: "return a table for a query without stats or fields" }),
        }
    }
}
