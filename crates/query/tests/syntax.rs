//! Wildcards, regular expressions, fuzzy words, spans, boosts, units, and the spellings of other tools.

use siltstone_query::{Expr, MissingFields, ParseOptions, ParseProblem, Query, Text, parse};

const OPTIONS: ParseOptions = ParseOptions { now_ns: 1_767_355_200_000_000_000 };

fn query(text: &str) -> Query {
    parse(text, &OPTIONS).unwrap_or_else(|error| panic!("{}", error.render()))
}

/// Asserts the canonical text of each query, and that it is read back as the same expression.
#[track_caller]
fn assert_read_as(cases: &[(&str, &str)]) {
    let actual: Vec<_> = cases.iter().map(|(text, _)| (*text, query(text).expr.to_string())).collect();
    assert_eq!(actual.iter().zip(cases).filter(|(actual, case)| actual.1 != case.1).collect::<Vec<_>>(), []);
    cases.iter().for_each(|(text, canonical)| assert_eq!(query(canonical).expr, query(text).expr, "{text}"));
}

#[test]
fn wildcards_apply_within_tokens() {
    for text in ["conn*ion", "*Exception", "re?use", "refuse?", "*time*", "/time(out|d)/", "timout~1"] {
        assert!(matches!(query(text).expr, Expr::Text(Text::Matching(_))), "{text}");
    }
    assert_read_as(&[
        ("[*Exception]", "*Exception"),
        ("connection-ref*", "\"connection ref\"*"),
        ("\"Connection ref\"*", "\"connection ref\"*"),
        ("connection-*", "connection"),
        ("*.example.com", "\"example com\""),
        ("java.*.Socket*", "span_ordered(java, socket*, 1)"),
        ("/api/*/orders/?", "span_ordered(api, orders, 1)"),
        ("java.net.*Exception", "span_ordered(java, net, *Exception, 0)"),
        ("10.0.0.??", "span_ordered(10, 0, 0, /../, 0)"),
        ("连接*", "\"连 接\""),
        (r"a\*b*c", "span_ordered(a, b*c, 0)"),
    ]);
}

#[test]
fn a_question_mark_after_another_word_is_punctuation() {
    assert_read_as(&[
        ("x: not found?", "x AND not AND found"),
        ("a AND found?", "a AND found?"),
        ("pod:a found?", "pod:a AND found?"),
    ]);
    assert!(query("x: none found?").hints[0].text.contains("question mark"));
    assert_eq!(parse("is it down?", &OPTIONS).unwrap_err().problem(), &ParseProblem::Question);
}

#[test]
fn slashes_enclose_a_regular_expression_unless_they_form_a_path() {
    assert_read_as(&[
        ("(/a(b|c)/ OR /[^/]+x/)", r"/a(b|c)/ OR /[^\/]+x/"),
        ("/api/ /api/v1/orders /etc/conf.d/", "api AND \"api v1 orders\" AND \"etc conf d\""),
        ("path:/api/ path:/api/v1.2/", r"path:\/api/ AND path:\/api/v1.2/"),
        ("path:/api/.*/", r"path:/api\/.*/"),
        ("pod:(/a|b/ OR c) | limit 1", "pod:/a|b/ OR pod:c"),
    ]);
}

#[test]
fn tildes_and_carets_end_a_term() {
    assert_read_as(&[
        ("Timout~ a~0 b-c~1", "timout~2 AND a~0 AND span_ordered(b, c~1, 0)"),
        ("\"a b\"~3 \"a b\"~0 \"a\"~3", "\"a b\"~3 AND \"a b\" AND a"),
        ("a^2 \"a b\"^2.5 (a OR b)^0.5 -c^3", "a^2 AND \"a b\"^2.5 AND (a OR b)^0.5 AND NOT c^3"),
        ("a*^2 a~1^2 \"a b\"~1^2 /a.b/^2", "(a*)^2 AND (a~1)^2 AND (\"a b\"~1)^2 AND (/a.b/)^2"),
        ("a^1 pod:b^2 x:[1 TO 2]^2", "a AND pod:b AND x:[1 TO 2]"),
        ("a~b a^b ~5 ^2", "\"a b\" AND \"a b\" AND 5 AND 2"),
    ]);
    assert_eq!(parse("x:/a?~1", &OPTIONS).unwrap_err().problem(), &ParseProblem::WildcardAndTilde);
    assert_eq!(query("(namespace:a b)^2").expr.fold_namespace("a"), query("b^2").expr);
}

