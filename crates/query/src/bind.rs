//! Completes a parsed query with what only the data can tell: which names in its stages stand for built-in
//! fields, and the results of its subqueries.

use crate::expr::{Expr, Literal, Number, Predicate, StagedCondition, ValueSet};
use crate::parse::Query;
use crate::pipeline::{EntryField, GroupKey, Pipeline};
use crate::scalar::{Operation, Scalar};
use std::sync::Arc;

/// Up to this many results are looked up in the index one by one. More are compared in one scan.
const LOOKUPS_MAX: usize = 4;

struct Bindings<'a> {
    aliases: &'a [(String, EntryField)],
    results: Vec<Arc<ValueSet>>,
}

impl Query {
    /// Returns the names in stages, such as `msg`, that stand for a built-in field unless an entry has them.
    pub fn aliases(&self) -> impl Iterator<Item = &str> {
        self.stage_names.iter().filter(|used| used.is_alias()).map(|used| used.name.as_str())
    }

    /// Replaces each of `aliases` with its field, and each of the subqueries with its results.
    #[must_use]
    pub fn bind(&self, aliases: &[(String, EntryField)], results: Vec<Vec<String>>) -> Self {
        let results = self.subqueries.iter().zip(results).map(|(query, texts)| {
            let mut numbers = Vec::from_iter(texts.iter().filter_map(|text| Number::from_text(text)));
            numbers.sort_by(|left, right| left.compare(*right));
            Arc::new(ValueSet { query: query.text.clone(), texts: texts.into_iter().collect(), numbers })
        });
        let bindings = Bindings { aliases, results: results.collect() };
        let mut query = self.clone();
        bindings.filter(&mut query.expr);
        if let Some(dedup) = &mut query.dedup {
            dedup.keys.iter_mut().for_each(|key| bindings.field(key));
            bindings.filter(&mut dedup.later_filter);
        }
        let fields: Vec<&mut EntryField> = match &mut query.pipeline {
            None => Vec::new(),
            Some(Pipeline::Entries(stages)) => {
                let named =
                    stages.fields.iter_mut().chain(&mut stages.attributes).map(|named| &mut named.field);
                named.chain(stages.sort.iter_mut().map(|key| &mut key.by)).collect()
            }
            Some(Pipeline::Stats(stats)) => {
                let keys = stats.by.iter_mut().filter_map(|key| match key {
                    GroupKey::Field(named) | GroupKey::Elements(named) => Some(&mut named.field),
                    GroupKey::Time { .. } => None,
                });
                keys.chain(stats.aggregates.iter_mut().filter_map(|aggregate| aggregate.field.as_mut()))
                    .collect()
            }
        };
        fields.into_iter().for_each(|field| bindings.field(field));
        query
    }
}

impl Bindings<'_> {
    fn field(&self, field: &mut EntryField) {
        match field {
            EntryField::Computed(scalar) => self.scalar(scalar),
            EntryField::Named(name) => {
                if let Some((_, meant)) = self.aliases.iter().find(|(alias, _)| alias == name) {
                    *field = meant.clone();
                }
            }
            _ => {}
        }
    }

    fn scalar(&self, scalar: &mut Scalar) {
        match &mut scalar.operation {
            Operation::Field(field) => {
                self.field(field);
                *scalar = field.clone().into();
                return;
            }
            Operation::Filter(expr) | Operation::Matches(expr) => self.filter(expr),
            _ => {}
        }
        scalar.operands.iter_mut().for_each(|operand| self.scalar(operand));
    }

    fn filter(&self, expr: &mut Expr) {
        let bound = expr.map_clauses(&|clause| match clause {
            Expr::Field(field, Predicate::OneOf(values)) => {
                self.one_of(values, &|test| Expr::Field(field.clone(), test))
            }
            Expr::Namespace(Predicate::OneOf(values)) => self.one_of(values, &Expr::Namespace),
            Expr::Staged(StagedCondition::Computed(scalar)) => {
                let mut scalar = Scalar::clone(scalar);
                self.scalar(&mut scalar);
                Expr::Staged(StagedCondition::Computed(scalar.into()))
            }
            other => other.clone(),
        });
        *expr = bound.simplify();
    }

    fn one_of(&self, unbound: &Arc<ValueSet>, clause: &dyn Fn(Predicate) -> Expr) -> Expr {
        match self.results.iter().find(|values| values.query == unbound.query) {
            Some(values) if values.texts.len() <= LOOKUPS_MAX => Expr::Or(
                values.texts.iter().map(|text| clause(Predicate::Equals(Literal::bare(text)))).collect(),
            ),
            values => clause(Predicate::OneOf(Arc::clone(values.unwrap_or(unbound)))),
        }
    }
}
