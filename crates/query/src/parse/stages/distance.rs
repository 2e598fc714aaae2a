//! Moves the conditions on `distance` out of a `where` stage of a vector search.

use super::Failure;
use super::problem::StageProblem;
use crate::expr::{Expr, Field, Literal, Number, Predicate};
use crate::names::NameSyntax;
use crate::parse::lower::Lowered;
use crate::pipeline::DistanceRange;
use crate::pipeline_text::DISTANCE_COLUMN;
use std::ops::Bound;

/// Removes the comparisons of `distance` from a condition, and returns the range that they leave.
pub(super) fn take_range(condition: &mut Lowered) -> Result<DistanceRange, Failure> {
    let uses = || condition.names.iter().filter(|used| used.name == DISTANCE_COLUMN);
    let Some(span) = uses().find(|used| used.written == NameSyntax::Bare).map(|used| used.span) else {
        return Ok(DistanceRange::default());
    };
    let has_attribute = uses().any(|used| used.written == NameSyntax::Quoted);
    let mut parts = match std::mem::replace(&mut condition.expr, Expr::All).simplify() {
        Expr::And(parts) => parts,
        only => vec![only],
    };
    let mut range = DistanceRange::default();
    parts.retain(|part| range_of(part).map(|other| range = range.intersect(other)).is_none());
    condition.expr = Expr::And(parts);
    if has_attribute || mentions_distance(&condition.expr) {
        return Err(StageProblem::DistanceCondition.at(span));
    }
    condition.names.retain(|used| used.name != DISTANCE_COLUMN);
    Ok(range)
}

fn range_of(part: &Expr) -> Option<DistanceRange> {
    let (lower, upper) = match part {
        Expr::Field(Field::Attribute(name), predicate)
        | Expr::FieldOrWords(Field::Attribute(name), predicate)
            if name == DISTANCE_COLUMN =>
        {
            match predicate {
                Predicate::Range(lower, upper) => (*lower, *upper),
                Predicate::Equals(Literal { number: Some(number), .. }) => {
                    (Bound::Included(*number), Bound::Included(*number))
                }
                _ => return None,
            }
        }
        _ => return None,
    };
    // Distances have 32 bits, so a printed distance compares equal to itself.
    let rounded = |number| match number {
        Number::Int(int) => int as f32,
        Number::Float(float) => float as f32,
    };
    let exclusive = |bound, widen: fn(f32) -> f32| match bound {
        Bound::Unbounded => None,
        Bound::Excluded(number) => Some(rounded(number)),
        Bound::Included(number) => Some(widen(rounded(number))),
    };
    Some(DistanceRange { beyond: exclusive(lower, f32::next_down), within: exclusive(upper, f32::next_up) })
}

fn mentions_distance(expr: &Expr) -> bool {
    matches!(
        expr,
        Expr::Field(Field::Attribute(name), _) | Expr::FieldOrWords(Field::Attribute(name), _)
        if name == DISTANCE_COLUMN
    ) || expr.parts().iter().any(mentions_distance)
}

#[cfg(test)]
mod tests {
    use crate::{
        EntryField, Expr, ParseOptions, ParseProblem, Pipeline, StageProblem, parse, parse_vector_query,
    };

    const OPTIONS: ParseOptions = ParseOptions { now_ns: 0 };

    #[test]
    fn comparisons_become_a_range_and_the_rest_stays_a_filter() {
        let (query, range) =
            parse_vector_query("* | where distance > 0.1 and pod:a | where distance <= 0.3", &OPTIONS)
                .unwrap();
        assert_eq!(
            [0.1, 0.2, 0.3, 0.3_f32.next_up()].map(|distance| range.contains(distance)),
            [false, true, true, false]
        );
        assert_eq!((query.expr, query.names.len()), (parse("pod:a", &OPTIONS).unwrap().expr, 0));
        for text in ["distance>1", "* | where \"distance\" > 1"] {
            let (query, range) = parse_vector_query(text, &OPTIONS).unwrap();
            assert!(query.expr != Expr::All && range.contains(0.0), "{text} is about an attribute");
        }
    }

    #[test]
    fn other_conditions_on_the_distance_are_rejected() {
        for text in
            ["* | where distance < 1 or pod:a", "* | where not distance < 1", "* | where distance:far"]
        {
            assert_eq!(
                parse_vector_query(text, &OPTIONS).unwrap_err().problem,
                ParseProblem::Stage(StageProblem::DistanceCondition),
                "{text}"
            );
        }
    }

    #[test]
    fn the_columns_are_built_in_only_in_a_vector_search() {
        let text = "* | fields distance, address, \"distance\" as miles";
        let fields = |pipeline| match pipeline {
            Some(Pipeline::Entries(stages)) => {
                stages.fields.into_iter().map(|named| named.field).collect::<Vec<_>>()
            }
            other => panic!("{other:?}"),
        };
        let named = |name: &str| EntryField::Named(name.to_owned());
        assert_eq!(
            fields(parse_vector_query(text, &OPTIONS).unwrap().0.pipeline),
            [EntryField::Distance, EntryField::Address, named("distance")]
        );
        assert_eq!(
            fields(parse(text, &OPTIONS).unwrap().pipeline),
            [named("distance"), named("address"), named("distance")]
        );
    }
}
