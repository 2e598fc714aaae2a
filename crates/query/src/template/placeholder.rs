//! Finds the placeholders of a template, and rejects those in positions where a value could be anything but a
//! literal.

use super::{PLACEHOLDERS_MAX, ParameterType, TemplateError};
use crate::parse::{Span, StageKind, StageText, boundaries, candidates, stage_at, unquoted};

/// One `$name` in a template.
#[derive(Clone, Debug)]
pub(super) struct Placeholder {
    pub(super) span: Span,
    /// The index of its parameter.
    pub(super) parameter: usize,
    /// Whether a leading `-` could be parsed as NOT.
    pub(super) escapes_minus: bool,
    /// Whether the value is a full-text term. The parser ignores a term without words, which would widen the
    /// query.
    pub(super) needs_words: bool,
    /// Whether a number needs brackets, without which it would also match a word within a value.
    pub(super) needs_brackets: bool,
}

/// The syntax that applies at a position.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Context {
    Filter,
    EntryWhere,
    TableWhere,
    Limit,
    /// In the other stages, a value could be a name.
    Names,
}

pub(super) const fn is_parameter_character(character: char) -> bool {
    character.is_ascii_alphanumeric() || character == '_'
}

pub(super) fn is_parameter_name(name: &str) -> bool {
    name.starts_with(|first: char| !first.is_ascii_digit()) && name.chars().all(is_parameter_character)
}

pub(super) fn find(
    text: &str,
    parameters: &[(String, ParameterType)],
) -> Result<Vec<Placeholder>, TemplateError> {
    // Whether a stage is valid may depend on a value, so every keyword counts.
    let stages = candidates(text);
    let mut placeholders = Vec::new();
    for (start, _) in unquoted(text).filter(|(_, character)| *character == '$') {
        let (before, rest) = (&text[..start], &text[start + 1..]);
        let (name, after) =
            rest.split_at(rest.find(|character| !is_parameter_character(character)).unwrap_or(rest.len()));
        let Some(parameter) = parameters.iter().position(|(declared, _)| declared == name) else {
            // `$5` and `Outer$Inner` are text.
            if is_parameter_name(name) && !before.ends_with(is_parameter_character) {
                return Err(TemplateError::Undeclared { name: name.to_owned() });
            }
            continue;
        };
        let (kind, context) = (parameters[parameter].1, context_at(&stages, start));
        if !is_allowed(kind, context, before, after) || is_in_stage_of_subquery(before) {
            return Err(TemplateError::Misplaced {
                name: name.to_owned(),
                kind,
                position: before.chars().count() + 1,
            });
        }
        if placeholders.len() == PLACEHOLDERS_MAX {
            return Err(TemplateError::TooMany);
        }
        let escapes_minus = matches!(context, Context::Filter | Context::EntryWhere)
            && !before.ends_with([':', '<', '>', '=', '[', '{']);
        placeholders.push(Placeholder {
            span: Span { start, end: start + 1 + name.len() },
            parameter,
            escapes_minus,
            needs_words: false,
            needs_brackets: false,
        });
    }
    Ok(placeholders)
}

fn context_at(stages: &[StageText], at: usize) -> Context {
    let started = &stages[..stages.partition_point(|stage| stage.keyword.start < at)];
    match started.last().map(|stage| stage.kind) {
        None => Context::Filter,
        Some(StageKind::Where)
            if started.iter().any(|stage| matches!(stage.kind, StageKind::Stats | StageKind::Top)) =>
        {
            Context::TableWhere
        }
        Some(StageKind::Where) => Context::EntryWhere,
        Some(StageKind::Limit) => Context::Limit,
        Some(_) => Context::Names,
    }
}

fn is_in_stage_of_subquery(before: &str) -> bool {
    let stage_depth = boundaries(before).fold(None, |open, (at, character, depth)| {
        let is_stage = character == '|' && depth > 0 && stage_at(before, at).is_some();
        open.filter(|open| *open <= depth).or(is_stage.then_some(depth))
    });
    stage_depth.is_some()
}

/// Whether a text would name the field of a list, or be the argument of `field`.
fn is_name(context: Context, before: &str, after: &str) -> bool {
    let words = after.split_once('(').map_or("", |(words, _)| words);
    let words = if context == Context::Filter { words.to_owned() } else { words.to_uppercase() };
    matches!(Vec::from_iter(words.split_whitespace())[..], ["IN"] | ["NOT", "IN"])
        || (context != Context::Filter
            && (before.trim_end().to_lowercase().ends_with("field(") || after.trim_start().starts_with(':')))
}

fn is_allowed(kind: ParameterType, context: Context, before: &str, after: &str) -> bool {
    let is_boundary = |next: Option<char>, signs: &str| {
        next.is_none_or(|next| next.is_whitespace() || signs.contains(next))
    };
    let is_between = |left: &str, right: &str| {
        is_boundary(before.chars().next_back(), left) && is_boundary(after.chars().next(), right)
    };
    let is_whole = match kind {
        // A quote after `{` would start a JSON object.
        ParameterType::Text => is_between("(:<>=[-!,", ")]}|*,~^") && !before.trim_end().ends_with('{'),
        ParameterType::Number => is_between("(:<>=[{", ")]}|,"),
        ParameterType::TimeRange => is_between("(-", ")|"),
        ParameterType::Vector => false,
    };
    let is_value = match context {
        // A text before a comparison would be a field name. Whether `a >5` is a comparison depends on the
        // characters of the number.
        Context::Filter => {
            let operand = before.trim_end_matches(['<', '>', '=']);
            let is_loose =
                operand.ends_with(char::is_whitespace) && before[operand.len()..].starts_with(['<', '>']);
            !is_loose && !after.trim_start().starts_with(['<', '>']) && !after.trim_start().starts_with("!=")
        }
        Context::EntryWhere => !after.trim_start().starts_with(['<', '>', '=', '!']),
        Context::TableWhere => {
            kind != ParameterType::TimeRange && before.trim_end().ends_with([':', '<', '>', '='])
        }
        Context::Limit => kind == ParameterType::Number,
        Context::Names => false,
    };
    is_whole && is_value && !is_name(context, before, after)
}
