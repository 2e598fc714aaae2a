//! Finds the places where a stage may start. `stages` decides which of them do.
//!
//! A `|` starts a stage only outside quotes and parentheses, and only before a stage keyword. Keywords are
//! lower case, because log lines often have `| WHERE` or `| Stats` and must remain searchable by pasting
//! them.

use super::DEPTH_MAX;
use super::error::{ParseProblem, Span};
use super::scan::{Cursor, quoted_text};

/// The kind of a stage.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum StageKind {
    Stats,
    Where,
    Sort,
    Limit,
    Fields,
    Extract,
    Regexp,
    Eval,
    Rename,
    Dedup,
    Top,
}

/// The keyword of each stage, and an example of its arguments.
const STAGES: [(StageKind, &str, &str); 11] = [
    (StageKind::Stats, "stats", "count() as n, p99(duration_ms) by pod, time(5m)"),
    (StageKind::Where, "where", "n > 10 and pod != web"),
    (StageKind::Sort, "sort", "duration_ms desc, pod"),
    (StageKind::Limit, "limit", "10"),
    (StageKind::Fields, "fields", "timestamp, http.path as path"),
    (StageKind::Extract, "extract", r#""took <ms> ms""#),
    (StageKind::Regexp, "regexp", r#""user=(?<user>\w+)""#),
    (StageKind::Eval, "eval", "pct = 100 * bad / n"),
    (StageKind::Rename, "rename", "user as who"),
    (StageKind::Dedup, "dedup", "user"),
    (StageKind::Top, "top", "5 pod"),
];

impl StageKind {
    pub(super) fn all() -> impl Iterator<Item = Self> {
        STAGES.into_iter().map(|(kind, ..)| kind)
    }

    pub(super) const fn keyword(self) -> &'static str {
        STAGES[self as usize].1
    }

    pub(super) fn example(self) -> String {
        format!("| {} {}", self.keyword(), STAGES[self as usize].2)
    }

    /// Whether its keyword always starts a stage. The others were text in released queries.
    pub(super) const fn is_reserved(self) -> bool {
        matches!(self, Self::Stats | Self::Where | Self::Sort | Self::Limit | Self::Fields)
    }
}

/// The position of a stage. Its arguments are between the keyword and `end`.
#[derive(Clone, Copy, Debug)]
pub(crate) struct StageText {
    pub(crate) kind: StageKind,
    pub(crate) bar: usize,
    pub(crate) keyword: Span,
    pub(crate) end: usize,
}

/// Returns every `|` and `)` with its position and the number of parentheses that are open after it.
pub(crate) fn boundaries(text: &str) -> impl Iterator<Item = (usize, char, usize)> {
    let mut depth = 0_usize;
    unquoted(text).filter_map(move |(at, character)| {
        depth = (depth + usize::from(character == '(')).saturating_sub(usize::from(character == ')'));
        matches!(character, '|' | ')').then_some((at, character, depth))
    })
}

/// Returns the positions of the bars outside quotes and parentheses.
pub(super) fn bars(text: &str) -> impl Iterator<Item = usize> {
    boundaries(text).filter(|(_, character, depth)| (*character, *depth) == ('|', 0)).map(|(at, ..)| at)
}

/// Returns the position of the parenthesis that closes the one at `open`.
pub(super) fn closing(text: &str, open: usize) -> Result<usize, (ParseProblem, Span)> {
    let mut depth = 0;
    let found = unquoted(&text[open..]).find(|(_, character)| {
        depth = depth + usize::from(*character == '(') - usize::from(*character == ')');
        depth == 0 || depth > DEPTH_MAX
    });
    match found {
        Some((at, ')')) => Ok(open + at),
        _ => Err((
            found.map_or(ParseProblem::OpenGroup, |_| ParseProblem::TooDeep),
            Span { start: open, end: open + 1 },
        )),
    }
}

/// Returns the stages that a text has if every keyword starts one.
pub(crate) fn candidates(text: &str) -> Vec<StageText> {
    let mut stages = Vec::from_iter(bars(text).filter_map(|bar| stage_at(text, bar)));
    (1..stages.len()).for_each(|index| stages[index - 1].end = stages[index].bar);
    stages
}

pub(crate) fn stage_at(text: &str, bar: usize) -> Option<StageText> {
    let rest = text[bar + 1..].trim_start();
    let is_next = |kind: &StageKind| {
        rest.strip_prefix(kind.keyword())
            .is_some_and(|after| after.chars().next().is_none_or(char::is_whitespace))
    };
    let kind =
        StageKind::all().find(is_next).filter(|kind| kind.is_reserved() || !text[..bar].ends_with('|'))?;
    let start = text.len() - rest.len();
    Some(StageText { kind, bar, keyword: Span { start, end: start + kind.keyword().len() }, end: text.len() })
}

/// Returns the characters that are not quoted, escaped or part of a JSON object, with their positions.
pub(crate) fn unquoted(text: &str) -> impl Iterator<Item = (usize, char)> {
    let mut cursor = Cursor::new(text);
    std::iter::from_fn(move || {
        loop {
            let (at, character) = (cursor.at, cursor.peek()?);
            if character == '"' {
                quoted_text(&mut cursor).ok()?;
            } else if let Some(length) = cursor.object_length() {
                cursor.at += length;
            } else {
                cursor.next();
                if character != '\\' {
                    return Some((at, character));
                }
                cursor.next();
            }
        }
    })
}

/// Returns the content of a text that consists of one quoted string.
pub(crate) fn unquote(text: &str) -> Option<String> {
    let mut cursor = Cursor::new(text);
    text.starts_with('"')
        .then(|| quoted_text(&mut cursor).ok())
        .flatten()
        .filter(|_| cursor.rest().is_empty())
}
