//! The search service, with one method per request type. Row searches are in `rows`.

use super::pages::RetainedViews;
use super::plan_cache::PlanCache;
use super::request::{LIMIT_DEFAULT, limit_of};
use super::resolve::ResolvedQuery;
use super::short::ShortQueries;
use super::validated::ValidatedRequest;
use super::{Explanation, HistogramParams, PatternsParams, QueryRequest, QueryResponse, SearchError};
use crate::gpu::GpuPool;
use crate::query::{self, Counts, Histogram, PatternRank, Patterns, QueryError, RowFilter};
use crate::view::{NamespaceView, ResolvedNamespaces, View, Views};
use siltstone_core::{Clock, CommitToken, ReadScope};
use siltstone_cost::PodGroup;
use siltstone_query::{Expr, split_stages};
use siltstone_runtime::costs::CostEstimate;
use siltstone_runtime::models::ModelCache;
use siltstone_runtime::usage::{self, UsageTracker, WorkContext};
use std::collections::BTreeSet;
use std::sync::Arc;

/// Executes search requests. Cheap to clone.
#[derive(Clone)]
pub struct SearchEngine {
    pub(super) views: Views,
    pub(super) models: Arc<ModelCache>,
    pub(super) clock: Arc<dyn Clock>,
    pub(super) pages: Arc<RetainedViews>,
    pub(super) plans: Arc<PlanCache>,
    pub(super) short: Arc<ShortQueries>,
    usage: UsageTracker,
    pub(super) gpu_pool: GpuPool,
    /// The pod prices used for cost estimates.
    process: Arc<PodGroup>,
    pub(super) purge_deadline_ms: i64,
}

impl SearchEngine {
    /// Creates a service that queries `views` and embeds with `models`.
    #[must_use]
    pub fn new(views: Views, models: Arc<ModelCache>, clock: Arc<dyn Clock>) -> Self {
        let (pages, plans, short, usage, gpu_pool, process) = Default::default();
        Self { views, models, clock, pages, plans, short, usage, gpu_pool, process, purge_deadline_ms: 0 }
    }

    /// Applies the query limits and usage accounting of a process.
    #[must_use]
    pub fn with_usage(self, usage: UsageTracker) -> Self {
        Self { usage, ..self }
    }

    pub fn priced_as(self, process: &PodGroup) -> Self {
        Self { process: Arc::new(process.clone()), ..self }
    }

    fn estimate(&self, validated: &ValidatedRequest) -> CostEstimate {
        let (manifest, parsed) = (self.views.metadata().manifest(), &validated.parsed);
        // A subquery is another scan, and has its own time conditions.
        let scans = parsed
            .query
            .subqueries
            .iter()
            .fold(parsed.query.expr.clone(), |all, query| Expr::Or(vec![all, query.expr.clone()]));
        CostEstimate::new(
            &manifest,
            &self.process,
            &validated.names,
            &scans,
            parsed.range,
            validated.entry_vectors.is_some(),
        )
    }

    pub(super) fn check_cost(&self, validated: &ValidatedRequest) -> Result<(), SearchError> {
        match validated.max_cost.map(|max| (self.estimate(validated).cost, max)) {
            Some((estimate, max)) if estimate > max => Err(SearchError::MaxCost { estimate, max }),
            _ => Ok(()),
        }
    }

    /// Sets the pool for expensive vector searches.
    #[must_use]
    pub fn with_gpu_pool(self, gpu_pool: GpuPool) -> Self {
        Self { gpu_pool, ..self }
    }

    pub const fn usage(&self) -> &UsageTracker {
        &self.usage
    }

    /// Counts matching rows. The count equals the number of rows that an unlimited search returns (CT-1).
    pub async fn count(
        &self,
        scope: &ReadScope,
        request: QueryRequest,
    ) -> Result<QueryResponse<Counts>, SearchError> {
        self.as_query(async {
            let validated = self.validated(scope, request, false)?;
            validated.reject_near("count")?;
            let entry_vectors = validated.entry_vectors.clone();
            let count = move |views: &[_], filter: &_| match &entry_vectors {
                Some(vectors) => query::count_entry_vectors(views, filter, vectors),
                None => query::count(views, filter),
            };
            Ok(self.query(&validated, count, |counts: &Counts| counts.total() == 0).await?.0)
        })
        .await
    }

