//! Parses the stages that aggregate entries: `stats` and `top`.

use super::arguments::StageArguments;
use super::entries::EntryBuilder;
use super::expression::ExpressionParser;
use super::problem::StageProblem;
use super::{AGGREGATES_MAX, Failure, GROUP_KEYS_MAX, check_unique};
use crate::function::COUNT_IF;
use crate::parse::Span;
use crate::parse::split::closing;
use crate::pipeline::{Aggregation, EntryField, Function, GroupKey, NamedField, SortKey, Stats, TableStage};
use crate::pipeline_text::TIME_COLUMN;
use crate::scalar::{Operation, ScalarFunction};
use crate::value::Datum;

const TOP_DEFAULT: u32 = 10;

pub(super) fn stats(
    arguments: &mut StageArguments<'_>,
    entries: &mut EntryBuilder,
) -> Result<Stats, Failure> {
    let aggregates =
        arguments.list("aggregates", AGGREGATES_MAX, |arguments| aggregation(arguments, entries))?;
    let by = if arguments.keyword("by") { group_keys(arguments, entries)? } else { Vec::new() };
    table(by, aggregates)
}

pub(super) fn top(arguments: &mut StageArguments<'_>, entries: &mut EntryBuilder) -> Result<Stats, Failure> {
    let limit = if arguments.peek().is_some_and(|next| next.is_ascii_digit()) {
        arguments.limit()?
    } else {
        TOP_DEFAULT
    };
    arguments.keyword("by");
    let by = group_keys(arguments, entries)?;
    let count = (Aggregation { name: "count".to_owned(), function: Function::Count, field: None }, by[0].1);
    let exists = |key| Operation::Exists.of([Operation::Column(key).of([])]);
    // The one group without values is removed late, because the largest groups are found faster without a
    // condition.
    let stages = vec![
        TableStage::Sort(vec![SortKey { by: by.len(), is_descending: true }]),
        TableStage::Limit(limit + 1),
        TableStage::Where(Operation::Or.of((0..by.len()).map(exists))),
        TableStage::Limit(limit),
    ];
    Ok(Stats { stages, ..table(by, vec![count])? })
}

fn table(by: Vec<(GroupKey, Span)>, aggregates: Vec<(Aggregation, Span)>) -> Result<Stats, Failure> {
    let (by, mut spans): (Vec<_>, Vec<_>) = by.into_iter().unzip();
    spans.extend(aggregates.iter().map(|(_, span)| *span));
    let aggregates = aggregates.into_iter().map(|(aggregate, _)| aggregate).collect();
    let stats = Stats {
        by,
        aggregates,
        computed: Vec::new(),
        stages: Vec::new(),
        output: (0..spans.len()).collect(),
    };
    check_unique(stats.column_names().zip(spans))?;
    Ok(stats)
}

fn aggregation(
    arguments: &mut StageArguments<'_>,
    entries: &mut EntryBuilder,
) -> Result<Aggregation, Failure> {
    let start = arguments.start();
    if arguments.keyword("by") {
        arguments.cursor.at = start;
        return Err(arguments.expected("a function"));
    }
    let name = arguments.name("a function")?;
    let mut written = None;
    let (function, field) = if arguments.opens(&name, COUNT_IF) {
        let end = closing(arguments.cursor.text, arguments.cursor.at - 1)?;
        let condition = entries.condition(arguments, end, false)?;
        arguments.close()?;
        let true_or_null = match condition.operation {
            Operation::Filter(_) => condition,
            _ => Operation::Call(ScalarFunction::IF)
                .of([condition, Operation::Constant(Datum::Bool(true)).of([])]),
        };
        (Function::Count, Some(true_or_null.into()))
    } else {
        arguments.call(&name, |arguments| {
            let start = arguments.start();
            if let Ok(name) = arguments.name("a field name")
                && matches!(arguments.peek(), Some(')' | ',') | None)
            {
                written = Some(name.field());
                return entries.resolve(&name, true);
            }
            arguments.cursor.at = start;
            Ok(ExpressionParser::value(arguments, entries)?.into())
        })?
    };
    let span = arguments.span_from(start);
    if field == Some(EntryField::Timestamp) && !function.accepts_timestamp() {
        return Err(StageProblem::FunctionOfTimestamp { function: function.name() }.at(span));
    }
    let name = match arguments.alias()? {
        Some(alias) => alias,
        None if field.is_some() && written.is_none() => {
            arguments.cursor.text[span.start..span.end].to_owned()
        }
        None => function.call(written.as_ref()),
    };
    Ok(Aggregation { name, function, field })
}

fn group_keys(
    arguments: &mut StageArguments<'_>,
    entries: &mut EntryBuilder,
) -> Result<Vec<(GroupKey, Span)>, Failure> {
    let keys = arguments.list("group keys", GROUP_KEYS_MAX, |arguments| group_key(arguments, entries))?;
    if let Some((_, span)) = keys.iter().filter(|(key, _)| matches!(key, GroupKey::Time { .. })).nth(1) {
        return Err(StageProblem::SecondTimeBucket.at(*span));
    }
    if let Some((_, span)) = keys.iter().filter(|(key, _)| matches!(key, GroupKey::Elements(_))).nth(1) {
        return Err(StageProblem::TooMany { what: "key with each", max: 1 }.at(*span));
    }
    Ok(keys)
}

fn group_key(arguments: &mut StageArguments<'_>, entries: &mut EntryBuilder) -> Result<GroupKey, Failure> {
    let mut name = arguments.name("a field name")?;
    if let Some(buckets) = arguments.time_buckets(&name)? {
        return Ok(GroupKey::Time {
            name: arguments.alias()?.unwrap_or_else(|| TIME_COLUMN.to_owned()),
            buckets,
        });
    }
    let mut key: fn(NamedField) -> GroupKey = GroupKey::Field;
    if arguments.opens(&name, "each") {
        name = arguments.name("a field name")?;
        arguments.close()?;
        key = GroupKey::Elements;
    }
    match entries.resolve(&name, true)? {
        EntryField::Timestamp => Err(StageProblem::GroupByTimestamp.at(name.span)),
        field => Ok(key(NamedField { name: arguments.alias()?.unwrap_or(name.text), field })),
    }
}
