//! Answers by meaning: the text becomes a vector of the model that serves, and the model's pattern vectors are opened beside the view.

use super::asked::Asked;
use super::reading::Reading;
use super::service::on_query_thread;
use super::{Answer, AnswerError, Answers};
use crate::query::{Near, QueryError, RowFilter};
use crate::view::{NamespaceView, View};
use siltstone_core::ModelId;
use siltstone_embedder::query_text;
use siltstone_format::manifest::Manifest;
use siltstone_format::vectors::QueryVector;
use siltstone_query::{Expr, Text};
use siltstone_runtime::usage::{self, WorkContext};
use siltstone_segment::ScoringTerms;
use siltstone_vector::fusion::Outcome;
use std::time::Duration;
use tokio::time::Instant;

/// How long an answer waits for vectors at most.
const WAIT_MAX: Duration = Duration::from_secs(30);
/// Between two looks.
const WAIT_PAUSE: Duration = Duration::from_millis(100);

/// What rows are to be like.
#[derive(Clone, Debug)]
pub(super) struct Meaning {
    /// In words.
    pub(super) text: String,
    /// Words that rank beside it: those of a question, else those of the query.
    pub(super) words: Option<Expr>,
}

impl Meaning {
    /// A question's: each of its words may be there.
    pub(super) fn of_question(text: &str, words: Vec<String>) -> Self {
        let words = words.into_iter().map(|word| Expr::Text(Text::Term(word))).collect();
        Self { text: text.to_owned(), words: Some(Expr::Or(words).simplify()) }
    }

    /// How it is answered, by a model or by the one that serves, beside a query's expression.
    pub(super) fn describe(&self, expr: &Expr, manifest: &Manifest, model: Option<&ModelId>) -> String {
        let words = self.words.as_ref().unwrap_or(expr);
        let model = model.or_else(|| manifest.serving_model().map(|model| &model.id));
        let model = model.map_or("no model serves yet".to_owned(), |model| format!("model {model}"));
        let way = match ScoringTerms::of(words).is_empty() {
            true => "vectors alone: patterns by likeness, the newest rows of each".to_owned(),
            false => format!("words and vectors: the best rows of {words} and of the nearest patterns, by one score"),
        };
        format!("ranked by meaning ({model}), {way}")
    }
}

/// Others run while a query waits for vectors.
async fn pause() {
    WorkContext::current().end_turn();
    tokio::time::sleep(WAIT_PAUSE).await;
}

impl Answers {
    /// Answers by meaning, again and again where the caller waits for vectors. `waiting` says of an answer how many patterns have none.
    pub(super) async fn ask_near<T, F, W>(
        &self,
        asked: &Asked,
        meaning: &Meaning,
        is_collapsed: bool,
        ask: F,
        waiting: W,
    ) -> Result<(Answer<T>, View), AnswerError>
    where
        T: Send + 'static,
        F: Fn(&[NamespaceView], &RowFilter, &Near) -> Result<T, QueryError> + Clone + Send + 'static,
        W: Fn(&T) -> u64,
    {
        let until = Instant::now() + WAIT_MAX;
        loop {
            let view = self.view(asked).await?;
            let Some(near) = self.near(&view, asked.model.as_ref(), meaning, is_collapsed).await? else {
                if asked.wait_pattern_vectors && Instant::now() < until {
                    pause().await;
                    continue;
                }
                return Err(AnswerError::NoModel);
            };
            let (model, is_unknown) = (near.model.clone(), near.vector.is_zero());
            let (ask, wording, words) = (ask.clone(), asked.wording.clone(), meaning.words.clone());
            let answer = on_query_thread(move || {
                let Reading { filter, hints } = wording.read(&view.namespaces)?;
                let near = Near { words: words.unwrap_or_else(|| filter.expr.clone()), ..near };
                Ok((ask(&view.namespaces, &filter, &near)?, view, hints))
            });
            let (found, view, hints) = answer.await?;
            let patterns_waiting = waiting(&found);
            if patterns_waiting == 0 || !asked.wait_pattern_vectors || Instant::now() >= until {
                let mut info = asked.info(&view, hints);
                (info.patterns_waiting, info.model) = (patterns_waiting, Some(model));
                if is_unknown {
                    info.hints.push("the model knows no word of what is asked: the order says nothing; ask in other words".to_owned());
                }
                return Ok((Answer { found, info }, view));
            }
            pause().await;
        }
    }

    /// What rows are to be like, in the vectors of a model, or of the one that serves at this view; `None` where none does yet.
    pub(super) async fn near(
        &self,
        view: &View,
        model: Option<&ModelId>,
        meaning: &Meaning,
        is_collapsed: bool,
    ) -> Result<Option<Near>, AnswerError> {
        let record = match model {
            None => view.manifest.serving_model(),
            Some(id) => Some(view.manifest.models.get(id).ok_or_else(|| AnswerError::UnknownModel { model: id.clone() })?),
        };
        let Some(record) = record.cloned() else { return Ok(None) };
        let (models, text, model) = (self.models.clone(), query_text(&meaning.text), record.id.clone());
        let embedded = usage::spawn_blocking(move || models.get(&record)?.embed(&[&text]).map_err(Into::into));
        let sets = self.views.pattern_vectors_by_namespace(view, &model).await?;
        let vector = embedded.await.map_err(|_| AnswerError::Thread { what: "rank by meaning" })?.map_err(AnswerError::Model)?;
        Ok(Some(Near { model, outcome: Outcome::of(&meaning.text), vector: QueryVector::new(&vector), sets, words: Expr::All, is_collapsed }))
    }
}
