//! An in-process node, called without a network.

use crate::crash::ledger::{Acknowledged, Request};
use crate::crash::observation::{NamespaceObservation, ObservationRequest, QueryObservation, SeenRow};
use crate::crash::question::Question;
use crate::crash::target::{Target, TargetStats};
use async_trait::async_trait;
use siltstone_core::{CommitToken, NamespaceSet, Principal, WriteScope};
use siltstone_ingest::{IncomingEntry, RequestKey, WritePermissions};
use siltstone_node::Indexer;
use siltstone_query::{ParseOptions, TimeRange};
use siltstone_search::query::{self, Order};
use siltstone_search::view::NamespaceView;

/// Queries with more matches are only counted, because their rows are already fetched by the full scan.
const ROWS_FETCHED_MAX: u64 = 64;

/// The engine of a running node.
pub(crate) struct Engine {
    indexer: Indexer,
    scope: WritePermissions,
}

impl Engine {
    /// The engine of an indexer.
    #[must_use]
    pub(crate) fn new(indexer: Indexer) -> Self {
        Self {
            indexer,
            scope: WriteScope::from_authenticator(Principal("crash".to_owned()), NamespaceSet::All).into(),
        }
    }

    async fn view(
        &self,
        namespace: &str,
        min_commit: Option<CommitToken>,
    ) -> Result<Vec<NamespaceView>, String> {
        let view = self.indexer.views().open(&[namespace.to_owned()], min_commit).await;
        Ok(view.map_err(|error| error.to_string())?.namespaces)
    }
}

#[async_trait]
impl Target for Engine {
    async fn write(&self, request: &Request) -> Result<Acknowledged, String> {
        let key =
            RequestKey { producer: request.producer.clone(), sequence: request.sequence, is_in_order: true };
        let arrivals: Vec<_> =
            request.entries.iter().map(|entry| IncomingEntry::from(entry.clone())).collect();
        let ingest = self.indexer.ingest().map_err(|error| error.to_string())?;
        let receipt =
            ingest.write(&self.scope, Some(key), arrivals).await.map_err(|error| error.to_string())?;
        let rejected = receipt.rejections.len() as u64;
        Ok(Acknowledged {
            accepted: receipt.accepted,
            duplicates: receipt.duplicates,
            rejected,
            token: receipt.token,
        })
    }

    async fn observe(&self, request: ObservationRequest) -> Result<NamespaceObservation, String> {
        let view = self.view(&request.namespace, request.min_commit).await?;
        tokio::task::spawn_blocking(move || observe_view(&view, request))
            .await
            .map_err(|error| format!("read failed: {error}"))?
    }

    async fn count(&self, namespace: &str, min_commit: Option<CommitToken>) -> Result<u64, String> {
        let view = self.view(namespace, min_commit).await?;
        tokio::task::spawn_blocking(move || count(&view, &Question::All))
            .await
            .map_err(|error| format!("count failed: {error}"))?
    }

    async fn figures(&self) -> Result<TargetStats, String> {
        let manifest = self.indexer.views().metadata().manifest();
        // An object records the epoch of the job that wrote it.
        let made_by = |job: &str| match manifest.jobs.get(job) {
            Some(epoch) => {
                manifest.objects.values().filter(|object| object.record.epoch == *epoch).count() as u64
            }
            None => 0,
        };
        Ok(TargetStats {
            seals: made_by("seal"),
            merges: made_by("merge"),
            problems: self.indexer.problems().latest(),
        })
    }

    fn is_one_view(&self) -> bool {
        true
    }
}

fn filter_of(question: &Question) -> Result<query::RowFilter, String> {
    let parsed = siltstone_query::parse(&question.text(), &ParseOptions { now_ns: 0 })
        .map_err(|error| error.render())?;
    Ok(query::RowFilter { expr: parsed.expr, range: TimeRange::ALL })
}

fn count(view: &[NamespaceView], question: &Question) -> Result<u64, String> {
    Ok(query::count(view, &filter_of(question)?).map_err(|error| error.to_string())?.total())
}

fn search(view: &[NamespaceView], question: &Question) -> Result<Vec<SeenRow>, String> {
    let found = query::search(view, &filter_of(question)?, Order::Natural, usize::MAX)
        .map_err(|error| error.to_string())?;
    Ok(found.into_iter().map(|row| SeenRow { address: row.address.as_u64(), entry: row.entry }).collect())
}

fn observe_view(view: &[NamespaceView], request: ObservationRequest) -> Result<NamespaceObservation, String> {
    let rows = search(view, &Question::All)?;
    let count_all = count(view, &Question::All)?;
    let mut results = Vec::with_capacity(request.questions.len());
    for question in request.questions {
        let count = count(view, &question)?;
        let addresses = if count <= ROWS_FETCHED_MAX {
            Some(search(view, &question)?.into_iter().map(|row| row.address).collect())
        } else {
            None
        };
        results.push(QueryObservation { question, count, addresses });
    }
    Ok(NamespaceObservation { namespace: request.namespace, rows, count: count_all, results })
}
