//! Lets the writer look up ids through views, which every indexer has whatever its roles.

use futures::future::BoxFuture;
use siltstone_core::with_causes;
use siltstone_format::manifest::Manifest;
use siltstone_ingest::{FoundRows, IngestError, RowFinder};
use siltstone_runtime::read::ReadError;
use siltstone_runtime::usage;
use siltstone_search::query::{QueryError, rows_with_values};
use siltstone_search::view::Views;

pub(crate) struct ViewRowFinder(pub(crate) Views);

impl RowFinder for ViewRowFinder {
    fn find<'a>(
        &'a self,
        manifest: &'a Manifest,
        namespace: &'a str,
        attribute: &'static str,
        values: Vec<String>,
    ) -> BoxFuture<'a, FoundRows> {
        let search = async move {
            let view = self.0.open_for_lookup(manifest, namespace);
            let search = move || {
                view.namespaces
                    .first()
                    .map_or(Ok(Vec::new()), |view| rows_with_values(view, attribute, values, None))
            };
            usage::spawn_blocking(search).await.map_err(ReadError::from)?
        };
        let failed = |error: QueryError| IngestError::Lookup {
            namespace: namespace.to_owned(),
            cause: with_causes(&error),
            kind: error.kind(),
        };
        Box::pin(async move { search.await.map_err(failed) })
    }
}