    /// Counts matching rows per time step.
    pub async fn histogram(
        &self,
        scope: &ReadScope,
        request: HistogramParams,
    ) -> Result<QueryResponse<Histogram>, SearchError> {
        self.as_query(async {
            let HistogramParams { request, step_ns } = request;
            let validated = self.validated(scope, request, false)?;
            validated.reject_near("build a histogram")?;
            validated.reject_entry_vectors("build a histogram")?;
            let step_ns = u64::try_from(step_ns).map_err(|_| SearchError::Step)?;
            let query = move |views: &[_], filter: &_| query::histogram(views, filter, step_ns);
            let mut response = self.query(&validated, query, |found: &Histogram| found.total == 0).await?.0;
            if step_ns != 0 && response.found.step_ns > step_ns {
                response.info.hints.push(
                    "the requested step would produce too many buckets, so a longer step was used".to_owned(),
                );
            }
            Ok(response)
        })
        .await
    }

    /// Returns the patterns of matching rows: the most frequent, or the most similar to the query for a
    /// semantic search.
    pub async fn patterns(
        &self,
        scope: &ReadScope,
        request: PatternsParams,
    ) -> Result<QueryResponse<Patterns>, SearchError> {
        self.as_query(async {
            let PatternsParams { request, limit, group, rank_by_bytes } = request;
            let validated = self.validated(scope, request, false)?;
            validated.reject_entry_vectors("list patterns")?;
            if rank_by_bytes {
                validated.reject_near("rank patterns by bytes")?;
            }
            validated.reject_staged("list patterns after dedup or a computed condition")?;
            let limit = limit_of(limit)?;
            let (mut response, _) = match &validated.meaning {
                Some(meaning) => {
                    let query = move |views: &[_], filter: &_, near: &_| {
                        query::patterns(views, filter, PatternRank::Similarity(near), limit, group)
                    };
                    self.run_semantic(&validated, meaning, None, query, |found: &Patterns| {
                        found.patterns_waiting
                    })
                    .await?
                }
                None => {
                    let rank = if rank_by_bytes { PatternRank::Bytes } else { PatternRank::Count };
                    let query =
                        move |views: &[_], filter: &_| query::patterns(views, filter, rank, limit, group);
                    self.query(&validated, query, |found: &Patterns| found.rows_total == 0).await?
                }
            };
            if let ungrouped @ 1.. = response.found.patterns_ungrouped {
                let hint = format!(
                    "too many patterns: the last {ungrouped} were not grouped, so counts may be too low; \
                     narrow the query or time range"
                );
                response.info.hints.push(hint);
            }
            for pattern in &mut response.found.patterns {
                validated.authorize_rows(std::slice::from_mut(&mut pattern.example), false)?;
            }
            Ok(response)
        })
        .await
    }

    /// Explains how a query is interpreted and would be executed.
    pub async fn explain(
        &self,
        scope: &ReadScope,
        request: QueryRequest,
    ) -> Result<QueryResponse<Explanation>, SearchError> {
        self.as_query(async {
            let mut validated = self.validated(scope, QueryRequest { max_cost: None, ..request }, true)?;
            let (pipeline, entry_vectors, pool) =
                (validated.use_pipeline(), validated.entry_vectors.clone(), self.gpu_pool.clone());
            let (view, parsed, plans) =
                (self.view(&validated).await?, validated.parsed.clone(), self.plans.clone());
            let explained = on_query_thread(move || {
                let mut reading = parsed.read_names(&view.namespaces, &plans)?;
                reading.filter.expr = reading.filter.expr.without_staged();
                let mut plan = query::explain(&view.namespaces, &reading.filter)?;
                if let Some(vectors) = entry_vectors {
                    plan = format!(
                        "{}\n{plan}",
                        query::explain_entry_vectors(
                            &view.namespaces,
                            &reading.filter,
                            &vectors,
                            LIMIT_DEFAULT as usize,
                            &pool
                        )?
                    );
                }
                Ok((reading, plan, view))
            });
            let (ResolvedQuery { filter, hints, query }, mut plan, view) = explained.await?;
            let mut canonical = filter.expr.to_string();
            if let Some(meaning) = &validated.meaning {
                canonical = format!("near:{:?} {canonical}", meaning.text);
                plan = format!(
                    "{}\n{plan}",
                    meaning.describe(&filter.expr, &view.manifest, validated.model.as_ref())
                );
            }
            let indexes: BTreeSet<String> = view
                .namespaces
                .iter()
                .filter_map(|view| Some(format!("index {}\n", view.index()?.record().name)))
                .collect();
            plan.insert_str(0, &String::from_iter(indexes));
            if pipeline.is_some() || query.is_staged() {
                let pipeline =
                    pipeline.and_then(|pipeline| pipeline.canonical_text()).filter(|_| !query.is_staged());
                let pipeline = pipeline.as_deref().unwrap_or_else(|| split_stages(&query.text).1);
                canonical = format!("{canonical} {pipeline}");
                plan = format!("stages: {pipeline}\n{plan}");
            }
            Ok(QueryResponse {
                found: Explanation {
                    canonical,
                    plan,
                    estimate: self.estimate(&validated),
                    stages: Vec::new(),
                },
                info: validated.info(&view, hints),
            })
        })
        .await
    }

