//! A pipeline that runs on the few labels that it names, without lines: on what is stored beside a line, and on its record.
//!
//! It runs up to the first stage that makes a line or labels anew. Filters on texts are passed over: they are the engine's, or the evaluator's.

use super::records::{RecordId, Records};
use super::slots::WantedLabels;
use crate::entry::Entry;
use crate::labels::Labels;
use crate::line::{ERROR_DETAILS_LABEL, ERROR_LABEL, LineError};
use crate::query::{Conversion, Grouping, LabelFilter, LabelPick, LabelTest, LogQuery, Parser, RangeAggregation, RangeOp, Selector, Stage};
use rustc_hash::FxHashMap;

/// The place of `__error__` among the names.
const ERROR: usize = 0;

/// Each pattern and record has a cell for each name and parser. What a query has beyond these is left to the evaluator.
const NAMES_MAX: usize = 16;
const PARSERS_MAX: usize = 3;

/// What of a query runs on columns.
#[derive(Clone, Debug)]
pub struct ColumnPlan<'q> {
    selector: &'q Selector,
    wanted: WantedLabels,
    steps: Vec<Step<'q>>,
    /// The labels of series, where the steps are all that a range aggregation does.
    by: Option<Vec<usize>>,
}

#[derive(Clone, Debug)]
enum Step<'q> {
    Parse,
    Filter(Filter<'q>),
    Drop(&'q [LabelPick]),
    Keep(&'q [LabelPick]),
    Unwrap(usize, Conversion),
}

/// A [`LabelFilter`] with the places of its names.
#[derive(Clone, Debug)]
enum Filter<'q> {
    Test(usize, &'q LabelTest),
    And(Vec<Filter<'q>>),
    Or(Vec<Filter<'q>>),
}

/// What becomes of a line.
#[derive(Clone, Copy, PartialEq, Debug)]
pub enum Verdict {
    /// The query holds it back.
    Skip,
    /// The evaluator must look at it.
    Read,
    /// It counts with a value, in the series at this place of [`ColumnRun::into_series`].
    Sample(u32, f64),
}

impl LogQuery {
    /// What holds lines back by their fields before they are read; `None` where nothing does.
    #[must_use]
    pub fn column_plan(&self) -> Option<ColumnPlan<'_>> {
        let (plan, _) = ColumnPlan::of_pipeline(self);
        let filters_fields = plan.steps.iter().skip_while(|step| !matches!(step, Step::Parse)).any(|step| matches!(step, Step::Filter(_)));
        filters_fields.then_some(plan)
    }
}

impl RangeAggregation {
    /// What makes samples of lines that have passed all filters on texts; `None` where that takes the lines themselves.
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
            plan.steps.push(Step::Unwrap(label, unwrap.conversion));
            for filter in &unwrap.filters {
                let filter = plan.filter_of(filter)?;
                plan.steps.push(Step::Filter(filter));
            }
        }
        plan.by = Some(by.iter().map(|name| plan.place_of(name)).collect::<Option<_>>()?);
        Some(plan)
    }
}

impl<'q> ColumnPlan<'q> {
    /// The plan, and whether it has all stages.
    fn of_pipeline(query: &'q LogQuery) -> (Self, bool) {
        let wanted = WantedLabels { parsers: String::new(), names: vec![ERROR_LABEL.to_owned()] };
        let mut plan = Self { selector: &query.selector, wanted, steps: Vec::new(), by: None };
        let is_whole = query.pipeline.stages.iter().all(|stage| plan.add(stage).is_some());
        (plan, is_whole)
    }

    fn add(&mut self, stage: &'q Stage) -> Option<()> {
        let step = match stage {
            Stage::Line(_) | Stage::Near(_) | Stage::ShardLike(_) => return Some(()),
            Stage::Parse(_) if self.steps.iter().filter(|step| matches!(step, Step::Parse)).count() == PARSERS_MAX => return None,
            Stage::Parse(Parser::Json(_) | Parser::Logfmt(_)) => {
                self.wanted.parsers.push_str(&format!(" {stage}"));
                Step::Parse
            }
            Stage::Labels(filter) => Step::Filter(self.filter_of(filter)?),
            Stage::Drop(picks) => Step::Drop(picks),
            Stage::Keep(picks) => Step::Keep(picks),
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

    /// `None` for labels that depend on more than the values of their own name, and where there are too many.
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

    /// Which streams it is about.
    #[must_use]
    pub const fn selector(&self) -> &'q Selector {
        self.selector
    }

    /// Whether it does all that is done to a line, and not only holds some back.
    #[must_use]
    pub const fn makes_samples(&self) -> bool {
        self.by.is_some()
    }

    /// What records must have.
    #[must_use]
    pub const fn wanted(&self) -> &WantedLabels {
        &self.wanted
    }

    /// The labels and structured metadata that it looks at.
    pub fn stored_names(&self) -> impl Iterator<Item = &str> {
        self.selector.matchers.iter().map(|matcher| &matcher.name).chain(&self.wanted.names).map(String::as_str)
    }

    /// What an entry has of the wanted labels beside its line; `None` where it is not selected.
    #[must_use]
    pub fn stored<'e>(&self, entry: &'e Entry) -> Option<Vec<Option<&'e str>>> {
        let value = |name: &String| entry.labels.get(name).or_else(|| entry.metadata.get(name)).filter(|_| name != ERROR_LABEL);
        self.selector.matches(&entry.labels).then(|| self.wanted.names.iter().map(value).collect())
    }

    /// Begins to look at lines.
    #[must_use]
    pub fn run(&self) -> ColumnRun<'_> {
        ColumnRun { plan: self, values: Vec::new(), key: Vec::new(), places: FxHashMap::default(), series: Vec::new() }
    }
}

