//! Restricts a view to a named index. Plans need no knowledge of it: its leaves evaluate their filters as the
//! index defines them.

use super::leaves::LeafRef;
use super::{NamespaceView, View};
use siltstone_format::manifest::{
    DEFAULT_INDEX, IndexRecord, NamespaceManifest, SegmentCoverage, SegmentRecord,
};
use siltstone_query::Expr;
use siltstone_runtime::read::ReadError;
use siltstone_segment::{IndexMapping, ScoringTerms, WordSearch};
use std::sync::Arc;

/// The most characters of an unknown name that an error repeats.
const NAME_ECHO_MAX: usize = 256;

/// The named index through which a leaf is searched.
#[derive(Clone)]
pub(crate) struct LeafIndex {
    pub(super) mapping: Arc<IndexMapping>,
    /// The index's segment for the leaf. Without one, the rows are scanned.
    pub(super) segment: Option<Arc<SegmentRecord>>,
    /// Whether the backfill has yet to reach the leaf.
    is_queued: bool,
}

impl View {
    /// Makes all plans use a named index, and removes the namespaces that it does not subscribe to. The empty
    /// name is the default index.
    pub fn select_index(&mut self, name: &str) -> Result<(), ReadError> {
        self.select(name, WordSearch::Declared)
    }

    /// Like [`select_index`](Self::select_index), but words are matched as in the default index, which LogQL
    /// relies on.
    pub fn select_index_entries(&mut self, name: &str) -> Result<(), ReadError> {
        self.select(name, WordSearch::Default)
    }

    fn select(&mut self, name: &str, word_search: WordSearch) -> Result<(), ReadError> {
        if name.is_empty() || name == DEFAULT_INDEX {
            return Ok(());
        }
        let (catalog, is_empty) =
            (&self.manifest.indexes, self.namespaces.is_empty() && self.unknown.is_empty());
        self.namespaces.retain_mut(|view| {
            catalog.resolve(view.name(), name).map(|index| view.use_index(index, word_search)).is_some()
        });
        self.stats =
            super::SearchStats::of(self.namespaces.iter().map(|view| (view.manifest(), view.live_rows)));
        if is_empty
            || !self.namespaces.is_empty()
            || self.unknown.iter().any(|namespace| catalog.resolve(namespace, name).is_some())
        {
            return Ok(());
        }
        Err(ReadError::UnknownIndex { name: name.chars().take(NAME_ECHO_MAX).collect() })
    }

    /// The number of sealed entries that are scanned because the backfill of the selected index has not
    /// reached them.
    #[must_use]
    pub fn unindexed_entries(&self) -> u64 {
        let leaves =
            self.namespaces.iter().filter(|view| view.index().is_some()).flat_map(NamespaceView::leaves);
        leaves
            .filter(|leaf| leaf.index.as_ref().is_some_and(|index| index.is_queued))
            .map(|leaf| leaf.rows)
            .sum()
    }

    /// Rejects a query that has only stop words, because it would match every entry (RQ-1).
    pub fn check_words(&self, expr: &Expr) -> Result<(), ReadError> {
        match self
            .namespaces
            .iter()
            .filter_map(NamespaceView::index)
            .find(|index| index.has_only_stop_words(expr))
        {
            Some(index) => Err(ReadError::OnlyStopWords { index: index.record().name.name.clone() }),
            None => Ok(()),
        }
    }
}

impl NamespaceView {
    pub(crate) fn use_index(&mut self, index: &Arc<IndexRecord>, word_search: WordSearch) {
        let mapping = Arc::new(IndexMapping::new(Arc::clone(index), self.name(), word_search));
        let leaves: Vec<_> =
            self.leaves().iter().filter_map(|leaf| indexed(leaf, self.manifest(), &mapping)).collect();
        (self.leaves, self.index) = (leaves.into(), Some(mapping));
    }

    /// The selected index, unless it is the default one.
    #[must_use]
    pub const fn index(&self) -> Option<&Arc<IndexMapping>> {
        self.index.as_ref()
    }

    /// Returns the terms that score in this namespace's leaves.
    pub(crate) fn scoring_terms(&self, expr: &Expr) -> ScoringTerms {
        self.index().map_or_else(|| ScoringTerms::of(expr), |index| index.scoring_terms(expr))
    }
}

/// Returns `None` for a segment that affects no result.
fn indexed(leaf: &LeafRef, namespace: &NamespaceManifest, mapping: &Arc<IndexMapping>) -> Option<LeafRef> {
    let (index, mut used) =
        (mapping.record(), LeafIndex { mapping: Arc::clone(mapping), segment: None, is_queued: false });
    if let Some(record) = leaf.segment().filter(|_| index.definition.has_segments()) {
        match namespace.coverage_of(record.id, index.id) {
            SegmentCoverage::Empty if index.definition.text_fields().next().is_some() => return None,
            // Without text fields, scores depend on the statistics of all segments (IX-2).
            SegmentCoverage::Empty => {}
            SegmentCoverage::Queued => used.is_queued = true,
            SegmentCoverage::Built(built) => used.segment = Some(Arc::new(built.segment.clone())),
        }
    }
    Some(LeafRef { index: Some(used), ..leaf.clone() })
}
