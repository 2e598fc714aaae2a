//! Parses the stages after `stats`, and resolves their column names.

use super::arguments::{StageArguments, WrittenName};
use super::entries::{EntryBuilder, definition};
use super::expression::{ExpressionParser, Operand, OperandType, Scope};
use super::problem::StageProblem;
use super::{FIELDS_MAX, Failure, check_unique, compute};
use crate::parse::error::Span;
use crate::parse::split::{StageKind, StageText};
use crate::pipeline::{
    Aggregation, ComputedColumn, EntryField, Function, GroupKey, NamedField, Stats, TableStage,
};
use crate::quantity::named_unit_ns;
use crate::scalar::{Operation, Scalar};

/// A `stats` stage to which later stages are added.
pub(super) struct TableBuilder {
    pub(super) stats: Stats,
    /// The names that stages before `stats` have defined.
    earlier: Vec<NamedField>,
    now_ns: i64,
    matchers: usize,
}

impl TableBuilder {
    pub(super) fn new(stats: Stats, entries: &EntryBuilder) -> Self {
        Self {
            stats,
            earlier: entries.definitions.clone(),
            now_ns: entries.now_ns(),
            matchers: entries.filter.matchers,
        }
    }

    pub(super) fn add(
        &mut self,
        stage: StageText,
        arguments: &mut StageArguments<'_>,
    ) -> Result<(), Failure> {
        let added = match stage.kind {
            StageKind::Stats | StageKind::Top => return Err(StageProblem::SecondStats.at(stage.keyword)),
            StageKind::Dedup => {
                return Err(StageProblem::Order { stage: "dedup", previous: "stats" }.at(stage.keyword));
            }
            StageKind::Fields | StageKind::Rename => return self.select(arguments),
            StageKind::Extract | StageKind::Regexp => return compute::extract(arguments, self),
            StageKind::Eval => return compute::eval(arguments, self),
            StageKind::Where => TableStage::Where(ExpressionParser::condition(arguments, self)?),
            StageKind::Sort => TableStage::Sort(arguments.sort_keys(|arguments| self.column(arguments))?),
            StageKind::Limit => TableStage::Limit(arguments.limit()?),
        };
        self.stats.stages.push(added);
        Ok(())
    }

    /// Applies `fields` or `rename`. Names stay unique among all columns, because later stages can still use
    /// the unselected ones.
    fn select(&mut self, arguments: &mut StageArguments<'_>) -> Result<(), Failure> {
        let selected = arguments.list("fields", FIELDS_MAX, |arguments| {
            match (self.column(arguments)?, arguments.alias()?) {
                (_, None) if arguments.kind == StageKind::Rename => {
                    Err(arguments.expected("`as` and the new name"))
                }
                column => Ok(column),
            }
        })?;
        for ((index, alias), _) in &selected {
            alias.iter().for_each(|alias| self.set_name(*index, alias));
        }
        let indexes: Vec<usize> = selected.iter().map(|((index, _), _)| *index).collect();
        let names: Vec<&str> = self.stats.column_names().collect();
        // The unselected names are unique and come first, so their span is never reported.
        let unselected = (0..names.len())
            .filter(|index| !indexes.contains(index) && !names[*index].is_empty())
            .map(|index| (names[index], selected[0].1));
        check_unique(unselected.chain(selected.iter().map(|((index, _), span)| (names[*index], *span))))?;
        if arguments.kind == StageKind::Fields {
            self.stats.output = indexes;
        }
        Ok(())
    }

    fn set_name(&mut self, index: usize, new: &str) {
        let Stats { by, aggregates, computed, .. } = &mut self.stats;
        let keys = by.iter_mut().map(|key| match key {
            GroupKey::Field(named) | GroupKey::Elements(named) => &mut named.name,
            GroupKey::Time { name, .. } => name,
        });
        let others = aggregates.iter_mut().map(|aggregate| &mut aggregate.name);
        if let Some(name) =
            keys.chain(others).chain(computed.iter_mut().map(|column| &mut column.name)).nth(index)
        {
            new.clone_into(name);
        }
    }

    fn resolve(&self, name: &WrittenName) -> EntryField {
        definition(&self.earlier, &name.text).cloned().unwrap_or_else(|| name.field())
    }

    /// Reads a column's name, or the call or field that defines it, and returns its index.
    fn column(&self, arguments: &mut StageArguments<'_>) -> Result<usize, Failure> {
        let name = arguments.name("a column name")?;
        self.column_from(arguments, name)
    }

