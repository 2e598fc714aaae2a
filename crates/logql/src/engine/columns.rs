//! Columnar evaluation of a pipeline. It uses only the labels that the pipeline names, taken from stored labels and parsed records, without
//! reading lines.
//!
//! It runs up to the first stage that rewrites the line or its labels. Line filters are skipped; the engine or the evaluator applies them.

use super::records::{RecordId, Records};
use super::slots::WantedLabels;
use crate::entry::Entry;
use crate::labels::Labels;
use crate::line::{ERROR_DETAILS_LABEL, ERROR_LABEL, LineError};
use crate::query::{Conversion, Grouping, LabelFilter, LabelPick, LabelTest, LogQuery, Parser, RangeAggregation, RangeOp, Selector, Stage};
use rustc_hash::FxHashMap;

/// The index of `__error__` in the names.
const ERROR: usize = 0;

/// Each pattern and record has one cell per name and parser. Anything beyond these limits is left to the evaluator.
const NAMES_MAX: usize = 16;
const PARSERS_MAX: usize = 3;

/// The part of a query that runs on columns.
#[derive(Clone, Debug)]
pub struct ColumnPlan<'q> {
    selector: &'q Selector,
    wanted: WantedLabels,
    steps: Vec<ColumnStep<'q>>,
    /// The series labels, if the steps cover the whole range aggregation.
    by: Option<Vec<usize>>,
}

#[derive(Clone, Debug)]
enum ColumnStep<'q> {
    Parse,
    Filter(Filter<'q>),
    Drop(&'q [LabelPick]),
    Keep(&'q [LabelPick]),
    Unwrap(usize, Conversion),
}

/// A [`LabelFilter`] with its names resolved to indexes.
#[derive(Clone, Debug)]
enum Filter<'q> {
    Test(usize, &'q LabelTest),
    And(Vec<Filter<'q>>),
    Or(Vec<Filter<'q>>),
}

/// The result of evaluating a line on columns.
#[derive(Clone, Copy, PartialEq, Debug)]
pub enum ColumnVerdict {
    /// The query filters it out.
    Skip,
    /// The evaluator must read it.
    Read,
    /// It contributes a value to the series at this index of [`ColumnRun::into_series`].
    Sample(u32, f64),
}

impl LogQuery {
    /// Returns a plan that filters lines by their fields before they are read, or `None` if the query has no such filter.
    #[must_use]
    pub fn column_plan(&self) -> Option<ColumnPlan<'_>> {
        let (plan, _) = ColumnPlan::of_pipeline(self);
        let filters_fields =
            plan.steps.iter().skip_while(|step| !matches!(step, ColumnStep::Parse)).any(|step| matches!(step, ColumnStep::Filter(_)));
        filters_fields.then_some(plan)
    }
}

impl RangeAggregation {
    /// Returns a plan that produces samples from lines that passed all line filters, or `None` if that requires the lines themselves.
    #[must_use]
    pub fn column_plan(&self) -> Option<ColumnPlan<'_>> {
        let (mut plan, is_whole) = ColumnPlan::of_pipeline(&self.log);
        let by: &[String] = match (&self.grouping, self.op) {
            _ if !is_whole => return None,
            (_, RangeOp::Bytes | RangeOp::BytesRate) => return None,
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
        let mut plan = Self { selector: &query.selector, wanted, steps: Vec::new(), by: None };
        let is_whole = query.pipeline.stages.iter().all(|stage| plan.add(stage).is_some());
        (plan, is_whole)
    }

    fn add(&mut self, stage: &'q Stage) -> Option<()> {
        let step = match stage {
            Stage::Line(_) | Stage::Near(_) | Stage::ShardLike(_) => return Some(()),
            Stage::Parse(_) if self.steps.iter().filter(|step| matches!(step, ColumnStep::Parse)).count() == PARSERS_MAX => return None,
            Stage::Parse(Parser::Json(_) | Parser::Logfmt(_)) => {
                self.wanted.parsers.push_str(&format!(" {stage}"));
                ColumnStep::Parse
            }
            Stage::Labels(filter) => ColumnStep::Filter(self.filter_of(filter)?),
            Stage::Drop(picks) => ColumnStep::Drop(picks),
            Stage::Keep(picks) => ColumnStep::Keep(picks),
            Stage::Parse(_) | Stage::LineFormat(_) | Stage::LabelFormat(_) | Stage::Decolorize => return None,
        };
        self.steps.push(step);
        Some(())
    }

    fn filter_of(&mut self, filter: &'q LabelFilter) -> Option<Filter<'q>> {
        Some(match filter {
            LabelFilter::Test { name, test } => Filter::Test(self.place_of(name)?, test),
            LabelFilter::And(all) => Filter::And(all.iter().map(|filter| self.filter_of(filter)).collect::<Option<_>>()?),
            LabelFilter::Or(any) => Filter::Or(any.iter().map(|filter| self.filter_of(filter)).collect::<Option<_>>()?),
        })
    }

    /// Returns `None` for a label that depends on more than the values with its own name, or if there are too many names.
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

    /// Returns the stream selector.
    #[must_use]
    pub const fn selector(&self) -> &'q Selector {
        self.selector
    }

    /// Whether the plan produces samples, rather than only filtering lines.
    #[must_use]
    pub const fn makes_samples(&self) -> bool {
        self.by.is_some()
    }

    /// Returns the labels that records must contain.
    #[must_use]
    pub const fn wanted(&self) -> &WantedLabels {
        &self.wanted
    }

    /// Returns the names of the labels and structured metadata that the plan reads.
    pub fn stored_names(&self) -> impl Iterator<Item = &str> {
        self.selector.matchers.iter().map(|matcher| &matcher.name).chain(&self.wanted.names).map(String::as_str)
    }

    /// Returns an entry's stored values for the wanted labels, or `None` if the selector does not match it.
    #[must_use]
    pub fn stored<'e>(&self, entry: &'e Entry) -> Option<Vec<Option<&'e str>>> {
        let value = |name: &String| entry.labels.get(name).or_else(|| entry.metadata.get(name)).filter(|_| name != ERROR_LABEL);
        self.selector.matches(&entry.labels).then(|| self.wanted.names.iter().map(value).collect())
    }

    /// Starts an execution of the plan.
    #[must_use]
    pub fn run(&self) -> ColumnRun<'_> {
        ColumnRun { plan: self, values: Vec::new(), key: Vec::new(), places: FxHashMap::default(), series: Vec::new() }
    }
}

