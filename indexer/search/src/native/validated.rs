//! Validates a request, and decides whether its text is a query or a plain-English question.

use super::discards::discard_hints;
use super::resolve::{ParsedQuery, hints_of_unknown};
use super::semantic::SemanticTarget;
use super::{QueryRequest, ResponseInfo, SearchError, backfill_warning};
use crate::query::{EntryVectorQuery, FoundRow};
use crate::view::View;
use rustc_hash::FxHashSet;
use siltstone_core::{CommitToken, ModelId, ReadScope};
use siltstone_cost::Micros;
use siltstone_query::{
    Expr, Hint, ParseOptions, Pipeline, Query, Span, TimeRange, parse, parse_vector_query, question_words,
};
use std::sync::Arc;
use std::time::{Duration, Instant};

/// A valid request for namespaces that the caller may read.
pub(super) struct ValidatedRequest {
    scope: ReadScope,
    pub(super) names: Vec<String>,
    pub(super) parsed: ParsedQuery,
    pub(super) min_commit: Option<CommitToken>,
    pub(super) meaning: Option<SemanticTarget>,
    pub(super) wait_pattern_vectors: bool,
    pub(super) entry_vectors: Option<EntryVectorQuery>,
    pub(super) model: Option<ModelId>,
    pub(super) max_cost: Option<Micros>,
    pub(super) highlight: bool,
    pub(super) index: String,
    /// Whether a hint may suggest semantic search.
    pub(super) may_rank: bool,
    /// Whether the query may run on a worker of the runtime.
    pub(super) is_short: bool,
    /// The view of the previous page.
    pub(super) at_view: Option<CommitToken>,
    /// Whether the operation applies the query's stages.
    uses_pipeline: bool,
    started: Instant,
}

impl ValidatedRequest {
    /// Validates a request. A text is treated as a question only if the result can be ranked.
    pub(super) fn new(
        scope: &ReadScope,
        request: QueryRequest,
        may_be_question: bool,
        now_ns: i64,
    ) -> Result<Self, SearchError> {
        let started = Instant::now();
        let QueryRequest {
            namespaces,
            query: text,
            start_ns,
            end_ns,
            min_commit,
            wait_pattern_vectors,
            model,
            mut entry_vectors,
            max_cost,
            highlight,
            index,
        } = request;
        scope.check_read(namespaces.iter().map(String::as_str))?;
        let text = if text.trim().is_empty() { "*" } else { &text };
        let (query, meaning) =
            match question_words(text).filter(|_| may_be_question && entry_vectors.is_none()) {
                Some(words) => (query_of_question(text), Some(SemanticTarget::of_question(text, words))),
                None => {
                    let options = ParseOptions { now_ns };
                    let query = if let Some(vectors) = &mut entry_vectors {
                        let (query, distances) = parse_vector_query(text, &options)?;
                        vectors.distances = vectors.distances.intersect(distances);
                        query
                    } else {
                        parse(text, &options)?
                    };
                    let meaning = query.near.clone().map(|text| SemanticTarget { text, words: None });
                    (query, meaning)
                }
            };
        if entry_vectors.is_some() && meaning.is_some() {
            return Err(SearchError::NearAndEntryVectors);
        }
        if query.is_staged() && (entry_vectors.is_some() || meaning.is_some()) {
            return Err(SearchError::Stages {
                what: "rank by similarity after dedup or a computed condition",
            });
        }
        let range = TimeRange { start_ns: start_ns.unwrap_or(i64::MIN), end_ns: end_ns.unwrap_or(i64::MAX) };
        if start_ns.is_some() && end_ns.is_some() && range.start_ns >= range.end_ns {
            return Err(SearchError::Time);
        }
        let parsed = ParsedQuery { query: Arc::new(query), range, now_ns };
        Ok(Self {
            scope: scope.clone(),
            names: namespaces,
            parsed,
            min_commit,
            meaning,
            wait_pattern_vectors,
            entry_vectors,
            model,
            max_cost,
            highlight,
            index,
            may_rank: false,
            is_short: false,
            at_view: None,
            uses_pipeline: false,
            started,
        })
    }