    fn column_from(&self, arguments: &mut StageArguments<'_>, name: WrittenName) -> Result<usize, Failure> {
        let rest = &arguments.cursor.text[name.span.start..];
        // A function of an expression is named as it was written.
        let mut computed = self
            .stats
            .aggregates
            .iter()
            .zip(self.stats.by.len()..)
            .filter(|(call, _)| matches!(call.field, Some(EntryField::Computed(_))));
        let found = if let Some((call, index)) =
            computed.find(|(call, _)| call.name.ends_with(')') && rest.starts_with(&call.name))
        {
            arguments.cursor.at = name.span.start + call.name.len();
            Some(index)
        } else if let Some(wanted) = arguments.time_buckets(&name)? {
            self.stats
                .by
                .iter()
                .position(|key| matches!(key, GroupKey::Time { buckets, .. } if buckets.step == wanted.step))
        } else if !name.is_quoted && arguments.peek() == Some('(') {
            let (function, field) =
                arguments.call(&name, |arguments| Ok(self.resolve(&arguments.name("a field name")?)))?;
            self.aggregate_column(function, field.as_ref())
        } else {
            self.named_column(&name)
        };
        found.ok_or_else(|| {
            let span = arguments.span_from(name.span.start);
            let name = if name.is_quoted {
                name.text
            } else {
                arguments.cursor.text[span.start..span.end].to_owned()
            };
            StageProblem::UnknownColumn {
                name,
                columns: self
                    .stats
                    .column_names()
                    .filter(|name| !name.is_empty())
                    .collect::<Vec<_>>()
                    .join(", "),
            }
            .at(span)
        })
    }

    fn named_column(&self, name: &WrittenName) -> Option<usize> {
        let field = self.resolve(name);
        let by_name = self.stats.column_names().position(|other| other == name.text);
        by_name
            .or_else(|| {
                self.stats
                    .by
                    .iter()
                    .position(|key| matches!(key, GroupKey::Field(named) if named.field == field))
            })
            .or_else(|| self.aggregate_column(Function::of_name(&name.text.to_lowercase())?, None))
    }

    fn aggregate_column(&self, function: Function, field: Option<&EntryField>) -> Option<usize> {
        let index = self
            .stats
            .aggregates
            .iter()
            .position(|aggregate| aggregate.function == function && aggregate.field.as_ref() == field)?;
        Some(self.stats.by.len() + index)
    }
}

impl Scope for TableBuilder {
    fn now_ns(&self) -> i64 {
        self.now_ns
    }

    fn matchers(&mut self) -> &mut usize {
        &mut self.matchers
    }

    fn body(&self) -> Option<Scalar> {
        None
    }

    fn is_defined(&self, name: &str) -> bool {
        let field = EntryField::Named(name.to_owned());
        let is_key = |key: &GroupKey| matches!(key, GroupKey::Field(named) if named.field == field);
        !name.is_empty()
            && (self.stats.column_names().any(|other| other == name) || self.stats.by.iter().any(is_key))
    }

    fn operand(&mut self, arguments: &mut StageArguments<'_>, name: WrittenName) -> Result<Operand, Failure> {
        let unit_ns = named_unit_ns(&name.text);
        let index = self.column_from(arguments, name)?;
        let aggregate =
            index.checked_sub(self.stats.by.len()).and_then(|index| self.stats.aggregates.get(index));
        let (kind, unit_ns) = match (self.stats.by.get(index), aggregate) {
            (Some(GroupKey::Time { .. }), _) => (OperandType::Time, None),
            (Some(GroupKey::Field(key) | GroupKey::Elements(key)), _) => {
                (OperandType::of_field(&key.field, OperandType::GroupKey), key.field.unit_ns())
            }
            (
                _,
                Some(
                    Aggregation { function: Function::Count | Function::CountDistinct, .. }
                    | Aggregation { field: None, .. },
                ),
            ) => (OperandType::Count, None),
            (_, Some(Aggregation { function, field: Some(field), .. })) => {
                let kind = match function {
                    Function::FirstValue | Function::LastValue => {
                        OperandType::of_field(field, OperandType::Any)
                    }
                    Function::Min | Function::Max if *field == EntryField::Timestamp => OperandType::Time,
                    _ => OperandType::Amount,
                };
                (kind, field.unit_ns())
            }
            (None, None) => (OperandType::Any, unit_ns),
        };
        Ok(Operand { scalar: Operation::Column(index).of([]), kind, unit_ns, is_name: true })
    }

    fn define(&mut self, name: String, value: Scalar, span: Span) -> Result<(), Failure> {
        if self.stats.computed.len() == FIELDS_MAX {
            return Err(StageProblem::TooMany { what: "computed columns", max: FIELDS_MAX }.at(span));
        }
        let index = self.stats.column_names().count();
        let replaced = self.stats.column_names().position(|other| other == name);
        replaced.into_iter().for_each(|old| self.set_name(old, ""));
        match self.stats.output.iter_mut().find(|column| Some(**column) == replaced) {
            Some(column) => *column = index,
            None => self.stats.output.push(index),
        }
        self.stats.computed.push(ComputedColumn { name, value });
        Ok(())
    }

    fn filter(&mut self, _: &str, _: Span) -> Option<Result<Scalar, Failure>> {
        None
    }
}