    pub(super) fn validated(
        &self,
        scope: &ReadScope,
        request: QueryRequest,
        may_be_question: bool,
    ) -> Result<ValidatedRequest, SearchError> {
        ValidatedRequest::new(scope, request, may_be_question, self.clock.now_ns())
    }

    /// Runs work as one query, subject to the query limits. Dropping the future cancels it.
    pub(super) async fn as_query<T>(
        &self,
        work: impl Future<Output = Result<T, SearchError>>,
    ) -> Result<T, SearchError> {
        let context = self.usage.query();
        let outcome = context.run(work).await?;
        context.end_turn();
        outcome
    }

    /// Like `as_query`, for one step of a stream. The time between steps does not count toward the query's
    /// limits.
    pub(super) async fn as_step<T>(
        &self,
        names: &[String],
        work: impl Future<Output = Result<T, SearchError>>,
    ) -> Result<T, SearchError> {
        let context = self.usage.query();
        context.share(&self.views.resolve(&self.views.metadata().manifest(), names).shares);
        context.run(work).await?
    }

    /// Waits for `min_commit` before queueing for a turn, so that a waiting query does not occupy a slot.
    pub(super) async fn admit(
        &self,
        names: &[String],
        min_commit: Option<CommitToken>,
    ) -> Result<Arc<ResolvedNamespaces>, SearchError> {
        let context = WorkContext::current();
        let resolved = self.views.resolve(&self.views.manifest(min_commit).await?, names);
        context.share(&resolved.shares);
        context.wait_for_turn().await?;
        Ok(resolved)
    }

    /// Opens the view of the previous page if it is still retained and no delete has followed, and the newest
    /// view otherwise.
    pub(super) async fn view(&self, validated: &ValidatedRequest) -> Result<View, SearchError> {
        WorkContext::current().describe(&validated.parsed.query.text);
        let resolved = self.admit(&validated.names, validated.at_view.or(validated.min_commit)).await?;
        self.check_cost(validated)?;
        if let Some(manifest) = validated
            .at_view
            .and_then(|view| self.pages.get(view))
            .filter(|retained| !self.has_deletes_since(retained, &validated.names))
        {
            return validated.select_index(self.views.open_at(&manifest, &validated.names));
        }
        validated.select_index(self.views.open_resolved(&validated.names, resolved))
    }

    /// Resolves a query on a view, runs it, and returns the result with the view. If `is_nothing` holds for
    /// the result, adds a hint on what to try.
    pub(super) async fn query<T, F, N>(
        &self,
        validated: &ValidatedRequest,
        query: F,
        is_nothing: N,
    ) -> Result<(QueryResponse<T>, View), SearchError>
    where
        T: Send + 'static,
        F: FnOnce(&[NamespaceView], &RowFilter) -> Result<T, QueryError> + Send + 'static,
        N: FnOnce(&T) -> bool + Send + 'static,
    {
        self.query_with_stages(validated, None, |views, resolved| query(views, &resolved.filter), is_nothing)
            .await
    }

    /// Like [`query`](Self::query), for work that applies the resolved stages. With `newest`, it reads
    /// only that many of the newest entries.
    pub(super) async fn query_with_stages<T: Send + 'static>(
        &self,
        validated: &ValidatedRequest,
        newest: Option<usize>,
        query: impl FnOnce(&[NamespaceView], &ResolvedQuery) -> Result<T, QueryError> + Send + 'static,
        is_nothing: impl FnOnce(&T) -> bool + Send + 'static,
    ) -> Result<(QueryResponse<T>, View), SearchError> {
        let view = self.view(validated).await?;
        let (parsed, may_rank) =
            (validated.parsed.clone(), validated.may_rank && view.manifest.serving_model().is_some());
        let plans = self.plans.clone();
        let task = self.short.run(validated.is_short, move || {
            let resolved = parsed.read(&view.namespaces, &plans, newest)?;
            let found = query(&view.namespaces, &resolved)?;
            let ResolvedQuery { filter, mut hints, .. } = resolved;
            if hints.is_empty() && is_nothing(&found) {
                hints.extend(parsed.hint_for_empty_result(&view.namespaces, &filter, may_rank)?);
            }
            Ok((found, view, hints))
        });
        let (found, view, hints) = task.await?;
        let info = validated.info(&view, hints);
        Ok((QueryResponse { found, info }, view))
    }
}

/// Runs work on a thread where fetchers may block.
pub(super) async fn on_query_thread<T, F>(work: F) -> Result<T, SearchError>
where
    T: Send + 'static,
    F: FnOnce() -> Result<T, QueryError> + Send + 'static,
{
    Ok(usage::spawn_blocking(work).await.map_err(|_| SearchError::Thread { what: "run the query" })??)
}