/// A plan at work.
pub struct ColumnRun<'a> {
    plan: &'a ColumnPlan<'a>,
    /// The labels of the line at hand, by their places.
    values: Vec<Option<&'a str>>,
    key: Vec<&'a str>,
    places: FxHashMap<Vec<&'a str>, u32>,
    series: Vec<Labels>,
}

impl<'a> ColumnRun<'a> {
    /// Looks at a line, by what [`ColumnPlan::stored`] gave for it and by its record.
    pub fn verdict(&mut self, stored: &[Option<&'a str>], records: &'a Records, record: RecordId) -> Verdict {
        let (plan, values) = (self.plan, &mut self.values);
        values.clear();
        values.extend_from_slice(stored);
        let (mut first_cell, mut sample) = (0, 1.0);
        for step in &plan.steps {
            match step {
                Step::Parse => {
                    // Of errors the last one counts, of values the first.
                    values[ERROR] = records.get(record, first_cell + ERROR).or(values[ERROR]);
                    for (place, value) in values.iter_mut().enumerate().skip(1) {
                        *value = value.or_else(|| records.get(record, first_cell + place));
                    }
                    first_cell += values.len();
                }
                Step::Filter(filter) if filter.passes(values) => {}
                Step::Filter(_) => return Verdict::Skip,
                Step::Drop(picks) | Step::Keep(picks) => {
                    let keeps = matches!(step, Step::Keep(_));
                    // `keep` keeps an error in any case.
                    for (value, name) in values.iter_mut().zip(&plan.wanted.names).skip(usize::from(keeps)) {
                        *value = value.filter(|value| picks.iter().any(|pick| pick.picks(name, value)) == keeps);
                    }
                }
                Step::Unwrap(label, conversion) => match values[*label].map(|text| conversion.read(text)) {
                    None => return Verdict::Skip,
                    Some(None) => values[ERROR] = Some(LineError::Sample.name()),
                    Some(Some(value)) => sample = value,
                },
            }
        }
        match &plan.by {
            // The evaluator tells what is wrong with a line.
            Some(by) if values[ERROR].is_none() => Verdict::Sample(self.series_of(by), sample),
            _ => Verdict::Read,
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

    /// The series that samples were of. No two are the same.
    #[must_use]
    pub fn into_series(self) -> Vec<Labels> {
        self.series
    }
}

impl Filter<'_> {
    /// As [`LabelFilter::passes`].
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