#[test]
fn functions_nest_and_other_calls_are_text() {
    assert_read_as(&[
        ("span_near( A,b OR c* , 3 )", "span_near(a, (b OR c*), 3)"),
        ("span_not(span_first(a?, 2), \"a b\")", "span_not(span_first(a?, 2), span_ordered(a, b, 0))"),
        ("span_ordered(/a{1,2}/, \"b c\"~1, d~1, 404, 0)", "span_ordered(/a{1,2}/, \"b c\"~1, d~1, 404, 0)"),
        (
            r#"contains("a=\"") -contains_any_case( "Ab" ) line_regex("\d+")"#,
            r#"contains("a=\"") AND NOT contains_any_case("Ab") AND line_regex("\\d+")"#,
        ),
        ("contains(a) s.contains(\"b\") near(c)", "contains AND a AND \"s contains\" AND b AND near AND c"),
        ("---", "contains(\"---\")"),
    ]);
    let nested =
        |depth: usize| parse(&format!("{}a{}", "span_first(".repeat(depth), ", 1)".repeat(depth)), &OPTIONS);
    assert!(nested(16).is_ok());
    assert_eq!(nested(4_000).unwrap_err().problem(), &ParseProblem::SpanTooDeep);
}

#[test]
fn fields_take_the_same_forms() {
    assert_read_as(&[
        ("pod:web-*-a namespace:/a.+/ user:alise~1", "pod:web-*-a AND namespace:/a.+/ AND user:alise~1"),
        (r"path:/api/*/a\*", r"path:\/api\/*\/a\*"),
        ("trace:\"A b\"~2 trace:span_first(a, 1)", "trace:\"a b\"~2 AND trace:span_first(a, 1)"),
        ("msg:*out", "\"msg\":*out OR *out"),
        ("pod:{\\\"a TO \"b c\"]", "pod:{\\\"a TO b\\ c]"),
        (
            "took>1.5s size:[1KiB TO 2MB} took:[0 TO 5m]",
            "took>1.5s AND size:[1KiB TO 2MB} AND took:[0 TO 5m]",
        ),
        (
            "a:10.0.0.0/8 a:\"10.0.0.0/8\" a:::1/128 a:(fd00:1::/32)",
            "a:10.0.0.0/8 AND a:\"10.0.0.0/8\" AND a:::1/128 AND a:fd00:1::/32",
        ),
        ("severity:WAR*", "severity:warn"),
        ("timestamp:2026-01-*", "timestamp:[2026-01-01T00:00:00Z TO 2026-02-01T00:00:00Z}"),
    ]);
    assert_eq!(query("namespace:*op").expr.fold_namespace("shop"), Expr::All);
    assert_eq!(query("namespace:[a TO s]").expr.fold_namespace("shop"), Expr::Nothing);
}

#[test]
fn the_operators_of_other_tools_are_accepted() {
    assert_read_as(&[
        (
            "status!=500 pod != web \"a b\"!=(1 OR 2)",
            "status!=500 AND NOT pod:web AND NOT (\"a b\":[1] OR \"a b\":[2])",
        ),
        (
            "!retry !\"a b\" !(a || b) !pod:a !*out",
            "NOT retry AND NOT \"a b\" AND NOT (a OR b) AND NOT pod:a AND NOT *out",
        ),
        ("a > 1 b >=2 c< 3 severity >= warn", "a>1 AND b>=2 AND c<3 AND severity>=warn"),
        ("a && b || c pod:(d || e)", "(a AND b) OR (c AND (pod:d OR pod:e))"),
        ("a&&b a <b> c -> 5 !!! !/bin/sh", "\"a b\" AND a AND b AND c AND 5 AND \"bin sh\""),
    ]);
}

#[test]
fn a_spaced_comparison_with_a_missing_field_is_text() {
    let read = |text: &str| {
        query(text).where_missing(MissingFields::ForGood(&["depth".to_owned()].into())).to_string()
    };
    assert_eq!(
        ["depth > 250", "depth>250", "depth!=250"].map(read),
        ["\"depth 250\"", "depth>250", "depth!=250"]
    );
}

#[test]
fn an_operator_in_a_pasted_line_gets_a_hint() {
    let hints = |text: &str| query(text).hints.into_iter().map(|hint| hint.text).collect::<Vec<_>>();
    assert_eq!(
        hints("the grid of 3*4 is too small"),
        ["3*4 is read as a wildcard: to search for a log line, put it in double quotes"]
    );
    assert!(hints("rule color red !important was dropped")[0].starts_with("! is read as NOT"));
    assert!(hints("checkout *Exception !retry client:198.51.100.*").is_empty());
}

#[test]
fn the_automata_of_a_query_are_limited() {
    let words = |count: usize| "a~1 ".repeat(count);
    assert!(parse(&words(64), &OPTIONS).is_ok());
    for text in [words(65), format!("{} | where {}", words(33), words(32))] {
        assert_eq!(parse(&text, &OPTIONS).unwrap_err().problem(), &ParseProblem::TooManyMatchers);
    }
}