/// An execution of a plan.
pub struct ColumnRun<'a> {
    plan: &'a ColumnPlan<'a>,
    /// The label values of the current line, by index.
    values: Vec<Option<&'a str>>,
    key: Vec<&'a str>,
    places: FxHashMap<Vec<&'a str>, u32>,
    series: Vec<Labels>,
}

impl<'a> ColumnRun<'a> {
    /// Evaluates a line from its record and the values that [`ColumnPlan::stored`] returned for it.
    pub fn verdict(&mut self, stored: &[Option<&'a str>], records: &'a Records, record: RecordId) -> ColumnVerdict {
        let (plan, values) = (self.plan, &mut self.values);
        values.clear();
        values.extend_from_slice(stored);
        let (mut first_cell, mut sample) = (0, 1.0);
        for step in &plan.steps {
            match step {
                ColumnStep::Parse => {
                    // The last error wins, but the first value wins.
                    values[ERROR] = records.get(record, first_cell + ERROR).or(values[ERROR]);
                    for (place, value) in values.iter_mut().enumerate().skip(1) {
                        *value = value.or_else(|| records.get(record, first_cell + place));
                    }
                    first_cell += values.len();
                }
                ColumnStep::Filter(filter) if filter.passes(values) => {}
                ColumnStep::Filter(_) => return ColumnVerdict::Skip,
                ColumnStep::Drop(picks) | ColumnStep::Keep(picks) => {
                    let keeps = matches!(step, ColumnStep::Keep(_));
                    // `keep` always retains the error label.
                    for (value, name) in values.iter_mut().zip(&plan.wanted.names).skip(usize::from(keeps)) {
                        *value = value.filter(|value| picks.iter().any(|pick| pick.picks(name, value)) == keeps);
                    }
                }
                ColumnStep::Unwrap(label, conversion) => match values[*label].map(|text| conversion.read(text)) {
                    None => return ColumnVerdict::Skip,
                    Some(None) => values[ERROR] = Some(LineError::Sample.name()),
                    Some(Some(value)) => sample = value,
                },
            }
        }
        match &plan.by {
            // Lines with errors go to the evaluator, which reports the details.
            Some(by) if values[ERROR].is_none() => ColumnVerdict::Sample(self.series_of(by), sample),
            _ => ColumnVerdict::Read,
        }
    }

    fn series_of(&mut self, by: &[usize]) -> u32 {
        self.key.clear();
        self.key.extend(by.iter().map(|place| self.values[*place].unwrap_or_default()));
        if let Some(known) = self.places.get(&self.key) {
            return *known;
        }
        let place = self.series.len() as u32;
        let names = by.iter().map(|place| self.plan.wanted.names[*place].as_str());
        self.series.push(names.zip(self.key.iter().copied()).filter(|(_, value)| !value.is_empty()).collect());
        self.places.insert(self.key.clone(), place);
        place
    }

    /// Returns the distinct series that samples were assigned to.
    #[must_use]
    pub fn into_series(self) -> Vec<Labels> {
        self.series
    }
}

impl Filter<'_> {
    /// The equivalent of [`LabelFilter::passes`].
    fn passes(&self, values: &mut [Option<&str>]) -> bool {
        match self {
            Self::And(all) => all.iter().all(|filter| filter.passes(values)),
            Self::Or(any) => any.iter().any(|filter| filter.passes(values)),
            Self::Test(place, LabelTest::Text(test)) => test.holds(values[*place].unwrap_or_default()),
            Self::Test(..) if values[ERROR].is_some() => true,
            Self::Test(place, test) => {
                let Some(value) = values[*place] else { return false };
                test.holds(value).unwrap_or_else(|| {
                    values[ERROR] = Some(LineError::Filter.name());
                    true
                })
            }
        }
    }
}

#[cfg(test)]
#[path = "columns_test.rs"]
mod tests;
