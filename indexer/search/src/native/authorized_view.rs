//! An authorized view, for LogQL.
//!
//! It can read rows only through this type, so every row passes the same final namespace check (NS-2).

use super::semantic::SemanticTarget;
use super::service::on_query_thread;
use super::validated::authorize_row;
use super::{SearchEngine, SearchError};
use crate::plan::rank::ByTime;
use crate::query::{self, FoundRow, Hit, QueryError, RowFilter};
use crate::view::{NamespaceView, StateReservation, View};
use siltstone_core::ReadScope;
use siltstone_core::pattern::PatternHash;
use std::collections::BTreeSet;
use std::sync::Arc;

/// A view of namespaces that the caller may read.
pub(crate) struct AuthorizedView {
    scope: ReadScope,
    names: BTreeSet<String>,
    view: View,
}

impl SearchEngine {
    /// Returns the existing namespaces that a caller may read.
    pub(crate) fn readable_namespaces(&self, scope: &ReadScope) -> Vec<String> {
        let manifest = self.views.metadata().manifest();
        let names = manifest.names.iter().map(|(name, _)| AsRef::<str>::as_ref(name));
        names.filter(|name| scope.may_read(name)).map(str::to_owned).collect()
    }

    /// Opens the newest view of these namespaces with a named index, or the default one if `index` is empty.
    /// The list may be empty.
    pub(crate) async fn open(
        &self,
        scope: &ReadScope,
        names: Vec<String>,
        index: &str,
    ) -> Result<AuthorizedView, SearchError> {
        if !names.is_empty() {
            scope.check_read(names.iter().map(String::as_str))?;
        }
        self.admit(&names, None).await?;
        let mut view = self.views.open(&names, None).await?;
        view.select_index_entries(index)?;
        Ok(AuthorizedView { scope: scope.clone(), names: names.into_iter().collect(), view })
    }

    /// Returns the patterns of a view that are most similar to a text, sorted by hash.
    pub(crate) async fn nearest_patterns(
        &self,
        opened: &Arc<AuthorizedView>,
        text: &str,
        count: usize,
    ) -> Result<Arc<[PatternHash]>, SearchError> {
        let meaning = SemanticTarget { text: text.to_owned(), words: None };
        let near = self.near(&opened.view, None, &meaning, None).await?.ok_or(SearchError::NoModel)?;
        let opened = Arc::clone(opened);
        on_query_thread(move || {
            query::nearest_patterns(&opened.view.namespaces, &near, count).map(Into::into)
        })
        .await
    }
}

impl AuthorizedView {
    /// The namespaces that exist. The scope covers them, so counts over them may be returned to the caller.
    pub(crate) fn namespaces(&self) -> &[NamespaceView] {
        &self.view.namespaces
    }

    /// The entries that are scanned because the backfill of the index has not reached them.
    pub(crate) fn unindexed_entries(&self) -> u64 {
        self.view.unindexed_entries()
    }

    /// Finds the first rows in time order.
    pub(crate) fn find(&self, filter: &RowFilter, collector: ByTime) -> Result<Vec<Hit>, QueryError> {
        let rows = query::first_rows(&self.view.namespaces, filter, collector)?;
        let hits: Vec<Hit> = rows.into_iter().map(|(place, row)| Hit::new(place, row.address, 0.0)).collect();
        query::prefetch(&self.view.namespaces, &hits);
        Ok(hits)
    }

    /// Resets the memory reservation for a caller that reads rows in parts.
    pub(crate) fn begin_part(&self) {
        self.view.begin_part();
    }

    /// Counts the rows that were read since `begin_part` as retained.
    pub(crate) fn keep_part(&self) {
        self.view.keep_part();
    }

    /// Creates an empty reservation for an intermediate result.
    pub(crate) fn reservation(&self) -> StateReservation {
        self.view.context.reservation()
    }

    /// Reads a row found in this view and authorizes it for the caller.
    pub(crate) fn read(&self, hit: &Hit) -> Result<FoundRow, SearchError> {
        let mut row = hit.read(&self.view.namespaces)?;
        let is_requested = self.names.contains(&row.entry.namespace);
        authorize_row(&self.scope, is_requested, &mut row, false)?;
        Ok(row)
    }
}
