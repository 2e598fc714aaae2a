//! Semantic search helpers for callers that build a query or choose its sort order.

use crate::parse::{quote, split_stages};
use crate::{ParseOptions, parse, question_words};

/// Builds a query that ranks the matches of `filter` by similarity to a text. Stages in `filter` stay at the
/// end.
#[must_use]
pub fn near_query(text: &str, filter: &str) -> String {
    let (filter, stages) = split_stages(filter);
    let near = format!("near:{}", quote(text));
    let query = if filter.trim().is_empty() { near } else { format!("{near} ({filter})") };
    if stages.is_empty() { query } else { format!("{query} {stages}") }
}

/// Whether a query is a question or has `near:`.
#[must_use]
pub fn is_semantic_query(query: &str, now_ns: i64) -> bool {
    question_words(query).is_some()
        || parse(query, &ParseOptions { now_ns }).is_ok_and(|query| query.near.is_some())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn quotes_stay_in_the_text_and_the_filter_stays_whole() {
        let (text, options) = (r#"open "C:\" OR fail"#, ParseOptions { now_ns: 0 });
        for filter in ["*", "pod:a OR pod:b", "-retry"] {
            let query = parse(&near_query(text, filter), &options).unwrap();
            assert_eq!(
                (query.near.as_deref(), query.expr),
                (Some(text), parse(filter, &options).unwrap().expr)
            );
        }
        assert_eq!(
            [&near_query(text, " "), "why does it fail?", "timeout"].map(|query| is_semantic_query(query, 0)),
            [true, true, false]
        );
    }
}
