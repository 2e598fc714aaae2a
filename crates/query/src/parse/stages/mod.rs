//! Separates a query's stages from its filter, and parses both. `entries.rs` handles the stages on entries,
//! `table.rs` handles `stats` and later stages, and `compute.rs` those that apply to either.

mod aggregates;
mod arguments;
mod comparison;
mod compute;
mod distance;
mod entries;
mod entry_condition;
mod equivalents;
mod expression;
mod problem;
mod table;

pub use problem::StageProblem;

use super::error::{ParseError, ParseProblem, Span};
use super::filter::parse_filter;
use super::lower::Lowered;
use super::split::{StageKind, StageText, bars, candidates};
use super::{Hint, ParseOptions, Query};
use crate::pipeline::{DistanceRange, EntryField, EntryStages, Pipeline};
use arguments::StageArguments;
use entries::EntryBuilder;
use equivalents::{equivalent, stage_list};
use table::TableBuilder;

type Failure = (ParseProblem, Span);

// These bound the work and memory per entry or group, and are far above what handwritten queries use.
const STAGES_MAX: usize = 32;
const GROUP_KEYS_MAX: usize = 16;
const AGGREGATES_MAX: usize = 32;
const SORT_KEYS_MAX: usize = 8;
const FIELDS_MAX: usize = 64;

/// The parts of a query.
pub(crate) struct SplitQuery<'a> {
    /// A prefix of the text.
    pub(crate) filter: &'a str,
    pub(crate) stages: Vec<StageText>,
    /// The first keyword that is text because its stage is invalid.
    invalid: Option<(StageText, Failure)>,
}

/// Whether a query has a stage, valid or not.
#[must_use]
pub fn has_stages(text: &str) -> bool {
    !split(text).stages.is_empty()
}

/// Splits a query into its filter and its stages, which are empty or start with `|`.
#[must_use]
pub fn split_stages(text: &str) -> (&str, &str) {
    text.split_at(split(text).filter.len())
}

pub(crate) fn split(text: &str) -> SplitQuery<'_> {
    let mut query = SplitQuery { filter: text, stages: Vec::new(), invalid: None };
    // The trials share the limit on regular expressions.
    let mut trial = EntryBuilder::new(Lowered::ALL, None, ParseOptions { now_ns: 0 });
    let mut is_in_filter = true;
    for stage in candidates(text) {
        if is_in_filter
            && !stage.kind.is_reserved()
            && let Err(failure) = add_stage(text, stage, &mut trial, &mut None)
        {
            trial = EntryBuilder::new(
                Lowered { matchers: trial.filter.matchers, ..Lowered::ALL },
                None,
                trial.options,
            );
            query.invalid.get_or_insert((stage, failure));
            query.stages.last_mut().into_iter().for_each(|last| last.end = stage.end);
            continue;
        }
        is_in_filter &= stage.kind == StageKind::Where;
        query.filter = &text[..query.filter.len().min(stage.bar)];
        query.stages.push(stage);
    }
    query
}

/// Returns the query, and the positions of its subqueries. `distances` is set in a vector search, and
/// receives the conditions on the distance.
pub(super) fn parse_with_stages(
    text: &str,
    distances: &mut Option<DistanceRange>,
    options: &ParseOptions,
) -> Result<(Query, Vec<Span>), Failure> {
    let split = split(text);
    // An invalid stage that is not valid text either was meant as a stage.
    let explain = |failure: Failure| match &split.invalid {
        Some((stage, own)) if (stage.bar..stage.end).contains(&failure.1.start) => own.clone(),
        _ => failure,
    };
    let is_empty = split.filter.trim().is_empty() && !split.stages.is_empty();
    let filter =
        if is_empty { Lowered::ALL } else { parse_filter(split.filter, options).map_err(explain)? };
    if let Some(stage) = split.stages.get(STAGES_MAX) {
        return Err(StageProblem::TooMany { what: "stages", max: STAGES_MAX }.at(stage.keyword));
    }
    let mut entries = EntryBuilder::new(filter, *distances, *options);
    let mut table = None;
    split
        .stages
        .iter()
        .try_for_each(|stage| add_stage(text, *stage, &mut entries, &mut table))
        .map_err(explain)?;
    *distances = entries.distances;
    let EntryBuilder { filter, mut stages, dedup, stage_names, .. } = entries;
    let Lowered { expr, near, names, mut hints, subqueries, .. } = filter;
    if let Some(hint) = hint_of_bars(text, &split) {
        hints.retain(|other| &text[other.span.start..other.span.end] != "|");
        hints.insert(0, hint);
    }
    if !stages.fields.is_empty() {
        stages.attributes.clear();
    }
    if table.is_none() {
        hints.extend(hint_of_built_in(&stages, Span { start: split.filter.len(), end: text.len() }));
    }
    let pipeline = match table {
        Some(table) => Some(Pipeline::Stats(table.stats)),
        None => (stages != EntryStages::default()).then_some(Pipeline::Entries(stages)),
    };
    let text = text.to_owned();
    Ok((
        Query {
            expr: expr.simplify(),
            near,
            pipeline,
            dedup,
            subqueries: Vec::new(),
            stage_names,
            text,
            names,
            hints,
        },
        subqueries,
    ))
}

