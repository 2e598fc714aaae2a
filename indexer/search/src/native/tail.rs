//! Live tail. A slow client loses rows and is sent the number dropped, so a tail never blocks the server.

use super::request::LIMIT_MAX;
use super::service::on_query_thread;
use super::validated::ValidatedRequest;
use super::{SearchEngine, SearchError, TailFrame, TailParams};
use crate::query::{self, FoundRow, Order, RowFilter};
use crate::view::{NamespaceView, TailCursor, View};
use rustc_hash::FxHashMap;
use siltstone_core::ReadScope;
use siltstone_format::manifest::{DEFAULT_INDEX, Manifest};
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::mpsc;
use tokio_stream::wrappers::ReceiverStream;

/// The number of frames buffered for a slow client. Further rows are dropped and counted.
const FRAMES_MAX: usize = 64;

/// The minimum interval between checks for new rows. About ten per second feels immediate.
const POLL_INTERVAL: Duration = Duration::from_millis(100);

/// A stream that ends with an error or when the metadata client shuts down. Dropping it cancels the work.
pub type TailStream = ReceiverStream<Result<TailFrame, SearchError>>;

type Frames = mpsc::Sender<Result<TailFrame, SearchError>>;

impl SearchEngine {
    /// Streams matching rows as they arrive, until the stream is dropped.
    ///
    /// # Errors
    /// [`SearchError`] if the request is invalid. Later errors are sent through the stream.
    pub fn tail(&self, scope: &ReadScope, request: TailParams) -> Result<TailStream, SearchError> {
        let TailParams { request, backlog } = request;
        let validated = self.validated(scope, request, false)?;
        validated.reject_near("tail logs")?;
        validated.reject_entry_vectors("tail logs")?;
        if !validated.parsed.query.is_only_filter() {
            return Err(SearchError::Stages {
                what: "tail logs with subqueries, or with stages other than a plain where",
            });
        }
        self.check_cost(&validated)?;
        let (frames, stream) = mpsc::channel(FRAMES_MAX);
        let engine = self.clone();
        tokio::spawn(async move {
            let ended = tokio::select! {
                ended = run(&engine, &validated, backlog.min(LIMIT_MAX) as usize, &frames) => ended,
                () = frames.closed() => Ok(()),
            };
            if let Err(error) = ended {
                // The caller may have disconnected.
                let _ = frames.send(Err(error)).await;
            }
        });
        Ok(ReceiverStream::new(stream))
    }
}

/// Whether a query of a namespace can select an index.
#[must_use]
pub fn is_searched(manifest: &Manifest, namespace: &str, index: &str) -> bool {
    index.is_empty() || index == DEFAULT_INDEX || manifest.indexes.resolve(namespace, index).is_some()
}

async fn run(
    engine: &SearchEngine,
    validated: &ValidatedRequest,
    backlog: usize,
    frames: &Frames,
) -> Result<(), SearchError> {
    let views = &engine.views;
    let mut manifests = views.metadata().watch();
    let mut cursors: FxHashMap<String, TailCursor> = FxHashMap::default();
    // Taken before queueing, so that rows that arrive in the meantime are included.
    let first = views.manifest(validated.min_commit).await?;
    let begun = engine.as_query(async {
        engine.admit(&validated.names, None).await?;
        let view = views.open_at(&first, &validated.names);
        for namespace in &view.namespaces {
            cursors.insert(namespace.name().to_owned(), TailCursor::at_end_of(namespace));
        }
        let view = validated.select_index(view)?;
        let (parsed, plans, highlight) =
            (validated.parsed.clone(), engine.plans.clone(), validated.highlight);
        let read = on_query_thread(move || {
            let filter = parsed.read_ahead(&view.namespaces, &plans)?;
            let mut rows = if backlog > 0 {
                query::search(&view.namespaces, &filter, Order::Newest, backlog)?
            } else {
                Vec::new()
            };
            if highlight {
                for namespace in &view.namespaces {
                    let mut own = rows.iter_mut().filter(|row| row.entry.namespace == namespace.name());
                    own.try_for_each(|row| row.highlight(&filter.expr, namespace))?;
                }
            }
            Ok((filter, rows))
        });
        read.await
    });
    let (filter, mut rows) = begun.await?;
    // A manifest keeps its objects from being deleted, and a tail may run for days.
    drop(first);
    if backlog > 0 {
        rows.reverse();
        validated.authorize_rows(&mut rows, false)?;
        if frames.send(Ok(TailFrame { rows, dropped: 0 })).await.is_err() {
            return Ok(());
        }
    }
    let mut dropped = 0;
    loop {
        if manifests.changed().await.is_err() {
            return Ok(());
        }
        tokio::time::sleep(POLL_INTERVAL).await;
        let manifest = manifests.borrow_and_update().clone();
        let view = views.open_at(&manifest, &validated.names);
        // If the index is later extended to one of these namespaces, the tail must not replay its older
        // entries.
        for namespace in view
            .namespaces
            .iter()
            .filter(|namespace| !is_searched(&manifest, namespace.name(), &validated.index))
        {
            cursors.insert(namespace.name().to_owned(), TailCursor::at_end_of(namespace));
        }
        let View { namespaces, .. } = validated.select_index(view)?;
        for namespace in namespaces {
            let cursor = cursors.remove(namespace.name()).unwrap_or_default();
            let name = namespace.name().to_owned();
            let (mut rows, cursor) = engine
                .as_step(
                    std::slice::from_ref(&name),
                    new_matches(namespace, cursor, &filter, validated.highlight),
                )
                .await?;
            cursors.insert(name, cursor);
            if rows.is_empty() {
                continue;
            }
            validated.authorize_rows(&mut rows, false)?;
            let count = rows.len() as u64;
            match frames.try_send(Ok(TailFrame { rows, dropped })) {
                Ok(()) => dropped = 0,
                Err(mpsc::error::TrySendError::Full(_)) => dropped += count,
                Err(mpsc::error::TrySendError::Closed(_)) => return Ok(()),
            }
        }
    }
}

async fn new_matches(
    view: NamespaceView,
    mut cursor: TailCursor,
    filter: &RowFilter,
    highlight: bool,
) -> Result<(Vec<FoundRow>, TailCursor), SearchError> {
    let expr = filter.for_namespace(view.name());
    let view = Arc::new(view);
    on_query_thread(move || {
        let slices = cursor.advance(&view)?;
        if slices.is_empty() {
            return Ok((Vec::new(), cursor));
        }
        let source = view.scan_leaf(slices);
        let mut rows = query::rows_of(&view, &*source, &expr)?;
        if highlight {
            rows.iter_mut().try_for_each(|row| row.highlight(&expr, &view))?;
        }
        debug_assert!(rows.len() as u64 <= source.row_count(), "CT-1");
        Ok((rows, cursor))
    })
    .await
}
