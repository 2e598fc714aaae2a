//! Formats the message of a group from one of its lines.

use crate::group::TOKENS_MAX;
use crate::route::{common_route, target};
use crate::tokens::{Token, TokenKind, has_digit, is_letter_or_digit, is_path, tokens};
use std::collections::BTreeMap;

/// The text that stands for a variable.
pub const PLACEHOLDER: &str = "<*>";

/// The tokens of an example that some other message of its group lacks.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct VaryingWords {
    /// The number of occurrences of each that all messages have.
    shared: BTreeMap<String, usize>,
    /// Replaces the target of an access log line.
    route: Option<String>,
}

/// Replaces each run of letters and digits that contains a digit, as stored patterns do.
fn masked(text: &str, mask: &str) -> String {
    let is_separator = |character: char| character.is_ascii() && !is_letter_or_digit(character as u8);
    let parts = text.split_inclusive(is_separator).flat_map(|part| {
        let (run, separator) = part.split_at(part.trim_end_matches(is_separator).len());
        [if has_digit(run) { mask } else { run }, separator]
    });
    parts.collect()
}

fn counts(message: &str) -> BTreeMap<&str, usize> {
    let mut counts = BTreeMap::new();
    tokens(message, TOKENS_MAX).iter().for_each(|token| *counts.entry(token.text).or_default() += 1);
    counts
}

impl VaryingWords {
    /// Compares the message of the example with the others in its group. All must have `0` for each stored
    /// variable.
    #[must_use]
    pub fn new<'m>(example: &str, others: impl IntoIterator<Item = &'m str>) -> Self {
        let all = counts(example);
        let mut shared = all.clone();
        let others = Vec::from_iter(others);
        for other in others.iter().copied().map(counts) {
            shared
                .iter_mut()
                .for_each(|(token, count)| *count = other.get(token).map_or(0, |other| *other.min(count)));
        }
        Self {
            route: common_route([example].into_iter().chain(others)),
            shared: shared
                .into_iter()
                .filter(|(token, count)| *count < all[token])
                .map(|(token, count)| (token.to_owned(), count))
                .collect(),
        }
    }

    /// Returns the example's message with one placeholder for each variable or varying word.
    #[must_use]
    pub fn template(&self, message: &str) -> String {
        let message = masked(message, "0");
        let (mut shared, mut text) = (self.shared.clone(), String::new());
        let (mut end, mut previous) = (0, None::<Token<'_>>);
        let route = self.route.as_ref().and_then(|route| Some((target(&message)?.place, route)));
        for token in tokens(&message, usize::MAX) {
            let varies = shared
                .get_mut(token.text)
                .is_some_and(|count| std::mem::replace(count, count.saturating_sub(1)) == 0);
            end = token.place.end;
            if let Some((_, route)) = route.as_ref().filter(|(place, _)| *place == token.place) {
                text.extend([token.before, route.as_str()]);
                previous = None;
                continue;
            }
            if !varies
                && token.kind != TokenKind::Variable
                && (token.kind != TokenKind::Name || is_path(token.text) || !has_digit(token.text))
            {
                text.push_str(token.before);
                text.push_str(&with_placeholders(token.text));
                previous = None;
                continue;
            }
            if !previous.is_some_and(|previous| is_one_value(&previous, &token)) {
                text.push_str(token.before);
                text.push_str(PLACEHOLDER);
            }
            previous = Some(token);
        }
        text + &message[end..]
    }
}

/// Whether two adjacent variables are parts of one value, such as a timestamp or a host with its port.
fn is_one_value(first: &Token<'_>, second: &Token<'_>) -> bool {
    let is_time = |token: &Token<'_>| {
        let has_clock = token.text.contains("0:0") && !token.text.contains("0.0.0.0:0");
        token.kind == TokenKind::Variable && (has_clock || !has_digit(token.text))
    };
    match second.before {
        ":" | "," => true,
        " " if second.kind == TokenKind::Unit => true,
        " " | "  " | ", " | " +" | " -" => is_time(first) || is_time(second),
        _ => false,
    }
}

/// Keeps the constant segments of a path, because a route is often the point of a message.
pub(crate) fn with_placeholders(token: &str) -> String {
    if !is_path(token) {
        return masked(token, PLACEHOLDER);
    }
    let (path, query) = token.split_once('?').filter(|(_, query)| has_digit(query)).unzip();
    let segments = path.unwrap_or(token).split('/');
    let path = Vec::from_iter(segments.map(|segment| if has_digit(segment) { PLACEHOLDER } else { segment }))
        .join("/");
    if query.is_some() { format!("{path}?{PLACEHOLDER}") } else { path }
}

/// Returns the runs of plain words in a template, longest first. They contain only ASCII letters and spaces.
#[must_use]
pub fn phrases(template: &str) -> Vec<&str> {
    let mut runs = Vec::<std::ops::Range<usize>>::new();
    for token in tokens(template, TOKENS_MAX)
        .iter()
        .filter(|token| token.text.bytes().all(|byte| byte.is_ascii_alphabetic()))
    {
        match runs.last_mut() {
            Some(run) if token.before == " " && run.end + 1 == token.place.start => run.end = token.place.end,
            _ => runs.push(token.place.clone()),
        }
    }
    runs.sort_by_key(|run| std::cmp::Reverse(run.len()));
    runs.into_iter().map(|run| &template[run]).collect()
}
