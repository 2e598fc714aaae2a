//! LogQL stages that run on leaves, so that LogQL shares the executor and the collectors with native queries.
//!
//! Parsers become cached columns (`extract`) and label filters become operations on bitmaps (`steps`). Only
//! rows that columns cannot decide are passed to the line evaluator. `labels` defines the labels of an entry.

mod extract;
pub(crate) mod labels;
pub(crate) mod otlp;
mod samples;
mod steps;
mod stored;

pub(crate) use samples::{SampleProgram, key_names, series_labels};

use extract::LabelExtractor;
use otlp::OtlpAliases;
use serde::{Deserialize, Serialize};
use siltstone_core::bitmap::Block;
use siltstone_logql::{ColumnPlan, LineFilter, LogQuery, Query, parse};
use siltstone_segment::{Batch, SegmentError, StoredColumn, union};
use std::sync::{Arc, OnceLock};
use steps::ColumnState;
use stored::StoredLabels;

/// A parsed query with the extractor of its labels, or `None` if its text does not parse. All threads share
/// it.
type Compiled<Q> = Arc<OnceLock<Option<(Q, Option<LabelExtractor>)>>>;

/// What the planner knows about the data, and what the index has already checked.
#[derive(Clone, Serialize, Deserialize)]
pub(crate) struct StageOptions {
    /// The columns that determine the stored labels of the column plan, or `None` if the plan cannot be used.
    pub(crate) stored: Option<Vec<StoredColumn>>,
    /// Whether line filters must be applied, because the index only narrowed them.
    pub(crate) checks_lines: bool,
    pub(crate) aliases: OtlpAliases,
}

/// The stages of a log query. They remove most rows that the query rejects; the caller evaluates the query on
/// the rest.
#[derive(Clone, Serialize, Deserialize)]
pub(crate) struct LineProgram {
    text: String,
    options: StageOptions,
    /// A peer parses the text on first use.
    #[serde(skip)]
    compiled: Compiled<LogQuery>,
}

impl LineProgram {
    pub(crate) fn new(query: &LogQuery, options: StageOptions) -> Self {
        Self {
            text: query.to_string(),
            options,
            compiled: Arc::new(OnceLock::from(Some(Self::compile(query.clone())))),
        }
    }

    fn compile(query: LogQuery) -> (LogQuery, Option<LabelExtractor>) {
        let extractor = query.column_plan().and_then(|plan| LabelExtractor::new(plan.wanted()));
        (query, extractor)
    }

    pub(super) fn filter<'a>(&'a self, namespace: &'a str) -> Result<StageFilter<'a>, SegmentError> {
        let parsed =
            || if let Ok(Query::Log(query)) = parse(&self.text) { Some(Self::compile(query)) } else { None };
        let (query, extractor) = self.compiled.get_or_init(parsed).as_ref().ok_or(INVALID_QUERY)?;
        Ok(StageFilter::new(query, query.column_plan(), extractor.as_ref(), &self.options, namespace))
    }
}

const INVALID_QUERY: SegmentError = SegmentError::Unfolded { part: "a LogQL query that does not parse" };

/// Applies a pipeline's filters to the batches of one leaf.
pub(super) struct StageFilter<'a> {
    columns: Option<(ColumnPlan<'a>, StoredLabels<'a>, Option<&'a LabelExtractor>)>,
    lines: Vec<&'a LineFilter>,
}

impl<'a> StageFilter<'a> {
    fn new(
        query: &'a LogQuery,
        plan: Option<ColumnPlan<'a>>,
        extractor: Option<&'a LabelExtractor>,
        options: &'a StageOptions,
        namespace: &'a str,
    ) -> Self {
        let columns = plan
            .zip(options.stored.as_deref())
            .map(|(plan, stored)| (plan, StoredLabels::new(namespace, stored, options.aliases), extractor));
        Self { columns, lines: if options.checks_lines { query.needs().lines } else { Vec::new() } }
    }

    /// Returns the rows that may pass.
    pub(super) fn candidates(&mut self, batch: &dyn Batch) -> Result<Block, SegmentError> {
        let state = self.run(batch, batch.matches())?;
        Ok(union(&state.passed, &state.undecided))
    }

    fn run(&mut self, batch: &dyn Batch, among: &Block) -> Result<ColumnState, SegmentError> {
        let mut state = match &mut self.columns {
            None => ColumnState::undecided(*among),
            Some((plan, stored, extractor)) => {
                let (selected, labels) = stored.read(batch, among, plan)?;
                let parsed = extractor
                    .filter(|_| !selected.is_empty())
                    .map(|extractor| extractor.read(batch, &selected))
                    .transpose()?;
                ColumnState::run(plan, selected, labels, parsed.as_deref())
            }
        };
        let rows = union(&state.passed, &state.undecided);
        if !self.lines.is_empty() && !rows.is_empty() {
            for (row, body) in rows.iter().zip(batch.bodies(&rows)?) {
                let line = super::fields::line_of(&body);
                if !self.lines.iter().all(|filter| filter.passes(&line)) {
                    state.passed.remove(row);
                    state.undecided.remove(row);
                }
            }
        }
        Ok(state)
    }
}
