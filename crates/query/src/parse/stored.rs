//! The text in which alert rules and ingest rules store their queries.
//!
//! Earlier releases search `name=value` as words, and may share a cluster with this one. Stored text
//! therefore keeps that meaning of a pair, and a field filter is stored in a form that all releases read.

use super::error::Span;
use super::pairs::{self, Pair};
use super::token::{Spanned, Token, Value};
use super::{ParseOptions, lexer, parse, split};

/// Returns the text to store for a query.
#[must_use]
pub fn to_stored_text(query: &str) -> String {
    replace_pairs(query, false, &|pair, written| {
        let filter = |text: &str| parse(text, &ParseOptions { now_ns: 0 }).map(|query| query.expr);
        let of_time = format!("(timestamp:{})", &written[pair.value_span.start - pair.name.span.start..]);
        // The canonical text would fix a relative time.
        if pair.name.text == "timestamp" && filter(&of_time).is_ok() {
            return of_time;
        }
        filter(written).map_or_else(|_| written.to_owned(), |filter| format!("({filter})"))
    })
}

/// Returns the query for a stored text.
#[must_use]
pub fn from_stored_text(stored: &str) -> String {
    replace_pairs(stored, false, &|_, written| written.replacen('=', r"\=", 1))
}

/// Replaces the pairs in the filters of a query and of its subqueries. Invalid text stays as it is.
fn replace_pairs(text: &str, is_subquery: bool, replace: &dyn Fn(&Pair, &str) -> String) -> String {
    let parts = split(text);
    let mut tokens = lexer::lex(parts.filter).unwrap_or_default();
    let mut edits = Vec::from_iter(pairs::find(parts.filter, &tokens).iter().map(|pair| {
        let span = Span { start: pair.name.span.start, end: pair.value_span.end };
        (span, replace(pair, &text[span.start..span.end]))
    }));
    for stage in &parts.stages {
        tokens.extend(lexer::lex_where(&text[..stage.end], stage.keyword.end).unwrap_or_default());
    }
    // Subqueries cannot be nested.
    for Spanned { token, span } in tokens.iter().filter(|_| !is_subquery) {
        if let Token::Value(Value::Subquery(subquery)) = token {
            edits.push((*span, replace_pairs(subquery, true, replace)));
        }
    }
    edits.sort_by_key(|(span, _)| span.start);
    let mut result = text.to_owned();
    edits.iter().rev().for_each(|(span, new)| result.replace_range(span.start..span.end, new));
    result
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{Expr, MissingFields};
    use proptest::prelude::*;

    /// Returns the filters of a query and of its subqueries, without the text of those.
    fn meaning(text: &str) -> Option<Vec<Expr>> {
        let query = parse(text, &ParseOptions { now_ns: 0 }).ok()?;
        let results = vec![vec!["x".to_owned()]; query.subqueries.len()];
        let bound = query.bind(&[], results).where_missing(MissingFields::ForGood(&[].into()));
        Some(query.subqueries.into_iter().map(|subquery| subquery.expr).chain([bound]).collect())
    }

    #[test]
    fn stored_pairs_remain_words() {
        for (stored, words) in [
            ("status=200", r#""status 200""#),
            (r#"-user="Ann Lee" OR severity=eror"#, r#"-"user ann lee" OR "severity eror""#),
            ("path=/he* | where n = 1", r#""path he"* | where n = 1"#),
            ("u:in(a=1 | fields u)", r#"u:in("a 1" | fields u)"#),
            ("b==2 | where u in (a=1 | fields u)", r#""b 2" | where u in ("a 1" | fields u)"#),
        ] {
            assert_eq!(meaning(&from_stored_text(stored)).unwrap(), meaning(words).unwrap(), "{stored}");
        }
        let counted = from_stored_text("| stats count_if(u:in(a=1 | fields u))");
        assert_eq!(counted, r"| stats count_if(u:in(a\=1 | fields u))");
    }

    #[test]
    fn field_filters_are_stored_without_pairs() {
        for (query, stored) in [
            ("status=500 -user=ann", r#"(status:[500]) -(user:"ann")"#),
            ("pod=web-1 | where n = 1", r#"(pod:web-1 OR "pod":"web-1") | where n = 1"#),
            ("timestamp=15m", "(timestamp:15m)"),
            (r#"status:500 "a=1" failed (b=2)"#, r#"status:500 "a=1" failed (b=2)"#),
        ] {
            assert_eq!(to_stored_text(query), stored);
        }
    }

    const TERM: &str = concat!(
        r#"(a=|b==|msg=|body=|pod=|level=|severity=|-c=)(1|é|warn|x\*|x\?y|"y z"|true|1,2|1,)"#,
        r"|word|OR|\(|\)|u:in\(a=1 \| fields u\)"
    );

    proptest! {
        #![proptest_config(ProptestConfig {
            rng_seed: proptest::test_runner::RngSeed::Fixed(1),
            cases: 2_000,
            ..ProptestConfig::default()
        })]

        #[test]
        fn a_stored_query_keeps_its_meaning(
            terms in proptest::collection::vec(TERM, 1..7),
        ) {
            let query = terms.join(" ");
            let stored = to_stored_text(&query);
            prop_assert_eq!(&from_stored_text(&stored), &stored);
            prop_assert_eq!(meaning(&stored), meaning(&query), "{}", stored);
        }

        #[test]
        fn no_text_makes_the_conversions_panic(text in r#"([a=é"\\() |*~^:-]|:in\(| \| where ){0,16}"#) {
            prop_assert!(from_stored_text(&text).len() >= text.len());
            prop_assert_eq!(to_stored_text(&text).is_empty(), text.is_empty());
        }
    }
}
