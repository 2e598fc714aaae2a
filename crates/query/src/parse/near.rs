//! Extracts `near:` from a query. It ranks without filtering, so it applies to the whole query regardless of
//! its position.

use super::ast::{Ast, Clause};
use super::error::{ParseProblem, Span};
use super::token::{Comparison, Value, WordForm};
use crate::names::NameSyntax;
use crate::reserved::ReservedField;

type Failure = (ParseProblem, Span);

/// Returns the tree without `near:` (`None` if nothing else remains) and the `near:` text. A nested `near:`
/// is left in place and rejected later.
pub(super) fn take(tree: Ast) -> Result<(Option<Ast>, Option<String>), Failure> {
    match tree {
        Ast::Clause(clause) if is_near(&clause) => Ok((None, Some(text_of(&clause)?))),
        Ast::And(parts) => {
            let (mut rest, mut near) = (Vec::with_capacity(parts.len()), None);
            for part in parts {
                match part {
                    Ast::Clause(clause) if is_near(&clause) => {
                        if near.is_some() {
                            return Err((ParseProblem::NearTwice, clause.span));
                        }
                        near = Some(text_of(&clause)?);
                    }
                    part => rest.push(part),
                }
            }
            let rest = match rest.len() {
                0 => None,
                1 => rest.pop(),
                _ => Some(Ast::And(rest)),
            };
            Ok((rest, near))
        }
        other => Ok((Some(other), None)),
    }
}

fn is_near(clause: &Clause) -> bool {
    clause.field.as_deref().is_some_and(|name| {
        !name.is_quoted
            && name.written != NameSyntax::Pair
            && ReservedField::from_name(&name.text) == Some(ReservedField::Near)
    })
}

fn text_of(clause: &Clause) -> Result<String, Failure> {
    let Value::Word(word) = &clause.value else {
        return Err((ParseProblem::RangeOverText { field: "near".to_owned() }, clause.span));
    };
    // The text is not a pattern, so `?` and `*` are punctuation in it.
    if !matches!(word.form, WordForm::Plain | WordForm::Wildcard(_)) {
        return Err((ParseProblem::NeedsExactValue, clause.span));
    }
    match clause.comparison {
        Comparison::Match if word.text.chars().any(char::is_alphanumeric) => Ok(word.text.clone()),
        Comparison::Match => Err((ParseProblem::NearNothing, clause.span)),
        _ => Err((ParseProblem::RangeOverText { field: "near".to_owned() }, clause.span)),
    }
}