fn add_stage(
    text: &str,
    stage: StageText,
    entries: &mut EntryBuilder,
    table: &mut Option<TableBuilder>,
) -> Result<(), Failure> {
    let arguments = &mut StageArguments::new(text, stage, entries.distances.is_some());
    if let Some(table) = table {
        table.add(stage, arguments)?;
        return arguments.finish();
    }
    entries.check_order(stage)?;
    match stage.kind {
        StageKind::Stats => *table = Some(TableBuilder::new(aggregates::stats(arguments, entries)?, entries)),
        StageKind::Top => *table = Some(TableBuilder::new(aggregates::top(arguments, entries)?, entries)),
        StageKind::Where => entries.add_where(arguments)?,
        StageKind::Sort => entries.add_sort(stage, arguments)?,
        StageKind::Limit => {
            entries.stages.limit = Some(arguments.limit()?.min(entries.stages.limit.unwrap_or(u32::MAX)))
        }
        StageKind::Fields => entries.add_fields(arguments)?,
        StageKind::Rename => entries.add_rename(arguments)?,
        StageKind::Dedup => entries.add_dedup(arguments)?,
        StageKind::Extract | StageKind::Regexp => compute::extract(arguments, entries)?,
        StageKind::Eval => compute::eval(arguments, entries)?,
    }
    arguments.finish()
}

/// Explains that a computed field does not replace a built-in one in whole entries.
fn hint_of_built_in(stages: &EntryStages, span: Span) -> Option<Hint> {
    let computed = stages.attributes.iter().filter(|named| named.field != EntryField::null());
    let name = computed
        .map(|named| &named.name)
        .find(|name| !matches!(EntryField::of_name(name), EntryField::Named(_)))?;
    Some(Hint {
        span,
        text: format!("entries keep their own {name}: show the computed one with | fields {name}"),
    })
}

/// Explains a `| word` that is searched as text.
fn hint_of_bars(text: &str, split: &SplitQuery<'_>) -> Option<Hint> {
    let hint = |span: Span, advice: String| Hint {
        span,
        text: format!("| {} is searched as text: {advice}", &text[span.start..span.end]),
    };
    if let Some((stage, (problem, span))) = &split.invalid {
        return Some(hint(
            stage.keyword,
            format!("{problem}; {}", ParseError::new(text, problem.clone(), *span).help()),
        ));
    }
    let mut unknown = None;
    let others = bars(text)
        .filter(|bar| !text[..*bar].ends_with('|') && split.stages.iter().all(|stage| stage.bar != *bar));
    for bar in others.take(STAGES_MAX) {
        let rest = text[bar + 1..].trim_start();
        let word = rest.split([' ', '\t', '\n', '\r', '(', '|']).next().unwrap_or_default();
        let span = Span { start: text.len() - rest.len(), end: text.len() - rest.len() + word.len() };
        if word.is_empty() || !word.chars().all(|next| next.is_alphabetic() || next == '_') {
            continue;
        }
        if let Some(advice) = equivalent(word) {
            return Some(hint(span, advice));
        }
        let has_space = span.start > bar + 1 || text[..bar].ends_with(char::is_whitespace);
        unknown = unknown.or(has_space.then_some(span));
    }
    unknown.map(|span| hint(span, format!("use OR to match either term; {}", stage_list())))
}

fn check_unique<'a>(names: impl Iterator<Item = (&'a str, Span)>) -> Result<(), Failure> {
    let mut seen = Vec::new();
    for (name, span) in names {
        if seen.contains(&name) {
            return Err(StageProblem::DuplicateColumn { name: name.to_owned() }.at(span));
        }
        seen.push(name);
    }
    Ok(())
}
