//! Parses the stages that compute fields or columns: `extract`, `regexp` and `eval`.

use super::arguments::{StageArguments, WrittenName};
use super::expression::{ExpressionParser, Scope};
use super::problem::StageProblem;
use super::{FIELDS_MAX, Failure, check_unique};
use crate::parse::split::StageKind;
use crate::scalar::{Extractor, Operation, ScalarFunction};

/// Each computed field has a copy of its pattern in a peer's request.
const PATTERN_BYTES_MAX: usize = 4 << 10;

pub(super) fn extract(arguments: &mut StageArguments<'_>, scope: &mut dyn Scope) -> Result<(), Failure> {
    let kind = arguments.kind;
    let (text, span) = arguments.quoted("a pattern in double quotes")?;
    let invalid = |reason| StageProblem::BadPattern { reason, example: kind.example() }.at(span);
    let extractor = match kind {
        StageKind::Regexp => Extractor::Regex(scope.regex(&text, span)?),
        _ if text.len() > PATTERN_BYTES_MAX => {
            return Err(StageProblem::TooMany { what: "bytes in a pattern", max: PATTERN_BYTES_MAX }.at(span));
        }
        _ => Extractor::pattern(&text).ok_or_else(|| invalid("two placeholders need text between them"))?,
    };
    let names = extractor.names();
    if names.is_empty() {
        return Err(invalid("it names no field"));
    }
    check_unique(names.iter().map(|name| (*name, span)))?;
    let source = if arguments.keyword("from") {
        let name = arguments.name("a field name")?;
        scope.operand(arguments, name)?.scalar
    } else {
        scope.body().ok_or_else(|| arguments.expected("`from` and a column"))?
    };
    names.iter().enumerate().try_for_each(|(index, name)| {
        let mut value = Operation::Capture(extractor.clone(), index).of([source.clone()]);
        // Several stages may fill one field, each from lines of another form.
        if scope.is_defined(name) {
            let earlier = WrittenName::quoted(name, span);
            value = Operation::Call(ScalarFunction::COALESCE)
                .of([value, scope.operand(arguments, earlier)?.scalar]);
        }
        scope.define((*name).to_owned(), value, span)
    })
}

pub(super) fn eval(arguments: &mut StageArguments<'_>, scope: &mut dyn Scope) -> Result<(), Failure> {
    let assignment = |arguments: &mut StageArguments<'_>| {
        let name = arguments.name("a field name")?;
        if !arguments.eat("=") {
            return Err(arguments.expected("= and an expression"));
        }
        let value = ExpressionParser::value(arguments, scope)?;
        scope.define(name.text, value, name.span)
    };
    arguments.list("fields", FIELDS_MAX, assignment).map(drop)
}
