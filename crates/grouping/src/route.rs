//! The routes of access log lines, which have no other message.

use crate::group::TOKENS_MAX;
use crate::template::{PLACEHOLDER, with_placeholders};
use crate::tokens::{Token, tokens};
use std::collections::BTreeMap;

/// More routes than this probably contain names, so they are compared by fewer segments.
const ROUTES_MAX: usize = 50;
const SEGMENTS_MAX: usize = 8;

/// Returns the target in `"GET /cart HTTP/1.1" 200`. After a label or before a word, the request is only a
/// detail of a message.
pub(crate) fn target(message: &str) -> Option<Token<'_>> {
    let (request, rest) = message.split_once(" HTTP/")?;
    if rest.split_once("\" ").is_some_and(|(_, next)| next.starts_with(char::is_alphabetic)) {
        return None;
    }
    let tokens = tokens(request, TOKENS_MAX);
    let [.., method, target] = tokens.as_slice() else { return None };
    let is_request = method.before == "\"" || method.before.ends_with(" \"") && method.before != ": \"";
    (is_request && target.text.starts_with('/')).then(|| target.clone())
}

/// Returns the target with placeholders for its ids and its query string.
fn route(message: &str) -> Option<String> {
    target(message).map(|target| with_placeholders(target.text))
}

/// Returns the segments that all routes start with, and a placeholder for the rest.
pub(crate) fn common_route<'m>(messages: impl Iterator<Item = &'m str>) -> Option<String> {
    let common = |first: String, second: String| {
        if first == second {
            return first;
        }
        let pairs = first.split_inclusive('/').zip(second.split_inclusive('/'));
        pairs.map_while(|(one, other)| (one == other).then_some(one)).chain([PLACEHOLDER]).collect()
    };
    let mut routes = messages.map(route);
    let first = routes.next()??;
    routes.try_fold(first, |shared, route| Some(common(shared, route?)))
}

/// Splits the groups of access log lines by route. The result is ordered like that of
/// [`group()`](crate::group()).
pub fn split_by_route<'m>(groups: Vec<Vec<usize>>, message: impl Fn(usize) -> &'m str) -> Vec<Vec<usize>> {
    let split = |group: Vec<usize>| {
        let routes = Vec::from_iter(group.iter().map(|at| route(message(*at)).unwrap_or_default()));
        let by_segments = |count: usize| {
            let mut parts = BTreeMap::<&str, Vec<usize>>::new();
            for (at, route) in group.iter().zip(&routes) {
                let end = route.match_indices('/').nth(count).map_or(route.len(), |(slash, _)| slash + 1);
                parts.entry(&route[..end]).or_default().push(*at);
                if parts.len() > ROUTES_MAX {
                    return None;
                }
            }
            Some(Vec::from_iter(parts.into_values()))
        };
        (1..=SEGMENTS_MAX).rev().find_map(by_segments).unwrap_or_else(|| vec![group])
    };
    let mut parts = Vec::from_iter(groups.into_iter().flat_map(split));
    parts.sort_unstable();
    parts
}
