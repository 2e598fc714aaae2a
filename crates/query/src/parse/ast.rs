//! The syntax tree: grouping is resolved, but words and values are not yet interpreted.

use super::error::Span;
use super::token::{Comparison, FieldName, Value};
use crate::expr::Boost;
use std::rc::Rc;

#[derive(Clone, Debug)]
pub(crate) enum Ast {
    And(Vec<Ast>),
    Or(Vec<Ast>),
    Not(Box<Ast>),
    Boost(Box<Ast>, Boost),
    Clause(Clause),
}

/// A value and the field it is compared with. Without a field, it is a full-text match.
#[derive(Clone, Debug)]
pub(crate) struct Clause {
    /// Shared by the clauses of one group.
    pub(crate) field: Option<Rc<FieldName>>,
    pub(crate) comparison: Comparison,
    pub(crate) value: Value,
    /// The span of the value.
    pub(crate) span: Span,
}
