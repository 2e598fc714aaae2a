//! The part of a pipeline that an engine can evaluate on columns. It uses only the labels that the pipeline
//! names, taken from stored labels and parsed records.
//!
//! It runs up to the first stage that rewrites the line or its labels. Line filters are skipped; the engine
//! or the evaluator applies them.

use super::slots::WantedLabels;
use crate::entry::Entry;
use crate::line::{ERROR_DETAILS_LABEL, ERROR_LABEL, LineError};
use crate::query::{
    Conversion, Grouping, LabelFilter, LabelPick, LabelTest, LogQuery, Parser, RangeAggregation, RangeOp,
    Selector, Stage,
};

/// Each pattern and record has one cell per name and parser. Anything beyond these limits is left to the
/// evaluator.
const NAMES_MAX: usize = 16;
const PARSERS_MAX: usize = 3;

/// The parsers are printed and parsed again, so together they must be within the limit of a query.
const PARSER_BYTES_MAX: usize = 16 << 10;

/// The part of a query that runs on columns.
#[derive(Clone, Debug)]
pub struct ColumnPlan<'q> {
    selector: &'q Selector,
    wanted: WantedLabels,
    steps: Vec<ColumnStep<'q>>,
    /// The series labels, if the steps cover the whole range aggregation.
    by: Option<Vec<usize>>,
    /// Whether its parsers have captures, if it has any parser.
    reads_lines: Option<bool>,
}