    /// Returns the query's stages, which the caller then applies.
    pub(super) fn use_pipeline(&mut self) -> Option<Pipeline> {
        self.uses_pipeline = true;
        self.parsed.query.pipeline.clone()
    }

    pub(super) fn elapsed(&self) -> Duration {
        self.started.elapsed()
    }

    /// Makes a view search the requested index.
    pub(super) fn select_index(&self, mut view: View) -> Result<View, SearchError> {
        view.select_index(&self.index)?;
        view.check_words(&self.parsed.query.expr)?;
        Ok(view)
    }

    /// Returns the metadata of a result from a view.
    pub(super) fn info(&self, view: &View, mut hints: Vec<String>) -> ResponseInfo {
        hints.extend(hints_of_unknown(&self.scope, &view.manifest, &view.unknown));
        let (query, stages) = (&self.parsed.query, self.parsed.query.entry_stages());
        // Computed fields may only serve a condition, which every operation applies.
        let is_used = query.is_staged() && stages.sort.is_empty() && stages.limit.is_none();
        if !self.uses_pipeline
            && query.pipeline.as_ref().is_some_and(|pipeline| pipeline.returns_table() || !is_used)
        {
            hints.push("the stages after | are ignored: they apply only to search and export".to_owned());
        }
        let range = self.parsed.range.intersect(&query.expr.time_bounds());
        hints.extend(discard_hints(&view.manifest, self.names.iter().map(String::as_str), range));
        let unindexed_entries = view.unindexed_entries();
        ResponseInfo {
            unindexed_entries,
            view: view.token,
            view_age: view.age,
            searched: view.searched(),
            elapsed: self.started.elapsed(),
            hints,
            unknown_namespaces: view.unknown.clone(),
            patterns_waiting: 0,
            model: None,
            ran_on: None,
            degraded: backfill_warning(unindexed_entries).into_iter().collect(),
            is_truncated: false,
        }
    }

    /// Rejects semantic search in an operation whose result has no order.
    pub(super) const fn reject_near(&self, what: &'static str) -> Result<(), SearchError> {
        if self.meaning.is_some() { Err(SearchError::NearWithoutOrder { what }) } else { Ok(()) }
    }

    /// Rejects `dedup` and computed conditions in an operation that reads only the index.
    pub(super) fn reject_staged(&self, what: &'static str) -> Result<(), SearchError> {
        if self.parsed.query.is_staged() { Err(SearchError::Stages { what }) } else { Ok(()) }
    }

    /// Rejects a vector search in an operation that does not support one.
    pub(super) const fn reject_entry_vectors(&self, what: &'static str) -> Result<(), SearchError> {
        if self.entry_vectors.is_some() { Err(SearchError::EntryVectorsHere { what }) } else { Ok(()) }
    }

    /// The final check before rows are returned: each is from a requested namespace that the caller may read
    /// (NS-2). Vector elements are removed unless they were requested, so that a result does not depend on
    /// where a row is stored.
    pub(super) fn authorize_rows(
        &self,
        rows: &mut [FoundRow],
        with_entry_vectors: bool,
    ) -> Result<(), SearchError> {
        let authorize = self.authorizer();
        rows.iter_mut().try_for_each(|row| authorize(row, with_entry_vectors))
    }

    /// Like [`authorize_rows`](Self::authorize_rows), for one row at a time.
    pub(super) fn authorizer(&self) -> impl Fn(&mut FoundRow, bool) -> Result<(), SearchError> {
        let requested: FxHashSet<&str> = self.names.iter().map(String::as_str).collect();
        move |row, with_entry_vectors| {
            authorize_row(
                &self.scope,
                requested.contains(row.entry.namespace.as_str()),
                row,
                with_entry_vectors,
            )
        }
    }
}

