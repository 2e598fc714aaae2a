//! A view that a caller may read, for languages that ask it in their own way (`logql`).
//!
//! They get rows through it alone, so that the last check of namespaces before rows leave is the same for everybody (NS-2).

use super::asked::let_out_row;
use super::error::NAMESPACES_MAX;
use super::meaning::Meaning;
use super::service::on_query_thread;
use super::{AnswerError, Answers};
use crate::query::{self, FoundRow, Given, Hit, Order, QueryError, RowFilter};
use crate::view::{NamespaceView, View};
use siltstone_core::CallerScope;
use siltstone_core::pattern::PatternHash;
use siltstone_segment::Position;
use std::collections::BTreeSet;
use std::sync::Arc;

/// One version of some namespaces, all of which the caller may read.
pub(crate) struct OpenedView {
    scope: CallerScope,
    names: BTreeSet<String>,
    view: View,
}

impl Answers {
    /// The namespaces that there are and that a caller may read.
    pub(crate) fn readable_namespaces(&self, scope: &CallerScope) -> Vec<String> {
        let manifest = self.views.metadata().manifest();
        let names = manifest.names.iter().map(|(name, _)| AsRef::<str>::as_ref(name));
        names.filter(|name| scope.may_read(name)).map(str::to_owned).collect()
    }

    /// The newest view of these namespaces, of which there may be none.
    pub(crate) async fn open(&self, scope: &CallerScope, names: Vec<String>) -> Result<OpenedView, AnswerError> {
        if names.len() > NAMESPACES_MAX {
            return Err(AnswerError::TooManyNamespaces);
        }
        if !names.is_empty() {
            scope.check_read(names.iter().map(String::as_str))?;
        }
        self.admit(&names, None).await?;
        let view = self.views.open(&names, None).await?;
        Ok(OpenedView { scope: scope.clone(), names: names.into_iter().collect(), view })
    }

    /// The patterns of a view that are nearest to what a text means, by rising hash.
    pub(crate) async fn nearest_patterns(&self, opened: &Arc<OpenedView>, text: &str, count: usize) -> Result<Arc<[PatternHash]>, AnswerError> {
        let meaning = Meaning { text: text.to_owned(), words: None };
        let near = self.near(&opened.view, None, &meaning, false).await?.ok_or(AnswerError::NoModel)?;
        let opened = Arc::clone(opened);
        on_query_thread(move || query::nearest_patterns(&opened.view.namespaces, &near, count).map(Into::into)).await
    }
}

impl OpenedView {
    /// The namespaces that exist. What is counted in them may leave: the scope covers them.
    pub(crate) fn namespaces(&self) -> &[NamespaceView] {
        &self.view.namespaces
    }

    /// The first rows of an order by time, or those that go on behind a row.
    pub(crate) fn find(&self, filter: &RowFilter, order: Order, limit: usize, after: Option<Position>) -> Result<Vec<Hit>, QueryError> {
        let hits = query::find(&self.view.namespaces, filter, order, limit, after.map(|last| Given { rows: 0, last }))?;
        query::prefetch(&self.view.namespaces, &hits);
        Ok(hits)
    }

    /// Whoever looks at rows in parts has room for each of them.
    pub(crate) fn begin_part(&self) {
        self.view.begin_part();
    }

    /// Reads a row that was found here. It may leave.
    pub(crate) fn read(&self, hit: &Hit) -> Result<FoundRow, AnswerError> {
        let mut row = hit.read(&self.view.namespaces)?;
        let is_asked = self.names.contains(&row.entry.namespace);
        let_out_row(&self.scope, is_asked, &mut row, false)?;
        Ok(row)
    }
}
