//! Parses the stages on entries, checks their order and resolves their names.

use super::arguments::{StageArguments, WrittenName};
use super::expression::{Operand, OperandType, Scope, check_depth};
use super::problem::StageProblem;
use super::{FIELDS_MAX, Failure, GROUP_KEYS_MAX, SORT_KEYS_MAX, check_unique};
use crate::expr::Expr;
use crate::names::StageName;
use crate::parse::ParseOptions;
use crate::parse::error::Span;
use crate::parse::lower::Lowered;
use crate::parse::split::{StageKind, StageText};
use crate::pipeline::{Dedup, DistanceRange, EntryField, EntryStages, NamedField};
use crate::quantity::named_unit_ns;
use crate::scalar::Scalar;

/// Each use of a computed field copies its expression, so a few stages could build a huge one.
const COPIED_NODES_MAX: usize = 4_096;

/// A filter to which stages are added.
pub(super) struct EntryBuilder {
    pub(super) filter: Lowered,
    pub(super) distances: Option<DistanceRange>,
    pub(super) options: ParseOptions,
    pub(super) stages: EntryStages,
    pub(super) dedup: Option<Dedup>,
    pub(super) stage_names: Vec<StageName>,
    /// The names that stages have given another meaning. The last of a name applies.
    pub(super) definitions: Vec<NamedField>,
    copied_nodes: usize,
}

/// Returns the field that an earlier stage has given a name.
pub(super) fn definition<'a>(definitions: &'a [NamedField], name: &str) -> Option<&'a EntryField> {
    definitions.iter().rfind(|named| named.name == name).map(|named| &named.field)
}

/// Replaces the field of the same name, or else appends this one.
fn set(fields: &mut Vec<NamedField>, new: NamedField) {
    match fields.iter_mut().find(|named| named.name == new.name) {
        Some(named) => *named = new,
        None => fields.push(new),
    }
}

impl EntryBuilder {
    pub(super) fn new(filter: Lowered, distances: Option<DistanceRange>, options: ParseOptions) -> Self {
        Self {
            filter,
            distances,
            options,
            stages: EntryStages::default(),
            dedup: None,
            stage_names: Vec::new(),
            definitions: Vec::new(),
            copied_nodes: 0,
        }
    }

    /// Entries are filtered, then either aggregated or sorted, then limited.
    pub(super) fn check_order(&self, stage: StageText) -> Result<(), Failure> {
        use StageKind::{Dedup, Sort, Stats, Top, Where};
        let keyword = stage.kind.keyword();
        let problem = match stage.kind {
            kind if !kind.is_reserved() && self.distances.is_some() => {
                StageProblem::Unsupported { what: keyword, place: "a vector search" }
            }
            Stats | Top | Sort | Dedup if self.filter.near.is_some() => {
                StageProblem::WithNear { stage: keyword }
            }
            Stats | Top | Where | Dedup if !self.stages.sort.is_empty() => {
                StageProblem::Order { stage: keyword, previous: "sort" }
            }
            Stats | Top | Where | Dedup | Sort if self.stages.limit.is_some() => {
                StageProblem::Order { stage: keyword, previous: "limit" }
            }
            Dedup if self.dedup.is_some() => StageProblem::TooMany { what: "dedup stage", max: 1 },
            _ => return Ok(()),
        };
        Err(problem.at(stage.keyword))
    }

    /// Returns a copy of the field that an earlier stage has given a name.
    pub(super) fn defined(&mut self, name: &str, span: Span) -> Result<Option<EntryField>, Failure> {
        let field = definition(&self.definitions, name).cloned();
        if let Some(EntryField::Computed(scalar)) = &field {
            self.count_copy(scalar, span)?;
        }
        Ok(field)
    }

    fn count_copy(&mut self, scalar: &Scalar, span: Span) -> Result<(), Failure> {
        self.copied_nodes += scalar.size();
        if self.copied_nodes > COPIED_NODES_MAX {
            return Err(StageProblem::TooMany {
                what: "operations in computed fields",
                max: COPIED_NODES_MAX,
            }
            .at(span));
        }
        Ok(())
    }

    /// Resolves a name to the field of an earlier stage, or else to a field of the entry.
    pub(super) fn resolve(&mut self, name: &WrittenName, is_column: bool) -> Result<EntryField, Failure> {
        if let Some(field) = self.defined(&name.text, name.span)? {
            return Ok(field);
        }
        if let EntryField::Named(text) = name.field() {
            self.stage_names.push(StageName { name: text, is_quoted: name.is_quoted, is_column });
        }
        Ok(name.field())
    }