/// A step of a [`ColumnPlan`]. Labels are identified by their index in [`ColumnPlan::wanted`], where
/// `__error__` is first.
#[derive(Clone, Debug)]
pub enum ColumnStep<'q> {
    /// Adds the labels of the next parser. The last error wins, but the first value of any other label wins.
    Parse,
    /// Keeps the lines that pass.
    Filter(ColumnFilter<'q>),
    /// Removes the labels that are picked.
    Drop(&'q [LabelPick]),
    /// Removes the labels that are not picked, except the error.
    Keep(&'q [LabelPick]),
    /// Takes the sample from a label, and removes the lines without it.
    Unwrap(usize, Conversion),
}

/// A [`LabelFilter`] with its names resolved to indexes.
#[derive(Clone, Debug)]
pub enum ColumnFilter<'q> {
    /// A test of one label.
    Test(usize, &'q LabelTest),
    /// All of them hold.
    And(Vec<ColumnFilter<'q>>),
    /// At least one of them holds.
    Or(Vec<ColumnFilter<'q>>),
}

/// The error of a line whose label cannot be parsed for a test.
pub const FILTER_ERROR: &str = LineError::Filter.name();

/// The error of a line whose label cannot be unwrapped.
pub const SAMPLE_ERROR: &str = LineError::Sample.name();

impl LogQuery {
    /// Returns a plan that filters lines by their fields before they are read, or `None` if the query has no
    /// such filter.
    #[must_use]
    pub fn column_plan(&self) -> Option<ColumnPlan<'_>> {
        let (plan, _) = ColumnPlan::of_pipeline(self);
        let filters_fields = plan
            .steps
            .iter()
            .skip_while(|step| !matches!(step, ColumnStep::Parse))
            .any(|step| matches!(step, ColumnStep::Filter(_)));
        (filters_fields && !plan.reads_lines()).then_some(plan)
    }
}

impl RangeAggregation {
    /// Returns a plan that produces samples from lines that passed all line filters, or `None` if that
    /// requires the lines themselves. For `bytes_over_time` and `bytes_rate`, the engine supplies the length
    /// of each line as its value.
    #[must_use]
    pub fn column_plan(&self) -> Option<ColumnPlan<'_>> {
        let (mut plan, is_whole) = ColumnPlan::of_pipeline(&self.log);
        let by: &[String] = match (&self.grouping, self.op) {
            _ if !is_whole => return None,
            (_, RangeOp::Absent) => &[],
            (Some(Grouping::By(names)), _) => names,
            _ => return None,
        };
        if let Some(unwrap) = &self.unwrap {
            let label = plan.place_of(&unwrap.label)?;
            plan.steps.push(ColumnStep::Unwrap(label, unwrap.conversion));
            for filter in &unwrap.filters {
                let filter = plan.filter_of(filter)?;
                plan.steps.push(ColumnStep::Filter(filter));
            }
        }
        plan.by = Some(by.iter().map(|name| plan.place_of(name)).collect::<Option<_>>()?);
        Some(plan)
    }
}

impl<'q> ColumnPlan<'q> {
    /// Returns the plan, and whether it covers all stages.
    fn of_pipeline(query: &'q LogQuery) -> (Self, bool) {
        let wanted = WantedLabels { parsers: String::new(), names: vec![ERROR_LABEL.to_owned()] };
        let mut plan =
            Self { selector: &query.selector, wanted, steps: Vec::new(), by: None, reads_lines: None };
        let is_whole = query.pipeline.stages.iter().all(|stage| plan.add(stage).is_some());
        (plan, is_whole)
    }

    fn add(&mut self, stage: &'q Stage) -> Option<()> {
        let step = match stage {
            Stage::Line(_) | Stage::Near(_) | Stage::ShardLike(_) => return Some(()),
            Stage::Parse(parser)
                if self.steps.iter().filter(|step| matches!(step, ColumnStep::Parse)).count()
                    == PARSERS_MAX
                    || (parser.has_captures() && stage.to_string().len() > PARSER_BYTES_MAX) =>
            {
                return None;
            }
            // Parsers of fields would otherwise have to read whole lines too.
            Stage::Parse(parser)
                if !matches!(parser, Parser::Unpack)
                    && *self.reads_lines.get_or_insert(parser.has_captures()) == parser.has_captures() =>
            {
                self.wanted.parsers.push_str(&format!(" {stage}"));
                ColumnStep::Parse
            }
            Stage::Labels(filter) => ColumnStep::Filter(self.filter_of(filter)?),
            Stage::Drop(picks) => ColumnStep::Drop(picks),
            Stage::Keep(picks) => ColumnStep::Keep(picks),
            Stage::Parse(_) | Stage::LineFormat(_) | Stage::LabelFormat(_) | Stage::Decolorize => {
                return None;
            }
        };
        self.steps.push(step);
        Some(())
    }

    fn filter_of(&mut self, filter: &'q LabelFilter) -> Option<ColumnFilter<'q>> {
        Some(match filter {
            LabelFilter::Test { name, test } => ColumnFilter::Test(self.place_of(name)?, test),
            LabelFilter::And(all) => {
                ColumnFilter::And(all.iter().map(|filter| self.filter_of(filter)).collect::<Option<_>>()?)
            }
            LabelFilter::Or(any) => {
                ColumnFilter::Or(any.iter().map(|filter| self.filter_of(filter)).collect::<Option<_>>()?)
            }
        })
    }

    /// Returns `None` for a label that depends on more than the values with its own name, or if there are too
    /// many names.
    fn place_of(&mut self, name: &str) -> Option<usize> {
        if name == ERROR_DETAILS_LABEL || name.ends_with("_extracted") {
            return None;
        }
        let names = &mut self.wanted.names;
        names.iter().position(|other| other == name).or_else(|| {
            let place = Some(names.len()).filter(|place| *place < NAMES_MAX)?;
            names.push(name.to_owned());
            Some(place)
        })
    }

    /// Whether the plan produces samples, rather than only filtering lines.
    #[must_use]
    pub const fn makes_samples(&self) -> bool {
        self.by.is_some()
    }

    /// Whether its parsers may have to read whole lines.
    #[must_use]
    pub fn reads_lines(&self) -> bool {
        self.reads_lines == Some(true)
    }

    /// Returns the labels that records must contain.
    #[must_use]
    pub const fn wanted(&self) -> &WantedLabels {
        &self.wanted
    }

    /// Returns the names of the labels and structured metadata that the plan reads.
    pub fn stored_names(&self) -> impl Iterator<Item = &str> {
        self.selector
            .matchers
            .iter()
            .map(|matcher| &matcher.name)
            .chain(&self.wanted.names)
            .map(String::as_str)
    }

    /// Returns an entry's stored values for the wanted labels, or `None` if the selector does not match it.
    #[must_use]
    pub fn stored<'e>(&self, entry: &'e Entry) -> Option<Vec<Option<&'e str>>> {
        let value = |name: &String| {
            entry.labels.get(name).or_else(|| entry.metadata.get(name)).filter(|_| name != ERROR_LABEL)
        };
        self.selector.matches(&entry.labels).then(|| self.wanted.names.iter().map(value).collect())
    }

    /// Returns the steps, in order.
    #[must_use]
    pub fn steps(&self) -> &[ColumnStep<'q>] {
        &self.steps
    }

    /// Returns the labels of a sample's series, if the plan produces samples.
    #[must_use]
    pub fn series_labels(&self) -> Option<&[usize]> {
        self.by.as_deref()
    }
}

#[cfg(test)]
#[path = "columns_test.rs"]
mod tests;
