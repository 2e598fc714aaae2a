//! Semantic search: embeds the query text with the serving model and opens that model's pattern vectors
//! alongside the view.

use super::resolve::ResolvedQuery;
use super::service::on_query_thread;
use super::validated::ValidatedRequest;
use super::{QueryResponse, SearchEngine, SearchError};
use crate::query::{Collapse, QueryError, RowFilter, SemanticQuery};
use crate::view::{NamespaceView, View};
use siltstone_core::ModelId;
use siltstone_embedder::{StaticModel, query_text};
use siltstone_format::manifest::Manifest;
use siltstone_format::vectors::QueryVector;
use siltstone_query::{Expr, Text};
use siltstone_runtime::usage::{self, WorkContext};
use siltstone_segment::ScoringTerms;
use siltstone_vector::fusion::TextOutcome;
use std::time::Duration;
use tokio::time::Instant;

/// The maximum time that a query waits for pattern vectors.
const WAIT_MAX: Duration = Duration::from_secs(30);
/// The polling interval while waiting.
const WAIT_PAUSE: Duration = Duration::from_millis(100);

/// The target of a semantic search.
#[derive(Clone, Debug)]
pub(super) struct SemanticTarget {
    /// The text to embed.
    pub(super) text: String,
    /// The words of a question, which also contribute to the score. If `None`, the words of the query are
    /// used.
    pub(super) words: Option<Expr>,
}

impl SemanticTarget {
    /// Builds the target for a question, in which every word is optional.
    pub(super) fn of_question(text: &str, words: Vec<String>) -> Self {
        let words = words.into_iter().map(|word| Expr::Text(Text::Term(word))).collect();
        Self { text: text.to_owned(), words: Some(Expr::Or(words).simplify()) }
    }

    /// Describes the ranking for a query plan, given the query's expression. `model` defaults to the serving
    /// model.
    pub(super) fn describe(&self, expr: &Expr, manifest: &Manifest, model: Option<&ModelId>) -> String {
        let words = self.words.as_ref().unwrap_or(expr);
        let model = model.or_else(|| manifest.serving_model().map(|model| &model.id));
        let model = model.map_or("no model is serving yet".to_owned(), |model| format!("model {model}"));
        let way = match ScoringTerms::of(words).is_empty() {
            true => "vectors only: patterns by similarity, the newest rows of each".to_owned(),
            false => format!(
                "words and vectors: the best rows of {words} and of the nearest patterns, by a combined \
                 score"
            ),
        };
        format!("semantic ranking ({model}), {way}")
    }
}

/// Gives up the query's turn, so that other queries run while it waits for vectors.
async fn pause() {
    WorkContext::current().end_turn();
    tokio::time::sleep(WAIT_PAUSE).await;
}

impl SearchEngine {
    /// Runs a semantic search, repeating it if the caller wants to wait for vectors. `waiting` returns the
    /// number of patterns without one in a result.
    pub(super) async fn run_semantic<T, F, W>(
        &self,
        validated: &ValidatedRequest,
        meaning: &SemanticTarget,
        collapse: Option<Collapse>,
        query: F,
        waiting: W,
    ) -> Result<(QueryResponse<T>, View), SearchError>
    where
        T: Send + 'static,
        F: Fn(&[NamespaceView], &RowFilter, &SemanticQuery) -> Result<T, QueryError> + Clone + Send + 'static,
        W: Fn(&T) -> u64,
    {
        let until = Instant::now() + WAIT_MAX;
        loop {
            let view = self.view(validated).await?;
            let Some(near) = self.near(&view, validated.model.as_ref(), meaning, collapse).await? else {
                if validated.wait_pattern_vectors && Instant::now() < until {
                    pause().await;
                    continue;
                }
                return Err(SearchError::NoModel);
            };
            let (model, is_unknown) = (near.model.clone(), near.vector.is_zero());
            let (query, plans, parsed, words) =
                (query.clone(), self.plans.clone(), validated.parsed.clone(), meaning.words.clone());
            let task = on_query_thread(move || {
                let ResolvedQuery { filter, hints, .. } = parsed.read(&view.namespaces, &plans, None)?;
                let near = SemanticQuery { words: words.unwrap_or_else(|| filter.expr.clone()), ..near };
                Ok((query(&view.namespaces, &filter, &near)?, view, hints))
            });
            let (found, view, hints) = task.await?;
            let patterns_waiting = waiting(&found);
            if patterns_waiting == 0 || !validated.wait_pattern_vectors || Instant::now() >= until {
                let mut info = validated.info(&view, hints);
                (info.patterns_waiting, info.model) = (patterns_waiting, Some(model));
                if is_unknown {
                    info.hints.push(
                        "the model knows none of the words in the query, so the order is meaningless; try \
                         different words"
                            .to_owned(),
                    );
                }
                return Ok((QueryResponse { found, info }, view));
            }
            pause().await;
        }
    }

    /// Embeds the target with `model`, or with the view's serving model by default. Returns `None` if no
    /// model is serving yet.
    pub(super) async fn near(
        &self,
        view: &View,
        model: Option<&ModelId>,
        meaning: &SemanticTarget,
        collapse: Option<Collapse>,
    ) -> Result<Option<SemanticQuery>, SearchError> {
        let record = match model {
            None => view.manifest.serving_model(),
            Some(id) => Some(
                view.manifest
                    .models
                    .get(id)
                    .ok_or_else(|| SearchError::UnknownModel { model: id.clone() })?,
            ),
        };
        let Some(record) = record.cloned() else { return Ok(None) };
        let (models, text, model) = (self.models.clone(), meaning.text.clone(), record.id.clone());
        let embedded = usage::spawn_blocking(move || {
            let matcher = StaticModel::built_in_with_id(&record.id).and_then(|model| model.matcher(&text));
            let text = matcher
                .map_or_else(|| query_text(&text), |matcher| matcher.words().collect::<Vec<_>>().join(" "));
            models.get(&record)?.embed(&[&text]).map_err(Into::into)
        });
        let sets = self.views.pattern_vectors_by_namespace(view, &model).await?;
        let vector = embedded
            .await
            .map_err(|_| SearchError::Thread { what: "embed the query" })?
            .map_err(SearchError::Model)?;
        Ok(Some(SemanticQuery {
            model,
            text: meaning.text.clone(),
            outcome: TextOutcome::of(&meaning.text),
            vector: QueryVector::new(&vector),
            sets,
            words: Expr::All,
            collapse,
        }))
    }
}
