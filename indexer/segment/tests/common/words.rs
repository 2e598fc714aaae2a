//! Generates wildcards, regular expressions, fuzzy words and span queries for the vocabulary of the generated
//! rows.

use proptest::prelude::*;
use proptest::sample::select;
use siltstone_query::{Expr, LineRegex, Matcher, SpanQuery, SpanWord, Text};

fn matcher() -> impl Strategy<Value = Matcher> {
    let wildcards = vec![
        "*",
        "?",
        "e",
        "e?",
        "*r*r*",
        "re?ry",
        "*7",
        "4?",
        "*ed",
        "c*t",
        "ss",
        "*1",
        "日*",
        "*a*",
        "????????*",
        "*7ms",
        "I?",
    ];
    let regexes = vec![
        "errors?",
        "[0-9]+",
        "[0-9a-f]{8,}",
        "to|connect",
        "(retry2)+retry",
        "[^a-z]",
        "é.",
        "a*",
        r"\bfail\w+",
        "(.*)a.{22}",
    ];
    let words = vec!["eror", "rerty", "conect", "42", "e", "0402", "faild", "É1", "deadbeef", "7"];
    prop_oneof![
        select(wildcards).prop_map(|pattern| Matcher::wildcard(pattern).unwrap()),
        select(regexes).prop_map(|pattern| Matcher::regex(pattern).unwrap()),
        (select(words), 0_u8..3).prop_map(|(word, edits)| Matcher::fuzzy(word, edits).unwrap()),
    ]
}

fn word() -> impl Strategy<Value = String> {
    select(vec!["retry", "to", "connect", "failed", "error", "7", "10", "0", "1", "code", "level"])
        .prop_map(str::to_owned)
}

fn span() -> impl Strategy<Value = SpanQuery> {
    let leaf = prop_oneof![
        6 => word().prop_map(|word| SpanQuery::Word(SpanWord::Term(word))),
        1 => word().prop_map(|word| SpanQuery::Word(SpanWord::Prefix(word[..1].to_owned()))),
        1 => matcher().prop_map(|matcher| SpanQuery::Word(SpanWord::Matching(matcher))),
        2 => (prop::collection::vec(word(), 2..4),
            0_u32..6).prop_map(|(words, slop)| SpanQuery::Sloppy(words, slop)),
    ];
    leaf.prop_recursive(2, 5, 2, |inner| {
        let parts = prop::collection::vec(inner.clone(), 2);
        prop_oneof![
            1 => parts.clone().prop_map(SpanQuery::Or),
            3 => (parts, 0_u32..5,
                any::<bool>()).prop_map(|(parts, slop, is_ordered)| SpanQuery::Near { parts, slop,
                is_ordered }),
            1 => (inner.clone(), 1_u32..5).prop_map(|(part, end)| SpanQuery::First(part.into(), end)),
            1 => (inner.clone(), inner).prop_map(|(include, exclude)| SpanQuery::Not(include.into(),
                exclude.into())),
        ]
    })
}

pub(crate) fn expr() -> impl Strategy<Value = Expr> {
    let lines = vec![
        r"retry \d+ to",
        "(?i)ERROR.*failed",
        "^7",
        r"10\.0\.[12]|connect$",
        r#""code":\d\d"#,
        "é.",
        "(?i)fail(ed)?=",
        "^$",
    ];
    prop_oneof![
        3 => matcher().prop_map(|matcher| Expr::Text(Text::Matching(matcher))),
        3 => span().prop_map(|span| Expr::Text(Text::Span(span))),
        1 => select(lines).prop_map(|pattern| Expr::Regex(LineRegex::new(pattern).unwrap())),
    ]
}

/// Boolean queries of frequent terms and phrases, which ranking evaluates only for the rows that it scores.
pub(crate) fn terms() -> impl Strategy<Value = Expr> {
    let phrase = prop::collection::vec(word(), 2).prop_map(Text::Phrase);
    prop_oneof![3 => word().prop_map(Text::Term), 1 => phrase].prop_map(Expr::Text).prop_recursive(
        2,
        6,
        3,
        |inner| {
            prop_oneof![
                3 => prop::collection::vec(inner.clone(), 2..4).prop_map(Expr::And),
                3 => prop::collection::vec(inner.clone(), 2..4).prop_map(Expr::Or),
                2 => inner.clone().prop_map(|part| Expr::Not(part.into())),
                1 => (inner, select(vec![0, 500, 3_000])).prop_map(|(part, boost)| Expr::Boost(part.into(),
                    siltstone_query::Boost(boost))),
            ]
        },
    )
}