    pub(super) fn add_sort(
        &mut self,
        stage: StageText,
        arguments: &mut StageArguments<'_>,
    ) -> Result<(), Failure> {
        let keys = arguments.sort_keys(|arguments| self.resolve(&arguments.name("a field name")?, false))?;
        // Sorting is stable, so the keys of an earlier stage break ties.
        self.stages.sort.splice(0..0, keys);
        if self.stages.sort.len() > SORT_KEYS_MAX {
            return Err(StageProblem::TooMany { what: "sort keys", max: SORT_KEYS_MAX }.at(stage.keyword));
        }
        Ok(())
    }

    pub(super) fn add_fields(&mut self, arguments: &mut StageArguments<'_>) -> Result<(), Failure> {
        let fields = arguments.list("fields", FIELDS_MAX, |arguments| {
            let name = arguments.name("a field name")?;
            Ok(NamedField {
                field: self.resolve(&name, true)?,
                name: arguments.alias()?.unwrap_or(name.text),
            })
        })?;
        check_unique(fields.iter().map(|(field, span)| (field.name.as_str(), *span)))?;
        self.stages.fields = fields.into_iter().map(|(field, _)| field).collect();
        // The aliases of an earlier `fields` stage end here.
        self.definitions.retain(|named| self.stages.attributes.contains(named));
        self.definitions.extend(self.stages.fields.iter().cloned());
        Ok(())
    }

    pub(super) fn add_rename(&mut self, arguments: &mut StageArguments<'_>) -> Result<(), Failure> {
        let rename = |arguments: &mut StageArguments<'_>| {
            let old = arguments.name("a field name")?;
            let new = arguments.alias()?.ok_or_else(|| arguments.expected("`as` and the new name"))?;
            let field = self.resolve(&old, false)?;
            self.stages
                .fields
                .iter_mut()
                .filter(|named| named.name == old.text)
                .for_each(|named| named.name.clone_from(&new));
            check_unique(self.stages.fields.iter().map(|named| (named.name.as_str(), old.span)))?;
            set(&mut self.stages.attributes, NamedField { name: old.text, field: EntryField::null() });
            self.define(new, field.into(), old.span)
        };
        arguments.list("fields", FIELDS_MAX, rename).map(drop)
    }

    pub(super) fn add_dedup(&mut self, arguments: &mut StageArguments<'_>) -> Result<(), Failure> {
        let keys = arguments.list("fields", GROUP_KEYS_MAX, |arguments| {
            self.resolve(&arguments.name("a field name")?, false)
        })?;
        self.dedup =
            Some(Dedup { keys: keys.into_iter().map(|(key, _)| key).collect(), later_filter: Expr::All });
        Ok(())
    }
}

impl Scope for EntryBuilder {
    fn now_ns(&self) -> i64 {
        self.options.now_ns
    }

    fn matchers(&mut self) -> &mut usize {
        &mut self.filter.matchers
    }

    fn body(&self) -> Option<Scalar> {
        Some(EntryField::Body.into())
    }

    fn is_defined(&self, name: &str) -> bool {
        definition(&self.definitions, name).is_some_and(|field| {
            *field != EntryField::of_name(name) && !matches!(field, EntryField::Named(own) if own == name)
        })
    }

    fn operand(&mut self, _: &mut StageArguments<'_>, name: WrittenName) -> Result<Operand, Failure> {
        let field = self.resolve(&name, false)?;
        let kind = OperandType::of_field(&field, OperandType::Any);
        let unit_ns = named_unit_ns(&name.text).or(field.unit_ns());
        Ok(Operand { scalar: field.into(), kind, unit_ns, is_name: true })
    }

    fn define(&mut self, name: String, value: Scalar, span: Span) -> Result<(), Failure> {
        check_depth(&value, span)?;
        self.count_copy(&value, span)?;
        let named = NamedField { name, field: value.into() };
        if !self.stages.fields.is_empty() {
            set(&mut self.stages.fields, named.clone());
        }
        set(&mut self.stages.attributes, named.clone());
        self.definitions.retain(|other| other.name != named.name);
        self.definitions.push(named);
        if self.stages.attributes.len() > FIELDS_MAX {
            return Err(StageProblem::TooMany { what: "computed fields", max: FIELDS_MAX }.at(span));
        }
        Ok(())
    }

    fn filter(&mut self, text: &str, span: Span) -> Option<Result<Scalar, Failure>> {
        Some(self.filter_condition(text, span, false))
    }
}
