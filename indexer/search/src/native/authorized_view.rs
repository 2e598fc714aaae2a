//! An authorized view, for LogQL.
//!
//! It can read rows only through this type, so every row passes the same final namespace check (NS-2).

use super::discards::discard_hints;
use super::semantic::SemanticTarget;
use super::service::on_query_thread;
use super::validated::{ValidatedRequest, authorize_row};
use super::{PageToken, QueryRequest, ResponseInfo, SearchEngine, SearchError};
use crate::plan::rank::ByTime;
use crate::query::{self, FoundRow, Hit, QueryError, ResumePoint, RowFilter};
use crate::view::{NamespaceView, StateReservation, View};
use siltstone_core::ReadScope;
use siltstone_core::pattern::PatternHash;
use siltstone_query::TimeRange;
use std::collections::BTreeSet;
use std::sync::Arc;

/// A view of namespaces that the caller may read.
pub(crate) struct AuthorizedView {
    scope: ReadScope,
    names: BTreeSet<String>,
    view: View,
}

/// The validated namespaces, time range and page of a native request whose query is LogQL.
pub(crate) struct RequestBounds(ValidatedRequest);

impl RequestBounds {
    pub(crate) const fn range(&self) -> TimeRange {
        self.0.parsed.range
    }

    /// The time of the first page.
    pub(crate) const fn now_ns(&self) -> i64 {
        self.0.parsed.now_ns
    }

    pub(crate) fn info(&self, opened: &AuthorizedView, hints: Vec<String>) -> ResponseInfo {
        self.0.info(&opened.view, hints)
    }
}

impl SearchEngine {
    /// Validates a request, ignoring its query and its index.
    pub(crate) fn request_bounds(
        &self,
        scope: &ReadScope,
        request: QueryRequest,
        page: Option<PageToken>,
    ) -> Result<RequestBounds, SearchError> {
        let request = QueryRequest { query: String::new(), index: String::new(), ..request };
        let mut validated = self.validated(scope, request, false)?;
        if let Some(page) = page {
            (validated.at_view, validated.parsed.now_ns) = (Some(page.view), page.now_ns);
        }
        Ok(RequestBounds(validated))
    }

    /// Like [`open`](Self::open), for the view that a native search would use.
    pub(crate) async fn open_bounded(
        &self,
        scope: &ReadScope,
        bounds: &RequestBounds,
        index: &str,
    ) -> Result<Arc<AuthorizedView>, SearchError> {
        let mut view = self.view(&bounds.0).await?;
        view.select_index_entries(index)?;
        Ok(Arc::new(AuthorizedView {
            scope: scope.clone(),
            names: bounds.0.names.iter().cloned().collect(),
            view,
        }))
    }

    /// Retains a view for the next page, and returns that page's token.
    pub(crate) fn page_token(
        &self,
        bounds: &RequestBounds,
        opened: &AuthorizedView,
        given: ResumePoint,
    ) -> PageToken {
        self.pages.keep(&opened.view.manifest, &self.clock, self.views.metadata().watch());
        PageToken { view: opened.view.token, now_ns: bounds.now_ns(), given }
    }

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

    /// Reports the entries of a time range that were discarded instead of stored.
    pub(crate) fn discard_hints(&self, range: TimeRange) -> Vec<String> {
        discard_hints(&self.view.manifest, self.names.iter().map(String::as_str), range)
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

    /// Adds computed values to the current part. All namespaces share one reservation.
    pub(crate) fn add_bytes(&self, bytes: usize) -> Result<(), SearchError> {
        Ok(self.view.namespaces.first().map_or(Ok(()), |view| view.add_bytes(bytes))?)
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
        let is_requested = self.names.contains(&*row.entry.namespace);
        authorize_row(&self.scope, is_requested, &mut row, false)?;
        Ok(row)
    }
}