/// Like [`ValidatedRequest::authorize_rows`], given whether the row's namespace was requested.
pub(super) fn authorize_row(
    scope: &ReadScope,
    is_requested: bool,
    row: &mut FoundRow,
    with_entry_vectors: bool,
) -> Result<(), SearchError> {
    if !is_requested || !scope.may_read(&row.entry.namespace) {
        tracing::error!(invariant = "NS-2", address = %row.address,
            "blocked a result row from a namespace that was not requested");
        return Err(SearchError::OtherNamespace);
    }
    if !with_entry_vectors {
        row.entry.vectors.iter_mut().for_each(|vector| vector.values = Vec::new());
    }
    Ok(())
}

/// A question only ranks entries; it does not filter them.
fn query_of_question(text: &str) -> Query {
    let hint = "interpreted as a question: ranked by semantic similarity and matching words; join the words \
                with AND to require all of them"
        .to_owned();
    let span = Span { start: 0, end: text.len() };
    Query {
        expr: Expr::All,
        near: Some(text.to_owned()),
        text: text.to_owned(),
        names: Vec::new(),
        pipeline: None,
        dedup: None,
        subqueries: Vec::new(),
        stage_names: Vec::new(),
        hints: vec![Hint { span, text: hint }],
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use siltstone_core::{Entry, EntryFlags, EntryVector, ErrorKind, NamespaceSet, Principal, RowAddress};

    fn reader(names: &[&str]) -> ReadScope {
        let set = || NamespaceSet::Only(names.iter().map(|name| (*name).to_owned()).collect());
        ReadScope::from_authenticator(Principal("test".to_owned()), set())
    }

    fn validated(scope: &ReadScope, query: &str) -> Result<ValidatedRequest, SearchError> {
        ValidatedRequest::new(
            scope,
            QueryRequest {
                namespaces: vec!["shop".to_owned()],
                query: query.to_owned(),
                ..QueryRequest::default()
            },
            true,
            0,
        )
    }

    fn row(namespace: &str) -> FoundRow {
        let vectors = vec![EntryVector { field: "text".to_owned(), values: vec![1.0] }];
        let entry = Entry { namespace: namespace.into(), vectors, ..Entry::default() };
        FoundRow {
            address: RowAddress::from_u64(0),
            entry,
            flags: EntryFlags::default(),
            score: 0.0,
            ranks: None,
            distance: None,
            highlights: Vec::new(),
        }
    }

    #[test]
    fn unrequested_or_unauthorized_rows_are_withheld() {
        let both = validated(&reader(&["shop", "bank"]), "*").expect("a query");
        both.authorize_rows(&mut [row("shop")], false).expect("it was asked for");
        let error = both
            .authorize_rows(&mut [row("shop"), row("bank")], false)
            .expect_err("NS-2: readable, and not asked for");
        assert!(error.kind() == ErrorKind::Internal && error.to_string().starts_with("NS-2"), "{error}");
        let mut narrowed = validated(&reader(&["shop"]), "*").expect("a query");
        narrowed.names.push("bank".to_owned());
        assert!(
            narrowed.authorize_rows(&mut [row("bank")], false).is_err(),
            "NS-2: asked for, and not readable"
        );
    }

    #[test]
    fn vector_values_are_returned_only_on_request() {
        let validated = validated(&reader(&["shop"]), "*").expect("a query");
        for (is_wanted, numbers) in [(false, 0), (true, 1)] {
            let mut rows = [row("shop")];
            validated.authorize_rows(&mut rows, is_wanted).expect("the shop's");
            assert_eq!(
                (rows[0].entry.vectors[0].field.as_str(), rows[0].entry.vectors[0].values.len()),
                ("text", numbers)
            );
        }
    }

    #[test]
    fn question_ranks_and_invalid_query_reports_position() {
        let scope = reader(&["shop"]);
        let question = validated(&scope, "why does checkout fail?").expect("a question");
        assert!(question.meaning.is_some() && question.parsed.query.expr == Expr::All);
        assert!(validated(&scope, "checkout fails").expect("a query").meaning.is_none());
        let error = validated(&scope, "(checkout").err().expect("it is never closed");
        assert_eq!(
            (error.kind(), error.code(), error.fields()),
            (ErrorKind::InvalidInput, "query", &["query"][..])
        );
        assert!(error.to_string().contains('^'), "{error}");
    }
}
