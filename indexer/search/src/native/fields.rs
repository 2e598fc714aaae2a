//! Field names and their most frequent values.

use super::request::limit_of;
use super::resolve::ResolvedQuery;
use super::{QueryRequest, QueryResponse, SearchEngine, SearchError};
use crate::query::{self, ValueCounts};
use siltstone_core::ReadScope;
use siltstone_query::{TimeRange, similar_name};
use std::collections::BTreeSet;

/// The fields that exist in every namespace.
const TAGS: [&str; 5] = ["container", "deployment", "namespace", "pod", "severity"];

/// A request to count rows by the values of a field.
#[derive(Clone, PartialEq, Debug)]
pub struct CountByParams {
    /// The rows to count.
    pub request: QueryRequest,
    /// A tag, an attribute or a field parsed from the body.
    pub field: String,
    /// The maximum number of values; 0 means 20.
    pub limit: u32,
    /// If set, also counts per time step of this width; 0 lets the service choose.
    pub step_ns: Option<i64>,
}

impl SearchEngine {
    /// Returns the most frequent values of a field. All values plus the rows without the field add up to the
    /// total count (CT-1).
    pub async fn count_by(
        &self,
        scope: &ReadScope,
        request: CountByParams,
    ) -> Result<QueryResponse<ValueCounts>, SearchError> {
        self.as_query(async {
            let CountByParams { request, field, limit, step_ns } = request;
            let mut validated = self.validated(scope, request, false)?;
            let stages = validated.parsed.query.entry_stages();
            let is_computed = stages.attributes.iter().any(|column| column.name == field.trim_matches('"'));
            if is_computed && stages.limit.is_none() {
                validated.use_pipeline();
            }
            validated.reject_near("count by a field")?;
            validated.reject_entry_vectors("count by a field")?;
            let (limit, step_ns) =
                (limit_of(limit)?, step_ns.map(u64::try_from).transpose().map_err(|_| SearchError::Step)?);
            let count = move |views: &[_], resolved: &ResolvedQuery| {
                let (filter, stages) = (&resolved.filter, resolved.query.entry_stages());
                let found = query::count_by(views, filter, &field, &stages.attributes, step_ns, limit)?;
                if found.values_total > 0 || found.rows_total == 0 {
                    let hint = query::array_hint(&field, found.values.iter().map(|count| &*count.value));
                    return Ok((found, hint));
                }
                if let Some(hint) = query::tag_hint(views, filter.range, &field)? {
                    return Ok((found, Some(hint)));
                }
                let names = query::field_names(views, query::hint_range(views, filter.range))?;
                let meant = similar_name(&field, names.iter().map(String::as_str).chain(TAGS))
                    .filter(|meant| *meant != field);
                let meant = meant.map(|name| format!(": did you mean {name}?")).unwrap_or_default();
                Ok((found, Some(format!("no matching entry has the field {field:?}{meant}"))))
            };
            let (QueryResponse { found: (found, hint), mut info }, _) =
                self.query_with_stages(&validated, None, count, |(found, _)| found.rows_total == 0).await?;
            info.hints.extend(hint);
            Ok(QueryResponse { found, info })
        })
        .await
    }

    /// Returns the names of tags, attributes and fields parsed from bodies.
    pub async fn fields(
        &self,
        scope: &ReadScope,
        query: QueryRequest,
    ) -> Result<QueryResponse<BTreeSet<String>>, SearchError> {
        self.as_query(async {
            let (mut response, _) = self
                .query(
                    &self.validated(scope, query, false)?,
                    |views, _| query::field_names(views, TimeRange::ALL),
                    |_| false,
                )
                .await?;
            response.found.extend(TAGS.map(str::to_owned));
            Ok(response)
        })
        .await
    }
}
